//! The processes of this machine, as `/proc` shows them.

use std::fs;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

/// The threads of a process; none if it has ended.
pub(crate) fn threads(process: i32) -> Vec<i32> {
    ids(&format!("/proc/{process}/task"))
}

/// A process and its descendants, parents first.
pub(crate) fn family(root: i32) -> Vec<i32> {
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

/// The CPU time of these processes, and of their children that have ended.
pub(crate) fn cpu_time(processes: Vec<i32>) -> Duration {
    processes
        .into_iter()
        .filter_map(stat)
        .map(|stat| stat.cpu)
        .sum()
}

/// The state of a process or thread, as `ps` prints it; none if it has ended.
pub(crate) fn state(id: i32) -> Option<char> {
    stat(id)
        .map(|stat| stat.state)
        .filter(|state| !matches!(state, 'Z' | 'X'))
}

/// A line of a file such as `status`, without its name.
pub(crate) fn field(id: i32, file: &str, name: &str) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/{id}/{file}")).ok()?;
    let value = text
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
    Some(value.trim().to_owned())
}

/// Sends a signal; returns whether the process was there.
pub(crate) fn signal(process: i32, signal: Signal) -> bool {
    Pid::from_raw(process).is_some_and(|pid| kill_process(pid, signal).is_ok())
}

pub(crate) struct Stat {
    pub state: char,
    parent: i32,
    pub session: i32,
    /// Its CPU time, with that of the threads and children that have ended.
    pub cpu: Duration,
    threads: u32,
    pub started: u64,
}

impl Stat {
    /// Its other threads can outlive the first.
    pub(crate) fn lives(&self) -> bool {
        !matches!(self.state, 'Z' | 'X') || self.threads > 1
    }
}

pub(crate) fn stat(id: i32) -> Option<Stat> {
    let text = fs::read(format!("/proc/{id}/stat")).ok()?;
    let text = String::from_utf8_lossy(&text);
    let mut fields = text.rsplit_once(") ")?.1.split(' ');
    Some(Stat {
        state: fields.next()?.chars().next()?,
        parent: fields.next()?.parse().ok()?,
        session: fields.nth(1)?.parse().ok()?,
        // The kernel counts in hundredths of a second.
        cpu: Duration::from_millis(
            fields
                .by_ref()
                .skip(7)
                .take(4)
                .flat_map(str::parse::<u64>)
                .sum::<u64>()
                * 10,
        ),
        threads: fields.nth(2)?.parse().ok()?,
        started: fields.nth(1)?.parse().ok()?,
    })
}

pub(crate) fn ids(directory: &str) -> Vec<i32> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .collect()
}
