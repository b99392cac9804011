//! The result of the standard trials for a terminal.

use super::MOST_LISTED;
use super::Set;
use crate::report::escape::one_line;
use crate::report::rounds::Played;
use crate::report::table::Charset;
use crate::report::terminal::{self, fold, line};
use crate::report::verdict::word::Word;
use crate::report::{describe, isolation, situations, timeline};

/// Also in a log, which has no width.
const WIDEST: usize = 80;

impl Set<'_> {
    /// The first screen, up to the command that repeats its example.
    pub(crate) fn answer(&self, doubts: &[String], width: usize, charset: Charset) -> String {
        let width = width.min(WIDEST);
        let mut text = format!(
            "{}  {}, {}   exit {}\n",
            self.word.as_str(),
            one_line(&self.product()),
            self.share(),
            self.code
        );
        let sentences = [self.headline()]
            .into_iter()
            .chain(doubts.iter().cloned())
            .chain(self.caveats());
        text.extend(sentences.map(|sentence| format!("  {}\n", one_line(&sentence))));
        if let Some(found) = self.found.first() {
            let verdict = &found.run.verdict;
            text += &format!(
                "\n  {}: {}\n",
                one_line(&found.example()),
                one_line(&describe::result(verdict))
            );
            text.extend(
                found
                    .account
                    .iter()
                    .map(|account| account.text(&found.run, 3, width)),
            );
            if let Some(finding) = isolation::lead(verdict).filter(|_| found.account.is_none()) {
                text += &(terminal::describe(
                    verdict,
                    finding,
                    &timeline::recorded_bars(&found.run, finding),
                    width,
                    charset,
                ) + "\n");
            }
        }
        text += "\n";
        text.extend(self.remedies().iter().map(|(what, step)| line(what, step)));
        text.extend(self.found.is_empty().then(|| self.checklist.text()));
        let mut text = fold(&text, width);
        if let Some((sentence, key)) = self.assumption() {
            text += &format!(
                "{}  {}\n",
                fold(&line("claims", &sentence), width),
                one_line(&key)
            );
        }
        text.extend(
            self.found
                .first()
                .into_iter()
                .flat_map(|found| {
                    ["reproduce", "from disks"]
                        .into_iter()
                        .zip(found.run.verdict.reproduce.iter().skip(1))
                })
                .map(|(what, command)| line(what, command)),
        );
        text
    }

    /// A row for each trial, and what they reached and missed.
    pub(crate) fn details(&self, width: usize) -> String {
        let width = width.min(WIDEST);
        let longest = self
            .rows
            .iter()
            .map(|row| row.name.chars().count())
            .max()
            .unwrap_or(0);
        let (mut text, is_brief) = (String::new(), self.rows.len() > MOST_LISTED);
        for group in self
            .rows
            .chunk_by(|one, other| (one.word, &one.finding) == (other.word, &other.finding))
        {
            if is_brief && [Word::Held, Word::Skipped].contains(&group[0].word) {
                continue;
            }
            let finding = group[0]
                .finding
                .as_ref()
                .map(|name| format!(": {}", one_line(name)));
            text += &format!(
                "{}{}\n",
                group[0].word.as_str(),
                finding.unwrap_or_default()
            );
            for row in group {
                let remark = fold(
                    &one_line(&row.remark().replace('\n', " ")),
                    width.saturating_sub(longest + 4).max(20),
                );
                let remark = remark
                    .trim_end()
                    .replace('\n', &format!("\n{:1$}", "", longest + 4));
                text += format!("  {:longest$}  {remark}", one_line(&row.name)).trim_end();
                text += "\n";
            }
        }
        // A finding needs the first screen.
        if !self.found.is_empty() && !self.checklist.entries.is_empty() {
            text += &format!("\n{}", fold(&self.checklist.text(), width));
        }
        let played = Played::of_all(self.runs).filter(|_| self.code == 1);
        text.extend(played.map(|all| fold(&line("coverage", &all.sentences()), width)));
        text.extend(
            self.situations
                .iter()
                .map(|all| format!("\n{}", fold(&situations::lines(all, is_brief), width))),
        );
        text
    }
}
