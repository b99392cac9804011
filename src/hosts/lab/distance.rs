//! Fixed delays between the hosts of a lab. They are beside the bridge, so the faults on each host work as they do without them.
//!
//! A rule at the sender's port diverts a frame into a pair of devices. A thread holds it at the far end and sends it back, and a second
//! rule passes it to the receiver's port.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{LabError, link};
use crate::hosts::agent::{Delay, DelayHere};

const TABLE: &str = "netdev schism_distance";

/// The delays last until this is dropped.
#[derive(Default)]
pub(crate) struct Distances {
    /// The microseconds of each pair of devices.
    lengths: BTreeSet<u128>,
    threads: Vec<DelayHere>,
}

impl Distances {
    /// Delays the frames from one host to another, each known by its position. Call it only in a lab.
    pub(crate) fn lay(ways: &[(usize, usize, Duration)]) -> Result<Self, LabError> {
        let (mut laid, mut rules) = (Self::default(), BTreeMap::<String, String>::new());
        for (from, to, way) in ways {
            let (us, is_for) = (way.as_micros(), link::hardware(to + 1));
            let (far, held) = (format!("far{us}"), format!("held{us}"));
            if laid.lengths.insert(us) {
                link::batch(&format!(
                    "link add {far} up type veth peer name {held}\nlink set {held} up\n"
                ))?;
                let thread = DelayHere::start(Delay {
                    device: held.clone(),
                    at_least: *way,
                    ..Delay::default()
                });
                laid.threads
                    .push(thread.map_err(|why| LabError::step("delay packets", why))?);
                rules.insert(held, "drop".into());
            }
            let (sender, receiver) = (format!("v{}", from + 1), format!("v{}", to + 1));
            for (device, next) in [(&sender, &far), (&far, &receiver)] {
                *rules.entry(device.clone()).or_default() +=
                    &format!("ether daddr {is_for} fwd to {next}\n");
            }
        }
        let chains = String::from_iter(rules.iter().map(|(device, rules)| {
            format!("chain {device} {{ type filter hook ingress device {device} priority 0\n{rules}\n}}\n")
        }));
        if !ways.is_empty() {
            link::rules(&format!("table {TABLE} {{\n{chains}}}\n"))?;
        }
        Ok(laid)
    }
}

impl Drop for Distances {
    fn drop(&mut self) {
        if self.lengths.is_empty() {
            return;
        }
        let ended = link::rules(&format!("table {TABLE}\ndelete table {TABLE}\n"));
        self.threads.clear();
        let devices = self.lengths.iter().map(|us| format!("link del far{us}\n"));
        if let Err(error) = ended.and(link::batch(&String::from_iter(devices))) {
            tracing::warn!("the regions were not removed: {error}");
        }
    }
}
