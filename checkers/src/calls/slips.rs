//! Repairs the common slips of a file while it is read, by the rules of
//! [`repair`](crate::history::repair), so that it need not be read again as operations.
//!
//! These are the frequent repairs that need only what came before. The others, and all errors, make the calls
//! [irregular](Calls::irregular).

use rustc_hash::FxHashMap;

use super::{Calls, Entry, GONE, NO_VALUE, NOWHERE, SAME};
use crate::history::dictionary::Interned;
use crate::history::repair::{self, Clock};
use crate::history::{Ending, Format, Kind, Nanos, Process, Warning};

#[derive(Clone, Debug, Default)]
pub(super) struct Slips {
    by_order: bool,
    clock: Clock,
    /// The time that the file gives the current event, and the invocations whose times were raised.
    given: Nanos,
    raised: FxHashMap<u32, Nanos>,
    /// Whether some operation ended before events above its invocation, and whether one ended before
    /// it began. The first without the second may mean that the events are out of order.
    ends_early: bool,
    steps_back: bool,
    /// By place of a process that went on after `info`: its present place.
    moved: FxHashMap<u32, u32>,
    /// The new places, and the line and the process of the first.
    new: Vec<u32>,
    first: Option<(usize, Process)>,
    events: usize,
    line: usize,
}

impl Slips {
    /// The time of an event, raised if it goes back.
    #[inline]
    pub(super) fn time(&mut self, line: usize, time: Nanos, kind: Kind, is_client: bool) -> Nanos {
        self.given = time;
        self.clock.set(time, kind, is_client, line, self.by_order)
    }

    #[inline]
    pub(super) fn count(&mut self, line: usize) {
        (self.events, self.line) = (self.events + 1, line);
    }

    pub(super) fn has_raised(&self) -> bool {
        self.clock.has_raised()
    }
}

impl Calls {
    /// No calls yet, of a file whose slips are repaired.
    pub(crate) fn repairing(format: Format) -> Self {
        let slips = Slips {
            by_order: repair::is_by_order(Some(format)),
            ..Slips::default()
        };
        Self {
            slips: Some(Box::new(slips)),
            ..Self::default()
        }
    }

    /// The process of an entry, after earlier repairs.
    #[inline]
    pub(super) fn present(&mut self, entry: &Entry<'_>) -> u32 {
        match &self.slips {
            Some(slips) if !slips.moved.is_empty() || slips.has_raised() => self.after_slips(entry),
            _ => entry.process,
        }
    }

    fn after_slips(&mut self, entry: &Entry<'_>) -> u32 {
        let slips = self.slips.as_ref().expect("it has slips");
        let process = slips
            .moved
            .get(&entry.process)
            .copied()
            .unwrap_or(entry.process);
        if slips.given == self.last_time {
            return process;
        }
        let open = self.open.get(process as usize).copied();
        let began = open.and_then(|open| Some((open, self.time(*self.begins.get(open as usize)?))));
        let call = super::narrow(self.len());
        let slips = self.slips.as_mut().expect("it has slips");
        match began {
            _ if entry.kind == Kind::Invoke => drop(slips.raised.insert(call, slips.given)),
            Some((call, began)) => {
                slips.ends_early |= slips.given < began;
                slips.steps_back |= slips.given < slips.raised.get(&call).copied().unwrap_or(began);
            }
            None => {}
        }
        process
    }

    /// A new process for one that goes on after `info`; none if that is not what is wrong.
    #[cold]
    pub(super) fn restart(&mut self, entry: &Entry<'_>, open: u32) -> Option<usize> {
        let slips = self.slips.as_mut().filter(|_| open == GONE)?;
        let old = self.processes.list()[entry.process as usize];
        let place = self.processes.reserve();
        slips.first.get_or_insert((entry.line, old));
        slips.moved.insert(entry.process, place);
        slips.new.push(place);
        self.open
            .resize(self.open.len().max(place as usize + 1), NOWHERE);
        Some(place as usize)
    }

    /// Takes what a reader says at the end, and returns it with what was repaired.
    pub(crate) fn repaired(&mut self, ending: Ending) -> Vec<Warning> {
        let mut warnings = ending.warnings;
        self.timeless |= warnings.iter().any(Warning::is_untimed);
        warnings.retain(|warning| !warning.is_untimed());
        if self.has_lookalikes() {
            self.refuse(0, "numbers stand in it as numbers and as text");
        }
        self.values.forget_index();
        let slips = self.slips.take().unwrap_or_default();
        if slips.by_order && slips.ends_early && !slips.steps_back {
            self.refuse(0, "its events may be out of order");
        }
        if self.is_empty() && slips.events > self.nemesis.len() {
            self.refuse(0, "it has only completions");
        }
        let line = (slips.events > 0).then_some(slips.line);
        warnings.extend(
            ending
                .truncated
                .then(|| Warning::truncated(line, slips.events)),
        );
        let numbers: Vec<u32> = slips
            .new
            .iter()
            .map(|place| self.processes.name(*place))
            .collect();
        if let (Some((line, Process::Client(old))), Some(new)) = (slips.first, numbers.first()) {
            warnings.push(repair::restarted(line, old, *new));
        }
        warnings.extend(slips.clock.warning());
        warnings
    }

    /// Whether some number stands as a number and as text, both among the keys or both among the values.
    /// The names of maps are always text.
    pub(super) fn has_lookalikes(&self) -> bool {
        const KEY: u8 = 1;
        const VALUE: u8 = 2;
        let twins = self.values.lookalikes();
        if twins.is_empty() {
            return false;
        }
        let mut uses = vec![0_u8; self.values.len()];
        self.key.iter().for_each(|key| uses[*key as usize] |= KEY);
        let values = [&self.argument, &self.second, &self.result]
            .into_iter()
            .flatten();
        for value in values.filter(|value| ![NO_VALUE, SAME].contains(value)) {
            uses[*value as usize] |= VALUE;
        }
        // A value is numbered after its parts.
        for number in (0..super::narrow(uses.len())).rev() {
            match self.values.get(number) {
                _ if uses[number as usize] == 0 => {}
                Interned::List(items) => {
                    items.iter().for_each(|item| uses[*item as usize] |= VALUE);
                    if let [_, key, _] = items {
                        uses[*key as usize] |= KEY;
                    }
                }
                Interned::Steps(steps) => steps.iter().for_each(|step| {
                    uses[step.key() as usize] |= KEY;
                    uses[step.value() as usize] |= VALUE;
                }),
                _ => {}
            }
        }
        twins
            .iter()
            .any(|[text, number]| uses[*text as usize] & uses[*number as usize] != 0)
    }
}
