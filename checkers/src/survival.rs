//! Whether the nodes survived a run and recovered from its faults. Clients cannot tell a crash from
//! a partition, so these checkers read what the run observed: the nemesis's event `evidence`.

use crate::calls::Calls;
use crate::calls::functions::Access;
use crate::history::{Kind, Value};
use crate::{Anomaly, Budget, Checker, Report, Verdict};

/// No process ends without a fault to explain it.
pub(crate) struct NoCrash;

/// A write succeeds after all faults are healed.
pub(crate) struct Recovers;

/// A connected majority takes writes without its leader. Only a trial has the bound, so the harness decides it.
pub(crate) struct FailsOver;

impl Checker for FailsOver {
    fn name(&self) -> &str {
        "fails-over"
    }

    fn judge(&self, _: &Calls, _: &Budget) -> Report {
        Report::undecided(
            self.name(),
            "it needs a run in which the leader is away for longer than timing.failover-within",
        )
    }
}

/// A part of the evidence, and the index of its event.
fn evidence<'c>(calls: &'c Calls, part: &str) -> Option<(usize, &'c Value)> {
    let event = calls.nemesis().iter().rfind(|op| op.f == "evidence")?;
    Some((event.index, event.value.get(part)?))
}

fn text<'v>(value: &'v Value, name: &str) -> Option<&'v str> {
    value.get(name)?.as_str()
}

fn number(value: &Value, name: &str) -> i64 {
    value.get(name).and_then(Value::as_int).unwrap_or(0)
}

fn list<'v>(value: &'v Value, name: &str) -> &'v [Value] {
    value.get(name).and_then(Value::as_list).unwrap_or_default()
}

impl Checker for NoCrash {
    fn name(&self) -> &str {
        "no-crash"
    }

    fn judge(&self, calls: &Calls, _: &Budget) -> Report {
        let seen = evidence(calls, "seen").filter(|(_, seen)| number(seen, "nodes") > 0);
        let Some((index, seen)) = seen else {
            return Report::undecided(
                self.name(),
                "the nodes were not observed; only a run does that",
            );
        };
        let crashes = list(seen, "crashes");
        let mut report = match (crashes, text(seen, "unobserved")) {
            ([], None) => Report::new(self.name(), Verdict::Held),
            ([], Some(why)) => Report::undecided(self.name(), why),
            _ => Report::new(self.name(), Verdict::Violated),
        };
        report.anomalies.extend(crashes.iter().map(|crash| {
            let [node, how] = ["node", "how"].map(|name| text(crash, name).unwrap_or_default());
            let log = list(crash, "log").iter().filter_map(Value::as_str);
            let log = log.map(|line| format!("log of {node}: {line}"));
            let end = format!("{node} crashed: {how}, and no fault ended it.");
            Anomaly {
                name: "crash".to_owned(),
                key: Some(Value::str(node)),
                ops: vec![index],
                because: log.chain([end]).collect(),
                cycle: Vec::new(),
            }
        }));
        report.figure("nodes", number(seen, "nodes"));
        report.figure("crashes", crashes.len());
        report
    }
}

impl Checker for Recovers {
    fn name(&self) -> &str {
        "recovers"
    }

    fn judge(&self, calls: &Calls, _: &Budget) -> Report {
        let tried = evidence(calls, "writes").filter(|(_, writes)| number(writes, "attempts") > 0);
        let Some((index, writes)) = tried else {
            return Report::undecided(self.name(), "no write was tried after healing");
        };
        let (attempts, after_ms) = (number(writes, "attempts"), number(writes, "after-ms"));
        let error = text(writes, "error").unwrap_or_default();
        let wrote = |(access, outcome)| (access, outcome) == (Access::Writes, &Kind::Ok);
        let mut report = if let Some(Value::Map(lapses)) = writes.get("lapses")
            && !lapses.is_empty()
        {
            let mut report = Report::new(self.name(), Verdict::Violated);
            report
                .anomalies
                .extend(lapses.iter().map(|(node, lapse)| Anomaly {
                    name: "no-recovery".to_owned(),
                    key: Some(Value::str(node)),
                    ops: vec![index],
                    because: vec![format!(
                        "{node} still {} {:.1} s after healing. Before the faults every node did.",
                        lapse.as_str().unwrap_or_default(),
                        after_ms as f64 / 1e3
                    )],
                    cycle: Vec::new(),
                }));
            report.figure("unrecovered_nodes", lapses.len());
            report
        } else if writes.get("succeeded") == Some(&Value::Bool(true)) {
            Report::new(self.name(), Verdict::Held)
        } else if let Some(why) = text(writes, "misdirected") {
            Report::undecided(self.name(), why)
        } else if !calls.accesses().zip(&calls.outcome).any(wrote) {
            Report::undecided(self.name(), "no write succeeded before healing either")
        } else {
            let mut report = Report::new(self.name(), Verdict::Violated);
            report.anomalies.push(Anomaly {
                name: "no-recovery".to_owned(),
                key: None,
                ops: vec![index],
                because: vec![
                    format!("the most frequent error was: {error}"),
                    format!(
                        "None of {attempts} writes succeeded in the {:.1} s after healing.",
                        after_ms as f64 / 1e3
                    ),
                ],
                cycle: Vec::new(),
            });
            report
        };
        report.figure("attempts", attempts);
        report.figure("after_ms", after_ms);
        report
    }
}

/// The invariants and procedures of a system file, or the assertions in a server. Only a run asks those, so the harness decides.
pub(crate) struct Own(pub(crate) &'static str);

impl Checker for Own {
    fn name(&self) -> &str {
        self.0
    }

    fn judge(&self, _: &Calls, _: &Budget) -> Report {
        Report::undecided(
            self.0,
            format!("it needs a run of a system that has {}", self.0),
        )
    }
}
