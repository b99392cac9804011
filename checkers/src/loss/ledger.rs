//! The rows of the ledger: what became of every acknowledged write, and of what should not be.

use std::collections::BTreeMap;

use super::windows::LossWindow;
use crate::calls::functions::{Access, Function};
use crate::calls::objects::{Object, ObjectKind, Typed, Unreadable};
use crate::calls::operations::Role;
use crate::calls::{Calls, NEVER, Rank};
use crate::faults::{self, Event, Window};
use crate::history::dictionary::NIL;
use crate::history::{Nanos, Process, Value};
use crate::linearizable::grouping::narrow;
use crate::sorting::sort_by_number;
use crate::unexplained::Unexplained;

/// What became of a write, or of what a node holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Fate {
    /// Acknowledged, and some node has it.
    Present,
    /// Acknowledged; no node has it, but some node has what began to be written after it had
    /// been acknowledged, or its element was removed.
    Replaced,
    /// Acknowledged; no node has it, but some node has a value whose write was concurrent with
    /// it, so that either may win by design.
    Overwritten,
    /// Acknowledged, gone, and nothing is left that can have replaced it.
    Lost,
    /// Acknowledged; the final reads do not show what became of it.
    Undecided,
    /// Its outcome was unknown, and some node has it.
    Recovered,
    /// It failed, and some node has it.
    Dirty,
    /// An element that a node returned twice.
    Duplicate,
    /// Some node has it, and no client wrote it.
    Phantom,
}

impl Fate {
    /// All of them, in the order of the table.
    pub const ALL: [Self; 9] = [
        Self::Present,
        Self::Replaced,
        Self::Overwritten,
        Self::Lost,
        Self::Undecided,
        Self::Recovered,
        Self::Dirty,
        Self::Duplicate,
        Self::Phantom,
    ];

    /// The word that tables use.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Whether the write was acknowledged.
    #[must_use]
    pub fn is_acknowledged(self) -> bool {
        match self {
            Self::Present | Self::Replaced | Self::Overwritten | Self::Lost | Self::Undecided => {
                true
            }
            Self::Recovered | Self::Dirty | Self::Duplicate | Self::Phantom => false,
        }
    }

    /// Whether it must not be.
    #[must_use]
    pub fn is_anomaly(self) -> bool {
        match self {
            Self::Lost | Self::Dirty | Self::Duplicate | Self::Phantom => true,
            Self::Present
            | Self::Replaced
            | Self::Overwritten
            | Self::Undecided
            | Self::Recovered => false,
        }
    }
}

/// No fate, in the column of fates.
pub(super) const NONE: u8 = u8::MAX;

/// A row that belongs to what a node holds and not to an acknowledged write.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stray {
    pub(super) fate: Fate,
    pub(super) key: u32,
    pub(super) value: u32,
    pub(super) is_element: bool,
    pub(super) node: u16,
    /// The final read that shows it.
    pub(super) read: u32,
    /// The write that failed, if one did.
    pub(super) write: Option<u32>,
}

/// What became of every write of a history.
#[derive(Debug)]
pub struct Ledger<'c> {
    pub(super) calls: &'c Calls,
    pub(super) events: Vec<Event<'c>>,
    pub(super) faults: Vec<Window<'c>>,
    /// By call: a [`Fate`], or [`NONE`].
    pub(super) fates: Vec<u8>,
    /// Lost writes in the order of their acknowledgements.
    pub(super) lost: Vec<u32>,
    /// Elements that some nodes have and others lack: call and node that lacks it.
    pub(super) lacking: Vec<(u32, u16)>,
    /// Those calls, each once.
    pub(super) divergent: Vec<u32>,
    pub(super) divergent_registers: usize,
    pub(super) keys_finally_read: usize,
    pub(super) strays: Vec<Stray>,
    /// By key with a loss: its object, and what is left of it.
    pub(super) left: BTreeMap<u32, Left>,
    /// Lost writes whose process had read or written a value that is left before it began.
    pub(super) seen_winner: usize,
    /// The first reason for which something is undecided.
    pub(super) why: Option<String>,
    pub(super) unexplained: Unexplained,
    pub(super) is_cut_short: bool,
}

/// What one node held of an object in the end: the last answer to a final read of it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Final {
    pub(super) node: u16,
    pub(super) call: u32,
    /// What it held, by number.
    pub(super) held: u32,
}

/// What is left of an object that lost something.
#[derive(Clone, Debug, Default)]
pub(super) struct Left {
    /// What each node held of it.
    pub(super) finals: Vec<Final>,
    /// The calls that show when the values of a register that are left took effect.
    pub(super) makers: Vec<u32>,
    /// When the youngest of these had: [`BEFORE`](crate::calls::BEFORE) if nothing that was
    /// written is left.
    pub(super) youngest: Rank,
}

/// One line of the ledger.
#[derive(Clone, Copy, Debug)]
pub struct Row<'l> {
    ledger: &'l Ledger<'l>,
    /// What became of it.
    pub fate: Fate,
    key: u32,
    value: u32,
    /// Whether it is an element of a set, and not the value of a register.
    pub is_element: bool,
    /// The write, by its number among the calls; none of what no client wrote.
    pub call: Option<u32>,
    /// The node that holds what should not be there.
    holder: Option<u16>,
}

impl<'l> Row<'l> {
    /// The object.
    #[must_use]
    pub fn key(&self) -> Value {
        self.ledger.calls.value(self.key)
    }

    /// The value that was written, or the element that was added or removed.
    #[must_use]
    pub fn value(&self) -> Value {
        self.ledger.calls.value(self.value)
    }

    /// Whether it removes its element.
    pub(super) fn is_removal(&self) -> bool {
        self.call
            .is_some_and(|call| self.ledger.role(call) == Role::Remove)
    }

    /// The index of the entry that began the write.
    #[must_use]
    pub fn index(&self) -> Option<usize> {
        self.call.map(|call| self.ledger.calls.index(call))
    }

    /// Who wrote.
    #[must_use]
    pub fn process(&self) -> Option<Process> {
        self.call.map(|call| self.ledger.calls.process(call))
    }

    /// The node that answered the write; of what no client wrote the node that holds it.
    #[must_use]
    pub fn node(&self) -> Option<&'l str> {
        let node = match self.call {
            Some(call) if self.holder.is_none() => self.ledger.calls.node(call),
            _ => self.holder,
        };
        Some(&*self.ledger.calls.nodes()[usize::from(node?)])
    }

    /// When the write began.
    #[must_use]
    pub fn began(&self) -> Option<Nanos> {
        let calls = self.ledger.calls;
        self.call
            .map(|call| calls.time(calls.begins[call as usize]))
    }

    /// When it was acknowledged, or failed; none if it never ended.
    #[must_use]
    pub fn ended(&self) -> Option<Nanos> {
        let calls = self.ledger.calls;
        let end = calls.ends[self.call? as usize];
        (end != NEVER).then(|| calls.time(end))
    }

    /// The nodes that were finally read and do not have it: all of them if it is lost.
    #[must_use]
    pub fn lacking(&self) -> Vec<&'l str> {
        let ledger = self.ledger;
        let name = |node: u16| &*ledger.calls.nodes()[usize::from(node)];
        match (self.fate, self.call) {
            (Fate::Lost, Some(_)) => {
                let finals = &ledger.left[&self.key].finals;
                finals.iter().map(|of| name(of.node)).collect()
            }
            (Fate::Present | Fate::Recovered, Some(call)) => {
                let from = ledger.lacking.partition_point(|(of, _)| *of < call);
                let own = ledger.lacking[from..]
                    .iter()
                    .take_while(|(of, _)| *of == call);
                own.map(|(_, node)| name(*node)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The faults that were in force when the write ended, or began if it never did.
    pub fn faults(&self) -> impl Iterator<Item = String> + '_ {
        let at = self.ended().or(self.began());
        let faults = self.ledger.faults.iter();
        let active = faults.filter(move |window| {
            at.is_some_and(|at| window.from <= at && window.to.is_none_or(|to| to >= at))
        });
        active.map(|window| window.event.in_words())
    }

    /// The first promotion that was asked for after the write had ended.
    #[must_use]
    pub fn promotion(&self) -> Option<Promotion<'l>> {
        self.ledger.promotion_after(self.ended().or(self.began())?)
    }
}

/// A follower made leader, as the nemesis recorded it.
#[derive(Clone, Copy, Debug)]
pub struct Promotion<'c> {
    /// What was recorded.
    value: &'c Value,
}

impl<'c> Promotion<'c> {
    /// Who leads since.
    #[must_use]
    pub fn leader(&self) -> Option<&'c str> {
        let leader = self.value.get("leader").or_else(|| self.value.get("node"));
        leader.unwrap_or(self.value).as_str()
    }

    /// The position in the log at which it began to lead.
    #[must_use]
    pub fn begins_at(&self) -> Option<i64> {
        self.value.get("begins-at")?.as_int()
    }

    /// By node that was consulted: the last position of its log.
    #[must_use]
    pub fn log_ends(&self) -> Vec<(&'c str, i64)> {
        let Some(Value::Map(ends)) = self.value.get("log-ends") else {
            return Vec::new();
        };
        let ends = ends.iter();
        ends.filter_map(|(node, end)| Some((&**node, end.as_int()?)))
            .collect()
    }

    /// "n2 began to lead at position 12 (logs ended: n2 12, n3 15)", as far as it is known.
    pub(super) fn positions(&self) -> Option<String> {
        let leader = self.leader().unwrap_or("a node");
        let begins = self.begins_at();
        let ends: Vec<String> = self
            .log_ends()
            .into_iter()
            .map(|(node, end)| format!("{node} {end}"))
            .collect();
        let ends = ends.join(", ");
        match (begins, ends.is_empty()) {
            (None, true) => None,
            (Some(at), true) => Some(format!("{leader} became leader at log position {at}")),
            (None, false) => Some(format!("{leader} became leader; the logs ended at {ends}")),
            (Some(at), false) => Some(format!(
                "{leader} became leader at log position {at}; the logs ended at {ends}"
            )),
        }
    }
}

/// Keeps the ledger of a history.
///
/// **Cost**: linear in operations and in elements finally read; at most 40 bytes an operation.
#[must_use]
pub fn ledger(calls: &Calls) -> Ledger<'_> {
    Ledger::until(calls, &mut || false)
}

/// An object whose calls belong to several kinds cannot be judged.
fn mixed(object: &Object<'_>) -> Result<(), Unreadable> {
    Err(Unreadable {
        call: object.calls[0],
        reason: "other operations on its key belong to another kind of object",
    })
}

impl<'c> Ledger<'c> {
    /// The same, given up when `is_spent` says so.
    pub(super) fn until(calls: &'c Calls, is_spent: &mut dyn FnMut() -> bool) -> Self {
        let events = faults::events_of(calls.nemesis());
        let mut ledger = Self {
            calls,
            faults: faults::windows(&events),
            events,
            fates: vec![NONE; calls.len()],
            lost: Vec::new(),
            lacking: Vec::new(),
            divergent: Vec::new(),
            divergent_registers: 0,
            keys_finally_read: 0,
            strays: Vec::new(),
            left: BTreeMap::new(),
            seen_winner: 0,
            why: None,
            unexplained: Unexplained::default(),
            is_cut_short: false,
        };
        // By value: one more than its place among those of the object at hand.
        let mut slots = vec![0_u32; calls.values.len()];
        for object in calls.objects().all(calls) {
            if is_spent() {
                ledger.is_cut_short = true;
                break;
            }
            let judged = match object.kind {
                ObjectKind::Register => ledger.register(&object, &mut slots),
                ObjectKind::Set | ObjectKind::SetOrCounter => ledger.set(&object, &mut slots),
                ObjectKind::Mixed => mixed(&object),
                ObjectKind::Lock | ObjectKind::NodeState | ObjectKind::Other => continue,
                _ => {
                    ledger.leave_out(&object);
                    continue;
                }
            };
            if let Err(Unreadable { call, reason }) = judged {
                ledger.unexplained.add(call, reason);
                ledger.leave_open(&object, || reason.to_owned());
            }
        }
        ledger
            .lost
            .sort_unstable_by_key(|call| calls.end_index(*call));
        ledger.lacking.sort_unstable();
        ledger.divergent.sort_unstable();
        ledger
    }

    fn role(&self, call: u32) -> Role {
        self.calls.objects().roles()[usize::from(self.calls.f[call as usize])]
    }

    pub(super) fn name(&self, node: u16) -> &'c str {
        &self.calls.nodes()[usize::from(node)]
    }

    pub(super) fn note(&mut self, call: u32, fate: Fate) {
        self.fates[call as usize] = fate as u8;
    }

    /// The ledger cannot show what became of the writes of other objects than registers and sets.
    fn leave_out(&mut self, object: &Object<'_>) {
        let writes = Function::all().filter(|one| one.access == Access::Writes);
        let writes = writes.fold(0, |all, one| all | one.role.bit());
        for &call in object.calls {
            if self.calls.is_ok(call) && self.role(call).bit() & writes != 0 {
                self.unexplained
                    .add(call, "this claim needs registers or sets");
            }
        }
    }

    /// Each acknowledged write of an object is undecided.
    pub(super) fn leave_open(&mut self, object: &Object<'_>, why: impl FnOnce() -> String) {
        self.why.get_or_insert_with(why);
        for role in [
            Role::Write,
            Role::Put,
            Role::Cas,
            Role::Delete,
            Role::Add,
            Role::Remove,
        ] {
            for call in object
                .with_role(role)
                .filter(|call| self.calls.is_ok(*call))
            {
                self.note(call, Fate::Undecided);
            }
        }
    }

    /// What the nodes finally held: of several answers of one the last counts.
    pub(super) fn finals<O>(
        &mut self,
        calls: &[Typed<O>],
        is_final: impl Fn(&O) -> bool,
    ) -> Vec<Final> {
        let mut finals: Vec<Final> = Vec::new();
        let mut nameless = Vec::new();
        for read in calls.iter().filter(|call| is_final(&call.operation)) {
            if let Some(node) = self.calls.node(read.call) {
                let (call, held) = (read.call, self.calls.result(read.call));
                finals.push(Final { node, call, held });
            } else {
                nameless.push(read.call);
            }
        }
        for call in nameless.into_iter().filter(|_| !finals.is_empty()) {
            if finals.iter().all(|of| of.held != self.calls.result(call)) {
                self.unexplained.add(call, "it names no node");
            }
        }
        self.keys_finally_read += usize::from(!finals.is_empty());
        finals.reverse();
        sort_by_number(&mut finals, |of| of.node);
        finals.dedup_by_key(|of| of.node);
        finals
    }

    /// Whether something acknowledged and missing is certainly gone; if not, notes why.
    pub(super) fn is_settled(&mut self, object: &Object<'_>, finals: &[Final], call: u32) -> bool {
        let key = || self.calls.value(object.key);
        let read = |node: &&u16| finals.binary_search_by_key(*node, |of| of.node).is_err();
        let holders = object.holders();
        let unread = holders.iter().filter(read);
        // After a failover only what the primary has counts. The run says which nodes that leaves out.
        let retired = self
            .calls
            .settling("retired")
            .and_then(Value::as_list)
            .unwrap_or_default();
        let unread = unread.filter(|node| {
            retired
                .iter()
                .all(|name| name.as_str() != Some(self.name(**node)))
        });
        let first = finals.iter().map(|of| self.calls.begins[of.call as usize]);
        let why = if finals.is_empty() {
            format!("{} was read on no node after recovery", key())
        } else if unread.clone().next().is_some() {
            let unread: Vec<&str> = unread.map(|node| self.name(*node)).collect();
            format!(
                "{} could not be read on {} after recovery",
                key(),
                unread.join(", ")
            )
        } else if first.min() <= Some(self.calls.ends[call as usize]) {
            format!("{} was written after the final reads began", key())
        } else {
            return true;
        };
        self.why.get_or_insert(why);
        false
    }

    /// How many rows have this fate.
    #[must_use]
    pub fn count(&self, fate: Fate) -> usize {
        let calls = self.fates.iter().filter(|of| **of == fate as u8).count();
        calls
            + self
                .strays
                .iter()
                .filter(|stray| stray.fate == fate)
                .count()
    }

    /// Every row: writes in the order of their starts, then what no client wrote, what failed and
    /// is there, and what is there twice.
    pub fn rows(&self) -> impl Iterator<Item = Row<'_>> {
        let writes = self.fates.iter().enumerate().filter(|(_, of)| **of != NONE);
        let writes = writes.map(|(at, of)| self.row(narrow(at), Fate::ALL[usize::from(*of)]));
        let strays = self.strays.iter().map(|stray| Row {
            ledger: self,
            fate: stray.fate,
            key: stray.key,
            value: stray.value,
            is_element: stray.is_element,
            call: stray.write,
            holder: Some(stray.node),
        });
        writes.chain(strays)
    }

    /// The lost writes, in the order in which they were acknowledged.
    pub fn lost(&self) -> impl ExactSizeIterator<Item = Row<'_>> {
        let lost = self.lost.iter();
        lost.map(|call| self.row(*call, Fate::Lost))
    }

    fn row(&self, call: u32, fate: Fate) -> Row<'_> {
        let at = call as usize;
        let role = self.role(call);
        Row {
            ledger: self,
            fate,
            key: self.calls.key[at],
            value: match role {
                Role::Cas => self.calls.second[at],
                Role::Delete => NIL,
                _ => self.calls.argument[at],
            },
            is_element: matches!(role, Role::Add | Role::Remove),
            call: Some(call),
            holder: None,
        }
    }

    /// Stretches of time in which acknowledged writes were lost, each between two remedies of
    /// the nemesis, in order.
    #[must_use]
    pub fn loss_windows(&self) -> Vec<LossWindow> {
        super::windows::of(self)
    }

    pub(super) fn promotion_after(&self, at: Nanos) -> Option<Promotion<'_>> {
        let promoted =
            |event: &&Event<'_>| event.f == "promote" && event.began > at && !event.failed;
        let event = self.events.iter().find(promoted)?;
        Some(Promotion { value: event.value })
    }
}
