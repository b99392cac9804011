//! Runs one step: on its node, on the control node, or by the client.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use checkers::history::Value;
use tokio::net::TcpStream;

use super::pace::Pace;
use super::{EVERY, GUARD_LIMIT, INSTALL_LIMIT, STEP_LIMIT, cause, held, server, step_limit};
use crate::hosts::agent::{files, poll};
use crate::hosts::docker::Container;
use crate::hosts::footprint::MARK;
use crate::hosts::remote::{Command, Exit, RemoteError, ask_all, quote};
use crate::hosts::{DbError, Node, local, uncaught, wrong};
use crate::secrets::{self, scrub};
use crate::systems::clients::describe::Description;
use crate::systems::clients::program::Surroundings;
use crate::systems::clients::request::Request;
use crate::systems::clients::template::Target;
use crate::systems::clients::{Answer, Shared};
use crate::systems::description::roles::Role;
use crate::systems::description::{Choice, Step, Word};
use crate::systems::host::until;

/// Variables that change how a shell or a program starts.
const RESERVED: [&str; 10] = [
    "PATH",
    "IFS",
    "HOME",
    "ENV",
    "BASH_ENV",
    "CDPATH",
    "PS4",
    "SHELL",
    "LD_PRELOAD",
    "LD_LIBRARY_PATH",
];

/// A shell script: runs a step. If that fails, the end of its output joins its errors, since programs write them there, too.
/// The step stands in no `&&` or `||` list, where a shell would ignore its `set -e`.
const SHOW_FAILURE: &str = r#"
said=$(mktemp 2>/dev/null) || { schism_step; exit; }
set +e
schism_step >"$said"; code=$?
if [ $code = 0 ]; then cat "$said"; else tail -n 3 "$said" >&2; fi
rm -f "$said"; exit $code
"#;

/// The variable for an option or a host's variable. Whatever the name is, it is never code.
pub(super) fn variable(name: &str) -> String {
    let name = name
        .to_ascii_uppercase()
        .replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    match RESERVED.contains(&&*name) || !name.starts_with(|c: char| !c.is_ascii_digit()) {
        true => format!("OPTION_{name}"),
        false => name,
    }
}

fn exports(variables: &[(String, String)]) -> String {
    let lines = variables.iter();
    String::from_iter(lines.map(|(name, value)| format!("export {name}={}\n", quote(value))))
}

/// What a step says of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Said {
    Yes(String),
    No,
    Nothing(String),
}

impl Said {
    /// What came with a yes. A no becomes this error.
    pub(super) fn yes_or(self, no: &str) -> Result<String, String> {
        match self {
            Self::Yes(said) => Ok(said),
            Self::No => Err(no.to_owned()),
            Self::Nothing(why) => Err(why),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Manner {
    Plain,
    /// Under the tracer of file calls.
    Traced,
    /// It only asks, and often.
    Polled,
}

/// All that a step of one role needs besides its text.
#[derive(Clone)]
pub(super) struct Stage {
    pub shared: Arc<Shared>,
    pub pace: Arc<Mutex<Pace>>,
    /// Whether servers are to start under the tracer of file calls.
    pub is_watched: Arc<AtomicBool>,
    pub directory: Arc<crate::systems::routing::Directory>,
    pub outputs: Arc<Mutex<super::outputs::Outputs>>,
    /// Its position among the roles.
    pub role: usize,
}

/// `address:port`, with commas.
fn endpoints(members: &[Target]) -> String {
    let endpoint = |member: &Target| match member.ip.contains(':') {
        true => format!("[{}]:{}", member.ip, member.port),
        false => format!("{}:{}", member.ip, member.port),
    };
    Vec::from_iter(members.iter().map(endpoint)).join(",")
}

impl Stage {
    pub(super) fn role(&self) -> &Role {
        &self.shared.roles[self.role]
    }

    pub(super) fn has(&self, node: &Node) -> bool {
        self.shared.options.carries(&node.name, &self.role().name)
    }

    /// Whether the node has this role, and has not left.
    pub(super) fn has_member(&self, node: &Node) -> bool {
        self.has(node)
            && (self.role().name != self.shared.options.data_role()
                || self.directory.roster.has(self.position(node)))
    }

    /// The nodes of a role, each with the port of that role.
    fn members(&self, role: &Role) -> Vec<Target> {
        let Shared {
            options,
            nodes,
            roles,
            ..
        } = &*self.shared;
        let has = |node: &Target, role: &str| options.carries(&node.name, role);
        let members = nodes.iter().filter(|node| has(node, &role.name));
        Vec::from_iter(members.map(|node| {
            let mut names = [options.data_role()]
                .into_iter()
                .chain(roles.iter().map(|role| &*role.name));
            let is_first = names.find(|name| has(node, name)) == Some(&role.name);
            Target {
                port: if is_first {
                    node.behind_relay.unwrap_or(node.port)
                } else {
                    role.port
                },
                ..node.clone()
            }
        }))
    }

    /// A node as a member of this role.
    pub(super) fn member(&self, node: &Node) -> Target {
        let mut members = self.members(self.role()).into_iter();
        members
            .find(|member| member.name == *node.name)
            .unwrap_or_default()
    }

    /// Runs a step on a node, if there is one.
    pub(super) async fn step(
        &self,
        name: &'static str,
        step: Option<&Step>,
        node: &Node,
        leader: Option<&Target>,
    ) -> Result<String, DbError> {
        let Some(step) = step else {
            return Ok(String::new());
        };
        if step.is_by_client() && name == "shard" {
            let server = self.describe(node).await;
            return server
                .map(|server| server.shard.unwrap_or_default())
                .map_err(|why| wrong("find the shard", &node.name, why));
        }
        if step.is_by_client() {
            let (at, limit) = (self.position(node), step.timeout.unwrap_or(step_limit()));
            let doing = if name == "prepare" {
                "write test data"
            } else {
                "remove the test data"
            };
            let done = self.shared.by_client(name, at, Value::Nil, limit).await;
            return done
                .map(|_| String::new())
                .map_err(|why| wrong(doing, &node.name, why));
        }
        let limit = match name {
            "install" => INSTALL_LIMIT,
            // It may create the data directory, under the tracer and beside other labs.
            "start" => step_limit() * 4,
            _ => step_limit(),
        };
        let prelude = self.prelude(name, step, node);
        let run = match name {
            _ if step.call().is_some() => step.run.clone(),
            "start" | "wipe" => prelude + &step.run,
            _ => format!(
                "{prelude}schism_step() (\n:\n{}\n)\n{SHOW_FAILURE}",
                step.run
            ),
        };
        let is_traced = self.is_watched.load(Ordering::Relaxed)
            && !matches!(name, "install" | "wipe" | "version" | "shard");
        let done = self
            .run_as(
                if is_traced {
                    Manner::Traced
                } else {
                    Manner::Plain
                },
                &Step {
                    run,
                    ..step.clone()
                },
                node,
                leader,
                limit,
            )
            .await;
        let done = done.inspect(|said| held(&self.outputs).note(name, &node.name, said));
        done.map_err(|error| {
            let lacks_program = matches!(
                error,
                RemoteError::Failed {
                    exit: Exit::Status(127),
                    ..
                }
            );
            let mut cause = match error {
                RemoteError::Timeout { seconds, .. } => format!(
                    "no answer within {seconds} s; give it a longer timeout if it needs one"
                ),
                error => cause(&error),
            };
            let packages = self
                .shared
                .options
                .images_of(self.role())
                .map(|image| image.packages)
                .concat();
            if name == "start" && lacks_program && !packages.is_empty() {
                cause += &format!("; it needs the packages {}", packages.join(", "));
            }
            wrong(&format!("do the step {name}"), &node.name, cause)
        })
    }

    /// How long a node may take until it is ready.
    pub(super) fn ready_limit(&self) -> Duration {
        let ready = self.role().steps.ready.as_ref();
        // Nobody has told schism how long the servers of a Compose file take.
        let usual = if self.shared.options.group.is_some() {
            STEP_LIMIT * 4
        } else {
            STEP_LIMIT
        };
        ready.and_then(|ready| ready.timeout).unwrap_or(usual)
    }

    pub(super) fn position(&self, node: &Node) -> usize {
        self.shared
            .nodes
            .iter()
            .position(|target| target.name == *node.name)
            .unwrap_or_default()
    }

    /// What the text can use: each a variable that is exported, also to programs that pass no
    /// environment on, since it is part of the text.
    pub(super) fn variables(&self, node: &Node, leader: Option<&Target>) -> String {
        let is_inspected = self.shared.options.deploy && node.is_taken;
        exports(&self.values(node, leader))
            + &String::from_iter(is_inspected.then(super::inspector::export))
    }

    /// The variables of a step, each with its value. A later one replaces an earlier one of its name.
    pub(super) fn values(&self, node: &Node, leader: Option<&Target>) -> Vec<(String, String)> {
        // A container can get another address when it starts.
        let now = |target: Target| match node
            .container()
            .filter(|_| target.behind_relay.is_some())
            .and_then(|own| own.address_of(&target.name))
        {
            Some(address) => Target {
                ip: address.to_string(),
                ..target
            },
            None => target,
        };
        let members = |role: &Role| Vec::from_iter(self.members(role).into_iter().map(now));
        let mut targets = members(self.role());
        if self.role().name == self.shared.options.data_role() {
            let listed = targets.len() - self.directory.roster.spare.get() as usize;
            targets.truncate(listed.max(self.position(node) + 1));
        }
        let at = targets
            .iter()
            .position(|target| target.name == *node.name)
            .unwrap_or_default();
        let target = &targets[at];
        let all = |targets: &[Target], part: fn(&Target) -> &str| {
            Vec::from_iter(targets.iter().map(part)).join(" ")
        };
        let prefix = &self.shared.names.prefix;
        let mut variables = vec![
            ("NODE", target.name.clone()),
            ("ADDRESS", target.ip.clone()),
            ("PORT", target.port.to_string()),
            ("INDEX", (at + 1).to_string()),
            ("COUNT", targets.len().to_string()),
            ("PREFIX", prefix.to_string()),
        ];
        variables.extend(self.shared.options.peer_lists(&targets, at));
        let accounts = self.shared.names.accounts();
        if !accounts.is_empty() {
            let accounts = accounts
                .iter()
                .map(|(name, holds)| format!("{name}={holds}"));
            variables.push(("ACCOUNTS", accounts.collect::<Vec<_>>().join(" ")));
        }
        if self.shared.options.deploy {
            variables.push((MARK, "1".to_owned()));
        }
        if let Some(leader) = leader {
            variables.push(("LEADER", leader.name.clone()));
            variables.push(("LEADER_ADDRESS", now(leader.clone()).ip));
        }
        let mut options = self.shared.options.chosen();
        options.extend(self.changed(node));
        let own = target.vars.iter().chain(&options);
        let own = own.map(|(name, value)| (variable(name), secrets::reveal(value)));
        let variables = variables
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value));
        let named = self
            .shared
            .roles
            .iter()
            .filter(|role| !role.name.is_empty());
        let named = named.map(|role| (variable(&role.name) + "_", members(role)));
        let groups = [(String::new(), targets.clone())].into_iter().chain(named);
        let groups = groups.flat_map(|(prefix, members)| {
            let mut set = vec![
                (
                    format!("{prefix}NODES"),
                    all(&members, |target| &target.name),
                ),
                (
                    format!("{prefix}ADDRESSES"),
                    all(&members, |target| &target.ip),
                ),
                (format!("{prefix}ENDPOINTS"), endpoints(&members)),
            ];
            // For configuration files, which cannot split a list.
            let numbered = (1..).zip(members).filter(|_| !prefix.is_empty());
            set.extend(
                numbered.map(|(number, member)| (format!("{prefix}ADDRESS_{number}"), member.ip)),
            );
            set
        });
        let data = self
            .shared
            .roles
            .iter()
            .find(|role| role.name == self.shared.options.data_role())
            .filter(|_| {
                self.shared.options.extends.is_some() || self.shared.options.is_on_recognized()
            });
        let for_drivers = data.into_iter().flat_map(|role| {
            let at = |port: u16| {
                endpoints(&Vec::from_iter(
                    members(role).into_iter().map(|one| Target { port, ..one }),
                ))
            };
            let url = self.shared.options.driver_url(&at(role.port));
            Vec::from_iter(
                role.other_ports
                    .iter()
                    .map(|port| (format!("DB_ENDPOINTS_{port}"), at(*port)))
                    .chain(url.map(|url| ("DB_URL".to_owned(), url))),
            )
        });
        let primary = self.forwards(node).then(|| {
            let address = super::primary::PRIMARY.to_string();
            let url = self.shared.options.driver_url(&address);
            let url = url.map(|url| ("DB_PRIMARY_URL".to_owned(), url));
            url.into_iter().chain([("DB_PRIMARY".to_owned(), address)])
        });
        let set = variables
            .chain(groups)
            .chain(for_drivers)
            .chain(primary.into_iter().flatten())
            .chain(held(&self.outputs).at(&node.name))
            .chain(own);
        set.collect()
    }

    /// The options that a fault has changed on a node.
    fn changed(&self, node: &Node) -> Vec<(String, String)> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let changed = held(&self.shared.changed);
        let changed = changed.get(&node.name).into_iter().flatten();
        Vec::from_iter(changed.map(|(name, value)| (name.to_string(), text(value))))
    }

    /// Shell text that puts a command where `process.run` runs, if the file has that.
    pub(super) fn surroundings(&self, node: &Node) -> String {
        if !self.role().runs() {
            return String::new();
        }
        server::surroundings(&self.system_on(node), self.role())
    }

    /// With the options that this node has now.
    pub(super) fn system_on(&self, node: &Node) -> crate::systems::description::SystemFile {
        let mut system = self.shared.options.clone();
        for (name, value) in self.changed(node) {
            system.options.insert(name, Choice::Free(Word::Text(value)));
        }
        system
    }

    /// Runs a step for a node; what it printed.
    pub(super) async fn run(
        &self,
        step: &Step,
        node: &Node,
        leader: Option<&Target>,
        limit: Duration,
    ) -> Result<String, RemoteError> {
        self.run_as(Manner::Plain, step, node, leader, limit).await
    }

    async fn run_as(
        &self,
        manner: Manner,
        step: &Step,
        node: &Node,
        leader: Option<&Target>,
        limit: Duration,
    ) -> Result<String, RemoteError> {
        let limit = step.timeout.unwrap_or(limit);
        let done = match step.call() {
            Some(call) => self.call((step, call), node, leader, limit).await,
            None => self.run_in_shell(manner, step, node, leader, limit).await,
        };
        done.map_err(|mut error| {
            if let RemoteError::Failed { command, .. }
            | RemoteError::Timeout { command, .. }
            | RemoteError::Lost { command, .. } = &mut error
            {
                *command = Command::shell(scrub(&step.run)).shortened();
            }
            if let RemoteError::Failed { stderr_tail, .. } = &mut error {
                *stderr_tail = scrub(stderr_tail);
            }
            error
        })
    }

    async fn run_in_shell(
        &self,
        manner: Manner,
        step: &Step,
        node: &Node,
        leader: Option<&Target>,
        limit: Duration,
    ) -> Result<String, RemoteError> {
        let mut text = self.variables(node, leader) + &exports(&step.variables);
        let service = self
            .role()
            .contained()
            .filter(|process| process.is_service && !step.here);
        if service.is_some() {
            text += &step.run;
        } else if !step.here {
            text += &self.surroundings(node);
        } else {
            text += "unset ANTITHESIS_SDK_LOCAL_OUTPUT\n";
        }
        match service {
            // As on an engine.
            Some(process) => {
                text = format!(
                    "SCHISM_STEP={} exec {} sh -c 'eval \"$SCHISM_STEP\"'",
                    quote(&text),
                    crate::hosts::oci::launch::inside(process.label())
                )
            }
            None => text += &step.run,
        }
        match step.here {
            true => self.run_here(node, &text, limit).await,
            false => {
                let command = match manner == Manner::Traced {
                    true => files::as_step(text, step.user.as_deref()),
                    false => Command {
                        user: step.user.clone(),
                        ..Command::private_shell(text)
                    },
                };
                let command = command.timeout(limit);
                let done = match manner {
                    Manner::Polled => poll::run(node, &command).await,
                    Manner::Plain | Manner::Traced => node.remote.run(&command).await,
                };
                done.map(|output| output.stdout.trim().to_owned())
            }
        }
    }

    async fn run_here(
        &self,
        node: &Node,
        text: &str,
        limit: Duration,
    ) -> Result<String, RemoteError> {
        let failed = |exit, stderr_tail| RemoteError::Failed {
            node: format!("this machine, for {}", node.name),
            command: String::new(),
            exit,
            stderr_tail,
        };
        let options = &self.shared.options;
        let surroundings = Surroundings {
            directory: options.directory.clone(),
            environment: options.client.environment.clone(),
        };
        let mut shell = local::shell(text);
        surroundings.around(&mut shell);
        let child = local::output(&mut shell);
        match tokio::time::timeout(limit, child).await {
            Err(_) => Err(RemoteError::Timeout {
                node: format!("this machine, for {}", node.name),
                command: String::new(),
                seconds: limit.as_secs_f64(),
            }),
            Ok(Err(error)) => Err(failed(Exit::Status(127), error.to_string())),
            Ok(Ok(output)) if output.status.success() => {
                Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
            }
            Ok(Ok(output)) => {
                let said = String::from_utf8_lossy(&output.stderr);
                let last = said.trim().lines().last().unwrap_or_default().to_owned();
                Err(failed(
                    Exit::Status(output.status.code().unwrap_or(-1)),
                    last,
                ))
            }
        }
    }

    /// Asks the guard, if there is one.
    pub(super) async fn guard(&self, node: &Node) -> Result<(), RemoteError> {
        let Some(guard) = self.shared.options.guard.clone() else {
            return Ok(());
        };
        self.run(
            &Step {
                here: true,
                ..guard
            },
            node,
            None,
            GUARD_LIMIT,
        )
        .await
        .map(drop)
    }

    /// Asks a question that exit status 0 affirms and 1 denies.
    pub(super) async fn ask(&self, step: &Step, node: &Node) -> Said {
        if let Some(f) = step.operation() {
            // Without the run's prefix, under which a client may look for accounts.
            let write = Request::new(f, Some("schism-leads".to_owned()), Value::Int(1));
            return match self
                .shared
                .fresh_link(None)
                .ask(self.position(node), &write, step_limit())
                .await
            {
                Answer::Ok(_) => Said::Yes(String::new()),
                Answer::Fail(error) | Answer::Unknown(error) if error.kind.is_silence() => {
                    Said::Nothing(error.text)
                }
                _ => Said::No,
            };
        }
        if step.is_by_client() {
            return match self
                .describe(node)
                .await
                .inspect(|server| self.shared.note_evictions(&node.name, server.evicted))
            {
                Ok(server) if server.leads => Said::Yes(server.epoch.unwrap_or_default()),
                Ok(_) => Said::No,
                Err(why) => Said::Nothing(why),
            };
        }
        match self
            .run_as(Manner::Polled, step, node, None, step_limit())
            .await
        {
            Ok(said) => Said::Yes(scrub(&said)),
            Err(RemoteError::Failed {
                exit: Exit::Status(1),
                ..
            }) => Said::No,
            Err(error) => Said::Nothing(format!("failed to {error}")),
        }
    }

    async fn describe(&self, node: &Node) -> Result<Description, String> {
        let at = self.position(node);
        self.shared.describe(at, false, step_limit()).await
    }

    /// Whether a node leads.
    pub(super) async fn leads(&self, step: &Step, node: &Node) -> Said {
        let limit = step.timeout.unwrap_or_else(|| held(&self.pace).timeout());
        let begun = Instant::now();
        let Ok(said) = tokio::time::timeout(limit, self.ask(step, node)).await else {
            held(&self.pace).timed_out(begun, limit);
            return Said::Nothing(format!(
                "the step leads took more than {limit:.1?} on {}; give it a longer timeout",
                node.name
            ));
        };
        if !matches!(said, Said::Nothing(_)) {
            held(&self.pace).responded(begun, begun.elapsed());
        }
        said
    }

    /// What a node holds, as the step says it.
    pub(super) async fn state(&self, step: &Step, node: &Node) -> Result<String, String> {
        if !self.has_member(node) {
            return Err("it is no member".into());
        }
        let said = self.ask(step, node).await;
        said.yes_or("it cannot say what it holds")
    }

    /// Whether a node takes connections, if no step says whether it is ready.
    pub(super) async fn answers(&self, node: &Node) -> Result<(), String> {
        if let Some(step) = &self.role().steps.ready {
            let said = self.ask(step, node).await;
            return said.yes_or("the step ready says no").map(drop);
        }
        if self
            .role()
            .steps
            .leads
            .as_ref()
            .is_some_and(Step::is_by_client)
        {
            return self.describe(node).await.map(drop);
        }
        let Target { address, port, .. } = &self.member(node);
        if *port == 0 {
            return Ok(());
        }
        let connecting = async {
            match node
                .container()
                .filter(|container| container.relay().is_some())
            {
                Some(container) => container.connect(*port).await.map(|stream| stream.close()),
                None => TcpStream::connect((address.as_str(), *port))
                    .await
                    .map(drop)
                    .map_err(|error| error.to_string()),
            }
        };
        match tokio::time::timeout(EVERY, connecting).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(format!("port {port}: {error}")),
            Err(_) => Err(format!("port {port}: no answer")),
        }
    }

    /// Waits until a node answers. A server that has ended is not waited for.
    pub(super) async fn await_answer(&self, node: &Node, limit: Duration) -> Result<(), DbError> {
        let answers = until(limit, || async {
            let answers = self.answers(node).await;
            if let Err(ended) = self.check_servers(node).await {
                return Ok(Err(ended));
            }
            if let Some(container) = node
                .container()
                .filter(|_| answers.is_err() && !self.role().is_bystander())
                && container.is("exited").await.is_ok()
            {
                return Ok(Err(wrong(
                    "find it ready",
                    &node.name,
                    format!("its container has exited{}", container.last_words()),
                )));
            }
            answers.map(Ok)
        });
        let why = match answers.await {
            Ok(result) => return result,
            Err(why) => why,
        };
        let deafness = self.deafness(node).await;
        let why = deafness.map_or(why, |why| format!("after {} s {why}", limit.as_secs()));
        let last = self.last_words(node, self.role().logs.first()).await;
        Err(wrong("find it ready", &node.name, why + &last))
    }

    /// The end of a log, for an error message.
    pub(super) async fn last_words(&self, node: &Node, log: Option<&String>) -> String {
        let Some(log) = log else {
            return node
                .container()
                .map(Container::last_words)
                .unwrap_or_default();
        };
        let tail = format!("tail -n 2000 {} | grep -a . | cut -c 1-300", quote(log));
        let Ok(said) = node.remote.run(&Command::shell(tail)).await else {
            return String::new();
        };
        let name = if self.role().runs() { "output" } else { "log" };
        if let Some(error) = uncaught::all(&said.stdout).first() {
            return format!(
                "; its {name} says: {}",
                scrub(error).replace(char::is_control, " ")
            );
        }
        // A stack or a usage text follows its error.
        let mut lines = uncaught::last_messages(&said.stdout, 5);
        // A supervisor may log much after the failure.
        let fatal = said
            .stdout
            .lines()
            .find(|line| line.contains("FATAL"))
            .filter(|line| !lines.contains(line));
        lines.splice(..0, fatal.into_iter().flat_map(|line| [line, "…"]));
        match lines.join(" | ") {
            nothing if nothing.is_empty() => format!("; its {name} is empty"),
            lines => format!(
                "; its {name} ends: {}",
                scrub(&lines).replace(char::is_control, " ")
            ),
        }
    }

    /// The node that says that it leads, by position; or why there is none.
    pub(super) async fn leader(&self, nodes: &[Node]) -> Result<usize, String> {
        let leads = self.role().steps.leads.as_ref();
        let leads = leads.ok_or("there is no step leads")?;
        let said = ask_all(nodes, async |node| self.leads(leads, node).await).await;
        let leader = said.iter().position(|said| matches!(said, Said::Yes(_)));
        leader.ok_or_else(|| {
            let why = said.iter().find_map(|said| match said {
                Said::Nothing(why) => Some(format!(": {why}")),
                Said::Yes(_) | Said::No => None,
            });
            format!("none says that it leads{}", why.unwrap_or_default())
        })
    }
}
