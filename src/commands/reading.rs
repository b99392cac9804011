//! The flags that say how a history of another program is read.

use checkers::calls::functions::Function;
use checkers::history::{Hints, Unit, Value};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};

use crate::hosts::remote::quote;
use crate::judge::Check;
use crate::suggest;

/// How the fields of a file are read.
#[derive(Debug, Args)]
pub(crate) struct FieldArgs {
    /// The field that holds the key, in each record or in its value; first for the first element of
    /// the value, none for one object. Left out: inferred.
    #[arg(long, value_name = "FIELD")]
    pub key: Option<String>,
    /// What a column or a field of a record is, such as worker=client: client, f, key, value, result,
    /// start, end, time, type, node, error, success or none. Can be repeated. Left out: inferred.
    #[arg(long = "field", value_name = "NAME=FIELD", value_parser = field)]
    pub fields: Vec<(String, String)>,
    /// The unit of times that are numbers. Left out: inferred.
    #[arg(long, value_name = "UNIT", value_parser = unit())]
    pub time_unit: Option<Unit>,
}

/// How the operations of a history are read.
#[derive(Debug, Args)]
pub(crate) struct ReadingArgs {
    /// The operation that a function or a step of a transaction is, such as upsert=write. Can be
    /// repeated. Left out: inferred from arguments, results and names.
    #[arg(long = "as", value_name = "NAME=OPERATION", value_parser = meaning)]
    pub meanings: Vec<(String, String)>,
    /// A result which says that an operation did nothing, such as false or busy, or none if there
    /// is no such result. Can be repeated. Left out: inferred.
    #[arg(long = "refusal", value_name = "RESULT", allow_negative_numbers = true)]
    pub refusals: Vec<String>,
    #[command(flatten)]
    pub fields: FieldArgs,
}

fn pair(text: &str, example: &str) -> Result<(String, String), String> {
    let pair = text.rsplit_once('=').filter(|(name, _)| !name.is_empty());
    let (name, meaning) = pair.ok_or_else(|| format!("write it as in {example}"))?;
    Ok((name.trim_start_matches(':').to_owned(), meaning.to_owned()))
}

fn meaning(text: &str) -> Result<(String, String), String> {
    let (name, meaning) = pair(text, "upsert=write")?;
    match Function::named(&meaning) {
        Some(_) => Ok((name, meaning)),
        None => Err(suggest::unknown(
            "operation",
            &meaning,
            Function::all().map(|one| one.name),
        )),
    }
}

fn field(text: &str) -> Result<(String, String), String> {
    let (name, field) = pair(text, "worker=client")?;
    match Hints::FIELDS.contains(&&*field) {
        true => Ok((name, field)),
        false => Err(suggest::unknown("field", &field, Hints::FIELDS)),
    }
}

fn unit() -> impl TypedValueParser<Value = Unit> {
    PossibleValuesParser::new(Unit::ALL.map(Unit::symbol)).map(|symbol| {
        let mut all = Unit::ALL.into_iter();
        all.find(|unit| unit.symbol() == symbol)
            .expect("it is possible")
    })
}

/// A value as a history has it: nil, true, false, an integer, or text.
pub(super) fn literal(text: &str) -> Value {
    match text {
        "nil" | "null" => Value::Nil,
        "true" => Value::Bool(true),
        "false" => Value::Bool(false),
        text => text.parse().map_or_else(|_| Value::str(text), Value::Int),
    }
}

impl FieldArgs {
    pub(super) fn hints(&self) -> Hints {
        let mut hints = Hints::default();
        hints.key = self
            .key
            .as_ref()
            .map(|key| key.trim_start_matches(':').to_owned());
        hints.fields.clone_from(&self.fields);
        hints.unit = self.time_unit;
        hints
    }
}

impl ReadingArgs {
    /// A check that reads histories so.
    pub(super) fn check(&self) -> Check {
        let results = self.refusals.iter().filter(|result| *result != "none");
        let results = results.map(|result| literal(result.trim_start_matches(':')));
        Check {
            hints: self.fields.hints(),
            meanings: self.meanings.clone(),
            refusals: (!self.refusals.is_empty()).then(|| results.collect()),
            ..Check::default()
        }
    }

    /// The flags as they were given, each after a space.
    pub(super) fn again(&self) -> String {
        let pairs = |flag, pairs: &[(String, String)]| {
            Vec::from_iter(
                pairs
                    .iter()
                    .map(|(name, meaning)| (flag, format!("{name}={meaning}"))),
            )
        };
        let all = pairs("as", &self.meanings).into_iter();
        let all = all
            .chain(
                self.refusals
                    .iter()
                    .map(|result| ("refusal", result.clone())),
            )
            .chain(self.fields.key.clone().map(|key| ("key", key)))
            .chain(pairs("field", &self.fields.fields))
            .chain(
                self.fields
                    .time_unit
                    .map(|unit| ("time-unit", unit.symbol().to_owned())),
            );
        all.map(|(flag, text)| format!(" --{flag} {}", quote(&text)))
            .collect()
    }
}
