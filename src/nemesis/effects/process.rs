//! Faults of a node's process: signals, and leaving the cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use checkers::faults::FaultKind;
use checkers::history::Value;
use serde::{Deserialize, Serialize};

use super::{Effect, Injection, Nature, Outage, Overlap, Row, known, row};
use crate::hosts::remote::ask_all;
use crate::hosts::{Job, Members};
use crate::nemesis::backend::{Failure, Proof};
use crate::nemesis::on_hosts::{Site, offered};
use crate::settings::Span;
use crate::systems::description::Word;
use crate::systems::description::process::ALL;

const GRACE: Duration = Duration::from_secs(30);

pub(super) const SIGNAL: Nature = Nature {
    outage: Outage::Down,
    overlap: Overlap::Holds,
    hits_frozen: true,
    needs_process: true,
    ..Nature::PLAIN
};

type Options = BTreeMap<String, Word>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Kill {
    pub options: Options,
    pub step: Option<String>,
    pub process: Option<String>,
}

impl Injection for Kill {
    const ROW: &'static Row = &known(FaultKind::Kill);
    const NATURE: Nature = SIGNAL;

    async fn inject(&self, site: &Site<'_>) -> Proof {
        change_options(site, &self.options).await?;
        on_each(site, async |site| {
            take_down(site, site.processes()?.kill(site.node())).await
        })
        .await
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        restart_unless_undone(site, &self.options).await
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Stop {
    #[serde(default)]
    options: Options,
    grace: Option<Span>,
    process: Option<String>,
}

impl Injection for Stop {
    const ROW: &'static Row = &row(
        "stop",
        "start",
        &["grace"],
        "The process is shut down with SIGTERM and started again.",
    );
    const NATURE: Nature = SIGNAL;

    async fn inject(&self, site: &Site<'_>) -> Proof {
        change_options(site, &self.options).await?;
        on_each(site, async |site| self.stop(site).await).await
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        restart_unless_undone(site, &self.options).await
    }
}

impl Stop {
    async fn stop(&self, site: &Site<'_>) -> Proof {
        let (node, process) = (site.node(), site.processes()?);
        let how = crate::hosts::control::Shutdown {
            signal: process.stop_signal(),
            grace: self.grace.map_or(GRACE, |span| span.0),
            signalled: &|| site.spot.applied(),
            forced: &|| site.witness.note_forced_stop(site.spot.node),
        };
        let control = node.control(process.daemon(node));
        take_down(site, control.stop(how)).await
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Pause {
    step: Option<String>,
    process: Option<String>,
}

impl Injection for Pause {
    const ROW: &'static Row = &known(FaultKind::Pause);
    const NATURE: Nature = Nature {
        outage: Outage::Paused,
        overlap: Overlap::Overwrites,
        ..SIGNAL
    };

    async fn inject(&self, site: &Site<'_>) -> Proof {
        on_each(site, async |site| {
            let done = unless_crashed(
                site,
                site.processes()?.pause(site.node(), site.spot.lease()),
            )
            .await?;
            site.witness.set_paused(site.part(), true);
            site.spot.applied();
            Ok(format!(
                "{done}, and {}",
                site.witness.prove_silent(site.part(), false).await?
            ))
        })
        .await
    }

    /// Another pause may have hit other processes of the node meanwhile.
    async fn heal(&self, site: &Site<'_>) -> Proof {
        let mut paused = site.witness.paused(site.spot.node);
        if paused.is_empty() {
            paused.push(site.part());
        }
        let mut proofs = Vec::new();
        for part in paused.into_iter().rev() {
            proofs.push(resume(&site.of(part)).await?);
        }
        Ok(proofs.join("; "))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Leave {}

impl Injection for Leave {
    const ROW: &'static Row = &known(FaultKind::Leave);
    const NATURE: Nature = Nature {
        outage: Outage::Down,
        is_slow: true,
        needs_peers: true,
        ..Nature::PLAIN
    };

    async fn inject(&self, site: &Site<'_>) -> Proof {
        take_down(
            site,
            members(site)?.leave(&site.cluster.nodes, site.spot.node),
        )
        .await
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        let joined = members(site)?
            .join(&site.cluster.nodes, site.spot.node)
            .await?;
        site.watch().await;
        Ok(joined)
    }
}

impl Effect {
    /// The step of the protocol at which a reference node is to inject it itself.
    pub(crate) fn step(&self) -> Option<&str> {
        match self {
            Self::Kill(Kill { step, .. }) | Self::Pause(Pause { step, .. }) => step.as_deref(),
            _ => None,
        }
    }

    /// The process that it names.
    pub(crate) fn process(&self) -> Option<&str> {
        match self {
            Self::Kill(Kill { process, .. })
            | Self::Stop(Stop { process, .. })
            | Self::Pause(Pause { process, .. }) => process.as_deref(),
            _ => None,
        }
    }

    /// Has it hit that process, unless it names one or is no signal.
    pub(crate) fn default_to(&mut self, name: &str) {
        if let Self::Kill(Kill { process, .. })
        | Self::Stop(Stop { process, .. })
        | Self::Pause(Pause { process, .. }) = self
        {
            process.get_or_insert_with(|| name.to_owned());
        }
    }

    /// Whether it concerns the host, and so all its processes.
    pub(crate) fn hits_all_processes(&self) -> bool {
        match self {
            Self::Kill(_) | Self::Stop(_) | Self::Pause(_) => self.process() == Some(ALL),
            Self::Clock(_) | Self::Damage(_) | Self::DiskSlow(_) => false,
            _ => true,
        }
    }

    /// The options of the system that it changes.
    pub(crate) fn options(&self) -> Options {
        match self {
            Self::Kill(Kill { options, .. }) | Self::Stop(Stop { options, .. }) => options.clone(),
            _ => self
                .rounds()
                .map(|all| all.options.clone())
                .unwrap_or_default(),
        }
    }
}

fn members<'a>(site: &Site<'a>) -> Result<&'a dyn Members, String> {
    offered(site.cluster.db.members(), "steps to leave and join")
}

pub(crate) fn chosen(options: &Options) -> crate::hosts::Chosen {
    let all = options.iter();
    all.map(|(name, word)| (name.as_str().into(), Value::str(&word.to_string())))
        .collect()
}

async fn change_options(site: &Site<'_>, options: &Options) -> Result<(), String> {
    if !options.is_empty() {
        site.witness.note_build(site.spot.node).await;
        site.processes()?
            .change_options(site.node(), &chosen(options));
    }
    Ok(())
}

/// Signals the processes of a fault one after the other; first those that could restart the others.
async fn on_each(site: &Site<'_>, signal: impl AsyncFn(&Site<'_>) -> Proof) -> Proof {
    if site.witness.parts(site.spot.node).len() == 1 {
        return signal(site).await;
    }
    let mut parts = site.parts.clone();
    parts.sort_by_key(|part| site.witness.service(*part).is_supervised);
    let (mut proofs, mut has_hit) = (Vec::new(), false);
    for part in parts {
        let (site, service) = (site.of(part), site.witness.service(part));
        let is_away = service.is_supervised && site.processes()?.find(site.node()).await.is_err();
        proofs.push(match (site.witness.is_down(part), is_away) {
            (true, _) => format!("{} is down already", service.process),
            (_, true) => {
                site.excuse().await;
                format!("{} did not run just then", service.process)
            }
            _ => format!("{}: {}", service.process, signal(&site).await?),
        });
        has_hit |= !is_away;
    }
    match has_hit {
        true => Ok(proofs.join("; ")),
        false => Err(Failure::Missed(proofs.join("; "))),
    }
}

/// A process that has crashed cannot get a signal, and that is the finding.
async fn unless_crashed(site: &Site<'_>, signal: Job<'_, String>) -> Proof {
    match signal.await {
        Err(_) if site.has_crashed().await => Ok(format!("{} had crashed", site.node().name)),
        done => Ok(done?),
    }
}

async fn resume(site: &Site<'_>) -> Proof {
    let resumed = unless_crashed(site, site.processes()?.resume(site.node())).await;
    let (part, witness) = (site.part(), site.witness);
    let resumed = match resumed {
        Err(_) if witness.service(part).is_supervised => {
            let undone = witness.note_undone(part, site.spot.id).await;
            Ok(undone.unwrap_or_else(|| {
                format!("its supervisor has ended {}", witness.service(part).process)
            }))
        }
        resumed => resumed,
    };
    witness.set_paused(part, false);
    resumed
}

/// Ends a process by `end`, and proves that it no longer serves.
pub(super) async fn take_down(site: &Site<'_>, end: Job<'_, String>) -> Proof {
    let had_crashed = site.excuse().await;
    let done = match end.await {
        Err(_) if had_crashed => format!("{} had crashed", site.node().name),
        // The proof below shows that it is gone.
        Err(_) if site.witness.is_harmed(site.part()) => {
            format!("{} had exited after its fault", site.node().name)
        }
        done => done?,
    };
    site.parts
        .iter()
        .for_each(|part| site.witness.set_down(*part));
    site.spot.applied();
    Ok(format!(
        "{done}, and {}",
        site.witness.prove_silent(site.part(), true).await?
    ))
}

/// A kill is proven again at its end: a supervisor may have undone it.
async fn restart_unless_undone(site: &Site<'_>, options: &Options) -> Proof {
    let undone = ask_all(&site.parts, |part| {
        site.witness.note_undone(*part, site.spot.id)
    })
    .await;
    let started = restart(site).await?;
    if !options.is_empty() {
        site.witness.note_build(site.spot.node).await;
    }
    Ok(Vec::from_iter(undone.into_iter().flatten().chain([started])).join("; "))
}

/// Starts the processes of a fault, and those that other faults have left down or paused.
pub(super) async fn restart(site: &Site<'_>) -> Proof {
    let (witness, mut parts) = (site.witness, site.witness.parts(site.spot.node));
    parts.retain(|part| site.parts.contains(part) || witness.is_down(*part));
    for part in witness.paused(site.spot.node) {
        match parts.contains(&part) {
            true => witness.set_paused(part, false),
            false => drop(resume(&site.of(part)).await?),
        }
    }
    let started = ask_all(&parts, async |part| start(&site.of(*part)).await).await;
    let mut proofs = started.into_iter().collect::<Result<Vec<_>, _>>()?;
    proofs.dedup();
    Ok(proofs.join("; "))
}

/// Starts a process and waits until it is ready. Other faults can hit it as soon as it exists.
async fn start(site: &Site<'_>) -> Proof {
    let (processes, node, spot) = (site.processes()?, site.node(), site.spot);
    let runs = site.witness.begin_start(site.part());
    let is_hit_again = async {
        let mut wait = Duration::from_millis(15);
        loop {
            tokio::time::sleep(wait).await;
            if processes.find(node).await.is_ok() {
                break;
            }
            wait = (wait * 5 / 4).min(Duration::from_secs(1));
        }
        spot.applied();
        spot.is_taken_down_again().await;
    };
    let is_ready = async {
        let mut calm = spot.calm();
        let mut started = if runs {
            processes.await_start(node)
        } else {
            processes.start(node)
        }
        .await;
        // Other faults may have kept it from its peers.
        while started.is_err()
            && (calm.is_none() || calm != spot.calm())
            && processes.find(node).await.is_ok()
        {
            calm = spot.calm();
            started = processes.await_start(node).await;
        }
        let started = started?;
        site.watch().await;
        Ok(started)
    };
    tokio::select! {
        biased;
        () = is_hit_again => Ok(format!("{} was hit again while it started", node.name)),
        proof = is_ready => proof,
    }
}
