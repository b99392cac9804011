//! Chooses trials by name and by seed, and simulates them.

use std::ops::RangeInclusive;
use std::path::Path;

use crate::consent::Consent;
use crate::report::verdict::RunVerdict;
use crate::run::simulate::{self, in_memory};
use crate::suggest;
use crate::trial::Scenario;
use crate::trial::catalog::{Trial, built_in, load};

/// Four faults one after another: a case that is not in the tables of the modes.
pub(crate) const STORM: &str = "storm";

/// Every mode of the reference nodes in every case, in the order of the tables.
pub(crate) fn modes() -> Vec<Trial> {
    let systems = ["leader-follower", "raft", "multi-leader", "leaderless"];
    let trials = systems.map(|system| built_in(&format!("matrix/{system}.toml")));
    trials.into_iter().flatten().collect()
}

/// The trials that a word names: those of a mode, those of a case, or one; all without a word.
pub(crate) fn select(mut trials: Vec<Trial>, word: Option<&str>) -> Result<Vec<Trial>, String> {
    fn names(trial: &Trial) -> [&String; 3] {
        [&trial.mode, &trial.case, &trial.plan.name]
    }
    let Some(word) = word else { return Ok(trials) };
    let is_named = |trial: &Trial| names(trial).iter().any(|name| *name == word);
    if !trials.iter().any(is_named) {
        return Err(suggest::unknown(
            "mode or fault",
            word,
            trials.iter().flat_map(names).map(String::as_str),
        ));
    }
    trials.retain(is_named);
    Ok(trials)
}

/// The trials for a simulation: those of a mode, one of them, or those of a trial file.
pub(crate) fn named(word: &str, consent: Option<Consent>) -> Result<Vec<Scenario>, String> {
    let mut trials = modes();
    let mut names: Vec<String> = trials.iter().map(|trial| trial.mode.clone()).collect();
    names.dedup();
    trials.retain(|trial| (trial.mode == word && trial.case != STORM) || trial.plan.name == word);
    if trials.is_empty() {
        let path = Path::new(word);
        trials = load(path, consent).map_err(|error| {
            if path.extension().is_some() || path.exists() {
                return error.to_string();
            }
            let unknown = suggest::unknown("mode", word, names.iter().map(String::as_str));
            format!("{unknown}; or name a trial file")
        })?;
    }
    let plans: Vec<Scenario> = trials.into_iter().map(|trial| trial.plan).collect();
    plans.iter().try_for_each(Scenario::is_bounded)?;
    let only_on_hosts = |plan: &Scenario| {
        let name = plan
            .faults
            .iter()
            .find_map(|fault| match fault.effect.row().in_memory {
                false => Some(format!("the fault {}", fault.kind())),
                true => fault.watches_logs().then(|| "a log trigger".to_owned()),
            })
            .or(plan.regions.first().map(|_| "regions".to_owned()))?;
        Some((plan.name.clone(), name))
    };
    match plans
        .iter()
        .filter(|plan| plan.system.kind().is_simulated())
        .find_map(only_on_hosts)
    {
        Some((plan, fault)) => Err(format!(
            "{plan}: only hosts can have {fault}; try schism run"
        )),
        None => Ok(plans),
    }
}

/// Every trial with each of these seeds.
#[must_use]
pub fn with_seeds(plans: &[Scenario], seeds: &RangeInclusive<u64>) -> Vec<Scenario> {
    let of = |plan| {
        seeds
            .clone()
            .map(move |seed| Scenario::with_seed(plan, seed))
    };
    plans.iter().flat_map(of).collect()
}

/// Simulates trials on all cores; returns their verdicts in the same order.
#[must_use]
pub fn simulate_all(plans: &[Scenario]) -> Vec<RunVerdict> {
    checkers::on_cores(plans.iter().collect(), |plan| {
        simulate::verdict(plan, in_memory(plan))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_names_a_mode_a_case_a_trial_or_a_file() {
        let count = |word| named(word, None).map(|plans| plans.len());
        assert_eq!(count("raft"), Ok(7));
        assert_eq!(count("semi-sync-leader-paused"), Ok(1));
        assert_eq!(count("raft-storm"), Ok(1));
        assert!(count("rafd").unwrap_err().contains("did you mean `raft`?"));
        assert!(count("missing.toml").unwrap_err().contains("cannot read"));
        let count = |word| select(built_in("demo"), word).map_or(0, |trials| trials.len());
        let words = [
            None,
            Some("sync"),
            Some("no-fault"),
            Some("sync-no-fault"),
            Some("leader"),
        ];
        assert_eq!(words.map(count), [12, 4, 3, 1, 0]);
    }
}
