//! Pairs the faults of a trial with what the history says of them.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use checkers::faults::Event;
use checkers::history::Nanos;

use crate::nemesis::fault::Fault;
use crate::nemesis::scheduler::record::Record;
use crate::nemesis::timetable::Step;
use crate::trial::Scenario;

/// An occurrence of a fault. A trigger that never fired has one, without events.
pub(super) struct Planned<'a> {
    pub fault: Fault,
    /// The fault's position in the trial.
    pub entry: usize,
    pub at: Duration,
    /// Whether it is the fault's first.
    pub is_first: bool,
    pub start: Option<&'a Event<'a>>,
    /// What `start` says.
    pub record: Record,
    /// If a promotion was planned: when, and its event.
    pub promotion: Option<(Duration, Option<&'a Event<'a>>)>,
    pub end: Option<&'a Event<'a>>,
}

impl fmt::Display for Planned<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.fault.trigger() {
            Some(trigger) => write!(f, "the {} after {trigger}", self.fault.kind()),
            None => write!(f, "the {} planned at {:?}", self.fault.kind(), self.at),
        }
    }
}

impl<'a> Planned<'a> {
    /// `events` are those from the start of the load on.
    pub(super) fn all(plan: &Scenario, events: &'a [Event<'a>]) -> Vec<Self> {
        let faults = &plan.faults;
        let new = |entry: usize, at, is_first| Self {
            fault: faults[entry].clone(),
            entry,
            at,
            is_first,
            start: None,
            record: Record::default(),
            promotion: None,
            end: None,
        };
        // Without ids, steps of one name were taken in the order of the plan.
        let has_ids = events.iter().any(|event| event.id().is_some());
        let mut untaken: BTreeMap<(&str, Option<i64>), Vec<&Event<'_>>> = BTreeMap::new();
        for event in events.iter().rev() {
            untaken
                .entry((event.f.as_str(), event.id()))
                .or_default()
                .push(event);
        }
        let mut take = |entry: usize, step, id: Option<i64>| {
            untaken
                .get_mut(&(faults[entry].name_of(step), id.filter(|_| has_ids)))?
                .pop()
        };
        let mut timed: BTreeMap<usize, Self> = BTreeMap::new();
        for (at, step, occurrence) in plan.steps() {
            let (entry, id) = (occurrence.entry, occurrence.id);
            let one = timed
                .entry(id)
                .or_insert_with(|| new(entry, at, at == faults[entry].at));
            let event = take(entry, step, i64::try_from(id).ok());
            match step {
                Step::Start => {
                    one.start = event;
                    one.record = Record::of(&event.map(|event| event.value));
                }
                Step::Promotion => one.promotion = Some((at, event)),
                Step::End => one.end = event,
            }
        }
        let mut all: Vec<Self> = timed.into_values().collect();
        for (number, (entry, fault)) in (1..)
            .zip(faults.iter().enumerate())
            .filter(|(_, (_, fault))| fault.trigger().is_some())
        {
            let before = all.len();
            for start in events.iter().filter(|event| event.f == fault.kind()) {
                let record = Record::of(start.value);
                if record.trigger.as_ref().map(|cause| cause.of_fault) != Some(number) {
                    continue;
                }
                all.push(Self {
                    start: Some(start),
                    record,
                    promotion: fault
                        .promote_after
                        .map(|after| (fault.at + after, take(entry, Step::Promotion, start.id()))),
                    end: take(entry, Step::End, start.id()),
                    ..new(entry, fault.at, all.len() == before)
                });
            }
            if all.len() == before {
                all.push(new(entry, fault.at, true));
            }
        }
        all
    }

    /// Whether it repeats a fault at a time that chance or the system chose. The load may have no time
    /// left for it.
    pub(super) fn is_optional(&self) -> bool {
        !self.is_first && (self.fault.irregular || self.fault.trigger().is_some())
    }

    /// How long it was in force, if it ended during the load.
    pub(super) fn lasted(&self) -> Option<Duration> {
        let applied = |record: &Record, otherwise: Nanos| {
            record
                .at_ms
                .map_or(Duration::from_nanos(otherwise), Duration::from_millis)
        };
        let (start, end) = (self.start.filter(|_| self.record.proven)?, self.end?);
        Some(
            applied(&Record::of(end.value), end.began)
                .saturating_sub(applied(&self.record, start.ended)),
        )
    }
}
