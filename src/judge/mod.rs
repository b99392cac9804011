//! Judges recordings: runs of schism, and histories from other programs.

mod agreement;
pub mod certificate;
pub(crate) mod glossary;
mod initial;
mod join;
pub(crate) mod memory;
mod model_program;
mod omissions;
mod readings;
mod tested;
mod tokens;
pub mod verify;
mod watch;
mod workload;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use checkers::calls::functions::Access;
use checkers::calls::objects::ObjectKind;
use checkers::calls::reading::Reading;
use checkers::calls::{Assumption, Calls};
use checkers::compose::side_by_side;
use checkers::history::{Format, Hints, History, Kind, Value, Warning};
use checkers::model::Known;
use checkers::{Budget, Checker, Isolation, Level, Linearizable, Report, Verdict};

use crate::exit::Refused;
use crate::report::campaign;
use crate::report::describe::decided_by;
use crate::report::guesses::Guesses;
use crate::report::html::REPORT;
use crate::report::recorded::Recorded;
use crate::report::table::{Charset, render_within, thousands};
use crate::report::terminal::Summary;
use crate::report::timeline::{self, Bar};
use crate::report::verdict::word::Word;
use crate::report::verdict::{Environment, Recovery, RunVerdict, Status};
use crate::report::words::many;
use crate::store::{self, Recording};
use crate::systems::clients::statements::Statements;
use crate::systems::notebook::RESPONSES;
use crate::trial::Scenario;
use crate::trial::claim::Claim;
use crate::trial::evidence::{Evidence, Source};
use agreement::Subject;
#[doc(hidden)]
pub use memory::Allocator;
use workload::Workload;

/// Why there is no certificate with flags that say more than the history does.
const AS_RECORDED: &str = "a certificate is about the history as it was recorded; leave --nil, \
                           --failed-cas and --assume out";

/// The verdict on a recording.
#[derive(Debug)]
pub(crate) struct CheckResult {
    /// The name of the recording.
    pub name: String,
    /// The format; none for a run of schism or an empty file.
    pub format: Option<Format>,
    /// The verdict.
    pub verdict: RunVerdict,
    /// The operations of each finding, by its id.
    pub bars: BTreeMap<String, Vec<Bar>>,
    /// A certificate of the verdict on linearizability or on a level of isolation, if one was wanted, or
    /// why there is none.
    pub certificate: Option<Result<String, String>>,
    /// The calls as they were judged, if they were wanted.
    pub calls: Option<Calls>,
}

/// What to judge, how, and what it may cost.
#[derive(Clone, Default)]
pub(crate) struct Check {
    /// Only these claims; if there are none, all that the history has evidence for.
    pub(crate) claims: Vec<Claim>,
    /// The model of all objects; none to infer it from the operations.
    pub(crate) model: Option<Known>,
    /// What registers held before the first call; nil for absent. None: absent if schism recorded
    /// the history, and else what their first reads show.
    pub(crate) initial: Option<Value>,
    /// Whether a read of nil did not record what it found, instead of finding nothing.
    pub(crate) nil_is_unknown: bool,
    /// Whether every compare-and-set that failed found another value, also if its error does not
    /// say so.
    pub(crate) failed_cas_is_mismatch: bool,
    /// What is assumed of the order in which registers were written in transactions.
    pub(crate) assume: Vec<Assumption>,
    /// When a search gives up.
    pub(crate) time: Option<Duration>,
    /// How much memory a search may use, in bytes.
    pub(crate) memory: Option<usize>,
    /// Whether a search goes on after the first contradiction.
    pub(crate) all: bool,
    /// Whether a certificate is wanted.
    pub(crate) certificate: bool,
    /// Whether the calls are wanted, to draw them.
    pub(crate) calls: bool,
    /// The shell command of a model.
    pub(crate) model_program: Option<String>,
    /// Claims to check beside those of a run.
    pub(crate) wanted: Vec<Claim>,
    /// Operations to leave out, by name.
    pub(crate) ignored: Vec<String>,
    pub(crate) hints: Hints,
    /// Names of functions, each with the operation that it is; and results or errors, each with nil.
    pub(crate) meanings: Vec<(String, String)>,
    /// The results that say that an operation did nothing; none to infer them.
    pub(crate) refusals: Option<Vec<Value>>,
    /// More files of the same history.
    pub(crate) joined: Vec<PathBuf>,
    /// Whether the user has not said that they belong together, so that they are also checked one by one.
    pub(crate) may_be_separate: bool,
    /// Whether what a file has is taken for the whole history, although a part is missing.
    pub(crate) accepts_partial: bool,
    /// Whether registers began with whatever their first reads show, even if that is doubtful.
    pub(crate) trusts_first_reads: bool,
    /// The command that asks for this check.
    pub(crate) command: String,
    /// Those of its arguments that say how the history is read.
    pub(crate) flags: Vec<String>,
    /// Whether the history comes with its trial.
    pub(crate) has_plan: bool,
}

/// What one reading with one model shows.
struct Assessment {
    /// The check, with that model.
    check: Check,
    /// The place of the reading.
    reading: usize,
    reports: Vec<Report>,
    notes: Vec<String>,
    workload: Option<Workload>,
    /// Its commands have only the flags to add.
    guesses: Guesses,
}

impl Check {
    /// Whether the user has said what to check.
    fn is_asked(&self) -> bool {
        !self.claims.is_empty() || self.model.is_some() || self.model_program.is_some()
    }

    /// Judges the recording of that name: a run's directory, a history file, or `-`.
    pub(crate) fn run(&self, what: &Path) -> Result<CheckResult, Refused> {
        if what.is_dir() && self.joined.is_empty() {
            self.judge_run(what)
        } else {
            self.judge_file(what)
        }
    }

    fn judge_run(&self, what: &Path) -> Result<CheckResult, Refused> {
        campaign::refuse_newer(what).map_err(Refused::not_valid)?;
        let plan = what.join(store::PLAN);
        if !plan.is_file() {
            if let Some(history) = store::jepsen_history(what) {
                return self.judge_file(&history);
            }
            if store::is_of_cobra(what) {
                return self.judge_file(what);
            }
            return Err(Refused::usage(not_a_run(what)));
        }
        let mut plan =
            Scenario::load(&plan).map_err(|error| Refused::not_valid(error.to_string()))?;
        let files = [Recording::File(what.join(store::HISTORY))];
        let (readings, _) = self.readings(&files)?;
        // Only the run itself could see its hosts, whether the nodes became equal, and a disk that
        // refused the history.
        let seen = campaign::read_run(what).unwrap_or_default();
        if seen.has_inserted_any() {
            plan.expect.clear();
        }
        self.wanted.iter().for_each(|claim| plan.also_check(*claim));
        let outcome = seen.outcome();
        // Of a run that was ended early its history says all.
        let is_told = seen.status == Status::NotValid && !seen.cut_short;
        let was_stopped = plan.load.stop_on_first && seen.status == Status::Violated;
        let stopped = seen.why.clone().filter(|_| was_stopped);
        let (trouble, unequal) = (seen.why.filter(|_| is_told), seen.recovery.unequal());
        let evidence = |calls: &Calls| {
            Evidence::of(
                &plan,
                calls,
                Source::Stored,
                trouble.clone(),
                unequal.clone(),
            )
        };
        let check = Self {
            has_plan: true,
            ..self.clone()
        };
        let mut result = check.judge(
            &plan,
            what,
            &files,
            readings,
            seen.recovery.clone(),
            &evidence,
        );
        result.verdict.recall(what, outcome);
        if !seen.environment.system.is_empty() {
            result.verdict.environment = seen.environment;
        }
        if result.verdict.status == Status::Violated && result.verdict.why.is_none() {
            result.verdict.why = stopped;
        }
        Ok(result)
    }

    fn judge_file(&self, what: &Path) -> Result<CheckResult, Refused> {
        let mut plan = Scenario::parse("name = \"history\"\n", what).expect("this plan is right");
        plan.name = what.display().to_string();
        let files = self.files(what)?;
        let (readings, format) = self.readings(&files)?;
        let evidence = |calls: &Calls| Evidence::of(&plan, calls, Source::File, None, None);
        let mut result = self.judge(
            &plan,
            what,
            &files,
            readings,
            Recovery::default(),
            &evidence,
        );
        result.format = format;
        if !self.joined.is_empty() {
            result.name += &format!(" with {}", many(self.joined.len(), "more file"));
        }
        // No one says which system it was.
        result.verdict.environment = Environment::default();
        Ok(result)
    }

    fn files(&self, first: &Path) -> Result<Vec<Recording>, Refused> {
        let all = std::iter::once(first).chain(self.joined.iter().map(PathBuf::as_path));
        all.map(|file| Recording::named(file).map_err(Refused::failed))
            .collect()
    }

    fn assess(
        self,
        plan: &Scenario,
        reading: &mut Reading,
        evidence: &dyn Fn(&Calls) -> Evidence,
        time: Option<Duration>,
    ) -> Assessment {
        let (calls, mut notes, begun) = (&mut reading.calls, Vec::new(), Instant::now());
        let workload = self.workload(calls);
        let checkers = self.checkers(workload.as_ref(), calls);
        let (is_asked, is_built_in) = (self.is_asked(), self.model_program.is_none());
        let alternatives = &mut reading.alternatives;
        let (mut reports, has_run_out) = self.within_budget(time, |budget| {
            if !is_asked && calls.has_phases() {
                return (plan.check(calls, budget), budget.has_run_out());
            }
            if self.has_plan && is_asked && is_built_in && self.model.is_none() {
                return (
                    plan.check_only(&self.claims, calls, budget),
                    budget.has_run_out(),
                );
            }
            let mut reports = judged(&checkers, calls, budget);
            if is_built_in && self.initial.is_none() && !calls.has_phases() {
                let again = |calls: &Calls| judged(&checkers, calls, budget);
                notes.extend(self.find_initial(calls, &mut reports, alternatives, again));
            }
            if let Some(others) = self.otherwise(calls, &reports, budget) {
                reports = others;
            } else if !is_asked && evidence(calls).holds().is_err() {
                // Its final reads disagree.
                reports.extend(judged(&[Claim::CONVERGENCE.judge()], calls, budget));
            }
            if !is_asked {
                let mut more = judged(
                    &Claim::judges(&workload::of_final_reads(calls)),
                    calls,
                    budget,
                );
                // Where only final reads show an object, their claims take the place of linearizability.
                let is_unread = |one: &Report| {
                    one.verdict == Verdict::Undecided
                        && one.number("keys_undecided") == Some(0)
                        && one.number("keys_without_reads") > Some(0)
                        && one.number("unexplained").is_none()
                };
                let replaces = matches!(&reports[..], [one] if is_unread(one))
                    && !more.is_empty()
                    && !budget.has_run_out();
                if replaces {
                    reports.clear();
                }
                more.retain(|one| {
                    (replaces || one.verdict == Verdict::Violated)
                        && reports.iter().all(|other| other.checker != one.checker)
                });
                reports.extend(more);
            }
            (reports, budget.has_run_out())
        });
        let is_late = time.is_some_and(|time| begun.elapsed() >= time);
        let advice = has_run_out
            .then(|| self.spent(&reports, &reading.calls, is_late))
            .flatten();
        match (&mut reports[..], advice) {
            ([Report { why: Some(why), .. }], Some(advice)) => *why += &format!("; {advice}"),
            (_, advice) => notes.extend(advice),
        }
        if is_built_in {
            tested::qualify(&mut reports, &reading.calls);
        }
        reports
            .iter_mut()
            .for_each(|report| reading.qualify(report));
        Assessment {
            check: self,
            reading: 0,
            reports,
            notes,
            workload,
            guesses: Guesses::default(),
        }
    }

    /// Says which limit ended a search, if a claim is undecided.
    fn spent(&self, reports: &[Report], calls: &Calls, is_late: bool) -> Option<String> {
        let report = reports
            .iter()
            .find(|report| report.verdict == Verdict::Undecided)?;
        let mut why = match (self.time.filter(|_| is_late), self.memory) {
            (Some(time), _) => format!(
                "the time ran out: raise --time {}",
                humantime_serde::re::humantime::format_duration(time)
            ),
            (None, Some(bytes)) => format!(
                "the memory ran out: raise --memory {}MiB",
                bytes.div_ceil(1 << 20)
            ),
            (None, None) => return None,
        };
        let mut objects = calls.objects().all(calls);
        if report.checker == "linearizable"
            && objects.any(|object| object.kind == ObjectKind::Counter)
        {
            why += ", or check the bounds of reads with --claim counter";
        }
        Some(why)
    }

    fn judge(
        &self,
        plan: &Scenario,
        what: &Path,
        files: &[Recording],
        mut readings: Vec<Reading>,
        recovery: Recovery,
        evidence: &dyn Fn(&Calls) -> Evidence,
    ) -> CheckResult {
        let subject = Subject {
            plan,
            files,
            evidence,
            begun: Instant::now(),
        };
        let assessment = self.agreed(&subject, &mut readings);
        let reading = readings.swap_remove(assessment.reading);
        drop(readings);
        let evidence = evidence(&reading.calls);
        let Assessment {
            check,
            reports,
            mut notes,
            workload,
            mut guesses,
            ..
        } = assessment;
        notes.splice(..0, readings::note(&reading));
        let stated = certificate::Stated {
            flags: check.flags.clone(),
            inferred: readings::phrases(&reading),
        };
        notes.extend(
            check
                .ignored
                .iter()
                .map(|f| format!("every {f} is left out")),
        );
        let Reading {
            calls, warnings, ..
        } = reading;
        let linearizable = reports.iter().find(|r| r.checker == "linearizable");
        let of_level = |report: &&Report| {
            report.verdict == Verdict::Violated && Level::find(&report.checker).is_some()
        };
        let certificate = match linearizable {
            Some(report) => check.certify(&calls, report),
            None => (reports.iter().find(of_level))
                .filter(|_| check.certificate)
                .map(|report| match check.assume.is_empty() {
                    true => certificate::of_cycle(&calls, report),
                    false => Err(AS_RECORDED.to_owned()),
                }),
        };
        let certificate = certificate.map(|text| Ok(stated.add_to(&text?)));
        let mut verdict = RunVerdict::new(plan, &calls, &reports, recovery, evidence);
        // The saved responses name the nodes that were asked, and a fingerprint can depend on those.
        let saved = store::read_file(&what.join(RESPONSES)).unwrap_or_default();
        if let Ok(responses) = serde_json::from_slice(&saved) {
            verdict.note_bugs(&calls, &responses);
        }
        for flags in &mut guesses.commands {
            *flags = format!("{} {flags}", check.command);
        }
        verdict.set_guesses(guesses);
        let nothing = match workload {
            Some(Workload::Nothing(why)) => Some(why),
            _ if calls.is_empty() && calls.nemesis().is_empty() => Some("the history is empty"),
            _ => None,
        };
        if let Some(why) = nothing.filter(|_| verdict.status != Status::NotValid) {
            verdict.status = Status::NothingToCheck;
            verdict.exit_code = verdict.status.exit_code();
            verdict.claims.clear();
            verdict.why = Some(why.to_owned());
        }
        if matches!(verdict.status, Status::Held | Status::Violated) {
            notes.extend(check.nil_reads(&calls));
        }
        if verdict.status == Status::Held && !calls.has_phases() {
            notes.extend(failures(&calls));
        }
        notes.extend(check.weaker(&calls, &reports));
        verdict.notes.extend(notes);
        let warnings = warnings.iter().map(ToString::to_string);
        let why: Vec<String> = verdict.why.take().into_iter().chain(warnings).collect();
        verdict.why = (!why.is_empty()).then(|| why.join("; "));
        let findings = verdict.findings.iter();
        let sql = plan.system.described().and_then(Statements::of);
        let bars = findings.map(|finding| {
            (
                finding.id.clone(),
                timeline::bars(&calls, finding, sql.as_ref()),
            )
        });
        CheckResult {
            name: what.display().to_string(),
            format: None,
            bars: bars.collect(),
            certificate,
            verdict,
            calls: check.calls.then_some(calls),
        }
    }

    /// Applies the flags for what a format leaves open; returns the assumptions, in sentences.
    fn settle(&self, calls: &mut Calls) -> Vec<String> {
        let mut notes = Vec::new();
        if let Some(value) = &self.initial {
            calls.begin_with(value);
        }
        if self.failed_cas_is_mismatch
            && let count @ 1.. = calls.trust_failed_cas()
        {
            let count = many(count, "failed compare-and-set");
            notes.push(format!("{count}: taken as finding another value"));
        }
        if self.nil_is_unknown
            && let count @ 1.. = calls.forget_nil_reads()
        {
            let count = many(count, "read");
            notes.push(format!("{count} of nil: taken as not recorded"));
        }
        calls.assume(&self.assume);
        notes.extend(self.assume.iter().map(|assumption| {
            let needs_order = *assumption != Assumption::SequentialKeys && !calls.has_order();
            let but = match needs_order {
                true => ", which says nothing, as the history has no order of what different sessions did",
                false => "",
            };
            let name = assumption.name();
            format!("registers in transactions: the order of their versions taken from {name}{but}")
        }));
        notes
    }

    /// How reads of nil were understood, if that can change the verdict and no flag says it.
    fn nil_reads(&self, calls: &Calls) -> Option<String> {
        if self.nil_is_unknown || self.model_program.is_some() || calls.has_phases() {
            return None;
        }
        let count = Some(calls.nil_reads()).filter(|count| *count > 0)?;
        let count = many(count, "read");
        Some(format!(
            "{count} of nil: taken as finding no value; --nil unknown takes them as not recorded"
        ))
    }

    /// The workload of a history from another program, unless a flag says what to judge.
    fn workload(&self, calls: &Calls) -> Option<Workload> {
        let asked = self.is_asked() || calls.has_phases();
        let workload = (!asked).then(|| Workload::of(calls)).flatten();
        // Only linearizability has a certificate when it holds.
        workload.filter(|workload| {
            !(self.certificate
                && *workload == Workload::Transactions
                && calls.has_order()
                && !calls.has_appends())
        })
    }

    /// The checkers: those of the claims that were asked for, or the claim that fits the history, or
    /// linearizability.
    fn checkers(&self, workload: Option<&Workload>, calls: &Calls) -> Vec<Box<dyn Checker>> {
        if let Some(command) = &self.model_program {
            return vec![Box::new(model_program::ModelProgram(command.clone()))];
        }
        match workload {
            Some(Workload::Judged(claims)) => return Claim::judges(claims),
            Some(Workload::Transactions) => return vec![Box::new(Isolation::default())],
            Some(Workload::Nothing(_)) => return Vec::new(),
            None => {}
        }
        if self.claims.is_empty() {
            return vec![Box::new(self.linearizable(calls))];
        }
        let mut claims = self.claims.clone();
        claims.sort_unstable();
        claims.dedup();
        let linearizable = claims.contains(&Claim::LINEARIZABLE);
        claims.retain(|claim| *claim != Claim::LINEARIZABLE);
        let mut checkers = Claim::judges(&claims);
        if linearizable {
            checkers.insert(0, Box::new(self.linearizable(calls)));
        }
        checkers
    }

    /// The verdicts on all other claims, for a history without an object of a known model.
    fn otherwise(&self, calls: &Calls, reports: &[Report], budget: &Budget) -> Option<Vec<Report>> {
        let asked = self.is_asked() || calls.has_phases();
        let has_no_verdict = |report: &Report| {
            report.verdict == Verdict::Undecided && report.number("ops_checked") == Some(0)
        };
        if asked || reports.is_empty() || !reports.iter().all(has_no_verdict) {
            return None;
        }
        let others: Vec<Claim> = Claim::all().skip(1).collect();
        let mut reports = judged(&Claim::judges(&others), calls, budget);
        reports.retain(|report| report.verdict != Verdict::Undecided);
        (!reports.is_empty()).then_some(reports)
    }

    fn linearizable(&self, calls: &Calls) -> Linearizable {
        let checker = self.model.map_or(Linearizable::default(), Linearizable::of);
        if calls.has_phases() {
            checker
        } else {
            checker.in_process_order()
        }
    }

    /// A weaker promise that a refuted object may have made, unless a flag says what to judge.
    fn weaker(&self, calls: &Calls, reports: &[Report]) -> Option<String> {
        let mut violated = (reports.iter()).filter(|report| report.verdict == Verdict::Violated);
        let refuted = violated.find(|report| report.checker == Claim::LINEARIZABLE.checker())?;
        if !self.claims.is_empty() || self.model_program.is_some() || calls.has_phases() {
            return None;
        }
        let key = refuted.anomalies.first()?.key.clone().unwrap_or_default();
        let judge = self.linearizable(calls);
        // The key of a register in transactions is none of the history's own.
        let model = judge.model_of(calls, &key);
        let model = model.or_else(|| judge.model_of(calls, &Value::Nil))?;
        workload::weaker(model).map(str::to_owned)
    }

    fn certify(&self, calls: &Calls, report: &Report) -> Option<Result<String, String>> {
        if self.certificate && (self.nil_is_unknown || self.failed_cas_is_mismatch) {
            return Some(Err(AS_RECORDED.to_owned()));
        }
        self.certificate.then(|| {
            let judge = self.linearizable(calls);
            self.within_budget(self.time, |budget| {
                certificate::certificate(&judge, calls, report, budget)
            })
        })
    }

    /// Calls `judge` with a budget that ends when the time is over.
    fn within_budget<T>(&self, time: Option<Duration>, judge: impl FnOnce(&Budget) -> T) -> T {
        let mut budget = Budget::unlimited();
        if let Some(memory) = self.memory {
            budget = budget.with_max_bytes(memory);
        }
        if self.all {
            budget = budget.with_all_contradictions();
        }
        let judge = |budget: &Budget| watch::memory(budget, || judge(budget));
        watch::progress("checking", self.time, || match time {
            Some(time) => budget.run_for(time, judge),
            None => judge(&budget),
        })
    }
}

/// How little a pass rests on, if most operations or most writes were not acknowledged.
fn failures(calls: &Calls) -> Option<String> {
    let (mut all, mut writes) = ([0_i64; 4], [0_i64; 4]);
    if calls.outcome.iter().all(|outcome| *outcome == Kind::Ok) {
        return None;
    }
    for (access, outcome) in calls.accesses().zip(&calls.outcome) {
        all[*outcome as usize] += 1;
        writes[*outcome as usize] += i64::from(access == Access::Writes);
    }
    [(all, "operation"), (writes, "write")]
        .into_iter()
        .find_map(|(counts, noun)| {
            let [ok, failed, unknown] =
                [Kind::Ok, Kind::Fail, Kind::Info].map(|kind| counts[kind as usize]);
            (ok < failed + unknown).then(|| {
                format!(
                    "only {} of {} succeeded: {} failed, and {} had an unknown outcome",
                    thousands(ok),
                    many(ok + failed + unknown, noun),
                    thousands(failed),
                    thousands(unknown)
                )
            })
        })
}

/// The first few values, in words.
pub(crate) fn some_of<'v>(mut values: impl ExactSizeIterator<Item = &'v Value>) -> String {
    let first = Vec::from_iter(values.by_ref().take(3).map(ToString::to_string)).join(", ");
    match values.len() {
        0 => first,
        more => format!("{first} and {}", many(more, "other value")),
    }
}

/// The reports of these checkers, one for each claim.
fn judged(checkers: &[Box<dyn Checker>], calls: &Calls, budget: &Budget) -> Vec<Report> {
    let reports = side_by_side(checkers, calls, budget)
        .into_iter()
        .flat_map(Report::flatten);
    let needs_order =
        |name: &str| Level::find(name).is_none() && checkers::Guarantee::find(name).is_none();
    reports
        .map(
            |report| match needs_order(&report.checker) && !calls.has_order() {
                true => Report::undecided(
                    &report.checker,
                    "the history has no order of what different sessions did",
                ),
                false => report,
            },
        )
        .collect()
}

impl Check {
    /// A history in its first reading, and what was inferred for that.
    pub(crate) fn history(&self, what: &Path) -> Result<(History, Vec<String>), Refused> {
        let reading = self.readings(&self.files(what)?)?.0.swap_remove(0);
        // Only the events show that an operation was answered for another key.
        let history = match reading.calls.has_crossed() {
            true => read_lawful(what, &self.hints)?.0,
            false => reading.calls.whole(),
        };
        Ok((history, readings::phrases(&reading)))
    }
}

fn not_a_run(what: &Path) -> String {
    let campaign = what.join(store::VERDICT).exists();
    let hint = if campaign {
        "it is a campaign; name one of the runs in it"
    } else {
        "name a run's directory or a history file"
    };
    format!("{} holds no {}: {hint}", what.display(), store::PLAN)
}

/// The verdict on one recording as text.
pub(crate) fn summary(result: &CheckResult, width: usize, charset: Charset) -> String {
    let page = Path::new(&result.name).join(REPORT);
    let run = (result.format.is_none() && result.verdict.refutes()).then(|| Recorded {
        verdict: result.verdict.clone(),
        ..Recorded::read(Path::new(&result.name))
    });
    let summary = Summary {
        run: run.as_ref(),
        bars: Some(&result.bars),
        ..Summary::of_run(&result.verdict, page.exists().then_some(&page))
    };
    match result.format {
        None => summary.render(width, charset),
        Some(format) => Summary {
            title: result.name.clone(),
            read_as: Some(format.described()),
            ..summary
        }
        .render(width, charset),
    }
}

/// The verdicts on several recordings: one line each, and how many there are of each kind.
pub(crate) fn table(
    results: &[(PathBuf, Result<CheckResult, Refused>)],
    width: usize,
    charset: Charset,
) -> String {
    let mut counts: BTreeMap<Word, usize> = BTreeMap::new();
    let rows = results.iter().map(|(what, result)| {
        let (word, row) = match result {
            Ok(result) => (result.verdict.word(), row(&result.verdict)),
            Err(refusal) => {
                let sentence = refusal.sentence.clone();
                (Word::NotValid, [String::new(), String::new(), sentence])
            }
        };
        *counts.entry(word).or_default() += 1;
        let about = [word.as_str().to_owned(), what.display().to_string()];
        about.into_iter().chain(row).collect()
    });
    let rows: Vec<Vec<String>> = rows.collect();
    let head = [
        "verdict",
        "history",
        "operations",
        "decided by",
        "first evidence, or why not",
    ];
    let counts = counts
        .iter()
        .map(|(word, count)| match word.as_str().split_once(' ') {
            Some((_, name)) if *word != Word::NothingToCheck => {
                format!("{count} {}", name.to_lowercase().replace(',', ""))
            }
            _ => format!("{count} with nothing to check"),
        });
    format!(
        "{}\n\n{} histories: {}",
        render_within(&head, &rows, width, charset),
        results.len(),
        counts.collect::<Vec<_>>().join(", ")
    )
}

fn row(verdict: &RunVerdict) -> [String; 3] {
    let operations = verdict.figure("linearizable", "ops_checked");
    let finding = verdict.findings.first().map(|finding| {
        let key = finding.key.as_deref().map(|key| format!(" of {key}"));
        format!("{}{}", finding.anomaly, key.unwrap_or_default())
    });
    let of_claim = || verdict.claims.iter().find_map(|claim| claim.why.clone());
    let guess = verdict
        .guesses()
        .condition()
        .map(|condition| format!("it {condition}"));
    let evidence = finding.or(guess).or(verdict.why.clone()).or_else(of_claim);
    [
        thousands(operations.unwrap_or_else(|| verdict.operations())),
        decided_by(verdict).unwrap_or_default(),
        evidence.unwrap_or_default(),
    ]
}

/// The most memory that this process ever had, in megabytes; 0 where the system does not report it.
#[must_use]
pub fn peak_megabytes() -> u64 {
    watch::status("VmHWM") >> 20
}

/// The calls of a recording, repaired where necessary.
pub(crate) fn read_calls(what: &Path) -> Result<Calls, Refused> {
    let loaded = Recording::named(what).and_then(|recording| recording.load());
    loaded.map(|loaded| loaded.calls).map_err(Refused::failed)
}

/// A history that follows the rules, and what was repaired.
pub(crate) fn read_lawful(what: &Path, hints: &Hints) -> Result<(History, Vec<Warning>), Refused> {
    let recording = Recording::named(what)?;
    let (read, _) = recording.history(hints)?;
    read.history()
        .map_err(|error| Refused::not_valid(format!("{}: {error}", what.display())))
}
