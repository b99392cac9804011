//! What the history says so far of nodes, faults, throughput and latency.

use std::collections::{BTreeMap, HashMap, VecDeque};

use checkers::faults::{Meaning, is_remark};
use checkers::history::{Kind, Nanos, Op, Process, Value};

use crate::nemesis::narration::narrate;
use crate::nemesis::scheduler::record::Record;
use crate::run::watch::Watch;

/// The time over which latencies are shown.
const RECENT: Nanos = 5_000_000_000;

const SECOND: Nanos = 1_000_000_000;

/// So many acts of the nemesis are kept.
const ACTS: usize = 50;

/// What is to be seen of a run.
#[derive(Debug, Default)]
pub(crate) struct View {
    pub(super) title: String,
    pub(in crate::run) phase: String,
    pub(super) now: Nanos,
    /// How many operations ended: well, certainly not, and who knows.
    pub(super) ended: [u64; 3],
    /// The same by second of the run.
    pub(super) by_second: Vec<[u64; 3]>,
    pub(super) nodes: BTreeMap<String, Node>,
    /// What is broken: the fault, of what, since when, and its id.
    pub(super) broken: Vec<(String, String, Nanos, Option<usize>)>,
    /// What the nemesis did: when, its name, and a sentence; the last at the end.
    pub(super) acts: VecDeque<(Nanos, String, String)>,
    pub(super) watch: Watch,
    open: HashMap<Process, Nanos>,
    /// When it ended, how long it took, and whether it only read.
    recent: VecDeque<(Nanos, Nanos, bool)>,
}

/// What is known of a node.
#[derive(Debug, Default)]
pub(super) struct Node {
    /// Its role, and its epoch or term.
    pub(super) role: Option<String>,
    /// Whether it did not answer when it was last asked what it is.
    pub(super) silent: bool,
    pub(super) answers: u64,
    pub(super) last_answer: Option<Nanos>,
}

impl View {
    /// Of a run of this name.
    pub(crate) fn new(title: &str) -> Self {
        Self {
            title: title.to_owned(),
            ..Self::default()
        }
    }

    /// Takes the next entries of the history.
    ///
    /// **Cost**: linear; memory of what is open and what may still contradict it.
    pub(crate) fn take(&mut self, now: Nanos, ops: &[Op]) {
        self.now = now;
        for op in ops {
            self.watch.take(op);
            match op.process {
                Process::Nemesis => self.act(op),
                Process::Client(_) => self.call(op),
            }
        }
        while let Some((ended, ..)) = self.recent.front()
            && ended.saturating_add(RECENT) < now
        {
            self.recent.pop_front();
        }
    }

    fn call(&mut self, op: &Op) {
        if op.kind == Kind::Invoke {
            self.open.insert(op.process, op.time);
            return;
        }
        let how = match op.kind {
            Kind::Ok => 0,
            Kind::Fail => 1,
            Kind::Info | Kind::Invoke => 2,
        };
        self.ended[how] += 1;
        let second = usize::try_from(op.time / SECOND).unwrap_or(usize::MAX);
        if second < 1 << 20 {
            self.by_second
                .resize((second + 1).max(self.by_second.len()), [0; 3]);
            self.by_second[second][how] += 1;
        }
        let begun = self.open.remove(&op.process);
        if op.kind != Kind::Ok {
            return;
        }
        if let Some(begun) = begun {
            let reads = matches!(
                op.f.as_str(),
                "read" | "get" | "read-set" | "contains" | "poll"
            );
            self.recent
                .push_back((op.time, op.time.saturating_sub(begun), reads));
        }
        if let Some(name) = &op.node {
            let node = self.nodes.entry(name.to_string()).or_default();
            node.answers += 1;
            node.last_answer = Some(op.time);
        }
    }

    fn act(&mut self, op: &Op) {
        let f = op.f.as_str();
        self.roles(op);
        if is_remark(f) {
            return;
        }
        let record = Record::of(&op.value);
        let of = target(&op.value, &record);
        let mut told = told(f, &of, &op.value, &record);
        if let Some(error) = &op.error {
            told += &format!(": {error}");
        }
        // An action is recorded when it is ordered, and again when it is done, with more details.
        if self.acts.back().is_some_and(|(_, last, _)| last == f) {
            self.acts.pop_back();
        }
        self.acts.push_back((op.time, f.to_owned(), told));
        if self.acts.len() > ACTS {
            self.acts.pop_front();
        }
        let id = record.fault_id;
        let is_this = |fault: &str, other: Option<usize>, name: &str| {
            id.map_or(fault == name, |_| id == other)
        };
        match Meaning::of(f) {
            Meaning::Undoes(undone) => {
                // The healing after the load heals everything.
                let all = f == "heal" && self.phase == "heal";
                self.broken
                    .retain(|(fault, .., id)| !is_this(fault, *id, undone.name) && !all);
            }
            Meaning::Injects(_) | Meaning::Unknown => {
                self.broken
                    .retain(|(fault, .., id)| !is_this(fault, *id, f));
                if !record.instant && record.no_target.is_none() {
                    self.broken.push((f.to_owned(), of, op.time, id));
                }
            }
            Meaning::Harmless => {}
        }
    }

    /// Reads the statuses of the nodes.
    fn roles(&mut self, op: &Op) {
        let Value::Map(statuses) = &op.value else {
            return;
        };
        let mut answering = Vec::new();
        for (name, status) in statuses {
            let Value::Map(fields) = status else {
                continue;
            };
            let Some(role) = fields.get("role").and_then(Value::as_str) else {
                continue;
            };
            let epoch = fields.get("epoch").or_else(|| fields.get("term"));
            let epoch = epoch.map_or(String::new(), |epoch| format!(" of {epoch}"));
            let node = self.nodes.entry(name.to_string()).or_default();
            node.role = Some(format!("{role}{epoch}"));
            answering.push(name.to_string());
        }
        if op.f == *"status" && !answering.is_empty() {
            for (name, node) in &mut self.nodes {
                node.silent = !answering.contains(name);
            }
        }
    }

    /// How many operations ended in each of the last whole seconds, at most so many.
    pub(super) fn throughput(&self, seconds: usize) -> &[[u64; 3]] {
        let now = usize::try_from(self.now / SECOND).unwrap_or(usize::MAX);
        let whole = self.by_second.get(..now).unwrap_or(&self.by_second);
        &whole[whole.len().saturating_sub(seconds)..]
    }

    /// Of the last seconds, the latency that so many percent stayed below; none if nothing was
    /// answered.
    pub(super) fn latency(&self, reads: bool, percent: usize) -> Option<Nanos> {
        let of = self.recent.iter().filter(|(.., read)| *read == reads);
        let mut all: Vec<Nanos> = of.map(|(_, latency, _)| *latency).collect();
        let at = all.len().checked_sub(1)? * percent / 100;
        Some(*all.select_nth_unstable(at).1)
    }
}

/// What was done, in the words of a report, with its evidence.
fn told(f: &str, of: &str, value: &Value, record: &Record) -> String {
    let is_done = !of.is_empty() && (record.proven || !matches!(value, Value::Map(_)));
    let done = match (Meaning::of(f), value.get("leader")) {
        (Meaning::Injects(fault), _) if is_done => narrate(fault.name, of, "was").0,
        (Meaning::Undoes(fault), _) if is_done => narrate(fault.name, of, "was").1,
        (_, Some(leader)) if f == "promote" => format!("{} was promoted", words(leader)),
        _ if f == "heal" && of.is_empty() => "all faults were undone".to_owned(),
        _ => format!("{f} {of}").trim_end().to_owned(),
    };
    done + &String::from_iter(record.proof.iter().map(|proof| format!("   {proof}")))
}

/// The nodes of an action. Those of a partition in two are its smaller side.
fn target(value: &Value, record: &Record) -> String {
    match (record.groups.as_deref(), value) {
        (Some([one, other]), _) => std::cmp::min_by_key(one, other, |side| side.len()).join(", "),
        (Some(_), _) => "the cluster".to_owned(),
        _ if let Some(nodes) = &record.nodes => nodes.join(", "),
        (_, Value::Map(_)) => record.target.as_ref().map(words).unwrap_or_default(),
        _ => words(value),
    }
}

/// The target of an action in a few words.
fn words(value: &Value) -> String {
    match value {
        Value::Nil => String::new(),
        Value::Str(text) => text.to_string(),
        Value::List(items) => {
            let items: Vec<String> = items.iter().map(words).collect();
            items.join(", ")
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::sync::Arc;

    use checkers::history::F;
    use workloads::generator::Invocation;

    use super::*;

    fn op(process: Process, kind: Kind, f: &'static str, ms: u64, value: Value) -> Op {
        let mut call = Invocation::new(F::new(f), Some(Value::str("x")), value);
        call.node = Some(Arc::from("n1"));
        call.event(ms * 1_000_000, process, kind)
    }

    pub(crate) fn history() -> Vec<Op> {
        let client = |kind, f, ms, value| op(Process::Client(0), kind, f, ms, value);
        let nemesis = |f, ms, value| op(Process::Nemesis, Kind::Info, f, ms, value);
        let says =
            |role, epoch| Value::map([("role", Value::str(role)), ("epoch", Value::Int(epoch))]);
        let all = Value::map([("n1", says("leader", 1)), ("n2", says("follower", 1))]);
        let one = Value::map([("n2", says("leader", 2))]);
        let cut = Value::List(vec![Value::str("n1")]);
        let mut ops = vec![
            nemesis("status", 0, all),
            client(Kind::Invoke, "write", 10, Value::Int(1)),
            client(Kind::Ok, "write", 20, Value::Int(1)),
            client(Kind::Invoke, "read", 1_100, Value::Nil),
            client(Kind::Ok, "read", 1_103, Value::Int(1)),
            nemesis("kill", 1_200, cut.clone()),
            nemesis("kill", 1_250, cut),
            nemesis("status", 1_300, one),
            client(Kind::Invoke, "write", 1_400, Value::Int(2)),
            client(Kind::Info, "write", 1_900, Value::Int(2)),
        ];
        for (index, op) in ops.iter_mut().enumerate() {
            op.index = index;
        }
        ops
    }

    #[test]
    fn nodes_faults_and_latencies_are_shown() {
        let mut view = View::new("demo");
        let ops = history();
        view.take(1_000_000_000, &ops[..3]);
        view.take(2_500_000_000, &ops[3..]);
        assert_eq!(view.ended, [2, 0, 1]);
        assert_eq!(view.throughput(10), [[1, 0, 0], [1, 0, 1]]);
        assert_eq!(view.throughput(1), [[1, 0, 1]]);
        assert_eq!(view.latency(true, 50), Some(3_000_000));
        assert_eq!(view.latency(false, 99), Some(10_000_000));
        let (n1, n2) = (&view.nodes["n1"], &view.nodes["n2"]);
        assert_eq!((n1.role.as_deref(), n1.silent), (Some("leader of 1"), true));
        assert_eq!(
            (n2.role.as_deref(), n2.silent),
            (Some("leader of 2"), false)
        );
        assert_eq!(n1.answers, 2);
        assert_eq!(view.broken.len(), 1, "{:?}", view.broken);
        assert_eq!((&*view.broken[0].0, &*view.broken[0].1), ("kill", "n1"));
        assert_eq!(view.acts.len(), 1, "{:?}", view.acts);
        let started = op(
            Process::Nemesis,
            Kind::Info,
            "start",
            2_000,
            Value::str("n1"),
        );
        view.take(9_000_000_000, &[started]);
        assert!(view.broken.is_empty(), "{:?}", view.broken);
        assert_eq!(view.latency(true, 50), None, "it is long ago");
        assert!(view.watch.first.is_none());
    }
}
