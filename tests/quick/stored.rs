//! The rules of the verdict and their wording, on the runs that lab tests have stored.

use std::fs;

use crate::support::place::Place;
use crate::support::program::{has, output, unwrapped};
use crate::support::stored;

const LOSS: &str = "a_loss_that_needs_an_undeclared_fault_is_undecided-1";
const HELD: &str = "a_survived_fault_gets_its_line-1";
const TORN: &str = "a_refusal_of_a_torn_write_is_undecided-1";

fn run(name: &str) -> Place {
    let place = Place::new(name);
    stored::unpack(name, &place.0);
    place
}

#[track_caller]
fn says(place: &Place, code: i32, arguments: &str) -> String {
    unwrapped(&place.run(code, arguments))
}

/// The run as if its system file had these keys under `[explore]`.
pub(crate) fn declare(place: &Place, keys: &str) {
    let mut plan: toml::Table = place.read("plan.toml").parse().unwrap();
    let explore = plan["own"]
        .as_table_mut()
        .unwrap()
        .entry("explore")
        .or_insert(toml::Table::new().into());
    explore
        .as_table_mut()
        .unwrap()
        .extend(keys.parse::<toml::Table>().unwrap());
    place.file("plan.toml", &plan.to_string());
}

#[test]
fn each_stored_run_gets_its_result_and_its_words() {
    let files = Vec::from_iter(fs::read_dir(stored::directory()).unwrap().flatten());
    assert!(files.len() >= 30);
    for file in files {
        let place = run(file
            .file_name()
            .to_str()
            .unwrap()
            .trim_end_matches(".tar.zst"));
        let expected = place.read(stored::EXPECTED);
        let lines = Vec::from_iter(expected.lines());
        let code = lines[0].parse().unwrap();
        has(&says(&place, code, "check ."), &lines[1..]);
        place.run(code, "ci .");
    }
}

#[test]
fn the_system_file_settles_what_counts() {
    #[rustfmt::skip]
    let cases = [
        (LOSS, "survives = ['power-loss']", 1),
        (LOSS, "survives = ['power-loss:one']", 0),
        (LOSS, "survives = []", 0),
        (LOSS, "survives = ['power-loss']\nexcept-after.no-lost-writes = 'kill:all'", 1),
        (LOSS, "survives = ['power-loss']\nexcept-after = { no-lost-writes = 'kill:all', linearizable = 'kill', no-stale-reads = 'kill' }", 0),
        ("a_stale_read_before_the_fault_counts-1", "except-after = { linearizable = 'kill', no-stale-reads = 'kill' }", 1),
        (TORN, "survives = ['power-loss', 'torn-write']", 1),
        (TORN, "except-after.no-crash = 'torn-write'", 0),
        ("an_io_error_explains_no_crash_of_the_next_process-1", "except-after.no-crash = 'torn-write'", 1),
    ];
    for (name, keys, code) in cases {
        let place = run(name);
        declare(&place, keys);
        has(
            &says(&place, code, "check ."),
            &[if code == 0 { "OBSERVED" } else { "VIOLATED" }],
        );
    }
}

#[test]
fn an_undeclared_fault_excuses_nothing_without_its_control_run() {
    let place = run(LOSS);
    fs::remove_file(place.0.join("verdict.json")).unwrap();
    has(
        &says(&place, 2, "check ."),
        &["were lost", "No control run"],
    );
}

#[test]
fn ci_warns_of_a_loss_that_a_promise_allows() {
    let place = run(LOSS);
    has(
        &says(&place, 2, "ci ."),
        &["if allowed: add promises.survives = []"],
    );
    let promise = "[[own.promise]]\nneed-not-survive = ['power-loss']\nsource = 'README.md'";
    place.file("plan.toml", &(place.read("plan.toml") + promise));
    place.file("verdict.json", &place.run(0, "check . --format json"));
    let said = output(0, place.command("ci .").env("GITHUB_ACTIONS", "true"));
    has(&said, &["::warning title=store-power-loss::", "were lost"]);
}

#[test]
fn a_clean_repeat_closes_a_gap_and_keeps_a_symptom() {
    for (first, code, element) in [
        ("one_failed_recovery_in_ten_counts-1", 1, "failure"),
        ("a_few_successes_are_no_recovery-1", 2, "error"),
        ("crash_points_without_a_file_are_not_tested-1", 0, "skipped"),
    ] {
        let place = run(HELD);
        stored::unpack(first, &place.0.join("attempts/1"));
        has(&says(&place, code, "check ."), &["attempt 1"]);
        place.file("verdict.json", &place.run(code, "check . --format json"));
        place.run(code, "ci .");
        let junit = place.read("junit.xml");
        let (_, case) = junit.split_once("name=\"attempt 1\"").unwrap();
        assert!(case.split('<').nth(1).unwrap().starts_with(element));
    }
}

#[test]
fn a_trial_can_expect_a_node_that_stays_down() {
    let place = run(TORN);
    let mut plan: toml::Table = place.read("plan.toml").parse().unwrap();
    plan.remove("purpose").unwrap();
    plan["expect"] = toml::toml!(no - crash = "violated").into();
    place.file("plan.toml", &plan.to_string());
    has(&says(&place, 0, "check ."), &["OBSERVED", "n1 crashed"]);
}

#[test]
#[ignore = "needs ../shared/cases/shipped"]
fn false_results_of_real_servers_are_corrected() {
    let check = |name: &str, code| {
        let run = format!(
            "{}/../shared/cases/shipped/{name}",
            env!("CARGO_MANIFEST_DIR")
        );
        says(&Place::new(name), code, &format!("check {run}"))
    };
    has(
        &check("kafka-power-loss", 0),
        &["SKIPPED", "after 0 acknowledged writes"],
    );
    has(&check("cassandra-all-killed", 2), &["no-crash ✓ held"]);
}

#[test]
fn a_read_of_a_value_that_nobody_wrote_fails_where_stale_reads_pass() {
    use checkers::history::{Value, notation::h};
    let stale = |key: usize| format!("0:w1@k{key} 0:ok 0:w2@k{key} 0:ok 1:r@k{key} 1:ok=1 ");
    // More keys are stale than a report lists.
    let late = String::from_iter((0..200).map(stale));
    let garbage = format!("{late} 0:w1@last 0:ok 1:r@last 1:ok=7003");
    let plan = "name = 't'\nsystem = 'postgresql'\nload.workload = 'register'\nexpect.convergence = 'held'";
    for (history, flags, fails) in [
        (&late, "", false),
        (&garbage, "", true),
        (&garbage, "--expect stale-read", true),
        (&garbage, "--expect phantom-read", false),
    ] {
        let place = Place::new("garbage");
        let mut ops = h(&format!("{history} n:evidence")).ops().to_vec();
        ops.last_mut().unwrap().value = Value::map([("seen", Value::map([("nodes", 3.into())]))]);
        crate::support::place::leave(&place.0, plan, &ops, "");
        let said = place.command(&format!("check . {flags}")).output().unwrap();
        let text = String::from_utf8_lossy(&said.stdout);
        assert_eq!(said.status.code() == Some(1), fails, "{flags}: {text}");
        assert!(!fails || text.contains("7003"), "{text}");
    }
}

#[test]
#[ignore = "needs ../shared/cases/defaults"]
fn a_shipped_database_may_read_late_and_may_not_invent_values() {
    let cases = concat!(env!("CARGO_MANIFEST_DIR"), "/../shared/cases/defaults");
    let place = Place::new("garbage");
    has(
        &says(
            &place,
            1,
            &format!("check {cases}/run-shipped-reads-garbage"),
        ),
        &["garbage read"],
    );
    says(
        &place,
        0,
        &format!("check {cases}/twin-run-shipped-reads-late"),
    );
}
