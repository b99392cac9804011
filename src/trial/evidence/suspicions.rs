//! What went wrong in a run without a proof against any claim. Each says what would settle it.

use super::Settling;
use super::facts::Facts;
use crate::trial::claim::Claim;

type Suspicion = (Claim, fn(&Facts<'_>) -> Option<String>);

const SUSPICIONS: [Suspicion; 8] = [
    (Claim::INVARIANTS, super::own::unclear_invariant),
    (Claim::RECOVERS, unrecovered),
    (Claim::RECOVERS, still_failing),
    (Claim::RECOVERS, unsettled),
    (Claim::PROCEDURES, failing_action),
    (Claim::NO_CRASH, restarted),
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

fn unsettled(facts: &Facts<'_>) -> Option<String> {
    facts.ending.settling()?.awaited.as_ref()?;
    facts.ending.unsettled()
}

fn failing_action(facts: &Facts<'_>) -> Option<String> {
    let action = facts.observed?.writes.as_ref()?.action.as_ref()?;
    let is_reported = action.is_proven() || super::procedures::untested(facts).is_some();
    (!is_reported)
        .then(|| format!("{action}; the trial actions shows whether it works before a crash"))
}

fn restarted(facts: &Facts<'_>) -> Option<String> {
    let nodes = Some(&facts.seen()?.restarted).filter(|nodes| !nodes.is_empty())?;
    Some(format!(
        "the server of {} ended, and its command started another; if it does so by design, write process.may-restart = true",
        Vec::from_iter(nodes.iter().cloned()).join(", ")
    ))
}

fn still_failing(facts: &Facts<'_>) -> Option<String> {
    let why = facts.load.still_failing(facts.plan.time_to_resume()?)?;
    Some(format!("{why}; {}", facts.ending.more_time()))
}

fn no_failover(facts: &Facts<'_>) -> Option<String> {
    facts.situations.as_ref()?.no_failover_ms?;
    let is_elected = facts
        .ending
        .settling()
        .is_some_and(Settling::has_new_leader);
    let advice = match is_elected {
        true => {
            "the leader did change, so this may be a stall; write promises.failover = \"automatic\" if it must fail over"
        }
        false => {
            "no node took over from the leader; write promises.failover = \"manual\" if none should, or else \"automatic\""
        }
    };
    (facts.plan.policy().is_of_set && facts.plan.stated_failover().is_none())
        .then(|| advice.to_owned())
}

fn no_second_failover(facts: &Facts<'_>) -> Option<String> {
    facts.situations.as_ref()?.no_second_failover.then(|| {
        "after one failover, no node took over from the next leader; if the system \
         need not fail over twice, write promises.except-after.fails-over = \"failover\""
            .to_owned()
    })
}
