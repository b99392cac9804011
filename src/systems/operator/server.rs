//! Runs the command of `process.run` on a node, and says why it does not serve.
//!
//! A shell in a session of its own runs the command and notes its exit status. That shell is the node's main process.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;

use super::EVERY;
use super::stage::Stage;
use crate::hosts::footprint::{CHILDREN, DATA, IS_GONE, SERVER, SERVER_PID, as_user};
use crate::hosts::image::Layer;
use crate::hosts::remote::{Command, quote};
use crate::hosts::{DbError, Node};
use crate::secrets::scrub;
use crate::systems::clients::Answer;
use crate::systems::clients::request::Request;
use crate::systems::description::SystemFile;
use crate::systems::description::process::OUTPUT;
use crate::systems::host::wrong;

/// Shell text: appends the directories in which Debian keeps the programs of one version, such as those of Java.
const VERSIONED: &str = r#"
for one in /usr/lib/*; do
    case $one in *-linux-*) continue ;; esac
    for bin in "$one"/*/bin; do [ ! -d "$bin" ] || PATH=$PATH:$bin; done
done
"#;

/// Shell text: ends all that is left of the last start.
const END: &str = r#"
tries=0
while all=$(for one in $pid $(children); do is_gone $one || echo $one; done) && [ -n "$all" ]; do
    kill -9 $all 2>/dev/null
    tries=$((tries+1)); [ $tries -lt 200 ] || { echo process $all survives >&2; exit 7; }
    sleep 0.01
done
"#;

/// Shell text that enters the node's directory, and finds the software of the image and the uploads by their names.
pub(super) fn surroundings(system: &SystemFile) -> String {
    let image = system.chosen_image();
    let found = image.environment(&Layer {
        files: "/".into(),
        users: Vec::new(),
    });
    let below = |variable: &str, pattern: &str| {
        let places = found
            .get(variable)
            .into_iter()
            .flat_map(|all| all.split(':'));
        Vec::from_iter(places.map(|place| quote(place) + pattern))
    };
    let uploads = system.upload.iter().filter_map(|(from, to)| {
        let place = match system.directory.join(from).is_dir() {
            true => Path::new(to),
            false => Path::new(to).parent()?,
        };
        Some(format!("{0} {0}/bin", quote(&place.to_string_lossy())))
    });
    let mut places = [
        below("NODE_PATH", "/.bin"),
        below("PYTHONPATH", "/*/bin"),
        below("PYTHONPATH", "/*.data/scripts"),
        below("PATH", ""),
    ]
    .concat();
    places.extend(uploads.chain([DATA.to_owned()]));
    let mut text = format!(
        "cd {DATA} 2>/dev/null\nfor bin in {}; do [ ! -d \"$bin\" ] || PATH=$bin:$PATH; done\n",
        places.join(" ")
    );
    if !image.packages.is_empty() {
        text += VERSIONED;
    }
    for (name, value) in found.iter().filter(|(name, _)| *name != "PATH") {
        text += &format!("export {name}={}\n", quote(value));
    }
    text
}

/// The server of one node.
pub(super) struct Server<'a> {
    stage: Stage,
    node: &'a Node,
}

impl Stage {
    /// None unless the file has `process.run`.
    pub(super) fn server<'a>(&self, node: &'a Node) -> Option<Server<'a>> {
        let stage = self.clone();
        self.shared
            .options
            .command()
            .map(|_| Server { stage, node })
    }
}

impl Server<'_> {
    /// Makes the node's directory, and hands it to the server's user with all that it holds.
    pub(super) async fn furnish(&self) -> Result<(), DbError> {
        let script = format!(
            "umask 022; mkdir -p {DATA} \"$(dirname {OUTPUT})\" && chown -Rh {}: {DATA}",
            self.user()
        );
        self.run("make the server's directory", script)
            .await
            .map(drop)
    }

    pub(super) async fn start(&self) -> Result<(), DbError> {
        let command = self.stage.shared.options.command().unwrap_or_default();
        // The command travels in a variable, so that its secrets are on no command line.
        let inner = quote("set -- \"$SCHISM_RUN\"; unset SCHISM_RUN; eval \"shift; $1\"");
        let outer = quote(&format!(
            "echo $$ >{SERVER_PID}; \"$@\"; echo $? >{SERVER}/status"
        ));
        let script = format!(
            "{end}umask 022; mkdir -p {SERVER} && : >>{OUTPUT} && cd {DATA} || exit 1\n\
             user={user}; set --; [ \"$user\" = root ] || set -- {as_user}\n\
             (\n{variables}\
             export HOME={DATA} PYTHONUNBUFFERED=1 SCHISM_SERVER=1 SCHISM_RUN={command}\n\
             exec setsid sh -c {outer} sh \"$@\" sh -c {inner} sh\n\
             ) </dev/null >>{OUTPUT} 2>&1 &\n\
             for try in $(seq 2000); do [ ! -s {SERVER_PID} ] || exit 0; sleep 0.01; done\n\
             tail -n 3 {OUTPUT} >&2; exit 1\n",
            end = end(),
            user = self.user(),
            as_user = as_user("$user"),
            variables = self.stage.variables(self.node, None) + &self.stage.surroundings(self.node),
            command = quote(command),
        );
        self.run("start the server", script).await.map(drop)
    }

    /// Ends all its processes, and removes its directory. Its output stays.
    pub(super) async fn wipe(&self) -> Result<(), DbError> {
        let script = format!("{}rm -rf {DATA}\n", end());
        self.run("end the server", script).await.map(drop)
    }

    /// An error if it has what an earlier run with the same keys wrote last. The checkers would blame the server.
    pub(super) async fn prove_wiped(&self) -> Result<(), DbError> {
        let shared = &self.stage.shared;
        let operations =
            workloads::find(shared.names.workload).map_or(&[][..], |about| about.operations);
        let last = [("write", "read", "r0"), ("add", "read-set", "s0")];
        let Some((_, f, key)) = last.into_iter().find(|(f, ..)| operations.contains(f)) else {
            return Ok(());
        };
        let request = Request {
            f,
            key: Some(format!("{}{key}", shared.names.prefix)),
            ..Request::default()
        };
        let at = self.stage.position(self.node);
        match shared.open(u32::MAX).ask(at, &request, EVERY * 2).await {
            Answer::Ok(held)
                if held.as_int().is_some() || held.as_list().is_some_and(|all| !all.is_empty()) =>
            {
                let cause = "it has data of an earlier run; keep its data in its working directory, or remove \
                             that in a step wipe";
                Err(wrong("start the server anew", &self.node.name, cause))
            }
            _ => Ok(()),
        }
    }

    /// An error if its command has ended by itself.
    pub(super) async fn check_runs(&self) -> Result<(), DbError> {
        let script = format!(
            "{CHILDREN}read -r status 2>/dev/null <{SERVER}/status || exit 0\n\
             pid=$(cat {SERVER_PID}); echo $status $(children)"
        );
        let said = self.run("observe the server", script).await?;
        let mut words = said.split_whitespace();
        let cause = match words.next() {
            None => return Ok(()),
            Some("0") if words.next().is_some() || !self.listeners().await.is_empty() => {
                "it detached, so its process is unknown; make process.run stay in the foreground, \
                 without & or a daemon option"
                    .to_owned()
            }
            Some("0") => {
                "it exited with status 0; process.run must stay in the foreground".to_owned()
            }
            Some("127") => {
                "its command was not found; name its program under image or upload".to_owned()
            }
            Some(status) => format!("it exited with status {status}; correct process.run"),
        };
        let cause = cause + &self.stage.last_words(self.node).await;
        Err(wrong("start the server", &self.node.name, cause))
    }

    /// Why it is not ready, if that is because it does not listen where clients connect.
    pub(super) async fn deafness(&self) -> Option<String> {
        let port = self.stage.shared.targets[self.stage.position(self.node)].port;
        let listeners = self.listeners().await;
        let is_right = |at: &SocketAddr| {
            at.port() == port && (at.ip().is_unspecified() || at.ip() == self.node.address)
        };
        if listeners.iter().any(is_right) {
            return None;
        }
        let others = match Vec::from_iter(listeners.iter().map(ToString::to_string)) {
            none if none.is_empty() => String::new(),
            some => format!(", only on {}", some.join(" and ")),
        };
        Some(format!(
            "it runs, but does not listen on {}{others}; make it listen on $ADDRESS:$PORT, or correct port",
            SocketAddr::new(self.node.address, port)
        ))
    }

    /// Where processes listen that run in the node's directory, or that the command started.
    async fn listeners(&self) -> Vec<SocketAddr> {
        let script = format!(
            "{CHILDREN}pid=$(cat {SERVER_PID})\n\
             here=$(find /proc/[0-9]*/cwd -maxdepth 0 -lname '{DATA}*' 2>/dev/null | cut -d/ -f3)\n\
             for one in $(children) $here; do ls -l /proc/$one/fd; done 2>/dev/null |\n\
             sed -n 's/.*socket:\\[\\(.*\\)\\]/\\1/p' | while read -r inode; do\n\
             grep -hs \" 0A .* $inode \" /proc/net/tcp /proc/net/tcp6; done; true"
        );
        let said = self
            .run("observe the server", script)
            .await
            .unwrap_or_default();
        let mut all = Vec::from_iter(said.lines().filter_map(local_address));
        all.sort_unstable();
        all.dedup();
        all
    }

    /// Shell text for the user, in a script that runs as root.
    fn user(&self) -> String {
        let named = self.stage.shared.options.user();
        named.map_or("\"${SUDO_USER:-root}\"".to_owned(), quote)
    }

    async fn run(&self, doing: &str, script: String) -> Result<String, DbError> {
        let command = Command::private_shell(script).as_root();
        match self.node.remote.run(&command).await {
            Ok(output) => Ok(output.stdout),
            Err(error) => Err(wrong(doing, &self.node.name, scrub(&super::cause(&error)))),
        }
    }
}

/// Shell text: ends the server if there is one, and forgets it. Its id may belong to another process by now.
fn end() -> String {
    format!(
        "{IS_GONE}{CHILDREN}if pid=$(cat {SERVER_PID} 2>/dev/null) && [ -n \"$pid\" ] &&\n\
         {{ is_gone $pid || grep -qsxz SCHISM_SERVER=1 /proc/$pid/environ; }}; then{END}fi\n\
         rm -rf {SERVER}\n"
    )
}

/// The local address in a line of `/proc/net/tcp` or `tcp6`. Its words have the host's byte order.
fn local_address(line: &str) -> Option<SocketAddr> {
    let (ip, port) = line.split_whitespace().nth(1)?.split_once(':')?;
    let words = (0..ip.len())
        .step_by(8)
        .map(|at| u32::from_str_radix(ip.get(at..at + 8)?, 16).ok());
    let words: Vec<u32> = words.collect::<Option<_>>()?;
    let bytes = Vec::from_iter(words.into_iter().flat_map(u32::to_le_bytes));
    let ip: IpAddr = match <[u8; 4]>::try_from(&bytes[..]) {
        Ok(bytes) => Ipv4Addr::from(bytes).into(),
        Err(_) => Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?).into(),
    };
    let port = u16::from_str_radix(port, 16).ok()?;
    Some(SocketAddr::new(ip.to_canonical(), port))
}
