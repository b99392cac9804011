//! Draws one episode: its style, its load and its faults.

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use serde_json::{Value as Data, json};

use super::chain::during_syncs;
use super::shares::Source;
use super::{ALONE, FULL_RATE, Swarm, fault, text, time};
use crate::nemesis::effects::Kind;
use crate::nemesis::fault::Fault;
use crate::nemesis::target::Target;
use crate::systems::client::Route;
use crate::systems::description::process::ALL;
use crate::systems::description::{Permission, SystemFile};
use crate::systems::workload::{Objects, Properties, Stress, Suite};
use crate::trial::Scenario;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Style {
    /// Contention without faults.
    Calm,
    /// Up to three kinds of fault, which overlap.
    Mix,
    /// All nodes crash as often as they can recover, under writes.
    Crashes,
    /// Followers restart as often as they can, so that they are mostly recovering and catching up.
    Restarts,
    /// Nodes crash during maintenance.
    Maintenance,
    /// One node is away for so long that it falls far behind.
    Outage,
    /// The leader fails in one way after another, each time until timers have expired.
    Failovers,
    /// A fault at a log line, a start or an election.
    Trigger,
    /// Faults overlap in part, and each has a target of its own.
    Staggered,
    /// A node is replaced or harmed, or all are upgraded.
    Change,
    /// One or two standard trials, for situations that were not reached yet.
    Aimed,
    /// An episode that was suspect, as it was or mutated.
    Again,
}

const STYLES: [Style; 12] = {
    use Style::{
        Again, Aimed, Calm, Change, Crashes, Failovers, Maintenance, Mix, Outage, Restarts,
        Staggered, Trigger,
    };
    [
        Calm,
        Mix,
        Crashes,
        Restarts,
        Maintenance,
        Outage,
        Failovers,
        Trigger,
        Staggered,
        Change,
        Aimed,
        Again,
    ]
};

/// In seconds. A node needs a snapshot only after thousands of missed writes, and the labs beside it slow those down.
const LONGEST_OUTAGE: f64 = 30.0;

impl Style {
    /// The one that gives most of this stress.
    fn of(stress: Stress) -> Self {
        match stress {
            Stress::Contention => Self::Calm,
            Stress::Crashes => Self::Crashes,
            Stress::CatchUp => Self::Outage,
            Stress::Failovers => Self::Failovers,
            Stress::Overlap => Self::Staggered,
        }
    }

    /// Whether a workload is among those that it stresses most.
    fn suits(self, workload: &str) -> bool {
        let stress = match self {
            Self::Calm => Stress::Contention,
            Self::Crashes => Stress::Crashes,
            Self::Restarts | Self::Maintenance | Self::Outage => Stress::CatchUp,
            Self::Failovers => Stress::Failovers,
            Self::Staggered | Self::Change => Stress::Overlap,
            Self::Mix | Self::Trigger | Self::Aimed | Self::Again => return true,
        };
        Properties::of(workload).stresses.contains(&stress)
    }

    fn mostly_writes(self) -> bool {
        matches!(
            self,
            Self::Crashes | Self::Restarts | Self::Maintenance | Self::Outage
        )
    }
}

pub(super) fn one_of<T: Clone>(rng: &mut ChaCha8Rng, all: &[T]) -> T {
    all.choose(rng).expect("there is a choice").clone()
}

pub(super) fn log_uniform(rng: &mut ChaCha8Rng, least: f64, most: f64) -> f64 {
    least * (most / least).powf(rng.random())
}

/// The leader, if the system file can find it.
pub(super) fn leader(plan: &Scenario) -> &'static str {
    if plan.system.has_leader() {
        "leader"
    } else {
        "random"
    }
}

/// The calibration has shown that an action works. A cluster under faults may refuse it.
pub(super) fn tolerant(action: &str) -> String {
    format!("(\n{}\n); true", action.trim())
}

impl Swarm {
    /// Whether the system can have an episode of this style now.
    fn can_have(&self, style: Style, base: &Scenario) -> bool {
        let (is_replicated, is_robust) = (base.data_count() > 1, !self.spares_majority(base));
        match style {
            Style::Calm | Style::Mix => true,
            Style::Crashes | Style::Trigger => is_robust,
            Style::Maintenance => is_robust && self.has("action"),
            // Crash points do that better.
            Style::Restarts if !self.aim.at_points.is_empty() => false,
            Style::Restarts | Style::Staggered => is_robust && is_replicated,
            Style::Outage | Style::Failovers => is_replicated,
            Style::Change => base.data_count() > 2 && !self.changes().is_empty(),
            Style::Aimed => !self.aim.candidates().is_empty(),
            Style::Again => self.aim.has_kept(),
        }
    }

    /// None if that source has no more. The episode may be one that the system cannot have.
    pub(super) fn episode(
        &mut self,
        source: Source,
        base: &Scenario,
        rng: &mut ChaCha8Rng,
    ) -> Option<Scenario> {
        let mut plan = base.clone();
        self.origin = match source {
            Source::Operations => return self.operations(base),
            Source::Points if self.aim.at_points.is_empty() => return None,
            Source::Points => Some(self.at_points(&mut plan, rng)),
            Source::Standard => Some(self.opening(&mut plan)?),
            Source::Drawn => self.drawn(&mut plan, rng),
        };
        self.promises.expect(&mut plan);
        Some(plan)
    }

    /// Returns what the episode was made from, if it is not new.
    fn drawn(&mut self, plan: &mut Scenario, rng: &mut ChaCha8Rng) -> Option<String> {
        let (style, workload) = match self.introduction(plan) {
            Some((style, workload)) => (style, Some(workload)),
            None => loop {
                let style = self.decks.deal("style", &STYLES, rng);
                if self.can_have(style, plan) {
                    break (style, None);
                }
            },
        };
        let origin = match style {
            Style::Again => return Some(self.again(plan, rng)),
            Style::Aimed => Some(self.aimed(plan, rng)),
            style => {
                let workload = workload.unwrap_or_else(|| self.workload(style, rng));
                self.load(style, workload, plan, rng);
                self.faults(style, plan, rng);
                None
            }
        };
        match style.mostly_writes() {
            true => self.spent.spread_crashes(plan),
            false => self.spent.spread(plan),
        }
        origin
    }

    /// The next workload that no episode was drawn with, and the style that stresses it most. Those that no standard
    /// trial has come first, since nothing else checks their claims.
    fn introduction(&mut self, base: &Scenario) -> Option<(Style, &'static str)> {
        let workload = (self.workloads.iter().copied())
            .filter(|workload| !self.introduced.contains(workload))
            .min_by_key(|workload| Properties::of(workload).is_in(Suite::Standard))?;
        self.introduced.insert(workload);
        let stresses = Properties::of(workload).stresses.iter().copied();
        let style = stresses
            .map(Style::of)
            .find(|style| self.can_have(*style, base));
        Some((style.unwrap_or(Style::Mix), workload))
    }

    fn workload(&mut self, style: Style, rng: &mut ChaCha8Rng) -> &'static str {
        let mut workloads = self.workloads.clone();
        if workloads.iter().any(|workload| style.suits(workload)) {
            workloads.retain(|workload| style.suits(workload));
        }
        self.decks.deal(&format!("{style:?}"), &workloads, rng)
    }

    fn faults(&mut self, style: Style, plan: &mut Scenario, rng: &mut ChaCha8Rng) {
        let special = match style {
            Style::Calm => Some(Vec::new()),
            Style::Crashes => self.crashes(plan, rng),
            Style::Restarts => self.restarts(plan, rng),
            Style::Maintenance => self.maintenance(plan, rng),
            Style::Outage => self.outage(plan, rng),
            Style::Failovers => self.failovers(plan, rng),
            Style::Staggered => self.staggered(plan, rng),
            Style::Change => Some(self.change(plan, rng)),
            _ => None,
        };
        plan.faults = special.unwrap_or_else(|| self.mix(plan, rng));
        self.pace(plan);
        if style == Style::Trigger {
            self.add_trigger(plan, rng);
        }
        if style != Style::Change {
            self.aim_at_parts(plan, rng);
        }
    }

    /// Turns faults on each role, process and link in turn, if the system has several.
    fn aim_at_parts(&mut self, plan: &mut Scenario, rng: &mut ChaCha8Rng) {
        let roles = plan
            .system
            .described()
            .map(SystemFile::roles)
            .unwrap_or_default();
        let (layout, mut parts) = (plan.layout(), vec![None, None]);
        parts.extend(
            roles
                .iter()
                .filter(|role| !role.is_bystander())
                .flat_map(|role| {
                    role.process_names()
                        .into_iter()
                        .map(move |name| Some((role, name)))
                }),
        );
        let mut others = vec![None];
        others.extend(
            layout
                .roles
                .iter()
                .skip(1)
                .map(|(name, _)| Some(name.as_str())),
        );
        if parts.len() == 3 {
            return;
        }
        for fault in plan
            .faults
            .iter_mut()
            .filter(|fault| fault.promote_after.is_none())
        {
            let is_one = matches!(
                fault.target,
                Some(Target::Leader | Target::Follower | Target::Random)
            );
            match fault.effect.kind() {
                Kind::Partition if is_one => {
                    let from =
                        others[self
                            .decks
                            .deal("from", &Vec::from_iter(0..others.len()), rng)];
                    fault
                        .effect
                        .set_senders(from.into_iter().map(Into::into).collect());
                }
                Kind::Kill | Kind::Stop | Kind::Pause => {
                    match &parts[self
                        .decks
                        .deal("part", &Vec::from_iter(0..parts.len()), rng)]
                    {
                        Some((role, process)) if fault.target.is_some() => {
                            fault.effect.default_to(process);
                            if !role.name.is_empty()
                                && !layout.holds_data(&role.name)
                                && fault.target != Some(Target::All)
                            {
                                fault.target = Some(Target::Random);
                            }
                        }
                        _ => fault.effect.default_to(ALL),
                    }
                }
                _ => {}
            }
        }
    }

    /// One of these kinds, if the search has any.
    pub(super) fn kind(
        &mut self,
        kinds: &[&'static str],
        rng: &mut ChaCha8Rng,
    ) -> Option<&'static str> {
        let kinds = Vec::from_iter(kinds.iter().copied().filter(|kind| self.has(kind)));
        (!kinds.is_empty()).then(|| self.decks.deal(&kinds.join(" "), &kinds, rng))
    }

    /// Each kind gets its turn, beside others that are drawn by their weights.
    fn mix(&mut self, plan: &Scenario, rng: &mut ChaCha8Rng) -> Vec<Fault> {
        let mut others = self.kinds.clone();
        others.retain(|(kind, _)| !ALONE.contains(kind));
        let first = self.kind(&Vec::from_iter(others.iter().map(|(kind, _)| *kind)), rng);
        others.retain(|(kind, _)| Some(*kind) != first);
        let count = one_of(rng, &[1, 2, 3, 3]);
        let others = others
            .sample_weighted(rng, count - 1, |(_, weight)| *weight)
            .expect("the weights are positive");
        Vec::from_iter(first.into_iter().chain(others.map(|(kind, _)| *kind)))
            .into_iter()
            .map(|kind| self.repeated(kind, count, plan, rng))
            .collect()
    }

    fn crashes(&mut self, plan: &Scenario, rng: &mut ChaCha8Rng) -> Option<Vec<Fault>> {
        let kind = self.kind(&["kill", "power-loss"], rng)?;
        let faults = self.repeatedly(kind, "all", plan, rng);
        Some(match kind == "kill" || !self.has("disk-slow") {
            true => faults,
            false => during_syncs(faults),
        })
    }

    fn restarts(&mut self, plan: &Scenario, rng: &mut ChaCha8Rng) -> Option<Vec<Fault>> {
        let kind = self.kind(&["kill", "kill", "stop"], rng)?;
        let target = match plan.system.has_leader() {
            true => self
                .decks
                .deal("restarted", &["follower", "followers"], rng),
            false => "random",
        };
        Some(self.repeatedly(kind, target, plan, rng))
    }

    /// All actions run often, and a node is killed when its log shows one.
    fn maintenance(&mut self, plan: &Scenario, rng: &mut ChaCha8Rng) -> Option<Vec<Fault>> {
        let kind = self.kind(&["kill"], rng)?;
        let times =
            json!({"at": "1s", "until": text((plan.load.time.as_secs_f64() - self.unit).max(1.1))});
        let mut faults = Vec::from_iter(self.facts.actions.values().map(|action| {
            let table = json!({"kind": "action", "target": "random", "run": tolerant(action), "every": text(self.unit / 2.0), "irregular": true});
            fault(table, &[&times])
        }));
        faults.push(match self.templates.of_maintenance() {
            Some(lines) => fault(json!({
                "kind": kind, "target": "that-node", "when": {"log": lines}, "delay": self.decks.deal("delay", &["3ms", "10ms", "30ms"], rng),
                "for": "100ms", "every": text(self.unit),
            }), &[&times]),
            None => fault(self.table(kind, "random", 0.1, rng), &[&times, &json!({"every": text(0.1 + self.unit), "irregular": true})]),
        });
        Some(faults)
    }

    fn outage(&mut self, plan: &mut Scenario, rng: &mut ChaCha8Rng) -> Option<Vec<Fault>> {
        let kind = self.kind(&["partition", "pause"], rng)?;
        let lasts = LONGEST_OUTAGE.max(3.0 * self.unit);
        plan.load.time = time((1.0 + lasts + 3.0 * self.unit).ceil());
        // Without an election, nobody would take the writes.
        let target = if plan.system.is_promoted() {
            "follower"
        } else {
            leader(plan)
        };
        Some(vec![fault(
            json!({"kind": kind, "target": target, "at": "1s", "for": text(lasts)}),
            &[],
        )])
    }

    fn failovers(&mut self, plan: &mut Scenario, rng: &mut ChaCha8Rng) -> Option<Vec<Fault>> {
        // An operator promotes only once, since the old leader rejoins after the load.
        if plan.system.is_promoted() && !plan.is_attached() {
            let kind = self.kind(&["kill", "partition", "pause"], rng)?;
            return Some(vec![fault(
                json!({
                    "kind": kind, "target": "leader", "at": "2s", "for": text(plan.load.time.as_secs_f64() * 0.7),
                    "promote-after": text(log_uniform(rng, 0.1, 1.0) * self.unit),
                }),
                &[],
            )]);
        }
        let mut kinds = Vec::from_iter(
            ["partition", "pause", "disk-slow"]
                .into_iter()
                .filter(|kind| self.has(kind)),
        );
        kinds.shuffle(rng);
        let (lasts, mut at) = ((2.0 * self.unit).clamp(4.0, LONGEST_OUTAGE), 1.0);
        let faults = Vec::from_iter(kinds.into_iter().map(|kind| {
            let table =
                json!({"kind": kind, "target": leader(plan), "at": text(at), "for": text(lasts)});
            at += lasts + self.unit + self.spent.pause().as_secs_f64();
            fault(table, &[])
        }));
        (!faults.is_empty()).then(|| {
            plan.load.time = time(at.ceil());
            faults
        })
    }

    fn load(&mut self, style: Style, workload: &str, plan: &mut Scenario, rng: &mut ChaCha8Rng) {
        let load = &mut plan.load;
        let properties = Properties::of(workload);
        let (objects, draws) = (properties.objects, &properties.draws);
        let (rate, clients) = match style {
            // A renewal stores nothing, so more of them would show no more.
            _ if objects == Objects::Leases => (100, 20),
            // Isolation fails under contention.
            _ if style == Style::Calm || properties.has_transactions() => (FULL_RATE, 20),
            _ if style.mostly_writes() => (FULL_RATE, 40),
            _ => (one_of(rng, &[150, 500]), one_of(rng, &[5, 10, 20])),
        };
        // An attached system has a rate that its owner agreed to.
        let rate = rate.min(load.rate.unwrap_or(u32::MAX));
        workload.clone_into(&mut load.workload);
        load.rate = Some(rate);
        load.clients = if !plan.system.is_attached() {
            clients
        } else {
            clients.min(load.clients)
        };
        let length = match style {
            Style::Calm => 0.0,
            _ => (log_uniform(rng, 2.0, 6.0) * self.unit * self.slack.max(1.0)).min(60.0),
        };
        load.time = time(length.max(self.spent.least_load().as_secs_f64()).round());
        load.timeout = time(match objects {
            // A holder must give up on its node before the lease runs out.
            Objects::Leases => 1.0,
            _ => (one_of(rng, &[0.5, 1.0, 5.0]) * self.unit).clamp(1.0, 10.0),
        });
        load.cas_keys = self.cas_keys.unwrap_or_default();
        load.cas_percent = if self.cas_keys.is_some() && objects == Objects::Registers {
            one_of(rng, &[0, 30])
        } else {
            0
        };
        let reads = draws.read_percent;
        (load.keys, load.writes_per_key, load.read_percent) = (
            one_of(rng, draws.keys),
            one_of(rng, &(draws.writes_per_key)(rate)),
            // A node that catches up may serve stale reads.
            Some(
                if style.mostly_writes()
                    && (matches!(style, Style::Crashes | Style::Maintenance) || rng.random())
                {
                    reads[0]
                } else {
                    one_of(rng, reads)
                },
            ),
        );
        if objects == Objects::Registers {
            load.revisit_percent = one_of(rng, &[0, 10, 30]);
        }
        if plan.system.is(|system| system.equals) {
            load.clients_ask = match style {
                // Some clients stay with the node that is away.
                Style::Outage | Style::Failovers => Route::Pinned,
                _ => one_of(rng, &[Route::Leader, Route::Pinned, Route::Random]),
            };
        } else if plan.system.is(SystemFile::followers_refuse_reads) && !style.mostly_writes() {
            // One that serves a read all the same may be behind.
            load.clients_ask = self
                .decks
                .deal("route", &[Route::Random, load.clients_ask], rng);
        }
    }

    /// One of `count` kinds, repeated until shortly before the end.
    fn repeated(&self, kind: &str, count: usize, plan: &Scenario, rng: &mut ChaCha8Rng) -> Fault {
        let length = plan.load.time.as_secs_f64();
        let lasts = (log_uniform(rng, 0.1, 4.0).min(log_uniform(rng, 0.1, 4.0)) * self.unit)
            .min(length / 3.0);
        // A shorter one may meet no packet and no sync.
        let lasts = if matches!(kind, "kill" | "stop" | "pause") {
            lasts
        } else {
            lasts.max(0.5)
        };
        let pause = log_uniform(rng, 0.3, 1.5) * self.unit * self.slack * (count as f64).sqrt();
        let at = 0.5 + rng.random_range(0.0..self.unit.min(length / 6.0));
        let mut table = json!({
            "kind": kind, "target": self.target(kind, plan, rng), "at": text(at), "every": text(lasts + pause), "irregular": true,
            "until": text((length - lasts - self.unit).max(at + 0.1)),
        });
        if kind != "action" {
            table["for"] = text(lasts).into();
        }
        if self.spares_majority(plan) {
            table["group"] = "one-at-a-time".into();
        }
        fault(table, &[&self.parameters(kind, rng)])
    }

    pub(super) fn spares_majority(&self, plan: &Scenario) -> bool {
        self.facts.needs_majority
            || plan
                .system
                .is(|system| !system.deploy && !system.allow.contains(&Permission::Majority))
    }

    fn target(&self, kind: &str, plan: &Scenario, rng: &mut ChaCha8Rng) -> &'static str {
        let mut targets = vec!["random"];
        if plan.data_count() > 1 && plan.system.has_leader() {
            targets.extend(["leader", "follower"]);
        }
        if plan.data_count() > 1 && !self.spares_majority(plan) {
            targets.extend(match (kind, plan.data_count()) {
                ("partition", ..4) => ["random", "one-way", "bridge"].as_slice(),
                ("partition", _) => &["halves", "ring", "one-way", "bridge"],
                _ => &["majority", "all", "all"],
            });
        }
        one_of(rng, &targets)
    }

    pub(super) fn parameters(&self, kind: &str, rng: &mut ChaCha8Rng) -> Data {
        match kind {
            "stop" => json!({"grace": text(3.0 * self.unit)}),
            "slow" => json!({"up-to-ms": one_of(rng, &[20, 200])}),
            "hold" => json!({"pass-bytes": one_of(rng, &[0, 0, 2_000])}),
            "loss" => json!({"percent": one_of(rng, &[10, 30])}),
            "disk-slow" => json!({"sync-ms": one_of(rng, &[50, 300, 2_000])}),
            "throttle" => json!({"kbit-per-s": one_of(rng, &[100, 1_000])}),
            "damage" => {
                json!({"files": self.facts.files, one_of(rng, &["flip-bits", "cut-bytes"]): one_of(rng, &[1, 64])})
            }
            "clock" => json!({"by-ms": one_of(rng, &[-10_000, -200, 200, 10_000])}),
            "action" => {
                json!({"run": tolerant(one_of(rng, &Vec::from_iter(self.facts.actions.values())).as_str())})
            }
            _ => Data::Null,
        }
    }

    fn add_trigger(&mut self, plan: &mut Scenario, rng: &mut ChaCha8Rng) {
        let Some(kind) = self.kind(&["kill", "kill", "stop", "pause"], rng) else {
            return;
        };
        let when = match self
            .templates
            .rare(rng)
            .filter(|(_, causes)| causes.iter().all(|cause| !ALONE.contains(&cause.kind())))
            .filter(|_| rng.random_ratio(3, 4) && !plan.in_docker())
        {
            Some((template, causes)) => {
                plan.faults = causes.to_vec();
                let ends = causes
                    .iter()
                    .map(|cause| cause.at + cause.lasts + time(2.0 * self.unit));
                plan.load.time = ends.fold(plan.load.time, Ord::max);
                self.pace(plan);
                json!({"log": template})
            }
            None => one_of(rng, &["new-leader", "starting"]).into(),
        };
        let lasts = log_uniform(rng, 0.1, 1.0) * self.unit;
        let table = json!({
            "kind": kind, "target": "that-node", "when": when, "delay": one_of(rng, &["0ms", "0ms", "3ms", "30ms"]), "at": "500ms",
            "for": text(lasts), "every": text(lasts + self.unit * self.slack), "until": text((self.expected(plan).as_secs_f64() - lasts).max(1.0)),
        });
        plan.faults
            .push(fault(table, &[&self.parameters(kind, rng)]));
    }
}
