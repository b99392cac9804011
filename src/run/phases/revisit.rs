//! Reads of registers that the workload has retired. A node that lost an old write, or kept one that was never
//! committed, shows that only if it is asked while it leads.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use checkers::history::{F, Kind, Op, Value};
use rand::RngExt;
use rand::seq::IndexedRandom;
use workloads::generator::{Context, Generator, Invocation, Next};

use crate::nemesis::scheduler::crashes::Audit;

/// An audit reads this many of the keys that were changed last, and then older ones, each a sixth older than the one before.
const NEWEST: usize = 16;
const MOST_SKIPPED: usize = 200;

pub(super) fn sometimes(
    workload: Box<dyn Generator>,
    percent: u8,
    audit: Arc<Audit>,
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
        }),
    }
}

struct Revisit {
    workload: Box<dyn Generator>,
    percent: u32,
    written: Keys,
    /// Those with a write that was not acknowledged, and deleted ones. They get half of the reads.
    doubtful: Keys,
    audit: Arc<Audit>,
    /// The number of the last audit that has begun, and the keys that it has yet to read.
    audited: usize,
    unread: VecDeque<Value>,
    newest: VecDeque<Value>,
    /// The newest keys at the last crash. They get no more writes, which would hide a loss from the final reads.
    sealed: Vec<Value>,
}

impl Revisit {
    /// The next key of an audit. Some writes go on, since a new leader may need one before it serves reads.
    fn audited_key(&mut self, ctx: &mut Context<'_>) -> Option<Value> {
        let asked = self.audit.asked.load(Ordering::Relaxed);
        if std::mem::replace(&mut self.audited, asked) < asked {
            let ages = std::iter::successors(Some(NEWEST / 2), |age| {
                Some(age + age / 6 + ctx.rng.random_range(0..2))
            });
            let older = ages.map_while(|age| self.written.list.iter().nth_back(age));
            self.sealed = self.newest.iter().cloned().collect();
            self.unread = self.newest.iter().chain(older).cloned().collect();
        }
        if self.unread.is_empty() {
            self.audit.done.store(asked, Ordering::Relaxed);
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
                        && op.key.as_ref().is_some_and(|key| self.sealed.contains(key)) => {}
                next => return next,
            }
        }
        // The workload does not move on to other keys.
        self.sealed.clear();
        self.workload.next(ctx)
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        if let Some(key) = op.key.as_ref().filter(|_| op.kind == Kind::Ok) {
            self.unread.retain(|other| other != key);
            if matches!(op.f.as_str(), "write" | "cas" | "delete") {
                self.newest.retain(|other| other != key);
                self.newest.push_front(key.clone());
                self.newest.truncate(NEWEST);
            }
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
