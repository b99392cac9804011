//! When a standard trial takes over the cluster of the one before it.

use std::time::Duration;

use super::episodes::Tenancy;
use crate::nemesis::effects::Kind;
use crate::trial::Scenario;

/// A cluster that starts faster is not worth keeping: a new one makes each trial independent.
const SLOW: Duration = Duration::from_secs(8);

/// A trial of each set whose system was slow to start.
#[derive(Default)]
pub(super) struct SlowSystems(Vec<Scenario>);

impl SlowSystems {
    pub(super) fn learn(&mut self, plan: &Scenario, start: Duration) {
        if is_safe(plan) && !self.shares(plan) && start >= SLOW {
            self.0.push(plan.clone());
        }
    }

    fn shares(&self, plan: &Scenario) -> bool {
        is_safe(plan) && self.0.iter().any(|slow| is_alike(slow, plan))
    }

    pub(super) fn tenancy(&self, plan: &Scenario, cluster: &[Scenario]) -> Tenancy {
        match cluster.first() {
            _ if !self.shares(plan) => Tenancy::Own,
            Some(first) if is_safe(first) && is_alike(first, plan) => Tenancy::Later,
            _ => Tenancy::First,
        }
    }
}

pub(super) fn is_alike(one: &Scenario, other: &Scenario) -> bool {
    (&one.system, &one.lab_image, &one.nodes) == (&other.system, &other.lab_image, &other.nodes)
        && one.regions == other.regions
        && one.watches_files() == other.watches_files()
}

/// Whether a trial needs no new cluster, and healing undoes all that it does. Timestamps from a wrong clock, damaged files
/// and an operator's promotion outlast a trial.
fn is_safe(plan: &Scenario) -> bool {
    plan.policy().is_of_set
        && plan.uses_lab()
        && plan
            .system
            .is(|system| system.deploy && system.steps.finish.is_none())
        && !plan.system.is_promoted()
        && !plan.load.objects().need_new_cluster()
        && plan.faults.iter().all(|fault| {
            matches!(
                fault.effect.harshest(),
                Kind::Partition | Kind::Pause | Kind::Kill | Kind::Slow
            )
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trial::catalog::built_in;
    use crate::trial::scenario::Purpose;

    #[test]
    fn only_slow_systems_share_a_cluster_and_only_under_faults_that_heal() {
        let trial = |system: &str, name: &str| {
            let text = format!("name = 't'\nsystem = '{system}'\nlab.nodes = 3");
            let mut files = ["standard/any/", "standard/lab/"]
                .into_iter()
                .flat_map(built_in);
            Scenario {
                purpose: Purpose::Standard,
                faults: files
                    .find(|file| file.plan.name == name)
                    .unwrap()
                    .plan
                    .faults,
                ..Scenario::parse(&text, std::path::Path::new("t")).unwrap()
            }
        };
        let slow = SlowSystems(
            ["etcd", "zookeeper", "postgresql"]
                .map(|system| trial(system, "contention"))
                .into(),
        );
        let cluster = [trial("etcd", "contention")];
        for (system, name, tenancy) in [
            ("etcd", "all-killed", Tenancy::Later),
            ("etcd", "clock-jumps", Tenancy::Own),
            ("etcd", "crash-points", Tenancy::Own),
            ("etcd", "power-loss", Tenancy::Own),
            ("zookeeper", "all-killed", Tenancy::First),
            ("postgresql", "all-killed", Tenancy::Own),
            ("redis", "all-killed", Tenancy::Own),
        ] {
            assert_eq!(
                slow.tenancy(&trial(system, name), &cluster),
                tenancy,
                "{system} {name}"
            );
        }
    }
}
