//! Observes nodes that join the cluster or change their version.

use std::collections::BTreeMap;

use super::{SILENCE, Seen, Witness, held};
use crate::hosts::remote::ask_all;
use crate::nemesis::rounds::Results;

impl Witness {
    /// Begins to observe a node that has just joined.
    pub(in crate::nemesis) async fn adopt(&self, node: usize) {
        ask_all(&self.parts(node), async |part| {
            let healthy = self.knock(*part, SILENCE.1).await;
            held(&self.parts[*part]).healthy = Some(healthy);
            self.end_harm(*part).await;
            self.watch(*part).await;
        })
        .await;
    }

    /// Notes what a node runs, if that is new. A node that is down shows nothing.
    pub(in crate::nemesis) async fn note_build(&self, node: usize) {
        let (host, Some(roles)) = (&self.cluster.nodes[node], self.cluster.db.roles()) else {
            return;
        };
        let build = roles.procedures().build(host).await.ok();
        let mut seen = held(&self.seen);
        let all = seen.builds.entry(host.name.to_string()).or_default();
        all.extend(build.filter(|build| all.last().is_none_or(|last| last.differs(build))));
    }
}

impl Seen {
    pub(crate) fn operations(&self) -> Option<&Results> {
        self.at_points.as_ref()?.operations.as_ref()
    }

    /// What the procedures proved, and which versions the nodes ran.
    pub(crate) fn proved(&self) -> Vec<String> {
        let mut alike = BTreeMap::<String, Vec<&str>>::new();
        for (node, builds) in self.builds.iter().filter(|(_, all)| !all.is_empty()) {
            let mut words = Vec::from_iter(builds.iter().map(ToString::to_string)).join(", then ");
            if let [old, new, ..] = &builds[..] {
                if (&old.binary, &old.command) == (&new.binary, &new.command) {
                    words += " (by the step version alone: the binary and its arguments stayed the same)";
                } else if old.to_string() == new.to_string() {
                    words += " (another binary)";
                }
            }
            alike.entry(words).or_default().push(node);
        }
        let versions = alike
            .into_iter()
            .map(|(words, nodes)| format!("{} ran {words}", nodes.join(", ")));
        self.operations()
            .into_iter()
            .flat_map(|all| all.proved.clone())
            .chain(versions)
            .collect()
    }
}
