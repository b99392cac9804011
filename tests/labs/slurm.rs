//! A campaign on a real Slurm, which runs in namespaces of this machine: a part is killed, and the
//! same line again finishes the campaign.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::place::Place;
use crate::support::program::{output, printed};

const SCHISM: &str = env!("CARGO_BIN_EXE_schism");

/// The directory with the files of Slurm; its packages are downloaded the first time.
fn layer(root: &Path) -> PathBuf {
    let images = root.join("target/tmp/slurm");
    let mut build = Command::new(SCHISM);
    build.args(["image", "build", "tests/slurm/image.toml"]);
    output(0, build.current_dir(root).env("SCHISM_IMAGES", &images));
    let layers = fs::read_dir(&images).expect("the image is there").flatten();
    let mut layers = layers.map(|entry| entry.path().join("files"));
    layers.find(|files| files.is_dir()).expect("it has files")
}

#[test]
fn the_same_line_finishes_a_campaign_whose_part_was_killed() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let kept = Place::new("slurm");
    let place = &kept.0;
    let trial = place.join("trial.toml");
    let text = "name = \"slurm\"\n[lab]\nnodes = 3\n[load]\nclients = 4\ntime = \"1s\"\n";
    fs::write(&trial, text).expect("a file can be written");
    let binaries = Path::new(SCHISM).parent().expect("it has a directory");
    let path = std::env::var("PATH").unwrap_or_default();
    let done = Command::new(root.join("tests/slurm/cluster"))
        .arg(layer(root))
        .arg(root.join("tests/slurm/campaign"))
        .arg(root.join("docs/scale/slurm.sh"))
        .arg(place.join("campaign"))
        .arg(&trial)
        .env("PATH", format!("{}:{path}", binaries.display()))
        .output();
    let done = done.expect("a cluster starts");
    let log = fs::read_to_string(place.join("campaign/merge.log")).unwrap_or_default();
    assert!(done.status.success(), "{}\n{log}", printed(&done));
    assert!(printed(&done).contains("4 runs, 4 as expected"), "{log}");
}
