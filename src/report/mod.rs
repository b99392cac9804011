//! Verdicts as values, text, Markdown, pages and files for build servers.

pub(crate) mod account;
pub(crate) mod anomaly;
mod assertions;
pub(crate) mod assumed;
pub(crate) mod bugs;
pub(crate) mod campaign;
pub(crate) mod catalogue;
pub(crate) mod causes;
mod checklist;
pub(crate) mod ci;
pub mod compare;
pub(crate) mod conditions;
pub(crate) mod crashes;
pub(crate) mod csv;
pub(crate) mod describe;
pub(crate) mod document;
pub(crate) mod dot;
mod drill;
pub(crate) mod escape;
pub(crate) mod guesses;
pub mod html;
pub(crate) mod isolation;
mod jobs;
pub(crate) mod junit;
pub(crate) mod known;
mod leaders;
pub(crate) mod ledger;
mod lines;
pub(crate) mod losses;
pub(crate) mod luck;
pub(crate) mod markdown;
pub(crate) mod metric;
pub(crate) mod promise;
pub mod recorded;
pub(crate) mod remedy;
pub mod results;
pub(crate) mod rounds;
pub(crate) mod set;
mod sides;
pub(crate) mod situations;
pub(crate) mod surface;
pub(crate) mod table;
pub(crate) mod terminal;
pub(crate) mod timeline;
pub(crate) mod trend;
mod uncaught;
mod unsynced;
pub mod verdict;
pub(crate) mod windows;
pub(crate) mod words;

/// Each item once, in the order in which they first come. It is meant for short lists.
pub(crate) fn distinct<T: PartialEq>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut all = Vec::new();
    for item in items {
        if !all.contains(&item) {
            all.push(item);
        }
    }
    all
}
