//! Whether the load tested something: operations succeed while nothing is broken, and more than a
//! handful of writes do.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use checkers::calls::Calls;
use checkers::calls::functions::{Access, Function};
use checkers::faults::{Event, Meaning};
use checkers::history::{Kind, Nanos};

use crate::nemesis::effects::Kind as Fault;
use crate::nemesis::scheduler::record::Record;
use crate::systems::error::ErrorKind;

/// A pass needs at least this many acknowledged writes.
pub(crate) const FEWEST_WRITES: usize = 10;

/// An example of the most frequent kind of error. The kind is the text before the first colon.
pub(crate) fn most_frequent<'e>(errors: impl IntoIterator<Item = &'e str>) -> Option<&'e str> {
    let mut kinds: BTreeMap<&str, (usize, &str)> = BTreeMap::new();
    for error in errors {
        let kind = error.split(':').next().unwrap_or_default();
        kinds.entry(kind).or_insert((0, error)).0 += 1;
    }
    kinds.into_values().max().map(|(_, example)| example)
}

/// Which of the last 32 operations of one function failed.
#[derive(Clone, Copy, Default)]
pub(crate) struct Recent(u32);

impl Recent {
    pub(crate) fn add(&mut self, has_failed: bool) {
        self.0 = self.0 << 1 | u32::from(has_failed);
    }

    pub(crate) fn mostly_failed(self) -> bool {
        self.0.count_ones() > u32::BITS / 2
    }
}

#[derive(Clone, Copy, Default)]
struct Tally {
    all: usize,
    failed: usize,
    /// Conditional operations that were turned down or aborted. They are not among `all`.
    refused: usize,
    recent: Recent,
}

impl Tally {
    fn add(&mut self, has_failed: bool) {
        self.all += 1;
        self.recent.add(has_failed);
        self.failed += usize::from(has_failed);
    }

    fn mostly_failed(self) -> bool {
        // A refusal is a sound answer, if the operation can succeed at all.
        let refused = if self.failed < self.all {
            self.refused
        } else {
            0
        };
        self.failed * 2 > self.all + refused
    }
}

/// How the operations of the load ended.
pub(super) struct Outcomes<'c> {
    calls: &'c Calls,
    /// By function: before the first fault, and whenever no fault was in force.
    tallies: Vec<(Tally, Tally)>,
    /// By function: how many have succeeded in a row, also during faults. It stays at [`FEWEST_WRITES`].
    streaks: Vec<usize>,
    /// Acknowledged writes, counted up to [`FEWEST_WRITES`].
    writes: usize,
    /// The calls that the tallies count as failed.
    failed: Vec<u32>,
    /// For how long the load went on after the last fault.
    healed_for: Duration,
}

impl<'c> Outcomes<'c> {
    /// With `asks_followers`, reads also go to followers that are meant to refuse them. With `lacks_nodes`, an operator's
    /// procedures count as one long fault.
    pub(super) fn of(
        calls: &'c Calls,
        events: &[Event<'_>],
        load: Option<(Nanos, Nanos)>,
        (asks_followers, lacks_nodes): (bool, bool),
    ) -> Self {
        let (start, end) = load.unwrap_or((0, Nanos::MAX));
        let mut broken = broken(events);
        let is_of_operator = |event: &&Event<'_>| {
            [Fault::Operations, Fault::Rounds]
                .iter()
                .any(|kind| *event.f == kind.row().name)
        };
        if let Some(all) = events.iter().find(is_of_operator).filter(|_| lacks_nodes) {
            broken.retain(|(from, _)| !(all.began..=all.ended).contains(from));
            let at = broken.partition_point(|(from, _)| *from < all.began);
            broken.insert(at, (all.began, all.ended));
        }
        let names = calls.fs.list();
        let mut tallies = vec![(Tally::default(), Tally::default()); names.len()];
        let (mut writes, mut failed, mut streaks) = (0, Vec::new(), vec![0; names.len()]);
        let is_conditional = |f: &str| Function::named(f).is_some_and(|f| f.is_conditional);
        let conditional: Vec<bool> = names.iter().map(|f| is_conditional(f)).collect();
        for ((call, at), access) in (0..).zip(0..calls.len()).zip(calls.accesses()) {
            let (began, f) = (calls.time(calls.begins[at]), usize::from(calls.f[at]));
            if began >= end {
                break;
            }
            if began < start {
                continue;
            }
            let is_ok = calls.outcome[at] == Kind::Ok;
            if is_ok && writes < FEWEST_WRITES {
                writes += usize::from(access == Access::Writes);
            }
            if streaks[f] < FEWEST_WRITES {
                streaks[f] = if is_ok { streaks[f] + 1 } else { 0 };
            }
            let next = broken.partition_point(|(_, to)| *to < began);
            let ended = calls.ended(call).unwrap_or(end);
            let meets_fault = broken.get(next).is_some_and(|(from, _)| *from <= ended);
            let is_turned_away = || {
                let error = calls.ops(call).1.and_then(|end| ErrorKind::of(&end));
                access != Access::Writes && error == Some(ErrorKind::NotLeader)
            };
            let is_refused = calls.outcome[at] == Kind::Fail;
            let is_abandoned = calls.outcome[at] == Kind::Info
                && calls.ops(call).1.and_then(|end| ErrorKind::of(&end))
                    == Some(ErrorKind::Abandoned);
            if meets_fault || is_abandoned || is_refused && asks_followers && is_turned_away() {
                continue;
            }
            let (before, outside) = &mut tallies[f];
            if is_refused && conditional[f] {
                outside.refused += 1;
                outside.recent.add(false);
                before.refused += usize::from(next == 0);
                continue;
            }
            failed.extend((!is_ok).then_some(call));
            outside.add(!is_ok);
            if next == 0 {
                before.add(!is_ok);
            }
        }
        Self {
            calls,
            tallies,
            streaks,
            writes,
            failed,
            healed_for: Duration::from_nanos(
                broken.last().map_or(0, |(_, to)| end.saturating_sub(*to)),
            ),
        }
    }

    /// That most operations failed from the start. Failures that begin only after a fault are its effect.
    pub(super) fn failing(&self) -> Option<String> {
        self.failures(|f| !self.has_worked(f))
    }

    /// Whether a function worked before the first fault. A rare one may hardly have run by then, so it can show that later.
    fn has_worked(&self, f: usize) -> bool {
        let (before, _) = self.tallies[f];
        before.all > 0 && !before.mostly_failed()
            || before.all < FEWEST_WRITES && self.streaks[f] >= FEWEST_WRITES
    }

    /// That an operation which worked before the faults still mostly fails this long after them.
    pub(super) fn still_failing(&self, after: Duration) -> Option<String> {
        let f = self.broken_for_good().filter(|_| !self.lacks_clients())?;
        let seconds = self.healed_for.as_secs();
        (self.healed_for >= after).then(|| {
            self.with_error(&format!(
                "most {f} operations still failed {seconds} s after healing"
            ))
        })
    }

    /// The same, if the client program is to blame.
    pub(super) fn unsent(&self) -> Option<String> {
        let f = self.broken_for_good().filter(|_| self.lacks_clients())?;
        Some(format!(
            "the client program started too slowly to send most {f} operations after healing"
        ))
    }

    /// A function that worked before the faults, and mostly fails in the end.
    fn broken_for_good(&self) -> Option<&str> {
        let mut named = self.calls.fs.list().iter().zip(&self.tallies).enumerate();
        let (_, (f, _)) = named.find(|(at, (_, (_, outside)))| {
            self.has_worked(*at) && outside.mostly_failed() && outside.recent.mostly_failed()
        })?;
        Some(f)
    }

    fn lacks_clients(&self) -> bool {
        let error = self.most_frequent_error();
        error.is_some_and(|error| ErrorKind::parse(&error) == ErrorKind::ClientBusy)
    }

    /// The load of a standard trial is not the user's to change.
    pub(super) fn too_few_writes(&self, is_standard: bool) -> Option<String> {
        let (writes, advice) = (
            self.writes,
            if is_standard {
                ""
            } else {
                "; raise load.time or load.rate"
            },
        );
        (writes < FEWEST_WRITES).then(|| format!("a pass needs {FEWEST_WRITES} acknowledged writes, and the load had {writes}{advice}"))
    }

    /// Whether some operation works, but mostly fails or aborts. Fewer clients may get it through.
    pub(super) fn is_contended(&self) -> bool {
        let mut all = self.tallies.iter().map(|(_, outside)| outside);
        let works = |tally: &Tally| tally.failed < tally.all;
        match all
            .clone()
            .filter(|tally| tally.all >= FEWEST_WRITES && tally.mostly_failed())
            .max_by_key(|tally| tally.failed)
        {
            Some(failing) => works(failing),
            None => all.any(|tally| {
                works(tally) && tally.failed + tally.refused > tally.all - tally.failed
            }),
        }
    }

    /// Of the operations that failed outside faults, if most did; otherwise of the whole run.
    pub(super) fn most_frequent_error(&self) -> Option<String> {
        if self.failures(|_| true).is_none() {
            return most_frequent(self.calls.errors().map(|(_, error)| error)).map(str::to_owned);
        }
        let errors = Vec::from_iter(
            self.failed
                .iter()
                .filter_map(|call| self.calls.ops(*call).1?.error),
        );
        most_frequent(errors.iter().map(String::as_str)).map(str::to_owned)
    }

    /// That most operations failed outside faults, if they did.
    pub(super) fn note(&self) -> Option<String> {
        self.failures(|_| true).map(|note| self.with_error(&note))
    }

    /// A sentence with the most frequent error of the run.
    pub(super) fn with_error(&self, sentence: &str) -> String {
        match self.most_frequent_error() {
            Some(error) => format!("{sentence}; the most frequent error: {error}"),
            None => sentence.to_owned(),
        }
    }

    fn failures(&self, counts: impl Fn(usize) -> bool) -> Option<String> {
        let named = self.calls.fs.list().iter().zip(&self.tallies).enumerate();
        // A rare operation that fails a few times shows nothing.
        let failing = named.filter_map(|(at, (f, (_, outside)))| {
            (outside.all >= FEWEST_WRITES && outside.mostly_failed() && counts(at))
                .then_some((f, outside))
        });
        let (f, Tally { all, failed, .. }) = failing.max_by_key(|(_, outside)| outside.failed)?;
        Some(format!(
            "{failed} of {all} {f} operations failed while no fault was in force"
        ))
    }
}

/// The times during which some fault was in force, in order.
fn broken(events: &[Event<'_>]) -> Vec<(Nanos, Nanos)> {
    let (mut times, mut open) = (Vec::new(), BTreeSet::new());
    for event in events.iter().filter(|event| !event.failed) {
        match Meaning::of(event.f.as_str()) {
            Meaning::Unknown if event.f == "failover" && open.is_empty() => {
                times.push((event.began, event.ended))
            }
            Meaning::Unknown if event.id().is_none() || Record::of(event.value).instant => {}
            Meaning::Injects(_) | Meaning::Unknown => {
                if open.is_empty() {
                    times.push((event.began, Nanos::MAX));
                }
                open.insert(event.id().ok_or(event.f.as_str()));
            }
            Meaning::Undoes(fault) => {
                if open.remove(&event.id().ok_or(fault.name))
                    && open.is_empty()
                    && let Some((_, to)) = times.last_mut()
                {
                    *to = event.ended;
                }
            }
            Meaning::Harmless => {}
        }
    }
    times
}

#[cfg(test)]
mod tests {
    use checkers::history::{History, notation};

    use super::*;

    #[test]
    fn a_read_that_first_runs_during_a_recovery_must_show_that_it_works() {
        // No read comes before the fault, and 30 fail after it.
        for (later, is_failing) in [(["ok"; 12], false), (["fail"; 12], true)] {
            let ends = ["fail"; 30].into_iter().chain(later).zip(0..);
            let text = Vec::from_iter(ends.map(|(end, p)| format!("{p}:r {p}:{end}")));
            let calls = Calls::of(&History::new(notation::ops(&text.join(" "))).unwrap());
            let mut load = Outcomes::of(&calls, &[], None, (false, false));
            assert!(load.failing().is_some());
            load.tallies[0].0 = Tally::default();
            assert_eq!(load.failing().is_some(), is_failing);
            assert_eq!(load.still_failing(Duration::ZERO).is_some(), !is_failing);
        }
    }

    #[test]
    fn operations_that_were_never_sent_do_not_blame_the_system() {
        let ends = ["ok"; 12].into_iter().chain(["fail"; 30]).zip(0..);
        let text = Vec::from_iter(ends.map(|(end, p)| format!("{p}:r {p}:{end}")));
        for (kind, is_of_client) in [(ErrorKind::ClientBusy, true), (ErrorKind::NotSent, false)] {
            let mut ops = notation::ops(&text.join(" "));
            for op in ops.iter_mut().filter(|op| op.kind == Kind::Fail) {
                op.error = Some(kind.to_string());
            }
            let calls = Calls::of(&History::new(ops).unwrap());
            let mut load = Outcomes::of(&calls, &[], None, (false, false));
            load.tallies[0].0 = Tally::default();
            assert_eq!(load.unsent().is_some(), is_of_client);
            assert_eq!(load.still_failing(Duration::ZERO).is_some(), !is_of_client);
        }
    }

    #[test]
    fn contention_is_told_from_an_operation_that_never_works() {
        // Compare-and-sets that succeed, are refused and are indeterminate.
        for (counts, is_failing, is_contended) in [
            ([7, 40, 9], false, true),
            ([2, 3, 20], true, true),
            ([0, 40, 12], true, false),
            ([20, 3, 0], false, false),
        ] {
            let ends = ["ok", "fail", "info"]
                .into_iter()
                .zip(counts)
                .flat_map(|(end, count)| vec![end; count]);
            let text = Vec::from_iter(ends.zip(0..).map(|(end, p)| format!("{p}:c1,2 {p}:{end}")));
            let mut ops = notation::ops(&text.join(" "));
            for op in &mut ops {
                op.error = match op.kind {
                    Kind::Fail => Some("mismatch".into()),
                    Kind::Info => Some("WriteTimeout".into()),
                    _ => None,
                };
            }
            let calls = Calls::of(&History::new(ops).unwrap());
            let load = Outcomes::of(&calls, &[], None, (false, false));
            assert_eq!(
                (load.failing().is_some(), load.is_contended()),
                (is_failing, is_contended),
                "{counts:?}"
            );
            assert_eq!(
                load.most_frequent_error().as_deref() == Some("WriteTimeout"),
                is_failing
            );
        }
    }
}
