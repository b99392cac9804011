//! Serves the names of containers by DNS, at Docker's address for that. Proxies do not read `/etc/hosts`.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::OwnedFd;
use std::process::{Command, Stdio};
use std::{fs, io};

use crate::hosts::oci::STATE;

pub(super) const ADDRESS: &str = "127.0.0.11";
/// The copy of its `/etc/hosts` among the settings of a container.
pub(super) const HOSTS: &str = "hosts";
const HEADER: usize = 12;

/// The names that the containers of this host know.
fn hosts() -> io::Result<String> {
    let all = fs::read_dir(STATE)?.flatten();
    Ok(all
        .flat_map(|state| fs::read_to_string(state.path().join(HOSTS)))
        .collect())
}

/// Unless it runs already. It ends with its lab.
pub(super) fn start() -> io::Result<()> {
    let Ok(socket) = UdpSocket::bind((ADDRESS, 53)) else {
        return Ok(());
    };
    Command::new(std::env::current_exe()?)
        .args(["agent", "container"])
        .stdin(OwnedFd::from(socket))
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map(drop)
}

pub(super) fn serve() -> io::Result<()> {
    rustix::process::setsid()?;
    let (socket, mut query) = (
        UdpSocket::from(rustix::stdio::stdin().try_clone_to_owned()?),
        [0; 1500],
    );
    loop {
        let (length, client) = socket.recv_from(&mut query)?;
        if let Some(response) = respond(&query[..length], &hosts()?) {
            drop(socket.send_to(&response, client));
        }
    }
}

/// See RFC 1035, 4.1.
fn respond(query: &[u8], hosts: &str) -> Option<Vec<u8>> {
    let (mut end, mut labels) = (HEADER, Vec::new());
    while let length @ 1.. = usize::from(*query.get(end)?) {
        labels.push(str::from_utf8(query.get(end + 1..=end + length)?).ok()?);
        end += length + 1;
    }
    let (name, question) = (labels.join("."), query.get(HEADER..end + 5)?);
    let lines = hosts
        .lines()
        .filter(|line| line.split(' ').any(|own| own.eq_ignore_ascii_case(&name)));
    let mut addresses = BTreeSet::from_iter(
        lines.filter_map(|line| line.split(' ').next()?.parse::<Ipv4Addr>().ok()),
    );
    let code = if addresses.is_empty() { 3 } else { 0 };
    addresses.retain(|_| question.ends_with(&[0, 1, 0, 1]));
    let mut response = [
        &query[..2],
        &[
            0x85,
            0x80 | code,
            0,
            1,
            0,
            u8::try_from(addresses.len()).ok()?,
            0,
            0,
            0,
            0,
        ],
        question,
    ]
    .concat();
    for address in addresses {
        response.extend(
            [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4]
                .into_iter()
                .chain(address.octets()),
        );
    }
    Some(response)
}
