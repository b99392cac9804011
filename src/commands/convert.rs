//! `schism convert`: writes a history in another format.

use std::path::PathBuf;

use checkers::history::Format;
use clap::Args;

use super::Refused;
use super::reading::FieldArgs;
use crate::{judge, store, suggest};

/// Flags of `schism convert`.
#[derive(Debug, Args)]
pub(crate) struct ConvertArgs {
    /// A history in any format that check reads.
    pub from: PathBuf,
    /// The file to write.
    pub to: PathBuf,
    /// The format to write; if left out, the one that the file's name ends in.
    #[arg(long, value_parser = format_named)]
    pub format: Option<Format>,
    #[command(flatten)]
    pub fields: FieldArgs,
}

fn format_named(name: &str) -> Result<Format, String> {
    let names = Format::ALL.map(Format::name);
    Format::named(name).ok_or_else(|| suggest::unknown("format", name, names))
}

/// Writes the file; `warn` gets what was repaired in the old one, and the length of the new one.
pub(crate) fn run(args: &ConvertArgs, warn: impl Fn(&str)) -> Result<(), Refused> {
    args.fields.refuse_rewritings("convert")?;
    let ending = args.to.extension().and_then(|ending| ending.to_str());
    let format = args.format.or_else(|| Format::named(ending?));
    let format = format.ok_or_else(|| {
        let names = Format::ALL.map(Format::name).join(", ");
        let name = args.to.display();
        Refused::usage(format!(
            "the name {name} does not end in a known format; choose one with --format: {names}"
        ))
    })?;
    let (history, warnings) = judge::read_lawful(&args.from, &args.fields.hints())?;
    for warning in warnings {
        warn(&format!("{}: {warning}", args.from.display()));
    }
    store::write_history(&args.to, format, history.ops())?;
    warn(&format!("{} events, as {format}", history.ops().len()));
    Ok(())
}
