//! Clients of a system of the user's own: a program answers for them, or requests that the file
//! describes.

pub(super) mod abandon;
mod capabilities;
pub(crate) mod describe;
pub(crate) mod exchange;
pub(crate) mod http;
pub(super) mod large;
pub(crate) mod left;
pub(crate) mod program;
pub(crate) mod redis;
pub(super) mod refused;
pub(crate) mod request;
mod resp;
mod scratch;
mod servers;
pub(crate) mod sql;
pub(crate) mod statements;
pub(crate) mod template;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Duration;

use checkers::history::Value;
use workloads::generator::Invocation;

use crate::hosts::{Chosen, held};
use crate::secrets::scrub;
use crate::systems::client::{AnyClient, Client, Connect, NoAnswer, Outcome, Reply};
use crate::systems::clients::left::Left;
use crate::systems::clients::program::{Programs, Seat};
use crate::systems::clients::request::{Names, Request};
use crate::systems::clients::template::Target;
use crate::systems::description::SystemFile;
use crate::systems::description::own::BATCH;
use crate::systems::description::roles::Role;
use crate::systems::error::{ErrorKind, OpError};
use crate::systems::http::https;
use crate::systems::notebook::Response;
use crate::systems::operator::inspector::Inspector;
use crate::systems::regions::travel;
use crate::systems::routing::{Directory, RouteFeedback, Router, Routing};
use crate::systems::workload::Properties;

/// Stands for the node of a final read that any node may have served.
pub(crate) const ANY_NODE: &str = "cluster";

/// What came of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    /// It happened.
    Ok(Value),
    /// It did not happen, and never will.
    Fail(OpError),
    /// The same, because the node does not lead, but perhaps the one that is named.
    NotLeader(Option<String>),
    /// Its outcome is unknown.
    Unknown(OpError),
    /// The client is broken: the run proves nothing.
    Nonsense(String),
}

impl Answer {
    pub(super) fn none(why: NoAnswer) -> Self {
        match why {
            NoAnswer::NotSent(reason) => Self::Fail(OpError::parse(reason)),
            NoAnswer::TimedOut => Self::Unknown(ErrorKind::TimedOut.into()),
            NoAnswer::Lost(reason) => Self::Unknown(OpError::parse(reason)),
        }
    }

    pub(super) fn of_json(value: serde_json::Value) -> Self {
        match serde_json::from_value(value) {
            Ok(value) => Self::Ok(value),
            Err(error) => Self::Nonsense(error.to_string()),
        }
    }
}

/// What all clients of a run share.
pub(super) struct Shared {
    pub(super) options: SystemFile,
    /// Those of the file, complete.
    pub(super) roles: Vec<Role>,
    /// All nodes. Those with the data come first.
    pub(super) nodes: Vec<Target>,
    /// What clients ask: the nodes with the data, and then the proxies.
    pub(super) targets: Vec<Target>,
    /// The number of data nodes.
    pub(super) data: usize,
    pub(super) names: Names,
    /// The options that are others on some nodes, by their names.
    pub(super) changed: Mutex<BTreeMap<Arc<str>, Chosen>>,
    /// None where the file describes the requests.
    pub(super) programs: Option<Arc<Programs>>,
    /// The client program of the shipped database that the file extends. It runs only if it must take that database's steps.
    pub(super) of_base: Option<Arc<Programs>>,
    /// Those that have taken steps, and are free for the next one.
    pub(super) seats: Mutex<Vec<Seat>>,
    /// The same for each further workload, since a client may depend on the one that it was told of.
    pub(super) beside: OnceLock<Vec<Arc<Self>>>,
    /// See [`Self::describer`].
    pub(super) of_database: OnceLock<Option<Arc<Self>>>,
    /// The keys that may be there because of this run.
    pub(super) left: Left,
    /// By node: its last count of evicted keys, and how far that has risen during the run.
    pub(super) evictions: Mutex<BTreeMap<String, (u64, u64)>>,
    pub(super) has_dequeued: Arc<AtomicBool>,
    pub(super) servers: Mutex<servers::Servers>,
    /// It runs the batches of a load generator.
    pub(super) inspector: OnceLock<Weak<Inspector>>,
    /// Why the run must end, if it must.
    pub(super) trouble: Arc<OnceLock<String>>,
}

impl Shared {
    pub(super) fn others(&self) -> impl Iterator<Item = &Arc<Self>> {
        self.beside.get().into_iter().flatten()
    }

    /// Those of all workloads, the main one first.
    pub(super) fn all_programs(&self) -> Vec<&Arc<Programs>> {
        self.programs
            .iter()
            .chain(self.others().flat_map(|other| &other.programs))
            .collect()
    }

    pub(super) fn note_evictions(&self, node: &str, count: u64) {
        let mut all = held(&self.evictions);
        let (last, risen) = all.entry(node.to_owned()).or_insert((count, 0));
        *risen += count.saturating_sub(std::mem::replace(last, count));
    }

    /// The target of a proxy, if clients go through one. The numbers go round.
    pub(super) fn proxy(&self, number: usize) -> Option<usize> {
        Some(self.data + number.checked_rem(self.targets.len() - self.data)?)
    }

    /// Whether the client has a final read for `f` that returns a node's own state.
    pub(in crate::systems) fn reads_locally(&self, f: &str) -> bool {
        let client = &self.options.client;
        if let Some(programs) = &self.programs {
            return client.chooses || programs.reads_locally(f);
        }
        f == "read" && client.capabilities().has_local_read
    }

    /// A client that is connected to nothing yet.
    pub(super) fn open(self: &Arc<Self>, process: u32) -> Link {
        let way = match (&self.programs, &self.options.client) {
            (Some(programs), _) => Way::Program(Seat::new(Arc::clone(programs), process)),
            (None, client) if client.sql.is_some() => {
                Way::Sql(self.targets.iter().map(|_| None).collect())
            }
            (None, client) if client.redis.is_some() => Way::Redis(
                self.targets
                    .iter()
                    .map(|_| redis::Link::default())
                    .collect(),
            ),
            (None, client) if client.http.is_none() => Way::None,
            (None, _) => Way::Http(Box::new(exchange::Session {
                client: https(&self.targets[0].access.tls)
                    .build()
                    .expect("no setting of it can fail"),
                last: None,
                owed: None,
                has_dequeued: Arc::clone(&self.has_dequeued),
            })),
        };
        Link {
            shared: Arc::clone(self),
            way,
            known: BTreeSet::new(),
            session: None,
        }
    }
}

/// The connections of one client.
pub(super) struct Link {
    shared: Arc<Shared>,
    way: Way,
    /// The keys that [`Shared::left`] has from this client.
    known: BTreeSet<String>,
    session: Option<servers::Session>,
}

enum Way {
    /// The file has only a load generator.
    None,
    Program(Seat),
    Http(Box<exchange::Session>),
    Sql(Vec<Option<sql::Link>>),
    Redis(Vec<redis::Link>),
}

impl Link {
    async fn send(&mut self, node: usize, request: &Request, timeout: Duration) -> Answer {
        if request.f == BATCH
            && let Some(inspector) = self.shared.inspector.get().and_then(Weak::upgrade)
        {
            return match inspector.batch(node, timeout).await {
                Ok(()) => Answer::Ok(Value::Nil),
                Err(why) => Answer::Unknown(OpError::other(why)),
            };
        }
        if let Err(error) = self.note(request) {
            return Answer::Fail(OpError::other(format!("cannot record its key: {error}")));
        }
        let Shared {
            options, targets, ..
        } = &*self.shared;
        let (client, target) = (&options.client, &targets[node]);
        let mut answer = match (&mut self.way, &client.http, &client.sql, &client.redis) {
            (Way::Program(seat), ..) => {
                let named = !client.chooses || request.is_final;
                match seat
                    .ask(named.then_some(&*target.name), request, timeout)
                    .await
                {
                    // Copies of earlier libraries pass that result on.
                    Answer::Ok(Value::Bool(false)) if matches!(request.f, "cas" | "create") => {
                        Answer::Fail(OpError::parse(ErrorKind::Mismatch.to_string()))
                    }
                    answer => answer,
                }
            }
            (Way::Http(http), Some(described), ..) => {
                described.ask(http, target, request, timeout).await
            }
            (Way::Sql(links), _, Some(described), _) => {
                described
                    .ask(&mut links[node], target, request, timeout)
                    .await
            }
            (Way::Redis(links), _, _, Some(described)) => {
                described
                    .ask(&mut links[node], target, request, timeout)
                    .await
            }
            (Way::None, ..) => Answer::Fail(ErrorKind::Undescribed.with(request.f)),
            _ => unreachable!("the way is that of the options"),
        };
        if let Answer::Fail(OpError { text: why, .. })
        | Answer::Unknown(OpError { text: why, .. })
        | Answer::Nonsense(why) = &mut answer
        {
            *why = scrub(why);
        }
        match answer {
            Answer::Fail(why)
                if !(request.only_reads()
                    || request.is_step()
                    || self.shared.options.may_fail(request.f, &why.text)) =>
            {
                Answer::Unknown(ErrorKind::Undeclared.with(why))
            }
            answer => answer,
        }
    }

    /// Its last exchange, if it speaks HTTP and had a response.
    pub(super) fn exchange(&self) -> Option<&exchange::Exchange> {
        match &self.way {
            Way::Http(session) => session.last.as_ref(),
            _ => None,
        }
    }

    fn raw_response(&self) -> Option<String> {
        match &self.way {
            Way::Program(seat) => seat.raw.as_ref().map(exchange::kept),
            _ => self.exchange().map(exchange::Exchange::response),
        }
    }

    /// The node that got the last request to this one, after redirections; none if it is not of the cluster.
    pub(super) fn reached(&self, node: usize) -> Option<usize> {
        let Way::Redis(links) = &self.way else {
            return Some(node);
        };
        let Some((host, port)) = &links[node].redirected else {
            return Some(node);
        };
        let mut targets = self.shared.targets[..self.shared.data].iter();
        targets.position(|target| {
            target.port == *port && [&target.ip, &target.address].contains(&host)
        })
    }

    fn note(&mut self, request: &Request) -> std::io::Result<()> {
        for key in request.keys().into_iter().filter(|_| !request.is_step()) {
            if !self.known.contains(key) {
                self.shared.left.add(key)?;
                self.known.insert(key.to_owned());
            }
        }
        Ok(())
    }
}

/// Opens clients.
pub(super) struct Clients {
    pub(super) shared: Arc<Shared>,
    pub(super) routing: Routing,
    pub(super) abandoner: Arc<abandon::Abandoner>,
    /// Who leads, as the operator knows it.
    pub(super) directory: Arc<Directory>,
}

impl Connect for Clients {
    type Client = AnyClient;

    fn open(&self, worker: usize, process: u32) -> AnyClient {
        AnyClient::new(OwnClient {
            router: self.routing.open(worker, process),
            link: self.shared.open(process),
            main: Arc::clone(&self.shared),
            directory: Arc::clone(&self.directory),
            tokens: BTreeMap::new(),
            proxy: worker,
            abandoner: Arc::clone(&self.abandoner),
            process,
        })
    }

    fn trouble(&self) -> Option<&str> {
        [&self.shared]
            .into_iter()
            .chain(self.shared.others())
            .find_map(|shared| shared.trouble.get())
            .map(String::as_str)
    }

    fn reads_locally(&self, f: &str) -> bool {
        self.shared.reads_locally(f)
    }

    fn reads_many(&self) -> bool {
        self.shared
            .programs
            .as_ref()
            .is_some_and(|all| all.reads_many())
    }
}

/// A client process.
pub(super) struct OwnClient {
    process: u32,
    router: Router,
    abandoner: Arc<abandon::Abandoner>,
    main: Arc<Shared>,
    link: Link,
    directory: Arc<Directory>,
    /// Of the locks that it holds, by key.
    tokens: BTreeMap<Option<String>, i64>,
    /// Which of the proxies it uses.
    proxy: usize,
}

impl Client for OwnClient {
    async fn invoke(&mut self, op: &Invocation, timeout: Duration) -> Reply {
        let owner = self
            .main
            .others()
            .find(|other| Properties::of(other.names.workload).owns(op.f.as_str(), op.key.as_ref()))
            .unwrap_or(&self.main);
        if !Arc::ptr_eq(owner, &self.link.shared) {
            self.link = owner.open(self.process);
        }
        let mut request = match self.link.shared.names.request(op) {
            Ok(request) => request,
            Err(reason) => return Reply::not_sent(op, reason),
        };
        let shard = self
            .directory
            .shards
            .of_operation(op.key.as_ref(), &op.value)
            .unwrap_or_default();
        self.router.enter(shard);
        let proxy = self
            .link
            .shared
            .proxy(self.proxy)
            .filter(|_| op.node.is_none());
        request.must_lead = proxy.is_none() && self.router.must_lead(op.node.as_ref());
        if request.f == "release" {
            request.token = self.tokens.remove(&request.key);
        }
        let only_reads = request.only_reads();
        // Who would guard something with a lock asks one node for all of it.
        let of_lock = matches!(request.f, "acquire" | "release" | "guarded-write");
        let anywhere = only_reads
            || self.link.shared.options.client.forwards
            || of_lock && self.link.shared.options.equals;
        let mut node = self.router.choose(op.node.as_ref(), anywhere);
        if !only_reads {
            node = self.router.divert_write(node);
        }
        let (waiting, target) = (self.router.waits_at(node), proxy.unwrap_or(node));
        // Only the proxy or the driver knows where its requests go.
        let way = match proxy.is_some() || self.link.shared.options.client.chooses {
            true => Duration::ZERO,
            false => self.router.way(op.node.as_ref(), node),
        };
        let timeout = timeout.saturating_sub(way * 2);
        request.clock_ms = self.directory.clock_ms(&self.router.name(node));
        travel(way).await;
        let percent = self.directory.abandon_percent.get();
        let answer = match self
            .abandoner
            .ask(percent, &self.link.shared, target, &request, timeout)
            .await
        {
            Some(answer) => answer,
            None => self.link.ask(target, &request, timeout).await,
        };
        travel(way).await;
        drop(waiting);
        let shared = &self.link.shared;
        let (raw, chooses) = (self.link.raw_response(), shared.options.client.chooses);
        if !chooses || raw.is_some() {
            let asked = shared.targets[proxy.unwrap_or(node)].name.as_str();
            let response = Response {
                node: if chooses && !request.is_final {
                    ANY_NODE
                } else {
                    asked
                }
                .into(),
                raw,
            };
            self.directory
                .notebook
                .receive(self.process, op.key.clone(), response);
        }
        // Only a leader compares; after any other error another node may be the one that leads.
        let served = match &answer {
            Answer::Ok(_) => true,
            Answer::Fail(reason) => reason.kind.is_conflict(),
            Answer::Unknown(reason) => reason.kind == ErrorKind::Abandoned,
            Answer::NotLeader(_) | Answer::Nonsense(_) => false,
        };
        // Where a step says who leads, no other node is tried. Without one a client moves on only
        // if it is refused: what a follower answers to reads counts against the system.
        self.proxy += usize::from(!served);
        let leader = self
            .directory
            .last_of(shard)
            .map(|(_, leader)| self.router.name(leader));
        let leader = leader.filter(|_| shared.options.steps.leads.is_some());
        let feedback = match (&answer, &leader) {
            _ if served => RouteFeedback::Served,
            (Answer::NotLeader(Some(named)), _) => RouteFeedback::NotLeader(Some(named)),
            // Any other node can answer, too.
            _ if shared.options.equals => RouteFeedback::NotLeader(None),
            (_, Some(leader)) if *leader == self.router.name(node) => RouteFeedback::Served,
            (Answer::Unknown(_), None) if !self.router.may_leave(node) => RouteFeedback::Served,
            (_, leader) => RouteFeedback::NotLeader(leader.as_deref()),
        };
        self.router.feedback(node, feedback);
        let outcome = match answer {
            Answer::Ok(value) => match shared.names.result(op, &request, value.clone()) {
                Ok(result) => {
                    if request.f == "acquire" {
                        let token = result.get("token").unwrap_or(&result).as_int();
                        self.tokens.extend(token.map(|token| (request.key, token)));
                    }
                    Outcome::Ok(result)
                }
                Err(must_be) => {
                    let trouble = format!(
                        "the client answered {} to {}; it must be {must_be}",
                        excerpt(&value),
                        request.f
                    );
                    Outcome::Info(shared.trouble.get_or_init(|| trouble).clone())
                }
            },
            Answer::Fail(reason) => Outcome::Fail(reason.text),
            Answer::NotLeader(_) => Outcome::Fail(ErrorKind::NotLeader.to_string()),
            Answer::Unknown(reason) => Outcome::unknown(reason.text, only_reads),
            Answer::Nonsense(reason) => {
                let trouble = format!("the answer to {} is not understood: {reason}", request.f);
                Outcome::Info(shared.trouble.get_or_init(|| trouble).clone())
            }
        };
        let is_chosen_here = !shared.options.client.chooses || request.is_final;
        let has_failed = !matches!(outcome, Outcome::Ok(_));
        let node = match self.link.reached(node) {
            _ if shared.options.client.forwards
                || proxy.is_some()
                || request.is_final && has_failed =>
            {
                op.node.clone()
            }
            Some(node) => is_chosen_here.then(|| self.router.name(node)),
            None => request.is_final.then(|| ANY_NODE.into()),
        };
        Reply { outcome, node }
    }
}

/// A response for a message. Of a long list it shows the first element that is no integer.
fn excerpt(value: &Value) -> String {
    let long = value.as_list().filter(|items| items.len() > 10);
    let mixed = long.filter(|items| items.iter().any(|item| item.as_int().is_some()));
    match mixed.and_then(|items| items.iter().find(|item| item.as_int().is_none())) {
        Some(odd) => scrub(&format!("[… {odd} …]")),
        None => scrub(&value.to_string()).chars().take(200).collect(),
    }
}
