//! The fast path for common EDN values. It makes flat tokens, which are cheap to intern, or fills a tape.

use super::quick::Cursor;
use crate::history::dictionary::Act;
use crate::history::event::{Node, Tape};

/// Deeper values are left to the scanner.
const DEEP: usize = 6;

/// A value, or the start of one.
#[derive(Clone, Copy)]
pub(crate) enum Token {
    Nil,
    Bool(bool),
    Int(i64),
    /// Where it is in the text.
    Str(u32, u32),
    /// The keyword of a transaction's step.
    Act(Act),
    /// The length of a list, whose values follow.
    List(u32),
    /// The number of entries of a map. Names and values follow by turns, in the order of the names.
    Map(u32),
}

/// Where values go.
pub(super) trait Out<'a> {
    /// Appends a token of `text`, and returns its position.
    fn push(&mut self, token: Token, text: &'a str) -> usize;

    /// Makes the token at `head` the list or map of those after it; none if a name stands twice.
    fn close(&mut self, head: usize, token: Token, text: &'a str) -> Option<()>;
}

impl Out<'_> for Vec<Token> {
    #[inline(always)]
    fn push(&mut self, token: Token, _: &str) -> usize {
        Vec::push(self, token);
        self.len() - 1
    }

    #[inline(always)]
    fn close(&mut self, head: usize, token: Token, text: &str) -> Option<()> {
        self[head] = token;
        match token {
            Token::Map(_) => sort(self[head + 1..].as_chunks_mut().0, text),
            _ => Some(()),
        }
    }
}

fn sort(entries: &mut [[Token; 2]], text: &str) -> Option<()> {
    let name = |entry: &[Token; 2]| match entry[0] {
        Token::Str(start, len) => &text.as_bytes()[start as usize..(start + len) as usize],
        _ => unreachable!("names are text"),
    };
    // Names are too short for a call of memcmp to pay.
    let order = |one: &[Token; 2], other: &[Token; 2]| name(one).iter().cmp(name(other));
    let rises =
        |entries: &[[Token; 2]]| entries.is_sorted_by(|one, other| order(one, other).is_lt());
    if !rises(entries) {
        entries.sort_unstable_by(order);
        return rises(entries).then_some(());
    }
    Some(())
}

impl<'a> Out<'a> for Tape<'a> {
    #[inline(always)]
    fn push(&mut self, token: Token, text: &'a str) -> usize {
        let slot = self.slot();
        let node = match token {
            Token::Nil | Token::List(_) | Token::Map(_) => Node::Nil,
            Token::Bool(truth) => Node::Bool(truth),
            Token::Int(number) => Node::Int(number),
            Token::Str(start, len) => Node::Str(&text[start as usize..(start + len) as usize]),
            Token::Act(act) => Node::Str(act.name()),
        };
        self.put(slot, node);
        slot
    }

    #[inline(always)]
    fn close(&mut self, head: usize, token: Token, _: &str) -> Option<()> {
        let node = match token {
            Token::Map(count) => self.map(head + 1, 2 * count as usize).ok()?,
            Token::List(count) => self.list(head + 1, count as usize),
            _ => return None,
        };
        self.put(head, node);
        Some(())
    }
}

fn text(start: usize, len: usize) -> Option<Token> {
    Some(Token::Str(start.try_into().ok()?, len.try_into().ok()?))
}

/// Appends the value at the cursor, and returns its position; none if it is not a common one.
#[inline(always)]
pub(super) fn value<'a>(
    at: &mut Cursor<'a>,
    out: &mut impl Out<'a>,
    depth: usize,
) -> Option<usize> {
    let token = match at.byte()? {
        b'0'..=b'9' => Token::Int(at.number()?.cast_signed()),
        b'[' if depth < DEEP => return list(at, out, depth),
        b'{' if depth < DEEP => return map(at, out),
        b'n' => at.exactly(b"nil").map(|()| Token::Nil)?,
        b't' => at.exactly(b"true").map(|()| Token::Bool(true))?,
        b'f' => at.exactly(b"false").map(|()| Token::Bool(false))?,
        first => {
            at.at += 1;
            let start = at.at;
            match first {
                b':' => match at.word()? {
                    "r" => Token::Act(Act::Read),
                    "w" => Token::Act(Act::Write),
                    "append" => Token::Act(Act::Append),
                    word => text(start, word.len())?,
                },
                b'"' => text(start, at.string()?.len())?,
                b'-' => Token::Int(-at.number()?.cast_signed()),
                _ => return None,
            }
        }
    };
    Some(out.push(token, at.text()))
}

fn list<'a>(at: &mut Cursor<'a>, out: &mut impl Out<'a>, depth: usize) -> Option<usize> {
    let text = at.text();
    let head = out.push(Token::Nil, text);
    at.at += 1;
    let mut count = at.short_numbers(|number| _ = out.push(Token::Int(number.into()), text));
    while at.exactly(b"]").is_none() {
        if count > 0 {
            at.exactly(b" ")?;
        }
        value(at, out, depth + 1)?;
        count += 1;
    }
    out.close(head, Token::List(count), text).map(|()| head)
}

/// A map of single values, such as a transfer or balances.
fn map<'a>(at: &mut Cursor<'a>, out: &mut impl Out<'a>) -> Option<usize> {
    let (head, mut count) = (out.push(Token::Nil, at.text()), 0);
    at.at += 1;
    while at.exactly(b"}").is_none() {
        if count > 0 {
            at.exactly(b",");
            at.exactly(b" ")?;
        }
        let (first, start) = (at.byte()?, at.at);
        at.at += usize::from(!first.is_ascii_digit());
        let name = match first {
            b':' => text(start + 1, at.word()?.len()),
            b'"' => text(start + 1, at.string()?.len()),
            b'0'..=b'9' => at.number().and_then(|_| text(start, at.at - start)),
            _ => None,
        };
        out.push(name?, at.text());
        at.exactly(b" ")?;
        value(at, out, DEEP)?;
        count += 1;
    }
    out.close(head, Token::Map(count), at.text()).map(|()| head)
}
