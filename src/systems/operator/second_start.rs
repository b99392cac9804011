//! Starts a cluster once more if a limit of schism may be why it did not start.

use std::sync::atomic::Ordering;
use std::time::Duration;

use super::{Operator, held};
use crate::hosts::agent::files::{self, Uring};
use crate::hosts::footprint::HOME;
use crate::hosts::remote::{Command, ask_all, on_all};
use crate::hosts::{Db, DbError, Node};

impl Operator {
    pub(super) async fn form_within_limits(
        &self,
        nodes: &[Node],
        limit: Duration,
    ) -> Result<(), DbError> {
        let error = match self.start_roles(nodes, limit, true).await {
            Err(error) if self.starts_cluster() => error,
            done => return done,
        };
        if self.stage().is_watched.load(Ordering::Relaxed) {
            return self
                .form_with_uring(nodes, limit)
                .await
                .unwrap_or(Err(error));
        }
        if !self.has_lost_server(nodes).await || !is_on_tmpfs(&nodes[0]).await {
            return Err(error);
        }
        let first_logs = held(&self.begun).clone();
        let second = self.form_traced(nodes, limit).await;
        let watched = on_all(nodes, files::watched).await.unwrap_or_default();
        if watched.iter().any(|watched| watched.has_emulated) {
            return second;
        }
        // A start that fails now and then is still a failure.
        if second.is_ok() {
            *held(&self.begun) = first_logs;
        }
        Err(error)
    }

    /// None if no server has asked for io_uring.
    async fn form_with_uring(
        &self,
        nodes: &[Node],
        limit: Duration,
    ) -> Option<Result<(), DbError>> {
        let watched = on_all(nodes, files::watched).await.ok()?;
        watched
            .iter()
            .find(|watched| watched.uring == Uring::Refused)?;
        Some(self.form_anew(nodes, limit).await)
    }

    /// The tracer supplies what tmpfs lacks.
    async fn form_traced(&self, nodes: &[Node], limit: Duration) -> Result<(), DbError> {
        on_all(nodes, |node| {
            files::watch(node, nodes, self.log_names(node))
        })
        .await?;
        self.form_anew(nodes, limit).await
    }

    async fn form_anew(&self, nodes: &[Node], limit: Duration) -> Result<(), DbError> {
        on_all(nodes, |node| self.wipe(node)).await?;
        on_all(nodes, files::allow_uring).await?;
        on_all(nodes, |node| self.setup(node, nodes)).await?;
        Box::pin(self.start_roles(nodes, limit, true)).await
    }

    /// Whether a server has exited. One that runs and does not answer has another trouble.
    async fn has_lost_server(&self, nodes: &[Node]) -> bool {
        let lost = ask_all(nodes, async |node| {
            for stage in self.stages().iter().filter(|stage| stage.has(node)) {
                if stage.check_servers(node).await.is_err() {
                    return true;
                }
            }
            false
        });
        lost.await.contains(&true)
    }
}

async fn is_on_tmpfs(node: &Node) -> bool {
    let kind = Command::args(["stat", "-fc", "%T", HOME]);
    node.is_taken
        && node
            .remote
            .run(&kind)
            .await
            .is_ok_and(|said| said.stdout.trim() == "tmpfs")
}
