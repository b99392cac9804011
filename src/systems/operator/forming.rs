//! From empty hosts to a cluster that is ready for the load.

use std::time::Duration;

use checkers::history::Value;

use super::stage::Stage;
use super::{EVERY, Operator, held, step_limit};
use crate::hosts::footprint::{HOME, PROCESSES};
use crate::hosts::remote::{Command, ask_all, on_all, quote};
use crate::hosts::{Db, DbError, Node, Processes, disks, wrong};
use crate::secrets::scrub;
use crate::store;
use crate::systems::clients::Answer;
use crate::systems::clients::request::Request;
use crate::systems::clients::template::Target;
use crate::systems::host::until;
use crate::systems::shards::pinned;

impl Stage {
    pub(super) async fn wipe(&self, node: &Node) -> Result<(), DbError> {
        self.end_servers(node).await?;
        self.lead_localhost(node, &[]).await?;
        self.step("wipe", self.role().steps.wipe.as_ref(), node, None)
            .await
            .map(drop)
    }

    /// Leads the ports of `localhost` to these nodes.
    pub(super) async fn lead_localhost(&self, node: &Node, to: &[Target]) -> Result<(), DbError> {
        let options = &self.shared.options;
        if !options.localhost.is_empty() {
            let script = format!(
                "echo {} >/proc/sys/net/ipv4/conf/all/route_localnet && nft -f -",
                u8::from(!to.is_empty())
            );
            let command =
                Command::shell(script).stdin(options.localhost_rules(to, self.position(node)));
            let done = node.remote.run(&command.as_root()).await;
            done.map_err(|error| {
                wrong(
                    "redirect localhost",
                    &node.name,
                    format!(
                        "{}; it needs nft and the kernel module nft_chain_nat",
                        super::cause(&error)
                    ),
                )
            })?;
        }
        Ok(())
    }

    /// Puts all on a node that the role needs before its first start.
    pub(super) async fn install(&self, node: &Node) -> Result<(), DbError> {
        let role = self.role();
        for (from, to) in role
            .upload
            .iter()
            .filter(|(_, to)| role.contained().is_none() || to.starts_with(&role.directory()))
        {
            let from = self.shared.options.directory.join(from);
            let files =
                store::files_below(&from, to.as_ref()).map_err(|error| DbError::Artefact {
                    cause: format!("{error}; correct upload in the system file"),
                    path: from,
                })?;
            for (from, to) in &files {
                node.remote
                    .upload(from, &to.to_string_lossy(), 0o755)
                    .await?;
            }
            disks::leave_out(node, &Vec::from_iter(files.into_iter().map(|(_, to)| to))).await?;
        }
        if let Some(install) = &self.role().steps.install {
            self.furnish(node).await?;
            self.step("install", Some(install), node, None).await?;
        }
        self.furnish(node).await
    }

    async fn start(&self, node: &Node) -> Result<(), DbError> {
        self.lead_localhost(node, &self.shared.nodes).await?;
        self.step("start", self.role().steps.start.as_ref(), node, None)
            .await?;
        for server in self.servers(node) {
            server.start().await?;
        }
        Ok(())
    }

    /// What the step `settled` says, if there is one.
    pub(super) async fn is_settled(&self, node: &Node, phase: &str) -> Result<(), String> {
        let Some(step) = &self.role().steps.settled else {
            return Ok(());
        };
        let said = self.ask(&step.with("PHASE", phase), node).await;
        said.yes_or("it says that it lacks something").map(drop)
    }

    /// Waits until one of these nodes leads; returns which.
    async fn await_leader(&self, nodes: &[Node], limit: Duration) -> Result<usize, DbError> {
        let leader = until(limit, || self.leader(nodes)).await;
        for node in nodes {
            self.check_servers(node).await?;
        }
        let whom = match self.shared.nodes.len() == nodes.len() {
            true => "the nodes".to_owned(),
            false => Vec::from_iter(nodes.iter().map(|node| &*node.name)).join(", "),
        };
        leader.map_err(|why| wrong("find the leader", &whom, why))
    }
}

impl Operator {
    pub(super) fn starts_cluster(&self) -> bool {
        self.shared.options.deploy && self.tenure.is_new()
    }

    /// Wipes these roles of a node during a run, and installs them anew.
    pub(super) async fn reinstall(
        &self,
        node: &Node,
        mut stages: Vec<Stage>,
    ) -> Result<(), DbError> {
        stages.retain(|stage| stage.has(node));
        self.set_logs_aside(node).await;
        for stage in stages.iter().rev() {
            stage.wipe(node).await?;
        }
        for stage in &stages {
            stage.install(node).await?;
        }
        self.begin_logs(node).await
    }

    /// Tells a node which processes it has, so that a signal to one spares the others.
    pub(super) async fn name_processes(&self, node: &Node) -> Result<(), DbError> {
        let controls = self.controls.iter().filter(|control| {
            control.stage.has(node) && !control.stage.role().processes.is_empty()
        });
        let finds =
            Vec::from_iter(controls.map(|control| {
                format!("({}echo $pid) 2>/dev/null\n", control.daemon(node).find())
            }));
        if finds.len() > 1 && node.is_taken && self.takes_hosts() {
            let write = Command::shell(format!(
                "umask 022; mkdir -p {HOME} && printf %s {} >{PROCESSES}",
                quote(&finds.concat())
            ));
            node.remote.run(&write.as_root()).await?;
        }
        Ok(())
    }

    /// Starts the roles in order, each when those before it are ready and have their leaders.
    /// Data nodes that are not `empty` have formed their cluster before.
    pub(super) async fn start_roles(
        &self,
        nodes: &[Node],
        limit: Duration,
        empty: bool,
    ) -> Result<(), DbError> {
        let is_project = !self.shared.options.services_in_lab().is_empty();
        if is_project && self.starts_cluster() {
            self.start_project(nodes).await?;
        }
        for stage in self.stages() {
            let members =
                Vec::from_iter(nodes.iter().filter(|node| stage.has_member(node)).cloned());
            let (steps, limit) = (&stage.role().steps, stage.ready_limit().max(limit));
            if self.starts_cluster()
                && !stage
                    .role()
                    .processes
                    .iter()
                    .any(|process| process.is_service)
            {
                on_all(&members, |node| stage.start(node)).await?;
            }
            on_all(&members, |node| stage.await_answer(node, limit)).await?;
            if self.starts_cluster() && (empty || stage.role != self.stage().role) {
                stage
                    .step("form", steps.form.as_ref(), &members[0], None)
                    .await?;
            }
            if stage.role == self.stage().role {
                self.find_shards(&members).await?;
                self.announce_leaders(nodes, limit).await?;
                stage.offer_primary(nodes).await?;
            } else if steps.leads.is_some() {
                stage.await_leader(&members, limit).await?;
            }
        }
        Ok(())
    }

    async fn announce_leaders(&self, nodes: &[Node], limit: Duration) -> Result<(), DbError> {
        let (stage, options) = (self.stage(), &self.shared.options);
        for group in self.groups() {
            let members = Vec::from_iter(group.iter().map(|at| nodes[*at].clone()));
            let leader = match &options.steps.leads {
                None => 0,
                // If none leads, `prepare` gets the server's own words for that.
                Some(leads)
                    if leads.is_by_client()
                        && options.steps.prepare.is_some()
                        && !options.deploy =>
                {
                    self.some_leader(&members).await
                }
                Some(_) => stage.await_leader(&members, limit).await?,
            };
            self.directory.announce(group[leader]);
        }
        Ok(())
    }

    /// All between a cluster that has formed and its load.
    pub(super) async fn prepare_load(
        &self,
        nodes: &[Node],
        limit: Duration,
    ) -> Result<(), DbError> {
        let (stage, steps) = (self.stage(), &self.shared.options.steps);
        let (data, leader) = (
            self.with_data(nodes),
            self.directory.last().map_or(0, |(_, leader)| leader),
        );
        if let Some(version) = &steps.version {
            let said = stage
                .run(version, &nodes[leader], None, step_limit())
                .await?;
            let first = scrub(said.lines().next().unwrap_or("unknown"));
            self.version.get_or_init(|| first);
        }
        let guarded = stage.guard(&nodes[0]).await;
        guarded.map_err(|error| {
            wrong(
                "begin",
                "the cluster",
                format!("ended by your guard: failed to {error}"),
            )
        })?;
        if self.tenure.is_new() {
            self.prepare(data, leader).await?;
        }
        stage
            .step(
                "before-load",
                steps.before_load.as_ref(),
                &nodes[leader],
                None,
            )
            .await?;
        self.place_keys(data).await?;
        if self.starts_cluster() {
            stage.prove_wiped(&nodes[leader]).await?;
            let limit = stage.ready_limit().max(limit);
            self.await_settled(nodes, limit).await;
            self.await_replication(limit).await?;
            // Sentinel asks for the replicas every ten seconds, and they replicate by now.
            self.await_watchers(limit.min(Duration::from_secs(35)))
                .await?;
        }
        self.prove_settings(&nodes[leader]).await?;
        self.read_durability(leader).await;
        Ok(())
    }

    /// A coordinator that speaks the client's protocol, as Sentinel does, can only promote the replicas that it knows.
    async fn await_watchers(&self, limit: Duration) -> Result<(), DbError> {
        let (options, data) = (&self.shared.options, self.shared.data);
        if !options.describes_itself() || !options.client.capabilities().describes_coordinators {
            return Ok(());
        }
        for node in self.shared.nodes[data..]
            .iter()
            .filter(|node| node.port != 0)
        {
            let knows_all = until(limit, || async {
                let (found, _) = options
                    .describe(vec![(node.address.clone(), node.port)], false, EVERY)
                    .await?;
                match found
                    .iter()
                    .find(|(_, server)| server.lacks_data && server.members.len() < data)
                {
                    Some((_, server)) => Err(format!(
                        "it watches only {}, and {data} nodes have data; correct the address in its configuration",
                        server.members.join(", ")
                    )),
                    None => Ok(()),
                }
            });
            knows_all
                .await
                .map_err(|why| wrong("find it ready", &node.name, why))?;
        }
        Ok(())
    }

    /// A step `settled` of an earlier release need not hold before the load, so this is no error.
    async fn await_settled(&self, nodes: &[Node], limit: Duration) {
        for stage in self.stages() {
            let members = Vec::from_iter(nodes.iter().filter(|node| stage.has_member(node)));
            let settled = ask_all(&members, |node| {
                until(limit, || stage.is_settled(node, "start"))
            })
            .await;
            if let Some((node, why)) = members
                .iter()
                .zip(settled)
                .find_map(|(node, settled)| Some((node, settled.err()?)))
            {
                tracing::warn!(
                    "{} did not settle before the load ({why}); correct the step settled",
                    node.name
                );
            }
        }
    }

    /// With a proxy, shards or containers, ready nodes do not show that the cluster serves. So each shard takes a write, which
    /// its replicas must show.
    async fn await_replication(&self, limit: Duration) -> Result<(), DbError> {
        let shared = &self.shared;
        let speaks = held(&self.speaks).clone();
        let mut pairs = [("write", "read"), ("add", "read-set")].into_iter();
        let pair = pairs.find(|(write, read)| {
            [write, read]
                .iter()
                .all(|f| speaks.iter().any(|word| word == *f))
        });
        let Some((write, read)) = pair.filter(|_| {
            shared.roles.len() > 1
                || shared.options.steps.shard.is_some()
                || self.has_containers
                || shared.options.group.is_some()
        }) else {
            return Ok(());
        };
        for (shard, group) in self.groups().into_iter().enumerate() {
            let key = Some(format!(
                "{}{}",
                shared.names.prefix,
                shared.names.shards.name(pinned("ready", shard))
            ));
            let ask = async |at: usize, request: &Request| {
                shared.open(u32::MAX).ask(at, request, EVERY * 2).await
            };
            let at = shared
                .proxy(0)
                .or(self.directory.last_of(shard).map(|(_, leader)| leader))
                .unwrap_or(group[0]);
            let request = Request::new(write, key.clone(), Value::Int(1));
            let written = until(limit, || async {
                ask(at, &request)
                    .await
                    .error()
                    .map_or(Ok(()), |why| Err(why.to_owned()))
            });
            written.await.map_err(|mut why| {
    if shared.roles.len() > 1 && !self.has_containers {
        why += &format!("; clients take the role {} for the one with the data, which client.role changes", shared.options.data_role());
    }
    wrong("write before the load", &shared.targets[at].name, why)
})?;
            let request = Request {
                f: read,
                key,
                is_final: true,
                ..Request::default()
            };
            for at in group
                .into_iter()
                .filter(|_| shared.options.client.reads_followers())
            {
                let shown = until(limit, || async {
                    match ask(at, &request).await {
                        Answer::Ok(held)
                            if held
                                .as_list()
                                .map_or(held == Value::Nil, <[Value]>::is_empty) =>
                        {
                            Err("it is absent".to_owned())
                        }
                        Answer::Ok(_) | Answer::NotLeader(_) => Ok(()),
                        Answer::Fail(error) | Answer::Unknown(error) => Err(error.text),
                        Answer::Nonsense(why) => Err(why),
                    }
                });
                if let Err(why) = shown.await {
                    tracing::warn!(
                        "{} does not show a write before the load ({why})",
                        shared.targets[at].name
                    );
                }
            }
        }
        Ok(())
    }
}
