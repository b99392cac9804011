//! Boots a small lab, and tries in it what runs need.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io::{self, BufReader, Seek};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use super::{KERNEL, RULES, is_root};
use crate::consent::Consent;
use crate::hosts::agent::{self, Job, files};
use crate::hosts::image::Layer;
use crate::hosts::lab::{self, Entered, Lab, LabSpec, UserNamespace, find_tool, place};
use crate::hosts::remote::{Command, RemoteError, quote};
use crate::hosts::{ClockOrder, DbError, Node, connect};

/// What was seen, or an error that ends with its remedy.
pub(super) type Outcome = Result<String, String>;
/// The outcome of each check, or why there was no lab.
pub(super) type Outcomes = Result<BTreeMap<String, Outcome>, String>;

const IMAGE: [&str; 3] = [
    "usr/lib/schism/doctor",
    "usr/local/bin/schism-doctor",
    "etc/schism-doctor",
];

pub(super) fn lab() -> Outcomes {
    let failed =
        |error| format!("failed to write an image: {error}; set TMPDIR to a directory with room");
    let image = tempfile::tempdir().map_err(failed)?;
    let layers = vec![write_image(image.path()).map_err(failed)?];
    within(
        &LabSpec {
            nodes: 2,
            layers,
            ..LabSpec::default()
        },
        |lab| {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            runtime
                .map_err(|error| error.to_string())?
                .block_on(try_all(lab))
        },
    )
}

pub(super) fn disks() -> Outcome {
    if !is_root() {
        return Err("only root can mount them; run schism as root".to_owned());
    }
    let spec = LabSpec {
        nodes: 1,
        disks: true,
        user_namespace: UserNamespace::Never,
        ..LabSpec::default()
    };
    within(&spec, |_| Ok(BTreeMap::new())).map(|_| "a host booted with its own".to_owned())
}

fn write_image(root: &Path) -> io::Result<Layer> {
    for file in IMAGE.map(|file| root.join(file)) {
        fs::create_dir_all(file.parent().unwrap_or(root))?;
        fs::write(&file, "")?;
        for path in file.ancestors().take_while(|path| *path != root) {
            fs::set_permissions(path, Permissions::from_mode(0o755))?;
        }
    }
    Ok(Layer {
        files: root.to_owned(),
        users: Vec::new(),
    })
}

/// Only a whole process can enter a lab, so the outcomes come back in a file.
fn within(spec: &LabSpec, work: impl FnOnce(&Lab) -> Outcomes) -> Outcomes {
    let mut file = tempfile::tempfile().map_err(|error| error.to_string())?;
    match lab::enter(spec).map_err(|error| format!("failed to {error}"))? {
        Entered::Inside(lab) => {
            std::process::exit(serde_json::to_writer(&file, &work(&lab)).is_err().into())
        }
        Entered::Outside(code) => {
            file.rewind().map_err(|error| error.to_string())?;
            serde_json::from_reader(BufReader::new(file))
                .map_err(|_| format!("the lab ended with code {code}"))?
        }
    }
}

async fn try_all(lab: &Lab) -> Outcomes {
    // No file has a say in this lab.
    let nodes = connect::nodes(lab.hosts(), Consent::given())?;
    let node = &nodes[0];
    let release = shell(node, "uname -srm").await?;
    let image = shell(node, &format!("cd /; cat {}", IMAGE.join(" "))).await;
    let outcomes = [
        ("lab", Ok(format!("2 hosts booted on {release}"))),
        ("user-namespaces", user_namespace(node).await),
        (
            "overlay",
            image.map(|_| "hosts see an image's files in /usr and /etc".to_owned()),
        ),
        ("nft", partition(node, &nodes[1]).await),
        ("kernel", rules(node).await),
        ("tracer", tracer(node).await),
        ("clock", clock(&nodes[1]).await),
    ];
    Ok(outcomes
        .map(|(id, outcome)| (id.to_owned(), outcome))
        .into())
}

async fn shell(node: &Node, script: &str) -> Outcome {
    match node.remote.run(&Command::shell(script)).await {
        Ok(output) => Ok(output.stdout.trim().to_owned()),
        Err(RemoteError::Failed { stderr_tail, .. }) if !stderr_tail.is_empty() => {
            Err(stderr_tail.lines().next().unwrap_or_default().to_owned())
        }
        Err(error) => Err(failed(error)),
    }
}

fn failed(error: impl Into<DbError>) -> String {
    format!("failed to {}", error.into())
}

async fn user_namespace(node: &Node) -> Outcome {
    let own = fs::read_link("/proc/self/ns/user").unwrap_or_default();
    match Path::new(&shell(node, "readlink /proc/self/ns/user || true").await?) == own {
        true => Err(format!("the kernel refuses them; {}", place::namespaces())),
        false => Ok("each host has its own".to_owned()),
    }
}

async fn partition(node: &Node, peer: &Node) -> Outcome {
    find_tool("nft").ok_or_else(|| format!("not found; {}", place::install("nftables")))?;
    let script = format!(
        "set -e; reach() {{ timeout $1 bash -c ': </dev/tcp/{0}/22'; }}
         reach 10 || {{ echo 'the hosts cannot reach each other' >&2; exit 1; }}
         nft 'table inet cut {{ chain c {{ type filter hook input priority 0; ip saddr {0} counter drop; }}; }}'
         until nft list table inet cut | grep -q 'packets [1-9]'; do
             if reach 0.3; then echo 'a connection crossed the partition' >&2; exit 1; fi
         done
         nft delete table inet cut; reach 10",
        peer.address
    );
    let done = shell(node, &script).await;
    done.map_err(|why| format!("{why}; {}", place::modules("nf_tables")))?;
    Ok("a partition dropped packets, and healed".to_owned())
}

async fn rules(node: &Node) -> Outcome {
    find_tool("tc").ok_or_else(|| format!("throttle needs tc; {}", place::install("iproute2")))?;
    let tries = RULES.map(|(fault, rules)| format!("nft -c {} || echo {fault}\n", quote(rules)));
    let script = tries.concat() + "tc qdisc add dev lo root htb || echo throttle";
    match shell(node, &script).await?.replace('\n', ", ").as_str() {
        "" => Ok("takes the rules of every fault".to_owned()),
        refused => Err(format!(
            "does not take the rules of {refused}; {}",
            place::modules(KERNEL)
        )),
    }
}

async fn tracer(node: &Node) -> Outcome {
    agent::install(node).await.map_err(failed)?;
    files::watch(node, &[], Vec::new()).await.map_err(failed)?;
    shell(
        node,
        &format!(
            "{} grep -q '^TracerPid:.[1-9]' /proc/self/status",
            files::as_server()
        ),
    )
    .await?;
    Ok("a program ran under it".to_owned())
}

async fn clock(node: &Node) -> Outcome {
    const START: &str = "mkfifo /tmp/ask /tmp/time
        setsid sh -c 'read _ </tmp/ask; date +%s >/tmp/time; sleep 60' </dev/null >/dev/null 2>&1 & echo $!";
    const ASK: &str = "echo >/tmp/ask; [ $(($(cat /tmp/time) - $(date +%s))) -gt 3000 ] ||
        { echo 'a program did not see the jump' >&2; exit 1; }";
    agent::install(node).await.map_err(failed)?;
    let find = format!("pid={}\n", shell(node, START).await?);
    let job = Job::Clock {
        find,
        order: ClockOrder {
            ahead_ms: 3_600_000,
            ..ClockOrder::default()
        },
    };
    agent::start(node, "clock", job, Duration::from_secs(60))
        .await
        .map_err(failed)?;
    shell(node, ASK).await?;
    Ok("a program saw a jump of one hour".to_owned())
}
