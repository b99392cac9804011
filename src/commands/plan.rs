//! `schism plan`: what a trial would do, and when; nothing is done.

use std::time::Duration;

use clap::Args;

use super::image::ImagesArgs;
use super::trials::TrialArgs;
use super::{Console, Refused};
use crate::nemesis::fault::Fault;
use crate::nemesis::timetable::Step;
use crate::trial::Scenario;

/// Flags of `schism plan`.
#[derive(Debug, Args)]
pub(crate) struct PlanArgs {
    #[command(flatten)]
    trials: TrialArgs,
    /// Print each trial as a self-contained file, which you can edit and run.
    #[arg(long)]
    toml: bool,
}

/// A table for each trial.
pub(crate) fn run(args: &PlanArgs, console: &Console) -> Result<String, Refused> {
    let mut tables = Vec::new();
    let (all, checklist) =
        args.trials
            .all(&ImagesArgs::default(), &mut |_| Ok(()), false, console)?;
    let plans = all
        .iter()
        .flat_map(|(_, trials)| trials)
        .filter(|_| !args.toml);
    let risks = super::drill::forecasts(plans.map(|plan| (plan, None)), console);
    for (_, trials) in all {
        trials
            .iter()
            .try_for_each(Scenario::is_bounded)
            .map_err(Refused::usage)?;
        tables.extend(trials.into_iter().map(|mut plan| {
            if args.toml {
                if plan.policy().is_of_set {
                    // A copy is the user's own trial.
                    plan.purpose = Default::default();
                }
                plan.to_toml()
            } else {
                planned(&plan, console)
            }
        }));
    }
    let needed = checklist.unchecked().filter(|_| !args.toml);
    tables.extend(needed.map(|names| console.folded(&format!("A pass needs: {names}."))));
    tables.extend(risks);
    Ok(tables.join("\n\n"))
}

fn planned(plan: &Scenario, console: &Console) -> String {
    let load = &plan.load;
    let begins = format!(
        "{} with {} clients",
        Vec::from_iter(load.workloads().cloned()).join(", "),
        load.clients
    );
    let mut rows = vec![row("0s", "load", &begins)];
    let faults = &plan.faults;
    for (at, step, occurrence) in plan.steps() {
        let fault = &faults[occurrence.entry];
        let how = if step == Step::Start {
            how(fault)
        } else {
            String::new()
        };
        rows.push(row(&time(at), fault.name_of(step), &how));
    }
    for fault in faults.iter().filter(|fault| fault.trigger().is_some()) {
        rows.push(row(
            &format!("from {}", time(fault.at)),
            fault.kind(),
            &how(fault),
        ));
    }
    let end = format!(
        "{}{:?}",
        if plan.ends_after_faults() { "by " } else { "" },
        load.time
    );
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

fn time(at: Duration) -> String {
    if at.is_zero() {
        "0s".to_owned()
    } else {
        format!("{at:?}")
    }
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
    parts.extend(fault.reaction.heal_when.as_ref().map(
        |trigger| match fault.reaction.heal_delay {
            Some(delay) => format!("or until {delay:?} after {trigger}"),
            None => format!("or until {trigger}"),
        },
    ));
    if let Some(trigger) = fault.trigger() {
        let delay = fault.reaction.delay.map(|delay| format!("{delay:?} "));
        parts.push(format!("{}after {trigger}", delay.unwrap_or_default()));
        parts.extend(fault.every.map(|every| format!("at most every {every:?}")));
    }
    parts.join(", ")
}
