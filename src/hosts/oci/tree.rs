//! The files of an image. Layers are untrusted, so they are applied in memory: no path from one is used before all links are resolved.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use sha2::Digest;
use tar::EntryType;

use super::source::{MOST_BYTES, hashed, invalid};

const MOST_ENTRIES: usize = 2_000_000;
/// As in Linux.
const MOST_LINKS: usize = 40;
const MOST_NAMES: u64 = 10_000;
const LONGEST_PATH: usize = 4096;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Kind {
    Directory,
    File(u64),
    Link(String),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub kind: Kind,
    pub mode: u32,
    pub owner: (u32, u32),
    /// Its position among the entries of all layers, and that of its content.
    #[serde(skip)]
    origin: (usize, usize),
}

/// By paths such as `/usr/bin`. All ancestors of an entry are directories.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Tree(pub BTreeMap<String, Entry>);

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

/// Follows links as in a chroot, in which the root is the empty path. `link` returns the target of a path that is a link.
/// Also returns whether a `..` would have led out of the root.
fn follow(path: &str, link: impl Fn(&str) -> Option<String>) -> io::Result<(String, bool)> {
    let parts = |path: &str| Vec::from_iter(path.rsplit('/').map(str::to_owned));
    let (mut done, mut rest, mut links, mut escapes) = (String::new(), parts(path), 0, false);
    while let Some(part) = rest.pop() {
        match &*part {
            "" | "." => {}
            ".." => {
                escapes |= done.is_empty();
                done.truncate(parent(&done).len());
            }
            name => done.extend(["/", name]),
        }
        if let Some(to) = link(&done) {
            done.truncate(if to.starts_with('/') {
                0
            } else {
                parent(&done).len()
            });
            rest.extend(parts(&to));
            links += 1;
        }
        if links > MOST_LINKS || done.len() > LONGEST_PATH {
            return Err(invalid(format!(
                "the path {path:.80?} is too long, or has a cycle of links; build the image again"
            )));
        }
    }
    Ok((done, escapes))
}

/// The root directory of a container, seen from outside. Its links are untrusted, so all paths into it are made here.
pub(crate) struct Root<'a>(pub &'a Path);

impl Root<'_> {
    /// Where the container would find this path.
    pub(crate) fn resolve(&self, path: &str) -> io::Result<PathBuf> {
        let place = |path: &str| self.0.join(path.trim_start_matches('/'));
        let link = |path: &str| Some(place(path).read_link().ok()?.display().to_string());
        Ok(place(&follow(path, link)?.0))
    }

    /// The same, but a link at its end is not followed. The path must end with a name.
    pub(crate) fn name(&self, path: &str) -> io::Result<PathBuf> {
        let last = Path::new(path).file_name().unwrap_or_default();
        Ok(self.resolve(parent(path))?.join(last))
    }
}

impl Tree {
    fn follow(&self, path: &str) -> io::Result<(String, bool)> {
        follow(path, |path| match &self.0.get(path)?.kind {
            Kind::Link(to) => Some(to.clone()),
            _ => None,
        })
    }

    /// Follows links as in a chroot. The root is the empty path.
    pub(crate) fn resolve(&self, path: &str) -> io::Result<String> {
        Ok(self.follow(path)?.0)
    }

    /// The same, but for the last part.
    fn name(&self, path: &str) -> io::Result<String> {
        let path = path.trim_end_matches('/');
        match path.rsplit('/').next().unwrap_or_default() {
            "" | "." | ".." => self.resolve(path),
            last => Ok(format!("{}/{last}", self.resolve(parent(path))?)),
        }
    }

    pub(crate) fn below(&self, path: &str) -> impl Iterator<Item = (&String, &Entry)> + use<'_> {
        self.0.range(format!("{path}/")..format!("{path}0"))
    }
}

pub(super) struct Builder {
    tree: Tree,
    /// Has the contents, by number.
    work: PathBuf,
    /// Has the files of all images, by their digests.
    pool: PathBuf,
    count: usize,
    bytes: u64,
}

impl Builder {
    pub(super) fn new(work: &Path, pool: &Path) -> Self {
        Self {
            tree: Tree::default(),
            work: work.to_owned(),
            pool: pool.to_owned(),
            count: 0,
            bytes: 0,
        }
    }

    /// Removes all below a path that came before this entry.
    fn clear(&mut self, path: &str, before: usize) {
        for old in Vec::from_iter(
            self.tree
                .below(path)
                .filter(|(_, entry)| entry.origin.0 < before)
                .map(|(path, _)| path.clone()),
        ) {
            self.tree.0.remove(&old);
        }
    }

    pub(super) fn apply(&mut self, layer: &mut dyn Read) -> io::Result<()> {
        let first = self.count + 1;
        // Some tools leave out the padding of the last file.
        for entry in tar::Archive::new(layer.chain(&[0; 1536][..])).entries()? {
            let mut entry = entry?;
            (self.count, self.bytes) = (self.count + 1, self.bytes.saturating_add(entry.size()));
            if self.count.max(self.tree.0.len()) > MOST_ENTRIES || self.bytes > MOST_BYTES {
                return Err(invalid(format!(
                    "it has more than {MOST_ENTRIES} files or {} GB; use a smaller image",
                    MOST_BYTES >> 30
                )));
            }
            let path = self
                .tree
                .name(&String::from_utf8_lossy(&entry.path_bytes()))?;
            match path[parent(&path).len()..].strip_prefix("/.wh.") {
                Some(".wh..opq") => self.clear(parent(&path), first),
                Some(name) => {
                    let hidden = format!("{}/{name}", parent(&path));
                    self.clear(&hidden, first);
                    if self
                        .tree
                        .0
                        .get(&hidden)
                        .is_some_and(|entry| entry.origin.0 < first)
                    {
                        self.tree.0.remove(&hidden);
                    }
                }
                None if path.is_empty() => {}
                None => self
                    .read(&mut entry)?
                    .into_iter()
                    .for_each(|entry| self.insert(&path, entry)),
            }
        }
        Ok(())
    }

    /// None for a device or a pipe.
    fn read(&self, entry: &mut tar::Entry<'_, impl Read>) -> io::Result<Option<Entry>> {
        let (header, target) = (
            entry.header().clone(),
            String::from_utf8_lossy(&entry.link_name_bytes().unwrap_or_default()).into_owned(),
        );
        let kind = match header.entry_type() {
            EntryType::Directory => Kind::Directory,
            EntryType::Symlink => Kind::Link(target),
            EntryType::Link => {
                let same = self
                    .tree
                    .0
                    .get(&self.tree.name(&target)?)
                    .filter(|same| same.kind != Kind::Directory);
                let same = same.ok_or_else(|| {
                    invalid(format!(
                        "a hard link leads to {target:?}, which it lacks; build the image again"
                    ))
                })?;
                return Ok(Some(Entry {
                    origin: (self.count, same.origin.1),
                    ..same.clone()
                }));
            }
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
                let own = self.work.join(self.count.to_string());
                let (mut file, mut content) = (File::create(&own)?, hashed(entry));
                let size = io::copy(&mut content, &mut file)?;
                let mode = if header.mode()? & 0o111 == 0 {
                    0o644
                } else {
                    0o755
                };
                file.set_permissions(Permissions::from_mode(mode))?;
                // Python and Java compare it with that in their caches.
                let time = header.mtime().unwrap_or(0).min(u32::MAX.into());
                file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(time))?;
                let digest = hex::encode(content.hash.finalize());
                let pooled = self.pool.join(format!("{digest}-{mode:o}-{time}"));
                // A file system limits the links to one file.
                match pooled.metadata() {
                    Ok(about) if about.nlink() > MOST_NAMES => {}
                    Ok(_) => fs::remove_file(&own).and_then(|()| fs::hard_link(pooled, own))?,
                    Err(_) => fs::hard_link(own, pooled)?,
                }
                Kind::File(size)
            }
            _ => return Ok(None),
        };
        // A host has no more ids.
        let id = |id: io::Result<u64>| u16::try_from(id.unwrap_or(0)).map_or(65534, u32::from);
        Ok(Some(Entry {
            kind,
            mode: header.mode()? & 0o7777,
            owner: (id(header.uid()), id(header.gid())),
            origin: (self.count, self.count),
        }))
    }

    fn insert(&mut self, path: &str, entry: Entry) {
        let directory = Entry {
            kind: Kind::Directory,
            mode: 0o755,
            owner: (0, 0),
            origin: entry.origin,
        };
        for (end, _) in path.match_indices('/').skip(1) {
            match self
                .tree
                .0
                .get_mut(&path[..end])
                .filter(|above| above.kind == Kind::Directory)
            {
                Some(above) => above.origin = entry.origin,
                None => drop(
                    self.tree
                        .0
                        .insert(path[..end].to_owned(), directory.clone()),
                ),
            }
        }
        if entry.kind != Kind::Directory {
            self.clear(path, usize::MAX);
        }
        self.tree.0.insert(path.to_owned(), entry);
    }

    /// Links become relative and lose any surplus `..`, so that they mean the same from outside the root. The tracer looks from there.
    pub(super) fn finish(mut self, root: &Path) -> io::Result<Tree> {
        let make = |path: &Path| {
            fs::create_dir(path)
                .and_then(|()| fs::set_permissions(path, Permissions::from_mode(0o755)))
        };
        make(root)?;
        let escaping = Vec::from_iter(self.tree.0.iter().filter_map(|(path, entry)| {
            let is_link = matches!(entry.kind, Kind::Link(_));
            let (to, escapes) = is_link.then(|| self.tree.follow(path).ok())??;
            escapes.then(|| (path.clone(), format!("/{}", to.trim_start_matches('/'))))
        }));
        for (path, to) in escaping {
            let entry = self.tree.0.entry(path);
            entry.and_modify(|entry| entry.kind = Kind::Link(to));
        }
        for (path, entry) in &mut self.tree.0 {
            let place = root.join(&path[1..]);
            match &mut entry.kind {
                Kind::Directory => make(&place)?,
                Kind::File(_) => fs::hard_link(self.work.join(entry.origin.1.to_string()), place)?,
                Kind::Link(to) => {
                    if to.starts_with('/') {
                        *to = format!(".{}{to}", "/..".repeat(path.matches('/').count() - 1));
                    }
                    symlink(to, place)?;
                }
            }
        }
        Ok(self.tree)
    }
}
