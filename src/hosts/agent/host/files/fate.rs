//! Chooses among the states that a power loss can leave. Each list of choices begins with the one that keeps least.

use std::fs::File;
use std::ops::RangeInclusive;

use rand::RngExt;
use rand::rngs::ChaCha8Rng;

use super::blocks::BLOCK;
use super::content::Time;

pub(super) trait Fate {
    /// Up to which time the journal is committed. It is `usual` unless a timer fires. After `named` no name has changed.
    fn commit(&mut self, times: RangeInclusive<Time>, usual: Time, named: Time) -> Time;

    /// One of `sizes`. ext4 leaves `usual` unless it writes back early.
    fn size(&mut self, _: &File, _sizes: &[u64], usual: u64) -> u64 {
        usual
    }

    /// Whether a file's size may be ahead of its appends.
    fn leaves_zeros(&mut self) -> bool {
        true
    }

    /// The position of the version that a block keeps.
    fn version(&mut self, _: &File, _block: u64, _versions: &[(Time, Vec<u8>)]) -> usize {
        0
    }
}

/// Keeps no unsynced data.
pub(super) struct Least {
    pub keeps_names: bool,
}

impl Fate for Least {
    fn commit(&mut self, _: RangeInclusive<Time>, usual: Time, named: Time) -> Time {
        if self.keeps_names { named } else { usual }
    }
}

impl Fate for ChaCha8Rng {
    fn commit(&mut self, times: RangeInclusive<Time>, _: Time, _: Time) -> Time {
        if self.random() {
            *times.end()
        } else {
            self.random_range(times)
        }
    }

    /// Few sizes tear a write, so those get half of the draws.
    fn size(&mut self, _: &File, sizes: &[u64], _: u64) -> u64 {
        let torn = Vec::from_iter(sizes[1..].iter().copied().filter(|size| size % BLOCK == 0));
        let sizes = if !torn.is_empty() && self.random() {
            &torn
        } else {
            sizes
        };
        sizes[self.random_range(0..sizes.len())]
    }

    fn leaves_zeros(&mut self) -> bool {
        self.random_ratio(1, 3)
    }

    fn version(&mut self, _: &File, _: u64, versions: &[(Time, Vec<u8>)]) -> usize {
        self.random_range(0..versions.len())
    }
}
