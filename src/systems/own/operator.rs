//! Steers the nodes by the steps of the file.

mod pace;
mod processes;

use std::collections::{BTreeMap, BTreeSet};
use std::process::{Output, Stdio};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use checkers::history::Value;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::process::Child;
use tokio::task::JoinHandle;

use self::pace::Pace;
use super::clients::Shared;
use super::file::Step;
use super::program::Surroundings;
use super::request::Request;
use super::template::Target;
use crate::hosts::footprint::MARK;
use crate::hosts::remote::{Command, Exit, RemoteError, ask_all, on_all, quote};
use crate::hosts::{
    Clocks, Db, DbError, Equal, Job, Kept, Leaders, Members, Node, NodeState, Processes,
};
use crate::store;
use crate::systems::SystemOptions;
use crate::systems::host::{until, until_equal, wrong};
use crate::systems::routing::Directory;

/// How long a step may take; an installation gets more.
const STEP_LIMIT: Duration = Duration::from_secs(30);
const INSTALL_LIMIT: Duration = Duration::from_secs(300);
/// How often it is asked who leads, and whether the guard agrees.
const EVERY: Duration = Duration::from_secs(1);
/// How long a promoted node may take to lead. Hosts end the fault by themselves soon after.
const PROMOTION_LIMIT: Duration = Duration::from_secs(8);
/// After so many keys in a row that cannot be deleted the others are left, too.
const ATTEMPTS: usize = 3;
/// So much of each log is kept.
const LOG_LIMIT: usize = 32 << 20;

pub(super) struct Operator {
    shared: Arc<Shared>,
    directory: Arc<Directory>,
    version: OnceLock<String>,
    /// Who leads, by name, as last heard.
    roles: Arc<Mutex<BTreeMap<String, bool>>>,
    pace: Arc<Mutex<Pace>>,
    /// Where the logs ended when the run began, by node and file.
    begun: Mutex<BTreeMap<(String, String), u64>>,
    /// What runs beside the load.
    watches: Mutex<Vec<JoinHandle<()>>>,
    /// Whether its nodes are containers of Docker.
    has_containers: bool,
    /// What ends the pause of a container if schism does not, by node.
    timers: Mutex<BTreeMap<String, Child>>,
    /// Where a deployed system takes clients.
    ports: Vec<u16>,
    /// The node that was promoted last, which the others must follow in the end.
    promoted: Mutex<Option<usize>>,
}

impl Drop for Operator {
    fn drop(&mut self) {
        for watch in std::mem::take(&mut *held(&self.watches)) {
            watch.abort();
        }
    }
}

fn held<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What a step says of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Said {
    Yes(String),
    No,
    Nothing(String),
}

/// Runs a command in a process group of its own. If this is cancelled, the whole group is killed.
async fn output_of_group(command: &mut tokio::process::Command) -> std::io::Result<Output> {
    struct Group(Option<Pid>);
    impl Drop for Group {
        fn drop(&mut self) {
            let _gone = self.0.map(|group| kill_process_group(group, Signal::KILL));
        }
    }
    command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let child = command.process_group(0).spawn()?;
    let mut group = Group(child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)));
    let output = child.wait_with_output().await;
    // A step may leave a server running.
    group.0.take();
    output
}

/// All that a step needs besides its text.
#[derive(Clone)]
struct Stage {
    shared: Arc<Shared>,
    pace: Arc<Mutex<Pace>>,
}

impl Stage {
    /// What the text can use: each a variable that is exported, also to programs that pass no
    /// environment on, since it is part of the text.
    fn variables(&self, node: &Node, leader: Option<&Target>) -> String {
        let targets = &self.shared.targets;
        let at = targets.iter().position(|target| target.name == *node.name);
        let at = at.unwrap_or_default();
        let target = &targets[at];
        let all =
            |part: fn(&Target) -> &str| targets.iter().map(part).collect::<Vec<_>>().join(" ");
        let prefix = &self.shared.names.prefix;
        let mut variables = vec![
            ("NODE", target.name.clone()),
            ("ADDRESS", target.address.clone()),
            ("PORT", target.port.to_string()),
            ("INDEX", (at + 1).to_string()),
            ("COUNT", targets.len().to_string()),
            ("NODES", all(|target| &target.name)),
            ("ADDRESSES", all(|target| &target.address)),
            ("PREFIX", prefix.to_string()),
        ];
        let accounts = self.shared.names.accounts();
        if !accounts.is_empty() {
            let accounts = accounts
                .iter()
                .map(|(name, holds)| format!("{name}={holds}"));
            variables.push(("ACCOUNTS", accounts.collect::<Vec<_>>().join(" ")));
        }
        if self.shared.options.deploy {
            variables.push((MARK, "1".to_owned()));
        }
        if let Some(leader) = leader {
            variables.push(("LEADER", leader.name.clone()));
            variables.push(("LEADER_ADDRESS", leader.address.clone()));
        }
        let mut options = self.shared.options.chosen();
        if let Some(changed) = held(&self.shared.changed).get(&node.name) {
            let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            options.extend(
                changed
                    .iter()
                    .map(|(name, value)| (name.to_string(), text(value))),
            );
        }
        let own = target.vars.iter().chain(&options);
        let own = own.map(|(name, value)| (name.to_uppercase().replace('-', "_"), value.clone()));
        let variables = variables
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value));
        let set = variables.chain(own);
        set.map(|(name, value)| format!("export {name}={}\n", quote(&value)))
            .collect()
    }

    /// Runs a step for a node; what it printed.
    async fn run(
        &self,
        step: &Step,
        node: &Node,
        leader: Option<&Target>,
        limit: Duration,
    ) -> Result<String, RemoteError> {
        let text = self.variables(node, leader) + &step.run;
        let limit = step.timeout.unwrap_or(limit);
        if step.here {
            return self.run_here(node, &text, limit).await;
        }
        let mut command = Command::shell(text).timeout(limit);
        command.user.clone_from(&step.user);
        Ok(node.remote.run(&command).await?.stdout.trim().to_owned())
    }

    async fn run_here(
        &self,
        node: &Node,
        text: &str,
        limit: Duration,
    ) -> Result<String, RemoteError> {
        let command = || Command::shell(text).shortened();
        let failed = |exit, stderr_tail| RemoteError::Failed {
            node: format!("this machine, for {}", node.name),
            command: command(),
            exit,
            stderr_tail,
        };
        let options = &self.shared.options;
        let surroundings = Surroundings {
            directory: options.directory.clone(),
            environment: options.client.environment.clone(),
        };
        let mut shell = tokio::process::Command::new("/bin/sh");
        surroundings.around(&mut shell);
        let child = output_of_group(shell.args(["-c", text]));
        match tokio::time::timeout(limit, child).await {
            Err(_) => Err(RemoteError::Timeout {
                node: format!("this machine, for {}", node.name),
                command: command(),
                seconds: limit.as_secs_f64(),
            }),
            Ok(Err(error)) => Err(failed(Exit::Status(127), error.to_string())),
            Ok(Ok(output)) if output.status.success() => {
                Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
            }
            Ok(Ok(output)) => {
                let said = String::from_utf8_lossy(&output.stderr);
                let last = said.trim().lines().last().unwrap_or_default().to_owned();
                Err(failed(
                    Exit::Status(output.status.code().unwrap_or(-1)),
                    last,
                ))
            }
        }
    }

    /// Asks a question that exit status 0 affirms and 1 denies.
    async fn ask(&self, step: &Step, node: &Node) -> Said {
        match self.run(step, node, None, STEP_LIMIT).await {
            Ok(said) => Said::Yes(said),
            Err(RemoteError::Failed {
                exit: Exit::Status(1),
                ..
            }) => Said::No,
            Err(error) => Said::Nothing(format!("failed to {error}")),
        }
    }

    /// Whether a node leads.
    async fn leads(&self, step: &Step, node: &Node) -> Said {
        let limit = step.timeout.unwrap_or_else(|| held(&self.pace).timeout());
        let begun = Instant::now();
        let Ok(said) = tokio::time::timeout(limit, self.ask(step, node)).await else {
            held(&self.pace).timed_out(begun, limit);
            return Said::Nothing(format!(
                "the step leads took more than {limit:.1?} on {}; give it a longer timeout",
                node.name
            ));
        };
        if !matches!(said, Said::Nothing(_)) {
            held(&self.pace).responded(begun, begun.elapsed());
        }
        said
    }

    /// What a node holds, as the step says it.
    async fn state(&self, step: &Step, node: &Node) -> Result<String, String> {
        match self.ask(step, node).await {
            Said::Yes(state) => Ok(state),
            Said::No => Err("it cannot say what it holds".into()),
            Said::Nothing(why) => Err(why),
        }
    }

    /// Whether a node takes connections, if no step says whether it is ready.
    async fn answers(&self, node: &Node) -> Result<(), String> {
        if let Some(step) = &self.shared.options.steps.ready {
            return match self.ask(step, node).await {
                Said::Yes(_) => Ok(()),
                Said::No => Err("the step ready says no".into()),
                Said::Nothing(why) => Err(why),
            };
        }
        let target = self
            .shared
            .targets
            .iter()
            .find(|target| target.name == *node.name);
        let port = target.map_or(0, |target| target.port);
        let connecting = tokio::net::TcpStream::connect((node.address, port));
        match tokio::time::timeout(EVERY, connecting).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(format!("port {port}: {error}")),
            Err(_) => Err(format!("port {port}: no answer")),
        }
    }

    /// The end of a node's first log, for an error message.
    async fn last_words(&self, node: &Node) -> String {
        let Some(log) = self.shared.options.logs.first() else {
            return String::new();
        };
        let tail = Command::shell(format!("tail -n 3 {}", quote(log)));
        let said = node.remote.run(&tail).await;
        said.map_or(String::new(), |said| {
            format!("; its log ends: {:?}", said.stdout.trim())
        })
    }

    /// The node that says that it leads, by position; or why there is none.
    async fn leader(&self, nodes: &[Node]) -> Result<usize, String> {
        let leads = self.shared.options.steps.leads.as_ref();
        let leads = leads.ok_or("there is no step leads")?;
        let said = ask_all(nodes, async |node| self.leads(leads, node).await).await;
        let leader = said.iter().position(|said| matches!(said, Said::Yes(_)));
        leader.ok_or_else(|| {
            let why = said.iter().find_map(|said| match said {
                Said::Nothing(why) => Some(format!(": {why}")),
                Said::Yes(_) | Said::No => None,
            });
            format!("none says that it leads{}", why.unwrap_or_default())
        })
    }
}

impl Operator {
    pub(super) fn new(shared: Arc<Shared>, directory: Arc<Directory>, nodes: &[Node]) -> Self {
        let ports = shared.targets.iter().map(|target| target.port);
        let ports = ports.chain(shared.options.other_ports.iter().copied());
        let ports: BTreeSet<u16> = ports.filter(|_| shared.options.deploy).collect();
        Self {
            has_containers: nodes.iter().any(|node| node.docker.is_some()),
            timers: Mutex::default(),
            ports: ports.into_iter().collect(),
            shared,
            directory,
            version: OnceLock::new(),
            roles: Arc::default(),
            pace: Arc::default(),
            begun: Mutex::default(),
            watches: Mutex::default(),
            promoted: Mutex::default(),
        }
    }

    fn stage(&self) -> Stage {
        Stage {
            shared: Arc::clone(&self.shared),
            pace: Arc::clone(&self.pace),
        }
    }

    /// Runs a step on a node, if there is one.
    async fn step(
        &self,
        name: &str,
        step: Option<&Step>,
        node: &Node,
        leader: Option<&Target>,
    ) -> Result<String, DbError> {
        let Some(step) = step else {
            return Ok(String::new());
        };
        let limit = if name == "install" {
            INSTALL_LIMIT
        } else {
            STEP_LIMIT
        };
        let done = self.stage().run(step, node, leader, limit).await;
        done.map_err(|error| {
            let mut cause = match &error {
                RemoteError::Failed {
                    exit, stderr_tail, ..
                } => {
                    let said: Vec<&str> = stderr_tail.trim().lines().collect();
                    format!("{exit}: {}", said.join("; "))
                }
                other => format!("failed to {other}"),
            };
            let packages = self.shared.options.recipe().packages;
            if name == "start" && !packages.is_empty() {
                cause += &format!("; it needs the packages {}", packages.join(", "));
            }
            wrong(&format!("do the step {name}"), &node.name, cause)
        })
    }

    /// What a node says that the time is, if there is a step for that.
    pub(super) fn time<'a>(&'a self, node: &'a Node) -> Option<Job<'a, String>> {
        let time = self.shared.options.steps.time.as_ref()?;
        Some(Box::pin(async move {
            Ok(self.stage().run(time, node, None, STEP_LIMIT).await?)
        }))
    }

    /// How long a node may take until it is ready.
    fn ready_limit(&self) -> Duration {
        let ready = self.shared.options.steps.ready.as_ref();
        ready.and_then(|ready| ready.timeout).unwrap_or(STEP_LIMIT)
    }

    async fn upload(&self, node: &Node) -> Result<(), DbError> {
        let options = &self.shared.options;

        for (from, to) in &options.upload {
            let from = options.directory.join(from);
            let files =
                store::files_below(&from, to.as_ref()).map_err(|error| DbError::Artefact {
                    cause: format!("{error}; correct upload in the system file"),
                    path: from,
                })?;
            for (from, to) in files {
                node.remote
                    .upload(&from, &to.to_string_lossy(), 0o755)
                    .await?;
            }
        }
        Ok(())
    }

    /// The node that leads. An old one that is back may say so, too, so that the one that was
    /// promoted counts.
    async fn find_leader(&self, nodes: &[Node]) -> Option<usize> {
        // `nodes` may be only those that run.
        let promoted = held(&self.promoted).map(|at| &self.shared.targets[at].name);
        let promoted = nodes
            .iter()
            .position(|node| promoted.is_some_and(|name| **name == *node.name));
        let stage = self.stage();
        if let (Some(at), Some(leads)) = (promoted, &self.shared.options.steps.leads)
            && matches!(stage.leads(leads, &nodes[at]).await, Said::Yes(_))
        {
            return Some(at);
        }
        stage.leader(nodes).await.ok()
    }

    /// The node that leads, or the first one where that is not known.
    pub(super) async fn some_leader(&self, nodes: &[Node]) -> usize {
        self.find_leader(nodes).await.unwrap_or_default()
    }

    /// Asks once a second who leads, and tells the clients; and asks the guard.
    fn watch(&self, nodes: &[Node]) {
        let mut watches = held(&self.watches);
        let (stage, options) = (self.stage(), &self.shared.options);
        for (at, node) in nodes.iter().enumerate() {
            let Some(leads) = options.steps.leads.clone() else {
                break;
            };
            let (stage, node) = (stage.clone(), node.clone());
            let roles = Arc::clone(&self.roles);
            // An operator who promotes knows who leads; else the nodes choose.
            let directory = Some(Arc::clone(&self.directory));
            let directory = directory.filter(|_| options.steps.promote.is_none());
            watches.push(tokio::spawn(async move {
                let mut led = false;
                loop {
                    let asked = Instant::now();
                    let said = match stage.leads(&leads, &node).await {
                        Said::Yes(_) => Some(true),
                        Said::No => Some(false),
                        Said::Nothing(_) => None,
                    };
                    let name = node.name.to_string();
                    match said {
                        Some(leads) => held(&roles).insert(name, leads),
                        None => held(&roles).remove(&name),
                    };
                    // An old leader that was silent still says that it leads: that is no news.
                    if said == Some(true) && !led {
                        directory.iter().for_each(|clients| clients.announce(at));
                    }
                    led = said.unwrap_or(led);
                    // A slow step must leave the processor to the system under test.
                    let took = said.map_or(EVERY, |_| asked.elapsed());
                    tokio::time::sleep(EVERY.max(took)).await;
                }
            }));
        }
        if let Some(guard) = options.guard.clone() {
            let node = nodes[0].clone();
            watches.push(tokio::spawn(async move {
                let guard = Step {
                    here: true,
                    ..guard
                };
                loop {
                    if let Err(error) = stage.run(&guard, &node, None, STEP_LIMIT).await {
                        let why = format!("ended by your guard: failed to {error}");
                        stage.shared.trouble.get_or_init(|| why);
                        return;
                    }
                    tokio::time::sleep(EVERY).await;
                }
            }));
        }
    }

    /// Deletes keys, as clients do; those that are left.
    pub(super) async fn delete(&self, leader: usize, keys: Vec<String>) -> Vec<String> {
        if keys.is_empty() {
            return keys;
        }
        let mut link = self.shared.open(u32::MAX);
        let (mut left, mut keys, mut unanswered) = (Vec::new(), keys.into_iter(), 0);
        for key in keys.by_ref() {
            let request = Request {
                f: "delete",
                key: Some(key.clone()),
                ..Request::default()
            };
            match link.ask(leader, &request, Duration::from_secs(5)).await {
                super::clients::Answer::Ok(_) => unanswered = 0,
                _ => {
                    left.push(key);
                    unanswered += 1;
                }
            }
            if unanswered == ATTEMPTS {
                break;
            }
        }
        left.extend(keys);
        left
    }

    /// What was added to the logs of a node since the run began.
    async fn logs(&self, node: &Node) -> Vec<Kept> {
        let mut kept = Vec::new();
        for file in &self.shared.options.logs {
            let key = (node.name.to_string(), file.clone());
            let from = held(&self.begun).get(&key).copied().unwrap_or(0);
            let script = format!(
                "tail -c +{} {} | head -c {LOG_LIMIT}",
                from + 1,
                quote(file)
            );
            match node.remote.run(&Command::shell(script)).await {
                Ok(output) => {
                    let name = file.rsplit('/').next().unwrap_or(file);
                    kept.push((
                        format!("nodes/{}/{name}", node.name),
                        output.stdout.into_bytes(),
                    ));
                }
                Err(error) => tracing::warn!("failed to {error}"),
            }
        }
        kept
    }
}

impl Db for Operator {
    fn ports(&self) -> &[u16] {
        &self.ports
    }

    fn takes_hosts(&self) -> bool {
        let options = &self.shared.options;
        options.deploy || !options.allow.is_empty()
    }

    fn begin<'a>(&'a self) -> Job<'a, ()> {
        Box::pin(async move {
            let options = &self.shared.options;
            let refused = |doing: &str, cause: String| Err(wrong(doing, "this machine", cause));
            let is_unset = |name: &&String| std::env::var_os(name).is_none();
            if let Some(name) = options.env.iter().find(is_unset) {
                let cause = format!("the system file names it under env; write export {name}=…");
                return refused(&format!("find the variable {name}"), cause);
            }
            let Some(programs) = &self.shared.programs else {
                return Ok(());
            };
            let speaks = match programs.begin().await {
                Ok(speaks) => speaks,
                Err(reason) => return refused("begin", format!("failed to {reason}")),
            };
            let workload = workloads::find(self.shared.names.workload);
            let asked = workload.map_or(&[][..], |workload| workload.operations);
            // These are asked for only if the load says so, or can be left out.
            let optional = ["cas", "decrement", "drain"];
            let lacks = |f: &&&str| !optional.contains(f) && !speaks.iter().any(|word| word == *f);
            if let Some(f) = asked.iter().find(lacks) {
                let possible = workloads::WORKLOADS.iter().filter(|other| {
                    let mut asked = other.operations.iter();
                    asked.all(|f| optional.contains(f) || speaks.iter().any(|word| word == f))
                });
                let possible: Vec<&str> = possible.map(|other| other.name).collect();
                let cause = format!(
                    "the workload {} asks for {f}, which your client does not do; it does {}, enough \
                     for the workloads: {}",
                    self.shared.names.workload,
                    speaks.join(", "),
                    possible.join(", ")
                );
                return refused("begin", cause);
            }
            Ok(())
        })
    }

    fn wipe<'a>(&'a self, node: &'a Node) -> Job<'a, ()> {
        let wipe = self.shared.options.steps.wipe.as_ref();
        Box::pin(async move { self.step("wipe", wipe, node, None).await.map(drop) })
    }

    fn setup<'a>(&'a self, node: &'a Node, _: &'a [Node]) -> Job<'a, ()> {
        Box::pin(async move {
            let options = &self.shared.options;
            let steps = &options.steps;
            if options.deploy {
                self.upload(node).await?;
                self.step("install", steps.install.as_ref(), node, None)
                    .await?;
                self.step("start", steps.start.as_ref(), node, None).await?;
            }
            for file in &options.logs {
                let script = format!("stat -Lc %s {} 2>/dev/null || echo 0", quote(file));
                let size = node.remote.run(&Command::shell(script)).await?.stdout;
                let key = (node.name.to_string(), file.clone());
                held(&self.begun).insert(key, size.trim().parse().unwrap_or(0));
            }
            Ok(())
        })
    }

    fn await_ready<'a>(&'a self, nodes: &'a [Node], limit: Duration) -> Job<'a, ()> {
        Box::pin(async move {
            let (stage, steps) = (self.stage(), &self.shared.options.steps);
            let limit = self.ready_limit().max(limit);
            on_all(nodes, async |node| {
                let ready = until(limit, || stage.answers(node)).await;
                let Err(why) = ready else { return Ok(()) };
                let last = stage.last_words(node).await;
                Err(wrong("find it ready", &node.name, why + &last))
            })
            .await?;
            let leader = match &steps.leads {
                None => 0,
                Some(_) => {
                    let leader = until(limit, || stage.leader(nodes)).await;
                    leader.map_err(|why| wrong("find the leader", "the nodes", why))?
                }
            };
            self.directory.announce(leader);
            if let Some(version) = &steps.version {
                let said = stage.run(version, &nodes[leader], None, STEP_LIMIT).await?;
                let first = said.lines().next().unwrap_or("unknown").to_owned();
                self.version.get_or_init(|| first);
            }
            self.step("prepare", steps.prepare.as_ref(), &nodes[leader], None)
                .await?;
            self.watch(nodes);
            Ok(())
        })
    }

    fn await_equal<'a>(&'a self, nodes: &'a [Node], limit: Duration) -> Job<'a, Equal> {
        Box::pin(async move {
            let (stage, steps) = (self.stage(), &self.shared.options.steps);
            let promoted = *held(&self.promoted);
            if let Some(rejoin) = &steps.rejoin
                && promoted.is_some()
            {
                let leader = self.some_leader(nodes).await;
                let target = &self.shared.targets[leader];
                let others = nodes.iter().filter(|node| *node.name != *target.name);
                let others: Vec<&Node> = others.collect();
                on_all(&others, async |node| {
                    self.step("rejoin", Some(rejoin), node, Some(target)).await
                })
                .await?;
            }
            let settled = async |node: &Node| match &steps.settled {
                Some(step) => match stage.ask(step, node).await {
                    Said::Yes(_) => Ok(()),
                    Said::No => Err("it says that it lacks something".to_owned()),
                    Said::Nothing(why) => Err(why),
                },
                None => stage.answers(node).await,
            };
            let states = ask_all(nodes, async |node| until(limit, || settled(node)).await).await;
            let word = |state: &Result<(), String>| match state {
                Ok(()) if steps.settled.is_some() => Value::str("has settled"),
                Ok(()) => Value::str("answers"),
                Err(why) => Value::str(why),
            };
            let states_by_name = nodes.iter().zip(&states);
            let reached = states.iter().all(Result::is_ok);
            if let Some(state) = steps.state.as_ref().filter(|_| reached) {
                let states = || async {
                    let said = ask_all(nodes, async |node| stage.state(state, node).await).await;
                    let first = said.first().and_then(|said| said.as_ref().ok());
                    let states = nodes.iter().zip(&said).map(|(node, said)| {
                        let said = said.as_ref().unwrap_or_else(|why| why);
                        (node.name.to_string(), Value::str(said))
                    });
                    Equal {
                        reached: said
                            .iter()
                            .all(|said| said.is_ok() && said.as_ref().ok() == first),
                        is_compared: true,
                        states: states.collect(),
                    }
                };
                return Ok(until_equal(limit, states).await);
            }
            Ok(Equal {
                reached,
                // A node can say that it lacks something; what all of them hold is never compared.
                is_compared: steps.settled.is_some() && !reached,
                states: states_by_name
                    .map(|(node, state)| (node.name.to_string(), word(state)))
                    .collect(),
            })
        })
    }

    /// What nodes hold after a place of their log. One that goes on meanwhile is left out.
    fn node_states<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, Vec<NodeState>> {
        Box::pin(async move {
            let Some(step) = &self.shared.options.steps.state else {
                return Ok(Vec::new());
            };
            let stage = self.stage();
            let said = ask_all(nodes, async |node| stage.state(step, node).await).await;
            let states = nodes.iter().zip(said).filter_map(|(node, said)| {
                let said = said.ok()?;
                let (place, state) = said.split_once(' ')?;
                let place = Value::Int(place.parse().ok()?);
                Some(NodeState {
                    node: Arc::clone(&node.name),
                    f: "final-read",
                    key: Value::str("state after an entry of the log"),
                    argument: Value::Nil,
                    result: Value::map([("version", place), ("value", Value::str(state))]),
                })
            });
            Ok(states.collect())
        })
    }

    fn log_files(&self, _: &Node) -> Vec<String> {
        Vec::new()
    }

    fn end<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, Vec<Kept>> {
        Box::pin(async move {
            for watch in std::mem::take(&mut *held(&self.watches)) {
                watch.abort();
            }
            let options = &self.shared.options;
            let mut kept: Vec<Kept> = Vec::new();
            for logs in ask_all(nodes, async |node| self.logs(node).await).await {
                kept.extend(logs);
            }
            let mut done = Ok(());
            if options.deploy {
                let wiped = on_all(nodes, async |node| self.wipe(node).await);
                done = wiped.await.map(drop);
            } else if !nodes.is_empty() {
                let keys = std::mem::take(&mut *held(&self.shared.used));
                let leader = self.some_leader(nodes).await;
                let left = self.delete(leader, keys.into_iter().collect()).await;
                if !left.is_empty() {
                    kept.push((
                        super::LEFT.to_owned(),
                        (left.join("\n") + "\n").into_bytes(),
                    ));
                }
                if options.steps.finish.is_some() {
                    let finish = options.steps.finish.as_ref();
                    let finished = self.step("finish", finish, &nodes[leader], None).await;
                    done = finished.map(drop);
                }
            }
            if let Some(programs) = &self.shared.programs {
                programs.end().await;
                kept.extend(programs.logs());
            }
            if let Err(error) = done {
                tracing::warn!("failed to {error}");
            }
            Ok(kept)
        })
    }

    fn version(&self) -> Option<String> {
        self.version.get().cloned()
    }

    fn processes(&self) -> Option<&dyn Processes> {
        // Containers are killed and paused as a whole.
        let is_known = self.shared.options.process.is_some() || self.has_containers;
        is_known.then_some(self as _)
    }

    fn statuses<'a>(&'a self, _: &'a [Node]) -> Option<Job<'a, Value>> {
        self.shared.options.steps.leads.as_ref()?;
        let roles = held(&self.roles).clone();
        let roles = roles.iter().map(|(name, leads)| {
            let role = if *leads { "leader" } else { "follower" };
            (name.as_str(), Value::map([("role", Value::str(role))]))
        });
        let roles = Value::map(roles);
        Some(Box::pin(async move { Ok(roles) }))
    }

    fn clocks(&self) -> Option<&dyn Clocks> {
        self.shared.options.moves_clocks.then_some(self as _)
    }

    fn members(&self) -> Option<&dyn Members> {
        let steps = &self.shared.options.steps;
        let both = steps.leave.is_some() && steps.join.is_some();
        both.then_some(self as _)
    }

    fn leaders(&self) -> Option<&dyn Leaders> {
        self.shared
            .options
            .steps
            .leads
            .is_some()
            .then_some(self as _)
    }
}

impl Leaders for Operator {
    fn leader<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, Option<usize>> {
        Box::pin(async move { Ok(self.find_leader(nodes).await) })
    }

    fn promote<'a>(&'a self, nodes: &'a [Node], reachable: &'a [usize]) -> Job<'a, Value> {
        Box::pin(async move {
            let options = &self.shared.options;
            let Some(promote) = &options.steps.promote else {
                let cause = "the system file has no step promote";
                return Err(wrong("promote a node", "the cluster", cause));
            };
            let old = held(&self.roles)
                .iter()
                .find(|(_, leads)| **leads)
                .map(|(name, _)| name.clone());
            let can = |at: &&usize| Some(&*nodes[**at].name) != old.as_deref();
            let chosen = reachable.iter().find(can).copied();
            let Some(chosen) = chosen else {
                let cause = "no other node can be reached";
                return Err(wrong("promote a node", "the cluster", cause));
            };
            let targets = &self.shared.targets;
            let can_answer = reachable.iter().map(|at| targets[*at].address.as_str());
            let can_answer = quote(&can_answer.collect::<Vec<_>>().join(" "));
            let promote = Step {
                run: format!("export REACHABLE={can_answer}\n{}", promote.run),
                ..promote.clone()
            };
            let target = Some(&targets[chosen]);
            let said = self
                .step("promote", Some(&promote), &nodes[chosen], target)
                .await?;
            let named = targets
                .iter()
                .position(|target| said.lines().any(|line| line == target.name));
            let chosen = named.unwrap_or(chosen);
            let (stage, node) = (self.stage(), &nodes[chosen]);
            let limit = promote.timeout.unwrap_or(PROMOTION_LIMIT);
            let leads = until(limit, || stage.leader(std::slice::from_ref(node))).await;
            leads.map_err(|_| {
                let cause = format!(
                    "the step promote succeeded, but the step leads did not confirm it within \
                     {limit:?}; correct one of them"
                );
                wrong("promote a node", &node.name, cause)
            })?;
            *held(&self.promoted) = Some(chosen);
            self.directory.announce(chosen);
            Ok(Value::map([("node", Value::str(&targets[chosen].name))]))
        })
    }
}
