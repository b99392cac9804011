//! What tells one crash from another in a log.
//!
//! A fatal line often lacks that: Rust has the message in the next line, and all nil dereferences of Go look alike.

use std::sync::LazyLock;

use regex_lite::Regex;

use super::uncaught::{is_continuation, is_filler, last_messages, sanitizer, time_at};

/// How many lines before and after a fatal one can belong to it.
pub(crate) const CONTEXT: (usize, usize) = (4, 30);
/// What stands between a line and its detail.
const JOINT: &str = " … ";
/// Lines are cut at a width, so their last words vary with the numbers before them.
const MOST_WORDS: usize = 28;
const MOST_CRASHES: usize = 20;
const DATES: &str =
    "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec Mon Tue Wed Thu Fri Sat Sun UTC";

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the tests use every pattern")
}

/// A frame of Go, a sanitizer, Java or Node.js. A group has its function.
static FRAME: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"^\s*([\w./-]+\.\S+)\([^()]*\)$|^\s+#\d+ (?:0x\w+ in )?([^\s(]+)|^\s+at (?:async |new )?([^\s(]+)",
    )
});
static OF_RUNTIME: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r"^(runtime\.|internal/|log\.|go\.uber\.org/zap|java\.|__|node:)|\.Panicf?$")
});
/// What a bug report of a server in C says first.
static REASON: LazyLock<Regex> = LazyLock::new(|| pattern(r"\w\.(c|cc|cpp|h):\d|signal"));
/// The messages of Rust's standard library. Only their place tells them apart.
static STOCK: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"\.rs:(\d+):\d+:(?:$| … (?:called `|index out of bounds|range \w+ index|attempt to |explicit panic|assertion `left .. right` failed$|internal error: entered unreachable code$))",
    )
});
/// Names of threads, lists of numbers, directories and addresses.
static NOISE: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r#"thread (?:'[^']*'|"[^"]*")|\[[^\]]*\d[^\]]*\]|[^\s"'(=]*/|[\w.-]+:\d{4,5}\b|\b[0-9a-f]*(?::[0-9a-f]*){2,}:[0-9a-f]+\b|\(core dumped\)|\[recovered[^\]]*\]"#,
    )
});
static WORD: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"[^\x00-\x2c./:-@\[-^`{-~]+|[<>!=]=| [<>] "));
/// The message and the error of a structured record.
static FIELD: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"\b(?:msg|message|error|err)(?:": ?|=)"((?:[^"\\]|\\.)*)"#));
static GRAVE: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r"\w(Error|Exception)\b|^(Error|Exception)\b|(?i:fatal|panic|assert|what\(\))")
});

/// Whether a line belongs to a stack.
pub(crate) fn is_frame(line: &str) -> bool {
    FRAME.is_match(line)
        || ["goroutine ", "[signal ", "panic(", "created by "]
            .iter()
            .any(|start| line.starts_with(start))
}

/// Whether a shell says only that a signal has ended the server.
fn is_of_shell(line: &str) -> bool {
    ["Aborted", "Segmentation fault", "Killed"].contains(&line.trim_end_matches(" (core dumped)"))
}

/// A line of a log, and what the lines around it say of its cause.
pub(crate) fn with_detail(lines: &[&str], at: usize) -> String {
    let after = &lines[at + 1..lines.len().min(at + 1 + CONTEXT.1)];
    match detail(&lines[..at], lines[at], after) {
        Some(detail) => format!("{:.300}{JOINT}{:.300}", lines[at], detail.trim()),
        None => format!("{:.300}", lines[at]),
    }
}

/// The line as it was logged.
pub(crate) fn logged(line: &str) -> &str {
    line.split(JOINT).next().unwrap_or(line)
}

fn detail(before: &[&str], line: &str, after: &[&str]) -> Option<String> {
    if line.contains(" panicked at ") {
        return after
            .first()
            .filter(|_| line.ends_with(':'))
            .map(|message| (*message).to_owned());
    }
    if is_of_shell(line) {
        return before
            .last()
            .filter(|last| GRAVE.is_match(last))
            .map(|last| (*last).to_owned());
    }
    if line.contains("BUG REPORT") {
        return after
            .iter()
            .find(|line| REASON.is_match(line))
            .map(|line| (*line).to_owned());
    }
    if line.starts_with("Traceback (") {
        return Some(with_detail(
            after,
            after.iter().position(|line| !is_continuation(line))?,
        ));
    }
    let mut traceback = before.iter().rev().take_while(|line| is_continuation(line));
    let raised =
        traceback.find_map(|frame| Some(frame.strip_prefix("  File ")?.rsplit_once(", in ")?.1));
    // A stack that does not follow at once may be that of a later crash.
    let is_report = sanitizer(line).is_some();
    let stack = after.iter().enumerate().take_while(|(at, next)| {
        is_report && *at < 4 || next.is_empty() || is_continuation(next) || is_frame(next)
    });
    let mut functions = stack
        .filter_map(|(_, frame)| Some(FRAME.captures(frame)?.iter().flatten().last()?.as_str()));
    let function = raised.or_else(|| functions.find(|function| !OF_RUNTIME.is_match(function)))?;
    Some(format!("in {function}"))
}

/// The matches in the output of `grep -n` with [`CONTEXT`], each with its detail.
pub(crate) fn of_grep(output: &str) -> Vec<String> {
    let numbered = output
        .lines()
        .map(|line| line.trim_start_matches(|c: char| c.is_ascii_digit()));
    let (marks, lines): (Vec<_>, Vec<_>) =
        numbered.filter_map(|line| line.split_at_checked(1)).unzip();
    let matches = (0..lines.len()).filter(|at| marks[*at] == ":");
    matches.map(|at| with_detail(&lines, at)).collect()
}

/// The last messages of a server that has ended. An exception says where it was raised.
pub(crate) fn last_words(log: &str, count: usize) -> Vec<String> {
    let lines = Vec::from_iter(log.lines());
    let told = |message: &str| match lines.iter().rposition(|line| *line == message) {
        Some(at) if GRAVE.is_match(message) => with_detail(&lines, at),
        _ => message.to_owned(),
    };
    last_messages(log, count).into_iter().map(told).collect()
}

/// The first fatal line of each cause, without those that only follow from an earlier one.
pub(crate) fn distinct(lines: impl Iterator<Item = String>, node: &str) -> Vec<String> {
    let (mut kept, mut causes) = (Vec::<String>::new(), Vec::new());
    for line in lines {
        let own = cause(&[&line], node);
        let is_echo = kept.last().is_some_and(|last| {
            // A logger writes its record, and then panics with the same message.
            let message = logged(&line)
                .strip_prefix("panic: ")
                .filter(|_| !last.starts_with("panic: "));
            is_of_shell(&line)
                || line.contains("PoisonError")
                || message.is_some_and(|message| last.contains(message))
        });
        if !causes.contains(&own) {
            kept.extend((!is_echo).then_some(line));
            causes.push(own);
        }
        if kept.len() == MOST_CRASHES {
            break;
        }
    }
    kept
}

/// Returns the gravest of a node's last lines.
pub(crate) fn gravest<'l>(lines: &[&'l str]) -> Option<&'l str> {
    let mut telling = lines.iter().rev().filter(|line| !is_filler(line));
    let grave = telling.clone().find(|line| GRAVE.is_match(line));
    grave.or(telling.next()).or(lines.last()).copied()
}

/// The gravest of a node's last lines, without all that varies from run to run.
pub(crate) fn cause(lines: &[&str], node: &str) -> String {
    let Some(line) = gravest(lines) else {
        return String::new();
    };
    let mut parts = Vec::from_iter(line.split(JOINT).map(|part| words(part, node)));
    parts.extend(
        STOCK
            .captures(line)
            .map(|place| format!("line {}", &place[1])),
    );
    parts.join(", ")
}

/// Returns a line without its header, and of a structured record only the message and the error.
pub(crate) fn message(line: &str) -> String {
    // Before its time a record has only such things as a process, a role and a date.
    let is_header = |at: &usize| {
        !line.as_bytes()[..*at]
            .windows(4)
            .any(|word| word.iter().all(u8::is_ascii_lowercase))
    };
    let line = &line[time_at(line).filter(is_header).unwrap_or(0)..];
    let fields = Vec::from_iter(FIELD.captures_iter(line).map(|field| field[1].to_owned()));
    let is_record = !fields.is_empty()
        && ["msg=\"", "\"msg\":", "\"message\":"]
            .iter()
            .any(|name| line.contains(name));
    if is_record {
        fields.join(": ")
    } else {
        line.to_owned()
    }
}

fn words(line: &str, node: &str) -> String {
    let text = message(line);
    let text = NOISE.replace_all(&text, " ");
    let words = WORD
        .find_iter(&text)
        .map(|word| word.as_str().trim())
        .filter(|word| {
            let is_id = word.contains(|c: char| c.is_ascii_digit())
                || word.len() >= 6 && word.chars().all(|c| c.is_ascii_hexdigit());
            !is_id && *word != node && !DATES.split(' ').any(|date| date == *word)
        });
    Vec::from_iter(words.take(MOST_WORDS)).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_is_the_same_for_one_bug_and_differs_for_another() {
        // The first part of each pair is noise, and the second tells the bug.
        for (log, noise, bugs) in [
            (
                "panic: N state.commit is B",
                ["7875fc6c [4, 5]", "abcdefab [1]"],
                ["out of range", "lost"],
            ),
            (
                "panic: dial N: B",
                ["10.0.0.1:7000", "[fe80::abcd]:7000"],
                ["a < b", "a > b"],
            ),
            (
                "panic: open N/B: gone",
                ["/tmp/abc", "/var/lib/xyz"],
                ["wal", "index"],
            ),
            (
                "panic: nil map\n\ngoroutine N [running]:\nruntime.f(0x1)\n\t/a.go:1\nmain.(*S).B(0xN)",
                ["1", "27"],
                ["put", "get"],
            ),
            (
                "thread 'N' panicked at src/a.rs:4:9:\nB",
                ["main", "worker"],
                ["a gap", "no term"],
            ),
            (
                "thread 'a' panicked at src/a.rs:N:9:\nB",
                ["4", "5"],
                ["a gap", "no term"],
            ),
            (
                "thread 'a' (N) panicked at src/a.rs:B:9:\ncalled `Option::unwrap()`",
                ["7", "8"],
                ["4", "5"],
            ),
            (
                r#"{"level":"fatal","peer":"N","msg":"cannot start","error":"B"}"#,
                ["east", "west"],
                ["torn", "locked"],
            ),
            (
                "Exception in thread \"N\" a.Bad\n\tat a.C.B(C.java:7)",
                ["main", "pool"],
                ["put", "get"],
            ),
            (
                "Traceback (most recent call last):\n  File \"a.py\", line 3, in B\nKeyError: 'N'",
                ["k-a1-r", "k-2f-s"],
                ["put", "get"],
            ),
            (
                "=== a BUG REPORT ===\nN 12:00:01.5 # ==> db.c:4 'B' is not true",
                ["7:M 1 Jan", "9:S 2 Feb"],
                ["dirty", "len"],
            ),
            (
                "==N==ERROR: AddressSanitizer: SEGV\nREAD\n    #0 0xN in B a.c:1",
                ["7", "8"],
                ["put", "get"],
            ),
        ] {
            let of = |noise: &str, bug: &str| {
                let log = pattern(r"\bB\b")
                    .replace_all(&log.replace('N', noise), bug)
                    .into_owned();
                cause(&[&with_detail(&Vec::from_iter(log.lines()), 0)], "n1")
            };
            assert_eq!(of(noise[0], bugs[0]), of(noise[1], bugs[0]));
            assert_ne!(of(noise[0], bugs[0]), of(noise[0], bugs[1]));
        }
    }

    #[test]
    fn a_second_bug_counts_and_an_echo_does_not() {
        let found = "1:FATAL a gap at 4\n2:panic: a gap at 4\n3-up\n4:Aborted\n--\n9:FATAL a gap at 5\n10:panic: no term";
        assert_eq!(
            distinct(of_grep(found).into_iter(), "n1"),
            ["FATAL a gap at 4", "panic: no term"]
        );
    }

    #[test]
    fn the_crash_dump_of_erlang_does_not_make_two_bugs_one() {
        let of = |reason: &str| {
            let error = format!("Kernel pid terminated (application_controller) ({reason})");
            cause(&[&error, "Crash dump is being written to: a.dump"], "n1")
        };
        assert_ne!(of("corrupt_log"), of("missing_file"));
    }

    #[test]
    fn routine_lines_do_not_hide_an_exception() {
        let log = "GET /a\nTraceback (most recent call last):\n  File \"a.py\", line 3, in put\n    f()\nKeyError: 7\nGET /b";
        let lines = last_words(log, 6);
        assert_eq!(
            cause(&Vec::from_iter(lines.iter().map(String::as_str)), "n1"),
            "KeyError, in put"
        );
    }
}
