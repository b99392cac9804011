//! The shards of a running cluster, and the names that put the workload's keys on all of them.
//!
//! Workloads number their keys, and the numbers take the shards in turn. A key gets to its shard by a hash tag, or
//! else by a name whose shard the operator has asked for beforehand.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, OnceLock};

use checkers::history::Value;

use super::arguments;
use crate::hosts::held;

/// The maximum number of shards.
pub(super) const MOST: usize = 32;

/// Empty unless the system has the step `shard`.
#[derive(Debug, Default)]
pub(crate) struct Shards {
    members: OnceLock<Vec<Vec<usize>>>,
    keys: Mutex<Keys>,
}

#[derive(Debug, Default)]
pub(super) struct Keys {
    /// The shard that the seed has chosen: the keys begin there, and linked faults hit it.
    pub focus: usize,
    /// Whether all keys go there, since transactions cannot cross shards.
    pub stay_together: bool,
    /// A hash tag for each shard, if tags decide.
    pub tags: Vec<String>,
    /// Unused names for each shard, if they do not.
    pub spare: Vec<VecDeque<String>>,
    /// The name of each key so far, and its shard if that is known.
    pub placed: BTreeMap<String, (String, Option<usize>)>,
}

/// A key that goes to a certain shard, and that no workload uses.
pub(crate) fn pinned(key: &str, shard: usize) -> String {
    format!("{key}-on-{shard}")
}

/// The key of an operation, or the first one of a transaction.
pub(crate) fn first_key(key: Option<&Value>, argument: &Value) -> Option<String> {
    let of_step = || argument.as_list()?.first()?.as_list()?.get(1);
    let key = key.filter(|key| **key != Value::Nil).or_else(of_step)?;
    arguments::text(key.as_list().map_or(Some(key), <[Value]>::first)?)
}

impl Shards {
    /// The nodes of each shard, by position.
    pub(crate) fn members(&self) -> &[Vec<usize>] {
        self.members.get().map_or(&[], Vec::as_slice)
    }

    pub(super) fn record(&self, members: Vec<Vec<usize>>, seed: u64, stay_together: bool) {
        let count = self.members.get_or_init(|| members).len();
        *self.keys() = Keys {
            focus: usize::try_from(seed % count as u64).unwrap_or_default(),
            stay_together,
            spare: vec![VecDeque::new(); count],
            ..Keys::default()
        };
    }

    pub(crate) fn of_node(&self, node: usize) -> Option<usize> {
        self.members()
            .iter()
            .position(|members| members.contains(&node))
    }

    pub(super) fn keys(&self) -> MutexGuard<'_, Keys> {
        held(&self.keys)
    }

    /// The name of a workload's key, without the prefix of the run.
    pub(super) fn name(&self, key: String) -> String {
        let count = self.members().len();
        if count == 0 {
            return key;
        }
        let mut keys = self.keys();
        if let Some((name, _)) = keys.placed.get(&key) {
            return name.clone();
        }
        let stem = key.trim_end_matches(|c: char| c.is_ascii_digit());
        let number = key[stem.len()..].parse::<usize>().unwrap_or_default();
        let shard = match (stem.ends_with("-on-"), keys.stay_together) {
            (true, _) => number % count,
            (_, true) => keys.focus,
            _ => (number % count + keys.focus) % count,
        };
        let tagged = keys.tags.get(shard).map(|tag| format!("{tag}{key}"));
        let placed = match tagged.or_else(|| keys.spare[shard].pop_front()) {
            Some(name) => (name, Some(shard)),
            None => (key.clone(), None),
        };
        keys.placed.entry(key).or_insert(placed).0.clone()
    }

    /// The shard of an operation whose keys have their names.
    pub(crate) fn of_operation(&self, key: Option<&Value>, argument: &Value) -> Option<usize> {
        self.members.get()?;
        self.keys().placed.get(&first_key(key, argument)?)?.1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn three(stay_together: bool) -> Shards {
        let shards = Shards::default();
        shards.record(vec![vec![0, 3], vec![1, 4], vec![2, 5]], 7, stay_together);
        shards
    }

    fn shard(shards: &Shards, key: &str) -> Option<usize> {
        shards.name(key.to_owned());
        shards.of_operation(Some(&Value::str(key)), &Value::Nil)
    }

    #[test]
    fn keys_take_the_shards_in_turn_from_that_of_the_seed() {
        let shards = three(false);
        shards.keys().tags = ["{a}", "{b}", "{c}"].map(String::from).into();
        assert_eq!(
            ["r1", "r2", "r3"].map(|key| shard(&shards, key)),
            [2, 0, 1].map(Some)
        );
        assert_eq!(shards.name("r1".into()), "{c}r1");
        assert_eq!(shard(&shards, &pinned("r0", 0)), Some(0));
        let step = Value::List(vec![Value::str("r"), Value::str("r2"), Value::Nil]);
        assert_eq!(shards.of_operation(None, &Value::List(vec![step])), Some(0));
    }

    #[test]
    fn a_key_keeps_its_name_and_has_no_shard_if_the_spare_names_ran_out() {
        let shards = three(true);
        shards.keys().spare[1].push_back("k9".into());
        assert_eq!(
            (shard(&shards, "r1"), shard(&shards, "r2")),
            (Some(1), None)
        );
        shards.keys().spare[1].push_back("k12".into());
        assert_eq!(
            ["r1", "r2"].map(|key| shards.name(key.into())),
            ["k9", "r2"]
        );
    }
}
