//! Common EDN values as flat tokens, which are cheap to make and to intern.

use super::quick::Cursor;
use crate::history::dictionary::Act;

/// Deeper values are left to the scanner.
const DEEP: usize = 6;

/// A value, or the start of one.
#[derive(Clone, Copy)]
pub(crate) enum Token {
    Nil,
    Int(i64),
    /// Where it is in the text.
    Str(u32, u32),
    /// The keyword of a transaction's step.
    Act(Act),
    /// The length of a list, whose values follow.
    List(u32),
}

/// Appends the value at the cursor; none if it is not a common one.
#[inline(always)]
pub(super) fn value(at: &mut Cursor<'_>, tokens: &mut Vec<Token>, depth: usize) -> Option<()> {
    let text = |start: usize, text: &str| {
        Some(Token::Str(
            start.try_into().ok()?,
            text.len().try_into().ok()?,
        ))
    };
    let token = match at.byte()? {
        b'0'..=b'9' => Token::Int(at.number()?.cast_signed()),
        b'[' if depth < DEEP => return list(at, tokens, depth),
        b'n' => at.exactly(b"nil").map(|()| Token::Nil)?,
        first => {
            at.at += 1;
            let start = at.at;
            match first {
                b':' => match at.word()? {
                    "r" => Token::Act(Act::Read),
                    "w" => Token::Act(Act::Write),
                    "append" => Token::Act(Act::Append),
                    word => text(start, word)?,
                },
                b'"' => text(start, at.string()?)?,
                b'-' => Token::Int(-at.number()?.cast_signed()),
                _ => return None,
            }
        }
    };
    tokens.push(token);
    Some(())
}

fn list(at: &mut Cursor<'_>, tokens: &mut Vec<Token>, depth: usize) -> Option<()> {
    let (head, mut count) = (tokens.len(), 0);
    tokens.push(Token::Nil);
    at.at += 1;
    count += at.short_numbers(|number| tokens.push(Token::Int(number.into())));
    while at.exactly(b"]").is_none() {
        if count > 0 {
            at.exactly(b" ")?;
        }
        value(at, tokens, depth + 1)?;
        count += 1;
    }
    tokens[head] = Token::List(count);
    Some(())
}
