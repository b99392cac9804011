//! Keeps backups on the control node, and starts an empty cluster from one.

use std::sync::Arc;
use std::time::Duration;

use tempfile::{NamedTempFile, TempPath};

use super::outputs::Outputs;
use super::{INSTALL_LIMIT, Operator, held};
use crate::hosts::footprint::{BACKUP, HOME};
use crate::hosts::procedures::Procedures;
use crate::hosts::remote::{Command, on_all, quote};
use crate::hosts::{DbError, Node, Processes, wrong};
use crate::systems::description::Step;

pub(super) struct Backup {
    /// One for each data node, or one for all.
    archives: Vec<TempPath>,
    outputs: Outputs,
}

async fn as_root(node: &Node, script: &str) -> Result<String, DbError> {
    let command = Command::shell(script).timeout(INSTALL_LIMIT).as_root();
    Ok(node.remote.run(&command).await?.stdout)
}

async fn remove(node: &Node) -> Result<String, DbError> {
    as_root(node, &format!("rm -rf {BACKUP} {BACKUP}.tar")).await
}

/// Shell text for root: the user who runs this step.
fn user_of(step: &Step) -> String {
    let user = step.user.as_deref();
    user.map_or("\"${SUDO_USER:-root}\"".to_owned(), quote)
}

/// Lets a step use the directory, through its user's group.
async fn admit(step: Option<&Step>, node: &Node) -> Result<(), DbError> {
    if let Some(user) = step.map(user_of) {
        as_root(node, &format!("chgrp $(id -g {user}) {BACKUP}")).await?;
    }
    Ok(())
}

impl Operator {
    /// The step, with an empty directory for it. The server may write the backup itself, so its user owns that.
    pub(super) async fn prepare_backup(&self, step: &Step, node: &Node) -> Result<Step, DbError> {
        let script = format!(
            "owner=$( ({find}for one in $pid $(children); do grep -s ^Uid: /proc/$one/status; done) 2>/dev/null |\n\
             cut -f 3 | grep -vx 0 | head -n 1)\n\
             umask 022; rm -rf {BACKUP} && mkdir -p {HOME} && mkdir -m 770 {BACKUP} && chown ${{owner:-0}} {BACKUP}",
            find = self.first_control(node).daemon(node).find(),
        );
        as_root(node, &script).await?;
        admit(Some(step), node).await?;
        Ok(step.with("BACKUP", BACKUP))
    }

    pub(super) async fn download_backup(&self, nodes: &[Node]) -> Result<(), DbError> {
        let archives = on_all(nodes, async |node| {
            let failed = |why: String| wrong("fetch the backup", &node.name, why);
            let pack = format!(
                "find {BACKUP} -type f -size +0 | head -n 1; umask 077; tar cSf {BACKUP}.tar -C {BACKUP} ."
            );
            if as_root(node, &pack).await?.is_empty() {
                return Err(failed(
                    "the step backup left no data in the directory $BACKUP".to_owned(),
                ));
            }
            let file = NamedTempFile::new()
                .map_err(|error| failed(error.to_string()))?
                .into_temp_path();
            node.remote.download(&format!("{BACKUP}.tar"), &file).await?;
            remove(node).await.and(Ok(file))
        })
        .await?;
        let outputs = held(&self.stage().outputs).clone();
        held(&self.stage().outputs).forget("backup");
        held(&self.backups).push(Arc::new(Backup { archives, outputs }));
        Ok(())
    }

    pub(super) async fn start_from_backup(&self, nodes: &[Node], at: usize) -> Result<(), DbError> {
        let (stage, steps, data) = (
            self.stage(),
            &self.shared.options.steps,
            self.with_data(nodes),
        );
        let backup = Arc::clone(&held(&self.backups)[at]);
        let [restore, import] =
            [&steps.restore, &steps.import].map(|step| Some(step.as_ref()?.with("BACKUP", BACKUP)));
        held(&stage.outputs).clone_from(&backup.outputs);
        *held(&self.promoted) = None;
        on_all(nodes, |node| self.reinstall(node, self.stages())).await?;
        on_all(data, async |node| {
            let archive = backup
                .archives
                .get(stage.position(node))
                .unwrap_or(&backup.archives[0]);
            remove(node).await?;
            node.remote
                .upload(archive, &format!("{BACKUP}.tar"), 0o600)
                .await?;
            as_root(
                node,
                &format!("mkdir -m 700 {BACKUP} && tar xpf {BACKUP}.tar -C {BACKUP}"),
            )
            .await?;
            admit(restore.as_ref(), node).await?;
            stage.step("restore", restore.as_ref(), node, None).await?;
            stage.furnish(node).await
        })
        .await?;
        self.start_roles(nodes, Duration::ZERO, restore.is_none())
            .await?;
        self.renew_clients();
        let leader = &nodes[self.some_leader(data).await];
        admit(import.as_ref(), leader).await?;
        stage.step("import", import.as_ref(), leader, None).await?;
        on_all(data, remove).await.map(drop)
    }
}
