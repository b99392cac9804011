//! A load generator and invariants of the user's own.

use std::time::Duration;

use regex_lite::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::SystemFile;
use crate::settings::{Span, is_default};

/// The workload of a load generator, and its only operation: one batch.
pub(crate) const COMMAND: &str = "command";
pub(crate) const BATCH: &str = "batch";

const TIMEOUT: Duration = Duration::from_secs(10);

/// A load generator, such as `pgbench`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Generator {
    /// A shell command that sends a short batch to `$ADDRESS:$PORT`. It runs on the control node, again and again.
    pub run: String,
    /// A regular expression that its output must match for a batch to count. Default: exit status 0 is enough.
    pub proof: Option<String>,
    /// How many batches run at once, at most. Default: 6, or 1 beside the operations of a client.
    pub copies: Option<u32>,
    /// How long a batch may take. Default: ten times as long as the first, between 3 s and 10 s.
    pub timeout: Option<Span>,
}

/// A rule that only this system has.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct Invariant {
    /// A shell command that queries `$ADDRESS:$PORT`. It exits with 0 if the rule holds, and with 1
    /// and an explanation if not. Any other status means that it could not check.
    pub run: String,
    /// What the command must print. Any exit status but 0 then means that it could not check.
    pub prints: Option<String>,
    /// When it must hold. Default: `always`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub when: Holds,
    /// Which nodes are asked. Default: each, unless `client.final-reads` names the leader.
    pub at: Option<super::FinalReads>,
    /// Whether it runs on the control node, like a client. Otherwise it runs on the node. Default: true.
    pub here: Option<bool>,
    /// How long it may take. Default: 10 s.
    pub timeout: Option<Span>,
}

/// When an invariant must hold.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Holds {
    /// Whenever a node answers, also during faults.
    #[default]
    Always,
    /// After the load, within the time for recovery.
    Settled,
}

impl Generator {
    pub(crate) fn limit(&self) -> Duration {
        self.timeout.map_or(TIMEOUT, |span| span.0)
    }
}

impl Invariant {
    pub(crate) fn limit(&self) -> Duration {
        self.timeout.map_or(TIMEOUT, |span| span.0)
    }
}

impl SystemFile {
    /// Whether a generator is all its load.
    pub(crate) fn has_only_generator(&self) -> bool {
        self.load.is_some() && !self.has_client()
    }

    /// The operations of its client, and that of its generator.
    pub(crate) fn with_batches(&self, mut operations: Vec<&'static str>) -> Vec<&'static str> {
        operations.retain(|_| !self.has_only_generator());
        operations.extend(self.load.as_ref().map(|_| BATCH));
        operations
    }

    /// The commands of its generator and its invariants.
    pub(crate) fn own_commands(&self) -> impl Iterator<Item = &str> {
        let invariants = self.invariants.values().map(|one| &*one.run);
        self.load.iter().map(|load| &*load.run).chain(invariants)
    }

    pub(super) fn check_own(&self) -> Result<(), String> {
        if let Some(load) = &self.load {
            check_command("load", &load.run, load.limit())?;
            if load
                .copies
                .is_some_and(|copies| !(1..=100).contains(&copies))
            {
                return Err("load.copies must be from 1 to 100".into());
            }
            if let Some(Err(error)) = load.proof.as_deref().map(Regex::new) {
                return Err(format!(
                    "load.proof is no regular expression ({error}); write, for example, proof = \"done: [1-9]\""
                ));
            }
        }
        if self.has_only_generator() && self.steps.shard.is_some() {
            return Err("a batch does not show which shards it used; add a [client], or remove the step shard".into());
        }
        for (name, invariant) in &self.invariants {
            check_command(
                &format!("invariant.{name}"),
                &invariant.run,
                invariant.limit(),
            )?;
        }
        Ok(())
    }
}

fn check_command(table: &str, run: &str, limit: Duration) -> Result<(), String> {
    if run.trim().is_empty() {
        Err(format!("{table}.run is empty; write a shell command"))
    } else if limit.is_zero() || limit > Duration::from_secs(3600) {
        Err(format!("{table}.timeout must be above 0s, and at most 1h"))
    } else {
        Ok(())
    }
}
