//! The rules that a run must meet before any of its claims is held.

#[cfg(test)]
mod tests;

use checkers::Budget;

use super::facts::Facts;
use crate::nemesis::witness::Seen;
use crate::systems::error::ErrorKind;
use crate::trial::claim::Claim;

/// Why the result of a run is not to be trusted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Doubt {
    pub cause: Cause,
    pub severity: Severity,
    /// For a reader. Nothing is decided by it.
    pub why: String,
}

/// The name of the rule that a run did not meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    HarnessFailed,
    EndedEarly,
    Untested,
    FaultWithoutEffect,
    UnfeltPartition,
    ShortFault,
    UnfiredTrigger,
    Unanswered,
    TooSlow,
    FailingLoad,
    TooFewWrites,
    NothingAtStake,
    IdleShard,
    IdleGenerator,
    Unsettled,
    ReplicasDiffer,
    SurvivalUnchecked,
    Unserved,
    MissedSituation,
}

impl Cause {
    /// Whether the trial's fault or situation did not occur as it should.
    pub(super) fn is_missed_fault(self) -> bool {
        matches!(
            self,
            Self::NothingAtStake | Self::IdleShard | Self::MissedSituation
        ) || RULES
            .iter()
            .any(|rule| (rule.0, rule.1) == (self, Topic::Faults))
    }

    /// Whether a claim depends on the evidence that is missing.
    pub(crate) fn touches(self, claim: &str) -> bool {
        let is = |claims: &[Claim]| claims.iter().any(|one| one.as_str() == claim);
        match self {
            Self::Unsettled => !is(&[Claim::NO_CRASH, Claim::FAILS_OVER]),
            // These are about what clients saw, whatever the replicas hold in the end.
            Self::ReplicasDiffer => {
                !(Claim::is_of_every_run(claim)
                    || is(&Claim::OF_FRESH_READS)
                    || checkers::Level::find(claim).is_some())
            }
            _ => true,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Severity {
    /// The harness, a host or a fault failed.
    NotValid,
    /// What was recorded can refute a claim, but it cannot support one.
    Partial,
    /// The same, because the run was ended early.
    CutShort,
}

/// What a rule is about.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Topic {
    Run,
    Faults,
    Load,
    Ending,
}

/// The function says why a run does not meet the rule.
type Rule = (Cause, Topic, Severity, fn(&Facts<'_>) -> Option<String>);

/// The first that a run does not meet is the reason in its verdict.
#[rustfmt::skip]
const RULES: &[Rule] = &[
    (Cause::HarnessFailed,      Topic::Run,    Severity::NotValid, harness_failed),
    (Cause::EndedEarly,         Topic::Run,    Severity::CutShort, |facts| facts.cut_short()),
    (Cause::Untested,           Topic::Run,    Severity::Partial,  untested),
    (Cause::FaultWithoutEffect, Topic::Faults, Severity::NotValid, |facts| facts.run.fault_without_effect(facts.awaits_impossible())),
    (Cause::UnfeltPartition,    Topic::Faults, Severity::NotValid, unfelt_partition),
    (Cause::ShortFault,         Topic::Faults, Severity::Partial,  |facts| facts.run.short_fault().or_else(|| facts.run.cancelled_fault())),
    (Cause::UnfiredTrigger,     Topic::Faults, Severity::Partial,  unfired_trigger),
    (Cause::Unanswered,         Topic::Load,   Severity::Partial,  |facts| facts.run.unanswered()),
    (Cause::TooSlow,            Topic::Load,   Severity::Partial,  too_slow),
    (Cause::FailingLoad,        Topic::Load,   Severity::Partial,  |facts| facts.load.failing()),
    (Cause::TooFewWrites,       Topic::Load,   Severity::Partial,  too_few_writes),
    (Cause::NothingAtStake,     Topic::Run,    Severity::Partial,  |facts| facts.run.nothing_at_stake()),
    (Cause::IdleShard,          Topic::Load,   Severity::Partial,  |facts| facts.run.idle_shard()),
    (Cause::IdleGenerator,      Topic::Run,    Severity::Partial,  super::own::idle_generator),
    (Cause::Unsettled,          Topic::Ending, Severity::Partial,  |facts| facts.ending.unsettled()),
    (Cause::ReplicasDiffer,     Topic::Ending, Severity::Partial,  replicas_differ),
    (Cause::SurvivalUnchecked,  Topic::Run,    Severity::Partial,  survival_unchecked),
    (Cause::Unserved,           Topic::Run,    Severity::Partial,  unserved),
    (Cause::MissedSituation,    Topic::Run,    Severity::Partial,  missed_situation),
];

fn harness_failed(facts: &Facts<'_>) -> Option<String> {
    let recorded = || facts.calls.nemesis().iter().find_map(|op| op.error.clone());
    facts.trouble.clone().or_else(recorded)
}

/// A fault says why it could not test what it should.
fn untested(facts: &Facts<'_>) -> Option<String> {
    let mut entries = facts.calls.nemesis().iter();
    let said = entries.find_map(|op| op.value.get("untested")?.as_str());
    let tally = facts.seen().and_then(|seen| seen.at_points.as_ref());
    let no_files = tally.filter(|tally| tally.coverage.saw_no_files() && facts.plan.has_rounds() && !facts.plan.runs_procedures()).map(
        |_| "no server was seen to change a file; if it has none, write promises.in-memory = true",
    );
    let is_abandoned = |(_, error)| ErrorKind::parse(error) == ErrorKind::Abandoned;
    let too_fast = (facts.plan.load.abandon_percent > 0 && !facts.calls.errors().any(is_abandoned))
        .then_some("no client hung up before the response to its write");
    // A standard trial does not apply to such a system.
    let no_cut = tally
        .filter(|tally| tally.coverage.elections == Some(0) && !facts.plan.policy().is_chosen());
    said.or(no_cut.map(|_| super::gaps::NO_CUT))
        .or(no_files)
        .or(too_fast)
        .map(str::to_owned)
        .or_else(|| super::procedures::untested(facts))
        .or_else(|| tally?.untested.clone())
        .or_else(|| facts.plan.differences(true).next())
}

fn unfelt_partition(facts: &Facts<'_>) -> Option<String> {
    facts.run.unfelt_partition(&facts.seen()?.dropped_by_fault)
}

fn unfired_trigger(facts: &Facts<'_>) -> Option<String> {
    facts.run.unfired().filter(|_| !facts.awaits_impossible())
}

fn too_few_writes(facts: &Facts<'_>) -> Option<String> {
    facts.load.too_few_writes(facts.plan.policy().is_of_set)
}

fn too_slow(facts: &Facts<'_>) -> Option<String> {
    let why = facts.load.failing().or_else(|| facts.load.unsent());
    if facts.load.is_contended() {
        return why.or_else(|| too_few_writes(facts));
    }
    let error = ErrorKind::parse(&facts.load.most_frequent_error()?);
    why.filter(|_| error.is_slowness())
}

fn replicas_differ(facts: &Facts<'_>) -> Option<String> {
    (facts.ending.differ && !facts.plan.may_differ())
        .then(|| facts.ending.unequal(facts.plan.system.is_promoted()))
}

/// Why `no-crash` or `recovers` has no verdict.
fn survival_unchecked(facts: &Facts<'_>) -> Option<String> {
    facts.observed?;
    let mut claims = Claim::OF_EVERY_RUN.into_iter();
    claims.find_map(|claim| claim.judge().judge(facts.calls, &Budget::unlimited()).why)
}

fn unserved(facts: &Facts<'_>) -> Option<String> {
    let lapse = facts.observed?.unserved.as_ref()?;
    Some(format!(
        "even before any fault {lapse}, so its recovery cannot be checked; see its log, and {}",
        facts.ending.more_time()
    ))
}

fn missed_situation(facts: &Facts<'_>) -> Option<String> {
    let one = facts.situations.as_ref()?.first_missed(&facts.plan.reach)?;
    Some(format!(
        "it did not reach the situation {}; {}",
        one.situation, one.detail
    ))
}

/// The doubts about a run, and the notes on it.
pub(super) fn apply(facts: &Facts<'_>) -> (Vec<Doubt>, Vec<String>) {
    let unmet = Vec::from_iter(RULES.iter().filter_map(|&(cause, topic, severity, rule)| {
        let why = rule(facts)?;
        Some((
            topic,
            Doubt {
                cause,
                severity,
                why,
            },
        ))
    }));
    let notes = notes(facts, &unmet);
    let doubts = unmet
        .into_iter()
        .filter_map(|(topic, doubt)| weighed(facts, topic, doubt));
    (doubts.collect(), notes)
}

/// What an unmet rule means for a run of this purpose.
fn weighed(facts: &Facts<'_>, topic: Topic, mut doubt: Doubt) -> Option<Doubt> {
    let has_lost = || checkers::loss::ledger(facts.calls).lost().len() > 0;
    match topic {
        Topic::Faults if facts.has_enough_faults() => return None,
        // Nothing has failed: schism's own trial did not fit the system.
        Topic::Faults if facts.plan.policy().is_of_set => doubt.severity = Severity::Partial,
        // A drill's loss shows that something happened, even if no server says so.
        Topic::Faults if facts.plan.policy().measures_failover && has_lost() => {
            doubt.severity = Severity::Partial
        }
        Topic::Load => doubt.why = facts.load.with_error(&doubt.why),
        Topic::Run | Topic::Faults | Topic::Ending => {}
    }
    Some(doubt)
}

/// What a reader should know, although it changes no verdict.
fn notes(facts: &Facts<'_>, unmet: &[(Topic, Doubt)]) -> Vec<String> {
    let first = |wanted| {
        let (_, doubt) = unmet.iter().find(|(topic, _)| *topic == wanted)?;
        Some(doubt.why.clone())
    };
    let without_process = facts.seen().map(|seen| seen.without_process.join(", "));
    let uncompared = facts
        .ending
        .settling()
        .and_then(|end| end.uncompared.clone());
    let notes = [
        facts.load.note().filter(|_| first(Topic::Load).is_none()),
        without_process
            .filter(|nodes| !nodes.is_empty())
            .map(|nodes| {
                format!(
                    "no process of {nodes} was observed, so a crash with a restart would not show"
                )
            }),
        uncompared.filter(|_| first(Topic::Ending).is_none() && !facts.ending.differ),
        first(Topic::Faults).filter(|_| facts.has_enough_faults()),
        facts.run.unproven_action(),
        facts
            .observed
            .and_then(|all| all.throttled.iter().map(|(_, percent)| percent).min())
            .map(|percent| {
                format!(
                    "the servers were overloaded, so the load went down to {percent} % for a time"
                )
            }),
        (facts.observed.and_then(|all| all.unchecked.as_ref())).map(|why| {
            format!("the recovery of each node was not checked: before any fault, {why}")
        }),
    ];
    let of_faults = facts.seen().into_iter().flat_map(Seen::notes);
    let all = notes.into_iter().flatten().chain(of_faults);
    all.chain(facts.plan.differences(false)).collect()
}
