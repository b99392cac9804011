//! An HTTP exchange as it was, and the rule that tells its response from others.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use serde_json::Value as Json;

use super::http::Rule;
use super::request::Request;
use super::template::{Target, plain};
use crate::secrets::scrub;

/// This many characters of a body are kept.
const KEPT: usize = 200;

/// The start of a response, without secrets.
pub(super) fn kept(response: &Json) -> String {
    String::from_iter(scrub(plain(response).trim()).chars().take(KEPT))
}

/// An HTTP client, and its last exchange if that had a response.
pub(crate) struct Session {
    pub client: reqwest::Client,
    pub last: Option<Exchange>,
    /// The acknowledgement that it owes, and to which node.
    pub owed: Option<(Target, Request)>,
    /// Whether any client of the run may have left a message unacknowledged.
    pub has_dequeued: Arc<AtomicBool>,
}

#[derive(Clone, Debug)]
pub(crate) struct Exchange {
    pub method: reqwest::Method,
    pub url: reqwest::Url,
    pub status: u16,
    pub body: Json,
}

impl Exchange {
    /// Without its query, which may have a token that schism does not know.
    pub(crate) fn request(&self) -> String {
        scrub(&format!("{} {}", self.method, self.url.path()))
    }

    /// The status and the start of the body, without secrets.
    pub(crate) fn response(&self) -> String {
        let body = kept(&self.body);
        format!("{} {body}", self.status).trim_end().to_owned()
    }

    /// A rule that fits this response and none of the others. Numbers tell nothing, since they are terms, indexes and ids.
    pub(crate) fn rule_against(&self, others: &[&Self]) -> Option<Rule> {
        let mut rules = vec![Rule {
            status: Some(self.status),
            ..Rule::default()
        }];
        let mut level = vec![(String::new(), &self.body)];
        // `absent` wins over a rule that only names a field, unless the status is a success.
        let is_success = (200..300).contains(&self.status);
        while !level.is_empty() {
            for (pointer, value) in std::mem::take(&mut level) {
                let here = Rule {
                    at: Some(pointer.clone()).filter(|at| !at.is_empty()),
                    ..Rule::default()
                };
                rules.extend((is_success && here.at.is_some()).then(|| here.clone()));
                match value {
                    Json::Object(fields) => level.extend(fields.iter().map(|(name, field)| {
                        (
                            format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1")),
                            field,
                        )
                    })),
                    Json::Bool(_) => rules.push(Rule {
                        is: Some(value.clone()),
                        ..here
                    }),
                    Json::String(text) => {
                        let words = text
                            .split_inclusive(' ')
                            .take_while(|word| !word.contains(|c: char| c.is_ascii_digit()));
                        let start = String::from_iter(words.take(5)).trim().to_owned();
                        rules.extend((!start.is_empty()).then_some(Rule {
                            contains: Some(start),
                            ..here
                        }));
                    }
                    _ => {}
                }
            }
        }
        rules.into_iter().find(|rule| {
            others
                .iter()
                .all(|other| !rule.fits(other.status, &other.body))
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_rule_is_found_by_comparing_responses() {
        let exchange = |(status, body)| Exchange {
            method: Default::default(),
            url: "http://n1".parse().unwrap(),
            status,
            body,
        };
        for (refusal, success, rule) in [
            (
                (200, json!({"Nope": {"to": 2}})),
                (200, json!({"Fine": 1})),
                json!({"at": "/Nope"}),
            ),
            (
                (200, json!({"done": false, "term": 1})),
                (200, json!({"done": true, "term": 2})),
                json!({"at": "/done", "is": false}),
            ),
            (
                (500, json!("ask node 2")),
                (500, json!("no such key")),
                json!({"contains": "ask node"}),
            ),
            (
                (404, json!({"why": "follower"})),
                (404, json!("")),
                json!({"at": "/why", "contains": "follower"}),
            ),
            ((202, json!("")), (200, json!("")), json!({"status": 202})),
            (
                (200, json!({"index": 1, "by": "n1"})),
                (200, json!({"index": 2, "by": "n2"})),
                json!(null),
            ),
        ] {
            assert_eq!(
                json!(exchange(refusal).rule_against(&[&exchange(success)])),
                rule
            );
        }
    }
}
