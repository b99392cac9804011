//! Panics and uncaught exceptions in a log, as the runtimes of Rust, Go, Python and Java print them.

use std::sync::LazyLock;

use regex_lite::Regex;

/// Python's servers print these when a client has given up.
const HUNG_UP: [&str; 3] = [
    "BrokenPipeError",
    "ConnectionResetError",
    "ConnectionAbortedError",
];
/// The runtimes of Python and Erlang print these whatever the error was.
const WITH_EVERY_CRASH: [&str; 3] = [
    "Traceback (",
    "Exception occurred during processing",
    "Crash dump is being written to",
];
/// The first line of a report of a sanitizer or of Go's race detector, as an extended regular expression. Many do not end the process.
pub(crate) const SANITIZER_REPORT: &str = r"^(==[0-9]+== ?)?(ERROR|WARNING): [A-Za-z]+Sanitizer: |^WARNING: DATA RACE$|^[^ ]+:[0-9]+:[0-9]+: runtime error: ";
/// A longer stack is not read to its end.
pub(crate) const DEEPEST: usize = 400;

/// Each in one line, with its message and where it was raised.
pub(crate) fn all(log: &str) -> Vec<String> {
    let lines = Vec::from_iter(log.lines());
    let found = lines.iter().enumerate().filter_map(|(at, line)| {
        let (before, after) = (
            lines[..at].last().unwrap_or(&""),
            &lines[at + 1..lines.len().min(at + DEEPEST)],
        );
        rust(line, after)
            .or_else(|| go(line))
            .or_else(|| sanitizer(line))
            .or_else(|| java(line, after))
            .or_else(|| python(before, line, after))
    });
    Vec::from_iter(found.map(|text| text.chars().take(300).collect()))
}

/// Where the first `HH:MM:SS` of a line is.
pub(crate) fn time_at(line: &str) -> Option<usize> {
    let is_time = |text: &[u8]| {
        text.iter().zip(b"00:00:00").all(|(byte, form)| {
            if *form == b':' {
                byte == form
            } else {
                byte.is_ascii_digit()
            }
        })
    };
    line.as_bytes().windows(8).take(100).position(is_time)
}

/// Whether a line continues another, as in a stack trace. Some servers indent every record, but those have a time.
pub(crate) fn is_continuation(line: &str) -> bool {
    (line.starts_with("  ") || line.starts_with('\t')) && time_at(line).is_none()
}

/// Whether a line is a stack frame, is printed with every crash, or says that a client has given up.
pub(crate) fn is_filler(line: &str) -> bool {
    let mut starts = WITH_EVERY_CRASH.iter().chain(&HUNG_UP);
    is_continuation(line) || starts.any(|start| line.starts_with(start))
}

/// Whether a line is empty, or is a record that ends where its message would begin.
fn is_blank(line: &str) -> bool {
    let is_tag = |word: &str| word.starts_with(['[', '<']) && word.ends_with([']', '>']);
    let is_header = |at: usize| line[at..].split_whitespace().skip(1).all(is_tag);
    line.is_empty() || line.ends_with(' ') && time_at(line).is_some_and(is_header)
}

/// The last lines of a log, without stack frames, which would hide the error above them.
pub(crate) fn last_messages(log: &str, count: usize) -> Vec<&str> {
    let next = log.lines().skip(1).chain([""]);
    let is_of_go = |line: &str, next: &str| {
        line.starts_with("goroutine ") || next.starts_with('\t') && next.contains(".go:")
    };
    let messages = log
        .lines()
        .zip(next)
        .filter(|(line, next)| !(is_blank(line) || is_continuation(line) || is_of_go(line, next)));
    let mut all = Vec::from_iter(messages.map(|(line, _)| line));
    if all.is_empty() {
        all.extend(log.lines());
    }
    // A server that fails at each start logs the same again.
    let mut later = std::collections::BTreeSet::new();
    let newest = all.into_iter().rev().filter(|line| later.insert(*line));
    let mut last = Vec::from_iter(newest.take(count));
    last.reverse();
    last
}

fn rust(line: &str, after: &[&str]) -> Option<String> {
    let (_, rest) = line.strip_prefix("thread '")?.split_once(" panicked at ")?;
    Some(match rest.strip_suffix(':').zip(after.first()) {
        Some((place, message)) => format!("panic: {message} ({})", place.rsplit('/').next()?),
        None => format!("panic: {rest}"),
    })
}

fn go(line: &str) -> Option<String> {
    if let Some((_, served)) = line.split_once("http: panic serving ") {
        return Some(format!("panic: {}", served.split_once(": ")?.1));
    }
    (line.starts_with("panic: ") || line.starts_with("fatal error: ")).then(|| line.to_owned())
}

pub(crate) fn sanitizer(line: &str) -> Option<String> {
    static REPORT: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(SANITIZER_REPORT).expect("the pattern is valid"));
    // Logs are long, and a plain search is much faster.
    let may_be = ["Sanitizer", "DATA RACE", "runtime error"]
        .iter()
        .any(|word| line.contains(word));
    (may_be && REPORT.is_match(line)).then(|| line.to_owned())
}

fn java(line: &str, after: &[&str]) -> Option<String> {
    let (_, error) = line
        .strip_prefix("Exception in thread \"")?
        .split_once("\" ")?;
    let place = after
        .first()
        .and_then(|frame| frame.strip_prefix("\tat ")?.split_once('('));
    Some(place.map_or(error.to_owned(), |(_, place)| format!("{error} ({place}")))
}

/// A traceback that a program logs itself begins at its `try`, and follows its own words.
fn python(before: &str, line: &str, after: &[&str]) -> Option<String> {
    if line != "Traceback (most recent call last):" {
        return None;
    }
    let (frames, rest) = after.split_at(after.iter().position(|line| !line.starts_with(' '))?);
    let is_outermost = [
        "in <module>",
        "in _run_module_as_main",
        "in _bootstrap_inner",
    ]
    .iter()
    .any(|end| frames.first().is_some_and(|first| first.ends_with(end)));
    // The tracebacks of several threads interleave.
    let class = rest[0].split(':').next()?;
    (!class.is_empty()
        && class
            .chars()
            .all(|c| c.is_alphanumeric() || "_.".contains(c)))
    .then_some(())?;
    // The standard library prints its words bare. Flask and Uvicorn log theirs.
    let is_of_handler = before.starts_with("Exception ")
        || before.starts_with("future: ")
        || before.contains("Exception on /")
        || before.contains("Exception in ASGI");
    if !(is_outermost || is_of_handler && !HUNG_UP.iter().any(|name| rest[0].starts_with(name))) {
        return None;
    }
    let (file, place) = frames
        .iter()
        .rev()
        .find_map(|frame| frame.strip_prefix("  File \"")?.split_once("\", line "))?;
    Some(format!(
        "{} ({}:{})",
        rest[0],
        file.rsplit('/').next()?,
        place.split(',').next()?
    ))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_report_of_a_sanitizer_is_found_and_its_other_lines_are_not() {
        let reports = [
            "==7==ERROR: AddressSanitizer: heap-use-after-free on address 0x1",
            "WARNING: ThreadSanitizer: data race (pid=7)",
            "WARNING: DATA RACE",
            "log.c:3:9: runtime error: signed integer overflow",
        ];
        let others = "\n==7==LeakSanitizer has encountered a fatal error.\nrecovered from runtime error: nil map";
        assert_eq!(super::all(&(reports.join("\n") + others)), reports);
    }

    #[test]
    fn an_indented_record_is_no_frame() {
        let record = "    2026-01-01T12:00:01.422Z [ERROR] failed to get log";
        assert_eq!(
            super::last_messages(&format!("up\n{record}\n    at f"), 1),
            [record]
        );
    }

    #[test]
    fn a_record_without_a_message_is_left_out() {
        let header = "2026-01-01 12:00:01.422+00:00 [error] <0.208.0> ";
        let record = format!("{header}no log ");
        assert_eq!(
            super::last_messages(&format!("{record}\n{header}"), 1),
            [record]
        );
    }

    #[test]
    fn frames_do_not_hide_their_error() {
        for frames in [
            "\tat a.B.c(B.java:1)\n\t... 4 more",
            "\ngoroutine 1 [running]:\nmain.f()\n\t/a/b.go:3 +0x1",
        ] {
            assert_eq!(
                super::last_messages(&format!("up\nerror\n{frames}\nexit"), 2),
                ["error", "exit"]
            );
        }
    }

    #[test]
    fn each_runtime_gives_its_message_and_what_was_caught_gives_none() {
        let python = |before: &str, function: &str, error: &str| {
            format!(
                "{before}\nTraceback (most recent call last):\n  File \"/a/b.py\", line 3, in {function}\n    f()\n{error}\n"
            )
        };
        for (log, found) in [
            (
                "thread 'w' (17) panicked at src/log.rs:4:9:\nthe log went back\n",
                "panic: the log went back (log.rs:4:9)",
            ),
            (
                "thread 'main' panicked at 'boom', a.rs:1:1",
                "panic: 'boom', a.rs:1:1",
            ),
            (
                "panic: index out of range\n\ngoroutine 1 [running]:",
                "panic: index out of range",
            ),
            (
                "12:00:01 http: panic serving 10.0.0.1:5: nil map",
                "panic: nil map",
            ),
            (
                "Exception in thread \"t\" a.Bad: no\n\tat a.B.c(B.java:7)",
                "a.Bad: no (B.java:7)",
            ),
            (
                &python("", "<module>", "KeyError: 1"),
                "KeyError: 1 (b.py:3)",
            ),
            (
                &python("Exception occurred during processing", "run", "KeyError: 1"),
                "KeyError: 1 (b.py:3)",
            ),
            (
                &python(
                    "Exception occurred during processing",
                    "run",
                    "BrokenPipeError: 32",
                ),
                "",
            ),
            (&python("Exception occurred", "run", "-----"), ""),
            (
                &python(
                    "ERROR: Exception when working with leader",
                    "dial",
                    "OSError: 1",
                ),
                "",
            ),
            (
                &python(
                    "ERROR in app: Exception on /kv [GET]",
                    "wsgi_app",
                    "KeyError: 1",
                ),
                "KeyError: 1 (b.py:3)",
            ),
            (&python("ERROR: no peer", "dial", "OSError: 1"), ""),
            (
                "don't panic: all is well\nTraceback (most recent call last):",
                "",
            ),
        ] {
            assert_eq!(super::all(log).concat(), found, "{log}");
        }
    }
}
