//! Chooses the nodes of a fault, among those that other faults have left.

use rand::RngExt;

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
        let groups = self.groups(&target);
        let scope = groups.concat();
        loop {
            attempts += 1;
            let one = self.find_one(&target, &scope).await?;
            let others_will_end = is_patient && self.board.state().is_busy();
            // Without a leader any node is a follower.
            if others_will_end && target != Target::Follower {
                since = self.board.now();
            }
            let is_electing = B::IS_REAL_TIME
                && target.needs_leader()
                && one.is_none()
                && (attempts < ATTEMPTS || self.board.now() < since + ELECTION_LIMIT);
            if !is_electing && let Some(chosen) = self.pick(&target, &groups, one) {
                return Ok((target, chosen));
            }
            self.board.update(self.id, |live| live.precedes = None);
            if !(is_electing || others_will_end) || !self.board.sleep(POLL).await {
                return Err(Failure::Missed(
                    self.why_none(&target, &scope, one).to_owned(),
                ));
            }
        }
    }

    /// The fault's role, unless that holds the data.
    fn other_role(&self) -> Option<&str> {
        self.fault
            .role
            .as_deref()
            .filter(|role| !self.shared.layout.holds_data(role))
    }

    /// The groups among whose nodes the target is chosen.
    fn groups(&self, target: &Target) -> Vec<Vec<usize>> {
        let (layout, fault) = (&self.shared.layout, &self.fault);
        if let Some(nodes) = self.other_role().and_then(|role| layout.role(role)) {
            return vec![nodes.to_vec()];
        }
        let mut groups = layout.groups();
        let is_of_one = target.needs_leader()
            || *target == Target::Ahead
            || *target == Target::Random && fault.is_linked();
        let shard = match (fault.shard, target) {
            (Some(shard), _) => shard - 1,
            (_, Target::Nodes(_) | Target::Zones(_) | Target::All) if fault.role.is_none() => {
                return vec![Vec::from_iter(0..layout.nodes.len())];
            }
            _ if !is_of_one || groups.len() == 1 => return groups,
            _ if fault.is_linked() || layout.has_only_focus => layout.focus,
            _ => self.shared.rng.borrow_mut().random_range(0..groups.len()),
        };
        vec![groups.swap_remove(shard)]
    }

    /// The node that leads, is ahead, or whose turn it is, if the target needs it.
    async fn find_one(&self, target: &Target, scope: &[usize]) -> Result<Option<usize>, String> {
        if target.needs_leader() {
            let mut among = self.board.state().nodes_where(|node| !node.has_outage());
            among.retain(|node| scope.contains(node));
            let leader = async {
                match self.other_role() {
                    Some(role) => self.backend.leader_of(role, &among).await,
                    None => self.backend.leader(&among).await,
                }
            };
            // A node that is paused meanwhile would not respond.
            let is_hit = self.board.until(|state| {
                among
                    .iter()
                    .any(|node| state.nodes[*node].is(Outage::Paused))
            });
            return tokio::select! {
                biased;
                leader = leader => leader,
                () = is_hit => Box::pin(self.find_one(target, scope)).await,
            };
        }
        let nodes = self.candidates(scope);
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

    fn candidates(&self, scope: &[usize]) -> Vec<usize> {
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
        nodes.retain(|node| {
            scope.contains(node) && spared.is_none_or(|(.., hit)| !hit.contains(node))
        });
        nodes
    }

    /// A majority or a minority counts within each group.
    fn pick(
        &self,
        target: &Target,
        groups: &[Vec<usize>],
        one: Option<usize>,
    ) -> Option<Vec<usize>> {
        let scopes = match target {
            Target::Majority | Target::Minority => groups.to_vec(),
            _ => vec![groups.concat()],
        };
        let mut chosen = Vec::from_iter(
            scopes
                .iter()
                .filter_map(|scope| self.pick_among(target, scope, one))
                .flatten(),
        );
        if scopes.len() > 1 {
            chosen.sort_unstable();
        }
        (!chosen.is_empty()).then_some(chosen)
    }

    fn pick_among(
        &self,
        target: &Target,
        scope: &[usize],
        one: Option<usize>,
    ) -> Option<Vec<usize>> {
        let mut nodes = self.candidates(scope);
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
            nodes.retain(|node| scope.contains(node));
        }
        let names = match target {
            // They only count the names.
            Target::Majority | Target::Minority => &self.backend.names()[..scope.len()],
            _ => self.backend.names(),
        };
        let chosen = target::pick(
            target,
            names,
            &nodes,
            one,
            &mut self.shared.rng.borrow_mut(),
        );
        chosen.filter(|chosen| chosen.iter().all(|node| nodes.contains(node)))
    }

    fn why_none(&self, target: &Target, scope: &[usize], one: Option<usize>) -> &'static str {
        match (target, one) {
            _ if self.candidates(scope).is_empty() => "all are killed at that time",
            (Target::Ahead, None) => "no follower says how far its log goes",
            (_, None) if target.needs_leader() => "no node says that it leads",
            _ => "none of them runs at that time",
        }
    }
}
