//! The main job on a real cluster: Redis with Sentinel, attached through sshd and sudo, with its leader
//! partitioned. `SCHISM_SEED` chooses the seed.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use schism::commands::image::ImagesArgs;
use schism::hosts::lab::{Lab, LabSpec};
use schism::trial::Scenario;
use serde_json::Value;

use crate::harness::{self, say};
use crate::support::place::Place;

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
    let output = Command::new("sh")
        .args([DRILL, env!("CARGO_BIN_EXE_schism")])
        .env("SCHISM_VERBOSE", "1")
        .env("SCHISM_LAB_INVENTORY", lab.inventory_file())
        .current_dir(&place.0)
        .output()
        .unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(1), "{said}");

    let left = fs::read_to_string(place.0.join("left")).unwrap();
    let left: BTreeSet<&str> = left.lines().collect();
    let history = fs::File::open(place.0.join("runs/latest").join(schism::store::HISTORY));
    let history = String::from_utf8(zstd::decode_all(history.unwrap()).unwrap()).unwrap();
    let events = history
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let acknowledged = events.filter(|event| event["f"] == "add" && event["type"] == "ok");
    let acknowledged =
        acknowledged.map(|add| format!("{} {}", add["key"].as_str().unwrap(), add["value"]));
    let lost = acknowledged
        .filter(|add| !left.contains(add.as_str()))
        .count();

    let words = said.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        words.contains(&format!(" {lost} acknowledged writes were lost")),
        "{lost}: {said}"
    );
    say(&format!(
        "schism and redis-cli both count {lost} lost writes"
    ));
}
