//! Tells a primary from a replica by writes, for proxies and users that allow no other question.

use std::io;
use std::time::Duration;

use super::{Connection, RedisReply, Words, value};
use crate::hosts::footprint::nonce;

/// Begins an element that only proves a read to be fresh.
const MARK: &str = "schism-mark-";
/// How often a read that lacks its mark is repeated, and after what time.
const REREADS: (usize, Duration) = (10, Duration::from_millis(50));

pub(super) async fn is_replica(open: &mut Connection) -> io::Result<bool> {
    if open.lacks_role {
        return Ok(refusal_of_a_write(open)
            .await?
            .is_some_and(|error| error.starts_with("READONLY")));
    }
    let role = value(&open.ask(&["ROLE"]).await?);
    Ok(role.as_list().and_then(|role| role.first()?.as_str()) == Some("slave"))
}

/// The error of a write that changes nothing.
pub(super) async fn refusal_of_a_write(open: &mut Connection) -> io::Result<Option<String>> {
    Ok(match open.ask(&["DEL", "schism-preflight"]).await? {
        RedisReply::Error(error) => Some(error),
        _ => None,
    })
}

/// Reads a set after a write to it. Whoever shows that write has all that the primary had.
pub(super) async fn read_set(
    open: &mut Connection,
    key: &str,
    read: &[Words],
) -> io::Result<RedisReply> {
    let mark = format!("{MARK}{}", nonce());
    if let refusal @ RedisReply::Error(_) = open.ask(&["SADD", key, &mark]).await? {
        // A primary without replicas or memory may refuse writes. A proxy keeps a transaction on one server.
        let word = |word: &str| vec![vec![word.to_owned()]];
        let said = open
            .ask_all(&[word("MULTI"), word("ROLE"), read.to_vec(), word("EXEC")].concat())
            .await?;
        let master = RedisReply::Text("master".to_owned());
        return Ok(match said {
            RedisReply::List(mut both) if matches!(&both[..], [RedisReply::List(role), _] if role.first() == Some(&master)) => {
                both.remove(1)
            }
            _ => refusal,
        });
    }
    let reply = read_marked(open, key, read, &mark).await?;
    open.ask(&["SREM", key, &mark]).await?;
    Ok(reply)
}

/// If a proxy sends plain reads to a stale replica, this tries the reads that proxies take for writes.
async fn read_marked(
    open: &mut Connection,
    key: &str,
    read: &[Words],
    mark: &str,
) -> io::Result<RedisReply> {
    let mark = RedisReply::Text(mark.to_owned());
    for _ in 0..REREADS.0 {
        match open.ask_all(read).await? {
            RedisReply::List(items) if !items.contains(&mark) => {
                tokio::time::sleep(REREADS.1).await
            }
            fresh => return Ok(fresh),
        }
    }
    let ways: [&[&[&str]]; 3] = [
        &[&["SORT", key, "ALPHA"]],
        &[&["EVAL", "return redis.call('SMEMBERS', KEYS[1])", "1", key]],
        &[
            &["MULTI"],
            &["SREM", key, MARK],
            &["SMEMBERS", key],
            &["EXEC"],
        ],
    ];
    for way in ways {
        let commands = way
            .iter()
            .map(|words| words.iter().map(|word| (*word).to_owned()).collect());
        let RedisReply::List(mut items) = open.ask_all(&Vec::from_iter(commands)).await? else {
            continue;
        };
        if let Some(RedisReply::List(members)) = items.last_mut() {
            items = std::mem::take(members);
        }
        if items.contains(&mark) {
            return Ok(RedisReply::List(items));
        }
    }
    Ok(RedisReply::Error(
        "the read was served by a replica that is behind".to_owned(),
    ))
}

/// Any read can meet the mark of another.
pub(super) fn without_marks(mut reply: RedisReply) -> RedisReply {
    if let RedisReply::List(items) = &mut reply {
        items.retain(|item| !matches!(item, RedisReply::Text(text) if text.starts_with(MARK)));
    }
    reply
}
