//! Which nodes have which role, and which hold which shard. Nodes are known by their position.

use std::collections::BTreeMap;

use checkers::calls::Calls;
use serde::{Deserialize, Serialize};

use super::description::SystemFile;
use super::shards::{Shards, first_key};

/// The groups of a cluster. The history of a run has it, and so does the verdict, as `figures.layout`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Layout {
    pub nodes: Vec<String>,
    /// The number of data nodes. They come first.
    pub data: usize,
    /// The nodes of each role that has a name; first that of the data.
    pub roles: Vec<(String, Vec<usize>)>,
    /// The nodes that are only the clients' proxy.
    pub proxies: Vec<usize>,
    pub shards: Vec<Vec<usize>>,
    /// The shard that linked faults hit.
    pub focus: usize,
    /// Whether no other shard has load.
    pub has_only_focus: bool,
    /// The shard of each key of the workload.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub keys: BTreeMap<String, usize>,
}

impl Layout {
    /// All that is known before the cluster runs.
    pub(crate) fn of(system: Option<&SystemFile>, nodes: Vec<String>) -> Self {
        let mut layout = Self {
            data: nodes.len(),
            ..Self::default()
        };
        if let Some(system) = system.filter(|system| !system.roles.is_empty()) {
            let members = |role: &str| {
                Vec::from_iter((0..nodes.len()).filter(|at| system.carries(&nodes[*at], role)))
            };
            layout.roles = Vec::from_iter(
                system
                    .roles
                    .iter()
                    .map(|role| (role.name.clone(), members(&role.name))),
            );
            layout
                .roles
                .sort_by_key(|(name, _)| name != system.data_role());
            layout.data = members(system.data_role()).len();
            layout.proxies = system
                .client
                .through
                .as_deref()
                .map(members)
                .unwrap_or_default();
            layout
                .proxies
                .retain(|at| system.roles_of(&nodes[*at]).len() == 1);
        }
        Self { nodes, ..layout }
    }

    /// With the shards, and the keys so far.
    pub(crate) fn with(self, shards: &Shards) -> Self {
        let keys = shards.keys();
        let placed = keys.placed.iter();
        Self {
            shards: shards.members().to_vec(),
            focus: keys.focus,
            has_only_focus: keys.stay_together,
            keys: placed
                .filter_map(|(key, (_, shard))| Some((key.clone(), (*shard)?)))
                .collect(),
            ..self
        }
    }

    /// Whether it is one replication group and nothing else.
    pub(crate) fn is_plain(&self) -> bool {
        self.roles.len() < 2 && self.shards.is_empty()
    }

    /// The nodes of a role.
    pub(crate) fn role(&self, name: &str) -> Option<&[usize]> {
        self.roles
            .iter()
            .find(|(role, _)| role == name)
            .map(|(_, nodes)| &nodes[..])
    }

    pub(crate) fn holds_data(&self, role: &str) -> bool {
        self.roles.first().is_some_and(|(name, _)| name == role)
    }

    /// The replication groups of the data: its shards, or all its nodes.
    pub(crate) fn groups(&self) -> Vec<Vec<usize>> {
        match self.shards.is_empty() {
            true => vec![Vec::from_iter(0..self.data)],
            false => self.shards.clone(),
        }
    }

    pub(crate) fn position(&self, node: &str) -> Option<usize> {
        self.nodes.iter().position(|name| name == node)
    }

    /// Which of the [groups](Self::groups) has this node.
    pub(crate) fn group_of(&self, node: &str) -> Option<usize> {
        let at = self.position(node).filter(|at| *at < self.data)?;
        match self.shards.is_empty() {
            true => Some(0),
            false => self.shards.iter().position(|members| members.contains(&at)),
        }
    }

    /// The group that a call was for: that of its key, or else that of its node.
    pub(crate) fn group_of_call(&self, calls: &Calls, call: u32) -> Option<usize> {
        if self.shards.is_empty() {
            return Some(0);
        }
        let (invocation, _) = calls.ops(call);
        let of_key = first_key(invocation.key.as_ref(), &invocation.value)
            .and_then(|key| self.keys.get(&key).copied());
        of_key.or_else(|| self.group_of(&calls.nodes()[usize::from(calls.node(call)?)]))
    }

    pub(crate) fn names(&self, nodes: &[usize]) -> Vec<String> {
        Vec::from_iter(nodes.iter().filter_map(|at| self.nodes.get(*at).cloned()))
    }

    /// The names of nodes, with those of its nodes in place of a role.
    pub(crate) fn expand(&self, words: &[String]) -> Vec<String> {
        let names = |word: &String| {
            self.role(word)
                .map_or_else(|| vec![word.clone()], |nodes| self.names(nodes))
        };
        Vec::from_iter(words.iter().flat_map(names))
    }

    /// The nodes by role and shard, each group with its title. A node with several roles is in one group.
    pub(crate) fn titled(&self) -> Vec<(String, Vec<String>)> {
        let mut groups: Vec<(String, Vec<String>)> = Vec::new();
        let order = self
            .groups()
            .concat()
            .into_iter()
            .chain(self.data..self.nodes.len());
        for at in order {
            let roles = self.roles.iter().filter(|(_, nodes)| nodes.contains(&at));
            let mut words = Vec::from_iter(roles.map(|(name, _)| name.clone()));
            if let Some(shard) = self.shards.iter().position(|members| members.contains(&at)) {
                words.splice(..words.len().min(1), [format!("shard {}", shard + 1)]);
            }
            let title = words.join(", ");
            match groups.iter_mut().find(|(other, _)| *other == title) {
                Some((_, names)) => names.extend(self.names(&[at])),
                None => groups.push((title, self.names(&[at]))),
            }
        }
        groups
    }
}
