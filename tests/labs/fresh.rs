//! A lab takes nothing from the machine by luck. `scripts/fresh` tries the same in bare roots.

use std::process::Command;

use crate::support::place::Place;
use crate::support::program::{ended, has, output};

#[test]
#[ignore = "needs root"]
fn postgresql_runs_on_a_machine_without_its_user_and_group() {
    let place = Place::new("no-user");
    let script = r#"
        for file in passwd group; do grep -v ^postgres: /etc/$file >$file; mount --bind $file /etc/$file; done
        printf '%s\n' "name = 't'" "system = 'postgresql'" "lab.nodes = 2" \
            "load = { workload = 'set', time = '2s', rate = 100, timeout = '10s' }" "expect.no-lost-writes = 'held'" >t.toml
        "$0" run t.toml
        grep -E '"version": ?"[0-9]+\.[0-9]+' runs/latest/verdict.json"#;
    let mut unshare = Command::new("unshare");
    unshare.args(["--mount", "sh", "-ec", script, env!("CARGO_BIN_EXE_schism")]);
    output(0, unshare.current_dir(&place.0));
}

#[test]
fn doctor_says_how_a_database_gets_its_tools() {
    let place = Place::new("doctor");
    let doctor = |before: &str, name: &str| {
        let script = format!("{before}\nPATH=$PWD SCHISM_IMAGES=images \"$0\" doctor {name}");
        ended(&mut place.shell(&script))
    };
    let (code, said) = doctor("", "mongodb");
    assert_eq!(code, 3, "{said}");
    has(
        &said,
        &["micromamba, conda or pip not found", "install python3-pip"],
    );
    let (_, said) = doctor("ln -s /bin/true conda", "mongodb");
    assert!(said.contains("conda will fetch micromamba"), "{said}");
    let old = "printf '#!/bin/sh\\necho go version go1.19.8' >go; chmod +x go";
    let (_, said) = doctor(old, "etcd --options version=3.5.21");
    assert!(said.contains("micromamba will fetch go"), "{said}");
}

#[test]
fn a_dead_source_of_apt_matters_only_if_a_package_is_missing() {
    let place = Place::new("sources");
    let script = r#"
        mkdir -p p/DEBIAN live none; chmod 755 p/DEBIAN
        printf 'Package: schism-test\nVersion: 1\nArchitecture: all\nMaintainer: a\nDescription: a\n' >p/DEBIAN/control
        dpkg-deb --build p live/p.deb
        { cat p/DEBIAN/control; echo "Filename: p.deb"; echo "Size: $(wc -c <live/p.deb)"
          echo "SHA256: $(sha256sum <live/p.deb | cut -c -64)"; } >live/Packages
        for source in dead live; do echo "deb [trusted=yes] copy:$PWD/$source ./"; done >sources.list
        echo "Dir::Etc { sourcelist \"$PWD/sources.list\"; sourceparts \"$PWD/none\"; parts \"$PWD/none\"; };" >apt.conf
        for package in schism-test schism-absent; do
            printf '%s\n' "name = 't'" "system = 'raft'" "lab.image.packages = ['$package']" >t.toml
            APT_CONFIG=$PWD/apt.conf "$0" image --images images build t.toml
        done"#;
    let said = output(3, &mut place.shell(script));
    assert!(said.contains("1 images are there"), "{said}");
    has(&said, &["schism-absent; it also failed to fetch"]);
}
