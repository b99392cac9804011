//! The reading of a history that another program recorded: what each function means, where the key
//! is, and which results are refusals.
//!
//! The shapes of arguments and results and the calling processes decide; names are hints. The calls are
//! rewritten in place to the functions of the [table](super::functions), so checkers know no other
//! spelling. If the structure leaves several readings, all are returned, and only a verdict that they
//! share counts. A run of schism needs no reading.
//!
//! | step | file |
//! |---|---|
//! | the shapes of each function | `shapes` |
//! | a key inside the values | `keys` |
//! | the meanings that shapes and `names` allow, and that explain the results (`fit`) | `meanings` |
//! | several keys in one call | `several` |
//! | transactions | `steps` |
//! | results inside records | `wrappers` |
//! | refusals, empty results, batches | `results` |
//! | documents, balances | `values` |
//! | what is left unexplained | `doubts` |

mod doubts;
mod edit;
mod fit;
mod keys;
mod meanings;
pub(crate) mod names;
mod results;
mod several;
mod shapes;
mod steps;
mod values;
mod wrappers;

use super::Calls;
use super::operations::Role;
use crate::Report;
use crate::history::{Value, Warning};
use crate::model::Known;
use doubts::Doubts;
use fit::Fit;
use shapes::Profile;

/// What the user has said. The rest is inferred.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Given {
    /// Names of functions or steps, each with the operation that it stands for.
    pub meanings: Vec<(String, String)>,
    /// The field of the values that is the key, or [`FIRST`], or [`NO_KEY`].
    pub key: Option<String>,
    /// The results which say that an operation did nothing.
    pub refusals: Option<Vec<Value>>,
    /// The model of all objects.
    pub model: Option<Known>,
    /// The checkers that will judge it; none if the history decides that.
    pub checkers: Vec<&'static str>,
    /// What registers held before the first call.
    pub initial: Option<Value>,
    /// Whether a read of nil did not record what it found.
    pub nil_is_unknown: bool,
    /// Whether the key of a transaction names an independent database, as in Jepsen.
    pub keys_are_databases: bool,
}

/// As a key: the first element of each value.
pub const FIRST: &str = "first";
/// As a key: all operations are on one object.
pub const NO_KEY: &str = "none";

/// One way to understand a history.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Reading {
    /// The calls, with the functions of the table.
    pub calls: Calls,
    /// What was not obvious: a phrase, and the flag that changes it.
    pub said: Vec<(String, &'static str)>,
    /// The flags that select it among the other readings.
    pub flags: Vec<String>,
    /// What the reader of the file has repaired or left out.
    pub warnings: Vec<Warning>,
    doubts: Doubts,
    /// Functions that have a name of the table and not its meaning.
    unknown: Vec<String>,
    /// By the place of a function.
    profiles: Vec<Profile>,
}

impl Reading {
    /// The calls as they were recorded.
    #[must_use]
    pub fn literal(calls: Calls) -> Self {
        Self {
            calls,
            said: Vec::new(),
            flags: Vec::new(),
            warnings: Vec::new(),
            doubts: Doubts::default(),
            unknown: Vec::new(),
            profiles: Vec::new(),
        }
    }

    /// The plausible readings, the likeliest first. There is at least one.
    ///
    /// **Cost**: linear for each reading.
    #[must_use]
    pub fn all(calls: Calls, given: &Given) -> Vec<Self> {
        let mut first = Self::literal(calls);
        if first.calls.has_phases() {
            return vec![first];
        }
        first.survey();
        let keyed = keys::read(first, given).into_iter();
        let mut all: Vec<Self> = keyed.flat_map(|one| meanings::read(one, given)).collect();
        keys::drop_needless(&mut all);
        let all = Self::plausible(all).into_iter().flat_map(|mut one| {
            several::read(&mut one, given);
            steps::read(&mut one, given);
            wrappers::read(&mut one);
            results::read(one, given)
        });
        let finished = all.map(|mut one| {
            values::read(&mut one, given);
            doubts::find(&mut one, given);
            one.calls.values.forget_index();
            one
        });
        finished.collect()
    }

    /// Drops the readings that explain the results far worse than another does, and sorts the rest.
    #[must_use]
    pub fn plausible(all: Vec<Self>) -> Vec<Self> {
        if all.len() < 2 {
            return all;
        }
        let fitted = all.into_iter().map(|one| (one.fit(), one)).collect();
        let kept = fit::plausible(fitted).into_iter();
        kept.map(|(_, one)| one).collect()
    }

    /// How many results it does not explain.
    #[must_use]
    pub fn surprises(&self) -> usize {
        self.fit().surprises
    }

    /// Whether results confirm that the history has several objects.
    #[must_use]
    pub fn confirms_keys(&self) -> bool {
        self.fit().objects > 1
    }

    /// Withdraws a verdict that depends on something that was not understood.
    pub fn qualify(&self, report: &mut Report) {
        self.doubts.apply(report, &self.calls);
    }

    fn fit(&self) -> Fit {
        Fit::of(&self.calls, &Role::all(&self.calls))
    }

    /// Looks at the calls again after they were changed.
    fn survey(&mut self) {
        self.profiles = Profile::all(&self.calls);
    }

    /// The profile of a function that is called.
    fn profile(&self, name: &str) -> Option<(u16, Profile)> {
        let f = self.calls.function(name)?;
        let profile = self.profiles[usize::from(f)];
        (profile.calls > 0).then_some((f, profile))
    }

    /// One reading for each choice; only the others are copies.
    fn branch<C>(self, mut choices: Vec<C>, take: impl Fn(&mut Self, C)) -> Vec<Self> {
        let Some(last) = choices.pop() else {
            return vec![self];
        };
        let mut all: Vec<(Self, C)> = choices.into_iter().map(|c| (self.clone(), c)).collect();
        all.push((self, last));
        let taken = all.into_iter().map(|(mut one, choice)| {
            take(&mut one, choice);
            one
        });
        taken.collect()
    }
}
