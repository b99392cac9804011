//! Damages one file in each round, always on the same node.
//!
//! The others have all acknowledged writes before it starts, so a correct system can lose none.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;

use crate::hosts::agent::files::{self, Stored};
use crate::hosts::procedures::Act;
use crate::hosts::remote::ask_all;
use crate::nemesis::backend::Backend;
use crate::nemesis::effects::damage::{self, Wound};
use crate::nemesis::rounds::cluster::Cluster;
use crate::nemesis::rounds::{Condition, End, Fault, Flaw, Load, NodeRole, POLL, Procedure, Round};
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

/// The node whose files are damaged.
#[derive(Clone, Copy)]
pub(super) struct Damaged {
    node: usize,
    /// Whether it was equal to its peers before the first damage.
    compares: bool,
    /// How often it has refused to serve.
    refusals: usize,
}

impl<B: Backend> Cluster<'_, B> {
    pub(super) async fn damage(&self, round: &Round) -> Result<(), End> {
        let mut damaged = self.damaged_node().await?;
        let (node, host, harms) = (
            damaged.node,
            &self.hosts.nodes()[damaged.node],
            round.procedure == Procedure::Damage,
        );
        self.dismiss(node).await;
        self.halt(node).await?;
        self.recover().await?;
        let all = files::stored(host).await?;
        let chosen = choose(
            all.clone(),
            &self.procedures.borrow().wounds,
            &mut self.rng(),
        );
        let (file, wound) =
            chosen.ok_or_else(|| self.give_up("no server was seen to write a file".to_owned()))?;
        damage::save(host, &all).await?;
        let mut what = "no file was damaged".to_owned();
        if harms {
            what = wound.words(&file.path);
            self.tally
                .borrow_mut()
                .first_error_ms
                .get_or_insert(self.stamp());
            wound.inflict(host, &file.path).await?;
        }
        self.tell(format!("{} was killed, and {what}", host.name));
        if !Box::pin(self.accepts(node, damaged.compares, &what)).await? {
            damaged.refusals += 1;
            self.tell(format!("{} did not serve, and was replaced", host.name));
            Box::pin(self.mend(round, node, &all)).await?;
        } else if harms && !damaged.compares && !self.may_lead() && self.hosts.has_leader() {
            let why = format!(
                "{} ran with damaged files, and nothing read its data; add a step state, or a final read that is local",
                host.name
            );
            self.results.borrow_mut().untested.get_or_insert(why);
        }
        self.roster.absent().remove(&node);
        let state = &mut *self.procedures.borrow_mut();
        *state.wounds.entry(file.kind).or_default() += 1;
        let (name, count, kinds) = (
            &host.name,
            state.wounds.values().sum::<usize>(),
            state.wounds.len(),
        );
        state.outcome.has_more = all
            .iter()
            .any(|file| !state.wounds.contains_key(&file.kind));
        state.outcome.summary = Some(match harms {
            true => format!(
                "damaged {kinds} kinds of file on {name}, {count} times; it refused to serve after {}",
                damaged.refusals
            ),
            false => format!("restarted {name} {count} times"),
        });
        state.damaged = Some(damaged);
        Ok(())
    }

    /// Chooses the node in the first round, and stops it once, since some files are written only at a clean stop.
    async fn damaged_node(&self) -> Result<Damaged, End> {
        if let Some(damaged) = self.procedures.borrow().damaged {
            return Ok(damaged);
        }
        let node = self.choose(NodeRole::Follower, &[]);
        self.restart(Fault::Stop, vec![node], Duration::ZERO)
            .await?;
        self.read_back().await?;
        let compares = self.compare(node).await? == Likeness::Equal;
        Ok(Damaged {
            node,
            compares,
            refusals: 0,
        })
    }

    /// Whether a failover may make the damaged node the leader, so that clients read from it.
    fn may_lead(&self) -> bool {
        self.elects() && self.settings.allows(Condition::Failover)
    }

    /// Whether the node serves with its damaged file.
    async fn accepts(&self, node: usize, compares: bool, what: &str) -> Result<bool, End> {
        if self.launch(node).await.is_err() {
            return Ok(false);
        }
        self.roster.absent().remove(&node);
        self.admit(node);
        if self.may_lead() {
            // It may win the election before it is repaired.
            self.partition(vec![self.beside(node)]).await?;
            self.steering.read_back.ask();
            self.await_writes(&self.partitioned(), None, self.timeout() / 3)
                .await;
        }
        self.recover().await?;
        if !compares {
            return Ok(self.steps.replica(&self.hosts.nodes()[node]).await.is_ok());
        }
        self.results.borrow_mut().comparisons += 1;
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
    async fn compare(&self, node: usize) -> Result<Likeness, End> {
        let (begun, recovery, nodes) = (
            self.now(),
            self.shared.recovery,
            [vec![node], self.others(&[node])].concat(),
        );
        let state = async |node: &usize| self.steps.replica(&self.hosts.nodes()[*node]).await.ok();
        let mut wait = self.wait(recovery);
        loop {
            let rest = self.steering.request(Load::Rest);
            self.sleep(POLL).await?;
            let earlier = state(&node).await;
            self.sleep(((self.now() - begun) / 4).min(self.timeout()))
                .await?;
            let states = ask_all(&nodes, state).await;
            drop(rest);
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
                (Some(Some(own)), Some(others)) => (Likeness::Differs(own, others), recovery),
                (Some(_), None) => (Likeness::Unknown, self.timeout()),
                (None, _) => (Likeness::Unwell, self.timeout()),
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
    async fn mend(&self, round: &Round, node: usize, intact: &[Stored]) -> Result<(), End> {
        self.dismiss(node).await;
        self.halt(node).await?;
        if self.steps.has(&Act::Leave)
            && self.steps.has(&Act::Join)
            && !self.steps.changes_by_restart()
        {
            self.remove(round, node, true).await?;
            return self.add(round, node).await;
        }
        self.recover().await?;
        damage::put_back(&self.hosts.nodes()[node], intact).await?;
        if let Err(why) = self.launch(node).await {
            return Err(self.give_up(format!("a damaged node did not start with its intact files ({why}); add the steps leave and join")));
        }
        self.hosts.adopt(node).await;
        self.admit(node);
        self.read_back().await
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
