//! `schism verify`: checks a certificate.

use std::path::PathBuf;

use clap::Args;

use super::Refused;
use super::reading::ReadingArgs;
use crate::judge::verify::{Verified, initial_values, only_model, verify};

/// Flags of `schism verify`.
#[derive(Debug, Args)]
pub(crate) struct VerifyArgs {
    /// The history that it is about, in any format that check reads, or the directory of a run; -
    /// for standard input.
    pub history: PathBuf,
    /// What check --certificate wrote.
    pub certificate: PathBuf,
    #[command(flatten)]
    pub reading: ReadingArgs,
}

/// What the certificate proves, and the exit code: 0 proven, 1 wrong, 2 unknown.
pub(crate) fn run(args: &VerifyArgs) -> Result<(String, u8), Refused> {
    let text = std::fs::read_to_string(&args.certificate).map_err(|error| {
        let file = args.certificate.display();
        Refused::failed(format!("read {file}: {error}"))
    })?;
    let mut check = args.reading.check();
    check.request.model = only_model(&text).and_then(|name| name.parse().ok());
    let history = check.history(&args.history)?;
    let initial = initial_values(&text).into_iter();
    let initial = initial.map(|value| format!("; it takes objects to have held {value} at first"));
    let initial: String = initial.collect();
    Ok(match verify(&history, &text) {
        Verified::Proven { held: true, calls } => (
            format!(
                "PROVEN  linearizable: a legal order of {calls} operations was replayed{initial}"
            ),
            0,
        ),
        Verified::Proven { held: false, calls } => (
            format!(
                "PROVEN  not linearizable: no order of these {calls} operations is legal{initial}"
            ),
            0,
        ),
        Verified::Circle { level, txns } => (
            format!("PROVEN  not {level}: dependency cycle of {txns} transactions"),
            0,
        ),
        Verified::Wrong(why) => (format!("WRONG  {why}"), 1),
        Verified::Unknown(why) => (format!("UNKNOWN  {why}"), 2),
    })
}
