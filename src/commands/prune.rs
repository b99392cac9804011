//! `schism prune`: removes old runs.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use clap::Args;
use walkdir::WalkDir;

use super::Refused;
use crate::report::campaign::read_runs;
use crate::report::catalogue::{self, Entry};
use crate::report::verdict::{RunVerdict, Status};
use crate::store::VERDICT;
use crate::systems::clients::left::{LEFT, UNFINISHED, UNREAD};

/// Flags of `schism prune`.
#[derive(Debug, Args)]
pub(crate) struct PruneArgs {
    /// Where runs are recorded.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    pub runs: PathBuf,
    /// Always keep this many of the newest runs.
    #[arg(long, default_value_t = 20)]
    pub keep: usize,
    /// Remove the other runs if they are older than this, unless `clean` or `drill --finish` needs them.
    #[arg(long, default_value = "30d", value_parser = humantime_serde::re::humantime::parse_duration)]
    pub older_than: Duration,
    /// Runs and campaigns with violations are kept as well.
    #[arg(long)]
    pub keep_violated: bool,
    /// Only say what would be removed.
    #[arg(long)]
    pub dry_run: bool,
}

/// Removes them; returns what was removed, a line each.
pub(crate) fn run(args: &PruneArgs) -> Result<String, Refused> {
    let entries = catalogue::list(&args.runs)
        .map_err(|error| Refused::usage(format!("cannot list {}: {error}", args.runs.display())))?;
    let latest = fs::canonicalize(args.runs.join("latest")).ok();
    let now = SystemTime::now();
    let old = |entry: &&Entry| {
        let age = now.duration_since(entry.when).unwrap_or_default();
        age > args.older_than
            && !(args.keep_violated && is_anywhere(&entry.path, &may_be_violated))
            && fs::canonicalize(&entry.path).ok() != latest
            && is_stamped(&entry.id)
    };
    let (mut chosen, mut lines) = (Vec::new(), Vec::new());
    for entry in entries.iter().skip(args.keep).filter(old) {
        let has = |file| is_anywhere(&entry.path, &|run| run.join(file).exists());
        let command = if has(UNREAD) {
            "drill --finish"
        } else if has(LEFT) || has(UNFINISHED) {
            "clean"
        } else {
            chosen.push(entry);
            continue;
        };
        lines.push(format!("{} stays for `schism {command}`", entry.id));
    }
    for entry in &chosen {
        if !args.dry_run {
            fs::remove_dir_all(&entry.path).map_err(|error| {
                Refused::failed(format!("remove {}: {error}", entry.path.display()))
            })?;
        }
        lines.push(entry.id.clone());
    }
    let verb = if args.dry_run {
        "would be removed"
    } else {
        "removed"
    };
    lines.push(format!("{} of {} runs {verb}", chosen.len(), entries.len()));
    Ok(lines.join("\n"))
}

/// Whether a directory or any below it passes the test. Campaigns, searches and repeated runs all have runs inside.
fn is_anywhere(directory: &Path, test: &dyn Fn(&Path) -> bool) -> bool {
    let mut all = WalkDir::new(directory).into_iter().flatten();
    all.any(|entry| entry.file_type().is_dir() && test(entry.path()))
}

/// A verdict that cannot be read may have a violation too.
fn may_be_violated(directory: &Path) -> bool {
    let is_violated = |run: &RunVerdict| run.status == Status::Violated || run.refutes();
    directory.join(VERDICT).exists()
        && read_runs(directory)
            .ok()
            .is_none_or(|runs| runs.iter().any(is_violated))
}

/// Only what this program named is removed: `2026-11-22T23-15-16Z-…`.
fn is_stamped(id: &str) -> bool {
    let bytes = id.as_bytes();
    let pattern = b"dddd-dd-ddTdd-dd-ddZ-";
    bytes.len() > pattern.len()
        && pattern
            .iter()
            .zip(bytes)
            .all(|(wanted, byte)| match wanted {
                b'd' => byte.is_ascii_digit(),
                wanted => wanted == byte,
            })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_our_own_directories_are_removed() {
        assert!(is_stamped("2026-11-22T23-15-16Z-demo"));
        assert!(!is_stamped("2026-11-22T23-15-16Z-"));
        assert!(!is_stamped("important"));
    }
}
