//! Replaces, adds and removes members.

use std::time::Duration;

use rand::RngExt;

use super::Done;
use crate::hosts::procedures::Act;
use crate::hosts::remote::ask_all;
use crate::nemesis::backend::Backend;
use crate::nemesis::rounds::cluster::Cluster;
use crate::nemesis::rounds::{Condition, End, Fault, Flaw, NodeRole, POLL, Round};
use crate::nemesis::servers::Servers;
use crate::wait::Expiry;

/// What the step `members` prints. It is `None` if that step is missing or fails.
type List = Option<Vec<String>>;

impl<B: Backend> Cluster<'_, B> {
    pub(super) async fn replace(&self, round: &Round) -> Result<Done, End> {
        let has_list = self.steps.members(&self.hosts.nodes()[0]).is_some();
        if self.settings.upgrades()
            && has_list
            && !self.has_changed(&None, usize::MAX, true).await?
        {
            return Ok(Err("the step members fails on the old version".to_owned()));
        }
        let node = self.choose(
            if self.elects() {
                round.on
            } else {
                NodeRole::Follower
            },
            &[],
        );
        // A member is mostly replaced because it is dead. It then does not hear of its removal.
        let is_dead = self.procedures.borrow().joined.is_multiple_of(4)
            && self.leader.get() != Some(node)
            && !self.settings.upgrades();
        self.remove(round, node, is_dead).await?;
        self.add(round, node).await?;
        self.subject.set(node);
        Ok(Ok(()))
    }

    /// Adds a spare node until there is none, and in later rounds removes those nodes again.
    pub(super) async fn resize(&self, round: &Round) -> Result<(), End> {
        let (spare, size, shrinks) = (
            &self.roster.spare,
            self.size(),
            self.procedures.borrow().is_shrinking,
        );
        if shrinks {
            let is_dead = self.rng().random();
            self.remove(round, size - 1, is_dead).await?;
            spare.set(spare.get() + 1);
            self.tell_members().await?;
        } else {
            spare.set(spare.get() - 1);
            self.add(round, size).await?;
        }
        self.subject.set(self.size() - 1);
        if spare.get() != if shrinks { self.settings.spare() } else { 0 } {
            return Ok(());
        }
        self.procedures.borrow_mut().is_shrinking = !shrinks;
        if self.settings.allows(Condition::Partition) && self.has_quorums() {
            // A majority of the old members must be no quorum any more, so clients write on both sides of this partition.
            self.settle().await?;
            let mut old = self.others(&Vec::from_iter(
                self.size() - (self.settings.spare() - spare.get()) as usize..self.size(),
            ));
            old.sort_by_key(|node| Some(*node) != self.leader.get());
            self.partition(self.minority(old)).await?;
            self.read_back().await?;
            self.sleep(POLL * 3).await?;
        }
        self.recover().await
    }

    /// Restarts one member after another, if that is how they get a new list of members.
    async fn tell_members(&self) -> Result<(), End> {
        let mut nodes = self.others(&[]);
        nodes.sort_by_key(|node| Some(*node) == self.leader.get());
        for node in nodes
            .into_iter()
            .filter(|_| self.steps.changes_by_restart())
        {
            self.restart(Fault::Stop, vec![node], Duration::ZERO)
                .await?;
            self.recover().await?;
        }
        Ok(())
    }

    pub(super) async fn remove(
        &self,
        round: &Round,
        node: usize,
        is_dead: bool,
    ) -> Result<(), End> {
        self.dismiss(node).await;
        if self.steps.changes_by_restart() {
            self.procedures.borrow_mut().removed.push(node);
            return self.halt(node).await;
        }
        if is_dead {
            self.tell(format!("{} was killed", self.name(node)));
            self.halt(node).await?;
            self.recover().await?;
        }
        Box::pin(self.change(round, &Act::Leave, node)).await?;
        if self.elects() && round.fault != Fault::None && self.settings.allows(Condition::Failover)
        {
            self.tell(format!("{} came back with its old disk", self.name(node)));
            let time = self.timeout() / 4;
            tokio::select! {
                started = self.launch(node) => self.sleep(time * u32::from(started.is_ok())).await?,
                ended = self.sleep(time) => ended?,
            }
            self.halt(node).await?;
            self.recover().await?;
            self.agreed(node).await?;
        }
        Ok(())
    }

    pub(super) async fn add(&self, round: &Round, node: usize) -> Result<(), End> {
        self.steps.empty(&self.hosts.nodes()[node]).await?;
        let (name, before) = (self.name(node), self.list(self.leader_or_any()).await);
        if !self.steps.changes_by_restart() {
            self.procedures.borrow_mut().joining = Some(node);
            Box::pin(self.change(round, &Act::Join, node)).await?;
            self.procedures.borrow_mut().joining = None;
        }
        self.procedures
            .borrow_mut()
            .removed
            .retain(|other| *other != node);
        self.tell(format!("{name} started without data"));
        let (mut started, told) = tokio::join!(self.launch(node), Box::pin(self.tell_members()));
        told?;
        if started.is_err() {
            self.halt(node).await?;
            started = self.launch(node).await;
        }
        if let Err(why) = started {
            if self.procedures.borrow().joined == 0 {
                return Err(self.give_up(format!("{name} did not join: {why}")));
            }
            // The steps are known to work, so this node must recover like any member.
            self.roster.absent().remove(&node);
            return Err(End::Over);
        }
        self.hosts.adopt(node).await;
        self.admit(node);
        self.steps.renew_clients();
        if self.steps.has(&Act::Joined) {
            Box::pin(self.change(round, &Act::Joined, node)).await?;
        }
        self.roster.absent().remove(&node);
        self.settle().await?;
        if before.is_some() && !self.has_changed(&before, node, true).await? {
            return Err(self.give_up(format!(
                "the step members does not show that {name} has joined"
            )));
        }
        self.procedures.borrow_mut().joined += 1;
        self.procedures.borrow_mut().changed = Some(node);
        self.agreed(usize::MAX).await.map(drop)
    }

    /// Runs one step for this node until it has taken effect.
    async fn change(&self, round: &Round, act: &Act, node: usize) -> Result<(), End> {
        let before = self.agreed(node).await?;
        // Only a removal must show at once, since a node may join by its start.
        let must_show = *act == Act::Leave && before.is_some();
        let attempt = async |number| {
            // The step may need the node's own server.
            if number == 2 && *act == Act::Leave && !self.is_member(node) {
                drop(self.launch(node).await);
            }
            let leader = self.beside(node);
            let done = self
                .step(
                    (round, number),
                    act,
                    [node, leader],
                    self.take(act, node, leader),
                )
                .await?;
            if done.is_ok() && !must_show || self.has_changed(&before, node, done.is_ok()).await? {
                return Ok(Ok(()));
            }
            Ok(Err(match done {
                Ok(()) => format!("{act} succeeded, but the step members shows no change"),
                Err(why) => format!(
                    "{why}; after healing it must succeed, also if it has taken effect before"
                ),
            }))
        };
        self.repeat(self.shared.recovery / 2, attempt)
            .await?
            .map_err(|why| self.give_up(why))?;
        if *act == Act::Leave {
            self.procedures.borrow_mut().removed.push(node);
            self.halt(node).await?;
        }
        self.recover().await?;
        if round.victim != NodeRole::All || !self.has_writes() {
            return Ok(());
        }
        let after = self.agreed(node).await?;
        self.outage(round).await?;
        if after != before
            && self.has_writes()
            && !self.has_changed(&before, node, true).await?
            && self.agreed(node).await? == before
        {
            let [after, before] = [after, before].map(|list| list.unwrap_or_default().join(", "));
            let conclusion = format!(
                "All members knew of {act} for {}, and forgot it when they restarted.",
                self.name(node)
            );
            let because = vec![
                format!("after the step: {after}"),
                format!("after the restart: {before}"),
                conclusion,
            ];
            return Err(self.breach(Flaw::ForgottenChange, because));
        }
        Ok(())
    }

    async fn list(&self, node: usize) -> List {
        self.steps.members(&self.hosts.nodes()[node])?.await.ok()
    }

    /// Whether a member other than this node has a new list. With `waits` it gets time for that.
    async fn has_changed(&self, before: &List, node: usize, waits: bool) -> Result<bool, End> {
        let mut wait = self.wait(self.timeout() * u32::from(waits) / 2);
        loop {
            let now = self.list(self.beside(node)).await;
            if now.is_some() && now != *before || wait.expiry(self.now()).is_some() {
                return Ok(now.is_some() && now != *before);
            }
            self.sleep(POLL).await?;
        }
    }

    /// Returns the list on which all members but this node agree. Only the members of a cluster that takes writes must agree.
    async fn agreed(&self, but: usize) -> Result<List, End> {
        let (mut nodes, mut wait) = (self.others(&[but]), self.wait(self.shared.recovery));
        nodes.sort_unstable();
        while self.steps.members(&self.hosts.nodes()[0]).is_some() {
            let lists = ask_all(&nodes, |node| self.list(*node)).await;
            let silent = lists.iter().position(Option::is_none);
            if silent.is_none() && lists.iter().all(|list| *list == lists[0]) || !self.has_writes()
            {
                self.results.borrow_mut().comparisons += usize::from(self.has_writes());
                return Ok(lists.into_iter().flatten().next());
            }
            wait.see(&lists);
            let Some(expiry) = wait.expiry(self.now()) else {
                self.sleep(POLL).await?;
                continue;
            };
            if let Some(at) = silent {
                return Err(self.give_up(format!(
                    "the step members fails on {}",
                    self.name(nodes[at])
                )));
            }
            let said = nodes.iter().zip(lists.into_iter().flatten());
            let mut because = Vec::from_iter(
                said.map(|(node, list)| format!("{} lists {}", self.name(*node), list.join(", "))),
            );
            if self.results.borrow().comparisons == 0 || expiry == Expiry::OutOfTime {
                let said = because.join("; ");
                return Err(self.give_up(format!("the step members must print the same on each node of a healthy cluster, but {said}")));
            }
            because.push(
                "The members did not agree on who they are within the time for recovery."
                    .to_owned(),
            );
            return Err(self.breach(Flaw::MemberDisagreement, because));
        }
        Ok(None)
    }
}
