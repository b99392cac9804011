//! `run --against`: whether another version or binary has the finding of a run.

use std::path::Path;
use std::time::{Duration, Instant};

use super::RunArgs;
use super::follow::trial_of;
use crate::commands::repeat::{self, SIGNIFICANT};
use crate::commands::{Console, Refused, image, options, verdict_in};
use crate::report::terminal::{fold, line};
use crate::report::words::many;
use crate::store;
use crate::suites::explore::finding::{Rate, Signature};

/// The exit code with which `git bisect run` skips a commit.
const CANNOT_TELL: u8 = 125;
const TIME: Duration = Duration::from_secs(1200);
/// A build that decides nothing in this many runs is given up.
const MOST_IN_VAIN: u32 = 4;

#[derive(Default)]
struct Side {
    rate: Rate,
    version: Option<String>,
    /// The runs that missed the situation or failed in another way, and why the last one did.
    undecided: u32,
    why: String,
    /// The runs that came to the crash point of the finding.
    at_point: u32,
}

impl Side {
    fn words(&self) -> String {
        let mut text = String::from_iter(self.version.iter().map(|version| format!("{version}: ")));
        text += &format!("shown in {} runs that reached the situation", self.rate);
        if self.undecided > 0 {
            text += &format!(
                "; {} decided nothing: {}",
                many(self.undecided, "more run"),
                self.why
            );
        }
        text
    }
}

fn conclusion([here, there]: &[Side; 2]) -> Option<(u8, String)> {
    let p = here.rate.fisher(there.rate);
    match there.rate.shown {
        1.. => Some((1, "NOT FIXED".to_owned())),
        _ if p <= SIGNIFICANT => Some((0, format!("FIXED (p = {p:.3})"))),
        _ => None,
    }
}

pub(super) fn run(run: &Path, args: &RunArgs, console: &Console) -> Result<u8, Refused> {
    let (verdict, mut plan, common) = (verdict_in(run)?, trial_of(run)?, &args.common);
    let Some(signature) = Signature::of_run(&verdict).filter(|_| plan.uses_lab()) else {
        return Err(Refused::usage(format!(
            "--against needs a finding from a lab, and {} has none; name a run that has",
            run.display()
        )));
    };
    args.trials.options.apply(&mut plan)?;
    let mut plans = [plan.clone(), plan];
    options::choose(&args.against, &mut plans[1])?;
    if plans[0] == plans[1] {
        return Err(Refused::usage(
            "--against names what the run had already; give the other version or binary",
        ));
    }
    let point = verdict
        .exposure()
        .crash
        .and_then(|crash| Some(crash.during.name(&crash.at?.point, 1)));
    let deadline = Instant::now() + args.time.unwrap_or(TIME);
    image::equip_clients(&mut plans, &common.images, console.stderr)?;
    let compared = repeat::with_hosts(
        &plans,
        (&common.images, args.jobs, common.progress),
        &common.runs,
        console,
        |repeater| {
            let (mut sides, mut kept) = (<[Side; 2]>::default(), String::new());
            repeater.each(
                plans.iter().rev().cycle().cloned(),
                deadline,
                |repeater, attempt| {
                    let (verdict, is_other) = (
                        &attempt.0.verdict,
                        attempt.0.job.plan.system == plans[1].system,
                    );
                    let (side, shown) = (
                        &mut sides[usize::from(is_other)],
                        attempt.decides(&signature),
                    );
                    side.rate.add(shown);
                    side.version = verdict.environment.version.clone().or(side.version.take());
                    side.at_point += u32::from(
                        verdict
                            .exposure()
                            .coverage
                            .zip(point.as_ref())
                            .is_some_and(|(all, point)| all.hit.contains(point)),
                    );
                    if shown.is_none() {
                        (side.undecided, side.why) = (
                            side.undecided + 1,
                            verdict
                                .why
                                .clone()
                                .unwrap_or_else(|| crate::report::describe::headline(verdict)),
                        );
                    }
                    let is_in_vain = side.undecided >= MOST_IN_VAIN && side.rate.runs == 0;
                    // A build that fails in another way is not fixed.
                    let has_failed = is_other && Signature::of_run(verdict).is_some();
                    if has_failed {
                        let place =
                            store::new_run(&common.runs, &format!("{}-against", verdict.name))
                                .map_err(Refused::failed)?;
                        repeater.keep(attempt, &place)?;
                        kept = line("its run", &place.display().to_string());
                    }
                    repeater.say(&format!("  {} against {}", sides[0].rate, sides[1].rate));
                    Ok(is_in_vain || has_failed || conclusion(&sides).is_some())
                },
            )?;
            let (code, word) = conclusion(&sides).unwrap_or_else(|| {
                (
                    if repeater.is_stopped() {
                        crate::exit::INTERRUPTED
                    } else {
                        CANNOT_TELL
                    },
                    "CANNOT TELL".to_owned(),
                )
            });
            let mut text = format!(
                "{word}   exit {code}\n{}",
                line("finding", &signature.to_string())
            );
            text.extend(
                ["as found", "against"]
                    .iter()
                    .zip(&sides)
                    .map(|(what, side)| line(what, &side.words())),
            );
            text.extend(point.iter().map(|point| {
                line(
                    "crash point",
                    &format!(
                        "`{point}` was hit in {} and {} runs",
                        sides[0].at_point, sides[1].at_point
                    ),
                )
            }));
            console.print((fold(&text, console.width) + &kept).trim_end());
            Ok(code)
        },
    );
    // A commit that cannot be built or started is neither good nor bad.
    compared.map_err(|refused| Refused {
        code: CANNOT_TELL,
        ..refused
    })
}
