//! The lines that Antithesis SDKs write. Not all of them are JSON.

use std::sync::LazyLock;

use regex_lite::{Captures, Regex};
use serde::Deserialize;
use serde_json::Value as Json;

/// Without cgo the Go SDK fails this at each start. It is about fuzzing, and says nothing of the server.
const OF_SDK: &str = "Go application under test compiled with CGO enabled";

#[derive(Deserialize)]
pub(super) struct Record {
    antithesis_assert: Option<Entry>,
    antithesis_sdk: Option<Json>,
}

#[derive(Deserialize)]
pub(super) struct Entry {
    pub message: String,
    pub assert_type: Kind,
    /// Otherwise the line only declares the assertion.
    pub hit: bool,
    pub must_hit: bool,
    pub condition: bool,
    #[serde(default)]
    location: Json,
    #[serde(default)]
    pub details: Json,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Kind {
    Always,
    Sometimes,
    Reachability,
}

impl Record {
    /// Those of a line, if it can be read. Threads that write their line ends apart can put several into one.
    pub(super) fn all(line: &str) -> Option<Vec<Self>> {
        let parse = |text: &str| {
            serde_json::Deserializer::from_str(text)
                .into_iter()
                .collect::<Result<_, _>>()
                .ok()
        };
        let line = line.trim_start_matches('\u{feff}');
        parse(line)
            .or_else(|| parse(&repaired(line)))
            // An unknown field may be of any depth, and have numbers of any size.
            .or_else(|| parse(&repaired(line).replace("\"details\"", "\"\"")))
    }

    /// Of the record with which an SDK begins: whether that SDK writes each line at once.
    pub(super) fn flushes(&self) -> Option<bool> {
        Some(self.antithesis_sdk.as_ref()?["language"]["name"] != "C++")
    }

    pub(super) fn assertion(self) -> Option<Entry> {
        self.antithesis_assert
            .filter(|entry| entry.message != OF_SDK)
    }
}

impl Entry {
    /// Its file and line. Without its instrumentor, the Java SDK has placeholders there.
    pub(super) fn place(&self) -> Option<String> {
        let file = self.location["file"].as_str()?.rsplit('/').next()?;
        let line = self.location["begin_line"]
            .as_u64()
            .filter(|line| *line > 0)?;
        Some(format!("{file}:{line}"))
    }
}

/// Python writes bytes that are not UTF-8 as lone surrogates. It and C++ write numbers that are not finite as bare words.
fn repaired(line: &str) -> String {
    static PATTERNS: LazyLock<[Regex; 2]> = LazyLock::new(|| {
        [
            r"(?i)\\ud[89ab]\w\w\\ud[c-f]\w\w|(\\ud[89a-f]\w\w|[\x00-\x08\x0b-\x1f])|\\.",
            r#"(?i)"(?:[^"\\]|\\.)*"|(-?(?:nan|infinity|inf))"#,
        ]
        .map(|pattern| Regex::new(pattern).expect("the tests use both"))
    });
    let line = PATTERNS[0].replace_all(line, |found: &Captures<'_>| {
        found.get(1).map_or(&found[0], |_| "\u{fffd}").to_owned()
    });
    let quoted = |found: &Captures<'_>| {
        found
            .get(1)
            .map_or(found[0].to_owned(), |word| format!("{:?}", word.as_str()))
    };
    PATTERNS[1].replace_all(&line, quoted).into_owned()
}
