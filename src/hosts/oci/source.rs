//! Finds an image in an OCI layout, an archive or the store of an engine, and verifies what it reads.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Seek};
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};
use std::process::{Command, Stdio};

use oci_spec::distribution::Reference;
use serde_json::Value as Data;
use sha2::{Digest, Sha256};

/// Layouts and archives in which a name is looked up before the engines are asked, separated by colons.
const SEARCHED: &str = "SCHISM_IMAGE_PATH";
const MOST_JSON: u64 = 8 << 20;
/// Of an archive, and of all files of an image.
pub(super) const MOST_BYTES: u64 = 16 << 30;
const NAMES: [&str; 2] = [
    "org.opencontainers.image.ref.name",
    "io.containerd.image.name",
];

pub(crate) enum Source {
    /// A layout or an archive, and a name in it.
    Stored(PathBuf, Option<String>),
    /// A program, and the id of the image.
    Engine(&'static str, String),
}

pub(super) fn invalid(why: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why.into())
}

/// Each way to read it as `PATH` or `PATH:NAME`.
fn splits(image: &str) -> impl Iterator<Item = (&Path, Option<&str>)> {
    [(Path::new(image), None)].into_iter().chain(
        image
            .match_indices(':')
            .map(|(at, _)| (Path::new(&image[..at]), Some(&image[at + 1..]))),
    )
}

/// With an absolute path, if it names a layout or an archive in that directory.
pub(crate) fn located(image: &str, directory: &Path) -> String {
    let is_archive = |path: &Path| {
        path.is_file()
            && [".tar", ".tgz", ".oci"]
                .iter()
                .any(|kind| image.contains(kind))
    };
    let is_path = image.starts_with(['.', '/'])
        || splits(image)
            .map(|(path, _)| directory.join(path))
            .any(|path| is_archive(&path) || path.join("index.json").exists());
    if is_path {
        directory.join(image).display().to_string()
    } else {
        image.to_owned()
    }
}

/// With the registry and the tag that engines add to a name. Podman calls its own store `localhost`.
pub(crate) fn normalized(name: &str) -> String {
    let reference = name.trim_start_matches("localhost/").parse::<Reference>();
    reference.map_or(name.to_owned(), |reference| reference.whole())
}

fn printed(program: &str, words: &[&str]) -> io::Result<String> {
    let output = Command::new(program)
        .args(words)
        .stdin(Stdio::null())
        .output()?;
    match output.status.success() {
        true => Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned()),
        false => Err(invalid(format!(
            "{program} {} failed: {}",
            words[0],
            String::from_utf8_lossy(&output.stderr)
                .lines()
                .last()
                .unwrap_or_default()
        ))),
    }
}

impl Source {
    pub(crate) fn find(image: &str) -> io::Result<Self> {
        if image.starts_with('/') {
            let (path, name) = splits(image)
                .find(|(path, _)| path.exists())
                .ok_or_else(|| {
                    invalid("there is no such file; name an OCI layout or a saved archive")
                })?;
            return Ok(Self::Stored(path.to_owned(), name.map(str::to_owned)));
        }
        let searched = std::env::var_os(SEARCHED).unwrap_or_default();
        for path in std::env::split_paths(&searched).filter(|path| !path.as_os_str().is_empty()) {
            let listed = Store::open(&path, &std::env::temp_dir()).and_then(|store| store.list());
            if listed
                .map_err(|why| invalid(format!("{SEARCHED} names {}: {why}", path.display())))?
                .iter()
                .any(|(names, _)| {
                    names
                        .iter()
                        .any(|name| normalized(name) == normalized(image))
                })
            {
                return Ok(Self::Stored(path, Some(image.to_owned())));
            }
        }
        let inspect = |program| match program {
            "buildah" => printed(
                program,
                &[
                    "inspect",
                    "-t",
                    "image",
                    "-f",
                    "{{.FromImageID}}",
                    "--",
                    image,
                ],
            ),
            _ => printed(program, &["image", "inspect", "-f", "{{.Id}}", "--", image]),
        };
        let found = ["docker", "podman", "buildah"]
            .into_iter()
            .find_map(|program| Some(Self::Engine(program, inspect(program).ok()?)));
        found.ok_or_else(|| invalid(format!("it is no file, and neither Docker nor Podman has it; pull it, or name its archive in {SEARCHED}")))
    }

    /// It changes with the image, and is quick to get.
    pub(crate) fn version(&self) -> io::Result<String> {
        Ok(match self {
            Self::Engine(_, id) => id.clone(),
            Self::Stored(path, name) if path.is_dir() => Store::Directory(path.clone())
                .choose(name.as_deref())?
                .to_string(),
            Self::Stored(path, _) => path.metadata().map(|about| {
                format!(
                    "{} {} {}.{}",
                    about.ino(),
                    about.len(),
                    about.ctime(),
                    about.ctime_nsec()
                )
            })?,
        })
    }

    pub(super) fn open(&self, work: &Path) -> io::Result<Opened> {
        let (store, name) = match self {
            Self::Stored(path, name) => (Store::open(path, work)?, name.as_deref()),
            Self::Engine(program, id) => {
                let saved = work.join("saved").display().to_string();
                match *program {
                    "buildah" => printed(
                        program,
                        &["push", "-q", id, &format!("docker-archive:{saved}")],
                    ),
                    _ => printed(program, &["save", "-o", &saved, id]),
                }?;
                (Store::open(saved.as_ref(), work)?, None)
            }
        };
        let mut chosen = store.choose(name)?;
        let (config, layers) = if let Some(config) = chosen["Config"].as_str() {
            let digest = format!(
                "sha256:{}",
                config
                    .trim_end_matches(".json")
                    .rsplit(['/', ':'])
                    .next()
                    .unwrap_or_default()
            );
            let layers = super::words(&chosen["Layers"])
                .unwrap_or_default()
                .into_iter()
                .map(|path| Blob {
                    path,
                    ..Blob::default()
                });
            (
                Blob {
                    path: config.to_owned(),
                    digest: Some(digest),
                    size: None,
                },
                layers.collect(),
            )
        } else {
            // Digests rule out a cycle.
            loop {
                let manifest = store.json(&Blob::of(&chosen))?;
                let Some(all) = manifest["manifests"].as_array() else {
                    break (
                        Blob::of(&manifest["config"]),
                        manifest["layers"]
                            .as_array()
                            .into_iter()
                            .flatten()
                            .map(Blob::of)
                            .collect(),
                    );
                };
                chosen = all
                    .iter()
                    .find(|one| fits(&one["platform"]))
                    .ok_or_else(foreign)?
                    .clone();
            }
        };
        let config = store.json(&config)?;
        fits(&config)
            .then_some(Opened {
                store,
                config,
                layers,
            })
            .ok_or_else(foreign)
    }
}

fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

fn fits(platform: &Data) -> bool {
    platform["architecture"]
        .as_str()
        .is_none_or(|own| own == architecture())
        && platform["os"].as_str().is_none_or(|own| own == "linux")
}

fn foreign() -> io::Error {
    invalid(format!(
        "it is for another platform; get it for linux/{}",
        architecture()
    ))
}

#[derive(Default)]
struct Blob {
    path: String,
    digest: Option<String>,
    size: Option<u64>,
}

impl Blob {
    fn of(descriptor: &Data) -> Self {
        let digest = descriptor["digest"].as_str().unwrap_or_default();
        Self {
            path: format!("blobs/{}", digest.replace(':', "/")),
            digest: Some(digest.to_owned()),
            size: descriptor["size"].as_u64(),
        }
    }

    /// Reads the rest of the stream.
    fn verify(&self, mut stream: Hashed<impl Read>) -> io::Result<()> {
        io::copy(&mut (&mut stream).take(MOST_BYTES), &mut io::sink())?;
        let digest = format!("sha256:{}", hex::encode(stream.hash.finalize()));
        let is_right = self.size.is_none_or(|size| size == stream.size)
            && self.digest.as_ref().is_none_or(|own| *own == digest);
        is_right.then_some(()).ok_or_else(|| {
            invalid(format!(
                "{:?} does not have its digest or size; save the image again",
                self.path
            ))
        })
    }
}

pub(super) struct Hashed<R> {
    inner: R,
    pub hash: Sha256,
    size: u64,
}

pub(super) fn hashed<R>(inner: R) -> Hashed<R> {
    Hashed {
        inner,
        hash: Sha256::new(),
        size: 0,
    }
}

impl<R: Read> Read for Hashed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.inner.read(buffer)?;
        self.hash.update(&buffer[..length]);
        self.size += length as u64;
        Ok(length)
    }
}

/// Also whether it was compressed.
fn decompressed<'a>(stream: impl Read + 'a) -> io::Result<(Box<dyn Read + 'a>, bool)> {
    let mut stream = BufReader::with_capacity(1 << 16, stream);
    Ok(match stream.fill_buf()? {
        [0x1f, 0x8b, ..] => (Box::new(flate2::bufread::MultiGzDecoder::new(stream)), true),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => (Box::new(zstd::Decoder::with_buffer(stream)?), true),
        _ => (Box::new(stream), false),
    })
}

/// A relative path that cannot lead upwards.
fn inner(path: &Path) -> PathBuf {
    path.components().fold(PathBuf::new(), |mut done, part| {
        match part {
            Component::Normal(name) => done.push(name),
            Component::ParentDir => drop(done.pop()),
            _ => {}
        }
        done
    })
}

enum Store {
    Directory(PathBuf),
    /// With the offset and the size of each member.
    Archive(File, BTreeMap<PathBuf, (u64, u64)>),
}

impl Store {
    fn open(path: &Path, work: &Path) -> io::Result<Self> {
        if path.is_dir() {
            return Ok(Self::Directory(path.to_owned()));
        }
        let mut file = regular(path)?;
        if let (stream, true) = decompressed(file.try_clone()?)? {
            file = tempfile::tempfile_in(work)?;
            io::copy(&mut stream.take(MOST_BYTES), &mut file)?;
        }
        file.rewind()?;
        let (mut members, mut links) = (BTreeMap::new(), Vec::new());
        for entry in tar::Archive::new(&file).entries_with_seek()? {
            let entry = entry.map_err(|_| {
                invalid("it is no tar archive, or is damaged; write it with `docker save`")
            })?;
            let name = inner(&entry.path()?);
            links.extend(
                entry
                    .link_name()?
                    .map(|to| (name.clone(), inner(&name.with_file_name(&*to)))),
            );
            members.insert(name, (entry.raw_file_position(), entry.size()));
        }
        for (name, to) in links {
            members.extend(members.get(&to).map(|place| (name, *place)));
        }
        Ok(Self::Archive(file, members))
    }

    fn read(&self, blob: &Blob) -> io::Result<io::Take<File>> {
        let path = inner(blob.path.as_ref());
        let lacks = || {
            io::Error::new(
                io::ErrorKind::NotFound,
                format!("it lacks {path:?}; name an OCI layout, or an archive of `docker save`"),
            )
        };
        match self {
            Self::Directory(root) if root.join(&path).exists() => {
                Ok(regular(&root.join(&path))?.take(MOST_BYTES))
            }
            Self::Directory(_) => Err(lacks()),
            Self::Archive(file, members) => {
                let (mut file, (offset, size)) =
                    (file.try_clone()?, *members.get(&path).ok_or_else(lacks)?);
                file.seek(io::SeekFrom::Start(offset))?;
                Ok(file.take(size))
            }
        }
    }

    fn json(&self, blob: &Blob) -> io::Result<Data> {
        let (mut stream, mut text) = (hashed(self.read(blob)?.take(MOST_JSON)), Vec::new());
        stream.read_to_end(&mut text)?;
        blob.verify(stream)?;
        serde_json::from_slice(&text).map_err(|why| {
            invalid(format!(
                "{:?} is not JSON ({why}); save the image again",
                blob.path
            ))
        })
    }

    /// Its images, each with its names.
    fn list(&self) -> io::Result<Vec<(Vec<String>, Data)>> {
        let file = |name: &str| {
            self.json(&Blob {
                path: name.to_owned(),
                ..Blob::default()
            })
        };
        let all = match file("manifest.json") {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                file("index.json")?["manifests"].clone()
            }
            all => all?,
        };
        let names = |one: &Data| {
            super::words(&one["RepoTags"]).unwrap_or_else(|| {
                NAMES
                    .iter()
                    .filter_map(|key| Some(one["annotations"][key].as_str()?.to_owned()))
                    .collect()
            })
        };
        Ok(all
            .as_array()
            .into_iter()
            .flatten()
            .filter(|one| fits(&one["platform"]))
            .map(|one| (names(one), one.clone()))
            .collect())
    }

    fn choose(&self, wanted: Option<&str>) -> io::Result<Data> {
        let all = self.list()?;
        let is = |name: &String, wanted: &str| {
            normalized(name) == normalized(wanted) || name.ends_with(&format!(":{wanted}"))
        };
        match Vec::from_iter(all.iter().filter(|(names, _)| {
            wanted.is_none_or(|wanted| names.iter().any(|name| is(name, wanted)))
        }))[..]
        {
            [(_, one)] => Ok(one.clone()),
            _ if all.is_empty() => Err(invalid(format!(
                "it has no image for linux/{}; save one",
                architecture()
            ))),
            _ => Err(invalid(format!(
                "it has the images {:?}; write one of these after a colon",
                Vec::from_iter(all.iter().flat_map(|(names, _)| names))
            ))),
        }
    }
}

/// A pipe would block.
fn regular(path: &Path) -> io::Result<File> {
    if fs::metadata(path)?.is_file() {
        File::open(path)
    } else {
        Err(invalid(format!(
            "{path:?} is no regular file; save the image again"
        )))
    }
}

pub(super) struct Opened {
    store: Store,
    pub config: Data,
    layers: Vec<Blob>,
}

impl Opened {
    /// The lowest first.
    pub(super) fn each_layer(
        &self,
        mut take: impl FnMut(&mut dyn Read) -> io::Result<()>,
    ) -> io::Result<()> {
        let digests = super::words(&self.config["rootfs"]["diff_ids"])
            .filter(|all| all.len() == self.layers.len());
        for (layer, digest) in self.layers.iter().zip(digests.ok_or_else(|| {
            invalid("its configuration lists other layers than its manifest; save the image again")
        })?) {
            if layer.digest.is_some() {
                layer.verify(hashed(self.store.read(layer)?))?;
            }
            let mut plain = hashed(decompressed(self.store.read(layer)?)?.0.take(MOST_BYTES));
            let taken = take(&mut plain);
            Blob {
                path: layer.path.clone(),
                digest: Some(digest),
                size: None,
            }
            .verify(plain)
            .and(taken)?;
        }
        Ok(())
    }
}
