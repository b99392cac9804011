//! What a pass needs: each promised claim, declared fault, described procedure and node.
//!
//! The list is made before the first run, so that a check which never runs is missed. Evidence closes an entry, or a key or flag
//! waives it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Scenario;
use super::claim::{Claim, Expected};
use crate::nemesis::effects::Kind;
use crate::nemesis::rounds::Moment;
use crate::nemesis::rounds::Procedure;
use crate::systems::description::Failover;
use crate::systems::description::survival::{DECLARABLE, ROLLBACK, TORN_WRITE};

/// The faults that every system promises to survive.
const BASIC: [Kind; 3] = [Kind::Kill, Kind::Pause, Kind::Partition];

const OUT_OF_TIME: &str = "a longer --time would test that";

/// What a pass needs, and how far the runs have checked that.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Checklist {
    /// An open one exits 2.
    pub entries: Vec<Entry>,
    /// By flag, the trials that it left out.
    pub left_out: BTreeMap<String, BTreeSet<String>>,
}

/// One thing that a pass needs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Entry {
    /// The system that it is of.
    pub system: String,
    #[serde(flatten)]
    pub item: Item,
    pub state: State,
    /// The trial that checked it, the key or flag that waived it, or why neither did.
    pub why: String,
    /// Whether a trial was planned for it.
    pub planned: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Item {
    pub kind: Topic,
    /// As files and flags spell it.
    pub name: String,
}

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[derive(strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Topic {
    Claim,
    Fault,
    Procedure,
    Node,
}

/// An entry only ever moves down this list.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[derive(strum::Display)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum State {
    /// Nothing has checked it.
    Open,
    /// A key or a flag left it out.
    Waived,
    /// A run showed that it cannot apply.
    Skipped,
    /// A run decided it, either way.
    Checked,
}

impl Topic {
    pub(crate) fn named(self, name: impl fmt::Display) -> Item {
        Item {
            kind: self,
            name: name.to_string(),
        }
    }
}

impl Scenario {
    /// The entries that a run of it can close.
    pub(crate) fn items(&self) -> BTreeSet<Item> {
        let expected = self
            .expect
            .iter()
            .filter(|(_, one)| **one == Expected::Held);
        let is_stated = |claim: Claim| {
            self.system
                .is(|system| system.claims().iter().any(|word| *word == claim))
        };
        let own = [
            (
                Claim::FAILS_OVER,
                self.tests_failover() && self.stated_failover() == Some(Failover::Automatic),
            ),
            (
                Claim::INVARIANTS,
                self.system.is(|system| !system.invariants.is_empty()),
            ),
            (Claim::ASSERTIONS, is_stated(Claim::ASSERTIONS)),
            (
                Claim::PROCEDURES,
                is_stated(Claim::PROCEDURES) && self.runs_procedures(),
            ),
        ];
        let claims = (expected.map(|(claim, _)| *claim))
            .chain(Claim::OF_EVERY_RUN)
            .chain(
                own.into_iter()
                    .filter_map(|(claim, applies)| applies.then_some(claim)),
            );
        let mut items = BTreeSet::from_iter(claims.map(|claim| Topic::Claim.named(claim)));
        items.extend(self.node_names().iter().map(|node| Topic::Node.named(node)));
        let mut faults = Vec::new();
        for effect in self
            .faults
            .iter()
            .map(|fault| &fault.effect)
            .filter(|_| self.unpromised().is_none())
        {
            faults.push(effect.harshest().row().name);
            faults.extend(
                effect
                    .rounds()
                    .filter(|all| all.during.contains(&Moment::TornWrite))
                    .map(|_| TORN_WRITE),
            );
            // Rounds may never draw theirs.
            let Some(all) = effect.rounds().filter(|_| self.random_rounds().is_none()) else {
                continue;
            };
            for procedure in &all.procedures {
                match procedure {
                    Procedure::Rollback | Procedure::PartialRollback => faults.push(ROLLBACK),
                    Procedure::Damage | Procedure::Restart => {}
                    // Before an upgrade it meets no fault.
                    one if all.upgrades() && !one.changes_version() => {}
                    one => items.extend(
                        serde_json::json!(one)
                            .as_str()
                            .map(|name| Topic::Procedure.named(name)),
                    ),
                }
            }
        }
        faults.retain(|name| {
            BASIC.iter().any(|kind| kind.row().name == *name)
                || self.system.is(|system| system.survives_on_one(name))
        });
        items.extend(faults.into_iter().map(|name| Topic::Fault.named(name)));
        items
    }

    /// What its entries call the system.
    pub(crate) fn subject(&self) -> &str {
        let label = self.label.as_ref().filter(|_| self.policy().is_of_set);
        label.map_or(self.system.name(), |label| &label.mode)
    }
}

impl Checklist {
    /// All that the system's file states, before any trial is planned.
    pub(crate) fn of_promises(base: &Scenario) -> Self {
        let mut list = Self::default();
        let mut add = |item: Item, why: &str| list.insert(&base.name, item, why, false);
        base.node_names()
            .iter()
            .for_each(|node| add(Topic::Node.named(node), "no trial has it"));
        if let Some(system) = base.system.described() {
            for claim in system
                .claims()
                .iter()
                .flat_map(|word| word.parse::<Claim>())
            {
                add(
                    Topic::Claim.named(claim),
                    "no trial checks it with this client",
                );
            }
            for fault in DECLARABLE
                .into_iter()
                .filter(|fault| system.survives_on_one(fault))
            {
                add(
                    Topic::Fault.named(fault),
                    "no standard trial of this system has it",
                );
            }
        }
        list
    }

    fn insert(&mut self, system: &str, item: Item, why: &str, planned: bool) {
        let (system, why) = (system.to_owned(), why.to_owned());
        self.put(Entry {
            system,
            item,
            state: State::Open,
            why,
            planned,
        });
    }

    fn put(&mut self, new: Entry) {
        let rank = |entry: &Entry| (entry.state, entry.planned);
        match self
            .entries
            .binary_search_by_key(&(&new.system, &new.item), |old| (&old.system, &old.item))
        {
            Ok(at) if rank(&self.entries[at]) <= rank(&new) => self.entries[at] = new,
            Ok(_) => {}
            Err(at) => self.entries.insert(at, new),
        }
    }

    /// Adds the entries of a trial. `obstacle` says why it will not run.
    pub(crate) fn plan(&mut self, trial: &Scenario, obstacle: Option<&str>) {
        for item in trial.items() {
            // A larger cluster adds no nodes, and a trial that cannot run adds only what a file has described.
            let is_new =
                item.kind == Topic::Procedure || obstacle.is_none() && item.kind != Topic::Node;
            if is_new || self.entries.iter().any(|entry| entry.item == item) {
                self.insert(
                    trial.subject(),
                    item,
                    obstacle.unwrap_or("no trial decided it"),
                    obstacle.is_none(),
                );
            }
        }
    }

    /// Moves these entries on, unless they are further already.
    pub(crate) fn mark(&mut self, state: State, why: &str, is_meant: impl Fn(&Entry) -> bool) {
        for entry in self
            .entries
            .iter_mut()
            .filter(|entry| entry.state < state && is_meant(entry))
        {
            (entry.state, entry.why) = (state, why.to_owned());
        }
    }

    /// The user leaves a trial out with this flag. Other trials may still close its entries.
    pub(crate) fn leave_out(&mut self, trial: &Scenario, flag: &str) {
        self.mark_all_of(trial, State::Waived, flag);
        self.note_left_out(trial, flag);
    }

    /// The user leaves some trials out with `--skip`. A pass still needs all entries that the others can close.
    pub(crate) fn skip(&mut self, skipped: &[Scenario], others: &[&Scenario]) {
        let before = self.entries.clone();
        skipped
            .iter()
            .for_each(|trial| self.leave_out(trial, "--skip"));
        for (entry, old) in self.entries.iter_mut().zip(before) {
            let closes = |trial: &&Scenario| {
                trial.subject() == old.system && trial.items().contains(&old.item)
            };
            if entry.state != old.state && others.iter().any(closes) {
                *entry = old;
            }
        }
    }

    /// The budget has no time for a trial. That waives nothing, because the user did not choose what is left out.
    pub(crate) fn run_out_of_time(&mut self, trial: &Scenario) {
        self.mark_all_of(trial, State::Open, OUT_OF_TIME);
        self.note_left_out(trial, "--time");
    }

    fn mark_all_of(&mut self, trial: &Scenario, state: State, why: &str) {
        let items = trial.items();
        let is_meant = |entry: &&mut Entry| {
            entry.state == State::Open
                && entry.system == trial.subject()
                && items.contains(&entry.item)
        };
        for entry in self.entries.iter_mut().filter(is_meant) {
            if trial.policy().is_of_set {
                (entry.state, entry.why) = (state, why.to_owned());
            }
        }
    }

    fn note_left_out(&mut self, trial: &Scenario, flag: &str) {
        self.left_out
            .entry(flag.to_owned())
            .or_default()
            .insert(trial.short_name().to_owned());
    }

    /// Adds the list of another system, or of another part of the campaign.
    pub(crate) fn add(&mut self, other: Self) {
        other.entries.into_iter().for_each(|entry| self.put(entry));
        for (flag, trials) in other.left_out {
            self.left_out.entry(flag).or_default().extend(trials);
        }
    }

    pub(crate) fn open(&self) -> impl Iterator<Item = &Entry> {
        self.entries
            .iter()
            .filter(|entry| entry.state == State::Open)
    }
}
