//! A search on hosts: calibrate, run episodes, and confirm, shrink and compare what they find.
//!
//! Its directory is a campaign. That has a run for each finding, and the calibration of each shard that came to
//! its end, so `ci` and `merge` miss those that did not.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::summary::{Found, Outcome, Summary};
use super::{ExploreArgs, TRIES};
use crate::commands::pack::{self, PackArgs};
use crate::commands::repeat::{Repeater, move_run, with_hosts};
use crate::commands::run::{INTERRUPTED, ask};
use crate::commands::shrink::{SMALLEST, Shown};
use crate::commands::{Console, Refused, image, merge, options};
use crate::hosts::doctor;
use crate::hosts::remote::quote;
use crate::report::campaign::{RunList, directory_of};
use crate::report::verdict::RunVerdict;
use crate::run::episodes::block_on;
use crate::settings::Span;
use crate::store;
use crate::suites::explore::Sampler;
use crate::suites::explore::finding::{Rate, Signature};
use crate::suites::explore::swarm::Swarm;
use crate::suites::promises::Promises;
use crate::trial::scenario::Purpose;
use crate::trial::{Scenario, digest, load};

const CALIBRATION: &str = "calibration";
/// How many episodes share a cluster, in turn. Some bugs need a new cluster, and others an old one.
const LIFETIMES: [u32; 6] = [1, 2, 1, 4, 1, 8];
const CONFIRMATIONS: u32 = 5;
const SIGNIFICANT: f64 = 0.05;
/// How long a cluster may take to recover, unless a trial says.
const RECOVERY: Duration = Duration::from_secs(30);

pub(super) fn on_hosts(
    args: &ExploreArgs,
    mut base: Scenario,
    console: &Console,
) -> Result<u8, Refused> {
    (base.name, base.label) = (base.system.name().to_owned(), None);
    base.purpose = Purpose::Episode;
    if base.load.recovery() == load::RECOVERY {
        base.load.recovery = Some(Span(RECOVERY));
    }
    let mut swarm = Promises::of(&base, &args.claims)
        .and_then(|promises| Swarm::new(&base, promises))
        .map_err(Refused::usage)?;
    args.skip
        .iter()
        .try_for_each(|name| swarm.skip(name))
        .map_err(Refused::usage)?;
    if swarm.has("power-loss") && !(base.uses_lab() && doctor::is_root()) {
        console.warn("power-loss is left out: it needs the lab, and root");
        swarm.skip("power-loss").map_err(Refused::usage)?;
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
    with_hosts(&plans, &args.images, &directory, console, |repeater| {
        let speaks = block_on(base.speaks(&repeater.episodes.nodes)).map_err(Refused::failed)?;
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
        (swarm.workloads, swarm.has_cas) = (
            workloads,
            speaks.contains(&"cas") && speaks.contains(&"create"),
        );
        let mut explorer = Sampler::new(&base, args.shard_seed(), false);
        let summary = Summary::new(&base, &swarm, args);
        explorer.swarm = Some(swarm);
        Search {
            args,
            repeater,
            explorer,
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
    let options = args
        .options
        .options
        .iter()
        .map(|(name, value)| format!(" --option {}", quote(&format!("{name}={value}"))));
    let flags: String = options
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
    let mut list = RunList::new(
        &calibrations,
        &command,
        digest::of(&calibrations, &doctor::node_program()),
    );
    (list.parts, list.part) = (
        shards,
        args.partition
            .filter(|_| args.into.is_none())
            .map(|part| part.number),
    );
    let directory = match &args.into {
        Some(directory) => {
            list.continues(directory).map_err(Refused::not_valid)?;
            store::make(directory).map(|()| directory.clone())
        }
        None => store::new_run(&args.runs, "explore"),
    };
    directory
        .and_then(|directory| list.write_to(&directory).map(|()| directory))
        .map_err(Refused::failed)
}

struct Search<'s, 'c> {
    args: &'s ExploreArgs,
    repeater: &'s mut Repeater<'c>,
    explorer: Sampler,
    directory: &'s Path,
    begun: Instant,
    summary: Summary,
}

impl Search<'_, '_> {
    fn run(mut self, base: &Scenario) -> Result<u8, Refused> {
        let searched = self.calibrate(base).and_then(|()| self.episodes());
        self.summary.seconds = self.begun.elapsed().as_secs();
        let mut findings = std::mem::take(&mut self.summary.findings);
        let followed = findings
            .iter_mut()
            .try_for_each(|found| self.follow_up(found));
        self.summary.findings = findings;
        let (code, console) = (self.summary.exit_code(), self.repeater.console);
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
        let code = if self.repeater.is_stopped() && code != 1 {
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
    fn aside(&self, name: &str) -> PathBuf {
        self.directory
            .join(directory_of("search", self.args.shard_seed()))
            .join(name)
    }

    fn swarm(&mut self) -> &mut Swarm {
        self.explorer
            .swarm
            .as_mut()
            .expect("a search on hosts has one")
    }

    fn is_over(&self) -> bool {
        self.repeater.is_stopped()
            || self.begun.elapsed() >= self.args.time
            || self.args.stop_on_first && self.summary.findings.iter().any(Found::is_confirmed)
    }

    fn calibrate(&mut self, base: &Scenario) -> Result<(), Refused> {
        let (calm, failing) = self.swarm().calibration(base);
        let calm = Scenario {
            name: CALIBRATION.to_owned(),
            seed: self.args.shard_seed(),
            ..calm
        };
        let (mut outcome, mut verdict) = self.episode(calm.clone())?;
        // Some clusters fail to form now and then.
        if outcome == Outcome::NotValid && !base.is_attached() && !self.repeater.is_stopped() {
            self.repeater.episodes.wipe();
            (outcome, verdict) = self.episode(calm)?;
        }
        if matches!(outcome, Outcome::NotValid | Outcome::Undecided) && !self.repeater.is_stopped()
        {
            let why = Outcome::why(&verdict);
            return Err(Refused::not_valid(format!(
                "even a run without faults proves nothing: {why}; try `schism probe`"
            )));
        }
        if outcome == Outcome::Clean {
            move_run(&self.repeater.last, &self.aside(CALIBRATION))?;
        }
        if let Some(failing) = failing.filter(|_| !self.is_over()) {
            let (_, verdict) = self.episode(Scenario {
                seed: self.args.shard_seed(),
                ..failing
            })?;
            self.swarm().calibrate(&verdict);
        }
        self.summary.unit_seconds = self.swarm().unit;
        Ok(())
    }

    fn episodes(&mut self) -> Result<(), Refused> {
        for lifetime in LIFETIMES.into_iter().cycle() {
            self.repeater.episodes.wipe();
            self.explorer.new_cluster();
            // Starting must stay a small share of the time.
            let (begun, mut start) = (Instant::now(), None);
            for age in 0.. {
                if self.is_over() {
                    return Ok(());
                }
                if start.is_some_and(|start| age >= lifetime && begun.elapsed() > start * 5) {
                    break;
                }
                let (plan, tested) = (self.explorer.draw(), self.repeater.episodes.tested);
                self.episode(plan)?;
                start.get_or_insert(
                    begun
                        .elapsed()
                        .saturating_sub(self.repeater.episodes.tested - tested),
                );
            }
        }
        Ok(())
    }

    fn episode(&mut self, mut plan: Scenario) -> Result<(Outcome, RunVerdict), Refused> {
        let (begun, tested) = (Instant::now(), self.repeater.episodes.tested);
        let verdict = self.repeater.run(&mut plan)?;
        let last = self.repeater.last.clone();
        let swarm = self.swarm();
        swarm.learn(&plan, &verdict, &last);
        let (mut signatures, templates) = (Signature::all(&verdict), swarm.templates());
        signatures.retain(|one| swarm.promises.0.contains(&one.claim));
        let outcome = Outcome::of(&verdict, &signatures);
        if verdict.cut_short && self.repeater.is_stopped() && outcome != Outcome::Violated {
            return Ok((outcome, verdict));
        }
        let line = self
            .summary
            .count(&plan, &verdict, outcome, (self.begun.elapsed(), templates));
        self.repeater.say(&line);
        if outcome == Outcome::Violated {
            self.repeater.episodes.wipe();
        }
        self.summary
            .add_time(begun.elapsed(), self.repeater.episodes.tested - tested);
        match outcome {
            Outcome::Violated => self.found(&plan, &verdict, signatures)?,
            // The next episode must see what an attached system still has.
            Outcome::NotValid | Outcome::Undecided if !plan.is_attached() => move_run(
                &last,
                &self.aside(&format!("last-{}", outcome.name().replace(' ', "-"))),
            )?,
            _ => {}
        }
        self.summary.seconds = self.begun.elapsed().as_secs();
        self.save()?;
        Ok((outcome, verdict))
    }

    fn found(
        &mut self,
        plan: &Scenario,
        verdict: &RunVerdict,
        signatures: Vec<Signature>,
    ) -> Result<(), Refused> {
        let signature = signatures[0].clone();
        if let Some(known) = self
            .summary
            .findings
            .iter_mut()
            .find(|found| found.symptoms.contains(&signature))
        {
            known.episodes += 1;
            return Ok(());
        }
        let run = self.directory.join(directory_of(&plan.name, plan.seed));
        move_run(&self.repeater.last, &run)?;
        self.repeater
            .say(&format!("  found  {signature}: {}", run.display()));
        let shown = Shown {
            plan: plan.clone(),
            claim: signature.claim,
            operations: verdict.operations(),
        };
        let mut found = Found {
            signature,
            symptoms: signatures,
            after_seconds: self.begun.elapsed().as_secs(),
            episodes: 1,
            rate: Rate::default(),
            repeats: 0,
            compared: None,
            run,
            shown,
        };
        let confirmed = self.repeat(&mut found, plan, Found::is_confirmed);
        self.summary.findings.push(found);
        confirmed
    }

    /// Repeats the episode of a finding on new clusters, until it is enough or all repeats are made.
    fn repeat(
        &mut self,
        found: &mut Found,
        plan: &Scenario,
        is_enough: impl Fn(&Found) -> bool,
    ) -> Result<(), Refused> {
        while found.repeats < CONFIRMATIONS && !self.repeater.is_stopped() && !is_enough(found) {
            found.repeats += 1;
            found.rate.add(self.repeater.shows(plan, &found.signature)?);
            self.repeater
                .say(&format!("  again  in {} runs", found.rate));
        }
        Ok(())
    }

    fn follow_up(&mut self, found: &mut Found) -> Result<(), Refused> {
        let deadline = Instant::now() + self.args.follow_up;
        // The search went on after the first repeat that showed it.
        let (plan, is_hurried) = (found.shown.plan.clone(), self.args.stop_on_first);
        self.repeat(found, &plan, |_| is_hurried || Instant::now() >= deadline)?;
        let Found { signature, run, .. } = &*found;
        let deadline = if found.rate.shown > 0 {
            deadline
        } else {
            Instant::now()
        };
        let least = found.shown.smallest(TRIES, |plan| {
            self.repeater
                .still_shows(plan, (signature, found.rate), deadline, run)
        })?;
        found.shown.write(&least, &run.join(SMALLEST))?;
        pack::run(
            &PackArgs {
                run: run.clone(),
                out: Some(found.archive()),
                runs: PathBuf::new(),
            },
            self.repeater.console,
        )?;
        found.shown = least;
        if self.args.against.is_empty() {
            return Ok(());
        }
        // The smallest trial may show it too rarely to tell the options apart.
        let mut other = plan.clone();
        options::choose(&self.args.against, &mut other)?;
        let ([here, there], deadline) = (
            found.compared.insert([Rate::default(); 2]),
            Instant::now() + self.args.follow_up,
        );
        while Instant::now() < deadline && here.fisher(*there) > SIGNIFICANT {
            for (rate, plan) in [(&mut *here, &plan), (&mut *there, &other)] {
                if self.repeater.is_stopped() {
                    return Ok(());
                }
                rate.add(self.repeater.shows(plan, &found.signature)?);
            }
            self.repeater
                .say(&format!("  compared  {here} against {there}"));
        }
        Ok(())
    }
}
