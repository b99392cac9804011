//! The word for a run. It follows the exit code, so VIOLATED always means that a promise was broken.

use checkers::Verdict;

use super::decision::Terms;
use super::{ClaimVerdict, RunVerdict, Status};
use crate::trial::claim::{Claim, Expected};

/// From worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Word {
    Violated,
    /// An anomaly that must be found was not.
    Unexpected,
    NotValid,
    NoVerdict,
    Undecided,
    NothingToCheck,
    /// An anomaly that fails nothing, in a run that is about it.
    Observed,
    AsExpected,
    /// It hit no crash point; or it goes beyond the promises, and decided nothing.
    NotTested,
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

    /// With its sign.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Violated => Status::Violated.words(),
            Self::Unexpected => "✗ NOT AS EXPECTED",
            Self::NotValid => Status::NotValid.words(),
            Self::NoVerdict => Status::Unknown.words(),
            Self::Undecided => Status::Undecided.words(),
            Self::NothingToCheck => Status::NothingToCheck.words(),
            Self::Observed => "! OBSERVED",
            Self::AsExpected => "! OBSERVED, as expected",
            Self::NotTested => "? NOT TESTED",
            Self::Held => Status::Held.words(),
        }
    }
}

impl RunVerdict {
    pub(crate) fn word(&self) -> Word {
        self.word_for(self.exit_code)
    }

    /// `code` is its exit code, which flags may have changed.
    pub(crate) fn word_for(&self, code: u8) -> Word {
        let expects = |wanted| {
            self.claims
                .iter()
                .any(|claim| claim.expected == Some(wanted))
        };
        let is_broken = self.claims.iter().any(|claim| self.fails(claim));
        let shows_expected = self
            .claims
            .iter()
            .any(|claim| claim.verdict == Verdict::Violated && claim.expected.is_some());
        match Word::of_code(code) {
            _ if self.status == Status::Unknown => Word::NoVerdict,
            Word::Violated if !(is_broken || self.refutes() && code != self.outcome()) => {
                Word::Unexpected
            }
            Word::Held if self.condition().is_some() || is_broken => Word::Observed,
            Word::Held if self.is_untested() => Word::NotTested,
            Word::Held
                if shows_expected && (expects(Expected::Violated) || !expects(Expected::Held)) =>
            {
                Word::AsExpected
            }
            word => word,
        }
    }

    fn is_untested(&self) -> bool {
        let exposure = self.exposure();
        exposure.unpromised.is_some() && self.why.is_some()
            || exposure.coverage.is_some_and(|all| all.hit.is_empty())
    }

    fn fails(&self, claim: &ClaimVerdict) -> bool {
        claim.verdict == Verdict::Violated
            && self
                .decide(&Terms::default())
                .failing()
                .any(|test| test.name == claim.claim)
    }

    /// Whether a claim is violated, and that fails the run.
    pub(crate) fn breaks(&self, claim: &ClaimVerdict) -> bool {
        match self.exit_code {
            0 => false,
            1 if self.outcome() != 1 => claim.verdict == Verdict::Violated,
            _ => self.fails(claim),
        }
    }

    /// The violated claims that the run is about, and those that the system allows.
    pub(crate) fn violations(&self) -> (Vec<&ClaimVerdict>, Vec<&ClaimVerdict>) {
        let word = self.word();
        let violated = self
            .claims
            .iter()
            .filter(|claim| claim.verdict == Verdict::Violated);
        violated.partition(|claim| match word {
            Word::AsExpected => true,
            Word::Observed => {
                !claim.as_expected
                    || Claim::is_of_every_run(&claim.claim)
                    || !self.has_expectations()
            }
            _ => self.breaks(claim),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trial::evidence::{Cause, Doubt, Severity};

    #[test]
    fn an_allowed_anomaly_stays_allowed_in_a_run_that_is_not_valid() {
        let claims = [
            ("serializable", Verdict::Violated, None),
            ("read-committed", Verdict::Held, Some(Expected::Held)),
        ];
        let claims = claims.map(|(name, verdict, expected)| ClaimVerdict {
            claim: name.into(),
            verdict,
            expected,
            as_expected: true,
            why: None,
            findings: Vec::new(),
        });
        let mut run = RunVerdict {
            claims: claims.into(),
            ..RunVerdict::default()
        };
        run.limit(Doubt {
            cause: Cause::HarnessFailed,
            severity: Severity::NotValid,
            why: "a step failed".into(),
        });
        run.exit_code = run.outcome();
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
            let claims =
                ["linearizable", "log"]
                    .into_iter()
                    .zip(pair)
                    .map(|(name, (verdict, expected))| ClaimVerdict {
                        claim: name.into(),
                        verdict,
                        expected,
                        as_expected: expected.is_none_or(|one| one.met_by(verdict)),
                        why: None,
                        findings: Vec::new(),
                    });
            let mut run = RunVerdict {
                claims: claims.collect(),
                status: Status::Undecided,
                ..RunVerdict::default()
            };
            run.exit_code = run.outcome();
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
