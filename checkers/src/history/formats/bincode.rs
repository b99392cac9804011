//! The `.bincode` files of dbcop, `PolySI` and `VeriStrong`. They are only read.
//!
//! Integers have 8 bytes, little-endian, and a list or string begins with its length. Five parameters and
//! three strings precede the list of sessions. A session is a list of transactions. A transaction is a list
//! of steps and a byte that says whether it committed. A step is a byte that says whether it writes, a key,
//! a value, and a byte that says whether it succeeded. Every key holds 0 at first.

use std::io::BufRead;

use super::sessions::{Sessions, Whole, ending};
use crate::history::{Ending, ReadError, Sink};

const PARAMETERS: usize = 5 * 8;

struct Input<'b>(&'b [u8]);

impl<'b> Input<'b> {
    fn after_header(bytes: &'b [u8]) -> Option<Self> {
        let mut input = Self(bytes.get(PARAMETERS..)?);
        for _ in 0..3 {
            let length = input.length()?;
            str::from_utf8(input.0.split_off(..length)?).ok()?;
        }
        Some(input)
    }

    fn integer(&mut self) -> Option<i64> {
        Some(i64::from_le_bytes(self.0.split_off(..8)?.try_into().ok()?))
    }

    fn length(&mut self) -> Option<usize> {
        self.integer()?.try_into().ok()
    }

    fn flag(&mut self) -> Option<bool> {
        self.0
            .split_off_first()
            .filter(|byte| **byte < 2)
            .map(|byte| *byte == 1)
    }

    /// The sessions, and whether 0 is written.
    fn sessions(&mut self) -> Option<(Sessions, bool)> {
        let (mut sessions, mut writes_zero, mut steps) = (Sessions::default(), false, Vec::new());
        for _ in 0..self.length()? {
            let session = sessions.session();
            for _ in 0..self.length()? {
                for _ in 0..self.length()? {
                    let step = (self.flag()?, self.integer()?, self.integer()?);
                    steps.extend(self.flag()?.then_some(step));
                }
                let committed = self.flag()?;
                if !steps.is_empty() {
                    sessions.txn(session, 1, committed);
                }
                for (writes, key, value) in steps.drain(..) {
                    writes_zero |= writes && value == 0;
                    sessions.step(writes, key, Some(value));
                }
            }
        }
        self.0.is_empty().then_some((sessions, writes_zero))
    }
}

pub(super) fn is_bincode(head: &[u8]) -> bool {
    Input::after_header(head)
        .and_then(|mut input| input.length())
        .is_some_and(|sessions| sessions > 0)
}

/// Reads a history of dbcop, in this form or in JSON.
pub(super) fn stream(mut input: impl BufRead, sink: &mut impl Sink) -> Result<Ending, ReadError> {
    let mut bytes = Vec::new();
    input
        .read_to_end(&mut bytes)
        .map_err(|source| ReadError::Io { line: 1, source })?;
    let Some(mut input) = Input::after_header(&bytes) else {
        return super::stream::slice(Whole, &bytes, sink);
    };
    let (sessions, writes_zero) = input.sessions().ok_or_else(|| ReadError::Line {
        line: 1,
        reason: format!(
            "the bincode is truncated or damaged at byte {}; copy the file again",
            bytes.len() - input.0.len()
        ),
    })?;
    sessions.hand_on((!writes_zero).then_some(0), sink);
    Ok(ending(false))
}
