//! Drills against real servers with TLS and passwords, which a script starts in a lab before schism comes.
//! `SCHISM_DRILLS` names the scripts; `make test-databases` runs all.
//!
//! This test has no harness: it must enter the lab before it starts a thread.

#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests may panic as tests may"
)]

#[path = "../harness/mod.rs"]
mod harness;
#[path = "../surroundings/mod.rs"]
mod surroundings;

use std::process::{Command, ExitCode};

use harness::say;
use schism::commands::image::{ImagesArgs, equip};
use schism::hosts::image::{Layer, Recipe};
use schism::hosts::lab::LabSpec;
use schism::trial::Plan;

fn main() -> ExitCode {
    let names = std::env::var("SCHISM_DRILLS").unwrap_or("postgresql redis hosts".into());
    harness::run(names.split(' '), |_| None, prepare)
}

fn prepare(names: &[&str]) -> impl Fn(&str) + use<> {
    let arguments = ImagesArgs {
        images: std::env::var_os("SCHISM_IMAGES").map(Into::into),
    };
    let mut plans: Vec<Plan> = names
        .iter()
        .filter_map(|name| Plan::of_named(name))
        .collect();
    equip(&mut plans, &arguments, say).unwrap();
    let tools = Recipe {
        packages: vec!["haproxy".into(), "iptables".into(), "pgbouncer".into()],
        ..Recipe::default()
    };
    let recipes = plans
        .iter()
        .map(Plan::image)
        .filter(|recipe| !recipe.is_empty())
        .chain([tools]);
    let images = arguments.images().unwrap();
    let layers: Vec<Layer> = recipes
        .map(|recipe| images.provide(&recipe, &mut say).unwrap())
        .collect();
    let files = std::env::join_paths(layers.iter().map(|layer| &layer.files)).unwrap();
    let lab = surroundings::enter(&LabSpec {
        nodes: 3,
        layers,
        ..LabSpec::default()
    });
    move |name| {
        let drivers = plans
            .iter()
            .filter(|plan| plan.own.name == name)
            .flat_map(|plan| &plan.own.client.environment);
        let mut python = Command::new("python3");
        python.arg("-B").arg(format!(
            "{}/tests/drills/test_{name}.py",
            env!("CARGO_MANIFEST_DIR")
        ));
        python
            .envs(drivers)
            .env("LAYERS", &files)
            .env("SCHISM", env!("CARGO_BIN_EXE_schism"))
            .env("SCHISM_LAB_INVENTORY", lab.inventory_file());
        assert!(python.status().unwrap().success());
    }
}
