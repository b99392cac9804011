//! Read atomic and causal consistency of registers whose versions have no known order.
//!
//! Both ask for one order of all writes in which each transaction reads the last version of those that it
//! saw. Who saw a write of a key and read another one says that the other one came later. These levels
//! stand if all that together has no circle.
//!
//! **Source**: Biswas and Enea, "On the complexity of checking transactional consistency", 2019. That each
//! transaction keeps one number for each session is as old as Fidge's and Mattern's clocks.

use std::ops::Range;

use super::circles::Order;
use super::graph::kind::{RANGE_RW, RW, SO, WR, WW};
use super::graph::{Core, Graph, NONE, components, narrow};
use super::levels::Link;
use super::views::path;
use crate::Budget;
use crate::cores::{on_cores, shares, workers};
use crate::sorting::grouped;

/// So many circles are compared for the shortest one.
const TRIED: usize = 64;

/// A write that came before another one of the same key, because of what a transaction saw and read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Shown {
    earlier: u32,
    later: u32,
    /// Who saw the earlier one and read the later one.
    pub(super) reader: u32,
    pub(super) key: u32,
}

/// Whether all transactions read what the last one before them wrote, in the order of these moments.
pub(super) fn explains(seen: &[Seen], moments: &[u64]) -> bool {
    let when = |txn: u32| (moments[txn as usize], txn);
    let of_some = |seen: &Seen| {
        let (mut writes, mut writers) = (seen.writes.as_slice(), Vec::new());
        let mut by_key = seen.reads.chunk_by(|one, other| one.0 == other.0);
        by_key.all(|reads| {
            let key = reads[0].0;
            writes = &writes[writes.partition_point(|write| write.0 < key)..];
            let count = writes.partition_point(|write| write.0 == key);
            writers.clear();
            writers.extend(writes[..count].iter().map(|write| when(write.1)));
            writers.sort_unstable();
            let mut before = 0;
            reads.iter().all(|&(_, reader, writer)| {
                let now = when(reader);
                // Reads come by version, so that most places are right behind the one before.
                let is_later = before == 0 || writers[before - 1] < now;
                let mut near = writers[before..].iter().take(8).filter(|_| is_later);
                before = match near.position(|write| *write >= now) {
                    Some(steps) => before + steps,
                    None => writers.partition_point(|write| *write < now),
                };
                let last = before.checked_sub(1).map_or(NONE, |last| writers[last].1);
                last == writer
            })
        })
    };
    on_cores(seen.iter().collect(), of_some)
        .iter()
        .all(|is_explained| *is_explained)
}

/// Whether there is an order of all writes.
pub(super) enum Weak {
    Exists,
    /// A circle, and for each link by writing what shows it.
    Circle(Vec<Link>, Vec<Option<Shown>>),
    /// It would take too much memory.
    Unknown,
}

/// What was read and written of some registers, one after the other.
#[derive(Default)]
pub(super) struct Seen {
    /// The key, who read it, and who wrote the version; [`NONE`] for the initial one.
    pub(super) reads: Vec<(u32, u32, u32)>,
    /// The key, and who wrote it.
    pub(super) writes: Vec<(u32, u32)>,
    /// The key, and who missed it in a range.
    pub(super) misses: Vec<(u32, u32)>,
    /// Who wrote a key before whom, by assumption.
    pub(super) known: Vec<(u32, u32)>,
}

/// A version of a register, with the transactions that read it.
#[derive(Clone, Debug)]
pub(super) struct Version {
    /// Who wrote it; [`NONE`] for the initial value.
    pub(super) writer: u32,
    pub(super) readers: Vec<u32>,
    /// Whether it is the initial version of those who read a range without the key.
    pub(super) of_ranges: bool,
}

impl Seen {
    /// The versions of a key, the initial one last: first for those who read it, then for those who read
    /// ranges. Empty if no transaction wrote the key.
    pub(super) fn versions(&self, key: u32) -> Vec<Version> {
        let reads = &self.reads[self.reads.partition_point(|read| read.0 < key)..];
        let mut reads = reads.iter().take_while(|read| read.0 == key).peekable();
        let mut version = |writer, of_ranges| {
            let is_same = |read: &&(u32, u32, u32)| {
                let missed = || self.misses.binary_search(&(key, read.1)).is_ok();
                read.2 == writer && (writer != NONE || missed() == of_ranges)
            };
            let readers = std::iter::from_fn(|| reads.next_if(is_same));
            Version {
                writer,
                readers: readers.map(|read| read.1).collect(),
                of_ranges,
            }
        };
        let writes = &self.writes[self.writes.partition_point(|write| write.0 < key)..];
        let writes = writes.iter().take_while(|write| write.0 == key);
        let mut versions: Vec<Version> = writes.map(|write| version(write.1, false)).collect();
        if !versions.is_empty() {
            versions.extend([version(NONE, false), version(NONE, true)]);
        }
        versions
    }
}

/// What was read and written of all registers: each core has some of them.
struct All<'s>(&'s [Seen]);

impl All<'_> {
    fn reads(&self) -> impl Iterator<Item = (u32, u32, u32)> + Clone {
        self.0.iter().flat_map(|seen| seen.reads.iter().copied())
    }

    fn writes(&self) -> impl Iterator<Item = (u32, u32)> + Clone {
        self.0.iter().flat_map(|seen| seen.writes.iter().copied())
    }

    /// Who comes before whom, as one read what the other wrote, or as a session did both.
    fn graph(&self, graph: &Graph, sessions: bool) -> Core {
        let reads = self.reads().filter(|(.., writer)| *writer != NONE);
        let reads = reads.map(|(_, reader, writer)| (writer, reader, WR));
        let next = |txn| (txn, graph.next_of_session(txn), SO);
        let sessions = (0..graph.txns).filter(|_| sessions).map(next);
        let sessions = sessions.filter(|(_, to, _)| *to != NONE);
        Core::made(graph.txns, reads.chain(sessions))
    }

    /// What each transaction that saw another one directly shows.
    fn direct(&self, txns: u32) -> Vec<Shown> {
        // Who wrote each key, and from whom each reader has it.
        let by_txn = on_cores(vec![true, false], |is_write| match is_write {
            true => grouped(txns, self.writes().map(|(key, txn)| (txn, (key, NONE)))),
            false => grouped(
                txns,
                self.reads().map(|(key, txn, writer)| (txn, (key, writer))),
            ),
        });
        let [(first_write, writes), (first_read, reads)] = by_txn.as_slice() else {
            return Vec::new();
        };
        let own = |starts: &[u32], txn: u32| {
            starts[txn as usize] as usize..starts[txn as usize + 1] as usize
        };
        let of_some = |readers: Range<usize>| {
            let (mut shown, mut seen) = (Vec::new(), Vec::new());
            for reader in narrow(readers.start)..narrow(readers.end) {
                let reads = &reads[own(first_read, reader)];
                seen.clear();
                seen.extend(reads.iter().map(|(_, writer)| *writer));
                seen.retain(|writer| *writer != NONE);
                seen.sort_unstable();
                seen.dedup();
                for &earlier in &seen {
                    let writes = &writes[own(first_write, earlier)];
                    let others = reads.iter().filter(|read| read.1 != earlier);
                    let others = others.filter(|read| writes.contains(&(read.0, NONE)));
                    shown.extend(others.map(|&(key, later)| Shown {
                        earlier,
                        later,
                        reader,
                        key,
                    }));
                }
            }
            shown
        };
        let shares = shares(txns as usize, workers(reads.len()));
        on_cores(shares, of_some).concat()
    }

    /// The same of all that it saw through others; none if that takes more memory than there is, or if
    /// there is a circle.
    fn causal(&self, graph: &Graph, core: &Core, budget: &Budget) -> Option<Vec<Shown>> {
        let order = Order::of(core, SO | WR);
        if order.nodes().len() < graph.txns as usize {
            return None;
        }
        let mut sessions = 0;
        // The session of each transaction, and its place there.
        let mut place = vec![(NONE, 0); graph.txns as usize];
        let mut acts = vec![false; place.len()];
        let readers = self.reads().map(|read| read.1);
        for txn in readers.chain(self.writes().map(|write| write.1)) {
            acts[txn as usize] = true;
        }
        for txn in 0..graph.txns {
            let next = graph.next_of_session(txn);
            if place[txn as usize].0 == NONE {
                if next == NONE && !acts[txn as usize] {
                    continue;
                }
                place[txn as usize] = (sessions, 0);
                sessions += 1;
            }
            if next != NONE {
                let (session, at) = place[txn as usize];
                place[next as usize] = (session, at + 1);
            }
        }
        let width = sessions as usize;
        let size = width * place.len();
        if size > budget.max_bytes().min(1 << 30) / 4 {
            return None;
        }
        // How many transactions of each session it saw.
        let mut saw = vec![0_u32; size];
        let mut own = Vec::new();
        for &txn in order.nodes() {
            let (session, at) = place[txn as usize];
            let from = txn as usize * width;
            own.clear();
            own.extend_from_slice(&saw[from..from + width]);
            for edge in core.of(txn) {
                let to = core.edge(edge).0 as usize * width;
                for (all, one) in saw[to..to + width].iter_mut().zip(&own) {
                    *all = (*all).max(*one);
                }
                let of_session = &mut saw[to + session as usize];
                *of_session = (*of_session).max(at + 1);
            }
        }
        let saw = |txn: u32| &saw[txn as usize * width..][..width];
        let of_some = |seen: &Seen| {
            let mut shown = Vec::new();
            let (mut readers, mut writers) = (Vec::new(), Vec::new());
            let (mut starts, mut next) = (Vec::new(), Vec::new());
            let mut writes = seen.writes.as_slice();
            for reads in seen.reads.chunk_by(|one, other| one.0 == other.0) {
                let key = reads[0].0;
                writes = &writes[writes.partition_point(|write| write.0 < key)..];
                let count = writes.partition_point(|write| write.0 == key);
                // Who wrote and who read it, by session and place.
                writers.clear();
                writers.extend(
                    writes[..count]
                        .iter()
                        .map(|write| (place[write.1 as usize], write.1)),
                );
                writers.sort_unstable();
                readers.clear();
                readers.extend(
                    reads
                        .iter()
                        .map(|read| (place[read.1 as usize], read.1, read.2)),
                );
                readers.sort_unstable();
                starts.clear();
                starts.extend((0..=sessions).map(|session| {
                    writers.partition_point(|writer: &((u32, u32), u32)| writer.0.0 < session)
                }));
                for of_session in readers.chunk_by(|one, other| one.0.0 == other.0.0) {
                    // Who comes later in a session saw no less.
                    next.clone_from(&starts);
                    for &(_, reader, later) in of_session {
                        for (session, &seen) in saw(reader).iter().enumerate() {
                            let at = &mut next[session];
                            while *at < starts[session + 1] && writers[*at].0.1 < seen {
                                *at += 1;
                            }
                            if *at == starts[session] {
                                continue;
                            }
                            let ((_, at), earlier) = writers[*at - 1];
                            // What the later one saw came before it in any case.
                            let known = || saw(later)[session] > at;
                            if earlier != later && (later == NONE || !known()) {
                                shown.push(Shown {
                                    earlier,
                                    later,
                                    reader,
                                    key,
                                });
                            }
                        }
                    }
                }
            }
            shown
        };
        Some(on_cores(self.0.iter().collect(), of_some).concat())
    }
}

/// Whether one order of all writes explains what transactions read; `seen` has all keys, in their order.
pub(super) fn judge(graph: &Graph, seen: &[Seen], causal: bool, budget: &Budget) -> Weak {
    let all = All(seen);
    let core = all.graph(graph, causal);
    let shown = match causal {
        true => all.causal(graph, &core, budget),
        false => Some(all.direct(graph.txns)),
    };
    let Some(mut shown) = shown else {
        return Weak::Unknown;
    };
    // Who saw a write cannot have read that there was none.
    if let Some(one) = shown.iter().find(|one| one.later == NONE) {
        let mut circle = path(&core, one.earlier, one.reader).unwrap_or_default();
        let is_missing = seen
            .iter()
            .any(|seen| seen.misses.binary_search(&(one.key, one.reader)).is_ok());
        let kind = if is_missing { RANGE_RW } else { RW };
        circle.push((one.reader, kind));
        let shown = vec![None; circle.len()];
        return Weak::Circle(circle, shown);
    }
    shown.sort_unstable();
    shown.dedup_by_key(|one| (one.earlier, one.later));
    let known = seen.iter().flat_map(|seen| seen.known.iter().copied());
    let more = shown.iter().map(|one| (one.earlier, one.later));
    let core = core.with(&more.chain(known).collect::<Vec<_>>());
    let (component, knots) = components(&core);
    if knots.is_empty() {
        return Weak::Exists;
    }
    let inside = |one: &&Shown| component[one.earlier as usize] == component[one.later as usize];
    let circles = shown.iter().filter(inside).take(TRIED).filter_map(|one| {
        let back = path(&core, one.later, one.earlier)?;
        Some([vec![(one.earlier, WW)], back].concat())
    });
    let circle = circles.min_by_key(Vec::len).unwrap_or_default();
    let next = circle.iter().cycle().skip(1);
    let why = circle.iter().zip(next).map(|(&(from, kind), &(to, _))| {
        let at = shown.binary_search_by_key(&(from, to), |one| (one.earlier, one.later));
        at.ok().filter(|_| kind == WW).map(|at| shown[at])
    });
    let why = why.collect();
    Weak::Circle(circle, why)
}
