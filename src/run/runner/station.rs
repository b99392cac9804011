//! Where the runner makes one run at a time: a thread, or for a lab a process, since only a whole process can enter one.
//!
//! That process is this program again. It exchanges lines of JSON with the runner over a socket, and ends with its lab as soon
//! as the socket closes. So nothing is left, however the runner ends.

use std::io::{self, BufRead, BufReader, Write};
use std::net::Shutdown;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tracing::level_filters::LevelFilter;

use super::{RunnerError, signals};
use crate::hosts::held;
use crate::hosts::image::Layer;
use crate::hosts::inventory::Host;
use crate::hosts::lab::{self, Entered, LabSpec, UserNamespace};
use crate::run::Context;
use crate::run::episodes::{Ended, Episodes, Tenancy};
use crate::secrets::{self, Vault};
use crate::systems::probe::Contact;
use crate::trial::Scenario;

/// The argument that makes this program a station.
const WORD: &str = "lab-station";
/// A run's futures are large.
const STACK: usize = 16 << 20;

/// What a lab is made of.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Shape {
    pub nodes: usize,
    pub disks: bool,
    pub layers: Vec<Layer>,
}

impl Shape {
    /// See [`lab::enter`].
    pub(crate) fn enter(self) -> Result<Entered, RunnerError> {
        let user_namespace = if self.disks {
            UserNamespace::Never
        } else {
            UserNamespace::IfPossible
        };
        lab::enter(&LabSpec {
            nodes: self.nodes,
            disks: self.disks,
            layers: self.layers,
            user_namespace,
            halt_at: None,
        })
        .map_err(|error| RunnerError::NoLab(error.to_string()))
    }
}

#[derive(Serialize, Deserialize)]
pub(super) enum Work {
    Run {
        plan: Box<Scenario>,
        /// Until the budget ends its load.
        left: Option<Duration>,
        directory: PathBuf,
        tenancy: Tenancy,
    },
    /// The first contact with a scenario's system, which also measures its pace.
    Meet(Box<Scenario>),
    /// Only shows that the lab has booted.
    Nothing,
}

#[derive(Serialize, Deserialize)]
struct Opening {
    shape: Shape,
    context: Context,
    secrets: Vault,
    log_level: String,
}

#[derive(Serialize, Deserialize)]
enum Order {
    Begin(Work),
    Interrupt,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Event {
    Progress {
        line: String,
        has_load: bool,
    },
    Log(String),
    Ended(Result<Box<Ended>, RunnerError>),
    Met(Option<Contact>),
    /// The station has ended.
    Gone,
}

type Tell = Arc<dyn Fn(Event) + Send + Sync>;

/// Dropping it waits until it has left nothing.
pub(super) struct Station {
    link: Link,
    stop: Arc<AtomicBool>,
    pub has_had_load: bool,
}

enum Link {
    Thread(Option<mpsc::Sender<Work>>, Option<JoinHandle<()>>),
    Lab(Shape, UnixStream, Child),
}

/// If the other side is gone, the reader notices.
fn send(mut socket: &UnixStream, message: &impl Serialize) {
    match serde_json::to_string(message) {
        Ok(line) => drop(socket.write_all((line + "\n").as_bytes())),
        Err(_) => drop(socket.shutdown(Shutdown::Both)),
    }
}

/// None at the end.
fn receive<T: DeserializeOwned>(socket: &mut impl BufRead) -> Option<Result<T, RunnerError>> {
    let mut line = String::new();
    socket
        .read_line(&mut line)
        .ok()
        .filter(|_| line.ends_with('\n'))?;
    Some(
        serde_json::from_str(&line)
            .map_err(|error| RunnerError::Other(format!("failed to talk to a lab: {error}"))),
    )
}

impl Station {
    pub(super) fn open(
        shape: Option<Shape>,
        context: &Context,
        tell: Tell,
    ) -> Result<Self, RunnerError> {
        let context = Context {
            stop: Arc::default(),
            ..context.clone()
        };
        let stop = Arc::clone(&context.stop);
        let link = match shape {
            Some(shape) => Link::lab(shape, context, tell),
            None => Link::thread(context, tell),
        };
        let link =
            link.map_err(|error| RunnerError::Other(format!("failed to start a run: {error}")))?;
        Ok(Self {
            link,
            stop,
            has_had_load: false,
        })
    }

    /// Opens a station for one piece of work that is no run, and waits for its result.
    pub(super) fn once(
        shape: Option<Shape>,
        context: &Context,
        work: Work,
    ) -> Result<Option<Contact>, RunnerError> {
        let (sender, events) = mpsc::channel();
        let mut station = Self::open(
            shape,
            context,
            Arc::new(move |event| drop(sender.send(event))),
        )?;
        station.begin(work);
        match events
            .iter()
            .find(|one| !matches!(one, Event::Log(_) | Event::Progress { .. }))
        {
            Some(Event::Met(contact)) => Ok(contact),
            Some(Event::Ended(Err(error))) => Err(error),
            _ => Err(RunnerError::NoLab("boot a lab".to_owned())),
        }
    }

    pub(super) fn fits(&self, wanted: Option<&Shape>) -> bool {
        match (&self.link, wanted) {
            _ if self.stop.load(Ordering::Relaxed) => false,
            (Link::Thread(..), None) => true,
            (Link::Lab(own, ..), Some(wanted)) => {
                own.nodes >= wanted.nodes
                    && own.disks == wanted.disks
                    && own.layers == wanted.layers
            }
            _ => false,
        }
    }

    pub(super) fn begin(&mut self, work: Work) {
        match &self.link {
            Link::Thread(sender, _) => drop(sender.as_ref().map(|sender| sender.send(work))),
            Link::Lab(_, socket, _) => send(socket, &Order::Begin(work)),
        }
    }

    /// Ends the load. The run still heals its faults, and is judged.
    pub(super) fn interrupt(&mut self) {
        if let (false, Link::Lab(_, socket, _)) =
            (self.stop.swap(true, Ordering::Relaxed), &self.link)
        {
            send(socket, &Order::Interrupt);
        }
    }

    /// A lab ends at once. Other hosts are healed first.
    pub(super) fn close(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        match &mut self.link {
            Link::Thread(sender, _) => *sender = None,
            Link::Lab(_, socket, _) => drop(socket.shutdown(Shutdown::Both)),
        }
    }
}

impl Drop for Station {
    fn drop(&mut self) {
        self.close();
        match &mut self.link {
            Link::Thread(_, thread) => drop(thread.take().map(JoinHandle::join)),
            Link::Lab(_, _, process) => drop(process.wait()),
        }
    }
}

impl Link {
    fn thread(context: Context, tell: Tell) -> io::Result<Self> {
        let (sender, work) = mpsc::channel();
        let thread = thread::Builder::new().stack_size(STACK).spawn(move || {
            drop(catch_unwind(AssertUnwindSafe(|| {
                serve(Vec::new(), context, &work, &tell)
            })));
            tell(Event::Gone);
        })?;
        Ok(Self::Thread(Some(sender), Some(thread)))
    }

    fn lab(shape: Shape, context: Context, tell: Tell) -> io::Result<Self> {
        let (socket, other) = UnixStream::pair()?;
        let process = Command::new(std::env::current_exe()?)
            .arg0(&context.program)
            .arg(WORD)
            .stdin(OwnedFd::from(other))
            .spawn()?;
        let opening = Opening {
            shape: shape.clone(),
            context,
            secrets: secrets::export(),
            log_level: LevelFilter::current().to_string(),
        };
        send(&socket, &opening);
        let mut events = BufReader::new(socket.try_clone()?);
        thread::spawn(move || {
            while let Some(event) = receive(&mut events) {
                tell(event.unwrap_or_else(|error| Event::Ended(Err(error))));
            }
            tell(Event::Gone);
        });
        Ok(Self::Lab(shape, socket, process))
    }
}

fn serve(lab: Vec<Host>, mut context: Context, work: &mpsc::Receiver<Work>, tell: &Tell) {
    let relay = Arc::clone(tell);
    context.relay = Some(Arc::new(move |line, has_load| {
        relay(Event::Progress { line, has_load })
    }));
    let mut episodes = match Episodes::new(lab, context) {
        Ok(episodes) => episodes,
        Err(error) => return tell(Event::Ended(Err(error))),
    };
    for work in work {
        tell(match work {
            Work::Run {
                plan,
                left,
                directory,
                tenancy,
            } => Event::Ended(episodes.run(&plan, left, &directory, tenancy).map(Box::new)),
            Work::Meet(plan) => Event::Met(episodes.meet(&plan)),
            Work::Nothing => Event::Met(None),
        });
    }
}

/// Sends each line of the log to the runner.
#[derive(Clone)]
pub(crate) struct Log(Tell);

impl Write for Log {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        self.0(Event::Log(secrets::scrub(&String::from_utf8_lossy(line))));
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Is the station of a lab if the command line asks for it; returns the exit code then.
pub(crate) fn main(log_to: impl FnOnce(LevelFilter, Log)) -> Option<u8> {
    std::env::args_os()
        .skip(1)
        .eq([WORD])
        .then(|| in_lab(log_to).unwrap_or(crate::exit::INTERNAL))
}

fn in_lab(log_to: impl FnOnce(LevelFilter, Log)) -> Option<u8> {
    // No step or client may inherit the socket.
    let socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned().ok()?);
    rustix::stdio::dup2_stdin(std::fs::File::open("/dev/null").ok()?).ok()?;
    let mut orders = BufReader::new(socket.try_clone().ok()?);
    let Opening {
        shape,
        context,
        secrets,
        log_level,
    } = receive(&mut orders)?.ok()?;
    let socket = Mutex::new(socket);
    let tell: Tell = Arc::new(move |event| send(&held(&socket), &event));
    secrets::import(secrets);
    log_to(log_level.parse().ok()?, Log(Arc::clone(&tell)));
    let lab = match shape
        .enter()
        .map_err(|error| tell(Event::Ended(Err(error))))
        .ok()?
    {
        Entered::Outside(code) => return Some(code),
        Entered::Inside(lab) => lab,
    };
    // The runner gets them, too, and decides.
    signals::on_each(drop);
    let (sender, work) = mpsc::channel();
    let (stop, refuse) = (Arc::clone(&context.stop), Arc::clone(&tell));
    thread::spawn(move || {
        while let Some(order) = receive(&mut orders) {
            match order {
                Ok(Order::Begin(work)) => drop(sender.send(work)),
                Ok(Order::Interrupt) => stop.store(true, Ordering::Relaxed),
                Err(error) => refuse(Event::Ended(Err(error))),
            }
        }
        std::process::exit(0);
    });
    let context = Context {
        lab: Some(lab.directory().to_owned()),
        ..context
    };
    serve(lab.hosts().to_vec(), context, &work, &tell);
    None
}
