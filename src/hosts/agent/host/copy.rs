//! Copies the data of a lab's host into a sparse archive.

use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::hosts::disks::{MOST_COPIES, MOST_MB, PLACE};
use crate::hosts::footprint::HOME;

const DATA: &str = "/var/lib";

/// All below it on its own file system, parents first, each with its bytes on the disk.
fn entries() -> io::Result<Vec<(PathBuf, u64)>> {
    let (device, mut open, mut all) = (
        fs::metadata(DATA)?.dev(),
        vec![PathBuf::from(DATA)],
        Vec::new(),
    );
    while let Some(directory) = open.pop() {
        for entry in fs::read_dir(directory)
            .into_iter()
            .flatten()
            .flatten()
            .filter(|entry| entry.path() != Path::new(HOME))
        {
            let Ok(about) = entry.metadata() else {
                continue;
            };
            open.extend((about.is_dir() && about.dev() == device).then(|| entry.path()));
            all.extend(
                (about.is_dir() || about.is_file() || about.is_symlink())
                    .then(|| (entry.path(), about.blocks() * 512)),
            );
        }
    }
    Ok(all)
}

pub(super) fn copy(name: &str) -> io::Result<()> {
    let all = entries()?;
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(PLACE)?;
    if all.iter().map(|(_, size)| size).sum::<u64>() > u64::from(MOST_MB) << 20 {
        return fs::remove_dir_all(PLACE);
    }
    let mut older = Vec::from_iter(fs::read_dir(PLACE)?.flatten());
    older.sort_by_cached_key(|copy| copy.metadata().and_then(|about| about.modified()).ok());
    older
        .iter()
        .rev()
        .skip(MOST_COPIES - 1)
        .try_for_each(|copy| fs::remove_file(copy.path()))?;
    let mut archive =
        tar::Builder::new(io::BufWriter::new(tempfile::NamedTempFile::new_in(PLACE)?));
    archive.follow_symlinks(false);
    for (path, _) in all {
        match archive.append_path_with_name(&path, path.strip_prefix(DATA).unwrap_or(&path)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            done => done?,
        }
    }
    archive
        .into_inner()?
        .into_inner()?
        .persist(Path::new(PLACE).join(name))?;
    Ok(())
}
