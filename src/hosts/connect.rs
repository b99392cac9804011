//! Connects to the hosts of an inventory.

use std::net::{IpAddr, Ipv4Addr, ToSocketAddrs};
use std::sync::Arc;

use crate::consent::Consent;
use crate::hosts::Node;
use crate::hosts::containers::{first_word, kubectl};
use crate::hosts::docker::{SERVICE, engine};
use crate::hosts::inventory::{FALLBACK_USER, Host, SERVICE_NAME, Via};
use crate::hosts::remote::exec::Exec;
use crate::hosts::remote::login::{EitherUser, Login};
use crate::hosts::remote::openssh::OpenSsh;
use crate::hosts::remote::ssh::{Limits, Ssh};
use crate::hosts::remote::{Remote, ssh_config};

/// A node for each host. Nothing is connected yet: that happens with the first command.
///
/// # Errors
///
/// A sentence that names the host whose address is not known.
pub fn nodes(hosts: &[Host], _: Consent) -> Result<Vec<Node>, String> {
    hosts.iter().map(node).collect()
}

fn node(host: &Host) -> Result<Node, String> {
    let (remote, network) = remotes(host, Limits::default())?;
    let (name, port) = name_and_port(host);
    let mut vars = host.vars.clone();
    if !name.is_empty() && name.parse::<IpAddr>().is_err() {
        vars.entry(SERVICE_NAME.to_owned()).or_insert(name);
    }
    Ok(Node {
        name: Arc::from(host.name.as_str()),
        address: resolve(host)?,
        // Containers have no SSH server: probes of the network connect to the system itself.
        ssh_port: match host.via {
            Via::Ssh => port,
            Via::Docker | Via::Kubectl | Via::Local => host.service_port.unwrap_or(0),
        },
        remote,
        network,
        is_taken: host.via == Via::Ssh,
        docker: host.container.clone().filter(|_| host.via == Via::Docker),
        service_port: host.service_port,
        keeper: host.keeper.clone(),
        vars,
    })
}

/// Where a host is, if its address is an alias.
fn name_and_port(host: &Host) -> (String, u16) {
    let alias = (host.via == Via::Ssh)
        .then(|| ssh_config::resolve(host))
        .flatten();
    alias.map_or((host.address.clone(), host.port), |found| {
        (found.address, found.port)
    })
}

fn login(host: &Host, limits: Limits) -> Result<Arc<dyn Login>, String> {
    let failed = |error| format!("cannot prepare ssh for {}: {error}", host.name);
    Ok(match ssh_config::resolve(host) {
        Some(found) => Arc::new(OpenSsh::new(host, &found).map_err(failed)?),
        None => Arc::new(Ssh::with_limits(host.endpoint(), limits)),
    })
}

type Remotes = (Arc<dyn Remote>, Arc<dyn Remote>);

/// What runs commands on a host, and what runs those that see its network.
pub(super) fn remotes(host: &Host, limits: Limits) -> Result<Remotes, String> {
    let exec = |words: &[&str]| {
        let words = words.iter().map(|word| (*word).to_owned()).collect();
        Exec::new(&host.name, words)
    };
    let container = host.container.as_deref().unwrap_or_default();
    let image = host.net_image.as_deref().unwrap_or_default();
    Ok(match host.via {
        Via::Ssh => {
            let first = login(host, limits.clone())?;
            let ssh: Arc<dyn Remote> = match host.vars.get(FALLBACK_USER).cloned() {
                Some(user) => {
                    let second = login(
                        &Host {
                            user,
                            ..host.clone()
                        },
                        limits,
                    )?;
                    Arc::new(EitherUser::new([first, second]))
                }
                None => first,
            };
            (Arc::clone(&ssh) as _, ssh)
        }
        Via::Local => {
            let here = Arc::new(exec(&[]));
            (Arc::clone(&here) as _, here)
        }
        Via::Docker => {
            let network = format!("container:{container}");
            let run = ["docker", "run", "--rm", "-i", "--network", &network];
            let tools = [
                &run[..],
                &["--cap-add", "NET_ADMIN", "--user=0", "--entrypoint=", image],
            ]
            .concat();
            (
                Arc::new(exec(&["docker", "exec", "-i", container])),
                Arc::new(exec(&tools)),
            )
        }
        Via::Kubectl => super::pods::remotes(host),
    })
}

pub(crate) fn resolve(host: &Host) -> Result<IpAddr, String> {
    let unknown = |cause| format!("the address of host {} is not known: {cause}", host.name);
    let address = match (host.via, host.address.as_str()) {
        (Via::Local, "") => return Ok(Ipv4Addr::LOCALHOST.into()),
        (Via::Docker, "") => {
            // One that does not run has none. A run asks again when it begins.
            let name = host
                .container
                .as_deref()
                .filter(|name| !name.starts_with(SERVICE));
            let found = engine::inspect(name.as_slice()).map_err(unknown)?;
            let first = found.iter().find_map(|container| container.ips().next());
            return Ok(first.unwrap_or(Ipv4Addr::LOCALHOST.into()));
        }
        (Via::Kubectl, "") => {
            let pod = host.pod.as_deref().unwrap_or_default();
            let asked = ["get", "pod", pod, "-o", "jsonpath={.status.podIP}"];
            first_word(&kubectl(host, &asked)).map_err(unknown)?
        }
        _ => name_and_port(host).0,
    };
    let found = (address.as_str(), host.port).to_socket_addrs();
    let found = found.ok().and_then(|mut addresses| addresses.next());
    found.map(|address| address.ip()).ok_or_else(|| {
        format!(
            "the address {address:?} of host {} is not known here; write a number, or add it to /etc/hosts",
            host.name
        )
    })
}
