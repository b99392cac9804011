//! Traces the processes of a node while its clock is wrong, its disk slow or its files watched.
//!
//! Whenever the jobs change, each process is halted once: all its threads stop, its vDSO is
//! written, and they go on. When no job is left and no file is watched, they go on untraced.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use super::clock::Change;
use super::files::{Files, Reply, Stamp};
use super::job::{MainProcess, Running};
use super::sys::{self, Event, Resume, Tracee, Until};
use super::syscalls;
use super::vdso::{self, Vdso};
use crate::hosts::agent::{Job, PLACE, Response, files};
use crate::hosts::lab::place;
use crate::procfs;

/// How often leases and delays are looked at.
const TICK: Duration = Duration::from_millis(3);

/// The same while nothing waits for a time.
const IDLE_TICK: Duration = Duration::from_secs(1);

enum Order {
    Job(Job, Arc<Running>),
    Files(files::Order, Reply),
}

/// Why the tracer must be woken at each tick.
#[derive(Default)]
struct Alarm {
    unread_orders: AtomicUsize,
    is_busy: AtomicBool,
}

/// Passes orders to the tracer's thread, which ends when this is dropped.
pub(super) struct Handle {
    orders: mpsc::Sender<Order>,
    alarm: Arc<Alarm>,
    waker: thread::Thread,
}

impl Handle {
    pub(super) fn start(&self, job: Job, running: Arc<Running>) -> Result<(), String> {
        self.send(Order::Job(job, running))
    }

    pub(super) fn ask(&self, order: files::Order) -> Response {
        let (reply, response) = mpsc::channel();
        self.send(Order::Files(order, Reply(reply)))?;
        response.recv().map_err(|_| crashed())?
    }

    fn send(&self, order: Order) -> Result<(), String> {
        self.alarm.unread_orders.fetch_add(1, Ordering::SeqCst);
        self.orders.send(order).map_err(|_| crashed())?;
        self.waker.unpark();
        Ok(())
    }
}

fn crashed() -> String {
    format!("the tracer has crashed; see {PLACE}/log")
}

/// Starts the tracer's thread, and one that wakes it, since `waitpid` has no timeout.
pub(super) fn spawn() -> Handle {
    let (sender, orders) = mpsc::channel();
    let alarm = Arc::<Alarm>::default();
    let (read, written) = (Arc::clone(&alarm), Arc::clone(&alarm));
    let waker = thread::spawn(move || {
        let waker = thread::current();
        let tracer = thread::spawn(move || Tracer::default().run(&orders, &written, &waker));
        while !tracer.is_finished() {
            let is_due = read.unread_orders.load(Ordering::SeqCst) > 0
                || read.is_busy.load(Ordering::SeqCst);
            thread::park_timeout(if is_due { TICK } else { IDLE_TICK });
            sys::wake(&tracer);
        }
    });
    Handle {
        orders: sender,
        alarm,
        waker: waker.thread().clone(),
    }
}

/// Whether process 1 of a container has crashed. While it is traced, the kernel would have it repeat the faulty instruction forever.
fn is_fatal_to_init(thread: Tracee, signal: i32) -> bool {
    let field = |name| procfs::field(thread.0, "status", name).unwrap_or_default();
    let is_fault = matches!(
        signal,
        libc::SIGSEGV | libc::SIGBUS | libc::SIGILL | libc::SIGFPE | libc::SIGTRAP
    );
    is_fault
        && u64::from_str_radix(&field("SigCgt"), 16)
            .is_ok_and(|caught| caught >> (signal - 1) & 1 == 0)
        && field("NStgid").ends_with("\t1")
}

#[derive(Default)]
struct Tracer {
    files: Option<Files>,
    /// Set until all jobs are undone.
    main: Option<MainProcess>,
    vdso: Option<Vdso>,
    /// It outlasts its job until the monotonic clock is right again.
    change: Option<Change>,
    clock: Option<Arc<Running>>,
    disk: Option<(Arc<Running>, Duration)>,
    syncs: u64,
    /// Jobs that are over, and not yet undone in all processes.
    ending: Vec<Arc<Running>>,
    processes: BTreeMap<i32, Process>,
    threads: BTreeMap<Tracee, Thread>,
}

#[derive(Default)]
struct Process {
    state: State,
    vdso: Option<Range<u64>>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Outdated,
    Halting,
    Current,
}

#[derive(Default)]
struct Thread {
    process: i32,
    stopped: Option<Resume>,
    has_stopped_before: bool,
    /// When its sync may begin.
    held_until: Option<Instant>,
    /// An argument of its system call that was replaced, and the original.
    replaced: Option<(usize, u64)>,
    /// The files that get the wrong time when its system call ends.
    stamps: Vec<Stamp>,
}

impl Thread {
    fn restore(&mut self, id: Tracee) {
        if let Some((argument, value)) = self.replaced.take() {
            drop(id.set_argument(argument, value));
        }
    }
}

impl Tracer {
    fn run(mut self, orders: &mpsc::Receiver<Order>, alarm: &Alarm, waker: &thread::Thread) {
        let (mut next_tick, mut wait) = (Instant::now(), Duration::ZERO);
        loop {
            // This runs at every traced call, and the counter is cheaper than the channel.
            let is_due = Instant::now() >= next_tick;
            let order =
                match is_due || !wait.is_zero() || alarm.unread_orders.load(Ordering::SeqCst) > 0 {
                    true => orders.recv_timeout(std::mem::take(&mut wait)),
                    false => Err(mpsc::RecvTimeoutError::Timeout),
                };
            match order {
                Ok(order) => {
                    alarm.unread_orders.fetch_sub(1, Ordering::SeqCst);
                    match order {
                        Order::Job(job, running) => self.accept(job, running),
                        Order::Files(order, reply) => self.obey(order, reply),
                    }
                }
                Err(mpsc::RecvTimeoutError::Timeout) => {}
                Err(mpsc::RecvTimeoutError::Disconnected) => return,
            }
            if is_due {
                self.tick_jobs();
                self.tick_files();
                next_tick = Instant::now() + TICK / 2;
            }
            self.apply_holds();
            let is_busy = self.main.is_some() || self.files.as_ref().is_some_and(Files::is_busy);
            if !alarm.is_busy.swap(is_busy, Ordering::SeqCst) && is_busy {
                waker.unpark();
            }
            match sys::next_event() {
                Ok((id, event)) => self.handle(id, &event),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) => wait = if is_busy { TICK } else { IDLE_TICK },
            }
        }
    }

    fn obey(&mut self, order: files::Order, reply: Reply) {
        if let files::Order::Watch(_) = order {
            self.files.get_or_insert_default();
        }
        if let files::Order::Follow { process, .. } = order
            && self.files.is_some()
        {
            if let Err(error) = Tracee(process).seize(true) {
                return reply.fail(format!("ptrace: {error}; {}", place::tracing()));
            }
            self.thread(Tracee(process));
        }
        match &mut self.files {
            Some(files) => files.obey(order, reply),
            None => reply.fail(crashed()),
        }
    }

    fn tick_files(&mut self) {
        let Some(files) = &mut self.files else { return };
        // An interrupted thread that sleeps in the kernel, as in `vfork`, stops when it wakes.
        let runs = |id: Tracee| matches!(procfs::state(id.0), Some('R' | 'S'));
        files.tick(|files| {
            self.threads.iter().all(|(id, thread)| {
                thread.stopped.is_some() || !files.holds(*id, thread.process) || !runs(*id)
            })
        });
    }

    /// Stops the threads that a trap has just frozen, and resumes those that are no longer held.
    fn apply_holds(&mut self) {
        if !self.files.as_mut().is_some_and(Files::take_change) {
            return;
        }
        let mut free = Vec::new();
        for (id, thread) in &self.threads {
            let is_held = self
                .files
                .as_ref()
                .is_some_and(|files| files.holds(*id, thread.process));
            let is_halting = || {
                self.processes
                    .get(&thread.process)
                    .is_some_and(|process| process.state == State::Halting)
            };
            match thread.stopped {
                None if is_held => drop(id.interrupt()),
                Some(_) if !is_held && !is_halting() => free.push(*id),
                _ => {}
            }
        }
        free.into_iter().for_each(|id| self.resume(id));
    }

    /// Lets a stopped thread go on, unless something holds it.
    fn resume(&mut self, id: Tracee) {
        let (has_work, files) = (self.has_work(), self.files.as_ref());
        let Some(thread) = self.threads.get_mut(&id) else {
            return;
        };
        let is_held = thread.held_until.is_some()
            || files.is_some_and(|files| files.holds(id, thread.process));
        if let Some(how) = thread.stopped.take_if(|_| !is_held) {
            let is_in_call =
                thread.replaced.is_some() || files.is_some_and(|files| files.awaits_result(id));
            let until = if has_work || is_in_call {
                Until::Syscall
            } else {
                Until::Filtered
            };
            drop(id.resume(how, until));
        }
    }

    fn has_work(&self) -> bool {
        self.change.is_some() || self.disk.is_some()
    }

    fn accept(&mut self, job: Job, running: Arc<Running>) {
        let find = match job {
            _ if !cfg!(any(target_arch = "x86_64", target_arch = "aarch64")) => {
                return running.finish(Err(io::Error::other("this fault needs x86-64 or arm64")));
            }
            Job::Clock { find, order } => {
                match Vdso::new() {
                    Ok(vdso) => self.vdso = Some(vdso),
                    Err(error) => return running.finish(Err(error)),
                }
                self.change = Some(
                    self.change
                        .unwrap_or_default()
                        .followed_by(order, running.left()),
                );
                self.ending.extend(self.clock.replace(running));
                find
            }
            Job::SlowSync { find, by } => {
                self.ending
                    .extend(self.disk.replace((running, by)).map(|(job, _)| job));
                self.syncs = 0;
                find
            }
            Job::Watch(_) | Job::Delay(_) | Job::Hold(_) | Job::Growth(_) | Job::Forward { .. } => {
                unreachable!("these jobs have threads of their own")
            }
        };
        self.main = Some(MainProcess::new(&find));
        self.outdate();
    }

    fn outdate(&mut self) {
        for process in self
            .processes
            .values_mut()
            .filter(|process| process.state == State::Current)
        {
            process.state = State::Outdated;
        }
    }

    fn tick_jobs(&mut self) {
        if self.main.is_none() {
            return;
        }
        self.end_expired_jobs();
        let has_work = self.has_work();
        if let Some(main) = self
            .main
            .as_mut()
            .filter(|_| has_work)
            .and_then(MainProcess::recent)
            && !self.processes.contains_key(&main)
        {
            self.attach(main);
        }
        let now = Instant::now();
        for thread in self.threads.values_mut() {
            thread
                .held_until
                .take_if(|until| *until <= now || self.disk.is_none());
        }
        for process in Vec::from_iter(self.processes.keys().copied()) {
            self.advance(process);
        }
        if self
            .processes
            .values()
            .all(|process| process.state == State::Current)
        {
            self.jobs().for_each(|job| job.is_in_force());
            if self.clock.is_some() || self.change.is_none_or(|change| change.is_over()) {
                self.ending.drain(..).for_each(|job| job.finish(Ok(())));
            }
            if !has_work {
                (self.main, self.vdso) = (None, None);
            }
        }
    }

    fn jobs(&self) -> impl Iterator<Item = &Arc<Running>> {
        self.clock
            .iter()
            .chain(self.disk.as_ref().map(|(job, _)| job))
    }

    fn end_expired_jobs(&mut self) {
        let disk = self
            .disk
            .take_if(|(job, _)| job.is_over())
            .map(|(job, _)| job);
        let clock = self.clock.take_if(|job| job.is_over());
        self.change
            .iter_mut()
            .filter(|_| clock.is_some())
            .for_each(Change::end);
        let undone = self
            .change
            .take_if(|change| self.clock.is_none() && change.is_right());
        if disk.is_some() || clock.is_some() || undone.is_some() {
            self.ending.extend(disk.into_iter().chain(clock));
            self.outdate();
        }
    }

    /// Ends all jobs, because a process cannot have the fault.
    fn refuse(&self, process: i32, why: &str) {
        for job in self.jobs() {
            job.end();
            job.finish(Err(io::Error::other(format!(
                "process {process} cannot have this fault: {why}"
            ))));
        }
    }

    /// Threads that start meanwhile are found in the next round, or are traced from their start.
    fn attach(&mut self, main: i32) {
        let own = rustix::thread::gettid().as_raw_nonzero().to_string();
        let mut is_complete = false;
        while !std::mem::replace(&mut is_complete, true) {
            for id in procfs::family(main)
                .into_iter()
                .flat_map(procfs::threads)
                .map(Tracee)
            {
                let is_ours = || {
                    procfs::field(id.0, "status", "TracerPid").is_none_or(|tracer| tracer == own)
                };
                match id.seize(false) {
                    Ok(()) => {
                        is_complete = false;
                        self.thread(id);
                    }
                    Err(_) if is_ours() || procfs::state(id.0).is_none() => {}
                    Err(error) => {
                        let why = format!("ptrace: {error}; {}", place::tracing());
                        return self.refuse(id.0, &why);
                    }
                }
            }
        }
    }

    fn thread(&mut self, id: Tracee) -> &mut Thread {
        self.threads.entry(id).or_insert_with(|| {
            let process = procfs::field(id.0, "status", "Tgid").and_then(|id| id.parse().ok());
            let process = process.unwrap_or(id.0);
            let state = if self.main.is_none() && self.files.is_some() {
                State::Current
            } else {
                State::Outdated
            };
            self.processes
                .entry(process)
                .or_insert(Process { state, vdso: None });
            self.files
                .iter_mut()
                .for_each(|files| files.on_start(process));
            Thread {
                process,
                ..Thread::default()
            }
        })
    }

    fn handle(&mut self, id: Tracee, event: &Event) {
        let how = match event {
            Event::Exited { is_killed } => {
                self.stamp(id);
                self.threads.remove(&id);
                // A main thread is reported last.
                self.processes.remove(&id.0);
                self.files
                    .iter_mut()
                    .for_each(|files| files.on_exit(id, *is_killed));
                return;
            }
            Event::Filtered => {
                let process = self.thread(id).process;
                self.files
                    .iter_mut()
                    .for_each(|files| files.on_call(id, process));
                Resume::With(0)
            }
            Event::Forked => {
                // Its parent is known only until that exits. An unwatched child may be detached by now.
                if let Ok(child) = id.child()
                    && self.files.is_some()
                    && procfs::state(child.0).is_some()
                {
                    self.thread(child);
                }
                Resume::With(0)
            }
            Event::Stopped(Resume::With(signal)) if is_fatal_to_init(id, *signal) => {
                drop(id.resume(Resume::With(0), Until::Detached));
                return self.handle(id, &Event::Exited { is_killed: true });
            }
            Event::Stopped(how) => *how,
            Event::Syscall => {
                drop(self.intercept(id));
                Resume::With(0)
            }
            Event::Exec => {
                self.files.iter_mut().for_each(|files| files.on_exec(id));
                self.threads.retain(|_, thread| thread.process != id.0);
                self.processes.remove(&id.0);
                Resume::With(0)
            }
        };
        let thread = self.thread(id);
        thread.stopped = Some(how);
        let process = thread.process;
        let is_new = !std::mem::replace(&mut thread.has_stopped_before, true);
        if is_new && id.0 == process && matches!(event, Event::Stopped(_)) {
            self.files.iter_mut().for_each(|files| files.on_fork(id));
        }
        if self.main.is_none() && self.files.is_some() {
            return self.resume(id);
        }
        match self.processes.entry(process).or_default().state {
            State::Current => self.resume(id),
            State::Outdated | State::Halting => self.advance(process),
        }
    }

    fn intercept(&mut self, id: Tracee) -> io::Result<()> {
        let at = id.position()?;
        if !at.enters_syscall() {
            self.thread(id).restore(id);
            self.stamp(id);
            self.files
                .iter_mut()
                .for_each(|files| files.on_result(id, at.result()));
            return Ok(());
        }
        if let Some((job, by)) = self.disk.clone()
            && syscalls::syncs(id, &at)
        {
            self.thread(id).held_until = Instant::now().checked_add(by);
            self.syncs += 1;
            job.had_effect(format!("syncs delayed: {}", self.syncs));
        }
        let Some(change) = self.change else {
            return Ok(());
        };
        let process = self.thread(id).process;
        let vdso = self.processes[&process].vdso.clone().unwrap_or_default();
        if change.reports != 0 && at.call == libc::SYS_getpid && vdso.contains(&at.instruction) {
            self.clock
                .iter()
                .for_each(|job| job.had_effect(format!("process {process} read its clock")));
            self.change = Some(Change {
                reports: 0,
                ..change
            });
            self.outdate();
        }
        self.thread(id).stamps = Stamp::all(id, &at, &change);
        self.thread(id).replaced = syscalls::correct_deadline(id, &at, &change)?;
        Ok(())
    }

    fn stamp(&mut self, id: Tracee) {
        let thread = self.threads.get_mut(&id);
        for stamp in thread
            .into_iter()
            .flat_map(|thread| thread.stamps.drain(..))
        {
            let offset = self.change.map_or(0, |change| change.wall_offset());
            stamp.apply(offset, self.files.as_mut());
        }
    }

    /// Takes a process one step towards being current, and then lets its threads go on.
    fn advance(&mut self, id: i32) {
        let Some(mut process) = self.processes.remove(&id) else {
            return;
        };
        if process.state == State::Outdated {
            self.threads.retain(|tracee, thread| {
                thread.process != id || thread.stopped.is_some() || tracee.interrupt().is_ok()
            });
            process.state = State::Halting;
        }
        let threads = self
            .threads
            .iter()
            .filter(|(_, thread)| thread.process == id);
        let threads: Vec<Tracee> = threads.map(|(tracee, _)| *tracee).collect();
        if threads.is_empty() {
            return;
        }
        let is_stopped = |tracee: &Tracee| self.threads[tracee].stopped.is_some();
        // A main thread that has exited is reported only after all others.
        let is_halted =
            |tracee: &Tracee| is_stopped(tracee) || tracee.0 == id && procfs::state(id).is_none();
        if process.state == State::Halting && threads.iter().rev().all(is_halted) {
            let stopped: Vec<Tracee> = threads.iter().copied().filter(is_stopped).collect();
            process.state = self.patch(&mut process.vdso, &stopped);
            if process.state == State::Current && !self.has_work() && self.files.is_none() {
                return threads.into_iter().for_each(|tracee| self.detach(tracee));
            }
        }
        if process.state != State::Halting {
            threads.into_iter().for_each(|tracee| self.resume(tracee));
        }
        self.processes.insert(id, process);
    }

    /// Writes the vDSO, unless a thread is in the middle of it.
    fn patch(&self, place: &mut Option<Range<u64>>, threads: &[Tracee]) -> State {
        let (Some(vdso), Some(first)) = (&self.vdso, threads.first()) else {
            return State::Current;
        };
        *place = place.take().or_else(|| vdso::place(first.0));
        let Some(place) = place else {
            return State::Current;
        };
        let mut positions = threads.iter().flat_map(|thread| thread.position());
        if positions.any(|at| !at.is_at_syscall() && place.contains(&at.instruction)) {
            return State::Outdated;
        }
        // A process that was just killed has no position.
        if let Err(error) = vdso.write(*first, place, self.change)
            && first.position().is_ok()
        {
            self.refuse(first.0, &error.to_string());
        }
        State::Current
    }

    fn detach(&mut self, id: Tracee) {
        if let Some(mut thread) = self.threads.remove(&id) {
            thread.restore(id);
            drop(id.resume(thread.stopped.unwrap_or(Resume::With(0)), Until::Detached));
        }
    }
}
