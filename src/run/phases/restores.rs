//! Restores each backup of a run into an empty cluster, after the final reads, and reads it back.

use checkers::history::{Kind, Nanos, Op};
use workloads::generator::{self, Context, Generator, Next};

use super::settling::{TIMEOUT, next_polls};
use super::{Observable, Phases, RunError};
use crate::nemesis::effects::operations::{Backup, Breach, Flaw, Results};
use crate::report::words::many;
use crate::run::interpreter::{Interpreter, nanos};
use crate::trial::evidence::snapshots::{Held, Writes};

const MS: Nanos = 1_000_000;
/// A server may still replay its log. What it has lacked for this long, it does not have.
const STABLE: Nanos = 5000 * MS;

/// A load whose writes are noted.
pub(super) struct Noted<'w, G>(pub G, pub Option<&'w mut Writes>);

impl<G: Generator> Generator for Noted<'_, G> {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        self.0.next(ctx)
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        self.1.iter_mut().for_each(|writes| writes.take(op));
        self.0.update(ctx, op);
    }
}

/// What is wrong with a backup, and not also with the cluster that it is of.
fn breach(writes: &Writes, backup: Backup, held: &Held, source: &Held) -> Option<Breach> {
    let time = backup.began_ms * MS;
    let (mut missing, lost) = (writes.missing(held, time), writes.missing(source, time));
    missing.retain(|write| !lost.contains(write));
    let (mut torn, known) = (writes.torn(held), writes.torn(source));
    torn.retain(|words| !known.contains(words));
    let totals = held
        .total
        .zip(source.total)
        .filter(|(one, other)| one != other);
    torn.extend(
        totals.map(|(total, right)| format!("its accounts add up to {total}, not {right}")),
    );
    let which = format!(
        "The backup that began at {:.2} s, {},",
        time as f64 / 1e9,
        backup.under.words()
    );
    let (anomaly, mut because, conclusion) = if missing.is_empty() {
        (
            Flaw::TornBackup,
            Some(torn).filter(|all| !all.is_empty())?,
            format!("{which} is not a consistent snapshot."),
        )
    } else {
        let examples = missing.iter().map(|write| {
            let ((key, value), at) = (&write.parts[0], write.acknowledged.unwrap_or(0));
            format!(
                "it lacks {value} in key {key}, acknowledged at {:.2} s",
                at as f64 / 1e9
            )
        });
        let due = many(writes.acknowledged_before(time).count(), "write");
        (
            Flaw::IncompleteBackup,
            examples.collect(),
            format!(
                "{which} lacks {} of the {due} acknowledged before it.",
                missing.len()
            ),
        )
    };
    because.truncate(3);
    because.push(conclusion);
    Some(Breach {
        anomaly,
        at_ms: backup.began_ms,
        because,
    })
}

impl<T: Observable> Phases<'_, T> {
    pub(super) async fn restore_all(
        &mut self,
        interpreter: &mut Interpreter,
        writes: &Writes,
        results: &mut Results,
    ) -> Result<(), RunError> {
        self.display.phase("restore");
        let Some(source) = self.read_back(interpreter, writes, |_| true).await? else {
            results.untested.get_or_insert(
                "no backup was restored, since the cluster could not be read".to_owned(),
            );
            return Ok(());
        };
        let mut due = 0;
        for (at, backup) in results.backups.iter().copied().enumerate() {
            let held = match self.testbed.restore(at).await {
                Ok(()) => self
                    .read_back(interpreter, writes, |held| {
                        breach(writes, backup, held, &source).is_none()
                    })
                    .await?
                    .ok_or("the restored cluster could not be read".to_owned()),
                Err(error) => Err(format!("failed to {error}")),
            };
            // A bank has no single writes to miss.
            let has_later = writes
                .acknowledged_before(Nanos::MAX)
                .any(|write| write.began > backup.ended_ms * MS);
            let held = held.and_then(|held| match has_later && held == source {
                true => Err("the cluster still had all later writes, so it was not empty; correct the step wipe".to_owned()),
                false => Ok(held),
            });
            match held {
                Ok(held) => results
                    .breaches
                    .extend(breach(writes, backup, &held, &source)),
                Err(why) => {
                    results.untested.get_or_insert(format!(
                        "backup {}, taken {}, was not restored: {why}",
                        at + 1,
                        backup.under.words()
                    ));
                    return Ok(());
                }
            }
            results.comparisons += 1;
            due = writes.acknowledged_before(backup.began_ms * MS).count();
            if !results.breaches.is_empty() {
                return Ok(());
            }
        }
        results.proved.push(match source.total {
            Some(_) => "restored each, with the right total".to_owned(),
            None => format!(
                "restored each, and none of {} was missing",
                many(due, "write")
            ),
        });
        Ok(())
    }

    /// Reads all keys until the result is right, or stays the same. None if some key cannot be read.
    pub(super) async fn read_back(
        &mut self,
        interpreter: &mut Interpreter,
        writes: &Writes,
        is_right: impl Fn(&Held) -> bool,
    ) -> Result<Option<Held>, RunError> {
        let deadline = self.now().saturating_add(nanos(self.plan.load.recovery()));
        let (mut last, mut since) = (None, 0);
        while !self.is_stopped() {
            interpreter.reconnect();
            let (mut reads, mut held) = (writes.reads(&self.finally_read()), Held::default());
            let mut is_whole = true;
            while !reads.is_empty() {
                let events = self
                    .unrecorded(interpreter, &mut generator::list(reads), TIMEOUT)
                    .await?;
                // A poll that fails leaves the end of its log unknown.
                is_whole &= held == Held::default() || events.iter().all(|op| op.error.is_none());
                for op in events.iter().filter(|op| op.kind == Kind::Ok) {
                    held.take(&op.f, op.key.as_ref(), &op.value);
                }
                reads = next_polls(&events);
            }
            let held = Some(held).filter(|held| is_whole && writes.are_read(held));
            if held != last {
                since = self.now();
            }
            let is_stable = self.now() >= since + STABLE;
            if held
                .as_ref()
                .is_some_and(|held| is_stable || is_right(held))
            {
                return Ok(held);
            }
            if self.now() >= deadline.saturating_add(STABLE) {
                break;
            }
            last = held;
            self.pause(500 * MS).await;
        }
        Ok(None)
    }
}
