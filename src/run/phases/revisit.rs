//! Reads of registers that the workload has retired. A node that lost an old write, or kept one that was never
//! committed, shows that only if it is asked while it leads.

use std::collections::HashSet;

use checkers::history::{F, Kind, Op, Value};
use rand::RngExt;
use rand::seq::IndexedRandom;
use workloads::generator::{Context, Generator, Invocation, Next};

pub(super) fn sometimes(workload: Box<dyn Generator>, percent: u8) -> Box<dyn Generator> {
    match percent {
        0 => workload,
        _ => Box::new(Revisit {
            workload,
            percent: percent.into(),
            written: Keys::default(),
            doubtful: Keys::default(),
        }),
    }
}

struct Revisit {
    workload: Box<dyn Generator>,
    percent: u32,
    written: Keys,
    /// Those with a write that was not acknowledged. They get half of the reads.
    doubtful: Keys,
}

#[derive(Default)]
struct Keys {
    list: Vec<Value>,
    known: HashSet<Value>,
}

impl Generator for Revisit {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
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
        self.workload.next(ctx)
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        let keys = match (op.f.as_str(), op.kind) {
            ("write" | "cas", Kind::Ok) => Some(&mut self.written),
            ("write" | "cas", Kind::Info) | ("write", Kind::Fail) => Some(&mut self.doubtful),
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
