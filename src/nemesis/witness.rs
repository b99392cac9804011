//! Observes the nodes from outside: whether they felt a fault, and whether they crashed.
//!
//! A node is its main process and the process that listens on its service port. They differ behind
//! a wrapper, or if the system file names the wrong one. Both are known by id and start time, so
//! that a restart by a supervisor shows.

use std::io::ErrorKind;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::hosts::Cluster;
use crate::hosts::footprint::CHILDREN;
use crate::hosts::remote::{Command, ask_all, quote};

/// The shortest and the longest wait for a node to react on its port.
const SILENCE: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(1));
/// How long a signal may take to have its effect.
const SIGNAL_LIMIT: Duration = Duration::from_secs(3);
/// How many lines of its log a crash is shown with.
const LOG_LINES: usize = 6;

/// `state PID` prints the start time, the id and the state of a process.
const STATE: &str = r#"
state() {
  read -r stat 2>/dev/null </proc/$1/stat || return 0
  set -- $1 ${stat##*) }
  [ $2 = Z ] && [ ${19} -le 1 ] || echo "${21} $1 $2"
}
"#;

/// Prints the state of the oldest process that listens on `$port`.
const LISTENER: &str = r#"
grep -h ":$port [0-9A-F]*:0000 0A " /proc/net/tcp /proc/net/tcp6 2>/dev/null |
  while read -r _ _ _ _ _ _ _ _ _ inode _; do
    for one in $(find /proc/[0-9]*/fd -lname "socket:?$inode?" 2>/dev/null | cut -d/ -f3); do state $one; done
  done | grep -v ' 1 ' | sort -n -k1,1 -k2,2 | head -n 1
"#;

/// Fails unless the processes `$pid` have a file open on the lab's disk, or one has just changed
/// there. Their standard output does not count.
const USES_DISK: &str = r#"
for one in $pid $(children); do
  ls -l /proc/$one/fd 2>/dev/null | grep -v ' [012] -> ' | grep -qE ' -> /(var/(lib|tmp)|home|root)/' && exit 0
  output="$output $(readlink /proc/$one/fd/1 /proc/$one/fd/2)"
done
find /var/lib /var/tmp /home /root -type f -newermt '-2 seconds' ! -path '/var/lib/schism/*' |
  grep -vxF "$(printf '%s\n' $output)" | grep -q .
"#;

/// What was seen of the nodes during a run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Seen {
    /// How many nodes were observed to the end, or until a fault that may end them.
    pub nodes: usize,
    /// Why a node could not be observed.
    pub unobserved: Option<String>,
    /// The nodes that were only seen to respond.
    pub without_process: Vec<String>,
    pub crashes: Vec<Crash>,
    /// See [`Attached::durability`](crate::hosts::attached::Attached::durability).
    pub durability: Option<serde_json::Value>,
    /// The id of each partition, and how many of the system's own packets it dropped.
    pub dropped_by_fault: Vec<(usize, u64)>,
}

/// A node ended, and no fault explains that.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Crash {
    pub node: String,
    /// What showed it.
    pub how: String,
    /// The end of its log.
    pub log: Vec<String>,
}

/// How the system under test can be observed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Service {
    /// Where nodes take clients, unless their host says otherwise.
    pub port: u16,
    /// The logs of a node, the main one first.
    pub logs: Vec<String>,
    /// Log lines that count as a crash, as extended regular expressions.
    pub fatal: Vec<String>,
    /// Whether the system restarts its own processes by design.
    pub may_restart: bool,
    /// Whether an operator's steps change the leader, which may restart nodes.
    pub is_promoted_by_steps: bool,
}

#[derive(Clone, Debug)]
struct Process {
    started: u64,
    id: u32,
    is_stopped: bool,
}

#[derive(Clone, Debug, Default)]
struct Watched {
    life: Life,
    /// How often it was excused. An observation counts only if no fault came meanwhile.
    excuses: u64,
    processes: Vec<Process>,
    /// What its port did while it was healthy.
    healthy: Option<Port>,
    /// Whether a fault has left it in a state that may end it at any later time.
    is_harmed: bool,
    /// How many fatal lines its logs had before the run.
    earlier_fatal: usize,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Life {
    /// A fault ended it or may have, or it has not started.
    #[default]
    Excused,
    Running,
    Crashed,
}

/// What a port does with a connection that sends nothing and is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Port {
    Refuses,
    Unreachable,
    /// The kernel accepts it, as it does for a paused process.
    Silent,
    /// A process sends something or closes it, after this time.
    Reacts(Duration),
}

/// Observes the nodes of a cluster.
pub(crate) struct Witness {
    cluster: Arc<Cluster>,
    service: Service,
    nodes: Vec<Mutex<Watched>>,
    seen: Mutex<Seen>,
    /// How many steps that may restart any node are under way.
    steps: AtomicUsize,
}

fn held<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Witness {
    pub(crate) fn new(cluster: Arc<Cluster>, service: Service) -> Self {
        Self {
            nodes: cluster.nodes.iter().map(|_| Mutex::default()).collect(),
            cluster,
            service,
            seen: Mutex::default(),
            steps: AtomicUsize::default(),
        }
    }

    /// Begins to observe all nodes, which are ready.
    pub(crate) async fn begin(&self) {
        ask_all(&self.all(), async |node| {
            let healthy = self.knock(*node, SILENCE.1).await;
            held(&self.nodes[*node]).healthy = Some(healthy);
            let fatal = self.fatal_lines(*node).await.len();
            held(&self.nodes[*node]).earlier_fatal = fatal;
            self.watch(*node).await;
        })
        .await;
        held(&self.seen).nodes = self.nodes.len();
    }

    /// Looks at all nodes once more; returns all that was seen.
    pub(crate) async fn conclude(&self) -> Seen {
        ask_all(&self.all(), async |node| {
            self.has_crashed(*node).await;
            self.note_fatal_line(*node).await;
            let watched = held(&self.nodes[*node]).clone();
            let is_known = !watched.processes.is_empty() && !self.service.may_restart;
            if watched.life != Life::Running || watched.is_harmed || is_known {
                return;
            }
            let (name, port) = (self.name(*node), self.port(*node));
            match self.knock(*node, SILENCE.1).await {
                Port::Silent | Port::Reacts(_) => {
                    held(&self.seen).without_process.push(name.to_owned())
                }
                Port::Refuses if watched.has_listened() => {
                    self.note_crash(*node, format!("nothing listens on port {port} any more"))
                        .await;
                }
                // Only its client knows where a hosted service is. The final reads and `recovers`
                // show that it is up.
                _ if !watched.has_listened() && !self.cluster.db.takes_hosts() => {
                    held(&self.seen).without_process.push(name.to_owned());
                }
                Port::Refuses | Port::Unreachable => {
                    held(&self.seen).unobserved = Some(format!(
                        "neither the process of {name} nor its port {port} was found; correct \
                         port or [process] in the system file"
                    ));
                }
            }
        })
        .await;
        let durability = self
            .cluster
            .db
            .attached()
            .and_then(|system| system.durability());
        Seen {
            durability,
            ..held(&self.seen).clone()
        }
    }

    /// Runs a step of the operator that may restart any node.
    pub(crate) async fn around<T>(&self, step: impl Future<Output = T>) -> T {
        if !self.service.is_promoted_by_steps {
            return step.await;
        }
        let mut nodes = self.all();
        ask_all(&nodes, |node| self.has_crashed(*node)).await;
        self.steps.fetch_add(1, Ordering::Relaxed);
        let done = step.await;
        nodes.retain(|node| held(&self.nodes[*node]).life == Life::Running);
        ask_all(&nodes, async |node| {
            let before = held(&self.nodes[*node]).processes.len();
            self.watch(*node).await;
            // If none is left, its port shows the crash in the end.
            if (1..before).contains(&held(&self.nodes[*node]).processes.len()) {
                held(&self.seen).unobserved = Some(format!(
                    "{} was down after the step promote or rejoin, and may have crashed; a step \
                     that restarts a node must wait until it listens",
                    self.name(*node)
                ));
            }
        })
        .await;
        self.steps.fetch_sub(1, Ordering::Relaxed);
        done
    }

    /// Finds the processes of a node that has just started.
    pub(super) async fn watch(&self, node: usize) {
        let (db, host) = (&self.cluster.db, &self.cluster.nodes[node]);
        let (mut script, excuses) = (String::new(), held(&self.nodes[node]).excuses);
        if let Some(processes) = db.processes().filter(|_| host.docker.is_none()) {
            script += &format!(
                "({}state $pid) 2>/dev/null\n",
                processes.daemon(host).find()
            );
        }
        if host.is_taken {
            script += &format!("port={:04X}{LISTENER}", self.port(node));
        }
        // A cluster that allows no fault and names no process may have no login.
        let has_shell = db.takes_hosts() || db.processes().is_some();
        let processes = match has_shell && !script.is_empty() {
            true => self.states(node, &script).await.unwrap_or_default(),
            false => Vec::new(),
        };
        let mut watched = held(&self.nodes[node]);
        if watched.excuses == excuses {
            (watched.life, watched.processes) = (Life::Running, processes);
        }
    }

    /// A fault explains the end of this node, until it is [watched](Self::watch) again.
    pub(super) fn excuse(&self, node: usize) {
        let mut watched = held(&self.nodes[node]);
        watched.life = Life::Excused;
        watched.excuses += 1;
    }

    /// A fault explains the end of this node for the rest of the run.
    pub(super) fn excuse_for_good(&self, node: usize) {
        held(&self.nodes[node]).is_harmed = true;
    }

    /// Whether a process of the node has ended without a fault; records that once.
    pub(super) async fn has_crashed(&self, node: usize) -> bool {
        let watched = held(&self.nodes[node]).clone();
        if watched.life != Life::Running || watched.is_harmed || self.service.may_restart {
            return watched.life == Life::Crashed;
        }
        let alive = self.alive(node).await;
        let now = held(&self.nodes[node]).clone();
        if (now.life, now.excuses) != (Life::Running, watched.excuses)
            || self.steps.load(Ordering::Relaxed) > 0
        {
            return now.life == Life::Crashed;
        }
        let alive = match alive {
            Ok(alive) => alive,
            Err(why) => {
                held(&self.seen).unobserved = Some(why);
                return false;
            }
        };
        let mut processes = watched.processes.iter();
        let ended = processes.find(|process| alive.iter().all(|other| other.id != process.id));
        if let Some(Process { id, .. }) = ended {
            self.note_crash(node, format!("process {id} is gone")).await;
        }
        ended.is_some()
    }

    /// Proves that a node which was killed, or else paused, no longer serves.
    pub(super) async fn prove_silent(
        &self,
        node: usize,
        is_killed: bool,
    ) -> Result<String, String> {
        let (name, port) = (self.name(node), self.port(node));
        let watched = held(&self.nodes[node]).clone();
        if watched.healthy.is_none() {
            return Ok("its port is not observed".to_owned());
        }
        if !watched.has_listened() {
            return Err(format!(
                "{name} did not listen on port {port} before, so nothing shows that it stopped; \
                 correct port in the system file"
            ));
        }
        let wait = match watched.healthy {
            Some(Port::Reacts(after)) => (after * 4).clamp(SILENCE.0, SILENCE.1),
            _ => SILENCE.0,
        };
        let begun = Instant::now();
        loop {
            let (knocked, alive) = tokio::join!(self.knock(node, wait), self.alive(node));
            let answers =
                matches!(knocked, Port::Reacts(_)) || is_killed && knocked == Port::Silent;
            if !answers
                && alive?
                    .iter()
                    .all(|process| !is_killed && process.is_stopped)
            {
                return Ok(format!("port {port} does not answer"));
            }
            if begun.elapsed() > SIGNAL_LIMIT {
                return Err(format!(
                    "{name} still answers on port {port}; name the process that listens there \
                     under [process]"
                ));
            }
            tokio::time::sleep(SILENCE.0).await;
        }
    }

    /// Proves that no connection from here reaches a node.
    pub(super) async fn prove_unreachable(&self, node: usize) -> Result<String, String> {
        match self.knock(node, SILENCE.0).await {
            Port::Unreachable => Ok(format!("no connection reaches {}", self.name(node))),
            _ => Err(format!("clients still reach {}", self.name(node))),
        }
    }

    /// Proves that a node keeps data on the disk that a fault is about to hit.
    pub(super) async fn prove_disk_use(&self, node: usize) -> Result<(), String> {
        let script = format!("pid='{}'{CHILDREN}{USES_DISK}", self.ids(node));
        let used = self.run(node, script).await;
        used.map(drop).map_err(|_| {
            format!(
                "{} has no file on that disk; keep its data below /var/lib",
                self.name(node)
            )
        })
    }

    /// Records how many of the system's own packets a partition dropped.
    pub(super) fn note_dropped(&self, fault: usize, packets: u64) {
        held(&self.seen).dropped_by_fault.push((fault, packets));
    }

    async fn fatal_lines(&self, node: usize) -> Vec<String> {
        if self.service.fatal.is_empty() {
            return Vec::new();
        }
        let logs = Vec::from_iter(self.logs(node).iter().map(|log| quote(log))).join(" ");
        let script = format!(
            "grep -ahE -e {} /dev/null {logs} | cut -c 1-300",
            quote(&self.service.fatal.join("|"))
        );
        let lines = self.run(node, script).await.unwrap_or_else(|why| {
            held(&self.seen).unobserved = Some(why);
            String::new()
        });
        lines.lines().map(crate::secrets::scrub).collect()
    }

    /// It says more than the end of a stack trace, and shows a crash that a kill has covered.
    async fn note_fatal_line(&self, node: usize) {
        let Watched {
            earlier_fatal,
            is_harmed,
            ..
        } = held(&self.nodes[node]).clone();
        let Some(line) = self
            .fatal_lines(node)
            .await
            .into_iter()
            .nth(earlier_fatal)
            .filter(|_| !is_harmed)
        else {
            return;
        };
        let (mut seen, node) = (held(&self.seen), self.name(node).to_owned());
        seen.crashes.retain(|crash| crash.node != node);
        seen.crashes.push(Crash {
            node,
            how: "its log has a fatal line".to_owned(),
            log: vec![line],
        });
    }

    async fn note_crash(&self, node: usize, how: String) {
        held(&self.nodes[node]).life = Life::Crashed;
        let log = match self.logs(node).first() {
            Some(log) => {
                let tail = format!("tail -n {LOG_LINES} {} | cut -c 1-300", quote(log));
                self.run(node, tail).await.unwrap_or_default()
            }
            None => String::new(),
        };
        held(&self.seen).crashes.push(Crash {
            node: self.name(node).to_owned(),
            how,
            log: log.lines().map(crate::secrets::scrub).collect(),
        });
    }

    /// Those of a node's processes that have not ended.
    async fn alive(&self, node: usize) -> Result<Vec<Process>, String> {
        let known = held(&self.nodes[node]).processes.clone();
        if known.is_empty() {
            return Ok(known);
        }
        let script = format!("for one in {}; do state $one; done", self.ids(node));
        let mut alive = self.states(node, &script).await?;
        alive.retain(|one| {
            known
                .iter()
                .any(|other| (one.id, one.started) == (other.id, other.started))
        });
        Ok(alive)
    }

    async fn states(&self, node: usize, script: &str) -> Result<Vec<Process>, String> {
        let printed = self.run(node, format!("{STATE}{script}\ntrue")).await?;
        let process = |line: &str| {
            let mut words = line.split(' ');
            Some(Process {
                started: words.next()?.parse().ok()?,
                id: words.next()?.parse().ok()?,
                // A process that waits for its disk stops when that is over.
                is_stopped: matches!(words.next()?, "T" | "t" | "D"),
            })
        };
        Ok(printed.lines().filter_map(process).collect())
    }

    async fn run(&self, node: usize, script: String) -> Result<String, String> {
        let command = match self.cluster.db.takes_hosts() {
            true => Command::shell(script).as_root(),
            false => Command::shell(script),
        };
        let done = self.cluster.nodes[node].remote.run(&command).await;
        done.map(|output| output.stdout)
            .map_err(|error| format!("failed to {error}"))
    }

    async fn knock(&self, node: usize, wait: Duration) -> Port {
        let address = (self.cluster.nodes[node].address, self.port(node));
        let begun = Instant::now();
        let mut stream = match tokio::time::timeout(wait, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => return Port::Refuses,
            Ok(Err(_)) | Err(_) => return Port::Unreachable,
        };
        let reaction = async {
            stream.shutdown().await?;
            stream.read_u8().await
        };
        match tokio::time::timeout(wait, reaction).await {
            Ok(_) => Port::Reacts(begun.elapsed()),
            Err(_) => Port::Silent,
        }
    }

    pub(super) fn logs(&self, node: usize) -> Vec<String> {
        [
            self.service.logs.clone(),
            self.cluster.db.log_files(&self.cluster.nodes[node]),
        ]
        .concat()
    }

    fn all(&self) -> Vec<usize> {
        (0..self.nodes.len()).collect()
    }

    fn ids(&self, node: usize) -> String {
        let watched = held(&self.nodes[node]);
        let ids = watched
            .processes
            .iter()
            .map(|process| process.id.to_string());
        ids.collect::<Vec<_>>().join(" ")
    }

    fn name(&self, node: usize) -> &str {
        &self.cluster.nodes[node].name
    }

    pub(super) fn port(&self, node: usize) -> u16 {
        self.cluster.nodes[node]
            .service_port
            .unwrap_or(self.service.port)
    }
}

impl Watched {
    fn has_listened(&self) -> bool {
        matches!(self.healthy, Some(Port::Silent | Port::Reacts(_)))
    }
}
