//! Steers the nodes by the steps of the file.

mod attached;
mod clocks;
mod pace;
mod processes;
mod server;
mod settings;
mod stage;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use checkers::history::Value;
use tokio::process::Child;
use tokio::task::JoinHandle;

use self::pace::Pace;
use self::stage::{Said, Stage};
use crate::hosts::attached::Attached;
use crate::hosts::remote::{Command, RemoteError, ask_all, on_all, quote};
use crate::hosts::{
    Clocks, Db, DbError, Equal, Job, Kept, Leaders, Members, NOT_READY, Node, NodeState, Processes,
};
use crate::secrets::scrub;
use crate::store;
use crate::systems::clients::Shared;
use crate::systems::clients::request::enough_for;
use crate::systems::clients::template::Target;
use crate::systems::described::Tenure;
use crate::systems::description::Permission;
use crate::systems::description::Step;
use crate::systems::host::{until, until_equal, wrong};
use crate::systems::routing::Directory;

/// How long a step may take; an installation gets more.
const STEP_LIMIT: Duration = Duration::from_secs(30);
const INSTALL_LIMIT: Duration = Duration::from_secs(300);
/// How often it is asked who leads, and whether the guard agrees.
const EVERY: Duration = Duration::from_secs(1);
/// How long a promoted node may take to lead. Hosts end the fault by themselves soon after.
const PROMOTION_LIMIT: Duration = Duration::from_secs(8);
/// A guard that takes longer has failed.
const GUARD_LIMIT: Duration = Duration::from_secs(5);
/// So much of each log is kept.
const LOG_LIMIT: usize = 32 << 20;

pub(super) struct Operator {
    pub(super) tenure: Tenure,
    pub(super) moves_clocks: bool,
    shared: Arc<Shared>,
    directory: Arc<Directory>,
    version: OnceLock<String>,
    /// The nodes that said their role when last asked; for a leader, what else the step said.
    roles: Arc<Mutex<BTreeMap<String, Option<String>>>>,
    known: Mutex<attached::Known>,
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
    promoted: Arc<Mutex<Option<usize>>>,
    /// What the step `settings` has printed.
    settings: Mutex<String>,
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

/// Why a command failed, without the command.
fn cause(error: &RemoteError) -> String {
    match error {
        RemoteError::Failed {
            exit, stderr_tail, ..
        } => match Vec::from_iter(stderr_tail.trim().lines()).join("; ") {
            nothing if nothing.is_empty() => format!("{exit}, and nothing on standard error"),
            said => format!("{exit}: {said}"),
        },
        other => format!("failed to {other}"),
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
            tenure: Tenure::Whole,
            moves_clocks: false,
            ports: ports.into_iter().collect(),
            shared,
            directory,
            version: OnceLock::new(),
            roles: Arc::default(),
            known: Mutex::default(),
            pace: Arc::default(),
            begun: Mutex::default(),
            watches: Mutex::default(),
            promoted: Arc::default(),
            settings: Mutex::default(),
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
        name: &'static str,
        step: Option<&Step>,
        node: &Node,
        leader: Option<&Target>,
    ) -> Result<String, DbError> {
        let Some(step) = step else {
            return Ok(String::new());
        };
        if step.is_by_client() {
            let (at, limit) = (
                self.stage().position(node),
                step.timeout.unwrap_or(STEP_LIMIT),
            );
            let doing = if name == "prepare" {
                "write test data"
            } else {
                "remove the test data"
            };
            let done = self.shared.by_client(name, at, Value::Nil, limit).await;
            return done
                .map(|_| String::new())
                .map_err(|why| wrong(doing, &node.name, why));
        }
        let limit = if name == "install" {
            INSTALL_LIMIT
        } else {
            STEP_LIMIT
        };
        let done = self.stage().run(step, node, leader, limit).await;
        done.map_err(|error| {
            let mut cause = cause(&error);
            let packages = self.shared.options.chosen_image().packages;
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

    /// Puts all on a node that it needs before its first start.
    async fn install(&self, node: &Node) -> Result<(), DbError> {
        let server = self.stage().server(node);
        self.upload(node).await?;
        let install = self.shared.options.steps.install.as_ref();
        if install.is_some() {
            if let Some(server) = &server {
                server.furnish().await?;
            }
            self.step("install", install, node, None).await?;
        }
        match server {
            Some(server) => server.furnish().await,
            None => Ok(()),
        }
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
            let (directory, promoted) = (Arc::clone(&self.directory), Arc::clone(&self.promoted));
            let every = if leads.is_by_client() && !options.deploy {
                EVERY / 5
            } else {
                EVERY
            };
            watches.push(tokio::spawn(async move {
                let mut led = false;
                loop {
                    let asked = Instant::now();
                    let said = match stage.leads(&leads, &node).await {
                        Said::Yes(epoch) => Some(Some(epoch)),
                        Said::No => Some(None),
                        Said::Nothing(_) => None,
                    };
                    let name = node.name.to_string();
                    match said.clone() {
                        Some(leads) => held(&roles).insert(name, leads),
                        None => held(&roles).remove(&name),
                    };
                    let said = said.map(|epoch| epoch.is_some());
                    // An old leader that was silent still says that it leads: that is no news.
                    // An operator who has promoted a node knows better.
                    if said == Some(true) && !led && held(&promoted).is_none() {
                        directory.announce(at);
                    }
                    led = said.unwrap_or(led);
                    // A slow step must leave the processor to the system under test.

                    let took = said.map_or(every, |_| asked.elapsed());
                    tokio::time::sleep(every.max(took)).await;
                }
            }));
        }
        if options.guard.is_some() {
            let node = nodes[0].clone();
            watches.push(tokio::spawn(async move {
                loop {
                    tokio::time::sleep(EVERY).await;
                    if let Err(error) = stage.guard(&node).await {
                        stage
                            .shared
                            .trouble
                            .get_or_init(|| format!("ended by your guard: failed to {error}"));
                        return;
                    }
                }
            }));
        }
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
        options.deploy
            || options
                .allow
                .iter()
                .any(|what| *what != Permission::Failover)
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
                let cause = format!(
                    "the workload {} asks for {f}, which your client does not do; it does {}{}",
                    self.shared.names.workload,
                    speaks.join(", "),
                    enough_for(possible)
                );
                return refused("begin", cause);
            }
            Ok(())
        })
    }

    fn wipe<'a>(&'a self, node: &'a Node) -> Job<'a, ()> {
        let wipe = self.shared.options.steps.wipe.as_ref();
        Box::pin(async move {
            if let Some(server) = self.stage().server(node) {
                server.wipe().await?;
            }
            self.step("wipe", wipe, node, None).await.map(drop)
        })
    }

    fn setup<'a>(&'a self, node: &'a Node, _: &'a [Node]) -> Job<'a, ()> {
        Box::pin(async move {
            let options = &self.shared.options;
            let is_new = options.deploy && self.tenure.is_new();
            if is_new {
                self.install(node).await?;
                self.step("start", options.steps.start.as_ref(), node, None)
                    .await?;
            }
            for file in &options.logs {
                let script = format!("stat -Lc %s {} 2>/dev/null || echo 0", quote(file));
                let size = node.remote.run(&Command::shell(script)).await?.stdout;
                let key = (node.name.to_string(), file.clone());
                held(&self.begun).insert(key, size.trim().parse().unwrap_or(0));
            }
            match self.stage().server(node).filter(|_| is_new) {
                Some(server) => server.start().await,
                None => Ok(()),
            }
        })
    }

    fn await_ready<'a>(&'a self, nodes: &'a [Node], limit: Duration) -> Job<'a, ()> {
        Box::pin(async move {
            let (stage, steps) = (self.stage(), &self.shared.options.steps);
            let limit = self.ready_limit().max(limit);
            on_all(nodes, async |node| stage.await_answer(node, limit).await).await?;
            let leader = match &steps.leads {
                None => 0,
                // If none leads, `prepare` gets the server's own words for that.
                Some(leads)
                    if leads.is_by_client()
                        && steps.prepare.is_some()
                        && !self.shared.options.deploy =>
                {
                    self.some_leader(nodes).await
                }
                Some(_) => {
                    let leader = until(limit, || stage.leader(nodes)).await;
                    for server in Vec::from_iter(nodes.iter().filter_map(|node| stage.server(node)))
                    {
                        server.check_runs().await?;
                    }
                    leader.map_err(|why| wrong("find the leader", "the nodes", why))?
                }
            };
            self.directory.announce(leader);
            if let Some(version) = &steps.version {
                let said = stage.run(version, &nodes[leader], None, STEP_LIMIT).await?;
                let first = scrub(said.lines().next().unwrap_or("unknown"));
                self.version.get_or_init(|| first);
            }
            let guarded = stage.guard(&nodes[0]).await;
            guarded.map_err(|error| {
                wrong(
                    "begin",
                    "the cluster",
                    format!("ended by your guard: failed to {error}"),
                )
            })?;
            if self.tenure.is_new() {
                self.prepare(nodes, leader).await?;
                if let Some(server) = stage.server(&nodes[leader]) {
                    server.prove_wiped().await?;
                }
            }
            self.step(
                "before-load",
                steps.before_load.as_ref(),
                &nodes[leader],
                None,
            )
            .await?;
            self.prove_settings(&nodes[leader]).await?;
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
            let settled = async |node: &Node| {
                stage
                    .answers(node)
                    .await
                    .map_err(|why| format!("{NOT_READY}{why}"))?;
                match &steps.settled {
                    Some(step) => match stage.ask(step, node).await {
                        Said::Yes(_) => Ok(()),
                        Said::No => Err("it says that it lacks something".to_owned()),
                        Said::Nothing(why) => Err(why),
                    },
                    None => Ok(()),
                }
            };
            let states = ask_all(nodes, async |node| until(limit, || settled(node)).await).await;
            if let Some(step) = &steps.before_final_reads {
                self.step(
                    "before-final-reads",
                    Some(step),
                    &nodes[self.some_leader(nodes).await],
                    None,
                )
                .await?;
            }
            let word = |state: &Result<(), String>| match state {
                Ok(()) if steps.settled.is_some() => Value::str("has settled"),
                Ok(()) => Value::str("answers"),
                Err(why) => Value::str(why.find(NOT_READY).map_or(why, |at| &why[at..])),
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
            let reported = Some(held(&self.settings).clone()).filter(|text| !text.is_empty());
            let mut kept = Vec::from_iter(
                reported.map(|text| (settings::SETTINGS.to_owned(), text.into_bytes())),
            );
            for logs in ask_all(nodes, async |node| self.logs(node).await).await {
                kept.extend(logs);
            }
            let (mut done, is_prepared) = (Ok(()), held(&self.known).is_prepared);
            if self.tenure != Tenure::Whole {
                // The next episode needs the cluster.
            } else if options.deploy {
                if let Some(finish) = options.steps.finish.as_ref().filter(|_| is_prepared) {
                    let leader = &nodes[self.some_leader(nodes).await];
                    done = self
                        .step("finish", Some(finish), leader, None)
                        .await
                        .map(drop);
                }
                done = on_all(nodes, async |node| self.wipe(node).await)
                    .await
                    .and(done);
            } else if is_prepared && !options.keeps_data() {
                done = self.clean_up(nodes, true).await;
            }
            if let Some(programs) = &self.shared.programs {
                programs.end().await;
                kept.extend(programs.logs());
            }
            if let Err(error) = done {
                tracing::warn!("failed to {error}");
            }
            Ok(kept
                .into_iter()
                .map(|(name, log)| (name, scrub(&String::from_utf8_lossy(&log)).into_bytes()))
                .collect())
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
        // A name that has moved and the server behind it are one leader.
        let (has_epochs, mut epochs) = (self.shared.options.describes_itself(), BTreeSet::new());
        let roles = roles.iter().map(|(name, led)| {
            let leads = led
                .as_ref()
                .is_some_and(|epoch| !has_epochs || epoch.is_empty() || epochs.insert(epoch));
            let role = if leads { "leader" } else { "follower" };
            (name.as_str(), Value::map([("role", Value::str(role))]))
        });
        let roles = Value::map(roles);
        Some(Box::pin(async move { Ok(roles) }))
    }

    fn attached(&self) -> Option<&dyn Attached> {
        (!self.shared.options.deploy).then_some(self as _)
    }

    fn clocks(&self) -> Option<&dyn Clocks> {
        self.moves_clocks.then_some(self as _)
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
            // Deposed leaders may still say that they lead.
            let roles = held(&self.roles).clone();
            let leads = |at: &&usize| roles.get(&*nodes[**at].name).is_some_and(Option::is_some);
            let chosen = reachable.iter().min_by_key(leads).copied();
            let Some(chosen) = chosen else {
                let cause = "no other node can be reached";
                return Err(wrong("promote a node", "the cluster", cause));
            };
            let targets = &self.shared.targets;
            let can_answer = reachable.iter().map(|at| targets[*at].ip.as_str());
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
            self.prove_settings(node).await?;
            Ok(Value::map([("node", Value::str(&targets[chosen].name))]))
        })
    }
}
