//! Runs a system's own load generator, asks its invariants, and collects its assertions.

mod absent;
mod assertions;
mod invariants;
mod load;
mod records;
mod reply;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use tempfile::TempDir;
use tokio::sync::RwLock;

pub(super) use self::assertions::export;
use self::reply::Reply;
use super::stage::Stage;
use super::{Operator, held};
use crate::hosts::remote::RemoteError;
use crate::hosts::{DbError, Node, wrong};
use crate::systems::description::Step;
use crate::systems::description::own::{COMMAND, Holds};
use crate::systems::inspection::Inspection;
use crate::systems::routing::Directory;

/// How long a new cluster gets to take a batch, and to satisfy an invariant.
const FIRST: Duration = Duration::from_secs(10);
/// The least time between two attempts.
const PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct Inspector {
    stage: Stage,
    nodes: Vec<Node>,
    directory: Arc<Directory>,
    found: Mutex<Inspection>,
    /// Where the load generator writes its assertions.
    of_generator: OnceLock<std::io::Result<TempDir>>,
    /// How long the first batch took.
    first_batch: OnceLock<Duration>,
    is_over: AtomicBool,
    /// What runs beside the load holds it for reading.
    busy: RwLock<()>,
}

impl Inspector {
    /// The clients and the run find it while the operator lives.
    pub(super) fn new(stage: Stage, nodes: &[Node], directory: &Arc<Directory>) -> Arc<Self> {
        let new = Arc::new(Self {
            stage,
            nodes: nodes.to_vec(),
            directory: Arc::clone(directory),
            found: Mutex::default(),
            of_generator: OnceLock::new(),
            first_batch: OnceLock::new(),
            is_over: AtomicBool::new(false),
            busy: RwLock::new(()),
        });
        for place in [&new.stage.shared.inspector, &directory.notebook.inspector] {
            place.get_or_init(|| Arc::downgrade(&new));
        }
        new
    }

    /// Waits for the last batch, so that the cluster can settle.
    pub(crate) async fn end_load(&self) {
        self.is_over.store(true, Ordering::Relaxed);
        drop(self.busy.write().await);
    }

    fn goes_on(&self) -> bool {
        !self.is_over.load(Ordering::Relaxed)
    }

    /// Runs a command for one of the clients' targets.
    async fn run(
        &self,
        command: &str,
        at: usize,
        here: bool,
        limit: Duration,
    ) -> Result<Reply, String> {
        let shared = &self.stage.shared;
        let mut step = Step {
            run: Reply::script(command),
            here,
            ..Step::default()
        };
        if here {
            let target = &shared.targets[at];
            step = step
                .with("ADDRESS", &target.address)
                .with("PORT", &target.port.to_string());
        }
        let node = &self.nodes[if at < shared.data { at } else { 0 }];
        match self.stage.run(&step, node, None, limit).await {
            Ok(text) => Reply::parse(&text).ok_or_else(|| "its shell ended early".to_owned()),
            Err(RemoteError::Timeout { .. }) => Err(format!("it did not end within {limit:.0?}")),
            Err(error) => Err(super::cause(&error)),
        }
    }
}

impl Operator {
    /// Tries the generator and the invariants without faults, and then keeps them running.
    pub(super) async fn inspect(&self) -> Result<(), DbError> {
        let (inspector, options) = (&self.inspector, &self.shared.options);
        let is_new = self.tenure.is_new();
        let tried = inspector.try_load(is_new).await;
        tried.map_err(|why| wrong("run the load", "the cluster", why))?;
        for (name, invariant) in options.invariants.iter().filter(|_| is_new) {
            let tried = inspector.try_invariant(invariant).await;
            tried.map_err(|(at, why)| {
                wrong(
                    &format!("confirm the invariant {name}"),
                    &inspector.nodes[at].name,
                    why,
                )
            })?;
        }
        // A probe has no load.
        if self.directory.notebook.opening().is_none() {
            return Ok(());
        }
        let mut watches = held(&self.watches);
        let beside = options
            .load
            .as_ref()
            .filter(|_| self.shared.names.workload != COMMAND);
        for copy in 0..beside.map_or(0, |load| load.copies.unwrap_or(1)) {
            watches.spawn(Arc::clone(inspector).keep_loading(copy as usize));
        }
        for (name, _) in options
            .invariants
            .iter()
            .filter(|(_, one)| one.when == Holds::Always)
        {
            for at in 0..self.shared.data {
                watches.spawn(Arc::clone(inspector).keep_asking(name.clone(), at));
            }
        }
        Ok(())
    }
}
