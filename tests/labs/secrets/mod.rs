//! What a CI job decides about a known panic, and what it uploads.

mod containers;
mod keys;

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use crate::support::place::Place;
use crate::support::program::{files_below, has, output};

/// "canary", also in each alignment of Base64.
const CANARY: [&str; 4] = ["canary", "Y2FuYXJ5", "NhbmFye", "jYW5hcn"];
const VARIABLES: [(&str, &str); 4] = [
    ("PLACED", "canary-placed-9"),
    ("DECLARED", "canary-declared-10"),
    ("APP_PASSWORD", "canaryword"),
    ("INHERITED_TOKEN", "canary-inherited-11"),
];

/// The files below a path that have a secret, however they are compressed.
fn leaks(path: &Path) -> Vec<String> {
    let leaks_of = |file: PathBuf| {
        let bytes = fs::read(&file).expect("it is a file");
        leaks_in(&file.to_string_lossy(), &bytes)
    };
    files_below(path).into_iter().flat_map(leaks_of).collect()
}

fn leaks_in(name: &str, bytes: &[u8]) -> Vec<String> {
    if let Some(name) = name.strip_suffix(".zst") {
        return leaks_in(name, &zstd::decode_all(bytes).expect(name));
    }
    if name.ends_with(".tgz") {
        let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(bytes));
        return Vec::from_iter(
            archive
                .entries()
                .expect(name)
                .flatten()
                .flat_map(|mut entry| {
                    let mut bytes = Vec::new();
                    entry.read_to_end(&mut bytes).expect(name);
                    leaks_in(&String::from_utf8_lossy(&entry.path_bytes()), &bytes)
                }),
        );
    }
    let text = String::from_utf8_lossy(bytes);
    let line = text
        .lines()
        .find(|line| CANARY.iter().any(|word| line.contains(word)));
    Vec::from_iter(line.map(|line| format!("{name}: {line:.300}")))
}

#[track_caller]
fn schism(place: &Place, code: i32, arguments: &str) -> String {
    let mut command = place.lab_command(arguments);
    command.envs(VARIABLES);
    let said = output(code, command.env("SCHISM_IMAGES", place.0.join("cache")));
    assert_eq!(leaks_in("its output", said.as_bytes()), [""; 0]);
    said
}

fn leaky() -> Place {
    let place = Place::new("secrets");
    place.file("system.toml", include_str!("system.toml"));
    place.file("server.py", include_str!("server.py"));
    place.file("load.sh", r#"sleep 0.1; curl -sS -u "app:$APP_PASSWORD" -H "A: $DECLARED $(env | grep ^INHERITED)" $ADDRESS:$PORT/a"#);
    fs::create_dir(place.0.join("conf")).expect("it is new");
    place.file("conf/.env", "DB_PASS=canary-upload-12\r\n");
    fs::create_dir_all(place.0.join("layer/etc")).expect("it is new");
    place.file("layer/etc/leaky.conf", "password = canary-directory-17\n");
    place.file("leaky", "#!/bin/sh\nTOKEN=canary-program-18\n");
    place.file("conf/db_password", "canary-file-13\n");
    place.file(
        "conf/key.pem",
        &["-----BEGIN ", "\ncanaryInAKey14\n-----END ", "\n"].join("PRIVATE KEY-----"),
    );
    fs::write(place.0.join("conf/users.db"), b"\xff\0canary-option-1").expect("it is new");
    place
}

#[test]
fn another_panic_fails_the_build_and_no_output_has_a_secret() {
    let place = leaky();
    let run = "run system.toml --only all-killed --options admin-secret=canary-typed-15";
    has(&schism(&place, 1, run), &["the disks were not kept"]);
    let said = schism(&place, 1, "ci");
    let print = &said.split_once("fingerprint ").unwrap().1[..12];
    place.file(
        "known.toml",
        &format!("[[known]]\nfingerprint = '{print}'\nowner = 'me'\nexpires = '2999-01-01'"),
    );
    schism(&place, 0, "ci --known known.toml");
    has(
        &schism(&place, 0, "pack --out runs/a.tgz"),
        &["system/conf/.env has ***", "users.db is left out"],
    );
    assert_eq!(leaks(&place.0.join("runs")), [""; 0]);

    // The known panic comes first, with another seed and fault.
    let trial = "name = 't'\nseed = 7\nsystem = 'system.toml'\noptions.panic = 'the log has a gap,the term went back'\n\
                 load = { workload = 'register', clients = 2, rate = 30, time = '3s' }\nfault = [{ kind = 'stop', target = 'all', at = '1s', for = '100ms' }]";
    place.file("t.toml", trial);
    schism(&place, 1, "run t.toml");
    let said = schism(&place, 1, "ci --known known.toml");
    assert!(
        said.contains("the term went back") && !said.contains(print),
        "{said}"
    );
    has(&place.read("runs/latest/summary.md"), &["known until"]);
    assert_eq!(leaks(&place.0.join("runs")), [""; 0]);
}

#[test]
fn the_variables_of_an_inventory_are_in_no_output() {
    let place = leaky();
    let system = include_str!("system.toml").replace("nodes = 1", "inventory = 'hosts.toml'");
    let lines = system.lines().filter(|line| !line.starts_with("image"));
    let system = Vec::from_iter(lines).join("\n");
    place.file("system.toml", &system.replace("$AUTHTOKEN", "$HOST_TOKEN"));
    let script = format!(
        "{{ cat $SCHISM_LAB_INVENTORY; echo 'vars.host_token = \"canary-host-19\"'; }} >hosts.toml\n\
         {} run system.toml --only all-killed",
        env!("CARGO_BIN_EXE_schism")
    );
    place.file("run.sh", &script);
    schism(&place, 1, "lab exec --nodes 1 -- sh run.sh");
    assert_eq!(leaks(&place.0.join("runs")), [""; 0]);
}

#[test]
fn a_panic_does_not_hide_a_silent_crash_of_its_node() {
    let place = leaky();
    let exits =
        "if not Path('sessions').exists():\n    __import__('signal').alarm(8)\nif Path(\"sessions";
    place.file(
        "server.py",
        &include_str!("server.py").replace("if Path(\"sessions", exits),
    );
    place.file("t.toml", "name = 't'\nsystem = 'system.toml'\nload = { workload = 'register', clients = 2, rate = 30, time = '11s' }\n\
         fault = [{ kind = 'kill', target = 'all', at = '9s', for = '100ms' }]");
    schism(&place, 1, "run t.toml");
    let said = schism(&place, 1, "ci");
    assert_eq!(said.matches("  no-crash: ").count(), 2, "{said}");
}

#[test]
fn disks_with_secrets_are_kept_and_packed_only_on_request() {
    let place = leaky();
    schism(&place, 1, "run system.toml --only all-killed --keep-disks");
    let kept = leaks(&place.0.join("runs"));
    assert!(
        !kept.is_empty() && kept.iter().all(|file| file.contains("/disks/")),
        "{kept:?}"
    );
    // In a shell without the variables.
    place.run(0, "pack --out a.tgz");
    assert_eq!(leaks(&place.0.join("a.tgz")), [""; 0]);
    place.run(0, "pack --out a.tgz --with-secrets");
    has(
        &leaks(&place.0.join("a.tgz")).concat(),
        &["/disks/", "/.env"],
    );
}
