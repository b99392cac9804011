//! Interrupts elections between two messages, without knowing their protocol.
//!
//! The voter is frozen at its write, so a gate is shut before its reply is sent. A partition then takes the gate's place.

use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::chains::{self, Agenda, Chain, Cut, Opening};
use super::scene::Scene;
use super::writers::{MESSAGE, Voter};
use super::{Director, End, Part};
use crate::hosts::agent::files::Gate;
use crate::hosts::remote::{ask_all, on_all};
use crate::nemesis::backend::Backend;
use crate::nemesis::effects::crashes::Told;
use crate::nemesis::servers::Servers;

/// How often a cut is tried with one quorum. Votes can split, and candidates lose.
const TRIES: usize = 14;

struct Learnt {
    /// The last cut of this chain.
    last: Option<Landed>,
    /// A candidate whose log is too old for this quorum.
    loser: Option<usize>,
    /// When the chain's leader was partitioned, until a candidate stands.
    deposed_at: Option<Duration>,
    /// The shortest time between those two: about the election timeout.
    timeout: Option<Duration>,
    /// Whether the step `leads` has named a leader before its first commit. Many servers wait for that.
    leads_early: bool,
    /// Those of each node.
    addresses: Vec<Vec<IpAddr>>,
}

impl Learnt {
    fn addresses_of(&self, nodes: &[usize]) -> Vec<IpAddr> {
        Vec::from_iter(
            nodes
                .iter()
                .flat_map(|node| &self.addresses[*node])
                .copied(),
        )
    }
}

#[derive(Clone, Copy)]
struct Landed {
    cut: Cut,
    candidate: usize,
    voter: usize,
    at: Duration,
}

/// How a try ended.
enum Tried {
    /// A gate keeps this candidate from its voters.
    Landed(usize),
    Again,
    /// There is no election to interrupt any more: a node leads.
    Over,
}

impl<B: Backend> Director<'_, B> {
    pub(super) async fn interrupt_elections(&mut self) -> Result<(), End> {
        self.tally.coverage.elections = Some(0);
        let mut learnt = Learnt {
            last: None,
            loser: None,
            deposed_at: None,
            timeout: None,
            leads_early: false,
            addresses: self.scene.hosts.addresses().await?,
        };
        (self.scene.life.shared.audit.is_thorough).store(true, Ordering::Relaxed);
        let (mut agenda, rng) = (
            Agenda::new(self.crashes, !self.coordinators().is_empty()),
            &self.scene.life.shared.rng,
        );
        while self.scene.group.len() >= 3 {
            let Some(chain) = agenda.next(&mut rng.borrow_mut(), self.elapsed()) else {
                break;
            };
            self.tally.coverage.episodes += 1;
            Box::pin(self.follow(&chain, &mut learnt)).await?;
            agenda.learn(chain, self.tally.coverage.elections.unwrap_or(0));
        }
        Ok(())
    }

    async fn follow(&mut self, chain: &Chain, learnt: &mut Learnt) -> Result<(), End> {
        let shared = self.scene.life.shared;
        let Some(leader) = self.leader else {
            return self.settle().await.map(drop);
        };
        match chain.opening {
            Opening::Plain => {}
            Opening::Lag | Opening::Unheard => {
                self.cut(self.scene.minority(self.scene.others(&[leader])))
                    .await?;
                self.settle().await?;
            }
            Opening::Bounce => {
                self.restart(vec![leader], None, &[], learnt).await?;
                self.settle().await?;
            }
        }
        let leader = self.leader.unwrap_or(leader);
        let scene = &self.scene.again();
        let (entry, template) = scene.template(Part::Partition);
        let (mut fault, mut unheard) = (template.clone(), None);
        if chain.opening == Opening::Unheard && self.cut.is_some() {
            let ahead = scene.others(&[self.cut_off(), vec![leader]].concat());
            fault
                .effect
                .set_senders(scene.life.names(&self.coordinators()));
            let words = format!(
                "the coordinator could not hear {}",
                scene.life.names(&ahead).join(" and ")
            );
            self.tell(words.clone());
            unheard = Some(scene.begin((entry, &fault), ahead, words).await);
        }
        self.tell(format!("the leader {} was partitioned", self.name(leader)));
        let interrupted = async {
            // Its followers get level, so that either can win. Then it gets a backlog that it cannot commit.
            let steering = &shared.directory.steering;
            steering.rests.set(true);
            scene.within(MESSAGE, |_| false).await;
            let backlog = async {
                scene.until_applied().await;
                learnt.deposed_at = Some(scene.life.board.now());
                steering.only_writes.set(true);
                steering.rests.set(false);
                steering
                    .surges
                    .during(scene.within(MESSAGE, |_| false))
                    .await;
            };
            tokio::join!(biased; self.leave_out(leader, true, &[]), backlog).0?;
            Box::pin(self.interrupt(&chain.cuts, learnt)).await
        }
        .await;
        shared.directory.steering.only_writes.set(false);
        scene.heal(unheard).await;
        interrupted?;
        self.release().await?;
        self.audit().await?;
        if let Some(leader) = self.leader {
            self.tell(format!("{} led, and took writes", self.name(leader)));
        }
        match learnt.last.take() {
            Some(last) if last.cut == Cut::OneBatch => self.read_at(last.candidate).await?,
            Some(last) => self.heal_voter_first(last).await?,
            None => {}
        }
        self.cut(Vec::new()).await?;
        // The node that returns may depose the leader.
        self.scene.within(MESSAGE * 3, |_| false).await;
        shared.audit.ask();
        self.settle().await.map(drop)
    }

    /// The nodes that are neither replicas nor proxies.
    fn coordinators(&self) -> Vec<usize> {
        let layout = &self.scene.life.shared.layout;
        Vec::from_iter(
            (layout.data..layout.nodes.len()).filter(|node| !layout.proxies.contains(node)),
        )
    }

    /// A late vote arrives before any news of the others, and a doomed leader is heard before it hears its successor.
    async fn heal_voter_first(&mut self, last: Landed) -> Result<(), End> {
        let scene = &self.scene.again();
        let (entry, template) = scene.template(Part::Partition);
        let mut fault = template.clone();
        fault.effect.set_senders(
            scene
                .life
                .names(&scene.others(&[last.candidate, last.voter])),
        );
        let words = format!(
            "{} could hear {} again",
            self.name(last.candidate),
            self.name(last.voter)
        );
        let link = scene
            .begin((entry, &fault), vec![last.candidate], words.clone())
            .await;
        let healed = self.cut(Vec::new()).await;
        self.tell(words);
        let wait = match last.cut {
            // TCP sends it again within as long as it has waited.
            Cut::LateVote => (scene.life.board.now() - last.at).min(self.crashes.patience()),
            _ => MESSAGE * 2,
        };
        scene.within(wait, |_| false).await;
        let mut read = Ok(());
        if scene.leads(last.candidate).await {
            self.tell(format!(
                "{} took itself for the leader, and was read",
                self.name(last.candidate)
            ));
            scene.life.shared.directory.announce(last.candidate);
            read = self.await_audit(scene.life.shared.audit.ask()).await;
        }
        scene.end(&link).await;
        healed.and(read)
    }

    /// What a node took for committed shows only while it leads. So the others fall behind, and then lose their leader.
    pub(super) async fn read_at(&mut self, node: usize) -> Result<(), End> {
        let spared = Vec::from_iter(self.leader.into_iter().chain([node]));
        self.cut(self.scene.minority(self.scene.others(&spared)))
            .await?;
        if self.settle().await? && self.leader != Some(node) {
            self.cut(self.rest(node)).await?;
        }
        self.audit().await?;
        if self.leader == Some(node) {
            self.tell(format!("{} led again, and was read", self.name(node)));
        }
        Ok(())
    }

    async fn interrupt(&mut self, cuts: &[(Cut, bool)], learnt: &mut Learnt) -> Result<(), End> {
        let Some(((cut, restarts), rest)) = cuts.split_first() else {
            return Ok(());
        };
        learnt.loser = None;
        for _ in 0..TRIES {
            match Box::pin(self.try_cut(*cut, learnt)).await? {
                Tried::Again => {}
                Tried::Over => break,
                Tried::Landed(candidate) if *restarts => {
                    let out = self.left_out(candidate);
                    return self
                        .restart(self.scene.others(&out), Some(out), rest, learnt)
                        .await;
                }
                Tried::Landed(candidate) => {
                    let voters = self
                        .scene
                        .others(&[self.cut_off(), vec![candidate]].concat());
                    self.leave_out(candidate, !rest.is_empty(), &voters).await?;
                    return Box::pin(self.interrupt(rest, learnt)).await;
                }
            }
        }
        Ok(())
    }

    /// The traps of the quorum are set.
    async fn try_cut(&mut self, cut: Cut, learnt: &mut Learnt) -> Result<Tried, End> {
        let (scene, out) = (&self.scene.again(), self.cut_off());
        let (quorum, since) = (scene.others(&out), scene.life.board.now());
        let serves = scene.within(self.crashes.patience(), |state| {
            state.has_writes(&[scene.shard], since, &out)
        });
        let writers = scene.first_writers(&quorum, serves).await?;
        scene.life.shared.directory.steering.only_writes.set(false);
        scene.goes_on()?;
        let Some((candidate, stood_at)) = writers.first else {
            return Ok(Tried::Over);
        };
        let waited = learnt
            .deposed_at
            .take()
            .map(|at| stood_at.saturating_sub(at));
        learnt.timeout = learnt.timeout.into_iter().chain(waited).min();
        let voters = Vec::from_iter(quorum.iter().copied().filter(|node| *node != candidate));
        let again =
            async |nodes: &[usize]| scene.await_candidates(nodes).await.map(|()| Tried::Again);
        let Some(voter) = writers.second.filter(|_| learnt.loser != Some(candidate)) else {
            return again(&quorum).await;
        };
        let from_candidate = learnt.addresses_of(&[candidate]);
        let before = match cut {
            Cut::LateVote => 0,
            // The vote waits meanwhile.
            Cut::DoomedLeader if learnt.leads_early => 0,
            _ => scene.writes_of(candidate).await?,
        };
        if matches!(cut, Cut::OneBatch | Cut::LateCommit) {
            // With five nodes it needs the others too.
            let rest = Vec::from_iter(voters.iter().copied().filter(|node| *node != voter));
            on_all(&rest, |node| scene.let_go(Gate::Open, *node)).await?;
            match scene
                .step_past_vote((candidate, from_candidate.clone()), voter, before)
                .await?
            {
                Voter::HasBatch => {}
                Voter::Stands => return again(&[rest, vec![candidate]].concat()).await,
                Voter::Idle => return again(&quorum).await,
            }
        }
        let (directory, name, voter_name) = (
            &scene.life.shared.directory,
            self.name(candidate),
            self.name(voter),
        );
        match cut {
            Cut::LateCommit => {
                directory.announce(candidate);
                scene.life.shared.audit.ask();
                scene.within(MESSAGE, |_| false).await;
                self.release().await?;
                self.tell(format!(
                    "{name} won with {voter_name}, and got requests before its first commit"
                ));
                *self.tally.coverage.elections.get_or_insert(0) += 1;
                return Ok(Tried::Over);
            }
            Cut::LateVote => {
                scene
                    .let_go(Gate::Shut(learnt.addresses_of(&voters)), candidate)
                    .await?;
                scene.await_candidates(&voters).await?;
            }
            Cut::DoomedLeader | Cut::OneBatch => {
                scene
                    .thaw_behind(Gate::Shut(from_candidate), &voters)
                    .await?
            }
        }
        let at = scene.life.board.now();
        scene.within(MESSAGE / 2, |_| false).await;
        let acts = cut != Cut::LateVote
            && !learnt.leads_early
            && scene.acts_as_leader(candidate, &voters, before).await?;
        if acts {
            directory.announce(candidate);
        }
        let says = scene.leads(candidate).await;
        learnt.leads_early |= says && cut == Cut::DoomedLeader;
        let leads = says || acts;
        if !leads && cut != Cut::LateVote {
            learnt.loser = (learnt.last.map(|last| last.voter)).filter(|voter| *voter == candidate);
            let (opened, tried) = tokio::join!(
                scene.open_gates(&voters),
                again(std::slice::from_ref(&candidate))
            );
            return opened.and(tried);
        }
        learnt.last = Some(Landed {
            cut,
            candidate,
            voter,
            at,
        });
        self.tell(match cut {
            Cut::LateVote if leads => {
                format!("{name} was made leader, and {voter_name}'s first reply was held up")
            }
            Cut::LateVote => {
                format!("{name} asked {voter_name} for its vote, and the reply was held up")
            }
            Cut::DoomedLeader => {
                format!("{name} won with {voter_name}, and could send nothing more")
            }
            Cut::OneBatch | Cut::LateCommit => {
                format!("{name} won with {voter_name}, and replicated one batch to it")
            }
        });
        if leads {
            // Clients give it entries of its own, and read what it takes for committed.
            directory.announce(candidate);
        }
        let has_landed = match cut {
            Cut::LateVote => !leads && scene.drops_at(&[candidate]).await?,
            _ => scene.drops_at(&voters).await?,
        };
        *self.tally.coverage.elections.get_or_insert(0) += usize::from(has_landed);
        Ok(Tried::Landed(candidate))
    }

    fn left_out(&self, node: usize) -> Vec<usize> {
        chains::left_out(&self.scene.others(&[]), node, &self.cut_off())
    }

    /// Moves the partition to this node. With `traps`, the next election waits until it can be cut.
    async fn leave_out(&mut self, node: usize, traps: bool, voters: &[usize]) -> Result<(), End> {
        let (scene, out) = (&self.scene.again(), self.left_out(node));
        // A voter has its trap, and may be frozen in it.
        let unarmed = scene.others(&[&out, voters].concat());
        let arm = async {
            scene.until_applied().await;

            let released = on_all(if traps { &out } else { &scene.group }, |node| {
                scene.hosts.release(*node, false)
            });
            let armed = scene.await_candidates(if traps { &unarmed } else { &[] });
            let (released, armed, opened) = tokio::join!(released, armed, scene.open_gates(voters));
            released?;
            armed.and(opened)
        };
        let (cut, armed) = tokio::join!(biased; self.cut(out.clone()), arm);
        cut.and(armed)
    }

    /// Kills these nodes, and starts them again. The chain goes on meanwhile, since they may not be ready without a leader.
    /// The partition moves to `out` while they are down, so that none hears of the last election before its restart.
    async fn restart(
        &mut self,
        mut nodes: Vec<usize>,
        out: Option<Vec<usize>>,
        cuts: &[(Cut, bool)],
        learnt: &mut Learnt,
    ) -> Result<(), End> {
        let scene = &self.scene.again();
        nodes.sort_unstable();
        let words = format!("{} restarted", scene.life.names(&nodes).join(" and "));
        let kill = scene.template(Part::Kill);
        // The last voter starts later. So the node that missed its vote stands first, and may ask for the same term.
        let is_late =
            |node: &usize| nodes.len() > 1 && learnt.last.is_some_and(|last| last.voter == *node);
        let (late, early): (Vec<usize>, Vec<usize>) = nodes.iter().copied().partition(is_late);
        let groups = [
            (early, Duration::ZERO),
            (late, learnt.timeout.unwrap_or_default() / 2),
        ];
        let groups = Vec::from_iter(groups.into_iter().filter(|(nodes, _)| !nodes.is_empty()));
        let downs = ask_all(&groups, async |(nodes, delay)| {
            (
                scene.begin(kill, nodes.clone(), words.clone()).await,
                *delay,
            )
        })
        .await;
        self.tell(words);
        let armed = async {
            if let Some(out) = out {
                self.cut(out).await?;
                self.release().await?;
            }
            scene
                .await_candidates(if cuts.is_empty() { &[] } else { &nodes })
                .await
        }
        .await;
        let serve = async {
            let done = match armed {
                Ok(()) => Box::pin(self.interrupt(cuts, learnt)).await,
                failed => failed,
            };
            done.and(self.release().await)?;
            if !scene
                .within(self.crashes.patience(), |state| {
                    downs
                        .iter()
                        .all(|(down, _)| !state.faults.contains_key(&down.id))
                })
                .await
            {
                self.cut(Vec::new()).await?;
            }
            Ok(())
        };
        let start = ask_all(&downs, async |(down, delay)| {
            scene.within(*delay, |_| false).await;
            scene.end(down).await;
        });
        let (_, served): (_, Result<(), End>) = tokio::join!(start, serve);
        if downs.iter().any(|(down, _)| down.has_stayed_down.get()) {
            return self.start_again(&kill.1.effect, &nodes).await;
        }
        served
    }

    pub(super) async fn release(&self) -> Result<(), End> {
        let Scene { hosts, group, .. } = &self.scene;
        on_all(group, |node| hosts.release(*node, false)).await?;
        Ok(())
    }

    fn name(&self, node: usize) -> String {
        self.scene.hosts.nodes()[node].name.to_string()
    }

    pub(super) fn tell(&mut self, words: String) {
        let life = self.scene.life;
        self.tally.story.push(Told {
            chain: self.tally.coverage.episodes,
            at_ms: life.stamp(life.board.now()),
            words,
        });
    }
}
