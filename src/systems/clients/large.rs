//! Large values, which make logs roll and compact. They overwrite one key that nobody reads, and are in no history.

use std::sync::Arc;
use std::time::{Duration, Instant};

use checkers::history::Value;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::{Answer, Shared};
use crate::systems::routing::Directory;
use crate::systems::steering::Load;
use crate::wait::Clock;

/// The operations that can carry one.
pub(in crate::systems) const WRITES: [&str; 4] = ["write", "add", "enqueue", "send"];
/// Twice the usual size of a log's segment. The files of a lab are in memory.
const MOST_KB: u32 = 140 << 10;
const TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(50);
/// A store that rewrites all its data gets slower with each value. After this many slow writes in a row it gets no more.
const SLOW: (u32, Duration) = (5, Duration::from_millis(250));

/// Random digits: they need no quoting, and do not compress away.
pub(in crate::systems) fn value(kb: u32, seed: u64) -> Value {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let parts = (0..kb * 64).map(|_| rng.random_range(10_u64.pow(15)..10_u64.pow(16)).to_string());
    Value::str(&String::from_iter(parts))
}

impl Shared {
    /// Writes them one at a time, whenever the steering asks for that.
    pub(in crate::systems) async fn write_large(self: Arc<Self>, directory: Arc<Directory>) {
        let Some(mut request) = self
            .scratch_write(0)
            .filter(|request| WRITES.contains(&request.f))
        else {
            return;
        };
        let (steering, mut link) = (&directory.steering, self.fresh_link(None));
        let (kb, written) = (directory.large_kb.get(), &directory.large_written);
        let values = Vec::from_iter((0..16).map(|seed| value(kb, seed)));
        let (mut failures, mut slow) = (0, 0);
        for value in values.iter().cycle().take((MOST_KB / kb) as usize) {
            while !steering.has(Load::Large) {
                tokio::time::sleep(PAUSE).await;
            }
            let node = self
                .proxy(0)
                .or(directory.reported_leader(0))
                .unwrap_or(failures % self.data);
            let begun = Instant::now();
            request.value = value.clone();
            if let Answer::Ok(_) = link
                .ask(node, &request, Clock::Shared.stretch(TIMEOUT))
                .await
            {
                written.set(written.get() + 1);
                slow = if begun.elapsed() > Clock::Shared.stretch(SLOW.1) {
                    slow + 1
                } else {
                    0
                };
            } else {
                (failures, link) = (failures + 1, self.fresh_link(None));
                tokio::time::sleep(PAUSE).await;
            }
            if slow >= SLOW.0 {
                break;
            }
        }
    }
}
