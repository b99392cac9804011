//! Replaces, adds and removes members.

use rand::RngExt;

use super::super::{End, Part};
use super::{Operator, POLL};
use crate::hosts::procedures::Act;
use crate::hosts::remote::ask_all;
use crate::nemesis::backend::Backend;
use crate::nemesis::effects::operations::{Condition, Flaw};
use crate::wait::Expiry;

/// What the step `members` prints; none without that step.
type List = Option<Vec<String>>;

impl<B: Backend> Operator<'_, B> {
    pub(super) async fn replacements(&mut self) -> Result<String, End> {
        if self.round.is_prelude
            && self.system.members(&self.nodes[0]).is_some()
            && !self.has_changed(&None, usize::MAX, true).await?
        {
            return Ok(
                "replaced no member, since the step members fails on the old version".to_owned(),
            );
        }
        let mut replaced = Vec::new();
        // A follower, and a leader if there is one.
        while replaced.len() <= usize::from(self.elects())
            || self.has_time()
            || !self.is_overdue()
                && (replaced.len() < 2 || self.round.deck.len() < self.conditions().len())
        {
            self.director.tally.coverage.episodes += 1;
            let mut followers = self.director.scene.others(&[self.leader()]).into_iter();
            let node = match followers.find(|node| Some(node) != replaced.last()) {
                Some(node) if replaced.len() % 2 == 0 || !self.elects() => node,
                _ if self.elects() => self.leader(),
                _ => self.follower(),
            };
            // A member is mostly replaced because it is dead. It then does not hear of its removal.
            self.remove(node, replaced.len() % 4 == 0 && !self.round.is_prelude)
                .await?;
            self.add(node).await?;
            // A new follower must serve anyway when the leader leaves next.
            if self.director.leader != Some(node) && (replaced.len() % 2 == 1 || !self.elects()) {
                self.serve(node).await?;
            }
            replaced.push(node);
        }
        Ok(format!(
            "replaced {} member{}{}",
            replaced.len(),
            if replaced.len() == 1 { "" } else { "s" },
            self.evidence()
        ))
    }

    pub(super) async fn resize(&mut self) -> Result<String, End> {
        let size = self.director.scene.group.len();
        let new = size..size + self.plan.spare() as usize;
        loop {
            for _ in new.clone() {
                self.director.tally.coverage.episodes += 1;
                self.grow().await?;
            }
            // A quorum of the old members must be none any more.
            let mut old = self.director.scene.others(&Vec::from_iter(new.clone()));
            old.sort_by_key(|node| Some(*node) != self.director.leader);
            self.isolate(old).await?;
            for _ in new.clone() {
                self.director.tally.coverage.episodes += 1;
                self.shrink().await?;
            }
            self.isolate(vec![self.leader()]).await?;
            if !self.has_time() {
                return Ok(format!(
                    "grew from {size} to {} members, and shrank again{}",
                    new.end,
                    self.evidence()
                ));
            }
        }
    }

    async fn grow(&mut self) -> Result<(), End> {
        let spare = &self.scene().life.shared.directory.roster.spare;
        spare.set(spare.get() - 1);
        self.add(self.director.scene.group.len()).await
    }

    /// Removes the member that was added last.
    async fn shrink(&mut self) -> Result<(), End> {
        let shared = self.scene().life.shared;
        let (is_dead, spare) = (
            shared.rng.borrow_mut().random(),
            &shared.directory.roster.spare,
        );
        self.remove(self.director.scene.group.len() - 1, is_dead)
            .await?;
        spare.set(spare.get() + 1);
        self.tell_members().await
    }

    pub(super) async fn grow_or_shrink(&mut self) -> Result<(), End> {
        let shared = self.scene().life.shared;
        let grows = shared
            .rng
            .borrow_mut()
            .random_ratio(shared.directory.roster.spare.get(), self.plan.spare());
        match grows {
            true => Box::pin(self.grow()).await,
            false => Box::pin(self.shrink()).await,
        }
    }

    fn evidence(&self) -> &'static str {
        match self.results.comparisons {
            0 => ", without a step members to confirm it",
            _ => ", and all agreed on the members",
        }
    }

    /// Partitions a minority, of these nodes first, while clients write on both sides.
    async fn isolate(&mut self, nodes: Vec<usize>) -> Result<(), End> {
        self.director.settle().await?;
        let nodes = self.director.minority(nodes);
        if self.allows(Condition::Partition) && !nodes.is_empty() {
            self.partition(nodes).await?;
            self.director.audit().await?;
            self.sleep(POLL * 3).await?;
        }
        self.recover().await
    }

    /// Restarts one member after another, if that is how they get a new list.
    async fn tell_members(&mut self) -> Result<(), End> {
        if !self.system.changes_by_restart() {
            return Ok(());
        }
        let mut nodes = self.director.scene.others(&[]);
        nodes.sort_by_key(|node| Some(*node) == self.director.leader);
        for node in nodes {
            self.restart(Part::Stop, vec![node]).await?;
            self.recover().await?;
        }
        Ok(())
    }

    pub(super) async fn remove(&mut self, node: usize, is_dead: bool) -> Result<(), End> {
        self.dismiss(node).await;
        if self.system.changes_by_restart() {
            self.director.removed.push(node);
            return self.halt(node).await;
        }
        if is_dead {
            self.director
                .tell(format!("{} was killed", self.name(node)));
            self.halt(node).await?;
            self.recover().await?;
        }
        Box::pin(self.change(&Act::Leave, node)).await?;
        if self.elects() && self.allows(Condition::Failover) {
            self.director
                .tell(format!("{} came back with its old disk", self.name(node)));
            let time = self.patience() / 4;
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

    pub(super) async fn add(&mut self, node: usize) -> Result<(), End> {
        self.system.empty(&self.nodes[node]).await?;
        let before = self.list(self.leader()).await;
        if !self.system.changes_by_restart() {
            self.director.joining = Some(node);
            Box::pin(self.change(&Act::Join, node)).await?;
            self.director.joining = None;
        }
        self.director.removed.retain(|other| *other != node);
        self.director
            .tell(format!("{} started without data", self.name(node)));
        let (mut started, told) = tokio::join!(self.launch(node), Box::pin(self.tell_members()));
        told?;
        if started.is_err() {
            self.halt(node).await?;
            started = self.launch(node).await;
        }
        let directory = &self.director.scene.life.shared.directory;
        if let Err(why) = started {
            if !self.has_joined {
                return Err(self.give_up(format!("{} did not join: {why}", self.name(node))));
            }
            // It must recover like any member.
            directory.roster.absent().remove(&node);
            return Err(End::Over);
        }
        self.admit(node).await;
        self.system.renew_clients();
        if self.system.has(&Act::Joined) {
            Box::pin(self.change(&Act::Joined, node)).await?;
        }
        directory.roster.absent().remove(&node);
        self.director.settle().await?;
        if before.is_some() && !self.has_changed(&before, node, true).await? {
            return Err(self.give_up(format!(
                "the step members does not show that {} has joined",
                self.name(node)
            )));
        }
        self.has_joined = true;
        self.agreed(usize::MAX).await.map(drop)
    }

    /// One step for this node, under the next condition, until it has taken effect.
    async fn change(&mut self, act: &Act, node: usize) -> Result<(), End> {
        let (under, before) = (self.deal(act), self.agreed(node).await?);
        let mut result = self.step(act, node, under).await?.result;
        let (mut tries, mut wait) = (
            1,
            self.scene()
                .wait(self.director.scene.life.shared.recovery / 2),
        );
        // Only a removal must show at once: a node may join by its start.
        let must_show = *act == Act::Leave && before.is_some();
        while (result.is_err() || must_show)
            && !self.has_changed(&before, node, result.is_ok()).await?
        {
            if tries >= 3 && (wait.expiry(self.now()).is_some() || result.is_ok()) {
                return Err(self.give_up(match result {
                    Ok(()) => format!("{act} succeeded, but the step members shows no change"),
                    Err(why) => format!(
                        "{why}; after healing it must succeed, also if it has taken effect before"
                    ),
                }));
            }
            // The step may need the node's own server.
            if *act == Act::Leave && !self.director.scene.group.contains(&node) && tries == 2 {
                drop(self.launch(node).await);
            }
            self.sleep(POLL * tries).await?;
            self.recover().await?;
            (result, tries) = (
                self.step(act, node, Condition::Nothing).await?.result,
                tries + 1,
            );
        }
        if *act == Act::Leave {
            self.director.removed.push(node);
            self.halt(node).await?;
        }
        self.recover().await?;
        if under == Condition::Outage && self.has_writes {
            let after = self.agreed(node).await?;
            self.outage().await?;
            if after != before
                && self.has_writes
                && !self.has_changed(&before, node, true).await?
                && self.agreed(node).await? == before
            {
                let [after, before] =
                    [after, before].map(|list| list.unwrap_or_default().join(", "));
                return Err(self.breach(
                    Flaw::ForgottenChange,
                    vec![
                        format!("after the step: {after}"),
                        format!("after the restart: {before}"),
                        format!(
                            "All members knew of {act} for {}, and forgot it when they restarted.",
                            self.name(node)
                        ),
                    ],
                ));
            }
        }
        Ok(())
    }

    async fn list(&self, node: usize) -> List {
        self.system.members(&self.nodes[node])?.await.ok()
    }

    /// Whether another member than this node has a new list. With `waits` it gets time for that.
    async fn has_changed(&self, before: &List, node: usize, waits: bool) -> Result<bool, End> {
        let mut wait = self.scene().wait(self.patience() * u32::from(waits) / 2);
        loop {
            let now = self.list(self.beside(node)).await;
            if now.is_some() && now != *before || wait.expiry(self.now()).is_some() {
                return Ok(now.is_some() && now != *before);
            }
            self.sleep(POLL).await?;
        }
    }

    /// The list on which all members but this node agree. Only a cluster that takes writes must.
    async fn agreed(&mut self, but: usize) -> Result<List, End> {
        let mut nodes = self.director.scene.others(&[but]);
        nodes.sort_unstable();
        let mut wait = self.scene().wait(self.director.scene.life.shared.recovery);
        while self.system.members(&self.nodes[0]).is_some() {
            let lists = ask_all(&nodes, |node| self.list(*node)).await;
            let silent = lists.iter().position(Option::is_none);
            if silent.is_none() && lists.iter().all(|list| *list == lists[0]) || !self.has_writes {
                self.results.comparisons += usize::from(self.has_writes);
                return Ok(lists.into_iter().flatten().next());
            }
            wait.see(&lists);
            if let Some(expiry) = wait.expiry(self.now()) {
                if let Some(at) = silent {
                    return Err(self.give_up(format!(
                        "the step members fails on {}",
                        self.name(nodes[at])
                    )));
                }
                let said = nodes.iter().zip(lists.into_iter().flatten());
                let mut because =
                    Vec::from_iter(said.map(|(node, list)| {
                        format!("{} lists {}", self.name(*node), list.join(", "))
                    }));
                if self.results.comparisons == 0 || expiry == Expiry::OutOfTime {
                    return Err(self.give_up(format!("the step members must print the same on each node of a healthy cluster, but {}", because.join("; "))));
                }
                because.push(
                    "The members did not agree on who they are within the time for recovery."
                        .to_owned(),
                );
                return Err(self.breach(Flaw::MemberDisagreement, because));
            }
            self.sleep(POLL).await?;
        }
        Ok(None)
    }
}
