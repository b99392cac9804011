//! Random histories that compare the near-linear algorithms with the brute-force judge of the
//! general search.

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::exact::{Exact, Finding, Row, by_key};
use super::search::Item;
use super::search::oracle::possible;
use crate::calls::{Calls, NEVER};
use crate::history::{Kind, Value};
use crate::made::{Made, history, int, perform, seeds, spaced};
use crate::model::Model;
use crate::{Budget, Checker, Search, Verdict};

/// Judges the calls, all of one object, both ways: whether they are linearizable, or none if the
/// algorithm does not apply. Where it gives an order, that order is replayed; what it gives as
/// evidence must be impossible by itself.
pub(super) fn agree<E: Exact, M: Model>(
    exact: impl Fn(&Calls) -> E,
    initial: &M,
    made: &[Made],
) -> Option<bool> {
    let items: Vec<Item<M::Call>> = made.iter().filter_map(Made::item::<M>).collect();
    let truth = possible(&items, initial);
    let (finding, order) = judge(&exact, made);
    match &finding {
        Finding::Search => return None,
        Finding::Unreadable(reason) => panic!("unreadable: {reason}: {made:#?}"),
        Finding::Linearizable { .. } => assert!(truth, "a miss: {made:#?}"),
        Finding::Violated(found) => {
            assert!(!truth, "a false alarm, {found:?}: {made:#?}");
            assert!(found.count > 0 && !found.listed.is_empty(), "no evidence");
            let mut starts: Vec<&Made> = made.iter().collect();
            starts.sort_by_key(|made| made.begins);
            for found in &found.listed {
                let calls = found.calls.iter().map(|&call| starts[call as usize]);
                let items: Vec<_> = calls.filter_map(Made::item::<M>).collect();
                assert!(
                    !possible(&items, initial),
                    "{found:?} proves nothing: {made:#?}"
                );
            }
        }
    }
    if let Some((calls, order)) = order {
        replay(&calls, &order, initial, made);
    }
    Some(truth)
}

/// What the random histories of an object are made of.
pub(super) struct Trial<M> {
    pub(super) initial: M,
    /// Something to ask: a function and its argument; the number rises with every call.
    pub(super) ask: fn(&mut ChaCha8Rng, i64) -> (&'static str, Value),
    /// The true answer of a copy in this state; none if it must refuse.
    pub(super) answer: fn(&M, &Made) -> Option<Value>,
    /// Any answer.
    pub(super) any: fn(&mut ChaCha8Rng, &Made) -> Value,
}

impl<M: Model> Trial<M> {
    /// Enqueues of values that all differ, and dequeues.
    pub(super) fn of_queue(initial: M, answer: fn(&M, &Made) -> Option<Value>) -> Self {
        Self {
            initial,
            ask: |rng, count| match rng.random_range(0..2) {
                0 => ("enqueue", int(count + 1)),
                _ => ("dequeue", Value::Nil),
            },
            answer,
            any: |rng, _| match rng.random_range(0..9) {
                0 => Value::Nil,
                value => int(value),
            },
        }
    }

    /// A few processes that ask one thing after another; true answers but for a share.
    fn make(
        &self,
        rng: &mut ChaCha8Rng,
        calls: usize,
        width: usize,
        false_share: f64,
    ) -> Vec<Made> {
        let mut made = spaced(rng, calls, width, 1, |rng, count, call| {
            (call.f, call.argument) = (self.ask)(rng, i64::try_from(count).expect("few"));
            if calls > 20 && rng.random_bool(0.8) {
                call.kind = Kind::Ok;
            }
            call.result = (self.any)(rng, call);
        });
        if false_share < 1.0 {
            self.come_true(rng, &mut made, false_share);
        }
        made
    }

    fn come_true(&self, rng: &mut ChaCha8Rng, made: &mut [Made], false_share: f64) {
        let mut state = self.initial.clone();
        perform(rng, made, |rng, call| {
            let Some(result) = (self.answer)(&state, call) else {
                if call.kind == Kind::Ok && !rng.random_bool(false_share) {
                    call.kind = Kind::Fail;
                }
                return;
            };
            call.result = result;
            if let Some(item) = call.item::<M>() {
                state = state.step(&item.call).expect("the true answer is legal");
            }
            if rng.random_bool(false_share) {
                call.result = (self.any)(rng, call);
            }
        });
    }

    /// Small histories against the brute-force judge.
    ///
    /// Of all the seeds one in `of`; at most the share `searched` may be left undecided.
    pub(super) fn agrees<E: Exact>(
        &self,
        name: &str,
        of: u64,
        exact: impl Fn(&Calls) -> E,
        searched: f64,
    ) {
        let seeds = seeds() / of;
        let (mut valid, mut invalid, mut undecided) = (0, 0, 0);
        for seed in 0..seeds {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let calls = rng.random_range(1..9);
            let width = rng.random_range(1..5);
            let share = if rng.random_bool(0.8) { 0.06 } else { 1.0 };
            let made = self.make(&mut rng, calls, width, share);
            match agree(&exact, &self.initial, &made) {
                Some(true) => valid += 1,
                Some(false) => invalid += 1,
                None => undecided += 1,
            }
        }
        println!("{name}: {valid} linearizable, {invalid} not, {undecided} to be searched");
        assert!(valid.min(invalid) * 15 > seeds, "lopsided: {name}");
        #[expect(clippy::cast_precision_loss, reason = "a share need not be precise")]
        let share = undecided as f64 / seeds as f64;
        assert!(share <= searched, "{name}: {share} are searched");
    }

    /// Large true histories are linearizable, in an order that is legal; with false answers in
    /// them they are judged as by the general search.
    pub(super) fn agrees_at_large<E: Exact>(&self, name: &str, exact: impl Fn(&Calls) -> E) {
        let (mut valid, mut invalid, mut orders) = (0, 0, 0);
        for seed in 0..60 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let long = if seed < 2 { 2000 } else { 400 };
            let calls = rng.random_range(300..long);
            let true_one = self.make(&mut rng, calls, 5, 0.0);
            let (finding, order) = judge(&exact, &true_one);
            let held = matches!(finding, Finding::Linearizable { .. });
            assert!(held, "{name}, seed {seed}: {finding:?}");
            if let Some((calls, order)) = order {
                replay(&calls, &order, &self.initial, &true_one);
                orders += 1;
            }
            if seed % 2 == 1 {
                continue;
            }
            let calls = rng.random_range(20..40);
            let faulty = self.make(&mut rng, calls, 3, 0.08);
            let (finding, order) = judge(&exact, &faulty);
            let searched = Search::new(name, self.initial.clone());
            let budget = Budget::unlimited().with_max_bytes(2 << 20);
            let verdict = searched.check(&history(&faulty), &budget).verdict;
            let context = || format!("{name}, seed {seed}: {finding:?}, {faulty:#?}");
            match &finding {
                Finding::Linearizable { .. } => {
                    assert_ne!(verdict, Verdict::Violated, "{}", context());
                    valid += 1;
                }
                Finding::Violated(_) => {
                    assert_ne!(verdict, Verdict::Held, "{}", context());
                    invalid += 1;
                }
                Finding::Search | Finding::Unreadable(_) => {}
            }
            if let Some((calls, order)) = order {
                replay(&calls, &order, &self.initial, &faulty);
            }
        }
        println!("{name}: {valid} and {invalid} of the faulty, {orders} orders replayed");
        assert!(orders > 50 && invalid > 2, "lopsided: {name}");
    }
}

/// Whether an order is legal, keeps real time and leaves out nothing that happened.
fn replay<M: Model>(calls: &Calls, order: &[u32], initial: &M, made: &[Made]) {
    let decode = |call: u32| M::decode(&calls.call(&calls.ops(call))).expect("it can be read");
    let mut there = vec![false; calls.len()];
    let (mut state, mut latest) = (initial.clone(), 0);
    for &call in order {
        let context = || format!("{call} in {order:?} of {made:#?}");
        assert!(
            !std::mem::replace(&mut there[call as usize], true),
            "twice: {}",
            context()
        );
        assert!(
            calls.ends[call as usize] >= latest,
            "too late: {}",
            context()
        );
        latest = latest.max(calls.begins[call as usize]);
        if let Some(decoded) = decode(call) {
            state = state
                .step(&decoded)
                .unwrap_or_else(|| panic!("illegal: {}", context()));
        }
    }
    for call in 0..u32::try_from(calls.len()).expect("few") {
        let required = calls.ends[call as usize] != NEVER && decode(call).is_some();
        assert!(
            there[call as usize] || !required,
            "left out {call}: {made:#?}"
        );
    }
}

/// The rows of a history of one object.
pub(super) fn rows(exact: &dyn Exact, calls: &Calls) -> Vec<Row> {
    let objects = by_key(exact, calls, &|_| true);
    objects.into_iter().flat_map(|(_, rows)| rows).collect()
}

type Judged = (Finding, Option<(Calls, Vec<u32>)>);

/// What is found of a history of one object, and its order.
fn judge<E: Exact>(exact: &impl Fn(&Calls) -> E, made: &[Made]) -> Judged {
    let calls = Calls::of(&history(made));
    let exact = exact(&calls);
    let rows = rows(&exact, &calls);
    let finding = exact.judge(&calls, &rows);
    let order = match finding {
        Finding::Linearizable { .. } => exact.order(&calls, &rows),
        Finding::Violated(_) | Finding::Search | Finding::Unreadable(_) => None,
    };
    (finding, order.map(|order| (calls, order)))
}

/// What is found of a history in the notation of tests.
pub(super) fn finding<E: Exact>(exact: impl Fn(&Calls) -> E, text: &str) -> Finding {
    let calls = Calls::of(&crate::history::notation::h(text));
    let exact = exact(&calls);
    exact.judge(&calls, &rows(&exact, &calls))
}
