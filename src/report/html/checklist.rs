//! The checklist of a campaign.

use super::markup::{Cell, Markup, table, text};
use super::overview::tag;
use crate::trial::checklist::Checklist;

/// None if it is empty.
pub(super) fn checklist_table(list: &Checklist) -> Option<Markup> {
    let lines = Some(list.lines()).filter(|lines| !lines.is_empty())?;
    let rows = lines
        .into_iter()
        .map(|(state, entries)| vec![Cell::Markup(tag(&state.to_string())), text(entries)]);
    Some(table("Checklist", "State|Entries", rows))
}
