//! One run on hosts: set up, load with faults, heal, recover, final reads, collect logs, tear down,
//! judge.
//!
//! After any error the faults are undone, the recorded history is kept, and the run's directory
//! gets a verdict, if only that the run proves nothing.

pub(crate) mod budget;
pub(crate) mod campaign;
mod elections;
pub(crate) mod episodes;
pub mod interpreter;
pub(crate) mod live;
pub(crate) mod order;
mod pace;
pub mod phases;
mod planner;
pub(crate) mod progress;
pub mod real_time;
pub mod recorder;
mod reuse;
pub(crate) mod runner;
pub mod simulate;
mod unfinished;
pub mod watch;
pub mod worker;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant, SystemTime};

use checkers::calls::Calls;

use checkers::history::Value;

use crate::consent::Consent;
use crate::exit::or_warn;
use crate::hosts::facts::{self, HostFacts};
use crate::hosts::footprint::{self, Run};
use crate::hosts::procedures::Procedures;
use crate::hosts::remote::{Command, ask_all, on_all, quote};
use crate::hosts::{
    Cluster, DbError, Equal, Kept, Node, NodeState, agent, docker, lab, shortage, wrong,
};
use crate::nemesis::backend::Backend;
use crate::nemesis::effects::{Kind, disk};
use crate::nemesis::on_hosts::OnHosts;
use crate::nemesis::scheduler::record;
use crate::nemesis::witness::{Seen, Witness};
use crate::nemesis::{NemesisError, net};
use crate::report::account::responses;
use crate::report::causes::AT_POINT;
use crate::report::ledger;
use crate::report::terminal::{self, Summary};
use crate::report::verdict::RunVerdict;
use crate::report::{dot, html, table::Charset, timeline};
use crate::run::interpreter::Recorder;
use crate::run::phases::{READY_LIMIT, Recorded, RunError, Testbed};
use crate::run::progress::{Display, Mode};
use crate::run::real_time::RealTime;
use crate::store::{self, HISTORY, Journal, PLAN, Recording, StoreError, VERDICT};
use crate::systems::System;
use crate::systems::client::{AnyConnect, Connect};
use crate::systems::clients::left;
use crate::systems::clients::statements::Statements;
use crate::systems::described::Tenure;
use crate::systems::notebook::{Opening, RESPONSES};
use crate::systems::routing::Directory;
use crate::trial::Scenario;
use crate::trial::evidence::Source;

/// What a run needs besides its plan.
#[derive(Clone, serde::Serialize, serde::Deserialize)]
pub(crate) struct Context {
    /// The node program that is deployed.
    pub node_binary: PathBuf,
    /// The name under which the user called the control program.
    pub program: String,
    pub progress: Mode,
    pub consent: Consent,
    /// Set to end the run early: the load stops, everything after it follows.
    #[serde(skip)]
    pub stop: Arc<AtomicBool>,
    #[serde(skip)]
    pub relay: Option<progress::Relay>,
    /// When the budget ends the load of the present run.
    #[serde(skip)]
    pub deadline: Option<Instant>,
    /// The directory of the lab in which the run takes place.
    #[serde(skip)]
    pub lab: Option<PathBuf>,
}

/// A run whose history is on the disk.
struct Record {
    recorded: Recorded,
    display: Display,
    began: String,
    of_hosts: OfHosts,
    routes: Arc<Directory>,
}

/// What a run has learnt of its hosts.
#[derive(Default)]
struct OfHosts {
    version: Option<String>,
    facts: BTreeMap<String, HostFacts>,
    /// From the start of the load to the end of the final reads.
    tested: Duration,
    /// The nodes, if it got them.
    nodes: Option<Vec<Node>>,
}

/// The trial with the rounds that its seed draws.
pub(crate) fn with_rounds(plan: &Scenario) -> Scenario {
    let mut drawn = plan.clone();
    drawn.draw_rounds(&mut recorder::Seeds::new(plan.seed).source(&plan.name));
    drawn
}

async fn record(
    plan: &Scenario,
    nodes: Vec<Node>,
    directory: &Path,
    context: &Context,
    (run, tenure): (Run, Tenure),
) -> Result<Record, StoreError> {
    let plan = &with_rounds(plan).fitted_to_batches();
    store::write_file(&directory.join(PLAN), plan.to_toml().as_bytes())?;
    let mut recorder = Recorder::new(Some(Journal::create(&directory.join(HISTORY))?));
    let mut display = Display::new(context.progress, &plan.name, context.relay.clone());
    let began = store::utc_time(SystemTime::now());
    let routes = Arc::<Directory>::default();
    let short = tokio::spawn(shortage::awaited(context.lab.clone()));
    let opens = tenure.is_new() && (plan.in_docker() || plan.in_pods());
    let opened = if opens || plan.uses_lab() && !plan.can_resize() {
        display.phase("containers");
        plan.open_containers(nodes).await
    } else {
        Ok(nodes)
    };
    let nodes = opened.clone().unwrap_or_default();
    let on_hosts = async {
        let nodes = opened.map_err(|cause| wrong("get the containers", "the engine", cause))?;
        let system = plan.build(&nodes, &context.node_binary, tenure, Arc::clone(&routes))?;
        let _distances = lab::Distances::lay(&plan.ways())
            .map_err(|error| wrong("make the regions", "this machine", error.to_string()))?;
        if let Some(attached) = system.db.attached() {
            attached.record_in(directory)?;
        }
        let mut testbed = HostTestbed::new(plan, (system, nodes), &routes, (run, tenure));
        testbed.deadline = context.deadline;
        let stop = &context.stop;
        let recorded = phases::run(plan, &mut testbed, &mut recorder, &mut display, stop).await;
        Ok::<_, RunError>((recorded, testbed.end(directory, &mut display).await))
    };
    let (mut recorded, of_hosts) = on_hosts.await.unwrap_or_else(|error| {
        let mut recorded = Recorded::default();
        recorded.trouble.replace(error.to_string());
        (recorded, OfHosts::default())
    });
    if tenure == Tenure::Whole || tenure == Tenure::First && of_hosts.nodes.is_none() {
        drop(docker::release(&nodes).await);
    }
    display.phase("judge");
    let (_, written) = recorder.finish();
    let unwritten = written.err().map(|error| format!("failed to {error}"));
    recorded.trouble = recorded.trouble.or(unwritten);
    short.abort();
    // Any other trouble probably followed from a shortage.
    recorded.trouble = short.await.ok().or(recorded.trouble);
    Ok(Record {
        recorded,
        display,
        began,
        of_hosts,
        routes,
    })
}

impl Record {
    fn judge(
        self,
        plan: &Scenario,
        directory: &Path,
        context: &Context,
    ) -> Result<RunVerdict, StoreError> {
        let (recorded, mut display) = (self.recorded, self.display);
        let unfinished = RunVerdict::unfinished(plan, recorded.recovery.clone());
        if recorded.trouble.is_none() {
            or_warn(store::write_json(&directory.join(VERDICT), &unfinished));
        }
        // What was recorded is read back from the disk: a long history is in memory once, as columns.
        let loaded = Recording::File(directory.join(HISTORY)).load();
        let loaded = loaded.map_err(|error| format!("failed to {error}"));
        let calls = loaded.as_ref().map(|loaded| &loaded.calls);
        let judged = calls.map_err(Clone::clone);
        let mut verdict = phases::judge(plan, recorded, judged, Source::Run);
        verdict.recall(directory, Default::default());
        verdict.note_uncaught(plan, directory);
        let (place, program) = (printed(directory), &context.program);
        let aimed = (verdict.exposure().crash)
            .map(|crash| plan.aimed_at(&crash, &verdict.exposure().rivals));
        let trial = if aimed.is_some() { AT_POINT } else { PLAN };
        verdict.reproduce = vec![
            format!("{program} check {place}"),
            format!("{program} run {place}/{trial}"),
        ];
        verdict
            .notes
            .extend(left::notes(directory, &program, &place));
        verdict.environment.version = self.of_hosts.version;
        verdict.environment.hosts = self.of_hosts.facts;
        verdict.environment.began = Some(self.began);
        let mut responses = responses::Responses::new();
        if let Ok(calls) = calls {
            responses = responses::of(&verdict, calls, &self.routes.notebook);
            if !responses.is_empty() {
                verdict.note_bugs(calls, &responses);
            }
        }
        display.finish();
        let status = verdict.status.name().replace('-', " ");
        display.verdict(&status, verdict.findings.len());
        // The verdict comes first, because the other files could take the last space on the disk.
        write_verdict(&verdict, directory)?;
        if let Some(aimed) = aimed {
            keep(directory, (AT_POINT.into(), aimed.to_toml().into_bytes()));
        }
        if let Ok(calls) = calls {
            draw(plan, &verdict, calls, directory);
            let file = (!responses.is_empty()).then(|| directory.join(RESPONSES));
            let saved = file.map_or(Ok(()), |file| store::write_json(&file, &responses));
            or_warn(ledger::write_to(calls, directory).and(saved));
        }
        Ok(verdict)
    }
}

/// The hosts of a run, their clients and their faults.
struct HostTestbed<'a> {
    plan: &'a Scenario,
    world: RealTime,
    cluster: Arc<Cluster>,
    clients: AnyConnect,
    directory: Arc<Directory>,
    election: Option<elections::Experiment>,
    witness: Arc<Witness>,
    run: Run,
    tenure: Tenure,
    ready_at: Option<Instant>,
    deadline: Option<Instant>,
    /// Whether the hosts belong to this run. Until then they may be those of another one.
    is_in_place: bool,
    /// What the hosts run, by name.
    facts: BTreeMap<String, HostFacts>,
}

impl Testbed for HostTestbed<'_> {
    type World = RealTime;
    type Backend = OnHosts;
    const SHARES_CORES: bool = true;

    fn world(&mut self) -> &mut Self::World {
        &mut self.world
    }

    async fn set_up(&mut self) -> Result<(), RunError> {
        self.take_hosts().await?;
        let Cluster { nodes, db } = &*self.cluster;
        let (plan, is_new) = (self.plan, self.tenure.is_new());
        let has_partitions = plan.has_fault(Kind::Partition);
        if plan.watches_files() {
            let ignored = plan.files_without_data();
            on_all(nodes, async |node| {
                match !is_new && agent::files::is_watched(node).await? {
                    true => Ok(()),
                    false => agent::files::watch(node, nodes, ignored.clone()).await,
                }
            })
            .await?;
        }
        if is_new && plan.has_only_untraced_rounds() {
            on_all(nodes, agent::files::look_away).await?;
        }
        on_all(nodes, async |node| db.setup(node, nodes).await).await?;
        db.await_ready(nodes, READY_LIMIT).await?;
        if is_new && plan.watches_files() {
            on_all(nodes, agent::files::settle).await?;
        }
        if plan.needs_disks() {
            // What was there before the load has long been on the disks.
            let sync = Command::args(["sync"]).as_root();
            let synced = on_all(nodes, async |node| node.remote.run(&sync).await).await;
            synced.map_err(DbError::from)?;
        }
        if (has_partitions || plan.has_fault(Kind::Loss)) && !self.are_taken() {
            // In pods only the system itself listens. Containers get their sidecars.
            net::prove_open(&self.cluster).await?;
        }
        if has_partitions {
            net::prove_direct(&self.cluster).await?;
        }
        if plan.has_concurrent_faults() && self.has_hosts() {
            // A login would take longer than the fault that waits for it.
            let is_new = |node: &&Node| node.remote.ssh().is_some_and(|ssh| ssh.sessions() < 5);
            let (sessions, hold) = (
                Vec::from_iter(nodes.iter().filter(is_new).flat_map(|node| [node; 5])),
                Command::args(["sleep", "0.1"]),
            );
            on_all(&sessions, |node| node.remote.run(&hold))
                .await
                .map_err(DbError::from)?;
        }
        self.witness.begin().await;
        self.directory
            .roster
            .absent()
            .iter()
            .for_each(|node| self.witness.excuse(*node));
        self.ready_at = Some(Instant::now());
        Ok(())
    }

    fn has_roles(&self) -> bool {
        self.cluster.db.statuses(&self.cluster.nodes).is_some()
    }

    async fn heal(&mut self) -> Result<Value, NemesisError> {
        if !self.is_in_place || !self.cluster.db.takes_hosts() {
            return Ok(Value::Nil);
        }
        // Each fault has healed itself. Pods have no tools for probes unless a partition needs them.
        let proof = match self.are_taken() || self.plan.has_fault(Kind::Partition) {
            true => net::prove_open(&self.cluster).await?,
            false => "the network was not changed".to_owned(),
        };
        Ok(record::Record::proven(Some(proof)).into())
    }

    async fn await_equal(&mut self, limit: Duration) -> Result<Equal, DbError> {
        let Cluster { nodes, db } = &*self.cluster;
        self.witness.around(db.await_equal(nodes, limit)).await
    }

    async fn node_states(&mut self) -> Result<Vec<NodeState>, DbError> {
        let Cluster { nodes, db } = &*self.cluster;
        db.node_states(nodes).await
    }

    fn deadline(&self) -> Option<Duration> {
        Some(self.deadline?.saturating_duration_since(self.world.begun))
    }

    fn directory(&self) -> Arc<Directory> {
        Arc::clone(&self.directory)
    }

    fn backend(&self) -> OnHosts {
        let mut hosts = OnHosts::new(Arc::clone(&self.cluster), Arc::clone(&self.witness));
        hosts.is_drill = self.plan.policy().measures_failover;
        hosts
    }

    async fn statuses(&mut self) -> Option<Value> {
        let statuses = self.cluster.db.statuses(&self.cluster.nodes)?;
        Some(statuses.await.unwrap_or_default())
    }

    fn reads_locally(&self, f: &str) -> bool {
        self.clients.reads_locally(f)
    }

    fn reads_many(&self) -> bool {
        self.clients.reads_many()
    }

    fn keep_data(&self) {
        self.cluster
            .db
            .attached()
            .into_iter()
            .for_each(|system| system.keep_data());
    }

    fn steps(&self) -> Option<(&dyn Procedures, &[Node])> {
        Some((self.cluster.db.roles()?.procedures(), &self.cluster.nodes))
    }

    async fn rejoin(&mut self) -> Result<(), DbError> {
        match self.steps() {
            Some((steps, nodes)) => self.witness.around(steps.rejoin(nodes)).await,
            None => Ok(()),
        }
    }

    async fn diagnose(&mut self) {
        if let Some((steps, nodes)) = self.steps() {
            or_warn(on_all(nodes, |node| steps.diagnose(node)).await);
        }
    }

    async fn watch_anew(&mut self) {
        self.witness.begin().await;
    }

    async fn seen(&mut self) -> Seen {
        let seen = self.witness.conclude().await;
        if let Some(experiment) = self.election.take() {
            experiment
                .run(&self.cluster, &self.directory.notebook)
                .await;
        }
        seen
    }
}

impl<'a> HostTestbed<'a> {
    fn new(
        plan: &'a Scenario,
        (System { db, clients }, nodes): (System, Vec<Node>),
        routes: &Arc<Directory>,
        (run, tenure): (Run, Tenure),
    ) -> Self {
        let cluster = Arc::new(Cluster { nodes, db });
        let witness = Arc::new(Witness::new(Arc::clone(&cluster), plan.services()));
        let backend = Arc::new(OnHosts::new(Arc::clone(&cluster), Arc::clone(&witness)));
        let roles = move || {
            let backend = Arc::clone(&backend);
            async move { backend.statuses().await }
        };
        let world = RealTime::new(clients.clone(), plan.load.clients, roles);
        routes.notebook.open(Opening {
            at: world.begun,
            wall: SystemTime::now() - world.begun.elapsed(),
            is_in_lab: plan.uses_lab(),
            failover_bound: plan.tests_failover().then(|| plan.failover_bound()),
        });
        Self {
            plan,
            directory: Arc::clone(routes),
            election: elections::Experiment::of(plan),
            world,
            clients,
            witness,
            cluster,
            run,
            tenure,
            ready_at: None,
            deadline: None,
            is_in_place: false,
            facts: BTreeMap::new(),
        }
    }

    /// Makes the hosts those of this run, and first undoes and removes everything that an earlier run left on them.
    async fn take_hosts(&mut self) -> Result<(), RunError> {
        let Cluster { nodes, db } = &*self.cluster;
        nodes.iter().for_each(|node| node.set_agent(None));
        db.begin().await?;
        let (plan, is_new) = (self.plan, self.tenure.is_new());
        let logins = if is_new {
            self.run.occupy(nodes, &**db).await?
        } else {
            Vec::new()
        };
        self.is_in_place = true;
        // A lab ends with schism.
        if is_new && !plan.uses_lab() {
            self.run.leave_will(nodes, &**db).await?;
        }
        if plan.needs_agent() {
            on_all(nodes, agent::install).await?;
        }
        if is_new && self.are_taken() {
            // Later episodes may have partitions.
            if let Some(gateway) = footprint::gateway(&logins)
                .filter(|_| plan.has_fault(Kind::Partition) || self.tenure == Tenure::First)
            {
                return Err(NemesisError::lockout(&nodes[gateway].name).into());
            }
            net::prove_open(&self.cluster).await?;
        }
        if self.has_hosts() {
            self.facts = facts::of_all(nodes).await;
        }
        if plan.lab_disks {
            let keep = Command::shell(disk::keep_tmp()).as_root();
            let kept = on_all(nodes, async |node| node.remote.run(&keep).await).await;
            kept.map_err(DbError::from)?;
        }
        Ok(())
    }

    /// Collects the logs, and gives the hosts back.
    async fn end(self, directory: &Path, display: &mut Display) -> OfHosts {
        let nodes = &self.cluster.nodes;
        let tested = self.ready_at.map(|at| at.elapsed()).unwrap_or_default();
        self.witness.end();
        if self.plan.keeps_clock() && self.is_in_place {
            or_warn(on_all(nodes, |node| agent::end(node, agent::CLOCK)).await);
        }
        display.phase("collect logs");
        self.collect(directory).await;
        nodes.iter().for_each(|node| node.set_agent(None));
        self.tear_down(directory).await;
        OfHosts {
            version: self.cluster.db.version(),
            facts: self.facts,
            tested,
            nodes: self.is_in_place.then(|| nodes.clone()),
        }
    }

    /// Whether the nodes are more than endpoints and containers.
    fn has_hosts(&self) -> bool {
        !self.plan.has_only_endpoints() && !self.plan.in_docker()
    }

    /// Whether the hosts are marked as those of the run.
    fn are_taken(&self) -> bool {
        self.cluster.db.takes_hosts() && self.cluster.nodes.iter().all(|node| node.is_taken)
    }

    /// A missing log is only a warning.
    async fn collect(&self, directory: &Path) {
        if !self.is_in_place || !self.has_hosts() {
            return;
        }
        ask_all(&self.cluster.nodes, async |node| {
            let place = directory.join("nodes").join(&*node.name);
            or_warn(store::make(&place));
            for file in self.cluster.db.log_files(node) {
                let target = place.join(local_name(&file, &place));
                or_warn(node.remote.download(&file, &target).await);
            }
        })
        .await;
    }

    async fn tear_down(&self, directory: &Path) {
        let Cluster { nodes, db } = &*self.cluster;
        let ours = if self.is_in_place { &nodes[..] } else { &[] };
        let kept = or_warn(db.end(ours).await).unwrap_or_default();
        kept.into_iter().for_each(|file| keep(directory, file));
        if self.tenure == Tenure::Whole && !self.plan.uses_lab() && self.are_taken() {
            or_warn(self.run.leave(nodes).await);
        }
    }
}

/// A path for a command that works from any directory.
pub(crate) fn printed(path: &Path) -> String {
    quote(
        &std::path::absolute(path)
            .unwrap_or_else(|_| path.to_owned())
            .to_string_lossy(),
    )
}

/// Writes a file into the run's directory. An error is only a warning.
pub(crate) fn keep(directory: &Path, (name, contents): Kept) {
    let path = directory.join(name);
    let place = path.parent().unwrap_or(directory);
    or_warn(store::make(place).and_then(|()| store::write_file(&path, &contents)));
}

/// The local name of a fetched file: its own, or if that is taken, with the name of its directory.
fn local_name(file: &str, place: &Path) -> String {
    let words: Vec<&str> = file.rsplit('/').take(2).collect();
    match words[..] {
        [name, directory] if place.join(name).exists() => format!("{directory}-{name}"),
        _ => words[0].to_owned(),
    }
}

/// Writes every finding into a file of its own. An error is only a warning.
fn draw(plan: &Scenario, verdict: &RunVerdict, calls: &Calls, directory: &Path) {
    let sql = plan.system.described().and_then(Statements::of);
    for finding in &verdict.findings {
        let bars = timeline::bars(calls, finding, sql.as_ref());
        let text = terminal::describe(verdict, finding, &bars, 120, Charset::Unicode);
        let picture = dot::order(finding, calls);
        for (kind, contents) in [("txt", text), ("dot", picture)] {
            let name = format!("findings/{}.{kind}", finding.id);
            keep(directory, (name, contents.into_bytes()));
        }
    }
}

pub(crate) fn write_verdict(verdict: &RunVerdict, directory: &Path) -> Result<(), StoreError> {
    store::write_json(&directory.join(VERDICT), verdict)?;
    let page = directory.join(html::REPORT);
    let text = Summary::of_run(verdict, Some(&page)).render(120, Charset::Unicode) + "\n";
    keep(directory, ("summary.txt".into(), text.into_bytes()));
    Ok(())
}
