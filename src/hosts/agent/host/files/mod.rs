//! Follows the file calls of a node's servers: counts their crash points, springs the trap, and feeds the disk's model.
//!
//! Calls that change files run one at a time, so that the model sees the state before and after each.

mod attributes;
mod blocks;
mod calls;
mod content;
mod decoder;
mod disk;
mod extents;
mod fate;
mod gate;
mod journal;
mod kinds;
mod losses;
mod maps;
mod memory;
mod names;
mod op;
mod pages;
mod rings;
mod servers;
mod sites;
mod stored;
#[cfg(test)]
mod tests;
mod times;
mod tmpfs;
mod trap;

use std::collections::{BTreeMap, VecDeque};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use rustix::process::{Resource, getrlimit, setrlimit};
use serde::Serialize;

pub(super) use self::calls::filter;
use self::decoder::{Decoder, Intent};
use self::disk::{Begun, Disk, Ending};
use self::fate::{Fate, Least};
use self::journal::Inode;
use self::memory::{Memory, Volatile};
use self::names::Names;
use self::op::Op;
use self::rings::{Awaited, Rings, Touched};
use self::servers::Servers;
pub(super) use self::times::Stamp;
use self::trap::Trapper;
use super::sys::{Position, Protector, Tracee};
use crate::hosts::agent::Response;
use crate::hosts::agent::files::{Forgotten, Gate, Order, Side, Site, Survival, Uring, Watched};

/// After this time a call no longer keeps others waiting: it may wait for one of them, as `splice` can.
const LONGEST_TURN: Duration = Duration::from_secs(2);

/// Takes the response to an order.
pub(super) struct Reply(pub mpsc::Sender<Response>);

impl Reply {
    fn send(self, value: impl Serialize) {
        let json = serde_json::to_string(&value).map_err(|error| error.to_string());
        drop(self.0.send(json.map(Some)));
    }

    pub(super) fn fail(self, why: String) {
        drop(self.0.send(Err(why)));
    }
}

/// A thread at the start of a call.
#[derive(Clone, Copy)]
struct Caller {
    thread: Tracee,
    process: i32,
}

/// A call that the kernel is running.
struct InFlight {
    caller: Caller,
    point: Option<Site>,
    work: Work,
}

enum Work {
    /// Each request of a batch has its position.
    Disk(Vec<(Option<u64>, Begun)>),
    Memory(Volatile),
    Ring(Awaited),
    Remap(Inode),
    /// It makes a userfaultfd, and then this call of its own.
    Diverted(Position),
    /// A sync of something that cannot be found.
    Hidden(&'static str),
}

impl Work {
    fn changes_files(&self) -> bool {
        matches!(self, Self::Remap(_))
            || matches!(self, Self::Disk(all) if all.iter().any(|(_, begun)| !matches!(begun.op(), Op::Sync { .. } | Op::SyncAll(_))))
    }
}

#[derive(Default)]
pub(super) struct Files {
    names: Names,
    servers: Servers,
    trap: Trapper,
    disk: Disk,
    memory: Memory,
    rings: Rings,
    in_flight: BTreeMap<Tracee, InFlight>,
    /// The original range of each allocation in flight that was narrowed.
    narrowed: BTreeMap<Tracee, [u64; 2]>,
    /// The thread that is changing a file, and since when.
    turn: Option<(Tracee, Instant)>,
    waiting: VecDeque<Caller>,
    /// Power losses that wait for the processes to end.
    cuts: Vec<(Option<Box<dyn Fate>>, Reply)>,
    /// The process that got the last injected error.
    failed: Option<i32>,
    uring: Uring,
    /// Why syncs may have gone unseen. A power loss must then undo nothing.
    blindness: Option<String>,
    has_dormant_maps: bool,
    has_emulated: bool,
    has_changed: bool,
}

impl Files {
    pub(super) fn obey(&mut self, order: Order, reply: Reply) {
        match order {
            Order::Watch(scope) => {
                // The model keeps unsynced files open.
                let mut limit = getrlimit(Resource::Nofile);
                limit.current = limit.maximum;
                setrlimit(Resource::Nofile, limit).unwrap_or_default();
                self.release(false);
                self.in_flight
                    .values_mut()
                    .filter(|call| !matches!(call.work, Work::Diverted(_)))
                    .for_each(|call| call.work = Work::Disk(Vec::new()));
                self.names = Names::new(scope);
                (
                    self.trap,
                    self.disk,
                    self.uring,
                    self.blindness,
                    self.has_emulated,
                ) = Default::default();
            }
            Order::Follow { process, is_step } => {
                if self.trap.has_victims() {
                    self.thaw(false);
                }
                self.servers.follow(process, is_step);
            }
            Order::Share(paths) => self.names.shared.extend(paths),
            Order::Settle => self.disk.settle(),
            Order::AllowUring => self.uring = Uring::Allowed,
            Order::Report => {
                let unseen = losses::unseen(self.disk.unseen(), &mut self.names);
                return reply.send(Watched {
                    points: self.trap.sites.visited(),
                    unseen: self.blindness.iter().cloned().chain(unseen).collect(),
                    uring: self.uring,
                    has_emulated: self.has_emulated,
                });
            }
            Order::List => return reply.send(self.trap.sites.written.list(&mut self.names)),
            Order::OpenGate => drop(self.trap.gate.set(&Gate::Open)),
            Order::CountDropped => {
                return match self.trap.gate.packets() {
                    Ok(count) => reply.send(count),
                    Err(error) => reply.fail(error.to_string()),
                };
            }
            Order::Arm(trap) => {
                if let Err(error) = self.trap.gate.set(&trap.gate) {
                    return reply.fail(error.to_string());
                }
                if trap.thaws {
                    self.thaw(false);
                }
                self.trap.arm(trap);
            }
            Order::Await(limit) => return self.trap.report_to(reply, limit),
            Order::Release { fails } => self.release(fails),
            Order::Cut(survival) => {
                if self.disk.pages.is_in_use() {
                    self.has_changed = true;
                } else {
                    self.servers.kill_all();
                }
                let fate: Option<Box<dyn Fate>> = match survival {
                    Survival::Nothing => Some(Box::new(Least { keeps_names: false })),
                    Survival::Names => Some(Box::new(Least { keeps_names: true })),
                    Survival::Random(seed) => Some(Box::new(ChaCha8Rng::seed_from_u64(seed))),
                    Survival::Torn => None,
                };
                return self.cuts.push((fate, reply));
            }
            #[cfg(test)]
            Order::Imitate(json) => {
                return self.cuts.push((Some(tests::ext4::imitation(json)), reply));
            }
        }
        reply.send(());
    }

    /// Whether something waits for a time.
    pub(super) fn is_busy(&self) -> bool {
        !self.cuts.is_empty() || self.trap.is_busy()
    }

    /// Whether a thread must not run.
    pub(super) fn holds(&self, thread: Tracee, process: i32) -> bool {
        self.trap.holds(thread)
            || self.trap.is_frozen() && self.servers.is_server(process)
            || !self.cuts.is_empty() && self.servers.has(process)
            || self.waiting.iter().any(|caller| caller.thread == thread)
    }

    /// Whether [`Self::holds`] has changed for other threads than that of the last event.
    pub(super) fn take_change(&mut self) -> bool {
        std::mem::take(&mut self.has_changed)
    }

    pub(super) fn awaits_result(&self, thread: Tracee) -> bool {
        self.in_flight.contains_key(&thread)
    }

    /// `are_still` says whether all held threads have stopped.
    pub(super) fn tick(&mut self, are_still: impl Fn(&Self) -> bool) {
        self.has_changed |= self.trap.freeze_if_due();
        if self.trap.is_freezing() && !self.has_changed && are_still(self) {
            self.trap.confirm();
        }
        self.trap.report();
        self.trap.gate.expire();
        if !self.cuts.is_empty() {
            if self.disk.pages.is_in_use() {
                if self.has_changed || !are_still(self) {
                    return;
                }
                self.disk.read_pages();
            }
            return self.finish_cuts();
        }
        if self.trap.is_over() {
            self.thaw(false);
        }
        let is_stuck = |since: Instant| {
            !self.waiting.is_empty() && !self.trap.is_frozen() && since.elapsed() > LONGEST_TURN
        };
        if self.turn.take_if(|(_, since)| is_stuck(*since)).is_some() {
            self.admit_waiting();
        }
        if !self.trap.is_frozen()
            && !self
                .in_flight
                .values()
                .any(|call| call.work.changes_files())
        {
            self.disk.write_back(Instant::now());
        }
    }

    fn finish_cuts(&mut self) {
        if self.servers.kill_all() > 0 {
            return;
        }
        self.thaw(false);
        std::mem::take(&mut self.memory).empty();
        self.rings = Rings::default();
        for (mut fate, reply) in self.cuts.drain(..) {
            let blindness = self.blindness.take();
            if blindness.is_some() {
                self.disk = Disk::default();
            }
            match self.disk.cut(fate.as_mut().map(|fate| &mut **fate as _)) {
                Ok(losses) => {
                    let forgotten = losses.describe(&mut self.names);
                    reply.send(Forgotten {
                        untested: blindness.or(forgotten.untested),
                        ..forgotten
                    });
                }
                Err(error) => reply.fail(format!("unsynced writes could not be undone: {error}")),
            }
        }
    }

    pub(super) fn on_start(&mut self, process: i32) {
        if !self.servers.has(process) {
            self.disk.pages.on_fork(process);
        }
        self.servers.inherit(process);
    }

    /// A new process is at its first stop.
    pub(super) fn on_fork(&mut self, child: Tracee) {
        if let Ok(at) = child.position() {
            self.trap.sites.note_fork(child.0, at.stack);
        }
    }

    pub(super) fn on_exec(&mut self, thread: Tracee) {
        self.forget(thread);
        self.servers.classify(thread.0);
        self.check_programs();
    }

    fn check_programs(&mut self) {
        if let Some(program) = self.servers.with_32_bits() {
            self.blindness = Some(format!(
                "schism cannot trace {program}, which is a 32-bit program"
            ));
        }
    }

    fn note_ring(&mut self, Touched(path): Touched) {
        if self.blindness.is_none() {
            let file = path.map_or("files".to_owned(), |path| self.names.of(&path, false));
            self.blindness = Some(format!("schism cannot undo what io_uring does to {file}"));
        }
    }

    pub(super) fn on_exit(&mut self, thread: Tracee, is_killed: bool) {
        self.forget(thread);
        if is_killed && self.servers.is_server(thread.0) {
            self.trap.note_victim();
        }
        let was_step = self.servers.remove(thread.0);
        if was_step {
            self.disk.end_step();
            self.check_programs();
            self.has_changed = true;
        }
        // To exit is the right response to a failed sync.
        if self.failed.take_if(|failed| *failed == thread.0).is_some() && self.cuts.is_empty() {
            self.disk.forgive();
        }
    }

    fn forget(&mut self, thread: Tracee) {
        self.waiting.retain(|caller| caller.thread != thread);
        self.on_result(thread, None);
        self.disk.pages.on_end(thread.0);
        self.trap.forget(thread);
    }

    pub(super) fn on_call(&mut self, thread: Tracee, process: i32) {
        self.servers.adopt(process);
        let caller = Caller { thread, process };
        let Ok(at) = thread.position() else { return };
        // Most servers fall back to plain calls, as they must in containers.
        if at.call == libc::SYS_io_uring_setup && self.uring != Uring::Allowed {
            self.uring = Uring::Refused;
            return drop(thread.fail_call(libc::ENOSYS));
        }
        if self.holds(thread, process) || self.turn.is_some() && calls::takes_turns(thread, &at) {
            return self.waiting.push_back(caller);
        }
        self.has_emulated |= tmpfs::drop_direct(&self.decoder(thread), &at).is_some();
        let of_ring = match self.uring {
            Uring::Allowed => self.rings.on_call(&self.decoder(thread), process, &at),
            Uring::Unasked | Uring::Refused => Ok(None),
        };
        match of_ring {
            Ok(Some(awaited)) => return self.await_result(caller, None, Work::Ring(awaited)),
            // The memory of a thread that was just killed cannot be read.
            Err(touched) if thread.position().is_ok() => self.note_ring(touched),
            _ => {}
        }
        self.names.met_shared.take();
        let decoded = calls::decode(&self.decoder(thread), &at);
        if let Some(place) = self.names.met_shared.take()
            && self.servers.is_server(process)
            && !servers::only_copies(process)
        {
            self.blindness = Some(format!(
                "schism cannot undo what a server writes to {place}, since other containers share it"
            ));
        }
        let Some((call, intent)) = decoded else {
            return;
        };
        let ops = match intent {
            Intent::Volatile(made) => return self.await_result(caller, None, Work::Memory(made)),
            Intent::Hidden => return self.await_result(caller, None, Work::Hidden(call)),
            Intent::DormantMap => return self.has_dormant_maps = true,
            Intent::Remap(address) => {
                if let Some(file) = self.disk.pages.file_at(process, address) {
                    self.await_result(caller, None, Work::Remap(file));
                }
                return;
            }
            intent => intent.ops(),
        };
        if ops
            .iter()
            .any(|(_, op)| self.disk.pages.asks(process, thread.0, op))
        {
            drop(thread.divert(libc::SYS_userfaultfd, Protector::FLAGS));
            return self.await_result(caller, None, Work::Diverted(at));
        }
        let is_server = self.servers.is_server(process);
        let mut changes = ops
            .iter()
            .filter(|(_, op)| is_server && !self.disk.is_idle(op));
        let point = changes.find_map(|(_, op)| {
            self.trap
                .sites
                .of(op.point(&mut self.names)?, op, caller, at.stack)
        });
        if let Some(point) = &point
            && self.trap.reach(caller, Side::Before, point, false)
        {
            self.has_changed = true;
        } else if let Some((_, first)) = ops.first() {
            let range = tmpfs::narrow_allocation(thread, &at, first);
            self.narrowed.extend(range.map(|range| (thread, range)));
            let begun = ops
                .into_iter()
                .map(|(at, op)| (at, self.disk.begin(call, op)));
            let work = Work::Disk(begun.collect());
            self.await_result(caller, point, work);
        }
    }

    fn decoder(&self, thread: Tracee) -> Decoder<'_> {
        Decoder {
            thread,
            names: &self.names,
            has_dormant_maps: self.has_dormant_maps,
        }
    }

    fn await_result(&mut self, caller: Caller, point: Option<Site>, work: Work) {
        if work.changes_files() {
            self.turn = Some((caller.thread, Instant::now()));
        }
        self.in_flight.insert(
            caller.thread,
            InFlight {
                caller,
                point,
                work,
            },
        );
    }

    /// A thread that was killed in its call has no result.
    pub(super) fn on_result(&mut self, thread: Tracee, mut result: Option<i64>) {
        if let Some(range) = self.narrowed.remove(&thread).filter(|_| result.is_some()) {
            tmpfs::set_range(thread, range);
        }
        let Some(InFlight {
            caller,
            point,
            work,
        }) = self.in_flight.remove(&thread)
        else {
            return;
        };
        if let Work::Disk(all) = &work
            && result == Some((-libc::EOPNOTSUPP).into())
            && all
                .iter()
                .any(|(_, begun)| tmpfs::zero_range(begun.op()).is_some())
        {
            drop(thread.set_result(0));
            (result, self.has_emulated) = (Some(0), true);
        }
        let ending = result.map_or(Ending::Killed, |result| {
            u64::try_from(result).map_or(Ending::Failed, Ending::Returned)
        });
        let (is_of_step, mut can_tear) = (!self.servers.is_server(caller.process), false);
        match (work, ending) {
            (Work::Disk(all), _) => {
                for (position, begun) in all {
                    can_tear = begun.can_tear();
                    if let Some(site) = &point {
                        self.trap.sites.search(site, begun.op());
                        self.trap.sites.written.note(begun.op());
                    }
                    if let Op::Map(file) = begun.op() {
                        self.disk.pages.on_map(caller.process, file.inode());
                    }
                    // A batch returns how many requests were taken.
                    let ending = match (position, ending) {
                        (Some(at), Ending::Returned(taken)) if at >= taken => Ending::Failed,
                        (Some(_), Ending::Returned(_)) => Ending::Returned(u64::MAX),
                        _ => ending,
                    };
                    let begun = if position > Some(0) {
                        begun.after(&self.disk)
                    } else {
                        begun
                    };
                    self.disk.end(begun, ending, is_of_step);
                }
            }
            (Work::Memory(made), Ending::Returned(id)) => self.memory.add(made, id, is_of_step),
            (Work::Memory(made @ (Volatile::File(..) | Volatile::Queue(_))), Ending::Killed) => {
                self.memory.add(made, 0, is_of_step)
            }
            (Work::Ring(awaited), Ending::Returned(result)) => {
                let decoder = Decoder {
                    thread,
                    names: &self.names,
                    has_dormant_maps: false,
                };
                if let Err(touched) =
                    self.rings
                        .on_result(&decoder, caller.process, &awaited, result)
                {
                    self.note_ring(touched);
                }
            }
            (Work::Remap(file), _) => self.disk.pages.on_map(caller.process, file),
            (Work::Diverted(at), Ending::Returned(_) | Ending::Failed) => {
                if let Ending::Returned(descriptor) = ending {
                    self.disk.pages.on_descriptor(caller.process, descriptor);
                }
                drop(thread.rewind(&at));
            }
            (Work::Hidden(call), Ending::Returned(_)) => {
                self.blindness = Some(format!(
                    "schism cannot see which file the server gave to {call}"
                ));
            }
            _ => {}
        }
        if let Some(point) =
            point.filter(|_| matches!(ending, Ending::Returned(_)) && self.cuts.is_empty())
        {
            self.has_changed |= self.trap.reach(caller, Side::After, &point, can_tear);
        }
        if self.turn.take_if(|(owner, _)| *owner == thread).is_some() {
            self.admit_waiting();
        }
    }

    fn admit_waiting(&mut self) {
        for _ in 0..self.waiting.len() {
            if self.turn.is_none()
                && let Some(caller) = self.waiting.pop_front()
            {
                self.on_call(caller.thread, caller.process);
                self.has_changed = true;
            }
        }
    }

    fn release(&mut self, fails: bool) {
        drop(self.trap.gate.set(&Gate::Open));
        self.trap.disarm();
        self.thaw(fails);
    }

    fn thaw(&mut self, fails: bool) {
        match self.trap.thaw() {
            Some(Caller { thread, process }) if fails => {
                let at = thread.position().ok();
                let decoded = at.and_then(|at| calls::decode(&self.decoder(thread), &at));
                for (_, op) in decoded.into_iter().flat_map(|(_, intent)| intent.ops()) {
                    if let Op::Sync { file, range, .. } = op {
                        self.disk.fail_sync(file.inode(), &range);
                        self.failed = Some(process);
                    }
                }
                drop(thread.fail_call(libc::EIO));
            }
            Some(caller) => self.waiting.push_front(caller),
            None => {}
        }
        self.has_changed = true;
        self.admit_waiting();
    }
}
