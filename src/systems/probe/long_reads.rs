//! A final read has all elements, or it is not *ok*.

use std::time::Duration;

use checkers::history::Value;

use super::relay::Trap;
use super::{Probe, READY_LIMIT};
use crate::hosts::remote::on_all;
use crate::hosts::{DbError, Processes};
use crate::systems::clients::Answer;
use crate::systems::clients::request::Request;
use crate::systems::host::until;

/// More than a page of any driver.
const ELEMENTS: usize = 6_000;
/// A queue must be filled again for each drain.
const REFILL: usize = 300;
const STALL: Duration = Duration::from_secs(3);
const LIMIT: Duration = Duration::from_secs(120);
const WRITERS: usize = 10;

/// An object with many elements.
pub(super) struct Filled {
    write: &'static str,
    read: Request,
    count: usize,
}

impl Probe<'_> {
    /// Returns the objects that were read right.
    pub(super) async fn long_reads(&self) -> Vec<Filled> {
        let mut all = Vec::new();
        for (write, read) in [("add", "read-set"), ("send", "poll"), ("enqueue", "drain")] {
            if self.speaks.contains(&write) && self.speaks.contains(&read) {
                let done = self.long_read(write, read).await.map(|(filled, text)| {
                    all.push(filled);
                    text
                });
                self.conclude(done.map_err(|why| format!("a long {read}: {why}")));
            }
        }
        all
    }

    async fn long_read(
        &self,
        write: &'static str,
        read: &'static str,
    ) -> Result<(Filled, String), String> {
        let mut filled = self.fill(write, read, ELEMENTS).await?;
        let relay = self.relays.get(self.leader);
        let traffic = |trap| relay.map(|relay| relay.reset(trap)).unwrap_or_default();
        traffic(None);
        self.read_whole(&filled, false).await?;
        let bytes = traffic(None).received / ELEMENTS;
        let mut text = format!("{read} returns all {ELEMENTS} elements");
        filled = self.refilled(filled).await?;
        if bytes > 0 {
            let half = bytes * filled.count / 2;
            for (trap, what) in [
                (Trap::Stall(half, STALL), "stalled"),
                (Trap::Cut(half), "was cut"),
            ] {
                traffic(Some(trap));
                let read = self.read_whole(&filled, true).await;
                traffic(None);
                read.map_err(|why| format!("the connection {what}: {why}"))?;
                filled = self.refilled(filled).await?;
            }
            text += ", or an error after a stall or a cut";
        }
        Ok((filled, text))
    }

    pub(super) async fn long_reads_after_restart(
        &self,
        all: &[Filled],
        processes: &dyn Processes,
    ) -> Result<(), DbError> {
        if all.is_empty() {
            return Ok(());
        }
        let leader = &self.nodes[self.leader];
        processes.kill(leader).await?;
        processes.start(leader).await?;
        for filled in all {
            let count = || {
                until(READY_LIMIT, || async {
                    self.count(filled)
                        .await
                        .map_err(|answer| super::said(&answer))
                })
            };
            let read = async {
                let first = count().await?;
                if first < filled.count {
                    // If they do not come back, the system has lost them, and runs will say so.
                    tokio::time::sleep(STALL).await;
                    if count().await? > if filled.write == "enqueue" { 0 } else { first } {
                        return Err(format!(
                            "it says ok with {first} of {} elements, and a later one has more",
                            filled.count
                        ));
                    }
                }
                Ok(format!(
                    "{} after a restart of the leader has {first} of {} elements",
                    filled.read.f, filled.count
                ))
            };
            self.conclude(
                read.await.map_err(|why| {
                    format!("{} after a restart of the leader: {why}", filled.read.f)
                }),
            );
        }
        Ok(())
    }

    async fn count(&self, filled: &Filled) -> Result<usize, Answer> {
        match self.client().ask(self.leader, &filled.read, LIMIT).await {
            Answer::Ok(elements) => Ok(elements.as_list().unwrap_or_default().len()),
            other => Err(other),
        }
    }

    async fn read_whole(&self, filled: &Filled, may_fail: bool) -> Result<(), String> {
        let (count, what) = match self.count(filled).await {
            Ok(count) => (count, "it says ok with"),
            Err(Answer::Fail(_) | Answer::NotLeader(_))
                if may_fail && filled.write == "enqueue" =>
            {
                (
                    self.count(filled)
                        .await
                        .map_err(|answer| super::said(&answer))?,
                    "it says fail, and the next one finds",
                )
            }
            Err(_) if may_fail => return Ok(()),
            Err(answer) => return Err(super::said(&answer)),
        };
        match count == filled.count {
            true => Ok(()),
            false => Err(format!(
                "{what} {count} of {} elements; read to the end, or say info",
                filled.count
            )),
        }
    }

    async fn refilled(&self, filled: Filled) -> Result<Filled, String> {
        match filled.write {
            "enqueue" => self.fill(filled.write, filled.read.f, REFILL).await,
            _ => Ok(filled),
        }
    }

    async fn fill(
        &self,
        write: &'static str,
        read: &'static str,
        count: usize,
    ) -> Result<Filled, String> {
        let key = self.new_key();
        on_all(&Vec::from_iter(0..WRITERS), async |writer| {
            let mut link = self.client();
            for element in (1..).take(count).skip(*writer).step_by(WRITERS) {
                self.done(&mut link, &self.request(write, &key, Value::Int(element)))
                    .await?;
            }
            Ok::<_, String>(())
        })
        .await?;
        // A quorum may have acknowledged the last ones without this node.
        tokio::time::sleep(STALL / 10).await;
        let read = self.observation(read, &key);
        Ok(Filled {
            write,
            read: Request {
                is_final: read.is_final || write != "enqueue",
                ..read
            },
            count,
        })
    }
}
