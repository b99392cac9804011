//! Annotations and outputs of a step, in the syntax of GitHub.

use super::escape::lines;
use super::verdict::Status;

/// GitHub shows ten errors of a step; the tenth says how many more there are.
const SHOWN: usize = 10;

/// An annotation for each kind of finding: title and message.
pub(crate) fn annotations(level: &str, name: &str, failing: &[(String, String)]) -> Vec<String> {
    let mut lines = Vec::new();
    let shown = if failing.len() > SHOWN {
        SHOWN - 1
    } else {
        failing.len()
    };
    for (title, message) in &failing[..shown] {
        lines.push(format!(
            "::{level} title={}::{}",
            property(title),
            data(message)
        ));
    }
    if failing.len() > shown {
        let more = failing.len() - shown;
        lines.push(format!(
            "::{level} title={}::and {more} more",
            property(name)
        ));
    }
    lines
}

/// The outputs of a step.
pub(crate) fn outputs(status: Status, findings: usize, directory: &str, code: u8) -> String {
    let line = |text: &str| text.replace(['\n', '\r'], " ");
    format!(
        "verdict={}\nexit-code={code}\nrun-dir={}\nfindings={findings}\n",
        status.name(),
        line(directory),
    )
}

fn data(text: &str) -> String {
    let short: String = text.chars().take(500).collect();
    lines(&short)
        .replace("##", "# #")
        .replace('%', "%25")
        .replace('\n', "%0A")
}

fn property(text: &str) -> String {
    data(text).replace(':', "%3A").replace(',', "%2C")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_annotation_cannot_become_another_command() {
        let failing = vec![("a:b,c\n::set-env".to_owned(), "x%\n::error::y".to_owned())];
        let lines = annotations("error", "run", &failing);
        assert_eq!(
            lines,
            ["::error title=a%3Ab%2Cc%0A%3A%3Aset-env::x%25%0A::error::y"]
        );
        let many = vec![failing[0].clone(); 15];
        let lines = annotations("error", "run", &many);
        assert_eq!(lines.len(), 10);
        assert!(lines[9].ends_with("and 6 more"), "{}", lines[9]);
        let outputs = outputs(Status::Held, 0, "x\ny", 1);
        assert_eq!(outputs.lines().count(), 4);
    }
}
