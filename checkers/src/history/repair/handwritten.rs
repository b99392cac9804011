//! Histories as people type them into bug reports and tests.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::{Kind, NO_ORDER, Op, Process, Value, Warning};

/// Gives each completion an invocation, if the history has none. Nothing then shows which operations
/// overlapped, so only the order within each process counts.
pub(super) fn invoke(ops: &mut Vec<Op>, lines: &mut Vec<usize>) -> Option<Warning> {
    let clients = || ops.iter().filter(|op| op.process != Process::Nemesis);
    if clients().any(|op| op.kind == Kind::Invoke) || clients().all(|op| op.kind != Kind::Ok) {
        return None;
    }
    let unordered = Op::nemesis(0, 0, NO_ORDER, Value::Nil);
    let mut all = vec![(unordered, 1)];
    for (op, line) in ops.drain(..).zip(lines.drain(..)) {
        if op.process != Process::Nemesis {
            let value = if super::names::reads(op.f.as_str()) {
                Value::Nil
            } else {
                op.value.clone()
            };
            all.push((
                Op {
                    kind: Kind::Invoke,
                    value,
                    error: None,
                    ..op.clone()
                },
                line,
            ));
        }
        all.push((op, line));
    }
    (*ops, *lines) = all.into_iter().unzip();
    renumber(ops);
    Some(Warning::new(
        None,
        "it has only completions: claims that depend on real time are undecided",
    ))
}

/// Numbers the events anew if each process has indices of its own.
pub(super) fn index(ops: &mut [Op], lines: &[usize]) -> Option<Warning> {
    let mut seen = BTreeSet::new();
    let repeated = ops.iter().position(|op| !seen.insert(op.index))?;
    let mut last = BTreeMap::new();
    let each_rises = ops
        .iter()
        .all(|op| last.insert(op.process, op.index) < Some(op.index));
    // The logs of several clients, one after the other, are in no order.
    let is_interleaved = ops
        .chunk_by(|one, other| one.process == other.process)
        .count()
        > last.len();
    (each_rises && is_interleaved).then(|| {
        renumber(ops);
        Warning::new(
            lines[repeated],
            "indices repeat: events are numbered in the order of the lines",
        )
    })
}

fn renumber(ops: &mut [Op]) {
    for (index, op) in ops.iter_mut().enumerate() {
        op.index = index;
    }
}

/// Makes a process that continues after `info` a new one, since its operation may still be running.
pub(super) fn restart(ops: &mut [Op], lines: &[usize]) -> Option<Warning> {
    let client = |op: &Op| match op.process {
        Process::Client(number) => Some(number),
        Process::Nemesis => None,
    };
    let mut highest = ops.iter().filter_map(client).max()?;
    let (mut open, mut crashed, mut renamed) = (BTreeMap::new(), BTreeSet::new(), BTreeMap::new());
    let mut warning = None;
    for (op, line) in ops.iter_mut().zip(lines) {
        let Some(number) = client(op) else { continue };
        if op.kind == Kind::Invoke {
            open.insert(number, op.f.clone());
            if crashed.remove(&number) {
                highest = highest.checked_add(1)?;
                renamed.insert(number, highest);
                warning.get_or_insert_with(|| restarted(*line, number, highest));
            }
        } else if op.kind == Kind::Info && open.get(&number) == Some(&op.f) {
            crashed.insert(number);
        }
        op.process = Process::Client(*renamed.get(&number).unwrap_or(&number));
    }
    warning
}

pub(crate) fn restarted(line: usize, old: u32, new: u32) -> Warning {
    Warning::new(
        line,
        format!("process {old} continues after info: it is taken as a new process, {new}"),
    )
}
