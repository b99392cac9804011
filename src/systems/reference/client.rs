//! One client process over HTTP: one connection to each node, and one request for each operation, sent
//! once.

use std::sync::Arc;
use std::time::Duration;

use fixtures::protocol::Response;
use workloads::generator::Invocation;

use super::session::{Asked, Session, Sessions};
use super::{CLIENT_PORT, ClusterKind, Directory};
use crate::hosts::Node;
use crate::systems::client::{AnyClient, Client, Clientele, Connect, Reply};
use crate::systems::http::{http, no_answer};
use crate::systems::regions::travel;

/// Opens clients.
pub struct Clients {
    sessions: Sessions,
    /// Where each node takes operations.
    urls: Arc<[String]>,
}

impl Clients {
    /// Where one leads, all slots begin by believing that it is the first node.
    #[must_use]
    pub fn new(
        nodes: &[Node],
        clientele: Clientele,
        directory: Arc<Directory>,
        kind: ClusterKind,
    ) -> Self {
        let names = nodes.iter().map(|node| Arc::clone(&node.name));
        let url = |node: &Node| {
            format!(
                "http://{}/op",
                std::net::SocketAddr::new(node.address, CLIENT_PORT)
            )
        };
        Self {
            sessions: Sessions::new(names, clientele, directory, kind),
            urls: nodes.iter().map(url).collect(),
        }
    }
}

impl Connect for Clients {
    type Client = AnyClient;

    fn open(&self, worker: usize, process: u32) -> AnyClient {
        AnyClient::new(ReferenceClient {
            http: http().build().expect("no setting of it can fail"),
            urls: Arc::clone(&self.urls),
            session: self.sessions.open(worker, process),
        })
    }
}

/// A client process.
struct ReferenceClient {
    http: reqwest::Client,
    urls: Arc<[String]>,
    session: Session,
}

impl Client for ReferenceClient {
    async fn invoke(&mut self, op: &Invocation, timeout: Duration) -> Reply {
        let asked = match self.session.ask(op) {
            Ok(asked) => asked,
            Err(reply) => return reply,
        };
        travel(asked.way).await;
        let answer = self
            .send(&asked, timeout.saturating_sub(asked.way * 2))
            .await;
        travel(asked.way).await;
        self.session
            .conclude(&asked, answer.map_err(|error| no_answer(&error)))
    }
}

impl ReferenceClient {
    async fn send(&self, asked: &Asked, timeout: Duration) -> Result<Response, reqwest::Error> {
        let sent = self
            .http
            .post(&self.urls[asked.position])
            .timeout(timeout)
            .json(&asked.request);
        sent.send().await?.json().await
    }
}
