//! Processes that something else than schism restarts: by design, or against a fault.

use std::io::ErrorKind;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tokio::net::TcpStream;

use super::{Life, OBSERVE, Port, SILENCE, Witness, held};
use crate::wait::{Clock, Wait, ms};

/// How long a restart by design may take.
const RESTART_LIMIT: Duration = Duration::from_secs(15);

/// The shortest and the longest time between two connections to a port that is about to open.
const POLL: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(400));

/// A supervisor ended a kill or a pause before its time.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Undone {
    pub fault_id: usize,
    pub node: String,
    /// Empty if the system has only one.
    pub process: String,
    pub after_ms: u64,
    /// How long the fault was meant to last.
    pub of_ms: u64,
}

impl std::fmt::Display for Undone {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            node,
            process,
            after_ms,
            of_ms,
            ..
        } = self;
        let process = if process.is_empty() {
            "the process"
        } else {
            process
        };
        let [after, of] = [after_ms, of_ms].map(|ms| Duration::from_millis(*ms).as_secs_f64());
        write!(
            f,
            "a supervisor restarted {process} of {node} after {after:.1} of {of:.1} s"
        )
    }
}

impl Witness {
    pub(in crate::nemesis) fn set_down(&self, part: usize) {
        let mut watched = held(&self.parts[part]);
        (watched.down_since, watched.paused_since) = (Some(Instant::now()), None);
    }

    pub(in crate::nemesis) fn is_down(&self, part: usize) -> bool {
        held(&self.parts[part]).down_since.is_some()
    }

    /// It is about to be started. Returns whether a supervisor has done that already.
    pub(in crate::nemesis) fn begin_start(&self, part: usize) -> bool {
        let mut watched = held(&self.parts[part]);
        watched.down_since = None;
        std::mem::take(&mut watched.is_undone)
    }

    pub(in crate::nemesis) fn set_paused(&self, part: usize, is_paused: bool) {
        let mut watched = held(&self.parts[part]);
        (watched.paused_since, watched.is_undone) = (is_paused.then(Instant::now), false);
    }

    /// The parts of a node that a fault has paused.
    pub(in crate::nemesis) fn paused(&self, node: usize) -> Vec<usize> {
        let mut parts = self.parts(node);
        parts.retain(|part| held(&self.parts[*part]).paused_since.is_some());
        parts
    }

    /// At the end of a kill or a pause: records it if another process has taken the part's place, and says so.
    pub(in crate::nemesis) async fn note_undone(
        &self,
        part: usize,
        fault_id: usize,
    ) -> Option<String> {
        let watched = held(&self.parts[part]).clone();
        let since = watched.down_since.or(watched.paused_since)?;
        let (age, lasted) = (self.successor_age(part).await?, since.elapsed());
        let undone = Undone {
            fault_id,
            node: self.name(part).to_owned(),
            process: self.service(part).process.clone(),
            after_ms: ms(lasted.saturating_sub(age)),
            of_ms: ms(lasted),
        };
        held(&self.parts[part]).is_undone = true;
        held(&self.seen).undone.push(undone.clone());
        Some(undone.to_string())
    }

    /// For how long the part has had another process than the one that was watched, if it has.
    pub(super) async fn successor_age(&self, part: usize) -> Option<Duration> {
        let (id, started, age) = self.observer(part).supervised().await?;
        let mut known = held(&self.parts[part]).processes.clone().into_iter();
        known
            .all(|old| (old.id, old.started) != (id, started))
            .then_some(age)
    }

    /// The id, the start time and the age of the process whose state a script prints.
    pub(super) async fn age(&self, part: usize, script: &str) -> Option<(u32, u64, Duration)> {
        let said = self
            .run(part, format!("{OBSERVE}cat /proc/uptime\n{script}"))
            .await
            .ok()?;
        let [uptime, _idle, started, id, _state] = Vec::from_iter(said.split_whitespace())[..]
        else {
            return None;
        };
        let (started, id): (u64, u32) = (started.parse().ok()?, id.parse().ok()?);
        // The kernel counts in hundredths of a second.
        let uptime = Duration::try_from_secs_f64(uptime.parse().ok()?).ok()?;
        Some((
            id,
            started,
            uptime.saturating_sub(Duration::from_millis(started * 10)),
        ))
    }

    /// Polls the port of a part that is down, until its processes are watched again. A supervisor could hide a
    /// crash in that time. A wrapper may also run the server twice by design, so this is doubt and no crash.
    pub(in crate::nemesis) fn follow_restart(self: &Arc<Self>, part: usize) {
        let witness = Arc::clone(self);
        held(&self.followers).spawn(async move { witness.poll_port(part).await });
    }

    async fn poll_port(&self, part: usize) {
        let first = held(&self.parts[part]).clone();
        if !(first.serves && first.has_listened() && self.host(part).is_taken)
            || self.service(part).may_restart
        {
            return;
        }
        let address = (self.host(part).address, self.listening_port(part));
        let (mut opened, mut has_closed, mut wait) = (None, false, POLL.0);
        loop {
            let now = held(&self.parts[part]).clone();
            if now.excuses != first.excuses
                || now.is_harmed
                || self.steps.load(Ordering::Relaxed) > 0
            {
                return;
            }
            if now.life != Life::Excused {
                break;
            }
            match tokio::time::timeout(SILENCE.1, TcpStream::connect(address)).await {
                Ok(Ok(_)) => {
                    opened.get_or_insert_with(Instant::now);
                    // Some servers block a host after many connections without a login.
                    wait = (wait * 2).min(POLL.1);
                }
                Ok(Err(error)) => {
                    has_closed |= opened.is_some() && error.kind() == ErrorKind::ConnectionRefused
                }
                Err(_) => {}
            }
            tokio::time::sleep(wait).await;
        }
        let Some(since) = opened.filter(|_| has_closed).map(|at| at.elapsed()) else {
            return;
        };
        let listener = format!("listener {:04X}", address.1);
        if self
            .age(part, &listener)
            .await
            .is_none_or(|(.., age)| age < since)
        {
            held(&self.seen).unobserved = Some(format!(
                "the process that listened on {} after its restart was replaced by another, so it may have crashed; \
                 if that is by design, set may-restart",
                self.name(part)
            ));
        }
    }

    /// What its port does, after waiting for a restart by design.
    pub(super) async fn knock_after_restart(&self, part: usize) -> Port {
        self.await_port(
            part,
            RESTART_LIMIT * u32::from(self.service(part).may_restart),
        )
        .await
    }

    /// Whether a server that has ended has a successor, and left no fatal line. Its command may have ended it on purpose.
    pub(super) async fn is_restarted(&self, part: usize) -> bool {
        let earlier = held(&self.parts[part]).earlier_fatal;
        self.fatal_lines(part).await.len() <= earlier
            && matches!(
                self.await_port(part, RESTART_LIMIT).await,
                Port::Silent | Port::Reacts(_)
            )
    }

    async fn await_port(&self, part: usize, timeout: Duration) -> Port {
        let mut wait = Wait::new(timeout, Clock::Shared, self.begun.elapsed());
        loop {
            let port = self.knock(part, SILENCE.1).await;
            if port != Port::Refuses || wait.expiry(self.begun.elapsed()).is_some() {
                return port;
            }
            tokio::time::sleep(SILENCE.0).await;
        }
    }
}
