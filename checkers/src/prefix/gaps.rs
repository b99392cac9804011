//! Counts gaps across registers: a node shows a write, and then lacks an earlier one.

use crate::Report;
use crate::calls::{Calls, Rank};
use crate::sorting::sort_by_number;
use crate::stale::register::Register;

/// A read of a register from a known node.
pub(crate) struct Shown {
    call: u32,
    node: u16,
    /// When the write of its value began.
    written: Rank,
    /// When a newer value of its register had certainly taken effect.
    replaced: Rank,
}

/// What the nodes showed of a register.
pub(super) fn shown(calls: &Calls, register: &Register) -> impl Iterator<Item = Shown> {
    register.calls.iter().filter_map(|read| {
        let version = &register.versions[register.shown(read)?];
        Some(Shown {
            call: read.call,
            node: calls.node(read.call)?,
            written: version.a,
            replaced: version.replaced,
        })
    })
}

/// Compares each read with the latest write that its node had shown before it began.
///
/// **Cost**: O(n log n).
pub(super) fn report(calls: &Calls, mut reads: Vec<Shown>, report: &mut Report) {
    let ends = |read: &Shown| calls.ends[read.call as usize];
    let key = |read: &Shown| calls.key[read.call as usize];
    reads.sort_unstable_by_key(|read| read.call);
    let mut by_end: Vec<&Shown> = reads.iter().collect();
    sort_by_number(&mut by_end, |read| ends(read));
    let mut by_end = by_end.into_iter().peekable();
    let mut latest: Vec<Option<&Shown>> = vec![None; calls.nodes().len()];
    let (mut compared, mut gaps) = (0_usize, 0);
    for read in &reads {
        while let Some(ended) =
            by_end.next_if(|other| ends(other) < calls.begins[read.call as usize])
        {
            let latest = &mut latest[usize::from(ended.node)];
            if latest.is_none_or(|latest| ended.written > latest.written) {
                *latest = Some(ended);
            }
        }
        if let Some(earlier) = latest[usize::from(read.node)] {
            compared += 1;
            // Within one register it counts as `no-single-order`.
            gaps += usize::from(read.replaced < earlier.written && key(read) != key(earlier));
        }
    }
    report.figure("gaps_compared", compared);
    if gaps > 0 {
        report.figure("gap_in_prefix", gaps);
    }
    let per_key = ["no_single_order", "incompatible_order", "prefix_regression"];
    let is_refuted = gaps > 0 || per_key.iter().any(|name| report.number(name).is_some());
    report.figure("reads_across", if is_refuted { 0 } else { reads.len() });
}
