//! Large maps, of which a sync compares only the pages that were written.

use super::*;
use crate::procfs;

/// `m` maps the first 4 MiB of `f` at the address `a`, and its pages are protected.
fn mapped(host: &Host) -> Program {
    fs::write(host.data().join("f"), vec![b'o'; 8 << 20]).unwrap();
    let mut python = host.python();
    python.run(
        "from calls import call, ctypes, libc; N = 4 << 20; f = open('f', 2); m = mmap.mmap(f, 2 * N); \
         a = ctypes.addressof(ctypes.c_char.from_buffer(m)); store = lambda at: ctypes.memset(at, 120, 1); \
         unmap = lambda at, n: libc.munmap(ctypes.c_long(at), n); call('mremap', a, 2 * N, N, 0); fsync(f)",
    );
    python
}

#[test]
fn a_sync_secures_a_store_however_it_was_made() {
    let host = Host::new();
    #[rustfmt::skip]
    let cases = [
        ("store(a)", 1),
        ("m[0] = 121; fsync(f); store(a)", 1),
        ("[store(at) for at in range(a, a + N, 8192)]", 512),
        ("store(a); store(a + N - 1); m.flush(0, N // 2)", 2),
        ("r, w = pipe(); write(w, b'x'); readv(r, [memoryview(m)[:1]])", 1),
        ("store(a); m.madvise(mmap.MADV_DONTNEED, 0, N)", 1),
        ("store(a); m.madvise(mmap.MADV_DONTNEED, 0, N); m[0]", 1),
        ("store(a); unmap(a, 4096)", 1),
        ("store(a); call('mmap', a, N, 3, 0x11, f, 0)", 1),
        ("n = mmap.mmap(f, 0); n[N] = 120; n.close()", 1),
        ("n = mmap.mmap(f, N, offset=N); fsync(f); n[0] = 120", 1),
        ("b = call('mremap', a, 0, N, 1); store(b); unmap(b, N)", 1),
        ("call('mremap', a, N, N + 4096, 0); store(a + N); unmap(a + N, 4096)", 1),
        ("call('mprotect', a, 4096, 1); fsync(f); call('mprotect', a, 4096, 3); store(a); call('mprotect', a, 4096, 1)", 1),
        ("fork() or (store(a), _exit(0)); wait()", 1),
        ("fork() or (fsync(f), store(a), execl('/bin/true', 'true')); wait()", 1),
        ("call('fallocate', f, 3, 0, N); fsync(f); store(a)", 1),
    ];
    for (calls, count) in cases {
        let mut python = mapped(&host);
        python.run(&format!("{calls}; fsync(f); store(a + 5000)"));
        assert_eq!(host.cut(Survival::Nothing).untested, None, "{calls}");
        assert_eq!(
            host.read("f").unwrap().matches('x').count(),
            count,
            "{calls}"
        );
    }
}

#[test]
fn a_sync_secures_the_earlier_stores_of_a_process_that_goes_on_storing() {
    let host = Host::new();
    let mut python = mapped(&host);
    python.run("import time; done = mmap.mmap(-1, 1024); fork() or (fsync(f), [(store(a + 4096 * i), done.write(b'x'), time.sleep(1e-4)) for i in range(1024)], time.sleep(60), _exit(0))");
    python.run("while not done[900]: fsync(f)");
    python.run("fsync(f)");
    assert_eq!(host.cut(Survival::Nothing).untested, None);
    let left = host.read("f").unwrap();
    assert!((0..=900).all(|page| left.as_bytes()[4096 * page] == b'x'));
}

#[test]
fn a_sync_reads_only_what_was_stored_where_the_kernel_can_tell() {
    let host = Host::new();
    let mut python = mapped(&host);
    let read = || -> u64 {
        let own = std::process::id().cast_signed();
        procfs::field(own, "io", "rchar").unwrap().parse().unwrap()
    };
    python.run("n = mmap.mmap(open('f', 0), 0, prot=1); fsync(f); m[:N // 2]");
    let before = read();
    python.run("for i in range(20): store(a + 9000 * i); fsync(f)");
    let bytes = read() - before;
    let release = shell(&host.data(), "uname -r");
    let version = release.split('.').take(2).flat_map(str::parse::<u32>);
    let can_tell =
        version.ge([6, 7]) && procfs::field(python.id, "status", "Seccomp_filters").unwrap() == "1";
    // All syncs together read less than the map once.
    assert_eq!(bytes < 4 << 20, can_tell, "{bytes}");
}

#[test]
fn a_synced_change_that_no_page_table_shows_is_not_undone() {
    let host = Host::new();
    let mut python = mapped(&host);
    shell(&host.data(), "printf x 1<>f");
    python.run("fsync(f)");
    host.cut(Survival::Nothing);
    assert!(host.read("f").unwrap().starts_with('x'));
}
