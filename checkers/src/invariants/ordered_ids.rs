//! Ids that rise along real time; the page is `checkers/pages/ordered-ids.md`.

use super::ordered::{Entry, sweep};
use super::unique_ids::given;
use crate::by_object::ObjectChecker;
use crate::calls::objects::{Object, Unreadable};
use crate::calls::operations::Role;
use crate::explain::short;
use crate::findings::Findings;
use crate::history::Nanos;
use crate::history::dictionary::Interned;

/// An id is higher than every one that had been given out before it was asked for.
#[derive(Clone, Copy, Debug, Default)]
pub struct OrderedIds {
    /// How much earlier the other must have been given out: ids of clocks are in order only
    /// as far as the clocks agree.
    pub slack: Nanos,
}

impl ObjectChecker for OrderedIds {
    const NAME: &'static str = "ordered-ids";
    const OBJECTS: &'static str = "keys";
    const NEEDS: &'static str = "generate";
    const COUNTS_CONTRADICTIONS: bool = true;
    const FIGURES: &'static [&'static str] = &["ids", "ids_after_another"];
    type Memory = ();

    fn judges(&self, object: &Object<'_>) -> bool {
        object.has_any(&[Role::Generate])
    }

    fn check_object(
        &self,
        object: &Object<'_>,
        (): &mut (),
        findings: &mut Findings,
    ) -> Result<(), Unreadable> {
        let history = object.history;
        if self.slack > 0 && history.is_untimed() {
            let why = "needs timestamps, since ids may be out of order within the slack";
            findings.undecided(|| why.to_owned());
            return Ok(());
        }
        let given = given(object, findings);
        let (mut numbers, mut texts) = (0, 0);
        let ids = given.iter().filter_map(|&call| {
            let id = match history.values.get(history.result(call)) {
                Interned::Int(number) => {
                    numbers += 1;
                    (number, "")
                }
                Interned::Str(text) => {
                    texts += 1;
                    (0, text)
                }
                _ => return None,
            };
            let mut entry = Entry::new(history, call, id);
            if self.slack > 0 {
                let at = call as usize;
                entry.begins = history.time(history.begins[at]);
                entry.ends = history.time(history.ends[at]).saturating_add(self.slack);
            }
            Some(entry)
        });
        let ids: Vec<Entry<(i64, &str)>> = ids.collect();
        if numbers.max(texts) < given.len() {
            let why = "needs ids that are all numbers or all text, so that they have an order";
            findings.undecided(|| why.to_owned());
            return Ok(());
        }
        sweep(&ids, &ids, &mut |sooner, later| {
            findings.count("ids_after_another", 1);
            if later.value <= sooner.value {
                findings.violation(object, "id-went-back", || {
                    let id = |call: u32| short(&history.value(history.result(call)));
                    let (low, high) = (id(later.call), id(sooner.call));
                    let conclusion = format!(
                        "{high} was issued, and a later request got {low}, which is not higher."
                    );
                    (vec![sooner.call, later.call], conclusion)
                });
            }
        });
        Ok(())
    }

    fn lacks(&self, count: &dyn Fn(&str) -> usize) -> Option<String> {
        let why = "needs an id that was requested after another was issued";
        (count("ids_after_another") == 0).then(|| why.to_owned())
    }
}
