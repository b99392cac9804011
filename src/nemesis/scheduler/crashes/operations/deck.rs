//! Chooses the fault for each step of a procedure: pure.

use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;

use crate::hosts::procedures::Act;
use crate::nemesis::effects::operations::Condition;

#[derive(Default)]
pub(super) struct Deck(Vec<(Act, Condition)>);

impl Deck {
    /// The condition that this step has met least often, and then any step.
    pub(super) fn deal(
        &mut self,
        act: &Act,
        mut among: Vec<Condition>,
        rng: &mut ChaCha8Rng,
    ) -> Condition {
        among.shuffle(rng);
        let rarest = among.into_iter().min_by_key(|condition| {
            let met = self.0.iter().filter(|(_, other)| other == condition);
            (
                met.clone().filter(|(other, _)| other == act).count(),
                met.count(),
            )
        });
        let condition = rarest.unwrap_or(Condition::Nothing);
        self.0.push((act.clone(), condition));
        condition
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use rand::SeedableRng;

    use super::*;

    #[test]
    fn every_condition_comes_before_any_repeats_and_then_every_pair() {
        let mut firsts = BTreeSet::new();
        for seed in 0..50 {
            let (mut deck, rng) = (Deck::default(), &mut ChaCha8Rng::seed_from_u64(seed));
            for act in [Act::Leave, Act::Join, Act::Joined].iter().cycle().take(15) {
                deck.deal(act, Condition::ALL.into(), rng);
            }
            assert_eq!(
                BTreeSet::from_iter(deck.0[..5].iter().map(|one| one.1)).len(),
                5
            );
            assert_eq!(BTreeSet::from_iter(&deck.0).len(), 15);
            firsts.insert(deck.0[0].1);
        }
        assert_eq!(firsts.len(), 5);
    }
}
