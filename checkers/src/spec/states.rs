//! A nondeterministic specification as a deterministic [`Model`]: its state is the set of possible states.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use super::{Operation, Spec, State};
use crate::calls::Calls;
use crate::calls::operations::Role;
use crate::history::{Call, Kind, Value};
use crate::linearizable::search::decoded_by;
use crate::linearizable::ties::InOrder;
use crate::model::{Model, Object};
use crate::{Budget, Report};

/// The most states that may be possible at once.
const MOST: usize = 1 << 16;

struct Shared<S> {
    spec: Spec<S>,
    /// A read excluded some possible states, so the search may not take reads early.
    narrows: AtomicBool,
    trouble: OnceLock<String>,
}

#[derive(Clone)]
struct States<S>(Vec<S>, Arc<Shared<S>>);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Asked {
    operation: Operation,
    is_read: bool,
    observes: bool,
}

pub(super) fn search<S: State>(
    spec: &Spec<S>,
    calls: &Calls,
    budget: &Budget,
    in_order: bool,
) -> Report {
    let shared = Arc::new(Shared {
        spec: spec.clone(),
        narrows: AtomicBool::new(false),
        trouble: OnceLock::new(),
    });
    let is_run = calls.has_phases();
    let attempt = |reads_observe: bool| {
        let (initial, spec) = (
            States(vec![spec.initial.clone()], Arc::clone(&shared)),
            spec.clone(),
        );
        let decode = move |call: &Call<'_>| {
            let (f, key) = (
                call.invoke.f.to_string(),
                call.invoke.key.clone().unwrap_or_default(),
            );
            let object = Object::whole(if spec.by_key { key.clone() } else { Value::Nil });
            let is_ignored = call.outcome() == Kind::Fail || is_run && Role::of(&f).is_operator();
            let is_read = spec.reads.contains(&f);
            let operation = Operation {
                f,
                key,
                value: call.invoke.value.clone(),
                result: call
                    .complete
                    .filter(|end| end.kind == Kind::Ok)
                    .map(|end| end.value.clone()),
                process: spec.with_processes.then_some(call.invoke.process),
            };
            (
                object,
                (!is_ignored).then_some(Asked {
                    operation,
                    is_read,
                    observes: is_read && reads_observe,
                }),
            )
        };
        if !in_order {
            return decoded_by(initial, Arc::new(decode), calls, budget);
        }
        let decode = move |call: &Call<'_>| {
            let (object, asked) = decode(call);
            (
                object,
                asked.map(|asked| (call.invoke.process, call.invoke.index, asked)),
            )
        };
        decoded_by(InOrder::new(initial), Arc::new(decode), calls, budget)
    };
    let mut report = attempt(true);
    if shared.narrows.load(Ordering::Relaxed) {
        report = attempt(false);
    }
    shared
        .trouble
        .get()
        .map_or(report, |why| Report::undecided("linearizable", why))
}

impl<S: State> Model for States<S> {
    type Call = Asked;

    fn decode(_: &Call<'_>) -> Result<Option<Asked>, String> {
        unreachable!("the specification decodes")
    }

    fn step(&self, asked: &Asked) -> Option<Self> {
        let (shared, mut all) = (&self.1, Vec::new());
        for state in &self.0 {
            let next = (shared.spec.step)(state, &asked.operation);
            if asked.is_read && next.iter().any(|next| next != state) {
                shared.trouble.get_or_init(|| {
                    format!(
                        "the model names {} as a read, but it changes the state {state:?}",
                        asked.operation.f
                    )
                });
            }
            all.extend(next);
        }
        all.sort_unstable();
        all.dedup();
        if all.len() > MOST {
            shared
                .trouble
                .get_or_init(|| format!("the model has more than {MOST} possible states at once"));
        }
        if all.is_empty() || shared.trouble.get().is_some() {
            return None;
        }
        if asked.observes && all != self.0 {
            shared.narrows.store(true, Ordering::Relaxed);
            return None;
        }
        Some(Self(all, Arc::clone(shared)))
    }

    fn shown(&self) -> String {
        let some: Vec<String> = self
            .0
            .iter()
            .take(6)
            .map(|state| format!("{state:?}"))
            .collect();
        some.join(" or ")
            + if self.0.len() > some.len() {
                " …"
            } else {
                ""
            }
    }

    fn observes(asked: &Asked) -> bool {
        asked.observes
    }

    fn heap_bytes(&self) -> usize {
        size_of_val(&self.0[..])
    }

    fn useful(calls: &[(&Asked, bool)]) -> Vec<bool> {
        calls.iter().map(|(asked, _)| !asked.is_read).collect()
    }
}

impl<S: State> PartialEq for States<S> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<S: State> Eq for States<S> {}

impl<S: State> Hash for States<S> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.0.hash(hasher);
    }
}

impl<S: State> fmt::Debug for States<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
