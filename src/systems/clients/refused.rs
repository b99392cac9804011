//! Requests that the server must refuse. They may fill its log without changing any data, and are in no history.

use std::sync::Arc;
use std::time::Duration;

use checkers::history::Value;

use super::request::Request;
use super::{Answer, Shared};
use crate::systems::error::ErrorKind;
use crate::systems::routing::Directory;
use crate::systems::steering::Load;

/// The operations that serve, the best first. The first is a client program's own, and succeeds once the server has refused it.
pub(in crate::systems) const OPERATIONS: [&str; 2] = ["forbidden", "cas"];
const TIMEOUT: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(50);

impl Shared {
    /// Sends them one at a time, whenever the steering asks for that.
    pub(in crate::systems) async fn send_refused(
        self: Arc<Self>,
        f: &'static str,
        directory: Arc<Directory>,
    ) {
        // Nobody writes this key, so a compare-and-set cannot match.
        let key = format!("{}unwritten", self.names.prefix);
        let value = match f {
            "cas" => Value::List(vec![Value::Int(1), Value::Int(2)]),
            _ => Value::Nil,
        };
        let request = Request::new(f, Some(key), value);
        let (steering, mut link) = (&directory.steering, self.fresh_link(None));
        loop {
            while !steering.has(Load::Refused) {
                tokio::time::sleep(PAUSE).await;
            }
            let node = self.proxy(0).or(directory.reported_leader(0)).unwrap_or(0);
            match link.ask(node, &request, TIMEOUT).await {
                Answer::Ok(_) => {}
                Answer::Fail(error)
                    if matches!(error.kind, ErrorKind::Mismatch | ErrorKind::Refused) => {}
                _ => {
                    link = self.fresh_link(None);
                    tokio::time::sleep(PAUSE).await;
                    continue;
                }
            }
            steering.refused.set(steering.refused.get() + 1);
        }
    }
}
