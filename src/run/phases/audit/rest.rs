//! Repeats the final reads until the cluster is at rest.
//!
//! A deposed leader can hold acknowledged writes for many seconds before it drops them. So all keys are read on all nodes until at
//! most one node leads, the nodes agree, and nothing changes any more. Only the last round enters the history.

use checkers::history::{Nanos, Op};
use workloads::generator::Invocation;

use super::members::Members;
use super::reads::attribute;
use super::{Aftermath, Audit, Phases, RunError, Testbed};
use crate::hosts::Equal;
use crate::hosts::health::Member;
use crate::trial::evidence::replicas::Replicas;
use crate::trial::evidence::{Divergence, Pending, Settling};
use crate::wait::{Expiry, Wait, ms, nanos};

/// How long a cluster must stay unchanged.
const STABLE: Nanos = 2_000_000_000;
/// The time between two rounds.
pub(super) const PAUSE: Nanos = 1_000_000_000;

pub(super) struct Goal<'g> {
    pub reads: Vec<Invocation>,
    /// Whether a round has all the writes that are worth a wait.
    pub is_complete: &'g dyn Fn(&[Op]) -> bool,
    /// Whether the cluster may still be recovering. Until a restarted Raft cluster has a leader, all its nodes can serve an old state.
    pub may_recover: bool,
    /// Whether one round is enough, if it shows that no deposed leader holds anything.
    pub is_hurried: bool,
}

/// The last round.
pub(super) struct Rest {
    pub events: Vec<Op>,
    pub replicas: Replicas,
    pub settling: Settling,
    pub equal: Equal,
    /// Whether every read succeeded.
    pub is_read: bool,
    /// None if the cluster reached its goal, or the run was interrupted.
    pub expiry: Option<Expiry>,
}

impl Rest {
    pub(super) fn awaited(&self) -> String {
        match self.replicas.difference() {
            _ if !self.is_read => "the nodes to answer the final reads".to_owned(),
            Some(difference) => format!("the replicas to agree ({difference})"),
            None => "the cluster to have one leader, and to stop changing".to_owned(),
        }
    }
}

impl<T: Testbed> Phases<'_, T> {
    pub(super) async fn await_rest(
        &mut self,
        audit: &Audit<'_>,
        goal: &Goal<'_>,
        mut members: Members,
    ) -> Result<Rest, RunError> {
        // The logs and states of the reference nodes have been compared already.
        let is_compared = self.plan.system.described().is_none();
        let (mut last, mut late_changes) = (None::<(Nanos, Rest)>, 0);
        loop {
            let began = self.now();
            let mut rest = self
                .round(&audit.baseline.roles, goal, &mut members)
                .await?;
            let now = self.now();
            let same = last.filter(|(_, last)| {
                (&last.replicas, &last.settling) == (&rest.replicas, &rest.settling)
            });
            let since = same.map_or(now, |(since, _)| since);
            let (before, leaders) = (&audit.baseline.roles.leaders, &rest.settling.leaders);
            let is_recovering = goal.may_recover
                && (before.is_empty() || leaders.len() < before.len())
                && audit.ledger.lacks_some(&rest.events);
            let is_reached = rest.is_read
                && rest.equal.reached
                && rest.settling.leadership().is_ok()
                && (is_compared
                    || rest.replicas.difference().is_none()
                        && !is_recovering
                        && (goal.is_complete)(&rest.events));
            let has_no_rival = rest.equal.is_compared || self.plan.data_count() == 1;
            let stable = is_compared
                || goal.is_hurried && has_no_rival && is_reached
                || began >= since + STABLE;
            let expiry = self.expiry(&mut members.wait);
            let is_over = expiry.is_some()
                || !rest.equal.reached && (is_compared || audit.aftermath == Aftermath::LostNode);
            // After the wait, what was read still gets one chance to prove stable.
            late_changes += usize::from(is_over && since == now);
            if is_reached && stable
                || is_over && (stable || !rest.is_read || late_changes > 1)
                || self.is_stopped()
            {
                rest.expiry = expiry.filter(|_| !(is_reached && stable));
                rest.settling.stable = stable;
                self.conclude(audit, &members, &mut rest);
                if is_recovering && expiry.is_none() {
                    rest.settling.pending = Some(Pending::Replication);
                }
                return Ok(rest);
            }
            last = Some((since, rest));
            // A round can take minutes, so the next one comes only when it can show that nothing has changed.
            let stalled = PAUSE.max(nanos(members.wait.pause()));
            self.pause(if is_reached { STABLE } else { stalled }).await;
            if !members.equal.reached {
                self.look(&mut members).await?;
            }
        }
    }

    async fn round(
        &mut self,
        before: &Settling,
        goal: &Goal<'_>,
        members: &mut Members,
    ) -> Result<Rest, RunError> {
        if self.plan.is_attached() {
            // An old connection may lead to where a proxy or a name no longer does.
            self.interpreter.reconnect();
        }
        let retired = self.retired(&goal.reads).await?;
        let mut reads = goal.reads.clone();
        if self.plan.system.is(|system| system.client.forwards)
            && let roles = self.roles(before).await
            && let rivals @ [_, ..] = &roles.rivals(&roles.leaders)[..]
        {
            // A write is lost only if neither leader has it.
            let pairs = rivals
                .iter()
                .flat_map(|node| goal.reads.iter().map(move |read| (node, read)));
            reads = Vec::from_iter(pairs.map(|(node, read)| Invocation {
                node: Some(node.as_str().into()),
                ..read.clone()
            }));
        }
        reads.retain(|read| {
            retired
                .iter()
                .all(|name| Some(&**name) != read.node.as_deref())
        });
        let (mut events, is_read) = self.read_round(reads, &mut members.wait).await?;
        let redirecting = attribute(&mut events);
        let mut replicas = Replicas::default();
        events.iter().for_each(|op| replicas.take(op));
        let settling = Settling {
            uncompared: self
                .uncompared(&events, &retired, &redirecting)
                .filter(|_| !members.equal.is_compared),
            retired: [retired, redirecting].concat(),
            ..self.roles(before).await
        };
        Ok(Rest {
            events,
            replicas,
            settling,
            equal: members.equal.clone(),
            is_read,
            expiry: None,
        })
    }

    /// Adds what follows from how the wait ended.
    fn conclude(&self, audit: &Audit<'_>, members: &Members, rest: &mut Rest) {
        let (plan, before, Members { health, wait, .. }) =
            (self.plan, &audit.baseline.roles, members);
        if !(rest.is_read && rest.settling.leadership().is_ok())
            && plan.policy().measures_failover
            && !self.is_stopped()
        {
            self.testbed.keep_data();
        }
        let has_stalled = rest.expiry == Some(Expiry::Stalled)
            && wait.quiet() >= plan.load.recovery()
            && plan.system.described().is_some();
        let (difference, end) = (rest.replicas.difference(), &mut rest.settling);
        // If local reads of all keys agree, the step may print more than the data.
        let is_doubtful = rest.is_read
            && rest.replicas.are_compared()
            && self.uncompared(&rest.events, &end.retired, &[]).is_none();
        let lasting = health
            .differing()
            .next()
            .filter(|_| has_stalled && audit.baseline.had_equal_states && !is_doubtful);
        end.divergence = match &members.conflict {
            Some(pair) => Some(divergence(pair.each_ref(), None)),
            None => lasting.map(|pair| divergence(pair, Some(wait))),
        };
        end.unchanged_ms =
            (has_stalled && end.stable && difference.is_some()).then(|| ms(wait.quiet()));
        // Where replicas may differ, one may never catch up.
        end.awaited = health.unsettled().filter(|_| !plan.may_differ());
        if rest.expiry == Some(Expiry::OutOfTime) {
            let what = (end.awaited.take().or(difference))
                .or_else(|| {
                    health.differing().next().map(|[one, other]| {
                        format!("the step state differed on {} and {}", one.name, other.name)
                    })
                })
                .unwrap_or("the final reads were not complete".to_owned());
            end.awaited = Some(format!(
                "time ran out while it was still catching up, and {what}"
            ));
            end.pending = Some(Pending::Replication);
        } else if self.is_stopped() && !(end.stable && has_stalled) && difference.is_some() {
            end.pending = Some(Pending::Replication);
        } else if end.awaited.is_some()
            && !plan.expects_fresh_reads()
            && !audit.ledger.lacks_seen_write(&rest.events)
        {
            end.pending = Some(Pending::Effects);
        }
        (end.former, end.may_lag, end.unready) =
            (self.former_members(), plan.may_lag(), health.unready());
        (end.leaders_before, end.silent_before) = (before.leaders.clone(), before.silent.clone());
    }
}

fn divergence(pair: [&Member; 2], stalled: Option<&Wait>) -> Divergence {
    Divergence {
        states: pair.map(Member::excerpt),
        unchanged_ms: stalled.map(|wait| ms(wait.quiet())),
    }
}
