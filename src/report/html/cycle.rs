//! A cycle of dependencies as a picture: operations on a circle, an arrow for each edge.

use std::f64::consts::{PI, TAU};

use checkers::Dependency;

use super::figure::Interval;
use super::markup::Markup;
use crate::report::distinct;
use crate::report::isolation::transactions::key_of;

/// Longer cycles are not drawn, only listed.
const DRAWN: usize = 12;

/// The operations of a cycle in its order, by the index of an entry.
fn order(cycle: &[Dependency]) -> Vec<usize> {
    distinct(cycle.iter().flat_map(|edge| [edge.from, edge.to]))
}

fn place(order: &[usize], entry: usize) -> usize {
    order.iter().position(|other| *other == entry).unwrap_or(0)
}

/// The picture; empty if there is no cycle, or too long a one.
pub(crate) fn draw(cycle: &[Dependency], intervals: &[Interval]) -> Markup {
    let mut page = Markup::default();
    let order = order(cycle);
    if order.is_empty() || order.len() > DRAWN {
        return page;
    }
    let radius = 20.0 + 34.0 * order.len() as f64;
    let (wide, high) = (2.0 * radius + 260.0, 2.0 * radius + 90.0);
    let at = |place: usize| {
        let angle = TAU * place as f64 / order.len() as f64 - PI / 2.0;
        let (sin, cos) = angle.sin_cos();
        (wide / 2.0 + radius * cos, high / 2.0 + radius * sin)
    };
    page.add(
        r#"<div class="fig" tabindex="0" role="region" aria-label="Cycle"><svg class="cyc"
        role="img" aria-label="A cycle; the list below names each edge" width="{}" height="{}"
        viewBox="0 0 {} {}">"#,
        &[&wide, &high, &wide, &high],
    );
    for edge in cycle {
        let (a, b) = (at(place(&order, edge.from)), at(place(&order, edge.to)));
        let length = (b.0 - a.0).hypot(b.1 - a.1).max(1.0);
        let (ux, uy) = ((b.0 - a.0) / length, (b.1 - a.1) / length);
        // Bent outwards, so that an edge and its way back are two lines.
        let (mx, my) = ((a.0 + b.0) / 2.0 + uy * 70.0, (a.1 + b.1) / 2.0 - ux * 70.0);
        // The tip ends just outside the box.
        let (dx, dy) = (b.0 - mx, b.1 - my);
        let outside = (89.0 / dx.abs()).min(26.0 / dy.abs()).min(1.0);
        let (ex, ey) = (b.0 - dx * outside, b.1 - dy * outside);
        let key = key_of(edge).map_or(String::new(), |key| format!(" key {key}"));
        let name: String = edge.kind.chars().chain(key.chars()).take(24).collect();
        // Solid, dotted or dashed, so that the colour is not the only difference.
        let class = match edge.kind.as_str() {
            "ww" => "ww",
            "wr" => "wr",
            "rw" => "rw",
            _ => "other",
        };
        let beside = mx + uy * 2.0 * name.chars().count() as f64;
        let turn = dy.atan2(dx).to_degrees().round();
        page.add(
            r#"<path class="edge {}" d="M{} {}Q{} {} {} {}"/><path class="tip"
            d="M-9 -5L2 0L-9 5z" transform="translate({} {}) rotate({})"/><text class="edge-name"
            text-anchor="middle" x="{}" y="{}">{}</text>"#,
            &[
                &class, &a.0, &a.1, &mx, &my, &ex, &ey, &ex, &ey, &turn, &beside, &my, &name,
            ],
        );
    }
    for (place, entry) in order.iter().enumerate() {
        let (x, y) = at(place);
        let interval = intervals.iter().find(|interval| interval.index == *entry);
        let what = interval.map_or(format!("event {entry}"), |i| i.what.clone());
        let client = interval.map_or(String::new(), |i| format!("{} {}", i.process, i.node));
        let name = format!("T{}", place + 1);
        let label = if what == name {
            name
        } else {
            format!("{name} {what}")
        };
        let label: String = label.chars().take(20).collect();
        page.add(
            r#"<rect class="txn" rx="3" width="170" height="44" x="{}" y="{}"/><text class="tb"
            text-anchor="middle" x="{}" y="{}">{}</text><text class="t3" text-anchor="middle"
            x="{}" y="{}">{}</text>"#,
            &[
                &(x - 85.0),
                &(y - 22.0),
                &x,
                &(y - 3.0),
                &label,
                &x,
                &(y + 14.0),
                &client,
            ],
        );
    }
    page.add("</svg></div>\n", &[]);
    page
}

/// Each edge with its reason.
pub(crate) fn list(cycle: &[Dependency]) -> Markup {
    let order = order(cycle);
    let mut page = Markup::of("<ul class=\"edges\">");
    for edge in cycle {
        let [from, to] = [edge.from, edge.to].map(|entry| place(&order, entry) + 1);
        let kind = match edge.kind.as_str() {
            "ww" => "write dependency (ww)",
            "wr" => "read dependency (wr)",
            "rw" => "anti-dependency (rw)",
            "so" => "session order (so)",
            "rt" => "real-time order (rt)",
            other => other,
        };
        page.add(
            "<li><b>T{} → T{}, {}:</b> {}</li>",
            &[&from, &to, &kind, &edge.why],
        );
    }
    page.add("</ul>\n", &[]);
    page
}
