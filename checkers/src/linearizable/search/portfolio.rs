//! Both engines on every component, in rounds with growing budgets, on all cores.
//!
//! The same history gets the same answer from the same engine, however fast the machine:
//! within a round each run has a fixed number of configurations, and where both engines
//! refute, the breadth-first one is named. After the first round, a legal order ends the round at once
//! and is credited to neither. The first component that is refuted ends the search;
//! what was found meanwhile of those after it is not used.

use std::sync::atomic::{AtomicBool, Ordering};

use super::guide::Plan;
use super::problem::{Event, Item, Shape};
use super::space::{AnyModel, Steps};
use super::{Engine, Limit, Outcome, run};
use crate::Budget;
use crate::cores::{cores, on_cores};

/// The working memory of all runs together, unless the budget says otherwise.
const DEFAULT_BYTES: usize = 2 << 30;

/// Beyond this many configurations the two engines run side by side if cores are idle.
const WORTH_A_THREAD: u64 = 1 << 16;

/// How far an order is looked for.
const CONFIGURATIONS_FOR_ORDER: u64 = 1 << 26;

/// One component to be judged.
pub(in crate::linearizable) struct Job {
    pub(super) model: Box<dyn AnyModel>,
    pub(super) shape: Shape,
}

impl Job {
    /// The calls of the items, which `model` knows, are numbered anew for the job.
    pub(in crate::linearizable) fn new(model: &dyn AnyModel, items: &mut [Item]) -> Self {
        let model = model.with_calls_of(items);
        let shape = Shape::new(&*model, items);
        Self { model, shape }
    }

    fn steps(&self, all_states: bool) -> Steps<'_> {
        Steps::new(self.model.states(all_states), self.shape.classes())
    }

    /// Runs an engine; none if it cannot hold so many concurrent calls.
    pub(super) fn run(&self, engine: Engine, limit: &mut Limit<'_>) -> Option<Outcome> {
        run(
            engine,
            &self.shape,
            &mut self.steps(false),
            limit,
            None,
            None,
        )
    }

    /// Whether a guided run finds a legal order.
    pub(super) fn is_guided_through(
        &self,
        plan: &Plan,
        limit: &mut Limit<'_>,
        order: Option<&mut Vec<u32>>,
    ) -> bool {
        let steps = &mut self.steps(false);
        run(
            Engine::DepthFirst,
            &self.shape,
            steps,
            limit,
            Some(plan),
            order,
        ) == Some(Outcome::Linearizable)
    }

    pub(super) fn plan(&self) -> Option<Plan> {
        Plan::of(&*self.model, &self.shape)
    }

    /// A legal order, as positions of items, if the depth-first engine finds one.
    pub(super) fn order(&self, budget: &Budget) -> Option<Vec<u32>> {
        let mut order = Vec::new();
        let bytes = budget.max_bytes().min(DEFAULT_BYTES);
        let mut limit = Limit::new(budget, CONFIGURATIONS_FOR_ORDER, bytes);
        let guided = &mut Limit::new(budget, first_round(&self.shape) << 4, bytes);
        if self.plan().is_some_and(|plan| {
            plan.is_hard && self.is_guided_through(&plan, guided, Some(&mut order))
        }) {
            return Some(order);
        }
        let found = run(
            Engine::DepthFirst,
            &self.shape,
            &mut self.steps(false),
            &mut limit,
            None,
            Some(&mut order),
        );
        (found == Some(Outcome::Linearizable)).then_some(order)
    }

    /// The states possible at the return that refutes it, in words, if the breadth-first engine
    /// does.
    pub(super) fn last_states(&self, limit: &mut Limit<'_>) -> Vec<String> {
        let mut steps = self.steps(true);
        match run(Engine::Frontier, &self.shape, &mut steps, limit, None, None) {
            Some(Outcome::Refuted { states, .. }) => {
                states.iter().map(|&state| steps.shown(state)).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// The first round's configurations: enough for most components.
fn first_round(shape: &Shape) -> u64 {
    4096 + 64 * shape.tasks.len() as u64
}

/// What came of a component.
#[derive(Clone, Debug)]
pub(in crate::linearizable) struct Decided {
    pub(super) outcome: Outcome,
    /// The engine that decided; none if it is undecided.
    pub(super) by: Option<Engine>,
    /// All that were visited, by both engines.
    pub(super) configurations: u64,
    /// If it is undecided: how many calls began in the part that has a legal order.
    pub(super) proven_calls: usize,
    /// The item at whose end that part ends, or the one that refutes it.
    pub(super) proven_until: Option<usize>,
    /// Whether no more time would help.
    full: bool,
}

/// One short turn for a job.
pub(super) fn first(job: &Job, budget: &Budget) -> Decided {
    if budget.is_spent() {
        return Decided {
            outcome: Outcome::Spent { proven: 0 },
            by: None,
            configurations: 0,
            proven_calls: 0,
            proven_until: None,
            full: false,
        };
    }
    let cores = cores();
    let turn = Turn {
        job,
        budget,
        max_configurations: first_round(&job.shape),
        max_bytes: budget.max_bytes().min(DEFAULT_BYTES) / cores.max(2),
        stop: None,
    };
    let mut decided = turn.guided(true).unwrap_or_else(|| turn.one_by_one());
    decided.locate(&job.shape);
    decided
}

/// Judges jobs that are still open after the [`first`] turn, until one is `refuted` or, if the
/// budget [asks for all](Budget::finds_all) contradictions, until each is decided.
pub(super) fn decide(
    jobs: &[&Job],
    first: Vec<Decided>,
    refuted: bool,
    budget: &Budget,
) -> Vec<Decided> {
    let is_refuted = |one: &Decided| matches!(one.outcome, Outcome::Refuted { .. });
    let cores = cores();
    let mut decided = first;
    let mut done = !budget.finds_all() && (refuted || decided.iter().any(is_refuted));
    for round in 1.. {
        let open: Vec<usize> = (0..jobs.len())
            .filter(|&job| decided[job].by.is_none() && !decided[job].full)
            .collect();
        if done || open.is_empty() || budget.is_spent() {
            break;
        }
        let stops: Vec<AtomicBool> = open.iter().map(|_| AtomicBool::new(false)).collect();
        let results = on_cores(Vec::from_iter(0..open.len()), |place| {
            if stops[place].load(Ordering::Relaxed) {
                return None;
            }
            let job = open[place];
            let max_configurations = first_round(&jobs[job].shape) << (2 * round).min(40);
            let turn = Turn {
                job: jobs[job],
                budget,
                max_configurations,
                max_bytes: budget.max_bytes().min(DEFAULT_BYTES) / cores.max(2),
                stop: Some(&stops[place]),
            };
            let aside = open.len() < cores && max_configurations > WORTH_A_THREAD;
            let mut result = match turn.guided(false) {
                Some(held) => held,
                None if aside => turn.aside(),
                None => turn.one_by_one(),
            };
            if result.outcome == Outcome::Linearizable {
                (result.by, result.configurations) = (Some(Engine::Either), 0);
            }
            if is_refuted(&result) && !budget.finds_all() {
                for stop in &stops[place + 1..] {
                    stop.store(true, Ordering::Relaxed);
                }
            }
            Some(result)
        });
        for (place, result) in results.into_iter().enumerate() {
            let Some(mut result) = result.filter(|_| !done) else {
                break;
            };
            done = is_refuted(&result) && !budget.finds_all();
            let decided = &mut decided[open[place]];
            result.configurations += decided.configurations;
            *decided = result;
        }
    }
    for (job, decided) in jobs.iter().zip(&mut decided) {
        decided.locate(&job.shape);
    }
    decided
}

impl Decided {
    /// Translates the event at which the search ended into calls.
    fn locate(&mut self, shape: &Shape) {
        let at = match self.outcome {
            Outcome::Linearizable => return,
            Outcome::Refuted { at, .. } => at,
            Outcome::Spent { proven } => proven,
        };
        let events = &shape.events;
        let at = (at as usize).min(events.len().saturating_sub(1));
        let begun = |event: &&Event| matches!(event, Event::Begin(_));
        self.proven_calls = events.iter().take(at).filter(begun).count();
        self.proven_until = events.get(at).map(|event| {
            let (Event::Begin(task) | Event::End(task)) = event;
            shape.items[*task as usize] as usize
        });
    }
}

/// One job's share of a round.
struct Turn<'a> {
    job: &'a Job,
    budget: &'a Budget,
    max_configurations: u64,
    max_bytes: usize,
    /// Raised when its result is no longer needed.
    stop: Option<&'a AtomicBool>,
}

impl<'a> Turn<'a> {
    fn limit(&self, cancel: Option<&'a AtomicBool>) -> Limit<'a> {
        Limit {
            cancel: self.stop.into_iter().chain(cancel).collect(),
            ..Limit::new(self.budget, self.max_configurations, self.max_bytes)
        }
    }

    /// None unless a guided run finds a legal order. Only hard problems get one in the first round.
    fn guided(&self, is_first: bool) -> Option<Decided> {
        let plan = self.job.plan().filter(|plan| plan.is_hard || !is_first)?;
        let mut limit = self.limit(None);
        self.job
            .is_guided_through(&plan, &mut limit, None)
            .then(|| Decided {
                by: Some(Engine::DepthFirst),
                ..choose((Some(Outcome::Linearizable), limit), None)
            })
    }

    fn one_by_one(&self) -> Decided {
        let mut first = self.limit(None);
        let outcome = self.job.run(Engine::Frontier, &mut first);
        if !matches!(outcome, Some(Outcome::Spent { .. })) {
            return choose((outcome, first), None);
        }
        let mut second = self.limit(None);
        let other = self.job.run(Engine::DepthFirst, &mut second);
        choose((outcome, first), Some((other, second)))
    }

    /// Both engines at once. The breadth-first one has the last word on a refutation, so that the
    /// evidence does not depend on their speed.
    fn aside(&self) -> Decided {
        let cancel = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let other = scope.spawn(|| {
                let mut limit = self.limit(Some(&cancel));
                let outcome = self.job.run(Engine::DepthFirst, &mut limit);
                cancel.fetch_or(outcome == Some(Outcome::Linearizable), Ordering::Relaxed);
                (outcome, limit)
            });
            let mut first = self.limit(Some(&cancel));
            let outcome = self.job.run(Engine::Frontier, &mut first);
            if !matches!(outcome, Some(Outcome::Spent { .. })) {
                cancel.store(true, Ordering::Relaxed);
            }
            let second = other
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic));
            choose((outcome, first), Some(second))
        })
    }
}

/// One answer out of two.
fn choose(
    first: (Option<Outcome>, Limit<'_>),
    second: Option<(Option<Outcome>, Limit<'_>)>,
) -> Decided {
    let nothing = Outcome::Spent { proven: 0 };
    let too_wide = first.0.is_none();
    let mut decided = Decided {
        outcome: first.0.unwrap_or(nothing.clone()),
        by: Some(Engine::Frontier),
        configurations: first.1.configurations,
        proven_calls: 0,
        proven_until: None,
        full: too_wide || first.1.full,
    };
    let Outcome::Spent { proven } = decided.outcome else {
        return decided;
    };
    decided.by = None;
    if let Some((other, limit)) = second {
        decided.configurations += limit.configurations;
        decided.full &= too_wide || limit.full;
        match other.unwrap_or(nothing) {
            Outcome::Spent { proven: farther } => {
                decided.outcome = Outcome::Spent {
                    proven: proven.max(farther),
                };
            }
            other => {
                decided.by = Some(Engine::DepthFirst);
                decided.outcome = other;
            }
        }
    }
    decided
}
