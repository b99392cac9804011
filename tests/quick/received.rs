//! A stored run in other hands: as an archive, in a bisection, and with known findings of its release.

use std::process::Command;

use crate::support::place::Place;
use crate::support::program::{has, output};

fn shell(place: &Place, script: &str) {
    output(
        0,
        Command::new("sh")
            .args(["-ec", script])
            .current_dir(&place.0),
    );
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
        "explore runs/away/plan.toml",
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
