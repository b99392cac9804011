//! The steps of an operator's procedures, and the evidence of what they did.

use std::time::Duration;

use checkers::history::{F, Value};
use sha2::{Digest, Sha256};
use workloads::generator::Invocation;

use super::{EVERY, Operator, cause, held, step_limit};
use crate::hosts::health::Health;
use crate::hosts::procedures::{Act, Build, Procedures};
use crate::hosts::scripts::{Library, PROCESS};
use crate::hosts::{DbError, Job, Node, Processes, footprint, wrong};
use crate::secrets::scrub;
use crate::systems::clients::Answer;
use crate::systems::description::Step;
use crate::systems::workload::Objects;

const SERVERS: Library = Library(&[include_str!("../../hosts/scripts/servers.sh")]);

fn as_root(run: &str) -> Step {
    Step {
        run: run.to_owned(),
        user: Some("root".to_owned()),
        ..Step::default()
    }
}

impl Operator {
    fn step_of(&self, act: &Act) -> Option<Step> {
        let (steps, facts) = (&self.shared.options.steps, &self.shared.options.operations);
        match act {
            Act::Action(name) => facts.actions.get(name).map(|run| as_root(run)),
            Act::Leave => steps.leave.clone(),
            Act::Join => steps.join.clone(),
            Act::Joined => steps.joined.clone(),
            Act::Upgrade => steps.upgrade.clone(),
            Act::Upgraded => steps.upgraded.clone(),
            Act::Backup => steps.backup.clone(),
            Act::Promote => steps.promote.clone(),
            Act::Rejoin => steps.rejoin.clone(),
        }
    }

    /// Calls a function of [`SERVERS`] with the processes of a node, the oldest first.
    async fn observe(&self, node: &Node, function: &str) -> Result<String, DbError> {
        let find = self.first_control(node).daemon(node).find();
        let script =
            format!("{find}{PROCESS}{SERVERS}{function} $({{ echo $pid; children; }} | sort -nu)");
        footprint::as_root(node, script).await
    }

    /// A digest of a node's final reads of all keys so far.
    async fn read_replica(&self, node: &Node, most: usize) -> Result<Option<String>, String> {
        let f = match Objects::of(self.shared.names.workload) {
            _ if !self.shared.options.client.reads_followers() => return Ok(None),
            Objects::Registers => "final-read",
            Objects::Sets => "final-read-set",
            _ => return Ok(None),
        };
        let (mut link, mut digest) = (self.shared.fresh_link(None), Sha256::new());
        for key in self.directory.notebook.keys(most) {
            let request = self.shared.names.request(&Invocation {
                node: Some(node.name.clone()),
                ..Invocation::new(F::new(f), Some(key), Value::Nil)
            })?;
            match link
                .ask(self.stage().position(node), &request, EVERY * 3)
                .await
            {
                Answer::Ok(mut value) => {
                    if let Value::List(elements) = &mut value {
                        elements.sort();
                    }
                    digest.update(format!("{value};"));
                }
                answer => return Err(answer.error().unwrap_or_default().to_owned()),
            }
        }
        let digest = hex::encode(&digest.finalize()[..4]);
        Ok(Some(format!("values with the digest {digest}")))
    }
}

impl Procedures for Operator {
    fn has(&self, act: &Act) -> bool {
        self.step_of(act).is_some()
    }

    fn actions(&self) -> Vec<(String, bool)> {
        let facts = &self.shared.options.operations;
        Vec::from_iter(
            facts
                .actions
                .keys()
                .map(|name| (name.clone(), facts.proofs.contains_key(name))),
        )
    }

    fn changes_by_restart(&self) -> bool {
        self.shared.options.steps.changes_by_restart()
    }

    fn take<'a>(&'a self, act: &'a Act, node: &'a Node, leader: usize) -> Job<'a, ()> {
        Box::pin(async move {
            let step = match (act, self.step_of(act)) {
                (Act::Backup, Some(step)) => Some(self.prepare_backup(&step, node).await?),
                (_, step) => step,
            };
            let leader = Some(&self.shared.targets[leader]);
            self.stage()
                .step(act.step(), step.as_ref(), node, leader)
                .await?;
            if let Act::Action(name) = act
                && let Some(proof) = self.shared.options.operations.proofs.get(name)
            {
                let (stage, proof) = (self.stage(), as_root(proof));
                let proven = stage.step(act.step(), Some(&proof), node, leader).await;
                proven.map_err(|mut error| {
                    if let DbError::System { cause, .. } = &mut error {
                        cause.push_str("; its proof fails");
                    }
                    error
                })?;
            }
            *held(&self.successes).entry(act.clone()).or_default() += 1;
            Ok(())
        })
    }

    fn successes(&self, act: &Act) -> usize {
        held(&self.successes).get(act).copied().unwrap_or(0)
    }

    fn rejoin<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, ()> {
        Box::pin(self.rejoin_all(nodes))
    }

    fn health<'a>(&'a self, nodes: &'a [Node], phase: &'a str) -> Job<'a, Health> {
        Box::pin(async move { Ok(self.ask_health(nodes, phase).await) })
    }

    fn prepare_final_reads<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, ()> {
        Box::pin(self.before_final_reads(nodes))
    }

    fn refusal(&self, node: usize, timeout: Duration) -> Job<'_, Option<String>> {
        Box::pin(async move { Ok(self.fresh_error(node, timeout).await) })
    }

    fn members<'a>(&'a self, node: &'a Node) -> Option<Job<'a, Vec<String>>> {
        let step = self.shared.options.steps.members.as_ref()?;
        Some(Box::pin(async move {
            let said = scrub(&self.stage().run(step, node, None, EVERY * 5).await?);
            let mut lines = Vec::from_iter(said.lines().map(|line| line.trim().to_owned()));
            lines.sort();
            match lines.is_empty() {
                true => Err(wrong(
                    "list the members",
                    &node.name,
                    "the step members printed nothing",
                )),
                false => Ok(lines),
            }
        }))
    }

    fn empty<'a>(&'a self, node: &'a Node) -> Job<'a, ()> {
        Box::pin(self.reinstall(node, vec![self.stage()]))
    }

    fn build<'a>(&'a self, node: &'a Node) -> Job<'a, Build> {
        Box::pin(async move {
            let stage = &self.first_control(node).stage;
            let said = stage
                .step("version", stage.role().steps.version.as_ref(), node, None)
                .await?;
            let sums = match node.is_taken {
                true => self.observe(node, "build").await?,
                false => String::new(),
            };
            let mut sums = sums.lines().map(str::to_owned);
            Ok(Build {
                version: said.lines().next().map(scrub),
                binary: sums.next().unwrap_or_default(),
                command: sums.next().unwrap_or_default(),
            })
        })
    }

    fn replica<'a>(&'a self, node: &'a Node) -> Job<'a, Option<String>> {
        Box::pin(async move {
            let stage = self.stage();
            let read = async {
                stage.answers(node).await?;
                stage.is_settled(node, "end").await?;
                match &self.shared.options.steps.state {
                    Some(step) => stage
                        .state(step, node)
                        .await
                        .map(|state| Some(scrub(&state))),
                    None => self.read_replica(node, usize::MAX).await,
                }
            };
            read.await
                .map_err(|why| wrong("read the replica", &node.name, why))
        })
    }

    fn local_reads<'a>(&'a self, node: &'a Node, keys: usize) -> Job<'a, Option<String>> {
        Box::pin(async move {
            let client = &self.shared.options.client;
            let is_local =
                client.final_reads == Some(crate::systems::description::FinalReads::EachNode);
            if !is_local
                && !["read", "read-set"]
                    .iter()
                    .any(|f| self.shared.reads_locally(f))
            {
                return Ok(None);
            }
            let read = self.read_replica(node, keys).await;
            read.map_err(|why| wrong("read the replica", &node.name, why))
        })
    }

    fn renew_clients(&self) {
        held(&self.shared.seats).clear();
        for programs in self.shared.all_programs() {
            programs.renew();
        }
    }

    fn adopt(&self, leader: usize) {
        *held(&self.promoted) = Some(leader);
        self.directory.announce(leader);
    }

    fn fetch_backup<'a>(&'a self, nodes: &'a [Node]) -> Job<'a, ()> {
        Box::pin(self.download_backup(nodes))
    }

    fn restore<'a>(&'a self, nodes: &'a [Node], backup: usize) -> Job<'a, ()> {
        Box::pin(self.start_from_backup(nodes, backup))
    }

    fn diagnose<'a>(&'a self, node: &'a Node) -> Job<'a, ()> {
        Box::pin(async move {
            let mut text = String::new();
            if node.is_taken && self.shared.options.deploy {
                text = self
                    .observe(node, "threads")
                    .await
                    .unwrap_or_else(|_| "no process runs\n".to_owned());
            }
            if let Some(step) = self
                .shared
                .options
                .steps
                .diagnose
                .as_ref()
                .filter(|_| self.stage().has(node))
            {
                let mut step = step.clone();
                if step.call().is_none() {
                    step.run = format!("(\n{}\n) 2>&1 || echo \"exit status $?\"", step.run);
                }
                let said = self.stage().run(&step, node, None, step_limit()).await;
                text += &format!(
                    "\nthe step diagnose:\n{}\n",
                    said.unwrap_or_else(|error| cause(&error))
                );
            }
            let file = format!("{}/{}.txt", crate::store::DIAGNOSIS, node.name);
            held(&self.kept).extend((!text.is_empty()).then(|| (file, text.into_bytes())));
            Ok(())
        })
    }
}
