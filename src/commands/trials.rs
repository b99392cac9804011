//! The trials that `run` and `plan` are given: files, shipped names, or systems for the standard trials.

use std::io::IsTerminal;
use std::path::{Path, PathBuf};

use clap::Args;

use super::image::{self, ImagesArgs};
use super::options::OptionsArgs;
use super::{Console, Refused};
use crate::hosts::connect;
use crate::hosts::docker::compose;
use crate::hosts::inventory::Host;
use crate::hosts::remote::quote;
use crate::suites::standard::{self, Standard};
use crate::trial::{Scenario, catalog};

#[derive(Debug, Args)]
pub(crate) struct TrialArgs {
    /// Trial files, or names from `schism list trials`. A system file, a Compose file, a database or a reference
    /// mode gets the standard trials.
    #[arg(required = true)]
    pub(super) trials: Vec<PathBuf>,
    /// Only this standard trial, such as deposed-leader. Can be repeated.
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,
    #[command(flatten)]
    options: OptionsArgs,
}

impl TrialArgs {
    /// The trials of one argument.
    pub(super) fn of(
        &self,
        word: &Path,
        images: &ImagesArgs,
        console: &Console,
    ) -> Result<Vec<Scenario>, Refused> {
        let with_options = |mut plan: Scenario| {
            if self.options.options.is_empty() {
                return Ok(plan);
            }
            self.options.apply(&mut plan)?;
            plan.validated(word)
                .map_err(|error| Refused::usage(error.to_string()))
        };
        if compose::is_file(word) && std::io::stderr().is_terminal() {
            console.warn(&format!(
                "starting {} to see what runs in it",
                word.display()
            ));
        }
        let Some(base) = standard::system(word).map_err(Refused::usage)? else {
            let trials = catalog::load(word).map_err(|error| Refused::usage(error.to_string()))?;
            if !self.only.is_empty() {
                return Err(Refused::usage(format!(
                    "--only selects standard trials, and {} is a trial already; name its system instead",
                    word.display()
                )));
            }
            return trials
                .into_iter()
                .map(|trial| with_options(trial.plan))
                .collect();
        };
        let mut base = with_options(base)?;
        if let Some(system) = base
            .system
            .described_mut()
            .filter(|system| !system.client.program.is_empty())
        {
            image::equip_client(system, images, console.stderr)?;
        }
        // A client only says hello, so the hosts of a lab need not exist yet.
        let stand_ins = Vec::from_iter(base.node_names().iter().map(|name| Host::local(name)));
        let nodes = connect::nodes(&base.hosts(&stand_ins)).map_err(Refused::not_valid)?;
        // The lab must start before there is a second thread.
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        let speaks = runtime
            .map_err(Refused::failed)?
            .block_on(base.speaks(&nodes))
            .map_err(Refused::failed)?;
        let set = Standard::of(&base, &speaks, &self.only).map_err(Refused::usage)?;
        if set.trials.is_empty() {
            return Err(Refused::usage(set.left_out.join("; ")));
        }
        set.left_out.iter().for_each(|why| console.warn(why));
        Ok(set.trials)
    }

    /// The arguments as they are typed.
    pub(super) fn words(&self) -> String {
        let files = self
            .trials
            .iter()
            .map(|file| quote(&file.to_string_lossy()));
        let only = self
            .only
            .iter()
            .map(|name| format!("--only {}", quote(name)));
        let options = self.options.options.iter().map(|(name, value)| {
            format!(
                "--options {}",
                quote(&crate::secrets::scrub(&format!("{name}={value}")))
            )
        });
        Vec::from_iter(files.chain(only).chain(options)).join(" ")
    }
}
