//! All that one run needs, typed and resolved.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

use checkers::Budget;
use checkers::calls::Calls;
use checkers::history::History;
use fixtures::config::Replication;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::claim::{Claim, Expected};
use super::load::Load;
use super::situation::Situation;
use super::{Label, SystemName};
use crate::hosts::image::Recipe;
use crate::hosts::inventory::Host;
use crate::hosts::{DbError, Node, REGION};
use crate::nemesis::effects::Kind;
use crate::nemesis::fault::Fault;
use crate::systems::client::Clientele;
use crate::systems::described::Tenure;
use crate::systems::description::SystemFile;
use crate::systems::layout::Layout;
use crate::systems::regions::Region;
use crate::systems::routing::Directory;
use crate::systems::{System, reference};

/// What is tested, on which nodes, with which load and faults, and what is expected.
#[derive(Clone, Debug, PartialEq)]
#[expect(
    missing_docs,
    reason = "the reference of trial files describes each key"
)]
pub struct Scenario {
    pub name: String,
    pub seed: u64,
    pub(crate) label: Option<Label>,
    pub(crate) purpose: Purpose,
    pub(crate) system: Subject,
    pub(crate) nodes: Vec<Member>,
    /// What the lab's hosts get in place of the system's image.
    pub(crate) lab_image: Option<Recipe>,
    /// Whether real disks replace the tracer of files.
    pub(crate) lab_disks: bool,
    pub(crate) regions: Vec<Region>,
    pub load: Load,
    pub faults: Vec<Fault>,
    pub expect: BTreeMap<Claim, Expected>,
    /// A run that misses one of these is undecided.
    pub(crate) reach: Vec<Situation>,
    /// Those that the trial sets. They override those of the system file.
    pub(crate) waivers: BTreeMap<Waiver, bool>,
}

/// Why a run is made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Purpose {
    /// It checks claims.
    #[default]
    Trial,
    /// It measures what a failover costs.
    Drill,
    /// A search generated it.
    Episode,
    /// It is one of the standard trials, whose times adapt to the system.
    Standard,
    /// It measures what a replication mode loses and costs, for a table.
    Comparison,
}

/// The system under test.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Subject {
    Reference(Replication),
    Described(Box<SystemFile>),
}

/// A node of the cluster. Its name decides its roles, and [`Scenario::layout`] has them. Those with the data come first.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Member {
    pub name: String,
    pub control: Control,
}

/// Where a node is, and how schism controls it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Control {
    /// The lab starts its host, and gives it an address.
    Lab,
    /// A shell, over SSH or through an engine.
    Shell(Box<Host>),
    /// Only clients reach it.
    Endpoint(Box<Host>),
}

/// The option of a system that [`Scenario::max_rpo`] reads.
pub(crate) const MAX_RPO: &str = "max-rpo";

/// An option that every system has. Each waives a part of the evidence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Waiver {
    MayDiffer,
    MayRestart,
    /// A failover that loses nothing passes, although the settings permit a loss.
    AcceptLossySettings,
}

impl fmt::Display for Waiver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

impl Subject {
    pub(crate) fn kind(&self) -> SystemName {
        match self {
            Self::Reference(Replication::LeaderFollower(_)) => SystemName::LeaderFollower,
            Self::Reference(Replication::Raft(_)) => SystemName::Raft,
            Self::Reference(Replication::MultiLeader(_)) => SystemName::MultiLeader,
            Self::Reference(Replication::Leaderless(_)) => SystemName::Leaderless,
            Self::Described(_) => SystemName::Own,
        }
    }

    /// What reports call it.
    pub(crate) fn name(&self) -> &str {
        self.described()
            .map_or(self.kind().as_str(), |system| &system.name)
    }

    pub(crate) fn described(&self) -> Option<&SystemFile> {
        match self {
            Self::Described(system) => Some(system),
            Self::Reference(_) => None,
        }
    }

    pub(crate) fn described_mut(&mut self) -> Option<&mut SystemFile> {
        match self {
            Self::Described(system) => Some(system),
            Self::Reference(_) => None,
        }
    }

    /// Whether a file describes it, and that file passes the test.
    pub(crate) fn is(&self, test: impl FnOnce(&SystemFile) -> bool) -> bool {
        self.described().is_some_and(test)
    }

    /// The size of a lab that its file asks for.
    pub(crate) fn nodes(&self) -> Option<u8> {
        self.described()?.nodes
    }

    /// Whether it was there before the run, and stays.
    pub(crate) fn is_attached(&self) -> bool {
        self.is(|system| !system.deploy)
    }

    /// Whether a node leads, and schism can tell which.
    pub(crate) fn has_leader(&self) -> bool {
        self.is(|system| system.steps.leads.is_some())
            || matches!(self.kind(), SystemName::LeaderFollower | SystemName::Raft)
    }

    /// Whether an operator chooses the next leader.
    pub(crate) fn is_promoted(&self) -> bool {
        self.is(|system| system.steps.promote.is_some())
            || self.kind() == SystemName::LeaderFollower
    }

    /// The operations that its clients offer. A program may turn out to have fewer.
    pub(crate) fn operations(&self) -> Vec<&'static str> {
        let chosen = self.described().and_then(|one| one.client.described());
        let chosen = chosen.unwrap_or_else(|| self.kind().operations().to_vec());
        match self.described() {
            Some(system) => system.with_batches(chosen),
            None => chosen,
        }
    }

    /// Its options, as the verdict records them.
    pub(crate) fn configuration(&self) -> serde_json::Value {
        let mut options = match self {
            Self::Reference(mode) => serde_json::json!(mode),
            Self::Described(system) => return serde_json::json!(system.chosen()),
        };
        options
            .as_object_mut()
            .map(|options| options.remove("replication"));
        options
    }
}

impl Scenario {
    /// The same trial with another seed.
    #[must_use]
    pub fn with_seed(&self, seed: u64) -> Self {
        Self {
            seed,
            ..self.clone()
        }
    }

    /// The variables with which its client program finds its drivers.
    #[must_use]
    pub fn client_environment(&self) -> BTreeMap<String, String> {
        let system = self.system.described();
        system
            .map(|system| system.client.environment.clone())
            .unwrap_or_default()
    }

    /// The system on these nodes, with a cluster of its own. `binary` is the program of the reference nodes.
    ///
    /// # Errors
    ///
    /// [`DbError`] if a file that the system needs on this machine is missing or wrong.
    pub fn system_on(&self, nodes: &[Node], binary: &Path) -> Result<System, DbError> {
        self.build(nodes, binary, Tenure::Whole, Arc::default())
    }

    /// The system on these nodes. `binary` is the program of the reference nodes.
    pub(crate) fn build(
        &self,
        nodes: &[Node],
        binary: &Path,
        tenure: Tenure,
        directory: Arc<Directory>,
    ) -> Result<System, DbError> {
        directory.regions.get_or_init(|| self.placement());
        match &self.system {
            Subject::Reference(mode) => {
                reference::system(mode.clone(), nodes, self.clientele(), binary, directory)
            }
            Subject::Described(system) => {
                let (data, spare) = (
                    self.data_count(),
                    self.rounds().map_or(0, |all| all.spare()),
                );
                directory.roster.spare.set(spare);
                directory
                    .roster
                    .absent()
                    .extend(data - spare as usize..data);
                let built = system.system(
                    &self.name,
                    nodes,
                    (self.clientele(), &self.load.beside),
                    tenure,
                    self.has_fault(Kind::Clock),
                    directory,
                )?;
                if let Some((all, processes)) = self
                    .rounds()
                    .filter(|all| all.upgrades())
                    .zip(built.db.processes())
                {
                    let old = crate::nemesis::effects::process::chosen(&all.old);
                    nodes
                        .iter()
                        .for_each(|node| processes.change_options(node, &old));
                }
                Ok(built)
            }
        }
    }

    /// The operations of its clients. A program is started to ask it.
    pub(crate) async fn speaks(&self, nodes: &[Node]) -> Result<Vec<&'static str>, DbError> {
        match self.system.described() {
            Some(system) => Ok(system.with_batches(system.speaks(nodes).await?)),
            None => Ok(self.system.operations()),
        }
    }

    /// What the lab's hosts need besides the machine's own software.
    #[must_use]
    pub fn image(&self) -> Recipe {
        let of_system = || self.system.described().map(SystemFile::chosen_image);
        self.lab_image
            .clone()
            .or_else(of_system)
            .unwrap_or_default()
    }

    /// The same, what single roles need, and the other versions of an upgrade.
    pub(crate) fn images(&self) -> Vec<Recipe> {
        let mut all = vec![self.image()];
        let Some(system) = self.system.described().filter(|_| self.lab_image.is_none()) else {
            return all;
        };
        for options in [BTreeMap::new()].into_iter().chain(self.other_options()) {
            let mut system = system.clone();
            if system.choose(options).is_ok() {
                let of_roles = system.roles.iter().map(|role| system.fill_in(&role.image));
                all.extend(Some(system.chosen_image()).filter(|image| !all.contains(image)));
                all.extend(of_roles.chain(system.container_images()));
            }
        }
        all
    }

    /// Its roles. Shards are known only when it runs.
    pub(crate) fn layout(&self) -> Layout {
        Layout::of(self.system.described(), self.node_names())
    }

    /// How many percent of the clients stay with a leader that is cut off.
    pub(crate) fn stay_percent(&self) -> u8 {
        let stays = self.system.described().is_some() && !self.policy().measures_failover;
        self.load.stay_percent.unwrap_or(if stays { 34 } else { 0 })
    }

    pub(crate) fn clientele(&self) -> Clientele {
        Clientele {
            workload: workloads::find(&self.load.workload).map_or("", |about| about.name),
            route: self.load.clients_ask,
            slots: self.load.clients,
            seed: self.seed,
        }
    }

    /// Every claim that a checker of the workload checks.
    pub(crate) fn claims(&self) -> Vec<Claim> {
        let nothing = Calls::of(&History::default());
        let report = self
            .load
            .build()
            .checker
            .judge(&nothing, &Budget::unlimited());
        let checked = report.flatten().into_iter();
        checked
            .filter_map(|report| Claim::of_checker(&report.checker))
            .chain(self.claim_of_batches())
            .collect()
    }

    pub(crate) fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// How many nodes hold the data.
    pub(crate) fn data_count(&self) -> usize {
        self.layout().data
    }

    pub(crate) fn node_names(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.name.clone()).collect()
    }

    /// The host of each node; `lab` has those of the lab.
    pub(crate) fn hosts(&self, lab: &[Host]) -> Vec<Host> {
        let (mut lab, placement) = (lab.iter(), self.placement());
        let region = |region: &usize| (REGION.to_owned(), self.regions[*region].name.clone());
        let hosts = self
            .nodes
            .iter()
            .enumerate()
            .filter_map(|(at, node)| match &node.control {
                Control::Lab => lab.next().map(|host| Host {
                    name: node.name.clone(),
                    service_port: self
                        .system
                        .described()
                        .and_then(|system| system.local_port(at))
                        .or(host.service_port),
                    vars: (host.vars.clone().into_iter())
                        .chain(placement.nodes.get(at).map(region))
                        .collect(),
                    ..host.clone()
                }),
                Control::Shell(host) | Control::Endpoint(host) => Some((**host).clone()),
            });
        hosts.collect()
    }

    /// Whether the run brings its own hosts.
    pub(crate) fn uses_lab(&self) -> bool {
        self.nodes.iter().all(|node| node.control == Control::Lab)
    }

    /// Whether it can have any number of nodes.
    pub(crate) fn can_resize(&self) -> bool {
        self.uses_lab()
            && !self
                .system
                .is(|system| !system.services_in_lab().is_empty())
    }

    /// How many hosts it brings for the data.
    pub(crate) fn lab_size(&self) -> Option<u8> {
        u8::try_from(self.data_count())
            .ok()
            .filter(|_| self.uses_lab())
    }

    /// Whether schism has no shell on its nodes.
    pub(crate) fn has_only_endpoints(&self) -> bool {
        self.nodes
            .iter()
            .all(|node| matches!(node.control, Control::Endpoint(_)))
    }

    pub(crate) fn is_attached(&self) -> bool {
        self.system.is_attached()
    }

    /// The longest loss that the owner of a drilled cluster accepts.
    pub(crate) fn max_rpo(&self) -> Option<std::time::Duration> {
        let system = self.system.described();
        let system = system.filter(|_| self.policy().measures_failover)?;
        humantime_serde::re::humantime::parse_duration(system.chosen().get(MAX_RPO)?).ok()
    }

    pub(crate) fn waives(&self, waiver: Waiver) -> bool {
        let of_system = |system: &SystemFile| {
            system
                .chosen()
                .get(&waiver.to_string())
                .is_some_and(|value| value == "true")
        };
        self.waivers
            .get(&waiver)
            .copied()
            .unwrap_or_else(|| self.system.is(of_system))
    }
}
