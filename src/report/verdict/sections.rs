//! The results of a run for which the released [`RunVerdict`] has no field.
//!
//! Each is a type, and is stored among the figures. Only this module knows their names there.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::RunVerdict;
use crate::report::drill;
use crate::settings::{self, is_default};
use crate::systems::layout::Layout;
use crate::trial::evidence::{Cause, Evidence};
use crate::trial::situation::Situations;

pub(in crate::report) trait Section: Serialize + DeserializeOwned {
    const NAME: &str;
}

impl Section for Summary {
    const NAME: &str = "evidence";
}

impl Section for crate::report::crashes::Exposure {
    const NAME: &str = "exposure";
}

impl Section for crate::report::bugs::Bugs {
    const NAME: &str = "bugs";
}

impl Section for crate::report::losses::Losses {
    const NAME: &str = "losses";
}

impl Section for crate::report::assumed::Assumed {
    const NAME: &str = "assumed";
}

impl Section for crate::report::remedy::Remedy {
    const NAME: &str = "remedy";
}

impl Section for super::outcome::Outcome {
    const NAME: &str = "outcome";
}

impl Section for super::decision::Terms {
    const NAME: &str = "terms";
}

impl Section for crate::report::assertions::Reached {
    const NAME: &str = "reached";
}

impl Section for crate::report::causes::Causes {
    const NAME: &str = "causes";
}

impl Section for crate::report::checklist::Aims {
    const NAME: &str = "aims";
}

impl Section for crate::trial::checklist::Checklist {
    const NAME: &str = "checklist";
}

impl Section for crate::report::sides::Sides {
    const NAME: &str = "sides";
}

impl Section for Layout {
    const NAME: &str = "layout";
}

impl Section for Situations {
    const NAME: &str = "situations";
}

impl Section for crate::report::uncaught::Uncaught {
    const NAME: &str = "uncaught";
}

impl Section for crate::report::unsynced::Unsynced {
    const NAME: &str = "unsynced";
}

impl Section for crate::report::luck::Luck {
    const NAME: &str = "lucky-failover";
}

impl Section for drill::Figures {
    const NAME: &str = "drill";
}

/// What later decisions need of a run's [`Evidence`].
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Summary {
    pub differ: Option<String>,
    /// None in verdicts of earlier releases.
    #[serde(skip_serializing_if = "is_default")]
    pub may_differ: Option<bool>,
    /// None in the rows of a campaign.
    #[serde(skip_serializing_if = "is_default")]
    pub without_faults: Option<bool>,
    #[serde(skip_serializing_if = "is_default")]
    pub unrecovered: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub too_slow: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub stuck: bool,
}

impl Summary {
    /// None if there is nothing to say.
    pub(super) fn of(evidence: &Evidence) -> Option<Self> {
        let too_slow = evidence
            .holds()
            .is_err_and(|doubt| matches!(doubt.cause, Cause::TooSlow | Cause::NothingAtStake));
        let is_notable = evidence.differ.is_some()
            || evidence.unrecovered.is_some()
            || evidence.is_without_faults
            || too_slow;
        is_notable.then(|| Self {
            differ: evidence.differ.clone(),
            may_differ: Some(evidence.may_differ),
            without_faults: Some(evidence.is_without_faults),
            unrecovered: evidence.unrecovered.clone(),
            too_slow,
            stuck: evidence.is_stuck,
        })
    }
}

impl RunVerdict {
    pub(in crate::report) fn section<S: Section>(&self) -> Option<S> {
        settings::of_data(self.figures.get(S::NAME)?.clone()).ok()
    }

    /// Whether it has that section, in a form that this version does not know.
    pub(super) fn is_unreadable<S: Section>(&self) -> bool {
        self.figures.contains_key(S::NAME) && self.section::<S>().is_none()
    }

    pub(in crate::report) fn add_section<S: Section>(&mut self, section: Option<S>) {
        self.figures
            .extend(section.map(|section| (S::NAME.to_owned(), json!(section))));
    }

    pub(super) fn evidence(&self) -> Summary {
        self.section().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_row_of_a_campaign_keeps_what_decisions_need() {
        let summary = || Summary {
            differ: Some("n1 differs from n2".into()),
            may_differ: Some(false),
            without_faults: None,
            unrecovered: Some("n3 did not recover".into()),
            too_slow: true,
            stuck: true,
        };
        let mut verdict = RunVerdict::default();
        verdict.add_section(Some(summary()));
        verdict.add_section(Some(Situations::default()));
        let row = verdict.row();
        assert_eq!(row.evidence(), summary());
        assert_eq!(row.situations(), Some(Situations::default()));
    }
}
