//! A partitioned follower cannot have a new write. If its final read has it, another node served that read, for
//! instance after a redirection, which no relay sees.

use std::time::Duration;

use super::cases::{Case, Subject, count};
use super::{Mark, Probe, TIMEOUT, said};
use crate::hosts::{DbError, Job};
use crate::systems::clients::Answer;
use crate::systems::clients::request::Request;
use crate::systems::description::READ_THE_LEADER;
use crate::systems::host::until;

/// How long the other nodes may take to acknowledge a write without the follower.
const WRITE_LIMIT: Duration = Duration::from_secs(30);

/// Partitions, which the nemesis makes.
pub(crate) trait Network {
    /// Partitions a node from all others. Its host heals that after `limit`.
    fn isolate(&self, node: usize, limit: Duration) -> Job<'_, ()>;

    fn heal(&self, node: usize) -> Job<'_, ()>;
}

impl Probe<'_> {
    pub(super) async fn partition(
        &mut self,
        subjects: &[Subject],
        network: &dyn Network,
    ) -> Result<(), DbError> {
        let subject = subjects
            .iter()
            .find(|subject| matches!(subject.f, "write" | "add" | "send"));
        let (Some(subject), true, 2..) = (
            subject,
            self.shared.options.client.reads_followers(),
            self.nodes.len(),
        ) else {
            return Ok(());
        };
        self.find_leader().await;
        let follower = usize::from(self.leader == 0);
        if let Err(error) = network
            .isolate(self.positions[follower], 3 * WRITE_LIMIT)
            .await
        {
            // Some of its rules may be in force.
            drop(network.heal(self.positions[follower]).await);
            self.untried("partition", &format!("failed to {error}"));
            return Ok(());
        }
        let first = self
            .final_read(follower, subject.shown_by, &self.new_key())
            .await;
        let written = until(WRITE_LIMIT, || async {
            let mut link = self.client();
            let case = self.case(*subject, &mut link).await?;
            self.done(&mut link, &case.request).await.map(|_| case)
        });
        match written.await {
            Ok(case) => {
                self.read_at_isolated(follower, &case, matches!(first, Answer::Ok(_)))
                    .await
            }
            Err(why) => self.untried(
                "partition",
                &format!(
                    "no write succeeds while {} is partitioned: {why}",
                    self.name(follower)
                ),
            ),
        }
        network.heal(self.positions[follower]).await
    }

    async fn final_read(&self, node: usize, f: &'static str, key: &str) -> Answer {
        let request = Request {
            is_final: true,
            ..self.observation(f, key)
        };
        self.client().ask(node, &request, TIMEOUT).await
    }

    async fn read_at_isolated(&self, node: usize, case: &Case, served_at_first: bool) {
        let f = case.subject.shown_by;
        match self.final_read(node, f, &case.key).await {
            Answer::Ok(seen) if count(&seen) > 0 => self.say(
                Mark::Wrong,
                format!("a final {f} at a partitioned follower has a new write, so another node served it; correct that, or set client.forwards = true"),
            ),
            Answer::Ok(_) => self.say(Mark::Fine, format!("a final {f} at a partitioned follower lacks a new write")),
            // Some servers take no clients once they miss their quorum.
            _ if served_at_first => self.say(Mark::Fine, format!("a partitioned follower served a final {f} at first")),
            other => {
                let failed = format!("a final {f} at a partitioned follower gave {}", said(&other));
                let options = &self.shared.options;
                let is_vouched = options.probe.skip.contains_key("local-reads")
                    || options.steps.state.is_some()
                    || self.shared.programs.is_some() && self.shared.reads_locally(f);
                match is_vouched {
                    true => self.say(Mark::Open, format!("{failed}, which does not show whether it is local")),
                    false => self.say(
                        Mark::Wrong,
                        format!("{failed}, so it needs other nodes; {READ_THE_LEADER}; if it is local, say why in probe.skip.local-reads"),
                    ),
                }
            }
        }
    }
}
