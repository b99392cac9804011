//! `schism clean`: deletes the keys that a run left on a system of the user's own.

use std::path::{Path, PathBuf};

use clap::Args;

use super::image::{self, ImagesArgs};
use super::repeat::has_left_data;
use super::{Console, Refused};
use crate::consent::Consent;
use crate::hosts::connect;
use crate::store::PLAN;
use crate::systems::clients::left::ELSEWHERE;
use crate::systems::described;
use crate::trial::Scenario;

/// Flags of `schism clean`.
#[derive(Debug, Args)]
pub(crate) struct CleanArgs {
    /// The directory of the run.
    #[arg(default_value = "runs/latest")]
    run: PathBuf,
    /// Remove the data even if a server could still replicate changes to it, which would then stop that replication.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    images: ImagesArgs,
}

/// Deletes the keys that `left.txt` names, and runs the step `finish` if the run did not.
pub(crate) fn run(args: &CleanArgs, console: &Console) -> Result<String, Refused> {
    let consent = console.consent()?;
    // The runs of a campaign are in its directory.
    let inner = std::fs::read_dir(&args.run)
        .map_err(|error| Refused::usage(format!("cannot read {}: {error}", args.run.display())))?;
    let mut runs: Vec<PathBuf> = inner
        .flatten()
        .map(|entry| entry.path())
        .filter(|run| !run.is_symlink())
        .chain([args.run.clone()])
        .collect();
    runs.retain(|run| has_left_data(run));
    if runs.is_empty() {
        return Ok(format!("{} has left no keys anywhere", args.run.display()));
    }
    let keys: usize = runs
        .iter()
        .map(|run| clean(run, args, consent))
        .sum::<Result<_, _>>()?;
    let elsewhere = runs
        .iter()
        .flat_map(|run| std::fs::read_to_string(run.join(ELSEWHERE)));
    let elsewhere = String::from_iter(elsewhere.map(|sentence| format!("\n{sentence}")));
    Ok(format!(
        "its data is removed; deleted keys: {keys}{elsewhere}"
    ))
}

fn clean(run: &Path, args: &CleanArgs, consent: Consent) -> Result<usize, Refused> {
    let mut plan = Scenario::open(&run.join(PLAN), consent)?;
    image::equip_clients(
        std::slice::from_mut(&mut plan),
        &args.images,
        consent,
        |_| {},
    )?;
    let nodes = connect::nodes(&plan.hosts(&[]), consent).map_err(Refused::not_valid)?;
    let system = plan
        .system
        .described()
        .ok_or_else(|| Refused::usage("the reference nodes leave no keys"))?;
    let runtime = tokio::runtime::Runtime::new().map_err(Refused::failed)?;
    runtime
        .block_on(described::clean(system, &nodes, run, args.force))
        .map_err(Refused::failed)
}
