//! The metrics of a verdict that reports read. Checkers write them by name; a test compares the names.

use super::verdict::RunVerdict;

macro_rules! metrics {
    ($($checker:literal { $($metric:ident = $name:literal,)* })*) => {
        /// An integer among the figures of a checker.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Metric { $($($metric,)*)* }

        impl Metric {
            #[cfg(test)]
            const ALL: &[Self] = &[$($(Self::$metric,)*)*];

            /// Its checker, and its name in `verdict.json`.
            pub(super) fn path(self) -> (&'static str, &'static str) {
                match self { $($(Self::$metric => ($checker, $name),)*)* }
            }
        }
    };
}

/// How many nodes did not recover. Only a run with such nodes has this figure.
pub(super) const UNRECOVERED: (&str, &str) = ("recovers", "unrecovered_nodes");

metrics! {
    "availability" {
        AnsweredPermille = "answered_permille",
        LoadMs = "load_ms",
        ReadP50Us = "read_p50_us",
        ReadP99Us = "read_p99_us",
        WritableAfterPermille = "writable_after_permille",
        WritableBeforePermille = "writable_before_permille",
        WritableDuringPermille = "writable_during_permille",
        WritablePermille = "writable_permille",
        WriteP50Us = "write_p50_us",
        WriteP99Us = "write_p99_us",
        WritesOk = "writes_ok",
    }
    "linearizable" {
        Contradictions = "contradictions",
        Objects = "keys",
        OperationsChecked = "ops_checked",
    }
    "loss" {
        Acknowledged = "acknowledged",
        Lost = "lost",
    }
    "stale" {
        BehindMaxUs = "behind_max_us",
        ReadsJudged = "reads_judged",
        StaleReads = "stale_reads",
    }
}

impl RunVerdict {
    pub(crate) fn metric(&self, metric: Metric) -> Option<i64> {
        let (checker, name) = metric.path();
        self.figure(checker, name)
    }

    /// The same, or 0.
    pub(crate) fn total(&self, metric: Metric) -> i64 {
        self.metric(metric).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use checkers::history::notation::h;
    use checkers::{About, Budget};

    use super::*;

    #[test]
    fn checkers_write_every_metric() {
        let history = h(
            "n:phase=load 0:w1 0:ok +500 n:kill n:kill 0:w2 0:ok +500 n:start n:start 1:r 1:ok=1 \
             +500 n:phase=heal 9:fr%n1 9:ok=1%n1",
        );
        for (checker, name) in Metric::ALL.iter().map(|metric| metric.path()) {
            let judge = (About::find(checker).expect(checker).build)();
            let report = judge.check(&history, &Budget::unlimited());
            assert!(report.number(name).is_some(), "{checker} has no {name}");
        }
    }
}
