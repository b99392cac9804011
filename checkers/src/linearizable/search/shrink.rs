//! Fewer calls that are still impossible, and why, in words.
//!
//! Every change only relaxes: what is impossible afterwards was impossible before. Calls that
//! begin after the refuting return are left out; a call that was still running then, or whose
//! effect is not needed for the proof, becomes optional; a call that only observes is left out.

use super::portfolio::{Decided, Job};
use super::{Component, Engine, Item, Limit, Outcome};
use crate::calls::{Calls, NEVER};
use crate::history::{Call, Op, Value};
use crate::{Anomaly, Budget, explain};

/// All attempts together may visit this many configurations, for any number of components.
pub(super) const CONFIGURATIONS: u64 = 1 << 17;
/// And each of them this many.
const CONFIGURATIONS_EACH: u64 = 1 << 14;
/// In which states a legal order can end is worth this many.
const CONFIGURATIONS_FOR_STATES: u64 = 1 << 8;
const BYTES: usize = 64 << 20;

/// How many calls are described one by one.
const LISTED: usize = 12;

/// What is left of a component: positions among its items, and what is demanded of each.
type Core = Vec<(usize, Item)>;

/// The contradiction in a refuted component, with the time at which it was complete. Finding a
/// small one may visit as many configurations as `effort` says.
pub(super) fn anomaly(
    job: &Job,
    calls: &Calls,
    component: &Component,
    decided: &Decided,
    budget: &Budget,
    effort: u64,
) -> (u64, Anomaly) {
    let refuting = decided.proven_until.expect("a return refutes it");
    let mut shrinker = Shrinker {
        job,
        budget,
        left: effort,
        // What takes far longer than the refutation did is not worth the wait.
        each: CONFIGURATIONS_EACH.min(decided.configurations * 2 + 512),
    };
    let mut core = shrinker.shrink(cut(component, refuting), refuting);
    // Without any write, the proof would say that the object still had its initial state.
    let changes = |item: &Item| !job.shape.observes[item.call as usize];
    if !core
        .iter()
        .any(|(at, item)| *at != refuting && item.is_required() && changes(item))
    {
        let is_over = |at: usize| component.items[at].ends < component.items[refuting].begins;
        let earlier = core
            .iter_mut()
            .filter(|(at, item)| is_over(*at) && changes(item));
        if let Some((at, item)) = earlier.max_by_key(|(at, _)| component.items[*at].ends) {
            *item = component.items[*at];
        }
    }

    describe(job, calls, component, &core, refuting, budget)
}

/// What began before the refuting return; what was running then may never have happened.
fn cut(component: &Component, refuting: usize) -> Core {
    let until = component.items[refuting].ends;
    component
        .items
        .iter()
        .cloned()
        .enumerate()
        .filter(|(_, item)| item.begins <= until)
        .map(|(position, mut item)| {
            // In the order in which the engines see the returns.
            if (item.ends, position) > (until, refuting) {
                item.ends = NEVER;
            }
            (position, item)
        })
        .collect()
}

struct Shrinker<'a> {
    /// That of the whole component.
    job: &'a Job,
    budget: &'a Budget,
    left: u64,
    each: u64,
}

impl Shrinker<'_> {
    /// Whether the core has certainly no legal order.
    fn is_impossible(&mut self, items: &[(usize, Item)]) -> bool {
        let mut items: Vec<Item> = items.iter().map(|(_, item)| *item).collect();
        let job = Job::new(&*self.job.model, &mut items);
        let bytes = self.budget.max_bytes().min(BYTES);
        let mut limit = Limit::new(self.budget, self.each.min(self.left), bytes);
        let outcome = job.run(Engine::Frontier, &mut limit);
        self.left = self.left.saturating_sub(limit.work() + items.len() as u64);
        matches!(outcome, Some(Outcome::Refuted { .. }))
    }

    /// Relaxes as much as leaves it impossible: first large parts, then single calls.
    fn shrink(&mut self, mut core: Core, refuting: usize) -> Core {
        let required = |core: &[(usize, Item)]| -> Vec<usize> {
            core.iter()
                .filter(|(position, item)| item.is_required() && *position != refuting)
                .map(|(position, _)| *position)
                .collect()
        };
        let mut size = required(&core).len();
        while size > 0 && self.left > 0 && !self.budget.is_spent() {
            let mut progress = false;
            for part in required(&core).chunks(size) {
                if self.left == 0 {
                    break;
                }
                let relaxed = self.relax(&core, part);
                if self.is_impossible(&relaxed) {
                    core = relaxed;
                    progress = true;
                }
            }
            if size == 1 && !progress {
                break;
            }
            size = if size == 1 { 1 } else { size.div_ceil(2) };
        }
        core
    }

    /// Without these calls if they only observe; else with them optional.
    fn relax(&self, core: &[(usize, Item)], part: &[usize]) -> Core {
        let mut items = core.to_vec();
        items.retain_mut(|(position, item)| {
            let relaxed = part.binary_search(position).is_ok();
            if relaxed {
                item.ends = NEVER;
            }
            !relaxed || !self.job.shape.observes[item.call as usize]
        });
        items
    }
}

fn describe(
    whole: &Job,
    calls: &Calls,
    component: &Component,
    core: &[(usize, Item)],
    refuting: usize,
    budget: &Budget,
) -> (u64, Anomaly) {
    let mut items: Vec<Item> = core.iter().map(|(_, item)| *item).collect();
    let job = Job::new(&*whole.model, &mut items);
    let pair = |position: usize| calls.ops(component.calls[position]);
    // Those without use are not among the tasks.
    let mut useful: Vec<usize> = (job.shape.items.iter())
        .map(|&item| item as usize)
        .collect();
    useful.sort_unstable();
    let (required, optional): (Vec<usize>, Vec<usize>) = useful
        .into_iter()
        .partition(|&item| items[item].is_required());
    let place = |item: usize| core[item].0;

    let mut ops: Vec<usize> = required
        .iter()
        .flat_map(|&item| explain::entries(&[&calls.call(&pair(place(item)))]))
        .chain(optional.iter().map(|&item| pair(place(item)).0.index))
        .collect();
    ops.sort_unstable();

    let mut because = Vec::new();
    if required.len() > LISTED {
        because.push(format!(
            "{} earlier operations took effect too.",
            required.len() - LISTED
        ));
    }
    let shown = &required[required.len().saturating_sub(LISTED)..];
    let shown = Vec::from_iter(shown.iter().map(|&item| pair(place(item))));
    let shown = Vec::from_iter(shown.iter().map(|ops| calls.call(ops)));
    let clock = explain::Clock::of(&shown);
    because.extend(shown.iter().map(|call| explain::describe(call, clock)));
    let (acknowledged, unknown): (Vec<usize>, Vec<usize>) = optional
        .iter()
        .partition(|&&item| component.items[place(item)].is_required());
    for (some, what) in [
        (acknowledged, "completed too, but cannot explain it"),
        (unknown, "may or may not have taken effect"),
    ] {
        let Some(&first) = some.first() else { continue };
        let name = explain::name(&calls.call(&pair(place(first))));
        because.push(match some.len() {
            1 => format!("{name} {what}."),
            more => format!("{name} and {} more {what}.", more - 1),
        });
    }
    let last: (Op, Option<Op>) = pair(refuting);
    because.push(conclusion(&job, &calls.call(&last), budget));
    let end = last.1.map_or(0, |op| op.time);
    let anomaly = Anomaly {
        name: "not-linearizable".to_owned(),
        key: (component.key != Value::Nil).then(|| component.key.clone()),
        ops,
        because,
        cycle: Vec::new(),
    };
    (end, anomaly)
}

/// In which states every legal order of the others shown ends.
fn conclusion(job: &Job, refuting: &Call<'_>, budget: &Budget) -> String {
    let name = explain::name(refuting);
    let bytes = budget.max_bytes().min(BYTES);
    let mut limit = Limit::new(budget, CONFIGURATIONS_FOR_STATES, bytes);
    let states = job.last_states(&mut limit);
    match states.as_slice() {
        [] => format!("No order of these operations explains {name}."),
        [one] => {
            format!(
                "Every legal order of the other operations ends in the state {one}, in which {name} \
             cannot have this result."
            )
        }
        some => format!(
            "Every legal order of the other operations ends in one of the states {}{}. In none \
             of them can {name} have this result.",
            some[..some.len().min(6)].join(", "),
            if some.len() > 6 { " …" } else { "" }
        ),
    }
}
