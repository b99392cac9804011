//! The oracle in the standard trials, where excuses and repeats apply. No defect of the store needs an undeclared fault.

use std::fs;
use std::path::Path;

use super::case::{Case, DEFECTS, Mistake};
use super::shows_defect;
use crate::support::place::Place;
use crate::support::program::ended;

/// Whether the ledger of this run, or of an earlier attempt, shows a defect.
fn is_defective(run: &Path) -> bool {
    let ledgers = (1..=3).map(|node| fs::read_to_string(run.join(format!("nodes/n{node}/ledger"))));
    let mut attempts = fs::read_dir(run.join("attempts"))
        .into_iter()
        .flatten()
        .flatten();
    shows_defect(&ledgers.flatten().collect::<String>())
        || attempts.any(|one| is_defective(&one.path()))
}

#[test]
fn standard_trials_agree_with_the_ledger() {
    // The clock is an undeclared fault.
    let trials = ["clock-jumps", "deposed-leader"];
    let correct = trials.map(|trial| ("none", trial));
    let defects = DEFECTS.into_iter().zip(trials.into_iter().cycle());
    for (defect, trial) in correct.into_iter().chain(defects) {
        let place = Place::new("oracle-standard");
        // The ledger is wiped and fetched with the log.
        let ledger = "/var/lib/store/ledger";
        let system = Case::new(defect, Mistake::None, "")
            .system()
            .replace("/log\"]", &format!("/log\", {ledger:?}]"));
        place.file(
            "store.py",
            &include_str!("store.py").replace("/var/log/ledger", ledger),
        );
        place.file(
            "system.toml",
            &format!("explore = {{ recovery = '8s', failover-within = '6s' }}\nnodes = 3{system}"),
        );
        let mut run = place.lab_command(&format!("run system.toml --only {trial}"));
        let (code, said) = ended(&mut run);
        assert!((0..=2).contains(&code), "{defect}: exit {code}\n{said}");
        match is_defective(&place.0.join("runs/latest")) {
            true => assert!(code != 0 && defect != "none", "{defect}: {said}"),
            // A key that lost a write can be written again, which the ledger cannot tell.
            false if defect.starts_with("loses") => assert_eq!(code, 1, "{said}"),
            false => assert!(code == 0 && defect == "none", "{defect}: {said}"),
        }
    }
}
