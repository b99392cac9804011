//! The claims that a system file states and no trial checks. A pass would seem to cover them.

use std::collections::BTreeSet;

use super::Scenario;
use super::claim::Claim;

#[derive(Debug, Default)]
pub(crate) struct Unchecked(BTreeSet<Claim>);

impl Unchecked {
    pub(crate) fn of(base: &Scenario, is_checked: impl Fn(&Claim) -> bool) -> Self {
        let stated = base.system.described().map(|system| system.claims());
        let claims = stated
            .iter()
            .flatten()
            .flat_map(|word| word.parse::<Claim>());
        Self(BTreeSet::from_iter(claims.filter(|claim| {
            !Claim::is_of_every_run(claim.checker()) && !is_checked(claim)
        })))
    }

    pub(crate) fn note(&self) -> Option<String> {
        Some(format!(
            "no trial checks these promised claims: {}",
            self.names(|_| true)?
        ))
    }

    /// The names of some of them; none if there are none.
    pub(crate) fn names(&self, is_meant: impl Fn(&Claim) -> bool) -> Option<String> {
        let meant = self.0.iter().filter(|claim| is_meant(claim));
        let names = Vec::from_iter(meant.map(ToString::to_string));
        (!names.is_empty()).then(|| names.join(", "))
    }
}
