//! Leases: each client is granted one, and renews it until it is gone. Now and then it lets one expire, so that
//! the system also has grants and revocations to store.

use std::collections::HashMap;

use checkers::history::{Kind, Op, Process, Value};
use checkers::{About, Availability};

use crate::generator::{Context, Generator, Next, some_process};
use crate::load::{Values, on, percent};
use crate::{Options, Workload};

/// In place of a renewal.
const ABANDONED_PERCENT: u32 = 2;

pub(crate) fn workload(_: &Options) -> Workload {
    let leases = About::find("leases").expect("it is listed");
    Workload::new(
        "lease",
        Holders::default(),
        vec![(leases.build)(), Box::new(Availability)],
    )
}

#[derive(Default)]
struct Holders {
    held: HashMap<Process, Value>,
    /// The leases of processes that timed out. Others take them over, as a client would after reconnecting.
    orphans: Vec<Value>,
    names: Values,
}

impl Generator for Holders {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        let Some(process) = some_process(ctx) else {
            return Next::Wait { until: None };
        };
        let held = self.held.remove(&process).or_else(|| self.orphans.pop());
        let invocation = match held.filter(|_| !percent(ctx.rng, ABANDONED_PERCENT)) {
            Some(lease) => on(&lease, "renew", Value::Nil),
            None => on(
                &Value::str(&format!("lease{}", self.names.fresh())),
                "grant",
                Value::Nil,
            ),
        };
        Next::Invoke(process, invocation)
    }

    fn update(&mut self, _: &Context<'_>, op: &Op) {
        match (op.kind, op.f.as_str(), &op.value) {
            (Kind::Ok, _, Value::Int(_)) | (Kind::Fail, "renew", _) => self
                .held
                .extend(op.key.clone().map(|lease| (op.process, lease))),
            (Kind::Info, "renew", _) => self.orphans.extend(op.key.clone()),
            _ => {}
        }
    }
}
