//! Choices between two sets of edges, taken such that a graph keeps free of circles.
//!
//! A topological order of all nodes is kept while edges come. It stays valid when edges go, so that taking
//! a choice back costs little. Each circle shows choices that cannot be taken together: that is learned,
//! and only what depends on them is taken back.
//!
//! **Source**: Marques-Silva and Sakallah, "GRASP: a search algorithm for propositional satisfiability",
//! 1999; Moskewicz et al., "Chaff", 2001, for clauses that watch two of their ways; Marchetti-Spaccamela,
//! Nanni and Rohnert, "Maintaining a topological order under edge insertions", 1996.

use super::graph::{NONE, narrow};

/// One way of a choice. The other one differs in the last bit.
pub(super) type Way = u32;

/// At least one of these ways must be taken.
#[derive(Clone, Default)]
struct Clause {
    ways: Vec<Way>,
    /// The nodes that show it: sorted, and none if there are too many.
    shown_by: Option<Vec<u32>>,
}

/// So many nodes at most are remembered as the reason of a clause.
const SHOWN_BY: usize = 100;

impl Clause {
    fn is_shown_by(&mut self, nodes: Option<&Vec<u32>>) {
        let all = self.shown_by.take().zip(nodes);
        self.shown_by = all.and_then(|(mut all, nodes)| {
            all.extend(nodes);
            all.sort_unstable();
            all.dedup();
            (all.len() <= SHOWN_BY).then_some(all)
        });
    }
}

/// What is known of one choice.
#[derive(Clone, Copy)]
struct Choice {
    /// How many decisions there were when a way was taken, and the clause that left no other.
    level: u32,
    reason: u32,
    /// The way that was taken last.
    last: Way,
    /// Whether a conflict depends on it, while that is looked at.
    seen: bool,
}

/// A graph and the choices that were made in it.
pub(super) struct Choices {
    /// The edges that no choice depends on: where those of each node begin, and where they lead.
    starts: Vec<u32>,
    edges: Vec<u32>,
    /// The edges of ways that are taken, by node.
    more: Vec<Vec<(u32, Way)>>,
    /// All nodes in a topological order, and the place of each.
    order: Vec<u32>,
    places: Vec<u32>,
    /// The first place at which a node moved.
    moved: u32,
    /// While a circle is sought: where each node was reached from, and by which way.
    came: Vec<(u32, Way)>,
    choices: Vec<Choice>,
    /// By way: its edges, whether it is taken, and the clauses that watch it.
    ways: Vec<Vec<(u32, u32)>>,
    taken: Vec<bool>,
    watching: Vec<Vec<u32>>,
    clauses: Vec<Clause>,
    /// The ways that are taken, in that order; where those of each decision begin; and for each way whose
    /// edges are in the graph how many edges came before.
    trail: Vec<Way>,
    levels: Vec<usize>,
    marks: Vec<usize>,
    /// From where each edge in `more` leads.
    inserted: Vec<u32>,
}

impl Choices {
    /// A graph without choices, of which this is a topological order.
    pub(super) fn new<I: Iterator<Item = u32>>(order: Vec<u32>, next: impl Fn(u32) -> I) -> Self {
        let count = order.len();
        let (mut starts, mut edges) = (vec![0], Vec::new());
        for node in 0..narrow(count) {
            edges.extend(next(node));
            starts.push(narrow(edges.len()));
        }
        let mut places = vec![0; count];
        for (place, node) in (0..).zip(&order) {
            places[*node as usize] = place;
        }
        Self {
            starts,
            edges,
            more: vec![Vec::new(); count],
            order,
            places,
            moved: NONE,
            came: vec![(NONE, NONE); count],
            choices: Vec::new(),
            ways: Vec::new(),
            taken: Vec::new(),
            watching: Vec::new(),
            clauses: Vec::new(),
            trail: Vec::new(),
            levels: Vec::new(),
            marks: Vec::new(),
            inserted: Vec::new(),
        }
    }

    /// All nodes in an order that agrees with all edges.
    pub(super) fn order(&self) -> &[u32] {
        &self.order
    }

    /// The first place at which a node moved since this was last asked; [`NONE`] if none did.
    pub(super) fn first_moved(&mut self) -> u32 {
        std::mem::replace(&mut self.moved, NONE)
    }

    pub(super) fn place(&self, node: u32) -> u32 {
        self.places[node as usize]
    }

    /// A new choice between these edges and those. Returns the first way.
    pub(super) fn add(&mut self, ways: [Vec<(u32, u32)>; 2]) -> Way {
        let way = narrow(self.ways.len());
        self.ways.extend(ways);
        self.taken.extend([false; 2]);
        self.watching.extend([Vec::new(), Vec::new()]);
        self.choices.push(Choice {
            level: 0,
            reason: NONE,
            last: NONE,
            seen: false,
        });
        way
    }

    /// Takes an open way, or the one that was taken before, and all that follows from it.
    ///
    /// # Errors
    ///
    /// No choices leave the graph without circles. Some nodes that show it, if they are few.
    pub(super) fn take(&mut self, way: Way) -> Result<(), Option<Vec<u32>>> {
        let last = self.choices[way as usize / 2].last;
        self.levels.push(self.trail.len());
        self.put(if last == NONE { way } else { last }, NONE);
        self.propagate()
    }

    pub(super) fn is_taken(&self, way: Way) -> bool {
        self.taken[way as usize]
    }

    /// Takes one of these ways, none of which is taken, or learns why it cannot. The first is preferred.
    /// `nodes` show that one is needed. The caller asks again if the choice is taken back.
    pub(super) fn require(
        &mut self,
        ways: Vec<Way>,
        nodes: Vec<u32>,
    ) -> Result<(), Option<Vec<u32>>> {
        let mut free = ways.iter().copied().filter(|way| !self.is_taken(way ^ 1));
        let was_taken = free
            .clone()
            .find(|way| self.choices[*way as usize / 2].last == *way);
        let (first, second) = (free.next(), free.next());
        let clause = Clause {
            ways,
            shown_by: Some(nodes),
        };
        match (first, second) {
            (Some(way), Some(_)) => {
                self.levels.push(self.trail.len());
                self.put(was_taken.unwrap_or(way), NONE);
            }
            (Some(way), None) => {
                self.clauses.push(clause);
                self.put(way, narrow(self.clauses.len() - 1));
            }
            (None, _) => {
                let levels = clause
                    .ways
                    .iter()
                    .map(|way| self.choices[*way as usize / 2].level);
                let level = levels.max().unwrap_or(0) as usize;
                if level < self.levels.len() {
                    self.go_back(level);
                }
                self.learn(clause)?;
            }
        }
        self.propagate()
    }

    /// About how much memory the choices and clauses take.
    pub(super) fn bytes(&self) -> usize {
        (self.choices.len() + self.clauses.len()) * 256
    }

    fn propagate(&mut self) -> Result<(), Option<Vec<u32>>> {
        while let Some(clause) = self.settle() {
            self.learn(clause)?;
        }
        Ok(())
    }

    fn put(&mut self, way: Way, reason: u32) {
        let mut reason = reason;
        if self.levels.is_empty() && self.clauses[reason as usize].ways.len() > 1 {
            // What holds in any case is remembered with all of its reasons.
            let mut clause = self.clauses[reason as usize].clone();
            for other in clause.ways.clone().into_iter().filter(|one| *one != way) {
                let reason = self.choices[other as usize / 2].reason;
                clause.is_shown_by(self.clauses[reason as usize].shown_by.as_ref());
            }
            clause.ways = vec![way];
            reason = narrow(self.clauses.len());
            self.clauses.push(clause);
        }
        self.choices[way as usize / 2] = Choice {
            level: narrow(self.levels.len()),
            reason,
            last: way,
            seen: false,
        };
        self.taken[way as usize] = true;
        self.trail.push(way);
    }

    /// Puts the edges of all taken ways into the graph, and takes what clauses leave. Returns a clause of
    /// which no way is left.
    fn settle(&mut self) -> Option<Clause> {
        while let Some(&way) = self.trail.get(self.marks.len()) {
            self.marks.push(self.inserted.len());
            for at in 0..self.ways[way as usize].len() {
                let (from, to) = self.ways[way as usize][at];
                let circle = self.insert(from, to, way);
                if circle.is_some() {
                    return circle;
                }
            }
            let lost = way ^ 1;
            let mut watching = std::mem::take(&mut self.watching[lost as usize]);
            let (mut at, mut broken) = (0, None);
            while let Some(&number) = watching.get(at) {
                let ways = &mut self.clauses[number as usize].ways;
                if ways[0] == lost {
                    ways.swap(0, 1);
                }
                let first = ways[0];
                if !self.taken[first as usize] {
                    let is_left = |at: &usize| !self.taken[ways[*at] as usize ^ 1];
                    if let Some(other) = (2..ways.len()).find(is_left) {
                        ways.swap(1, other);
                        self.watching[ways[1] as usize].push(number);
                        watching.swap_remove(at);
                        continue;
                    }
                    if self.taken[first as usize ^ 1] {
                        broken = Some(self.clauses[number as usize].clone());
                        break;
                    }
                    self.put(first, number);
                }
                at += 1;
            }
            self.watching[lost as usize] = watching;
            if broken.is_some() {
                return broken;
            }
        }
        None
    }

    /// Learns from a clause of which no way is left which one of the last decision was wrong, and goes
    /// back to where that could have been known.
    fn learn(&mut self, broken: Clause) -> Result<(), Option<Vec<u32>>> {
        let level = narrow(self.levels.len());
        let mut learned = Clause {
            ways: vec![NONE],
            shown_by: Some(Vec::new()),
        };
        let (mut seen, mut of_level) = (Vec::new(), 0);
        let (mut clause, mut at) = (broken, self.trail.len());
        loop {
            learned.is_shown_by(clause.shown_by.as_ref());
            for way in clause.ways {
                let choice = &mut self.choices[way as usize / 2];
                if self.taken[way as usize] || choice.seen {
                    continue;
                }
                if choice.level == 0 {
                    let reason = &self.clauses[choice.reason as usize];
                    learned.is_shown_by(reason.shown_by.as_ref());
                    continue;
                }
                choice.seen = true;
                seen.push(way / 2);
                if choice.level == level {
                    of_level += 1;
                } else {
                    learned.ways.push(way);
                }
            }
            if level == 0 {
                return Err(learned.shown_by);
            }
            at = (0..at)
                .rfind(|at| self.choices[self.trail[*at] as usize / 2].seen)
                .expect("each decision has a way in it");
            let way = self.trail[at];
            of_level -= 1;
            if of_level == 0 {
                learned.ways[0] = way ^ 1;
                break;
            }
            clause = self.clauses[self.choices[way as usize / 2].reason as usize].clone();
        }
        for choice in seen {
            self.choices[choice as usize].seen = false;
        }
        let level_of = |way: &Way| self.choices[*way as usize / 2].level;
        let last = (1..learned.ways.len()).max_by_key(|at| level_of(&learned.ways[*at]));
        let back = last.map_or(0, |last| {
            learned.ways.swap(1, last);
            level_of(&learned.ways[1])
        });
        self.go_back(back as usize);
        let (number, way) = (narrow(self.clauses.len()), learned.ways[0]);
        if last.is_some() {
            for way in &learned.ways[..2] {
                self.watching[*way as usize].push(number);
            }
        }
        self.clauses.push(learned);
        self.put(way, number);
        Ok(())
    }

    /// Takes all decisions after the first ones back.
    fn go_back(&mut self, level: usize) {
        let first = self.levels[level];
        self.levels.truncate(level);
        for way in self.trail.drain(first..) {
            self.taken[way as usize] = false;
        }
        if let Some(&mark) = self.marks.get(first) {
            self.marks.truncate(first);
            for from in self.inserted.drain(mark..).rev() {
                self.more[from as usize].pop();
            }
        }
    }

    /// Puts an edge into the graph, or returns what the circle that it would close forbids.
    fn insert(&mut self, from: u32, to: u32, way: Way) -> Option<Clause> {
        let (first, last) = (self.place(to), self.place(from));
        if first < last {
            let mut reached = vec![to];
            self.came[to as usize] = (from, way);
            let (mut at, mut is_circle) = (0, false);
            while let Some(&node) = reached.get(at)
                && !is_circle
            {
                at += 1;
                let own =
                    self.starts[node as usize] as usize..self.starts[node as usize + 1] as usize;
                let own = self.edges[own].iter().map(|to| (*to, NONE));
                for (next, by) in own.chain(self.more[node as usize].iter().copied()) {
                    if self.places[next as usize] <= last && self.came[next as usize].0 == NONE {
                        self.came[next as usize] = (node, by);
                        reached.push(next);
                        is_circle |= next == from;
                    }
                }
            }
            let circle = is_circle.then(|| self.circle(from));
            if !is_circle {
                self.shift(&mut reached, first, last);
            }
            for node in reached {
                self.came[node as usize].0 = NONE;
            }
            if is_circle {
                return circle;
            }
        }
        self.more[from as usize].push((to, way));
        self.inserted.push(from);
        None
    }

    /// Moves nodes behind all others between two places.
    fn shift(&mut self, nodes: &mut [u32], first: u32, last: u32) {
        nodes.sort_unstable_by_key(|node| self.places[*node as usize]);
        let mut place = first;
        for at in first..=last {
            let node = self.order[at as usize];
            if self.came[node as usize].0 == NONE {
                self.order[place as usize] = node;
                self.places[node as usize] = place;
                place += 1;
            }
        }
        for (place, node) in (place..).zip(nodes.iter()) {
            self.order[place as usize] = *node;
            self.places[*node as usize] = place;
        }
        self.moved = self.moved.min(first);
    }

    /// What the circle forbids by which a node was reached from itself.
    fn circle(&self, from: u32) -> Clause {
        let (mut ways, mut nodes) = (Vec::new(), Vec::new());
        let mut node = from;
        loop {
            let (before, way) = self.came[node as usize];
            nodes.push(node);
            if way != NONE && !ways.contains(&(way ^ 1)) {
                ways.push(way ^ 1);
                // The two between which it decides.
                let (one, other) = self.ways[way as usize][0];
                nodes.extend([one, other]);
            }
            node = before;
            if node == from {
                break;
            }
        }
        let mut clause = Clause {
            ways,
            shown_by: Some(Vec::new()),
        };
        clause.is_shown_by(Some(&nodes));
        clause
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::Choices;

    /// Whether these edges have a circle.
    fn has_circle(edges: &[(u32, u32)]) -> bool {
        let graph = petgraph::graph::DiGraph::<(), ()>::from_edges(edges.iter().copied());
        petgraph::algo::is_cyclic_directed(&graph)
    }

    #[test]
    fn choices_are_taken_if_some_combination_has_no_circle() {
        let mut counts = [0; 2];
        for seed in 0..10_000 {
            let rng = &mut ChaCha8Rng::seed_from_u64(seed);
            let nodes = rng.random_range(4..9);
            let mut edge = || loop {
                let (from, to) = (rng.random_range(0..nodes), rng.random_range(0..nodes));
                if from != to {
                    return (from, to);
                }
            };
            let base: Vec<_> = (0..3).map(|_| edge()).filter(|one| one.0 < one.1).collect();
            let ways: Vec<_> = (0..9)
                .map(|_| [vec![edge()], vec![edge(), edge()]])
                .collect();
            let combined = |which: usize| {
                let ways = ways.iter().enumerate();
                let ways = ways.flat_map(|(at, ways)| &ways[which >> at & 1]);
                base.iter().chain(ways).copied().collect::<Vec<_>>()
            };
            let truth = (0..1 << ways.len()).any(|which| !has_circle(&combined(which)));
            let next = |node| {
                let own = base.iter().filter(move |(from, _)| *from == node);
                own.map(|(_, to)| *to)
            };
            let mut choices = Choices::new((0..nodes).collect(), next);
            let all: Vec<_> = ways.iter().map(|ways| choices.add(ways.clone())).collect();
            let mut is_possible = true;
            let is_open =
                |choices: &Choices, way: usize| !choices.taken[way..way + 2].contains(&true);
            while let Some(way) = all.iter().find(|way| is_open(&choices, **way as usize))
                && is_possible
            {
                is_possible = choices.take(*way).is_ok();
            }
            assert_eq!(is_possible, truth, "seed {seed}: {base:?} {ways:?}");
            counts[usize::from(truth)] += 1;
            if truth {
                let which = all.iter().enumerate();
                let which =
                    which.map(|(at, way)| usize::from(choices.taken[*way as usize + 1]) << at);
                for (from, to) in combined(which.sum()) {
                    assert!(choices.place(from) < choices.place(to), "seed {seed}");
                }
            }
        }
        assert!(counts.iter().all(|count| *count > 1_000), "{counts:?}");
    }
}
