//! Keeps what the nodes log during a run, and when.

use std::time::{Duration, UNIX_EPOCH};

use super::{Operator, held};
use crate::hosts::remote::{Command, ask_all, quote};
use crate::hosts::{DbError, Kept, Node, agent};
use crate::systems::notebook::{LOG_TIMES, LogTimes};
use crate::wait::ms;

/// Of a longer log, so many bytes are kept from the start, and as many from the end.
const HALF: usize = 16 << 20;
/// The line that replaces the middle of a long log.
const MARK: &str = "[schism left out the middle of this log, because it is longer than 32 MiB]";
const JOB: &str = "growth";
const LEASE: Duration = Duration::from_secs(24 * 3600);

/// Times, each with how many lines a log had then.
type Lines = Vec<(u64, usize)>;

/// A path below `nodes`, and what was logged there.
pub(super) type Log = (String, String, Lines);

impl Operator {
    /// A wipe may remove the logs.
    pub(super) async fn set_logs_aside(&self, node: &Node) {
        let logs = self.logs_of(node).await;
        held(&self.earlier_logs).extend(logs);
    }

    pub(super) fn log_names(&self, node: &Node) -> Vec<String> {
        Vec::from_iter(
            self.shared
                .options
                .roles_of(&node.name)
                .into_iter()
                .flat_map(|role| role.logs),
        )
    }

    /// In a lab the agent costs no upload, and has the run's clock.
    fn times_logs(&self, node: &Node) -> bool {
        self.is_in_lab() && !self.log_names(node).is_empty()
    }

    pub(super) fn is_in_lab(&self) -> bool {
        let opening = self.directory.notebook.opening();
        opening.is_some_and(|run| run.is_in_lab)
    }

    pub(super) async fn begin_logs(&self, node: &Node) -> Result<(), DbError> {
        for file in self.log_names(node) {
            let script = format!("stat -Lc %s {} 2>/dev/null || echo 0", quote(&file));
            let size = node.remote.run(&Command::shell(script)).await?.stdout;
            held(&self.begun).insert(
                (node.name.to_string(), file),
                size.trim().parse().unwrap_or(0),
            );
        }
        if self.times_logs(node)
            && let Err(error) =
                agent::start(node, JOB, agent::Job::Growth(self.log_names(node)), LEASE).await
        {
            tracing::debug!("logs get no times: failed to {error}");
        }
        Ok(())
    }

    /// What was added to the logs since the run began.
    pub(super) async fn logs(&self, nodes: &[Node]) -> Vec<Kept> {
        let began = self
            .directory
            .notebook
            .opening()
            .and_then(|run| run.wall.duration_since(UNIX_EPOCH).ok());
        let mut times = LogTimes {
            began_ms: began.map_or(0, ms),
            prefix: self
                .shared
                .names
                .prefix
                .repeat(self.shared.names.shards.members().is_empty().into()),
            ..LogTimes::default()
        };
        let mut kept = Vec::new();
        let last = ask_all(nodes, |node| self.logs_of(node)).await;
        let mut whole = std::collections::BTreeMap::<String, (String, Lines)>::new();
        for (name, text, lines) in std::mem::take(&mut *held(&self.earlier_logs))
            .into_iter()
            .chain(last.into_iter().flatten())
        {
            let log = whole.entry(name).or_default();
            let before = log.0.matches('\n').count();
            log.0 += &text;
            log.1
                .extend(lines.into_iter().map(|(at, count)| (at, before + count)));
        }
        for (name, (text, lines)) in whole {
            let (text, lines) = shortened(text, lines);
            let (name, lines) = (format!("nodes/{name}"), lines.into_iter());
            times.files.insert(
                name.clone(),
                lines
                    .map(|(at, count)| (at.saturating_sub(times.began_ms), count))
                    .collect(),
            );
            kept.push((name, text.into_bytes()));
        }
        if !kept.is_empty() && began.is_some() {
            kept.push((
                LOG_TIMES.to_owned(),
                serde_json::json!(times).to_string().into_bytes(),
            ));
        }
        kept.extend(self.logs_of_jobs(nodes).await);
        kept
    }

    async fn logs_of(&self, node: &Node) -> Vec<Log> {
        let mut kept = Vec::new();
        if let Some(container) = node.container() {
            match container.log(None).await {
                Ok(log) => kept.push((format!("{}/container.log", node.name), log, Vec::new())),
                Err(why) => tracing::warn!("failed to keep the log of {}: {why}", node.name),
            }
        }
        let growth = match self.times_logs(node) {
            true => agent::end(node, JOB)
                .await
                .ok()
                .flatten()
                .unwrap_or_default(),
            false => String::new(),
        };
        let mut growth = serde_json::from_str::<Vec<agent::Sizes>>(&growth)
            .unwrap_or_default()
            .into_iter();
        for file in self.log_names(node) {
            let from = held(&self.begun)
                .get(&(node.name.to_string(), file.clone()))
                .copied()
                .unwrap_or(0);
            let (first, path) = (from + 1, quote(&file));
            // The lines at the cut are dropped, since a part of a secret would not be recognized.
            let script = format!(
                "if [ \"$(stat -Lc %s {path} 2>/dev/null || echo 0)\" -le {} ]; then tail -c +{first} {path} | head -c {}; \
                 else tail -c +{first} {path} | head -c {HALF} | sed '$d'; echo '{MARK}'; tail -c {HALF} {path} | sed 1d; fi",
                from + 2 * HALF as u64,
                3 * HALF
            );
            let sizes = growth.next().unwrap_or_default();
            match node.remote.run(&Command::shell(script)).await {
                Ok(output) => {
                    let (name, lines) = (
                        file.rsplit('/').next().unwrap_or(&file),
                        lines(&output.stdout, from, &sizes),
                    );
                    kept.push((format!("{}/{name}", node.name), output.stdout, lines));
                }
                Err(error) => tracing::warn!("failed to {error}"),
            }
        }
        kept
    }
}

/// Cuts the middle out of a log that is still too long, as one that was put together from before and after wipes.
fn shortened(text: String, mut lines: Lines) -> (String, Lines) {
    if text.len() <= 2 * HALF + MARK.len() + 1 {
        return (text, lines);
    }
    let bytes = text.as_bytes();
    let start = memchr::memrchr(b'\n', &bytes[..HALF]).map_or(0, |at| at + 1);
    let end = memchr::memchr(b'\n', &bytes[text.len() - HALF..]);
    let end = end.map_or(text.len(), |at| text.len() - HALF + at + 1);
    let kept = text[..start].lines().count();
    lines.retain(|(_, count)| *count <= kept);
    (format!("{}{MARK}\n{}", &text[..start], &text[end..]), lines)
}

/// Removing secrets changes a log's size, but not its lines. `text` begins at the byte `from`.
/// The lines after a cut get no times, since their positions in the file are not known.
fn lines(text: &str, from: u64, sizes: &agent::Sizes) -> Lines {
    let text = text.split(MARK).next().unwrap_or(text);
    let ends = Vec::from_iter(text.match_indices('\n').map(|(at, _)| from + at as u64));
    Vec::from_iter(
        sizes
            .iter()
            .map(|(at, size)| (*at, ends.partition_point(|end| end < size))),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_log_keeps_whole_lines_of_its_start_and_its_end() {
        let line = "é".repeat(500) + "\n";
        let log = format!("started\n{}panicked\n", line.repeat(40_000));
        let (text, lines) = shortened(log, vec![(1, 1), (2, 39_000)]);
        let others = Vec::from_iter(text.lines().filter(|one| *one != line.trim_end()));
        assert_eq!(others, ["started", MARK, "panicked"]);
        assert_eq!(lines, [(1, 1)]);
        assert_eq!(shortened(text.clone(), Vec::new()).0.len(), text.len());
    }
}
