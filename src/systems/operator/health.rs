//! What the steps of a file say of a healed cluster. The audit decides how long to wait.

use std::sync::atomic::Ordering;

use super::{Operator, held};
use crate::hosts::agent::files;
use crate::hosts::health::{Condition, Health, Member};
use crate::hosts::remote::{ask_all, on_all};
use crate::hosts::{DbError, Node};
use crate::secrets::scrub;

impl Operator {
    pub(super) async fn rejoin_all(&self, nodes: &[Node]) -> Result<(), DbError> {
        let (stage, data) = (self.stage(), self.with_data(nodes));
        if stage.is_watched.load(Ordering::Relaxed) {
            on_all(nodes, files::prove_tracer).await?;
        }
        let was_promoted = held(&self.promoted).is_some();
        if let Some(rejoin) = self
            .shared
            .options
            .steps
            .rejoin
            .as_ref()
            .filter(|_| was_promoted)
        {
            let target = &self.shared.targets[self.some_leader(data).await];
            let others = Vec::from_iter(data.iter().filter(|node| *node.name != *target.name));
            on_all(&others, async |node| {
                stage.step("rejoin", Some(rejoin), node, Some(target)).await
            })
            .await?;
        }
        Ok(())
    }

    async fn condition(&self, node: &Node, phase: &str) -> Condition {
        for stage in self.stages().iter().filter(|stage| stage.has_member(node)) {
            if let Err(why) = stage.answers(node).await {
                return Condition::NotReady(why);
            }
            if let Err(why) = stage.is_settled(node, phase).await {
                return Condition::Unsettled(why);
            }
        }
        Condition::Well
    }

    /// Two versions may print different states for the same data.
    fn is_amid_upgrade(&self, nodes: &[Node]) -> bool {
        let changed = held(&self.shared.changed);
        let all = self
            .with_data(nodes)
            .iter()
            .map(|node| changed.get(&node.name));
        Option::<Vec<_>>::from_iter(all).is_some_and(|all| all.iter().any(|one| *one != all[0]))
    }

    pub(in crate::systems) async fn ask_health(&self, nodes: &[Node], phase: &str) -> Health {
        let (stage, groups) = (self.stage(), self.groups());
        let is_mixed = self.is_amid_upgrade(nodes);
        let members = ask_all(nodes, async |node| {
            let group = groups
                .iter()
                .position(|group| group.contains(&stage.position(node)));
            let condition = self.condition(node, phase).await;
            let state = match self
                .shared
                .options
                .steps
                .state
                .as_ref()
                .filter(|_| group.is_some() && !is_mixed)
            {
                Some(step) => Some(stage.state(step, node).await.map(|state| scrub(&state))),
                None => None,
            };
            Member {
                name: node.name.to_string(),
                group,
                condition,
                state,
            }
        });
        Health(members.await)
    }

    pub(super) async fn before_final_reads(&self, nodes: &[Node]) -> Result<(), DbError> {
        let data = self.with_data(nodes);
        self.place_the_rest(data).await;
        if let Some(step) = &self.shared.options.steps.before_final_reads {
            let leader = &nodes[self.some_leader(data).await];
            self.stage()
                .step("before-final-reads", Some(step), leader, None)
                .await?;
        }
        Ok(())
    }
}
