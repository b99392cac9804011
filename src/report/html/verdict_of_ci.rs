//! The decision of `schism ci` at the top of a page. Its flags can pass a violated run and fail a
//! held one, and the page that CI links to must say so.

use std::path::Path;

use super::REPORT;
use super::markup::{Long, Markup};
use crate::store::{self, StoreError};

const MAIN: &str = r#"id="main" tabindex="-1">"#;
const DECISION: &str = r#"<p class="plain" id="ci">"#;

/// Puts a sentence on the page in this directory, if there is one, in place of an earlier one. The
/// rest is not drawn again: a campaign can have thousands of pages.
pub(crate) fn put(directory: &Path, sentence: &str) -> Result<(), StoreError> {
    let path = directory.join(REPORT);
    let page = store::read_file(&path).unwrap_or_default();
    let page = String::from_utf8_lossy(&page);
    let Some((before, after)) = page.split_once(MAIN) else {
        return Ok(());
    };
    let earlier = after
        .strip_prefix(DECISION)
        .and_then(|rest| rest.split_once("</p>"));
    let after = earlier.map_or(after, |(_, after)| after);
    let text = Markup::with("<b>CI:</b> {}</p>", &[&Long(sentence, 1000)]);
    let page = [before, MAIN, DECISION, &text.into_string(), after].concat();
    store::write_file(&path, page.as_bytes())
}
