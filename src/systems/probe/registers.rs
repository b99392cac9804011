//! Plain reads and writes: their values, and which node gets them.

use std::time::{Duration, Instant};

use checkers::history::Value;

use super::relay::Relay;
use super::{Mark, Probe, TIMEOUT, said};
use crate::systems::clients::Answer;
use crate::systems::clients::request::Request;
use crate::systems::description::READ_THE_LEADER;

/// How long a follower may take to get a write.
const LAG_LIMIT: Duration = Duration::from_secs(5);
/// An answer that always takes so long waits for the kernel.
const SLOW: Duration = Duration::from_millis(38);

impl Probe<'_> {
    async fn ask(&mut self, node: usize, f: &'static str, key: &str, value: Value) -> Answer {
        let request = Request {
            f,
            key: Some(self.key(key)),
            value,
            is_final: f == "read" || self.names_nodes(),
            ..Request::default()
        };
        self.link.ask(node, &request, TIMEOUT).await
    }

    async fn write(&mut self, node: usize, value: i64) -> Answer {
        self.ask(node, "write", "r1", Value::Int(value)).await
    }

    async fn read(&mut self, node: usize) -> Answer {
        self.ask(node, "read", "r1", Value::Nil).await
    }

    /// Whether what was written is read, with its type.
    pub(super) async fn values(&mut self) -> bool {
        // Without a step `leads`, clients move on from a replica.
        while self.shared.options.steps.leads.is_none()
            && self.leader + 1 < self.nodes.len()
            && matches!(self.write(self.leader, 7).await, Answer::NotLeader(_))
        {
            self.leader += 1;
        }
        let (leader, name) = (self.leader, self.name(self.leader));
        let written = self.write(leader, 7).await;
        if !matches!(written, Answer::Ok(_)) {
            self.say(
                Mark::Wrong,
                format!("a write at {name}: {}", said(&written)),
            );
            self.cannot_write = true;
            return false;
        }
        let mut slow = Duration::MAX;
        let mut read = self.read(leader).await;
        for _ in 0..5 {
            let begun = Instant::now();
            read = self.read(leader).await;
            slow = slow.min(begun.elapsed());
        }
        self.judge(
            read == Answer::Ok(Value::Int(7)),
            format!("{name} holds 7 after a write of 7"),
            format!("after a write of 7 a read at {name}: {}", said(&read)),
        );
        if (SLOW..2 * SLOW).contains(&slow) {
            self.say(
                Mark::Open,
                format!(
                    "each answer takes {slow:.0?}; unless the server is that slow, set TCP_NODELAY in the client and the server"
                ),
            );
        }
        let absent = self.ask(leader, "read", "never", Value::Nil).await;
        self.judge(
            absent == Answer::Ok(Value::Nil),
            "a key that was never written reads as null",
            format!(
                "a read of a key that was never written: {}; it must be null",
                said(&absent)
            ),
        );
        read == Answer::Ok(Value::Int(7))
    }

    /// Whether a read that names a node goes there and nowhere else. Returns whether all were served.
    pub(super) async fn who_is_asked(&mut self) -> bool {
        let (mut refusing, mut refusal) = (Vec::new(), String::new());
        for node in 0..self.nodes.len() {
            if self.reads_only_leader && node != self.leader {
                continue;
            }
            let before: Vec<u64> = self.relays.iter().map(Relay::sent).collect();
            let begun = Instant::now();
            let mut read = self.read(node).await;
            while read != Answer::Ok(Value::Int(7)) && begun.elapsed() < LAG_LIMIT {
                tokio::time::sleep(Duration::from_millis(20)).await;
                read = self.read(node).await;
            }
            let (lag, name) = (begun.elapsed(), self.name(node));
            let options = &self.shared.options;
            if !matches!(read, Answer::Ok(_))
                && options.client.reads_followers()
                && !options.is_by_url()
            {
                refusing.push(name);
                refusal = said(&read);
                continue;
            }
            let asked = self.relays.iter().zip(before).enumerate();
            let asked = asked.filter(|(_, (relay, before))| relay.sent() > *before);
            let asked: Vec<usize> = asked.map(|(at, _)| at).collect();
            let names = |asked: &[usize]| match asked {
                [] => "none of the addresses that it was given".to_owned(),
                some => some
                    .iter()
                    .map(|at| self.name(*at))
                    .collect::<Vec<_>>()
                    .join(" and "),
            };
            let wrong = format!(
                "a read that names {name} goes to {}: final reads would ask the wrong node",
                names(&asked)
            );

            let seen = match lag < LAG_LIMIT {
                true => format!("sees the write after {lag:.0?}"),
                false => format!("does not see the write within {LAG_LIMIT:?}"),
            };
            if self.relays.is_empty() {
                self.say(
                    if lag < LAG_LIMIT {
                        Mark::Fine
                    } else {
                        Mark::Open
                    },
                    format!("a read that names {name} {seen}"),
                );
                continue;
            }
            self.judge(
                // A driver may send heartbeats to the others.
                asked.contains(&node),
                format!("a read that names {name} goes to {name}, and {seen}"),
                wrong,
            );
        }
        if !refusing.is_empty() {
            let nodes = refusing.join(" and ");
            self.say(
                Mark::Wrong,
                format!("a final read at {nodes} gave {refusal}, so no run can be held; {READ_THE_LEADER}"),
            );
        }
        refusing.is_empty()
    }

    /// What the client makes of a node that does not lead.
    pub(super) async fn follower(&mut self) {
        let follower = (0..self.nodes.len()).find(|node| *node != self.leader);
        let Some(follower) = follower.filter(|_| self.shared.options.steps.leads.is_some()) else {
            return;
        };
        if !self.shared.options.equals {
            // On an open connection, as after a demotion.
            if self
                .shared
                .options
                .client
                .capabilities()
                .checks_role_on_connect
            {
                self.link = self.client();
            }
            let read = Request {
                must_lead: true,
                ..self.request("read", &self.new_key(), Value::Nil)
            };
            match self.link.ask(follower, &read, TIMEOUT).await {
        Answer::Ok(_) => self.untried("must-lead", "a follower serves reads that are meant for the leader, and they will count as stale"),
        _ => self.say(Mark::Fine, "a follower refuses a read that is meant for the leader"),
    }
        }
        let answer = self.write(follower, 9).await;
        tokio::time::sleep(Duration::from_millis(300)).await;
        let mut holders = Vec::new();
        for node in 0..self.nodes.len() {
            if self.read(node).await == Answer::Ok(Value::Int(9)) {
                holders.push(self.name(node));
            }
        }
        let claims_failure = matches!(answer, Answer::Fail(_) | Answer::NotLeader(_));
        let (said, holders) = (said(&answer), holders.join(", "));
        self.judge(
            !claims_failure || holders.is_empty(),
            format!("a write at {}, which follows: {said}", self.name(follower)),
            format!("a write at a follower: {said}, and yet {holders} hold the value; say info"),
        );
    }
}
