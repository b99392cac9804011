//! What a server says of itself, and the other steps that its client can take without a shell.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::Value;
use serde::{Deserialize, Serialize};

use super::program::{Programs, Seat};
use super::request::Request;
use super::scratch::new_client;
use super::{Answer, Shared};
use crate::hosts::held;
use crate::systems::description::Step;

/// The text of a step that the client takes.
pub(crate) const BY_CLIENT: &str = "@client";

/// The operation by which a client program takes a step that has a name.
const STEP: &str = "step";

/// The result of `describe`; `docs/reference/client-protocol.md` has the fields.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Description {
    pub leads: bool,
    /// Of a leader: changes with every failover and restart.
    pub epoch: Option<String>,
    /// What its owner knows it by, if not by `address` and `port`.
    pub name: Option<String>,
    /// Of a leader that is a replica too: whether it is connected to its source.
    pub follows: Option<bool>,
    /// It holds none of the run's keys, so its failover tests nothing.
    pub lacks_data: bool,
    /// Several nodes lead by design.
    pub equals: bool,
    /// The name of its shard, if there are several.
    pub shard: Option<String>,
    /// It passes requests on, and `epoch`, `address` and `port` are those of the primary behind it.
    pub router: bool,
    /// Of a router: the names of the shards behind it.
    pub shards: Vec<String>,
    pub version: Option<String>,
    /// Where it listens itself. Behind a proxy that is not where it was asked.
    pub address: Option<String>,
    pub port: Option<u16>,
    /// All nodes, as `host:port`.
    pub members: Vec<String>,
    /// Where its replicas may be.
    pub replicas: Vec<String>,
    /// How many it has, also those whose place it does not know.
    pub replica_count: usize,
    /// Its name, if one client serves several.
    pub product: Option<String>,
    /// How many keys it has evicted since it started.
    pub evicted: u64,
    /// Why nothing may be written to it, each with the way round.
    pub obstacles: Vec<String>,
    /// The same by name, for what its owner can accept.
    pub risks: BTreeMap<String, String>,
    /// What is wrong with its replication, or with that of its replicas.
    pub degraded: Option<String>,
    /// How far its log reaches. A replica that has received everything has the position of its primary.
    pub position: Option<u64>,
    /// A count that changes whenever any client writes, and otherwise stays.
    pub writes: Option<u64>,
    pub notes: Vec<String>,
    /// What it did not tell, each with the error.
    pub unknown: BTreeMap<String, String>,
    /// How a replica of it is made read-only.
    pub to_demote: Option<String>,
    pub settings: BTreeMap<String, String>,
    /// Those of the settings that may be weaker for other clients.
    pub settings_of_others: BTreeMap<String, String>,
    /// How to prevent a loss that these settings allow.
    pub advice: Vec<String>,
}

impl Description {
    pub(super) fn of(said: &Value) -> Result<Self, String> {
        let server = serde_json::to_value(said).and_then(serde_json::from_value);
        let mut server: Self =
            server.map_err(|error| format!("the result of describe is not understood: {error}"))?;
        server.epoch.take_if(|_| !server.leads);
        server
            .unknown
            .values_mut()
            .for_each(|why| *why = crate::secrets::scrub(why));
        Ok(server)
    }

    /// How a report names the server itself.
    pub(crate) fn title(&self) -> String {
        match (&self.name, &self.address, self.port) {
            (Some(name), ..) => name.clone(),
            (_, Some(address), Some(port)) => format!("{address}:{port}"),
            _ => format!(
                "the primary ({})",
                self.epoch.as_deref().unwrap_or("unnamed")
            ),
        }
    }
}

/// A server may withhold the last parts of its epoch, which commas separate.
pub(crate) fn is_same_epoch(one: &str, other: &str) -> bool {
    one.split(", ")
        .zip(other.split(", "))
        .all(|(one, other)| one == other)
}

impl Step {
    pub(crate) fn by_client() -> Self {
        Self {
            run: BY_CLIENT.to_owned(),
            ..Self::default()
        }
    }

    pub(crate) fn is_by_client(&self) -> bool {
        self.run == BY_CLIENT
    }
}

impl Shared {
    /// Takes a step on a new connection, since a proxy or a name may lead elsewhere by now.
    pub(crate) async fn by_client(
        self: &Arc<Self>,
        f: &'static str,
        node: usize,
        value: Value,
        limit: Duration,
    ) -> Result<Value, String> {
        let key = (f == "prepare" && self.options.client.capabilities().prepares_with_key)
            .then(|| format!("{}ready", self.names.prefix));
        let request = Request {
            f,
            key,
            value,
            is_final: true,
            ..Request::default()
        };
        let answer = self.fresh_link(None).ask(node, &request, limit).await;
        answer.into_result()
    }

    /// Has a client program take the step of this name.
    pub(crate) async fn take_step(&self, name: &str, variables: Value, limit: Duration) -> Answer {
        let takes_it = |own: &&Arc<Programs>| own.speaks(STEP).unwrap_or(self.of_base.is_none());
        let own = self.programs.as_ref().filter(takes_it);
        let Some(programs) = own.or(self.of_base.as_ref()) else {
            return Answer::Nonsense(format!(
                "a step is \"@client {name}\", and the client is no program that takes steps"
            ));
        };
        let request = Request::new(STEP, Some(name.to_owned()), variables);
        let seats = || held(&self.seats);
        let free = seats().pop();
        let mut seat = free.unwrap_or_else(|| Seat::new(Arc::clone(programs), new_client()));
        let answer = seat.ask(None, &request, limit).await;
        seats().push(seat);
        answer
    }

    /// The shard of each of these keys, as a router says it.
    pub(crate) async fn shards_of(
        self: &Arc<Self>,
        node: usize,
        keys: &[String],
        limit: Duration,
    ) -> Result<Vec<String>, String> {
        let wanted = Value::map([(
            "shard_of",
            Value::List(keys.iter().map(|key| Value::str(key)).collect()),
        )]);
        let said = self.by_client("describe", node, wanted, limit).await?;
        let names = said
            .get("shard_of")
            .and_then(Value::as_list)
            .unwrap_or_default();
        Ok(names
            .iter()
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .collect())
    }

    /// An application's client knows nothing of the servers, so that of its database describes them.
    pub(crate) fn describer(self: &Arc<Self>) -> &Arc<Self> {
        let share = || {
            let base = self.options.extended()?;
            base.share_revealed(
                self.nodes.clone(),
                crate::systems::described::ONE_CLIENT,
                "settings",
                Default::default(),
            )
            .ok()
        };
        self.of_database.get_or_init(share).as_ref().unwrap_or(self)
    }

    pub(crate) async fn describe(
        self: &Arc<Self>,
        node: usize,
        with_settings: bool,
        limit: Duration,
    ) -> Result<Description, String> {
        const KEYS: usize = 16;
        let keys = self
            .left
            .keys()
            .iter()
            .take(KEYS)
            .map(|key| Value::str(key))
            .collect();
        let wanted = [("keys", Value::List(keys))]
            .into_iter()
            .chain(with_settings.then_some(("settings", Value::Bool(true))));
        let said = self
            .describer()
            .by_client("describe", node, Value::map(wanted), limit)
            .await?;
        Description::of(&said).inspect(|server| self.servers().hear(node, server))
    }
}
