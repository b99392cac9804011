//! Exit codes that are not verdicts on claims, and the error with which a command ends.

/// Nothing could be judged.
pub(crate) const NOT_VALID: u8 = 3;
/// Bad arguments or a bad trial file.
pub const USAGE: u8 = 64;
/// This machine can make no lab, which another one may.
pub const NO_LAB: u8 = 69;
/// A fault of schism itself.
pub const INTERNAL: u8 = 70;
/// After Ctrl-C.
pub(crate) const INTERRUPTED: u8 = 130;

/// Logs the error of work that a run can do without. Errors of schism read as what it "failed to" do.
pub(crate) fn or_warn<T>(result: Result<T, impl std::fmt::Display>) -> Option<T> {
    let warn = |error| tracing::warn!("failed to {error}");
    result.map_err(warn).ok()
}

/// A sentence for standard error, and the exit code.
#[derive(Debug)]
pub struct Refused {
    /// The exit code.
    pub code: u8,
    /// What is wrong, where, and what to do.
    pub sentence: String,
}

impl Refused {
    /// The arguments are wrong.
    #[must_use]
    pub fn usage(sentence: impl Into<String>) -> Self {
        Self {
            code: USAGE,
            sentence: sentence.into(),
        }
    }

    /// Nothing can be judged, and why.
    #[must_use]
    pub fn not_valid(sentence: impl Into<String>) -> Self {
        Self {
            code: NOT_VALID,
            sentence: sentence.into(),
        }
    }

    /// A file could not be read or written.
    #[must_use]
    pub fn failed(error: impl std::fmt::Display) -> Self {
        Self::not_valid(format!("failed to {error}"))
    }
}
