//! The standard power loss, on a store whose habits test its limits.

use std::process::Command;

use crate::support::place::Place;
use crate::support::program::{has, output};

/// Every start also runs a tool with AddressSanitizer.
fn store() -> Place {
    let place = Place::new("storage");
    place.file("store.py", include_str!("store.py"));
    place.file("system.toml", include_str!("system.toml"));
    place.file(
        "tool.c",
        "int main(int count, char **_) { int two[2] = {0}; return two[count]; }",
    );
    output(
        0,
        Command::new("cc")
            .args(["-fsanitize=address", "-o", "tool", "tool.c"])
            .current_dir(&place.0),
    );
    place
}

fn command(place: &Place, trial: &str, habit: &str) -> Command {
    let mut command = place.command(&format!(
        "run system.toml --only {trial} --options habit={habit}"
    ));
    command.envs(std::env::vars());
    command
}

#[track_caller]
fn run(code: i32, trial: &str, habit: &str) -> String {
    let said = output(code, &mut command(&store(), trial, habit));
    Vec::from_iter(said.split_whitespace()).join(" ")
}

#[test]
fn a_rename_without_a_sync_is_found_and_named_also_in_tmp() {
    has(
        &run(1, "power-loss", "renames-unsynced"),
        &["VIOLATED", "renamed state.new to state without a sync"],
    );
}

#[test]
fn a_power_loss_is_a_reboot() {
    has(&run(0, "power-loss", "needs-reboot"), &["HELD"]);
}

#[test]
fn a_server_that_needs_more_than_tmpfs_runs_in_every_trial() {
    for trial in ["power-loss", "all-killed"] {
        has(&run(0, trial, "needs-disk"), &["HELD"]);
    }
}

#[test]
fn a_server_that_needs_io_uring_runs_and_the_limit_is_named() {
    has(
        &run(2, "power-loss", "needs-uring"),
        &[
            "NOT TESTED",
            "schism cannot undo what io_uring does to files",
        ],
    );
}

#[test]
fn a_report_of_a_sanitizer_is_a_crash() {
    has(
        &run(1, "power-loss", "overflows"),
        &["n1 crashed", "AddressSanitizer: stack-buffer-overflow"],
    );
}
