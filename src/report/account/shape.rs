//! The part that each operation of a finding plays.

use std::collections::BTreeMap;

use checkers::calls::Calls;
use checkers::history::{Kind, Nanos, Value};

use super::Step;
use super::cause::{Cause, Kind as CauseKind};
use super::operations::Operation;
use crate::report::verdict::Finding;
use crate::systems::clients::ANY_NODE;
use crate::systems::notebook::Response;

/// An element is gone when this many consecutive reads of its set lack it.
const IN_A_ROW: usize = 8;

pub(super) enum Shape {
    /// `miss` is the first read without it, and `last` a later final read.
    Lost {
        write: Operation,
        miss: Operation,
        last: Option<Operation>,
    },
    /// A read of a write that failed, or that a later read shows to be undone.
    Uncommitted {
        write: Operation,
        read: Operation,
        later: Option<Operation>,
    },
    Stale {
        newer: Operation,
        read: Operation,
    },
    Other(Vec<Operation>),
}

impl Shape {
    pub(super) fn of(calls: &Calls, finding: &Finding) -> Self {
        let mut named = calls.by_indices(&finding.ops);
        // A loss names only the completions of its final reads.
        let first = named.first().copied().unwrap_or(0);
        named.extend((first..).take(calls.len() - first as usize).filter(|call| {
            calls
                .end_index(*call)
                .is_some_and(|end| finding.ops.binary_search(&end).is_ok())
        }));
        named.sort_unstable();
        named.dedup();
        let proof = Vec::from_iter(
            named
                .into_iter()
                .take(50)
                .map(|call| Operation::of(calls, call, true)),
        );
        let key = proof
            .first()
            .filter(|_| proof.iter().all(Operation::is_of_register))
            .map(|op| calls.key[op.call as usize]);
        let register = Register::of(calls, key, &proof);
        let shape = match &*finding.anomaly {
            "lost-write" | "lost-element" => unappended(calls, &proof)
                .or_else(|| Some(register.lost(&proof)?.first_missed(calls)))
                .or_else(|| undelivered(calls, &proof)),
            "stale-read" | "stale-cas" | "not-linearizable" => register
                .overwritten(&proof)
                .or_else(|| register.went_back(&proof))
                .or_else(|| lacking(&proof)),
            "dirty-read" | "dirty-write" => dirty(&proof),
            // A value that a node first lacked and then had again has a longer proof, and its delete was not just lost.
            "resurrected-delete" => match &proof[..] {
                [_, delete, read] => Some(register.loss_of(delete, read)),
                _ => None,
            },
            _ => None,
        };
        shape.unwrap_or(Self::Other(proof))
    }

    /// The proof of a lost element has only a final read. The read from which on its set lacks it leaves fewer faults to blame.
    fn first_missed(self, calls: &Calls) -> Self {
        let Self::Lost {
            write,
            miss,
            last: None,
        } = &self
        else {
            return self;
        };
        if write.f != "add" {
            return self;
        }
        let reads = reads_after(calls, write, miss.call, &["read-set"]);
        let read = |call: &u32| Operation::of(calls, *call, false);
        let may_have_it = |read: Operation| {
            read.began < write.ended
                || read
                    .value
                    .as_list()
                    .is_none_or(|all| all.contains(&write.value))
        };
        // Sets are large, so it bisects. One stale read is no loss.
        let places = Vec::from_iter(0..reads.len());
        let first = places.partition_point(|at| {
            reads[*at..]
                .iter()
                .take(IN_A_ROW)
                .map(read)
                .any(may_have_it)
        });
        match reads.get(first) {
            Some(first) => Self::Lost {
                write: write.clone(),
                miss: read(first),
                last: Some(miss.clone()),
            },
            None => self,
        }
    }

    /// Of the last reads before a lost write was missed, those that returned it.
    pub(super) fn found(&self, calls: &Calls) -> Vec<Operation> {
        let Self::Lost { write, miss, .. } = self else {
            return Vec::new();
        };
        let reads = reads_after(calls, write, miss.call, &["read", "read-set"])
            .into_iter()
            .rev()
            .take(IN_A_ROW)
            .map(|call| Operation::of(calls, call, false));
        // An absent key does not tell which delete left it so.
        Vec::from_iter(reads.filter(|read| match (&read.value, self.element()) {
            (Value::List(all), Some(element)) => all.contains(element) != write.is_delete(),
            (value, _) => *value == write.value && *value != Value::Nil,
        }))
    }

    pub(super) fn rank(&self) -> u8 {
        match self {
            Self::Lost { .. } => 0,
            Self::Uncommitted { .. } => 1,
            Self::Stale { newer, read } => 2 + u8::from(!newer.is_write || read.is_write),
            // One operation that is wrong by itself is the cause of longer contradictions.
            Self::Other(all) => 4 + u8::from(all.len() > 1),
        }
    }

    /// Of two findings of one shape, the one with the smaller result has fewer possible causes.
    pub(super) fn distance(&self) -> (bool, Nanos) {
        match self {
            Self::Lost { write, miss, .. } => {
                (write.is_delete(), miss.ended.saturating_sub(write.ended))
            }
            _ => (false, self.culprit().map_or(0, |op| op.ended)),
        }
    }

    pub(super) fn shown(&self) -> Vec<&Operation> {
        match self {
            Self::Lost {
                write,
                miss: read,
                last: later,
            }
            | Self::Uncommitted { write, read, later } => {
                [write, read].into_iter().chain(later).collect()
            }
            Self::Stale { newer, read } => vec![newer, read],
            Self::Other(all) => all.iter().collect(),
        }
    }

    /// Returns the time from the first of its operations to the one that first showed it.
    pub(super) fn window(&self) -> Option<(Nanos, Nanos)> {
        let shown = self.shown();
        let to = match self {
            Self::Lost { miss, .. } => miss.ended,
            _ => shown
                .iter()
                .map(|op| {
                    if op.outcome == Kind::Info {
                        op.began
                    } else {
                        op.ended
                    }
                })
                .max()?,
        };
        Some((shown.iter().map(|op| op.began).min()?, to))
    }

    /// The operation whose response was wrong.
    pub(super) fn culprit(&self) -> Option<&Operation> {
        match self {
            Self::Uncommitted { write, .. } if write.outcome == Kind::Fail => Some(write),
            Self::Lost { write: one, .. }
            | Self::Uncommitted { read: one, .. }
            | Self::Stale { read: one, .. } => Some(one),
            Self::Other(all) => all.last(),
        }
    }

    /// The element that a collection lacks.
    pub(super) fn element(&self) -> Option<&Value> {
        match self {
            Self::Lost { write, .. } | Self::Stale { newer: write, .. }
                if !write.is_of_register() =>
            {
                Some(&write.value)
            }
            Self::Other(all) if all.len() > 1 && all.iter().all(|op| op.f == "final-read-set") => {
                let sets = Vec::from_iter(all.iter().map(|op| {
                    std::collections::BTreeSet::from_iter(op.value.as_list().unwrap_or_default())
                }));
                sets.iter()
                    .flatten()
                    .find(|one| sets.iter().any(|set| !set.contains(*one)))
                    .copied()
            }
            // Such as one that is back after its removal.
            Self::Other(all) => {
                let last = all.iter().rfind(|op| op.is_write)?;
                matches!(&*last.f, "add" | "remove").then_some(&last.value)
            }
            _ => None,
        }
    }

    /// Adds the responses, and the node that was asked where the history names none.
    pub(super) fn name_nodes(&mut self, responses: &BTreeMap<usize, Response>) {
        let all: Vec<&mut Operation> = match self {
            Self::Lost {
                write,
                miss: read,
                last: later,
            }
            | Self::Uncommitted { write, read, later } => {
                [write, read].into_iter().chain(later).collect()
            }
            Self::Stale { newer, read } => vec![newer, read],
            Self::Other(all) => all.iter_mut().collect(),
        };
        for op in all {
            if let Some(Response { node, raw }) = responses.get(&op.index) {
                if **node != *ANY_NODE {
                    op.node.get_or_insert_with(|| node.to_string());
                }
                op.response.clone_from(raw);
            }
        }
    }

    /// If a lost write gave way to one of unknown outcome: that cause, and the steps that show which came first.
    pub(super) fn retry(&self, calls: &Calls) -> Option<(Cause, [Step; 2])> {
        let Self::Lost { write, miss, .. } = self else {
            return None;
        };
        let key = write
            .is_of_register()
            .then(|| calls.key[write.call as usize])?;
        let register = Register::of(calls, Some(key), &[]);
        let both = register.returned_again(miss, write)?;
        Some((
            Cause::new(
                CauseKind::Retry,
                format!(
                    "The earlier {} got no acknowledgement, so a retry may have applied it twice.",
                    both[0].what
                ),
            ),
            both.map(|op| Step {
                is_proof: true,
                ..op.step(None)
            }),
        ))
    }

    /// The other writes of unknown outcome that its register got until then. Undoing one can remove what was there.
    fn unknown_writes(&self, calls: &Calls, until: Nanos) -> Vec<Operation> {
        let Some(culprit) = self.culprit().filter(|op| op.is_of_register()) else {
            return Vec::new();
        };
        let (key, shown) = (calls.key[culprit.call as usize], self.calls());
        let unknown = (0..).zip(&calls.key).filter(|(call, other)| {
            **other == key && calls.outcome[*call as usize] == Kind::Info && !shown.contains(call)
        });
        Vec::from_iter(
            unknown
                .map(|(call, _)| Operation::of(calls, call, false))
                .filter(|op| op.is_write && op.began < until),
        )
    }

    /// Whether a lost write gave way to nothing, after an overwrite of unknown outcome.
    pub(super) fn is_emptied(&self, calls: &Calls) -> bool {
        let Self::Lost { write, miss, .. } = self else {
            return false;
        };
        let is_later = |op: &Operation| op.ended > write.began;
        miss.seen == Some(Value::Nil) && self.unknown_writes(calls, miss.ended).iter().any(is_later)
    }

    /// The last write of unknown outcome until then.
    pub(super) fn pending(&self, calls: &Calls, until: Nanos) -> Option<Step> {
        let all = self.unknown_writes(calls, until);
        let mut step = all.last()?.step(None);
        let earlier =
            (all.len() > 1).then(|| crate::report::words::many(all.len() - 1, "earlier write"));
        step.text
            .extend(earlier.map(|earlier| format!(", nor {earlier}")));
        Some(step)
    }

    pub(super) fn calls(&self) -> Vec<u32> {
        self.shown().iter().map(|op| op.call).collect()
    }
}

/// Returns the successful calls with one of these names on the key of `write`, from that write until the call `end`.
fn reads_after(calls: &Calls, write: &Operation, end: u32, names: &[&str]) -> Vec<u32> {
    Vec::from_iter((write.call + 1..end).filter(|call| {
        calls.key[*call as usize] == calls.key[write.call as usize]
            && names.contains(&calls.name(*call))
            && calls.outcome[*call as usize] == Kind::Ok
    }))
}

/// The proof of a lost message has no read, since every consumer missed it. The last one stands for them.
fn undelivered(calls: &Calls, proof: &[Operation]) -> Option<Shape> {
    let [write] = proof else { return None };
    let end = u32::try_from(calls.len()).ok()?;
    let last = reads_after(calls, write, end, &["drain", "poll"]).pop()?;
    Some(Shape::Lost {
        write: write.clone(),
        miss: Operation::of(calls, last, true),
        last: None,
    })
}

/// The keys and values of a transaction's steps with this function.
fn steps<'v>(txn: &'v Value, f: &'v str) -> impl Iterator<Item = (&'v Value, &'v Value)> {
    txn.as_list()
        .into_iter()
        .flatten()
        .filter_map(move |step| match step.as_list()? {
            [own, key, value] if own.as_str() == Some(f) => Some((key, value)),
            _ => None,
        })
}

/// A lost append, with the read from which on its list lacks it.
fn unappended(calls: &Calls, proof: &[Operation]) -> Option<Shape> {
    let [write, last] = proof else { return None };
    let has =
        |list: &Value, element: &Value| list.as_list().is_some_and(|all| all.contains(element));
    let (key, element) = steps(&write.value, "append").find(|(key, element)| {
        steps(&last.value, "r").any(|(read, list)| read == *key && !has(list, element))
    })?;
    let reads = (write.call + 1..=last.call)
        .rev()
        .filter(|call| calls.name(*call) == write.f)
        .filter_map(|call| {
            let end = calls.ops(call).1.filter(|end| end.kind == Kind::Ok)?;
            let value = steps(&end.value, "r")
                .find(|(read, _)| *read == key)?
                .1
                .clone();
            Some(Operation {
                value,
                is_write: false,
                ..Operation::of(calls, call, call == last.call)
            })
        });
    let mut misses = Vec::from_iter(
        reads.take_while(|read| !has(&read.value, element) && read.began > write.ended),
    );
    Some(Shape::Lost {
        write: Operation {
            what: format!("the transactional append of {element}"),
            value: element.clone(),
            ..write.clone()
        },
        miss: misses.pop()?,
        last: misses.into_iter().next(),
    })
}

/// A read of a set missed an element.
fn lacking(proof: &[Operation]) -> Option<Shape> {
    let read = proof
        .iter()
        .rfind(|op| op.is_read())
        .filter(|_| proof.iter().all(|op| op.f != "remove"))?;
    let all = read.value.as_list()?;
    let newer = proof.iter().find(|op| {
        op.f == "add" && op.is_ok() && op.ended < read.began && !all.contains(&op.value)
    })?;
    Some(Shape::Stale {
        newer: newer.clone(),
        read: read.clone(),
    })
}

fn dirty(proof: &[Operation]) -> Option<Shape> {
    let write = proof
        .iter()
        .find(|op| op.is_write && op.outcome == Kind::Fail)?
        .clone();
    let read = proof
        .iter()
        .find(|op| op.is_read() && op.value == write.value)?
        .clone();
    Some(Shape::Uncommitted {
        write,
        read,
        later: None,
    })
}

/// All operations of the finding's key, if that is a register.
struct Register(Vec<Operation>);

impl Register {
    fn of(calls: &Calls, key: Option<u32>, proof: &[Operation]) -> Self {
        let of_key = (0..)
            .zip(&calls.key)
            .filter(|(_, other)| Some(**other) == key);
        Self(
            of_key
                .map(|(call, _)| Operation::of(calls, call, proof.iter().any(|op| op.call == call)))
                .collect(),
        )
    }

    /// The write of unknown outcome that `read` returned, and a read that shows its effect before `write` began.
    fn returned_again(&self, read: &Operation, write: &Operation) -> Option<[&Operation; 2]> {
        let value = read.seen.as_ref().filter(|value| **value != Value::Nil)?;
        let mut writers = self.0.iter().filter(|op| op.is_write && op.value == *value);
        let old = writers.next().filter(|op| {
            matches!(op.outcome, Kind::Info | Kind::Invoke) && writers.next().is_none()
        })?;
        let earlier = self
            .0
            .iter()
            .rfind(|op| op.seen == read.seen && op.ended < write.began)?;
        Some([old, earlier])
    }

    fn finals(&self) -> impl Iterator<Item = &Operation> {
        self.0.iter().filter(|op| op.is_read() && op.is_final())
    }

    /// Whether all that a read can have seen was written before a write began.
    fn precedes(&self, read: &Operation, write: &Operation) -> bool {
        let Some(seen) = &read.seen else {
            return false;
        };
        let mut writers = self
            .0
            .iter()
            .filter(|op| {
                op.is_write
                    && op.outcome != Kind::Fail
                    && op.value == *seen
                    && op.began < read.ended
            })
            .peekable();
        (*seen == Value::Nil || writers.peek().is_some())
            && writers.all(|op| op.is_ok() && op.ended < write.began)
    }

    /// Whether a read returned what an earlier write had replaced.
    fn is_older(&self, read: &Operation, write: &Operation) -> bool {
        read.began > write.ended && self.precedes(read, write)
    }

    fn lost(&self, proof: &[Operation]) -> Option<Shape> {
        let write = proof.iter().rfind(|op| {
            op.is_ok()
                && matches!(
                    &*op.f,
                    "write" | "cas" | "delete" | "add" | "send" | "enqueue"
                )
        })?;
        Some(
            self.loss_of(
                write,
                proof
                    .iter()
                    .rfind(|op| op.is_ok() && op.began > write.ended)?,
            ),
        )
    }

    fn loss_of(&self, write: &Operation, last: &Operation) -> Shape {
        let first = self
            .0
            .iter()
            .filter(|op| op.is_read() && op.began > write.ended)
            .find(|op| self.precedes(op, write) || self.returned_again(op, write).is_some())
            .filter(|op| self.finals().all(|read| op.began < read.began));
        Shape::Lost {
            write: write.clone(),
            miss: first.unwrap_or(last).clone(),
            last: first.map(|_| last.clone()),
        }
    }

    /// A read missed an acknowledged write.
    fn overwritten(&self, proof: &[Operation]) -> Option<Shape> {
        proof
            .iter()
            .rev()
            .filter(|_| !self.0.is_empty())
            .find_map(|read| {
                let newer = self
                    .0
                    .iter()
                    .filter(|op| op.is_write && op.is_ok() && self.is_older(read, op))
                    .max_by_key(|op| op.is_proof)?;
                Some(self.missed(
                    &Operation {
                        is_proof: true,
                        ..newer.clone()
                    },
                    read,
                ))
            })
    }

    /// A read missed what an earlier read had returned.
    fn went_back(&self, proof: &[Operation]) -> Option<Shape> {
        proof
            .iter()
            .filter(|op| op.is_read() && op.value != Value::Nil)
            .find_map(|newer| {
                let write = self
                    .0
                    .iter()
                    .find(|op| op.is_write && op.value == newer.value)?;
                let read = proof.iter().find(|op| {
                    op.is_read() && op.began > newer.ended && self.precedes(op, write)
                })?;
                // The node that served it may go on doing so until it rejoins.
                let comes_back = self.0.iter().any(|op| {
                    op.began > read.began
                        && op.seen == newer.seen
                        && (op.is_final() || op.node != newer.node || op.node.is_none())
                });
                Some(match write.is_ok() || comes_back {
                    true => Shape::Stale {
                        newer: newer.clone(),
                        read: read.clone(),
                    },
                    false => Shape::Uncommitted {
                        write: write.clone(),
                        read: newer.clone(),
                        later: Some(read.clone()),
                    },
                })
            })
    }

    /// A write that even the final reads miss is lost.
    fn missed(&self, newer: &Operation, read: &Operation) -> Shape {
        let is_read = |tried: &Operation| self.finals().any(|read| read.node == tried.node);
        match self
            .finals()
            .next()
            .filter(|_| self.0.iter().filter(|op| op.is_final()).all(is_read))
        {
            Some(last) if newer.is_write && self.finals().all(|one| self.is_older(one, newer)) => {
                self.loss_of(
                    newer,
                    &Operation {
                        is_proof: true,
                        ..last.clone()
                    },
                )
            }
            _ => Shape::Stale {
                newer: newer.clone(),
                read: read.clone(),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use checkers::history::notation::h;
    use checkers::{Budget, Checker, Linearizable};

    use super::super::Account;
    use super::*;
    use crate::report::recorded::Recorded;

    fn first_finding(checker: &impl Checker, calls: &Calls) -> Finding {
        let anomaly = checker
            .judge(calls, &Budget::unlimited())
            .anomalies
            .remove(0);
        Finding {
            anomaly: anomaly.name,
            ops: anomaly.ops,
            ..Finding::default()
        }
    }

    #[test]
    fn a_write_that_came_back_is_shown_with_the_read_that_dates_it() {
        let told = |first: &str| {
            let calls = Calls::of(&h(&format!(
                "0:w1%n1 0:{first}%n1 1:r%n1 1:ok=1%n1 1:w2%n1 1:ok%n1 1:r%n1 1:ok=1%n1 9:fr%n1 9:ok=1%n1"
            )));
            let finding = first_finding(&checkers::loss::Loss, &calls);
            Account::of(&Recorded::of_history(calls, Default::default()), &finding)
        };
        let account = told("info");
        assert!(account.gist.ends_with("a retry may have applied it twice."));
        assert_eq!(
            Vec::from_iter(account.steps.iter().map(|step| &*step.text)),
            [
                "n1 got write 1, and never acknowledged it",
                "n1 returned 1",
                "n1 acknowledged write 2",
                "n1 returned 1",
                "n1 returned 1 in its final read"
            ]
        );
        assert!(!told("ok").gist.contains("retry"));
    }

    #[test]
    fn only_a_later_write_of_unknown_outcome_can_empty_a_register() {
        for (history, is_emptied) in [
            ("0:w1 0:ok 1:w2 1:info 9:fr%n1 9:ok=nil%n1", true),
            ("0:w1 0:ok 1:w2 1:fail 9:fr%n1 9:ok=nil%n1", false),
            ("1:w2 1:info 0:w1 0:ok 9:fr%n1 9:ok=nil%n1", false),
            ("0:w3 0:ok 0:w1 0:ok 1:w2 1:info 9:fr%n1 9:ok=3%n1", false),
        ] {
            let calls = Calls::of(&h(history));
            let finding = first_finding(&checkers::loss::Loss, &calls);
            let shape = Shape::of(&calls, &finding);
            assert!(matches!(shape, Shape::Lost { .. }), "{history}");
            assert_eq!(shape.is_emptied(&calls), is_emptied, "{history}");
        }
    }

    #[test]
    fn an_element_is_lost_from_the_read_on_that_later_ones_confirm() {
        // The first read is only stale.
        let reads = "1:rs 1:ok=[] 1:rs 1:ok=[7] 1:rs 1:ok=[7]";
        let misses = "1:rs 1:ok=[] ".repeat(20);
        let calls = Calls::of(&h(&format!("0:a7 0:ok {reads} {misses} 2:frs 2:ok=[]")));
        let finding = Finding {
            anomaly: "lost-element".into(),
            ops: vec![0, 1, 49],
            ..Finding::default()
        };
        let shape = Shape::of(&calls, &finding);
        assert_eq!(
            Vec::from_iter(shape.shown().iter().map(|op| op.index)),
            [0, 8, 48]
        );
        assert_eq!(
            Vec::from_iter(shape.found(&calls).iter().map(|op| op.index)),
            [6, 4]
        );
    }

    #[test]
    fn a_value_that_is_back_in_the_end_is_a_lost_delete() {
        let calls = Calls::of(&h("0:w7%n1 0:ok%n1 0:d%n1 0:ok%n1 1:fr%n2 1:ok=7%n2"));
        let finding = Finding {
            anomaly: "resurrected-delete".into(),
            ops: (0..6).collect(),
            ..Finding::default()
        };
        let account = Account::of(&Recorded::of_history(calls, Default::default()), &finding);
        assert_eq!(account.name, "lost delete");
        assert!(account.gist.ends_with("later n2 returned 7."));
    }

    #[test]
    fn one_contradiction_gets_the_name_that_the_rest_of_the_history_supports() {
        for (history, name, start) in [
            (
                "0:w1%n1 0:ok%n1 1:r%n2 1:ok=nil%n2 9:fr%n2 9:ok=1%n2",
                "stale read",
                "n2 returned nothing",
            ),
            (
                "0:w1%n1 0:ok%n1 1:r%n2 1:ok=nil%n2 9:fr%n2 9:ok=nil%n2",
                "lost write",
                "n1 acknowledged write 1",
            ),
            ("0:w1%n1 0:ok%n1 1:r%n2 1:ok=nil%n2", "stale read", "n2"),
            (
                "0:w1%n1 0:info%n1 1:r%n1 1:ok=1%n1 2:r%n4 2:ok=nil%n4",
                "dirty read",
                "n1 returned 1",
            ),
            (
                "0:w1%n1 0:info%n1 1:r%n1 1:ok=1%n1 2:r%n4 2:ok=nil%n4 2:r%n4 2:ok=1%n4",
                "non-monotonic read",
                "n4",
            ),
            (
                "0:w1%n1 0:fail%n1 1:r%n2 1:ok=1%n2",
                "dirty read",
                "n2 returned 1",
            ),
        ] {
            let calls = Calls::of(&h(history));
            let finding = first_finding(&Linearizable::default(), &calls);
            let account = Account::of(&Recorded::of_history(calls, Default::default()), &finding);
            assert!(
                account.name == name && account.gist.starts_with(start),
                "{history}: {}: {}",
                account.name,
                account.gist
            );
        }
    }
}
