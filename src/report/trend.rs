//! How the verdicts and figures of each trial changed over its runs.

use std::collections::BTreeMap;
use std::path::Path;

use super::campaign::read_runs;
use super::metric::Metric;
use super::table::thousands;
use super::verdict::{RunVerdict, Status};
use super::words::{in_ms, many, permille};

/// A figure that is followed: its title, its metric, and how it is written.
type Followed = (&'static str, Metric, fn(i64) -> String);

const FOLLOWED: [Followed; 6] = [
    ("lost writes", Metric::Lost, thousands),
    ("stale reads", Metric::StaleReads, thousands),
    ("write p50, ms", Metric::WriteP50Us, in_ms),
    ("write p99, ms", Metric::WriteP99Us, in_ms),
    ("read p99, ms", Metric::ReadP99Us, in_ms),
    ("writable", Metric::WritablePermille, permille),
];

/// The runs of each trial, oldest first.
pub(crate) type Trends = BTreeMap<String, Vec<RunVerdict>>;

/// Reads the verdicts in these directories, oldest first. Directories without a readable verdict
/// are left out.
///
/// **Cost**: linear in the bytes of the verdicts.
pub(crate) fn trends<'p>(directories: impl Iterator<Item = &'p Path>) -> Trends {
    let mut trends = Trends::new();
    for directory in directories {
        let runs = read_runs(directory).unwrap_or_default();
        for mut run in runs.into_iter().filter(|run| !run.name.is_empty()) {
            run.findings = Vec::new();
            trends.entry(run.name.clone()).or_default().push(run);
        }
    }
    trends
}

/// The head of [`rows`].
pub(crate) const HEAD: [&str; 6] = ["plan", "figure", "oldest first", "least", "most", "last"];

/// A row for the verdicts of each trial, and one for each of its figures, of the last `limit` runs.
pub(crate) fn rows(trends: &Trends, limit: usize) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    for (name, runs) in trends {
        let runs = &runs[runs.len().saturating_sub(limit)..];
        let last = runs.last().map_or(Status::Unknown, |run| run.status);
        let (runs_in_words, dash) = (many(runs.len(), "run"), "–".to_owned());
        rows.push(vec![
            name.clone(),
            runs_in_words,
            runs.iter().map(|run| sign(run.status)).collect(),
            dash.clone(),
            dash,
            last.name().replace('-', " "),
        ]);
        for (title, metric, written) in FOLLOWED {
            let values: Vec<_> = runs.iter().map(|run| run.metric(metric)).collect();
            let known = || values.iter().copied().flatten();
            if let (Some(least), Some(most), Some(last)) =
                (known().min(), known().max(), known().last())
            {
                let bars = bars(&values, most);
                let [least, most, last] = [least, most, last].map(written);
                rows.push(vec![
                    String::new(),
                    title.to_owned(),
                    bars,
                    least,
                    most,
                    last,
                ]);
            }
        }
    }
    rows
}

fn sign(status: Status) -> char {
    match status {
        Status::Held => '✓',
        Status::Violated => '✗',
        Status::Undecided => '?',
        Status::NotValid | Status::NothingToCheck | Status::Unknown => '!',
    }
}

const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/// A bar a run, from zero to the most; a dot where nothing was measured.
fn bars(values: &[Option<i64>], most: i64) -> String {
    let bar = |value: &Option<i64>| match value {
        None => '·',
        Some(value) => {
            let highest = BARS.len() - 1;
            let part = i128::from(*value) * highest as i128 / i128::from(most.max(1));
            BARS[usize::try_from(part).unwrap_or(0).min(highest)]
        }
    };
    values.iter().map(bar).collect()
}

/// Bars as digits from 1 to 8, for where only ASCII may be printed.
pub(crate) fn in_digits(text: &str) -> String {
    let digit = |c: char| match BARS.iter().position(|bar| *bar == c) {
        Some(height) => char::from_digit(u32::try_from(height).unwrap_or(0) + 1, 10),
        None if c == '·' => Some('.'),
        None => Some(c),
    };
    text.chars().filter_map(digit).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::store::VERDICT;

    fn run(name: &str, status: &str, lost: Option<i64>, p99: i64) -> Value {
        json!({
            "schema": "schism.verdict/1",
            "name": name,
            "status": status,
            "figures": {
                "loss": lost.map_or(json!({}), |lost| json!({ "lost": lost })),
                "availability": { "write_p99_us": p99 },
            },
        })
    }

    #[test]
    fn runs_of_a_trial_are_a_row() {
        let place = std::env::temp_dir().join(format!("schism-trend-{}", std::process::id()));
        let write = |id: &str, verdict: &Value| {
            let directory = place.join(id);
            std::fs::create_dir_all(&directory).expect("a directory can be made");
            let text = serde_json::to_vec(verdict).expect("it has a form in JSON");
            std::fs::write(directory.join(VERDICT), text).expect("it is written");
            directory
        };
        let runs = [
            run("a", "violated", Some(70), 20_000),
            run("b", "held", None, 7),
        ];
        let campaign = json!({ "schema": "schism.campaign/1", "runs": runs });
        let directories = [
            write("1", &run("a", "held", Some(0), 10_000)),
            write("2", &campaign),
            write("3", &run("a", "undecided", None, 1_500_000)),
            write("4", &json!({ "nothing": true })),
            place.join("nowhere"),
        ];
        let trends = trends(directories.iter().map(std::path::PathBuf::as_path));
        std::fs::remove_dir_all(&place).expect("it was made");
        let rows = rows(&trends, 10);
        let row = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
        let expected: Vec<Vec<String>> = vec![
            row(&["a", "3 runs", "✓✗?", "–", "–", "undecided"]),
            row(&["", "lost writes", "▁█·", "0", "70", "70"]),
            row(&["", "write p99, ms", "▁▁█", "10.0", "1,500", "1,500"]),
            row(&["b", "1 run", "✓", "–", "–", "held"]),
            row(&["", "write p99, ms", "█", "0.0", "0.0", "0.0"]),
        ];
        assert_eq!(rows, expected);
        assert_eq!(
            super::rows(&trends, 1)[0][2],
            "?",
            "the last ones are shown"
        );
        assert_eq!(in_digits("▁█·"), "18.");
    }
}
