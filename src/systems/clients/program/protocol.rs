//! The lines that a client program gets and prints.

use std::collections::BTreeMap;

use checkers::history::Value;
use serde::{Deserialize, Deserializer, Serialize};

use crate::systems::attach::access::Access;
use crate::systems::clients::Answer;
use crate::systems::clients::template::Target;
use crate::systems::error::OpError;

/// The version of the protocol.
pub(crate) const PROTOCOL: u32 = 1;

/// The first line that a program gets.
#[derive(Serialize)]
#[serde(tag = "type", rename = "hello")]
pub(crate) struct Hello<'h> {
    pub protocol: u32,
    pub run: &'h str,
    pub workload: &'h str,
    pub prefix: &'h str,
    pub tables: &'h str,
    pub nodes: &'h [Target],
    /// Only for a system that is attached by URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access: Option<&'h Access>,
    pub options: &'h BTreeMap<String, String>,
    /// Of a bank: every account, and what it holds before the first operation.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub accounts: BTreeMap<String, i64>,
}

/// An operation for a program.
#[derive(Serialize)]
#[serde(tag = "type", rename = "invoke")]
pub(super) struct Invoke<'r> {
    pub id: u64,
    pub client: u32,
    pub f: &'r str,
    pub key: Option<&'r str>,
    pub value: &'r Value,
    pub node: Option<&'r str>,
    pub timeout_ms: u64,
    #[serde(rename = "final", skip_serializing_if = "std::ops::Not::not")]
    pub is_final: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub must_lead: bool,
    #[serde(skip_serializing_if = "crate::settings::is_default")]
    pub clock_ms: i64,
}

/// A line from a program.
#[derive(Debug, Deserialize)]
pub(super) struct Line {
    #[serde(rename = "type")]
    pub kind: LineKind,
    #[serde(default)]
    pub id: u64,
    #[serde(default)]
    pub value: Value,
    #[serde(default)]
    pub error: Option<String>,
    /// What the server sent.
    #[serde(default)]
    pub raw: Option<serde_json::Value>,
    /// There and null: another node leads, nobody knows which.
    #[serde(default, deserialize_with = "present")]
    pub leader: Option<Option<String>>,
    #[serde(default)]
    pub protocol: u32,
    #[serde(default)]
    pub speaks: Vec<String>,
    #[serde(default)]
    pub clients: Option<usize>,
    /// The reads that `final` makes local; none if the program does not say.
    #[serde(default)]
    pub local: Option<Vec<String>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum LineKind {
    Ready,
    Ok,
    Fail,
    Info,
}

fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Option<String>>, D::Error> {
    Option::<String>::deserialize(deserializer).map(Some)
}

impl Line {
    pub(super) fn answer(self) -> Answer {
        let reason = self.error.unwrap_or_else(|| "no reason given".into());
        match (self.kind, self.leader) {
            (LineKind::Ok | LineKind::Ready, _) => Answer::Ok(self.value),
            (LineKind::Fail, Some(leader)) => Answer::NotLeader(leader),
            (LineKind::Fail, None) => Answer::Fail(OpError::parse(reason)),
            (LineKind::Info, _) => Answer::Unknown(OpError::parse(reason)),
        }
    }
}

pub(super) fn line(message: &impl Serialize) -> String {
    let mut line = serde_json::to_string(message).expect("messages have a form in JSON");
    line.push('\n');
    line
}

pub(super) fn parse(line: &str) -> Result<Line, String> {
    serde_json::from_str(line).map_err(|_| {
        let line: String = line.chars().take(200).collect();
        format!("the client program printed {line:?}, which is no answer; print to standard error")
    })
}

pub(super) fn ready(line: &str) -> Result<Line, String> {
    let line = parse(line)?;
    match (line.kind, line.protocol) {
        (LineKind::Ready, PROTOCOL) => Ok(line),
        (LineKind::Ready, other) => Err(format!(
            "it speaks version {other} of the protocol, and this is version {PROTOCOL}"
        )),
        _ => Err(
            "its first line must say that it is ready: {\"type\":\"ready\",\"protocol\":1,…}"
                .into(),
        ),
    }
}
