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

macro_rules! sections {
    (copied { $($name:literal => $copied:ty,)* } others { $($key:literal => $other:ty,)* }) => {
        $(impl Section for $copied { const NAME: &str = $name; })*
        $(impl Section for $other { const NAME: &str = $key; })*

        /// The sections that the row of a campaign has as they are.
        pub(super) const COPIED: &[&str] = &[$($name),*];
    };
}

sections! {
    copied {
        "exposure" => crate::report::crashes::Exposure,
        "assumed" => crate::report::assumed::Assumed,
        "remedy" => crate::report::remedy::Remedy,
        "terms" => super::decision::Terms,
        "reached" => crate::report::assertions::Reached,
        "causes" => crate::report::causes::Causes,
        "aims" => crate::report::checklist::Aims,
        "sides" => crate::report::sides::Sides,
        "situations" => Situations,
        "uncaught" => crate::report::uncaught::Uncaught,
        "unsynced" => crate::report::unsynced::Unsynced,
        "lucky-failover" => crate::report::luck::Luck,
    }
    others {
        "evidence" => Summary,
        "bugs" => crate::report::bugs::Bugs,
        "losses" => crate::report::losses::Losses,
        "outcome" => super::outcome::Outcome,
        "checklist" => crate::trial::checklist::Checklist,
        "layout" => Layout,
        "drill" => drill::Figures,
        "guesses" => crate::report::guesses::Guesses,
    }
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
