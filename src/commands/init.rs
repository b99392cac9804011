//! `schism init`: the files of a system of the user's own, to be filled in.

use std::fs::File;
use std::io::Write;
use std::path::{Component, Path, PathBuf};

use clap::{Args, ValueEnum};

use super::image::ImagesArgs;
use super::{Console, Refused};
use crate::consent::Consent;
use crate::hosts::docker::{SERVICE, compose};
use crate::settings;
use crate::suggest;
use crate::systems::attach::url::Url;
use crate::systems::attach::{ATTACH, URL};
use crate::systems::description::shipped::{files as shipped_files, shipped};
use crate::systems::description::{Choice, Permission, SystemFile, Word};
use crate::trial::catalog;

/// Flags of `schism init`.
#[derive(Debug, Args)]
pub(crate) struct InitArgs {
    /// Where the files are written.
    #[arg(default_value = ".")]
    directory: PathBuf,
    /// The kind of client: a program in one of these languages, or requests that the system file
    /// describes. Default: python.
    #[arg(long)]
    client: Option<ClientKind>,
    /// Write files for a cluster that is already running. By default, schism starts the servers in a lab
    /// on this machine.
    #[arg(long, conflicts_with = "deploy")]
    attach: bool,
    /// Have schism run the server. This is the default.
    #[arg(long)]
    deploy: bool,
    /// Write the files of a shipped database instead, such as postgresql, with one of its trials. With a connection URL, the
    /// files attach to that cluster. With a Compose file, they name the roles of its services.
    #[arg(long, value_name = "DATABASE|URL|FILE", conflicts_with_all = ["deploy", "attach"])]
    from: Option<String>,
    /// With a URL: the hosts of the cluster, so that trials can inject faults.
    #[arg(long, value_name = "FILE", requires = "from")]
    inventory: Option<PathBuf>,
}

/// How clients ask.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum ClientKind {
    #[default]
    Python,
    Go,
    Javascript,
    Rust,
    Java,
    Http,
    Sql,
    Redis,
}

/// Names and texts.
type Files = Vec<(&'static str, String)>;

const ATTACHED: &str = include_str!("init/attached.toml");
const DEPLOYED: &str = include_str!("init/deployed.toml");
const TRIAL: &str = include_str!("init/trial.toml");

impl ClientKind {
    /// The end of the system file.
    fn section(self) -> &'static str {
        match self {
            Self::Python => {
                "[client]\nprogram = [\"python3\", \"client.py\"]   # started beside this file\n"
            }
            Self::Go => {
                "[client]                         # go build -o client client.go schism.go\n\
                 program = [\"./client\"]           # started beside this file\n"
            }
            Self::Javascript => {
                "[client]\nprogram = [\"node\", \"client.mjs\"]     # started beside this file\n"
            }
            Self::Rust => {
                "[client]                         # cargo build\n\
                 program = [\"target/debug/client\"]\n"
            }
            Self::Java => {
                "[client]                         # javac Client.java Schism.java\n\
                 program = [\"sh\", \"-c\", \"exec java -cp .:$CLASSPATH Client\"]\n"
            }
            Self::Http => include_str!("init/http.toml"),
            Self::Sql => include_str!("init/sql.toml"),
            Self::Redis => include_str!("init/redis.toml"),
        }
    }

    /// The system file that begins with `head`, the client to be filled in, and the library that it needs.
    fn files(self, head: String) -> Files {
        let own: &[(&'static str, &'static str)] = match self {
            Self::Python => &[
                ("client.py", include_str!("init/client.py")),
                ("schism.py", crate::systems::described::LIBRARY),
            ],
            Self::Go => &[
                ("client.go", include_str!("init/client.go")),
                (
                    "schism.go",
                    include_str!("../../examples/clients/schism.go"),
                ),
            ],
            Self::Javascript => &[
                ("client.mjs", include_str!("init/client.mjs")),
                (
                    "schism.mjs",
                    include_str!("../../examples/clients/schism.mjs"),
                ),
            ],
            Self::Rust => &[
                ("client.rs", include_str!("init/client.rs.txt")),
                (
                    "schism.rs",
                    include_str!("../../examples/clients/schism.rs"),
                ),
                ("Cargo.toml", include_str!("init/manifest.toml")),
            ],
            Self::Java => &[
                ("Client.java", include_str!("init/Client.java")),
                (
                    "Schism.java",
                    include_str!("../../examples/clients/Schism.java"),
                ),
            ],
            Self::Http | Self::Sql | Self::Redis => &[],
        };
        let mut files = vec![("system.toml", head + self.section())];
        files.extend(own.iter().map(|(file, text)| (*file, (*text).to_owned())));
        files
    }
}

/// The files of a shipped database, and the shortest of its findings as a trial of those files.
fn of_database(name: &str) -> Result<Files, Refused> {
    let files = shipped_files(name).ok_or_else(|| {
        let names: Vec<&str> = shipped().map(|(name, _)| name).collect();
        Refused::usage(suggest::unknown("database", name, names))
    })?;
    let line = format!("\nsystem = {name:?}");
    let findings = catalog::shipped()
        .filter(|(_, path, text)| path.starts_with("trials/findings") && text.contains(&line));
    let trial = findings
        .map(|(.., text)| text)
        .min_by_key(|text| (!text.contains("\"partition\""), text.len()));
    let trial = trial
        .unwrap_or(TRIAL)
        .replace(&line, "\nsystem = \"system.toml\"");
    let files = files
        .iter()
        .filter(|(file, _)| *file != ATTACH)
        .map(|(file, text)| (*file, (*text).to_owned()));
    Ok(files.chain([("trial.toml", trial)]).collect())
}

/// The files of a drill, without the password.
fn of_url(url: &str, args: &InitArgs, console: &Console) -> Result<Files, Refused> {
    let inventory = args
        .inventory
        .as_deref()
        .map(std::path::absolute)
        .transpose()
        .map_err(Refused::failed)?;
    let (plan, _) = super::drill::attach(
        url,
        inventory.as_deref(),
        true,
        &ImagesArgs::default(),
        console,
    )?;
    let mut own = plan.system.described().cloned().unwrap_or_default();
    let url = Url {
        password: None,
        ..Url::parse(&own.chosen()[URL]).map_err(Refused::usage)?
    };
    let text = url.with_markers();
    own.options
        .insert(URL.into(), Choice::Free(Word::Text(text)));
    (own.hosts, own.allow, own.directory) =
        (plan.hosts(&[]), vec![Permission::Failover], PathBuf::new());
    let client = shipped_files(url.system.name)
        .unwrap_or_default()
        .iter()
        .filter(|(file, _)| !file.ends_with(".toml"));
    let files = [
        ("system.toml", settings::write(&own)),
        ("trial.toml", include_str!("init/drill.toml").to_owned()),
    ];
    Ok(client
        .map(|(file, text)| (*file, (*text).to_owned()))
        .chain(files)
        .collect())
}

/// A system file with the roles that were seen, and a client to fill in unless a shipped one fits.
fn of_compose(
    file: &Path,
    args: &InitArgs,
    consent: Consent,
) -> Result<(Files, &'static str), Refused> {
    let wrong = |why: String| Refused::usage(format!("{}: {why}", file.display()));
    let file = file
        .canonicalize()
        .map_err(|error| wrong(error.to_string()))?;
    let mut system = SystemFile {
        directory: file.parent().unwrap_or(&file).to_owned(),
        ..SystemFile::of_compose(&file)
    };
    let hosts = system.take_containers(consent).map_err(wrong)?;
    let services = |role: &str| {
        let own = hosts.iter().filter(|host| system.carries(&host.name, role));
        toml::Value::from(Vec::from_iter(
            own.filter_map(|host| host.container.as_deref()?.strip_prefix(SERVICE))
                .chain(
                    system
                        .services_in_lab()
                        .iter()
                        .filter(|one| system.carries(&one.node, role))
                        .map(|one| &*one.container),
                ),
        ))
    };
    let here = std::path::absolute(&args.directory).map_err(Refused::failed)?;
    let shared = here
        .components()
        .zip(file.components())
        .take_while(|(one, other)| one == other)
        .count();
    let path = here
        .components()
        .skip(shared)
        .map(|_| Component::ParentDir)
        .chain(file.components().skip(shared));
    let mut text = format!(
        "# docs/containers.md in the repository of schism describes these settings.\nname = {:?}\n\
         deploy = true                    # each run starts a project of its own, and removes it\n\
         port = {:<25} # where the nodes take clients\nhosts.compose = {}\nhosts.services = {}   # they hold the data\n",
        system.name,
        system.port,
        toml::Value::from(PathBuf::from_iter(path).to_string_lossy().into_owned()),
        services(system.data_role())
    );
    for jobs in system
        .group
        .iter()
        .map(|group| group.jobs.clone())
        .filter(|jobs| !jobs.is_empty())
    {
        text += &format!("hosts.jobs = {}\n", toml::Value::from(jobs));
    }
    for role in system
        .roles
        .iter()
        .filter(|role| role.name != system.data_role())
    {
        let port = if role.port == 0 {
            String::new()
        } else {
            format!(", port = {}", role.port)
        };
        text += &format!(
            "role.{} = {{ on = {}{port} }}\n",
            role.name,
            services(&role.name)
        );
    }
    if system.has_client() && args.client.is_none() {
        return Ok((vec![("system.toml", text)], "Correct the roles if need be"));
    }
    let client = args.client.unwrap_or_default();
    text += "\n# Exit status 0: this node leads; 1: it does not. For faults that hit the leader.\n\
             # steps.leads = \"@get /leader\"\n\n";
    Ok((client.files(text), "Fill in the client"))
}

fn templates(args: &InitArgs) -> Files {
    let system = if args.attach { ATTACHED } else { DEPLOYED };
    let mut files = args.client.unwrap_or_default().files(format!("{system}\n"));
    files.insert(1, ("trial.toml", TRIAL.to_owned()));
    files
}

/// Writes the files, and says what to do next.
pub(crate) fn run(args: &InitArgs, console: &Console) -> Result<String, Refused> {
    let (files, next) = match &args.from {
        Some(file) if compose::is_file(file.as_ref()) && !Url::is_meant(file) => {
            of_compose(file.as_ref(), args, console.consent()?)?
        }
        Some(_) if args.client.is_some() => {
            return Err(Refused::usage(
                "a shipped database has its client; remove --client",
            ));
        }
        Some(url) if Url::is_meant(url) => (
            of_url(url, args, console)?,
            "Set SCHISM_PASSWORD if there is one",
        ),
        Some(name) => (of_database(name)?, "Edit them"),
        None => (templates(args), "Fill in what the comments say"),
    };
    if let Some((name, _)) = files
        .iter()
        .find(|(name, _)| args.directory.join(name).exists())
    {
        let name = args.directory.join(name);
        return Err(Refused::usage(format!(
            "{} is there already; name another directory",
            name.display()
        )));
    }
    std::fs::create_dir_all(&args.directory).map_err(|error| {
        Refused::not_valid(format!("cannot make {}: {error}", args.directory.display()))
    })?;
    for (name, text) in &files {
        let path = args.directory.join(name);
        let written = File::create_new(&path).and_then(|mut file| file.write_all(text.as_bytes()));
        written.map_err(|error| {
            Refused::not_valid(format!("cannot write {}: {error}", path.display()))
        })?;
    }
    let names: Vec<&str> = files.iter().map(|(name, _)| *name).collect();
    let (program, place) = (&console.program, |name| {
        args.directory.join(name).display().to_string()
    });
    Ok(format!(
        "{} written. {next}, then:\n\n  \
         {program} probe {}   what is wrong with these files\n  \
         {program} run {}     test the system",
        names.join(", "),
        place("system.toml"),
        place(if args.from.is_some() && names.contains(&"trial.toml") {
            "trial.toml"
        } else {
            "system.toml"
        })
    ))
}
