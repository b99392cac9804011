//! Runs scenarios on hosts, several at a time where the hosts are schism's own.
//!
//! The [`Runner`] owns the labs, the signals, the reuse of clusters and the safety stop. A list of trials, a search and the
//! shrinker only supply the next [`Job`].

mod board;
mod capacity;
mod limit;
pub(super) mod machine;
mod sequel;
mod signals;
pub(crate) mod station;

use std::collections::{BTreeMap, VecDeque};
use std::num::NonZero;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, mpsc};
use std::time::{Duration, Instant};

use checkers::Verdict;

use self::board::Board;
pub(crate) use self::board::Overview;
use self::capacity::Capacity;
pub(crate) use self::limit::Deadline;
use self::machine::Machine;
pub(super) use self::sequel::set_aside;
use self::station::{Event, Shape, Station, Work};
use super::Context;
use super::episodes::{Ended, Tenancy};
use super::live::HeldLog;
use super::progress::Mode;
use crate::hosts::image::{Layer, Recipe};
use crate::report::verdict::RunVerdict;
use crate::store::{self, StoreError};
use crate::systems::probe::Contact;
use crate::trial::Scenario;
use crate::trial::claim::Claim;

/// A run whose audit takes longer waits for its cluster.
const LONG_AUDIT: Duration = Duration::from_secs(15);
/// How often the machine and the signals are looked at.
const TICK: Duration = Duration::from_millis(100);

/// Why no more runs can be made.
#[derive(Debug, thiserror::Error, serde::Serialize, serde::Deserialize)]
pub(crate) enum RunnerError {
    /// This machine cannot have a lab.
    #[error("failed to {0}")]
    NoLab(String),
    /// A sentence.
    #[error("{0}")]
    Other(String),
}

impl From<StoreError> for RunnerError {
    fn from(error: StoreError) -> Self {
        Self::Other(format!("failed to {error}"))
    }
}

/// Why the runner starts no more jobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Halt {
    Interrupted,
    /// An attached system did not recover, or still has the data of a run.
    Unsafe,
}

/// A run to be made.
#[derive(Clone)]
pub(crate) struct Job {
    pub plan: Scenario,
    /// It exists, and is empty but for earlier attempts.
    pub directory: PathBuf,
    pub tenancy: Tenancy,
    pub deadline: Option<Deadline>,
}

/// A job that has ended.
pub(crate) struct Done {
    pub job: Job,
    pub verdict: RunVerdict,
    pub took: Duration,
    /// From the start of the load to the end of the final reads.
    pub tested: Duration,
    /// From the end of the load to the end of the run.
    pub audited: Duration,
    /// The longest time for which the audit saw no progress.
    pub quiet: Duration,
    pub slot: usize,
}

/// Finds the images of a scenario.
pub(crate) type Layers<'a> = dyn Fn(&Scenario) -> Result<Vec<Layer>, String> + 'a;

pub(crate) struct Settings<'a> {
    pub context: Context,
    /// How many runs at a time. None lets the runner choose.
    pub jobs: Option<NonZero<usize>>,
    /// The command that heals the user's own hosts.
    pub heal: Option<String>,
    /// Whether every lab gets disks, since a later episode may need them.
    pub disks: bool,
    /// Whether no run has a fault, so that no CPU time is kept for restarts and elections.
    pub is_calm: bool,
    pub layers: &'a Layers<'a>,
    pub warn: fn(&str),
    pub held_log: Option<HeldLog>,
}

struct Slot {
    station: Station,
    /// The episodes of the cluster that it still runs. Without any, there is no cluster.
    cluster: Vec<Scenario>,
    running: Option<Running>,
}

struct Running {
    job: Job,
    is_alone: bool,
    begun: Instant,
    /// When its load was last seen to run.
    loaded_at: Option<Instant>,
    is_loading: bool,
    /// What the board shows.
    line: String,
    /// For how long the machine was overloaded while other labs ran, too.
    crowded: Duration,
}

impl Running {
    fn audited(&self) -> Duration {
        let ended = self.loaded_at.filter(|_| !self.is_loading);
        ended.map_or(Duration::ZERO, |at| at.elapsed())
    }

    fn end(self, slot: usize, ended: Ended) -> Done {
        Done {
            took: self.begun.elapsed(),
            audited: self.audited(),
            job: self.job,
            verdict: ended.verdict,
            tested: ended.tested,
            quiet: ended.quiet,
            slot,
        }
    }
}

pub(crate) struct Runner<'a> {
    settings: Settings<'a>,
    slots: BTreeMap<usize, Slot>,
    slots_made: usize,
    /// Jobs that wait for room.
    waiting: VecDeque<Job>,
    /// Repeats that must run alone. They come last, since all other labs would idle until the longest run has ended.
    deferred: VecDeque<Job>,
    done: VecDeque<Done>,
    /// The runs that wait for their control runs.
    controlled: Vec<Done>,
    events: mpsc::Receiver<(usize, Event)>,
    sender: mpsc::Sender<(usize, Event)>,
    layers: Vec<(Vec<Recipe>, Vec<Layer>)>,
    machine: Machine,
    pub capacity: Capacity,
    board: Board,
    is_interrupted: Arc<AtomicBool>,
    /// When SIGTERM came.
    terminated_at: Arc<OnceLock<Instant>>,
    /// Once it is set, no more jobs start, since an attached system may be unhealthy.
    pub is_unsafe: bool,
    begun: Instant,
    /// [`Self::next`] waits no longer.
    pub deadline: Option<Instant>,
}

impl<'a> Runner<'a> {
    pub(crate) fn new(mut settings: Settings<'a>) -> Self {
        let progress = settings.context.progress.resolved();
        settings.context.progress = progress;
        let (machine, (sender, events)) = (Machine::new(), mpsc::channel());
        let jobs = match progress {
            Mode::Live => NonZero::new(1),
            _ => settings.jobs,
        };
        let terminated_at = Arc::default();
        Self {
            is_interrupted: signals::listen(&settings, Arc::clone(&terminated_at)),
            terminated_at,
            capacity: Capacity::new(
                jobs,
                settings.is_calm,
                checkers::cores(),
                machine::free_mb(),
            ),
            board: Board::new(progress),
            slots: BTreeMap::new(),
            slots_made: 0,
            waiting: VecDeque::new(),
            deferred: VecDeque::new(),
            done: VecDeque::new(),
            controlled: Vec::new(),
            layers: Vec::new(),
            is_unsafe: false,
            begun: Instant::now(),
            deadline: None,
            settings,
            events,
            sender,
            machine,
        }
    }

    fn close(&mut self) {
        self.board.erase();
        self.slots
            .values_mut()
            .for_each(|slot| slot.station.close());
        self.slots.clear();
    }

    fn running(&self) -> impl Iterator<Item = &Running> {
        self.slots.values().filter_map(|slot| slot.running.as_ref())
    }

    /// A run in which a node falls far behind takes all the load that it can get, so it counts twice.
    fn weight(&self) -> usize {
        let lags = (self.running()).filter_map(|one| one.job.plan.rounds()?.behind);
        self.running().count() + lags.filter(|_| self.settings.jobs.is_none()).count()
    }

    /// Runs that only wait for their clusters give way to others.
    fn has_room(&self) -> bool {
        let waiting = self.running().filter(|one| one.audited() > LONG_AUDIT);
        self.capacity.has_room(self.weight(), waiting.count())
    }

    /// Starts what there is room for, and takes one event. False if nothing runs.
    fn advance(
        &mut self,
        supply: &mut impl FnMut(&[Scenario], Duration) -> Result<Option<Job>, RunnerError>,
    ) -> Result<bool, RunnerError> {
        while self.halt().is_none()
            && self.has_room()
            && !self.running().any(|running| running.is_alone)
        {
            let free = self.slots.iter().filter(|(_, slot)| slot.running.is_none());
            let free = free.max_by_key(|(_, slot)| slot.cluster.len());
            if self.waiting.is_empty() {
                let job = supply(free.map_or(&[][..], |(_, slot)| &slot.cluster), self.now())?;
                self.waiting.extend(job);
            }
            let free = free.map(|(id, _)| *id);
            let is_alone = self
                .waiting
                .front()
                .is_none_or(|job| !has_own_hosts(&job.plan));
            if is_alone && self.running().next().is_some() {
                break;
            }
            let Some(job) = self
                .waiting
                .pop_front()
                .or_else(|| self.deferred.pop_front())
            else {
                break;
            };
            self.start(free, job, is_alone)?;
        }
        // The servers of a lab's last run go on until it gets the next one.
        self.slots
            .retain(|_, slot| slot.running.is_some() || !slot.cluster.is_empty());
        if self.running().next().is_none() {
            // After a halt they get none.
            self.done.extend(self.controlled.drain(..));
            return Ok(false);
        }
        self.end_late_runs()?;
        self.measure();
        let lines = self
            .slots
            .values()
            .filter_map(|slot| Some(&*slot.running.as_ref()?.line));
        self.board.draw(self.begun.elapsed(), lines);
        if let Ok((slot, event)) = self.events.recv_timeout(TICK) {
            self.take(slot, event)?;
        }
        Ok(true)
    }

    fn start(&mut self, free: Option<usize>, job: Job, is_alone: bool) -> Result<(), RunnerError> {
        let shape = self.shape(&job.plan)?;
        let free = free.and_then(|id| self.slots.remove_entry(&id));
        let (id, mut slot) = match free.filter(|(_, slot)| slot.station.fits(shape.as_ref())) {
            Some(free) => free,
            None => {
                self.slots_made += 1;
                let (id, sender) = (self.slots_made, self.sender.clone());
                let tell = Arc::new(move |event| drop(sender.send((id, event))));
                let station = Station::open(shape, &self.settings.context, tell)?;
                (
                    id,
                    Slot {
                        station,
                        cluster: Vec::new(),
                        running: None,
                    },
                )
            }
        };
        // An idle cluster takes memory and CPU time, too.
        if is_alone || self.running().count() + 1 >= self.capacity.limit() {
            self.slots.retain(|_, slot| slot.running.is_some());
        }
        let tenancy = match job.tenancy {
            Tenancy::Later if slot.cluster.is_empty() => Tenancy::First,
            tenancy => tenancy,
        };
        if tenancy != Tenancy::Later {
            slot.cluster.clear();
        }

        slot.station.begin(Work::Run {
            plan: Box::new(job.plan.clone()),
            left: job.deadline.map(|end| end.load.saturating_sub(self.now())),
            directory: job.directory.clone(),
            tenancy,
        });
        slot.running = Some(Running {
            line: format!(" {}   hosts", job.plan.name),
            job,
            is_alone,
            begun: Instant::now(),
            loaded_at: None,
            is_loading: false,
            crowded: Duration::ZERO,
        });
        self.slots.insert(id, slot);
        Ok(())
    }

    /// The lab that a scenario needs, if any. It has the images of that scenario alone.
    fn shape(&mut self, plan: &Scenario) -> Result<Option<Shape>, RunnerError> {
        if !plan.uses_lab() {
            return Ok(None);
        }
        let recipes = plan.images();
        let layers = match self.layers.iter().find(|(known, _)| *known == recipes) {
            Some((_, layers)) => layers.clone(),
            None => {
                self.board.erase();
                let layers = (self.settings.layers)(plan).map_err(RunnerError::Other)?;
                self.layers.push((recipes, layers.clone()));
                layers
            }
        };
        Ok(Some(Shape {
            nodes: plan.node_count(),
            disks: self.settings.disks || plan.needs_disks(),
            layers,
        }))
    }

    fn measure(&mut self) {
        let running = self.running().count();
        // The containers of an engine are no children of this process.
        let with_own =
            self.capacity.may_compete(running) && self.running().all(|one| one.job.plan.uses_lab());
        let Some(sample) = self.machine.sample(with_own) else {
            return;
        };
        let are_loaded = self
            .slots
            .values()
            .all(|slot| slot.running.is_none() || slot.station.has_had_load);
        self.capacity.learn(sample, self.weight(), are_loaded);
        if running > 1 && sample.is_overloaded() {
            let running = self
                .slots
                .values_mut()
                .filter_map(|slot| slot.running.as_mut());
            running.for_each(|running| running.crowded += machine::INTERVAL);
        }
    }

    fn take(&mut self, id: usize, event: Event) -> Result<(), RunnerError> {
        let Some(slot) = self.slots.get_mut(&id) else {
            return Ok(());
        };
        match event {
            Event::Progress { line, has_load } => {
                slot.station.has_had_load |= has_load;
                if let Some(running) = &mut slot.running {
                    running.line = line;
                    if std::mem::replace(&mut running.is_loading, has_load) {
                        running.loaded_at = Some(Instant::now());
                    }
                }
            }
            Event::Log(text) => {
                self.board.erase();
                match &self.settings.held_log {
                    Some(held) => drop(std::io::Write::write_all(
                        &mut held.clone(),
                        text.as_bytes(),
                    )),
                    None => (self.settings.warn)(text.trim_end()),
                }
            }
            Event::Ended(ended) => self.end(id, *ended?)?,
            Event::Met(_) => {}
            Event::Gone => {
                // Ctrl-C also reaches a lab that is starting, and may do so first.
                std::thread::sleep(TICK);
                let running = self.slots.remove(&id).and_then(|slot| slot.running);
                if let Some(running) = running.filter(|_| self.halt().is_none()) {
                    return Err(RunnerError::Other(format!(
                        "the lab of {} ended during its run; if memory ran out, try --jobs 1",
                        running.job.plan.name
                    )));
                }
            }
        }
        Ok(())
    }

    fn end(&mut self, id: usize, ended: Ended) -> Result<(), RunnerError> {
        let slot = self.slots.get_mut(&id).expect("its event was taken");
        let Some(running) = slot.running.take() else {
            return Ok(());
        };
        match ended.has_cluster {
            true => slot.cluster.push(running.job.plan.clone()),
            false => slot.cluster.clear(),
        }
        self.is_unsafe |= running.job.plan.is_attached() && !has_recovered(&ended.verdict);
        let was_crowded = running.crowded > running.begun.elapsed() / 4;
        self.follow(running.end(id, ended), was_crowded)
    }
}

/// Where the planner's jobs run: on hosts, or in virtual time.
pub(crate) trait Labs {
    /// The time since they were opened.
    fn now(&self) -> Duration;
    fn halt(&self) -> Option<Halt>;
    /// The next job that ends. `supply` is asked whenever there is room, with the episodes of the cluster that the job could continue, and the
    /// time. None when nothing runs and nothing is supplied.
    fn next(
        &mut self,
        supply: impl FnMut(&[Scenario], Duration) -> Result<Option<Job>, RunnerError>,
    ) -> Result<Option<Done>, RunnerError>;
    /// No episode continues the cluster of this one.
    fn retire_cluster(&mut self, done: &Done);
    /// Ends the jobs that have not ended, and removes their directories.
    fn abandon(&mut self) -> Result<(), RunnerError>;
}

impl Labs for Runner<'_> {
    fn now(&self) -> Duration {
        self.begun.elapsed()
    }

    fn halt(&self) -> Option<Halt> {
        match self.is_interrupted.load(Ordering::Relaxed) {
            true => Some(Halt::Interrupted),
            false => self.is_unsafe.then_some(Halt::Unsafe),
        }
    }

    fn next(
        &mut self,
        mut supply: impl FnMut(&[Scenario], Duration) -> Result<Option<Job>, RunnerError>,
    ) -> Result<Option<Done>, RunnerError> {
        while self.done.is_empty()
            && self.deadline.is_none_or(|end| Instant::now() < end)
            && self.advance(&mut supply)?
        {}
        self.board.erase();
        Ok(self.done.pop_front())
    }

    fn retire_cluster(&mut self, done: &Done) {
        if let Some(slot) = self
            .slots
            .get_mut(&done.slot)
            .filter(|slot| slot.running.is_none())
        {
            slot.cluster.clear();
        }
    }

    fn abandon(&mut self) -> Result<(), RunnerError> {
        let running = self.running().map(|running| running.job.directory.clone());
        let mut places = Vec::from_iter(running);
        let queued = self.waiting.drain(..).chain(self.deferred.drain(..));
        places.extend(queued.map(|job| job.directory));
        self.controlled.clear();
        self.close();
        Ok(places.iter().try_for_each(|place| store::remove(place))?)
    }
}

impl Drop for Runner<'_> {
    fn drop(&mut self) {
        self.close();
    }
}

/// The first contact with a system, on a cluster of its own. None if that does not start: the first trial will say why, and
/// keep the logs.
pub(crate) fn meet(plan: &Scenario, settings: &Settings<'_>) -> Option<Contact> {
    let shape = match plan.uses_lab() {
        true => Some(Shape {
            nodes: plan.node_count(),
            disks: false,
            layers: (settings.layers)(plan).ok()?,
        }),
        false => None,
    };
    Station::once(shape, &settings.context, Work::Meet(Box::new(plan.clone()))).ok()?
}

/// Whether no other run can meet it on its hosts.
pub(crate) fn has_own_hosts(plan: &Scenario) -> bool {
    !plan.is_attached() && (plan.uses_lab() || plan.project().is_some())
}

fn has_recovered(verdict: &RunVerdict) -> bool {
    verdict
        .claim(Claim::RECOVERS)
        .is_some_and(|of| of.verdict != Verdict::Violated)
        && verdict.unrecovered().is_none()
}
