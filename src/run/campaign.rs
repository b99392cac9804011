//! Several runs, one after the other on the same hosts.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use crate::hosts::inventory::Host;
use crate::hosts::{Node, connect};
use crate::report::campaign::{CampaignVerdict, Earlier, directory_of, earlier, summarise};
use crate::report::verdict::{Recovery, RunVerdict, Status};
use crate::run::episodes::Episodes;
use crate::run::{self, RunContext, pace};
use crate::store::{self, PLAN, StoreError, VERDICT};
use crate::trial::Scenario;

/// Why a campaign stopped.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CampaignError {
    /// The directory could not be written.
    #[error("failed to {0}")]
    Store(#[from] StoreError),
    /// A host is given wrongly.
    #[error("{0}")]
    Hosts(String),
    /// The directory of a run has something else.
    #[error("{} has no run of this trial as it is now: choose another directory with --into", .0.display())]
    Taken(PathBuf),
}

/// The plans of a campaign and where they are recorded.
///
/// The directory has a verdict from the beginning: that the campaign has not ended. So an earlier
/// run is never taken for this one, however the program ends.
pub(crate) struct Campaign<'a> {
    /// The plans, in order.
    pub plans: &'a [Scenario],
    /// The campaign's directory.
    pub directory: &'a Path,
    /// Whether it is one run, which lives in the directory itself.
    pub is_single: bool,
    /// Whether other machines record their parts in the same directory. `schism merge` writes the
    /// verdict then.
    pub is_shared: bool,
    /// Whether runs of one deployed system follow each other on one cluster.
    pub reuses_cluster: bool,
}

impl Campaign<'_> {
    /// Records a campaign that has not begun, and why.
    pub(crate) fn record_not_begun(&self, why: Option<&str>) -> Result<(), StoreError> {
        let plan = &self.plans[0];
        let none = Recovery::default();
        let verdict = match why.map(str::to_owned) {
            None => RunVerdict::unfinished(plan, none),
            why => RunVerdict::unjudged(plan, Status::NotValid, why, none),
        };
        if !self.is_single {
            return self.record(&summarise(Vec::new(), verdict.why));
        }
        store::write_file(&self.directory.join(PLAN), plan.to_toml().as_bytes())?;
        store::write_json(&self.directory.join(VERDICT), &verdict)
    }

    /// Records the verdict, unless it is about a part of what is in the directory.
    pub(crate) fn record(&self, verdict: &CampaignVerdict) -> Result<(), StoreError> {
        if self.is_shared {
            return Ok(());
        }
        verdict.write_to(self.directory)
    }

    /// Carries out the plans in order, but for those that have ended already; `on_verdict` gets the
    /// verdict of each run as it ends. Ends early when the user interrupts it.
    pub(crate) async fn run(
        &self,
        lab_hosts: &[Host],
        context: &RunContext,
        mut on_verdict: impl FnMut(&RunVerdict),
    ) -> Result<CampaignVerdict, CampaignError> {
        let (mut runs, mut episodes, mut is_stopped) = (Vec::new(), None::<Episodes>, false);
        for plan in self.plans {
            let place = match self.place_of(plan)? {
                Place::Free(place) => place,
                Place::Finished(verdict) => {
                    runs.push(verdict.row());
                    continue;
                }
            };
            if context.stop.load(Ordering::Relaxed) {
                break;
            }
            let nodes = connect::nodes(&plan.hosts(lab_hosts)).map_err(CampaignError::Hosts)?;
            drop(episodes.take_if(|episodes| !episodes.can_run(plan)));
            let verdict = match self.reuses_cluster && Episodes::suit(plan) {
                false => patiently(pace::adapted(plan, &runs), nodes, &place, context).await?,
                true => {
                    let episodes =
                        episodes.get_or_insert_with(|| Episodes::new(nodes, context.clone()));
                    let verdict = episodes.run(plan, &place)?;
                    crate::report::html::write_or_warn(&place);
                    verdict
                }
            };
            on_verdict(&verdict);
            // The other trials of a set would fail to start in the same way.
            let is_last = !plan.reach.is_empty()
                && (verdict.status == Status::NotValid && verdict.operations() == 0
                    || plan.load.stop_on_first
                        && verdict.exit_code == Status::Violated.exit_code());
            runs.push(if self.is_single {
                verdict
            } else {
                verdict.row()
            });
            if is_last {
                is_stopped = runs.last().is_some_and(RunVerdict::refutes);
                break;
            }
        }
        let (done, all) = (runs.len(), self.plans.len());
        let why =
            (done < all && !is_stopped).then(|| format!("it ended after {done} of {all} runs"));
        let verdict = summarise(runs, why);
        if !self.is_single {
            self.record(&verdict)?;
        }
        Ok(verdict)
    }

    /// The directory of a run; a single run lives in the campaign's. What a run left there that was
    /// ended early is removed.
    fn place_of(&self, plan: &Scenario) -> Result<Place, CampaignError> {
        if self.is_single {
            return Ok(Place::Free(self.directory.to_owned()));
        }
        let place = self.directory.join(directory_of(&plan.name, plan.seed));
        match earlier(self.directory, plan) {
            Earlier::Finished(verdict) => return Ok(Place::Finished(verdict)),
            Earlier::Other => return Err(CampaignError::Taken(place)),
            Earlier::Unfinished => {}
        }
        if place.exists() {
            let removed = std::fs::remove_dir_all(&place);
            removed.map_err(|source| StoreError::Io {
                doing: "remove",
                path: place.clone(),
                source,
            })?;
        }
        store::make(&place)?;
        Ok(Place::Free(place))
    }
}

/// Runs a trial, and again with more time while it misses a situation that it must reach.
async fn patiently(
    mut plan: Scenario,
    nodes: Vec<Node>,
    place: &Path,
    context: &RunContext,
) -> Result<RunVerdict, StoreError> {
    for attempt in 1..=pace::REPEATS {
        let verdict = run::run(&plan, nodes.clone(), place, context).await?;
        let Some((longer, wrong)) = pace::again(&plan, &verdict) else {
            return Ok(verdict);
        };
        tracing::warn!("{} {wrong}, and is repeated with more time", plan.name);
        set_aside(place, attempt).map_err(|source| StoreError::Io {
            doing: "set aside",
            path: place.to_owned(),
            source,
        })?;
        plan = longer;
    }
    run::run(&plan, nodes, place, context).await
}

/// Moves the files of a run into `attempts/N` of its directory.
fn set_aside(place: &Path, attempt: u32) -> std::io::Result<()> {
    let aside = place.join("attempts").join(attempt.to_string());
    std::fs::create_dir_all(&aside)?;
    for entry in std::fs::read_dir(place)? {
        let name = entry?.file_name();
        if name != "attempts" {
            std::fs::rename(place.join(&name), aside.join(&name))?;
        }
    }
    Ok(())
}

/// Where a run is recorded.
enum Place {
    /// In this directory, which is empty.
    Free(PathBuf),
    /// It is recorded already.
    Finished(Box<RunVerdict>),
}
