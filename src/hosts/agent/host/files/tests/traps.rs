//! Crash points, in several languages and beside other faults.

use std::sync::Arc;

use rustix::process::Signal;

use super::*;
use crate::hosts::ClockOrder;
use crate::hosts::agent::Job;
use crate::hosts::agent::files::Visited;
use crate::hosts::agent::host::job::{Running, Stage};
use crate::procfs;

/// The program replaces `state`, and then prints a line.
fn loses_its_rename(file: &str, source: &str, build: &str, run: &str) {
    let host = Host::new();
    fs::write(host.place.path().join(file), source).unwrap();
    shell(host.place.path(), build);
    host.arm(Side::After, Call::Rename);
    let mut program = host.launch(&format!("printf old >first; mv first state; {run}"), false);
    assert_eq!(host.hit().point.to_string(), "rename state.tmp");
    assert_eq!(
        host.points(),
        ["fsync", "rename", "create", "write"].map(|call| format!("{call} state.tmp"))
    );
    assert_eq!(host.read("state").unwrap(), "new");
    assert_eq!(
        host.cut(Survival::Nothing).words,
        "the rename of state.tmp was undone"
    );
    assert_eq!(host.read("state").unwrap(), "old");
    assert_eq!(host.read("state.tmp").unwrap(), "new");
    assert_eq!(program.line(), None);
}

#[test]
fn a_child_process_in_c_is_trapped() {
    let source = r#"#include <stdio.h>
        #include <unistd.h>
        int main(void) {
            if (fork()) return 0;
            FILE *file = fopen("state.tmp", "w");
            fputs("new", file); fflush(file); fsync(fileno(file));
            rename("missing", "state"); rename("state.tmp", "."); rename("state.tmp", "state");
            puts("done");
        }"#;
    loses_its_rename("main.c", source, "cc main.c", "../a.out");
}

#[test]
fn static_go_is_trapped() {
    let source = r#"package main
        import "os"
        func main() {
            file, _ := os.Create("state.tmp")
            file.WriteString("new"); file.Sync(); os.Rename("state.tmp", "state")
            os.Stdout.WriteString("done\n")
        }"#;
    loses_its_rename(
        "main.go",
        source,
        "CGO_ENABLED=0 go build main.go",
        "../main",
    );
}

#[test]
#[ignore = "needs /usr/bin/javac"]
fn the_jvm_is_trapped() {
    let source = r#"import java.io.*;
        class Main { public static void main(String[] none) throws Exception {
            var file = new FileOutputStream("state.tmp");
            file.write("new".getBytes()); file.getChannel().force(false);
            new File("state.tmp").renameTo(new File("state"));
            System.out.println("done");
        } }"#;
    loses_its_rename(
        "Main.java",
        source,
        "javac Main.java",
        "java -XX:-UsePerfData -cp .. Main",
    );
}

#[test]
fn a_released_call_fails_or_goes_on() {
    let host = Host::new();
    let mut python = host.python();
    for (fails, result) in [(true, "5"), (false, "ok")] {
        host.arm(Side::Before, Call::Fsync);
        python.send("put('wal', b'a', then=fsync)");
        assert_eq!(host.hit().neighbour.unwrap().to_string(), "write wal");
        host.order(Order::Release { fails });
        assert_eq!(python.line().unwrap(), result);
    }
    host.arm(Side::Before, Call::Write);
    assert!(
        host.ask::<Option<Hit>>(Order::Await(Duration::ZERO))
            .is_none()
    );
    python.run("put('wal', b'b')");
    host.cut(Survival::Nothing);
    assert_eq!(host.read("wal").unwrap(), "aa");
}

#[test]
fn all_threads_freeze_and_a_kill_makes_nothing_durable() {
    let host = Host::new();
    let mut python = host.python();
    python.run("import _thread; [_thread.start_new_thread(lambda: [put('wal', b'a') for _ in range(10**6)], ()) for _ in range(4)]");
    let (at_any, linger) = (vec![(Side::After, Call::Write)], Duration::from_millis(20));
    host.order(Order::Arm(Trap {
        at_any,
        linger,
        ..Trap::default()
    }));
    host.hit();
    for thread in procfs::threads(python.id) {
        assert!(matches!(procfs::state(thread), Some('t' | 'D')));
    }
    procfs::signal(python.id, Signal::KILL);
    assert_eq!(python.line(), None);
    host.python().run("stat('wal')");
    host.cut(Survival::Nothing);
    assert_eq!(host.read("wal"), None);
}

#[test]
fn steps_logs_and_pid_files_have_no_points() {
    let host = Host::new();
    host.arm(Side::Before, Call::Write);
    let mut step = host.launch("exec python3 -BSuc \"$PYTHON\"", true);
    step.run("put('config', b'a'); step = getpid()");
    step.run("fork() and _exit(0)");
    step.run("while path.exists(f'/proc/{step}'): sched_yield()");
    step.run("put('declared', b'a', then=fsync); put('server.pid', b'1')");
    step.send("put('wal', b'a')");
    assert_eq!(host.hit().point.to_string(), "write wal");
    assert_eq!(host.points(), ["create wal", "write wal"]);
    host.cut(Survival::Nothing);
    assert_eq!(
        shell(&host.data(), "echo *; cat config"),
        "config declared server.pid\na"
    );
}

#[test]
fn a_library_that_a_server_unpacks_has_no_points() {
    let host = Host::new();
    let mut python = host.python();
    python.run(
        r"[put(name, b'\x7fELF..', then=fsync) for name in ['libzip1.so', 'libzip2.so', '3.tmp']]",
    );
    assert_eq!(
        host.points(),
        ["fsync", "create", "write"].map(|call| format!("{call} *.tmp"))
    );
}

#[test]
fn a_watched_server_can_have_a_wrong_clock_and_a_slow_disk() {
    let host = Host::new();
    let mut python = host.python();
    python.run("import time; tomorrow = time.time() + 80000");
    let find = format!("pid={}\n", python.id);
    let jobs = [
        Job::Clock {
            find: find.clone(),
            order: ClockOrder {
                ahead_ms: 86_400_000,
                ..ClockOrder::default()
            },
        },
        Job::SlowSync {
            find,
            by: Duration::from_millis(5),
        },
    ]
    .map(|job| {
        let running = Arc::new(Running::new(LIMIT));
        host.tracer.start(job, Arc::clone(&running)).unwrap();
        running.reach(Stage::InForce, LIMIT).unwrap();
        running
    });
    host.arm(Side::After, Call::Fsync);
    python.send("assert time.time() > tomorrow; put('wal', b'a', then=fsync)");
    host.hit();
    for job in jobs {
        job.end();
        assert!(job.reach(Stage::Undone, LIMIT).unwrap().is_some());
    }
    host.order(Order::Release { fails: false });
    assert_eq!(python.line().unwrap(), "ok");
    python.run("assert time.time() < tomorrow; put('wal', b'b')");
    assert_eq!(
        host.cut(Survival::Nothing).words,
        "1 write to wal was undone"
    );
}

/// The points of a program in C that has run so often.
fn visited(source: &str, runs: usize) -> std::vec::IntoIter<Visited> {
    let host = Host::new();
    fs::write(host.place.path().join("main.c"), source).unwrap();
    shell(host.place.path(), "cc -w main.c");
    for _ in 0..runs {
        assert_eq!(host.launch("../a.out", false).line(), None);
    }
    host.watched().points.into_iter()
}

#[test]
fn commits_are_told_apart_across_restarts_and_idle_calls_are_no_points() {
    let source = r#"#include <fcntl.h>
        #include <unistd.h>
        void commit(int file) { write(file, "schism-0123abcd-r1", 18); fsync(file); }
        void finish(int file) { commit(file); }
        int main(void) {
            close(creat("probe", 0600)); unlink("probe");
            int file = open("log", O_WRONLY | O_CREAT | O_APPEND, 0600);
            commit(file); commit(file); finish(file);
            fsync(file); write(file, "", 0);
            write(open("note", O_WRONLY | O_CREAT, 0600), "hello", 5);
        }"#;
    let all = visited(source, 3);
    let mut all = Vec::from_iter(
        all.map(|one| format!("{} {} {}", one.site.point, one.count, one.holds_data)),
    );
    all.sort();
    assert_eq!(
        all,
        [
            "create log 1 true",
            "create note 1 false",
            "fsync log 3 true",
            "fsync log 6 true",
            "write log 9 true",
            "write note 3 false"
        ]
    );
}

#[test]
fn a_commit_after_those_of_a_long_start_is_a_point_of_its_own() {
    let source = r#"#include <fcntl.h>
        #include <unistd.h>
        void commit(int file, int depth) {
            if (depth) commit(file, depth - 1);
            else { write(file, "x", 1); fsync(file); }
        }
        int main(void) {
            int file = open("log", O_WRONLY | O_CREAT | O_APPEND, 0600);
            for (int depth = 0; depth < 20; depth++) commit(file, depth);
        }"#;
    let all = visited(source, 1);
    let syncs = all.filter(|one| one.site.point.call == Call::Fsync);
    let mut counts = Vec::from_iter(syncs.map(|one| one.count));
    counts.sort_unstable();
    // Those beyond the limit share one point.
    assert_eq!(counts, [[1; 16].as_slice(), &[4]].concat());
}

#[test]
fn a_commit_is_one_point_in_children_that_were_forked_at_any_depth() {
    let source = r#"#include <fcntl.h>
        #include <unistd.h>
        #include <sys/wait.h>
        void spawn(int file, int depth) {
            if (depth) return spawn(file, depth - 1);
            if (!fork()) { write(file, "x", 1); fsync(file); _exit(0); }
            wait(0);
        }
        int main(void) {
            int file = open("log", O_WRONLY | O_CREAT | O_APPEND, 0600);
            for (int depth = 0; depth < 5; depth++) spawn(file, depth);
        }"#;
    let all = visited(source, 1);
    let syncs = all.filter(|one| one.site.point.call == Call::Fsync);
    assert_eq!(Vec::from_iter(syncs.map(|one| one.count)), [5]);
}
