//! Choices without replacement. A search has only a few dozen episodes, so independent draws would repeat some
//! combinations and miss others.

use std::collections::BTreeMap;

use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;

/// How often each card was dealt for each purpose.
#[derive(Debug, Default)]
pub(super) struct Decks(BTreeMap<String, Vec<u32>>);

impl Decks {
    /// One of the cards that were dealt least often for this purpose.
    pub(super) fn deal<T: Clone>(&mut self, purpose: &str, cards: &[T], rng: &mut ChaCha8Rng) -> T {
        let dealt = self.0.entry(purpose.to_owned()).or_default();
        dealt.resize(cards.len(), dealt.iter().copied().min().unwrap_or(0));
        let rarest = Vec::from_iter(
            (0..cards.len()).filter(|card| Some(&dealt[*card]) == dealt.iter().min()),
        );
        let card = *rarest.choose(rng).expect("there is a choice");
        dealt[card] += 1;
        cards[card].clone()
    }
}
