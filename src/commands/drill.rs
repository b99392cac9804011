//! `schism drill`: what a failover costs a cluster that is named by a URL.

pub(super) mod finish;

use std::net::ToSocketAddrs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use humantime_serde::re::humantime::{format_duration, parse_duration};
use serde_json::json;

use super::image::{self, ImagesArgs};
use super::run::Output;
use super::{Console, Refused};
use crate::consent::Consent;
use crate::databases::{self, Exposure};
use crate::hosts::connect;
use crate::hosts::containers::Workload;
use crate::hosts::docker::compose;
use crate::hosts::docker::engine::Inspected;
use crate::hosts::inventory::{self, Host, SERVICE_NAME};
use crate::nemesis::effects::Effect;
use crate::nemesis::fault::Fault;
use crate::report::terminal::fold;
use crate::report::{distinct, luck};
use crate::settings::{self, Span};
use crate::systems::attach::url::Url;
use crate::systems::attach::{Endpoint, KEEP, Members};
use crate::systems::description::{Choice, SystemFile, Word};
use crate::trial::file::{SystemWord, TrialFile};
use crate::trial::scenario::{MAX_RPO, Purpose};
use crate::trial::{Scenario, SystemName};

/// The load runs at most so long before the failover.
const WARM_UP: Duration = Duration::from_secs(5);

/// Flags of `schism drill`.
#[derive(Debug, Args)]
pub(crate) struct DrillArgs {
    /// The cluster: postgresql://, mysql://, redis://, rediss://, mongodb://, mongodb+srv://, etcd://, etcds://,
    /// cassandra://, kafka:// or dynamodb://.
    #[arg(
        env = "SCHISM_URL",
        hide_env_values = true,
        required_unless_present = "finish"
    )]
    url: Option<String>,
    /// Read back what an earlier drill could not, print its loss, and remove its data.
    #[arg(long, value_name = "RUN")]
    pub(crate) finish: Option<PathBuf>,
    /// A shell command that causes the failover. Without it schism waits while you do.
    #[arg(long, value_name = "COMMAND")]
    failover: Option<String>,
    /// The longest stretch of lost writes that you accept. Without it, settings that can lose writes never pass.
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    max_rpo: Option<Duration>,
    /// How long the load runs at least. It goes on until the failover is over.
    #[arg(long, default_value = "20s", value_parser = parse_duration)]
    time: Duration,
    /// How long the failover may take.
    #[arg(long, default_value = "10m", value_parser = parse_duration)]
    timeout: Duration,
    /// How long schism waits after the load until exactly one primary serves.
    #[arg(long, default_value = "1m", value_parser = parse_duration)]
    recovery: Duration,
    /// In a sharded cluster, the seed chooses the shard whose primary is to fail.
    #[arg(long, default_value_t = 1, env = "SCHISM_SEED")]
    seed: u64,
    /// Operations a second.
    #[arg(long, default_value_t = 100)]
    rate: u32,
    /// The cluster's hosts. schism then partitions the primary itself, for half of the time.
    #[arg(long, value_name = "FILE")]
    inventory: Option<PathBuf>,
    /// Connect only to the endpoints in the URL, as an application behind a DNS name does.
    #[arg(long)]
    no_discovery: bool,
    /// Leave the test data in the cluster until `schism clean`.
    #[arg(long)]
    keep: bool,
    /// Print what would happen, and end. It logs in, but writes nothing.
    #[arg(long)]
    pub(crate) plan: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(super) images: ImagesArgs,
    #[command(flatten)]
    pub(crate) output: Output,
}

impl DrillArgs {
    /// The trial, and what it tells its user beforehand.
    pub(crate) fn trial(&self, console: &Console) -> Result<(Scenario, String), Refused> {
        let url = self.url.as_deref().unwrap_or_default();
        let (mut plan, members) = attach(
            url,
            self.inventory.as_deref(),
            !self.no_discovery,
            &self.images,
            console,
        )?;
        if let Some(why) = members.dead_end() {
            return Err(Refused::not_valid(why));
        }
        let product = members
            .servers
            .iter()
            .find_map(|(_, server)| server.product.as_deref());
        let product = product.unwrap_or(plan.system.name()).to_owned();
        (plan.name, plan.purpose) = (format!("drill-{product}"), Purpose::Drill);
        (plan.load.time, plan.load.rate) = (self.time, Some(self.rate));
        (plan.load.recovery, plan.seed) = (Some(Span(self.recovery)), self.seed);
        plan.choose([(KEEP.to_owned(), Word::Truth(self.keep))].into())
            .map_err(Refused::usage)?;
        let (at, text) = (WARM_UP.min(self.time / 4), |time| {
            format_duration(time).to_string()
        });
        let mut failover = json!({"kind": "failover", "target": "leader", "at": text(at), "timeout": text(self.timeout)});
        self.failover
            .iter()
            .for_each(|run| failover["run"] = json!(run));
        let mut faults = Vec::new();
        if self.inventory.is_some() {
            faults.push(json!({"name": "cut", "kind": "partition", "target": "leader", "at": text(at), "for": text(self.time / 2)}));
            failover["when"] = json!({"start-of": "cut"});
        }
        // Without leaders a partition causes no failover.
        let is_leaderless =
            databases::find(plan.system.name()).is_some_and(|database| database.leaderless);
        if self.inventory.is_none() || self.failover.is_some() || !is_leaderless {
            faults.push(failover);
        }
        plan.faults = settings::of_data(faults.into()).map_err(Refused::failed)?;
        if let Some(system) = plan.system.described_mut() {
            let max_rpo = self
                .max_rpo
                .map(|time| Choice::Free(Word::Text(text(time))));
            system
                .options
                .extend(max_rpo.map(|time| (MAX_RPO.to_owned(), time)));
            system.allow.extend(
                plan.faults
                    .iter()
                    .filter_map(|fault| fault.effect.kind().permission()),
            );
        }
        let plan = checked(plan)?;
        let exposure = guard(&plan, Some(&members), console)?;
        let intent = plan
            .intent()
            .unwrap_or_default()
            .replacen(plan.system.name(), &product, 1);
        let (first, rest) = intent.split_once('\n').unwrap_or_default();
        let lines = [members.topology(), luck::forecast(&plan, exposure)].concat();
        let lines = labelled(lines, console);
        Ok((plan, format!("{first}\n{lines}{rest}")))
    }
}

/// Lines of a plan, each with its label.
pub(super) fn labelled(lines: Vec<(&str, String)>, console: &Console) -> String {
    let lines = lines
        .into_iter()
        .map(|(label, text)| format!("  {label:<8} {text}\n"));
    fold(&String::from_iter(lines), console.width)
}

/// What a plan of these trials says about settings that can lose commits, once for each system.
pub(super) fn forecasts<'p>(
    plans: impl IntoIterator<Item = (&'p Scenario, Option<Exposure>)>,
    console: &Console,
) -> Vec<String> {
    let text = |(plan, seen): (&Scenario, Option<Exposure>)| {
        let lines = labelled(luck::forecast(plan, seen), console);
        lines.trim_end().to_owned()
    };
    distinct(plans.into_iter().map(text).filter(|text| !text.is_empty()))
}

/// Refuses a drill that could cost the application its data, or else returns the settings that can lose the drill's own.
/// Without `members`, it asks the trial's nodes, unless those are containers, which only a run can reach.
pub(super) fn guard(
    plan: &Scenario,
    members: Option<&Members>,
    console: &Console,
) -> Result<Option<Exposure>, Refused> {
    let is_drill = plan.policy().measures_failover || plan.has_failover();
    let system = plan.system.described();
    let system = system.filter(|system| members.is_some() || system.group.is_none());
    let Some(system) = system.filter(|system| is_drill && system.is_by_url()) else {
        return Ok(None);
    };
    let consent = console.consent()?;
    let is_by_hand =
        |fault: &Fault| matches!(&fault.effect, Effect::Failover(one) if one.run.is_none());
    let causes_failover = !plan.faults.iter().all(is_by_hand);
    let runtime = tokio::runtime::Runtime::new().map_err(Refused::failed)?;
    let checked = runtime.block_on(async {
        let asked;
        let members = match members {
            Some(members) => members,
            None => {
                let nodes = connect::nodes(&plan.hosts(&[]), consent)?;
                asked = system.clone().members_at(&nodes).await?;
                &asked
            }
        };
        members.guard(system, causes_failover).await?;
        Ok::<_, String>(members.exposure(system))
    });
    checked.map_err(Refused::not_valid)
}

/// A trial without faults of the cluster behind a URL. It logs in to find the members, writes nothing, and refuses
/// a cluster that a write could harm.
pub(super) fn attach(
    url: &str,
    inventory: Option<&Path>,
    discovers: bool,
    images: &ImagesArgs,
    console: &Console,
) -> Result<(Scenario, Members), Refused> {
    let mut url = Url::parse(url)
        .and_then(Url::completed)
        .map_err(Refused::usage)?;
    if url.system.url.only_for_containers {
        return Err(Refused::usage(format!(
            "{} cannot be tested by URL; run its Compose file, or write client.like = {:?} in a system file",
            url.system.title(),
            url.system.name
        )));
    }
    let consent = console.consent()?;
    let project = inventory
        .and_then(inventory::group)
        .filter(|group| group.compose.is_some());
    let hosts = inventory
        .filter(|_| project.is_none())
        .map(|file| inventory::load(file, consent))
        .transpose()
        .map_err(|error| Refused::usage(format!("failed to {error}")))?;
    let mut system = SystemFile::of_url(&url).map_err(Refused::usage)?;
    image::equip_client(&mut system, images, consent, console.stderr)?;
    let runtime = tokio::runtime::Runtime::new().map_err(Refused::failed)?;
    runtime
        .block_on(system.follow_srv(&mut url))
        .map_err(Refused::not_valid)?;
    let seeds = url
        .hosts
        .iter()
        .map(|(host, own)| (host.clone(), own.unwrap_or(system.port)))
        .collect();
    let members = runtime
        .block_on(system.members(seeds, discovers && project.is_none()))
        .map_err(Refused::not_valid)?;
    members
        .missing
        .iter()
        .for_each(|missing| console.warn(&format!("left out {missing}")));
    if let Some(why) = members.refusal(&system) {
        return Err(Refused::not_valid(why));
    }
    let endpoints = Vec::from_iter(members.servers.iter().map(|(endpoint, _)| endpoint.clone()));
    let mut file = TrialFile::new(&system.name, SystemWord::BuiltIn(SystemName::Own));
    file.hosts = match (hosts, project) {
        (_, Some(project)) => {
            in_project(&mut system, project, &url, consent).map_err(Refused::usage)?
        }
        (Some(hosts), _) => on_hosts(&endpoints, &hosts).map_err(Refused::usage)?,
        (None, None) if !members.routers.is_empty() => behind_routers(&members),
        (None, None) => endpoints
            .iter()
            .map(|endpoint| without_host(endpoint, &endpoints, &url))
            .collect(),
    };
    file.own = Some(system);
    let load = &mut file.load;
    (load.workload, load.clients, load.rate) = ("set".into(), 8, Some(100));
    (load.timeout, load.recovery) = (Duration::from_secs(2), Some(Span(Duration::from_secs(60))));
    let plan = Scenario::resolve(file, None, Path::new(""))?;
    Ok((checked(plan)?, members))
}

fn checked(plan: Scenario) -> Result<Scenario, Refused> {
    let name = PathBuf::from(&plan.name);
    Ok(plan.validated(&name)?)
}

fn without_host((address, port): &Endpoint, all: &[Endpoint], url: &Url) -> Host {
    let is_shared = all.iter().filter(|(other, _)| other == address).count() > 1;
    let name = if is_shared {
        format!("{address}-{port}")
    } else {
        address.clone()
    };
    let mut host = Host::local(&name.replace(':', "-"));
    host.service_port = Some(*port);
    if url.system.url.host_is_region {
        host.vars.insert(SERVICE_NAME.into(), address.clone());
    } else {
        host.address.clone_from(address);
    }
    host
}

/// A node for each shard. Its client asks the routers about it.
fn behind_routers(members: &Members) -> Vec<Host> {
    let routers = Vec::from_iter(
        members
            .routers
            .iter()
            .map(|(host, port)| format!("{host}:{port}")),
    )
    .join(",");
    let shards = members.servers.iter().map(|((address, port), server)| {
        let shard = server.shard.clone().unwrap_or_default();
        let mut host =
            Host::local(&shard.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-"));
        (host.address, host.service_port) = (address.clone(), Some(*port));
        host.vars
            .extend([("shard".into(), shard), ("routers".into(), routers.clone())]);
        host
    });
    shards.collect()
}

/// The containers of a Compose project. The URL must lead to one of them, at its address or at a published port.
fn in_project(
    system: &mut SystemFile,
    project: Workload,
    url: &Url,
    consent: Consent,
) -> Result<Vec<Host>, String> {
    let all = compose::containers(
        project.compose.as_deref().unwrap_or(Path::new("")),
        project.project.as_deref(),
    )?;
    let own_port = |container: &Inspected, (host, port): &(String, Option<u16>)| {
        let port = port.unwrap_or(system.port);
        let published = container
            .published()
            .find_map(|(outer, own)| (outer == port).then_some(own));
        container
            .names()
            .contains(host)
            .then_some(port)
            .or(published)
    };
    let mut named = all.iter().filter_map(|container| {
        Some((
            container,
            url.hosts
                .iter()
                .find_map(|host| own_port(container, host))?,
        ))
    });
    let (container, port) = named.next().ok_or("the URL leads to no container of the inventory's project; name one's address or published port")?;
    if project
        .services
        .iter()
        .any(|service| service == container.service())
    {
        system.port = port;
    }
    system.group = Some(project);
    system.take_containers(consent)
}

/// The hosts of the members. The others of the inventory are not touched.
fn on_hosts(members: &[Endpoint], hosts: &[Host]) -> Result<Vec<Host>, String> {
    let addresses: Vec<_> = hosts
        .iter()
        .map(|host| connect::resolve(host).ok())
        .collect();
    let found = members.iter().map(|member @ (name, port)| {
        let own: Vec<_> = member.to_socket_addrs().into_iter().flatten().map(|address| Some(address.ip())).collect();
        let mut all = hosts.iter().zip(&addresses);
        let host = all.find(|(host, address)| own.contains(address) || host.name == *name || host.vars.get(SERVICE_NAME) == Some(name));
        let mut host = host.ok_or_else(|| format!("no host of the inventory is {name}; write vars.{SERVICE_NAME} = {name:?} at its host"))?.0.clone();
        host.vars.insert(SERVICE_NAME.into(), name.clone());
        host.service_port = Some(*port);
        Ok(host)
    });
    let found: Vec<Host> = found.collect::<Result<_, String>>()?;
    match found.len() > 1 && inventory::check(&found).is_ok() {
        true => Ok(found),
        false => Err("a partition needs at least two members, each on its own host; name them in the URL, with commas".into()),
    }
}
