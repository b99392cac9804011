//! Writing certificates: what [`verify`](crate::judge::verify) checks.

use checkers::calls::Calls;
use checkers::calls::operations::Role;
use checkers::history::{History, Op, Value};
use checkers::{Budget, Dependency, Linearizable, Report, Verdict};

use crate::judge::verify::{FORMAT, Head, Line, Link, Verified, verify};

/// The reading that the first line of a certificate states.
#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Stated {
    /// The arguments of `check` that say how the history is read.
    pub(crate) flags: Vec<String>,
    /// What was not obvious, in phrases.
    pub(crate) inferred: Vec<String>,
}

impl Stated {
    pub(crate) fn of(certificate: &str) -> Option<Self> {
        let mut head: serde_json::Value = serde_json::from_str(certificate.lines().next()?).ok()?;
        serde_json::from_value(head.get_mut("reading")?.take()).ok()
    }

    pub(super) fn add_to(&self, certificate: &str) -> String {
        let (head, lines) = certificate.split_once('\n').expect("it has a first line");
        let mut head: serde_json::Value = serde_json::from_str(head).expect("that is JSON");
        head["reading"] = serde_json::json!(self);
        format!("{head}\n{lines}")
    }
}

/// The certificate of a verdict on linearizability, in lines of JSON.
///
/// # Errors
///
/// Why there is none.
pub fn certificate(
    judge: &Linearizable,
    calls: &Calls,
    report: &Report,
    budget: &Budget,
) -> Result<String, String> {
    let (verdict, lines) = match report.verdict {
        Verdict::Undecided => return Err("an undecided claim has no certificate".to_owned()),
        _ if calls.has_initial() && calls.function("txn").is_some() => {
            let why = "a certificate cannot say what registers in transactions held at first";
            return Err(why.to_owned());
        }
        Verdict::Held => {
            let orders = judge.orders(calls, budget)?;
            let lines = orders.into_iter().map(|order| Line {
                model: order.model.to_string(),
                absent: (order.absent != Value::Nil).then_some(order.absent),
                order: Some(order.calls),
                ..Line::default()
            });
            ("held", lines.collect())
        }
        Verdict::Violated => {
            let missing = "the contradiction names no object of a known model";
            let anomaly = report.anomalies.first().ok_or(missing)?;
            let key = match anomaly.key.clone().unwrap_or_default() {
                // An element of a set.
                Value::List(parts)
                    if parts.len() == 2
                        && judge.model_of(calls, &Value::List(parts.clone())).is_none() =>
                {
                    parts[0].clone()
                }
                key => key,
            };
            // The key of a register in transactions is none of the history's own.
            let model = judge
                .model_of(calls, &key)
                .or_else(|| judge.model_of(calls, &Value::Nil))
                .ok_or(missing)?;
            let absent = judge.initial(calls, &key);
            let line = Line {
                model: model.to_string(),
                absent: (absent != Value::Nil).then_some(absent),
                contradiction: Some(anomaly.ops.clone()),
                ..Line::default()
            };
            ("violated", vec![line])
        }
    };
    let history = calls.whole();
    proven(&history, written(verdict, &lines)).or_else(|why| {
        // The verifier cannot see why the other operations do not matter, so it gets them too.
        let [
            line @ Line {
                contradiction: Some(events),
                ..
            },
        ] = &lines[..]
        else {
            return Err(why);
        };
        let core: Vec<_> = events
            .iter()
            .filter_map(|index| history.by_index(*index))
            .collect();
        let last = core.last().ok_or(why)?;
        let is_related = |op: &&Op| {
            op.key == last.key && op.time <= last.time && !Role::of(op.f.as_str()).is_operator()
        };
        let contradiction = Some(
            history
                .ops()
                .iter()
                .filter(is_related)
                .map(|op| op.index)
                .collect(),
        );
        proven(
            &history,
            written(
                verdict,
                &[Line {
                    contradiction,
                    ..line.clone()
                }],
            ),
        )
    })
}

/// The certificate, if the verifier accepts it.
fn proven(history: &History, text: String) -> Result<String, String> {
    match verify(history, &text) {
        Verified::Proven { .. } | Verified::Circle { .. } => Ok(text),
        Verified::Wrong(why) => Err(format!("`verify` would reject it: {why}")),
        Verified::Unknown(why) => Err(format!("`verify` could not decide it: {why}")),
    }
}

/// The shortest cycle of a violated isolation level that the verifier accepts.
pub(super) fn of_cycle(calls: &Calls, report: &Report) -> Result<String, String> {
    let history = calls.whole();
    proven(&history, of_isolation(report)?).or_else(|why| {
        let each = report.anomalies.iter().map(|anomaly| Report {
            anomalies: vec![anomaly.clone()],
            ..report.clone()
        });
        each.filter_map(|one| proven(&history, of_isolation(&one).ok()?).ok())
            .min_by_key(String::len)
            .ok_or(why)
    })
}

/// The certificate of a level of isolation that is refuted: the shortest circle that the report has.
///
/// # Errors
///
/// Why there is none.
pub fn of_isolation(report: &Report) -> Result<String, String> {
    let circles = report.anomalies.iter().map(|anomaly| &anomaly.cycle);
    let circles = circles.filter(|circle| !circle.is_empty());
    let circle = circles
        .min_by_key(|circle| circle.len())
        .ok_or("only an isolation level that a cycle of transactions violates has a certificate")?;
    let link = |link: &Dependency| Link {
        from: link.from,
        kind: link.kind.clone(),
        to: link.to,
    };
    let line = Line {
        model: report.checker.clone(),
        circle: Some(circle.iter().map(link).collect()),
        ..Line::default()
    };
    Ok(written("violated", &[line]))
}

fn written(verdict: &str, lines: &[Line]) -> String {
    let head = Head {
        certificate: FORMAT.to_owned(),
        verdict: verdict.to_owned(),
    };
    let mut text = json(&head);
    for line in lines {
        text.push('\n');
        text += &json(line);
    }
    text.push('\n');
    text
}

fn json(value: &impl serde::Serialize) -> String {
    serde_json::to_string(value).expect("certificates have a form in JSON")
}
