//! Tells servers from the commands that start them.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read;

use rustix::process::Signal;

use crate::procfs;

/// What start scripts are made of. These are part of a server only if a server runs them.
const UTILITIES: &str = "sh ash bash dash ksh zsh busybox coreutils setpriv setsid runuser su sudo env nice nohup \
    timeout flock stdbuf taskset prlimit xargs find cat chmod chown cp dd install ln mkdir mktemp mv rm rmdir sed \
    gawk mawk envsubst tar tee touch gosu su-exec tini dumb-init lab-agent";

/// Whether a process only copies or compresses files, as the archive command of a database does.
pub(super) fn only_copies(process: i32) -> bool {
    let mut names = UTILITIES
        .split(' ')
        .chain(["gzip", "lz4", "zstd", "xz", "rsync"]);
    let program = fs::read_link(format!("/proc/{process}/exe"));
    program
        .ok()
        .is_none_or(|program| names.any(|name| program.ends_with(name)))
}

#[derive(Clone, Copy, Default)]
struct Origin {
    /// The step that started it, while that runs.
    step: Option<i32>,
    /// Whether it or an ancestor is more than a utility.
    is_program: bool,
    /// The filter does not know the calls of such a program.
    has_32_bits: bool,
}

/// All processes that have the filter.
#[derive(Default)]
pub(super) struct Servers(BTreeMap<i32, Origin>);

impl Servers {
    pub(super) fn follow(&mut self, process: i32, is_step: bool) {
        self.0.insert(
            process,
            Origin {
                step: is_step.then_some(process),
                ..Origin::default()
            },
        );
    }

    pub(super) fn inherit(&mut self, process: i32) {
        if !self.has(process)
            && let Some(parent) =
                procfs::field(process, "status", "PPid").and_then(|id| id.parse().ok())
            && let Some(origin) = self.0.get(&parent)
        {
            self.0.insert(process, *origin);
        }
    }

    /// Adds a process whose parent was killed while it forked.
    pub(super) fn adopt(&mut self, process: i32) {
        self.0.entry(process).or_default();
    }

    /// Looks at the program that a process has just begun to run.
    pub(super) fn classify(&mut self, process: i32) {
        if let Some(origin) = self.0.get_mut(&process)
            && let Ok(program) = fs::read_link(format!("/proc/{process}/exe"))
        {
            origin.is_program |= !UTILITIES.split(' ').any(|name| program.ends_with(name));
            let mut start = [0; 5];
            let read = File::open(format!("/proc/{process}/exe"))
                .and_then(|mut file| file.read_exact(&mut start));
            origin.has_32_bits = read.is_ok() && start == *b"\x7fELF\x01";
        }
    }

    /// The name of a server's program whose calls cannot be seen.
    pub(super) fn with_32_bits(&self) -> Option<String> {
        let (process, _) = self
            .0
            .iter()
            .find(|(process, origin)| origin.has_32_bits && self.is_server(**process))?;
        let program = fs::read_link(format!("/proc/{process}/exe")).ok()?;
        Some(program.file_name()?.to_string_lossy().into_owned())
    }

    /// Returns whether it was a step. What that leaves running is a server.
    pub(super) fn remove(&mut self, process: i32) -> bool {
        let was_step = self
            .0
            .remove(&process)
            .is_some_and(|origin| origin.step == Some(process));
        for origin in self.0.values_mut() {
            origin.step.take_if(|step| *step == process);
        }
        was_step
    }

    pub(super) fn has(&self, process: i32) -> bool {
        self.0.contains_key(&process)
    }

    pub(super) fn is_server(&self, process: i32) -> bool {
        self.0
            .get(&process)
            .is_some_and(|origin| origin.is_program && origin.step.is_none())
    }

    /// Returns how many have not been reaped yet.
    pub(super) fn kill_all(&mut self) -> usize {
        self.0
            .retain(|process, _| procfs::signal(*process, Signal::KILL));
        self.0.len()
    }
}
