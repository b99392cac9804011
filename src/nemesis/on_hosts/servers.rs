//! The servers of hosts, for the crash scheduler.

use std::net::IpAddr;
use std::time::Duration;

use super::OnHosts;
use crate::hosts::Chosen;
use crate::hosts::DbError;
use crate::hosts::Node;
use crate::hosts::agent::files;
use crate::hosts::procedures::Procedures;
use crate::hosts::remote::ask_all;
use crate::hosts::remote::on_all;
use crate::nemesis::addresses;
use crate::nemesis::backend::{Failure, Partition, Spot};
use crate::nemesis::effects::Effect;
use crate::nemesis::net::Cut;
use crate::nemesis::rounds::Tally;
use crate::nemesis::servers::Servers;

impl Servers for OnHosts {
    fn nodes(&self) -> &[Node] {
        &self.cluster.nodes
    }

    fn procedures(&self) -> Option<&dyn Procedures> {
        Some(self.cluster.db.roles()?.procedures())
    }

    fn has_leader(&self) -> bool {
        self.cluster.db.leaders().is_some()
    }

    async fn arm(&self, node: usize, trap: files::Trap) -> Result<(), DbError> {
        files::arm(&self.nodes()[node], trap).await
    }

    async fn sprung(&self, node: usize, limit: Duration) -> Result<Option<files::Hit>, DbError> {
        files::sprung(&self.nodes()[node], limit).await
    }

    async fn release(&self, node: usize, fails: bool) -> Result<(), DbError> {
        files::release(&self.nodes()[node], fails).await
    }

    async fn watched(&self, node: usize) -> Result<files::Watched, DbError> {
        files::watched(&self.nodes()[node]).await
    }

    async fn open_gate(&self, node: usize) -> Result<(), DbError> {
        files::open_gate(&self.nodes()[node]).await
    }

    async fn dropped(&self, node: usize) -> Result<u64, DbError> {
        files::dropped(&self.nodes()[node]).await
    }

    async fn runs(&self, node: usize) -> bool {
        on_all(&self.processes(node), |process| {
            process.find(&self.nodes()[node])
        })
        .await
        .is_ok()
    }

    async fn halt(&self, node: usize) -> Result<(), DbError> {
        let host = &self.nodes()[node];
        for process in self.processes(node) {
            if let Err(error) = process.kill(host).await
                && process.find(host).await.is_ok()
            {
                return Err(error);
            }
        }
        Ok(())
    }

    async fn launch(&self, node: usize) -> Result<(), DbError> {
        on_all(&self.processes(node), |process| {
            process.start(&self.nodes()[node])
        })
        .await
        .map(drop)
    }

    async fn addresses(&self) -> Result<Vec<Vec<IpAddr>>, Failure> {
        Ok(addresses::of(&self.cluster, "partition").await?)
    }

    async fn reset(&self, partition: &Partition) {
        // A host that fails here also fails the heal, which reports it.
        drop(
            Cut::new(&self.cluster, &partition.grudge, partition.slot, &|| false)
                .reset()
                .await,
        );
    }

    fn change_options(&self, node: usize, options: &Chosen) {
        for process in self.processes(node) {
            process.change_options(&self.nodes()[node], options);
        }
    }

    async fn has_crashed(&self, node: usize) -> bool {
        ask_all(&self.witness.parts(node), |part| {
            self.witness.has_crashed(*part)
        })
        .await
        .contains(&true)
    }

    async fn adopt(&self, node: usize) {
        self.witness.adopt(node).await;
    }

    async fn note_build(&self, node: usize) {
        self.witness.note_build(node).await;
    }

    fn take_forced_stops(&self) -> Vec<usize> {
        self.witness.take_forced_stops()
    }

    async fn around<T>(&self, step: impl Future<Output = T>) -> T {
        self.witness.around(step).await
    }

    fn note_crashes(&self, tally: Tally) {
        self.witness.note_crashes(tally);
    }

    fn was_torn(&self, node: usize) -> bool {
        self.witness.was_torn(node)
    }

    async fn may_exit(&self, spot: Spot<'_>) {
        let site = self.site(Some(&Effect::PowerLoss(Default::default())), spot);
        site.excuse().await;
        ask_all(&site.parts, |part| self.witness.note_fatal_line(*part)).await;
        site.excuse_for_good();
    }

    async fn has_exited(&self, node: usize) {
        ask_all(&self.witness.parts(node), |part| {
            self.witness.end_harm(*part)
        })
        .await;
    }

    fn runs_server(&self, effect: &Effect, spot: Spot<'_>) -> bool {
        let part = self.site(Some(effect), spot).part();
        self.cluster.db.roles().is_some()
            && !self.witness.service(part).is_foreign
            && !self.witness.is_harmed(part)
    }

    async fn start_again(&self, effect: &Effect, spot: Spot<'_>) -> Result<bool, Failure> {
        let site = self.site(Some(effect), spot);
        let runs = async || Ok::<_, Failure>(site.processes()?.find(site.node()).await.is_ok());
        Ok(runs().await? || effect.heal(&site).await.is_ok() || runs().await?)
    }

    async fn note_refusal(
        &self,
        effect: &Effect,
        spot: Spot<'_>,
        removed: &[usize],
    ) -> Result<(), Failure> {
        let site = self.site(Some(effect), spot);
        // It is not the server's fault if its host or its tracer is gone.
        if files::is_watched(site.node()).await? {
            files::watched(site.node()).await?;
        }
        let mut how = "it exited during its restart".to_owned();
        for (node, name) in self.names.iter().enumerate() {
            for part in self.witness.parts(node) {
                if part == site.part() || removed.contains(&node) {
                    continue;
                }
                // It may need that peer to start. A peer that crashed fails the run anyway; a damaged one does not.
                if self.witness.has_ended_harmed(part).await {
                    return Err(format!(
                        "{} did not start while {name} was down, and may need it",
                        self.names[spot.node]
                    )
                    .into());
                }
                if self.witness.has_crashed(part).await {
                    how = format!("it exited during its restart, while {name} was down");
                }
            }
        }
        self.witness.note_crash(site.part(), how).await;
        self.witness.note_failed_starts(site.part());
        Ok(())
    }
}
