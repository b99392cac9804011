//! The fault `operations`: an operator's procedures, each step of which meets a fault.
//!
//! # Invariants
//!
//! 1. A step may fail under its fault. It is then repeated after healing, unless it has taken effect.
//! 2. Writes are demanded only of a healed cluster with all its members.
//! 3. A node is wiped only after it has left.
//! 4. A procedure that does not end makes the run untested.

mod conditions;
mod damage;
mod deck;
mod maintenance;
mod members;
mod restarts;
mod rounds;
mod upgrades;

use std::collections::BTreeMap;
use std::time::Duration;

use self::deck::Deck;
use super::scene::Scene;
use super::{Director, End, STRIKES, SURVEY};
use crate::hosts::Node;
use crate::hosts::procedures::{Act, Procedures};
use crate::nemesis::backend::{Backend, Failure};
use crate::nemesis::effects::crashes::Moment;
use crate::nemesis::effects::operations::{
    Breach, Condition, Flaw, Operations, Procedure, Results,
};
use crate::nemesis::on_hosts::offered;
use crate::nemesis::scheduler::life::Life;
use crate::nemesis::scheduler::record::Record;
use crate::nemesis::servers::Servers;

const POLL: Duration = Duration::from_millis(300);
/// A procedure may take this many times its `time`, so that its steps meet every kind of fault.
const OVERRUN: u32 = 4;

struct Operator<'a, B: Backend> {
    director: Director<'a, B>,
    plan: &'a Operations,
    system: &'a dyn Procedures,
    nodes: &'a [Node],
    results: Results,
    /// Whether the last wait for writes saw some.
    has_writes: bool,
    /// Whether a node has joined, which shows that the file's steps for that work.
    has_joined: bool,
    /// The members that rounds have yet to upgrade, the next one last.
    outdated: Vec<usize>,
    round: Round,
}

/// The state of one procedure.
#[derive(Default)]
struct Round {
    begun: Duration,
    /// It only gives the old version a past, so it runs once and without faults.
    is_prelude: bool,
    deck: Deck,
    /// How many of its steps have really met each condition.
    met: BTreeMap<Condition, usize>,
    /// What did not go as planned, though the procedure went on.
    shortfall: Option<String>,
    /// How long the last failover took.
    failover: Option<Duration>,
}

impl<B: Backend> Life<'_, B> {
    pub(in crate::nemesis::scheduler) async fn operations(
        &self,
        plan: &Operations,
    ) -> Result<Record, Failure> {
        let crashes = plan.crashes();
        let director = self.director(&crashes)?;
        let hosts = director.scene.hosts;
        let mut operator = Operator {
            system: offered(hosts.procedures(), "steps")?,
            nodes: hosts.nodes(),
            director,
            plan,
            results: Results::default(),
            has_writes: true,
            has_joined: false,
            outdated: Vec::new(),
            round: Round::default(),
        };
        let ended = operator.run().await;
        let Operator {
            mut director,
            mut results,
            ..
        } = operator;
        let healed = director.cut(Vec::new()).await;
        if ended.is_err() && results.breaches.is_empty() {
            results.is_unfinished |= self.board.state().is_ending && plan.takes_nodes_out();
            results
                .untested
                .get_or_insert("the procedures did not come to their end".to_owned());
        }
        let proof = results.proved.join("; ");
        director.tally.operations = Some(results);
        hosts.note_crashes(director.tally);
        match ended.and(healed) {
            Err(End::Failed(failure)) => Err(failure),
            _ => Ok(Record::proven(Some(proof))),
        }
    }
}

impl<'a, B: Backend> Operator<'a, B> {
    async fn run(&mut self) -> Result<(), End> {
        self.director.count().await?;
        if !self.plan.round.is_empty() {
            return Box::pin(self.rounds()).await;
        }
        self.director.settle().await?;
        self.sleep(SURVEY).await?;
        self.director.turn_to(Moment::Compaction).await?;
        for procedure in &self.plan.procedures {
            self.round = Round {
                begun: self.now(),
                is_prelude: self.plan.upgrades() && !procedure.changes_version(),
                ..Round::default()
            };
            self.director.tally.coverage.episodes += 1;
            let mut proved = match procedure {
                Procedure::Actions => Box::pin(self.actions()).await,
                Procedure::Backup => Box::pin(self.backups()).await,
                Procedure::Promotion => Box::pin(self.promotions()).await,
                Procedure::Replace => Box::pin(self.replacements()).await,
                Procedure::Resize => Box::pin(self.resize()).await,
                Procedure::Damage => Box::pin(self.damage(true)).await,
                Procedure::Restart => Box::pin(self.damage(false)).await,
                upgrade => Box::pin(self.upgrade(*upgrade)).await,
            }?;
            self.round.met.remove(&Condition::Nothing);
            let met = Vec::from_iter(
                self.round
                    .met
                    .iter()
                    .map(|(one, count)| format!("{count} {}", one.words())),
            );
            if !met.is_empty() {
                proved += &format!(" (steps: {})", met.join(", "));
            }
            proved.extend(
                self.round
                    .shortfall
                    .take()
                    .map(|why| format!(", but {why}")),
            );
            self.results.proved.push(proved);
        }
        Ok(())
    }

    fn scene(&self) -> Scene<'a, B> {
        self.director.scene.again()
    }

    fn now(&self) -> Duration {
        self.director.scene.life.board.now()
    }

    fn stamp(&self) -> u64 {
        self.director.scene.life.stamp(self.now())
    }

    fn patience(&self) -> Duration {
        self.director.crashes.patience()
    }

    async fn sleep(&self, time: Duration) -> Result<(), End> {
        self.director
            .scene
            .life
            .board
            .sleep(time)
            .await
            .then_some(())
            .ok_or(End::Over)
    }

    fn name(&self, node: usize) -> &'a str {
        &self.nodes[node].name
    }

    /// Whether the nodes choose their quorum and their leader themselves.
    fn elects(&self) -> bool {
        self.director.strikes < STRIKES && self.director.scene.hosts.has_leader()
    }

    fn allows(&self, condition: Condition) -> bool {
        let is_possible = match condition {
            Condition::Nothing => true,
            _ if self.round.is_prelude => false,
            Condition::Partition => self.director.scene.group.len() > 1,
            Condition::Failover => self.elects(),
            Condition::CrashPoint | Condition::Outage => self.has_writes,
        };
        is_possible && (self.plan.under.is_empty() || self.plan.under.contains(&condition))
    }

    fn conditions(&self) -> Vec<Condition> {
        Vec::from_iter(Condition::ALL.into_iter().filter(|one| self.allows(*one)))
    }

    fn deal(&mut self, act: &Act) -> Condition {
        let (among, shared) = (self.conditions(), self.director.scene.life.shared);
        self.round
            .deck
            .deal(act, among, &mut shared.rng.borrow_mut())
    }

    fn note_met(&mut self, condition: Condition) {
        *self.round.met.entry(condition).or_default() += 1;
    }

    fn has_time(&self) -> bool {
        !self.is_short_of_time()
            && !self.round.is_prelude
            && self.now() - self.round.begun < self.plan.time()
    }

    /// A slow system then does without the faults that its steps have not met yet.
    fn is_overdue(&self) -> bool {
        self.now() - self.round.begun >= self.plan.time() * OVERRUN || self.is_short_of_time()
    }

    /// Whether the budget may end the load in the middle of another procedure.
    fn is_short_of_time(&self) -> bool {
        self.now() + self.patience() * 2 > self.director.scene.life.shared.limit()
    }

    /// The leader if it can be, or else any other member.
    fn beside(&self, node: usize) -> usize {
        let others = self.director.scene.others(&[node]);
        let leader = self
            .director
            .leader
            .filter(|leader| others.contains(leader));
        leader.or(others.first().copied()).unwrap_or(node)
    }

    fn leader(&self) -> usize {
        self.beside(usize::MAX)
    }

    fn follower(&self) -> usize {
        self.beside(self.leader())
    }

    /// Heals, and has the clients read. A cluster that lacks a member need not take writes.
    async fn recover(&mut self) -> Result<(), End> {
        self.director.cut(Vec::new()).await?;
        let (scene, limit) = (self.scene(), self.patience());
        scene.life.shared.audit.ask();
        self.has_writes = scene
            .await_writes(&[], limit, &mut self.director.leader)
            .await;
        scene.goes_on()
    }

    /// Has a node lead or form a bare quorum, so that clients see what it holds.
    async fn serve(&mut self, node: usize) -> Result<(), End> {
        self.director.settle().await?;
        if self.allows(Condition::Partition) && self.director.strikes < STRIKES {
            Box::pin(self.director.read_at(node)).await?;
        }
        self.recover().await
    }

    /// Ends the procedures half-way, without blaming the system.
    fn give_up(&mut self, why: String) -> End {
        (self.results.untested, self.results.is_unfinished) = (Some(why), true);
        End::Over
    }

    fn breach(&mut self, anomaly: Flaw, mut because: Vec<String>) -> End {
        if let Some(last) = because.last_mut()
            && self.round.is_prelude
            && self.plan.upgrades()
        {
            *last += " That was the old version, before the upgrade.";
        }
        let at_ms = self.stamp();
        self.results.breaches.push(Breach {
            anomaly,
            at_ms,
            because,
        });
        // The time for recovery has passed already.
        self.director.scene.life.shared.has_lost_node.set(true);
        End::Over
    }
}
