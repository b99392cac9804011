//! What a host runs, and how far its clock is from that of the control machine.

use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::hosts::Node;
use crate::hosts::remote::{Command, Remote, RemoteError, ask_all};

/// A host of a run, as reports describe it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "kebab-case")]
pub struct HostFacts {
    /// Its distribution and kernel.
    pub system: String,
    /// Its clock less that of the control machine, in milliseconds.
    pub clock_offset_ms: Option<f64>,
}

/// Asks all hosts. One that does not answer is left out.
pub(crate) async fn of_all(nodes: &[Node]) -> BTreeMap<String, HostFacts> {
    let answers = ask_all(nodes, async |node| of_host(&*node.remote).await).await;
    let known = nodes
        .iter()
        .zip(answers)
        .filter_map(|(node, facts)| match facts {
            Ok(facts) => Some((node.name.to_string(), facts)),
            Err(error) => {
                tracing::warn!("reports will not describe {}: failed to {error}", node.name);
                None
            }
        });
    known.collect()
}

async fn of_host(remote: &dyn Remote) -> Result<HostFacts, RemoteError> {
    let script = "[ ! -r /etc/os-release ] || . /etc/os-release; echo \"${PRETTY_NAME:+$PRETTY_NAME, }$(uname -sr)\"";
    let system = remote.run(&Command::shell(script)).await?.stdout;
    let (offset, _) = clock_offset_ms(remote).await?;
    Ok(HostFacts {
        system: system.trim().to_owned(),
        // Finer than the network allows would be pretence.
        clock_offset_ms: offset.is_finite().then(|| (offset * 10.0).round() / 10.0),
    })
}

/// The host's clock less ours, and how long the host took to answer. It is not a number if the
/// answer was none.
pub(crate) async fn clock_offset_ms(remote: &dyn Remote) -> Result<(f64, Duration), RemoteError> {
    let before = SystemTime::now();
    let start = Instant::now();
    let answer = remote.run(&Command::args(["date", "+%s.%N"])).await?.stdout;
    let round_trip = start.elapsed();
    Ok((offset_ms(&answer, before, round_trip), round_trip))
}

/// Takes the answer to be from the middle of the round trip.
fn offset_ms(answer: &str, before: SystemTime, round_trip: Duration) -> f64 {
    let middle = before + round_trip / 2;
    let ours = middle
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .as_secs_f64();
    answer
        .trim()
        .parse::<f64>()
        .map_or(f64::NAN, |theirs| (theirs - ours) * 1000.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_is_compared_with_the_middle_of_the_round_trip() {
        let before = UNIX_EPOCH + Duration::from_secs(100);
        let offset = offset_ms("101.5\n", before, Duration::from_secs(2));
        assert!((offset - 500.0).abs() < 0.001, "{offset}");
    }
}
