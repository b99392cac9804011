//! Loses or delays each exchange of each operation, and compares the outcome with the effect.

use std::time::Duration;

use super::cases::{Case, Subject, fits};
use super::relay::{Relay, Trap};
use super::{Probe, READY_LIMIT, TIMEOUT};
use crate::systems::clients::{Answer, Link};
use crate::systems::host::until;

/// The timeout of an operation whose request is delayed, and the delay.
const LATE: (Duration, Duration) = (Duration::from_millis(150), Duration::from_millis(300));
/// Some drivers prepare a statement only when it is used often.
const WARM_UP: usize = 8;

impl Probe<'_> {
    pub(super) async fn exchanges(&self, subjects: &[Subject]) {
        let Some(relay) = self.relays.get(self.leader) else {
            return self.untried(
                "exchanges",
                "no response can be lost on a direct connection, so retries are not found",
            );
        };
        for subject in subjects {
            match self.each_exchange(*subject, relay).await {
                Ok(0) => {
                    return self.untried(
                        "exchanges",
                        "the client does not use the address that it was given",
                    );
                }
                done => self.conclude(
                    done.map(|cases| {
                        format!(
                            "{}: the right outcome after {cases} lost or late messages",
                            subject.f
                        )
                    })
                    .map_err(|why| format!("{}: {why}", subject.f)),
                ),
            }
        }
    }

    /// Returns how many traps sprang.
    async fn each_exchange(&self, subject: Subject, relay: &Relay) -> Result<usize, String> {
        let mut exchanges = usize::MAX;
        // Heartbeats count, too.
        for _ in 0..3 {
            let (mut link, case) = self.warm(subject).await?;
            relay.reset(None);
            self.done(&mut link, &case.request).await?;
            exchanges = exchanges.min(relay.reset(None).exchanges);
        }
        let mut sprung = 0;
        for at in 1..=exchanges {
            for (trap, what) in [
                (Trap::DropRequest(at), "lost its request"),
                (Trap::DropResponse(at), "lost its response"),
                (Trap::Delay(at, LATE.1), "came after the timeout"),
            ] {
                let context = |why| format!("exchange {at} of {exchanges} {what}: {why}");
                let attempt = async || self.trapped(subject, relay, trap).await.map_err(context);
                let answer = attempt().await?;
                sprung += usize::from(answer.is_some());
                // Its effect cannot show that a write was sent twice. Once, the trap may have hit a heartbeat.
                let is_ok = |answer| matches!(answer, Some(Answer::Ok(_)));
                if subject.f == "write"
                    && trap == Trap::DropResponse(exchanges)
                    && is_ok(answer)
                    && is_ok(attempt().await?)
                {
                    return Err(context(
                        "the client says ok: it retries; turn that off".to_owned(),
                    ));
                }
            }
        }
        Ok(sprung)
    }

    /// The outcome, if the trap sprang.
    async fn trapped(
        &self,
        subject: Subject,
        relay: &Relay,
        trap: Trap,
    ) -> Result<Option<Answer>, String> {
        let (mut link, case) = self.warm(subject).await?;
        let is_late = matches!(trap, Trap::Delay(..));
        relay.reset(Some(trap));
        let answer = link
            .ask(
                self.leader,
                &case.request,
                if is_late { LATE.0 } else { TIMEOUT / 5 },
            )
            .await;
        let has_sprung = relay.reset(None).trap.is_none();
        if is_late && !matches!(answer, Answer::Ok(_)) {
            tokio::time::sleep(LATE.1).await;
        }
        fits(&answer, self.effects(&case).await?)?;
        Ok(has_sprung.then_some(answer))
    }

    /// A client that has done the operation before, and a new case.
    pub(super) async fn warm(&self, subject: Subject) -> Result<(Link, Case), String> {
        until(READY_LIMIT, || async {
            let mut link = self.client();
            for _ in 0..if subject.f == "write" { WARM_UP } else { 1 } {
                let case = self.case(subject, &mut link).await?;
                self.done(&mut link, &case.request).await?;
            }
            let case = self.case(subject, &mut link).await?;
            Ok((link, case))
        })
        .await
    }
}
