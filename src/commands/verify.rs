//! `schism verify`: checks a certificate.

use std::path::PathBuf;

use clap::{Args, Command, FromArgMatches};

use super::Refused;
use super::reading::ReadingArgs;
use crate::judge::certificate::Stated;
use crate::judge::some_of;
use crate::judge::verify::{Verified, initial_values, only_model, verify};
use crate::report::terminal::line;

/// Flags of `schism verify`.
#[derive(Debug, Args)]
pub(crate) struct VerifyArgs {
    /// The certificate's history, in any format that check reads, or the directory of a run; - for
    /// standard input. Several files are joined.
    #[arg(required = true)]
    pub history: Vec<PathBuf>,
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
    if let Some(stated) = Stated::of(&text).filter(|_| check.flags.is_empty()) {
        let flags = ReadingArgs::augment_args(Command::new("verify").no_binary_name(true));
        let flags = flags.try_get_matches_from(stated.flags);
        let Ok(reading) = flags.and_then(|flags| ReadingArgs::from_arg_matches(&flags)) else {
            return Ok((
                "WRONG  line 1: its reading has flags that check does not take".to_owned(),
                1,
            ));
        };
        check = reading.check();
    }
    check.joined = args.history[1..].to_vec();
    check.model = only_model(&text).and_then(|name| name.parse().ok());
    let (history, mut reading) = check.history(&args.history[0])?;
    reading.splice(
        ..0,
        (!check.flags.is_empty()).then(|| check.flags.join(" ")),
    );
    reading.extend(reading.is_empty().then(|| "as recorded".to_owned()));
    let initial = match initial_values(&text) {
        values if values.is_empty() => String::new(),
        values => format!(
            "; it takes objects to have held {} at first",
            some_of(values.iter())
        ),
    };
    let (result, code) = match verify(&history, &text) {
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
    };
    Ok((
        format!(
            "{result}\n{}",
            line("reading", &reading.join("; ")).trim_end()
        ),
        code,
    ))
}
