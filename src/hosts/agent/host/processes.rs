//! Finds, observes and kills processes, as `processes.sh` and `signals.sh` do on other hosts.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io};

use rustix::process::Signal;

use crate::hosts::footprint::{PROCESSES, REBOOTED, SERVER};
use crate::hosts::procfs;

pub(super) fn states(ids: &[i32]) -> String {
    String::from_iter(ids.iter().filter_map(|id| {
        procfs::stat(*id)
            .filter(procfs::Stat::lives)
            .map(|stat| format!("{} {id} {}\n", stat.started, stat.state))
    }))
}

/// A file from before a reboot may name any process.
fn id_in(file: &str) -> io::Result<i32> {
    let changed = |file| fs::metadata(file).and_then(|about| about.modified()).ok();
    let id = fs::read_to_string(file)
        .ok()
        .and_then(|text| text.split_whitespace().next()?.parse().ok());
    id.filter(|id| changed(REBOOTED) <= changed(file) && procfs::state(*id).is_some())
        .ok_or_else(|| io::Error::other(format!("the process of {file} is not running")))
}

pub(super) fn find(pid_file: &str) -> io::Result<String> {
    let id = id_in(pid_file)?;
    Ok(format!(
        "process {id} runs {}",
        fs::read_link(format!("/proc/{id}/exe"))
            .unwrap_or_default()
            .display()
    ))
}

/// That of `process.run` includes orphans, which are known by their session or their environment.
fn family(id: i32, pid_file: &str) -> BTreeSet<i32> {
    let mut roots = vec![id];
    if let Some(name) = Path::new(pid_file)
        .strip_prefix(SERVER)
        .ok()
        .and_then(Path::parent)
    {
        let mark = format!("SCHISM_SERVER={}", name.display());
        let is_marked = |other| {
            fs::read(format!("/proc/{other}/environ")).is_ok_and(|all| {
                all.split(|byte| *byte == 0)
                    .any(|one| one == mark.as_bytes())
            })
        };
        roots.extend(procfs::ids("/proc").into_iter().filter(|other| {
            procfs::stat(*other).is_some_and(|stat| stat.session == id) || is_marked(*other)
        }));
    }
    let mut all = BTreeSet::new();
    for root in roots {
        if !all.contains(&root) {
            all.extend(procfs::family(root));
        }
    }
    all
}

pub(super) fn kill(pid_file: &str, pause_file: &str) -> io::Result<Option<String>> {
    if fs::exists(PROCESSES)? {
        return Ok(None);
    }
    let id = id_in(pid_file)?;
    let mut all = BTreeSet::from([id]);
    // They can fork until they are stopped.
    for _ in 0..5 {
        let known = all.len();
        for one in &all {
            procfs::signal(*one, Signal::STOP);
        }
        all.extend(family(id, pid_file));
        if all.len() == known {
            break;
        }
    }
    for one in &all {
        procfs::signal(*one, Signal::KILL);
    }
    drop(fs::remove_file(pause_file));
    let begun = Instant::now();
    while let Some(one) = all
        .iter()
        .find(|one| procfs::stat(**one).is_some_and(|stat| stat.lives()))
    {
        if begun.elapsed() > super::LIMIT {
            return Err(io::Error::other(format!("process {one} survives")));
        }
        std::thread::sleep(Duration::from_millis(3));
    }
    Ok(Some(format!("process {id} is gone")))
}
