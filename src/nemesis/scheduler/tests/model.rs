//! A backend that only remembers what is in force, and panics at a call that a host could not follow.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use checkers::history::Value;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;

use crate::nemesis::backend::{AtStep, Backend, Failure, Partition, Proof, Spot};
use crate::nemesis::board::Role;
use crate::nemesis::effects::{Effect, Outage, Overlap};

/// Every fault that takes a node down is of this kind.
pub(super) const DOWN: &str = "down";
pub(super) const PAUSE: &str = "pause";
pub(super) const BROKEN: &str = "the model broke";

/// A node, and a kind of fault.
pub(super) type Place = (usize, &'static str);

pub(super) fn kind(effect: &Effect) -> &'static str {
    match effect.nature().outage {
        Outage::Down => DOWN,
        _ => effect.row().name,
    }
}

/// Whether a node has one fault of that kind at a time. Commands do not know of each other.
pub(super) fn is_exclusive(effect: &Effect) -> bool {
    kind(effect) == DOWN || effect.nature().overlap != Overlap::Apart
}

pub(super) struct Model {
    names: Vec<Arc<str>>,
    rng: RefCell<ChaCha8Rng>,
    /// On the run's clock.
    pub now: Cell<Duration>,
    pub timers: RefCell<Vec<(Duration, Waker)>>,
    pub in_force: RefCell<BTreeMap<Place, Effect>>,
    /// The other faults in force, partitions among them: the id of each, and its node or slot.
    pub by_id: RefCell<BTreeSet<(usize, &'static str, usize)>>,
    /// When a kill or a reboot last ended the faults of a place.
    pub wiped: RefCell<BTreeMap<Place, Duration>>,
    busy: RefCell<BTreeSet<Place>>,
    /// For each node, the starts and ends of its reboots: odd during one.
    boots: RefCell<Vec<usize>>,
    leader: Cell<usize>,
    /// So many more injections succeed, and the next fails half-way.
    pub breaks_after: Cell<Option<usize>>,
}

/// With `ON_HOSTS` its calls take random times, and fail if their node reboots or falls silent.
#[derive(Clone)]
pub(super) struct Nodes<const ON_HOSTS: bool>(pub Rc<Model>);

impl Model {
    pub(super) fn new(nodes: usize, rng: ChaCha8Rng) -> Self {
        Self {
            names: (1..=nodes).map(|node| format!("n{node}").into()).collect(),
            rng: RefCell::new(rng),
            now: Cell::default(),
            timers: RefCell::default(),
            in_force: RefCell::default(),
            by_id: RefCell::default(),
            wiped: RefCell::default(),
            busy: RefCell::default(),
            boots: RefCell::new(vec![0; nodes]),
            leader: Cell::default(),
            breaks_after: Cell::default(),
        }
    }

    fn chance(&self, of: f64) -> bool {
        self.rng.borrow_mut().random_bool(of)
    }

    async fn sleep(&self, most_ms: u64) {
        let ms = self.rng.borrow_mut().random_range(1..=most_ms);
        let (until, mut is_set) = (self.now.get() + Duration::from_millis(ms), false);
        poll_fn(|context| {
            if self.now.get() >= until {
                return Poll::Ready(());
            }
            if !std::mem::replace(&mut is_set, true) {
                self.timers
                    .borrow_mut()
                    .push((until, context.waker().clone()));
            }
            Poll::Pending
        })
        .await;
    }

    fn has(&self, node: usize, kind: &'static str) -> bool {
        self.in_force.borrow().contains_key(&(node, kind))
    }

    fn responds(&self, node: usize) -> bool {
        ![DOWN, PAUSE, "unreachable"]
            .iter()
            .any(|kind| self.has(node, kind))
    }

    fn wipe(&self, node: usize, ends: impl Fn(&Effect) -> bool) {
        self.in_force.borrow_mut().retain(|place, effect| {
            let ends = place.0 == node && ends(effect);
            if ends {
                self.wiped.borrow_mut().insert(*place, self.now.get());
            }
            !ends
        });
    }

    fn set(&self, node: usize, effect: &Effect) {
        let kind = kind(effect);
        let was = self
            .in_force
            .borrow_mut()
            .insert((node, kind), effect.clone());
        assert!(
            was.is_none() || effect.nature().overlap == Overlap::Overwrites,
            "{effect:?} is injected on node {node} over {was:?}"
        );
        assert!(
            kind != PAUSE || !self.has(node, DOWN),
            "node {node} is paused while it is down"
        );
        if kind == DOWN {
            self.wipe(node, |effect| effect.nature().outage == Outage::Paused);
        }
    }

    /// Runs what nothing else may do at that place meanwhile.
    async fn alone<T>(&self, (node, kind): Place, act: impl Future<Output = T>) -> T {
        let place = (node, if kind == PAUSE { DOWN } else { kind });
        assert!(
            self.busy.borrow_mut().insert(place),
            "two calls at once at {place:?}"
        );
        let done = act.await;
        self.busy.borrow_mut().remove(&place);
        done
    }
}

impl<const ON_HOSTS: bool> Nodes<ON_HOSTS> {
    async fn take_time(&self) {
        if ON_HOSTS {
            self.0
                .sleep(if self.0.chance(0.1) { 900 } else { 40 })
                .await;
        }
    }

    /// Sends a command to a host.
    async fn reach(&self, node: usize) -> Result<(), String> {
        let boots = || self.0.boots.borrow()[node];
        let before = boots();
        self.take_time().await;
        let is_reached = before % 2 == 0 && before == boots();
        is_reached
            .then_some(())
            .ok_or(format!("node {node} rebooted"))
    }

    /// Most faults say that they are applied before they are proven.
    async fn prove(&self, spot: Spot<'_>) -> Proof {
        if ON_HOSTS && self.0.chance(0.8) {
            spot.applied();
        }
        self.take_time().await;
        Ok("seen".into())
    }

    async fn reboot(&self, spot: Spot<'_>) {
        let reboot = async {
            self.0.boots.borrow_mut()[spot.node] += 1;
            self.take_time().await;
            self.0.wipe(spot.node, |effect| {
                kind(effect) != DOWN && !effect.nature().is_slow
            });
            self.0.boots.borrow_mut()[spot.node] += 1;
        };
        if ON_HOSTS {
            spot.reboot(reboot).await;
        }
    }

    async fn restart(&self, spot: Spot<'_>) -> Proof {
        let start = async {
            self.take_time().await;
            let was = self.0.in_force.borrow_mut().remove(&(spot.node, DOWN));
            assert!(was.is_some(), "node {} is started while it runs", spot.node);
        };
        self.0.alone((spot.node, DOWN), start).await;
        if ON_HOSTS && self.0.chance(0.8) {
            spot.applied();
            let is_ready = async {
                self.take_time().await;
                while self.0.has(spot.node, PAUSE) {
                    self.take_time().await;
                }
            };
            tokio::select! {
                biased;
                () = spot.is_taken_down_again() => {}
                () = is_ready => {}
            }
        }
        Ok("started".into())
    }

    async fn inject_on(&self, effect: &Effect, spot: Spot<'_>) -> Proof {
        let (model, node) = (&self.0, spot.node);
        self.reach(node).await?;
        if is_exclusive(effect) {
            model.set(node, effect);
        } else if !effect.is_instant() {
            model
                .by_id
                .borrow_mut()
                .insert((spot.id, kind(effect), node));
        }
        if let Effect::PowerLoss(_) = effect {
            self.reboot(spot).await;
        }
        if let Some(left) = model.breaks_after.take() {
            model
                .breaks_after
                .set(Some(left.checked_sub(1).ok_or(BROKEN.to_owned())?));
        }
        if ON_HOSTS && effect.nature().asks_node && !model.responds(node) {
            return Err(format!("node {node} does not respond").into());
        }
        self.prove(spot).await
    }

    async fn heal_on(&self, effect: &Effect, spot: Spot<'_>) -> Proof {
        let (model, place) = (&self.0, (spot.node, kind(effect)));
        if ON_HOSTS && effect.nature().asks_node && model.chance(0.5) {
            spot.until_it_responds().await;
        }
        self.reach(spot.node).await?;
        model
            .by_id
            .borrow_mut()
            .remove(&(spot.id, place.1, spot.node));
        let was = model.in_force.borrow_mut().remove(&place);
        if is_exclusive(effect) && was.is_none() && spot.role != Role::Swaps {
            return Err(format!("{place:?} is not in force").into());
        }
        Ok("healed".into())
    }
}

impl<const ON_HOSTS: bool> Backend for Nodes<ON_HOSTS> {
    const IS_REAL_TIME: bool = ON_HOSTS;
    type Servers = crate::nemesis::on_hosts::OnHosts;

    fn names(&self) -> &[Arc<str>] {
        &self.0.names
    }

    async fn leader(&self, among: &[usize]) -> Result<Option<usize>, String> {
        self.take_time().await;
        let model = &self.0;
        if !model.responds(model.leader.get()) {
            let next = (0..model.names.len()).find(|node| model.responds(*node));
            model.leader.set(next.unwrap_or_default());
        }
        Ok(Some(model.leader.get()).filter(|node| among.contains(node) && model.responds(*node)))
    }

    async fn statuses(&self) -> Result<Value, String> {
        self.take_time().await;
        let status = Value::map([("role", "follower".into()), ("last", vec![1].into())]);
        Ok(Value::map(
            self.names().iter().map(|name| (&**name, status.clone())),
        ))
    }

    async fn inject(&self, effect: &Effect, spot: Spot<'_>) -> Proof {
        let inject = self.inject_on(effect, spot);
        match is_exclusive(effect) {
            true => self.0.alone((spot.node, kind(effect)), inject).await,
            false => inject.await,
        }
    }

    async fn heal(&self, effect: &Effect, spot: Spot<'_>) -> Proof {
        let (place, heal) = ((spot.node, kind(effect)), self.heal_on(effect, spot));
        match effect {
            Effect::DiskError(_) => self.0.alone(place, self.reboot(spot)).await,
            _ if place.1 == DOWN => {}
            Effect::DiskOld(_) | Effect::DiskFull(_) => {
                let is_old = effect.nature().restarts_at_end;
                if is_old {
                    self.0.in_force.borrow_mut().remove(&place);
                } else {
                    self.0.alone(place, heal).await?;
                }
                if !spot.take_down().await {
                    return Ok("it made room".into());
                }
                self.0.set(spot.node, &Effect::Kill(Default::default()));
                if is_old {
                    self.0.alone((spot.node, DOWN), self.reboot(spot)).await;
                }
            }
            _ if is_exclusive(effect) => return self.0.alone(place, heal).await,
            _ => return heal.await,
        }
        self.restart(spot).await
    }

    async fn partition(&self, partition: &Partition, spot: Spot<'_>) -> Proof {
        let own = (spot.id, "partition", partition.slot);
        let takes_slot =
            |other: &(usize, &str, usize)| *other != own && (other.1, other.2) == (own.1, own.2);
        assert!(
            !self.0.by_id.borrow().iter().any(takes_slot),
            "the slot of {own:?} is taken"
        );
        self.reach(partition.near[0]).await?;
        self.0.by_id.borrow_mut().insert(own);
        self.prove(spot).await
    }

    async fn is_unfelt(&self, _: &Partition) -> bool {
        self.0.chance(0.3)
    }

    async fn heal_partition(&self, partition: &Partition, spot: Spot<'_>) -> Proof {
        self.reach(partition.near[0]).await?;
        self.0
            .by_id
            .borrow_mut()
            .remove(&(spot.id, "partition", partition.slot));
        self.prove(spot).await
    }

    async fn fail_at_step(
        &self,
        nodes: &[usize],
        kills: bool,
        _: &AtStep,
    ) -> Result<(Vec<usize>, String), String> {
        self.0.alone((0, "operator"), self.0.sleep(100)).await;
        let runs = |node: &usize| !self.0.has(*node, DOWN) && !self.0.has(*node, PAUSE);
        let hit = nodes.iter().copied().find(runs);
        let effect = match kills {
            true => Effect::Kill(Default::default()),
            false => Effect::Pause(Default::default()),
        };
        hit.inspect(|node| self.0.set(*node, &effect));
        Ok((Vec::from_iter(hit), "at the step".into()))
    }

    async fn promote(&self, reachable: &[usize]) -> Result<Value, String> {
        self.0.alone((0, "operator"), self.0.sleep(100)).await;
        self.0
            .leader
            .set(reachable.last().copied().unwrap_or_default());
        Ok(Value::map([]))
    }

    async fn watch_logs(
        &self,
        _: Spot<'_>,
        _: &str,
        _: Option<Duration>,
        found: impl FnOnce(String),
        ends: impl Future<Output = ()>,
    ) -> Result<(), Failure> {
        let logs = async {
            self.0.sleep(8_000).await;
            found("a line".into());
            std::future::pending().await
        };
        tokio::select! {
            biased;
            () = ends => Ok(()),
            never = logs => never,
        }
    }
}
