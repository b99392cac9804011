use super::*;

/// A kind, its nodes, and its time in seconds.
type Fault<'a> = (&'a str, &'a str, u64, u64);
/// A node, and when it led.
type Led<'a> = (&'a str, u64, u64);

/// It ends after that many seconds. `?` is a proxy, and `a?` a node that forwards.
fn act(node: &str, second: u64) -> Act<'_> {
    Act {
        node: Some(node.trim_end_matches('?')).filter(|node| !node.is_empty()),
        is_forwarded: node.ends_with('?'),
        is_write: true,
        has_value: true,
        began: (second - 1) * JUST_AFTER,
        ended: second * JUST_AFTER,
    }
}

fn traced(
    faults: &[Fault<'_>],
    leaders: &[Led<'_>],
    trace: impl for<'a> Fn(&Group<'a>) -> Option<Cause>,
) -> Option<(Kind, String)> {
    let windows = Vec::from_iter(faults.iter().map(|(fault, nodes, from, to)| Window {
        fault: (*fault).to_owned(),
        nodes: nodes.split(' ').map(str::to_owned).collect(),
        detail: String::new(),
        from_ms: from * 1000,
        to_ms: Some(to * 1000),
        is_instant: false,
    }));
    let leads = Vec::from_iter(leaders.iter().map(|(node, from, to)| Lead {
        node: (*node).to_owned(),
        from: from * JUST_AFTER,
        to: to * JUST_AFTER,
    }));
    let group = Group {
        nodes: vec!["a", "b", "c"],
        windows: windows.iter().collect(),
        leads: leads.iter().collect(),
    };
    trace(&group).map(|cause| (cause.kind, cause.sentences))
}

/// `writer` acknowledged it at 2 s, and c missed it at 9 s.
fn loss(writer: &'static str, faults: &[Fault<'_>], leaders: &[Led<'_>]) -> Option<(Kind, String)> {
    traced(faults, leaders, |group| {
        group.loss(act(writer, 2), act("c", 9), &[])
    })
}

/// a acknowledged it at 5 s, and `reader` missed it at 9 s.
fn stale(reader: &'static str, faults: &[Fault<'_>], leaders: &[Led<'_>]) -> Option<Kind> {
    let cause = traced(faults, leaders, |group| {
        group.staleness(act("a", 5), act(reader, 9))
    });
    cause.map(|(kind, _)| kind)
}

#[test]
fn a_restart_is_blamed_only_if_no_other_copy_was_in_reach() {
    let blamed = |faults: &[Fault<'_>]| loss("a", faults, &[]).map(|(_, sentences)| sentences);
    let (minority, kill, moved) = (
        ("partition", "c", 1, 4),
        ("kill", "b", 3, 5),
        ("partition", "a", 3, 10),
    );
    assert!(
        blamed(&[("kill", "a b c", 3, 4)])
            .unwrap()
            .starts_with("In between all nodes were killed:")
    );
    let through_b =
        "Only a and b could receive that write. In between b was killed and could not reach a:";
    assert!(
        blamed(&[minority, kill, moved])
            .unwrap()
            .starts_with(through_b)
    );
    // The read came after a was back, but a quorum had formed without it.
    let brief = ("partition", "a", 3, 6);
    assert!(
        blamed(&[minority, kill, brief])
            .unwrap()
            .starts_with(through_b)
    );
    assert_eq!(blamed(&[minority, kill]), None);
    assert_eq!(blamed(&[kill, moved]), None);
    // It may have got the write before that partition.
    assert_eq!(blamed(&[("partition", "c", 2, 4), kill, moved]), None);
    assert_eq!(blamed(&[minority, kill, moved, ("stop", "b", 6, 7)]), None);
}

#[test]
fn a_failover_is_blamed_only_if_one_successor_ran_all_the_time() {
    let (kill, leaders) = (("kill", "a", 3, 20), [("a", 0, 3), ("b", 5, 20)]);
    let sentence =
        "The leader a was killed 1.00 s later, and the replica b was promoted without that write.";
    for writer in ["a", "c?", "?"] {
        assert_eq!(
            loss(writer, &[kill], &leaders),
            Some((Kind::Promotion, sentence.to_owned()))
        );
    }
    assert_eq!(loss("a", &[kill, ("kill", "b", 3, 4)], &leaders), None);
    assert_eq!(
        loss("a", &[kill], &[("a", 0, 3), ("b", 5, 6), ("c", 7, 20)]),
        None
    );
    assert_eq!(loss("a", &[], &leaders).unwrap().0, Kind::Promotion);
    assert_eq!(loss("a", &[("kill", "c", 3, 4)], &leaders), None);
    let returns = [("a", 0, 3), ("b", 5, 20), ("a", 10, 10)];
    assert_eq!(
        loss("a", &[("kill", "a", 3, 10)], &returns).unwrap().1,
        sentence
    );
    // A proxy may have sent it to either.
    assert_eq!(
        loss(
            "?",
            &[("partition", "a", 1, 7)],
            &[("a", 0, 7), ("b", 3, 20)]
        ),
        None
    );
    // That election came after the read.
    assert_eq!(loss("a", &[kill], &[("a", 0, 3), ("b", 12, 20)]), None);
}

#[test]
fn an_old_leader_that_takes_writes_after_its_restart_is_a_split_brain() {
    let kind = |successor_until| {
        let leaders = [("a", 0, 1), ("b", 3, successor_until), ("a", 6, 12)];
        traced(&[("kill", "a", 1, 4)], &leaders, |group| {
            group.loss(act("a", 5), act("b", 9), &[])
        })
        .map(|(kind, _)| kind)
    };
    assert_eq!([kind(20), kind(6)], [Some(Kind::SplitBrain), None]);
}

#[test]
fn a_fault_that_began_within_a_write_did_not_keep_it_from_a_replica() {
    let (cut, leaders) = (("partition", "a", 2, 20), [("a", 0, 20), ("b", 5, 20)]);
    assert_eq!(
        loss("a", &[cut], &leaders).unwrap().1,
        "The leader a was partitioned at that moment, and the replica b was promoted without that write."
    );
    // It may have had the write until it lost power.
    assert_eq!(loss("a", &[cut, ("power-loss", "b", 3, 4)], &leaders), None);
}

#[test]
fn a_restart_before_an_election_is_blamed_only_if_that_node_could_have_had_the_write() {
    let kind = |faults: &[Fault<'_>]| loss("a", faults, &[("a", 0, 6), ("b", 6, 20)]).unwrap().0;
    let (cut, crash) = (("partition", "a", 1, 20), ("power-loss", "c", 3, 4));
    assert_eq!(kind(&[cut, crash]), Kind::Promotion);
    assert_eq!(kind(&[cut, ("kill", "b", 3, 4)]), Kind::Promotion);
    let (absent, later) = (("partition", "b", 1, 3), ("partition", "a", 3, 20));
    assert_eq!(kind(&[absent, later, crash]), Kind::Election);
}

#[test]
fn a_catch_up_is_blamed_if_only_the_replica_that_had_missed_the_write_restarted() {
    let (absent, crash, moved) = (
        ("partition", "b", 1, 3),
        ("power-loss", "b", 5, 6),
        ("partition", "a", 6, 20),
    );
    let leaders = [("a", 0, 7), ("b", 8, 20)];
    assert_eq!(
        loss("a", &[absent, crash, moved], &leaders),
        Some((
            Kind::CatchUp,
            "b was cut off from a during that write. After its return b lost power, and later it led without \
             the write: its catch-up was not durable, or had not finished."
                .to_owned()
        ))
    );
    let is_blamed = |faults: &[Fault<'_>], leaders: &[Led<'_>]| {
        loss("a", faults, leaders).is_some_and(|(kind, _)| kind == Kind::CatchUp)
    };
    assert!(is_blamed(&[("kill", "b", 1, 3), crash, moved], &leaders));
    assert!(is_blamed(
        &[absent, ("kill", "b", 4, 5), crash, moved],
        &leaders
    ));
    assert!(!is_blamed(&[crash, moved], &leaders));
    assert!(!is_blamed(&[("kill", "b", 1, 3), moved], &leaders));
    assert!(!is_blamed(
        &[("partition", "b", 1, 6), crash, moved],
        &leaders
    ));
    // c may have forgotten it, and voted for b.
    assert!(!is_blamed(
        &[absent, ("kill", "c", 4, 5), crash, moved],
        &leaders
    ));
    assert!(!is_blamed(
        &[absent, crash, moved],
        &[("a", 0, 7), ("c", 8, 20)]
    ));
    assert!(!is_blamed(
        &[absent, crash, moved],
        &[("a", 0, 7), ("b", 15, 20)]
    ));
}

#[test]
fn what_a_write_outlasted_is_not_its_cause() {
    let is_blamed = |fault: Fault<'_>, leaders: &[Led<'_>], reader: &'static str, second| {
        traced(&[fault], leaders, |group| {
            group.loss(act("a", 2), act("c", 9), &[act(reader, second)])
        })
        .is_some()
    };
    let (cut, leaders) = (("partition", "a", 1, 20), [("a", 0, 20), ("b", 5, 20)]);
    assert!(is_blamed(cut, &leaders, "a", 8));
    assert!(!is_blamed(cut, &leaders, "b", 8));
    let all = ("kill", "a b c", 3, 5);
    assert!(is_blamed(all, &[], "a", 3));
    assert!(!is_blamed(all, &[], "a", 8));
}

#[test]
fn each_way_to_lose_a_write_has_its_kind() {
    let kind = |faults: &[Fault<'_>], leaders: &[Led<'_>]| {
        loss("a", faults, leaders).map(|(kind, _)| kind)
    };
    let (cut, clock) = (("partition", "a", 1, 7), ("clock", "b", 0, 1));
    assert_eq!(
        kind(&[cut], &[("a", 0, 7), ("b", 4, 20)]),
        Some(Kind::Promotion)
    );
    assert_eq!(
        kind(&[], &[("a", 0, 7), ("b", 1, 20)]),
        Some(Kind::SplitBrain)
    );
    assert_eq!(
        kind(&[("kill", "a", 3, 4)], &[("a", 0, 3), ("a", 4, 20)]),
        Some(Kind::LeaderRestart)
    );
    assert_eq!(kind(&[("kill", "b", 3, 4)], &[("a", 0, 20)]), None);
    // The old leader b never stepped down, so it may have overruled its successor.
    let (kill, rivals) = (("kill", "a", 3, 4), [("b", 0, 20), ("a", 1, 20)]);
    assert_eq!(kind(&[kill], &rivals), None);
    assert_eq!(kind(&[cut, kill], &rivals), None);
    let (absent, moved, leaders) = (
        ("partition", "c", 1, 3),
        ("partition", "a", 3, 10),
        [("a", 0, 10), ("c", 6, 20)],
    );
    assert_eq!(kind(&[absent, moved], &leaders), Some(Kind::Promotion));
    assert_eq!(
        kind(&[absent, moved, ("kill", "b", 3, 5)], &leaders),
        Some(Kind::Election)
    );
    assert_eq!(kind(&[cut], &[]), Some(Kind::Merge));
    assert_eq!(kind(&[clock], &[]), Some(Kind::Clock));
    assert_eq!(kind(&[clock, ("kill", "b", 3, 4)], &[]), None);
    assert_eq!(kind(&[("clock", "b", 5, 6)], &[]), None);
    assert_eq!(kind(&[clock], &[("a", 0, 20)]), None);
    assert_eq!(
        kind(&[("clock", "b", 0, 0), ("pause", "c", 1, 1)], &[]),
        None
    );
    assert_eq!(kind(&[], &[]), None);
}

#[test]
fn an_overwrite_is_blamed_only_if_the_write_stayed_with_a_majority() {
    let is_blamed = |faults: &[Fault<'_>], leaders: &[Led<'_>]| {
        traced(faults, leaders, |group| {
            group.overwrite(act("a?", 2), act("c", 9))
        })
        .is_some()
    };
    assert!(is_blamed(&[], &[]));
    assert!(is_blamed(&[("partition", "c", 1, 5)], &[]));
    assert!(is_blamed(&[("pause", "c", 1, 5)], &[("a", 0, 20)]));
    for fault in [
        ("partition", "a", 1, 5),
        ("partition", "b c", 1, 5),
        // It may have been the leader.
        ("partition", "c", 3, 5),
        ("kill", "c", 1, 5),
        ("corrupt", "c", 1, 5),
        ("clock", "c", 0, 0),
    ] {
        assert!(!is_blamed(&[fault], &[]), "{fault:?}");
    }
    assert!(!is_blamed(&[], &[("a", 0, 3), ("b", 5, 20)]));
}

#[test]
fn a_merge_does_not_explain_why_a_majority_lost_its_value_to_nothing() {
    let kind = |partitioned| {
        let miss = Act {
            has_value: false,
            ..act("c", 9)
        };
        traced(&[("partition", partitioned, 1, 7)], &[], |group| {
            group.loss(act("a", 2), miss, &[])
        })
        .map(|(kind, _)| kind)
    };
    assert_eq!([kind("a"), kind("c")], [Some(Kind::Merge), None]);
}

#[test]
fn each_way_to_miss_a_write_has_its_kind() {
    let (cut, one, two) = (
        ("partition", "b", 2, 10),
        [("a", 0, 20)],
        [("b", 0, 10), ("a", 4, 20)],
    );
    assert_eq!(stale("b", &[cut], &two), Some(Kind::DeposedLeader));
    assert_eq!(stale("b?", &[cut], &two), Some(Kind::DeposedLeader));
    assert_eq!(
        stale("b", &[cut, ("clock", "b", 2, 10)], &two),
        Some(Kind::Lease)
    );
    assert_eq!(
        stale("b", &[("pause", "b", 2, 8)], &[("b", 0, 2), ("a", 4, 20)]),
        Some(Kind::DeposedLeader)
    );
    assert_eq!(stale("b", &[cut], &one), Some(Kind::Lag));
    assert_eq!(stale("b", &[], &one), Some(Kind::Lag));
    assert_eq!(
        stale("b", &[("kill", "b", 6, 7)], &one),
        Some(Kind::Recovery)
    );
    assert_eq!(
        stale("b", &[("kill", "a", 6, 20)], &[("a", 0, 6), ("b", 8, 20)]),
        Some(Kind::NewLeader)
    );
    assert_eq!(
        stale("b", &[], &[("a", 0, 20), ("b", 6, 20)]),
        Some(Kind::SplitBrain)
    );
    assert_eq!(
        stale("a", &[("reset", "b", 2, 10)], &one),
        Some(Kind::Retry)
    );
    let clock = ("clock", "b", 1, 2);
    assert_eq!(stale("b", &[clock], &[]), Some(Kind::Clock));
    assert_eq!(stale("b", &[clock], &one), None);
    // The leader answered these.
    assert_eq!(stale("b?", &[("partition", "b", 2, 7)], &one), None);
    assert_eq!(stale("b?", &[], &one), None);
    assert_eq!(stale("a", &[], &one), None);
    assert_eq!(stale("b", &[("loss", "b", 2, 10)], &one), None);
    assert_eq!(
        stale("b", &[("kill", "b", 6, 7), ("stop", "b", 7, 8)], &one),
        None
    );
}

#[test]
fn a_deposed_leader_forwards_no_read_until_it_steps_down() {
    let kind = |until| {
        stale(
            "b?",
            &[("partition", "b", 2, 8)],
            &[("b", 0, until), ("a", 4, 20)],
        )
    };
    assert_eq!([kind(10), kind(8)], [Some(Kind::DeposedLeader), None]);
}

#[test]
fn a_read_by_an_unseen_leader_blames_the_restart_of_the_only_copy_in_reach() {
    let (absent, kill, moved) = (
        ("partition", "c", 1, 6),
        ("kill", "b", 6, 7),
        ("partition", "a", 6, 20),
    );
    let kind = |faults: &[Fault<'_>]| stale("b?", faults, &[("a", 0, 20)]);
    assert_eq!(kind(&[absent, kill, moved]), Some(Kind::Recovery));
    assert_eq!(kind(&[kill, moved]), None);
    assert_eq!(kind(&[absent, moved]), None);
    assert_eq!(kind(&[absent, kill]), None);
}

#[test]
fn of_two_leaders_behind_a_proxy_the_reader_did_not_take_the_write() {
    let kind = |faults: &[Fault<'_>], reader: &'static str| {
        traced(faults, &[("b", 0, 10), ("a", 6, 20)], |group| {
            group.staleness(act("?", 5), act(reader, 9))
        })
        .map(|(kind, _)| kind)
    };
    let cut = ("partition", "b", 2, 10);
    assert_eq!(kind(&[cut], "b"), Some(Kind::DeposedLeader));
    assert_eq!(kind(&[cut, ("kill", "b", 6, 7)], "b"), None);
    // It may have taken the write, and rolled it back when it rejoined.
    assert_eq!(kind(&[("partition", "b", 2, 7)], "b"), None);
    assert_eq!([kind(&[cut], "c"), kind(&[cut], "?")], [None, None]);
}

#[test]
fn a_dirty_read_needs_a_successor() {
    let kind = |leaders: &[Led<'_>]| {
        traced(&[], leaders, |group| {
            group.undoing(act("a", 2), act("b", 9))
        })
        .map(|(kind, _)| kind)
    };
    assert_eq!(kind(&[("a", 0, 3), ("b", 5, 20)]), Some(Kind::Uncommitted));
    assert_eq!(kind(&[("a", 0, 20)]), None);
}
