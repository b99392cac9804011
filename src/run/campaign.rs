//! A list of trials, and the directory in which they are recorded.

use std::fs::File;
use std::path::{Path, PathBuf};

use super::budget::Budget;
use super::planner::Planner;
use super::runner::{Halt, RunnerError};
use crate::report::campaign::{CampaignVerdict, Part, RunList, directory_of, summarise};
use crate::report::verdict::{Recovery, RunVerdict, Status};
use crate::run::runner::Labs;
use crate::store::{self, PLAN, StoreError, VERDICT};
use crate::trial::Scenario;
use crate::trial::checklist::Checklist;

/// The directory that stands for a command's run until the run has one of its own. It is hidden, so no list of runs has it.
const ATTEMPT: &str = ".not-begun";

/// Points `latest` at a result which says that the run has not begun, and why.
///
/// Without the directory `runs` there is no older run to mistake for this one, and a refused command leaves nothing behind.
pub(crate) fn record_attempt(runs: &Path, why: &str) {
    if runs.is_dir() {
        store::point_latest(runs, ATTEMPT.as_ref());
        explain_attempt(runs, why);
    }
}

/// Replaces the reason that [`record_attempt`] gave, unless the run has begun since.
pub(crate) fn explain_attempt(runs: &Path, why: &str) {
    let target = runs.join(store::LATEST).read_link();
    if target.is_ok_and(|target| target == Path::new(ATTEMPT)) {
        let directory = runs.join(ATTEMPT);
        let verdict = summarise(&directory, Vec::new(), Some(why.to_owned()));
        // If this fails, the link leads to no result, which no command takes for a pass.
        drop(store::make(&directory).and_then(|()| verdict.write_to(&directory)));
    }
}

/// Where a campaign is recorded, and which part of it runs here.
#[derive(Clone, Copy)]
pub(crate) struct Destination<'a> {
    pub runs: &'a Path,
    pub into: Option<&'a Path>,
    pub part: Option<Part>,
}

impl Destination<'_> {
    /// Whether other machines record their parts in the same directory.
    pub(crate) fn is_shared(self) -> bool {
        self.into.is_some() && self.part.is_some()
    }

    /// Makes the directory, with the list of all parts' runs. One that is there must be of the same campaign.
    ///
    /// No other command can write the same runs while the returned files are open.
    pub(crate) fn open(
        self,
        name: &str,
        list: Option<RunList>,
    ) -> Result<(PathBuf, Vec<File>), RunnerError> {
        let directory = match self.into {
            Some(directory) => store::make(directory).map(|()| directory.to_owned())?,
            None => store::new_run(self.runs, name)?,
        };
        // Nothing resumes a single run in a new directory.
        let locks = match list.is_some() || self.into.is_some() {
            true => self.lock(&directory)?,
            false => Vec::new(),
        };
        if let Some(mut list) = list {
            list.continues(&directory).map_err(RunnerError::Other)?;
            list.parts = self.part.map_or(1, |part| part.of);
            list.part = self
                .part
                .filter(|_| !self.is_shared())
                .map(|part| part.number);
            list.write_to(&directory)?;
        }
        if let Some(Ok(target)) = self.into.map(std::path::absolute)
            && self.runs.is_dir()
        {
            store::point_latest(self.runs, &target);
        }
        Ok((directory, locks))
    }

    /// Parts share the lock of the directory, and each has a lock of its own.
    fn lock(self, directory: &Path) -> Result<Vec<File>, RunnerError> {
        let part = self
            .part
            .map(|part| (format!(".lock-{}", part.number), false));
        let all = [(".lock".to_owned(), self.is_shared())]
            .into_iter()
            .chain(part);
        all.map(|(name, is_shared)| {
            store::lock(&directory.join(name), is_shared)?.ok_or_else(|| {
                RunnerError::Other(format!(
                    "another schism is writing to {}; wait for it to end, or choose another directory with --into",
                    directory.display()
                ))
            })
        })
        .collect()
    }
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
    pub budget: &'a Budget,
}

impl<'a> Campaign<'a> {
    #[cfg(test)]
    pub(crate) fn of(plans: &'a [Scenario], directory: &'a Path, budget: &'a Budget) -> Self {
        Self {
            plans,
            directory,
            is_single: false,
            is_shared: false,
            reuses_cluster: false,
            budget,
        }
    }

    /// Records a campaign that has not begun, and why.
    pub(crate) fn record_not_begun(&self, why: Option<&str>) -> Result<(), StoreError> {
        let plan = &self.plans[0];
        let none = Recovery::default();
        let verdict = match why.map(str::to_owned) {
            None => RunVerdict::unfinished(plan, none),
            why => RunVerdict::unjudged(plan, Status::NotValid, why, none),
        };
        if !self.is_single {
            return self.record(&summarise(self.directory, Vec::new(), verdict.why));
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

    /// Runs the plans that have not ended already. `on_verdict` gets each verdict as it comes, with the number of runs that are
    /// planned by then, and says whether that failure ends the campaign.
    pub(crate) fn run(
        &self,
        runner: &mut impl Labs,
        mut on_verdict: impl FnMut(&Scenario, &RunVerdict, usize) -> bool,
    ) -> Result<CampaignVerdict, RunnerError> {
        let (mut planner, mut has_failed) = (Planner::resumed(self)?, false);
        while !has_failed
            && let Some(done) = runner.next(|cluster, now| planner.next(cluster, now))?
        {
            let plan = &done.job.plan;
            if plan.policy().is_of_set
                && (done.verdict.exit_code != 0 || done.verdict.has_symptoms())
            {
                runner.retire_cluster(&done);
            }
            if planner.learn(&done, runner.now(), runner.halt().is_none())? {
                has_failed = on_verdict(plan, &done.verdict, planner.runs());
                // After a signal, schism stays until such hosts are healed, and may be killed before.
                if !plan.uses_lab() && !self.is_single {
                    let runs = planner.verdicts.values().cloned().collect();
                    let why = Some("it has not ended".to_owned());
                    self.record(&summarise(self.directory, runs, why))?;
                }
            }
        }
        let omitted = planner.end(!has_failed && runner.halt().is_none())?;
        let (done, all) = (
            planner.verdicts.range(..self.plans.len()).count(),
            self.plans.len() - omitted.len(),
        );
        if !omitted.is_empty() {
            self.omit(&omitted)?;
        }
        let cause = match runner.halt() {
            Some(Halt::Unsafe) => ", since the attached system may not have recovered",
            Some(Halt::Interrupted) | None => "",
        };
        let why = (done < all && !has_failed)
            .then(|| format!("it ended after {done} of {all} runs{cause}"));
        let verdict = summarise(
            self.directory,
            planner.verdicts.into_values().collect(),
            why,
        );
        if !self.is_single {
            runner.abandon()?;
            self.record(&verdict)?;
        }
        Ok(verdict)
    }

    /// Takes the plans at these positions off the list of runs, so that they are named and not missed.
    fn omit(&self, omitted: &[usize]) -> Result<(), RunnerError> {
        let old = RunList::read(self.directory)
            .map_err(RunnerError::Other)?
            .unwrap_or_default();
        let kept = self
            .plans
            .iter()
            .enumerate()
            .filter(|(at, _)| !omitted.contains(at));
        let mut list = RunList::new(
            &Vec::from_iter(kept.map(|(_, plan)| plan.clone())),
            &old.command,
            old.digest,
        );
        let omitted = omitted.iter().map(|at| &self.plans[*at]);
        let mut checklist = Checklist::read(self.directory);
        omitted
            .clone()
            .for_each(|plan| checklist.run_out_of_time(plan));
        checklist.write_to(self.directory)?;
        // The list of a search in parts has only the first trial of each.
        if old.parts > 1 {
            return Ok(());
        }
        list.omitted = omitted.map(|plan| plan.short_name().to_owned()).collect();
        Ok(list.write_to(self.directory)?)
    }

    /// The trial of a run, which may have had a further seed.
    pub(crate) fn plan_of(&self, run: &RunVerdict) -> Option<Scenario> {
        let plan = self.plans.iter().find(|plan| plan.name == run.name)?;
        Some(plan.with_seed(run.seed))
    }

    /// The directory of a run; a single run lives in the campaign's.
    pub(crate) fn place_of(&self, plan: &Scenario) -> PathBuf {
        match self.is_single {
            true => self.directory.to_owned(),
            false => self.directory.join(directory_of(&plan.name, plan.seed)),
        }
    }
}
