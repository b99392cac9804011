//! The faults, starts and crash points of simulated servers.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use checkers::history::Value;

use super::steps::Steps;
use super::{Bug, Profile};
use crate::hosts::DbError;
use crate::hosts::Node;
use crate::hosts::agent::files::{Call, Hit, Point, Site, Trap, Visited, Watched};
use crate::hosts::procedures::Procedures;
use crate::hosts::remote::scripted::Scripted;
use crate::nemesis::backend::{AtStep, Backend, Failure, Partition, Proof, Spot};
use crate::nemesis::effects::{Effect, Kind, Outage};
use crate::nemesis::rounds::Tally;
use crate::nemesis::servers::Servers;
use crate::run::simulate::Nodes;
use crate::trial::evidence::SIMULATED;

#[derive(Default)]
struct Server {
    counts: BTreeMap<Site, u64>,
    trap: Option<Trap>,
    hit: Option<Hit>,
    is_paused: bool,
    starts_at: Option<Duration>,
    evicted_until: Option<Duration>,
    /// The number of writes when it was partitioned.
    cut_at: u32,
    needs_all_peers: bool,
    bug: Option<Bug>,
}

impl Server {
    fn visit(&mut self, call: Call, file: &str) {
        let site = Site {
            point: Point {
                call,
                file: file.to_owned(),
            },
            caller: 0,
        };
        let trap = self.trap.iter().filter(|trap| {
            self.hit.is_none() && !(trap.thaws || trap.needs_tear || trap.except.contains(&site))
        });
        if let Some((side, _)) = trap
            .flat_map(|trap| &trap.at_any)
            .find(|(_, other)| *other == call)
        {
            self.hit = Some(Hit {
                side: *side,
                point: site.point.clone(),
                neighbour: None,
                caller: 0,
            });
        }
        *self.counts.entry(site).or_default() += 1;
    }
}

pub(in crate::run::simulate) struct Cluster {
    nodes: Rc<Nodes>,
    servers: RefCell<Vec<Server>>,
    writes: Cell<u32>,
    partitions: Cell<u32>,
    waker: Cell<Option<Waker>>,
    pub profile: Profile,
    pub hosts: Vec<Node>,
    pub(super) steps: Steps,
    pub tally: Cell<Option<Tally>>,
    pub has_shown: Cell<bool>,
}

impl Cluster {
    pub(super) fn new(nodes: Rc<Nodes>, profile: Profile) -> Self {
        let hosts = Vec::from_iter(nodes.names.iter().map(|name| {
            Node::new(
                name,
                [127, 0, 0, 1].into(),
                Arc::new(Scripted::silent(&**name)),
            )
        }));
        Self {
            servers: RefCell::new(hosts.iter().map(|_| Server::default()).collect()),
            steps: Steps(vec![true; hosts.len()].into()),
            nodes,
            hosts,
            profile,
            writes: Cell::default(),
            partitions: Cell::default(),
            waker: Cell::default(),
            tally: Cell::default(),
            has_shown: Cell::default(),
        }
    }

    pub(super) fn now(&self) -> Duration {
        Duration::from_nanos(self.nodes.cluster.borrow().now())
    }

    pub(super) fn bug_of(&self, node: usize) -> Option<Bug> {
        self.servers.borrow()[node].bug
    }

    fn is_up(&self, node: usize) -> bool {
        self.nodes.cluster.borrow_mut().nodes().is_up(node)
    }

    /// The file calls of one write.
    pub(super) fn store(&self) {
        let compacts = self.writes.replace(self.writes.get() + 1) % 25 == 24;
        for (_, server) in self
            .servers
            .borrow_mut()
            .iter_mut()
            .enumerate()
            .filter(|(node, _)| self.is_up(*node))
        {
            server.visit(Call::Write, "wal");
            server.visit(Call::Fsync, "wal");
            if compacts {
                server.visit(Call::Rename, "snapshot");
            }
        }
    }

    /// Does what has become due.
    pub(super) fn tick(&self) {
        let now = self.now();
        let is_starved = now.as_millis() % 5000 < self.profile.starvation.as_millis();
        for (node, server) in self.servers.borrow_mut().iter_mut().enumerate() {
            if server.needs_all_peers && self.partitions.get() > 0 {
                server.evicted_until = Some(now + self.profile.eviction);
            }
            if server.evicted_until.take_if(|end| *end <= now).is_some() {
                server.needs_all_peers = false;
                drop(self.nodes.cut_network());
            }
            let mut cluster = self.nodes.cluster.borrow_mut();
            if server.evicted_until.is_some() {
                cluster.nodes().isolate(node);
            }
            if server.starts_at.take_if(|at| *at <= now).is_some()
                && server.bug != Some(Bug::NeverStarts)
            {
                cluster.start(node);
                server.visit(Call::Truncate, "wal");
            }
            match (
                is_starved || server.is_paused || server.hit.is_some(),
                cluster.nodes().is_paused(node),
            ) {
                (true, false) => cluster.pause(node),
                (false, true) => cluster.resume(node),
                _ => {}
            }
            self.steps.0.lock().expect("it has one thread")[node] = cluster.nodes().is_up(node);
        }
        self.waker.take().into_iter().for_each(Waker::wake);
    }

    async fn until(&self, node: usize, holds: impl Fn(&Server) -> bool) {
        std::future::poll_fn(|context| match holds(&self.servers.borrow()[node]) {
            true => Poll::Ready(()),
            false => {
                self.waker.set(Some(context.waker().clone()));
                Poll::Pending
            }
        })
        .await;
    }
}

impl Backend for Rc<Cluster> {
    const IS_REAL_TIME: bool = true;
    type Servers = Cluster;

    fn names(&self) -> &[Arc<str>] {
        self.nodes.names()
    }

    fn servers(&self) -> Option<&Cluster> {
        Some(self)
    }

    async fn leader(&self, among: &[usize]) -> Result<Option<usize>, String> {
        self.nodes.leader(among).await
    }

    async fn statuses(&self) -> Result<Value, String> {
        self.nodes.statuses().await
    }

    async fn inject(&self, effect: &Effect, spot: Spot<'_>) -> Proof {
        match (effect.nature().outage, effect.kind()) {
            (Outage::Down, _) => self.halt(spot.node).await?,
            (Outage::Paused, _) => self.servers.borrow_mut()[spot.node].is_paused = true,
            (_, Kind::Clock | Kind::Slow | Kind::Loss) => {
                return self.nodes.inject(effect, spot).await;
            }
            // The simulator has no TCP and no slow disks, so these faults only take their time.
            _ => {}
        }
        Ok(SIMULATED.into())
    }

    async fn heal(&self, effect: &Effect, spot: Spot<'_>) -> Proof {
        match effect.nature().outage {
            Outage::Down => self.launch(spot.node).await?,
            Outage::Paused => self.servers.borrow_mut()[spot.node].is_paused = false,
            _ => return self.nodes.heal(effect, spot).await,
        }
        Ok(SIMULATED.into())
    }

    async fn partition(&self, partition: &Partition, spot: Spot<'_>) -> Proof {
        self.partitions.update(|count| count + 1);
        for node in &partition.isolated {
            self.servers.borrow_mut()[*node].cut_at = self.writes.get();
        }
        self.nodes.partition(partition, spot).await
    }

    async fn heal_partition(&self, partition: &Partition, spot: Spot<'_>) -> Proof {
        for node in &partition.isolated {
            let server = &mut self.servers.borrow_mut()[*node];
            server.evicted_until = Some(self.now() + self.profile.eviction);
            server.needs_all_peers |= self
                .profile
                .longest_lag
                .is_some_and(|most| self.writes.get() - server.cut_at >= most);
        }
        self.partitions.update(|count| count.saturating_sub(1));
        self.nodes.heal_partition(partition, spot).await
    }

    async fn fail_at_step(
        &self,
        nodes: &[usize],
        kills: bool,
        at: &AtStep,
    ) -> Result<(Vec<usize>, String), String> {
        self.nodes.fail_at_step(nodes, kills, at).await
    }

    async fn promote(&self, reachable: &[usize]) -> Result<Value, String> {
        self.nodes.promote(reachable).await
    }
}

impl Servers for Cluster {
    fn nodes(&self) -> &[Node] {
        &self.hosts
    }

    fn procedures(&self) -> Option<&dyn Procedures> {
        Some(&self.steps)
    }

    fn has_leader(&self) -> bool {
        true
    }

    async fn arm(&self, node: usize, trap: Trap) -> Result<(), DbError> {
        self.servers.borrow_mut()[node].trap = Some(trap);
        Ok(())
    }

    async fn sprung(&self, node: usize, limit: Duration) -> Result<Option<Hit>, DbError> {
        let end = self.now() + limit;
        self.until(node, |server| {
            server.hit.is_some() || server.trap.is_none() || self.now() >= end
        })
        .await;
        let server = &mut self.servers.borrow_mut()[node];
        server.trap = None;
        Ok(server.hit.clone())
    }

    async fn release(&self, node: usize, _: bool) -> Result<(), DbError> {
        let server = &mut self.servers.borrow_mut()[node];
        (server.trap, server.hit) = (None, None);
        Ok(())
    }

    async fn watched(&self, node: usize) -> Result<Watched, DbError> {
        let counts = self.servers.borrow()[node].counts.clone().into_iter();
        let points = counts.map(|(site, count)| Visited {
            site,
            count,
            holds_data: true,
            is_twin: false,
            uptime: Duration::MAX,
        });
        Ok(Watched {
            points: points.collect(),
            ..Watched::default()
        })
    }

    async fn runs(&self, node: usize) -> bool {
        self.is_up(node)
    }

    async fn halt(&self, node: usize) -> Result<(), DbError> {
        self.nodes.cluster.borrow_mut().kill(node);
        let server = &mut self.servers.borrow_mut()[node];
        let is_at_rename = server
            .hit
            .take()
            .is_some_and(|hit| hit.point.call == Call::Rename);
        server.bug = server.bug.or(self
            .profile
            .bug
            .filter(|bug| *bug != Bug::NeverStarts || is_at_rename));
        self.has_shown
            .set(self.has_shown.get() || server.bug.is_some());
        (server.is_paused, server.starts_at) = (
            false,
            self.profile.supervisor.map(|delay| self.now() + delay),
        );
        Ok(())
    }

    async fn launch(&self, node: usize) -> Result<(), DbError> {
        if !self.is_up(node) {
            self.servers.borrow_mut()[node].starts_at = Some(
                self.now()
                    + self.profile.start
                    + self.profile.silent_peer * self.partitions.get().min(1),
            );
        }
        self.until(node, |server| server.starts_at.is_none()).await;
        match self.bug_of(node) {
            Some(Bug::NeverStarts) => Err(DbError::System {
                doing: "start it".to_owned(),
                node: self.hosts[node].name.to_string(),
                cause: "it has exited".to_owned(),
            }),
            _ => Ok(()),
        }
    }

    async fn start_again(&self, _: &Effect, spot: Spot<'_>) -> Result<bool, Failure> {
        Ok(self.launch(spot.node).await.is_ok())
    }

    fn runs_server(&self, _: &Effect, _: Spot<'_>) -> bool {
        true
    }

    fn note_crashes(&self, tally: Tally) {
        self.tally.set(Some(tally));
    }
}
