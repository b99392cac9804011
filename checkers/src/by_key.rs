//! Objects shared among the cores.

use std::sync::atomic::{AtomicUsize, Ordering};

use crate::Budget;
use crate::cores::on_cores;

/// Does `work` for all numbers below `count`, on so many `cores`, each with a state of its own and
/// rising numbers. Returns the states, unless the budget was spent before all were done.
pub(crate) fn in_batches<S: Send>(
    count: usize,
    cores: usize,
    budget: &Budget,
    state: impl Fn() -> S + Sync,
    work: impl Fn(&mut S, usize) + Sync,
) -> Option<Vec<S>> {
    // Batches, so that small objects cost no more than their calls.
    let batch = (count / (cores * 16)).max(1);
    let next = AtomicUsize::new(0);
    let states = on_cores(vec![(); cores.min(count).max(1)], |()| {
        let mut own = state();
        loop {
            let from = next.fetch_add(batch, Ordering::Relaxed);
            if from >= count {
                return Some(own);
            }
            if budget.is_spent() {
                return None;
            }
            for place in from..count.min(from + batch) {
                work(&mut own, place);
            }
        }
    });
    states.into_iter().collect()
}

#[inline]
pub(crate) fn narrow(number: usize) -> u32 {
    u32::try_from(number).expect("calls and values are numbered with 32 bits")
}
