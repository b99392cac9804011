use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};

use super::*;
use crate::hosts::agent::files::Visited;
use crate::nemesis::rounds::points::point;
use crate::settings::Span;

fn call(name: &str, caller: u16, count: u64) -> Visited {
    Visited {
        site: Site {
            point: point(name).unwrap(),
            caller,
        },
        count,
        holds_data: name.contains("wal"),
        is_twin: name.contains("twin"),
        uptime: Duration::MAX,
    }
}

fn crashes(time: u64, longest: u64) -> Rounds {
    let [time, longest] = [time, longest].map(|seconds| Some(Span(Duration::from_secs(seconds))));
    Rounds {
        time,
        longest,
        ..Rounds::default()
    }
}

/// Rounds of one second, on a follower that has made all these calls and keeps making the first `recurring`.
fn hits(
    aim: &mut Aim<'_>,
    moment: Moment,
    calls: &[Visited],
    recurring: usize,
) -> Vec<Option<(Side, Site)>> {
    aim.points.take(0, (Moment::Steady, false), &[]);
    aim.points.take(0, (Moment::Steady, false), calls);
    let rounds = (0..1000).map_while(|second| {
        aim.next(&[moment], Duration::from_secs(second))?;
        let trap = aim.traps(moment, &[false], None).remove(0);
        let site = calls[..recurring]
            .iter()
            .map(|call| call.site.clone())
            .find(|site| !trap.except.contains(site));
        aim.learn(moment, false, site.clone());
        Some(site.map(|site| {
            (
                trap.at_any
                    .iter()
                    .find(|(_, call)| *call == site.point.call)
                    .unwrap()
                    .0,
                site,
            )
        }))
    });
    rounds.collect()
}

#[test]
fn the_invariants_hold_for_random_servers() {
    for seed in 0..200 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let mut calls = Vec::from_iter((0..rng.random_range(1..25)).map(|number| {
            let name = ["fsync", "write", "rename", "create"].choose(rng).unwrap();
            let file = ["wal", "meta"].choose(rng).unwrap();
            call(
                &format!("{name} {file}{}", number / 3),
                number + 1,
                *[2, 900].choose(rng).unwrap(),
            )
        }));
        calls.shuffle(rng);
        let recurring = (calls.len() - rng.random_range(0..2)).max(1);
        let (time, longest) = (rng.random_range(1..10), *[10, 5000].choose(rng).unwrap());
        let crashes = crashes(time, longest);
        let mut aim = Aim::new(&crashes);
        let hits = hits(&mut aim, Moment::Steady, &calls, recurring);
        assert!(
            (time..=longest.min(40)).contains(&(hits.len() as u64)),
            "seed {seed}"
        );
        let hits = Vec::from_iter(
            hits.iter()
                .flatten()
                .map(|(_, site)| (&site.point, site.commit())),
        );
        for call in &calls[..recurring] {
            assert!(
                longest == 10 || hits.contains(&(&call.site.point, call.site.commit())),
                "seed {seed}"
            );
            assert!(
                !call.holds_data || recurring < calls.len() || hits[0].0.file.contains("wal"),
                "seed {seed}"
            );
        }
        let counted = aim
            .points
            .named(Moment::Steady)
            .into_iter()
            .filter(|(_, is_hit)| *is_hit);
        assert_eq!(
            counted.count(),
            BTreeSet::from_iter(hits).len(),
            "seed {seed}"
        );
    }
}

#[test]
fn short_rounds_hit_each_point_of_the_load_several_times() {
    let calls = Vec::from_iter((0..6).map(|at| call(&format!("write wal{at}"), 1, 900)));
    for (time, longest, count) in [(10, 120, 24), (5, 120, 13), (10, 10, 9)] {
        let crashes = Rounds {
            during: vec![Moment::Steady],
            ..crashes(time, longest)
        };
        let hits = hits(&mut Aim::new(&crashes), Moment::Steady, &calls, 6);
        assert_eq!(hits.iter().flatten().count(), count, "{time} {longest}");
    }
}

#[test]
fn commits_are_told_apart_and_a_second_pass_takes_the_other_sides() {
    let calls = [
        call("create tmp", 1, 2),
        call("create tmp", 2, 2),
        call("fsync wal", 1, 900),
        call("fsync wal", 2, 900),
    ];
    let crashes = crashes(7, 7);
    let mut aim = Aim::new(&crashes);
    let all = hits(&mut aim, Moment::Steady, &calls, 4);
    assert_eq!(BTreeSet::from_iter(all.iter().flatten()).len(), 6);
    assert_eq!(
        aim.points.named(Moment::Steady),
        ["fsync wal", "fsync wal (commit 2)", "create tmp"].map(|name| (name.to_owned(), true))
    );
}

#[test]
fn a_catch_up_is_not_spent_on_appends_and_an_error_comes_before_its_call() {
    let calls = [call("write wal", 0, 900), call("rename tmp", 1, 2)];
    let crashes = Rounds {
        by: Some(Fault::DiskError),
        ..crashes(1, 60)
    };
    let mut aim = Aim::new(&crashes);
    assert_eq!(
        hits(&mut aim, Moment::CatchUp, &calls, 2),
        [Some((Side::Before, calls[1].site.clone())), None]
    );
    assert_eq!(
        aim.points.named(Moment::CatchUp),
        [("rename tmp in a catch-up".to_owned(), true)]
    );
}

#[test]
fn a_catch_up_that_only_appends_is_crashed_there() {
    let (calls, crashes) = ([call("write wal", 0, 900)], crashes(1, 60));
    let hits = hits(&mut Aim::new(&crashes), Moment::CatchUp, &calls, 1);
    assert_eq!(hits, [None, Some((Side::After, calls[0].site.clone()))]);
}

#[test]
fn after_a_miss_both_roles_wait_for_their_own_rare_points() {
    let (calls, crashes) = (
        [call("rename a", 1, 2), call("rename b", 1, 2)],
        crashes(60, 60),
    );
    let mut aim = Aim::new(&crashes);
    for (node, leads) in [false, true].into_iter().enumerate() {
        aim.points.take(node, (Moment::Steady, leads), &[]);
        aim.points
            .take(node, (Moment::Steady, leads), &calls[node..=node]);
    }
    assert!(!aim.wants_any_node(Moment::Steady));
    aim.traps(Moment::Steady, &[false], None);
    aim.learn(Moment::Steady, false, None);
    assert!(aim.wants_any_node(Moment::Steady));
    let traps = aim.traps(Moment::Steady, &[false, true], None);
    assert!(traps.iter().all(|trap| trap.except.is_empty()));
    aim.learn(Moment::Steady, false, None);
    let all = aim.points.of(Moment::Steady);
    assert_eq!(
        Vec::from_iter(all.map(|(_, known)| (known.roles, known.misses))),
        [([true, false], 2), ([false, true], 1)]
    );
}

#[test]
fn the_other_role_gets_a_start_although_all_known_points_are_hit() {
    let crashes = crashes(1, 60);
    for first in [Some(false), Some(true), None] {
        let (mut aim, mut leads, mut wanted) = (Aim::new(&crashes), first, Vec::new());
        for second in 0..20 {
            if aim
                .next(&[Moment::Start], Duration::from_secs(second))
                .is_none()
            {
                break;
            }
            leads = aim.wants_leader(Moment::Start).or(leads);
            wanted.push(leads);
            aim.note_start(leads);
            let (leads, site) = (leads == Some(true), call("write wal", 1, 1).site);
            aim.learn(Moment::Start, leads, Some(site));
            aim.learn(Moment::Start, leads, None);
        }
        let other = first.map(|leads| Some(!leads));
        assert_eq!(wanted, Vec::from_iter([first].into_iter().chain(other)));
    }
}

#[test]
fn a_twin_counts_only_if_it_is_frequent_or_was_hit() {
    let calls = [
        call("create twin1", 1, 2),
        call("create twin2", 1, 900),
        call("create twin3", 1, 2),
        call("create other", 1, 2),
    ];
    let crashes = crashes(1, 60);
    let mut aim = Aim::new(&crashes);
    hits(&mut aim, Moment::Steady, &calls, 2);
    assert_eq!(
        aim.points.named(Moment::Steady),
        [("other", false), ("twin1", true), ("twin2", true)]
            .map(|(file, is_hit)| (format!("create {file}"), is_hit))
    );
}

#[test]
fn what_a_start_finishes_in_the_background_is_no_point_of_the_load() {
    let mut points = Points {
        restart: Duration::from_secs(10),
        ..Points::default()
    };
    let calls = |count, uptimes: [u64; 3]| {
        let names = ["remove old", "rename tmp", "create young"];
        Vec::from_iter(
            names
                .into_iter()
                .zip(uptimes)
                .map(|(name, uptime)| Visited {
                    uptime: Duration::from_secs(uptime),
                    ..call(name, 1, count)
                }),
        )
    };
    points.take(0, (Moment::Steady, false), &[]);
    points.take(0, (Moment::Start, false), &calls(1, [5; 3])[..2]);
    points.take(0, (Moment::Steady, false), &calls(2, [12, 20, 12]));
    let names = |moment| Vec::from_iter(points.named(moment).into_iter().map(|(name, _)| name));
    assert_eq!(names(Moment::Steady), ["rename tmp", "create young"]);
    assert_eq!(names(Moment::Start), ["remove old in a start"]);
}

#[test]
fn a_point_that_appears_in_the_second_pass_is_hit_on_its_exposed_side() {
    let (crashes, load) = (crashes(60, 60), Moment::Steady);
    let mut aim = Aim::new(&crashes);
    let calls = [call("fsync wal", 1, 900), call("truncate undo", 2, 2)];
    aim.points.take(0, (load, false), &[]);
    aim.points.take(0, (load, false), &calls[..1]);
    aim.learn(load, false, Some(calls[0].site.clone()));
    aim.learn(load, false, None);
    aim.points.take(0, (load, false), &calls);
    let sides = aim.traps(load, &[false], None).remove(0).at_any;
    assert!(sides.contains(&(Side::After, Call::Fsync)), "{sides:?}");
    assert!(sides.contains(&(Side::After, Call::Truncate)), "{sides:?}");
}

#[test]
fn a_catch_up_takes_new_points_first_and_both_sides_of_a_rename() {
    let crashes = Rounds {
        tried: vec![
            "create tmp in a catch-up".to_owned(),
            "fsync tmp".to_owned(),
        ],
        ..crashes(60, 60)
    };
    let (mut aim, rename) = (Aim::new(&crashes), call("rename tmp", 1, 2).site);
    let mut trap = |hit: Option<&Site>| {
        let trap = aim.traps(Moment::CatchUp, &[false], Some(9)).remove(0);
        aim.learn(Moment::CatchUp, false, hit.cloned());
        trap
    };
    let first = trap(Some(&rename));
    assert!(first.at_any.contains(&(Side::Before, Call::Rename)) && first.at.is_empty());
    assert_eq!(first.spared, [point("create tmp").unwrap()]);
    assert_eq!(
        trap(Some(&rename)).at,
        [(Side::After, rename.point.clone())]
    );
    let third = trap(None);
    assert!(third.at.is_empty() && third.except.contains(&rename));
    assert_eq!(trap(None).spared, []);
}
