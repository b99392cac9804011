//! The world of a run on hosts: real clients on tokio, in real time.

use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use checkers::history::Nanos;
use futures_util::future::{Fuse, FutureExt};
use tokio::sync::mpsc;
use workloads::generator::Invocation;

use crate::run::interpreter::{Event, InterpretError, Roles, World};
use crate::run::worker;
use crate::systems::client::Connect;
use crate::wait::nanos;

/// While the loop never has to wait, the question for the roles gets its turn this often.
const ROLES_TURN: Nanos = 1_000_000;

type Question = Pin<Box<dyn Future<Output = Roles>>>;

/// One task for each client, and a way to ask the nodes for their roles.
pub struct RealTime {
    pub(super) begun: Instant,
    workers: Vec<mpsc::UnboundedSender<worker::Order>>,
    replies: mpsc::UnboundedReceiver<Event>,
    ask: Box<dyn Fn() -> Question>,
    /// Once it is answered, it stays pending.
    question: Fuse<Question>,
    roles_turn: Nanos,
}

impl RealTime {
    /// Starts the clock and a task for each of `clients` clients.
    ///
    /// # Panics
    ///
    /// Outside of a tokio runtime.
    #[must_use]
    pub fn new<F: Future<Output = Roles> + 'static>(
        connect: impl Connect + 'static,
        clients: u32,
        ask_roles: impl Fn() -> F + 'static,
    ) -> Self {
        let connect = Arc::new(connect);
        let (done, replies) = mpsc::unbounded_channel();
        let worker = |slot| {
            let (sender, orders) = mpsc::unbounded_channel();
            tokio::spawn(worker::run(
                Arc::clone(&connect),
                slot,
                orders,
                done.clone(),
            ));
            sender
        };
        Self {
            begun: Instant::now(),
            workers: (0..clients).map(worker).collect(),
            replies,
            ask: Box::new(move || Box::pin(ask_roles())),
            question: Fuse::terminated(),
            roles_turn: 0,
        }
    }
}

impl World for RealTime {
    fn now(&self) -> Nanos {
        nanos(self.begun.elapsed())
    }

    fn start(
        &mut self,
        slot: usize,
        process: u32,
        operation: &Invocation,
        timeout: Duration,
    ) -> Result<(), InterpretError> {
        let order = worker::Order {
            process,
            invocation: operation.clone(),
            timeout,
        };
        let sent = self.workers[slot].send(order);
        sent.map_err(|_| InterpretError::Worker(process))
    }

    fn ask_roles(&mut self) -> Option<Roles> {
        self.question = (self.ask)().fuse();
        None
    }

    async fn wait(&mut self, until: Nanos, events: &mut Vec<Event>) {
        while let Ok(reply) = self.replies.try_recv() {
            events.push(reply);
        }
        let now = self.now();
        if now >= self.roles_turn {
            self.roles_turn = now + ROLES_TURN;
            events.extend((&mut self.question).now_or_never().map(Event::Roles));
        }
        if !events.is_empty() || until <= now {
            return;
        }
        tokio::select! {
            biased;
            Some(reply) = self.replies.recv() => events.push(reply),
            roles = &mut self.question => events.push(Event::Roles(roles)),
            () = tokio::time::sleep(Duration::from_nanos(until - now)) => {}
        }
    }
}
