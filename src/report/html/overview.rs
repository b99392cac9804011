//! The first screen: the verdict in a sentence, the claims, what was tested, the commands.

use std::collections::BTreeMap;

use checkers::Verdict;

use super::Story;
use super::markup::{Cell, Long, Markup, Prose, table, text};
use crate::report::causes::REPEATS;
use crate::report::describe::{self, checked, counts};
use crate::report::metric::Metric;
use crate::report::recorded::Recorded;
use crate::report::verdict::word::Word;
use crate::report::verdict::{ClaimVerdict, Outcomes, RunVerdict, Status};
use crate::report::windows::is_fault;
use crate::report::words::{capital, many, seconds, share, spaced};
use crate::report::{isolation, results};
use crate::store::PLAN;
use crate::trial::claim::Claim;

pub(crate) fn banner(page: &mut Markup, story: &Story<'_>) {
    let verdict = &story.recorded.verdict;
    let label = verdict.label.as_ref();
    let label = label.map_or(String::new(), |label| {
        format!("{}, {} ", label.mode, label.fault)
    });
    let seed = match story.recorded.is_run() {
        true => format!("seed {}", verdict.seed),
        false => String::new(),
    };
    // The commands of `reproduce`: a history can only be judged again.
    let (command, does) = match story.recorded.is_run() {
        true => (1, "runs it again"),
        false => (0, "checks it again"),
    };
    page.add(
        r##"<div class="top"><span><code>{}</code> {}{}</span><span
        class="btns script"><button class="btn" type="button" data-copy="#cmd{}">Copy the command that
        {}</button> <button class="btn" type="button" id="theme">Theme:
        auto</button></span></div>
"##,
        &[&verdict.name, &label, &seed, &command, &does],
    );
    let class = class(verdict.word());
    let headline = describe::story(verdict);
    page.add(
        r#"<div role="region" aria-labelledby="h1" class="{}"><div class="word">{}
        <span>{}</span></div><h1 id="h1">{}</h1>
"#,
        &[
            &class,
            &verdict.word().as_str(),
            &result(verdict),
            &headline.first().map_or("", String::as_str),
        ],
    );
    let more = headline.iter().skip(1).map(String::as_str);
    let more: Vec<&str> = more.collect();
    if !more.is_empty() {
        page.add(r#"<p class="lede">{}</p>"#, &[&Prose(&more.join(" "))]);
    }
    for sentence in introduction(story) {
        page.add(r#"<p class="lede">{}</p>"#, &[&sentence]);
    }
    if story.recorded.calls.is_untimed() {
        let note = "The history has no times: on this page each event takes a millisecond.";
        page.add(r#"<p class="note">{}</p>"#, &[&note]);
    }
    if !story.recorded.missing.is_empty() {
        page.add(
            r#"<div class="missing"><b>This report is incomplete.</b><ul>"#,
            &[],
        );
        for what in story.recorded.missing.iter().take(20) {
            page.add("<li>{}</li>", &[what]);
        }
        page.add("</ul></div>", &[]);
    }
    let refuted = verdict
        .violations()
        .0
        .into_iter()
        .filter(|_| story.account.is_none())
        // Others are refuted only because a weaker claim is.
        .filter(|claim| {
            let first = isolation::example(verdict, claim);
            claim.findings.is_empty() || first.is_some_and(|finding| finding.claim == claim.claim)
        });
    let refuted: Vec<&ClaimVerdict> = refuted.take(8).collect();
    if !refuted.is_empty() {
        page.add(r#"<ul class="finds">"#, &[]);
        for claim in refuted {
            let what = format!("finding against {}", spaced(&claim.claim));
            let total = many(claim.findings.len(), &what);
            let (count, what) = total.split_once(' ').unwrap_or_default();
            let first = claim.findings.first().map_or("findings", String::as_str);
            page.add(
                r##"<li><a href="#{}"><span class="n">{}</span><span class="t">{}</span><span
                class="d">for example {}</span></a></li>"##,
                &[&first, &count, &what, &first],
            );
        }
        page.add("</ul>", &[]);
    }
    page.add("</div>\n", &[]);
}

pub(super) fn class(word: Word) -> &'static str {
    match word {
        Word::Violated | Word::Unexpected => "verdict bad",
        Word::Held => "verdict ok",
        _ => "verdict unk",
    }
}

/// `4 claims: 3 violated, 1 held`
fn result(verdict: &RunVerdict) -> String {
    if verdict.status == Status::Unknown || verdict.claims.is_empty() {
        return String::new();
    }
    let claims = many(verdict.claims.len(), "claim");
    format!("{claims}: {}", counts(verdict))
}

/// Why, and whether it was expected, in a few sentences.
fn introduction(story: &Story<'_>) -> Vec<String> {
    let verdict = &story.recorded.verdict;
    let why = verdict
        .why
        .as_ref()
        .map(|why| capital(&format!("{}.", why.trim_end_matches('.'))));
    let mut sentences = Vec::from_iter(why);
    let unmet = verdict
        .claims
        .iter()
        .filter(|claim| !claim.as_expected && claim.verdict == Verdict::Held);
    let unmet: Vec<String> = unmet.map(|claim| spaced(&claim.claim)).collect();
    if !unmet.is_empty() {
        sentences.push(format!("Not what the trial expects: {}.", unmet.join(", ")));
    }
    sentences
}

/// A verdict in its colour.
pub(crate) fn tag(verdict: &str) -> Markup {
    let class = match verdict {
        "violated" => "tag bad",
        "held" | "checked" => "tag ok",
        _ => "tag unk",
    };
    Markup::with(r#"<span class="{}">{}</span>"#, &[&class, &verdict])
}

/// Every claim with its verdict.
pub(crate) fn claims(story: &Story<'_>) -> Markup {
    let verdict = &story.recorded.verdict;
    if verdict.claims.is_empty() {
        return Markup::of("<p>No claim was checked.</p>");
    }
    let rows = verdict.claims.iter().map(|claim| {
        let mut name = Markup::with("<b>{}</b>", &[&claim.claim]);
        if let Ok(known) = claim.claim.parse::<Claim>() {
            name.add(r#"<br><span class="note">{}</span>"#, &[&known.meaning()]);
        }
        let mut evidence = Markup::default();
        for id in claim.findings.iter().take(3) {
            evidence.add(r##"<a href="#{}">{}</a> "##, &[id, id]);
        }
        if claim.findings.len() > 3 {
            evidence.add("and {} more ", &[&(claim.findings.len() - 3)]);
        }
        evidence.add("{}", &[&claim.why.as_deref().unwrap_or_default()]);
        if evidence.is_empty() {
            evidence = Markup::of("no counterexample in this run");
        }
        let expected = claim.expected.map_or("–", results::word);
        let unmet = if claim.as_expected { "" } else { ": not met" };
        vec![
            Cell::Markup(name),
            Cell::Markup(tag(describe::outcome(verdict, claim).1)),
            text(format!("{expected}{unmet}")),
            text(checked(verdict, &claim.claim)),
            Cell::Markup(evidence),
        ]
    });
    let mut page = table(
        "Claims",
        "Claim|Verdict|The plan expects|Checked|Evidence",
        rows,
    );
    page.add(
        r#"<p class="note">A violation is a proof: no legal order explains the operations that it
        names. “Held” means only that this run holds no counterexample. “Any” means that the mode
        promises nothing of the kind.</p>"#,
        &[],
    );
    page
}

/// Returns what a pass does not prove.
pub(crate) fn limits(_: &Story<'_>) -> Markup {
    Markup::of(
        r#"<p>A test can find violations, but it cannot prove that there are none. What no operation touched during a fault was not tested
 under that fault. All times are from the clock of the control node. An operation of unknown outcome may have taken effect at any time
 after its invocation, or never.</p>"#,
    )
}

/// Which situations the run reached.
pub(crate) fn situations(story: &Story<'_>) -> Markup {
    story
        .recorded
        .verdict
        .situations()
        .as_ref()
        .map(super::pages::situations_table)
        .unwrap_or_default()
}

/// Eight facts about the run; of a history alone there are three.
pub(crate) fn tested(story: &Story<'_>) -> Markup {
    let recorded = story.recorded;
    let verdict = &recorded.verdict;
    let planned = |path: &str| recorded.planned(path).unwrap_or_else(|| "not known".into());
    let mut page = Markup::of("<div class=\"facts\">");
    let mut fact = |name: &str, value: &str, more: &str| {
        page.add(
            r#"<div><div class="k">{}</div><div class="v">{}</div>{}</div>"#,
            &[&name, &value, &more],
        );
    };
    let is_run = recorded.is_run();
    if is_run {
        let mode = verdict.label.as_ref().map_or("", |label| &label.mode);
        let system = recorded.planned("own.name");
        fact("System", &system.unwrap_or_else(|| planned("system")), mode);
    }
    let (mut names, groups) = (recorded.nodes(), verdict.groups());
    let grouped = groups.iter().map(|(_, members)| members.len()).sum();
    let nodes = many(names.len().max(grouped), "node");
    names.sort_unstable();
    names.truncate(12);
    if is_run {
        let titled = Vec::from_iter(
            groups
                .iter()
                .map(|(title, members)| format!("{title}: {}", members.join(" "))),
        );
        fact(
            "Cluster",
            &nodes,
            &if groups.is_empty() {
                names.join(" ")
            } else {
                titled.join("; ")
            },
        );
        let clients = format!("{} clients", planned("load.clients"));
        let asks = format!("each asks: {}", planned("load.clients-ask"));
        fact("Clients", &clients, &asks);
        let seed = verdict.seed.to_string();
        fact("Seed", &seed, "fixes operations, keys and faults");
    }
    let load = match verdict.metric(Metric::LoadMs).filter(|_| is_run) {
        Some(ms) => format!(
            "{} of it under load",
            seconds(ms.unsigned_abs() * 1_000_000)
        ),
        None => String::new(),
    };
    fact("Length", &seconds(story.length), &load);
    let outcomes = verdict.coverage.values();
    let [ok, fail, info] = outcomes.map(Outcomes::counts).fold([0; 3], |sum, counts| {
        [0, 1, 2].map(|outcome| sum[outcome] + counts[outcome])
    });
    let all = ok + fail + info;
    let [ok, fail, info] = [ok, fail, info].map(|part| share(part, all));
    let parts = format!("{ok} ok, {fail} failed, {info} unknown");
    fact("Operations", &many(all, "operation"), &parts);
    let kinds = verdict.coverage.iter().take(12);
    let kinds = kinds.map(|(name, of)| format!("{name} {}", share(of.counts().iter().sum(), all)));
    let kinds: Vec<String> = kinds.collect();
    let workload = match is_run {
        true => planned("load.workload"),
        false => many(verdict.coverage.len(), "kind of operation"),
    };
    fact("Workload", &workload, &kinds.join(", "));
    if !is_run && verdict.faults.is_empty() {
        page.add("</div>\n", &[]);
        return page;
    }
    let mut faults: BTreeMap<&str, usize> = BTreeMap::new();
    let injected = verdict.faults.iter().filter(|fault| is_fault(&fault.fault));
    let proven = injected
        .clone()
        .filter(|fault| fault.done_ms.is_some())
        .count();
    for fault in injected {
        *faults.entry(&fault.fault).or_default() += 1;
    }
    let injected: usize = faults.values().sum();
    let names: Vec<String> = faults
        .iter()
        .map(|(name, n)| format!("{n} {name}"))
        .collect();
    let names = if names.is_empty() {
        "none planned".to_owned()
    } else {
        names.join(", ")
    };
    fact(
        "Faults",
        &format!("{injected} injected, {proven} proven"),
        &names,
    );
    page.add("</div>\n", &[]);
    for sentence in describe::background(verdict) {
        page.add(r#"<p class="note">{}</p>"#, &[&Prose(&sentence)]);
    }
    page
}

/// The commands that check again, run again, and show the smallest schedule.
pub(crate) fn reproduce(story: &Story<'_>) -> Markup {
    let mut page = Markup::default();
    let reproduce = &story.recorded.verdict.reproduce;
    if !story.recorded.is_run() {
        for (number, command) in reproduce.iter().enumerate() {
            line(&mut page, number, command);
        }
        return page;
    }
    let has = |name: &str| story.recorded.directory.join(name).exists();
    let trial = REPEATS.into_iter().find(|name| has(name)).unwrap_or(PLAN);
    let verb = if on_hosts_only(story.recorded) {
        "run"
    } else {
        "sim"
    };
    let mut commands = vec![
        (
            "In the directory of the run, this checks the recorded history again:",
            "schism check .".to_owned(),
        ),
        (
            "This runs the trial again. The seed repeats its choices, but not its timing:",
            format!("schism run {trial}"),
        ),
        match has("min-schedule.toml") {
            true => (
                "This is the smallest trial that still shows it:",
                format!("schism {verb} min-schedule.toml"),
            ),
            false => (
                "This looks for a smaller trial, and writes this page again:",
                "schism shrink . && schism report .".to_owned(),
            ),
        },
    ];
    let bugs = story.recorded.verdict.failing_bugs();
    if bugs.iter().any(|bug| bug.causes.disks_show_it) {
        commands.push((
            "This shows it again from the kept disks:",
            "schism run . --from-disks".to_owned(),
        ));
    }
    for (number, (what, command)) in commands.iter().enumerate() {
        page.add(r#"<p class="note">{}</p>"#, &[what]);
        line(&mut page, number, command);
    }
    page
}

/// Whether the system under test cannot be simulated, as far as the plan names it.
fn on_hosts_only(recorded: &Recorded) -> bool {
    let simulated = ["leader-follower", "raft", "multi-leader", "leaderless"];
    let system = recorded.planned("system");
    system.is_some_and(|system| !simulated.contains(&system.as_str()))
}

fn line(page: &mut Markup, number: usize, command: &str) {
    let id = format!("cmd{number}");
    page.add(
        r##"<div class="cmdrow"><pre class="cmd" tabindex="0" role="region"
        aria-label="Command {}" id="{}">{}</pre><button class="btn script" type="button"
        data-copy="#{}">Copy</button></div>
"##,
        &[&(number + 1), &id, &Long(command, 2000), &id],
    );
}
