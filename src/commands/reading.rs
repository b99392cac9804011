//! The flags that say how a history of another program is read.

use checkers::calls::functions::Function;
use checkers::history::{Hints, Kind, Unit, Value};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};

use super::Refused;
use crate::judge::Check;
use crate::suggest;

/// How the fields of a file are read.
#[derive(Debug, Args)]
pub(crate) struct FieldArgs {
    /// What a word means: the operation that a function or a step is (upsert=write), the outcome that a
    /// status, result or error stands for (STORED=ok, 409=fail, 503=info), or that a result or error is the
    /// absent value (0=nil, not-found=nil, =nil for empty text, --as=-1=nil). Can be repeated. By default, schism infers it.
    #[arg(long = "as", value_name = "WORD=MEANING", value_parser = meaning)]
    pub meanings: Vec<(String, String)>,
    /// The fields that hold the key, in each record or in its value, such as id, bucket,key or request.key;
    /// first for the first element of the value, none for one object. By default, schism infers it.
    #[arg(long, value_name = "FIELD")]
    pub key: Option<String>,
    /// What a column or a field of a record is, such as worker=client or reply.data=result: client, f, key,
    /// value, result, start, end, duration, duration-ms (or -s, -us, -ns), time, type, node, error, success or none.
    /// won=success:cas says it for one function. Can be repeated. By default, schism infers it.
    #[arg(long = "field", value_name = "NAME=FIELD", value_parser = field)]
    pub fields: Vec<(String, String)>,
    /// The unit of times that are numbers. By default, schism infers it.
    #[arg(long, value_name = "UNIT", value_parser = unit())]
    pub time_unit: Option<Unit>,
}

/// How the operations of a history are read.
#[derive(Debug, Args)]
pub(crate) struct ReadingArgs {
    /// A result which says that an operation did nothing, such as false or busy, or none if there
    /// is no such result. Can be repeated. By default, schism infers it.
    #[arg(long = "refusal", value_name = "RESULT", allow_negative_numbers = true)]
    pub refusals: Vec<String>,
    #[command(flatten)]
    pub fields: FieldArgs,
}

fn pair(text: &str, example: &str) -> Result<(String, String), String> {
    let pair = text
        .rsplit_once('=')
        .filter(|(name, meaning)| !name.is_empty() || *meaning == "nil");
    let (name, meaning) = pair.ok_or_else(|| format!("write it as in {example}"))?;
    Ok((name.trim_start_matches(':').to_owned(), meaning.to_owned()))
}

fn meaning(text: &str) -> Result<(String, String), String> {
    let (name, meaning) = pair(text, "upsert=write")?;
    let all = Function::all()
        .map(|one| one.name)
        .chain(["ok", "fail", "info", "nil"]);
    match all.clone().any(|one| one == meaning) {
        true => Ok((name, meaning)),
        false => Err(suggest::unknown("meaning", &meaning, all)),
    }
}

fn outcome(meaning: &str) -> Option<Kind> {
    [Kind::Ok, Kind::Fail, Kind::Info]
        .into_iter()
        .find(|kind| kind.as_str() == meaning)
}

fn field(text: &str) -> Result<(String, String), String> {
    let (name, field) = pair(text, "worker=client")?;
    match field.split_once(':') {
        Some(("value" | "result" | "success" | "none", f)) if !f.is_empty() => Ok((name, field)),
        Some(_) => Err(
            "only value, result, success and none take a function, as in won=success:cas"
                .to_owned(),
        ),
        None if Hints::all_fields().any(|one| one == field) => Ok((name, field)),
        None => Err(suggest::unknown("field", &field, Hints::all_fields())),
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
        let meanings = self.meanings.iter();
        hints.outcomes = meanings
            .filter_map(|(word, meaning)| Some((word.clone(), outcome(meaning)?)))
            .collect();
        hints
    }

    /// The meanings that change operations or values.
    fn rewritings(&self) -> impl Iterator<Item = &(String, String)> {
        self.meanings
            .iter()
            .filter(|(_, meaning)| outcome(meaning).is_none())
    }

    /// Refuses those, for what takes the operations as they are.
    pub(super) fn refuse_rewritings(&self, what: &str) -> Result<(), Refused> {
        self.rewritings().next().map_or(Ok(()), |(word, meaning)| {
        Err(Refused::usage(format!("{what} takes operations and values as they were recorded; leave --as {word}={meaning} out")))
    })
    }
}

impl ReadingArgs {
    /// A check that reads histories so.
    pub(super) fn check(&self) -> Check {
        let results = self.refusals.iter().filter(|result| *result != "none");
        let results = results.map(|result| literal(result.trim_start_matches(':')));
        Check {
            hints: self.fields.hints(),
            meanings: self.fields.rewritings().cloned().collect(),
            flags: self.again(),
            refusals: (!self.refusals.is_empty()).then(|| results.collect()),
            ..Check::default()
        }
    }

    /// The flags as they were given.
    pub(super) fn again(&self) -> Vec<String> {
        let pairs = |flag, pairs: &[(String, String)]| {
            Vec::from_iter(
                pairs
                    .iter()
                    .map(|(name, meaning)| (flag, format!("{name}={meaning}"))),
            )
        };
        let all = pairs("as", &self.fields.meanings).into_iter();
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
        all.flat_map(|(flag, text)| match text.starts_with('-') {
            true => vec![format!("--{flag}={text}")],
            false => vec![format!("--{flag}"), text],
        })
        .collect()
    }
}
