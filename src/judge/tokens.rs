//! The numbers with which a lock was granted, in a history for which no flag names a claim. The models of locks ignore them.

use std::collections::BTreeSet;

use checkers::calls::Calls;
use checkers::calls::operations::Role;
use checkers::history::dictionary::Interned;
use checkers::invariants::FencingTokens;
use checkers::{Budget, Checker, Report, Verdict};

/// The report on them as fencing tokens, if they may be some.
///
/// A number may also name an owner or a session. So it accuses only if it is called a token, never falls, and went to
/// two processes.
pub(super) fn check(calls: &Calls) -> Option<Report> {
    calls
        .function("acquire")
        .filter(|_| calls.has_order() && !calls.has_phases())?;
    let (mut numbers, mut is_named) = (BTreeSet::new(), false);
    for (call, _) in calls
        .with_roles(&[Role::Acquire])
        .filter(|(call, _)| calls.is_ok(*call))
    {
        let named = calls.part(calls.result(call), "token");
        if let Interned::Int(number) = calls.values.get(named.unwrap_or(calls.result(call))) {
            numbers.insert(number);
            is_named |= named.is_some();
        }
    }
    // One number for all grants is a status.
    if numbers.len() < 2 && !is_named {
        return None;
    }
    let report = FencingTokens.judge(calls, &Budget::unlimited());
    let is_shared = |ops: &[usize]| matches!(calls.by_indices(ops)[..], [one, other] if calls.process(one) != calls.process(other));
    let is_certain = is_named
        && numbers.len() > 1
        && report
            .anomalies
            .iter()
            .all(|one| one.name == "duplicate-token" && is_shared(&one.ops));
    match report.verdict {
        Verdict::Violated if !is_certain => Some(Report::undecided(
            &report.checker,
            "the numbers that acquire returns do not always rise; give --claim fencing-tokens if they are fencing tokens, and else --claim linearizable",
        )),
        Verdict::Violated => Some(report),
        Verdict::Held => is_named.then_some(report),
        Verdict::Undecided => None,
    }
}
