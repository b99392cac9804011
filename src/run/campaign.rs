//! A list of trials, and the directory in which they are recorded.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::budget::{self, Budget};
use super::episodes::{Tenancy, can_share_cluster};
use super::pace;
use super::reuse::{self, SlowSystems};
use super::runner::{Cluster, Done, Halt, Job, Runner, RunnerError, set_aside};
use crate::nemesis::effects::Effect;
use crate::report::campaign::{
    AnyVerdict, CampaignVerdict, Earlier, Part, RunList, directory_of, earlier, read, summarise,
};
use crate::report::verdict::{Recovery, RunVerdict, Status};
use crate::store::{self, PLAN, StoreError, VERDICT};
use crate::trial::Scenario;
use crate::trial::checklist::Checklist;
use crate::trial::situation::Situations;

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
    pub(crate) fn open(self, name: &str, list: Option<RunList>) -> Result<PathBuf, RunnerError> {
        let directory = match self.into {
            Some(directory) => store::make(directory).map(|()| directory.to_owned())?,
            None => store::new_run(self.runs, name)?,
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
        Ok(directory)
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

    /// Runs the plans that have not ended already. `on_verdict` gets each verdict as it comes, and says whether that failure
    /// ends the campaign.
    pub(crate) fn run(
        &self,
        runner: &mut Runner<'_>,
        mut on_verdict: impl FnMut(&Scenario, &RunVerdict) -> bool,
    ) -> Result<CampaignVerdict, RunnerError> {
        let (mut list, mut has_failed) = (List::resumed(self)?, false);
        while let Some(done) = runner.next(|cluster| list.next(cluster))? {
            list.slow
                .learn(&done.job.plan, done.took.saturating_sub(done.tested));
            if done.job.plan.policy().is_of_set
                && (done.verdict.exit_code != 0 || done.verdict.has_symptoms())
            {
                runner.retire_cluster(&done);
            }
            if let Some(job) = runner.halt().map_or_else(|| list.again(&done), |_| None) {
                runner.repeat(job)?;
                continue;
            }
            let Done { job, verdict, .. } = done;
            let (at, _) = list.begun.remove(&job.directory).expect("it was supplied");
            has_failed = on_verdict(&self.plans[at], &verdict);
            list.ended(at, verdict);
            if has_failed {
                break;
            }
        }
        let (done, all) = (list.verdicts.len(), self.plans.len() - list.omitted.len());
        if !list.omitted.is_empty() {
            self.omit(&list.omitted, runner.width(&self.plans[0]))?;
        }
        let cause = match runner.halt() {
            Some(Halt::Unsafe) => ", since the attached system may not have recovered",
            Some(Halt::Interrupted) | None => "",
        };
        let why = (done < all && !has_failed)
            .then(|| format!("it ended after {done} of {all} runs{cause}"));
        let verdict = summarise(self.directory, list.verdicts.into_values().collect(), why);
        if !self.is_single {
            runner.abandon()?;
            self.record(&verdict)?;
        }
        Ok(verdict)
    }

    /// Takes the plans at these positions off the list of runs, so that they are named and not missed.
    fn omit(&self, omitted: &[usize], labs: usize) -> Result<(), RunnerError> {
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
            .for_each(|plan| checklist.leave_out(plan, "--time"));
        checklist.write_to(self.directory)?;
        list.omitted_s = self.budget.total(omitted.clone(), labs).as_secs();
        list.omitted = omitted.map(|plan| plan.short_name().to_owned()).collect();
        list.omitted.dedup();
        Ok(list.write_to(self.directory)?)
    }

    /// The directory of a run; a single run lives in the campaign's.
    pub(crate) fn place_of(&self, plan: &Scenario) -> PathBuf {
        match self.is_single {
            true => self.directory.to_owned(),
            false => self.directory.join(directory_of(&plan.name, plan.seed)),
        }
    }
}

/// How far a campaign has come. Plans are known by their position.
struct List<'a> {
    campaign: &'a Campaign<'a>,
    open: VecDeque<usize>,
    /// By directory, each with how often it has been repeated.
    begun: BTreeMap<PathBuf, (usize, u32)>,
    verdicts: BTreeMap<usize, RunVerdict>,
    slow: SlowSystems,
    since: Instant,
    /// Those for which the budget had no time.
    omitted: Vec<usize>,
}

impl<'a> List<'a> {
    fn resumed(campaign: &'a Campaign<'a>) -> Result<Self, RunnerError> {
        let mut list = Self {
            campaign,
            open: VecDeque::new(),
            begun: BTreeMap::new(),
            verdicts: BTreeMap::new(),
            slow: SlowSystems::default(),
            since: Instant::now(),
            omitted: Vec::new(),
        };
        for (at, plan) in campaign.plans.iter().enumerate() {
            if let Some(pace) = campaign.budget.pace(plan) {
                list.slow.learn(plan, pace.start);
            }
            match earlier(campaign.directory, plan) {
                Earlier::Unfinished => list.open.push_back(at),
                Earlier::Finished(verdict) => drop(list.verdicts.insert(at, verdict.row())),
                Earlier::Other => {
                    return Err(RunnerError::Other(format!(
                        "{} has no run of this trial as it is now: choose another directory with --into",
                        campaign.place_of(plan).display()
                    )));
                }
            }
        }
        list.open
            .make_contiguous()
            .sort_by_key(|at| budget::rank(&campaign.plans[*at]));
        Ok(list)
    }

    fn time_left(&self) -> Option<Duration> {
        Some(
            self.campaign
                .budget
                .time?
                .saturating_sub(self.since.elapsed()),
        )
    }

    /// A trial at the pace of its system. A crash trial tries last the points that others of its set have hit.
    fn fitted(&self, plan: &Scenario) -> Scenario {
        let mut fitted = self.campaign.budget.fitted(plan, self.time_left());
        if let Some(Effect::Crashes(crashes)) =
            fitted.faults.first_mut().map(|fault| &mut fault.effect)
        {
            let others = self
                .of_set(plan)
                .filter(|run| run.seed == plan.seed)
                .filter_map(|run| run.exposure().coverage);
            crashes.tried.extend(BTreeSet::from_iter(
                others.flat_map(|coverage| coverage.hit),
            ));
        }
        fitted
    }

    /// The verdicts of the set that a plan is of.
    fn of_set(&self, plan: &Scenario) -> impl Iterator<Item = &RunVerdict> {
        let same = self
            .verdicts
            .iter()
            .filter(move |(at, _)| pace::is_same_set(plan, &self.campaign.plans[**at]));
        same.map(|(_, verdict)| verdict)
    }

    fn seen(&self, plan: &Scenario) -> Vec<Situations> {
        self.of_set(plan)
            .filter_map(RunVerdict::situations)
            .collect()
    }

    /// Whether a plan waits for a running trial of its set to measure a failover.
    fn must_wait(&self, plan: &Scenario) -> bool {
        let measures = |other: &Scenario| {
            pace::is_same_set(plan, other) && other.reach.iter().any(|one| one.needs_failover())
        };
        pace::needs_measure(plan)
            && self
                .begun
                .values()
                .any(|(at, _)| measures(&self.campaign.plans[*at]))
            && !self
                .verdicts
                .keys()
                .any(|at| measures(&self.campaign.plans[*at]))
    }

    fn next(&mut self, cluster: &Cluster) -> Result<Option<Job>, RunnerError> {
        let campaign = self.campaign;
        // The first one runs whatever the budget.
        if let Some(left) = self
            .time_left()
            .filter(|_| self.open.len() < campaign.plans.len())
        {
            let fits =
                |at: &usize| campaign.budget.estimate(&campaign.plans[*at], Some(left)) <= left;
            self.omitted.extend(self.open.iter().filter(|at| !fits(at)));
            self.open.retain(fits);
        }
        let plan_at = |place: &usize| &campaign.plans[self.open[*place]];
        let mut ready = (0..self.open.len()).filter(|place| !self.must_wait(plan_at(place)));
        let continues =
            |place: &usize| self.slow.tenancy(plan_at(place), cluster) == Tenancy::Later;
        let ready = ready
            .clone()
            .take(if campaign.budget.time.is_some() {
                4
            } else {
                usize::MAX
            })
            .find(continues)
            .or_else(|| ready.next());
        let Some(at) = ready.and_then(|ready| self.open.remove(ready)) else {
            return Ok(None);
        };
        let plan = &campaign.plans[at];
        let directory = campaign.place_of(plan);
        match read(&directory) {
            _ if campaign.is_single => {}
            // What an interrupted run has found stays found.
            Ok(AnyVerdict::Run(run)) if run.has_symptoms() => set_aside(&directory)?,
            _ if directory.join(store::ATTEMPTS).exists() => set_aside(&directory)?,
            _ => store::renew(&directory)?,
        }
        self.begun.insert(directory.clone(), (at, 0));
        let is_alike = |first| reuse::is_alike(first, plan);
        let tenancy = match campaign.reuses_cluster && can_share_cluster(plan) {
            true if cluster.past.first().is_some_and(is_alike) => Tenancy::Later,
            true => Tenancy::First,
            false => self.slow.tenancy(plan, cluster),
        };
        Ok(Some(Job {
            plan: pace::adapted(&self.fitted(plan), &self.seen(plan)),
            directory,
            tenancy,
            replayed: Vec::new(),
        }))
    }

    /// The job that gives an undecided trial what it lacked.
    fn again(&mut self, Done { job, verdict, .. }: &Done) -> Option<Job> {
        let (at, repeats) = self.begun[&job.directory];
        if repeats >= pace::REPEATS
            || self.time_left() == Some(Duration::ZERO)
            || !pace::is_open(&job.plan, verdict)
        {
            return None;
        }
        let original = &self.campaign.plans[at];
        let plan = pace::repeat(
            &self.fitted(original),
            self.seen(original),
            &job.plan,
            verdict,
        )?;
        self.begun.insert(job.directory.clone(), (at, repeats + 1));
        Some(Job {
            tenancy: self.slow.tenancy(&plan, &Cluster::default()),
            plan,
            ..job.clone()
        })
    }

    fn ended(&mut self, at: usize, verdict: RunVerdict) {
        let plans = self.campaign.plans;
        let has_started = |run: &RunVerdict| run.status != Status::NotValid || run.operations() > 0;
        // The other trials of its set would fail to start in the same way.
        if !has_started(&verdict)
            && self.begun.is_empty()
            && !self.of_set(&plans[at]).any(has_started)
        {
            self.open
                .retain(|other| !pace::is_same_set(&plans[at], &plans[*other]));
        }
        self.verdicts.insert(
            at,
            if self.campaign.is_single {
                verdict
            } else {
                verdict.row()
            },
        );
    }
}
