//! The checker against the definitions of the levels, on random small histories.

mod definitions;

use std::collections::BTreeMap;
use std::sync::Arc;

use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::circles::{Circles, part};
use super::graph::{Core, components, kind, narrow};
use super::levels::{Link, Nature};
use super::{Isolation, Level};
use crate::calls::{Assumption, Calls};
use crate::history::{F, History, Kind, Op, Process, Value};
use crate::{Budget, Checker, Verdict};
pub(super) use definitions::{Do, Txn};
use definitions::{Holds, Seen, World, appends, happened, holds, orders, reads};

/// The levels that ask which versions a transaction saw.
const SEES: [Level; 2] = [Level::ReadAtomic, Level::TransactionalCausal];

pub(super) fn history(txns: &[Txn]) -> History {
    let int = |element: &i64| Value::Int(*element);
    let key = |at: usize| Value::Int(i64::try_from(at).expect("few keys") + 100);
    let read = |at: usize, seen: &[i64]| match Holds::of(txns, at) {
        Holds::Register => seen.first().map(int).unwrap_or_default(),
        Holds::Set => Value::List(seen.iter().rev().map(int).collect()),
        Holds::List => Value::List(seen.iter().map(int).collect()),
    };
    let step = |step: &Do, is_answer: bool| {
        let (f, key, value) = match step {
            Do::Append(at, element) => ("append", key(*at), int(element)),
            Do::Add(at, element) => ("add", key(*at), int(element)),
            Do::Write(at, element) => ("w", key(*at), int(element)),
            Do::Read(at, seen) if is_answer => ("r", key(*at), read(*at, seen)),
            Do::Read(at, _) => ("r", key(*at), Value::Nil),
            Do::Scan(rows) => {
                let keys = Value::List(rows.iter().map(|row| key(row.0)).collect());
                let rows = rows.iter().filter(|row| !row.1.is_empty());
                let rows = rows.map(|row| Value::List(vec![key(row.0), read(row.0, &row.1)]));
                let rows = is_answer.then(|| Value::List(rows.collect()));
                ("scan", keys, rows.unwrap_or_default())
            }
        };
        Value::List(vec![Value::str(f), key, value])
    };
    let ends = |txn| [(txn, false), (txn, true)];
    let mut entries: Vec<(&Txn, bool)> = txns.iter().flat_map(ends).collect();
    let time = |&(txn, is_end): &(&Txn, bool)| if is_end { txn.ends } else { txn.begins };
    entries.sort_by_key(time);
    let op = |(index, entry): (usize, &(&Txn, bool))| {
        let &(txn, is_end) = entry;
        let is_answer = is_end && txn.kind == Kind::Ok;
        Op {
            index,
            time: time(entry),
            process: Process::Client(txn.process),
            kind: if is_end { txn.kind } else { Kind::Invoke },
            f: F::new("txn"),
            key: None,
            value: Value::List(txn.steps.iter().map(|one| step(one, is_answer)).collect()),
            node: Some(Arc::from("n1")),
            error: None,
        }
    };
    History::new(entries.iter().enumerate().map(op).collect()).expect("the maker keeps the laws")
}

/// The same on registers: a read sees the last element that it would see of a list.
fn made_of_registers(rng: &mut ChaCha8Rng) -> Vec<Txn> {
    let mut txns = made(rng);
    for step in txns.iter_mut().flat_map(|txn| &mut txn.steps) {
        if let Some((key, element)) = step.writes() {
            *step = Do::Write(key, element);
        }
        for (_, seen) in step.reads() {
            seen.drain(..seen.len().saturating_sub(1));
        }
    }
    txns
}

/// A few transactions on two or three keys: most reads return what an order of the transactions says.
fn made(rng: &mut ChaCha8Rng) -> Vec<Txn> {
    let count = rng.random_range(2..=5);
    let (keys, width) = (rng.random_range(1..=3), rng.random_range(1..=4));
    let right = [0.2, 0.6, 0.85, 0.95][rng.random_range(0..4)];
    let ranges = [0.0, 0.5, 0.9][rng.random_range(0..3)];
    let sets = [0.0, 0.5, 1.0][rng.random_range(0..3)];
    let sets: Vec<bool> = (0..keys).map(|_| rng.random_bool(sets)).collect();
    let mut free = vec![0_u64; width];
    let mut fresh = u32::try_from(width).expect("few");
    let mut process: Vec<u32> = (0..fresh).collect();
    let mut txns: Vec<Txn> = Vec::new();
    let mut next = 1;
    for _ in 0..count {
        let who = rng.random_range(0..width);
        let begins = free[who] + rng.random_range(0..3);
        let ends = begins + rng.random_range(1..5);
        let kind = match rng.random_range(0..12) {
            0 => Kind::Fail,
            1 => Kind::Info,
            _ => Kind::Ok,
        };
        let steps = (0..rng.random_range(1..=3)).map(|_| {
            let key = rng.random_range(0..keys);
            if rng.random_bool(0.5) {
                next += 1;
                let add = if sets[key] { Do::Add } else { Do::Append };
                add(key, next)
            } else if rng.random_bool(ranges) {
                let keys = (0..keys).filter(|one| *one == key || rng.random_bool(0.5));
                Do::Scan(keys.map(|key| (key, Vec::new())).collect())
            } else {
                Do::Read(key, Vec::new())
            }
        });
        txns.push(Txn {
            process: process[who],
            begins,
            ends,
            kind,
            steps: steps.collect(),
        });
        free[who] = ends;
        if kind == Kind::Info {
            process[who] = fresh;
            fresh += 1;
        }
    }
    txns.sort_by_key(|txn| txn.begins);
    // They act in this order.
    let mut order: Vec<usize> = (0..txns.len()).collect();
    if rng.random_bool(0.5) {
        for at in (1..order.len()).rev() {
            order.swap(at, rng.random_range(0..=at));
        }
    }
    let mut lists: Vec<Vec<i64>> = vec![Vec::new(); keys];
    for &at in &order {
        if txns[at].kind == Kind::Fail && rng.random_bool(0.9) {
            continue;
        }
        for step in &txns[at].steps {
            if let Some((key, element)) = step.writes() {
                lists[key].push(element);
            }
        }
    }
    if rng.random_bool(0.15) {
        // Their writes are mixed.
        for (key, list) in lists.iter_mut().enumerate() {
            let mut left: Vec<Vec<i64>> = txns.iter().map(|txn| appends(txn, key)).collect();
            for element in list {
                left.retain(|own| !own.is_empty());
                let next = rng.random_range(0..left.len());
                *element = left[next].remove(0);
            }
        }
        now_and_then(rng, &mut txns, &lists);
        return txns;
    }
    let mut now: Vec<Vec<i64>> = vec![Vec::new(); keys];
    for at in order {
        let dropped = txns[at].kind == Kind::Fail;
        let mut own: Vec<Vec<i64>> = vec![Vec::new(); keys];
        for step in &mut txns[at].steps {
            if let Some((key, element)) = step.writes() {
                own[key].push(element);
            }
            for (key, seen) in step.reads() {
                *seen = now[key].clone();
                if !rng.random_bool(right) {
                    let from = &lists[key];
                    let others = from.iter().filter(|one| !own[key].contains(one));
                    *seen = others
                        .take(rng.random_range(0..=from.len()))
                        .copied()
                        .collect();
                    if sets[key] && rng.random_bool(0.5) {
                        seen.retain(|_| rng.random_bool(0.7));
                    }
                }
                seen.extend(&own[key]);
            }
        }
        if !dropped {
            for (list, own) in now.iter_mut().zip(own) {
                list.extend(own);
            }
        }
    }
    txns
}

/// Reads return what was there at some time, without the reader's own elements.
fn now_and_then(rng: &mut ChaCha8Rng, txns: &mut [Txn], lists: &[Vec<i64>]) {
    for txn in txns {
        let own: Vec<Vec<i64>> = (0..lists.len()).map(|key| appends(txn, key)).collect();
        let mut done = vec![0; lists.len()];
        for step in &mut txn.steps {
            if let Some((key, _)) = step.writes() {
                done[key] += 1;
            }
            for (key, seen) in step.reads() {
                let before = lists[key].iter().take_while(|one| !own[key].contains(one));
                let before: Vec<i64> = before.copied().collect();
                let count = before.len() - rng.random_range(0..=before.len().min(1));
                *seen = before[..count].to_vec();
                seen.extend(&own[key][..done[key]]);
            }
        }
    }
}

/// `make soak` has a release build, and tries more histories.
const EFFORT: u32 = if cfg!(debug_assertions) { 1 } else { 10 };

/// Judges such histories by every level, together or one by one, and as all orders say. Returns how
/// many were left open because of an order that nobody knows.
fn compare(made: fn(&mut ChaCha8Rng) -> Vec<Txn>, assumed: fn(u64) -> Vec<Assumption>) -> u32 {
    let mut counts: BTreeMap<Level, [u32; 3]> = BTreeMap::new();
    let mut opened = 0;
    for seed in 0..u64::from(6_000 * EFFORT) {
        let txns = made(&mut ChaCha8Rng::seed_from_u64(seed));
        let (mut calls, assumed) = (Calls::of(&history(&txns)), assumed(seed));
        calls.assume(&assumed);
        let check = |isolation: Isolation| isolation.judge(&calls, &Budget::unlimited());
        let parts = match seed % 4 {
            0 => Level::ALL.map(|level| check(Isolation::of(level))).to_vec(),
            _ => check(Isolation::default()).parts,
        };
        // Whatever explains it at the strongest level explains it at all.
        let explained = holds(&txns, Level::StrictSerializable, &assumed);
        for (level, part) in Level::ALL.iter().zip(&parts) {
            assert_eq!(part.checker, level.name());
            let truth = explained || holds(&txns, *level, &assumed);
            let (name, txns) = (level.name(), &txns);
            let context = || {
                let txns: String = txns.iter().map(|txn| format!("{txn:?}\n")).collect();
                format!("{name}, seed {seed}, {assumed:?}: {truth}\n{txns}{part:?}")
            };
            match part.verdict {
                Verdict::Held => assert!(truth, "{}", context()),
                Verdict::Violated => assert!(!truth, "{}", context()),
                Verdict::Undecided => {
                    let why = part.why.as_deref().unwrap_or_default();
                    let blind = why.contains("none is excluded");
                    let open = blind || why.contains("order of writes that nobody read");
                    assert!(
                        open || truth && why.contains("needs transactions"),
                        "{}",
                        context()
                    );
                    // These have a search of their own.
                    let is_sought = level.is_of_order() || *level == Level::RepeatableRead;
                    assert!(
                        !blind || !is_sought && !SEES.contains(level),
                        "{}",
                        context()
                    );
                    opened += u32::from(open);
                }
            }
            counts.entry(*level).or_default()[part.verdict as usize] += 1;
        }
    }
    for (level, [held, _, violated]) in counts {
        assert!(
            held > 333 * EFFORT && violated > 33 * EFFORT || level == Level::ReadUncommitted,
            "{}: {held}, {violated}",
            level.name()
        );
    }
    opened
}

#[test]
fn every_level_is_judged_as_all_orders_of_small_histories_say() {
    let opened = compare(made, |_| Vec::new());
    assert!(opened < 100 * EFFORT, "{opened}");
}

/// Makes reads after an own write contradict it.
fn contradicted(mut txns: Vec<Txn>, rng: &mut ChaCha8Rng) -> Vec<Txn> {
    let all = txns.clone();
    for txn in &mut txns {
        let Some((key, _)) = txn
            .steps
            .iter()
            .find_map(Do::writes)
            .filter(|_| rng.random_bool(0.3))
        else {
            continue;
        };
        let mut seen: Vec<i64> = all.iter().flat_map(|txn| appends(txn, key)).collect();
        seen.truncate(rng.random_range(0..=seen.len()));
        if Holds::of(&all, key) == Holds::Register {
            seen.drain(..seen.len().saturating_sub(1));
        }
        txn.steps.push(Do::Read(key, seen));
    }
    txns
}

#[test]
fn reads_that_contradict_own_appends_are_checked_at_every_level() {
    compare(|rng| contradicted(made(rng), rng), |_| Vec::new());
}

#[test]
fn reads_that_contradict_own_writes_are_checked_at_every_level() {
    compare(
        |rng| contradicted(made_of_registers(rng), rng),
        |_| Vec::new(),
    );
}

/// Whether some snapshot for each transaction explains its reads, whoever wrote the values.
fn has_snapshots(world: &World<'_>, level: Level) -> bool {
    world.order.iter().enumerate().all(|(place, &txn)| {
        let must_see =
            |one: &usize| level.order() != 0 && world.precedes(*one, txn, level.needs_time());
        let conflicts = |one: &usize| {
            (0..3).any(|key| {
                [*one, txn]
                    .iter()
                    .all(|at| !appends(&world.txns[*at], key).is_empty())
            })
        };
        let first = if level.is_serial() { place } else { 0 };
        (first..=place).any(|cut| {
            let (seen, unseen) = world.order.split_at(cut);
            let fits = |read: &Seen| !read.internal && read.others == world.list(read.key, seen);
            !unseen.iter().any(must_see)
                && !unseen[..place - cut].iter().any(conflicts)
                && (world.txns[txn].kind != Kind::Ok || reads(&world.txns[txn]).iter().all(fits))
        })
    })
}

#[test]
fn repeated_values_are_decided_as_all_orders_say() {
    let mut counts = [0; 3];
    for seed in 0..12_000 {
        let mut txns = made_of_registers(&mut ChaCha8Rng::seed_from_u64(seed));
        for step in txns.iter_mut().flat_map(|txn| &mut txn.steps) {
            if let Do::Scan(rows) = step {
                *step = Do::Read(rows[0].0, rows[0].1.clone());
            }
            match step {
                Do::Write(_, value) => *value %= 2,
                Do::Read(_, seen) => seen.iter_mut().for_each(|value| *value %= 2),
                _ => {}
            }
        }
        let kinds: Vec<Kind> = txns.iter().map(|txn| txn.kind).collect();
        let all = Isolation::default().check(&history(&txns), &Budget::unlimited());
        for level in Level::SERIAL.into_iter().chain(Level::SNAPSHOTS) {
            let mut orders = happened(&kinds).into_iter().flat_map(|all| orders(&all));
            let truth = orders.any(|order| has_snapshots(&World { txns: &txns, order }, level));
            let report = Isolation::of(level).check(&history(&txns), &Budget::unlimited());
            let is_right = report
                .why
                .as_ref()
                .is_none_or(|why| why.contains("needs transactions"))
                && truth != (report.verdict == Verdict::Violated)
                && all.parts[level as usize].verdict == report.verdict;
            assert!(is_right, "seed {seed}: {truth}\n{txns:?}\n{report:?}");
            counts[report.verdict as usize] += 1;
        }
    }
    assert!(counts[0] > 10_000 && counts[2] > 10_000, "{counts:?}");
}

#[test]
fn blind_writes_are_judged_as_all_orders_of_small_histories_say() {
    compare(made_of_registers, |_| Vec::new());
}

#[test]
fn each_assumption_refutes_what_is_serializable_without_it() {
    // One read the first write of key 0, and the second write of key 1, which came with that of key 0.
    let steps = [
        vec![Do::Write(0, 1)],
        vec![Do::Write(0, 2), Do::Write(1, 3)],
        vec![Do::Read(0, vec![1]), Do::Read(1, vec![3])],
    ];
    let all = Assumption::ALL;
    // The first two: of one session, of two one after the other, and of two at a time.
    for (second, begins, refuting) in [(1, 3, &all[..]), (2, 3, &all[1..]), (2, 1, &all[2..])] {
        let times = [(1, 0, 2), (second, begins, 4), (3, 0, 5)].into_iter();
        let txns = times
            .zip(steps.clone())
            .map(|((process, begins, ends), steps)| Txn {
                process,
                begins,
                ends,
                kind: Kind::Ok,
                steps,
            });
        let mut calls = Calls::of(&history(&txns.collect::<Vec<_>>()));
        let mut judge = |assumed: &[Assumption]| {
            calls.assume(assumed);
            let judge = Isolation::of(Level::Serializable);
            judge.judge(&calls, &Budget::unlimited()).verdict
        };
        assert_eq!(judge(&[]), Verdict::Held);
        for assumption in all {
            let is_refuted = judge(&[assumption]) == Verdict::Violated;
            assert_eq!(is_refuted, refuting.contains(&assumption), "{assumption:?}");
        }
    }
}

#[test]
fn assumed_orders_of_versions_are_kept_as_all_orders_say() {
    compare(made_of_registers, |seed| {
        let all = Assumption::ALL.into_iter().zip(0..);
        let some = all.filter(|(_, bit)| (seed % 7 + 1) >> bit & 1 == 1);
        some.map(|(assumption, _)| assumption).collect()
    });
}

/// All circles of a graph, each from its lowest transaction.
fn all_circles(core: &Core) -> Vec<Vec<Link>> {
    let mut found = Vec::new();
    for start in 0..core.txns {
        let mut open: Vec<(u32, Vec<Link>)> = vec![(start, Vec::new())];
        while let Some((node, path)) = open.pop() {
            for at in core.of(node) {
                let (to, kind) = core.edge(at);
                let mut path = path.clone();
                path.push((node, kind));
                if to == start {
                    found.push(path);
                } else if to > start && path.iter().all(|(seen, _)| *seen != to) {
                    open.push((to, path));
                }
            }
        }
    }
    found
}

#[test]
fn circles_are_found_as_by_trying_all_paths() {
    let kinds = [
        kind::WW,
        kind::WR,
        kind::RW,
        kind::RW,
        kind::RANGE_RW,
        kind::SO,
        kind::RT,
    ];
    let natures = [
        Nature::Writes,
        Nature::Writes,
        Nature::Reads,
        Nature::Unsure,
    ];
    let mut refuted = BTreeMap::new();
    for seed in 0..10_000 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let nodes = rng.random_range(2..=6);
        let edges = (0..rng.random_range(2..=9)).filter_map(|_| {
            let [from, to] = [(); 2].map(|()| rng.random_range(0..nodes));
            (from != to).then(|| (from, to, kinds[rng.random_range(0..kinds.len())]))
        });
        let core = Core::made(nodes, edges.collect::<Vec<_>>().into_iter());
        let natures: Vec<Nature> = (0..nodes)
            .map(|_| natures[rng.random_range(0..4)])
            .collect();
        let all = all_circles(&core);

        // The same components as another library finds.
        let mut graph = petgraph::graph::DiGraph::<(), ()>::new();
        let places: Vec<_> = (0..nodes).map(|_| graph.add_node(())).collect();
        for (from, at) in core.all() {
            graph.add_edge(places[from as usize], places[core.edge(at).0 as usize], ());
        }
        let others = petgraph::algo::kosaraju_scc(&graph);
        let (component, mut knots) = components(&core);
        for other in &others {
            let numbers = other.iter().map(|node| component[node.index()]);
            assert_eq!(numbers.clone().min(), numbers.max());
        }
        let large = others.into_iter().filter(|other| other.len() > 1).flatten();
        let mut large: Vec<u32> = large.map(|node| narrow(node.index())).collect();
        large.sort_unstable();
        knots.sort_unstable();
        assert_eq!(knots, large);

        let of_sessions = part(&core, kind::WW | kind::WR | kind::ANY_RW | kind::SO);
        let of_data = part(&of_sessions, kind::WW | kind::WR | kind::ANY_RW);
        let nature = |txn: u32| natures[txn as usize];
        let circles = Circles::of([&core, &of_sessions, &of_data], &nature);
        for level in Level::ALL {
            if SEES.contains(&level) {
                continue;
            }
            let breaks = |circle: &&Vec<Link>| circles.breaks(level, circle);
            let truth = all.iter().find(breaks);
            let (name, found) = (level.name(), &circles.by_name);
            let context = || format!("{name}, seed {seed}: {truth:?}, {found:?}");
            let mut all = circles.by_name.values().flatten();
            let is_refuted = all.any(|circle| circles.breaks(level, circle));
            assert_eq!(is_refuted, truth.is_some(), "{}", context());
            *refuted.entry(level).or_insert(0) += u32::from(truth.is_some());
        }
        // What is named is there, and nothing shorter has that name if the graph is so small.
        for (name, found) in &circles.by_name {
            for circle in found {
                assert!(all.contains(circle), "{name}, seed {seed}: {circle:?}");
            }
        }
    }
    assert!(refuted.values().all(|count| *count > 100), "{refuted:?}");
}
