//! What a built-in client can do. Runs, suites and the operator ask here, and never for its protocol.

use crate::systems::description::Client;

/// A client program has none of these; its greeting says what it does.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Capabilities {
    /// It has a final read of registers that returns a node's own state.
    pub has_local_read: bool,
    /// A server redirects a request that it does not serve itself, and never forwards it.
    pub sees_redirections: bool,
    /// All keys of a transaction must be on one shard.
    pub has_single_shard_transactions: bool,
    /// It has transactions that cannot append.
    pub lacks_append: bool,
    /// Coordinators speak its protocol too, and describe the replicas that they know.
    pub describes_coordinators: bool,
    /// It asks for a server's role only when it connects, since a demotion ends all connections.
    pub checks_role_on_connect: bool,
    /// Its step `prepare` writes a key.
    pub prepares_with_key: bool,
}

impl Client {
    pub(crate) fn capabilities(&self) -> Capabilities {
        let none = Capabilities::default();
        match (&self.http, &self.sql, &self.redis) {
            (Some(http), ..) => Capabilities {
                has_local_read: http.final_read.is_some(),
                lacks_append: http.txn.iter().any(|txn| txn.append.is_none()),
                ..none
            },
            (_, Some(sql), _) => Capabilities {
                has_local_read: sql.final_read.is_some(),
                lacks_append: sql.txn.iter().any(|txn| txn.append.is_none()),
                checks_role_on_connect: true,
                ..none
            },
            (.., Some(redis)) => Capabilities {
                has_local_read: redis.final_read.is_some(),
                lacks_append: redis.txn.iter().any(|txn| txn.append.is_none()),
                sees_redirections: true,
                has_single_shard_transactions: true,
                describes_coordinators: true,
                prepares_with_key: true,
                ..none
            },
            (None, None, None) => none,
        }
    }
}
