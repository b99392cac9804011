//! The binary logs of Cobra: one for each session, with the transactions that it committed. They are
//! only read.
//!
//! | record | what follows, as numbers of 8 bytes, the highest byte first |
//! |---|---|
//! | `S`, `C` | the transaction that starts, or was committed |
//! | `W` | the number of the write, the key, the value |
//! | `R` | the transaction whose write was read, the number of the write, the key, the value |
//!
//! Keys and values are hashes. The number of a write is unique, and stands for its value here. Some
//! numbers say that a read found no write. Transactions that were undone are not in the log.

use std::io::BufRead;

use super::sessions::{Sessions, ending};
use crate::history::Sink;
use crate::history::read::{Ending, ReadError};

/// What several logs begin with that were [joined](join).
const JOINED: &[u8] = b"joined logs of Cobra\n";

/// The transaction and the write of what was there at first, and of nothing.
const INITIAL: [i64; 2] = [0xbebe_ebee, 0xdead_beef];
/// The writes of Cobra's verifier, to a key of its own.
const OF_VERIFIER: [i64; 2] = [0x2333_2333, 0x6666_6666];
/// The write of a key that was deleted.
const DELETED: i64 = 0xabcd_efab;

/// The logs of several sessions, each with its name, as one recording.
#[must_use]
pub fn join<'l>(logs: impl IntoIterator<Item = (&'l str, &'l [u8])>) -> Vec<u8> {
    let mut all = JOINED.to_vec();
    for (name, log) in logs {
        for part in [name.as_bytes(), log] {
            all.extend((part.len() as u64).to_be_bytes());
            all.extend(part);
        }
    }
    all
}

/// The logs that were joined, or the only one.
fn logs(bytes: &[u8]) -> Option<Vec<(&str, &[u8])>> {
    let Some(mut rest) = bytes.strip_prefix(JOINED) else {
        return Some(vec![("the log", bytes)]);
    };
    let mut part = || {
        let (length, others) = rest.split_first_chunk()?;
        let length = usize::try_from(u64::from_be_bytes(*length)).ok()?;
        let (part, others) = others.split_at_checked(length)?;
        rest = others;
        Some((part, others.is_empty()))
    };
    let mut logs = Vec::new();
    loop {
        let (name, _) = part()?;
        let (log, is_last) = part()?;
        logs.push((str::from_utf8(name).ok()?, log));
        if is_last {
            return Some(logs);
        }
    }
}

/// Whether a file begins with a whole transaction, or with logs that were joined.
pub(super) fn is_log(head: &[u8]) -> bool {
    let mut log = Log::of("", head);
    let mut next = || log.next().ok().flatten();
    head.starts_with(JOINED)
        || next().is_some_and(|(kind, start)| {
            let mut rest = std::iter::from_fn(next);
            let end = rest.find(|(kind, _)| !matches!(kind, b'R' | b'W'));
            kind == b'S' && end == Some((b'C', start))
        })
}

/// Whether it writes, the key, and the number of the write.
type Step = (bool, i64, Option<i64>);

/// A log, up to a record.
struct Log<'b> {
    name: &'b str,
    bytes: &'b [u8],
    at: usize,
    record: usize,
}

impl<'b> Log<'b> {
    fn of(name: &'b str, bytes: &'b [u8]) -> Self {
        Self {
            name,
            bytes,
            at: 0,
            record: 0,
        }
    }

    fn wrong(&self, reason: impl std::fmt::Display) -> ReadError {
        ReadError::Line {
            line: self.record,
            reason: format!("before byte {} of {}: {reason}", self.at, self.name),
        }
    }

    /// The next record: its kind and its numbers.
    fn next(&mut self) -> Result<Option<(u8, [i64; 4])>, ReadError> {
        let Some((&kind, rest)) = self.bytes[self.at..].split_first() else {
            return Ok(None);
        };
        self.record += 1;
        self.at += 1;
        let count = match kind {
            b'S' | b'C' => 1,
            b'W' => 3,
            b'R' => 4,
            _ => {
                return Err(self.wrong(format_args!(
                    "expected a record S, W, R or C of Cobra, found the byte {kind:#04x}; take the file \
                     as its client wrote it, without timestamps"
                )));
            }
        };
        let mut numbers = [0; 4];
        let mut chunks = rest.as_chunks::<8>().0.iter();
        for number in &mut numbers[..count] {
            let chunk = chunks.next().copied();
            let whole = "the file ends within a record; copy it again when its client has ended";
            *number = i64::from_be_bytes(chunk.ok_or_else(|| self.wrong(whole))?);
            self.at += 8;
        }
        Ok(Some((kind, numbers)))
    }

    /// Adds all transactions.
    fn session(mut self, sessions: &mut Sessions) -> Result<(), ReadError> {
        let session = sessions.session();
        // Who did nothing has no part in the history.
        let mut steps = Vec::new();
        while let Some((kind, start)) = self.next()? {
            if kind != b'S' {
                return Err(self.wrong(
                    "a read, a write or a commit stands outside a transaction; a log begins with S",
                ));
            }
            let line = self.record;
            loop {
                match self.next()? {
                    Some((b'W', [write, key, ..])) => steps.push((true, key, Some(write))),
                    Some((b'R', [txn, write, key, _])) => steps.extend(self.read(txn, write, key)?),
                    Some((b'C', end)) if end == start => break,
                    _ => {
                        return Err(self.wrong(format_args!(
                            "transaction {} is not committed; copy the file again when its client has \
                             ended, as others may have read what it wrote",
                            start[0]
                        )));
                    }
                }
            }
            if !steps.is_empty() {
                sessions.txn(session, line, true);
            }
            for (writes, key, value) in steps.drain(..) {
                sessions.step(writes, key, value);
            }
        }
        Ok(())
    }

    /// A read of a key; none if it is a key of the verifier.
    fn read(&self, txn: i64, write: i64, key: i64) -> Result<Option<Step>, ReadError> {
        if write == DELETED {
            return Err(self.wrong(
                "a deleted key was read, and the log does not say who deleted it; record a workload \
                 without deletions",
            ));
        }
        let of_verifier = INITIAL.contains(&txn) && OF_VERIFIER.contains(&write);
        let value = Some(write).filter(|write| !INITIAL.contains(write));
        Ok((!of_verifier).then_some((false, key, value)))
    }
}

/// Reads one log, or several that were joined.
pub(super) fn stream(mut input: impl BufRead, sink: &mut impl Sink) -> Result<Ending, ReadError> {
    let mut bytes = Vec::new();
    let read = input.read_to_end(&mut bytes);
    read.map_err(|source| ReadError::Io { line: 1, source })?;
    let logs = logs(&bytes).ok_or_else(|| ReadError::Line {
        line: 1,
        reason: "the joined logs are cut off; read their directory again".to_owned(),
    })?;
    let mut sessions = Sessions::default();
    for (name, log) in logs {
        Log::of(name, log).session(&mut sessions)?;
    }
    sessions.hand_on(None, sink);
    Ok(ending(false))
}

#[cfg(test)]
mod tests {
    use super::super::Format;
    use super::super::jepsen::PLAIN;
    use super::{INITIAL, join};

    /// A log of records, each with its kind and its numbers.
    fn log(records: &[(u8, &[i64])]) -> Vec<u8> {
        let bytes = records.iter().flat_map(|(kind, numbers)| {
            let numbers = numbers.iter().flat_map(|number| number.to_be_bytes());
            std::iter::once(*kind).chain(numbers)
        });
        bytes.collect()
    }

    #[test]
    fn logs_hold_what_the_text_of_plume_holds() {
        let [initial, nothing] = INITIAL;
        let one = log(&[
            (b'S', &[-7]),
            (b'R', &[initial, initial, 1, 99]),
            (b'R', &[initial, 0x2333_2333, 8, 0]),
            (b'W', &[5, 1, 98]),
            (b'C', &[-7]),
            (b'S', &[3]),
            (b'C', &[3]),
        ]);
        let two = log(&[
            (b'S', &[4]),
            (b'R', &[nothing, nothing, 2, 0]),
            (b'R', &[-7, 5, 1, 98]),
            (b'W', &[6, 2, 97]),
            (b'C', &[4]),
        ]);
        let read = |bytes: &[u8], format: Format| {
            assert_eq!(Format::detect(bytes), Ok(format));
            format.read(bytes, PLAIN).expect("it is whole")
        };
        let both = join([("T1.log", &*one), ("T2.log", &*two)]);
        let text = "r(1,0,0,1)\nw(1,5,0,1)\nr(2,0,1,2)\nr(1,5,1,2)\nw(2,6,1,2)\n";
        let text = read(text.as_bytes(), Format::Plume);
        let both = read(&both, Format::Cobra);
        assert_eq!(both.ops, text.ops);
        assert_eq!(both.warnings, text.warnings);
        assert_eq!(read(&one, Format::Cobra).ops[..2], text.ops[..2]);
    }

    #[test]
    fn what_is_wrong_with_a_log_is_said_with_its_place() {
        let whole = [(b'S', &[1][..]), (b'W', &[5, 1, 9]), (b'C', &[1])];
        let with = |more: &[(u8, &[i64])]| log(&[&whole, more].concat());
        let mut cut = with(&[(b'S', &[2])]);
        cut.pop();
        for (bytes, record, place, part) in [
            (cut, 4, 44, "ends within a record"),
            (with(&[(b'A', &[2])]), 4, 44, "found the byte 0x41"),
            (with(&[(b'W', &[6, 1, 9])]), 4, 68, "outside a transaction"),
            (
                with(&[(b'S', &[2])]),
                4,
                52,
                "transaction 2 is not committed",
            ),
            (
                with(&[(b'S', &[2]), (b'C', &[1])]),
                5,
                61,
                "transaction 2 is not committed",
            ),
            (
                with(&[(b'S', &[2]), (b'R', &[0xabcd_efab, 0xabcd_efab, 1, 0])]),
                5,
                85,
                "a deleted key",
            ),
        ] {
            let both = join([("T1.log", &*log(&whole)), ("T2.log", &*bytes)]);
            let error = Format::Cobra
                .read(&*both, PLAIN)
                .expect_err(part)
                .to_string();
            let start = format!("line {record}: before byte {place} of T2.log: ");
            assert!(error.starts_with(&start) && error.contains(part), "{error}");
        }
    }
}
