//! `schism probe`: tries a system file once.

use std::path::PathBuf;

use clap::Args;

use super::image::{self, ImagesArgs};
use super::run::on_hosts_of;
use super::{Console, Refused};
use crate::hosts::connect;
use crate::systems::own::url::Url;
use crate::systems::own::{Mark, probe};
use crate::trial::Plan;

/// Flags of `schism probe`.
#[derive(Debug, Args)]
pub(crate) struct ProbeArgs {
    /// The file that describes the system, or a connection URL.
    system: PathBuf,
    /// Let the client connect to the nodes themselves, for nodes that check their own names. Then it
    /// is not tested which node the client asks.
    #[arg(long)]
    direct: bool,
    #[command(flatten)]
    images: ImagesArgs,
}

/// Prints what is right and what is wrong.
pub(crate) fn run(args: &ProbeArgs, console: &Console) -> Result<u8, Refused> {
    let url = args.system.to_str().filter(|word| Url::is_meant(word));
    let mut plans = [match url {
        Some(url) => super::drill::attach(url, None, true, &args.images, console)?,
        None => {
            Plan::of_system_file(&args.system).map_err(|error| Refused::usage(error.to_string()))?
        }
    }];
    image::equip(&mut plans, &args.images, console.stderr)?;
    on_hosts_of(&plans, &args.images, console, async |lab| {
        let [plan] = &plans;
        let hosts = if plan.uses_lab() { &lab } else { &plan.hosts };
        let nodes = connect::nodes(hosts).map_err(Refused::not_valid)?;
        let checked = probe(&plan.own, &nodes, args.direct).await;
        let checked = checked.map_err(Refused::failed)?;
        for check in &checked {
            let mark = match check.mark {
                Mark::Fine => "ok  ",
                Mark::Wrong => "FAIL",
                Mark::Open => "    ",
            };
            console.print(&format!("{mark}  {}", check.text));
        }
        let wrong = checked
            .iter()
            .filter(|check| check.mark == Mark::Wrong)
            .count();
        console.print(&match wrong {
            0 if url.is_some() => "Nothing is wrong with this connection.".to_owned(),
            0 => format!("Nothing is wrong with {}.", args.system.display()),
            1 => "1 problem: correct it first, or runs will prove nothing.".to_owned(),
            _ => format!("{wrong} problems: correct them first, or runs will prove nothing."),
        });
        Ok(u8::from(wrong > 0))
    })
}
