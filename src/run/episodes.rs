//! Many runs for one start of a cluster. Each has keys of its own, and is an ordinary run otherwise.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use checkers::Verdict;

use super::runner::RunnerError;
use super::{Context, record};
use crate::consent::Consent;
use crate::exit::or_warn;
use crate::hosts::footprint::Run;
use crate::hosts::inventory::Host;
use crate::hosts::remote::{ask_all, on_all};
use crate::hosts::{DbError, Node, connect, disks, docker};
use crate::nemesis::fault::Fault;
use crate::procfs;
use crate::report::html;
use crate::report::verdict::RunVerdict;
use crate::store;
use crate::systems::described::Tenure;
use crate::systems::probe::{self, Contact};
use crate::trial::Scenario;
use crate::trial::claim::Claim;

/// How a run relates to the cluster of the run before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) enum Tenancy {
    /// It has a cluster to itself, from the set-up to the step `finish`.
    Own,
    /// An episode that starts a cluster, and leaves it to the next while it is healthy.
    First,
    /// An episode that continues such a cluster.
    Later,
    /// An episode that starts a cluster, and wipes it.
    Last,
}

/// Whether a trial of the user's means the same as an episode. Accounts are opened only once.
pub(super) fn can_share_cluster(plan: &Scenario) -> bool {
    let is_plain = |fault: &Fault| fault.effect.options().is_empty();
    plan.reach.is_empty()
        && plan.system.is(|system| system.deploy)
        && !plan.load.objects().need_new_cluster()
        && plan.faults.iter().all(is_plain)
        && !plan.runs_procedures()
}

/// Whether the cluster of a run is fit for another. A broken invariant or a failed assertion would stay so.
fn is_healthy(verdict: &RunVerdict) -> bool {
    let claims = Claim::OF_EVERY_RUN.map(|claim| verdict.claim(claim));
    claims
        .iter()
        .all(|of| of.is_some_and(|of| of.verdict != Verdict::Violated))
        && !verdict.findings.iter().any(|one| Claim::is_own(&one.claim))
        && verdict.unrecovered().is_none()
        && verdict.recovery.equal != Some(false)
}

/// Fetches the disks of a finding. Data cannot be scrubbed, so with a secret that needs the user's request.
async fn keep_disks(
    plan: &Scenario,
    verdict: &RunVerdict,
    nodes: &[Node],
    directory: &Path,
    consent: Consent,
) {
    let with_secrets = plan.system.is(|system| system.keep_disks);
    let mut is_wanted = verdict.has_symptoms();
    if is_wanted
        && !with_secrets
        && let Some(source) = plan.secret_source(consent)
    {
        tracing::warn!(
            "the disks were not kept, since {} has a secret in {source}; {}",
            plan.system.name(),
            disks::ON_REQUEST
        );
        is_wanted = false;
    }
    let kept = ask_all(nodes, async |node| {
        let fetched = match is_wanted {
            true => {
                disks::copy(node, disks::END, false).await;
                disks::fetch(node, directory, with_secrets).await
            }
            false => Ok(()),
        };
        disks::forget(node).await.and(fetched)
    });
    if let Some(error) = kept.await.into_iter().find_map(Result::err) {
        // A lab cannot start from a part of them.
        drop(store::remove(&directory.join(disks::DISKS)));
        tracing::warn!("the disks were not kept: failed to {error}");
    }
}

/// A run that has ended at its station.
#[derive(serde::Serialize, serde::Deserialize)]
pub(super) struct Ended {
    pub verdict: RunVerdict,
    /// Its time without setting up and judging.
    pub tested: Duration,
    pub quiet: Duration,
    /// Whether another run may continue its cluster.
    pub has_cluster: bool,
}

/// The runs of one station. Its methods block. The cluster is wiped when it is dropped.
pub(super) struct Episodes {
    lab: Vec<Host>,
    context: Context,
    run: Run,
    /// The trial that started the cluster, if one runs, and its nodes.
    started_by: Option<(Scenario, Vec<Node>)>,
    /// How many runs that cluster has had, by trial and seed.
    runs: BTreeMap<(String, u64), usize>,
    /// The last run's connections to the lab. Logins are costly.
    connected: (Vec<Host>, Vec<Node>),
    runtime: tokio::runtime::Runtime,
}

impl Drop for Episodes {
    fn drop(&mut self) {
        self.wipe();
    }
}

impl Episodes {
    pub(super) fn new(lab: Vec<Host>, context: Context) -> Result<Self, RunnerError> {
        Ok(Self {
            lab,
            context,
            run: Run::new("explore"),
            started_by: None,
            runs: BTreeMap::new(),
            connected: Default::default(),
            runtime: tokio::runtime::Runtime::new().map_err(|error| {
                RunnerError::Other(format!("cannot start the runtime: {error}"))
            })?,
        })
    }

    pub(super) fn run(
        &mut self,
        plan: &Scenario,
        left: Option<Duration>,
        directory: &Path,
        tenancy: Tenancy,
    ) -> Result<Ended, RunnerError> {
        self.context.deadline = left.map(|left| std::time::Instant::now() + left);
        if tenancy != Tenancy::Later {
            // A run begins by wiping its own system on its own nodes.
            self.started_by.take_if(|(last, _)| {
                plan.uses_lab()
                    && last.system.name() == plan.system.name()
                    && last.node_count() == plan.node_count()
            });
            self.wipe();
        }
        let done = self.one(plan, directory, tenancy);
        if !(plan.uses_lab() || done.as_ref().is_ok_and(|ended| ended.has_cluster)) {
            self.wipe();
        }
        if tenancy != Tenancy::Last && done.is_ok() {
            html::write_or_warn(directory);
        }
        done
    }

    pub(super) fn meet(&mut self, plan: &Scenario) -> Option<Contact> {
        let (nodes, system) = (self.nodes_of(plan).ok()?, plan.system.described()?);
        self.runtime.block_on(async {
            let nodes = plan.open_containers(nodes).await.ok()?;
            let cpu_time = match plan.uses_lab() {
                // It has a process namespace of its own, so other programs do not count.
                true => || procfs::cpu_time(procfs::ids("/proc")),
                false => super::runner::machine::cpu_time,
            };
            let contact = probe::meet(system, &nodes, cpu_time).await;
            drop(docker::release(&nodes).await);
            contact.ok()
        })
    }

    fn one(
        &mut self,
        plan: &Scenario,
        directory: &Path,
        tenancy: Tenancy,
    ) -> Result<Ended, RunnerError> {
        let alike = self.runs.entry((plan.name.clone(), plan.seed)).or_default();
        let tenure = match &self.started_by {
            _ if plan.is_attached() || tenancy == Tenancy::Own => Tenure::Whole,
            Some(_) => Tenure::Later(*alike),
            None => Tenure::First,
        };
        *alike += 1;
        let nodes = match &self.started_by {
            Some((_, nodes)) => nodes.clone(),
            None => self.nodes_of(plan)?,
        };
        // All runs in a lab are one to its hosts, so that none has to leave them for the next.
        if tenure.is_new() && !plan.uses_lab() {
            self.run = Run::new(&plan.name);
        }
        let record = self.runtime.block_on(record(
            plan,
            nodes,
            directory,
            &self.context,
            (self.run.clone(), tenure),
        ))?;
        let (tested, quiet) = (record.of_hosts.tested, record.recorded.quiet);
        let with_disks = record.of_hosts.nodes.clone().filter(|_| plan.keeps_disks());
        // Hosts that another run holds must not be wiped.
        let stays = tenure == Tenure::First || tenure == Tenure::Whole && plan.uses_lab();
        if let Some(nodes) = record.of_hosts.nodes.clone().filter(|_| stays) {
            self.started_by = Some((plan.clone(), nodes));
        }
        let verdict = record.judge(plan, directory, &self.context)?;
        if let Some(nodes) = with_disks {
            self.runtime.block_on(keep_disks(
                plan,
                &verdict,
                &nodes,
                directory,
                self.context.consent,
            ));
        }
        let stays = matches!(tenancy, Tenancy::First | Tenancy::Later) && !plan.runs_procedures();
        Ok(Ended {
            has_cluster: stays && self.started_by.is_some() && is_healthy(&verdict),
            verdict,
            tested,
            quiet,
        })
    }

    fn nodes_of(&mut self, plan: &Scenario) -> Result<Vec<Node>, RunnerError> {
        let hosts = plan.hosts(&self.lab);
        if hosts != self.connected.0 || !plan.uses_lab() {
            let _entered = self.runtime.enter();
            let nodes = connect::nodes(&hosts, self.context.consent).map_err(RunnerError::Other)?;
            self.connected = (hosts, nodes);
        }
        Ok(self.connected.1.clone())
    }

    /// The next episode starts a new cluster.
    fn wipe(&mut self) {
        self.runs.clear();
        let Some((plan, nodes)) = self.started_by.take() else {
            return;
        };
        let nodes = &nodes;
        let wiped: Result<(), DbError> = self.runtime.block_on(async {
            let db = plan
                .build(
                    nodes,
                    &self.context.node_binary,
                    Tenure::Whole,
                    Default::default(),
                )?
                .db;
            let wiped = on_all(nodes, |node| db.wipe(node)).await;
            if nodes.iter().all(|node| node.is_taken) {
                self.run.leave(nodes).await?;
            }
            wiped.map(drop)
        });
        drop(self.runtime.block_on(docker::release(nodes)));
        or_warn(wiped);
    }
}
