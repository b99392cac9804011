//! Puts containers on the hosts of a lab, and starts those of a project in their order.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use super::health::Probation;
use super::{Condition, Container, Neighbours, Placed, ROOT};
use crate::hosts::agent::IN_LAB;
use crate::hosts::docker::waiting::Waiting;
use crate::hosts::footprint::{DATA, HOME, MARK, SERVER};
use crate::hosts::remote::{Command, RemoteError, on_all, quote};
use crate::hosts::{Node, lab, uncaught};
use crate::secrets::{scrub, scrub_file};

const START_LIMIT: Duration = Duration::from_secs(300);
const POLL: Duration = Duration::from_millis(300);
/// A health check gets this beyond its timeout, for the way to its host.
const SLACK: Duration = Duration::from_secs(5);

/// A shell command: runs the container of this label, in place of the shell.
pub(crate) fn command(label: &str, arguments: &str) -> String {
    format!(
        "set -- {}\nexec {IN_LAB} agent container run {label} \"$@\"",
        arguments.trim().replace("\\\n", " ").replace('\n', " ")
    )
}

/// A shell command: runs the words after it in that container.
pub(crate) fn inside(label: &str) -> String {
    format!("{IN_LAB} agent container exec {label}")
}

/// The id that the user has outside of the lab. Inside it, the user's files seem to belong to root.
fn id_outside(map: &str) -> String {
    let map = std::fs::read_to_string(format!("/proc/self/{map}")).unwrap_or_default();
    map.split_whitespace().nth(1).unwrap_or("0").to_owned()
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
    pub(crate) async fn furnish(&self, directory: &str, all: &Neighbours) -> Result<(), String> {
        let (label, container) = (&self.label, self.container.clone());
        let placed = serde_json::json!(Placed {
            hosts: container.hosts(self.node.address, all),
            container,
            root: format!("{directory}/{label}{ROOT}").into(),
        });
        let [user, group] = ["uid_map", "gid_map"].map(id_outside);
        let ask = |verb: &str, input: Vec<u8>| {
            self.run(
                Command::args([IN_LAB, "agent", "container", verb, label, &user, &group])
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
        if self
            .container
            .mounts
            .values()
            .any(|one| one.shared.is_some())
        {
            ask("share", Vec::new()).await?;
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
    pub(crate) async fn spawn(&self, all: &Neighbours) -> Result<(), String> {
        self.furnish(DATA, all).await?;
        let label = &self.label;
        let run = quote(&format!(
            "({}); echo $? >{SERVER}/{label}/status",
            command(label, "")
        ));
        self.run(Command::shell(format!("rm -rf {SERVER}/{label}; mkdir -p {SERVER}/{label} {HOME}/server && : >{HOME}/server/{label}.log || exit\n{MARK}=1 setsid sh -c {run} </dev/null >>{HOME}/server/{label}.log 2>&1 &"))).await.map(drop)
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

    /// An error says why its health check has failed.
    async fn check_health(&self) -> Result<(), String> {
        let check = &self.container.health;
        let words = Vec::from_iter(check.command().iter().map(|word| quote(word))).join(" ");
        let command = Command::private_shell(format!("exec {} {words} >&2", inside(&self.label)));
        let command = command.as_root().timeout(check.timeout() + SLACK);
        match self.node.remote.run(&command).await {
            Ok(_) => Ok(()),
            Err(RemoteError::Failed { stderr_tail, .. }) => {
                let last = stderr_tail.trim().lines().last().unwrap_or_default();
                Err(format!("its check says {:?}", scrub(last)))
            }
            Err(_) => Err("its check takes too long".to_owned()),
        }
    }

    /// The end of what it has printed, without secrets.
    pub(crate) async fn log(&self) -> String {
        let tail = format!("tail -n 100000 {HOME}/server/{}.log", self.label);
        scrub_file(&self.run(Command::shell(tail)).await.unwrap_or_default())
    }

    /// A sentence with the end of its log.
    pub(crate) async fn failure(&self, what: &str) -> String {
        let log = self.log().await;
        let last = uncaught::last_messages(&log, 3).into_iter();
        let last = Vec::from_iter(last.map(|line| format!("{line:.200}"))).join(" | ");
        let last = last.replace(char::is_control, " ");
        format!(
            "the service {} {what}; its log ends: {last}",
            self.container.name
        )
    }
}

/// Starts each container when those that it depends on allow it. Returns when all are healthy, and the jobs have ended.
///
/// Only the first start of a project says what it waits for, and gives up on a container that is unhealthy. In later
/// ones the tracer slows the servers down, which must not count against them.
pub(crate) async fn start_all<F: Future<Output = Result<(), String>>>(
    all: &[Launch<'_>],
    jobs: &[String],
    is_first: bool,
    start: impl Fn(usize) -> F,
) -> Result<(), String> {
    let (mut progressed, mut waiting) = (Instant::now(), Waiting::new());
    let mut started = BTreeMap::<&str, (Condition, Probation<'_>)>::new();
    loop {
        let has = |name: &str, wanted| started.get(name).is_some_and(|(own, _)| *own >= wanted);
        let is_job = |one: &Launch<'_>| jobs.contains(&one.container.name);
        let late = all.iter().filter(|one| match is_job(one) {
            true => !has(&one.container.name, Condition::Completed),
            false => !has(&one.container.name, Condition::Healthy),
        });
        let Some(late) = late.max_by_key(|one| has(&one.container.name, Condition::Started)) else {
            return Ok(());
        };
        let what = match started.get(&*late.container.name) {
            Some((Condition::Started, Probation { why: Some(why), .. })) => {
                format!("is not healthy yet: {why}")
            }
            Some((Condition::Started, _)) => "awaits its first health check".to_owned(),
            Some(_) => "has not ended yet".to_owned(),
            None => "waits for the services that it depends on".to_owned(),
        };
        if progressed.elapsed() > START_LIMIT {
            let what = format!("{what}, after {} s", START_LIMIT.as_secs());
            return Err(late.failure(&what).await);
        }
        if is_first && has(&late.container.name, Condition::Started) {
            waiting.because(|| Some(format!("{} {what}", late.container.name)));
        }
        let due = Vec::from_iter((0..all.len()).filter(|at| {
            let own = &all[*at].container;
            !has(&own.name, Condition::Started)
                && own.after.iter().all(|(name, wanted)| has(name, *wanted))
        }));
        on_all(&due, |at| start(*at)).await?;
        for own in due.iter().map(|at| &all[*at].container) {
            progressed = Instant::now();
            started.insert(
                &own.name,
                (Condition::Started, Probation::new(&own.health, progressed)),
            );
        }
        tokio::time::sleep(POLL).await;
        for one in all {
            let name = &one.container.name;
            let Some((state, probation)) = started.get_mut(&**name) else {
                continue;
            };
            match one.status().await? {
                Some(0) => *state = Condition::Completed,
                Some(status) => {
                    return Err(one
                        .failure(&format!("failed with exit status {status}"))
                        .await);
                }
                None if *state != Condition::Started => {}
                None if one.container.health.command().is_empty() => *state = Condition::Healthy,
                None if Instant::now() < probation.due => {}
                None => match one.check_health().await {
                    Ok(()) => *state = Condition::Healthy,
                    Err(why) => probation.fail(Instant::now(), why),
                },
            }
            let needs_it =
                |other: &Launch<'_>| other.container.after.get(name) == Some(&Condition::Healthy);
            if *state == Condition::Started && probation.is_unhealthy() {
                if !all.iter().any(needs_it) {
                    // Compose does not wait for it either.
                    *state = Condition::Healthy;
                } else if is_first {
                    let why = probation.why.take().unwrap_or_default();
                    return Err(one.failure(&format!("is unhealthy: {why}")).await);
                }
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
