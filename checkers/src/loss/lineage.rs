//! The order that compare-and-sets give the values of a register: each comes after the one that it found.

use std::ops::Range;

/// A forest of values, by their places. A value in a ring of compare-and-sets has no relatives.
#[derive(Default)]
pub(super) struct Lineage {
    /// Each value after its parent.
    pub(super) order: Vec<usize>,
    /// By place: the positions in that order of the value and its descendants.
    spans: Vec<Range<usize>>,
}

impl Lineage {
    /// **Cost**: linear.
    pub(super) fn of(parents: &[Option<usize>]) -> Self {
        let (mut children, mut open) = (vec![Vec::new(); parents.len()], Vec::new());
        for (place, parent) in parents.iter().enumerate() {
            parent
                .map_or(&mut open, |parent| &mut children[parent])
                .push(place);
        }
        let (mut order, mut spans) = (Vec::new(), vec![0..0; parents.len()]);
        while let Some(place) = open.pop() {
            spans[place] = order.len()..order.len() + 1;
            order.push(place);
            open.append(&mut children[place]);
        }
        for &place in order.iter().rev() {
            if let Some(parent) = parents[place] {
                spans[parent].end = spans[parent].end.max(spans[place].end);
            }
        }
        Self { order, spans }
    }

    pub(super) fn descends(&self, place: usize, ancestor: usize) -> bool {
        let own = self.spans.get(place).filter(|own| !own.is_empty());
        own.is_some_and(|own| self.spans[ancestor].contains(&own.start))
    }
}
