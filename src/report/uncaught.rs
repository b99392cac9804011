//! The first panic or uncaught exception in the nodes' logs. It is a hint, and changes no verdict.

use std::fmt;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::account::{crashed, logs};
use super::verdict::RunVerdict;
use super::words::many;
use crate::hosts::uncaught;
use crate::nemesis::effects::Kind;
use crate::trial::Scenario;

/// It is `figures.uncaught` of the verdict.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Uncaught {
    node: String,
    message: String,
    /// On all nodes, or on those that crashed.
    count: usize,
}

impl fmt::Display for Uncaught {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Uncaught on {}: {}", self.node, self.message)?;
        match self.count {
            ..=1 => f.write_str("."),
            count => write!(f, ", and {}.", many(count - 1, "more error")),
        }
    }
}

impl RunVerdict {
    pub(crate) fn note_uncaught(&mut self, plan: &Scenario, directory: &Path) {
        // A server is right to die of an injected error.
        let rounds = self.rounds().unwrap_or_default().rounds;
        if rounds
            .iter()
            .any(|round| round.fault.kind() == Some(Kind::DiskError))
            || plan.faults.iter().any(|fault| {
                matches!(
                    fault.effect.harshest(),
                    Kind::DiskError | Kind::DiskFull | Kind::DiskReadOnly
                )
            })
        {
            return;
        }
        let is_bystander = |node: &str| {
            plan.system.is(|system| {
                let roles = system.roles_of(node);
                !roles.is_empty() && roles.iter().all(|role| role.is_bystander())
            })
        };
        // An error of another node would seem to explain the crash.
        let crashed = Vec::from_iter(self.findings.iter().filter_map(crashed).map(str::to_owned));
        let mut all = logs::kept(directory)
            .filter(|log| crashed.is_empty() || crashed.contains(&log.node))
            .filter(|log| !is_bystander(&log.node))
            .flat_map(|log| {
                uncaught::all(&log.text)
                    .into_iter()
                    .map(move |message| (log.node.clone(), message))
            });
        let first = all.next();
        self.add_section(first.map(|(node, message)| Uncaught {
            node,
            message,
            count: all.count() + 1,
        }));
    }

    pub(super) fn uncaught(&self) -> Option<Uncaught> {
        self.section()
    }
}
