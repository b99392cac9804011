//! Has each host remove a deployed system by itself if schism is killed.

use std::sync::{Arc, Weak};
use std::time::Duration;

use super::{Run, TIMEOUT};
use crate::hosts::remote::{Command, Remote, on_all};
use crate::hosts::scripts::{FOOTPRINT, Library};
use crate::hosts::{Db, DbError, Node};

const WILL: Library = Library(&[include_str!("../scripts/will.sh")]);
const RENEWAL: Duration = Duration::from_secs(5);
/// A renewal may have to wait until hung commands have timed out.
const SILENCE_S: &str = "45";

impl Run {
    /// After [`Self::occupy`]. A run that is only suspended keeps its connections, and so its hosts.
    pub(crate) async fn leave_will(&self, nodes: &[Node], db: &dyn Db) -> Result<(), DbError> {
        let left = on_all(nodes, async |node| {
            let Some(wipes) = db
                .roles()
                .filter(|_| node.is_taken)
                .and_then(|roles| roles.wipes(node))
            else {
                return Ok(());
            };
            let arguments = Vec::from_iter(
                [&*self.nonce, SILENCE_S]
                    .into_iter()
                    .chain(wipes.iter().flatten().map(String::as_str)),
            );
            let script = format!(
                "(trap '' HUP\n{FOOTPRINT}{}\n) </dev/null >/dev/null 2>&1 &",
                WILL.call("await_end", &arguments)
            );
            node.remote
                .run(&Command::shell(r#"eval "$(cat)""#).stdin(script).as_root())
                .await?;
            tokio::spawn(renew(Arc::downgrade(&node.remote), self.nonce.clone()));
            Ok::<_, DbError>(())
        });
        left.await.map(drop)
    }
}

/// Ends when the run has left the host.
async fn renew(remote: Weak<dyn Remote>, nonce: String) {
    let script = format!("{FOOTPRINT}{}", WILL.call("renew", &[&nonce]));
    let command = Command::shell(script).timeout(TIMEOUT).as_root();
    loop {
        tokio::time::sleep(RENEWAL).await;
        let Some(remote) = remote.upgrade() else {
            return;
        };
        if remote
            .run(&command)
            .await
            .is_ok_and(|said| said.stdout.is_empty())
        {
            return;
        }
    }
}
