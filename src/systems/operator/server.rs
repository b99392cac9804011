//! Runs the command of `process.run` on a node, and says why it does not serve.
//!
//! A shell in a session of its own runs the command and notes its exit status. That shell is the node's main process.

use std::net::SocketAddr;
use std::path::Path;

use checkers::history::Value;

use super::EVERY;
use super::stage::Stage;
use crate::hosts::agent::{direct, files};
use crate::hosts::footprint::{HOME, SERVER, as_user};
use crate::hosts::image::{Layer, Recipe};
use crate::hosts::remote::{Command, quote};
use crate::hosts::scripts::PROCESS;
use crate::hosts::sockets::{self, State};
use crate::hosts::{DbError, Node, daemon, wrong};
use crate::secrets::scrub;
use crate::systems::clients::Answer;
use crate::systems::clients::request::Request;
use crate::systems::description::SystemFile;
use crate::systems::description::process::Process;
use crate::systems::description::roles::Role;
use crate::systems::shards::pinned;

/// Shell text: appends the directories in which Debian keeps the programs of one version, such as those of Java.
const VERSIONED: &str = r#"
for one in /usr/lib/*; do
    case $one in *-linux-*) continue ;; esac
    for bin in "$one"/*/bin; do [ ! -d "$bin" ] || PATH=$PATH:$bin; done
done
"#;

/// Shell text that enters the node's directory, and finds the software of the image and the uploads by their names.
pub(super) fn surroundings(system: &SystemFile, role: &Role) -> String {
    let ([of_all, own], directory) = (system.images_of(role), role.directory());
    let image = Recipe {
        packages: [of_all.packages, own.packages].concat(),
        wheels: [own.wheels, of_all.wheels].concat(),
        conda: [of_all.conda, own.conda].concat(),
        npm: [own.npm, of_all.npm].concat(),
        go: [of_all.go, own.go].concat(),
        maven: [own.maven, of_all.maven].concat(),
        ..Recipe::default()
    };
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
    let uploads = role.upload.iter().filter_map(|(from, to)| {
        let place = match system.directory.join(from).is_dir() {
            true => Path::new(to),
            false => Path::new(to).parent()?,
        };
        Some(format!("{0} {0}/bin", quote(&place.to_string_lossy())))
    });
    let mut places = [
        below("NODE_PATH", "/.bin"),
        below("PYTHONPATH", "/*/bin"),
        below("PYTHONPATH", "/bin"),
        below("PYTHONPATH", "/*.data/scripts"),
        below("PATH", ""),
    ]
    .concat();
    places.extend(uploads.chain([directory.clone()]));
    let mut text = format!(
        "cd {directory} 2>/dev/null\nfor bin in {}; do [ ! -d \"$bin\" ] || PATH=$bin:$PATH; done\n",
        places.join(" ")
    );
    if !image.packages.is_empty() {
        text += VERSIONED;
    }
    for (name, value) in found.iter().filter(|(name, _)| *name != "PATH") {
        text += &format!("export {name}={}\n", quote(value));
    }
    text + &role
        .contained()
        .map(Process::container_variables)
        .unwrap_or_default()
}

/// The file with the id of the shell that runs a command.
pub(super) fn pid_file(process: &Process) -> String {
    format!("{SERVER}/{}/pid", process.label())
}

/// One command of `process.run` on one node.
pub(super) struct Server<'a> {
    pub stage: &'a Stage,
    pub node: &'a Node,
    pub process: &'a Process,
}

impl Stage {
    /// The commands that schism runs for this role.
    pub(super) fn servers<'a>(&'a self, node: &'a Node) -> Vec<Server<'a>> {
        let run = self
            .role()
            .processes
            .iter()
            .filter(|process| process.run.is_some());
        Vec::from_iter(run.map(|process| Server {
            stage: self,
            node,
            process,
        }))
    }

    /// Makes the role's directory, and hands it to the server's user with all that it holds.
    pub(super) async fn furnish(&self, node: &Node) -> Result<(), DbError> {
        let servers = self.servers(node);
        for server in &servers {
            server.furnish_container().await?;
        }
        let Some(server) = servers
            .iter()
            .min_by_key(|server| server.process.user.is_none())
        else {
            return Ok(());
        };
        let script = format!(
            "umask 022; mkdir -p {0} {HOME}/server && chown -{2}h {1}: {0}",
            self.role().directory(),
            server.user(),
            if self.role().contained().is_some() {
                ""
            } else {
                "R"
            }
        );
        // ES modules ignore NODE_PATH.
        let links = self.shared.options.images_of(self.role()).iter().any(|image| !image.npm.is_empty()).then(|| format!(" || exit\n{}mkdir -p node_modules; IFS=:; for place in $NODE_PATH; do ln -s \"$place\"/* node_modules; done 2>/dev/null; :", self.surroundings(node)));
        server
            .run(
                "make the server's directory",
                script + &links.unwrap_or_default(),
            )
            .await
            .map(drop)
    }

    /// An error if a command has ended by itself.
    pub(super) async fn check_servers(&self, node: &Node) -> Result<(), DbError> {
        for server in self.servers(node) {
            server.check_runs().await?;
        }
        Ok(())
    }

    /// An error if it has what an earlier run with the same keys wrote last. The checkers would blame the server.
    pub(super) async fn prove_wiped(&self, node: &Node) -> Result<(), DbError> {
        let shared = &self.shared;
        let operations =
            workloads::find(shared.names.workload).map_or(&[][..], |about| about.operations);
        let last = [("write", "read", "r0"), ("add", "read-set", "s0")];
        let last = last.into_iter().find(|(f, ..)| operations.contains(f));
        let Some((_, f, key)) = last.filter(|_| self.role().runs()) else {
            return Ok(());
        };
        let at = self.position(node);
        let key = match shared.names.shards.of_node(at) {
            Some(shard) => shared.names.shards.name(pinned(key, shard)),
            None => key.to_owned(),
        };
        let key = format!("{}{key}", shared.names.prefix);
        let request = Request::new(f, Some(key), Value::Nil);
        match shared.open(u32::MAX).ask(at, &request, EVERY * 2).await {
            Answer::Ok(held)
                if held.as_int().is_some() || held.as_list().is_some_and(|all| !all.is_empty()) =>
            {
                let cause = "it has data of an earlier run; keep its data in its working directory, or remove \
                             that in a step wipe";
                Err(wrong("start the server anew", &node.name, cause))
            }
            _ => Ok(()),
        }
    }

    /// Why it is not ready, if that is because it does not listen where clients connect.
    pub(super) async fn deafness(&self, node: &Node) -> Option<String> {
        let port = self.member(node).port;
        let listeners = self
            .servers(node)
            .first()
            .filter(|_| port != 0)?
            .listeners()
            .await;
        let is_right = |at: &SocketAddr| {
            at.port() == port && (at.ip().is_unspecified() || at.ip() == node.address)
        };
        if listeners.iter().any(is_right) {
            return None;
        }
        let others = match Vec::from_iter(listeners.iter().map(ToString::to_string)) {
            none if none.is_empty() => String::new(),
            some => format!(", only on {}", some.join(" and ")),
        };
        Some(format!(
            "it runs, but does not listen on {}{others}; make it listen on $ADDRESS:$PORT, correct port, or list hard-coded ports under localhost",
            SocketAddr::new(node.address, port)
        ))
    }
}

impl Server<'_> {
    /// Where its id and its exit status are.
    fn state(&self) -> String {
        format!("{SERVER}/{}", self.process.label())
    }

    pub(super) async fn start(&self) -> Result<(), DbError> {
        self.furnish_container().await?;
        let (state, output) = (self.state(), self.process.output().unwrap_or_default());
        // The command travels in a variable, so that its secrets are on no command line.
        let inner = quote("set -- \"$SCHISM_RUN\"; unset SCHISM_RUN; eval \"shift; $1\"");
        let outer = quote(&format!(
            "echo $$ >{state}/pid; \"$@\"; echo $? >{state}/status"
        ));
        let script = format!(
            "{end}umask 022; mkdir -p {state} && : >>{output} && cd {directory} || exit 1\n\
             user={user}; set --; [ \"$user\" = root ] || set -- {as_user}\n\
             (\n{variables}\
             export HOME={directory} PYTHONUNBUFFERED=1 SCHISM_SERVER={label} SCHISM_RUN={command}\n\
             exec setsid {traced} sh -c {outer} sh \"$@\" sh -c {inner} sh\n\
             ) </dev/null >>{output} 2>&1 &\n\
             try=0; while [ $((try += 1)) -le 2000 ]; do [ ! -s {state}/pid ] || exit 0; sleep 0.01; done\n\
             tail -n 3 {output} >&2; exit 1\n",
            end = self.end(),
            traced = files::as_server(),
            directory = self.stage.role().directory(),
            label = self.process.label(),
            user = self.user(),
            as_user = as_user("$user"),
            variables = self.stage.variables(self.node, None)
                + &self.stage.mark(self.node)
                + &self.stage.surroundings(self.node),
            command = quote(self.process.run.as_deref().unwrap_or_default()),
        );
        self.run("start the server", script).await.map(drop)
    }

    async fn check_runs(&self) -> Result<(), DbError> {
        if direct::first_line(self.node, &format!("{}/status", self.state()))
            .await?
            .is_none()
        {
            return Ok(());
        }
        let script = format!(
            "{PROCESS}read -r status 2>/dev/null <{0}/status || exit 0\n\
             pid=$(cat {0}/pid); echo $status $(children)",
            self.state()
        );
        let said = self.run("observe the server", script).await?;
        let mut words = said.split_whitespace();
        let cause = match words.next() {
            None => return Ok(()),
            Some(status) if self.process.is_contained() => {
                format!("its container exited with status {status}")
            }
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
        let cause = cause
            + &self
                .stage
                .last_words(self.node, self.process.output().as_ref())
                .await;
        let what = if self.process.name.is_empty() {
            "the server"
        } else {
            &self.process.name
        };
        Err(wrong(&format!("start {what}"), &self.node.name, cause))
    }

    /// Where processes listen that run in the role's directory, or that the command started.
    async fn listeners(&self) -> Vec<SocketAddr> {
        let processes = format!(
            "{PROCESS}whole=1 pid=$(cat {}/pid); children\n\
             find /proc/[0-9]*/cwd -maxdepth 0 -lname '{}*' 2>/dev/null | cut -d/ -f3",
            self.state(),
            self.stage.role().directory()
        );
        let said = self
            .run("observe the server", sockets::of(&processes))
            .await
            .unwrap_or_default();
        let listening = said
            .lines()
            .filter_map(sockets::parse)
            .filter(|socket| socket.state == State::Listening);
        let mut all = Vec::from_iter(listening.map(|socket| socket.local));
        all.sort_unstable();
        all.dedup();
        all
    }

    /// A shell script that kills it if it runs, and forgets its pid, which may have been reused.
    pub(super) fn end(&self) -> String {
        daemon::call("end_server", &[&self.state()])
    }

    /// Shell text for the user, in a script that runs as root.
    fn user(&self) -> String {
        let named = self
            .process
            .user
            .as_deref()
            .filter(|_| !self.process.is_contained());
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
