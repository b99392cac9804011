//! The SQL of a recorded transaction for reports, with literals in place of parameters.

use checkers::history::Value;

use super::template::{Piece, Transaction, pieces};
use crate::systems::description::SystemFile;

/// The statements under `[client.sql.txn]`, with the options filled in.
pub(crate) struct Statements(Transaction<String>);

impl Statements {
    /// None unless the system file gives its transactions in SQL.
    pub(crate) fn of(system: &SystemFile) -> Option<Self> {
        system.client.sql.as_ref()?;
        system.filled_client("").sql?.txn.map(Self)
    }

    pub(crate) fn begin(&self) -> &str {
        self.0.begin.as_deref().unwrap_or("begin")
    }

    /// The statement of the step `[f key value]`. Keys are those of the history, without the prefix
    /// of the run. Other placeholders stay, since `{env.NAME}` may be a secret.
    pub(crate) fn step(&self, f: &str, key: &Value, value: &Value) -> Option<String> {
        let pieces = pieces(self.0.of(f).ok()?).ok()?.into_iter();
        let filled = pieces.map(|piece| match piece {
            Piece::Text(text) => text.to_owned(),
            Piece::Place(name, filters) => match (name, filters.as_slice()) {
                ("key" | "keys", []) => literal(key),
                ("value", [] | ["int"]) if value.as_int().is_some() => value.to_string(),
                ("value", []) => literal(value),
                ("key" | "keys", _) => format!("{{{key}|{}}}", filters.join("|")),
                ("value", _) => format!("{{{value}|{}}}", filters.join("|")),
                _ => format!("{{{name}}}"),
            },
        });
        let statement: String = filled.collect();
        Some(statement.trim().trim_end_matches(';').to_owned())
    }
}

fn literal(value: &Value) -> String {
    if let Some(items) = value.as_list() {
        let items: Vec<String> = items.iter().map(literal).collect();
        return format!("array[{}]", items.join(", "));
    }
    let text = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    format!("'{}'", text.replace('\'', "''"))
}
