//! Loads a file in every way in which it can plausibly be read, and keeps only the verdicts that all
//! readings share.

use std::collections::BTreeSet;

use checkers::calls::Calls;
use checkers::calls::reading::{Given, NO_KEY, Reading};
use checkers::history::dictionary::NIL;
use checkers::history::{Format, Hints, Inferred, Kind};
use checkers::model::Known;
use checkers::{Report, Verdict};

use super::{Check, Refusal, failed, not_valid, watch};
use crate::store::Recording;

/// The checkers whose verdicts depend on durations, besides those with a bound.
const TIMED: [&str; 4] = ["locks", "leases", "pn-counter", "convergence"];

impl Check {
    /// The plausible readings, the likeliest first, and the format.
    pub(super) fn readings(
        &self,
        recording: &Recording,
    ) -> Result<(Vec<Reading>, Option<Format>), Refusal> {
        watch::progress("reading", None, || {
            let (mut all, format, inferred) = self.granted(recording, &self.hints)?;
            let claims = &self.request.claims;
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
                    all.extend(
                        self.granted(recording, &hints)
                            .into_iter()
                            .flat_map(|one| one.0),
                    );
                }
                let flag = format!("--time-unit {}", unit.symbol());
                all[from..]
                    .iter_mut()
                    .for_each(|one| one.flags.push(flag.clone()));
            }
            Ok((all, format))
        })
    }

    /// The readings as they are, and with each unknown field that may say whether a call succeeded.
    fn granted(&self, recording: &Recording, hints: &Hints) -> Result<Loaded, Refusal> {
        let (mut all, format, inferred) = self.keyed(recording, hints)?;
        let plain = all.len();
        for name in &inferred.successes {
            let flag = format!("--field {name}=none");
            all[..plain]
                .iter_mut()
                .for_each(|one| one.flags.push(flag.clone()));
            let mut hints = hints.clone();
            hints.fields.push((name.clone(), "success".to_owned()));
            for mut one in self
                .keyed(recording, &hints)
                .into_iter()
                .flat_map(|one| one.0)
            {
                one.flags.push(format!("--field {name}=success"));
                one.said
                    .push((format!("false in {name} as a refusal"), "--field"));
                all.push(one);
            }
        }
        if all.len() > plain {
            all = Reading::plausible(all);
        }
        Ok((all, format, inferred))
    }

    /// The readings without a key, and with each unknown field that may be one.
    fn keyed(&self, recording: &Recording, hints: &Hints) -> Result<Loaded, Refusal> {
        let (mut all, format, inferred) = self.read(recording, hints)?;
        let has_keys = || {
            all.iter()
                .any(|one| one.calls.key.iter().any(|key| *key != NIL))
        };
        if let Some(key) = hints
            .key
            .as_ref()
            .filter(|key| *key != NO_KEY && !has_keys())
        {
            return Err(not_valid(format!(
                "no operation has {key} as a field or in its value; correct the name after --key"
            )));
        }
        if has_keys() {
            return Ok((all, format, inferred));
        }
        // An unlikely key must explain what no key explains, so most files are not read again for it.
        let surprises = match inferred.unlikely_keys.is_empty() {
            true => 0,
            false => all[0].surprises(),
        };
        let unlikely = inferred.unlikely_keys.iter().filter(|_| surprises > 0);
        let plain = all.len();
        for key in inferred.keys.iter().chain(unlikely) {
            let mut hints = hints.clone();
            hints.key = Some(key.clone());
            for mut one in self.read(recording, &hints)?.0 {
                if inferred.keys.contains(key) || one.confirms_keys() && one.surprises() < surprises
                {
                    one.flags.push(format!("--key {key}"));
                    all.push(one);
                }
            }
        }
        if all.len() == plain {
            return Ok((all, format, inferred));
        }
        all[..plain]
            .iter_mut()
            .for_each(|one| one.flags.push(format!("--key {NO_KEY}")));
        Ok((Reading::plausible(all), format, inferred))
    }

    fn read(&self, recording: &Recording, hints: &Hints) -> Result<Loaded, Refusal> {
        let (loaded, inferred) = recording.load_with(hints).map_err(|error| failed(&error))?;
        let mut calls = loaded.calls;
        calls.leave_out(&self.ignored);
        let mut given = Given::default();
        given.meanings.clone_from(&self.meanings);
        given.key.clone_from(&hints.key);
        given.refusals.clone_from(&self.refusals);
        given.model = self.request.model;
        given.checkers = self
            .request
            .claims
            .iter()
            .map(|claim| claim.checker())
            .collect();
        given.initial.clone_from(&self.request.initial);
        given.nil_is_unknown = self.request.nil_is_unknown;
        given.keys_are_databases =
            loaded.format != Some(Format::CallLines) && loaded.format != Some(Format::JsonLines);
        // A model program gets the operations as they were recorded.
        let mut all = match self.model_program {
            Some(_) => vec![Reading::literal(calls)],
            None => Reading::all(calls, &given),
        };
        for one in &mut all {
            one.said.splice(..0, inferred.said.iter().cloned());
            one.warnings.clone_from(&loaded.warnings);
        }
        Ok((all, loaded.format, inferred))
    }

    /// The models that fit equally, if no flag names one.
    pub(super) fn models(&self, calls: &Calls) -> Vec<Known> {
        let claims = &self.request.claims;
        let is_open =
            self.request.model.is_none() && self.model_program.is_none() && !calls.has_phases();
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
    let phrases: Vec<&str> = reading.said.iter().map(|(phrase, _)| &**phrase).collect();
    let flags: BTreeSet<&str> = reading.said.iter().map(|(_, flag)| *flag).collect();
    let flags = Vec::from_iter(flags).join(", ");
    (!phrases.is_empty()).then(|| format!("reading: {} (change with {flags})", phrases.join("; ")))
}

pub(super) fn worst(reports: &[Report]) -> Verdict {
    let verdicts = reports.iter().map(|report| report.verdict);
    verdicts.max().unwrap_or(Verdict::Undecided)
}

/// Makes undecided what the readings disagree on. Each of `all` has its flags, and its reports.
pub(super) fn agree(shown: &mut [Report], all: &[(String, Vec<Report>)]) {
    let names = |reports: &[Report]| Vec::from_iter(reports.iter().map(|one| one.checker.clone()));
    let are_alike = all
        .iter()
        .all(|(_, reports)| names(reports) == names(shown));
    for (place, report) in shown.iter_mut().enumerate() {
        let of = |reports: &[Report]| {
            if are_alike {
                reports[place].verdict
            } else {
                worst(reports)
            }
        };
        if all.iter().all(|(_, reports)| of(reports) == of(&all[0].1)) {
            continue;
        }
        let each = all.iter().map(|(flags, reports)| match of(reports) {
            Verdict::Held => format!("held with {flags}"),
            Verdict::Violated => format!("violated with {flags}"),
            Verdict::Undecided => format!("undecided with {flags}"),
        });
        let each = each.collect::<Vec<_>>().join("; ");
        report.why = Some(format!("it depends on how the history is read: {each}"));
        report.verdict = Verdict::Undecided;
        report.anomalies.clear();
    }
}
