//! Texts with places in braces, such as `/kv/{key}` and `{value|base64}`, for clients that are
//! described in a file.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use checkers::history::Value;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::request::Request;
use crate::suggest;

/// The operations that clients described in a file can have. Each is one request.
macro_rules! described {
    ($(#[$doc:meta])* $name:ident of $operation:ty { $($(#[$attribute:meta])* $field:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
        #[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
        pub(crate) struct $name {
            $($(#[$attribute])* pub $field: $type,)*
            /// The value of a key.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub read: Option<$operation>,
            /// Reads the node's own copy of a key. Default: the same as `read`.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub final_read: Option<$operation>,
            /// Sets a key.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub write: Option<$operation>,
            /// Sets a key if it holds `old`.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub cas: Option<$operation>,
            /// Sets a key if it is absent.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub create: Option<$operation>,
            /// Removes a key.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub delete: Option<$operation>,
            /// Adds an element to a set.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub add: Option<$operation>,
            /// Removes an element from a set.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub remove: Option<$operation>,
            /// The elements of a set.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub read_set: Option<$operation>,
            /// Adds to a counter.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub increment: Option<$operation>,
            /// Subtracts from a counter.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub decrement: Option<$operation>,
            /// Puts an element in a queue.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub enqueue: Option<$operation>,
            /// Removes an element from a queue, and returns it.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub dequeue: Option<$operation>,
            /// A new id.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub generate: Option<$operation>,
            /// Acquires a free lock. It returns the token, or the token and its lifetime in milliseconds.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub acquire: Option<$operation>,
            /// Releases the lock that has `token`.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub release: Option<$operation>,
            /// Writes `value` to a resource, unless it has seen a higher `token`.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub guarded_write: Option<$operation>,
            /// The token and the value that a resource holds.
            #[serde(skip_serializing_if = "Option::is_none")]
            pub guarded_read: Option<$operation>,
        }

        impl $name {
            fn all(&self) -> [(&'static str, Option<&$operation>); 17] {
                [
                    ("read", self.read.as_ref()),
                    ("write", self.write.as_ref()),
                    ("cas", self.cas.as_ref()),
                    ("create", self.create.as_ref()),
                    ("delete", self.delete.as_ref()),
                    ("add", self.add.as_ref()),
                    ("remove", self.remove.as_ref()),
                    ("read-set", self.read_set.as_ref()),
                    ("increment", self.increment.as_ref()),
                    ("decrement", self.decrement.as_ref()),
                    ("enqueue", self.enqueue.as_ref()),
                    ("dequeue", self.dequeue.as_ref()),
                    ("generate", self.generate.as_ref()),
                    ("acquire", self.acquire.as_ref()),
                    ("release", self.release.as_ref()),
                    ("guarded-write", self.guarded_write.as_ref()),
                    ("guarded-read", self.guarded_read.as_ref()),
                ]
            }

            /// The operations that are described.
            pub(crate) fn names(&self) -> Vec<&'static str> {
                let all = self.all().into_iter();
                all.filter_map(|(name, operation)| operation.map(|_| name)).collect()
            }

            /// How to do what is asked.
            pub(crate) fn of(&self, request: &Request) -> Result<&$operation, String> {
                let own = self.final_read.as_ref();
                let own = own.filter(|_| request.is_final && request.f == "read");
                let all = self.all().into_iter();
                let all = all.filter(|(name, _)| *name == request.f);
                let found = own.or_else(|| all.filter_map(|(_, operation)| operation).next());
                found.ok_or_else(|| $crate::systems::error::ErrorKind::Undescribed.with(request.f).text)
            }
        }
    };
}
pub(crate) use described;

/// How a transaction begins, and the statement for each kind of step.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
#[schemars(bound = "T: JsonSchema + Default + Serialize")]
pub(crate) struct Transaction<T> {
    /// The statement that begins a transaction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub begin: Option<T>,
    /// The value of a key, an integer or a list.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read: Option<T>,
    /// Returns those of `{keys}` that exist, each with its value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scan: Option<T>,
    /// Sets a key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub write: Option<T>,
    /// Adds an element to the end of a list.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub append: Option<T>,
}

impl<T> Transaction<T> {
    pub(crate) fn all(&self) -> [(&'static str, Option<&T>); 5] {
        [
            ("txn.begin", self.begin.as_ref()),
            ("txn.read", self.read.as_ref()),
            ("txn.scan", self.scan.as_ref()),
            ("txn.write", self.write.as_ref()),
            ("txn.append", self.append.as_ref()),
        ]
    }

    /// How to do a step.
    pub(crate) fn of(&self, f: &str) -> Result<&T, String> {
        let step = match f {
            "r" => &self.read,
            "scan" => &self.scan,
            "w" => &self.write,
            _ => &self.append,
        };
        let missing = || format!("the txn of the client describes no step {f:?}");
        step.as_ref().ok_or_else(missing)
    }
}

/// The names that may stand in braces, besides `env.NAME`.
pub(crate) const PLACES: [&str; 18] = [
    "key", "keys", "value", "old", "new", "token", "left", "right", "from", "to", "amount", "node",
    "address", "port", VERSION, RECEIPT, TXN, STEPS,
];

/// The place of the version that a compare-and-set has read.
pub(crate) const VERSION: &str = "read.version";

/// Those of the message to acknowledge, of an open transaction, and of the steps of one that is a single request.
pub(crate) const RECEIPT: &str = "dequeue.receipt";
pub(crate) const TXN: &str = "txn.id";
pub(crate) const STEPS: &str = "txn.steps";

/// What can follow the name, after `|`.
const FILTERS: [&str; 4] = ["base64", "int", "json", "string"];

/// A part of a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Piece<'t> {
    Text(&'t str),
    /// A name, and what is done to it in order.
    Place(&'t str, Vec<&'t str>),
}

/// Takes a text apart. A brace that stands for itself is written twice.
///
/// # Errors
///
/// What is wrong with a place, and what was probably meant.
pub(crate) fn pieces(text: &str) -> Result<Vec<Piece<'_>>, String> {
    let (mut pieces, mut rest) = (Vec::new(), text);
    while let Some(start) = rest.find(['{', '}']) {
        if rest[start..].starts_with("{{") || rest[start..].starts_with("}}") {
            pieces.push(Piece::Text(&rest[..=start]));
            rest = &rest[start + 2..];
            continue;
        }
        let inside = rest[start..].strip_prefix('{');
        let Some((place, after)) = inside.and_then(|inside| inside.split_once('}')) else {
            return Err(format!(
                "{text:?} has a single brace; write {{{{ or }}}} for a brace itself"
            ));
        };
        pieces.push(Piece::Text(&rest[..start]));
        let mut words = place.split('|');
        let name = words.next().unwrap_or_default();
        if !PLACES.contains(&name) && !name.starts_with("env.") {
            return Err(suggest::unknown("place", name, PLACES));
        }
        let filters: Vec<&str> = words.collect();
        if let Some(filter) = filters.iter().find(|filter| !FILTERS.contains(filter)) {
            return Err(suggest::unknown("filter", filter, FILTERS));
        }
        pieces.push(Piece::Place(name, filters));
        rest = after;
    }
    pieces.push(Piece::Text(rest));
    pieces.retain(|piece| *piece != Piece::Text(""));
    Ok(pieces)
}

/// What stands for each name in one request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Places<'r> {
    pub(crate) request: Option<&'r Request>,
    pub(crate) target: &'r Target,
}

/// A node, as clients reach it.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub(crate) struct Target {
    pub(crate) name: String,
    /// A name where there is one: a certificate has it, and it may move.
    pub(crate) address: String,
    /// The address of its host, for steps.
    #[serde(skip)]
    pub(crate) ip: String,
    #[serde(skip)]
    pub(crate) access: crate::systems::attach::access::Access,
    pub(crate) port: u16,
    /// The server's own port, if `port` is that of a relay.
    #[serde(skip)]
    pub(crate) behind_relay: Option<u16>,
    /// Whether it is a proxy, and holds no data.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) proxy: bool,
    /// What the inventory says of it besides.
    pub(crate) vars: std::collections::BTreeMap<String, String>,
}

impl Places<'_> {
    /// The value of a place, after its filters.
    pub(crate) fn value(&self, name: &str, filters: &[&str]) -> Result<Json, String> {
        let argument = self.request.map(|request| &request.value);
        let json = |value: &Value| serde_json::to_value(value).ok();
        let part = |at: usize| json(argument?.as_list()?.get(at)?);
        let field = |name| json(argument?.get(name)?);
        let found = match name {
            "key" => self
                .request
                .and_then(|request| request.key.clone().map(Json::from)),
            "keys" => argument
                .filter(|keys| keys.as_list().is_some())
                .and_then(json),
            "value" => field("value").or_else(|| argument.and_then(json)),
            "old" | "left" => part(0),
            "new" | "right" => part(1),
            "token" => self
                .request
                .and_then(|request| request.token.map(Json::from))
                .or_else(|| field("token")),
            "from" | "to" | "amount" => field(name),
            VERSION | RECEIPT | TXN | STEPS => {
                self.request.and_then(|request| request.carried.clone())
            }
            "node" => Some(self.target.name.clone().into()),
            "address" => Some(self.target.address.clone().into()),
            "port" => Some(self.target.port.into()),
            _ => {
                let variable = name.strip_prefix("env.").unwrap_or(name);
                let value =
                    std::env::var(variable).inspect(|value| crate::secrets::remember(value));
                Some(
                    value
                        .map_err(|_| format!("{variable} is not set here"))?
                        .into(),
                )
            }
        };
        let found = found.ok_or_else(|| match name {
            "token" => "not held: this client has no token of it".to_owned(),
            _ => format!("this operation has no {{{name}}}"),
        })?;
        filters
            .iter()
            .try_fold(found, |value, filter| encode(&value, filter))
    }

    /// The words of a command with all their places filled in.
    pub(crate) fn fill_words(&self, words: &[String]) -> Result<Vec<String>, String> {
        let words = words.iter().map(|word| self.fill(word, str::to_owned));
        words.collect()
    }

    /// A text with all its places filled in; each is encoded by `encode`.
    pub(crate) fn fill(&self, text: &str, encode: fn(&str) -> String) -> Result<String, String> {
        let mut filled = String::new();
        for piece in pieces(text)? {
            match piece {
                Piece::Text(text) => filled += text,
                Piece::Place(name, filters) => {
                    filled += &encode(&plain(&self.value(name, &filters)?));
                }
            }
        }
        Ok(filled)
    }

    /// Data with the places in its texts filled in. A text that is one place becomes its value,
    /// so that numbers stay numbers.
    pub(crate) fn fill_data(&self, data: &Json) -> Result<Json, String> {
        Ok(match data {
            Json::String(text) => match &pieces(text)?[..] {
                [Piece::Place(name, filters)] => self.value(name, filters)?,
                _ => self.fill(text, str::to_owned)?.into(),
            },
            Json::Array(items) => {
                let items = items.iter().map(|item| self.fill_data(item));
                Json::Array(items.collect::<Result<_, _>>()?)
            }
            Json::Object(fields) => {
                let fields = fields
                    .iter()
                    .map(|(name, value)| Ok((name.clone(), self.fill_data(value)?)));
                Json::Object(fields.collect::<Result<_, String>>()?)
            }
            other => other.clone(),
        })
    }
}

/// Checks the places of all texts in the data.
pub(crate) fn check_data(data: &Json) -> Result<(), String> {
    match data {
        Json::String(text) => pieces(text).map(drop),
        Json::Array(items) => items.iter().try_for_each(check_data),
        Json::Object(fields) => fields.values().try_for_each(check_data),
        _ => Ok(()),
    }
}

/// A value as text, without quotes.
pub(crate) fn plain(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        other => other.to_string(),
    }
}

fn encode(value: &Json, filter: &str) -> Result<Json, String> {
    let text = plain(value);
    Ok(match filter {
        "base64" => BASE64_STANDARD.encode(text).into(),
        "json" => value.to_string().into(),
        "string" => text.into(),
        _ => number(&text)?,
    })
}

fn number(text: &str) -> Result<Json, String> {
    let number = text.trim().parse::<i64>();
    number
        .map(Json::from)
        .map_err(|_| format!("{text:?} is not an integer"))
}

/// Finds a value in an answer: `/kvs/0/value|base64|int` is a JSON pointer and what is undone to
/// what stands there. What is not there is null.
pub(crate) fn find(answer: &Json, place: &str) -> Result<Json, String> {
    let mut words = place.split('|');
    let pointer = words.next().unwrap_or_default();
    let Some(found) = answer.pointer(pointer).filter(|found| !found.is_null()) else {
        return Ok(Json::Null);
    };
    words.try_fold(found.clone(), |value, filter| {
        let text = plain(&value);
        match filter {
            "base64" => {
                let bytes = BASE64_STANDARD.decode(&text);
                let decoded = bytes.ok().and_then(|bytes| String::from_utf8(bytes).ok());
                decoded
                    .map(Json::from)
                    .ok_or_else(|| format!("{text:?} is no base64"))
            }
            "int" | "string" => number(&text),
            "json" => serde_json::from_str(&text).map_err(|_| format!("{text:?} is no JSON")),
            other => Err(suggest::unknown("filter", other, FILTERS)),
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn cas() -> Request {
        Request::new(
            "cas",
            Some("p-r1".into()),
            Value::List(vec![Value::Int(1), Value::Int(2)]),
        )
    }

    #[test]
    fn places_are_filled_in_and_numbers_stay_numbers() {
        let request = cas();
        let target = Target {
            name: "n1".into(),
            address: "::1".into(),
            port: 80,
            ..Target::default()
        };
        let places = Places {
            request: Some(&request),
            target: &target,
        };
        let data = json!({ "a": ["{old}", "{new|base64}", "{{{key}}}"], "b": 3 });
        let filled = json!({ "a": [1, "Mg==", "{p-r1}"], "b": 3 });
        assert_eq!(places.fill_data(&data), Ok(filled));
        assert_eq!(
            places.fill("/{node}:{port}", str::to_owned).as_deref(),
            Ok("/n1:80")
        );
        assert!(
            places
                .fill("{kee}", str::to_owned)
                .unwrap_err()
                .contains("did you mean `key`?")
        );
        assert!(
            places
                .fill("{key", str::to_owned)
                .unwrap_err()
                .contains("single brace")
        );
    }

    #[test]
    fn a_result_is_found_by_its_place() {
        let answer = json!({ "kvs": [{ "value": "NDI=" }] });
        assert_eq!(find(&answer, "/kvs/0/value|base64|int"), Ok(json!(42)));
        assert_eq!(find(&answer, "/kvs/1/value|base64|int"), Ok(Json::Null));
        assert_eq!(find(&json!(7), ""), Ok(json!(7)));
        assert!(find(&answer, "/kvs/0/value|int").is_err());
    }
}
