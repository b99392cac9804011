//! What went wrong in a run without a proof against any claim. Each says what would settle it.

use super::facts::Facts;
use crate::trial::claim::Claim;

type Suspicion = (Claim, fn(&Facts<'_>) -> Option<String>);

const SUSPICIONS: [Suspicion; 5] = [
    (Claim::INVARIANTS, super::own::unclear_invariant),
    (Claim::RECOVERS, unrecovered),
    (Claim::RECOVERS, still_failing),
    (Claim::FAILS_OVER, no_failover),
    (Claim::FAILS_OVER, no_second_failover),
];

pub(super) fn of(facts: &Facts<'_>) -> Vec<(Claim, String)> {
    let is_whole = facts.plan.system.described().is_some() && facts.run.cut_short().is_none();
    let all = SUSPICIONS.iter().filter(|_| is_whole);
    Vec::from_iter(all.filter_map(|(claim, find)| Some((*claim, find(facts)?))))
}

fn unrecovered(facts: &Facts<'_>) -> Option<String> {
    facts.ending.unrecovered().and(facts.ending.unsettled())
}

fn still_failing(facts: &Facts<'_>) -> Option<String> {
    let why = facts.load.still_failing(facts.plan.time_to_resume()?)?;
    Some(format!("{why}; {}", facts.ending.more_time()))
}

fn no_failover(facts: &Facts<'_>) -> Option<String> {
    facts.situations.as_ref()?.no_failover_ms?;
    (facts.plan.policy().is_of_set && facts.plan.stated_failover().is_none()).then(|| {
        "no node took over from the leader; write explore.failover = \"manual\" if none should, \
         or else \"automatic\""
            .to_owned()
    })
}

fn no_second_failover(facts: &Facts<'_>) -> Option<String> {
    facts.situations.as_ref()?.no_second_failover.then(|| {
        "no second failover followed the first; if none need, write \
         explore.except-after.fails-over = \"failover\""
            .to_owned()
    })
}
