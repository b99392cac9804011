//! What the commands that need hosts tell the runner.

use std::num::NonZero;

use clap::Args;

use super::image::{self, ImagesArgs};
use super::{Console, Refused};
use crate::consent::Consent;
use crate::hosts::image::Layer;
use crate::hosts::inventory::Host;
use crate::hosts::{connect, doctor};
use crate::report::words::many;
use crate::run::Context;
use crate::run::budget::Budget;
use crate::run::progress::Mode;
use crate::run::runner::{self, Layers, RunnerError, Settings};
use crate::trial::Scenario;

#[derive(Clone, Copy, Debug, Default, Args)]
pub(super) struct JobsArgs {
    /// How many labs or Compose projects run at a time; by default as many as the CPU and the memory allow.
    #[arg(short, long, value_name = "N", env = "SCHISM_JOBS")]
    pub jobs: Option<NonZero<usize>>,
}

impl JobsArgs {
    pub(super) const ONE: Self = Self {
        jobs: NonZero::new(1),
    };

    pub(super) fn settings<'a>(
        self,
        layers: &'a Layers<'a>,
        console: &Console,
        consent: Consent,
    ) -> Settings<'a> {
        Settings {
            context: Context {
                node_binary: doctor::node_program(),
                program: console.program.clone(),
                progress: Mode::None,
                consent,
                stop: Default::default(),
                relay: None,
                deadline: None,
                lab: None,
            },
            jobs: self.jobs,
            heal: None,
            disks: false,
            is_calm: false,
            layers,
            warn: console.stderr,
            held_log: console.held_log.clone(),
        }
    }
}

impl From<RunnerError> for Refused {
    fn from(error: RunnerError) -> Self {
        let refused = Self::not_valid(error.to_string());
        match error {
            RunnerError::NoLab(_) => Self {
                code: crate::exit::NO_LAB,
                ..refused
            },
            RunnerError::Other(_) => refused,
        }
    }
}

/// Builds the images of these plans, so that no build slows a run down. Returns what finds those of one plan.
pub(super) fn layers<'a>(
    plans: &[Scenario],
    images: &'a ImagesArgs,
    console: &'a Console,
) -> Result<impl Fn(&Scenario) -> Result<Vec<Layer>, String> + use<'a>, Refused> {
    let consent = console.consent()?;
    let of = move |plans: &[Scenario]| {
        image::lab_layers(plans, &images.images()?, consent, console.stderr)
    };
    if plans.iter().any(Scenario::uses_lab) {
        of(plans)?;
    }
    Ok(move |plan: &Scenario| of(std::slice::from_ref(plan)).map_err(|refused| refused.sentence))
}

/// If the old version of a shipped database cannot be had, its upgrades stay untested. One that the user has named must be there.
pub(super) fn fetch_old_version(
    base: &mut Scenario,
    images: &ImagesArgs,
    console: &Console,
) -> Result<(), Refused> {
    let mut old = base.clone();
    let Some(system) = base
        .system
        .described_mut()
        .filter(|system| old.uses_lab() && !system.old_version().is_empty())
    else {
        return Ok(());
    };
    old.choose(system.old_version()).map_err(Refused::usage)?;
    let is_shipped = system.is_unpacked() || system.directory.as_os_str().is_empty();
    match layers(&[old], images, console) {
        Err(refused) if is_shipped && system.operations.upgrade_from.is_empty() => {
            let why = format!("the old version cannot be had: {}", refused.sentence);
            system.operations.cannot_upgrade = Some(why);
            Ok(())
        }
        fetched => fetched.map(drop),
    }
}

/// The operations of an equipped client. It only says hello, so the hosts of a lab need not exist yet.
pub(super) fn speaks(plan: &Scenario, consent: Consent) -> Result<Vec<&'static str>, Refused> {
    let stand_ins = Vec::from_iter(plan.node_names().iter().map(|name| Host::local(name)));
    let nodes = connect::nodes(&plan.hosts(&stand_ins), consent).map_err(Refused::not_valid)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime
        .map_err(Refused::failed)?
        .block_on(plan.speaks(&nodes))
        .map_err(Refused::failed)
}

/// Checks a user's own client against its server, and with `learns` completes the system file by what that shows. Returns a
/// doubt that a violation must be read with. The `budget` gets the pace of the system.
pub(super) fn meet(
    base: &mut Scenario,
    learns: bool,
    budget: &mut Budget,
    images: &ImagesArgs,
    console: &Console,
) -> Result<Option<String>, Refused> {
    let needs_contact = base.system.is(|system| system.needs_contact());
    let is_in_lab = base.uses_lab() && base.system.described().is_some();
    if !runner::has_own_hosts(base) || !needs_contact && !is_in_lab {
        return Ok(None);
    }
    let mut plans = [base.clone()];
    let consent = console.consent()?;
    image::equip_clients(&mut plans, images, consent, console.stderr)?;
    let layers = layers(&plans, images, console)?;
    let warn = |text: &str| console.warn(&console.folded(&text.replace('\n', "\n  ")));
    let begun = std::time::Instant::now();
    let Some(contact) = runner::meet(
        &plans[0],
        &JobsArgs::ONE.settings(&layers, console, consent),
    ) else {
        if let Some(system) = base
            .system
            .described_mut()
            .filter(|system| !system.old_version().is_empty())
        {
            // A failed start after an upgrade would prove nothing.
            let why = "the new version does not start even without data; `probe` says why";
            system.operations.cannot_upgrade = Some(why.to_owned());
        }
        return Ok(needs_contact.then(|| "The client was not checked, since the cluster for that did not start. `probe` checks it.".to_owned()));
    };
    budget.spent += begun.elapsed();
    if let Some(mismatch) = &contact.mismatch {
        warn(&format!("On a healthy cluster, {}", mismatch.text));
        if mismatch.suspects_client {
            return Err(Refused::not_valid(
                "no trial was run, since a wrong client would accuse the server",
            ));
        }
    }
    if let Some(pace) = contact.pace {
        let load = pace
            .load
            .map(|load| format!(", and takes {} a second", many(load.writes_per_s, "write")));
        warn(&format!(
            "{} starts in {:.1} s{}",
            base.name,
            pace.start.as_secs_f64(),
            load.unwrap_or_default()
        ));
        budget.paces.insert(base.name.clone(), pace);
    }
    let learnt = base
        .system
        .described_mut()
        .filter(|_| learns)
        .map(|system| system.learn(&contact));
    if let Some(learnt) = learnt.filter(|lines| !lines.is_empty()) {
        warn(&format!(
            "only one node serves all requests, so the trials have\n{}",
            learnt.join("\n")
        ));
    }
    Ok(contact.mismatch.and_then(|mismatch| {
        Some(format!(
            "On a healthy cluster, {}",
            mismatch.text.lines().next()?
        ))
    }))
}
