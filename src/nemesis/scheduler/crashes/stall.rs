//! Tells a connected majority that is stuck from one that is slow, or whose clients are.

use super::{Director, End};
use crate::hosts::remote::on_all;
use crate::nemesis::backend::Backend;
use crate::nemesis::effects::crashes::Stall;
use crate::nemesis::servers::Servers;
use crate::systems::notebook::ms;

impl<B: Backend> Director<'_, B> {
    /// After the load got no writes beside a partition. The load rests while fresh clients try each node of the majority.
    pub(super) async fn check_majority(&mut self) -> Result<(), End> {
        let (scene, cut) = (&self.scene, self.cut_off());
        let (life, shared) = (scene.life, scene.life.shared);
        let is_majority = !cut.is_empty() && cut.len() * 2 < scene.group.len();
        let Some((bound, steps)) = shared
            .majority_bound
            .zip(scene.hosts.procedures())
            .filter(|_| is_majority)
        else {
            return Ok(());
        };
        let (near, mut wait) = (scene.others(&cut), scene.wait(bound));
        let tries = async {
            loop {
                let timeout = shared.clock.stretch(shared.timeout * 4);
                let errors = on_all(&near, |node| steps.refusal(*node, timeout)).await;
                let errors: Vec<String> = errors.ok()?.into_iter().collect::<Option<_>>()?;
                if !life.board.sleep(shared.timeout).await || shared.has_lost_node.get() {
                    return None;
                }
                if wait.expiry(life.board.now()).is_some() {
                    return Some(errors);
                }
            }
        };
        let Some(errors) = shared
            .directory
            .steering
            .rests
            .during(Box::pin(tries))
            .await
        else {
            return Ok(());
        };
        for node in &near {
            // Then there was no majority, and `no-crash` has the finding.
            if !scene.hosts.runs(*node).await {
                return Ok(());
            }
        }
        self.tally.stall = Some(Stall {
            partitioned: life.names(&cut).join(", "),
            ms: ms(bound),
            errors: life
                .names(&near)
                .iter()
                .map(ToString::to_string)
                .zip(errors)
                .collect(),
        });
        self.cut(Vec::new()).await.and(Err(End::Over))
    }
}
