//! The lab on platforms without Linux's namespaces: every use of it says what it needs.

use std::io::Write;

use super::{Entered, LabError, LabSpec};
use crate::consent::Consent;
use crate::hosts::inventory::Host;

/// Hosts on this machine; needs Linux.
#[derive(Debug, clap::Args)]
pub struct LabArgs {
    #[arg(hide = true, trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<String>,
}

pub(crate) struct Distances;

impl Distances {
    pub(crate) fn lay(ways: &[(usize, usize, std::time::Duration)]) -> Result<Self, LabError> {
        ways.first().map_or(Ok(Self), |_| needs_linux())
    }
}

fn needs_linux<T>() -> Result<T, LabError> {
    let remedy = "it needs Linux; use `schism sim`, or name Linux hosts in an inventory";
    Err(LabError::step("make a lab", remedy))
}

/// # Errors
///
/// Always.
pub fn enter(_: &LabSpec) -> Result<Entered, LabError> {
    needs_linux()
}

/// # Errors
///
/// Always.
pub fn run(_: &LabArgs, _: &mut impl Write) -> Result<u8, LabError> {
    needs_linux()
}

/// # Errors
///
/// Always.
pub fn running_hosts(_: Consent) -> Result<Vec<Host>, LabError> {
    needs_linux()
}
