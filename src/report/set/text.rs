//! The result of the standard trials for a terminal.

use super::{Found, MOST_LISTED, Set, WIDEST};
use crate::report::escape::one_line;
use crate::report::rounds::Played;
use crate::report::table::Charset;
use crate::report::terminal::{self, fold, line};
use crate::report::verdict::word::Word;
use crate::report::{assumed, situations};

impl Found {
    /// Returns its story, its advice, and the command that repeats it.
    fn text(&self, program: &str, log_lines: usize, width: usize, charset: Charset) -> String {
        let (verdict, example) = (&self.run.verdict, one_line(&self.example()));
        let mut text = format!("\n  {example}: {}\n", one_line(&self.result()));
        match (&self.account, self.finding()) {
            (Some(account), _) => text += &account.text(&self.run, log_lines, width),
            (None, Some(one)) => text += &(terminal::proof(&self.run, one, width, charset) + "\n"),
            (None, None) => {}
        }
        text += "\n";
        text.extend(self.advice().iter().map(|(what, step)| line(what, step)));
        let mut text = fold(&(text + &line("fingerprint", &self.bug.fingerprint)), width);
        let (file, flag) = self.repeat();
        let file = crate::hosts::remote::quote(&file.to_string_lossy());
        text += &line("reproduce", &format!("{program} run {file}{flag}"));
        let boot = verdict.reproduce.get(2).filter(|_| flag.is_empty());
        text.extend(boot.map(|command| line("from disks", command)));
        text
    }
}

impl Set<'_> {
    /// The result, and the story of each bug.
    pub(crate) fn answer(
        &self,
        doubts: &[String],
        program: &str,
        width: usize,
        charset: Charset,
    ) -> String {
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
        let mut text = fold(&text, width);
        for (at, found) in self.told().into_iter().enumerate() {
            text += &found.text(program, if at == 0 { 3 } else { 1 }, width, charset);
        }
        let told = std::mem::take(&mut text);
        text.extend(self.found.is_empty().then_some("\n"));
        text.extend(self.remedies().iter().map(|(what, step)| line(what, step)));
        text.extend(self.found.is_empty().then(|| self.checklist.text()));
        let text = fold(&text, width) + &assumed::text(self.runs, width);
        (told + &text).trim_end().to_owned() + "\n"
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
