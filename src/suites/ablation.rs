//! A trial without each of the things that may have caused its violation.

use std::time::Duration;

use super::shrink::without_fault;
use crate::nemesis::effects::Kind;
use crate::nemesis::rounds::{Condition, Rounds, Source};
use crate::trial::Scenario;
use crate::trial::undeclared::HARSH;

/// Each with the words for its change, the smallest change first. `time` is how long the load had run.
pub(crate) fn of(plan: &Scenario, time: Duration) -> Vec<(String, Scenario)> {
    let mut all = Vec::new();
    for kind in HARSH.into_iter().filter(|kind| {
        plan.faults
            .iter()
            .any(|fault| fault.effect.harshest() == *kind)
    }) {
        let words = match kind {
            Kind::Clock => "with right clocks".to_owned(),
            _ => format!(
                "with a kill in place of the {}",
                kind.row().name.replace('-', " ")
            ),
        };
        all.push((words, plan.milder(|fault| fault.effect.harshest() == kind)));
    }
    for (words, operations) in plan
        .rounds()
        .filter(|all| all.source == Source::Procedures)
        .into_iter()
        .flat_map(simpler)
    {
        let mut other = plan.clone();
        other
            .rounds_mut()
            .into_iter()
            .for_each(|all| all.clone_from(&operations));
        all.push((words, other));
    }
    for (name, _, value) in plan.varied() {
        if let Some(value) = value.filter(|_| plan.runs_procedures()) {
            let words = match &*value.to_string() {
                "" => format!("without {name}"),
                value => format!("with {name}={value}"),
            };
            let mut other = plan.clone();
            all.extend(
                other
                    .choose([(name, value)].into())
                    .ok()
                    .map(|()| (words, other)),
            );
        }
    }
    if plan.load.abandon_percent > 0 {
        let mut other = plan.clone();
        other.load.abandon_percent = 0;
        all.push(("without abandoned writes".to_owned(), other));
    }
    for kind in Kind::ALL
        .iter()
        .filter(|kind| plan.has_fault(**kind) && !HARSH.contains(kind))
    {
        let mut other = plan.clone();
        while let Some(fewer) = (other.faults.iter())
            .position(|fault| fault.effect.kind() == *kind)
            .and_then(|at| without_fault(&other, at))
        {
            other = fewer;
        }
        (other.reach, other.load.large_kb) = (Vec::new(), 0);
        if other.faults.is_empty() {
            other.load.time = time.max(other.load.time);
        }
        all.push((format!("without the {}", kind.row().name), other));
    }
    all.retain(|(_, other)| other != plan && other.validate().is_ok());
    all
}

fn simpler(all: &Rounds) -> Vec<(String, Rounds)> {
    let mut simpler = vec![
        (
            "without faults during the steps".to_owned(),
            Rounds {
                under: vec![Condition::Nothing],
                ..all.clone()
            },
        ),
        (
            "with a kill in place of each power loss".to_owned(),
            Rounds {
                by: None,
                ..all.clone()
            },
        ),
    ];
    for at in 0..all.procedures.len() - 1 {
        let mut fewer = all.clone();
        let gone = serde_json::json!(fewer.procedures.remove(at));
        simpler.insert(
            0,
            (
                format!(
                    "without the procedure {}",
                    gone.as_str().unwrap_or_default()
                ),
                fewer,
            ),
        );
    }
    simpler
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::suites::standard::{Standard, system};

    #[test]
    fn rounds_are_repeated_without_each_setting_of_their_cluster() {
        let base = system("etcd".as_ref(), None).unwrap().unwrap();
        let set = Standard::of(&base, &["read", "write"], &["rounds-2".to_owned()]).unwrap();
        let all = of(&set.trials[0], Duration::ZERO);
        let (_, other) = all
            .iter()
            .find(|(words, _)| words == "with login=false")
            .unwrap();
        let options = other.system.described().unwrap().chosen();
        assert_eq!([&options["login"], &options["data-mb"]], ["false", "4"]);
    }
}
