//! Crashes at the calls that change a server's files. The scheduler makes them of kills, power losses and partitions.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Effect, Injection, Kind, Nature, Row, row};
use crate::hosts::agent::files::{Hit, Point, Side};
use crate::nemesis::backend::Proof;
use crate::nemesis::on_hosts::Site;
use crate::settings::{self, Span};

const PATIENCE: Duration = Duration::from_secs(12);
/// It stands between the points of `point`, which are hit in turn.
pub(crate) const OR: &str = " | ";
const TIME: Duration = Duration::from_secs(30);
/// How long a victim may take to fall as far `behind` as a trial asks.
pub(crate) const LONG_CATCH_UP: Duration = Duration::from_secs(75);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Crashes {
    pub by: Harm,
    pub during: Vec<Moment>,
    pub point: Option<String>,
    pub tried: Vec<String>,
    pub time: Option<Span>,
    pub longest: Option<Span>,
    pub patience: Option<Span>,
    pub quorum: Option<bool>,
    pub behind: Option<usize>,
}

/// What happens at a crash point.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Harm {
    /// The server is killed.
    #[default]
    Kill,
    /// It also loses some or all of what it has not synced.
    PowerLoss,
    /// The call fails with EIO. The server may exit or go on. Then it is killed, or loses power if it survives that.
    DiskError,
}

/// What the victim is doing when it comes to a crash point.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Moment {
    /// It takes writes.
    Load,
    /// It starts after a crash.
    Recovery,
    /// It returns after it has missed many writes.
    CatchUp,
    /// It has just lost its leader.
    Election,
    /// It writes across a block boundary, so a power loss tears that write.
    TornWrite,
    /// It takes large values or many overwrites, until it rolls or compacts its files.
    Compaction,
    /// It votes. The election is cut there, and so are the next ones. It goes with no other moment.
    Vote,
}

impl Moment {
    /// The name of a crash point. `commit` counts the places from which the server commits to that file.
    pub(crate) fn name(self, point: &Point, commit: usize) -> String {
        let when = match self {
            Self::Load | Self::TornWrite | Self::Compaction => "",
            Self::Recovery => " in a start",
            Self::CatchUp => " in a catch-up",
            Self::Election | Self::Vote => " in an election",
        };
        match commit {
            1 => format!("{point}{when}"),
            _ => format!("{point}{when} (commit {commit})"),
        }
    }
}

impl Harm {
    /// The fault that `promises.survives` must name for it.
    pub(crate) fn kind(self) -> Kind {
        match self {
            Self::Kill => Kind::Kill,
            Self::PowerLoss => Kind::PowerLoss,
            Self::DiskError => Kind::DiskError,
        }
    }
}

impl Injection for Crashes {
    const ROW: &'static Row = &Row {
        targets: &["random", "leader", "follower"],
        ..row(
            "crashes",
            "",
            &["by", "during", "point"],
            "Nodes crash at the calls that change their files.",
        )
    };
    const NATURE: Nature = Nature {
        needs_agent: true,
        needs_process: true,
        ..Nature::PLAIN
    };

    fn validate(&self) -> Result<(), String> {
        if let Some(name) = self.tried.iter().find(|name| point(name).is_none()) {
            return Err(format!(
                "tried has {name:?}; write a call and a file, as in \"fsync wal\""
            ));
        }
        if self.during.contains(&Moment::TornWrite) && self.by != Harm::PowerLoss {
            return Err("only a power loss tears a write; write by = \"power-loss\"".into());
        }
        if self.cuts_elections()
            && (self.during.len() > 1
                || self.by != Harm::Kill
                || self.point.is_some()
                || self.quorum == Some(false))
        {
            return Err("interrupted elections need a failover, and go with no other moment, by or point; write only during = [\"vote\"]".into());
        }
        if self.behind.is_some()
            && !(self.during.is_empty() || self.during.contains(&Moment::CatchUp))
        {
            return Err("behind applies only to a catch-up; write during = [\"catch-up\"]".into());
        }
        match (&self.point, self.named()) {
            (Some(name), None) => Err(format!(
                "point is {name:?}; write before or after, then fsync, rename, truncate, remove, create or write, and a file, \
                 as in \"after rename snapshot.tmp\""
            )),
            (_, Some(all))
                if self.by == Harm::DiskError
                    && all.iter().any(|(side, _)| *side == Side::After) =>
            {
                Err("a call cannot fail after it is made; write before in point".into())
            }
            _ => Ok(()),
        }
    }

    async fn inject(&self, _: &Site<'_>) -> Proof {
        Err("crashes are not a fault of one node".to_owned().into())
    }

    async fn heal(&self, site: &Site<'_>) -> Proof {
        self.inject(site).await
    }
}

pub(crate) fn point(name: &str) -> Option<Point> {
    let (call, file) = name.split_once(' ')?;
    Some(Point {
        call: settings::of_data(call.into()).ok()?,
        file: file.to_owned(),
    })
}

impl Crashes {
    /// After this time episodes go on only for new points.
    pub(crate) fn time(&self) -> Duration {
        self.time.map_or(TIME, |span| span.0)
    }

    /// No episode begins after this time.
    pub(crate) fn longest(&self) -> Duration {
        self.longest
            .map_or(Duration::ZERO, |span| span.0)
            .max(self.time())
    }

    /// How long a quorum gets to acknowledge writes, once its nodes are ready.
    pub(crate) fn patience(&self) -> Duration {
        self.patience
            .map_or(PATIENCE, |span| span.0.min(PATIENCE * 300))
    }

    /// Whether a victim crashes at one point after another, until it has started or caught up.
    pub(crate) fn chains(&self, moment: Moment) -> bool {
        self.point.is_none()
            && (moment == Moment::Recovery || moment == Moment::CatchUp && self.behind.is_some())
    }

    pub(crate) fn cuts_elections(&self) -> bool {
        self.during.contains(&Moment::Vote)
    }

    pub(crate) fn named(&self) -> Option<Vec<(Side, Point)>> {
        self.point
            .as_ref()?
            .split(OR)
            .map(|one| {
                let (side, name) = one.split_once(' ')?;
                Some((settings::of_data(side.into()).ok()?, point(name)?))
            })
            .collect()
    }
}

impl Effect {
    pub(crate) fn crashes(&self) -> Option<&Crashes> {
        match self {
            Self::Crashes(crashes) => Some(crashes),
            _ => None,
        }
    }

    /// Its kind, or that of the fault which it brings to crash points.
    pub(crate) fn harm(&self) -> Kind {
        match self {
            Self::Crashes(crashes) => crashes.by.kind(),
            Self::Rounds(rounds) if rounds.0.by != Harm::Kill => rounds.0.by.kind(),
            Self::Operations(all) if all.has(super::operations::Procedure::Damage) => Kind::Damage,
            _ => self.kind(),
        }
    }
}

/// One crash of an episode.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Crash {
    /// That of its kill or power loss in the history.
    pub fault_id: usize,
    pub node: String,
    pub was_leader: bool,
    pub by: Harm,
    pub during: Moment,
    /// None if it came to no point in time, and crashed where it was.
    pub at: Option<Hit>,
}

impl Crash {
    /// Its point, as a trial names it.
    pub(crate) fn point(&self) -> Option<String> {
        let Hit { side, point, .. } = self.at.as_ref()?;
        Some(format!("{} {point}", serde_json::json!(side).as_str()?))
    }
}

impl fmt::Display for Crash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (node, harm) = (
            &self.node,
            if self.by == Harm::Kill {
                "was killed"
            } else {
                "lost power"
            },
        );
        let Some(Hit {
            side,
            point,
            neighbour,
            ..
        }) = &self.at
        else {
            return write!(f, "{node} {harm}");
        };
        match (side, neighbour) {
            _ if self.by == Harm::DiskError => write!(f, "{node} got an I/O error from `{point}`"),
            (Side::Before, Some(last)) => write!(f, "{node} {harm} between `{last}` and `{point}`"),
            (Side::After, Some(next)) => write!(f, "{node} {harm} between `{point}` and `{next}`"),
            (Side::Before, None) => write!(f, "{node} {harm} before `{point}`"),
            (Side::After, None) => write!(f, "{node} {harm} after `{point}`"),
        }?;
        f.write_str(match self.during {
            Moment::Load | Moment::Compaction => "",
            Moment::Recovery => " while it started",
            Moment::CatchUp => " while it caught up",
            Moment::Election | Moment::Vote => " during an election",
            Moment::TornWrite => " in a write across two blocks",
        })
    }
}

/// What crashes have covered, in one run or in several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Coverage {
    /// The points that servers came to in the moments of the fault, and those that were hit.
    pub points: BTreeSet<String>,
    pub hit: BTreeSet<String>,
    pub episodes: usize,
    /// Those after which writes were acknowledged by a quorum that needed the victim.
    pub through_victim: usize,
    /// The files that a power loss leaves alone, and other limits of what was tested.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub limits: BTreeSet<String>,
    /// Whether a running server created, renamed or removed a file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaces_files: Option<bool>,
    /// Whether the budget ended the episodes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacked_time: bool,
    /// How many elections were cut as intended, if that was tried.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub elections: Option<usize>,
}

impl Coverage {
    /// Whether it aimed at files, and no server changed one.
    pub(crate) fn saw_no_files(&self) -> bool {
        self.points.is_empty() && self.elections.is_none()
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.points.extend(other.points);
        self.hit.extend(other.hit);
        self.limits.extend(other.limits);
        self.replaces_files = self.replaces_files.max(other.replaces_files);
        self.lacked_time |= other.lacked_time;
        self.elections = self
            .elections
            .into_iter()
            .chain(other.elections)
            .reduce(|one, other| one + other);
        self.episodes += other.episodes;
        self.through_victim += other.through_victim;
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(cuts) = self.elections.filter(|_| self.points.is_empty()) {
            let plural = if cuts == 1 { "" } else { "s" };
            return write!(f, "{cuts} interrupted election{plural}");
        }
        let (hit, all, episodes) = (self.hit.len(), self.points.len(), self.episodes);
        let plural = if episodes == 1 { "" } else { "s" };
        write!(
            f,
            "{hit} of {all} crash points in {episodes} episode{plural}, {} with a quorum through the victim",
            self.through_victim
        )
    }
}

/// What the crashes of a run did.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Tally {
    pub coverage: Coverage,
    pub crashes: Vec<Crash>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub story: Vec<Told>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operations: Option<super::operations::Results>,
    /// Whether a server did not start again after a write of it was torn.
    pub refused_torn: bool,
    /// When the first call failed or the first file was damaged, in milliseconds since the run began.
    pub first_error_ms: Option<u64>,
    /// Why the trial missed its purpose.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub untested: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stall: Option<Stall>,
}

/// A connected majority that took no write, although the system promises that it does.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Stall {
    pub partitioned: String,
    pub ms: u64,
    /// The last error of each node of the majority.
    pub errors: Vec<(String, String)>,
}

/// One step in a chain of interrupted elections, or in a procedure.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Told {
    pub chain: usize,
    /// Since the run began.
    pub at_ms: u64,
    pub words: String,
}
