//! What a history says of a step of a fault. The scheduler writes it; evidence and reports read it.

use std::ops::Not;
use std::sync::Arc;

use checkers::history::Value;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Data, json};

/// The value of an order or of its result. Times are in milliseconds since the run began.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Record {
    /// The same in all steps of an occurrence.
    pub fault_id: Option<usize>,
    pub planned_ms: Option<u64>,
    /// When it was applied on all nodes.
    pub at_ms: Option<u64>,
    /// The fault has no end.
    #[serde(skip_serializing_if = "Not::not")]
    pub instant: bool,
    pub trigger: Option<Cause>,
    pub target: Option<Value>,
    /// Why it hit no node.
    pub no_target: Option<String>,
    #[serde(skip_serializing_if = "Not::not")]
    pub proven: bool,
    pub proof: Option<String>,
    /// None for a fault of the whole network.
    pub nodes: Option<Vec<Arc<str>>>,
    /// The sides of a partition.
    pub groups: Option<Vec<Vec<Arc<str>>>>,
    /// The fault's parameters, or what the system says of a promotion. They are only written.
    #[serde(skip)]
    pub details: Vec<(Arc<str>, Value)>,
}

/// The trigger that started a fault.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case")]
pub(crate) struct Cause {
    /// The fault's position in the trial, from 1.
    pub of_fault: usize,
    pub fired_ms: u64,
    pub nodes: Vec<Arc<str>>,
    /// What happened, in words.
    pub by: String,
}

impl Record {
    pub(crate) fn proven(proof: Option<String>) -> Self {
        Self {
            proven: proof.is_some(),
            proof,
            ..Self::default()
        }
    }

    pub(super) fn with<K: Into<Arc<str>>>(
        mut self,
        details: impl IntoIterator<Item = (K, Value)>,
    ) -> Self {
        let details = details.into_iter();
        self.details
            .extend(details.map(|(name, value)| (name.into(), value)));
        self
    }

    /// Reads a value of a history or of a verdict. Another tool may have written it: a list names nodes, and
    /// a field of another type is ignored.
    pub(crate) fn of(value: &impl Serialize) -> Self {
        let mut fields = match json!(value) {
            Data::Object(fields) => fields,
            nodes => FromIterator::from_iter([("nodes".to_owned(), nodes)]),
        };
        Self::deserialize(&fields).unwrap_or_else(|_| {
            fields.retain(|name, value| Self::deserialize(json!({ name: value })).is_ok());
            Self::deserialize(&fields).unwrap_or_default()
        })
    }

    /// How long after its plan it was applied.
    pub(crate) fn late_ms(&self) -> Option<u64> {
        Some(self.at_ms?.saturating_sub(self.planned_ms?))
    }
}

impl From<Record> for Value {
    fn from(record: Record) -> Self {
        let Ok(Self::Map(mut fields)) = Self::deserialize(json!(record)) else {
            unreachable!("a record is a map without fractions")
        };
        fields.retain(|_, value| *value != Self::Nil);
        Self::Map(record.details.into_iter().chain(fields).collect())
    }
}

#[cfg(test)]
mod tests {
    use checkers::faults::{AT_MS, FAULT_ID, INSTANT, NO_TARGET, PLANNED_MS};

    use super::*;

    #[test]
    fn it_has_the_fields_that_checkers_read() {
        let record = Record {
            fault_id: Some(3),
            planned_ms: Some(500),
            at_ms: Some(520),
            instant: true,
            no_target: Some("none runs".into()),
            nodes: Some(vec!["n1".into()]),
            ..Record::proven(Some("seen".into()))
        };
        let written = json!({
            FAULT_ID: 3, PLANNED_MS: 500, AT_MS: 520, INSTANT: true, NO_TARGET: "none runs",
            "nodes": ["n1"], "proven": true, "proof": "seen",
        });
        assert_eq!(json!(Value::from(record.clone())), written);
        assert_eq!(Record::of(&written), record);
        assert_eq!(Value::from(Record::default()), Value::map([]));
    }

    #[test]
    fn values_of_other_tools_are_read_as_far_as_they_fit() {
        let nodes = Some(vec!["n2".into()]);
        assert_eq!(Record::of(&json!(["n2"])).nodes, nodes);
        assert_eq!(
            Record::of(&json!({"nodes": ["n2"], "proof": 7})).nodes,
            nodes
        );
        assert_eq!(Record::of(&json!("isolated")), Record::default());
    }
}
