//! Hands what a step has printed to later steps, as `$FORM_OUTPUT` and so on.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Operator, held};
use crate::hosts::remote::Command;
use crate::hosts::{DbError, Node};
use crate::settings;
use crate::systems::description::SystemFile;

/// On the first node, for later runs on the same cluster.
const FILE: &str = "/var/lib/schism/outputs";

/// By variable, of those that the system file uses.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Outputs(BTreeMap<String, Printed>);

#[derive(Clone, Default, Serialize, Deserialize)]
struct Printed {
    last: String,
    by_node: BTreeMap<String, String>,
}

fn variable(step: &str) -> String {
    step.to_ascii_uppercase().replace('-', "_") + "_OUTPUT"
}

impl Outputs {
    pub(super) fn of(system: &SystemFile) -> Self {
        let text = settings::to_data(system).to_string();
        let names = settings::keys::<crate::systems::description::Steps>()
            .iter()
            .map(|step| variable(step));
        Self(
            names
                .filter(|name| text.contains(name))
                .map(|name| (name, Printed::default()))
                .collect(),
        )
    }

    pub(super) fn note(&mut self, step: &str, node: &str, text: &str) {
        if let Some(printed) = self.0.get_mut(&variable(step)) {
            text.clone_into(&mut printed.last);
            printed.by_node.insert(node.to_owned(), text.to_owned());
        }
    }

    pub(super) fn forget(&mut self, step: &str) {
        self.0
            .entry(variable(step))
            .and_modify(|printed| *printed = Printed::default());
    }

    /// A node gets its own output, or else the last of any node.
    pub(super) fn at(&self, node: &str) -> Vec<(String, String)> {
        let all = self
            .0
            .iter()
            .filter(|(_, printed)| !printed.by_node.is_empty());
        Vec::from_iter(all.map(|(name, printed)| {
            (
                name.clone(),
                printed.by_node.get(node).unwrap_or(&printed.last).clone(),
            )
        }))
    }
}

impl Operator {
    pub(super) async fn save_outputs(&self, node: &Node) -> Result<(), DbError> {
        let outputs = held(&self.stage().outputs).clone();
        if !outputs.0.is_empty() && self.starts_cluster() && node.is_taken {
            let write = Command::shell(format!("umask 077; cat >{FILE} && sync {FILE}"));
            node.remote
                .run(
                    &write
                        .stdin(serde_json::json!(outputs).to_string())
                        .as_root(),
                )
                .await?;
        }
        Ok(())
    }

    pub(super) async fn recall_outputs(&self, node: &Node) -> Result<(), DbError> {
        let stage = self.stage();
        if !held(&stage.outputs).0.is_empty() && !self.tenure.is_new() && node.is_taken {
            let text = node
                .remote
                .run(&Command::args(["cat", FILE]).as_root())
                .await?
                .stdout;
            *held(&stage.outputs) = serde_json::from_str(&text).unwrap_or_default();
        }
        Ok(())
    }
}
