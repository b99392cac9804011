//! Processes on hosts are observed in `/proc`.

use std::time::Duration;

use super::observer::{Observer, Pending};
use super::{OBSERVE, Process, Witness};
use crate::hosts::agent::direct;
use crate::hosts::daemon::Found;
use crate::hosts::sockets::{self, Socket};

pub(super) struct Shell<'w> {
    pub witness: &'w Witness,
    pub part: usize,
}

impl Shell<'_> {
    /// The script that finds the main process of a part of this node.
    fn find(&self, part: usize) -> Option<String> {
        let control = self.witness.control(part)?;
        Some(control.daemon(self.witness.host(part)).find())
    }

    async fn states(&self, script: String) -> Result<Vec<Process>, String> {
        let script = format!("{OBSERVE}{script}\ntrue");
        Ok(processes(&self.witness.run(self.part, script).await?))
    }
}

fn processes(printed: &str) -> Vec<Process> {
    let process = |line: &str| {
        let mut words = line.split(' ');
        Some(Process {
            started: words.next()?.parse().ok()?,
            id: words.next()?.parse().ok()?,
            // A process that waits for its disk stops when that is over.
            is_stopped: matches!(words.next()?, "T" | "t" | "D"),
        })
    };
    printed.lines().filter_map(process).collect()
}

impl Observer for Shell<'_> {
    fn discover(&self) -> Pending<'_, Vec<Process>> {
        let Self { witness, part } = *self;
        let (db, port) = (&witness.cluster.db, witness.listening_port(part));
        let node = witness.host(part);
        if let Some(control) = witness
            .control(part)
            .filter(|_| node.agent().is_some() && !witness.service(part).has_siblings)
            && let Found::PidFile(file) = control.daemon(node).found
        {
            let asked = direct::ask::<String>(node, direct::Order::Discover(file, port));
            return Box::pin(async { processes(&asked.await.unwrap_or_default()) });
        }
        let script = match (self.find(part), witness.host(part).is_taken) {
            // A cluster that allows no fault and names no process may have no login.
            _ if !db.takes_hosts() && db.processes().is_none() => None,
            (Some(find), true) if witness.service(part).has_siblings => {
                Some(format!("({find}state $pid; own_listener {port:04X})"))
            }
            (Some(find), true) => Some(format!("({find}state $pid); listener {port:04X}")),
            (Some(find), false) => Some(format!("({find}state $pid)")),
            (None, true) => Some(format!("listener {port:04X}")),
            (None, false) => None,
        };
        Box::pin(async move {
            match script {
                Some(script) => self.states(script).await.unwrap_or_default(),
                None => Vec::new(),
            }
        })
    }

    fn running(&self) -> Pending<'_, Result<Vec<Process>, String>> {
        let (ids, node) = (self.witness.ids(self.part), self.witness.host(self.part));
        if node.agent().is_some() {
            let asked = direct::ask::<String>(
                node,
                direct::Order::States(ids.split(' ').flat_map(str::parse).collect()),
            );
            return Box::pin(async {
                asked
                    .await
                    .map(|said| processes(&said))
                    .map_err(|error| format!("failed to {error}"))
            });
        }
        Box::pin(self.states(format!("for one in {ids}; do state $one; done")))
    }

    fn ending<'a>(&'a self, Process { id, .. }: &'a Process) -> Pending<'a, String> {
        let how = match &*self.witness.service(self.part).process {
            "" => format!("process {id} is gone"),
            name => format!("process {id} ({name}) is gone"),
        };
        Box::pin(async { how })
    }

    fn supervised(&self) -> Pending<'_, Option<(u32, u64, Duration)>> {
        let Self { witness, part } = *self;
        let find = self.find(part).filter(|_| witness.service(part).is_foreign);
        Box::pin(async move {
            let (find, node) = (find?, witness.host(part));
            // Mostly there is no process, and the agent tells that cheaply.
            if node.agent().is_some() {
                witness.control(part)?.find(node).await.ok()?;
            }
            witness.age(part, &(find + "state $pid")).await
        })
    }

    fn output(&self) -> Pending<'_, Result<String, String>> {
        Box::pin(async { Ok(String::new()) })
    }

    fn last_output(&self, _: usize) -> Pending<'_, String> {
        Box::pin(async { String::new() })
    }

    fn sockets(&self) -> Pending<'_, Vec<Socket>> {
        let Self { witness, part } = *self;
        let is_known = witness.control(part).is_some()
            && witness.host(part).is_taken
            && witness.cluster.db.roles().is_some();
        if !is_known {
            return Box::pin(async { Vec::new() });
        }
        // Other programs of the host are not the system's.
        let parts = witness.parts(witness.service(part).node).into_iter();
        let finds = parts.filter_map(|part| self.find(part));
        let processes = String::from_iter(
            finds.map(|find| format!("({find}echo $pid; children) 2>/dev/null\n")),
        );
        Box::pin(async move {
            let said = witness
                .run(part, sockets::of(&processes))
                .await
                .unwrap_or_default();
            said.lines().filter_map(sockets::parse).collect()
        })
    }
}
