//! Faults of a node's process: signals, and leaving the cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use checkers::faults::FaultKind;
use checkers::history::Value;
use serde::{Deserialize, Serialize};

use super::{Effect, Injection, Nature, Outage, Overlap, Row, released, row};
use crate::hosts::{Job, Members};
use crate::nemesis::backend::Proof;
use crate::nemesis::on_hosts::{Site, offered};
use crate::settings::Span;
use crate::systems::description::Word;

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
}

impl Injection for Kill {
    const ROW: &'static Row = &released(FaultKind::Kill);
    const NATURE: Nature = SIGNAL;

    async fn inject(&self, site: &Site<'_>) -> Proof {
        change_options(site, &self.options)?;
        take_down(site, site.processes()?.kill(site.node())).await
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        restart(site).await
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Stop {
    #[serde(default)]
    options: Options,
    grace: Option<Span>,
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
        change_options(site, &self.options)?;
        let (node, grace) = (site.node(), self.grace.map_or(GRACE, |span| span.0));
        let daemon = site.processes()?.daemon(node);
        let stop = async {
            let processes = daemon.terminate(node).await?;
            site.spot.applied();
            Ok(match daemon.await_exit(node, &processes, grace).await? {
                true => format!("{} exited after SIGTERM", node.name),
                false => format!(
                    "{} did not exit within {grace:?} of SIGTERM, so it was killed",
                    node.name
                ),
            })
        };
        take_down(site, Box::pin(stop)).await
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        restart(site).await
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Pause {
    step: Option<String>,
}

impl Injection for Pause {
    const ROW: &'static Row = &released(FaultKind::Pause);
    const NATURE: Nature = Nature {
        outage: Outage::Paused,
        overlap: Overlap::Overwrites,
        ..SIGNAL
    };

    async fn inject(&self, site: &Site<'_>) -> Proof {
        let done = unless_crashed(
            site,
            site.processes()?.pause(site.node(), site.spot.lease()),
        )
        .await?;
        site.spot.applied();
        Ok(format!(
            "{done}, and {}",
            site.witness.prove_silent(site.spot.node, false).await?
        ))
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        unless_crashed(site, site.processes()?.resume(site.node())).await
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Leave {}

impl Injection for Leave {
    const ROW: &'static Row = &released(FaultKind::Leave);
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
        site.witness.watch(site.spot.node).await;
        Ok(joined)
    }
}

impl Effect {
    /// The step of the protocol at which a reference node is to inject it itself.
    pub(crate) fn step(&self) -> Option<&str> {
        match self {
            Self::Kill(Kill { step, .. }) | Self::Pause(Pause { step }) => step.as_deref(),
            _ => None,
        }
    }

    /// The options of the system that it changes.
    pub(crate) fn options(&self) -> Options {
        match self {
            Self::Kill(Kill { options, .. }) | Self::Stop(Stop { options, .. }) => options.clone(),
            _ => Options::new(),
        }
    }
}

fn members<'a>(site: &Site<'a>) -> Result<&'a dyn Members, String> {
    offered(site.cluster.db.members(), "steps to leave and join")
}

fn change_options(site: &Site<'_>, options: &Options) -> Result<(), String> {
    if !options.is_empty() {
        let options = options
            .iter()
            .map(|(name, word)| (name.as_str().into(), Value::str(&word.to_string())));
        site.processes()?
            .change_options(site.node(), &options.collect());
    }
    Ok(())
}

/// A node that has crashed cannot get a signal, and that is the finding.
async fn unless_crashed(site: &Site<'_>, signal: Job<'_, String>) -> Proof {
    match signal.await {
        Err(_) if site.witness.has_crashed(site.spot.node).await => {
            Ok(format!("{} had crashed", site.node().name))
        }
        done => Ok(done?),
    }
}

/// Ends a node by `end`, and proves that it no longer serves.
pub(super) async fn take_down(site: &Site<'_>, end: Job<'_, String>) -> Proof {
    let had_crashed = site.excuse().await;
    let done = match end.await {
        Err(_) if had_crashed => format!("{} had crashed", site.node().name),
        done => done?,
    };
    site.spot.applied();
    Ok(format!(
        "{done}, and {}",
        site.witness.prove_silent(site.spot.node, true).await?
    ))
}

/// Starts a node and waits until it is ready. Other faults can hit it as soon as its process exists.
pub(super) async fn restart(site: &Site<'_>) -> Proof {
    let (processes, node, spot) = (site.processes()?, site.node(), site.spot);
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
        let mut started = processes.start(node).await;
        // Other faults may have kept it from its peers.
        while started.is_err()
            && (calm.is_none() || calm != spot.calm())
            && processes.find(node).await.is_ok()
        {
            calm = spot.calm();
            started = processes.await_start(node).await;
        }
        let started = started?;
        site.witness.watch(spot.node).await;
        Ok(started)
    };
    tokio::select! {
        biased;
        () = is_hit_again => Ok(format!("{} was hit again while it started", node.name)),
        proof = is_ready => proof,
    }
}
