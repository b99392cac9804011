//! The source of the fault `operations`: each listed procedure gets a round under each condition.

use std::collections::VecDeque;
use std::time::Duration;

use rand::seq::{IndexedRandom, SliceRandom};

use super::{Progress, SURVEY, Source, many};
use crate::nemesis::rounds::{
    Aftermath, Condition, Fault, Length, Load, Missed, Moment, NodeRole, Procedure, Round, Rounds,
};

/// A procedure may take this many times its `time`, so that it meets every condition.
const OVERRUN: u32 = 4;
/// The crashes inside actions may take this many times the procedure's `time`.
const AT_POINTS: u32 = 6;

impl Condition {
    const ALL: [Self; 5] = [
        Self::Nothing,
        Self::Partition,
        Self::Failover,
        Self::CrashPoint,
        Self::Outage,
    ];

    /// Returns the condition that the procedure of a round meets.
    pub(crate) fn of(round: &Round) -> Self {
        match (round.fault, round.victim) {
            (_, NodeRole::All) => Self::Outage,
            (Fault::Partition, NodeRole::Leader) => Self::Failover,
            (Fault::Partition, _) => Self::Partition,
            (fault, _) if fault.is_crash() && round.moment == Moment::InsideProcedure => {
                Self::CrashPoint
            }
            _ => Self::Nothing,
        }
    }

    pub(crate) fn words(self) -> &'static str {
        match self {
            Self::Nothing => "without a fault",
            Self::Partition => "during a partition",
            Self::Failover => "during a failover",
            Self::CrashPoint => "with a crash inside",
            Self::Outage => "before all nodes crashed",
        }
    }
}

pub(super) struct Procedures<'a> {
    settings: &'a Rounds,
    /// The position of the present procedure in the list.
    at: usize,
    /// The number of rounds before it, and the time at which it began.
    begun: (usize, Duration),
    /// The conditions that it can meet.
    conditions: Vec<Condition>,
    queue: VecDeque<Round>,
    /// The last round as it was planned.
    last: Option<Round>,
}

impl<'a> Procedures<'a> {
    pub(super) fn new(settings: &'a Rounds) -> Self {
        Self {
            settings,
            at: 0,
            begun: (0, Duration::ZERO),
            conditions: Vec::new(),
            queue: VecDeque::new(),
            last: None,
        }
    }

    /// Whether the procedure only gives the old version a past, so that it runs once and without faults.
    fn is_prelude(&self, procedure: &Procedure) -> bool {
        self.settings.upgrades() && !procedure.changes_version()
    }

    fn round(
        &self,
        procedure: Procedure,
        condition: Condition,
        progress: &Progress<'_, '_>,
    ) -> Round {
        let leader = if progress.has_leader {
            NodeRole::Leader
        } else {
            NodeRole::Follower
        };
        let (victim, fault, length) = match condition {
            Condition::Nothing => (leader, Fault::None, Length::Brief),
            Condition::Partition => (NodeRole::Follower, Fault::Partition, Length::Brief),
            Condition::Failover => (leader, Fault::Partition, Length::Noticed),
            Condition::CrashPoint if procedure == Procedure::Promotion => (
                NodeRole::Follower,
                self.settings.by().at_call(),
                Length::Brief,
            ),
            Condition::CrashPoint => (leader, self.settings.by().at_call(), Length::Chained),
            Condition::Outage => (NodeRole::All, self.settings.by(), Length::Brief),
        };
        Round {
            procedure,
            on: leader,
            victim,
            fault,
            length,
            moment: Moment::InsideProcedure,
            ..Round::default()
        }
    }

    /// Returns the rounds with which a procedure begins.
    fn plan(&self, procedure: &Procedure, progress: &mut Progress<'_, '_>) -> Vec<Round> {
        let each = |procedure: &Procedure| {
            Vec::from_iter(
                self.conditions
                    .iter()
                    .map(|one| self.round(procedure.clone(), *one, progress)),
            )
        };
        match procedure {
            Procedure::Actions => Vec::from_iter(progress.actions.iter().flat_map(|(name, _)| {
                let mut all = each(&Procedure::Action(name.clone()));
                if all[0].fault == Fault::None {
                    all[0].load = Load::Burst;
                }
                // Only a second success shows that an action can be repeated, and a crash may prevent it.
                let is_only_try = all.get(1).is_none_or(|next| next.fault.is_crash());
                if is_only_try && !self.is_prelude(procedure) {
                    all.insert(1, all[0].clone());
                }
                all
            })),
            // A backup is torn only by the writes that come meanwhile.
            Procedure::Backup => Vec::from_iter(each(procedure).into_iter().map(|round| Round {
                load: Load::Burst,
                ..round
            })),
            Procedure::Promotion => each(procedure),
            Procedure::PartialRollback => vec![self.with_service(
                self.round(procedure.clone(), Condition::Nothing, progress),
                progress,
            )],
            Procedure::RollingUpgrade | Procedure::FullUpgrade | Procedure::Rollback => {
                self.upgrade(procedure, progress)
            }
            _ => Vec::new(),
        }
    }

    /// Lets the node that the round has changed lead, or the quorum depend on it, if that is possible and allowed.
    fn with_service(&self, round: Round, progress: &Progress<'_, '_>) -> Round {
        let serves = progress.has_quorums && self.conditions.contains(&Condition::Partition);
        Round {
            aftermath: match (serves, progress.has_leader) {
                (true, true) => Aftermath::VictimLeads,
                (true, false) => Aftermath::VictimServes,
                (false, _) => Aftermath::Nothing,
            },
            ..round
        }
    }

    /// In a rolling change the first member stops cleanly, and the second is killed and crashes in its start. The last one has to catch
    /// up from the other version. While the versions are mixed, each action runs, and a node of each version leads.
    fn upgrade(&self, procedure: &Procedure, progress: &mut Progress<'_, '_>) -> Vec<Round> {
        let last_condition = *self
            .conditions
            .choose(progress.rng)
            .unwrap_or(&Condition::Nothing);
        let can = |condition| self.conditions.contains(&condition);
        let under = |procedure: &Procedure, condition| {
            self.round(
                procedure.clone(),
                if can(condition) {
                    condition
                } else {
                    Condition::Nothing
                },
                progress,
            )
        };
        let outage = can(Condition::Outage).then(|| under(&Procedure::None, Condition::Outage));
        let (change, (size, all_shards), mut all) = match procedure {
            Procedure::RollingUpgrade => (&Procedure::Upgrade, progress.size, Vec::new()),
            Procedure::FullUpgrade => (
                procedure,
                (0, 0),
                vec![under(procedure, Condition::CrashPoint)],
            ),
            _ => (procedure, progress.size, Vec::new()),
        };
        for turn in 0..all_shards {
            let mut round = under(
                change,
                if turn == 1 && size > 1 {
                    Condition::CrashPoint
                } else {
                    Condition::Nothing
                },
            );
            if turn + 1 == size && can(Condition::Failover) && can(Condition::Partition) {
                round.missed = Missed::Writes;
            }
            all.push(if turn == 0 && size > 1 {
                self.with_service(round, progress)
            } else {
                round
            });
            if turn + 1 < size {
                let plain = |round| Round {
                    moment: Moment::Steady,
                    ..round
                };
                all.extend(progress.actions.iter().map(|(name, _)| {
                    plain(under(&Procedure::Action(name.clone()), Condition::Nothing))
                }));
                all.extend(outage.clone().filter(|_| turn == 0));
                all.extend(
                    (turn > 0 && can(Condition::Failover))
                        .then(|| plain(under(&Procedure::None, Condition::Failover))),
                );
            }
        }
        if *procedure != Procedure::Rollback {
            all.push(under(&Procedure::Upgrade, last_condition));
        }
        all.extend(outage);
        all
    }

    /// Returns a further round of a procedure that is repeated for a time. `done` is the number of its rounds so far.
    fn repeat(
        &self,
        procedure: &Procedure,
        done: usize,
        progress: &Progress<'_, '_>,
    ) -> Option<Round> {
        let within = |factor| {
            !progress.is_short_of_time(self.settings)
                && progress.elapsed - self.begun.1 < self.settings.time() * factor
        };
        let has_time = !self.is_prelude(procedure)
            && (within(1) || done < self.conditions.len() && within(OVERRUN));
        let elects = progress.has_leader && progress.has_quorums;
        let mut round = self.round(
            procedure.clone(),
            self.conditions[done % self.conditions.len()],
            progress,
        );
        match procedure {
            // A follower and the leader take turns.
            Procedure::Replace if done <= usize::from(elects) || has_time => {
                round.on = if done % 2 == 1 {
                    round.on
                } else {
                    NodeRole::Follower
                };
                Some(self.with_service(round, progress))
            }
            Procedure::Resize
                if done == 0
                    || !done.is_multiple_of(2 * self.settings.spare() as usize)
                    || within(1) =>
            {
                // The last node that is added gets to lead.
                let is_grown = (done + 1) % (2 * self.settings.spare() as usize)
                    == self.settings.spare() as usize;
                Some(if is_grown {
                    self.with_service(round, progress)
                } else {
                    round
                })
            }
            Procedure::Damage | Procedure::Restart
                if done == 0 || within(1) || progress.outcome.has_more && within(OVERRUN) =>
            {
                Some(Round {
                    procedure: procedure.clone(),
                    ..Round::default()
                })
            }
            _ => None,
        }
    }

    /// Changes the queue after a round. Returns false if its procedure has failed, since more failures would only pile up leftovers.
    fn learn(
        &mut self,
        planned: Round,
        listed: &Procedure,
        progress: &mut Progress<'_, '_>,
    ) -> bool {
        let rounds = &progress.results.rounds[self.begun.0..];
        if let Some(why) = progress
            .outcome
            .error
            .clone()
            .filter(|_| !listed.changes_version())
        {
            self.queue
                .retain(|round| round.procedure != planned.procedure);
            // If an action has worked before, the audit decides whether it ever works again.
            match &planned.procedure {
                Procedure::Action(_)
                    if rounds
                        .iter()
                        .any(|round| round.procedure == planned.procedure) => {}
                Procedure::Action(name) => {
                    progress.results.untested =
                        Some(format!("the action {name} never took effect: {why}"))
                }
                Procedure::Replace => progress.outcome.shortfall = Some(why),
                _ => progress.results.untested = Some(why),
            }
            return false;
        }
        // An action is repeated with a crash at each of its calls, which the load reaches too rarely.
        let is_action =
            |round: &&Round| *listed == Procedure::Actions && round.procedure == planned.procedure;
        let has_hit = rounds
            .last()
            .filter(is_action)
            .is_some_and(|round| Condition::of(round) == Condition::CrashPoint);
        let turn = progress
            .actions
            .iter()
            .position(|(name, _)| Procedure::Action(name.clone()) == planned.procedure);
        let share = (turn.unwrap_or(0) + 1) as f64 / progress.actions.len().max(1) as f64;
        if has_hit
            && progress.elapsed - self.begun.1 < (self.settings.time() * AT_POINTS).mul_f64(share)
        {
            let role = if planned.on == NodeRole::Follower && progress.has_leader {
                NodeRole::Leader
            } else {
                NodeRole::Follower
            };
            self.queue.push_front(Round {
                on: role,
                victim: role,
                ..planned
            });
        }
        true
    }

    /// Returns the words for what the rounds of a procedure have proved.
    fn summary(&self, procedure: &Procedure, progress: &mut Progress<'_, '_>) -> String {
        let (rounds, size) = (&progress.results.rounds[self.begun.0..], progress.size.0);
        let count = |procedure: &Procedure| {
            rounds
                .iter()
                .filter(|round| round.procedure == *procedure)
                .count()
        };
        let evidence = match progress.results.comparisons {
            0 => "without a step members to confirm it",
            _ => "and all agreed on the members",
        };
        let action = |(name, has_proof): &(String, bool)| {
            let times = many(count(&Procedure::Action(name.clone())), "time");
            format!(
                "{name} succeeded {times}{}",
                if *has_proof {
                    ""
                } else {
                    " by its exit status"
                }
            )
        };
        let mut words = match procedure {
            Procedure::Actions => Vec::from_iter(progress.actions.iter().map(action)).join(", "),
            Procedure::Backup => format!("took {}", many(count(procedure), "backup")),
            Procedure::Promotion => format!(
                "promoted a follower {}, and the others rejoined",
                many(count(procedure), "time")
            ),
            Procedure::Replace if count(procedure) == 0 => "replaced no member".to_owned(),
            Procedure::Replace => {
                format!("replaced {}, {evidence}", many(count(procedure), "member"))
            }
            Procedure::Resize => format!(
                "grew from {size} to {} members, and shrank again, {evidence}",
                size + self.settings.spare() as usize
            ),
            Procedure::RollingUpgrade => "upgraded each node in turn".to_owned(),
            Procedure::FullUpgrade => "upgraded all nodes at once".to_owned(),
            Procedure::PartialRollback => "rolled one node back".to_owned(),
            Procedure::Rollback => "rolled each node back".to_owned(),
            _ => progress.outcome.summary.take().unwrap_or_default(),
        };
        let met = Vec::from_iter(Condition::ALL[1..].iter().filter_map(|condition| {
            let count = rounds
                .iter()
                .filter(|round| Condition::of(round) == *condition)
                .count();
            (count > 0).then(|| format!("{count} {}", condition.words()))
        }));
        words.extend((!met.is_empty()).then(|| format!(" (rounds: {})", met.join(", "))));
        words.extend(
            progress
                .outcome
                .shortfall
                .take()
                .map(|why| format!(", but {why}")),
        );
        words
    }

    /// Chooses the conditions of a procedure, and queues its first rounds.
    fn begin(&mut self, procedure: &Procedure, progress: &mut Progress<'_, '_>) {
        let is_possible = |condition: &Condition| match condition {
            Condition::Partition => progress.size.0 > 1,
            Condition::Failover => progress.has_leader && progress.has_quorums,
            _ => true,
        };
        let allowed = Condition::ALL
            .into_iter()
            .filter(|one| self.settings.allows(*one) && !self.is_prelude(procedure));
        self.conditions = allowed.filter(is_possible).collect();
        self.conditions
            .extend(self.conditions.is_empty().then_some(Condition::Nothing));
        if matches!(procedure, Procedure::Replace | Procedure::Resize) {
            // There may be no time for all of them, so the seed chooses, and the round without a fault comes last.
            self.conditions.shuffle(progress.rng);
            self.conditions
                .sort_by_key(|condition| *condition == Condition::Nothing);
        }
        self.begun = (progress.results.rounds.len(), progress.elapsed);
        self.queue = self.plan(procedure, progress).into();
    }
}

impl Source for Procedures<'_> {
    fn next(&mut self, progress: &mut Progress<'_, '_>) -> Option<Round> {
        let procedure = self.settings.procedures.get(self.at)?;
        let goes_on = match self.last.take() {
            Some(planned) => self.learn(planned, procedure, progress),
            None => {
                self.begin(procedure, progress);
                true
            }
        };
        let done = progress.results.rounds.len() - self.begun.0;
        self.last = self
            .queue
            .pop_front()
            .or_else(|| self.repeat(procedure, done, progress).filter(|_| goes_on));
        if self.last.is_some() {
            return self.last.clone();
        }
        if *procedure == Procedure::Actions && !self.is_prelude(procedure) {
            progress.cover(Moment::InsideProcedure.of_points());
        }
        let summary = self.summary(procedure, progress);
        progress.results.proved.push(summary);
        self.at += 1;
        self.next(progress)
    }

    fn conclude(
        &self,
        progress: &mut Progress<'_, '_>,
        has_finished: bool,
    ) -> Result<String, String> {
        if !has_finished {
            progress.note_unfinished(self.settings);
        }
        Ok(progress.results.proved.join("; "))
    }

    fn survey(&self) -> Duration {
        SURVEY
    }

    fn mostly_waits(&self) -> bool {
        matches!(
            self.settings.procedures[..],
            [Procedure::Replace | Procedure::Resize]
        )
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand::rngs::ChaCha8Rng;

    use super::*;
    use crate::nemesis::rounds::points::Aim;
    use crate::nemesis::rounds::settings;

    /// The rounds of a cluster of three, each of which takes ten seconds and goes as planned.
    fn played(procedure: Procedure, seed: u64) -> Vec<Round> {
        let settings = Rounds {
            source: settings::Source::Procedures,
            procedures: vec![procedure],
            ..Rounds::default()
        };
        let mut progress = Progress {
            elapsed: Duration::ZERO,
            left: Duration::MAX,
            is_ending: false,
            size: (3, 3),
            has_all_members: true,
            has_leader: true,
            has_quorums: true,
            has_coordinator: false,
            has_large_values: false,
            actions: vec![("compact".to_owned(), false)],
            outcome: &mut Default::default(),
            aim: &mut Aim::new(&settings),
            rng: &mut ChaCha8Rng::seed_from_u64(seed),
            tally: &mut Default::default(),
            results: &mut Default::default(),
        };
        let mut source = Procedures::new(&settings);
        while let Some(round) = source.next(&mut progress) {
            progress.results.rounds.push(round);
            progress.elapsed += Duration::from_secs(10);
        }
        progress.results.rounds.clone()
    }

    #[test]
    fn every_procedure_meets_every_condition_and_the_seed_orders_those_of_a_replacement() {
        for procedure in [
            Procedure::Actions,
            Procedure::Backup,
            Procedure::Promotion,
            Procedure::Replace,
        ] {
            let met = Vec::from_iter(played(procedure, 1).iter().map(Condition::of));
            assert!(
                Condition::ALL.iter().all(|one| met.contains(one)),
                "{met:?}"
            );
        }
        let firsts =
            Vec::from_iter((0..30).map(|seed| Condition::of(&played(Procedure::Replace, seed)[0])));
        assert_eq!(
            Condition::ALL.map(|one| firsts.contains(&one)),
            [false, true, true, true, true]
        );
    }
}
