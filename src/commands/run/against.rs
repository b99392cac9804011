//! `run --against`: whether another version or binary has the finding of a run.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::RunArgs;
use crate::commands::{Console, Refused, image, options, repeat, verdict_in};
use crate::report::causes::not_reproduced;
use crate::report::terminal::{fold, line};
use crate::report::words::many;
use crate::suites::signature::{Rate, SIGNIFICANT, Signature};
use crate::systems::description::SystemFile;
use crate::trial::Scenario;
use crate::{exit, store};

/// The exit code with which `git bisect run` skips a commit.
const CANNOT_TELL: u8 = 125;
/// The lowest one with which it gives up. It takes all others for "bad".
const ABORT: u8 = 128;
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

/// Whether the arguments ask for this comparison, even if they are wrong otherwise.
pub(crate) fn is_meant(arguments: impl Iterator<Item = OsString>) -> bool {
    let words = Vec::from_iter(arguments.map(|word| word.to_string_lossy().into_owned()));
    let mut flags = words
        .iter()
        .filter_map(|word| word.strip_prefix("--")?.split('=').next());
    words
        .iter()
        .find(|word| !word.starts_with('-'))
        .is_some_and(|command| command == "run")
        && flags.any(|flag| strsim::damerau_levenshtein(flag, "against") <= 2)
}

/// Only a comparison may mark a commit. Any other failure would recur at each one.
pub(crate) fn for_bisection(code: u8) -> u8 {
    match code {
        0 | 1 | CANNOT_TELL | ABORT.. => code,
        _ => ABORT,
    }
}

/// The files of its images, such as the server's binary.
fn builds(plan: &Scenario) -> Vec<PathBuf> {
    let images = plan.images().into_iter();
    images
        .filter(|image| image.container().is_none())
        .flat_map(|image| image.program.into_iter().chain(image.directory))
        .collect()
}

/// A build that is compared with itself would never be fixed.
fn check_sides(plans: &[Scenario; 2], console: &Console) -> Result<(), Refused> {
    let [found, other] = plans.each_ref().map(builds);
    if let Some(gone) = found.iter().find(|file| !file.exists()) {
        return Err(Refused::usage(format!(
            "{}, with which the run was made, is gone; name a copy of it with --options",
            gone.display()
        )));
    }
    let [was, is] = plans.each_ref().map(|plan| {
        plan.system
            .described()
            .map(SystemFile::chosen)
            .unwrap_or_default()
    });
    let changed = was
        .values()
        .zip(is.values())
        .filter(|(was, is)| was != is)
        .count();
    let renamed = Vec::from_iter(
        found
            .iter()
            .zip(&other)
            .filter(|(found, other)| found.as_os_str() != other.as_os_str()),
    );
    let is_same_file = |(found, other): &&(&PathBuf, &PathBuf)| {
        found.canonicalize().ok() == other.canonicalize().ok()
    };
    if changed <= renamed.iter().filter(is_same_file).count() {
        return Err(Refused::usage(
            "--against names what the run had already; give the other version, or build the other binary at a path of its own",
        ));
    }
    // A commit that leaves the binary as it was is truly bad.
    for (found, other) in renamed {
        if fs::read(found).is_ok_and(|bytes| fs::read(other).is_ok_and(|others| bytes == others)) {
            console.warn(&format!(
                "{} has the same contents as {}",
                other.display(),
                found.display()
            ));
        }
    }
    Ok(())
}

/// Compares the two versions with the trial of this name in the run, or else with the best one that the run has.
pub(super) fn run(
    (run, name): (&Path, Option<&str>),
    args: &RunArgs,
    console: &Console,
) -> Result<u8, Refused> {
    let best = crate::report::causes::REPEATS
        .into_iter()
        .find(|name| run.join(name).exists());
    let (name, common) = (name.or(best).unwrap_or(store::PLAN), &args.common);
    let (verdict, mut plan) = (
        verdict_in(run)?,
        Scenario::open(&run.join(name), console.consent()?)?,
    );
    let Some(signature) = Signature::of_trial(&verdict, name).filter(|_| !plan.is_attached())
    else {
        return Err(Refused::usage(format!(
            "--against needs a finding in a system that schism deploys, and {} has none; name a run that has",
            run.display()
        )));
    };
    args.trials.options.apply(&mut plan)?;
    let mut plans = [plan.clone(), plan];
    options::choose(&args.against, &mut plans[1])?;
    check_sides(&plans, console)?;
    let point = verdict.exposure().crash.and_then(|crash| crash.covered());
    let deadline = Instant::now() + args.time.unwrap_or(TIME);
    image::equip_clients(&mut plans, &args.images, console.consent()?, console.stderr)?;
    let compared = repeat::with_hosts(
        &plans,
        (&args.images, args.jobs, common.output.progress),
        &common.output.runs,
        console,
        |repeater| {
            let (mut sides, mut kept) = (<[Side; 2]>::default(), String::new());
            let mut turns = plans.iter().cloned().enumerate().rev().cycle();
            while let Some((at, attempt)) = repeater.next(Some(deadline), || turns.next())? {
                let (verdict, is_other) = (&attempt.0.verdict, at == 1);
                let (side, shown) = (&mut sides[at], attempt.decides(&signature));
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
                        store::new_run(&common.output.runs, &format!("{}-against", verdict.name))?;
                    repeater.keep(&attempt, &place)?;
                    kept = line("its run", &place.display().to_string());
                }
                repeater.say(&format!(
                    "  shown in {} as found, and in {} against",
                    sides[0].rate, sides[1].rate
                ));
                if is_in_vain || has_failed || conclusion(&sides).is_some() {
                    break;
                }
            }
            let (code, word) = conclusion(&sides).unwrap_or_else(|| {
                (
                    if repeater.is_stopped() {
                        exit::INTERRUPTED
                    } else {
                        CANNOT_TELL
                    },
                    match sides[0].rate {
                        Rate {
                            shown: 0,
                            runs: runs @ 1..,
                        } => format!("CANNOT TELL: {}", not_reproduced(runs)),
                        _ => "CANNOT TELL".to_owned(),
                    },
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
            let flags = options::words("against", &args.against);
            crate::report::causes::note_later(
                run,
                &format!(
                    "{}: {word}; shown in {} runs as found, and in {} with that",
                    flags.trim(),
                    sides[0].rate,
                    sides[1].rate
                ),
            );
            Ok(code)
        },
    );
    // A commit that cannot be built or started is neither good nor bad.
    compared.map_err(|refused| Refused {
        code: match refused.code {
            exit::USAGE | exit::NO_LAB | exit::INTERRUPTED => refused.code,
            _ => CANNOT_TELL,
        },
        ..refused
    })
}
