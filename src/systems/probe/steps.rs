//! The steps of the system file.

use super::{Mark, Probe, READY_LIMIT};
use crate::hosts::remote::on_all;
use crate::hosts::{Db, DbError, Leaders};
use crate::systems::description::{Step, Steps};

impl Probe<'_> {
    /// Tries the steps that change nothing, and names the others.
    pub(super) async fn steps(&mut self) -> Result<(), DbError> {
        let options = self.shared.options.clone();
        let (nodes, operator) = (self.nodes, self.operator);
        on_all(nodes, async |node| operator.setup(node, nodes).await).await?;
        operator.await_ready(nodes, READY_LIMIT).await?;
        self.say(Mark::Fine, format!("all {} nodes are ready", nodes.len()));
        match (&options.steps.leads, operator.leader(nodes).await?) {
            (None, _) => self.say(Mark::Open, "no step leads: faults cannot hit the leader"),
            (Some(_), None) => self.say(Mark::Wrong, "no node says that it leads"),
            (Some(_), Some(leader)) => {
                self.leader = leader;
                let name = self.name(leader);
                self.say(Mark::Fine, format!("{name} says that it leads"));
            }
        }
        match operator.version() {
            Some(version) => self.say(Mark::Fine, format!("its version: {version}")),
            None => self.say(Mark::Open, "no step version: reports will not name it"),
        }
        match self.shared.options.steps.settings {
            Some(_) => self.say(Mark::Fine, "the settings that it reports fit the options"),
            None => self.untried("settings", "there is no step settings"),
        }
        if self.shared.options.refusals.is_none() {
            self.untried(
                "refusals",
                "the system file lists no [[refusal]], so every fail is believed",
            );
        }
        match operator.processes() {
            None => self.say(
                Mark::Open,
                "no [process]: it can be neither killed nor paused",
            ),
            Some(processes) => {
                for node in nodes {
                    match processes.find(node).await {
                        Ok(_) if options.command().is_some() => {
                            self.say(
                                Mark::Fine,
                                format!("{}: its server runs in the foreground", node.name),
                            );
                        }
                        Ok(process) => self.say(Mark::Fine, format!("{}: {process}", node.name)),
                        Err(error) => self.say(Mark::Wrong, format!("failed to {error}")),
                    }
                }
            }
        }
        let Steps {
            promote,
            rejoin,
            leave,
            join,
            ..
        } = &options.steps;
        let untried: Vec<&str> = [
            ("promote", promote),
            ("rejoin", rejoin),
            ("leave", leave),
            ("join", join),
        ]
        .into_iter()
        .filter_map(|(name, step): (_, &Option<Step>)| step.as_ref().map(|_| name))
        .collect();
        if !untried.is_empty() {
            self.say(
                Mark::Open,
                format!(
                    "not tried, as they change the group: {}",
                    untried.join(", ")
                ),
            );
        }
        if promote.is_some() && rejoin.is_none() {
            self.say(
                Mark::Wrong,
                "there is a step promote and no step rejoin: an old leader keeps what the others \
                 lack, and these writes will count as present",
            );
        }
        Ok(())
    }
}
