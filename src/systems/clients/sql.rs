//! Clients that are SQL statements, described in a file, for servers that speak the protocol of
//! PostgreSQL. Each process has a connection to each node. Statements are unnamed, so that a pooler can be
//! between.

pub(crate) mod login;
mod primary;

use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::BytesMut;
use checkers::history::Value;
use futures_util::TryStreamExt;
use postgres_native_tls::MakeTlsConnector;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tokio_postgres::config::SslMode;
use tokio_postgres::error::{Severity, SqlState};
use tokio_postgres::types::{Format, FromSql, IsNull, ToSql, Type, to_sql_checked};
use tokio_postgres::{AsyncMessage, Config, Row};

use super::Answer;
use super::request::{Request, refused};
use super::template::{Piece, Places, Target, Transaction, described, pieces, plain};
use crate::systems::client::NoAnswer;
use crate::systems::error::{ErrorKind, OpError};

/// A server forks a process for each connection, which takes its time on a loaded machine.
const CONNECT_LIMIT: Duration = Duration::from_secs(1);

/// What the errors mean by which a server refuses a statement, or undoes it before its commit. After
/// any other error, such as one of a server that shuts down, the commit may have been written.
const REFUSALS: [(&str, &str); 7] = [
    ("25006", "read_only_sql_transaction"),
    ("40001", "serialization_failure"),
    ("40P01", "deadlock_detected"),
    ("23505", "unique_violation"),
    ("57014", "query_canceled"),
    ("57P03", "cannot_connect_now"),
    ("53300", "too_many_connections"),
];

/// The classes of errors of a statement that is wrong, or has a wrong parameter.
const WRONG: [&str; 3] = ["42", "22", "0A"];

/// With these words the library refuses a connection to a server that takes no writes.
const ONLY_READS: &str = "does not allow writes";

described! {
    /// SQL statements, one for each operation. Placeholders become parameters.
    Sql of String {
        /// Where and as whom to log in, as `psql` takes it, with `sslmode`, `sslrootcert`, `sslcert` and `sslkey`.
        connect: String,
        /// The time after which the client cancels a statement. It then still waits for the outcome.
        #[serde(skip_serializing_if = "Option::is_none")]
        cancel_after: Option<String>,
        /// Adds a row with `left` or with `right`, one of them null, if there is none of its key.
        #[serde(skip_serializing_if = "Option::is_none")]
        insert: Option<String>,
        /// Moves an amount between two accounts, if the first has enough.
        #[serde(skip_serializing_if = "Option::is_none")]
        transfer: Option<String>,
        /// All accounts, and what each holds.
        #[serde(skip_serializing_if = "Option::is_none")]
        balances: Option<String>,
        /// For the step `@client`: returns what `describe` does in the client protocol, as `json`.
        #[serde(skip_serializing_if = "Option::is_none")]
        describe: Option<String>,
        /// For the step `@client`: creates the tables. `{tables}` is a prefix that no other run has.
        #[serde(skip_serializing_if = "Option::is_none")]
        prepare: Option<String>,
        /// For the step `@client`: drops the tables of `prepare`.
        #[serde(skip_serializing_if = "Option::is_none")]
        finish: Option<String>,
        /// Transactions of several steps.
        #[serde(skip_serializing_if = "Option::is_none")]
        txn: Option<Transaction<String>>,
    }
}

type Error = Box<dyn std::error::Error + Sync + Send>;

/// A parameter as text. The server infers its type.
#[derive(Clone, Debug)]
struct Parameter(Json);

impl ToSql for Parameter {
    fn to_sql(&self, _: &Type, out: &mut BytesMut) -> Result<IsNull, Error> {
        let quoted = |item| {
            format!(
                "\"{}\"",
                plain(item).replace('\\', r"\\").replace('"', r#"\""#)
            )
        };
        let text = match &self.0 {
            Json::Null => return Ok(IsNull::Yes),
            Json::Array(items) => {
                format!("{{{}}}", Vec::from_iter(items.iter().map(quoted)).join(","))
            }
            other => plain(other),
        };
        out.extend_from_slice(text.as_bytes());
        Ok(IsNull::No)
    }

    fn encode_format(&self, _: &Type) -> Format {
        Format::Text
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    to_sql_checked!();
}

/// A column of a row.
struct Cell(Value);

impl<'a> FromSql<'a> for Cell {
    fn from_sql(ty: &Type, raw: &'a [u8]) -> Result<Self, Error> {
        Ok(Self(match *ty {
            Type::INT8 => Value::Int(i64::from_sql(ty, raw)?),
            Type::INT4 => Value::Int(i32::from_sql(ty, raw)?.into()),
            Type::INT2 => Value::Int(i16::from_sql(ty, raw)?.into()),
            Type::INT8_ARRAY => {
                let items = Vec::<i64>::from_sql(ty, raw)?;
                Value::List(items.into_iter().map(Value::Int).collect())
            }
            Type::JSON => serde_json::from_slice(raw)?,
            _ => Value::str(<&str>::from_sql(ty, raw)?),
        }))
    }

    fn from_sql_null(_: &Type) -> Result<Self, Error> {
        Ok(Self(Value::Nil))
    }

    fn accepts(ty: &Type) -> bool {
        const OTHERS: [Type; 5] = [
            Type::INT8,
            Type::INT4,
            Type::INT2,
            Type::INT8_ARRAY,
            Type::JSON,
        ];
        OTHERS.contains(ty) || <&str as FromSql<'_>>::accepts(ty)
    }
}

/// What a server warned of last.
type Warning = Arc<Mutex<Option<String>>>;

fn is_about_tls(error: &tokio_postgres::Error) -> bool {
    error.code() == Some(&SqlState::INVALID_AUTHORIZATION_SPECIFICATION)
        || std::error::Error::source(error)
            .is_some_and(<dyn std::error::Error>::is::<native_tls::Error>)
}

/// Logs in. A connection that ends is not opened again.
async fn connect(
    mut config: Config,
    tls: MakeTlsConnector,
) -> Result<(tokio_postgres::Client, Warning), tokio_postgres::Error> {
    config.connect_timeout(CONNECT_LIMIT);
    let (client, mut connection) = match config.connect(tls.clone()).await {
        // With `prefer`, libpq goes on without TLS if the handshake fails, or if the server takes no such login over TLS.
        Err(error) if config.get_ssl_mode() == SslMode::Prefer && is_about_tls(&error) => {
            let plain = config.ssl_mode(SslMode::Disable).connect(tls).await;
            plain.map_err(|other| if is_about_tls(&other) { error } else { other })?
        }
        first => first?,
    };
    let warning = Warning::default();
    let last = Arc::clone(&warning);
    // Ends when the client is dropped, or the connection ends.
    tokio::spawn(async move {
        while let Some(message) = poll_fn(|context| connection.poll_message(context)).await {
            match message {
                Ok(AsyncMessage::Notice(notice))
                    if notice
                        .parsed_severity()
                        .map_or(notice.severity() == "WARNING", |severity| {
                            severity == Severity::Warning
                        }) =>
                {
                    if let Ok(mut warning) = last.lock() {
                        *warning = Some(notice.message().to_owned());
                    }
                }
                Ok(_) => {}
                Err(_) => return,
            }
        }
    });
    Ok((client, warning))
}

/// A connection.
pub(crate) struct Link {
    client: tokio_postgres::Client,
    warning: Warning,
    tls: MakeTlsConnector,
}

impl Link {
    /// The connection that there was, or a new one.
    async fn open(held: Option<Self>, target: &Target, must_lead: bool) -> Result<Self, Answer> {
        if let Some(held) = held.filter(|held| !held.client.is_closed()) {
            return Ok(held);
        }
        let (config, tls) = login::config(&target.access, (&target.address, target.port))
            .map_err(|why| Answer::Fail(OpError::other(why)))?;
        let (client, warning) = connect(config, tls.clone()).await.map_err(|error| {
            let why = in_words(&error);
            if why.contains(ONLY_READS) {
                return Answer::NotLeader(None);
            }
            Answer::Fail(ErrorKind::NotConnected.with(why))
        })?;
        let link = Self {
            client,
            warning,
            tls,
        };
        let lost = |error| Answer::Fail(ErrorKind::NotConnected.with(in_words(&error)));
        match must_lead && primary::is_read_only(&link).await.map_err(lost)? {
            true => Err(Answer::NotLeader(None)),
            false => Ok(link),
        }
    }

    /// What was warned of since this was asked last.
    fn warned(&self) -> Option<String> {
        self.warning.lock().ok()?.take()
    }

    /// A commit that was not awaited everywhere is a success with a warning.
    fn unless_warned(&self, request: &Request, answer: Answer) -> Answer {
        match self.warned().filter(|_| !request.only_reads()) {
            Some(warning) => {
                Answer::Unknown(OpError::other(format!("commit with a warning: {warning}")))
            }
            None => answer,
        }
    }

    /// How many rows the statement changed or returned, and the latter.
    async fn execute(&self, call: &Call) -> Result<(u64, Vec<Row>), tokio_postgres::Error> {
        let parameters = call.parameters.iter().map(|one| (one, Type::UNKNOWN));
        let mut stream = std::pin::pin!(self.client.query_typed_raw(&call.text, parameters).await?);
        let mut rows = Vec::new();
        while let Some(row) = stream.try_next().await? {
            rows.push(row);
        }
        Ok((
            stream.rows_affected().unwrap_or(0).max(rows.len() as u64),
            rows,
        ))
    }
}

/// A statement as it is sent, with its parameters.
struct Call {
    text: String,
    parameters: Vec<Parameter>,
}

impl Call {
    fn new(text: &str, places: Places<'_>) -> Result<Self, String> {
        let (text, places_of) = numbered(text)?;
        let value = |piece: &Piece<'_>| match piece {
            Piece::Place(name, filters) => places.value(name, filters).map(Parameter),
            Piece::Text(_) => unreachable!("texts are not numbered"),
        };
        Ok(Self {
            text,
            parameters: places_of.iter().map(value).collect::<Result<_, _>>()?,
        })
    }
}

/// The statement with `$1`, `$2` and so on, and the places that they stand for.
fn numbered(text: &str) -> Result<(String, Vec<Piece<'_>>), String> {
    let (mut statement, mut places) = (String::new(), Vec::new());
    for piece in pieces(text)? {
        match piece {
            Piece::Text(text) => statement += text,
            place @ Piece::Place(..) => {
                let known = places.iter().position(|other| *other == place);
                let number = known.unwrap_or_else(|| {
                    places.push(place);
                    places.len() - 1
                });
                statement += &format!("${}", number + 1);
            }
        }
    }
    Ok((statement, places))
}

impl Sql {
    fn cancel_after(&self) -> Result<Duration, String> {
        let text = self.cancel_after.as_deref().unwrap_or("0s");
        let time = humantime_serde::re::humantime::parse_duration(text);
        time.map_err(|_| {
            format!("client.sql.cancel-after is {text:?}; write a time such as \"200ms\"")
        })
    }

    pub(crate) fn check(&self) -> Result<(), String> {
        self.cancel_after()?;
        pieces(&self.connect).map_err(|reason| format!("client.sql.connect: {reason}"))?;
        let others = [
            ("final-read", self.final_read.as_ref()),
            ("insert", self.insert.as_ref()),
            ("transfer", self.transfer.as_ref()),
            ("balances", self.balances.as_ref()),
        ];
        let steps = self.txn.iter().flat_map(Transaction::all);
        for (name, statement) in self.all().into_iter().chain(others).chain(steps) {
            if let Some(statement) = statement {
                pieces(statement).map_err(|reason| format!("client.sql.{name}: {reason}"))?;
            }
        }
        Ok(())
    }

    /// The operations that are described.
    pub(crate) fn operations(&self) -> Vec<&'static str> {
        let others = [
            ("txn", self.txn.is_some()),
            (
                "scan",
                self.txn.as_ref().is_some_and(|txn| txn.scan.is_some()),
            ),
            ("insert", self.insert.is_some()),
            (
                "transfer",
                self.transfer.is_some() && self.balances.is_some(),
            ),
        ];
        let others = others.into_iter().filter(|(_, is_described)| *is_described);
        let mut all = self.names();
        all.extend(others.map(|(name, _)| name));
        all
    }

    fn statement(&self, request: &Request) -> Result<&String, String> {
        let own = match request.f {
            "describe" => self.describe.as_ref(),
            "prepare" => self.prepare.as_ref(),
            "finish" => self.finish.as_ref(),
            "insert" => self.insert.as_ref(),
            "transfer" => self.transfer.as_ref(),
            "read" if request.key.is_none() => self.balances.as_ref(),
            _ => None,
        };
        own.map_or_else(|| self.of(request), Ok)
    }

    /// A server that lacks a table which the run has created has lost all that was in it.
    fn without_table(&self, request: &Request, answer: Answer) -> Answer {
        match (answer, request.f) {
            (Answer::Fail(why), f)
                if self.prepare.is_some() && why.kind == ErrorKind::UndefinedTable =>
            {
                match f {
                    "read-set" => Answer::Ok(Value::List(Vec::new())),
                    _ => Answer::Fail(ErrorKind::LostTable.into()),
                }
            }
            (answer, _) => answer,
        }
    }

    /// Sends the statement for an operation once.
    pub(crate) async fn ask(
        &self,
        link: &mut Option<Link>,
        target: &Target,
        request: &Request,
        timeout: Duration,
    ) -> Answer {
        let places = Places {
            request: Some(request),
            target,
        };
        let deadline = tokio::time::Instant::now() + timeout;
        let decides = matches!(request.f, "txn" | "insert" | "transfer");
        let txn = self.txn.as_ref().filter(|_| decides);
        let calls = match txn {
            Some(txn) if request.f == "txn" => request.steps().and_then(|steps| {
                let call = |(f, step): &(&str, Request)| {
                    let request = Some(step);
                    Call::new(txn.of(f)?, Places { request, target })
                };
                steps.iter().map(call).collect()
            }),
            _ => (self.statement(request)).and_then(|text| Ok(vec![Call::new(text, places)?])),
        };
        let calls: Vec<Call> = match calls {
            Ok(calls) => calls,
            Err(reason) => return Answer::Fail(ErrorKind::NotSent.with(reason)),
        };
        let opening = Link::open(link.take(), target, request.must_lead);
        let open = match tokio::time::timeout_at(deadline, opening).await {
            Ok(Ok(open)) => open,
            Ok(Err(answer)) => return answer,
            Err(_) => return Answer::none(NoAnswer::not_connected()),
        };
        // Until the commit is sent nothing can have happened.
        let is_sent = AtomicBool::new(txn.is_none());
        let performing = async {
            if let Some(text) = self
                .describe
                .as_ref()
                .filter(|text| request.f == "describe" && text.starts_with(primary::OPTIONAL))
            {
                return primary::describe(&open, text, places, request).await;
            }
            match (txn, &calls[..]) {
                (Some(txn), calls) => {
                    let begin = txn.begin.as_deref().unwrap_or("begin");
                    transact(&open, begin, calls, request, &is_sent).await
                }
                (None, [one]) if request.proves_primary => primary::read(&open, one, request).await,
                (None, [one]) => perform(&open, one, request).await,
                (None, _) => unreachable!("only transactions have several statements"),
            }
        };
        let (cancel_after, mut is_cancelled) = (self.cancel_after().unwrap_or_default(), false);
        let performing = async {
            let mut performing = std::pin::pin!(performing);
            if !cancel_after.is_zero() {
                if let Ok(answer) = tokio::time::timeout(cancel_after, &mut performing).await {
                    return answer;
                }
                is_cancelled = open
                    .client
                    .cancel_token()
                    .cancel_query(open.tls.clone())
                    .await
                    .is_ok();
            }
            performing.await
        };
        match tokio::time::timeout_at(deadline, performing).await {
            Err(_) if !is_sent.load(Ordering::Relaxed) => {
                Answer::Fail(ErrorKind::NotCommitted.into())
            }
            Err(_) => Answer::none(NoAnswer::TimedOut),
            Ok(answer) => {
                // A cancel request that comes late would hit the next statement.
                // Behind a proxy or a DNS name, a new connection may lead to the new primary.
                *link = (!is_cancelled && !matches!(answer, Answer::NotLeader(_))).then_some(open);
                self.without_table(request, answer)
            }
        }
    }
}

/// Carries out statements between a begin and a commit.
async fn transact(
    link: &Link,
    begin: &str,
    calls: &[Call],
    request: &Request,
    is_sent: &AtomicBool,
) -> Answer {
    let done = match (link.client.batch_execute(begin).await, calls) {
        (Err(error), _) => trouble(&error),
        (Ok(()), [one]) if request.f != "txn" => perform(link, one, request).await,
        (Ok(()), calls) => match steps(link, calls, request).await {
            Ok(answers) => request.with_answers(answers),
            Err(error) => trouble(&error),
        },
    };
    if !matches!(done, Answer::Ok(_)) {
        if let Err(error) = link.client.batch_execute("rollback").await {
            tracing::debug!("a rollback did not arrive: {error}");
        }
        return match done {
            Answer::Unknown(reason) => Answer::Fail(ErrorKind::NotCommitted.with(reason)),
            other => other,
        };
    }
    link.warned();
    is_sent.store(true, Ordering::Relaxed);
    match link.client.batch_execute("commit").await {
        Err(error) => trouble(&error),
        Ok(()) => link.unless_warned(request, done),
    }
}

/// Carries out the steps of a transaction: of a range all rows that it returns, else the first.
async fn steps(
    link: &Link,
    calls: &[Call],
    request: &Request,
) -> Result<Vec<Value>, tokio_postgres::Error> {
    let mut answers = Vec::new();
    let steps = request.value.as_list().unwrap_or_default();
    for (call, step) in calls.iter().zip(steps) {
        let (_, rows) = link.execute(call).await?;
        let rows = rows.iter().filter(|row| !row.is_empty()).map(value);
        let rows = rows.collect::<Result<Vec<Value>, _>>()?;
        let is_range = step.as_list().and_then(|step| step.first()?.as_str()) == Some("scan");
        answers.push(match is_range {
            true => Value::List(rows),
            false => rows.into_iter().next().unwrap_or_default(),
        });
    }
    Ok(answers)
}

async fn perform(link: &Link, call: &Call, request: &Request) -> Answer {
    link.warned();
    let (count, rows) = match link.execute(call).await {
        Ok(done) => done,
        Err(error) if request.is_step() => {
            return Answer::Unknown(OpError::other(in_words(&error)));
        }
        Err(error) => return trouble(&error),
    };
    let values: Result<Vec<Value>, _> = rows.iter().map(value).collect();
    let answer = match (request.f, values) {
        (_, Err(error)) => Answer::Nonsense(in_words(&error)),
        ("read-set", Ok(values)) => Answer::Ok(Value::List(values)),
        ("read", Ok(accounts)) if request.key.is_none() => {
            let accounts = accounts
                .iter()
                .filter_map(|account| match account.as_list() {
                    Some([name, balance]) => Some((name.as_str()?, balance.clone())),
                    _ => None,
                });
            Answer::Ok(Value::map(accounts))
        }
        (f, _) if count == 0 && refused(f).is_some() => {
            Answer::Fail(refused(f).unwrap_or_else(|| ErrorKind::Refused.into()))
        }
        // An update finds no row, and a call of a procedure never reports any. A statement that changed
        // nothing has waited for no standby, so a deposed primary acknowledges it, too.
        ("write" | "add" | "remove" | "enqueue" | "increment" | "decrement", _) if count == 0 => {
            Answer::Unknown(OpError::other("the statement reports no changed row"))
        }
        (_, Ok(values)) => Answer::Ok(values.into_iter().next().unwrap_or_default()),
    };
    link.unless_warned(request, answer)
}

/// The only column of a row, or the list of its columns.
fn value(row: &Row) -> Result<Value, tokio_postgres::Error> {
    let cell = |at| row.try_get::<_, Cell>(at).map(|cell| cell.0);
    if row.len() == 1 {
        return cell(0);
    }
    let cells: Result<Vec<Value>, _> = (0..row.len()).map(cell).collect();
    cells.map(Value::List)
}

/// An error of the library hides the server's words behind its own.
fn in_words(error: &tokio_postgres::Error) -> String {
    match error.as_db_error() {
        Some(said) => said.message().to_owned(),
        None => crate::systems::tls::in_words(error),
    }
}

fn trouble(error: &tokio_postgres::Error) -> Answer {
    let Some(said) = error.as_db_error() else {
        return Answer::Unknown(ErrorKind::ConnectionLost.with(in_words(error)));
    };
    judge(said.code().code(), said.message())
}

/// What an error of the server means for an operation.
fn judge(code: &str, words: &str) -> Answer {
    match REFUSALS.iter().find(|(refusal, _)| *refusal == code) {
        Some(("25006", _)) => Answer::NotLeader(None),
        Some((_, name)) => Answer::Fail(OpError::other(format!("{code} {name}: {words}"))),
        None if code == "42P01" => Answer::Fail(ErrorKind::UndefinedTable.with(words)),
        None if WRONG.iter().any(|class| code.starts_with(class)) => {
            Answer::Fail(ErrorKind::NotSent.with(format!("{code} {words}")))
        }
        None => Answer::Unknown(OpError::other(format!("{code}: {words}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_is_one_parameter_however_often_it_stands_there() {
        let text =
            "insert into kv values ({key}, {value}) on conflict (k) do update set v = {value}";
        let (text, places) = numbered(text).unwrap();
        assert_eq!(
            text,
            "insert into kv values ($1, $2) on conflict (k) do update set v = $2"
        );
        assert_eq!(places.len(), 2);
    }

    #[test]
    fn only_a_known_refusal_is_certain() {
        assert!(matches!(judge("40001", "because"), Answer::Fail(_)));
        assert_eq!(judge("25006", "because"), Answer::NotLeader(None));
        // The server shuts down, and may have committed before.
        assert!(matches!(judge("57P01", "because"), Answer::Unknown(_)));
    }
}
