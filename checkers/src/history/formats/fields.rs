//! The fields of an entry, as the text formats share them.

use crate::history::event::{Event, Node, Tape, ValueRef};
use crate::history::{FINAL, Kind, Nanos, Process, REWINDS};

/// A field that an entry may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub(super) enum Field {
    Index,
    Time,
    Process,
    Type,
    F,
    Key,
    Value,
    Node,
    Error,
}

impl Field {
    #[inline]
    pub(super) fn named(name: &str) -> Option<Self> {
        name.parse().ok()
    }

    pub(super) fn name(self) -> &'static str {
        self.into()
    }
}

/// What was read of an entry so far.
#[derive(Debug, Default)]
pub(super) struct Fields<'a> {
    /// The line at which the entry began.
    pub(super) line: usize,
    pub(super) index: Option<usize>,
    pub(super) time: Option<Nanos>,
    pub(super) process: Option<Process>,
    /// The process, if it has a name instead of a number.
    pub(super) name: Option<&'a str>,
    /// The flag that it has set, of those that checkers know.
    pub(super) mark: Option<&'static str>,
    /// The unknown fields that are not nil.
    pub(super) others: Vec<(&'a str, Node<'a>, &'a str)>,
    pub(super) kind: Option<Kind>,
    pub(super) f: Option<Node<'a>>,
    pub(super) key: Option<Node<'a>>,
    pub(super) value: Node<'a>,
    pub(super) node: Option<Node<'a>>,
    pub(super) error: Option<Node<'a>>,
    seen: u16,
}

impl<'a> Fields<'a> {
    pub(super) fn new(line: usize) -> Self {
        Self {
            line,
            ..Self::default()
        }
    }

    pub(super) fn has(&self, field: Field) -> bool {
        self.seen & (1 << field as u16) != 0
    }

    /// Takes the value of a field; `source` is its text, for an error that is not a string.
    #[inline]
    pub(super) fn set(
        &mut self,
        field: Field,
        node: Node<'a>,
        source: impl FnOnce() -> &'a str,
        tape: &Tape<'a>,
    ) -> Result<(), String> {
        if self.has(field) {
            return Err(format!("the field {} appears twice", field.name()));
        }
        self.seen |= 1 << field as u16;
        match field {
            Field::Index => {
                self.index = match whole(field, node)? {
                    None => None,
                    Some(number) => Some(
                        usize::try_from(number)
                            .map_err(|_| format!("the index {number} is too large"))?,
                    ),
                }
            }
            Field::Time => self.time = whole(field, node)?,
            Field::Process => match node {
                Node::Str(name) if name.trim_start_matches(':') != "nemesis" => {
                    self.name = Some(name)
                }
                _ => self.process = process(node, source, tape)?,
            },
            Field::Type => self.kind = Some(kind(node, source)?),
            Field::F => self.f = text(field, node, source)?,
            Field::Key => self.key = Some(node).filter(|node| !matches!(node, Node::Nil)),
            Field::Value => self.value = node,
            Field::Node if matches!(node, Node::Int(_)) => self.node = Some(Node::Str(source())),
            Field::Node => self.node = text(field, node, source)?,
            Field::Error => {
                self.error = match node {
                    Node::Nil => None,
                    Node::Str(_) | Node::Scratch { .. } => Some(node),
                    Node::Bool(_)
                    | Node::Int(_)
                    | Node::Odd(_)
                    | Node::List { .. }
                    | Node::Map { .. } => Some(Node::Str(source())),
                }
            }
        }
        Ok(())
    }

    /// Takes a field that is none of ours.
    pub(super) fn other(&mut self, name: &'a str, node: Node<'a>, source: &'a str) {
        match node {
            Node::Bool(true) if [FINAL, REWINDS].contains(&name) => {
                self.mark = self
                    .mark
                    .or([FINAL, REWINDS].into_iter().find(|mark| *mark == name))
            }
            Node::Nil | Node::Odd(_) => {}
            _ => self.others.push((name, node, source)),
        }
    }

    /// Takes an entry that is written as a vector, such as `[3 :ok :read 7]`; each part comes with its
    /// text. The type shows where the others stand. Numbers before the process are left out.
    pub(super) fn set_all(
        &mut self,
        parts: &[(Node<'a>, &'a str)],
        tape: &Tape<'a>,
    ) -> Result<(), String> {
        let word = |at: usize| match parts.get(at) {
            Some((Node::Str(word), _)) if *word != "nemesis" => Some(*word),
            _ => None,
        };
        let is_kind = |at: &usize| matches!(word(*at), Some("invoke" | "ok" | "fail" | "info"));
        let is_process = |at: usize| {
            matches!(
                parts.get(at),
                Some((Node::Int(_) | Node::Str("nemesis"), _))
            )
        };
        let [kind, process, f, value] = match (0..parts.len()).find(is_kind) {
            Some(2) if is_process(0) && word(1).is_some() => [2, 0, 1, 3],
            Some(at) if is_process(at + 1) && word(at + 2).is_some() => {
                [at, at + 1, at + 2, at + 3]
            }
            Some(at @ 1..) if word(at + 1).is_some() => [at, at - 1, at + 1, at + 2],
            Some(0) if parts.len() == 4 && word(1).is_some() && is_process(3) => [0, 3, 1, 2],
            _ => return Err("it is no event; write a vector as [process type f value]".to_owned()),
        };
        let last = process.max(value);
        let has_error = word(kind) != Some("ok") && word(kind) != Some("invoke");
        if parts.len() > last + 1 + usize::from(has_error) {
            return Err(
                "it has more than one value; write a vector as [process type f value]".to_owned(),
            );
        }
        let fields = [
            Field::Type,
            Field::Process,
            Field::F,
            Field::Value,
            Field::Error,
        ];
        for (field, at) in fields.into_iter().zip([kind, process, f, value, last + 1]) {
            if let Some(&(node, source)) = parts.get(at) {
                self.set(field, node, || source, tape)?;
            }
        }
        Ok(())
    }

    /// Whether something is missing that every entry must have.
    pub(super) fn lacks_any(&self) -> bool {
        self.process.is_none() && self.name.is_none() || self.kind.is_none() || self.f.is_none()
    }

    /// The entry, once all is known that an entry must have.
    #[inline]
    pub(super) fn event<'e>(&self, tape: &'e Tape<'a>) -> Result<Event<'e>, String>
    where
        'a: 'e,
    {
        let lacks = |field: Field| format!("the event has no {}", field.name());
        let process = self.process.ok_or_else(|| match self.name {
            Some(name) => {
                format!("process {name:?} is neither a number from 0 to 4294967295 nor nemesis")
            }
            None => lacks(Field::Process),
        })?;
        if let (Process::Client(_), Some(odd)) = (process, self.odd(tape)) {
            return Err(format!(
                "{odd} is neither an integer, nor text, nil, true or false"
            ));
        }
        let text = |node: Node<'e>| match tape.view(node) {
            ValueRef::Str(text) => Some(text),
            _ => None,
        };
        Ok(Event {
            line: self.line,
            index: self.index,
            time: self.time,
            process,
            kind: self.kind.ok_or_else(|| lacks(Field::Type))?,
            f: self.f.and_then(text).ok_or_else(|| lacks(Field::F))?,
            key: self.key.map(|key| tape.view(key)),
            value: tape.view(self.value),
            node: self.node.and_then(text),
            error: self
                .error
                .and_then(text)
                .or(self.mark.filter(|_| self.kind == Some(Kind::Ok))),
        })
    }

    /// What in the key or the value no [`Value`](crate::history::Value) holds; of the nemesis it is
    /// kept as text.
    fn odd(&self, tape: &Tape<'a>) -> Option<&'a str> {
        tape.odd(self.value)
            .or_else(|| self.key.and_then(|key| tape.odd(key)))
    }
}

/// A number from zero; nil and -1, which Jepsen writes for "not known", are none.
fn whole(field: Field, node: Node<'_>) -> Result<Option<u64>, String> {
    match node {
        Node::Int(number) if number >= 0 => Ok(Some(number.cast_unsigned())),
        Node::Nil | Node::Int(-1) => Ok(None),
        // Our own times may be as large as 64 bits allow.
        Node::Odd(text) => match text.parse() {
            Ok(number) => Ok(Some(number)),
            Err(_) => Err(format!("{} {text} is not an integer", field.name())),
        },
        Node::Int(number) => Err(format!("{} {number} is negative", field.name())),
        Node::Bool(_)
        | Node::Str(_)
        | Node::Scratch { .. }
        | Node::List { .. }
        | Node::Map { .. } => Err(format!("{} is not a number", field.name())),
    }
}

fn process<'a>(
    node: Node<'_>,
    source: impl FnOnce() -> &'a str,
    tape: &Tape<'_>,
) -> Result<Option<Process>, String> {
    let wrong = || {
        format!(
            "process {} is neither a number from 0 to 4294967295 nor nemesis",
            source()
        )
    };
    match node {
        Node::Int(number) => match u32::try_from(number) {
            Ok(number) => Ok(Some(Process::Client(number))),
            Err(_) => Err(wrong()),
        },
        Node::Nil => Ok(None),
        Node::Str("nemesis" | ":nemesis") => Ok(Some(Process::Nemesis)),
        Node::Scratch { .. } => match tape.view(node) {
            ValueRef::Str("nemesis") => Ok(Some(Process::Nemesis)),
            _ => Err(wrong()),
        },
        Node::Bool(_) | Node::Str(_) | Node::Odd(_) | Node::List { .. } | Node::Map { .. } => {
            Err(wrong())
        }
    }
}

fn kind<'a>(node: Node<'_>, source: impl FnOnce() -> &'a str) -> Result<Kind, String> {
    match node {
        Node::Str("invoke") => Ok(Kind::Invoke),
        Node::Str("ok") => Ok(Kind::Ok),
        Node::Str("fail") => Ok(Kind::Fail),
        Node::Str("info") => Ok(Kind::Info),
        _ => Err(format!(
            "type {} is none of invoke, ok, fail and info",
            source()
        )),
    }
}

fn text<'a>(
    field: Field,
    node: Node<'a>,
    source: impl FnOnce() -> &'a str,
) -> Result<Option<Node<'a>>, String> {
    match node {
        Node::Str(_) | Node::Scratch { .. } => Ok(Some(node)),
        Node::Nil => Ok(None),
        Node::Bool(_) | Node::Int(_) | Node::Odd(_) | Node::List { .. } | Node::Map { .. } => {
            Err(format!("{} {} is not text", field.name(), source()))
        }
    }
}
