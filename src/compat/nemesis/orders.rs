//! Released types that run one order at a time. Runs use the `scheduler` instead.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use checkers::faults::{FaultKind, Meaning};
use checkers::history::{F, Nanos, Op, Process, Value};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use workloads::generator::{Context, Generator, Invocation, Next};

use super::schedule::FaultPlan;
use crate::hosts::{Chosen, ClockOrder};
use crate::nemesis::effects::network::{Reset, Senders, Throttle, Unreachable};
use crate::nemesis::effects::{Effect, command, disk};
use crate::nemesis::timetable::{self, Step};

/// A fault that is injected by shell commands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Commands(pub(super) Effect, pub(super) FaultKind);

/// What happens to files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct Damage {
    /// Their names, with wildcards.
    pub files: Arc<str>,
    /// So many bits of each flip, at places by chance.
    pub flip_bits: u64,
    /// So many bytes at the end of each are cut off.
    pub cut_bytes: u64,
}

/// What becomes of packets that come from other nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct Delay {
    /// They take up to so many milliseconds longer.
    pub up_to_ms: u64,
    /// So many percent arrive twice.
    pub again_percent: u64,
    /// So many percent do not wait, and overtake others.
    pub overtake_percent: u64,
    /// From these.
    pub from: Senders,
}

/// A step at which the nemesis is ordered to have a node fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AtStep {
    /// Its name.
    pub step: String,
    /// How long it may take until a node comes there.
    pub within: Duration,
}

/// How long an order plans its fault to last.
#[must_use]
pub fn lasts(order: &Invocation) -> Duration {
    let ms = order.value.get("for-ms").and_then(Value::as_int);
    Duration::from_millis(ms.and_then(|ms| u64::try_from(ms).ok()).unwrap_or(0))
}

impl AtStep {
    /// The step that an order names, if it names one.
    #[must_use]
    pub fn of(order: &Invocation) -> Option<Self> {
        let step = order.value.get("step")?.as_str()?.to_owned();
        let within = lasts(order);
        Some(Self { step, within })
    }
}

/// A change of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the table of faults describes them")]
pub enum Change {
    /// It starts again with other options, if any are given.
    Kill(Chosen),
    Cut,
    BreakDisk,
    LockDisk,
    CopyDisk,
    /// The host begins anew, with a disk that works.
    RenewDisk,
    Start,
    Damage(Damage),
    StartDamaged,
    Leave,
    Join,
    /// Planned to last so long.
    Pause(Duration),
    Resume,
    /// Planned to last so long.
    Clock(ClockOrder, Duration),
    Repeat(bool),
    /// Delays of messages, for so long as planned; none for the usual ones.
    Slow(Option<(Delay, Duration)>),
    /// So many percent of the packets from these nodes are lost, or from all if none are named, for so long as
    /// planned; none any more.
    Lose(Option<(u64, Senders, Duration)>),
    /// Planned to last so long.
    Run(Commands, Duration),
    Undo(FaultKind),
}

impl Change {
    /// What injects a fault on a node, with the parameters of its order.
    pub(super) fn injects(kind: FaultKind, order: &Invocation) -> Self {
        let commands = |effect| Self::Run(Commands(effect, kind), lasts(order));
        let number = |name| number(order, name);
        match kind {
            FaultKind::Kill => match order.value.get("options") {
                Some(Value::Map(options)) => Self::Kill(options.clone()),
                _ => Self::Kill(BTreeMap::new()),
            },
            FaultKind::Leave => Self::Leave,
            FaultKind::Damage => Self::Damage(Damage {
                files: order
                    .value
                    .get("files")
                    .and_then(Value::as_str)
                    .unwrap_or_default()
                    .into(),
                flip_bits: number("flip-bits").unsigned_abs(),
                cut_bytes: number("cut-bytes").unsigned_abs(),
            }),
            FaultKind::PowerLoss => Self::Cut,
            FaultKind::DiskError => Self::BreakDisk,
            FaultKind::DiskReadOnly => Self::LockDisk,
            FaultKind::DiskOld => Self::CopyDisk,
            FaultKind::Pause => Self::Pause(lasts(order)),
            FaultKind::Clock => {
                let clock = ClockOrder {
                    ahead_ms: number("by-ms"),
                    rate_percent: number("rate-percent"),
                    strobe_ms: number("strobe-ms").unsigned_abs(),
                };
                Self::Clock(clock, lasts(order))
            }
            FaultKind::Repeat => Self::Repeat(true),
            FaultKind::Slow => {
                let delay = Delay {
                    up_to_ms: number("up-to-ms").unsigned_abs(),
                    again_percent: number("again-percent").unsigned_abs(),
                    overtake_percent: number("overtake-percent").unsigned_abs(),
                    from: senders(order),
                };
                Self::Slow(Some((delay, lasts(order))))
            }
            FaultKind::Loss => {
                let percent = number("percent").unsigned_abs();
                Self::Lose(Some((percent, senders(order), lasts(order))))
            }
            FaultKind::Command => {
                let text = |name| {
                    order
                        .value
                        .get(name)
                        .and_then(Value::as_str)
                        .unwrap_or_default()
                        .to_owned()
                };
                let [run, undo, proof] = ["run", "undo", "proof"].map(text);
                commands(Effect::Command(command::Command { run, undo, proof }))
            }
            FaultKind::DiskFull => commands(Effect::DiskFull(disk::Full {})),
            FaultKind::Reset => commands(Effect::Reset(Reset {})),
            FaultKind::Unreachable => commands(Effect::Unreachable(Unreachable {})),
            FaultKind::Throttle => commands(Effect::Throttle(Throttle {
                kbit_per_s: number("kbit-per-s"),
            })),
            FaultKind::Partition => unreachable!("a partition changes no node"),
        }
    }

    pub(super) fn undoes(kind: FaultKind) -> Self {
        match kind {
            FaultKind::Kill | FaultKind::PowerLoss => Self::Start,
            FaultKind::Leave => Self::Join,
            FaultKind::Damage => Self::StartDamaged,
            FaultKind::DiskError | FaultKind::DiskOld | FaultKind::DiskReadOnly => Self::RenewDisk,
            FaultKind::Pause => Self::Resume,
            FaultKind::Clock => Self::Clock(ClockOrder::default(), Duration::ZERO),
            FaultKind::Repeat => Self::Repeat(false),
            FaultKind::Slow => Self::Slow(None),
            FaultKind::Command | FaultKind::DiskFull => Self::Undo(kind),
            FaultKind::Reset | FaultKind::Throttle | FaultKind::Unreachable => Self::Undo(kind),
            FaultKind::Loss => Self::Lose(None),
            FaultKind::Partition => unreachable!("a partition changes no node"),
        }
    }
}

/// The nodes whose packets an order is about; none if it is about all.
fn senders(order: &Invocation) -> Senders {
    let named = order.value.get("from").and_then(Value::as_list);
    let named = named.unwrap_or_default().iter();
    named.filter_map(Value::as_str).map(Arc::from).collect()
}

/// A parameter of an order; 0 if it is not given.
pub(super) fn number(order: &Invocation, name: &str) -> i64 {
    order.value.get(name).and_then(Value::as_int).unwrap_or(0)
}

/// Something that the nemesis is to do at a moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moment {
    /// Since the load began.
    pub at: Duration,
    /// What.
    pub order: Invocation,
}

/// The moments of a plan's faults within `load`, by time; those of irregular ones are drawn from
/// `seed`. A fault that would begin after the load is left out; one that would outlast it is undone
/// with the healing after the load.
#[must_use]
pub fn moments(faults: &[FaultPlan], load: Duration, seed: u64) -> Vec<Moment> {
    let faults: Vec<_> = faults.iter().flat_map(FaultPlan::typed).collect();
    let moments =
        timetable::steps(&faults, load, seed)
            .into_iter()
            .map(|(at, step, occurrence)| {
                let fault = &faults[occurrence.entry];
                let value = match step {
                    Step::Start => Value::Map(
                        fault
                            .order()
                            .into_iter()
                            .map(|(key, value)| (key.into(), value))
                            .collect(),
                    ),
                    Step::Promotion | Step::End => Value::Nil,
                };
                Moment {
                    at,
                    order: Invocation::new(F::new(fault.name_of(step)), None, value),
                }
            });
    moments.collect()
}

/// When a regular fault comes.
fn times(fault: &FaultPlan, load: Duration) -> impl Iterator<Item = Duration> {
    let next = |at: &Duration| Some(*at + fault.every?);
    let times = std::iter::successors(Some(fault.at), next);
    times.take_while(move |at| *at < load && fault.until.is_none_or(|until| *at < until))
}

/// Checks that no fault ends while another of its kind lasts: what undoes one undoes them all, and
/// the other would not last as long as planned.
///
/// # Errors
///
/// Which one does, in words.
pub fn check_apart(faults: &[FaultPlan], load: Duration) -> Result<(), String> {
    let regular = (faults.iter()).filter(|fault| !fault.irregular && fault.group.is_none());
    let all = regular.flat_map(|fault| {
        let name = fault.kind.row().name;
        times(fault, load).map(move |at| (name, at, load.min(at + fault.lasts)))
    });
    let mut all: Vec<(&str, Duration, Duration)> = all.collect();
    all.sort_unstable();
    for pair in all.windows(2) {
        let ((name, first, end), (other, second, other_end)) = (pair[0], pair[1]);
        if name == other && second < end && end != other_end {
            return Err(format!(
                "the {name} at {second:?} comes while the one at {first:?} lasts, and the first end would \
                 undo both; let it come later, or let both end at the same time"
            ));
        }
    }
    Ok(())
}

/// Works through moments, each as soon as its time has come and the one before is done.
///
/// A fault that takes long to inject ends later, so that it lasts as long as planned; but not after
/// the load, nor after the next fault begins. Where faults overlap by plan, only the next of its kind counts.
#[derive(Clone, Debug)]
pub struct Timeline {
    origin: Nanos,
    load: Duration,
    moments: VecDeque<Moment>,
    /// Whether some fault is to begin while another lasts.
    overlap: bool,
    /// What was ordered last.
    last: Option<Moment>,
}

impl Timeline {
    /// The moments count from `origin`, when the load began, which lasts so long.
    #[must_use]
    pub fn new(origin: Nanos, load: Duration, moments: Vec<Moment>) -> Self {
        let injects =
            |moment: &&Moment| matches!(Meaning::of(moment.order.f.as_str()), Meaning::Injects(_));
        let mut ends = Duration::ZERO;
        let overlap = moments.iter().filter(injects).any(|moment| {
            let overlaps = moment.at < ends;
            ends = ends.max(moment.at + lasts(&moment.order));
            overlaps
        });
        Self {
            overlap,
            origin,
            load,
            moments: moments.into(),
            last: None,
        }
    }

    /// The last order took effect, or was given, so long after the load began: what undoes it waits.
    fn delay_end(&mut self, now: Duration) {
        let Some(last) = &self.last else { return };
        let Meaning::Injects(fault) = Meaning::of(last.order.f.as_str()) else {
            return;
        };
        let (late, lasts) = (now.saturating_sub(last.at), lasts(&last.order));
        let undoes = |moment: &Moment| moment.order.f == fault.undone_by;
        let Some(place) = self.moments.iter().position(undoes) else {
            return;
        };
        // A short delay is usual, and round times are easier to read.
        if late <= lasts / 10 {
            return;
        }
        let mut end = self.moments.remove(place).expect("it was just found");
        let mut later = self.moments.iter().skip(place);
        let next = later.find(|moment| match Meaning::of(moment.order.f.as_str()) {
            Meaning::Injects(other) => other.kind == fault.kind || !self.overlap,
            _ => false,
        });
        end.at = (now + lasts).min(next.map_or(self.load, |next| next.at));
        let place = self
            .moments
            .iter()
            .take_while(|moment| moment.at < end.at)
            .count();
        self.moments.insert(place, end);
    }
}

impl Generator for Timeline {
    fn next(&mut self, ctx: &mut Context<'_>) -> Next {
        let Some(first) = self.moments.front() else {
            return Next::Done;
        };
        let due = self.origin + u64::try_from(first.at.as_nanos()).unwrap_or(u64::MAX);
        if ctx.now < due || !ctx.free.contains(&Process::Nemesis) {
            return Next::Wait { until: Some(due) };
        }
        let moment = self.moments.pop_front().expect("it was just looked at");
        self.last = Some(moment.clone());
        Next::Invoke(Process::Nemesis, moment.order)
    }

    fn update(&mut self, ctx: &Context<'_>, op: &Op) {
        if self.last.as_ref().is_some_and(|last| last.order.f == op.f) {
            self.delay_end(Duration::from_nanos(ctx.now.saturating_sub(self.origin)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nemesis::target::Target;

    fn fault(at: u64, lasts: u64) -> FaultPlan {
        let (at, lasts) = (Duration::from_secs(at), Duration::from_secs(lasts));
        FaultPlan {
            promote_after: Some(Duration::from_millis(300)),
            ..FaultPlan::new(FaultKind::Kill, Target::Leader, at, lasts)
        }
    }

    fn orders(moments: &[Moment]) -> Vec<(u128, String)> {
        moments
            .iter()
            .map(|m| (m.at.as_millis(), m.order.f.to_string()))
            .collect()
    }

    #[test]
    fn a_fault_is_followed_by_its_undoing() {
        let moments = moments(&[fault(2, 1)], Duration::from_secs(5), 1);
        let expected = [(2000, "kill"), (2300, "promote"), (3000, "start")];
        assert_eq!(orders(&moments), expected.map(|(at, f)| (at, f.to_owned())));
    }

    #[test]
    fn repeats_end_with_the_load() {
        let repeated = FaultPlan {
            every: Some(Duration::from_secs(2)),
            ..fault(1, 1)
        };
        let moments = moments(&[repeated], Duration::from_secs(4), 1);
        assert_eq!(moments.iter().filter(|m| m.order.f == "kill").count(), 2);
        // The second start would come with the end of the load and is left to the healing.
        assert_eq!(moments.iter().filter(|m| m.order.f == "start").count(), 1);
    }

    #[test]
    fn irregular_faults_come_at_times_of_their_seed_and_never_two_at_once() {
        let irregular = |at, lasts| FaultPlan {
            every: Some(Duration::from_secs(4)),
            irregular: true,
            ..fault(at, lasts)
        };
        let faults = [irregular(1, 2), irregular(2, 1)];
        let of = |seed| moments(&faults, Duration::from_secs(60), seed);
        assert_eq!(of(1), of(1));
        assert_ne!(of(1), of(2));
        for seed in 0..50 {
            let orders = orders(&of(seed));
            let names = orders.iter().map(|(_, f)| f.as_str());
            let names: Vec<&str> = names.filter(|f| *f != "promote").collect();
            assert!(names.len() > 16, "{names:?}");
            let in_turn = names
                .chunks(2)
                .all(|pair| matches!(pair, ["kill", "start"] | ["kill"]));
            assert!(in_turn, "{orders:?}");
        }
    }

    #[test]
    fn of_a_group_one_comes_at_a_time_by_weight() {
        let one = |kind, weight| FaultPlan {
            kind,
            every: Some(Duration::from_secs(3)),
            irregular: true,
            group: Some("any".into()),
            weight: Some(weight),
            until: Some(Duration::from_secs(700)),
            promote_after: None,
            ..fault(1, 2)
        };
        let faults = [one(FaultKind::Kill, 4), one(FaultKind::Pause, 1)];
        let moments = moments(&faults, Duration::from_secs(1000), 1);
        let mut open = false;
        for moment in &moments {
            let begins = matches!(Meaning::of(moment.order.f.as_str()), Meaning::Injects(_));
            assert_ne!(open, begins, "{moments:?}");
            open = begins;
        }
        let came = |name: &str| moments.iter().filter(|m| m.order.f == *name).count();
        assert!(came("kill") > 2 * came("pause") && came("pause") > 10);
        assert!(moments.last().unwrap().at < Duration::from_secs(702));
    }

    #[test]
    fn a_fault_that_comes_late_lasts_as_long_as_planned() {
        let ends = |late: u64, faults: &[FaultPlan]| {
            let load = Duration::from_secs(9);
            let mut timeline = Timeline::new(0, load, moments(faults, load, 1));
            timeline.last = timeline.moments.pop_front();
            timeline.delay_end(Duration::from_millis(2000 + late));
            let start = timeline.moments.iter().find(|m| m.order.f == "start");
            start.map(|start| start.at.as_millis())
        };
        assert_eq!(ends(100, &[fault(2, 2)]), Some(4000));
        assert_eq!(ends(1500, &[fault(2, 2)]), Some(5500));
        assert_eq!(ends(1500, &[fault(2, 2), fault(5, 1)]), Some(5000));
        assert_eq!(ends(6000, &[fault(2, 2)]), Some(9000));
    }
}
