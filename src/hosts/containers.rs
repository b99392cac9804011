//! Containers of Docker and pods of Kubernetes as hosts: their programs are asked on this machine.

use std::path::{Path, PathBuf};
use std::process::Command;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::inventory::{Host, Via};

/// Several hosts, by the name of what runs them: services of a compose file, or a StatefulSet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct Group {
    /// The compose file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub compose: Option<PathBuf>,
    /// Its services, one node each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<String>,
    /// The StatefulSet, whose pods are the nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub statefulset: Option<String>,
    /// Its namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The context of `kubectl`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub context: Option<String>,
    /// The container in each pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub container: Option<String>,
    /// An image with `nft` and `bash`, for partitions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub net_image: Option<String>,
}

impl Group {
    /// The hosts of the group; a compose file is relative to `directory`.
    ///
    /// # Errors
    ///
    /// Why they are not known, in words.
    pub(crate) fn hosts(&self, directory: &Path) -> Result<Vec<Host>, String> {
        match (&self.compose, &self.statefulset) {
            (Some(file), None) if !self.services.is_empty() => {
                let file = directory.join(file);
                let service = |service: &String| self.service(&file, service);
                self.services.iter().map(service).collect()
            }
            (None, Some(set)) => self.pods(set),
            _ => Err("hosts needs compose and services, or statefulset".into()),
        }
    }

    fn service(&self, file: &Path, service: &str) -> Result<Host, String> {
        let file = file.to_string_lossy();
        let asked = ["docker", "compose", "-f", &file, "ps", "-q", service];
        let container = first_word(&asked.map(str::to_owned));
        Ok(Host {
            via: Via::Docker,
            container: Some(
                container
                    .map_err(|cause| format!("the service {service} does not run: {cause}"))?,
            ),
            ..self.host(service)
        })
    }

    fn pods(&self, set: &str) -> Result<Vec<Host>, String> {
        let asked = ["get", "statefulset", set, "-o", "jsonpath={.spec.replicas}"];
        let count = first_word(&kubectl(&self.host(set), &asked));
        let count =
            count.and_then(|count| count.parse::<usize>().map_err(|error| error.to_string()));
        let count =
            count.map_err(|cause| format!("the StatefulSet {set} is not known: {cause}"))?;
        let pod = |number| {
            let name = format!("{set}-{number}");
            Host {
                via: Via::Kubectl,
                pod: Some(name.clone()),
                container: self.container.clone(),
                ..self.host(&name)
            }
        };
        Ok((0..count).map(pod).collect())
    }

    fn host(&self, name: &str) -> Host {
        Host {
            key: None,
            host_key: None,
            namespace: self.namespace.clone(),
            context: self.context.clone(),
            net_image: self.net_image.clone(),
            ..Host::pinned(
                name.to_owned(),
                String::new(),
                PathBuf::new(),
                String::new(),
            )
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
    let output = Command::new(&words[0]).args(&words[1..]).output();
    let output = output.map_err(|error| format!("{}: {error}", words[0]))?;
    let said = String::from_utf8_lossy(&output.stdout);
    match said
        .split_whitespace()
        .next()
        .filter(|_| output.status.success())
    {
        Some(word) => Ok(word.to_owned()),
        None => Err(format!(
            "{} said {:?}",
            words.join(" "),
            String::from_utf8_lossy(&output.stderr).trim()
        )),
    }
}
