//! The trials that compare the replication modes of a system, under one workload and the same faults.

use std::time::Duration;

use super::builder::Builder;
use crate::nemesis::target::Target;
use crate::suggest;
use crate::suites::selection;
use crate::systems::workload::{Properties, Suite};
use crate::trial::catalog::built_in;
use crate::trial::claim::{Claim, Expected};
use crate::trial::scenario::Purpose;
use crate::trial::{Label, Scenario};

/// The word of `--modes` for every mode.
pub(crate) const ALL: &str = "all";
/// The time after which an operator promotes a replica.
const PROMOTE_AFTER: Duration = Duration::from_secs(2);

/// Returns the system in each of these modes, with the mode's label. Each has the mode's name as its own.
pub(crate) fn chosen(base: &Scenario, names: &[String]) -> Result<Vec<(String, Scenario)>, String> {
    let mut all = Vec::new();
    for mode in base
        .system
        .described()
        .into_iter()
        .flat_map(|system| &system.modes)
    {
        crate::trial::check_name(&mode.name)?;
        let mut one = Scenario {
            name: mode.name.clone(),
            ..base.clone()
        };
        one.choose(mode.options.clone())
            .map_err(|why| format!("the mode {}: {why}", mode.name))?;
        all.push((mode.label().to_owned(), one));
    }
    if base.system.described().is_none() {
        let alike = selection::modes()
            .into_iter()
            .filter(|one| one.plan.system.kind() == base.system.kind());
        let mut names = Vec::from_iter(alike.map(|trial| trial.mode));
        names.dedup();
        all.extend(
            names
                .into_iter()
                .filter_map(|name| Some((name.clone(), super::mode(&name, None)?))),
        );
    }
    if all.is_empty() {
        return Err(format!(
            "{} names no modes; add a [[mode]] with a name and options for each",
            base.name
        ));
    }
    if names == [ALL] {
        return Ok(all);
    }
    let known = || all.iter().map(|(_, one)| &*one.name);
    let named = names
        .iter()
        .map(|name| match known().position(|one| one == name) {
            Some(at) => Ok(all[at].clone()),
            None => Err(suggest::unknown(
                &format!("mode of {}", base.name),
                name,
                known(),
            )),
        });
    named.collect()
}

/// Returns the trials of one mode. `speaks` has the operations that its client has in every mode.
pub(crate) fn trials(
    label: &str,
    base: &Scenario,
    speaks: &[&str],
) -> Result<Vec<Scenario>, String> {
    let builder = Builder::new(base, speaks, &[])?;
    let mut workloads = Suite::Standard.workloads();
    let workload = match base.system.described() {
        Some(_) => workloads.find(|one| Properties::of(one).runs_with(speaks)),
        // A reference mode names its workload, since one that merges values has no single value to read.
        None => Some(&*base.load.workload),
    };
    let trials = built_in("standard/modes").into_iter().map(|template| {
        let mut trial = builder.build(&template.plan, workload.expect("the builder has found one"));
        let node = if base.system.has_leader() {
            "leader"
        } else {
            "node"
        };
        trial.name = format!("{}-{}", base.name, template.mode);
        trial.label = Some(Label {
            mode: label.to_owned(),
            fault: format!("{node} {}", template.mode),
        });
        trial.purpose = Purpose::Comparison;
        (trial.load.cas_percent, trial.load.delete_percent) = (0, 0);
        for fault in &mut trial.faults {
            fault.promote_after = base.system.is_promoted().then_some(PROMOTE_AFTER);
            if !base.system.has_leader() {
                fault.target = Some(Target::Random);
            }
        }
        // What a mode loses is the result, and fails nothing. A crash or an outage still does.
        for (_, expected) in trial
            .expect
            .iter_mut()
            .filter(|(claim, _)| !Claim::OF_EVERY_RUN.contains(claim))
        {
            *expected = Expected::Any;
        }
        for claim in [Claim::NO_LOST_WRITES, Claim::NO_STALE_READS] {
            let is_checked = trial.can_check(claim);
            trial
                .expect
                .extend(is_checked.then_some((claim, Expected::Any)));
        }
        trial.validate().map(|()| trial)
    });
    trials.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::systems::description::shipped::shipped;

    #[test]
    fn each_mode_of_a_shipped_database_is_recognized_by_its_options() {
        for (name, _) in shipped() {
            let Ok(Some(base)) = crate::suites::standard::system(name.as_ref(), None) else {
                panic!("{name} is no system");
            };
            let modes = chosen(&base, &[ALL.to_owned()]).unwrap();
            for (label, one) in modes.iter().filter(|_| base.uses_lab()) {
                assert_eq!(
                    one.system.described().unwrap().mode().as_ref(),
                    Some(label),
                    "{name}"
                );
                let all = trials(label, one, &["read", "write"]).unwrap();
                assert_eq!(all.len(), 2, "{name}");
            }
        }
    }

    #[test]
    fn options_that_fit_no_mode_are_named_and_a_wrong_mode_gets_the_right_ones() {
        let mut base = crate::suites::standard::system("postgresql".as_ref(), None)
            .unwrap()
            .unwrap();
        assert!(
            chosen(&base, &["synch".to_owned()])
                .unwrap_err()
                .contains("sync")
        );
        let options = serde_json::json!({"synchronous": "ANY 2"});
        base.choose(serde_json::from_value(options).unwrap())
            .unwrap();
        assert_eq!(
            base.system.described().unwrap().mode().unwrap(),
            "commit=on, synchronous=ANY 2"
        );
    }
}
