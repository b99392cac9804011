//! `schism drill --finish`: reads back what a drill could not, and removes its data.

use std::collections::BTreeMap;
use std::path::Path;

use checkers::history::Value;

use crate::commands::image::{self, ImagesArgs};
use crate::commands::{Console, Refused};
use crate::hosts::connect;
use crate::report::table::thousands;
use crate::report::terminal::line;
use crate::store::{HISTORY, PLAN, Recording};
use crate::systems::clients::left::UNREAD;
use crate::systems::described;
use crate::trial::Scenario;

/// The exit code is 1 after a loss.
pub(in crate::commands) fn run(
    run: &Path,
    images: &ImagesArgs,
    console: &Console,
) -> Result<u8, Refused> {
    let consent = console.consent()?;
    if !run.join(UNREAD).exists() {
        return Err(Refused::usage(format!(
            "{} is no drill that waits to be read back; `schism show` has its result",
            run.display()
        )));
    }
    let mut plan = Scenario::open(&run.join(PLAN), consent)?;
    image::equip_clients(
        std::slice::from_mut(&mut plan),
        images,
        consent,
        console.stderr,
    )?;
    let calls = Recording::File(run.join(HISTORY)).load()?.calls;
    let mut acknowledged = BTreeMap::<String, Vec<Value>>::new();
    for call in (0..)
        .take(calls.len())
        .filter(|call| calls.is_ok(*call) && calls.name(*call) == "add")
    {
        let (add, _) = calls.ops(call);
        let key = add.key.as_ref().and_then(Value::as_str).unwrap_or_default();
        acknowledged
            .entry(key.to_owned())
            .or_default()
            .push(add.value);
    }
    let nodes = connect::nodes(&plan.hosts(&[]), consent).map_err(Refused::not_valid)?;
    let system = plan
        .system
        .described()
        .ok_or_else(|| Refused::usage("the reference nodes have no drill"))?;
    let runtime = tokio::runtime::Runtime::new().map_err(Refused::failed)?;
    let left = runtime.block_on(described::read_back(system, &nodes, run));
    let left = left
        .map_err(|error| Refused::failed(format!("{error}; the data stays, so try again later")))?;
    let lost = acknowledged.iter().map(|(key, all)| {
        all.iter()
            .filter(|one| left.get(key).is_none_or(|left| !left.contains(one)))
            .count()
    });
    let [lost, all] = [
        lost.sum::<usize>(),
        acknowledged.values().map(Vec::len).sum(),
    ];
    let said = line(
        "RPO",
        &format!(
            "{} of {} acknowledged writes lost",
            thousands(lost as i64),
            thousands(all as i64)
        ),
    );
    // The count outlasts the data.
    crate::store::write_file(&run.join("finished.txt"), said.as_bytes())?;
    console.print(said.trim_end());
    if !system.keeps_data() {
        let cleaned = runtime.block_on(described::clean(system, &nodes, run, false));
        cleaned.map_err(Refused::failed)?;
    }
    Ok(u8::from(lost > 0))
}
