//! Fresh clients, which try the other nodes while some are away. The load's own clients may cling to the old leader.

use std::sync::Arc;
use std::time::Duration;

use super::{Operator, held};
use crate::hosts::remote::ask_all;
use crate::systems::clients::request::Request;
use crate::systems::clients::{Answer, Shared};
use crate::systems::error::ErrorKind;
use crate::systems::host::retry;
use crate::systems::notebook::{Fresh, Notebook};
use crate::wait::ms;

const TIMEOUT: Duration = Duration::from_secs(4);
const PAUSE: Duration = Duration::from_millis(250);
/// How long the first election may take if no step shows it.
const FIRST_WRITE: Duration = Duration::from_secs(15);

impl Operator {
    pub(super) async fn fresh_error(&self, node: usize, timeout: Duration) -> Option<String> {
        let request =
            (self.shared).scratch_write(self.directory.shards.of_node(node).unwrap_or(0))?;
        let answer = self
            .shared
            .fresh_link(None)
            .ask(node, &request, timeout)
            .await;
        answer
            .error()
            .filter(|_| has_tried(&answer))
            .map(str::to_owned)
    }

    /// Waits until each group takes a write, where that shows its leader or fresh clients will need it. What they try during a
    /// fault must be known to work, and a topic or a queue may need all nodes to be created.
    pub(super) async fn write_first(&self) {
        let (shared, bound) = (&self.shared, self.directory.notebook.failover_bound());
        let seeks_leader = self.starts_cluster()
            && shared.options.steps.leads.is_none()
            && !shared.options.equals
            && shared.data > 1;
        for (shard, group) in self.groups().into_iter().enumerate() {
            let Some(request) = shared
                .scratch_write(shard)
                .filter(|_| seeks_leader || bound.is_some())
            else {
                continue;
            };
            let written = retry(FIRST_WRITE, || async {
                let known = shared.proxy(0).or(self.directory.reported_leader(shard));
                for at in known.map_or(group.clone(), |at| vec![at]) {
                    if let Answer::Ok(_) = shared.fresh_link(None).ask(at, &request, TIMEOUT).await
                    {
                        return Ok(at);
                    }
                }
                Err(())
            });
            // The load will show why.
            let Ok(writer) = written.await else {
                continue;
            };
            if seeks_leader && writer < shared.data {
                self.directory.announce(writer);
            }
            if let Some(bound) = bound {
                let (shared, directory) = (Arc::clone(shared), Arc::clone(&self.directory));
                held(&self.watches).spawn(async move {
                    Group {
                        shared: &shared,
                        notebook: &directory.notebook,
                        members: group,
                        request,
                    }
                    .watch(bound)
                    .await;
                });
            }
        }
    }
}

struct Group<'a> {
    shared: &'a Arc<Shared>,
    notebook: &'a Notebook,
    members: Vec<usize>,
    request: Request,
}

impl Group<'_> {
    async fn watch(&self, bound: Duration) {
        let mut tried = None;
        loop {
            tokio::time::sleep(PAUSE).await;
            let (away, since) = self.notebook.away();
            let rest = Vec::from_iter(self.members.iter().copied().filter(|at| !away.contains(at)));
            let is_majority =
                rest.len() < self.members.len() && rest.len() * 2 > self.members.len();
            if is_majority
                && ms(self.notebook.now()) >= since + ms(bound / 4)
                && tried.replace(since) != Some(since)
            {
                self.try_until_written(&rest, since, bound).await;
            }
        }
    }

    async fn try_until_written(&self, rest: &[usize], since: u64, bound: Duration) {
        let targets = &self.shared.targets;
        let rest = Vec::from_iter(rest.iter().copied().chain(self.shared.data..targets.len()));
        let known = Vec::from_iter(rest.iter().map(|at| &targets[*at]));
        let programs = self
            .shared
            .programs
            .as_ref()
            .map(|programs| Arc::new(programs.knowing(&known)));
        let entry = {
            let all = &mut self.notebook.failovers().fresh;
            all.push(Fresh::default());
            all.len() - 1
        };
        loop {
            let ask = async |at: &usize| {
                self.shared
                    .fresh_link(programs.as_ref())
                    .ask(*at, &self.request, TIMEOUT)
                    .await
            };
            let answers = ask_all(&rest, ask).await;
            if self.notebook.away().1 != since {
                break;
            }
            let now = ms(self.notebook.now());
            if let Some(at) = answers.iter().position(|answer| answer.error().is_none()) {
                self.notebook.failovers().fresh[entry].written =
                    Some((now, known[at].name.clone()));
                break;
            }
            if answers.iter().all(has_tried) {
                let errors = known.iter().zip(&answers).filter_map(|(node, answer)| {
                    Some((node.name.clone(), answer.error()?.to_owned()))
                });
                self.notebook.failovers().fresh[entry] = Fresh {
                    refused_ms: now,
                    is_past_bound: now >= since + ms(bound),
                    errors: errors.collect(),
                    written: None,
                };
            }
            tokio::time::sleep(PAUSE).await;
        }
        if let Some(programs) = programs {
            programs.end().await;
        }
    }
}

/// Whether the error is not the client's own.
fn has_tried(answer: &Answer) -> bool {
    match answer {
        Answer::Fail(error) | Answer::Unknown(error) => {
            !matches!(error.kind, ErrorKind::ClientBusy | ErrorKind::ClientEnded)
        }
        Answer::Ok(_) | Answer::NotLeader(_) => true,
        Answer::Nonsense(_) => false,
    }
}
