//! A dead node must not hold up the clients of the others, nor take their processor.

use std::time::{Duration, Instant};

use super::cases::Subject;
use super::{Probe, TIMEOUT, said};
use crate::systems::clients::Answer;

/// So much longer a new client may take while others wait at a dead node.
const DELAY: Duration = Duration::from_millis(200);
const ATTEMPTS: u32 = 100;
const CPU_LIMIT: Duration = Duration::from_secs(1);

impl Probe<'_> {
    pub(super) async fn bystanders(&self, subject: &Subject) {
        if self.shared.options.client.chooses {
            return self.untried("bystanders", "the client chooses its node");
        }
        let (closed, request) = (
            self.nodes.len(),
            self.change(subject.f, &self.new_key(), None),
        );
        let new_client = async || {
            let begun = Instant::now();
            self.client().ask(self.leader, &request, TIMEOUT).await;
            begun.elapsed()
        };
        let usual = new_client().await;
        for (dead, state) in [(closed, "closed"), (closed + 1, "silent")] {
            let mut took = Duration::MAX;
            // A busy machine is slow once, and a shared lock every time.
            for _ in 0..3 {
                if took > usual + DELAY {
                    self.client().ask(dead, &request, DELAY / 4).await;
                    took = new_client().await;
                }
            }
            self.judge(took <= usual + DELAY, format!("a {state} node does not hold up the clients of another"),
                format!("beside a {state} node, a new client of another takes {took:.0?}; share no lock between nodes"));
        }
        let cpu_time = || self.shared.programs.as_ref()?.cpu_time();
        let (before, begun) = (cpu_time(), Instant::now());
        let mut link = self.client();
        let answer = link.ask(closed, &request, TIMEOUT).await;
        self.judge(
            matches!(answer, Answer::Fail(_) | Answer::NotLeader(_)),
            "a write to a port where nothing listens fails",
            format!(
                "a write to a port where nothing listens: {}; it must be fail",
                said(&answer)
            ),
        );
        let mut attempts = 1;
        while attempts < ATTEMPTS && begun.elapsed() < TIMEOUT {
            link.ask(closed, &request, TIMEOUT).await;
            attempts += 1;
        }
        if let Some((before, after)) = before.zip(cpu_time()) {
            let text = format!(
                "{attempts} refused connections take {} ms of CPU time",
                after.saturating_sub(before).as_millis()
            );
            // A slow client makes fewer attempts, and its start-up still needs room.
            let limit = CPU_LIMIT * attempts.max(ATTEMPTS / 5) / ATTEMPTS;
            self.judge(after < before + limit, &text, format!("{text}, which a database in the lab would lack; load certificates and drivers once"));
        }
    }
}
