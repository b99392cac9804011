//! The regions of a trial.

use std::time::Duration;

use super::{Scenario, check_name};
use crate::nemesis::table::target_words;
use crate::nemesis::target::Target;
use crate::systems::regions::Placement;

impl Scenario {
    /// It is empty if the regions are wrong, which validation reports.
    pub(crate) fn placement(&self) -> Placement {
        Placement::new(&self.regions, &self.node_names()).unwrap_or_default()
    }

    /// Returns each region with the names of its nodes.
    pub(crate) fn nodes_by_region(&self) -> Vec<(String, Vec<String>)> {
        let placement = self.placement();
        let nodes = |at| Vec::from_iter(placement.nodes_in(at).map(|n| self.nodes[n].name.clone()));
        let regions = self.regions.iter().enumerate();
        Vec::from_iter(regions.map(|(at, region)| (region.name.clone(), nodes(at))))
    }

    /// Returns the time that a packet takes from each node to each node of another region.
    pub(crate) fn ways(&self) -> Vec<(usize, usize, Duration)> {
        let placement = &self.placement();
        let from = |(from, region): (usize, &usize)| {
            let region = *region;
            (0..placement.nodes.len()).map(move |to| (from, to, placement.way(region, to)))
        };
        let all = placement.nodes.iter().enumerate().flat_map(from);
        all.filter(|(.., way)| !way.is_zero()).collect()
    }

    /// Replaces the name of each region in the faults with its nodes.
    pub(super) fn expand_regions(&mut self) {
        for (name, nodes) in self.nodes_by_region() {
            for fault in &mut self.faults {
                if fault.role.as_ref() == Some(&name) && fault.target == Some(Target::All) {
                    (fault.role, fault.target) = (None, Some(Target::Nodes(nodes.clone())));
                }
                // A region without nodes stays, and is refused, because an empty list would mean all nodes.
                let senders = fault.effect.senders().iter().flat_map(|word| {
                    match **word == *name && !nodes.is_empty() {
                        true => nodes.iter().map(|node| node.as_str().into()).collect(),
                        false => vec![word.clone()],
                    }
                });
                fault.effect.set_senders(senders.collect());
            }
        }
    }

    pub(super) fn validate_regions(&self) -> Result<(), String> {
        let layout = self.layout();
        for name in self.regions.iter().map(|region| &region.name) {
            check_name(name)?;
            if target_words().any(|word| word == name)
                || layout.role(name).is_some()
                || layout.position(name).is_some()
            {
                return Err(format!(
                    "{name} is a target of faults; give that region another name"
                ));
            } else if !self.uses_lab() {
                return Err("only a lab has regions; remove them, or the hosts".into());
            } else if self.needs_disks() {
                return Err("a host that restarts would leave its region; remove the regions, or the faults of power and disks".into());
            }
        }
        Placement::new(&self.regions, &layout.nodes).map(drop)
    }

    /// Whether the simulation can run it, apart from its faults.
    pub(crate) fn is_simulated(&self) -> bool {
        self.system.kind().is_simulated() && self.regions.is_empty()
    }
}
