//! The abilities of the databases' operators, one after the other on running clusters in a lab: role, leader, transactions on lists, kill, start, pause, resume, another leader, logs, wipe.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use checkers::history::{F, Value};
use schism::commands::image::{ImagesArgs, equip_clients};
use schism::consent::Consent;
use schism::hosts::footprint::Run;
use schism::hosts::lab::{Lab, LabSpec};
use schism::hosts::remote::on_all;
use schism::hosts::{Db, Equal, Leaders, Node, Processes, inventory};
use schism::systems::System;
use schism::systems::client::{Client, Connect, Outcome};
use schism::trial::Scenario;
use workloads::generator::Invocation;

use crate::harness::{self, enter, on, say};
use crate::support::place::Place;
use crate::support::program::output;

const DATABASES: [&str; 3] = ["etcd", "redis", "postgresql"];

/// The example of a PostgreSQL cluster that runs already.
const ATTACHED: &str = "attached";

/// How long anything may take that is not at once so.
const LIMIT: Duration = Duration::from_secs(25);

pub(crate) fn tests() -> Vec<harness::Test> {
    let names = DATABASES.into_iter().chain([ATTACHED]);
    names
        .map(|name| harness::Test::new(name, || run(name)))
        .collect()
}

fn run(name: &str) {
    let images = ImagesArgs::default();
    let place = images.images().expect("images have a directory");
    let database = if name == ATTACHED { "postgresql" } else { name };
    let mut plans = [Scenario::of_named(database).expect("schism has it")];
    let layer = place.provide(&plans[0].image(), &mut say);
    assert!(
        equip_clients(&mut plans, &images, Consent::given(), say).is_ok(),
        "its client is at hand"
    );
    let lab = enter(&LabSpec {
        nodes: 3,
        layers: vec![layer.expect("its image can be built")],
        ..LabSpec::default()
    });
    let runtime = tokio::runtime::Runtime::new().expect("a runtime can be made");
    match name {
        ATTACHED => runtime.block_on(attached(&lab)),
        _ => runtime
            .block_on(async { walk(&Stage::new(&lab, &plans[0], name == "postgresql")).await }),
    }
}

/// A database on the hosts of the lab.
struct Stage {
    nodes: Vec<Node>,
    system: System,
    operator_promotes: bool,
}

impl Stage {
    fn new(lab: &Lab, plan: &Scenario, operator_promotes: bool) -> Self {
        let nodes = harness::nodes(lab);
        let system = plan.system_on(&nodes, Path::new("/no/such/program"));
        Self {
            system: system.expect("a database needs no file of this machine"),
            operator_promotes,
            nodes,
        }
    }

    fn db(&self) -> &dyn Db {
        &*self.system.db
    }

    fn processes(&self) -> &dyn Processes {
        self.db().processes().expect("its processes take signals")
    }

    fn leaders(&self) -> &dyn Leaders {
        self.db().leaders().expect("it has a leader")
    }

    async fn leader(&self) -> Option<usize> {
        let leader = self.leaders().leader(&self.nodes).await;
        leader.expect("the nodes can be asked who leads")
    }

    /// Writes until a node accepts it, each time with a new client.
    async fn write(&self, value: i64) {
        let begun = Instant::now();
        for process in 0.. {
            let mut client = self.system.clients.open(0, process);
            let order = on_register("write", Value::Int(value), None);
            let reply = client.invoke(&order, Duration::from_secs(1)).await;
            if matches!(reply.outcome, Outcome::Ok(_)) {
                return;
            }
            assert!(begun.elapsed() < LIMIT, "{value}: {:?}", reply.outcome);
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Lists grow by transactions, which read what they appended and what is not there.
    async fn append_and_read(&self) {
        let mut client = self.system.clients.open(0, 2_000_000);
        let items = |items: &[i64]| Value::List(items.iter().copied().map(Value::Int).collect());
        let step = |does, key, value| Value::List(vec![Value::str(does), Value::str(key), value]);
        let append = |item| step("append", "l1", Value::Int(item));
        let first = vec![append(1), append(2)];
        let asked = vec![
            append(3),
            step("r", "l1", Value::Nil),
            step("r", "l2", Value::Nil),
        ];
        let answered = vec![
            append(3),
            step("r", "l1", items(&[1, 2, 3])),
            step("r", "l2", Value::Nil),
        ];
        for (steps, expected) in [(first.clone(), first), (asked, answered)] {
            let order = Invocation::new(F::new("txn"), None, Value::List(steps));
            let reply = client.invoke(&order, LIMIT).await;
            assert_eq!(reply.outcome, Outcome::Ok(Value::List(expected)));
        }
    }

    /// All nodes are equal, and that one holds the value itself.
    async fn assert_follows(&self, at: usize, value: i64) {
        let steps = self.db().roles().expect("it has steps").procedures();
        steps.rejoin(&self.nodes).await.expect("all nodes rejoin");
        let begun = Instant::now();
        while let equal = Equal::from(&steps.health(&self.nodes, "end").await.expect("steps run"))
            && !equal.reached
        {
            assert!(begun.elapsed() < LIMIT, "{:?}", equal.states);
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        let mut client = self.system.clients.open(0, 1_000_000);
        let node = Arc::clone(&self.nodes[at].name);
        let order = on_register("final-read", Value::Nil, Some(node));
        let reply = client.invoke(&order, LIMIT).await;
        match reply.outcome {
            Outcome::Ok(read) => assert_eq!(read, Value::Int(value)),
            other => panic!("{}: {other:?}", self.nodes[at].name),
        }
    }
}

fn on_register(f: &'static str, value: Value, node: Option<Arc<str>>) -> Invocation {
    Invocation {
        node,
        ..Invocation::new(F::new(f), Some(Value::str("r1")), value)
    }
}

/// Does all of it, and leaves nothing.
async fn walk(stage: &Stage) {
    let (db, nodes) = (stage.db(), &stage.nodes);
    let fine = |done: Result<String, _>| done.unwrap_or_else(|error| panic!("failed to {error}"));
    let run = Run::new("operators");
    run.occupy(nodes, db).await.expect("the hosts are free");
    db.begin().await.expect("the run begins");
    let set_up = on_all(nodes, async |node| db.setup(node, nodes).await).await;
    set_up.expect("each node is set up");
    db.await_ready(nodes, LIMIT).await.expect("it gets ready");
    assert!(db.version().is_some(), "it was asked for its version");

    let leader = stage.leader().await.expect("a node leads");
    let follower = (leader + 1) % nodes.len();
    stage.write(1).await;
    stage.assert_follows(follower, 1).await;
    stage.append_and_read().await;

    let processes = stage.processes();
    let proof = fine(processes.kill(&nodes[follower]).await);
    assert!(proof.contains("is gone"), "{proof}");
    let twice = processes.kill(&nodes[follower]).await;
    assert!(twice.is_err(), "what is dead cannot be killed");
    stage.write(2).await;
    assert_eq!(stage.leader().await, Some(leader));
    let proof = fine(processes.start(&nodes[follower]).await);
    assert!(proof.contains("answers"), "{proof}");
    stage.assert_follows(follower, 2).await;

    let proof = fine(processes.pause(&nodes[follower], LIMIT).await);
    assert!(proof.contains("is stopped"), "{proof}");
    stage.write(3).await;
    let proof = fine(processes.resume(&nodes[follower]).await);
    assert!(proof.contains("is running"), "{proof}");
    stage.assert_follows(follower, 3).await;

    fine(processes.kill(&nodes[leader]).await);
    let others: Vec<usize> = (0..nodes.len()).filter(|at| *at != leader).collect();
    let promoted = stage.leaders().promote(nodes, &others).await;
    assert_eq!(promoted.is_ok(), stage.operator_promotes, "{promoted:?}");
    let begun = Instant::now();
    while stage.leader().await.is_none_or(|now| now == leader) {
        assert!(begun.elapsed() < LIMIT, "no node leads after {leader}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    stage.write(4).await;
    fine(processes.start(&nodes[leader]).await);
    stage.assert_follows(leader, 4).await;

    // One that was stopped before, and those that still run.
    fine(processes.kill(&nodes[follower]).await);
    let kept = db.end(nodes).await.expect("it ends");
    for node in nodes {
        let log = format!("nodes/{}/log", node.name);
        let (_, log) = kept
            .iter()
            .find(|(name, _)| *name == log)
            .expect("it is kept");
        assert!(!log.is_empty(), "the log of {} is empty", node.name);
    }
    run.leave(nodes).await.expect("the hosts are cleaned");
    for node in nodes {
        assert_eq!(on(node, "ls -d /var/lib/schism-* || true").await, "");
    }
    assert_eq!(stage.leader().await, None);
}

/// The example of a cluster that runs already: it loses writes, and nothing of the run stays there.
async fn attached(lab: &Lab) {
    let nodes = harness::nodes(lab);
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let kept = Place::new("attached");
    let place = kept.0.join("example");
    output(
        0,
        kept.shell("cp -rL \"$1\" example")
            .arg(root.join("examples/postgresql")),
    );
    std::fs::write(place.join("hosts.toml"), inventory::render(lab.hosts())).expect("a file");
    let script = std::fs::read_to_string(place.join("cluster.sh")).expect("the example has it");
    let primary = nodes[0].address;
    on(&nodes[0], &format!("set -- primary\n{script}")).await;
    for node in &nodes[1..] {
        on(node, &format!("set -- standby {primary}\n{script}")).await;
    }

    // The driver is where the tests of reports have theirs.
    let path = std::env::var("PATH").unwrap_or_default();
    let path = format!("{}:{path}", root.join("tests/browser/python/bin").display());
    let mut run = kept.lab_command("run trial.toml --yes --progress none");
    let said = output(0, run.current_dir(&place).env("PATH", path));
    assert!(!place.join("runs/latest/left.txt").exists(), "{said}");

    for node in &nodes {
        let rows = "/var/lib/orders/bin/psql -h 127.0.0.1 -U postgres -Atc 'select * from kv'";
        assert_eq!(on(node, rows).await, "customer|42", "{}", node.name);
        on(node, "pkill -9 -u postgres; rm -rf /var/lib/orders").await;
    }
}
