//! Keys that one client wrote in order; the page is `checkers/pages/sequential-keys.md`.

use rustc_hash::FxHashMap;

use super::causal_reverse::{by_object, judge_order};
use super::write_once::WriteOnce;
use crate::calls::{Calls, NEVER};
use crate::explain::of_calls;
use crate::findings::Findings;
use crate::history::Kind;
use crate::{Anomaly, Budget, Checker, Report};

/// What a read sees of one client's writes comes with that client's earlier ones.
#[derive(Clone, Copy, Debug, Default)]
pub struct SequentialKeys;

impl Checker for SequentialKeys {
    fn name(&self) -> &'static str {
        "sequential-keys"
    }

    fn judge(&self, calls: &Calls, _: &Budget) -> Report {
        let no_power = "needs a read that looked at two keys which one client wrote one after the \
                        other, and that saw the later one";
        judge_order(self.name(), calls, [judge_steps, judge_lists], no_power)
    }
}

/// The client that wrote a key, and the call.
fn written(calls: &Calls, once: &WriteOnce, place: u32) -> Option<(u32, u32)> {
    let writer = once.keys[place as usize].writer?;
    Some((calls.process_place(writer), writer))
}

/// Whether the write of a key certainly happened: an unknown one that was seen did.
fn happened(calls: &Calls, once: &WriteOnce, place: u32) -> bool {
    let key = &once.keys[place as usize];
    let ok = key
        .writer
        .is_some_and(|writer| calls.outcome[writer as usize] == Kind::Ok);
    ok || key.certain != NEVER
}

fn judge_steps(calls: &Calls, once: &WriteOnce, findings: &mut Findings) {
    // Of one read: by client the last write that was seen, and the first that was looked at.
    let mut of_client: FxHashMap<u32, (Option<u32>, u32)> = FxHashMap::default();
    for read in &once.reads {
        of_client.clear();
        let mut looked = 0;
        for (place, seen) in once.looked(read) {
            looked += 1;
            let Some((client, writer)) = written(calls, once, place) else {
                continue;
            };
            let (last, first) = of_client.entry(client).or_insert((None, writer));
            *first = (*first).min(writer);
            let later = |other: u32| written(calls, once, other) < Some((client, writer));
            if seen && last.is_none_or(later) {
                *last = Some(place);
            }
        }
        findings.count("reads", usize::from(looked > 1));
        let (mut power, mut bad) = (false, None);
        for (place, seen) in once.looked(read) {
            let Some((client, writer)) = written(calls, once, place) else {
                continue;
            };
            let Some(&(Some(last), _)) = of_client.get(&client) else {
                continue;
            };
            let earlier = written(calls, once, last) > Some((client, writer));
            power |= earlier;
            if earlier && !seen && happened(calls, once, place) && bad.is_none() {
                bad = Some((place, last));
            }
        }
        findings.count("reads_with_power", usize::from(power));
        if let Some((missed, last)) = bad {
            findings.count("reads_out_of_order", 1);
            findings.add("sequential-order", 0, || {
                describe(calls, once, read.call, missed, last)
            });
        }
    }
}

fn judge_lists(calls: &Calls, once: &WriteOnce, findings: &mut Findings) {
    // By object: its elements that are there, client by client in their order. By place: how
    // many of its client come before it, and where that client's begin.
    let objects = by_object(once, |place| {
        happened(calls, once, place)
            .then(|| written(calls, once, place))
            .flatten()
    });
    let mut within = vec![(0_u32, 0_u32); once.keys.len()];
    for places in in_order(&objects) {
        let mut start = (u32::MAX, 0);
        for (at, &place) in (0..).zip(places) {
            let client = written(calls, once, place).map_or(u32::MAX, |(client, _)| client);
            if client != start.0 {
                start = (client, at);
            }
            within[place as usize] = (start.1, at - start.1);
        }
    }
    // Of one read: where a client's elements begin, how many it saw and the last it saw.
    let mut of_client: FxHashMap<u32, (u32, u32)> = FxHashMap::default();
    let mut seen_by = vec![0_u32; once.keys.len()];
    for (number, read) in (1..).zip(&once.reads) {
        of_client.clear();
        let mut power = false;
        for (place, _) in once.looked(read) {
            seen_by[place as usize] = number;
            let (start, before) = within[place as usize];
            power |= before > 0;
            let (count, last) = of_client.entry(start).or_insert((0, place));
            *count += 1;
            if within[*last as usize].1 < before {
                *last = place;
            }
        }
        findings.count("reads", 1);
        findings.count("reads_with_power", usize::from(power));
        let object = calls.key[read.call as usize];
        let all = objects.get(&object).map_or(&[][..], Vec::as_slice);
        let short = once.looked(read).find_map(|(place, _)| {
            let (start, _) = within[place as usize];
            let (count, last) = *of_client.get(&start)?;
            let before = within[last as usize].1;
            (count <= before).then_some((start, last))
        });
        let Some((start, last)) = short else { continue };
        let those = all.iter().skip(start as usize);
        let missed = those
            .copied()
            .find(|&place| seen_by[place as usize] != number);
        if let Some(missed) = missed {
            findings.count("reads_out_of_order", 1);
            findings.add("sequential-order", 0, || {
                describe(calls, once, read.call, missed, last)
            });
        }
    }
}

/// The objects in the order of their first element.
fn in_order(objects: &FxHashMap<u32, Vec<u32>>) -> Vec<&Vec<u32>> {
    let mut all: Vec<&Vec<u32>> = objects.values().collect();
    all.sort_unstable_by_key(|places| places.first().copied());
    all
}

fn describe(calls: &Calls, once: &WriteOnce, read: u32, missed: u32, seen: u32) -> Anomaly {
    let writers = [missed, seen].map(|place| once.keys[place as usize].writer);
    let mut proof: Vec<u32> = writers.into_iter().flatten().collect();
    let client = proof.first().map(|&writer| calls.process(writer));
    proof.push(read);
    let [missed, seen] = [missed, seen].map(|place| once.word(calls, place));
    let client = client.map_or_else(|| "One client".to_owned(), |client| client.to_string());
    let conclusion = format!(
        "{client} wrote {missed} and then {seen}, but {} read {seen} without {missed}.",
        calls.process(read)
    );
    let object = calls.key[read as usize];
    of_calls(calls, "sequential-order", object, &proof, [conclusion])
}
