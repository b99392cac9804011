//! Modes and faults as one coloured table, and the price of each mode as a picture.

use std::collections::BTreeMap;

use super::markup::{Long, Markup};
use crate::report::distinct;
use crate::report::words::{many, micros, spaced};

/// How bad a result is, which gives a cell its colour.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Colour {
    /// Every claim held.
    #[default]
    Held,
    /// Something is undecided, or the run is not valid.
    Open,
    /// A claim is refuted, but no write was lost.
    Refuted,
    /// Acknowledged writes were lost.
    Lost,
}

/// The result of a mode under a fault.
#[derive(Clone, Debug, Default)]
pub(crate) struct Square {
    pub(crate) mode: String,
    pub(crate) fault: String,
    pub(crate) colour: Colour,
    /// What was lost, stale or refuted, a line each; see [`results`].
    pub(crate) results: Vec<String>,
    /// What it cost.
    pub(crate) cost: String,
    /// A relative path to the run.
    pub(crate) link: Option<String>,
    pub(crate) lost: i64,
    /// Whether `no-lost-writes` was checked, and held.
    pub(crate) is_safe: bool,
    pub(crate) acknowledged: i64,
    pub(crate) write_p50_us: Option<i64>,
}

/// What a cell says of the claims that are refuted there, with the number of writes that were lost
/// and of reads that were stale.
pub(crate) fn results<'c>(
    refuted: impl IntoIterator<Item = &'c str>,
    lost: i64,
    stale: i64,
) -> Vec<String> {
    let refuted: Vec<&str> = refuted.into_iter().collect();
    let line = |claim: &&str| match *claim {
        "no-lost-writes" if lost > 0 => Some(format!("{} lost", many(lost, "write"))),
        "no-stale-reads" if stale > 0 => Some(format!("{} stale", many(stale, "read"))),
        // The others say more.
        "linearizable" => (refuted.len() == 1).then(|| "not linearizable".into()),
        "convergence" => Some("nodes differ".into()),
        "log" | "queue" => Some("messages not as acknowledged".into()),
        other => Some(format!("violated: {}", spaced(other))),
    };
    refuted.iter().filter_map(line).collect()
}

/// What the modes kept and lost. Where none lost a write, other violations come first.
pub(crate) fn headline(squares: &[Square]) -> String {
    let violated = squares
        .iter()
        .filter(|square| square.colour == Colour::Refuted)
        .count();
    match violated > 0 && squares.iter().all(|square| square.lost == 0) {
        true => format!(
            "Claims were violated in {violated} of {}. {}",
            many(squares.len(), "result"),
            losses(squares)
        ),
        false => losses(squares),
    }
}

fn losses(squares: &[Square]) -> String {
    // The modes in which some run lost writes, and those in which all are known to have lost none.
    let (modes, _) = axes(squares);
    let (mut lossy, mut safe) = (modes.clone(), modes.clone());
    lossy.retain(|mode| squares.iter().any(|one| one.mode == *mode && one.lost > 0));
    safe.retain(|mode| squares.iter().all(|one| one.mode != *mode || one.is_safe));
    let named = |names: &[&str]| match names.len() {
        0..=6 => names.join(", "),
        count => format!("{count} of {} modes", modes.len()),
    };
    match (lossy.len(), safe.len()) {
        (0, 0) => "These runs do not show whether acknowledged writes can be lost.".into(),
        (0, all) if all == modes.len() => "No acknowledged write was lost.".into(),
        (0, _) => format!(
            "No acknowledged write was lost with {}; the others have no verdict on that.",
            named(&safe)
        ),
        (1, _) if modes.len() == 1 => "Acknowledged writes were lost.".into(),
        (all, _) if all == modes.len() => "Every mode lost acknowledged writes.".into(),
        (_, 0) => format!("Acknowledged writes were lost with {}.", named(&lossy)),
        _ => format!(
            "Acknowledged writes were lost with {}, and none with {}.",
            named(&lossy),
            named(&safe)
        ),
    }
}

/// The modes and the faults, without a fault first.
fn axes(squares: &[Square]) -> (Vec<&str>, Vec<&str>) {
    let modes = distinct(squares.iter().map(|square| square.mode.as_str()));
    let mut faults = distinct(squares.iter().map(|square| square.fault.as_str()));
    faults.sort_by_key(|fault| *fault != "no fault");
    (modes, faults)
}

/// The table as a picture for other documents. Of several runs in a cell the worst is shown.
pub(crate) fn picture(squares: &[Square]) -> String {
    const MODE: f64 = 180.0;
    const WIDE: f64 = 245.0;
    const HIGH: f64 = 42.0;
    let (modes, faults) = axes(squares);
    let place = |column: usize, row: usize| (MODE + column as f64 * WIDE, row as f64 * HIGH);
    let (width, height) = place(faults.len(), modes.len() + 1);
    let mut page = Markup::with(
        r##"<svg xmlns="http://www.w3.org/2000/svg" width="{}" height="{}" font-family="sans-serif"
        font-size="12"><rect width="100%" height="100%" fill="#fff"/>"##,
        &[&width, &height],
    );
    let text = |page: &mut Markup, (x, y): (f64, f64), text: &str| {
        page.add(r#"<text x="{}" y="{}">{}</text>"#, &[&(x + 8.0), &y, &text]);
    };
    for (column, fault) in faults.iter().enumerate() {
        text(&mut page, (place(column, 0).0, 26.0), fault);
    }
    for (row, mode) in modes.iter().enumerate() {
        text(&mut page, (0.0, place(0, row + 1).1 + 25.0), mode);
        for (column, fault) in faults.iter().enumerate() {
            let here = squares.iter();
            let here = here.filter(|square| square.mode == *mode && square.fault == *fault);
            let Some(worst) = here.max_by_key(|square| square.colour) else {
                continue;
            };
            let (x, y) = place(column, row + 1);
            let colour = match worst.colour {
                Colour::Held => "#dff0e4",
                Colour::Open | Colour::Refuted => "#fbeecb",
                Colour::Lost => "#f9d9cf",
            };
            page.add(
                r#"<rect x="{}" y="{}" width="{}" height="{}" fill="{}"/>"#,
                &[&x, &y, &(WIDE - 2.0), &(HIGH - 2.0), &colour],
            );
            text(&mut page, (x, y + 17.0), &worst.results.join(", "));
            text(&mut page, (x, y + 33.0), &worst.cost);
        }
    }
    page.add("</svg>\n", &[]);
    page.into_string()
}

/// How many runs a cell shows.
const SHOWN: usize = 5;

/// The table of the page.
pub(crate) fn table(squares: &[Square]) -> Markup {
    let (modes, faults) = axes(squares);
    let mut page = Markup::of(
        r#"<div class="tw" tabindex="0" role="region" aria-label="Modes and faults"><table
        class="grid"><thead><tr><td></td>"#,
    );
    for fault in &faults {
        page.add(r#"<th scope="col">{}</th>"#, &[fault]);
    }
    page.add("</tr></thead><tbody>", &[]);
    for mode in &modes {
        page.add(r#"<tr><th scope="row">{}</th>"#, &[mode]);
        for fault in &faults {
            let here = squares.iter();
            let here = here.filter(|square| square.mode == *mode && square.fault == *fault);
            let mut here: Vec<&Square> = here.collect();
            here.sort_by_key(|square| std::cmp::Reverse(square.colour));
            let colour = here.first().map(|square| square.colour);
            page.add(
                r#"<td class="{}">"#,
                &[&colour.map_or("none", Colour::into)],
            );
            for square in here.iter().take(SHOWN) {
                for result in &square.results {
                    match &square.link {
                        Some(link) => {
                            page.add(r#"<a href="{}">{}</a>"#, &[&Long(link, 2000), result]);
                        }
                        None => page.add("<b>{}</b>", &[result]),
                    }
                }
                // A line ends behind a comma only.
                let cost = square.cost.replace(' ', "\u{a0}").replace(",\u{a0}", ", ");
                page.add("<small>{}</small>", &[&cost]);
            }
            if here.len() > SHOWN {
                let refuted = here
                    .iter()
                    .filter(|square| square.colour >= Colour::Refuted);
                page.add(
                    "<small>These are the worst of {} runs; {} of all refute a claim.</small>",
                    &[&here.len(), &refuted.count()],
                );
            }
            page.add("</td>", &[]);
        }
        page.add("</tr>", &[]);
    }
    page.add("</tbody></table></div>\n", &[]);
    page
}

/// The trade-off of replication: for each mode the latency of its writes without faults, and the
/// largest share of acknowledged writes that a fault took.
pub(crate) fn trade_off(squares: &[Square]) -> Markup {
    let mut modes: BTreeMap<&str, (i64, f64)> = BTreeMap::new();
    for square in squares
        .iter()
        .filter(|square| square.is_safe || square.lost > 0)
    {
        let Some(latency) = square.write_p50_us.filter(|us| *us > 0) else {
            continue;
        };
        let lost = square.lost as f64 / square.acknowledged.max(1) as f64;
        let mode = modes.entry(&square.mode).or_insert((latency, 0.0));
        mode.0 = mode.0.min(latency);
        mode.1 = mode.1.max(lost);
    }
    let mut page = Markup::default();
    if modes.len() < 2 {
        return page;
    }
    const LEFT: f64 = 60.0;
    const WIDE: f64 = 700.0;
    const HIGH: f64 = 260.0;
    let log = |us: i64| (us as f64).log10();
    let latencies = modes.values().map(|mode| mode.0);
    let (least, most) = (latencies.clone().min(), latencies.max());
    let (from, to) = (log(least.unwrap_or(1)) - 0.1, log(most.unwrap_or(1)) + 0.1);
    let worst = modes.values().map(|mode| mode.1).fold(0.01, f64::max);
    let steps = [0.002, 0.005, 0.01, 0.02, 0.05, 0.1];
    let step = steps
        .into_iter()
        .find(|step| worst <= step * 5.0)
        .unwrap_or(0.2);
    let top = step * 5.0;
    let x = |us: i64| LEFT + (log(us) - from) / (to - from) * WIDE;
    let y = |lost: f64| 20.0 + (1.0 - lost / top) * HIGH;
    page.add(
        r#"<section><h2>What a mode costs, and what it loses</h2><div class="fig" tabindex="0"
        role="region" aria-label="Loss against latency"><svg class="chart" role="img" width="900"
        height="330" viewBox="0 0 900 330"
        aria-label="Loss against write latency, a dot for each mode">"#,
        &[],
    );
    for tick in (0..=5).map(f64::from) {
        let percent = format!("{} %", (tick * step * 1000.0).round() / 10.0);
        let height = y(tick * step);
        // Two digits are enough for a label.
        let exact = 10_f64.powf(from + (to - from) * (tick + 0.5) / 6.0);
        let unit = 10_f64.powf(exact.log10().floor() - 1.0);
        #[expect(clippy::cast_possible_truncation, reason = "it is a rounded latency")]
        let latency = ((exact / unit).round() * unit) as i64;
        page.add(
            r#"<path class="lane" d="M60 {}H800"/><text class="t3" text-anchor="end" x="52"
            y="{}">{}</text><path class="axis" d="M{} 280v5"/><text class="t3" text-anchor="middle"
            x="{}" y="300">{}</text>"#,
            &[
                &height,
                &(height + 4.0),
                &percent,
                &x(latency),
                &x(latency),
                &micros(latency),
            ],
        );
    }
    page.add(r#"<path class="axis" d="M60 20V280H800"/>"#, &[]);
    // Names stand to the right of their dots, and above those of dots further to the right. So no
    // line from a dot to its name crosses another name.
    let mut dots = Vec::from_iter(modes);
    dots.sort_by_key(|(_, (latency, _))| std::cmp::Reverse(*latency));
    let mut taken: Vec<(f64, f64)> = Vec::new();
    for (mode, (latency, lost)) in dots {
        let (at, height) = (x(latency), y(lost));
        let end = at + 20.0 + 7.3 * mode.len() as f64;
        let mut line = height - 8.0;
        while taken
            .iter()
            .any(|(x, y)| *x < end && (y - line).abs() < 13.0)
        {
            line -= 13.0;
        }
        taken.push((at, line));
        let class = if lost > 0.0 { "s-bad" } else { "s-ok" };
        page.add(
            r#"<path class="axis" d="M{} {}V{}h5"/><circle class="{}" cx="{}" cy="{}" r="5"/><text
            class="t2" x="{}" y="{}">{}</text>"#,
            &[
                &at,
                &height,
                &(line - 4.0),
                &class,
                &at,
                &height,
                &(at + 8.0),
                &line,
                &mode,
            ],
        );
    }
    page.add(
        r#"<text class="t2" x="60" y="320">median latency of a write, on a logarithmic scale</text></svg></div><p
        class="note">Vertical axis: the largest share of acknowledged writes that was lost under a
        fault.</p></section>"#,
        &[],
    );
    page
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cell_names_figures_and_what_they_do_not_say() {
        let all = ["linearizable", "no-lost-writes", "no-stale-reads"];
        assert_eq!(results(all, 1, 2000), ["1 write lost", "2,000 reads stale"]);
        assert_eq!(results(["linearizable"], 0, 5), ["not linearizable"]);
        let others = ["linearizable", "read-your-writes"];
        assert_eq!(results(others, 0, 0), ["violated: read your writes"]);
    }

    #[test]
    fn a_cell_shows_the_worst_of_many_runs() {
        let square = |seed: usize| Square {
            colour: if seed % 50 == 7 {
                Colour::Lost
            } else {
                Colour::Held
            },
            results: vec![format!("seed {seed}")],
            ..Square::default()
        };
        let table = table(&(0..100).map(square).collect::<Vec<_>>()).into_string();
        assert_eq!(table.matches("<b>seed ").count(), SHOWN);
        assert!(table.contains("<b>seed 7</b>") && table.contains("<b>seed 57</b>"));
        assert!(table.contains("the worst of 100 runs; 2 of all refute a claim"));
    }

    #[test]
    fn the_headline_names_the_modes_that_lost_writes() {
        let square = |mode: &str, lost| Square {
            mode: mode.into(),
            lost,
            is_safe: lost == 0,
            ..Square::default()
        };
        let said = |squares: &[Square]| headline(squares);
        let violated = Square {
            colour: Colour::Refuted,
            ..Square::default()
        };
        assert!(said(&[violated]).starts_with("Claims were violated in 1 of 1 result. "));
        let [lossy, safe] = [square("async", 3), square("sync", 0)];
        assert_eq!(
            said(&[square("async", 0), lossy.clone(), safe.clone()]),
            "Acknowledged writes were lost with async, and none with sync."
        );
        let unchecked = Square {
            is_safe: false,
            ..safe.clone()
        };
        assert!(said(&[unchecked, safe.clone()]).starts_with("These runs do not show"));
        assert!(said(&[]).starts_with("These runs do not show"));
        assert_eq!(said(&[safe]), "No acknowledged write was lost.");
        assert_eq!(said(&[lossy]), "Acknowledged writes were lost.");
    }
}
