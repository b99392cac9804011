//! A Compose project of schism's own: it starts from empty data, and is removed with all that it has.

use std::collections::BTreeMap;
use std::io::{Read, Seek, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde_json::Value as Data;
use sha2::{Digest, Sha256};

use super::engine::{self, Inspected};
use super::guardian::Guardian;
pub(crate) use super::isolate::Unit;
use super::isolate::{self, LABEL, Place, Volumes};
use super::waiting::Waiting;
use super::{build, compose, differences, sidecar};
use crate::hosts::containers::Difference;
use crate::hosts::footprint::nonce;
use crate::hosts::held;

/// How long the services may take to become healthy, and the jobs to end.
const START_LIMIT: Duration = Duration::from_secs(300);
/// A service that the engine has restarted so often does not start. With its backoff that takes over two minutes, in which
/// a replica may wait for its primary.
const RESTARTS: u32 = 12;

/// The files that this process has read.
static FILES: Mutex<BTreeMap<PathBuf, Arc<File>>> = Mutex::new(BTreeMap::new());
/// A project that has only been looked at. The next run of its file takes it.
static SPARE: Mutex<Option<Project>> = Mutex::new(None);

/// A Compose file whose images are there.
#[derive(Debug)]
struct File {
    path: PathBuf,
    model: Data,
    volumes: Volumes,
}

impl File {
    fn read(path: &Path) -> Result<Arc<Self>, String> {
        if let Some(file) = held(&FILES).get(path) {
            return Ok(Arc::clone(file));
        }
        engine::call(&["version"])?;
        let model = model(path)?;
        let mut file = Self {
            path: path.to_owned(),
            model,
            volumes: Volumes::new(),
        };
        file.build()?;
        file.fetch()?;
        Ok(Arc::clone(
            held(&FILES)
                .entry(path.to_owned())
                .or_insert(Arc::new(file)),
        ))
    }

    fn services(&mut self) -> impl Iterator<Item = (&String, &mut Data)> {
        self.model["services"].as_object_mut().into_iter().flatten()
    }

    fn build(&mut self) -> Result<(), String> {
        let prefix = format!(
            "schism-build-{}",
            short_hash(self.path.as_os_str().as_encoded_bytes())
        );
        let project = name(&self.path, &self.model);
        let (model, builds) = build::plan(&mut self.model, &project, &prefix);
        let mut waiting = Waiting::new();
        build::run(&builds, |service| {
            let mut meanwhile =
                || waiting.because(|| Some(format!("Compose builds the image of {service}")));
            let done = self.compose(
                &prefix,
                &model,
                &["build", service],
                Stdio::null(),
                None,
                &mut meanwhile,
            );
            done.map_err(|why| format!("the image of {service} cannot be built: {why}"))
        })
    }

    /// Pulls the images that are missing, and notes their volumes.
    fn fetch(&mut self) -> Result<(), String> {
        let (mut known, mut volumes) = (BTreeMap::<String, Vec<String>>::new(), Volumes::new());
        for (name, service) in self.services() {
            let image = service["image"].as_str().unwrap_or_default();
            let declared =
                || engine::call(&["image", "inspect", "-f", "{{json .Config}}", "--", image]);
            if !known.contains_key(image) {
                let found = declared().or_else(|_| match service["pull_policy"] == "never" {
                    true => Err("its pull_policy is never".to_owned()),
                    false => {
                        let platform = service["platform"]
                            .as_str()
                            .map_or(Vec::new(), |platform| vec!["--platform", platform]);
                        engine::call(&[&["pull", "-q"], &platform[..], &["--", image]].concat())
                            .and_then(|_| declared())
                    }
                });
                let found = found.map_err(|why| format!("the image {image} of the service {name} is missing, and {why}; pull or build it"))?;
                let found: Data = serde_json::from_str(&found).unwrap_or_default();
                known.insert(
                    image.to_owned(),
                    found["Volumes"]
                        .as_object()
                        .into_iter()
                        .flat_map(|all| all.keys().cloned())
                        .collect(),
                );
            }
            volumes.insert(name.clone(), known[image].clone());
        }
        self.volumes = volumes;
        Ok(())
    }

    /// Runs Compose on a model. That has secrets, so it gets no name on the disk.
    fn compose(
        &self,
        project: &str,
        model: &Data,
        words: &[&str],
        output: Stdio,
        limit: Option<Duration>,
        meanwhile: &mut dyn FnMut(),
    ) -> Result<(), String> {
        let mut command = compose::program()?;
        command
            .args(["-p", project, "-f", "-", "--project-directory"])
            .arg(self.path.parent().unwrap_or(Path::new(".")));
        let run = || {
            let (begun, mut errors) = (Instant::now(), tempfile::tempfile()?);
            let mut child = command
                .args(words)
                .stdin(Stdio::piped())
                .stdout(output)
                .stderr(errors.try_clone()?)
                .spawn()?;
            drop(command);
            // If it ends early, it says why.
            drop(
                child
                    .stdin
                    .take()
                    .map(|mut input| input.write_all(model.to_string().as_bytes())),
            );
            let status = loop {
                meanwhile();
                match child.try_wait()? {
                    Some(status) => break status,
                    None if limit.is_some_and(|limit| begun.elapsed() > limit) => child.kill()?,
                    None => std::thread::sleep(Duration::from_millis(20)),
                }
            };
            let mut said = Vec::new();
            errors
                .rewind()
                .and_then(|()| errors.read_to_end(&mut said))?;
            std::io::Result::Ok(
                status
                    .success()
                    .then_some(())
                    .ok_or_else(|| compose::complaint(&said)),
            )
        };
        run().map_err(|error| format!("cannot run Compose: {error}"))?
    }
}

/// What Compose calls the project.
pub(super) fn name(path: &Path, model: &Data) -> String {
    let of_directory = path
        .parent()
        .and_then(Path::file_name)
        .unwrap_or_default()
        .to_string_lossy()
        .to_lowercase();
    let name = model["name"]
        .as_str()
        .map(str::to_owned)
        .or_else(|| std::env::var("COMPOSE_PROJECT_NAME").ok());
    name.unwrap_or(of_directory.replace(
        |c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c),
        "",
    ))
}

/// What Compose makes of a file that can be tested.
pub(super) fn model(path: &Path) -> Result<Data, String> {
    let model = compose::model(path)?;
    isolate::check(&model)?;
    if isolate::units(&model)
        .iter()
        .filter(|unit| unit.can_be_node)
        .count()
        < 2
    {
        return Err("it has fewer than two containers that could be nodes, so nothing is replicated; add the replicas as services".into());
    }
    Ok(model)
}

/// The same, once the engine has built and pulled its images.
pub(super) fn with_images(path: &Path) -> Result<Data, String> {
    Ok(File::read(path)?.model.clone())
}

pub(crate) fn short_hash(bytes: &[u8]) -> String {
    hex::encode(&Sha256::digest(bytes)[..4])
}

/// How the names of this machine's projects begin. The id of their process follows.
pub(super) fn name_prefix() -> String {
    format!(
        "schism-{}-",
        short_hash(rustix::system::uname().nodename().to_bytes())
    )
}

fn copies(project: &str) -> PathBuf {
    std::env::temp_dir().join(project)
}

/// What removes a project.
pub(super) fn guardian(project: &str, image: &str) -> Result<Guardian, String> {
    Guardian::new(
        include_str!("../scripts/remove-project.sh"),
        &[project, &copies(project).to_string_lossy(), image],
    )
}

/// It is removed when it is dropped, or when schism is killed.
#[derive(Debug)]
pub(crate) struct Project {
    file: Arc<File>,
    name: String,
    guardian: Guardian,
}

impl Drop for Project {
    fn drop(&mut self) {
        if !self.guardian.run() {
            tracing::warn!(
                "the project {} was not removed whole; run `schism heal`",
                self.name
            );
        }
    }
}

impl Project {
    /// Returns when every container is healthy, or has ended as a job does.
    pub(crate) fn start(path: &Path) -> Result<Self, String> {
        if let Some(spare) = held(&SPARE).take().filter(|spare| spare.file.path == path) {
            return Ok(spare);
        }
        // Later starts are part of runs, which show their own progress.
        let is_first = !held(&FILES).contains_key(path);
        let (file, image) = (File::read(path)?, sidecar::image::provide()?);
        let name = format!("{}{}-{}", name_prefix(), std::process::id(), &nonce()[..6]);
        let project = Self {
            guardian: guardian(&name, &image)?,
            file,
            name,
        };
        let (
            Self {
                file,
                name,
                guardian,
            },
            copies,
        ) = (&project, copies(&project.name));
        let made = std::fs::DirBuilder::new().mode(0o700).create(&copies);
        made.map_err(|error| format!("cannot make {}: {error}", copies.display()))?;
        let place = Place {
            project: name,
            original: &self::name(&file.path, &file.model),
            sidecar_image: &image,
            copies: &copies,
        };
        let model = isolate::isolated(&file.model, &file.volumes, &place)?;
        let mut waiting = Waiting::new();
        let mut meanwhile = || waiting.because(|| is_first.then(|| project.unready())?);
        if let Err(why) = file.compose(
            name,
            &model,
            &["up", "-d"],
            guardian.output(),
            Some(START_LIMIT),
            &mut meanwhile,
        ) {
            project.containers()?;
            return Err(match why.contains("overlap") {
                true => "another project has the subnet that this file fixes; stop that one, or remove the subnet".to_owned(),
                false => format!("Compose did not start it: {why}"),
            });
        }
        project.await_all("become healthy", |_, container| {
            meanwhile();
            let is_healthy = container
                .state
                .health
                .as_ref()
                .is_none_or(|health| ["healthy", ""].contains(&&*health.status));
            container.is_done() || container.is_up() && is_healthy
        })?;
        Ok(project)
    }

    /// Which health checks have not passed yet.
    fn unready(&self) -> Option<String> {
        let mut all = self.containers().ok()?;
        all.retain(|_, container| {
            container
                .state
                .health
                .as_ref()
                .is_some_and(|health| health.status == "starting")
        });
        let names = Vec::from_iter(all.into_keys()).join(", ");
        (!names.is_empty()).then(|| format!("the health check of {names} has not passed yet"))
    }

    /// Keeps it for the next [`start`](Self::start) of its file.
    pub(crate) fn spare(self) {
        *held(&SPARE) = Some(self);
    }

    pub(crate) fn differences(&self) -> Vec<Difference> {
        differences::anywhere(&self.file.model)
    }

    pub(crate) fn units(&self) -> Vec<Unit> {
        isolate::units(&self.file.model)
    }

    /// Its containers with their holders, by service. An error names one that has failed.
    pub(super) fn containers(&self) -> Result<BTreeMap<String, Inspected>, String> {
        let all = engine::labelled(&format!("{LABEL}={}", self.name))?;
        match all.iter().find_map(failure) {
            Some(sentence) => Err(sentence),
            None => Ok(all
                .into_iter()
                .map(|container| (container.service().to_owned(), container))
                .collect()),
        }
    }

    /// Waits for the end of all containers that are neither among the nodes nor beside one.
    pub(super) fn await_jobs(&self, nodes: &[&str]) -> Result<BTreeMap<String, Inspected>, String> {
        self.await_all("end, as a job does,", |unit, container| {
            unit.is_guest || nodes.contains(&&*unit.name) || container.is_done()
        })
    }

    fn await_all(
        &self,
        doing: &str,
        mut is_there: impl FnMut(&Unit, &Inspected) -> bool,
    ) -> Result<BTreeMap<String, Inspected>, String> {
        let (begun, units) = (Instant::now(), self.units());
        loop {
            let all = self.containers()?;
            let late = units.iter().find_map(|unit| {
                all.get(&unit.name)
                    .filter(|container| !is_there(unit, container))
            });
            match late {
                None => return Ok(all),
                Some(late) if begun.elapsed() > START_LIMIT => {
                    return Err(format!(
                        "the service {} did not {doing} within {} s{}",
                        late.service(),
                        START_LIMIT.as_secs(),
                        engine::last_words(late.name())
                    ));
                }
                Some(_) => std::thread::sleep(Duration::from_millis(250)),
            }
        }
    }
}

/// What is wrong with a container that should start.
pub(crate) fn failure(container: &Inspected) -> Option<String> {
    let state = &container.state;
    let check = state
        .health
        .iter()
        .filter(|health| health.status == "unhealthy" && container.is_up())
        .find_map(|health| health.log.last());
    let what = match check {
        Some(check) => match check.output.lines().rfind(|line| !line.trim().is_empty()) {
            Some(line) => format!(
                "is unhealthy: its check says {:?}",
                crate::secrets::scrub(line.trim())
            ),
            None => "is unhealthy".to_owned(),
        },
        None if state.status == "exited" && state.exit_code != 0 => {
            format!("failed with exit status {}", state.exit_code)
        }
        None if container.restart_count >= RESTARTS => "is in a restart loop".to_owned(),
        None => return None,
    };
    Some(format!(
        "the service {} {what}{}",
        container.service(),
        engine::last_words(container.name())
    ))
}

/// Removes the project that no run has taken.
pub(crate) fn remove_spare() {
    held(&SPARE).take();
}
