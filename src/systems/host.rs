//! What the operators of all systems share: how they wait for a node.

use std::time::{Duration, Instant};

use crate::wait::{Clock, Wait};

const POLL: Duration = Duration::from_millis(50);
/// How long a node may take to report its role while the load runs: the nemesis waits so long.
pub(super) const OBSERVE_LIMIT: Duration = Duration::from_millis(100);

/// Asks again until the answer is `Ok`, at most for `limit`; the error is the last one.
pub(super) async fn until<T, F>(limit: Duration, ask: impl FnMut() -> F) -> Result<T, String>
where
    F: Future<Output = Result<T, String>>,
{
    retry(limit, ask)
        .await
        .map_err(|why| not_within(limit, &why))
}

pub(super) fn not_within(limit: Duration, why: &str) -> String {
    format!("not within {:.0} s: {why}", limit.as_secs_f64())
}

/// As [`until`], with the last error as it is.
pub(super) async fn retry<T, E, F>(limit: Duration, mut ask: impl FnMut() -> F) -> Result<T, E>
where
    F: Future<Output = Result<T, E>>,
{
    let (begun, mut wait) = (
        Instant::now(),
        Wait::new(limit, Clock::Shared, Duration::ZERO),
    );
    loop {
        let asked = Instant::now();
        match ask().await {
            Ok(answer) => return Ok(answer),
            Err(why) if wait.expiry(begun.elapsed()).is_some() => return Err(why),
            // An expensive question must leave the processor to the system under test.
            Err(_) => {
                tokio::time::sleep(
                    (asked.elapsed() * 2)
                        .max(begun.elapsed() / 10)
                        .clamp(POLL, POLL * 10),
                )
                .await
            }
        }
    }
}
