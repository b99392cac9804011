//! `schism plan`: what a trial would do, and when; nothing is done.

use std::path::PathBuf;

use checkers::history::Value;
use clap::Args;

use super::{Console, Refused};
use crate::nemesis::schedule::{Moment, lasts};
use crate::trial::{Plan, family};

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
        let trials = family::load(file).map_err(|error| Refused::usage(error.to_string()))?;
        tables.extend(trials.iter().map(|trial| planned(&trial.plan, console)));
    }
    Ok(tables.join("\n\n"))
}

fn planned(plan: &Plan, console: &Console) -> String {
    let load = &plan.load;
    let begins = format!("{} with {} clients", load.workload, load.clients);
    let mut rows = vec![row("0s", "load", &begins)];
    rows.extend(plan.moments().iter().map(moment));
    let end = format!("{:?}", load.time);
    rows.push(row(&end, "heal", "all that is still broken"));
    let then = format!("nodes get {:?} to become equal", load.recovery);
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

fn moment(moment: &Moment) -> Vec<String> {
    let how = match &moment.order.value {
        Value::Map(how) => {
            let target = how.get("target").map(names);
            let lasts = Some(format!("for {:?}", lasts(&moment.order)));
            let others = how
                .iter()
                .filter(|(name, _)| !["target", "for-ms"].contains(&&***name));
            let others = others.map(|(name, value)| format!("{name} {value}"));
            let parts = target.into_iter().chain(lasts).chain(others);
            parts.collect::<Vec<_>>().join(", ")
        }
        _ => String::new(),
    };
    row(&format!("{:?}", moment.at), moment.order.f.as_str(), &how)
}

/// A target: its word, the names of nodes, or those of zones.
fn names(target: &Value) -> String {
    let Value::List(all) = target else {
        return target.as_str().unwrap_or_default().to_owned();
    };
    let are_zones = all.iter().any(|one| one.as_list().is_some());
    let all: Vec<String> = all.iter().map(names).collect();
    all.join(if are_zones { " or " } else { " " })
}
