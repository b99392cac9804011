//! The `docker` command, and what it says of a container.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::os::unix::process::CommandExt;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use serde::Deserialize;
use serde_json::Value as Data;

use crate::secrets::scrub;

/// How long the engine may take to respond during a run, beside the grace period of a stop.
const LIMIT: Duration = Duration::from_secs(120);

/// Ctrl-C does not reach it, since faults are healed after that.
pub(super) fn command(words: &[&str]) -> Command {
    let mut command = Command::new("docker");
    command.args(words).stdin(Stdio::null()).process_group(0);
    command
}

/// What `docker` prints.
pub(crate) fn call(words: &[&str]) -> Result<String, String> {
    printed(words[0], command(words).output())
}

/// The same during a run.
pub(super) async fn ask(words: &[&str]) -> Result<String, String> {
    let mut command = tokio::process::Command::from(command(words));
    let output = tokio::time::timeout(LIMIT, command.kill_on_drop(true).output()).await;
    printed(
        words[0],
        output.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())),
    )
}

pub(super) fn printed(verb: &str, output: io::Result<Output>) -> Result<String, String> {
    let output = output.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => "there is no program docker; install Docker".to_owned(),
        _ => format!("docker {verb} failed: {error}"),
    })?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    let has = |words: &str| said.to_lowercase().contains(words);
    Err(if has("permission denied while trying to connect") {
        "you have no permission for the Docker engine; join the group docker, or use a rootless engine".to_owned()
    } else if has("cannot connect to the docker")
        || has("failed to connect to the docker")
        || has("error during connect")
    {
        "no Docker engine responds; start it, or correct DOCKER_HOST".to_owned()
    } else {
        let first = said.lines().find(|line| !line.trim().is_empty());
        format!(
            "docker {verb} failed: {}",
            scrub(first.unwrap_or("it said nothing").trim())
        )
    })
}

/// A container, as `docker inspect` has it.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Inspected {
    name: String,
    path: String,
    args: Vec<String>,
    pub restart_count: u32,
    pub state: State,
    pub config: Config,
    host_config: HostConfig,
    network_settings: NetworkSettings,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct State {
    /// Such as `running`, `paused`, `restarting` and `exited`.
    pub status: String,
    pub pid: u32,
    pub exit_code: i32,
    pub started_at: Option<jiff::Timestamp>,
    pub health: Option<Health>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Health {
    pub status: String,
    pub log: Vec<Check>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Check {
    pub end: jiff::Timestamp,
    pub output: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Config {
    pub image: String,
    env: Vec<String>,
    pub labels: BTreeMap<String, String>,
    hostname: String,
    pub working_dir: String,
    /// Such as `5432/tcp`.
    pub exposed_ports: BTreeMap<String, Data>,
    pub healthcheck: Healthcheck,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Healthcheck {
    /// In nanoseconds; 0 for the default.
    pub interval: u64,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct HostConfig {
    network_mode: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct NetworkSettings {
    networks: BTreeMap<String, Network>,
    ports: BTreeMap<String, Vec<BTreeMap<String, String>>>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Network {
    #[serde(rename = "IPAddress")]
    address: String,
    #[serde(rename = "GlobalIPv6Address")]
    address6: String,
    #[serde(rename = "Gateway")]
    gateway: String,
    #[serde(rename = "IPv6Gateway")]
    gateway6: String,
    #[serde(rename = "Aliases")]
    aliases: Vec<String>,
}

impl Inspected {
    /// What an engine would say of it.
    pub(crate) fn in_lab(own: &crate::hosts::oci::Container, is_done: bool) -> Self {
        let mut words = own.words().into_iter();
        Self {
            path: words.next().unwrap_or_default(),
            args: words.collect(),
            state: State {
                status: if is_done { "exited" } else { "running" }.to_owned(),
                ..State::default()
            },
            config: Config {
                image: own.image.clone(),
                env: own
                    .env
                    .iter()
                    .map(|(name, value)| format!("{name}={value}"))
                    .collect(),
                exposed_ports: own
                    .ports
                    .iter()
                    .map(|port| (format!("{port}/tcp"), Data::Null))
                    .collect(),
                ..Config::default()
            },
            ..Self::default()
        }
    }

    pub(crate) fn name(&self) -> &str {
        self.name.trim_start_matches('/')
    }

    /// Its service, if Compose made it.
    pub(crate) fn service(&self) -> &str {
        self.config
            .labels
            .get("com.docker.compose.service")
            .map_or("", String::as_str)
    }

    /// Whether it has a process, which may be paused.
    pub(crate) fn is_up(&self) -> bool {
        matches!(&*self.state.status, "running" | "paused")
    }

    /// Whether it has ended without an error, as a job does.
    pub(crate) fn is_done(&self) -> bool {
        self.state.status == "exited" && self.state.exit_code == 0
    }

    pub(crate) fn command(&self) -> String {
        format!("{} {}", self.path, self.args.join(" "))
    }

    pub(crate) fn environment(&self) -> impl Iterator<Item = (&str, &str)> {
        self.config
            .env
            .iter()
            .filter_map(|line| line.split_once('='))
    }

    /// Whether no other container, and not the machine, has its network namespace.
    pub(crate) fn has_own_network(&self) -> bool {
        let mode = &self.host_config.network_mode;
        mode != "host" && mode != "none" && !mode.starts_with("container:")
    }

    /// Each of its addresses with its network; IPv4 first.
    pub(crate) fn addresses(&self) -> Vec<(&str, IpAddr)> {
        let networks = self.network_settings.networks.iter();
        let of_ipv4 = networks
            .clone()
            .map(|(name, network)| (name, &network.address));
        let all = of_ipv4.chain(networks.map(|(name, network)| (name, &network.address6)));
        Vec::from_iter(all.filter_map(|(name, address)| Some((&**name, address.parse().ok()?))))
    }

    /// Its addresses without their networks.
    pub(crate) fn ips(&self) -> impl Iterator<Item = IpAddr> {
        self.addresses().into_iter().map(|(_, address)| address)
    }

    pub(crate) fn gateways(&self) -> impl Iterator<Item = IpAddr> {
        let networks = self.network_settings.networks.values();
        networks
            .flat_map(|network| [&network.gateway, &network.gateway6])
            .filter_map(|address| address.parse().ok())
    }

    /// All by which other containers can name it.
    pub(crate) fn names(&self) -> Vec<String> {
        let aliases = self
            .network_settings
            .networks
            .values()
            .flat_map(|network| network.aliases.clone());
        let addresses = self.ips().map(|address| address.to_string());
        Vec::from_iter(
            aliases
                .chain(addresses)
                .chain([self.name().to_owned(), self.config.hostname.clone()]),
        )
    }

    /// Each published port of the machine, with the container's own.
    pub(crate) fn published(&self) -> impl Iterator<Item = (u16, u16)> {
        self.network_settings
            .ports
            .iter()
            .flat_map(|(own, bindings)| {
                let own = own.split('/').next().and_then(|port| port.parse().ok());
                bindings
                    .iter()
                    .filter_map(move |binding| binding.get("HostPort")?.parse().ok().zip(own))
            })
    }
}

fn inspection<'a>(containers: &[&'a str]) -> Vec<&'a str> {
    [&["inspect", "--type", "container", "--"], containers].concat()
}

fn parse(said: &str) -> Result<Vec<Inspected>, String> {
    fn drop_nulls(data: &mut Data) {
        match data {
            Data::Object(fields) => {
                fields.retain(|_, value| !value.is_null());
                fields.values_mut().for_each(drop_nulls);
            }
            Data::Array(items) => items.iter_mut().for_each(drop_nulls),
            _ => {}
        }
    }
    let all = serde_json::from_str(said).and_then(|mut data| {
        drop_nulls(&mut data);
        serde_json::from_value(data)
    });
    all.map_err(|error| format!("the output of docker inspect is not understood: {error}"))
}

/// In the order of their names.
pub(crate) fn inspect(containers: &[&str]) -> Result<Vec<Inspected>, String> {
    match containers {
        [] => Ok(Vec::new()),
        _ => parse(&call(&inspection(containers))?),
    }
}

/// The same of one container, during a run.
pub(super) async fn inspect_one(container: &str) -> Result<Inspected, String> {
    let found = parse(&ask(&inspection(&[container])).await?)?.pop();
    found.ok_or_else(|| format!("there is no container {container}"))
}

/// All containers with a label, whether they run or not.
pub(super) fn labelled(label: &str) -> Result<Vec<Inspected>, String> {
    let ids = call(&["ps", "-aq", "--filter", &format!("label={label}")])?;
    inspect(&Vec::from_iter(ids.split_whitespace()))
}

/// Both streams of a container's output, without secrets.
pub(super) fn logs(container: &str, flags: &[&str]) -> Result<String, String> {
    let read = || {
        let (mut reader, writer) = io::pipe()?;
        let words = [&["logs"], flags, &["--", container]].concat();
        let mut child = command(&words)
            .stdout(writer.try_clone()?)
            .stderr(writer)
            .spawn()?;
        let mut bytes = Vec::new();
        io::Read::read_to_end(&mut reader, &mut bytes)?;
        io::Result::Ok((child.wait()?, scrub(&String::from_utf8_lossy(&bytes))))
    };
    match read() {
        Ok((status, log)) if status.success() => Ok(log),
        Ok((_, said)) => Err(format!("docker logs failed: {}", said.trim())),
        Err(error) => Err(format!("docker logs failed: {error}")),
    }
}

/// The end of a container's log, to follow a sentence.
pub(super) fn last_words(container: &str) -> String {
    let log = logs(container, &["--tail", "30"]).unwrap_or_default();
    let lines = log.lines().map(str::trim).filter(|line| !line.is_empty());
    let lines = Vec::from_iter(
        lines.map(|line| String::from_iter(line.chars().filter(|c| !c.is_control()).take(200))),
    );
    match &lines[lines.len().saturating_sub(3)..] {
        [] => "; its log is empty".to_owned(),
        last => format!("; its log ends: {}", last.join(" | ")),
    }
}
