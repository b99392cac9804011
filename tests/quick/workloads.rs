//! Every workload on the reference nodes in memory: Raft keeps every claim of every workload under every
//! fault, and for each workload there are nodes whose violations it finds.

use std::path::Path;

use schism::run::simulate::{self, in_memory};
use schism::trial::Scenario;

use crate::seeds::{RAFT, breaks, fault, holds, promoted, trial, unheld};

/// Why a claim may be undecided with faults: a client that got no answer may have taken the element out
/// or not.
const TAKEN: &str = "indeterminate dequeues may have taken";

const ASYNC: &str = "[leader-follower]\nack = \"async\"\nleader-reads = \"local\"";
const MERGE: &str = "system = \"multi-leader\"\n[multi-leader]\nconflict = \"merge\"";

#[test]
fn raft_keeps_every_claim_of_every_workload() {
    let mut all = Vec::new();
    // The reference nodes have no change streams, and no load generator.
    for about in workloads::WORKLOADS
        .iter()
        .filter(|about| !matches!(about.name, "watch" | "lease" | "command"))
    {
        for (name, faults) in [
            ("no-fault", String::new()),
            ("leader-killed", fault("kill", "leader")),
            ("leader-cut-off", fault("partition", "leader")),
            ("leader-paused", fault("pause", "leader")),
        ] {
            let name = format!("raft-{}-{name}", about.name);
            let mut unheld = unheld(&trial(&name, RAFT, about.name, &faults), &[]);
            if about.name == "queue" && !faults.is_empty() {
                unheld.retain(|claim| !claim.contains(TAKEN));
            }
            all.extend(unheld);
        }
    }
    assert!(all.is_empty(), "{all:#?}");
}

/// Nodes that lose acknowledged writes with their leader, and let two lead, break all of these.
#[test]
fn asynchronous_replication_breaks_claims_that_need_one_copy() {
    let cut = promoted("partition", "leader");
    for (workload, claims) in [
        ("append", "read-atomic serializable"),
        ("wr", "strict-serializable"),
        ("convergence", "convergence no-stale-reads"),
        ("counter", "counter pn-counter"),
        ("causal-reverse", "causal-reverse sequential-keys"),
        ("lock", "locks fencing-tokens guarded-resource"),
        ("log", "log"),
        ("long-fork", "long-fork"),
        ("mixed", "linearizable no-lost-writes no-stale-reads"),
        ("monotonic", "monotonic"),
        ("queue", "queue"),
        ("register", "linearizable no-lost-writes no-stale-reads"),
        ("sessions", "linearizable sequential causal"),
        ("set", "linearizable no-lost-writes"),
        ("set-full", "set set-full no-lost-writes"),
        ("unique-ids", "unique-ids"),
        ("write-skew", "write-skew"),
    ] {
        let plan = trial(&format!("async-{workload}"), ASYNC, workload, &cut);
        breaks(&plan, &claims.split(' ').collect::<Vec<_>>(), 7);
    }
    let killed = promoted("kill", "leader");
    for workload in [
        "counter",
        "log",
        "monotonic",
        "queue",
        "set-full",
        "unique-ids",
    ] {
        let plan = trial(
            &format!("async-{workload}-killed"),
            ASYNC,
            workload,
            &killed,
        );
        breaks(&plan, &[workload], 7);
    }
}

/// One leader, nothing lost, and yet not serializable.
#[test]
fn transactions_that_decide_by_replaced_values_are_found() {
    let system = "system = \"raft\"\n[raft]\nbugs = [\"stale-transaction\"]";
    for (workload, claims) in [
        ("bank", &["bank"][..]),
        ("lock", &["locks", "fencing-tokens"]),
        ("monotonic", &["monotonic"]),
        ("write-skew", &["write-skew"]),
    ] {
        breaks(
            &trial(&format!("stale-{workload}"), system, workload, ""),
            claims,
            7,
        );
    }
}

/// With decrements, and where several nodes take writes.
#[test]
fn counters_lose_no_change() {
    for (mode, system) in [
        ("merge", MERGE),
        ("leaderless", "system = \"leaderless\""),
        ("raft", RAFT),
    ] {
        for (name, faults) in [
            ("no-fault", String::new()),
            ("one-cut-off", fault("partition", "random")),
            ("one-killed", fault("kill", "random")),
        ] {
            let load = format!("decrement-percent = 30\n{faults}");
            let plan = trial(&format!("{mode}-counter-{name}"), system, "counter", &load);
            holds(&plan, &["pn-counter"]);
        }
    }
    let killed = format!("decrement-percent = 30\n{}", promoted("kill", "leader"));
    breaks(
        &trial("async-counter", ASYNC, "counter", &killed),
        &["pn-counter"],
        6,
    );
}

#[test]
fn modes_without_one_leader_run_every_workload_that_they_offer() {
    for (name, system) in [
        ("last-wins", "system = \"multi-leader\""),
        ("merge", MERGE),
        ("leaderless", "system = \"leaderless\""),
    ] {
        let mut offered = Vec::new();
        for about in workloads::WORKLOADS {
            let text = format!(
                "name = \"x\"\n{system}\n[lab]\nnodes = 3\n[load]\nworkload = \"{}\"\n\
                 time = \"1s\"\nrate = 300\nclients = 6\n",
                about.name
            );
            let Ok(plan) = Scenario::parse(&text, Path::new("x")) else {
                continue;
            };
            offered.push(about.name);
            let verdict = simulate::verdict(&plan, in_memory(&plan));
            let (workload, why) = (about.name, &verdict.why);
            assert!(!verdict.claims.is_empty(), "{name}, {workload}: {why:?}");
            let optional = ["cas", "decrement"];
            for f in about.operations.iter().filter(|f| !optional.contains(f)) {
                let ok = verdict.coverage.get(*f).map_or(0, |outcomes| outcomes.ok);
                assert!(ok > 0, "{name}, {workload}: no {f} succeeded");
            }
        }
        assert!(offered.contains(&"convergence") && offered.contains(&"unique-ids"));
        assert!(offered.contains(&"counter"), "{name}");
    }
}

/// Nodes give out ids without asking others, and remember them.
#[test]
fn ids_need_no_order_but_a_memory() {
    for system in ["multi-leader", "leaderless"] {
        for (name, faults) in [
            ("no-fault", String::new()),
            ("one-cut-off", fault("partition", "random")),
            ("one-killed", fault("kill", "random")),
            ("all-killed", fault("kill", "all")),
        ] {
            let name = format!("{system}-ids-{name}");
            let system = format!("system = \"{system}\"");
            holds(&trial(&name, &system, "unique-ids", &faults), &[]);
        }
        let forgetful =
            format!("system = \"{system}\"\n[{system}]\nbugs = [\"counter-lost-increment\"]");
        let plan = trial(
            &format!("{system}-ids-forgotten"),
            &forgetful,
            "unique-ids",
            "",
        );
        breaks(&plan, &["unique-ids"], 7);
    }
}

#[test]
fn a_workload_that_a_mode_cannot_run_is_refused() {
    for (system, workload, reason) in [
        (
            "leaderless",
            "queue",
            "asks for enqueue, which leaderless does not do",
        ),
        ("leaderless", "monotonic", "the value that it made"),
        ("redis", "bank", "asks for transfer"),
    ] {
        let text =
            format!("name = \"x\"\nsystem = \"{system}\"\n[load]\nworkload = \"{workload}\"\n");
        let error = Scenario::parse(&text, Path::new("x")).expect_err("it cannot run it");
        assert!(error.to_string().contains(reason), "{error}");
    }
}
