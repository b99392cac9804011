//! How far the clocks of nodes are from that of this machine, while the load runs.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use checkers::history::{Nanos, Value};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::interpreter::nanos;
use crate::hosts::remote::ask_all;
use crate::hosts::{Clocks, Cluster, Node};
use crate::nemesis::effects::clock::clock_ns;

const EVERY: Duration = Duration::from_secs(1);
/// A node that takes longer is left out for once: it may be stopped.
const LIMIT: Duration = Duration::from_secs(2);

/// When, by which node, and how many milliseconds it was ahead.
type Seen = Arc<Mutex<Vec<(Instant, Arc<str>, i64)>>>;

/// Looks at the clocks once a second, until it is dropped.
pub(super) struct Offsets {
    seen: Seen,
    watch: JoinHandle<()>,
}

impl Offsets {
    /// Of the processes where `faulty` is true, since faults move their clocks, and of the hosts where it is not.
    pub(super) fn watch(cluster: Arc<Cluster>, faulty: bool) -> Self {
        let seen = Seen::default();
        let watch = tokio::spawn(look(cluster, faulty, Arc::clone(&seen)));
        Self { seen, watch }
    }

    /// For each node the times on the run's clock, which shows `now`, with the offsets.
    pub(super) fn until(self, now: Nanos) -> Value {
        let mut nodes: BTreeMap<Arc<str>, Vec<Value>> = BTreeMap::new();
        let seen = std::mem::take(&mut *self.seen.lock().unwrap_or_else(PoisonError::into_inner));
        for (at, node, ahead_ms) in seen {
            let at_ms = now.saturating_sub(nanos(at.elapsed())) / 1_000_000;
            let look = [at_ms.cast_signed(), ahead_ms].map(Value::Int);
            nodes
                .entry(node)
                .or_default()
                .push(Value::List(look.into()));
        }
        let nodes = nodes
            .iter()
            .map(|(node, looks)| (&**node, Value::List(looks.clone())));
        Value::map(nodes)
    }
}

impl Drop for Offsets {
    fn drop(&mut self) {
        self.watch.abort();
    }
}

async fn look(cluster: Arc<Cluster>, faulty: bool, seen: Seen) {
    let clocks = cluster.db.clocks().filter(|_| faulty);
    loop {
        let ahead = async |node: &Node| {
            let ahead = timeout(LIMIT, ahead_ms(clocks, node)).await.ok().flatten();
            Ok::<_, std::convert::Infallible>(ahead.map(|ahead| (Instant::now(), ahead)))
        };
        let looks = ask_all(&cluster.nodes, ahead).await;
        let looks = cluster.nodes.iter().zip(looks.into_iter().flatten());
        let looks = looks.filter_map(|(node, look)| Some((look?, Arc::clone(&node.name))));
        let looks = looks.map(|((at, ahead), name)| (at, name, ahead));
        (seen.lock().unwrap_or_else(PoisonError::into_inner)).extend(looks);
        tokio::time::sleep(EVERY).await;
    }
}

async fn ahead_ms(clocks: Option<&dyn Clocks>, node: &Node) -> Option<i64> {
    let asked = Instant::now();
    let (shows, since) = match clocks {
        // What asks a process prints its time at its end.
        Some(clocks) => (clocks.show(node)?.await.ok()?.wall_ns, Duration::ZERO),
        None => (clock_ns(node).await.ok()?, asked.elapsed() / 2),
    };
    let then = SystemTime::now().duration_since(UNIX_EPOCH).ok()? - since;
    let ahead_ns = shows - i128::try_from(then.as_nanos()).ok()?;
    i64::try_from(ahead_ns / 1_000_000).ok()
}
