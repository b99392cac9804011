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

/// Returns a copy of each template for each role or process that it can aim at.
pub(super) fn files(base: &Scenario) -> Vec<Scenario> {
    let mut all = Vec::new();
    for file in built_in("standard/parts/").into_iter().map(|one| one.plan) {
        aim(&file, base, &mut |name, change| {
            let mut trial = Scenario {
                name,
                ..file.clone()
            };
            trial.faults.iter_mut().for_each(change);
            all.push(trial);
        });
    }
    all
}

/// Takes the name of a trial, and the change that aims each of its faults.
type Add<'a> = dyn FnMut(String, &dyn Fn(&mut Fault)) + 'a;

fn aim(file: &Scenario, base: &Scenario, add: &mut Add<'_>) {
    let Some(system) = base.system.described() else {
        return;
    };
    let roles = system.roles().into_iter().filter(|one| !one.is_bystander());
    let (data, others): (Vec<_>, Vec<_>) = roles.partition(|role| role.name == system.data_role());
    match file.reach.first() {
        None => {
            for role in system.workers().filter(|_| system.has_late_effects()) {
                add(format!("{}-{}", role.name, file.name), &|fault| {
                    fault.role = Some(role.name.clone())
                });
            }
        }
        Some(Situation::CutFromRole) => {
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
        Some(Situation::RoleDown) if file.faults[0].target == Some(Target::Leader) => {
            let has_quorum = |name| base.layout().role(name).is_some_and(|all| all.len() >= 3);
            for role in others.iter().filter(|role| has_quorum(&role.name)) {
                add(format!("{}-{}", role.name, file.name), &|fault| {
                    fault.role = Some(role.name.clone());
                    for process in role.process_names() {
                        fault.effect.default_to(&process);
                    }
                    if role.steps.leads.is_none() {
                        fault.target = Some(Target::InTurn);
                    }
                });
            }
        }
        Some(Situation::RoleDown) => {
            for role in &others {
                for process in role.process_names() {
                    add(format!("{process}-{}", file.name), &|fault| {
                        fault.role = Some(role.name.clone());
                        fault.effect.default_to(&process);
                    });
                }
            }
        }
        Some(_) => {
            let services = base.services().all;
            let has_several = services.iter().filter(|one| one.node == 0).count() > 1;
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

/// In the other trials a node fails as a whole, whatever processes it has.
pub(super) fn hit_whole_nodes(trial: &mut Scenario) {
    if trial.services().all.len() > trial.node_count() {
        trial
            .faults
            .iter_mut()
            .for_each(|fault| fault.effect.default_to(ALL));
    }
}
