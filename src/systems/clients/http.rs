//! Clients that are HTTP requests, described in a file. Nothing is sent twice or redirected.

mod queue;
mod txn;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use checkers::history::Value;
use percent_encoding::utf8_percent_encode;
use reqwest::Method;
use reqwest::header::HeaderMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::Answer;
use super::exchange::{Exchange, Session};
use super::request::{Request, refused};
use super::template::{
    Places, RECEIPT, STEPS, TXN, Target, VERSION, check_data, described, find, pieces, plain,
};
use crate::secrets::forms::RESERVED;
use crate::systems::error::{ErrorKind, OpError};
use crate::systems::http::no_answer;

described! {
    /// HTTP requests, one for each operation.
    Http of HttpOperation {
        /// What each URL begins with.
        base: String,
        /// For `https`. Default: the name is verified against the system's certificates.
        #[serde(skip_serializing_if = "Option::is_none")]
        tls: Option<crate::systems::tls::Tls>,
        /// The method, where an operation names none.
        #[serde(skip_serializing_if = "Option::is_none")]
        method: Option<String>,
        /// Sent with every request.
        #[serde(skip_serializing_if = "BTreeMap::is_empty")]
        headers: BTreeMap<String, String>,
        /// What errors mean, for all operations; the first that fits decides.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        error: Vec<ErrorRule>,
        /// Transactions.
        #[serde(skip_serializing_if = "Option::is_none")]
        txn: Option<txn::HttpTransaction>,
        /// Moves `{amount}` between the accounts `{from}` and `{to}`. Its `fail` is the response if the balance does not suffice.
        #[serde(skip_serializing_if = "Option::is_none")]
        transfer: Option<HttpOperation>,
        /// All accounts: an object with their balances, or a list of pairs.
        #[serde(skip_serializing_if = "Option::is_none")]
        balances: Option<HttpOperation>,
        /// Appends to a log. The result is its offset.
        #[serde(skip_serializing_if = "Option::is_none")]
        send: Option<HttpOperation>,
        /// The messages of a log from the offset `{value}` on, as pairs of offset and value.
        #[serde(skip_serializing_if = "Option::is_none")]
        poll: Option<HttpOperation>,
        /// Acknowledges the message with `{dequeue.receipt}`. It implies `client.redelivers`.
        #[serde(skip_serializing_if = "Option::is_none")]
        ack: Option<HttpOperation>,
        /// With `ack`: the longest time after which a message that is not acknowledged comes again.
        #[serde(skip_serializing_if = "Option::is_none")]
        #[serde(with = "humantime_serde::option")]
        #[schemars(with = "Option<String>")]
        redelivers_after: Option<Duration>,
    }
}

/// An HTTP request, and the rules for its responses.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub(crate) struct HttpOperation {
    /// The part of the URL after `base`.
    pub path: String,
    /// The method.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub method: Option<String>,
    /// Sent with this request, besides those of the client.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
    /// The body, as data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub body: Option<Json>,
    /// A JSON pointer to the result in the response.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// In `read`: a JSON pointer to the key's version in the response, or the name of a header. A `cas` that has
    /// `{read.version}` reads the key first, and is sent only if that holds `old`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// If the result is a list of records: JSON pointers to the one or two parts of each that count.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub each: Vec<String>,
    /// In `dequeue`: a JSON pointer to what `ack` needs, or the name of a header.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub receipt: Option<String>,
    /// The response which says that the key is absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub absent: Option<Rule>,
    /// The response which says that the operation succeeded. Default: a status from 200 to 299.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ok: Option<Rule>,
    /// The response which says that the operation had no effect, and never will.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fail: Option<Rule>,
}

/// A condition on a response, which must match all given keys.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub(crate) struct Rule {
    /// The status.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// A JSON pointer into the response body. Default: the whole body.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
    /// The value that `at` must have.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub is: Option<Json>,
    /// A substring that the value at `at` must contain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub contains: Option<String>,
}

/// What an error means.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct ErrorRule {
    /// The status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// A JSON pointer into the response body. Default: the whole body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
    /// The value that `at` must have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is: Option<Json>,
    /// A substring that the value at `at` must contain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contains: Option<String>,
    /// The outcome of an operation with this error.
    pub means: Means,
}

/// What follows from an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Means {
    /// The operation did not happen, and never will.
    Fail,
    /// Its outcome is unknown.
    Info,
    /// It did not happen, because this node does not lead.
    NotLeader,
}

impl Rule {
    fn reads_body(&self) -> bool {
        self.at.is_some() || self.is.is_some() || self.contains.is_some()
    }

    pub(super) fn fits(&self, status: u16, body: &Json) -> bool {
        let found = body.pointer(self.at.as_deref().unwrap_or_default());
        let is = |wanted: &Json| found == Some(wanted);
        let contains = |part: &String| found.is_some_and(|found| plain(found).contains(part));
        self.status.is_none_or(|wanted| wanted == status)
            && (self.at.is_none() || found.is_some())
            && self.is.as_ref().is_none_or(is)
            && self.contains.as_ref().is_none_or(contains)
    }
}

impl ErrorRule {
    fn rule(&self) -> Rule {
        Rule {
            status: self.status,
            at: self.at.clone(),
            is: self.is.clone(),
            contains: self.contains.clone(),
        }
    }
}

impl Http {
    /// The requests that only HTTP clients have.
    fn more(&self) -> [(&'static str, Option<&HttpOperation>); 5] {
        [
            ("transfer", self.transfer.as_ref()),
            ("balances", self.balances.as_ref()),
            ("send", self.send.as_ref()),
            ("poll", self.poll.as_ref()),
            ("ack", self.ack.as_ref()),
        ]
    }

    pub(crate) fn operations(&self) -> Vec<&'static str> {
        let more = [
            ("read", self.read.is_none() && self.balances.is_some()),
            ("transfer", self.transfer.is_some()),
            ("send", self.send.is_some()),
            ("poll", self.poll.is_some()),
            ("drain", self.dequeue.is_some()),
            ("txn", self.txn.is_some()),
        ];
        let more = more
            .into_iter()
            .filter_map(|(name, has)| has.then_some(name));
        self.names().into_iter().chain(more).collect()
    }

    fn operation(&self, request: &Request) -> Result<&HttpOperation, String> {
        let f = if request.f == "read" && request.key.is_none() {
            "balances"
        } else {
            request.f
        };
        let own = self
            .more()
            .into_iter()
            .find_map(|(name, operation)| operation.filter(|_| name == f));
        own.map_or_else(|| self.of(request), Ok)
    }

    pub(crate) fn check(&self) -> Result<(), String> {
        pieces(&self.base)?;
        self.headers
            .values()
            .try_for_each(|value| pieces(value).map(drop))?;
        let last = self
            .final_read
            .as_ref()
            .map(|operation| ("final-read", Some(operation)));
        self.check_queue()?;
        self.txn.iter().try_for_each(txn::HttpTransaction::check)?;
        if self.transfer.is_some() && self.balances.is_none() {
            return Err(
                "client.http.transfer needs client.http.balances, which reads all accounts".into(),
            );
        }
        let steps = self.txn.iter().flat_map(txn::HttpTransaction::all);
        for (name, operation) in self
            .all()
            .into_iter()
            .chain(last)
            .chain(self.more())
            .chain(steps)
        {
            let Some(operation) = operation else { continue };
            let wrong = |reason| format!("client.http.{name}: {reason}");
            pieces(&operation.path).map_err(wrong)?;
            let returns = [
                "read",
                "final-read",
                "read-set",
                "dequeue",
                "generate",
                "guarded-read",
                "balances",
                "send",
                "poll",
                "txn.begin",
                "txn.read",
            ];
            if returns.contains(&name) && operation.value.is_none() {
                let missing = "it has no value, the place of the result in the answer";
                return Err(wrong(missing.into()));
            }
            operation
                .body
                .as_ref()
                .map_or(Ok(()), check_data)
                .map_err(wrong)?;
            self.method_of(operation).map_err(wrong)?;
            for value in operation.headers.values() {
                pieces(value).map_err(wrong)?;
            }
            let has_version = self
                .read
                .as_ref()
                .is_some_and(|read| read.version.is_some());
            let mistake = match (name, operation.needs_version()) {
                ("cas", true) if !has_version => {
                    "it has {read.version}, and read has no version; write there, for example, \
                     version = \"/index\" or version = \"ETag\""
                }
                (name, true) if name != "cas" => "only cas can have {read.version}; remove it",
                (name, _) if name != "read" && operation.version.is_some() => {
                    "only read can have a version; move it there"
                }
                (name, _) if name != "dequeue" && operation.receipt.is_some() => {
                    "only dequeue can have a receipt; move it there"
                }
                (name, _) if name != "ack" && operation.has(RECEIPT) => {
                    "only ack can have {dequeue.receipt}; remove it"
                }
                (name, _)
                    if !name.starts_with("txn.")
                        && (operation.has(TXN) || operation.has(STEPS)) =>
                {
                    "only the requests of txn can have {txn.id} and {txn.steps}; remove them"
                }
                _ if operation.each.len() > 2 => {
                    "each has more than two pointers; name one part, or two"
                }
                _ => continue,
            };
            return Err(wrong(mistake.into()));
        }
        Ok(())
    }

    fn method_of(&self, operation: &HttpOperation) -> Result<Method, String> {
        let name = operation.method.as_ref().or(self.method.as_ref());
        let name = name.map_or("GET", String::as_str);
        name.parse()
            .map_err(|_| format!("{name:?} is no method of HTTP"))
    }

    /// Has an operation carried out at most once.
    pub(crate) async fn ask(
        &self,
        client: &mut Session,
        target: &Target,
        request: &Request,
        timeout: Duration,
    ) -> Answer {
        let deadline = Instant::now() + timeout;
        self.acknowledge(client, timeout / 2).await;
        match (request.f, &self.txn) {
            ("txn", Some(txn)) => txn.ask(self, client, target, request, deadline).await,
            ("dequeue", _) => self.take(client, target, request, left(deadline)).await,
            ("drain", _) => self.drain(client, target, request, deadline).await,
            _ if self.of(request).is_ok_and(HttpOperation::needs_version) => {
                self.swap(client, target, request, left(deadline)).await
            }
            _ => shaped(
                request,
                self.send(client, target, request, left(deadline)).await.0,
            ),
        }
    }

    /// A compare-and-set by version.
    async fn swap(
        &self,
        client: &mut Session,
        target: &Target,
        request: &Request,
        timeout: Duration,
    ) -> Answer {
        let begun = Instant::now();
        let read = Request::new("read", request.key.clone(), Value::Nil);
        let old = request.value.as_list().and_then(<[_]>::first);
        let version = match self.send(client, target, &read, timeout).await {
            (Answer::Ok(Value::Str(text)), _) => {
                return Answer::Nonsense(format!("its read returned the text {text:?}; add |int"));
            }
            (Answer::Ok(held), _) if Some(&held) != old => {
                return Answer::Fail(ErrorKind::Mismatch.into());
            }
            (Answer::Ok(_), Some(version)) => version,
            (Answer::Ok(_), None) => {
                return Answer::Nonsense(
                    "the response to its read has no version; correct client.http.read.version"
                        .into(),
                );
            }
            (Answer::Fail(why) | Answer::Unknown(why), _) => {
                return Answer::Fail(ErrorKind::NotSent.with(format!("its read failed: {why}")));
            }
            (other, _) => return other,
        };
        let request = Request {
            carried: Some(version),
            ..request.clone()
        };
        let left = timeout.saturating_sub(begun.elapsed());
        match self.send(client, target, &request, left).await.0 {
            // A version can change while the value stays, so this says nothing about the value.
            Answer::Fail(why) if why.kind == ErrorKind::Mismatch => {
                Answer::Fail(ErrorKind::Refused.with("the version has changed"))
            }
            answer => answer,
        }
    }

    async fn send(
        &self,
        client: &mut Session,
        target: &Target,
        request: &Request,
        timeout: Duration,
    ) -> (Answer, Option<Json>) {
        match self.operation(request) {
            Ok(operation) => {
                self.exchange(operation, client, target, request, timeout)
                    .await
            }
            Err(reason) => (Answer::Fail(OpError::parse(reason)), None),
        }
    }

    /// Sends one request. Returns its answer, and the version or the receipt in it.
    async fn exchange(
        &self,
        operation: &HttpOperation,
        Session { client, last, .. }: &mut Session,
        target: &Target,
        request: &Request,
        timeout: Duration,
    ) -> (Answer, Option<Json>) {
        *last = None;
        let places = Places {
            request: Some(request),
            target,
        };
        let sent = match self.prepare(client, operation, places) {
            Ok(sent) => sent.timeout(timeout),
            Err(reason) => return (Answer::Fail(OpError::parse(reason)), None),
        };
        const LONGEST: usize = 16 << 20;
        let answered = async {
            let (mut answer, mut body) = (sent.send().await?, Vec::new());
            while body.len() <= LONGEST
                && let Some(chunk) = answer.chunk().await?
            {
                body.extend(chunk);
            }
            Ok((answer, body))
        };
        match answered.await {
            Err(error) => (Answer::none(no_answer(&error)), None),
            Ok((_, body)) if body.len() > LONGEST => {
                let why = format!("the response is longer than {} MiB", LONGEST >> 20);
                (Answer::Unknown(OpError::other(why)), None)
            }
            Ok((answer, body)) => {
                let text = String::from_utf8_lossy(&body);
                let body = serde_json::from_str(&text).unwrap_or_else(|_| Json::from(&*text));
                let (status, url) = (answer.status().as_u16(), answer.url());
                let judged = self.judge(operation, request, status, &body);
                let version = operation.version_in(answer.headers(), &body);
                let method = self.method_of(operation).unwrap_or_default();
                *last = Some(Exchange {
                    method,
                    url: url.clone(),
                    status,
                    body,
                });
                (judged, version)
            }
        }
    }

    fn prepare(
        &self,
        client: &reqwest::Client,
        operation: &HttpOperation,
        places: Places<'_>,
    ) -> Result<reqwest::RequestBuilder, String> {
        let url = places.fill(&self.base, address)? + &places.fill(&operation.path, percent)?;
        let mut sent = client.request(self.method_of(operation)?, url);
        let is_own = |name: &str| {
            operation
                .headers
                .keys()
                .any(|own| own.eq_ignore_ascii_case(name))
        };
        let shared = self.headers.iter().filter(|(name, _)| !is_own(name));
        for (name, value) in shared.chain(&operation.headers) {
            sent = sent.header(name, places.fill(value, str::to_owned)?);
        }
        if let Some(body) = &operation.body {
            sent = sent.json(&places.fill_data(body)?);
        }
        Ok(sent)
    }

    fn judge(
        &self,
        operation: &HttpOperation,
        request: &Request,
        status: u16,
        body: &Json,
    ) -> Answer {
        let said = || ErrorKind::Status(status).with(shortened(body));
        let is_success = (200..300).contains(&status);
        // A rule without conditions is for errors, not for every response.
        let error = self.error.iter().find(|error| {
            let rule = error.rule();
            rule.fits(status, body) && !(is_success && rule == Rule::default())
        });
        // Proxies and some APIs send errors with status 200: then the status says nothing.
        let is_odd =
            is_success && (error.is_some() || is_complaint(body) || has_field(body, &ERRORS));
        // Nor does it if a follower refuses with the status of an absent key.
        let is_by_follower = error.is_some_and(|rule| {
            rule.means == Means::NotLeader && (rule.is.is_some() || rule.contains.is_some())
        });
        let fits = |rule: &Option<Rule>| {
            let rule = rule.as_ref();
            rule.is_some_and(|rule| {
                rule.fits(status, body) && (!(is_odd || is_by_follower) || rule.reads_body())
            })
        };
        if fits(&operation.absent) {
            return Answer::Ok(Value::Nil);
        }
        if fits(&operation.ok) {
            return operation.result(body);
        }
        if fits(&operation.fail) {
            return Answer::Fail(refused(request.f).unwrap_or_else(|| ErrorKind::Refused.into()));
        }
        match error.map(|rule| rule.means) {
            Some(Means::Fail) => Answer::Fail(said()),
            Some(Means::NotLeader) => Answer::NotLeader(None),
            None if is_success && !is_odd && operation.ok.is_none() => operation.result(body),
            Some(Means::Info) | None => Answer::Unknown(said()),
        }
    }
}

impl HttpOperation {
    fn needs_version(&self) -> bool {
        self.has(VERSION)
    }

    fn has(&self, place: &str) -> bool {
        let has = |text: &str| text.contains(&format!("{{{place}"));
        has(&self.path)
            || self.headers.values().any(|value| has(value))
            || self
                .body
                .as_ref()
                .is_some_and(|body| has(&body.to_string()))
    }

    fn version_in(&self, headers: &HeaderMap, body: &Json) -> Option<Json> {
        match self.version.as_deref().or(self.receipt.as_deref())? {
            place if place.starts_with('/') => {
                find(body, place).ok().filter(|found| !found.is_null())
            }
            header => Some(headers.get(header)?.to_str().ok()?.into()),
        }
    }

    /// The result in a successful response. One that lacks it means "absent" only if it is plain
    /// data, and the file names no other response for that.
    fn result(&self, body: &Json) -> Answer {
        let Some(place) = &self.value else {
            return Answer::of_json(Json::Null);
        };
        let pointer = place.split('|').next().unwrap_or_default();
        let is_data = matches!(body, Json::Object(_) | Json::Array(_) | Json::Null);
        let may_lack = is_data && self.absent.is_none() && !has_field(body, &MESSAGES);
        if body.pointer(pointer).is_none() && !may_lack {
            let body = shortened(body);
            return Answer::Unknown(OpError::other(format!(
                "no {pointer} in the response: {body}"
            )));
        }
        let nonsense = |why| {
            Answer::Nonsense(format!(
                "{why}; if that is an error, give it a rule in client.http.error"
            ))
        };
        find(body, place)
            .and_then(|found| self.parts(found))
            .map_or_else(nonsense, Answer::of_json)
    }

    fn parts(&self, found: Json) -> Result<Json, String> {
        match (found, &self.each[..]) {
            (Json::Array(items), [place]) => items.iter().map(|item| find(item, place)).collect(),
            (Json::Array(items), [one, other]) => items
                .iter()
                .map(|item| Ok(Json::from([find(item, one)?, find(item, other)?])))
                .collect(),
            (found, _) => Ok(found),
        }
    }
}

fn left(deadline: Instant) -> Duration {
    deadline.saturating_duration_since(Instant::now())
}

/// An absent log is empty, and balances may come as pairs.
fn shaped(request: &Request, answer: Answer) -> Answer {
    match (request.f, &answer) {
        ("poll", Answer::Ok(Value::Nil)) => Answer::Ok(Value::List(Vec::new())),
        ("read", Answer::Ok(Value::List(pairs))) if request.key.is_none() => {
            let pairs = pairs.iter().map(|pair| match pair.as_list()? {
                [name, balance] => Some((name.as_str()?, balance.clone())),
                _ => None,
            });
            let balances = pairs.collect::<Option<Vec<_>>>().map(Value::map);
            balances.map_or(answer, Answer::Ok)
        }
        _ => answer,
    }
}

/// The usual fields for an error.
const ERRORS: [&str; 3] = ["error", "errors", "err"];
/// The usual fields that explain why a response has no data.
const MESSAGES: [&str; 6] = ["message", "msg", "detail", "reason", "status", "code"];

/// Whether one of these fields is set.
fn has_field(body: &Json, names: &[&str]) -> bool {
    let mut fields = names.iter().filter_map(|name| body.get(name));
    fields.any(|field| !["null", "false", "0", "", "[]", "{}"].contains(&&*plain(field)))
}

/// Whether it is an HTML page, or a text that calls itself an error.
fn is_complaint(body: &Json) -> bool {
    let text = body.as_str().unwrap_or_default().to_ascii_lowercase();
    let tags = ["<!doctype html", "<html", "<body", "<h1"];
    let first = text.trim_start().split([':', ' ', '\n']).next();
    tags.iter().any(|tag| text.contains(tag)) || first.is_some_and(|word| ERRORS.contains(&word))
}

fn shortened(body: &Json) -> String {
    plain(body).trim().chars().take(100).collect()
}

/// An address in a URL: one of IPv6 has brackets.
fn address(text: &str) -> String {
    match text.parse::<std::net::Ipv6Addr>() {
        Ok(_) => format!("[{text}]"),
        Err(_) => text.to_owned(),
    }
}

/// Encodes what is not a letter, a digit or one of `-._~`.
fn percent(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

#[cfg(test)]
mod tests {
    use crate::settings;

    use super::*;

    const STORE: &str = r#"
        base = "http://{address}:{port}"
        read = { path = "/kv/{key}", value = "", absent = { status = 404 } }
        cas = { method = "POST", path = "/cas", ok = { at = "/done", is = true }, fail = { status = 200 } }
        [[error]]
        at = "/error"
        contains = "no leader"
        means = "not-leader"
        [[error]]
        status = 503
        means = "fail"
    "#;

    #[test]
    fn rules_are_tried_in_their_order() {
        let store: Http = settings::read(STORE).unwrap();
        store.check().unwrap();
        let judge = |f: &'static str, status, body: Json| {
            let request = Request::new(f, None, Value::Nil);
            store.judge(store.of(&request).unwrap(), &request, status, &body)
        };
        use serde_json::json;
        assert_eq!(judge("read", 200, json!(7)), Answer::Ok(Value::Int(7)));
        assert_eq!(judge("read", 404, json!("none")), Answer::Ok(Value::Nil));
        assert_eq!(
            judge("cas", 200, json!({ "done": true })),
            Answer::Ok(Value::Nil)
        );
        assert_eq!(
            judge("cas", 200, json!({})),
            Answer::Fail(ErrorKind::Mismatch.into())
        );
        let refused = json!({ "error": "there is no leader" });
        assert_eq!(judge("cas", 500, refused), Answer::NotLeader(None));
        assert!(matches!(judge("cas", 503, json!("")), Answer::Fail(_)));
        assert!(matches!(judge("cas", 500, json!("")), Answer::Unknown(_)));
    }

    #[test]
    fn a_response_that_is_not_understood_is_neither_absent_nor_ok() {
        use serde_json::json;
        let more = "write.path = '/'\ndequeue = { path = '/', value = '/v' }\n";
        let store: Http =
            settings::read(&format!("{more}{STORE}[[error]]\nmeans = 'info'")).unwrap();
        let judge = |f: &'static str, body: Json| {
            let request = Request::new(f, None, Value::Nil);
            store.judge(store.of(&request).unwrap(), &request, 200, &body)
        };
        for f in ["read", "write", "cas", "dequeue"] {
            for body in [
                json!("<html>maintenance</html>"),
                json!("Error: no such table"),
                json!({ "error": "busy" }),
            ] {
                assert!(matches!(judge(f, body), Answer::Unknown(_)), "{f}");
            }
            assert_eq!(
                judge(f, json!({ "error": "no leader" })),
                Answer::NotLeader(None)
            );
        }
        for body in [json!(""), json!("later"), json!({ "message": "later" })] {
            assert!(matches!(judge("dequeue", body), Answer::Unknown(_)));
        }
        for body in [json!({ "header": {} }), json!({ "v": null, "error": null })] {
            assert_eq!(judge("dequeue", body.clone()), Answer::Ok(Value::Nil));
            assert_eq!(judge("write", body), Answer::Ok(Value::Nil));
        }
    }

    #[test]
    fn a_mistake_is_named_with_its_operation() {
        let store: Http =
            settings::read("base = ''\nread = { path = '/{kee}', value = '' }").unwrap();
        let said = store.check().unwrap_err();
        assert!(
            said.starts_with("client.http.read: ") && said.contains("`key`"),
            "{said}"
        );
        for (operations, word) in [
            ("cas.path = '/{read.version}'", "read has no version"),
            ("write.headers.If-Match = '{read.version}'", "only cas"),
            ("cas.version = 'ETag'", "only read"),
            ("ack.path = '/{dequeue.receipt}'", "dequeue.receipt"),
            (
                "ack.path = '/'\ndequeue = { value = '', receipt = '/id' }",
                "redelivers-after",
            ),
            ("transfer.path = '/'", "balances"),
            ("send.path = '/'", "no value"),
            ("txn.read.value = ''", "needs read, commit"),
            (
                "txn = { read.value = '', write = {}, commit = {} }",
                "{txn.steps}",
            ),
        ] {
            let store: Http = settings::read(operations).unwrap();
            assert!(store.check().unwrap_err().contains(word), "{operations}");
        }
        assert_eq!(percent("a b/ä"), "a%20b%2F%C3%A4");
    }
}
