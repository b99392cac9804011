//! What the rules of evidence know of a run.

use checkers::calls::Calls;
use checkers::faults::Event;

use super::course::Run;
use super::ending::Ending;
use super::load::Outcomes;
use super::{Observed, Source, situations};
use crate::nemesis::witness::Seen;
use crate::systems::client::Route;
use crate::systems::description::SystemFile;
use crate::systems::layout::Layout;
use crate::trial::Scenario;
use crate::trial::situation::{Reach, Situations};

pub(super) struct Facts<'a> {
    pub plan: &'a Scenario,
    pub calls: &'a Calls,
    /// None if the run's release observed nothing.
    pub observed: Option<&'a Observed>,
    pub layout: &'a Layout,
    pub run: Run<'a>,
    pub load: Outcomes<'a>,
    pub ending: Ending<'a>,
    pub situations: Option<Situations>,
    /// An error of the run that its history may lack.
    pub trouble: Option<String>,
}

impl<'a> Facts<'a> {
    pub(super) fn cut_short(&self) -> Option<String> {
        let why = self.run.cut_short()?;
        let awaited = self.observed.and_then(|all| all.interruption.clone());
        Some(awaited.unwrap_or(why))
    }

    pub(super) fn new(
        plan: &'a Scenario,
        layout: &'a Layout,
        events: &'a [Event<'a>],
        ending: Ending<'a>,
        source: Source,
        trouble: Option<String>,
    ) -> Self {
        let Ending {
            calls, observed, ..
        } = ending;
        let run = Run::new(plan, layout, calls, events);
        let asks_followers = plan.load.clients_ask != Route::Leader
            && plan.system.is(SystemFile::followers_refuse_reads);
        let lacks_nodes = plan.rounds().is_some_and(|all| all.takes_nodes_out())
            || plan.random_rounds().is_some();
        let times = run.warm_load_times();
        let load = Outcomes::of(calls, events, times, (asks_followers, lacks_nodes));
        // Simulations run by the thousand, and a drill answers other questions.
        let is_wanted = !plan.reach.is_empty()
            || source != Source::File
                && !plan.policy().measures_failover
                && !plan.faults.is_empty()
                && !run.is_simulated();
        let situations = is_wanted.then(|| {
            let undone = observed.map_or(&[][..], |observed| &observed.seen.undone);
            let times = run.load_times().unwrap_or_default();
            situations::of(plan, layout, calls, events, undone, times)
        });
        Self {
            plan,
            calls,
            observed,
            layout,
            run,
            load,
            ending,
            situations,
            trouble,
        }
    }

    pub(super) fn seen(&self) -> Option<&Seen> {
        Some(&self.observed?.seen)
    }

    /// A search draws faults that may miss. One that hit is enough.
    pub(super) fn has_enough_faults(&self) -> bool {
        let dropped = self.seen().map_or(&[][..], |seen| &seen.dropped_by_fault);
        self.plan.policy().is_drawn && self.run.has_effective_fault(dropped)
    }

    /// Whether later faults wait for what only the run has shown to be impossible: a third node in a shard, or a second failover.
    pub(super) fn awaits_impossible(&self) -> bool {
        let mut impossible = self
            .situations
            .iter()
            .flat_map(|all| all.with(Reach::NotApplicable));
        let has_small_shard = self.layout.shards.iter().any(|shard| shard.len() < 3);
        self.situations
            .as_ref()
            .is_some_and(|all| all.no_second_failover)
            || has_small_shard && impossible.any(|one| self.plan.reach.contains(&one.situation))
    }
}
