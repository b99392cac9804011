//! The summary with which a run ends. `schism show` and `--verbose` have all the rest.

use std::collections::BTreeSet;
use std::path::Path;

use checkers::{Verdict, lattice};

use super::{Found, Set, WIDEST, place};
use crate::hosts::remote::quote;
use crate::nemesis::rounds::selects_rounds;
use crate::report::account::Account;
use crate::report::campaign::read_run;
use crate::report::causes::not_reproduced;
use crate::report::html::REPORT;
use crate::report::lines::{clip, wrap};
use crate::report::table::Charset;
use crate::report::verdict::word::Word;
use crate::report::verdict::{FaultRecord, RunVerdict};
use crate::report::windows::is_fault;
use crate::report::words::{capital, many, some_of};
use crate::report::{assumed, conditions, describe, isolation, terminal};
use crate::systems::clients::left;
use crate::trial::checklist::{State, Topic};
use crate::trial::situation::Situations;

/// A pass has at most this many lines, and so has each of the first `BUGS` bugs.
const PASS: usize = 12;
const BUG: usize = 15;
const BUGS: usize = 3;

/// What a summary needs besides the results.
pub(crate) struct Style<'a> {
    /// The name under which the user has called schism.
    pub program: &'a str,
    pub width: usize,
    pub charset: Charset,
    /// Returns what else is known of the bug with this fingerprint, after a blank.
    pub state: &'a dyn Fn(&str) -> String,
}

/// Whether it is a proven fault. The kinds that only select rounds are none themselves.
fn is_injected(record: &FaultRecord) -> bool {
    is_fault(&record.fault) && record.record().proven && !selects_rounds(&record.fault)
}

/// Leaves out each level of isolation that follows from another of these.
fn without_implied<'c>(claims: &BTreeSet<&'c str>) -> BTreeSet<&'c str> {
    let levels = claims.iter().filter(|claim| isolation::is_level(claim));
    let weaker = levels
        .filter_map(|claim| lattice::find(claim))
        .flat_map(|level| level.weaker().split_off(1));
    let implied = weaker
        .map(|level| level.name)
        .filter(|name| isolation::is_level(name));
    claims - &implied.collect()
}

fn path(path: &Path) -> String {
    quote(&path.to_string_lossy())
}

impl Found {
    pub(crate) fn title(&self, number: usize, style: &Style<'_>) -> Vec<String> {
        let trials = (self.trials.len() > 1).then(|| format!("{} trials, ", self.trials.len()));
        let (print, trials) = (&self.bug.fingerprint, trials.unwrap_or_default());
        let (name, state) = (capital(&self.name), (style.state)(print));
        let standing = match self.word {
            Word::Undecided => "undecided, ",
            Word::Observed if state.is_empty() => "allowed, ",
            _ => "",
        };
        let title = format!("{name} ({standing}{trials}fingerprint {print}){state}");
        clip(&format!("{number}. "), &title, style.width.min(WIDEST), 2)
    }

    /// Returns the command that shows it again, and how well that works.
    fn reproduction(&self, program: &str) -> [String; 2] {
        let (causes, (file, flag)) = (&self.bug.causes, self.repeat());
        let how = match causes.variants.first().filter(|_| causes.trial.is_some()) {
            Some(own) => format!(
                "Reproduce it (it recurred in {}; a run takes {} s):",
                some_of(own.shown as usize, own.runs as usize, "run"),
                causes.seconds
            ),
            None if causes.disks_show_it => "Reproduce it from the kept disks:".to_owned(),
            None if causes.missed > 0 => {
                format!("It was {}. Its trial is:", not_reproduced(causes.missed))
            }
            None => "Run its trial again:".to_owned(),
        };
        [
            format!("   {how}"),
            format!("     {program} run {}{flag}", path(&file)),
        ]
    }

    fn block(&self, at: usize, set: &Set<'_>, style: &Style<'_>) -> Vec<String> {
        let width = style.width.min(WIDEST);
        let sentence = |text: &str, most| clip("   ", text, width, most);
        let gist = (self.account.as_ref()).map_or_else(|| self.result(), Account::sentences);
        let mut head = [self.title(at + 1, style), sentence(&gist, 4)].concat();
        let mut advice = set.advice(at);
        let cause = advice.iter().position(|(label, _)| *label == "cause");
        head.extend(cause.into_iter().flat_map(|at| sentence(&advice[at].1, 2)));
        advice.retain(|(label, _)| !["cause", "measured", "model"].contains(label));
        advice.sort_by_key(|(label, _)| *label == "unsynced");
        // A line of a system file is of no use unless it is whole.
        let is_whole = |label: &str| label.starts_with("if ");
        let advice = advice
            .iter()
            .enumerate()
            .filter(|(at, (label, _))| *at == 0 || is_whole(label));
        let mut tail = Vec::from_iter(advice.flat_map(|(_, (label, text))| {
            sentence(
                &format!("{}: {text}", capital(label)),
                if is_whole(label) { BUG } else { 3 },
            )
        }));
        tail.extend(self.reproduction(style.program));
        let room = (BUG - 1).saturating_sub(head.len() + tail.len()).max(3);
        let events = match (&self.account, self.finding()) {
            (Some(account), _) => account.events(&self.run, width, room),
            (None, Some(finding)) => {
                let proof = terminal::proof(&self.run, finding, width - 3, style.charset);
                let lines = proof
                    .lines()
                    .filter(|line| !line.trim().is_empty())
                    .take(room);
                lines.flat_map(|line| sentence(line, 1)).collect()
            }
            (None, None) => Vec::new(),
        };
        let gap =
            Vec::from_iter((!events.is_empty() && events.len() + 2 <= room).then(String::new));
        head.truncate((BUG - 1).saturating_sub(events.len() + tail.len()).max(2));
        [vec![String::new()], head, gap.clone(), events, gap, tail].concat()
    }
}

impl Set<'_> {
    /// Returns the bugs that decide the result. One that fails nothing is told only in a pass, since it explains no other result.
    pub(crate) fn told(&self) -> Vec<&Found> {
        let failing = self.found.iter().filter(|found| !found.word.passes());
        match self.word.passes() {
            true => Vec::from_iter(self.found.first()),
            false => failing.collect(),
        }
    }

    /// Returns the bugs that the summary tells. One that passes is the point of a single trial, but only a remark on a whole system.
    pub(crate) fn in_blocks(&self) -> Vec<&Found> {
        let is_told = self.code != 0 || self.rows.len() == 1;
        Vec::from_iter(self.told().into_iter().take(BUGS).filter(|_| is_told))
    }

    /// Returns the whole verdicts, since the rows of a campaign lack their faults.
    fn whole_runs(&self) -> Vec<RunVerdict> {
        let whole = |row: &RunVerdict| {
            read_run(&place(&self.directory, row)).unwrap_or_else(|| row.clone())
        };
        self.runs.iter().map(whole).collect()
    }

    /// Returns the sentences below the headline.
    fn outcome(&self, runs: &[RunVerdict]) -> String {
        let first = &self.rows[0];
        let result = match self.word {
            Word::Held => {
                let operations: i64 = runs.iter().map(RunVerdict::operations).sum();
                let faults = runs.iter().flat_map(|run| &run.faults);
                let faults = faults.filter(|one| is_injected(one)).count();
                format!(
                    "No promise was broken in {} and {}.",
                    many(operations, "operation"),
                    many(faults, "fault")
                )
            }
            _ if let Some(found) = self.told().first() => found.result(),
            _ if self.rows.len() > 1 || first.word.passes() => self.headline(),
            _ => {
                let result = describe::result(first.run);
                let is_new = |why: &String| !result.to_lowercase().contains(&why.to_lowercase());
                let reasons = [first.remark(), first.run.decision().causes()].into_iter();
                let why = reasons.filter(|_| !first.word.is_untested()).find(is_new);
                result + &String::from_iter(why.map(|why| format!(" {}.", capital(&why))))
            }
        };
        let of_found = self
            .found
            .first()
            .map_or(first.run, |found| &found.run.verdict);
        let mut remarks = conditions::remarks(of_found);
        remarks.retain(|remark| !result.contains(&remark[1..]));
        [vec![result], remarks].concat().join(" ")
    }

    /// Returns what was tested and what was not, each with its label.
    fn coverage(&self, runs: &[RunVerdict], doubts: &[String]) -> Vec<(&'static str, String)> {
        let listed = |names: BTreeSet<&str>| Vec::from_iter(names).join(", ");
        let entries = |has: &dyn Fn(State, Topic) -> bool| {
            let all = self.checklist.entries.iter();
            BTreeSet::from_iter(
                all.filter(|one| has(one.state, one.item.kind))
                    .map(|one| &*one.item.name),
            )
        };
        let claims = |verdict| {
            let all = runs.iter().flat_map(|run| &run.claims);
            BTreeSet::from_iter(
                all.filter(|one| one.verdict == verdict)
                    .map(|one| &*one.claim),
            )
        };
        let (held, violated) = (claims(Verdict::Held), claims(Verdict::Violated));
        let faults = runs.iter().flat_map(|run| &run.faults);
        let faults =
            BTreeSet::from_iter(faults.filter(|one| is_injected(one)).map(|one| &*one.fault));
        let omitted = entries(&|state, topic| {
            matches!(state, State::Waived | State::Skipped) && topic != Topic::Node
        });
        // A fault may have been injected, but not in the situation that its entry of the checklist asks for.
        let partly = (&omitted & &faults)
            .first()
            .map(|_| format!("the main trials of {}", listed(&omitted & &faults)));
        let mut left = vec![
            listed(&(&omitted - &faults) - &held),
            partly.unwrap_or_default(),
            listed(&(&claims(Verdict::Undecided) - &held) - &violated),
        ];
        let why = (self.omitted.as_ref()).map_or("did not run", |_| "a longer --time would add");
        let unrun = self.planned.saturating_sub(runs.len());
        left.extend((unrun > 0).then(|| format!("{} that {why}", many(unrun, "trial"))));
        left.retain(|words| !words.is_empty());
        let allowed = self
            .rows
            .iter()
            .filter_map(|row| Some((&row.name, describe::harms(row.run, row.run.violations().1)?)));
        let allowed = allowed.min().map(|(trial, harm)| match self.rows.len() {
            1 => harm,
            _ => format!("{harm}, in {trial}"),
        });
        let mut notes = doubts.to_vec();
        notes.extend(self.situations.as_ref().and_then(Situations::caveat));
        notes.extend(assumed::notice(self.runs).map(|_| {
            "The system file lists no claims, so the default ones were checked.".to_owned()
        }));
        notes.extend(BTreeSet::from_iter(
            runs.iter().flat_map(|run| run.exposure().workarounds),
        ));
        let differences =
            BTreeSet::from_iter(runs.iter().flat_map(|run| run.exposure().differences));
        notes.extend(differences.iter().map(|words| capital(words) + "."));
        let all = [
            ("Allowed", allowed.unwrap_or_default()),
            ("Checked", listed(without_implied(&(&held - &violated)))),
            ("Faults", listed(faults)),
            (
                "Procedures",
                listed(entries(&|state, topic| {
                    (state, topic) == (State::Checked, Topic::Procedure)
                })),
            ),
            ("Not tested", left.join("; ")),
            ("Note", notes.join(" ")),
        ];
        all.into_iter()
            .filter(|(_, text)| !text.is_empty())
            .collect()
    }

    /// Returns the same for a page, with the options that all runs had.
    pub(crate) fn tested(&self) -> Vec<(&'static str, String)> {
        let runs = self.whole_runs();
        let options = runs[0]
            .environment
            .configuration
            .as_object()
            .into_iter()
            .flatten();
        let common = options.filter(|(name, value)| {
            *value != ""
                && runs
                    .iter()
                    .all(|run| run.environment.configuration[name] == **value)
        });
        let words =
            common.map(|(name, value)| format!("{name}={}", value.to_string().trim_matches('"')));
        // A path is of no use to a reader elsewhere.
        let options = words
            .filter(|word| !word.contains("=/"))
            .reduce(|all, one| format!("{all}, {one}"));
        let mut all = self.coverage(&runs, &[]);
        all.extend(options.map(|options| ("Options", options)));
        all
    }

    /// Returns the lines that say what to do about a result without a verdict.
    fn open_points(&self) -> Vec<(&'static str, String)> {
        let failing = self
            .rows
            .iter()
            .skip(1)
            .filter(|row| !row.word.passes() && row.finding.is_none());
        let trials = failing
            .take(BUGS)
            .map(|row| ("Also", format!("{}: {}", row.name, row.remark())));
        let open = self
            .checklist
            .lines()
            .into_iter()
            .filter(|(state, _)| *state == State::Open);
        let remedies = self
            .remedies()
            .into_iter()
            .map(|(_, text)| ("To decide", text));
        trials
            .chain(open.map(|(_, text)| ("Not tested", text)))
            .chain(remedies)
            .collect()
    }

    /// Returns the first line.
    pub(crate) fn title(&self) -> String {
        let extent = match (self.word, self.rows.len()) {
            (Word::Violated, _) if !self.told().is_empty() => {
                let bugs = self
                    .told()
                    .iter()
                    .filter(|found| found.word == Word::Violated)
                    .count();
                let others = Some(self.told().len() - bugs).filter(|count| *count > 0);
                format!(
                    ": {}{}",
                    many(bugs, "bug"),
                    String::from_iter(others.map(|count| format!(", {count} undecided")))
                )
            }
            (_, 1) if self.planned <= 1 => format!(", {}", self.rows[0].name),
            _ => format!(", {}", self.share()),
        };
        // A run without a readable verdict names no product.
        let subject = self.product() + &extent;
        let (word, subject) = (self.word.as_str(), subject.trim_start_matches(", "));
        format!("{word}  {subject}   exit {}", self.code)
    }

    /// Returns the summary, without its first line and its last two. `doubts` are those of the first contact.
    pub(crate) fn body(&self, doubts: &[String], style: &Style<'_>) -> Vec<String> {
        let width = style.width.min(WIDEST);
        let labelled = |(label, text): &(&str, String), most| {
            clip(&format!("  {label:<12}"), text, width, most)
        };
        let (runs, mut lines) = (self.whole_runs(), Vec::new());
        if self.word != Word::Violated || self.told().is_empty() {
            lines = clip(
                "  ",
                &self.outcome(&runs),
                width,
                if self.code == 0 { 3 } else { BUG },
            );
        }
        let blocks = self.in_blocks().into_iter().enumerate();
        lines.extend(blocks.flat_map(|(at, found)| found.block(at, self, style)));
        if self.code == 0 && self.in_blocks().is_empty() {
            let all = self.coverage(&runs, doubts);
            let mut spare = (PASS - 3).saturating_sub(lines.len() + all.len());
            let mut blocks = Vec::from_iter(all.iter().rev().map(|one| {
                let block = labelled(one, 1 + spare.min(2));
                spare -= block.len() - 1;
                block
            }));
            blocks.extend((spare > 0).then(|| vec![String::new()]));
            lines.extend(blocks.into_iter().rev().flatten());
        }
        if !self.word.passes() && self.word != Word::Violated {
            lines.extend(self.open_points().iter().flat_map(|one| labelled(one, BUG)));
        }
        // Test data that is left on the user's system must not go unnoticed.
        let places = self.runs.iter().map(|run| place(&self.directory, run));
        let notes = places.flat_map(|place| left::notes(&place, &style.program, &path(&place)));
        lines.extend(notes.flat_map(|note| labelled(&("Note", note), BUG)));
        lines
    }

    /// Returns the last lines. `missing` says why runs are missing.
    pub(crate) fn links(&self, missing: Option<&str>, style: &Style<'_>) -> Vec<String> {
        let mut lines = Vec::from_iter((self.code != 0).then(String::new));
        lines.extend(
            missing
                .into_iter()
                .flat_map(|why| clip("  Missing     ", why, style.width.min(WIDEST), BUG)),
        );
        // A pass says this among what it has not tested.
        if self.code != 0 && missing.is_none() && self.planned > self.runs.len() {
            let (left, all) = (self.planned - self.runs.len(), self.planned);
            let mut line = format!("  Not run     {left} of {all} trials");
            line.extend(
                self.omitted
                    .as_ref()
                    .map(|_| ", which a longer --time would add"),
            );
            lines.push(line);
        }
        let page = self.directory.join(REPORT);
        lines.extend(
            page.exists()
                .then(|| format!("  Report      {}", path(&page))),
        );
        let label = if self.told().len() > BUGS {
            "All bugs"
        } else {
            "Details"
        };
        lines.push(format!(
            "  {label:<12}{} show {}",
            style.program,
            path(&self.directory)
        ));
        lines
    }

    /// Returns the whole summary.
    pub(crate) fn brief(
        &self,
        doubts: &[String],
        missing: Option<&str>,
        style: &Style<'_>,
    ) -> String {
        let title = wrap(
            &crate::report::escape::one_line(&self.title()),
            "  ",
            style.width.min(WIDEST),
        );
        [
            vec![title],
            self.body(doubts, style),
            self.links(missing, style),
        ]
        .concat()
        .join("\n")
    }
}
