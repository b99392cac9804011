//! A campaign in a terminal: a table with a row for each run.

use std::collections::HashMap;

use checkers::Verdict;

use super::fold;
use crate::report::describe;
use crate::report::escape::one_line;
use crate::report::losses::Losses;
use crate::report::metric::Metric;
use crate::report::sides::Sides;
use crate::report::table::{Charset, plain, render_within, thousands};
use crate::report::verdict::RunVerdict;
use crate::report::words::{in_ms, many};
use crate::trial::claim::{Claim, Expected};

type Column = fn(&RunVerdict) -> String;

/// The columns of a campaign's table, after the name of the run. What no run has is left out.
const CAMPAIGN: [(&str, Column); 6] = [
    ("linear-\nizable", |verdict| {
        cell(verdict, Claim::LINEARIZABLE, "")
    }),
    ("acked writes\nlost", |verdict| {
        cell(verdict, Claim::NO_LOST_WRITES, &lost(verdict))
    }),
    ("stale reads,\nworst at least", |verdict| {
        cell(verdict, Claim::NO_STALE_READS, &stale(verdict))
    }),
    ("other\nclaims", other_claims),
    ("write\np99 ms", |verdict| {
        latency(verdict, Metric::WriteP99Us)
    }),
    ("writ-\nable", writable),
];

/// The columns of a comparison of modes. The latencies are medians.
pub(in crate::report) const MODES: [(&str, Column); 6] = [
    ("lost\nwrites", |verdict| match Losses::of(verdict) {
        Some(losses) => format!("✗ {}", thousands(losses.lost)),
        None if verdict.claim(Claim::NO_LOST_WRITES).is_some() => {
            cell(verdict, Claim::NO_LOST_WRITES, "0")
        }
        None => {
            counted(verdict, |all| all.lost_increments).unwrap_or_else(|| other_claims(verdict))
        }
    }),
    ("lost in\nconflicts", |verdict| {
        counted(verdict, |all| all.dropped).unwrap_or_else(|| NOTHING.into())
    }),
    ("stale\nreads", |verdict| {
        cell(
            verdict,
            Claim::NO_STALE_READS,
            &thousands(verdict.total(Metric::StaleReads)),
        )
    }),
    ("read\nms", |verdict| latency(verdict, Metric::ReadP50Us)),
    ("write\nms", |verdict| latency(verdict, Metric::WriteP50Us)),
    ("writable,\nmajority/\nminority", writable_sides),
];

fn counted(verdict: &RunVerdict, figure: fn(Sides) -> Option<u32>) -> Option<String> {
    let count = figure(verdict.section()?)?;
    let sign = if count == 0 { "✓" } else { "✗" };
    Some(format!("{sign} {}", thousands(count.into())))
}

/// Returns the title of a comparison of modes, or none if these runs are no such comparison.
pub(in crate::report) fn comparison_title(verdicts: &[RunVerdict]) -> Option<String> {
    let (run, sides) = (verdicts.iter()).find_map(|run| Some((run, run.section::<Sides>()?)))?;
    let mut title = match run.environment.mode {
        Some(_) => format!("The modes of {}", one_line(&describe::system(run))),
        None => "The modes of the reference nodes".to_owned(),
    };
    title.extend(sides.lost_increments.map(|_| ", on counters"));
    title.extend(match sides.round_trips[..] {
        [] => None,
        [least, .., most] if least < most => Some(format!(
            ", in regions with round trips of {least} to {most} ms"
        )),
        [ms, ..] => Some(format!(", in regions with a round trip of {ms} ms")),
    });
    Some(title)
}

/// Returns the share of its writes that each side of a partition acknowledged. Without a partition, that is the share of the time.
fn writable_sides(verdict: &RunVerdict) -> String {
    let Some(sides) = verdict.section::<Sides>().and_then(|all| all.writes) else {
        return writable(verdict);
    };
    let [majority, minority] = sides.map(|(acknowledged, sent)| {
        let share = (acknowledged * 100).checked_div(sent);
        share.map_or_else(|| NOTHING.into(), |share| share.to_string())
    });
    format!("{majority}/{minority} %")
}

/// The table of a campaign, a row for each run, below the name of its mode or trial. Under it, what
/// is not as expected, and why runs are not valid or partial.
pub(crate) fn campaign(verdicts: &[RunVerdict], width: usize, charset: Charset) -> String {
    let has = |column: &Column| verdicts.iter().any(|verdict| column(verdict) != NOTHING);
    let compared = comparison_title(verdicts);
    let columns = compared
        .as_ref()
        .map_or(&CAMPAIGN[..], |_| &MODES[..])
        .iter()
        .filter(|(_, column)| has(column));
    let (mut head, columns): (Vec<&str>, Vec<Column>) = columns.copied().unzip();
    head.insert(0, "");
    let mut rows: Vec<Vec<String>> = Vec::new();
    let mut group = String::new();
    let mut runs_of: HashMap<&str, usize> = HashMap::new();
    for verdict in verdicts {
        *runs_of.entry(&verdict.name).or_default() += 1;
    }
    for verdict in verdicts {
        let (mode, name) = names(verdict, runs_of[&*verdict.name] > 1);
        if mode != group {
            let blank = columns.iter().map(|_| String::new());
            rows.push(std::iter::once(mode.clone()).chain(blank).collect());
            group = mode;
        }
        let name = if group.is_empty() {
            name
        } else {
            format!("  {name}")
        };
        let cells = columns.iter().map(|column| column(verdict));
        rows.push(std::iter::once(name).chain(cells).collect());
    }
    let mut table = render_within(&head, &rows, width, charset);
    // Rather than break a name inside a word, leave out the figures of performance.
    for figure in CAMPAIGN[4..]
        .iter()
        .map(|(name, _)| name)
        .filter(|_| compared.is_none())
    {
        let mut words = rows.iter().flat_map(|row| row[0].split_whitespace());
        let is_whole = words.all(|word| table.contains(&plain(word, charset)));
        if let Some(at) = head
            .iter()
            .position(|name| name == figure)
            .filter(|_| !is_whole)
        {
            head.remove(at);
            rows.iter_mut().for_each(|row| drop(row.remove(at)));
            table = render_within(&head, &rows, width, charset);
        }
    }
    let notes = String::from_iter(verdicts.iter().map(notes));
    let title = compared.map(|title| fold(&format!("{title}\n"), width));
    let text = format!(
        "{}{table}\n{}",
        title.unwrap_or_default(),
        fold(&notes, width)
    );
    plain(text.strip_suffix('\n').unwrap_or(&text), charset)
}

/// What is not as expected in a run, and why it is not valid or partial.
fn notes(verdict: &RunVerdict) -> String {
    let why = verdict.why.as_deref();
    let why = why.or(verdict.claims.is_empty().then_some("nothing succeeded"));
    let notes = match verdict.word().passes() {
        true => observed(verdict).map(|claims| ("! ", claims)),
        false => unmet(verdict).map(|claims| ("✗ ", claims)),
    };
    let decision = verdict.decision();
    let earlier = (decision.failing()).filter(|test| test.name.starts_with("attempt "));
    let notes = notes
        .into_iter()
        .chain(earlier.map(|test| ("✗ ", test.why.clone())));
    let notes = notes.chain(why.map(|why| ("", why.to_owned())));
    String::from_iter(notes.map(|(sign, note)| {
        let line = format!("{}, seed {}: {note}", verdict.name, verdict.seed);
        format!("  {sign}{}\n", one_line(&line))
    }))
}

/// The text under the table of a campaign: how many runs came out as expected, the exit code, and
/// why runs are missing.
pub(crate) fn campaign_end(
    verdicts: &[RunVerdict],
    missing: Option<&str>,
    exit_code: u8,
) -> String {
    let all = verdicts.len();
    let expected = verdicts.iter().filter(|run| run.as_expected()).count();
    let but = match all - expected {
        0 => String::new(),
        unexpected => format!(", {unexpected} not"),
    };
    let missing = missing.map(|why| format!("  NOT VALID: runs are missing: {}\n", one_line(why)));
    let missing = missing.unwrap_or_default();
    format!(
        "  {}, {expected} as expected{but}   exit {exit_code}\n{missing}",
        many(all, "run")
    )
}

/// A cell without a figure.
const NOTHING: &str = "–";

/// The heading under which a run stands, and its name there; with its seed, if its trial has several
/// runs.
fn names(verdict: &RunVerdict, several: bool) -> (String, String) {
    let seed = format!("seed {}", verdict.seed);
    let (mode, name) = match &verdict.label {
        Some(label) if several => (label.mode.as_str(), format!("{}, {seed}", label.fault)),
        Some(label) => (label.mode.as_str(), label.fault.clone()),
        None if several => (verdict.name.as_str(), seed),
        None => ("", verdict.name.clone()),
    };
    (one_line(mode), one_line(&name))
}

fn lost(verdict: &RunVerdict) -> String {
    let (lost, all) = (
        verdict.total(Metric::Lost),
        verdict.total(Metric::Acknowledged),
    );
    match lost * 100 / all.max(1) {
        _ if lost == 0 => "0".into(),
        0 => format!("{} (< 1 %)", thousands(lost)),
        share => format!("{} ({share} %)", thousands(lost)),
    }
}

/// The verdict on a claim as a sign, and a figure.
fn cell(verdict: &RunVerdict, claim: Claim, figure: &str) -> String {
    let sign = match verdict.verdict_on(claim) {
        None => return NOTHING.into(),
        Some(Verdict::Held) => "✓",
        Some(Verdict::Violated) => "✗",
        Some(Verdict::Undecided) => return "?".into(),
    };
    format!("{sign} {figure}").trim_end().to_owned()
}

fn stale(verdict: &RunVerdict) -> String {
    match verdict.total(Metric::StaleReads) {
        0 => "0".into(),
        stale => format!(
            "{}, {} ms",
            thousands(stale),
            in_ms(verdict.total(Metric::BehindMaxUs))
        ),
    }
}

/// The claims that have no column of their own.
fn other_claims(verdict: &RunVerdict) -> String {
    let own = [
        Claim::LINEARIZABLE,
        Claim::NO_LOST_WRITES,
        Claim::NO_STALE_READS,
    ];
    let own = own.map(|claim| claim.to_string());
    let others = verdict
        .claims
        .iter()
        .filter(|claim| !own.contains(&claim.claim))
        .filter(|claim| {
            claim.verdict == Verdict::Violated || !Claim::is_of_every_run(&claim.claim)
        });
    let Some(worst) = others.clone().map(|claim| claim.verdict).max() else {
        return NOTHING.into();
    };
    let of_worst = others.filter(|claim| claim.verdict == worst);
    let names: Vec<&str> = of_worst.map(|claim| claim.claim.as_str()).collect();
    match worst {
        Verdict::Held => "✓".into(),
        Verdict::Undecided => format!("? {}", one_line(&few(&names))),
        Verdict::Violated => format!("✗ {}", one_line(&few(&names))),
    }
}

fn few(names: &[&str]) -> String {
    match names {
        [first, rest @ ..] if rest.len() > 1 => format!("{first} and {} more", rest.len()),
        _ => names.join(", "),
    }
}

fn latency(verdict: &RunVerdict, metric: Metric) -> String {
    verdict.metric(metric).map_or_else(|| NOTHING.into(), in_ms)
}

fn writable(verdict: &RunVerdict) -> String {
    let share = verdict.metric(Metric::WritablePermille);
    share.map_or_else(|| NOTHING.into(), |share| format!("{} %", share / 10))
}

/// The claims that a run violates although it passes, as under an undeclared fault.
fn observed(verdict: &RunVerdict) -> Option<String> {
    let violated = verdict.violated().filter(|claim| !claim.as_expected);
    let names = Vec::from_iter(violated.map(|claim| claim.claim.as_str()));
    (!names.is_empty()).then(|| format!("observed, which fails nothing: {}", names.join(", ")))
}

/// The claims that are not as the trial expects.
fn unmet(verdict: &RunVerdict) -> Option<String> {
    let unmet = verdict.claims.iter().filter(|claim| !claim.as_expected);
    let unmet = unmet.map(|claim| {
        let wanted = match claim.expected {
            Some(Expected::Held) => "hold",
            Some(Expected::Violated) => "be violated",
            Some(Expected::Any) | None => "be checked",
        };
        format!("{} should {wanted}", claim.claim)
    });
    let unmet: Vec<String> = unmet.collect();
    (!unmet.is_empty()).then(|| unmet.join(", "))
}
