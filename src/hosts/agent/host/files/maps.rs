//! The files that a process has mapped.

use std::fs;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::names::Names;
use super::op::Target;

/// The data files that are shared at these addresses, each with its bytes there.
pub(super) fn shared(
    process: i32,
    addresses: &Range<u64>,
    names: &Names,
) -> io::Result<Vec<(Target, Range<u64>)>> {
    let text = fs::read(format!("/proc/{process}/maps"))?;
    let hex = |text: &str| u64::from_str_radix(text, 16).ok();
    let parse = |line: &str| {
        let mut fields = line.splitn(6, ' ');
        let (start, end) = fields.next()?.split_once('-')?;
        fields.next()?.strip_suffix('s')?;
        let (start, offset) = (hex(start)?, hex(fields.next()?)?);
        let (first, last) = (addresses.start.max(start), addresses.end.min(hex(end)?));
        let (inode, path) = (
            fields.nth(1)?.parse().ok()?,
            Path::new(fields.next()?.trim_start()),
        );
        (first < last && names.is_data(path)).then_some(())?;
        let file = Target::at(path.into()).or_else(|| unnamed(process, inode, path))?;
        Some((file, first - start + offset..last - start + offset))
    };
    Ok(String::from_utf8_lossy(&text)
        .lines()
        .filter_map(parse)
        .collect())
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
