//! The event loop: it starts operations, orders faults and writes the history.
//!
//! There is one loop for real clients in real time and for the simulated cluster in virtual
//! time. What differs between the two is behind [`World`]. The loop handles everything that has
//! ended before it starts anything new, because waiting would record concurrency that did not
//! exist. An operation is recorded before its client gets it. A process whose operation ended in
//! `Info` is over: its slot continues with a new process number.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use checkers::calls::functions::Access;
use checkers::history::{F, Kind, Nanos, Op, Process, Value};
use rand::rngs::ChaCha8Rng;
use workloads::generator::{Context, Generator, Invocation, Next};

use crate::nemesis::NemesisError;
use crate::nemesis::scheduler::Scheduler;
pub use crate::run::recorder::{Recorder, Seeds};
use crate::systems::client::{Outcome, Reply};
use crate::systems::steering::Number;
use crate::wait::nanos;

/// The name that a question for the roles has in the history.
const STATUS: &str = "status";
/// The longest wait when no generator names a time.
const IDLE: Nanos = 100_000_000;

/// What the nodes say about their roles, or why they could not be asked.
pub type Roles = Result<Value, String>;

/// Where operations and faults happen: real clients and hosts, or the simulated cluster.
pub trait World {
    /// Nanoseconds since the run began.
    fn now(&self) -> Nanos;

    /// Starts an operation of the client in `slot`. Its end is an [`Event::Reply`]. A new process
    /// number means a new client.
    ///
    /// # Errors
    ///
    /// [`InterpretError::Worker`] if the client's task has ended.
    fn start(
        &mut self,
        slot: usize,
        process: u32,
        operation: &Invocation,
        timeout: Duration,
    ) -> Result<(), InterpretError>;

    /// Asks the nodes for their roles, never twice at a time. Returns the answer if it is known at
    /// once. Otherwise it is an [`Event::Roles`].
    fn ask_roles(&mut self) -> Option<Roles>;

    /// Adds everything that has ended to `events`. If that is nothing, waits for the next event,
    /// at most until `until`.
    fn wait(&mut self, until: Nanos, events: &mut Vec<Event>) -> impl Future<Output = ()>;
}

/// Something that was started has ended.
#[derive(Debug)]
pub enum Event {
    /// A client's operation.
    Reply {
        /// The client's slot.
        slot: usize,
        /// How the operation ended.
        reply: Reply,
    },
    /// A question for the roles.
    Roles(Roles),
    /// The run proves nothing, and must end.
    Trouble(String),
}

/// What one call of [`Interpreter::run`] does.
pub struct Script<'a> {
    /// The clients' operations.
    pub load: &'a mut dyn Generator,
    /// How long an operation may take.
    pub timeout: Duration,
    /// How often the nodes are asked for their roles.
    pub observe: Option<Duration>,
    /// When set, nothing new is started; open operations are waited for.
    pub stop: &'a AtomicBool,
    /// Called every 100 ms with what was recorded since the last call.
    pub progress: &'a mut dyn FnMut(&Progress, &[Op]),
}

/// How long an interrupted run waits for its pending reads.
const LAST_READS: Nanos = 500_000_000;

/// Counts for a progress line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Since the run began.
    pub now: Nanos,
    /// Operations that succeeded.
    pub ok: u64,
    /// Operations that certainly did not happen.
    pub fail: u64,
    /// Operations of unknown outcome.
    pub info: u64,
    /// The last order of the nemesis.
    pub fault: Option<String>,
    /// The longest time by which the loop was late: for so long it recorded nothing.
    pub late: Nanos,
}

/// Why the loop ended early.
#[derive(Debug, thiserror::Error)]
pub enum InterpretError {
    /// A fault could not be injected, proven or healed: the run proves nothing.
    #[error(transparent)]
    Nemesis(#[from] NemesisError),
    /// The disk no longer takes the history.
    #[error("the history can no longer be written")]
    Recording,
    /// A client's task has ended: a bug of schism.
    #[error("the task of process {0} has ended")]
    Worker(u32),
    /// The clients are broken, or the guard of a system says stop.
    #[error("{0}")]
    Trouble(String),
}

/// The clients' processes and their open operations. They outlive one [`Script`].
pub struct Interpreter {
    slots: Vec<Slot>,
    free: Vec<Process>,
    open: usize,
    next_process: u32,
    load_rng: ChaCha8Rng,
    stopped_at: Option<Nanos>,
    /// By how many percent an operation may take longer than its script says.
    pub(crate) overtime: Arc<Number>,
}

struct Slot {
    process: u32,
    open: Option<Invocation>,
    /// When that was invoked.
    invoked: Nanos,
}

/// What a generator's answer means for the loop.
enum Asked {
    Started,
    Wait(Option<Nanos>),
    Done,
}

impl Interpreter {
    /// For so many clients at once.
    #[must_use]
    pub fn new(clients: u32, seeds: &Seeds) -> Self {
        let slot = |process| Slot {
            process,
            open: None,
            invoked: 0,
        };
        Self {
            slots: (0..clients).map(slot).collect(),
            free: (0..clients).map(Process::Client).collect(),
            open: 0,
            next_process: clients,
            load_rng: seeds.source("load"),
            stopped_at: None,
            overtime: Arc::default(),
        }
    }

    /// Whether an interrupted run stops waiting. A pending write is awaited, since it could follow the removal of the run's data.
    fn gives_up(&mut self, now: Nanos) -> bool {
        let mut open = self.slots.iter().filter_map(|slot| slot.open.as_ref());
        now - *self.stopped_at.get_or_insert(now) >= LAST_READS
            && open.all(|op| Access::of(op.f.as_str(), &op.value) != Access::Writes)
    }

    /// Reserves a process number that no client has or will have.
    pub(crate) fn reserve_process(&mut self) -> u32 {
        self.next_process += 1;
        self.next_process - 1
    }

    /// Replaces every client, since a connection that the server has closed fails at its next use.
    pub(crate) fn reconnect(&mut self) {
        for slot in 0..self.slots.len() {
            self.slots[slot].process = self.reserve_process();
        }
        self.free = self
            .slots
            .iter()
            .map(|slot| Process::Client(slot.process))
            .collect();
    }

    /// Runs until the load is done and nothing is open.
    ///
    /// # Errors
    ///
    /// [`InterpretError`]; what was recorded until then stays recorded.
    pub async fn run<'a, W: World>(
        &'a mut self,
        world: &'a mut W,
        recorder: &'a mut Recorder,
        script: Script<'a>,
    ) -> Result<Progress, InterpretError> {
        self.run_with(world, recorder, script, None).await
    }

    /// The same, with faults that run side by side.
    pub(crate) async fn run_with<'a, W: World>(
        &'a mut self,
        world: &'a mut W,
        recorder: &'a mut Recorder,
        script: Script<'a>,
        faults: Option<&'a mut Scheduler>,
    ) -> Result<Progress, InterpretError> {
        let mut turn = Turn {
            clients: self,
            world,
            recorder,
            script,
            faults,
            is_asking: false,
            observe_at: 0,
            progress: Progress::default(),
        };
        let outcome = turn.run().await;
        turn.recorder.flush();
        outcome.map(|()| turn.progress)
    }
}

/// One call of [`Interpreter::run`].
struct Turn<'a, W> {
    clients: &'a mut Interpreter,
    world: &'a mut W,
    recorder: &'a mut Recorder,
    script: Script<'a>,
    faults: Option<&'a mut Scheduler>,
    /// Whether a question for the roles is open.
    is_asking: bool,
    /// When the nodes are asked for their roles again.
    observe_at: Nanos,
    progress: Progress,
}

impl<W: World> Turn<'_, W> {
    async fn run(&mut self) -> Result<(), InterpretError> {
        let mut load_done = false;
        let mut events = Vec::new();
        loop {
            let now = self.world.now();
            let watch = self.recorder.watch.as_ref();
            let has_failed = watch.is_some_and(|watch| watch.stops && watch.first.is_some());
            if self.script.stop.load(Ordering::Relaxed) || has_failed {
                (load_done, self.faults) = (true, None);
            }
            if self.script.stop.load(Ordering::Relaxed) && self.clients.gives_up(now) {
                return Ok(());
            }
            if now - self.progress.now > IDLE {
                self.progress.now = now;
                (self.script.progress)(&self.progress, self.recorder.recent());
                self.recorder.forget();
            }
            let (mut started, mut wake) = (false, now + IDLE);
            let mut is_done = |asked| {
                match asked {
                    Asked::Started => started = true,
                    Asked::Wait(until) => wake = until.map_or(wake, |until| wake.min(until)),
                    Asked::Done => return true,
                }
                false
            };
            is_done(self.step_faults(now)?);
            let faults_done = self
                .faults
                .as_ref()
                .is_none_or(|faults| faults.done_at.get().is_some());
            if !load_done && !self.is_asking {
                is_done(self.observe(now)?);
            }
            if !load_done {
                load_done = is_done(self.ask_load()?);
            }
            if load_done && faults_done && self.clients.open == 0 && !self.is_asking {
                return Ok(());
            }
            if !started {
                self.recorder.flush();
            }
            // After a start only what has already ended is taken.
            let until = if started { now } else { wake };
            wait(self.world, until, &mut events, self.faults.as_deref()).await;
            let late = self.world.now().saturating_sub(until);
            self.progress.late = self.progress.late.max(late);
            for event in events.drain(..) {
                match event {
                    Event::Reply { slot, reply } => self.complete(slot, reply),
                    Event::Roles(roles) => self.take_roles(roles)?,
                    Event::Trouble(why) => return Err(InterpretError::Trouble(why)),
                }
            }
            if !self.recorder.is_recording() {
                return Err(InterpretError::Recording);
            }
        }
    }

    fn step_faults(&mut self, now: Nanos) -> Result<Asked, NemesisError> {
        let Some(faults) = &mut self.faults else {
            return Ok(Asked::Done);
        };
        let stepped = faults.step(Duration::from_nanos(now));
        for (entry, error) in stepped.entries {
            self.progress.fault = Some(entry.f.to_string());
            self.recorder
                .record(now, Process::Nemesis, Kind::Info, entry, error);
        }
        stepped.error.map_or(Ok(()), Err)?;
        Ok(if stepped.has_ordered {
            Asked::Started
        } else {
            Asked::Wait(Some(nanos(faults.alarm())))
        })
    }

    /// Asks the nodes for their roles if that is due.
    fn observe(&mut self, now: Nanos) -> Result<Asked, InterpretError> {
        let Some(every) = self.script.observe else {
            return Ok(Asked::Wait(None));
        };
        if now >= self.observe_at {
            self.observe_at = now + nanos(every);
            self.record_roles(Value::Nil, None);
            self.is_asking = true;
            if let Some(roles) = self.world.ask_roles() {
                self.take_roles(roles)?;
            }
        }
        Ok(Asked::Wait((!self.is_asking).then_some(self.observe_at)))
    }

    fn take_roles(&mut self, roles: Roles) -> Result<(), NemesisError> {
        self.is_asking = false;
        match roles {
            Ok(roles) => self.record_roles(roles, None),
            Err(cause) => {
                let fault = STATUS.to_owned();
                let error = NemesisError::Host { fault, cause };
                self.record_roles(Value::Nil, Some(error.to_string()));
                return Err(error);
            }
        }
        Ok(())
    }

    fn record_roles(&mut self, roles: Value, error: Option<String>) {
        let (now, entry) = (
            self.world.now(),
            Invocation::new(F::new(STATUS), None, roles),
        );
        (self.recorder).record(now, Process::Nemesis, Kind::Info, entry, error);
    }

    fn ask_load(&mut self) -> Result<Asked, InterpretError> {
        let clients = &mut *self.clients;
        if clients.free.is_empty() {
            return Ok(Asked::Wait(None));
        }
        let mut ctx = Context {
            now: self.world.now(),
            free: &clients.free,
            total: clients.slots.len(),
            rng: &mut clients.load_rng,
        };
        let (process, operation) = match self.script.load.next(&mut ctx) {
            Next::Done => return Ok(Asked::Done),
            Next::Wait { until } => return Ok(Asked::Wait(until)),
            Next::Invoke(process, operation) => (process, operation),
        };
        let free = clients.free.iter().position(|free| *free == process);
        clients
            .free
            .swap_remove(free.expect("a generator names only free processes"));
        let slot = (clients.slots.iter()).position(|slot| Process::Client(slot.process) == process);
        let slot = slot.expect("a free process has a slot");
        self.record_call(process, Kind::Invoke, operation.clone(), None);
        let overtime = self.clients.overtime.get();
        let client = &mut self.clients.slots[slot];
        let timeout = self.script.timeout + self.script.timeout / 100 * overtime;
        (self.world).start(slot, client.process, &operation, timeout)?;
        (client.open, client.invoked) = (Some(operation), self.world.now());
        self.clients.open += 1;
        Ok(Asked::Started)
    }

    fn complete(&mut self, slot: usize, reply: Reply) {
        let clients = &mut *self.clients;
        let client = &mut clients.slots[slot];
        let process = Process::Client(client.process);
        let mut operation = client.open.take().expect("only what is open ends");
        operation.node = reply.node;
        clients.open -= 1;
        if let (Outcome::Ok(_), Some(faults)) = (&reply.outcome, &self.faults)
            && faults.counts_writes()
            && Access::of(operation.f.as_str(), &operation.value) == Access::Writes
        {
            faults.acknowledged(&operation, Duration::from_nanos(client.invoked));
        }
        // An operation without a result is recorded with its argument.
        let (kind, error, count) = match reply.outcome {
            Outcome::Ok(value) => {
                operation.value = value;
                (Kind::Ok, None, &mut self.progress.ok)
            }
            Outcome::Fail(reason) => (Kind::Fail, Some(reason), &mut self.progress.fail),
            Outcome::Info(reason) => {
                client.process = clients.next_process;
                clients.next_process += 1;
                (Kind::Info, Some(reason), &mut self.progress.info)
            }
        };
        *count += 1;
        clients.free.push(Process::Client(client.process));
        self.record_call(process, kind, operation, error);
    }

    fn record_call(
        &mut self,
        process: Process,
        kind: Kind,
        operation: Invocation,
        error: Option<String>,
    ) {
        let now = self.world.now();
        let op = (self.recorder).record(now, process, kind, operation, error);
        let ctx = Context {
            now,
            free: &self.clients.free,
            total: self.clients.slots.len(),
            rng: &mut self.clients.load_rng,
        };
        self.script.load.update(&ctx, op);
    }
}

/// As [`World::wait`], but also ends when a fault can go on.
pub(crate) async fn wait(
    world: &mut impl World,
    until: Nanos,
    events: &mut Vec<Event>,
    faults: Option<&Scheduler>,
) {
    let Some(faults) = faults else {
        return world.wait(until, events).await;
    };
    tokio::select! {
        biased;
        () = world.wait(until, events) => {}
        () = faults.woken() => {}
    }
}
