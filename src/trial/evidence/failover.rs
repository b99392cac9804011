//! Whether a run had a failover, and the claim `fails-over`.

use checkers::calls::Calls;
use checkers::faults::{Event, events_of};
use checkers::history::Value;
use checkers::{Anomaly, Report, Verdict};

use super::course::Run;
use super::facts::Facts;
use super::{Observed, Settling, situations};
use crate::systems::description::{Failover, SystemFile};
use crate::systems::notebook::Fresh;
use crate::trial::Scenario;
use crate::trial::claim::Claim;
use crate::wait::ms;

/// Fresh clients go on until a fault is healed, so their last refusal can come this long after healing began.
const HEALING_MS: u64 = 2000;

/// A time during which the leader was away, and the other nodes were a connected majority. Times are in milliseconds.
#[derive(Clone, Debug, Default)]
pub(super) struct Absence {
    pub node: String,
    /// What was done to it, such as "partitioned".
    pub how: &'static str,
    /// The event of its fault.
    pub index: usize,
    pub from: u64,
    pub to: u64,
    /// When another node first acknowledged a write of the load.
    pub written: Option<u64>,
}

#[derive(Debug)]
enum Outcome<'f> {
    InTime(u64),
    Never(&'f Fresh),
    Open,
}

impl Absence {
    /// When a fresh client wrote, and where.
    pub(super) fn freshly_written<'f>(&self, fresh: &'f [Fresh]) -> Option<&'f (u64, String)> {
        fresh
            .iter()
            .flat_map(|one| &one.written)
            .find(|(at, _)| (self.from..self.to).contains(at))
    }

    fn outcome<'f>(&self, fresh: &'f [Fresh], bound: u64) -> Outcome<'f> {
        let written = self
            .written
            .into_iter()
            .chain(self.freshly_written(fresh).map(|(at, _)| *at))
            .min();
        match written.map(|at| at.saturating_sub(self.from)) {
            Some(after) if after <= bound => Outcome::InTime(after),
            _ => fresh
                .iter()
                .find(|one| (self.from + bound..=self.to + HEALING_MS).contains(&one.refused_ms))
                .filter(|_| self.from + bound <= self.to)
                .map_or(Outcome::Open, Outcome::Never),
        }
    }

    fn anomaly(&self, fresh: &Fresh, bound: u64, promised: &str) -> Anomaly {
        let errors = Vec::from_iter(
            fresh
                .errors
                .iter()
                .map(|(node, error)| format!("{node} ({error})")),
        )
        .join(" and ");
        Anomaly {
            name: "no-failover".to_owned(),
            key: Some(Value::str(&self.node)),
            ops: vec![self.index],
            because: vec![
                format!(
                    "Failover counts as automatic, since {promised}. promises.failover and timing.failover-within change that."
                ),
                format!("Fresh clients tried {errors}."),
                format!(
                    "{} was {}, and the connected majority took no write for {} s.",
                    self.node,
                    self.how,
                    bound / 1000
                ),
            ],
            cycle: Vec::new(),
        }
    }
}

/// The leader may have changed back by the end, so every status of the run counts.
pub(super) fn occurred(facts: &Facts<'_>, events: &[Event<'_>]) -> bool {
    let plan = facts.plan;
    if plan.policy().measures_failover || plan.has_failover() {
        return true;
    }
    let database = plan.system.described().and_then(SystemFile::known_database);
    if plan.faults.is_empty() || database.is_some_and(|database| database.leaderless) {
        return false;
    }
    let has_new_leader = |end: &Settling| {
        let elected = situations::elections(events)
            .into_iter()
            .map(|(_, node)| node);
        let mut leaders = elected.chain(end.leaders.iter().map(String::as_str));
        !end.leaders_before.is_empty()
            && leaders.any(|node| end.leaders_before.iter().all(|old| old != node))
    };
    facts.ending.settling().is_some_and(has_new_leader)
        || (facts.situations.as_ref()).is_some_and(|all| all.failover_ms.is_some())
}

/// None if the claim does not apply, or the run could not tell.
pub(super) fn report(plan: &Scenario, calls: &Calls, observed: &Observed) -> Option<Report> {
    let (seen, bound) = (observed.failovers.as_ref()?, ms(plan.failover_bound()));
    let (layout, events) = (
        observed.layout.clone().unwrap_or_else(|| plan.layout()),
        events_of(calls.nemesis()),
    );
    let (_, end) = Run::new(plan, &layout, calls, &events).load_times()?;
    let course = situations::Course::new(plan, &layout, calls, &events, &observed.seen.undone, end);
    let absences = course.absences();
    let outcomes = Vec::from_iter(
        absences
            .iter()
            .map(|one| (one, one.outcome(&seen.fresh, bound))),
    );
    let times = Vec::from_iter(outcomes.iter().filter_map(|(_, outcome)| match outcome {
        Outcome::InTime(after) => Some(*after),
        Outcome::Never(_) | Outcome::Open => None,
    }));
    let has_changed = observed
        .settling
        .as_ref()
        .is_some_and(Settling::has_new_leader);
    let promised = match plan.stated_failover() {
        Some(Failover::Manual) => return None,
        Some(Failover::Automatic) => "the system file says so",
        None if has_changed || !times.is_empty() => "the leader changed in this run",
        None => seen.election.as_deref()?,
    };
    let mut report = Report::new(Claim::FAILS_OVER.checker(), Verdict::Held);
    for (absence, outcome) in outcomes {
        match outcome {
            Outcome::Never(fresh) => report
                .anomalies
                .push(absence.anomaly(fresh, bound, promised)),
            Outcome::Open if absence.to - absence.from >= bound => {
                report.verdict = Verdict::Undecided;
                report.why = Some(format!(
                    "no write succeeded in time without {}, but no fresh client tried until then",
                    absence.node
                ));
            }
            Outcome::InTime(_) | Outcome::Open => {}
        }
    }
    if !report.anomalies.is_empty() {
        (report.verdict, report.why) = (Verdict::Violated, None);
    }
    report.figure("failovers", times.len());
    report.figure("longest_ms", times.iter().copied().max().unwrap_or(0));
    (report.verdict != Verdict::Held || !times.is_empty()).then_some(report)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The majority takes writes from some second on. The load notices late or never, and fresh clients try until some second.
    #[test]
    fn every_small_schedule_agrees_with_the_truth() {
        const BOUND: u64 = 3;
        for number in 0..8_u64.pow(4) {
            let [serves, lag, tries, to] = [0, 3, 6, 9].map(|shift| number >> shift & 7);
            let mut fresh = Fresh::default();
            for second in 0..tries.min(to) {
                match second < serves {
                    true => fresh.refused_ms = second,
                    false => drop(fresh.written.get_or_insert((second, String::new()))),
                }
            }
            let absence = Absence {
                to,
                written: Some(serves + lag).filter(|at| *at < to),
                ..Absence::default()
            };
            match absence.outcome(&[fresh], BOUND) {
                Outcome::InTime(_) => assert!(serves <= BOUND, "{number}"),
                Outcome::Never(_) => assert!(serves > BOUND && tries > BOUND, "{number}"),
                Outcome::Open => assert!(tries.min(to) <= BOUND, "{number}"),
            }
        }
    }

    #[test]
    fn a_refusal_during_healing_counts_if_the_fault_lasted_for_the_bound() {
        let fresh = [Fresh {
            refused_ms: 7030,
            ..Fresh::default()
        }];
        for (to, is_never) in [(7000, true), (5900, false)] {
            let absence = Absence {
                to,
                ..Absence::default()
            };
            assert_eq!(
                matches!(absence.outcome(&fresh, 6000), Outcome::Never(_)),
                is_never
            );
        }
    }
}
