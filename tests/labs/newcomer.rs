//! Servers as strangers write them.

use crate::support::place::Place;
use crate::support::program::{has, output, trial, unwrapped};

const RAFT: &str = include_str!("../../track-record/power/stores/raft.py");
const CLIENT: &str = r#"
[client.http]
base = "http://{address}:{port}"
read = { path = "/kv/{key}", value = "|int", absent.status = 404 }
write = { method = "PUT", path = "/kv/{key}", body = "{value}" }
"#;
const PEERS: &str = "port = 7000\nnodes = 3\npeers = '{address}:{port}'\nprocess.run = 'server --id $INDEX --peers $PEERS'\n";
const LEADS: &str = "steps.leads = 'curl -sf -m 1 http://$ADDRESS:$PORT/leader || exit 1'\n";

/// The Raft store with these changes.
fn raft(changes: &[(&str, &str)], keys: &str) -> Place {
    let (place, mut server) = (Place::new("newcomer"), RAFT.to_owned());
    for (old, new) in changes {
        assert!(server.contains(old), "{old}");
        server = server.replace(old, new);
    }
    place.file("server", &server);
    place.file(
        "system.toml",
        &format!("name = 'mine'\nimage.program = 'server'\n{keys}\n{CLIENT}"),
    );
    place
}

#[track_caller]
fn schism(place: &Place, code: i32, arguments: &str) -> String {
    output(code, place.lab_command(arguments).env_remove("COLUMNS"))
}

#[test]
fn a_leader_that_was_elected_must_be_replaced_and_a_fixed_one_must_be_declared() {
    let only_first = (
        "if role != \"leader\" and time",
        "if me == 0 and role != \"leader\" and time",
    );
    let fixed = (
        "Condition(), \"follower\"",
        "Condition(), \"follower\" if me else \"leader\"",
    );
    for (changes, code, parts) in [
        (
            &[only_first][..],
            1,
            [
                "n1 leads only when other nodes run",
                "Fresh clients tried n2",
            ],
        ),
        (
            &[only_first, fixed],
            2,
            ["\"manual\"", "Nothing fails over"],
        ),
    ] {
        let place = raft(
            changes,
            &format!("{PEERS}{LEADS}timing.failover-within = '2s'"),
        );
        has(
            &schism(&place, code, "run system.toml --only deposed-leader"),
            &parts,
        );
        has(&schism(&place, code, "check latest"), &parts);
        crate::support::stored::keep(&place, code, &parts);
    }
}

#[test]
fn a_refusal_that_looks_like_success_gets_its_rule() {
    let place = raft(&[("421, \"not the leader\"", "200, {\"Nope\": 1}")], PEERS);
    let rule = "error = [{ at = \"/Nope\", means = \"not-leader\" }]";
    has(
        &schism(&place, 3, "run system.toml"),
        &["Either the client or the server", "200 {\"Nope\":1}", rule],
    );
    let file = place.read("system.toml");
    place.file("system.toml", &(file + rule));
    has(
        &schism(&place, 0, "probe system.toml --quick"),
        &["steps.leads = \"@write\""],
    );
}

#[test]
fn followers_that_forward_writes_and_refuse_reads_need_no_key() {
    let forwards = "if role != 'leader' and self.command == 'PUT' and not self.headers['Via']:
            for peer in peers:
                try: urllib.request.urlopen(urllib.request.Request(f'http://{peer}{self.path}', body, {'Via': '1'}, method='PUT'))
                except OSError: continue
                self.send_response(200); return self.end_headers()
        with lock: status";
    let rule = "error = [{ status = 421, means = 'not-leader' }]";
    let place = raft(
        &[("with lock: status", forwards)],
        &format!("{PEERS}{LEADS}"),
    );
    let file = place.read("system.toml");
    place.file("system.toml", &(file + rule));
    has(
        &schism(&place, 0, "run system.toml --only all-killed"),
        &["client.final-reads = \"leader\""],
    );
}

#[test]
fn a_refusal_that_looks_like_an_absent_key_fails_the_probe() {
    let place = raft(&[("421, ", "404, ")], PEERS);
    has(
        &schism(&place, 1, "probe system.toml --quick"),
        &["is still absent at", "contains = \"not the leader\""],
    );
    assert!(place.0.join("runs/probe/nodes/n1/output.log").exists());
}

#[test]
fn a_server_on_localhost_is_partitioned_and_its_finding_has_its_logs() {
    let logs = (
        "    if method == \"GET\" and a.local",
        "    print(method, path, body.decode())\n    if method == \"GET\" and a.local",
    );
    let keys = "localhost = [5001, 5002, 5003]\n\
                process.run = 'server --id $INDEX --peers localhost:5001,localhost:5002,localhost:5003 --local-reads'";
    let place = raft(
        &[logs, ("[elect] +", "[elect, lambda: {}['oops']] +")],
        keys,
    );
    let said = schism(&place, 1, "run system.toml --only deposed-leader");
    has(
        &said,
        &[
            "@write",
            "Stale read",
            "while partitioned",
            "[200 ",
            "log *",
            "Uncaught on n1: KeyError: 'oops'",
        ],
    );
    assert!(
        said.lines()
            .filter(|line| line.contains("log *"))
            .all(|line| line.contains(" s  n")),
        "{said}"
    );
}

#[test]
fn a_driver_that_clings_to_the_old_leader_is_no_fault_of_the_server() {
    let place = raft(&[], "");
    place.file(
        "schism.py",
        include_str!("../../examples/clients/schism.py"),
    );
    place.file("client.py", include_str!("newcomer/clinging.py"));
    place.file("system.toml", &format!(
        "name = 'mine'\nimage.program = 'server'\n{PEERS}{LEADS}explore = {{ failover = 'automatic', failover-within = '10s' }}\n\
         client = {{ program = ['python3', 'client.py'], chooses = true, final-reads = 'leader' }}"
    ));
    has(
        &schism(&place, 0, "run system.toml --only deposed-leader"),
        &["The system failed over and the driver did not"],
    );
}

#[test]
fn a_server_that_does_not_start_after_a_kill_has_crashed() {
    let place = raft(
        &[("json.load(open(a.data))", "{}['recovery']")],
        &format!("{PEERS}{LEADS}client.final-reads = 'leader'"),
    );
    let load = "system = 'system.toml'\nload = { workload = 'register', clients = 4, rate = 50, time = '3s', recovery = '3s' }";
    place.file(
        "t.toml",
        &trial(
            load,
            &["kind = 'kill', target = 'follower', at = '1s', for = '100ms'"],
        ),
    );
    has(
        &schism(&place, 1, "run t.toml"),
        &["crashed at each start", "KeyError: 'recovery'"],
    );
}

#[test]
fn a_server_that_does_not_start_in_a_partition_has_crashed_unless_it_needs_its_peers() {
    let needs_peers = "[__import__('socket').create_connection(tuple(peer.split(':')), 0.2) \
                       for peer in peers if peer != peers[me]] and json.load(open(a.data))";
    for (recovery, code, said) in [
        ("{}['recovery']", 1, "crashed at each start"),
        (needs_peers, 3, "TimeoutError"),
    ] {
        let place = raft(
            &[("json.load(open(a.data))", recovery)],
            &format!("{PEERS}{LEADS}client.final-reads = 'leader'"),
        );
        let load = "system = 'system.toml'\nload = { workload = 'register', clients = 4, rate = 50, time = '8s', recovery = '10s' }";
        let faults = [
            "kind = 'partition', target = 'follower', at = '500ms', for = '6s'",
            "kind = 'kill', target = 'follower', at = '1500ms', for = '100ms'",
        ];
        place.file("t.toml", &trial(load, &faults));
        has(&schism(&place, code, "run t.toml"), &[said]);
    }
}

#[test]
fn a_server_that_does_not_start_without_a_damaged_peer_is_not_accused() {
    // After a restart n1 runs for two seconds, and n2 starts only if n1 runs.
    let recovery = "(__import__('socket').create_connection(tuple(peers[0].split(':')), 0.2) if me \
                    else threading.Timer(2, os._exit, [1]).start() or 1) and json.load(open(a.data))";
    let marker = "open('/var/tmp/marker', 'w').write('x' * 100); a = p.parse_args()";
    for (first, code, said) in [
        ("kind = 'kill'", 1, "while n1 was down"),
        (
            "kind = 'damage', files = '/var/tmp/marker', flip-bits = 1",
            3,
            "ConnectionRefusedError",
        ),
    ] {
        let place = raft(
            &[
                ("json.load(open(a.data))", recovery),
                ("a = p.parse_args()", marker),
            ],
            &format!("{PEERS}{LEADS}client.final-reads = 'leader'"),
        );
        let load = "system = 'system.toml'\nload = { workload = 'register', clients = 4, rate = 50, time = '8s', recovery = '3s' }";
        let faults = [
            &format!("{first}, target = ['n1'], at = '500ms', for = '100ms'"),
            "kind = 'kill', target = ['n2'], at = '6s', for = '100ms'",
        ];
        place.file("t.toml", &trial(load, &faults));
        let mut text = schism(&place, code, "run t.toml");
        text.extend((code == 1).then(|| schism(&place, 0, "show latest F2")));
        has(&unwrapped(&text), &[said]);
    }
}
