//! A failover that the user causes, by a command on the control node or by hand.

use std::io::Write;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout_at};

use super::{Injection, Nature, Row, row};
use crate::hosts::local;
use crate::nemesis::backend::{Failure, Proof};
use crate::nemesis::on_hosts::{Site, offered};
use crate::secrets::{reveal, scrub};
use crate::settings::Span;

/// How long a new primary may take to show after a command that has failed.
const AFTER_FAILURE: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(200);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Failover {
    pub run: Option<String>,
    timeout: Option<Span>,
}

impl Failover {
    pub(crate) fn timeout(&self) -> Duration {
        self.timeout
            .map_or(Duration::from_secs(120), |span| span.0)
            .min(Duration::from_secs(86_400))
    }

    async fn run_command(
        &self,
        text: &str,
        primary: &str,
        deadline: Instant,
    ) -> Result<(), String> {
        let mut shell = local::shell(&reveal(text));
        shell.env("SCHISM_PRIMARY", primary);
        let output = timeout_at(deadline, local::output(&mut shell)).await;
        let output = output.map_err(|_| {
            format!(
                "its command did not end within {:?}, and was killed; check the cluster",
                self.timeout()
            )
        })?;
        let output = output.map_err(|error| format!("its command cannot start: {error}"))?;
        let said = scrub(&String::from_utf8_lossy(
            &[output.stdout, output.stderr].concat(),
        ));
        let last = said.trim().lines().last().unwrap_or("no output");
        output
            .status
            .success()
            .then_some(())
            .ok_or_else(|| format!("its command ended with {}: {last}", output.status))
    }
}

impl Injection for Failover {
    const ROW: &'static Row = &Row {
        targets: &["leader"],
        ..row(
            "failover",
            "",
            &["run", "timeout"],
            "Your command fails an attached cluster over, or you do.",
        )
    };
    const NATURE: Nature = Nature {
        is_slow: true,
        ..Nature::PLAIN
    };

    async fn inject(&self, site: &Site<'_>) -> Proof {
        let (system, nodes) = (
            offered(site.cluster.db.attached(), "failover")?,
            &site.cluster.nodes,
        );
        let (mut primary, mut remarks) = (site.node().name.to_string(), String::new());
        // Beside a partition the failover has begun already.
        let is_alone = site.spot.calm().is_some();
        if is_alone {
            let warmed_up = system.warm_up(nodes, site.spot.node).await?;
            remarks = warmed_up.announce();
            primary = warmed_up.behind_proxy.unwrap_or(primary);
        }
        let mut deadline = Instant::now() + self.timeout();
        (0..nodes.len()).for_each(|node| site.witness.excuse(node));
        site.spot.applied();
        let mut failure = None;
        match &self.run {
            // It may have failed over all the same, as when ssh loses the host that it turns off.
            Some(text) => failure = self.run_command(text, &primary, deadline).await.err(),
            None if is_alone => {
                drop(writeln!(
                    std::io::stderr(),
                    "\nCause the failover now. schism waits for {:?}.",
                    self.timeout()
                ));
            }
            None => {}
        }
        if let Some(why) = &failure {
            deadline = deadline.min(Instant::now() + AFTER_FAILURE);
            remarks += &format!("; {why}");
        }
        loop {
            if let Some(proof) = system.has_failed_over(nodes).await? {
                return Ok(proof + &remarks);
            }
            if Instant::now() >= deadline || !site.spot.board.sleep(POLL).await {
                return Err(Failure::Missed(match failure {
                    Some(why) => format!("no failover or restart was observed, and {why}"),
                    None => format!(
                        "no failover or restart was observed within {:?}; check the command, and that the URL \
                         leads to the new primary",
                        self.timeout()
                    ),
                }));
            }
        }
    }
}
