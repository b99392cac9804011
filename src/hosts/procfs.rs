//! The processes of this machine, as `/proc` shows them.

use std::fs;

use rustix::process::{Pid, Signal, kill_process};

/// The threads of a process; none if it has ended.
pub(super) fn threads(process: i32) -> Vec<i32> {
    ids(&format!("/proc/{process}/task"))
}

/// A process and its descendants, parents first.
pub(super) fn family(root: i32) -> Vec<i32> {
    let all = ids("/proc").into_iter();
    let parents: Vec<(i32, i32)> = all.filter_map(|id| Some((id, stat(id)?.parent))).collect();
    let (mut family, mut next) = (vec![root], 0);
    while let Some(parent) = family.get(next).copied() {
        family.extend(
            parents
                .iter()
                .filter(|pair| pair.1 == parent)
                .map(|pair| pair.0),
        );
        next += 1;
    }
    family
}

/// The state of a process or thread, as `ps` prints it; none if it has ended.
pub(super) fn state(id: i32) -> Option<char> {
    stat(id)
        .map(|stat| stat.state)
        .filter(|state| !matches!(state, 'Z' | 'X'))
}

/// A line of a file such as `status`, without its name.
pub(super) fn field(id: i32, file: &str, name: &str) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/{id}/{file}")).ok()?;
    let value = text
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
    Some(value.trim().to_owned())
}

/// Sends a signal; returns whether the process was there.
pub(super) fn signal(process: i32, signal: Signal) -> bool {
    Pid::from_raw(process).is_some_and(|pid| kill_process(pid, signal).is_ok())
}

pub(super) struct Stat {
    pub state: char,
    parent: i32,
    pub session: i32,
    threads: u32,
    pub started: u64,
}

impl Stat {
    /// Its other threads can outlive the first.
    pub(super) fn lives(&self) -> bool {
        !matches!(self.state, 'Z' | 'X') || self.threads > 1
    }
}

pub(super) fn stat(id: i32) -> Option<Stat> {
    let text = fs::read(format!("/proc/{id}/stat")).ok()?;
    let text = String::from_utf8_lossy(&text);
    let mut fields = text.rsplit_once(") ")?.1.split(' ');
    Some(Stat {
        state: fields.next()?.chars().next()?,
        parent: fields.next()?.parse().ok()?,
        session: fields.nth(1)?.parse().ok()?,
        threads: fields.nth(13)?.parse().ok()?,
        started: fields.nth(1)?.parse().ok()?,
    })
}

pub(super) fn ids(directory: &str) -> Vec<i32> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .collect()
}
