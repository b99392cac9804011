//! Compose projects and pods on a real Docker engine. The tests are those of the Python files; without an engine they
//! are ignored, but for the one that tries their helpers in a lab.

use std::process::Command;

use schism::commands::image::ImagesArgs;
use schism::trial::Scenario;

use crate::harness;
use crate::support::place::Place;

/// Each file with the prefix of its tests.
const FILES: [(&str, &str); 3] = [
    ("containers", ""),
    ("compose", "compose::"),
    ("kubernetes", "kubernetes::"),
];
/// It needs no engine.
const IN_LAB: &str = "hosts_keep_the_contract";
/// These take long, so `make test-systems` asks for them by name.
const LONG: [&str; 3] = ["tutorial", "compose::", "kubernetes::"];

pub(crate) fn tests() -> Vec<harness::Test> {
    let is_asked = |long: &str| std::env::args().any(|word| word.contains(long));
    let mut tests = Vec::new();
    for (file, prefix) in FILES {
        let script = format!(
            "{}/tests/staged/containers/test_{file}.py",
            env!("CARGO_MANIFEST_DIR")
        );
        let text = std::fs::read_to_string(&script).unwrap();
        for case in text
            .lines()
            .filter_map(|line| line.strip_prefix("def test_")?.split('(').next())
        {
            let (name, script, case) = (format!("{prefix}{case}"), script.clone(), case.to_owned());
            if LONG
                .iter()
                .all(|long| !name.starts_with(long) || is_asked(long))
            {
                let test = harness::Test::new(&name, move || run(&script, &case));
                tests.push(if name == IN_LAB {
                    test
                } else {
                    test.unless(lacks_engine)
                });
            }
        }
    }
    tests
}

pub(crate) fn lacks_engine() -> Option<&'static str> {
    let asked = Command::new("docker").arg("version").output();
    (!asked.is_ok_and(|output| output.status.success())).then_some("needs a Docker engine")
}

fn run(script: &str, name: &str) {
    let images = ImagesArgs::default();
    let layers = ["redis", "etcd"].map(|name| {
        let recipe = Scenario::of_named(name).unwrap().image();
        images
            .images()
            .unwrap()
            .provide(&recipe, &mut harness::say)
            .unwrap()
            .files
    });

    // Compose names a project after its directory.
    let place = Place::new("containers");
    let project = place.0.join(format!("project{}", std::process::id()));
    std::fs::create_dir(&project).unwrap();
    let mut python = Command::new("python3");
    python.current_dir(project);
    python.args(["-B", script, name]);
    let is_on_engine = !["tutorial", IN_LAB].contains(&name);
    python
        .envs(is_on_engine.then_some(("SCHISM_COMPOSE_ON", "engine")))
        .env("SCHISM", env!("CARGO_BIN_EXE_schism"))
        .envs((name != "tutorial").then_some(("SCHISM_VERBOSE", "1")))
        .env("LAYERS", std::env::join_paths(&layers).unwrap());
    assert!(python.status().unwrap().success());
}
