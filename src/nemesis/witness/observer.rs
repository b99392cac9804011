//! How a part is observed: by shell commands on its host, through the engine of its container, or through its kubelet.

use std::net::SocketAddr;
use std::pin::Pin;
use std::time::Duration;

use super::containers::Engine;
use super::hosts::Shell;
use super::pods::Kubelet;
use super::{Process, Witness};
use crate::hosts::sockets::Socket;

pub(super) type Pending<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

pub(super) trait Observer: Send + Sync {
    /// The processes that it has now, as far as they can be found.
    fn discover(&self) -> Pending<'_, Vec<Process>> {
        Box::pin(async { self.running().await.unwrap_or_default() })
    }

    /// At least those of its known processes that have not ended.
    fn running(&self) -> Pending<'_, Result<Vec<Process>, String>>;

    /// How a process has ended, in words.
    fn ending<'a>(&'a self, process: &'a Process) -> Pending<'a, String>;

    /// Its main process with its age, if a supervisor can have started that against a fault. No fault sets off the restart
    /// policy of a container.
    fn supervised(&self) -> Pending<'_, Option<(u32, u64, Duration)>> {
        Box::pin(async { None })
    }

    /// What it has printed outside its log files.
    fn output(&self) -> Pending<'_, Result<String, String>>;

    /// The last lines of that before a crash.
    fn last_output(&self, count: usize) -> Pending<'_, String>;

    /// The sockets of all processes of its node; none where they are not known.
    fn sockets(&self) -> Pending<'_, Vec<Socket>>;

    /// Where this machine reaches its port, if not at the node's address.
    fn relay(&self) -> Option<SocketAddr> {
        None
    }
}

impl Witness {
    pub(super) fn observer(&self, part: usize) -> Box<dyn Observer + '_> {
        // A process that the system file names is found by the shell.
        if let Some(pod) = self
            .host(part)
            .remote
            .pod()
            .filter(|_| self.control(part).is_none())
        {
            return Box::new(Kubelet(pod));
        }
        match self.host(part).container() {
            Some(container) => Box::new(Engine(container)),
            None => Box::new(Shell {
                witness: self,
                part,
            }),
        }
    }
}
