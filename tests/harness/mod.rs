//! A small harness for tests that must enter a lab before there is a second thread, or that count
//! skipped cases.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::time::Instant;

/// Which tests the command line asks for, and how many of those that ran failed.
pub(crate) struct Harness {
    words: Vec<String>,
    passed: usize,
    failed: usize,
    ignored: usize,
}

impl Harness {
    /// `None` where only the names were asked for, which are then said.
    pub(crate) fn new<'a>(names: impl IntoIterator<Item = &'a str>) -> Option<Self> {
        let arguments = std::env::args().skip(1);
        let (flags, words): (Vec<_>, Vec<_>) = arguments.partition(|word| word.starts_with('-'));
        if flags.iter().any(|flag| flag == "--list") {
            for name in names {
                say(&format!("{name}: test"));
            }
            return None;
        }
        Some(Self {
            words,
            passed: 0,
            failed: 0,
            ignored: 0,
        })
    }

    /// A test is asked for by a part of its name; without any part all are.
    pub(crate) fn wants(&self, name: &str) -> bool {
        self.words.is_empty() || self.words.iter().any(|word| name.contains(word.as_str()))
    }

    /// Runs a test, which fails by panicking.
    pub(crate) fn run(&mut self, name: &str, test: impl FnOnce()) {
        let begun = Instant::now();
        let ended = catch_unwind(AssertUnwindSafe(test));
        let word = if ended.is_ok() { "ok" } else { "FAILED" };
        let took = begun.elapsed().as_secs_f64();
        say(&format!("test {name} ... {word} ({took:.1} s)"));
        self.passed += usize::from(ended.is_ok());
        self.failed += usize::from(ended.is_err());
    }

    /// Reports a test that cannot run here. CI must run all of them, so there it fails.
    #[expect(clippy::allow_attributes, reason = "it is dead in some tests only")]
    #[allow(dead_code, reason = "most tests can always run")]
    pub(crate) fn ignore(&mut self, name: &str, why: &str) {
        let (word, count) = match std::env::var("CI").is_ok_and(|ci| ci == "true") {
            true => ("FAILED", &mut self.failed),
            false => ("ignored", &mut self.ignored),
        };
        *count += 1;
        say(&format!("test {name} ... {word}, {why}"));
    }

    pub(crate) fn end(self) -> ExitCode {
        let Self {
            passed,
            failed,
            ignored,
            ..
        } = self;
        let word = if failed == 0 { "ok" } else { "FAILED" };
        say(&format!(
            "test result: {word}. {passed} passed; {failed} failed; {ignored} ignored"
        ));
        if self.failed == 0 {
            ExitCode::SUCCESS
        } else {
            ExitCode::FAILURE
        }
    }
}

#[expect(
    clippy::print_stdout,
    reason = "a test without harness says itself what it did"
)]
pub(crate) fn say(text: &str) {
    println!("{text}");
}
