//! On a user's hosts, schism touches only what it created.

use std::fs;

use crate::support::place::Place;
use crate::support::program::output;

#[test]
fn a_run_spares_the_processes_and_the_data_of_others() {
    let place = Place::new("ownership");
    let here = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/labs");
    for file in ["faults/subject.py", "ownership/system.toml"] {
        let name = file.rsplit('/').next().unwrap();
        fs::copy(format!("{here}/{file}"), place.0.join(name)).unwrap();
    }
    let mut lab = place.lab_command("lab exec --nodes 1 -- sh");
    lab.arg(format!("{here}/ownership/strangers.sh"));
    output(
        0,
        lab.arg(env!("CARGO_BIN_EXE_schism"))
            .env_remove("SCHISM_VERBOSE"),
    );
}
