//! A system of the user's own: a file says where its nodes are and how they are steered, and its
//! clients are a program in any language, or requests that the file describes.
//!
//! **Keys** of a run begin with a prefix that no other run has. An attached system, which was
//! there before the run, keeps nothing of it, and nothing else of its is touched.

mod clients;
mod clocks;
mod file;
mod http;
mod operator;
mod probe;
mod program;
mod redis;
mod relay;
mod request;
mod resp;
mod shipped;
mod sql;
mod statements;
mod template;

use std::path::Path;
use std::sync::{Arc, OnceLock};

pub use file::{Choice, Client, Options, Process, Quote, Step, Steps, Word};
pub(crate) use probe::{Mark, probe};
pub(crate) use shipped::{files as shipped_files, shipped};
pub(crate) use statements::Statements;

use clients::{Clients, Shared};
use operator::Operator;
use program::{Programs, Surroundings};
use request::{Names, OPERATIONS};
use template::Target;

use super::routing::{Directory, Routing};
use super::{About, Promise, System, SystemOptions, table};
use crate::hosts::footprint::nonce;
use crate::hosts::image::{ImageError, Images, Recipe};
use crate::hosts::{Db, DbError, Node};
use crate::systems::client::{AnyConnect, Clientele, Route};

/// The file of a run that names the keys that could not be deleted.
pub(crate) const LEFT: &str = "left.txt";

/// What is known about such systems in general.
pub(super) const ABOUT: About = About {
    name: "own",
    operations: OPERATIONS,
    errors: || table(ERRORS),
    is_promoted_by_operator: true,
    is_simulated: false,
};

/// What is the same for all of them; the client says for every other error what it means.
const ERRORS: &[(&str, bool)] = &[
    ("could not connect", true),
    ("not the leader", true),
    ("mismatch", true),
    ("held by another", true),
    ("not held", true),
    ("refused", true),
    ("no answer in time", false),
    ("connection lost", false),
    ("the client program ended", false),
];

impl SystemOptions for Options {
    fn validate(&self, _nodes: usize) -> Result<(), String> {
        self.check().map_err(|reason| format!("own: {reason}"))
    }

    fn recipe(&self) -> Recipe {
        self.fill_in(&self.image)
    }

    fn operations(&self) -> Option<Vec<&'static str>> {
        self.client.described()
    }

    fn promise(&self) -> Option<Promise> {
        let chosen = self.chosen();
        let is_chosen =
            |(name, word): (&String, &Word)| chosen.get(name) == Some(&word.to_string());
        let mut promises = self.promises.iter();
        let promise = promises.find(|promise| promise.when.iter().all(is_chosen))?;
        Some(Promise {
            quote: promise.quote.clone(),
            source: promise.source.clone(),
        })
    }

    fn build(&self, nodes: &[Node], clientele: Clientele, _: &Path) -> Result<System, DbError> {
        let directory = Arc::<Directory>::default();
        let targets = nodes.iter().map(|node| self.target(node)).collect();
        let shared = self.share(targets, clientele);
        let names = nodes.iter().map(|node| Arc::clone(&node.name));
        let routing = Routing::new(names, clientele, Arc::clone(&directory));
        let clients = Clients {
            shared: Arc::clone(&shared),
            routing: if self.equals {
                routing.among_equals(self.steps.leads.is_some())
            } else {
                routing
            },
            directory: Arc::clone(&directory),
        };
        Ok(System {
            db: Arc::new(Operator::new(shared, directory, nodes)),
            clients: AnyConnect::new(clients),
        })
    }
}

impl Options {
    /// Whether the client needs nothing but what is on this machine.
    pub(crate) fn is_equipped(&self) -> bool {
        !self.directory.as_os_str().is_empty() && self.client.drivers.is_empty()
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
        progress: &mut dyn FnMut(&str),
    ) -> Result<(), ImageError> {
        if self.directory.as_os_str().is_empty() {
            self.directory = shipped::unpack(&self.name, images)?;
        }
        let drivers = self.fill_in(&self.client.drivers);
        if !drivers.is_empty() {
            let layer = images.provide(&drivers, progress)?;
            self.client.environment = drivers.environment(&layer);
        }
        Ok(())
    }

    /// What the clients of a run share. They reach the nodes where `targets` says.
    fn share(&self, targets: Vec<Target>, clientele: Clientele) -> Arc<Shared> {
        let run = nonce();
        let names = Names {
            prefix: format!("schism-{}-", &run[..8]).into(),
            workload: clientele.workload,
        };
        let trouble = Arc::<OnceLock<String>>::default();
        let programs = (!self.client.program.is_empty()).then(|| {
            let about = program::About {
                run: &run,
                names: &names,
                nodes: &targets,
                options: &self.chosen(),
            };
            let slots = clientele.slots as usize;
            let surroundings = Surroundings {
                directory: self.directory.clone(),
                environment: self.client.environment.clone(),
            };
            Arc::new(Programs::new(
                self.client.program.clone(),
                surroundings,
                slots,
                &about,
                Arc::clone(&trouble),
            ))
        });
        Arc::new(Shared {
            options: Self {
                client: self.filled_client(),
                ..self.clone()
            },
            targets,
            names,
            changed: Default::default(),
            programs,
            used: Default::default(),
            trouble,
        })
    }

    fn target(&self, node: &Node) -> Target {
        Target {
            name: node.name.to_string(),
            address: node.address.to_string(),
            port: node.service_port.unwrap_or(self.port),
            vars: node.vars.clone(),
        }
    }
}

/// Deletes keys that a run left on an attached system; those that are still there.
///
/// # Errors
///
/// [`DbError`] when the client does not start.
pub(crate) async fn clean(
    options: &Options,
    nodes: &[Node],
    keys: impl IntoIterator<Item = String>,
) -> Result<Vec<String>, DbError> {
    let targets = nodes.iter().map(|node| options.target(node)).collect();
    let shared = options.share(targets, ONE_CLIENT);
    let operator = Operator::new(Arc::clone(&shared), Arc::default(), nodes);
    operator.begin().await?;
    let leader = operator.some_leader(nodes).await;
    let left = operator.delete(leader, keys.into_iter().collect()).await;
    if let Some(programs) = &shared.programs {
        programs.end().await;
    }
    Ok(left)
}

/// Asks for registers at the node that is named.
const ONE_CLIENT: Clientele = Clientele {
    workload: "register",
    route: Route::Leader,
    slots: 1,
    seed: 1,
};
