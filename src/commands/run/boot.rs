//! `run --from-disks`: starts a lab on the data that a crash left, and looks for the finding there.

use std::io::IsTerminal;
use std::path::Path;
use std::time::{Duration, Instant};

use checkers::history::Nanos;

use super::RunArgs;
use crate::commands::{Console, Refused, image};
use crate::hosts::footprint::Run;
use crate::hosts::lab::Entered;
use crate::hosts::remote::{ask_all, on_all};
use crate::hosts::{DbError, Node, connect, disks};
use crate::report::recorded::Recorded;
use crate::report::words::many;
use crate::run::runner::station::Shape;
use crate::store::PLAN;
use crate::systems::System;
use crate::systems::client::{Client, Connect, Outcome};
use crate::trial::Scenario;
use crate::trial::claim::Claim;
use crate::trial::evidence::Observed;
use crate::trial::evidence::snapshots::{Held, Writes};

/// How long a server gets to exit after its start, or to replay its log.
const SETTLING: Duration = Duration::from_secs(3);

/// What disks can show.
enum Sign {
    FailedStart(usize),
    /// All data nodes crashed at this time.
    Loss(Nanos),
    Nothing,
}

/// The fault after which the nodes are started. Those that it did not hit get their data from the end of the run.
fn choose(plan: &Scenario, run: &Recorded) -> Option<(usize, Sign)> {
    let kept = Vec::from_iter(
        plan.nodes
            .iter()
            .map(|node| disks::kept(&run.directory, &node.name)),
    );
    let crashes = Observed::of(&run.calls)?.seen.crashes;
    let failed = crashes.iter().find_map(|crash| {
        let node = plan.layout().position(&crash.node)?;
        Some((*kept[node].last()?, Sign::FailedStart(node)))
    });
    let has_lost = run
        .verdict
        .claim(Claim::NO_LOST_WRITES)
        .is_some_and(|of| !of.findings.is_empty());
    let mut of_all = kept[0]
        .iter()
        .filter(|id| has_lost && kept[..plan.data_count()].iter().all(|own| own.contains(id)));
    let lost = of_all.next_back().and_then(|id| {
        let fault = run
            .verdict
            .faults
            .iter()
            .find(|one| one.record().fault_id == Some(*id))?;
        Some((*id, Sign::Loss(fault.begun_ms * 1_000_000)))
    });
    failed
        .or(lost)
        .or(kept.iter().flatten().max().map(|id| (*id, Sign::Nothing)))
}

/// The exit code is 1 if the disks show the finding, and else 2: they never show that a system is correct.
pub(super) fn run(directory: &Path, args: &RunArgs, console: &Console) -> Result<u8, Refused> {
    let consent = console.consent()?;
    let mut plans = [Scenario::open(&directory.join(PLAN), consent)?];
    let recorded = Recorded::read(directory);
    let Some((fault, sign)) = choose(&plans[0], &recorded).filter(|_| plans[0].keeps_disks())
    else {
        return Err(Refused::usage(format!(
            "{} has no disks, which only a finding after a crash in a lab keeps; run its plan.toml, with --keep-disks if it has secrets",
            directory.display()
        )));
    };
    // After an upgrade the new version is to read them.
    let options = plans[0].rounds().map(|all| all.options.clone());
    plans[0]
        .choose(options.unwrap_or_default())
        .map_err(Refused::usage)?;
    plans[0].faults.clear();
    image::equip_clients(&mut plans, &args.images, consent, console.stderr)?;
    let ([plan], layers) = (
        &plans,
        image::lab_layers(&plans, &args.images.images()?, consent, console.stderr)?,
    );
    let lab = match (Shape {
        nodes: plan.node_count(),
        disks: false,
        layers,
    })
    .enter()?
    {
        Entered::Outside(code) => return Ok(code),
        Entered::Inside(lab) => lab,
    };
    let say = |text: &str| console.print(&console.folded(text));
    tokio::runtime::Runtime::new().map_err(Refused::failed)?.block_on(async {
        let nodes = connect::nodes(&plan.hosts(lab.hosts()), consent).map_err(Refused::not_valid)?;
        let system = plan.system_on(&nodes, &args.common.node_binary()).map_err(Refused::failed)?;
        let exits = boot(plan, &system, &nodes, (directory, fault), &say).await.map_err(Refused::failed)?;
        let shown = match sign {
            Sign::FailedStart(node) => exits.contains(&node).then(|| format!("{} does not start", nodes[node].name)),
            Sign::Loss(time) => loss(plan, &system, &recorded, time).await,
            Sign::Nothing => None,
        };
        say(&match &shown {
            Some(what) => format!("The disks show it again: {what}. A fixed build may fail on them too, so test a fix with --against."),
            None => "The disks alone do not show the finding.".to_owned(),
        });
        if shown.is_some() {
            crate::report::causes::note_later(directory, "--from-disks: it showed again");
        }
        if std::io::stdin().is_terminal() {
            let node = &lab.hosts()[exits.first().copied().unwrap_or(0)].name;
            say(&format!("This is a shell on {node}, with its data in /var/lib. The lab ends with it."));
            let shell = std::process::Command::new("ssh").arg("-F").arg(lab.ssh_config()).arg(node).status();
            shell.map_err(|error| Refused::failed(format!("run ssh: {error}")))?;
        }
        drop(system.db.end(&nodes).await);
        Ok(if shown.is_some() { 1 } else { 2 })
    })
}

/// Returns the nodes on which a server has exited.
async fn boot(
    plan: &Scenario,
    system: &System,
    nodes: &[Node],
    (run, fault): (&Path, usize),
    say: &dyn Fn(&str),
) -> Result<Vec<usize>, DbError> {
    let db = &*system.db;
    db.begin().await?;
    Run::new(&plan.name).occupy(nodes, db).await?;
    on_all(nodes, async |node| {
        let (name, when) = match disks::kept(run, &node.name).contains(&fault) {
            true => (fault.to_string(), "as the crash left it"),
            false => (disks::END.to_owned(), "from the end of the run"),
        };
        say(&format!("  {}  has its data {when}", node.name));
        db.setup(node, nodes).await?;
        for file in disks::put(node, &disks::file(run, &node.name, &name)).await? {
            say(&format!(
                "  {}  has your version of {file}, without the server's changes",
                node.name
            ));
        }
        Ok::<_, DbError>(())
    })
    .await?;
    let exits = ask_all(&plan.services().all, async |service| {
        let (process, node) = (db.roles()?.process(&service.process)?, &nodes[service.node]);
        match process.start(node).await {
            Ok(_) => tokio::time::sleep(SETTLING).await,
            Err(error) => say(&format!("  {}  failed to {error}", node.name)),
        }
        process.find(node).await.is_err().then_some(service.node)
    })
    .await;
    Ok(exits.into_iter().flatten().collect())
}

/// The writes before that time which no node returns, in words.
async fn loss(plan: &Scenario, system: &System, run: &Recorded, time: Nanos) -> Option<String> {
    let mut writes = Writes::default();
    for (invocation, completion) in (0..).take(run.calls.len()).map(|call| run.calls.ops(call)) {
        [invocation]
            .iter()
            .chain(&completion)
            .for_each(|op| writes.take(op));
    }
    let names = Vec::from_iter(
        plan.nodes[..plan.data_count()]
            .iter()
            .map(|node| node.name.as_str().into()),
    );
    let (deadline, mut process) = (Instant::now() + plan.load.recovery(), 0);
    while Instant::now() < deadline {
        let (mut held, mut client) = (Held::default(), system.clients.open(0, process));
        for read in writes
            .reads(&names)
            .iter()
            .take_while(|_| Instant::now() < deadline)
        {
            match client.invoke(read, SETTLING).await.outcome {
                Outcome::Ok(value) => held.take(&read.f, read.key.as_ref(), &value),
                _ => (client, process) = (system.clients.open(0, process + 1), process + 1),
            }
        }
        if writes.are_read(&held) {
            let count = writes.missing(&held, time).len();
            return (count > 0).then(|| format!("they lack {}", many(count, "acknowledged write")));
        }
        process += 1;
        tokio::time::sleep(SETTLING / 3).await;
    }
    None
}
