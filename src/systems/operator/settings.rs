//! Reads the settings back from the server, so that a run is of the configuration that it names.

use super::{Operator, held};
use crate::hosts::{DbError, Node};
use crate::systems::host::wrong;

/// The file of a run with what the step `settings` printed.
pub(super) const SETTINGS: &str = "settings.txt";

impl Operator {
    pub(super) async fn prove_settings(&self, node: &Node) -> Result<(), DbError> {
        let Some(step) = &self.shared.options.steps.settings else {
            return Ok(());
        };
        let said = self
            .stage()
            .step("settings", Some(step), node, None)
            .await?;
        let refused = |cause: String| Err(wrong("prove the settings", &node.name, cause));
        if !said.contains('=') {
            return refused("the step settings printed no name=value; correct it".to_owned());
        }
        let (chosen, changed) = (
            self.shared.options.chosen(),
            held(&self.shared.changed).get(&node.name).cloned(),
        );
        for (name, value) in said.lines().filter_map(|line| line.split_once('=')) {
            let (name, value) = (name.trim(), value.trim());
            let wanted = changed
                .as_ref()
                .and_then(|changed| changed.get(name)?.as_str())
                .or(chosen.get(name).map(String::as_str));
            if let Some(wanted) = wanted.filter(|wanted| !wanted.eq_ignore_ascii_case(value)) {
                return refused(format!(
                    "the server reports {name}={value}, and the trial chose {wanted}; correct the step start or promote"
                ));
            }
        }
        *held(&self.settings) += &format!("# {}\n{said}\n", node.name);
        Ok(())
    }
}
