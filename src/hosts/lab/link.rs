//! The lab's network: a bridge in the control namespace and a cable to each node.

use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

use rustix::process::Pid;

use super::tools::succeeded;
use super::{LabError, find_tool, place, tool};

/// The control side's name in the bridge.
const BRIDGE: &str = "br0";

/// The control host's address.
pub(super) const CONTROL: &str = "10.77.0.254";

/// A node's address; nodes count from 1.
pub(super) fn address(node: usize) -> String {
    format!("10.77.0.{node}")
}

/// A node's hardware address.
pub(super) fn hardware(node: usize) -> String {
    format!("02:73:63:68:00:{node:02x}")
}

/// Makes the bridge and gives the control host its address.
pub(super) fn make_bridge() -> Result<(), LabError> {
    batch(&format!(
        "link set lo up\nlink add {BRIDGE} address 02:73:63:68:00:fe type bridge\n\
         addr add {CONTROL}/24 dev {BRIDGE}\nlink set {BRIDGE} up\n"
    ))
    .map_err(|error| error.advise(&place::modules("bridge veth")))
}

/// Lets the control host reach a further address of a node. Call it only in a lab.
pub(crate) fn route(address: std::net::IpAddr) -> Result<(), LabError> {
    batch(&format!(
        "route replace {address} dev {BRIDGE} src {CONTROL}\n"
    ))
}

/// Every run begins by listing the rules of its hosts.
pub(super) fn try_firewall() -> Result<(), LabError> {
    let listed =
        find_tool("nft").and_then(|nft| Command::new(nft).args(["list", "tables"]).output().ok());
    listed
        .filter(|output| !output.status.success())
        .map_or(Ok(()), |output| {
            let said = String::from_utf8_lossy(&output.stderr);
            Err(LabError::step("use nftables", said.trim()).advise(&place::modules("nf_tables")))
        })
}

/// Lays a cable to each of those nodes. The hardware addresses are fixed: a node that comes
/// back must not look dead until its neighbours forget the old one (68 s, seen). The control host
/// is told the address: an ARP request from while the node was off would fail its next connection.
pub(super) fn connect(nodes: &[(usize, Pid)]) -> Result<(), LabError> {
    let lines = nodes.iter().map(|(node, pid)| {
        let hardware = hardware(*node);
        format!(
            "link add v{node} type veth peer name eth0 address {hardware} netns {}\n\
             link set v{node} master {BRIDGE} up\n\
             neigh replace {} lladdr {hardware} dev {BRIDGE} nud reachable\n",
            pid.as_raw_nonzero(),
            address(*node)
        )
    });
    batch(&lines.collect::<String>()).map_err(|error| error.advise(&place::modules("veth")))
}

/// Whether a node's cable is there.
pub(super) fn is_connected(node: usize) -> bool {
    let name = format!("v{node}:");
    std::fs::read_to_string("/proc/self/net/dev").is_ok_and(|text| {
        text.lines()
            .any(|line| line.trim_start().starts_with(&name))
    })
}

/// Takes a node's cable away. Without this its name stays taken until the kernel gets round to
/// removing the dead node's namespace.
pub(super) fn disconnect(node: usize) -> Result<(), LabError> {
    match batch(&format!("link del v{node}\n")) {
        // The kernel may have got round to it in between.
        Err(_) if !is_connected(node) => Ok(()),
        result => result,
    }
}

/// Run inside a node: gives it its address.
pub(super) fn configure_node(ip: &Path, node: usize) -> Result<(), LabError> {
    let address = address(node);
    batch_by(
        ip,
        "-batch",
        &format!("link set lo up\naddr add {address}/24 dev eth0\nlink set eth0 up\n"),
    )
}

pub(super) fn batch(lines: &str) -> Result<(), LabError> {
    batch_by(&tool("ip", "iproute2")?, "-batch", lines)
}

pub(super) fn rules(lines: &str) -> Result<(), LabError> {
    batch_by(&tool("nft", "nftables")?, "-f", lines)
}

fn batch_by(program: &Path, flag: &str, lines: &str) -> Result<(), LabError> {
    let name = program.file_name().unwrap_or_default().display();
    let failed = |cause| LabError::step(format!("set up the lab's network with {name}"), cause);
    let mut child = Command::new(program)
        .args([flag, "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(|error| failed(error.to_string()))?;
    let mut stdin = child.stdin.take().expect("stdin was piped");
    stdin
        .write_all(lines.as_bytes())
        .map_err(|error| failed(error.to_string()))?;
    drop(stdin);
    succeeded(child.wait_with_output()).map_err(failed)
}
