//! A stored run in other hands: as an archive, in a bisection, and with known findings of its release.

use std::process::Command;

use crate::support::place::Place;
use crate::support::program::{has, output};

fn shell(place: &Place, script: &str) {
    output(0, &mut place.shell(script));
}

fn release() -> Place {
    let place = Place::new("received");
    shell(
        &place,
        concat!(
            "cp -r '",
            env!("CARGO_MANIFEST_DIR"),
            "/tests/releases/acb2aaa/.' ."
        ),
    );
    place
}

#[test]
fn nothing_of_an_archive_is_executed_without_consent() {
    let place = release();
    place.run(0, "pack runs/backup --out a.tgz");
    shell(
        &place,
        "mkdir runs/away; tar xf a.tgz -C runs/away --strip-components 1; cd runs/away\n\
                   printf '[own.guard]\\nrun = \"touch ran\"' >>plan.toml; rm README.txt",
    );
    place.file(
        "runs/away/s.toml",
        "name = 's'\nport = 1\nprocess.run = 'x'\nclient.program = ['sh', '-c', 'touch ran']",
    );
    for command in [
        "run runs/away/plan.toml",
        "run away --from-disks",
        "shrink away",
        "heal runs/away",
        "clean runs",
        "drill --finish runs/away",
        "image build runs/away/plan.toml",
        "doctor runs/away/plan.toml",
        "probe runs/away/s.toml",
        "levels runs/away/s.toml",
        "plan runs/away/s.toml",
    ] {
        has(
            &place.run(64, command),
            &["(on this machine)", "touch ran", "--yes"],
        );
    }
    has(&place.run(128, "run away --against a=b"), &["touch ran"]);
    place.run(0, "plan runs/away/plan.toml");
    shell(&place, "test -z \"$(find . -name ran)\"");
    place.run(3, "plan runs/away/s.toml --yes");
    assert!(place.0.join("runs/away/ran").exists());
    place.file("runs/away/plan.toml", "name = 't'\nsystem = 's.toml'");
    has(&place.run(3, "check runs/away"), &["must stand alone"]);
}

/// Adds the settings of a TOML text to a table.
fn merge(table: &mut toml::Table, more: toml::Table) {
    for (key, value) in more {
        match (table.get_mut(&key), value) {
            (Some(toml::Value::Table(inner)), toml::Value::Table(more)) => merge(inner, more),
            (_, value) => drop(table.insert(key, value)),
        }
    }
}

#[test]
fn reading_a_received_run_starts_no_process_and_opens_nothing_outside() {
    let place = release();
    place.run(0, "pack runs/backup --out a.tgz");
    shell(
        &place,
        "mkdir away outside; tar xf a.tgz -C away --strip-components 1; cd outside\n\
         echo '#!/bin/sh' | tee program hosts.ini compose.yaml; chmod +x *\n\
         echo 'inventory = \"hosts.ini\"' >system.toml",
    );
    let outside = place.0.join("outside").display().to_string();
    let schema: serde_json::Value = serde_json::from_str(&place.run(0, "schema system")).unwrap();
    let steps = schema["$defs"]["Steps"]["properties"].as_object().unwrap();
    assert!(steps.len() > 20);
    let program = "own.client.program = ['OUTSIDE/program']";
    let tls = "own.client.http = { base = 'https://{address}', read = { path = '/{key}', value = '' }, \
               write.path = '/{key}/{value}', \
               tls = { ca = 'OUTSIDE/program', cert = 'OUTSIDE/program', key = 'OUTSIDE/program' } }";
    // A trial that is accepted is read to its end, and its history is checked.
    let (accepted, refused) = ("A backup lacked", "must stand alone");
    for (more, result) in [
        (program.to_owned(), accepted),
        (tls.to_owned(), accepted),
        (
            format!("{program}\nown.hosts.compose = 'OUTSIDE/compose.yaml'"),
            accepted,
        ),
        (format!("{program}\nown.hosts.statefulset = 'db'"), accepted),
        (
            format!("{program}\ninventory = 'OUTSIDE/hosts.ini'"),
            refused,
        ),
        (
            "system = 'OUTSIDE/system.toml'\nown = {}".to_owned(),
            refused,
        ),
        (
            "system = 'OUTSIDE/compose.yaml'\nown = {}".to_owned(),
            refused,
        ),
    ] {
        // These steps exclude each other.
        let other = if more == tls { "promote" } else { "shard" };
        let names = steps.keys().filter(|step| !step.starts_with(other));
        let steps =
            String::from_iter(names.map(|step| format!("own.steps.{step} = 'OUTSIDE/program'\n")));
        let mut plan: toml::Table = include_str!("received-plan.toml").parse().unwrap();
        merge(&mut plan, steps.parse().unwrap());
        plan.retain(|key, _| key != "own" || !more.contains("own = {}"));
        merge(&mut plan, more.parse().unwrap());
        place.file(
            "away/plan.toml",
            &plan.to_string().replace("OUTSIDE", &outside),
        );
        has(&place.run(3, "check away"), &[result]);
        for command in ["check", "show", "report", "ci", "pack", "diff runs/backup"] {
            let mut traced = Command::new("strace");
            let calls = "trace=execve,execveat,fork,vfork,connect,open,openat,openat2";
            traced.args([
                "-f",
                "--seccomp-bpf",
                "-o",
                "calls",
                "-e",
                calls,
                env!("CARGO_BIN_EXE_schism"),
            ]);
            traced
                .args(command.split(' '))
                .arg("away")
                .current_dir(&place.0);
            traced.output().unwrap();
            let calls = place.read("calls");
            assert!(calls.contains("away/"), "{command} has not read the run");
            let is_harmless = |call: &&str| {
                !["exec", "fork(", "connect("]
                    .iter()
                    .any(|name| call.split('"').next().unwrap().contains(name))
                    && !call.contains(&outside)
            };
            // The first call starts schism itself.
            let others = Vec::from_iter(calls.lines().skip(1).filter(|call| !is_harmless(call)));
            assert!(others.is_empty(), "{command} with {more}: {others:#?}");
        }
    }
}

#[test]
fn a_wrong_comparison_aborts_a_bisection() {
    let place = release();
    shell(
        &place,
        "cd runs/backup; touch server; ln -s server link; sed -i '/^.own.options.$/a program = \"server\"' plan.toml\n\
                   printf '[own.image]\\nprogram = \"{program}\"' >>plan.toml",
    );
    for (flags, part) in [
        ("backup --against progam=a", "did you mean"),
        ("backup --against program", "NAME=VALUE"),
        ("backup --agianst program=a", "unexpected argument"),
        ("nowhere --against=program=a", "there is no run"),
        ("backup --against program=server", "had already"),
        ("backup --against program=link", "had already"),
        (
            "backup --options program=old --against program=server",
            "is gone",
        ),
    ] {
        has(&place.run(128, &format!("run {flags}")), &[part]);
    }
}

#[test]
fn a_released_fingerprint_matches_and_names_the_narrower_one() {
    let place = release();
    let know = |print: &str| {
        place.file(
            "k.toml",
            &format!("[[known]]\nfingerprint = '{print}'\nowner = 'me'\nexpires = '2999-01-01'"),
        )
    };
    know("ad7bc6516f5e");
    let said = place.run(0, "ci assertion --known k.toml");
    know(&said.split_once("replace it with ").unwrap().1[..12]);
    assert!(
        !place
            .run(0, "ci assertion --known k.toml")
            .contains("replace it")
    );
    shell(
        &place,
        "sed -i 's/the index matches/the log is whole/g' runs/assertion/verdict.json",
    );
    place.run(1, "ci assertion --known k.toml");
}
