//! Lines of text that fit a given width.

use super::escape::one_line;

/// Breaks lines that are wider than the terminal between words. What continues a line stands under
/// its text, behind the number or the word at its start.
pub(crate) fn fold(text: &str, width: usize) -> String {
    let mut folded = String::new();
    for line in text.lines() {
        let count = |text: &str| text.chars().count();
        // Behind the last gap of two blanks near the start.
        let begin = line.trim_start();
        let margin = count(line) - count(begin);
        let label = begin.find("  ").filter(|at| *at < 16);
        let rest = label.map_or(begin, |at| begin[at..].trim_start());
        let indent = " ".repeat((count(line) - count(rest)).max(margin));
        folded += &wrap(line, &indent, width);
        folded.push('\n');
    }
    folded
}

/// Breaks one line between words, and indents what continues it. A word is never split, so that a path can be copied.
pub(crate) fn wrap(line: &str, indent: &str, width: usize) -> String {
    let options = textwrap::Options::new(width)
        .subsequent_indent(indent)
        .break_words(false)
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::fill(line, options)
}

/// Wraps a text after its `head`, and ends it between two words if it needs more than this many lines.
pub(crate) fn clip(head: &str, text: &str, width: usize, most: usize) -> Vec<String> {
    let indent = " ".repeat(head.chars().count());
    let wrapped = |width| wrap(&format!("{head}{}", one_line(text)), &indent, width);
    if wrapped(width).lines().count() <= most {
        return wrapped(width).lines().map(str::to_owned).collect();
    }
    let mut lines = Vec::from_iter(
        wrapped(width.saturating_sub(4))
            .lines()
            .take(most)
            .map(str::to_owned),
    );
    lines
        .last_mut()
        .into_iter()
        .for_each(|last| *last += " ...");
    lines
}

/// A line with a word or two and what they stand for.
pub(crate) fn line(what: &str, text: &str) -> String {
    format!("  {what:<12} {}\n", one_line(text))
}
