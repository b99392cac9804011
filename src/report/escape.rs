//! Text from hosts and histories, made safe for a terminal and for the log of a build server.

use std::borrow::Cow;

/// Whether a character is invisible, or changes how the text around it is shown.
pub(crate) fn is_hidden(c: char) -> bool {
    c.is_control()
        || matches!(c,
            '\u{00ad}' | '\u{061c}' | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{feff}' | '\u{fff9}'..='\u{fffb}'
            | '\u{e0000}'..='\u{e007f}')
}

fn revealed(text: impl Iterator<Item = char>, keeps_tabs: bool) -> String {
    let mut line = String::new();
    for c in text {
        if is_hidden(c) && !(keeps_tabs && c == '\t') {
            line.extend(c.escape_unicode());
        } else {
            line.push(c);
        }
    }
    line
}

/// One line: hidden characters are shown by their numbers, and long text is cut.
pub(crate) fn one_line(text: &str) -> String {
    revealed(text.chars().take(2000), false)
}

/// As [`one_line`], for each line.
pub(crate) fn lines(text: &str) -> String {
    text.lines().map(one_line).collect::<Vec<_>>().join("\n")
}

/// A whole text for standard output: hidden characters are shown by their numbers, and no line is a
/// command to a build server.
pub(crate) fn output(text: &str) -> Cow<'_, str> {
    let is_plain = |byte: u8| matches!(byte, b' '..=b'~' | b'\n');
    if text.bytes().all(is_plain) && !text.contains("::") && !text.contains("##") {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 16);
    for line in text.split_inclusive('\n') {
        let content = line.trim_end_matches('\n').trim_end_matches('\r');
        let end = &line[content.len()..];
        let (content, end) = if end.ends_with('\n') {
            (content, end)
        } else {
            (line, "")
        };
        let mut shown = revealed(content.chars(), true);
        // GitHub and Azure read a line as a command if it begins with `::`, or has `##[` or
        // `##vso[` anywhere.
        if shown.trim_start().starts_with("::") {
            shown = shown.replacen("::", ": :", 1);
        }
        out += &shown.replace("##[", "# #[").replace("##vso[", "# #vso[");
        out += end;
    }
    Cow::Owned(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_text_is_no_command() {
        for (text, shown) in [
            ("plain\ntext ::\n", "plain\ntext ::\n"),
            ("✓ a\tb\r\n", "✓ a\tb\r\n"),
            ("a\rb\u{1b}[2J", "a\\u{d}b\\u{1b}[2J"),
            ("x\n  ::error::y", "x\n  : :error::y"),
            ("x ##[error]y ##vso[task]", "x # #[error]y # #vso[task]"),
            ("## head", "## head"),
        ] {
            assert_eq!(output(text), shown);
        }
    }
}
