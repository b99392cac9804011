//! How isolation anomalies are reported: in the terminal, on a run's page, and by level.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::support::place::Place;
use crate::support::program::{has, output};
use crate::support::transactions::{record, write_skew};

/// The second transaction sees one of two appends.
fn fractured_read() -> [Value; 2] {
    [
        json!([["append", 1, 5], ["append", 2, 6]]),
        json!([["r", 1, [5]], ["r", 2, null]]),
    ]
}

fn page(place: &Place, directory: &Path) -> String {
    output(0, place.command("report").arg(directory));
    let page = fs::read_to_string(directory.join("report.html"));
    page.expect("it was written")
        .replace("&#39;", "'")
        .replace("&quot;", "\"")
}

fn edit_verdict(run: &Path, edit: impl FnOnce(&mut Value)) {
    let file = run.join("verdict.json");
    let mut verdict =
        serde_json::from_slice(&fs::read(&file).expect("it exists")).expect("it is JSON");
    edit(&mut verdict);
    fs::write(file, verdict.to_string()).expect("it is written");
}

#[test]
fn write_skew_is_named_and_shown_as_sql() {
    let place = Place::new("skew");
    let run = record(&place.0, "repeatable read", &write_skew("x"));
    let (page, text) = (
        page(&place, &run),
        output(0, place.command("show").arg(&run)),
    );
    for report in [&page, &text] {
        has(
            report,
            &[
                "PostgreSQL 15.4 at repeatable read: write skew (G2-item)",
                "This is documented behaviour",
                "begin isolation level repeatable read;",
                "T1 read key \"x\" and did not see T2",
                // The environment may hold secrets.
                "call push('y', 1, {env.LC_ALL});",
            ],
        );
    }
    has(
        &page,
        &["k = 'x';</mark>", "k = 'z'; <samp>", "rw key \"y\""],
    );
}

#[test]
fn transactions_stand_side_by_side_in_80_columns() {
    let place = Place::new("columns");
    let run = record(&place.0, "repeatable read", &write_skew("it's"));
    let text = output(
        0,
        place
            .command("show")
            .arg(&run)
            .arg("F1")
            .env("COLUMNS", "80"),
    );
    let (finding, _) = text.split_once("form a cycle").unwrap();
    assert!(
        finding.lines().all(|line| line.chars().count() <= 80),
        "{text}"
    );
    assert!(
        finding
            .lines()
            .any(|line| line.contains("T1 (p0)") && line.contains("T2 (p1)")),
        "{text}"
    );
    has(finding, &["'it''s'"]);
}

#[test]
fn only_a_violation_of_the_documented_level_contradicts_the_makers() {
    let place = Place::new("documented");
    for (level, transactions, said) in [
        (
            "serializable",
            write_skew("x"),
            "This contradicts the documentation",
        ),
        (
            "repeatable read",
            fractured_read(),
            "This contradicts the documentation",
        ),
        (
            "read committed",
            fractured_read(),
            "This is documented behaviour",
        ),
    ] {
        has(
            &page(&place, &record(&place.0, level, &transactions)),
            &[said],
        );
    }
    let run = record(&place.0, "serializable", &write_skew("x"));
    edit_verdict(&run, |verdict| {
        verdict["faults"] = json!([{"fault": "kill"}])
    });
    has(&page(&place, &run), &["The run had faults"]);
    edit_verdict(&run, |verdict| {
        verdict["environment"]["system"] = "orders".into()
    });
    has(
        &page(&place, &run),
        &["orders 15.4 at serializable", "does not know whether"],
    );
}

#[test]
fn a_promise_of_durability_is_quoted_for_lost_writes_and_not_for_a_cycle() {
    let place = Place::new("promise");
    let run = record(&place.0, "repeatable read", &write_skew("x"));
    assert!(!page(&place, &run).contains("A crash may lose commits."));
    edit_verdict(&run, |verdict| {
        verdict["claims"][0] = json!({"claim": "no-lost-writes", "verdict": "violated"})
    });
    has(&page(&place, &run), &["says: “A crash may lose commits.”"]);
}

#[test]
fn one_cycle_is_shown_once_and_all_its_ids_lead_there() {
    let place = Place::new("once");
    let run = record(&place.0, "read committed", &fractured_read());
    let page = page(&place, &run);
    assert_eq!(page.matches("<article").count(), 1);
    for id in ["F1", "F2", "F3"] {
        assert_eq!(page.matches(&format!(" id=\"{id}\"")).count(), 1, "{id}");
    }
    let text = output(0, place.command("show").arg(&run));
    assert_eq!(text.matches("-rw->").count(), 1, "{text}");
}

#[test]
fn a_foreign_history_is_shown_without_sql_and_long_transactions_are_shortened() {
    let place = Place::new("foreign");
    let mut transactions = write_skew("x");
    let steps = transactions[0].as_array_mut().unwrap();
    steps.splice(
        ..0,
        (0..50).map(|key| json!(["r", format!("k{key}"), null])),
    );
    let history = record(&place.0, "serializable", &transactions).join("history.jsonl.zst");
    has(
        &output(1, place.command("check").arg(history)),
        &[
            "Write skew (G2-item) violates repeatable read",
            "*  append 1 to key \"y\"",
            "2 of 53 steps are shown",
        ],
    );
}

#[test]
fn the_page_of_levels_links_each_anomaly_and_clears_no_invalid_run() {
    let place = Place::new("levels");
    record(&place.0, "read committed", &fractured_read());
    record(&place.0, "repeatable read", &write_skew("x"));
    edit_verdict(
        &record(&place.0, "serializable", &write_skew("x")),
        |verdict| {
            verdict["status"] = "not-valid".into();
            (verdict["claims"], verdict["findings"]) = (json!([]), json!([]));
        },
    );
    let page = page(&place, &place.0);
    has(&page, &["PostgreSQL 15.4: anomalies by isolation level"]);
    let row = page
        .lines()
        .find(|line| line.contains("Write skew (G2-item)"))
        .unwrap();
    let cells: Vec<&str> = row.split("<td").collect();
    has(cells[1], &["not seen"]);
    has(cells[2], &["href=\"#example-G2-item\""]);
    has(&page, &["id=\"example-G2-item\""]);
    has(cells[3], &["not valid"]);
}

#[test]
fn an_edge_between_blind_writes_names_their_values_and_the_reader() {
    let place = Place::new("blind");
    let transactions = [
        json!([["w", 1, 5], ["w", 2, 6]]),
        json!([["w", 1, 7], ["w", 2, 8]]),
        json!([["r", 1, 5], ["r", 2, 8]]),
    ];
    let run = record(&place.0, "read committed", &transactions);
    let text = output(
        1,
        place
            .command("check --claim read-atomic")
            .arg(run.join("history.jsonl.zst")),
    );
    has(
        &text,
        &[
            "T3 (p2)",
            "T3 saw T1 and read 8 in key 2, which T2 wrote, so T1 wrote 6 before that",
        ],
    );
}

#[test]
fn a_garbage_read_keeps_its_identifier() {
    let place = Place::new("garbage");
    place.file(
        "h.jsonl",
        r#"{"client":"a","f":"write","value":1,"start":1,"end":2,"type":"ok"}
{"client":"a","f":"read","value":7,"start":3,"end":4,"type":"ok"}
"#,
    );
    has(
        &place.run(0, "check h.jsonl --expect phantom-read"),
        &["garbage read (phantom-read)"],
    );
    has(
        &place.run(1, "check h.jsonl --format json"),
        &["\"phantom-read\""],
    );
}
