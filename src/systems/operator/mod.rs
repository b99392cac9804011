//! Steers the nodes by the steps of the file.

mod attached;
mod backups;
mod calls;
mod clean_up;
mod clocks;
mod containers;
mod forming;
mod fresh;
mod health;
pub(crate) mod inspector;
mod logs;
mod members;
mod outputs;
mod pace;
mod primary;
mod procedures;
mod processes;
mod second_start;
mod server;
mod settings;
mod shards;
mod stage;
mod warm_up;
mod wiping;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use checkers::history::Value;
use tokio::task::JoinSet;

use self::pace::Pace;
use self::processes::Control;
use self::stage::{Said, Stage};
use crate::exit::or_warn;
use crate::hosts::agent::files;
use crate::hosts::attached::Attached;
use crate::hosts::durability::Durability;
use crate::hosts::procedures::Act;
use crate::hosts::remote::{RemoteError, ask_all, on_all};
use crate::hosts::roles::Roles;
use crate::hosts::{
    Clocks, Db, Job, Kept, Leaders, Members, Node, NodeState, Processes, held, wrong,
};
use crate::secrets::scrub;
use crate::systems::clients::Shared;
use crate::systems::clients::left::POSTPONED;
use crate::systems::clients::request::enough_for;
use crate::systems::described::Tenure;
use crate::systems::description::Permission;
use crate::systems::description::process::Process;
use crate::systems::host::until;
use crate::systems::routing::Directory;
use crate::wait::Clock;

/// How long a step may take; an installation gets more.
const STEP_LIMIT: Duration = Duration::from_secs(30);
const INSTALL_LIMIT: Duration = Duration::from_secs(300);
/// How often it is asked who leads, and whether the guard agrees.
const EVERY: Duration = Duration::from_secs(1);
/// How long a promoted node may take to lead. Hosts end the fault by themselves soon after.
const PROMOTION_LIMIT: Duration = Duration::from_secs(8);
/// A guard that takes longer has failed.
const GUARD_LIMIT: Duration = Duration::from_secs(5);

/// The default timeout of a step. It grows with the load of this machine.
fn step_limit() -> Duration {
    Duration::from_secs(Clock::Shared.stretch(STEP_LIMIT).as_secs())
}

pub(super) struct Operator {
    pub(super) tenure: Tenure,
    pub(super) moves_clocks: bool,
    pub(super) seed: u64,
    shared: Arc<Shared>,
    directory: Arc<Directory>,
    inspector: Arc<inspector::Inspector>,
    version: OnceLock<String>,
    successes: Mutex<BTreeMap<Act, usize>>,
    /// The nodes that said their role when last asked; for a leader, what else the step said.
    roles: Arc<Mutex<BTreeMap<String, Option<String>>>>,
    known: Mutex<attached::Known>,
    pace: Arc<Mutex<Pace>>,
    /// Where the logs ended when the run began, by node and file.
    begun: Mutex<BTreeMap<(String, String), u64>>,
    /// What runs beside the load.
    watches: Mutex<JoinSet<()>>,
    /// Whether its nodes are containers of Docker.
    has_containers: bool,
    /// The processes of all roles; first those of the data.
    controls: Vec<Control>,
    /// The operations of the client.
    speaks: Mutex<Vec<String>>,
    /// What the steps have called each shard.
    aliases: Arc<Mutex<BTreeMap<String, usize>>>,
    /// Where a deployed system takes clients.
    ports: Vec<u16>,
    /// The node that was promoted last, which the others must follow in the end.
    promoted: Arc<Mutex<Option<usize>>>,
    /// What the step `settings` has printed.
    settings: Mutex<String>,
    backups: Mutex<Vec<Arc<backups::Backup>>>,
    /// Further files for the run's directory.
    kept: Mutex<Vec<Kept>>,
    /// What nodes logged before they were wiped.
    earlier_logs: Mutex<Vec<logs::Log>>,
}

/// Why a command failed, without the command.
fn cause(error: &RemoteError) -> String {
    match error {
        RemoteError::Failed {
            exit, stderr_tail, ..
        } => match crate::hosts::uncaught::all(stderr_tail)
            .pop()
            .unwrap_or_else(|| Vec::from_iter(stderr_tail.trim().lines().map(str::trim)).join("; "))
        {
            nothing if nothing.is_empty() => format!("{exit}, and no output"),
            said => format!("{exit}: {said}"),
        },
        other => format!("failed to {other}"),
    }
}

impl Operator {
    pub(super) fn new(shared: Arc<Shared>, directory: Arc<Directory>, nodes: &[Node]) -> Self {
        let of_roles = shared.roles.iter().flat_map(|role| {
            let own = (role.name != shared.options.data_role()).then_some(&role.port);
            role.other_ports.iter().chain(own)
        });
        let ports = shared
            .nodes
            .iter()
            .map(|node| node.port)
            .chain(of_roles.copied());
        let ports: BTreeSet<u16> = ports
            .filter(|port| *port != 0 && shared.options.deploy)
            .collect();
        let pace = Arc::<Mutex<Pace>>::default();
        let is_watched = Arc::default();
        let outputs = Arc::new(Mutex::new(outputs::Outputs::of(&shared.options)));
        let stages = (0..shared.roles.len()).map(|role| Stage {
            shared: Arc::clone(&shared),
            pace: Arc::clone(&pace),
            is_watched: Arc::clone(&is_watched),
            directory: Arc::clone(&directory),
            outputs: Arc::clone(&outputs),
            role,
        });
        let mut controls = Vec::from_iter(stages.flat_map(|stage| stage.controls(nodes)));
        controls.sort_by_key(|control| control.stage.role().name != shared.options.data_role());
        Self {
            inspector: inspector::Inspector::new(controls[0].stage.clone(), nodes, &directory),
            has_containers: nodes.iter().any(|node| node.docker.is_some()),
            controls,
            speaks: Mutex::new(
                shared
                    .options
                    .client
                    .described()
                    .into_iter()
                    .flatten()
                    .map(String::from)
                    .collect(),
            ),
            aliases: Arc::default(),
            seed: 0,
            tenure: Tenure::Whole,
            moves_clocks: false,
            ports: ports.into_iter().collect(),
            shared,
            directory,
            version: OnceLock::new(),
            successes: Mutex::default(),
            roles: Arc::default(),
            known: Mutex::default(),
            pace,
            begun: Mutex::default(),
            watches: Mutex::default(),
            promoted: Arc::default(),
            settings: Mutex::default(),
            backups: Mutex::default(),
            kept: Mutex::default(),
            earlier_logs: Mutex::default(),
        }
    }

    /// That of the role with the data.
    fn stage(&self) -> Stage {
        self.controls[0].stage.clone()
    }

    /// Those of all roles, in the order in which they start.
    fn stages(&self) -> Vec<Stage> {
        Vec::from_iter((0..self.shared.roles.len()).map(|role| Stage {
            role,
            ..self.stage()
        }))
    }

    /// The process that a fault hits on a node unless it names another.
    fn first_control(&self, node: &Node) -> &Control {
        let mut own = self
            .controls
            .iter()
            .filter(|control| control.stage.has(node));
        own.next().unwrap_or(&self.controls[0])
    }

    /// The processes of a node that can be killed.
    pub(super) fn processes_of(&self, node: &Node) -> Vec<(&Process, &dyn Processes)> {
        let own = self
            .controls
            .iter()
            .filter(|control| control.stage.has(node));
        Vec::from_iter(
            own.filter_map(|control| {
                Some((&control.process, self.process(&control.process.name)?))
            }),
        )
    }

    /// Of all nodes, those with the data.
    fn with_data<'n>(&self, nodes: &'n [Node]) -> &'n [Node] {
        &nodes[..self.shared.data.min(nodes.len())]
    }

    /// The replication groups of the data: its shards, or all its nodes.
    fn groups(&self) -> Vec<Vec<usize>> {
        let mut groups = match self.shared.names.shards.members() {
            [] => vec![Vec::from_iter(0..self.shared.data)],
            shards => shards.to_vec(),
        };
        for group in &mut groups {
            group.retain(|node| self.directory.roster.has(*node));
        }
        groups
    }

    fn group_of(&self, node: usize) -> Vec<usize> {
        let mut groups = self.groups().into_iter();
        groups
            .find(|group| group.contains(&node))
            .unwrap_or_default()
    }

    async fn leader_among(&self, nodes: &[Node], group: &[usize]) -> Option<usize> {
        let members = Vec::from_iter(group.iter().map(|at| nodes[*at].clone()));
        Some(group[self.find_leader(&members).await?])
    }

    /// What a node says that the time is, if there is a step for that.
    pub(super) fn time<'a>(&'a self, node: &'a Node) -> Option<Job<'a, String>> {
        let time = self
            .shared
            .options
            .steps
            .time
            .as_ref()
            .filter(|_| self.stage().has(node))?;
        Some(Box::pin(async move {
            Ok(self.stage().run(time, node, None, step_limit()).await?)
        }))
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
        self.directory
            .is_watched
            .store(options.steps.leads.is_some(), Ordering::Relaxed);
        for (at, node) in self.with_data(nodes).iter().enumerate() {
            let Some(leads) = options.steps.leads.clone() else {
                break;
            };
            let (stage, node) = (stage.clone(), node.clone());
            let roles = Arc::clone(&self.roles);
            let names = Vec::from_iter(nodes.iter().map(|node| Arc::clone(&node.name)));
            let (directory, promoted) = (Arc::clone(&self.directory), Arc::clone(&self.promoted));
            let is_attached = leads.is_by_client() && !options.deploy;
            let group = self.group_of(at);
            watches.spawn(async move {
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
                    // An operator who has promoted a node knows better.
                    if said == Some(true) && held(&promoted).is_none() {
                        directory.hear(at, led, |other| {
                            held(&roles).get(&*names[other]) == Some(&None)
                        });
                    }
                    led = said.unwrap_or(led);
                    // Each question costs a login, so it is frequent only while the leader is unknown.
                    let is_leader =
                        |at: &usize| matches!(held(&roles).get(&*names[*at]), Some(Some(_)));
                    let every = match is_attached && !group.iter().any(is_leader) {
                        true => EVERY / 5,
                        false => EVERY,
                    };
                    // A slow step must leave the processor to the system under test.
                    let took = said.map_or(every, |_| asked.elapsed());
                    tokio::time::sleep(every.max(took)).await;
                    for _ in 0..3 {
                        if directory.is_idle.is_on() && group.iter().any(is_leader) {
                            tokio::time::sleep(EVERY).await;
                        }
                    }
                }
            });
        }
        if options.guard.is_some() {
            let node = nodes[0].clone();
            watches.spawn(async move {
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
            });
        }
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
            let all = self.shared.all_programs();
            if all.is_empty() {
                return Ok(());
            }
            let speaks = match futures_util::future::try_join_all(
                all.into_iter()
                    .map(super::clients::program::Programs::begin),
            )
            .await
            {
                Ok(mut all) => all.swap_remove(0),
                Err(reason) => return refused("begin", format!("failed to {reason}")),
            };
            held(&self.speaks).clone_from(&speaks);
            if options.describes_itself()
                && options.deploy
                && !options.is_on_recognized()
                && speaks.iter().all(|f| f != "describe")
            {
                return refused("begin", "the step leads is @client, and your client does not say who leads; give it leads() or describe()".to_owned());
            }
            let workload = workloads::find(self.shared.names.workload);
            let asked = workload.map_or(&[][..], |workload| workload.operations);
            // These are asked for only if the load says so, or can be left out.
            let optional = options.with_batches(vec!["cas", "decrement", "drain"]);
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
        Box::pin(async move {
            for stage in self.stages().iter().rev().filter(|stage| stage.has(node)) {
                stage.wipe(node).await?;
            }
            Ok(())
        })
    }

    fn setup<'a>(&'a self, node: &'a Node, _: &'a [Node]) -> Job<'a, ()> {
        Box::pin(async move {
            for stage in self
                .stages()
                .iter()
                .filter(|stage| stage.has(node) && self.starts_cluster())
            {
                stage.install(node).await?;
            }
            if self.shared.options.deploy && node.is_taken && files::is_watched(node).await? {
                self.stage().is_watched.store(true, Ordering::Relaxed);
            }
            if self.starts_cluster() {
                self.inspector.clear_assertions(node).await?;
            }
            self.begin_logs(node).await?;
            self.name_processes(node).await
        })
    }

    fn await_ready<'a>(&'a self, nodes: &'a [Node], limit: Duration) -> Job<'a, ()> {
        Box::pin(async move {
            self.recall_outputs(&nodes[0]).await?;
            self.form_within_limits(nodes, limit).await?;
            self.prepare_load(nodes, limit).await?;
            self.save_outputs(&nodes[0]).await?;
            self.watch(nodes);
            self.follow_primary(nodes);
            self.write_first().await;
            if self.directory.large_kb.get() > 0 {
                let large = Arc::clone(&self.shared).write_large(Arc::clone(&self.directory));
                held(&self.watches).spawn(large);
            }
            let speaks = |f: &&str| held(&self.speaks).iter().any(|word| word == f);
            if let Some(f) = super::clients::refused::OPERATIONS.into_iter().find(speaks) {
                let refused = Arc::clone(&self.shared).send_refused(f, Arc::clone(&self.directory));
                held(&self.watches).spawn(refused);
            }
            self.inspect().await
        })
    }

    /// What nodes hold after a place of their log. One that goes on meanwhile is left out.
    fn node_states<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, Vec<NodeState>> {
        Box::pin(async move {
            let Some(step) = &self.shared.options.steps.state else {
                return Ok(Vec::new());
            };
            let (stage, nodes) = (self.stage(), self.with_data(nodes));
            let said = ask_all(nodes, async |node| stage.state(step, node).await).await;
            let states = nodes.iter().zip(said).filter_map(|(node, said)| {
                let shard = self.shared.names.shards.of_node(stage.position(node));
                let of_shard =
                    shard.map_or(String::new(), |shard| format!(" of shard {}", shard + 1));
                let said = said.ok()?;
                let (place, state) = said.split_once(' ')?;
                let place = Value::Int(place.parse().ok()?);
                Some(NodeState {
                    node: Arc::clone(&node.name),
                    f: "final-read",
                    key: Value::str(&format!("{}{of_shard}", super::notebook::STATE_KEY)),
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
            held(&self.watches).abort_all();
            let options = &self.shared.options;
            let reported = Some(held(&self.settings).clone()).filter(|text| !text.is_empty());
            let mut kept = Vec::from_iter(
                reported.map(|text| (settings::SETTINGS.to_owned(), text.into_bytes())),
            );
            kept.extend(self.key_names());
            kept.append(&mut held(&self.kept));
            kept.extend(self.logs(nodes).await);
            let (mut done, is_prepared) = (Ok(()), held(&self.known).is_prepared);
            if self.tenure != Tenure::Whole {
                // The next episode needs the cluster.
            } else if options.deploy {
                if let Some(finish) = options.steps.finish.as_ref().filter(|_| is_prepared) {
                    let leader = &nodes[self.some_leader(self.with_data(nodes)).await];
                    done = self
                        .stage()
                        .step("finish", Some(finish), leader, None)
                        .await
                        .map(drop);
                }
                // The disks of a lab may be copied after the verdict. The next run wipes them, unless the lab ends first.
                if !self.is_in_lab() {
                    done = on_all(nodes, |node| self.wipe(node)).await.and(done);
                }
            } else if is_prepared && !options.keeps_data() && !held(&self.known).is_unread {
                let cleaned = self.clean_up(self.with_data(nodes), true, false).await;
                // The verdict says why it was postponed.
                done = cleaned
                    .or_else(|error| self.shared.left.read(POSTPONED).map(drop).ok_or(error));
            }
            let all = self.shared.all_programs().into_iter();
            for (at, programs) in all.chain(&self.shared.of_base).enumerate() {
                programs.end().await;
                kept.extend(programs.logs(at * 100));
            }
            or_warn(done.and(self.note_other_copies()));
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
        self.process(&self.controls[0].process.name)
    }

    fn roles(&self) -> Option<&dyn Roles> {
        Some(self)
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

    fn durability(&self) -> Option<Durability> {
        let evictions = held(&self.shared.evictions);
        Some(Durability {
            evicted: evictions
                .values()
                .map(|(_, risen)| risen)
                .filter(|_| !self.shared.options.deploy)
                .sum(),
            split_brain: self.shared.servers().split_brain(),
            ..held(&self.known).durability.clone()?
        })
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

impl Roles for Operator {
    fn deletions<'a>(&'a self, node: &'a Node) -> Job<'a, Vec<String>> {
        Box::pin(async move {
            let mut paths = Vec::new();
            for stage in self.stages().iter().filter(|stage| stage.has(node)) {
                paths.extend(stage.deletions(node).await?);
            }
            paths.sort();
            paths.dedup();
            Ok(paths)
        })
    }

    fn wipes(&self, node: &Node) -> Option<Vec<[String; 2]>> {
        let mut all = Vec::new();
        for stage in self.stages().iter().rev().filter(|stage| stage.has(node)) {
            all.push(["root".to_owned(), stage.ending(node)]);
            let wipe = stage.role().steps.wipe.as_ref().filter(|step| {
                !step.here && !step.is_by_client() && stage.role().contained().is_none()
            });
            all.extend(wipe.map(|step| {
                let before = stage.variables(node, None) + &stage.surroundings(node);
                [
                    step.user.clone().unwrap_or_default(),
                    before + &stage.prelude("wipe", step, node) + &step.run,
                ]
            }));
        }
        self.shared.options.deploy.then_some(all)
    }

    fn procedures(&self) -> &dyn crate::hosts::procedures::Procedures {
        self
    }

    fn process(&self, name: &str) -> Option<&dyn Processes> {
        let control = self
            .controls
            .iter()
            .find(|control| control.process.name == name)?;
        // Containers are killed and paused as a whole.
        (!control.stage.role().processes.is_empty() || self.has_containers).then_some(control as _)
    }

    fn environment(&self, node: &Node) -> String {
        let stage = &self.first_control(node).stage;
        stage.variables(node, None) + &stage.surroundings(node)
    }

    fn leader_of<'a>(&'a self, role: &'a str, nodes: &'a [Node]) -> Job<'a, Option<usize>> {
        Box::pin(async move {
            let stage = self
                .stages()
                .into_iter()
                .find(|stage| stage.role().name == role);
            Ok(stage
                .unwrap_or_else(|| self.stage())
                .leader(nodes)
                .await
                .ok())
        })
    }
}

impl Leaders for Operator {
    fn leader<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, Option<usize>> {
        Box::pin(async move {
            let stage = self.stage();
            let with_data = Vec::from_iter((0..nodes.len()).filter(|at| stage.has(&nodes[*at])));
            Ok(self.leader_among(nodes, &with_data).await)
        })
    }

    fn promote<'a>(&'a self, nodes: &'a [Node], reachable: &'a [usize]) -> Job<'a, Value> {
        Box::pin(async move {
            let options = &self.shared.options;
            let Some(promote) = &options.steps.promote else {
                let cause = "the system file has no step promote";
                return Err(wrong("promote a node", "the cluster", cause));
            };
            let reachable = Vec::from_iter(
                reachable
                    .iter()
                    .copied()
                    .filter(|at| *at < self.shared.data),
            );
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
            let promote = promote.with("REACHABLE", &Vec::from_iter(can_answer).join(" "));
            let target = Some(&targets[chosen]);
            let said = self
                .stage()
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
