//! What became of an application's jobs.

use checkers::calls::Calls;
use serde::{Deserialize, Serialize};

use super::metric::Metric;
use super::table::thousands;
use super::verdict::RunVerdict;
use super::windows::windows;
use super::words::many;
use crate::trial::Scenario;
use crate::trial::jobs::{Job, jobs};

const MS: u64 = 1_000_000;
/// The minimum of a stall: a number of jobs, and their wait in milliseconds.
const STALL: (usize, u64) = (5, 4_000);

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Jobs {
    accepted: usize,
    lost: i64,
    /// It includes those that are not proven lost, because the workers may still have them.
    never_ran: usize,
    repeated: usize,
    longest_wait_ms: u64,
    /// The fault of the database until whose end the workers did nothing, in words.
    stall: Option<String>,
}

impl Jobs {
    pub(super) fn of(plan: &Scenario, calls: &Calls, verdict: &RunVerdict) -> Option<Self> {
        let (all, data) = (
            plan.has_late_effects().then(|| jobs(calls))?,
            &plan.node_names()[..plan.data_count()],
        );
        let mut faults = windows(&verdict.faults).into_iter().filter(|fault| {
            !fault.nodes.is_empty() && fault.nodes.iter().all(|node| data.contains(node))
        });
        let stall = faults.find_map(|fault| {
            let during = fault.from_ms..fault.to_ms?.saturating_sub(STALL.1);
            let is_elsewhere = |job: &Job| {
                job.add
                    .node
                    .as_deref()
                    .is_none_or(|node| fault.nodes.iter().all(|other| other != node))
            };
            let accepted = Vec::from_iter(all.iter().filter(|job| {
                job.is_accepted() && during.contains(&(job.add.time / MS)) && is_elsewhere(job)
            }));
            let has_waited = accepted
                .iter()
                .filter(|job| job.wait() >= STALL.1 * MS)
                .count()
                >= STALL.0;
            (has_waited
                && accepted.iter().all(|job| {
                    job.done
                        .is_none_or(|at| at / MS >= during.end + STALL.1 * 3 / 4)
                }))
            .then(|| {
                format!(
                    "the {} of {} in {}",
                    fault.fault,
                    fault.nodes.join(" and "),
                    plan.short_name()
                )
            })
        });
        Some(Self {
            accepted: all.iter().filter(|job| job.is_accepted()).count(),
            lost: verdict.total(Metric::Lost),
            never_ran: all
                .iter()
                .filter(|job| job.is_accepted() && job.done.is_none())
                .count(),
            repeated: all.iter().filter(|job| job.repeated.is_some()).count(),
            longest_wait_ms: all.iter().map(Job::wait).max()? / MS,
            stall,
        })
    }

    pub(super) fn sentences(runs: &[RunVerdict]) -> Option<String> {
        let all = runs
            .iter()
            .filter_map(|run| run.exposure().jobs)
            .reduce(|all, one| Self {
                accepted: all.accepted + one.accepted,
                lost: all.lost + one.lost,
                never_ran: all.never_ran + one.never_ran,
                repeated: all.repeated + one.repeated,
                longest_wait_ms: all.longest_wait_ms.max(one.longest_wait_ms),
                stall: all.stall.or(one.stall),
            })?;
        let stall = all.stall.map(|fault| format!(" The workers stalled until {fault} ended, although the database took jobs. The claim runs-soon bounds that."));
        let waiting = all
            .never_ran
            .saturating_sub(all.lost.try_into().unwrap_or(0));
        let waiting = (waiting > 0).then(|| format!("{waiting} more that never ran, "));
        Some(format!(
            "{} accepted, {} lost, {}{} run twice; the longest wait was at least {:.1} s.{}",
            many(all.accepted, "job"),
            thousands(all.lost),
            waiting.unwrap_or_default(),
            all.repeated,
            all.longest_wait_ms as f64 / 1e3,
            stall.unwrap_or_default()
        ))
    }
}
