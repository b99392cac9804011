//! The lab that tests without the usual harness enter.

use schism::hosts::lab::{self, Entered, Lab, LabSpec};

/// Enters a lab. The process that waits outside ends with the exit code of the one inside.
pub(crate) fn enter(spec: &LabSpec) -> Lab {
    match lab::enter(spec) {
        Ok(Entered::Inside(lab)) => lab,
        Ok(Entered::Outside(code)) => std::process::exit(code.into()),
        Err(error) => panic!("there is no lab: failed to {error}"),
    }
}
