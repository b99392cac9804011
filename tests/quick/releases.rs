//! What releases stored and accepted still works. Each directory here has the files of a release,
//! its commands with their exit codes, and its flags.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;

use crate::support::place::Place;
use crate::support::program::output;

fn directories(place: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(place)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    entries.filter(|path| path.is_dir()).collect()
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn releases() -> Vec<PathBuf> {
    let releases = directories(&root().join("tests/releases"));
    assert!(releases.len() >= 7);
    releases
}

fn copy(release: &Path) -> Place {
    let place = Place::new("release");
    output(0, place.shell("cp -r \"$1/.\" .").arg(release));
    place
}

fn schism(place: &Path, arguments: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_schism"));
    command.args(shlex::split(arguments).expect("its quotes are closed"));
    command.current_dir(place);
    // Planning an application installs its drivers, so the package managers keep their settings.
    let inherited = std::env::vars()
        .filter(|(name, _)| !name.starts_with("SCHISM_") && !name.starts_with("GITHUB_"));
    command
        .env_clear()
        .envs(inherited)
        .env(
            "SCHISM_IMAGES",
            concat!(env!("CARGO_TARGET_TMPDIR"), "/releases"),
        )
        .output()
        .unwrap()
}

fn lines(file: &Path) -> Vec<String> {
    let text = fs::read_to_string(file).unwrap();
    text.lines()
        .filter(|line| !line.starts_with('#'))
        .map(str::to_owned)
        .collect()
}

#[test]
fn commands_keep_their_exit_codes() {
    for release in releases() {
        for line in lines(&release.join("commands.tsv")) {
            let (arguments, code) = line.split_once('\t').unwrap();
            let output = schism(&copy(&release).0, arguments);
            assert_eq!(
                output.status.code(),
                code.parse().ok(),
                "{release:?}: {line}: {output:?}"
            );
        }
    }
}

#[test]
fn commands_keep_their_flags() {
    let unknown = schism(root(), "run --no-such-flag --help").stderr;
    assert!(String::from_utf8_lossy(&unknown).contains("unexpected argument"));
    let mut asked = BTreeSet::new();
    for release in releases() {
        for line in lines(&release.join("flags.txt")) {
            if !asked.insert(line.clone()) {
                continue;
            }
            // Some are hidden, so the parser is asked. It ends at `--help`, before anything is done.
            let output = schism(&release, &format!("{line} --help"));
            let error = String::from_utf8_lossy(&output.stderr);
            let is_known = output.status.success() || error.contains("a value is required for");
            assert!(is_known, "{release:?}: {line}: {error}");
        }
    }
}

fn fields(value: &Value, path: &str) -> BTreeSet<String> {
    let below: Vec<(String, &Value)> = match value {
        Value::Object(all) => all
            .iter()
            .map(|(name, value)| (format!("{path}.{name}"), value))
            .collect(),
        Value::Array(all) => all
            .iter()
            .map(|value| (format!("{path}[]"), value))
            .collect(),
        _ => Vec::new(),
    };
    let below = below.iter().flat_map(|(path, value)| fields(value, path));
    below.chain([path.to_owned()]).collect()
}

#[test]
fn verdicts_keep_their_fields() {
    for release in releases() {
        // A stored campaign of 0.5.0 has the directories of only some of its runs, so those are compared one by one.
        let runs = directories(&release.join("runs")).into_iter();
        let mut runs = Vec::from_iter(runs.flat_map(|run| {
            match release.ends_with("fcd00496") && run.join("campaign.toml").exists() {
                true => directories(&run),
                false => vec![run],
            }
        }));
        let simulated = ["kept-raft/raft", "kept-bank/bank"].map(|run| release.join(run));
        runs.extend(simulated.into_iter().filter(|run| run.exists()));
        for run in runs {
            let stored = serde_json::from_slice(&fs::read(run.join("verdict.json")).unwrap());
            let new = serde_json::from_slice(&schism(&run, "check . --format json").stdout);
            let mut lost = &fields(&stored.unwrap(), "") - &fields(&new.unwrap(), "");
            // Which sessions are the worst is data.
            lost.retain(|field| !field.contains(".by_session.worst."));
            // Notes tell what the run left on its system, which no history shows.
            lost.retain(|field| !field.starts_with(".notes"));
            assert!(lost.is_empty(), "{run:?}: {lost:#?}");
        }
    }
}

#[test]
fn simulated_faults_keep_their_fields() {
    for release in ["4084389", "ee22587"] {
        let place = copy(&root().join("tests/releases").join(release));
        schism(
            &place.0,
            "sim kept-raft/raft/plan.toml --seeds 1..1 --keep new",
        );
        let read = |file| fields(&place.json(file), "");
        let campaign = read("new/verdict.json");
        let mut lost = read("kept-raft/raft/verdict.json");
        lost.retain(|field| {
            field.starts_with(".faults") && !campaign.contains(&format!(".runs[]{field}"))
        });
        // The changelog names these second copies of other fields.
        let copies = ["network", "resumed", "started", "clocks"];
        lost.retain(|field| !field.split('.').any(|part| copies.contains(&part)));
        assert!(lost.is_empty(), "{release:?}: {lost:#?}");
    }
}

#[test]
fn a_newer_format_is_refused() {
    for (file, old, new, command) in [
        (
            "runs/held/verdict.json",
            "verdict/1",
            "verdict/2",
            "check runs/held",
        ),
        (
            "runs/held/verdict.json",
            "verdict/1",
            "verdict/2",
            "ci runs/held",
        ),
        (
            "runs/campaign/verdict.json",
            "campaign/1",
            "campaign/2",
            "merge runs/campaign",
        ),
        (
            "histories/held.bin",
            "schism1",
            "schism2",
            "check histories/held.bin",
        ),
        (
            "runs/held/plan.toml",
            "name",
            "format-version = 2\nname",
            "plan runs/held/plan.toml",
        ),
        (
            "known.toml",
            "[[",
            "format-version = 2\n[[",
            "ci runs/held --known known.toml",
        ),
    ] {
        let place = copy(&root().join("tests/releases/ee22587"));
        let mut bytes = fs::read(place.0.join(file)).unwrap();
        let at = bytes
            .windows(old.len())
            .position(|part| part == old.as_bytes())
            .unwrap();
        bytes.splice(at..at + old.len(), new.bytes());
        fs::write(place.0.join(file), bytes).unwrap();
        let output = schism(&place.0, command);
        let is_told = String::from_utf8_lossy(&output.stderr).contains("upgrade schism");
        assert!(is_told && !output.status.success(), "{command}: {output:?}");
    }
}

#[test]
fn the_changelog_begins_with_this_version_and_names_each_release() {
    let changelog = fs::read_to_string(root().join("CHANGELOG.md")).unwrap();
    let mut sections = changelog
        .lines()
        .filter_map(|line| line.strip_prefix("## "));
    let version = sections.next().unwrap().split(',').next().unwrap();
    let said = String::from_utf8(schism(root(), "--version").stdout).unwrap();
    assert_eq!(said.trim(), format!("schism {version}"));
    let earlier: Vec<&str> = sections.collect();
    let is_taken = |section: &&str| section.split(',').next() == Some(version);
    assert!(!earlier.iter().any(is_taken), "{version} is released");
    for release in releases() {
        let commit = release.file_name().unwrap().to_str().unwrap();
        assert!(
            changelog.contains(&format!(", commit {commit}\n")),
            "{commit}"
        );
    }
}
