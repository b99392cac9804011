//! The trials that compare the replication modes of a system, under one workload and the same faults.

use std::time::Duration;

use super::builder::Builder;
use crate::nemesis::target::Target;
use crate::suggest;
use crate::suites::selection;
use crate::systems::reference;
use crate::systems::workload::{Objects, Properties, Suite};
use crate::trial::catalog::built_in;
use crate::trial::claim::{Claim, Expected};
use crate::trial::scenario::{Purpose, Subject};
use crate::trial::{Label, Scenario};

/// The word of `--modes` for every mode.
pub(crate) const ALL: &str = "all";
/// The time after which an operator promotes a replica.
const PROMOTE_AFTER: Duration = Duration::from_secs(2);

/// The number of replicas of each key in the reference modes with quorums.
const REPLICAS: u8 = 3;

/// Returns the system in each of these modes, with the mode's label. Each has the mode's name as its own.
fn chosen(base: &Scenario, names: &[String]) -> Result<Vec<(String, Scenario)>, String> {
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
            regions: mode.regions.clone(),
            ..base.clone()
        };
        one.choose(mode.options.clone())
            .map_err(|why| format!("the mode {}: {why}", mode.name))?;
        all.push((mode.label().to_owned(), one));
    }
    if base.system.described().is_none() {
        // A name can be that of any family, so that one table can have all three.
        let offered = selection::modes()
            .into_iter()
            .filter(|one| names != [ALL] || one.plan.system.kind() == base.system.kind());
        let mut names = Vec::from_iter(offered.map(|trial| trial.mode));
        names.dedup();
        all.extend(names.into_iter().filter_map(|name| {
            let mut one = super::mode(&name, None)?;
            one.nodes.clone_from(&base.nodes);
            Some((name, one))
        }));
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

/// Returns the trials that compare these modes. `speaks` has the operations of the system's client.
pub(crate) fn comparison(
    base: &Scenario,
    names: &[String],
    speaks: &[&str],
) -> Result<Vec<Scenario>, String> {
    let all = chosen(base, names)?;
    let modes = || all.iter().map(|(_, one)| one);
    let placed = modes().find(|one| !one.regions.is_empty()).unwrap_or(base);
    // A register that keeps concurrent values has no single one to check. A counter shows conflicts in every mode.
    let merges = modes().any(
        |one| matches!(&one.system, Subject::Reference(mode) if reference::has_siblings(mode)),
    );
    let spoken = Suite::Standard
        .workloads()
        .find(|one| Properties::of(one).runs_with(speaks));
    let trials = all.iter().map(|(label, one)| {
        let mut one = Scenario {
            regions: placed.regions.clone(),
            ..one.clone()
        };
        // A node that is no replica of a counter holds only its own increments, which its final read would report as a loss.
        if merges && modes().any(Scenario::is_sharded) {
            one.resize(REPLICAS);
        }
        trials(label, &one, speaks, merges.then_some("counter").or(spoken))
    });
    Ok(trials.collect::<Result<Vec<_>, _>>()?.concat())
}

/// Returns the trials of one mode.
fn trials(
    label: &str,
    base: &Scenario,
    speaks: &[&str],
    workload: Option<&str>,
) -> Result<Vec<Scenario>, String> {
    let builder = Builder::new(base, speaks, &[])?;
    let regions = base.nodes_by_region().into_iter().map(|(_, nodes)| nodes);
    let regions = Vec::from_iter(regions.filter(|nodes| !nodes.is_empty()));
    let (node, target) = match (base.system.has_leader(), regions.len()) {
        (true, _) => ("leader", Target::Leader),
        (false, 0 | 1) => ("node", Target::Random),
        (false, _) => ("region", Target::Zones(regions)),
    };
    let trials = built_in("standard/modes").into_iter().map(|template| {
        let mut trial = builder.build(&template.plan, workload.expect("the builder has found one"));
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
                fault.target = Some(target.clone());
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
        if trial.load.objects() == Objects::Counters {
            let claims = trial.claims().into_iter().chain([Claim::NO_STALE_READS]);
            trial
                .expect
                .extend(claims.map(|claim| (claim, Expected::Any)));
        }
        trial.validate().map(|()| trial)
    });
    trials.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::suites::standard::tests::base_of;
    use crate::systems::description::shipped::shipped;

    #[test]
    fn each_mode_of_a_shipped_database_is_recognized_by_its_options() {
        for (name, _) in shipped() {
            let base = base_of(name);
            let modes = chosen(&base, &[ALL.to_owned()]).unwrap();
            for (label, one) in modes.iter().filter(|_| base.uses_lab()) {
                assert_eq!(
                    one.system.described().unwrap().mode().as_ref(),
                    Some(label),
                    "{name}"
                );
                let all = trials(label, one, &["read", "write"], Some("register")).unwrap();
                assert_eq!(all.len(), 2, "{name}");
            }
        }
    }

    #[test]
    fn all_modes_of_a_comparison_get_the_same_regions_and_workload() {
        for (system, names, workload, regions) in [
            ("cassandra", "quorum,local-quorum", "register", 3),
            ("cassandra", "quorum,one", "register", 0),
            ("lww", "async,lww,quorum", "register", 0),
            ("lww", "async,lww,merge,quorum", "counter", 0),
        ] {
            let base = base_of(system);
            let names = Vec::from_iter(names.split(',').map(String::from));
            let all = comparison(&base, &names, &base.system.operations()).unwrap();
            assert!(all.iter().all(|one| one.nodes == all[0].nodes));
            let settings = all
                .iter()
                .map(|one| (&*one.load.workload, one.regions.len()));
            assert_eq!(
                Vec::from_iter(settings),
                [(workload, regions)].repeat(names.len() * 2)
            );
        }
    }

    #[test]
    fn options_that_fit_no_mode_are_named_and_a_wrong_mode_gets_the_right_ones() {
        let mut base = base_of("postgresql");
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
