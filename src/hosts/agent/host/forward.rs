//! Forwards the TCP connections of a local port to another host.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};

use super::job::Running;

/// The job notices within this time that its lease has ended.
const POLL: Duration = Duration::from_millis(50);

/// All its connections are closed when it returns, because they are tasks of its own runtime.
pub(super) fn run(from: SocketAddr, to: SocketAddr, running: &Running) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let listener = TcpListener::bind(from).await?;
        running.is_in_force();
        while !running.is_over() {
            if let Ok(Ok((client, _))) = tokio::time::timeout(POLL, listener.accept()).await {
                tokio::spawn(join(client, to));
            }
        }
        Ok(())
    })
}

async fn join(mut client: TcpStream, to: SocketAddr) -> io::Result<(u64, u64)> {
    let mut server = TcpStream::connect(to).await?;
    client.set_nodelay(true).and(server.set_nodelay(true))?;
    tokio::io::copy_bidirectional(&mut client, &mut server).await
}
