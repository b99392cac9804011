//! A container in a lab, beside the same container under a real runtime.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::support::place::Place;
use crate::support::program::{has, output};

/// The capabilities that Docker gives by default.
const USUAL: &str = "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE NET_RAW SETFCAP SETGID SETPCAP SETUID SYS_CHROOT";

/// What an engine asks of its runtime for the service `usual` or `confined`.
fn configuration(place: &Path, service: &str) -> Value {
    let is_confined = service == "confined";
    let capabilities = USUAL.split(' ').filter(|_| !is_confined);
    let capabilities = Vec::from_iter(capabilities.map(|name| format!("CAP_{name}")));
    let (id, groups, shm) = if is_confined {
        (999, vec![999, 50], 16)
    } else {
        (0, vec![0], 64)
    };
    let tmpfs = |to, size| json!({"destination": to, "type": "tmpfs", "source": "tmpfs", "options": ["noexec", "mode=1777", format!("size={size}m")]});
    let bind = |from, to, mode| json!({"destination": to, "type": "bind", "source": place.join(from), "options": ["rbind", mode]});
    let namespaces = ["pid", "mount", "uts", "ipc", "network"].map(|kind| json!({"type": kind}));
    json!({
        "ociVersion": "1.0.2",
        "hostname": "observer",
        "root": {"path": "rootfs", "readonly": is_confined},
        "process": {
            "args": ["sh", "/probes.sh"], "env": ["PATH=/usr/bin"], "cwd": "/data",
            "user": {"uid": id, "gid": id, "additionalGids": groups, "umask": 0o22},
            "capabilities": {"bounding": capabilities, "effective": capabilities, "permitted": capabilities},
            "noNewPrivileges": is_confined,
            "rlimits": [{"type": "RLIMIT_NOFILE", "soft": 500, "hard": 600}, {"type": "RLIMIT_CORE", "soft": 0, "hard": 0}],
        },
        "mounts": [
            {"destination": "/proc", "type": "proc", "source": "proc"},
            tmpfs("/dev", 64), tmpfs("/dev/shm", shm), tmpfs("/scratch", 8),
            bind("probes.sh", "/probes.sh", "ro"), bind(service, "/etc/mounted", "rw"),
        ],
        "linux": {"namespaces": namespaces, "sysctl": {"net.ipv4.tcp_keepalive_time": "11"}, "readonlyPaths": ["/proc/sys"]},
    })
}

fn facts(log: &str) -> Vec<&str> {
    log.lines()
        .filter(|line| line.starts_with("seen "))
        .collect()
}

#[test]
#[ignore = "needs root"]
fn a_container_observes_what_it_does_under_crun() {
    let place = Place::new("engine");
    let shell = |script: &str| {
        output(
            0,
            Command::new("bash")
                .args(["-c", script])
                .current_dir(&place.0),
        )
    };
    shell(include_str!("image.sh"));
    place.file("compose.yaml", include_str!("compose.yaml"));
    place.file("probes.sh", include_str!("probes.sh"));
    shell("touch usual confined; chmod 644 probes.sh usual confined; mkdir logs");

    let mut schism = place.lab_command("run compose.yaml --plan");
    schism.env("SCHISM_COMPOSE_ON", "lab");
    schism
        .env("SCHISM_IMAGES", place.0.join("cache"))
        .env("TMPDIR", place.0.join("logs"));
    let said = output(64, &mut schism);
    has(
        &said,
        &[
            "the service last failed with exit status 7",
            "the logs of all containers are in",
        ],
    );
    let log = |service: &str| shell(&format!("cat logs/schism-logs-*/{service}.log"));
    assert_eq!(log("last").trim(), "life\nlife\nlife\nalias\nwriter.front");

    for service in ["usual", "confined"] {
        shell(&format!("umoci unpack --image images:1 {service}.bundle"));
        let file = place.0.join(format!("{service}.bundle/config.json"));
        fs::write(file, configuration(&place.0, service).to_string()).unwrap();
        // crun refuses a machine that has both versions of cgroups, although it uses none here.
        let expected = shell(&format!(
            "unshare --mount sh -c 'mount -t cgroup2 none /sys/fs/cgroup; \
             crun --root state --cgroup-manager disabled run --bundle {service}.bundle {service}'"
        ));
        assert!(facts(&expected).len() > 15, "{expected}");
        assert_eq!(
            facts(&log(service)).join("\n"),
            facts(&expected).join("\n"),
            "{service}"
        );
    }
}
