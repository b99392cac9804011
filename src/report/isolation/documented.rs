//! What the makers of databases document about their isolation levels.

use checkers::Verdict;

use crate::databases::Documented;
use crate::report::verdict::RunVerdict;
use crate::report::windows::is_fault;
use crate::report::words::spaced;

/// The assessment where no documented level can be compared with the verdict.
pub(crate) const UNKNOWN: &str = "schism does not know whether the makers document this behaviour.";

impl Documented {
    pub(crate) fn quotation(&self) -> String {
        format!(
            "Their documentation says: “{}” ({})",
            self.quote, self.source
        )
    }

    /// The worst verdict of the runs on the documented level.
    pub(crate) fn verdict(&self, runs: &[RunVerdict]) -> Option<Verdict> {
        let level = self.level.as_deref()?;
        let verdicts = runs.iter().map(|run| {
            let claim = run.claims.iter().find(|claim| claim.claim == level);
            claim.map_or(Verdict::Undecided, |claim| claim.verdict)
        });
        verdicts.max()
    }

    /// Whether the runs stayed within the documented level.
    pub(crate) fn assess(&self, runs: &[RunVerdict]) -> String {
        let Some(level) = self.level.as_deref() else {
            return UNKNOWN.into();
        };
        let mut faults = runs.iter().flat_map(|run| &run.faults);
        let has_faults = faults.any(|fault| is_fault(&fault.fault));
        let level = spaced(level);
        match self.verdict(runs) {
            Some(Verdict::Held) => {
                format!("This is documented behaviour: the makers promise {level}, which held.")
            }
            // An asynchronous failover loses commits by design, and that violates every level.
            Some(Verdict::Violated) if has_faults => format!(
                "The makers promise {level}, which is violated. The run had faults, for which \
                 they may document exceptions."
            ),
            Some(Verdict::Violated) => format!(
                "This contradicts the documentation: the makers promise {level}, which is violated."
            ),
            Some(Verdict::Undecided) | None => {
                format!("The makers promise {level}, which this check did not decide.")
            }
        }
    }
}
