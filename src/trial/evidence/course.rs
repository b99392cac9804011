//! The course of a run: whether it ended, its faults came and hit clients at work, and clients were
//! answered.

use std::collections::BTreeSet;
use std::time::Duration;

use checkers::calls::Calls;
use checkers::calls::functions::Access;
use checkers::faults::Event;
use checkers::history::{Kind, Nanos};

use super::load::FEWEST_WRITES;
use super::planned::Planned;
use super::{DONE, INTERRUPTED, SIMULATED};
use crate::nemesis::effects::{Effect, Overlap};
use crate::nemesis::fault::Fault;
use crate::nemesis::scheduler::warm_up::WARM;
use crate::nemesis::target::Target;
use crate::systems::layout::Layout;
use crate::trial::Scenario;

pub(super) struct Run<'a> {
    plan: &'a Scenario,
    layout: &'a Layout,
    calls: &'a Calls,
    events: &'a [Event<'a>],
    /// The first and the last entry of the load, by index.
    load: (usize, usize),
    faults: Vec<Planned<'a>>,
}

impl<'a> Run<'a> {
    pub(super) fn new(
        plan: &'a Scenario,
        layout: &'a Layout,
        calls: &'a Calls,
        events: &'a [Event<'a>],
    ) -> Self {
        let phases = events.iter().filter(|event| event.f == "phase");
        let mut phases = phases.skip_while(|phase| phase.value.as_str() != Some("load"));
        let from = phases.next().map_or(0, |phase| phase.index);
        let to = phases.next().map_or(usize::MAX, |phase| phase.index);
        Self {
            plan,
            layout,
            calls,
            events,
            load: (from, to),
            faults: Planned::all(
                plan,
                &events[events.partition_point(|event| event.index <= from)..],
            ),
        }
    }

    pub(super) fn cut_short(&self) -> Option<String> {
        let mut phases = self.events.iter().filter(|event| event.f == "phase");
        match phases.next_back()?.value.as_str() {
            Some(DONE) => None,
            Some(INTERRUPTED) => Some("the run was interrupted".to_owned()),
            phase => Some(format!(
                "the run ended before its time, in the phase {}",
                phase.unwrap_or("without a name")
            )),
        }
    }

    /// Whether a contradiction ended the load early, and its faults with it.
    fn was_stopped(&self) -> bool {
        let length = self.load_times().map(|(begun, ended)| ended - begun);
        let planned = self.plan.load.time.as_nanos();
        self.plan.load.stop_on_first
            && !self.plan.ends_after_faults()
            && length.is_some_and(|length| u128::from(length) < planned)
    }

    /// The first planned fault, or promotion, that did not come or that no client noticed. A load
    /// that a contradiction ended need not have seen its faults.
    pub(super) fn fault_without_effect(&self, lacks_nodes: bool) -> Option<String> {
        if self.was_stopped() {
            return None;
        }
        let is_excused = |one: &Planned<'_>| {
            lacks_nodes && one.fault.trigger().is_some() && one.record.no_target.is_some()
        };
        self.faults
            .iter()
            .filter(|one| !is_excused(one))
            .find_map(|one| self.without_effect(one))
    }

    /// Whether some fault is proven and met an operation. A partition must have dropped a packet, too.
    pub(super) fn has_effective_fault(&self, dropped: &[(usize, u64)]) -> bool {
        self.faults.iter().any(|one| {
            let is_felt =
                |(id, packets): &(usize, u64)| Some(*id) == one.record.fault_id && *packets > 0;
            one.record.proven
                && self.without_effect(one).is_none()
                && (one.fault.kind() != "partition" || dropped.iter().any(is_felt))
        })
    }

    fn without_effect(&self, one: &Planned<'_>) -> Option<String> {
        let end = self.load.1;
        let Some(start) = one.start else {
            return match one.fault.trigger() {
                Some(_) if self.plan.ends_after_faults() => None,
                Some(_) => Some(format!(
                    "{one} never came: its trigger did not fire in time; correct it, or let the load last longer"
                )),
                None => {
                    (!one.is_optional()).then(|| format!("{one} never came: the load ended before"))
                }
            };
        };
        if let Some(why) = &one.record.no_target {
            let hit = self
                .faults
                .iter()
                .any(|other| other.entry == one.entry && other.record.proven);
            return (!hit).then(|| match one.fault.effect {
                Effect::Failover(_) => why.to_owned(),
                _ => format!("{one} found no node to hit: {why}"),
            });
        }
        // The faults before it took so long that it came after the last operation.
        if one.is_optional() && !self.any_under_way(start.index, end) {
            return None;
        }
        let unmet =
            "met no operation: none was under way when it came, and none began while it lasted";
        let has_met = |one: &Planned<'_>| {
            one.start.is_some_and(|start| {
                self.any_under_way(
                    start.index,
                    one.end.map_or(end, |undone| undone.index.min(end)),
                )
            })
        };
        // Under a load that the controller has lowered, a short fault can fall between two operations.
        let has_met_again = self.plan.warms_up()
            && self
                .faults
                .iter()
                .any(|other| other.entry == one.entry && has_met(other));
        if !has_met(one) && !has_met_again {
            return Some(format!("{one} {unmet}"));
        }
        if !one.record.proven {
            return Some(format!("nothing proves that {one} took effect"));
        }
        match one.promotion.filter(|_| !one.is_optional())? {
            (at, None) => Some(format!(
                "the promote planned at {at:?} never came: the load ended before"
            )),
            (at, Some(event)) => (!self.any_under_way(event.index, end))
                .then(|| format!("the promote planned at {at:?} {unmet}")),
        }
    }

    /// The first partition that never dropped a packet of the system. `dropped` has the count of each by
    /// id; of a repeated partition, one may fall between two packets.
    pub(super) fn unfelt_partition(&self, dropped: &[(usize, u64)]) -> Option<String> {
        let injected = self.faults.iter().filter_map(|one| {
            let id = one
                .record
                .fault_id
                .filter(|_| one.fault.kind() == "partition")?;
            (one.record.proof.as_ref()? != SIMULATED).then_some((one, id))
        });
        let is_felt = |(_, id): &(_, usize)| {
            dropped
                .iter()
                .any(|(other, packets)| other == id && *packets > 0)
        };
        let (felt, unfelt): (Vec<_>, Vec<_>) = injected.partition(is_felt);
        // Two followers of an unknown leader may not talk to each other.
        let is_turn = |fault: &Fault| {
            fault.target == Some(Target::InTurn)
                && matches!(&fault.effect, Effect::Partition(cut) if cut.partial)
        };
        let (unfelt, _) = unfelt.iter().find(|(one, _)| {
            felt.iter().all(|(other, _)| {
                other.entry != one.entry && !(is_turn(&one.fault) && is_turn(&other.fault))
            })
        })?;
        (!self.was_stopped()).then(|| format!(
        "{unfelt} dropped no packet of the system; make sure that these hosts replicate directly to \
         each other, or let it last longer"
    ))
    }

    /// The first fault of a second or more that lasted for less than half of its time, as on a machine that
    /// is too busy to inject it.
    pub(super) fn short_fault(&self) -> Option<String> {
        let mut required = self.faults.iter().filter(|one| {
            !one.is_optional() && !self.was_stopped() && one.fault.reaction.heal_when.is_none()
        });
        required.find_map(|one| {
        let (wanted, lasted) = (one.fault.lasts, one.lasted()?);
        (wanted >= Duration::from_secs(1) && lasted < wanted / 2).then(|| format!(
            "{one} for {wanted:?} lasted for {:.1} s: it came too late, as on a machine with too much to do",
            lasted.as_secs_f64()
        ))
    })
    }

    /// The first single fault that a newer one of its kind replaced on some node for more than half of its time.
    pub(super) fn cancelled_fault(&self) -> Option<String> {
        let span = |one: &Planned<'_>| {
            let from = Duration::from_millis(one.record.at_ms.filter(|_| one.record.proven)?);
            Some(from..from + one.lasted().unwrap_or(one.fault.lasts))
        };
        let replaces = |new: &Planned<'_>, old: &Planned<'_>| {
            let (effect, mut nodes) = (&new.fault.effect, new.record.nodes.iter().flatten());
            // Partitions add up, since the scheduler joins them.
            effect.kind() == old.fault.effect.kind()
                && *effect != old.fault.effect
                && !matches!(effect, Effect::Partition(_))
                && matches!(
                    effect.nature().overlap,
                    Overlap::Overwrites | Overlap::Replaces
                )
                && (new.record.at_ms, new.entry) > (old.record.at_ms, old.entry)
                && nodes.any(|node| old.record.nodes.iter().flatten().any(|other| other == node))
        };
        let is_single =
            |one: &&Planned<'_>| one.fault.every.is_none() && !self.plan.policy().is_drawn;
        self.faults.iter().filter(is_single).find_map(|old| {
            let own = span(old)?;
            let is_long = |new: &&Planned<'_>| {
                span(new).is_some_and(|new| new.end.min(own.end).saturating_sub(new.start) > (own.end - own.start) / 2)
            };
            let new = self.faults.iter().filter(|new| replaces(new, old)).find(is_long)?;
            Some(format!(
                "{old} was hardly in force, since {new} replaced it on the same node; give them different nodes or times"
            ))
        })
    }

    /// The first fault that never came because the system did not do what it waited for.
    pub(super) fn unfired(&self) -> Option<String> {
        let one = self
            .faults
            .iter()
            .find(|one| one.start.is_none())
            .filter(|_| self.plan.ends_after_faults())?;
        Some(format!(
            "{one} never came: the system did not get that far in time"
        ))
    }

    /// That the first fault of a standard trial came before the load worked.
    pub(super) fn nothing_at_stake(&self) -> Option<String> {
        let faults = self.faults.iter().filter(|_| self.plan.warms_up());
        // Crashes wait for writes themselves, and a delay takes none away.
        let (start, one) = faults
            .filter(|one| {
                one.fault.effect.rounds().is_none() && !matches!(one.fault.effect, Effect::Slow(_))
            })
            .filter_map(|one| Some((one.start?.index, one)))
            .min_by_key(|(start, _)| *start)?;
        let is_at_stake = |(call, access): &(u32, Access)| {
            (*access, self.calls.outcome[*call as usize]) == (Access::Writes, Kind::Ok)
                && self.calls.end_index(*call).is_some_and(|end| end < start)
        };
        let writes = self
            .numbers()
            .zip(self.calls.accesses())
            .filter(is_at_stake)
            .count();
        (writes < FEWEST_WRITES).then(|| {
            format!(
                "the {} came after {writes} acknowledged writes, and a pass needs {FEWEST_WRITES}",
                one.fault.kind()
            )
        })
    }

    /// The first fault that hit only shards on which no client worked meanwhile.
    pub(super) fn idle_shard(&self) -> Option<String> {
        let mut required = self
            .faults
            .iter()
            .filter(|one| !self.layout.shards.is_empty() && !one.is_optional());
        required.find_map(|one| {
            let sides = one.record.groups.iter().flatten().take(1);
            let hit = one.record.nodes.iter().chain(sides).flatten().map(|node| self.layout.group_of(node));
            // A node without data serves all shards.
            let shards: BTreeSet<usize> = hit.collect::<Option<_>>()?;
            let (from, to) = (one.start?.index, one.end.map_or(self.load.1, |end| end.index.min(self.load.1)));
            let is_under_way = |call: &u32| self.calls.index(*call) < to && self.calls.end_index(*call).is_none_or(|end| end > from);
            let mut used = self.numbers().filter(is_under_way).filter_map(|call| self.layout.group_of_call(self.calls, call));
            let shard = shards.first().filter(|_| !one.fault.effect.is_instant() && !used.any(|shard| shards.contains(&shard)))?;
            Some(format!("{one} hit shard {}, which had no load meanwhile; let it last longer, or choose a workload with keys", shard + 1))
        })
    }

    pub(super) fn is_simulated(&self) -> bool {
        self.faults
            .iter()
            .any(|one| one.record.proof.as_deref() == Some(SIMULATED))
    }

    /// A note on the first action that only its exit status speaks for.
    pub(super) fn unproven_action(&self) -> Option<String> {
        let has_no_proof = |one: &&Planned<'_>| matches!(&one.fault.effect, Effect::Action(action) if action.proof.is_none());
        let one = self.faults.iter().find(has_no_proof)?;
        Some(format!(
            "{one} has no proof, so only its exit status shows that it did something"
        ))
    }

    /// Whether some call of a client lasted at a time between these entries.
    fn any_under_way(&self, from: usize, to: usize) -> bool {
        let first = self.begun_after(from);
        let begins = |call| call < self.calls.len() && self.calls.index(narrow(call)) < to;
        let ends_after = |call| self.calls.end_index(call).is_none_or(|end| end > from);
        begins(first) || (0..narrow(first)).any(ends_after)
    }

    /// The place of the first call that began after an entry. **Cost**: logarithmic.
    fn begun_after(&self, entry: usize) -> usize {
        let (mut low, mut high) = (0, self.calls.len());
        while low < high {
            let middle = low + (high - low) / 2;
            if self.calls.index(narrow(middle)) > entry {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        low
    }

    /// Clients that were not answered cannot have seen what went wrong.
    pub(super) fn unanswered(&self) -> Option<String> {
        let to = self.load.1;
        let ends = self.numbers().filter_map(|call| {
            let is_ok = self.calls.outcome[call as usize] == Kind::Ok;
            let end = self.calls.end_index(call).filter(|_| is_ok)?;
            (end < to).then_some((end, call))
        });
        let Some((last, call)) = ends.max() else {
            return Some("no operation of the load succeeded".to_owned());
        };
        // Of a fault that comes again and again, the last may come just before the end.
        let is_unseen =
            |one: &&Planned<'_>| one.is_first && one.start.is_some_and(|start| start.index > last);
        if let Some(one) = self.faults.iter().find(is_unseen) {
            let fault = one.to_string().replacen(" planned at ", " at ", 1);
            return Some(format!(
                "no operation succeeded between {fault} and the end of the load"
            ));
        }
        let (begun, ended) = self.load_times()?;
        let answered = self.calls.time(self.calls.ends[call as usize]);
        let (answered, all) = (answered.saturating_sub(begun), ended.saturating_sub(begun));
        (answered < all / 2).then(|| {
            format!(
                "no operation succeeded after the first {:.1} s of a load of {:.1} s",
                answered as f64 / 1e9,
                all as f64 / 1e9
            )
        })
    }

    /// When the load began and ended.
    pub(super) fn load_times(&self) -> Option<(Nanos, Nanos)> {
        let time_of = |index| {
            let event = self.events.iter().find(|event| event.index == index);
            event.map(|event| event.began)
        };
        Some((time_of(self.load.0)?, time_of(self.load.1)?))
    }

    /// The same without the warm-up, in which operations may fail.
    pub(super) fn warm_load_times(&self) -> Option<(Nanos, Nanos)> {
        let (begun, ended) = self.load_times()?;
        let first = self.faults.first().filter(|_| self.plan.warms_up());
        let warm = first.and_then(|one| {
            one.start?
                .began
                .checked_sub(WARM.min(one.at).as_nanos().try_into().ok()?)
        });
        Some((begun.max(warm.unwrap_or(0)), ended))
    }

    fn numbers(&self) -> impl Iterator<Item = u32> {
        0..narrow(self.calls.len())
    }
}

fn narrow(call: usize) -> u32 {
    u32::try_from(call).expect("calls are numbered with 32 bits")
}
