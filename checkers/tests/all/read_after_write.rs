//! The claim `read-after-write` against its definition.

use checkers::history::notation::h;
use checkers::{About, Budget, Verdict};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

fn verdict(checker: &str, history: &str) -> Verdict {
    let checker = (About::find(checker).expect("it exists").build)();
    checker.check(&h(history), &Budget::unlimited()).verdict
}

#[test]
fn only_an_acknowledged_write_must_stay_visible() {
    use Verdict::{Held, Undecided, Violated};
    for (history, expected) in [
        (
            "0:w1 0:ok 0:w2 0:info 1:r 1:ok=2 1:r 1:ok=1",
            [Held, Violated],
        ),
        ("0:w1 0:ok 0:w2 0:ok 1:r 1:ok=1", [Violated, Violated]),
        ("0:w1 0:info 1:r 1:ok=1 1:r 1:ok=1", [Undecided, Held]),
    ] {
        let verdicts = ["read-after-write", "stale"].map(|checker| verdict(checker, history));
        assert_eq!(verdicts, expected, "{history}");
    }
}

/// The positions of an invocation and of its acknowledgement, which is `usize::MAX` if none came.
#[derive(Clone, Copy)]
struct Call {
    begins: usize,
    ends: usize,
    value: usize,
}

/// A history of three clients, with its writes and its reads. The first write is the initial nil.
fn random(rng: &mut ChaCha8Rng) -> (String, Vec<Call>, Vec<Call>) {
    let call = |begins, ends, value| Call {
        begins,
        ends,
        value,
    };
    let (mut events, mut writes, mut reads) = (Vec::new(), vec![call(0, 0, 0)], Vec::new());
    let mut open = [None; 3];
    for at in 1..rng.random_range(4..24) {
        let client = rng.random_range(0..3);
        let (process, event) = match open[client].take() {
            None if rng.random() => {
                open[client] = Some((at, Some(writes.len())));
                writes.push(call(at, usize::MAX, writes.len()));
                (at, format!("w{}", writes.len() - 1))
            }
            None => {
                open[client] = Some((at, None));
                (at, "r".to_owned())
            }
            Some((begins, Some(_))) if rng.random_ratio(1, 3) => (begins, "info".to_owned()),
            Some((begins, Some(write))) => {
                writes[write].ends = at;
                (begins, "ok".to_owned())
            }
            Some((begins, None)) => {
                let value = rng.random_range(writes.len().saturating_sub(3)..writes.len());
                reads.push(call(begins, at, value));
                match value {
                    0 => (begins, "ok=nil".to_owned()),
                    value => (begins, format!("ok={value}")),
                }
            }
        };
        events.push(format!("{process}:{event}"));
    }
    (events.join(" "), writes, reads)
}

#[test]
fn it_agrees_with_the_definition() {
    let mut counts = [0; 3];
    for seed in 0..20_000 {
        let (history, writes, reads) = random(&mut ChaCha8Rng::seed_from_u64(seed));
        let after = |begins: usize, read: &Call| {
            (writes.iter()).any(|write| write.begins > begins && write.ends < read.begins)
        };
        let (at, expected) = if reads
            .iter()
            .any(|read| after(writes[read.value].ends, read))
        {
            (0, Verdict::Violated)
        } else if reads.iter().any(|read| after(0, read)) {
            (1, Verdict::Held)
        } else {
            (2, Verdict::Undecided)
        };
        assert_eq!(verdict("read-after-write", &history), expected, "{history}");
        counts[at] += 1;
    }
    assert!(counts.iter().all(|count| *count > 500), "{counts:?}");
}
