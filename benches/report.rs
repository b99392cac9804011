//! How long the page of a run of a million operations takes to be drawn, and to load.
//!
//! `cargo bench --bench report [-- OPERATIONS]`

#[path = "../tests/browser/mod.rs"]
#[expect(dead_code, reason = "the tests need more of it")]
mod browser;
#[path = "../tests/support/place.rs"]
#[expect(clippy::print_stderr, reason = "it names the files of a failure")]
mod place;

use std::fs;
use std::time::Instant;

use schism::judge::peak_megabytes;
use schism::report::html;
use schism::run::simulate;
use schism::trial::Scenario;

#[expect(clippy::print_stdout, reason = "figures are what it is for")]
fn main() {
    let asked = std::env::args()
        .skip(1)
        .find_map(|argument| argument.parse().ok());
    let operations: usize = asked.unwrap_or(1_000_000);
    let place = place::Place::new("bench-report");
    // An asynchronous leader dies, and loses writes.
    let trial = format!(
        "name = 'bench'\nleader-follower = {{ ack = 'async', ship-interval-ms = 50 }}\n\
         load = {{ clients = 20, rate = 5000, time = '{}ms' }}\n\
         fault = [{{ kind = 'kill', target = 'leader', at = '500ms', for = '1s', promote-after = '300ms' }}]",
        operations / 5
    );
    let plan = Scenario::parse(&trial, "bench".as_ref()).expect("it is a trial");
    let recorded = simulate::in_memory(&plan);
    let ops = recorded.ops();
    let verdict = serde_json::json!(simulate::verdict(&plan, recorded));
    place::leave(&place.0, &plan.to_toml(), &ops, &verdict.to_string());
    drop(ops);
    println!("{operations} operations");
    let begun = Instant::now();
    let path = html::write(&place.0).expect("a page is drawn");
    let took = begun.elapsed();
    let size = fs::metadata(&path).map_or(0, |about| about.len());
    println!(
        "drawn in {:.2} s (bar: 3 s); {:.1} MB (bar: 12 MB); {} MB of memory at the peak, that of \
         making the history among it",
        took.as_secs_f64(),
        size as f64 / 1e6,
        peak_megabytes()
    );
    match browser::program() {
        None => println!("chromium is missing: loading was not measured"),
        Some(program) => {
            let mut browser = browser::Browser::start(program);
            let begun = Instant::now();
            browser.open(
                &path,
                "document.documentElement.dataset.loaded !== undefined",
            );
            let loaded = browser.eval("document.documentElement.dataset.loaded");
            let drawn = browser.eval("document.documentElement.dataset.drawn");
            println!(
                "loaded in {:.2} s, {loaded} ms by the page's clock (bar: 2 s); a redraw of the \
                 whole takes {drawn} ms",
                begun.elapsed().as_secs_f64()
            );
        }
    }
}
