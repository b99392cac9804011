//! Drills against real servers with TLS and passwords, which a script starts in a lab before schism comes.
//! `SCHISM_DRILLS` names the scripts; `make test-systems` runs all.

use std::process::Command;

use schism::commands::image::{ImagesArgs, equip_clients};
use schism::consent::Consent;
use schism::hosts::image::{Layer, Recipe};
use schism::hosts::lab::LabSpec;
use schism::trial::Scenario;

use crate::harness::{self, say};
use crate::support::place::Place;

fn script(name: &str) -> String {
    format!(
        "{}/tests/staged/drills/test_{name}.py",
        env!("CARGO_MANIFEST_DIR")
    )
}

pub(crate) fn tests() -> Vec<harness::Test> {
    let names = std::env::var("SCHISM_DRILLS").unwrap_or("postgresql redis hosts".into());
    let mut tests = Vec::new();
    for name in names.split(' ') {
        let text = std::fs::read_to_string(script(name)).unwrap();
        let cases = text
            .lines()
            .filter_map(|line| line.strip_prefix("    def test_")?.split('(').next());
        tests.extend(cases.map(|case| {
            let (name, case) = (name.to_owned(), case.to_owned());
            harness::Test::new(&format!("{name}::{case}"), move || run(&name, &case))
        }));
    }
    tests
}

fn run(name: &str, case: &str) {
    let arguments = ImagesArgs::default();
    let mut plans = Vec::from_iter(Scenario::of_named(name));
    equip_clients(&mut plans, &arguments, Consent::given(), say).unwrap();
    let tools = Recipe {
        packages: ["haproxy", "iptables", "nutcracker", "pgbouncer", "pgpool2"]
            .map(String::from)
            .into(),
        ..Recipe::default()
    };
    let recipes = plans
        .iter()
        .map(Scenario::image)
        .filter(|recipe| !recipe.is_empty())
        .chain([tools]);
    let images = arguments.images().unwrap();
    let layers: Vec<Layer> = recipes
        .map(|recipe| images.provide(&recipe, &mut say).unwrap())
        .collect();
    let files = std::env::join_paths(layers.iter().map(|layer| &layer.files)).unwrap();
    let lab = harness::enter(&LabSpec {
        nodes: 3,
        layers,
        ..LabSpec::default()
    });

    let drivers = plans.iter().flat_map(Scenario::client_environment);
    let mut python = Command::new("python3");
    let place = Place::new("drill");
    python
        .args(["-B", &script(name), case])
        .current_dir(&place.0);
    python
        .envs(drivers)
        .env("LAYERS", &files)
        .env("SCHISM", env!("CARGO_BIN_EXE_schism"))
        .env("SCHISM_VERBOSE", "1")
        .env("SCHISM_LAB_INVENTORY", lab.inventory_file());
    assert!(python.status().unwrap().success());
}
