//! One client process: a task, a client, one operation at a time.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use checkers::compose::panic_message;
use futures_util::FutureExt;
use tokio::sync::mpsc;
use workloads::generator::Invocation;

use crate::run::interpreter::Event;
use crate::systems::client::{Client, Connect, Outcome, Reply};

/// The client gets this long beyond the timeout to come back with its own answer, so that a
/// client that forgets its timeout cannot hold up the run.
const GRACE: Duration = Duration::from_millis(200);

/// What a worker is to do.
#[derive(Debug)]
pub(crate) struct Order {
    pub(crate) process: u32,
    pub(crate) invocation: Invocation,
    pub(crate) timeout: Duration,
}

/// Runs operations until the channel closes. A new process number means a new client.
pub(crate) async fn run<C: Connect + 'static>(
    connect: Arc<C>,
    slot: u32,
    mut orders: mpsc::UnboundedReceiver<Order>,
    done: mpsc::UnboundedSender<Event>,
) {
    let slot = slot as usize;
    let mut current: Option<(u32, C::Client)> = None;
    while let Some(Order {
        process,
        invocation,
        timeout,
    }) = orders.recv().await
    {
        let client = match &mut current {
            Some((number, client)) if *number == process => client,
            _ => &mut current.insert((process, connect.open(slot, process))).1,
        };
        // A panic in a client must close its operation, and not hang the run.
        let answer = AssertUnwindSafe(client.invoke(&invocation, timeout)).catch_unwind();
        let reply = match tokio::time::timeout(timeout + GRACE, answer).await {
            Ok(Ok(reply)) => reply,
            Ok(Err(panic)) => unknown(format!("our client panicked: {}", panic_message(&*panic))),
            Err(_) => unknown("our client did not come back in time".into()),
        };
        let event = match connect.trouble() {
            None => Event::Reply { slot, reply },
            Some(trouble) => Event::Trouble(trouble.to_owned()),
        };
        if done.send(event).is_err() {
            return;
        }
    }
}

fn unknown(reason: String) -> Reply {
    Reply {
        outcome: Outcome::Info(reason),
        node: None,
    }
}
