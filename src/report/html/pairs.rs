//! The combinations that rounds have tested, as a grid.

use std::collections::BTreeSet;

use super::markup::Markup;
use crate::report::rounds::Played;

pub(super) fn grid(played: &Played) -> Markup {
    let (mut page, pairs) = (Markup::default(), played.pairs());
    let [columns, rows] = [0, 1].map(|at| BTreeSet::from_iter(pairs.keys().map(|pair| pair[at])));
    page.add(r#"<p>Each cell counts the rounds that had the values of both its row and its column. An empty cell is a combination that cannot occur.</p><div class="tw" tabindex="0" role="region" aria-label="Table: Combinations"><table class="pairs"><thead><tr><td></td>"#, &[]);
    for column in &columns {
        page.add(
            r#"<th scope="col"><span>{}</span></th>"#,
            &[&column.to_string()],
        );
    }
    page.add("</tr></thead><tbody>", &[]);
    for row in rows {
        page.add(r#"<tr><th scope="row">{}</th>"#, &[&row.to_string()]);
        for column in &columns {
            match pairs.get(&[*column, row]) {
                Some(count) => page.add(
                    r#"<td class="{}">{}</td>"#,
                    &[&if *count == 0 { "unmet" } else { "met" }, count],
                ),
                None => page.add("<td></td>", &[]),
            }
        }
        page.add("</tr>\n", &[]);
    }
    page.add("</tbody></table></div>", &[]);
    page
}
