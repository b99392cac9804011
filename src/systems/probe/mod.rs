//! The conformance test of a system file and its client. Clients get relays in place of the nodes, which show
//! whom they really ask, and which lose their requests and responses.

mod bystanders;
mod cases;
mod exchanges;
mod long_reads;
mod outage;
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

pub(crate) use self::partition::Network;
use self::relay::Relay;
use crate::hosts::footprint::{Run, nonce};
use crate::hosts::{Db, DbError, Node};
use crate::systems::client::Clientele;
use crate::systems::clients::request::Request;
use crate::systems::clients::template::Target;
use crate::systems::clients::{Answer, Link, Shared};
use crate::systems::described::ONE_CLIENT;
use crate::systems::description::{Step, SystemFile};
use crate::systems::host::wrong;
use crate::systems::operator::Operator;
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
) -> Result<(), DbError> {
    let (speaks, run) = (options.speaks(nodes).await?, nonce());
    let clientele = Clientele {
        workload: workload(&speaks, options.deploy),
        ..ONE_CLIENT
    };
    let mut targets: Vec<Target> = nodes.iter().map(|node| options.target(node)).collect();
    // Steps are told the real addresses, and clients those of the relays.
    let own = options.share(targets.clone(), clientele, &run)?;
    let no_socket =
        |error: std::io::Error| wrong("open a relay", "this machine", error.to_string());
    let mut relays = Vec::new();
    if !is_direct && can_be_relayed(&own) {
        for (node, target) in nodes.iter().zip(&mut targets) {
            let relay = Relay::open(SocketAddr::new(node.address, target.port))
                .await
                .map_err(no_socket)?;
            (target.address, target.port) = ("127.0.0.1".into(), relay.port);
            relays.push(relay);
        }
    }
    let silent = TcpListener::bind(("127.0.0.1", 0))
        .await
        .map_err(no_socket)?;
    if !options.client.chooses {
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
    let operator = Operator::new(own, Arc::default(), nodes);
    let shared = options.share(targets, clientele, &run)?;
    let clients = Operator::new(Arc::clone(&shared), Arc::default(), nodes);
    clients.begin().await?;
    let run = Run::new("probe");
    if options.deploy {
        run.occupy(nodes, &operator).await?;
    }
    let mut probe = Probe {
        nodes,
        operator: &operator,
        relays,
        link: shared.open(0),
        shared: Arc::clone(&shared),
        speaks,
        leader: 0,
        numbers: Cell::new(0),
        depth,
        report,
    };
    let tried = probe.run(network).await;
    if !options.deploy
        && !options
            .steps
            .finish
            .as_ref()
            .is_some_and(Step::is_by_client)
    {
        let keys = Vec::from_iter(shared.left.keys().clone());
        let left = clients.delete(probe.leader, keys).await;
        if !left.is_empty() {
            probe.say(
                Mark::Wrong,
                format!("these keys could not be deleted: {}", left.join(", ")),
            );
        }
    }
    operator.end(nodes).await?;
    if options.deploy && nodes.iter().all(|node| node.is_taken) {
        run.leave(nodes).await?;
    }
    if let Some(programs) = &shared.programs {
        programs.end().await;
    }
    tried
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
    nodes: &'a [Node],
    operator: &'a Operator,
    /// One for each node, or none.
    relays: Vec<Relay>,
    shared: Arc<Shared>,
    speaks: Vec<&'static str>,
    link: Link,
    leader: usize,
    /// For new keys and clients.
    numbers: Cell<u32>,
    depth: Depth,
    report: &'a dyn Fn(Mark, &str),
}

impl Probe<'_> {
    async fn run(&mut self, network: &dyn Network) -> Result<(), DbError> {
        self.steps().await?;
        let mut are_served = true;
        if self.speaks.contains(&"read") && self.speaks.contains(&"write") {
            if !self.values().await {
                return Ok(());
            }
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
        match are_served {
            true => self.partition(&subjects, network).await,
            false => Ok(()),
        }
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
        format!("{}p{}", self.shared.names.prefix, self.number())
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
        Answer::Fail(reason) => format!("fail, {reason:?}"),
        Answer::NotLeader(_) => "fail, not the leader".into(),
        Answer::Unknown(reason) => format!("info, {reason:?}"),
        Answer::Nonsense(reason) => format!("nonsense: {reason}"),
    }
}
