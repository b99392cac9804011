//! Whether a read missed an acknowledged write; the page is `checkers/pages/read-after-write.md`.

use super::register::Register;
use super::{Stale, Tally, has_versions, is_register, report_repeated};
use crate::by_object::ObjectChecker;
use crate::calls::objects::{Object, Unreadable};
use crate::explain::short;
use crate::findings::Findings;
use crate::history::Kind;

/// Like [`Stale`], but only its acknowledgement shows that a write has taken effect.
pub(crate) struct ReadAfterWrite;

impl ObjectChecker for ReadAfterWrite {
    const NAME: &'static str = "read-after-write";
    const OBJECTS: &'static str = "keys";
    const NEEDS: &'static str = "reads of registers";
    const FIGURES: &'static [&'static str] = &["reads_judged", "reads_with_power", "stale_reads"];
    type Memory = Register;

    fn judges(&self, object: &Object<'_>) -> bool {
        has_versions(object) && is_register(object)
    }

    fn check_object(
        &self,
        object: &Object<'_>,
        register: &mut Register,
        findings: &mut Findings,
    ) -> Result<(), Unreadable> {
        register.needs_acknowledgement = true;
        if !register.load(object)? {
            report_repeated(object, findings);
            return Ok(());
        }
        let mut tally = Tally::new(None, object.history);
        for call in register.judge(object.history, |seen| tally.add(seen)) {
            match call.operation.seen().filter(|_| call.outcome == Kind::Ok) {
                Some(value) if !object.history.is_composite(value) => {
                    unwritten(object, register, call.call, value, findings)
                }
                _ => Register::unexplained(object.history, &call, findings),
            }
        }
        tally.count(findings);
        Stale::default().list(object, register, tally.stale, findings);
        Ok(())
    }

    fn lacks(&self, count: &dyn Fn(&str) -> usize) -> Option<String> {
        (count("reads_with_power") == 0)
            .then(|| "no read began after a write was acknowledged".to_owned())
    }
}

/// A regular register returns only what a write that did not fail has begun to write.
fn unwritten(
    object: &Object<'_>,
    register: &Register,
    read: u32,
    value: u32,
    findings: &mut Findings,
) {
    findings.violation(object, "phantom-read", || {
        let write = register
            .calls
            .iter()
            .find(|call| call.operation.written() == Some(value));
        let why = match write.map(|write| write.outcome) {
            None => ", which no client wrote",
            Some(Kind::Fail) => ", although its write failed",
            Some(_) => " before its write began",
        };
        let proof = write.map(|write| write.call).into_iter().chain([read]);
        (
            proof.collect(),
            format!(
                "The register held {}{why}.",
                short(&object.history.value(value))
            ),
        )
    });
}
