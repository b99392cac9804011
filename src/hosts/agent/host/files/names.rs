//! Which files hold data, and their names in crash points: the same on every node and in every run.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::LazyLock;

use regex_lite::{Captures, Regex};

use crate::hosts::agent::files::Scope;
use crate::hosts::footprint::HOME;

/// A directory right below one of these belongs to one system.
const PARENTS: [&str; 10] = [
    HOME, "/var/lib", "/var/log", "/var/tmp", "/home", "/mnt", "/opt", "/srv", "/tmp", "/",
];
/// How paths begin that only look like files, and that of the counters of every JVM.
const NO_DATA: [&str; 7] = [
    "/proc/",
    "/sys/",
    "/dev/",
    "/memfd:",
    "/SYSV",
    "/[",
    "/tmp/hsperfdata_",
];
const MOST_CACHED: usize = 10_000;

#[derive(Default)]
pub(super) struct Names {
    scope: Scope,
    cache: BTreeMap<(OsString, bool), String>,
    /// Most calls are on the same file as the one before.
    last_data: RefCell<Vec<u8>>,
    /// The directories that other nodes have too, each with whether a server may keep data there.
    pub shared: BTreeMap<String, bool>,
    /// One of those that may have data, if a call was about it.
    pub met_shared: RefCell<Option<String>>,
}

impl Names {
    pub(super) fn new(mut scope: Scope) -> Self {
        scope
            .nodes
            .sort_by_key(|name| std::cmp::Reverse(name.len()));
        Self {
            scope,
            ..Self::default()
        }
    }

    pub(super) fn is_data(&self, path: &Path) -> bool {
        let mut shared = self.shared.iter();
        if let Some((place, may_have_data)) = shared.find(|(place, _)| path.starts_with(place)) {
            let place = as_seen(place.as_ref()).display().to_string();
            self.met_shared.replace(may_have_data.then_some(place));
            return false;
        }
        let path = as_seen(path);
        let bytes = path.as_os_str().as_bytes();
        let [b'/', ..] = bytes else { return false };
        if *self.last_data.borrow() == bytes {
            return true;
        }
        let is_data = !NO_DATA
            .iter()
            .any(|start| bytes.starts_with(start.as_bytes()))
            && !bytes.ends_with(b".pid")
            && !bytes.ends_with(b"/pid")
            && !is_below(path, &self.scope.ignored)
            && !is_below(path, &self.scope.volatile);
        if is_data {
            self.last_data.replace(bytes.to_vec());
        }
        is_data
    }

    /// Whether a reboot removes it.
    pub(super) fn is_volatile(&self, path: &Path) -> bool {
        is_below(as_seen(path), &self.scope.volatile) && !is_below(path, &self.scope.ignored)
    }

    pub(super) fn of(&mut self, path: &Path, is_directory: bool) -> String {
        if self.cache.len() > MOST_CACHED {
            self.cache.clear();
        }
        let name = self.cache.entry((path.into(), is_directory));
        name.or_insert_with(|| shorten(as_seen(path), is_directory, &self.scope.nodes))
            .clone()
    }
}

/// A container sees its files without the path of its root.
fn as_seen(path: &Path) -> &Path {
    let below = path
        .to_str()
        .filter(|path| path.starts_with(crate::hosts::footprint::DATA))
        .and_then(|path| path.split_once(crate::hosts::oci::ROOT));
    below
        .filter(|(_, own)| own.starts_with('/'))
        .map_or(path, |(_, own)| Path::new(own))
}

fn is_below(path: &Path, places: &[String]) -> bool {
    let path = path.as_os_str().as_bytes();
    places
        .iter()
        .any(|place| matches!(path.strip_prefix(place.as_bytes()), Some([] | [b'/', ..])))
}

/// The directory of one system that has this path, or else the path itself.
pub(super) fn root(path: &Path) -> std::path::PathBuf {
    let is_own = |place: &&Path| {
        place.parent().is_some_and(|parent| {
            PARENTS[..PARENTS.len() - 1]
                .iter()
                .any(|one| parent == Path::new(one))
        })
    };
    path.ancestors().find(is_own).unwrap_or(path).to_owned()
}

/// The last two parts of a path that say something.
fn shorten(path: &Path, is_directory: bool, nodes: &[String]) -> String {
    let below = PARENTS
        .iter()
        .find_map(|parent| path.strip_prefix(parent).ok())
        .unwrap_or(path);
    let mut parts = Vec::from_iter(below.iter().map(|part| part.to_string_lossy()));
    let file = parts
        .pop_if(|_| !is_directory)
        .map(|file| generalize(&without_nodes(&file, nodes)));
    let directories = parts
        .iter()
        .skip(1)
        .filter(|part| without_nodes(part, nodes) == **part && !has_id(part));
    let directories = directories.map(|part| generalize(part)).filter(|part| {
        !matches!(
            part.trim_end_matches(['*', '-', '_', '.']),
            "" | "data" | "node"
        )
    });
    match &Vec::from_iter(directories.chain(file))[..] {
        [] => ".".to_owned(),
        [only] => only.clone(),
        [.., parent, last] => format!("{parent}/{last}"),
    }
}

/// A directory with an id in its name is one of many that have the same kinds of files, such as that of a table.
fn has_id(name: &str) -> bool {
    name.split(|c: char| !c.is_ascii_hexdigit())
        .any(|digits| digits.len() >= 16)
}

fn without_nodes(part: &str, nodes: &[String]) -> String {
    let mut part = part.to_owned();
    for node in nodes {
        let mut places = part.match_indices(node).map(|(at, _)| at..at + node.len());
        if let Some(word) = places.find(|at| {
            !part[..at.start].ends_with(char::is_alphanumeric)
                && !part[at.end..].starts_with(char::is_alphanumeric)
        }) {
            part.replace_range(word, "*");
        }
    }
    part
}

/// Replaces what is counted or random by `*`.
fn generalize(name: &str) -> String {
    static PATTERNS: LazyLock<[Regex; 5]> = LazyLock::new(|| {
        [
            r"tmp(?:[a-z0-9_]{8}|[A-Za-z0-9]{6})\b",
            "[A-Za-z0-9]+",
            "^([A-Z]+|[A-Z]?[a-z]+|[A-Za-z][a-z]{3,}(?:[A-Z][a-z]{2,})+)([0-9]*)$",
            "^[A-Fa-f0-9]+$",
            r"\*(?:[-_.:]*\*)+",
        ]
        .map(|pattern| Regex::new(pattern).expect("the pattern is valid"))
    });
    let [temporary, token, word, hexadecimal, stars] = &*PATTERNS;
    let name = temporary.replace_all(name, "tmp*");
    let name = token.replace_all(&name, |token: &Captures<'_>| {
        match word.captures(&token[0]) {
            _ if hexadecimal.is_match(&token[0]) && &token[0] != "db" => "*".to_owned(),
            Some(word) if word[2].is_empty() => word[1].to_owned(),
            Some(word) => format!("{}*", &word[1]),
            None => "*".to_owned(),
        }
    });
    stars.replace_all(&name, "*").replace(char::is_control, "?")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_lack_all_that_differs_between_nodes_and_runs() {
        let mut names = Names::new(Scope {
            nodes: vec!["n1".into(), "east".into()],
            ..Scope::default()
        });
        for (path, name) in [
            ("", "."),
            ("data/n1/", "."),
            ("data/snapshot.tmp", "snapshot.tmp"),
            (
                "n1.etcd/member/wal/0000000000000000-00000000000000af.wal",
                "wal/*.wal",
            ),
            ("n1.etcd/member/snap/db", "snap/db"),
            ("data/base/5/16384_fsm", "base/*_fsm"),
            ("version-2/log.ff", "version-*/log.*"),
            ("version-2/currentEpoch.tmp", "version-*/currentEpoch.tmp"),
            ("least-east.log", "least-*.log"),
            ("tmpk_wzqhxa", "tmp*"),
            ("state.xKqPzw", "state.*"),
            (
                "system/peers-37f71aca7dc2383ba70672528af04d4f/nb-1-Data.db",
                "system/nb-*-Data.db",
            ),
            ("snap281734", "snap*"),
            ("3f2b8c1e-abcd-4e1f-9a77-0c5d2e8b41aa.sst", "*.sst"),
        ] {
            let path = format!("/var/lib/store/{path}");
            assert_eq!(names.of(path.as_ref(), path.ends_with('/')), name);
        }
    }
}
