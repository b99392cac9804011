//! An account for a terminal.

use super::{Account, Step};
use crate::report::escape::one_line;
use crate::report::lines::{clip, fold};
use crate::report::recorded::Recorded;
use crate::report::words::many;

/// One line of at most that width.
fn cut(text: &str, width: usize) -> String {
    let text = one_line(text);
    match text.chars().count() > width {
        true => String::from_iter(text.chars().take(width.saturating_sub(3))) + "...\n",
        false => text + "\n",
    }
}

/// A log line, whose cause often comes last. Its second line begins below the node.
fn two_lines(text: &str, width: usize) -> String {
    const INDENT: usize = 19;
    let text = one_line(text);
    let Some((end, _)) = text.char_indices().nth(width) else {
        return text + "\n";
    };
    let space = text[..end].rfind(' ').filter(|at| *at > end * 2 / 3);
    let (first, rest) = text.split_at(space.unwrap_or(end));
    let rest = format!("{:INDENT$}{}", "", rest.trim_start());
    format!("{}\n{}", first.trim_end(), cut(&rest, width))
}

impl Account {
    /// Returns its gist, and the fatal line if it is about a crash.
    pub(crate) fn sentences(&self) -> String {
        let logged = self.last_words.iter();
        logged.fold(self.gist.clone(), |all, line| all + " It logged: " + line)
    }

    /// Returns its events in at most this many lines. The proof and the latest faults come first, and a log line takes what is left.
    /// An event is left out rather than cut, since its end often says most.
    pub(crate) fn events(&self, run: &Recorded, width: usize, most: usize) -> Vec<String> {
        let (count, times) = (self.steps.len(), self.times());
        let mut kept = Vec::from_iter((0..count).rev());
        let rank = |step: &Step| (!step.is_proof, step.is_operation, step.is_election);
        kept.sort_by_key(|at| rank(&self.steps[*at]));
        let line =
            |time: &str, text: &str, most| clip(&format!("   {time:>9}  "), text, width, most);
        let all = Vec::from_iter((0..count).map(|at| line(&times[at], &self.steps[at].text, 2)));
        let size = |some: &[usize]| some.iter().map(|at| all[*at].len()).sum::<usize>();
        if size(&kept) > most {
            // A proof without any of its faults would tell little.
            let proofs = kept.iter().filter(|at| self.steps[**at].is_proof).count();
            let spare = most.saturating_sub(1 + kept.get(proofs).map_or(1, |at| all[*at].len()));
            kept.drain(proofs.min(spare.max(2))..proofs);
            while size(&kept) >= most && kept.pop().is_some() {}
        }
        kept.sort_unstable();
        let mut lines = Vec::from_iter(kept.iter().flat_map(|at| all[*at].clone()));
        if count > kept.len() {
            lines.extend(line(
                "",
                &format!("(and {})", many(count - kept.len(), "more event")),
                1,
            ));
        }
        let logged = self.log(run, 3).into_iter();
        let mut logged = logged.filter(|one| one.is_telling && !self.quotes(&one.text));
        if let Some((one, room @ 1..)) = logged.next().zip(most.checked_sub(lines.len())) {
            lines.extend(line(
                "",
                &format!("{} logged at {}: {}", one.node, one.time(), one.gist()),
                room.min(2),
            ));
        }
        lines
    }

    /// With at most this many lines of the logs.
    pub(crate) fn text(&self, run: &Recorded, log_lines: usize, width: usize) -> String {
        // The remedy needs the first screen more.
        let log_lines =
            if self.is_decided && !crate::report::remedy::prevention(&run.verdict).is_empty() {
                0
            } else {
                log_lines
            };
        let sentence =
            |label: &str, text: &str| fold(&format!("  {label:<7}{}", one_line(text)), width);
        let mut text = fold(
            &format!(
                "  {} ({}): {}",
                one_line(&self.title()),
                one_line(&self.id),
                one_line(&self.gist)
            ),
            width,
        );
        text.extend((!self.steps.is_empty()).then_some("\n"));
        for (step, time) in self.steps.iter().zip(self.times()) {
            let response = step
                .response
                .as_ref()
                .map(|raw| format!("  [{raw}]"))
                .unwrap_or_default();
            let label = if step.is_proof { "proof" } else { "" };
            let line = format!("  {label:<6}{time:>9}  {}{response}", step.text);
            text += &match step.is_proof || !response.is_empty() {
                true => cut(&line, width),
                false => fold(&one_line(&line), width),
            };
        }
        text.extend(
            self.reasons
                .iter()
                .rev()
                .take(4)
                .rev()
                .map(|reason| sentence("proof", reason)),
        );
        text.extend(
            super::varied(run).map(|options| sentence("with", &format!("the options {options}"))),
        );
        text.extend(
            self.bearings(run)
                .filter(|_| log_lines > 0)
                .map(|words| sentence("logs", &words)),
        );
        for line in self
            .log(run, log_lines)
            .iter()
            .filter(|line| !line.is_routine && !self.quotes(&line.text))
        {
            let label = if line.is_marked { "log *" } else { "log" };
            let whole = format!(
                "  {label:<6}{:>9}  {}: {}",
                line.time(),
                line.node,
                line.gist()
            );
            text += &two_lines(&whole, width);
        }
        text
    }
}
