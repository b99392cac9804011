//! `schism image`: layers of software for the lab's hosts.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};

use super::options::OptionsArgs;
use super::{Console, Refused};
use crate::consent::Consent;
use crate::hosts::doctor::memory_available_kb;
use crate::hosts::image::{self, ImageError, Images, Layer, Recipe};
use crate::hosts::lab;
use crate::report::distinct;
use crate::systems::description::SystemFile;
use crate::trial::{PlanError, Scenario, catalog, credentials};

/// Where images are kept.
#[derive(Clone, Debug, Args)]
pub struct ImagesArgs {
    /// Where the lab's images are kept; below the user's cache if left out.
    #[arg(long, env = "SCHISM_IMAGES")]
    pub images: Option<PathBuf>,
}

impl Default for ImagesArgs {
    /// For commands that lack the flag.
    fn default() -> Self {
        Self {
            images: std::env::var_os("SCHISM_IMAGES").map(Into::into),
        }
    }
}

impl ImagesArgs {
    /// Where images are kept.
    ///
    /// # Errors
    ///
    /// [`Refused`] if no place is named and there is no HOME.
    pub fn images(&self) -> Result<Images, Refused> {
        self.images
            .clone()
            .map(Images::at)
            .or_else(Images::usual)
            .ok_or_else(|| {
                Refused::usage(
                    "there is no HOME to keep images below; name a directory with --images",
                )
            })
    }
}

/// Flags of `schism image`.
#[derive(Debug, Args)]
pub(crate) struct ImageArgs {
    /// What to do.
    #[command(subcommand)]
    action: ImageAction,
    /// Where they are kept.
    #[command(flatten)]
    images: ImagesArgs,
}

/// What is to be done with images.
#[derive(Debug, Subcommand)]
enum ImageAction {
    /// List the cached images.
    List,
    /// Build the missing images that trial files or systems need.
    Build {
        /// Trial files, system files, or names of shipped trials and systems.
        #[arg(required = true)]
        what: Vec<String>,
        #[command(flatten)]
        options: OptionsArgs,
    },
    /// Remove images that were not used for a while, and what was downloaded.
    Prune {
        /// Remove the images that were not used for this long; 0s removes all.
        #[arg(long, default_value = "30days", value_parser = humantime_serde::re::humantime::parse_duration)]
        unused: Duration,
    },
}

/// Finds the clients of systems that a file describes, and brings their drivers; says what is too
/// little on this machine before anything starts.
///
/// # Errors
///
/// [`Refused`] if something is missing.
pub fn equip_clients(
    plans: &mut [Scenario],
    images: &ImagesArgs,
    consent: Consent,
    mut progress: impl FnMut(&str),
) -> Result<(), Refused> {
    // The runs of a campaign mostly have the same system.
    let mut last: Option<(SystemFile, &SystemFile)> = None;
    for plan in plans {
        enough_memory(plan)?;
        match (plan.system.described_mut(), &last) {
            (Some(system), Some((bare, equipped))) if system == bare => system.clone_from(equipped),
            (Some(system), _) => {
                let bare = system.clone();
                equip_client(system, images, consent, &mut progress)?;
                last = Some((bare, system));
            }
            (None, _) => {}
        }
    }
    Ok(())
}

pub(super) fn equip_client(
    system: &mut SystemFile,
    images: &ImagesArgs,
    consent: Consent,
    mut progress: impl FnMut(&str),
) -> Result<(), Refused> {
    credentials::learn(system, consent);
    if system.is_equipped() {
        return Ok(());
    }
    let mut progress = |line: &str| progress(&format!("client: {line}"));
    system
        .equip(&images.images()?, consent, &mut progress)
        .map_err(Refused::failed)
}

/// A node that the kernel ends for want of memory would look like a fault of the system.
fn enough_memory(plan: &Scenario) -> Result<(), Refused> {
    let Some(system) = plan
        .system
        .described()
        .filter(|_| plan.uses_lab() && lab::IS_POSSIBLE)
    else {
        return Ok(());
    };
    let roles = plan
        .nodes
        .iter()
        .flat_map(|node| system.roles_of(&node.name));
    let (needed, free) = (
        roles.filter_map(|role| role.memory_mb).sum::<u64>(),
        memory_available_kb() / 1024,
    );
    if needed <= free {
        return Ok(());
    }
    Err(Refused::failed(format!(
        "find enough memory: {} nodes of {} need {needed} MB, and {free} MB are free; end other \
         programs, or give fewer nodes under [lab]",
        plan.node_count(),
        plan.system.name(),
    )))
}

/// What the lab's hosts need for these plans.
pub(crate) fn lab_layers(
    plans: &[Scenario],
    images: &Images,
    _: Consent,
    mut progress: impl FnMut(&str),
) -> Result<Vec<Layer>, Refused> {
    let provide = |recipe: &Recipe| {
        let layer = images.provide(recipe, &mut |line| progress(&format!("image: {line}")));
        layer.map_err(Refused::failed)
    };
    lab_recipes(plans).iter().map(provide).collect()
}

pub(super) fn lab_recipes(plans: &[Scenario]) -> Vec<Recipe> {
    let of_lab = plans
        .iter()
        .filter(|plan| plan.uses_lab() && lab::IS_POSSIBLE);
    let recipes = of_lab.flat_map(|plan| plan.images().into_iter().flat_map(Recipe::parts));
    distinct(recipes.filter(|recipe| !recipe.is_empty()))
}

/// Lists, builds or removes images; returns what was done. `progress` gets a line for each step.
///
/// # Errors
///
/// [`Refused`] if that is not possible.
pub(crate) fn run(
    args: &ImageArgs,
    console: &Console,
    mut progress: impl FnMut(&str),
) -> Result<String, Refused> {
    let consent = console.consent()?;
    let images = args.images.images()?;
    let failed = |error: ImageError| Refused::failed(error);
    Ok(match &args.action {
        ImageAction::List => {
            let rows: Vec<_> = images.list().map_err(failed)?.iter().map(row).collect();
            console.table(&["image", "made of", "size", "last used"], &rows)
        }
        ImageAction::Build { what, options } => {
            let mut plans = Vec::new();
            for word in what {
                plans.extend(plans_of(word, consent)?);
            }
            plans.iter_mut().try_for_each(|plan| options.apply(plan))?;
            let begun = std::time::Instant::now();
            equip_clients(&mut plans, &args.images, consent, &mut progress)?;
            let count = lab_layers(&plans, &images, consent, progress)?.len();
            let took = begun.elapsed().as_secs_f64();
            format!("{count} images are there, after {took:.1} s")
        }
        ImageAction::Prune { unused } => {
            let gone = images.prune(*unused).map_err(failed)?;
            format!("{} images removed, and what was downloaded", gone.len())
        }
    })
}

/// The trials of a system or trial, by its name or file.
pub(super) fn plans_of(word: &str, consent: Consent) -> Result<Vec<Scenario>, PlanError> {
    if let Some(plan) = Scenario::of_named(word) {
        return Ok(vec![plan]);
    }
    let path = Path::new(word);
    if crate::trial::read::is_system_file(path) {
        return Ok(vec![Scenario::of_system_file(path, consent)?]);
    }
    Ok(catalog::load(path, Some(consent))?
        .into_iter()
        .map(|trial| trial.plan)
        .collect())
}

fn row(listed: &image::Listed) -> Vec<String> {
    let recipe = &listed.recipe;
    let files = [&recipe.directory, &recipe.program].into_iter().flatten();
    let names = [&recipe.packages, &recipe.wheels, &recipe.conda];
    let names = names
        .into_iter()
        .chain([&recipe.npm, &recipe.go, &recipe.maven]);
    let made_of: Vec<String> = (names.flatten().cloned())
        .chain(files.map(|file| file.display().to_string()))
        .collect();
    vec![
        listed.key.clone(),
        made_of.join(", "),
        format!("{} MB", listed.bytes / 1_000_000),
        format!("{:.1} h ago", listed.unused.as_secs_f64() / 3600.0),
    ]
}
