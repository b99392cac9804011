//! The sidecar: schism's own binary in the network namespace of a container, with `NET_ADMIN` and no other capability.
//!
//! Requests and responses are lines of JSON on its standard input and output. It ends with its input, and the kernel
//! then removes its rules.

pub(super) mod image;
#[cfg(target_os = "linux")]
pub(crate) mod nftables;
#[cfg(target_os = "linux")]
pub(crate) mod server;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::process::Stdio;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::process::Child;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::isolate::LABEL;
use super::{engine, project};
use crate::hosts::held;

/// The command of a container that only holds a network namespace.
pub(super) const HOLD: [&str; 3] = ["/schism", "agent", "hold"];
const SERVE: [&str; 3] = ["/schism", "agent", "sidecar"];
/// How long it may take to start, to respond, and to end.
const LIMIT: Duration = Duration::from_secs(30);

/// Packets by the name of their chain.
pub(crate) type Counters = BTreeMap<String, u64>;

/// Counts packets that arrive from some addresses, and may drop them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Chain {
    pub name: String,
    pub priority: i32,
    pub from: Vec<IpAddr>,
    pub packets: Packets,
    /// Whether it leaves out the TCP segments without data.
    #[serde(default)]
    pub only_data: bool,
    pub drops: bool,
    /// Whether it concerns the TCP segments to those addresses instead, and answers them with a reset.
    #[serde(default)]
    pub resets: bool,
}

/// Which packets of a sender a rule concerns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Packets {
    All,
    /// Those of TCP and UDP, but for these ports.
    Except(Vec<u16>),
    /// A random share.
    Percent(u64),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Request {
    Addresses,
    /// The kernel's table of TCP sockets.
    Sockets,
    /// Replaces a table, and responds with the counters of the old one. Without chains it removes it.
    Install(String, Vec<Chain>),
    Count(String),
    /// Whether a connection is accepted or refused within that time.
    Probe(SocketAddr, Duration),
    /// The number of datagrams.
    Send(SocketAddr, u64),
    /// After the response, the id is that of a [`Stream`].
    Connect(SocketAddr),
}

#[derive(Debug, Serialize, Deserialize)]
enum Message {
    Request(Request),
    Response(Result<serde_json::Value, String>),
    /// In Base64.
    Bytes(String),
    /// No more bytes follow in this direction.
    End,
}

type Frame = (u64, Message);
type Conversations = BTreeMap<u64, UnboundedSender<Message>>;

/// Conversations over one pair of pipes, each with an id. Both ends use it.
#[derive(Clone)]
struct Link {
    /// None ends the pipe.
    out: UnboundedSender<Option<Frame>>,
    /// None once the other end has gone.
    open: Arc<Mutex<Option<Conversations>>>,
}

impl Link {
    fn new(mut output: impl AsyncWrite + Unpin + Send + 'static) -> Self {
        let (out, mut frames) = unbounded_channel::<Option<Frame>>();
        tokio::spawn(async move {
            while let Some(frame) = frames.recv().await.flatten() {
                let line = serde_json::to_string(&frame).expect("it is plain data") + "\n";
                output.write_all(line.as_bytes()).await?;
                output.flush().await?;
            }
            std::io::Result::Ok(())
        });
        Self {
            out,
            open: Arc::new(Mutex::new(Some(BTreeMap::new()))),
        }
    }

    /// Passes messages to their conversations until the input ends. A request begins a new one.
    async fn receive(&self, input: impl AsyncRead + Unpin, on_request: impl Fn(Stream, Request)) {
        let mut lines = BufReader::new(input).lines();
        while let Ok(Some(line)) = lines.next_line().await {
            match serde_json::from_str::<Frame>(&line) {
                Ok((id, Message::Request(request))) => on_request(self.stream(id), request),
                Ok((id, message)) => drop(
                    held(&self.open)
                        .as_ref()
                        .and_then(|open| open.get(&id)?.send(message).ok()),
                ),
                Err(_) => break,
            }
        }
        held(&self.open).take();
    }

    fn stream(&self, id: u64) -> Stream {
        let (sender, messages) = unbounded_channel();
        held(&self.open)
            .as_mut()
            .map(|open| open.insert(id, sender));
        Stream {
            link: self.clone(),
            id,
            messages,
        }
    }
}

/// One conversation, such as a TCP connection.
pub(crate) struct Stream {
    link: Link,
    id: u64,
    messages: UnboundedReceiver<Message>,
}

impl Drop for Stream {
    fn drop(&mut self) {
        held(&self.link.open)
            .as_mut()
            .map(|open| open.remove(&self.id));
    }
}

impl Stream {
    fn send(&self, message: Message) {
        drop(self.link.out.send(Some((self.id, message))));
    }

    async fn bytes(messages: &mut UnboundedReceiver<Message>) -> Option<Vec<u8>> {
        match messages.recv().await? {
            Message::Bytes(text) => BASE64_STANDARD.decode(text).ok(),
            _ => None,
        }
    }

    pub(crate) fn close(self) {
        self.send(Message::End);
    }

    /// Sends bytes, and returns the first that come back within `wait`. Then it closes the connection.
    pub(crate) async fn exchange(mut self, bytes: &[u8], wait: Duration) -> Vec<u8> {
        self.send(Message::Bytes(BASE64_STANDARD.encode(bytes)));
        let response = tokio::time::timeout(wait, Self::bytes(&mut self.messages)).await;
        self.close();
        response.ok().flatten().unwrap_or_default()
    }

    /// Copies both ways between it and a socket, until both have ended.
    pub(super) async fn join(mut self, mut socket: TcpStream) {
        drop(socket.set_nodelay(true));
        let ((mut reader, mut writer), out, id) = (socket.split(), self.link.out.clone(), self.id);
        let from_socket = async {
            let mut buffer = vec![0; 1 << 14];
            while let Ok(read @ 1..) = reader.read(&mut buffer).await {
                drop(out.send(Some((
                    id,
                    Message::Bytes(BASE64_STANDARD.encode(&buffer[..read])),
                ))));
            }
            drop(out.send(Some((id, Message::End))));
        };
        let to_socket = async {
            while let Some(bytes) = Self::bytes(&mut self.messages).await {
                if writer.write_all(&bytes).await.is_err() {
                    break;
                }
            }
            drop(writer.shutdown().await);
        };
        tokio::join!(from_socket, to_socket);
    }
}

/// The control node's end.
pub(super) struct Sidecar {
    link: Link,
    last_id: AtomicU64,
    docker: tokio::sync::Mutex<Child>,
}

impl Drop for Sidecar {
    fn drop(&mut self) {
        drop(self.link.out.send(None));
    }
}

impl Sidecar {
    /// In a holder, which has its image.
    pub(super) async fn within(holder: &str) -> Result<Self, String> {
        Self::start(&["exec", "-i", holder]).await
    }

    /// In a container of its own, which is removed when it ends.
    pub(super) async fn beside(container: &str) -> Result<Self, String> {
        let image = tokio::task::spawn_blocking(image::provide)
            .await
            .map_err(|error| error.to_string())??;
        let (network, label) = (
            format!("--network=container:{container}"),
            format!(
                "--label={LABEL}={}{}-0",
                project::name_prefix(),
                std::process::id()
            ),
        );
        let rights = [
            "--cap-drop=ALL",
            "--cap-add=NET_ADMIN",
            "--security-opt=no-new-privileges",
            "--read-only",
        ];
        Self::start(
            &[
                &["run", "--rm", "-i", "--log-driver=none", &network, &label],
                &rights[..],
                &[&image],
            ]
            .concat(),
        )
        .await
    }

    async fn start(words: &[&str]) -> Result<Self, String> {
        let mut command = tokio::process::Command::from(engine::command(&[words, &SERVE].concat()));
        let docker = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn();
        let mut docker = docker.map_err(|error| format!("cannot start docker: {error}"))?;
        let (input, output) = docker
            .stdin
            .take()
            .zip(docker.stdout.take())
            .expect("both are pipes");
        let link = Link::new(input);
        let reader = link.clone();
        tokio::spawn(async move { reader.receive(output, |_, _| {}).await });
        let mut errors = docker.stderr.take().expect("it is a pipe");
        let sidecar = Self {
            link,
            last_id: AtomicU64::new(0),
            docker: docker.into(),
        };
        if let Err(why) = sidecar.ask::<Vec<IpAddr>>(&Request::Addresses).await {
            let mut said = String::new();
            drop(
                tokio::time::timeout(Duration::from_secs(1), errors.read_to_string(&mut said))
                    .await,
            );
            return Err(format!(
                "its sidecar did not start: {}",
                said.lines().next().unwrap_or(&why)
            ));
        }
        Ok(sidecar)
    }

    async fn converse(&self, request: &Request) -> Result<(Stream, serde_json::Value), String> {
        let mut stream = self
            .link
            .stream(self.last_id.fetch_add(1, Ordering::Relaxed));
        stream.send(Message::Request(request.clone()));
        match tokio::time::timeout(LIMIT, stream.messages.recv()).await {
            Ok(Some(Message::Response(response))) => Ok((stream, response?)),
            Ok(_) => Err("its sidecar has ended".to_owned()),
            Err(_) => Err("its sidecar does not respond".to_owned()),
        }
    }

    pub(super) async fn ask<T: DeserializeOwned>(&self, request: &Request) -> Result<T, String> {
        serde_json::from_value(self.converse(request).await?.1)
            .map_err(|error| format!("its sidecar is not understood: {error}"))
    }

    pub(super) async fn connect(&self, to: SocketAddr) -> Result<Stream, String> {
        Ok(self.converse(&Request::Connect(to)).await?.0)
    }

    /// Returns when it has gone, with its rules.
    pub(super) async fn end(&self) {
        drop(self.link.out.send(None));
        drop(tokio::time::timeout(LIMIT, self.docker.lock().await.wait()).await);
    }
}
