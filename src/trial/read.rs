//! Reads trial files and system files, also those of earlier releases.

mod extends;
mod migrate;

use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;

use super::file::{SystemWord, TrialFile};
use crate::consent::Consent;

use super::follow::follow;
use super::{PlanError, Scenario};
use crate::hosts::docker::compose;
use crate::settings::{self, Wrong};
use crate::systems::description::{SystemFile, shipped};
use crate::{store, suggest};

impl Scenario {
    /// Reads the trial of a run as plain data, for a command that only reports on that run.
    pub(crate) fn load(path: &Path) -> Result<Self, PlanError> {
        Self::parse(&text(path)?, path)
    }

    /// Reads a file with one trial that is to be executed, and all that it names.
    pub(crate) fn open(path: &Path, consent: Consent) -> Result<Self, PlanError> {
        Self::read(&text(path)?, path, Some(consent))
    }

    /// Reads a trial that stands alone. `path` names the text in errors.
    ///
    /// # Errors
    ///
    /// What is wrong with it, and where.
    pub fn parse(text: &str, path: &Path) -> Result<Self, PlanError> {
        Self::read(text, path, None)
    }

    /// With consent it also follows what the trial names, relative to `path`.
    pub(crate) fn read(
        text: &str,
        path: &Path,
        consent: Option<Consent>,
    ) -> Result<Self, PlanError> {
        Self::unchecked(text, path, consent)?.validated(path)
    }

    fn of_file(
        mut file: TrialFile,
        path: &Path,
        consent: Option<Consent>,
    ) -> Result<Self, PlanError> {
        let Some(consent) = consent else {
            return Self::resolve(file, None, path);
        };
        let named = follow(&mut file, path, consent)?;
        let scenario = Self::resolve(file, named, path)?;
        scenario.recall_secrets(consent);
        Ok(scenario)
    }

    pub(super) fn unchecked(
        text: &str,
        path: &Path,
        consent: Option<Consent>,
    ) -> Result<Self, PlanError> {
        let mut file: TrialFile = typed(text, path, migrate::trial)?;
        if let Some((own, written)) = file.own.as_mut().zip(document(text).get("own")) {
            own.order_as_in(written);
        }
        let purpose = file.purpose.take();
        let mut scenario = Self::of_file(file, path, consent)?;
        scenario.purpose = purpose.unwrap_or_else(|| migrate::purpose(&scenario));
        Ok(scenario)
    }

    /// A trial without faults of a reference mode, a shipped database or a system file. That of a reference mode
    /// may have a workload that its clients lack.
    pub(crate) fn of_system(
        system: SystemWord,
        consent: Option<Consent>,
    ) -> Result<Self, PlanError> {
        let name = String::from(system.clone());
        let mut file = TrialFile::new(&name, system);
        if let SystemWord::BuiltIn(_) = file.system {
            return Self::resolve(file, None, Path::new(""));
        }
        file.name = "probe".into();
        file.load.recovery = Some(settings::Span(super::load::RECOVERY));
        let mut scenario = Self::of_file(file, Path::new(""), consent)?;
        scenario.resize(scenario.system.nodes().unwrap_or(3));
        let offered = scenario.system.operations();
        let fits =
            |workload: &&workloads::About| workload.operations.iter().all(|f| offered.contains(f));
        let other = workloads::WORKLOADS
            .iter()
            .find(fits)
            .filter(|_| !offered.contains(&"write"));
        scenario.load.workload = other.map_or("register", |workload| workload.name).into();
        scenario.validated(Path::new(&name))
    }

    /// The same of a system that comes with schism.
    #[must_use]
    pub fn of_named(name: &str) -> Option<Self> {
        let system = SystemWord::try_from(name.to_owned()).ok();
        Self::of_system(system?, None).ok()
    }

    /// The same of a system file, whatever its name, or else of a shipped database.
    pub(crate) fn of_system_file(file: &Path, consent: Consent) -> Result<Self, PlanError> {
        let word = match SystemWord::try_from(file.display().to_string()) {
            Ok(shipped @ SystemWord::Shipped(_)) => shipped,
            _ => SystemWord::File(file.to_owned()),
        };
        Self::of_system(word, Some(consent))
    }
}

pub(super) fn system(path: &Path) -> Result<SystemFile, PlanError> {
    if compose::is_file(path) {
        return text(path).map(|_| SystemFile::of_compose(path));
    }
    let mut system = ordered(&text(path)?, path)?;
    if system.extends.is_some() {
        system = ordered(&extends::whole(path, 0)?.to_string(), path)?;
    }
    system.group.iter_mut().for_each(migrate::separate);
    Ok(system)
}

pub(super) fn shipped_system(name: &str) -> Result<SystemFile, PlanError> {
    let text = shipped::text(name, shipped::SYSTEM).unwrap_or_default();
    ordered(
        text,
        &PathBuf::from(format!("fixtures/databases/{name}/system.toml")),
    )
}

fn ordered(text: &str, path: &Path) -> Result<SystemFile, PlanError> {
    let mut system: SystemFile = typed(text, path, migrate::system)?;
    system.order_as_in(&document(text));
    Ok(system)
}

/// A text with its keys in their order.
fn document(text: &str) -> toml::Value {
    toml::Value::Table(text.parse().unwrap_or_default())
}

/// Whether a file describes a system, and not a trial. A file with a mistake is told by its keys, too.
pub(crate) fn is_system_file(path: &Path) -> bool {
    let text = text(path).unwrap_or_default();
    let Ok(file) = text.parse::<toml::Table>() else {
        return compose::is_file(path);
    };
    compose::is_file(path)
        || !file.contains_key("system")
            && [
                "client", "extends", "hosts", "port", "process", "role", "steps",
            ]
            .iter()
            .any(|key| file.contains_key(*key))
}

/// Migrates a text and reads it. An error names the line, and what was probably meant.
fn typed<T: DeserializeOwned>(
    text: &str,
    path: &Path,
    migrate: fn(&mut toml::Table) -> Result<(), String>,
) -> Result<T, PlanError> {
    let written: toml::Table = text.parse().unwrap_or_default();
    let mut current = written.clone();
    migrate(&mut current).map_err(|reason| PlanError::meaning(path, reason))?;
    let migrated = (current != written).then(|| current.to_string());
    settings::read_migrated(migrated.as_deref().unwrap_or(text), text).map_err(|wrong| {
        PlanError::Syntax {
            path: path.to_owned(),
            line: wrong.line,
            reason: suggest::with_suggestion(&wrong.reason) + &right_form(&wrong),
        }
    })
}

pub(super) fn text(path: &Path) -> Result<String, PlanError> {
    store::read_text(path).map_err(|source| PlanError::Io {
        path: path.to_owned(),
        source,
    })
}

/// Settings of a trial, each with a value of the right form.
const EXAMPLES: [(&str, &str); 21] = [
    ("name", "\"my-trial\""),
    ("seed", "7"),
    ("inventory", "\"hosts.toml\""),
    ("system", "\"raft\""),
    ("workload", "\"mixed\""),
    ("clients", "20"),
    ("time", "\"10s\""),
    ("rate", "1000"),
    ("timeout", "\"500ms\""),
    ("read-percent", "50"),
    ("keys", "10"),
    ("writes-per-key", "50"),
    ("recovery", "\"10s\""),
    ("stop-on-first", "true"),
    ("nodes", "5"),
    ("kind", "\"partition\""),
    ("target", "\"leader\""),
    ("at", "\"2s\""),
    ("for", "\"3s\""),
    ("every", "\"5s\""),
    ("promote-after", "\"1s\""),
];

/// After a value of the wrong form, which stands behind `before`, or after a setting that is
/// missing: what would be right.
fn right_form(wrong: &Wrong) -> String {
    let name = match wrong.reason.strip_prefix("missing field `") {
        Some(rest) => rest.split('`').next(),
        None if wrong.reason.starts_with("invalid") => wrong.name.as_deref(),
        None => None,
    };
    let example = EXAMPLES.iter().find(|(other, _)| Some(*other) == name);
    example.map_or(String::new(), |(name, value)| {
        format!("; write, for example, {name} = {value}")
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn parse(text: &str) -> Result<Scenario, String> {
        Scenario::parse(text, Path::new("trial.toml")).map_err(|error| error.to_string())
    }

    #[test]
    fn a_plan_reads_back() {
        let text = "name = \"x\"\nseed = 9\n[load]\ntime = \"3s\"\n[[fault]]\nkind = \"kill\"\n\
                    target = \"leader\"\nat = \"1s\"\nfor = \"500ms\"\npromote-after = \"200ms\"\n\
                    [expect]\nlinearizable = \"held\"\n";
        let plan = parse(text).unwrap();
        assert_eq!(
            plan.faults[0].promote_after,
            Some(Duration::from_millis(200))
        );
        assert_eq!(parse(&plan.to_toml()).unwrap(), plan);
        assert!(!plan.load.stop_on_first && !plan.to_toml().contains("stop-on-first"));
        let plan = parse("name = \"x\"\n[load]\nstop-on-first = true\n").unwrap();
        assert!(plan.load.stop_on_first);
        assert_eq!(parse(&plan.to_toml()).unwrap(), plan);
    }

    #[test]
    fn typos_are_named_with_line_and_suggestion() {
        let error = parse("name = \"x\"\n[load]\nclinets = 3\n").unwrap_err();
        assert!(
            error.starts_with("trial.toml, line 3: unknown field `clinets`"),
            "{error}"
        );
        assert!(error.ends_with("did you mean `clients`?"), "{error}");
        let fault = "name = \"x\"\n[[fault]]\nkind = \"partitoin\"\ntarget = \"leader\"\n\
                     at = \"1s\"\nfor = \"1s\"\n";
        let error = parse(fault).unwrap_err();
        assert!(
            error.contains("line 3") && error.contains("did you mean `partition`?"),
            "{error}"
        );
        let error = parse("name = \"x\"\n[load]\nworkload = \"mixd\"\n").unwrap_err();
        assert!(error.contains("did you mean `mixed`?"), "{error}");
    }

    #[test]
    fn what_cannot_be_is_refused() {
        for (text, word) in [
            ("name = \"x\"\nsystem = \"etdc\"", "did you mean `etcd`?"),
            (
                "name = \"x\"\nsystem = \"kafka\"\n[kafka]\nacks = 1",
                "the options of kafka stand under [options]",
            ),
            (
                "name = \"x\"\n[raft]\nreads = \"local\"",
                "write system = \"raft\"",
            ),
            (
                "name = \"x\"\nsystem = \"etcd\"\n[options]\nread = 1",
                "did you mean `reads`?",
            ),
            (
                "name = \"x\"\nsystem = \"raft\"\n[leader-follower]\nack = \"async\"",
                "the system is raft",
            ),
            (
                "name = \"x\"\nsystem = \"etcd\"\n[[fault]]\nkind = \"kill\"\ntarget = \"leader\"\n\
              at = \"1s\"\nfor = \"1s\"\npromote-after = \"1s\"",
                "needs the step promote of etcd",
            ),
            (
                "name = \"x\"\n[[fault]]\nkind = \"kill\"\ntarget = \"leader\"\nat = \"1s\"\n\
                 for = \"1s\"\nstep = \"after-apend\"",
                "did you mean `after-append`?",
            ),
            (
                "name = \"x\"\n[[fault]]\nkind = \"pause\"\ntarget = \"all\"\nat = \"1s\"\n\
                 for = \"1s\"\nstep = \"after-snapshot\"",
                "never come to the step after-snapshot",
            ),
            (
                "name = \"x\"\nsystem = \"etcd\"\n[[fault]]\nkind = \"kill\"\n\
                 target = \"leader\"\nat = \"1s\"\nfor = \"1s\"\nstep = \"after-append\"",
                "is for the reference nodes",
            ),
            (
                "name = \"x\"\n[[fault]]\nkind = \"partition\"\ntarget = \"leader\"\n\
                 at = \"1s\"\nfor = \"1s\"\nstep = \"after-append\"",
                "is for kill and pause",
            ),
            (
                "name = \"x\"\nsystem = \"redis\"\n[load]\nworkload = \"write-skew\"",
                "asks for insert, which redis does not do",
            ),
            (
                "name = \"x\"\nsystem = \"redis\"\n[load]\nworkload = \"queue\"",
                "enough for the workloads: counter, mixed, ",
            ),
            ("name = \"../x\"", "letters"),
            ("name = \"x\"\n[load]\nclients = 0", "at least one client"),
            (
                "name = \"x\"\n[load]\nclients = 4294967295",
                "load.clients is 4294967295: at most 10000",
            ),
            (
                "name = \"x\"\n[[fault]]\nkind = \"kill\"\ntarget = \"leader\"\nat = \"1s\"\n\
                 for = \"1ns\"\nevery = \"2ns\"",
                "the kill comes every 2ns, 2500000000 times in the load",
            ),
            (
                "name = \"x\"\n[load]\ntimeout = 500",
                "write, for example, timeout = \"500ms\"",
            ),
            ("name = \"x\"\nload = { time = \"5\" }", "time = \"10s\""),
            (
                "name = \"x\"\n[[fault]]\nkind = \"kill\"",
                "write, for example, target = \"leader\"",
            ),
            ("name = \"x\"\n[load]\nread-percent = 101", "at most 100"),
            ("name = \"x\"\n[lab]\nnodes = 0", "at least 1"),
            (
                "name = \"x\"\n[load]\ntime = \"1s\"\n[[fault]]\nkind = \"kill\"\n\
                 target = \"leader\"\nat = \"5s\"\nfor = \"1s\"",
                "would come at 5s, after the load, which ends at 1s",
            ),
            (
                "name = \"x\"\n[load]\ntime = \"1s\"\n[[fault]]\nkind = \"kill\"\n\
                 target = \"leader\"\nat = \"300ms\"\nfor = \"1s\"\npromote-after = \"4s\"",
                "the promotion would come at 4.3s",
            ),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.contains(word), "{error}");
        }
    }
}
