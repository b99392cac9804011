//! The assertions that servers write with an Antithesis SDK.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value as Json;

use super::Inspector;
use super::reply::excerpt;
use crate::hosts::footprint::{HOME, nonce};
use crate::hosts::remote::{Command, ask_all};
use crate::hosts::{DbError, Node};
use crate::systems::inspection::{Assertion, Failure};

/// The tracer ignores it, so its writes are no crash points. On a disk that can lose power, they are synchronous.
fn directory() -> String {
    format!("{HOME}/server/assertions")
}

/// A shell command that names a new file. An SDK truncates its file, so a restart must not get the same.
pub(in crate::systems::operator) fn export() -> String {
    format!(
        "export ANTITHESIS_SDK_LOCAL_OUTPUT={}/{}\n",
        directory(),
        nonce()
    )
}

#[derive(Deserialize)]
struct Line {
    antithesis_assert: Entry,
}

#[derive(Deserialize)]
struct Entry {
    message: String,
    assert_type: Kind,
    /// Otherwise the line only declares the assertion.
    hit: bool,
    must_hit: bool,
    condition: bool,
    #[serde(default)]
    location: Json,
    #[serde(default)]
    details: Json,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Always,
    Sometimes,
    Reachability,
}

impl Inspector {
    fn takes_assertions(&self, node: &Node) -> bool {
        self.stage.shared.options.deploy && node.is_taken
    }

    pub(in crate::systems::operator) async fn clear_assertions(
        &self,
        node: &Node,
    ) -> Result<(), DbError> {
        if self.takes_assertions(node) {
            let script = format!(
                "umask 022; rm -rf {0} && mkdir -p {0} && chmod 1777 {0} && {{ chattr +S {0} || true; }}",
                directory()
            );
            node.remote.run(&Command::shell(script).as_root()).await?;
        }
        Ok(())
    }

    /// All assertions since the cluster started, by message; and why some may be missing.
    pub(super) async fn assertions(&self) -> (BTreeMap<String, Assertion>, Option<String>) {
        let nodes = Vec::from_iter(self.nodes.iter().filter(|node| self.takes_assertions(node)));
        let script = format!(
            "cd {} && grep -rahs antithesis_assert . | tr -d '\\000' | sort -u",
            directory()
        );
        let command = Command::shell(script).as_root();
        let (mut all, mut unread) = (BTreeMap::new(), None);
        for (node, said) in nodes
            .iter()
            .zip(ask_all(&nodes, |node| node.remote.run(&command)).await)
        {
            match said {
                Ok(said) => take(&mut all, &node.name, &said.stdout),
                Err(error) => {
                    unread = Some(format!(
                        "the assertions of {} were not read: {}",
                        node.name,
                        super::super::cause(&error)
                    ))
                }
            }
        }
        (all, unread)
    }
}

/// A kill can tear the last line of a file.
fn take(all: &mut BTreeMap<String, Assertion>, node: &str, text: &str) {
    let short = |text: &str| excerpt(text).join(" ");
    for Line {
        antithesis_assert: entry,
    } in text.lines().flat_map(serde_json::from_str)
    {
        let (can_fail, is_true) = match entry.assert_type {
            Kind::Always => (entry.hit, entry.condition),
            Kind::Sometimes => (false, entry.condition),
            Kind::Reachability => (!entry.must_hit, entry.must_hit),
        };
        let one = all.entry(short(&entry.message)).or_default();
        one.can_fail |= can_fail;
        one.is_reached |= !entry.must_hit || entry.hit && (is_true || can_fail);
        if can_fail && entry.hit && !is_true {
            let file = entry.location["file"]
                .as_str()
                .and_then(|path| path.rsplit('/').next());
            one.failure.get_or_insert_with(|| Failure {
                node: node.to_owned(),
                place: file.map(|file| short(&format!("{file}:{}", entry.location["begin_line"]))),
                details: Some(short(&entry.details.to_string()))
                    .filter(|text| !["null", "{}"].contains(&&**text)),
            });
        }
    }
}
