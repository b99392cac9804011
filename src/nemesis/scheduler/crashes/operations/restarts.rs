//! Takes members down and starts them again, and runs the servers of nodes that may refuse to.

use super::super::step::Then;
use super::super::{End, Part};
use super::Operator;
use crate::nemesis::backend::Backend;
use crate::nemesis::board::Role;
use crate::nemesis::effects::Outage;
use crate::nemesis::effects::crashes::{Harm, Moment};
use crate::nemesis::effects::operations::Condition;
use crate::nemesis::scheduler::life::Life;
use crate::nemesis::servers::Servers;

/// The most crashes in the first start of a new version.
const CHAIN: usize = 12;

impl<'a, B: Backend> Operator<'a, B> {
    /// The members of all shards.
    pub(super) fn all_members(&self) -> Vec<usize> {
        let scene = &self.director.scene;
        let (mut groups, roster) = (
            scene.life.shared.layout.groups(),
            &scene.life.shared.directory.roster,
        );
        groups.swap_remove(scene.shard);
        let others = groups
            .into_iter()
            .flatten()
            .filter(|node| roster.has(*node));
        Vec::from_iter(scene.group.iter().copied().chain(others))
    }

    /// The caller must bring them [`up`](Self::up).
    pub(super) async fn down(&mut self, part: Part, nodes: Vec<usize>) -> Life<'a, B> {
        let scene = self.scene();
        let (who, was) = match nodes[..] {
            [node] => (self.name(node), "was"),
            _ => ("all members", "were"),
        };
        let words = match part {
            Part::PowerLoss => format!("{who} lost power"),
            Part::Stop => format!("{who} {was} stopped"),
            Part::Kill | Part::Partition => format!("{who} {was} killed"),
        };
        self.director.tell(words.clone());
        let is_outage = nodes.len() == self.all_members().len();
        let down = scene.begin(scene.template(part), nodes, words).await;
        self.results.outages.extend(is_outage.then_some(down.id));
        down
    }

    /// A `victim` crashes at one point of its start after another.
    pub(super) async fn up(&mut self, down: Life<'a, B>, victim: Option<usize>) -> Result<(), End> {
        let (scene, nodes) = (&self.scene(), down.nodes.borrow().clone());
        let mut armed = Ok(());
        if let Some(victim) = victim {
            (self.director.begun, self.director.doing[victim].0) = (self.now(), Moment::Recovery);
            armed = self
                .director
                .arm(victim, Moment::Recovery, Some(CHAIN))
                .await;
        }
        let serve = async {
            armed?;
            if let Some(victim) = victim
                && let hit @ Some(_) = self
                    .director
                    .sprung_before_service(victim, Moment::Recovery, Some(down.id))
                    .await?
            {
                scene
                    .life
                    .board
                    .during_load(|state| !state.nodes[victim].is(Outage::Down))
                    .await;
                self.note_met(Condition::CrashPoint);
                let then = Then {
                    chain: CHAIN,
                    ..Then::REJOIN
                };
                Box::pin(self.director.crash(victim, Moment::Recovery, hit, then)).await?;
            }
            // They may not get ready without their peers.
            if !scene
                .within(self.patience(), |state| {
                    !state.faults.contains_key(&down.id)
                })
                .await
            {
                self.director.cut(Vec::new()).await?;
            }
            Ok(())
        };
        let ((), served): ((), Result<(), End>) = tokio::join!(scene.end(&down), Box::pin(serve));
        if down.has_stayed_down.get() {
            return self.director.start_again(&down.fault.effect, &nodes).await;
        }
        served
    }

    pub(super) async fn restart(&mut self, part: Part, nodes: Vec<usize>) -> Result<(), End> {
        let down = self.down(part, nodes).await;
        Box::pin(self.up(down, None)).await
    }

    pub(super) async fn outage(&mut self) -> Result<(), End> {
        let part = if self.plan.by == Harm::PowerLoss {
            Part::PowerLoss
        } else {
            Part::Kill
        };
        self.note_met(Condition::Outage);
        self.restart(part, self.all_members()).await?;
        self.recover().await
    }

    /// From now on an exit of this node is no crash, and nothing is expected of it.
    pub(super) async fn dismiss(&mut self, node: usize) {
        let scene = &mut self.director.scene;
        scene
            .hosts
            .may_exit(scene.life.spot(node, Role::Swaps))
            .await;
        scene.life.shared.directory.roster.absent().insert(node);
    }

    /// The node is a member that runs.
    pub(super) async fn admit(&mut self, node: usize) {
        let scene = &mut self.director.scene;
        scene.hosts.adopt(node).await;
        if !scene.group.contains(&node) {
            scene.group.push(node);
            scene.group.sort_unstable();
        }
    }

    /// Kills the processes of a dismissed node. They may have ended by themselves.
    pub(super) async fn halt(&mut self, node: usize) -> Result<(), End> {
        self.director.scene.group.retain(|other| *other != node);
        Ok(self.director.scene.hosts.halt(node).await?)
    }

    /// Starts the processes of a dismissed node, and waits until it is ready.
    pub(super) fn launch(
        &self,
        node: usize,
    ) -> impl Future<Output = Result<(), String>> + use<'a, B> {
        let hosts = self.director.scene.hosts;
        async move {
            hosts
                .launch(node)
                .await
                .map_err(super::conditions::in_words)
        }
    }
}
