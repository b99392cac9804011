//! Clock faults: the functions by which the processes of a node read their clocks are replaced. The clock of its
//! host is not changed.

use std::time::Duration;

use super::Operator;
use crate::hosts::{ClockOrder, Clocks, Job, Node, Processes, Shown, agent, wrong};

impl Clocks for Operator {
    fn set<'a>(&'a self, node: &'a Node, order: ClockOrder, lasts: Duration) -> Job<'a, ()> {
        Box::pin(async move {
            self.directory.set_clock(&node.name, order);
            if order == ClockOrder::default() {
                return agent::end(node, agent::CLOCK).await.map(drop);
            }
            let find = self.first_control(node).daemon(node).find();
            let job = agent::Job::Clock { find, order };
            agent::start(node, agent::CLOCK, job, lasts).await
        })
    }

    fn show<'a>(&'a self, node: &'a Node) -> Option<Job<'a, Shown>> {
        let time = self.time(node)?;
        Some(Box::pin(async move {
            let said = time.await?;
            let ms: i128 = said.parse().map_err(|_| {
                let cause = format!("the step time prints {said:?}, and not milliseconds");
                wrong("read the clock", &node.name, cause)
            })?;
            // Both run at the same rate.
            Ok(Shown {
                wall_ns: ms * 1_000_000,
                monotonic_ns: ms * 1_000_000,
            })
        }))
    }
}
