//! `schism probe`: the conformance test of a system file and its client.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::image::{self, ImagesArgs};
use super::{Console, Refused};
use crate::hosts::lab::Entered;
use crate::hosts::{Cluster, DbError, Job, connect, doctor};
use crate::nemesis::partition::Grudge;
use crate::nemesis::{NemesisError, net};
use crate::run::runner::station::Shape;
use crate::systems::attach::url::Url;
use crate::systems::described::Tenure;
use crate::systems::probe::{Depth, Mark, Network, probe};
use crate::trial::Scenario;

/// Flags of `schism probe`.
#[derive(Debug, Args)]
pub(crate) struct ProbeArgs {
    /// A system file, a shipped database, or a connection URL.
    system: PathBuf,
    /// Connect without a relay, for servers that check their own address. schism then cannot test
    /// which node the client asks.
    #[arg(long)]
    direct: bool,
    /// Try only the steps, and each operation once.
    #[arg(long, conflicts_with = "strict")]
    quick: bool,
    /// Fail if a check cannot be tried, unless the system file says why.
    #[arg(long)]
    strict: bool,
    /// Where a probe that fails keeps the logs.
    #[arg(long, default_value = "runs", env = "SCHISM_RUNS")]
    runs: PathBuf,
    #[command(flatten)]
    options: super::options::OptionsArgs,
    #[command(flatten)]
    images: ImagesArgs,
}

/// Prints what is right and what is wrong.
pub(crate) fn run(args: &ProbeArgs, console: &Console) -> Result<u8, Refused> {
    let consent = console.consent()?;
    let url = args.system.to_str().filter(|word| Url::is_meant(word));
    let mut plans = [match url {
        Some(url) => super::drill::attach(url, None, true, &args.images, console)?.0,
        None => Scenario::of_system_file(&args.system, consent)?,
    }];
    args.options.apply(&mut plans[0])?;
    let depth = match (args.quick, args.strict) {
        (true, _) => Depth::Quick,
        (_, true) => Depth::Strict,
        _ => Depth::Full,
    };
    image::equip_clients(&mut plans, &args.images, consent, console.stderr)?;
    let [plan] = &plans;
    let lab = match plan.uses_lab() {
        true => {
            let layers =
                image::lab_layers(&plans, &args.images.images()?, consent, console.stderr)?;
            let shape = Shape {
                nodes: plan.node_count(),
                disks: false,
                layers,
            };
            match shape.enter()? {
                Entered::Outside(code) => return Ok(code),
                Entered::Inside(lab) => Some(lab),
            }
        }
        false => None,
    };
    let hosts = plan.hosts(lab.as_ref().map_or(&[], |lab| lab.hosts()));
    let runtime = tokio::runtime::Runtime::new().map_err(Refused::failed)?;
    runtime.block_on(async {
        let system = plan
            .system
            .described()
            .expect("a file or a URL describes it");
        let nodes = connect::nodes(&hosts, consent).map_err(Refused::not_valid)?;
        let nodes = plan
            .open_containers(nodes)
            .await
            .map_err(Refused::not_valid)?;
        let wrong = std::cell::Cell::new(0);
        let report = |mark, text: &str| {
            wrong.set(wrong.get() + usize::from(mark == Mark::Wrong));
            let mark = match mark {
                Mark::Fine => "ok  ",
                Mark::Wrong => "FAIL",
                Mark::Open => "    ",
            };
            let lines = crate::report::terminal::fold(
                &format!("      {}", text.replace('\n', "\n        ")),
                console.width,
            );
            console.print(&format!("{mark}{}", lines[mark.len()..].trim_end()));
        };
        let db = plan
            .build(
                &nodes,
                &doctor::node_program(),
                Tenure::Whole,
                Default::default(),
            )
            .map_err(Refused::failed)?
            .db;
        let cluster = Cluster { nodes, db };
        let mut logs = Vec::new();
        let probed = probe(
            system,
            &cluster.nodes,
            &cluster,
            args.direct,
            depth,
            &report,
            &mut logs,
        )
        .await;
        drop(crate::hosts::docker::release(&cluster.nodes).await);
        if (probed.is_err() || wrong.get() > 0) && !logs.is_empty() {
            let place = args.runs.join("probe");
            logs.into_iter()
                .for_each(|log| crate::run::keep(&place, log));
            console.warn(&format!("the logs are in {}", place.display()));
        }
        probed.map_err(Refused::failed)?;
        let wrong = wrong.get();
        console.print(&match wrong {
            0 if url.is_some() => "Nothing is wrong with this connection.".to_owned(),
            0 => format!("Nothing is wrong with {}.", args.system.display()),
            1 => "1 problem: correct it first, or runs will prove nothing.".to_owned(),
            _ => format!("{wrong} problems: correct them first, or runs will prove nothing."),
        });
        Ok(u8::from(wrong > 0))
    })
}

impl Network for Cluster {
    fn isolate(&self, node: usize, limit: Duration) -> Job<'_, ()> {
        let grudge = Grudge::split(self.nodes.len(), &[node]);
        Box::pin(async move {
            as_step(
                net::cut(self, &grudge, limit).await,
                "make a partition",
                self,
                node,
            )
        })
    }

    fn heal(&self, node: usize) -> Job<'_, ()> {
        let grudge = Grudge::split(self.nodes.len(), &[node]);
        Box::pin(async move {
            as_step(
                net::heal(self, &grudge).await,
                "heal a partition",
                self,
                node,
            )
        })
    }
}

fn as_step(
    proof: Result<String, NemesisError>,
    doing: &str,
    cluster: &Cluster,
    node: usize,
) -> Result<(), DbError> {
    proof.map(drop).map_err(|error| DbError::System {
        doing: doing.to_owned(),
        node: cluster.nodes[node].name.to_string(),
        cause: error.to_string(),
    })
}
