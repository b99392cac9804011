//! What a verdict says, in words that all reports share.

use std::collections::BTreeSet;

use checkers::Verdict;
use serde_json::Value;

use super::account::Account;
use super::luck::Luck;
use super::metric::{Metric, UNRECOVERED};
use super::table::thousands;
use super::verdict::word::Word;
use super::verdict::{ClaimVerdict, Finding, RunVerdict, Status};
use super::words::{capital, many, micros, permille, spaced};
use super::{anomaly, conditions, isolation, promise};
use crate::databases;
use crate::nemesis::rounds::Flaw;
use crate::systems::{Promise, SystemName};
use crate::trial::claim::Claim;

/// The most important result in one sentence, and what must be read with it.
pub(crate) fn headline(verdict: &RunVerdict) -> String {
    result(verdict) + &caveats(verdict)
}

/// Lines that say what to do, each with its label.
pub(crate) type Advice = Vec<(&'static str, String)>;

/// Sentences that no headline may leave out, each after a blank.
pub(crate) fn caveats(verdict: &RunVerdict) -> String {
    let mut text = String::new();
    text.extend(super::assertions::unreached([verdict]).map(|sentence| format!(" {sentence}")));
    text.extend(verdict.uncaught().map(|uncaught| format!(" {uncaught}")));
    if let Some(condition) = verdict.guesses().condition() {
        text += &format!(" The verdict {condition}.");
    }
    if let Some(unrecovered) = verdict.unrecovered() {
        text += &format!(" After healing {unrecovered}.");
    }
    if let Some(differ) = verdict.differing() {
        text += &format!(" In the end {differ}.");
    }
    if verdict.status == Status::NotValid && !verdict.violations().0.is_empty() {
        text += " The run is not valid otherwise.";
    }
    if verdict.is_without_faults() && verdict.is_judged() {
        text += " No fault was injected.";
    }
    if let Some(caveat) = verdict
        .situations()
        // The reason for an undecided result says this already.
        .filter(|all| !all.no_second_failover || verdict.word() != Word::Undecided)
        .and_then(|all| all.caveat())
        .filter(|_| !misses_failover(verdict))
    {
        text += &format!(" {caveat}");
    }
    let unnamed = verdict
        .violations()
        .0
        .into_iter()
        .filter(|claim| claim.expected.is_none());
    let unnamed = Vec::from_iter(unnamed.map(|claim| claim.claim.as_str()));
    if verdict.word() == Word::AsExpected && !unnamed.is_empty() {
        text += &format!(" Not in [expect]: {}.", unnamed.join(", "));
    }
    if verdict.violations().0.is_empty() {
        text.extend(
            harms(verdict, verdict.violations().1)
                .map(|harm| format!(" Observed, and not promised otherwise: {harm}.")),
        );
    }
    let mut sentences = conditions::remarks(verdict);
    sentences.extend(super::jobs::Jobs::sentences(std::slice::from_ref(verdict)));
    sentences.extend(
        verdict
            .rounds()
            .filter(|_| verdict.word().passes() && !verdict.has_symptoms())
            .map(|played| played.sentences()),
    );
    if verdict.word().passes() {
        let coverage = verdict.exposure().coverage.filter(|all| {
            !verdict.has_symptoms() && (!all.hit.is_empty() || all.elections > Some(0))
        });
        sentences.extend(coverage.as_ref().map(super::crashes::of_a_pass));
        sentences.extend(conditions::of_a_pass(std::slice::from_ref(verdict)));
    }
    text.extend(sentences.iter().map(|sentence| format!(" {sentence}")));
    text
}

pub(super) fn misses_failover(verdict: &RunVerdict) -> bool {
    verdict.verdict_on(Claim::FAILS_OVER) == Some(Verdict::Violated)
}

/// What to change, each with its label.
pub(crate) fn next_steps(verdict: &RunVerdict, account: Option<&Account>) -> Advice {
    match verdict.section::<super::drill::Figures>() {
        Some(_) => Vec::new(),
        None => [
            conditions::settling_steps(verdict),
            measurements(verdict, account),
            super::remedy::answers(verdict, account.and_then(|one| one.cause)),
            Luck::of(verdict).map(Luck::steps).unwrap_or_default(),
        ]
        .concat(),
    }
}

/// What repeats and the tracer have shown of a cause, each with its label.
fn measurements(verdict: &RunVerdict, account: Option<&Account>) -> Advice {
    let rates = verdict.causes().rates();
    let measured = rates.map(|rates| ("measured", format!("{}: {rates}", verdict.name)));
    let unsynced =
        super::unsynced::hints(verdict).filter(|_| account.is_none_or(|one| one.may_be_unsynced));
    let needs = verdict.causes().needs.map(|words| ("cause", words));
    Vec::from_iter(needs.into_iter().chain(measured).chain(unsynced))
}

/// What these violations come to. One loss is told once.
pub(super) fn harms(verdict: &RunVerdict, mut violated: Vec<&ClaimVerdict>) -> Option<String> {
    let names = Vec::from_iter(violated.iter().map(|claim| claim.claim.as_str()));
    violated.retain(|claim| !super::account::is_told_by(&claim.claim, &names));
    let levels = Vec::from_iter(violated.extract_if(.., |claim| isolation::is_level(&claim.claim)));
    let weakest = levels
        .into_iter()
        .min_by_key(|claim| checkers::Level::find(&claim.claim));
    if violated.len() > 3 {
        // The weakest of them say it all: whatever implies them is refuted, too.
        let weakest = |claim: &&ClaimVerdict| {
            verdict.standing.refuted.contains(&claim.claim)
                || claim.claim == Claim::NO_LOST_WRITES
                || Claim::is_of_every_run(&claim.claim)
        };
        if violated.iter().any(weakest) {
            violated.retain(weakest);
        }
    }
    let harm = violated.into_iter().map(|claim| harm(verdict, claim));
    let of_level = weakest
        .and_then(|claim| verdict.first_finding(claim))
        .map(|finding| format!("transactions showed {}", anomaly::title(&finding.anomaly)));
    // One anomaly can violate several claims.
    let mut said = BTreeSet::new();
    let harm = Vec::from_iter(harm.chain(of_level).filter(|one| said.insert(one.clone())));

    Some(match harm.split_last()? {
        (last, []) => last.clone(),
        (last, others) => format!("{}, and {last}", others.join(", ")),
    })
}

pub(super) fn result(verdict: &RunVerdict) -> String {
    if let Some(harm) = harms(verdict, verdict.violations().0) {
        return isolation::headline(verdict).unwrap_or_else(|| capital(&harm)) + ".";
    }
    if let Some(luck) = Luck::of(verdict).filter(|_| verdict.word() == Word::Undecided) {
        return luck.headline();
    }
    if let Some(why) = conditions::untested(verdict) {
        return format!("Not tested: {why}.");
    }
    let status = match (verdict.word(), verdict.status) {
        (Word::Unexpected, _) => {
            return verdict.decision().causes() + ".";
        }
        (Word::Violated, _) => return "An earlier attempt failed.".into(),
        (Word::Undecided, Status::Held) => Status::Undecided,
        (Word::Held, _) => Status::Held,
        (_, Status::Violated) if verdict.refutes() => Status::Undecided,
        (_, status) => status,
    };
    match status {
        Status::Held => {
            let claims = many(verdict.count(Verdict::Held), "claim");
            format!("No counterexample to {claims} was found.")
        }
        Status::Undecided => {
            let open = verdict.count(Verdict::Undecided).max(1);
            format!(
                "No violation, but {} could not be decided.",
                many(open, "claim")
            )
        }
        Status::NotValid => "This run proves nothing.".into(),
        Status::NothingToCheck => "There was nothing to check.".into(),
        Status::Violated | Status::Unknown => "This run has no verdict.".into(),
    }
}

fn on_keys(verdict: &RunVerdict) -> String {
    match verdict.exposure().lost_keys {
        0 => String::new(),
        keys => format!(", on {}", many(keys, "key")),
    }
}

fn harm(verdict: &RunVerdict, claim: &ClaimVerdict) -> String {
    let shows = |anomaly: &str| {
        verdict
            .first_finding(claim)
            .is_some_and(|first| first.anomaly == anomaly)
    };
    match claim.claim.as_str() {
        "linearizable" => "the history is not linearizable".into(),
        "no-lost-writes" => match verdict.metric(Metric::Lost).filter(|lost| *lost > 0) {
            Some(1) => "1 acknowledged write was lost".into(),
            Some(lost) => format!(
                "{} acknowledged writes were lost{}",
                thousands(lost),
                on_keys(verdict)
            ),
            None if shows("dirty-write") => "a write that failed took effect".into(),
            None => "data is not what was acknowledged".into(),
        },
        "no-stale-reads" => {
            let stale = verdict.metric(Metric::StaleReads).unwrap_or(1);
            let worst = verdict.metric(Metric::BehindMaxUs);
            let worst = worst.map_or(String::new(), |us| format!(", up to {}", micros(us)));
            let were = if stale == 1 { "was" } else { "were" };
            format!("{} {were} stale{worst}", many(stale, "read"))
        }
        "read-after-write" if !shows("phantom-read") => {
            "a read missed an acknowledged write".into()
        }
        "no-crash" => {
            let crashes = claim
                .findings
                .iter()
                .filter_map(|id| verdict.finding(id)?.key.as_deref());
            let nodes: BTreeSet<&str> = crashes.map(|node| node.trim_matches('"')).collect();
            if let [node] = &verdict.exposure().never_started[..]
                && nodes.iter().all(|one| one == node)
            {
                return format!("node {node} never starts again");
            }
            // The row of a campaign has no keys.
            if nodes.is_empty() {
                return "a node crashed".into();
            }
            let noun = if nodes.len() > 1 { "nodes" } else { "node" };
            format!("{noun} {} crashed", Vec::from_iter(nodes).join(", "))
        }

        "invariants" => "an invariant was broken".into(),
        "assertions" => "an assertion in the server failed".into(),
        "procedures" => {
            let flaw = verdict
                .first_finding(claim)
                .and_then(|first| crate::settings::of_data(first.anomaly.clone().into()).ok());
            flaw.map_or("a procedure went wrong", Flaw::harm).into()
        }
        "fails-over" => "the majority took no write without the leader".into(),
        "convergence" if shows("resurrected-delete") => "deleted data came back".into(),
        "convergence" => "the replicas diverged".into(),
        "recovers" => match verdict.figure(UNRECOVERED.0, UNRECOVERED.1) {
            Some(count) => format!("{} did not recover", many(count, "node")),
            None => "no write succeeded after healing".into(),
        },
        other => match super::losses::Losses::of_claim(verdict, other) {
            Some(losses) => losses.to_string(),
            None => verdict
                .first_finding(claim)
                .and_then(|first| anomaly::consequence(&first.anomaly))
                .map_or_else(
                    || format!("the claim “{}” does not hold", spaced(other)),
                    str::to_owned,
                ),
        },
    }
}

/// What happened and what to conclude, in a few sentences with the totals; the first is a headline.
pub(crate) fn story(verdict: &RunVerdict) -> Vec<String> {
    let is_violated = |claim: Claim| verdict.violations().0.iter().any(|one| one.claim == claim);
    let (lost, stale) = (
        verdict.total(Metric::Lost),
        verdict.total(Metric::StaleReads),
    );
    let is_lossy = lost > 0 && is_violated(Claim::NO_LOST_WRITES);
    let is_stale = stale > 0 && !is_lossy && is_violated(Claim::NO_STALE_READS);
    if !is_lossy && !is_stale && (verdict.status, verdict.word()) != (Status::Held, Word::Held) {
        let is_named = isolation::lead(verdict).is_some() && !verdict.violations().0.is_empty()
            || verdict.environment.system.is_empty();
        let who = if is_named {
            String::new()
        } else {
            format!("{}: ", subject(verdict))
        };
        return [
            vec![who + &result(verdict), caveats(verdict).trim().to_owned()],
            isolation::documentation(verdict),
        ]
        .concat();
    }
    let (subject, circumstance) = (subject(verdict), circumstance(verdict));
    // A comma closes the mode before a verb.
    let actor = format!(
        "{subject}{}",
        verdict.environment.mode.as_ref().map_or("", |_| ",")
    );
    let reads = thousands(verdict.total(Metric::ReadsJudged));
    let worst = micros(verdict.total(Metric::BehindMaxUs));
    let mut sentences = Vec::new();
    if is_lossy {
        let (lost, all) = (
            thousands(lost),
            thousands(verdict.total(Metric::Acknowledged)),
        );
        sentences.push(format!(
            "{actor} lost {lost} of {all} acknowledged writes{circumstance}{}.",
            on_keys(verdict)
        ));
        // An upgrade loses what is old, and not what came within some time.
        sentences.extend(extent(verdict).filter(|_| verdict.exposure().upgraded_to.is_none()));
    }
    if is_stale {
        let stale = thousands(stale);
        sentences.push(format!(
            "{subject}: {stale} of {reads} reads were stale{circumstance}, the worst by at least {worst}."
        ));
    }
    let both = [Claim::NO_LOST_WRITES, Claim::NO_STALE_READS];
    if both.iter().all(|claim| verdict.claim(*claim).is_some()) && verdict.status == Status::Held {
        sentences.push(format!(
            "{actor} lost no acknowledged write, and no read was stale{circumstance}."
        ));
    }
    if sentences.is_empty() {
        sentences.push(result(verdict));
    }
    sentences.insert(1, caveats(verdict).trim().to_owned());
    sentences.retain(|sentence| !sentence.is_empty());
    let writable = verdict.metric(Metric::WritablePermille);
    if let Some(writable) = writable.filter(|share| *share < 990) {
        let blocked = permille(1000 - writable);
        sentences.push(format!(
            "No writes were accepted for {blocked} of the load's time."
        ));
    }
    if is_lossy || is_stale {
        let must = if is_lossy {
            "an acknowledged write must survive that"
        } else {
            "a read must see the latest acknowledged write"
        };
        sentences.push(format!("Do not use this configuration where {must}."));
    }
    sentences
}

/// Who acknowledged the writes that were lost, within which time, and how many that would be at
/// another rate.
fn extent(verdict: &RunVerdict) -> Option<String> {
    let figures = verdict.figures.get("loss")?;
    let nodes = figures.get("lost_by_node")?.as_object()?;
    let windows = figures.get("loss_windows")?.as_array()?;
    let moment = |window: &Value, name: &str| window.get(name).and_then(Value::as_i64);
    let lengths = windows
        .iter()
        .map(|window| Some(moment(window, "to_ms")? - moment(window, "from_ms")?));
    let ms = lengths.sum::<Option<i64>>().filter(|ms| *ms > 0)?;
    // Where nodes forward writes, the history names none.
    let names = Vec::from_iter(nodes.keys().map(|name| {
        if name == "unknown" {
            "the cluster"
        } else {
            name
        }
    }));
    Some(format!(
        "The lost writes were acknowledged by {} within {}; at 1,000 writes a second that would be about {}.",
        names.join(" and "),
        micros(ms * 1000),
        thousands(ms)
    ))
}

/// When and where the system was tested, and what its makers promise.
pub(crate) fn background(verdict: &RunVerdict) -> Vec<String> {
    let environment = &verdict.environment;
    let hosts = environment.hosts.values();
    let systems: BTreeSet<&str> = hosts.clone().map(|host| host.system.as_str()).collect();
    let systems = Vec::from_iter(systems).join(" and ");
    let offsets = hosts.filter_map(|host| host.clock_offset_ms);
    let offset = offsets.map(f64::abs).reduce(f64::max);
    let tested = environment.began.as_ref().map(|began| {
        let on = match environment.hosts.len() {
            0 => String::new(),
            count => format!(" on {} with {systems}", many(count, "host")),
        };
        let clocks = offset.map_or(String::new(), |offset| {
            let offset = offset.max(0.1);
            format!("; their clocks were within {offset} ms of the control machine's")
        });
        format!("Tested {began}{on}{clocks}.")
    });
    let promise = promise::relevant(verdict);
    let promise = promise.map(|promise| {
        let Promise { quote, source } = promise;
        format!("Its documentation says: “{quote}” ({source})")
    });
    tested.into_iter().chain(promise).collect()
}

/// The system under test: its name and version, or the mode of the reference nodes.
pub(crate) fn system(verdict: &RunVerdict) -> String {
    let environment = &verdict.environment;
    let name = match (
        environment.system.as_str(),
        databases::find(&environment.system),
    ) {
        (_, Some(database)) => database.title(),
        // A system of the user's own has the name that its file gives.
        (name, _) if !SystemName::ALL.iter().any(|system| system.as_str() == name) => name,
        _ => {
            let mode = verdict.label.as_ref().map(|label| label.mode.as_str());
            return mode.map_or("the reference nodes".into(), |mode| {
                format!("the reference nodes ({mode})")
            });
        }
    };
    let name = super::remedy::product(verdict).unwrap_or_else(|| name.to_owned());
    let new = verdict.exposure().upgraded_to;
    let [old, new] = [&environment.version, &new].map(|one| Some(bare(one.as_ref()?, &name)));
    match (old, new) {
        (Some(old), Some(new)) if old != new => format!("{name} {old} to {new}"),
        (Some(version), _) => format!("{name} {version}"),
        (None, _) => name,
    }
}

/// Returns the system with its replication mode, as every headline names it.
pub(crate) fn tested(verdict: &RunVerdict) -> String {
    system(verdict)
        + &String::from_iter(
            verdict
                .environment
                .mode
                .iter()
                .map(|mode| format!(", {mode}")),
        )
}

/// The system at the start of a sentence. A shipped name keeps its spelling, such as etcd.
pub(crate) fn subject(verdict: &RunVerdict) -> String {
    let (name, text) = (&verdict.environment.system, tested(verdict));
    match databases::find(name) {
        Some(_) if text.starts_with(name) => text,
        _ => capital(&text),
    }
}

/// The version in what `--version` prints: without the product's name before it, and the details of its build.
pub(crate) fn bare<'v>(version: &'v str, name: &str) -> &'v str {
    let Some((_, rest)) =
        (version.split_once(' ')).filter(|(word, _)| word.eq_ignore_ascii_case(name))
    else {
        // Such as "db-server (Suite) 1.2".
        return version
            .rsplit_once(") ")
            .filter(|(program, _)| program.starts_with(name))
            .map_or(version, |(_, number)| number);
    };
    let rest = rest.trim_start_matches("version ");
    rest.split_once(" (").map_or(rest, |(number, _)| number)
}

/// ` when its leader was killed`, if the run had faults of one kind.
fn circumstance(verdict: &RunVerdict) -> String {
    let injected = verdict.faults.iter().filter_map(|fault| {
        let what = match fault.fault.as_str() {
            "failover" => return Some(" in a failover".to_owned()),
            "kill" => "was killed",
            "power-loss" => "lost power",
            "pause" => "was paused",
            "partition" => "was partitioned",
            _ => return None,
        };
        let who = match fault
            .record()
            .target
            .as_ref()
            .and_then(|target| target.as_str())
        {
            Some("leader") => "its leader",
            Some("follower") => "a follower",
            Some("all") => "every node",
            _ if fault.nodes().len() > 1 => "more than one node",
            _ => "a node",
        };
        Some(format!(" when {who} {what}"))
    });
    let mut injected: Vec<String> = injected.collect();
    injected.dedup();
    match injected.as_slice() {
        [] => String::new(),
        [one] => one.clone(),
        _ => " under faults".into(),
    }
}

/// How many claims have which verdict: `1 violated, 2 held`.
pub(crate) fn counts(verdict: &RunVerdict) -> String {
    let count = |word| {
        verdict
            .claims
            .iter()
            .filter(|claim| outcome(verdict, claim).1 == word)
            .count()
    };
    let counts = ["violated", "observed", "held", "undecided"].map(|word| (count(word), word));
    let counts = counts.iter().filter(|(count, _)| *count > 0);
    let counts: Vec<String> = counts
        .map(|(count, word)| format!("{count} {word}"))
        .collect();
    counts.join(", ")
}

/// The sign and the word for a claim.
pub(crate) fn outcome(verdict: &RunVerdict, claim: &ClaimVerdict) -> (&'static str, &'static str) {
    match claim.verdict {
        Verdict::Held => ("✓", "held"),
        Verdict::Undecided => ("?", "undecided"),
        Verdict::Violated if verdict.breaks(claim) => ("✗", "violated"),
        // Nothing allows the violation, but the file must say whether it counts.
        Verdict::Violated
            if verdict.word() == Word::Undecided
                && verdict
                    .decision()
                    .failing()
                    .any(|test| test.name == claim.claim) =>
        {
            ("?", "violated")
        }
        Verdict::Violated => ("!", "observed"),
    }
}

/// How much there was to judge for a claim; empty if that is not known.
pub(crate) fn checked(verdict: &RunVerdict, claim: &str) -> String {
    let measured = claim.parse::<Claim>().ok().and_then(|claim| {
        let of_level =
            isolation::is_level(claim.as_str()).then_some(("transactions", "transaction"));
        claim.measures().chain(of_level).find_map(|(figure, noun)| {
            Some(many(verdict.figure(&claim.reported_as(), figure)?, noun))
        })
    });
    measured.unwrap_or_default()
}

/// A finding by its name: `F1  lost-write of r1`.
pub(crate) fn named(finding: &Finding) -> String {
    let of = anomaly::before_key(finding);
    let key = finding.key.as_deref().map(|key| format!(" {of} {key}"));
    format!(
        "{}  {}{}",
        finding.id,
        anomaly::label(finding),
        key.unwrap_or_default()
    )
}

/// The head of [`claim_rows`].
pub(crate) const CLAIMS: [&str; 4] = ["claim", "verdict", "checked", "first evidence"];

/// A row for each claim.
pub(crate) fn claim_rows(verdict: &RunVerdict) -> Vec<Vec<String>> {
    let row = |claim: &ClaimVerdict| {
        let first = verdict.first_finding(claim);
        let evidence = first.map(|finding| named(isolation::original(verdict, finding)));
        vec![
            claim.claim.clone(),
            <[&str; 2]>::from(outcome(verdict, claim)).join(" "),
            checked(verdict, &claim.claim),
            // A reason that concerns the whole run stands above the table.
            evidence
                .or(claim.why.clone().filter(|_| claim.why != verdict.why))
                .unwrap_or_default(),
        ]
    };
    verdict.claims.iter().map(row).collect()
}

/// Which algorithms decided how many objects: "by blocks", or "by blocks 3, frontier 1".
pub(crate) fn decided_by(verdict: &RunVerdict) -> Option<String> {
    let figures = verdict.figures.get("linearizable")?.as_object()?;
    let by = figures.iter().filter_map(|(name, count)| {
        let name = name.strip_prefix("keys_by_")?.replace('_', "-");
        Some((name, count.as_u64().filter(|count| *count > 0)?))
    });
    let by: Vec<(String, u64)> = by.collect();
    match by.as_slice() {
        [] => None,
        [(name, _)] => Some(format!("by {name}")),
        several => {
            let parts = several
                .iter()
                .map(|(name, count)| format!("{name} {count}"));
            Some(format!("by {}", parts.collect::<Vec<_>>().join(", ")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Finding, RunVerdict};

    #[test]
    fn a_headline_gives_each_consequence_once() {
        let mut verdict = RunVerdict::default();
        for (claim, anomaly) in [
            ("watch", "watch-gap"),
            ("set", "dirty-read"),
            ("set-full", "dirty-read"),
        ] {
            let of =
                serde_json::json!({"claim": claim, "verdict": "violated", "findings": [claim]});
            verdict.claims.push(serde_json::from_value(of).unwrap());
            verdict.findings.push(Finding {
                id: claim.into(),
                claim: claim.into(),
                anomaly: anomaly.into(),
                ..Finding::default()
            });
        }
        assert_eq!(
            super::harms(&verdict, verdict.claims.iter().collect()).unwrap(),
            "a watch skipped an event, and a read returned a write that had failed"
        );
    }

    #[test]
    fn a_headline_names_the_anomaly_that_did_not_show() {
        let claim = serde_json::json!({"claim": "no-stale-reads", "verdict": "held", "expected": "violated"});
        let verdict = RunVerdict {
            status: super::Status::Held,
            claims: vec![serde_json::from_value(claim).unwrap()],
            ..RunVerdict::default()
        };
        assert_eq!(
            super::result(&verdict),
            "no-stale-reads held, and the trial expects a violation."
        );
    }

    #[test]
    fn a_version_does_not_repeat_the_name_of_its_product() {
        for (said, version) in [
            ("Store version 2.1 (commit 2fca)", "2.1"),
            ("store 2.1", "2.1"),
            ("15.2 (Debian)", "15.2 (Debian)"),
        ] {
            assert_eq!(super::bare(said, "store"), version);
        }
    }
}
