//! Faults that overlap, faults with triggers, and what a process really feels of them.

#[expect(dead_code, reason = "other tests use the rest")]
#[path = "../runs/place.rs"]
mod place;
#[path = "../program/mod.rs"]
mod program;

mod on_hosts;
mod refused;
mod simulated;

use place::Place;

/// A trial with these settings, and these faults as inline tables.
fn trial(settings: &str, faults: &[&str]) -> String {
    format!(
        "name = 't'\nfault = [{{ {} }}]\n{settings}\n",
        faults.join(" }, { ")
    )
}
