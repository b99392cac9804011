//! Faults of the network. Their proofs count packets, so that they work beside each other.

use std::sync::Arc;
use std::time::{Duration, Instant};

use checkers::faults::FaultKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::script::Script;
use super::{Effect, Injection, Nature, Outage, Overlap, Row, known};
use crate::hosts::agent;
use crate::nemesis::backend::{Failure, Proof};
use crate::nemesis::net::NETWORK_SCRIPTS;
use crate::nemesis::on_hosts::Site;
use crate::nemesis::{addresses, net};

const NETWORK: Nature = Nature {
    overlap: Overlap::Replaces,
    disturbs_network: true,
    needs_peers: true,
    ..Nature::PLAIN
};

/// Sets `device` to the one that leads to the other nodes.
const DEVICE: &str =
    "device=$(ip -o route get ${OTHERS%% *}); device=${device#* dev }; device=${device%% *}\n";

/// The names of nodes that send packets; none for all.
pub(crate) type Senders = Vec<Arc<str>>;

/// It concerns all nodes at once, so the scheduler gives it to [`net::Cut`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Partition {
    /// One other node still reaches both sides.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub partial: bool,
    /// The nodes that it is cut off from; none for all but the clients' proxy.
    pub from: Senders,
    pub direction: Option<Direction>,
}

/// Which packets a partition drops.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Direction {
    /// Those to the target and from it.
    Both,
    /// Those to the target.
    In,
    /// Those from the target.
    Out,
}

impl Injection for Partition {
    const ROW: &'static Row = &known(FaultKind::Partition);
    const NATURE: Nature = NETWORK;

    async fn inject(&self, _: &Site<'_>) -> Proof {
        Err("a partition is not a fault of one node".to_owned().into())
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Repeat {}

impl Injection for Repeat {
    const ROW: &'static Row = &known(FaultKind::Repeat);
    const NATURE: Nature = Nature {
        overlap: Overlap::Overwrites,
        ..Nature::PLAIN
    };

    async fn inject(&self, _: &Site<'_>) -> Proof {
        Err("this fault exists in the simulation only".to_owned().into())
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Loss {
    pub percent: u64,
    pub from: Senders,
}

impl Injection for Loss {
    const ROW: &'static Row = &known(FaultKind::Loss);
    const NATURE: Nature = Nature {
        overlap: Overlap::Overwrites,
        ..NETWORK
    };

    async fn inject(&self, site: &Site<'_>) -> Proof {
        let (cluster, spot) = (site.cluster, site.spot);
        let senders =
            net::start_loss(cluster, spot.node, self.percent, &self.from, spot.lease()).await?;
        spot.applied();
        Ok(net::prove_loss(cluster, spot.node, self.percent, &senders).await?)
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        Ok(net::lose_no_more(site.cluster, site.spot.node).await?)
    }
}

/// Resets the connections to other nodes, but for those of SSH, by which other faults are proven.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Reset {}

impl Injection for Reset {
    const ROW: &'static Row = &known(FaultKind::Reset);
    const NATURE: Nature = NETWORK;

    async fn inject(&self, site: &Site<'_>) -> Proof {
        let proof = Script::new(site, Self::ROW.name)
            .inject(
                &NETWORK_SCRIPTS.call("reset_peers", &[]),
                &remove("inet schism_reset"),
                &NETWORK_SCRIPTS.call("prove_reset", &[]),
            )
            .await?;
        addresses::prove_one_network(site.cluster, site.spot.node, Self::ROW.name).await?;
        Ok(proof)
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        Script::new(site, Self::ROW.name)
            .heal("nft list table inet schism_reset")
            .await
    }
}

/// Drops what clients send: all that may connect, and is not a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Unreachable {}

impl Injection for Unreachable {
    const ROW: &'static Row = &known(FaultKind::Unreachable);
    const NATURE: Nature = Nature {
        outage: Outage::Unreachable,
        overlap: Overlap::Replaces,
        ..Nature::PLAIN
    };

    async fn inject(&self, site: &Site<'_>) -> Proof {
        let script = Script::new(site, Self::ROW.name);
        script
            .start(
                &NETWORK_SCRIPTS.call("drop_clients", &[]),
                &remove("inet schism_clients"),
            )
            .await?;
        site.spot.applied();
        let silent = site.witness.prove_unreachable(site.spot.node).await?;
        script
            .expect(
                &NETWORK_SCRIPTS.call("prove_clients_dropped", &[]),
                true,
                "no packet of a client was dropped",
            )
            .await?;
        Ok(silent)
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        Script::new(site, Self::ROW.name)
            .heal("nft list table inet schism_clients")
            .await
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Throttle {
    pub kbit_per_s: i64,
}

impl Injection for Throttle {
    const ROW: &'static Row = &known(FaultKind::Throttle);
    const NATURE: Nature = NETWORK;

    fn validate(&self) -> Result<(), String> {
        match self.kbit_per_s {
            0 => Err("kbit-per-s must be at least 1".into()),
            _ => Ok(()),
        }
    }

    async fn inject(&self, site: &Site<'_>) -> Proof {
        let kbit_per_s = self.kbit_per_s;
        let run = format!(
            "{DEVICE}tc qdisc add dev $device root handle 5c: htb || exit 1\n\
             tc class add dev $device parent 5c: classid 5c:1 htb rate {kbit_per_s}kbit burst 2k || exit 1\n\
             for other in $OTHERS; do\n\
             case $other in *:*) family='ipv6 u32 match ip6' ;; *) family='ip u32 match ip' ;; esac\n\
             tc filter add dev $device parent 5c: protocol $family dst $other flowid 5c:1 || exit 1\n\
             done"
        );
        let undo = format!("{DEVICE}tc qdisc del dev $device root handle 5c:");
        // Something that is sent had to wait. As little as can be, since it delays the system too.
        let proof = format!(
            "{DEVICE}for count in 4 16 64 256; do\n\
             bash -c 'for one in $(seq $1); do printf %01000d 0 >/dev/udp/$0/9; done' ${{OTHERS%% *}} $count 2>/dev/null\n\
             tc -s class show dev $device | grep -q 'overlimits [1-9]' && exit\n\
             done"
        );
        let undo = format!("{undo} || ! tc class show dev $device | grep -q 5c:1");
        let proof = Script::new(site, Self::ROW.name)
            .inject(&run, &undo, &proof)
            .await?;
        addresses::prove_one_network(site.cluster, site.spot.node, Self::ROW.name).await?;
        Ok(proof)
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        Script::new(site, Self::ROW.name)
            .heal(&format!("{DEVICE}tc class show dev $device | grep -q 5c:1"))
            .await
    }
}

/// What becomes of packets that come from other nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Delay {
    /// They take up to so many milliseconds longer.
    pub up_to_ms: u64,
    /// So many percent arrive twice.
    pub again_percent: u64,
    /// So many percent do not wait, and overtake others.
    pub overtake_percent: u64,
    /// From these.
    pub from: Senders,
}

/// Sends packets from other nodes through a pair of devices, at whose far end the agent holds them.
const SLOW: &str = "netdev schism_slow";

impl Injection for Delay {
    const ROW: &'static Row = &known(FaultKind::Slow);
    const NATURE: Nature = Nature {
        needs_agent: true,
        ..NETWORK
    };

    fn validate(&self) -> Result<(), String> {
        match self.overtake_percent > 0 && self.up_to_ms == 0 {
            true => Err("overtake-percent needs up-to-ms: packets overtake those that wait".into()),
            false => Ok(()),
        }
    }

    async fn inject(&self, site: &Site<'_>) -> Proof {
        let job = agent::Job::Delay(agent::Delay {
            device: HELD.to_owned(),
            at_least: Duration::ZERO,
            up_to: Duration::from_millis(self.up_to_ms),
            again_percent: self.again_percent,
            overtake_percent: self.overtake_percent,
        });
        divert(site, Self::ROW.name, &self.from, job).await?;
        let held = self.prove_held(site).await?;
        self.prove_late(site).await?;
        Ok(format!("{}: {held}", site.node().name))
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        undivert(site, Self::ROW.name).await
    }
}

/// The device at which the agent gets the packets.
pub(super) const HELD: &str = "schism-held";

/// Leads the packets from these nodes through a job of the agent.
pub(super) async fn divert(
    site: &Site<'_>,
    name: &'static str,
    from: &Senders,
    job: agent::Job,
) -> Result<(), Failure> {
    let script = Script::new(site, name);
    let undo = format!(
        "{} && {{ ip link del schism-slow 2>/dev/null || true; }}",
        remove(SLOW)
    );
    script
        .start(
            &format!("{DEVICE}{NETWORK_SCRIPTS}add_slow_devices $device"),
            &undo,
        )
        .await?;
    agent::start(site.node(), name, job, site.spot.lease()).await?;
    let rules = site.peers(from).map(|peer| {
        let family = if peer.address.is_ipv4() { "ip" } else { "ip6" };
        format!("{family} saddr {} fwd to schism-slow;", peer.address)
    });
    let divert = format!(
        "{DEVICE}nft -f - <<END\ntable {SLOW} {{\n\
             chain input {{ type filter hook ingress device $device priority 0; {} }}\n\
             chain held {{ type filter hook ingress device schism-held priority 0; drop; }}\n}}\nEND",
        rules.collect::<String>()
    );
    script
        .expect(&divert, true, "its packets cannot be diverted")
        .await?;
    site.spot.applied();
    addresses::prove_one_network(site.cluster, site.spot.node, name).await?;
    Ok(())
}

pub(super) async fn undivert(site: &Site<'_>, name: &str) -> Proof {
    site.run(&remove(SLOW)).await?;
    site.spot.applied();
    agent::end(site.node(), name).await?;
    Script::new(site, name)
        .heal("ip link show dev schism-slow")
        .await
}

impl Delay {
    /// Packets that a peer sends must reach the agent.
    async fn prove_held(&self, site: &Site<'_>) -> Proof {
        for peer in site.peers(&self.from).cycle().take(60) {
            if let Some(held) =
                agent::effect(site.node(), Self::ROW.name, Duration::from_millis(30)).await?
            {
                return Ok(held);
            }
            net::send_probes(peer, site.node(), 30).await?;
        }
        Err(format!(
            "no packet of another node was delayed on {}",
            site.node().name
        )
        .into())
    }

    /// Unless another fault interferes, a connection must take more than a quarter of the longest delay.
    async fn prove_late(&self, site: &Site<'_>) -> Result<(), Failure> {
        let (begun, longest) = (Instant::now(), Duration::from_millis(self.up_to_ms));
        for peer in site.peers(&self.from).cycle() {
            // A long delay could not be measured before the fault is to end.
            if !site.spot.has_network_alone() || longest.is_zero() || longest * 4 > site.spot.lasts
            {
                break;
            }
            let connect = format!(
                "timeout {} bash -c 'begun=${{EPOCHREALTIME/[.,]/}}; exec 3<>/dev/tcp/{}/{} &&\n\
                 echo $((${{EPOCHREALTIME/[.,]/}} - begun))' || true",
                longest.as_secs_f64() * 2.0 + 0.3,
                peer.address,
                peer.ssh_port
            );
            if site
                .run(&connect)
                .await?
                .parse()
                .is_ok_and(|took| Duration::from_micros(took) > longest / 4)
            {
                break;
            }
            if begun.elapsed() > Duration::from_secs(8) {
                return Err(format!(
                    "connections from {} are not slower, or fail",
                    site.node().name
                )
                .into());
            }
        }
        Ok(())
    }
}

impl Effect {
    /// The nodes whose packets it concerns; none for all.
    pub(crate) fn senders(&self) -> &[Arc<str>] {
        match self {
            Self::Loss(Loss { from, .. })
            | Self::Slow(Delay { from, .. })
            | Self::Hold(super::hold::Hold { from, .. })
            | Self::Partition(Partition { from, .. }) => from,
            _ => &[],
        }
    }

    pub(crate) fn set_senders(&mut self, senders: Senders) {
        if let Self::Loss(Loss { from, .. })
        | Self::Slow(Delay { from, .. })
        | Self::Hold(super::hold::Hold { from, .. })
        | Self::Partition(Partition { from, .. }) = self
        {
            *from = senders;
        }
    }
}

/// A command that removes a table, if it is there.
fn remove(table: &str) -> String {
    format!("echo '{}' | nft -f -", net::removed(table))
}
