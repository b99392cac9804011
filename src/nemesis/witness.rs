//! Observes the nodes from outside: whether they felt a fault, and whether they crashed.
//!
//! Each process that a node has is a *part*: its main process, and the process that listens on its port. They differ
//! behind a wrapper, or if the system file names the wrong one. Both are known by id and start time, so
//! that a restart by a supervisor shows.

mod containers;
mod hosts;
mod members;
mod observer;
mod pods;
mod strangers;
mod supervisors;

use std::io::ErrorKind;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

pub(crate) use self::supervisors::Undone;
use super::rounds::Tally;
use crate::hosts::agent::files;
use crate::hosts::durability::Durability;
use crate::hosts::remote::{Command, ask_all, quote};
use crate::hosts::scripts::{Library, PROCESS};
use crate::hosts::uncaught::{DEEPEST, sanitizer};
use crate::hosts::{Cluster, Node, Processes, fatal, held};
use crate::settings::Pattern;

/// So many fatal lines of a log are read. A server may log one for each request.
const MOST_FATAL: usize = 1000;
/// The shortest and the longest wait for a node to react on its port.
const SILENCE: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(1));
/// How long a signal may take to have its effect.
const SIGNAL_LIMIT: Duration = Duration::from_secs(3);
/// How many lines of its log a crash is shown with.
const LOG_LINES: usize = 6;

const OBSERVE: Library = Library(&[include_str!("scripts/observe.sh")]);

/// What was seen of the nodes during a run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Seen {
    /// The nodes that exited at each of several starts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub never_started: Vec<String>,
    /// How many nodes were observed to the end, or until a fault that may end them.
    pub nodes: usize,
    /// Why a node could not be observed.
    pub unobserved: Option<String>,
    /// The nodes that were only seen to respond.
    pub without_process: Vec<String>,
    pub crashes: Vec<Crash>,
    pub durability: Option<Durability>,
    /// The id of each partition, and how many of the system's own packets it dropped.
    pub dropped_by_fault: Vec<(usize, u64)>,
    /// The faults that a supervisor ended early.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub undone: Vec<Undone>,
    /// The nodes whose server ended, and was started again by its own command.
    #[serde(skip_serializing_if = "std::collections::BTreeSet::is_empty")]
    pub restarted: std::collections::BTreeSet<String>,
    /// Each isolated node that was still connected to a host outside the cluster, and that address.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub strangers: Vec<(String, String)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at_points: Option<Tally>,
    /// What the tracer could not undo in a power loss.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub not_undone: Vec<String>,
    /// What each node ran, in order, if its options were to change.
    #[serde(skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub builds: std::collections::BTreeMap<String, Vec<crate::hosts::procedures::Build>>,
}

impl Seen {
    /// What made faults weaker than their plan.
    pub(crate) fn notes(&self) -> Vec<String> {
        let undone = self
            .undone
            .iter()
            .take(3)
            .map(|undone| format!("{undone}, so that fault ended early"));
        let strangers = self.strangers.iter().take(3).map(|(node, peer)| {
            format!("{node} was not isolated: it stayed connected to {peer}, which is no node; if that is part of the system, give it a role")
        });
        let not_undone = self.not_undone.iter().take(3).cloned();
        undone.chain(strangers).chain(not_undone).collect()
    }
}

/// A node ended, and no fault explains that.
#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct Crash {
    pub node: String,
    /// What showed it.
    pub how: String,
    /// The end of its log.
    pub log: Vec<String>,
    /// When it was noticed, in milliseconds since the run began.
    #[serde(default, rename = "seen-ms", skip_serializing_if = "Option::is_none")]
    pub seen_ms: Option<u64>,
}

/// How one process of a node can be observed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Service {
    pub node: usize,
    /// Its name; empty if the system has only one.
    pub process: String,
    /// Where its role listens; 0 if nowhere.
    pub port: u16,
    /// Its logs, the main one first.
    pub logs: Vec<String>,
    /// Whether it is restarted by design, so that its end is no crash.
    pub may_restart: bool,
    /// Whether the system file says that of this very process.
    pub is_supervised: bool,
    /// Whether its role has other processes, of which one may be the one that listens.
    pub has_siblings: bool,
    /// Whether something else than schism may start it.
    pub is_foreign: bool,
}

/// How the system under test can be observed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Services {
    /// By node; first the process that faults hit by default. A node without an entry has one process.
    pub all: Vec<Service>,
    /// Log lines that count as a crash, as extended regular expressions.
    pub fatal: Vec<String>,
    /// Whether an operator's steps change the leader, which may restart nodes.
    pub is_promoted_by_steps: bool,
    /// Whether the data of a node is copied after each crash.
    pub keeps_disks: bool,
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
    /// How many they had at its last crash.
    fatal_at_crash: usize,
    /// The crashes that came with a new fatal line, which takes their place in the end.
    announced: Vec<Crash>,
    /// Whether it listens on the port of its role.
    serves: bool,
    /// Since when a fault has kept it down, or paused.
    down_since: Option<Instant>,
    paused_since: Option<Instant>,
    /// Whether a supervisor has started it meanwhile.
    is_undone: bool,
    /// Whether the last power loss has torn a write.
    was_torn: bool,
    was_isolated: bool,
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
    services: Services,
    begun: Instant,
    /// For each of the services.
    parts: Vec<Mutex<Watched>>,
    seen: Mutex<Seen>,
    /// How many steps that may restart any node are under way.
    steps: AtomicUsize,
    /// See [`Self::follow_restart`].
    followers: Mutex<JoinSet<()>>,
    /// The nodes that ignored a stop, and were killed.
    forced_stops: Mutex<Vec<usize>>,
}

fn shortened(line: &str) -> String {
    line.chars().take(300).collect()
}

impl Witness {
    pub(crate) fn new(cluster: Arc<Cluster>, mut services: Services) -> Self {
        for node in 0..cluster.nodes.len() {
            if services.all.iter().all(|service| service.node != node) {
                services.all.push(Service {
                    node,
                    ..Service::default()
                });
            }
        }
        Self {
            parts: services.all.iter().map(|_| Mutex::default()).collect(),
            cluster,
            services,
            begun: Instant::now(),
            seen: Mutex::default(),
            steps: AtomicUsize::default(),
            followers: Mutex::default(),
            forced_stops: Mutex::default(),
        }
    }

    pub(crate) fn note_forced_stop(&self, node: usize) {
        held(&self.forced_stops).push(node);
    }

    /// Those since the last call.
    pub(crate) fn take_forced_stops(&self) -> Vec<usize> {
        std::mem::take(&mut held(&self.forced_stops))
    }

    /// Begins to observe all nodes, which are ready.
    pub(crate) async fn begin(&self) {
        ask_all(&self.all(), async |part| {
            let healthy = self.knock(*part, SILENCE.1).await;
            held(&self.parts[*part]).healthy = Some(healthy);
            // A race is reported only once, often at the start. The output of process.run is all of this cluster.
            let is_earlier = |line: &&String| {
                self.service(*part).is_foreign || sanitizer(fatal::logged(line)).is_none()
            };
            let fatal = self
                .fatal_lines(*part)
                .await
                .iter()
                .take_while(is_earlier)
                .count();
            held(&self.parts[*part]).earlier_fatal = fatal;
            self.watch(*part).await;
        })
        .await;
        held(&self.seen).nodes = self.cluster.nodes.len();
    }

    /// Ends what runs in the background.
    pub(crate) fn end(&self) {
        held(&self.followers).abort_all();
    }

    /// Looks at all nodes once more; returns all that was seen.
    pub(crate) async fn conclude(&self) -> Seen {
        ask_all(&self.all(), async |part| {
            self.has_crashed(*part).await;
            self.note_fatal_line(*part).await;
            let watched = held(&self.parts[*part]).clone();
            let service = self.service(*part);
            let is_known = !watched.processes.is_empty() && !service.may_restart;
            // Its supervisor decides when it runs, and the settling shows whether it came back.
            let is_managed = service.is_supervised && service.has_siblings
                || service.may_restart && service.port == 0;
            if watched.life != Life::Running || watched.is_harmed || is_known || is_managed {
                return;
            }
            let (name, port) = (self.name(*part), self.listening_port(*part));
            match self.knock_after_restart(*part).await {
                Port::Silent | Port::Reacts(_) => {
                    held(&self.seen).without_process.push(name.to_owned())
                }
                Port::Refuses if watched.has_listened() => {
                    self.note_crash(*part, format!("nothing listens on port {port} any more"))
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
        Seen {
            durability: self.cluster.db.durability(),
            ..held(&self.seen).clone()
        }
    }

    /// Runs a step of the operator that may restart any node.
    pub(crate) async fn around<T>(&self, step: impl Future<Output = T>) -> T {
        if !self.services.is_promoted_by_steps {
            return step.await;
        }
        let mut nodes = self.all();
        ask_all(&nodes, |part| self.has_crashed(*part)).await;
        self.steps.fetch_add(1, Ordering::Relaxed);
        let done = step.await;
        nodes.retain(|part| held(&self.parts[*part]).life == Life::Running);
        ask_all(&nodes, async |part| {
            let before = held(&self.parts[*part]).processes.len();
            self.watch(*part).await;
            // If none is left, its port shows the crash in the end.
            if (1..before).contains(&held(&self.parts[*part]).processes.len()) {
                held(&self.seen).unobserved = Some(format!(
                    "{} was down after the step promote or rejoin, and may have crashed; a step \
                     that restarts a node must wait until it listens",
                    self.name(*part)
                ));
            }
        })
        .await;
        self.steps.fetch_sub(1, Ordering::Relaxed);
        done
    }

    /// Finds the processes of a part that has just started.
    pub(super) async fn watch(&self, part: usize) {
        let (service, excuses) = (self.service(part), held(&self.parts[part]).excuses);
        let processes = self.observer(part).discover().await;
        let mut watched = held(&self.parts[part]);
        if watched.excuses == excuses {
            watched.serves |= service.port != 0 && (!service.has_siblings || processes.len() > 1);
            (watched.life, watched.processes, watched.down_since) =
                (Life::Running, processes, None);
        }
    }

    /// A fault explains the end of all processes of this node.
    pub(crate) fn excuse(&self, node: usize) {
        self.parts(node)
            .into_iter()
            .for_each(|part| self.excuse_part(part));
    }

    /// A fault explains the end of this part, until it is [watched](Self::watch) again.
    pub(super) fn excuse_part(&self, part: usize) {
        let mut watched = held(&self.parts[part]);
        watched.life = Life::Excused;
        watched.excuses += 1;
    }

    /// A fault explains the end of this part for the rest of the run.
    pub(super) fn excuse_for_good(&self, part: usize) {
        held(&self.parts[part]).is_harmed = true;
    }

    /// The harmed process is gone, with what it logged. A crash of the next one counts again.
    pub(super) async fn end_harm(&self, part: usize) {
        let fatal = self.fatal_lines(part).await.len();
        let mut watched = held(&self.parts[part]);
        (watched.is_harmed, watched.earlier_fatal) = (false, fatal);
    }

    fn now_ms(&self) -> Option<u64> {
        self.begun.elapsed().as_millis().try_into().ok()
    }

    pub(super) fn is_harmed(&self, part: usize) -> bool {
        held(&self.parts[part]).is_harmed
    }

    /// Whether a fault has harmed the part, and none of its processes is known to run.
    pub(super) async fn has_ended_harmed(&self, part: usize) -> bool {
        self.is_harmed(part) && !self.alive(part).await.is_ok_and(|all| !all.is_empty())
    }

    /// Whether a process of the part has ended without a fault; records that once.
    pub(super) async fn has_crashed(&self, part: usize) -> bool {
        let watched = held(&self.parts[part]).clone();
        if watched.life != Life::Running || watched.is_harmed || self.service(part).may_restart {
            return watched.life == Life::Crashed;
        }
        let alive = self.alive(part).await;
        let now = held(&self.parts[part]).clone();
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
        if let Some(process) = ended {
            let has_command = alive.iter().any(|other| other.started <= process.started);
            if has_command
                && !self.service(part).is_foreign
                && Box::pin(self.is_restarted(part)).await
            {
                held(&self.seen)
                    .restarted
                    .insert(self.name(part).to_owned());
                self.watch(part).await;
                return false;
            }
            let how = self.observer(part).ending(process).await;
            self.note_crash(part, how).await;
        }
        ended.is_some()
    }

    /// Proves that a node which was killed, or else paused, no longer serves.
    pub(super) async fn prove_silent(
        &self,
        part: usize,
        is_killed: bool,
    ) -> Result<String, String> {
        let (name, port) = (self.name(part), self.listening_port(part));
        let watched = held(&self.parts[part]).clone();
        // The signal has proven itself by the process.
        if watched.healthy.is_none() || !watched.serves {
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
            let (knocked, alive) = tokio::join!(self.knock(part, wait), self.alive(part));
            let answers =
                matches!(knocked, Port::Reacts(_)) || is_killed && knocked == Port::Silent;
            let alive = alive?;
            if is_killed && answers && alive.is_empty() && self.successor_age(part).await.is_some()
            {
                return Ok("another process has taken its place".to_owned());
            }
            if !answers && alive.iter().all(|process| !is_killed && process.is_stopped) {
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
        let part = self.parts(node)[0];
        match self.knock(part, SILENCE.0).await {
            Port::Unreachable => Ok(format!("no connection reaches {}", self.name(part))),
            _ => Err(format!("clients still reach {}", self.name(part))),
        }
    }

    /// Proves that a node keeps data on the disk that a fault is about to hit.
    pub(super) async fn prove_disk_use(&self, node: usize) -> Result<(), String> {
        let part = self.parts(node)[0];
        let script = PROCESS.to_string() + &OBSERVE.call("uses_disk", &[&self.ids(part)]);
        let used = self.run(part, script).await;
        used.map(drop).map_err(|_| {
            format!(
                "{} has no file on that disk; keep its data below /var/lib",
                self.name(part)
            )
        })
    }

    /// Copies the data of a node that this fault has just taken down.
    pub(super) async fn keep_disk(&self, node: usize, fault: usize) {
        if self.services.keeps_disks {
            crate::hosts::disks::copy(
                &self.cluster.nodes[node],
                &fault.to_string(),
                self.parts(node).len() == 1,
            )
            .await;
        }
    }

    pub(super) fn set_torn(&self, node: usize, is_torn: bool) {
        held(&self.parts[self.parts(node)[0]]).was_torn = is_torn;
    }

    pub(super) fn note_not_undone(&self, watched: &files::Watched) {
        let known = &mut held(&self.seen).not_undone;
        for caveat in watched.caveats() {
            if !known.contains(&caveat) {
                known.push(caveat);
            }
        }
    }

    /// Whether the last power loss of a node has torn a write.
    pub(crate) fn was_torn(&self, node: usize) -> bool {
        held(&self.parts[self.parts(node)[0]]).was_torn
    }

    /// Records how many of the system's own packets a partition dropped.
    pub(super) fn note_dropped(&self, fault: usize, packets: u64) {
        held(&self.seen).dropped_by_fault.push((fault, packets));
    }

    async fn fatal_lines(&self, part: usize) -> Vec<String> {
        if self.services.fatal.is_empty() {
            return Vec::new();
        }
        if self.logs_of(part).is_empty() {
            return self.fatal_output(part).await.unwrap_or_else(|why| {
                held(&self.seen).unobserved = Some(why);
                Vec::new()
            });
        }
        let logs = Vec::from_iter(self.logs_of(part).iter().map(|log| quote(log))).join(" ");
        let script = format!(
            "grep -ahnE -m {MOST_FATAL} -B {} -A {} -e {} /dev/null {logs} | cut -c 1-320",
            fatal::CONTEXT.0,
            fatal::CONTEXT.1,
            quote(&self.services.fatal.join("|"))
        );
        let lines = self.run(part, script).await.unwrap_or_else(|why| {
            held(&self.seen).unobserved = Some(why);
            String::new()
        });
        fatal::of_grep(&crate::secrets::scrub(&lines))
    }

    async fn fatal_output(&self, part: usize) -> Result<Vec<String>, String> {
        let output = self.observer(part).output().await?;
        let patterns = Vec::from_iter(
            self.services
                .fatal
                .iter()
                .cloned()
                .flat_map(Pattern::try_from),
        );
        let lines = Vec::from_iter(output.lines());
        let is_fatal = |at: &usize| {
            patterns
                .iter()
                .any(|pattern| pattern.0.is_match(lines[*at]))
        };
        let matches = (0..lines.len()).filter(is_fatal);
        Ok(matches.map(|at| fatal::with_detail(&lines, at)).collect())
    }

    /// It says more than the end of a stack trace, and shows a crash that a kill has covered.
    pub(super) async fn note_fatal_line(&self, part: usize) {
        let Watched {
            earlier_fatal,
            is_harmed,
            announced,
            ..
        } = held(&self.parts[part]).clone();
        if earlier_fatal >= MOST_FATAL {
            let why = format!(
                "the log of {} had too many fatal lines already to show a new one",
                self.name(part)
            );
            held(&self.seen).unobserved = Some(why);
        }
        let lines = self.fatal_lines(part).await.into_iter().skip(earlier_fatal);
        let lines = fatal::distinct(lines, self.name(part));
        if lines.is_empty() || is_harmed {
            return;
        }
        let (mut seen, node) = (held(&self.seen), self.name(part).to_owned());
        let earlier = seen.crashes.extract_if(.., |crash| {
            announced.contains(crash)
                || crash.node == node && matches!(&crash.log[..], [line] if lines.contains(line))
        });
        let seen_ms = earlier
            .filter_map(|crash| crash.seen_ms)
            .min()
            .or(self.now_ms());
        seen.crashes.extend(lines.into_iter().map(|line| Crash {
            seen_ms,
            node: node.clone(),
            how: "its log has a fatal line".to_owned(),
            log: vec![line],
        }));
    }

    pub(super) fn note_failed_starts(&self, part: usize) {
        held(&self.seen)
            .never_started
            .push(self.name(part).to_owned());
    }

    pub(super) fn note_crashes(&self, tally: Tally) {
        held(&self.seen).at_points = Some(tally);
    }

    pub(super) async fn note_crash(&self, part: usize, how: String) {
        // Servers die with their tracer, which is no fault of theirs.
        let host = self.host(part);
        if host.is_taken
            && files::is_watched(host).await.unwrap_or(false)
            && let Err(error) = files::watched(host).await
        {
            held(&self.seen).unobserved = Some(format!("failed to {error}"));
            return;
        }
        let was = std::mem::replace(&mut held(&self.parts[part]).life, Life::Crashed);
        let log = match self.logs_of(part).first() {
            Some(log) => {
                let tail = format!("tail -n {DEEPEST} {} | cut -c 1-300", quote(log));
                self.run(part, tail).await.unwrap_or_default()
            }
            None => self.observer(part).last_output(DEEPEST).await,
        };
        let crash = Crash {
            seen_ms: self.now_ms(),
            node: self.name(part).to_owned(),
            how,
            log: fatal::last_words(&crate::secrets::scrub(&log), LOG_LINES)
                .into_iter()
                .map(|line| line.replace('\t', " "))
                .collect(),
        };
        held(&self.seen).crashes.push(crash.clone());
        let fatal = self.fatal_lines(part).await.len();
        let mut watched = held(&self.parts[part]);
        if was == Life::Crashed || fatal > watched.fatal_at_crash.max(watched.earlier_fatal) {
            watched.announced.push(crash);
        }
        watched.fatal_at_crash = fatal;
    }

    /// Those of a node's processes that have not ended.
    async fn alive(&self, part: usize) -> Result<Vec<Process>, String> {
        let known = held(&self.parts[part]).processes.clone();
        if known.is_empty() {
            return Ok(known);
        }
        let mut alive = self.observer(part).running().await?;
        alive.retain(|one| {
            known
                .iter()
                .any(|other| (one.id, one.started) == (other.id, other.started))
        });
        Ok(alive)
    }

    async fn run(&self, part: usize, script: String) -> Result<String, String> {
        let command = match self.cluster.db.takes_hosts() {
            true => Command::shell(script).as_root(),
            false => Command::shell(script),
        };
        let done = self.host(part).remote.run(&command).await;
        done.map(|output| output.stdout)
            .map_err(|error| format!("failed to {error}"))
    }

    async fn knock(&self, part: usize, wait: Duration) -> Port {
        let relay = self.observer(part).relay();
        let address = relay.unwrap_or((self.host(part).address, self.listening_port(part)).into());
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

    /// The logs of all processes of a node.
    pub(super) fn logs(&self, node: usize) -> Vec<String> {
        let mut logs = Vec::new();
        for log in self
            .parts(node)
            .into_iter()
            .flat_map(|part| self.logs_of(part))
        {
            if !logs.contains(&log) {
                logs.push(log);
            }
        }
        logs
    }

    fn logs_of(&self, part: usize) -> Vec<String> {
        [
            self.service(part).logs.clone(),
            self.cluster.db.log_files(self.host(part)),
        ]
        .concat()
    }

    /// The processes of a node; first the one that faults hit by default.
    pub(super) fn parts(&self, node: usize) -> Vec<usize> {
        Vec::from_iter(
            self.all()
                .into_iter()
                .filter(|part| self.service(*part).node == node),
        )
    }

    pub(super) fn service(&self, part: usize) -> &Service {
        &self.services.all[part]
    }

    /// What signals and starts a part.
    pub(super) fn control(&self, part: usize) -> Option<&dyn Processes> {
        let (db, name) = (&self.cluster.db, &self.service(part).process);
        match db.roles().filter(|_| !name.is_empty()) {
            Some(roles) => roles.process(name),
            None => db.processes(),
        }
    }

    fn host(&self, part: usize) -> &Node {
        &self.cluster.nodes[self.service(part).node]
    }

    fn all(&self) -> Vec<usize> {
        (0..self.parts.len()).collect()
    }

    fn ids(&self, part: usize) -> String {
        let watched = held(&self.parts[part]);
        let ids = watched
            .processes
            .iter()
            .map(|process| process.id.to_string());
        ids.collect::<Vec<_>>().join(" ")
    }

    fn name(&self, part: usize) -> &str {
        &self.host(part).name
    }

    /// That of the node's first role.
    pub(super) fn port(&self, node: usize) -> u16 {
        self.listening_port(self.parts(node)[0])
    }

    /// A host can name another port for its first role.
    fn listening_port(&self, part: usize) -> u16 {
        let Service { node, port, .. } = *self.service(part);
        let is_first = self.service(self.parts(node)[0]).port == port;
        self.host(part)
            .service_port
            .filter(|_| is_first)
            .unwrap_or(port)
    }
}

impl Watched {
    fn has_listened(&self) -> bool {
        matches!(self.healthy, Some(Port::Silent | Port::Reacts(_)))
    }
}
