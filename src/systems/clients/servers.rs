//! Which server is behind an endpoint of an attached system, and behind each connection to it.
//!
//! Between its writes a client asks who is there. A write counts for a server only if that responded before and after it on
//! the same connection, since a pooler can change the server at any time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::MutexGuard;
use std::time::{Duration, Instant};

use checkers::history::Value;

use super::describe::{Description, is_same_epoch};
use super::request::Request;
use super::{Answer, Link, Shared};
use crate::hosts::durability::SplitBrain;
use crate::hosts::held;
use crate::systems::description::Permission;

/// How often a client asks.
const EVERY: Duration = Duration::from_millis(400);

/// A time in which a server took the writes of one connection: from the end of the first to the start of the last.
#[derive(Clone, Debug)]
struct Stint {
    epoch: String,
    name: String,
    from: Instant,
    to: Instant,
}

/// What all clients of a run have seen.
#[derive(Default)]
pub(crate) struct Servers {
    /// The nodes at which the last new connection found a primary, with its epoch.
    primaries: BTreeMap<usize, Option<String>>,
    /// Whether a failover has begun, after which only a primary can show a loss.
    pub only_primary_counts: bool,
    /// The epochs for which a client has left its connection.
    sought: BTreeSet<String>,
    stints: Vec<Stint>,
    /// How often writes failed with each error.
    errors: BTreeMap<String, usize>,
}

/// A connection whose last write succeeded.
#[derive(Default)]
pub(super) struct Session {
    node: usize,
    asked: Option<Instant>,
    epoch: Option<String>,
    /// As in a [`Stint`], since that epoch was first seen.
    writes: Option<(Instant, Instant)>,
    /// Its position in [`Servers::stints`].
    stint: Option<usize>,
}

impl Servers {
    pub(super) fn hear(&mut self, node: usize, server: &Description) {
        match server.leads {
            true => self.primaries.insert(node, server.epoch.clone()),
            false => self.primaries.remove(&node),
        };
    }

    pub(crate) fn commonest_error(&self) -> Option<String> {
        let commonest = self.errors.iter().max_by_key(|(_, count)| **count);
        commonest.map(|(error, _)| error.clone())
    }

    pub(crate) fn split_brain(&self) -> Option<SplitBrain> {
        let (mut overlaps, mut servers) = (Vec::new(), BTreeMap::new());
        for (at, one) in self.stints.iter().enumerate() {
            for other in &self.stints[..at] {
                let (from, to) = (one.from.max(other.from), one.to.min(other.to));
                if from < to && !is_same_epoch(&one.epoch, &other.epoch) {
                    overlaps.push((from, to));
                    servers.extend([one, other].map(|stint| (&stint.epoch, stint.name.clone())));
                }
            }
        }
        overlaps.sort_unstable();
        let (mut duration, mut reached) = (Duration::ZERO, overlaps.first()?.0);
        for (from, to) in overlaps {
            duration += to.saturating_duration_since(from.max(reached));
            reached = reached.max(to);
        }
        Some(SplitBrain {
            servers: servers.into_values().collect(),
            duration_us: duration.as_micros().try_into().ok()?,
        })
    }
}

impl Shared {
    pub(crate) fn servers(&self) -> MutexGuard<'_, Servers> {
        held(&self.servers)
    }

    /// Whether a final read at this node must come from the primary. A proxy may send a plain read to any replica.
    fn needs_primary(&self, node: usize) -> bool {
        let servers = self.servers();
        servers.only_primary_counts || !self.options.equals && servers.primaries.contains_key(&node)
    }
}

impl Link {
    /// Asks the node at that position, once.
    pub(crate) async fn ask(
        &mut self,
        node: usize,
        request: &Request,
        timeout: Duration,
    ) -> Answer {
        let system = &self.shared.options;
        if system.deploy || !system.describes_itself() || request.is_step() {
            self.send(node, request, timeout).await
        } else if request.is_final && request.only_reads() && self.shared.needs_primary(node) {
            let request = Request {
                must_lead: true,
                proves_primary: system.is_by_url(),
                ..request.clone()
            };
            self.send(node, &request, timeout).await
        } else if request.f == "add" && system.allow.contains(&Permission::Failover) {
            self.write(node, request, timeout).await
        } else {
            self.send(node, request, timeout).await
        }
    }

    async fn write(&mut self, node: usize, request: &Request, timeout: Duration) -> Answer {
        let (began, system) = (Instant::now(), &self.shared.options);
        let has_one_primary = !system.equals && system.steps.shard.is_none();
        let mut session = self
            .session
            .take()
            .filter(|session| session.node == node && has_one_primary);
        if let Some(due) =
            session.take_if(|session| session.asked.is_none_or(|asked| asked.elapsed() > EVERY))
        {
            session = self.identify(due, timeout / 2).await;
        }
        let sent = Instant::now();
        let answer = self
            .send(node, request, timeout.saturating_sub(began.elapsed()))
            .await;
        let Some(error) = answer.error().map(str::to_owned) else {
            let mut session = session.unwrap_or(Session {
                node,
                ..Session::default()
            });
            session.writes.get_or_insert((Instant::now(), sent)).1 = sent;
            self.session = Some(session);
            if let Err(error) = self.shared.left.acknowledge(request) {
                self.shared
                    .trouble
                    .get_or_init(|| format!("cannot record a write: {error}"));
            }
            return answer;
        };
        *self.shared.servers().errors.entry(error).or_default() += 1;
        answer
    }

    /// Asks who is behind a connection, and credits it with the writes since it last said so.
    async fn identify(&mut self, mut session: Session, limit: Duration) -> Option<Session> {
        session.asked = Some(Instant::now());
        let newest = self.shared.servers().primaries.get(&session.node).cloned();
        if newest == Some(None) {
            return Some(session);
        }
        let brief = Value::map([
            ("keys", Value::List(Vec::new())),
            ("brief", Value::Bool(true)),
        ]);
        let request = Request::new("describe", None, brief);
        let server = match self.send(session.node, &request, limit).await {
            Answer::Ok(said) => Description::of(&said).unwrap_or_default(),
            _ => Description::default(),
        };
        let Some(epoch) = server
            .epoch
            .clone()
            .filter(|_| server.epoch == session.epoch)
        else {
            return Some(Session {
                epoch: server.epoch,
                writes: None,
                stint: None,
                ..session
            });
        };
        let mut servers = self.shared.servers();
        // One client connects anew, as some of an application's pool would.
        let moves = newest
            .flatten()
            .is_some_and(|newest| !is_same_epoch(&newest, &epoch) && servers.sought.insert(newest));
        match (session.stint, session.writes) {
            (Some(at), Some((_, to))) => servers.stints[at].to = to,
            (None, Some((from, to))) => {
                session.stint = Some(servers.stints.len());
                servers.stints.push(Stint {
                    name: server.title(),
                    epoch,
                    from,
                    to,
                });
            }
            (_, None) => {}
        }
        drop(servers);
        if moves {
            self.way = self.shared.fresh_link(None).way;
        }
        (!moves).then_some(session)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn split_brain_lasts_while_two_servers_have_a_stint(all in prop::collection::vec((0..3u8, 0..20u64, 0..20u64), 0..7)) {
            let origin = Instant::now();
            let stints = all.iter().map(|(server, from, to)| Stint {
                epoch: server.to_string(),
                name: server.to_string(),
                from: origin + Duration::from_micros(*from),
                to: origin + Duration::from_micros(*to),
            });
            let found = Servers { stints: stints.collect(), ..Servers::default() }.split_brain();
            let writing = |now| BTreeSet::from_iter(all.iter().filter(|one| (one.1..one.2).contains(&now)).map(|one| one.0.to_string()));
            let split = Vec::from_iter((0..20).map(writing).filter(|servers| servers.len() > 1));
            let expected = (!split.is_empty()).then(|| SplitBrain {
                duration_us: split.len() as i64,
                servers: Vec::from_iter(BTreeSet::from_iter(split.into_iter().flatten())),
            });
            prop_assert_eq!(found, expected);
        }
    }
}
