//! Containers are observed through their engine, and nothing runs in them.

use std::net::SocketAddr;

use super::observer::{Observer, Pending};
use super::{Process, shortened};
use crate::hosts::docker::Container;
use crate::hosts::sockets::Socket;

pub(super) struct Engine<'c>(pub &'c Container);

impl Observer for Engine<'_> {
    /// Its main process. A restart gives it another start time.
    fn running(&self) -> Pending<'_, Result<Vec<Process>, String>> {
        Box::pin(async {
            let now = self.0.inspect().await?;
            let started = now.state.started_at.unwrap_or_default();
            let process = Process {
                started: started.as_microsecond().unsigned_abs(),
                id: now.state.pid,
                is_stopped: now.state.status == "paused",
            };
            Ok(Vec::from_iter(now.is_up().then_some(process)))
        })
    }

    fn ending<'a>(&'a self, process: &'a Process) -> Pending<'a, String> {
        Box::pin(async {
            let how = match self.0.exit_after(process.started).await {
                Some(exit) if exit.is_out_of_memory => "ran out of memory".to_owned(),
                Some(exit) => format!("exited with status {}", exit.status),
                None => "has ended".to_owned(),
            };
            match self.0.inspect().await {
                Ok(now) if now.is_up() => format!("its container {how}, and has been restarted"),
                _ => format!("its container {how}"),
            }
        })
    }

    fn output(&self) -> Pending<'_, Result<String, String>> {
        Box::pin(self.0.log(None))
    }

    fn last_output(&self, count: usize) -> Pending<'_, String> {
        Box::pin(async move {
            let now = self.0.inspect().await.unwrap_or_default();
            let restarted = now.state.started_at.filter(|_| now.is_up());
            let log = self.0.log(restarted).await.unwrap_or_default();
            let earlier = log.lines().count().saturating_sub(count);
            Vec::from_iter(log.lines().skip(earlier).map(shortened)).join("\n")
        })
    }

    fn sockets(&self) -> Pending<'_, Vec<Socket>> {
        Box::pin(async { self.0.sockets().await.unwrap_or_default() })
    }

    fn relay(&self) -> Option<SocketAddr> {
        self.0.relay()
    }
}
