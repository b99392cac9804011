//! `schism heal`: removes what faults left on hosts.

use std::path::PathBuf;

use clap::Args;

use super::Refused;
use crate::hosts::inventory::Host;
use crate::hosts::remote::on_all;
use crate::hosts::{connect, heal, inventory, lab};
use crate::store;
use crate::systems::described::Tenure;
use crate::trial::Scenario;

/// Flags of `schism heal`.
#[derive(Debug, Args)]
pub(crate) struct HealArgs {
    /// Trial files or directories of runs: their hosts are healed.
    #[arg(value_name = "TRIAL|RUN", conflicts_with = "inventory")]
    pub trials: Vec<PathBuf>,
    /// The hosts; those of the running lab if nothing is named.
    #[arg(long)]
    pub inventory: Option<PathBuf>,
}

/// The hosts that trials name, each once, and the trials that deploy a system file.
fn of_trials(trials: &[PathBuf]) -> Result<(Vec<Host>, Vec<Scenario>), Refused> {
    let (mut hosts, mut deployed) = (Vec::new(), Vec::new());
    for trial in trials {
        let file = if trial.is_dir() {
            trial.join(store::PLAN)
        } else {
            trial.clone()
        };
        let plan = Scenario::load(&file).map_err(|error| Refused::usage(error.to_string()))?;
        if plan.uses_lab() {
            let place = trial.display();
            return Err(Refused::usage(format!(
                "{place} runs on hosts of a lab, which end with it: there is nothing to heal"
            )));
        }
        deployed.extend(plan.system.is(|system| system.deploy).then(|| plan.clone()));
        for host in plan.hosts(&[]) {
            if !hosts.contains(&host) {
                hosts.push(host);
            }
        }
    }
    Ok((hosts, deployed))
}

/// Heals all hosts, and says how many.
pub(crate) fn run(args: &HealArgs) -> Result<String, Refused> {
    let (named, deployed) = of_trials(&args.trials)?;
    let hosts = match &args.inventory {
        None if !args.trials.is_empty() => named,
        Some(file) => inventory::load(file)
            .map_err(|error| Refused::usage(format!("{}: {error}", file.display())))?,
        None => lab::command::running_hosts().map_err(|error| {
            Refused::usage(format!(
                "failed to {error}; or name the hosts with --inventory"
            ))
        })?,
    };
    let nodes = connect::nodes(&hosts).map_err(Refused::usage)?;
    let runtime = tokio::runtime::Runtime::new()
        .map_err(|error| Refused::failed(format!("start the runtime: {error}")))?;
    runtime
        .block_on(heal::heal(&nodes))
        .map_err(Refused::not_valid)?;
    for plan in deployed {
        let nodes = connect::nodes(&plan.hosts(&[])).map_err(Refused::usage)?;
        let wiped = runtime.block_on(async {
            let db = plan
                .build(&nodes, "".as_ref(), Tenure::Whole, Default::default())?
                .db;
            on_all(&nodes, |node| db.wipe(node)).await
        });
        wiped.map_err(|error| Refused::not_valid(format!("failed to {error}")))?;
    }
    Ok(format!(
        "{} healed",
        crate::report::words::many(hosts.len(), "host")
    ))
}
