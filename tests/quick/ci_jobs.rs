//! Whole jobs of the CI templates, with their defaults. Each has a new home and project; only the cache is shared.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::support::place::Place;
use crate::support::program::{has, output, printed};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const GIT: &str = "git() { command git -c user.name=test -c user.email=test@localhost \"$@\"; }";
type Variables = BTreeMap<String, String>;

struct Job {
    place: Place,
    cache: PathBuf,
    target: PathBuf,
    source: String,
    log: String,
    code: i32,
}

fn template(name: &str) -> Value {
    serde_norway::from_slice(&fs::read(format!("{ROOT}/docs/ci/{name}")).unwrap()).unwrap()
}

fn strings(table: &Value, convert: impl Fn(&str) -> String) -> Variables {
    let entries = table.as_object().into_iter().flatten();
    Variables::from_iter(entries.map(|(key, text)| (key.clone(), convert(text.as_str().unwrap()))))
}

/// The expressions of GitHub that the action uses. False is the empty string.
fn evaluate(text: &str, context: &Variables) -> String {
    for operator in ["||", "&&", "==", "!="] {
        if let Some((left, right)) = text.split_once(operator) {
            let (left, right) = (evaluate(left, context), evaluate(right, context));
            return match operator {
                "||" | "&&" if left.is_empty() == (operator == "||") => right,
                "||" | "&&" => left,
                _ if (left == right) == (operator == "==") => "true".into(),
                _ => String::new(),
            };
        }
    }
    match text.trim().strip_prefix('\'') {
        Some(literal) => literal.trim_end_matches('\'').into(),
        None => context.get(text.trim()).cloned().unwrap_or_default(),
    }
}

fn expand(text: &str, context: &Variables) -> String {
    let part = |part: &str| match part.split_once("}}") {
        Some((inner, rest)) => evaluate(inner, context) + rest,
        None => part.into(),
    };
    text.split("${{").map(part).collect()
}

/// Copies all that these patterns match below one directory to the other. Returns whether there was anything.
fn copy(patterns: &str, from: &Path, to: &Path) -> bool {
    let script = r#"cd "$0" && mkdir -p "$1" && shopt -s nullglob && cp -a --parents -t "$1" $2"#;
    let mut bash = Command::new("bash");
    bash.args(["-c", script]).args([from, to]).arg(patterns);
    bash.output().unwrap().status.success()
}

fn sh(place: &Place, script: &str) -> String {
    let mut bash = Command::new("bash");
    bash.args(["-ec", &format!("{GIT}\n{script}")]);
    output(0, bash.current_dir(&place.0).env("ROOT", ROOT))
}

impl Job {
    /// `service` has the repository `source` and the cache.
    fn new(service: &Place, before: &str) -> Self {
        let place = Place::new("job");
        sh(&place, &format!("mkdir bin trials; {before}"));
        Self {
            target: place.0.join("target"),
            place,
            cache: service.0.join("cache"),
            source: format!("file://{}/source", service.0.display()),
            log: String::new(),
            code: 0,
        }
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.place.0.join(file)).unwrap_or_default()
    }

    fn step(&mut self, script: &str, variables: &Variables) {
        let prelude = r#"export RUSTUP_HOME=${RUSTUP_HOME:-~/.rustup} CARGO_HOME=${CARGO_HOME:-~/.cargo}
            export HOME=$PWD CI_PROJECT_DIR=$PWD GITHUB_PATH=$PWD/path GITHUB_OUTPUT=$PWD/output
            export GITHUB_ACTIONS=true GITHUB_STEP_SUMMARY=$PWD/summary PATH=$PWD/bin:$(cat path 2>/dev/null):$PATH
            : >output"#;
        let output = Command::new("bash")
            .args(["-eo", "pipefail", "-c", &format!("{prelude}\n{script}")])
            .current_dir(&self.place.0)
            .env("CARGO_TARGET_DIR", &self.target)
            .envs(variables)
            .output()
            .unwrap();
        self.log += &printed(&output);
        self.code = output.status.code().unwrap();
    }

    fn github(mut self, revision: Option<&str>) -> Self {
        let action = template("action/action.yml");
        let inputs = action["inputs"].as_object().unwrap().iter();
        let inputs = inputs
            .filter_map(|(name, input)| Some((name.as_str(), input["default"].as_str()?)))
            .chain([("source", &*self.source), ("trials", "trials/*.toml")])
            .chain(revision.map(|revision| ("revision", revision)));
        let mut context =
            Variables::from_iter(inputs.map(|(name, to)| (format!("inputs.{name}"), to.into())));
        let home = self.place.0.display().to_string();
        context.insert("github.job".into(), home.clone());
        context.insert("runner.temp".into(), format!("{home}/temp"));
        for step in action["runs"]["steps"].as_array().unwrap() {
            let condition = step["if"].as_str().unwrap_or("'true'");
            if self.code != 0 || evaluate(condition, &context).is_empty() {
                continue;
            }
            let outputs = if let Some(script) = step["run"].as_str() {
                self.step(script, &strings(&step["env"], |to| expand(to, &context)));
                self.read("output")
            } else {
                let with = strings(&step["with"], |text| expand(text, &context));
                let paths = with["path"].replace(&home, ".").replace('~', ".");
                let (here, cached) = (&self.place.0, &self.cache.join(&with["key"]));
                match step["uses"].as_str().unwrap() {
                    "actions/cache/restore@v6" => {
                        format!("cache-hit={}", copy(&paths, cached, here))
                    }
                    "actions/cache/save@v6" => format!("saved={}", copy(&paths, here, cached)),
                    other => panic!("{other} has no stand-in"),
                }
            };
            let id = step["id"].as_str().unwrap_or_default();
            for (name, value) in outputs.lines().filter_map(|line| line.split_once('=')) {
                context.insert(format!("steps.{id}.outputs.{name}"), value.into());
            }
        }
        self
    }

    fn gitlab(mut self, revision: Option<&str>) -> Self {
        let job = &template("gitlab.yml")[".schism"];
        let mut variables = strings(&job["variables"], |text| {
            text.replace("$CI_PROJECT_DIR", self.place.0.to_str().unwrap())
        });
        variables.insert("SCHISM_SOURCE".into(), self.source.clone());
        variables.extend(revision.map(|revision| ("SCHISM_REVISION".into(), revision.into())));
        let lines = ["before_script", "script"]
            .iter()
            .flat_map(|part| job[part].as_array().unwrap());
        let script = Vec::from_iter(lines.map(|line| line.as_str().unwrap())).join("\n");
        let paths = job["cache"][0]["paths"].as_array().unwrap().iter();
        let paths = Vec::from_iter(paths.map(|path| path.as_str().unwrap())).join("\n");
        copy(&paths, &self.cache, &self.place.0);
        self.step(&script, &variables);
        assert_eq!(job["cache"][0]["when"], "always");
        copy(&paths, &self.place.0, &self.cache);
        self
    }

    #[track_caller]
    fn assert(&self, code: i32, builds: bool) {
        let seen = (self.code, self.log.contains("Installing schism"));
        assert_eq!(seen, (code, builds), "{}", self.log);
    }
}

#[test]
fn each_kind_of_revision_is_installed_once() {
    let service = Place::new("service");
    // A program that names its commit, and fails every job.
    let commit = sh(
        &service,
        r#"cargo new -q --vcs git --name schism source; cd source; cargo generate-lockfile -q
        save() {
            echo 'fn main() { println!("built from '$1'"); std::fs::create_dir_all("runs/latest").ok();
                std::process::exit(1) }' >src/main.rs
            git add .; git commit -qm $1
        }
        save commit; git rev-parse --short HEAD
        save tag; git tag -am v1 v1
        save branch; git branch next
        save head; git branch topic/next"#,
    );
    let no_packages = "ln -s /bin/true bin/apt-get; ln -s /bin/true bin/sudo";
    for run in [Job::github, Job::gitlab] {
        for (revision, name) in [
            (None, "head"),
            (Some("next"), "branch"),
            (Some("v1"), "tag"),
            (Some(commit.trim()), "commit"),
        ] {
            for builds in [true, false] {
                let job = run(Job::new(&service, no_packages), revision);
                job.assert(1, builds);
                has(&job.log, &[&format!("built from {name}")]);
            }
        }
        let job = run(Job::new(&service, no_packages), Some("nxet"));
        job.assert(64, false);
        has(&job.log, &["no branch or tag nxet"]);
    }
}

#[test]
fn only_downloads_that_are_in_use_are_cached() {
    // The program builds a real layer of the user's beside two that stand for downloads. Then its run finds a bug.
    let before = format!(
        r#"printf 'name = "a"\nport = 1\nclient.program = ["sh"]\nimage.program = "server"\nprocess.run = "server"' >system.toml
        echo private-program >server
        cat >bin/schism <<'END'
#!/bin/sh -e
real='{}'
case $1 in image) exec "$real" "$@" ;; ci) exit 1 ;; esac
"$real" image build system.toml
mkdir -p runs/latest
cd "$SCHISM_IMAGES"
mkdir layer-used layer-unused
touch layer-used/recipe.toml
touch -d '8 days ago' layer-unused/recipe.toml
grep -rq private-program . || exit 70
exit 1
END
        chmod +x bin/schism"#,
        env!("CARGO_BIN_EXE_schism")
    );
    for run in [Job::github, Job::gitlab] {
        let service = Place::new("service");
        let job = Job {
            source: String::new(),
            ..Job::new(&service, &before)
        };
        run(job, None).assert(1, false);
        let cached = sh(&service, "find cache -type f");
        assert_eq!(cached.lines().count(), 1, "{cached}");
        has(&cached, &["images/layer-used/recipe.toml"]);
    }
}

#[test]
#[ignore = "it installs packages and builds a release: make test-release"]
fn a_job_installs_this_commit_and_reports_a_finding() {
    let service = Place::new("service");
    let commit = sh(
        &service,
        "git clone -q \"$ROOT\" source 2>/dev/null; cd source
        git branch next; git tag -am v1 v1; git rev-parse HEAD",
    );
    let trial = "cp \"$ROOT/tests/quick/ci_jobs.toml\" trials";
    let jobs = [Job::github, Job::gitlab].into_iter();
    for (run, summary) in jobs.zip(["summary", "schism-run/junit.xml"]) {
        for revision in [None, Some("next"), Some("v1"), Some(commit.trim())] {
            // Both templates build the same commit.
            let target = service.0.join("target");
            let job = run(
                Job {
                    target,
                    ..Job::new(&service, trial)
                },
                revision,
            );
            job.assert(1, revision.is_none());
            has(&job.read(summary), &["no-lost-writes", "acknowledged"]);
        }
    }
}
