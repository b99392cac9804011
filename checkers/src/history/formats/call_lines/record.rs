//! One operation, from the fields of a JSON object or the cells of a row.

use std::collections::BTreeMap;

use super::times::Stamp;
use crate::calls::functions::Function;
use crate::history::{Kind, Value};

/// Whether a function has no argument, so that its value is what it returned.
fn returns(f: &str) -> bool {
    let f = if f == "r" { "read" } else { f };
    Function::named(f).is_some_and(|function| !function.has_argument)
}

/// Each field, and its other names.
const FIELDS: [(&str, &[&str]); 10] = [
    ("client", &["process", "thread", "session", "clientid"]),
    ("f", &["op", "operation", "function"]),
    ("key", &[]),
    ("value", &["input", "argument"]),
    ("result", &["output", "response"]),
    ("start", &["starttime", "begin"]),
    ("end", &["endtime"]),
    ("type", &["status", "outcome"]),
    ("node", &[]),
    ("error", &[]),
];

/// The field of this name, whatever its letter case and punctuation.
pub(super) fn field(name: &str) -> Option<&'static str> {
    let letters = || {
        name.bytes()
            .filter(u8::is_ascii_alphanumeric)
            .map(|byte| byte.to_ascii_lowercase())
    };
    let is = |other: &&str| letters().eq(other.bytes());
    let found = FIELDS
        .iter()
        .find(|(field, others)| is(field) || others.iter().any(is));
    found.map(|(field, _)| *field)
}

/// A value, and its text in the file.
pub(super) struct Cell<'t> {
    pub(super) name: &'t str,
    pub(super) value: Value,
    pub(super) source: &'t str,
}

impl Cell<'_> {
    fn text(self) -> String {
        self.value.as_str().unwrap_or(self.source).to_owned()
    }

    fn time(self) -> Result<Stamp, String> {
        let (name, source) = (self.name, self.source);
        Stamp::parse(&self.text()).ok_or_else(|| {
            format!(
                "{name} {source} is no number of seconds, and no time like 2026-03-01T10:00:01.25Z"
            )
        })
    }
}

pub(super) struct Call {
    pub(super) line: usize,
    pub(super) client: String,
    pub(super) f: String,
    pub(super) key: Option<Value>,
    pub(super) argument: Value,
    pub(super) result: Value,
    /// Whether the file gives the result apart from the value.
    pub(super) has_result: bool,
    pub(super) start: Stamp,
    pub(super) end: Option<Stamp>,
    pub(super) kind: Kind,
    pub(super) node: Option<String>,
    pub(super) error: Option<String>,
}

/// Unknown fields, each with the first line that has it.
pub(super) type Ignored = BTreeMap<String, usize>;

impl Call {
    pub(super) fn of(
        mut cells: Vec<Cell<'_>>,
        line: usize,
        ignored: &mut Ignored,
    ) -> Result<Self, String> {
        // A field's own name wins over its other names.
        let is_own = |name: &str| {
            FIELDS
                .iter()
                .any(|(field, _)| field.eq_ignore_ascii_case(name))
        };
        cells.sort_by_key(|cell| !is_own(cell.name));
        let mut fields: BTreeMap<&str, Cell<'_>> = BTreeMap::new();
        let mut unknown = Vec::new();
        for cell in cells {
            match field(cell.name) {
                Some(field) if !fields.contains_key(field) => drop(fields.insert(field, cell)),
                Some(field) if is_own(cell.name) || !is_own(fields[field].name) => {
                    return Err(format!("the field {field} appears twice"));
                }
                _ if cell.value == Value::Nil || ignored.contains_key(cell.name) => {}
                _ => unknown.push(cell.name),
            }
        }
        for name in unknown {
            let is_meant = |field: &&str| {
                !fields.contains_key(field) && strsim::osa_distance(field, name) <= field.len() / 2
            };
            if let Some(meant) = ["key", "value", "result"].into_iter().find(is_meant) {
                return Err(format!(
                    "the field {name:?} is not known: rename it to {meant}, or remove it"
                ));
            }
            ignored.insert(name.to_owned(), line);
        }
        let mut take = |name: &str| fields.remove(name).filter(|cell| cell.value != Value::Nil);
        let lacks = |name: &str| format!("it has no {name}");
        let mut need = |name: &str| take(name).ok_or_else(|| lacks(name));
        let (client, f) = (need("client")?.text(), need("f")?.text());
        let kind = match &*need("type")?.text().to_lowercase() {
            "ok" => Kind::Ok,
            "fail" => Kind::Fail,
            "info" => Kind::Info,
            other => return Err(format!("type {other:?} is none of ok, fail and info")),
        };
        let start = need("start")?.time()?;
        let end = take("end").map(Cell::time).transpose()?;
        match end {
            Some(end) if end.notation == start.notation && end < start => {
                return Err("it ends before it starts".to_owned());
            }
            None if kind != Kind::Info => return Err(lacks("end")),
            Some(_) | None => {}
        }
        let [key, given, result] = ["key", "value", "result"].map(|name| Some(take(name)?.value));
        let has_result = result.is_some();
        let (argument, result) = match (given.unwrap_or_default(), result) {
            (given, Some(result)) => (given, result),
            (given, None) if returns(&f) => (Value::Nil, given),
            (given, None) => (given.clone(), given),
        };
        let [node, error] = ["node", "error"].map(|name| take(name).map(Cell::text));
        Ok(Self {
            line,
            client,
            f,
            key,
            argument,
            result,
            has_result,
            start,
            end,
            kind,
            node,
            error,
        })
    }

    pub(super) fn is_read(&self) -> bool {
        self.kind == Kind::Ok && returns(&self.f)
    }
}
