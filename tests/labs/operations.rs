//! An operator's procedures: each with a planted bug, without it, and with a step that does nothing.

use crate::defaults::{IMPORTS, RAFT, STORE, finds, run};

fn with(keys: &str) -> String {
    format!("nodes = 1\n{keys}")
}

#[test]
fn a_backup_without_the_log_is_incomplete() {
    let keys = with(
        "steps.backup = 'cp wal $BACKUP; cp snapshot $BACKUP; echo $BACKUP'\nsteps.restore = 'cp $BACKUP_OUTPUT/* .'",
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
        &["Incomplete backup", "acknowledged before it", "it lacks"],
    );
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
        2,
        &["NOT TESTED", "correct the step wipe"],
    );
}

#[test]
fn a_migration_that_is_not_atomic_is_found() {
    let keys = with("explore.upgrade-from.bug = 'old'");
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
        "explore.actions.compact = 'curl -sf $ADDRESS:$PORT/compact'\nexplore.proofs.compact = 'test -e snapshot'",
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

/// All nodes forward to the first, and the list of members is a directory beside the system file.
#[test]
fn members_must_agree_and_a_removal_must_show() {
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
    let mut changes = [
        IMPORTS,
        ("nodes = 1", keys),
        ("with lock:", forwards),
        ("'ls m'", "'ls m | head -n $((9 - 2 * INDEX))'"),
    ];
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
        place.file(
            "t.toml",
            &crate::support::program::trial(settings, &[&format!("{fault}{more}")]),
        );
        let said = crate::support::program::output(
            code,
            place.command("run t.toml").envs(std::env::vars()),
        );
        assert!(said.contains(part), "{said}");
        // No write can commit while both followers get no data.
        assert!(code != 0 || said.contains("answered     in "), "{said}");
    }
}
