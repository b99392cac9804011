//! Killing, pausing and starting one process of a role.

use std::sync::Arc;
use std::time::Duration;

use super::held;
use super::server::{Server, pid_file};
use super::stage::Stage;
use crate::hosts::agent::direct;
use crate::hosts::daemon::{Daemon, Found};
use crate::hosts::footprint::{HOME, UNPRIVILEGED};
use crate::hosts::remote::quote;
use crate::hosts::{Chosen, Job, Node, Processes, wrong};
use crate::systems::description::Step;
use crate::systems::description::process::Process;
use crate::systems::host::until;

/// A server may replace its process while it starts.
const GONE_SECONDS: u8 = 4;

/// Controls a process on any node of its role. Of a role that describes none, it controls the containers.
pub(super) struct Control {
    pub stage: Stage,
    pub process: Process,
    /// For each node. The processes of a role share the step `start`, which runs once at a time.
    starts: Arc<Vec<tokio::sync::Mutex<()>>>,
    nodes: Vec<Node>,
}

impl Stage {
    pub(super) fn controls(&self, nodes: &[Node]) -> Vec<Control> {
        let mut processes = self.role().processes.clone();
        if processes.is_empty() {
            processes.push(Process {
                name: self.role().name.clone(),
                ..Process::default()
            });
        }
        let starts = Arc::new(Vec::from_iter(
            self.shared.nodes.iter().map(|_| Default::default()),
        ));
        Vec::from_iter(processes.into_iter().map(|process| Control {
            stage: self.clone(),
            process,
            starts: Arc::clone(&starts),
            nodes: nodes.to_vec(),
        }))
    }
}

impl Control {
    async fn earlier_roles_answer(&self) -> Result<(), String> {
        for role in 0..self.stage.role {
            let stage = Stage {
                role,
                ..self.stage.clone()
            };
            for node in self.nodes.iter().filter(|node| stage.has_member(node)) {
                // A paused node must not hold the start up.
                let said = tokio::time::timeout(super::EVERY, stage.answers(node)).await;
                said.map_err(|error| error.to_string())??;
            }
        }
        Ok(())
    }

    /// What the pid file holds, of a process that nothing else restarts.
    async fn written_pid(&self, node: &Node) -> Option<String> {
        let file = self
            .process
            .pid_file
            .as_ref()
            .filter(|_| !self.process.may_restart && self.stage.shared.options.deploy)?;
        direct::first_line(node, file).await.ok()?
    }

    /// Returns once the pid file names a new process, and that stays gone.
    async fn exit_of_successor(&self, node: &Node, last_pid: Option<String>) {
        let mut seconds = 0;
        while seconds < GONE_SECONDS {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let is_new = last_pid.is_some()
                && self
                    .written_pid(node)
                    .await
                    .is_some_and(|pid| Some(pid) != last_pid);
            seconds = if is_new && self.find(node).await.is_err() {
                seconds + 1
            } else {
                0
            };
        }
    }
}

impl Processes for Control {
    fn daemon(&self, _: &Node) -> Daemon {
        let process = self.process.clone();
        let pid_file = process
            .run
            .map(|_| pid_file(&self.process))
            .or(process.pid_file);
        let name = [&*self.stage.shared.options.name, &process.name].join("-");
        let found = pid_file
            .map(Found::PidFile)
            .or(process.unit.map(Found::Unit));
        Daemon {
            program: process.program.unwrap_or_default(),
            args: Vec::new(),
            directory: format!("{HOME}/{}", name.trim_end_matches('-')),
            user: UNPRIVILEGED,
            found: found.unwrap_or(Found::Program),
        }
    }

    fn find<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move { node.control(self.daemon(node)).find().await })
    }

    fn stop_signal(&self) -> &'static str {
        if self.process.is_contained() {
            "TERM"
        } else {
            self.process.stop_signal.into()
        }
    }

    fn change_options(&self, node: &Node, options: &Chosen) {
        let mut changed = held(&self.stage.shared.changed);
        let of_node = changed.entry(Arc::clone(&node.name)).or_default();
        of_node.extend(options.clone());
    }

    fn kill<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move { node.control(self.daemon(node)).kill().await })
    }

    fn pause<'a>(&'a self, node: &'a Node, limit: Duration) -> Job<'a, String> {
        Box::pin(async move { node.control(self.daemon(node)).pause(limit).await })
    }

    fn resume<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move { node.control(self.daemon(node)).resume().await })
    }

    fn start<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move {
            let (stage, process, role) = (&self.stage, &self.process, self.stage.role());
            let is_revived = node.control(self.daemon(node)).revive().await?;
            stage.lead_localhost(node, &stage.shared.nodes).await?;
            if process.run.is_some() {
                let start = async || {
                    Server {
                        stage,
                        node,
                        process,
                    }
                    .start()
                    .await?;
                    self.await_start(node).await
                };
                let was_early = self.earlier_roles_answer().await.is_err();
                let started = start().await;
                // Its first start came after those roles, so it may exit without them.
                if was_early && stage.check_servers(node).await.is_err() {
                    drop(until(stage.ready_limit(), || self.earlier_roles_answer()).await);
                    return start().await;
                }
                return started;
            }
            let unit = process.unit.as_ref();
            let by_unit = unit.map(|unit| Step {
                run: format!("systemctl start {}", quote(unit)),
                user: Some("root".into()),
                ..Step::default()
            });
            let has_siblings = role.processes.len() > 1;
            let start = match has_siblings {
                true => by_unit.as_ref().or(role.steps.start.as_ref()),
                false => role.steps.start.as_ref().or(by_unit.as_ref()),
            };
            if start.is_none() && !is_revived && !has_siblings && !process.may_restart {
                return Err(wrong(
                    "start it",
                    &node.name,
                    "the system file has no step start",
                ));
            }
            let last_pid = self.written_pid(node).await;
            let turn = self.starts[stage.position(node)].lock().await;
            if !has_siblings || self.find(node).await.is_err() {
                stage.step("start", start, node, None).await?;
            }
            drop(turn);
            tokio::select! {
                started = self.await_start(node) => started,
                () = self.exit_of_successor(node, last_pid) => {
                    let last = stage.last_words(node, role.logs.first()).await;
                    Err(wrong("start it", &node.name, format!("it has exited{last}")))
                }
            }
        })
    }

    fn await_start<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move {
            let stage = &self.stage;
            stage.await_answer(node, stage.ready_limit()).await?;
            if stage.role().processes.len() > 1 {
                // Its role can be ready without it.
                let runs = until(stage.ready_limit(), || async {
                    self.find(node).await.map_err(|error| error.to_string())
                });
                let doing = format!("start {}", self.process.name);
                runs.await.map_err(|why| {
                    wrong(
                        &doing,
                        &node.name,
                        format!("{why}; give it run or unit, or start it in the step start"),
                    )
                })?;
            }

            if held(&self.stage.shared.changed).contains_key(&node.name) {
                let version = stage.role().steps.version.as_ref();
                let version = stage.step("version", version, node, None).await?;
                return Ok(format!("{} answers, version {version}", node.name));
            }
            Ok(format!("{} answers", node.name))
        })
    }
}
