//! An operator's procedures: each with a planted bug, without it, and with a step that does nothing.

use crate::defaults::{IMPORTS, RAFT, STORE, finds, run};
use crate::support::program::{has, output, trial};

fn with(keys: &str) -> String {
    format!("nodes = 1\n{keys}")
}

#[test]
fn a_backup_without_the_log_is_incomplete() {
    let keys = with(
        "timing.recovery = '3s'\nsteps.backup = 'cp wal $BACKUP; cp snapshot $BACKUP; echo $BACKUP'\nsteps.restore = 'cp $BACKUP_OUTPUT/* .'",
    );
    let changes = [
        ("nodes = 1", &*keys),
        ("> 2000", "> 1e9"),
        ("cp wal $BACKUP", "head -n -9 wal >$BACKUP/wal"),
    ];
    finds(
        STORE,
        &changes,
        "backups",
        &[
            "A backup lacked acknowledged writes",
            "acknowledged before it",
            "it lacks",
        ],
    );
}

#[test]
fn the_report_of_a_backup_has_its_steps() {
    let keys = with(
        "timing.recovery = '3s'\nsteps.backup = 'head -n -9 wal >$BACKUP/wal'\nsteps.restore = 'cp $BACKUP/* .'",
    );
    let changes = [("nodes = 1", &*keys), ("> 2000", "> 1e9")];
    let place = run(STORE, &changes, "--only backups", 1, &[]);
    place.run(0, "pack latest --out a.tgz");
    let mut tar = std::process::Command::new("tar");
    tar.args(["xOf", "a.tgz", "--wildcards", "*/REPORT.md"]);
    let report = output(0, tar.current_dir(&place.0));
    let parts = [
        "## The procedures",
        "n1 ran the step backup",
        "head -n -9 wal",
        "cp $BACKUP/* .",
    ];
    has(&report, &parts);
}

#[test]
fn a_restore_into_a_cluster_that_kept_its_data_is_not_tested() {
    let keys = with("steps.backup = 'date >$BACKUP/x'\nsteps.restore = 'true'");
    let changes = [
        ("nodes = 1", &*keys),
        ("data = json", "os.chdir('/var/tmp')\ndata = json"),
    ];
    run(
        STORE,
        &changes,
        "--only backups",
        3,
        &["NOT TESTED", "correct the step wipe"],
    );
}

#[test]
fn a_migration_that_is_not_atomic_is_found() {
    let keys = with("operations.upgrade-from.bug = 'old'");
    let migration = "if bug != 'old' and Path('wal').exists() and not Path('v2').exists():
    text = Path('wal').read_text()
    Path('wal.new').write_text(text)
    Path('v2').touch()
data = json";
    let changes = [
        ("nodes = 1", &*keys),
        ("> 2000", "> 1e9"),
        ("data = json", migration),
        ("wal.new", "wal"),
    ];
    finds(
        STORE,
        &changes,
        "full-upgrade",
        &[
            "started on the new version",
            "`truncate wal`",
            "n1 ran build",
        ],
    );
}

#[test]
fn a_conversion_needs_a_clean_stop_and_must_succeed() {
    let keys =
        with("operations.upgrade-from.bug = 'old'\nsteps.upgrade = 'set -e; true; echo done'");
    let ignores = "import signal
signal.signal(signal.SIGTERM, signal.SIG_IGN)
signal.signal(signal.SIGINT, lambda *_: os._exit(0))
data = json";
    let changes = [
        ("nodes = 1", &*keys),
        ("data = json", ignores),
        ("process.run", "process.stop-signal = 'INT'\nprocess.run"),
        ("true; echo", "false; echo"),
    ];
    for (count, code, part) in [
        (2, 2, "process.stop-signal"),
        (3, 0, "HELD"),
        (4, 2, "failed to do the step upgrade"),
    ] {
        let only = "--only rolling-upgrade";
        run(STORE, &changes[..count], only, code, &[part]);
    }
    let without_step = with("operations.upgrade-from.bug = 'old'");
    let changes = [("nodes = 1", &*without_step), changes[1]];
    let only = "--only rolling-upgrade";
    run(STORE, &changes, only, 0, &["did not stop cleanly"]);
}

#[test]
fn an_upgrade_that_changes_nothing_is_not_tested() {
    let keys = with("options.version = '2'\nsteps.version = 'echo 2'");
    let only = "--only rolling-upgrade --upgrade-from version=1";
    run(
        STORE,
        &[("nodes = 1", &keys)],
        only,
        2,
        &["NOT TESTED", "n1 ran only 2"],
    );
}

#[test]
fn an_action_crashes_at_its_own_points_and_must_take_effect() {
    let keys = with(
        "operations.actions.compact = 'curl -sf $ADDRESS:$PORT/compact'\nexplore.proofs.compact = 'test -e snapshot'",
    );
    let changes = [
        ("nodes = 1", &*keys),
        ("> 2000", "> 1e9"),
        (
            "with lock:",
            "with lock:\n            if self.path == '/compact': compact()",
        ),
        ("\"none\"", "'truncates-first'"),
    ];
    finds(
        STORE,
        &changes,
        "actions",
        &["ran the action compact", "`truncate wal`"],
    );
    run(
        STORE,
        &changes[..2],
        "--only actions",
        2,
        &["never took effect", "its proof fails"],
    );
}

#[test]
fn an_action_that_a_crash_interrupts_is_finished_before_writes_are_demanded() {
    let keys = with("operations.actions.move = 'curl -sf $ADDRESS:$PORT/move'");
    let moves = "with lock:
            if self.path == '/move':
                Path('moving').write_text('x')
                Path('moving').unlink()
            if self.command == 'PUT' and Path('moving').exists(): return self.send_error(503)";
    let changes = [
        ("nodes = 1", &*keys),
        ("> 2000", "> 1e9"),
        ("with lock:", moves),
    ];
    let parts = ["HELD", "with a crash inside", "crash points were hit"];
    run(STORE, &changes, "--only actions", 0, &parts);
}

/// All nodes forward to the first, and the list of members is a directory beside the system file.
fn with_members(last: (&'static str, &'static str)) -> [(&'static str, &'static str); 4] {
    let forwards = "if os.environ['INDEX'] != '1':
            first = 'http://' + os.environ['ENDPOINTS'].split(',')[0] + self.path
            body = urllib.request.urlopen(urllib.request.Request(first, body, method=self.command)).read()
            return self.wfile.write(b'HTTP/1.1 200 OK\\r\\nContent-Length: %d\\r\\n\\r\\n%s' % (len(body), body))
        with lock:";
    let keys =
        "nodes = 3\nclient.forwards = true\nexplore = { recovery = '8s', failover = 'manual' }
steps.leads = '[ $INDEX = 1 ]'
steps.form = { here = true, run = 'rm -rf m; mkdir m; cd m; touch $NODES' }
steps.leave = { here = true, run = 'rm -f m/$NODE' }
steps.join = { here = true, run = 'touch m/$NODE' }
steps.members = { here = true, run = 'ls m' }";
    [IMPORTS, ("nodes = 1", keys), ("with lock:", forwards), last]
}

#[test]
fn nodes_that_have_left_need_no_final_reads() {
    let changes = with_members(("client.forwards = true", "client.final-reads = 'each-node'"));
    run(STORE, &changes, "--only grow-and-shrink", 0, &["HELD"]);
}

#[test]
fn a_kill_of_all_members_is_one_of_all_nodes_while_a_node_has_left() {
    let forgets = (
        "data = json",
        "Path('wal').unlink(missing_ok=True)\ndata = json",
    );
    let excepts =
        "recovery = '8s', claims = ['no-lost-writes'], except-after.no-lost-writes = 'kill:all',";
    let mut changes = with_members(forgets).to_vec();
    changes.extend([("> 2000", "> 1e9"), ("recovery = '8s',", excepts)]);
    let place = run(STORE, &changes, "--plan --only replace-members", 0, &[]);
    // The store also forgets after a kill of one node, which its file does not allow.
    let settings = "system = 'system.toml'\npurpose = 'standard'\nexpect.no-lost-writes = 'held'\nload = { workload = 'register', rate = 60, writes-per-key = 2, time = '5m', until-recovered = true }";
    let fault = "kind = 'operations', target = 'random', at = '1s', procedures = ['replace'], under = ['outage'], quorum = false, time = '1s'";
    place.file("t.toml", &trial(settings, &[fault]));
    let said = place.lab_says(0, "run t.toml");
    has(&said, &["OBSERVED", "after a kill of all nodes"]);
}

#[test]
fn a_member_that_does_not_start_while_another_has_yet_to_join_has_crashed() {
    let steps = "run = 'touch m/$NODE; curl -fX PUT -d $INDEX $LEADER_ADDRESS:$PORT/joining' }
steps.joined = { here = true, run = 'curl -fX PUT -d 0 $LEADER_ADDRESS:$PORT/joining' }";
    let mut changes = with_members(("run = 'touch m/$NODE' }", steps)).to_vec();
    // A correct server may exit unless it reaches that node.
    let needs_it = "import socket
if new := data.get('/joining'):
    peer = os.environ['ADDRESSES'].split()[new - 1], int(os.environ['PORT'])
    socket.create_connection(peer, 1).close()
os.fsync(log)";
    changes.extend([
        ("os.fsync(log)", needs_it),
        ("1).close()", "1).close()\n    sys.exit('unknown peer')"),
    ]);
    let parts = ["n1 never starts again", "unknown peer"];
    finds(STORE, &changes, "replace-members", &parts);
}

#[test]
fn a_driver_that_shuns_a_replaced_node_accuses_no_one() {
    let client = format!(
        "client.program = ['python3', '-c', '''
import http.client, json, os, sys
sys.path.insert(0, '{}/examples/clients')
import schism
removed = set()
class Client:
    def __init__(self, node, run): self.node = node
    def read(self, key, method='GET', body=None):
        if not os.path.exists('m/' + self.node.name): removed.add(self.node.name)
        if self.node.name in removed: raise schism.Fail('it has left')
        link = http.client.HTTPConnection(self.node.address, self.node.port, timeout=2)
        link.request(method, '/' + key, body)
        return json.load(link.getresponse())
    def write(self, key, value): self.read(key, 'PUT', b'%d' % value)
schism.serve(Client, clients=100)
''']",
        env!("CARGO_MANIFEST_DIR")
    );
    let http = &STORE.1[STORE.1.find("[client.http]").unwrap()..];
    let [imports, keys, forwards, _] = with_members(("", ""));
    let changes = [imports, keys, forwards, (http, &client)];
    run(STORE, &changes, "--only replace-members", 0, &["HELD"]);
}

#[test]
fn members_must_agree_and_a_removal_must_show() {
    let mut changes = with_members(("'ls m'", "'ls m | head -n $((9 - 2 * INDEX))'"));
    finds(
        STORE,
        &changes,
        "grow-and-shrink",
        &["Member disagreement", "n1 lists n1, n2, n3, n4"],
    );
    changes[3] = ("rm -f m/$NODE", "true");
    run(
        STORE,
        &changes,
        "--only replace-members",
        2,
        &["NOT TESTED", "shows no change"],
    );
}

#[test]
fn a_link_that_holds_data_stops_commits_until_it_is_healed() {
    let place = run(RAFT, &[], "--plan", 0, &[]);
    let fault = "kind = 'hold', target = 'followers', at = '2s', for = '3s'";
    for (more, code, part) in [
        ("", 0, "hold, fast"),
        (", pass-bytes = 999999999", 3, "got no data to hold"),
    ] {
        let settings = "system = 'system.toml'\nload = { workload = 'register', time = '9s', rate = 30, timeout = '1s' }";
        place.file("t.toml", &trial(settings, &[&format!("{fault}{more}")]));
        let said = place.lab_run(code, "run t.toml");
        assert!(said.contains(part), "{said}");
        // No write can commit while both followers get no data.
        assert!(code != 0 || said.contains("answered     in "), "{said}");
    }
}

#[test]
fn a_restored_follower_that_cannot_lead_is_found() {
    let keys = "steps.backup = 'cp *.json $BACKUP'\nsteps.restore = 'cp $BACKUP/* .; touch restored'\nsteps.leads";
    let healthy = ("steps.leads", keys);
    let led = ["a follower of a restored cluster then led it"];
    run(RAFT, &[healthy], "--only backups --verbose", 0, &led);
    // It exits if it becomes the leader after it has followed another one.
    let changes = [
        healthy,
        (
            "        ok = at <",
            "        if m['commit']: open('followed', 'a').close()\n        ok = at <",
        ),
        (
            "    if path == \"/leader\"",
            "    if os.path.exists('restored') and os.path.exists('followed'): os._exit(1)\n    if path == \"/leader\"",
        ),
    ];
    let parts = ["A restored cluster did not work", "then crashed"];
    run(RAFT, &changes, "--only backups", 1, &parts);
}

#[test]
fn a_backup_waits_for_a_leader_that_is_not_yet_known() {
    let keys = "steps.backup = 'echo $NODE >$BACKUP/from; cp *.json $BACKUP'\nsteps.restore = 'cp $BACKUP/* .'\nsteps.state = 'echo 1 $(cat from)'\n\
                steps.leads = \"echo >>/run/asked; [ $(($(wc -l </run/asked) % 3)) = 0 ] && curl";
    run(
        RAFT,
        &[("steps.leads = \"curl", keys)],
        "--only backups",
        0,
        &["restored each"],
    );
}
