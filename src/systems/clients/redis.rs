//! Clients that are commands, described in a file, for servers that speak the protocol of Redis.

mod describe;
mod primary;

use std::collections::BTreeMap;
use std::time::Duration;

use checkers::history::Value;
use serde::{Deserialize, Serialize};

use self::describe::Questions;
use self::primary::is_replica;
use super::Answer;
use super::request::{Request, refused};
use super::resp::{Connection, RedisReply};
use super::template::{Places, Target, Transaction, described, pieces};
use crate::systems::attach::url::host_and_port;
use crate::systems::client::NoAnswer;
use crate::systems::error::{ErrorKind, OpError};
use crate::systems::tls::{self, Tls};

/// It is reported among the settings of the server.
pub(crate) const WAIT_SETTING: &str = "WAIT of the client";

/// A command follows at most so many redirections of Redis Cluster.
const REDIRECTIONS: usize = 4;

/// Without this command, a replica of Redis Cluster redirects every read.
pub(crate) const READ_AT_REPLICAS: &str = "READONLY";

/// So begin the errors with which a server refuses a command before it does anything.
const REFUSALS: [&str; 15] = [
    // A block with a command that was refused is thrown away.
    "EXECABORT",
    "MOVED",
    "ASK ",
    "TRYAGAIN",
    "CROSSSLOT",
    "NOPERM",
    "LOADING",
    "MASTERDOWN",
    "NOREPLICAS",
    "MISCONF",
    "OOM",
    "NOAUTH",
    "WRONGTYPE",
    "BUSY",
    "CLUSTERDOWN",
];

/// Of these, the ones that a script can meet after it has written.
const WITHIN_SCRIPTS: [&str; 5] = ["WRONGTYPE", "NOPERM", "OOM", "MISCONF", "NOREPLICAS"];

described! {
    /// Commands, one for each operation, as lists of words.
    Redis of Vec<String> {
        /// Turns TLS on; `{}` verifies the name against the system's certificates.
        #[serde(skip_serializing_if = "Option::is_none")]
        tls: Option<Tls>,
        /// Commands for each new connection, such as `["AUTH", "{env.PASSWORD}"]`. One whose last word is empty is left out.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        hello: Vec<Vec<String>>,
        /// A command that follows each change. If its result is below its first argument, too few
        /// replicas have the change, and the outcome is unknown.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        wait: Vec<String>,
        /// Transactions of several steps, which are sent between `MULTI` and `EXEC`.
        #[serde(skip_serializing_if = "Option::is_none")]
        txn: Option<Transaction<Vec<String>>>,
    }
}

type Words = Vec<String>;
type Address = (String, u16);

/// The connections of a client that asks one node, and to where that has redirected it.
#[derive(Default)]
pub(crate) struct Link {
    open: BTreeMap<Address, Connection>,
    moved: BTreeMap<Option<String>, Address>,
    /// Where the last command ended up, if that is another node.
    pub(super) redirected: Option<Address>,
}

impl Redis {
    pub(crate) fn check(&self) -> Result<(), String> {
        let others = [
            ("final-read", self.final_read.as_ref()),
            ("wait", Some(&self.wait)),
        ];
        let steps = self.txn.iter().flat_map(Transaction::all);
        for (name, words) in self.all().into_iter().chain(others).chain(steps) {
            for word in words.into_iter().flatten() {
                pieces(word).map_err(|reason| format!("client.redis.{name}: {reason}"))?;
            }
        }
        Ok(())
    }

    /// The operations that are described.
    pub(crate) fn operations(&self) -> Vec<&'static str> {
        let txn = self.txn.as_ref().map(|_| "txn");
        self.names().into_iter().chain(txn).collect()
    }

    /// The commands for an operation, of which the last one answers.
    fn commands(&self, request: &Request, target: &Target) -> Result<Vec<Words>, String> {
        let places = Places {
            request: Some(request),
            target,
        };
        if let (Some(key), "prepare") = (&request.key, request.f) {
            // It shows a missing privilege, and leaves nothing.
            return Ok(vec![vec!["DEL".to_owned(), key.clone()]]);
        }
        let Some(txn) = self.txn.as_ref().filter(|_| request.f == "txn") else {
            return Ok(vec![places.fill_words(self.of(request)?)?]);
        };
        let mut commands = vec![vec!["MULTI".to_owned()]];
        for (f, step) in request.steps()? {
            let request = Some(&step);
            commands.push(Places { request, target }.fill_words(txn.of(f)?)?);
        }
        commands.push(vec!["EXEC".to_owned()]);
        Ok(commands)
    }

    /// Has an operation carried out at most once. A server that redirects a command has not run it.
    pub(crate) async fn ask(
        &self,
        link: &mut Link,
        target: &Target,
        request: &Request,
        timeout: Duration,
    ) -> Answer {
        let (deadline, home) = (
            tokio::time::Instant::now() + timeout,
            (target.address.clone(), target.port),
        );
        let mut address = link
            .moved
            .remove(&request.key)
            .filter(|_| !request.is_final)
            .unwrap_or_else(|| home.clone());
        let mut is_asking = false;
        for _ in 0..=REDIRECTIONS {
            link.redirected = (address != home).then(|| address.clone());
            let mut open = link.open.remove(&address);
            let answer = self
                .ask_at(&mut open, (target, &address), request, is_asking, deadline)
                .await;
            link.open.extend(open.map(|open| (address.clone(), open)));
            let Some(next) = redirection(&answer, &address.0) else {
                if matches!(answer, Answer::Ok(_)) && !is_asking && address != home {
                    link.moved.insert(request.key.clone(), address);
                }
                return answer;
            };
            (address, is_asking) = next;
        }
        Answer::Fail(OpError::other("MOVED: too many redirections"))
    }

    async fn ask_at(
        &self,
        link: &mut Option<Connection>,
        (target, address): (&Target, &Address),
        request: &Request,
        is_asking: bool,
        deadline: tokio::time::Instant,
    ) -> Answer {
        let opening = async {
            match link.take() {
                Some(open) => Ok(open),
                None => self.open(target, address, request).await,
            }
        };
        let mut open = match tokio::time::timeout_at(deadline, opening).await {
            Ok(Ok(open)) => open,
            Ok(Err(answer)) => return answer,
            Err(_) => return Answer::none(NoAnswer::not_connected()),
        };
        let talk = async {
            if request.f == "describe" {
                return describe::server(Questions::new(self, &mut open, target, address), request)
                    .await;
            }
            let mut commands = match self.commands(request, target) {
                Ok(commands) => commands,
                Err(reason) => return Ok(Answer::Fail(OpError::parse(reason))),
            };
            if is_asking {
                commands.insert(0, vec!["ASKING".to_owned()]);
            }
            let reply = primary::without_marks(match &request.key {
                Some(key) if request.proves_primary && request.f == "read-set" && !is_asking => {
                    primary::read_set(&mut open, key, &commands).await?
                }
                _ => open.ask_all(&commands).await?,
            });
            let answer = unless_scripted(&commands, answer(request, reply));
            // REPLICAOF ends no connection.
            let has_read = request.only_reads() || matches!(answer, Answer::Fail(_));
            if request.must_lead
                && has_read
                && redirection(&answer, &address.0).is_none()
                && is_replica(&mut open).await?
            {
                return Ok(Answer::NotLeader(None));
            }
            if request.only_reads() || request.f == "delete" || !matches!(answer, Answer::Ok(_)) {
                return Ok(answer);
            }
            Ok::<_, std::io::Error>(match self.awaited() {
                None => Answer::Nonsense(
                    "client.redis.wait is neither WAIT N MS nor WAITAOF N N MS; correct it".into(),
                ),
                Some(wanted) if wanted.iter().all(|count| *count <= 0) => answer,
                Some(wanted) => too_few(&wanted, &open.ask(&self.wait).await?).unwrap_or(answer),
            })
        };
        match tokio::time::timeout_at(deadline, talk).await {
            Err(_) => Answer::none(NoAnswer::TimedOut),
            Ok(Err(error)) => {
                Answer::Unknown(ErrorKind::ConnectionLost.with(tls::in_words(&error)))
            }
            Ok(Ok(answer)) => {
                // Behind a proxy or a DNS name, a new connection may lead to the new primary.
                *link = (!matches!(answer, Answer::NotLeader(_))).then_some(open);
                answer
            }
        }
    }

    fn replicas_awaited(&self) -> i64 {
        self.awaited()
            .and_then(|mut counts| counts.pop())
            .unwrap_or(0)
    }

    /// The counts that the reply to `wait` must reach; none if the command is unknown.
    fn awaited(&self) -> Option<Vec<i64>> {
        let [command, counts @ .., _timeout] = &self.wait[..] else {
            return self.wait.is_empty().then(Vec::new);
        };
        matches!(
            (&*command.to_uppercase(), counts.len()),
            ("WAIT", 1) | ("WAITAOF", 2)
        )
        .then_some(())?;
        counts.iter().map(|count| count.parse().ok()).collect()
    }

    /// A new connection. A server that becomes a replica ends its connections, so what it says of
    /// its role stays true.
    async fn open(
        &self,
        target: &Target,
        address: &Address,
        request: &Request,
    ) -> Result<Connection, Answer> {
        let mut open = self.connect(target, address).await?;
        if !request.must_lead {
            return Ok(open);
        }
        let mut follows = is_replica(&mut open).await;
        if follows.is_err() {
            open = self.connect(target, address).await?;
            open.lacks_role = true;
            follows = is_replica(&mut open).await;
        }
        match follows {
            Ok(false) => Ok(open),
            Ok(true) => Err(Answer::NotLeader(None)),
            Err(error) => Err(Answer::Fail(ErrorKind::NotConnected.with(error))),
        }
    }

    async fn connect(&self, target: &Target, (host, port): &Address) -> Result<Connection, Answer> {
        let none = |why: String| Answer::Fail(ErrorKind::NotConnected.with(why));
        let opened = Connection::open(host, *port, &target.access.tls).await;
        let mut open = opened.map_err(|error| none(tls::in_words(&error)))?;
        describe::log_in(&mut open, &target.access)
            .await
            .map_err(none)?;
        let places = Places {
            request: None,
            target,
        };
        for words in &self.hello {
            let words = places
                .fill_words(words)
                .map_err(|why| Answer::Fail(OpError::other(why)))?;
            if words.last().is_some_and(|word| word.is_empty()) {
                continue;
            }
            match open.ask(&words).await {
                // Only Redis Cluster needs it.
                Ok(RedisReply::Error(_)) if words == [READ_AT_REPLICAS] => {}
                Ok(RedisReply::Error(error)) => return Err(none(error)),
                Ok(_) => {}
                Err(error) => return Err(none(error.to_string())),
            }
        }
        Ok(open)
    }
}

fn too_few(wanted: &[i64], reply: &RedisReply) -> Option<Answer> {
    let counts = value(reply);
    let counts = counts.as_list().unwrap_or(std::slice::from_ref(&counts));
    wanted
        .iter()
        .enumerate()
        .find_map(
            |(at, wanted)| match counts.get(at).and_then(Value::as_int) {
                Some(have) => (have < *wanted).then(|| format!("{have} of {wanted} have it")),
                None => Some(format!("{reply:?}")),
            },
        )
        .map(|why| Answer::Unknown(OpError::other(format!("too few replicas: {why}"))))
}

/// A script is not rolled back.
fn unless_scripted(commands: &[Words], answer: Answer) -> Answer {
    let is_script = |name: &String| matches!(&*name.to_uppercase(), "EVAL" | "EVALSHA" | "FCALL");
    match answer {
        Answer::Fail(error)
            if commands
                .iter()
                .filter_map(|words| words.first())
                .any(is_script)
                && WITHIN_SCRIPTS
                    .iter()
                    .any(|word| error.text.starts_with(word)) =>
        {
            Answer::Unknown(error)
        }
        answer => answer,
    }
}

/// Where `MOVED` or `ASK` sends a command, and whether it was `ASK`. Without a host it is the same one.
fn redirection(answer: &Answer, host: &str) -> Option<(Address, bool)> {
    let Answer::Fail(error) = answer else {
        return None;
    };
    let [kind @ ("MOVED:" | "ASK:"), _slot, to] = error.text.split(' ').collect::<Vec<_>>()[..]
    else {
        return None;
    };
    let (host, port) = host_and_port(to).or_else(|| host_and_port(&format!("{host}{to}")))?;
    Some(((host, port?), kind == "ASK:"))
}

fn answer(request: &Request, reply: RedisReply) -> Answer {
    let begins = |error: &str, words: &[&str]| words.iter().any(|word| error.starts_with(word));
    match reply {
        RedisReply::Error(error) if begins(&error, &["READONLY"]) && !request.is_step() => {
            Answer::NotLeader(None)
        }
        // Reports count errors by their text up to the first colon.
        RedisReply::Error(error) if begins(&error, &REFUSALS) => {
            Answer::Fail(OpError::other(error.replacen(' ', ": ", 1)))
        }
        RedisReply::Error(error) => Answer::Unknown(OpError::other(error)),
        RedisReply::List(items) if request.f == "txn" => {
            match items
                .iter()
                .find(|item| matches!(item, RedisReply::Error(_)))
            {
                Some(error) => Answer::Unknown(OpError::other(format!("a step failed: {error:?}"))),
                None => request.with_answers(items.iter().map(value)),
            }
        }
        // Nothing was replicated, so a deposed primary says so, too.
        RedisReply::Number(0) if request.f == "remove" => {
            Answer::Unknown(OpError::other("the command reports no removed element"))
        }
        reply => match refused(request.f) {
            Some(reason) if matches!(reply, RedisReply::Nil | RedisReply::Number(0)) => {
                Answer::Fail(reason)
            }
            _ => Answer::Ok(value(&reply)),
        },
    }
}

fn value(reply: &RedisReply) -> Value {
    let number = |text: &str| text.parse().ok().map(Value::Int);
    match reply {
        RedisReply::Nil | RedisReply::Error(_) => Value::Nil,
        RedisReply::Number(number) => Value::Int(*number),
        RedisReply::Text(text) => {
            let items = text
                .strip_suffix(',')
                .map(|items| items.split(',').map(number));
            let list = items.and_then(Iterator::collect::<Option<Vec<Value>>>);
            number(text)
                .or(list.map(Value::List))
                .unwrap_or_else(|| Value::str(text))
        }
        RedisReply::List(items) => Value::List(items.iter().map(value).collect()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replies_say_what_happened() {
        let said = |f: &'static str, reply| {
            let request = Request::new(f, None, Value::Nil);
            answer(&request, reply)
        };
        let error = |text: &str| RedisReply::Error(text.into());
        assert_eq!(
            said("read", RedisReply::Text("7".into())),
            Answer::Ok(Value::Int(7))
        );
        assert_eq!(
            said("cas", RedisReply::Number(0)),
            Answer::Fail(ErrorKind::Mismatch.into())
        );
        assert_eq!(
            said("increment", RedisReply::Number(0)),
            Answer::Ok(Value::Int(0))
        );
        assert_eq!(said("write", error("READONLY no")), Answer::NotLeader(None));
        assert!(matches!(said("write", error("OOM no")), Answer::Fail(_)));
        assert!(matches!(
            said("write", error("UNBLOCKED")),
            Answer::Unknown(_)
        ));
    }

    #[test]
    fn an_error_within_a_script_is_no_refusal() {
        for (command, error, is_fail) in [
            ("SET", "WRONGTYPE x", true),
            ("eval", "WRONGTYPE x", false),
            ("EVAL", "LOADING x", true),
            ("SET", "ERR x", false),
        ] {
            let answer = answer(&Request::default(), RedisReply::Error(error.into()));
            let answer = unless_scripted(&[vec![command.into()]], answer);
            assert_eq!(
                matches!(answer, Answer::Fail(_)),
                is_fail,
                "{command} {error}"
            );
        }
    }

    #[test]
    fn every_count_of_a_wait_must_be_reached() {
        let awaited = |text: &str| {
            Redis {
                wait: text.split(' ').map(Into::into).collect(),
                ..Redis::default()
            }
            .awaited()
        };
        assert_eq!(awaited("WAITAOF 0 1 100"), Some(vec![0, 1]));
        assert_eq!(awaited("PING 1 100"), None);
        let reply = |counts: [i64; 2]| RedisReply::List(counts.map(RedisReply::Number).into());
        assert!(
            too_few(&[0, 1], &reply([1, 0])).is_some()
                && too_few(&[0, 1], &reply([0, 1])).is_none()
        );
        assert!(too_few(&[1], &RedisReply::Error("ERR".into())).is_some());
    }
}
