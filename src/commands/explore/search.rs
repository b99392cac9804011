//! A search on hosts: it calibrates, and runs the standard trials and then episodes of its own.
//!
//! Its directory is a campaign. That has a run for each finding, and the calibration of each shard that came to
//! its end, so `ci` and `merge` miss those that did not.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::draws::Draws;
use super::follow::Sighting;
use super::found::Found;
use super::summary::{Outcome, Summary};
use super::{CALIBRATION, ExploreArgs};
use crate::commands::repeat::{Attempt, Repeater, move_run, with_hosts};
use crate::commands::run::ask;
use crate::commands::trials::entry_names;
use crate::commands::{Console, Refused, image, labs, merge, options};
use crate::exit::INTERRUPTED;
use crate::hosts::doctor;
use crate::hosts::remote::quote;
use crate::report::campaign::{RunList, directory_of};
use crate::run::campaign::Destination;
use crate::run::episodes::Tenancy;
use crate::settings::Span;
use crate::store;
use crate::suites::explore::finding::Signature;
use crate::suites::explore::swarm::{OF_DISKS, Swarm};
use crate::suites::explore::templates::Lines;
use crate::suites::promises::Promises;
use crate::systems::probe::Pace;
use crate::trial::checklist::{Checklist, State, Topic};
use crate::trial::scenario::Purpose;
use crate::trial::{Scenario, digest, load};

/// How many episodes stay on the disk that were odd, but no suspects.
const MOST_ODD: usize = 20;
/// How long a cluster may take to recover, unless a trial says.
const RECOVERY: Duration = Duration::from_secs(60);

pub(super) fn on_hosts(
    args: &ExploreArgs,
    mut base: Scenario,
    pace: Option<Pace>,
    console: &Console,
) -> Result<u8, Refused> {
    base.purpose = Purpose::Episode;
    if base.load.recovery() == load::RECOVERY {
        base.load.recovery = Some(Span(
            base.system
                .described()
                .and_then(|system| system.explore.recovery)
                .unwrap_or(RECOVERY),
        ));
    }
    let mut swarm = Promises::of(&base, &args.claims)
        .and_then(|promises| Swarm::new(&base, promises.with_write_skew()))
        .map_err(Refused::usage)?;
    if let Some(pace) = pace {
        swarm.set_pace(pace);
    }
    let stated = Checklist::of_promises(&base).entries;
    args.skip
        .iter()
        .try_for_each(|name| {
            swarm.skip(name).or_else(|why| {
                stated
                    .iter()
                    .find(|entry| entry.item.name == *name && entry.item.kind != Topic::Node)
                    .map(drop)
                    .ok_or(why)
            })
        })
        .map_err(Refused::usage)?;
    for kind in OF_DISKS {
        if swarm.has(kind) && !(base.uses_lab() && doctor::is_root()) {
            swarm.give_up(kind, "it needs the lab, and root");
        }
    }
    if swarm.has("power-loss") && !base.uses_lab() {
        swarm.give_up("power-loss", "it needs the lab");
    }
    swarm.facts.vary.retain(|name, _| {
        args.options
            .options
            .iter()
            .chain(&args.against)
            .all(|(fixed, _)| fixed != name)
    });
    swarm.facts.nodes.retain(|_| args.nodes.is_none());
    if let Some(intent) = base.intent().filter(|_| !args.yes) {
        let faults = format!(
            "  search   many such runs for {:?} and more, with random faults that its file allows: [{}]",
            args.time,
            Vec::from_iter(
                base.system
                    .described()
                    .iter()
                    .flat_map(|system| &system.allow)
                    .map(ToString::to_string)
            )
            .join(", ")
        );
        ask(&[intent, faults], console)?;
    }
    image::equip_clients(
        std::slice::from_mut(&mut base),
        &args.images,
        console.stderr,
    )?;
    let mut plans = vec![swarm.largest(&base), base.clone()];
    options::choose(&args.against, &mut plans[1])?;
    for (name, value) in swarm
        .facts
        .vary
        .iter()
        .flat_map(|(name, values)| values.iter().map(move |value| (name, value)))
    {
        // It may need another image.
        let mut varied = base.clone();
        options::choose(&[(name.clone(), value.clone())], &mut varied)?;
        plans.push(varied);
    }
    let directory = directory(args, &base, console)?;
    if directory
        .join(directory_of(CALIBRATION, args.shard_seed()))
        .exists()
    {
        return Err(Refused::usage(format!(
            "{0} has this search already; see `schism ci {0}`, or choose another directory with --into",
            directory.display()
        )));
    }
    let labs = (&args.images, args.jobs, args.progress);
    with_hosts(&plans, labs, &directory, console, |repeater| {
        let speaks = labs::speaks(&base)?;
        let (workloads, unchecked) = swarm.promises.workloads(&base, &speaks, &args.skip);
        let is_named = |claim| {
            args.claims.contains(claim)
                || base.expect.contains_key(claim)
                || swarm.facts.claims.iter().any(|word| word == claim)
        };
        if let Some(claim) = unchecked
            .iter()
            .find(|claim| is_named(*claim))
            .map(ToString::to_string)
            .or_else(|| workloads.is_empty().then(|| "any claim".to_owned()))
        {
            return Err(Refused::usage(format!(
                "no workload of a search checks {claim} with this client, which speaks {}; change --claim or --skip",
                speaks.join(", ")
            )));
        }
        swarm.promises.0.retain(|claim| !unchecked.contains(claim));
        swarm.workloads = workloads;
        let mut checklist = swarm.begin_with_standard(&base, &speaks);
        checklist.mark(State::Waived, "--skip", |entry| {
            entry_names(entry).any(|name| args.skip.iter().any(|word| word == name))
        });
        checklist.mark(State::Waived, "--claim", |entry| {
            entry.item.kind == Topic::Claim
                && !args.claims.is_empty()
                && args
                    .claims
                    .iter()
                    .all(|claim| Topic::Claim.named(claim) != entry.item)
        });
        let summary = Summary::new(&base, &swarm, checklist, args);

        Search {
            args,
            repeater,
            swarm,
            repeated: None,
            directory: &directory,
            begun: Instant::now(),
            summary,
        }
        .run(&base)
    })
}

fn directory(args: &ExploreArgs, base: &Scenario, console: &Console) -> Result<PathBuf, Refused> {
    let shards = args.partition.map_or(1, |part| part.of);
    let calibrations = Vec::from_iter((0..shards as u64).map(|shard| Scenario {
        name: CALIBRATION.to_owned(),
        seed: args.seed.wrapping_add(shard),
        ..base.clone()
    }));
    let flags: String = std::iter::once(args.options.words())
        .chain(
            args.claims
                .iter()
                .map(|claim| format!(" --claim {}", quote(&claim.to_string()))),
        )
        .chain(args.skip.iter().map(|name| format!(" --skip {name}")))
        .chain(args.nodes.map(|nodes| format!(" --nodes {nodes}")))
        .collect();
    let command = format!(
        "{} explore {}{flags} --seed {} --time {}s",
        console.program,
        quote(&args.what),
        args.seed,
        args.time.as_secs()
    );
    let list = RunList::new(
        &calibrations,
        &command,
        digest::of(&calibrations, &doctor::node_program()),
    );
    let destination = Destination {
        runs: &args.runs,
        into: args.into.as_deref(),
        part: args.partition,
    };
    Ok(destination.open("explore", Some(list))?)
}

pub(super) struct Search<'s, 'c> {
    pub args: &'s ExploreArgs,
    pub repeater: &'s mut Repeater<'c>,
    pub swarm: Swarm,
    /// The last repeat of a finding.
    pub repeated: Option<Attempt>,
    pub directory: &'s Path,
    pub begun: Instant,
    pub summary: Summary,
}

impl Search<'_, '_> {
    fn run(mut self, base: &Scenario) -> Result<u8, Refused> {
        let searched = self.calibrate(base).and_then(|()| self.episodes(base));
        self.note_time();
        let followed = self.follow_all();
        self.summary.note_coverage(base, &self.swarm);
        // Other shards may have left theirs.
        let mut checklist = Checklist::read(self.directory);
        checklist.add(self.summary.checklist.clone());
        checklist
            .write_to(self.directory)
            .map_err(Refused::failed)?;
        let (code, console) = (self.summary.word().code(), self.repeater.console);
        if searched.is_ok()
            && !self.repeater.is_stopped()
            && code <= 1
            && self.aside(CALIBRATION).exists()
        {
            move_run(
                &self.aside(CALIBRATION),
                &self
                    .directory
                    .join(directory_of(CALIBRATION, self.args.shard_seed())),
            )?;
        }
        self.save()?;
        if self.args.into.is_none() || self.args.partition.is_none() {
            merge::conclude(self.directory, None, false, console)?;
        }
        let code = if self.repeater.is_stopped() && code != 1 && !self.summary.has_open_suspect() {
            INTERRUPTED
        } else {
            code
        };
        if searched.is_ok() || code == 1 {
            console.print(&self.summary.text(code, &self.aside(""), console));
        }
        searched.and(followed).map(|()| code)
    }

    /// Also after each episode, so that a job that is killed leaves what it found.
    fn save(&self) -> Result<(), Refused> {
        store::make(&self.aside(""))
            .and_then(|()| store::write_json(&self.aside("search.json"), &self.summary))
            .map_err(Refused::failed)
    }

    /// A place of this shard that is no run of the campaign.
    pub(super) fn aside(&self, name: &str) -> PathBuf {
        self.directory
            .join(directory_of("search", self.args.shard_seed()))
            .join(name)
    }

    fn note_time(&mut self) {
        self.swarm.spent = self.repeater.spent;
        self.summary
            .note_time(self.begun.elapsed(), self.repeater.spent);
    }

    fn is_over(&self) -> bool {
        self.repeater.is_stopped() || self.begun.elapsed() >= self.args.time || self.has_enough()
    }

    fn has_enough(&self) -> bool {
        let counts = |found: &Found| found.is_confirmed() && !found.word().passes();
        self.args.stop_on_first && self.summary.findings.iter().any(counts)
    }

    fn calibrate(&mut self, base: &Scenario) -> Result<(), Refused> {
        let (calm, failing) = self.swarm.calibration(base);
        let calm = Scenario {
            name: CALIBRATION.to_owned(),
            seed: self.args.shard_seed(),
            ..calm
        };
        let mut first = self.alone(&calm, Tenancy::First)?;
        // Some clusters fail to form now and then.
        if matches!(first, Some((Outcome::NotValid, _))) && !base.is_attached() {
            first = self.alone(&calm, Tenancy::First)?;
        }
        match first {
            Some((Outcome::NotValid | Outcome::Undecided, attempt))
                if !self.repeater.is_stopped() =>
            {
                let why = Outcome::why(&attempt.0.verdict);
                return Err(Refused::not_valid(format!(
                    "even a run without faults proves nothing: {why}; try `schism probe`"
                )));
            }
            Some((Outcome::Clean, attempt)) => {
                self.repeater.keep(&attempt, &self.aside(CALIBRATION))?
            }
            _ => {}
        }
        if let Some(failing) = failing.filter(|_| !self.is_over())
            && let Some((_, attempt)) = self.alone(
                &Scenario {
                    seed: self.args.shard_seed(),
                    ..failing
                },
                Tenancy::Later,
            )?
        {
            self.swarm.calibrate(&attempt.0.verdict);
        }
        self.summary.unit_seconds = self.swarm.unit;
        Ok(())
    }

    /// Runs one episode, unless the search is stopped.
    fn alone(
        &mut self,
        plan: &Scenario,
        tenancy: Tenancy,
    ) -> Result<Option<(Outcome, Attempt)>, Refused> {
        let mut only = Some((plan.clone(), tenancy));
        let attempt = self.repeater.next(|_| only.take())?;
        attempt
            .map(|attempt| Ok((self.learn(&attempt)?, attempt)))
            .transpose()
    }

    fn episodes(&mut self, base: &Scenario) -> Result<(), Refused> {
        let (mut draws, mut has_time) = (Draws::new(base, self.args.shard_seed()), true);
        while !self.has_enough() {
            let attempt = self.repeater.next(|cluster| {
                let left = self
                    .args
                    .time
                    .checked_sub(self.begun.elapsed())
                    .filter(|_| has_time)?;
                let next = draws.next(&mut self.swarm, cluster, left);
                has_time = next.is_some();
                next
            })?;
            let Some(attempt) = attempt else { break };
            let seed = attempt.0.job.plan.seed;
            self.swarm.origin = draws.origins.remove(&seed);
            self.swarm.shares.end(seed, attempt.0.took);
            self.learn(&attempt)?;
        }
        Ok(self.repeater.runner.abandon()?)
    }

    fn learn(&mut self, attempt: &Attempt) -> Result<Outcome, Refused> {
        let (plan, verdict) = (&attempt.0.job.plan, &attempt.0.verdict);
        let (logged, is_late) = (
            Lines::of_run(attempt.place()),
            self.begun.elapsed() > self.args.time / 3,
        );
        let swarm = &mut self.swarm;
        let signatures = Signature::of_episode(plan, verdict, &swarm.promises);
        let outcome = Outcome::of(verdict, &signatures);
        if verdict.cut_short && self.repeater.is_stopped() && outcome != Outcome::Violated {
            return Ok(outcome);
        }
        let (known, is_slow) = (swarm.templates.len(), swarm.was_slow(plan, verdict));
        swarm.learn(plan, verdict, &logged);
        let odd = match outcome {
            Outcome::Undecided => Some("undecided"),
            Outcome::Clean if is_slow => Some("slow"),
            // At first every line is new.
            Outcome::Clean if is_late && swarm.templates.len() > known => Some("new-log-line"),
            _ => None,
        };
        if outcome == Outcome::Clean {
            swarm.templates.acquit(&logged);
        }
        if odd.is_some() && signatures.is_empty() && !plan.faults.is_empty() {
            swarm.aim.keep(plan);
        }
        let line = self
            .summary
            .count(plan, verdict, outcome, self.begun.elapsed(), swarm);
        self.repeater.say(&line);
        self.summary.add_time(attempt.0.took, attempt.0.tested);
        if !signatures.is_empty() {
            self.repeater.runner.retire_cluster(&attempt.0);
            self.note(Sighting {
                attempt,
                signatures,
                logged,
            })?;
        // The next episode must see what an attached system still has.
        } else if !plan.is_attached() && (plan.name != CALIBRATION || outcome != Outcome::Clean) {
            self.put_aside(attempt, outcome, odd)?;
        }
        self.note_time();
        self.save()?;
        Ok(outcome)
    }

    fn put_aside(
        &mut self,
        attempt: &Attempt,
        outcome: Outcome,
        odd: Option<&str>,
    ) -> Result<(), Refused> {
        let plan = &attempt.0.job.plan;
        let name = match (outcome, odd) {
            (_, Some(why)) if self.summary.kept.len() < MOST_ODD => {
                self.summary.kept.push(directory_of(why, plan.seed));
                directory_of(why, plan.seed)
            }
            (Outcome::NotValid | Outcome::Undecided, _) => {
                format!("last-{}", outcome.name().replace(' ', "-"))
            }
            _ => return Ok(()),
        };
        move_run(attempt.place(), &self.aside(&name))
    }
}
