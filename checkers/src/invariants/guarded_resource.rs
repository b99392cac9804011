//! A resource that refuses old tokens; the page is `checkers/pages/guarded-resource.md`.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use super::ordered::{Entry, sweep};
use crate::by_object::ObjectChecker;
use crate::calls::objects::{Object, Unreadable};
use crate::calls::operations::Role;
use crate::calls::{Calls, NEVER};
use crate::explain::short;
use crate::findings::Findings;
use crate::history::Kind;
use crate::history::dictionary::NIL;
use crate::sorting::sort_by_number;

/// Once it has accepted a token, a resource accepts none that is lower.
#[derive(Clone, Copy, Debug, Default)]
pub struct GuardedResource;

/// The writes of one token and value.
#[derive(Clone, Copy, Debug, Default)]
struct Writers {
    /// The first that may have been accepted, and how many may have been.
    accepted: Option<u32>,
    count: usize,
    refused: Option<u32>,
}

/// The token of `{token, value}`.
fn token(calls: &Calls, number: u32) -> Option<i64> {
    calls.int(calls.part(number, "token")?)
}

impl ObjectChecker for GuardedResource {
    const NAME: &'static str = "guarded-resource";
    const OBJECTS: &'static str = "resources";
    const NEEDS: &'static str = "guarded-write of a token and a value";
    const COUNTS_CONTRADICTIONS: bool = true;
    const FIGURES: &'static [&'static str] = &[
        "writes_accepted",
        "stale_writes_refused",
        "stale_writes_accepted",
    ];
    type Memory = ();

    fn judges(&self, object: &Object<'_>) -> bool {
        let roles = object.history.objects().roles();
        roles.contains(&Role::GuardedWrite)
            && object.has_any(&[Role::GuardedWrite, Role::GuardedRead])
    }

    fn check_object(
        &self,
        resource: &Object<'_>,
        (): &mut (),
        findings: &mut Findings,
    ) -> Result<(), Unreadable> {
        let history = resource.history;
        // Writes that were accepted, or seen later; what shows that a token was accepted; and
        // writes that were refused.
        let (mut accepted, mut evidence, mut refused) = (Vec::new(), Vec::new(), Vec::new());
        let mut writers: FxHashMap<u32, Writers> = FxHashMap::default();
        for call in resource.with_role(Role::GuardedWrite) {
            let number = history.argument[call as usize];
            let Some(token) = token(history, number) else {
                findings.count("unreadable", 1);
                findings
                    .unexplained
                    .add(call, "it needs {token, value} as its argument");
                continue;
            };
            let writers = writers.entry(number).or_default();
            let entry = Entry::new(history, call, token);
            match history.outcome[call as usize] {
                Kind::Fail => {
                    writers.refused.get_or_insert(call);
                    refused.push(entry);
                    continue;
                }
                Kind::Ok => accepted.push(entry),
                Kind::Info | Kind::Invoke => {}
            }
            writers.accepted.get_or_insert(call);
            writers.count += 1;
        }
        evidence.extend_from_slice(&accepted);
        // By call: the one that wrote what it read, or that read what it wrote.
        let mut beside: BTreeMap<u32, u32> = BTreeMap::new();
        for reader in resource
            .with_role(Role::GuardedRead)
            .filter(|call| history.is_ok(*call))
        {
            let number = history.result(reader);
            let Some(token) = token(history, number) else {
                findings.count("unreadable", usize::from(number != NIL));
                if number != NIL {
                    findings
                        .unexplained
                        .add(reader, "it needs {token, value} as its result");
                }
                continue;
            };
            let writers = writers.get(&number).copied().unwrap_or_default();
            let read = Entry::new(history, reader, token);
            let in_time = |writer: &u32| u64::from(history.begins[*writer as usize]) <= read.ends;
            let Some(writer) = writers.accepted.filter(in_time) else {
                from_nowhere(resource, reader, writers.refused, findings);
                continue;
            };
            evidence.push(read);
            beside.insert(reader, writer);
            // It was seen, so it happened.
            if writers.count == 1
                && history.ends[writer as usize] == NEVER
                && beside.insert(writer, reader).is_none()
            {
                accepted.push(Entry::new(history, writer, token));
            }
        }
        sort_by_number(&mut accepted, |write| write.call);
        findings.count("writes_accepted", accepted.len());
        sweep(&evidence, &accepted, &mut |sooner, later| {
            if later.value < sooner.value {
                findings.count("stale_writes_accepted", 1);
                findings.violation(resource, "stale-token-accepted", || {
                    let both = [sooner.call, later.call];
                    let others = both.iter().filter_map(|call| beside.get(call));
                    let conclusion = format!(
                        "A write with token {} was accepted. A later write with the lower token \
                         {} was accepted too.",
                        sooner.value, later.value
                    );
                    (both.iter().chain(others).copied().collect(), conclusion)
                });
            }
        });
        sweep(&evidence, &refused, &mut |sooner, later| {
            let is_stale = later.value < sooner.value;
            findings.count("stale_writes_refused", usize::from(is_stale));
        });
        Ok(())
    }

    fn lacks(&self, count: &dyn Fn(&str) -> usize) -> Option<String> {
        if count("stale_writes_accepted") + count("stale_writes_refused") == 0 {
            let why = "needs a write with a lower token after a higher one was accepted: no \
                       client tried";
            Some(why.to_owned())
        } else {
            None
        }
    }
}

/// A read of what no client wrote, or only one that was refused.
fn from_nowhere(resource: &Object<'_>, reader: u32, refused: Option<u32>, findings: &mut Findings) {
    let history = resource.history;
    let value = || short(&history.value(history.result(reader)));
    match refused {
        Some(writer) => findings.violation(resource, "refused-write-visible", || {
            let conclusion = format!(
                "The write of {} was refused, but a read returned it.",
                value()
            );
            (vec![writer, reader], conclusion)
        }),
        None => findings.violation(resource, "phantom-read", || {
            (vec![reader], format!("No client wrote {}.", value()))
        }),
    }
}
