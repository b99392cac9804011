//! Pods are observed through what their kubelet reports.

use super::observer::{Observer, Pending};
use super::{Process, shortened};
use crate::hosts::pods::Pod;
use crate::hosts::sockets::Socket;

pub(super) struct Kubelet<'p>(pub &'p Pod);

impl Observer for Kubelet<'_> {
    /// Its number of restarts stands for the id of a process.
    fn running(&self) -> Pending<'_, Result<Vec<Process>, String>> {
        Box::pin(async {
            let status = self.0.status().await?.unwrap_or_default();
            Ok(Vec::from_iter(status.state.running.map(|running| {
                Process {
                    started: running
                        .started_at
                        .unwrap_or_default()
                        .as_second()
                        .unsigned_abs(),
                    id: status.restart_count,
                    is_stopped: false,
                }
            })))
        })
    }

    fn ending<'a>(&'a self, _: &'a Process) -> Pending<'a, String> {
        Box::pin(async {
            let status = self.0.status().await.ok().flatten().unwrap_or_default();
            match status.state.terminated.or(status.last_state.terminated) {
                Some(end) => format!(
                    "its container exited with status {} ({})",
                    end.exit_code, end.reason
                ),
                None => "its pod was deleted".to_owned(),
            }
        })
    }

    fn output(&self) -> Pending<'_, Result<String, String>> {
        Box::pin(self.0.log(&[]))
    }

    fn last_output(&self, count: usize) -> Pending<'_, String> {
        Box::pin(async move {
            let log = self
                .0
                .log(&["--previous", &format!("--tail={count}")])
                .await;
            Vec::from_iter(log.unwrap_or_default().lines().map(shortened)).join("\n")
        })
    }

    fn sockets(&self) -> Pending<'_, Vec<Socket>> {
        Box::pin(async { Vec::new() })
    }
}
