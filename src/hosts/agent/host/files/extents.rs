//! A set of blocks, stored as runs.

use std::collections::BTreeMap;
use std::ops::Range;

/// The start and the end of each run. Runs never touch.
#[derive(Default)]
pub(super) struct Extents(BTreeMap<u64, u64>);

impl Extents {
    pub(super) fn contains(&self, block: u64) -> bool {
        let run = self.0.range(..=block).next_back();
        run.is_some_and(|(_, end)| block < *end)
    }

    pub(super) fn runs(&self) -> impl Iterator<Item = Range<u64>> {
        self.0.iter().map(|(start, end)| *start..*end)
    }

    pub(super) fn add(&mut self, mut blocks: Range<u64>) {
        if blocks.is_empty() {
            return;
        }
        while let Some((&start, &end)) = self.0.range(..=blocks.end).next_back()
            && end >= blocks.start
        {
            self.0.remove(&start);
            blocks = start.min(blocks.start)..end.max(blocks.end);
        }
        self.0.insert(blocks.start, blocks.end);
    }

    pub(super) fn remove(&mut self, blocks: Range<u64>) {
        while let Some((&start, &end)) = self.0.range(..blocks.end).next_back()
            && end > blocks.start
            && !blocks.is_empty()
        {
            self.0.remove(&start);
            self.add(start..blocks.start);
            self.add(blocks.end..end);
        }
    }
}

impl From<Range<u64>> for Extents {
    fn from(blocks: Range<u64>) -> Self {
        let mut all = Self::default();
        all.add(blocks);
        all
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn it_agrees_with_a_plain_set() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let (mut extents, mut set) = (Extents::default(), BTreeSet::new());
        for _ in 0..2000 {
            let blocks = rng.random_range(0..40)..rng.random_range(0..40);
            if rng.random() {
                set.extend(blocks.clone());
                extents.add(blocks);
            } else {
                set.retain(|block| !blocks.contains(block));
                extents.remove(blocks);
            }
            assert!(extents.runs().flatten().eq(set.iter().copied()));
            assert!((0..40).all(|block| extents.contains(block) == set.contains(&block)));
        }
    }
}
