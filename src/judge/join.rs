//! The files of several clients as one history.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use checkers::Verdict;
use checkers::calls::Calls;
use checkers::calls::reading::names_a_read;
use checkers::history::{Hints, Inferred, NO_ORDER, Op, Process, Read, Value};

use super::Check;
use crate::exit::Refused;
use crate::report::verdict::Status;
use crate::store::{Loaded, Recording};

/// What relates a file to others.
struct Outline {
    keys: BTreeSet<Value>,
    first: i128,
    last: i128,
    /// Whether it only reads or only writes, so that it tests nothing on its own.
    is_one_sided: bool,
}

impl Outline {
    fn is_near(&self, other: &Self) -> bool {
        let gap = self.first.max(other.first) - self.last.min(other.last);
        let longer = (self.last - self.first).max(other.last - other.first);
        !self.keys.is_disjoint(&other.keys)
            && (gap <= longer || self.is_one_sided || other.is_one_sided)
    }
}

impl Check {
    /// Whether these files may be the parts of one history: no client is in two of them, and two have a key in
    /// common at about the same time.
    pub(crate) fn may_belong_together(&self, paths: &[PathBuf]) -> bool {
        let (mut clients, mut outlines) = (BTreeSet::new(), Vec::<Outline>::new());
        let files = Vec::from_iter(paths.iter().cloned().map(Recording::File));
        for file in &files {
            let Ok((Loaded { calls, .. }, inferred)) = file.load_with(&self.hints) else {
                return false;
            };
            let all = || (0..).zip(&calls.f).map(|(call, _)| call);
            let mut names = BTreeSet::from_iter(inferred.clients);
            if names.is_empty() {
                let processes = BTreeSet::from_iter(all().map(|call| calls.process(call)));
                names.extend(processes.iter().map(ToString::to_string));
            }
            if calls.has_phases() || !names.into_iter().all(|name| clients.insert(name)) {
                return false;
            }
            let time = |rank: Option<&u32>| {
                inferred.origin + i128::from(rank.map_or(0, |rank| calls.time(*rank)))
            };
            let names = calls.fs.list();
            outlines.push(Outline {
                keys: BTreeSet::from_iter(&calls.key)
                    .into_iter()
                    .map(|key| calls.value(*key))
                    .collect(),
                first: time(calls.begins.first()),
                last: time(calls.begins.last()),
                is_one_sided: calls.function("txn").is_none()
                    && names
                        .iter()
                        .all(|f| names_a_read(f) == names_a_read(&names[0])),
            });
        }
        let is_near = |at: usize| {
            outlines[..at]
                .iter()
                .any(|other| other.is_near(&outlines[at]))
        };
        (0..outlines.len()).any(is_near) && load(&files, &self.hints).is_ok()
    }

    /// The worst verdict on the files, if each is a history of its own.
    pub(super) fn separately(&self, files: &[Recording]) -> Verdict {
        let check = Self {
            joined: Vec::new(),
            may_be_separate: false,
            ..self.clone()
        };
        let verdicts =
            files.iter().map(
                |file| match check.run(file.path()).map(|one| one.verdict.status) {
                    Ok(Status::Held) => Verdict::Held,
                    Ok(Status::Violated) => Verdict::Violated,
                    _ => Verdict::Undecided,
                },
            );
        verdicts.max().unwrap_or(Verdict::Undecided)
    }
}

/// Merges the events by their times. The processes of different files are different ones.
pub(super) fn load(files: &[Recording], hints: &Hints) -> Result<(Loaded, Inferred), Refused> {
    let mut hints = hints.clone();
    hints.is_part = true;
    let (mut events, mut taken) = (Vec::new(), BTreeSet::new());
    let (mut joined, mut all) = (Read::default(), Inferred::default());
    for file in files {
        let name = file.path().display();
        let (read, inferred) = file.history(&hints)?;
        joined.format = joined.format.or(read.format);
        let (history, warnings) = read
            .history()
            .map_err(|error| Refused::not_valid(format!("{name}: {error}")))?;
        if history.is_untimed() || history.nemesis().any(|op| op.f == *NO_ORDER) {
            return Err(Refused::not_valid(format!(
                "{name} does not say when its operations began and ended, which --join needs"
            )));
        }
        joined
            .warnings
            .extend(warnings.into_iter().map(|mut warning| {
                warning.text = format!("{name}: {warning}");
                warning.line = None;
                warning
            }));
        let mut ops = history.into_ops();
        renumber(&mut ops, &mut taken);
        events.extend(
            ops.into_iter()
                .map(|op| (inferred.origin + i128::from(op.time), op)),
        );
        hints.unit = hints.unit.or(inferred.unit);
        add(&mut all.said, inferred.said);
        add(&mut all.units, inferred.units);
        add(&mut all.key_fields, inferred.key_fields);
        add(&mut all.alternatives, inferred.alternatives);
        add(&mut all.unmodelled, inferred.unmodelled);
    }
    all.is_unordered = true;
    events.sort_by_key(|(time, _)| *time);
    let first = events.first().map_or(0, |(time, _)| *time);
    for (index, (time, op)) in events.into_iter().enumerate() {
        const YEAR: u64 = 365 * 24 * 3_600 * 1_000_000_000;
        let time = u64::try_from(time - first).ok().filter(|time| *time < YEAR);
        let far =
            "the times of the files are over a year apart; --join needs one clock and one unit";
        let time = time.ok_or_else(|| Refused::not_valid(far.to_owned()))?;
        joined.ops.push(Op { index, time, ..op });
    }
    all.said.push((
        format!("the times of {} files as those of one clock", files.len()),
        "--join",
    ));
    let format = joined.format;
    let (history, warnings) = joined
        .history()
        .map_err(|error| Refused::not_valid(format!("the joined history: {error}")))?;
    Ok((
        Loaded {
            calls: Calls::of(&history),
            format,
            warnings,
        },
        all,
    ))
}

/// A process keeps its number unless that is taken.
fn renumber(ops: &mut [Op], taken: &mut BTreeSet<u32>) {
    let (mut numbers, mut free) = (BTreeMap::new(), 0..);
    for op in ops {
        if let Process::Client(own) = &mut op.process {
            *own = *numbers.entry(*own).or_insert_with(|| {
                let mut all = std::iter::once(*own).chain(&mut free);
                all.find(|number| taken.insert(*number))
                    .expect("some number is free")
            });
        }
    }
}

fn add<T: PartialEq>(all: &mut Vec<T>, more: Vec<T>) {
    for one in more {
        if !all.contains(&one) {
            all.push(one);
        }
    }
}
