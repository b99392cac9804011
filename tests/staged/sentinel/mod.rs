//! The main job on a real cluster: Redis with Sentinel, attached through sshd and sudo, with its leader
//! partitioned. `SCHISM_SEED` chooses the seed.

use std::collections::BTreeSet;
use std::process::Command;

use schism::commands::image::ImagesArgs;
use schism::hosts::lab::{Lab, LabSpec};
use schism::trial::Scenario;
use serde_json::Value;

use crate::harness::{self, say};
use crate::support::place::Place;
use crate::support::program::{has, output, unwrapped};

const NAME: &str = "schism_counts_the_lost_writes_that_redis_cli_counts";
const DRILL: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/tests/staged/sentinel/drill.sh"
);

pub(crate) fn tests() -> Vec<harness::Test> {
    vec![harness::Test::new(NAME, || {
        let images = ImagesArgs::default().images().unwrap();
        let redis = images.provide(&Scenario::of_named("redis").unwrap().image(), &mut say);
        count(&harness::enter(&LabSpec {
            nodes: 3,
            layers: vec![redis.unwrap()],
            ..LabSpec::default()
        }));
    })]
}

fn count(lab: &Lab) {
    let place = Place::new("sentinel");
    let mut drill = Command::new("sh");
    drill
        .args([DRILL, env!("CARGO_BIN_EXE_schism")])
        .env("SCHISM_VERBOSE", "1")
        .env("SCHISM_LAB_INVENTORY", lab.inventory_file());
    let said = output(1, drill.current_dir(&place.0));

    let left = place.read("left");
    let left: BTreeSet<&str> = left.lines().collect();
    let history = place.history("runs/latest");
    let events = history
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let acknowledged = events.filter(|event| event["f"] == "add" && event["type"] == "ok");
    let acknowledged =
        acknowledged.map(|add| format!("{} {}", add["key"].as_str().unwrap(), add["value"]));
    let lost = acknowledged
        .filter(|add| !left.contains(add.as_str()))
        .count();

    let count = format!(" {lost} acknowledged writes were lost");
    has(&unwrapped(&said), &[&count]);
    say(&format!(
        "schism and redis-cli both count {lost} lost writes"
    ));
}
