//! Why a register is not linearizable: all contradictions between its [blocks](super::blocks).

use super::Linearizable;
use super::blocks::{Local, swapped};
use super::exact::{Contradiction, Contradictions, Role, Row};
use super::grouping::narrow;
use crate::calls::{BEFORE, Calls, NEVER, Rank};
use crate::history::Kind;
use crate::history::dictionary::NIL;
use crate::sorting::sort_by_number;

/// No row: the initial value has no call of its own.
const NO_ROW: usize = usize::MAX;

/// How many links of a chain of compare-and-sets are shown as evidence.
const LINKS: usize = 6;

/// An end of a call that matters, and its row.
#[derive(Clone, Copy, Debug)]
struct End {
    at: Rank,
    row: usize,
}

/// One value of the register.
#[derive(Clone, Copy, Debug)]
struct Version {
    value: u32,
    /// The first call that may have written it.
    writer: Option<usize>,
    /// How many calls may have written it.
    writers: usize,
    /// A successful compare-and-set that expected it.
    consumer: Option<usize>,
    /// The earliest end of a read that returned it.
    first_read: End,
    /// The latest start of a read that returned it.
    last_read: End,
}

/// A block reduced to what the theorem needs: its earliest end and its latest start.
#[derive(Clone, Copy, Debug)]
struct Block {
    f: End,
    s: End,
    /// The version with which it begins.
    head: usize,
}

/// All contradictions of a register that began with `initial`. There are none if it is
/// linearizable. Those that need a read of a repeated value are left to the search.
///
/// **Cost**: O(n log n).
pub(super) fn contradictions(calls: &Calls, rows: &[Row], initial: u32) -> Contradictions {
    let mut judge = Judge::new(calls, rows, initial);
    judge.unwritten_values();
    if !judge.live_ids().into_iter().any(|id| judge.is_repeated(id)) {
        return judge.finish();
    }
    if judge.found.count > 0 {
        return judge.found;
    }
    let (rows, copies) = judge.without_repeats();
    Judge {
        copies,
        ..Judge::new(calls, &rows, initial)
    }
    .finish()
}

struct Judge<'a> {
    calls: &'a Calls,
    rows: &'a [Row],
    initial: u32,
    /// The first is the initial value.
    versions: Vec<Version>,
    ids: Local,
    /// By version: whether it certainly was there.
    live: Vec<bool>,
    /// The values for which the numbers after those of the history stand.
    copies: Vec<u32>,
    found: Contradictions,
}

impl<'a> Judge<'a> {
    fn new(calls: &'a Calls, rows: &'a [Row], initial: u32) -> Self {
        let mut judge = Self {
            calls,
            rows,
            initial,
            versions: Vec::new(),
            ids: Local::of(rows),
            live: Vec::new(),
            copies: Vec::new(),
            found: Contradictions::default(),
        };
        judge.version(NIL);
        for (place, row) in rows.iter().enumerate() {
            judge.add(place, row);
        }
        judge.find_live();
        judge
    }

    fn finish(mut self) -> Contradictions {
        let blocks = self.blocks();
        for (one, other) in conflicts(&blocks) {
            self.report(|judge| judge.conflict(&blocks[one], &blocks[other]));
        }
        self.found
    }

    fn is_repeated(&self, id: usize) -> bool {
        self.versions[id].writers + usize::from(id == 0) > 1
    }

    /// Rows that are linearizable if these are: nothing observes a repeated value, and each write of one has a
    /// number of its own.
    fn without_repeats(&self) -> (Vec<Row>, Vec<u32>) {
        let (mut rows, mut copies) = (Vec::new(), Vec::new());
        for mut row in self
            .rows
            .iter()
            .copied()
            .filter(|row| row.role != Role::IsNot)
        {
            if row.role == Role::Cas && self.is_repeated(self.id(row.b)) {
                row.role = Role::Write;
            }
            if self.is_repeated(self.id(row.a)) {
                if row.role == Role::Read {
                    continue;
                }
                let copy = narrow(self.calls.values.len() + copies.len());
                copies.push(std::mem::replace(&mut row.a, copy));
            }
            rows.push(row);
        }
        (rows, copies)
    }

    /// The number of the version with that value.
    fn version(&mut self, value: u32) -> usize {
        let id = self.ids.place(value, narrow(self.versions.len())) as usize;
        if id == self.versions.len() {
            let none = |at| End { at, row: NO_ROW };
            self.versions.push(Version {
                value,
                writer: None,
                writers: 0,
                consumer: None,
                first_read: none(NEVER),
                last_read: none(BEFORE),
            });
        }
        id
    }

    fn id(&self, value: u32) -> usize {
        self.ids.find(value).expect("all values have a version") as usize
    }

    fn add(&mut self, place: usize, row: &Row) {
        if row.role == Role::IsNot {
            return;
        }
        let id = self.version(row.a);
        let version = &mut self.versions[id];
        if row.role == Role::Read {
            if row.ends < version.first_read.at || version.first_read.row == NO_ROW {
                version.first_read = End {
                    at: row.ends,
                    row: place,
                };
            }
            if row.begins > version.last_read.at || version.last_read.row == NO_ROW {
                version.last_read = End {
                    at: row.begins,
                    row: place,
                };
            }
            return;
        }
        version.writers += 1;
        version.writer.get_or_insert(place);
        if row.role == Role::Cas {
            let old = self.version(row.b);
            if row.is_required() {
                self.versions[old].consumer.get_or_insert(place);
            }
        }
    }

    /// A value was certainly there if a read returned it, if an acknowledged call wrote or
    /// expected it, or if the write of a value that was there expected it.
    fn find_live(&mut self) {
        self.live = vec![false; self.versions.len()];
        self.live[0] = true;
        let mut found = Vec::new();
        for row in self.rows {
            match row.role {
                Role::Read => found.push(self.id(row.a)),
                Role::Write if row.is_required() => found.push(self.id(row.a)),
                Role::Cas if row.is_required() => found.extend([self.id(row.b), self.id(row.a)]),
                _ => {}
            }
            while let Some(id) = found.pop() {
                let version = self.versions[id];
                // Of several possible writes of a value none is certain.
                if !std::mem::replace(&mut self.live[id], true)
                    && version.writers == 1
                    && let Some(old) = self.expected(version.writer)
                {
                    found.push(self.id(old));
                }
            }
        }
    }

    /// The value that a call expected, if it is a compare-and-set.
    fn expected(&self, place: Option<usize>) -> Option<u32> {
        let row = &self.rows[place?];
        (row.role == Role::Cas).then_some(row.b)
    }

    fn live_ids(&self) -> Vec<usize> {
        (0..self.live.len()).filter(|&id| self.live[id]).collect()
    }

    fn word(&self, value: u32) -> String {
        let copy = (value as usize).checked_sub(self.calls.values.len());
        let value = swapped(copy.map_or(value, |copy| self.copies[copy]), self.initial);
        self.calls.value(value).to_string()
    }

    /// Counts a contradiction, and writes out the first ones.
    fn report(&mut self, contradiction: impl FnOnce(&Self) -> Contradiction) {
        self.found.count += 1;
        if self.found.listed.len() < Linearizable::LISTED {
            let contradiction = contradiction(self);
            self.found.listed.push(contradiction);
        }
    }

    fn contradiction(
        &self,
        name: &'static str,
        rows: &[usize],
        conclusion: String,
    ) -> Contradiction {
        let rows = self.with_witnesses(rows);
        Contradiction {
            name,
            calls: rows.iter().map(|&row| self.rows[row].call).collect(),
            conclusion,
        }
    }

    /// Adds, for every call of unknown outcome, a call that shows that it took effect.
    fn with_witnesses(&self, rows: &[usize]) -> Vec<usize> {
        let mut rows: Vec<usize> = rows.iter().copied().filter(|&row| row != NO_ROW).collect();
        let mut next = 0;
        while let Some(&place) = rows.get(next) {
            next += 1;
            let row = &self.rows[place];
            let shows = |&other: &usize| {
                let other = &self.rows[other];
                match other.role {
                    Role::Read => other.a == row.a,
                    Role::Cas => other.b == row.a && other.is_required(),
                    _ => false,
                }
            };
            if row.role != Role::Read && !row.is_required() && !rows.iter().any(shows) {
                let witness = self.witness(self.id(row.a));
                rows.extend(witness.filter(|witness| !rows.contains(witness)));
            }
        }
        rows
    }

    /// A call that was possible only with this value.
    fn witness(&self, id: usize) -> Option<usize> {
        let version = &self.versions[id];
        let read = Some(version.first_read.row).filter(|&row| row != NO_ROW);
        let expects = |row: &usize| self.expected(Some(*row)) == Some(version.value);
        let live = || self.live_ids().into_iter();
        let writers = || live().filter_map(|id| self.versions[id].writer);
        read.or(version.consumer)
            .or_else(|| writers().find(expects))
    }

    /// Reports values that were there and that no call can have written.
    fn unwritten_values(&mut self) {
        for id in self.live_ids() {
            if id != 0 && self.versions[id].writers == 0 {
                self.report(|judge| judge.unwritten(id));
            }
        }
    }

    fn unwritten(&self, id: usize) -> Contradiction {
        let value = self.versions[id].value;
        let word = self.word(value);
        let rows = [self.witness(id).unwrap_or(NO_ROW)];
        match self.failed_write(value) {
            Some(failed) => {
                let conclusion = format!("Every write of {word} failed, but a client observed it.");
                let mut found = self.contradiction("dirty-read", &rows, conclusion);
                found.calls.push(failed);
                found
            }
            None => {
                let conclusion = format!("A client observed {word}, which no client wrote.");
                self.contradiction("phantom-read", &rows, conclusion)
            }
        }
    }

    /// A call that tried to write that value and failed.
    fn failed_write(&self, value: u32) -> Option<u32> {
        let calls = self.calls;
        let value = swapped(value, self.initial);
        let key = calls.key[self.rows.first()?.call as usize];
        let [write, cas] = ["write", "cas"].map(|name| calls.function(name));
        let wrote = |call: &u32| {
            let call = *call as usize;
            let new = match Some(calls.f[call]) {
                f if f == write => calls.argument[call],
                f if f == cas => calls.second[call],
                _ => return false,
            };
            calls.key[call] == key && calls.outcome[call] == Kind::Fail && new == value
        };
        (0..narrow(calls.len())).find(wrote)
    }

    /// Collects the blocks, and reports those that contradict real time within themselves.
    fn blocks(&mut self) -> Vec<Block> {
        let mut next: Vec<Option<usize>> = vec![None; self.versions.len()];
        let mut heads = vec![0];
        for id in self.live_ids() {
            let Some(writer) = self.versions[id].writer else {
                if id != 0 {
                    heads.push(id); // Reported before; what was built on it is judged all the same.
                }
                continue;
            };
            let Some(old) = self.expected(Some(writer)) else {
                heads.push(id);
                continue;
            };
            let old = self.id(old);
            match next[old] {
                None => next[old] = Some(id),
                Some(other) => self.report(|judge| {
                    let [source, first] =
                        [old, other].map(|id| judge.versions[id].writer.unwrap_or(NO_ROW));
                    let value = judge.word(judge.versions[old].value);
                    let conclusion = format!(
                        "Two compare-and-sets from {value} took effect, but the first had \
                         already replaced {value}."
                    );
                    judge.contradiction("lost-update", &[source, first, writer], conclusion)
                }),
            }
        }
        let mut visited = vec![false; self.versions.len()];
        let mut blocks = Vec::new();
        for head in heads {
            blocks.extend(self.block(head, &next, &mut visited));
        }
        self.cycles(&next, &mut visited);
        blocks
    }

    /// Follows a chain of compare-and-sets from its head, in the only possible order.
    fn block(
        &mut self,
        head: usize,
        next: &[Option<usize>],
        visited: &mut [bool],
    ) -> Option<Block> {
        let none = |at| End { at, row: NO_ROW };
        let mut block = Block {
            f: none(if head == 0 { BEFORE } else { NEVER }),
            s: none(BEFORE),
            head,
        };
        let mut is_whole = true;
        let mut link = Some(head);
        while let Some(id) = link {
            visited[id] = true;
            let version = self.versions[id];
            let write = version.writer.map(|row| {
                let (begins, ends) = (self.rows[row].begins, self.rows[row].ends);
                (End { at: ends, row }, End { at: begins, row })
            });
            let reads = (version.first_read.row != NO_ROW)
                .then_some((version.first_read, version.last_read));
            for (earliest, latest) in write.into_iter().chain(reads) {
                let before = block.s;
                if earliest.at < before.at {
                    is_whole = false;
                    self.report(|judge| judge.out_of_order(id, earliest, before));
                }
                if earliest.at < block.f.at {
                    block.f = earliest;
                }
                if latest.at > block.s.at || block.s.row == NO_ROW {
                    block.s = latest;
                }
            }
            link = next[id];
        }
        is_whole.then_some(block)
    }

    /// A value was in effect before a call began that must come before it.
    fn out_of_order(&self, id: usize, earliest: End, before: End) -> Contradiction {
        let version = &self.versions[id];
        let writer = version.writer.unwrap_or(NO_ROW);
        let is_read = earliest.row != writer;
        let name = if is_read && before.row == writer {
            "future-read"
        } else if is_read || self.is_read(before.row) {
            "stale-read"
        } else {
            "not-linearizable"
        };
        let mut rows = vec![before.row, earliest.row];
        rows.extend(self.makers(&[version.value]));
        let value = self.word(version.value);
        let conclusion = if before.row == writer {
            format!("{value} was observed before its write began.")
        } else {
            format!(
                "{value} had already taken effect when {} began, but {value} derives from that value.",
                self.operation(before.row)
            )
        };
        self.contradiction(name, &rows, conclusion)
    }

    /// The calls that wrote these values, back to the heads of their chains; of a long chain the
    /// last links.
    fn makers(&self, values: &[u32]) -> Vec<usize> {
        let mut makers = Vec::new();
        for &value in values {
            let mut value = value;
            for _ in 0..LINKS {
                let writer = self.versions[self.id(value)].writer;
                let Some(writer) = writer.filter(|writer| !makers.contains(writer)) else {
                    break;
                };
                makers.push(writer);
                match self.expected(Some(writer)) {
                    Some(old) => value = old,
                    None => break,
                }
            }
        }
        makers
    }

    /// "a read of 3", "the write of 3".
    fn operation(&self, row: usize) -> String {
        let value = self.word(
            self.rows
                .get(row)
                .map_or(self.versions[0].value, |row| row.a),
        );
        if self.is_read(row) {
            format!("a read of {value}")
        } else {
            format!("the write of {value}")
        }
    }

    fn is_read(&self, row: usize) -> bool {
        row != NO_ROW && self.rows[row].role == Role::Read
    }

    /// Reports compare-and-sets that each need the value of another, in a ring.
    fn cycles(&mut self, next: &[Option<usize>], visited: &mut [bool]) {
        for start in self.live_ids() {
            // A value has one writer, and here one successor: what is left are paths and rings.
            let mut rows = Vec::new();
            let mut link = Some(start);
            while let Some(id) = link.filter(|&id| !visited[id]) {
                visited[id] = true;
                rows.extend(self.versions[id].writer);
                link = next[id];
            }
            if link == Some(start) && !rows.is_empty() {
                rows.truncate(LINKS);
                self.report(|judge| {
                    let conclusion = "Each compare-and-set expects a value that only another of them writes, so \
                     none can be the first.";
                    judge.contradiction("cas-cycle", &rows, conclusion.to_owned())
                });
            }
        }
    }

    /// Two blocks of which each must come before the other.
    fn conflict(&self, one: &Block, other: &Block) -> Contradiction {
        // The explanation begins with the initial value, which no call wrote. Otherwise it ends with the call that began last.
        let (old, new) = if (one.head == 0, one.s.at) >= (other.head == 0, other.s.at) {
            (one, other)
        } else {
            (other, one)
        };
        let value = |row: usize| match row {
            NO_ROW => self.versions[0].value,
            row => self.rows[row].a,
        };
        // The write of a value is the better witness, where its times prove as much.
        let writer = |end: End| {
            let row = self.versions[self.id(value(end.row))].writer?;
            Some((row, self.rows[row]))
        };
        let starts = |end: End, after: End| match writer(end) {
            Some((row, write)) if write.begins > after.at => End {
                at: write.begins,
                row,
            },
            _ => end,
        };
        let ends = |end: End, before: End| match writer(end) {
            Some((row, write)) if write.ends < before.at => End {
                at: write.ends,
                row,
            },
            _ => end,
        };
        let new_start = starts(new.s, old.f);
        let (old_end, new_end) = (ends(old.f, new_start), ends(new.f, old.s));
        let points = [old_end, new_start, new_end, old.s];
        let values = points.map(|end| value(end.row));
        let name = if self.is_read(old.s.row) {
            "stale-read"
        } else if old.head == 0 || self.versions[old.head].value != values[3] {
            "stale-cas"
        } else {
            "not-linearizable"
        };
        let mut rows = points.map(|end| end.row).to_vec();
        rows.extend(self.makers(&values));
        let [first, _, newer, last] = values.map(|value| self.word(value));
        let start = if old_end.at == BEFORE {
            "started as"
        } else {
            "held"
        };
        let then = if self.is_read(new_end.row) {
            format!("a read returned {newer}")
        } else {
            format!("the write of {newer} completed")
        };
        let later = match self.expected(Some(old.s.row)) {
            _ if self.is_read(old.s.row) => format!("read returned {last}"),
            Some(expected) => format!("compare-and-set still found {}", self.word(expected)),
            None => format!("operation wrote {last}"),
        };
        let link = if values[0] == values[3] {
            format!("nothing wrote {last} again")
        } else {
            format!(
                "compare-and-sets link {first} and {last} with no room for {newer} between them"
            )
        };
        let conclusion =
            format!("The register {start} {first}, and then {then}. A later {later}, but {link}.");
        self.contradiction(name, &rows, conclusion)
    }
}

/// The pairs of blocks of which each must come before the other: for every block that is in
/// such a pair with a forward block before it, one pair.
///
/// **Cost**: O(n log n).
fn conflicts(blocks: &[Block]) -> Vec<(usize, usize)> {
    let is_forward = |block: &Block| block.f.at < block.s.at;
    let mut pairs = Vec::new();
    let mut forward: Vec<usize> = (0..blocks.len())
        .filter(|&block| is_forward(&blocks[block]))
        .collect();
    sort_by_number(&mut forward, |&block| blocks[block].f.at);
    // Of the forward blocks up to each place, the one that lasts longest.
    let mut longest: Vec<usize> = Vec::with_capacity(forward.len());
    for &block in &forward {
        let before = longest.last().copied();
        match before {
            Some(before) if blocks[block].f.at < blocks[before].s.at => pairs.push((before, block)),
            _ => {}
        }
        let lasts = before.filter(|&before| blocks[before].s.at > blocks[block].s.at);
        longest.push(lasts.unwrap_or(block));
    }
    for (place, block) in blocks.iter().enumerate() {
        if is_forward(block) {
            continue;
        }
        let before = forward.partition_point(|&other| blocks[other].f.at < block.s.at);
        let Some(&around) = before.checked_sub(1).map(|last| &longest[last]) else {
            continue;
        };
        if block.f.at < blocks[around].s.at {
            pairs.push((around, place));
        }
    }
    pairs
}
