//! Breaks ties: instants at which a process completes one operation and invokes the next.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::{Calls, NEVER, NOWHERE, Rank, narrow};

impl Calls {
    /// The same calls with each tied instant split into turns, so that every process keeps its order; none if
    /// there is no tie. Indices stay, and times are only ranks.
    ///
    /// First invocations come first and last completions last, so that they stay concurrent.
    pub(crate) fn without_ties(&self) -> Option<Self> {
        // By call: the turns of its invocation and of its completion, if another call ties with it.
        let mut turns: FxHashMap<u32, [u32; 2]> = FxHashMap::default();
        let mut widths: BTreeMap<Rank, u32> = BTreeMap::new();
        let mut last = vec![NOWHERE; self.processes.list().len()];
        for at in 0..self.len() {
            let before = std::mem::replace(&mut last[self.process[at] as usize], narrow(at));
            let instant = self.begins[at];
            if self.ends.get(before as usize) != Some(&instant) {
                continue;
            }
            let [began, ends] = turns.entry(before).or_insert([0, NEVER]);
            *ends = if self.begins[before as usize] == instant {
                *began + 1
            } else {
                1
            };
            let begins = *ends + 1;
            turns.insert(narrow(at), [begins, NEVER]);
            let width = widths.entry(instant).or_default();
            *width = (*width).max(begins + 1);
        }
        let mut added = 0;
        let widths = widths.into_iter().map(|(instant, width)| {
            added += width;
            (instant, width, added)
        });
        let widths: Vec<(Rank, u32, u32)> = widths.collect();
        if widths.is_empty() {
            return None;
        }
        let moved = |rank: Rank, turn: u32| {
            let after = widths.partition_point(|(instant, ..)| *instant <= rank);
            match widths[..after].last() {
                Some(&(instant, width, added)) if instant == rank => {
                    rank + added - width + turn.min(width)
                }
                Some((.., added)) => rank.saturating_add(*added),
                None => rank,
            }
        };
        let mut stricter = self.clone();
        (stricter.times, stricter.untimed) = (Vec::new(), true);
        stricter.objects.take();
        for at in 0..self.len() {
            let [begins, ends] = turns.get(&narrow(at)).copied().unwrap_or([0, NEVER]);
            stricter.begins[at] = moved(self.begins[at], begins);
            stricter.ends[at] = moved(self.ends[at], ends);
        }
        stricter.ranks += added;
        if !stricter.begins.is_sorted() {
            let mut order: Vec<u32> = (0..narrow(self.len())).collect();
            order.sort_by_key(|call| stricter.begins[*call as usize]);
            stricter.keep(&order);
        }
        Some(stricter)
    }
}
