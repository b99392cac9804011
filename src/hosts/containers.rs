//! Containers of Docker and pods of Kubernetes as hosts: their programs are asked on this machine.

use std::path::{Path, PathBuf};
use std::process::Command;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::docker::compose;
use super::docker::engine::Inspected;
use super::inventory::{Host, Via};
use crate::consent::Consent;

/// The Compose services or Kubernetes pods on which a system runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
#[schemars(extend("patternProperties" = {"^net_image$": {"type": "string"}}))]
pub(crate) struct Workload {
    /// The Compose file.
    pub compose: Option<PathBuf>,
    /// Its services that hold the data. Default: those on which the database answers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<String>,
    /// Its services that must end before the load. Default: those that are seen to end.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub jobs: Vec<String>,
    /// Where its containers run. Default: `SCHISM_COMPOSE_ON`, or else in a lab if that can express the file.
    pub on: Option<Runtime>,
    /// Set by schism: its nodes, if they run in a lab.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<serde_json::Value>")]
    pub in_lab: Vec<Service>,
    /// Set by schism: how its runs differ from `docker compose up`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<serde_json::Value>")]
    pub differences: Vec<Difference>,
    /// The name of its project, if that is attached.
    pub project: Option<String>,
    /// The StatefulSet whose pods are the nodes.
    pub statefulset: Option<String>,
    /// The labels of the pods that are the nodes, such as `app=db`.
    pub selector: Option<String>,
    /// Their namespace.
    pub namespace: Option<String>,
    /// The context of `kubectl`.
    context: Option<String>,
    /// The container in each pod.
    container: Option<String>,
    /// An image with `nft` and `bash`, for partitions of pods.
    #[serde(alias = "net_image")]
    net_image: Option<String>,
}

/// What runs the containers of a Compose file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Runtime {
    /// A lab, with every fault.
    Lab,
    /// Docker.
    Engine,
}

/// A node that is a container of a Compose file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Service {
    pub node: String,
    pub container: String,
    pub port: Option<u16>,
    /// The database on it, if that is not the one under test.
    pub untested: Option<String>,
}

/// Something that a run does otherwise than `docker compose up`. Its verdict names that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Difference {
    pub text: String,
    /// Whether it leaves a pass undecided.
    pub may_hide_loss: bool,
}

impl Difference {
    pub(crate) fn new(text: String) -> Self {
        Self {
            text,
            may_hide_loss: false,
        }
    }
}

/// The exit status of a container that got SIGKILL.
const KILLED: i32 = 137;

impl Workload {
    pub(crate) fn of_compose(file: PathBuf, jobs: Vec<String>) -> Self {
        Self {
            compose: Some(file),
            jobs,
            ..Self::default()
        }
    }

    /// The hosts of the group; a compose file is relative to `directory`.
    ///
    /// # Errors
    ///
    /// Why they are not known, in words.
    pub(crate) fn hosts(&self, directory: &Path, _: Consent) -> Result<Vec<Host>, String> {
        match (&self.compose, &self.statefulset, &self.selector) {
            (Some(_), None, None) if !self.services.is_empty() => {
                let all = self.containers(directory)?.into_iter();
                Ok(all
                    .filter(|(_, service)| self.services.contains(service))
                    .map(|(host, _)| host)
                    .collect())
            }
            (None, Some(set), None) | (None, None, Some(set)) => self.pods(set),
            _ => Err("hosts needs compose and services, statefulset or selector".into()),
        }
    }

    /// The containers of a Compose project that runs, each with its service; first those of `services`. They are known
    /// by name, which outlasts `compose down`.
    pub(crate) fn containers(&self, directory: &Path) -> Result<Vec<(Host, String)>, String> {
        let file = directory.join(self.compose.as_deref().unwrap_or(Path::new("")));
        let mut all = compose::containers(&file, self.project.as_deref())?;
        let place = |container: &Inspected| {
            self.services
                .iter()
                .position(|service| service == container.service())
        };
        // A fault may have left one down.
        all.retain(|one| {
            place(one).is_some()
                || one.has_own_network() && (one.is_up() || one.state.exit_code == KILLED)
        });
        all.sort_by_key(|container| place(container).unwrap_or(usize::MAX));
        let missing = self
            .services
            .iter()
            .find(|service| all.iter().all(|container| container.service() != *service));
        if missing.is_some() || all.is_empty() {
            let what = missing.map_or("its project".to_owned(), |service| {
                format!("the service {service}")
            });
            return Err(format!(
                "{what} does not run; start it, correct hosts.project, or write deploy = true to have schism start a project of its own"
            ));
        }
        Ok(Vec::from_iter(all.iter().map(|container| {
            let (name, service) = (container.name(), container.service());
            let is_alone = all
                .iter()
                .filter(|other| other.service() == service)
                .count()
                == 1;
            let host = Host {
                via: Via::Docker,
                container: Some(name.to_owned()),
                namespace: None,
                ..self.host(if is_alone { service } else { name })
            };
            (host, service.to_owned())
        })))
    }

    fn pods(&self, set: &str) -> Result<Vec<Host>, String> {
        let ask = |words: &[&str]| printed_words(&kubectl(&self.host(set), words));
        let names = if self.selector.is_some() {
            let names = ask(&[
                "get",
                "pods",
                "-l",
                set,
                "-o",
                "jsonpath={.items[*].metadata.name}",
            ]);
            names.map_err(|cause| format!("no pod has the labels {set}: {cause}"))?
        } else {
            let said = ask(&[
                "get",
                "statefulset",
                set,
                "-o",
                "jsonpath={.spec.replicas} {.spec.ordinals.start}",
            ]);
            let said =
                said.map_err(|cause| format!("the StatefulSet {set} is not known: {cause}"))?;
            let [count, first] = [0, 1].map(|at| {
                said.get(at)
                    .and_then(|word| word.parse().ok())
                    .unwrap_or(0_usize)
            });
            (first..first + count)
                .map(|number| format!("{set}-{number}"))
                .collect()
        };
        let pod = |name: &String| Host {
            via: Via::Kubectl,
            pod: Some(name.clone()),
            container: self.container.clone(),
            ..self.host(name)
        };
        Ok(names.iter().map(pod).collect())
    }

    fn host(&self, name: &str) -> Host {
        Host {
            namespace: self.namespace.clone(),
            context: self.context.clone(),
            net_image: self.net_image.clone(),
            ..Host::local(name)
        }
    }
}

/// A call of `kubectl` for the cluster and the namespace of a host.
pub(super) fn kubectl(host: &Host, words: &[&str]) -> Vec<String> {
    let mut all = vec!["kubectl".to_owned()];
    for (flag, value) in [("--context", &host.context), ("-n", &host.namespace)] {
        all.extend(
            value
                .iter()
                .flat_map(|value| [flag.to_owned(), value.clone()]),
        );
    }
    all.extend(words.iter().map(|word| (*word).to_owned()));
    all
}

/// The first word that a program on this machine prints.
pub(super) fn first_word(words: &[String]) -> Result<String, String> {
    Ok(printed_words(words)?.remove(0))
}

/// All of them; at least one.
fn printed_words(words: &[String]) -> Result<Vec<String>, String> {
    let output = Command::new(&words[0]).args(&words[1..]).output();
    let output = output.map_err(|error| format!("{}: {error}", words[0]))?;
    let said = String::from_utf8_lossy(&output.stdout);
    match said
        .split_whitespace()
        .next()
        .filter(|_| output.status.success())
    {
        Some(_) => Ok(said.split_whitespace().map(str::to_owned).collect()),
        None => Err(format!(
            "{} said {:?}",
            words.join(" "),
            String::from_utf8_lossy(&output.stderr).trim()
        )),
    }
}
