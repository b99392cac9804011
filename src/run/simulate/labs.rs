//! Labs in virtual time.

use std::time::Duration;

use super::profiled::{Profile, Profiled};
use crate::report::verdict::{Recovery, RunVerdict, Status};
use crate::run::Recorder;
use crate::run::runner::{Deadline, Done, Halt, Job, Labs, RunnerError};
use crate::trial::Scenario;

pub(crate) struct VirtualLabs {
    profile: Profile,
    width: usize,
    now: Duration,
    /// Each with the time of its end.
    running: Vec<(Duration, Done)>,
    /// Whether the bug of the profile has taken effect.
    pub has_shown: bool,
    pub begun: Vec<Scenario>,
}

impl VirtualLabs {
    pub(crate) fn new(profile: Profile, width: usize) -> Self {
        Self {
            profile,
            width,
            now: Duration::ZERO,
            running: Vec::new(),
            has_shown: false,
            begun: Vec::new(),
        }
    }

    fn start(&mut self, job: Job) {
        let mut cluster = Profiled::new(
            &job.plan,
            self.profile,
            job.deadline.map(|end| Deadline {
                load: end.load.saturating_sub(self.now),
                audit: end.audit.saturating_sub(self.now),
            }),
        );
        let mut quiet = Duration::ZERO;
        let verdict = if self.profile.failed_starts.contains(&self.begun.len()) {
            RunVerdict::unjudged(&job.plan, Status::NotValid, None, Recovery::default())
        } else {
            let stop = std::sync::Arc::clone(&cluster.stop);
            let recorded = super::record_on(&job.plan, &mut cluster, Recorder::new(None), &stop);
            quiet = recorded.quiet;
            super::verdict(&job.plan, recorded)
        };
        let took = cluster.age();
        self.begun.push(job.plan.clone());
        self.has_shown |= cluster.has_shown();
        self.running.push((
            self.now + took,
            Done {
                job,
                verdict,
                took,
                tested: took.saturating_sub(self.profile.start),
                audited: took - cluster.healed_at.unwrap_or(took),
                quiet,
                slot: 0,
            },
        ));
    }
}

impl Labs for VirtualLabs {
    fn now(&self) -> Duration {
        self.now
    }

    fn halt(&self) -> Option<Halt> {
        None
    }

    fn next(
        &mut self,
        mut supply: impl FnMut(&[Scenario], Duration) -> Result<Option<Job>, RunnerError>,
    ) -> Result<Option<Done>, RunnerError> {
        while self.running.len() < self.width
            && let Some(job) = supply(&[], self.now)?
        {
            self.start(job);
        }
        self.running.sort_by_key(|(end, _)| std::cmp::Reverse(*end));
        let (end, done) = self.running.pop().unzip();
        self.now = end.unwrap_or(self.now);
        Ok(done)
    }

    fn retire_cluster(&mut self, _: &Done) {}

    fn abandon(&mut self) -> Result<(), RunnerError> {
        self.running.clear();
        Ok(())
    }
}
