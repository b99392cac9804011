//! The flag `--options`.

use clap::Args;

use super::Refused;
use crate::systems::description::Word;
use crate::trial::Scenario;

#[derive(Clone, Debug, Default, Args)]
pub(super) struct OptionsArgs {
    /// An option of the system, such as version=16. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = option)]
    pub options: Vec<(String, Word)>,
}

#[derive(Clone, Debug, Default, Args)]
pub(super) struct UpgradeArgs {
    /// The old version of upgrades, in place of operations.upgrade-from: version=1.2.0. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = option)]
    pub upgrade_from: Vec<(String, Word)>,
}

impl UpgradeArgs {
    pub(super) fn apply(&self, base: &mut Scenario) -> Result<(), Refused> {
        choose(&self.upgrade_from, &mut base.clone())?;
        if let Some(system) = base
            .system
            .described_mut()
            .filter(|_| !self.upgrade_from.is_empty())
        {
            system.operations.upgrade_from = self.upgrade_from.iter().cloned().collect();
        }
        hide(&self.upgrade_from, base)
    }
}

/// Options as they are typed, without secrets, each after a space.
pub(super) fn words(flag: &str, options: &[(String, Word)]) -> String {
    let words = options
        .iter()
        .map(|(name, value)| crate::secrets::scrub(&format!("{name}={value}")));
    words
        .map(|word| format!(" --{flag} {}", crate::hosts::remote::quote(&word)))
        .collect()
}

pub(super) fn option(text: &str) -> Result<(String, Word), String> {
    let (name, value) = text.split_once('=').ok_or("write NAME=VALUE")?;
    let word = match (value.parse(), value.parse()) {
        (Ok(truth), _) => Word::Truth(truth),
        (_, Ok(number)) => Word::Number(number),
        _ => Word::Text(value.to_owned()),
    };
    Ok((name.to_owned(), word))
}

impl OptionsArgs {
    pub(super) fn words(&self) -> String {
        words("options", &self.options)
    }

    pub(super) fn apply(&self, plan: &mut Scenario) -> Result<(), Refused> {
        choose(&self.options, plan)
    }
}

pub(super) fn choose(options: &[(String, Word)], plan: &mut Scenario) -> Result<(), Refused> {
    if !options.is_empty() && plan.system.described().is_none() {
        let system = plan.system.name();
        return Err(Refused::usage(format!(
            "--options is for databases that a file describes; the settings of {system} are those of a trial"
        )));
    }
    plan.choose(options.iter().cloned().collect())
        .map_err(Refused::usage)?;
    hide(options, plan)
}

/// An option may be a password.
fn hide(options: &[(String, Word)], plan: &mut Scenario) -> Result<(), Refused> {
    if !options.is_empty() {
        *plan = plan.clone().without_secrets("".as_ref())?;
    }
    Ok(())
}
