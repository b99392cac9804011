//! Conditional writes that must fail. A client that takes their refusal for a success accuses the server of lost writes.

use checkers::history::Value;

use super::contact::Mismatch;
use super::{Mark, Probe, TIMEOUT, said};
use crate::systems::clients::Answer;
use crate::systems::host::retry;

const HELD: Value = Value::Int(7);
const EXPECTED: Value = Value::Int(8);
const NEW: Value = Value::Int(9);

impl Probe<'_> {
    /// Tries each on a key that holds another value. Returns the answers, or the first success.
    pub(super) async fn false_conditions(
        &self,
        node: usize,
    ) -> Result<Vec<(&'static str, Answer)>, Mismatch> {
        let mut answers = Vec::new();
        for (f, value) in [("cas", Value::List(vec![EXPECTED, NEW])), ("create", NEW)] {
            if ![f, "write", "read"].iter().all(|f| self.speaks.contains(f)) {
                continue;
            }
            let key = self.new_key();
            let ask = async |f, value| {
                self.client()
                    .ask(node, &self.request(f, &key, value), TIMEOUT)
                    .await
            };
            let shows = async |value: Value| {
                let read = || async {
                    (ask("read", Value::Nil).await == Answer::Ok(value.clone()))
                        .then_some(())
                        .ok_or(())
                };
                retry(TIMEOUT, read).await.is_ok()
            };
            if !(matches!(ask("write", HELD).await, Answer::Ok(_)) && shows(HELD).await) {
                continue;
            }
            let answer = ask(f, value.clone()).await;
            if let Answer::Ok(_) = answer {
                let suspects_client = !shows(NEW).await;
                let cause = match suspects_client {
                    true => {
                        "It changed nothing.\nmake the client return false, or say \"mismatch\", when the server refuses it"
                    }
                    false => "It took effect, so the client or the server ignores the condition.",
                };
                let text = format!(
                    "the client says {} to {f} {value} of a key that holds {HELD}. {cause}",
                    said(&answer)
                );
                return Err(Mismatch {
                    text,
                    suspects_client,
                });
            }
            answers.push((f, answer));
        }
        Ok(answers)
    }

    pub(super) async fn conditions(&self) {
        match self.false_conditions(self.leader).await {
            Err(mismatch) => self.say(Mark::Wrong, mismatch.text),
            Ok(answers) => {
                for (f, answer) in answers {
                    let mark = match answer {
                        Answer::Fail(_) => Mark::Fine,
                        _ if self.shared.trouble.get().is_some() => Mark::Wrong,
                        Answer::Nonsense(_) => Mark::Wrong,
                        _ => Mark::Open,
                    };
                    self.say(mark, format!("a {f} that must fail: {}", said(&answer)));
                }
            }
        }
    }
}
