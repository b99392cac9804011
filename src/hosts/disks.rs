//! Copies of the data of a lab's hosts, as crashes left it.
//!
//! A host keeps those of its last crashes. Only a run with a finding fetches them, as `disks/NODE/FAULT-ID.tar.zst`.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use super::footprint::as_root;
use super::remote::Command;
use super::{DbError, Node};
use crate::hosts::agent::{IN_LAB, direct};
use crate::{secrets, store};

/// The directory of a run.
pub(crate) const DISKS: &str = "disks";
/// The name of the copy that is made after the final reads.
pub(crate) const END: &str = "end";
pub(crate) const ON_REQUEST: &str = "`run --keep-disks` keeps them all the same";
pub(super) const PLACE: &str = "/var/tmp/schism-disks";
/// A host with more data than this keeps no copy.
pub(super) const MOST_MB: u32 = 256;
/// No more is unpacked from a copy. The headers of `tar` add to the data.
const MOST_UNPACKED_MB: u64 = 2 * MOST_MB as u64;
pub(super) const MOST_COPIES: usize = 4;

pub(crate) async fn forget(node: &Node) -> Result<(), DbError> {
    as_root(node, format!("rm -rf {PLACE}")).await.map(drop)
}

/// Keeps these files, which have just been uploaded, out of all copies. Only the hosts of a lab make copies.
pub(crate) async fn leave_out(node: &Node, files: &[PathBuf]) -> Result<(), DbError> {
    let script = format!("[ ! -x {IN_LAB} ] || exec {IN_LAB} agent disk uploaded");
    let names = Vec::from_iter(files.iter().map(|file| file.to_string_lossy()));
    let command = Command::shell(script).stdin(serde_json::json!(names).to_string());
    node.remote.run(&command.as_root()).await?;
    Ok(())
}

/// A copy that fails is only missing.
pub(crate) async fn copy(node: &Node, name: &str, is_still: bool) {
    let done = match node.agent().filter(|_| is_still) {
        Some(_) => direct::ask(node, direct::Order::CopyDisk(name.to_owned())).await,
        None => as_root(node, format!("{IN_LAB} agent disk copy {name}"))
            .await
            .map(drop),
    };
    if let Err(error) = done {
        tracing::debug!("failed to {error}");
    }
}

pub(crate) fn file(run: &Path, node: &str, name: &str) -> PathBuf {
    run.join(DISKS).join(node).join(format!("{name}.tar.zst"))
}

/// The faults after which a run has the data of this node.
pub(crate) fn kept(run: &Path, node: &str) -> BTreeSet<usize> {
    let files = fs::read_dir(run.join(DISKS).join(node))
        .into_iter()
        .flatten()
        .flatten();
    files
        .filter_map(|file| {
            file.file_name()
                .to_str()?
                .strip_suffix(".tar.zst")?
                .parse()
                .ok()
        })
        .collect()
}

fn unusable(path: &Path) -> impl Fn(io::Error) -> DbError {
    move |error| DbError::Artefact {
        path: path.to_owned(),
        cause: error.to_string(),
    }
}

/// A copy in which a secret shows is refused, unless `with_secrets` allows it.
pub(crate) async fn fetch(
    node: &Node,
    directory: &Path,
    with_secrets: bool,
) -> Result<(), DbError> {
    for name in as_root(node, format!("ls {PLACE} 2>/dev/null || :"))
        .await?
        .lines()
    {
        let to = file(directory, &node.name, name);
        let copy = NamedTempFile::new().map_err(unusable(&to))?;
        node.remote
            .download(&format!("{PLACE}/{name}"), copy.path())
            .await?;
        let mut plain = Vec::new();
        if !with_secrets {
            unpack(copy.path(), &mut plain).map_err(unusable(&to))?;
        }
        if secrets::are_in_bytes(&plain) {
            return Err(unusable(&to)(io::Error::other(format!(
                "the disks have a secret; {ON_REQUEST}"
            ))));
        }
        let made = fs::create_dir_all(directory.join(DISKS).join(&*node.name));
        made.and_then(|()| io::copy(&mut File::open(&copy)?, &mut File::create(&to)?))
            .map_err(unusable(&to))?;
    }
    Ok(())
}

fn unpack(from: &Path, to: &mut impl io::Write) -> io::Result<()> {
    let mut data = zstd::Decoder::new(store::open_file(from)?)?.take(MOST_UNPACKED_MB << 20);
    io::copy(&mut data, to)?;
    match data.limit() {
        0 => Err(io::Error::other(format!(
            "it unpacks to more than the limit of {MOST_UNPACKED_MB} MB, so schism did not make it; run the trial without --from-disks"
        ))),
        _ => Ok(()),
    }
}

/// Replaces the data of a lab's host by a copy. Returns the user's files that the server had changed, whose changes are missing.
pub(crate) async fn put(node: &Node, from: &Path) -> Result<Vec<String>, DbError> {
    let plain = NamedTempFile::new().map_err(unusable(from))?;
    unpack(from, &mut &plain).map_err(unusable(from))?;
    let archive = format!("{PLACE}.tar");
    node.remote.upload(plain.path(), &archive, 0o600).await?;
    let changed = as_root(node, format!("{IN_LAB} agent disk put {archive}")).await?;
    Ok(changed.lines().map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_more_than_the_limit_is_unpacked() {
        let megabyte = zstd::bulk::compress(&vec![0; 1 << 20], 1).unwrap();
        let file = NamedTempFile::new().unwrap();
        for (count, is_taken) in [(300, true), (600, false)] {
            fs::write(&file, megabyte.repeat(count)).unwrap();
            assert_eq!(unpack(file.path(), &mut io::sink()).is_ok(), is_taken);
        }
    }
}
