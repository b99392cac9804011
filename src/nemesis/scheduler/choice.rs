//! Chooses the nodes of a fault, among those that other faults have left.

use super::life::Life;
use crate::nemesis::backend::{Backend, ELECTION_LIMIT, Failure, POLL};
use crate::nemesis::board::NodeState;
use crate::nemesis::effects::{Effect, Outage, Overlap};
use crate::nemesis::fault::Trigger;
use crate::nemesis::target::{self, Target};

/// One slow response must not use up the time for an election.
const ATTEMPTS: usize = 3;

impl<B: Backend> Life<'_, B> {
    /// On hosts it waits for an election. A fault that comes only once also waits for other faults to
    /// leave it a node.
    pub(super) async fn choose(&self) -> Result<(Target, Vec<usize>), Failure> {
        let target = self.fault.target.clone().unwrap_or_else(|| {
            let nodes = self.fired.iter().flat_map(|fired| &fired.nodes);
            Target::Nodes(
                nodes
                    .map(|node| self.backend.names()[*node].to_string())
                    .collect(),
            )
        });
        let is_patient =
            self.shared.may_overrun && (self.fault.every.is_none() || self.fired.is_some());
        let (mut since, mut attempts) = (self.board.now(), 0);
        loop {
            attempts += 1;
            let one = self.find_one(&target).await?;
            let others_will_end = is_patient && self.board.state().is_busy();
            // Without a leader any node is a follower.
            if others_will_end && target != Target::Follower {
                since = self.board.now();
            }
            let is_electing = B::IS_REAL_TIME
                && target.needs_leader()
                && one.is_none()
                && (attempts < ATTEMPTS || self.board.now() < since + ELECTION_LIMIT);
            if !is_electing && let Some(chosen) = self.pick(&target, one) {
                return Ok((target, chosen));
            }
            self.board.update(self.id, |live| live.precedes = None);
            if !(is_electing || others_will_end) || !self.board.sleep(POLL).await {
                return Err(Failure::Missed(self.why_none(&target, one).to_owned()));
            }
        }
    }

    /// The node that leads, is ahead, or whose turn it is, if the target needs it.
    async fn find_one(&self, target: &Target) -> Result<Option<usize>, String> {
        if target.needs_leader() {
            let among = self.board.state().nodes_where(|node| !node.has_outage());
            // A node that is paused meanwhile would not respond.
            let is_hit = self.board.until(|state| {
                among
                    .iter()
                    .any(|node| state.nodes[*node].is(Outage::Paused))
            });
            return tokio::select! {
                biased;
                leader = self.backend.leader(&among) => leader,
                () = is_hit => Box::pin(self.find_one(target)).await,
            };
        }
        let nodes = self.candidates();
        Ok(match target {
            Target::Ahead => target::ahead(
                self.backend.names(),
                &self.backend.statuses().await?,
                &nodes,
            ),
            Target::InTurn => {
                let next = nodes
                    .iter()
                    .find(|node| Some(**node) > self.shared.turn.get());
                next.or(nodes.first())
                    .copied()
                    .inspect(|node| self.shared.turn.set(Some(*node)))
            }
            _ => None,
        })
    }

    fn candidates(&self) -> Vec<usize> {
        let state = self.board.state();
        let spared = self.fault.reaction.except.clone().map(Trigger::StartOf);
        let spared = state
            .events
            .iter()
            .rfind(|(_, event, _)| Some(event) == spared.as_ref());
        let mut nodes = state.nodes_where(|node| match self.fault.effect {
            Effect::Partition(_) => true,
            _ if self.fault.effect.nature().asks_node => node.responds(),
            _ => !node.is(Outage::Down),
        });
        nodes.retain(|node| spared.is_none_or(|(.., hit)| !hit.contains(node)));
        nodes
    }

    fn pick(&self, target: &Target, one: Option<usize>) -> Option<Vec<usize>> {
        let mut nodes = self.candidates();
        // A second kill keeps a node down for longer. Targets that leave a choice prefer nodes that run.
        let keeps_down = |effect: &Effect| {
            let nature = effect.nature();
            nature.outage == Outage::Down && nature.overlap == Overlap::Holds
        };
        let effect = &self.fault.effect;
        let is_plain = effect.step().is_none() && effect.options().is_empty();
        if keeps_down(effect) && is_plain && matches!(target, Target::Nodes(_) | Target::All) {
            let can_keep = |node: &NodeState| {
                let mut down = node
                    .layers
                    .iter()
                    .filter(|layer| layer.outage == Outage::Down);
                down.all(|layer| keeps_down(&self.shared.faults[layer.entry].effect))
            };
            nodes = self.board.state().nodes_where(can_keep);
        }
        let chosen = target::pick(
            target,
            self.backend.names(),
            &nodes,
            one,
            &mut self.shared.rng.borrow_mut(),
        );
        chosen.filter(|chosen| chosen.iter().all(|node| nodes.contains(node)))
    }

    fn why_none(&self, target: &Target, one: Option<usize>) -> &'static str {
        match (target, one) {
            _ if self.candidates().is_empty() => "all are killed at that time",
            (Target::Ahead, None) => "no follower says how far its log goes",
            (_, None) if target.needs_leader() => "no node says that it leads",
            _ => "none of them runs at that time",
        }
    }
}
