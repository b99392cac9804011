//! Chooses the claims of a run, checks them, and amends the reports by what only the run knows.

use std::time::Duration;

use checkers::calls::Calls;
use checkers::compose::side_by_side;
use checkers::history::{History, Nanos, Op};
use checkers::history::{Process, Value};
use checkers::queue::Redelivering;
use checkers::{Availability, Budget, Checker, Report, Verdict};

use super::{Observed, Pending, Settling, audit, eviction, shards};
use crate::trial::Scenario;
use crate::trial::claim::{Claim, Expected};

struct Checked<'a> {
    plan: &'a Scenario,
    calls: &'a Calls,
    observed: Option<Observed>,
}

/// Each gets the reports on all claims.
const AMENDMENTS: [fn(&Checked<'_>, &mut [Report]); 7] = [
    lost_appends,
    redelivered_messages,
    uncompared_replicas,
    equal_states,
    worst_shard,
    evicted_keys,
    pending_work,
];

impl Scenario {
    /// Checks the history of a run for the claims of its workload, those that it expects, and those
    /// of every run.
    pub(crate) fn check(&self, calls: &Calls, budget: &Budget) -> Vec<Report> {
        if self.load.beside.is_empty() {
            return self.check_workload(calls, budget);
        }
        let (all, mut reports) = (events(calls), Vec::<Report>::new());
        for (at, plan) in self.each_workload().iter().enumerate() {
            let is_own = |op: &&Op| {
                op.process == Process::Nemesis
                    || self.load.owner(op.f.as_str(), op.key.as_ref()) == at
            };
            let Ok(own) = History::new(all.iter().filter(is_own).cloned().collect()) else {
                return self.check_workload(calls, budget);
            };
            let checkers = plan.checkers(true);
            let is_of_workload = |report: &Report| {
                at == 0
                    || report.checker != Availability.name()
                        && Claim::of_checker(&report.checker)
                            .is_some_and(|claim| checkers.contains(&claim.checker()))
            };
            for report in plan
                .check_workload(&Calls::of(&own), budget)
                .into_iter()
                .filter(is_of_workload)
            {
                match reports
                    .iter_mut()
                    .find(|other| other.checker == report.checker)
                {
                    Some(other) => merge(other, report),
                    None => reports.push(report),
                }
            }
        }
        reports
    }

    fn check_workload(&self, calls: &Calls, budget: &Budget) -> Vec<Report> {
        let mut ops = if self.has_late_effects() {
            events(calls)
        } else {
            return self.check_calls(calls, budget);
        };
        ops.iter_mut().for_each(crate::trial::jobs::forget_repeats);
        let mut reports = self.check_calls(
            History::new(ops)
                .map(|history| Calls::of(&history))
                .as_ref()
                .unwrap_or(calls),
            budget,
        );
        // Its reads are late by design.
        reports.retain(|report| {
            Claim::of_checker(&report.checker).is_none_or(|claim| {
                self.expect.contains_key(&claim)
                    || !Claim::OF_FRESH_READS.contains(&claim) && claim.checker() != "set-full"
            })
        });
        for report in &mut reports {
            if let Some(claim) = Claim::of_checker(&report.checker)
                .filter(|claim| claim.checker() == crate::trial::jobs::RUNS_ONCE)
            {
                *report = claim.judge().judge(calls, budget);
            }
        }
        reports
    }

    fn check_calls(&self, calls: &Calls, budget: &Budget) -> Vec<Report> {
        let run = Checked {
            plan: self,
            calls,
            observed: Observed::of(calls),
        };
        let is_expected = self.expect.contains_key(&Claim::CONVERGENCE);
        // It comes first, since a search can spend the whole budget.
        let convergence = (is_expected || run.must_converge())
            .then(|| Claim::CONVERGENCE.judge().judge(calls, budget));
        let mut reports = run.of_workload(budget);
        let is_new =
            |claim: &Claim, reports: &[Report]| !reports.iter().any(|report| is_on(report, *claim));
        let mut expected = Vec::from_iter(self.expect.keys().copied());
        expected.retain(|claim| *claim != Claim::CONVERGENCE && is_new(claim, &reports));
        let others = side_by_side(&Claim::judges(&expected), calls, budget);
        reports.extend(others.into_iter().flat_map(Report::flatten));
        let mut convergence = convergence.filter(|_| is_new(&Claim::CONVERGENCE, &reports));
        reports.extend(convergence.take_if(|_| is_expected));
        for claim in run.survival_claims() {
            if is_new(&claim, &reports) {
                reports.push(claim.judge().judge(calls, budget));
            }
        }
        if let Some(failover) = run
            .observed
            .as_ref()
            .and_then(|observed| super::failover::report(self, calls, observed))
        {
            reports.retain(|report| !is_on(report, Claim::FAILS_OVER));
            reports.push(failover);
        }
        for own in run
            .observed
            .iter()
            .flat_map(|observed| super::own::reports(self, calls, observed))
        {
            reports.retain(|report| report.checker != own.checker);
            reports.push(own);
        }
        let is_unasked = convergence.is_some();
        reports.extend(convergence);
        for amend in AMENDMENTS {
            amend(&run, &mut reports);
        }
        // Convergence that nobody asked for is reported only if it is decided.
        reports.pop_if(|report| is_unasked && report.verdict == Verdict::Undecided);
        for (claim, anomaly) in run
            .observed
            .iter()
            .flat_map(|observed| audit::violations(self, calls, observed))
        {
            reports.retain(|report| !is_on(report, claim) || report.verdict == Verdict::Violated);
            if is_new(&claim, &reports) {
                reports.push(super::own::report(claim, vec![anomaly], None));
            }
        }
        reports
    }

    /// The reports on these claims alone, with the settings that they have in the run.
    pub(crate) fn check_only(
        &self,
        claims: &[Claim],
        calls: &Calls,
        budget: &Budget,
    ) -> Vec<Report> {
        let mut plan = self.clone();
        plan.expect
            .extend(claims.iter().map(|claim| (*claim, Expected::Any)));
        let mut reports = plan.check(calls, budget);
        reports.retain(|report| claims.iter().any(|claim| is_on(report, *claim)));
        reports
    }

    /// Whether the history before that time violates a claim.
    pub(crate) fn violates_by(&self, calls: &Calls, claim: &str, time: Nanos) -> bool {
        self.violates_among(calls, claim, |op| op.time < time)
    }

    /// Whether these events of the history violate a claim by themselves.
    pub(crate) fn violates_among(
        &self,
        calls: &Calls,
        claim: &str,
        counts: impl Fn(&Op) -> bool,
    ) -> bool {
        let mut ops = events(calls);
        ops.retain(counts);
        (0..).zip(&mut ops).for_each(|(index, op)| op.index = index);
        let (Ok(history), Ok(claim)) = (History::new(ops), claim.parse()) else {
            return true;
        };
        let reports = Budget::unlimited().run_for(Duration::from_secs(20), |budget| {
            self.check(&Calls::of(&history), budget)
        });
        reports
            .iter()
            .any(|report| is_on(report, claim) && report.verdict == Verdict::Violated)
    }
}

/// Two workloads have checked one claim. It gets the worse verdict.
fn merge(report: &mut Report, mut other: Report) {
    if report.verdict != Verdict::Violated && other.verdict != Verdict::Held {
        std::mem::swap(report, &mut other);
    }
    other
        .anomalies
        .retain(|one| !report.anomalies.contains(one));
    report.anomalies.append(&mut other.anomalies);
    for name in ["acknowledged", "lost"] {
        if let (Some(Value::Int(sum)), Some(Value::Int(more))) =
            (report.figures.get_mut(name), other.figures.get(name))
        {
            *sum += more;
        }
    }
}

fn events(calls: &Calls) -> Vec<Op> {
    let all = (0..).take(calls.len()).map(|call| calls.ops(call));
    let mut ops = Vec::from_iter(
        all.flat_map(|(invocation, completion)| [Some(invocation), completion])
            .flatten(),
    );
    ops.extend_from_slice(calls.nemesis());
    ops.sort_by_key(|op| op.index);
    ops
}

impl Checked<'_> {
    fn end(&self) -> Option<&Settling> {
        self.observed.as_ref()?.settling.as_ref()
    }

    /// Whether the cluster came to rest, and its replicas should be equal then.
    fn should_be_equal(&self) -> bool {
        self.end()
            .is_some_and(|end| end.stable && end.rivals(&end.leaders).is_empty())
            && !self.plan.has_failover()
            && !self.plan.may_differ()
    }

    /// Where no operator steps in, replicas that stay apart are the system's fault.
    fn must_converge(&self) -> bool {
        self.should_be_equal() && self.plan.system.is(|system| system.steps.promote.is_none())
    }

    fn survival_claims(&self) -> impl Iterator<Item = Claim> {
        // A failover may end any node.
        Claim::OF_EVERY_RUN.into_iter().filter(|claim| {
            self.observed.is_some() && !(self.plan.has_failover() && *claim == Claim::NO_CRASH)
        })
    }

    fn of_workload(&self, budget: &Budget) -> Vec<Report> {
        let checker = self.plan.load.build().checker;
        let mut reports = checker.judge(self.calls, budget).flatten();
        if reports
            .iter()
            .all(|report| report.checker != Availability.name())
        {
            reports.push(Availability.judge(self.calls, budget));
        }
        if self.plan.policy().measures_failover {
            // An operator asks about loss. A read of a write that is rolled back later is no failure.
            reports.retain(|report| !is_on(report, Claim::LINEARIZABLE));
        }
        reports
    }
}

fn is_on(report: &Report, claim: Claim) -> bool {
    report.checker == claim.reported_as()
}

fn convergence(reports: &mut [Report]) -> Option<&mut Report> {
    reports
        .iter_mut()
        .find(|report| is_on(report, Claim::CONVERGENCE))
}

/// Reads that another node may have served agree whatever the replicas hold.
fn uncompared_replicas(run: &Checked<'_>, reports: &mut [Report]) {
    if let Some(why) = run.end().and_then(|end| end.uncompared.as_deref())
        && let Some(report) = convergence(reports)
        && report.verdict != Verdict::Violated
    {
        *report = Report::undecided(&report.checker, why);
    }
}

/// Where no final read names a node, the step `state` compares the replicas. States that differ leave every claim undecided.
fn equal_states(run: &Checked<'_>, reports: &mut [Report]) {
    if run.should_be_equal()
        && run.end().is_some_and(|end| end.uncompared.is_none())
        && run
            .plan
            .system
            .is(|system| system.client.forwards && system.steps.state.is_some())
        && let Some(report) = convergence(reports)
        && report.verdict == Verdict::Undecided
    {
        *report = Report::new(&report.checker, Verdict::Held);
        report.figure("replica_states", run.plan.data_count());
    }
}

fn redelivered_messages(run: &Checked<'_>, reports: &mut [Report]) {
    if run.plan.system.is(|system| system.client.acknowledges())
        && let Some(report) = reports
            .iter_mut()
            .find(|report| report.checker == Redelivering.name())
    {
        *report = Redelivering.judge(run.calls, &Budget::unlimited());
    }
}

fn lost_appends(run: &Checked<'_>, reports: &mut [Report]) {
    if run.plan.checks_lost_appends()
        && let Some(report) = reports
            .iter_mut()
            .find(|report| is_on(report, Claim::NO_LOST_WRITES))
    {
        *report = audit::lost_appends(run.calls, &events(run.calls));
    }
}

/// A write that is on its way is not lost, and replicas that catch up have not diverged. What the load itself has shown stands.
fn pending_work(run: &Checked<'_>, reports: &mut [Report]) {
    let Some((
        Settling {
            pending: Some(pending),
            awaited,
            ..
        },
        phase,
    )) = run.end().zip(audit::final_phase(run.calls))
    else {
        return;
    };
    for report in reports
        .iter_mut()
        .filter(|report| report.verdict == Verdict::Violated)
    {
        let Some(claim) = Claim::of_checker(&report.checker) else {
            continue;
        };
        let stands = Claim::is_of_every_run(claim.checker())
            || Claim::is_own(claim.checker())
            || Claim::OF_FRESH_READS.contains(&claim)
            || (claim, *pending) == (Claim::CONVERGENCE, Pending::Effects)
            || run
                .plan
                .violates_by(run.calls, &claim.to_string(), phase.time);
        if !stands {
            *report = Report::undecided(
                &report.checker,
                awaited
                    .as_deref()
                    .unwrap_or("the replicas had no time to catch up"),
            );
        }
    }
}

fn worst_shard(run: &Checked<'_>, reports: &mut [Report]) {
    if let Some(layout) = run.observed.as_ref().and_then(|all| all.layout.as_ref()) {
        shards::worst_availability(layout, run.calls, reports);
    }
}

/// Evictions can explain missing data, but no crash and no outage.
fn evicted_keys(run: &Checked<'_>, reports: &mut [Report]) {
    let Some(why) = eviction::doubt(run.calls) else {
        return;
    };
    for report in reports {
        if report.verdict == Verdict::Violated && !Claim::is_of_every_run(&report.checker) {
            *report = Report::undecided(&report.checker, &why);
        }
    }
}

#[cfg(test)]
mod tests {
    use checkers::history::{Kind, notation};

    use super::*;

    /// A register of etcd with 40 clients. Its refused compare-and-sets take the search minutes.
    const HARD: &str = "47:w2700 56:w2703 40:w2707 50:w2710 47:ok 47:c2700,2718 20:w2719 24:w2720 30:w2721 45:w2726 14:w2729 48:w2731 \
        59:c2700,2732 43:c2700,2733 36:w2739 16:w2741 32:w2742 38:w2743 38:ok 18:c2743,2745 28:c2743,2747 24:ok \
        24:c2720,2749 48:ok 36:ok 59:fail 50:ok 56:ok 40:ok 16:ok 56:w2756 40:c2741,2757 57:w2758 50:w2759 58:w2761 \
        59:c2741,2762 20:ok 30:ok 47:fail 45:ok 43:fail 14:ok 45:c2729,2764 2:c2729,2766 46:c2729,2773 8:c2729,2779 \
        54:w2781 32:ok 50:ok 50:w2785 42:w2786 2:fail 2:w2787 46:fail 24:fail 45:fail 59:fail 43:w2788 12:c2759,2790 \
        48:w2792 45:w2793 24:w2798 26:w2800 47:w2801 56:ok 49:w2802 32:w2804 58:ok 58:w2805 55:w2807 8:fail 8:w2809 \
        36:c2761,2812 51:w2814 28:fail 28:w2815 16:w2816 4:w2817 57:ok 2:ok 2:w2819 40:fail 40:w2820 18:ok 34:w2823 \
        42:ok 49:ok 48:ok 24:ok 45:ok 43:ok 12:fail 50:ok 54:ok 22:w2824 41:w2827 30:w2829 50:c2781,2833 45:w2834 \
        44:w2836 48:w2838 38:w2841 26:ok 55:ok 47:ok 8:ok 28:ok 51:ok 58:ok 32:ok 40:ok 16:ok 36:fail 4:ok 34:ok 2:ok \
        45:ok 48:ok 41:ok 22:ok 30:ok 44:ok 50:fail 38:ok 28:r 28:ok=2841";

    #[test]
    fn a_search_that_spends_the_budget_does_not_hide_replicas_that_differ() {
        let mut ops = notation::ops(&format!(
            "{HARD} 1:w1@y 1:ok@y 1:w2@y 1:ok@y 1:fr@y%n1 1:ok=2@y%n1 1:fr@y%n2 1:ok=1@y%n2"
        ));
        for op in ops.iter_mut().filter(|op| op.kind == Kind::Fail) {
            op.error = Some("mismatch".into());
        }
        let trial = "name = 't'\nsystem = 'etcd'\nload = { workload = 'register', cas-percent = 30 }\nexpect.convergence = 'held'";
        let plan = Scenario::parse(trial, std::path::Path::new("t")).unwrap();
        let (calls, budget) = (Calls::of(&History::new(ops).unwrap()), Budget::unlimited());
        let reports = budget.run_for(Duration::from_secs(3), |budget| plan.check(&calls, budget));
        let convergence = reports
            .iter()
            .find(|report| report.checker == "convergence");
        assert_eq!(convergence.unwrap().verdict, Verdict::Violated);
    }

    #[test]
    fn reports_are_amended_by_what_the_run_observed() {
        use Verdict::{Held, Undecided, Violated};
        const LOST: &str = "0:a1 0:ok 9:frs%n1 9:ok=[]%n1";
        const EQUAL: &str = "0:a1 0:ok 9:frs%n1 9:ok=[1]%n1 9:frs%n2 9:ok=[1]%n2";
        const UNEQUAL: &str = "0:a1 0:ok 9:frs%n1 9:ok=[1]%n1 9:frs%n2 9:ok=[]%n2";
        const FORWARDED: &str = "0:a1 0:ok 9:frs 9:ok=[1]";
        const STABLE: &str = r#"{"settling": {"stable": true}}"#;
        const UNCOMPARED: &str = r#"{"settling": {"stable": true, "uncompared": "why"}}"#;
        const EVICTED: &str =
            r#"{"seen": {"durability": {"evicted": 1}}, "writes": {"attempts": 9}}"#;
        const UNEQUAL_STATES: &str =
            r#"{"settling": {"divergence": {"states": [["n1", "7 a"], ["n2", "7 b"]]}}}"#;
        for (history, observed, claim, verdict) in [
            (EQUAL, UNEQUAL_STATES, "convergence", Violated),
            (EQUAL, STABLE, "convergence", Held),
            (EQUAL, UNCOMPARED, "convergence", Undecided),
            (UNEQUAL, UNCOMPARED, "convergence", Violated),
            (FORWARDED, STABLE, "convergence", Held),
            (FORWARDED, "{}", "convergence", Undecided),
            (LOST, STABLE, "no-lost-writes", Violated),
            (LOST, EVICTED, "no-lost-writes", Undecided),
            (LOST, EVICTED, "recovers", Violated),
        ] {
            // The workload checks none of these claims itself.
            let trial = "name = 't'\nsystem = 'etcd'";
            let mut plan = Scenario::parse(trial, std::path::Path::new("t")).unwrap();
            plan.load.workload = "unique-ids".into();
            let claim: Claim = claim.parse().unwrap();
            plan.expect.insert(claim, Expected::Held);
            let system = plan.system.described_mut().unwrap();
            system.client.forwards = history == FORWARDED;
            system.steps.state.get_or_insert_default();
            let mut ops = notation::ops(&format!("{history} n:evidence"));
            ops.last_mut().unwrap().value = serde_json::from_str(observed).unwrap();
            let reports = plan.check(
                &Calls::of(&History::new(ops).unwrap()),
                &Budget::unlimited(),
            );
            let report = reports.iter().find(|report| is_on(report, claim)).unwrap();
            assert_eq!(report.verdict, verdict, "{claim}: {history} {observed}");
        }
    }
}
