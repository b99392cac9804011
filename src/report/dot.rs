//! Findings as pictures: the order that real time and values force, for Graphviz.

use checkers::calls::Calls;
use checkers::history::{Kind, Op};
use petgraph::dot::Dot;
use petgraph::graph::DiGraph;

use super::isolation::is_level;
use super::verdict::Finding;

/// The operations of a finding, and an arrow from each that ended before another began. Only
/// the arrows that are not implied by others are drawn, and the edges of a dependency cycle.
///
/// **Cost**: cubic in the operations of the finding, of which there are few.
pub(crate) fn order(finding: &Finding, calls: &Calls) -> String {
    let mut graph = DiGraph::new();
    let history = calls.history(&calls.by_indices(&finding.ops));
    let calls: Vec<_> = history.calls().collect();
    let nodes: Vec<_> = calls
        .iter()
        .map(|call| graph.add_node(label(call.invoke, call.complete)))
        .collect();
    let node = |index| calls.iter().position(|call| call.invoke.index == index);
    for (edge, number) in finding.cycle.iter().zip(1..) {
        if let (true, Some(from), Some(to)) =
            (is_level(&finding.claim), node(edge.from), node(edge.to))
        {
            graph[nodes[from]].insert_str(0, &format!("T{number}: "));
            graph.add_edge(
                nodes[from],
                nodes[to],
                format!("{}: {}", edge.kind, edge.why),
            );
        }
    }
    let before = |one: usize, other: usize| {
        calls[one]
            .returned()
            .is_some_and(|end| end < calls[other].invoke.time)
    };
    for one in 0..calls.len() {
        for other in 0..calls.len() {
            let implied =
                (0..calls.len()).any(|middle| before(one, middle) && before(middle, other));
            if before(one, other) && !implied {
                graph.add_edge(nodes[one], nodes[other], "ended before".to_owned());
            }
        }
    }
    format!("{}", Dot::new(&graph))
}

fn label(invoke: &Op, complete: Option<&Op>) -> String {
    let key = invoke
        .key
        .as_ref()
        .map(|key| format!(" {key}"))
        .unwrap_or_default();
    let outcome = complete.map_or(Kind::Info, |op| op.kind).as_str();
    let answered = complete.filter(|op| op.value != checkers::history::Value::Nil);
    let value = &answered.unwrap_or(invoke).value;
    format!("{} {}{key} {value} ({outcome})", invoke.process, invoke.f)
}
