//! One module per format, for code that does not use [`Format`](super::Format).

/// Jepsen's EDN.
#[deprecated(note = "use `Format::JepsenEdn`")]
pub mod jepsen_edn {
    use std::io::{self, BufRead, Write};

    use crate::history::jepsen::Options;
    use crate::history::{Ending, Format, Op, ReadError, Sink, formats};

    /// Reads a stream.
    ///
    /// # Errors
    ///
    /// Those of [`Format::stream`].
    pub fn stream(
        input: impl BufRead,
        options: Options,
        sink: &mut impl Sink,
    ) -> Result<Ending, ReadError> {
        Format::JepsenEdn.stream(input, options, sink)
    }

    /// Reads what is in memory.
    ///
    /// # Errors
    ///
    /// Those of [`Format::slice`].
    pub fn slice(
        input: &[u8],
        options: Options,
        sink: &mut impl Sink,
    ) -> Result<Ending, ReadError> {
        Format::JepsenEdn.slice(input, options, sink)
    }

    /// Writes one operation.
    ///
    /// # Errors
    ///
    /// Those of `out`.
    pub fn write(out: &mut impl Write, op: &Op) -> io::Result<()> {
        formats::jepsen_edn::write(out, op)
    }
}

/// Jepsen's JSON.
#[deprecated(note = "use `Format::JepsenJson`")]
pub mod jepsen_json {
    use std::io::{self, BufRead, Write};

    use crate::history::jepsen::Options;
    use crate::history::{Ending, Format, Op, ReadError, Sink, formats};

    /// Reads a stream.
    ///
    /// # Errors
    ///
    /// Those of [`Format::stream`].
    pub fn stream(
        input: impl BufRead,
        options: Options,
        sink: &mut impl Sink,
    ) -> Result<Ending, ReadError> {
        Format::JepsenJson.stream(input, options, sink)
    }

    /// Reads what is in memory.
    ///
    /// # Errors
    ///
    /// Those of [`Format::slice`].
    pub fn slice(
        input: &[u8],
        options: Options,
        sink: &mut impl Sink,
    ) -> Result<Ending, ReadError> {
        Format::JepsenJson.slice(input, options, sink)
    }

    /// Writes all operations as one array.
    ///
    /// # Errors
    ///
    /// Those of `out`.
    pub fn write(out: &mut impl Write, ops: &[Op]) -> io::Result<()> {
        formats::jepsen_json::write(out, ops)
    }
}

/// Jepsen's text logs.
#[deprecated(note = "use `Format::JepsenLog`")]
pub mod jepsen_log {
    use std::io::{self, BufRead, Write};

    use crate::history::jepsen::Options;
    use crate::history::{Ending, Format, Op, ReadError, Sink, formats};

    /// Reads a stream.
    ///
    /// # Errors
    ///
    /// Those of [`Format::stream`].
    pub fn stream(
        input: impl BufRead,
        options: Options,
        sink: &mut impl Sink,
    ) -> Result<Ending, ReadError> {
        Format::JepsenLog.stream(input, options, sink)
    }

    /// Reads what is in memory.
    ///
    /// # Errors
    ///
    /// Those of [`Format::slice`].
    pub fn slice(
        input: &[u8],
        options: Options,
        sink: &mut impl Sink,
    ) -> Result<Ending, ReadError> {
        Format::JepsenLog.slice(input, options, sink)
    }

    /// Writes one operation, or says why the format cannot hold it.
    ///
    /// # Errors
    ///
    /// Those of `out`.
    pub fn write(out: &mut impl Write, op: &Op) -> io::Result<Result<(), String>> {
        formats::jepsen_log::write(out, op)
    }
}

/// Porcupine's key-value lines.
#[deprecated(note = "use `Format::Porcupine`")]
pub mod porcupine {
    use std::io::{self, BufRead, Write};

    use crate::history::jepsen::Options;
    use crate::history::{Ending, Format, Op, ReadError, Sink, formats};

    /// Reads a stream.
    ///
    /// # Errors
    ///
    /// Those of [`Format::stream`].
    pub fn stream(input: impl BufRead, sink: &mut impl Sink) -> Result<Ending, ReadError> {
        Format::Porcupine.stream(input, Options::default(), sink)
    }

    /// Reads what is in memory.
    ///
    /// # Errors
    ///
    /// Those of [`Format::slice`].
    pub fn slice(input: &[u8], sink: &mut impl Sink) -> Result<Ending, ReadError> {
        Format::Porcupine.slice(input, Options::default(), sink)
    }

    /// Writes one operation, or says why the format cannot hold it.
    ///
    /// # Errors
    ///
    /// Those of `out`.
    pub fn write(out: &mut impl Write, op: &Op) -> io::Result<Result<(), String>> {
        formats::porcupine::write(out, op)
    }
}
