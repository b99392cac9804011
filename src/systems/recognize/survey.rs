//! Looks at containers until it is clear what each is for. A server counts as what it answers on its ports.

mod groups;
mod surveyed;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

pub(super) use self::surveyed::Surveyed;
use super::{COORDINATOR, JOB, Part};
use crate::databases::{self, Database};
use crate::hosts::Node;
use crate::hosts::docker::engine::Inspected;
use crate::hosts::docker::waiting::Waiting;
use crate::hosts::remote::{ask_all, on_all};
use crate::hosts::sockets::{self, State};
use crate::systems::description::roles::OTHER;
use crate::systems::description::{Failover, SystemFile};

const POLL: Duration = Duration::from_millis(400);
const RESPONSE: Duration = Duration::from_millis(400);
/// How long nothing must change before a container counts as what it is now: one that listens, one that may be
/// starting, and one that should become a node.
const QUIET: [Duration; 3] = [
    Duration::from_secs(3),
    Duration::from_secs(20),
    Duration::from_secs(60),
];
/// How long the init scripts of a database may take.
const START_LIMIT: Duration = Duration::from_secs(300);
/// Programs that only wait for a server.
const WRAPPERS: [&str; 5] = ["sh", "bash", "docker-init", "tini", "dumb-init"];
/// Programs that pass a database's protocol on. Not every protocol shows that.
const PROXIES: [&str; 9] = [
    "proxy",
    "pgbouncer",
    "pgpool",
    "pgcat",
    "nginx",
    "envoy",
    "traefik",
    "maxscale",
    "router",
];

/// What the system file says.
#[derive(Clone, serde::Serialize, serde::Deserialize)]
pub(super) struct Wanted {
    /// For each container.
    pub given: Vec<Option<Part>>,
    /// The role that holds the data.
    pub data: String,
    /// The port of its own client, if it has one.
    pub port: Option<u16>,
    /// Whether the containers have just been started.
    pub is_starting: bool,
}

/// What is known of one container.
struct Seen<'a> {
    node: &'a Node,
    container: Surveyed<'a>,
    state: Inspected,
    listens: BTreeSet<u16>,
    /// The peers of the connections that it has opened.
    calls: Vec<SocketAddr>,
    /// The database that answers on a port, and a relay to it.
    answers: BTreeMap<u16, (&'static Database, SocketAddr)>,
}

/// The best reading so far.
#[derive(Default)]
struct Reading {
    parts: Vec<Part>,
    /// Why it is ruled out permanently.
    obstacle: Option<String>,
    /// For how long it must stay the same.
    patience: Duration,
    /// The containers that may still get another part.
    unsettled: Vec<String>,
    /// The database that holds the data.
    database: Option<&'static str>,
}

pub(super) struct Survey<'a> {
    seen: Vec<Seen<'a>>,
    wanted: Wanted,
    /// The clients that have got in, by database.
    clients: BTreeMap<&'static str, SystemFile>,
}

impl Seen<'_> {
    async fn look(&self) -> Result<(BTreeSet<u16>, Vec<SocketAddr>), String> {
        let all = self
            .container
            .sockets()
            .await
            .map_err(|why| format!("{} cannot be observed: {why}", self.node.name))?;
        let open = all
            .iter()
            .filter(|socket| socket.state == State::Listening && !socket.local.ip().is_loopback());
        Ok((
            open.map(|socket| socket.local.port()).collect(),
            sockets::outgoing(&all).collect(),
        ))
    }

    /// The image's name only decides which greeting comes first.
    async fn greet(&self, port: u16) -> Option<(u16, (&'static Database, SocketAddr))> {
        let mut all = Vec::from_iter(
            databases::all()
                .iter()
                .filter_map(|database| Some((database, database.container.greeting.as_ref()?))),
        );
        all.sort_by_key(|(database, _)| {
            (
                !database.ports.contains(&port),
                !self.state.config.image.contains(database.name),
            )
        });
        for (database, greeting) in all {
            let response = self.container.exchange(port, &greeting.bytes()).await?;
            if greeting
                .response
                .0
                .is_match(&String::from_utf8_lossy(&response))
            {
                return Some((port, (database, self.container.endpoint(port).await?)));
            }
        }
        None
    }

    fn speaks(&self, database: &Database) -> impl Iterator<Item = (u16, SocketAddr)> {
        let own = self
            .answers
            .iter()
            .filter(move |(_, (other, _))| other.name == database.name);
        own.map(|(port, (_, relay))| (*port, *relay))
    }

    /// Whether it looks like a database that does not serve yet. The usual images open no port until their init scripts end,
    /// or at first only those for their peers.
    fn is_starting(&self) -> bool {
        let (config, command) = (&self.state.config, self.state.command());
        let is_late = |port: &u16| {
            config.exposed_ports.contains_key(&format!("{port}/tcp"))
                && !self.listens.contains(port)
        };
        let is_named = |name: &String| {
            config.image.contains(name)
                || command.contains(&format!("exec {name}"))
                || command.split(' ').take(2).any(|word| word.contains(name))
        };
        let is_it = |database: &Database| {
            database.ports.first().is_some_and(is_late)
                || self.listens.is_empty() && database.url.schemes.iter().any(is_named)
        };
        self.answers.is_empty() && !self.state.is_done() && databases::all().iter().any(is_it)
    }

    fn has_proxy_name(&self) -> bool {
        let words = format!("{} {}", self.state.config.image, self.state.command());
        let program = words
            .split_whitespace()
            .take(4)
            .filter_map(|word| word.rsplit('/').next());
        program
            .into_iter()
            .any(|word| !word.starts_with('-') && PROXIES.iter().any(|name| word.contains(name)))
    }

    fn has(&self, address: &str) -> bool {
        self.container.names().iter().any(|name| name == address)
    }
}

impl<'a> Survey<'a> {
    pub(super) fn new(all: Vec<(&'a Node, Surveyed<'a>)>, wanted: Wanted) -> Self {
        let seen = all.into_iter().map(|(node, container)| Seen {
            node,
            container,
            state: Inspected::default(),
            listens: BTreeSet::new(),
            calls: Vec::new(),
            answers: BTreeMap::new(),
        });
        Self {
            seen: seen.collect(),
            wanted,
            clients: BTreeMap::new(),
        }
    }

    /// The part of each container, and the system of a shipped database if one was recognized.
    pub(super) async fn finish(mut self) -> Result<(Vec<Part>, Option<SystemFile>), String> {
        let (begun, mut since, mut last) = (Instant::now(), Instant::now(), Vec::new());
        let mut waiting = Waiting::new();
        loop {
            self.look().await?;
            let mut reading = self
                .by_databases()
                .await?
                .unwrap_or_else(|| self.by_ports());
            let starting = Vec::from_iter(
                self.seen
                    .iter()
                    .filter(|seen| seen.is_starting())
                    .map(|seen| &*seen.node.name),
            )
            .join(", ");
            let is_open = reading.obstacle.is_some()
                || reading.database.is_none() && self.wanted.port.is_none();
            // An attached project may just have been started, too.
            reading.patience = match (self.wanted.is_starting, is_open) {
                (true, true) if !starting.is_empty() => START_LIMIT,
                (true, _) => reading.patience,
                (false, true) => QUIET[1],
                (false, false) => reading.patience.min(QUIET[0]),
            };
            let now = Vec::from_iter(
                reading
                    .parts
                    .iter()
                    .cloned()
                    .zip(self.seen.iter().map(|seen| seen.listens.clone())),
            );
            if std::mem::replace(&mut last, now) != last {
                since = Instant::now();
            }
            if since.elapsed() >= reading.patience || begun.elapsed() > START_LIMIT {
                if let Some(why) = reading.obstacle {
                    return Err(why);
                }
                let mut shipped = reading.database.and_then(|name| self.clients.remove(name));
                if let Some(shipped) = &mut shipped {
                    shipped.promises.failover = self
                        .has_fixed_primary(&reading)
                        .await
                        .then_some(Failover::Manual);
                }
                return Ok((reading.parts, shipped));
            }
            waiting.because(|| match reading.unsettled.join(", ") {
                _ if !starting.is_empty() => Some(format!("no database listens yet on {starting}")),
                _ if reading.obstacle.is_some() => reading.obstacle,
                none if none.is_empty() => None,
                names => Some(format!("{names} may still be starting")),
            });
            tokio::time::sleep(POLL).await;
        }
    }

    /// Whether nothing runs that could promote a replica. Any other service or program might.
    async fn has_fixed_primary(&self, reading: &Reading) -> bool {
        let database = databases::all()
            .iter()
            .find(|one| Some(one.name) == reading.database);
        let Some(program) = database.and_then(|one| one.container.never_fails_over.as_ref()) else {
            return false;
        };
        let is_alone = async |(seen, part): &(&Seen<'_>, &Part)| {
            // The server itself runs other programs for a moment, such as its archive command.
            for _ in 0..5 {
                let all = seen.container.programs().await;
                if all.contains(program)
                    && all
                        .iter()
                        .all(|one| one == program || WRAPPERS.contains(&&**one))
                {
                    return part.role == self.wanted.data;
                }
                tokio::time::sleep(POLL / 4).await;
            }
            false
        };
        let services = self
            .seen
            .iter()
            .zip(&reading.parts)
            .filter(|(_, part)| part.role != JOB);
        self.wanted.is_starting
            && !ask_all(&Vec::from_iter(services), is_alone)
                .await
                .contains(&false)
    }

    async fn look(&mut self) -> Result<(), String> {
        let states = on_all(&self.seen, |seen| {
            seen.container.state(self.wanted.is_starting)
        })
        .await?;
        let sockets = on_all(&self.seen, Seen::look).await?;
        for ((seen, state), (listens, calls)) in self.seen.iter_mut().zip(states).zip(sockets) {
            (seen.state, seen.listens, seen.calls) = (state, listens, calls);
        }
        let ports = self.seen.iter().enumerate().flat_map(|(at, seen)| {
            seen.listens
                .iter()
                .filter(|port| !seen.answers.contains_key(port))
                .map(move |port| (at, *port))
        });
        let ports = Vec::from_iter(ports.filter(|_| self.wanted.port.is_none()));
        let answers = ask_all(&ports, |(at, port)| self.seen[*at].greet(*port)).await;
        for ((at, _), answer) in ports.into_iter().zip(answers) {
            self.seen[at].answers.extend(answer);
        }
        Ok(())
    }

    fn is_given_data(&self, at: usize) -> bool {
        self.wanted.given[at]
            .as_ref()
            .is_some_and(|part| part.role == self.wanted.data)
    }

    /// Whether the file leaves it open or says that a container holds data.
    fn may_hold_data(&self, at: usize) -> bool {
        let are_named = (0..self.seen.len()).any(|at| self.is_given_data(at));
        self.is_given_data(at) || !are_named && self.wanted.given[at].is_none()
    }

    /// Without a shipped database, the data is where the client's port is open, or else the commonest one.
    fn by_ports(&self) -> Reading {
        let open = |port: u16| {
            (0..self.seen.len())
                .filter(|at| self.may_hold_data(*at) && self.seen[*at].listens.contains(&port))
                .count()
        };
        let commonest = self
            .seen
            .iter()
            .flat_map(|seen| &seen.listens)
            .copied()
            .max_by_key(|port| (open(*port), std::cmp::Reverse(*port)));
        let port = self
            .wanted
            .port
            .filter(|port| *port != 0)
            .or(commonest)
            .unwrap_or_default();
        let holds = |at: usize| self.may_hold_data(at) && self.seen[at].listens.contains(&port);
        let found =
            (0..self.seen.len()).map(|at| holds(at).then(|| Part::new(&self.wanted.data, port)));
        let mut reading = self.complete(&Vec::from_iter(found));
        if self.wanted.port.is_none() {
            reading.patience = reading.patience.max(QUIET[1]);
        }
        if open(port) < 2 {
            reading.patience = reading.patience.max(QUIET[1]);
            reading.obstacle = Some(match self.wanted.port {
                Some(_) => format!("fewer than two containers listen on port {port}; correct port"),
                None => "no two containers listen on the same port, so nothing is replicated; add the replicas as services".to_owned(),
            });
        }
        reading
    }

    /// Adds the containers that have no part yet.
    fn complete(&self, found: &[Option<Part>]) -> Reading {
        let holders = found.iter().zip(&self.seen).filter(|(part, _)| {
            part.as_ref()
                .is_some_and(|part| part.role == self.wanted.data)
        });
        let holders = Vec::from_iter(holders.map(|(_, seen)| seen));
        let mut reading = Reading::default();
        for ((seen, found), given) in self.seen.iter().zip(found).zip(&self.wanted.given) {
            let called = holders
                .iter()
                .flat_map(|holder| &holder.calls)
                .find(|peer| seen.has(&peer.ip().to_string()));
            let coordinates = seen
                .answers
                .iter()
                .find(|(_, (database, _))| database.container.coordinates)
                .map(|(port, _)| *port);
            let is_like_holder = holders.iter().any(|holder| {
                let has_its_image = holder.state.config.image == seen.state.config.image;
                has_its_image
                    && (holder.state.command() == seen.state.command()
                        || seen.listens.is_subset(&holder.listens))
            });
            let (mut part, patience) = match (given, found) {
                (Some(given), None) if given.role == self.wanted.data => {
                    reading.obstacle = Some(format!(
                        "the service {} does not serve as the others with the data do{}",
                        seen.node.name,
                        seen.container.last_words()
                    ));
                    (Part::new(OTHER, 0), QUIET[2])
                }
                (Some(given), _) if given.role == JOB || given.port != 0 => {
                    (given.clone(), Duration::ZERO)
                }
                (Some(given), found) => (
                    Part::new(&given.role, found.as_ref().map_or(0, |part| part.port)),
                    Duration::ZERO,
                ),
                _ if seen.state.is_done() => (Part::new(JOB, 0), Duration::ZERO),
                (_, Some(part)) if part.role != OTHER => (part.clone(), Duration::ZERO),
                _ if coordinates.is_some() => (
                    Part::new(COORDINATOR, coordinates.unwrap_or_default()),
                    Duration::ZERO,
                ),
                (_, Some(part)) if part.untested.is_some() => (part.clone(), QUIET[1]),
                _ if is_like_holder => (Part::new(OTHER, 0), QUIET[2]),
                _ if called.is_some() => (
                    Part::new(COORDINATOR, called.map_or(0, SocketAddr::port)),
                    QUIET[0],
                ),
                _ if seen.listens.is_empty() || seen.has_proxy_name() => {
                    (Part::new(OTHER, 0), QUIET[1])
                }
                _ => (Part::new(OTHER, 0), QUIET[0]),
            };
            if part.role == OTHER && found.is_none() && !seen.has_proxy_name() {
                part.untested = seen
                    .answers
                    .values()
                    .next()
                    .map(|(database, _)| database.title().to_owned());
            }
            reading
                .unsettled
                .extend((patience > QUIET[0]).then(|| seen.node.name.to_string()));
            reading.parts.push(part);
            reading.patience = reading.patience.max(patience);
        }
        reading
    }
}
