//! What runs tested, for terminals and pages.

use super::lines::line;
use super::verdict::RunVerdict;
use crate::trial::situation::{Occurrence, Reach, Situation, Situations};

const WORDS: [(Reach, &str); 3] = [
    (Reach::Reached, "reached"),
    (Reach::Missed, "missed"),
    (Reach::NotApplicable, "n/a"),
];

impl RunVerdict {
    pub(crate) fn situations(&self) -> Option<Situations> {
        self.section()
    }
}

/// What the runs of one system tested together; none if there are several systems.
pub(crate) fn of_runs(runs: &[RunVerdict]) -> Option<Situations> {
    let system = |run: &RunVerdict| {
        (
            run.environment.system.clone(),
            run.label.as_ref().map(|label| label.mode.clone()),
        )
    };
    let is_one = runs.iter().all(|run| system(run) == system(&runs[0]));
    let mut all = Situations::of_all(runs.iter().filter_map(RunVerdict::situations));
    let at_points = all
        .list
        .iter_mut()
        .find(|one| one.situation == Situation::CrashPoint && one.status == Reach::Reached);
    if let Some((one, coverage)) = at_points.zip(super::crashes::coverage(runs)) {
        let unhit = Vec::from_iter(
            coverage
                .points
                .difference(&coverage.hit)
                .map(|point| format!("`{point}`")),
        );
        let more = if unhit.len() > 4 { " and more" } else { "" };
        let unhit = (!unhit.is_empty())
            .then(|| format!("not hit: {}{more}", unhit[..unhit.len().min(4)].join(", ")));
        one.detail = Vec::from_iter(
            [coverage.to_string()]
                .into_iter()
                .chain(unhit)
                .chain(coverage.limits.into_iter().take(4)),
        )
        .join("; ");
    }
    Some(all).filter(|all| is_one && !all.list.is_empty())
}

/// Of several runs: the names of the situations, and what the crashes covered. The page has the evidence.
pub(crate) fn lines(all: &Situations, only_missed: bool) -> String {
    let names =
        |status| Vec::from_iter(all.with(status).map(|one| one.situation.to_string())).join(", ");
    let points = all
        .with(Reach::Reached)
        .find(|one| one.situation == Situation::CrashPoint)
        .map(|one| one.detail.clone());
    let lines = [
        ("reached", names(Reach::Reached)),
        ("crashes", points.unwrap_or_default()),
        ("missed", names(Reach::Missed)),
    ];
    lines
        .iter()
        .skip(if only_missed { 2 } else { 0 })
        .filter(|(_, text)| !text.is_empty())
        .map(|(what, text)| line(what, text))
        .collect()
}

/// Of one run: a line for each situation that it reached, and the names of those that it missed unless other trials are for them.
pub(super) fn short_lines(all: &Situations, is_alone: bool) -> String {
    let missed =
        Vec::from_iter(all.with(Reach::Missed).map(|one| one.situation.to_string())).join(", ");
    let missed = (is_alone && !missed.is_empty()).then(|| {
        line(
            "not tested",
            &format!("{missed}; the page has the remedies"),
        )
    });
    let kept = all.leader_kept_ms.filter(|ms| *ms >= 500).map(|ms| {
        let seconds = std::time::Duration::from_millis(ms).as_secs_f64();
        line(
            "no failover",
            &format!(
                "no other node acknowledged a write while the leader was away for {seconds:.1} s"
            ),
        )
    });
    kept.into_iter()
        .chain(
            all.with(Reach::Reached)
                .map(|one| line("reached", &sentence(one))),
        )
        .chain(missed)
        .collect()
}

fn sentence(one: &Occurrence) -> String {
    format!("{}: {}", one.situation, one.detail)
}

/// Each situation with its result, and its evidence or remedy.
pub(crate) fn rows(all: &Situations) -> impl Iterator<Item = [String; 3]> {
    WORDS.iter().flat_map(|(status, word)| {
        all.with(*status).map(|one| {
            [
                one.situation.to_string(),
                (*word).to_owned(),
                one.detail.clone(),
            ]
        })
    })
}
