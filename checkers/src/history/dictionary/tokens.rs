//! Interns values that were read as tokens.

use super::{Act, Dictionary, NIL, NOTHING, Step};
use crate::history::Token;

type Tokens<'t> = std::slice::Iter<'t, Token>;

impl Dictionary {
    /// The number of the next value. Strings are parts of `text`.
    #[inline(always)]
    pub(crate) fn token(&mut self, tokens: &mut Tokens<'_>, text: &str) -> u32 {
        match *tokens.next().expect("a value is whole") {
            Token::Int(number) => match usize::try_from(number)
                .ok()
                .and_then(|at| self.small.get(at))
            {
                Some(&known) if known != NOTHING => known,
                _ => self.int(number),
            },
            Token::Nil => NIL,
            Token::Bool(truth) => 1 + u32::from(truth),
            Token::List(count) => self.token_parts(count, false, tokens, text),
            Token::Map(count) => self.token_parts(2 * count, true, tokens, text),
            Token::Str(start, len) => self.text(&text[start as usize..(start + len) as usize]),
            Token::Act(act) => self.text(act.name()),
        }
    }

    fn token_parts(
        &mut self,
        count: u32,
        is_map: bool,
        tokens: &mut Tokens<'_>,
        text: &str,
    ) -> u32 {
        let from = self.open.len();
        for _ in 0..count {
            let id = self.token(tokens, text);
            self.open.push(id);
        }
        self.composite(from, is_map)
    }

    /// As [`Self::steps`].
    pub(crate) fn token_steps(&mut self, tokens: &[Token], text: &str, known: u32) -> Option<u32> {
        let [Token::List(count @ 1..), rest @ ..] = tokens else {
            return None;
        };
        let (from, mut tokens) = (self.open.len(), rest.iter());
        for _ in 0..*count {
            let act = match (tokens.next(), tokens.next()) {
                (Some(Token::List(3)), Some(&Token::Act(act))) => Some(act),
                (Some(Token::List(3)), Some(&Token::Str(start, len))) => {
                    Act::of(&text[start as usize..(start + len) as usize])
                }
                _ => None,
            };
            let Some(act) = act else {
                self.open.truncate(from);
                return None;
            };
            let (key, value) = (self.token(&mut tokens, text), self.token(&mut tokens, text));
            self.open.extend_from_slice(&Step::new(act, key, value).0);
        }
        Some(self.close_steps(from, known))
    }
}
