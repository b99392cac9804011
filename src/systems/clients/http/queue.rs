//! Queues over HTTP, with or without acknowledgements.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use checkers::history::Value;

use super::{Answer, ErrorKind, Http, OpError, Request, Session, Target, left};

/// How often a drain looks for messages that come again, and how late they may be.
const POLL: Duration = Duration::from_millis(100);
const MARGIN: Duration = Duration::from_secs(1);

impl Http {
    pub(super) fn check_queue(&self) -> Result<(), String> {
        let has_receipt = self.dequeue.iter().any(|one| one.receipt.is_some());
        Err(match (self.ack.is_some(), has_receipt, self.redelivers_after.is_some()) {
(true, true, true) | (false, false, false) => return Ok(()),
(true, false, _) => "client.http.ack needs dequeue.receipt; write there, for example, receipt = \"/id\"",
(true, true, false) => "client.http.ack needs the visibility timeout, or a hidden message would seem lost; write, for example, redelivers-after = \"5s\"",
(false, ..) => "dequeue.receipt and redelivers-after need client.http.ack; add that request",
}.into())
    }

    /// A client gets its next operation only once its last result is recorded, so that message can go now. If this
    /// fails, the message comes again.
    pub(super) async fn acknowledge(&self, client: &mut Session, timeout: Duration) -> Answer {
        match client.owed.take() {
            Some((target, request)) => self.send(client, &target, &request, timeout).await.0,
            None => Answer::Ok(Value::Nil),
        }
    }

    pub(super) async fn take(
        &self,
        client: &mut Session,
        target: &Target,
        request: &Request,
        timeout: Duration,
    ) -> Answer {
        client
            .has_dequeued
            .fetch_or(request.f == "dequeue", Ordering::Relaxed);
        let request = Request {
            f: "dequeue",
            ..request.clone()
        };
        let (answer, carried) = self.send(client, target, &request, timeout).await;
        if self.ack.is_some() && matches!(&answer, Answer::Ok(message) if *message != Value::Nil) {
            if carried.is_none() {
                return Answer::Nonsense(
                    "the message has no receipt; correct client.http.dequeue.receipt".into(),
                );
            }
            client.owed = Some((
                target.clone(),
                Request {
                    f: "ack",
                    carried,
                    ..request
                },
            ));
        }
        answer
    }

    /// Takes messages until the queue is empty, and those that other clients had have come again.
    pub(super) async fn drain(
        &self,
        client: &mut Session,
        target: &Target,
        request: &Request,
        deadline: Instant,
    ) -> Answer {
        let hidden = self
            .redelivers_after
            .filter(|_| client.has_dequeued.load(Ordering::Relaxed));
        let wait = hidden.map_or(Duration::ZERO, |time| time.saturating_add(MARGIN));
        let (mut begun, mut taken) = (Instant::now(), Vec::new());
        while Instant::now() < deadline {
            let has_waited = begun.elapsed() >= wait;
            let answer = match self.take(client, target, request, left(deadline)).await {
                Answer::Ok(Value::Nil) if has_waited => return Answer::Ok(Value::List(taken)),
                Answer::Ok(Value::Nil) => {
                    tokio::time::sleep(POLL).await;
                    continue;
                }
                Answer::Ok(message) => {
                    taken.push(message);
                    self.acknowledge(client, left(deadline)).await
                }
                // Its message, if it had one, is hidden from now on.
                Answer::Unknown(_) if hidden.is_some() && !taken.is_empty() => {
                    tokio::time::sleep(POLL).await;
                    begun = Instant::now();
                    continue;
                }
                other => other,
            };
            match (answer.error(), &answer) {
                (None, _) => {}
                (Some(why), _) if !taken.is_empty() => {
                    return Answer::Unknown(OpError::other(format!("the drain broke off: {why}")));
                }
                // Nothing was acknowledged.
                (_, Answer::Unknown(why)) if hidden.is_some() => {
                    return Answer::Fail(ErrorKind::NotCommitted.with(why));
                }
                _ => return answer,
            }
        }
        Answer::Unknown(ErrorKind::TimedOut.into())
    }
}
