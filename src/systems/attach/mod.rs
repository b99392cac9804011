//! Attaches a shipped database by URL: its client, with `attach.toml` in place of what deploys it.

pub(crate) mod access;
mod forms;
mod hazards;
mod passfile;
mod preflight;
mod srv;
pub(crate) mod url;

use std::net::{IpAddr, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value as Data;

use crate::databases::Database;
use crate::hosts::Node;
use crate::hosts::footprint::nonce;
use crate::hosts::remote::ask_all;
use crate::systems::attach::access::Access;
use crate::systems::attach::url::{Url, host_and_port};
use crate::systems::clients::describe::Description;
use crate::systems::clients::template::Target;
use crate::systems::described::ONE_CLIENT;
use crate::systems::description::{Choice, Step, SystemFile, Word, shipped};
use crate::{secrets, settings, suggest};

/// The option that has the URL.
pub(crate) const URL: &str = "connection-url";
/// The option by which a run leaves its data for inspection.
pub(crate) const KEEP: &str = "keep-data";
/// The option with the risks that the owner accepts, separated by commas.
const ACCEPT: &str = "accept";
pub(crate) const ATTACH: &str = "attach.toml";

/// How long an endpoint of the URL may take to respond, and one that was discovered.
const LIMITS: [Duration; 2] = [Duration::from_secs(15), Duration::from_secs(3)];

/// A name or an address, and a port.
pub(crate) type Endpoint = (String, u16);

/// The nodes of a cluster.
pub(crate) struct Members {
    /// The leaders first.
    pub servers: Vec<(Endpoint, Description)>,
    /// If the shards can be reached only through these, each server stands for a shard.
    pub routers: Vec<Endpoint>,
    discovers: bool,
    /// Those that do not respond, each with the error.
    pub missing: Vec<String>,
    /// Those of them that should respond: the URL names them, or their peers are within reach.
    down: Vec<String>,
}

impl SystemFile {
    pub(crate) fn of_url(url: &Url) -> Result<Self, String> {
        let read = |file: &str| {
            let text = shipped::text(url.system.name, file).unwrap_or_default();
            toml::from_str::<Data>(text).map_err(|error| error.to_string())
        };
        let mut data = read("system.toml")?;
        if let Some(system) = data
            .as_object_mut()
            .filter(|system| system.contains_key("deploy"))
        {
            system.retain(|key, _| {
                ["name", "port", "equals", "client", "refusal"].contains(&key.as_str())
            });
        }
        merge(&mut data, read(ATTACH)?);
        let mut own: Self = settings::of_data(data).map_err(|error| error.to_string())?;
        own.options
            .insert(ACCEPT.into(), Choice::Free(Word::Text(String::new())));
        let mut url = url.clone();
        for (name, value) in url.parameters.clone() {
            if own.options.contains_key(&name) {
                let choice = own
                    .choices(&name)
                    .iter()
                    .find(|word| word.to_string().eq_ignore_ascii_case(&value));
                url.parameters.remove(&name);
                own.choose([(name, choice.cloned().unwrap_or(Word::Text(value)))].into())?;
            }
        }
        let known = &url.system.url.parameters;
        let others = Access::of_url(&url)?.parameters;
        let unknown = others.keys().find(|name| !known.contains(name));
        if let Some(name) = unknown.filter(|_| !url.system.url.driver_checks_parameters) {
            let tls = ["sslmode", "sslrootcert", "sslcert", "sslkey"];
            let options = own.chosen();
            let names = options.keys().chain(known).map(String::as_str).chain(tls);
            return Err(suggest::unknown("parameter", name, Vec::from_iter(names)));
        }
        own.options
            .retain(|name, choice| name != ACCEPT || !choice.chosen().is_empty());
        own.hosts.clear();
        own.options
            .insert(URL.into(), Choice::Free(Word::Text(url.to_string())));
        own.options.insert(
            KEEP.into(),
            Choice::OneOf([false, true].map(Word::Truth).into()),
        );
        Ok(own)
    }

    pub(crate) fn is_by_url(&self) -> bool {
        self.options.contains_key(URL) && self.describes_itself()
    }

    /// The shipped database of its URL.
    pub(crate) fn database(&self) -> Option<&'static Database> {
        Some(self.url()?.system)
    }

    pub(super) fn url(&self) -> Option<Url> {
        Url::parse(&self.options.get(URL)?.chosen()).ok()
    }

    /// Whether the client says who leads.
    pub(super) fn describes_itself(&self) -> bool {
        self.steps.leads.as_ref().is_some_and(Step::is_by_client)
    }

    pub(crate) fn keeps_data(&self) -> bool {
        self.is_by_url()
            && self
                .options
                .get(KEEP)
                .is_some_and(|keep| keep.chosen() == "true")
    }

    pub(super) fn access(&self) -> Result<Option<Access>, String> {
        let url = self.options.get(URL).filter(|_| self.is_by_url());
        url.map(|url| Access::of_url(&Url::parse(&url.chosen())?))
            .transpose()
    }

    /// Logs in to the endpoints and, if it `discovers`, to the members that they name. It changes nothing.
    pub(crate) async fn members(
        &mut self,
        seeds: Vec<Endpoint>,
        discovers: bool,
    ) -> Result<Members, String> {
        let (mut found, mut missing) = self.describe(seeds, true, LIMITS[0]).await?;
        let Some((seed, server)) = found
            .iter()
            .min_by_key(|(_, server)| !server.leads)
            .cloned()
        else {
            return Err(missing.remove(0));
        };
        let parse = |texts: &[String]| -> Vec<Endpoint> {
            texts
                .iter()
                .filter_map(|text| host_and_port(text))
                .map(|(host, port)| (host, port.unwrap_or(seed.1)))
                .collect()
        };
        let is_sentinel = server.lacks_data && !server.equals;
        let (mut routers, mut down) = (Vec::new(), missing.clone());
        // Each shard must get load, whatever the application knows of them.
        if !server.shards.is_empty() {
            routers.extend(found.drain(..).map(|(endpoint, _)| endpoint));
            found.extend(server.shards.iter().map(|name| {
                let shard = Description {
                    shard: Some(name.clone()),
                    lacks_data: false,
                    ..server.clone()
                };
                (seed.clone(), shard)
            }));
            self.steps.shard_of = Some(Step::by_client());
        } else if is_sentinel || (discovers || server.shard.is_some()) && !server.members.is_empty()
        {
            let (members, mut silent) = self
                .describe(parse(&server.members), true, LIMITS[1])
                .await?;
            // Behind a proxy they may be out of reach.
            if members.iter().any(|(_, member)| member.leads) {
                (found, missing) = (members, Vec::new());
                down.extend(silent.clone());
            } else if is_sentinel {
                return Err(silent
                    .into_iter()
                    .next()
                    .unwrap_or_else(|| "the sentinel knows no primary".to_owned()));
            }
            missing.append(&mut silent);
        } else if discovers && found.len() == 1 && !is_proxy(&seed, &server) {
            // A replica can have replicas of its own.
            let (mut next, mut asked) = (parse(&server.replicas), Vec::new());
            while !next.is_empty() {
                asked.extend(next.clone());
                let (mut replicas, silent) = self.describe(next, true, LIMITS[1]).await?;
                // One that takes writes is another cluster, such as a logical subscriber.
                replicas.retain(|(_, replica)| !replica.leads);
                next = replicas
                    .iter()
                    .flat_map(|(_, replica)| parse(&replica.replicas))
                    .filter(|one| !asked.contains(one))
                    .collect();
                found.extend(replicas);
                missing.extend(silent);
            }
        }
        if found.iter().any(|(_, server)| server.shard.is_some()) {
            found.retain(|(_, server)| server.shard.is_some());
            self.steps.shard = Some(Step::by_client());
        } else {
            self.equals |= found.iter().any(|(_, server)| server.equals);
        }
        found.sort_by_key(|(_, server)| !server.leads);
        Ok(Members {
            servers: found,
            routers,
            discovers,
            missing,
            down,
        })
    }

    /// The same for the nodes of a trial.
    pub(crate) async fn members_at(mut self, nodes: &[Node]) -> Result<Members, String> {
        let targets = nodes.iter().map(|node| self.target(node));
        let seeds = Vec::from_iter(targets.map(|target| (target.address, target.port)));
        self.members(seeds, false).await
    }

    /// The servers that respond, and why the others do not.
    pub(super) async fn describe(
        &self,
        mut endpoints: Vec<Endpoint>,
        with_settings: bool,
        limit: Duration,
    ) -> Result<(Vec<(Endpoint, Description)>, Vec<String>), String> {
        endpoints.sort();
        endpoints.dedup();
        let target = |(host, port): &Endpoint| Target {
            name: format!("{host}:{port}"),
            address: host.clone(),
            port: *port,
            ..Target::default()
        };
        let clients = crate::systems::client::Clientele {
            slots: endpoints.len().try_into().unwrap_or(1),
            ..ONE_CLIENT
        };
        let shared = self.revealed()?.share_revealed(
            endpoints.iter().map(target).collect(),
            clients,
            &nonce(),
            Arc::default(),
        )?;
        if let Some(programs) = shared.programs.as_ref().filter(|_| !endpoints.is_empty()) {
            programs
                .begin()
                .await
                .map_err(|why| format!("failed to {}", secrets::scrub(&why)))?;
        }
        let limit = if shared.programs.is_some() {
            LIMITS[0]
        } else {
            limit
        };
        let servers = ask_all(&Vec::from_iter(0..endpoints.len()), |at| {
            shared.describe(*at, with_settings, limit)
        })
        .await;
        if let Some(programs) = &shared.programs {
            programs.end().await;
        }
        let (mut found, mut missing) = (Vec::new(), Vec::new());
        for ((host, port), server) in endpoints.into_iter().zip(servers) {
            match server {
                Ok(server) => found.push(((host, port), server)),
                Err(why) => missing.push(format!(
                    "{host}:{port}: {}{}",
                    why.trim_end_matches('.'),
                    remedy(&why)
                )),
            }
        }
        Ok((found, missing))
    }
}

fn remedy(error: &str) -> &'static str {
    let has = |words: &[&str]| words.iter().any(|word| error.to_lowercase().contains(word));
    if has(&["mismatch", "not valid for"]) {
        "; use the name in its certificate, or sslmode=verify-ca"
    } else if has(&["verify failed"]) {
        "; name its CA with sslrootcert=FILE in the URL"
    } else if has(&["certificate required", "client certificate"]) {
        "; name yours with sslcert=FILE and sslkey=FILE in the URL"
    } else if has(&["password missing"]) {
        "; give one in the URL or in SCHISM_PASSWORD, or add a line for this host to ~/.pgpass"
    } else if has(&["password", "authentication", "noauth"]) {
        "; give the right password in the URL or in SCHISM_PASSWORD"
    } else {
        ""
    }
}

pub(super) fn is_proxy(endpoint: &Endpoint, server: &Description) -> bool {
    let own = server
        .address
        .as_ref()
        .and_then(|address| address.parse::<IpAddr>().ok());
    let mut asked = endpoint.to_socket_addrs().into_iter().flatten();
    server.router
        || server.port != Some(endpoint.1)
        || own.is_some_and(|own| asked.all(|asked| asked.ip() != own))
}

/// Tables are joined. `false` in place of a text removes it.
pub(super) fn merge(data: &mut Data, more: Data) {
    match (data, more) {
        (Data::Object(fields), Data::Object(more)) => {
            for (key, value) in more {
                match fields.get(&key).is_some_and(Data::is_string) && value == false {
                    true => drop(fields.remove(&key)),
                    false => merge(fields.entry(key).or_insert(Data::Null), value),
                }
            }
        }
        (data, more) => *data = more,
    }
}
