//! The flag `--options`.

use clap::Args;

use super::Refused;
use crate::systems::{SystemName, own};
use crate::trial::Plan;

#[derive(Debug, Args)]
pub(super) struct OptionsArgs {
    /// An option of the system, such as version=16. Can be repeated.
    #[arg(long = "option", visible_alias = "options", value_name = "NAME=VALUE", value_parser = option)]
    pub options: Vec<(String, own::Word)>,
}

pub(super) fn option(text: &str) -> Result<(String, own::Word), String> {
    let (name, value) = text.split_once('=').ok_or("write NAME=VALUE")?;
    let word = match (value.parse(), value.parse()) {
        (Ok(truth), _) => own::Word::Truth(truth),
        (_, Ok(number)) => own::Word::Number(number),
        _ => own::Word::Text(value.to_owned()),
    };
    Ok((name.to_owned(), word))
}

impl OptionsArgs {
    pub(super) fn apply(&self, plan: &mut Plan) -> Result<(), Refused> {
        choose(&self.options, plan)
    }
}

pub(super) fn choose(options: &[(String, own::Word)], plan: &mut Plan) -> Result<(), Refused> {
    if !options.is_empty() && plan.system != SystemName::Own {
        let system = plan.system_name();
        return Err(Refused::usage(format!(
            "--option is for databases that a file describes; the settings of {system} are those of a trial"
        )));
    }
    plan.own
        .choose(options.iter().cloned().collect())
        .map_err(Refused::usage)
}
