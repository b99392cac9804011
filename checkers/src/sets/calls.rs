//! The adds, removes and reads of one set.

use std::borrow::Cow;

use crate::calls::objects::{Object, Unreadable};
use crate::calls::operations::SetOperation;
use crate::calls::{NEVER, Rank};
use crate::sorting::sort_by_number;

/// A read of a whole set.
#[derive(Clone, Debug)]
pub(super) struct Read<'c> {
    pub(super) begins: Rank,
    pub(super) ends: Rank,
    pub(super) call: u32,
    pub(super) items: Cow<'c, [u32]>,
    /// Whether it may lack what is there, because only some nodes could be read. Then it has no
    /// end, and shows only what is there.
    pub(super) is_partial: bool,
}

/// The calls of one set by number.
#[derive(Clone, Debug, Default)]
pub(super) struct SetCalls<'c> {
    pub(super) adds: Vec<u32>,
    /// Removes that did not fail.
    pub(super) removes: Vec<u32>,
    /// In the order of their starts.
    pub(super) reads: Vec<Read<'c>>,
    /// The operator's reads, which `reads` has as a single one.
    pub(super) finals: Vec<u32>,
}

impl<'c> SetCalls<'c> {
    pub(super) fn of(set: &Object<'c>) -> Result<Self, Unreadable> {
        let mut calls = Self::default();
        // By node; of several answers the last one counts.
        let mut finals: Vec<(u16, Read<'c>)> = Vec::new();
        for call in set.operations() {
            let call = call?;
            let read = |items| Read {
                begins: call.begins,
                ends: call.ends,
                call: call.call,
                items: Cow::Borrowed(items),
                is_partial: false,
            };
            match call.operation {
                SetOperation::Add(_) => calls.adds.push(call.call),
                SetOperation::Remove(_) => calls.removes.push(call.call),
                SetOperation::Read(items) => calls.reads.push(read(items)),
                SetOperation::FinalRead(items) => {
                    let node = set.history.node(call.call);
                    finals.extend(node.map(|node| (node, read(items))));
                }
            }
        }
        finals.reverse();
        sort_by_number(&mut finals, |(node, _)| *node);
        finals.dedup_by_key(|(node, _)| *node);
        if !finals.is_empty() {
            let is_partial = !set
                .holders()
                .iter()
                .all(|node| finals.iter().any(|(of, _)| of == node));
            let finals: Vec<Read<'_>> = finals.into_iter().map(|(_, read)| read).collect();
            calls.finals = finals.iter().map(|read| read.call).collect();
            let read = union(&finals, is_partial);
            let place = calls
                .reads
                .partition_point(|other| other.begins <= read.begins);
            calls.reads.insert(place, read);
        }
        Ok(calls)
    }

    /// These calls; what stands for all final reads is proven by all of them.
    pub(super) fn proof(&self, of: &[u32]) -> Vec<u32> {
        let mut of = of.to_vec();
        if self.finals.first().is_some_and(|first| of.contains(first)) {
            of.extend(&self.finals);
            of.sort_unstable();
            of.dedup();
        }
        of
    }
}

/// One read of what any node has.
fn union<'c>(finals: &[Read<'c>], is_partial: bool) -> Read<'c> {
    let items = if finals.iter().all(|read| read.items == finals[0].items) {
        finals[0].items.clone()
    } else {
        let mut all: Vec<u32> = Vec::new();
        // What a node returned twice must stay there twice.
        let mut repeated: Vec<u32> = Vec::new();
        for read in finals {
            let mut items = read.items.to_vec();
            items.sort_unstable();
            if repeated.is_empty() {
                let again = items.windows(2).filter(|pair| pair[0] == pair[1]);
                repeated.extend(again.map(|pair| pair[0]));
            }
            all.extend(items);
        }
        all.sort_unstable();
        all.dedup();
        all.extend(repeated);
        Cow::Owned(all)
    };
    let ends = finals.iter().map(|read| read.ends).max();
    Read {
        begins: finals.iter().map(|read| read.begins).min().unwrap_or(NEVER),
        ends: ends.filter(|_| !is_partial).unwrap_or(NEVER),
        call: finals[0].call,
        items,
        is_partial,
    }
}
