//! The keys that releases had under `[explore]`. They move to their tables as a file is read.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use toml::{Table, Value};

use super::survival::{After, Workaround};
use super::tables::{Exploring, Failover, Guarantees, Operating, Timing};
use super::{SystemFile, Word};
use crate::settings::{Pattern, Span};

macro_rules! moved {
    ($($table:ident.$key:ident: $type:ty,)*) => {
        const MOVED: &[(&str, &str)] = &[$((stringify!($table), stringify!($key))),*];

        /// The configurations that are tested. The keys of `[promises]`, `[operations]` and `[timing]` also work here, but are deprecated.
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
        #[serde(deny_unknown_fields, default, rename_all = "kebab-case")]
        #[schemars(rename = "Exploring")]
        pub(crate) struct Written {
            /// The options of the standard trials, unless `--options` names others.
            options: BTreeMap<String, Word>,
            /// Options that weaken no promise, with the values to draw from.
            vary: BTreeMap<String, Vec<Word>>,
            /// The cluster sizes to draw from, in a lab. Default: 3.
            nodes: Vec<u8>,
            $(
                #[schemars(extend("deprecated" = true), description = concat!("Write it under `[", stringify!($table), "]`."))]
                $key: Option<$type>,
            )*
        }
    };
}

moved! {
    promises.claims: Vec<String>,
    promises.survives: Vec<String>,
    promises.except_after: BTreeMap<String, After>,
    promises.workarounds: Vec<Workaround>,
    promises.failover: Failover,
    promises.in_memory: bool,
    promises.separate_cas: bool,
    promises.needs_majority: bool,
    promises.fatal: Vec<Pattern>,
    operations.actions: BTreeMap<String, String>,
    operations.proofs: BTreeMap<String, String>,
    operations.upgrade_from: BTreeMap<String, Word>,
    operations.upgrade: BTreeMap<String, Word>,
    operations.rolling_upgrades: bool,
    operations.files: String,
    timing.failover_within: Span,
    timing.recovery: Span,
}

/// Tables of both places are joined. Any other value may stand in only one.
pub(crate) fn move_keys(file: &mut Table) -> Result<(), String> {
    for (name, key) in MOVED {
        let key = key.replace('_', "-");
        let old = file
            .get_mut("explore")
            .and_then(|explore| explore.as_table_mut()?.remove(&key));
        let (Some(old), Value::Table(table)) =
            (old, file.entry(*name).or_insert(Table::new().into()))
        else {
            continue;
        };
        match (table.get_mut(&key), old) {
            (None, old) => drop(table.insert(key, old)),
            (Some(Value::Table(new)), Value::Table(old))
                if old.keys().all(|key| !new.contains_key(key)) =>
            {
                new.extend(old)
            }
            _ => {
                return Err(format!(
                    "both {name}.{key} and explore.{key} are set; remove explore.{key}"
                ));
            }
        }
    }
    Ok(())
}

#[derive(Serialize, Deserialize)]
struct Tables<E> {
    promises: Guarantees,
    operations: Operating,
    timing: Timing,
    explore: E,
}

impl<'de> Deserialize<'de> for SystemFile {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let mut system = Self::deserialize(from)?;
        system.take_written().map_err(de::Error::custom)?;
        Ok(system)
    }
}

impl Serialize for SystemFile {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, to)
    }
}

impl SystemFile {
    fn take_written(&mut self) -> Result<(), Box<dyn std::error::Error>> {
        let Some(explore) = self.written.take() else {
            return Ok(());
        };
        let mut file = Table::try_from(Tables {
            promises: self.promises.clone(),
            operations: self.operations.clone(),
            timing: self.timing.clone(),
            explore,
        })?;
        move_keys(&mut file)?;
        let all: Tables<Exploring> = file.try_into()?;
        (self.promises, self.operations, self.timing, self.explore) =
            (all.promises, all.operations, all.timing, all.explore);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_released_key_means_what_the_new_one_does() {
        let examples: Table = include_str!("../../cli/reference/examples.toml")
            .parse()
            .unwrap();
        for (table, key) in MOVED {
            let key = key.replace('_', "-");
            let value = ["Guarantees", "Operating", "Timing"]
                .iter()
                .find_map(|name| examples[*name].get(&key))
                .unwrap();
            let [old, new] = ["explore", table].map(|table| format!("{table}.{key} = {value}\n"));
            let system: SystemFile = toml::from_str(&old).unwrap();
            assert!(
                system == toml::from_str(&new).unwrap() && system != SystemFile::default(),
                "{key}"
            );
            assert!(!toml::to_string(&system).unwrap().contains("explore"));
            assert!(
                toml::from_str::<SystemFile>(&(old + &new))
                    .unwrap_err()
                    .to_string()
                    .contains("remove explore.")
            );
        }
    }
}
