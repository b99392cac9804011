//! The machine's sshd, however it was built.

use std::path::PathBuf;

use super::tools::printed;
use super::{LabError, link, tool};

pub(super) struct Sshd {
    pub(super) program: PathBuf,
    /// The empty directory that it confines logins to, unless that is Debian's `/run/sshd`. A node's root must own it.
    pub(super) chroot: Option<PathBuf>,
    /// From OpenSSH 9.8 on, a refused key has the whole address blocked for a while.
    has_penalties: bool,
}

impl Sshd {
    pub(super) fn find() -> Result<Self, LabError> {
        let program = tool("sshd", "openssh-server")?;
        let print = ["-G", "-f", "/dev/null", "-o", "PerSourcePenalties=no"];
        Ok(Self {
            has_penalties: printed(&program, &print).is_some(),
            program,
            chroot: None,
        })
    }

    /// For one that does not start.
    pub(super) fn remedy(&self) -> String {
        format!(
            "let all users read {} and its libraries, or put another sshd first on PATH",
            self.program.display()
        )
    }

    pub(super) fn config(&self, node: usize, path: &str) -> String {
        let address = link::address(node);
        let mut config = format!(
            "ListenAddress {address}\nHostKey /run/sshd/host_key\n\
             AuthorizedKeysFile /run/sshd/authorized_keys\nPidFile none\nUsePAM no\nUseDNS no\n\
             StrictModes no\nPermitRootLogin prohibit-password\nPasswordAuthentication no\n\
             KbdInteractiveAuthentication no\nPrintMotd no\nPrintLastLog no\nPermitUserRC no\n\
             MaxStartups 100:30:200\nSubsystem sftp internal-sftp\nSetEnv \"PATH={path}\"\n"
        );
        if self.has_penalties {
            config.push_str("PerSourcePenalties no\n");
        }
        config
    }
}

/// The directory is compiled in, and sshd names it only when it refuses to start.
pub(super) fn wanted_chroot(log: &str) -> Option<PathBuf> {
    log.lines().find_map(|line| {
        let missing = line.strip_prefix("Missing privilege separation directory: ");
        let foreign = || Some(line.split_once(" must be owned by root")?.0);
        missing.or_else(foreign).map(PathBuf::from)
    })
}
