//! One queue that gives its elements, all different, in any order.
//!
//! It is linearizable exactly if every element was taken once, not before it was put in, and
//! every call that found nothing did so at an instant at which nothing was certainly inside:
//! what need not be inside then is put in as late as possible, or taken before it.
//!
//! A dequeue of unknown outcome may have taken any element. By each instant that tolerates no
//! element, as many such dequeues must have begun as elements that no other call took had been
//! put in, which depends on the counts alone: the k-th of the elements by the ends of their
//! enqueues may as well have been taken by the k-th such dequeue.
//!
//! **Exact** for all histories, with any number of calls of unknown outcome, unless a value may
//! have been put in more than once or is nil or a list of two.
//!
//! **Names**: those of [`container`](super::container).
//!
//! **Source**: the part on emptiness of Henzinger, Sezgin and Vafeiadis, "Aspect-oriented
//! linearizability proofs", 2013.

use super::container::{Container, NOWHERE, Words};
use super::exact::{Exact, Finding, Row};
use crate::calls::{Calls, Rank};

/// Judges unordered queues: `enqueue` and `dequeue`.
pub(super) struct Unordered(Container);

impl Unordered {
    pub(super) fn new(calls: &Calls) -> Self {
        Self(Container::new(calls))
    }
}

impl Exact for Unordered {
    fn row(&self, calls: &Calls, call: u32) -> Result<Option<Row>, String> {
        self.0.row(calls, call)
    }

    /// **Cost**: linear if nothing was ever found empty, else O(n log n); 18 bytes a call.
    fn judge(&self, calls: &Calls, rows: &[Row]) -> Finding {
        let elements = match self.0.elements(calls, rows) {
            Ok(elements) => elements,
            Err(finding) => return finding,
        };
        if !elements.empties.is_empty()
            && let Some(empty) = elements.wrong_empty(rows, &elements.filled())
        {
            return elements.explain_empty(&Words { calls, rows }, empty);
        }
        Finding::Linearizable {
            power: elements.power,
        }
    }

    /// **Cost**: O(n log n).
    fn order(&self, calls: &Calls, rows: &[Row]) -> Option<Vec<u32>> {
        let elements = self.0.elements(calls, rows).ok()?;
        let filled = elements.filled();
        // The instant; what comes first at it; the element; its put before its take.
        let mut order: Vec<(Rank, u8, usize, u32)> = Vec::with_capacity(rows.len());
        for &empty in &elements.empties {
            let at = filled.first_gap(rows[empty as usize].begins);
            order.push((at, 1, 0, empty));
        }
        for (number, element) in elements.list.iter().enumerate() {
            let put = element.put_ends;
            order.push((put, 2, number * 2, element.put));
            if element.take != NOWHERE {
                let taken = element.take_begins.max(put);
                let class = if taken == put { 2 } else { 0 };
                order.push((taken, class, number * 2 + 1, element.take));
            }
        }
        order.sort_unstable();
        let call = |(_, _, _, row)| rows[row as usize].call;
        Some(order.into_iter().map(call).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::super::trial::Trial;
    use super::*;
    use crate::history::Value;
    use crate::made::Made;
    use crate::model::UnorderedQueue;

    #[test]
    fn unordered_queues_agree_with_brute_force() {
        fn answer(state: &UnorderedQueue, call: &Made) -> Option<Value> {
            let bag = state.0.first()?;
            let place = usize::try_from(call.begins).ok()? % bag.len().max(1);
            Some(match call.f {
                "dequeue" => bag.keys().nth(place).cloned().unwrap_or_default(),
                _ => call.argument.clone(),
            })
        }
        let queue = Trial::of_queue(UnorderedQueue::default(), answer);
        queue.agrees("unordered queue", 1, Unordered::new, 0.0);
    }
}
