//! The processes of a node: commands that schism runs, or how those that it does not run are found.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::named;
use super::roles::Role;
use crate::hosts::footprint::HOME;
use crate::settings::is_default;

/// Stands for all processes of a node.
pub(crate) const ALL: &str = "all";

/// A process of a node. Give exactly one of `run`, `image`, `unit`, `program` and `pid-file`. Several processes are
/// `[process.NAME]`, and faults hit the first unless they name another.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
#[schemars(extend("type" = ["object", "array"], "additionalProperties" = {"type": "object"}))]
pub(crate) struct Process {
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schemars(skip)]
    pub name: String,
    /// A shell command that runs the server in the foreground. schism gives it a directory, keeps its output, and
    /// ends all its processes. It implies `deploy`, `logs` and the steps `start` and `wipe`.
    pub run: Option<String>,
    /// A container image whose entry point runs the server, in a lab: an OCI layout or a saved archive, with `:NAME` if it has several, or an
    /// image of Docker or Podman. `{option}` stands for an option.
    pub image: Option<String>,
    /// With `image`: the container's command, which is split into words as in a shell.
    pub command: Option<String>,
    /// With `image`: the container's entry point.
    pub entrypoint: Option<Vec<String>>,
    /// With `image`: further environment variables, whose values can use the variables of steps.
    #[serde(skip_serializing_if = "is_default")]
    pub env: std::collections::BTreeMap<String, String>,
    /// Whether it is the node's service in a Compose file.
    #[serde(skip)]
    pub is_service: bool,
    /// The user that runs `run`; a lab creates it. Default: the login user, or that of `image`.
    pub user: Option<String>,
    /// The systemd service whose main process it is.
    pub unit: Option<String>,
    /// The program by which schism recognizes the process. Its children may run that program too.
    pub program: Option<String>,
    /// The file whose first line is its process id.
    pub pid_file: Option<String>,
    /// Whether another process stops and starts it by design, so that its end is no crash.
    #[serde(skip_serializing_if = "is_default")]
    pub may_restart: bool,
    /// The signal that shuts it down cleanly while clients are connected. A container has its own.
    #[serde(skip_serializing_if = "is_default")]
    pub stop_signal: StopSignal,
}

/// A signal that asks a server to exit.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    JsonSchema,
    strum::IntoStaticStr,
)]
#[serde(rename_all = "UPPERCASE")]
#[strum(serialize_all = "UPPERCASE")]
pub(crate) enum StopSignal {
    #[default]
    Term,
    Int,
    Quit,
    Hup,
    Usr1,
    Usr2,
}

impl named::Named for Process {
    fn name(&mut self) -> &mut String {
        &mut self.name
    }
}

/// One table, or a table for each name.
pub(super) mod written {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use serde_json::Value as Data;

    use super::{Process, named};

    pub(in super::super) fn serialize<S: Serializer>(
        all: &[Process],
        to: S,
    ) -> Result<S::Ok, S::Error> {
        match all {
            [one] if one.name.is_empty() => one.serialize(to),
            _ => all.serialize(to),
        }
    }

    pub(in super::super) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Vec<Process>, D::Error> {
        let data = Data::deserialize(from)?;
        let tables = data.as_object().map(|keys| {
            (
                keys.iter()
                    .filter(|(key, value)| {
                        value.is_object() && !(*key == "env" && keys.contains_key("image"))
                    })
                    .count(),
                keys.len(),
            )
        });
        match tables {
            Some((0, _)) => Process::deserialize(data)
                .map(|one| vec![one])
                .map_err(Error::custom),
            Some((tables, keys)) if tables < keys => Err(Error::custom(
                "[process] has keys of its own beside named processes; give each process a name, as in [process.server]",
            )),
            _ => named::read(data).map_err(Error::custom),
        }
    }
}

impl Process {
    /// What its files on a node are called.
    pub(crate) fn label(&self) -> &str {
        if self.name.is_empty() {
            "output"
        } else {
            &self.name
        }
    }

    /// The file on a node that takes the output of `run`.
    pub(crate) fn output(&self) -> Option<String> {
        self.run
            .as_ref()
            .map(|_| format!("{HOME}/server/{}.log", self.label()))
    }

    fn check(&self) -> Result<(), String> {
        self.check_image()?;
        let ways = [&self.run, &self.unit, &self.program, &self.pid_file];
        if ways.into_iter().flatten().count() != 1 {
            return Err("[process] needs exactly one of run, unit, program and pid-file".into());
        }
        if self.run.as_ref().is_some_and(|run| run.trim().is_empty()) {
            return Err("process.run is empty; write the command that starts the server".into());
        }
        if self.name == ALL {
            return Err(format!(
                "faults call all processes {ALL:?}; give this one another name"
            ));
        }
        if !self.name.is_empty() {
            named::check(&self.name)?;
        }
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-.".contains(c);
        match &self.user {
            Some(_) if self.image.is_some() => Ok(()),
            Some(_) if self.run.is_none() => {
                Err("process.user is the user of process.run; write that, or remove it".into())
            }
            Some(user)
                if user.is_empty() || user.starts_with('-') || !user.chars().all(is_plain) =>
            {
                Err(format!(
                    "process.user is {user:?}; write the name of a user, such as \"app\""
                ))
            }
            _ => Ok(()),
        }
    }
}

pub(super) fn check(role: &Role) -> Result<(), String> {
    let all = &role.processes;
    if role.steps.start.is_some()
        && !all.is_empty()
        && all.iter().all(|process| process.run.is_some())
    {
        return Err("process.run and the step start both start the server; remove one".into());
    }
    all.iter().try_for_each(|process| {
        let within = |why| {
            if all.len() > 1 {
                format!("process.{}: {why}", process.name)
            } else {
                why
            }
        };
        process.check().map_err(within)
    })
}
