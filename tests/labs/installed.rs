//! schism as it is installed: one file, and no checkout.

use crate::support::place::Place;
use crate::support::program::{has, output};

/// Runs shell commands in the directory, with a copy of the program alone in the path.
#[track_caller]
fn shell(place: &Place, script: &str) -> String {
    let script = format!("mkdir -p bin; cp \"$0\" bin; PATH=$PWD/bin:$PATH\n{script}");
    let mut command = place.shell(&script);
    command.env("SCHISM_VERBOSE", "1");
    output(
        0,
        command.env("KV", concat!(env!("CARGO_MANIFEST_DIR"), "/examples/kv")),
    )
}

#[test]
fn the_program_is_its_own_reference_node() {
    let said = shell(
        &Place::new("alone"),
        "strip bin/schism; schism demo --only sync-no-fault",
    );
    has(&said, &["HELD"]);
}

#[test]
fn shipped_trials_and_databases_have_names() {
    let place = Place::new("names");
    let list = place.run(0, "list trials");
    let names: Vec<&str> = list
        .lines()
        .skip(2)
        .filter_map(|line| line.split(' ').next())
        .collect();
    assert!(names.contains(&"redis-primary-cut-off"), "{list}");
    place.run(
        0,
        &format!(
            "plan {} raft-leader-killed trials/every-fault.toml",
            names.join(" ")
        ),
    );
    has(
        &place.run(64, "run redis-primary-cutoff"),
        &["did you mean `redis-primary-cut-off`"],
    );
    for database in
        std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/databases")).unwrap()
    {
        let name = database.unwrap().file_name().into_string().unwrap();
        place.run(0, &format!("init {name} --from {name}"));
        place.run(0, &format!("plan {name}/trial.toml"));
    }
    has(&place.run(64, "init x --from postgres"), &["`postgresql`"]);
    has(
        &shell(&place, "schism image build redis/system.toml"),
        &["1 images are there"],
    );
}

#[test]
fn a_release_with_another_postgresql_says_what_to_choose() {
    let place = Place::new("version");
    place.file(
        "t.toml",
        "name = 't'\nsystem = 'postgresql'\noptions.version = '7'",
    );
    has(
        &shell(&place, "! schism image build t.toml"),
        &["has no postgresql-7", "--options version="],
    );
}

/// Packs the run in `sender`, removes that directory, and runs the archive's trial.
const SEND: &str = r#"
schism pack --out ../run.tar.gz; cd ..; rm -r sender
mkdir receiver; tar -xf run.tar.gz -C receiver --strip-components 1
if grep -rlE "$PWD|/systems/" receiver; then exit 1; fi
schism check receiver; schism run receiver/plan.toml --yes --progress none"#;

#[test]
fn an_archive_of_an_own_system_runs_without_the_senders_files() {
    let script = r#"mkdir -p sender/server; cd sender; cp -rL "$KV" kv; mv kv/kvd.py server
sed -i 's|^upload.*|upload = { "../server" = "/var/lib/kvd" }|' kv/kv.toml
schism run kv/trial.toml --progress none"#;
    has(
        &shell(&Place::new("pack-own"), &format!("{script}{SEND}")),
        &["system/client.py"],
    );
}

#[test]
fn an_archive_of_a_shipped_database_runs_without_the_senders_files() {
    let place = Place::new("pack-etcd");
    place.file("t.toml", "name = 't'\nsystem = 'etcd'\nlab.nodes = 3\nload = { time = '3s', clients = 3, timeout = '3s' }");
    has(
        &shell(
            &place,
            &format!("mkdir sender; cd sender; schism run ../t.toml{SEND}"),
        ),
        &["HELD"],
    );
}

#[test]
fn an_archive_finds_its_program_from_any_directory() {
    let place = Place::new("pack-program");
    place.file("t.toml", "name = 't'\nsystem = 'in-place/system.toml'\nload = { workload = 'register', time = '2s', clients = 2, rate = 50, timeout = '3s' }");
    let system = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/releases/f815ff6/systems/in-place"
    );
    let script =
        format!("mkdir sender; cd sender; cp -r '{system}' ../t.toml .; schism run t.toml{SEND}");
    has(&shell(&place, &script), &["system/server"]);
}
