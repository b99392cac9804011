//! What a system file says besides its steps and its client: other images, and facts for `probe` and `explore`.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, de};
use serde_json::Value as Data;

use super::roles::Role;
use super::survival::{After, Workaround};
use super::{SystemFile, Word};
use crate::hosts::image::Recipe;
use crate::settings::Pattern;
use crate::suggest;
use crate::systems::clients::request::OPERATIONS;

/// The software of hosts in a lab.
#[derive(JsonSchema)]
#[schemars(deny_unknown_fields)]
#[expect(dead_code, reason = "only the schema of what `image` reads")]
pub(super) struct Image {
    #[schemars(flatten)]
    recipe: Recipe,
    /// Python packages with what they depend on, as `name==version` or `name[extras]==version`. Not in a trial's `[lab]`.
    #[schemars(default)]
    pip: Vec<String>,
}

/// In a recipe, the packages of `pip` are wheels with a list of extras, which may be empty.
pub(super) fn image<'de, D: Deserializer<'de>>(from: D) -> Result<Recipe, D::Error> {
    let mut data = Data::deserialize(from)?;
    let pip = data.as_object_mut().and_then(|keys| keys.remove("pip"));
    let pip: Vec<String> = pip
        .map_or(Ok(Vec::new()), Vec::deserialize)
        .map_err(de::Error::custom)?;
    let mut recipe = Recipe::deserialize(data).map_err(de::Error::custom)?;
    for package in pip {
        let Some((name, version)) = package.split_once("==") else {
            return Err(de::Error::custom(format!(
                "image.pip has {package:?}; write name==version"
            )));
        };
        let extras = if name.ends_with(']') { "" } else { "[]" };
        recipe.wheels.push(format!("{name}{extras}=={version}"));
    }
    Ok(recipe)
}

/// An image for some values of an option.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ImageFor {
    /// The option.
    option: String,
    /// A regular expression for its value.
    matches: Pattern,
    /// The software.
    #[serde(deserialize_with = "image")]
    #[schemars(with = "Image")]
    image: Recipe,
}

/// Facts for `schism probe`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Probing {
    /// How long nodes are paused. It must outlast the server's failure detector.
    #[serde(with = "humantime_serde")]
    #[schemars(with = "String")]
    pub outage: Duration,
    /// Why a check cannot be tried, by the name that `probe --strict` prints.
    pub skip: BTreeMap<String, String>,
}

impl Default for Probing {
    fn default() -> Self {
        Self {
            outage: Duration::from_secs(8),
            skip: BTreeMap::new(),
        }
    }
}

/// Facts for the standard trials and for `schism explore`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Exploring {
    /// What it promises, besides its isolation level. Default: the claims of each `[[promise]]`, or else all that its workloads check.
    pub claims: Vec<String>,
    /// Faults that it promises to survive beyond those of processes and the network: `clock`, `power-loss`, `torn-write`, and on one
    /// node `disk-full`, `disk-error`, `disk-read-only`, `disk-old` and `damage`. `power-loss:one` means one node, but not all.
    /// `rollback` promises that an upgrade can be undone, and `rollback:one` that it can while the other nodes are still old.
    /// Without this key `power-loss`, `disk-error` and `clock` are tried, and what needs them is reported without failing the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub survives: Option<Vec<String>>,
    /// For a claim, the event after which it need not hold: `kill`, `kill:all`, `torn-write` or `failover`.
    #[serde(rename = "except-after", skip_serializing_if = "BTreeMap::is_empty")]
    pub except_after: BTreeMap<String, After>,
    /// Where the file departs from the makers' defaults to avoid a known bug. The summary of a pass names each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub workarounds: Vec<Workaround>,
    /// The options of the standard trials and of searches, unless `--options` names others.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub options: BTreeMap<String, Word>,
    /// Whether another node takes over by itself. Default: automatic if it is seen to elect a leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failover: Option<Failover>,
    /// How long an automatic failover may take. Default: 40 s.
    #[serde(
        rename = "failover-within",
        with = "humantime_serde::option",
        skip_serializing_if = "Option::is_none"
    )]
    #[schemars(with = "Option<String>")]
    pub failover_within: Option<Duration>,
    /// Whether its nodes keep their data in memory only. No standard trial or search then restarts one.
    #[serde(rename = "in-memory", skip_serializing_if = "std::ops::Not::not")]
    pub in_memory: bool,
    /// Whether a key must get either conditional or plain writes, as with Cassandra's lightweight transactions.
    #[serde(rename = "separate-cas", skip_serializing_if = "std::ops::Not::not")]
    pub separate_cas: bool,
    /// How long it may take to recover after the faults. Default: 60 s.
    #[serde(with = "humantime_serde", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub recovery: Option<Duration>,
    /// The files that a search corrupts, with wildcards. Default, in a lab: all that the servers write.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub files: Option<String>,
    /// The options of the old version in upgrades, such as `{ version = "1.2.0" }`. The new one is that of the other trials.
    #[serde(rename = "upgrade-from", skip_serializing_if = "BTreeMap::is_empty")]
    pub upgrade_from: BTreeMap<String, Word>,
    /// Whether nodes of the old and the new version can work together. Default: true.
    #[serde(rename = "rolling-upgrades", skip_serializing_if = "Option::is_none")]
    pub rolling_upgrades: Option<bool>,
    /// Whether its first contact failed, so that a failed start after an upgrade would prove nothing.
    #[serde(skip)]
    pub does_not_start: bool,
    /// The options of the new version in upgrades, if the other trials run the old one.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub upgrade: BTreeMap<String, Word>,
    /// Options that weaken no promise, with the values to draw from.
    pub vary: BTreeMap<String, Vec<Word>>,
    /// Maintenance commands for the shell of a node, by name.
    pub actions: BTreeMap<String, String>,
    /// For an action, a command that succeeds once it has taken effect. Default: its exit status is the evidence.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub proofs: BTreeMap<String, String>,
    /// Regular expressions for log lines that count as a crash. Default, if it is deployed and never restarts by
    /// design: a panic of Go or Rust, and the lines `Aborted` and `Segmentation fault` of a shell.
    pub fatal: Vec<Pattern>,
    /// The cluster sizes to draw from, in a lab. Default: 3.
    pub nodes: Vec<u8>,
    /// Whether it needs an operator after it has lost its majority. Faults then hit one node at a time.
    #[serde(rename = "needs-majority")]
    pub needs_majority: bool,
}

/// Who replaces a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Failover {
    /// The system itself, so the claim `fails-over` counts.
    Automatic,
    /// An operator.
    Manual,
}

impl SystemFile {
    pub(crate) fn followers_refuse_reads(&self) -> bool {
        self.client.final_reads == Some(super::FinalReads::Leader)
    }

    /// `explore.upgrade-from`, or else that of a promise.
    pub(crate) fn old_version(&self) -> BTreeMap<String, Word> {
        let promised = self.fitting_promises().map(|one| &one.upgrade_from);
        let mut all = [&self.explore.upgrade_from].into_iter().chain(promised);
        all.find(|options| !options.is_empty())
            .cloned()
            .unwrap_or_default()
    }

    /// Whether the old version and the new one may run in one cluster.
    pub(crate) fn mixes_versions(&self) -> bool {
        let old = self.old_version();
        let mut of_old = self
            .fitting_promises()
            .filter(|promise| promise.upgrade_from == old);
        (self.explore.rolling_upgrades)
            .or_else(|| of_old.find_map(|promise| promise.rolling_upgrades))
            .unwrap_or(true)
    }

    /// The image for the chosen options.
    pub(crate) fn chosen_image(&self) -> Recipe {
        let chosen = self.chosen();
        let fits = |other: &&ImageFor| {
            chosen
                .get(&other.option)
                .is_some_and(|value| other.matches.0.is_match(value))
        };
        let other = self.image_for.iter().find(fits);
        let mut image = self.fill_in(other.map_or(&self.image, |other| &other.image));
        let roles = self.roles();
        for user in roles
            .iter()
            .flat_map(|role| &role.processes)
            .filter(|process| !process.is_contained())
            .flat_map(|process| &process.user)
        {
            if !image.users.contains(user) {
                image.users.push(user.clone());
            }
        }
        image
    }

    /// The images of a role: that of all, and its own.
    pub(crate) fn images_of(&self, role: &Role) -> [Recipe; 2] {
        [self.chosen_image(), self.fill_in(&role.image)]
    }

    /// Makes the paths of its images relative to its directory. One that exists only in the working
    /// directory stays, as earlier releases looked there.
    pub(crate) fn locate_images(&mut self) {
        let others = self.image_for.iter_mut().map(|other| &mut other.image);
        let others = others.chain(self.roles.iter_mut().map(|role| &mut role.image));
        for image in others.chain([&mut self.image, &mut self.client.drivers]) {
            for path in image.directory.iter_mut().chain(&mut image.program) {
                let beside = self.directory.join(&*path);
                if beside.exists() || !path.exists() {
                    *path = beside;
                }
            }
        }
    }

    pub(super) fn check_facts(&self) -> Result<(), String> {
        if self
            .explore
            .failover_within
            .is_some_and(|time| !(1..=3600).contains(&time.as_secs()))
        {
            return Err(
                "explore.failover-within is out of range; give a time from 1s to 1h".into(),
            );
        }
        let mut operations = self
            .refusals
            .iter()
            .flatten()
            .flat_map(|refusal| &refusal.operations);
        if let Some(f) = operations.find(|f| !OPERATIONS.contains(&f.as_str())) {
            return Err(suggest::unknown(
                "operation of a refusal",
                f,
                OPERATIONS.iter().copied(),
            ));
        }
        let options = self.chosen();
        if let Some(image) = self
            .image_for
            .iter()
            .find(|image| !options.contains_key(&image.option))
        {
            return Err(suggest::unknown(
                "option of image-for",
                &image.option,
                options.keys().map(String::as_str),
            ));
        }
        self.check_promises()?;
        self.clone()
            .choose(self.old_version())
            .map_err(|why| format!("upgrade-from: {why}"))?;
        let actions = &self.explore.actions;
        if let Some(name) = self
            .explore
            .proofs
            .keys()
            .find(|name| !actions.contains_key(*name))
        {
            return Err(format!(
                "explore.proofs has {name:?}, and explore.actions does not; give both the same name"
            ));
        }
        for (name, values) in &self.explore.vary {
            for value in values {
                self.clone()
                    .choose([(name.clone(), value.clone())].into())
                    .map_err(|why| format!("explore.vary: {why}"))?;
            }
        }
        Ok(())
    }
}
