//! A failover that loses nothing passes only under settings that prevent a loss.

use crate::support::place::Place;
use crate::support::program::{has, output};

/// A primary that is stopped cleanly sends its whole log first, so this failover is always lucky.
const TRIAL: &str = r#"
name = "switchover"
system = "postgresql"
load = { workload = "set", clients = 4, rate = 40, time = "6s", timeout = "1s" }
fault = [{ kind = "stop", target = "leader", at = "2s", for = "3s", promote-after = "500ms" }]
expect.no-lost-writes = "held"
"#;

fn run(place: &Place, code: i32, trial: &str) -> String {
    place.file("trial.toml", trial);
    let mut command = place.lab_command("run trial.toml");
    output(code, command.env_remove("COLUMNS"))
}

#[test]
fn asynchronous_postgresql_is_undecided_until_its_user_accepts_the_risk() {
    let place = Place::new("luck");
    let told = ["can lose commits", "set synchronous_standby_names"];
    has(&run(&place, 2, TRIAL), &told);
    has(&place.run(2, "check runs/latest"), &told);
    has(&place.run(2, "ci runs/latest"), &told);
    let accepted = format!("{TRIAL}options.accept-lossy-settings = true");
    has(&run(&place, 0, &accepted), &["HELD"]);
}

#[test]
fn it_passes_with_a_synchronous_standby_or_without_a_failover() {
    let place = Place::new("luck");
    let synchronous = format!("{TRIAL}options.synchronous = 'ANY 1'");
    has(&run(&place, 0, &synchronous), &["HELD"]);
    let restart = TRIAL.replace(r#"for = "3s", promote-after = "500ms""#, r#"for = "1s""#);
    has(&run(&place, 0, &restart), &["HELD"]);
}
