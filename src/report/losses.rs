//! How many acknowledged writes or messages a run lost.

use std::fmt;

use checkers::Verdict;
use serde::{Deserialize, Serialize};

use super::table::thousands;
use super::verdict::RunVerdict;
use super::words::many;
use crate::trial::claim::Claim;

/// The claims whose checkers count losses, and what they count.
const COUNTED: [(&str, &str); 3] = [
    ("log", "message"),
    ("queue", "message"),
    ("no-lost-writes", "write"),
];

/// It prints as "519 of 4,064 acknowledged messages were lost".
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Losses {
    pub claim: String,
    pub lost: i64,
    pub acknowledged: i64,
    /// More are missing, without proof that they are lost.
    pub at_least: bool,
}

impl Losses {
    /// None if nothing is proven lost. The row of a campaign has it, too.
    pub(crate) fn of(verdict: &RunVerdict) -> Option<Self> {
        COUNTED
            .iter()
            .find_map(|(claim, _)| Self::of_claim(verdict, claim))
    }

    pub(crate) fn of_claim(verdict: &RunVerdict, name: &str) -> Option<Self> {
        if let Some(kept) = verdict.section::<Self>() {
            return (kept.claim == name).then_some(kept);
        }
        let claim: Claim = name.parse().ok()?;
        (verdict.verdict_on(claim)? == Verdict::Violated).then_some(())?;
        let figure = |name| {
            verdict
                .figure(claim.checker(), name)
                .filter(|count| *count > 0)
        };
        Some(Self {
            claim: name.to_owned(),
            lost: figure("lost")?,
            acknowledged: figure("acknowledged")?,
            at_least: figure("undecided").or(figure("unseen")).is_some(),
        })
    }
}

impl fmt::Display for Losses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = COUNTED
            .iter()
            .find(|(claim, _)| *claim == self.claim)
            .map_or("write", |(_, noun)| noun);
        write!(
            f,
            "{}{} of {} {} lost",
            if self.at_least { "at least " } else { "" },
            thousands(self.lost),
            many(self.acknowledged, &format!("acknowledged {noun}")),
            if self.lost == 1 { "was" } else { "were" }
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_run_and_its_row_count_lost_messages() {
        for (claim, lost, undecided, sentence) in [
            (
                "log",
                519,
                0,
                Some("519 of 4,064 acknowledged messages were lost"),
            ),
            (
                "queue",
                1,
                2,
                Some("at least 1 of 4,064 acknowledged messages was lost"),
            ),
            ("queue", 0, 2, None),
        ] {
            let claims = json!([{"claim": claim, "verdict": "violated"}]);
            let figures = json!({"lost": lost, "acknowledged": 4064, "undecided": undecided});
            let run: RunVerdict =
                serde_json::from_value(json!({"claims": claims, "figures": {claim: figures}}))
                    .unwrap();
            for verdict in [run.clone().row(), run] {
                assert_eq!(
                    Losses::of(&verdict)
                        .map(|losses| losses.to_string())
                        .as_deref(),
                    sentence
                );
            }
        }
    }
}
