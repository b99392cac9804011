//! What the near-linear algorithms share: calls sorted by object, and what is found of one.
//!
//! A new one implements [`Exact`] in a file of its own.

use super::grouping::narrow;
use super::infer::Ignored;
use crate::calls::{Calls, NEVER, Rank};
use crate::history::Value;
use crate::{Anomaly, explain};

/// What a call does to its object. All algorithms share these, so that what they have in common
/// is compiled once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// It returned value `a`.
    Read,
    /// Set to `a`.
    Write,
    /// Set to `a` if it is `b`.
    Cas,
    /// It was not `a`.
    IsNot,
    /// It put `a` there, or may have.
    Put,
    /// It put `a` at the end.
    Append,
    Delete,
    /// It put `a` among the others, or counted up.
    Add,
    /// It took `a` out.
    Take,
    /// It may have taken out any element.
    TakeUnknown,
    /// It found nothing.
    Empty,
    Acquire,
    Release,
    /// It wrote without effect: it explains what was seen.
    Failed,
    /// It is not judged here; most often its value is a list of two, which has no number.
    Other,
}

/// A call as an algorithm sees it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Row {
    pub(super) begins: Rank,
    /// [`NEVER`] if its outcome is unknown: it may have taken effect, or not.
    pub(super) ends: Rank,
    /// Its value, by number.
    pub(super) a: u32,
    /// Its second value, where it has one.
    pub(super) b: u32,
    /// Its number among all calls.
    pub(super) call: u32,
    pub(super) role: Role,
}

impl Row {
    /// The row of a call, with its two values.
    #[inline(always)]
    pub(super) fn of(calls: &Calls, call: u32, role: Role, a: u32, b: u32) -> Self {
        Self {
            begins: calls.begins[call as usize],
            ends: calls.ends[call as usize],
            a,
            b,
            call,
            role,
        }
    }

    /// Whether it certainly took effect.
    pub(super) fn is_required(&self) -> bool {
        self.ends != NEVER
    }
}

/// What was found of one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Finding {
    /// There is a legal order; whether anything was there that could have contradicted it.
    Linearizable { power: bool },
    /// There is none.
    Violated(Contradictions),
    /// The algorithm does not apply; the general search does.
    Search,
    /// Something cannot be read.
    Unreadable(String),
}

/// Why there is no legal order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Contradictions {
    /// The first ones.
    pub(super) listed: Vec<Contradiction>,
    /// All that were found.
    pub(super) count: usize,
}

/// One reason why there is no legal order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Contradiction {
    /// The literature's word.
    pub(super) name: &'static str,
    /// The calls that prove it, by number, as few as do.
    pub(super) calls: Vec<u32>,
    /// One sentence: what cannot be.
    pub(super) conclusion: String,
}

impl From<Contradiction> for Finding {
    fn from(contradiction: Contradiction) -> Self {
        Self::Violated(Contradictions {
            listed: vec![contradiction],
            count: 1,
        })
    }
}

impl Contradiction {
    /// As it is reported, and the time at which the last of its calls was over.
    pub(super) fn to_anomaly(&self, calls: &Calls, key: &Value) -> (u64, Anomaly) {
        explain::anomaly(calls, self.name, key, &self.calls, self.conclusion.clone())
    }
}

/// An exact algorithm that needs no search.
pub(super) trait Exact: Sync {
    /// Whether it judges objects that were not absent at first.
    fn knows_initial(&self) -> bool {
        false
    }

    /// The call, unless it constrains nothing.
    ///
    /// # Errors
    ///
    /// Why it cannot be read.
    fn row(&self, calls: &Calls, call: u32) -> Result<Option<Row>, String>;

    /// Judges one object; its rows stand in the order of their starts.
    fn judge(&self, calls: &Calls, rows: &[Row]) -> Finding;

    /// A legal order of one object that [`judge`](Self::judge) found linearizable: its calls by
    /// number, all required ones and those of unknown outcome that must have taken effect. None
    /// if only a search can decide.
    fn order(&self, calls: &Calls, rows: &[Row]) -> Option<Vec<u32>>;
}

/// The rows of those objects that `mine` says yes to, with their keys, in the order of their first
/// rows. Within one object they keep the order of their starts.
///
/// **Cost**: linear.
pub(super) fn by_key(
    exact: &dyn Exact,
    calls: &Calls,
    mine: &dyn Fn(u32) -> bool,
) -> Vec<(u32, Vec<Row>)> {
    let mut objects: Vec<(u32, Vec<Row>)> = Vec::new();
    // For each number of a key: one more than its place.
    let mut places = vec![0_u32; calls.values.len()];
    let ignored = Ignored::of(calls);
    for (call, &key) in (0..).zip(&calls.key) {
        if mine(key)
            && !ignored.is(calls, call)
            && let Ok(Some(row)) = exact.row(calls, call)
        {
            let place = &mut places[key as usize];
            if *place == 0 {
                objects.push((key, Vec::new()));
                *place = narrow(objects.len());
            }
            objects[*place as usize - 1].1.push(row);
        }
    }
    objects
}
