//! What follows a run that has ended: a repeat that may close its gap, or the control run of an undeclared fault.

use std::path::Path;

use super::station::{Shape, Station, Work};
use super::{Done, Job, Runner, RunnerError};
use crate::hosts::doctor;
use crate::report::html;
use crate::run::episodes::Tenancy;
use crate::run::runner::Labs;
use crate::run::write_verdict;
use crate::store::{self, ATTEMPTS, CONTROL, StoreError};
use crate::trial::evidence::GapKind;

impl Runner<'_> {
    /// `was_crowded`: other labs overloaded the machine meanwhile.
    pub(super) fn follow(&mut self, done: Done, was_crowded: bool) -> Result<(), RunnerError> {
        let job = &done.job;
        let goes_on = self.halt().is_none() && job.deadline.is_none_or(|end| self.now() < end.load);
        let controlled = (self.controlled.iter())
            .position(|run| run.job.directory.join(CONTROL) == job.directory);
        let deserves_repeat = match controlled {
            Some(_) => !job.directory.join(ATTEMPTS).exists(),
            // To run alone would take the time of all labs.
            None => was_crowded && job.deadline.is_none() && self.deadline.is_none(),
        };
        if goes_on && let Some(job) = self.on_real_disks(&done) {
            set_aside(&job.directory)?;
            self.waiting.push_back(job);
        } else if goes_on && deserves_repeat && done.verdict.has_only_gaps() {
            self.board.erase();
            tracing::warn!(
                "{} decided nothing, and is repeated alone in the end",
                job.plan.name
            );
            set_aside(&job.directory)?;
            let mut job = done.job;
            if job.tenancy == Tenancy::Later {
                job.tenancy = Tenancy::First;
            }
            self.deferred.push_back(job);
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
                deadline: job.deadline,
            };
            store::make(&control.directory)?;
            self.retire_cluster(&done);
            self.waiting.push_front(control);
            self.controlled.push(done);
        } else {
            self.done.push_back(done);
        }
        Ok(())
    }

    /// The repeat of a run that found nothing, and whose power loss the tracer could not follow.
    fn on_real_disks(&mut self, Done { job, verdict, .. }: &Done) -> Option<Job> {
        let deserves_it = verdict.outcome().gap?.kind == GapKind::Unfollowed
            && !verdict.has_symptoms()
            && doctor::is_real_root();
        let plan = job.plan.on_real_disks().filter(|_| deserves_it)?;
        self.board.erase();
        // Root may lack loop devices, and a job whose lab does not boot would end all others.
        let shape = Shape {
            nodes: 1,
            disks: true,
            layers: Vec::new(),
        };
        if let Err(error) = Station::once(Some(shape), &self.settings.context, Work::Nothing) {
            tracing::warn!("{} cannot be repeated on real disks: {error}", plan.name);
            return None;
        }
        tracing::warn!(
            "{} could not be traced, and is repeated on real disks",
            plan.name
        );
        Some(Job {
            plan,
            directory: job.directory.clone(),
            tenancy: Tenancy::Own,
            deadline: job.deadline,
        })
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
            if name != ATTEMPTS && name != store::CHECKLIST {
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
