//! The faults around a finding, in words.

mod causes;

use checkers::faults::{AT_MS, FAULT_ID};
use checkers::history::Nanos;

use super::Step;
use super::operations::{Operation, Shape};
use crate::nemesis::effects::crashes::Crash;
use crate::trial::evidence::Observed;

use crate::nemesis::narration::narrate;
use crate::report::html::windows::{Window, single_faults};
use crate::report::recorded::Recorded;

const MS: Nanos = 1_000_000;
/// A response so soon after a fault may still come from the state that it left.
const JUST_AFTER: Nanos = 1000 * MS;

pub(super) struct Faults<'r> {
    run: &'r Recorded,
    windows: Vec<Window>,
}

fn began(window: &Window) -> Nanos {
    window.from_ms.saturating_mul(MS)
}

fn ended(window: &Window) -> Nanos {
    window.to_ms.map_or(Nanos::MAX, |ms| ms.saturating_mul(MS))
}

fn restarts(window: &Window) -> bool {
    matches!(&*window.fault, "kill" | "stop" | "power-loss")
}

impl<'r> Faults<'r> {
    pub(super) fn of(run: &'r Recorded) -> Self {
        // A node serves until a fault is applied, some time after it was ordered.
        let mut records = run.verdict.faults.clone();
        for record in records.iter_mut().filter(|record| {
            matches!(
                &*record.fault,
                "kill" | "power-loss" | "pause" | "partition"
            )
        }) {
            record.begun_ms = record.number(AT_MS).unwrap_or(record.begun_ms);
        }
        // It may serve before it is seen to be ready.
        for record in records
            .iter_mut()
            .filter(|record| matches!(&*record.fault, "start" | "power-on"))
        {
            record.done_ms = record.number(AT_MS).or(record.done_ms);
        }
        Self {
            run,
            windows: single_faults(&records),
        }
    }

    /// When the last restart began, and when it had succeeded or failed.
    pub(super) fn last_start(&self, before: Nanos) -> Vec<Nanos> {
        let last = self.run.verdict.faults.iter().rfind(|record| {
            record.begun_ms <= before / MS && matches!(&*record.fault, "start" | "power-on")
        });
        let times = last
            .into_iter()
            .flat_map(|record| [Some(record.begun_ms), record.done_ms]);
        times.flatten().map(|ms| ms.saturating_mul(MS)).collect()
    }

    /// Its start, and its end.
    fn words(&self, window: &Window) -> (String, String) {
        let mut all = self.run.nodes();
        all.retain(|node| *node != crate::systems::clients::ANY_NODE);
        let (who, was) = match &window.nodes[..] {
            [] => ("the cluster".to_owned(), "was"),
            [one] => (one.clone(), "was"),
            some if all.iter().all(|node| some.iter().any(|one| one == node)) => {
                ("all nodes".to_owned(), "were")
            }
            some => (some.join(" and "), "were"),
        };
        let (start, end) = narrate(&window.fault, &who, was);
        (start + &window.detail, end)
    }

    /// The starts of those that met this time, and the ends of a few.
    pub(super) fn steps(&self, from: Nanos, to: Nanos) -> Vec<Step> {
        let met = Vec::from_iter(self.windows.iter().filter(|window| window.meets(from, to)));
        let starts = met
            .iter()
            .map(|window| Step::meanwhile(began(window), self.words(window).0));
        let ends = met
            .iter()
            .filter(|window| !window.is_instant)
            .map(|window| Step::meanwhile(ended(window), self.words(window).1));
        starts
            .chain(ends.filter(|step| step.at <= to && met.len() <= 2))
            .collect()
    }

    /// What a node's last restart in this time took from its disk, if that was a power loss of it alone.
    pub(super) fn undone(&self, node: &str, from: Nanos, to: Nanos) -> Option<Step> {
        let last = self
            .restarts_of(node, from, to)
            .last()
            .filter(|window| window.fault == "power-loss" && window.nodes.len() == 1)?;
        let mut records = self.run.verdict.faults.iter();
        let proof = records
            .find(|record| {
                record.fault == last.fault && record.number(AT_MS) == Some(last.from_ms)
            })?
            .record()
            .proof?;
        // The rest only proves that it was down.
        let (undone, _) = proof.rsplit_once(", and ")?;
        Some(Step::meanwhile(
            began(last),
            format!("on the disk of {node}, {undone}"),
        ))
    }

    fn restarts_of(&self, node: &str, from: Nanos, to: Nanos) -> impl Iterator<Item = &Window> {
        self.windows.iter().filter(move |window| {
            restarts(window) && window.meets(from, to) && window.nodes.iter().any(|one| one == node)
        })
    }

    /// The crashes at crash points, each with its window.
    fn at_points(&self) -> Vec<(Crash, &Window)> {
        let tally = Observed::of(&self.run.calls).and_then(|observed| observed.seen.at_points);
        let crashes = tally
            .into_iter()
            .flat_map(|tally| tally.crashes)
            .filter(|crash| crash.at.is_some());
        Vec::from_iter(crashes.filter_map(|crash| {
            let mut records = self.run.verdict.faults.iter();
            let at_ms = records
                .find(|record| record.number(FAULT_ID) == Some(crash.fault_id as u64))?
                .number(AT_MS)?;
            let window = self
                .windows
                .iter()
                .find(|window| restarts(window) && window.from_ms == at_ms)?;
            Some((crash, window))
        }))
    }

    /// Names the crash point of each of these steps that has one.
    pub(super) fn name_points(&self, steps: &mut [Step]) {
        for (crash, window) in self.at_points() {
            if let Some(step) = steps
                .iter_mut()
                .find(|step| step.at == began(window) && step.text == self.words(window).0)
            {
                step.text = crash.to_string();
            }
        }
    }

    /// The last fault of an operation's node, if that was in force or had just ended.
    fn of_node(&self, op: &Operation) -> Option<&Window> {
        let own = self.windows.iter().filter(|window| {
            op.node
                .as_ref()
                .is_some_and(|node| window.nodes.contains(node))
        });
        // A kill or a pause that has only been ordered leaves a node as it is.
        own.filter(|window| window.meets(op.ended.saturating_sub(JUST_AFTER), op.ended))
            .rfind(|window| {
                window.fault == "partition"
                    || (restarts(window) || window.fault == "pause")
                        && op.ended > began(window).midpoint(ended(window))
            })
    }

    /// Such as "while partitioned".
    pub(super) fn state(&self, op: &Operation) -> Option<&'static str> {
        let window = self.of_node(op)?;
        match &*window.fault {
            "partition" if window.covers(op.ended) => Some("while partitioned"),
            "partition" => Some("just after its partition"),
            "pause" => Some("as it resumed from a pause"),
            _ => restarts(window).then_some("just after its restart"),
        }
    }

    /// Which fault exposed a finding of that time, in a sentence.
    pub(super) fn suspect(&self, shape: &Shape, from: Nanos, to: Nanos) -> Option<String> {
        if let Some(mut crash) = self.run.verdict.exposure().crash {
            // The run's suspect may belong to another loss.
            if let Shape::Lost { write, miss, .. } = shape {
                let mut within = self.at_points();
                within.retain(|(_, window)| window.meets(write.began, miss.ended));
                if within.iter().all(|(one, _)| one.fault_id != crash.fault_id)
                    && let Some((last, _)) = within.pop()
                {
                    crash = last;
                }
            }
            return Some(format!("It showed after {crash}."));
        }
        let (from, to) = match (shape, shape.culprit()) {
            (Shape::Lost { write, miss, .. }, _) => (write.ended, miss.ended),
            (_, Some(op)) => (op.began, op.ended),
            (_, None) => (from, to),
        };
        let mut met = Vec::from_iter(self.windows.iter().filter(|window| window.meets(from, to)));
        if met.is_empty() {
            met.extend(self.windows.iter().rfind(|window| began(window) <= to));
        }
        let mut starts = Vec::from_iter(
            met[met.len().saturating_sub(2)..]
                .iter()
                .map(|window| self.words(window).0),
        );
        starts.dedup();
        match starts.is_empty() {
            true => self.run.is_run().then(|| "It needed no fault.".to_owned()),
            false => Some(format!("It showed after {}.", starts.join(" and "))),
        }
    }
}
