//! Feeding a scanner: a window of text at a time, from memory or from a stream.

use std::io::{self, BufRead, Read as _};

use super::hints::Inferred;
use crate::history::Sink;
use crate::history::read::{Ending, ReadError};

/// How much text a scanner sees at once, unless one entry takes more: what fits a processor's
/// cache.
const WINDOW: usize = 1 << 18;
/// The limit on one event, in bytes.
const LONGEST: usize = 32 << 20;

/// The same of a stream: next to nothing while it is fuzzed, so that a small file is cut at
/// many places and must read as it does from memory.
const STREAMED: usize = if cfg!(fuzzing) { 16 } else { WINDOW };

/// A reader of one text format.
pub(super) trait Parse {
    /// Whether it waits for the end of the file, so that [`LONGEST`] does not apply.
    fn reads_whole(&self) -> bool {
        false
    }

    /// Reads entries off the front of `text` and hands them on; the number of bytes that are
    /// dealt with. What follows them is seen again, with more text after it, unless this is
    /// the `last` of it.
    fn parse(&mut self, text: &str, last: bool, sink: &mut impl Sink) -> Result<usize, ReadError>;

    /// The line at which it stands, counted from one.
    fn line(&self) -> usize;

    /// What it made of what the file leaves open, once that is read.
    fn inferred(&mut self) -> Inferred {
        Inferred::default()
    }

    /// What is to be said of the file, once it is read.
    fn end(self) -> Ending;
}

/// Reads what is in memory.
pub(super) fn slice(
    mut parser: impl Parse,
    input: &[u8],
    sink: &mut impl Sink,
) -> Result<Ending, ReadError> {
    let (mut from, mut window) = (0, WINDOW);
    loop {
        let to = input.len().min(from + window);
        let last = to == input.len();
        let (used, cut) = piece(&mut parser, &input[from..to], last, sink)?;
        from += used;
        if last {
            return Ok(ended(parser, cut).0);
        }
        window = if used == 0 { 2 * window } else { WINDOW };
    }
}

/// Reads a stream to its end. A stream that breaks off in the middle of a compressed block
/// (`UnexpectedEof`) ends there, and the file counts as cut off.
pub(super) fn stream(
    mut parser: impl Parse,
    mut input: impl BufRead,
    sink: &mut impl Sink,
) -> Result<(Ending, Inferred), ReadError> {
    let (mut bytes, mut window) = (Vec::new(), STREAMED);
    let mut broken = false;
    loop {
        let mut last = false;
        while bytes.len() < window && !last {
            let missing = (window - bytes.len()) as u64;
            match input.by_ref().take(missing).read_to_end(&mut bytes) {
                Ok(0) => last = true,
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                    (broken, last) = (true, true);
                }
                Err(source) => {
                    piece(&mut parser, &bytes, false, sink)?;
                    let line = parser.line();
                    return Err(ReadError::Io { line, source });
                }
            }
        }
        let (used, cut) = piece(&mut parser, &bytes, last, sink)?;
        if last {
            return Ok(ended(parser, cut || broken));
        }
        bytes.drain(..used);
        window = if used == 0 { 2 * window } else { STREAMED };
    }
}

/// Hands on the whole lines of a text, each with whether the file ends in it; of the `last` text also
/// what follows the last line break. Returns how many bytes that are.
pub(super) fn lines<'t>(
    text: &'t str,
    last: bool,
    mut each: impl FnMut(&'t str, bool) -> Result<(), ReadError>,
) -> Result<usize, ReadError> {
    let mut at = 0;
    while at < text.len() {
        let rest = &text[at..];
        let end = rest.find('\n');
        if end.is_none() && !last {
            break;
        }
        let line = &rest[..end.unwrap_or(rest.len())];
        each(line, end.is_none())?;
        at += line.len() + usize::from(end.is_some());
    }
    Ok(at)
}

pub(super) fn ended(mut parser: impl Parse, cut: bool) -> (Ending, Inferred) {
    let inferred = parser.inferred();
    let mut ending = parser.end();
    ending.truncated |= cut;
    (ending, inferred)
}

/// Hands on what of `bytes` is text: how many are dealt with, and whether they end within a
/// character.
pub(super) fn piece(
    parser: &mut impl Parse,
    bytes: &[u8],
    last: bool,
    sink: &mut impl Sink,
) -> Result<(usize, bool), ReadError> {
    let (text, wrong) = match str::from_utf8(bytes) {
        Ok(text) => (text, None),
        Err(error) => {
            let text = str::from_utf8(&bytes[..error.valid_up_to()])
                .expect("it has just been found to be valid up to here");
            (text, error.error_len().map(|_| bytes[text.len()]))
        }
    };
    let used = parser.parse(text, last && wrong.is_none(), sink)?;
    if let Some(byte) = wrong {
        let between = text[used..].bytes().filter(|byte| *byte == b'\n').count();
        return Err(ReadError::Line {
            line: parser.line() + between,
            reason: format!("the byte {byte:#04x} is no text in UTF-8; save the file as UTF-8"),
        });
    }
    if bytes.len() - used >= LONGEST && !parser.reads_whole() {
        let reason = format!(
            "the event is longer than {} MiB, which is the limit; look for a bracket or quote that is not closed",
            LONGEST >> 20
        );
        return Err(ReadError::Line {
            line: parser.line(),
            reason,
        });
    }
    Ok((used, text.len() < bytes.len()))
}
