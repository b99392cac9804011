//! What the audit and the checklist must find, and whom they must not accuse.

use crate::defaults::{FORWARDS, IMPORTS, RAFT, RESTARTS, STORE, run};
use crate::support::program::{has, unwrapped};

const THREE: &str = "nodes = 3\nclient.forwards = true\nexplore.recovery = '4s'";
const ONE: &str = "nodes = 1\nexplore.recovery = '3s'";
const NO_COMPACTION: (&str, &str) = ("> 2000", "> 1e9");
const BACKUP: &str =
    "steps.backup = 'cp wal $BACKUP'\nsteps.restore = 'cp $BACKUP/wal .; touch restored'";

#[test]
fn each_node_must_serve_counters_again_even_after_a_slow_first_start() {
    let stuck = "if os.environ['INDEX'] == '3' and (has_restarted or time.time() < born + 8)";
    let changes = [
        IMPORTS,
        RESTARTS,
        FORWARDS,
        ("nodes = 1", THREE),
        ("has_restarted =", "born = time.time()\nhas_restarted ="),
        ("write = {", "increment = {"),
        (
            "json.loads(body or \"null\")",
            "int(body) + data.get(self.path, 0)",
        ),
        ("if False", stuck),
    ];
    run(
        STORE,
        &changes,
        "--only all-killed",
        1,
        &["n3 still takes no writes"],
    );
}

#[test]
fn a_node_that_never_served_is_no_pass() {
    let changes = [
        IMPORTS,
        FORWARDS,
        ("nodes = 1", THREE),
        ("if False", "if os.environ['INDEX'] == '3'"),
    ];
    run(
        STORE,
        &changes,
        "--only all-killed",
        2,
        &["even before any fault n3"],
    );
}

#[test]
fn a_restored_cluster_must_keep_deletes_and_new_writes() {
    let keys = format!("{ONE}\n{BACKUP}");
    for (bug, part) in [
        (
            ("cp wal $BACKUP", "grep -v null wal >$BACKUP/wal"),
            "lacks the delete of key",
        ),
        (
            (
                "!= \"GET\"",
                "!= 'GET' and not (os.path.exists('restored') and data.get(self.path))",
            ),
            "keeps no overwrites",
        ),
    ] {
        run(
            STORE,
            &[("nodes = 1", &keys), NO_COMPACTION, bug],
            "--only backups",
            1,
            &[part],
        );
    }
}

#[test]
fn an_action_must_still_work_after_a_crash() {
    let keys = format!("{ONE}\nexplore.actions.compact = 'curl -sf $ADDRESS:$PORT/compact'");
    let locks = "with lock:
            if self.path == '/compact':
                if os.path.exists('busy'): return self.send_error(409)
                os.mkdir('busy'); compact(); os.rmdir('busy')";
    let changes = [("nodes = 1", &*keys), NO_COMPACTION, ("with lock:", locks)];
    run(
        STORE,
        &changes,
        "--only actions",
        1,
        &["An action no longer worked"],
    );
}

/// After a restart the step `state` of n3 prints this. `$N` counts how often it was asked since.
fn with_state(of_n3: &str, code: i32, part: &str) {
    let keys = format!(
        "{THREE}\nsteps.state = 'N=$(wc -l <asked); if [ $INDEX = 3 ] && [ -e asked ]; then echo >>asked; {of_n3}; else echo 9999 all; fi'"
    );
    let marks = (
        "data = json",
        "if Path('wal').exists(): Path('asked').touch()\ndata = json",
    );
    run(
        STORE,
        &[IMPORTS, FORWARDS, marks, ("nodes = 1", &keys)],
        "--only all-killed",
        code,
        &[part],
    );
}

#[test]
fn a_difference_at_one_log_position_stands_although_it_goes_away() {
    with_state(
        "[ $N -lt 2 ] && echo 9999 less || echo 9999 all",
        1,
        "at the same log position",
    );
}

#[test]
fn a_replica_is_awaited_while_it_catches_up_and_accused_only_if_it_stalls() {
    with_state("[ $N -lt 45 ] && echo $N some || echo 9999 all", 0, "HELD");
    with_state(
        "echo $N some",
        2,
        "time ran out while it was still catching up",
    );
    with_state("echo 0 none", 1, "made no progress");
}

#[test]
fn a_kill_excuses_no_later_write() {
    let keys = "nodes = 1\nexplore = { claims = ['no-lost-writes'], except-after.no-lost-writes = 'kill:all' }";
    let counts = (
        "data = json",
        "open('starts', 'a').write('x')\nstarts = os.stat('starts').st_size\ndata = json",
    );
    let drops = (
        "!= \"GET\"",
        "!= 'GET' and not (starts > 2 and int(body) % 3 == 0)",
    );
    let forgets = ("data.update(json.loads(line) for line in whole)", "");
    let changes = [("nodes = 1", keys), NO_COMPACTION, counts, forgets, drops];
    run(STORE, &changes[..4], "--only all-killed", 0, &["OBSERVED"]);
    run(STORE, &changes, "--only all-killed", 1, &["were lost"]);
}

#[test]
fn a_crash_stands_although_a_step_then_fails() {
    let keys = "nodes = 1\nsteps.before-final-reads = 'curl -sf $ADDRESS:$PORT/repair || { sleep 1; false; }'";
    let crashes = (
        "with lock:",
        "if self.path == '/repair': os.abort()\n        with lock:",
    );
    let place = run(
        STORE,
        &[("nodes = 1", keys), crashes],
        "--only all-killed",
        1,
        &["VIOLATED", "n1 crashed"],
    );
    place.run(1, "check latest");
    place.run(1, "ci latest");
}

#[test]
fn a_restart_by_the_command_is_undecided() {
    let changes = [
        (
            "\"python3 store.py $BUG\"",
            "\"sh -c 'while true; do python3 store.py none; done'\"",
        ),
        (
            "with lock:",
            "if len(data) > 3 and not os.path.exists('done'): os.mkdir('done'); os._exit(0)\n        with lock:",
        ),
    ];
    run(
        STORE,
        &changes,
        "--only contention",
        2,
        &["process.may-restart"],
    );
}

#[test]
fn a_role_that_exits_without_an_earlier_one_is_started_again() {
    let roles = "client.role = 'db'
[role.db]
nodes = 1
upload = { 'store.py' = 'store.py' }
process.run = 'python3 store.py none'
[role.app]
on = 'db'
port = 7001
process.run = 'sh -c \"curl -sf $ADDRESS:7000/x && exec python3 -m http.server 7001\"'";
    let changes = [
        IMPORTS,
        ("nodes = 1", "promises.survives = ['power-loss']"),
        (
            "upload = { \"store.py\" = \"store.py\" }\nprocess.run = \"python3 store.py $BUG\"",
            roles,
        ),
        ("data = json", "time.sleep(3)\ndata = json"),
        NO_COMPACTION,
    ];
    run(STORE, &changes, "--only power-loss", 0, &["HELD"]);
}

#[test]
fn a_connected_majority_that_stalls_violates_fails_over() {
    // A node that has restarted ignores its peers until it can reach all of them.
    let waits = "import socket
def is_complete():
    try: return [socket.create_connection(peer.split(':'), 0.2).close() for peer in peers if peer != peers[me]]
    except OSError: time.sleep(0.2)
while len(log) > 1 and not is_complete(): pass
others = [";
    let keys = "nodes = 3\nexplore.failover = 'automatic'\nexplore.failover-within = '5s'\nexplore.recovery = '8s'\nsteps.ready = 'true'";
    run(
        RAFT,
        &[("nodes = 3", keys), ("others = [", waits)],
        "--only crash-points",
        1,
        &["the connected majority took no write"],
    );
}

#[test]
fn an_open_entry_exits_2_in_every_report_until_it_is_waived() {
    let claims = [(
        "nodes = 1",
        "nodes = 1\nexplore = { claims = ['linearizable', 'queue'], survives = ['power-loss'] }",
    )];
    let list = [
        "claim queue (no trial checks it with this client)",
        "power-loss; node n1 (a longer --time would test that)",
    ];
    let place = run(STORE, &claims, "--time 1s", 2, &list);
    for (code, command) in [
        (2, "ci"),
        (2, "check latest"),
        (0, "show latest"),
        (2, "merge runs/latest"),
    ] {
        has(&unwrapped(&place.run(code, command)), &list);
    }
    has(&place.read("runs/latest/report.html"), &list);
    has(
        &place.read("runs/latest/verdict.json"),
        &[r#""name":"queue","state":"open""#, r#""exit-code":2"#],
    );
    run(
        STORE,
        &claims,
        "--skip queue,kill,pause,power-loss,rounds",
        0,
        &["waived claim queue; fault"],
    );
}
