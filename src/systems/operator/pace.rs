//! The timeout of the step `leads`. A paused node must not hold up the others, and a slow machine
//! must not look like a paused node.

use std::time::{Duration, Instant};

use super::STEP_LIMIT;

const SHORTEST: Duration = Duration::from_secs(2);

/// How fast the nodes have responded so far.
#[derive(Default)]
pub(super) struct Pace {
    timeout: Duration,
    last_response: Option<Instant>,
}

impl Pace {
    pub(super) fn timeout(&self) -> Duration {
        match self.last_response {
            Some(_) => self.timeout.clamp(SHORTEST, STEP_LIMIT),
            None => STEP_LIMIT,
        }
    }

    pub(super) fn responded(&mut self, begun: Instant, after: Duration) {
        self.timeout = self.timeout.max(after * 4);
        self.last_response = Some(begun + after);
    }

    /// If no other node responded either, the machine has become slower.
    pub(super) fn timed_out(&mut self, begun: Instant, after: Duration) {
        if self.last_response < Some(begun) {
            self.timeout = self.timeout.max(after * 3);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_timeout_grows_only_if_no_node_responds() {
        let (mut pace, begun) = (Pace::default(), Instant::now());
        assert_eq!(pace.timeout(), STEP_LIMIT);
        pace.responded(begun, Duration::from_millis(10));
        pace.timed_out(begun, SHORTEST);
        assert_eq!(pace.timeout(), SHORTEST);
        pace.timed_out(begun + SHORTEST, SHORTEST);
        assert_eq!(pace.timeout(), Duration::from_secs(6));
    }
}
