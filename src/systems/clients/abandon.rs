//! Writes whose client hangs up before the response. A server must then finish them or undo them, and keep what was there.

use std::sync::Arc;
use std::time::Duration;

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use tokio::sync::Mutex;

use super::program::Programs;
use super::request::Request;
use super::{Answer, Link, Shared};
use crate::systems::error::ErrorKind;

/// Those that need no session.
const WRITES: [&str; 10] = [
    "write",
    "cas",
    "create",
    "delete",
    "add",
    "increment",
    "enqueue",
    "send",
    "txn",
    "transfer",
];

const REST: u32 = 6;
const IN_TRANSIT: Duration = Duration::from_millis(10);

/// One write at a time is abandoned, on connections that no other operation uses.
pub(in crate::systems) struct Abandoner(Mutex<State>);

struct State {
    rng: ChaCha8Rng,
    /// The client hangs up within this time. It follows the latency.
    within: Duration,
    /// A process of the client program for these writes alone.
    programs: Option<Arc<Programs>>,
    link: Option<Link>,
    /// How many writes it leaves alone, since a driver may take its time to connect again.
    rests: u32,
}

impl Abandoner {
    pub(in crate::systems) fn new(seed: u64) -> Self {
        Self(Mutex::new(State {
            rng: ChaCha8Rng::seed_from_u64(seed),
            within: Duration::from_millis(10),
            programs: None,
            link: None,
            rests: 0,
        }))
    }

    /// None if this request is not chosen, and was not sent.
    pub(super) async fn ask(
        &self,
        percent: u32,
        shared: &Arc<Shared>,
        node: usize,
        request: &Request,
        timeout: Duration,
    ) -> Option<Answer> {
        if percent == 0 || request.only_reads() || !WRITES.contains(&request.f) {
            return None;
        }
        let mut state = self.0.try_lock().ok()?;
        let State {
            rng,
            within,
            programs,
            link,
            rests,
        } = &mut *state;
        if *rests > 0 {
            *rests -= 1;
            return None;
        }
        if programs.is_none() {
            *programs = shared
                .programs
                .as_ref()
                .map(|all| Arc::new(all.knowing(&Vec::from_iter(&shared.targets))));
        }
        if !rng.random_ratio(percent, 100)
            || programs
                .as_ref()
                .is_some_and(|programs| !programs.is_ready())
        {
            return None;
        }
        let Some(mut connected) = link.take() else {
            // A request on a new connection would be abandoned before it is sent.
            let mut new = shared.fresh_link(programs.as_ref());
            let answer = new.ask(node, request, timeout).await;
            *link = is_served(&answer).then_some(new);
            *rests = if link.is_some() { 0 } else { REST };
            return Some(answer);
        };
        let mut asked = Box::pin(connected.ask(node, request, timeout));
        if let Ok(answer) = tokio::time::timeout(within.mul_f64(rng.random()), &mut asked).await {
            drop(asked);
            *within = *within * 3 / 4;
            *link = is_served(&answer).then_some(connected);
            return Some(answer);
        }
        *within = (*within * 9 / 8 + Duration::from_micros(50)).min(timeout / 2);
        if let Some(programs) = programs {
            programs.hang_up();
            // The response may have been there already. A later one is to a driver that has sent the write again.
            let hung_up = std::time::Instant::now();
            if let answer @ Answer::Ok(_) = asked.await
                && hung_up.elapsed() < IN_TRANSIT
            {
                *within = *within * 3 / 4;
                return Some(answer);
            }
        }
        Some(Answer::Unknown(ErrorKind::Abandoned.into()))
    }
}

fn is_served(answer: &Answer) -> bool {
    matches!(answer, Answer::Ok(_))
        || matches!(answer, Answer::Fail(error) if error.kind.is_conflict())
}

impl Drop for State {
    fn drop(&mut self) {
        if let Some((programs, runtime)) = self
            .programs
            .take()
            .zip(tokio::runtime::Handle::try_current().ok())
        {
            runtime.spawn(async move { programs.end().await });
        }
    }
}

/// Shuts down the TCP connections of a child process. Returns whether it had one that could be reached.
#[cfg(target_os = "linux")]
pub(super) fn disconnect(process: rustix::process::Pid) -> bool {
    use std::net::{Shutdown, TcpStream};

    use rustix::process::{PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

    let Ok(handle) = pidfd_open(process, PidfdFlags::empty()) else {
        return false;
    };
    let files = std::fs::read_dir(format!("/proc/{}/fd", process.as_raw_nonzero()));
    let closed = files.into_iter().flatten().flatten().filter_map(|file| {
        let number = file.file_name().to_str()?.parse().ok()?;
        let socket = TcpStream::from(pidfd_getfd(&handle, number, PidfdGetfdFlags::empty()).ok()?);
        socket.peer_addr().ok()?;
        socket.shutdown(Shutdown::Both).ok()
    });
    closed.count() > 0
}

#[cfg(not(target_os = "linux"))]
pub(super) fn disconnect(_: rustix::process::Pid) -> bool {
    false
}
