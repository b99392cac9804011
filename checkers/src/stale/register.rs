//! The values of one register by age, and how far each of its reads was behind.
//!
//! Every bound comes from two moments of each value: `a`, the earliest at which it can have
//! taken effect, and `f`, one by which it certainly had. No `f` is before its `a`: a read that
//! was over before the write of its value began shows nothing, and is unexplained.
//!
//! Each delete makes a version of its own. A successful compare-and-set is also a read of what it expected.
//! One that was refused with a mismatch is a read of any other value, and the freshest counts.

use super::Lag;
use super::refusals;
use crate::by_key::narrow;
use crate::calls::objects::{Object, Typed, Unreadable};
use crate::calls::operations::RegisterOperation;
use crate::calls::{BEFORE, Calls, NEVER, Rank};
use crate::findings::Findings;
use crate::history::Kind;
use crate::history::dictionary::NIL;
use crate::sorting::sort_by_number;
use crate::unexplained::UNWRITTEN;

/// No call.
pub(crate) const NO_CALL: u32 = u32::MAX;

/// One value of a register; the first of all is the initial one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Version {
    /// The number of the value.
    pub(crate) value: u32,
    /// The earliest moment at which it can have taken effect: when its write began.
    pub(crate) a: Rank,
    /// A moment by which it certainly had; [`NEVER`] if no call saw it and its write's outcome is
    /// unknown.
    pub(crate) f: Rank,
    /// The write or compare-and-set that made it.
    pub(crate) writer: u32,
    /// The call that shows `f`, if it is not the writer.
    pub(crate) seen_by: u32,
    /// How many values can have taken effect by its `f`: all others are certainly newer.
    pub(super) newer: u32,
    /// The earliest `f` of a certainly newer value.
    pub(crate) replaced: Rank,
    /// How many values had certainly taken effect before its `a`: they are certainly older.
    pub(crate) older: u32,
    /// From this moment on another value may have replaced it.
    may_be_replaced: Rank,
    /// The place of the value that its compare-and-set found.
    parent: Option<u32>,
    /// Of the values whose compare-and-sets found it, the place of that with the earliest `f`.
    child: Option<u32>,
}

/// A read and how far it was behind.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Seen {
    pub(crate) call: u32,
    pub(crate) lag: Lag,
    /// How many written values had certainly taken effect before it began.
    pub(crate) effective: usize,
    /// When the first of them had, if there are any.
    pub(crate) first: Rank,
    /// When the last of them had.
    pub(crate) last: Rank,
}

/// What is known of one register. Its memory is used again for the next.
#[derive(Default)]
pub(crate) struct Register {
    /// Whether a read does not show that its value has taken effect.
    pub(super) needs_acknowledgement: bool,
    pub(crate) calls: Vec<Typed<RegisterOperation>>,
    /// In the order of `a`.
    pub(crate) versions: Vec<Version>,
    /// The places of all versions in the order of `f`.
    pub(crate) by_f: Vec<u32>,
    /// By number of a value: one more than its place.
    places: Vec<u32>,
    /// For each delete: its `a`, and the place of the delete with the latest `f` so far.
    deletes: Vec<(Rank, u32)>,
    /// The refusals that are stale or unexplained, in order, each with the place of the freshest version that explains it.
    refusals: Vec<(u32, Option<usize>)>,
}

impl Register {
    /// Takes in the calls of one register; false if some value may have been written twice.
    ///
    /// **Cost**: O(n log n).
    pub(crate) fn load(&mut self, object: &Object<'_>) -> Result<bool, Unreadable> {
        self.calls.clear();
        for call in object.operations() {
            self.calls.push(call?);
        }
        let calls = std::mem::take(&mut self.calls);
        let initial = object.history.initial(object.key);
        let is_unique = self.find_versions(object.history, initial, &calls);
        self.calls = calls;
        Ok(is_unique)
    }

    fn find_versions(
        &mut self,
        history: &Calls,
        initial: u32,
        calls: &[Typed<RegisterOperation>],
    ) -> bool {
        for version in self.versions.drain(..) {
            self.places[version.value as usize] = 0;
        }
        self.places.resize(history.values.len(), 0);
        self.deletes.clear();
        self.push(initial, BEFORE, BEFORE, NO_CALL);
        for call in calls.iter().filter(|call| call.outcome != Kind::Fail) {
            if let Some(value) = call.operation.written() {
                if value == NIL {
                    let latest = self.deletes.last().map(|(_, place)| *place);
                    let latest =
                        latest.filter(|place| self.versions[*place as usize].f > call.ends);
                    self.deletes
                        .push((call.begins, latest.unwrap_or(narrow(self.versions.len()))));
                } else if self.places[value as usize] != 0 {
                    return false;
                }
                self.push(value, call.begins, call.ends, call.call);
            }
        }
        let writes = calls
            .iter()
            .filter(|call| call.outcome != Kind::Fail && call.operation.written().is_some());
        for (place, call) in (1..).zip(writes) {
            if let RegisterOperation::Cas { old, new } = call.operation
                && old != new
            {
                self.versions[place].parent = self.place(old).map(narrow);
            }
        }
        let shows_effect = !self.needs_acknowledgement;
        for call in (calls.iter()).filter(|call| shows_effect && call.outcome == Kind::Ok) {
            let mut seen = call.operation.seen().and_then(|value| self.place(value));
            while let Some(version) = seen.map(|place| &mut self.versions[place])
                && (version.a..version.f).contains(&call.ends)
            {
                (version.f, version.seen_by) = (call.ends, call.call);
                seen = version.parent.map(|place| place as usize);
            }
        }
        self.compare();
        true
    }

    fn push(&mut self, value: u32, a: Rank, f: Rank, writer: u32) {
        self.versions.push(Version {
            value,
            a,
            f,
            writer,
            seen_by: NO_CALL,
            newer: 0,
            replaced: NEVER,
            older: 0,
            may_be_replaced: NEVER,
            parent: None,
            child: None,
        });
        if value != NIL || writer == NO_CALL {
            self.places[value as usize] = narrow(self.versions.len());
        }
    }

    /// Finds what is newer and what is older than each value.
    fn compare(&mut self) {
        let count = self.versions.len();
        self.by_f.clear();
        self.by_f.extend(0..narrow(count));
        let versions = &mut self.versions;
        sort_by_number(&mut self.by_f, |&place| versions[place as usize].f);
        // By place: the earliest `f` from there on.
        let mut earliest = vec![NEVER; count + 1];
        for place in (0..count).rev() {
            earliest[place] = earliest[place + 1].min(versions[place].f);
        }
        let mut newer = 0;
        for &place in &self.by_f {
            let f = versions[place as usize].f;
            while newer < count && versions[newer].a <= f {
                newer += 1;
            }
            let version = &mut versions[place as usize];
            (version.newer, version.replaced) = (narrow(newer), earliest[newer]);
            if let Some(parent) = version.parent.map(|parent| &mut versions[parent as usize])
                && parent.a <= f
            {
                parent.child.get_or_insert(place);
            }
        }
        let (mut older, mut latest) = (0, None);
        for place in 0..count {
            let a = versions[place].a;
            while older < count && versions[self.by_f[older] as usize].f < a {
                older += 1;
            }
            let next = versions.get(place + 1).map_or(NEVER, |next| next.a);
            let version = &mut versions[place];
            version.older = narrow(older);
            version.may_be_replaced = if latest >= Some(a) { a } else { next };
            latest = latest.max(Some(version.f));
        }
    }

    /// The place of a value, by its number.
    pub(crate) fn place(&self, value: u32) -> Option<usize> {
        Some(self.places[value as usize].checked_sub(1)? as usize)
    }

    /// All reads that were answered, each with what it returned.
    pub(crate) fn reads(&self) -> impl Iterator<Item = (u32, u32)> {
        self.calls.iter().filter_map(|call| match call.operation {
            RegisterOperation::Read(value) => Some((call.call, value)),
            _ => None,
        })
    }

    /// By place of a value: the latest start of a read that returned it, or [`BEFORE`].
    pub(super) fn last_reads(&self, history: &Calls) -> Vec<Rank> {
        let mut last = vec![BEFORE; self.versions.len()];
        for (call, value) in self.reads() {
            if let Some(place) = self.place(value) {
                last[place] = history.begins[call as usize];
            }
        }
        last
    }

    /// Counts an operation that no version explains.
    pub(crate) fn unexplained(
        history: &Calls,
        call: &Typed<RegisterOperation>,
        findings: &mut Findings,
    ) {
        let reason = match call.operation.seen() {
            _ if call.outcome == Kind::Fail => {
                "it was refused, but no client can have written another value by then"
            }
            Some(value) if history.is_composite(value) => "it returned several values, not one",
            _ => UNWRITTEN,
        };
        findings.unexplained.add(call.call, reason);
    }

    /// The place of the value that a read returned, unless no client had begun to write it.
    pub(crate) fn shown(&self, read: &Typed<RegisterOperation>) -> Option<usize> {
        let RegisterOperation::Read(value) = read.operation else {
            return None;
        };
        let place = self.place(value)?;
        (self.versions[place].a <= read.ends).then_some(place)
    }

    pub(crate) fn has_deletes(&self) -> bool {
        !self.deletes.is_empty()
    }

    /// The place of the version that a stale refusal is taken to have found.
    pub(super) fn refused_on(&self, call: u32) -> Option<usize> {
        let at = self
            .refusals
            .binary_search_by_key(&call, |one| one.0)
            .ok()?;
        self.refusals[at].1
    }

    /// A moment by which a version had certainly been replaced.
    pub(super) fn gone(&self, version: &Version) -> Rank {
        let swapped = version
            .child
            .map_or(NEVER, |child| self.versions[child as usize].f);
        version.replaced.min(swapped)
    }

    /// The place of the freshest version that explains a value which was found by that moment.
    pub(super) fn source(&self, value: u32, by: Rank) -> Option<usize> {
        let deletes = if value == NIL { &self.deletes[..] } else { &[] };
        match deletes[..deletes.partition_point(|(a, _)| *a <= by)].last() {
            Some((_, place)) => Some(*place as usize),
            None => self
                .place(value)
                .filter(|place| self.versions[*place].a <= by),
        }
    }

    /// Judges every read whose value some client may have written, in the order of their starts. Returns the others.
    pub(crate) fn judge(
        &mut self,
        history: &Calls,
        mut each: impl FnMut(Seen),
    ) -> Vec<Typed<RegisterOperation>> {
        self.refusals = refusals::wrong(history, self);
        let (mut refusals, mut unexplained) = (self.refusals.iter().peekable(), Vec::new());
        let versions = &self.versions;
        let f = |at: usize| versions[self.by_f[at] as usize].f;
        let (mut effective, mut possible) = (0, 0);
        let mut counts = Counts::default();
        // The last delete that has certainly taken effect, or the initial value.
        let mut deleted = 0;
        for read in &self.calls {
            let source = match (read.outcome, read.operation.seen()) {
                (Kind::Ok, Some(value)) => self.source(value, read.ends),
                (Kind::Fail, _) => match refusals.next_if(|one| one.0 == read.call) {
                    Some((_, place)) => *place,
                    None => continue,
                },
                _ => continue,
            };
            let Some(place) = source else {
                unexplained.push(*read);
                continue;
            };
            let i = read.begins;
            while effective < versions.len() && f(effective) < i {
                let done = self.by_f[effective] as usize;
                if versions[done].value == NIL {
                    deleted = deleted.max(done);
                }
                effective += 1;
            }
            while possible < versions.len() && versions[possible].a < i {
                possible += 1;
            }
            let version = &versions[place];
            let since = |moment: Rank| history.time(i) - history.time(moment.min(i));
            let gone = self.gone(version);
            let mut lag = Lag {
                behind_lo: since(gone),
                versions_lo: usize::from(gone < i),
                ..Lag::default()
            };
            // A refusal may have found a value that was replaced earlier, and by fewer.
            if version.replaced < i && read.outcome == Kind::Ok {
                counts.add(versions.len(), &self.by_f[..effective]);
                lag.versions_lo = effective - counts.below(version.newer as usize);
            }
            let place = if version.value == NIL { deleted } else { place };
            let version = &versions[place];
            lag.behind_hi = since(version.may_be_replaced);
            // What is certainly older began before `version.a`, and mostly before the read.
            let late = versions[..place].iter().skip(possible);
            let late = late.filter(|other| other.f < version.a).count();
            let own = usize::from(version.a < i);
            lag.versions_hi = possible - (version.older as usize - late) - own;
            each(Seen {
                call: read.call,
                lag,
                effective: effective - 1,
                first: self.by_f.get(1).map_or(NEVER, |_| f(1)),
                last: f(effective - 1),
            });
        }
        unexplained
    }

    /// The certainly newer value that certainly took effect first.
    pub(crate) fn replacer(&self, place: usize) -> Option<&Version> {
        let newer = &self.versions[self.versions[place].newer as usize..];
        let child = self.versions[place]
            .child
            .map(|child| &self.versions[child as usize]);
        newer.iter().chain(child).min_by_key(|newer| newer.f)
    }
}

/// Counts of places that were added (Fenwick's tree).
#[derive(Default)]
struct Counts {
    tree: Vec<u32>,
    added: usize,
}

impl Counts {
    /// Adds those of these places that were not added before; all are below `most`.
    fn add(&mut self, most: usize, places: &[u32]) {
        self.tree.resize(most + 1, 0);
        for &place in &places[self.added..] {
            let mut node = place as usize + 1;
            while node <= most {
                self.tree[node] += 1;
                node += node.isolate_lowest_one();
            }
        }
        self.added = places.len();
    }

    /// How many of the places added are below this one.
    fn below(&self, place: usize) -> usize {
        let (mut node, mut sum) = (place, 0);
        while node > 0 {
            sum += self.tree[node] as usize;
            node &= node - 1;
        }
        sum
    }
}

/// What proves when a value had taken effect: its write, and another call where the end of the
/// write does not show it.
pub(crate) fn proof(history: &Calls, version: &Version) -> impl Iterator<Item = u32> + use<> {
    let writer = Some(version.writer).filter(|writer| *writer != NO_CALL);
    let is_late = writer.is_none_or(|writer| history.ends[writer as usize] > version.f);
    let seen_by = Some(version.seen_by).filter(|call| is_late && *call != NO_CALL);
    writer.into_iter().chain(seen_by)
}
