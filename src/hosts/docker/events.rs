//! The engine's events. A restart policy erases from a container's state why it ended, but not from these.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde::Deserialize;
use tokio::sync::watch;

/// How long an event may arrive after the container's state has changed.
const LAG: Duration = Duration::from_secs(2);
/// The stream ends with its input, which the kernel closes if schism is killed.
const FOLLOW: &str = r#"docker events --format '{{json .}}' "$@" & read -r _; kill $!"#;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Event {
    action: String,
    actor: Actor,
    #[serde(rename = "timeNano")]
    nanoseconds: u64,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Actor {
    attributes: BTreeMap<String, String>,
}

impl Event {
    fn attribute(&self, name: &str) -> Option<&str> {
        self.actor.attributes.get(name).map(String::as_str)
    }
}

/// The end of a container's main process.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Exit {
    pub status: i32,
    pub is_out_of_memory: bool,
}

/// The exits of some containers, from now until it is dropped.
pub(super) struct Events {
    shell: Child,
    seen: watch::Receiver<Vec<Event>>,
}

impl Events {
    pub(super) fn follow<'a>(containers: impl Iterator<Item = &'a str>) -> io::Result<Self> {
        let filters = containers.map(|name| format!("--filter=container={name}"));
        let mut shell = Command::new("sh")
            .args(["-c", FOLLOW, "schism"])
            .args(["--filter=event=die", "--filter=event=oom"])
            .args(filters)
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        let lines = BufReader::new(shell.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?).lines();
        let (sender, seen) = watch::channel(Vec::new());
        std::thread::spawn(move || {
            for line in lines.map_while(Result::ok) {
                sender.send_modify(|events| events.extend(serde_json::from_str(&line).ok()));
            }
        });
        Ok(Self { shell, seen })
    }

    /// The first exit of a container after a time, in microseconds by the engine's clock.
    pub(super) async fn exit_after(&self, container: &str, time: u64) -> Option<Exit> {
        let mut seen = self.seen.clone();
        let arrived = seen.wait_for(|events| first_exit(events, container, time).is_some());
        let events = tokio::time::timeout(LAG, arrived).await.ok()?.ok()?;
        first_exit(&events, container, time)
    }
}

impl Drop for Events {
    fn drop(&mut self) {
        // This closes its input first.
        drop(self.shell.wait());
    }
}

fn first_exit(events: &[Event], container: &str, time: u64) -> Option<Exit> {
    let mut is_out_of_memory = false;
    let is_wanted = |event: &&Event| {
        event.attribute("name") == Some(container) && event.nanoseconds / 1000 > time
    };
    for event in events.iter().filter(is_wanted) {
        if event.action != "oom" {
            return Some(Exit {
                status: event.attribute("exitCode")?.parse().ok()?,
                is_out_of_memory,
            });
        }
        is_out_of_memory = true;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exit_is_that_of_this_container_and_this_start() {
        let events = [
            ("die", "a", 137, 1),
            ("oom", "b", 0, 3),
            ("die", "a", 2, 4),
            ("die", "b", 137, 5),
        ];
        let events = events.map(|(action, name, status, time)| {
            let attributes = serde_json::json!({"name": name, "exitCode": status.to_string()});
            let event = serde_json::json!({"Action": action, "Actor": {"Attributes": attributes}, "timeNano": time * 1000});
            serde_json::from_value(event).unwrap()
        });
        let exit = |name, time| {
            first_exit(&events, name, time).map(|exit| (exit.status, exit.is_out_of_memory))
        };
        assert_eq!(exit("a", 2), Some((2, false)));
        assert_eq!(exit("b", 2), Some((137, true)));
        assert_eq!(exit("a", 4), None);
    }
}
