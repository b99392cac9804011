//! A fast path for common entries.
//!
//! Nearly all entries have the same few fields with simple values in one line. This module reads them
//! in one pass, several times as fast as the scanners. It returns none for every other entry, and the
//! scanners read that.

use super::edn::Edn;
use super::json::Json;
use super::tokens;
use crate::history::event::{Event, Node, Tape};
use crate::history::{Kind, Process};

/// Lists that stand deeper in each other are left to the scanners.
const DEEP: usize = 6;

/// An entry that was read.
pub(super) struct Quick<'a, V = Node<'a>> {
    pub(super) index: Option<usize>,
    pub(super) time: Option<u64>,
    pub(super) process: Process,
    pub(super) kind: Kind,
    pub(super) f: &'a str,
    pub(super) key: Option<V>,
    pub(super) value: V,
    pub(super) node: Option<&'a str>,
    pub(super) error: Option<&'a str>,
}

impl<'a> Quick<'a> {
    #[inline]
    pub(super) fn event<'e>(&self, line: usize, tape: &'e Tape<'a>) -> Event<'e>
    where
        'a: 'e,
    {
        Event {
            line,
            index: self.index,
            time: self.time,
            process: self.process,
            kind: self.kind,
            f: self.f,
            key: self.key.map(|key| tape.view(key)),
            value: tape.view(self.value),
            node: self.node,
            error: self.error,
        }
    }
}

/// Reads a line as our own writer writes it, to where the next one begins.
///
/// **Law**: what it reads, the scanner reads the same; a test compares them.
#[inline]
pub(super) fn line<'a>(json: &mut Json<'a>, tape: &mut Tape<'a>) -> Option<Quick<'a>> {
    let mut at = Cursor::new(json.text(), json.at);
    at.exactly(b"{\"index\":")?;
    let index = usize::try_from(at.number()?).ok()?;
    at.exactly(b",\"time\":")?;
    let time = at.number()?;
    at.exactly(b",\"process\":")?;
    let process = match at.byte()? {
        b'"' => at.exactly(b"\"nemesis\"").map(|()| Process::Nemesis)?,
        _ => Process::Client(u32::try_from(at.number()?).ok()?),
    };
    at.exactly(b",\"type\":\"")?;
    let kind = at.kind()?;
    at.exactly(b"\",\"f\":\"")?;
    let f = at.string()?;
    let mut key = None;
    if at.exactly(b",\"key\":").is_some() {
        let node = at.json_value(tape, 0)?;
        key = Some(node).filter(|node| !matches!(node, Node::Nil));
    }
    at.exactly(b",\"value\":")?;
    let value = at.json_value(tape, 0)?;
    let mut node = None;
    if at.exactly(b",\"node\":\"").is_some() {
        node = Some(at.string()?);
    }
    at.exactly(b"}\n")?;
    json.at = at.at;
    json.line += 1;
    Some(Quick {
        index: Some(index),
        time: Some(time),
        process,
        kind,
        f,
        key,
        value,
        node,
        error: None,
    })
}

/// Reads a map of Jepsen's on one line, with its fields in any order.
///
/// **Law**: what it reads, the scanner reads the same; a test compares them.
#[inline]
pub(super) fn map<'a>(edn: &mut Edn<'a>, tape: &mut Tape<'a>) -> Option<Quick<'a>> {
    let mut at = Cursor::new(edn.text(), edn.at);
    let mut quick = fields(&mut at, |at| {
        tokens::value(at, tape, 0).map(|slot| tape.node(slot))
    })?;
    quick.key.take_if(|key| matches!(key, Node::Nil));
    edn.at = at.at;
    Some(quick)
}

/// The fields of an EDN map. `read` reads its key and its value.
#[inline]
pub(super) fn fields<'a, V>(
    at: &mut Cursor<'a>,
    mut read: impl FnMut(&mut Cursor<'a>) -> Option<V>,
) -> Option<Quick<'a, V>> {
    at.exactly(b"{")?;
    let (mut index, mut time, mut process, mut kind) = (None, None, None, None);
    let (mut f, mut key, mut value, mut node, mut error) = (None, None, None, None, None);
    loop {
        while let b' ' | b',' = at.byte()? {
            at.at += 1;
        }
        if at.exactly(b"}").is_some() {
            break;
        }
        let again = if at.exactly(b":process ").is_some() {
            process.replace(at.edn_process()?).is_some()
        } else if at.exactly(b":type :").is_some() {
            kind.replace(at.kind()?).is_some()
        } else if at.exactly(b":f :").is_some() {
            f.replace(at.word()?).is_some()
        } else if at.exactly(b":value ").is_some() {
            value.replace(read(at)?).is_some()
        } else if at.exactly(b":index ").is_some() {
            index.replace(usize::try_from(at.number()?).ok()?).is_some()
        } else if at.exactly(b":time ").is_some() {
            time.replace(at.number()?).is_some()
        } else if at.exactly(b":node \"").is_some() {
            node.replace(at.string()?).is_some()
        } else if at.exactly(b":error :").is_some() {
            error.replace(at.word()?).is_some()
        } else if at.exactly(b":error \"").is_some() {
            error.replace(at.string()?).is_some()
        } else {
            at.exactly(b":key ")?;
            key.replace(read(at)?).is_some()
        };
        // A field that stands twice is the scanner's, to say so.
        if again || !matches!(at.byte()?, b' ' | b',' | b'}') {
            return None;
        }
    }
    Some(Quick {
        index,
        time,
        process: process?,
        kind: kind?,
        f: f?,
        key,
        value: value?,
        node,
        error,
    })
}

pub(super) struct Cursor<'a> {
    text: &'a str,
    bytes: &'a [u8],
    pub(super) at: usize,
}

impl<'a> Cursor<'a> {
    #[inline]
    pub(super) fn new(text: &'a str, at: usize) -> Self {
        let bytes = text.as_bytes();
        Self { text, bytes, at }
    }

    #[inline]
    pub(super) fn text(&self) -> &'a str {
        self.text
    }

    #[inline]
    pub(super) fn byte(&self) -> Option<u8> {
        self.bytes.get(self.at).copied()
    }

    #[inline]
    pub(super) fn exactly<const N: usize>(&mut self, what: &[u8; N]) -> Option<()> {
        let there: &[u8; N] = self.bytes.get(self.at..)?.first_chunk()?;
        (there == what).then(|| self.at += N)
    }

    /// Digits, as many as surely fit, and no zeros before them.
    #[inline(always)]
    pub(super) fn number(&mut self) -> Option<u64> {
        let rest = self.bytes.get(self.at..)?;
        let (mut number, mut count) = (0_u64, 0);
        while let digit @ 0..=9 = rest.get(count)?.wrapping_sub(b'0') {
            number = number.wrapping_mul(10).wrapping_add(u64::from(digit));
            count += 1;
        }
        self.at += count;
        (count == 1 || (2..=18).contains(&count) && rest[0] != b'0').then_some(number)
    }

    /// Reads the numbers of one or two digits that a space follows, as most elements of lists are, and counts
    /// them. It stops before the last such space.
    #[inline]
    pub(super) fn short_numbers(&mut self, mut each: impl FnMut(u8)) -> u32 {
        let (mut at, mut count) = (self.at, 0);
        while let Some(&[first, second, third]) = self.bytes.get(at..).and_then(<[u8]>::first_chunk)
        {
            let (high, low) = (first.wrapping_sub(b'0'), second.wrapping_sub(b'0'));
            let is_long = (low < 10) & (third == b' ');
            if !((1..10).contains(&high) & (is_long | (second == b' '))) {
                break;
            }
            each(if is_long { high * 10 + low } else { high });
            at += 2 + usize::from(is_long);
            count += 1;
        }
        self.at = at - usize::from(count > 0);
        count
    }

    #[inline]
    fn int(&mut self) -> Option<Node<'a>> {
        let negative = self.exactly(b"-").is_some();
        let number = self.number()?.cast_signed();
        Some(Node::Int(if negative { -number } else { number }))
    }

    #[inline]
    fn kind(&mut self) -> Option<Kind> {
        if self.exactly(b"invoke").is_some() {
            Some(Kind::Invoke)
        } else if self.exactly(b"ok").is_some() {
            Some(Kind::Ok)
        } else if self.exactly(b"fail").is_some() {
            Some(Kind::Fail)
        } else {
            self.exactly(b"info").map(|()| Kind::Info)
        }
    }

    /// The rest of a string without escapes, and its closing quote.
    #[inline]
    pub(super) fn string(&mut self) -> Option<&'a str> {
        let start = self.at;
        loop {
            match self.byte()? {
                b'"' => break,
                b'\\' | 0..0x20 => return None,
                _ => self.at += 1,
            }
        }
        let text = &self.text[start..self.at];
        self.at += 1;
        Some(text)
    }

    /// A keyword's word: letters, digits and what our own writer takes for harmless.
    #[inline(always)]
    pub(super) fn word(&mut self) -> Option<&'a str> {
        let start = self.at;
        while let b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'?' | b'!' =
            self.byte()?
        {
            self.at += 1;
        }
        (self.at > start).then(|| &self.text[start..self.at])
    }

    #[inline]
    fn edn_process(&mut self) -> Option<Process> {
        match self.byte()? {
            b':' => self.exactly(b":nemesis").map(|()| Process::Nemesis),
            _ => Some(Process::Client(u32::try_from(self.number()?).ok()?)),
        }
    }

    fn json_value(&mut self, tape: &mut Tape<'a>, depth: usize) -> Option<Node<'a>> {
        let node = match self.byte()? {
            b'-' | b'0'..=b'9' => self.int()?,
            b'"' => {
                self.at += 1;
                Node::Str(self.string()?)
            }
            b'n' => self.exactly(b"null").map(|()| Node::Nil)?,
            b'[' if depth < DEEP => {
                let start = tape.open();
                let mut len = 0;
                self.at += 1;
                if self.exactly(b"]").is_some() {
                    return Some(tape.list(start, len));
                }
                loop {
                    let slot = tape.slot();
                    let node = self.json_value(tape, depth + 1)?;
                    tape.put(slot, node);
                    len += 1;
                    if self.exactly(b",").is_none() {
                        self.exactly(b"]")?;
                        return Some(tape.list(start, len));
                    }
                }
            }
            _ => return None,
        };
        matches!(self.byte()?, b',' | b'}' | b']').then_some(node)
    }
}
