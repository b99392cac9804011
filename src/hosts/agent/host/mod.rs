//! The agent's server, and the command that passes a request to it.

mod clock;
mod delay;
mod files;
mod growth;
mod hold;
mod job;
mod sys;
mod syscalls;
mod tracer;
mod vdso;
mod watch;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use rustix::fs::{FlockOperation, flock};

use self::job::{Running, Stage};
use super::files::{BOOT_ID, FRESH_ID, Order};
use super::{Job, PLACE, Request, Response};

/// How long a job may take to start or to end.
const LIMIT: Duration = Duration::from_secs(20);
/// The boot id since the last power loss.
const NEW_BOOT_ID: &str = "/run/schism-agent/boot-id";

pub(super) fn main() -> u8 {
    let done = match std::env::args_os().nth(2).unwrap_or_default().to_str() {
        Some("serve") => serve(),
        Some("trace-server") => run_traced(false),
        Some("trace-step") => run_traced(true),
        _ => pass_on(),
    };
    done.map_or_else(
        |error| {
            drop(writeln!(
                io::stderr(),
                "the agent failed in {PLACE}: {error}"
            ));
            1
        },
        |()| 0,
    )
}

fn pass_on() -> io::Result<()> {
    std::env::set_current_dir(PLACE)?;
    let mut server = connect()?;
    io::copy(&mut io::stdin(), &mut server)?;
    server.shutdown(Shutdown::Write)?;
    io::copy(&mut server, &mut io::stdout())?;
    io::stdout().flush()
}

/// Becomes the command in the remaining arguments, which stops for the tracer at its file calls.
fn run_traced(is_step: bool) -> io::Result<()> {
    let process = std::process::id().cast_signed();
    let mut server = UnixStream::connect(format!("{PLACE}/socket"))?;
    server.write_all(&serde_json::to_vec(&Request::Files(Order::Follow {
        process,
        is_step,
    }))?)?;
    server.shutdown(Shutdown::Write)?;
    serde_json::from_reader::<_, Response>(server)?.map_err(io::Error::other)?;
    let mut words = std::env::args_os().skip(3);
    let mut command = Command::new(words.next().unwrap_or_default());
    // A host that is a container may forbid mounts.
    if fs::exists(NEW_BOOT_ID)?
        && let Err(error) = sys::cover(BOOT_ID, NEW_BOOT_ID)
    {
        writeln!(io::stderr(), "schism could not change the boot id: {error}")?;
    }
    // LeakSanitizer would trace its own process, which can have only one tracer.
    command.env(
        "LSAN_OPTIONS",
        std::env::var("LSAN_OPTIONS").unwrap_or_default() + ":detect_leaks=0",
    );
    sys::filter_calls(&mut command, files::filter()?);
    Err(command.args(words).exec())
}

fn renew_boot_id() -> io::Result<()> {
    fs::write(NEW_BOOT_ID, fs::read(FRESH_ID)?)?;
    fs::set_permissions(NEW_BOOT_ID, fs::Permissions::from_mode(0o644))
}

/// Starts the server unless it runs. It gets its socket as standard input.
fn connect() -> io::Result<UnixStream> {
    let lock = File::open(".")?;
    flock(&lock, FlockOperation::LockExclusive)?;
    UnixStream::connect("socket").or_else(|_| {
        drop(fs::remove_file("socket"));
        Command::new("./schism")
            .args(["agent", "serve"])
            .stdin(OwnedFd::from(UnixListener::bind("socket")?))
            .stdout(Stdio::null())
            .stderr(File::create("log")?)
            .spawn()?;
        UnixStream::connect("socket")
    })
}

fn serve() -> io::Result<()> {
    rustix::process::setsid()?;
    let listener = UnixListener::from(rustix::stdio::stdin().try_clone_to_owned()?);
    let server = Arc::new(Server {
        jobs: Mutex::default(),
        tracer: tracer::spawn(),
    });
    loop {
        let (server, (client, _)) = (Arc::clone(&server), listener.accept()?);
        thread::spawn(move || server.converse(client));
    }
}

struct Server {
    jobs: Mutex<BTreeMap<String, Arc<Running>>>,
    /// A process can have only one tracer, so one thread has all jobs that need it.
    tracer: tracer::Handle,
}

impl Server {
    fn converse(&self, mut client: UnixStream) -> io::Result<()> {
        let mut text = Vec::new();
        client.read_to_end(&mut text)?;
        let request = serde_json::from_slice(&text).map_err(|error| error.to_string());
        let response = request.and_then(|request| self.respond(request));
        client.write_all(&serde_json::to_vec(&response)?)
    }

    fn respond(&self, request: Request) -> Response {
        match request {
            Request::Start { name, job, lease } => {
                let running = Arc::new(Running::new(lease));
                let replaced = self.jobs().insert(name, Arc::clone(&running));
                self.start(job, Arc::clone(&running))?;
                replaced.iter().for_each(|job| job.end());
                running.reach(Stage::InForce, LIMIT)
            }
            Request::Wait { name, limit } => {
                let job = self.jobs().get(&name).cloned();
                job.ok_or("the job is gone")?.effect(limit)
            }
            Request::End { name } => {
                let job = self.jobs().remove(&name);
                job.map_or(Ok(None), |job| {
                    job.end();
                    job.reach(Stage::Undone, LIMIT)
                })
            }
            Request::Files(order @ Order::Cut(_)) => {
                let forgotten = self.tracer.ask(order)?;
                renew_boot_id().map_err(|error| format!("{NEW_BOOT_ID}: {error}"))?;
                Ok(forgotten)
            }
            Request::Files(order) => self.tracer.ask(order),
            Request::Hello => Ok(None),
            Request::Quit => {
                for job in self.jobs().values() {
                    job.end();
                    drop(job.reach(Stage::Undone, LIMIT / 10));
                }
                std::process::exit(0)
            }
        }
    }

    fn start(&self, job: Job, running: Arc<Running>) -> Result<(), String> {
        match job {
            Job::Watch(job) => thread::spawn(move || running.finish(watch::run(&job, &running))),
            Job::Delay(job) => thread::spawn(move || running.finish(delay::run(&job, &running))),
            Job::Hold(job) => thread::spawn(move || running.finish(hold::run(&job, &running))),
            Job::Growth(files) => {
                thread::spawn(move || running.finish(growth::run(&files, &running)))
            }
            Job::Clock { .. } | Job::SlowSync { .. } => {
                return self.tracer.start(job, running);
            }
        };
        Ok(())
    }

    fn jobs(&self) -> MutexGuard<'_, BTreeMap<String, Arc<Running>>> {
        self.jobs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
