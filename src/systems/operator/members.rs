//! Nodes that leave the group and join it.

use super::Operator;
use crate::hosts::remote::ask_all;
use crate::hosts::{DbError, Job, Members, Node, Processes, wrong};
use crate::systems::clients::template::Target;
use crate::systems::host::{retry, until};

impl Operator {
    /// The node that leads, or else one that answers, but not this one. Waits for an election.
    async fn another(&self, nodes: &[Node], but: usize) -> Result<&Target, DbError> {
        let group = self.group_of(but);
        let find = || async {
            let leader = self.leader_among(nodes, &group).await;
            let others = group
                .iter()
                .copied()
                .filter(|at| *at != but && Some(*at) != leader);
            for at in leader.filter(|at| *at != but).into_iter().chain(others) {
                if self.stage().answers(&nodes[at]).await.is_ok() {
                    return Ok(&self.shared.targets[at]);
                }
            }
            Err("no other node answers".to_owned())
        };
        let found = until(self.stage().ready_limit(), find).await;
        found.map_err(|why| wrong("change the group", &nodes[but].name, why))
    }
}

impl Members for Operator {
    fn leave<'a>(&'a self, nodes: &'a [Node], leaves: usize) -> Job<'a, String> {
        Box::pin(async move {
            let (node, leave) = (&nodes[leaves], &self.shared.options.steps.leave);
            let other = self.another(nodes, leaves).await?;
            self.stage()
                .step("leave", leave.as_ref(), node, Some(other))
                .await?;
            // It may have ended by itself.
            self.reinstall(node, vec![self.stage()]).await?;
            Ok(format!(
                "{} is no longer a member, and has no data",
                node.name
            ))
        })
    }

    fn join<'a>(&'a self, nodes: &'a [Node], joins: usize) -> Job<'a, String> {
        Box::pin(async move {
            let (node, join) = (&nodes[joins], &self.shared.options.steps.join);
            let other = self.another(nodes, joins).await?;
            self.stage()
                .step("join", join.as_ref(), node, Some(other))
                .await?;
            let (stage, mut said) = (self.stage(), String::new());
            let of_data = self
                .controls
                .iter()
                .filter(|control| control.stage.role == stage.role);
            for started in ask_all(&Vec::from_iter(of_data), |control| control.start(node)).await {
                said = started?;
            }
            let joined = self.shared.options.steps.joined.as_ref();
            retry(stage.ready_limit(), || {
                stage.step("joined", joined, node, Some(other))
            })
            .await?;
            Ok(said)
        })
    }
}
