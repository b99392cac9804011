//! Compose projects on a real Docker engine. The tests are those of `test_containers.py`; without an engine they are
//! ignored.

#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests may panic as tests may"
)]

#[path = "../harness/mod.rs"]
mod harness;

use std::process::{Command, ExitCode};

use schism::commands::image::ImagesArgs;
use schism::trial::Plan;

fn main() -> ExitCode {
    let lines = include_str!("test_containers.py").lines();
    let names = lines.filter_map(|line| line.strip_prefix("def test_")?.split('(').next());
    // It takes long, so `make tutorial` asks for it by name.
    let tutorial = std::env::args().any(|word| word == "tutorial");
    let names = names.filter(|name| tutorial || *name != "tutorial");
    let has_engine = Command::new("docker")
        .arg("version")
        .output()
        .is_ok_and(|output| output.status.success());
    harness::run(
        names,
        |_| (!has_engine).then_some(harness::NO_ENGINE),
        prepare,
    )
}

fn prepare(_: &[&str]) -> impl Fn(&str) + use<> {
    let images = ImagesArgs {
        images: std::env::var_os("SCHISM_IMAGES").map(Into::into),
    };
    let layers = ["redis", "etcd"].map(|name| {
        let recipe = Plan::of_named(name).unwrap().image();
        images
            .images()
            .unwrap()
            .provide(&recipe, &mut harness::say)
            .unwrap()
            .files
    });
    move |name| {
        let mut python = Command::new("python3");
        python.args([
            "-B",
            concat!(
                env!("CARGO_MANIFEST_DIR"),
                "/tests/containers/test_containers.py"
            ),
            name,
        ]);
        python
            .env("SCHISM", env!("CARGO_BIN_EXE_schism"))
            .env("LAYERS", std::env::join_paths(&layers).unwrap());
        assert!(python.status().unwrap().success());
    }
}
