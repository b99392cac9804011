//! Keeps backups on the control node, and starts an empty cluster from one.

use std::sync::Arc;
use std::time::Duration;

use tempfile::{NamedTempFile, TempPath};

use super::outputs::Outputs;
use super::{INSTALL_LIMIT, Operator, held};
use crate::hosts::procedures::Procedures;
use crate::hosts::remote::{Command, on_all};
use crate::hosts::{DbError, Node};
use crate::systems::description::Step;
use crate::systems::host::wrong;

/// `$BACKUP` on each node.
const PLACE: &str = "/var/tmp/schism-backup";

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
    as_root(node, &format!("rm -rf {PLACE} {PLACE}.tar")).await
}

impl Operator {
    /// The step, with an empty directory for it.
    pub(super) async fn prepare_backup(&self, step: &Step, node: &Node) -> Result<Step, DbError> {
        as_root(node, &format!("rm -rf {PLACE} && mkdir -m 777 {PLACE}")).await?;
        Ok(step.with("BACKUP", PLACE))
    }

    pub(super) async fn download_backup(&self, nodes: &[Node]) -> Result<(), DbError> {
        let archives = on_all(nodes, async |node| {
            let failed = |why: String| wrong("fetch the backup", &node.name, why);
            let pack = format!(
                "find {PLACE} -type f -size +0 | head -n 1; tar cSf {PLACE}.tar -C {PLACE} ."
            );
            if as_root(node, &pack).await?.is_empty() {
                return Err(failed(
                    "the step backup left no data in the directory $BACKUP".to_owned(),
                ));
            }
            let file = NamedTempFile::new()
                .map_err(|error| failed(error.to_string()))?
                .into_temp_path();
            node.remote.download(&format!("{PLACE}.tar"), &file).await?;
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
            [&steps.restore, &steps.import].map(|step| Some(step.as_ref()?.with("BACKUP", PLACE)));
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
                .upload(archive, &format!("{PLACE}.tar"), 0o600)
                .await?;
            as_root(
                node,
                &format!("mkdir {PLACE} && tar xpf {PLACE}.tar -C {PLACE}"),
            )
            .await?;
            stage.step("restore", restore.as_ref(), node, None).await?;
            stage.furnish(node).await
        })
        .await?;
        self.start_roles(nodes, Duration::ZERO, restore.is_none())
            .await?;
        self.renew_clients();
        let leader = &nodes[self.some_leader(data).await];
        stage.step("import", import.as_ref(), leader, None).await?;
        on_all(data, remove).await.map(drop)
    }
}
