//! Whether the add or the removal of an element can have been undone by the opposite.

use rustc_hash::FxHashMap;

use crate::calls::objects::Object;
use crate::calls::operations::{Role, SetOperation};
use crate::calls::{Calls, NEVER, Rank};
use crate::history::Kind;

/// The adds of one element that did not fail, or its removals.
#[derive(Clone, Copy)]
struct Changes {
    first: u32,
    is_single: bool,
    /// By then all had taken effect.
    over: Rank,
    /// The node that took all of them, if one is known to have.
    node: Option<u16>,
}

impl Changes {
    fn add(all: &mut Option<Self>, history: &Calls, call: u32) {
        let (over, node) = (history.ends[call as usize], history.node(call));
        let all = all.get_or_insert(Self {
            first: call,
            is_single: true,
            over,
            node,
        });
        all.is_single = all.first == call;
        all.over = all.over.max(over);
        all.node = all.node.filter(|_| all.node == node);
    }
}

#[derive(Default)]
struct Element {
    adds: Option<Changes>,
    removals: Option<Changes>,
}

/// The elements of one set whose removal was called and did not fail.
pub(crate) struct Removals<'c> {
    history: &'c Calls,
    elements: FxHashMap<u32, Element>,
    /// Whether a node need not know the changes that another has acknowledged.
    may_lag: bool,
}

impl<'c> Removals<'c> {
    /// **Cost**: none without removals, and else linear.
    pub(crate) fn of(set: &Object<'c>) -> Self {
        let history = set.history;
        let mut all = Self {
            history,
            elements: FxHashMap::default(),
            may_lag: false,
        };
        if !set.has_any(&[Role::Remove]) {
            return all;
        }
        all.may_lag = history.settling("may-lag").is_some();
        let possible = |role| {
            set.with_role(role)
                .filter(|call| history.outcome[*call as usize] != Kind::Fail)
        };
        all.elements.reserve(set.calls.len() / 2);
        for call in possible(Role::Remove) {
            let element = all
                .elements
                .entry(history.argument[call as usize])
                .or_default();
            Changes::add(&mut element.removals, history, call);
        }
        for call in possible(Role::Add) {
            if let Some(element) = all.elements.get_mut(&history.argument[call as usize]) {
                Changes::add(&mut element.adds, history, call);
            }
        }
        let is_open = |adds: Changes| adds.is_single && adds.over == NEVER;
        if all
            .elements
            .values()
            .filter_map(|one| one.adds)
            .any(is_open)
        {
            all.confirm(set);
        }
        all
    }

    /// A read shows that the only add of an element has taken effect, even if its outcome is unknown.
    fn confirm(&mut self, set: &Object<'c>) {
        for read in set.operations().flatten() {
            let SetOperation::Read(items) = read.operation else {
                continue;
            };
            for item in items {
                if let Some(Element {
                    adds: Some(adds), ..
                }) = self.elements.get_mut(item)
                    && adds.is_single
                    && !self.history.is_ok(adds.first)
                    && self.history.begins[adds.first as usize] <= read.ends
                {
                    adds.over = adds.over.min(read.ends);
                }
            }
        }
    }

    fn element(&self, call: u32) -> Option<&Element> {
        self.elements.get(&self.history.argument[call as usize])
    }

    /// Whether a removal can have come after this add.
    pub(crate) fn may_be_removed(&self, add: u32) -> bool {
        self.element(add)
            .and_then(|one| one.removals)
            .is_some_and(|all| self.may_follow(all, add))
    }

    /// Whether an add can have come after this removal.
    pub(crate) fn may_be_added(&self, removal: u32) -> bool {
        self.element(removal)
            .and_then(|one| one.adds)
            .is_some_and(|all| self.may_follow(all, removal))
    }

    /// Where replicas may lag, changes at different nodes are concurrent, and either may win by design.
    fn may_follow(&self, others: Changes, call: u32) -> bool {
        others.over >= self.history.begins[call as usize]
            || self.may_lag && (others.node.is_none() || others.node != self.history.node(call))
    }
}
