//! The assertions that servers and load generators write with an Antithesis SDK.

use std::collections::{BTreeMap, BTreeSet};

use super::records::{Entry, Kind, Record};
use super::reply::excerpt;
use super::{Inspector, held};
use crate::hosts::footprint::{HOME, nonce};
use crate::hosts::remote::{Command, ask_all, quote};
use crate::hosts::{DbError, Node, local};
use crate::systems::inspection::{Assertion, Failure, Inspection};

/// Where a load generator runs.
const HERE: &str = "the control node";

/// The tracer ignores it, so its writes are no crash points. On a disk that can lose power, they are synchronous.
fn directory() -> String {
    format!("{HOME}/server/assertions")
}

/// A shell command that names a new file on a node.
pub(in crate::systems::operator) fn export() -> String {
    export_in(&directory())
}

/// Some SDKs truncate their file, so no two starts get the same.
fn export_in(directory: &str) -> String {
    format!(
        "export ANTITHESIS_SDK_LOCAL_OUTPUT={}/{}\n",
        quote(directory),
        nonce()
    )
}

/// A shell command that prints the number of empty files, and then all lines but whole records of other kinds.
fn collect(directory: &str) -> String {
    format!(
        "export LC_ALL=C; cd {} || exit; find . -type f -size 0 | wc -l\n\
         grep -rahs '' . | tr -d '\\000' | sed -e /antithesis_assert/b -e /antithesis_sdk/b -e '/^{{.*}}$/d' | sort -u",
        quote(directory)
    )
}

impl Inspector {
    pub(in crate::systems::operator) async fn clear_assertions(
        &self,
        node: &Node,
    ) -> Result<(), DbError> {
        if self.stage.owns(node) {
            let script = format!(
                "umask 022; rm -rf {0} && mkdir -p {0} && chmod 1777 {0} && {{ chattr +S {0} || true; }}",
                directory()
            );
            node.remote.run(&Command::shell(script).as_root()).await?;
        }
        Ok(())
    }

    /// A shell command that names a new file for a batch of the load generator.
    pub(super) fn export_here(&self) -> Result<String, String> {
        match self.of_generator.get_or_init(tempfile::tempdir) {
            Ok(place) => Ok(export_in(&place.path().to_string_lossy())),
            Err(error) => Err(format!("there is no directory for its assertions: {error}")),
        }
    }

    /// All that was found so far, with the assertions since the cluster started.
    pub(crate) async fn inspection(&self) -> Inspection {
        let nodes = Vec::from_iter(self.nodes.iter().filter(|node| self.stage.owns(node)));
        let command = Command::shell(collect(&directory())).as_root();
        let (mut all, mut unread) = (Collected::default(), None);
        for (node, said) in nodes
            .iter()
            .zip(ask_all(&nodes, |node| node.remote.run(&command)).await)
        {
            match said {
                Ok(said) => all.take(&node.name, &said.stdout),
                Err(error) => {
                    unread = Some(format!(
                        "the assertions of {} were not read: {}",
                        node.name,
                        super::super::cause(&error)
                    ))
                }
            }
        }
        // A batch ends by itself, and so flushes its file.
        let buffered = all.buffered();
        if let Some(Ok(place)) = self.of_generator.get() {
            match local::output(&mut local::shell(&collect(&place.path().to_string_lossy()))).await
            {
                Ok(said) => all.take(HERE, &String::from_utf8_lossy(&said.stdout)),
                Err(error) => {
                    unread = Some(format!("the assertions of {HERE} were not read: {error}"))
                }
            }
        }
        Inspection {
            assertions: all.by_message,
            unread,
            lost: all.unreadable.or(buffered),
            ..held(&self.found).clone()
        }
    }
}

#[derive(Default)]
struct Collected {
    by_message: BTreeMap<String, Assertion>,
    /// A sentence about the first line that could not be read.
    unreadable: Option<String>,
    /// The first node with an empty file.
    silent: Option<String>,
    /// Whether each SDK that named itself writes its lines at once.
    flushes: BTreeSet<bool>,
}

const FLUSH: &str =
    "flush the file after each line, or unset ANTITHESIS_SDK_LOCAL_OUTPUT in the command";

fn short(text: &str) -> String {
    excerpt(text).join(" ")
}

impl Collected {
    /// Takes the output of [`collect`].
    fn take(&mut self, node: &str, output: &str) {
        let mut lines = output.lines();
        if lines.next().is_some_and(|empty| empty.trim() != "0") {
            self.silent.get_or_insert_with(|| node.to_owned());
        }
        for line in lines {
            let Some(records) = Record::all(line) else {
                self.unreadable.get_or_insert_with(|| {
                    format!("a line of assertions on {node} cannot be read ({:.80}); write whole lines of JSON and {FLUSH}", short(line))
                });
                continue;
            };
            self.flushes
                .extend(records.iter().filter_map(Record::flushes));
            for entry in records.into_iter().filter_map(Record::assertion) {
                self.add(node, &entry);
            }
        }
    }

    fn add(&mut self, node: &str, entry: &Entry) {
        let (can_fail, is_true) = match entry.assert_type {
            Kind::Always => (entry.hit, entry.condition),
            Kind::Sometimes => (false, entry.condition),
            Kind::Reachability => (!entry.must_hit, entry.must_hit),
        };
        let one = self.by_message.entry(short(&entry.message)).or_default();
        one.can_fail |= can_fail;
        one.is_reached |= !entry.must_hit || entry.hit && (is_true || can_fail);
        if can_fail && entry.hit && !is_true {
            one.failure.get_or_insert_with(|| Failure {
                node: node.to_owned(),
                place: entry.place().map(|place| short(&place)),
                details: Some(short(&entry.details.to_string()))
                    .filter(|text| !["null", "{}"].contains(&&**text)),
            });
        }
    }

    /// An empty file is harmless only if its SDK is known to hold nothing back.
    fn buffered(&self) -> Option<String> {
        let node = self
            .silent
            .as_ref()
            .filter(|_| self.flushes != BTreeSet::from([true]))?;
        Some(format!(
            "a file of assertions on {node} is empty, so a failure may have stayed in a buffer; {FLUSH}"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(details: &str) -> String {
        format!(
            r#"{{"antithesis_assert":{{"details":{details},"message":"nan \ud83d\ude00","assert_type":"always","hit":true,"must_hit":true,"condition":false}}}}"#
        )
    }

    fn read(files: &[&str]) -> Collected {
        let place = tempfile::tempdir().unwrap();
        for (name, text) in files.iter().enumerate() {
            std::fs::write(place.path().join(name.to_string()), text).unwrap();
        }
        let script = collect(place.path().to_str().unwrap());
        let said = std::process::Command::new("sh")
            .args(["-c", &script])
            .output()
            .unwrap();
        let mut all = Collected::default();
        all.take("n1", &String::from_utf8_lossy(&said.stdout));
        all
    }

    #[test]
    fn a_failure_counts_whatever_its_details_are() {
        let deep = "[".repeat(200) + &"]".repeat(200);
        let odd = [
            r#""\udcff\\ud800""#,
            "[NaN,-Infinity,-nan,inf]",
            "1e999",
            &deep,
        ]
        .map(failed);
        let framed = [
            failed("1").repeat(2),
            format!("\u{feff}{}\r\n\n\0\0", failed("1")),
        ];
        for text in odd.iter().chain(&framed) {
            let all = read(&[text, r#"{"event":{}}"#]);
            assert_eq!(all.unreadable, None);
            assert!(all.by_message["nan 😀"].failure.is_some(), "{text}");
        }
    }

    #[test]
    fn what_may_hide_a_failure_is_reported() {
        for line in [&failed("1")[..9], &failed("1").replace("always", "mostly")] {
            assert!(read(&[line]).unreadable.is_some(), "{line}");
        }
        let sdk = |name| format!(r#"{{"antithesis_sdk":{{"language":{{"name":"{name}"}}}}}}"#);
        assert!(read(&[""]).buffered().is_some());
        assert!(read(&["", &sdk("C++")]).buffered().is_some());
        assert_eq!(read(&["", &sdk("Go")]).buffered(), None);
        assert_eq!(read(&[]).buffered(), None);
    }
}
