//! Tables by name whose order matters. Users write `[role.NAME]`, and a stored trial has a list.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{self, value::SeqAccessDeserializer};
use serde::{Deserialize, Deserializer};

pub(super) trait Named {
    fn name(&mut self) -> &mut String;
}

pub(super) fn read<'de, T: Named + Deserialize<'de>, D: Deserializer<'de>>(
    from: D,
) -> Result<Vec<T>, D::Error> {
    struct Visitor<T>(PhantomData<T>);
    impl<'de, T: Named + Deserialize<'de>> de::Visitor<'de> for Visitor<T> {
        type Value = Vec<T>;
        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a table for each name")
        }
        fn visit_seq<A: de::SeqAccess<'de>>(self, list: A) -> Result<Vec<T>, A::Error> {
            Vec::deserialize(SeqAccessDeserializer::new(list))
        }
        fn visit_map<A: de::MapAccess<'de>>(self, mut tables: A) -> Result<Vec<T>, A::Error> {
            let mut all = Vec::new();
            while let Some((name, mut one)) = tables.next_entry::<String, T>()? {
                *one.name() = name;
                all.push(one);
            }
            Ok(all)
        }
    }
    from.deserialize_any(Visitor(PhantomData))
}

/// Restores the order of the file, which reading loses.
pub(super) fn order<T: Named>(all: &mut [T], written: Option<&toml::Value>) {
    let names = written
        .and_then(toml::Value::as_table)
        .into_iter()
        .flat_map(toml::Table::keys);
    for name in names {
        if let Some(at) = all.iter_mut().position(|one| one.name() == name) {
            all[at..].rotate_left(1);
        }
    }
}

/// A name becomes part of variables and paths.
pub(super) fn check(name: &str) -> Result<(), String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    match name.starts_with(|c: char| c.is_ascii_alphabetic()) && name.chars().all(is_plain) {
        true => Ok(()),
        false => Err(format!(
            "the name {name:?} must begin with a letter, and consist of letters, digits, `-` and `_`"
        )),
    }
}
