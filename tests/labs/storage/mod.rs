//! The standard power loss, on a store whose habits test its limits.

use std::process::Command;

use crate::support::place::Place;
use crate::support::program::{has, output, unwrapped};

/// Every start also runs a tool with AddressSanitizer.
fn store() -> Place {
    let place = Place::new("storage");
    place.file("store.py", include_str!("store.py"));
    place.file("system.toml", include_str!("system.toml"));
    place.file(
        "tool.c",
        "int main(int count, char **_) { int two[2] = {0}; return two[count]; }",
    );
    output(0, &mut place.shell("cc -fsanitize=address -o tool tool.c"));
    place
}

fn command(place: &Place, trial: &str, habit: &str) -> Command {
    place.lab_command(&format!(
        "run system.toml --only {trial} --options habit={habit}"
    ))
}

#[track_caller]
fn run(code: i32, trial: &str, habit: &str) -> String {
    unwrapped(&output(code, &mut command(&store(), trial, habit)))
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

const LIMIT: &str = "schism cannot undo what io_uring does to files";

#[test]
#[ignore = "needs root"]
fn what_the_tracer_cannot_follow_is_repeated_on_real_disks() {
    has(
        &run(0, "power-loss", "needs-uring"),
        &["HELD", "is repeated on real disks"],
    );
}

#[test]
#[ignore = "needs root"]
fn a_loss_on_real_disks_keeps_them_in_its_trial_and_its_control_run() {
    let place = store();
    place.file(
        "system.toml",
        &include_str!("system.toml").replace("[\"power-loss\"]", "[]"),
    );
    let said = output(
        0,
        &mut command(&place, "power-loss", "needs-uring+never-syncs"),
    );
    has(&said, &["OBSERVED"]);
    let read = |name: &str| place.read(&format!("runs/latest/{name}"));
    assert_eq!(
        ["attempts/1", ".", "control"]
            .map(|run| read(&format!("{run}/plan.toml")).contains("disks = true")),
        [false, true, true]
    );
    has(&read("attempts/1/verdict.json"), &[LIMIT]);
}

#[test]
#[ignore = "needs root"]
fn without_real_disks_the_limit_is_named() {
    let place = store();
    let script = "mount --bind /bin/false /usr/sbin/mkfs.ext4; exec \"$@\"";
    let run = command(&place, "power-loss", "needs-uring");
    let mut command = Command::new("unshare");
    command
        .args(["-m", "sh", "-ec", script, "sh"])
        .arg(run.get_program())
        .args(run.get_args());
    let said = output(2, command.current_dir(&place.0));
    has(
        &unwrapped(&said),
        &["Not tested", LIMIT, "cannot be repeated on real disks"],
    );
}

#[test]
fn a_report_of_a_sanitizer_is_a_crash() {
    has(
        &run(1, "power-loss", "overflows"),
        &["n1 crashed", "AddressSanitizer: stack-buffer-overflow"],
    );
}
