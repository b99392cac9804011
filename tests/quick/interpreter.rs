//! The event loop with clients in memory: what it records, and when it ends.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use checkers::history::{F, History, Kind, Value};
use schism::run::interpreter::{
    InterpretError, Interpreter, Progress, Recorder, Roles, Script, Seeds,
};
use schism::run::real_time::RealTime;
use schism::store::{Journal, read_history};
use schism::systems::client::{Client, Connect, Outcome, Reply};
use workloads::generator::{Invocation, list};

use crate::support::place::Place;

fn write(value: i64) -> Invocation {
    Invocation::new(F::new("write"), None, Value::Int(value))
}

/// Answers by the value asked: of the writes below 100 every tenth panics, hangs or fails.
struct Fickle {
    opened: Arc<AtomicU32>,
}

struct FickleClient;

impl Connect for Fickle {
    type Client = FickleClient;

    fn open(&self, _: usize, _: u32) -> FickleClient {
        self.opened.fetch_add(1, Ordering::Relaxed);
        FickleClient
    }
}

impl Client for FickleClient {
    async fn invoke(&mut self, op: &Invocation, _: Duration) -> Reply {
        let number = op.value.as_int().unwrap_or(0);
        let outcome = match number % 10 {
            _ if number >= 100 => Outcome::Ok(Value::Nil),
            0 => panic!("a bug of the client"),
            1 => pending().await,
            2 => Outcome::Fail("refused".into()),
            _ => Outcome::Ok(Value::Nil),
        };
        Reply {
            outcome,
            node: None,
        }
    }
}

async fn one_leader() -> Roles {
    tokio::time::sleep(Duration::from_millis(5)).await;
    Ok(Value::str("n1"))
}

/// With `observe`, the roles are asked for once, at the start.
async fn play(
    recorder: &mut Recorder,
    writes: u32,
    observe: bool,
    roles: impl AsyncFn() -> Roles + Copy + 'static,
) -> (Result<Progress, InterpretError>, u32) {
    let opened = Arc::new(AtomicU32::new(0));
    let connect = Fickle {
        opened: Arc::clone(&opened),
    };
    let mut world = RealTime::new(connect, 4, move || async move { roles().await });
    let mut interpreter = Interpreter::new(4, &Seeds::new(1));
    let script = Script {
        load: &mut list((0..i64::from(writes)).rev().map(write)),
        timeout: Duration::from_millis(20),
        observe: observe.then_some(Duration::from_hours(1)),
        stop: &AtomicBool::new(false),
        progress: &mut |_, _| {},
    };
    let done = interpreter.run(&mut world, recorder, script).await;
    (done, opened.load(Ordering::Relaxed))
}

#[tokio::test(flavor = "multi_thread")]
async fn every_operation_ends_and_the_history_keeps_its_laws() {
    let mut recorder = Recorder::new(None);
    let (done, opened) = play(&mut recorder, 100, false, one_leader).await;
    done.unwrap();
    let history = History::new(recorder.finish().0.ops()).unwrap();
    let calls: Vec<_> = history.calls().collect();
    let count = |kind| calls.iter().filter(|call| call.outcome() == kind).count();
    assert_eq!(
        (count(Kind::Ok), count(Kind::Fail), count(Kind::Info)),
        (70, 10, 20)
    );
    assert!(
        calls.iter().all(|call| call.complete.is_some()),
        "even a panic closes its operation"
    );
    // Each of the 20 unknown outcomes ends a process; a client is opened when it is first used.
    assert!(
        (20..=24).contains(&opened),
        "{opened} clients for 4 workers and 20 crashes"
    );
}

/// Takes every write and forgets it.
struct Forgetful;

impl Connect for Forgetful {
    type Client = Self;

    fn open(&self, _: usize, _: u32) -> Self {
        Self
    }
}

impl Client for Forgetful {
    async fn invoke(&mut self, _: &Invocation, _: Duration) -> Reply {
        Reply {
            outcome: Outcome::Ok(Value::Nil),
            node: None,
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_contradiction_ends_a_load_that_is_watched() {
    let mut recorder = Recorder::new(None);
    recorder.watch.get_or_insert_default().stops = true;
    let mut world = RealTime::new(Forgetful, 1, pending);
    let mut interpreter = Interpreter::new(1, &Seeds::new(1));
    // Writes and reads by turns, without end.
    let read = || Invocation::new(F::new("read"), None, Value::Nil);
    let turns = (1..).step_by(2).flat_map(|value| [write(value), read()]);
    let script = Script {
        load: &mut list(turns),
        timeout: Duration::from_millis(20),
        observe: None,
        stop: &AtomicBool::new(false),
        progress: &mut |_, _| {},
    };
    interpreter
        .run(&mut world, &mut recorder, script)
        .await
        .unwrap();
    let why = recorder.watch.take().unwrap().first.unwrap().what;
    assert!(why.contains("stale-read"), "{why}");
    // A write, a read of nothing; what began before the loop looked is waited for.
    let ops = recorder.finish().0.ops();
    assert!((4..=8).contains(&ops.len()), "{ops:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn roles_are_recorded_as_pairs_beside_the_load() {
    let mut recorder = Recorder::new(None);
    let (done, _) = play(&mut recorder, 50, true, one_leader).await;
    done.unwrap();
    let history = History::new(recorder.finish().0.ops()).unwrap();
    let values: Vec<Value> = history.nemesis().map(|op| op.value.clone()).collect();
    assert_eq!(values, [Value::Nil, Value::str("n1")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_loop_that_stood_still_says_so() {
    let mut recorder = Recorder::new(None);
    let stand_still = async || {
        std::thread::sleep(Duration::from_millis(300));
        Ok(Value::Nil)
    };
    let (done, _) = play(&mut recorder, 50, true, stand_still).await;
    // It looks at the clock every tenth of a second.
    assert!(done.unwrap().late >= 150_000_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_question_for_the_roles_ends_the_run() {
    let mut recorder = Recorder::new(None);
    let (done, _) = play(&mut recorder, 1_000_000, true, async || {
        Err("explode".into())
    })
    .await;
    assert!(done.unwrap_err().to_string().contains("explode"));
    assert!(
        recorder
            .finish()
            .0
            .ops()
            .iter()
            .any(|op| op.error.is_some()),
        "the failure is in the history"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_recorded_before_a_kill_can_be_read() {
    let place = Place::new("journal");
    let file = place.0.join("history.jsonl.zst");
    let mut recorder = Recorder::new(Some(Journal::create(&file).unwrap()));
    play(&mut recorder, 30_000, false, one_leader)
        .await
        .0
        .unwrap();
    let (in_memory, written) = recorder.finish();
    written.unwrap();
    assert!(in_memory.is_empty(), "the history is on disk alone");
    let whole = std::fs::read(&file).unwrap();
    let read = read_history(&file).unwrap();
    let ops = read.ops;
    assert!(ops.len() == 60_000 && !read.truncated);
    // As after `kill -9`, or a full disk: the file ends anywhere.
    for share in [1, 50, 90, 99] {
        std::fs::write(&file, &whole[..whole.len() * share / 100]).unwrap();
        let read = read_history(&file).unwrap();
        assert!(read.truncated && read.ops.len() < ops.len());
        assert_eq!(read.ops, ops[..read.ops.len()]);
        History::new(read.ops).unwrap();
    }
}
