//! The replication modes of a system, which are named sets of options.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{SystemFile, Word};
use crate::systems::regions::Region;

/// A replication mode. Headlines name it, and `schism run --modes` compares the modes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "NamedMode")]
pub(crate) struct Mode {
    /// Its name on the command line, which consists of letters, digits and `-`.
    pub name: String,
    /// Its name in reports, if that is another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    label: Option<String>,
    /// The options that select it. Give each mode all options in which the modes differ, also those with their default.
    #[serde(default)]
    pub options: BTreeMap<String, Word>,
    /// The regions in which it is compared. All modes of a comparison get those of the first that has any.
    #[serde(default, rename = "region", skip_serializing_if = "Vec::is_empty")]
    pub regions: Vec<Region>,
}

impl Mode {
    pub(crate) fn label(&self) -> &str {
        self.label.as_deref().unwrap_or(&self.name)
    }
}

impl SystemFile {
    /// Returns the label of the mode that its options select. If they fit no mode, it returns those options.
    pub(crate) fn mode(&self) -> Option<String> {
        let chosen = self.chosen();
        let is_chosen =
            |(name, value): (&String, &Word)| chosen.get(name) == Some(&value.to_string());
        // The options of a server that schism has not started say nothing of its settings.
        let modes = self.modes.iter().filter(|_| self.deploy);
        let fitting = modes
            .clone()
            .filter(|mode| mode.options.iter().all(is_chosen));
        if let Some(mode) = fitting.max_by_key(|mode| mode.options.len()) {
            return Some(mode.label().to_owned());
        }
        let names = BTreeSet::from_iter(modes.flat_map(|mode| mode.options.keys()));
        let set = chosen
            .iter()
            .filter(|(name, value)| names.contains(name) && !value.is_empty());
        set.map(|(name, value)| format!("{name}={value}"))
            .reduce(|all, one| format!("{all}, {one}"))
    }
}
