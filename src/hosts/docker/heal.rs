//! Undoes what a run left on the engine, if its guardians were killed with it.

use std::collections::BTreeSet;

use rustix::process::{Pid, test_kill_process};

use super::isolate::LABEL;
use super::{engine, project, sidecar};

/// Whether a name is that of a project of this machine whose process is gone.
fn is_abandoned(name: &str) -> bool {
    let rest = name
        .strip_prefix(&project::name_prefix())
        .and_then(|rest| rest.split_once('-'));
    let rest = rest.filter(|(_, nonce)| nonce.chars().all(|c| c.is_ascii_hexdigit()));
    let pid = rest.and_then(|(pid, _)| Pid::from_raw(pid.parse().ok().filter(|pid| *pid > 0)?));
    pid.is_some_and(|pid| test_kill_process(pid) == Err(rustix::io::Errno::SRCH))
}

/// Removes the projects and sidecars of runs that were killed; returns how many there were.
pub(crate) fn remove_abandoned() -> Result<usize, String> {
    let (filter, format) = (
        format!("label={LABEL}"),
        format!("{{{{.Label {LABEL:?}}}}}"),
    );
    let mut names = BTreeSet::new();
    for list in [["ps", "-a"], ["network", "ls"], ["volume", "ls"]] {
        let said = engine::call(&[list, ["--filter", &filter], ["--format", &format]].concat())?;
        names.extend(
            said.lines()
                .filter(|name| is_abandoned(name))
                .map(str::to_owned),
        );
    }
    for name in &names {
        if !project::guardian(name, &sidecar::image::tag()?)?.run() {
            return Err(format!(
                "the engine did not remove all that has the label {LABEL}={name}"
            ));
        }
    }
    Ok(names.len())
}

/// Starts or unpauses a container, and proves that it runs.
pub(crate) async fn revive(container: &str) -> Result<(), String> {
    match &*engine::inspect_one(container).await?.state.status {
        "running" => return Ok(()),
        // A guardian may come first.
        "paused" => drop(engine::ask(&["unpause", "--", container]).await),
        _ => drop(engine::ask(&["start", "--", container]).await?),
    }
    match &*engine::inspect_one(container).await?.state.status {
        "running" => Ok(()),
        status => Err(format!(
            "the container {container} is {status}{}",
            engine::last_words(container)
        )),
    }
}
