//! What a system file says besides its steps and its client: other images, and facts for `probe`.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, de};
use serde_json::Value as Data;

use super::roles::Role;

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

impl SystemFile {
    pub(crate) fn followers_refuse_reads(&self) -> bool {
        self.client.final_reads == Some(super::FinalReads::Leader)
    }

    /// `operations.upgrade-from`, or else that of a promise.
    pub(crate) fn old_version(&self) -> BTreeMap<String, Word> {
        let promised = self.fitting_promises().map(|one| &one.upgrade_from);
        let mut all = [&self.operations.upgrade_from].into_iter().chain(promised);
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
        (self.operations.rolling_upgrades)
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
            .timing
            .failover_within
            .is_some_and(|time| !(1..=3600).contains(&time.as_secs()))
        {
            return Err("timing.failover-within is out of range; give a time from 1s to 1h".into());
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
        let actions = &self.operations.actions;
        if let Some(name) = self
            .operations
            .proofs
            .keys()
            .find(|name| !actions.contains_key(*name))
        {
            return Err(format!(
                "operations.proofs has {name:?}, and operations.actions does not; give both the same name"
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
