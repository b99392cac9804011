//! The examples for build servers and the queries of the documentation, carried out as written.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::support::place::Place;
use crate::support::program::printed;
use crate::support::runs;

fn here(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

fn text(path: &str) -> String {
    fs::read_to_string(here(path)).expect("the example is there")
}

/// The lines of a block that begins after a line that ends with `head`, without their indent.
fn block(text: &str, head: &str) -> Vec<String> {
    let mut blocks = Vec::new();
    let mut lines = text.lines().peekable();
    while let Some(line) = lines.next() {
        if !line.trim_end().ends_with(head) {
            continue;
        }
        let indent = |line: &str| line.len() - line.trim_start().len();
        let outer = indent(line);
        let mut block = String::new();
        while let Some(line) = lines.next_if(|l| l.trim().is_empty() || indent(l) > outer) {
            block += line.get(outer + 2..).unwrap_or_default();
            block.push('\n');
        }
        blocks.push(block);
    }
    blocks
}

/// A place with a run, and a `schism` whose `run` makes it the latest and says that something is
/// violated, unless there is a file `broken`; all else is the program itself.
fn stage(name: &str) -> Place {
    let place = Place::new(name);
    runs::simulated(&place.0.join("runs/2026-01-01T00-00-00Z-x"), 1);
    std::os::unix::fs::symlink("2026-01-01T00-00-00Z-x", place.0.join("runs/latest"))
        .expect("a link can be made");
    fs::create_dir_all(place.0.join("bin")).expect("a directory can be made");
    let program = place.0.join("bin/schism");
    let real = env!("CARGO_BIN_EXE_schism");
    let script = format!(
        "#!/bin/sh\nif [ \"$1\" = run ]; then echo \"$*\" >> ran\n\
         [ -e broken ] && exit 3; ln -s 2026-01-01T00-00-00Z-x runs/latest; exit 1; fi\nexec {real} \"$@\"\n"
    );
    fs::write(&program, script).expect("it can be written");
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).expect("it can be run");
    place
}

fn bash(place: &Place, script: &str, variables: &[(&str, &str)]) -> Output {
    let path = std::env::var("PATH").unwrap_or_default();
    let mut command = Command::new("bash");
    command.args(["-e", "-c", script]).current_dir(&place.0);
    command.env("PATH", format!("{}:{path}", place.0.join("bin").display()));
    command
        .env("LC_ALL", "C.UTF-8")
        .env("SCHISM_IMAGES", place.0.join("images"))
        .envs(variables.iter().copied());
    command.output().expect("bash starts")
}

fn assert_reported(place: &Place, run: &str, output: &Output) {
    // Everything that the simulated run violates is what its plan expects.
    assert!(output.status.success(), "{}", printed(output));
    let run = place.0.join(run);
    assert!(run.join("junit.xml").exists() && run.join("summary.md").exists());
}

#[test]
fn the_composite_action_does_what_it_says() {
    let place = stage("action");
    let scripts = block(&text("docs/ci/action/action.yml"), "run: |");
    let (install, scripts) = scripts[1..].split_first().expect("it has scripts");
    assert!(bash(&place, install, &[]).status.success());
    assert_eq!(scripts.len(), 2);
    let run = bash(
        &place,
        &scripts[0],
        &[("TRIALS", "a.toml b.toml"), ("PARTITION", "1/2")],
    );
    assert!(run.status.success(), "the next step reports a violation");
    let ran = place.read("ran");
    assert_eq!(ran.trim(), "run --progress plain --part 1/2 a.toml b.toml");
    bash(
        &place,
        &scripts[0],
        &[
            ("TRIALS", "a.toml"),
            ("PARTITION", "1/1"),
            ("BUDGET", "40m"),
        ],
    );
    let ran = place.read("ran");
    assert!(ran.ends_with("plain --time 40m a.toml\n"), "{ran}");
    let report = bash(&place, &scripts[1], &[("KNOWN", ""), ("EXPECT", "")]);
    assert_reported(&place, "runs/latest", &report);
    let report = bash(
        &place,
        &scripts[1],
        &[("KNOWN", ""), ("EXPECT", "stale-read linearizable")],
    );
    assert_eq!(
        report.status.code(),
        Some(1),
        "linearizable must hold and does not"
    );
    assert_no_older_run(&place, &scripts.concat());
}

/// A run that leaves nothing must fail the job, although an older one passed.
fn assert_no_older_run(place: &Place, script: &str) {
    fs::write(place.0.join("broken"), "").expect("it can be written");
    assert!(!bash(place, script, &[]).status.success());
}

#[test]
fn the_gitlab_template_does_what_it_says() {
    let place = stage("gitlab");
    let scripts = block(&text("docs/ci/gitlab.yml"), " script:");
    let lines = scripts[0].lines().map(|line| line.trim_start_matches("- "));
    let script = lines.collect::<Vec<_>>().join("\n");
    let output = bash(
        &place,
        &script,
        &[("SCHISM_TRIALS", "t.toml"), ("SCHISM_TIME", "40m")],
    );
    let ran = place.read("ran");
    assert_eq!(ran.trim(), "run --progress plain --time 40m t.toml");
    assert_reported(&place, "schism-run", &output);
    assert_no_older_run(&place, &script);
    assert!(!place.0.join("schism-run").exists());
}

/// A Python that has DuckDB.
fn duckdb() -> Option<PathBuf> {
    let own = here("tests/browser/python/bin/python");
    [own, PathBuf::from("python3")].into_iter().find(|python| {
        let found = Command::new(python).args(["-c", "import duckdb"]).output();
        found.is_ok_and(|output| output.status.success())
    })
}

#[test]
fn the_queries_of_the_documentation_run() {
    let queries: Vec<String> = text("docs/results.md")
        .split("```sql\n")
        .skip(1)
        .filter_map(|rest| Some(rest.split_once("```")?.0.to_owned()))
        .collect();
    assert_eq!(queries.len(), 3);
    let python = duckdb().expect("`scripts/setup tests` installs DuckDB");
    let place = stage("duckdb");
    let output = bash(&place, "schism export latest --out .", &[]);
    assert!(output.status.success(), "{}", printed(&output));
    for query in queries {
        let ask = "import duckdb, sys\nfor row in duckdb.sql(sys.argv[1]).fetchall(): print(row)";
        let output = Command::new(&python)
            .args(["-c", ask, &query])
            .current_dir(&place.0)
            .output();
        let output = output.expect("python starts");
        let rows = String::from_utf8_lossy(&output.stdout);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{query}\n{stderr}");
        assert!(
            rows.lines().count() >= 2 && rows.contains('('),
            "{query}\n{rows}"
        );
    }
}
