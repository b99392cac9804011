//! Killing, stopping and starting the nodes of a system, and replacing them.

use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use super::{Operator, held};
use crate::hosts::daemon::{Daemon, Found};
use crate::hosts::footprint::{HOME, SERVER_PID, UNPRIVILEGED};
use crate::hosts::remote::exec::Exec;
use crate::hosts::remote::{Command, Remote, quote};
use crate::hosts::{Chosen, Db, DbError, Job, Members, Node, Processes};
use crate::systems::clients::template::Target;
use crate::systems::description::Step;
use crate::systems::host::{until, wrong};

impl Operator {
    /// The node that leads, or else one that answers, but not this one. Waits for an election.
    async fn another(&self, nodes: &[Node], but: usize) -> Result<&Target, DbError> {
        let find = || async {
            let leader = self.find_leader(nodes).await;
            let others = (0..nodes.len()).filter(|at| *at != but && Some(*at) != leader);
            for at in leader.filter(|at| *at != but).into_iter().chain(others) {
                if self.stage().answers(&nodes[at]).await.is_ok() {
                    return Ok(&self.shared.targets[at]);
                }
            }
            Err("no other node answers".to_owned())
        };
        let found = until(self.ready_limit(), find).await;
        found.map_err(|why| wrong("change the group", &nodes[but].name, why))
    }
}

/// Does something to a container, `$0` in the text, and proves that it is in that state then.
async fn docker(node: &Node, name: &str, text: &str, state: &str) -> Result<String, DbError> {
    let script = format!(
        "{text} >/dev/null || exit\n\
         for try in 1 2 3 4 5 6 7 8 9 10; do\n\
         said=$(docker inspect -f '{{{{.State.Status}}}}' \"$0\") || exit\n\
         [ \"$said\" != {state} ] || {{ echo \"container $0 is $said\"; exit 0; }}\n\
         sleep 0.2\ndone\n\
         echo \"container $0 is $said, not {state}\" >&2; exit 7\n"
    );
    let here = Exec::new(&node.name, Vec::new());
    let done = here
        .run(&Command::args(["sh", "-c", &script, name]))
        .await?;
    Ok(done.stdout.trim().to_owned())
}

impl Processes for Operator {
    fn daemon(&self, _: &Node) -> Daemon {
        let process = self.shared.options.process.clone().unwrap_or_default();
        let pid_file = process
            .run
            .map(|_| SERVER_PID.to_owned())
            .or(process.pid_file);
        let found = pid_file
            .map(Found::PidFile)
            .or(process.unit.map(Found::Unit));
        Daemon {
            program: process.program.unwrap_or_default(),
            args: Vec::new(),
            directory: format!("{HOME}/{}", self.shared.options.name),
            user: UNPRIVILEGED,
            found: found.unwrap_or(Found::Program),
        }
    }

    fn find<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move {
            match &node.docker {
                Some(name) => docker(node, name, "true", "running").await,
                None => self.daemon(node).identify(node).await,
            }
        })
    }

    fn change_options(&self, node: &Node, options: &Chosen) {
        let mut changed = held(&self.shared.changed);
        let of_node = changed.entry(Arc::clone(&node.name)).or_default();
        of_node.extend(options.clone());
    }

    fn kill<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move {
            match &node.docker {
                Some(name) => docker(node, name, "docker kill -s KILL \"$0\"", "exited").await,
                None => self.daemon(node).kill(node).await,
            }
        })
    }

    fn pause<'a>(&'a self, node: &'a Node, limit: Duration) -> Job<'a, String> {
        Box::pin(async move {
            let Some(name) = &node.docker else {
                return self.daemon(node).pause(node, limit).await;
            };
            // This machine ends the pause, also when schism is gone.
            let later = format!("sleep {}; docker unpause \"$0\"", limit.as_secs_f64());
            let mut timer = tokio::process::Command::new("setsid");
            timer.args(["sh", "-c", &later, name]);
            timer
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(Stdio::null());
            let timer = timer.spawn().map_err(|error| {
                wrong(
                    "start the shell that ends its pause",
                    &node.name,
                    error.to_string(),
                )
            })?;
            held(&self.timers).insert(node.name.to_string(), timer);
            docker(node, name, "docker pause \"$0\"", "paused").await
        })
    }

    fn resume<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move {
            let Some(name) = &node.docker else {
                return self.daemon(node).resume(node).await;
            };
            let resumed = docker(node, name, "docker unpause \"$0\"", "running").await;
            let resumed = match resumed {
                // On a slow engine the timer comes first. The pause has had its time then.
                Err(_)
                    if held(&self.timers)
                        .get_mut(&*node.name)
                        .is_some_and(|timer| matches!(timer.try_wait(), Ok(Some(_)))) =>
                {
                    self.find(node).await?
                }
                resumed => resumed?,
            };
            // It would end a later pause.
            if let Some(mut timer) = held(&self.timers).remove(&*node.name) {
                drop(timer.start_kill());
            }
            Ok(resumed)
        })
    }

    fn start<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move {
            let options = &self.shared.options;
            if let Some(name) = &node.docker {
                docker(node, name, "docker start \"$0\"", "running").await?;
            }
            if let Some(server) = self.stage().server(node) {
                server.start().await?;
                return self.await_start(node).await;
            }
            let unit = options
                .process
                .as_ref()
                .and_then(|process| process.unit.as_ref());
            let by_unit = unit.map(|unit| Step {
                run: format!("systemctl start {}", quote(unit)),
                user: Some("root".into()),
                ..Step::default()
            });
            let start = options.steps.start.as_ref().or(by_unit.as_ref());
            if start.is_none() && node.docker.is_none() {
                return Err(wrong(
                    "start it",
                    &node.name,
                    "the system file has no step start",
                ));
            }
            self.step("start", start, node, None).await?;
            self.await_start(node).await
        })
    }

    fn await_start<'a>(&'a self, node: &'a Node) -> Job<'a, String> {
        Box::pin(async move {
            let (stage, options) = (self.stage(), &self.shared.options);
            stage.await_answer(node, self.ready_limit()).await?;

            if held(&self.shared.changed).contains_key(&node.name) {
                let version = options.steps.version.as_ref();
                let version = self.step("version", version, node, None).await?;
                return Ok(format!("{} answers, version {version}", node.name));
            }
            Ok(format!("{} answers", node.name))
        })
    }
}

impl Members for Operator {
    fn leave<'a>(&'a self, nodes: &'a [Node], leaves: usize) -> Job<'a, String> {
        Box::pin(async move {
            let (node, leave) = (&nodes[leaves], &self.shared.options.steps.leave);
            let other = self.another(nodes, leaves).await?;
            self.step("leave", leave.as_ref(), node, Some(other))
                .await?;
            // It may have ended by itself.
            self.wipe(node).await?;
            Ok(format!(
                "{} is no longer a member, and has no data",
                node.name
            ))
        })
    }

    fn join<'a>(&'a self, nodes: &'a [Node], joins: usize) -> Job<'a, String> {
        Box::pin(async move {
            let (node, join) = (&nodes[joins], &self.shared.options.steps.join);
            let other = self.another(nodes, joins).await?;
            if self.shared.options.command().is_some() {
                // Its uploads went with its directory.
                self.install(node).await?;
            }
            self.step("join", join.as_ref(), node, Some(other)).await?;
            self.start(node).await
        })
    }
}
