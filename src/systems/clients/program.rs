//! The user's client program: JSON Lines on its standard input and output. `docs/reference/client-protocol.md`
//! describes the protocol.
//!
//! A process serves as many clients as it says, and as many processes are started as that takes. An
//! answer that comes late is dropped by its number.

mod pipes;
mod protocol;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, AtomicIsize, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use serde::Serialize;
use tokio::io::AsyncWriteExt;
use tokio::process::{Child, Command};
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

use self::pipes::{Input, Output, ended, keep, last_words, lines_of, next_line};
pub(crate) use self::protocol::{Hello, PROTOCOL};
use self::protocol::{Invoke, Line, LineKind, line, parse, ready};
use super::Answer;
use super::request::Request;
use super::scratch::new_client;
use super::template::Target;
use crate::hosts::held;
use crate::secrets::scrub;
use crate::systems::client::NoAnswer;
use crate::systems::error::{ErrorKind, OpError};
use crate::wait::Clock;

/// How long a program gets until it is ready.
const READY_LIMIT: Duration = Duration::from_secs(30);
/// How long it gets after its input has ended, and after it was asked to end.
const END_LIMIT: Duration = Duration::from_secs(2);
/// How much later than its timeout an operation is given up.
const GRACE: Duration = Duration::from_millis(100);
/// After so many processes that ended without an answer between them the run ends.
const MOST_CRASHES: u32 = 5;

/// The processes of a client program.
#[derive(Default)]
pub(crate) struct Programs {
    program: Vec<String>,
    surroundings: Surroundings,
    hello: String,
    /// How many clients the run has.
    slots: usize,
    running: Mutex<Vec<Arc<Process>>>,
    /// Whether another process is being started.
    starting: AtomicBool,
    /// Something changed in `running`.
    changed: Notify,
    started: AtomicUsize,
    ids: AtomicU64,
    crashes: AtomicU32,
    is_over: AtomicBool,
    /// See [`Line::local`].
    local: OnceLock<Vec<String>>,
    speaks: OnceLock<Vec<String>>,
    trouble: Arc<OnceLock<String>>,
    /// The end of what each process wrote to standard error.
    logs: Mutex<Vec<Arc<Mutex<Vec<u8>>>>>,
}

/// A process of the program that is ready.
struct Process {
    id: Option<u32>,
    input: Input,
    waiting: Mutex<Waiting>,
    /// How many clients it serves at once, how many it has, and how many of these hang. A late
    /// answer can come before the client is given up, so that the last one can be below zero.
    clients: usize,
    taken: AtomicUsize,
    hanging: AtomicIsize,
    /// Whether another process has already taken its place.
    has_successor: AtomicBool,
    must_end: Notify,
}

#[derive(Default)]
struct Waiting {
    answers: BTreeMap<u64, oneshot::Sender<(Answer, Option<serde_json::Value>)>>,
    /// Why it answers no more.
    ended: Option<String>,
}

impl Programs {
    pub(crate) fn new(
        program: Vec<String>,
        surroundings: Surroundings,
        slots: usize,
        hello: &impl Serialize,
        trouble: Arc<OnceLock<String>>,
    ) -> Self {
        Self {
            program,
            surroundings,
            hello: line(hello),
            slots,
            ids: AtomicU64::new(1),
            trouble,
            ..Self::default()
        }
    }

    /// New processes that are told only of these nodes. A driver may keep what it knows of a cluster for a whole process.
    pub(crate) fn knowing(&self, nodes: &[&Target]) -> Self {
        let mut hello: serde_json::Value =
            serde_json::from_str(&self.hello).expect("it was written as JSON");
        hello["nodes"] = serde_json::json!(nodes);
        Self::new(
            self.program.clone(),
            self.surroundings.clone(),
            nodes.len(),
            &hello,
            Arc::default(),
        )
    }

    /// Starts as many processes as the clients need, and a spare one unless the first has room for many that hang; what the program speaks.
    ///
    /// # Errors
    ///
    /// Why it does not start, in words.
    pub(crate) async fn begin(self: &Arc<Self>) -> Result<Vec<String>, String> {
        let (speaks, clients) = self.start().await?;

        let has_room = clients >= self.slots * 3;
        let missing = if has_room {
            0
        } else {
            self.slots.div_ceil(clients.max(1))
        };
        let start = |_| {
            let programs = Arc::clone(self);
            tokio::spawn(async move { programs.start().await })
        };
        let others: Vec<_> = (0..missing).map(start).collect();
        for other in others {
            other.await.map_err(|error| error.to_string())??;
        }
        Ok(speaks)
    }

    /// The CPU time that its processes have used, on Linux.
    pub(crate) fn cpu_time(&self) -> Option<Duration> {
        let ticks = |process: &Arc<Process>| {
            crate::procfs::stat(process.id?.cast_signed()).map(|stat| stat.utime + stat.stime)
        };
        Some(Duration::from_millis(
            10 * held(&self.running).iter().map(ticks).sum::<Option<u64>>()?,
        ))
    }

    /// Whether `final` makes this read local, as the protocol asks unless the program denies it.
    pub(crate) fn reads_locally(&self, f: &str) -> bool {
        self.local
            .get()
            .is_none_or(|local| local.iter().any(|read| read == f))
    }

    pub(crate) fn reads_many(&self) -> bool {
        self.speaks(super::request::READ_MANY) == Some(true)
    }

    /// None until a process has started.
    pub(super) fn speaks(&self, f: &str) -> Option<bool> {
        Some(self.speaks.get()?.iter().any(|word| word == f))
    }

    /// Starts a process and waits until it is ready.
    async fn start(self: &Arc<Self>) -> Result<(Vec<String>, usize), String> {
        let number = self.started.fetch_add(1, Ordering::Relaxed) + 1;
        let name = scrub(&self.program.join(" "));
        let mut child = command(&self.program, &self.surroundings)
            .spawn()
            .map_err(|error| format!("start the client program `{name}`: {error}"))?;
        let log = Arc::<Mutex<Vec<u8>>>::default();
        held(&self.logs).push(Arc::clone(&log));
        let (Some(mut stdin), Some(stdout), Some(stderr)) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take())
        else {
            return Err(format!(
                "start the client program `{name}`: it has no pipes"
            ));
        };
        let logging = tokio::spawn(keep(stderr, Arc::clone(&log)));
        let mut lines = lines_of(stdout);
        let first = async {
            // A program that has ended is known by its output.
            let _sent = stdin.write_all(self.hello.as_bytes()).await;
            next_line(&mut lines).await
        };
        let ready = match Clock::Shared.within(READY_LIMIT, first).await {
            Some(Ok(Some(line))) => ready(&line),
            Some(Ok(None)) => {
                let how = ended(&mut child).await;
                let _logged = logging.await;
                Err(format!("it {how} before it was ready{}", last_words(&log)))
            }
            Some(Err(reason)) => Err(reason),
            None => Err(format!(
                "it was not ready within {} s",
                READY_LIMIT.as_secs()
            )),
        };
        let ready = ready.map_err(|reason| format!("use the client program `{name}`: {reason}"))?;
        self.speaks.get_or_init(|| ready.speaks.clone());
        if let Some(local) = ready.local {
            self.local.get_or_init(|| local);
        }
        let clients = ready.clients.unwrap_or(1).max(1);
        let process = Arc::new(Process {
            id: child.id(),
            input: Input::new(stdin).map_err(|error| format!("write to `{name}`: {error}"))?,
            waiting: Mutex::default(),
            clients,
            taken: AtomicUsize::new(0),
            hanging: AtomicIsize::new(0),
            has_successor: AtomicBool::new(false),
            must_end: Notify::new(),
        });
        self.enlist(Arc::clone(&process));
        let writer = Arc::clone(&process);
        tokio::spawn(async move { writer.input.work_off().await });
        tokio::spawn(Arc::clone(self).listen(process, lines, child, log, number));
        Ok((ready.speaks, clients))
    }

    /// A new process takes the place of one whose clients all hang. Until now a late answer could free a seat there.
    fn enlist(&self, process: Arc<Process>) {
        let mut running = held(&self.running);
        let stuck = running.extract_if(.., |other| other.is_stuck());
        for (at, other) in stuck.enumerate() {
            other.has_successor.store(at == 0, Ordering::Relaxed);
            other.must_end.notify_one();
        }
        running.push(process);
        self.changed.notify_waiters();
    }

    /// Takes in the answers of a process until it ends.
    async fn listen(
        self: Arc<Self>,
        process: Arc<Process>,
        mut lines: Output,
        mut child: Child,
        log: Arc<Mutex<Vec<u8>>>,
        number: usize,
    ) {
        // One whose clients all hang is replaced: that is no fault of the program.
        let mut is_replaced = false;
        let nonsense = loop {
            let line = tokio::select! {
                line = next_line(&mut lines) => line,
                () = process.must_end.notified() => {
                    is_replaced = true;
                    break None;
                }
            };
            match line.and_then(|line| line.map(|line| parse(&line)).transpose()) {
                Ok(Some(line)) => {
                    if line.kind == LineKind::Ok && self.crashes.load(Ordering::Relaxed) > 0 {
                        self.crashes.store(0, Ordering::Relaxed);
                    }
                    if process.answered(line) {
                        self.changed.notify_waiters();
                    }
                }
                Ok(None) => break None,
                Err(reason) => break Some(reason),
            }
        };
        process.input.close();
        let how = ended(&mut child).await;
        let last = last_words(&log);
        process.end(format!("the client program {how}{last}"));
        held(&self.running).retain(|other| !Arc::ptr_eq(other, &process));
        if self.is_over.load(Ordering::Relaxed) {
            return;
        }
        if let Some(reason) = nonsense {
            self.give_up(&reason);
        }
        let crash = u32::from(!is_replaced);
        let crashes = self.crashes.fetch_add(crash, Ordering::Relaxed) + crash;
        if crashes >= MOST_CRASHES {
            self.give_up(&format!(
                "the client program ended {crashes} times without an answer between; process \
                 {number} {how}{last}"
            ));
        }
        if !process.has_successor.load(Ordering::Relaxed) {
            self.start_another();
        }
    }

    fn give_up(&self, reason: &str) {
        self.trouble.get_or_init(|| scrub(reason));
    }

    fn start_another(self: &Arc<Self>) {
        if self.trouble.get().is_some()
            || self.is_over.load(Ordering::Relaxed)
            || self.starting.swap(true, Ordering::Relaxed)
        {
            return;
        }
        let programs = Arc::clone(self);
        tokio::spawn(async move {
            if let Err(reason) = programs.start().await {
                programs.give_up(&format!("failed to {reason}"));
            }
            programs.starting.store(false, Ordering::Relaxed);
            programs.changed.notify_waiters();
        });
    }

    /// Whether a process runs. If not, one is started.
    pub(super) fn is_ready(self: &Arc<Self>) -> bool {
        let runs = !held(&self.running).is_empty();
        if !runs {
            self.start_another();
        }
        runs
    }

    /// Ends the connections of all its processes, or else those processes.
    pub(super) fn hang_up(&self) {
        let running = held(&self.running);
        for id in running
            .iter()
            .filter_map(|process| Pid::from_raw(process.id?.cast_signed()))
        {
            if !super::abandon::disconnect(id) {
                kill_process_group(id, Signal::KILL).unwrap_or_default();
            }
        }
    }

    /// Replaces all its processes.
    pub(crate) fn renew(&self) {
        for process in std::mem::take(&mut *held(&self.running)) {
            process.must_end.notify_one();
        }
    }

    /// A process with room for one more client.
    async fn room(self: &Arc<Self>, deadline: Instant) -> Option<Arc<Process>> {
        loop {
            let changed = self.changed.notified();
            let free = held(&self.running)
                .iter()
                .find(|process| process.take())
                .cloned();
            if free.is_some() || self.trouble.get().is_some() {
                return free;
            }
            self.start_another();
            if tokio::time::timeout_at(deadline, changed).await.is_err() {
                return None;
            }
        }
    }

    /// Ends all processes: their input ends, and who does not end by itself is ended.
    pub(crate) async fn end(&self) {
        self.is_over.store(true, Ordering::Relaxed);
        let running = std::mem::take(&mut *held(&self.running));
        for process in &running {
            process.must_end.notify_one();
        }
        let deadline = Instant::now() + 2 * END_LIMIT;
        for process in running {
            while held(&process.waiting).ended.is_none() && Instant::now() < deadline {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        }
    }

    /// What each process wrote to standard error, by name. Their numbers follow `last`.
    pub(crate) fn logs(&self, last: usize) -> Vec<(String, Vec<u8>)> {
        let logs = held(&self.logs);
        let logs = (last + 1..)
            .zip(&*logs)
            .map(|(number, log)| (number, held(log).clone()));
        let logs = logs.filter(|(_, log)| !log.is_empty());
        logs.map(|(number, log)| (format!("clients/{number}.log"), log))
            .collect()
    }
}

/// Where programs of this machine start, and what they find there.
#[derive(Clone, Debug, Default)]
pub(crate) struct Surroundings {
    /// The directory of the system file.
    pub(crate) directory: PathBuf,
    /// Variables besides those of schism itself.
    pub(crate) environment: BTreeMap<String, String>,
}

/// The one variable of a client that is no list of paths.
pub(crate) const NODE_OPTIONS: &str = "NODE_OPTIONS";

impl Surroundings {
    pub(crate) fn around(&self, command: &mut Command) {
        // A stored trial of a shipped database names none.
        if !self.directory.as_os_str().is_empty() {
            command.current_dir(&self.directory);
        }
        for (name, value) in &self.environment {
            let own = std::env::var(name).ok().filter(|own| !own.is_empty());
            let separator = if name == NODE_OPTIONS { ' ' } else { ':' };
            let all = own.map_or(value.clone(), |own| format!("{value}{separator}{own}"));
            command.env(name, all);
        }
    }
}

impl Process {
    /// Takes a seat, if there is one.
    fn take(&self) -> bool {
        let free = |taken| (taken < self.clients).then(|| taken + 1);
        let taken = &self.taken;
        taken
            .try_update(Ordering::Relaxed, Ordering::Relaxed, free)
            .is_ok()
    }

    /// Whether all its clients hang, so that none of its seats may ever be free again.
    fn is_stuck(&self) -> bool {
        self.hanging.load(Ordering::Relaxed) >= self.clients.cast_signed()
    }

    /// Returns whether that has freed a seat.
    fn answered(&self, mut line: Line) -> bool {
        let raw = line.raw.take();
        let waiter = held(&self.waiting).answers.remove(&line.id);
        // A client that hung has no receiver any more; its seat is free again.
        let is_late = waiter.is_some_and(|waiter| waiter.send((line.answer(), raw)).is_err());
        if is_late {
            self.hanging.fetch_sub(1, Ordering::Relaxed);
            self.taken.fetch_sub(1, Ordering::Relaxed);
        }
        is_late
    }

    fn end(&self, why: String) {
        let mut waiting = held(&self.waiting);
        for waiter in std::mem::take(&mut waiting.answers).into_values() {
            drop(waiter.send((Answer::Unknown(OpError::parse(why.clone())), None)));
        }
        waiting.ended = Some(why);
    }
}

/// A client's place in a process of the program.
pub(crate) struct Seat {
    programs: Arc<Programs>,
    client: u32,
    process: Option<Arc<Process>>,
    /// Whether an operation was sent that is not answered.
    hangs: bool,
    /// The raw response that came with its last answer.
    pub(super) raw: Option<serde_json::Value>,
}

impl Seat {
    pub(crate) fn new(programs: Arc<Programs>, client: u32) -> Self {
        Self {
            programs,
            client,
            process: None,
            hangs: false,
            raw: None,
        }
    }

    /// Sends a request once, and waits for its answer.
    pub(crate) async fn ask(
        &mut self,
        node: Option<&str>,
        request: &Request,
        timeout: Duration,
    ) -> Answer {
        let deadline = Instant::now() + timeout;
        self.raw = None;
        if self.hangs {
            // After a read that timed out the process goes on, but it must not queue behind that read.
            *self = Self::new(Arc::clone(&self.programs), new_client());
        }
        let has_ended = |process: &Arc<Process>| held(&process.waiting).ended.is_some();
        if self.process.as_ref().is_none_or(has_ended) {
            self.process = self.programs.room(deadline).await;
        }
        let Some(process) = &self.process else {
            return Answer::Fail(ErrorKind::ClientBusy.into());
        };
        let id = self.programs.ids.fetch_add(1, Ordering::Relaxed);
        let order = line(&Invoke {
            id,
            client: self.client,
            f: request.f,
            key: request.key.as_deref(),
            value: &request.value,
            node,
            timeout_ms: u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX),
            is_final: request.is_final,
            must_lead: request.must_lead && request.only_reads() && node.is_some(),
            clock_ms: request.clock_ms,
        });
        let (answer, mut answered) = oneshot::channel();
        {
            let mut waiting = held(&process.waiting);
            if let Some(why) = &waiting.ended {
                return Answer::Fail(ErrorKind::NotSent.with(why));
            }
            waiting.answers.insert(id, answer);
        }
        process.input.send(&order);
        self.hangs = true;
        match tokio::time::timeout_at(deadline + GRACE, &mut answered).await {
            Ok(answer) => {
                self.hangs = false;
                let (answer, raw) = answer
                    .unwrap_or_else(|_| (Answer::Unknown(ErrorKind::ClientEnded.into()), None));
                self.raw = raw;
                answer
            }
            Err(_) => Answer::none(NoAnswer::TimedOut),
        }
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        let Some(process) = &self.process else { return };
        let client = self.client;
        let closed = format!("{{\"type\":\"close\",\"client\":{client}}}\n");
        process.input.send(&closed);
        if self.hangs {
            process.hanging.fetch_add(1, Ordering::Relaxed);
        } else {
            process.taken.fetch_sub(1, Ordering::Relaxed);
        }
        if process.is_stuck() && tokio::runtime::Handle::try_current().is_ok() {
            self.programs.start_another();
        }
        self.programs.changed.notify_waiters();
    }
}

fn command(program: &[String], surroundings: &Surroundings) -> Command {
    // A path with a slash is relative to the file that names it.
    let name = Path::new(&program[0]);
    let name = if program[0].contains('/') {
        surroundings.directory.join(name)
    } else {
        name.to_owned()
    };
    let mut command = Command::new(name);
    surroundings.around(&mut command);
    command
        .args(&program[1..])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        // Ctrl-C on the terminal is for schism, which still reads in the end.
        .process_group(0)
        .kill_on_drop(true);
    command
}
