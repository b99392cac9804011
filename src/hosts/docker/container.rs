//! One container during a run: its state, its log, and the faults of its process.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use super::engine::{self, Inspected};
use super::events::Exit;
use super::fleet::{Fleet, Member};
use super::guardian::Guardian;
use crate::hosts::held;
use crate::hosts::remote::{Command, Output, Pending, Remote, RemoteError};

/// A command that has run for so long is past its start.
const COMMAND_START: Duration = Duration::from_secs(2);
/// The engine's default interval of health checks.
const HEALTH_INTERVAL: Duration = Duration::from_secs(30);
/// How long the engine may take to show a new state, and a health check to end.
const STATE_LIMIT: Duration = Duration::from_secs(5);

/// A node that is a container of Docker.
#[derive(Clone)]
pub struct Container {
    pub(super) fleet: Arc<Fleet>,
    pub(super) at: usize,
}

impl Container {
    pub(super) fn member(&self) -> &Member {
        &self.fleet.members[&self.at]
    }

    /// Its first address. After a restart that can be another one.
    pub(crate) fn address(&self) -> IpAddr {
        let first = held(&self.member().network).ips().next();
        first.unwrap_or(Ipv4Addr::LOCALHOST.into())
    }

    /// That of another container of its cluster.
    pub(crate) fn address_of(&self, node: &str) -> Option<IpAddr> {
        let (at, _) = self
            .fleet
            .members
            .iter()
            .find(|(_, member)| &*member.node == node)?;
        Some(self.peer(*at).address())
    }

    /// All by which its peers can name it.
    pub(crate) fn names(&self) -> Vec<String> {
        held(&self.member().network).names()
    }

    /// The value of one of its variables or flags.
    pub(crate) fn setting(&self, name: &str) -> Option<String> {
        self.member().settings.get(name).cloned()
    }

    /// Where clients connect, if not to the container itself.
    pub(crate) fn relay(&self) -> Option<SocketAddr> {
        self.member().relay.get().copied()
    }

    pub(crate) async fn inspect(&self) -> Result<Inspected, String> {
        engine::inspect_one(&self.member().name).await
    }

    /// How the process ended that started at this time, in microseconds.
    pub(crate) async fn exit_after(&self, started: u64) -> Option<Exit> {
        self.fleet
            .events
            .exit_after(&self.member().name, started)
            .await
    }

    /// Its output since the run began, and until a time.
    pub(crate) async fn log(&self, until: Option<jiff::Timestamp>) -> Result<String, String> {
        let since = self
            .fleet
            .since
            .iter()
            .map(|time| format!("--since={time}"));
        let (name, flags) = (
            self.member().name.clone(),
            Vec::from_iter(since.chain(until.map(|time| format!("--until={time}")))),
        );
        let read = move || engine::logs(&name, &Vec::from_iter(flags.iter().map(String::as_str)));
        tokio::task::spawn_blocking(read)
            .await
            .map_err(|error| error.to_string())?
    }

    /// The end of its log, to follow a sentence.
    pub(crate) fn last_words(&self) -> String {
        engine::last_words(&self.member().name)
    }

    /// Proves that it is in this state, such as `running`.
    pub(crate) async fn is(&self, status: &str) -> Result<String, String> {
        match self.inspect().await?.state.status {
            said if said == status => {
                Ok(format!("the container of {} is {said}", self.member().node))
            }
            said => Err(format!("its container is {said}, not {status}")),
        }
    }

    /// Runs `docker` on it, and proves the state that follows.
    async fn change(&self, words: &[&str], status: &str) -> Result<String, String> {
        engine::ask(&[words, &["--", &self.member().name]].concat()).await?;
        let begun = Instant::now();
        loop {
            match self.is(status).await {
                Err(_) if begun.elapsed() < STATE_LIMIT => {
                    tokio::time::sleep(Duration::from_millis(50)).await
                }
                said => return said,
            }
        }
    }

    /// From now on, an attached container runs again if schism is killed.
    fn guard(&self) -> Result<(), String> {
        let member = self.member();
        let mut guardian = held(&member.guardian);
        if member.holder.is_none() && guardian.is_none() {
            // The engine may still be busy with the fault.
            let undo = r#"for try in 1 2; do docker unpause "$1" || docker start "$1"; [ $try = 2 ] || sleep 1; done"#;
            *guardian = Some(Guardian::new(undo, &[&member.name])?);
        }
        Ok(())
    }

    fn dismiss_guardian(&self) {
        held(&self.member().guardian)
            .take()
            .into_iter()
            .for_each(Guardian::dismiss);
    }

    /// Sends SIGKILL, or else its stop signal with so much time to exit. Neither sets off a restart policy.
    pub(crate) async fn end(&self, grace: Option<Duration>) -> Result<String, String> {
        self.guard()?;
        let ended = match grace {
            None => self.change(&["kill"], "exited").await?,
            Some(grace) => {
                self.change(&["stop", "-t", &grace.as_secs().to_string()], "exited")
                    .await?
            }
        };
        self.member().is_paused.store(false, Ordering::SeqCst);
        self.member().is_up.send_replace(false);
        self.leave_network().await;
        Ok(ended)
    }

    pub(crate) async fn start(&self) -> Result<(), String> {
        engine::ask(&["start", "--", &self.member().name]).await?;
        self.dismiss_guardian();
        self.member().is_up.send_replace(true);
        self.join_network().await
    }

    /// A pause that meets the start of a command in the container can hang it permanently. So none may start.
    pub(crate) async fn pause(&self) -> Result<String, String> {
        let member = self.member();
        member.is_paused.store(true, Ordering::SeqCst);
        drop(tokio::time::timeout(COMMAND_START, member.commands.write()).await);
        let paused = async {
            self.guard()?;
            self.avoid_health_check().await?;
            self.change(&["pause"], "paused").await
        };
        paused
            .await
            .inspect_err(|_| member.is_paused.store(false, Ordering::SeqCst))
    }

    /// Waits until the engine's next health check is not about to start.
    async fn avoid_health_check(&self) -> Result<(), String> {
        let (begun, mut first) = (Instant::now(), None);
        while begun.elapsed() < STATE_LIMIT {
            let Inspected { state, config, .. } = self.inspect().await?;
            let Some(health) = state.health.filter(|_| state.status == "running") else {
                break;
            };
            let interval = Some(Duration::from_nanos(config.healthcheck.interval))
                .filter(|time| !time.is_zero())
                .unwrap_or(HEALTH_INTERVAL);
            let last = health
                .log
                .last()
                .map(|check| check.end)
                .max(state.started_at)
                .unwrap_or_default();
            let passed = jiff::Timestamp::now().duration_since(last).unsigned_abs();
            if passed + (interval / 2).min(Duration::from_secs(1)) < interval
                || *first.get_or_insert(last) != last
            {
                break;
            }
        }
        Ok(())
    }

    pub(crate) async fn resume(&self) -> Result<String, String> {
        let resumed = self.change(&["unpause"], "running").await?;
        self.member().is_paused.store(false, Ordering::SeqCst);
        self.dismiss_guardian();
        Ok(resumed)
    }

    async fn unless_paused<T>(&self, what: &str, work: Pending<'_, T>) -> Result<T, RemoteError> {
        let member = self.member();
        let _running = member.commands.read().await;
        if member.is_paused.load(Ordering::SeqCst) {
            return Err(RemoteError::Lost {
                node: member.node.to_string(),
                command: what.to_owned(),
                cause: "its container is paused".to_owned(),
            });
        }
        work.await
    }
}

impl Remote for Container {
    fn node(&self) -> &str {
        &self.member().node
    }

    fn run<'a>(&'a self, command: &'a Command) -> Pending<'a, Output> {
        Box::pin(async move {
            self.unless_paused(&command.shortened(), self.member().exec.run(command))
                .await
        })
    }

    fn upload<'a>(&'a self, from: &'a Path, to: &'a str, mode: u32) -> Pending<'a, ()> {
        Box::pin(self.unless_paused(to, self.member().exec.upload(from, to, mode)))
    }

    fn download<'a>(&'a self, from: &'a str, to: &'a Path) -> Pending<'a, ()> {
        Box::pin(self.unless_paused(from, self.member().exec.download(from, to)))
    }

    fn container(&self) -> Option<&Container> {
        Some(self)
    }
}
