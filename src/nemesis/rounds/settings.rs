//! The keys of the faults `crashes`, `operations` and `rounds`, and what follows from them for the rest of a trial.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::points::point;
use super::{Aftermath, Crash, Fault, Moment, Procedure, Round};
use crate::hosts::agent::files::{Point, Side};
use crate::nemesis::effects::Kind;
use crate::settings::{self, Span};
use crate::systems::description::Word;
use crate::wait::whole;

const TIMEOUT: Duration = Duration::from_secs(12);
/// This separates the crash points in the key `point`.
const OR: &str = " | ";

/// Where the rounds come from. The `kind` of the fault selects it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Source {
    #[default]
    CrashPoints,
    Procedures,
    Random,
}

/// The trial file's reference explains each key. A key that a source does not take is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Rounds {
    #[serde(skip)]
    pub source: Source,
    pub by: Option<Fault>,
    pub time: Option<Span>,
    pub longest: Option<Span>,
    pub patience: Option<Span>,
    pub quorum: Option<bool>,
    #[serde(serialize_with = "Moment::all_as_during")]
    pub during: Vec<Moment>,
    pub point: Option<String>,
    pub tried: Vec<String>,
    pub behind: Option<usize>,
    pub procedures: Vec<Procedure>,
    pub under: Vec<Condition>,
    pub old: BTreeMap<String, Word>,
    pub options: BTreeMap<String, Word>,
    pub round: Vec<Round>,
    pub repeat: bool,
    pub without: Vec<String>,
}

/// The fault that meets a step of a procedure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Condition {
    /// No fault.
    Nothing,
    /// A follower is partitioned.
    Partition,
    /// The leader is partitioned.
    Failover,
    /// A node crashes at a call that the load does not make.
    CrashPoint,
    /// All nodes crash as soon as the step has ended.
    Outage,
}

/// The part of a campaign's time that the rounds of one trial may take.
pub(crate) struct Share {
    /// The time of the whole campaign, and the number of runs that share it.
    pub campaign: Option<(Duration, u32)>,
    /// The time that this trial must not exceed.
    pub most: Duration,
    /// The time for a few starts of the cluster, below which crashes are not worthwhile.
    pub least: Duration,
    /// Whether this is a first, short test.
    pub is_short: bool,
}

impl Rounds {
    /// Returns the crash that comes at a crash point.
    pub(crate) fn by(&self) -> Fault {
        self.by.unwrap_or(Fault::Kill)
    }

    /// Returns how long crashes go on, or how long each procedure is repeated.
    pub(crate) fn time(&self) -> Duration {
        let usual = match self.source {
            Source::CrashPoints => 30,
            Source::Procedures | Source::Random => 20,
        };
        let time = self.time.map_or(Duration::from_secs(usual), |span| span.0);
        time.min(Duration::from_secs(86_400))
    }

    /// Returns how long crashes go on while they hit new points.
    pub(crate) fn longest(&self) -> Duration {
        self.longest
            .map_or(Duration::ZERO, |span| span.0)
            .max(self.time())
    }

    /// Returns how long a quorum gets to acknowledge writes, once its nodes are ready.
    pub(crate) fn timeout(&self) -> Duration {
        self.patience
            .map_or(TIMEOUT, |span| span.0.min(TIMEOUT * 300))
    }

    pub(crate) fn has(&self, procedure: &Procedure) -> bool {
        let drawn = self.round.iter().map(|round| round.procedure.listed());
        drawn.chain(&self.procedures).any(|one| one == procedure)
    }

    pub(crate) fn upgrades(&self) -> bool {
        self.procedures.iter().any(Procedure::changes_version)
    }

    /// Whether nodes are down or no members for a time, without a fault of their own in the history.
    pub(crate) fn takes_nodes_out(&self) -> bool {
        use Procedure::{Damage, Replace, Resize, Restart};
        [Replace, Resize, Damage, Restart]
            .iter()
            .any(|one| self.has(one))
    }

    /// Returns how many nodes are no members at first.
    pub(crate) fn spare(&self) -> u32 {
        if self.has(&Procedure::Resize) { 2 } else { 0 }
    }

    pub(crate) fn cuts_elections(&self) -> bool {
        self.during.contains(&Moment::Vote)
    }

    /// Whether a round may ask for large values.
    pub(crate) fn fills_logs(&self) -> bool {
        self.source == Source::Random || self.during.contains(&Moment::Compaction)
    }

    /// Whether the key `under` lets the listed procedures meet this fault.
    pub(super) fn allows(&self, condition: Condition) -> bool {
        self.source == Source::Procedures
            && (self.under.is_empty() || self.under.contains(&condition))
    }

    /// Whether a victim crashes at one point after another in this moment.
    pub(super) fn chains(&self, moment: Moment) -> bool {
        self.point.is_none()
            && (moment == Moment::Start || moment == Moment::CatchUp && self.behind.is_some())
    }

    /// Returns the crash points of the key `point`, or `None` if it is missing or malformed.
    pub(super) fn named(&self) -> Option<Vec<(Side, Point)>> {
        let parse = |one: &str| {
            let (side, name) = one.split_once(' ')?;
            Some((settings::of_data(side.into()).ok()?, point(name)?))
        };
        self.point.as_ref()?.split(OR).map(parse).collect()
    }

    /// Returns the fault that `promises.survives` must name for a violation to count.
    pub(crate) fn harshest(&self) -> Option<Kind> {
        match self.source {
            Source::Procedures => self.has(&Procedure::Damage).then_some(Kind::Damage),
            Source::Random if self.by() == Fault::Kill => None,
            Source::Random | Source::CrashPoints => self.by().kind(),
        }
    }

    /// Replaces the [harshest](Self::harshest) fault by a kill.
    pub(crate) fn soften(&mut self) {
        let harshest = self.harshest();
        if harshest != Some(Kind::Damage) {
            self.by = None;
        }
        replace(
            &mut self.procedures,
            &Procedure::Damage,
            &Procedure::Restart,
        );
        replace(&mut self.during, &Moment::TornWrite, &Moment::Steady);
        for round in &mut self.round {
            if round.fault.is_crash() && round.fault.kind() == harshest {
                round.fault = round.fault.as_kill();
            }
            if harshest == Some(Kind::PowerLoss) && round.aftermath == Aftermath::PowerOffAll {
                round.aftermath = Aftermath::KillAll;
            }
        }
    }

    /// Narrows the rounds to the points of these crashes, which are of one moment. Returns false if that moment has chains,
    /// since any crash of a chain may have done the harm, unless the start after one of them has failed.
    pub(crate) fn aim_at(&mut self, crashes: &[&Crash]) -> bool {
        let during = crashes[0].during;
        if self.chains(during) && !(during == Moment::CatchUp && crashes[0].broke_start) {
            return false;
        }
        let points = Vec::from_iter(crashes.iter().filter_map(|crash| crash.point()));
        self.point = Some(points.join(OR)).filter(|all| !all.is_empty());
        (self.during, self.tried, self.longest) = (vec![during], Vec::new(), None);
        self.behind.take_if(|_| during != Moment::CatchUp);
        true
    }

    /// Raises the timeout to at least `timeout`, and for a cluster that takes `start` to start. Returns how much longer the load may take.
    pub(crate) fn slow_down(&mut self, timeout: Duration, start: Duration) -> Duration {
        let (of_start, starts) = match self.source {
            Source::CrashPoints => (start / 2, 0),
            Source::Procedures | Source::Random => (start, 20),
        };
        self.patience = Some(Span(self.timeout().max(timeout).max(whole(of_start))));
        whole(start * starts)
    }

    /// Sets `time` and `longest`. Returns how much longer the load may take.
    pub(crate) fn take_share(&mut self, share: &Share) -> Duration {
        let usual = self.longest().max(whole(share.least));
        let time = share.campaign.map(|(all, runs)| match self.source {
            Source::CrashPoints => (all / runs.clamp(1, 8))
                .max(usual.min(all / 3))
                .min(share.most),
            Source::Random => self.time().min(all / 3).min(share.most),
            // A procedure goes on for several times its time, until its steps have met every fault.
            Source::Procedures => {
                let most = share.most / if share.is_short { 3 } else { 1 };
                (all / 32).max(self.time().min(all / 12)).min(most)
            }
        });
        if self.source != Source::CrashPoints {
            self.time = time.map(whole).map(Span).or(self.time);
            return self.time() * 4;
        }
        let longest = time.map_or(usual, whole);
        self.time = Some(Span(self.time().min(longest)));
        self.longest = self.longest.and(Some(Span(longest)));
        longest
    }

    pub(crate) fn validate(&self) -> Result<(), String> {
        if let Some(name) = self.tried.iter().find(|name| point(name).is_none()) {
            return Err(format!(
                "tried has {name:?}; write a call and a file, as in \"fsync wal\""
            ));
        }
        if let (Some(name), None) = (&self.point, self.named()) {
            return Err(format!(
                "point is {name:?}; write before or after, then fsync, rename, truncate, remove, create or write, and a file, \
                 as in \"after rename snapshot.tmp\""
            ));
        }
        let mistake = self.mistake_in_crashes().or(self.mistake_in_procedures());
        mistake.map_or(Ok(()), |why| Err(why.to_owned()))
    }

    fn mistake_in_crashes(&self) -> Option<&'static str> {
        let (by, during) = (self.by(), |moment| self.during.contains(&moment));
        let mut named = self.named().into_iter().flatten();
        let is_plain = self.during.len() == 1 && by == Fault::Kill && self.point.is_none();
        Some(
            if ![Fault::Kill, Fault::PowerLoss, Fault::DiskError].contains(&by) {
                "by must be \"kill\", \"power-loss\" or \"disk-error\""
            } else if self.during.iter().any(|one| one.of_points() != *one) {
                "during takes load, recovery, catch-up, election, torn-write, compaction and vote"
            } else if during(Moment::TornWrite) && by != Fault::PowerLoss {
                "only a power loss tears a write; write by = \"power-loss\""
            } else if self.cuts_elections() && (!is_plain || self.quorum == Some(false)) {
                "interrupted elections need a failover, and go with no other moment, by or point; write only during = [\"vote\"]"
            } else if self.behind.is_some() && !(self.during.is_empty() || during(Moment::CatchUp))
            {
                "behind applies only to a catch-up; write during = [\"catch-up\"]"
            } else if by == Fault::DiskError && named.any(|(side, _)| side == Side::After) {
                "a call cannot fail after it is made; write before in point"
            } else {
                return None;
            },
        )
    }

    fn mistake_in_procedures(&self) -> Option<&'static str> {
        let (all, is_listed) = (&self.procedures[..], self.source == Source::Procedures);
        let is_of_round = |one: &Procedure| one.listed() != one || *one == Procedure::None;
        Some(
            if is_listed && (all.is_empty() || all.iter().any(is_of_round)) {
                "the fault operations needs procedures, such as procedures = [\"replace\"], [\"actions\"] or [\"rolling-upgrade\"]"
            } else if is_listed && self.by() == Fault::DiskError {
                "operations meet no I/O errors; write by = \"kill\" or \"power-loss\""
            } else if !is_listed
                && !matches!(all, [] | [Procedure::Resize | Procedure::RollingUpgrade])
            {
                "of procedures, rounds take only resize or rolling-upgrade; they draw the others, unless without names them"
            } else if all.contains(&Procedure::Resize) && all.len() > 1 {
                "resize goes with no other procedure; give it a trial of its own"
            } else if self.upgrades() == (self.old.is_empty() && self.options.is_empty()) {
                "an upgrade and its old version go together; write, for example, procedures = [\"rolling-upgrade\"] and old.version = \"1.0\""
            } else {
                return None;
            },
        )
    }
}

fn replace<T: Clone + PartialEq>(list: &mut [T], old: &T, new: &T) {
    for one in list.iter_mut().filter(|one| *one == old) {
        one.clone_from(new);
    }
}
