//! Histories that say what each session did, and not when: those of the published checkers of
//! isolation. They are only read.
//!
//! - The text of Plume, `PolySI` and AWDIT has a line for each read and write of a transaction:
//!   `w(KEY,VALUE,SESSION,TRANSACTION)`. Transaction -1 was undone, and a read of 0 found nothing.
//! - The JSON of dbcop has a list of sessions, each a list of transactions.

use serde::Deserialize;

use rustc_hash::FxHashMap;

use super::packed::{Input, unsigned, zigzag};
use super::stream::{Parse, lines};
use crate::by_key::narrow;
use crate::calls::Calls;
use crate::history::Token;
use crate::history::dictionary::Act;
use crate::history::event::{Event, Node, Tape, ValueRef};
use crate::history::read::{Ending, ReadError, SESSIONS, Warning};
use crate::history::{Kind, NO_ORDER, Process, Sink};

/// A line of the text, for messages.
const EXAMPLE: &str = "w(1,2,0,5)";

/// The transactions of some sessions. Their steps are kept as compact as in a file, as there are many.
#[derive(Default)]
pub(super) struct Sessions {
    /// The transactions of each session, in their order.
    sessions: Vec<Vec<u32>>,
    txns: Vec<Txn>,
    /// Where steps begin that are of one transaction, and of which.
    runs: Vec<(u32, usize)>,
    /// Of each step whether it writes and has a value, the key, and the value.
    steps: Vec<u8>,
}

struct Txn {
    line: usize,
    committed: bool,
}

impl Sessions {
    /// Makes a session, and returns its place.
    pub(super) fn session(&mut self) -> usize {
        self.sessions.push(Vec::new());
        self.sessions.len() - 1
    }

    /// Makes a transaction. The steps that follow are its own.
    pub(super) fn txn(&mut self, session: usize, line: usize, committed: bool) -> u32 {
        let txn = narrow(self.txns.len());
        self.txns.push(Txn { line, committed });
        self.sessions[session].push(txn);
        self.resume(txn);
        txn
    }

    /// The steps that follow are of this transaction.
    fn resume(&mut self, txn: u32) {
        self.runs.push((txn, self.steps.len()));
    }

    /// Adds a read or write of a key. A read of nothing has no value.
    pub(super) fn step(&mut self, writes: bool, key: i64, value: Option<i64>) {
        let has_value = u8::from(value.is_some()) << 1;
        self.steps.push(u8::from(writes) | has_value);
        for number in std::iter::once(key).chain(value) {
            unsigned(&mut self.steps, zigzag(number));
        }
    }

    /// Hands on all transactions by turns: neighbours in time are near each other. Who reads
    /// `nothing` found no value.
    pub(super) fn hand_on(self, nothing: Option<i64>, sink: &mut impl Sink) {
        sink.event(&UNORDERED);
        let mut tape = Tape::default();
        self.each(nothing, |end, tokens| {
            tape.clear();
            let steps = node(&mut tokens.iter(), &mut tape);
            // The file does not say what was asked, so it is what was done.
            for kind in [Kind::Invoke, end.kind] {
                sink.event(&Event {
                    kind,
                    value: tape.view(steps),
                    ..*end
                });
            }
        });
    }

    /// The completion and the steps of each transaction.
    fn each(mut self, nothing: Option<i64>, mut each: impl FnMut(&Event<'_>, &[Token])) {
        let ends = self.runs.iter().skip(1).map(|run| run.1);
        let ends = ends.chain([self.steps.len()]);
        let runs = self.runs.iter().zip(ends);
        let mut runs: Vec<_> = runs.map(|(run, end)| (run.0, run.1..end)).collect();
        self.runs = Vec::new();
        runs.sort_by_key(|(txn, _)| *txn);
        let mut starts = vec![0; self.txns.len()];
        for (at, run) in runs.iter().enumerate().rev() {
            starts[run.0 as usize] = at;
        }
        let mut tokens = Vec::new();
        let longest = self.sessions.iter().map(Vec::len).max().unwrap_or(0);
        for turn in 0..longest {
            for (process, session) in (0..).zip(&self.sessions) {
                let Some(&number) = session.get(turn) else {
                    continue;
                };
                let txn = &self.txns[number as usize];
                let runs = &runs[starts[number as usize]..];
                let runs = runs.iter().take_while(|run| run.0 == number);
                let runs = runs.map(|run| &self.steps[run.1.clone()]);
                steps(runs, txn.committed, nothing, &mut tokens);
                let kind = if txn.committed { Kind::Ok } else { Kind::Fail };
                let end = Event {
                    line: txn.line,
                    process: Process::Client(process),
                    kind,
                    f: "txn",
                    ..UNORDERED
                };
                each(&end, &tokens);
            }
        }
    }
}

/// The first event of such a history.
const UNORDERED: Event<'static> = Event {
    line: 1,
    index: None,
    time: None,
    process: Process::Nemesis,
    kind: Kind::Info,
    f: NO_ORDER,
    key: None,
    value: ValueRef::Nil,
    node: None,
    error: None,
};

/// The steps of a transaction, as a list of lists.
fn steps<'b>(
    runs: impl Iterator<Item = &'b [u8]>,
    committed: bool,
    nothing: Option<i64>,
    tokens: &mut Vec<Token>,
) {
    tokens.clear();
    tokens.push(Token::Nil);
    for run in runs {
        let mut run = Input::new(run);
        while let Some(step) = run.byte() {
            let mut number = || run.signed().expect("it was written here");
            let writes = step & 1 == 1;
            let key = number();
            let value = (step & 2 == 2).then(number);
            let value = value.filter(|value| nothing != Some(*value) && committed || writes);
            let act = if writes { Act::Write } else { Act::Read };
            tokens.extend([
                Token::List(3),
                Token::Act(act),
                Token::Int(key),
                value.map_or(Token::Nil, Token::Int),
            ]);
        }
    }
    tokens[0] = Token::List(narrow(tokens.len() / 4));
}

/// The next value of [`steps`], on a tape.
fn node<'t>(tokens: &mut std::slice::Iter<'_, Token>, tape: &mut Tape<'t>) -> Node<'t> {
    match tokens.next() {
        Some(&Token::List(count)) => {
            let start = tape.open();
            for _ in 0..count {
                let slot = tape.slot();
                let item = node(tokens, tape);
                tape.put(slot, item);
            }
            tape.list(start, count as usize)
        }
        Some(&Token::Int(number)) => Node::Int(number),
        Some(&Token::Act(act)) => Node::Str(if act == Act::Write { "w" } else { "r" }),
        _ => Node::Nil,
    }
}

pub(super) fn ending(truncated: bool) -> Ending {
    Ending {
        truncated,
        warnings: vec![Warning::new(None, SESSIONS)],
    }
}

/// The text of Plume.
#[derive(Default)]
pub(super) struct Lines<'c> {
    /// Takes the transactions instead of the sink, which is faster.
    calls: Option<&'c mut Calls>,
    lines: usize,
    /// The place of each session, by its number.
    places: FxHashMap<i64, usize>,
    /// Transactions by session and number.
    txns: FxHashMap<(i64, i64), u32>,
    sessions: Sessions,
    /// The session and transaction of the line before.
    last: Option<(i64, i64)>,
    writes_zero: bool,
    truncated: bool,
}

impl<'c> Lines<'c> {
    pub(super) fn filling(calls: &'c mut Calls) -> Self {
        Self {
            calls: Some(calls),
            ..Self::default()
        }
    }

    #[inline]
    fn take(&mut self, line: usize, [writes, key, value, session, txn]: [i64; 5]) {
        // Most lines are of the same transaction as the one before.
        if self.last != Some((session, txn)) || txn == -1 {
            self.begin(line, session, txn);
        }
        let writes = writes == 1;
        self.writes_zero |= writes && value == 0;
        self.sessions.step(writes, key, Some(value));
    }

    /// Finds the transaction of a line, or makes it.
    fn begin(&mut self, line: usize, session: i64, txn: i64) {
        self.last = Some((session, txn));
        if let Some(known) = self.txns.get(&(session, txn)) {
            return self.sessions.resume(*known);
        }
        let place = self.places.entry(session);
        let place = *place.or_insert_with(|| self.sessions.session());
        let known = self.sessions.txn(place, line, txn != -1);
        // Each that was undone is one of its own.
        if txn != -1 {
            self.txns.insert((session, txn), known);
        }
    }
}

/// Whether it writes, the key, the value, the session and the transaction of a line.
pub(super) fn step(line: &str) -> Option<[i64; 5]> {
    let (step, rest) = first_step(line.as_bytes())?;
    rest.is_empty().then_some(step)
}

#[inline(always)]
fn first_step(text: &[u8]) -> Option<([i64; 5], &[u8])> {
    let (writes, mut rest) = match text {
        [b'w', b'(', rest @ ..] => (1, rest),
        [b'r', b'(', rest @ ..] => (0, rest),
        _ => return None,
    };
    let mut step: [i64; 5] = [writes, 0, 0, 0, 0];
    for (number, ends) in step[1..].iter_mut().zip(b",,,)") {
        rest.first()?;
        let (read, length) = super::scan::integer(rest, 0);
        *number = read?;
        rest = rest[length..].strip_prefix(&[*ends])?;
    }
    Some((step, rest))
}

impl Parse for Lines<'_> {
    fn parse(&mut self, text: &str, last: bool, sink: &mut impl Sink) -> Result<usize, ReadError> {
        let mut rest = text.as_bytes();
        while let Some((step, [b'\n', after @ ..])) = first_step(rest) {
            self.lines += 1;
            self.take(self.lines, step);
            rest = after;
        }
        let plain = text.len() - rest.len();
        let used = plain
            + lines(&text[plain..], last, |line, is_cut| {
                self.lines += 1;
                match step(line).or_else(|| step(line.trim())) {
                    Some(step) => self.take(self.lines, step),
                    None if line.trim().is_empty() => {}
                    None if is_cut => self.truncated = true,
                    None => {
                        return Err(ReadError::Line {
                            line: self.lines,
                            reason: format!(
                                "expected r or w with a key, a value, a session and a transaction, as in \
                             {EXAMPLE}, found {line:?}"
                            ),
                        });
                    }
                }
                Ok(())
            })?;
        if last {
            self.txns = FxHashMap::default();
            let nothing = (!self.writes_zero).then_some(0);
            let sessions = std::mem::take(&mut self.sessions);
            match &mut self.calls {
                Some(calls) => {
                    calls.event(&UNORDERED);
                    sessions.each(nothing, |end, steps| calls.transaction(end, steps));
                }
                None => sessions.hand_on(nothing, sink),
            }
        }
        Ok(used)
    }

    fn line(&self) -> usize {
        self.lines + 1
    }

    fn end(self) -> Ending {
        ending(self.truncated)
    }
}

/// The JSON of dbcop, as far as it matters here.
#[derive(Deserialize)]
struct Dbcop {
    data: Vec<Vec<DbcopTxn>>,
}

#[derive(Deserialize)]
struct DbcopTxn {
    events: Vec<DbcopEvent>,
    committed: bool,
}

#[derive(Deserialize)]
enum DbcopEvent {
    Read { variable: i64, version: Option<i64> },
    Write { variable: i64, version: i64 },
}

/// Whether a text begins as dbcop writes it.
pub(super) fn is_dbcop(text: &str) -> bool {
    let blanks = |c: char| c == '{' || c.is_whitespace();
    let begins = text.trim_start_matches(blanks);
    begins.starts_with("\"params\"") && begins.contains("\"n_variable\"")
}

/// One object, which is read as a whole.
pub(super) struct Whole;

impl Parse for Whole {
    fn reads_whole(&self) -> bool {
        true
    }

    fn parse(&mut self, text: &str, last: bool, sink: &mut impl Sink) -> Result<usize, ReadError> {
        if !last {
            return Ok(0);
        }
        let read = serde_json::from_str::<Dbcop>(text).map_err(|error| ReadError::Line {
            line: error.line(),
            reason: format!("it is no history of dbcop: {error}"),
        })?;
        let mut sessions = Sessions::default();
        for session in read.data {
            let place = sessions.session();
            for txn in session {
                sessions.txn(place, 1, txn.committed);
                for event in txn.events {
                    match event {
                        DbcopEvent::Read { variable, version } => {
                            sessions.step(false, variable, version);
                        }
                        DbcopEvent::Write { variable, version } => {
                            sessions.step(true, variable, Some(version));
                        }
                    }
                }
            }
        }
        sessions.hand_on(None, sink);
        Ok(text.len())
    }

    fn line(&self) -> usize {
        1
    }

    fn end(self) -> Ending {
        ending(false)
    }
}

#[cfg(test)]
mod tests {
    use super::super::Format;
    use super::super::jepsen::PLAIN;
    use crate::{Budget, Checker, Isolation, Level, Verdict};

    /// The verdicts on a history in the text of Plume, the same in the JSON of dbcop.
    fn verdicts(text: &str, json: &str) -> impl Fn(Level) -> Verdict {
        let json = format!(r#"{{"params":{{"n_variable":2}},"data":{json}}}"#);
        let [one, other] =
            [(text, Format::Plume), (&*json, Format::Dbcop)].map(|(text, format)| {
                assert_eq!(Format::detect(text.as_bytes()), Ok(format));
                let read = format.read(text.as_bytes(), PLAIN).unwrap();
                read.history().unwrap().0
            });
        move |level| {
            let judged = [&one, &other].map(|history| {
                Isolation::of(level)
                    .check(history, &Budget::unlimited())
                    .verdict
            });
            assert_eq!(judged[0], judged[1], "{level:?}");
            judged[0]
        }
    }

    #[test]
    fn both_formats_show_a_write_skew() {
        let skew = verdicts(
            "r(1,0,0,1)\nr(2,0,0,1)\nw(1,5,0,1)\nr(1,0,1,2)\nr(2,0,1,2)\nw(2,6,1,2)\n",
            r#"[[{"events":[{"Read":{"variable":1,"version":null}},{"Read":{"variable":2,"version":null}},
                {"Write":{"variable":1,"version":5}}],"committed":true}],
                [{"events":[{"Read":{"variable":1,"version":null}},{"Read":{"variable":2,"version":null}},
                {"Write":{"variable":2,"version":6}}],"committed":true}]]"#,
        );
        assert_eq!(skew(Level::Serializable), Verdict::Violated);
        assert_eq!(skew(Level::Snapshot), Verdict::Held);
    }

    #[test]
    fn an_undone_write_that_was_read_is_found() {
        let undone = verdicts(
            "w(1,5,0,-1)\nr(1,5,1,2)\n",
            r#"[[{"events":[{"Write":{"variable":1,"version":5}}],"committed":false}],
                [{"events":[{"Read":{"variable":1,"version":5}}],"committed":true}]]"#,
        );
        assert_eq!(undone(Level::ReadCommitted), Verdict::Violated);
    }

    /// The file has the read after the write, and yet nothing says that it came later.
    #[test]
    fn the_order_of_the_file_is_no_order_of_time() {
        let old = verdicts(
            "r(1,0,0,1)\nw(1,5,0,1)\nr(1,0,1,2)\n",
            r#"[[{"events":[{"Read":{"variable":1,"version":null}},{"Write":{"variable":1,"version":5}}],"committed":true}],
                [{"events":[{"Read":{"variable":1,"version":null}}],"committed":true}]]"#,
        );
        assert_eq!(old(Level::Serializable), Verdict::Held);
        assert_eq!(old(Level::StrictSerializable), Verdict::Undecided);
    }
}
