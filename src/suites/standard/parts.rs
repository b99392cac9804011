//! The standard trials of a system with several roles or processes: each file of `trials/standard/parts` is aimed at
//! each of them.

use std::time::Duration;

use crate::nemesis::fault::Fault;
use crate::nemesis::target::Target;
use crate::systems::description::process::ALL;
use crate::trial::Scenario;
use crate::trial::catalog::built_in;
use crate::trial::situation::Situation;

/// The duration of a fault after which no failover is to be expected.
const BRIEF: Duration = Duration::from_secs(4);

pub(super) fn brief(fault: &mut Fault) {
    (
        fault.reaction.heal_when,
        fault.reaction.heal_delay,
        fault.lasts,
    ) = (None, None, BRIEF);
}

/// The files, each with its aim and a name that says it.
pub(super) fn files(base: &Scenario) -> Vec<Scenario> {
    let Some(system) = base.system.described() else {
        return Vec::new();
    };
    let (data, others): (Vec<_>, Vec<_>) = system
        .roles()
        .into_iter()
        .filter(|role| !role.is_bystander())
        .partition(|role| role.name == system.data_role());
    let mut all = Vec::new();
    for file in built_in("standard/parts/")
        .into_iter()
        .map(|trial| trial.plan)
    {
        let mut add = |name: String, aim: &dyn Fn(&mut Fault)| {
            let mut trial = Scenario {
                name,
                ..file.clone()
            };
            for fault in &mut trial.faults {
                aim(fault);
            }
            all.push(trial);
        };
        let Some(situation) = file.reach.first() else {
            for role in system.workers().filter(|_| system.has_late_effects()) {
                add(format!("{}-{}", role.name, file.name), &|fault| {
                    fault.role = Some(role.name.clone())
                });
            }
            continue;
        };
        match situation {
            Situation::CutFromRole => {
                for role in &others {
                    add(format!("{}-from-{}", file.name, role.name), &|fault| {
                        fault.effect.set_senders(vec![role.name.as_str().into()]);
                        if Some(&role.name) == system.client.through.as_ref()
                            || system.has_late_effects() && role.port == 0
                        {
                            brief(fault);
                        }
                    });
                }
            }
            Situation::RoleDown if file.faults[0].target == Some(Target::Leader) => {
                let layout = base.layout();
                for role in others.iter().filter(|role| {
                    layout
                        .role(&role.name)
                        .is_some_and(|nodes| nodes.len() >= 3)
                }) {
                    add(format!("{}-{}", role.name, file.name), &|fault| {
                        fault.role = Some(role.name.clone());
                        role.process_names()
                            .iter()
                            .for_each(|process| fault.effect.default_to(process));
                        if role.steps.leads.is_none() {
                            fault.target = Some(Target::InTurn);
                        }
                    });
                }
            }
            Situation::RoleDown => {
                for (role, process) in others.iter().flat_map(|role| {
                    role.process_names()
                        .into_iter()
                        .map(move |name| (role, name))
                }) {
                    add(format!("{process}-{}", file.name), &|fault| {
                        fault.role = Some(role.name.clone());
                        fault.effect.default_to(&process);
                    });
                }
            }
            _ => {
                let has_several = base
                    .services()
                    .all
                    .iter()
                    .filter(|service| service.node == 0)
                    .count()
                    > 1;
                for process in data[0].processes.iter().filter(|_| has_several) {
                    add(format!("{}-{}", process.name, file.name), &|fault| {
                        fault.effect.default_to(&process.name);
                        if process.may_restart {
                            brief(fault);
                        }
                    });
                }
            }
        }
    }
    all
}

/// In the other trials a node fails as a whole, whatever processes it has.
pub(super) fn hit_whole_nodes(trial: &mut Scenario) {
    if trial.services().all.len() > trial.node_count() {
        trial
            .faults
            .iter_mut()
            .for_each(|fault| fault.effect.default_to(ALL));
    }
}
