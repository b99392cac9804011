//! Ids that are given out once; the page is `checkers/pages/unique-ids.md`.

use super::on_node;
use crate::by_object::{ObjectChecker, slots};
use crate::calls::Calls;
use crate::calls::objects::{Object, Unreadable};
use crate::calls::operations::Role;
use crate::explain::short;
use crate::findings::Findings;
use crate::history::Value;
use crate::history::dictionary::{Interned, NIL};
use crate::{Budget, Report};

/// No id is given out twice.
#[derive(Clone, Copy, Debug, Default)]
pub struct UniqueIds;

/// The acknowledged calls of `generate` that returned an id.
pub(super) fn given(object: &Object<'_>, findings: &mut Findings) -> Vec<u32> {
    let history = object.history;
    let answered = object
        .with_role(Role::Generate)
        .filter(|call| history.is_ok(*call));
    let (given, without): (Vec<u32>, Vec<u32>) =
        answered.partition(|call| history.result(*call) != NIL);
    findings.count("ids", given.len());
    findings.count("answers_without_id", without.len());
    for call in without {
        findings
            .unexplained
            .add(call, "it needs an id as its result");
    }
    given
}

impl ObjectChecker for UniqueIds {
    const NAME: &'static str = "unique-ids";
    const OBJECTS: &'static str = "keys";
    const NEEDS: &'static str = "generate";
    const COUNTS_CONTRADICTIONS: bool = true;
    const FIGURES: &'static [&'static str] = &["ids", "ids_given_twice"];
    /// By number of an id: one more than the call that got it first.
    type Memory = Vec<u32>;

    fn judges(&self, object: &Object<'_>) -> bool {
        object.has_any(&[Role::Generate])
    }

    fn check_object(
        &self,
        object: &Object<'_>,
        memory: &mut Vec<u32>,
        findings: &mut Findings,
    ) -> Result<(), Unreadable> {
        let history = object.history;
        let given = given(object, findings);
        findings.count("ids_after_another", given.len().saturating_sub(1));
        let first = slots(memory, history);
        let mut repeated: Vec<(u32, u32)> = Vec::new();
        for &call in &given {
            let slot = &mut first[history.result(call) as usize];
            match slot.checked_sub(1) {
                None => *slot = call + 1,
                Some(first) => repeated.push((first, call)),
            }
        }
        for &call in &given {
            first[history.result(call) as usize] = 0;
        }
        repeated.sort_unstable();
        for same in repeated.chunk_by(|one, other| one.0 == other.0) {
            findings.count("ids_given_twice", 1);
            let calls = same.iter().map(|(_, call)| *call).chain([same[0].0]);
            for node in calls.filter_map(|call| history.node(call)) {
                findings.count_of_node(node, "duplicates", 1);
            }
        }
        for (first, again) in repeated {
            findings.violation(object, "duplicate-id", || {
                let id = short(&history.value(history.result(again)));
                let (there, here) = (on_node(history, first), on_node(history, again));
                let conclusion = if there == here {
                    format!("{id} was issued twice{here}.")
                } else {
                    format!("{id} was issued twice: first{there}, then{here}.")
                };
                (vec![first, again], conclusion)
            });
        }
        Ok(())
    }

    fn add_figures(&self, calls: &Calls, _: Vec<Vec<u32>>, _: &Budget, report: &mut Report) {
        let duplicates = calls.nodes().iter().filter_map(|node| {
            let of_node = report.figures.get("by_node")?.get(node)?;
            Some((&**node, of_node.get("duplicates")?.clone()))
        });
        let duplicates = Value::map(duplicates);
        report
            .figures
            .insert("duplicates_by_node".to_owned(), duplicates);
        add_nodes_and_range(calls, report);
    }

    fn lacks(&self, count: &dyn Fn(&str) -> usize) -> Option<String> {
        let why = "needs two ids from one generator";
        (count("ids_after_another") == 0).then(|| why.to_owned())
    }
}

/// How many nodes gave out ids, and the range of the ids if all are numbers.
fn add_nodes_and_range(calls: &Calls, report: &mut Report) {
    let mut gave = vec![false; calls.nodes().len()];
    let (mut lowest, mut highest, mut are_numbers) = (i64::MAX, i64::MIN, true);
    for (call, _) in calls
        .with_roles(&[Role::Generate])
        .filter(|(call, _)| calls.is_ok(*call))
    {
        match calls.values.get(calls.result(call)) {
            Interned::Nil => continue,
            Interned::Int(id) => (lowest, highest) = (lowest.min(id), highest.max(id)),
            _ => are_numbers = false,
        }
        if let Some(node) = calls.node(call) {
            gave[usize::from(node)] = true;
        }
    }
    report.figure("nodes", gave.iter().filter(|gave| **gave).count());
    if are_numbers && lowest <= highest {
        report.figure("lowest", lowest);
        report.figure("highest", highest);
    }
}
