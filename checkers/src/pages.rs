//! The pages of the checkers, for code that does not use [`About`].

use crate::About;

/// A checker with its page.
pub type Page = About;

/// The headings of every page, in order.
pub const PARTS: [&str; 4] = About::PARTS;

/// The page of that checker.
#[must_use]
pub fn find(checker: &str) -> Option<&'static About> {
    About::find(checker)
}

/// Every page that explains this anomaly, and what it says.
pub fn about_anomaly(name: &str) -> impl Iterator<Item = (&'static About, String)> {
    About::of_anomaly(name)
}
