//! A host through the user's own `ssh`, for what libssh2 lacks: `~/.ssh/config`, chains of jump hosts
//! and certificates. All commands share one connection, which ends with schism.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command as Program, Stdio};

use tempfile::TempDir;
use tokio::io::AsyncReadExt;
use tokio::process::Child;
use tokio::sync::Mutex;

use super::exec::Exec;
use super::{Command, Output, Pending, Remote, RemoteError, quote};
use crate::hosts::inventory::{Host, Jump, KnownHosts, parse_jump};

/// Names a file to use in place of `~/.ssh/config`.
const CONFIG: &str = "SCHISM_SSH_CONFIG";

/// What `ssh` makes of a host.
pub(crate) struct Resolved {
    pub address: String,
    pub port: u16,
    user: String,
}

/// None if libssh2 can serve the host.
pub(crate) fn resolve(host: &Host) -> Option<Resolved> {
    let has_certificate = |key: &Path| Path::new(&format!("{}-cert.pub", key.display())).exists();
    let lacks_login = |host: &Host| host.key.as_deref().map_or(!host.agent, has_certificate);
    let is_beyond = lacks_login(host)
        || match &host.jump {
            Some(Jump::Short(hops)) => hops.contains(','),
            Some(Jump::Full(jump)) => lacks_login(jump),
            None => false,
        };
    if !is_beyond && host.known_hosts == KnownHosts::Pinned {
        return None;
    }
    let (mut own, plain) = (
        settings(&[&host.address]),
        settings(&["-F", "none", &host.address]),
    );
    let is_configured = |key: &str| own.get(key) != plain.get(key);
    let routes = [
        "hostname",
        "proxyjump",
        "proxycommand",
        "certificatefile",
        "hostkeyalias",
        "userknownhostsfile",
    ];
    let known = std::env::home_dir()
        .and_then(|home| std::fs::read_to_string(home.join(".ssh/known_hosts")).ok());
    let uses_certificates = || {
        known.is_some_and(|known| known.contains("@cert-authority"))
            || host.agent && printed(Program::new("ssh-add").arg("-L")).contains("-cert-")
    };
    if !(is_beyond
        || routes.into_iter().any(is_configured)
        || !own.is_empty() && uses_certificates())
    {
        return None;
    }
    // The inventory's defaults yield to the configuration.
    let user = own
        .get("user")
        .filter(|_| host.user == "root" && is_configured("user"))
        .unwrap_or(&host.user)
        .clone();
    let port = own
        .get("port")
        .and_then(|port| port.parse().ok())
        .filter(|_| host.port == 22);
    Some(Resolved {
        address: own
            .remove("hostname")
            .unwrap_or_else(|| host.address.clone()),
        port: port.unwrap_or(host.port),
        user,
    })
}

/// As whom `ssh` would log in.
pub(crate) fn user_for(address: &str) -> Option<String> {
    settings(&["--", address]).remove("user")
}

fn settings(arguments: &[&str]) -> BTreeMap<String, String> {
    let text = printed(Program::new("ssh").args(config()).arg("-G").args(arguments));
    text.lines()
        .filter_map(|line| line.split_once(' '))
        .map(|(key, value)| (key.into(), value.into()))
        .collect()
}

fn printed(program: &mut Program) -> String {
    let output = program.stdin(Stdio::null()).output();
    output
        .map(|output| String::from_utf8_lossy(&output.stdout).into_owned())
        .unwrap_or_default()
}

fn config() -> Vec<String> {
    std::env::var(CONFIG).map_or(Vec::new(), |file| vec!["-F".to_owned(), file])
}

/// `ssh` and its options for a host, without the host. Pinned keys go into `place`.
fn options(host: &Host, place: &Path) -> std::io::Result<Vec<String>> {
    let mut options = vec![
        "BatchMode=yes".to_owned(),
        "ConnectTimeout=10".into(),
        "RemoteCommand=none".into(),
    ];
    match host.known_hosts {
        KnownHosts::Check => options.push("StrictHostKeyChecking=yes".into()),
        KnownHosts::AcceptNew => options.push("StrictHostKeyChecking=accept-new".into()),
        KnownHosts::Off => options.extend([
            "StrictHostKeyChecking=no".into(),
            "UserKnownHostsFile=/dev/null".into(),
        ]),
        KnownHosts::Pinned => {
            let (_, file) = tempfile::NamedTempFile::new_in(place)?.keep()?;
            std::fs::write(
                &file,
                format!("* {}\n", host.host_key.as_deref().unwrap_or_default()),
            )?;
            options.extend([
                "StrictHostKeyChecking=yes".into(),
                "GlobalKnownHostsFile=/dev/null".into(),
                format!("UserKnownHostsFile={}", file.display()),
            ]);
        }
    }
    let jump = match &host.jump {
        Some(Jump::Full(jump)) => Some((**jump).clone()),
        // The last hop is reached through the others, with the key and the policy of the host.
        Some(Jump::Short(hops)) => {
            let (others, last) = hops
                .rsplit_once(',')
                .map_or((None, &**hops), |(others, last)| (Some(others), last));
            parse_jump(last).map(|(user, address, port)| Host {
                user,
                address,
                port,
                jump: others.map(|others| Jump::Short(others.into())),
                ..host.clone()
            })
        }
        None => None,
    };
    if let Some(jump) = jump {
        let words = self::options(&jump, place)?
            .into_iter()
            .map(|word| quote(&word).replace('%', "%%"));
        options.push(format!(
            "ProxyCommand={} -W '[%h]:%p' -- {}",
            Vec::from_iter(words).join(" "),
            quote(&jump.address)
        ));
    }
    let (user, port) = resolve(host).map_or((host.user.clone(), host.port), |found| {
        (found.user, found.port)
    });
    let mut words = [
        vec![
            "ssh".into(),
            "-T".into(),
            "-l".into(),
            user,
            "-p".into(),
            port.to_string(),
        ],
        config(),
    ]
    .concat();
    words.extend(
        host.key
            .iter()
            .flat_map(|key| ["-i".into(), key.display().to_string()]),
    );
    words.extend(options.into_iter().flat_map(|option| ["-o".into(), option]));
    Ok(words)
}

pub(crate) struct OpenSsh {
    shell: Exec,
    words: Vec<String>,
    address: String,
    master: Mutex<Option<Child>>,
    _place: TempDir,
}

impl OpenSsh {
    pub(crate) fn new(host: &Host, resolved: &Resolved) -> std::io::Result<Self> {
        // The path of a socket must be short.
        let place = tempfile::Builder::new()
            .prefix("schism-ssh")
            .tempdir_in("/tmp")?;
        let mut words = options(host, place.path())?;
        words.extend([
            "-S".into(),
            place.path().join("socket").display().to_string(),
        ]);
        words.extend(
            [
                "-oControlPersist=no",
                "-oClearAllForwardings=yes",
                "-oLogLevel=ERROR",
            ]
            .map(String::from),
        );
        let command = [
            &words[..],
            &[
                "-oControlMaster=no".into(),
                "--".into(),
                host.address.clone(),
            ],
        ]
        .concat();
        let shell = Exec::new(&host.name, command).logging_in_as(&resolved.user);
        Ok(Self {
            shell,
            words,
            address: host.address.clone(),
            master: Mutex::default(),
            _place: place,
        })
    }

    async fn connect(&self) -> Result<(), RemoteError> {
        let mut master = self.master.lock().await;
        if master
            .as_mut()
            .is_some_and(|master| matches!(master.try_wait(), Ok(None)))
        {
            return Ok(());
        }
        let failed = |cause: String| RemoteError::Connect {
            node: self.node().to_owned(),
            address: self.address.clone(),
            cause,
            remedy: format!(
                "make `ssh {}` work without a prompt, or write via = \"local\" for an endpoint without a login",
                self.address
            ),
        };
        let mut ssh = tokio::process::Command::new("ssh");
        ssh.args(&self.words[1..]).args([
            "-oControlMaster=yes",
            "--",
            &self.address,
            "echo; exec cat",
        ]);
        ssh.stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true);
        let mut child = ssh
            .spawn()
            .map_err(|error| failed(format!("ssh cannot start: {error}")))?;
        let greeting = child.stdout.as_mut().expect("it is piped").read_u8();
        if tokio::time::timeout(Command::TIMEOUT, greeting)
            .await
            .map_err(|_| failed("no answer in time".into()))?
            .is_err()
        {
            let said = child
                .wait_with_output()
                .await
                .map(|output| output.stderr)
                .unwrap_or_default();
            let said = String::from_utf8_lossy(&said);
            let lines: Vec<&str> = said
                .lines()
                .map(str::trim)
                .filter(|line| !line.starts_with('@'))
                .collect();
            return Err(failed(
                lines[lines.len().saturating_sub(3)..]
                    .join(" ")
                    .trim_end_matches('.')
                    .to_owned(),
            ));
        }
        *master = Some(child);
        Ok(())
    }

    fn connected<'a, T: 'a>(&'a self, then: Pending<'a, T>) -> Pending<'a, T> {
        Box::pin(async move {
            self.connect().await?;
            then.await
        })
    }
}

impl Remote for OpenSsh {
    fn node(&self) -> &str {
        self.shell.node()
    }

    fn run<'a>(&'a self, command: &'a Command) -> Pending<'a, Output> {
        self.connected(self.shell.run(command))
    }

    fn upload<'a>(&'a self, from: &'a Path, to: &'a str, mode: u32) -> Pending<'a, ()> {
        self.connected(self.shell.upload(from, to, mode))
    }

    fn download<'a>(&'a self, from: &'a str, to: &'a Path) -> Pending<'a, ()> {
        self.connected(self.shell.download(from, to))
    }
}
