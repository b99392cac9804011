//! The times of files under a wrong clock.

use std::os::unix::fs::MetadataExt;
use std::sync::Arc;

use super::*;
use crate::hosts::ClockOrder;
use crate::hosts::agent::Job;
use crate::hosts::agent::host::job::{Running, Stage};

const DAY: i64 = 86_400;

fn set_clock(tracer: &tracer::Handle, process: i32, days: i64) -> Arc<Running> {
    let running = Arc::new(Running::new(10 * LIMIT));
    let job = Job::Clock {
        find: format!("pid={process}; "),
        order: ClockOrder {
            ahead_ms: days * DAY * 1000,
            ..ClockOrder::default()
        },
    };
    tracer.start(job, Arc::clone(&running)).unwrap();
    running.reach(Stage::InForce, LIMIT).unwrap();
    running
}

fn days_ahead(seconds: i64) -> i64 {
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    (seconds - now.cast_signed() + DAY / 2).div_euclid(DAY)
}

#[track_caller]
fn assert_ahead(host: &Host, names: &str, days: i64) {
    for name in names.split(' ') {
        let file = host.data().join(name).symlink_metadata().unwrap();
        assert_eq!(days_ahead(file.mtime()), days, "{name}");
    }
}

fn changes_follow(host: &Host, tracer: &tracer::Handle, python: &mut Program, days: i64) {
    python.run("import time; [mkdir(name) for name in ('from', 'to', 'emptied', 'idle')]");
    python.run("[put(name, b'old') for name in 'old written cut touched chosen mapped from/f emptied/f'.split()]");
    let clock = set_clock(tracer, python.id, days);
    // The kernel's clock for files is up to a tick behind.
    python.run("time.sleep(0.02); put('old', b'', then=fsync); chmod('old', 0o600); listdir('idle'); rename('from/f', 'to/f')");
    python.run("put('new', b''); mkdir('made'); symlink('old', 'link'); unlink('emptied/f'); truncate('cut', 1); utime('touched')");
    python.run("put('written', b'x'); put('written', b'y', then=fsync); utime('chosen', (0, time.time() + 86400))");
    python.run("m = mmap.mmap(open('mapped', 2), 0); m[0] = 120; m.flush()");
    clock.end();
    clock.reach(Stage::Undone, LIMIT).unwrap();
    python.run("put('later', b'x')");
    assert_ahead(
        host,
        "new made link emptied from to cut touched written mapped",
        days,
    );
    assert_ahead(host, "chosen", days + 1);
    assert_ahead(host, "old idle to/f later", 0);
}

#[test]
fn changed_files_keep_the_wrong_time_and_the_model_follows() {
    for days in [-7, 7] {
        let host = Host::new();
        changes_follow(&host, &host.tracer, &mut host.python(), days);
        assert_eq!(host.cut(Survival::Names).untested, None);
        assert_ahead(&host, "new written", days);
    }
}

#[test]
fn files_get_the_wrong_time_also_if_they_are_not_watched() {
    let host = Host::new();
    let mut command = host.command("sh");
    command.args(["-c", PYTHON_LOOP]).current_dir(host.data());
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    changes_follow(&host, &tracer::spawn(), &mut Program::of(&mut child), -7);
    assert!(child.wait().unwrap().success());
}

#[test]
fn a_restart_has_the_wrong_clock_at_once_and_a_lost_write_loses_its_time() {
    let host = Host::new();
    let source =
        "#include <stdio.h>\n#include <time.h>\nint main(void) { printf(\"%ld\\n\", time(0)); }";
    fs::write(host.place.path().join("now.c"), source).unwrap();
    shell(host.place.path(), "cc -o now now.c");
    let mut python = host.python();
    python.run("put('lost', b'a', then=fsync)");
    set_clock(&host.tracer, python.id, -7);
    python.run("put('synced', b'a', then=fsync); put('lost', b'b'); put('lost', b'c')");
    assert_eq!(
        host.cut(Survival::Nothing).words,
        "2 writes to lost were undone"
    );
    for _ in 0..20 {
        let shown = host.launch("exec ../now", false).line().unwrap();
        assert_eq!(days_ahead(shown.parse().unwrap()), -7);
    }
    host.python().run("put('restarted', b'a')");
    assert_ahead(&host, "synced restarted", -7);
    assert_ahead(&host, "lost", 0);
}
