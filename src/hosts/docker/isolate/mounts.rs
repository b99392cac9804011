//! What a project mounts in place of the user's volumes and files.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Map, Value as Data, json};
use walkdir::WalkDir;

use super::super::in_lab::memory;
use super::super::project::short_hash;
use crate::hosts::containers::Difference;
use crate::hosts::oci::{self, Container, Content};

/// The paths that the image of each service declares as volumes.
pub(in super::super) type Volumes = BTreeMap<String, Vec<String>>;

/// A larger directory is not copied for each run.
const MOST_BYTES: u64 = 1 << 30;
/// Each container of a lab gets copies of at most so many bytes.
const MOST_IN_LAB: u64 = 64 << 20;

struct Mount {
    source: String,
    target: String,
    is_read_only: bool,
    /// `z` if SELinux is to label it for all containers, `Z` if for one.
    label: Option<&'static str>,
}

impl Mount {
    /// None if it has no source, and so nothing of the user's.
    fn of(written: &Data) -> Option<Self> {
        let (source, target, is_read_only) = match written {
            Data::String(text) => {
                let mut parts = text.split(':');
                (
                    parts.next()?,
                    parts.next()?,
                    parts.any(|flags| flags.split(',').any(|flag| flag == "ro")),
                )
            }
            _ => (
                written["source"].as_str()?,
                written["target"].as_str()?,
                written["read_only"] == true,
            ),
        };
        let flags = written
            .as_str()
            .map_or(written["bind"]["selinux"].as_str(), |text| {
                text.split(':').nth(2)
            });
        Some(Self {
            label: ["z", "Z"].into_iter().find(|label| {
                flags
                    .unwrap_or_default()
                    .split(',')
                    .any(|flag| flag == *label)
            }),
            source: source.replace("$$", "$"),
            target: target.trim_end_matches('/').to_owned(),
            is_read_only,
        })
    }

    fn is_bind(&self) -> bool {
        self.source.starts_with(['/', '.', '~'])
    }
}

pub(super) struct Mounts<'a> {
    model: &'a Data,
    declared: &'a Volumes,
    copies: &'a Path,
    /// What stands for each path that a service writes to: a volume, or a copy.
    replaced: BTreeMap<String, Data>,
}

fn mounts(service: &Data) -> impl Iterator<Item = Mount> {
    service["volumes"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Mount::of)
}

impl<'a> Mounts<'a> {
    pub(super) fn new(model: &'a Data, declared: &'a Volumes, copies: &'a Path) -> Self {
        Self {
            model,
            declared,
            copies,
            replaced: BTreeMap::new(),
        }
    }

    /// The first service that can write to a source, and its mount.
    fn writer(&self, source: &str) -> Option<(&'a String, Mount)> {
        super::services(self.model).find_map(|(name, service)| {
            Some((
                name,
                mounts(service).find(|mount| mount.source == source && !mount.is_read_only)?,
            ))
        })
    }

    pub(super) fn replace(
        &mut self,
        name: &str,
        service: &mut Map<String, Data>,
    ) -> Result<(), String> {
        for written in service
            .get_mut("volumes")
            .and_then(Data::as_array_mut)
            .into_iter()
            .flatten()
        {
            let Some(mount) = Mount::of(written).filter(Mount::is_bind) else {
                continue;
            };
            let source = Path::new(&mount.source);
            if source.exists() && !source.is_dir() && !source.is_file() {
                return Err(format!(
                    "the service {name} mounts {}, through which it could change things outside its project; remove that service or that mount",
                    mount.source
                ));
            }
            // The engine would create a source that is missing. A private label would lock the user's own container out.
            let missing = (!source.exists() || mount.label == Some("Z"))
                .then(|| Mount::of(written).map(|mount| (name, mount)))
                .flatten();
            let Some((writer, first)) = self
                .writer(&mount.source)
                .map(|(writer, mount)| (&**writer, mount))
                .or(missing)
            else {
                continue;
            };
            if !self.replaced.contains_key(&mount.source) {
                let other = self.stand_in(writer, &first).map_err(|why| format!("the service {writer} can write to {}, and schism cannot work on a copy: {why}; mount it with :ro, or use a volume", mount.source))?;
                self.replaced.insert(mount.source.clone(), other);
            }
            *written = self.replaced[&mount.source].clone();
            if let Some(copy) = written["source"]
                .as_str()
                .filter(|_| mount.label.is_some() && written["type"] == "bind")
            {
                // Compose 1 has labels only in this form.
                let mode = if mount.is_read_only { "ro" } else { "rw" };
                *written = format!("{copy}:{}:{mode},z", mount.target).into();
                continue;
            }
            (written["target"], written["read_only"]) =
                (mount.target.into(), mount.is_read_only.into());
        }
        Ok(())
    }

    /// Data begins empty, but for the files that the service's settings name. All else is copied.
    fn stand_in(&self, service: &str, mount: &Mount) -> Result<Data, String> {
        let (source, name) = (
            Path::new(&mount.source),
            format!("schism-mount-{}", self.replaced.len()),
        );
        let (copy, volume) = (
            self.copies.join(&name),
            json!({"type": "volume", "source": name}),
        );
        let Ok(source) = source.canonicalize() else {
            return Ok(volume);
        };
        let settings = &self.model["services"][service];
        // A new volume belongs to the user of the image.
        let has_own_user = !settings["user"].is_null();
        if source.is_dir() && !mount.is_read_only && self.holds_data(service, &mount.target) {
            let named = named_files(settings, &source, &mount.target);
            if named.is_empty() && !has_own_user {
                return Ok(volume);
            }
            let made = fs::create_dir(&copy)
                .and_then(|()| fs::set_permissions(&copy, fs::Permissions::from_mode(0o777)));
            made.map_err(|error| error.to_string())?;
            // Only root can give it away.
            drop(
                source
                    .metadata()
                    .and_then(|own| chown(&copy, Some(own.uid()), Some(own.gid()))),
            );
            for inner in named {
                let to = copy.join(&inner);
                fs::create_dir_all(to.parent().unwrap_or(&copy))
                    .map_err(|error| error.to_string())?;
                copy_to(&source.join(inner), &to)?;
            }
        } else {
            let mut left = MOST_BYTES;
            fits(&source, &mut left).ok_or("it has more than 1 GB")?;
            copy_to(&source, &copy)?;
        }
        Ok(json!({"type": "bind", "source": copy.to_string_lossy().replace('$', "$$")}))
    }

    fn is_data_directory(&self, mount: &Mount) -> bool {
        Path::new(&mount.source).is_dir()
            && self
                .writer(&mount.source)
                .is_some_and(|(writer, first)| self.holds_data(writer, &first.target))
    }

    fn holds_data(&self, service: &str, target: &str) -> bool {
        let mut declared = self
            .declared
            .get(service)
            .into_iter()
            .flatten()
            .map(Path::new);
        let last = target.rsplit('/').next().unwrap_or_default();
        !["conf", "init", "script", "cert"]
            .iter()
            .any(|word| last.contains(word))
            && (declared
                .any(|volume| volume.starts_with(target) || Path::new(target).starts_with(volume))
                || target.starts_with("/var/lib/")
                || target.starts_with("/bitnami")
                || ["data", "archive"].iter().any(|word| last.contains(word)))
    }

    /// The volumes of the project. All are new, but for an external one that nothing writes to.
    pub(super) fn volumes(&self, labels: &Data) -> Map<String, Data> {
        let of_file =
            self.model["volumes"]
                .as_object()
                .into_iter()
                .flatten()
                .map(|(name, volume)| {
                    let is_external = volume["external"] == true || volume["external"].is_object();
                    match is_external && self.writer(name).is_none() {
                        true => (name.clone(), volume.clone()),
                        false => (name.clone(), json!({"labels": labels})),
                    }
                });
        let added = self
            .replaced
            .values()
            .filter(|mount| mount["type"] == "volume")
            .filter_map(|mount| mount["source"].as_str());
        of_file
            .chain(added.map(|name| (name.to_owned(), json!({"labels": labels}))))
            .collect()
    }
}

/// The configuration in a data directory, by relative paths: the files that the settings of a service name.
/// One in a directory such as `conf` comes with that whole directory, since it may include its neighbours.
fn named_files(service: &Data, directory: &Path, target: &str) -> BTreeSet<PathBuf> {
    let keys = ["command", "entrypoint", "environment"];
    let settings = Data::from_iter(keys.map(|key| service[key].clone())).to_string();
    let files = WalkDir::new(directory)
        .min_depth(1)
        .max_depth(4)
        .into_iter()
        .flatten();
    let named = files
        .filter(|file| file.path().is_file())
        .filter_map(|file| {
            let inner = file.path().strip_prefix(directory).ok()?;
            let (text, parent) = (inner.to_str()?, inner.parent()?);
            let is_apart = ["conf", "etc"]
                .iter()
                .any(|word| parent.to_string_lossy().contains(word));
            let is_named = settings.contains(text)
                || is_apart && settings.contains(&format!("{target}/{}", parent.display()));
            is_named.then(|| if is_apart { parent } else { inner }.to_owned())
        });
    let named = BTreeSet::from_iter(named);
    let is_outermost = |one: &&PathBuf| !one.ancestors().skip(1).any(|above| named.contains(above));
    named.iter().filter(is_outermost).cloned().collect()
}

/// The user's files and directories that containers get by bind mounts, unless they are too large for a lab.
pub(in super::super) fn of_user(model: &Data) -> BTreeSet<PathBuf> {
    let declared = Volumes::new();
    let (all, mut found) = (
        Mounts::new(model, &declared, Path::new("")),
        BTreeSet::new(),
    );
    for (_, service) in super::services(model) {
        for mount in mounts(service).filter(Mount::is_bind) {
            let source = Path::new(&mount.source);
            found.extend(
                named_files(service, source, &mount.target)
                    .iter()
                    .map(|inner| source.join(inner)),
            );
            if !all.is_data_directory(&mount) && fits(source, &mut { MOST_IN_LAB }).is_some() {
                found.insert(source.to_owned());
            }
        }
    }
    found
}

/// Gives a container in a lab its volumes, and copies of the user's files.
pub(in super::super) fn in_lab(
    model: &Data,
    declared: &Volumes,
    name: &str,
    own: &mut Container,
) -> Result<(), String> {
    let (all, service) = (
        Mounts::new(model, declared, Path::new("")),
        &model["services"][name],
    );
    let mut left = MOST_IN_LAB;
    for written in service["volumes"].as_array().into_iter().flatten() {
        let Some(mount) = Mount::of(written) else {
            let one = match written["type"] == "tmpfs" {
                true => memory(&written["tmpfs"]["size"])
                    .unwrap_or(oci::Mount::of(Content::Memory(String::new()))),
                false => oci::Mount::default(),
            };
            let target = written.as_str().or(written["target"].as_str());
            own.mounts.extend(target.map(|target| (target.into(), one)));
            continue;
        };
        let (source, target) = (Path::new(&mount.source), PathBuf::from(&mount.target));
        let users = super::units(model).into_iter().filter(|unit| {
            mounts(&model["services"][&unit.service]).any(|other| other.source == mount.source)
        });
        let writer = all.writer(&mount.source);
        let is_shared = users.count() > 1 && writer.is_some();
        let content = if !mount.is_bind() || !source.exists() {
            Content::Volume
        } else if all.is_data_directory(&mount) {
            let named = named_files(service, source, &mount.target);
            own.files.extend(
                named
                    .iter()
                    .map(|inner| (target.join(inner), source.join(inner))),
            );
            Content::Data
        } else if (source.is_dir() || source.is_file()) && fits(source, &mut left).is_some() {
            own.files.insert(target.clone(), source.to_owned());
            Content::Copy
        } else {
            return Err(format!(
                "the service {name} mounts {}, which cannot be copied to each host",
                mount.source
            ));
        };
        // A power loss spares what is shared, so it would test nothing there.
        let has_database = declared[name]
            .iter()
            .any(|volume| Path::new(volume).starts_with(&target))
            || mount
                .target
                .rsplit('/')
                .next()
                .is_some_and(|last| last.contains("data"));
        if is_shared && !mount.is_read_only && content != Content::Copy && has_database {
            return Err(format!(
                "the service {name} keeps its data in {}, which it shares",
                mount.source
            ));
        }
        if writer.is_none() && !model["volumes"][&mount.source]["external"].is_null() {
            return Err(format!(
                "the service {name} reads the external volume {}",
                mount.source
            ));
        }
        let shared = is_shared.then(|| short_hash(mount.source.as_bytes()));
        own.mounts.insert(
            target,
            oci::Mount {
                content,
                is_read_only: mount.is_read_only,
                shared,
            },
        );
    }
    for (kind, place) in [("configs", "/"), ("secrets", "/run/secrets")] {
        for one in service[kind].as_array().into_iter().flatten() {
            let source = one.as_str().or(one["source"].as_str()).unwrap_or_default();
            let file = model[kind][source]["file"]
                .as_str()
                .ok_or_else(|| format!("{source} under {kind} is no file"))?;
            let target = Path::new(place).join(one["target"].as_str().unwrap_or(source));
            own.files.insert(target.clone(), file.into());
            own.mounts.insert(
                target,
                oci::Mount {
                    is_read_only: true,
                    ..oci::Mount::of(Content::Copy)
                },
            );
        }
    }
    Ok(())
}

/// How the sharing of files among these containers of a lab differs from that on an engine.
pub(in super::super) fn sharing<'a>(
    model: &Data,
    all: impl Iterator<Item = &'a Container>,
) -> Vec<Difference> {
    let shared = all
        .flat_map(|own| &own.mounts)
        .filter(|(_, one)| one.shared.is_some());
    let shared = Vec::from_iter(BTreeSet::from_iter(
        shared.map(|(path, _)| path.display().to_string()),
    ));
    let mut found = Vec::from_iter((!shared.is_empty()).then(|| {
        format!(
            "power losses and disk faults spare what containers share: {}",
            shared.join(", ")
        )
    }));
    let binds = Vec::from_iter(
        super::services(model)
            .flat_map(|(_, service)| mounts(service))
            .filter(Mount::is_bind),
    );
    let is_nested = |inner: &&Mount| {
        let has_it = |outer: &Mount| {
            outer.source != inner.source && Path::new(&inner.source).starts_with(&outer.source)
        };
        binds
            .iter()
            .any(|outer| has_it(outer) && !(outer.is_read_only && inner.is_read_only))
    };
    found.extend(binds.iter().find(is_nested).map(|inner| {
        format!("{} and a directory above it are mounted as separate copies, so a write to one does not show in the other", inner.source)
    }));
    found.into_iter().map(Difference::new).collect()
}

pub(in super::super) fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
}

fn fits(path: &Path, left: &mut u64) -> Option<()> {
    let Ok(file) = path.symlink_metadata() else {
        return Some(());
    };
    *left = left.checked_sub(file.len())?;
    match file.is_dir() {
        true => entries(path).try_for_each(|inner| fits(&inner, left)),
        false => Some(()),
    }
}

/// With its modes, and its owners where that is allowed.
fn copy_to(from: &Path, to: &Path) -> Result<(), String> {
    let output = Command::new("cp")
        .arg("-a")
        .args([from, to])
        .output()
        .map_err(|error| error.to_string())?;
    let said = String::from_utf8_lossy(&output.stderr);
    output
        .status
        .success()
        .then_some(())
        .ok_or_else(|| said.lines().next().unwrap_or_default().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_keep_their_label_and_data_begins_empty() {
        let [own, copies] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let volumes = [
            ("a", "/etc/a:z"),
            ("b", "/data:ro,Z"),
            ("c", "/bitnami/mariadb"),
        ]
        .map(|(name, target)| {
            let source = own.path().join(name);
            fs::create_dir_all(source.join("old")).unwrap();
            format!("{}:{target}", source.display())
        });
        let (model, declared) = (
            json!({"services": {"db": {"volumes": volumes}}}),
            Volumes::new(),
        );
        let mut service = model["services"]["db"].as_object().cloned().unwrap();
        Mounts::new(&model, &declared, copies.path())
            .replace("db", &mut service)
            .unwrap();
        let copy = copies.path().join("schism-mount").display().to_string();
        assert_eq!(service["volumes"][0], format!("{copy}-0:/etc/a:rw,z"));
        assert_eq!(service["volumes"][1], format!("{copy}-1:/data:ro,z"));
        assert!(Path::new(&format!("{copy}-1/old")).exists());
        assert_eq!(service["volumes"][2]["type"], "volume");
    }

    #[test]
    fn the_configuration_in_a_data_directory_stays() {
        let place = tempfile::tempdir().unwrap();
        for file in [
            "conf/redis.conf",
            "conf/included",
            "top.acl",
            "dump.rdb",
            "log/0.aof",
        ] {
            let file = place.path().join(file);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, "").unwrap();
        }
        let service = json!({"command": "redis-server /data/conf/redis.conf --aclfile top.acl"});
        assert_eq!(
            named_files(&service, place.path(), "/data"),
            ["conf".into(), "top.acl".into()].into()
        );
    }
}
