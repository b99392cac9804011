//! Containers are observed through their engine, and nothing runs in them.

use super::{Process, Witness};
use crate::hosts::docker::Container;
use crate::settings::Pattern;

/// Its main process, unless it has ended. A restart gives it another start time.
pub(super) async fn processes(container: &Container) -> Result<Vec<Process>, String> {
    let now = container.inspect().await?;
    let process = Process {
        started: now
            .state
            .started_at
            .unwrap_or_default()
            .as_microsecond()
            .unsigned_abs(),
        id: now.state.pid,
        is_stopped: now.state.status == "paused",
    };
    Ok(Vec::from_iter(now.is_up().then_some(process)))
}

/// How its process has crashed.
pub(super) async fn crash(container: &Container, process: &Process) -> String {
    let how = match container.exit_after(process.started).await {
        Some(exit) if exit.is_out_of_memory => "ran out of memory".to_owned(),
        Some(exit) => format!("exited with status {}", exit.status),
        None => "has ended".to_owned(),
    };
    match container.inspect().await {
        Ok(now) if now.is_up() => format!("its container {how}, and has been restarted"),
        _ => format!("its container {how}"),
    }
}

pub(super) fn shortened(line: &str) -> String {
    line.chars().take(300).collect()
}

/// The end of its log before its last start, if the engine has restarted it.
pub(super) async fn last_lines(container: &Container, count: usize) -> Vec<String> {
    let now = container.inspect().await.unwrap_or_default();
    let log = container
        .log(now.state.started_at.filter(|_| now.is_up()))
        .await
        .unwrap_or_default();
    let lines = Vec::from_iter(log.lines());
    lines[lines.len().saturating_sub(count)..]
        .iter()
        .map(|line| shortened(line))
        .collect()
}

impl Witness {
    pub(super) async fn fatal_output(&self, container: &Container) -> Result<Vec<String>, String> {
        let patterns = Vec::from_iter(
            self.services
                .fatal
                .iter()
                .filter_map(|text| Pattern::try_from(text.clone()).ok()),
        );
        let log = container.log(None).await?;
        Ok(log
            .lines()
            .filter(|line| patterns.iter().any(|pattern| pattern.0.is_match(line)))
            .map(shortened)
            .collect())
    }
}
