//! Ends a role's processes before its step `wipe`, and keeps that step away from what schism did not create.

use super::server::Server;
use super::stage::Stage;
use super::{cause, step_limit};
use crate::hosts::remote::{Command, quote};
use crate::hosts::scripts::{FOOTPRINT, OWNERSHIP};
use crate::hosts::{DbError, Node, footprint, wrong};
use crate::systems::description::Step;
use crate::systems::description::deletions::is_shared;

impl Stage {
    /// Whether the node is a host that the run has for itself. Local processes share theirs.
    pub(super) fn owns(&self, node: &Node) -> bool {
        self.shared.options.deploy && node.is_taken
    }

    /// Shell text that marks all that is started after it as this role's.
    pub(super) fn mark(&self, node: &Node) -> String {
        match self.owns(node) {
            true => footprint::marking(self.role),
            false => String::new(),
        }
    }

    /// Shell text that runs before a step. A pid file or a name in `wipe` may be that of any process by now, so its
    /// commands for signals reach only schism's own.
    pub(super) fn prelude(&self, name: &str, step: &Step, node: &Node) -> String {
        if step.here || !self.owns(node) {
            return String::new();
        }
        if name != "wipe" || !step.run.contains("kill") {
            return self.mark(node);
        }
        format!(
            "schism_signal() (\nset +eu\n{OWNERSHIP}\"$@\"\n)\n\
             kill() {{ schism_signal kill_ours \"$@\"; }}\n\
             pkill() {{ schism_signal kill_matching pkill \"$@\"; }}\n\
             killall() {{ schism_signal kill_matching killall \"$@\"; }}\n"
        )
    }

    /// A script for root that kills the role's processes, waits for them, and removes their pid files and their directory.
    pub(super) fn ending(&self, node: &Node) -> String {
        let (role, servers) = (self.role(), self.servers(node));
        let mut script = String::from_iter(servers.iter().map(Server::end));
        if self.owns(node) {
            let mark = footprint::mark(self.role);
            script += &format!("{FOOTPRINT}end_all {mark} || exit\n");
            for process in role.processes.iter().filter(|one| one.run.is_none()) {
                if let Some(file) = &process.pid_file {
                    script += &format!("end_pid_file {} || exit\n", quote(file));
                } else if let Some(program) = &process.program {
                    script += &format!("end_program {} || exit\n", quote(program));
                }
            }
        }
        if !servers.is_empty() {
            script += &format!("rm -rf {}\n", role.directory());
        }
        script
    }

    /// Runs [`Self::ending`]. The output of the servers stays.
    pub(super) async fn end_servers(&self, node: &Node) -> Result<(), DbError> {
        let script = self.ending(node);
        if script.is_empty() {
            return Ok(());
        }
        let command = Command::shell(format!("whole=1\n{script}")).as_root();
        let ended = node.remote.run(&command).await;
        ended
            .map(drop)
            .map_err(|error| wrong("end the server", &node.name, cause(&error)))
    }

    /// The absolute patterns of what is deleted on this node. Its shell fills in the variables, as it does for `wipe`.
    pub(super) async fn deletions(&self, node: &Node) -> Result<Vec<String>, DbError> {
        let mut paths = self.role().deletions();
        let is_plain = |path: &String| path.starts_with('/') && !path.contains('$');
        if let Some(wipe) = &self.role().steps.wipe
            && !paths.iter().all(is_plain)
        {
            let print = |path: &String| {
                let path = path.replace(['"', '`', '\\'], "?");
                let path = path
                    .strip_prefix('~')
                    .map_or(path.clone(), |rest| format!("$HOME{rest}"));
                format!("(eval {})\n", quote(&format!("absolute \"{path}\"")))
            };
            let step = Step {
                run: format!(
                    "absolute() {{ case $1 in '') ;; /*) echo \"$1\" ;; *) echo \"$PWD/$1\" ;; esac; }}\n{}:",
                    String::from_iter(paths.iter().map(print))
                ),
                ..wipe.clone()
            };
            let said = self.run(&step, node, None, step_limit()).await?;
            paths = said.lines().map(str::to_owned).collect();
        }
        paths.retain(|path| !is_shared(path));
        Ok(paths)
    }
}
