//! What a user's command printed, and what that says of an invariant.

use crate::hosts::remote::quote;
use crate::secrets::scrub;

/// The limits of the output that is kept: lines, and characters in each.
const KEPT: (usize, usize) = (10, 200);

#[derive(Debug)]
pub(super) struct Reply {
    pub status: i32,
    pub output: String,
    pub errors: String,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Meaning {
    Holds,
    /// With its output.
    Broken(Vec<String>),
    /// It says no and nothing else. So does `curl -s | grep -q` when the server is down.
    Silent,
    /// Exit status 1 with an error: a failed `assert`, or a failed connection.
    Unclear(String),
    Unasked(String),
}

impl Reply {
    /// A shell command that runs a command with `set -e`, and prints what [`parse`](Self::parse) reads. Its files have no
    /// names, since it may be killed.
    pub(super) fn script(command: &str) -> String {
        format!(
            "said=$(mktemp -d) && exec 3>\"$said/o\" 4>\"$said/e\" 5<\"$said/o\" 6<\"$said/e\" && rm -r \"$said\" || exit\n\
             (set -e; eval {}) >&3 2>&4 3>&- 4>&- 5<&- 6<&-\n\
             printf '%s\\036' $?; tail -c 2000 <&6; printf '\\036'; tail -c 1000000 <&5",
            quote(command)
        )
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(3, '\x1e').map(str::trim);
        Some(Self {
            status: parts.next()?.parse().ok()?,
            errors: parts.next()?.to_owned(),
            output: parts.next()?.to_owned(),
        })
    }

    /// Its exit status and last words.
    pub(super) fn failure(&self) -> String {
        let said = if self.errors.is_empty() {
            &self.output
        } else {
            &self.errors
        };
        let all = Vec::from_iter(said.lines().map(str::trim));
        match excerpt(&all[all.len().saturating_sub(3)..].join("\n")).join("; ") {
            nothing if nothing.is_empty() => format!("exit status {}, and no output", self.status),
            said => format!("exit status {}: {said}", self.status),
        }
    }

    /// `prints` is the output that the invariant expects.
    pub(super) fn meaning(&self, prints: Option<&str>) -> Meaning {
        let (has_output, has_errors) = (!self.output.is_empty(), !self.errors.is_empty());
        match (prints, self.status) {
            // A pipe hides the status of its first command.
            (Some(_), 0) if has_errors && !has_output => Meaning::Unasked(self.failure()),
            (Some(wanted), 0) if wanted.trim() == self.output => Meaning::Holds,
            (None, 0) => Meaning::Holds,
            (None, 1) if has_errors => Meaning::Unclear(self.failure()),
            (Some(_), 0) | (None, 1) if has_output => Meaning::Broken(excerpt(&self.output)),
            (Some(_), 0) | (None, 1) => Meaning::Silent,
            _ => Meaning::Unasked(self.failure()),
        }
    }
}

pub(super) fn excerpt(text: &str) -> Vec<String> {
    let text = scrub(text);
    let mut lines = text
        .lines()
        .map(|line| String::from_iter(line.chars().take(KEPT.1)).replace(char::is_control, " "));
    let mut kept = Vec::from_iter(lines.by_ref().take(KEPT.0));
    kept.extend(
        Some(lines.count())
            .filter(|more| *more > 0)
            .map(|more| format!("(and {more} more)")),
    );
    kept
}

#[cfg(test)]
mod tests {
    use super::Meaning::{Broken, Holds, Silent, Unasked, Unclear};
    use super::*;

    #[test]
    fn a_broken_rule_is_told_from_a_failed_question() {
        let down = |status| format!("exit status {status}: down");
        for (command, prints, meaning) in [
            ("true", None, Holds),
            ("echo 7; false", None, Broken(vec!["7".into()])),
            ("false; true", None, Silent),
            (
                "n=$(echo down >&2; exit 2); echo $n; [ $n = 0 ]",
                None,
                Unasked(down(2)),
            ),
            (
                "[ \"$(echo down >&2; exit 2)\" = 0 ]",
                None,
                Unclear(down(1)),
            ),
            ("echo ' 0'; echo warning >&2", Some("0"), Holds),
            ("echo 7", Some(""), Broken(vec!["7".into()])),
            ("echo down; exit 1", Some("0"), Unasked(down(1))),
            ("echo down >&2 | cat", Some(""), Unasked(down(0))),
            ("false | cat", Some("0"), Silent),
        ] {
            let done = std::process::Command::new("sh")
                .args(["-c", &Reply::script(command)])
                .output()
                .unwrap();
            let reply = Reply::parse(&String::from_utf8_lossy(&done.stdout)).unwrap();
            assert_eq!(reply.meaning(prints), meaning, "{command}");
        }
    }
}
