//! A relay in front of a node: it counts what passes, and disturbs one exchange. It needs no rights on any host.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::hosts::held;

/// What happens to a connection, once. An exchange is a request with its response; they count from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trap {
    /// It ends before the request of this exchange arrives.
    DropRequest(usize),
    /// It ends after the request of this exchange has arrived.
    DropResponse(usize),
    /// The request of this exchange arrives so much later.
    Delay(usize, Duration),
    /// Responses stall after this many bytes.
    Stall(usize, Duration),
    /// It ends after this many bytes of responses.
    Cut(usize),
}

/// What has passed since the last reset.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Traffic {
    pub exchanges: usize,
    pub received: usize,
    /// The trap that has not sprung.
    pub trap: Option<Trap>,
    sent: u64,
    resets: u64,
}

/// Takes connections on this machine and passes them on to a node.
pub(super) struct Relay {
    pub(super) port: u16,
    traffic: Arc<Mutex<Traffic>>,
    _task: JoinSet<()>,
}

impl Relay {
    pub(super) async fn open(node: SocketAddr) -> io::Result<Self> {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let (port, traffic) = (listener.local_addr()?.port(), Arc::default());
        let shared = Arc::clone(&traffic);
        let mut task = JoinSet::new();
        task.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(pass_on(client, node, Arc::clone(&shared)));
            }
        });
        Ok(Self {
            port,
            traffic,
            _task: task,
        })
    }

    pub(super) fn sent(&self) -> u64 {
        held(&self.traffic).sent
    }

    /// Sets a trap, and counts anew.
    pub(super) fn reset(&self, trap: Option<Trap>) -> Traffic {
        let mut traffic = held(&self.traffic);
        let resets = traffic.resets + 1;
        std::mem::replace(
            &mut traffic,
            Traffic {
                trap,
                resets,
                ..Traffic::default()
            },
        )
    }
}

impl Traffic {
    /// `open` has the reset in which this connection last sent something that has no response yet.
    fn request(&mut self, bytes: usize, open: &mut Option<u64>) -> Option<Trap> {
        self.sent += bytes as u64;
        self.exchanges += usize::from(open.replace(self.resets) != Some(self.resets));
        self.trap.take_if(|trap| matches!(*trap, Trap::DropRequest(at) | Trap::DropResponse(at) | Trap::Delay(at, _) if at == self.exchanges))
    }

    fn response(&mut self, bytes: usize) -> Option<Trap> {
        self.received += bytes;
        self.trap.take_if(
            |trap| matches!(*trap, Trap::Stall(at, _) | Trap::Cut(at) if at <= self.received),
        )
    }
}

async fn pass_on(
    mut client: TcpStream,
    node: SocketAddr,
    traffic: Arc<Mutex<Traffic>>,
) -> io::Result<()> {
    let mut server = TcpStream::connect(node).await?;
    // Without this small requests would wait for each other.
    client.set_nodelay(true).and(server.set_nodelay(true))?;
    let (mut request, mut response) = (vec![0; 1 << 16], vec![0; 1 << 12]);
    let (mut open, mut is_doomed) = (None, false);
    loop {
        let (bytes, to, trap) = tokio::select! {
            read = client.read(&mut request) => {
                let bytes @ [_, ..] = &request[..read?] else { return Ok(()) };
                (bytes, &mut server, held(&traffic).request(bytes.len(), &mut open))
            }
            read = server.read(&mut response) => {
                let (bytes @ [_, ..], false) = (&response[..read?], is_doomed) else { return Ok(()) };
                open = None;
                (bytes, &mut client, held(&traffic).response(bytes.len()))
            }
        };
        match trap {
            Some(Trap::DropRequest(_) | Trap::Cut(_)) => return Ok(()),
            Some(Trap::DropResponse(_)) => is_doomed = true,
            Some(Trap::Delay(_, time) | Trap::Stall(_, time)) => tokio::time::sleep(time).await,
            None => {}
        }
        to.write_all(bytes).await?;
    }
}
