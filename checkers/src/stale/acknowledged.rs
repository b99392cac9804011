//! Whether a read missed an acknowledged write; the page is `checkers/pages/read-after-write.md`.

use super::register::Register;
use super::{Judged, Stale, Tally, has_versions, is_register, judge, report_repeated};
use crate::by_object::ObjectChecker;
use crate::calls::objects::{Object, Unreadable};
use crate::findings::Findings;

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
        let mut tally = Tally::new(None, object.history);
        match judge(object, register, |seen| tally.add(seen))? {
            Judged::Repeated => report_repeated(object, findings),
            Judged::Done | Judged::Shrinks => {
                tally.count(findings);
                register.report_siblings(object.history, findings);
                Stale::default().list(object, register, tally.stale, findings);
            }
        }
        Ok(())
    }

    fn lacks(&self, count: &dyn Fn(&str) -> usize) -> Option<String> {
        (count("reads_with_power") == 0)
            .then(|| "no read began after a write was acknowledged".to_owned())
    }
}
