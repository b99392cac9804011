//! An account for a terminal.

use super::Account;
use crate::report::escape::one_line;
use crate::report::recorded::Recorded;
use crate::report::terminal::fold;

/// One line of at most that width.
fn cut(text: &str, width: usize) -> String {
    let text = one_line(text);
    match text.chars().count() > width {
        true => String::from_iter(text.chars().take(width.saturating_sub(3))) + "...\n",
        false => text + "\n",
    }
}

impl Account {
    /// With at most this many lines of the logs.
    pub(crate) fn text(&self, run: &Recorded, log_lines: usize, width: usize) -> String {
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
        text.extend(self.hint.iter().map(|hint| sentence("hint", hint)));
        text.extend(
            self.bearings(run)
                .filter(|_| log_lines > 0)
                .map(|words| sentence("logs", &words)),
        );
        for line in self
            .log(run, log_lines)
            .iter()
            .filter(|line| !line.is_routine)
        {
            let label = if line.is_marked { "log *" } else { "log" };
            text += &cut(
                &format!(
                    "  {label:<6}{:>9}  {}: {}",
                    line.time(),
                    line.node,
                    line.message().replace('\t', " ")
                ),
                width,
            );
        }
        text
    }
}
