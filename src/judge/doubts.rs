//! Operations and results in a file that no checker interprets. They support neither a pass nor an accusation.

use std::collections::BTreeSet;

use checkers::calls::operations::Role;
use checkers::calls::{Calls, NO_VALUE};
use checkers::history::dictionary::{Interned, NIL, Step};
use checkers::history::{Kind, Value, Warning};
use checkers::{Anomaly, Report, Verdict};

use super::dialect::{CHANGES, is_acknowledgement};

/// Operations of Jepsen's and Maelstrom's workloads that neither read nor change data.
const HARMLESS: [&str; 4] = ["echo", "crash", "unsubscribe", "debug-topic-partitions"];
const OWN_MODEL: &str = "check it with --model-program";

#[derive(Default)]
pub(super) struct Doubts {
    /// The first one.
    why: Option<String>,
    /// The keys that may have changed in an unknown way. Nil stands for all.
    keys: BTreeSet<Value>,
}

#[derive(Clone, Copy)]
enum Sort {
    Unknown,
    Transaction,
    Change,
    Other,
}

impl Doubts {
    pub(super) fn of(calls: &Calls, warnings: &[Warning]) -> Self {
        let mut doubts = Self::default();
        if calls.has_phases() {
            return doubts;
        }
        let counts = warnings.iter().find(|warning| warning.is_of_counts());
        doubts.why = counts.map(|_| {
            format!(
                "no built-in model checks the result of an increment; remove it, or {OWN_MODEL}"
            )
        });
        let sorts: Vec<Sort> = calls
            .fs
            .list()
            .iter()
            .map(|f| match Role::of(f) {
                Role::Other if !HARMLESS.contains(&&**f) => Sort::Unknown,
                Role::Transaction => Sort::Transaction,
                _ if CHANGES.contains(&&**f) => Sort::Change,
                _ => Sort::Other,
            })
            .collect();
        for (call, f) in (0..).zip(&calls.f) {
            let at = call as usize;
            let is_echo = calls.result(call) == calls.argument[at] && calls.second[at] == NO_VALUE;
            match (sorts[usize::from(*f)], calls.outcome[at]) {
                (_, Kind::Fail) => {}
                (Sort::Unknown, _) => {
                    let f = calls.name(call);
                    doubts.add(calls, call, Some(calls.key[at]), &format!("is no operation that schism knows; leave it out with --ignore {f}, or {OWN_MODEL}"));
                }
                (Sort::Transaction, Kind::Ok) if !is_echo => doubts.steps(calls, call),
                // A compare-and-set that echoes its argument has no number as its result.
                (Sort::Change, Kind::Ok)
                    if !is_echo && (calls.result(call) as usize) < calls.values.len() =>
                {
                    doubts.result(calls, call)
                }
                (Sort::Change, Kind::Info)
                    if calls.argument[at] == NIL
                        && matches!(calls.name(call), "add" | "append" | "enqueue" | "push") =>
                {
                    doubts.add(
                        calls,
                        call,
                        Some(calls.key[at]),
                        "does not say what it added; give its invocation a value",
                    );
                }
                _ => {}
            }
        }
        doubts
    }

    fn add(&mut self, calls: &Calls, call: u32, key: Option<u32>, why: &str) {
        self.why.get_or_insert_with(|| {
            format!("{} at index {} {why}", calls.name(call), calls.index(call))
        });
        self.keys.extend(key.map(|key| calls.value(key)));
    }

    fn steps(&mut self, calls: &Calls, call: u32) {
        let both = [calls.argument[call as usize], calls.result(call)]
            .map(|value| calls.values.get(value));
        let [Interned::Steps(asked), Interned::Steps(done)] = both else {
            return;
        };
        let fits = |(asked, done): (Step, Step)| {
            (asked.act(), asked.key()) == (done.act(), done.key())
                && (!asked.writes() || [NIL, done.value()].contains(&asked.value()))
        };
        if asked.iter().len() != done.iter().len() || !asked.iter().zip(done.iter()).all(fits) {
            for step in asked.iter().chain(done.iter()) {
                self.add(
                    calls,
                    call,
                    Some(step.key()),
                    "completed with other steps than it was invoked with; correct the client",
                );
            }
        }
    }

    fn result(&mut self, calls: &Calls, call: u32) {
        let result = calls.value(calls.result(call));
        if is_acknowledgement(&result) || calls.ops(call).0.value == result {
            return;
        }
        // A count leaves no doubt about the effect.
        let is_count =
            result.as_int().is_some() && matches!(calls.name(call), "increment" | "decrement");
        let key = (!is_count).then_some(calls.key[call as usize]);
        self.add(
            calls,
            call,
            key,
            &format!("has a result that no built-in model checks; remove it, or {OWN_MODEL}"),
        );
    }

    /// Keeps only violations on keys that are not in doubt.
    pub(super) fn apply(&self, report: &mut Report, calls: &Calls) {
        let Some(why) = &self.why else { return };
        let is_touched = |call: u32| {
            let invocation = calls.ops(call).0;
            let steps = invocation.value.as_list().unwrap_or_default().iter();
            let mut keys = steps
                .filter_map(|step| step.as_list()?.get(1))
                .chain(&invocation.key);
            keys.any(|key| self.keys.contains(key))
        };
        let is_sound = |anomaly: &Anomaly| {
            !self.keys.contains(&Value::Nil)
                && anomaly
                    .key
                    .as_ref()
                    .is_none_or(|key| !self.keys.contains(key))
                && !calls.by_indices(&anomaly.ops).into_iter().any(is_touched)
        };
        report.anomalies.retain(is_sound);
        if report.anomalies.is_empty() {
            (report.verdict, report.why) = (Verdict::Undecided, Some(why.clone()));
        }
    }
}
