//! Locks that no two hold at once; the page is `checkers/pages/locks.md`.
//!
//! A hold is certain from the end of its acquire to the beginning of its owner's next release
//! that did not fail: in between, the owner may act on it. Two holds exclude each other if each
//! began to be certain before the other began to end; with holds in the order of their
//! beginnings, it is enough to look at the one so far that ends last.

use rustc_hash::FxHashMap;

use crate::by_object::ObjectChecker;
use crate::calls::objects::{Object, Unreadable};
use crate::calls::operations::Role;
use crate::calls::{Calls, Rank};
use crate::explain::{Clock, duration, of_calls};
use crate::findings::Findings;
use crate::history::dictionary::Interned;
use crate::history::{Kind, Nanos};

/// No more hold a lock at once than may.
#[derive(Clone, Copy, Debug)]
pub struct Locks {
    /// How many may hold it at once: more than one for a semaphore, which knows no shared
    /// holds.
    pub permits: usize,
    /// How long a hold lasts at the most, from the beginning of its acquire, where it is a lease.
    pub ttl: Option<Nanos>,
    /// How far the clocks that measure a lease may be apart over its time.
    pub uncertainty: Nanos,
}

impl Default for Locks {
    fn default() -> Self {
        Self {
            permits: 1,
            ttl: None,
            uncertainty: 0,
        }
    }
}

/// A time during which a lock was certainly held.
#[derive(Clone, Copy, Debug)]
struct Hold {
    from: u64,
    to: u64,
    is_shared: bool,
    acquire: u32,
    release: Option<u32>,
}

impl Hold {
    fn excludes(&self, other: &Self) -> bool {
        self.from < other.to && other.from < self.to && !(self.is_shared && other.is_shared)
    }

    fn calls(&self) -> impl Iterator<Item = u32> + use<> {
        [Some(self.acquire), self.release].into_iter().flatten()
    }
}

/// The token and the lifetime that an acquire was answered with.
pub(super) fn answer(calls: &Calls, acquire: u32) -> (Option<i64>, Option<Nanos>) {
    let number = calls.result(acquire);
    let int = |number: u32| calls.int(number);
    let part = |name| calls.part(number, name).and_then(int);
    // An acquire that answers its argument answers nothing.
    if number == calls.argument[acquire as usize] {
        return (None, None);
    }
    let ttl = part("ttl-ms").and_then(|ttl| u64::try_from(ttl).ok());
    let ttl = ttl.map(|ttl| ttl.saturating_mul(1_000_000));
    (int(number).or_else(|| part("token")), ttl)
}

/// The time, or where there are none the place in the order.
fn moment(calls: &Calls, rank: Rank) -> u64 {
    if calls.is_untimed() {
        u64::from(rank)
    } else {
        calls.time(rank)
    }
}

impl ObjectChecker for Locks {
    const NAME: &'static str = "locks";
    const OBJECTS: &'static str = "locks";
    const NEEDS: &'static str = "acquire";
    const COUNTS_CONTRADICTIONS: bool = true;
    const FIGURES: &'static [&'static str] = &["acquired", "certain_holds", "granted_while_held"];
    type Memory = ();

    fn judges(&self, object: &Object<'_>) -> bool {
        object.has_any(&[Role::Acquire])
    }

    fn check_object(
        &self,
        lock: &Object<'_>,
        (): &mut (),
        findings: &mut Findings,
    ) -> Result<(), Unreadable> {
        let history = lock.history;
        let acquired = || {
            lock.with_role(Role::Acquire)
                .filter(|call| history.is_ok(*call))
        };
        let answers = || acquired().map(|call| answer(history, call));
        let is_lease = self.ttl.is_some() || answers().any(|(_, ttl)| ttl.is_some());
        if is_lease && history.is_untimed() {
            findings.undecided(|| "needs timestamps, since leases expire".to_owned());
            return Ok(());
        }
        let holds = self.holds(lock);
        findings.count("acquired", acquired().count());
        findings.count("certain_holds", holds.len());
        let owner = |hold: &Hold| history.process_place(hold.acquire);
        let several = holds.iter().any(|hold| owner(hold) != owner(&holds[0]));
        let has_power = several && holds.len() > self.permits;
        findings.count("contested_locks", usize::from(has_power));
        let conflicts = if self.permits == 1 {
            self.judge_mutex(history, &holds)
        } else {
            self.judge_semaphore(&holds, findings)
        };
        findings.count("granted_while_held", conflicts.len());
        if !conflicts.is_empty() && !is_lease && answers().any(|(token, _)| token.is_some()) {
            let count = conflicts.len();
            findings.undecided(|| {
                format!(
                    "needs the TTL of its leases: {count} times a lock with fencing tokens was \
                     granted while another client held it, and the history does not show \
                     whether a lease had expired"
                )
            });
            return Ok(());
        }
        let name = match self.permits {
            1 => "mutual-exclusion",
            _ => "too-many-permits",
        };
        for (calls, conclusion) in conflicts {
            findings.add(name, 0, || {
                of_calls(history, name, lock.key, &calls, conclusion)
            });
        }
        Ok(())
    }

    fn lacks(&self, count: &dyn Fn(&str) -> usize) -> Option<String> {
        let permits = self.permits;
        let why =
            || format!("needs more than {permits} certain holds of one lock, by different clients");
        (count("contested_locks") == 0).then(why)
    }
}

/// The calls that prove a contradiction, and what follows from them.
type Conflict = (Vec<u32>, Vec<String>);

impl Locks {
    /// When the lock was certainly held, in the order of the beginnings.
    fn holds(&self, lock: &Object<'_>) -> Vec<Hold> {
        let history = lock.history;
        let roles = history.objects().roles();
        let mut holds: Vec<Hold> = Vec::new();
        // By process: the hold that is open.
        let mut open: FxHashMap<u32, usize> = FxHashMap::default();
        for &call in lock.calls {
            let at = call as usize;
            let role = roles[usize::from(history.f[at])];
            let is_acquire = role == Role::Acquire;
            if !is_acquire && role != Role::Release || history.outcome[at] == Kind::Fail {
                continue;
            }
            // A release may take effect at once, later, or never. A client that acquires the lock
            // again holds it once more, or longer, or has lost it in between.
            if let Some(hold) = open.remove(&history.process_place(call)) {
                let hold = &mut holds[hold];
                hold.to = hold.to.min(moment(history, history.begins[at]));
                hold.release = (!is_acquire).then_some(call);
            }
            if !is_acquire || !history.is_ok(call) {
                continue;
            }
            let lease = self.ttl.or_else(|| answer(history, call).1);
            let ends = lease.map_or(u64::MAX, |ttl| {
                let lasts = ttl.saturating_sub(self.uncertainty);
                history.time(history.begins[at]).saturating_add(lasts)
            });
            open.insert(history.process_place(call), holds.len());
            holds.push(Hold {
                from: moment(history, history.ends[at]),
                to: ends,
                is_shared: history.values.get(history.argument[at]) == Interned::Str("shared"),
                acquire: call,
                release: None,
            });
        }
        // A lease that had run out before it was granted was never certainly held.
        holds.retain(|hold| hold.from <= hold.to);
        holds.sort_unstable_by_key(|hold| (hold.from, hold.to, hold.acquire));
        holds
    }

    /// Where the lock was granted while another client certainly held it.
    fn judge_mutex(&self, calls: &Calls, holds: &[Hold]) -> Vec<Conflict> {
        // Of the holds so far those that end last: of all, and of those that are not shared.
        let mut last: [Option<&Hold>; 2] = [None, None];
        let mut conflicts = Vec::new();
        for hold in holds {
            let against = last[usize::from(hold.is_shared)];
            if let Some(other) = against.filter(|other| other.excludes(hold)) {
                let both = other.calls().chain(hold.calls());
                conflicts.push((both.collect(), self.describe(calls, other, hold)));
            }
            let counts = if hold.is_shared { 1 } else { 2 };
            for last in &mut last[..counts] {
                if last.is_none_or(|last| hold.to > last.to) {
                    *last = Some(hold);
                }
            }
        }
        conflicts
    }

    /// Two holds that exclude each other.
    fn describe(&self, calls: &Calls, one: &Hold, other: &Hold) -> Vec<String> {
        let untimed = calls.is_untimed();
        let (from, to) = (one.from.max(other.from), one.to.min(other.to));
        let clock = Clock::new(
            [from, to].into_iter().filter(|time| *time != u64::MAX),
            untimed,
        );
        let word = |moment: u64| match moment {
            u64::MAX => "the end".to_owned(),
            moment => clock.time(moment.saturating_sub(u64::from(untimed))),
        };
        let (from, to) = (word(from), word(to));
        let mut conclusion = vec![format!("Both clients held the lock from {from} to {to}.")];
        if let Some(ttl) = self.ttl.or_else(|| answer(calls, one.acquire).1) {
            conclusion.push(format!(
                "The lease of {} is counted from the start of its acquire, minus {} for clock error.",
                duration(ttl),
                duration(self.uncertainty)
            ));
        }
        conclusion
    }

    /// Where more held the semaphore than may. A hold of a single instant is in the way of what
    /// was held before and after it.
    fn judge_semaphore(&self, holds: &[Hold], findings: &mut Findings) -> Vec<Conflict> {
        // At one time: first what ends, then what is an instant, then what begins.
        let mut events: Vec<(u64, u8, usize)> = Vec::with_capacity(holds.len() * 2);
        for (place, hold) in holds.iter().enumerate() {
            if hold.from == hold.to {
                events.push((hold.from, 1, place));
            } else {
                events.extend([(hold.from, 2, place), (hold.to, 0, place)]);
            }
        }
        events.sort_unstable();
        let mut held: Vec<usize> = Vec::new();
        let mut conflicts = Vec::new();
        for (_, event, place) in events {
            if event == 0 {
                held.retain(|&other| other != place);
                continue;
            }
            held.push(place);
            findings.largest("most_holders_at_once", held.len() as u64);
            if held.len() > self.permits {
                let those = held.iter().rev().take(self.permits + 1);
                let proof = those.flat_map(|&hold| holds[hold].calls()).collect();
                let (count, permits) = (held.len(), self.permits);
                let conclusion =
                    format!("{count} clients held it at once, but it has {permits} permits.");
                conflicts.push((proof, vec![conclusion]));
            }
            if event == 1 {
                held.pop();
            }
        }
        conflicts
    }
}
