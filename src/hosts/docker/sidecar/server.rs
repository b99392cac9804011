//! What schism's binary does inside a container.

use std::fs;
use std::io::{self, ErrorKind, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value as Data, json};
use tokio::net::{TcpStream, UdpSocket};

use super::nftables::Firewall;
use super::{Link, Message, Request, Stream, held};

/// Where a project's copies are mounted to be removed.
const COPIES: &str = "/schism-copies";

/// Runs the job that the word after `agent` names, if it is one of a container; returns the exit code then.
pub(crate) fn main(word: &str) -> Option<u8> {
    let done = match word {
        "hold" => loop {
            std::thread::park();
        },
        "sidecar" => serve(),
        "clear" => clear(),
        _ => return None,
    };
    Some(u8::from(
        done.inspect_err(|error| drop(writeln!(io::stderr(), "{error}")))
            .is_err(),
    ))
}

fn clear() -> io::Result<()> {
    fs::read_dir(COPIES)?.try_for_each(|entry| {
        let path = entry?.path();
        fs::remove_dir_all(&path).or_else(|_| fs::remove_file(&path))
    })
}

fn serve() -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let firewall = Arc::new(Mutex::new(Firewall::default()));
    runtime.block_on(async {
        let on_request = |stream, request| {
            drop(tokio::spawn(respond(
                stream,
                request,
                Arc::clone(&firewall),
            )))
        };
        Link::new(tokio::io::stdout())
            .receive(tokio::io::stdin(), on_request)
            .await;
    });
    held(&firewall).clear();
    runtime.shutdown_background();
    Ok(())
}

async fn respond(stream: Stream, request: Request, firewall: Arc<Mutex<Firewall>>) {
    let mut connection = None;
    let response = match request {
        Request::Addresses => addresses().map(|all| json!(all)),
        Request::Sockets => Ok(["tcp", "tcp6"].map(table).concat().into()),
        Request::Install(table, chains) => held(&firewall)
            .replace(&table, &chains)
            .map(|old| json!(old)),
        Request::Count(table) => held(&firewall)
            .count(&table)
            .map(|counters| json!(counters)),
        Request::Probe(to, wait) => Ok(probe(to, wait).await.into()),
        Request::Send(to, packets) => send(to, packets).await.map(|()| Data::Null),
        Request::Connect(to) => TcpStream::connect(to).await.map(|socket| {
            connection = Some(socket);
            Data::Null
        }),
    };
    stream.send(Message::Response(
        response.map_err(|error| error.to_string()),
    ));
    if let Some(socket) = connection {
        stream.join(socket).await;
    }
}

/// It is empty where the kernel lacks that protocol.
fn table(name: &str) -> String {
    fs::read_to_string(format!("/proc/net/{name}")).unwrap_or_default()
}

pub(in crate::hosts) fn addresses() -> io::Result<Vec<IpAddr>> {
    let (routes, of_ipv6) = (fs::read_to_string("/proc/net/fib_trie")?, table("if_inet6"));
    let local = routes
        .lines()
        .zip(routes.lines().skip(1))
        .filter(|(_, kind)| kind.contains("/32 host LOCAL"));
    let local = local.filter_map(|(line, _)| line.split_whitespace().last()?.parse().ok());
    let of_ipv6 = of_ipv6.lines().filter_map(|line| {
        Some(Ipv6Addr::from_bits(u128::from_str_radix(line.get(..32)?, 16).ok()?).into())
    });
    let mut all = Vec::from_iter(
        local
            .chain(of_ipv6)
            .filter(|address: &IpAddr| !address.is_loopback()),
    );
    all.sort_unstable();
    all.dedup();
    Ok(all)
}

async fn probe(to: SocketAddr, wait: Duration) -> bool {
    let connected = tokio::time::timeout(wait, TcpStream::connect(to)).await;
    connected.is_ok_and(|connected| {
        connected
            .err()
            .is_none_or(|error| error.kind() == ErrorKind::ConnectionRefused)
    })
}

async fn send(to: SocketAddr, packets: u64) -> io::Result<()> {
    let any: IpAddr = if to.is_ipv4() {
        Ipv4Addr::UNSPECIFIED.into()
    } else {
        Ipv6Addr::UNSPECIFIED.into()
    };
    let socket = UdpSocket::bind((any, 0)).await?;
    for _ in 0..packets {
        socket.send_to(b"\n", to).await?;
    }
    Ok(())
}
