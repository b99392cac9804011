//! The source of rounds that interrupt elections. Each round has one chain of them.

use std::collections::VecDeque;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};

use super::{Progress, Source};
use crate::nemesis::rounds::{Moment, Round, Rounds};

/// After `time`, chains go on until this many cuts have landed.
const ENOUGH: usize = 20;
/// If no cut lands in this many chains, none will.
const IN_VAIN: usize = 4;

/// Where an election is cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cut {
    /// The vote reaches its candidate only after another node has served.
    LateVote,
    /// The candidate wins, and can send nothing.
    DoomedLeader,
    /// It wins, and replicates one batch.
    OneBatch,
    /// It wins, and gets requests before its first batch is acknowledged. It stays the leader, so this ends a chain.
    LateCommit,
}

/// What happens before the leader is partitioned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Opening {
    Plain,
    /// A follower falls behind.
    Lag,
    /// The leader is killed, and started again at once.
    Bounce,
    /// The same as `Lag`, and then the coordinator hears only the follower that is behind.
    Unheard,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Chain {
    pub opening: Opening,
    /// Each with whether the whole next quorum restarts after it.
    pub cuts: Vec<(Cut, bool)>,
}

impl Chain {
    /// Whether it has the shape of a known bug.
    fn is_known(&self) -> bool {
        self.opening == Opening::Plain && KNOWN.contains(&&self.cuts[..])
    }
}

/// Raft's figure 8, a stale reply, and what a restart forgets.
const KNOWN: [&[(Cut, bool)]; 3] = [
    &[(Cut::DoomedLeader, false), (Cut::OneBatch, false)],
    &[(Cut::LateVote, false)],
    &[(Cut::DoomedLeader, true), (Cut::LateCommit, false)],
];

/// Chooses the next chain.
pub(super) struct Agenda<'a> {
    settings: &'a Rounds,
    has_coordinator: bool,
    pass: VecDeque<Chain>,
    /// The chains of this pass that were put on it again.
    repeated: Vec<Chain>,
    chains: usize,
    landed: usize,
}

impl<'a> Agenda<'a> {
    pub(super) fn new(settings: &'a Rounds) -> Self {
        Self {
            settings,
            has_coordinator: false,
            pass: VecDeque::new(),
            repeated: Vec::new(),
            chains: 0,
            landed: 0,
        }
    }

    fn next_chain(&mut self, rng: &mut ChaCha8Rng, elapsed: Duration) -> Option<Chain> {
        let is_late = elapsed >= self.settings.time();
        if elapsed >= self.settings.longest()
            || is_late && self.landed >= ENOUGH
            || self.landed == 0 && self.chains >= IN_VAIN
        {
            return None;
        }
        self.chains += 1;
        // Elections are slow here, and the known shapes have had their turn.
        if is_late
            && self.landed > 0
            && (self.pass.is_empty() || elapsed >= self.settings.longest() * 2 / 3)
        {
            return Some(long(rng, ENOUGH + 1 - self.landed));
        }
        if self.pass.is_empty() {
            (self.pass, self.repeated) = (pass(rng, self.has_coordinator).into(), Vec::new());
        }
        self.pass.pop_front()
    }

    /// `landed` counts the cuts of all chains. A bug may need all cuts of its chain, so a known shape that broke off comes once more.
    fn learn(&mut self, chain: Chain, landed: usize) {
        let cuts = landed - std::mem::replace(&mut self.landed, landed);
        if chain.is_known() && cuts < chain.cuts.len() && !self.repeated.contains(&chain) {
            self.pass
                .insert(self.pass.len().saturating_sub(1), chain.clone());
            self.repeated.push(chain);
        }
    }
}

impl Source for Agenda<'_> {
    fn next(&mut self, progress: &mut Progress<'_, '_>) -> Option<Round> {
        let landed = *progress.tally.coverage.elections.get_or_insert(0);
        if let Some(last) = progress
            .results
            .rounds
            .last()
            .and_then(|round| round.elections.clone())
        {
            self.learn(last, landed);
        }
        self.has_coordinator = progress.has_coordinator;
        let chain = self
            .next_chain(progress.rng, progress.elapsed)
            .filter(|_| progress.size.0 >= 3)?;
        Some(Round {
            moment: Moment::Vote,
            elections: Some(chain),
            ..Round::default()
        })
    }

    fn conclude(&self, progress: &mut Progress<'_, '_>, _: bool) -> Result<String, String> {
        Ok(progress.tally.coverage.to_string())
    }
}

/// Each shape of a known bug twice, and then a random chain for the rest of [`ENOUGH`]. A coordinator adds a chain for each opening.
fn pass(rng: &mut ChaCha8Rng, has_coordinator: bool) -> Vec<Chain> {
    use Cut::{DoomedLeader, LateVote, OneBatch};
    let mut all = Vec::from_iter(KNOWN.repeat(2).into_iter().map(|cuts| Chain {
        opening: Opening::Plain,
        cuts: cuts.to_vec(),
    }));
    // Figure 8 needs followers that are level, which is surest in a new cluster.
    all[1..KNOWN.len()].shuffle(rng);
    all[KNOWN.len()..].shuffle(rng);
    let left = ENOUGH + 1 - all.iter().map(|chain| chain.cuts.len()).sum::<usize>();
    all.push(Chain {
        opening: if rng.random() {
            Opening::Lag
        } else {
            Opening::Bounce
        },
        cuts: Vec::from_iter((0..left).filter_map(|_| {
            Some((
                *[LateVote, DoomedLeader, OneBatch].choose(rng)?,
                rng.random_ratio(1, 6),
            ))
        })),
    });
    if has_coordinator {
        // Its failovers are slow, so these come early.
        for (at, opening) in [
            (1, Opening::Unheard),
            (2, Opening::Bounce),
            (4, Opening::Lag),
        ] {
            all.insert(
                at,
                Chain {
                    opening,
                    cuts: vec![(DoomedLeader, false)],
                },
            );
        }
    }
    all
}

/// One chain of this many cuts. Most of a short chain's time goes to its reads, so this interrupts far more elections a minute.
fn long(rng: &mut ChaCha8Rng, cuts: usize) -> Chain {
    let all = [Cut::LateVote, Cut::DoomedLeader, Cut::OneBatch];
    Chain {
        opening: Opening::Plain,
        cuts: Vec::from_iter((0..cuts).filter_map(|_| Some((*all.choose(rng)?, false)))),
    }
}

/// The nodes to partition, so that a bare quorum is left: the last candidate, and then those that were in its quorum.
pub(crate) fn left_out(group: &[usize], candidate: usize, were_out: &[usize]) -> Vec<usize> {
    let mut nodes = group.to_vec();
    nodes.sort_by_key(|node| (*node != candidate, were_out.contains(node)));
    nodes.truncate((group.len() - 1) / 2);
    nodes.sort_unstable();
    nodes
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;
    use crate::settings::Span;

    /// The chains of a trial in which a cut takes this long, and a chain's reads take three times that.
    fn followed(seed: u64, cut_ms: u64, lands: impl Fn(Cut) -> bool) -> (Vec<Chain>, usize) {
        let [time, longest] = [75, 200].map(|seconds| Some(Span(Duration::from_secs(seconds))));
        let crashes = Rounds {
            time,
            longest,
            ..Rounds::default()
        };
        let (mut agenda, rng) = (
            Agenda {
                has_coordinator: seed % 2 == 1,
                ..Agenda::new(&crashes)
            },
            &mut ChaCha8Rng::seed_from_u64(seed),
        );
        let (mut all, mut landed, mut elapsed) = (Vec::new(), 0, Duration::ZERO);
        while let Some(chain) = agenda.next_chain(rng, elapsed) {
            assert!(elapsed < crashes.longest() && (elapsed < crashes.time() || landed < ENOUGH));
            let cuts = chain.cuts.iter().take_while(|(cut, _)| lands(*cut)).count();
            landed += cuts;
            elapsed += Duration::from_millis(cut_ms * (cuts as u64 + 3));
            all.push(chain.clone());
            agenda.learn(chain, landed);
        }
        (all, landed)
    }

    #[test]
    fn every_known_shape_comes_at_any_pace_and_again_if_it_broke_off() {
        for seed in 0..50 {
            let count = |all: &[Chain], cuts: &[_]| {
                all.iter()
                    .filter(|chain| chain.is_known() && chain.cuts == cuts)
                    .count()
            };
            for (cut_ms, times) in [(300, 2), (2000, 2), (4000, 1)] {
                let (all, landed) = followed(seed, cut_ms, |_| true);
                assert!(
                    landed >= ENOUGH && KNOWN.iter().all(|cuts| count(&all, cuts) >= times),
                    "{seed} {cut_ms}"
                );
            }
            let (all, _) = followed(seed, 2000, |cut| cut != Cut::OneBatch);
            let random = all.iter().position(|chain| chain.cuts.len() > 2).unwrap();
            assert_eq!(
                KNOWN.map(|cuts| count(&all[..random], cuts)),
                [3, 2, 2],
                "{seed}"
            );
            assert_eq!(followed(seed, 2000, |_| false).0.len(), IN_VAIN);
        }
    }

    #[test]
    fn each_election_of_a_chain_has_a_bare_quorum_with_all_who_missed_the_last() {
        for seed in 0..100 {
            let rng = &mut ChaCha8Rng::seed_from_u64(seed);
            let (group, mut out) = (Vec::from_iter(0..rng.random_range(3..8)), Vec::new());
            let all = [pass(rng, seed % 2 == 0), vec![long(rng, 12)]].concat();
            for _ in all.iter().flat_map(|chain| &chain.cuts) {
                let quorum =
                    Vec::from_iter(group.iter().copied().filter(|node| !out.contains(node)));
                let candidate = *quorum.choose(rng).unwrap();
                let next = left_out(&group, candidate, &out);
                assert_eq!(group.len() - next.len(), group.len() / 2 + 1);
                assert!(next.contains(&candidate) && next.iter().all(|node| !out.contains(node)));
                out = next;
            }
        }
    }
}
