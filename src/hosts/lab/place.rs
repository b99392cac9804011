//! What restricts this machine, and the remedy there. It is asked only to explain an attempt that failed.
//!
//! An error ends with `; ` and its remedy, so no remedy has a semicolon.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use super::find_tool;

/// Package managers, with the word that installs.
pub(crate) const INSTALLERS: [(&str, &str); 5] = [
    ("apt-get", "install"),
    ("dnf", "install"),
    ("zypper", "install"),
    ("pacman", "-S"),
    ("apk", "add"),
];

/// The packages whose names differ, in the order of [`INSTALLERS`].
const PACKAGES: [[&str; 5]; 6] = [
    [
        "openssh-server",
        "openssh-server",
        "openssh-server",
        "openssh",
        "openssh-server",
    ],
    [
        "openssh-client",
        "openssh-clients",
        "openssh-clients",
        "openssh",
        "openssh-client",
    ],
    [
        "iproute2",
        "iproute iproute-tc",
        "iproute2",
        "iproute2",
        "iproute2",
    ],
    [
        "uidmap",
        "shadow-utils",
        "shadow",
        "shadow",
        "shadow-subids",
    ],
    [
        "mount",
        "util-linux",
        "util-linux",
        "util-linux",
        "util-linux",
    ],
    [
        "python3-pip",
        "python3-pip",
        "python3-pip",
        "python-pip",
        "py3-pip",
    ],
];

/// How this machine gets what Debian has in `package`.
pub(crate) fn install(package: &str) -> String {
    install_with(|installer| find_tool(installer).is_some(), package)
}

/// The same for a host that `has` some package manager.
pub(crate) fn install_with(has: impl Fn(&str) -> bool, package: &str) -> String {
    let Some(at) = INSTALLERS.iter().position(|(installer, _)| has(installer)) else {
        return format!("install what Debian calls {package}, anywhere on PATH");
    };
    let names = PACKAGES.iter().find(|names| names[0] == package);
    let (installer, verb) = INSTALLERS[at];
    format!(
        "run as root: {installer} {verb} {}",
        names.map_or(package, |names| names[at])
    )
}

/// For a kernel that lacks a feature.
pub(crate) fn modules(names: &str) -> String {
    format!("run as root, outside any container: modprobe -a {names}")
}

/// For a refused `ptrace`.
pub(crate) fn tracing() -> &'static str {
    match read("/proc/sys/kernel/yama/ptrace_scope").as_str() {
        "3" => {
            "Yama forbids all tracing, so set kernel.yama.ptrace_scope=1 in /etc/sysctl.d and reboot"
        }
        _ => "detach any debugger, and allow root to trace (in a container: --cap-add SYS_PTRACE)",
    }
}

/// For a refused namespace or mount. The first call must come from outside a lab, which has other rights and another `/proc`.
pub(crate) fn namespaces() -> &'static str {
    static REMEDY: OnceLock<String> = OnceLock::new();
    REMEDY.get_or_init(|| {
        let is_root = rustix::process::geteuid().is_root();
        remedy_of_namespaces(&read, is_root, is_container(), has_masked_proc())
    })
}

fn remedy_of_namespaces(
    read: &dyn Fn(&str) -> String,
    is_root: bool,
    is_container: bool,
    has_masked_proc: bool,
) -> String {
    const SYS_ADMIN: u64 = 1 << 21;
    let status = read("/proc/self/status");
    let bounds = status
        .lines()
        .find_map(|line| u64::from_str_radix(line.strip_prefix("CapBnd:")?.trim(), 16).ok());
    let lacks_right = bounds.is_some_and(|bounds| bounds & SYS_ADMIN == 0);
    let has_profile = read("/proc/self/attr/current").ends_with("(enforce)");
    let mut remedies = Vec::new();
    if is_container && (lacks_right || has_masked_proc || has_profile) {
        let apparmor = if has_profile {
            " --security-opt apparmor=unconfined"
        } else {
            ""
        };
        remedies.push(format!(
            "start this container with `--cap-add SYS_ADMIN --security-opt systempaths=unconfined{apparmor}`, or as privileged"
        ));
    }
    for (name, forbids, allows, binds_root) in [
        (
            "kernel.apparmor_restrict_unprivileged_userns",
            "1",
            "0",
            false,
        ),
        ("kernel.unprivileged_userns_clone", "0", "1", false),
        ("user.max_user_namespaces", "0", "10000", true),
        ("user.max_net_namespaces", "0", "10000", true),
    ] {
        if (binds_root || !is_root)
            && read(&format!("/proc/sys/{}", name.replace('.', "/"))) == forbids
        {
            let place = if is_container {
                " on the container's host"
            } else {
                ""
            };
            remedies.push(format!("run as root{place}: sysctl -w {name}={allows}"));
        }
    }
    match remedies.is_empty() {
        true => "run schism outside any chroot or sandbox, and check the limits in /proc/sys/user"
            .to_owned(),
        false => remedies.join(", and "),
    }
}

pub(crate) fn is_container() -> bool {
    ["/.dockerenv", "/run/.containerenv"]
        .iter()
        .any(|mark| Path::new(mark).exists())
        || has_masked_proc()
}

/// Container engines cover parts of it. The kernel then mounts no other in a user namespace.
fn has_masked_proc() -> bool {
    mount_points()
        .iter()
        .any(|at| at.parent() == Some(Path::new("/proc")))
}

pub(super) fn mount_points() -> Vec<PathBuf> {
    let escapes = [
        ("\\040", " "),
        ("\\011", "\t"),
        ("\\012", "\n"),
        ("\\134", "\\"),
    ];
    let plain = |path: &str| {
        escapes
            .iter()
            .fold(path.to_owned(), |path, (from, to)| path.replace(from, to))
    };
    let table = read("/proc/self/mountinfo");
    table
        .lines()
        .filter_map(|line| Some(plain(line.split(' ').nth(4)?).into()))
        .collect()
}

fn read(file: &str) -> String {
    String::from_utf8_lossy(&fs::read(file).unwrap_or_default())
        .trim()
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn remedy(files: &[(&str, &str)], is_root: bool, is_container: bool) -> String {
        let read = |path: &str| {
            let file = files.iter().find(|(name, _)| path.ends_with(name));
            file.map_or("", |(_, text)| text).to_owned()
        };
        remedy_of_namespaces(&read, is_root, is_container, false)
    }

    #[test]
    fn a_place_gets_only_its_own_remedy() {
        let ubuntu = ("apparmor_restrict_unprivileged_userns", "1");
        let (docker, profile) = (
            ("status", "CapBnd:\t00000000a80425fb"),
            ("current", "docker-default (enforce)"),
        );
        assert_eq!(
            remedy(&[ubuntu], false, false),
            "run as root: sysctl -w kernel.apparmor_restrict_unprivileged_userns=0"
        );
        let of_root = remedy(&[ubuntu, docker], true, true);
        assert!(of_root.contains("SYS_ADMIN") && !of_root.contains("apparmor"));
        let of_user = remedy(&[ubuntu, docker, profile], false, true);
        assert!(of_user.contains("apparmor=unconfined") && of_user.contains("host: sysctl"));
        assert!(!remedy(&[], true, true).contains("container"));
    }

    #[test]
    fn a_package_has_the_name_that_its_distribution_gives_it() {
        let on = |installer: &str, package| install_with(|name| name == installer, package);
        assert_eq!(on("dnf", "uidmap"), "run as root: dnf install shadow-utils");
        assert_eq!(on("pacman", "nftables"), "run as root: pacman -S nftables");
        assert!(on("nix", "nftables").contains("PATH"));
    }
}
