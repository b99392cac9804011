//! The result of a system's standard trials: what went wrong, one example, and a row for each trial.

mod advice;
pub(crate) mod brief;
mod text;

use std::path::{Path, PathBuf};

use checkers::Verdict;

use super::account::Account;
use super::bugs::Bug;
use super::campaign::directory_in;
use super::describe::{self, Advice, harms};
use super::luck::Luck;
use super::metric::Metric;
use super::recorded::Recorded;
use super::rounds::Played;
use super::verdict::word::Word;
use super::verdict::{Finding, RunVerdict};
use super::words::{capital, many, some_of};
use super::{conditions, crashes, isolation, remedy, situations};
use crate::nemesis::rounds::Round;
use crate::store::{CONTROL, PLAN};
use crate::trial::Scenario;
use crate::trial::checklist::Checklist;
use crate::trial::situation::{Reach, Situations};

/// A terminal lists the trials that held only if there are at most this many. The page has all.
pub(crate) const MOST_LISTED: usize = 8;
/// No line is wider, also in a log, which has no width.
const WIDEST: usize = 80;
/// This many words at the start of a fatal line say where a server failed.
const TELLING_WORDS: usize = 6;

pub(crate) struct Set<'a> {
    pub word: Word,
    code: u8,
    pub directory: PathBuf,
    /// From worst to best, and by finding.
    pub rows: Vec<Row<'a>>,
    /// The gravest comes first, and those that fail nothing last.
    pub found: Vec<Found>,
    pub situations: Option<Situations>,
    pub runs: &'a [RunVerdict],
    omitted: Option<String>,
    planned: usize,
    pub checklist: Checklist,
    /// The names of the runs that begin with an old version.
    upgrades: Vec<&'a str>,
}

pub(crate) struct Row<'a> {
    pub name: String,
    pub word: Word,
    /// The name of what it found.
    pub finding: Option<String>,
    pub run: &'a RunVerdict,
}

/// The trials that showed one bug.
pub(crate) struct Found {
    /// Its first finding is the one that the story tells.
    pub bug: Bug,
    pub name: String,
    pub word: Word,
    /// The first is the example.
    pub trials: Vec<String>,
    pub run: Recorded,
    /// The directory of that trial's run.
    pub place: PathBuf,
    pub account: Option<Account>,
    /// Whether `run` is the shrunk repeat of that trial.
    pub is_shrunk: bool,
    /// The drawn rounds in which it occurred.
    rounds: Vec<Round>,
    /// What those rounds have in common, if chance cannot explain that.
    pub measured: Option<String>,
}

/// Anomalies of isolation have a form of their own, and so no account.
fn account_of(run: &Recorded, bug: &Bug) -> Option<Account> {
    let finding = run.verdict.finding(bug.findings.first()?)?;
    (!isolation::is_level(&finding.claim)).then(|| Account::of(run, finding))
}

impl Found {
    /// Returns the finding that its story tells.
    pub(crate) fn finding(&self) -> Option<&Finding> {
        self.run.verdict.finding(self.bug.findings.first()?)
    }

    /// Returns its consequence in a sentence. The result of its run may be that of another bug.
    pub(crate) fn result(&self) -> String {
        match self.run.verdict.bugs().first() {
            Some(gravest) if gravest.fingerprint == self.bug.fingerprint => {
                describe::result(&self.run.verdict)
            }
            _ => capital(&self.name) + ".",
        }
    }

    /// Returns the path and the flag with which `schism run` is most likely to show it again.
    pub(crate) fn repeat(&self) -> (PathBuf, &'static str) {
        let causes = &self.bug.causes;
        if causes.disks_show_it && causes.trial.is_none() {
            return (self.place.clone(), " --from-disks");
        }
        // The first of those may be that of another bug.
        let others = super::causes::REPEATS[1..].iter().copied();
        let names = causes.trial.as_deref().into_iter().chain(others);
        let mut files = names.map(|name| self.place.join(name));
        let best = files.find(|file| file.exists());
        (best.unwrap_or_else(|| self.place.join(PLAN)), "")
    }

    /// Returns how many words at the start of their fatal lines are equal.
    fn common_words(&self, other: &Self) -> usize {
        let [own, other] = [self, other].map(|one| one.bug.line.as_deref().unwrap_or_default());
        let pairs = own.split_whitespace().zip(other.split_whitespace());
        pairs.take_while(|(own, other)| own == other).count()
    }

    /// Whether a setting of the database is known to permit it.
    fn is_permitted(&self) -> bool {
        let verdict = &self.run.verdict;
        self.account
            .as_ref()
            .is_some_and(|account| !account.is_crash)
            && !remedy::prevention(verdict).is_empty()
            && !remedy::is_guess(verdict)
    }

    /// The name of the example. A shrunk repeat has other counts than the row of its trial.
    pub(crate) fn example(&self) -> String {
        let control = (self.place.ends_with(CONTROL)).then_some(" without its undeclared fault");
        let suffix = if self.is_shrunk { ", shrunk" } else { "" };
        format!("{}{}{suffix}", self.trials[0], control.unwrap_or_default())
    }

    /// The example is the run that has had its causes measured, needed no fault, or names a cause, with the fewest rounds and faults.
    fn obscurity(&self) -> impl Ord + use<> {
        (
            self.bug.causes.rates().is_none(),
            !self.run.verdict.is_without_faults(),
            !self
                .account
                .as_ref()
                .is_some_and(|account| account.has_cause),
            self.run.verdict.rounds_to_violation(),
            self.run.verdict.faults.len(),
        )
    }

    fn take_shrunk(&mut self) {
        let verdict = &self.run.verdict;
        if verdict.causes().smallest.is_some()
            && let mut run = Recorded::read(&self.place.join(self.bug.causes.kept()))
            && let Some(mut bug) = run
                .verdict
                .bugs()
                .into_iter()
                .find(|bug| bug.fingerprint == self.bug.fingerprint)
        {
            bug.causes = verdict.causes();
            run.verdict.note_causes(verdict.causes());
            (run.verdict.name, run.verdict.seed, run.verdict.reproduce) = (
                verdict.name.clone(),
                verdict.seed,
                verdict.reproduce.clone(),
            );
            (self.account, self.run, self.bug, self.is_shrunk) =
                (account_of(&run, &bug), run, bug, true);
        }
    }
}

impl Row<'_> {
    /// What it found, or why it decided nothing.
    pub(crate) fn remark(&self) -> String {
        let (run, (told, allowed)) = (self.run, self.run.violations());
        let open = run
            .claims
            .iter()
            .filter(|claim| claim.verdict == Verdict::Undecided && !claim.as_expected);
        let why = run
            .why
            .clone()
            .or_else(|| open.into_iter().find_map(|claim| claim.why.clone()));
        let observed = || {
            let tested = String::from_iter(tested(run).map(|words| words + "; "));
            Some(format!("{tested}observed: {}", harms(run, allowed)?))
        };
        let decision = run.decision();
        let symptom = decision
            .symptoms()
            .min_by_key(|test| test.word)
            .map(|test| test.why.clone());
        let remark = harms(run, told)
            .or(conditions::untested(run))
            .or(symptom.map(|why| {
                why + &String::from_iter(
                    run.differing().map(|words| format!("; in the end {words}")),
                )
            }))
            .or(why)
            .or_else(|| (decision.code() != 0).then(|| decision.causes()))
            .or_else(observed)
            .or_else(|| tested(run))
            .unwrap_or_default();
        match run.outcome().attempts.len() {
            0 => remark,
            earlier => format!("{remark} ({} attempts)", earlier + 1),
        }
    }
}

/// How much a run that held had to judge.
fn tested(run: &RunVerdict) -> Option<String> {
    let writes = run
        .metric(Metric::Acknowledged)
        .or(run.metric(Metric::WritesOk))
        .filter(|count| *count > 0)
        .map(|count| many(count, "write"));
    let failover = run
        .situations()
        .and_then(|all| all.failover_ms)
        .map(|ms| format!("failover in {:.1} s", ms as f64 / 1e3));
    let points = run.exposure().coverage.map(|all| match all.elections {
        Some(_) => all.to_string(),
        None => format!("{} of {} crash points", all.hit.len(), all.points.len()),
    });
    writes
        .into_iter()
        .chain(
            Some(run.exposure().proved.join("; "))
                .filter(|all| !all.is_empty())
                .or(points)
                .or(failover),
        )
        .reduce(|one, other| format!("{one}, {other}"))
}

fn place(directory: &Path, run: &RunVerdict) -> PathBuf {
    match directory.join(PLAN).exists() {
        true => directory.to_owned(),
        false => directory.join(directory_in(directory, run)),
    }
}

impl<'a> Set<'a> {
    /// None unless the directory has a single run, or only standard trials of one system.
    pub(crate) fn of(directory: &Path, runs: &'a [RunVerdict], code: u8) -> Option<Self> {
        let first = runs.first()?;
        let (mut tried, mut upgrades) = (Vec::new(), Vec::new());
        let is_of_set = |run: &'a RunVerdict| {
            run.label.as_ref().map(|label| &label.mode)
                == first.label.as_ref().map(|label| &label.mode)
                && crate::trial::check_name(&run.name).is_ok()
                && Scenario::load(&place(directory, run).join(PLAN)).is_ok_and(|plan| {
                    tried.extend_from_slice(&plan.reach);
                    upgrades.extend(plan.upgrades().then_some(&*run.name));
                    plan.policy().is_of_set || place(directory, run) == directory
                })
        };
        runs.iter().all(is_of_set).then_some(())?;
        let mut set = Self {
            word: Word::of_code(code),
            code,
            directory: directory.to_owned(),
            rows: Vec::new(),
            found: Vec::new(),
            situations: situations::of_runs(runs),
            runs,
            omitted: super::campaign::omitted(directory),
            planned: super::campaign::RunList::read(directory)
                .ok()
                .flatten()
                .map_or(0, |list| list.len().max(runs.len()) + list.omitted.len()),
            checklist: Checklist::of(directory, runs),
            upgrades,
        };
        if let Some(all) = &mut set.situations {
            all.list
                .retain(|one| one.status != Reach::Missed || tried.contains(&one.situation));
        }
        let has_seeds = runs.iter().any(|run| run.seed != first.seed);
        for run in runs {
            let mut name = run.short_name().to_owned();
            name.extend(has_seeds.then(|| format!(" s{}", run.seed)));
            set.add_bugs(&place(directory, run), run, &name);
            set.rows.push(Row {
                name,
                word: run.word(),
                finding: None,
                run,
            });
        }
        set.join_undecided();
        set.describe_bugs();
        set.found.sort_by_key(|found| {
            (
                found.word,
                found.is_permitted(),
                (found.account.as_ref()).map(|one| (!one.harms_data, !one.is_crash, one.rank)),
                std::cmp::Reverse(found.trials.len()),
            )
        });
        let gravest = |row: &Row<'_>| {
            set.found
                .iter()
                .position(|found| found.trials.contains(&row.name))
        };
        for row in &mut set.rows {
            row.finding = gravest(row).map(|at| set.found[at].name.clone());
        }
        set.rows.sort_by_key(|row| (row.word, gravest(row)));
        // The code also knows of an interruption, and of missing trials.
        let of_rows = Word::of_all(set.rows.iter().map(|row| row.word));
        if of_rows.code() == code || of_rows == Word::Violated {
            set.word = of_rows;
        }
        Some(set)
    }

    /// A node that refuses to start may be right, so that is undecided by itself. It joins a proven bug whose line begins alike, since
    /// the end of such a line depends on the damaged bytes. That excuses nothing: each trial keeps its own result.
    fn join_undecided(&mut self) {
        let is_open = |found: &mut Found| found.word == Word::Undecided;
        for open in Vec::from_iter(self.found.extract_if(.., is_open)) {
            let is_alike = |found: &&mut Found| {
                found.word == Word::Violated && found.common_words(&open) >= TELLING_WORDS
            };
            match self.found.iter_mut().find(is_alike) {
                Some(found) => found.trials.extend(open.trials),
                None => self.found.push(open),
            }
        }
    }

    /// Measures the cause of each bug, and tells bugs of one name apart by the first words of their lines.
    fn describe_bugs(&mut self) {
        let common = Vec::from_iter(self.found.iter().map(|found| {
            let others = self.found.iter().filter(|other| {
                other.name == found.name && other.bug.fingerprint != found.bug.fingerprint
            });
            others.map(|other| found.common_words(other)).max()
        }));
        for (found, common) in self.found.iter_mut().zip(common) {
            found.measured = Played::cause(self.runs, &found.run.verdict, &found.rounds);
            if let Some((line, common)) = found.bug.line.as_ref().zip(common) {
                let words = line.split_whitespace().take(TELLING_WORDS.max(common + 2));
                found.name += &format!(" (\"{} …\")", Vec::from_iter(words).join(" "));
            }
        }
    }

    /// Adds a run to the group of each of its bugs.
    fn add_bugs(&mut self, place: &Path, verdict: &RunVerdict, trial: &str) {
        let (terms, place) = (verdict.terms(), &verdict.proven_in(place));
        let read = || {
            let mut run = Recorded::read(place);
            // An interruption may have kept the verdict from being written.
            if run.verdict.findings.is_empty() {
                run.verdict = verdict.clone();
            }
            run.verdict.apply(terms.clone());
            run
        };
        let mut first = (!verdict.violations().0.is_empty()).then(read);
        let bugs = first.as_ref().map(|run| run.verdict.failing_bugs());
        for bug in bugs.unwrap_or_default() {
            let mut run = first.take().unwrap_or_else(read);
            run.verdict.note_causes(bug.causes.clone());
            let account = account_of(&run, &bug);
            let stays_down = account.as_ref().is_some_and(|one| one.is_crash)
                && !run.verdict.exposure().never_started.is_empty();
            let name = match &bug.circumstance {
                _ if stays_down => "a node never starts again".to_owned(),
                Some(_) => bug.name(),
                None => bug.symptom.clone(),
            };
            let word = if terms.known.contains(&bug.fingerprint) {
                Word::Observed
            } else {
                verdict.word()
            };
            let mut new = Found {
                rounds: run.verdict.rounds_showing(&bug),
                measured: None,
                bug,
                name,
                word,
                trials: vec![trial.to_owned()],
                run,
                place: place.to_owned(),
                account,
                is_shrunk: false,
            };
            new.take_shrunk();
            match self
                .found
                .iter_mut()
                .find(|found| found.bug.fingerprint == new.bug.fingerprint)
            {
                Some(found) => {
                    if (new.word, new.obscurity()) < (found.word, found.obscurity()) {
                        std::mem::swap(found, &mut new);
                    }
                    found.trials.extend(new.trials);
                    found.rounds.extend(new.rounds);
                }
                None => self.found.push(new),
            }
        }
    }

    pub(crate) fn product(&self) -> String {
        describe::tested(
            self.runs
                .iter()
                .max_by_key(|run| {
                    (
                        run.environment.version.is_some(),
                        !self.upgrades.contains(&&*run.name),
                    )
                })
                .expect("it has a run"),
        )
    }

    /// In how many trials it got its word.
    pub(crate) fn share(&self) -> String {
        let has_word = |row: &&Row<'_>| Word::of_all([row.word]) == self.word;
        match (self.rows.iter().filter(has_word).count(), self.rows.len()) {
            // A pass says how much it has left out. A failure must not suggest that the other trials passed.
            (1.., all) if all < self.planned && self.word.passes() => {
                format!("after {all} of {}", many(self.planned, "trial"))
            }
            (0, all) => format!("after {}", many(all, "trial")),
            (some, all) => format!("in {}", some_of(some, all, "trial")),
        }
    }

    pub(crate) fn headline(&self) -> String {
        let named =
            |found: &Found| format!("{} in {}", found.name, many(found.trials.len(), "trial"));
        let is_broken = |found: &&Found| [self.word, Word::Violated].contains(&found.word);
        let (broken, others): (Vec<_>, Vec<_>) = self.found.iter().partition(is_broken);
        let kinds = Vec::from_iter(broken.into_iter().map(named));
        let open = others.iter().filter(|one| one.word == Word::Undecided);
        let open = String::from_iter(open.map(|one| format!(" Undecided: {}.", named(one))));
        let lucky = Luck::of(self.rows[0].run).map(|luck| luck.headline());
        let result = match self.word {
            _ if kinds.len() > 1 => format!("{} bugs: {}.", kinds.len(), kinds.join(", ")),
            _ if !kinds.is_empty() => capital(&kinds.join(", ")) + ".",
            Word::Held => "No promise was broken.".to_owned(),
            Word::Unexpected => "An anomaly that must be found was not.".to_owned(),
            Word::Violated | Word::Observed | Word::Skipped => {
                format!("{}: {}.", self.rows[0].name, self.rows[0].remark())
            }
            Word::Undecided if lucky.is_some() => lucky.unwrap_or_default(),
            _ if self.rows[0].word.passes() => match self.checklist.unchecked() {
                Some(names) if self.code == Word::Undecided.code() => {
                    format!("Nothing checked the {names}.")
                }
                _ => "No promise was broken, but trials are missing.".to_owned(),
            },
            _ => format!(
                "The trial {} is no pass: {}.",
                self.rows[0].name,
                self.rows[0].remark()
            ),
        };
        let counts =
            [(Word::NotTested, "not tested"), (Word::Skipped, "skipped")].map(|(word, what)| {
                match self.rows.iter().filter(|row| row.word == word).count() {
                    0 => String::new(),
                    1 => format!(" 1 trial was {what}."),
                    count => format!(" {count} trials were {what}."),
                }
            });
        result + &open + &counts.concat()
    }

    /// What must be read with the headline.
    pub(crate) fn caveats(&self) -> Vec<String> {
        let uncaught = self
            .rows
            .iter()
            // The story of a crash quotes it.
            .filter(|row| {
                !self.found.first().is_some_and(|found| {
                    found.trials.contains(&row.name)
                        && found
                            .account
                            .as_ref()
                            .is_some_and(|account| account.is_crash)
                })
            })
            .find_map(|row| Some(format!("{} See {}.", row.run.uncaught()?, row.name)));
        let failover = self
            .situations
            .as_ref()
            .and_then(Situations::caveat)
            .filter(|_| !self.runs.iter().any(describe::misses_failover));
        let points = crashes::coverage(self.runs)
            .filter(|_| self.code == 0)
            .map(|all| crashes::of_a_pass(&all));
        let (mut all, mut said) = (Vec::new(), Vec::new());
        let told = self.found.first().and_then(|found| found.trials.first());
        for row in self
            .rows
            .iter()
            // A violation stands without those of the other trials, whose pages have them.
            .filter(|row| {
                self.code != 1 || told.map_or(row.word == Word::Violated, |told| row.name == *told)
            })
        {
            let remarks = conditions::remarks(row.run).join(" ");
            if !remarks.is_empty()
                && !said.contains(&remarks)
                && (row.finding.is_some() || row.word.passes())
            {
                all.push(format!("{}: {remarks}", row.name));
                said.push(remarks);
            }
        }
        all.extend(super::assertions::unreached(
            self.rows.iter().map(|row| row.run),
        ));
        all.extend(
            [
                super::jobs::Jobs::sentences(self.runs),
                uncaught,
                failover,
                Played::of_all(self.runs)
                    .filter(|_| self.code != 1)
                    .map(|all| all.sentences()),
                points,
                self.omitted.clone(),
            ]
            .into_iter()
            .flatten(),
        );
        if self.code == 0 {
            all.extend(conditions::of_a_pass(self.runs));
            let observed = Vec::from_iter(
                self.rows
                    .iter()
                    .filter(|row| row.word == Word::Held)
                    .filter_map(|row| harms(row.run, row.run.violations().1)),
            );
            all.extend(
                observed
                    .first()
                    .filter(|_| self.rows.len() > MOST_LISTED)
                    .map(|first| {
                        format!(
                            "{} saw anomalies that no promise rules out, such as: {first}.",
                            many(observed.len(), "trial")
                        )
                    }),
            );
        }
        all
    }

    /// Returns what to do about a pass that only luck has given. Each bug has its own advice.
    pub(crate) fn remedies(&self) -> Advice {
        let mut runs = self
            .rows
            .iter()
            .map(|row| row.run)
            .filter(|_| self.told().is_empty());
        let lucky = runs.find(|run| Luck::of(run).is_some());
        lucky
            .map(|run| describe::next_steps(run, None))
            .unwrap_or_default()
    }
}
