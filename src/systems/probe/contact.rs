//! The first contact with a healthy cluster: which nodes take writes, and whether the client understands their responses.
//!
//! A write that is acknowledged must be readable somewhere, and then nowhere absent. No error is known by its words.

use std::time::{Duration, Instant};

use checkers::history::Value;
use serde::{Deserialize, Serialize};

use super::{Probe, READY_LIMIT, TIMEOUT};
use crate::hosts::remote::ask_all;
use crate::systems::clients::Answer;
use crate::systems::clients::exchange::Exchange;
use crate::systems::clients::request::Request;
use crate::systems::description::{FinalReads, Step, SystemFile};
use crate::systems::host::retry;

/// How long a write may take to be readable at some node, and then at all.
const SHOWN_WITHIN: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(5));
/// How long nodes that refuse a write get to find their leader.
const SETTLING: Duration = Duration::from_secs(1);
const VALUE: Value = Value::Int(7);

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Contact {
    /// The only node that takes writes, and the operation that showed it.
    pub writer: Option<(usize, String)>,
    pub followers_refuse_reads: bool,
    pub mismatch: Option<Mismatch>,
    pub pace: Option<super::Measured>,
}

/// The client's results contradict each other without any fault.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Mismatch {
    /// A sentence, and lines with the exchanges and the remedy.
    pub text: String,
    /// Otherwise the responses look right, and trials can say what the server does.
    pub suspects_client: bool,
}

impl SystemFile {
    /// Whether its client is the user's own, and asks the node that it is told to.
    pub(crate) fn needs_contact(&self) -> bool {
        let client = &self.client;
        let is_shipped = self.directory.as_os_str().is_empty()
            || self.is_unpacked()
            || client.like.is_some()
            || self.is_by_url() && !self.is_on_recognized();
        !is_shipped && self.has_client() && !client.chooses && client.through.is_none()
    }

    /// Sets the keys that the file left out; returns them as lines of it.
    pub(crate) fn learn(&mut self, contact: &Contact) -> Vec<String> {
        let mut learnt = Vec::new();
        let is_open =
            self.deploy && self.steps.leads.is_none() && self.steps.shard.is_none() && !self.equals;
        if let Some((_, f)) = contact.writer.as_ref().filter(|_| is_open) {
            self.steps.leads = Some(Step {
                run: format!("@{f}"),
                ..Step::default()
            });
            learnt.push(format!("steps.leads = \"@{f}\""));
        }
        if contact.followers_refuse_reads
            && self.client.final_reads.is_none()
            && !self.client.forwards
            && !self.equals
        {
            self.client.final_reads = Some(FinalReads::Leader);
            learnt.push("client.final-reads = \"leader\"".to_owned());
        }
        learnt
    }
}

/// One operation at one node.
struct Asked {
    node: usize,
    key: String,
    answer: Answer,
    raw: Option<Exchange>,
}

impl Asked {
    fn shows_value(&self) -> bool {
        matches!(&self.answer, Answer::Ok(held) if *held == VALUE || held.as_list() == Some(&[VALUE]))
    }

    fn is_absent(&self) -> bool {
        matches!(&self.answer, Answer::Ok(held) if super::cases::count(held) == 0)
    }

    fn is_refused(&self) -> bool {
        match &self.answer {
            Answer::Fail(error) | Answer::Unknown(error) => !error.kind.is_silence(),
            Answer::NotLeader(_) => true,
            Answer::Ok(_) | Answer::Nonsense(_) => false,
        }
    }
}

/// A write at each node. One that was acknowledged comes with the read that showed it, or else with one at its node.
struct Round(Vec<(Asked, Option<Asked>)>);

impl Round {
    fn acknowledged(&self, is_shown: bool) -> impl Iterator<Item = (&Asked, &Asked)> {
        self.0.iter().filter_map(move |(write, read)| {
            Some((
                write,
                read.as_ref()
                    .filter(|read| read.shows_value() == is_shown)?,
            ))
        })
    }

    fn writers(&self) -> Vec<usize> {
        self.acknowledged(true)
            .map(|(write, _)| write.node)
            .collect()
    }
}

impl Probe<'_> {
    /// Waits for the first election, too.
    pub(super) async fn contact(&self) -> Contact {
        let mut pairs = [("write", "read"), ("add", "read-set")].into_iter();
        let Some((write, read)) =
            pairs.find(|(write, read)| self.speaks.contains(write) && self.speaks.contains(read))
        else {
            return Contact::default();
        };
        let begun = Instant::now();
        let mut round = self.round(write, read).await;
        while round.writers().len() < self.nodes.len() && begun.elapsed() < READY_LIMIT / 2 {
            let before = round.writers();
            tokio::time::sleep(if before.is_empty() {
                SETTLING / 5
            } else {
                SETTLING
            })
            .await;
            round = self.round(write, read).await;
            if !before.is_empty() && before == round.writers() {
                break;
            }
        }
        let Some((good, shown)) = round.acknowledged(true).next() else {
            let mismatch = round.acknowledged(false).next().map(|(write, read)| {
                let sentence = format!(
                    "{} acknowledged a write that no node returns",
                    self.name(write.node)
                );
                self.mismatch(
                    &sentence,
                    &[write, read],
                    Some("compare the client's read and write with these responses".into()),
                )
            });
            return Contact {
                mismatch,
                ..Contact::default()
            };
        };
        let absent = self.once(shown.node, read, self.new_key(), false).await;
        let others = Vec::from_iter((0..self.nodes.len()).filter(|at| *at != good.node));
        let all = Vec::from_iter(0..self.nodes.len());
        let read_all = || ask_all(&all, |at| self.once(*at, read, good.key.clone(), true));
        let mut finals = read_all().await;
        // An election makes any node refuse for a moment.
        if finals.iter().any(Asked::is_refused) {
            tokio::time::sleep(SETTLING).await;
            for (first, second) in finals.iter_mut().zip(read_all().await) {
                if first.is_refused() {
                    *first = second;
                }
            }
        }
        // Followers may forward writes, and still send readers to the leader.
        let serving = finals
            .iter()
            .filter(|read| !matches!(read.answer, Answer::NotLeader(_)));
        let only_leader_reads = !others.is_empty() && serving.count() == 1;
        let is_alone = !others.is_empty() && others.iter().all(|at| round.0[*at].0.is_refused());
        Contact {
            pace: None,
            writer: is_alone.then(|| (good.node, write.to_owned())),
            followers_refuse_reads: only_leader_reads
                || is_alone && others.iter().all(|at| finals[*at].is_refused()),
            mismatch: match self
                .first_mismatch(&round, read, [good, shown, &absent])
                .await
            {
                None => self.false_conditions(good.node).await.err(),
                first => first,
            },
        }
    }

    /// `right` has a write, a read that shows it, and a read of an absent key.
    async fn first_mismatch(
        &self,
        round: &Round,
        f: &'static str,
        right: [&Asked; 3],
    ) -> Option<Mismatch> {
        let [good, _, absent] = right;
        for (write, _) in round.acknowledged(false) {
            if !self.find(write, f, SHOWN_WITHIN.1).await.shows_value() {
                let sentence = format!(
                    "{} acknowledged a write that no node returns, unlike that at {}",
                    self.name(write.node),
                    self.name(good.node)
                );
                let of_program = write
                    .raw
                    .is_none()
                    .then(|| "if that node refused it, make the client say not-leader".to_owned());
                return Some(self.mismatch(
                    &sentence,
                    &[write, good],
                    rule(write, right).or(of_program),
                ));
            }
        }
        let lacking = ask_all(&round.0, |(write, _)| {
            retry(SHOWN_WITHIN.1, || async {
                let read = self.once(write.node, f, good.key.clone(), false).await;
                if read.is_absent() { Err(read) } else { Ok(()) }
            })
        })
        .await;
        let read = lacking.into_iter().find_map(Result::err)?;
        let sentence = format!(
            "a write that {} acknowledged is still absent at {} after {} s",
            self.name(good.node),
            self.name(read.node),
            SHOWN_WITHIN.1.as_secs()
        );
        let (refused, status) = (&round.0[read.node].0, |asked: &Asked| {
            Some(asked.raw.as_ref()?.status)
        });
        let is_ambiguous = refused.is_refused()
            && status(refused).is_some_and(|code| code >= 300)
            && status(refused) == status(&read);
        let remedy = rule(&read, right).or(is_ambiguous.then(|| {
            "a refusal looks like an absent key; give the server another status for one".to_owned()
        }));
        Some(self.mismatch(&sentence, &[&read, absent], remedy))
    }

    fn mismatch(&self, sentence: &str, shown: &[&Asked], remedy: Option<String>) -> Mismatch {
        let mut text = format!("{sentence}. Either the client or the server is at fault.");
        for asked in shown {
            let (node, said) = (self.name(asked.node), super::said(&asked.answer));
            text += &match &asked.raw {
                Some(raw) => format!(
                    "\n{node}  {}: {} (taken as {said})",
                    raw.request(),
                    raw.response().replace(char::is_control, " ")
                ),
                None => format!("\n{node}  {}: {said}", asked.key),
            };
        }
        let suspects_client = remedy.is_some();
        text.extend(remedy.map(|remedy| format!("\n{remedy}")));
        Mismatch {
            text,
            suspects_client,
        }
    }

    async fn round(&self, write: &'static str, read: &'static str) -> Round {
        let nodes = Vec::from_iter(0..self.nodes.len());
        Round(
            ask_all(&nodes, async |at| {
                let written = self.once(*at, write, self.new_key(), false).await;
                let found = match written.answer {
                    Answer::Ok(_) => Some(self.find(&written, read, SHOWN_WITHIN.0).await),
                    _ => None,
                };
                (written, found)
            })
            .await,
        )
    }

    /// A read that shows a write, or else one at its node.
    async fn find(&self, write: &Asked, f: &'static str, limit: Duration) -> Asked {
        let nodes = Vec::from_iter(0..self.nodes.len());
        let found = retry(limit, || async {
            let mut reads = ask_all(&nodes, |at| self.once(*at, f, write.key.clone(), false)).await;
            match reads.iter().position(Asked::shows_value) {
                Some(at) => Ok(reads.swap_remove(at)),
                None => Err(reads.swap_remove(write.node)),
            }
        });
        found.await.unwrap_or_else(|read| read)
    }

    async fn once(&self, node: usize, f: &'static str, key: String, is_final: bool) -> Asked {
        let mut request = Request {
            is_final,
            ..self.request(f, &key, Value::Nil)
        };
        if !request.only_reads() {
            request.value = VALUE;
        }
        let mut link = self.client();
        let answer = link.ask(node, &request, TIMEOUT).await;
        Asked {
            node,
            key,
            answer,
            raw: link.exchange().cloned(),
        }
    }
}

/// The line of a system file that makes a refusal of the odd response.
fn rule(odd: &Asked, right: [&Asked; 3]) -> Option<String> {
    let rule = odd
        .raw
        .as_ref()?
        .rule_against(&Vec::from_iter(right.iter().flat_map(|asked| &asked.raw)))?;
    let mut rule = toml::Table::try_from(rule).ok()?;
    rule.insert("means".to_owned(), "not-leader".into());
    Some(crate::secrets::scrub(&format!(
        "if the first is a refusal, add to [client.http]:\nerror = [{}]",
        toml::Value::Table(rule)
    )))
}
