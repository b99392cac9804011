//! Damages one file after another, always on the same node.
//!
//! The others have all acknowledged writes before it starts, so a correct system can lose none.

use std::collections::BTreeMap;

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;

use super::super::{End, Part};
use super::{Operator, POLL};
use crate::hosts::agent::files::{self, Stored};
use crate::hosts::procedures::Act;
use crate::hosts::remote::ask_all;
use crate::nemesis::backend::Backend;
use crate::nemesis::effects::damage::{self, Wound};
use crate::nemesis::effects::operations::{Condition, Flaw};
use crate::nemesis::servers::Servers;
use crate::wait::Expiry;

/// The kind of file that was damaged least often, with its next wound. Each kind begins with a flipped bit.
fn choose(
    mut files: Vec<Stored>,
    done: &BTreeMap<String, usize>,
    rng: &mut ChaCha8Rng,
) -> Option<(Stored, Wound)> {
    let count = |file: &Stored| done.get(&file.kind).copied().unwrap_or(0);
    files.shuffle(rng);
    let file = files.into_iter().min_by_key(count)?;
    let wound = match count(&file) % 3 {
        0 => Wound::Flip(
            file.data[rng.random_range(0..file.data.len())] * 8 + rng.random_range(0..8),
        ),
        1 => Wound::Truncate(file.data[rng.random_range(0..file.data.len())]),
        _ => Wound::Remove,
    };
    Some((file, wound))
}

impl<B: Backend> Operator<'_, B> {
    pub(super) async fn damage(&mut self, harms: bool) -> Result<String, End> {
        let (node, shared) = (self.follower(), self.director.scene.life.shared);
        let (host, mut done, mut refused) = (&self.nodes[node], BTreeMap::new(), 0);
        // Some files are written only at a clean stop.
        self.restart(Part::Stop, vec![node]).await?;
        self.director.audit().await?;
        let compares = self.compare(node).await? == Likeness::Equal;
        let mut has_more = true;
        while self.has_time() || has_more && self.now() - self.round.begun < self.plan.time() * 4 {
            self.director.tally.coverage.episodes += 1;
            self.dismiss(node).await;
            self.halt(node).await?;
            self.recover().await?;
            let all = files::stored(host).await?;
            let Some((file, wound)) = choose(all.clone(), &done, &mut shared.rng.borrow_mut())
            else {
                return Err(self.give_up("no server was seen to write a file".to_owned()));
            };
            *done.entry(file.kind.clone()).or_default() += 1;
            has_more = all.iter().any(|file| !done.contains_key(&file.kind));
            damage::save(host, &all).await?;
            let what = if harms {
                wound.words(&file.path)
            } else {
                "no file was damaged".to_owned()
            };
            if harms {
                let at_ms = self.stamp();
                self.director.tally.first_error_ms.get_or_insert(at_ms);
                wound.inflict(host, &file.path).await?;
            }
            self.director
                .tell(format!("{} was killed, and {what}", host.name));
            if !Box::pin(self.accepts(node, compares, &what)).await? {
                refused += 1;
                self.director
                    .tell(format!("{} did not serve, and was replaced", host.name));
                Box::pin(self.mend(node, &all)).await?;
            }
            shared.directory.roster.absent().remove(&node);
        }
        let (count, kinds) = (done.values().sum::<usize>(), done.len());
        // Clients read it only if it can lead, or if no node does.
        let is_read =
            compares || self.allows(Condition::Failover) || !self.director.scene.hosts.has_leader();
        if harms && refused < count && !is_read {
            self.results.untested.get_or_insert(format!("{} ran with damaged files, and nothing read its data; add a step state, or a final read that is local", host.name));
        }
        Ok(match harms {
            true => format!(
                "damaged {kinds} kinds of file on {}, {count} times; it refused to serve after {refused}",
                host.name
            ),
            false => format!("restarted {} {count} times", host.name),
        })
    }

    /// Whether the node serves with its damaged file.
    async fn accepts(&mut self, node: usize, compares: bool, what: &str) -> Result<bool, End> {
        if self.launch(node).await.is_err() {
            return Ok(false);
        }
        self.director
            .scene
            .life
            .shared
            .directory
            .roster
            .absent()
            .remove(&node);
        self.director.scene.group.push(node);
        self.director.scene.group.sort_unstable();
        if self.allows(Condition::Failover) {
            // It may win the election before it is repaired.
            self.partition(vec![self.beside(node)]).await?;
            let scene = self.scene();
            scene.life.shared.audit.ask();
            scene
                .await_writes(
                    &self.director.cut_off(),
                    self.patience() / 3,
                    &mut self.director.leader,
                )
                .await;
        }
        self.recover().await?;
        if !compares {
            return Ok(self.system.replica(&self.nodes[node]).await.is_ok());
        }
        self.results.comparisons += 1;
        match self.compare(node).await? {
            Likeness::Equal | Likeness::Unknown => Ok(true),
            Likeness::Unwell => Ok(false),
            Likeness::Differs(own, others) => {
                let name = self.name(node);
                Err(self.breach(Flaw::SilentDamage, vec![
                    format!("the state of its peers is “{others}”"),
                    format!("the state of {name} is “{own}”"),
                    format!("On {name}, {what}. It says that it is healthy, but its data differs from that of its peers."),
                ]))
            }
        }
    }

    /// Compares a node with its peers, between bursts of writes that give it a chance to catch up.
    async fn compare(&mut self, node: usize) -> Result<Likeness, End> {
        let (scene, begun) = (self.scene(), self.now());
        let (shared, nodes) = (
            scene.life.shared,
            [vec![node], scene.others(&[node])].concat(),
        );
        let (mut wait, system, hosts) = (scene.wait(shared.recovery), self.system, self.nodes);
        let state = async |node: &usize| system.replica(&hosts[*node]).await.ok();
        loop {
            let look = async {
                self.sleep(POLL).await?;
                let earlier = state(&node).await;
                self.sleep(((self.now() - begun) / 4).min(self.patience()))
                    .await?;
                Ok::<_, End>((earlier, ask_all(&nodes, state).await))
            };
            let (earlier, states) = shared.directory.steering.rests.during(look).await?;
            // It changed while the load rested, so it is catching up.
            if earlier.is_some() && states[0].is_some() && earlier != states[0] {
                wait.renew();
            }
            let of_peers = states[1]
                .clone()
                .flatten()
                .filter(|_| states[2..].iter().all(|one| *one == states[1]));
            let (likeness, limit) = match (states[0].clone(), of_peers) {
                (Some(None), _) => return Ok(Likeness::Unknown),
                (Some(Some(own)), Some(others)) if own == others => return Ok(Likeness::Equal),
                (Some(Some(own)), Some(others)) => {
                    (Likeness::Differs(own, others), shared.recovery)
                }
                (Some(_), None) => (Likeness::Unknown, self.patience()),
                (None, _) => (Likeness::Unwell, self.patience()),
            };
            let expiry = wait.expiry(self.now());
            if expiry == Some(Expiry::OutOfTime) {
                return Err(self.give_up(format!(
                    "time ran out while {} was still catching up",
                    self.name(node)
                )));
            }
            if expiry.is_some() || wait.quiet() >= limit {
                return Ok(likeness);
            }
            self.sleep(POLL).await?;
        }
    }

    /// Replaces the node. If the file does not say how, it gets its intact files back.
    async fn mend(&mut self, node: usize, intact: &[Stored]) -> Result<(), End> {
        self.dismiss(node).await;
        self.halt(node).await?;
        if self.system.has(&Act::Leave)
            && self.system.has(&Act::Join)
            && !self.system.changes_by_restart()
        {
            let was_prelude = std::mem::replace(&mut self.round.is_prelude, true);
            self.remove(node, true).await?;
            self.add(node).await?;
            self.round.is_prelude = was_prelude;
            return Ok(());
        }
        self.recover().await?;
        damage::put_back(&self.nodes[node], intact).await?;
        if let Err(why) = self.launch(node).await {
            return Err(self.give_up(format!("a damaged node did not start with its intact files ({why}); add the steps leave and join")));
        }
        self.admit(node).await;
        self.director.audit().await
    }
}

#[derive(PartialEq, Eq)]
enum Likeness {
    Equal,
    /// What it holds, and what all others do.
    Differs(String, String),
    /// It does not serve, or says that it lacks something.
    Unwell,
    Unknown,
}
