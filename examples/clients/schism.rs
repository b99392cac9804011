//! Clients for schism in Rust: one module, which needs only `serde_json`. Call [`serve`].
//!
//! Each client has a thread, so an async driver needs only `runtime.block_on` in both closures.
//! Standard output is for schism: log with `eprintln!`. Never try an operation twice.
#![allow(dead_code, reason = "a client uses only what it needs")]

use std::cell::Cell;
use std::collections::hash_map::{Entry, HashMap};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

pub use serde_json::{Value, json};

/// What became of an operation that did not succeed. `?` gives `Unknown`.
#[derive(Debug)]
pub enum Error {
    /// It certainly did not happen, and never will.
    Fail(String),
    /// The same, because a `cas` or `create` found another value.
    Mismatch,
    /// The same, because this node does not lead; with the name of the one that does, if known.
    NotLeader(Option<String>),
    /// It may have happened. The connection is dropped.
    Unknown(String),
}

impl<E: std::fmt::Display> From<E> for Error {
    fn from(error: E) -> Self {
        Self::Unknown(error.to_string())
    }
}

/// One of the nodes under test. With `client.chooses`, it is empty but for final reads.
pub struct Node<'a> {
    pub name: &'a str,
    pub address: &'a str,
    pub port: u16,
    /// The greeting of schism, with `nodes`, `options` and `accounts`.
    pub run: &'a Value,
}

pub struct Op<'a> {
    pub f: &'a str,
    pub key: &'a str,
    /// Its argument: a number, or `[old, new]` for a `cas`.
    pub value: &'a Value,
    /// Whether it wants what this node itself holds.
    pub is_final: bool,
    /// Whether a follower must refuse this read.
    pub must_lead: bool,
    pub timeout: Duration,
    raw: Cell<Option<String>>,
}

impl Op<'_> {
    /// Keeps the server's raw response, which findings show.
    pub fn attach(&self, response: impl ToString) {
        self.raw.set(Some(response.to_string()));
    }
}

/// Answers until standard input ends. `open` connects to one node, and `act` does one operation.
/// A `cas` or `create` returns true, or false if it found another value.
/// `speaks` names the operations; add "final-read" if `act` reads locally when `op.is_final`.
pub fn serve<C>(
    speaks: &[&str],
    open: impl Fn(&Node<'_>) -> Result<C, Error> + Sync,
    act: impl Fn(&mut C, &Op<'_>) -> Result<Value, Error> + Sync,
) -> ! {
    let lines = std::io::stdin().lines().map_while(Result::ok);
    let mut messages = lines.map_while(|line| line.parse::<Value>().ok());
    let run = messages.next().unwrap_or_default();
    let local = Vec::from_iter(speaks.iter().filter_map(|f| f.strip_prefix("final-")));
    let ready =
        json!({"type": "ready", "protocol": 1, "speaks": speaks, "local": local, "clients": 10000});
    println!("{ready}");
    std::thread::scope(|scope| {
        let mut clients = HashMap::new();
        for message in messages {
            let client = message["client"].as_u64();
            if message["type"] == "close" {
                clients.remove(&client);
            } else if message["type"] == "invoke" {
                let orders = clients.entry(client).or_insert_with(|| {
                    let (orders, asks) = channel();
                    scope.spawn(|| work(&run, asks, &open, &act));
                    orders
                });
                drop(orders.send(message));
            }
        }
        // A client that hangs must not keep the process alive.
        std::process::exit(0)
    })
}

fn text<'a>(object: &'a Value, name: &str) -> &'a str {
    object[name].as_str().unwrap_or_default()
}

fn node<'a>(run: &'a Value, name: &'a str) -> Node<'a> {
    let mut nodes = run["nodes"].as_array().into_iter().flatten();
    let node = nodes
        .find(|node| node["name"] == name)
        .unwrap_or(&Value::Null);
    Node {
        name,
        address: text(node, "address"),
        port: node["port"].as_u64().unwrap_or(0) as u16,
        run,
    }
}

/// A count or a status could mean either outcome of a comparison.
fn compared(f: &str, result: Value) -> Result<Value, Error> {
    match (f, result.as_bool()) {
        ("cas" | "create", Some(false)) => Err(Error::Mismatch),
        ("cas" | "create", None) => {
            eprintln!("{f} must return true or false, not {result}");
            std::process::exit(1)
        }
        _ => Ok(result),
    }
}

fn work<C>(
    run: &Value,
    asks: Receiver<Value>,
    open: impl Fn(&Node<'_>) -> Result<C, Error>,
    act: impl Fn(&mut C, &Op<'_>) -> Result<Value, Error>,
) {
    let mut links = HashMap::new();
    for ask in asks {
        let name = text(&ask, "node");
        let op = Op {
            f: text(&ask, "f"),
            key: text(&ask, "key"),
            value: &ask["value"],
            is_final: ask["final"] == true,
            must_lead: ask["must_lead"] == true,
            timeout: Duration::from_millis(ask["timeout_ms"].as_u64().unwrap_or(0)),
            raw: Cell::new(None),
        };
        let done = catch_unwind(AssertUnwindSafe(|| match links.entry(name.to_owned()) {
            Entry::Occupied(link) => act(link.into_mut(), &op),
            Entry::Vacant(place) => match open(&node(run, name)) {
                Err(Error::Unknown(why) | Error::Fail(why)) => {
                    Err(Error::Fail(format!("could not connect: {why}")))
                }
                link => act(place.insert(link?), &op),
            },
        }));
        let done = done.unwrap_or_else(|_| Err("the client panicked".into()));
        let mut answer = match done.and_then(|result| compared(op.f, result)) {
            Ok(value) => json!({"type": "ok", "value": value}),
            Err(Error::Fail(why)) => json!({"type": "fail", "error": why}),
            Err(Error::Mismatch) => json!({"type": "fail", "error": "mismatch"}),
            Err(Error::NotLeader(leader)) => json!({"type": "fail", "leader": leader}),
            Err(Error::Unknown(why)) => json!({"type": "info", "error": why}),
        };
        answer["id"] = ask["id"].clone();
        answer["raw"] = json!(op.raw.take());
        println!("{answer}");
        if answer["type"] == "info" {
            links.remove(name);
        }
    }
}
