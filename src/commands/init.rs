//! `schism init`: the files of a system of the user's own, to be filled in.

use std::io::Write;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};

use super::image::ImagesArgs;
use super::{Console, Refused};
use crate::settings;
use crate::suggest;
use crate::systems::attach::url::Url;
use crate::systems::attach::{ATTACH, URL};
use crate::systems::description::shipped::{files as shipped_files, shipped};
use crate::systems::description::{Choice, Permission, Word};
use crate::trial::catalog;

/// Flags of `schism init`.
#[derive(Debug, Args)]
pub(crate) struct InitArgs {
    /// Where the files are written.
    #[arg(default_value = ".")]
    directory: PathBuf,
    /// How clients ask the system: a program in some language, or requests that the file
    /// describes.
    #[arg(long, default_value = "python")]
    client: ClientKind,
    /// For a cluster that runs already, and stays as it is. Without it schism runs the server, in a lab on
    /// this machine.
    #[arg(long, conflicts_with = "deploy")]
    attach: bool,
    /// Have schism run the server. This is the default.
    #[arg(long)]
    deploy: bool,
    /// Write the files of a shipped database instead, such as postgresql, with one of its trials. With a
    /// connection URL they attach to that cluster.
    #[arg(long, value_name = "DATABASE|URL", conflicts_with_all = ["client", "deploy", "attach"])]
    from: Option<String>,
    /// With a URL: the hosts of the cluster, so that trials can inject faults.
    #[arg(long, value_name = "FILE", requires = "from")]
    inventory: Option<PathBuf>,
}

/// How clients ask.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ClientKind {
    Python,
    Go,
    Javascript,
    Http,
    Sql,
    Redis,
}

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
            Self::Http => include_str!("init/http.toml"),
            Self::Sql => include_str!("init/sql.toml"),
            Self::Redis => include_str!("init/redis.toml"),
        }
    }

    /// The client to be filled in, and the library that it needs.
    fn files(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::Python => &[
                ("client.py", include_str!("init/client.py")),
                (
                    "schism.py",
                    include_str!("../../examples/clients/schism.py"),
                ),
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
            Self::Http | Self::Sql | Self::Redis => &[],
        }
    }
}

/// The files of a shipped database, and the shortest of its findings as a trial of those files.
fn of_database(name: &str) -> Result<Vec<(&'static str, String)>, Refused> {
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
fn of_url(
    url: &str,
    args: &InitArgs,
    console: &Console,
) -> Result<Vec<(&'static str, String)>, Refused> {
    let inventory = args
        .inventory
        .as_deref()
        .map(std::path::absolute)
        .transpose()
        .map_err(Refused::failed)?;
    let plan = super::drill::attach(
        url,
        inventory.as_deref(),
        true,
        &ImagesArgs::of_environment(),
        console,
    )?;
    let mut own = plan.system.described().cloned().unwrap_or_default();
    let url = Url {
        password: None,
        ..Url::parse(&own.chosen()[URL]).map_err(Refused::usage)?
    };
    let text = url
        .to_string()
        .replace("%3CSCHISM_", "<SCHISM_")
        .replace("%3E", ">");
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

fn templates(args: &InitArgs) -> Vec<(&'static str, String)> {
    let system = if args.attach { ATTACHED } else { DEPLOYED };
    let system = format!("{system}\n{}", args.client.section());
    let files = [("system.toml", system.as_str()), ("trial.toml", TRIAL)];
    let files = files.iter().chain(args.client.files());
    files
        .map(|(file, text)| (*file, (*text).to_owned()))
        .collect()
}

/// Writes the files, and says what to do next.
pub(crate) fn run(args: &InitArgs, console: &Console) -> Result<String, Refused> {
    let (files, next) = match &args.from {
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
        write_new(&path, text).map_err(|error| {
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
        place(args.from.as_ref().map_or("system.toml", |_| "trial.toml"))
    ))
}

fn write_new(path: &Path, text: &str) -> std::io::Result<()> {
    let file = std::fs::File::options()
        .write(true)
        .create_new(true)
        .open(path);
    file?.write_all(text.as_bytes())
}
