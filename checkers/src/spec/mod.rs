//! Linearizability against a model of your own. The crate's documentation has a tutorial.

mod recorder;
mod states;

use std::fmt::{self, Debug};
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use crate::calls::Calls;
use crate::history::{History, Process, Value};
use crate::linearizable::ties;
use crate::{Budget, Checker, Report, Verdict};
pub use recorder::Recorder;

/// An operation that took effect, or may have. A model never sees one that failed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Operation {
    /// Its name.
    pub f: String,
    /// Its key, or nil.
    pub key: Value,
    /// Its argument, or nil.
    pub value: Value,
    /// Its result; none if its outcome is unknown.
    pub result: Option<Value>,
    /// Its process, after [`Spec::with_processes`].
    pub process: Option<Process>,
}

impl Operation {
    /// Whether it returned this, or its outcome is unknown.
    pub fn may_return(&self, value: impl Into<Value>) -> bool {
        self.result
            .as_ref()
            .is_none_or(|result| *result == value.into())
    }
}

/// What the state of a model must implement. Counterexamples show it with [`Debug`].
pub trait State: Clone + Ord + Hash + Debug + Send + Sync + 'static {}

impl<S: Clone + Ord + Hash + Debug + Send + Sync + 'static> State for S {}

type Step<S> = dyn Fn(&S, &Operation) -> Vec<S> + Send + Sync;

/// A sequential specification. As a [`Checker`], it checks linearizability.
#[derive(Clone)]
pub struct Spec<S> {
    initial: S,
    step: Arc<Step<S>>,
    reads: Vec<String>,
    by_key: bool,
    with_processes: bool,
}

impl<S: State> Spec<S> {
    /// `step` returns the possible next states, as an `Option` or a `Vec`: none if the operation cannot
    /// have had its result in this state.
    pub fn new<I: IntoIterator<Item = S>>(
        initial: S,
        step: impl Fn(&S, &Operation) -> I + Send + Sync + 'static,
    ) -> Self {
        let step = Arc::new(move |state: &S, operation: &Operation| {
            step(state, operation).into_iter().collect()
        });
        Self {
            initial,
            step,
            reads: Vec::new(),
            by_key: false,
            with_processes: false,
        }
    }

    /// Gives each key a state of its own.
    #[must_use]
    pub fn by_key(self) -> Self {
        Self {
            by_key: true,
            ..self
        }
    }

    /// Tells the model which process invoked an operation.
    #[must_use]
    pub fn with_processes(self) -> Self {
        Self {
            with_processes: true,
            ..self
        }
    }

    /// Names the operations that never change the state. The search gets faster, and counterexamples smaller.
    #[must_use]
    pub fn with_reads(self, names: impl IntoIterator<Item: Into<String>>) -> Self {
        Self {
            reads: names.into_iter().map(Into::into).collect(),
            ..self
        }
    }

    /// Checks a history, within a minute and 2 GiB. [`Checker::check`] takes other limits.
    ///
    /// # Errors
    ///
    /// The counterexample, or the reason why there is no verdict.
    pub fn verify(&self, history: &History) -> Result<(), NotHeld> {
        let budget = Budget::unlimited().with_max_bytes(2 << 30);
        let report = budget.run_for(Duration::from_secs(60), |budget| {
            self.check(history, budget)
        });
        if report.verdict == Verdict::Held {
            Ok(())
        } else {
            Err(NotHeld(Box::new(report)))
        }
    }
}

impl<S: State> Checker for Spec<S> {
    fn name(&self) -> &str {
        "linearizable"
    }

    fn judge(&self, calls: &Calls, budget: &Budget) -> Report {
        ties::judge(calls, budget, |calls, in_order| {
            states::search(self, calls, budget, in_order)
        })
    }
}

/// A report that is violated or undecided. It prints as text, also from `unwrap`.
pub struct NotHeld(pub Box<Report>);

impl fmt::Display for NotHeld {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.anomalies.first() {
            Some(anomaly) => {
                let key = anomaly
                    .key
                    .as_ref()
                    .map(|key| format!(" at key {key}"))
                    .unwrap_or_default();
                write!(
                    f,
                    "not linearizable{key}:\n  {}",
                    anomaly.because.join("\n  ")
                )
            }
            None => write!(
                f,
                "undecided: {}",
                self.0.why.as_deref().unwrap_or_default()
            ),
        }
    }
}

impl Debug for NotHeld {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for NotHeld {}
