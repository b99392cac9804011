//! The trials of the self-test: one for every deliberate bug, which must be found, and its twin
//! without the bug, which must not be accused.

use checkers::Verdict;
use checkers::history::{Kind, Process};
use fixtures::bugs::{Bug, Bugs};
use fixtures::config::Replication;

use crate::report::verdict::Status;
use crate::run::simulate::{self, in_memory};
use crate::trial::Scenario;
use crate::trial::catalog::built_in;
use crate::trial::claim::{Claim, Expected};
use crate::trial::scenario::Subject;

/// Of a hundred seeds, a bug must be found with so many.
pub(crate) const PERCENT: usize = 95;

/// A trial of nodes with a bug.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct BugTrial {
    /// The bug.
    pub bug: Bug,
    /// The claim that it breaks.
    pub claim: Claim,
    /// The trial.
    pub plan: Scenario,
    /// The same trial without the bug: the claim holds.
    pub twin: Scenario,
}

/// The files of `trials/bugs`, by name.
pub(crate) fn trials() -> Vec<BugTrial> {
    let trials = built_in("bugs/").into_iter().map(|trial| {
        let plan = trial.plan;
        let mut twin = plan.clone();
        let bugs = std::mem::take(bugs_of(&mut twin));
        let bug = bugs.into_iter().next().expect("it has a bug");
        let claim = *plan.expect.keys().next().expect("it has a claim");
        twin.expect.insert(claim, Expected::Held);
        BugTrial {
            bug,
            claim,
            plan,
            twin,
        }
    });
    trials.collect()
}

fn bugs_of(plan: &mut Scenario) -> &mut Bugs {
    match &mut plan.system {
        Subject::Reference(Replication::Raft(mode)) => &mut mode.bugs,
        Subject::Reference(Replication::MultiLeader(mode)) => &mut mode.bugs,
        Subject::Reference(Replication::Leaderless(mode)) => &mut mode.bugs,
        Subject::Reference(Replication::LeaderFollower(mode)) => &mut mode.bugs,
        Subject::Described(_) => unreachable!("only reference nodes have deliberate bugs"),
    }
}

/// What a run shows about one claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClaimResult {
    /// The verdict; undecided if the run is not valid.
    pub verdict: Verdict,
    /// Why the run is not valid.
    pub trouble: Option<String>,
    /// The name of the first contradiction.
    pub anomaly: Option<String>,
    /// How many operations clients had begun when it was complete, without the final reads.
    pub after: Option<usize>,
    /// How many operations clients began in all.
    pub operations: usize,
}

/// Simulates a trial and judges one claim.
pub(crate) fn judge_claim(plan: &Scenario, claim: Claim) -> ClaimResult {
    let recorded = in_memory(plan);
    let calls = recorded.ops().into_iter().filter(|op| {
        let is_load = !op.f.as_str().starts_with("final-read");
        op.kind == Kind::Invoke && op.process != Process::Nemesis && is_load
    });
    let begun: Vec<usize> = calls.map(|op| op.index).collect();
    let verdict = simulate::verdict(plan, recorded);
    let findings = verdict
        .findings
        .iter()
        .filter(|finding| finding.claim == claim);
    let ends = findings.filter_map(|finding| Some((*finding.ops.iter().max()?, finding)));
    let first = ends.min_by_key(|(end, _)| *end);
    let is_valid = verdict.status != Status::NotValid;
    ClaimResult {
        verdict: verdict
            .claim(claim)
            .map_or(Verdict::Undecided, |claim| claim.verdict),
        trouble: verdict.why.clone().filter(|_| !is_valid),
        anomaly: first.map(|(_, finding)| finding.anomaly.clone()),
        after: first.map(|(end, _)| begun.partition_point(|index| *index <= end)),
        operations: begun.len(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bug_has_a_trial_of_its_name() {
        let trials = trials();
        for &bug in Bug::ALL {
            assert!(trials.iter().any(|trial| trial.bug == bug), "{bug}");
        }
        for trial in trials {
            let name = &trial.plan.name;
            assert!(name.starts_with(trial.bug.name()), "{name}");
            assert_eq!(trial.plan.expect.len(), 1, "{name}");
            assert_eq!(trial.plan.expect[&trial.claim], Expected::Violated);
            assert_eq!(bugs_of(&mut trial.twin.clone()).len(), 0);
        }
    }
}
