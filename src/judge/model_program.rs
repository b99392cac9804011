//! A model in any language: a program that maps a state and an operation to the possible next states.
//!
//! `docs/own-model.md` has the protocol.

use crate::hosts::held;
use std::collections::HashMap;
use std::fmt;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use checkers::calls::Calls;
use checkers::history::Process;
use checkers::spec::Operation;
use checkers::{Budget, Checker, Report, Spec};
use rustix::process::{Pid, Signal, kill_process_group};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};

const PATIENCE: Duration = Duration::from_secs(10);
const LONGEST_ANSWER: u64 = 16 << 20;

/// The program's first line.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Header {
    #[serde(deserialize_with = "Json::deserialize")]
    initial: Json,
    #[serde(default)]
    by_key: bool,
    #[serde(default)]
    reads: Vec<String>,
    #[serde(default)]
    processes: bool,
}

/// JSON with sorted keys, so that equal states have equal text.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct State(Arc<str>);

impl State {
    fn of(mut json: Json) -> Self {
        json.sort_all_objects();
        Self(json.to_string().into())
    }
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.160}", self.0)
    }
}

/// Runs a shell command as the model. If the program fails, the claim is undecided.
pub(super) struct ModelProgram(pub(super) String);

impl Checker for ModelProgram {
    fn name(&self) -> &str {
        "linearizable"
    }

    fn judge(&self, calls: &Calls, budget: &Budget) -> Report {
        self.search(calls, budget).unwrap_or_else(|why| {
            Report::undecided(self.name(), format!("the model program {why}"))
        })
    }
}

impl ModelProgram {
    fn search(&self, calls: &Calls, budget: &Budget) -> Result<Report, String> {
        let program = Running::start(&self.0, budget)
            .map_err(|error| format!("cannot be started: {error}"))?;
        let header: Header = program.ask("", "a first line like {\"initial\": 0}")?;
        let program = Arc::new(Mutex::new(program));
        let shared = Arc::clone(&program);
        let step = move |state: &State, operation: &Operation| held(&shared).step(state, operation);
        let mut spec = Spec::new(State::of(header.initial), step).with_reads(header.reads);
        if header.by_key {
            spec = spec.by_key();
        }
        if header.processes {
            spec = spec.with_processes();
        }
        let report = spec.judge(calls, budget);
        held(&program).finish().map(|()| report)
    }
}

struct Running {
    child: Child,
    requests: Option<Sender<String>>,
    answers: Receiver<String>,
    budget: Budget,
    cache: HashMap<(State, Operation), Vec<State>>,
    cached_bytes: usize,
    failure: Option<String>,
}

impl Running {
    fn start(command: &str, budget: &Budget) -> std::io::Result<Self> {
        let mut child = Command::new("/bin/sh")
            .args(["-c", command])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .process_group(0)
            .spawn()?;
        let (mut input, output) = child
            .stdin
            .take()
            .zip(child.stdout.take())
            .expect("both are pipes");
        let ((requests, to_write), (read, answers)) = (mpsc::channel::<String>(), mpsc::channel());
        // Both pipes can block for ever.
        std::thread::spawn(move || {
            let mut output = BufReader::new(output);
            let mut pass_on = || {
                let mut line = Vec::new();
                output
                    .by_ref()
                    .take(LONGEST_ANSWER)
                    .read_until(b'\n', &mut line)
                    .ok()
                    .filter(|length| *length > 0)?;
                read.send(String::from_utf8_lossy(&line).into_owned()).ok()
            };
            for request in to_write {
                input.write_all(request.as_bytes()).ok()?;
                pass_on()?;
            }
            drop(input);
            pass_on()
        });
        Ok(Self {
            child,
            requests: Some(requests),
            answers,
            budget: budget.clone(),
            cache: HashMap::new(),
            cached_bytes: 0,
            failure: None,
        })
    }

    fn ask<T: DeserializeOwned>(&self, request: &str, expected: &str) -> Result<T, String> {
        // If it cannot be sent, there is no answer either.
        drop(
            self.requests
                .as_ref()
                .map(|requests| requests.send(request.to_owned())),
        );
        let (asked, what) = (Instant::now(), || {
            format!("{expected}{:.200}", request.trim_end())
        });
        loop {
            return Err(
                match self.answers.recv_timeout(Duration::from_millis(200)) {
                    Ok(line) => match serde_json::from_str(&line) {
                        Ok(answer) => return Ok(answer),
                        Err(error) => format!(
                            "printed `{:.80}` instead of {} ({error})",
                            line.trim_end(),
                            what()
                        ),
                    },
                    Err(RecvTimeoutError::Disconnected) => {
                        format!("ended before it printed {}", what())
                    }
                    Err(_) if asked.elapsed() < PATIENCE && !self.budget.is_spent() => continue,
                    Err(_) => format!("did not print {} in time; it must flush each line", what()),
                },
            );
        }
    }

    fn step(&mut self, state: &State, operation: &Operation) -> Vec<State> {
        let question = (state.clone(), operation.clone());
        if let Some(known) = self.cache.get(&question) {
            return known.clone();
        }
        if self.failure.is_some() {
            return Vec::new();
        }
        let kind = if operation.result.is_some() {
            "ok"
        } else {
            "info"
        };
        let mut op = json!({"f": operation.f, "key": operation.key, "value": operation.value, "type": kind, "result": operation.result});
        if let Some(Process::Client(number)) = operation.process {
            op["process"] = number.into();
        }
        let request = format!("{{\"state\":{},\"op\":{op}}}\n", state.0);
        let next = self
            .ask::<Vec<Json>>(&request, "a list of states for ")
            .map_err(|why| self.failure = Some(why));
        let next: Vec<State> = next
            .unwrap_or_default()
            .into_iter()
            .map(State::of)
            .collect();
        self.cached_bytes +=
            256 + request.len() + next.iter().map(|state| state.0.len()).sum::<usize>();
        if self.cached_bytes > self.budget.max_bytes() / 4 {
            (self.cache, self.cached_bytes) = (HashMap::new(), 0);
        }
        self.cache.insert(question, next.clone());
        next
    }

    /// A line too many means that answers were taken for other requests.
    fn finish(&mut self) -> Result<(), String> {
        self.requests = None;
        self.failure.take().map_or(Ok(()), Err)?;
        match self.answers.recv_timeout(Duration::from_secs(1)) {
            Ok(_) => Err(
                "printed more than one line for a request; use standard error for its log"
                    .to_owned(),
            ),
            Err(_) => Ok(()),
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _already_ended = kill_process_group(Pid::from_child(&self.child), Signal::KILL);
        drop(self.child.wait());
    }
}
