//! Sequential specifications: what one correct, single-threaded copy would do.
//!
//! A [`Model`] is a state and how calls change it. The general search in
//! [`linearizable::search`](crate::linearizable::search) does the rest: it knows nothing of
//! any model but this trait.
//!
//! A new one, judged:
//!
//! ```
//! use checkers::history::notation::h;
//! use checkers::history::{Call, Kind, Value};
//! use checkers::linearizable::Search;
//! use checkers::model::Model;
//! use checkers::{Budget, Checker, Verdict};
//!
//! /// A register whose value only rises: a write of less changes nothing.
//! #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
//! struct Highest(i64);
//!
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! enum Ask {
//!     Raise(i64),
//!     Read(i64),
//! }
//!
//! impl Model for Highest {
//!     type Call = Ask;
//!
//!     fn decode(call: &Call<'_>) -> Result<Option<Ask>, String> {
//!         let number = |value: &Value| value.as_int().ok_or("it is not a number".to_owned());
//!         Ok(match (call.invoke.f.as_str(), call.outcome()) {
//!             ("write", Kind::Ok | Kind::Info) => Some(Ask::Raise(number(&call.invoke.value)?)),
//!             ("read", Kind::Ok) => Some(Ask::Read(number(&call.complete.unwrap().value)?)),
//!             _ => None,
//!         })
//!     }
//!
//!     fn shown(&self) -> String {
//!         self.0.to_string()
//!     }
//!
//!     fn step(&self, ask: &Ask) -> Option<Self> {
//!         match ask {
//!             Ask::Raise(to) => Some(Self(self.0.max(*to))),
//!             Ask::Read(seen) => (*seen == self.0).then(|| self.clone()),
//!         }
//!     }
//! }
//!
//! let checker = Search::new("highest", Highest(0));
//! let good = h("0:w5 0:ok 0:w3 0:ok 1:r 1:ok=5");
//! let bad = h("0:w5 0:ok 0:w3 0:ok 1:r 1:ok=3");
//! let judge = |history| checker.check(&history, &Budget::unlimited()).verdict;
//! assert_eq!(judge(good), Verdict::Held);
//! assert_eq!(judge(bad), Verdict::Violated);
//! ```

mod counter;
mod key_value;
mod known;
mod list;
mod lock;
mod queue;
mod register;
mod set;

pub use counter::{Counter, CounterCall};
pub use key_value::{KeyCall, KeyValue, MultiCall, MultiRegister};
pub use known::{Known, UnknownModel};
pub use list::{AppendList, ListCall};
pub use lock::{LockCall, Mutex, ReentrantMutex, Semaphore};
pub use queue::{FifoQueue, Line, PriorityQueue, QueueCall, Stack, UnorderedQueue};
pub use register::{Register, RegisterCall};
pub use set::{Elements, GrowOnlySet, Set, SetCall, UniqueId};

use std::fmt::Debug;
use std::hash::Hash;

use crate::history::{Call, Value};

/// What one correct, single-threaded copy would do; a value of it is one state.
pub trait Model: Clone + Eq + Hash + Debug + Send + Sync + 'static {
    /// A decoded call: the input, and the output if it was ever learned.
    type Call: Clone + Eq + Hash + Debug + Send + Sync + 'static;

    /// Whether all that [`decode`](Self::decode) and [`objects`](Self::objects) look at is key,
    /// function, argument, result, outcome and error of a call, and not who asked or when. Then
    /// calls that are alike are decoded once. Saying no is always right.
    const IMPERSONAL: bool = false;

    /// What a recorded call asks of the model; none if it constrains nothing, as a read
    /// without an answer or most failed calls do.
    ///
    /// What comes from a call that failed is evidence: it must have been so at some instant
    /// between its start and its end.
    ///
    /// # Errors
    ///
    /// Why the call cannot be read; its object is undecided then.
    fn decode(call: &Call<'_>) -> Result<Option<Self::Call>, String>;

    /// The state after the call; none if it could not have happened here.
    fn step(&self, call: &Self::Call) -> Option<Self>;

    /// This state with another value, for objects that hold a single one; that of others stays.
    #[must_use]
    fn holding(&self, _value: &Value) -> Self {
        self.clone()
    }

    /// The state in words, as evidence shows it.
    fn shown(&self) -> String;

    /// Whether the call never changes any state in which it is possible. Saying no is always
    /// right; saying yes lets the search take it as soon as it is possible.
    fn observes(_call: &Self::Call) -> bool {
        false
    }

    /// Which states the search must keep apart, given all `calls` of the object; none if all.
    ///
    /// `calls` must not be able to tell the other states from one another: the same calls are
    /// possible in all of them, now and after any further calls. The search keeps one of them.
    fn distinct(_calls: &[Self::Call]) -> Option<Distinct<'_, Self>> {
        None
    }

    /// Whether a call that only [observes](Self::observes) is possible in this state, or can
    /// become so by calls that do not [`enable`](Self::enables) it. Saying yes is always right;
    /// the search gives up the other states when such a call returns.
    fn leads_to(&self, _observing: &Self::Call) -> bool {
        true
    }

    /// Whether `call` can make an observing call possible after a state that does not
    /// [lead to it](Self::leads_to). Saying yes is always right.
    fn enables(_call: &Self::Call, _observing: &Self::Call) -> bool {
        true
    }

    /// The only state in which the call is possible, and the state that it always leaves, where there are
    /// such. Saying none is always right; the search looks ahead by them.
    fn ends(_call: &Self::Call) -> [Option<Self>; 2] {
        [None, None]
    }

    /// About how many bytes the state holds outside itself, on the heap. The search counts them
    /// against its budget.
    fn heap_bytes(&self) -> usize {
        0
    }

    /// Whether there is a state in which the call is impossible: only such calls can contradict
    /// others. Saying yes is always right.
    fn can_fail(_call: &Self::Call) -> bool {
        true
    }

    /// The objects that a call touches. Objects that no call connects are judged apart. None, if
    /// the call cannot be read, means that it may touch any.
    fn objects(call: &Call<'_>) -> Vec<Object> {
        vec![Object::whole(call.invoke.key.clone().unwrap_or_default())]
    }

    /// Which of `calls`, if they may or may not have happened, can be of any use to the
    /// required ones, which are marked. Such calls of no use are left out. Saying yes is always
    /// right.
    fn useful(calls: &[(&Self::Call, bool)]) -> Vec<bool> {
        vec![true; calls.len()]
    }
}

/// Whether a state must be kept apart from all others; see [`Model::distinct`].
pub type Distinct<'c, M> = Box<dyn Fn(&M) -> bool + 'c>;

/// An object, or a part of one that behaves as an object of its own unless some call touches
/// the whole.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Object {
    /// Its key.
    pub key: Value,
    /// The part; none for the whole.
    pub part: Option<Value>,
}

impl Object {
    /// All of the object of that key.
    #[must_use]
    pub fn whole(key: Value) -> Self {
        Self { key, part: None }
    }

    /// One part of it.
    #[must_use]
    pub fn part(key: Value, part: Value) -> Self {
        Self {
            key,
            part: Some(part),
        }
    }
}

/// Whether one of these sequences begins with another.
fn beginning<'c, T: Ord + 'c>(of: impl Iterator<Item = &'c [T]>) -> impl Fn(&[T]) -> bool + 'c {
    let mut sorted: Vec<&[T]> = of.collect();
    sorted.sort_unstable();
    sorted.dedup();
    move |start| {
        // Those that begin with it are the first that are not less.
        let place = sorted.partition_point(|one| *one < start);
        sorted.get(place).is_some_and(|one| one.starts_with(start))
    }
}

/// About how many bytes a tree of so many entries takes: its nodes are a little over half full.
fn tree_bytes<T>(entries: usize) -> usize {
    entries * size_of::<T>() * 2
}

/// Elements in words: `[1 2 3]`, or how many there are.
fn listed<'e>(elements: impl IntoIterator<Item = &'e Value, IntoIter: Clone>) -> String {
    let elements = elements.into_iter();
    let count = elements.clone().count();
    if count > 8 {
        return format!("one with {count} elements");
    }
    let words: Vec<String> = elements.map(ToString::to_string).collect();
    format!("[{}]", words.join(" "))
}
