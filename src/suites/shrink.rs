//! The smallest trial that still shows what a larger one showed.
//!
//! This module only lists smaller trials and the order in which they are tried; the caller runs them.

pub(super) mod rounds;

use std::time::Duration;

use crate::nemesis::fault::Trigger;
use crate::trial::Scenario;

/// How long a fault or a load lasts once the fault that ended it is gone.
const UNPACED: Duration = Duration::from_secs(5);

/// No load is made shorter than this.
const SHORTEST: Duration = Duration::from_millis(50);

/// A slower load than this, in operations a second, is not tried.
const SLOWEST: u32 = 10;

/// What a closed loop is replaced with first, in operations a second.
const PACED: u32 = 1_000;

/// Makes a trial smaller, step by step, as long as `shows` finds a seed with which the rest still
/// shows it. Returns the smallest that was found.
///
/// **Cost**: each step halves or removes something, so the number of trials grows with the
/// logarithm of each number in the trial, times how often removing one thing makes another
/// removable; `shows` may answer none to everything to end it.
pub(crate) fn smallest(
    trial: &Scenario,
    mut shows: impl FnMut(&Scenario) -> Option<u64>,
) -> Scenario {
    let mut smallest = trial.clone();
    loop {
        let mut progressed = false;
        for change in CHANGES {
            // What worked once is done again before anything else is tried.
            let mut place = 0;
            while let Some(smaller) = change(&smallest, place) {
                if smaller == smallest {
                    break;
                }
                // What cannot be carried out shows nothing.
                match smaller.validate().ok().and_then(|()| shows(&smaller)) {
                    Some(seed) => {
                        smallest = Scenario { seed, ..smaller };
                        progressed = true;
                    }
                    None => place += 1,
                }
            }
        }
        if !progressed {
            return smallest;
        }
    }
}

/// Returns the valid trials that are one step smaller. Unless it `is_thorough`, only rounds, faults and workloads are removed.
pub(super) fn candidates(trial: &Scenario, is_thorough: bool) -> Vec<Scenario> {
    let changes = if is_thorough { &CHANGES } else { &CHANGES[..4] };
    let all = changes.iter().flat_map(|change| {
        (0..).map_while(move |place| change(trial, place).filter(|smaller| smaller != trial))
    });
    all.filter(|smaller| smaller.validate().is_ok()).collect()
}

/// A trial made smaller at some place: the first, the second and so on; none if there is no
/// such place.
type Change = fn(&Scenario, usize) -> Option<Scenario>;

/// What matters most to a reader first.
const CHANGES: [Change; 15] = [
    rounds::fewer,
    rounds::plainer,
    rounds::fewer_workloads,
    without_fault,
    fault_once,
    fault_without_promotion,
    shorter,
    fewer_nodes,
    fewer_clients,
    fewer_keys,
    no_longer_than_faults,
    slower,
    sooner,
    fault_shorter,
    without_cas,
];

fn changed(plan: &Scenario, change: impl FnOnce(&mut Scenario)) -> Scenario {
    let mut smaller = plan.clone();
    change(&mut smaller);
    smaller
}

/// The only place there is.
fn once(place: usize, smaller: Option<Scenario>) -> Option<Scenario> {
    smaller.filter(|_| place == 0)
}

/// The faults that waited for it take its place.
pub(super) fn without_fault(plan: &Scenario, place: usize) -> Option<Scenario> {
    plan.faults.get(place)?;
    Some(changed(plan, |smaller| {
        let gone = smaller.faults.remove(place);
        if smaller.faults.is_empty() && std::mem::take(&mut smaller.load.until_recovered) {
            smaller.load.time = smaller.load.time.min(UNPACED);
        }
        let Some(name) = &gone.reaction.name else {
            return;
        };
        let names_it = |trigger: &mut Trigger| trigger.fault() == Some(name);
        for fault in &mut smaller.faults {
            let reaction = &mut fault.reaction;
            if reaction.when.take_if(names_it).is_some() {
                (reaction.when, reaction.delay, fault.at) =
                    (gone.reaction.when.clone(), gone.reaction.delay, gone.at);
            }
            if reaction.heal_when.take_if(names_it).is_some() {
                (reaction.heal_delay, fault.lasts) = (None, fault.lasts.min(UNPACED));
            }
            reaction.except.take_if(|except| except == name);
        }
    }))
}

fn fault_once(plan: &Scenario, place: usize) -> Option<Scenario> {
    let mut repeated = (0..plan.faults.len()).filter(|&at| plan.faults[at].every.is_some());
    let at = repeated.nth(place)?;
    Some(changed(plan, |smaller| smaller.faults[at].every = None))
}

fn fault_without_promotion(plan: &Scenario, place: usize) -> Option<Scenario> {
    let mut promoted = (0..plan.faults.len()).filter(|&at| plan.faults[at].promote_after.is_some());
    let at = promoted.nth(place)?;
    Some(changed(plan, |smaller| {
        smaller.faults[at].promote_after = None
    }))
}

fn fewer_nodes(plan: &Scenario, place: usize) -> Option<Scenario> {
    // Those that switches name may be needed.
    let nodes = (2..plan.lab_size().filter(|_| plan.can_resize())?).nth(place)?;
    Some(changed(plan, |smaller| smaller.resize(nodes)))
}

/// Smaller numbers: one, then halfway there, a quarter off, one less.
fn less(number: u64, place: usize) -> Option<u64> {
    let mut all = vec![1, number / 2, number - number / 4, number.saturating_sub(1)];
    all.retain(|&smaller| smaller >= 1 && smaller < number);
    all.sort_unstable();
    all.dedup();
    all.get(place).copied()
}

fn fewer_clients(plan: &Scenario, place: usize) -> Option<Scenario> {
    let clients = less(plan.load.clients.into(), place)?;
    let clients = u32::try_from(clients).ok()?;
    Some(changed(plan, |smaller| smaller.load.clients = clients))
}

fn fewer_keys(plan: &Scenario, place: usize) -> Option<Scenario> {
    let keys = less(plan.load.keys as u64, place)?;
    let keys = usize::try_from(keys).ok()?;
    Some(changed(plan, |smaller| smaller.load.keys = keys))
}

fn shorter(plan: &Scenario, place: usize) -> Option<Scenario> {
    // If the load ends after its faults, its time is only a bound.
    let time = (!plan.ends_after_faults()).then_some(plan.load.time)?;
    let shares = [time / 4, time / 2, time - time / 4, time - time / 10];
    let shorter = rounded(*shares.get(place)?);
    let shorter = (shorter >= SHORTEST && shorter < time).then_some(shorter)?;
    Some(changed(plan, |smaller| smaller.load.time = shorter))
}

fn no_longer_than_faults(plan: &Scenario, place: usize) -> Option<Scenario> {
    let ends = plan.faults.iter().map(|fault| fault.at + fault.lasts);
    let end = ends.max().filter(|_| !plan.ends_after_faults())?;
    let shorter = (end < plan.load.time).then_some(end);
    once(
        place,
        shorter.map(|end| changed(plan, |smaller| smaller.load.time = end)),
    )
}

fn slower(plan: &Scenario, place: usize) -> Option<Scenario> {
    let rate = match plan.load.rate {
        None => PACED,
        Some(rate) => rate / 2,
    };
    let slower = (rate >= SLOWEST).then_some(rate);
    once(
        place,
        slower.map(|rate| changed(plan, |smaller| smaller.load.rate = Some(rate))),
    )
}

/// All that happens after some moment happens earlier, and the load ends as much earlier.
fn sooner(plan: &Scenario, place: usize) -> Option<Scenario> {
    let fault = plan.faults.get(place)?;
    let by = rounded(fault.at / 2);
    (!by.is_zero()).then_some(())?;
    Some(changed(plan, |smaller| {
        let from = fault.at;
        for fault in smaller.faults.iter_mut().filter(|fault| fault.at >= from) {
            fault.at -= by;
        }
        smaller.load.time = smaller.load.time.saturating_sub(by).max(SHORTEST);
    }))
}

fn fault_shorter(plan: &Scenario, place: usize) -> Option<Scenario> {
    let fault = plan.faults.get(place)?;
    let lasts = rounded(fault.lasts / 2);
    // An operator who promotes does so while the fault lasts.
    let least = fault.promote_after.unwrap_or_default().max(SHORTEST);
    if lasts <= least {
        // At least what comes after is looked at.
        return fault_shorter(plan, place + 1);
    }
    Some(changed(plan, |smaller| smaller.faults[place].lasts = lasts))
}

fn without_cas(plan: &Scenario, place: usize) -> Option<Scenario> {
    let has = plan.load.cas_percent > 0;
    let without = has.then(|| changed(plan, |smaller| smaller.load.cas_percent = 0));
    once(place, without)
}

/// Whole hundredths of a second, so that the file reads well.
fn rounded(time: Duration) -> Duration {
    let hundredths = time.as_millis() / 10;
    Duration::from_millis(
        u64::try_from(hundredths)
            .unwrap_or(u64::MAX)
            .saturating_mul(10),
    )
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn trial() -> Scenario {
        let text = "name = \"large\"\nseed = 3\n[load]\nworkload = \"register\"\nclients = 20\n\
                    time = \"10s\"\n[[fault]]\nkind = \"pause\"\ntarget = \"random\"\nat = \"1s\"\n\
                    for = \"1s\"\nevery = \"3s\"\n[[fault]]\nkind = \"kill\"\ntarget = \"leader\"\n\
                    at = \"4s\"\nfor = \"2s\"\npromote-after = \"500ms\"\n";
        Scenario::parse(text, Path::new("large.toml")).expect("it is a trial")
    }

    #[test]
    fn what_matters_is_left_and_nothing_else() {
        // It takes a kill with a promotion, three clients and a load of at least two seconds.
        let mut tried = 0;
        let mut shows = |plan: &Scenario| {
            tried += 1;
            let kill = plan.faults.iter().any(|f| f.promote_after.is_some());
            let enough = plan.load.clients >= 3 && plan.load.time >= Duration::from_secs(2);
            (kill && enough).then_some(plan.seed + 1)
        };
        let least = smallest(&trial(), &mut shows);
        assert_eq!(least.faults.len(), 1, "{}", least.to_toml());
        assert_eq!(least.load.clients, 3);
        assert_eq!(least.load.keys, 1);
        assert_eq!(least.node_count(), 2);
        assert!(least.load.rate.is_some_and(|rate| rate < 2 * SLOWEST));
        assert!(
            least.load.time < Duration::from_millis(2_500),
            "{:?}",
            least.load.time
        );
        assert!(
            least.faults[0].lasts <= Duration::from_secs(1),
            "{:?}",
            least.faults
        );
        assert!(least.seed > 3, "the seed is the one that showed it");
        assert!(tried < 200, "{tried}");
        // It is a trial that can be read again.
        let again = Scenario::parse(&least.to_toml(), Path::new("least.toml"));
        assert_eq!(again.expect("it is a trial"), least);
    }

    #[test]
    fn any_link_of_a_chain_of_faults_can_go() {
        let text = std::fs::read_to_string("trials/standard/leader/3-old-leader-returns.toml");
        let chain = Scenario::parse(&text.unwrap(), Path::new("chain.toml")).unwrap();
        for name in ["cut", "lag", "kill"] {
            let has_it = |plan: &Scenario| {
                plan.faults
                    .iter()
                    .any(|fault| fault.reaction.name.as_deref() == Some(name))
            };
            let least = smallest(&chain, |plan| has_it(plan).then_some(1));
            assert_eq!(least.faults.len(), 1, "{}", least.to_toml());
        }
        let calm = smallest(&chain, |plan| (plan.load.time >= UNPACED).then_some(1));
        assert_eq!((calm.faults.len(), calm.load.time), (0, UNPACED));
    }

    #[test]
    fn where_nothing_smaller_shows_it_nothing_changes() {
        let trial = trial();
        assert_eq!(smallest(&trial, |_| None), trial);
    }
}
