//! Reads that see a later write and miss an earlier one; the page is
//! `checkers/pages/causal-reverse.md`.
//!
//! A read is bad if of the keys it missed one had certainly been written before a key that it
//! saw began to be. It is enough to compare the missed key that was written soonest with the
//! seen key whose write began last. In lists the missed are all elements that were not returned: in the order in which
//! they were certain, the first that is missing is found after at most as many as were returned.

use rustc_hash::FxHashMap;

use super::write_once::WriteOnce;
use crate::calls::{Calls, NEVER};
use crate::explain::of_calls;
use crate::findings::Findings;
use crate::{Anomaly, Budget, Checker, Report};

/// What a read sees comes with everything that had been written before it.
#[derive(Clone, Copy, Debug, Default)]
pub struct CausalReverse;

impl Checker for CausalReverse {
    fn name(&self) -> &'static str {
        "causal-reverse"
    }

    fn judge(&self, calls: &Calls, _: &Budget) -> Report {
        let no_power = "needs a read of two keys that were written one after the other, which saw the later write";
        let mut report = judge_order(self.name(), calls, [judge_steps, judge_lists], no_power);
        let reversed = report.number("reads_out_of_order").unwrap_or(0);
        report.figure("reversed_reads", reversed);
        report
    }
}

/// Judges the reads of some keys that are written once.
type JudgeReads = fn(&Calls, &WriteOnce, &mut Findings);

/// Judges a claim about the order in which keys were written: those of transactions, and the
/// elements of lists.
pub(super) fn judge_order(
    name: &str,
    calls: &Calls,
    [judge_steps, judge_lists]: [JudgeReads; 2],
    no_power: &str,
) -> Report {
    let mut findings = Findings::default();
    for figure in ["reads", "reads_with_power", "reads_out_of_order"] {
        findings.count(figure, 0);
    }
    let steps = WriteOnce::of_steps(calls, &mut findings);
    judge_steps(calls, &steps, &mut findings);
    let lists = WriteOnce::of_lists(calls, &mut findings);
    judge_lists(calls, &lists, &mut findings);
    let left_out = steps.left_out() + lists.left_out();
    findings.count("keys_left_out", left_out);
    let lacking = if findings.number("reads") == 0 {
        let why = "needs reads of several keys, or of lists, each key and element written once";
        Some(why.to_owned())
    } else if left_out > 0 {
        Some(steps.lacking().unwrap_or_else(|| {
            format!("needs keys that are written once; {left_out} were not, and are left out")
        }))
    } else {
        (findings.number("reads_with_power") == 0).then(|| no_power.to_owned())
    };
    findings.count_contradictions();
    findings.report(name, calls, lacking)
}

fn judge_steps(calls: &Calls, once: &WriteOnce, findings: &mut Findings) {
    for read in &once.reads {
        let mut soonest: Option<u32> = None;
        let mut soonest_missed: Option<u32> = None;
        let mut latest: Option<u32> = None;
        let certain = |place: u32| once.keys[place as usize].certain;
        for (place, seen) in once.looked(read) {
            if soonest.is_none_or(|other| certain(place) < certain(other)) {
                soonest = Some(place);
            }
            if !seen && soonest_missed.is_none_or(|other| certain(place) < certain(other)) {
                soonest_missed = Some(place);
            }
            if seen && begins(calls, once, latest) < begins(calls, once, Some(place)) {
                latest = Some(place);
            }
        }
        let last = begins(calls, once, latest);
        let before = |place: Option<u32>| place.is_some_and(|place| certain(place) < last);
        findings.count("reads", usize::from(once.looked(read).nth(1).is_some()));
        findings.count("reads_with_power", usize::from(before(soonest)));
        if let (Some(missed), Some(seen)) = (soonest_missed.filter(|&m| before(Some(m))), latest) {
            findings.count("reads_out_of_order", 1);
            findings.add("causal-reverse", 0, || {
                describe(calls, once, read.call, missed, seen)
            });
        }
    }
}

/// When the write of a key began; zero without one.
fn begins(calls: &Calls, once: &WriteOnce, place: Option<u32>) -> u32 {
    let writer = place.and_then(|place| once.keys[place as usize].writer);
    writer.map_or(0, |writer| calls.begins[writer as usize])
}

/// The places of the elements of each object that are there for ever, as `order` has them.
pub(super) fn by_object<K: Ord>(
    once: &WriteOnce,
    order: impl Fn(u32) -> Option<K>,
) -> FxHashMap<u32, Vec<u32>> {
    let mut objects: FxHashMap<u32, Vec<u32>> = FxHashMap::default();
    for (place, (key, pair)) in (0..).zip(once.keys.iter().zip(once.places.list())) {
        if !key.left_out && order(place).is_some() {
            objects.entry(pair.0).or_default().push(place);
        }
    }
    let sort = |places: &mut Vec<u32>| places.sort_by_cached_key(|&place| order(place));
    objects.values_mut().for_each(sort);
    objects
}

fn judge_lists(calls: &Calls, once: &WriteOnce, findings: &mut Findings) {
    let certain = |place: u32| once.keys[place as usize].certain;
    let objects = by_object(once, |place| Some(certain(place)).filter(|c| *c != NEVER));
    // By place: the last read that saw the element, counted from one.
    let mut seen_by = vec![0_u32; once.keys.len()];
    for (number, read) in (1..).zip(&once.reads) {
        let mut latest = None;
        for (place, _) in once.looked(read) {
            seen_by[place as usize] = number;
            if begins(calls, once, latest) < begins(calls, once, Some(place)) {
                latest = Some(place);
            }
        }
        let object = calls.key[read.call as usize];
        let all = objects.get(&object).map_or(&[][..], Vec::as_slice);
        let last = begins(calls, once, latest);
        findings.count("reads", 1);
        findings.count(
            "reads_with_power",
            usize::from(all.first().is_some_and(|&first| certain(first) < last)),
        );
        let missed = all.iter().find(|place| seen_by[**place as usize] != number);
        let missed = missed.copied().filter(|&missed| certain(missed) < last);
        if let (Some(missed), Some(seen)) = (missed, latest) {
            findings.count("reads_out_of_order", 1);
            findings.add("causal-reverse", 0, || {
                describe(calls, once, read.call, missed, seen)
            });
        }
    }
}

fn describe(calls: &Calls, once: &WriteOnce, read: u32, missed: u32, seen: u32) -> Anomaly {
    let key = &once.keys[missed as usize];
    let writers = [missed, seen].map(|place| once.keys[place as usize].writer);
    let mut proof: Vec<u32> = writers.into_iter().flatten().collect();
    proof.extend([read, key.told_by]);
    let [missed, seen] = [missed, seen].map(|place| once.word(calls, place));
    let how = if Some(key.told_by) == key.writer {
        "acknowledged"
    } else {
        "seen"
    };
    let conclusion = format!(
        "The write of {missed} was {how} before the write of {seen} began, but {} read {seen} \
         without {missed}.",
        calls.process(read)
    );
    let object = calls.key[read as usize];
    of_calls(calls, "causal-reverse", object, &proof, [conclusion])
}
