//! Loads a history in every way that its names and shapes, and the flags, allow.

use std::collections::BTreeSet;

use checkers::calls::Calls;
use checkers::calls::reading::{Choice, FIRST, Given, NO_KEY, Reading};
use checkers::history::dictionary::NIL;
use checkers::history::{Format, Hints, Inferred, Kind, Value};
use checkers::model::Known;

use super::{Check, join, watch};
use crate::exit::Refused;
use crate::store::Recording;

/// The checkers whose verdicts depend on durations, besides those with a bound.
const TIMED: [&str; 4] = ["locks", "leases", "pn-counter", "convergence"];

impl Check {
    /// The plausible readings, the likeliest first, and the format.
    pub(super) fn readings(
        &self,
        files: &[Recording],
    ) -> Result<(Vec<Reading>, Option<Format>), Refused> {
        watch::progress("reading", None, || {
            let (mut all, format, inferred) = self.read(files, &self.hints)?;
            let claims = &self.claims;
            let is_timed = claims
                .iter()
                .any(|claim| claim.bound().is_some() || TIMED.contains(&claim.checker()))
                || claims.is_empty() && all[0].calls.function("grant").is_some();
            for (place, unit) in inferred.units.iter().enumerate().filter(|_| is_timed) {
                let from = if place == 0 { 0 } else { all.len() };
                if place > 0 {
                    let mut hints = self.hints.clone();
                    hints.unit = Some(*unit);
                    // In this unit the history may last too long to be one.
                    all.extend(self.read(files, &hints).into_iter().flat_map(|one| one.0));
                }
                let flag = format!("--time-unit {}", unit.symbol());
                all[from..]
                    .iter_mut()
                    .for_each(|one| one.flags.push(flag.clone()));
            }
            Ok((all, format))
        })
    }

    /// The same check with more flags.
    pub(super) fn with(&self, choices: &[Choice]) -> Self {
        let mut check = self.clone();
        for choice in choices.iter().cloned() {
            match choice {
                Choice::As(word, meaning) if meaning == "fail" => {
                    check.hints.outcomes.push((word, Kind::Fail))
                }
                Choice::As(word, meaning) => check.meanings.push((word, meaning)),
                Choice::Initial(true) => check.trusts_first_reads = true,
                Choice::Initial(false) => check.initial = Some(Value::Nil),
                Choice::Field(name, field) => check.hints.fields.push((name, field)),
                Choice::Key(names) => check.hints.key = Some(names),
                Choice::Model(model) => check.model = Some(model),
                _ => unreachable!("there are no other flags"),
            }
        }
        check
    }

    fn read(&self, files: &[Recording], hints: &Hints) -> Result<Loaded, Refused> {
        let (loaded, inferred) = match files {
            [file] => file.load_with(hints)?,
            files => join::load(files, hints)?,
        };
        let mut calls = loaded.calls;
        calls.leave_out(&self.ignored);
        let mut given = Given::default();
        for (word, meaning) in self.meanings.iter().cloned() {
            match &*meaning {
                "nil" => given.absent.push(word),
                _ => given.meanings.push((word, meaning)),
            }
        }
        given.outcomes.clone_from(&hints.outcomes);
        // The parts of the key that are no fields of the records are inside the values.
        let has_keys = || calls.key.iter().any(|key| *key != NIL);
        let is_field = |name: &&str| {
            inferred.key_fields.iter().any(|one| one == name) || *name == "key" && has_keys()
        };
        let names = hints.key.iter().flat_map(|names| names.split(','));
        let inside = Vec::from_iter(names.filter(|name| !is_field(name)));
        given.key = (!inside.is_empty()).then(|| inside.join(","));
        if files.len() > 1 && hints.key.is_none() && inferred.key_fields == [FIRST] {
            // A file that has only writes does not show that its values are pairs.
            let mut hints = hints.clone();
            hints.key = Some(FIRST.to_owned());
            return self.read(files, &hints);
        }
        given.refusals.clone_from(&self.refusals);
        given.model = self.model;
        given.checkers = self.claims.iter().map(|claim| claim.checker()).collect();
        given.initial.clone_from(&self.initial);
        given.nil_is_unknown = self.nil_is_unknown;
        given.keys_are_databases =
            loaded.format != Some(Format::CallLines) && loaded.format != Some(Format::JsonLines);
        // A model program gets the operations as they were recorded.
        let mut all = match self.model_program {
            Some(_) => vec![Reading::literal(calls)],
            None => Reading::all(calls, &given),
        };
        if let Some(key) = given
            .key
            .filter(|key| key != NO_KEY && all[0].key.is_empty())
        {
            return Err(Refused::not_valid(format!(
                "no operation has {key} as a field or in its value; correct the name after --key"
            )));
        }
        for one in &mut all {
            one.key.splice(..0, inferred.key_fields.iter().cloned());
            if !one.calls.has_phases() {
                one.alternatives
                    .extend(inferred.alternatives.iter().cloned());
            }
            one.said.splice(..0, inferred.said.iter().cloned());
            one.warnings.clone_from(&loaded.warnings);
            self.note_omissions(one, loaded.format, &inferred);
        }
        Ok((all, loaded.format, inferred))
    }

    /// The models that fit equally, if no flag names one.
    pub(super) fn models(&self, calls: &Calls) -> Vec<Known> {
        let claims = &self.claims;
        let is_open = self.model.is_none() && self.model_program.is_none() && !calls.has_phases();
        if !is_open || !claims.iter().all(|claim| claim.checker() == "linearizable") {
            return Vec::new();
        }
        let only = |model: Known| {
            let names = calls.fs.list();
            !names.is_empty()
                && names
                    .iter()
                    .all(|name| model.functions().contains(&&**name))
        };
        if only(Known::FifoQueue) {
            vec![
                Known::FifoQueue,
                Known::UnorderedQueue,
                Known::PriorityQueue,
            ]
        } else if only(Known::Mutex) {
            vec![
                Known::Mutex,
                Known::ReentrantMutex,
                Known::Semaphore(permits(calls)),
            ]
        } else {
            Vec::new()
        }
    }
}

type Loaded = (Vec<Reading>, Option<Format>, Inferred);

/// The fewest permits with which a semaphore explains the grants, and at least two.
fn permits(calls: &Calls) -> u32 {
    let acquire = calls.function("acquire");
    let events =
        (0..calls.len()).filter_map(
            |at| match (Some(calls.f[at]) == acquire, calls.outcome[at]) {
                (true, Kind::Ok) => Some((calls.key[at], calls.ends[at], 1)),
                (false, Kind::Ok | Kind::Info) => Some((calls.key[at], calls.begins[at], -1)),
                _ => None,
            },
        );
    let mut events: Vec<(u32, u32, i32)> = events.collect();
    events.sort_unstable();
    let most = events
        .chunk_by(|one, other| one.0 == other.0)
        .flat_map(|lock| {
            lock.iter().scan(0, |held, event| {
                *held += event.2;
                Some(*held)
            })
        });
    most.max().unwrap_or(0).max(2).unsigned_abs()
}

/// What was not obvious about a reading, as a note.
pub(super) fn note(reading: &Reading) -> Option<String> {
    let phrases = phrases(reading);
    let flags: BTreeSet<&str> = reading.said.iter().map(|(_, flag)| *flag).collect();
    let flags = Vec::from_iter(flags).join(", ");
    (!phrases.is_empty()).then(|| format!("reading: {} (change with {flags})", phrases.join("; ")))
}

pub(super) fn phrases(reading: &Reading) -> Vec<String> {
    reading
        .said
        .iter()
        .map(|(phrase, _)| phrase.clone())
        .collect()
}
