//! The conformance test of a system file and its client. Clients get relays in place of the nodes, which show
//! whom they really ask, and which lose their requests and responses.

mod bystanders;
mod cases;
mod conditions;
mod contact;
mod exchanges;
mod long_reads;
mod outage;
pub(crate) mod pace;
mod partition;
mod registers;
mod relay;
mod steps;

use std::cell::Cell;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::Value;
use tokio::net::TcpListener;

pub(crate) use self::contact::Contact;
pub(crate) use self::pace::Measured;
pub(crate) use self::partition::Network;
use self::relay::Relay;
use crate::hosts::footprint::{Run, nonce};
use crate::hosts::remote::on_all;
use crate::hosts::{Db, DbError, Kept, Node, wrong};
use crate::systems::client::Clientele;
use crate::systems::clients::request::Request;
use crate::systems::clients::template::Target;
use crate::systems::clients::{Answer, Link, Shared};
use crate::systems::described::ONE_CLIENT;
use crate::systems::description::{Step, SystemFile};
use crate::systems::layout::Layout;
use crate::systems::operator::Operator;
use crate::systems::routing::Directory;
use crate::systems::shards::{Shards, pinned};
use crate::systems::tls::TlsMode;

/// How long one operation may take.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long nodes get to form a cluster, or to serve again.
const READY_LIMIT: Duration = Duration::from_secs(40);

/// What came of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mark {
    Fine,
    Wrong,
    /// It was not tried, or shows nothing.
    Open,
}

/// How much is tried and demanded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Depth {
    /// Only what takes seconds.
    Quick,
    Full,
    /// A check that cannot be tried fails, unless the system file says why.
    Strict,
}

/// Tries everything that can be tried without harm, and reports each check when it is done.
///
/// # Errors
///
/// [`DbError`] when no node could be reached or the client does not start.
pub(crate) async fn probe(
    options: &SystemFile,
    nodes: &[Node],
    network: &dyn Network,
    is_direct: bool,
    depth: Depth,
    report: &dyn Fn(Mark, &str),
    logs: &mut Vec<Kept>,
) -> Result<(), DbError> {
    on_cluster(
        options,
        nodes,
        (is_direct, depth),
        report,
        logs,
        async |setting, probe, layout| {
            let own = setting.own;
            probe.steps(nodes, layout).await?;
            if let Some(proxy) = own.proxy(0).map(|at| own.targets[at].clone()) {
                probe.say(Mark::Open, format!("through {}:", proxy.name));
                let node = nodes
                    .iter()
                    .find(|node| node.address.to_string() == proxy.ip)
                    .unwrap_or(&nodes[0]);
                let node = Node {
                    name: proxy.name.as_str().into(),
                    ..node.clone()
                };
                let mut through = setting.probe(vec![(node, proxy)], Vec::new()).await?;
                through.proxy().await;
                through.end().await;
            }
            match (own.proxy(0), layout.shards.is_empty()) {
                // Only the proxy may write to a shard.
                (Some(_), false) => Ok(()),
                (Some(_), true) => {
                    probe.say(Mark::Open, "at the nodes with the data:");
                    probe.run(network).await
                }
                (None, _) => {
                    probe.run(network).await?;
                    setting.try_without_relays(probe).await
                }
            }
        },
    )
    .await
}

/// Starts a cluster only for the first contact, and measures its pace. `cpu_time` includes that of its servers.
pub(crate) async fn meet(
    options: &SystemFile,
    nodes: &[Node],
    cpu_time: fn() -> Duration,
) -> Result<Contact, DbError> {
    let (begun, cpu_before) = (std::time::Instant::now(), cpu_time());
    on_cluster(
        options,
        nodes,
        (true, Depth::Quick),
        &|_, _| {},
        &mut Vec::new(),
        async |_, probe, _| {
            let mut pace = Measured {
                start: begun.elapsed(),
                start_cpu: cpu_time().saturating_sub(cpu_before),
                ..Measured::default()
            };
            let contact = match options.needs_contact() {
                true => probe.contact().await,
                false => Contact::default(),
            };
            probe.measure(&mut pace, cpu_time).await;
            Ok(Contact {
                pace: Some(pace),
                ..contact
            })
        },
    )
    .await
}

/// Starts the cluster, works with a client of its first group, and ends both.
async fn on_cluster<T>(
    options: &SystemFile,
    nodes: &[Node],
    how: (bool, Depth),
    report: &dyn Fn(Mark, &str),
    logs: &mut Vec<Kept>,
    work: impl AsyncFnOnce(&Setting<'_>, &mut Probe<'_>, &Layout) -> Result<T, DbError>,
) -> Result<T, DbError> {
    let (is_direct, depth) = how;
    let (speaks, run) = (options.speaks(nodes).await?, nonce());
    let clientele = Clientele {
        workload: workload(&speaks, options.deploy),
        ..ONE_CLIENT
    };
    let targets = nodes.iter().map(|node| options.target(node)).collect();
    let directory = Arc::<Directory>::default();
    let own = options.share(targets, clientele, &run, Arc::clone(&directory.shards))?;
    let operator = Operator::new(Arc::clone(&own), directory, nodes);
    operator.begin().await?;
    let occupation = Run::new("probe");
    if options.deploy {
        occupation.occupy(nodes, &operator).await?;
        occupation.leave_will(nodes, &operator).await?;
    }
    let tried = async {
        on_all(nodes, async |node| operator.setup(node, nodes).await).await?;
        operator.await_ready(nodes, READY_LIMIT).await?;
        let setting = Setting {
            options,
            own: &own,
            operator: &operator,
            clientele,
            run: &run,
            speaks,
            is_direct,
            depth,
            report,
        };
        let layout = Layout::of(
            Some(options),
            nodes.iter().map(|node| node.name.to_string()).collect(),
        )
        .with(&own.names.shards);
        // Clients are tried on one replication group.
        let positions = layout.groups().swap_remove(0);
        let group = Vec::from_iter(
            positions
                .iter()
                .map(|at| (nodes[*at].clone(), own.targets[*at].clone())),
        );
        let mut probe = setting.probe(group, positions).await?;
        let tried = work(&setting, &mut probe, &layout).await;
        probe.end().await;
        tried
    };
    let tried = tried.await;
    *logs = operator.end(nodes).await?;
    if options.deploy && nodes.iter().all(|node| node.is_taken) {
        occupation.leave(nodes).await?;
    }
    tried
}

/// A cluster that runs, and how it is to be tried.
struct Setting<'a> {
    options: &'a SystemFile,
    /// Steps are told the real addresses, and clients those of the relays.
    own: &'a Arc<Shared>,
    operator: &'a Operator,
    clientele: Clientele,
    run: &'a str,
    speaks: Vec<&'static str>,
    is_direct: bool,
    depth: Depth,
    report: &'a dyn Fn(Mark, &str),
}

impl<'a> Setting<'a> {
    /// Says so if a client that could not write can do that without the relays.
    async fn try_without_relays(&self, failed: &Probe<'_>) -> Result<(), DbError> {
        if failed.relays.is_empty() || !failed.cannot_write {
            return Ok(());
        }
        let direct = Setting {
            is_direct: true,
            report: &|_, _| {},
            speaks: self.speaks.clone(),
            ..*self
        };
        let group = (failed.nodes.iter()).map(|node| (node.clone(), self.options.target(node)));
        let mut again = direct
            .probe(group.collect(), failed.positions.clone())
            .await?;
        again.leader = failed.leader;
        if again.values().await {
            let text = "that write fails only through the relay that probe puts before each node; runs have none, so add --direct";
            failed.say(Mark::Open, text);
        }
        again.end().await;
        Ok(())
    }

    /// A client that knows only these nodes. `positions` are theirs in the cluster.
    async fn probe(
        &self,
        group: Vec<(Node, Target)>,
        positions: Vec<usize>,
    ) -> Result<Probe<'a>, DbError> {
        let (nodes, mut targets): (Vec<Node>, Vec<Target>) = group.into_iter().unzip();
        let no_socket =
            |error: std::io::Error| wrong("open a relay", "this machine", error.to_string());
        let mut relays = Vec::new();
        if !self.is_direct && can_be_relayed(self.own) {
            for (node, target) in nodes.iter().zip(&mut targets) {
                let relay = Relay::open(
                    node.container()
                        .and_then(|container| container.relay())
                        .unwrap_or(SocketAddr::new(node.address, target.port)),
                )
                .await
                .map_err(no_socket)?;
                (target.address, target.port) = ("127.0.0.1".into(), relay.port);
                relays.push(relay);
            }
        }
        let silent = TcpListener::bind(("127.0.0.1", 0))
            .await
            .map_err(no_socket)?;
        if !self.options.client.chooses {
            for (name, port) in [
                ("closed", 1),
                ("silent", silent.local_addr().map_err(no_socket)?.port()),
            ] {
                targets.push(Target {
                    name: name.into(),
                    address: "127.0.0.1".into(),
                    port,
                    ..targets[0].clone()
                });
            }
        }
        let mut options = SystemFile {
            roles: Vec::new(),
            ..self.options.clone()
        };
        (options.client.role, options.client.through) = (None, None);
        let shared = options.share(targets, self.clientele, self.run, Arc::default())?;
        let clients = Operator::new(Arc::clone(&shared), Arc::default(), &nodes);
        clients.begin().await?;
        Ok(Probe {
            nodes,
            positions,
            operator: self.operator,
            clients,
            shards: Arc::clone(&self.own.names.shards),
            relays,
            _silent: silent,
            link: shared.open(0),
            shared,
            speaks: self.speaks.clone(),
            leader: 0,
            cannot_write: false,
            needs_contact: self.options.needs_contact(),
            reads_only_leader: self.options.followers_refuse_reads(),
            numbers: Cell::new(0),
            depth: self.depth,
            report: self.report,
        })
    }
}

/// The workload that the client is told. Only `bank` has accounts.
fn workload(speaks: &[&str], is_deployed: bool) -> &'static str {
    let is_spoken = |name: &&str| {
        workloads::find(name).is_some_and(|about| {
            about
                .operations
                .iter()
                .all(|f| *f == "cas" || speaks.contains(f))
        })
    };
    let preferred = is_deployed
        .then_some("bank")
        .into_iter()
        .chain(["register", "set"]);
    preferred
        .chain(workloads::WORKLOADS.iter().map(|about| about.name))
        .find(is_spoken)
        .unwrap_or_default()
}

/// A certificate has the node's name, and a driver that finds the nodes itself goes round a relay.
fn can_be_relayed(
    Shared {
        options,
        targets,
        programs,
        ..
    }: &Shared,
) -> bool {
    let has_names = programs.is_some() && targets.iter().any(|target| target.address != target.ip);
    !(targets[0].access.tls.mode == TlsMode::VerifyFull
        || has_names
        || options.is_by_url()
        || options.client.chooses && !options.deploy)
}

struct Probe<'a> {
    /// One replication group, or a proxy.
    nodes: Vec<Node>,
    /// Theirs in the cluster; none of a proxy.
    positions: Vec<usize>,
    operator: &'a Operator,
    /// Deletes the keys of these clients.
    clients: Operator,
    shards: Arc<Shards>,
    /// One for each node, or none.
    relays: Vec<Relay>,
    /// Accepts connections, and says nothing.
    _silent: TcpListener,
    shared: Arc<Shared>,
    speaks: Vec<&'static str>,
    link: Link,
    leader: usize,
    cannot_write: bool,
    needs_contact: bool,
    reads_only_leader: bool,
    /// For new keys and clients.
    numbers: Cell<u32>,
    depth: Depth,
    report: &'a dyn Fn(Mark, &str),
}

impl Probe<'_> {
    async fn run(&mut self, network: &dyn Network) -> Result<(), DbError> {
        // The cluster would not have got ready otherwise.
        let options = &self.shared.options;
        if options.load.is_some() {
            self.say(Mark::Fine, "a batch of the load succeeds");
        }
        for name in options.invariants.keys() {
            self.say(
                Mark::Fine,
                format!("the invariant {name} holds without faults"),
            );
        }
        if options.has_only_generator() {
            return Ok(());
        }
        if self.needs_contact && !self.understands_responses().await {
            return Ok(());
        }
        let mut are_served = true;
        if self.speaks.contains(&"read") && self.speaks.contains(&"write") {
            if !self.values().await {
                return Ok(());
            }
            self.conditions().await;
            are_served = self.who_is_asked().await;
            if !self.shared.options.client.chooses {
                self.follower().await;
            }
        }
        let subjects = self.working_subjects().await;
        let Some(first) = subjects.first() else {
            return Ok(());
        };
        if self.depth == Depth::Quick {
            return Ok(());
        }
        self.bystanders(first).await;
        self.exchanges(&subjects).await;
        if !self.shared.options.deploy {
            self.untried("outage", "an attached system is neither filled nor paused");
            return Ok(());
        }
        let long = self.long_reads().await;
        let Some(processes) = self.operator.processes() else {
            self.untried("outage", "there is no [process]");
            return Ok(());
        };
        self.outage(&subjects, processes).await?;
        self.long_reads_after_restart(&long, processes).await?;
        self.await_recovery().await;
        match are_served && self.reads_only_leader == self.shared.options.followers_refuse_reads() {
            true => self.partition(&subjects, network).await,
            false => Ok(()),
        }
    }

    /// A pause or a restart of the leader can start a failover, during which a read may fail.
    async fn await_recovery(&self) {
        let limit = self
            .shared
            .options
            .timing
            .recovery
            .unwrap_or(READY_LIMIT * 4);
        let is_well = || async {
            self.operator
                .ask_health(&self.nodes, "end")
                .await
                .is_well()
                .then_some(())
                .ok_or(())
        };
        if super::host::retry(limit, is_well).await.is_err() {
            self.say(
                Mark::Open,
                "the step ready or settled still fails after the leader's outage",
            );
        }
    }

    async fn understands_responses(&mut self) -> bool {
        let contact = self.contact().await;
        if let Some(mismatch) = contact.mismatch {
            self.say(Mark::Wrong, mismatch.text);
            return false;
        }
        if self.shared.options.steps.leads.is_none() {
            let learnt = self.shared.options.clone().learn(&contact);
            self.leader = contact.writer.map_or(self.leader, |(node, _)| node);
            self.reads_only_leader |= contact.followers_refuse_reads && !learnt.is_empty();
            match learnt.is_empty() {
                true => self.say(Mark::Open, "no step leads: faults cannot hit the leader"),
                false => self.say(
                    Mark::Fine,
                    format!(
                        "only {} takes writes. The standard trials see that; your own need\n{}",
                        self.name(self.leader),
                        learnt.join("\n")
                    ),
                ),
            }
        }
        true
    }

    /// Each operation takes effect once through a proxy, too.
    async fn proxy(&mut self) {
        if self.speaks.contains(&"read") && self.speaks.contains(&"write") && !self.values().await {
            return;
        }
        let subjects = self.working_subjects().await;
        if self.depth != Depth::Quick && !subjects.is_empty() {
            self.exchanges(&subjects).await;
        }
    }

    /// Deletes its keys on an attached system, and ends the client.
    async fn end(&self) {
        let options = &self.shared.options;
        if !options.deploy
            && !options
                .steps
                .finish
                .as_ref()
                .is_some_and(Step::is_by_client)
        {
            let keys = Vec::from_iter(self.shared.left.keys().clone());
            let left = self.clients.delete(self.leader, keys).await;
            if !left.is_empty() {
                self.say(
                    Mark::Wrong,
                    format!("these keys could not be deleted: {}", left.join(", ")),
                );
            }
        }
        if let Some(programs) = &self.shared.programs {
            programs.end().await;
        }
    }

    /// The whole name of a key, which is on the shard that is tried.
    fn key(&self, name: &str) -> String {
        let name = if self.positions.is_empty() {
            format!("via-{name}")
        } else {
            name.to_owned()
        };
        let name = if self.shards.members().is_empty() {
            name
        } else {
            self.shards.name(pinned(&name, 0))
        };
        format!("{}{name}", self.shared.names.prefix)
    }

    fn say(&self, mark: Mark, text: impl Into<String>) {
        (self.report)(mark, &text.into());
    }

    fn judge(&self, is_fine: bool, fine: impl Into<String>, wrong: impl Into<String>) {
        match is_fine {
            true => self.say(Mark::Fine, fine),
            false => self.say(Mark::Wrong, wrong),
        }
    }

    fn conclude(&self, result: Result<String, String>) {
        match result {
            Ok(text) => self.say(Mark::Fine, text),
            Err(text) => self.say(Mark::Wrong, text),
        }
    }

    fn untried(&self, check: &str, why: &str) {
        match self.shared.options.probe.skip.get(check) {
            None if self.depth == Depth::Strict => self.say(
                Mark::Wrong,
                format!("{why}; correct that, or say why in probe.skip.{check}"),
            ),
            declared => self.say(
                Mark::Open,
                format!(
                    "not checked ({check}): {}",
                    declared.map_or(why, String::as_str)
                ),
            ),
        }
    }

    fn name(&self, node: usize) -> String {
        self.nodes[node].name.to_string()
    }

    fn number(&self) -> u32 {
        self.numbers.set(self.numbers.get() + 1);
        self.numbers.get()
    }

    fn client(&self) -> Link {
        self.shared.open(self.number())
    }

    fn new_key(&self) -> String {
        self.key(&format!("p{}", self.number()))
    }

    /// A client that chooses its node uses a relay only if a request is final.
    fn names_nodes(&self) -> bool {
        self.shared.options.client.chooses && !self.relays.is_empty()
    }

    fn request(&self, f: &'static str, key: &str, value: Value) -> Request {
        let key = (!matches!(f, "txn" | "transfer" | "generate")).then(|| key.to_owned());
        Request {
            f,
            key,
            value,
            is_final: self.names_nodes(),
            ..Request::default()
        }
    }
}

fn said(answer: &Answer) -> String {
    match answer {
        Answer::Ok(value) => format!("ok, {value}"),
        Answer::Fail(reason) => format!("fail, {:?}", reason.text),
        Answer::NotLeader(_) => "fail, not the leader".into(),
        Answer::Unknown(reason) => format!("info, {:?}", reason.text),
        Answer::Nonsense(reason) => format!("nonsense: {reason}"),
    }
}
