//! Which errors of a write may be recorded as *fail*.

use regex_lite::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How the error of a *fail* begins after it has become *info*.
pub(super) const UNDECLARED: &str = "undeclared refusal";

/// An error after which an operation certainly had no effect.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Refusal {
    /// A regular expression for the error.
    pub error: String,
    /// The operations for which that holds. Default: all.
    #[serde(default)]
    pub operations: Vec<String>,
    /// Where the documentation or the source code says so.
    pub source: String,
}

/// The declared refusals, or none if the client is trusted.
pub(super) struct Refusals(Option<Vec<(Regex, Vec<String>)>>);

impl Refusals {
    pub(super) fn new(declared: Option<Vec<Refusal>>) -> Self {
        let compile =
            |refusal: Refusal| Some((Regex::new(&refusal.error).ok()?, refusal.operations));
        Self(declared.map(|all| all.into_iter().filter_map(compile).collect()))
    }

    pub(super) fn allow(&self, f: &str, error: &str) -> bool {
        let Some(declared) = &self.0 else { return true };
        let fits = |(pattern, operations): &(Regex, Vec<String>)| {
            pattern.is_match(error)
                && (operations.is_empty() || operations.iter().any(|other| other == f))
        };
        super::ERRORS
            .iter()
            .any(|(words, is_fail)| *is_fail && error.starts_with(words))
            || declared.iter().any(fits)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_covers_only_its_operations() {
        let declared = Refusal {
            error: "^Unavailable".into(),
            operations: vec!["write".into()],
            source: String::new(),
        };
        let refusals = Refusals::new(Some(vec![declared]));
        assert!(
            refusals.allow("write", "Unavailable: 2 of 3") && refusals.allow("cas", "mismatch")
        );
        assert!(
            !refusals.allow("cas", "Unavailable: 2 of 3")
                && !refusals.allow("write", "connection lost")
        );
        assert!(Refusals::new(None).allow("cas", "Unavailable"));
    }
}
