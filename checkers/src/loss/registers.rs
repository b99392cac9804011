//! Registers: an acknowledged value that no node holds was replaced, may have been, or is lost.
//!
//! For a value, `a` is the earliest moment at which it can have taken effect and `f` one by
//! which it certainly had (notation of Golab, Li and Shah, 2011). A missing value is lost if
//! for each value that is left `f` comes before the start of its own write, or compare-and-sets lead
//! from that value to it. Only nil may be written often: it counts as the work of the delete that can come last.

use super::ledger::{Fate, Final, Ledger, Left, Stray};
use super::lineage::Lineage;
use crate::by_key::narrow;
use crate::calls::objects::{Object, Typed, Unreadable};
use crate::calls::operations::RegisterOperation;
use crate::calls::{BEFORE, NEVER, Rank};
use crate::history::Kind;
use crate::history::dictionary::{Interned, NIL};

type Call = Typed<RegisterOperation>;

/// One value of the register at hand.
#[derive(Clone, Copy, Debug)]
struct Version {
    value: u32,
    /// The write that may have made it, and one that failed.
    writer: Option<u32>,
    failed: Option<u32>,
    /// The read that ended first of those that returned it.
    seen: Option<u32>,
    a: Rank,
    f: Rank,
    /// A node that holds it, and the final read that shows it.
    held: Option<(u16, u32)>,
}

/// All values of the register at hand, found by their numbers.
struct Versions<'s> {
    list: Vec<Version>,
    /// What the register held before the first call; nil if it was absent.
    initial: u32,
    slots: &'s mut [u32],
}

impl Drop for Versions<'_> {
    fn drop(&mut self) {
        for version in &self.list {
            self.slots[version.value as usize] = 0;
        }
    }
}

impl Versions<'_> {
    fn of(&mut self, value: u32) -> &mut Version {
        let slot = &mut self.slots[value as usize];
        if *slot == 0 {
            self.list.push(Version {
                value,
                writer: None,
                failed: None,
                seen: None,
                a: NEVER,
                f: NEVER,
                held: None,
            });
            *slot = narrow(self.list.len());
        }
        &mut self.list[*slot as usize - 1]
    }

    fn get(&self, value: u32) -> &Version {
        &self.list[self.place(value)]
    }

    fn place(&self, value: u32) -> usize {
        self.slots[value as usize] as usize - 1
    }

    /// Narrows the moments of each value by those of its relatives.
    fn relate(&mut self, calls: &[Call]) -> Lineage {
        let mut parents = Vec::new();
        for call in calls.iter().filter(|call| call.outcome != Kind::Fail) {
            if let RegisterOperation::Cas { old, new } = call.operation
                && old != NIL
                && new != NIL
                && self.get(old).writer.is_some()
            {
                parents.resize(self.list.len(), None);
                parents[self.place(new)] = Some(self.place(old));
            }
        }
        let lineage = Lineage::of(&parents);
        let links = lineage
            .order
            .iter()
            .filter_map(|place| Some((*place, parents[*place]?)));
        for (place, parent) in links.clone() {
            self.list[place].a = self.list[place].a.max(self.list[parent].a);
        }
        for (place, parent) in links.rev() {
            self.list[parent].f = self.list[parent].f.min(self.list[place].f);
        }
        lineage
    }

    /// Whether no client needs to have written it.
    fn is_first(&self, value: u32) -> bool {
        value == NIL || value == self.initial
    }

    /// The values that some node holds.
    fn held(&self) -> impl Iterator<Item = &Version> + Clone {
        self.list.iter().filter(|version| version.held.is_some())
    }

    /// Takes in what the calls show; false if a value may have been written twice.
    fn load(&mut self, calls: &[Call]) -> bool {
        for first in [NIL, self.initial] {
            let version = self.of(first);
            (version.a, version.f) = (BEFORE, BEFORE);
        }
        let mut is_unique = true;
        for call in calls {
            if let Some(value) = call.operation.written() {
                let version = self.of(value);
                if call.outcome == Kind::Fail {
                    version.failed.get_or_insert(call.call);
                    continue;
                }
                if value == NIL {
                    if call.ends > version.f {
                        (version.f, version.writer) = (call.ends, Some(call.call));
                    }
                    version.a = call.begins;
                } else {
                    is_unique &= version.writer.is_none() && version.f != BEFORE;
                    version.writer.get_or_insert(call.call);
                    version.a = version.a.min(call.begins);
                    version.f = version.f.min(call.ends);
                }
            }
            // Nil does not show which delete was seen, if any.
            if let Some(value) = call.operation.seen().filter(|value| *value != NIL) {
                let version = self.of(value);
                if call.ends < version.f && matches!(call.operation, RegisterOperation::Read(_)) {
                    version.seen = Some(call.call);
                }
                version.f = version.f.min(call.ends);
            }
        }
        is_unique
    }
}

impl Ledger<'_> {
    /// Enters what became of the writes of a register.
    pub(super) fn register(
        &mut self,
        object: &Object<'_>,
        slots: &mut [u32],
    ) -> Result<(), Unreadable> {
        let calls = object.operations().collect::<Result<Vec<Call>, _>>()?;
        let is_several = |call: &&Call| {
            matches!(call.operation, RegisterOperation::Read(value)
                if self.calls.is_composite(value))
        };
        if let Some(call) = calls.iter().find(is_several) {
            return Err(Unreadable {
                call: call.call,
                reason: "it returned several values, not one",
            });
        }
        let is_final = |operation: &_| matches!(operation, RegisterOperation::FinalRead(_));
        let finals = self.finals(&calls, is_final);
        let mut versions = Versions {
            list: Vec::new(),
            initial: object.history.initial(object.key),
            slots,
        };
        if versions.load(&calls) {
            self.hold(object, &finals, &mut versions);
            let lineage = versions.relate(&calls);
            self.judge_writes(object, &calls, finals, &versions, &lineage);
        } else {
            let key = self.calls.value(object.key);
            self.leave_open(object, || {
                format!("the same value was written to {key} twice")
            });
        }
        Ok(())
    }

    /// Notes what the nodes hold, and what of it should not be there.
    fn hold(&mut self, object: &Object<'_>, finals: &[Final], versions: &mut Versions<'_>) {
        let differ = |pair: &[Final]| pair[0].held != pair[1].held;
        self.divergent_registers += usize::from(finals.windows(2).any(differ));
        for of in finals {
            let siblings = match self.calls.values.get(of.held) {
                Interned::List(siblings) => siblings,
                _ => std::slice::from_ref(&of.held),
            };
            for &value in siblings {
                versions.of(value).held.get_or_insert((of.node, of.call));
            }
        }
        let strays = versions
            .held()
            .filter(|version| !versions.is_first(version.value));
        for version in strays.filter(|version| version.writer.is_none()) {
            let (node, read) = version.held.expect("these are held");
            self.strays.push(Stray {
                fate: if version.failed.is_some() {
                    Fate::Dirty
                } else {
                    Fate::Phantom
                },
                key: object.key,
                value: version.value,
                is_element: false,
                node,
                read,
                write: version.failed,
            });
        }
    }

    fn judge_writes(
        &mut self,
        object: &Object<'_>,
        calls: &[Call],
        finals: Vec<Final>,
        versions: &Versions<'_>,
        lineage: &Lineage,
    ) {
        let mut held = Vec::from_iter(versions.held());
        held.sort_by_key(|version| std::cmp::Reverse(version.f));
        let may_be_replaced = |call: &Call, value: u32| {
            let from = if value == NIL {
                call.begins
            } else {
                versions.get(value).a
            };
            let mut later = held.iter().take_while(|left| left.f >= from);
            // A conditional delete comes after the value that it found, and after that value's ancestors.
            let last = call
                .operation
                .seen()
                .filter(|_| value == NIL)
                .unwrap_or(value);
            later.any(|left| {
                left.value != last
                    && !lineage.descends(versions.place(last), versions.place(left.value))
            })
        };
        // The latest moment by which a value that is left had taken effect.
        let youngest = versions.held().map(|version| version.f).max();
        let newest = versions.held().filter(|version| version.a != NEVER);
        let newest = newest.map(|version| version.a).max().unwrap_or(BEFORE);
        let several = finals.len() > 1 && versions.held().nth(1).is_some();
        let mut any_lost = false;
        for call in calls {
            let Some(value) = call.operation.written() else {
                continue;
            };
            let is_held = versions.get(value).held.is_some();
            let fate = match call.outcome {
                Kind::Info if is_held => Fate::Recovered,
                Kind::Info | Kind::Invoke | Kind::Fail => continue,
                Kind::Ok if is_held => Fate::Present,
                Kind::Ok if may_be_replaced(call, value) => {
                    if newest > call.ends {
                        Fate::Replaced
                    } else {
                        Fate::Overwritten
                    }
                }
                Kind::Ok if self.is_settled(object, &finals, call.call) => {
                    any_lost = true;
                    self.lost.push(call.call);
                    Fate::Lost
                }
                Kind::Ok => Fate::Undecided,
            };
            if is_held && several {
                self.note_lacking(call.call, value, &finals);
            }
            self.note(call.call, fate);
        }
        if any_lost {
            self.count_aware(calls, versions);
            let left = left(versions, youngest.unwrap_or(BEFORE), finals);
            self.left.insert(object.key, left);
        }
    }

    /// Notes the nodes that hold another value.
    fn note_lacking(&mut self, call: u32, value: u32, finals: &[Final]) {
        for of in finals {
            let siblings = self.calls.items(of.held);
            if of.held != value && !siblings.contains(&value) {
                self.lacking.push((call, of.node));
            }
        }
    }

    /// Counts the losses whose own process had read or written what is left before it wrote.
    fn count_aware(&mut self, calls: &[Call], versions: &Versions<'_>) {
        let mut aware: Vec<u32> = Vec::new();
        for call in calls.iter().filter(|call| call.outcome == Kind::Ok) {
            let process = self.calls.process_place(call.call);
            let place = aware.binary_search(&process);
            if self.fates[call.call as usize] == Fate::Lost as u8 {
                self.seen_winner += usize::from(place.is_ok());
            }
            let touched = match call.operation {
                RegisterOperation::Read(value) => Some(value),
                operation => operation.written(),
            };
            // A process does one thing after another, so this had ended before its next began.
            let is_left =
                |value: &u32| !versions.is_first(*value) && versions.get(*value).held.is_some();
            if touched.is_some_and(|value| is_left(&value))
                && let Err(slot) = place
            {
                aware.insert(slot, process);
            }
        }
    }
}

/// What is left of a register, with the calls that show when it had taken effect.
fn left(versions: &Versions<'_>, youngest: Rank, finals: Vec<Final>) -> Left {
    let written = versions.held().filter(|version| version.writer.is_some());
    let makers = written.flat_map(|version| [version.writer, version.seen]);
    Left {
        finals,
        makers: makers.flatten().collect(),
        youngest,
    }
}
