//! Several workloads on one cluster. Each is a trial of its own on its part of the history.

use super::Scenario;
use super::load::Load;
use crate::systems::workload::{Objects, Properties, Suite};
use crate::trial::claim::Claim;

/// The clients of a workload beside the main one: one for each of three members. Watchers need publishers too.
fn clients(workload: &str) -> u32 {
    if Objects::of(workload) == Objects::Streams {
        6
    } else {
        3
    }
}

impl Load {
    /// The main workload, and then those beside it.
    pub(crate) fn each(&self) -> Vec<Self> {
        let others = self.beside.iter().map(|workload| {
            let (keys, writes_per_key, read_percent) = match Objects::of(workload) {
                Objects::Lists | Objects::Counters => (4, 24, 30),
                Objects::Sets => (2, 50, 5),
                // Each new key opens new watches.
                Objects::Streams => (2, 50, 50),
                // A broker is slow to create a topic.
                _ => (2, 100_000, 35),
            };
            Self {
                workload: workload.clone(),
                clients: clients(workload),
                keys,
                writes_per_key,
                read_percent: Some(read_percent),
                clients_ask: self.clients_ask,
                ..Self::default()
            }
        });
        let main = Self {
            beside: Vec::new(),
            clients: self.clients.saturating_sub(self.clients_beside()),
            ..self.clone()
        };
        [main].into_iter().chain(others).collect()
    }

    pub(crate) fn clients_beside(&self) -> u32 {
        self.beside.iter().map(|workload| clients(workload)).sum()
    }

    pub(crate) fn workloads(&self) -> impl Iterator<Item = &String> {
        [&self.workload].into_iter().chain(&self.beside)
    }

    /// The position of an operation's workload among [all](Self::each).
    pub(crate) fn owner(&self, f: &str, key: Option<&checkers::history::Value>) -> usize {
        self.beside
            .iter()
            .position(|workload| Properties::of(workload).owns(f, key))
            .map_or(0, |at| at + 1)
    }

    /// Whether other workloads can run beside its own.
    pub(crate) fn takes_others(&self) -> bool {
        self.objects() == Objects::Registers
            || Suite::Beside.workloads().any(|one| one == self.workload)
    }
}

impl Scenario {
    /// A trial for each of its workloads, which expects what that checks. The first also has all other expectations.
    pub(crate) fn each_workload(&self) -> Vec<Self> {
        let mut all = Vec::from_iter(self.load.each().into_iter().map(|load| Self {
            load,
            ..self.clone()
        }));
        let checkers = Vec::from_iter(all.iter().map(|one| one.checkers(true)));
        for (at, one) in all.iter_mut().enumerate() {
            one.expect.retain(|claim, _| {
                checkers[at].contains(&claim.checker())
                    || at == 0 && !checkers.concat().contains(&claim.checker())
            });
        }
        all
    }

    /// Those of the claims that its main workload can check.
    pub(crate) fn checkers(&self, keeps_appends: bool) -> Vec<&'static str> {
        let (mut claims, objects) = (self.claims(), self.load.objects());
        claims
            .extend((keeps_appends && objects == Objects::Lists).then_some(Claim::NO_LOST_WRITES));
        claims.extend(
            claims
                .contains(&Claim::NO_STALE_READS)
                .then_some(Claim::READ_AFTER_WRITE),
        );
        claims.extend(objects.show_convergence().then_some(Claim::CONVERGENCE));
        let of_jobs = [super::jobs::RUNS_ONCE, super::jobs::RUNS_SOON]
            .into_iter()
            .filter(|_| objects == Objects::Sets);
        claims
            .into_iter()
            .map(Claim::checker)
            .chain(of_jobs)
            .collect()
    }

    pub(super) fn validate_beside(&self) -> Result<(), String> {
        let load = &self.load;
        for workload in &load.beside {
            let why = if Suite::Beside.workloads().all(|one| one != workload) {
                return Err(crate::suggest::unknown(
                    "workload of load.beside",
                    workload,
                    Suite::Beside.workloads(),
                ));
            } else if !self.system.is(|system| system.deploy) {
                "that needs a system file whose servers schism starts; remove it"
            } else if !load.takes_others()
                || load.workloads().filter(|other| *other == workload).count() > 1
            {
                "its operations would mix with another workload's; name each once, and write workload = \"register\""
            } else if !Properties::of(workload).runs_with(&self.system.operations()) {
                "the client lacks its operations; see `schism list workloads`"
            } else if load.clients <= load.clients_beside() {
                "each such workload takes three clients, and watch six; raise load.clients"
            } else {
                continue;
            };
            return Err(format!("load.beside has {workload}, but {why}"));
        }
        Ok(())
    }
}
