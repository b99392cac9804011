//! Labs on machines that are unlike a plain Debian, and the remedy where there can be none.

use std::path::PathBuf;
use std::process::Command;

use crate::lab::{RANGES, with_user};
use crate::support::program::{has, output};

/// `user COMMAND` runs it without root. `system LINES` writes a system with a store in Python, and its trial `t.toml`.
const PRELUDE: &str = r#"set -e; cp $SCHISM /tmp/schism; cd /tmp; export PATH=/usr/bin SCHISM_IMAGES=/tmp/images
user() { setpriv --reuid 4242 --regid 4242 --clear-groups env HOME=/tmp "$@"; }
system() {
    cp "$STORE/store.py" .; printf '%s\n' "$@" | cat - "$STORE/system.toml" >system.toml
    printf '%s\n' "name = 't'" "system = 'system.toml'" "expect.linearizable = 'held'" \
        "load = { workload = 'register', time = '1s', rate = 100, timeout = '10s' }" >t.toml
}
hide() { for tool; do mount --bind /dev/null $tool; done; }
"#;

/// Runs a script with mounts of its own.
#[track_caller]
fn run(code: i32, script: &str) -> String {
    let store = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/labs/crashes");
    output(
        code,
        with_user(RANGES, &format!("{PRELUDE}{script}")).env("STORE", store),
    )
}

/// The directory with the programs of a package of conda-forge.
fn conda(package: &str, version: &str, program: &str) -> String {
    let usual = || {
        std::env::home_dir()
            .unwrap_or_default()
            .join(".cache/schism-tools")
    };
    let tools = std::env::var_os("SCHISM_TOOLS").map_or_else(usual, PathBuf::from);
    let mut install = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/conda-tool"));
    output(
        0,
        install
            .args([package, version, program])
            .env("SCHISM_TOOLS", &tools),
    );
    format!("{}/{package}/bin", tools.display())
}

const ALL_TRIED: [&str; 5] = [
    "ok    overlay",
    "ok    nft",
    "ok    kernel",
    "ok    tracer",
    "ok    clock",
];

#[test]
#[ignore = "needs root"]
fn a_user_without_apt_sees_an_image_and_the_mounts_below_usr() {
    run(
        0,
        r#"hide /usr/bin/apt-get /usr/bin/dpkg-deb; mount -t tmpfs t /var/lib/dpkg
        mount -t tmpfs t /usr/src; mkdir '/usr/src/a b'; mount -t tmpfs t '/usr/src/a b'
        echo machine | tee '/usr/src/a b/kept' /usr/src/replaced >init; mount --bind init /usr/sbin/nologin
        mkdir -p files/usr/src files/usr/sbin; echo image | tee files/usr/src/replaced >files/usr/sbin/added
        cp /usr/bin/cat mine
        system "image = { directory = 'files', program = 'mine' }" \
            "steps.version = 'cd /usr; ! touch x 2>&- && echo \$(mine src/*/kept src/replaced sbin/nologin sbin/added)'"
        user ./schism run t.toml --images /usr/src/odd:name
        grep 'machine image machine image' runs/latest/verdict.json"#,
    );
}

#[test]
#[ignore = "needs root"]
fn another_sshd_boots_whether_its_directory_is_missing_or_the_machines() {
    let bin = conda("openssh", "10.5p1", "sshd");
    for before in ["", "mkdir -p /var/empty/sshd"] {
        let script = format!(
            "mount -t tmpfs -o mode=755 t /var; mkdir /var/lib /var/tmp; {before}\nPATH={bin} ./schism doctor"
        );
        let said = run(0, &script);
        has(&said, &[&format!("sshd: {bin}/sshd"), "ok    disks"]);
        has(&said, &ALL_TRIED);
    }
}

#[test]
#[ignore = "needs root"]
fn tools_in_a_private_directory_serve_and_the_rest_of_it_stays_hidden() {
    for top in ["/home", "/opt"] {
        let said = run(
            0,
            &format!(
                r#"mount -t tmpfs t {top}; own='{top}/a user'; mkdir -p "$own/bin"; touch "$own/diary"
            for tool in /usr/sbin/sshd /usr/sbin/nft /usr/sbin/tc /usr/bin/ip /usr/bin/setsid /usr/bin/ssh-keygen; do
                cp $tool "$own/bin"; hide $tool
            done
            chown 4242 "$own"; chmod 700 "$own"; ln -s "$own" profile; PATH=$PATH:/tmp/profile/bin
            user ./schism doctor
            user ./schism lab exec --nodes 1 -- sh -c 'ssh -F ${{SCHISM_LAB_INVENTORY%/*}}/ssh_config n1 "echo sees {top}/*/*; cd {top}/*/bin; ! touch new"'"#
            ),
        );
        has(&said, &ALL_TRIED);
        has(&said, &[&format!("sees {top}/a user/bin\n"), "Read-only"]);
    }
}

#[test]
#[ignore = "needs root"]
fn nodes_and_clients_each_get_the_wheel_of_their_own_python() {
    let bin = conda("cpython", "3.12", "python3");
    run(
        0,
        &format!(
            r#"system "image.wheels = ['lmdb==3.1.0']" "client.drivers.wheels = ['lmdb==3.1.0']" \
            "steps.prepare = {{ here = true, run = 'python3 -c \"import lmdb.cpython\"' }}"
        echo 'import lmdb.cpython' | cat - "$STORE/store.py" >store.py
        # Like the shim of a version manager, it chooses by the current directory.
        mkdir far; echo '#!/bin/sh
        [ $PWD = /tmp/far ] && exec {bin}/python3 "$@" || exec /usr/bin/python3 "$@"' >far/python3
        (chmod +x far/python3; cd far; PATH=/tmp/far:$PATH ../schism run ../t.toml)
        ./schism run t.toml"#
        ),
    );
}

#[test]
#[ignore = "needs root"]
fn doctor_and_run_give_the_remedy_of_the_place() {
    let container = "--cap-add SYS_ADMIN --security-opt systempaths=unconfined";
    let fedora =
        "hide /usr/bin/apt-get /usr/bin/newuidmap; ln -s /bin/true dnf; PATH=$PATH:/tmp; user";
    for (place, remedy) in [
        ("mount --bind -o ro /proc/sys /proc/sys; user", container),
        (
            "hide /proc/uptime; setpriv --bounding-set -sys_admin",
            container,
        ),
        (fedora, "dnf install shadow-utils"),
        (
            ": >/tmp/none; mount --bind none /etc/subgid; user",
            "usermod --add-subuids",
        ),
    ] {
        let doctor = run(3, &format!("{place} ./schism doctor"));
        let fix = doctor
            .lines()
            .find_map(|line| line.trim().strip_prefix("fix: "));
        has(&doctor, &["fail  lab", "1 problems", remedy]);
        let said = run(69, &format!("system; {place} ./schism run t.toml"));
        has(&said, &[remedy, fix.expect("a failure has a fix")]);
    }
}
