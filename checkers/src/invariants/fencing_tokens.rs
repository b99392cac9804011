//! Fencing tokens that rise; the page is `checkers/pages/fencing-tokens.md`.

use super::locks::answer;
use super::on_node;
use super::ordered::{Entry, repeated, sweep};
use crate::by_object::ObjectChecker;
use crate::calls::objects::{Object, Unreadable};
use crate::calls::operations::Role;
use crate::findings::Findings;

/// Every token of a lock is higher than those granted before, and no two are the same.
#[derive(Clone, Copy, Debug, Default)]
pub struct FencingTokens;

impl ObjectChecker for FencingTokens {
    const NAME: &'static str = "fencing-tokens";
    const OBJECTS: &'static str = "locks";
    const NEEDS: &'static str = "acquire";
    const COUNTS_CONTRADICTIONS: bool = true;
    const FIGURES: &'static [&'static str] = &["tokens", "tokens_after_another"];
    type Memory = ();

    fn judges(&self, object: &Object<'_>) -> bool {
        object.has_any(&[Role::Acquire])
    }

    fn check_object(
        &self,
        lock: &Object<'_>,
        (): &mut (),
        findings: &mut Findings,
    ) -> Result<(), Unreadable> {
        let history = lock.history;
        let mut granted = Vec::new();
        for call in lock
            .with_role(Role::Acquire)
            .filter(|call| history.is_ok(*call))
        {
            match answer(history, call).0 {
                Some(token) => granted.push(Entry::new(history, call, token)),
                None => {
                    findings.count("acquires_without_token", 1);
                    findings
                        .unexplained
                        .add(call, "it needs a fencing token in its result");
                }
            }
        }
        findings.count("tokens", granted.len());
        repeated(&granted, &mut |first, again| {
            findings.violation(lock, "duplicate-token", || {
                let (there, here) = (on_node(history, first.call), on_node(history, again.call));
                let conclusion = format!(
                    "Token {} was granted{there} and again{here}: the guarded resource cannot \
                     distinguish the two holders.",
                    again.value
                );
                (vec![first.call, again.call], conclusion)
            });
        });
        sweep(&granted, &granted, &mut |sooner, later| {
            findings.count("tokens_after_another", 1);
            if later.value < sooner.value {
                findings.violation(lock, "token-went-back", || {
                    let conclusion = format!(
                        "Token {1} was granted, and a later acquire got the lower token {0}. \
                         The old holder can fence off the new one.",
                        later.value, sooner.value
                    );
                    (vec![sooner.call, later.call], conclusion)
                });
            }
        });
        Ok(())
    }

    fn lacks(&self, count: &dyn Fn(&str) -> usize) -> Option<String> {
        if count("tokens") == 0 {
            Some("needs acquires that are answered with a fencing token".to_owned())
        } else if count("tokens_after_another") == 0 {
            Some("needs an acquire that began after another of that lock was granted".to_owned())
        } else {
            None
        }
    }
}
