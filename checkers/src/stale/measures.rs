//! Collects the measures of staleness that span all objects. None affects the verdict.

use super::atomicity::Stretch;
use super::breakdown::Breakdown;
use super::freshness::Freshness;
use super::k_atomicity::KAtomicity;
use super::register::{Register, Seen};
use super::visibility::Visibility;
use super::{is_cas, is_register};
use crate::calls::Calls;
use crate::calls::objects::Object;
use crate::{Budget, Report};

/// What one core measured.
#[derive(Default)]
pub(crate) struct Measures {
    possible_versions: usize,
    breakdown: Breakdown,
    freshness: Freshness,
    visibility: Visibility,
    stretch: Stretch,
    k: KAtomicity,
    /// Visibility and atomicity need to know which write each read saw, so they leave out keys with deletes.
    has_deletes: bool,
}

impl Measures {
    #[inline]
    pub(super) fn add_read(&mut self, object: &Object<'_>, seen: &Seen) {
        let (calls, lag) = (object.history, &seen.lag);
        self.possible_versions = self.possible_versions.max(lag.versions_hi);
        self.breakdown.add(seen);
        if seen.effective > 0 {
            let since = calls.time(calls.begins[seen.call as usize]) - calls.time(seen.last);
            self.freshness
                .add(since, lag.versions_lo > 0, lag.versions_hi == 0);
        }
        if is_register(object) && !is_cas(calls, seen.call) {
            self.k.add_read(lag.versions_lo);
        }
    }

    pub(super) fn add_register(&mut self, calls: &Calls, register: &Register) {
        if register.has_deletes() {
            self.has_deletes = true;
            return;
        }
        let last_reads = register.last_reads(calls);
        self.visibility.add(calls, register, &last_reads);
        let stretch = Stretch::of(calls, register, &last_reads);
        if stretch.gamma > 0 {
            self.k.add_non_atomic(register);
        }
        self.stretch.merge(stretch);
    }

    pub(super) fn join(mut self, other: Self) -> Self {
        self.possible_versions = self.possible_versions.max(other.possible_versions);
        self.breakdown.merge(other.breakdown);
        self.freshness.merge(&other.freshness);
        self.visibility.merge(other.visibility);
        self.stretch.merge(other.stretch);
        self.k.merge(other.k);
        self.has_deletes |= other.has_deletes;
        self
    }

    /// Adds the figures. The exact k needs a complete measurement: no key or read was left out.
    pub(super) fn report(
        self,
        calls: &Calls,
        is_complete: bool,
        budget: &Budget,
        report: &mut Report,
    ) {
        report.figure("possible_versions_behind_max", self.possible_versions);
        self.breakdown.report(calls, report);
        report
            .figures
            .insert("freshness".to_owned(), self.freshness.curve());
        self.visibility.report(report);
        if let Some(delta) = self.stretch.delta {
            report.figure("delta_atomicity_us", delta.div_ceil(1_000));
        }
        report.figure("gamma_atomicity_us", self.stretch.gamma.div_ceil(1_000));
        report.figure("k_atomicity_at_least", self.k.at_least());
        if is_complete
            && !self.has_deletes
            && let Some(k) = self.k.exact(calls, budget)
        {
            report.figure("k_atomicity", k);
        }
    }
}
