//! Each case spoils one thing in a stored run that is held.

use std::path::Path;
use std::time::Duration;

use checkers::calls::Calls;
use checkers::history::{History, Kind, Op, Value};
use serde_json::{Value as Data, json};

use super::*;
use crate::nemesis::fault::Trigger;
use crate::store;
use crate::trial::Scenario;
use crate::trial::evidence::{Evidence, Source};
use crate::trial::scenario::Purpose;
use crate::trial::situation::Situation;

/// Five Raft nodes, whose leader n3 is partitioned once.
#[derive(Clone)]
struct Stored {
    plan: Scenario,
    ops: Vec<Op>,
}

impl Stored {
    fn read() -> Self {
        let run = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("tests/releases/131dab0/runs/standard/raft-deposed-leader-s1");
        let read = store::read_history(&run.join(store::HISTORY)).unwrap();
        Self {
            plan: Scenario::load(&run.join("plan.toml")).unwrap(),
            ops: read.history().unwrap().0.into_ops(),
        }
    }

    fn evidence(self) -> Evidence {
        let calls = Calls::of(&History::new(self.ops).unwrap());
        Evidence::of(&self.plan, &calls, Source::Stored, None, None)
    }

    fn last(&mut self, f: &str) -> &mut Op {
        self.ops.iter_mut().rfind(|op| op.f == f).unwrap()
    }

    /// Sets a field in the value of the last event of that name.
    fn set(&mut self, f: &str, path: &str, new: Data) {
        let mut value = json!(self.last(f).value);
        *path
            .split('.')
            .fold(&mut value, |value, name| &mut value[name]) = new;
        self.last(f).value = serde_json::from_value(value).unwrap();
    }

    fn fail(&mut self, error: &str, which: fn(&Op) -> bool) {
        for op in self
            .ops
            .iter_mut()
            .filter(|op| op.kind == Kind::Ok && which(op))
        {
            (op.kind, op.error) = (Kind::Fail, Some(error.to_owned()));
        }
    }

    /// These nodes end with the first value of a register that was written again later.
    fn set_back(&mut self, is_behind: fn(&str) -> bool) {
        self.set("evidence", "settling.leaders", json!(["n1"]));
        let first = self
            .ops
            .iter()
            .find(|op| op.f == "write" && op.kind == Kind::Ok)
            .unwrap()
            .clone();
        for op in &mut self.ops {
            if op.f == "final-read"
                && op.kind == Kind::Ok
                && op.key == first.key
                && op.node.as_deref().is_some_and(is_behind)
            {
                op.value = first.value.clone();
            }
        }
    }

    fn add_unfired_fault(&mut self) {
        let mut fault = self.plan.faults[0].clone();
        fault.reaction.when = Some(Trigger::NewLeader);
        self.plan.faults.push(fault);
    }
}

type Case = (Cause, Severity, fn(&mut Stored));

#[rustfmt::skip]
const CASES: &[Case] = &[
    (Cause::HarnessFailed, Severity::NotValid, |run| run.last("heal").error = Some("no route".into())),
    (Cause::EndedEarly, Severity::CutShort, |run| run.last("phase").value = Value::str("interrupted")),
    (Cause::EndedEarly, Severity::CutShort, |run| run.ops.truncate(1000)),
    (Cause::Untested, Severity::Partial, |run| run.set("partition", "untested", json!("why"))),
    (Cause::NothingAtStake, Severity::Partial, |run| {
        run.plan.purpose = Purpose::Standard;
        run.plan.system = Scenario::of_named("etcd").unwrap().system;
        let fault = run.last("partition").index;
        let early = run.ops.iter_mut().filter(|op| op.index < fault && op.kind == Kind::Ok && op.f != "read");
        early.skip(3).for_each(|op| op.kind = Kind::Fail);
    }),
    (Cause::FaultWithoutEffect, Severity::Partial, |run| {
        run.plan.purpose = Purpose::Standard;
        run.set("partition", "proven", json!(false));
    }),
    (Cause::FaultWithoutEffect, Severity::NotValid, |run| run.ops.retain(|op| op.f != "partition")),
    (Cause::UnfeltPartition, Severity::NotValid, |run| run.set("evidence", "seen.dropped-by-fault", json!([[1, 0]]))),
    (Cause::UnfeltPartition, Severity::NotValid, |run| {
        run.plan.purpose = Purpose::Episode;
        run.set("evidence", "seen.dropped-by-fault", json!([]));
    }),
    (Cause::ShortFault, Severity::Partial, |run| {
        run.plan.faults[0].reaction.heal_when = None;
        run.plan.faults[0].lasts = Duration::from_secs(9);
    }),
    (Cause::UnfiredTrigger, Severity::Partial, Stored::add_unfired_fault),
    (Cause::Unanswered, Severity::Partial, |run| run.fail("busy", |op| op.index > 600)),
    (Cause::TooSlow, Severity::Partial, |run| run.fail("timed out", |op| op.f == "read")),
    (Cause::TooSlow, Severity::Partial, |run| run.fail("no answer in time", |op| op.f == "read")),
    (Cause::FailingLoad, Severity::Partial, |run| run.fail("status 400: no answer in time", |op| op.f == "read")),
    (Cause::TooFewWrites, Severity::Partial, |run| run.ops.retain(|op| op.f != "write" && op.f != "cas")),
    (Cause::IdleShard, Severity::Partial, |run| {
        run.set("evidence", "layout", json!({"nodes": ["n1", "n6"], "data": 2, "shards": [[0], [1]]}));
        run.set("partition", "groups", json!([["n6"], ["n1"]]));
    }),
    (Cause::IdleGenerator, Severity::Partial, |run| {
        run.plan.system = Scenario::of_named("etcd").unwrap().system;
        run.plan.system.described_mut().unwrap().load = crate::settings::read("run = 'bench'").ok();
        run.set("evidence", "own.batches", json!({"ok": 50, "last-ms": 900}));
    }),
    (Cause::Unsettled, Severity::Partial, |run| run.set("evidence", "settling.stable", json!(false))),
    (Cause::Unsettled, Severity::Partial, |run| run.set("evidence", "settling.leaders", json!(["n3", "n4"]))),
    (Cause::Unsettled, Severity::Partial, |run| run.set("evidence", "settling.unready", json!({"n1": "down"}))),
    (Cause::Unsettled, Severity::Partial, |run| run.set_back(|node| node == "n1")),
    (Cause::ReplicasDiffer, Severity::Partial, |run| run.set_back(|node| node != "n1")),
    (Cause::ReplicasDiffer, Severity::Partial, |run| run.last("final-read").value = Value::Nil),
    (Cause::SurvivalUnchecked, Severity::Partial, |run| run.set("evidence", "seen.nodes", json!(0))),
    (Cause::SurvivalUnchecked, Severity::Partial, |run| run.set("evidence", "writes.attempts", json!(0))),
    (Cause::Unserved, Severity::Partial, |run| run.set("evidence", "unserved", json!("n3 takes no writes"))),
    (Cause::MissedSituation, Severity::Partial, |run| run.plan.reach.push(Situation::AllKilled)),
];

#[test]
fn each_rule_doubts_the_run_that_lacks_its_evidence() {
    let good = Stored::read();
    let found = CASES.iter().map(|(.., spoil)| {
        let mut run = good.clone();
        spoil(&mut run);
        run.evidence()
            .holds()
            .err()
            .map(|doubt| (doubt.cause, doubt.severity))
    });
    let expected = CASES.iter().map(|case| Some((case.0, case.1)));
    assert_eq!(Vec::from_iter(found), Vec::from_iter(expected));
    assert_eq!(good.evidence().doubts, []);
    for (cause, ..) in RULES {
        assert!(
            CASES.iter().any(|case| case.0 == *cause),
            "{cause:?} has no case"
        );
    }
}

#[test]
fn a_fault_that_missed_is_only_a_note_in_an_episode() {
    let mut run = Stored::read();
    run.plan.purpose = Purpose::Episode;
    run.add_unfired_fault();
    let evidence = run.evidence();
    assert_eq!((evidence.doubts.len(), evidence.notes.len()), (0, 1));
}

#[test]
fn failed_final_reads_blame_the_nodes_unless_the_request_is_wrong() {
    let good = Stored::read();
    for (error, blames_nodes) in [
        ("status 503", true),
        ("status 429", true),
        ("timed out", true),
        ("status 400", false),
        ("not the leader", false),
    ] {
        let mut run = good.clone();
        run.fail(error, |op| op.f == "final-read");
        assert_eq!(
            run.evidence().unrecovered.is_some(),
            blames_nodes,
            "{error}"
        );
    }
}
