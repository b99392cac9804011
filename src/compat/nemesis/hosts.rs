//! Injects the released [`Change`]s on hosts, as the effects that runs use.
#![expect(deprecated, reason = "this is the deprecated module")]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use checkers::faults::FaultKind;
use checkers::history::Value;
use tokio::sync::Mutex;

use super::faults::Injector;
use super::schedule::{AtStep, Change};
use crate::hosts::footprint::MARGIN;
use crate::hosts::{ClockOrder, Cluster};
use crate::nemesis::backend::{self, Backend, ELECTION_LIMIT, POLL};
use crate::nemesis::board::{Board, Role, Spot};
use crate::nemesis::effects::{Effect, clock, disk, network, process};
use crate::nemesis::on_hosts::OnHosts;
use crate::nemesis::partition::Grudge;
use crate::nemesis::witness::{Services, Witness};
use crate::nemesis::{NemesisError, net};
use crate::systems::description::Word;

/// The effect that has the fields of a released one.
fn same<T: serde::de::DeserializeOwned>(released: &impl serde::Serialize) -> T {
    serde_json::to_value(released)
        .and_then(serde_json::from_value)
        .expect("it has the same fields")
}

/// Injects faults on the hosts of a cluster.
pub struct Hosts {
    hosts: OnHosts,
    /// The faults in force that are undone by kind.
    commands: Mutex<BTreeMap<(usize, FaultKind), Vec<Effect>>>,
}

impl Hosts {
    /// The hosts of this cluster.
    #[must_use]
    pub fn new(cluster: Arc<Cluster>) -> Self {
        let witness = Witness::new(Arc::clone(&cluster), Services::default());
        Self {
            hosts: OnHosts::new(cluster, Arc::new(witness)),
            commands: Mutex::default(),
        }
    }

    /// Injects an effect that is to last so long, or else heals it.
    async fn apply(
        &self,
        node: usize,
        id: usize,
        effect: &Effect,
        lasts: Option<Duration>,
    ) -> Result<String, String> {
        let board = &Board::new(self.hosts.names().len());
        let spot = Spot {
            overtime: Duration::ZERO,
            board,
            id,
            node,
            lasts: lasts.unwrap_or_default(),
            role: Role::Swaps,
        };
        let done = match lasts {
            Some(_) => self.hosts.inject(effect, spot).await,
            None => self.hosts.heal(effect, spot).await,
        };
        done.map_err(|failure| failure.to_string())
    }
}

impl Injector for Hosts {
    fn names(&self) -> &[Arc<str>] {
        self.hosts.names()
    }

    async fn leader(&self) -> Result<Option<usize>, String> {
        let (begun, all) = (Instant::now(), Vec::from_iter(0..self.names().len()));
        loop {
            let leader = self.hosts.leader(&all).await?;
            if leader.is_some() || begun.elapsed() > ELECTION_LIMIT {
                return Ok(leader);
            }
            tokio::time::sleep(POLL).await;
        }
    }

    async fn partition(&self, grudge: &Grudge, lasts: Duration) -> Result<String, NemesisError> {
        net::cut(&self.hosts.cluster, grudge, lasts + MARGIN).await
    }

    async fn heal(&self, cut: &Grudge) -> Result<String, NemesisError> {
        net::heal(&self.hosts.cluster, cut).await
    }

    async fn change(&self, node: usize, change: Change) -> Result<String, String> {
        let (injects, mut id) = (Some(Duration::ZERO), 0);
        let (effect, lasts) = match change {
            Change::Kill(options) => {
                let word = |value: &Value| Word::Text(value.as_str().unwrap_or_default().into());
                let options = options
                    .iter()
                    .map(|(name, value)| (name.to_string(), word(value)));
                (
                    Effect::Kill(process::Kill {
                        options: options.collect(),
                        ..Default::default()
                    }),
                    injects,
                )
            }
            Change::Start => (Effect::Kill(Default::default()), None),
            Change::Cut => (Effect::PowerLoss(disk::PowerLoss::default()), injects),
            Change::BreakDisk => (Effect::DiskError(disk::Error {}), injects),
            Change::LockDisk => (Effect::DiskReadOnly(disk::ReadOnly {}), injects),
            Change::CopyDisk => (Effect::DiskOld(disk::Old {}), injects),
            Change::RenewDisk => (Effect::DiskError(disk::Error {}), None),
            Change::Damage(damage) => (Effect::Damage(same(&damage)), injects),
            Change::StartDamaged => (Effect::Damage(Default::default()), None),
            Change::Leave => (Effect::Leave(process::Leave {}), injects),
            Change::Join => (Effect::Leave(process::Leave {}), None),
            Change::Pause(lasts) => (Effect::Pause(Default::default()), Some(lasts)),
            Change::Resume => (Effect::Pause(Default::default()), None),
            Change::Clock(
                ClockOrder {
                    ahead_ms: by_ms,
                    rate_percent,
                    strobe_ms,
                },
                lasts,
            ) => (
                Effect::Clock(clock::Clock {
                    by_ms,
                    rate_percent,
                    strobe_ms,
                    stays: false,
                }),
                Some(lasts),
            ),
            Change::Repeat(_) => (Effect::Repeat(network::Repeat {}), injects),
            Change::Slow(delay) => {
                let (delay, lasts) = delay.unzip();
                (Effect::Slow(same(&delay.unwrap_or_default())), lasts)
            }
            Change::Lose(Some((percent, from, lasts))) => {
                (Effect::Loss(network::Loss { percent, from }), Some(lasts))
            }
            Change::Lose(None) => (Effect::Loss(Default::default()), None),
            Change::Run(commands, lasts) => {
                let mut all = self.commands.lock().await;
                let of_kind = all.entry((node, commands.1)).or_default();
                id = of_kind.len();
                of_kind.push(commands.0.clone());
                (commands.0, Some(lasts))
            }
            Change::Undo(kind) => {
                let effects = self.commands.lock().await.remove(&(node, kind));
                let mut proof = String::new();
                for (id, effect) in effects
                    .ok_or("it was undone before its time")?
                    .into_iter()
                    .enumerate()
                {
                    proof = self.apply(node, id, &effect, None).await?;
                }
                return Ok(proof);
            }
        };
        self.apply(node, id, &effect, lasts).await
    }

    async fn fail_at_step(
        &self,
        nodes: &[usize],
        kind: FaultKind,
        at: &AtStep,
    ) -> Result<(Vec<usize>, String), String> {
        self.hosts
            .fail_at_step(
                nodes,
                kind != FaultKind::Pause,
                &backend::AtStep {
                    step: at.step.clone(),
                    within: at.within,
                },
            )
            .await
    }

    async fn promote(&self, reachable: &[usize]) -> Result<Value, String> {
        self.hosts.promote(reachable).await
    }

    async fn statuses(&self) -> Result<Value, String> {
        self.hosts.statuses().await
    }
}
