//! Measures the load that a healthy cluster takes.

use std::time::{Duration, Instant};

use checkers::history::Value;
use serde::{Deserialize, Serialize};

use super::Probe;
use crate::hosts::remote::ask_all;
use crate::systems::clients::request::Request;
use crate::systems::clients::{Answer, Link, large};
use crate::systems::host::retry;

const CLIENTS: u32 = 8;
const TIMEOUT: Duration = Duration::from_secs(8);
const ROUND: Duration = Duration::from_millis(400);
/// How long a client waits after a failed write.
const BACKOFF: Duration = Duration::from_millis(100);
/// A cold server gets faster, and one that queues its work slower. Rounds go on until two agree, for at most this long.
const LONGEST: Duration = Duration::from_secs(8);
/// No standard trial asks for more writes a second.
const PLENTY: u32 = 1000;
/// Just below two common limits.
const LARGE_KB: [u32; 2] = [60, 3];

/// How fast a new cluster is.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Measured {
    /// Until a new cluster is ready, and the CPU time of that.
    pub start: Duration,
    pub start_cpu: Duration,
    /// None if no write was acknowledged.
    pub load: Option<Throughput>,
    /// The largest value that it took. Zero if the client has only integers.
    pub large_kb: u32,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Throughput {
    pub writes_per_s: u32,
    /// The CPU time of one write, in the servers and the client.
    pub cpu: Duration,
}

struct Writer {
    link: Link,
    node: usize,
    request: Request,
    last: i64,
}

impl Writer {
    async fn write(&mut self, value: Option<Value>) -> bool {
        self.last += 1;
        self.request.value = value.unwrap_or(Value::Int(self.last));
        matches!(
            self.link.ask(self.node, &self.request, TIMEOUT).await,
            Answer::Ok(_)
        )
    }

    /// How many writes succeeded, and how many did not.
    async fn round(&mut self, time: Duration) -> [u32; 2] {
        let (end, mut counts) = (Instant::now() + time, [0; 2]);
        while Instant::now() < end {
            let has_failed = !self.write(None).await;
            counts[usize::from(has_failed)] += 1;
            if has_failed {
                tokio::time::sleep(BACKOFF).await;
            }
        }
        counts
    }
}

impl Probe<'_> {
    /// It comes last, since a client may not survive a value that is no integer.
    pub(super) async fn measure(
        &self,
        pace: &mut Measured,
        cpu_time: fn() -> Duration,
    ) -> Option<()> {
        let f = large::WRITES
            .into_iter()
            .find(|f| self.speaks.contains(f))?;
        // A broker is slow to create a topic or a queue.
        let common = self.new_key();
        let writer = |node| Writer {
            link: self.client(),
            node,
            request: self.request(
                f,
                &if f == "write" {
                    self.new_key()
                } else {
                    common.clone()
                },
                Value::Nil,
            ),
            last: 0,
        };
        let mut first = retry(TIMEOUT, || async {
            for mut writer in (0..self.nodes.len()).map(writer) {
                if writer.write(None).await {
                    return Ok(writer);
                }
            }
            Err(())
        })
        .await
        .ok()?;
        let writers =
            Vec::from_iter((0..CLIENTS).map(|_| tokio::sync::Mutex::new(writer(first.node))));
        ask_all(&writers, async |writer| {
            writer.lock().await.write(None).await
        })
        .await;
        let (begun, mut time) = (Instant::now(), ROUND);
        loop {
            let (round, cpu_before) = (Instant::now(), cpu_time());
            let counts = ask_all(&writers, async |writer| {
                writer.lock().await.round(time).await
            })
            .await;
            let [ok, failed] = [0, 1].map(|at| counts.iter().map(|one| one[at]).sum::<u32>());
            let writes_per_s = u32::try_from(u128::from(ok) * 1000 / round.elapsed().as_millis())
                .ok()?
                .max(1);
            let last = pace.load.replace(Throughput {
                writes_per_s,
                cpu: cpu_time().saturating_sub(cpu_before) / (ok + failed).max(1),
            });
            let is_steady = ok > 0
                && last.is_some_and(|last| {
                    last.writes_per_s.abs_diff(writes_per_s) * 5 <= writes_per_s
                });
            time = (time * 2).min(ROUND * 4);
            if is_steady || writes_per_s >= PLENTY || begun.elapsed() + time > LONGEST {
                break;
            }
        }
        for kb in LARGE_KB {
            if first.write(Some(large::value(kb, 0))).await && first.write(None).await {
                pace.large_kb = kb;
                break;
            }
        }
        Some(())
    }
}
