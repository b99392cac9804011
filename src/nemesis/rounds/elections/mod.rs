//! Interrupts elections between two messages, without knowing their protocol.
//!
//! The voter is frozen at its write, so a gate is shut before its reply is sent. A partition then takes the gate's place.

mod writers;

use std::net::IpAddr;
use std::time::Duration;

use self::writers::{MESSAGE, Voter};
use super::cluster::Cluster;
use super::sources::elections::{self, Chain, Cut, Opening};
use super::{End, Fault, Load};
use crate::hosts::agent::files::Gate;
use crate::hosts::remote::{ask_all, on_all};
use crate::nemesis::backend::Backend;
use crate::nemesis::scheduler::Life;
use crate::nemesis::servers::Servers;

/// How often a cut is tried with one quorum. Votes can split, and candidates lose.
const TRIES: usize = 14;

/// What earlier elections of this cluster have shown.
#[derive(Default)]
pub(super) struct Learnt {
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
    /// The addresses of each node.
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

impl<'a, B: Backend> Cluster<'a, B> {
    /// Plays a round whose moment is `vote`.
    pub(super) async fn interrupt_elections(&self, chain: &Chain) -> Result<(), End> {
        let mut learnt = self.elections.take();
        if learnt.addresses.is_empty() {
            learnt.addresses = self.hosts.addresses().await?;
        }
        self.steering.read_back.is_thorough.set(true);
        let done = self.follow(chain, &mut learnt).await;
        self.elections.replace(learnt);
        done.and(self.release_all().await)
    }

    async fn follow(&self, chain: &Chain, learnt: &mut Learnt) -> Result<(), End> {
        let Some(leader) = self.leader.get() else {
            return self.settle().await.map(drop);
        };
        match chain.opening {
            Opening::Plain => {}
            Opening::Lag | Opening::Unheard => drop(self.narrow_quorum(None).await?),
            Opening::Bounce => {
                self.restart_voters(vec![leader], None, &[], learnt).await?;
                self.settle().await?;
            }
        }
        let (leader, mut unheard) = (self.leader.get().unwrap_or(leader), None);
        if chain.opening == Opening::Unheard && !self.partitioned().is_empty() {
            let ahead = self.connected(&[leader]);
            let words = format!(
                "the coordinator could not hear {}",
                self.life.names(&ahead).join(" and ")
            );
            self.tell(words.clone());
            unheard = Some(self.cut_links(ahead, &self.coordinators(), words).await);
        }
        let interrupted = Box::pin(self.depose(leader, &chain.cuts, learnt)).await;
        self.set_load(Load::Steady);
        self.undo(unheard).await;
        interrupted?;
        self.release_all().await?;
        self.read_back().await?;
        if let Some(leader) = self.leader.get() {
            self.tell(format!("{} led, and took writes", self.name(leader)));
        }
        match learnt.last.take() {
            // What a node took for committed shows only while it leads.
            Some(last) if last.cut == Cut::OneBatch => self.read_through(last.candidate).await?,
            Some(last) => self.heal_voter_first(last).await?,
            None => {}
        }
        self.heal().await?;
        // The node that returns may depose the leader.
        self.pause(MESSAGE * 3).await;
        self.steering.read_back.ask();
        self.settle().await.map(drop)
    }

    /// Partitions the leader, and interrupts the elections that follow.
    async fn depose(
        &self,
        leader: usize,
        cuts: &[(Cut, bool)],
        learnt: &mut Learnt,
    ) -> Result<(), End> {
        self.tell(format!("the leader {} was partitioned", self.name(leader)));
        // Its followers get level, so that either can win. Then it gets a backlog that it cannot commit.
        self.set_load(Load::Rest);
        self.pause(MESSAGE).await;
        let backlog = async {
            self.until_applied().await;
            learnt.deposed_at = Some(self.now());
            self.set_load(Load::OnlyWrites);
            let _burst = self.steering.request(Load::Burst);
            self.pause(MESSAGE).await;
        };
        tokio::join!(biased; self.leave_out(leader, true, &[]), backlog).0?;
        self.interrupt(cuts, learnt).await
    }

    /// Returns the nodes that are neither replicas nor proxies.
    pub(super) fn coordinators(&self) -> Vec<usize> {
        let layout = &self.shared.layout;
        Vec::from_iter(
            (layout.data..layout.nodes.len()).filter(|node| !layout.proxies.contains(node)),
        )
    }

    /// Partitions these nodes only from the nodes `from`.
    async fn cut_links(&self, nodes: Vec<usize>, from: &[usize], why: String) -> Life<'a, B> {
        self.inject(Fault::Partition, nodes, why, |fault| {
            fault.effect.set_senders(self.life.names(from))
        })
        .await
    }

    /// A late vote arrives before any news of the others, and a doomed leader is heard before it hears its successor.
    async fn heal_voter_first(
        &self,
        Landed {
            cut,
            candidate,
            voter,
            at,
        }: Landed,
    ) -> Result<(), End> {
        let words = format!(
            "{} could hear {} again",
            self.name(candidate),
            self.name(voter)
        );
        let link = self
            .cut_links(
                vec![candidate],
                &self.others(&[candidate, voter]),
                words.clone(),
            )
            .await;
        let mut done = self.heal().await;
        self.tell(words);
        // TCP sends a late vote again within as long as it has waited.
        self.pause(if cut == Cut::LateVote {
            (self.now() - at).min(self.timeout())
        } else {
            MESSAGE * 2
        })
        .await;
        if self.leads(candidate).await {
            self.tell(format!(
                "{} took itself for the leader, and was read",
                self.name(candidate)
            ));
            self.directory.announce(candidate);
            done = done.and(self.await_reads(self.steering.read_back.ask()).await);
        }
        link.end_part().await;
        done
    }

    async fn interrupt(&self, cuts: &[(Cut, bool)], learnt: &mut Learnt) -> Result<(), End> {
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
                    return Box::pin(self.restart_voters(
                        self.others(&out),
                        Some(out),
                        rest,
                        learnt,
                    ))
                    .await;
                }
                Tried::Landed(candidate) => {
                    self.leave_out(candidate, !rest.is_empty(), &self.connected(&[candidate]))
                        .await?;
                    return Box::pin(self.interrupt(rest, learnt)).await;
                }
            }
        }
        Ok(())
    }

    /// Waits for the next candidate and its first voter, and takes them to the place of the cut. The traps of the quorum are set.
    async fn try_cut(&self, cut: Cut, learnt: &mut Learnt) -> Result<Tried, End> {
        let (out, quorum, since) = (self.partitioned(), self.connected(&[]), self.now());
        let serves = self.within(self.timeout(), |state| {
            state.has_writes(&[self.shard], since, &out)
        });
        let writers = self.first_writers(&quorum, serves).await?;
        self.set_load(Load::Steady);
        self.goes_on()?;
        let Some((candidate, stood_at)) = writers.first else {
            return Ok(Tried::Over);
        };
        let waited = learnt
            .deposed_at
            .take()
            .map(|at| stood_at.saturating_sub(at));
        learnt.timeout = learnt.timeout.into_iter().chain(waited).min();
        let again =
            async |nodes: &[usize]| self.await_candidates(nodes).await.map(|()| Tried::Again);
        let Some(voter) = writers.second.filter(|_| learnt.loser != Some(candidate)) else {
            return again(&quorum).await;
        };
        // The vote waits while the writes are counted, so they are counted only if that is needed.
        let needs_count = !(cut == Cut::LateVote || cut == Cut::DoomedLeader && learnt.leads_early);
        let before = if needs_count {
            self.writes_of(candidate).await?
        } else {
            0
        };
        if matches!(cut, Cut::OneBatch | Cut::LateCommit) {
            // With five nodes the candidate needs the other voters too.
            let rest = self.connected(&[candidate, voter]);
            on_all(&rest, |node| self.let_go(Gate::Open, *node)).await?;
            match self
                .step_past_vote(
                    (candidate, learnt.addresses_of(&[candidate])),
                    voter,
                    before,
                )
                .await?
            {
                Voter::HasBatch => {}
                Voter::Stands => return again(&[rest, vec![candidate]].concat()).await,
                Voter::Idle => return again(&quorum).await,
            }
        }
        if cut != Cut::LateCommit {
            return self
                .shut_gate(cut, [candidate, voter], before, learnt)
                .await;
        }
        self.directory.announce(candidate);
        self.steering.read_back.ask();
        self.pause(MESSAGE).await;
        self.release_all().await?;
        let (name, voter) = (self.name(candidate), self.name(voter));
        self.tell(format!(
            "{name} won with {voter}, and got requests before its first commit"
        ));
        *self.tally.borrow_mut().coverage.elections.get_or_insert(0) += 1;
        Ok(Tried::Over)
    }

    /// Thaws the quorum behind a gate between the candidate and its voters. `before` counts the candidate's writes until the vote.
    async fn shut_gate(
        &self,
        cut: Cut,
        [candidate, voter]: [usize; 2],
        before: u64,
        learnt: &mut Learnt,
    ) -> Result<Tried, End> {
        let (voters, is_late_vote) = (self.connected(&[candidate]), cut == Cut::LateVote);
        if is_late_vote {
            self.let_go(Gate::Shut(learnt.addresses_of(&voters)), candidate)
                .await?;
            self.await_candidates(&voters).await?;
        } else {
            self.thaw_behind(Gate::Shut(learnt.addresses_of(&[candidate])), &voters)
                .await?;
        }
        let at = self.now();
        self.pause(MESSAGE / 2).await;
        let acts = !is_late_vote
            && !learnt.leads_early
            && self.acts_as_leader(candidate, &voters, before).await?;
        // Clients give a new leader entries of its own, and read what it takes for committed.
        if acts {
            self.directory.announce(candidate);
        }
        let says = self.leads(candidate).await;
        learnt.leads_early |= says && cut == Cut::DoomedLeader;
        if says {
            self.directory.announce(candidate);
        } else if !acts && !is_late_vote {
            learnt.loser = (learnt.last.map(|last| last.voter)).filter(|voter| *voter == candidate);
            let (opened, armed) = tokio::join!(
                self.open_gates(&voters),
                self.await_candidates(std::slice::from_ref(&candidate))
            );
            return opened.and(armed).map(|()| Tried::Again);
        }
        learnt.last = Some(Landed {
            cut,
            candidate,
            voter,
            at,
        });
        let (name, voter) = (self.name(candidate), self.name(voter));
        self.tell(match cut {
            Cut::LateVote if says => {
                format!("{name} was made leader, and {voter}'s first reply was held up")
            }
            Cut::LateVote => {
                format!("{name} asked {voter} for its vote, and the reply was held up")
            }
            Cut::DoomedLeader => format!("{name} won with {voter}, and could send nothing more"),
            _ => format!("{name} won with {voter}, and replicated one batch to it"),
        });
        let has_landed = match is_late_vote {
            true => !says && self.drops_at(&[candidate]).await?,
            false => self.drops_at(&voters).await?,
        };
        *self.tally.borrow_mut().coverage.elections.get_or_insert(0) += usize::from(has_landed);
        Ok(Tried::Landed(candidate))
    }

    fn left_out(&self, node: usize) -> Vec<usize> {
        elections::left_out(&self.others(&[]), node, &self.partitioned())
    }

    /// Moves the partition to this node. With `traps`, the next election waits until it can be cut.
    async fn leave_out(&self, node: usize, traps: bool, voters: &[usize]) -> Result<(), End> {
        let (out, all) = (self.left_out(node), self.others(&[]));
        // A voter has its trap, and may be frozen in it.
        let unarmed = self.others(&[&out, voters].concat());
        let arm = async {
            self.until_applied().await;
            let released = on_all(if traps { &out } else { &all }, |node| {
                self.hosts.release(*node, false)
            });
            let armed = self.await_candidates(if traps { &unarmed } else { &[] });
            let (released, armed, opened) = tokio::join!(released, armed, self.open_gates(voters));
            released?;
            armed.and(opened)
        };
        let (moved, armed) = tokio::join!(biased; self.move_partition(out.clone()), arm);
        moved.and(armed)
    }

    /// Kills these nodes, and starts them again. The chain goes on meanwhile, since they may not be ready without a leader.
    /// The partition moves to `out` while they are down, so that none hears of the last election before its restart.
    async fn restart_voters(
        &self,
        mut nodes: Vec<usize>,
        out: Option<Vec<usize>>,
        cuts: &[(Cut, bool)],
        learnt: &mut Learnt,
    ) -> Result<(), End> {
        nodes.sort_unstable();
        let words = format!("{} restarted", self.life.names(&nodes).join(" and "));
        // The last voter starts later. So the node that missed its vote stands first, and may ask for the same term.
        let delay = |node: usize| match learnt.last {
            Some(last) if nodes.len() > 1 && last.voter == node => {
                learnt.timeout.unwrap_or_default() / 2
            }
            _ => Duration::ZERO,
        };
        let kill = async |node: &usize| {
            (
                self.inject(Fault::Kill, vec![*node], words.clone(), |_| ())
                    .await,
                delay(*node),
            )
        };
        let downs = ask_all(&nodes, kill).await;
        self.tell(words.clone());
        let mut armed = Ok(());
        if let Some(out) = out {
            armed = self.move_partition(out).await.and(self.release_all().await);
        }
        armed = armed.and(
            self.await_candidates(if cuts.is_empty() { &[] } else { &nodes })
                .await,
        );
        let serve = async {
            let done = match armed {
                Ok(()) => Box::pin(self.interrupt(cuts, learnt)).await,
                failed => failed,
            };
            done.and(self.release_all().await)
        };
        self.start_beside(downs, serve).await.map(drop)
    }
}
