//! Tries the steps and the client of a system file once, and says what is wrong with them. Clients
//! get relays in place of the nodes, which show whom they really ask and how often.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use checkers::history::Value;

use super::ONE_CLIENT;
use super::clients::{Answer, Link, Shared};
use super::file::{Options, Step, Steps};
use super::operator::Operator;
use super::relay::Relay;
use super::request::Request;
use super::template::Target;
use crate::hosts::footprint::{Run, nonce};
use crate::hosts::remote::on_all;
use crate::hosts::{Db, DbError, Leaders, Node};
use crate::systems::tls::TlsMode;

/// How long one operation may take.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How long nodes get to form a cluster, and a follower to get a write.
const READY_LIMIT: Duration = Duration::from_secs(30);
const LAG_LIMIT: Duration = Duration::from_secs(5);
/// So many writes come before the one whose answer is lost, as some drivers prepare a statement
/// only when it is used often.
const WARM_UP: i64 = 8;
/// An answer that always takes so long waits for the kernel.
const SLOW: Duration = Duration::from_millis(38);

/// What came of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mark {
    Fine,
    Wrong,
    /// It was not tried, or shows nothing.
    Open,
}

/// A check, in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Checked {
    pub(crate) mark: Mark,
    pub(crate) text: String,
}

/// Tries everything that can be tried without harm.
///
/// # Errors
///
/// [`DbError`] when no node could be reached or the client does not start.
pub(crate) async fn probe(
    options: &Options,
    nodes: &[Node],
    is_direct: bool,
) -> Result<Vec<Checked>, DbError> {
    let mut relays = Vec::new();
    let mut targets: Vec<Target> = nodes.iter().map(|node| options.target(node)).collect();
    // A certificate has the node's name, and a driver that finds the nodes itself goes round a relay.
    let (has_names, run) = (
        targets.iter().any(|target| target.address != target.ip),
        nonce(),
    );
    let own = options.share(targets.clone(), ONE_CLIENT, &run)?;
    let verifies = own.targets[0].access.tls.mode == TlsMode::VerifyFull;
    let is_program = !options.client.program.is_empty();
    if !(is_direct
        || verifies
        || options.client.chooses
        || has_names && is_program
        || options.is_by_url())
    {
        for (node, target) in nodes.iter().zip(&mut targets) {
            let relay = Relay::open(SocketAddr::new(node.address, target.port)).await;
            let relay = relay.map_err(|error| {
                crate::systems::host::wrong("open a relay", "this machine", error.to_string())
            })?;
            (target.address, target.port) = ("127.0.0.1".into(), relay.port);
            relays.push(relay);
        }
    }
    // Steps are told the real addresses, and clients those of the relays.

    let steps = Operator::new(own, Arc::default(), nodes);
    let mut closed = targets[0].clone();
    (closed.name, closed.address, closed.port) = ("closed".into(), "127.0.0.1".into(), 1);
    targets.extend((!options.client.chooses).then_some(closed));
    let shared = options.share(targets, ONE_CLIENT, &run)?;
    let clients = Operator::new(Arc::clone(&shared), Arc::default(), nodes);
    clients.begin().await?;
    let run = Run::new("probe");
    if options.deploy {
        run.occupy(nodes, &steps).await?;
    }
    let mut probe = Probe {
        nodes,
        relays,
        link: shared.open(1),
        shared: Arc::clone(&shared),
        leader: 0,
        all: Vec::new(),
    };
    let tried = probe.run(&steps).await;
    let keys = shared.left.keys().clone();
    let mut all = std::mem::take(&mut probe.all);
    if !options.deploy
        && !options
            .steps
            .finish
            .as_ref()
            .is_some_and(Step::is_by_client)
    {
        let keys = keys.into_iter().collect();
        let left = clients.delete(probe.leader, keys).await;
        if !left.is_empty() {
            let text = format!("these keys could not be deleted: {}", left.join(", "));
            all.push(Checked {
                mark: Mark::Wrong,
                text,
            });
        }
    }
    steps.end(nodes).await?;
    if options.deploy && nodes.iter().all(|node| node.is_taken) {
        run.leave(nodes).await?;
    }
    if let Some(programs) = &shared.programs {
        programs.end().await;
    }
    tried?;
    Ok(all)
}

struct Probe<'a> {
    nodes: &'a [Node],
    /// One for each node, or none.
    relays: Vec<Relay>,
    shared: Arc<Shared>,
    link: Link,
    leader: usize,
    all: Vec<Checked>,
}

impl Probe<'_> {
    fn say(&mut self, mark: Mark, text: impl Into<String>) {
        let text = text.into();
        self.all.push(Checked { mark, text });
    }

    fn judge(&mut self, is_fine: bool, fine: impl Into<String>, wrong: impl Into<String>) {
        match is_fine {
            true => self.say(Mark::Fine, fine),
            false => self.say(Mark::Wrong, wrong),
        }
    }

    async fn ask(&mut self, node: usize, f: &'static str, key: &str, value: Value) -> Answer {
        let request = Request {
            f,
            key: Some(format!("{}{key}", self.shared.names.prefix)),
            value,
            is_final: f == "read",
            ..Request::default()
        };
        self.link.ask(node, &request, TIMEOUT).await
    }

    async fn write(&mut self, node: usize, value: i64) -> Answer {
        self.ask(node, "write", "r1", Value::Int(value)).await
    }

    async fn read(&mut self, node: usize) -> Answer {
        self.ask(node, "read", "r1", Value::Nil).await
    }

    fn name(&self, node: usize) -> String {
        self.nodes[node].name.to_string()
    }

    async fn run(&mut self, operator: &Operator) -> Result<(), DbError> {
        self.steps(operator).await?;
        let described = self.shared.options.client.described();
        let lacks = |f: &str| {
            described.as_ref().is_some_and(|fs| !fs.contains(&f))
                || self
                    .shared
                    .programs
                    .iter()
                    .any(|programs| !programs.speaks(f))
        };
        if lacks("read") || lacks("write") {
            self.say(
                Mark::Open,
                "the client has no read and write, so that it was not tried",
            );
            return Ok(());
        }
        if self.values().await {
            self.who_is_asked().await;
            if !self.shared.options.client.chooses {
                self.refusals().await;
            }
            self.lost_answer().await;
        }
        Ok(())
    }

    /// Tries the steps that change nothing, and names the others.
    async fn steps(&mut self, operator: &Operator) -> Result<(), DbError> {
        let options = self.shared.options.clone();
        let nodes = self.nodes;
        on_all(nodes, async |node| operator.setup(node, nodes).await).await?;
        operator.await_ready(nodes, READY_LIMIT).await?;
        self.say(Mark::Fine, format!("all {} nodes are ready", nodes.len()));
        match (&options.steps.leads, operator.leader(nodes).await?) {
            (None, _) => self.say(Mark::Open, "no step leads: faults cannot hit the leader"),
            (Some(_), None) => self.say(Mark::Wrong, "no node says that it leads"),
            (Some(_), Some(leader)) => {
                self.leader = leader;
                let name = self.name(leader);
                self.say(Mark::Fine, format!("{name} says that it leads"));
            }
        }
        match operator.version() {
            Some(version) => self.say(Mark::Fine, format!("its version: {version}")),
            None => self.say(Mark::Open, "no step version: reports will not name it"),
        }
        match operator.processes() {
            None => self.say(
                Mark::Open,
                "no [process]: it can be neither killed nor paused",
            ),
            Some(processes) => {
                for node in nodes {
                    match processes.find(node).await {
                        Ok(process) => self.say(Mark::Fine, format!("{}: {process}", node.name)),
                        Err(error) => self.say(Mark::Wrong, format!("failed to {error}")),
                    }
                }
            }
        }
        let Steps {
            promote,
            rejoin,
            leave,
            join,
            ..
        } = &options.steps;
        let untried: Vec<&str> = [
            ("promote", promote),
            ("rejoin", rejoin),
            ("leave", leave),
            ("join", join),
        ]
        .into_iter()
        .filter_map(|(name, step): (_, &Option<Step>)| step.as_ref().map(|_| name))
        .collect();
        if !untried.is_empty() {
            self.say(
                Mark::Open,
                format!(
                    "not tried, as they change the group: {}",
                    untried.join(", ")
                ),
            );
        }
        if promote.is_some() && rejoin.is_none() {
            self.say(
                Mark::Wrong,
                "there is a step promote and no step rejoin: an old leader keeps what the others \
                 lack, and these writes will count as present",
            );
        }
        Ok(())
    }

    /// Whether what was written is read, with its type.
    async fn values(&mut self) -> bool {
        // Without a step `leads`, clients move on from a replica.
        while self.shared.options.steps.leads.is_none()
            && self.leader + 1 < self.nodes.len()
            && matches!(self.write(self.leader, 7).await, Answer::NotLeader(_))
        {
            self.leader += 1;
        }
        let (leader, name) = (self.leader, self.name(self.leader));
        let written = self.write(leader, 7).await;
        if !matches!(written, Answer::Ok(_)) {
            self.say(
                Mark::Wrong,
                format!("a write at {name}: {}", said(&written)),
            );
            return false;
        }
        let mut slow = Duration::MAX;
        let mut read = self.read(leader).await;
        for _ in 0..5 {
            let begun = Instant::now();
            read = self.read(leader).await;
            slow = slow.min(begun.elapsed());
        }
        self.judge(
            read == Answer::Ok(Value::Int(7)),
            format!("{name} holds 7 after a write of 7"),
            format!("after a write of 7 a read at {name}: {}", said(&read)),
        );
        if (SLOW..2 * SLOW).contains(&slow) {
            self.say(
                Mark::Wrong,
                format!(
                    "each answer takes {slow:.0?}: set TCP_NODELAY in the client and the server"
                ),
            );
        }
        let absent = self.ask(leader, "read", "never", Value::Nil).await;
        self.judge(
            absent == Answer::Ok(Value::Nil),
            "a key that was never written reads as null",
            format!(
                "a read of a key that was never written: {}; it must be null",
                said(&absent)
            ),
        );
        read == Answer::Ok(Value::Int(7))
    }

    /// Whether a read that names a node goes there and nowhere else.
    async fn who_is_asked(&mut self) {
        for node in 0..self.nodes.len() {
            let before: Vec<u64> = self.relays.iter().map(Relay::sent).collect();
            let begun = Instant::now();
            while self.read(node).await != Answer::Ok(Value::Int(7)) && begun.elapsed() < LAG_LIMIT
            {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            let (lag, name) = (begun.elapsed(), self.name(node));
            let asked = self.relays.iter().zip(before).enumerate();
            let asked = asked.filter(|(_, (relay, before))| relay.sent() > *before);
            let asked: Vec<usize> = asked.map(|(at, _)| at).collect();
            let names = |asked: &[usize]| match asked {
                [] => "none of the addresses that it was given".to_owned(),
                some => some
                    .iter()
                    .map(|at| self.name(*at))
                    .collect::<Vec<_>>()
                    .join(" and "),
            };
            let wrong = format!(
                "a read that names {name} goes to {}: final reads would ask the wrong node",
                names(&asked)
            );

            let seen = match lag < LAG_LIMIT {
                true => format!("sees the write after {lag:.0?}"),
                false => format!("does not see the write within {LAG_LIMIT:?}"),
            };
            if self.relays.is_empty() {
                self.say(
                    if lag < LAG_LIMIT {
                        Mark::Fine
                    } else {
                        Mark::Open
                    },
                    format!("a read that names {name} {seen}"),
                );
                continue;
            }
            self.judge(
                asked == [node],
                format!("a read that names {name} goes to {name}, and {seen}"),
                wrong,
            );
        }
    }

    /// What the client makes of a refusal.
    async fn refusals(&mut self) {
        let closed = self.nodes.len();
        let answer = self.write(closed, 8).await;
        self.judge(
            matches!(answer, Answer::Fail(_) | Answer::NotLeader(_)),
            "a write to a port where nothing listens fails",
            format!(
                "a write to a port where nothing listens: {}; it must be fail",
                said(&answer)
            ),
        );
        let follower = (0..self.nodes.len()).find(|node| *node != self.leader);
        let Some(follower) = follower.filter(|_| self.shared.options.steps.leads.is_some()) else {
            return;
        };
        let answer = self.write(follower, 9).await;
        tokio::time::sleep(Duration::from_millis(300)).await;
        let mut holders = Vec::new();
        for node in 0..self.nodes.len() {
            if self.read(node).await == Answer::Ok(Value::Int(9)) {
                holders.push(self.name(node));
            }
        }
        let claims_failure = matches!(answer, Answer::Fail(_) | Answer::NotLeader(_));
        let (said, holders) = (said(&answer), holders.join(", "));
        self.judge(
            !claims_failure || holders.is_empty(),
            format!("a write at {}, which follows: {said}", self.name(follower)),
            format!("a write at a follower: {said}, and yet {holders} hold the value; say info"),
        );
    }

    /// What the client makes of a write that arrived and whose answer was lost.
    async fn lost_answer(&mut self) {
        let leader = self.leader;
        for value in 0..WARM_UP {
            self.write(leader, 10 + value).await;
        }
        if self.relays.is_empty() {
            self.say(
                Mark::Open,
                "on a direct connection no answer can be held back: retries are not found",
            );
            return;
        }
        let opened = self.relays[leader].opened();
        self.relays[leader].hold_answers();
        let lost = Value::Int(99);
        let request = Request {
            f: "write",
            key: Some(format!("{}r1", self.shared.names.prefix)),
            value: lost.clone(),
            is_final: false,
            ..Request::default()
        };
        let relay = &self.relays[leader];
        let cut = async {
            tokio::time::sleep(Duration::from_millis(300)).await;
            relay.cut();
        };
        let (answer, ()) = tokio::join!(self.link.ask(leader, &request, TIMEOUT), cut);
        let again = relay.opened() > opened;
        // The link may have ended with the connection.
        self.link = self.shared.open(2);
        tokio::time::sleep(Duration::from_millis(200)).await;
        let arrived = self.read(leader).await == Answer::Ok(lost);
        let name = self.name(leader);
        let text = format!(
            "a write arrived and its answer was lost: the client says {}",
            said(&answer)
        );
        match answer {
            Answer::Ok(_) if again => self.say(
                Mark::Wrong,
                format!("{text}, and connected again for it: it retries; turn that off"),
            ),
            Answer::Ok(_) => self.say(Mark::Wrong, format!("{text}, though no answer reached it")),
            Answer::Fail(_) | Answer::NotLeader(_) if arrived => {
                self.say(
                    Mark::Wrong,
                    format!("{text}, and {name} holds the value; say info"),
                );
            }
            Answer::Fail(_) | Answer::NotLeader(_) => self.say(
                Mark::Open,
                format!(
                    "{text}, and {name} does not hold the value: whether that is right is not known"
                ),
            ),
            Answer::Unknown(_) => self.say(Mark::Fine, text),
            Answer::Nonsense(_) => self.say(Mark::Wrong, text),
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
