//! The transactions of a finding side by side.

use checkers::calls::Calls;

use super::markup::{Long, Markup};
use crate::report::isolation::transactions::Transaction;
use crate::report::timeline::Bar;

/// A column for each transaction, with the evidence marked.
pub(crate) fn draw(calls: &Calls, transactions: &[Transaction], is_sql: bool) -> Markup {
    let mut page = Markup::of(r#"<div class="txns">"#);
    for (transaction, number) in transactions.iter().zip(1_usize..) {
        let client = Bar::of(&calls.call(&calls.ops(transaction.call))).who;
        page.add(
            r#"<div><p class="caption">T{} <small>{}</small></p><ol>"#,
            &[&number, &client],
        );
        for statement in &transaction.statements {
            let markup = match statement.is_evidence {
                true => "<li><mark>{}</mark>",
                false => "<li>{}",
            };
            page.add(markup, &[&Long(&statement.text, 2000)]);
            if let Some(result) = &statement.result {
                page.add(" <samp>-- {}</samp>", &[result]);
            }
            page.add("</li>", &[]);
        }
        page.add("</ol></div>", &[]);
    }
    let sql = match is_sql {
        true => " Parameters are shown as literals, and keys without the prefix of the run.",
        false => "",
    };
    page.add(
        r#"</div><p class="note">Marked statements access the keys of the anomaly; comments show
        what was returned. The history does not record how the statements interleaved.{}</p>"#,
        &[&sql],
    );
    page
}
