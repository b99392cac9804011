//! Whether all nodes became equal, when, and what came back; the page is `checkers/pages/convergence.md`.

mod deletes;
mod finals;
mod state;
mod strong;
pub(crate) mod summary;

use finals::{Finals, Outcome};
use state::{Contents, State};
use summary::Summary;

use crate::by_object::ObjectChecker;
use crate::calls::Calls;
use crate::calls::objects::{Object, ObjectKind, Unreadable};
use crate::explain::{duration, listed, short};
use crate::faults;
use crate::findings::Findings;
use crate::history::{Kind, Nanos};
use crate::{Budget, Report};

/// Judges whether all nodes became equal; see the [module](self).
#[derive(Clone, Copy, Debug, Default)]
pub struct Convergence;

impl ObjectChecker for Convergence {
    const NAME: &'static str = "convergence";
    const OBJECTS: &'static str = "keys";
    const NEEDS: &'static str = "final reads of every key on every node";
    const FIGURES: &'static [&'static str] = &[
        "acknowledged",
        "keys_changed",
        "keys_fully_read",
        "keys_equal",
        "keys_differing",
        "keys_open",
        "keys_timed",
        "reads_that_reveal_updates",
        "states_compared",
        "strong_divergences",
        "reads_that_reveal_versions",
        "versions_compared",
        "version_conflicts",
        "deletes_tested",
        "resurrected",
    ];
    /// When the last remedy of the nemesis was done, once it is known, and the keys so far.
    type Memory = (Option<Nanos>, Summary);

    fn judges(&self, object: &Object<'_>) -> bool {
        matches!(
            object.kind,
            ObjectKind::Register
                | ObjectKind::Set
                | ObjectKind::Counter
                | ObjectKind::SetOrCounter
                | ObjectKind::List
                | ObjectKind::Mixed
                | ObjectKind::NodeState
        )
    }

    fn check_object(
        &self,
        object: &Object<'_>,
        (healed, summary): &mut Self::Memory,
        findings: &mut Findings,
    ) -> Result<(), Unreadable> {
        let state = State::of(object)?;
        contradictory_reads(&state, findings);
        resurrected_deletes(&state, findings);
        if !state.changes.is_empty() {
            let healed = *healed.get_or_insert_with(|| last_remedy(object.history));
            end_state(&state, healed, summary, findings);
        } else if object.kind != ObjectKind::NodeState
            && let Outcome::Differ(..) = Finals::of(&state).outcome(&state)
        {
            findings.unexplained.add(
                state.finals[0].call,
                "the nodes differ in a key that no client can have changed",
            );
        }
        Ok(())
    }

    fn check_history(&self, calls: &Calls, findings: &mut Findings) {
        findings.count("nodes", calls.objects().nodes().len());
    }

    fn add_figures(
        &self,
        calls: &Calls,
        memories: Vec<Self::Memory>,
        _: &Budget,
        report: &mut Report,
    ) {
        let summaries = memories.into_iter().map(|(_, summary)| summary);
        let summary = summaries.reduce(Summary::join).unwrap_or_default();
        summary.report(calls, last_remedy(calls), report);
    }

    fn lacks(&self, count: &dyn Fn(&str) -> usize) -> Option<String> {
        let lacks = if count("keys_changed") == 0 {
            "nothing was written, so the replicas could not diverge"
        } else if count("keys_fully_read") == 0 && count("nodes") < 2 {
            "needs final reads of every key on every node, and the names of two nodes"
        } else if count("nodes") < 2 {
            "needs at least two nodes: only one was ever read"
        } else if count("acknowledged") == 0 {
            "no write was acknowledged, so the replicas may have had nothing to agree on"
        } else {
            return None;
        };
        Some(lacks.to_owned())
    }
}

/// Reads that saw the same updates must show the same state, and a version has one content.
fn contradictory_reads(state: &State<'_>, findings: &mut Findings) {
    let states = strong::states(state);
    findings.count("reads_that_reveal_updates", states.reads);
    findings.count("states_compared", states.compared);
    findings.count("strong_divergences", states.pairs.len());
    let versions = strong::versions(state);
    findings.count("reads_that_reveal_versions", versions.reads);
    findings.count("versions_compared", versions.compared);
    findings.count("version_conflicts", versions.pairs.len());
    let updates = "saw the same updates";
    let contents = "saw the same version";
    for (name, why, pairs) in [
        ("strong-divergence", updates, states.pairs),
        ("version-conflict", contents, versions.pairs),
    ] {
        for pair in pairs {
            findings.violation(state.object, name, || {
                let history = state.history;
                let [one, other] = pair.map(|read| short(&history.value(history.result(read))));
                (
                    pair.to_vec(),
                    format!("Two reads {why}, but one returned {one} and the other {other}."),
                )
            });
        }
    }
}

/// What was deleted must stay deleted.
fn resurrected_deletes(state: &State<'_>, findings: &mut Findings) {
    let (tested, resurrected) = deletes::resurrected(state);
    findings.count("deletes_tested", tested);
    findings.count("resurrected", resurrected.len());
    for found in resurrected {
        findings.violation(state.object, "resurrected-delete", || {
            let value = state.history.value(found.value);
            let conclusion = if found.is_final {
                format!(
                    "The delete of {value} was acknowledged, but {value} is back after recovery."
                )
            } else {
                format!(
                    "The delete of {value} was acknowledged. {value} disappeared from this \
                     node, and then came back."
                )
            };
            (found.proof, conclusion)
        });
    }
}

/// All nodes must hold the same in the end.
fn end_state(state: &State<'_>, healed: Nanos, summary: &mut Summary, findings: &mut Findings) {
    let history = state.history;
    let key = || history.value(state.object.key);
    let acknowledged = state
        .changes
        .iter()
        .filter(|change| change.outcome == Kind::Ok);
    findings.count("acknowledged", acknowledged.count());
    findings.count("keys_changed", 1);
    let finals = Finals::of(state);
    let nodes = state.object.holders();
    let unread = nodes
        .iter()
        .find(|node| !finals.by_node.iter().any(|(of, ..)| of == *node));
    if let Some(unread) = unread {
        let node = &history.nodes()[usize::from(*unread)];
        findings.undecided(|| {
            let key = key();
            format!(
                "needs final reads of every key on every node; there is none of {key} on {node}"
            )
        });
    }
    findings.count(
        "keys_fully_read",
        usize::from(unread.is_none() && !nodes.is_empty()),
    );
    let outcome = finals.outcome(state);
    if !matches!(outcome, Outcome::Equal) {
        summary.add_differing(state.object, &finals);
    }
    match outcome {
        Outcome::Equal => {
            findings.count("keys_equal", usize::from(finals.by_node.len() > 1));
            if let Some(settled) = finals.settled(state).filter(|_| !history.is_untimed()) {
                findings.count("keys_timed", 1);
                summary.add_settled(state.object, settled);
                let mut took = |at_least, at_most, since: Nanos| {
                    findings.sample_time(at_least, settled.not_before.saturating_sub(since));
                    findings.sample_time(at_most, settled.by.saturating_sub(since));
                };
                took(
                    "converged_after_last_write_at_least",
                    "converged_after_last_write_at_most",
                    settled.changed,
                );
                if healed > 0 {
                    took(
                        "converged_after_heal_at_least",
                        "converged_after_heal_at_most",
                        healed.max(settled.changed),
                    );
                }
            }
        }
        Outcome::Differ(one, other) => {
            findings.count("keys_differing", 1);
            findings.violation(state.object, "divergence", || {
                describe_divergence(state, &finals, [one, other])
            });
        }
        Outcome::Open(why) => {
            findings.count("keys_open", 1);
            findings.undecided(|| {
                format!(
                    "the replicas of {} differ, but may still converge: {why}",
                    key()
                )
            });
        }
    }
    for (node, contents) in finals.contents() {
        let is_different = finals.contents().any(|(_, other)| other != contents);
        findings.count_of_node(node, "keys_differing", usize::from(is_different));
    }
}

/// When the last remedy was done; zero if there was none.
fn last_remedy(calls: &Calls) -> Nanos {
    let events = faults::events_of(calls.nemesis().iter());
    let remedies = events
        .iter()
        .filter(|event| ["heal", "start", "resume"].contains(&event.f.as_str()));
    remedies.map(|event| event.ended).max().unwrap_or(0)
}

/// Two nodes that differ, and what each of them holds.
fn describe_divergence(
    state: &State<'_>,
    finals: &Finals<'_>,
    nodes: [u16; 2],
) -> (Vec<u32>, String) {
    let history = state.history;
    let name = |node: u16| &history.nodes()[usize::from(node)];
    let holds = |node: u16| {
        let value = history.value(finals.of_node(node).1.operation);
        format!("{} holds {}", name(node), short(&value))
    };
    let lacks = |[node, other]: [u16; 2]| {
        let [own, others] = [node, other].map(|node| &finals.of_node(node).2);
        let missing = Vec::from_iter(others.values().iter().filter(|value| !own.has(**value)));
        let mut shown = Vec::from_iter(
            missing
                .iter()
                .take(5)
                .map(|value| short(&history.value(**value))),
        );
        if missing.len() > shown.len() {
            shown.push(format!("{} more", missing.len() - shown.len()));
        }
        let has_elements = state.has_elements() && !matches!(others, Contents::One(_));
        (has_elements && !missing.is_empty()).then(|| {
            format!(
                "{} lacks {}, which {} holds",
                name(node),
                listed(&shown),
                name(other)
            )
        })
    };
    let lacking = Vec::from_iter([nodes, [nodes[1], nodes[0]]].into_iter().filter_map(lacks));
    let difference = if lacking.is_empty() {
        nodes.map(holds).join(", ")
    } else {
        lacking.join("; ")
    };
    let acknowledged = state
        .changes
        .iter()
        .filter(|change| change.outcome == Kind::Ok);
    let after = acknowledged
        .map(|change| change.ends)
        .max()
        .filter(|_| !history.is_untimed())
        .map_or(String::new(), |last| {
            let quiet = history
                .time(finals.began)
                .saturating_sub(history.time(last));
            format!(
                " The last write was acknowledged {} earlier.",
                duration(quiet)
            )
        });
    let lasted = finals::unchanged_ms(history).map_or(String::new(), |ms| {
        format!(" Neither had changed for {:.1} s.", ms as f64 / 1e3)
    });
    let conclusion = format!("{difference}.{after}{lasted}");
    let reads = nodes.map(|node| finals.of_node(node).1.call);
    (reads.to_vec(), conclusion)
}
