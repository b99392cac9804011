//! Sets: an acknowledged element that no node has is lost, unless a removal can have come later. So is the
//! removal of one that every node has, unless an add can have come later.

use super::ledger::{Fate, Final, Ledger, Left, Stray};
use crate::by_key::narrow;
use crate::calls::objects::{Object, Typed, Unreadable};
use crate::calls::operations::SetOperation;
use crate::history::Kind;
use crate::sets::removals::Removals;

/// One element of the set at hand.
#[derive(Clone, Copy, Debug)]
struct Element {
    value: u32,
    /// An add that failed.
    failed: Option<u32>,
    /// Whether an add that did not fail is known.
    is_added: bool,

    /// How many nodes have it, and the last of them by place.
    holders: usize,
    last: usize,
    /// The first final read that shows it, and its node.
    held: Option<(u16, u32)>,
}

/// The elements of the set at hand, found by their numbers.
struct Elements<'s> {
    list: Vec<Element>,
    slots: &'s mut [u32],
}

impl Drop for Elements<'_> {
    fn drop(&mut self) {
        for element in &self.list {
            self.slots[element.value as usize] = 0;
        }
    }
}

impl Elements<'_> {
    fn of(&mut self, value: u32) -> &mut Element {
        let slot = &mut self.slots[value as usize];
        if *slot == 0 {
            self.list.push(Element {
                value,
                failed: None,
                is_added: false,

                holders: 0,
                last: 0,
                held: None,
            });
            *slot = narrow(self.list.len());
        }
        &mut self.list[*slot as usize - 1]
    }
}

impl Ledger<'_> {
    /// Enters what became of the elements of a set.
    pub(super) fn set(&mut self, object: &Object<'_>, slots: &mut [u32]) -> Result<(), Unreadable> {
        let calls = object.operations().collect::<Result<Vec<_>, _>>()?;
        let finals = self.finals(&calls, |of| matches!(of, SetOperation::FinalRead(_)));
        let mut elements = Elements {
            list: Vec::with_capacity(calls.len()),
            slots,
        };
        for call in &calls {
            match call.operation {
                SetOperation::Add(value) if call.outcome == Kind::Fail => {
                    elements.of(value).failed.get_or_insert(call.call);
                }
                SetOperation::Add(value) => elements.of(value).is_added = true,
                SetOperation::Remove(_) | SetOperation::Read(_) | SetOperation::FinalRead(_) => {}
            }
        }
        for (turn, of) in (1..).zip(&finals) {
            for &item in self.calls.items(of.held) {
                let element = elements.of(item);
                if element.last == turn {
                    self.strays.push(Stray {
                        fate: Fate::Duplicate,
                        key: object.key,
                        value: item,
                        is_element: true,
                        node: of.node,
                        read: of.call,
                        write: None,
                    });
                    continue;
                }
                element.last = turn;
                element.held.get_or_insert((of.node, of.call));
                element.holders += 1;
            }
        }
        for element in elements.list.iter().filter(|element| !element.is_added) {
            if let Some((node, read)) = element.held {
                self.strays.push(Stray {
                    fate: if element.failed.is_some() {
                        Fate::Dirty
                    } else {
                        Fate::Phantom
                    },
                    key: object.key,
                    value: element.value,
                    is_element: true,
                    node,
                    read,
                    write: element.failed,
                });
            }
        }
        self.judge_changes(object, &calls, finals, &mut elements);
        Ok(())
    }

    fn judge_changes(
        &mut self,
        object: &Object<'_>,
        calls: &[Typed<SetOperation<'_>>],
        finals: Vec<Final>,
        elements: &mut Elements<'_>,
    ) {
        let mut any_lost = false;
        let removals = Removals::of(object);
        let mut partly: Vec<(u32, u32)> = Vec::new();
        for call in calls {
            let (value, adds) = match call.operation {
                SetOperation::Add(value) => (value, true),
                SetOperation::Remove(value) if call.outcome == Kind::Ok => (value, false),
                _ => continue,
            };
            let element = *elements.of(value);
            let is_held = if adds {
                element.holders > 0
            } else {
                element.holders < finals.len()
            };
            let fate = match call.outcome {
                Kind::Info if is_held => Fate::Recovered,
                Kind::Info | Kind::Invoke | Kind::Fail => continue,
                Kind::Ok if is_held => Fate::Present,
                Kind::Ok if adds && removals.may_be_removed(call.call) => Fate::Replaced,
                Kind::Ok if !adds && removals.may_be_added(call.call) => Fate::Replaced,
                Kind::Ok if self.is_settled(object, &finals, call.call) => {
                    any_lost = true;
                    self.lost.push(call.call);
                    Fate::Lost
                }
                Kind::Ok => Fate::Undecided,
            };
            if adds
                && is_held
                && element.holders < finals.len()
                && !removals.may_be_removed(call.call)
            {
                if fate == Fate::Present {
                    self.divergent.push(call.call);
                }
                partly.push((value, call.call));
            }
            self.note(call.call, fate);
        }
        self.note_lacking_elements(&finals, partly);
        if any_lost {
            let left = Left {
                finals,
                ..Left::default()
            };
            self.left.insert(object.key, left);
        }
    }

    /// Notes which nodes lack each of these elements that others have.
    fn note_lacking_elements(&mut self, finals: &[Final], mut partly: Vec<(u32, u32)>) {
        partly.sort_unstable();
        for of in finals.iter().filter(|_| !partly.is_empty()) {
            let mut items = self.calls.items(of.held).to_vec();
            items.sort_unstable();
            let lacks = partly
                .iter()
                .filter(|(value, _)| items.binary_search(value).is_err());
            let lacks: Vec<(u32, u16)> = lacks.map(|(_, call)| (*call, of.node)).collect();
            self.lacking.extend(lacks);
        }
    }
}
