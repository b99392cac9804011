//! Which crash exposed a violation, and whether the system had promised to survive it.

use checkers::Verdict;
use checkers::calls::Calls;
use checkers::faults::events_of;
use serde::{Deserialize, Serialize};

use super::verdict::RunVerdict;
use crate::nemesis::effects::Kind;
use crate::nemesis::rounds::{Coverage, Crash};
use crate::settings::is_default;
use crate::trial::Scenario;
use crate::trial::claim::{Claim, Expected};
use crate::trial::evidence::Observed;
use crate::trial::undeclared::Unpromised;

/// It is `figures.exposure` of the verdict.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Exposure {
    #[serde(skip_serializing_if = "is_default")]
    pub coverage: Option<Coverage>,
    /// The crash after which the first violation showed. `at-point.toml` repeats it, and no report blames it.
    #[serde(skip_serializing_if = "is_default")]
    pub crash: Option<Crash>,
    /// Crashes at other points, which the history cannot rule out.
    #[serde(skip_serializing_if = "is_default")]
    pub rivals: Vec<Crash>,
    #[serde(skip_serializing_if = "is_default")]
    pub unpromised: Option<Unpromised>,
    /// If something was unpromised: what the file does declare, and whether no operation ever succeeded.
    #[serde(skip_serializing_if = "is_default")]
    pub survives: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub did_not_form: bool,
    /// Where the file departs from the makers' defaults.
    #[serde(skip_serializing_if = "is_default")]
    pub workarounds: Vec<String>,
    /// Where its containers ran otherwise than under `docker compose up`.
    #[serde(skip_serializing_if = "is_default")]
    pub differences: Vec<String>,
    /// What an operator's procedures proved.
    #[serde(skip_serializing_if = "is_default")]
    pub proved: Vec<String>,
    /// The version that nodes ran after an upgrade.
    #[serde(skip_serializing_if = "is_default")]
    pub upgraded_to: Option<String>,
    /// How many keys have a lost write.
    #[serde(skip_serializing_if = "is_default")]
    pub lost_keys: usize,
    #[serde(skip_serializing_if = "is_default")]
    pub never_started: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub played: Option<super::rounds::Played>,
    #[serde(skip_serializing_if = "is_default")]
    pub jobs: Option<super::jobs::Jobs>,
}

impl Exposure {
    /// None if there is nothing to say.
    pub(super) fn of(plan: &Scenario, calls: &Calls, verdict: &RunVerdict) -> Option<Self> {
        let tally = plan
            .has_fault(Kind::Crashes)
            .then(|| Observed::of(calls)?.seen.at_points)
            .flatten();
        let broken = verdict.claims.iter().filter(|claim| {
            // The time at which a system's own rule is checked says nothing of when it broke.
            claim.verdict == Verdict::Violated
                && !Claim::is_own(&claim.claim)
                && (claim.expected.is_some_and(|one| one != Expected::Any)
                    || plan.expect.is_empty()
                    || Claim::is_of_every_run(&claim.claim))
        });
        let (of_life, of_data): (Vec<_>, Vec<_>) =
            broken.partition(|claim| Claim::is_of_every_run(&claim.claim));
        // What the file may excuse must not name the crash after which a node stayed down.
        let may_be_excused = |claim: &String| {
            !of_life.is_empty()
                && plan
                    .system
                    .is(|system| system.exceptions().any(|(other, _)| other == claim))
        };
        let findings = of_data
            .iter()
            .filter(|claim| !may_be_excused(&claim.claim))
            .flat_map(|claim| &claim.findings)
            .filter_map(|id| verdict.finding(id));
        let spans =
            Vec::from_iter(findings.filter_map(|finding| {
                Some((*finding.ops.iter().min()?, *finding.ops.iter().max()?))
            }));
        let seen = Observed::of(calls).unwrap_or_default().seen;
        let ledger =
            (verdict.total(super::metric::Metric::Lost) > 0).then(|| checkers::loss::ledger(calls));
        let lost = || ledger.iter().flat_map(|ledger| ledger.lost());
        let mut rivals = Vec::new();
        let crash = tally
            .as_ref()
            .filter(|_| !of_life.is_empty() || !spans.is_empty())
            .and_then(|tally| {
                let has_crashed = of_life.iter().any(|claim| claim.claim == Claim::NO_CRASH);
                if let Some(crash) = tally
                    .crashes
                    .iter()
                    .find(|one| has_crashed && one.broke_start)
                {
                    return Some(crash.clone());
                }
                let events = events_of(calls.nemesis());
                let index = |crash: &Crash| {
                    Some(
                        events
                            .iter()
                            .find(|event| event.id() == i64::try_from(crash.fault_id).ok())?
                            .index,
                    )
                };
                let crashes = Vec::from_iter(
                    tally
                        .crashes
                        .iter()
                        .filter_map(|crash| Some((index(crash)?, crash))),
                );
                let healing = events
                    .iter()
                    .find(|event| event.f == "phase" && event.value.as_str() == Some("heal"));
                let likely = suspect(
                    &crashes,
                    &spans,
                    healing.map_or(usize::MAX, |event| event.index),
                )?;
                let newest = lost().filter_map(|row| row.index()).max();
                rivals = not_ruled_out(&crashes, &spans, newest);
                // A read may come several crashes after the loss that it shows.
                let at = rivals
                    .iter()
                    .position(|other| other.point() == likely.point());
                Some(match at {
                    Some(at) => {
                        rivals.remove(at);
                        likely.clone()
                    }
                    None => rivals.pop().unwrap_or_else(|| likely.clone()),
                })
            });
        let (system, unpromised) = (plan.system.described()?, plan.unpromised());
        let survives = unpromised.iter().flat_map(|_| system.survived());
        Some(Self {
            // Other rounds count only the moments in which they have hit a point.
            coverage: (tally.map(|tally| tally.coverage)).or_else(|| {
                let coverage = &seen.at_points.as_ref()?.coverage;
                (!coverage.points.is_empty()).then(|| coverage.clone())
            }),
            crash,
            rivals,
            lost_keys: std::collections::BTreeSet::from_iter(lost().map(|row| row.key())).len(),
            proved: seen.proved(),
            differences: plan.differences(false).collect(),
            never_started: seen.never_started.clone(),
            jobs: super::jobs::Jobs::of(plan, calls, verdict),
            played: super::rounds::Played::of(plan, &seen, calls),
            // A new version that does not start cannot name itself.
            upgraded_to: (seen.builds.values())
                .find_map(|all| all.get(1)?.version.clone())
                .or_else(|| Some(plan.rounds()?.options.get("version")?.to_string()))
                .filter(|version| !version.is_empty()),
            unpromised,
            survives: survives.map(str::to_owned).collect(),
            did_not_form: unpromised.is_some() && verdict.coverage.values().all(|all| all.ok == 0),
            workarounds: if system.deploy {
                system.workarounds()
            } else {
                Vec::new()
            },
        })
        .filter(|exposure| !is_default(exposure))
    }
}

/// `spans` has the first and the last event of each finding, and `crashes` the event of each crash.
fn suspect<'c>(
    crashes: &[(usize, &'c Crash)],
    spans: &[(usize, usize)],
    end_of_load: usize,
) -> Option<&'c Crash> {
    let before = |event: usize| crashes.partition_point(|(at, _)| *at < event);
    let at = match spans.iter().map(|(_, last)| *last).min() {
        Some(seen) if seen < end_of_load => before(seen).checked_sub(1)?,
        // The final reads come after all crashes. The newest write that is gone tells the most.
        Some(_) => {
            before(spans.iter().map(|(first, _)| *first).max()?).min(crashes.len().checked_sub(1)?)
        }
        None => crashes.len().checked_sub(1)?,
    };
    // An episode may crash its victim once more, at no point, to make it serve.
    let (crash, earlier) = (crashes[at].1, crashes[at.saturating_sub(1)].1);
    let is_sequel = crash.at.is_none()
        && earlier.at.is_some()
        && (&earlier.node, earlier.during) == (&crash.node, crash.during);
    Some(if is_sequel { earlier } else { crash })
}

/// One crash at each point that was hit within every finding, and after the newest lost write.
fn not_ruled_out(
    crashes: &[(usize, &Crash)],
    spans: &[(usize, usize)],
    newest: Option<usize>,
) -> Vec<Crash> {
    let Some(newest) = newest.filter(|_| !spans.is_empty()) else {
        return Vec::new();
    };
    let mut all = Vec::<Crash>::new();
    for (_, crash) in crashes
        .iter()
        .filter(|(at, crash)| *at > newest && crash.at.is_some())
    {
        let is_within = |(first, last): &(usize, usize)| {
            crashes
                .iter()
                .any(|(at, other)| (first..last).contains(&at) && other.point() == crash.point())
        };
        if all.iter().all(|other| other.point() != crash.point()) && spans.iter().all(is_within) {
            all.push((*crash).clone());
        }
    }
    all
}

impl RunVerdict {
    pub(crate) fn exposure(&self) -> Exposure {
        self.section().unwrap_or_default()
    }
}

/// What the crashes of several runs covered together.
pub(crate) fn coverage(runs: &[RunVerdict]) -> Option<Coverage> {
    runs.iter()
        .filter_map(|run| run.exposure().coverage)
        .reduce(|mut all, one| {
            all.add(one);
            all
        })
}

/// How far a pass can be trusted.
pub(crate) fn of_a_pass(all: &Coverage) -> String {
    let (hit, points) = (all.hit.len(), all.points.len());
    let more = if all.lacked_time && hit < points {
        "; a longer --time would hit more"
    } else if hit == points {
        "; another seed may show more"
    } else {
        ""
    };
    let files = match all.replaces_files {
        Some(false) => " No file was ever replaced, so no compaction or snapshot was tested.",
        _ => "",
    };
    let cuts = all
        .elections
        .map(|cuts| {
            format!(
                " It had {}.",
                super::words::many(cuts, "interrupted election")
            )
        })
        .unwrap_or_default();
    match points {
        0 if !cuts.is_empty() => cuts.trim().to_owned(),
        0 => NOT_TESTED.to_owned(),
        _ => format!("{hit} of {points} crash points were hit{more}.{cuts}{files}"),
    }
}

pub(crate) const NOT_TESTED: &str =
    "Crash points were not tested: no server was seen to change a file.";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nemesis::rounds::{Fault, Moment};

    #[test]
    fn a_late_read_rules_out_no_crash_since_the_newest_lost_write() {
        let all = [(10, "a"), (20, "b"), (30, "a"), (40, "c")].map(|(id, file)| {
            serde_json::from_value::<Crash>(serde_json::json!({
                "fault-id": id, "node": "n1", "was-leader": false, "by": "kill", "during": "load",
                "at": {"side": "after", "point": {"call": "truncate", "file": file}},
            }))
            .unwrap()
        });
        let crashes = Vec::from_iter(all.iter().map(|crash| (crash.fault_id, crash)));
        for (span, left) in [
            ((15, 25), &[20][..]),
            ((15, 35), &[20, 30]),
            ((1, 99), &[20, 30, 40]),
        ] {
            assert_eq!(
                Vec::from_iter(
                    not_ruled_out(&crashes, &[span], Some(19))
                        .iter()
                        .map(|crash| crash.fault_id)
                ),
                left
            );
        }
    }

    #[test]
    fn the_suspect_is_the_last_crash_before_a_read_or_the_first_after_a_lost_write() {
        let crash = |fault_id| Crash {
            fault_id,
            node: "n1".into(),
            was_leader: false,
            broke_start: false,
            by: Fault::Kill,
            during: Moment::Steady,
            at: None,
        };
        let all = [10, 20, 30].map(crash);
        let crashes = Vec::from_iter(all.iter().map(|crash| (crash.fault_id, crash)));
        for (spans, blamed) in [
            (&[(1, 25), (2, 99)][..], Some(20)),
            (&[(15, 99)], Some(20)),
            (&[(1, 5)], None),
            (&[], Some(30)),
        ] {
            assert_eq!(
                suspect(&crashes, spans, 50).map(|crash| crash.fault_id),
                blamed,
                "{spans:?}"
            );
        }
    }
}
