//! The files that a process has mapped.

use std::fs;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::journal::Inode;
use super::names::Names;
use super::op::Target;

/// A shared map.
#[derive(PartialEq)]
pub(super) struct Region {
    pub addresses: Range<u64>,
    pub offset: u64,
    pub is_writable: bool,
    /// On Btrfs and overlays, `stat` may give another device.
    pub file: Inode,
    path: PathBuf,
}

pub(super) fn regions(process: i32) -> io::Result<Vec<Region>> {
    let text = fs::read(format!("/proc/{process}/maps"))?;
    let hex = |text: &str| u64::from_str_radix(text, 16).ok();
    let parse = |line: &str| {
        let mut fields = line.splitn(6, ' ');
        let (start, end) = fields.next()?.split_once('-')?;
        let is_writable = fields.next()?.strip_suffix('s')?.contains('w');
        let offset = hex(fields.next()?)?;
        let (major, minor) = fields.next()?.split_once(':')?;
        let device =
            rustix::fs::makedev(hex(major)?.try_into().ok()?, hex(minor)?.try_into().ok()?);
        Some(Region {
            addresses: hex(start)?..hex(end)?,
            offset,
            is_writable,
            file: (device, fields.next()?.parse().ok()?),
            path: fields.next()?.trim_start().into(),
        })
    };
    Ok(String::from_utf8_lossy(&text)
        .lines()
        .filter_map(parse)
        .collect())
}

/// The data files that are shared at these addresses, each with its bytes there.
pub(super) fn shared(
    process: i32,
    addresses: &Range<u64>,
    names: &Names,
) -> io::Result<Vec<(Target, Range<u64>)>> {
    let find = |region: Region| {
        let (Range { start, end }, offset, path) = (region.addresses, region.offset, region.path);
        let (first, last) = (addresses.start.max(start), addresses.end.min(end));
        (first < last && names.is_data(&path)).then_some(())?;
        let file = Target::at(path.clone()).or_else(|| unnamed(process, region.file.1, &path))?;
        Some((file, first - start + offset..last - start + offset))
    };
    Ok(regions(process)?.into_iter().filter_map(find).collect())
}

/// Finds a file that has lost the name by which it was mapped. The model or the process has it open.
fn unnamed(process: i32, inode: u64, path: &Path) -> Option<Target> {
    let device = path
        .ancestors()
        .find_map(|above| above.metadata().ok())?
        .dev();
    let places = ["/proc/self/fd".to_owned(), format!("/proc/{process}/fd")];
    places
        .iter()
        .flat_map(fs::read_dir)
        .flatten()
        .flatten()
        .find_map(|entry| {
            let file = Target {
                metadata: entry.path().metadata().ok()?,
                link: entry.path(),
                path: path.into(),
            };
            (file.inode() == (device, inode)).then_some(file)
        })
}
