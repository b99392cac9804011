//! What follows a run that has ended: a repeat that may close its gap, or the control run of an undeclared fault.

use std::path::Path;

use super::{Done, Job, Runner, RunnerError};
use crate::report::html;
use crate::run::episodes::Tenancy;
use crate::run::write_verdict;
use crate::store::{self, ATTEMPTS, CONTROL, StoreError};

impl Runner<'_> {
    /// `was_crowded`: other labs overloaded the machine meanwhile.
    pub(super) fn follow(&mut self, done: Done, was_crowded: bool) -> Result<(), RunnerError> {
        let (job, goes_on) = (&done.job, self.halt().is_none());
        let controlled = (self.controlled.iter())
            .position(|run| run.job.directory.join(CONTROL) == job.directory);
        let deserves_repeat = match controlled {
            Some(_) => !job.directory.join(ATTEMPTS).exists() && job.replayed.is_empty(),
            // A search has other episodes.
            None => was_crowded && !job.plan.policy().is_drawn,
        };
        if goes_on && deserves_repeat && done.verdict.has_only_gaps() {
            self.board.erase();
            tracing::warn!("{} decided nothing, and is repeated alone", job.plan.name);
            set_aside(&job.directory)?;
            let mut job = done.job;
            if job.tenancy == Tenancy::Later {
                job.tenancy = Tenancy::First;
            }
            self.waiting.push_back((job, true));
        } else if let Some(at) = controlled {
            let mut run = self.controlled.remove(at);
            run.verdict.recall(&run.job.directory, Default::default());
            write_verdict(&run.verdict, &run.job.directory)?;
            html::write_or_warn(&run.job.directory);
            self.done.push_back(run);
        } else if goes_on && done.verdict.awaits_control() {
            let control = Job {
                plan: job.plan.control(),
                directory: job.directory.join(CONTROL),
                tenancy: match job.tenancy {
                    Tenancy::Own => Tenancy::Own,
                    _ => Tenancy::Last,
                },
                replayed: job.replayed.clone(),
            };
            store::make(&control.directory)?;
            self.retire_cluster(&done);
            self.waiting.push_front((control, false));
            self.controlled.push(done);
        } else {
            self.done.push_back(done);
        }
        Ok(())
    }
}

/// Moves the files of a run into the next directory below `attempts`.
pub(in crate::run) fn set_aside(place: &Path) -> Result<(), StoreError> {
    let moved = || {
        let attempts = place.join(ATTEMPTS);
        let aside = attempts
            .join((std::fs::read_dir(&attempts).map_or(0, Iterator::count) + 1).to_string());
        std::fs::create_dir_all(&aside)?;
        for entry in std::fs::read_dir(place)? {
            let name = entry?.file_name();
            if name != ATTEMPTS {
                std::fs::rename(place.join(&name), aside.join(&name))?;
            }
        }
        Ok(())
    };
    moved().map_err(|source| StoreError::Io {
        doing: "set aside",
        path: place.to_owned(),
        source,
    })
}
