//! A port of this machine that leads to a container through its sidecar. Clients use it where they cannot reach the
//! container's address, or where that can change.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use tokio::net::TcpListener;

use super::Container;

impl Container {
    /// Opens a relay to one of its ports. That refuses connections while the container is down, and ends with its cluster.
    pub(crate) async fn open_relay(&self, port: u16) -> Result<SocketAddr, String> {
        let failed = |error: std::io::Error| format!("cannot listen on this machine: {error}");
        let mut listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
            .await
            .map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let (fleet, at, mut is_up) = (
            Arc::downgrade(&self.fleet),
            self.at,
            self.member().is_up.subscribe(),
        );
        tokio::spawn(async move {
            loop {
                tokio::select! {
                    Ok((client, _)) = listener.accept() => {
                        let container = Container { fleet: fleet.upgrade()?, at };
                        tokio::spawn(async move {
                            let stream = container.connect(port).await;
                            drop(container);
                            stream.ok()?.join(client).await;
                            Some(())
                        });
                        continue;
                    }
                    _ = is_up.wait_for(|is_up| !is_up) => {}
                }
                drop(listener);
                is_up.wait_for(|is_up| *is_up).await.ok()?;
                let Ok(again) = TcpListener::bind(address).await else {
                    tracing::warn!(
                        "another program has taken {address}, by which clients reached a container"
                    );
                    return None::<()>;
                };
                listener = again;
            }
        });
        Ok(address)
    }
}
