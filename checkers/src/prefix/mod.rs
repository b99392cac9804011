//! Whether every node shows a growing prefix of one order of all writes; the page is `checkers/pages/prefix.md`.

mod gaps;
mod graph;
mod lists;
mod logs;
mod order;

use gaps::Shown;
use lists::Conflict;
use order::Step;

use crate::by_object::ObjectChecker;
use crate::calls::Calls;
use crate::calls::objects::{Object, ObjectKind, Typed, Unreadable};
use crate::calls::operations::Role;
use crate::explain::of_calls;
use crate::findings::Findings;
use crate::history::dictionary::{Interned, NIL};
use crate::stale::growing::{Growth, account, growth};
use crate::stale::register::{Register, proof};
use crate::stale::{has_versions, is_register};
use crate::{Budget, Report};

/// Judges whether every node's states are prefixes of one order; see the [module](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct Prefix;

impl ObjectChecker for Prefix {
    const NAME: &'static str = "prefix";
    const OBJECTS: &'static str = "keys";
    const NEEDS: &'static str = "reads of registers, lists or counters, or the logs of nodes";
    const FIGURES: &'static [&'static str] = &[
        "reads_with_node",
        "reads_without_node",
        "orders_compared",
        "lists_compared",
        "sizes_compared",
        "logs",
        "logs_compared",
    ];
    type Memory = (Register, Vec<Shown>);

    fn judges(&self, object: &Object<'_>) -> bool {
        has_versions(object) || object.has_any(&[Role::NodeLog])
    }

    fn check_object(
        &self,
        object: &Object<'_>,
        (register, shown): &mut Self::Memory,
        findings: &mut Findings,
    ) -> Result<(), Unreadable> {
        if is_register(object) {
            if register.load(object)? && !register.has_deletes() {
                one_order(object, register, findings);
                shown.extend(gaps::shown(object.history, register));
            } else {
                findings.skipped += 1;
                findings.undecided(|| {
                    let key = object.history.value(object.key);
                    format!("the same value was written to {key} twice, or it was deleted, so it could not be checked")
                });
            }
        } else if has_versions(object)
            && let Some(calls) = growth(object)?
        {
            grown(object, &calls, findings);
            account(object, &calls, findings);
        }
        Ok(())
    }

    fn check_history(&self, calls: &Calls, findings: &mut Findings) {
        let mut logs = Vec::new();
        for (call, _) in calls
            .with_roles(&[Role::NodeLog])
            .filter(|(call, _)| calls.is_ok(*call))
        {
            match calls.values.get(calls.result(call)) {
                Interned::List(_) | Interned::Nil => logs.push(call),
                _ => findings.unexplained.add(call, "its result is not a list"),
            }
        }
        findings.count("logs", logs.len());
        let (compared, conflicts) = logs::conflicts(calls, &logs);
        findings.count("logs_compared", compared);
        for conflict in conflicts {
            findings.count("log_divergence", 1);
            findings.add("log-divergence", 0, || {
                let [one, other] = conflict.items.map(|item| calls.value(item));
                let conclusion = format!(
                    "At position {}, one log has {one} and the other {other}, so neither is a \
                     prefix of the other.",
                    conflict.position
                );
                of_calls(calls, "log-divergence", NIL, &conflict.logs, [conclusion])
            });
        }
    }

    fn add_figures(
        &self,
        calls: &Calls,
        memories: Vec<Self::Memory>,
        _: &Budget,
        report: &mut Report,
    ) {
        let shown = memories.into_iter().flat_map(|(_, shown)| shown);
        gaps::report(calls, shown.collect(), report);
    }

    fn lacks(&self, count: &dyn Fn(&str) -> usize) -> Option<String> {
        let compared = ["orders", "lists", "sizes", "logs"];
        if compared
            .iter()
            .any(|of| count(&format!("{of}_compared")) > 0)
        {
            None
        } else if count("reads_without_node") > 0 {
            Some("needs the names of the nodes that answered the reads".to_owned())
        } else {
            let why = "needs two reads of one node, two reads of a list, or the logs of two nodes";
            Some(why.to_owned())
        }
    }
}

/// The nodes' reads of a register must follow one order of its values.
fn one_order(object: &Object<'_>, register: &Register, findings: &mut Findings) {
    let found = order::judge(object.history, register);
    findings.count("reads_with_node", found.reads);
    findings.count("reads_without_node", found.reads_without_node);
    findings.count("orders_compared", found.compared);
    for call in &found.unexplained {
        Register::unexplained(object.history, call, findings);
    }
    if let Some(steps) = found.cycle {
        findings.count("no_single_order", 1);
        findings.violation(object, "no-single-order", || {
            describe_cycle(object.history, register, &steps)
        });
    }
}

/// Lists must be prefixes of one another; neither they nor counters shrink on a node.
fn grown(object: &Object<'_>, calls: &[Typed<Growth>], findings: &mut Findings) {
    let history = object.history;
    let reads = calls.iter().filter_map(|call| match call.operation {
        Growth::Seen(size) => Some((call.call, size)),
        Growth::By(_) => None,
    });
    let reads: Vec<(u32, u64)> = reads.collect();
    findings.count("reads_with_node", reads.len());
    let (compared, shrunk) = lists::shrunk(history, &reads);
    findings.count("sizes_compared", compared);
    for conflict in shrunk {
        findings.count("prefix_regression", 1);
        findings.violation(object, "prefix-regression", || {
            let why = "the node went back to an earlier state.";
            describe_conflict(history, conflict, why)
        });
    }
    if object.kind == ObjectKind::List {
        let (compared, conflicts) = lists::not_prefixes(history, &reads);
        findings.count("lists_compared", compared);
        for conflict in conflicts {
            findings.count("incompatible_order", 1);
            findings.violation(object, "incompatible-order", || {
                describe_conflict(history, conflict, "neither is a prefix of the other.")
            });
        }
    }
}

fn node(calls: &Calls, call: u32) -> &str {
    let place = calls.node(call).map(usize::from);
    place.map_or("unknown", |place| &calls.nodes()[place])
}

fn describe_cycle(calls: &Calls, register: &Register, steps: &[Step]) -> (Vec<u32>, String) {
    let version = |step: &Step| &register.versions[step.value as usize];
    let word = |step: &Step| match version(step).value {
        NIL => "the initial value".to_owned(),
        value => calls.value(value).to_string(),
    };
    let mut shown = Vec::new();
    let mut because = Vec::new();
    for (step, next) in steps.iter().zip(steps.iter().cycle().skip(1)) {
        let (one, other) = (word(step), word(next));
        if let Some((first, second)) = step.reads {
            shown.extend([first, second]);
            let node = node(calls, first);
            because.push(format!("{node} returned {one} before {other}"));
        } else if version(step).f < version(next).a {
            shown.extend(proof(calls, version(step)));
            shown.push(version(next).writer);
            because.push(format!(
                "{one} had taken effect before the write of {other} began"
            ));
        } else {
            shown.push(version(next).writer);
            because.push(format!("a compare-and-set replaced {one} with {other}"));
        }
    }
    (shown, format!("{}.", because.join("; ")))
}

fn describe_conflict(calls: &Calls, conflict: Conflict, why: &str) -> (Vec<u32>, String) {
    let reads = [conflict.first, conflict.second];
    let [one, other] = reads.map(|call| match calls.values.get(calls.result(call)) {
        Interned::List(items) => items.get(conflict.at).map_or_else(
            || "nothing".to_owned(),
            |&item| calls.value(item).to_string(),
        ),
        _ => calls.value(calls.result(call)).to_string(),
    });
    let place = conflict.at;
    let conclusion =
        format!("At position {place}, one read has {one} and the other {other}: {why}");
    (reads.to_vec(), conclusion)
}
