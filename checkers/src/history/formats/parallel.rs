//! Reads EDN on all cores.
//!
//! Each core takes a chunk, turns its common lines into tokens, and adds them to the history when the
//! chunks before it are done. All other text goes through the ordinary parser, in the same order. A line
//! bypasses that parser only if the parser stands between two events.

use std::io::{self, BufRead, Read};
use std::ops::Range;
use std::sync::{Condvar, Mutex, PoisonError};

use super::hints::Inferred;
use super::jepsen_edn::Maps;
use super::quick::{self, Cursor, Quick};
use super::stream::{Parse, ended, piece};
use super::tokens::{self, Token};
use crate::calls::Calls;
use crate::cores::{cores, on_threads};
use crate::history::{Ending, Event, Process, ReadError, ValueRef};

/// In bytes. With its tokens, it fits a core's cache.
const CHUNK: u64 = if cfg!(fuzzing) { 40 } else { 1 << 17 };
/// More would only wait for their turn.
const THREADS: usize = 4;

/// A line, and its fields. Key and value are positions among the tokens.
type Row<'t> = (Range<usize>, Quick<'t, usize>);

struct Merge<'c> {
    calls: &'c mut Calls,
    parser: Maps,
    /// What the parser has not used yet.
    pending: Vec<u8>,
    /// How much of that it has seen already.
    tried: usize,
    turn: usize,
    /// Whether the input was cut off, once it has ended.
    end: Option<Result<bool, ReadError>>,
}

/// Wakes the other threads when a turn ends, also by a panic.
struct Wake<'c>(&'c Condvar);

impl Drop for Wake<'_> {
    fn drop(&mut self) {
        self.0.notify_all();
    }
}

pub(super) fn read(
    input: &mut (dyn BufRead + Send),
    parser: Maps,
    calls: &mut Calls,
) -> Result<(Ending, Inferred), ReadError> {
    let input = Mutex::new((input, 0));
    let merge = Mutex::new(Merge {
        calls,
        parser,
        pending: Vec::new(),
        tried: 0,
        turn: 0,
        end: None,
    });
    let turns = Condvar::new();
    on_threads(cores().min(THREADS), &|| {
        let (mut chunk, mut tokens) = (Vec::new(), Vec::new());
        while let Ok(mut input) = input.lock() {
            let (read, turn) = (fill(input.0, &mut chunk), input.1);
            input.1 += 1;
            drop(input);
            let text = str::from_utf8(&chunk).unwrap_or_default();
            let rows = rows(text, &mut tokens);
            let _wake = Wake(&turns);
            let waits = |merge: &mut Merge<'_>| merge.turn != turn && merge.end.is_none();
            let merge = merge
                .lock()
                .and_then(|merge| turns.wait_while(merge, waits));
            let Some(mut merge) = merge.ok().filter(|merge| merge.end.is_none()) else {
                return;
            };
            merge.turn += 1;
            merge.end = match (merge.chunk(&chunk, text, &rows, &tokens), read) {
                (Err(error), _) => Some(Err(error)),
                (_, Ok(())) => chunk.is_empty().then_some(Ok(false)),
                (_, Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => Some(Ok(true)),
                (_, Err(source)) => Some(Err(ReadError::Io {
                    line: merge.parser.line(),
                    source,
                })),
            };
        }
    });
    let mut merge = merge.into_inner().unwrap_or_else(PoisonError::into_inner);
    let is_broken = merge.end.expect("the threads run until the input ends")?;
    let (_, is_cut) = piece(&mut merge.parser, &merge.pending, true, merge.calls)?;
    Ok(ended(merge.parser, is_cut || is_broken))
}

fn fill(input: &mut (dyn BufRead + Send), chunk: &mut Vec<u8>) -> io::Result<()> {
    chunk.clear();
    input.take(CHUNK).read_to_end(chunk)?;
    input.take(CHUNK).read_until(b'\n', chunk).map(drop)
}

fn rows<'t>(text: &'t str, tokens: &mut Vec<Token>) -> Vec<Row<'t>> {
    tokens.clear();
    let (mut rows, mut start) = (Vec::with_capacity(text.len() / 80), 0);
    while start < text.len() {
        let mut at = Cursor::new(text, start);
        at.exactly(b" ");
        let fields = quick::fields(&mut at, |at| tokens::value(at, tokens, 0));
        at.exactly(b"\r");
        start = match fields.zip(at.exactly(b"\n")) {
            Some((fields, ())) => {
                rows.push((start..at.at, fields));
                at.at
            }
            None => text[start..]
                .find('\n')
                .map_or(text.len(), |end| start + end + 1),
        };
    }
    rows
}

impl Merge<'_> {
    fn chunk(
        &mut self,
        bytes: &[u8],
        text: &str,
        rows: &[Row<'_>],
        tokens: &[Token],
    ) -> Result<(), ReadError> {
        let mut done = 0;
        // The first chunk shows the parser whether keys are independent.
        let rows = if self.parser.bypass().is_some() {
            rows
        } else {
            &[]
        };
        for (line, row) in rows {
            if done < line.start {
                self.parse(&bytes[done..line.start])?;
            }
            done = match self
                .pending
                .is_empty()
                .then(|| self.bypass(row, text, tokens))
                .flatten()
            {
                Some(()) => line.end,
                None => line.start,
            };
        }
        self.parse(&bytes[done..])
    }

    fn parse(&mut self, bytes: &[u8]) -> Result<(), ReadError> {
        self.pending.extend_from_slice(bytes);
        // A long event is parsed again only when there is twice as much of it.
        if self.pending.len() > 2 * self.tried {
            let (used, _) = piece(&mut self.parser, &self.pending, false, self.calls)?;
            self.pending.drain(..used);
            self.tried = self.pending.len();
        }
        Ok(())
    }

    fn bypass(&mut self, row: &Quick<'_, usize>, text: &str, tokens: &[Token]) -> Option<()> {
        let is_independent = self
            .parser
            .bypass()
            .filter(|_| row.process != Process::Nemesis)?;
        let (key, value) = match (is_independent, row.key, &tokens[row.value..]) {
            (false, key, _) => (key, row.value),
            (true, None, [Token::List(2), Token::Int(_) | Token::Str(..), ..]) => {
                (Some(row.value + 1), row.value + 2)
            }
            (true, ..) => return None,
        };
        let event = Event {
            line: self.parser.line(),
            index: row.index,
            time: row.time,
            process: row.process,
            kind: row.kind,
            f: row.f,
            key: None,
            value: ValueRef::Nil,
            node: row.node,
            error: row.error,
        };
        self.calls.tokens(
            &event,
            key.map(|key| &tokens[key..]),
            &tokens[value..],
            text,
        );
        self.parser.skip_line();
        Some(())
    }
}
