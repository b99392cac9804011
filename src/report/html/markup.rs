//! HTML that no text can break: only markup of this program is added as it is.
//!
//! [`Markup`] takes markup as `&'static str`, so text from a history cannot be markup. Everything
//! else is escaped. Hidden characters are shown by their numbers, and long text is cut.

use std::fmt::Write;

use crate::report::escape::is_hidden;
use crate::report::table::thousands;

/// Text is cut to so many characters, unless it is [`Long`].
const SHOWN: usize = 400;
/// The same for [`Prose`].
const PROSE: usize = 2000;

/// A piece of a page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Markup(String);

/// A value between markup.
pub(crate) trait Shown {
    /// Adds it to a page.
    fn add_to(&self, page: &mut String);
}

impl Shown for &str {
    fn add_to(&self, page: &mut String) {
        escape(page, self, SHOWN);
    }
}

impl Shown for String {
    fn add_to(&self, page: &mut String) {
        escape(page, self, SHOWN);
    }
}

/// Text that is cut to so many characters.
pub(crate) struct Long<'t>(pub(crate) &'t str, pub(crate) usize);

impl Shown for Long<'_> {
    fn add_to(&self, page: &mut String) {
        escape(page, self.0, self.1);
    }
}

/// Sentences of this program, with code between backticks.
pub(crate) struct Prose<'t>(pub(crate) &'t str);

impl Shown for Prose<'_> {
    fn add_to(&self, page: &mut String) {
        let mut rest = self.0;
        while self.0.chars().nth(PROSE).is_none()
            && let Some((words, after)) = rest.split_once('`')
            && let Some((code, after)) = after.split_once('`')
        {
            escape(page, words, PROSE);
            page.push_str("<code>");
            escape(page, code, PROSE);
            page.push_str("</code>");
            rest = after;
        }
        escape(page, rest, PROSE);
    }
}

impl Shown for usize {
    fn add_to(&self, page: &mut String) {
        page.push_str(&thousands(i64::try_from(*self).unwrap_or(i64::MAX)));
    }
}

/// A coordinate, with one decimal.
impl Shown for f64 {
    fn add_to(&self, page: &mut String) {
        let rounded = (self * 10.0).round() / 10.0;
        write!(page, "{rounded}").expect("a string takes all text");
    }
}

impl Shown for Markup {
    fn add_to(&self, page: &mut String) {
        page.push_str(&self.0);
    }
}

impl Markup {
    /// Markup of this program.
    pub(crate) fn of(markup: &'static str) -> Self {
        Self::with(markup, &[])
    }

    /// The same with values, as in [`Self::add`].
    pub(crate) fn with(markup: &'static str, values: &[&dyn Shown]) -> Self {
        let mut page = Self::default();
        page.add(markup, values);
        page
    }

    /// A style or a script of this program, exactly as it is.
    pub(crate) fn verbatim(text: &'static str) -> Self {
        Self(text.to_owned())
    }

    /// Adds markup; the values replace each `{}`, in order. A line break with an indent is one
    /// space.
    pub(crate) fn add(&mut self, markup: &'static str, values: &[&dyn Shown]) {
        debug_assert_eq!(markup.matches("{}").count(), values.len(), "{markup}");
        let mut values = values.iter().peekable();
        for (place, part) in markup.split("{}").enumerate() {
            if let Some(value) = values.next_if(|_| place > 0) {
                value.add_to(&mut self.0);
            }
            let mut rest = part;
            while let Some((line, next)) = rest.split_once("\n ") {
                self.0.push_str(line);
                self.0.push(' ');
                rest = next.trim_start();
            }
            self.0.push_str(rest);
        }
    }

    /// Adds letters of base64, which need no escape.
    pub(crate) fn add_base64(&mut self, bytes: &[u8]) {
        let engine = &base64::engine::general_purpose::STANDARD;
        base64::Engine::encode_string(engine, bytes, &mut self.0);
    }

    /// Adds JSON for a script element: nothing in it can end the element or begin another.
    pub(crate) fn add_json(&mut self, value: &serde_json::Value) {
        for c in value.to_string().chars() {
            match c {
                '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => {
                    write!(self.0, "\\u{:04x}", u32::from(c)).expect("a string takes all text");
                }
                _ => self.0.push(c),
            }
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn into_string(self) -> String {
        self.0
    }
}

/// A cell of a table.
pub(crate) enum Cell {
    /// Words.
    Text(String),
    /// Sentences, as [`Prose`].
    Prose(String),
    /// Recorded text, in the font for code.
    Code(String),
    /// A number or a time, on the right.
    Number(String),
    /// Any markup.
    Markup(Markup),
}

/// Makes [`Cell::Text`].
pub(crate) fn text(text: impl Into<String>) -> Cell {
    Cell::Text(text.into())
}

/// Makes [`Cell::Code`].
pub(crate) fn code(text: impl Into<String>) -> Cell {
    Cell::Code(text.into())
}

/// Makes [`Cell::Number`].
pub(crate) fn number(text: impl Into<String>) -> Cell {
    Cell::Number(text.into())
}

/// A table that scrolls in its own box. The columns are separated by `|`; a `#` marks one with
/// numbers.
pub(crate) fn table(label: &str, head: &str, rows: impl IntoIterator<Item = Vec<Cell>>) -> Markup {
    let mut page = Markup::default();
    // A box that scrolls must be reachable by keyboard, and then needs a name.
    page.add(
        r#"<div class="tw" tabindex="0" role="region" aria-label="Table: {}"><table><thead><tr>"#,
        &[&label],
    );
    for title in head.split('|') {
        match title.strip_prefix('#') {
            Some(title) => page.add(r#"<th scope="col" class="num">{}</th>"#, &[&title]),
            None => page.add(r#"<th scope="col">{}</th>"#, &[&title]),
        }
    }
    page.add("</tr></thead><tbody>\n", &[]);
    for row in rows {
        page.add("<tr>", &[]);
        for cell in row {
            match cell {
                Cell::Text(text) => page.add("<td>{}</td>", &[&text]),
                Cell::Prose(text) => page.add("<td>{}</td>", &[&Prose(&text)]),
                Cell::Code(text) => page.add("<td><code>{}</code></td>", &[&text]),
                Cell::Number(text) => page.add(r#"<td class="num">{}</td>"#, &[&text]),
                Cell::Markup(markup) => page.add("<td>{}</td>", &[&markup]),
            }
        }
        page.add("</tr>\n", &[]);
    }
    page.add("</tbody></table></div>\n", &[]);
    page
}

fn escape(page: &mut String, text: &str, limit: usize) {
    for (count, c) in text.chars().enumerate() {
        if count == limit {
            let all = text.chars().count();
            write!(page, "… ({all} characters)").expect("a string takes all text");
            return;
        }
        match c {
            '&' => page.push_str("&amp;"),
            '<' => page.push_str("&lt;"),
            '>' => page.push_str("&gt;"),
            '"' => page.push_str("&quot;"),
            '\'' => page.push_str("&#39;"),
            '\n' | '\t' => page.push(c),
            _ if is_hidden(c) => page.extend(c.escape_unicode()),
            _ => page.push(c),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_in_a_sentence_is_marked_and_stays_text() {
        let page = Markup::with("{}", &[&Prose("after `write <b>` and `x")]);
        assert_eq!(
            page.into_string(),
            "after <code>write &lt;b&gt;</code> and `x"
        );
    }

    #[test]
    fn a_sentence_with_much_code_is_cut_as_a_whole() {
        let page = Markup::with("{}", &[&Prose(&"`x` ".repeat(1000))]);
        assert!(page.into_string().ends_with("… (4000 characters)"));
    }

    fn shown(text: &str) -> String {
        Markup::with("{}", &[&text]).into_string()
    }

    #[test]
    fn text_is_never_markup() {
        let shown = shown("</script><img src=x onerror='a\"b'>&amp;");
        assert!(!shown.contains(['<', '>', '"', '\'']), "{shown}");
        assert!(shown.ends_with("&amp;amp;"), "{shown}");
    }

    #[test]
    fn hidden_characters_are_shown() {
        assert_eq!(shown("a\0b\u{202e}c\r"), "a\\u{0}b\\u{202e}c\\u{d}");
        assert_eq!(shown("שלום Ωμέγα 名前"), "שלום Ωμέγα 名前");
    }

    #[test]
    fn long_text_is_cut() {
        let shown = shown(&"x".repeat(1 << 20));
        assert!(
            shown.ends_with("x… (1048576 characters)"),
            "{}",
            shown.len()
        );
        assert!(shown.len() < 500);
    }
}
