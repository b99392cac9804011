//! Builds the operator and the clients of a system that a file describes. The file says where its nodes are and how they are steered, and its
//! clients are a program in any language, or requests that the file describes.
//!
//! **Keys** of a run begin with a prefix that no other run on that cluster has. If schism deploys the cluster, the
//! seed and the name of the trial decide the prefix, and with it the shard of each key. An attached system, which was
//! there before the run, keeps nothing of it, and nothing else of its is touched.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use checkers::history::Value;
use sha2::{Digest, Sha256};

use super::System;
use super::attach::{self, access::Access};
use super::clients::left::{UNFINISHED, UNREAD};
use super::clients::program::{self, Programs, Surroundings};
use super::clients::redis::READ_AT_REPLICAS;
use super::clients::request::{Names, OPERATIONS, prefix_of};
use super::clients::template::{Places, Target};
use super::clients::{Clients, Shared, sql};
use super::description::{Client, SystemFile, shipped};
use super::operator::Operator;
use super::routing::{Directory, Routing};
use super::shards::Shards;
use super::tls::Tls;
use crate::consent::Consent;
use crate::hosts::attached::Attached;
use crate::hosts::footprint::nonce;
use crate::hosts::image::{ImageError, Images, Python};
use crate::hosts::inventory::SERVICE_NAME;
use crate::hosts::{Db, DbError, Node, wrong};
use crate::systems::client::{AnyConnect, Clientele, Route};
use crate::systems::error::ErrorKind;
use crate::systems::workload::Properties;
use crate::{secrets, settings};

/// The errors that all such systems share. The client says for every other error what it means.
pub(super) const ERRORS: &[(&str, bool)] = &[
    (ErrorKind::NotConnected.prefix(), true),
    (ErrorKind::NotSent.prefix(), true),
    (ErrorKind::NotCommitted.prefix(), true),
    (ErrorKind::NotLeader.prefix(), true),
    (ErrorKind::Mismatch.prefix(), true),
    (ErrorKind::Held.prefix(), true),
    (ErrorKind::NotHeld.prefix(), true),
    (ErrorKind::Refused.prefix(), true),
    (ErrorKind::TimedOut.prefix(), false),
    (ErrorKind::ConnectionLost.prefix(), false),
    (ErrorKind::ClientEnded.prefix(), false),
];

/// The variable of a container with each `host:port` by which its peers may name it.
const ALIASES: &str = "aliases";

/// The client library for Python.
pub(crate) const LIBRARY: &str = include_str!("../../examples/clients/schism.py");

/// Where Debian's packages put what a client program looks for.
const DEBIAN: [(&str, &str); 4] = [
    ("PATH", "usr/bin"),
    ("PYTHONPATH", "usr/lib/python3/dist-packages"),
    ("NODE_PATH", "usr/share/nodejs"),
    ("CLASSPATH", "usr/share/java/*"),
];

impl Client {
    fn add_path(&mut self, variable: &str, place: &Path) {
        let all = self.environment.entry(variable.to_owned()).or_default();
        let separator = if all.is_empty() { "" } else { ":" };
        *all += &format!("{separator}{}", place.display());
    }
}

/// How much of a deployed cluster's life a run covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tenure {
    /// It starts the cluster, and wipes it.
    Whole,
    /// It starts the cluster, and leaves it running.
    First,
    /// It finds the cluster running, and leaves it so. So many runs of the same trial and seed came before it there.
    Later(usize),
}

impl Tenure {
    /// Whether the run starts the cluster.
    pub(crate) fn is_new(self) -> bool {
        !matches!(self, Self::Later(_))
    }

    /// The first eight characters of the id of a run on a deployed cluster.
    pub(crate) fn start_of_id(self, trial: &str, seed: u64) -> String {
        let earlier = match self {
            Self::Later(earlier) => earlier,
            Self::Whole | Self::First => 0,
        };
        let hash = Sha256::digest(format!("{trial} {seed} {earlier}"));
        hex::encode(&hash[..4])
    }
}

impl SystemFile {
    pub(crate) fn system(
        &self,
        trial: &str,
        nodes: &[Node],
        (clientele, beside): (Clientele, &[String]),
        tenure: Tenure,
        moves_clocks: bool,
        directory: Arc<Directory>,
    ) -> Result<System, DbError> {
        let targets = Vec::from_iter(nodes.iter().map(|node| self.target(node)));
        let mut run = nonce();
        if self.deploy {
            run.replace_range(..8, &tenure.start_of_id(trial, clientele.seed));
        }
        let share = |clientele| {
            self.share(
                targets.clone(),
                clientele,
                &run,
                Arc::clone(&directory.shards),
            )
        };
        let others = beside.iter().map(|name| {
            share(Clientele {
                workload: Properties::of(name).name,
                slots: 3,
                ..clientele
            })
        });
        let (shared, others) = (share(clientele)?, others.collect::<Result<_, _>>()?);
        shared.beside.get_or_init(|| others);
        let names = nodes[..shared.data]
            .iter()
            .map(|node| Arc::clone(&node.name));
        let routing = Routing::new(names, clientele, Arc::clone(&directory));
        let clients = Clients {
            abandoner: Arc::new(super::clients::abandon::Abandoner::new(clientele.seed)),
            shared: Arc::clone(&shared),
            routing: if self.equals {
                routing.among_equals(self.steps.leads.is_some())
            } else {
                routing
            },
            directory: Arc::clone(&directory),
        };
        let mut operator = Operator::new(shared, directory, nodes);
        (operator.tenure, operator.moves_clocks, operator.seed) =
            (tenure, moves_clocks, clientele.seed);
        Ok(System {
            db: Arc::new(operator),
            clients: AnyConnect(Arc::new(clients)),
        })
    }

    /// Whether the client needs nothing but what is on this machine.
    pub(crate) fn is_equipped(&self) -> bool {
        !self.directory.as_os_str().is_empty()
            && self.client.drivers.is_empty()
            && !self.lacks_library()
            && self.extends.is_none()
            && self.shipped_program().is_none()
            && self.project_in_lab().len() >= self.services_in_lab().len()
    }

    /// Whether its client is a Python script that uses schism's library, and has no copy of it.
    fn lacks_library(&self) -> bool {
        let uses_it = |word: &String| {
            Path::new(word).extension() == Some("py".as_ref())
                && std::fs::read_to_string(self.directory.join(word))
                    .is_ok_and(|script| script.contains("schism"))
        };
        let own = std::env::var_os("PYTHONPATH").unwrap_or_default();
        let mut places = std::env::split_paths(&own).chain([self.directory.clone()]);
        self.client.program.iter().any(uses_it)
            && !places.any(|place| self.directory.join(place).join("schism.py").exists())
    }

    /// Whether its directory is where some machine unpacked a shipped database.
    pub(crate) fn is_unpacked(&self) -> bool {
        shipped::is_unpacked(&self.name, &self.directory)
    }

    /// Finds the client and its drivers on this machine, and brings what is missing.
    ///
    /// # Errors
    ///
    /// [`ImageError`] when a driver cannot be had.
    pub(crate) fn equip(
        &mut self,
        images: &Images,
        consent: Consent,
        progress: &mut dyn FnMut(&str),
    ) -> Result<(), ImageError> {
        if self.directory.as_os_str().is_empty() {
            self.directory = shipped::unpack(&self.name, images)?;
        }
        if let Some(file) = self
            .compose_file()
            .filter(|_| self.project_in_lab().len() < self.services_in_lab().len())
        {
            self.find_project(&file, consent)
                .map_err(|cause| ImageError::Step {
                    what: format!("read {}", file.display()),
                    cause,
                })?;
        }
        if let Some(like) = self.shipped_program() {
            self.client.directory = Some(shipped::unpack(like, images)?);
        }
        let drivers = self.fill_in(&self.client.drivers);
        if !drivers.is_empty() {
            let layer = images.of_clients().provide(&drivers, progress)?;
            self.client.environment = drivers.environment(&layer);
            let libraries = format!("usr/lib/{}-linux-gnu", std::env::consts::ARCH);
            let of_debian = DEBIAN.into_iter().chain([("LD_LIBRARY_PATH", &*libraries)]);
            for (variable, place) in of_debian.filter(|_| !drivers.packages.is_empty()) {
                self.client.add_path(variable, &layer.files.join(place));
            }
        }
        // Wheels fit the Python of the current directory. Without them, the system's directory must not hide the user's programs.
        let (python, client) = (Python::OfClients, &mut self.client);
        let real = match client.program.first() {
            _ if !drivers.wheels.is_empty() => python.behind_shim(Path::new(".")),
            Some(name) if name == "python3" => python
                .behind_shim(client.directory.as_ref().unwrap_or(&self.directory))
                .filter(|directory| !crate::hosts::lab::tools::is_of_system(directory)),
            _ => None,
        };
        real.inspect(|directory| client.add_path("PATH", directory));
        if self.lacks_library() {
            let name = format!("library-{}", hex::encode(&Sha256::digest(LIBRARY)[..8]));
            let write = |place: &Path| std::fs::write(place.join("schism.py"), LIBRARY);
            self.client
                .add_path("PYTHONPATH", &images.keep(&name, write)?);
        }
        if let Some(base) = self
            .extends
            .as_ref()
            .filter(|name| shipped::files(name).is_some())
        {
            self.client.environment.insert(
                shipped::BASE.to_owned(),
                shipped::unpack(base, images)?.display().to_string(),
            );
        }
        if !drivers.npm.is_empty() {
            self.client
                .environment
                .insert(program::NODE_OPTIONS.to_owned(), images.node_options()?);
        }
        Ok(())
    }

    /// What the clients of a run share. They reach the nodes where `targets` says.
    pub(super) fn share(
        &self,
        targets: Vec<Target>,
        clientele: Clientele,
        run: &str,
        shards: Arc<Shards>,
    ) -> Result<Arc<Shared>, DbError> {
        let shared = self
            .revealed()
            .and_then(|system| system.share_revealed(targets, clientele, run, shards));
        shared.map_err(|why| wrong("set up the client", "this machine", secrets::scrub(&why)))
    }

    pub(super) fn share_revealed(
        &self,
        nodes: Vec<Target>,
        clientele: Clientele,
        run: &str,
        shards: Arc<Shards>,
    ) -> Result<Arc<Shared>, String> {
        let mut targets = Vec::from_iter(
            nodes
                .iter()
                .filter(|node| self.carries(&node.name, self.data_role()))
                .cloned(),
        );
        let data = targets.len();
        targets.extend(self.proxies(&nodes).into_iter().map(|target| Target {
            proxy: true,
            ..target
        }));
        let mut written = settings::to_data(self);
        // The usual variables can stand in for the password of a URL.
        written["options"][attach::URL] = targets
            .iter()
            .flat_map(|target| target.vars.values().cloned())
            .collect();
        if let Some(variable) = secrets::missing(&written.to_string()) {
            return Err(format!(
                "a stored trial has no secrets; set {variable} to the one that it marks"
            ));
        }
        let cloud = ["AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];
        self.env
            .iter()
            .map(String::as_str)
            .chain(cloud)
            .flat_map(std::env::var)
            .for_each(|value| secrets::remember(&value));
        let tables = if self.deploy {
            String::new()
        } else {
            format!("schism_{}_", &run[..8])
        };
        let (mut client, of_url) = (self.filled_client(&tables), self.access()?);
        if let Some(redis) = client
            .redis
            .as_mut()
            .filter(|_| self.steps.shard.is_some() && data == targets.len())
        {
            redis.hello.push(vec![READ_AT_REPLICAS.to_owned()]);
        }
        if let Some(sql) = client.sql.as_mut().filter(|sql| sql.describe.is_none()) {
            sql.describe = self.shipped_description();
        }
        for target in &mut targets {
            target.access = of_url
                .clone()
                .map_or_else(|| self.described_access(&client, target), Ok)?
                .at(&target.address, target.port);
            if target.access.tls != Tls::off() {
                target.access.tls.connector()?;
            }
        }
        // A program has one login for all nodes.
        let of_url = of_url.map(|plain| match &targets[..] {
            [first, rest @ ..] if rest.iter().all(|one| one.access == first.access) => {
                first.access.clone()
            }
            _ => plain,
        });
        let names = Names {
            prefix: prefix_of(run).into(),
            workload: clientele.workload,
            shards,
        };
        let trouble = Arc::<OnceLock<String>>::default();
        let start = |program: &[String], directory: &Path| {
            let hello = program::Hello {
                protocol: program::PROTOCOL,
                run,
                tables: &tables,
                access: of_url.as_ref(),
                workload: names.workload,
                prefix: &names.prefix,
                accounts: names.accounts(),
                nodes: &targets,
                options: &self.chosen(),
            };
            let surroundings = Surroundings {
                directory: directory.to_owned(),
                environment: self.client.environment.clone(),
            };
            let (slots, trouble) = (clientele.slots as usize, Arc::clone(&trouble));
            (!program.is_empty()).then(|| {
                Arc::new(Programs::new(
                    program.to_vec(),
                    surroundings,
                    slots,
                    &hello,
                    trouble,
                ))
            })
        };
        let directory = self.client.directory.as_ref().unwrap_or(&self.directory);
        let programs = start(&self.client.program, directory);
        let base = self.client.environment.get(shipped::BASE);
        let of_base = base.and_then(|base| start(&self.base_client()?.program, base.as_ref()));
        Ok(Arc::new(Shared {
            options: Self {
                client,
                ..self.clone()
            },
            roles: self.roles(),
            nodes,
            targets,
            data,
            names,
            changed: Default::default(),
            beside: OnceLock::new(),
            of_database: OnceLock::new(),
            programs,
            of_base,
            seats: Default::default(),
            left: Default::default(),
            has_dequeued: Arc::default(),
            inspector: OnceLock::new(),
            evictions: Default::default(),
            servers: Default::default(),
            trouble,
        }))
    }

    /// The operations of its client. A program is started to ask it.
    pub(crate) async fn speaks(&self, nodes: &[Node]) -> Result<Vec<&'static str>, DbError> {
        let shared = self.share(
            nodes.iter().map(|node| self.target(node)).collect(),
            Clientele {
                slots: 0,
                ..ONE_CLIENT
            },
            &nonce(),
            Arc::default(),
        )?;
        let Some(programs) = &shared.programs else {
            return Ok(self.client.described().unwrap_or_default());
        };
        let speaks = programs.begin().await;
        programs.end().await;
        let speaks =
            speaks.map_err(|why| wrong("begin", "this machine", format!("failed to {why}")))?;
        Ok(OPERATIONS
            .iter()
            .copied()
            .filter(|f| speaks.iter().any(|word| word == f))
            .collect())
    }

    fn described_access(&self, client: &Client, target: &Target) -> Result<Access, String> {
        let places = Places {
            request: None,
            target,
        };
        let tls = match (&client.sql, &client.http, &client.redis) {
            // The user's variables are not for a server that schism deploys.
            (Some(sql), ..) => {
                return sql::login::access(&sql.connect, places, !self.deploy, &self.directory);
            }
            (_, Some(http), _) => http
                .tls
                .clone()
                .or_else(|| (!http.base.starts_with("http:")).then(Tls::default)),
            (.., redis) => redis.as_ref().and_then(|redis| redis.tls.clone()),
        };
        Ok(Access {
            tls: tls.unwrap_or_else(Tls::off).relative_to(&self.directory),
            ..Access::default()
        })
    }

    /// Where the proxies listen. One that shares its host with another role gets a name of its own.
    fn proxies(&self, nodes: &[Target]) -> Vec<Target> {
        let Some(role) = self
            .client
            .through
            .as_deref()
            .and_then(|name| self.role(name))
        else {
            return Vec::new();
        };
        let proxies = nodes
            .iter()
            .filter(|node| self.carries(&node.name, &role.name));
        Vec::from_iter(proxies.map(
            |node| match self.roles_of(&node.name)[0].name == role.name {
                true => node.clone(),
                false => Target {
                    name: format!("{}-{}", role.name, node.name),
                    port: role.port,
                    ..node.clone()
                },
            },
        ))
    }

    /// The port of a node's first role.
    pub(crate) fn port_of(&self, node: &str) -> u16 {
        self.roles_of(node)
            .first()
            .map_or(self.port, |role| role.port)
    }

    pub(super) fn target(&self, node: &Node) -> Target {
        let (ip, port) = (
            node.address.to_string(),
            node.service_port
                .unwrap_or_else(|| self.port_of(&node.name)),
        );
        let mut target = Target {
            name: node.name.to_string(),
            address: node
                .vars
                .get(SERVICE_NAME)
                .filter(|_| !self.deploy)
                .unwrap_or(&ip)
                .clone(),
            ip,
            access: Access::default(),
            proxy: false,
            port,
            behind_relay: None,
            vars: node
                .vars
                .iter()
                .map(|(name, value)| (name.clone(), secrets::reveal(value)))
                .collect(),
        };
        if let Some(service) = self.service_of(&node.name) {
            target.vars.insert(
                ALIASES.to_owned(),
                Vec::from_iter(service.names.iter().map(|name| format!("{name}:{port}"))).join(" "),
            );
        }
        if let Some(container) = node.container() {
            let aliases = container
                .names()
                .into_iter()
                .map(|name| format!("{name}:{port}"));
            target
                .vars
                .insert(ALIASES.to_owned(), Vec::from_iter(aliases).join(" "));
            if let Some(relay) = container.relay() {
                (target.address, target.port, target.behind_relay) =
                    (relay.ip().to_string(), relay.port(), Some(port));
            }
        }
        target
    }
}

/// What the run in `directory` worked with, and whether its step `finish` is still to be run.
async fn resume(
    options: &SystemFile,
    nodes: &[Node],
    directory: &Path,
) -> Result<(Arc<Shared>, Operator, bool), DbError> {
    let read = |file| std::fs::read_to_string(directory.join(file)).ok();
    let prefix = read(UNFINISHED)
        .or_else(|| read(UNREAD))
        .unwrap_or_default();
    let run = prefix
        .split('-')
        .nth(1)
        .filter(|run| run.len() == 8 && run.bytes().all(|byte| byte.is_ascii_hexdigit()));
    let targets = nodes.iter().map(|node| options.target(node)).collect();
    let shared = options.share(targets, ONE_CLIENT, run.unwrap_or(&nonce()), Arc::default())?;
    let operator = Operator::new(Arc::clone(&shared), Arc::default(), nodes);
    operator.record_in(directory)?;
    operator.begin().await?;
    Ok((shared, operator, run.is_some()))
}

/// Removes what the run in `directory` left on an attached system; returns how many keys that were.
pub(crate) async fn clean(
    options: &SystemFile,
    nodes: &[Node],
    directory: &Path,
    is_forced: bool,
) -> Result<usize, DbError> {
    let (shared, operator, finishes) = resume(options, nodes, directory).await?;
    let keys = shared.left.keys().len();
    let cleaned = operator
        .clean_up(&nodes[..shared.data], finishes, is_forced)
        .await;
    if let Some(programs) = &shared.programs {
        programs.end().await;
    }
    cleaned.map(|()| keys)
}

/// The sets that the run in `directory` left, as the present primary has them, by their keys in the history.
pub(crate) async fn read_back(
    options: &SystemFile,
    nodes: &[Node],
    directory: &Path,
) -> Result<BTreeMap<String, BTreeSet<Value>>, DbError> {
    let (shared, operator, _) = resume(options, nodes, directory).await?;
    shared.servers().only_primary_counts = true;
    let read = async {
        let leader = operator.only_leader(&nodes[..shared.data]).await?;
        let (keys, mut sets) = (shared.left.keys().clone(), BTreeMap::new());
        for name in keys {
            let set = operator
                .elements(leader, &name)
                .await
                .map_err(|why| wrong("read back", &nodes[leader].name, why))?;
            // A hash tag may follow the prefix.
            let key = name
                .strip_prefix(&*shared.names.prefix)
                .unwrap_or(&name)
                .rsplit('}')
                .next();
            sets.insert(key.unwrap_or_default().to_owned(), set);
        }
        Ok(sets)
    };
    let read = read.await;
    if let Some(programs) = &shared.programs {
        programs.end().await;
    }
    read
}

/// Asks for registers at the node that is named.
pub(super) const ONE_CLIENT: Clientele = Clientele {
    workload: "register",
    route: Route::Leader,
    slots: 1,
    seed: 1,
};
