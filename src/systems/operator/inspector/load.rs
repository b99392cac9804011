//! The batches of a load generator.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use regex_lite::Regex;

use super::reply::Reply;
use super::{FIRST, Inspector, PAUSE, held};
use crate::systems::description::own::Generator;
use crate::systems::host::retry;
use crate::wait::ms;

const SHORTEST_LIMIT: Duration = Duration::from_secs(3);

fn worked(load: &Generator, reply: &Reply) -> Result<(), String> {
    let shows = |proof: &str| {
        Regex::new(proof)
            .is_ok_and(|proof| proof.is_match(&reply.output) || proof.is_match(&reply.errors))
    };
    match reply.status {
        0 if load.proof.as_deref().is_none_or(shows) => Ok(()),
        0 => Err(format!(
            "its output does not match load.proof: {}",
            reply.failure()
        )),
        _ => Err(reply.failure()),
    }
}

impl Inspector {
    /// Sends one batch to a target. One that fails may have done any part of its work.
    pub(in crate::systems) async fn batch(&self, at: usize, limit: Duration) -> Result<(), String> {
        let load = self
            .stage
            .shared
            .options
            .load
            .as_ref()
            .ok_or("the system file has no load.run")?;
        let usual = self.first_batch.get().filter(|_| load.timeout.is_none());
        let limit = usual.map_or(limit, |usual| limit.min(SHORTEST_LIMIT.max(*usual * 10)));
        let command = self.export_here()? + &load.run;
        let done = worked(load, &self.run(&command, at, true, limit).await?);
        if done.is_err() {
            // Failing at full speed would take the processor from a node that starts.
            tokio::time::sleep(PAUSE).await;
        }
        done
    }

    /// Where batches go if no client routes them. Without a known leader, the numbers go round.
    fn entrance(&self, number: usize) -> usize {
        let shared = &self.stage.shared;
        let leader = self
            .directory
            .reported_leader(0)
            .filter(|_| !shared.options.equals);
        shared
            .proxy(number)
            .or(leader)
            .unwrap_or(number % shared.data)
    }

    /// A batch is evidence only if it succeeds with a server, and fails without one.
    pub(super) async fn try_load(&self, is_new: bool) -> Result<(), String> {
        let Some(load) = &self.stage.shared.options.load else {
            return Ok(());
        };
        let numbers = AtomicUsize::new(0);
        let took = retry(FIRST, || async {
            let (begun, at) = (
                Instant::now(),
                self.entrance(numbers.fetch_add(1, Ordering::Relaxed)),
            );
            match self.batch(at, load.limit()).await {
                Ok(()) => Ok(begun.elapsed()),
                Err(why) if begun.elapsed() >= load.limit() => Err(format!(
                    "{why}; schism repeats load.run, so make it a batch of under a second"
                )),
                Err(why) => Err(format!("{why}; correct load.run")),
            }
        })
        .await?;
        self.first_batch.get_or_init(|| took);
        if is_new
            && load.proof.is_none()
            && self
                .without_server(&load.run)
                .await
                .is_some_and(|reply| reply.status == 0)
        {
            return Err("it also succeeds without a server at $ADDRESS:$PORT; make it fail then, or set load.proof to what it prints when it has worked".into());
        }
        Ok(())
    }

    /// Sends batches beside the operations of a client.
    pub(super) async fn keep_loading(self: Arc<Self>, mut number: usize) {
        let _busy = self.busy.read().await;
        while let Some(load) = self
            .stage
            .shared
            .options
            .load
            .as_ref()
            .filter(|_| self.goes_on())
        {
            let done = self.batch(self.entrance(number), load.limit()).await;
            number += usize::from(done.is_err());
            let batches = &mut held(&self.found).batches;
            match done {
                Ok(()) => {
                    (batches.ok, batches.last_ms) =
                        (batches.ok + 1, ms(self.directory.notebook.now()))
                }
                Err(why) => batches.error = Some(why),
            }
        }
    }
}
