//! The course of a run: whether it ended, its faults came and hit clients at work, and clients were
//! answered.

use std::collections::BTreeMap;
use std::time::Duration;

use checkers::calls::Calls;
use checkers::faults::{Event, Meaning, NO_TARGET};
use checkers::history::{F, Kind, Nanos, Value};

use super::{DONE, INTERRUPTED, SIMULATED};
use crate::nemesis::schedule::Moment;
use crate::trial::Plan;

pub(super) struct Run<'a> {
    plan: &'a Plan,
    calls: &'a Calls,
    events: &'a [Event<'a>],
    /// The first and the last entry of the load, by index.
    load: (usize, usize),
}

impl<'a> Run<'a> {
    pub(super) fn new(plan: &'a Plan, calls: &'a Calls, events: &'a [Event<'a>]) -> Self {
        let phases = events.iter().filter(|event| event.f == "phase");
        let mut phases = phases.skip_while(|phase| phase.value.as_str() != Some("load"));
        let from = phases.next().map_or(0, |phase| phase.index);
        let to = phases.next().map_or(usize::MAX, |phase| phase.index);
        Self {
            plan,
            calls,
            events,
            load: (from, to),
        }
    }

    pub(super) fn cut_short(&self) -> Option<String> {
        let mut phases = self.events.iter().filter(|event| event.f == "phase");
        match phases.next_back()?.value.as_str() {
            Some(DONE) => None,
            Some(INTERRUPTED) => Some("the run was interrupted".to_owned()),
            phase => Some(format!(
                "the run ended before its time, in the phase {}",
                phase.unwrap_or("without a name")
            )),
        }
    }

    /// Whether a contradiction ended the load early, and its faults with it.
    fn was_stopped(&self) -> bool {
        let length = self.load_times().map(|(begun, ended)| ended - begun);
        let planned = self.plan.load.time.as_nanos();
        self.plan.load.stop_on_first && length.is_some_and(|length| u128::from(length) < planned)
    }

    /// The first planned fault, or promotion, that did not come or that no client noticed. A load
    /// that a contradiction ended need not have seen its faults.
    pub(super) fn fault_without_effect(&self) -> Option<String> {
        if self.was_stopped() {
            return None;
        }
        for (moment, event) in self.planned() {
            let name = moment.order.f.as_str();
            // What was not undone in time, the healing undid.
            if matches!(Meaning::of(name), Meaning::Undoes(_)) {
                continue;
            }
            let Some(event) = event else {
                if self.comes_again(&moment) {
                    continue;
                }
                return Some(format!(
                    "the {name} planned at {:?} never came: the load ended before",
                    moment.at
                ));
            };
            if let Some(why) = event.value.get(NO_TARGET).and_then(Value::as_str) {
                if self.hit_at_another_time(&moment) {
                    continue;
                }
                return Some(format!(
                    "the {name} planned at {:?} found no node to hit: {why}",
                    moment.at
                ));
            }
            let end = self.load.1;
            let undone = self.undone(event).unwrap_or(end).min(end);
            if !self.any_under_way(event.index, undone) {
                // The faults before it took so long that it came after the last operation.
                if self.comes_again(&moment) && !self.any_under_way(event.index, end) {
                    continue;
                }
                return Some(format!(
                    "the {name} planned at {:?} met no operation: none was under way when it came, \
                     and none began while it lasted",
                    moment.at
                ));
            }
            if matches!(Meaning::of(name), Meaning::Injects(_))
                && event.value.get("proven").is_none()
            {
                return Some(format!(
                    "nothing proves that the {name} planned at {:?} took effect",
                    moment.at
                ));
            }
        }
        None
    }

    /// The first partition that never dropped a packet of the system. `dropped` has the count of each
    /// that was injected; of a repeated partition, one may fall between two packets.
    pub(super) fn unfelt_partition(&self, dropped: &[u64]) -> Option<String> {
        let injected = self.planned().filter_map(|(moment, event)| {
            let proof = event?.value.get("proof")?.as_str()?;
            (moment.order.f == "partition" && proof != SIMULATED).then_some(moment)
        });
        let injected: Vec<Moment> = injected.collect();
        let is_felt = |moment: &Moment| {
            let mut counts = injected.iter().zip(dropped);
            counts.any(|(other, packets)| other.order == moment.order && *packets > 0)
        };
        let unfelt = injected
            .iter()
            .find(|moment| !is_felt(moment) && !self.was_stopped())?;
        Some(format!(
            "the partition planned at {:?} dropped no packet of the system; make sure that these \
             hosts replicate directly to each other, or let it last longer",
            unfelt.at
        ))
    }

    /// The first fault that lasted for less than half of its time, as on a machine that is too busy to
    /// inject it. One of less than a second may be over before that is proven.
    pub(super) fn short_fault(&self) -> Option<String> {
        const SHORTEST: Duration = Duration::from_secs(1);
        if self.was_stopped() {
            return None;
        }
        let planned: Vec<(Moment, Option<&Event<'_>>)> = self.planned().collect();
        planned.iter().enumerate().find_map(|(place, (moment, event))| {
            let name = moment.order.f.as_str();
            let undoes = |(later, _): &&(Moment, _)| matches!(Meaning::of(later.order.f.as_str()), Meaning::Undoes(row) if row.name == name);
            if self.comes_again(moment) {
                return None;
            }
            let (end, undone) = planned[place + 1..].iter().find(undoes)?;
            let wanted = end.at - moment.at;
            let lasted = (*undone)?.began.saturating_sub((*event)?.ended);
            let lasted = Duration::from_nanos(lasted);
            (wanted >= SHORTEST && lasted < wanted / 2).then(|| {
                format!(
                    "the {name} planned at {:?} for {wanted:?} lasted for {:.1} s: it came too late, as on \
                     a machine with too much to do",
                    moment.at,
                    lasted.as_secs_f64()
                )
            })
        })
    }

    /// Whether a fault that comes again and again came at another of its moments.
    fn hit_at_another_time(&self, moment: &Moment) -> bool {
        let is_planned_once = self.plan.faults.iter().any(|fault| {
            let is_same = moment.order.f == fault.kind.row().name && fault.at == moment.at;
            is_same && fault.every.is_none()
        });
        let mut others = self.planned();
        !is_planned_once
            && others.any(|(other, event)| {
                let is_proven = |event: &Event<'_>| event.value.get("proven").is_some();
                other.order == moment.order && event.is_some_and(is_proven)
            })
    }

    /// Whether a moment is a later one of a fault that comes at irregular times: others may have left it no time. The
    /// first moment of each fault always counts.
    fn comes_again(&self, moment: &Moment) -> bool {
        let faults = self.plan.faults.iter();
        let mut same = faults.filter(|fault| moment.order.f == fault.kind.row().name);
        same.clone().all(|fault| fault.at != moment.at)
            && same.any(|fault| fault.irregular && fault.at < moment.at)
    }

    /// What the nemesis was to do, and what it did. Orders of the same name are carried out in the order of
    /// their moments.
    fn planned(&self) -> impl Iterator<Item = (Moment, Option<&'a Event<'a>>)> {
        let begun = self.load.0;
        let mut last: BTreeMap<F, usize> = BTreeMap::new();
        let planned = self.plan.moments().into_iter();
        planned.map(move |moment| {
            let last = last.entry(moment.order.f.clone()).or_insert(begun);
            let mut came = self.events.iter().filter(|event| event.index > *last);
            let event = came.find(|event| *event.f == moment.order.f);
            *last = event.map_or(usize::MAX, |event| event.index);
            (moment, event)
        })
    }

    /// The index of what undid a fault.
    fn undone(&self, fault: &Event<'_>) -> Option<usize> {
        let later = self.events.iter().filter(|other| other.index > fault.index);
        let undoes = |other: &&Event<'_>| matches!(Meaning::of(other.f.as_str()), Meaning::Undoes(row) if fault.f == row.name);
        later.into_iter().find(undoes).map(|event| event.index)
    }

    /// Whether some call of a client lasted at a time between these entries.
    fn any_under_way(&self, from: usize, to: usize) -> bool {
        let first = self.begun_after(from);
        let begins = |call| call < self.calls.len() && self.calls.index(narrow(call)) < to;
        let ends_after = |call| self.calls.end_index(call).is_none_or(|end| end > from);
        begins(first) || (0..narrow(first)).any(ends_after)
    }

    /// The place of the first call that began after an entry. **Cost**: logarithmic.
    fn begun_after(&self, entry: usize) -> usize {
        let (mut low, mut high) = (0, self.calls.len());
        while low < high {
            let middle = low + (high - low) / 2;
            if self.calls.index(narrow(middle)) > entry {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        low
    }

    /// Clients that were not answered cannot have seen what went wrong.
    pub(super) fn unanswered(&self) -> Option<String> {
        let to = self.load.1;
        let ends = self.numbers().filter_map(|call| {
            let is_ok = self.calls.outcome[call as usize] == Kind::Ok;
            let end = self.calls.end_index(call).filter(|_| is_ok)?;
            (end < to).then_some((end, call))
        });
        let Some((last, call)) = ends.max() else {
            return Some("no operation of the load succeeded".to_owned());
        };
        // Of a fault that comes again and again, the last may come just before the end.
        let is_first = |moment: &Moment| {
            let mut faults = self.plan.faults.iter();
            let name = moment.order.f.as_str();
            faults.any(|fault| fault.at == moment.at && fault.kind.row().name == name)
        };
        let unseen = self.planned().find(|(moment, event)| {
            is_first(moment) && event.is_some_and(|event| event.index > last)
        });
        if let Some((moment, _)) = unseen {
            return Some(format!(
                "no operation succeeded between the {} at {:?} and the end of the load",
                moment.order.f.as_str(),
                moment.at
            ));
        }
        let (begun, ended) = self.load_times()?;
        let answered = self.calls.time(self.calls.ends[call as usize]);
        let (answered, all) = (answered.saturating_sub(begun), ended.saturating_sub(begun));
        (answered < all / 2).then(|| {
            format!(
                "no operation succeeded after the first {:.1} s of a load of {:.1} s",
                answered as f64 / 1e9,
                all as f64 / 1e9
            )
        })
    }

    /// When the load began and ended.
    pub(super) fn load_times(&self) -> Option<(Nanos, Nanos)> {
        let time_of = |index| {
            let event = self.events.iter().find(|event| event.index == index);
            event.map(|event| event.began)
        };
        Some((time_of(self.load.0)?, time_of(self.load.1)?))
    }

    fn numbers(&self) -> impl Iterator<Item = u32> {
        0..narrow(self.calls.len())
    }
}

fn narrow(call: usize) -> u32 {
    u32::try_from(call).expect("calls are numbered with 32 bits")
}
