//! `schism heal`: removes what faults left on hosts.

use std::path::PathBuf;

use clap::Args;

use super::{Console, Refused};
use crate::consent::Consent;
use crate::hosts::docker::{self, compose};
use crate::hosts::footprint::Run;
use crate::hosts::inventory::{Host, Via};
use crate::hosts::{connect, heal, inventory, lab};
use crate::report::distinct;
use crate::store;
use crate::trial::Scenario;

/// Flags of `schism heal`.
#[derive(Debug, Args)]
pub(crate) struct HealArgs {
    /// The trial files, Compose files or runs whose hosts are to be healed.
    #[arg(value_name = "TRIAL|RUN", conflicts_with = "inventory")]
    pub trials: Vec<PathBuf>,
    /// The hosts. If nothing is named: those of the running lab, and the Compose projects of runs that were killed.
    #[arg(long)]
    pub inventory: Option<PathBuf>,
}

/// The hosts that trials name, each once, and the trials that deploy a system file. A Compose project of schism has
/// no hosts to heal.
fn of_trials(trials: &[PathBuf], consent: Consent) -> Result<(Vec<Host>, Vec<Scenario>), Refused> {
    let (mut hosts, mut deployed) = (Vec::new(), Vec::new());
    for trial in trials.iter().flat_map(|trial| {
        Some(super::runs_in(trial))
            .filter(|runs| !runs.is_empty())
            .unwrap_or(vec![trial.clone()])
    }) {
        if compose::is_file(&trial) {
            continue;
        }
        let file = if trial.is_dir() {
            trial.join(store::PLAN)
        } else {
            trial.clone()
        };
        let plan = Scenario::open(&file, consent)?;
        if plan.uses_lab() && plan.project().is_none() {
            let place = trial.display();
            return Err(Refused::usage(format!(
                "{place} runs on hosts of a lab, which end with it: there is nothing to heal"
            )));
        }
        if plan.project().is_some() {
            continue;
        }
        deployed.extend(plan.system.is(|system| system.deploy).then(|| plan.clone()));
        hosts.append(&mut plan.hosts(&[]));
    }
    Ok((distinct(hosts), deployed))
}

fn leftovers(removed: usize) -> String {
    match removed {
        0 => "the engine has nothing of a run that was killed".to_owned(),
        _ => format!("{} removed", crate::report::words::many(removed, "project")),
    }
}

/// Heals all hosts, and says how many.
pub(crate) fn run(args: &HealArgs, console: &Console) -> Result<String, Refused> {
    let consent = console.consent()?;
    let (named, deployed) = of_trials(&args.trials, consent)?;
    let hosts = match &args.inventory {
        None if !args.trials.is_empty() => named,
        Some(file) => inventory::load(file, consent)
            .map_err(|error| Refused::usage(format!("{}: {}", file.display(), error.in_file())))?,
        None => match lab::command::running_hosts(consent) {
            Ok(hosts) => hosts,
            Err(error) => {
                let removed = docker::heal::remove_abandoned()
                    .ok()
                    .filter(|removed| *removed > 0);
                return removed.map(leftovers).ok_or_else(|| {
                    Refused::usage(format!(
                        "failed to {error}; or name the hosts with --inventory"
                    ))
                });
            }
        },
    };
    if hosts.is_empty() || hosts.iter().any(|host| host.via == Via::Docker) {
        let removed = docker::heal::remove_abandoned().map_err(Refused::not_valid)?;
        if hosts.is_empty() {
            return Ok(leftovers(removed));
        }
    }
    let nodes = connect::nodes(&hosts, consent).map_err(Refused::usage)?;
    let runtime = tokio::runtime::Runtime::new()
        .map_err(|error| Refused::failed(format!("start the runtime: {error}")))?;
    runtime
        .block_on(heal::heal(&nodes))
        .map_err(Refused::not_valid)?;
    for plan in deployed {
        let nodes = connect::nodes(&plan.hosts(&[]), consent).map_err(Refused::usage)?;
        let wiped = runtime.block_on(async {
            let db = plan.system_on(&nodes, "".as_ref())?.db;
            // Only a run may wipe, since it first checks whose data that is.
            let run = Run::new("heal");
            run.occupy(&nodes, &*db).await?;
            run.leave(&nodes).await
        });
        wiped.map_err(|error| Refused::not_valid(format!("failed to {error}")))?;
    }
    Ok(format!(
        "{} healed",
        crate::report::words::many(hosts.len(), "host")
    ))
}
