//! `schism plan`: what a trial would do, and when; nothing is done.

use std::path::PathBuf;

use clap::Args;

use super::{Console, Refused};
use crate::nemesis::fault::Fault;
use crate::nemesis::timetable::Step;
use crate::trial::{Scenario, catalog};

/// Flags of `schism plan`.
#[derive(Debug, Args)]
pub(crate) struct PlanArgs {
    /// Trial files, or names from `schism list trials`.
    #[arg(required = true)]
    pub trials: Vec<PathBuf>,
}

/// A table for each trial.
pub(crate) fn run(args: &PlanArgs, console: &Console) -> Result<String, Refused> {
    let mut tables = Vec::new();
    for file in &args.trials {
        let trials = catalog::load(file).map_err(|error| Refused::usage(error.to_string()))?;
        tables.extend(trials.iter().map(|trial| planned(&trial.plan, console)));
    }
    Ok(tables.join("\n\n"))
}

fn planned(plan: &Scenario, console: &Console) -> String {
    let load = &plan.load;
    let begins = format!("{} with {} clients", load.workload, load.clients);
    let mut rows = vec![row("0s", "load", &begins)];
    let faults = &plan.faults;
    for (at, step, occurrence) in plan.steps() {
        let fault = &faults[occurrence.entry];
        let how = if step == Step::Start {
            how(fault)
        } else {
            String::new()
        };
        rows.push(row(&format!("{at:?}"), fault.name_of(step), &how));
    }
    for fault in faults.iter().filter(|fault| fault.trigger().is_some()) {
        rows.push(row(
            &format!("from {:?}", fault.at),
            fault.kind(),
            &how(fault),
        ));
    }
    let end = format!("{:?}", load.time);
    rows.push(row(&end, "heal", "all that is still broken"));
    let then = format!("nodes get {:?} to become equal", load.recovery());
    rows.push(row(&end, "final reads", &then));
    format!(
        "{}, seed {}\n\n{}",
        plan.name,
        plan.seed,
        console.table(&["at", "what", "whom, and how"], &rows)
    )
}

fn row(at: &str, what: &str, how: &str) -> Vec<String> {
    [at, what, how].map(str::to_owned).to_vec()
}

fn how(fault: &Fault) -> String {
    let mut parts = vec![fault.whom()];
    parts.extend((!fault.effect.is_instant()).then(|| format!("for {:?}", fault.lasts)));
    parts.extend(
        fault
            .effect
            .parameters()
            .iter()
            .map(|(name, value)| format!("{name} {value}")),
    );
    if let Some(trigger) = fault.trigger() {
        let delay = fault.reaction.delay.map(|delay| format!("{delay:?} "));
        parts.push(format!("{}after {trigger}", delay.unwrap_or_default()));
        parts.extend(fault.every.map(|every| format!("at most every {every:?}")));
    }
    parts.join(", ")
}
