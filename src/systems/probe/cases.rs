//! For each operation that changes something: a case on a new key, and how often it took effect.

use checkers::history::Value;
use serde_json::json;

use super::{Mark, Probe, READY_LIMIT, TIMEOUT, said};
use crate::systems::clients::request::Request;
use crate::systems::clients::{Answer, Link};
use crate::systems::error::ErrorKind;
use crate::systems::host::until;

/// An operation, those that come before it, and the one that shows its effect.
#[derive(Clone, Copy, Debug)]
pub(super) struct Subject {
    pub f: &'static str,
    before: &'static [&'static str],
    pub shown_by: &'static str,
}

const fn subject(
    f: &'static str,
    before: &'static [&'static str],
    shown_by: &'static str,
) -> Subject {
    Subject {
        f,
        before,
        shown_by,
    }
}

const SUBJECTS: [Subject; 19] = [
    subject("write", &[], "read"),
    subject("create", &[], "read"),
    subject("cas", &["write"], "read"),
    subject("delete", &["write"], "read"),
    subject("add", &[], "read-set"),
    subject("remove", &["add"], "read-set"),
    subject("increment", &[], "read"),
    subject("decrement", &[], "read"),
    subject("enqueue", &[], "drain"),
    subject("dequeue", &["enqueue", "enqueue"], "drain"),
    subject("send", &[], "poll"),
    subject("publish", &[], "watch"),
    subject("grant", &[], "renew"),
    subject("txn", &[], "txn"),
    subject("insert", &[], "insert"),
    subject("transfer", &[], "read"),
    subject("acquire", &[], "acquire"),
    subject("release", &["acquire"], "acquire"),
    subject("guarded-write", &["acquire"], "guarded-read"),
];

/// What every case writes.
const VALUE: i64 = 7;

pub(super) struct Case {
    pub subject: Subject,
    pub key: String,
    pub request: Request,
    /// The effects of earlier cases, if they share their keys.
    earlier: i64,
}

impl Subject {
    /// Whether its effect can be told long afterwards: leases end, and transfers share their accounts.
    pub(super) fn lasts(self) -> bool {
        !matches!(
            self.f,
            "transfer" | "grant" | "acquire" | "release" | "guarded-write"
        )
    }
}

fn value(data: serde_json::Value) -> Value {
    serde_json::from_value(data).expect("it has no fractions")
}

impl Probe<'_> {
    /// The operations that take effect once on a healthy cluster.
    pub(super) async fn working_subjects(&self) -> Vec<Subject> {
        let (mut working, mut untried) = (Vec::new(), Vec::new());
        let options = &self.shared.options;
        for subject in SUBJECTS
            .into_iter()
            .filter(|subject| self.speaks.contains(&subject.f))
            // A message that is not acknowledged yet may come back at any time.
            .filter(|subject| !(subject.f == "dequeue" && options.client.acknowledges()))
        {
            let is_spoken = subject
                .before
                .iter()
                .chain([&subject.shown_by])
                .all(|f| self.speaks.contains(f));
            // Locks and accounts may leave keys that `delete` does not know.
            if !(is_spoken && (options.deploy || subject.lasts())) {
                untried.push(subject.f);
                continue;
            }
            match self.works(subject).await {
                Ok(()) => working.push(subject),
                Err(why) => self.say(
                    Mark::Wrong,
                    format!("{} on healthy nodes: {why}", subject.f),
                ),
            }
        }
        if !working.is_empty() {
            self.say(
                Mark::Fine,
                format!(
                    "each takes effect once: {}",
                    Vec::from_iter(working.iter().map(|subject| subject.f)).join(", ")
                ),
            );
        }
        if self.speaks.contains(&"generate") {
            let request = self.request("generate", "", Value::Nil);
            let ids = (
                self.done(&mut self.client(), &request).await,
                self.done(&mut self.client(), &request).await,
            );
            self.judge(
                matches!(&ids, (Ok(one), Ok(other)) if one != other),
                "generate gives two ids",
                format!("generate must give two ids, and gave {ids:?}"),
            );
        }
        if !untried.is_empty() {
            self.untried(
                "operations",
                &format!(
                    "the effect of these cannot be observed or removed: {}",
                    untried.join(", ")
                ),
            );
        }
        working
    }

    async fn works(&self, subject: Subject) -> Result<(), String> {
        let mut link = self.client();
        let case = self.case(subject, &mut link).await?;
        let result = self.done(&mut link, &case.request).await?;
        let system = &self.shared.options;
        if subject.f == "add"
            && system.workers().next().is_some()
            && self.effects(&case).await? == 0
        {
            let (mark, advice) = if system.has_late_effects() {
                (
                    Mark::Fine,
                    "a job counts as lost if none runs for timing.recovery, unless the step settled fails",
                )
            } else {
                (
                    Mark::Open,
                    "if it submits a job, write client.late-effects = true",
                )
            };
            self.say(mark, format!("add takes effect late: {advice}"));
        }
        let effects = until(
            if system.has_late_effects() {
                READY_LIMIT
            } else {
                TIMEOUT
            },
            || async {
                Some(self.effects(&case).await?)
                    .filter(|effects| *effects > 0)
                    .ok_or_else(|| "it says ok, and no read shows its effect".to_owned())
            },
        );
        fits(&Answer::Ok(result), effects.await?)
    }

    /// The result of a request that must succeed at the leader.
    pub(super) async fn done(&self, link: &mut Link, request: &Request) -> Result<Value, String> {
        match link.ask(self.leader, request, TIMEOUT).await {
            Answer::Ok(value) => Ok(value),
            other => Err(format!("{} gave {}", request.f, said(&other))),
        }
    }

    pub(super) async fn case(&self, subject: Subject, link: &mut Link) -> Result<Case, String> {
        let (key, mut token) = (self.new_key(), None);
        for f in subject.before {
            let result = self.done(link, &self.change(f, &key, None)).await?;
            token = result
                .get("token")
                .or_else(|| result.as_list()?.first())
                .unwrap_or(&result)
                .as_int();
        }
        let mut case = Case {
            subject,
            request: self.change(subject.f, &key, token),
            key,
            earlier: 0,
        };
        if subject.f == "transfer" {
            case.earlier = self.effects(&case).await?;
        }
        Ok(case)
    }

    pub(super) fn change(&self, f: &'static str, key: &str, token: Option<i64>) -> Request {
        let argument = match f {
            "cas" => json!([VALUE, VALUE + 1]),
            "delete" | "dequeue" | "grant" | "acquire" | "release" => json!(null),
            "txn" => {
                let only_writes = self.shared.options.client.capabilities().lacks_append;
                json!([[if only_writes { "w" } else { "append" }, key, VALUE]])
            }
            "insert" => json!([VALUE, null]),
            "transfer" => {
                // All pay the first account in turn, so that none runs dry.
                let accounts = Vec::from_iter(self.shared.names.accounts().into_keys());
                json!({"from": accounts[1 + self.number() as usize % (accounts.len() - 1)], "to": accounts[0], "amount": 1})
            }
            "guarded-write" => json!({"token": token, "value": VALUE}),
            _ => json!(VALUE),
        };
        Request {
            token: token.filter(|_| f == "release"),
            ..self.request(f, key, value(argument))
        }
    }

    pub(super) fn observation(&self, f: &'static str, key: &str) -> Request {
        self.request(
            f,
            key,
            value(match f {
                "poll" | "watch" => json!(0),
                "txn" => json!([["r", key, null]]),
                "insert" => json!([null, VALUE + 1]),
                _ => json!(null),
            }),
        )
    }

    /// How often the case has taken effect, as a new client sees it.
    pub(super) async fn effects(&self, case: &Case) -> Result<i64, String> {
        let Subject { f, shown_by, .. } = case.subject;
        let mut request = self.observation(shown_by, &case.key);
        request.key.take_if(|_| f == "transfer");
        let is_attempt = matches!(shown_by, "insert" | "acquire");
        let observe = || async {
            match self.observe(&request).await {
                Answer::Ok(_) if is_attempt => Ok(Value::Nil),
                Answer::Ok(seen) => Ok(seen),
                Answer::Fail(why) if is_attempt && !why.kind.is_unserved() => Ok(Value::Bool(true)),
                other => Err(format!("{shown_by} gave {}", said(&other))),
            }
        };
        let seen = until(READY_LIMIT, observe).await?;
        Ok(match f {
            "cas" => i64::from(seen == Value::Int(VALUE + 1)),
            "delete" | "remove" | "release" => 1 - count(&seen),
            "dequeue" => 2 - count(&seen),
            "increment" => seen.as_int().unwrap_or(0) / VALUE,
            "decrement" => seen.as_int().unwrap_or(0) / -VALUE,
            "txn" => seen
                .as_list()
                .and_then(|steps| steps.first()?.as_list()?.get(2))
                .map_or(0, count),
            "transfer" => {
                case.request
                    .value
                    .get("to")
                    .and_then(|to| seen.get(to.as_str()?)?.as_int())
                    .unwrap_or(0)
                    - case.earlier
            }
            "guarded-write" => i64::from(
                seen.get("value").or_else(|| seen.as_list()?.get(1)) == Some(&Value::Int(VALUE)),
            ),
            _ => count(&seen),
        })
    }

    /// A watch delivers its events some time after it was opened.
    async fn observe(&self, request: &Request) -> Answer {
        let mut link = self.client();
        for _ in 0..if request.f == "watch" { 8 } else { 0 } {
            match link.ask(self.leader, request, TIMEOUT).await {
                Answer::Ok(Value::List(events)) if events.is_empty() => {
                    tokio::time::sleep(TIMEOUT / 100).await
                }
                answer => return answer,
            }
        }
        link.ask(self.leader, request, TIMEOUT).await
    }
}

/// How many values a read returned.
pub(super) fn count(seen: &Value) -> i64 {
    seen.as_list()
        .map_or(i64::from(*seen != Value::Nil), |all| {
            all.iter().map(|_| 1).sum()
        })
}

/// *Fail* leaves nothing, *ok* one effect, and *info* at most one.
pub(super) fn fits(answer: &Answer, effects: i64) -> Result<(), String> {
    let why = match (answer, effects) {
        (_, 2..) => format!("it took effect {effects} times; turn retries off"),
        (Answer::Fail(_) | Answer::NotLeader(_), 1) => "it took effect; say info".to_owned(),
        (Answer::Ok(_), ..=0) => "it had no effect".to_owned(),
        (Answer::Unknown(why), _) if why.kind == ErrorKind::Undeclared => {
            "no [[refusal]] allows a fail; list the error with its source, or say info".to_owned()
        }
        (Answer::Nonsense(_), _) => "that is no result".to_owned(),
        _ => return Ok(()),
    };
    Err(format!("the client says {}, and {why}", said(answer)))
}
