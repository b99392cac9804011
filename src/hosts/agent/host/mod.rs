//! The agent's server, and the command that passes requests to it.

mod clock;
mod container;
pub(super) mod delay;
mod disk;
mod files;
mod firewall;
mod forward;
mod growth;
mod hold;
mod job;
mod processes;
mod sys;
mod syscalls;
mod tracer;
mod vdso;
mod watch;

use serde_json::json;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use rustix::fs::{FlockOperation, flock};

use self::job::{Running, Stage};
use super::direct;
use super::files::{BOOT_ID, FRESH_ID, Order};
use super::{Job, PLACE, Request, Response};
use crate::hosts::held;

/// How long a job may take to start or to end.
const LIMIT: Duration = Duration::from_secs(20);
/// The boot id since the last power loss.
const NEW_BOOT_ID: &str = "/run/schism-agent/boot-id";

pub(super) fn main() -> u8 {
    let done = match std::env::args_os().nth(2).unwrap_or_default().to_str() {
        Some("serve") => serve(),
        Some(word @ ("container" | "disk")) => {
            let done = match word {
                "disk" => disk::main().map(|()| 0),
                _ => container::main(),
            };
            return done
                .unwrap_or_else(|error| writeln!(io::stderr(), "{error}").map_or(1, |()| 126));
        }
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
    for request in io::stdin().lines() {
        let request = request?;
        if let Ok(poll) = serde_json::from_str::<super::poll::Poll>(&request) {
            io::stdout().write_all(format!("{}\n", json!(poll.run()?)).as_bytes())?;
            continue;
        }
        // Each run makes the directory anew.
        std::env::set_current_dir(PLACE)?;
        let (mut server, mut response) = (connect()?, Vec::new());
        server.write_all(request.as_bytes())?;
        server.shutdown(Shutdown::Write)?;
        // A server that dies gives an empty response.
        drop(server.read_to_end(&mut response));
        response.push(b'\n');
        io::stdout().write_all(&response)?;
    }
    Ok(())
}

/// Becomes the command in the remaining arguments, which stops for the tracer at its file calls.
fn run_traced(is_step: bool) -> io::Result<()> {
    let process = std::process::id().cast_signed();
    tell_tracer(Order::Follow { process, is_step })?;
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

fn tell_tracer(order: Order) -> io::Result<()> {
    let mut server = UnixStream::connect(format!("{PLACE}/socket"))?;
    server.write_all(&serde_json::to_vec(&Request::Files(order))?)?;
    server.shutdown(Shutdown::Write)?;
    let response = serde_json::from_reader::<_, Response>(server)?;
    response.map(drop).map_err(io::Error::other)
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
        let mut server = Command::new("./schism")
            .args(["agent", "serve"])
            .stdin(OwnedFd::from(UnixListener::bind("socket")?))
            .stdout(Stdio::null())
            .stderr(File::create("log")?)
            .spawn()?;
        thread::spawn(move || server.wait());
        UnixStream::connect("socket")
    })
}

fn serve() -> io::Result<()> {
    rustix::process::setsid()?;
    let listener = UnixListener::from(rustix::stdio::stdin().try_clone_to_owned()?);
    let server = Arc::new(Server {
        jobs: Mutex::default(),
        tables: Mutex::default(),
        tracer: tracer::spawn(),
    });
    let leases = Arc::clone(&server);
    thread::spawn(move || {
        loop {
            thread::sleep(Duration::from_millis(500));
            held(&leases.tables).expire();
        }
    });
    // Its pool keeps the threads between requests.
    let threads = tokio::runtime::Builder::new_current_thread().build()?;
    loop {
        let (server, (client, _)) = (Arc::clone(&server), listener.accept()?);
        threads.spawn_blocking(move || server.converse(client));
    }
}

struct Server {
    jobs: Mutex<BTreeMap<String, Arc<Running>>>,
    tables: Mutex<firewall::Tables>,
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
                let replaced = held(&self.jobs).insert(name, Arc::clone(&running));
                self.start(job, Arc::clone(&running))?;
                replaced.iter().for_each(|job| job.end());
                running.reach(Stage::InForce, LIMIT)
            }
            Request::Wait { name, limit } => {
                let job = held(&self.jobs).get(&name).cloned();
                job.ok_or("the job is gone")?.effect(limit)
            }
            Request::End { name } => {
                let job = held(&self.jobs).remove(&name);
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
            Request::Direct(order) => self
                .carry_out(order)
                .map(|done| Some(done.to_string()))
                .map_err(|error| error.to_string()),
            Request::Hello => Ok(Some(
                json!(super::Abilities {
                    has_nftables: held(&self.tables).works(),
                    is_in_lab: fs::exists(super::IN_LAB).unwrap_or(false)
                })
                .to_string(),
            )),
            Request::Quit => {
                held(&self.tables).clear();
                for job in held(&self.jobs).values() {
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
            Job::Forward { from, to } => {
                thread::spawn(move || running.finish(forward::run(from, to, &running)))
            }
            Job::Growth(files) => {
                thread::spawn(move || running.finish(growth::run(&files, &running)))
            }
            Job::Clock { .. } | Job::SlowSync { .. } => {
                return self.tracer.start(job, running);
            }
        };
        Ok(())
    }

    fn carry_out(&self, order: direct::Order) -> io::Result<serde_json::Value> {
        use direct::Order::{
            Addresses, CopyDisk, Count, Discover, Find, FirstLine, Install, Probe, Reset, Signal,
            States,
        };
        Ok(match order {
            Addresses => {
                let control = std::env::var("SSH_CONNECTION")
                    .ok()
                    .and_then(|words| words.split(' ').next()?.parse::<std::net::IpAddr>().ok());
                json!((crate::hosts::docker::sidecar::server::addresses()?, control))
            }
            Install {
                table,
                chains,
                lease,
            } => held(&self.tables).install(&table, &chains, lease)?.into(),
            Reset(table) => {
                held(&self.tables).reset(&table);
                serde_json::Value::Null
            }
            Count { table, removes } => {
                let counters = held(&self.tables).count(&table)?;
                if removes {
                    held(&self.tables).remove(&table)?;
                }
                json!(counters)
            }
            Probe(all, wait) => all.iter().map(|to| firewall::reaches(to, wait)).collect(),
            States(ids) => processes::states(&ids).into(),
            Find(pid_file) => processes::find(&pid_file)?.into(),
            Discover(pid_file, port) => processes::discover(&pid_file, port).into(),
            Signal { .. } if fs::exists(crate::hosts::footprint::PROCESSES)? => {
                serde_json::Value::Null
            }
            Signal {
                pid_file,
                pause_file,
                signal,
            } => processes::send(&pid_file, &pause_file, &signal)?.into(),
            FirstLine(file) => fs::read_to_string(file)
                .unwrap_or_default()
                .lines()
                .next()
                .into(),
            CopyDisk(name) => disk::copy(&name, true)?.into(),
        })
    }
}
