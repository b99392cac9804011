//! `process.run`: servers that schism runs itself, in a lab.

use std::fs;

use crate::lab::{AS_USER, RANGES, with_user};
use crate::support::place::Place;
use crate::support::program::{has, output, unwrapped};

const SERVER: &str = "server --id $INDEX --listen $ADDRESS:$PORT --peers $ENDPOINTS";
const LEADS: &str = "steps.leads = '[ $INDEX = 1 ]'\n";
const AT_LEADER: &str = "client.final-reads = 'leader'\n";
const CLIENT: &str = r#"
[client.http]
base = "http://{address}:{port}"
read = { path = "/kv/{key}", value = "|int", version = "ETag", absent.status = 404 }
write = { method = "PUT", path = "/kv/{key}", body = "{value}" }
cas = { method = "PUT", path = "/kv/{key}", headers.If-Match = "{read.version}", body = "{new}", fail.status = 412 }
create = { method = "PUT", path = "/kv/{key}", headers.If-None-Match = "*", body = "{value}", fail.status = 412 }
error = [{ status = 421, means = "not-leader" }]
"#;

/// The system file is not in the working directory.
fn system(name: &str, command: &str, more: &str, faults: &str) -> Place {
    let place = Place::new(name);
    fs::create_dir(place.0.join("db")).expect("a directory can be made");
    place.file("db/server", include_str!("store.py"));
    place.file(
        "db/system.toml",
        &format!(
            "name = 'mine'\nport = 7000\nnodes = 2\nimage.program = 'server'\nprobe.outage = '1s'\n\
             process.run = {command:?}\n{more}{CLIENT}"
        ),
    );
    place.file(
        "trial.toml",
        &format!(
            "name = 't'\nsystem = 'db/system.toml'\nfault = [{faults}]\n[load]\nworkload = 'register'\n\
             clients = 4\nrate = 60\ncas-percent = 30\ntimeout = '2s'\nrecovery = '20s'\ntime = '{}s'\n",
            if faults.is_empty() { 3 } else { 16 }
        ),
    );
    place
}

#[test]
fn data_and_output_survive_a_kill_and_a_stop_reaches_the_server() {
    let faults = "{ kind = 'kill', target = 'leader', at = '1s', for = '1s' },\
                  { kind = 'stop', target = 'leader', at = '6s', for = '1s' }";
    let place = system("server-kill", SERVER, &[LEADS, AT_LEADER].concat(), faults);
    let said = place.lab_says(0, "run trial.toml");
    has(&said, &["HELD"]);
    assert!(!said.contains("convergence"), "{said}");
    let log = place.read("runs/latest/nodes/n1/output.log");
    let start = "starting with peers 10.77.0.1:7000,10.77.0.2:7000\n";
    assert_eq!(log.matches(start).count(), 3, "{log}");
    assert_eq!(log.matches("shutting down").count(), 1, "{log}");
}

#[test]
#[ignore = "needs root"]
fn an_ordinary_user_finds_a_missing_fsync() {
    let fault = "{ kind = 'power-loss', target = ['n1'], at = '2s', for = '300ms' }";
    for (flag, code, verdict) in [("", 1, "VIOLATED"), ("--syncs", 0, "HELD")] {
        let place = system(
            "server-power",
            &format!("{SERVER} {flag}"),
            &[LEADS, AT_LEADER].concat(),
            fault,
        );
        let script = format!(
            "cp -r db trial.toml /tmp; echo 'until-recovered = true' >>/tmp/trial.toml
             {AS_USER} /tmp/schism run trial.toml"
        );
        has(
            &output(code, with_user(RANGES, &script).current_dir(&place.0)),
            &[verdict],
        );
    }
}

#[test]
fn signals_reach_an_upload_that_left_its_parent_and_runs_as_another_user() {
    let command = format!("id -un; (setsid up{SERVER} &); sleep 600");
    let more = format!("{AT_LEADER}process.user = 'app'\nupload.server = 'upserver'\n");
    let faults = "{ kind = 'pause', target = ['n1'], at = '1s', for = '1s' },\
                  { kind = 'kill', target = ['n1'], at = '5s', for = '1s' }";
    let place = system("server-orphan", &command, &more, faults);
    has(&place.lab_says(0, "run trial.toml"), &["HELD"]);
    assert!(
        place
            .read("runs/latest/nodes/n1/output.log")
            .starts_with("app\n")
    );
}

#[test]
fn a_server_that_does_not_serve_gets_its_reason_and_its_output() {
    let detaches = format!("echo forking; setsid {SERVER} &");
    let elsewhere = SERVER.replace("$ADDRESS", "127.0.0.1");
    for (command, parts) in [
        (
            "server --no-such",
            ["exited with status 2", "unrecognized arguments: --no-such"],
        ),
        ("sever", ["was not found", "sever: not found"]),
        (&detaches, ["it detached", "its output ends: forking"]),
        (
            &elsewhere,
            [
                "does not listen on 10.77.0.1:7000, only on 127.0.0.1:7000",
                "starting with",
            ],
        ),
    ] {
        let place = system("server-fails", command, "", "");
        has(&place.lab_says(3, "run trial.toml"), &parts);
    }
}

#[test]
fn probe_refuses_final_reads_that_followers_refuse_or_forward() {
    let remedy = "client.final-reads = \"leader\"";
    let place = system("server-refuses", SERVER, LEADS, "");
    let said = place.lab_says(1, "probe db/system.toml --quick");
    has(
        &said,
        &["all 2 nodes", "a final read at n2 gave fail", remedy],
    );

    let place = system(
        "server-forwards",
        &format!("{SERVER} --forwards"),
        LEADS,
        "",
    );
    let said = place.lab_says(1, "probe db/system.toml");
    has(&said, &["so it needs other nodes", remedy]);

    let place = system(
        "server-local",
        &format!("{SERVER} --local-reads"),
        LEADS,
        "",
    );
    let said = place.lab_says(0, "probe db/system.toml");
    has(&said, &["at a partitioned follower lacks a new write"]);

    let place = system("server-leader", SERVER, &[LEADS, AT_LEADER].concat(), "");
    let said = place.lab_says(0, "probe db/system.toml --quick");
    has(&said, &["each takes effect once: write, create, cas"]);
}

#[test]
fn a_server_that_ignores_the_version_is_violated() {
    let command = format!("{SERVER} --ignores-conditions");
    let place = system("server-cas", &command, &[LEADS, AT_LEADER].concat(), "");
    place.file(
        "trial.toml",
        "name = 't'\nsystem = 'db/system.toml'\n[load]\nworkload = 'register'\nclients = 8\nkeys = 1\n\
         read-percent = 30\ncas-percent = 70\ntime = '5s'\ntimeout = '2s'\n",
    );
    has(&place.lab_says(1, "run trial.toml"), &["linearizable"]);
}

#[test]
fn the_file_of_init_runs_a_server_beside_it() {
    let place = Place::new("server-init");
    has(
        &place.run(0, "init db --client http"),
        &["run db/system.toml"],
    );
    let file = place.read("db/system.toml");
    place.file(
        "db/system.toml",
        &file.replace("# final-reads", "final-reads"),
    );
    place.file("db/server", include_str!("store.py"));
    has(
        &place.lab_says(0, "probe db/system.toml --quick"),
        &["all 3 nodes"],
    );
    place.file(
        "t.toml",
        "name = 't'\nsystem = 'db/system.toml'\nload = { workload = 'register', cas-percent = 20 }",
    );
    has(
        &place.lab_says(64, "run t.toml"),
        &["set load.cas-percent = 0"],
    );
}

#[test]
fn the_seed_decides_the_keys_and_a_reused_cluster_gets_new_ones() {
    let more = format!(
        "{LEADS}{AT_LEADER}steps.before-load = {{ here = true, run = 'echo $PREFIX >>prefixes' }}\n"
    );
    let place = system("server-keys", SERVER, &more, "");
    place.lab_says(0, "run trial.toml --seed 7");
    place.lab_says(0, "run trial.toml --seeds 7..8 --reuse-cluster");
    let prefixes = place.read("db/prefixes");
    let [first, again, other] = Vec::from_iter(prefixes.lines())[..] else {
        panic!("{prefixes}");
    };
    assert!(first == again && first != other, "{prefixes}");
}

#[test]
fn data_outside_the_directory_is_not_blamed_on_the_server() {
    let command = format!("cd /var/tmp; {SERVER}");
    let place = system("server-outside", &command, &[LEADS, AT_LEADER].concat(), "");
    let twice = "{ echo \"inventory = '$SCHISM_LAB_INVENTORY'\"; cat trial.toml; } >t.toml\n\
                 \"$0\" run t.toml || exit 99; \"$0\" run t.toml";
    let system = place.read("db/system.toml");
    place.file(
        "db/system.toml",
        &system.replace("image.program", "upload.server"),
    );
    let mut lab = place.lab_command("lab exec --nodes 2 -- sh -c");
    lab.args([twice, env!("CARGO_BIN_EXE_schism")]);
    let said = output(3, &mut lab);
    has(&unwrapped(&said), &["it has data of an earlier run"]);
}

#[test]
fn a_host_removes_its_server_after_schism_was_killed() {
    let steps = (
        "nodes = 1",
        "steps = { install = 'touch /var/tmp/$PORT', wipe = 'rm -f /var/tmp/$PORT' }",
    );
    let place = crate::defaults::run(crate::defaults::STORE, &[steps], "--plan", 0, &[]);
    place.file("kill.sh", include_str!("kill.sh"));
    let mut lab = place.lab_command("lab exec --nodes 1 -- sh kill.sh");
    has(
        &output(0, lab.arg(env!("CARGO_BIN_EXE_schism"))),
        &["nothing is left"],
    );
}
