//! Where everything stands on the screen.

use checkers::history::Nanos;

use super::View;
use crate::report::terminal::fold;

const SECOND: Nanos = 1_000_000_000;

/// How a line looks: the codes that terminals know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Look {
    Plain,
    Bold,
    Dim,
    Reversed,
}

/// Draws all of it, the most important first: as many lines as fit, each no longer than the screen is wide.
pub(super) fn draw(view: &View, width: usize, height: usize) -> Vec<(Look, String)> {
    let mut lines = vec![(Look::Bold, title(view))];
    let part = |lines: &mut Vec<_>, heading: &str, part: Vec<(Look, String)>| {
        lines.push((Look::Plain, String::new()));
        lines.push((Look::Dim, heading.to_owned()));
        lines.extend(part);
    };
    let heading = format!("{:<6} {:<32} {:>7}  last answer", "node", "role", "answers");
    part(&mut lines, &heading, nodes(view));
    part(&mut lines, "faults now", faults(view));
    let (heading, bars) = throughput(view, width);
    part(&mut lines, &heading, vec![(Look::Plain, bars)]);
    part(&mut lines, "found", findings(view, width));
    let room = height.saturating_sub(lines.len() + 4);
    if room > 0 {
        let acts = view.acts.iter().skip(view.acts.len().saturating_sub(room));
        let said = acts.map(|(at, _, words)| format!("{:>7} s  {words}", tenths(*at, SECOND)));
        let said = said.map(|line| (Look::Plain, line)).collect();
        part(&mut lines, "what was done", said);
        lines.resize(height - 1, (Look::Plain, String::new()));
        let keys = "Ctrl-C ends the load and checks what there is; again: ends everything";
        lines.push((Look::Dim, keys.to_owned()));
    }
    lines.truncate(height);
    for (_, line) in &mut lines {
        let shown = line.chars().filter(|c| !c.is_control()).take(width);
        *line = shown.collect();
    }
    lines
}

fn title(view: &View) -> String {
    let seconds = view.now / SECOND;
    let (minutes, seconds) = (seconds / 60, seconds % 60);
    let [ok, fail, info] = view.ended;
    format!(
        "{}   {} {minutes:02}:{seconds:02}   ok {ok}   failed {fail}   unknown {info}",
        view.title, view.phase
    )
}

fn nodes(view: &View) -> Vec<(Look, String)> {
    let line = |(name, node): (&String, &super::view::Node)| {
        let role = match (&node.role, node.silent) {
            (Some(role), false) => role.clone(),
            (Some(role), true) => format!("silent, was {role}"),
            (None, _) => "-".to_owned(),
        };
        let answered = node.last_answer.map_or("never".to_owned(), |at| {
            format!("{} s ago", tenths(view.now.saturating_sub(at), SECOND))
        });
        let look = if node.silent {
            Look::Reversed
        } else {
            Look::Plain
        };
        (
            look,
            format!("{name:<6} {role:<32} {:>7}  {answered}", node.answers),
        )
    };
    view.nodes.iter().map(line).collect()
}

fn faults(view: &View) -> Vec<(Look, String)> {
    if view.broken.is_empty() {
        return vec![(Look::Dim, "nothing is broken on purpose".to_owned())];
    }
    let broken = view.broken.iter().map(|(fault, of, since, _)| {
        let lasts = tenths(view.now.saturating_sub(*since), SECOND);
        (Look::Bold, format!("{fault} {of}, for {lasts} s"))
    });
    broken.collect()
}

/// The last second in words, and a bar for each of the seconds before it.
fn throughput(view: &View, width: usize) -> (String, String) {
    const BARS: [char; 9] = [' ', '▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    let last = view.throughput(width);
    let now = last.last().copied().unwrap_or_default();
    let latency = |reads, percent| {
        let latency = view.latency(reads, percent);
        latency.map_or("-".to_owned(), |latency| tenths(latency, 1_000_000))
    };
    let words = format!(
        "{} answers/s, {} failed or unknown   reads {}/{} ms   others {}/{} ms   (median/99 %)",
        now[0],
        now[1] + now[2],
        latency(true, 50),
        latency(true, 99),
        latency(false, 50),
        latency(false, 99),
    );
    let most = last.iter().map(|ended| ended[0]).max().unwrap_or(0).max(1);
    let bar = |ended: &[u64; 3]| BARS[usize::try_from((ended[0] * 8).div_ceil(most)).unwrap_or(0)];
    (words, last.iter().map(bar).collect())
}

fn findings(view: &View, width: usize) -> Vec<(Look, String)> {
    let Some(finding) = &view.watch.first else {
        let nothing =
            "no contradiction among registers so far; everything else is checked in the end";
        return vec![(Look::Dim, nothing.to_owned())];
    };
    let lines = fold(&finding.what, width);
    let lines = lines.lines().map(|line| (Look::Reversed, line.to_owned()));
    lines.collect()
}

/// So many of a unit, with one digit after the point.
fn tenths(time: Nanos, unit: Nanos) -> String {
    format!("{}.{}", time / unit, time % unit * 10 / unit)
}

#[cfg(test)]
mod tests {
    use super::super::view::tests::history;
    use super::*;

    fn drawn(width: usize, height: usize) -> String {
        let mut view = View::new("async-leader-killed");
        view.phase = "load".to_owned();
        view.take(2_500_000_000, &history());
        let lines = draw(&view, width, height);
        let lines: Vec<String> = lines.into_iter().map(|(_, line)| line).collect();
        lines.join("\n")
    }

    #[test]
    fn everything_stands_on_a_screen_of_common_size() {
        insta::assert_snapshot!(drawn(100, 24));
    }

    #[test]
    fn a_screen_too_small_for_all_shows_what_fits() {
        for (width, height) in [(1, 1), (20, 5), (40, 10), (300, 100)] {
            let screen = drawn(width, height);
            assert!(screen.lines().count() <= height, "{screen}");
            assert!(screen.lines().all(|line| line.chars().count() <= width));
            assert!(height < 2 || screen.contains("async-leader"), "{screen}");
        }
    }
}
