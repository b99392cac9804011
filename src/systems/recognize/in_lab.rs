//! Surveys a Compose project in a lab. Only a whole process can enter one, so this program is started again for it.

use std::fs::Permissions;
use std::io::{Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::Command;

use serde::{Deserialize, Serialize};

use super::survey::{Survey, Surveyed, Wanted};
use super::{Part, login};
use crate::consent::Consent;
use crate::hosts::docker::in_lab::Project;
use crate::hosts::image::{Images, Layer, Recipe};
use crate::hosts::lab::{self, Entered, LabSpec};
use crate::hosts::oci::launch::{self, Launch};
use crate::hosts::{connect, inventory::Host};
use crate::secrets::{self, Vault};
use crate::systems::description::SystemFile;
use crate::{databases, settings};

const WORD: &str = "lab-survey";

#[derive(Serialize, Deserialize)]
struct Order {
    project: Project,
    layers: Vec<Layer>,
    wanted: Wanted,
    secrets: Vault,
    consent: Consent,
}

/// With the text of a shipped system.
type Found = Result<(Vec<Part>, Option<String>, Vault), String>;

pub(super) fn survey(
    project: Project,
    wanted: Wanted,
    images: &Images,
    consent: Consent,
) -> Result<(Vec<Part>, Option<SystemFile>), String> {
    let mut layers = Vec::new();
    for (_, own) in &project {
        let layer = images
            .provide(&Recipe::of_container(&own.image), &mut |_| {})
            .map_err(|error| format!("failed to {error}"))?;
        layers.extend(Some(layer).filter(|layer| !layers.contains(layer)));
    }
    // A lab cannot download the driver of a client.
    for database in databases::all()
        .iter()
        .filter(|database| wanted.port.is_none() && database.container.greeting.is_some())
    {
        let is_named = |text: &String| database.url.schemes.iter().any(|name| text.contains(name));
        if project.iter().any(|(_, own)| {
            is_named(&own.image)
                || own.words().iter().any(is_named)
                || own.ports.iter().any(|port| database.ports.contains(port))
        }) {
            login::urls(database, &[])
                .iter()
                .for_each(|url| drop(login::system(url)));
        }
    }
    let order = serde_json::json!(Order {
        project,
        layers,
        wanted,
        secrets: secrets::export(),
        consent
    });
    let ask = || {
        let ((mut socket, other), mut response) = (UnixStream::pair()?, Vec::new());
        let mut child = Command::new(crate::hosts::agent::binary())
            .arg(WORD)
            .stdin(OwnedFd::from(other))
            .spawn()?;
        writeln!(socket, "{order}")?;
        socket.read_to_end(&mut response)?;
        child.wait()?;
        std::io::Result::Ok(serde_json::from_slice::<Found>(&response)?)
    };
    let (parts, shipped, vault) =
        ask().map_err(|error| format!("its lab has failed: {error}"))??;
    secrets::import(vault);
    Ok((
        parts,
        shipped
            .map(|text| settings::read(&text).map_err(|wrong| wrong.to_string()))
            .transpose()?,
    ))
}

/// Does the survey if the command line asks for it; returns the exit code then.
pub(crate) fn main() -> Option<u8> {
    std::env::args_os()
        .skip(1)
        .eq([WORD])
        .then(|| serve().unwrap_or(crate::exit::INTERNAL))
}

fn serve() -> Option<u8> {
    let mut socket = UnixStream::from(rustix::stdio::stdin().try_clone_to_owned().ok()?);
    let order: Order = serde_json::from_str(&std::io::stdin().lines().next()?.ok()?).ok()?;
    secrets::import(order.secrets.clone());
    let found = match lab::enter(&LabSpec {
        nodes: order.project.len(),
        layers: order.layers.clone(),
        ..LabSpec::default()
    }) {
        Ok(Entered::Outside(code)) => return Some(code),
        Ok(Entered::Inside(lab)) => {
            // The lab ends with the process that has asked.
            std::thread::spawn(|| {
                std::process::exit(std::io::stdin().read(&mut [0]).map_or(1, |_| 0))
            });
            tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
                .ok()?
                .block_on(look(order, lab.hosts()))
        }
        Err(error) => Err(format!("schism failed to {error}")),
    };
    serde_json::to_writer(&mut socket, &found).ok().map(|()| 0)
}

async fn look(
    Order {
        project,
        wanted,
        consent,
        ..
    }: Order,
    lab: &[Host],
) -> Found {
    let mut nodes = connect::nodes(
        &Vec::from_iter(lab.iter().zip(&project).map(|(host, (unit, _))| Host {
            name: unit.name.clone(),
            ..host.clone()
        })),
        consent,
    )?;
    launch::readdress(
        &mut nodes,
        &Vec::from_iter(project.iter().filter_map(|(_, own)| own.address)),
    )
    .await?;
    let all = Vec::from_iter(nodes.iter().zip(&project).map(|(node, (_, own))| Launch {
        container: own.clone(),
        node,
        label: "service".to_owned(),
    }));
    let hosts = Vec::from_iter(
        all.iter()
            .map(|one| (one.node.address, one.container.clone())),
    );
    let survey = async {
        launch::start_all(&all, &[], true, |at| all[at].spawn(&hosts)).await?;
        let mut seen = Vec::new();
        for (one, _) in all
            .iter()
            .zip(&project)
            .filter(|(_, (unit, _))| unit.can_be_node)
        {
            seen.push((one.node, Surveyed::in_lab(one).await));
        }
        Survey::new(seen, wanted).finish().await
    };
    match survey.await {
        Ok((parts, shipped)) => Ok((
            parts,
            shipped.as_ref().map(settings::write),
            secrets::export(),
        )),
        Err(why) => Err(match keep_logs(&all).await {
            Ok(place) => format!(
                "{why}; the logs of all containers are in {}",
                place.display()
            ),
            Err(_) => why,
        }),
    }
}

/// There is no run yet whose directory could take them.
async fn keep_logs(all: &[Launch<'_>]) -> std::io::Result<PathBuf> {
    let mut place = tempfile::Builder::new();
    let place = place
        .prefix("schism-logs-")
        .permissions(Permissions::from_mode(0o700))
        .tempdir()?
        .keep();
    for one in all {
        std::fs::write(
            place.join(format!("{}.log", one.container.name)),
            one.log().await,
        )?;
    }
    Ok(place)
}
