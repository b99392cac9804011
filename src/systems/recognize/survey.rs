//! Looks at containers until it is clear what each is for. A server counts as what it answers on its ports.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use super::{COORDINATOR, JOB, PROXY, Part, login};
use crate::databases::{self, Database};
use crate::hosts::Node;
use crate::hosts::docker::engine::{self, Inspected};
use crate::hosts::docker::{Container, project};
use crate::hosts::remote::{ask_all, on_all};
use crate::hosts::sockets::{self, State};
use crate::systems::clients::describe::Description;
use crate::systems::description::roles::OTHER;
use crate::systems::description::{Step, SystemFile};

const POLL: Duration = Duration::from_millis(400);
const RESPONSE: Duration = Duration::from_millis(400);
/// How long nothing must change before a container counts as what it is now: one that listens, one that may be
/// starting, and one that should become a node.
const QUIET: [Duration; 3] = [
    Duration::from_secs(3),
    Duration::from_secs(20),
    Duration::from_secs(60),
];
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
pub(super) struct Wanted<'a> {
    /// For each container.
    pub given: Vec<Option<Part>>,
    /// The role that holds the data.
    pub data: &'a str,
    /// The port of its own client, if it has one.
    pub port: Option<u16>,
    /// Whether the containers have just been started.
    pub is_starting: bool,
}

/// What is known of one container.
struct Seen<'a> {
    node: &'a Node,
    container: &'a Container,
    state: Inspected,
    listens: BTreeSet<u16>,
    /// The peers of the connections that it has opened.
    calls: Vec<SocketAddr>,
    /// The database that answers on a port, and a relay to it.
    answers: BTreeMap<u16, (&'static Database, SocketAddr)>,
}

/// The best reading so far.
struct Reading {
    parts: Vec<Part>,
    /// Why it is ruled out permanently.
    obstacle: Option<String>,
    /// For how long it must stay the same.
    patience: Duration,
}

pub(super) struct Survey<'a> {
    seen: Vec<Seen<'a>>,
    wanted: Wanted<'a>,
    /// The client that has got in.
    client: Option<(&'static Database, SystemFile)>,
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
            let response = self
                .container
                .connect(port)
                .await
                .ok()?
                .exchange(&greeting.bytes(), RESPONSE)
                .await;
            if greeting
                .response
                .0
                .is_match(&String::from_utf8_lossy(&response))
            {
                return Some((
                    port,
                    (database, self.container.open_relay(port).await.ok()?),
                ));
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
    pub(super) fn new(nodes: &'a [Node], wanted: Wanted<'a>) -> Self {
        let seen = nodes.iter().filter_map(|node| {
            Some(Seen {
                node,
                container: node.container()?,
                state: Inspected::default(),
                listens: BTreeSet::new(),
                calls: Vec::new(),
                answers: BTreeMap::new(),
            })
        });
        Self {
            seen: seen.collect(),
            wanted,
            client: None,
        }
    }

    /// The part of each container, and the system of a shipped database if one was recognized.
    pub(super) async fn finish(mut self) -> Result<(Vec<Part>, Option<SystemFile>), String> {
        let (begun, mut since, mut last) = (Instant::now(), Instant::now(), Vec::new());
        loop {
            self.look().await?;
            let reading = match self.database().filter(|_| self.wanted.port.is_none()) {
                Some(database) => self.by_database(database).await?,
                None => self.by_ports(),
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
            if since.elapsed() >= reading.patience
                || begun.elapsed() > QUIET[2] * 5
                || !self.wanted.is_starting
            {
                return reading.obstacle.map_or(
                    Ok((reading.parts, self.client.map(|(_, system)| system))),
                    Err,
                );
            }
            tokio::time::sleep(POLL).await;
        }
    }

    async fn look(&mut self) -> Result<(), String> {
        let states = engine::inspect(&Vec::from_iter(
            self.seen
                .iter()
                .filter_map(|seen| seen.node.docker.as_deref()),
        ))?;
        if let Some(failure) = states
            .iter()
            .find_map(project::failure)
            .filter(|_| self.wanted.is_starting)
        {
            return Err(failure);
        }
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

    /// The one that holds the data: it runs in several containers, and serves no other.
    fn database(&self) -> Option<&'static Database> {
        let count = |database: &Database| {
            (0..self.seen.len())
                .filter(|at| {
                    self.may_hold_data(*at) && self.seen[*at].speaks(database).next().is_some()
                })
                .count()
        };
        let replicated = databases::all()
            .iter()
            .filter(|database| count(database) > 1);
        replicated.max_by_key(|database| (!database.container.coordinates, count(database)))
    }

    /// What the servers say of themselves, by container and port; and why the others say nothing.
    async fn describe(
        &mut self,
        database: &'static Database,
    ) -> Result<(BTreeMap<(usize, u16), Description>, Vec<String>), String> {
        let servers = self.seen.iter().enumerate().flat_map(|(at, seen)| {
            seen.speaks(database)
                .map(move |(port, relay)| (relay.port(), (at, port)))
        });
        let servers = BTreeMap::from_iter(servers);
        let endpoints = Vec::from_iter(servers.keys().map(|port| ("127.0.0.1".to_owned(), *port)));
        let clients = match self
            .client
            .take()
            .filter(|(known, _)| known.name == database.name)
        {
            Some((_, system)) => vec![system],
            None => login::urls(
                database,
                &Vec::from_iter(self.seen.iter().map(|seen| (&*seen.node.name, &seen.state))),
            )
            .iter()
            .map(login::system)
            .collect::<Result<_, _>>()?,
        };
        let mut first_errors = None;
        for system in clients {
            let (found, mut errors) = system.describe(endpoints.clone(), false, QUIET[0]).await?;
            for (relay, (at, _)) in &servers {
                errors.iter_mut().for_each(|error| {
                    *error = error.replace(&format!("127.0.0.1:{relay}"), &self.seen[*at].node.name)
                });
            }
            // A coordinator may need no password.
            if found.iter().any(|(_, server)| !server.lacks_data) {
                self.client = Some((database, system));
                return Ok((
                    found
                        .into_iter()
                        .map(|((_, relay), server)| (servers[&relay], server))
                        .collect(),
                    errors,
                ));
            }
            first_errors.get_or_insert(errors);
        }
        Ok((BTreeMap::new(), first_errors.unwrap_or_default()))
    }

    /// The part of a container on which the database answers.
    fn part_of(&self, at: usize, port: u16, server: &Description) -> Part {
        let seen = &self.seen[at];
        let is_another = server
            .address
            .as_ref()
            .is_some_and(|address| !seen.has(address))
            || server.port.is_some_and(|own| own != port);
        let passes_on = is_another || seen.has_proxy_name() || server.lacks_data && server.equals;
        match passes_on {
            _ if self.is_given_data(at) && !server.lacks_data => Part::new(self.wanted.data, port),
            true if server.leads => Part::new(PROXY, port),
            false if server.lacks_data => Part::new(COORDINATOR, port),
            false if self.may_hold_data(at) => Part::new(self.wanted.data, port),
            _ => Part::new(OTHER, 0),
        }
    }

    async fn by_database(&mut self, database: &'static Database) -> Result<Reading, String> {
        let (servers, errors) = self.describe(database).await?;
        let (data, title) = (self.wanted.data, database.title());
        let found = (0..self.seen.len()).map(|at| {
            let parts = servers
                .range((at, 0)..=(at, u16::MAX))
                .map(|((_, port), server)| self.part_of(at, *port, server));
            parts.min_by_key(|part| (part.role != data, part.role == OTHER))
        });
        let mut reading = self.complete(&Vec::from_iter(found));
        let holds = |at: usize, port: u16| reading.parts[at] == Part::new(data, port);
        let holders = Vec::from_iter(
            servers
                .iter()
                .filter(|((at, port), _)| holds(*at, *port))
                .map(|((at, _), server)| (&*self.seen[*at].node.name, server)),
        );
        let leaders = Vec::from_iter(
            holders
                .iter()
                .filter(|(_, server)| server.leads)
                .map(|(name, _)| *name),
        );
        let is_sharded = holders.iter().any(|(_, server)| server.shard.is_some());
        let are_equals = !is_sharded && holders.iter().any(|(_, server)| server.equals);
        let is_silent = |at: &usize| {
            self.may_hold_data(*at)
                && !self.seen[*at].has_proxy_name()
                && self.seen[*at].speaks(database).next().is_some()
                && servers.keys().all(|(other, _)| other != at)
        };
        let obstacle = if (0..self.seen.len()).any(|at| is_silent(&at)) {
            Some(format!(
                "{title} does not let schism in at {}",
                errors
                    .first()
                    .map_or("one of its containers", String::as_str)
                    .replace("in the URL or ", "")
            ))
        } else if holders.len() < 2 {
            Some(format!(
                "fewer than two containers hold data of {title}, so nothing is replicated; add the replicas as services"
            ))
        } else if leaders.is_empty() {
            Some(format!(
                "no container of {title} takes writes; form the cluster in the file, with a job or a health check"
            ))
        } else if let Some((name, _)) = holders
            .iter()
            .find(|(_, server)| (1..holders.len()).contains(&server.members.len()))
        {
            Some(format!(
                "{name} does not know all other containers of {title}; list one replication group as hosts.services in a system file"
            ))
        } else if leaders.len() > 1 && !are_equals && !is_sharded {
            Some(format!(
                "{} all take writes, so they are not one replication group; make the replicas read-only, or list one group as hosts.services in a system file",
                leaders.join(", ")
            ))
        } else {
            None
        };
        let are_all_known = reading.patience.is_zero();
        // What it coordinates may still be starting.
        if obstacle.is_some() || database.container.coordinates && !are_all_known {
            reading.patience = reading.patience.max(QUIET[1] * 2);
        }
        if let Some((_, system)) = &mut self.client {
            system.equals |= are_equals;
            system.steps.shard = is_sharded.then(Step::by_client);
        }
        Ok(Reading {
            obstacle: obstacle.or(reading.obstacle),
            ..reading
        })
    }

    /// Without a shipped database, the data is where the client's port is open, or else the commonest one.
    fn by_ports(&mut self) -> Reading {
        self.client = None;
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
            (0..self.seen.len()).map(|at| holds(at).then(|| Part::new(self.wanted.data, port)));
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
        let mut reading = Reading {
            parts: Vec::new(),
            obstacle: None,
            patience: Duration::ZERO,
        };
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
            let (part, patience) = match (given, found) {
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
            reading.parts.push(part);
            reading.patience = reading.patience.max(patience);
        }
        reading
    }
}
