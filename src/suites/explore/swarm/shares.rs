//! How a search divides its time. The shares are of time, not of episodes: one of crash points or of an operator's
//! procedures can take ten times as long as another, and would crowd the rest out.

use std::collections::BTreeMap;
use std::time::Duration;

/// Where an episode comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// The standard trials that are of no other source, each once.
    Standard,
    Points,
    Drawn,
    Operations,
}

/// In the order in which a search begins with them.
const SHARES: [(Source, u32); 4] = [
    (Source::Standard, 20),
    (Source::Drawn, 35),
    (Source::Points, 30),
    (Source::Operations, 15),
];

/// The time of each episode, by its seed. It is an estimate until the episode ends.
#[derive(Debug, Default)]
pub(crate) struct Shares(BTreeMap<u64, (Source, Duration)>);

impl Shares {
    /// The source that is furthest behind its share comes first.
    pub(super) fn order(&self) -> [Source; 4] {
        let mut all = SHARES;
        all.sort_by_key(|(source, share)| self.of(*source) / *share);
        all.map(|(source, _)| source)
    }

    fn of(&self, source: Source) -> Duration {
        let episodes = self.0.values().filter(|(other, _)| *other == source);
        episodes.map(|(_, time)| *time).sum()
    }

    pub(super) fn begin(&mut self, seed: u64, source: Source, expected: Duration) {
        self.0.insert(seed, (source, expected));
    }

    pub(crate) fn end(&mut self, seed: u64, took: Duration) {
        self.0.entry(seed).and_modify(|(_, time)| *time = took);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn episodes_that_take_longer_than_expected_do_not_crowd_out_others() {
        let mut shares = Shares::default();
        for seed in 0..500 {
            let source = shares.order()[0];
            shares.begin(seed, source, Duration::from_secs(10));
            let took = if source == Source::Points { 100 } else { 10 };
            shares.end(seed, Duration::from_secs(took));
        }
        let all: Duration = SHARES.iter().map(|(source, _)| shares.of(*source)).sum();
        for (source, share) in SHARES {
            let percent = shares.of(source).div_duration_f64(all) * 100.0;
            assert!((percent - f64::from(share)).abs() < 2.0, "{source:?}");
        }
    }
}
