//! Finds the shards of a cluster, and names for keys on each of them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::stage::Stage;
use super::{EVERY, Operator, cause, held, step_limit};
use crate::hosts::remote::{ask_all, on_all};
use crate::hosts::{DbError, Kept, Node, wrong};
use crate::systems::clients::Answer;
use crate::systems::clients::request::Request;
use crate::systems::description::Step;
use crate::systems::host::until;
use crate::systems::shards::MOST;
use crate::systems::workload::Properties;

/// How long a cluster that has formed may take to know where keys belong.
const PLACING_LIMIT: Duration = Duration::from_secs(10);
/// The number of keys that must land on the shard of their hash tag. By chance that happens once in 65,000 times at most.
const CONFIRMATIONS: usize = 16;
/// The number of unused key names to keep for each shard.
const SPARE: usize = 12;
/// The maximum number of attempts to find a key for each shard.
const ROUNDS: usize = 12;

/// Asks where keys belong.
#[derive(Clone)]
pub(super) struct Placer {
    stage: Stage,
    nodes: Vec<Node>,
    /// What the steps have called each shard so far.
    aliases: Arc<Mutex<BTreeMap<String, usize>>>,
}

impl Placer {
    /// The shard of each of these names, which lack the prefix. `asked` is a node.
    async fn shards_of(&self, names: &[String], asked: usize) -> Result<Vec<usize>, String> {
        let (shared, asked) = (&self.stage.shared, asked % self.nodes.len());
        let keys = names
            .iter()
            .map(|name| format!("{}{name}", shared.names.prefix));
        let Some(step) = &shared.options.steps.shard_of else {
            return self.by_redirection(keys.collect(), asked).await;
        };
        let keys = Vec::from_iter(keys);
        let said = match step.is_by_client() {
            true => shared
                .shards_of(asked, &keys, step_limit())
                .await?
                .join("\n"),
            false => self.by_step(step, &keys, asked).await?,
        };
        let mut shards = Vec::new();
        for alias in said.lines().map(str::trim) {
            if !held(&self.aliases).contains_key(alias) {
                self.learn_aliases().await;
            }
            let aliases = held(&self.aliases).clone();
            shards.push(*aliases.get(alias).ok_or_else(|| {
                let known = Vec::from_iter(aliases.keys().map(|name| format!("{name:?}"))).join(", ");
                format!("the step shard-of prints {alias:?}, and the step shard prints only {known}; make them agree")
            })?);
        }
        match shards.len() == names.len() {
            true => Ok(shards),
            false => Err(format!(
                "the step shard-of printed {} lines for {} keys; print one for each",
                shards.len(),
                names.len()
            )),
        }
    }

    /// What the step `shard-of` prints for these keys.
    async fn by_step(&self, step: &Step, keys: &[String], asked: usize) -> Result<String, String> {
        let run = match step.run.contains("$KEYS") {
            true => step.run.clone(),
            false => format!(
                "set -f; for KEY in $KEYS; do export KEY; said=$(set +f\n{}\n) || exit; echo ${{said:--}}; done",
                step.run
            ),
        };
        let each = Step {
            run,
            ..step.clone()
        }
        .with("KEYS", &keys.join(" "));
        let said = self
            .stage
            .run(&each, &self.nodes[asked], None, step_limit() * 2)
            .await;
        said.map_err(|error| format!("the step shard-of failed with {}", cause(&error)))
    }

    /// Redis Cluster sends a read to the shard of its key.
    async fn by_redirection(&self, keys: Vec<String>, asked: usize) -> Result<Vec<usize>, String> {
        let shared = &self.stage.shared;
        let described = shared.options.client.described().unwrap_or_default();
        let mut reads = vec!["read", "read-set"];
        reads.retain(|f| described.contains(f));
        reads.extend(reads.is_empty().then_some("read-set"));
        let (mut link, mut shards) = (shared.open(u32::MAX), Vec::new());
        for key in keys {
            // A key that exists takes only the read of its type.
            let mut refusal = None;
            for f in &reads {
                let request = Request {
                    f,
                    key: Some(key.clone()),
                    is_final: true,
                    ..Request::default()
                };
                match link.ask(asked, &request, EVERY).await {
                    Answer::Fail(why) | Answer::Unknown(why) => {
                        refusal = refusal.or(Some(why.text))
                    }
                    _ => {
                        refusal = None;
                        break;
                    }
                }
            }
            refusal.map_or(Ok(()), Err)?;
            let shard = link
                .reached(asked)
                .and_then(|node| shared.names.shards.of_node(node));
            shards
                .push(shard.ok_or("a read was redirected to a node that the file does not name")?);
        }
        Ok(shards)
    }

    /// A shard may be named after its leader.
    async fn learn_aliases(&self) {
        let Some(step) = self
            .stage
            .shared
            .options
            .steps
            .shard
            .as_ref()
            .filter(|step| !step.is_by_client())
        else {
            return;
        };
        let said = ask_all(&self.nodes, |node| {
            self.stage.run(step, node, None, EVERY * 2)
        })
        .await;
        for (node, alias) in said.into_iter().enumerate() {
            let shard = self.stage.shared.names.shards.of_node(node);
            held(&self.aliases).extend(alias.ok().as_deref().map(one_line).zip(shard));
        }
    }

    /// The same as [`Self::shards_of`], from any node that can say it.
    async fn patiently(&self, names: &[String]) -> Result<Vec<usize>, String> {
        let mut turns = 0..;
        until(PLACING_LIMIT, || {
            self.shards_of(names, turns.next().unwrap_or_default())
        })
        .await
    }

    /// A hash tag for each shard, if tags decide where a key belongs.
    async fn find_tags(&self, count: usize) -> Result<Option<Vec<String>>, String> {
        let mut tags = BTreeMap::new();
        for round in 0..ROUNDS {
            let tried =
                Vec::from_iter((0..count).map(|number| format!("{{{}}}", round * count + number)));
            let names = Vec::from_iter(tried.iter().map(|tag| format!("{tag}a")));
            for (shard, tag) in self.patiently(&names).await?.into_iter().zip(tried) {
                tags.entry(shard).or_insert(tag);
            }
            if tags.len() == count {
                let tags = Vec::from_iter(tags.into_values());
                let names = Vec::from_iter(
                    (0..CONFIRMATIONS).map(|number| format!("{}r{number}", tags[number % count])),
                );
                let mut shards = self.patiently(&names).await?.into_iter().enumerate();
                return Ok(shards
                    .all(|(number, shard)| shard == number % count)
                    .then_some(tags));
            }
        }
        Ok(None)
    }

    /// Asks for one more round of spare names.
    async fn refill(&self, round: usize) -> Result<(), String> {
        let shards = &self.stage.shared.names.shards;
        let size = SPARE * shards.members().len();
        let names =
            Vec::from_iter((round * size..(round + 1) * size).map(|number| format!("k{number}")));
        for (shard, name) in self.patiently(&names).await?.into_iter().zip(names) {
            shards.keys().spare[shard].push_back(name);
        }
        Ok(())
    }

    fn lacks(&self, least: usize) -> Option<usize> {
        let keys = self.stage.shared.names.shards.keys();
        keys.spare.iter().position(|names| names.len() < least)
    }
}

fn one_line(said: &str) -> String {
    Vec::from_iter(said.split_whitespace()).join(" ")
}

impl Operator {
    fn placer(&self, nodes: &[Node]) -> Placer {
        Placer {
            stage: self.stage(),
            nodes: nodes.to_vec(),
            aliases: Arc::clone(&self.aliases),
        }
    }

    /// Records which nodes are one shard.
    pub(super) async fn find_shards(&self, nodes: &[Node]) -> Result<(), DbError> {
        let (stage, options) = (self.stage(), &self.shared.options);
        let Some(step) = &options.steps.shard else {
            return Ok(());
        };
        let said = on_all(nodes, |node| stage.step("shard", Some(step), node, None)).await?;
        let (mut aliases, mut members) = (held(&self.aliases), Vec::<Vec<usize>>::new());
        for (node, name) in said.iter().enumerate() {
            if name.is_empty() {
                return Err(wrong(
                    "find the shard",
                    &nodes[node].name,
                    "the step shard printed nothing; correct it",
                ));
            }
            match *aliases.entry(one_line(name)).or_insert(members.len()) {
                known if known < members.len() => members[known].push(node),
                _ => members.push(vec![node]),
            }
        }
        if members.len() > MOST {
            let cause = format!(
                "there are {}, and schism takes at most {MOST}",
                members.len()
            );
            return Err(wrong("find the shards", "the cluster", cause));
        }
        let stay_together = options.client.capabilities().has_single_shard_transactions
            && Properties::of(self.shared.names.workload).has_transactions();
        self.shared
            .names
            .shards
            .record(members, self.seed, stay_together);
        Ok(())
    }

    /// Finds out how keys get to each shard. Without hash tags that goes on beside the load.
    pub(super) async fn place_keys(&self, nodes: &[Node]) -> Result<(), DbError> {
        let (placer, shards) = (self.placer(nodes), &self.shared.names.shards);
        let count = shards.members().len();
        if count == 0 {
            return Ok(());
        }
        let failed = |why| wrong("find the shard of a key", "the cluster", why);
        if let Some(tags) = placer.find_tags(count).await.map_err(failed)? {
            shards.keys().tags = tags;
            return Ok(());
        }
        let mut round = 0;
        while let Some(shard) = placer.lacks(if round < 3 { SPARE } else { 1 }) {
            if round == ROUNDS {
                let members =
                    Vec::from_iter(shards.members()[shard].iter().map(|at| &*nodes[*at].name))
                        .join(", ");
                return Err(failed(format!(
                    "no key of the run falls on the shard of {members}; spread the keys that begin with $PREFIX over all shards"
                )));
            }
            placer.refill(round).await.map_err(failed)?;
            round += 1;
        }
        held(&self.watches).spawn(async move {
            for round in round..usize::MAX {
                while placer.lacks(SPARE).is_none() {
                    tokio::time::sleep(EVERY / 20).await;
                }
                // During a fault the step may fail.
                drop(placer.refill(round).await);
            }
        });
        Ok(())
    }

    /// Finds the shards of the keys that got no spare name, or of all if an action may have moved them.
    /// Those that stay unknown are read on every node.
    pub(super) async fn place_the_rest(&self, nodes: &[Node]) {
        let shards = &self.shared.names.shards;
        if !self.shared.options.operations.actions.is_empty() {
            shards
                .keys()
                .placed
                .values_mut()
                .for_each(|one| one.1 = None);
        }
        let placed = shards.keys().placed.clone();
        let unknown = Vec::from_iter(placed.into_iter().filter(|(_, (_, shard))| shard.is_none()));
        for keys in unknown.chunks(4 * SPARE) {
            let names = Vec::from_iter(keys.iter().map(|(_, (name, _))| name.clone()));
            match self.placer(nodes).patiently(&names).await {
                Ok(found) => {
                    shards.keys().placed.extend(keys.iter().zip(found).map(
                        |((key, (name, _)), shard)| (key.clone(), (name.clone(), Some(shard))),
                    ))
                }
                Err(why) => return tracing::warn!("failed to find the shard of a key: {why}"),
            }
        }
    }

    /// The leader of the shard that has a key of this run, or else `other`.
    pub(super) fn leader_for(&self, name: &str, other: usize) -> usize {
        let (names, keys) = (&self.shared.names, self.shared.names.shards.keys());
        let placed = keys
            .placed
            .values()
            .find(|(own, _)| name.strip_prefix(&*names.prefix) == Some(own));
        let leader = placed.and_then(|(_, shard)| self.directory.last_of((*shard)?));
        leader.map_or(other, |(_, leader)| leader)
    }

    /// A file with the name and the shard of each key of the history.
    pub(super) fn key_names(&self) -> Option<Kept> {
        let (prefix, keys) = (&self.shared.names.prefix, self.shared.names.shards.keys());
        let lines = keys.placed.iter().map(|(key, (name, shard))| {
            format!(
                "{key}\t{prefix}{name}\t{}\n",
                shard.map_or(String::new(), |shard| (shard + 1).to_string())
            )
        });
        let text = format!("key\tname\tshard\n{}", String::from_iter(lines));
        (!keys.placed.is_empty()).then(|| ("keys.tsv".to_owned(), text.into_bytes()))
    }
}
