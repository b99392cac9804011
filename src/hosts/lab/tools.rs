//! Finds the machine's programs, and what the nodes must see of it to run them.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use rustix::fs::{Access, access};

/// The start of a node's path. An ordinary user's may lack some of it.
const SYSTEM: [&str; 6] = [
    "/usr/local/sbin",
    "/usr/local/bin",
    "/usr/sbin",
    "/usr/bin",
    "/sbin",
    "/bin",
];

/// What schism's scripts and the usual steps call on a node. One program stands for the others in its directory.
const OF_NODES: &str = "sshd ip tc nft iptables sh bash cat timeout sha256sum sed grep awk find tar gzip \
                        setsid setpriv flock runuser ps hostname curl";

/// What a program needs of the prefix that it is installed in. The rest may be a home directory.
const OF_PREFIX: [&str; 3] = ["lib", "lib64", "libexec"];

fn is_program(path: &Path) -> bool {
    path.is_file() && access(path, Access::EXEC_OK).is_ok()
}

/// Every program of that name on this process's path.
pub(crate) fn on_path(name: &str) -> impl Iterator<Item = PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let places = Vec::from_iter(std::env::split_paths(&path).map(|place| place.join(name)));
    places.into_iter().filter(|program| is_program(program))
}

/// Where a program is. The system's comes first, as on a node; only sshd is chosen by the path.
pub(crate) fn find_tool(name: &str) -> Option<PathBuf> {
    let of_system = || {
        SYSTEM
            .iter()
            .map(|place| Path::new(place).join(name))
            .find(|path| is_program(path))
    };
    // A node may not see the links that lead to its directory.
    let of_user =
        || on_path(name).find_map(|path| Some(path.parent()?.canonicalize().ok()?.join(name)));
    match name {
        "sshd" => of_user().or_else(of_system),
        _ => of_system().or_else(of_user),
    }
}

/// The `python3` of the nodes.
pub(crate) fn python() -> Option<PathBuf> {
    let found = find_tool("python3")?;
    if is_of_system(found.parent()?) {
        return Some(found);
    }
    // It may be the shim of a version manager, or a virtual environment.
    let real = printed(&found, &["-c", "import sys; print(sys.executable)"])?;
    fs::canonicalize(real.trim_end()).ok()
}

/// What a program prints, if it succeeds.
pub(crate) fn printed(program: &Path, arguments: &[&str]) -> Option<String> {
    let mut command = Command::new(program);
    let output = command.args(arguments).stdin(Stdio::null()).output().ok()?;
    (output.status.success()).then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The error is what a program that failed has complained of, or why it did not run.
pub(super) fn succeeded(output: io::Result<Output>) -> Result<(), String> {
    let output = output.map_err(|error| error.to_string())?;
    match output.status.success() {
        true => Ok(()),
        false => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
    }
}

pub(crate) fn is_of_system(directory: &Path) -> bool {
    SYSTEM.iter().any(|place| directory == Path::new(place))
}

/// How nodes reach the programs that are outside the system's directories.
pub(super) struct Borrowed {
    /// A node's `PATH`.
    pub(super) path: String,
    /// What must stay visible, also below a node's own `/home` or `/tmp`.
    pub(super) directories: BTreeSet<PathBuf>,
}

impl Borrowed {
    pub(super) fn find() -> Self {
        let (mut path, mut directories) = (SYSTEM.join(":"), BTreeSet::new());
        let programs = python()
            .into_iter()
            .chain(OF_NODES.split(' ').filter_map(find_tool));
        for program in programs
            .flat_map(|link| [link.canonicalize().ok(), Some(link)])
            .flatten()
        {
            let Some(bin) = program.parent().filter(|bin| !is_of_system(bin)) else {
                continue;
            };
            if directories.insert(bin.to_owned()) {
                path += &format!(":{}", bin.display());
                directories.extend(OF_PREFIX.map(|name| bin.with_file_name(name)));
            }
        }
        directories.retain(|directory| directory.is_dir());
        Self { path, directories }
    }
}
