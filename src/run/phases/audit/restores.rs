//! Restores each backup of a run into an empty cluster, and audits that.

use checkers::history::{Nanos, Op, Value};

use super::probes::Probe;
use super::rest::{Goal, Rest};
use super::{Audit, Phases, RunError, Testbed};
use crate::nemesis::rounds::{Backup, Breach, Condition, Flaw, Results};
use crate::report::words::many;
use crate::trial::evidence::snapshots::{Held, Write, Writes};

const MS: Nanos = 1_000_000;
/// How many restored keys are written again.
const OVERWRITES: usize = 20;
/// The values of those writes begin here, above all of a load.
const NEW_VALUES: i64 = 500_000_000;

/// Why a backup does not pass.
enum Failure {
    /// The last sentence continues "The backup …".
    Flawed(Flaw, Vec<String>),
    Untested(String),
    Harness(RunError),
}

impl From<RunError> for Failure {
    fn from(error: RunError) -> Self {
        Self::Harness(error)
    }
}

impl Failure {
    /// Adds it to the results, as that of the backup at this position.
    fn note(self, (at, backup): (usize, Backup), results: &mut Results) -> Result<(), RunError> {
        let (at_ms, under) = (backup.began_ms, backup.under.words());
        match self {
            Self::Harness(error) => return Err(error),
            Self::Untested(why) => {
                let why = format!("backup {}, taken {under}, was not restored: {why}", at + 1);
                results.untested.get_or_insert(why);
            }
            Self::Flawed(anomaly, mut because) => {
                let (seconds, conclusion) = (at_ms as f64 / 1e3, because.pop().unwrap_or_default());
                because.push(format!(
                    "The backup that began at {seconds:.2} s, {under}, {conclusion}"
                ));
                results.breaches.push(Breach {
                    anomaly,
                    at_ms,
                    because,
                });
            }
        }
        Ok(())
    }
}

fn flawed(flaw: Flaw, examples: impl IntoIterator<Item = String>, conclusion: String) -> Failure {
    Failure::Flawed(
        flaw,
        Vec::from_iter(examples.into_iter().take(3).chain([conclusion])),
    )
}

fn lack(write: &Write) -> String {
    let at = write.acknowledged.unwrap_or(0) as f64 / 1e9;
    format!("it lacks {write}, acknowledged at {at:.2} s")
}

/// What is wrong with a copy of the data at that time, and not also with the cluster that it is of.
fn flaw(writes: &Writes, time: Nanos, held: &Held, source: &Held) -> Option<Failure> {
    let (mut missing, lost) = (writes.missing(held, time), writes.missing(source, time));
    missing.retain(|write| !lost.contains(write));
    let place = held
        .node
        .as_ref()
        .map_or(String::new(), |node| format!(" on {node}"));
    if !missing.is_empty() {
        let due = many(writes.acknowledged_before(time).count(), "write");
        let conclusion = format!(
            "lacks {} of the {due} acknowledged before it{place}.",
            missing.len()
        );
        return Some(flawed(
            Flaw::IncompleteBackup,
            missing.into_iter().map(lack),
            conclusion,
        ));
    }
    let (mut torn, known) = (writes.torn(held), writes.torn(source));
    torn.retain(|words| !known.contains(words));
    torn.extend(writes.miscounted(held, source, time));
    torn.extend(held.contradictions(source));
    (!torn.is_empty()).then(|| {
        flawed(
            Flaw::TornBackup,
            torn,
            format!("is not a consistent snapshot{place}."),
        )
    })
}

impl<T: Testbed> Phases<'_, T> {
    /// `source` has the final reads of the cluster that the backups are of.
    pub(super) async fn restore_all(
        &mut self,
        audit: &mut Audit<'_>,
        source: &Rest,
        results: &mut Results,
    ) -> Result<(), RunError> {
        self.display.phase("restore");
        let (source, ledger) = (Held::of(&source.events), audit.ledger);
        let last = results
            .backups
            .last()
            .map_or(0, |backup| backup.began_ms * MS);
        let due = ledger.count_before(last);
        let obstacle = match ledger.are_read(&source) {
            false => Some("the cluster could not be read"),
            true => (due == 0 && source.total.is_none())
                .then_some("this workload leaves no write that a backup must have"),
        };
        if let Some(why) = obstacle {
            results
                .untested
                .get_or_insert(format!("no backup was restored, since {why}"));
            return Ok(());
        }
        // Rounds take many, and each restore costs a new cluster.
        let skipped = self
            .plan
            .random_rounds()
            .map_or(0, |_| results.backups.len() - 1);
        // A backup during a failover shows that the nodes elect their leader, and that the trial allows a partition of it.
        let elects = (results.backups.iter()).any(|backup| backup.under == Condition::Failover);
        let mut has_led = false;
        for (at, backup) in results.backups.iter().copied().enumerate().skip(skipped) {
            let time = backup.began_ms * MS;
            let result = async {
                self.restore(audit, (at, backup), &source).await?;
                if elects && !has_led {
                    has_led = self.change_leader(audit, time, &source).await?;
                }
                self.overwrite(audit, time).await
            };
            let result = result.await;
            results.comparisons += usize::from(matches!(result, Ok(()) | Err(Failure::Flawed(..))));
            if let Err(failure) = result {
                return failure.note((at, backup), results);
            }
        }
        results.proved.push(match source.total {
            _ if self.plan.random_rounds().is_some() => "restored the last backup".to_owned(),
            Some(_) => "restored each, with the right total".to_owned(),
            None => format!(
                "restored each, and none of {} was missing",
                many(due, "write")
            ),
        });
        results
            .proved
            .extend(has_led.then(|| "a follower of a restored cluster then led it".to_owned()));
        Ok(())
    }

    async fn restore(
        &mut self,
        audit: &mut Audit<'_>,
        (at, backup): (usize, Backup),
        source: &Held,
    ) -> Result<(), Failure> {
        if let Some((steps, nodes)) = self.testbed.steps() {
            steps
                .restore(nodes, at)
                .await
                .map_err(|error| Failure::Untested(format!("failed to {error}")))?;
        }
        self.interpreter.reconnect();
        let (ledger, time) = (audit.ledger, backup.began_ms * MS);
        let rest = self.audit_copy(audit, time, source).await?;
        let has_later = ledger
            .acknowledged_before(Nanos::MAX)
            .any(|write| write.began > backup.ended_ms * MS);
        if has_later && Held::of(&rest.events) == *source {
            return Err(Failure::Untested("the cluster still had all later writes, so it was not empty; correct the step wipe".to_owned()));
        }
        Ok(())
    }

    /// Lets a follower of the restored cluster lead, and audits that cluster again. Returns whether the follower did lead.
    async fn change_leader(
        &mut self,
        audit: &mut Audit<'_>,
        time: Nanos,
        source: &Held,
    ) -> Result<bool, Failure> {
        const WHEN: &str =
            "After the restore, nodes were partitioned so that a follower would lead.";
        let Some(probe) = Probe::of(&self.plan.load).filter(|_| !self.plan.may_differ()) else {
            return Ok(false);
        };
        let handover = Box::pin(self.hand_over(&probe)).await?;
        let because = match handover.crash {
            Some(crash) => {
                let conclusion = format!("was restored, but {} then crashed.", crash.node);
                vec![crash.how, conclusion]
            }
            None => match self.audit_copy(audit, time, source).await {
                Err(Failure::Flawed(_, because)) => because,
                other => return other.map(|_| handover.has_led),
            },
        };
        let because = [vec![WHEN.to_owned()], because].concat();
        Err(Failure::Flawed(Flaw::BrokenRestore, because))
    }

    /// Checks that a restored cluster has the data of the backup that began at `time`, and that each node serves.
    async fn audit_copy(
        &mut self,
        audit: &mut Audit<'_>,
        time: Nanos,
        source: &Held,
    ) -> Result<Rest, Failure> {
        let (ledger, restored_at) = (audit.ledger, self.now());
        let rest = self
            .await_copy(audit, ledger, |held| flaw(ledger, time, held, source))
            .await?;
        let broken = |what: String| {
            flawed(
                Flaw::BrokenRestore,
                [],
                format!("was restored, but {what}."),
            )
        };
        let served = self
            .await_service(audit, &rest, (restored_at, true))
            .await?;
        if let Some((node, what)) = served.lapses.first_key_value() {
            return Err(broken(format!("{node} {what}")));
        } else if let Some(action) = served.action {
            // The audit of the source has run it too.
            return Err(if action.successes > 0 {
                broken(action.to_string())
            } else {
                Failure::Untested(action.to_string())
            });
        } else if !served.succeeded && !self.is_stopped() {
            let what = format!(
                "the cluster takes no writes ({})",
                served.error.unwrap_or_default()
            );
            return Err(served
                .misdirected
                .map_or_else(|| broken(what), Failure::Untested));
        } else if !rest.is_read || rest.expiry.is_some() && !self.plan.may_differ() {
            let why = if rest.is_read {
                "did not settle"
            } else {
                "could not be read"
            };
            return Err(Failure::Untested(format!("the restored cluster {why}")));
        }
        Ok(rest)
    }

    /// A restored cluster may reuse its old revisions, so that new writes lose against restored ones.
    async fn overwrite(&mut self, audit: &Audit<'_>, time: Nanos) -> Result<(), Failure> {
        let (Some(probe), mut new) = (Probe::of(&self.plan.load), Writes::default()) else {
            return Ok(());
        };
        let keys = audit
            .ledger
            .written_by(probe.write(&Value::Nil, Value::Nil).f, time)
            .take(OVERWRITES);
        let writes = keys
            .zip(NEW_VALUES..)
            .map(|(key, value)| probe.write(key, Value::Int(value)));
        self.ask(writes.collect())
            .await?
            .iter()
            .for_each(|op| new.take(op));
        let lost = |held: &Held| {
            let missing = Some(new.missing(held, Nanos::MAX)).filter(|all| !all.is_empty())?;
            let conclusion = format!(
                "was restored, but the cluster then lost {}.",
                many(missing.len(), "new write")
            );
            Some(flawed(
                Flaw::BrokenRestore,
                missing.into_iter().map(lack),
                conclusion,
            ))
        };
        self.await_copy(audit, &new, lost).await.map(drop)
    }

    /// Steps 1 and 2 of the audit. Each replica must be without a flaw, unless replicas may differ.
    async fn await_copy(
        &mut self,
        audit: &Audit<'_>,
        writes: &Writes,
        flaw: impl Fn(&Held) -> Option<Failure>,
    ) -> Result<Rest, Failure> {
        let must_agree = !self.plan.may_differ();
        let first_flaw = |events: &[Op]| {
            let all = Some(Held::of(events)).filter(|all| writes.are_read(all))?;
            flaw(&all)
                .or_else(|| must_agree.then(|| Held::by_node(events).iter().find_map(&flaw))?)
        };
        let goal = Goal {
            reads: self.of_own_shards(writes.reads(&self.finally_read())),
            is_complete: &|events| first_flaw(events).is_none(),
            may_recover: false,
            is_hurried: true,
        };
        let members = self.await_members(audit, &goal).await?;
        let mut rest = self.await_rest(audit, &goal, members).await?;
        let end = &mut rest.settling;
        if self.is_stopped() || end.pending.is_some() {
            return Err(Failure::Untested(
                end.awaited
                    .take()
                    .unwrap_or("the run was interrupted".to_owned()),
            ));
        }
        let difference = (rest
            .replicas
            .difference()
            .filter(|_| end.unchanged_ms.is_some()))
        .or(end.divergence.as_ref().map(ToString::to_string));
        let diverged = difference.filter(|_| must_agree).map(|words| {
            flawed(
                Flaw::BrokenRestore,
                end.divergence.iter().flat_map(|found| found.evidence()),
                format!("was restored, but {words}."),
            )
        });
        // A poll that fails leaves the end of its log unknown.
        let is_whole = rest.is_read || rest.events.iter().all(|op| op.f != "poll");
        first_flaw(&rest.events)
            .filter(|_| is_whole)
            .or(diverged)
            .map_or(Ok(rest), Err)
    }
}
