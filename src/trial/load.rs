//! The load of a trial.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use workloads::{Options, Workload};

use crate::settings::{Span, is_default};
use crate::systems::client::Route;
use crate::systems::workload::Objects;

/// The default of `recovery`.
pub(crate) const RECOVERY: Duration = Duration::from_secs(10);

/// The workload, its clients and its duration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct Load {
    /// The workload's name; `schism list workloads` has them.
    pub workload: String,
    /// Further workloads that run at the same time, each with its own clients, keys and checkers: `set`, `log`, `queue`, `watch`,
    /// `lease`, `append` and `counter`. They share half of the rate.
    #[serde(skip_serializing_if = "is_default")]
    pub beside: Vec<String>,
    /// The number of concurrent clients.
    pub clients: u32,
    /// The duration of the load, without the final reads.
    #[serde(with = "humantime_serde")]
    #[schemars(with = "String")]
    pub time: Duration,
    /// The operations a second of all clients together, in an open loop: one begins on schedule if
    /// any client is free. By default, each client sends its next request as soon as it has a
    /// response.
    pub rate: Option<u32>,
    /// How long one operation may take.
    #[serde(with = "humantime_serde")]
    #[schemars(with = "String")]
    pub timeout: Duration,
    /// The node to which a client sends its requests.
    pub clients_ask: Route,
    /// The percentage of operations that are reads. Default: 50, or 10 on sets, which are read
    /// whole. Below 10, half of the operations on sets are reads until one returns an element.
    pub read_percent: Option<u8>,
    /// The percentage of the writes to registers that are compare-and-sets.
    #[serde(skip_serializing_if = "is_default")]
    pub cas_percent: u8,
    /// The share of decrements among the changes of counters, in percent.
    #[serde(skip_serializing_if = "is_default")]
    pub decrement_percent: u8,
    /// How many registers are in use at a time.
    pub keys: usize,
    /// The number of writes after which a register is replaced by a fresh one.
    pub writes_per_key: u32,
    /// How long the nodes get, after the faults are healed, to settle and take a write. By
    /// default 10 s for the reference nodes, and 60 s for other systems.
    pub(crate) recovery: Option<Span>,
    /// End the load as soon as an operation on a register proves a violation of linearizability.
    /// The final reads and the checks follow as usual.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub stop_on_first: bool,
    /// End the load 2 s after the last fault is healed and writes are acknowledged again. `time` is then the
    /// longest that it takes.
    #[serde(skip_serializing_if = "is_default")]
    pub until_recovered: bool,
    /// The percentage of clients that stay with their leader while it is partitioned or paused, whatever it
    /// answers. Default: 34, or 0 for the reference nodes and in a drill.
    pub stay_percent: Option<u8>,
    /// With the workloads `register` and `mixed`: the percentage of operations that read an earlier key again.
    #[serde(skip_serializing_if = "is_default")]
    pub revisit_percent: u8,
    /// With the workload `register`: the percentage of operations that delete a key.
    #[serde(skip_serializing_if = "is_default")]
    pub delete_percent: u8,
    /// The registers that get compare-and-sets. Default: `any`.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) cas_keys: CasKeys,
    /// Whether a partitioned node gets only reads, from just before its partition. A pending write can hide stale reads.
    #[serde(skip_serializing_if = "is_default")]
    pub cut_off_only_reads: bool,
    /// The percentage of writes whose client may hang up before the response, one at a time.
    #[serde(skip_serializing_if = "is_default")]
    pub abandon_percent: u8,
    /// With crashes `during = ["compaction"]`: the size of the values that fill the logs. They are strings of digits.
    #[serde(skip_serializing_if = "is_default")]
    pub large_kb: u32,
}

/// The registers that get compare-and-sets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum CasKeys {
    /// Absent ones, too. The client needs `create`.
    #[default]
    Any,
    /// Those that have a value.
    Present,
    /// Keys of their own, which get no plain writes.
    Own,
}

impl Default for Load {
    fn default() -> Self {
        Self {
            workload: "mixed".into(),
            clients: 20,
            beside: Vec::new(),
            time: Duration::from_secs(5),
            rate: None,
            timeout: Duration::from_millis(500),
            clients_ask: Route::Leader,
            read_percent: None,
            cas_percent: 0,
            decrement_percent: 0,
            keys: 10,
            writes_per_key: 50,
            recovery: None,
            stop_on_first: false,
            until_recovered: false,
            stay_percent: None,
            revisit_percent: 0,
            delete_percent: 0,
            cas_keys: CasKeys::Any,
            cut_off_only_reads: false,
            abandon_percent: 0,
            large_kb: 0,
        }
    }
}

impl Load {
    pub(crate) fn objects(&self) -> Objects {
        Objects::of(&self.workload)
    }

    pub(crate) fn has_registers(&self) -> bool {
        matches!(
            self.objects(),
            Objects::Registers | Objects::RegistersAndSets
        )
    }

    pub(crate) fn recovery(&self) -> Duration {
        self.recovery.map_or(RECOVERY, |span| span.0)
    }

    /// The generator and the checkers.
    pub(crate) fn build(&self) -> Workload {
        self.build_for(0, false)
    }

    /// The same, with enough live keys for every shard. With `keeps_sets` no set is retired, so that a job is read however late it runs.
    pub(crate) fn build_for(&self, shards: usize, keeps_sets: bool) -> Workload {
        let default = Options::default();
        let read_percent = self.read_percent.map(u32::from);
        // Where there are registers too, the share is theirs.
        let of_sets = read_percent.filter(|_| self.objects() == Objects::Sets);
        let options = Options {
            read_percent: read_percent.unwrap_or(default.read_percent),
            read_set_percent: of_sets.unwrap_or(default.read_set_percent),
            cas_percent: self.cas_percent.into(),
            decrement_percent: self.decrement_percent.into(),
            active_keys: self.keys.max(2 * shards),
            active_sets: default.active_sets.max(2 * shards),
            adds_per_set: if keeps_sets {
                u32::MAX
            } else {
                default.adds_per_set
            },
            writes_per_key: self.writes_per_key,
            ..default
        };
        let about = workloads::find(&self.workload);
        about
            .expect("a validated load names a workload that exists")
            .build(&options)
    }

    /// Checks what the form of a trial file alone does not say.
    pub(crate) fn validate(&self) -> Result<(), String> {
        if self.clients == 0 {
            return Err("load.clients is 0: at least one client must ask something".into());
        }
        for (name, number, most) in [
            ("clients", u64::from(self.clients), 10_000),
            ("rate", u64::from(self.rate.unwrap_or(1)), 10_000_000),
            ("large-kb", self.large_kb.into(), 4096),
            ("keys", self.keys as u64, 1_000_000),
        ] {
            if number > most {
                return Err(format!("load.{name} is {number}: at most {most}"));
            }
        }
        if self.time.is_zero() || self.timeout.is_zero() {
            return Err("load.time and load.timeout must be longer than 0s".into());
        }
        for (name, percent) in [
            ("read", self.read_percent.unwrap_or(0)),
            ("abandon", self.abandon_percent),
            ("cas", self.cas_percent),
            ("stay", self.stay_percent.unwrap_or(0)),
            ("revisit", self.revisit_percent),
            ("decrement", self.decrement_percent),
        ] {
            if percent > 100 {
                return Err(format!("load.{name}-percent is {percent}: at most 100"));
            }
        }
        if self.keys == 0 || self.writes_per_key == 0 {
            return Err("load.keys and load.writes-per-key must be at least 1".into());
        }
        if self.revisit_percent > 0 && !self.has_registers() {
            return Err(
                "load.revisit-percent is for the workloads register and mixed; remove it".into(),
            );
        }
        if self.delete_percent > 30 || self.delete_percent > 0 && !self.has_registers() {
            return Err("load.delete-percent is for registers, and at most 30".into());
        }
        if self.rate == Some(0) {
            return Err("load.rate must be above 0 operations a second".into());
        }
        Ok(())
    }
}
