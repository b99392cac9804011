//! Supplies the episodes of a search, and decides which of them share a cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;

use crate::run::episodes::Tenancy;
use crate::run::runner::Cluster;
use crate::suites::explore::swarm::Swarm;
use crate::trial::Scenario;

/// How many episodes share a cluster, in turn. Some bugs need a new cluster, and others an old one.
const LIFETIMES: [usize; 6] = [1, 2, 1, 4, 1, 8];
/// How many episodes are drawn for one that fits into the time that is left.
const DRAWS: usize = 5;

/// Episodes are known by their seeds.
pub(super) struct Draws {
    base: Scenario,
    rng: ChaCha8Rng,
    /// By first episode: the size and options of each cluster, and its lifetime.
    clusters: BTreeMap<u64, (Scenario, usize)>,
    /// What the running episodes were made from, if they were not drawn anew.
    pub origins: BTreeMap<u64, String>,
}

impl Draws {
    pub(super) fn new(base: &Scenario, seed: u64) -> Self {
        Self {
            base: base.clone(),
            rng: ChaCha8Rng::seed_from_u64(seed),
            clusters: BTreeMap::new(),
            origins: BTreeMap::new(),
        }
    }

    /// An episode that will probably end in the time that is left.
    pub(super) fn next(
        &mut self,
        swarm: &mut Swarm,
        cluster: &Cluster,
        left: Duration,
    ) -> Option<(Scenario, Tenancy)> {
        let known = cluster
            .past
            .first()
            .and_then(|first| self.clusters.get(&first.seed));
        // Starting must stay a small share of the time.
        let continued = known.filter(|(_, lifetime)| {
            (cluster.past.len() < *lifetime || cluster.age <= cluster.start * 10)
                && !cluster.past.iter().any(Swarm::spoils_cluster)
        });
        let (base, mut tenancy) = match continued {
            Some((base, _)) => (base.clone(), Tenancy::Later),
            None => {
                swarm.vary(&mut self.base, &mut self.rng);
                (self.base.clone(), Tenancy::First)
            }
        };
        let plan = (0..DRAWS).find_map(|_| {
            let plan = swarm.next(&base, &mut self.rng);
            (swarm.expected(&plan) <= left).then_some(plan)
        })?;
        // Servers are traced from their start, or not at all.
        if cluster
            .past
            .first()
            .is_some_and(|first| first.watches_files() != plan.watches_files())
            || plan.operations().is_some()
        {
            tenancy = Tenancy::First;
        }
        self.origins
            .extend(swarm.origin.take().map(|origin| (plan.seed, origin)));
        if tenancy == Tenancy::First {
            self.clusters.insert(
                plan.seed,
                (base, LIFETIMES[self.clusters.len() % LIFETIMES.len()]),
            );
        }
        Some((plan, tenancy))
    }
}
