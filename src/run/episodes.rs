//! Many runs for one start of a cluster. Each has keys of its own, and is an ordinary run otherwise.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use checkers::Verdict;
use workloads::finals::Keys;

use super::phases::earlier;
use super::{RunContext, record};
use crate::hosts::footprint::Run;
use crate::hosts::remote::on_all;
use crate::hosts::{DbError, Node, docker};
use crate::nemesis::fault::Fault;
use crate::report::verdict::RunVerdict;
use crate::store::StoreError;
use crate::systems::clients::request::prefix_of;
use crate::systems::described::Tenure;
use crate::trial::Scenario;
use crate::trial::claim::Claim;

/// Its methods block. The cluster is wiped when it is dropped.
pub(crate) struct Episodes {
    pub nodes: Vec<Node>,
    pub context: RunContext,
    /// The time within episodes, without setting up and judging.
    pub tested: Duration,
    /// The episodes that the cluster has had.
    pub past: Vec<Scenario>,
    /// Some keys of each of them.
    keys: Vec<Keys>,
    run: Run,
    /// The trial that started the cluster, if one runs, and its nodes.
    started_by: Option<(Scenario, Vec<Node>)>,
    /// How many runs that cluster has had, by trial and seed.
    runs: BTreeMap<(String, u64), usize>,
}

pub(crate) fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(work))
}

impl Drop for Episodes {
    fn drop(&mut self) {
        self.wipe();
    }
}

impl Episodes {
    /// Whether a trial of the user's means the same as an episode. Accounts are opened only once.
    pub(crate) fn suit(plan: &Scenario) -> bool {
        let is_plain = |fault: &Fault| fault.effect.options().is_empty();
        plan.reach.is_empty()
            && plan.system.is(|system| system.deploy)
            && plan.load.workload != "bank"
            && plan.faults.iter().all(is_plain)
    }

    pub(crate) fn can_run(&self, plan: &Scenario) -> bool {
        Self::suit(plan)
            && self.started_by.as_ref().is_some_and(|(first, _)| {
                (&first.system, &first.lab_image, &first.nodes)
                    == (&plan.system, &plan.lab_image, &plan.nodes)
            })
    }

    pub(crate) fn new(nodes: Vec<Node>, context: RunContext) -> Self {
        Self {
            nodes,
            context,
            tested: Duration::ZERO,
            past: Vec::new(),
            keys: Vec::new(),
            run: Run::new("explore"),
            started_by: None,
            runs: BTreeMap::new(),
        }
    }

    /// Runs on the cluster of the last episode, unless that was wiped.
    pub(crate) fn run(
        &mut self,
        plan: &Scenario,
        directory: &Path,
    ) -> Result<RunVerdict, StoreError> {
        let alike = self.runs.entry((plan.name.clone(), plan.seed)).or_default();
        let tenure = match &self.started_by {
            _ if plan.is_attached() => Tenure::Whole,
            Some(_) => Tenure::Later(*alike),
            None => Tenure::First,
        };
        *alike += 1;
        let nodes = match &self.started_by {
            Some((_, nodes)) if plan.in_docker() => nodes.clone(),
            _ => self.nodes_of(plan),
        };
        let record = block_on(record(
            plan,
            nodes,
            directory,
            &self.context,
            (self.run.clone(), tenure, earlier::chosen(plan, &self.keys)),
        ))?;
        self.tested += record.tested;
        self.past
            .extend((tenure != Tenure::Whole).then(|| plan.clone()));
        // Hosts that another run holds must not be wiped.
        if let Some(nodes) = record.nodes.clone().filter(|_| tenure == Tenure::First) {
            self.started_by = Some((plan.clone(), nodes));
        }
        let verdict = record.judge(plan, directory, &self.context, |calls| {
            if tenure != Tenure::Whole {
                let prefix = prefix_of(&tenure.start_of_id(&plan.name, plan.seed));
                self.keys.push(earlier::left_by(plan, calls, &prefix));
            }
        })?;
        let has_survived = Claim::OF_EVERY_RUN.into_iter().all(|claim| {
            verdict
                .claim(claim)
                .is_some_and(|of| of.verdict != Verdict::Violated)
        });
        if !has_survived || verdict.unrecovered().is_some() || verdict.recovery.equal == Some(false)
        {
            self.wipe();
        }
        Ok(verdict)
    }

    /// An episode can have fewer nodes than the lab.
    fn nodes_of(&self, plan: &Scenario) -> Vec<Node> {
        let named = self.nodes.iter().zip(&plan.nodes);
        Vec::from_iter(named.map(|(node, member)| Node {
            name: member.name.as_str().into(),
            ..node.clone()
        }))
    }

    /// The next episode starts a new cluster.
    pub(crate) fn wipe(&mut self) {
        self.runs.clear();
        self.past.clear();
        self.keys.clear();
        let Some((plan, nodes)) = self.started_by.take() else {
            return;
        };
        let nodes = &nodes;
        let wiped: Result<(), DbError> = block_on(async {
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
        drop(block_on(docker::release(nodes)));
        if let Err(error) = wiped {
            tracing::warn!("failed to {error}");
        }
    }
}
