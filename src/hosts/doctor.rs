//! Finds what is missing on this machine or on the hosts of an inventory, which faults need it, and how
//! to install it.
//!
//! This machine is checked in a real lab, so a failure has the remedy that a run would give.

mod tryout;

use std::cell::LazyCell;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::Serialize;

use crate::consent::Consent;
use crate::hosts::facts::clock_offset_ms;
use crate::hosts::footprint::{self, LOGIN, Login};
use crate::hosts::inventory::{self, Host, InventoryError};
use crate::hosts::lab::{self, find_tool, place};
use crate::hosts::remote::ssh::Limits;
use crate::hosts::remote::{self, Remote, RemoteError};

/// Say what is missing here, what that costs, and how to fix it.
#[derive(Debug, clap::Args)]
pub struct DoctorArgs {
    /// One check only, by its id; or a database, system file or trial, to check what its lab needs.
    id: Option<String>,
    /// Look at the hosts of that inventory instead of this machine.
    #[arg(long, value_name = "FILE")]
    inventory: Option<PathBuf>,
    /// How to print the findings.
    #[arg(long, value_enum, default_value = "human")]
    format: Format,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    Human,
    Json,
}

/// How a check went.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// As it should be.
    Ok,
    /// Something is lost, the rest works.
    Warn,
    /// Nothing works without it.
    Fail,
}

/// What one check found.
#[derive(Clone, Debug, Serialize)]
pub struct Finding {
    /// Its name, to run it again.
    pub id: String,
    /// How it went.
    pub status: Status,
    /// What was seen.
    pub seen: String,
    /// What is lost, as faults or commands; empty if nothing.
    pub costs: String,
    /// What to do; empty if nothing.
    pub fix: String,
}

/// Why there are no findings. Continues "failed to …".
#[derive(Debug, thiserror::Error)]
pub enum DoctorError {
    /// The inventory is no good.
    #[error(transparent)]
    Inventory(#[from] InventoryError),
    /// There is no such check.
    #[error("find the check `{id}`; there are: {known}")]
    UnknownCheck {
        /// What was asked for.
        id: String,
        /// What there is.
        known: String,
    },
    /// The findings cannot be printed.
    #[error("print: {0}")]
    Print(#[from] std::io::Error),
}

/// Runs the checks, prints them, and returns the exit code: 0, or 3 if one failed. To check this machine it boots a lab,
/// which only a process with one thread can. In another, those checks are warnings.
///
/// # Errors
///
/// When the inventory or the check's name is wrong, or nothing can be printed.
pub fn run(args: &DoctorArgs, out: &mut impl Write, consent: Consent) -> Result<u8, DoctorError> {
    let findings = match &args.inventory {
        Some(file) => hosts(&inventory::load(file, consent)?),
        None => machine(args.id.as_deref()),
    };
    let findings = match &args.id {
        None => findings,
        Some(id) => one(findings, id)?,
    };
    print(args, &findings, None, out)
}

impl DoctorArgs {
    /// The argument, unless it is the id of a check.
    pub(crate) fn subject(&self) -> Option<&str> {
        let is_check =
            |id: &str| self.inventory.is_some() || CHECKS.iter().any(|(check, _)| *check == id);
        self.id.as_deref().filter(|id| !is_check(id))
    }
}

/// Returns the exit code. `subject` is the system that the findings are about.
pub(crate) fn print(
    args: &DoctorArgs,
    findings: &[Finding],
    subject: Option<&str>,
    out: &mut impl Write,
) -> Result<u8, DoctorError> {
    match args.format {
        Format::Human => out.write_all(table(findings, subject).as_bytes())?,
        Format::Json => {
            let text = serde_json::to_string_pretty(&Document { v: 1, findings })
                .map_err(std::io::Error::from)?;
            writeln!(out, "{text}")?;
        }
    }
    let has_failed = findings
        .iter()
        .any(|finding| finding.status == Status::Fail);
    Ok(if has_failed { 3 } else { 0 })
}

#[derive(Serialize)]
struct Document<'a> {
    v: u8,
    findings: &'a [Finding],
}

fn one(findings: Vec<Finding>, id: &str) -> Result<Vec<Finding>, DoctorError> {
    let known: Vec<String> = findings.iter().map(|finding| finding.id.clone()).collect();
    let found: Vec<Finding> = findings
        .into_iter()
        .filter(|finding| finding.id == id)
        .collect();
    if found.is_empty() {
        let known = if known.is_empty() {
            CHECKS
                .iter()
                .map(|(id, _)| *id)
                .collect::<Vec<_>>()
                .join(", ")
        } else {
            known.join(", ")
        };
        return Err(DoctorError::UnknownCheck {
            id: id.to_owned(),
            known,
        });
    }
    Ok(found)
}

fn table(findings: &[Finding], subject: Option<&str>) -> String {
    let mut text = String::new();
    for Finding {
        id,
        status,
        seen,
        costs,
        fix,
    } in findings
    {
        let word = match status {
            Status::Ok => "ok",
            Status::Warn => "warn",
            Status::Fail => "fail",
        };
        text += &format!("  {word:<4}  {id}: {seen}\n");
        for (label, said) in [("costs", costs), ("fix", fix)] {
            if !said.is_empty() {
                text += &format!("        {label}: {said}\n");
            }
        }
    }
    let count = |status| {
        findings
            .iter()
            .filter(|finding| finding.status == status)
            .count()
    };
    let (problems, warnings) = (count(Status::Fail), count(Status::Warn));
    text += &match findings.iter().find(|finding| finding.status != Status::Ok) {
        None => "No problems.\n".to_owned(),
        Some(first) => format!(
            "{problems} problems, {warnings} warnings.  Re-check one: schism doctor {}\n",
            subject.unwrap_or(&first.id)
        ),
    };
    text
}

/// What a check sees, or what is missing.
type Probe = Result<String, Finding>;

/// A finding of this machine. Its check gives it its id.
fn missing(status: Status, seen: impl Into<String>, costs: &str, fix: &str) -> Finding {
    Finding {
        id: String::new(),
        status,
        seen: seen.into(),
        costs: costs.to_owned(),
        fix: fix.to_owned(),
    }
}

/// An error of a lab ends with its remedy.
fn failure(status: Status, error: &str, costs: &str) -> Finding {
    let (seen, fix) = error
        .rsplit_once("; ")
        .unwrap_or((error, "none is known; please report this"));
    missing(status, seen, costs, fix)
}

const NO_LAB: &str = "the lab; other hosts can be used";

/// How a check of this machine is done.
enum Check {
    Here(fn() -> Probe),
    /// Only if a lab boots.
    AfterLab(fn() -> Probe),
    /// By [`tryout::lab`]; with how bad its failure is, and what that costs.
    InLab(Status, &'static str),
}

const CHECKS: [(&str, Check); 15] = [
    ("sshd", Check::Here(|| installed("sshd", "openssh-server"))),
    (
        "ssh-keygen",
        Check::Here(|| installed("ssh-keygen", "openssh-client")),
    ),
    ("ip", Check::Here(|| installed("ip", "iproute2"))),
    ("lab", Check::InLab(Status::Fail, NO_LAB)),
    (
        "user-namespaces",
        Check::InLab(
            Status::Warn,
            "isolation: the lab's nodes run as the machine's own root",
        ),
    ),
    ("subordinate-ids", Check::AfterLab(subordinate_ids)),
    (
        "overlay",
        Check::InLab(Status::Fail, "systems with an image"),
    ),
    (
        "nft",
        Check::InLab(Status::Fail, "network faults in the lab"),
    ),
    ("kernel", Check::InLab(Status::Warn, NO_RULES)),
    (
        "tracer",
        Check::InLab(Status::Warn, "the faults crashes, power-loss and disk-slow"),
    ),
    ("clock", Check::InLab(Status::Warn, "the fault clock")),
    ("disks", Check::AfterLab(disks)),
    ("cgroup", Check::Here(cgroup)),
    ("resources", Check::Here(resources)),
    (
        "node-binary",
        Check::Here(|| Ok(node_program().display().to_string())),
    ),
];

pub(crate) fn machine(only: Option<&str>) -> Vec<Finding> {
    if !lab::IS_POSSIBLE {
        return vec![Finding {
            id: "kernel".to_owned(),
            status: Status::Warn,
            seen: std::env::consts::OS.to_owned(),
            costs: "the lab, which needs Linux".to_owned(),
            fix: "name Linux hosts in an inventory".to_owned(),
        }];
    }
    let wanted = |id: &&str| only.is_none_or(|only| only == *id);
    let has_threads = fs::read_dir("/proc/self/task").is_ok_and(|all| all.count() > 1);
    let lab = LazyCell::new(tryout::lab);
    // A lab that does not boot is one problem, however many checks need it.
    let no_lab = |id, error| {
        (only.is_some() || id == "lab").then(|| Err(failure(Status::Fail, error, NO_LAB)))
    };
    let probe = |id: &'static str, check: &Check| match check {
        Check::Here(probe) => Some(probe()),
        _ if has_threads => Some(Err(missing(
            Status::Warn,
            "not tried, since this process has threads",
            "nothing",
            "run schism doctor",
        ))),
        Check::AfterLab(probe) => match &*lab {
            Ok(_) => Some(probe()),
            Err(error) => no_lab(id, error),
        },
        Check::InLab(status, costs) => match &*lab {
            Ok(outcomes) => Some(
                outcomes[id]
                    .clone()
                    .map_err(|error| failure(*status, &error, costs)),
            ),
            Err(error) => no_lab(id, error),
        },
    };
    CHECKS
        .iter()
        .filter(|(id, _)| wanted(id))
        .filter_map(|(id, check)| Some((id, probe(id, check)?)))
        .map(|(id, probe)| Finding {
            id: (*id).to_owned(),
            ..probe.map_or_else(|finding| finding, |seen| missing(Status::Ok, seen, "", ""))
        })
        .collect()
}

fn installed(tool: &str, package: &str) -> Probe {
    find_tool(tool)
        .map(|path| path.display().to_string())
        .ok_or_else(|| missing(Status::Fail, "not found", NO_LAB, &place::install(package)))
}

pub(crate) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// Unlike [`is_root`], it is false inside the lab of an ordinary user.
pub(crate) fn is_real_root() -> bool {
    let map = fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
    is_root() && map.split_whitespace().take(2).all(|id| id == "0")
}

fn subordinate_ids() -> Probe {
    Ok(if is_root() {
        "not needed by root"
    } else {
        "this user has a range"
    }
    .to_owned())
}

/// Faults for which the kernel needs more than the usual rules of a firewall, each with such rules.
const RULES: [(&str, &str); 3] = [
    (
        "loss",
        "table inet schism_probe { chain c { numgen random mod 100 < 1 drop; }; }",
    ),
    (
        "reset",
        "table inet schism_probe { chain c { type filter hook input priority 0; \
         meta l4proto tcp reject with tcp reset; }; }",
    ),
    (
        "slow",
        "table netdev schism_probe { chain c { type filter hook ingress device lo priority 0; \
         ip saddr 192.0.2.1 fwd to lo; }; }",
    ),
];

/// What a kernel cannot do that does not take all [`RULES`].
const NO_RULES: &str = "the faults that it does not take the rules of";

/// The modules for those rules, and for `throttle`.
const KERNEL: &str = "nft_numgen nft_reject_inet nft_fwd_netdev sch_htb";

fn disks() -> Probe {
    let costs = "the faults disk-error, disk-full, disk-old and disk-read-only";
    tryout::disks().map_err(|error| failure(Status::Warn, &error, costs))
}

fn cgroup() -> Probe {
    let roots = [
        "/sys/fs/cgroup/cgroup.controllers",
        "/sys/fs/cgroup/unified/cgroup.controllers",
    ];
    match roots.iter().find(|path| Path::new(path).exists()) {
        Some(path) => Ok(format!(
            "version 2 at {}",
            path.trim_end_matches("/cgroup.controllers")
        )),
        None => Err(missing(
            Status::Warn,
            "version 2 is not mounted",
            "the number of parallel labs ignores a container's limits",
            "mount -t cgroup2 none /sys/fs/cgroup",
        )),
    }
}

fn resources() -> Probe {
    const MEGABYTE: u64 = 1024 * 1024;
    let cores = checkers::cores();
    let memory_mb = memory_available_kb() / 1024;
    let disk_mb =
        rustix::fs::statvfs(".").map_or(0, |disk| disk.f_bavail * disk.f_frsize / MEGABYTE);
    let seen = format!("{cores} cores, {memory_mb} MB memory free, {disk_mb} MB disk free here");
    if memory_mb < 512 {
        let costs = "runs: five nodes and their clients need about 500 MB";
        return Err(missing(
            Status::Fail,
            seen,
            costs,
            "free some memory, or use fewer nodes",
        ));
    }
    if disk_mb < 512 {
        let costs = "long runs: a history takes about 100 MB a million operations";
        return Err(missing(
            Status::Warn,
            seen,
            costs,
            "free some disk, or work elsewhere",
        ));
    }
    Ok(seen)
}

/// How much memory programs can still have.
pub(crate) fn memory_available_kb() -> u64 {
    crate::procfs::memory_available_kb().unwrap_or(0)
}

/// The reference node that runs deploy by default: this program, unless the smaller one is beside it.
pub(crate) fn node_program() -> PathBuf {
    let program = std::env::current_exe().unwrap_or_default();
    let beside = program.with_file_name("schism-node");
    if beside.is_file() { beside } else { program }
}

/// What a host is like, as seen over SSH.
#[derive(Clone, Debug)]
struct Facts {
    round_trip: Duration,
    shell_start: Duration,
    clock_offset_ms: f64,
    /// The tools that it has, and a word that begins with `+` for each thing that it can do.
    words: Vec<String>,
    login: Login,
}

/// Tools that a host needs: what for, their package, and how bad it is if one is missing.
const HOST_TOOLS: [(&str, &str, &str, Status); 6] = [
    (
        "nft",
        "network faults; partitions fall back to iptables",
        "nftables",
        Status::Warn,
    ),
    ("sha256sum", "uploads", "coreutils", Status::Fail),
    ("setsid", "starting nodes", "util-linux", Status::Fail),
    (
        "setpriv",
        "starting nodes without rights",
        "util-linux",
        Status::Fail,
    ),
    (
        "flock",
        "all runs: one at a time uses a host",
        "util-linux",
        Status::Fail,
    ),
    ("tc", "the fault throttle", "iproute2", Status::Warn),
];

async fn look_at(remote: &dyn Remote) -> Result<Facts, RemoteError> {
    let tools = HOST_TOOLS.map(|(tool, ..)| tool).join(" ");
    let installers = place::INSTALLERS.map(|(installer, _)| installer).join(" ");
    let rules = RULES.map(|(fault, rules)| {
        let rules = remote::quote(rules);
        format!(
            "{{ nft -c {rules} || sudo -n nft -c {rules}; }} >/dev/null 2>&1 && echo +{fault}; "
        )
    });
    let rules = rules.concat();
    let script = format!(
        "PATH=$PATH:/usr/sbin:/sbin; {rules}for t in {tools} {installers} iptables; do command -v $t >/dev/null && \
         echo $t; done; [ \"$(id -u)\" = 0 ] && echo +root; \
         {{ nft list tables || sudo -n nft list tables; }} >/dev/null 2>&1 && echo +nft; \
         sudo -n true >/dev/null 2>&1 && echo +sudo; echo +user=$(id -un); {LOGIN}"
    );
    let seen = remote.run(&remote::Command::shell(script)).await?.stdout;

    let start = Instant::now();
    remote.run(&remote::Command::args(["true"])).await?;
    let shell_start = start.elapsed();
    let (clock_offset_ms, round_trip) = clock_offset_ms(remote).await?;
    Ok(Facts {
        round_trip,
        shell_start,
        clock_offset_ms,
        words: seen.split_whitespace().map(str::to_owned).collect(),
        login: Login::read(&seen, None),
    })
}

/// Looks at all hosts at once, with a runtime of its own.
fn look_at_all(hosts: &[Host]) -> Vec<Result<Facts, String>> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => return hosts.iter().map(|_| Err(error.to_string())).collect(),
    };
    let limits = Limits {
        attempts: 2,
        ..Limits::default()
    };
    runtime.block_on(remote::ask_all(hosts, async |host| {
        let (remote, _) = super::connect::remotes(host, limits.clone())?;
        look_at(&*remote).await.map_err(|error| error.to_string())
    }))
}

/// One line a host, for `lab up`.
#[cfg(target_os = "linux")]
pub(crate) fn table_of_hosts(hosts: &[Host]) -> String {
    let mut text = String::new();
    for (host, facts) in hosts.iter().zip(look_at_all(hosts)) {
        text += &format!("  {} {}  ", host.name, host.address);
        text += &match facts {
            Err(error) => format!("not ready: failed to {error}\n"),
            Ok(facts) => format!(
                "ready   ssh {:.0} ms   clock {:+.1} ms   {}   {}\n",
                facts.round_trip.as_secs_f64() * 1000.0,
                facts.clock_offset_ms,
                if facts.has("+root") {
                    "root"
                } else {
                    "not root"
                },
                facts.firewalls().join(" ")
            ),
        };
    }
    text
}

impl Facts {
    fn has(&self, wanted: &str) -> bool {
        self.words.iter().any(|word| word == wanted)
    }

    #[cfg(target_os = "linux")]
    fn firewalls(&self) -> Vec<&str> {
        let is_firewall = |tool: &&str| ["iptables", "nft"].contains(tool);
        self.words
            .iter()
            .map(String::as_str)
            .filter(is_firewall)
            .collect()
    }
}

fn hosts(hosts: &[Host]) -> Vec<Finding> {
    let looked = look_at_all(hosts);
    let logins: Vec<Login> = (looked.iter())
        .map(|facts| {
            facts
                .as_ref()
                .map_or_else(|_| Login::default(), |facts| facts.login.clone())
        })
        .collect();
    let gateway = footprint::gateway(&logins).map(|position| Finding {
        id: format!("{}-gateway", hosts[position].name),
        status: Status::Warn,
        seen: "schism runs on it, or reaches other hosts through it".to_owned(),
        costs: "partitions: they would lock schism out, and are refused".to_owned(),
        fix: "run schism on a machine that is none of the hosts, and go through none of them"
            .to_owned(),
    });
    let findings = hosts.iter().zip(looked);
    findings
        .flat_map(|(host, facts)| host_findings(host, facts))
        .chain(gateway)
        .collect()
}

fn host_findings(host: &Host, facts: Result<Facts, String>) -> Vec<Finding> {
    let finding = |what: &str, status, seen: String, costs: &str, fix: String| Finding {
        id: format!("{}-{what}", host.name),
        status,
        seen,
        costs: costs.to_owned(),
        fix,
    };
    let facts = match facts {
        Ok(facts) => facts,
        Err(error) => {
            let (seen, fix) = error
                .rsplit_once("; ")
                .unwrap_or((&error, "see the message"));
            let seen = format!("failed to {seen}");
            return vec![finding(
                "reach",
                Status::Fail,
                seen,
                "the host",
                fix.to_owned(),
            )];
        }
    };
    let milliseconds = |time: Duration| time.as_secs_f64() * 1000.0;
    let mut found = Vec::new();
    let mut judge =
        |what: &str, is_fine: bool, bad: Status, seen: String, costs: &str, fix: &str| {
            let status = if is_fine { Status::Ok } else { bad };
            let (costs, fix) = if is_fine { ("", "") } else { (costs, fix) };
            found.push(finding(what, status, seen, costs, fix.to_owned()));
        };
    let round_trip = format!("ssh {:.1} ms", milliseconds(facts.round_trip));
    judge("reach", true, Status::Fail, round_trip, "", "");
    let user = facts
        .words
        .iter()
        .find_map(|word| word.strip_prefix("+user="))
        .unwrap_or(&host.user);
    let rights = match (facts.has("+root"), facts.has("+sudo")) {
        (true, _) => format!("{user} is root"),
        (false, true) => format!("{user} has sudo"),
        (false, false) => format!("{user} is not root and has no sudo without password"),
    };
    let fix = format!("echo '{user} ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/schism");
    let is_fine = facts.has("+root") || facts.has("+sudo");
    judge(
        "rights",
        is_fine,
        Status::Fail,
        rights,
        "all faults that need root",
        &fix,
    );
    let install = |package| place::install_with(|tool| facts.has(tool), package);
    for (tool, costs, package, bad) in HOST_TOOLS {
        let is_there = facts.has(tool);
        let seen = if is_there { "found" } else { "not found" };
        let fix = install(package);
        judge(tool, is_there, bad, seen.to_owned(), costs, &fix);
    }
    let has_rules = facts.has("+nft");
    let seen = if has_rules {
        "can be listed"
    } else {
        "cannot be listed"
    };
    let fix = "log in as root, or give the login sudo";
    judge(
        "firewall",
        has_rules,
        Status::Warn,
        seen.to_owned(),
        "partitions",
        fix,
    );
    let takes = |fault: &str| facts.has(&format!("+{fault}"));
    let refused = RULES.map(|(fault, _)| fault).into_iter();
    let refused: Vec<&str> = refused.filter(|fault| !takes(fault)).collect();
    let seen = match refused.as_slice() {
        [] => "takes the rules of every fault".to_owned(),
        refused => format!("does not take the rules of {}", refused.join(", ")),
    };
    judge(
        "kernel",
        refused.is_empty(),
        Status::Warn,
        seen,
        NO_RULES,
        &place::modules(KERNEL),
    );
    let seen = format!("{:+.1} ms", facts.clock_offset_ms);
    let is_near = facts.clock_offset_ms.abs() < 1000.0;
    let costs = "log times that can be compared; verdicts do not need them";
    judge(
        "clock",
        is_near,
        Status::Warn,
        seen,
        costs,
        &install("chrony"),
    );
    let start = milliseconds(facts.shell_start);
    let seen = format!("starts in {start:.0} ms");
    let fix = format!("usermod -s /bin/sh {user}, or a lighter shell start-up file");
    judge(
        "shell",
        start < 150.0,
        Status::Warn,
        seen,
        "time: each fault waits for a shell",
        &fix,
    );
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_caller_with_threads_gets_no_failure() {
        let findings = std::thread::spawn(|| machine(Some("lab"))).join().unwrap();
        assert_eq!(findings[0].status, Status::Warn, "{findings:?}");
    }

    #[test]
    fn a_host_that_is_down_is_one_finding_with_the_remedy() {
        let host = Host::pinned("n1".into(), "192.0.2.1".into(), "/k".into(), "t k".into());
        let found = host_findings(&host, Err("reach n1: no route; check the address".into()));
        assert_eq!(
            (found.len(), found[0].fix.as_str()),
            (1, "check the address")
        );
    }
}
