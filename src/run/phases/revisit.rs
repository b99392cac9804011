//! Reads of registers that the workload has retired. A node that lost an old write, or kept one that was never
//! committed, shows that only if it is asked while it leads.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;

use checkers::history::{F, Kind, Op, Value};
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use workloads::generator::{Context, Generator, Invocation, Next};

use crate::systems::steering::ReadBack;

/// An audit reads this many of the keys that were changed last, and then older ones, each a sixth older than the one before.
const NEWEST: usize = 16;
/// A thorough one also reads this many keys whose last write timed out, out of this many recent ones. Then it reads those that
/// were found again: a write that one leader has shown must not be missing at the next.
const TIMED_OUT: (usize, usize) = (24, 128);
/// After one crash in this many, the keys are written again later, so that short rounds have overwrites too.
const REOPENED: u32 = 4;
pub(super) const MOST_SKIPPED: usize = 200;

pub(super) fn sometimes(
    workload: Box<dyn Generator>,
    percent: u8,
    audit: Arc<ReadBack>,
) -> Box<dyn Generator> {
    match percent {
        0 => workload,
        _ => Box::new(Revisit {
            workload,
            percent: percent.into(),
            written: Keys::default(),
            doubtful: Keys::default(),
            audit,
            audited: 0,
            newest: VecDeque::new(),
            unread: VecDeque::new(),
            sealed: Vec::new(),
            retired: HashSet::new(),
            changes: 0,
            timed_out: VecDeque::new(),
            found: VecDeque::new(),
        }),
    }
}

struct Revisit {
    workload: Box<dyn Generator>,
    percent: u32,
    written: Keys,
    /// Those with a write that was not acknowledged, and deleted ones. They get half of the reads.
    doubtful: Keys,
    audit: Arc<ReadBack>,
    /// The number of the last audit that has begun, and the keys that it has yet to read.
    audited: u32,
    unread: VecDeque<Value>,
    newest: VecDeque<Value>,
    /// The newest keys at the last crash. They get no writes, which would hide a loss.
    sealed: Vec<Value>,
    /// Those that stay so until the final reads, since a server may show a loss only once it has caught up.
    retired: HashSet<Value>,
    /// How many changes were acknowledged since the last crash.
    changes: usize,
    timed_out: VecDeque<Value>,
    found: VecDeque<Value>,
}

impl Revisit {
    /// The next key of an audit. Some writes go on, since a new leader may need one before it serves reads.
    fn audited_key(&mut self, ctx: &mut Context<'_>) -> Option<Value> {
        let asked = self.audit.asked.get();
        if std::mem::replace(&mut self.audited, asked) < asked {
            let ages = std::iter::successors(Some(NEWEST / 2), |age| {
                Some(age + age / 6 + ctx.rng.random_range(0..2))
            });
            let older = ages.map_while(|age| self.written.list.iter().nth_back(age));
            self.sealed = self.newest.iter().cloned().collect();
            let changed = self.newest.iter().take(std::mem::take(&mut self.changes));
            if !asked.is_multiple_of(REOPENED) {
                self.retired.extend(changed.cloned());
            }
            self.unread = self.newest.iter().chain(older).cloned().collect();
            if self.audit.is_thorough.is_on() {
                let some = (self.timed_out.make_contiguous()).sample(ctx.rng, TIMED_OUT.0);
                self.unread.extend(self.found.iter().chain(some).cloned());
                self.unread.make_contiguous().shuffle(ctx.rng);
            }
        }
        (self.audit.is_reading).set(!self.unread.is_empty());
        if self.unread.is_empty() {
            self.audit.done.set(asked);
            return None;
        }
        let key = self
            .unread
            .front()
            .filter(|_| ctx.rng.random_ratio(5, 6))?
            .clone();
        self.unread.rotate_left(1);
        Some(key)
    }
}

#[derive(Default)]
struct Keys {
    list: Vec<Value>,
    known: HashSet<Value>,
}

impl Generator for Revisit {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        if let Some(key) = self.audited_key(ctx)
            && let Some(process) = ctx.free.choose(ctx.rng)
        {
            return Next::Invoke(
                *process,
                Invocation::new(F::new("read"), Some(key), Value::Nil),
            );
        }
        if ctx.rng.random_ratio(self.percent, 100) {
            let keys = if ctx.rng.random() {
                &self.doubtful
            } else {
                &self.written
            };
            let key = keys
                .list
                .choose(ctx.rng)
                .or(self.written.list.choose(ctx.rng));
            if let Some((key, process)) = key.zip(ctx.free.choose(ctx.rng)) {
                return Next::Invoke(
                    *process,
                    Invocation::new(F::new("read"), Some(key.clone()), Value::Nil),
                );
            }
        }
        for _ in 0..MOST_SKIPPED {
            match self.workload.next(ctx) {
                Next::Invoke(_, op)
                    if matches!(op.f.as_str(), "write" | "cas")
                        && op.key.as_ref().is_some_and(|key| {
                            self.sealed.contains(key) || self.retired.contains(key)
                        }) => {}
                next => return next,
            }
        }
        // The workload does not move on to other keys.
        self.sealed.clear();
        self.retired.clear();
        self.workload.next(ctx)
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        if let Some(key) = op.key.as_ref().filter(|_| op.kind == Kind::Ok) {
            self.unread.retain(|other| other != key);
            if matches!(op.f.as_str(), "write" | "cas" | "delete") {
                self.newest.retain(|other| other != key);
                self.newest.push_front(key.clone());
                self.newest.truncate(NEWEST);
                self.changes += 1;
            }
        }
        match (op.f.as_str(), op.kind, &op.key) {
            ("write" | "cas", Kind::Info, Some(key)) => {
                self.timed_out.push_front(key.clone());
                self.timed_out.truncate(TIMED_OUT.1);
            }
            ("read", Kind::Ok, Some(key))
                if op.value != Value::Nil && self.timed_out.contains(key) =>
            {
                self.timed_out.retain(|other| other != key);
                self.found.push_front(key.clone());
                self.found.truncate(NEWEST);
            }
            _ => {}
        }
        let keys = match (op.f.as_str(), op.kind) {
            ("write" | "cas", Kind::Ok) => Some(&mut self.written),
            ("write" | "cas", Kind::Info) | ("write", Kind::Fail) | ("delete", Kind::Ok) => {
                Some(&mut self.doubtful)
            }
            _ => None,
        };
        if let Some((keys, key)) = keys.zip(op.key.as_ref())
            && keys.known.insert(key.clone())
        {
            keys.list.push(key.clone());
        }
        self.workload.update(ctx, op);
    }
}

#[cfg(test)]
mod tests {
    use checkers::history::Process;
    use rand::SeedableRng;
    use rand::rngs::ChaCha8Rng;

    use super::*;

    fn audited(writes: Vec<Invocation>) -> (Arc<ReadBack>, Box<dyn Generator>, ChaCha8Rng) {
        let audit = Arc::new(ReadBack::default());
        let writes = Box::new(workloads::generator::list(writes));
        let load = sometimes(writes, 1, Arc::clone(&audit));
        (audit, load, ChaCha8Rng::seed_from_u64(1))
    }

    fn context(rng: &mut ChaCha8Rng) -> Context<'_> {
        Context {
            now: 0,
            free: &[Process::Client(0)],
            total: 1,
            rng,
        }
    }

    fn op(kind: Kind, f: F, key: Option<Value>) -> Op {
        Invocation::new(f, key, Value::Int(1)).event(0, Process::Client(0), kind)
    }

    #[test]
    fn keys_written_just_before_a_crash_stay_unwritten_after_three_crashes_of_four() {
        let writes = (0..40)
            .chain(0..41)
            .map(|key| Invocation::new(F::new("write"), Some(Value::Int(key)), Value::Int(1)));
        let (audit, mut load, mut rng) = audited(writes.collect());
        let ctx = &mut context(&mut rng);
        let mut written = Vec::new();
        while let Next::Invoke(_, Invocation { f, key, .. }) = load.next(ctx) {
            let op = op(Kind::Ok, f, key);
            load.update(ctx, &op);
            if op.f == "write" {
                written.extend(op.key.and_then(|key| key.as_int()));
                if written.len() <= 40 && written.len() % 5 == 0 {
                    audit.ask();
                }
            }
        }
        // The keys 35 to 39 are still sealed.
        assert_eq!(written[40..], [15, 16, 17, 18, 19, 40]);
    }

    #[test]
    fn a_thorough_audit_reads_writes_that_timed_out_and_the_next_reads_those_that_it_found() {
        let (audit, mut load, mut rng) = audited(Vec::new());
        let ctx = &mut context(&mut rng);
        for key in 0..100 {
            load.update(ctx, &op(Kind::Info, F::new("write"), Some(Value::Int(key))));
        }
        let mut read = |is_thorough| {
            audit.is_thorough.set(is_thorough);
            let (asked, mut keys) = (audit.ask(), HashSet::new());
            while audit.done.get() < asked {
                if let Next::Invoke(_, read) = load.next(ctx) {
                    keys.insert(read.key.clone());
                    load.update(ctx, &op(Kind::Ok, read.f, read.key));
                }
            }
            keys
        };
        let [plain, first, second] = [false, true, true].map(&mut read);
        assert!(plain.len() <= 1 && first.len() >= TIMED_OUT.0);
        assert!(first.intersection(&second).count() >= NEWEST);
    }
}
