//! All that one run needs, as a value: written as TOML, printed, saved, loaded again.

pub mod claim;
mod consent;
pub(crate) mod digest;
pub(crate) mod evidence;
pub(crate) mod expect;
pub mod family;
mod faults;
mod older;
pub(crate) mod system_file;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use checkers::Budget;
use checkers::calls::Calls;
use checkers::history::History;
use fixtures::config::{LeaderlessMode, Mode, MultiLeaderMode, RaftMode, Replication};
use fixtures::failpoint::Failpoint;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use workloads::{Options, Workload};

use crate::hosts::image::Recipe;
use crate::hosts::inventory::Host;
use crate::hosts::{DbError, Node};
use crate::nemesis::schedule::{FaultKind, FaultPlan};
use crate::nemesis::written;
use crate::settings::{self, Wrong};
use crate::store;
use crate::suggest;
use crate::systems::client::Clientele;
use crate::systems::client::Route;
use crate::systems::reference::Switches;
use crate::systems::{Promise, System, SystemOptions, own};
use crate::trial::claim::{Claim, Expected};
use crate::trial::evidence::WAIVERS;

pub use crate::systems::SystemName;

/// A trial: what is tested, with which load and faults, and what is expected.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Plan {
    /// Names the run's directory; letters, digits and `-`.
    pub name: String,
    /// Every random choice of the run comes from this number.
    #[serde(default = "default_seed")]
    pub seed: u64,
    /// What the rows of a campaign's table are called.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<Label>,
    /// A file with hosts of your own, relative to the trial file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inventory: Option<PathBuf>,
    /// The system under test.
    #[serde(default)]
    pub system: SystemName,
    /// The settings for `system = "leader-follower"`.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "Mode")]
    pub leader_follower: Switches<Mode>,
    /// The settings for `system = "raft"`.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "RaftMode")]
    pub raft: Switches<RaftMode>,
    /// The settings for `system = "multi-leader"`.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "MultiLeaderMode")]
    pub multi_leader: Switches<MultiLeaderMode>,
    /// The settings for `system = "leaderless"`.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "LeaderlessMode")]
    pub leaderless: Switches<LeaderlessMode>,
    /// A system of your own. A trial names its file instead: `system = "orders.toml"`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub own: own::Options,
    /// What is chosen of the options that a system's file offers.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub options: BTreeMap<String, own::Word>,
    /// Which operations, by how many clients, for how long.
    #[serde(default)]
    pub load: Load,
    /// What goes wrong and when.
    #[serde(default, rename = "fault", skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<FaultPlan>,
    /// What must come out; a run with expectations succeeds when all of them are met.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub expect: BTreeMap<Claim, Expected>,
    /// The hosts of the embedded lab; without meaning where hosts are given.
    #[serde(default)]
    pub lab: LabPlan,
    /// Hosts of your own, instead of the embedded lab.
    #[serde(default, rename = "host", skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<Host>,
}

/// What a row of a campaign's table is called.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Label {
    /// The replication mode.
    pub mode: String,
    /// What goes wrong.
    pub fault: String,
}

/// Checks a name that is to become a directory's, whether it was read in a trial or in a verdict.
pub(crate) fn check_name(name: &str) -> Result<(), String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '-';
    if name.is_empty() || !name.chars().all(is_plain) {
        return Err(format!(
            "the name {name:?} must consist of letters, digits and `-`: it names a directory"
        ));
    }
    Ok(())
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn default_seed() -> u64 {
    1
}

/// The embedded lab.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct LabPlan {
    /// How many hosts.
    #[serde(default = "default_nodes")]
    pub nodes: u8,
    /// What its hosts have besides the machine's own software; left out, what the system needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<Recipe>,
}

fn default_nodes() -> u8 {
    5
}

impl Default for LabPlan {
    fn default() -> Self {
        Self {
            nodes: default_nodes(),
            image: None,
        }
    }
}

/// Which operations, by how many clients, for how long.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct Load {
    /// The workload's name; `schism list workloads` has them.
    pub workload: String,
    /// How many clients at once.
    pub clients: u32,
    /// For how long, before the final reads.
    #[serde(with = "humantime_serde")]
    #[schemars(with = "String")]
    pub time: Duration,
    /// Open loop: operations a second over all clients, begun whether or not earlier ones have
    /// ended, as long as a client is free. Without it each client asks again as soon as it is
    /// answered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rate: Option<u32>,
    /// How long one operation may take.
    #[serde(with = "humantime_serde")]
    #[schemars(with = "String")]
    pub timeout: Duration,
    /// The node to which a client sends its requests.
    pub clients_ask: Route,
    /// The percentage of operations that are reads. Default: 50, or 10 on sets, which are read
    /// whole.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read_percent: Option<u8>,
    /// The share of compare-and-set among the writes to registers, in percent.
    #[serde(skip_serializing_if = "is_default")]
    pub cas_percent: u8,
    /// The share of decrements among the changes of counters, in percent.
    #[serde(skip_serializing_if = "is_default")]
    pub decrement_percent: u8,
    /// How many registers are in use at a time.
    pub keys: usize,
    /// The number of writes after which a register is replaced by a fresh one.
    pub writes_per_key: u32,
    /// How long the nodes get, after the faults are healed, to settle and take a write. By
    /// default 10 s for the reference nodes, and 60 s for other systems.
    #[serde(with = "humantime_serde")]
    #[schemars(with = "String")]
    pub recovery: Duration,
    /// End the load with the first operation on a register that certainly contradicts
    /// linearizability; healing, the final reads and the judgement follow as usual.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stop_on_first: bool,
}

impl Default for Load {
    fn default() -> Self {
        Self {
            workload: "mixed".into(),
            clients: 20,
            time: Duration::from_secs(5),
            rate: None,
            timeout: Duration::from_millis(500),
            clients_ask: Route::Leader,
            read_percent: None,
            cas_percent: 0,
            decrement_percent: 0,
            keys: 10,
            writes_per_key: 50,
            recovery: Duration::from_secs(10),
            stop_on_first: false,
        }
    }
}

/// An invalid trial: what is wrong, where, and what to write instead.
#[derive(Debug, thiserror::Error)]
pub enum PlanError {
    /// The file could not be read.
    #[error("cannot read {path}: {source}")]
    Io {
        /// The file.
        path: PathBuf,
        /// Why not.
        source: std::io::Error,
    },
    /// The file is not a plan.
    #[error("{path}, line {line}: {reason}")]
    Syntax {
        /// The file.
        path: PathBuf,
        /// The line, counted from one.
        line: usize,
        /// What is wrong, and what was probably meant.
        reason: String,
    },
    /// The values do not go together.
    #[error("{path}: {reason}")]
    Meaning {
        /// The file.
        path: PathBuf,
        /// What is wrong, and what to do.
        reason: String,
    },
}

impl Plan {
    /// Reads a file with one trial, and the inventory that it names.
    pub(crate) fn load(path: &Path) -> Result<Self, PlanError> {
        Self::parse(&read_text(path)?, path)
    }

    /// Reads a trial from text; `path` names the text in errors, and an inventory is relative to
    /// it.
    ///
    /// # Errors
    ///
    /// As [`Plan::load`].
    pub fn parse(text: &str, path: &Path) -> Result<Self, PlanError> {
        let migrated = older::migrate(text);
        let taken = migrated.and_then(|new| system_file::take(new.as_deref().unwrap_or(text)));
        let taken = taken.map_err(|reason| PlanError::Meaning {
            path: path.to_owned(),
            reason,
        });
        let (text, file) = taken?;
        let mut plan: Self = read_toml(&text, path)?;
        if let Some(file) = file {
            plan.load_system(&file, path)?;
            plan.allow_real_recovery(&text.parse().unwrap_or_default());
        }
        plan.find_files(path);
        plan.checked(path)
    }

    /// The plan with the hosts of its inventory, if its settings fit together.
    pub(crate) fn checked(mut self, path: &Path) -> Result<Self, PlanError> {
        let failed = |path: &Path, reason| PlanError::Meaning {
            path: path.to_owned(),
            reason,
        };
        if let Some(inventory) = self.inventory.take() {
            let file = path.parent().unwrap_or(Path::new(".")).join(inventory);
            let hosts = crate::hosts::inventory::load(&file);
            self.hosts = hosts.map_err(|error| failed(&file, error.to_string()))?;
        }
        self.hide_secrets();
        self.validate().map_err(|reason| failed(path, reason))?;
        let moves_clock = |fault: &FaultPlan| fault.kind == FaultKind::Clock;
        self.own.moves_clocks =
            self.system == SystemName::Own && self.faults.iter().any(moves_clock);
        Ok(self)
    }

    /// The plan as a trial file.
    ///
    /// # Panics
    ///
    /// Never: every plan has a form in TOML.
    #[must_use]
    pub fn to_toml(&self) -> String {
        let mut table = settings::table(self);
        written::unpack(&mut table);
        if let Some(toml::Value::Table(system)) = table.get_mut("own") {
            own::newer::unpack(system);
        }
        settings::write(&table)
    }

    /// What the plan chooses of its workload.
    pub(crate) fn workload(&self) -> Workload {
        let default = Options::default();
        let read_percent = self.load.read_percent.map(u32::from);
        // Where there are registers too, the share is theirs.
        let of_sets = read_percent.filter(|_| self.load.workload == "set");
        let options = Options {
            read_percent: read_percent.unwrap_or(default.read_percent),
            read_set_percent: of_sets.unwrap_or(default.read_set_percent),
            cas_percent: self.load.cas_percent.into(),
            decrement_percent: self.load.decrement_percent.into(),
            active_keys: self.load.keys,
            writes_per_key: self.load.writes_per_key,
            ..default
        };
        let about = workloads::find(&self.load.workload);
        about
            .expect("a validated plan names a workload that exists")
            .build(&options)
    }

    /// What the workload claims: every claim that one of its checkers judges.
    pub(crate) fn claims(&self) -> Vec<Claim> {
        let nothing = Calls::of(&History::default());
        let report = self
            .workload()
            .checker
            .judge(&nothing, &Budget::unlimited());
        let judged = report.flatten().into_iter();
        judged
            .filter_map(|report| Claim::of_checker(&report.checker))
            .collect()
    }

    /// A trial of that system, with everything else as it is by default. It is not validated: the
    /// system may not have the operations of the default workload.
    ///
    /// # Panics
    ///
    /// Never: a name and a system have the form of a trial.
    #[must_use]
    pub fn of_system(system: SystemName) -> Self {
        let text = format!("name = {0:?}\nsystem = {0:?}\n", system.as_str());
        settings::read(&text).expect("a name and a system have the form of a trial")
    }

    /// What the lab's hosts need besides the machine's own software.
    #[must_use]
    pub fn image(&self) -> Recipe {
        let own = self.lab.image.clone();
        own.unwrap_or_else(|| self.options(self.system).recipe())
    }

    /// The clients of the plan.
    pub(crate) fn clientele(&self) -> Clientele {
        Clientele {
            workload: workloads::find(&self.load.workload).map_or("", |about| about.name),
            route: self.load.clients_ask,
            slots: self.load.clients,
            seed: self.seed,
        }
    }

    /// How many hosts the run uses.
    pub(crate) fn node_count(&self) -> usize {
        if self.hosts.is_empty() {
            usize::from(self.lab.nodes)
        } else {
            self.hosts.len()
        }
    }

    pub(crate) fn node_names(&self) -> Vec<String> {
        if self.hosts.is_empty() {
            let numbers = 1..=self.node_count();
            return numbers.map(|number| format!("n{number}")).collect();
        }
        self.hosts.iter().map(|host| host.name.clone()).collect()
    }

    /// Checks that hosts can do what the plan asks for, and not simulated nodes alone.
    pub(crate) fn on_hosts(&self) -> Result<(), String> {
        self.is_bounded()?;
        let has_clocks = self.replication().is_some() || self.own.moves_clocks;
        let impossible = |fault: &&FaultPlan| match fault.kind {
            FaultKind::Clock => !has_clocks,
            FaultKind::Leave => self.system != SystemName::Own,
            _ if fault.has_options() => self.system != SystemName::Own,
            kind => !kind.row().on_hosts,
        };
        match self.faults.iter().find(impossible) {
            Some(fault) if fault.kind == FaultKind::Clock => Err(format!(
                "{}: the fault clock is for the reference nodes, and for systems that a file describes",
                self.name
            )),
            Some(fault) if fault.has_options() => Err(format!(
                "{}: a fault can change the options of systems that a file describes, and of no others",
                self.name
            )),
            Some(fault) if fault.kind == FaultKind::Leave => Err(format!(
                "{}: the fault leave is for systems whose file has the steps leave and join",
                self.name
            )),
            Some(fault) => Err(format!(
                "{}: the fault {} is done to simulated nodes alone; try schism sim",
                self.name,
                fault.kind.as_str()
            )),
            None => Ok(()),
        }
    }

    /// Refuses a trial that would never end. A stored one still opens.
    pub(crate) fn is_bounded(&self) -> Result<(), String> {
        match self.load.timeout > Duration::from_secs(3600) {
            true => Err(format!("{}: load.timeout must be at most 1h", self.name)),
            false => Ok(()),
        }
    }

    /// Whether the run brings its own hosts.
    pub(crate) fn uses_lab(&self) -> bool {
        self.hosts.is_empty()
    }

    /// Whether hosts need disks of their own, which only a lab has.
    pub(crate) fn needs_disks(&self) -> bool {
        let kinds = [
            FaultKind::PowerLoss,
            FaultKind::DiskError,
            FaultKind::DiskFull,
            FaultKind::DiskOld,
            FaultKind::DiskReadOnly,
        ];
        kinds.into_iter().any(|kind| self.has_fault(kind))
    }

    /// Whether something of this kind goes wrong.
    pub(crate) fn has_fault(&self, kind: FaultKind) -> bool {
        self.faults.iter().any(|fault| fault.kind == kind)
    }

    /// Checks what the form of a trial file alone does not say.
    pub(crate) fn validate(&self) -> Result<(), String> {
        check_name(&self.name)?;
        let Some(workload) = workloads::find(&self.load.workload) else {
            let names = workloads::WORKLOADS.iter().map(|workload| workload.name);
            return Err(suggest::unknown("workload", &self.load.workload, names));
        };
        // Asked for only where the load says so.
        let asked = |f: &&&str| match **f {
            "cas" => self.load.cas_percent > 0,
            "decrement" => self.load.decrement_percent > 0,
            _ => true,
        };
        let offered = self.operations();
        let lacks = |f: &&&str| !offered.contains(f);
        if let Some(f) = workload.operations.iter().filter(asked).find(lacks) {
            let possible = workloads::WORKLOADS.iter().filter(|other| {
                let mut asked = other.operations.iter().filter(asked);
                asked.all(|f| offered.contains(f))
            });
            let possible: Vec<&str> = possible.map(|other| other.name).collect();
            let (workload, system) = (workload.name, self.system_name());
            let (offered, possible) = (offered.join(", "), possible.join(", "));
            let is_chosen = self.system == SystemName::MultiLeader;
            return Err(if is_chosen && self.system.operations().contains(f) {
                format!(
                    "the workload {workload} asks for {f}, which {system} with conflict = \"lww\" \
                     does not do, as it would lose some; write conflict = \"merge\" in [{system}]"
                )
            } else {
                format!(
                    "the workload {workload} asks for {f}, which {system} does not do; it does \
                     {offered}, enough for the workloads: {possible}"
                )
            });
        }
        // The same word as that of counters, and more to answer.
        let unordered = matches!(
            self.system,
            SystemName::MultiLeader | SystemName::Leaderless
        );
        if workload.name == "monotonic" && unordered {
            return Err(format!(
                "the workload monotonic asks each increment for the value that it made, which {} \
                 cannot give, as no node orders them; choose raft or leader-follower",
                self.system.as_str()
            ));
        }
        self.load.validate()?;
        self.validate_faults()?;
        if self.needs_disks() && !self.uses_lab() {
            let why = "faults of power and disks are for a lab on this machine, not for hosts of your own";
            return Err(why.into());
        }
        if self.node_count() == 0 {
            return Err("lab.nodes is 0; give at least 1".into());
        }
        self.validate_system()?;
        self.validate_attached()
    }
}

/// What depends on which system is tested.
impl Plan {
    /// What reports call the system.
    pub(crate) fn system_name(&self) -> &str {
        match self.system {
            SystemName::Own => &self.own.name,
            system => system.as_str(),
        }
    }

    /// The table of options of a system.
    fn options(&self, system: SystemName) -> &dyn SystemOptions {
        match system {
            SystemName::LeaderFollower => &self.leader_follower,
            SystemName::Raft => &self.raft,
            SystemName::MultiLeader => &self.multi_leader,
            SystemName::Leaderless => &self.leaderless,
            SystemName::Own => &self.own,
        }
    }

    /// The system of the plan, on these nodes. `node_binary` is the program of the reference nodes.
    ///
    /// # Errors
    ///
    /// [`DbError`] when a file that it needs on this machine is missing or wrong.
    pub fn system(&self, nodes: &[Node], node_binary: &Path) -> Result<System, DbError> {
        let options = self.options(self.system);
        options.build(nodes, self.clientele(), node_binary)
    }

    /// The operations of workloads that the system does with the options of the plan.
    pub(crate) fn operations(&self) -> Vec<&'static str> {
        let chosen = self.options(self.system).operations();
        chosen.unwrap_or_else(|| self.system.operations().to_vec())
    }

    /// What the makers of the system promise with the options of the plan.
    pub(crate) fn promise(&self) -> Option<Promise> {
        self.options(self.system).promise()
    }

    /// How the reference nodes of the plan replicate; none of other systems.
    pub(crate) fn replication(&self) -> Option<Replication> {
        self.options(self.system).replication()
    }

    /// A step must be one that the nodes come to.
    fn validate_step(&self, word: &str) -> Result<(), String> {
        let system = self.system.as_str();
        let Some(replication) = self.replication() else {
            return Err(format!(
                "step is for the reference nodes: {system} cannot be made to fail at {word}; leave \
                 it out"
            ));
        };
        let steps = Failpoint::ALL.into_iter();
        let steps = steps.filter(|step| step.is_step_of(&replication));
        let names: Vec<&str> = steps.map(Failpoint::name).collect();
        if names.contains(&word) {
            return Ok(());
        }
        match Failpoint::find(word) {
            Some(_) => Err(format!(
                "the nodes of {system} never come to the step {word}; choose {}",
                names.join(", ")
            )),
            None => Err(suggest::unknown("step", word, names.iter().copied())),
        }
    }

    /// The options of the system, as the verdict records them.
    pub(crate) fn configuration(&self) -> serde_json::Value {
        if self.system == SystemName::Own {
            return serde_json::to_value(self.own.chosen()).expect("texts have a form in JSON");
        }
        self.options(self.system).to_json()
    }

    /// Options of a system that is not tested would be without effect.
    fn validate_system(&self) -> Result<(), String> {
        self.validate_waivers()?;
        if let Some(name) = self
            .options
            .keys()
            .find(|name| !WAIVERS.contains(&name.as_str()))
        {
            return Err(format!(
                "{name} stands under [options], which is for systems that a file describes; the \
                 table of {0} is [{0}]",
                self.system.as_str()
            ));
        }
        let stray =
            |system: &SystemName| *system != self.system && !self.options(*system).are_default();
        if let Some(system) = SystemName::ALL.into_iter().find(stray) {
            return Err(format!(
                "there are options in [{table}], but the system is {chosen}; write system = \
                 {table:?}",
                table = system.as_str(),
                chosen = self.system.as_str()
            ));
        }
        self.options(self.system).validate(self.node_count())
    }
}

impl Load {
    /// Checks what the form of a trial file alone does not say.
    pub(crate) fn validate(&self) -> Result<(), String> {
        if self.clients == 0 {
            return Err("load.clients is 0: at least one client must ask something".into());
        }
        for (name, number, most) in [
            ("clients", u64::from(self.clients), 10_000),
            ("rate", u64::from(self.rate.unwrap_or(1)), 10_000_000),
            ("keys", self.keys as u64, 1_000_000),
        ] {
            if number > most {
                return Err(format!("load.{name} is {number}: at most {most}"));
            }
        }
        if self.time.is_zero() || self.timeout.is_zero() {
            return Err("load.time and load.timeout must be longer than 0s".into());
        }
        for (name, percent) in [
            ("read", self.read_percent.unwrap_or(0)),
            ("cas", self.cas_percent),
            ("decrement", self.decrement_percent),
        ] {
            if percent > 100 {
                return Err(format!("load.{name}-percent is {percent}: at most 100"));
            }
        }
        if self.keys == 0 || self.writes_per_key == 0 {
            return Err("load.keys and load.writes-per-key must be at least 1".into());
        }
        if self.rate == Some(0) {
            return Err("load.rate must be above 0 operations a second".into());
        }
        Ok(())
    }
}

/// Prepares a trial or a system file for the public types, which cannot hold its newer keys.
pub(crate) fn pack(file: &mut serde_json::Value) {
    written::pack(file);
    let system = if file.get("client").is_some() {
        Some(file)
    } else {
        file.get_mut("own")
    };
    if let Some(system) = system {
        own::newer::pack(system);
    }
}

/// Reads a file of ours; an error names the line, and what was probably meant.
fn read_toml<T: serde::de::DeserializeOwned>(text: &str, path: &Path) -> Result<T, PlanError> {
    settings::read_with(text, pack).map_err(|wrong| PlanError::Syntax {
        path: path.to_owned(),
        line: wrong.line,
        reason: suggest::with_suggestion(&written::complete(&wrong.reason)) + &right_form(&wrong),
    })
}

fn read_text(path: &Path) -> Result<String, PlanError> {
    let text = store::open(path).and_then(std::io::read_to_string);
    text.map_err(|source| PlanError::Io {
        path: path.to_owned(),
        source,
    })
}

/// Settings of a trial, each with a value of the right form.
const EXAMPLES: [(&str, &str); 21] = [
    ("name", "\"my-trial\""),
    ("seed", "7"),
    ("inventory", "\"hosts.toml\""),
    ("system", "\"raft\""),
    ("workload", "\"mixed\""),
    ("clients", "20"),
    ("time", "\"10s\""),
    ("rate", "1000"),
    ("timeout", "\"500ms\""),
    ("read-percent", "50"),
    ("keys", "10"),
    ("writes-per-key", "50"),
    ("recovery", "\"10s\""),
    ("stop-on-first", "true"),
    ("nodes", "5"),
    ("kind", "\"partition\""),
    ("target", "\"leader\""),
    ("at", "\"2s\""),
    ("for", "\"3s\""),
    ("every", "\"5s\""),
    ("promote-after", "\"1s\""),
];

/// After a value of the wrong form, which stands behind `before`, or after a setting that is
/// missing: what would be right.
fn right_form(wrong: &Wrong) -> String {
    let name = match wrong.reason.strip_prefix("missing field `") {
        Some(rest) => rest.split('`').next(),
        None if wrong.reason.starts_with("invalid") => wrong.name.as_deref(),
        None => None,
    };
    let example = EXAMPLES.iter().find(|(other, _)| Some(*other) == name);
    example.map_or(String::new(), |(name, value)| {
        format!("; write, for example, {name} = {value}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Plan, String> {
        Plan::parse(text, Path::new("trial.toml")).map_err(|error| error.to_string())
    }

    #[test]
    fn a_plan_reads_back() {
        let text = "name = \"x\"\nseed = 9\n[load]\ntime = \"3s\"\n[[fault]]\nkind = \"kill\"\n\
                    target = \"leader\"\nat = \"1s\"\nfor = \"500ms\"\npromote-after = \"200ms\"\n\
                    [expect]\nlinearizable = \"held\"\n";
        let plan = parse(text).unwrap();
        assert_eq!(
            plan.faults[0].promote_after,
            Some(Duration::from_millis(200))
        );
        assert_eq!(parse(&plan.to_toml()).unwrap(), plan);
        assert!(!plan.load.stop_on_first && !plan.to_toml().contains("stop-on-first"));
        let plan = parse("name = \"x\"\n[load]\nstop-on-first = true\n").unwrap();
        assert!(plan.load.stop_on_first);
        assert_eq!(parse(&plan.to_toml()).unwrap(), plan);
    }

    #[test]
    fn typos_are_named_with_line_and_suggestion() {
        let error = parse("name = \"x\"\n[load]\nclinets = 3\n").unwrap_err();
        assert!(
            error.starts_with("trial.toml, line 3: unknown field `clinets`"),
            "{error}"
        );
        assert!(error.ends_with("did you mean `clients`?"), "{error}");
        let fault = "name = \"x\"\n[[fault]]\nkind = \"partitoin\"\ntarget = \"leader\"\n\
                     at = \"1s\"\nfor = \"1s\"\n";
        let error = parse(fault).unwrap_err();
        assert!(
            error.contains("line 3") && error.contains("did you mean `partition`?"),
            "{error}"
        );
        let error = parse("name = \"x\"\n[load]\nworkload = \"mixd\"\n").unwrap_err();
        assert!(error.contains("did you mean `mixed`?"), "{error}");
    }

    #[test]
    fn what_cannot_be_is_refused() {
        for (text, word) in [
            ("name = \"x\"\nsystem = \"etdc\"", "did you mean `etcd`?"),
            (
                "name = \"x\"\nsystem = \"kafka\"\n[kafka]\nacks = 1",
                "the options of kafka stand under [options]",
            ),
            (
                "name = \"x\"\n[raft]\nreads = \"local\"",
                "write system = \"raft\"",
            ),
            (
                "name = \"x\"\nsystem = \"etcd\"\n[options]\nread = 1",
                "did you mean `reads`?",
            ),
            (
                "name = \"x\"\nsystem = \"raft\"\n[leader-follower]\nack = \"async\"",
                "the system is raft",
            ),
            (
                "name = \"x\"\nsystem = \"etcd\"\n[[fault]]\nkind = \"kill\"\ntarget = \"leader\"\n\
              at = \"1s\"\nfor = \"1s\"\npromote-after = \"1s\"",
                "needs the step promote of etcd",
            ),
            (
                "name = \"x\"\n[[fault]]\nkind = \"kill\"\ntarget = \"leader\"\nat = \"1s\"\n\
                 for = \"1s\"\nstep = \"after-apend\"",
                "did you mean `after-append`?",
            ),
            (
                "name = \"x\"\n[[fault]]\nkind = \"pause\"\ntarget = \"all\"\nat = \"1s\"\n\
                 for = \"1s\"\nstep = \"after-snapshot\"",
                "never come to the step after-snapshot",
            ),
            (
                "name = \"x\"\nsystem = \"etcd\"\n[[fault]]\nkind = \"kill\"\n\
                 target = \"leader\"\nat = \"1s\"\nfor = \"1s\"\nstep = \"after-append\"",
                "is for the reference nodes",
            ),
            (
                "name = \"x\"\n[[fault]]\nkind = \"partition\"\ntarget = \"leader\"\n\
                 at = \"1s\"\nfor = \"1s\"\nstep = \"after-append\"",
                "is for kill and pause",
            ),
            (
                "name = \"x\"\nsystem = \"redis\"\n[load]\nworkload = \"write-skew\"",
                "asks for insert, which redis does not do",
            ),
            (
                "name = \"x\"\nsystem = \"redis\"\n[load]\nworkload = \"queue\"",
                "enough for the workloads: counter, mixed, ",
            ),
            ("name = \"../x\"", "letters"),
            ("name = \"x\"\n[load]\nclients = 0", "at least one client"),
            (
                "name = \"x\"\n[load]\nclients = 4294967295",
                "load.clients is 4294967295: at most 10000",
            ),
            (
                "name = \"x\"\n[[fault]]\nkind = \"kill\"\ntarget = \"leader\"\nat = \"1s\"\n\
                 for = \"1ns\"\nevery = \"2ns\"",
                "the kill comes every 2ns, 2500000000 times in the load",
            ),
            (
                "name = \"x\"\n[load]\ntimeout = 500",
                "write, for example, timeout = \"500ms\"",
            ),
            ("name = \"x\"\nload = { time = \"5\" }", "time = \"10s\""),
            (
                "name = \"x\"\n[[fault]]\nkind = \"kill\"",
                "write, for example, target = \"leader\"",
            ),
            ("name = \"x\"\n[load]\nread-percent = 101", "at most 100"),
            ("name = \"x\"\n[lab]\nnodes = 0", "at least 1"),
            (
                "name = \"x\"\n[load]\ntime = \"1s\"\n[[fault]]\nkind = \"kill\"\n\
                 target = \"leader\"\nat = \"5s\"\nfor = \"1s\"",
                "would come at 5s, after the load, which ends at 1s",
            ),
            (
                "name = \"x\"\n[load]\ntime = \"1s\"\n[[fault]]\nkind = \"kill\"\n\
                 target = \"leader\"\nat = \"300ms\"\nfor = \"1s\"\npromote-after = \"4s\"",
                "the promotion would come at 4.3s",
            ),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.contains(word), "{error}");
        }
    }
}
