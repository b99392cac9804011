//! Reboots, large files, and servers that need more than plain calls.

use std::os::unix::fs::{FileExt, MetadataExt};

use super::*;
use crate::hosts::agent::files::Uring;

#[test]
fn a_reboot_removes_only_what_traced_processes_had_in_memory() {
    let host = Host::new();
    let run = host.place.path().join("run");
    shell(host.place.path(), "mkdir run; : >run/foreign");
    assert_eq!(
        host.launch("mkdir ../run/made; : >../run/marker", true)
            .line(),
        None
    );
    let mut python = host.python();
    python.run("chdir('../run'); put('foreign', b'x'); mkdir('d'); put('d/f', b'x'); rename('d', 'e'); mkfifo('made/pipe')");
    python.run("import socket, calls; socket.socket(socket.AF_UNIX).bind('socket')");
    python.send("print(calls.call('shmget', 0, 9, 0o600), calls.call('semget', 0, 1, 0o600), calls.call('msgget', 0, 0o600))");
    let ids = python.line().unwrap();
    let count = || {
        let listed = ["shm", "sem", "msg"]
            .into_iter()
            .zip(ids.split(' '))
            .filter(|(kind, id)| {
                let table = fs::read_to_string(format!("/proc/sysvipc/{kind}")).unwrap();
                table
                    .lines()
                    .any(|line| line.split_whitespace().nth(1) == Some(id))
            });
        listed.count()
    };
    assert_eq!(count(), 3);
    host.cut(Survival::Nothing);
    assert_eq!(
        (count(), &*shell(&run, "echo * */*")),
        (0, "foreign made */*\n")
    );
}

#[test]
fn a_reboot_removes_only_the_message_queues_that_traced_processes_made() {
    let host = Host::new();
    let names = ["own", "foreign"].map(|name| format!("schism-{}-{name}", std::process::id()));
    let open = |name: &str| {
        format!("import calls, os; calls.call('mq_open', b'{name}', os.O_CREAT, 0o600, 0)")
    };
    let mut untraced = host.command("/usr/bin/python3");
    assert!(
        untraced
            .args(["-Bc", &open(&names[1])])
            .status()
            .unwrap()
            .success()
    );
    names.iter().for_each(|name| host.python().run(&open(name)));
    host.cut(Survival::Nothing);
    let names = names.map(|name| std::ffi::CString::new(name).unwrap());
    let are_gone = names.each_ref().map(|name| sys::lacks_queue(name));
    names.iter().for_each(|name| sys::remove_queue(name));
    assert_eq!(are_gone, [true, false]);
}

#[test]
fn restored_files_keep_their_times_and_attributes() {
    let host = Host::new();
    let mut python = host.python();
    python.run("mkdir('d'); [put(name, b'old') for name in 'fgh']; setxattr('f', 'user.a', b'x'); symlink('f', 's')");
    shell(&host.data(), "chmod 600 f; touch -hd 2001-01-01 . *");
    host.order(Order::Settle);
    let about = || shell(&host.data(), "stat -c '%n %a %y' . *");
    let before = about();
    python.run("rename('h', 'f'); put('g', b'x'); utime('g'); chmod('g', 0o700); put('g', b'y'); rmdir('d'); unlink('s')");
    assert_eq!(host.cut(Survival::Nothing).untested, None);
    assert_eq!(about(), before);
    host.python().run("assert getxattr('f', 'user.a') == b'x'");
}

#[test]
fn a_map_of_a_terabyte_costs_only_its_data() {
    let host = Host::new();
    let mut python = host.python();
    python.run("f = open('f', O_CREAT | 2); ftruncate(f, 1 << 40); m = mmap.mmap(f, 0)");
    python.run("m[-2:] = b'ab'; m.flush(); m[-1:] = b'c'; unlink('f')");
    assert_eq!(host.cut(Survival::Nothing).untested, None);
    let (file, mut end) = (fs::File::open(host.data().join("f")).unwrap(), [0; 2]);
    file.read_exact_at(&mut end, (1 << 40) - 2).unwrap();
    assert_eq!(&end, b"ab");
    assert!(file.metadata().unwrap().blocks() < 10_000);
}

#[test]
fn io_uring_is_refused_at_first_and_named_if_it_writes_a_file() {
    let host = Host::new();
    let mut python = host.python();
    python.send("import calls; calls.ring_write(pipe()[1], b'x')");
    assert_eq!(python.line().unwrap(), libc::ENOSYS.to_string());
    assert_eq!(host.watched().uring, Uring::Refused);
    host.order(Order::AllowUring);
    python.run(
        "r, w = pipe(); calls.ring_write(w, b'x'); assert read(r, 1) == b'x'; put('wal', b'a')",
    );
    assert_eq!(
        (host.cut(Survival::Nothing).untested, host.read("wal")),
        (None, None)
    );
    host.python()
        .run("import calls; put('wal', b'a', then=lambda f: calls.ring_write(f, b'b'))");
    assert_eq!(
        host.cut(Survival::Nothing).untested.unwrap(),
        "schism cannot undo what io_uring does to wal"
    );
    assert_eq!(host.read("wal").unwrap(), "ab");
}

#[test]
fn a_call_that_cannot_be_undone_is_named_with_its_file() {
    let host = Host::new();
    host.python().run(
        "import calls; f = open('wal', O_CREAT | 2); calls.aio((1, f, b'aa', 0), (1, f, b'b', 1))",
    );
    assert_eq!(
        host.cut(Survival::Nothing).untested.unwrap(),
        "schism cannot undo what io_submit did to wal"
    );
    assert_eq!(host.read("wal").unwrap(), "ab");
}

#[test]
fn a_program_with_a_file_as_its_output_is_followed() {
    let host = Host::new();
    fs::write(host.data().join("wal"), "a").unwrap();
    host.python().run("system('echo b >>wal')");
    assert_eq!(
        host.cut(Survival::Nothing).words,
        "1 write to wal was undone"
    );
}

#[test]
#[cfg(target_arch = "x86_64")]
fn a_32_bit_program_runs_and_is_named() {
    let host = Host::new();
    let source = r#"static void call(int n, int a, const char *b, int c) { asm volatile("int $128" : "+a"(n) : "b"(a), "c"(b), "d"(c)); }
        void _start(void) { call(4, 1, "up\n", 3); call(1, 0, 0, 0); }"#;
    fs::write(host.place.path().join("old.c"), source).unwrap();
    shell(host.place.path(), "cc -m32 -static -nostdlib -o old old.c");
    assert_eq!(host.launch("../old", false).line().unwrap(), "up");
    assert_eq!(
        host.cut(Survival::Nothing).untested.unwrap(),
        "schism cannot trace old, which is a 32-bit program"
    );
}
