//! A link that holds data, and delivers it when the fault ends. Dropped packets would come only after TCP's backoff.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::network::{Delay, HELD, Senders, divert, undivert};
use super::{Injection, Nature, Row, row};
use crate::hosts::agent;
use crate::nemesis::backend::{Failure, Proof};
use crate::nemesis::on_hosts::Site;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Hold {
    pub from: Senders,
    pub pass_bytes: usize,
    /// A round sets this to cut one bulk transfer, while all other data passes.
    #[serde(skip_serializing_if = "crate::settings::is_default")]
    cuts_transfer: bool,
}

impl Injection for Hold {
    const ROW: &'static Row = &row(
        "hold",
        Delay::ROW.undone_by,
        &["pass-bytes"],
        "Data from other nodes is held, and delivered later.",
    );
    const NATURE: Nature = Delay::NATURE;

    async fn inject(&self, site: &Site<'_>) -> Proof {
        let (name, node) = (Self::ROW.name, site.node());
        let job = agent::Job::Hold(agent::Hold {
            device: HELD.to_owned(),
            pass_bytes: self.pass_bytes,
            cuts_transfer: self.cuts_transfer,
            probe_ports: site.peers(&self.from).map(|peer| peer.ssh_port).collect(),
        });
        divert(site, name, &self.from, job).await?;
        let limit = site.spot.lasts.min(Duration::from_secs(20));
        let (held, proven) = tokio::join!(agent::effect(node, name, limit), self.prove(site));
        proven?;
        let held = held?.ok_or_else(|| {
            Failure::Missed(format!(
                "{} got no data to hold within {limit:?}",
                node.name
            ))
        })?;
        Ok(format!("{}: {held}", node.name))
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        undivert(site, Self::ROW.name).await
    }
}

impl Hold {
    /// A peer's SSH server accepts a connection, and its greeting does not arrive.
    async fn prove(&self, site: &Site<'_>) -> Result<(), Failure> {
        let Some(peer) = site
            .peers(&self.from)
            .next()
            .filter(|_| !self.cuts_transfer)
        else {
            return Ok(());
        };
        let calm = site.spot.calm();
        let greet = format!(
            "timeout 3 bash -c 'exec 3<>/dev/tcp/{}/{} && {{ read -rt 0.3 <&3 && echo greeted || echo silent; }}' || true",
            peer.address, peer.ssh_port
        );
        match &*site.run(&greet).await? {
            "greeted" => {
                Err(format!("data from {} still reaches {}", peer.name, site.node().name).into())
            }
            "" if calm.is_some() && calm == site.spot.calm() => {
                Err(format!("{} cannot connect to {}", site.node().name, peer.name).into())
            }
            _ => Ok(()),
        }
    }
}
