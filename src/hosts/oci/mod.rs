//! Container images on the hosts of a lab, without an engine.
//!
//! `source` finds an image, and `tree` unpacks it into a layer. The agent builds a root from that, and runs the entry point there.

pub(crate) mod health;
pub(crate) mod launch;
mod source;
#[cfg(test)]
mod tests;
mod tree;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::{fs, io};

use rustix::process::Resource;
use serde::{Deserialize, Serialize};
use serde_json::Value as Data;

use self::health::Check;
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
/// On a host: a directory that all hosts of the lab share. It has the copies of images, and the [`VOLUMES`].
pub(crate) const SHARED: &str = "/run/schism-shared";
/// What several containers mount.
pub(crate) const VOLUMES: &str = "/run/schism-shared/volumes";
/// Begins the variables that a container gets from its launcher.
pub(crate) const PASSED: &str = "SCHISM_PASS_";
pub(crate) const SHM: &str = "/dev/shm";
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
    pub health: Check,
    pub mounts: BTreeMap<PathBuf, Mount>,
    /// By their places in it: files and directories of the control node, of which it gets copies.
    pub files: BTreeMap<PathBuf, PathBuf>,
    /// By which others find it. The first is its host name.
    pub names: Vec<String>,
    /// Its names on each of its networks. Without networks it finds all containers, and all find it.
    pub networks: BTreeMap<String, Vec<String>>,
    pub domain: Option<String>,
    pub address: Option<IpAddr>,
    pub ports: Vec<u16>,
    /// The containers that it waits for.
    pub after: BTreeMap<String, Condition>,
    pub restart: Restart,
    /// Whether its launcher outlasts it, so that a fault on all nodes finds a process. Its restarts then have no limit.
    pub is_bystander: bool,
    /// Whether its entry point is process 1, which gets only the signals that it handles.
    pub is_init: bool,
    pub limits: Limits,
}

/// What a container may do.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Limits {
    pub has_read_only_root: bool,
    pub has_no_new_privileges: bool,
    /// The soft and the hard limit of each resource. None is unlimited.
    pub resources: BTreeMap<String, [Option<u64>; 2]>,
    pub sysctls: BTreeMap<String, String>,
    pub added_groups: Vec<String>,
    pub added_capabilities: Vec<String>,
    pub dropped_capabilities: Vec<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Mount {
    pub content: Content,
    pub is_read_only: bool,
    /// Its name among the [`VOLUMES`], if other containers have it too.
    pub shared: Option<String>,
}

impl Mount {
    pub(crate) fn of(content: Content) -> Self {
        Self {
            content,
            ..Self::default()
        }
    }
}

/// What a mount has at first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Content {
    /// What the image has at that place.
    #[default]
    Volume,
    /// The same, in place of a directory with the user's data. If the image has nothing there, all users can write to it.
    Data,
    /// A copy of the user's file or directory.
    Copy,
    /// Nothing, at each start. It is a tmpfs with these options.
    Memory(String),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Restart {
    #[default]
    Never,
    /// At most so many times, if there is a number.
    OnFailure(Option<u32>),
    Always,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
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
    /// The text of its `/etc/hosts`.
    pub hosts: String,
}

/// All containers of a lab, each with its address.
pub(crate) type Neighbours = [(IpAddr, Container)];

/// The resource that `ulimits` calls so, if a lab can limit it.
pub(crate) fn resource(name: &str) -> Option<Resource> {
    Some(match name {
        "nofile" => Resource::Nofile,
        "nproc" => Resource::Nproc,
        "memlock" => Resource::Memlock,
        "core" => Resource::Core,
        "stack" => Resource::Stack,
        "fsize" => Resource::Fsize,
        _ => return None,
    })
}

pub(crate) fn words(list: &Data) -> Option<Vec<String>> {
    Vec::deserialize(list).ok()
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
        for path in keys("Volumes") {
            self.mounts.entry(path.into()).or_default();
        }
        self.mounts
            .entry(SHM.into())
            .or_insert(Mount::of(Content::Memory(String::new())));
        self.ports.extend(
            keys("ExposedPorts")
                .filter_map(|port| port.trim_end_matches("/tcp").parse::<u16>().ok()),
        );
        Self {
            user: self.user.or_else(|| text("User")),
            directory: self.directory.or_else(|| text("WorkingDir")),
            stop_signal: self.stop_signal.or_else(|| text("StopSignal")),
            health: self.health.completed(&config["Healthcheck"]),
            ..self
        }
    }

    /// The text of its `/etc/hosts`. It has the names on the networks that it shares with each neighbour.
    fn hosts(&self, address: IpAddr, all: &Neighbours) -> String {
        let qualified = self
            .domain
            .iter()
            .map(|domain| format!("{}.{domain} ", self.names[0]));
        let (qualified, own) = (String::from_iter(qualified), self.names.join(" "));
        let mut text = format!("127.0.0.1 localhost\n{address} {qualified}{own}\n");
        for (address, other) in all.iter().filter(|(_, other)| other.name != self.name) {
            let common = other
                .networks
                .iter()
                .filter(|(name, _)| self.networks.contains_key(*name));
            let names = match self.networks.is_empty() || other.networks.is_empty() {
                true => other.names.clone(),
                false => common.flat_map(|(_, names)| names.clone()).collect(),
            };
            if !names.is_empty() {
                text += &format!("{address} {}\n", names.join(" "));
            }
        }
        text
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
