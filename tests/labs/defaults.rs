//! Bugs that need the default run's pace, loads and clocks. Each store also runs without its bug.

use crate::support::place::Place;
use crate::support::program::{has, output};

pub(crate) const STORE: (&str, &str) = (
    include_str!("crashes/store.py"),
    include_str!("crashes/system.toml"),
);
pub(crate) const RAFT: (&str, &str) = (
    include_str!("../../track-record/power/stores/raft.py"),
    include_str!("../../track-record/power/own-raft.toml"),
);
pub(crate) const IMPORTS: (&str, &str) = (
    "import json\n",
    "import json, select, time, urllib.request\n",
);

/// Each change is to the server or to its system file.
#[track_caller]
pub(crate) fn run(
    files: (&str, &str),
    changes: &[(&str, &str)],
    arguments: &str,
    code: i32,
    parts: &[&str],
) -> Place {
    let place = Place::new("defaults");
    let system = files.1.replace(
        "image.program = \"server\"",
        "upload.'store.py' = 'store.py'",
    );
    let mut texts = [
        files.0.to_owned(),
        system.replace("\"server --id", "\"python3 store.py --id"),
    ];
    for (old, new) in changes {
        let text = texts.iter_mut().find(|text| text.contains(old)).expect(old);
        *text = text.replacen(old, new, 1);
    }
    place.file("store.py", &texts[0]);
    place.file("system.toml", &texts[1]);
    let said = place.lab_says(code, &format!("run system.toml {arguments}"));
    has(&said, parts);
    place
}

/// The last change is the bug.
#[track_caller]
pub(crate) fn finds(files: (&str, &str), changes: &[(&str, &str)], trial: &str, parts: &[&str]) {
    let only = format!("--only {trial}");
    run(files, changes, &only, 1, parts);
    run(files, &changes[..changes.len() - 1], &only, 0, &["HELD"]);
}

#[test]
fn a_server_that_waits_for_its_clock_after_a_restart_does_not_recover() {
    let changes = [
        IMPORTS,
        (
            "nodes = 1",
            "nodes = 1\nexplore = { survives = ['clock'], recovery = '3s' }",
        ),
        (
            "data = json",
            "open('born', 'a').close()\nearly = os.stat('born').st_mtime - time.time()\ndata = json",
        ),
        (
            "with lock:",
            "if early > 60 and self.command == 'PUT' and time.time() < os.stat('born').st_mtime: return self.send_error(503)\n        with lock:",
        ),
    ];
    finds(
        STORE,
        &changes,
        "clock-stays-back",
        &["No write succeeded after healing"],
    );
}

#[test]
fn an_abandoned_write_that_removes_the_old_value_is_found() {
    const CLIENT: &str = "client.program = ['python3', '-c', '''
import http.client, json, sys
sys.path.insert(0, 'LIBRARY')
import schism
class Client:
    def __init__(self, node, run): self.link = http.client.HTTPConnection(node.address, node.port)
    def read(self, key, method='GET', body=None):
        self.link.request(method, '/' + key, body)
        return json.load(self.link.getresponse())
    def write(self, key, value): self.read(key, 'PUT', b'%d' % value)
schism.serve(Client, clients=20)
''']";
    let program = CLIENT.replace(
        "LIBRARY",
        concat!(env!("CARGO_MANIFEST_DIR"), "/examples/clients"),
    );
    let http = &STORE.1[STORE.1.find("[client.http]").unwrap()..];
    for client in [http, &program] {
        let changes = [
            IMPORTS,
            (http, client),
            (
                "with lock:",
                "if self.command == 'PUT' and (not body or select.select([self.connection], [], [], 0.01)[0]): return None\n        with lock:",
            ),
            ("return None", "return data.pop(self.path, None)"),
        ];
        finds(STORE, &changes, "abandoned-writes", &["VIOLATED"]);
    }
}

#[test]
fn large_values_reach_a_compaction_and_a_pass_says_if_none_came() {
    let changes = [
        ("> 2000", "> 5e6"),
        (
            "json.loads(body or \"null\")",
            "json.loads(body or \"null\") if len(body) < 99 else body.decode()",
        ),
    ];
    run(
        STORE,
        &changes,
        "--only large-values --options bug=truncates-first",
        1,
        &["were lost", "`truncate wal`"],
    );
    let place = run(
        STORE,
        &changes,
        "--only crash-points --time 30s",
        0,
        &["No file was ever replaced"],
    );
    let page = place.read("runs/latest/report.html");
    has(&page, &["fsync wal", "survived"]);
}

/// The other nodes pass their requests to the first, unless they have a bug.
pub(crate) const FORWARDS: (&str, &str) = ("with lock:", "if os.environ['INDEX'] != '1':
            if False: return self.send_error(503)
            first = 'http://' + os.environ['ENDPOINTS'].split(',')[0] + self.path
            body = urllib.request.urlopen(urllib.request.Request(first, body, method=self.command)).read()
            return self.wfile.write(b'HTTP/1.1 200 OK\\r\\nContent-Length: %d\\r\\n\\r\\n%s' % (len(body), body))
        with lock:");
pub(crate) const RESTARTS: (&str, &str) = (
    "data = json",
    "has_restarted = Path('wal').exists()\ndata = json",
);

#[test]
fn a_node_that_refuses_one_old_key_has_not_recovered_if_another_serves_it() {
    let refuses = "has_restarted and self.path.endswith('-r1')";
    let (one, all) = (
        format!("if {refuses} and os.environ['INDEX'] == '3'"),
        format!("if {refuses}: return self.send_error(503)\n        body = self.rfile"),
    );
    let changes = |bug| {
        let nodes = ("nodes = 1", "nodes = 3\nexplore.recovery = '8s'");
        [IMPORTS, nodes, RESTARTS, FORWARDS, bug]
    };
    let lapse = "n3 still serves no reads of \"r1\", unlike n1";
    finds(STORE, &changes(("if False", &one)), "all-killed", &[lapse]);
    // Then the client's read may be at fault.
    let changes = changes(("body = self.rfile", &all));
    let why = "final reads failed on n1, n2, n3";
    run(STORE, &changes, "--only all-killed", 2, &[why]);
}

#[test]
fn a_node_that_no_longer_serves_is_found_although_the_others_do() {
    let changes = [
        IMPORTS,
        (
            "nodes = 1",
            "nodes = 3\nclient.forwards = true\nexplore.recovery = '8s'",
        ),
        RESTARTS,
        FORWARDS,
        (
            "if False",
            "if has_restarted and os.environ['INDEX'] == '3' and self.command == 'PUT'",
        ),
    ];
    finds(
        STORE,
        &changes,
        "all-killed",
        &["1 node did not recover", "n3 still takes no writes"],
    );
}

#[test]
fn final_reads_slow_down_for_a_server_that_they_overload() {
    // After its second restart, a fifth read at a time makes it refuse all requests for half a second.
    let sheds = "if self.command == 'GET' and starts > 2:
            reading.append(self)
            if len(reading) > 4: refuses[0] = time.time() + 0.5
            is_refused = time.time() < refuses[0]
            time.sleep(0.01); reading.remove(self)
            if is_refused: return self.send_error(503)
        with lock:";
    let counts = "open('starts', 'a').write('x')
starts, reading, refuses = os.stat('starts').st_size, [], [0]
data = json";
    let changes = [IMPORTS, ("data = json", counts), ("with lock:", sheds)];
    run(STORE, &changes, "--only all-killed", 0, &["HELD"]);
}

#[test]
fn a_search_waits_until_a_new_cluster_can_write() {
    let place = Place::new("defaults");
    let slow =
        "if is_new and time.time() < born + 5: return self.send_error(503)\n        with lock:";
    let store = (STORE.0.replacen(IMPORTS.0, IMPORTS.1, 1))
        .replacen(
            "data = json",
            "is_new, born = not Path('wal').exists(), time.time()\ndata = json",
            1,
        )
        .replacen("with lock:", slow, 1);
    place.file("store.py", &store);
    place.file("system.toml", STORE.1);
    has(
        &place.lab_run(0, "run system.toml --time 25s --skip pause -j1"),
        &["HELD"],
    );
}

#[test]
fn a_budget_leaves_out_trials_and_names_them() {
    let parts = [
        "writes a second",
        "UNDECIDED",
        "--skip",
        "A longer --time would add",
    ];
    run(STORE, &[], "--time 1s", 2, &parts).run(2, "check latest");
}

#[test]
fn a_lab_takes_no_memory_for_its_agent_or_for_allocated_blocks() {
    let place = Place::new("memory");
    let show = "\"fallocate -l 300M big; stat -c 'big %s %b' big; ls /var/lib/schism/bin; exec python3 store.py";
    place.file("store.py", STORE.0);
    place.file("system.toml", &STORE.1.replace("\"python3 store.py", show));
    // The nodes of a lab have a /tmp of their own, which hides this copy.
    let script =
        "cp \"$0\" .; ./schism run system.toml --only power-loss >&2; cat runs/latest/nodes/n1/*";
    let said = output(0, &mut place.shell(script));
    has(&said, &["big 314572800 8\n", "unprivileged"]);
    assert!(!said.contains("schism-agent"), "{said}");
}

#[test]
fn more_time_is_no_advice_after_the_first_failure_has_ended_a_run() {
    let place = Place::new("fail-fast");
    place.file(
        "store.py",
        &STORE.0.replace("line in whole)", "line in [])"),
    );
    place.file("system.toml", STORE.1);
    let script = "\"$0\" run system.toml --only all-killed,power-loss --fail-fast -j1";
    let said = output(1, &mut place.shell(script));
    has(&said, &["Not run     1 of 2 trials\n"]);
    has(&place.run(0, "show latest"), &["in the only trial"]);
}

#[test]
fn stale_reads_that_a_pending_write_would_block_are_found() {
    let bug = ("and a.local_reads", "and commit == len(log) - 1");
    finds(
        RAFT,
        &[bug],
        "deposed-reads",
        &["stale", "and 0 writes were sent"],
    );
}

#[test]
fn two_interrupted_elections_show_figure_8() {
    let bug = [
        ("if log[n][0] == s[\"term\"]: advance(n)", "advance(n)"),
        ("log[at + 1:]", "log[at + 1:at + 25]"),
    ];
    let only = "--only interrupted-elections --seeds 1..3 --fail-fast -j1";
    // A chain with a restart can show it too.
    run(RAFT, &bug, only, 1, &["won with"]);
}

#[test]
fn cuts_of_elections_are_proven() {
    // The trial is short by itself, since a limit of time would leave it undecided on a busy machine.
    let trial = include_str!("../../trials/standard/lab/18-interrupted-elections.toml")
        .replace("system = \"raft\"", "system = \"system.toml\"")
        .replace("\"75s\"", "\"20s\"")
        .replace("\"200s\"", "\"20s\"");
    let place = run(RAFT, &[], "--only interrupted-elections --plan", 0, &[]);
    place.file("short.toml", &trial);
    let said = place.lab_says(0, "run short.toml");
    has(&said, &["HELD", "interrupted election"]);
}

#[test]
fn an_interrupted_election_shows_a_forgotten_vote() {
    let bug = ("kv, results, match", "s['vote'] = None; kv, results, match");
    let only = "--only interrupted-elections --seeds 1..3 --fail-fast -j1";
    run(RAFT, &[bug], only, 1, &["VIOLATED", " proof "]);
    run(
        RAFT,
        &[],
        "--only interrupted-elections",
        0,
        &["HELD", "interrupted elections"],
    );
}
