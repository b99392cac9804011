//! A bank: money is moved between accounts while others read all of them.
//!
//! | f | argument | result when ok |
//! |---|---|---|
//! | `transfer` | `{from, to, amount}`: two accounts, and an amount different from all others of the run | the argument; it fails if the balance does not suffice |
//! | `read` | nil | the map from every account to its balance |
//!
//! The accounts are "a1" to "a8", each with a balance of [`OPENING`] before the first operation. A read, like a transfer, is one transaction.
//! Amounts are unique, which names a transfer that was applied by half. They are large enough to empty an account within
//! a few dozen transfers, and grow in a long run.
//!
//! **Detects**: money that is made or lost, and by which transfer; missing accounts; balances
//! below zero.

use checkers::history::{F, Value};
use checkers::invariants::{Bank, Overdraft};
use rand::RngExt;

use crate::generator::{Invocation, from_fn};
use crate::load::{Values, percent};
use crate::{Options, Workload};

/// How many accounts there are.
pub const ACCOUNTS: u32 = 8;

/// What each holds before the first operation.
pub const OPENING: i64 = 100_000;

/// The amount of the transfer with this number, from 1. It shuffles each block of numbers.
fn amount(number: i64) -> i64 {
    const BLOCK: i64 = OPENING * 2 / 5;
    /// Coprime to the block, and near its golden section.
    const STRIDE: i64 = 24_721;
    number / BLOCK * BLOCK + number % BLOCK * STRIDE % BLOCK
}

/// The name of an account, from zero on.
#[must_use]
pub fn account(place: u32) -> String {
    format!("a{}", place + 1)
}

/// The workload, as a value: [`Options::read_percent`] says how much is read.
#[must_use]
pub fn workload(options: &Options) -> Workload {
    let reads = options.read_percent.min(100);
    let mut numbers = Values::default();
    let next = from_fn(move |ctx| {
        if percent(ctx.rng, reads) {
            return Some(Invocation::new(F::new("read"), None, Value::Nil));
        }
        let from = ctx.rng.random_range(0..ACCOUNTS);
        let to = (from + ctx.rng.random_range(1..ACCOUNTS)) % ACCOUNTS;
        let transfer = Value::map([
            ("from", Value::str(&account(from))),
            ("to", Value::str(&account(to))),
            ("amount", Value::Int(amount(numbers.fresh()))),
        ]);
        Some(Invocation::new(F::new("transfer"), None, transfer))
    });
    let bank = Bank {
        total: Some(OPENING * i64::from(ACCOUNTS)),
        accounts: Some((0..ACCOUNTS).map(account).collect()),
    };
    Workload::new("bank", next, vec![Box::new(bank), Box::new(Overdraft)])
}

#[cfg(test)]
mod tests {
    #[test]
    fn amounts_are_positive_and_unique() {
        let mut amounts = Vec::from_iter((1..120_000).map(super::amount));
        amounts.sort_unstable();
        assert!(amounts.into_iter().eq(1..120_000));
    }
}
