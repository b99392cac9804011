//! The bug report of an archive, in Markdown. What a server or a user wrote stands in code blocks.

use std::path::Path;

use crate::hosts::disks::DISKS;
use crate::nemesis::rounds::Procedure;
use crate::report::account::Account;
use crate::report::causes::REPEATS;
use crate::report::escape::one_line;
use crate::report::recorded::Recorded;
use crate::report::table::Charset;
use crate::report::{conditions, describe, terminal};
use crate::store::{DIAGNOSIS, PLAN};
use crate::trial::Scenario;
use crate::trial::evidence::Observed;
use crate::{secrets, settings};

const WIDTH: usize = 240;
/// Enough for a whole chain, any crash of which can be the cause.
const CRASHES: usize = 22;

fn block(text: &str) -> String {
    let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(longest.max(2) + 1);
    format!(
        "{fence}\n{}\n{fence}\n\n",
        text.trim_end().trim_start_matches('\n')
    )
}

fn prose(text: &str) -> String {
    let escape = |c: char| {
        "\\`*_[]<>#@&"
            .contains(c)
            .then_some('\\')
            .into_iter()
            .chain([c])
    };
    String::from_iter(one_line(text).chars().flat_map(escape)) + "\n\n"
}

/// None if the run found nothing.
pub(super) fn text(run: &Recorded, plan: &Scenario, archive: &Path) -> Option<String> {
    let verdict =
        Some(&run.verdict).filter(|verdict| verdict.refutes() || verdict.has_symptoms())?;
    let story = describe::story(verdict);
    let mut text = format!("# {}", prose(story.first()?));
    text += &prose(
        &[&story[1..], &describe::background(verdict)]
            .concat()
            .join(" "),
    );
    text += &format!("## What happened\n\n{}", counterexample(run));
    text.extend(procedures(run, plan));
    let later = crate::report::causes::later(&run.directory);
    text += "## How often\n\n";
    match verdict.causes().rates() {
        Some(rates) => text += &prose(&format!("Measured: {rates}.")),
        None if later.is_empty() => text += &prose("It was seen once, and not repeated."),
        None => {}
    }
    text.extend((!later.is_empty()).then(|| block(&later.join("\n"))));
    text.extend(
        std::fs::read_to_string(run.directory.join(super::FINDING)).map(|found| block(&found)),
    );
    text.extend(
        conditions::other_runs(verdict)
            .iter()
            .map(|(what, result)| prose(&format!("{what}: {result}"))),
    );
    text += &format!("## Versions and settings\n\n{}", set_up(run, plan));
    Some(text + &format!("## To reproduce\n\n{}", commands(run, plan, archive)))
}

fn counterexample(run: &Recorded) -> String {
    let mut text = match (Account::lead(run), run.verdict.findings.first()) {
        (Some(account), _) => block(&account.text(run, 12, WIDTH)),
        (_, Some(first)) => block(&terminal::proof(run, first, 120, Charset::Unicode)),
        _ => block(run.verdict.why.as_deref().unwrap_or_default()),
    };
    let seen = Observed::of(&run.calls).unwrap_or_default().seen;
    if let Some(tally) = seen
        .at_points
        .filter(|tally| !tally.crashes.is_empty() && tally.story.is_empty())
    {
        let last = tally.crashes.iter().rev().take(CRASHES).rev();
        let lines = last.map(|crash| {
            let mut faults = run.verdict.faults.iter();
            let fault = faults.find(|one| one.record().fault_id == Some(crash.fault_id));
            let seconds = fault.map_or(0.0, |one| one.begun_ms as f64 / 1e3);
            format!("{seconds:7.1} s  {crash}\n")
        });
        text += &format!("The last crashes:\n\n{}", block(&String::from_iter(lines)));
    }
    // The stack after a fatal line names the function.
    let stack = seen.crashes.first().and_then(|crash| {
        let fatal = crate::hosts::fatal::logged(crash.log.first()?);
        crate::report::account::logs::kept(&run.directory)
            .filter(|log| log.node == crash.node)
            .find_map(|log| {
                let lines = Vec::from_iter(log.text.lines());
                let at = lines.iter().position(|line| line.contains(fatal))?;
                Some(String::from_iter(
                    lines[at.saturating_sub(12)..]
                        .iter()
                        .take(31)
                        .map(|line| format!("{line:.900}\n")),
                ))
            })
    });
    text.extend(stack.map(|stack| format!("Its log:\n\n{}", block(&stack))));
    let others = (run.verdict.claims.iter())
        .filter_map(|claim| run.verdict.first_finding(claim))
        .map(|first| format!("{} {} ({})\n", first.id, first.anomaly, first.claim));
    let others = Vec::from_iter(others);
    if others.len() > 1 {
        let all = block(&others.concat());
        text += &format!("The first finding of each violated claim:\n\n{all}");
    }
    text
}

/// All that an operator did, and the commands. An earlier step may be the cause.
fn procedures(run: &Recorded, plan: &Scenario) -> Option<String> {
    let (operations, system) = plan
        .rounds()
        .filter(|_| plan.runs_procedures())
        .zip(plan.system.described())?;
    let tally = Observed::of(&run.calls)?.seen.at_points?;
    let told = tally.story.iter().map(|one| {
        let seconds = one.at_ms as f64 / 1e3;
        format!("{seconds:7.1} s  {}\n", one_line(&one.words))
    });
    let mut text = format!("## The procedures\n\n{}", block(&String::from_iter(told)));
    text.extend(
        (tally.operations.and_then(|all| all.untested))
            .map(|why| format!("Not finished:\n\n{}", block(&why))),
    );
    let steps = settings::to_data(&system.steps);
    let mut names = Vec::from_iter(operations.procedures.iter().flat_map(|one| one.steps()));
    names.dedup();
    for name in names {
        text.extend(
            (steps[name]["run"].as_str())
                .map(|command| format!("The step `{name}`:\n\n{}", block(command))),
        );
    }
    if operations.has(&Procedure::Actions) {
        for (name, command) in &system.operations.actions {
            text += &(prose(&format!("The action {name}:")) + &block(command));
        }
    }
    Some(text)
}

fn set_up(run: &Recorded, plan: &Scenario) -> String {
    let mut text = format!(
        "{}, {}; {} clients, workload {}\noptions: {}\n",
        describe::tested(&run.verdict),
        crate::report::words::many(plan.node_count(), "node"),
        plan.load.clients,
        plan.load.workload,
        plan.system.configuration()
    );
    text.extend(
        run.verdict
            .exposure()
            .proved
            .iter()
            .map(|words| format!("{words}\n")),
    );
    text.extend(plan.faults.iter().take(6).map(|fault| {
        let mut keys = settings::to_data(fault);
        keys.as_object_mut().map(|keys| keys.remove("tried"));
        format!("fault: {keys}\n")
    }));
    let roles = plan
        .system
        .described()
        .into_iter()
        .flat_map(|system| system.roles());
    let starts = roles.flat_map(|role| {
        role.processes
            .into_iter()
            .filter_map(|one| one.run)
            .chain(role.steps.start.map(|step| step.run))
    });
    block(&text)
        + &String::from_iter(
            starts.map(|start| format!("A node starts with:\n\n{}", block(&start))),
        )
}

fn commands(run: &Recorded, plan: &Scenario, archive: &Path) -> String {
    let has = |name: &str| archive.join(name).exists();
    let mut all = Vec::from_iter(
        secrets::variables(&plan.to_toml())
            .iter()
            .map(|name| format!("read -r {name}; export {name}   # a secret of the system file")),
    );
    all.push(format!(
        "schism run {}   # fails while the bug is there",
        REPEATS.into_iter().find(|name| has(name)).unwrap_or(PLAN)
    ));
    all.extend((has(DISKS) && run.verdict.may_show_on_disks()).then(|| {
        "schism run . --from-disks   # shows it from the kept data, and opens a shell there"
            .to_owned()
    }));
    let mut text = format!(
        "With schism {} or newer, in the unpacked archive:\n\n{}",
        env!("CARGO_PKG_VERSION"),
        block(&all.join("\n"))
    );
    text.extend(plan.system.described().map(|_| super::WARNING));
    text.extend((plan.uses_lab() && plan.system.described().is_some()).then_some("To test a fix, give `schism run .` the flag `--against` with the option for its version or binary.\n"));
    text.extend(
        has(DISKS).then_some("`disks` has the data of each node, as its last crashes left it.\n"),
    );
    text.extend(
        has(DIAGNOSIS).then_some("`diagnosis` has the state of each node after healing.\n"),
    );
    text
}
