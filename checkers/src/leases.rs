//! Leases that are renewed. `pages/leases.md` has the definition.

use std::collections::BTreeMap;

use crate::calls::Calls;
use crate::calls::objects::Unreadable;
use crate::explain::{duration, of_calls};
use crate::findings::Findings;
use crate::history::{Nanos, Value};
use crate::{Budget, Checker, Report};

/// The nanoseconds that a millisecond of TTL certainly lasts, if clocks drift by 1 %.
const CERTAIN_MS: Nanos = 990_000;

pub(crate) struct Leases;

/// An acknowledged operation.
struct Answer {
    call: u32,
    invoked: Nanos,
    completed: Nanos,
    /// None if the lease was gone.
    lasts_until: Option<Nanos>,
}

impl Checker for Leases {
    fn name(&self) -> &str {
        "leases"
    }

    fn judge(&self, calls: &Calls, budget: &Budget) -> Report {
        if calls.is_untimed() || !calls.has_order() {
            return Report::undecided(self.name(), "needs timestamps, since leases expire");
        }
        let mut by_key: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
        for (call, key) in (0..).zip(&calls.key) {
            by_key.entry(*key).or_default().push(call);
        }
        let mut findings = Findings::default();
        for (key, own) in by_key {
            if budget.is_spent() {
                findings.undecided(|| crate::budget::SPENT.to_owned());
                break;
            }
            match answers(calls, &own) {
                Ok(answers) => judge(calls, key, &answers, &mut findings),
                Err(Unreadable { call, reason }) => findings.unexplained.add(call, reason),
            }
        }
        let lacks = (findings.number("extended") == 0)
            .then(|| "no lease was renewed after its first TTL".to_owned());
        findings.report(self.name(), calls, lacks)
    }
}

fn answers(calls: &Calls, own: &[u32]) -> Result<Vec<Answer>, Unreadable> {
    let (mut answers, mut grants) = (Vec::new(), 0);
    for &call in own {
        let name = calls.name(call);
        let refuse = |reason| Err(Unreadable { call, reason });
        grants += u32::from(name == "grant");
        if !matches!(name, "grant" | "renew") {
            return refuse("it is neither a grant nor a renew");
        } else if grants > 1 {
            return refuse("it needs a key of its own");
        }
        let Some(completed) = calls.ended(call).filter(|_| calls.is_ok(call)) else {
            continue;
        };
        let invoked = calls.time(calls.begins[call as usize]);
        let lasts_until = match calls.value(calls.result(call)) {
            Value::Int(ttl @ 1..) => {
                Some(invoked.saturating_add(ttl.unsigned_abs().saturating_mul(CERTAIN_MS)))
            }
            Value::Nil if name == "renew" => None,
            _ => return refuse("it needs a TTL in milliseconds as its result"),
        };
        answers.push(Answer {
            call,
            invoked,
            completed,
            lasts_until,
        });
    }
    Ok(answers)
}

fn judge(calls: &Calls, key: u32, answers: &[Answer], findings: &mut Findings) {
    let promises = || answers.iter().filter(|answer| answer.lasts_until.is_some());
    let Some(first) = promises().min_by_key(|promise| promise.completed) else {
        return;
    };
    findings.count("renewals", promises().count() - 1);
    findings.count(
        "extended",
        usize::from(promises().any(|promise| Some(promise.invoked) > first.lasts_until)),
    );
    // An earlier renewal may have missed it because it was not granted yet.
    let misses = answers
        .iter()
        .filter(|answer| answer.lasts_until.is_none() && answer.invoked > first.completed);
    let Some(gone) = misses.min_by_key(|miss| miss.completed) else {
        return;
    };
    let broken = promises()
        .filter_map(|promise| Some((promise, promise.lasts_until?.checked_sub(gone.completed)?)));
    let Some((promise, early)) =
        broken.max_by_key(|(promise, early)| (promise.invoked <= gone.completed, *early))
    else {
        return;
    };
    let (name, conclusion) = if promise.invoked <= gone.completed {
        (
            "lease-ended-early",
            format!(
                "The lease expired at least {} before the end of its TTL.",
                duration(early)
            ),
        )
    } else {
        (
            "lease-revived",
            "The lease was reported as expired, but a later renewal succeeded.".to_owned(),
        )
    };
    let exists = if promise.completed < gone.invoked {
        promise
    } else {
        first
    };
    findings.add(name, 0, || {
        of_calls(
            calls,
            name,
            key,
            &[exists.call, promise.call, gone.call],
            [conclusion],
        )
    });
}

#[cfg(test)]
mod tests {
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::*;
    use crate::Verdict;
    use crate::made::{Made, history};

    /// Invocation, completion and TTL, in units of `CERTAIN_MS`.
    type Renewal = (u64, u64, Option<u8>);

    /// Tries every lifetime. What happens at the instant of the grant may come before or after it.
    fn brute_force(renewals: &[Renewal]) -> bool {
        (0..16).any(|granted| {
            (granted..20).any(|last| {
                renewals.iter().all(|&(invoked, completed, ttl)| {
                    (invoked..=completed).any(|at| match ttl {
                        Some(ttl) => {
                            (granted..=last).contains(&at) && invoked + u64::from(ttl) <= last
                        }
                        None => at <= granted || at > last,
                    })
                })
            })
        })
    }

    fn check(renewals: &[Renewal], f: &'static str) -> Report {
        let time = |units: u64| (units + 1) * CERTAIN_MS;
        let mut made = Vec::new();
        for (process, &(invoked, completed, ttl)) in (0..).zip(renewals) {
            let ttl = ttl.map_or(Value::Nil, |ttl| Value::Int(ttl.into()));
            made.push(Made::keyless(f, Value::Nil, ttl).at(
                process,
                time(invoked),
                time(completed),
            ));
        }
        Leases.check(&history(&made), &Budget::unlimited())
    }

    #[test]
    fn it_agrees_with_brute_force() {
        let (mut rng, mut seen) = (
            ChaCha8Rng::seed_from_u64(1),
            std::collections::BTreeSet::new(),
        );
        for _ in 0..20_000 {
            let renewals = [(); 4].map(|()| {
                let invoked = rng.random_range(0..12);
                (
                    invoked,
                    invoked + rng.random_range(0..4),
                    rng.random_ratio(2, 3).then(|| rng.random_range(1..5)),
                )
            });
            let report = check(&renewals, "renew");
            assert_eq!(
                report.verdict != Verdict::Violated,
                brute_force(&renewals),
                "{renewals:?}"
            );
            seen.insert(format!(
                "{:?} {:?}",
                report.verdict,
                report.anomalies.first().map(|anomaly| &anomaly.name)
            ));
        }
        assert_eq!(seen.len(), 4, "{seen:?}");
    }

    #[test]
    fn only_a_renewal_beyond_the_first_ttl_holds() {
        let (within, beyond) = (
            [(0, 1, Some(5)), (2, 3, Some(5))],
            [(0, 1, Some(5)), (6, 7, Some(5))],
        );
        assert_eq!(check(&beyond, "renew").verdict, Verdict::Held);
        for (renewals, f) in [(within, "renew"), (beyond, "grant"), (beyond, "revoke")] {
            assert_eq!(check(&renewals, f).verdict, Verdict::Undecided);
        }
    }
}
