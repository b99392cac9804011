//! Puts containers on the hosts of a lab, and starts those of a project in their order.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::{Condition, Container, Placed, ROOT, STATE};
use crate::hosts::agent::IN_LAB;
use crate::hosts::footprint::{DATA, HOME, MARK, SERVER};
use crate::hosts::remote::{Command, on_all, quote};
use crate::hosts::{Node, lab, uncaught};
use crate::secrets::scrub;

const START_LIMIT: Duration = Duration::from_secs(300);
const POLL: Duration = Duration::from_millis(300);
/// How often a container with a restart policy may exit before it is ready.
pub(crate) const RESTARTS: u32 = 8;

pub(crate) fn backoff(restarts: u32) -> Duration {
    Duration::from_millis(100 << restarts.min(RESTARTS))
}

/// A shell command: runs the container of this label. SIGTERM becomes its stop signal, which only its main process gets.
pub(crate) fn command(label: &str, arguments: &str) -> String {
    format!(
        "set -- {}\nsetsid {IN_LAB} agent container run {label} \"$@\" & main=$!\n\
         trap 'kill -$(cat {STATE}/{label}/signal) $main; wait $main; exit' TERM\nwait $main",
        arguments.trim().replace("\\\n", " ").replace('\n', " ")
    )
}

/// A shell command: runs the words after it in that container.
pub(crate) fn inside(label: &str) -> String {
    format!("{IN_LAB} agent container exec {label}")
}

/// A container on its host. It has the files of a command of `process.run` with that label.
pub(crate) struct Launch<'a> {
    pub container: Container,
    pub node: &'a Node,
    pub label: String,
}

impl Launch<'_> {
    pub(crate) async fn run(&self, command: Command) -> Result<String, String> {
        let done = self.node.remote.run(&command.as_root()).await;
        done.map(|output| output.stdout)
            .map_err(|error| scrub(&error.to_string()))
    }

    /// Builds its root in this directory, unless that is there and of the same image.
    pub(crate) async fn furnish(
        &self,
        directory: &str,
        hosts: Vec<(IpAddr, Vec<String>)>,
    ) -> Result<(), String> {
        let (label, container) = (&self.label, self.container.clone());
        let placed = serde_json::json!(Placed {
            container,
            root: format!("{directory}/{label}{ROOT}").into(),
            hosts
        });
        let ask = |verb: &str, input: Vec<u8>| {
            self.run(
                Command::args([IN_LAB, "agent", "container", verb, label])
                    .stdin(input)
                    .timeout(START_LIMIT),
            )
        };
        let is_new = !ask("place", placed.to_string().into()).await?.is_empty();
        if is_new && !self.container.files.is_empty() {
            ask(
                "copy",
                self.files()
                    .map_err(|error| format!("its files cannot be copied: {error}"))?,
            )
            .await?;
        }
        Ok(())
    }

    fn files(&self) -> io::Result<Vec<u8>> {
        let mut archive = tar::Builder::new(Vec::new());
        archive.follow_symlinks(false);
        for (to, from) in &self.container.files {
            let to = to.strip_prefix("/").unwrap_or(to);
            let added = from.canonicalize().and_then(|from| {
                if from.is_dir() {
                    archive.append_dir_all(to, from)
                } else {
                    archive.append_path_with_name(from, to)
                }
            });
            added.map_err(|error| io::Error::other(format!("{}: {error}", from.display())))?;
        }
        archive.into_inner()
    }

    /// Starts it as no server: it is not traced, and gets no faults.
    pub(crate) async fn spawn(&self, hosts: Vec<(IpAddr, Vec<String>)>) -> Result<(), String> {
        self.furnish(DATA, hosts).await?;
        let label = &self.label;
        let run = quote(&format!(
            "{}; echo $? >{SERVER}/{label}/status",
            command(label, "")
        ));
        self.run(Command::shell(format!("rm -rf {SERVER}/{label}; mkdir -p {SERVER}/{label} {HOME}/server || exit\n{MARK}=1 setsid sh -c {run} </dev/null >>{HOME}/server/{label}.log 2>&1 &"))).await.map(drop)
    }

    /// None while it runs.
    pub(crate) async fn status(&self) -> Result<Option<i32>, String> {
        Ok(self
            .run(Command::shell(format!(
                "cat {SERVER}/{}/status 2>/dev/null || :",
                self.label
            )))
            .await?
            .trim()
            .parse()
            .ok())
    }

    pub(crate) async fn read(&self, file: &str) -> Option<String> {
        self.run(Command::args([
            IN_LAB,
            "agent",
            "container",
            "read",
            &self.label,
            file,
        ]))
        .await
        .ok()
    }

    async fn is_healthy(&self) -> bool {
        let Some(check) = self
            .container
            .health
            .as_ref()
            .filter(|check| !check.is_empty())
        else {
            return true;
        };
        let check = Command::private_shell(format!(
            "exec {} {}",
            inside(&self.label),
            Vec::from_iter(check.iter().map(|word| quote(word))).join(" ")
        ));
        self.run(
            check.timeout(
                self.container
                    .health_timeout
                    .unwrap_or_default()
                    .max(Command::TIMEOUT),
            ),
        )
        .await
        .is_ok()
    }

    /// A sentence with the end of its log.
    pub(crate) async fn failure(&self, what: &str) -> String {
        let log = self
            .run(Command::shell(format!(
                "tail -n 100 {HOME}/server/{}.log | cut -c -200",
                self.label
            )))
            .await
            .unwrap_or_default();
        format!(
            "the service {} {what}; its log ends: {}",
            self.container.name,
            scrub(&uncaught::last_messages(&log, 3).join(" | ")).replace(char::is_control, " ")
        )
    }
}

/// Starts each container when those that it depends on allow it. Returns when all are healthy, and the jobs have ended.
pub(crate) async fn start_all<F: Future<Output = Result<(), String>>>(
    all: &[Launch<'_>],
    jobs: &[String],
    start: impl Fn(usize) -> F,
) -> Result<(), String> {
    let (begun, mut reached, mut restarts) = (
        Instant::now(),
        BTreeMap::<&str, Condition>::new(),
        vec![(0, None); all.len()],
    );
    loop {
        let has = |name: &str, wanted: Condition| {
            reached
                .get(name)
                .is_some_and(|own| *own as u8 >= wanted as u8)
        };
        let goal = |name: &String| {
            if jobs.contains(name) {
                Condition::Completed
            } else {
                Condition::Healthy
            }
        };
        let late = all
            .iter()
            .filter(|one| !has(&one.container.name, goal(&one.container.name)));
        match late.max_by_key(|one| has(&one.container.name, Condition::Started)) {
            None => return Ok(()),
            Some(late) if begun.elapsed() > START_LIMIT => {
                return Err(late
                    .failure(&format!(
                        "did not become healthy or end within {START_LIMIT:?}"
                    ))
                    .await);
            }
            Some(_) => {}
        }
        let due = Vec::from_iter((0..all.len()).filter(|at| {
            let own = &all[*at].container;
            !has(&own.name, Condition::Started)
                && restarts[*at].1 < Some(Instant::now())
                && own.after.iter().all(|(name, wanted)| has(name, *wanted))
        }));
        on_all(&due, |at| start(*at)).await?;
        reached.extend(
            due.iter()
                .map(|at| (&*all[*at].container.name, Condition::Started)),
        );
        tokio::time::sleep(POLL).await;
        for (one, (count, again)) in all.iter().zip(&mut restarts) {
            let Some(state) = reached.get_mut(&*one.container.name) else {
                continue;
            };
            match one.status().await? {
                Some(0) => *state = Condition::Completed,
                Some(_) if one.container.restarts && *count < RESTARTS => {
                    (*count, *again) = (*count + 1, Some(Instant::now() + backoff(*count)));
                    reached.remove(&*one.container.name);
                }
                Some(status) => {
                    return Err(one
                        .failure(&format!("failed with exit status {status}"))
                        .await);
                }
                None if *state == Condition::Started && one.is_healthy().await => {
                    *state = Condition::Healthy
                }
                None => {}
            }
        }
    }
}

/// Gives the nodes these addresses, beside those of the lab. Either all have one, or none.
pub(crate) async fn readdress(nodes: &mut [Node], addresses: &[IpAddr]) -> Result<(), String> {
    for (node, own) in nodes.iter_mut().zip(addresses) {
        let routes = String::from_iter(
            addresses
                .iter()
                .filter(|other| *other != own)
                .map(|other| format!("route replace {other} dev eth0 src {own}\n")),
        );
        let command = Command::args(["ip", "-batch", "-"])
            .stdin(format!("addr replace {own} dev eth0\n{routes}"));
        node.remote
            .run(&command.as_root())
            .await
            .map_err(|error| format!("failed to {error}"))?;
        lab::route(*own).map_err(|error| format!("failed to {error}"))?;
        node.address = *own;
    }
    Ok(())
}
