//! Drops or counts the data that arrives from some peers.
//!
//! A partition takes several commands, and a vote can time out meanwhile. The gate changes with the order that thaws the voter.

use std::io;
use std::time::{Duration, Instant};

use crate::hosts::agent::files::Gate;
use crate::hosts::docker::sidecar::nftables::Firewall;
use crate::hosts::docker::sidecar::{Chain, Packets};

const TABLE: &str = "schism_gate";
/// After the partitions, whose counters are their proofs.
const PRIORITY: i32 = -105;
/// It opens after this time, in case schism is gone.
const LEASE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Keeper {
    firewall: Firewall,
    /// None while it is open.
    since: Option<Instant>,
    counts: bool,
}

impl Keeper {
    pub(super) fn set(&mut self, gate: &Gate) -> io::Result<()> {
        let (from, drops) = match gate {
            Gate::Open if self.since.is_none() => return Ok(()),
            Gate::Open => (None, false),
            Gate::Counts(peers) => (Some(peers), false),
            Gate::Shut(peers) => (Some(peers), true),
        };
        let chain = from.map(|from| Chain {
            name: "data".to_owned(),
            priority: PRIORITY,
            from: from.clone(),
            packets: Packets::All,
            only_data: true,
            resets: false,
            drops,
        });
        (self.since, self.counts) = (from.map(|_| Instant::now()), from.is_some() && !drops);
        self.firewall.replace(TABLE, chain.as_slice()).map(drop)
    }

    /// Whether it counts, and nothing has arrived yet.
    pub(super) fn awaits_data(&mut self) -> bool {
        self.counts && self.packets().is_ok_and(|count| count == 0)
    }

    /// Those that have arrived since it was set.
    pub(super) fn packets(&mut self) -> io::Result<u64> {
        Ok(self.firewall.count(TABLE)?.values().sum())
    }

    pub(super) fn is_set(&self) -> bool {
        self.since.is_some()
    }

    pub(super) fn expire(&mut self) {
        if self.since.is_some_and(|since| since.elapsed() > LEASE) {
            drop(self.set(&Gate::Open));
        }
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        self.firewall.clear();
    }
}
