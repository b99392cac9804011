//! `schism doctor NAME`: whether this machine can get the software of a system.

use std::io::Write;
use std::path::Path;

use clap::Args;

use super::Refused;
use super::image::{self, ImagesArgs};
use super::options::OptionsArgs;
use crate::hosts::doctor::{self, DoctorArgs, Finding, Status};
use crate::hosts::image::managers::{Manager, Source};
use crate::hosts::image::{ImageError, Images, Recipe};
use crate::report::distinct;
use crate::trial::Scenario;

/// Say what is missing here, what that costs, and how to fix it.
#[derive(Debug, Args)]
pub(crate) struct DoctorCommand {
    #[command(flatten)]
    args: DoctorArgs,
    #[command(flatten)]
    options: OptionsArgs,
}

/// Returns the exit code.
pub(crate) fn run(
    DoctorCommand { args, options }: &DoctorCommand,
    out: &mut impl Write,
    console: &super::Console,
) -> Result<u8, Refused> {
    let (consent, mut progress) = (console.consent()?, console.stderr);
    let Some(subject) = args.subject() else {
        if !options.options.is_empty() {
            return Err(Refused::usage(
                "--options needs a system: schism doctor NAME --options …",
            ));
        }
        return doctor::run(args, out, consent).map_err(Refused::failed);
    };
    let mut plans = match image::plans_of(subject, consent) {
        Ok(plans) => plans,
        Err(error) if Path::new(subject).exists() => return Err(Refused::usage(error.to_string())),
        Err(_) => {
            let others = "trial and system files, and the names of `schism list systems`";
            return doctor::run(args, out, consent)
                .map_err(|error| Refused::failed(format!("{error}; doctor also takes {others}")));
        }
    };
    plans.iter_mut().try_for_each(|plan| options.apply(plan))?;
    let images = ImagesArgs::default().images()?;
    let mut findings = Vec::new();
    if plans.iter().any(Scenario::uses_lab) {
        findings = doctor::machine(None);
    }
    for recipe in &image::lab_recipes(&plans) {
        findings.extend(check(recipe, &images, &mut progress));
    }
    let systems = plans.iter().filter_map(|plan| plan.system.described());
    for recipe in &distinct(systems.map(|system| system.fill_in(&system.client.drivers))) {
        findings.extend(check(recipe, &images.of_clients(), &mut progress));
    }
    doctor::print(args, &findings, Some(subject), out).map_err(Refused::failed)
}

fn check(recipe: &Recipe, images: &Images, progress: &mut dyn FnMut(&str)) -> Vec<Finding> {
    let is_built = match images.has(recipe) {
        Ok(is_built) => is_built,
        Err(error) => return vec![finding("image", Err(error))],
    };
    let mut outlook = |manager: Manager, names: &[String]| {
        if is_built {
            return Ok("built".to_owned());
        }
        Ok(match manager.source()? {
            _ if manager == Manager::Apt => format!(
                "{} packages to download",
                images.count_packages(names, progress)?
            ),
            Source::Installed(_) => "to download".to_owned(),
            Source::Conda(conda) => {
                format!("{} will fetch {} first", conda.display(), manager.name())
            }
            Source::Through(other) => {
                format!("{} will fetch {} first", other.name(), manager.name())
            }
        })
    };
    let findings = recipe.managers().map(|(manager, names)| {
        let seen = outlook(manager, names).map(|seen| format!("{} ({seen})", names.join(", ")));
        finding(manager.name(), seen)
    });
    findings.collect()
}

fn finding(id: &str, seen: Result<String, ImageError>) -> Finding {
    let (status, seen, costs, fix) = match seen {
        Ok(seen) => (Status::Ok, seen, "", String::new()),
        Err(ImageError::MissingTool { tool, what, how }) => {
            (Status::Fail, format!("{tool} not found"), what, how)
        }
        Err(error) => (
            Status::Fail,
            format!("failed to {error}"),
            "every run of it",
            String::new(),
        ),
    };
    Finding {
        id: id.to_owned(),
        status,
        seen,
        costs: costs.to_owned(),
        fix,
    }
}
