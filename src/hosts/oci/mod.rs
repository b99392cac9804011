//! Container images on the hosts of a lab, without an engine.
//!
//! `source` finds an image, and `tree` unpacks it into a layer. The agent builds a root from that, and runs the entry point there.

pub(crate) mod launch;
mod source;
#[cfg(test)]
mod tests;
mod tree;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use serde::{Deserialize, Serialize};
use serde_json::Value as Data;

pub(crate) use self::source::{Source, located, normalized};
pub(crate) use self::tree::{Entry, Kind, Root, Tree};
use crate::hosts::docker::project::short_hash;
use crate::hosts::image::Recipe;

/// Begins the `directory` of a recipe that stands for an image. A recipe is public, and cannot get another field.
const PREFIX: &str = "container image ";
/// Ends the name of the root directory of each container.
pub(crate) const ROOT: &str = ".container";
/// On a host: a directory for each container, with its settings.
pub(crate) const STATE: &str = "/run/schism-containers";
/// Begins the variables that a container gets from its launcher.
pub(crate) const PASSED: &str = "SCHISM_PASS_";
pub(crate) const FILES: &str = "root";
pub(crate) const TREE: &str = "tree.json";
pub(crate) const CONFIG: &str = "config.json";

/// What to run. The image fills in what is left out.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Container {
    pub name: String,
    pub image: String,
    pub entrypoint: Option<Vec<String>>,
    pub command: Option<Vec<String>>,
    pub env: BTreeMap<String, String>,
    pub user: Option<String>,
    pub directory: Option<String>,
    pub stop_signal: Option<String>,
    /// An empty one turns that of the image off.
    pub health: Option<Vec<String>>,
    pub health_timeout: Option<Duration>,
    pub volumes: Vec<PathBuf>,
    /// Directories that each start empties.
    pub scratch: Vec<PathBuf>,
    /// By their places in it: files and directories of the control node, of which it gets copies.
    pub files: BTreeMap<PathBuf, PathBuf>,
    /// By which others find it. The first is its host name.
    pub names: Vec<String>,
    pub address: Option<IpAddr>,
    pub ports: Vec<u16>,
    /// The containers that it waits for.
    pub after: BTreeMap<String, Condition>,
    /// Whether it starts again if it exits before it is ready.
    pub restarts: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Condition {
    Started,
    Healthy,
    Completed,
}

/// A container on one host.
#[derive(Serialize, Deserialize)]
pub(crate) struct Placed {
    pub container: Container,
    pub root: PathBuf,
    pub hosts: Vec<(IpAddr, Vec<String>)>,
}

pub(crate) fn words(list: &Data) -> Option<Vec<String>> {
    Vec::deserialize(list).ok()
}

/// The command of a health check, as images and Compose write it.
pub(crate) fn health_command(test: &Data) -> Option<Vec<String>> {
    let shell = |line: &str| ["/bin/sh", "-c", line].map(str::to_owned).to_vec();
    test.as_str().map(shell).or_else(|| {
        words(test)?.split_first().map(|(kind, rest)| {
            if kind == "CMD-SHELL" {
                shell(&rest.join(" "))
            } else {
                rest.to_vec()
            }
        })
    })
}

impl Container {
    /// With the defaults of its image's configuration.
    pub(crate) fn completed(mut self, config: &Data) -> Self {
        let text = |key: &str| {
            config[key]
                .as_str()
                .filter(|text| !text.is_empty())
                .map(str::to_owned)
        };
        let keys = |key: &str| {
            config[key]
                .as_object()
                .into_iter()
                .flat_map(|all| all.keys())
        };
        if self.entrypoint.is_none() {
            self.command = self.command.or_else(|| words(&config["Cmd"]));
            self.entrypoint = words(&config["Entrypoint"]);
        }
        for (name, value) in words(&config["Env"])
            .iter()
            .flatten()
            .filter_map(|line| line.split_once('='))
        {
            self.env
                .entry(name.to_owned())
                .or_insert_with(|| value.to_owned());
        }
        self.volumes.extend(keys("Volumes").map(PathBuf::from));
        self.ports.extend(
            keys("ExposedPorts")
                .filter_map(|port| port.trim_end_matches("/tcp").parse::<u16>().ok()),
        );
        Self {
            user: self.user.or_else(|| text("User")),
            directory: self.directory.or_else(|| text("WorkingDir")),
            stop_signal: self.stop_signal.or_else(|| text("StopSignal")),
            health: self
                .health
                .or_else(|| health_command(&config["Healthcheck"]["Test"])),
            ..self
        }
    }

    pub(crate) fn words(&self) -> Vec<String> {
        self.entrypoint
            .iter()
            .chain(&self.command)
            .flatten()
            .cloned()
            .collect()
    }
}

impl Recipe {
    pub(crate) fn of_container(image: &str) -> Self {
        Self {
            directory: Some(format!("{PREFIX}{image}").into()),
            ..Self::default()
        }
    }

    pub(crate) fn container(&self) -> Option<&str> {
        self.directory.as_ref()?.to_str()?.strip_prefix(PREFIX)
    }
}

/// Where an image is, below a layer or the root of a host.
pub(crate) fn place(root: &Path, image: &str) -> PathBuf {
    root.join(format!(
        "usr/lib/schism/image-{}",
        short_hash(image.as_bytes())
    ))
}

pub(crate) fn config(root: &Path, image: &str) -> io::Result<Data> {
    Ok(serde_json::from_slice(&fs::read(
        place(root, image).join(CONFIG),
    )?)?)
}

/// Fills a layer with an image. Its files are hard links to those in the `pool`, so equal files of all images are stored once.
pub(crate) fn unpack(image: &str, layer: &Path, pool: &Path) -> io::Result<()> {
    let (to, work) = (place(layer, image), tempfile::tempdir_in(layer)?);
    // Any user of a host must be able to read its files, and no other user of this machine.
    fs::set_permissions(layer, fs::Permissions::from_mode(0o700))?;
    fs::create_dir_all(&to)?;
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(pool)?;
    let (opened, mut tree) = (
        Source::find(image)?.open(work.path())?,
        tree::Builder::new(work.path(), pool),
    );
    opened.each_layer(|layer| tree.apply(layer))?;
    fs::write(
        to.join(TREE),
        serde_json::to_vec(&tree.finish(&to.join(FILES))?)?,
    )?;
    fs::write(to.join(CONFIG), opened.config["config"].to_string())?;
    let own = [TREE, CONFIG].map(|file| to.join(file));
    own.iter()
        .map(PathBuf::as_path)
        .chain(to.ancestors().take_while(|one| *one != layer))
        .try_for_each(|one| fs::set_permissions(one, fs::Permissions::from_mode(0o755)))
}
