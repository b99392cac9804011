//! A graph of what must come before what, and a shortest cycle.

use std::collections::VecDeque;

use crate::by_key::narrow;
use crate::linearizable::grouping::pack;
use crate::sorting::sort_by_number;
use crate::txn::graph::{Digraph, NONE};

/// An edge, and the call that it comes from, or [`NO_CALL`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) call: u32,
}

pub(super) const NO_CALL: u32 = u32::MAX;

/// Edges sorted by where they begin.
pub(super) struct Graph {
    starts: Vec<u32>,
    edges: Vec<Edge>,
}

impl Graph {
    /// **Cost**: that of sorting.
    pub(super) fn of(vertices: usize, mut edges: Vec<Edge>) -> Self {
        sort_by_number(&mut edges, |edge| pack(edge.from, edge.to));
        let mut starts = vec![0_u32; vertices + 1];
        for edge in &edges {
            starts[edge.from as usize + 1] += 1;
        }
        for at in 0..vertices {
            starts[at + 1] += starts[at];
        }
        Self { starts, edges }
    }

    fn out(&self, vertex: u32) -> std::ops::Range<usize> {
        self.starts[vertex as usize] as usize..self.starts[vertex as usize + 1] as usize
    }

    /// The edges of a shortest path to the first vertex that `to` says yes to, along edges that
    /// `along` says yes to.
    pub(super) fn path(
        &self,
        from: u32,
        along: impl Fn(&Edge) -> bool,
        to: impl Fn(u32) -> bool,
    ) -> Option<Vec<Edge>> {
        let mut came: Vec<u32> = vec![NO_CALL; self.nodes()];
        let mut queue = VecDeque::from([from]);
        let mut seen = vec![false; self.nodes()];
        seen[from as usize] = true;
        while let Some(vertex) = queue.pop_front() {
            for at in self.out(vertex) {
                let next = self.edges[at].to;
                if seen[next as usize] || !along(&self.edges[at]) {
                    continue;
                }
                seen[next as usize] = true;
                came[next as usize] = narrow(at);
                if to(next) {
                    let mut path = Vec::new();
                    let mut vertex = next;
                    while came[vertex as usize] != NO_CALL {
                        let edge = self.edges[came[vertex as usize] as usize];
                        path.push(edge);
                        vertex = edge.from;
                    }
                    path.reverse();
                    return Some(path);
                }
                queue.push_back(next);
            }
        }
        None
    }
}

impl Digraph for Graph {
    fn nodes(&self) -> usize {
        self.starts.len() - 1
    }

    fn next(&self, node: u32, place: u32) -> u32 {
        let edge = self.edges[self.out(node)].get(place as usize);
        edge.map_or(NONE, |edge| edge.to)
    }
}
