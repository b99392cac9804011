//! The steps of the system file.

use std::time::{Duration, Instant};

use super::{Mark, Probe};
use crate::hosts::{Db, DbError, Leaders, Node};
use crate::systems::description::{Step, Steps};
use crate::systems::layout::Layout;

/// A step `leads` that takes longer can overload the machine.
const COSTLY: Duration = Duration::from_millis(200);

impl Probe<'_> {
    async fn warn_of_costly_leads(&self) -> Result<(), DbError> {
        let mut least = Duration::MAX;
        for _ in 0..3 {
            let begun = Instant::now();
            self.operator.leader(&self.nodes).await?;
            least = least.min(begun.elapsed());
        }
        if least > COSTLY {
            let text = format!(
                "the step leads takes {least:.0?}, and a run repeats it on every node; if that is CPU time, it slows the servers, so use a cheaper command or an HTTP request"
            );
            self.say(Mark::Open, text);
        }
        Ok(())
    }

    /// Tries the steps that change nothing, and names the others.
    pub(super) async fn steps(&mut self, nodes: &[Node], layout: &Layout) -> Result<(), DbError> {
        let (options, operator) = (self.shared.options.clone(), self.operator);
        let ready = match nodes.len() {
            1 => "the node is ready".to_owned(),
            count => format!("all {count} nodes are ready"),
        };
        self.say(Mark::Fine, ready);
        for (title, members) in layout.titled().into_iter().filter(|_| !layout.is_plain()) {
            self.say(Mark::Fine, format!("{title}: {}", members.join(" ")));
        }
        if !layout.shards.is_empty() {
            let how = if self.shards.keys().tags.is_empty() {
                "names that the step shard-of places"
            } else {
                "hash tags"
            };
            self.say(
                Mark::Fine,
                format!("keys reach every shard by {how}; clients are tried on shard 1"),
            );
        }
        match (&options.steps.leads, operator.leader(&self.nodes).await?) {
            (None, _) if self.needs_contact => {}
            (None, _) => self.say(Mark::Open, "no step leads: faults cannot hit the leader"),
            (Some(_), None) => self.say(Mark::Wrong, "no node says that it leads"),
            (Some(_), Some(leader)) => {
                self.leader = leader;
                let name = self.name(leader);
                self.say(Mark::Fine, format!("{name} says that it leads"));
                self.warn_of_costly_leads().await?;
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
        if operator.processes().is_none() {
            self.say(
                Mark::Open,
                "no [process]: it can be neither killed nor paused",
            );
        }
        for node in nodes {
            for (process, control) in operator.processes_of(node) {
                let name = [&*node.name, &process.name].join(" ");
                match control.find(node).await {
                    Ok(_) if process.run.is_some() => self.say(
                        Mark::Fine,
                        format!("{}: its server runs in the foreground", name.trim_end()),
                    ),
                    Ok(found) => self.say(Mark::Fine, format!("{}: {found}", name.trim_end())),
                    Err(error) => self.say(Mark::Wrong, format!("failed to {error}")),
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
