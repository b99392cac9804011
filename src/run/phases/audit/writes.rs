//! The writes that show whether a cluster has recovered. They come after the final reads and stay out
//! of the history, so that they can neither hide a lost write nor count as one.

use std::time::Duration;

use checkers::calls::functions::Access;
use checkers::history::{F, Kind, Nanos, Op, Value};
use workloads::generator::{Context, Generator, Invocation, Next, from_fn, list, rate, time_limit};

use super::{Phases, RunError, Testbed};
use crate::systems::error::ErrorKind;
use crate::systems::shards::pinned;
use crate::trial::evidence::load::most_frequent;
use crate::trial::evidence::{Settling, Writes};

/// How long a new cluster may take until it serves.
pub(super) const FIRST_WRITE: Duration = Duration::from_secs(30);
/// Operations a second, unless the load had fewer.
const RATE: u32 = 50;
/// Writes are tried at least so long, and each may take so long.
const GRACE: Duration = Duration::from_secs(2);
/// Writes that need no state, each with a key that no workload uses. Other workloads continue.
const PLAIN: [(&str, &str); 3] = [("write", "r0"), ("add", "s0"), ("acquire", "l0")];

impl<T: Testbed> Phases<'_, T> {
    /// A new cluster may listen long before it can write.
    pub(super) async fn await_first_write(&mut self, roles: &Settling) -> Result<(), RunError> {
        if self.plan.audits_members() {
            let now = self.now();
            self.try_writes(&mut list([]), (now, FIRST_WRITE), roles)
                .await?;
        }
        Ok(())
    }

    /// Tries writes until one succeeds on each shard, or for `limit`.
    pub(super) async fn try_writes(
        &mut self,
        workload: &mut dyn Generator,
        (healed_at, limit): (Nanos, Duration),
        settling: &Settling,
    ) -> Result<Writes, RunError> {
        let mut writes = Writes::default();
        for shard in 0..settling.shards.len().max(1) {
            let shard = (!settling.shards.is_empty()).then_some(shard);
            writes = self
                .try_writes_on(shard, workload, (healed_at, limit), settling)
                .await?;
            if !writes.succeeded {
                if let Some((error, shard)) = writes.error.as_mut().zip(shard) {
                    *error += &format!(" (shard {})", shard + 1);
                }
                break;
            }
        }
        Ok(writes)
    }

    async fn try_writes_on(
        &mut self,
        shard: Option<usize>,
        workload: &mut dyn Generator,
        (healed_at, limit): (Nanos, Duration),
        settling: &Settling,
    ) -> Result<Writes, RunError> {
        let load = &self.plan.load;
        let mut plain = plain_writes(&load.workload, shard);
        let operations: &mut dyn Generator = match &mut plain {
            Some(plain) => plain,
            None => workload,
        };
        let (per_s, timeout) = (
            load.rate.map_or(RATE, |rate| rate.min(RATE)),
            load.timeout.max(GRACE),
        );
        let (mut wait, mut ends) = (self.wait(limit), Vec::<Op>::new());
        loop {
            // A client that times out connects anew. If that is slow, as on a busy machine, short timeouts keep every
            // write from succeeding. So the second half of the time has few writes, and patient ones.
            let (time, per_s, timeout) =
                match self.plan.system.described().is_some() && limit / 4 > timeout {
                    true if ends.is_empty() => (limit / 2, per_s, timeout),
                    true => (wait.left(), 1, limit / 4),
                    false => (wait.left(), per_s, timeout),
                };
            let operations = UntilWritten {
                operations: &mut *operations,
                is_written: false,
            };
            let mut paced = time_limit(time.max(GRACE), rate(per_s, operations));
            let new = self
                .unrecorded(&mut paced, self.clock().stretch(timeout))
                .await?;
            let is_done = new.is_empty() || new.iter().any(is_taken);
            ends.extend(new);
            if is_done || self.is_over(&mut wait) {
                break;
            }
        }
        ends.retain(|op| op.kind != Kind::Invoke && is_write(op));
        let success = ends.iter().find(|op| is_taken(op));
        let error = most_frequent(ends.iter().filter_map(|op| op.error.as_deref()));
        let is_misdirected = self.plan.system.is(|system| system.steps.leads.is_some())
            && !settling.leaders.is_empty()
            && error.map(ErrorKind::parse) == Some(ErrorKind::NotLeader);
        Ok(Writes {
            lapses: Default::default(),
            action: None,
            attempts: ends.len(),
            succeeded: success.is_some(),
            after_ms: success
                .or(ends.last())
                .map_or(0, |op| (op.time - healed_at) / 1_000_000),
            error: error.map(str::to_owned),
            misdirected: is_misdirected.then(|| {
                "the node that clients take for the leader refuses writes; check the step leads"
                    .to_owned()
            }),
        })
    }
}

fn plain_writes(workload: &str, shard: Option<usize>) -> Option<impl Generator + use<>> {
    let operations = workloads::find(workload)?.operations;
    let (f, key) = PLAIN.into_iter().find(|(f, _)| operations.contains(f))?;
    let mut numbers = 1..;
    Some(from_fn(move |_| {
        let number = numbers.next()?;
        let (key, value) = match f {
            // An attempt of unknown outcome may hold its lock for good.
            "acquire" => (format!("{key}{number}"), Value::Nil),
            _ => (key.to_owned(), Value::Int(number)),
        };
        let key = shard.map_or(key.clone(), |shard| pinned(&key, shard));
        Some(Invocation::new(F::new(f), Some(Value::str(&key)), value))
    }))
}

/// A primary that has lost the run's tables takes writes all the same.
fn is_taken(op: &Op) -> bool {
    is_write(op) && (op.kind == Kind::Ok || ErrorKind::of(op) == Some(ErrorKind::LostTable))
}

fn is_write(op: &Op) -> bool {
    Access::of(op.f.as_str(), &op.value) == Access::Writes
}

/// Ends with the first write that succeeds.
struct UntilWritten<'g> {
    operations: &'g mut dyn Generator,
    is_written: bool,
}

impl Generator for UntilWritten<'_> {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        match self.is_written {
            true => Next::Done,
            false => self.operations.next(ctx),
        }
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        self.is_written |= is_taken(op);
        self.operations.update(ctx, op);
    }
}
