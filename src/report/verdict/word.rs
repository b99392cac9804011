//! The word for a result. The exit code follows from it, so VIOLATED always means that a promise was broken.

use checkers::Verdict;

use super::decision::{Decision, Terms};
use super::{ClaimVerdict, RunVerdict, Status};

/// From worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Word {
    Violated,
    /// An anomaly that must be found was not.
    Unexpected,
    NotValid,
    NoVerdict,
    Undecided,
    /// A fault that counts did not occur.
    NotTested,
    NothingToCheck,
    /// An anomaly that fails nothing, in a run that is about it.
    Observed,
    AsExpected,
    /// It tested nothing, and its fault does not count or cannot apply.
    Skipped,
    Held,
}

impl Word {
    pub(crate) fn of_code(code: u8) -> Self {
        match code {
            0 => Self::Held,
            1 => Self::Violated,
            3 => Self::NotValid,
            4 => Self::NothingToCheck,
            _ => Self::Undecided,
        }
    }

    pub(crate) fn code(self) -> u8 {
        let status = match self {
            Self::Violated | Self::Unexpected => Status::Violated,
            Self::NotValid | Self::NoVerdict => Status::NotValid,
            Self::Undecided | Self::NotTested => Status::Undecided,
            Self::NothingToCheck => Status::NothingToCheck,
            Self::Observed | Self::AsExpected | Self::Skipped | Self::Held => Status::Held,
        };
        status.exit_code()
    }

    pub(crate) fn passes(self) -> bool {
        self >= Self::Observed
    }

    pub(crate) fn is_untested(self) -> bool {
        matches!(self, Self::NotTested | Self::Skipped)
    }

    /// The word for several results: the worst, of those that were not skipped.
    pub(crate) fn of_all(words: impl IntoIterator<Item = Self>) -> Self {
        let worst = words
            .into_iter()
            .min_by_key(|word| (*word == Self::Skipped, *word));
        match worst.unwrap_or(Self::Held) {
            Self::NotTested => Self::Undecided,
            word => word,
        }
    }

    /// With its sign.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Violated => "✗ VIOLATED",
            Self::Unexpected => "✗ NOT AS EXPECTED",
            Self::NotValid => "! NOT VALID",
            Self::NoVerdict => "! NO VERDICT",
            Self::Undecided => "? UNDECIDED",
            Self::NothingToCheck => "! NOTHING TO CHECK",
            Self::Observed => "! OBSERVED",
            Self::AsExpected => "! OBSERVED, as expected",
            Self::NotTested => "? NOT TESTED",
            Self::Skipped => "- SKIPPED",
            Self::Held => "✓ HELD",
        }
    }
}

impl RunVerdict {
    /// Lets every report of it follow these terms. They belong to one command, so the verdict is not stored after this.
    pub(crate) fn apply(&mut self, terms: Terms) {
        self.exit_code = self.decide(&terms).code();
        self.add_section(Some(terms).filter(|terms| *terms != Terms::default()));
    }

    pub(crate) fn terms(&self) -> Terms {
        self.section().unwrap_or_default()
    }

    pub(crate) fn decision(&self) -> Decision<'_> {
        self.decide(&self.terms())
    }

    pub(crate) fn word(&self) -> Word {
        self.decision().word
    }

    /// Whether a claim is violated, and that fails the run.
    pub(crate) fn breaks(&self, claim: &ClaimVerdict) -> bool {
        claim.verdict == Verdict::Violated
            && self.decision().failing().any(|test| {
                test.name == claim.claim
                    && (test.word == Word::Violated || self.word() == Word::Violated)
            })
    }

    /// The violated claims that the run is about, and those that the system allows.
    pub(crate) fn violations(&self) -> (Vec<&ClaimVerdict>, Vec<&ClaimVerdict>) {
        let decision = self.decision();
        self.violated().partition(|claim| {
            let mut own = decision
                .tests
                .iter()
                .filter(|test| test.name == claim.claim);
            own.any(|test| match decision.word {
                Word::AsExpected => true,
                Word::Observed => test.word <= Word::AsExpected,
                _ => !test.word.passes(),
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trial::claim::Expected;
    use crate::trial::evidence::{Cause, Doubt, Severity};

    #[test]
    fn an_allowed_anomaly_stays_allowed_in_a_run_that_is_not_valid() {
        let claims = [
            ClaimVerdict::new("serializable", Verdict::Violated, None),
            ClaimVerdict::new("read-committed", Verdict::Held, Some(Expected::Held)),
        ];
        let mut run = RunVerdict {
            claims: claims.into(),
            ..RunVerdict::default()
        };
        run.limit(&[Doubt {
            cause: Cause::HarnessFailed,
            severity: Severity::NotValid,
            why: "a step failed".into(),
        }]);
        run.exit_code = run.code();
        let (broken, allowed) = run.violations();
        assert_eq!(
            (run.word(), broken.len(), allowed.len()),
            (Word::NotValid, 0, 1)
        );
    }

    #[test]
    fn the_word_agrees_with_the_exit_code_for_any_two_claims() {
        let expectations = [
            None,
            Some(Expected::Held),
            Some(Expected::Violated),
            Some(Expected::Any),
        ];
        let cases = [Verdict::Held, Verdict::Undecided, Verdict::Violated]
            .map(|verdict| expectations.map(|expected| (verdict, expected)))
            .concat();
        for pair in cases
            .iter()
            .flat_map(|one| cases.iter().map(|other| [*one, *other]))
        {
            let claims = ["linearizable", "log"]
                .into_iter()
                .zip(pair)
                .map(|(name, (verdict, expected))| ClaimVerdict::new(name, verdict, expected));
            let mut run = RunVerdict {
                claims: claims.collect(),
                status: Status::Undecided,
                ..RunVerdict::default()
            };
            run.exit_code = run.code();
            let is_promised = |expected| {
                expected == Some(Expected::Held) || pair.iter().all(|one| one.1.is_none())
            };
            let is_broken = pair
                .iter()
                .any(|(verdict, expected)| *verdict == Verdict::Violated && is_promised(*expected));
            assert_eq!(run.word() == Word::Violated, is_broken, "{pair:?}");
            assert_eq!(run.word() >= Word::Observed, run.exit_code == 0, "{pair:?}");
            assert!(
                run.word() != Word::Held || run.violations().0.is_empty(),
                "{pair:?}"
            );
        }
    }
}
