//! Traces the processes of a node while its clock is wrong or its disk slow.
//!
//! Whenever the jobs change, each process is halted once: all its threads stop, its vDSO is
//! written, and they go on. When no job is left, they go on untraced.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use super::clock::Change;
use super::job::{MainProcess, Running};
use super::sys::{self, Event, Resume, Tracee};
use super::syscalls;
use super::vdso::{self, Vdso};
use crate::hosts::agent::Job;
use crate::hosts::{ClockOrder, procfs};

/// How often leases and delays are looked at.
const TICK: Duration = Duration::from_millis(3);

type Order = (Job, Arc<Running>);

/// Starts the tracer's thread, and one that wakes it, since `waitpid` has no timeout.
pub(super) fn spawn() -> mpsc::Sender<Order> {
    let (sender, orders) = mpsc::channel();
    thread::spawn(move || {
        let (is_idle, waker) = (Arc::new(AtomicBool::new(true)), thread::current());
        let idles = Arc::clone(&is_idle);
        let tracer = thread::spawn(move || {
            for first in &orders {
                idles.store(false, Ordering::SeqCst);
                waker.unpark();
                Tracer::default().run(first, &orders);
                idles.store(true, Ordering::SeqCst);
            }
        });
        while !tracer.is_finished() {
            if is_idle.load(Ordering::SeqCst) {
                thread::park();
            }
            thread::sleep(TICK);
            sys::wake(&tracer);
        }
    });
    sender
}

#[derive(Default)]
struct Tracer {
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
    /// When its sync may begin.
    held_until: Option<Instant>,
    /// An argument of its system call that was replaced, and the original.
    replaced: Option<(usize, u64)>,
}

impl Thread {
    fn resume(&mut self, id: Tracee) {
        if let Some(how) = self.stopped.take_if(|_| self.held_until.is_none()) {
            drop(id.resume(how, false));
        }
    }

    fn restore(&mut self, id: Tracee) {
        if let Some((argument, value)) = self.replaced.take() {
            drop(id.set_argument(argument, value));
        }
    }
}

impl Tracer {
    /// Returns when no job and no tracee is left.
    fn run(mut self, first: Order, orders: &mpsc::Receiver<Order>) {
        self.accept(first);
        let mut next_tick = Instant::now();
        loop {
            if Instant::now() >= next_tick {
                orders.try_iter().for_each(|order| self.accept(order));
                self.tick();
                next_tick = Instant::now() + TICK / 2;
            }
            match sys::next_event() {
                Ok((id, event)) => self.handle(id, &event),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(_) if !self.has_work() && self.ending.is_empty() => return,
                Err(_) => thread::sleep(TICK),
            }
        }
    }

    fn has_work(&self) -> bool {
        self.change.is_some() || self.disk.is_some()
    }

    fn accept(&mut self, (job, running): Order) {
        let find = match job {
            _ if !cfg!(any(target_arch = "x86_64", target_arch = "aarch64")) => {
                return running.finish(Err(io::Error::other("this fault needs x86-64 or arm64")));
            }
            Job::Clock {
                find,
                ahead_ms,
                rate_percent,
                strobe_ms,
            } => {
                match Vdso::new() {
                    Ok(vdso) => self.vdso = Some(vdso),
                    Err(error) => return running.finish(Err(error)),
                }
                let order = ClockOrder {
                    ahead_ms,
                    rate_percent,
                    strobe_ms,
                };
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
            Job::Watch(_) | Job::Delay(_) => unreachable!("these jobs have threads of their own"),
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

    fn tick(&mut self) {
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
                match id.seize() {
                    Ok(()) => {
                        is_complete = false;
                        self.thread(id);
                    }
                    Err(_) if is_ours() || procfs::state(id.0).is_none() => {}
                    Err(error) => {
                        let why = format!(
                            "ptrace: {error}; detach any debugger, and allow root to trace"
                        );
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
            self.processes.entry(process).or_default();
            Thread {
                process,
                ..Thread::default()
            }
        })
    }

    fn handle(&mut self, id: Tracee, event: &Event) {
        let how = match event {
            Event::Exited => {
                self.threads.remove(&id);
                return;
            }
            Event::Stopped(how) => *how,
            Event::Syscall => {
                drop(self.intercept(id));
                Resume::With(0)
            }
            Event::Exec => {
                self.threads.retain(|_, thread| thread.process != id.0);
                self.processes.remove(&id.0);
                Resume::With(0)
            }
        };
        self.thread(id).stopped = Some(how);
        let process = self.thread(id).process;
        match self.processes[&process].state {
            State::Current => self.thread(id).resume(id),
            State::Outdated | State::Halting => self.advance(process),
        }
    }

    fn intercept(&mut self, id: Tracee) -> io::Result<()> {
        let at = id.position()?;
        if !at.enters_syscall() {
            self.thread(id).restore(id);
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
        self.thread(id).replaced = syscalls::correct_deadline(id, &at, &change)?;
        Ok(())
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
            if process.state == State::Current && !self.has_work() {
                return threads.into_iter().for_each(|tracee| self.detach(tracee));
            }
        }
        if process.state != State::Halting {
            threads
                .into_iter()
                .for_each(|tracee| self.thread(tracee).resume(tracee));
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
            drop(id.resume(thread.stopped.unwrap_or(Resume::With(0)), true));
        }
    }
}
