//! Makes this process one of a container: with its limits, its capabilities, its user and its variables.

use std::process::Command;
use std::{fs, io};

use rustix::process::{Gid, Rlimit, Uid, getrlimit, setrlimit};
use rustix::thread::{self, CapabilitySet};

use crate::hosts::oci::{self, Container, Limits, PASSED};

const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/// Those that Docker gives to a container, as `CapBnd` shows them.
const USUAL_CAPABILITIES: CapabilitySet = CapabilitySet::from_bits_retain(0xa804_25fb);

/// Gives up all that the container does not have, and returns the command to run in it.
pub(super) fn command(container: &Container, words: &[String]) -> io::Result<Command> {
    let (program, arguments) = words
        .split_first()
        .ok_or_else(|| io::Error::other("the image has no command; give it one"))?;
    limit(&container.limits)?;
    let home = become_user(container)?;
    // schism finds its processes by its own variables.
    let passed = std::env::vars().filter(|(name, _)| {
        name.starts_with("SCHISM_") || ["LSAN_OPTIONS", "PYTHONUNBUFFERED"].contains(&&**name)
    });
    let mut command = Command::new(program);
    command
        .args(arguments)
        .env_clear()
        .envs([
            ("PATH", PATH),
            ("HOME", &home),
            ("HOSTNAME", &container.names[0]),
        ])
        .envs(&container.env)
        .envs(passed.map(|(name, value)| (name.trim_start_matches(PASSED).to_owned(), value)));
    Ok(command)
}

pub(super) fn failure(words: &[String], error: &io::Error) -> io::Error {
    io::Error::other(format!("the image cannot run {}: {error}", words[0]))
}

fn capabilities(names: &[String]) -> io::Result<CapabilitySet> {
    let one = |name: &String| match name.to_uppercase().trim_start_matches("CAP_") {
        "ALL" => Ok(CapabilitySet::all()),
        name => CapabilitySet::from_name(name)
            .ok_or_else(|| io::Error::other(format!("{name} is no capability"))),
    };
    names.iter().map(one).collect()
}

fn limit(limits: &Limits) -> io::Result<()> {
    for (name, wanted) in &limits.resources {
        let Some(resource) = oci::resource(name) else {
            continue;
        };
        // Only the machine's root could raise the hard limit.
        let most = getrlimit(resource).maximum;
        let [current, maximum] = wanted.map(|wanted| wanted.into_iter().chain(most).min());
        setrlimit(resource, Rlimit { current, maximum })?;
    }
    let added = capabilities(&limits.added_capabilities)?;
    let dropped = capabilities(&limits.dropped_capabilities)?;
    let kept = match added.is_all() && !dropped.is_all() {
        true => added - dropped,
        false => (USUAL_CAPABILITIES - dropped) | added,
    };
    for (_, one) in (!kept).iter_names() {
        match thread::remove_capability_from_bounding_set(one) {
            // An older kernel does not know it.
            Err(rustix::io::Errno::INVAL) => {}
            done => done?,
        }
    }
    if limits.has_no_new_privileges {
        thread::set_no_new_privs(true)?;
    }
    Ok(())
}

/// The lines of a file such as `/etc/passwd`.
fn table(file: &str, fields: usize) -> Vec<Vec<String>> {
    let text = fs::read_to_string(file).unwrap_or_default();
    text.lines()
        .map(|line| Vec::from_iter(line.split(':').map(str::to_owned)))
        .filter(|line| line.len() >= fields)
        .collect()
}

/// Returns the home directory.
fn become_user(container: &Container) -> io::Result<String> {
    let wanted = container.user.as_deref().unwrap_or("0");
    let (user, group) = wanted
        .split_once(':')
        .map_or((wanted, None), |(user, group)| (user, Some(group)));
    let (users, groups) = (table("/etc/passwd", 6), table("/etc/group", 4));
    let account = users.iter().find(|line| line[0] == user || line[2] == user);
    let id = |all: &[Vec<String>], name: &str| {
        let number = all
            .iter()
            .find(|line| line[0] == name)
            .map_or(if name == "root" { "0" } else { name }, |line| &line[2]);
        number.parse::<u16>().map(u32::from).map_err(|_| {
            io::Error::other(format!(
                "the image has no user or group {name}; name one of its own, or an id below 65536"
            ))
        })
    };
    let (uid, gid) = (
        Uid::from_raw(id(&users, user)?),
        Gid::from_raw(id(
            &groups,
            group.or(account.map(|line| &*line[3])).unwrap_or("0"),
        )?),
    );
    let others = groups.iter().filter(|line| {
        group.is_none() && account.is_some_and(|own| line[3].split(',').any(|name| name == own[0]))
    });
    let mut all = Vec::from_iter(
        others
            .flat_map(|line| id(&[], &line[2]))
            .map(Gid::from_raw)
            .chain([gid]),
    );
    for name in &container.limits.added_groups {
        all.push(Gid::from_raw(id(&groups, name)?));
    }
    thread::set_thread_groups(&all)?;
    thread::set_thread_res_gid(gid, gid, gid)?;
    thread::set_thread_res_uid(uid, uid, uid)?;
    Ok(account.map_or("/", |line| &line[5]).to_owned())
}
