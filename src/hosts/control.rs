//! Controls a process of a node: by signals on a host, or by the engine of its container.

use std::time::Duration;

use super::daemon::Daemon;
use super::docker::Container;
use super::{Job, Node, wrong};

/// How a process is shut down.
pub(crate) struct Shutdown<'a> {
    pub signal: &'a str,
    /// After this time it is killed.
    pub grace: Duration,
    /// Called when the signal was sent, if the backend can tell.
    pub signalled: &'a (dyn Fn() + Sync),
    /// The same when it had to be killed.
    pub forced: &'a (dyn Fn() + Sync),
}

/// Each method returns its proof.
pub(crate) trait ProcessControl: Send + Sync {
    fn find(&self) -> Job<'_, String>;

    fn kill(&self) -> Job<'_, String>;

    fn stop<'a>(&'a self, how: Shutdown<'a>) -> Job<'a, String>;

    /// The pause ends by itself if schism dies: after `limit` at the latest.
    fn pause(&self, limit: Duration) -> Job<'_, String>;

    fn resume(&self) -> Job<'_, String>;

    /// Starts it again, if that needs no step of the system; returns whether it did.
    fn revive(&self) -> Job<'_, bool>;
}

impl Node {
    pub(crate) fn control(&self, daemon: Daemon) -> Box<dyn ProcessControl + '_> {
        match self.container() {
            Some(container) => Box::new(Engine {
                node: self,
                container,
            }),
            None => Box::new(Signals { node: self, daemon }),
        }
    }
}

struct Signals<'n> {
    node: &'n Node,
    daemon: Daemon,
}

impl ProcessControl for Signals<'_> {
    fn find(&self) -> Job<'_, String> {
        Box::pin(self.daemon.identify(self.node))
    }

    fn kill(&self) -> Job<'_, String> {
        Box::pin(self.daemon.kill(self.node))
    }

    fn stop<'a>(&'a self, how: Shutdown<'a>) -> Job<'a, String> {
        let (Self { node, daemon }, name) = (self, &self.node.name);
        let Shutdown { signal, grace, .. } = how;
        Box::pin(async move {
            let processes = daemon.terminate(node, signal).await?;
            (how.signalled)();
            Ok(match daemon.await_exit(node, &processes, grace).await? {
                true => format!("{name} exited after SIG{signal}"),
                false => {
                    (how.forced)();
                    format!("{name} did not exit within {grace:?} of SIG{signal}, so it was killed")
                }
            })
        })
    }

    fn pause(&self, limit: Duration) -> Job<'_, String> {
        Box::pin(self.daemon.pause(self.node, limit))
    }

    fn resume(&self) -> Job<'_, String> {
        Box::pin(self.daemon.resume(self.node))
    }

    fn revive(&self) -> Job<'_, bool> {
        Box::pin(async { Ok(false) })
    }
}

struct Engine<'n> {
    node: &'n Node,
    container: &'n Container,
}

impl Engine<'_> {
    fn job<'a, T>(
        &'a self,
        doing: &'a str,
        work: impl Future<Output = Result<T, String>> + Send + 'a,
    ) -> Job<'a, T> {
        Box::pin(async move {
            work.await
                .map_err(|cause| wrong(doing, &self.node.name, cause))
        })
    }
}

impl ProcessControl for Engine<'_> {
    fn find(&self) -> Job<'_, String> {
        self.job("find it", self.container.is("running"))
    }

    fn kill(&self) -> Job<'_, String> {
        self.job("kill it", self.container.end(None))
    }

    fn stop<'a>(&'a self, how: Shutdown<'a>) -> Job<'a, String> {
        self.job("stop it", self.container.end(Some(how.grace)))
    }

    fn pause(&self, _: Duration) -> Job<'_, String> {
        self.job("pause it", self.container.pause())
    }

    fn resume(&self) -> Job<'_, String> {
        self.job("resume it", self.container.resume())
    }

    fn revive(&self) -> Job<'_, bool> {
        self.job("start it", async {
            self.container.start().await.map(|()| true)
        })
    }
}
