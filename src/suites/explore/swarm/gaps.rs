//! What a search never varied or drew, and the line of a system file that would change that.

use super::{HARSHER, KINDS, Swarm, is_possible};
use crate::nemesis::effects::Kind;
use crate::settings;
use crate::trial::Scenario;

/// A system with fewer log templates logs almost nothing, or not where schism looks.
const FEW_TEMPLATES: usize = 3;

impl Swarm {
    /// `was_run` says that of a kind of fault or a workload.
    pub(crate) fn gaps(&self, base: &Scenario, was_run: impl Fn(&str) -> bool) -> Vec<String> {
        let Some(system) = base.system.described() else {
            return Vec::new();
        };
        let (facts, mut gaps) = (&system.explore, self.dropped.clone());
        let mut add = |is_gap: bool, what: &str, line: &str| {
            gaps.extend(is_gap.then(|| format!("{what}: {line}")))
        };
        let has_peers = base.node_count() > 1 || facts.nodes.iter().any(|size| *size > 1);
        let applies = |name: &&str| {
            has_peers
                || !settings::of_data((*name).into())
                    .is_ok_and(|kind: Kind| kind.nature().needs_peers)
        };
        let undrawn = Vec::from_iter(
            self.kinds()
                .filter(applies)
                .chain(self.workloads.iter().copied())
                .filter(|name| !was_run(name)),
        );
        add(!undrawn.is_empty(), &undrawn.join(", "), "more --time");
        add(
            self.aim.never_fails_over && base.data_count() > 1,
            "failovers",
            "no other node acknowledged writes while the leader was away",
        );
        if base.is_attached() {
            let allowed = Vec::from_iter(system.allow.iter().map(ToString::to_string));
            let kinds = KINDS[..4].iter().map(|(kind, _)| *kind);
            let others =
                Vec::from_iter(kinds.filter(|kind| allowed.iter().all(|word| word != kind)));
            add(
                !others.is_empty(),
                "other faults",
                &format!("add {others:?} to allow"),
            );
            return gaps;
        }
        let unclaimed = HARSHER
            .into_iter()
            .filter(|kind| is_possible(kind, base) && !facts.promises(kind));
        let unclaimed = Vec::from_iter(unclaimed);
        add(
            !unclaimed.is_empty(),
            "harsher faults",
            &format!("explore.survives, of {unclaimed:?}"),
        );
        add(
            facts.vary.is_empty(),
            "thresholds",
            "explore.vary = { OPTION = [50, 10000] }",
        );
        add(
            facts.nodes.is_empty() && base.lab_size().is_some(),
            "cluster sizes",
            "explore.nodes = [3, 5]",
        );
        add(
            facts.actions.is_empty(),
            "maintenance",
            "explore.actions.NAME = \"COMMAND\"",
        );
        add(
            system.steps.leave.is_none() && is_possible("leave", base),
            "membership",
            "steps.leave and steps.join",
        );
        add(
            facts.upgrade.is_empty() && system.old_version().is_empty() && !base.in_docker(),
            "rolling upgrades",
            "explore.upgrade-from.OPTION = \"VALUE\"",
        );
        add(
            self.templates.len() < FEW_TEMPLATES && !base.in_docker(),
            "log triggers",
            "logs = [\"FILE\"], with more output",
        );
        gaps
    }
}
