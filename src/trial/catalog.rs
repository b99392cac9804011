//! Trial files that stand for several trials, and the trial files that come with schism.
//!
//! A trial file may have a list of modes and a list of cases. It then stands for a trial of every
//! mode in every case. The settings of the mode and of the case are added to those of the file:
//! faults come after the faults of the file, everything else replaces the setting of the same name.
//! A mode can change a case for itself under `cases`.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Deserialize;
use toml::{Table, Value};

use super::{PlanError, Scenario};
use crate::consent::Consent;

use crate::bundle::TRIALS;
use crate::{settings, suggest};

/// A trial, and where it stands in the table of its family.
#[derive(Clone, Debug, PartialEq)]
pub struct Trial {
    /// The name of its mode; the name of the trial if the file has no modes.
    pub mode: String,
    /// The name of its case; empty if the file has no cases.
    pub case: String,
    /// What a reader of the results should know.
    pub note: Option<String>,
    /// The trial.
    pub plan: Scenario,
}

/// A trial file with modes and cases.
#[derive(Deserialize)]
struct Family {
    #[serde(default, rename = "mode")]
    modes: Vec<Part>,
    #[serde(default, rename = "case")]
    cases: Vec<Part>,
    #[serde(flatten)]
    settings: Table,
}

/// A mode or a case.
#[derive(Clone, Default, Deserialize)]
struct Part {
    #[serde(default)]
    name: String,
    /// How tables call it.
    label: Option<String>,
    note: Option<String>,
    /// Of a mode: what it changes in each case.
    #[serde(default)]
    cases: BTreeMap<String, Part>,
    #[serde(flatten)]
    settings: Table,
}

/// The trials in the files whose path begins with `trials/` and this word, in the order of their
/// names.
///
/// # Panics
///
/// If one of those files is invalid, which a test rules out.
#[must_use]
pub fn built_in(path: &str) -> Vec<Trial> {
    let path = format!("trials/{path}");
    let files = TRIALS.iter().filter(|(name, _)| name.starts_with(&path));
    files
        .flat_map(|(name, text)| {
            parse(text, Path::new(name), None).expect("built-in trials are valid")
        })
        .collect()
}

/// The shipped trial files: the name by which commands take each, its path, and its text.
pub(crate) fn shipped() -> impl Iterator<Item = (&'static str, &'static Path, &'static str)> + Clone
{
    TRIALS.iter().map(|(path, text)| {
        let name = path
            .trim_start_matches("trials/")
            .trim_start_matches("findings/");
        (name.trim_end_matches(".toml"), Path::new(*path), *text)
    })
}

/// Reads a trial file. Where there is none, the word can name a shipped file, or one trial of a mode.
pub(crate) fn load(path: &Path, consent: Option<Consent>) -> Result<Vec<Trial>, PlanError> {
    let word = path.to_string_lossy();
    if !path.is_file() {
        if let Some((_, file, text)) =
            shipped().find(|(name, file, _)| *name == word || *file == path)
        {
            return parse(text, file, consent);
        }
        if path.extension().is_none() && !path.exists() {
            let trial = built_in("")
                .into_iter()
                .find(|trial| trial.plan.name == word);
            return trial.map(|trial| vec![trial]).ok_or_else(|| {
                let near = suggest::nearest(&word, shipped().map(|(name, ..)| name));
                let hint = near.map_or("`schism list trials` has them".to_owned(), |near| {
                    format!("did you mean `{near}`?")
                });
                let reason =
                    format!("there is no such file, and no shipped trial of that name; {hint}");
                PlanError::meaning(path, reason)
            });
        }
    }
    parse(&super::read::text(path)?, path, consent)
}

fn parse(text: &str, path: &Path, consent: Option<Consent>) -> Result<Vec<Trial>, PlanError> {
    let family = settings::read::<Family>(text).ok();
    let Some(mut family) = family.filter(|family| !family.modes.is_empty()) else {
        let plan = Scenario::read(text, path, consent)?;
        return Ok(vec![Trial {
            mode: plan.name.clone(),
            case: String::new(),
            note: None,
            plan,
        }]);
    };
    if family.cases.is_empty() {
        family.cases.push(Part::default());
    }
    let pairs = (family.modes.iter()).flat_map(|mode| family.cases.iter().map(move |c| (mode, c)));
    pairs
        .map(|(mode, case)| trial(&family.settings, mode, case.clone(), path, consent))
        .collect()
}

fn trial(
    settings: &Table,
    mode: &Part,
    mut case: Part,
    path: &Path,
    consent: Option<Consent>,
) -> Result<Trial, PlanError> {
    if let Some(own) = mode.cases.get(&case.name) {
        merge(&mut case.settings, &own.settings);
        case.note.clone_from(&own.note);
    }
    let mut settings = settings.clone();
    merge(&mut settings, &mode.settings);
    let faults = [settings.remove("fault"), case.settings.remove("fault")];
    let faults = faults.into_iter().flatten().flat_map(|list| match list {
        Value::Array(faults) => faults,
        other => vec![other],
    });
    let faults: Vec<Value> = faults.collect();
    settings.insert("fault".into(), faults.into());
    merge(&mut settings, &case.settings);
    let name = format!("{}-{}", mode.name, case.name);
    let name = name.trim_end_matches('-');
    settings.insert("name".into(), name.into());
    if let Some(fault) = case.label {
        let mode = mode.label.as_ref().unwrap_or(&mode.name);
        let label = [("mode", mode), ("fault", &fault)];
        let label = label.map(|(name, value)| (name.to_owned(), Value::from(value.as_str())));
        settings.insert("label".into(), Table::from_iter(label).into());
    }
    // The lines of the merged text are none of the file's.
    let named = |error| match error {
        PlanError::Meaning { path: file, reason }
        | PlanError::Syntax {
            path: file, reason, ..
        } if file == path => PlanError::meaning(file, format!("{name}: {reason}")),
        other => other,
    };
    let plan = Scenario::read(&settings.to_string(), path, consent).map_err(named)?;
    Ok(Trial {
        mode: mode.name.clone(),
        case: case.name,
        note: case.note,
        plan,
    })
}

/// Adds settings: tables are joined, everything else is replaced.
fn merge(settings: &mut Table, more: &Table) {
    for (name, value) in more {
        match (settings.get_mut(name), value) {
            (Some(Value::Table(settings)), Value::Table(more)) => merge(settings, more),
            _ => drop(settings.insert(name.clone(), value.clone())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_in_a_shipped_trial_is_taken_for_a_secret() {
        for trial in built_in("findings/") {
            assert!(
                !trial.plan.to_toml().contains("<SCHISM_SECRET"),
                "{}",
                trial.plan.to_toml()
            );
        }
    }

    #[test]
    fn all_built_in_trials_are_valid_and_can_be_written_as_trial_files() {
        let trials = built_in("");
        assert!(trials.len() > 200, "{}", trials.len());
        for trial in trials {
            let text = trial.plan.to_toml();
            let plan = Scenario::parse(&text, Path::new("trial.toml"));
            assert_eq!(plan.expect("it is a trial file"), trial.plan);
        }
    }

    #[test]
    fn an_error_names_the_trial() {
        let text = "[[mode]]\nname = \"a\"\n[[case]]\nname = \"b\"\nload = { clients = 0 }\n";
        let error = parse(text, Path::new("x.toml"), None).expect_err("it has no clients");
        assert!(
            error
                .to_string()
                .starts_with("x.toml: a-b: load.clients is 0"),
            "{error}"
        );
    }
}
