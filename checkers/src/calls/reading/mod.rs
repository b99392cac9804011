//! The reading of a history that another program recorded: what each function means, where the key
//! is, and which results are refusals.
//!
//! The shapes of arguments and results and the calling processes decide; names are hints. The calls are
//! rewritten in place to the functions of the [table](super::functions), so checkers know no other
//! spelling. If the structure leaves several readings, all are returned, and only a verdict that they
//! share counts. How well a reading explains the results never selects it. A run of schism needs no reading.
//!
//! | step | file |
//! |---|---|
//! | writes with `If-Match` | `conditions` |
//! | the shapes of each function | `shapes` |
//! | a key inside the values | `keys` |
//! | the meanings that shapes and `names` allow | `meanings` |
//! | names with a second meaning | `homonyms` |
//! | several keys in one call | `several` |
//! | transactions | `steps` |
//! | results inside records | `wrappers` |
//! | errors, and words whose meaning is given | `outcomes` |
//! | refusals, empty results, batches | `results` |
//! | old values and versions that writes return | `writes` |
//! | documents, balances | `values` |
//! | what is left unexplained | `doubts` |

mod choice;
pub(crate) mod conditions;
mod doubts;
mod edit;
mod homonyms;
mod keys;
mod meanings;
pub(crate) mod names;
mod outcomes;
mod results;
mod several;
mod shapes;
mod steps;
mod values;
mod wrappers;
mod writes;

use super::Calls;

use crate::Report;
use crate::history::{Kind, Nanos, Value, Warning};
use crate::model::Known;
pub use choice::{Alternative, Choice};
use doubts::Doubts;
pub use names::reads as names_a_read;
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
    /// Results and errors, each with the outcome that it stands for.
    pub outcomes: Vec<(String, Kind)>,
    /// Results and errors that stand for an absent value.
    pub absent: Vec<String>,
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
#[derive(Clone, Debug, Default)]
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
    /// What is left open, besides the other readings.
    pub alternatives: Vec<Alternative>,
    /// Where the key was found, as `--key` says it.
    pub key: Vec<String>,
    /// Whether a meaning is guessed, so that a violation proves nothing.
    pub is_guess: bool,
    /// If a part of the history is missing or was ignored, the time up to which that part can explain
    /// no violation. Such a reading never proves a pass.
    pub complete_until: Option<Nanos>,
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
            ..Self::default()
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
        first.calls.trusts_mismatches = given.model == Some(Known::CasRegister);
        conditions::read(&mut first, given);
        first.survey();
        values::blank_arguments(&mut first);
        let keyed = keys::read(first, given).into_iter();
        let all = keyed
            .flat_map(|one| meanings::read(one, given))
            .flat_map(|mut one| {
                several::read(&mut one, given);
                steps::read(&mut one, given);
                wrappers::read(&mut one, given);
                outcomes::read(&mut one, given);
                results::read(one, given)
            });
        let finished = all.map(|mut one| {
            writes::read(&mut one, given);
            values::read(&mut one, given);
            doubts::find(&mut one, given);
            one.calls.values.forget_index();
            one
        });
        finished.collect()
    }

    /// Withdraws a verdict that depends on something that was not understood.
    pub fn qualify(&self, report: &mut Report) {
        self.doubts.apply(report, &self.calls);
    }

    /// Looks at the calls again after they were changed.
    fn survey(&mut self) {
        self.profiles = Profile::all(&self.calls);
    }

    /// Says how the calls were changed and which flag decides that, and surveys them again.
    fn changed(&mut self, phrase: String, flag: &'static str) {
        self.said.push((phrase, flag));
        self.survey();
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
