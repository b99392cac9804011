//! The table of operations: for each function that schism knows, its role and whether it reads or
//! writes. Clients, runs, readers and checkers all ask here.

use super::operations::Role;
use super::{Calls, transactions};
use crate::history::Value;
use crate::history::dictionary::Act;

/// What an operation does to the data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Access {
    /// It changes nothing.
    Reads,
    /// If it succeeds, the system has accepted a write.
    Writes,
    /// It removes what it returns. It also succeeds on an empty object, so it proves no write.
    Takes,
    /// It concerns a client or a node, not the data.
    Neither,
}

/// A row of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Function {
    /// Its name in histories.
    pub name: &'static str,
    /// What checkers take it for.
    pub role: Role,
    /// What it does to the data; for a transaction, the most that it can do.
    pub access: Access,
    /// Whether it needs an argument. If not, a record with one value gives the result.
    pub has_argument: bool,
    /// Whether a healthy system refuses or aborts it under contention.
    pub is_conditional: bool,
}

const fn row(name: &'static str, role: Role, access: Access) -> Function {
    Function {
        name,
        role,
        access,
        has_argument: true,
        is_conditional: false,
    }
}

impl Function {
    const fn bare(mut self) -> Self {
        self.has_argument = false;
        self
    }

    const fn conditional(mut self) -> Self {
        self.is_conditional = true;
        self
    }

    /// The whole table.
    pub fn all() -> impl Iterator<Item = &'static Self> + Clone {
        FUNCTIONS.iter()
    }

    /// The row of a function, if schism knows it.
    #[must_use]
    pub fn named(name: &str) -> Option<&'static Self> {
        FUNCTIONS.iter().find(|function| function.name == name)
    }
}

use Access::{Neither, Reads, Takes, Writes};

static FUNCTIONS: [Function; 41] = [
    row("read", Role::Read, Reads).bare(),
    row("write", Role::Write, Writes),
    row("cas", Role::Cas, Writes).conditional(),
    row("get", Role::Get, Reads).bare(),
    row("put", Role::Put, Writes),
    row("delete", Role::Delete, Writes),
    row("add", Role::Add, Writes),
    row("remove", Role::Remove, Writes),
    row("contains", Role::Contains, Reads),
    row("read-set", Role::ReadSet, Reads).bare(),
    row("increment", Role::Increment, Writes).conditional(),
    row("decrement", Role::Decrement, Writes),
    row("append", Role::Append, Writes),
    row("enqueue", Role::Enqueue, Writes),
    row("dequeue", Role::Dequeue, Takes).bare(),
    row("drain", Role::Drain, Takes).bare(),
    row("push", Role::Push, Writes),
    row("pop", Role::Pop, Takes).bare(),
    row("acquire", Role::Acquire, Writes).conditional(),
    row("release", Role::Release, Writes).conditional(),
    row("send", Role::Send, Writes),
    row("poll", Role::Poll, Reads),
    row("assign", Role::Assign, Neither),
    row("subscribe", Role::Subscribe, Neither),
    row("txn", Role::Transaction, Writes).conditional(),
    row("insert", Role::Insert, Writes).conditional(),
    row("transfer", Role::Transfer, Writes).conditional(),
    row("generate", Role::Generate, Writes).bare(),
    row("guarded-write", Role::GuardedWrite, Writes).conditional(),
    row("guarded-read", Role::GuardedRead, Reads).bare(),
    row("final-read", Role::FinalRead, Reads).bare(),
    row("final-read-set", Role::FinalReadSet, Reads).bare(),
    row("final-read-counter", Role::FinalReadCounter, Reads).bare(),
    row("node-log", Role::NodeLog, Neither),
    row("resolve", Role::Resolve, Neither),
    row("status", Role::Status, Neither),
    row("broadcast", Role::Add, Writes),
    // A change stream is a log.
    row("publish", Role::Send, Writes),
    row("watch", Role::Poll, Reads),
    row("grant", Role::Other, Writes),
    row("renew", Role::Other, Writes),
];

impl Access {
    /// What an invocation does. An unknown function may write.
    #[must_use]
    pub fn of(f: &str, argument: &Value) -> Self {
        let reads = |step: &Value| {
            let act = step.as_list().and_then(|step| step.first()?.as_str());
            matches!(act.and_then(Act::of), Some(Act::Read | Act::Scan))
        };
        match Function::named(f) {
            Some(function) if function.role == Role::Transaction => match argument.as_list() {
                Some(steps) if steps.iter().all(reads) => Reads,
                _ => Writes,
            },
            Some(function) => function.access,
            None => Writes,
        }
    }
}

impl Calls {
    /// [`Access::of`] each call, in order.
    pub fn accesses(&self) -> impl Iterator<Item = Access> {
        let functions: Vec<_> = self.fs.list().iter().map(|f| Function::named(f)).collect();
        let reads = |act, _, _| matches!(act, Act::Read | Act::Scan);
        let calls = (0..).zip(&self.f);
        calls.map(move |(call, f)| match functions[usize::from(*f)] {
            Some(function) if function.role != Role::Transaction => function.access,
            Some(_) if transactions::steps(self, call, false, reads) => Reads,
            _ => Writes,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_transaction_reads_only_if_all_its_steps_do() {
        for (f, argument, access) in [
            ("txn", r#"[["r",1,null],["scan",[1,2],null]]"#, Reads),
            ("txn", r#"[["r",1,null],["w",1,2]]"#, Writes),
            ("dequeue", "null", Takes),
            ("guarded-read", "null", Reads),
            ("spread", "null", Writes),
        ] {
            let argument: Value = serde_json::from_str(argument).unwrap();
            assert_eq!(Access::of(f, &argument), access, "{f} {argument}");
        }
    }
}
