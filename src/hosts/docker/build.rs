//! Builds the images of a Compose file, so that each service and each Dockerfile gets the fresh one.
//!
//! An image keeps a tag of schism. A Dockerfile can name its base in many ways, so the user's names point to the fresh
//! images too, but only while schism builds.

use std::path::Path;

use serde_json::{Map, Value as Data, json};

use super::{engine, isolate};
use crate::hosts::oci::{normalized, words};

pub(super) struct Build {
    service: String,
    tag: String,
    /// What the user's own build would call the image.
    names: Vec<String>,
    /// Its Dockerfile, its arguments and its dependencies, in which it may mention another build.
    recipe: String,
}

impl Build {
    fn may_need(&self, other: &Self) -> bool {
        let repositories = other
            .names
            .iter()
            .filter_map(|name| name.rsplit('/').next()?.split(':').next());
        let mut names = repositories.chain([&*other.service]);
        let mentions = |name: &str| {
            let mut words = self
                .recipe
                .split(|c: char| !c.is_alphanumeric() && !"._-".contains(c));
            words.any(|word| word == name)
        };
        self.service != other.service && names.any(mentions)
    }
}

/// Has the services run the fresh images. Returns the file from which Compose builds them, and the builds in their order.
pub(super) fn plan(model: &mut Data, project: &str, prefix: &str) -> (Data, Vec<Build>) {
    let (mut file, mut open) = (Map::new(), Vec::new());
    for (name, service) in
        isolate::services(model).filter(|(_, service)| !service["build"].is_null())
    {
        let (mut build, tag) = (
            service["build"].clone(),
            format!("{prefix}-{}", name.to_lowercase()),
        );
        let usual = ["-", "_"].map(|joint| format!("{project}{joint}{name}").to_lowercase());
        let mut names = service["image"]
            .as_str()
            .map_or(usual.into(), |own| vec![own.to_owned()]);
        let tags = build.as_object_mut().and_then(|build| build.remove("tags"));
        names.extend(tags.as_ref().and_then(words).into_iter().flatten());
        let context = Path::new(
            build["context"]
                .as_str()
                .or(build.as_str())
                .unwrap_or_default(),
        );
        let text = std::fs::read_to_string(
            context.join(build["dockerfile"].as_str().unwrap_or("Dockerfile")),
        );
        let text = text
            .ok()
            .or(build["dockerfile_inline"].as_str().map(str::to_owned))
            .unwrap_or_default();
        let is_reference = |line: &&str| {
            ["from", "arg "]
                .iter()
                .any(|word| line.to_lowercase().contains(word))
        };
        let settings = json!([
            build["args"],
            build["additional_contexts"],
            service["depends_on"]
        ]);
        let recipe = format!(
            "{} {settings}",
            Vec::from_iter(text.lines().filter(is_reference)).join(" ")
        );
        let mut own = json!({"build": build, "image": tag});
        if let Some(platform) = service.get("platform") {
            own["platform"] = platform.clone();
        }
        file.insert(name.clone(), own);
        open.push(Build {
            service: name.clone(),
            tag,
            names,
            recipe,
        });
    }
    for (name, service) in model["services"].as_object_mut().into_iter().flatten() {
        let image = service["image"].as_str().map(normalized);
        let has_name =
            |build: &&Build| build.names.iter().any(|own| Some(normalized(own)) == image);
        if let Some(build) = open
            .iter()
            .find(|build| build.service == *name)
            .or(open.iter().find(has_name))
        {
            service["image"] = build.tag.clone().into();
        }
    }
    let mut all = Vec::new();
    while !open.is_empty() {
        let ready = open
            .iter()
            .position(|one| !open.iter().any(|other| one.may_need(other)));
        all.push(open.remove(ready.unwrap_or(0)));
    }
    (json!({"services": file}), all)
}

/// `compose` builds the image of one service. Afterwards the user's names mean what they meant before.
pub(super) fn run(
    builds: &[Build],
    mut compose: impl FnMut(&str) -> Result<(), String>,
) -> Result<(), String> {
    let mut lent = Vec::new();
    let done = builds.iter().enumerate().try_for_each(|(at, build)| {
        compose(&build.service)?;
        for name in build.names.iter().filter(|_| at + 1 < builds.len()) {
            // An engine may remove an image that has lost its last name.
            let spare = format!("{}:earlier-{}", build.tag, lent.len());
            lent.push((
                name,
                engine::call(&["tag", name, &spare]).ok().map(|_| spare),
            ));
            engine::call(&["tag", &build.tag, name])?;
        }
        Ok(())
    });
    let restored = lent.into_iter().rev().map(|(name, spare)| {
        if let Some(spare) = &spare {
            engine::call(&["tag", spare, name])?;
        }
        engine::call(&["rmi", "--no-prune", spare.as_ref().unwrap_or(name)]).map(drop)
    });
    restored.fold(done, Result::and)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_base_is_built_first_and_each_of_its_names_means_the_fresh_image() {
        let mut model = json!({"services": {
            "app": {"build": {"dockerfile_inline": "ARG BASE=team/core:1\nFROM $BASE"}},
            "base": {"build": {"tags": ["extra"]}, "image": "team/core:1"},
            "one": {"image": "docker.io/team/core:1"},
            "two": {"image": "extra:latest"},
            "three": {"image": "shop-app"},
            "other": {"image": "team/core:2"},
        }});
        let (_, builds) = plan(&mut model, "shop", "own");
        assert_eq!(
            Vec::from_iter(builds.iter().map(|one| &*one.tag)),
            ["own-base", "own-app"]
        );
        assert_eq!(
            ["one", "two", "three", "other"].map(|name| model["services"][name]["image"].clone()),
            ["own-base", "own-base", "own-app", "team/core:2"]
        );
    }
}
