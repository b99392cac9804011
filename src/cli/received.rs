//! Asks before a command executes anything of a run that came from elsewhere.

use std::path::{Path, PathBuf};

use clap::{Arg, ArgAction, ArgMatches, Command};

use crate::commands::{Console, Refused, run::ask};
use crate::run::AT_POINT;
use crate::store::PLAN;
use crate::trial::{read, received};

/// Each command that may execute what a file says, and the argument that names the file or its run.
const EXECUTING: [(&str, &str); 11] = [
    ("run", "trials"),
    ("plan", "trials"),
    ("heal", "trials"),
    ("explore", "what"),
    ("shrink", "what"),
    ("build", "what"),
    ("doctor", "id"),
    ("levels", "system"),
    ("probe", "system"),
    ("clean", "run"),
    ("drill", "finish"),
];
const YES: &str = "yes";

fn argument_of(command: &str) -> Option<&'static str> {
    Some(EXECUTING.iter().find(|(name, _)| *name == command)?.1)
}

/// Gives `--yes` to those of them that have no other use for it.
pub(super) fn with_flag(command: Command) -> Command {
    let has_flag = command.get_arguments().any(|one| one.get_id() == YES);
    if has_flag || argument_of(command.get_name()).is_none() {
        return command.mut_subcommands(with_flag);
    }
    let flag = Arg::new(YES).long(YES).action(ArgAction::SetTrue);
    command.arg(flag.help("Execute the commands of a received run without asking"))
}

pub(super) fn confirm(matches: &ArgMatches, console: &Console) -> Result<(), Refused> {
    let Some((command, matches)) = matches.subcommand() else {
        return Ok(());
    };
    let Some(argument) = argument_of(command).filter(|_| !matches.get_flag(YES)) else {
        return confirm(matches, console);
    };
    let runs = matches.try_get_one::<PathBuf>("runs").ok().flatten();
    let only_reads = command == "plan"
        || matches!(matches.try_get_one("plan"), Ok(Some(&true))) && command == "run";
    let named = matches
        .get_raw(argument)
        .into_iter()
        .flatten()
        .map(Path::new);
    let places = named.flat_map(|word| {
        [
            Some(word.to_owned()),
            runs.filter(|_| !word.is_dir()).map(|runs| runs.join(word)),
        ]
    });
    let mut lines = Vec::new();
    for file in places.flatten().flat_map(|place| files(&place)) {
        // Planning a system starts its client.
        let Some(run) =
            received::run_of(&file).filter(|_| !only_reads || read::is_system_file(&file))
        else {
            continue;
        };
        let effects =
            received::effects(&file).map_err(|error| Refused::usage(error.to_string()))?;
        let head = format!(
            "{} came from elsewhere. It would run and use these, with your files and environment:",
            run.display()
        );
        let indented = effects
            .iter()
            .map(|effect| format!("  {}", effect.replace('\n', "\n    | ")));
        for line in (!effects.is_empty())
            .then_some(head)
            .into_iter()
            .chain(indented)
        {
            if !lines.contains(&line) {
                lines.push(line);
            }
        }
    }
    match lines.is_empty() {
        true => Ok(()),
        false => ask(&lines, console),
    }
}

/// The file itself, or the trials of a run or a campaign.
fn files(place: &Path) -> Vec<PathBuf> {
    let below = std::fs::read_dir(place).into_iter().flatten().flatten();
    let runs = below.map(|entry| entry.path()).chain([place.to_owned()]);
    let trials = runs.flat_map(|run| [run.join(PLAN), run.join(AT_POINT)]);
    trials
        .chain([place.to_owned()])
        .filter(|file| file.is_file())
        .collect()
}
