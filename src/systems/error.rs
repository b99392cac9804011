//! Why an operation did not succeed.
//!
//! Histories and the client protocol carry an error as text that begins with its kind. Only this module prints and
//! parses kinds.

use std::fmt;

use checkers::history::Op;
use strum::IntoEnumIterator;

/// Of two kinds whose prefixes begin alike, the longer must come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::EnumIter)]
pub(crate) enum ErrorKind {
    NotConnected,
    /// All processes of the client program were busy or starting.
    ClientBusy,
    /// An SQL statement names a table that the server lacks.
    UndefinedTable,
    NotSent,
    NotCommitted,
    NotLeader,
    NotHeld,
    /// A client program's own error of that form, such as "not ready".
    NotServed,
    Mismatch,
    Held,
    /// The server lacks a table that the run has created.
    LostTable,
    Refused,
    TimedOut,
    ConnectionLost,
    ClientEnded,
    /// schism made the client hang up.
    Abandoned,
    /// A *fail* that became *info*, because no `[[refusal]]` allows it.
    Undeclared,
    /// The system file has no request for the operation.
    Undescribed,
    /// An HTTP status.
    Status(u16),
    Other,
}

impl ErrorKind {
    /// Returns those with a fixed prefix.
    fn fixed() -> impl Iterator<Item = Self> {
        Self::iter().filter(|kind| !matches!(kind, Self::Status(_) | Self::Other))
    }

    /// The spellings of the reference client and of client programs.
    const ALIASES: [(Self, &str); 3] = [
        (Self::TimedOut, REFERENCE_TIMEOUT),
        (Self::TimedOut, "no answer"),
        (Self::Held, "held"),
    ];

    pub(crate) const fn prefix(self) -> &'static str {
        match self {
            Self::NotConnected => "could not connect",
            Self::ClientBusy => "not sent: no process of the client program was ready",
            Self::UndefinedTable => "not sent: 42P01",
            Self::NotSent => "not sent",
            Self::NotCommitted => "not committed",
            Self::NotLeader => "not the leader",
            Self::NotHeld => "not held",
            Self::NotServed => "not ",
            Self::Mismatch => "mismatch",
            Self::Held => "held by another",
            Self::LostTable => "refused: the table is missing",
            Self::Refused => "refused",
            Self::TimedOut => "no answer in time",
            Self::ConnectionLost => "connection lost",
            Self::ClientEnded => "the client program ended",
            Self::Abandoned => "abandoned by the client",
            Self::Undeclared => "undeclared refusal",
            Self::Undescribed => "[client] describes no",
            Self::Status(_) => "status ",
            Self::Other => "",
        }
    }

    pub(crate) fn parse(text: &str) -> Self {
        let mut known = Self::fixed()
            .map(|kind| (kind, kind.prefix()))
            .chain(Self::ALIASES);
        let status = || {
            text.strip_prefix(Self::Status(0).prefix())?
                .get(..3)?
                .parse()
                .ok()
        };
        match known.find(|(_, prefix)| text.starts_with(prefix)) {
            Some((kind, _)) => kind,
            None => status().map_or(Self::Other, Self::Status),
        }
    }

    /// That of a completion, if it has an error.
    pub(crate) fn of(op: &Op) -> Option<Self> {
        op.error.as_deref().map(Self::parse)
    }

    pub(crate) fn with(self, detail: impl fmt::Display) -> OpError {
        let separator = match self {
            Self::Other | Self::NotServed => "",
            Self::UndefinedTable | Self::Undescribed => " ",
            _ => ": ",
        };
        OpError {
            kind: self,
            text: format!("{self}{separator}{detail}"),
        }
    }

    /// Whether no server responded.
    pub(crate) fn is_silence(self) -> bool {
        matches!(
            self,
            Self::NotConnected | Self::ConnectionLost | Self::TimedOut | Self::ClientEnded
        )
    }

    /// Whether less load or more time may help.
    pub(crate) fn is_slowness(self) -> bool {
        matches!(self, Self::TimedOut | Self::ClientBusy)
    }

    /// Whether the request is wrong, or went to the wrong node.
    pub(crate) fn blames_request(self) -> bool {
        match self {
            // A timeout, "too early" and "too many requests" are about the server's state.
            Self::Status(408 | 425 | 429) => false,
            Self::NotLeader | Self::Undescribed | Self::Status(300..500) => true,
            _ => false,
        }
    }

    /// Whether the data did not allow the operation. Only a leader can tell.
    pub(crate) fn is_conflict(self) -> bool {
        matches!(
            self,
            Self::Mismatch | Self::Held | Self::NotHeld | Self::Refused | Self::LostTable
        )
    }

    /// Whether the operation failed before a server had decided on it.
    pub(crate) fn is_unserved(self) -> bool {
        matches!(
            self,
            Self::NotConnected
                | Self::ClientBusy
                | Self::UndefinedTable
                | Self::NotSent
                | Self::NotCommitted
                | Self::NotLeader
                | Self::NotServed
        )
    }
}

/// A timeout in histories of the reference nodes, which a seed reproduces byte for byte.
pub(super) const REFERENCE_TIMEOUT: &str = "timed out";

impl fmt::Display for ErrorKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.prefix())?;
        match self {
            Self::Status(status) => write!(f, "{status}"),
            _ => Ok(()),
        }
    }
}

/// The error of an operation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub(crate) struct OpError {
    pub kind: ErrorKind,
    /// As the history has it.
    pub text: String,
}

impl OpError {
    /// Reads an error that a client program, a server or a released type gave as text.
    pub(crate) fn parse(text: String) -> Self {
        Self {
            kind: ErrorKind::parse(&text),
            text,
        }
    }

    pub(crate) fn other(text: impl fmt::Display) -> Self {
        ErrorKind::Other.with(text)
    }
}

impl From<ErrorKind> for OpError {
    fn from(kind: ErrorKind) -> Self {
        Self {
            kind,
            text: kind.to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_is_parsed_as_it_was_printed() {
        for kind in ErrorKind::fixed().chain([ErrorKind::Status(503), ErrorKind::Other]) {
            for error in [kind.into(), kind.with("why: mismatch")] {
                assert_eq!(OpError::parse(error.text.clone()), error);
            }
        }
    }

    #[test]
    fn errors_of_stored_histories_have_their_kinds() {
        for (text, kind) in [
            ("timed out", ErrorKind::TimedOut),
            ("no answer in time", ErrorKind::TimedOut),
            (
                "not sent: 42P01 no such relation",
                ErrorKind::UndefinedTable,
            ),
            ("not sent: 42601 syntax error", ErrorKind::NotSent),
            ("status 429: {}", ErrorKind::Status(429)),
            ("status 42é", ErrorKind::Other),
            ("", ErrorKind::Other),
        ] {
            assert_eq!(ErrorKind::parse(text), kind, "{text}");
        }
    }
}
