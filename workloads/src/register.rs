//! Registers: a few keys at a time, each retired after so many writes.
//!
//! | f | argument | result when ok |
//! |---|---|---|
//! | `read` | nil | a whole number, or nil: the key is absent |
//! | `write` | a whole number, different from all others of the run | the argument |
//! | `cas` | the list `[old, new]`: becomes `new`, different from all others of the run, if it is `old`; `old` may be nil | the argument |
//!
//! `key` is text: "r1", "r2", and so on. Retiring keeps the history of each key short, so that
//! an operation of unknown outcome is forgotten, and it spreads the load over many keys, so
//! that every moment of the run leaves keys whose last write was near it: those are the ones
//! that show a loss.
//!
//! After recovery the operator reads every key on every node: see [`finals`](crate::finals).
//!
//! **Detects**: reads that no order of the operations explains, stale reads and by how much,
//! acknowledged writes that are lost, values that come from nowhere, outages.

use checkers::history::{Op, Value};
use checkers::{Availability, Checker, Linearizable, Loss, Stale};
use rand::rngs::ChaCha8Rng;

use crate::generator::Invocation;
use crate::load::{Load, Rotation, Values, on, percent};
use crate::{Options, Workload};

/// How often a key is read after its last write, before it is retired.
const LAST_READS: u32 = 3;

/// The workload, as a value.
#[must_use]
pub fn workload(options: &Options) -> Workload {
    Workload::new("register", Load::new(options, 0, 0), checkers())
}

/// Everything that can be judged of registers.
pub(crate) fn checkers() -> Vec<Box<dyn Checker>> {
    vec![
        Box::new(Linearizable::default()),
        Box::new(Loss),
        Box::new(Stale::default()),
        Box::new(Availability),
    ]
}

/// What is known of a register.
#[derive(Debug, Default)]
struct Seen {
    /// How often it was read after its last write.
    last_reads: u32,
    /// The value that was last seen in it.
    value: Value,
}

/// The registers in use.
#[derive(Debug)]
pub(crate) struct Registers {
    registers: Rotation<Seen>,
    read_percent: u32,
    cas_percent: u32,
}

impl Registers {
    pub(crate) fn new(options: &Options) -> Self {
        Self {
            registers: Rotation::new("r", options.active_keys, options.writes_per_key),
            read_percent: options.read_percent.min(100),
            cas_percent: options.cas_percent.min(100),
        }
    }

    pub(crate) fn invocation(&mut self, values: &mut Values, rng: &mut ChaCha8Rng) -> Invocation {
        let place = self.registers.pick(rng);
        let reads = self.registers.is_done(place) || percent(rng, self.read_percent);
        self.ask(place, reads, values, rng)
    }

    /// How many are in use.
    pub(crate) fn len(&self) -> usize {
        self.registers.len()
    }

    /// The key of the register at that place.
    pub(crate) fn key(&self, place: usize) -> &Value {
        self.registers.key(place)
    }

    /// The place of the register with this key, while it is in use.
    pub(crate) fn place(&self, key: &Value) -> Option<usize> {
        self.registers.place(key)
    }

    /// A read of the register at that place, or else a change; also a read if it had all its writes.
    pub(crate) fn ask(
        &mut self,
        place: usize,
        reads: bool,
        values: &mut Values,
        rng: &mut ChaCha8Rng,
    ) -> Invocation {
        let is_done = self.registers.is_done(place);
        let register = self.registers.at(place);
        let invocation = if is_done || reads {
            register.state.last_reads += u32::from(is_done);
            on(&register.key, "read", Value::Nil)
        } else {
            register.changes += 1;
            let new = Value::Int(values.fresh());
            if percent(rng, self.cas_percent) {
                let pair = Value::List(vec![register.state.value.clone(), new]);
                on(&register.key, "cas", pair)
            } else {
                on(&register.key, "write", new)
            }
        };
        let last_reads = register.state.last_reads;
        if self.registers.is_done(place) && (self.read_percent == 0 || last_reads >= LAST_READS) {
            self.registers.retire(place);
        }
        invocation
    }

    /// An operation that did not happen does not count towards the register's retirement.
    pub(crate) fn take_back(&mut self, op: &Op) {
        match op.f.as_str() {
            "write" | "cas" => self.registers.take_back(op),
            "read" => {
                if let Some(register) = self.registers.of(op) {
                    let last_reads = &mut register.state.last_reads;
                    *last_reads = last_reads.saturating_sub(1);
                }
            }
            _ => {}
        }
    }

    /// Remembers what a register was seen to hold, for compare-and-set to expect.
    pub(crate) fn learn(&mut self, op: &Op) {
        let value = match op.f.as_str() {
            "read" | "write" => &op.value,
            "cas" => match op.value.as_list() {
                Some([_, new]) => new,
                _ => return,
            },
            _ => return,
        };
        if let Some(register) = self.registers.of(op) {
            register.state.value = value.clone();
        }
    }
}
