//! Asks the invariants: before the load, during it, and after healing.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::reply::Meaning;
use super::{FIRST, Inspector, PAUSE, held};
use crate::hosts::remote::ask_all;
use crate::systems::description::FinalReads;
use crate::systems::description::own::{Holds, Invariant};
use crate::systems::inspection::{Denial, Sample};
use crate::wait::ms;

impl Inspector {
    async fn ask(&self, invariant: &Invariant, at: usize) -> Meaning {
        let reply = self
            .run(
                &invariant.run,
                at,
                invariant.here != Some(false),
                invariant.limit(),
            )
            .await;
        reply.map_or_else(Meaning::Unasked, |reply| {
            reply.meaning(invariant.prints.as_deref())
        })
    }

    fn is_for_leader(&self, invariant: &Invariant) -> bool {
        invariant
            .at
            .or(self.stage.shared.options.client.final_reads)
            == Some(FinalReads::Leader)
    }

    /// Where no step names the leader, it is the node that answers.
    fn is_asked(&self, invariant: &Invariant, at: usize) -> bool {
        let shard = self.directory.shards.of_node(at).unwrap_or(0);
        !self.is_for_leader(invariant)
            || self
                .directory
                .reported_leader(shard)
                .is_none_or(|leader| leader == at)
    }

    /// Asks all its nodes until it holds or `gives_up`. Returns the last replies.
    async fn await_holding(
        &self,
        invariant: &Invariant,
        gives_up: impl Fn(&[(usize, Meaning)]) -> bool,
    ) -> Vec<(usize, Meaning)> {
        loop {
            let shared = &self.stage.shared;
            let nodes = Vec::from_iter((0..shared.data).filter(|at| self.is_asked(invariant, *at)));
            let mut said = ask_all(&nodes, async |at| (*at, self.ask(invariant, *at).await)).await;
            let holds = |(_, meaning): &(usize, Meaning)| *meaning == Meaning::Holds;
            if self.is_for_leader(invariant)
                && shared.options.steps.leads.is_none()
                && said.iter().any(holds)
            {
                said.retain(|(_, meaning)| !matches!(meaning, Meaning::Unasked(_)));
            }
            if said.iter().all(holds) || gives_up(&said) {
                return said;
            }
            tokio::time::sleep(PAUSE * 3).await;
        }
    }

    /// An invariant must hold on a healthy cluster, and must not hold without one.
    pub(super) async fn try_invariant(&self, invariant: &Invariant) -> Result<(), (usize, String)> {
        let (begun, recovery) = (Instant::now(), self.stage.shared.options.timing.recovery);
        let said = self
            .await_holding(invariant, |_| begun.elapsed() >= recovery.unwrap_or(FIRST))
            .await;
        let advice = match said.iter().any(|(_, meaning)| *meaning == Meaning::Holds) {
            true => "if followers cannot answer it, add at = \"leader\"",
            false => "correct its command",
        };
        for (at, meaning) in said {
            let what = match meaning {
                Meaning::Holds => continue,
                Meaning::Unasked(why) => {
                    return Err((at, format!("it could not be asked ({why}); {advice}")));
                }
                Meaning::Broken(output) => format!("it printed {}", output.join("; ")),
                Meaning::Silent => "it printed nothing".to_owned(),
                Meaning::Unclear(why) => why,
            };
            return Err((
                at,
                format!("it fails without any fault ({what}), so the rule itself may be wrong"),
            ));
        }
        if invariant.here == Some(false) {
            return Ok(());
        }
        let reply = self.without_server(&invariant.run).await;
        let what = match reply.map(|reply| reply.meaning(invariant.prints.as_deref())) {
            Some(Meaning::Holds) if self.asks_server(&invariant.run).await => "it also holds",
            Some(Meaning::Broken(_)) => "it reports a violation",
            _ => return Ok(()),
        };
        Err((
            0,
            format!("{what} without a server at $ADDRESS:$PORT; make it exit with status 2 then"),
        ))
    }

    pub(super) async fn keep_asking(self: Arc<Self>, name: String, at: usize) {
        let (_busy, shared) = (self.busy.read().await, &self.stage.shared);
        let invariant = &shared.options.invariants[&name];
        let askers = u32::try_from(shared.data * shared.options.invariants.len()).unwrap_or(1);
        while self.goes_on() && !self.is_broken(&name) {
            let begun = Instant::now();
            if self.is_asked(invariant, at) {
                self.note(&name, at, self.ask(invariant, at).await, false);
            }
            // All of them together leave the processor to the system.
            tokio::time::sleep((begun.elapsed() * askers).clamp(PAUSE, PAUSE * 10)).await;
        }
    }

    /// Asks each invariant a last time. A cluster gets `limit` to answer, and to satisfy those for a settled one.
    pub(crate) async fn conclude(&self, limit: Duration, stop: &AtomicBool) {
        let begun = Instant::now();
        let all = self.stage.shared.options.invariants.iter();
        for (name, invariant) in all.filter(|(name, _)| !self.is_broken(name)) {
            let is_final = |(_, meaning): &(usize, Meaning)| {
                invariant.when == Holds::Always && matches!(meaning, Meaning::Broken(_))
            };
            let said = self
                .await_holding(invariant, |said| {
                    begun.elapsed() >= limit
                        || said.iter().any(is_final)
                        || stop.load(Ordering::Relaxed)
                })
                .await;
            if stop.load(Ordering::Relaxed) {
                return;
            }
            for (at, meaning) in said {
                self.note(name, at, meaning, true);
            }
        }
    }

    fn is_broken(&self, name: &str) -> bool {
        let found = held(&self.found);
        found
            .invariants
            .get(name)
            .is_some_and(|asked| asked.denials.iter().any(|one| one.kind == Denial::Broken))
    }

    fn note(&self, name: &str, at: usize, meaning: Meaning, is_last: bool) {
        let mut found = held(&self.found);
        let asked = found.invariants.entry(name.to_owned()).or_default();
        let (kind, output) = match meaning {
            Meaning::Holds if is_last => return asked.held_last += 1,
            Meaning::Holds => return asked.held += 1,
            Meaning::Broken(output) => (Denial::Broken, output),
            Meaning::Silent => (Denial::Silent, Vec::new()),
            Meaning::Unclear(why) => (Denial::Unclear, vec![why]),
            Meaning::Unasked(why) => (Denial::Unasked, vec![why]),
        };
        asked.unasked += usize::from(kind == Denial::Unasked);
        if asked
            .denials
            .iter()
            .all(|one| (one.kind, one.is_last) != (kind, is_last))
        {
            asked.denials.push(Sample {
                kind,
                is_last,
                output,
                node: self.nodes[at].name.to_string(),
                at_ms: ms(self.directory.notebook.now()),
            });
        }
    }
}
