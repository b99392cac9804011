//! How many labs run at a time. It begins with one, grows by what those under load use, and shrinks under overload.

use std::num::NonZero;

/// The share of the CPU time that labs should take together. The rest is for starts and elections.
const TARGET_PERCENT: u64 = 75;
const CALM_TARGET_PERCENT: u64 = 100;
const OVERLOAD_PERCENT: u64 = 95;
const MOST_PER_CORE: usize = 8;
/// The number of labs is multiplied by at most this in one step. Beyond two for each core, it grows by that fraction.
const GROWTH: usize = 4;
/// How many samples it takes to add labs, and how many overloaded ones in a row to remove some.
const TO_GROW: usize = 2;
const TO_SHRINK: usize = 8;
/// Beside other programs: the percentage of CPU time that labs compete for, and the most labs per core.
const CONTESTED: (u64, usize) = (55, 3);
const RESERVE_MB: u64 = 512;

#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub busy_percent: u64,
    /// The part of it that the labs took, if that is known.
    pub own_percent: Option<u64>,
    pub free_mb: u64,
}

impl Sample {
    pub(super) fn is_overloaded(self) -> bool {
        self.busy_percent >= OVERLOAD_PERCENT || self.free_mb < RESERVE_MB
    }
}

pub(crate) struct Capacity {
    limit: usize,
    /// The highest limit so far.
    pub peak: usize,
    cores: usize,
    /// None if the user chose the limit.
    most: Option<usize>,
    target_percent: u64,
    free_before_mb: u64,
    /// The most that a lab has taken.
    each_mb: u64,
    /// The latest samples in which all labs were under load.
    busy: Vec<u64>,
    overloaded: usize,
    /// The number of labs at the last overload. More labs than fit get less done.
    too_many: usize,
    /// The number of labs that left CPU time and memory to spare in the last sample, or zero.
    idle_labs: usize,
}

impl Capacity {
    pub(super) fn new(
        jobs: Option<NonZero<usize>>,
        is_calm: bool,
        cores: usize,
        free_mb: u64,
    ) -> Self {
        Self {
            limit: jobs.map_or(1, NonZero::get),
            peak: jobs.map_or(1, NonZero::get),
            most: jobs.is_none().then_some(cores * MOST_PER_CORE),
            target_percent: if is_calm {
                CALM_TARGET_PERCENT
            } else {
                TARGET_PERCENT
            },
            free_before_mb: free_mb,
            cores,
            each_mb: 64,
            busy: Vec::new(),
            overloaded: 0,
            too_many: usize::MAX,
            idle_labs: 0,
        }
    }

    /// Allows at most this many labs, unless the user chose.
    pub(crate) fn restrict(&mut self, to: Option<usize>) {
        self.most = self.most.map(|most| to.map_or(most, |to| to.min(most)));
    }

    /// Begins with as many labs as an earlier runner found room for, unless the user chose. Finding that anew takes
    /// longer than a short follow-up has.
    pub(crate) fn resume(&mut self, labs: usize) {
        self.limit = self.most.map_or(self.limit, |most| labs.clamp(1, most));
    }

    /// Whether another lab may start. Those that are `waiting` do not count while the machine has CPU time and memory to spare.
    /// They give way one at a time, since only a later sample shows what the new lab takes.
    pub(super) fn has_room(&self, running: usize, waiting: usize) -> bool {
        let has_spare = running <= self.idle_labs;
        running < self.limit + waiting.min(self.limit) * usize::from(has_spare)
    }

    pub(super) fn limit(&self) -> usize {
        self.limit
    }

    /// Whether so few labs need not give way to other programs.
    pub(super) fn may_compete(&self, running: usize) -> bool {
        self.most.is_some() && running <= self.cores * CONTESTED.1
    }

    /// `are_loaded`: each of the running labs has come as far as a load, so that the sample shows what it needs.
    pub(super) fn learn(&mut self, mut sample: Sample, running: usize, are_loaded: bool) {
        let Some(mut most) = self.most.filter(|_| running > 0) else {
            return;
        };
        // Waits count less on a busy machine, so more labs would only prolong them, whoever keeps it busy.
        let is_idle = sample.busy_percent < TARGET_PERCENT;
        if let Some(own) = sample
            .own_percent
            .map(|own| own * TARGET_PERCENT / CONTESTED.0)
            && own < sample.busy_percent
            && !is_idle
            && self.may_compete(running)
        {
            (sample.busy_percent, most) = (own, most.min(self.cores * CONTESTED.1));
        }
        let labs = running as u64;
        self.each_mb = self
            .each_mb
            .max(self.free_before_mb.saturating_sub(sample.free_mb) / labs);
        let has_spare = is_idle && are_loaded && sample.free_mb > RESERVE_MB + self.each_mb * 2;
        self.idle_labs = if has_spare { running } else { 0 };
        self.overloaded = if sample.is_overloaded() {
            self.overloaded + 1
        } else {
            0
        };
        if self.overloaded >= TO_SHRINK && running <= self.limit {
            self.too_many = running;
            // A lab mostly waits, so each core keeps one even if other programs cause the load.
            let least = if sample.free_mb < RESERVE_MB {
                1
            } else {
                running.min(self.cores)
            };
            (self.limit, self.overloaded) = ((running * 3 / 4).max(least), 0);
        }
        if !are_loaded || running < self.limit {
            return self.busy.clear();
        }
        self.busy.push(sample.busy_percent);
        // The more there are, the longer a lull must last to be believed.
        let Some(from) = self
            .busy
            .len()
            .checked_sub(TO_GROW.max(running.min(TO_SHRINK)))
        else {
            return;
        };
        self.busy.drain(..from);
        let busy = (self.busy.iter().sum::<u64>() / self.busy.len() as u64).max(1);
        // Other programs may be what keeps the machine busy.
        let by_cpu = (labs * self.target_percent / busy).max(labs + u64::from(busy < 45));
        // Servers grow while they run.
        let by_memory = labs + sample.free_mb.saturating_sub(RESERVE_MB) / (self.each_mb * 2);
        let mut fit = usize::try_from(by_cpu.min(by_memory)).unwrap_or(most);
        // Labs wait for their timeouts together, so only a deep lull shows that the work has changed.
        if busy * 2 > self.target_percent {
            fit = fit.min(self.too_many - 1);
        }
        if fit > running {
            // No trial is taken back, and long ones would share the cores for minutes.
            let step = (running * GROWTH)
                .min(self.cores * 2)
                .max(running + (running / GROWTH).max(1));
            self.limit = fit.min(step).min(most);
            self.peak = self.peak.max(self.limit);
            self.busy.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The limit in the end, if each lab takes this much and the machine has 8 GB.
    fn settled(capacity: &mut Capacity, percent: u64, mb: u64, are_loaded: bool) -> usize {
        for _ in 0..100 {
            let labs = capacity.limit() as u64;
            let sample = Sample {
                busy_percent: (labs * percent).min(100),
                own_percent: Some((labs * percent).min(100)),
                free_mb: 8000_u64.saturating_sub(labs * mb),
            };
            capacity.learn(sample, capacity.limit(), are_loaded);
        }
        capacity.limit()
    }

    #[test]
    fn the_limit_follows_what_a_lab_uses() {
        for (percent, mb, are_loaded, labs) in [
            (2, 100, true, 16),
            (15, 100, true, 5),
            (60, 100, true, 1),
            (2, 2000, true, 2),
            (2, 100, false, 1),
        ] {
            assert_eq!(
                settled(
                    &mut Capacity::new(None, false, 2, 8000),
                    percent,
                    mb,
                    are_loaded
                ),
                labs,
                "{percent} {mb}"
            );
        }
    }

    #[test]
    fn labs_take_their_share_of_a_machine_that_others_keep_busy() {
        let labs = |percent| {
            let mut capacity = Capacity::new(None, false, 2, 8000);
            for _ in 0..100 {
                let own_percent = Some(capacity.limit() as u64 * percent);
                capacity.learn(
                    Sample {
                        busy_percent: 100,
                        own_percent,
                        free_mb: 8000,
                    },
                    capacity.limit(),
                    true,
                );
            }
            capacity.limit()
        };
        assert_eq!([1, 13, 50].map(labs), [6, 4, 1]);
    }

    #[test]
    fn waiting_labs_give_way_one_at_a_time_and_only_if_the_machine_is_idle() {
        let labs = |(busy_percent, are_loaded)| {
            let mut capacity = Capacity::new(None, false, 2, 8000);
            capacity.resume(8);
            let sample = Sample {
                busy_percent,
                own_percent: Some(10),
                free_mb: 8000,
            };
            capacity.learn(sample, 8, are_loaded);
            (8..20).find(|labs| !capacity.has_room(*labs, 8)).unwrap()
        };
        assert_eq!([(10, true), (10, false), (100, true)].map(labs), [9, 8, 8]);
    }

    #[test]
    fn a_later_runner_begins_with_the_labs_of_an_earlier_one_unless_the_user_chose() {
        let mut earlier = Capacity::new(None, false, 2, 8000);
        assert_eq!(
            [15, 20].map(|percent| settled(&mut earlier, percent, 100, true)),
            [5, 3]
        );
        for (jobs, labs) in [(None, 5), (NonZero::new(2), 2)] {
            let mut later = Capacity::new(jobs, false, 2, 8000);
            later.resume(earlier.peak);
            assert_eq!(later.limit(), labs);
        }
    }

    #[test]
    fn a_lull_does_not_bring_an_overload_back() {
        let mut capacity = Capacity::new(None, false, 2, 8000);
        assert_eq!(
            [15, 20, 13, 5].map(|percent| settled(&mut capacity, percent, 100, true)),
            [5, 3, 4, 8]
        );
    }

    #[test]
    fn runs_without_faults_keep_no_reserve() {
        let labs = |is_calm| settled(&mut Capacity::new(None, is_calm, 2, 8000), 30, 100, true);
        assert_eq!([false, true].map(labs), [2, 3]);
    }

    #[test]
    fn it_backs_off_under_overload_unless_the_user_chose() {
        for (jobs, labs) in [(None, 2), (NonZero::new(6), 6)] {
            let mut capacity = Capacity::new(jobs, false, 2, 8000);
            settled(&mut capacity, 2, 100, true);
            assert_eq!(settled(&mut capacity, 40, 100, true), labs);
        }
    }
}
