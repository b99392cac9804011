//! The TCP sockets of processes on a host, from `/proc`.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Socket {
    pub local: SocketAddr,
    pub peer: SocketAddr,
    pub state: State,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum State {
    Listening,
    Connected,
    Other,
}

/// A shell script that prints a line for each socket of the processes whose ids a script prints.
pub(crate) fn of(processes: &str) -> String {
    format!(
        "inodes=$(for one in $( {processes} ); do ls -l /proc/$one/fd; done 2>/dev/null | sed -n 's/.*socket:\\[\\(.*\\)\\]/ \\1 /p')\n\
         [ -z \"$inodes\" ] || grep -hsF \"$inodes\" /proc/net/tcp /proc/net/tcp6; true"
    )
}

pub(crate) fn parse(line: &str) -> Option<Socket> {
    let mut words = line.split_whitespace().skip(1);
    Some(Socket {
        local: address(words.next()?)?,
        peer: address(words.next()?)?,
        state: match words.next()? {
            "0A" => State::Listening,
            "01" => State::Connected,
            _ => State::Other,
        },
    })
}

/// The peers of the connections that did not come in on a listening port.
pub(crate) fn outgoing(all: &[Socket]) -> impl Iterator<Item = SocketAddr> {
    let listening = all.iter().filter(|socket| socket.state == State::Listening);
    let listening = BTreeSet::from_iter(listening.map(|socket| socket.local.port()));
    let opened = all.iter().filter(move |socket| {
        socket.state == State::Connected && !listening.contains(&socket.local.port())
    });
    opened.map(|socket| socket.peer)
}

/// Its words have the host's byte order.
fn address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let words = (0..ip.len())
        .step_by(8)
        .map(|at| u32::from_str_radix(ip.get(at..at + 8)?, 16).ok());
    let words: Vec<u32> = words.collect::<Option<_>>()?;
    let bytes = Vec::from_iter(words.into_iter().flat_map(u32::to_le_bytes));
    let ip: IpAddr = match <[u8; 4]>::try_from(&bytes[..]) {
        Ok(bytes) => Ipv4Addr::from(bytes).into(),
        Err(_) => Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?).into(),
    };
    let port = u16::from_str_radix(port, 16).ok()?;
    Some(SocketAddr::new(ip.to_canonical(), port))
}
