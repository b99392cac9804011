//! What all jobs have: a lease, a state that requests wait for, and the node's main process.

use std::io;
use std::process::{Command, Stdio};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::hosts::agent::Response;
use crate::procfs;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Starting,
    InForce,
    Undone,
}

/// A job that has been started.
pub(super) struct Running {
    state: Mutex<State>,
    changed: Condvar,
}

struct State {
    lease: Instant,
    stage: Stage,
    response: Response,
}

impl Running {
    pub(super) fn new(lease: Duration) -> Self {
        let state = State {
            lease: Instant::now() + lease,
            stage: Stage::Starting,
            response: Ok(None),
        };
        Self {
            state: Mutex::new(state),
            changed: Condvar::new(),
        }
    }

    /// What is left of the lease.
    pub(super) fn left(&self) -> Duration {
        self.state().lease.saturating_duration_since(Instant::now())
    }

    pub(super) fn is_over(&self) -> bool {
        self.left().is_zero()
    }

    /// Ends the lease.
    pub(super) fn end(&self) {
        self.change(|state| state.lease = Instant::now());
    }

    /// Sleeps, at most until the lease ends.
    pub(super) fn sleep(&self, time: Duration) {
        drop(self.wait(time.min(self.left()), |state| state.lease <= Instant::now()));
    }

    pub(super) fn is_in_force(&self) {
        self.change(|state| state.stage = state.stage.max(Stage::InForce));
    }

    pub(super) fn had_effect(&self, effect: String) {
        self.change(|state| state.response = Ok(Some(effect)));
    }

    pub(super) fn finish(&self, result: io::Result<()>) {
        self.change(|state| {
            state.stage = Stage::Undone;
            if let Err(error) = result {
                state.response = Err(error.to_string());
            }
        });
    }

    pub(super) fn reach(&self, stage: Stage, limit: Duration) -> Response {
        let state = self.wait(limit, |state| state.stage >= stage);
        match state.stage >= stage {
            true => state.response.clone(),
            false => Err(format!("the job did not start or end within {limit:?}")),
        }
    }

    pub(super) fn effect(&self, limit: Duration) -> Response {
        let is_known = |state: &State| state.stage == Stage::Undone || state.response != Ok(None);
        self.wait(limit, is_known).response.clone()
    }

    fn wait(&self, limit: Duration, until: impl Fn(&State) -> bool) -> MutexGuard<'_, State> {
        let waited = self
            .changed
            .wait_timeout_while(self.state(), limit, |state| !until(state));
        waited.unwrap_or_else(PoisonError::into_inner).0
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state());
        self.changed.notify_all();
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The main process of a node, across restarts.
pub(super) struct MainProcess {
    find: String,
    id: Option<i32>,
    next_look: Instant,
}

impl MainProcess {
    pub(super) fn new(find: &str) -> Self {
        Self {
            find: format!("{find}echo $pid"),
            id: None,
            next_look: Instant::now(),
        }
    }

    /// Its id a moment ago. Cheap enough for a loop.
    pub(super) fn recent(&mut self) -> Option<i32> {
        match Instant::now() < self.next_look {
            true => self.id,
            false => self.current(),
        }
    }

    pub(super) fn current(&mut self) -> Option<i32> {
        let begun = Instant::now();
        let runs = |id: &i32| procfs::state(*id).is_some();
        self.id = self.id.filter(runs).or_else(|| self.look_up().filter(runs));
        self.next_look = Instant::now() + Duration::from_millis(10).max(begun.elapsed() * 4);
        self.id
    }

    fn look_up(&self) -> Option<i32> {
        let found = Command::new("/bin/sh")
            .args(["-c", &self.find])
            .stdin(Stdio::null())
            .output();
        String::from_utf8(found.ok()?.stdout)
            .ok()?
            .trim()
            .parse()
            .ok()
    }
}
