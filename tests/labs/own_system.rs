//! Systems of the user's own, as the examples describe them, and clients that break the rules.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::place::Place;
use crate::support::program::{has, output, unwrapped};

const SCHISM: &str = env!("CARGO_BIN_EXE_schism");

fn examples() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("examples")
}

/// Copies the small store, with the files behind its links.
fn copy_kv(place: &Place) {
    let mut copy = Command::new("cp");
    copy.arg("-rL")
        .arg(examples().join("kv"))
        .arg(place.0.join("kv"));
    output(0, &mut copy);
}

/// Runs the trial of an example, whose results must be as it expects them.
#[track_caller]
fn run_example(place: &Place, trial: &Path) -> String {
    run_with(Command::new(SCHISM), place, trial)
}

#[track_caller]
fn run_with(mut command: Command, place: &Place, trial: &Path) -> String {
    command
        .env("SCHISM_VERBOSE", "1")
        .arg("run")
        .arg(trial)
        .arg("--runs")
        .arg(place.0.join("runs"));
    output(0, command.args(["--yes", "--progress", "none"]))
}

#[test]
fn a_small_store_loses_what_had_not_reached_the_others() {
    let place = Place::new("own-kv");
    let said = run_example(&place, &examples().join("kv/trial.toml"));
    has(&said, &["kv", "OBSERVED, as expected"]);
    has_raw_responses(&place);
    let log = place.0.join("runs/latest/nodes/n1/log");
    assert!(log.exists(), "the run keeps the logs that the file names");
}

#[test]
fn clients_in_go_and_javascript_find_the_same() {
    let place = Place::new("own-languages");
    let kv = place.0.join("kv");
    copy_kv(&place);
    let system = std::fs::read_to_string(kv.join("kv.toml")).expect("the example has it");
    let client = "[\"python3\", \"client.py\"]";
    for program in ["[\"./client\"]", "[\"node\", \"client.mjs\"]"] {
        if program.contains("./client") {
            let mut go = Command::new("go");
            go.args(["build", "-o", "client", "client.go", "schism.go"])
                .current_dir(&kv);
            output(0, &mut go);
        }
        assert!(system.contains(client));
        place.file("kv/kv.toml", &system.replace(client, program));
        run_example(&place, &kv.join("trial.toml"));
        has_raw_responses(&place);
    }
}

/// Builds what `init` writes, and then the example's client in its place.
fn passes_probe(language: &str, client: &str, build: &str) {
    let place = Place::new(language);
    copy_kv(&place);
    place.run(0, &format!("init db --client {language}"));
    let script = format!(
"{build}; cp ../kv/{client} ../kv/kvd.py ../kv/trial.toml .; {build}
        {{ echo \"probe.outage = '1s'\"; sed '/^.client/,$d' ../kv/kv.toml; sed -n '/^.client/,$p' system.toml; }} >kv.toml
        '{SCHISM}' probe kv.toml");
    let said = output(0, place.shell(&script).current_dir(place.0.join("db")));
    has(&said, &["each takes effect once: write, cas"]);
    run_example(&place, &place.0.join("db/trial.toml"));
    has_raw_responses(&place);
}

fn has_raw_responses(place: &Place) {
    has(
        &place.read("runs/latest/responses.json"),
        &[r#"{\"value\":"#],
    );
}

#[test]
fn an_async_client_in_rust_passes_probe() {
    let build = concat!(
        "cargo add tokio -F rt-multi-thread,net,io-util; t='",
        env!("CARGO_TARGET_TMPDIR"),
        "/programs'; cargo build --target-dir \"$t\"; ln -sfn \"$t\" target"
    );
    passes_probe("rust", "client.rs", build);
}

#[test]
fn a_client_in_java_passes_probe() {
    passes_probe(
        "java",
        "Client.java",
        "javac -Xlint:all -Werror Client.java Schism.java",
    );
}

#[test]
fn etcd_needs_no_client_program() {
    let place = Place::new("own-etcd");
    let mut command = Command::new(SCHISM);
    if rustix::process::geteuid().is_root() {
        // As in a container, where some files of /etc are mounts.
        command = Command::new("unshare");
        let mount = "mount --bind /etc/hosts /etc/hosts && exec \"$0\" \"$@\"";
        command.args(["--mount", "sh", "-c", mount, SCHISM]);
    }
    let trial = examples().join("etcd-http/trial.toml");
    let said = run_with(command, &place, &trial);
    has(&said, &["etcd-http", "HELD"]);
}

/// A client of which one line is wrong. It answers reads and writes from memory.
fn client(wrong: &str) -> String {
    format!(
        "import json, os, sys, time\n\
         def say(**answer): print(json.dumps(answer), flush=True)\n\
         sys.stdin.readline()\n\
         held, speaks, protocol = {{}}, ['read', 'write', 'delete'], 1\n\
         if 'START' in '''{wrong}''': {wrong}\n\
         say(type='ready', protocol=protocol, speaks=speaks, clients=1)\n\
         for line in sys.stdin:\n\
         \x20   ask = json.loads(line)\n\
         \x20   if ask['type'] != 'invoke': continue\n\
         \x20   id, value = ask['id'], None\n\
         \x20   if ask['f'] == 'read': value = held.get(ask['key'])\n\
         \x20   else: held[ask['key']] = ask['value']\n\
         \x20   if 'START' not in '''{wrong}''': {wrong}\n\
         \x20   say(id=id, type='ok', value=value)\n"
    )
}

/// Each breaks one rule; the run must say which, and never give a verdict.
const BROKEN: [(&str, &str); 9] = [
    (
        "sys.exit('START: no driver')",
        "before it was ready; it said: START: no driver",
    ),
    (
        "protocol = 7 # START",
        "it speaks version 7 of the protocol",
    ),
    (
        "speaks = ['read'] # START",
        "asks for write, which your client does not do",
    ),
    ("print('START')", "print to standard error"),
    ("print('hello')", "printed \"hello\", which is no answer"),
    ("value = str(value)", "it must be an integer or null"),
    ("say(id=id, type='done')", "which is no answer"),
    ("os._exit(3)", "ended 5 times without an answer between"),
    // As a system that hangs: processes are replaced again and again, and none of them is broken.
    ("time.sleep(9)", "NOTHING TO CHECK"),
];

#[test]
fn a_client_that_breaks_a_rule_ends_the_run_without_a_verdict() {
    let place = Place::new("own-broken");
    let mut script = String::from("cd \"$1\"\ncp \"$SCHISM_LAB_INVENTORY\" hosts.toml\n");
    for (number, (wrong, _)) in BROKEN.iter().enumerate() {
        let (program, system) = (format!("client{number}.py"), format!("system{number}.toml"));
        place.file(&program, &client(wrong));
        let text = format!(
            "name = \"mine\"\nport = 22\ninventory = \"hosts.toml\"\n[client]\n\
             program = [\"python3\", {program:?}]\n"
        );
        place.file(&system, &text);
        let trial = format!(
            "name = \"broken\"\nsystem = {system:?}\n[load]\nclients = 2\ntime = \"2s\"\n\
             timeout = \"300ms\"\nkeys = 1\nworkload = \"register\"\n"
        );
        place.file(&format!("trial{number}.toml"), &trial);
        script += &format!(
            "echo \"== {number}\"; {SCHISM} run trial{number}.toml --yes --progress none; echo \"exit $?\"\n"
        );
    }
    place.file("all.sh", &script);
    let mut lab = place.lab_command("lab exec --nodes 2 -- sh");
    lab.arg(place.0.join("all.sh")).arg(&place.0);
    let said = output(0, &mut lab);
    for (number, (wrong, sentence)) in BROKEN.iter().enumerate() {
        let part = said.split("== ").nth(number + 1).unwrap_or_default();
        let part = unwrapped(part);
        assert!(
            part.contains(sentence),
            "{wrong}: {sentence:?} is missing in\n{part}"
        );
        assert!(
            !part.contains("exit 0") && !part.contains("HELD"),
            "{wrong}:\n{part}"
        );
    }
}

#[test]
fn nothing_happens_to_an_attached_system_without_its_owner_s_word() {
    let place = Place::new("own-attached");
    place.file("key", "");
    let system = "name = \"mine\"\nport = 5432\n[[host]]\nname = \"n1\"\naddress = \"192.0.2.1\"\nkey = \
                  \"key\"\n[[host]]\nname = \"n2\"\naddress = \"192.0.2.2\"\nkey = \"key\"\n[steps]\nleads = \
                  \"true\"\n[client]\nprogram = [\"true\"]\n";
    place.file("system.toml", system);
    let trial = "name = \"t\"\nsystem = \"system.toml\"\nload.workload = \"register\"\n[[fault]]\n\
                 kind = \"partition\"\ntarget = \"leader\"\nat = \"1s\"\nfor = \"1s\"\n";
    place.file("trial.toml", trial);
    let said = place.run(64, "run trial.toml --yes");
    has(
        &said,
        &["mine is attached", "write allow = [\"partition\"]"],
    );
    place.file("system.toml", &format!("allow = [\"partition\"]\n{system}"));
    has(
        &place.run(0, "run trial.toml --plan"),
        &[
            "200 operations a second",
            "leader: partitioned from the others for 1s",
            "never",
        ],
    );
    has(&place.run(64, "run trial.toml"), &["schism cannot ask"]);
}

/// `make test-systems` has a real cluster. What stands for kubectl knows exactly the command lines that are used, and
/// carries them out on the hosts of a lab.
#[test]
fn pods_are_nodes() {
    let place = Place::new("own-containers");
    copy_kv(&place);
    let system = place.read("kv/kv.toml");
    let fault = |kind: &str, at: &str| {
        format!("[[fault]]\nkind = {kind:?}\ntarget = \"follower\"\nat = {at:?}\nfor = \"500ms\"\n")
    };
    let load = "[load]\nworkload = \"register\"\nclients = 4\nrate = 200\ntime = \"4s\"\nrecovery = \"2s\"\n";
    let both = [
        (
            "labels",
            "hosts = { selector = \"app=kv\", namespace = \"db\", container = \"store\", net-image = \"tools\" }",
            ["partition"].as_slice(),
        ),
        (
            "kubectl",
            "hosts = { statefulset = \"kv\", namespace = \"db\", container = \"store\", net-image = \"tools\" }",
            &["partition"],
        ),
    ];
    let mut script = format!(
        "cd \"$1/kv\"\nexport STANDIN_STATE=\"$1\" PATH={}/tests/standins:$PATH\n",
        env!("CARGO_MANIFEST_DIR")
    );
    for (engine, hosts, faults) in both {
        place.file(
            &format!("kv/{engine}-system.toml"),
            &format!("{hosts}\n{system}"),
        );
        let times = ["500ms", "2s", "3s"];
        let faults: String = faults
            .iter()
            .zip(times)
            .map(|(kind, at)| fault(kind, at))
            .collect();
        let trial = format!("name = {engine:?}\nsystem = \"{engine}-system.toml\"\n{load}{faults}");
        place.file(&format!("kv/{engine}.toml"), &trial);
        script += &format!("{SCHISM} run {engine}.toml --progress none; echo \"== exit $?\"\n");
    }
    place.file("all.sh", &script);
    let mut lab = place.lab_command("lab exec --nodes 3 -- bash");
    lab.arg(place.0.join("all.sh")).arg(&place.0);
    let said = output(0, &mut lab);
    let parts: Vec<&str> = said.split("== exit ").collect();
    for (part, name) in [(0, "labels, seed 1"), (1, "kubectl, seed 1")] {
        has(parts[part], &[name, "partition, heal, heal: 3 of 3 proven"]);
    }
}

#[test]
#[ignore = "needs root"]
fn a_full_disk_that_the_system_does_not_use_is_not_valid() {
    let place = Place::new("own-disk");
    copy_kv(&place);
    let trial = "name = 't'\nsystem = 'kv.toml'\nlab.nodes = 2\nload = { workload = 'register', rate = 50 }\n\
                 fault = [{ kind = 'disk-full', target = 'all', at = '3s', for = '1s' }]";
    place.file("kv/t.toml", trial);
    has(
        &place.lab_run(3, "run kv/t.toml"),
        &["has no file on that disk"],
    );
}

#[test]
fn the_plan_shows_the_steps_that_change_a_node() {
    let place = Place::new("own-plan");
    place.file(
        "orders.toml",
        include_str!("../../examples/postgresql/orders.toml"),
    );
    place.file(
        "trial.toml",
        include_str!("../../examples/postgresql/trial.toml"),
    );
    let hosts = (1..=3)
        .map(|n| format!("[[host]]\nname = 'n{n}'\naddress = '127.0.0.{n}'\nagent = true\n"));
    place.file("hosts.toml", &hosts.collect::<String>());
    has(
        &place.run(0, "run trial.toml --plan"),
        &["rejoin runs", "rm -rf main"],
    );
}

#[test]
fn an_endless_http_response_has_an_unknown_outcome() {
    use std::io::{Read, Write};

    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for mut link in server.incoming().take(10_000).flatten() {
            drop(link.read(&mut [0; 4096]));
            drop(link.write_all(b"HTTP/1.0 200 OK\r\n\r\n"));
            drop(std::io::copy(
                &mut std::io::repeat(b'7').take(1 << 30),
                &mut link,
            ));
        }
    });
    let place = Place::new("own-endless");
    let client = include_str!("../../src/commands/init/http.toml");
    place.file(
        "system.toml",
        &format!("name = 'mine'\nport = {port}\nhost = [{{ name = 'n1', via = 'local', address = '127.0.0.1' }}]\n{client}"),
    );
    let said = place.lab_says(1, "probe system.toml --quick --direct");
    has(&said, &["info, \"the response is longer than 16 MiB"]);
}
