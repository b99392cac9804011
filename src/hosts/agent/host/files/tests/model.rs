//! What a power loss leaves of call sequences.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt;

use rand::rngs::ChaCha8Rng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::*;

/// The inode and the content of each file.
type State = BTreeMap<String, (u64, Vec<u8>)>;

pub(super) fn state(place: &Path) -> State {
    let mut all = State::new();
    for entry in fs::read_dir(place).unwrap().map(Result::unwrap) {
        let (name, metadata) = (
            entry.file_name().into_string().unwrap(),
            entry.metadata().unwrap(),
        );
        if metadata.is_dir() {
            all.extend(
                state(&entry.path())
                    .into_iter()
                    .map(|(below, file)| (format!("{name}/{below}"), file)),
            );
        }
        all.insert(
            name,
            (metadata.ino(), fs::read(entry.path()).unwrap_or_default()),
        );
    }
    all
}

/// `name=content`, with runs of a byte as `a*3`.
pub(super) fn shown(state: &State) -> String {
    let run = |bytes: &[u8]| match (char::from(bytes[0].max(b'.')), bytes.len()) {
        (byte, 1) => byte.to_string(),
        (byte, count) => format!("{byte}*{count}"),
    };
    let files = state.iter().map(|(name, (_, bytes))| {
        format!(
            "{name}={}",
            String::from_iter(bytes.chunk_by(u8::eq).map(run))
        )
    });
    Vec::from_iter(files).join(" ")
}

#[test]
fn each_call_secures_what_it_does_on_ext4() {
    // The calls, what always stays, and what stays with all names. `f` has `old` before.
    #[rustfmt::skip]
    let cases = [
        ("put('g', b'x')", "f=old", "f=old g="),
        ("mkdir('d'); put('d/g', b'x', then=fdatasync)", "d= d/g=x f=old", "d= d/g=x f=old"),
        ("mkdir('d'); put('f', b'x', 0, then=fdatasync)", "f=xld", "d= f=xld"),
        ("rename('f', 'h'); put('g', b'x', then=fsync)", "g=x h=old", "g=x h=old"),
        ("put('g', b'new'); rename('g', 'f')", "f=old", "f=.*3"),
        ("put('g', b'new'); rename('g', 'f'); fsync(open('.', 0))", "f=.*3", "f=.*3"),
        ("put('f', b'x', 0); truncate('f', 2); fsync(open('.', 0))", "f=ol", "f=ol"),
        ("import calls; f = open('f', 2); calls.aio((1, f, b'x', 3), (3, f, b'', 0), (1, f, b'y', 4))", "f=oldx", "f=oldx"),
        ("import calls; f = open('f', 2); m = calls.call('mmap', 0, 3, 1, 1, f, 0); calls.call('mprotect', m, 3, 3); calls.ctypes.memset(m, 120, 1)", "f=old", "f=old"),
        ("put('g', b'new'); rename('g', 'h'); fsync(open('.', 0))", "f=old h=", "f=old h="),
        ("put('f', b'new', O_TRUNC)", "f=old", "f="),
        ("put('f', b'new', O_TRUNC); fsync(open('.', 0))", "f=", "f="),
        ("put('f', b'x'); link('f', 'g'); fsync(open('g', 0))", "f=oldx g=oldx", "f=oldx g=oldx"),
        ("put('f', b'x', O_DSYNC); put('f', b'y')", "f=xld", "f=xld"),
        ("pwritev(open('f', 2), [b'x', b'y'], 3, RWF_DSYNC); unlink('f')", "f=oldxy", ""),
        ("g = open('g', O_CREAT | 2); sendfile(g, open('f', 0), 0, 99)", "f=old", "f=old g="),
        ("f = open('f', 2); posix_fallocate(f, 0, 9); writev(f, [b'x'])", "f=old", "f=old.*6"),
        ("m = mmap.mmap(open('f', 2), 3); m[:1] = b'x'; m.flush(); m[1:] = b'yz'", "f=xld", "f=xld"),
        ("f = open('f', 2); m = mmap.mmap(f, 3); m[:1] = b'x'; fdatasync(f)", "f=xld", "f=xld"),
    ];
    let host = Host::new();
    for (calls, least, named) in cases {
        for (survival, expected) in [(Survival::Nothing, least), (Survival::Names, named)] {
            shell(&host.data(), "rm -rf ./*; printf old >f");
            host.python().run(calls);
            let Forgotten {
                is_torn, untested, ..
            } = host.cut(survival);
            assert_eq!((is_torn, untested), (false, None), "{calls}");
            assert_eq!(
                shown(&state(&host.data())),
                expected,
                "{survival:?}: {calls}"
            );
        }
    }
}

#[test]
fn an_overwrite_of_zeros_commits_names_only_if_it_allocates_also_after_a_reboot() {
    let host = Host::new();
    for (fill, commits) in [
        ("write(f, bytes(8192)); fsync(f)", false),
        ("write(f, bytes(8192)); fsync(f); pwrite(f, b'y', 0)", false),
        ("posix_fallocate(f, 0, 8192); read(f, 8192); fsync(f)", true),
        ("ftruncate(f, 8192); fsync(f); write(f, bytes(8192))", true),
        (
            "write(f, bytes(8192)); ftruncate(f, 0); ftruncate(f, 8192); fsync(f)",
            true,
        ),
    ] {
        shell(&host.data(), "rm -f ./*");
        host.python()
            .run(&format!("f = open('log', O_CREAT | 2); {fill}"));
        host.cut(Survival::Nothing);
        host.python()
            .run("put('name', b''); put('log', b'x', 0, then=fdatasync)");
        host.cut(Survival::Nothing);
        assert!(host.read("log").unwrap().starts_with('x'));
        assert_eq!(host.read("name").is_some(), commits, "{fill}");
    }
}

#[test]
fn an_append_tears_only_at_a_block_and_zeros_may_follow() {
    let host = Host::new();
    let outcomes = BTreeSet::from_iter((0..150).map(|seed| {
        fs::write(host.data().join("f"), "old").unwrap();
        host.python().run("put('f', b'x' * 5000)");
        (
            host.cut(Survival::Random(seed)).is_torn,
            shown(&state(&host.data())),
        )
    }));
    let possible = [
        (false, "f=old"),
        (false, "f=oldx*5000"),
        (true, "f=oldx*4093"),
        (true, "f=old.*4093"),
        (true, "f=old.*5000"),
        (true, "f=oldx*4093.*907"),
    ];
    assert_eq!(
        outcomes,
        possible
            .map(|(is_torn, state)| (is_torn, state.to_owned()))
            .into()
    );
}

#[test]
fn a_trap_waits_for_a_write_that_can_tear() {
    let host = Host::new();
    for (calls, left) in [
        ("put('f', b'x'); put('f', b'y' * 4000)", "f=o*5000xy*3191"),
        (
            "put('f', b'x', 0); put('f', b'y' * 200, 0, 4000)",
            "f=xo*3999y*96o*904",
        ),
        (
            "put('f', b'x' * 4000, O_DSYNC, 1000); put('f', b'y' * 2000, 0, 4000)",
            "f=o*1000x*3000y*96x*904",
        ),
    ] {
        fs::write(host.data().join("f"), "o".repeat(5000)).unwrap();
        let mut python = host.python();
        host.order(Order::Arm(Trap {
            at_any: vec![(Side::After, Call::Write)],
            needs_tear: true,
            ..Trap::default()
        }));
        python.send(calls);
        host.hit();
        assert!(host.cut(Survival::Torn).is_torn);
        assert_eq!(shown(&state(&host.data())), left);
    }
}

#[test]
fn a_file_with_unseen_writes_is_left_alone_and_named() {
    let host = Host::new();
    host.python().run("put('wal', b'a')");
    shell(&host.data(), "printf b >>wal");
    assert_eq!(
        host.cut(Survival::Nothing).untested.unwrap(),
        "schism cannot undo what a process that is not traced did to wal"
    );
    assert_eq!(host.read("wal").unwrap(), "ab");
}

#[test]
fn repeating_a_failed_sync_secures_nothing() {
    let host = Host::new();
    let mut python = host.python();
    python.run("put('wal', b'a', then=fsync)");
    host.arm(Side::Before, Call::Fsync);
    python.send("put('wal', b'b', then=fsync)");
    host.hit();
    host.order(Order::Release { fails: true });
    assert_eq!(python.line().unwrap(), "5");
    python.run("fsync(open('wal', 0))");
    host.cut(Survival::Nothing);
    assert_eq!(host.read("wal").unwrap(), "a\0");
}

/// A random call, and the file that it syncs.
fn draw(rng: &mut ChaCha8Rng) -> (String, Option<&'static str>) {
    let [file, other] = [(); 2].map(|()| *["f", "g", "h", "d/f", "e/f"].choose(rng).unwrap());
    let data = format!(
        "b'{}' * {}",
        rng.random_range('a'..='z'),
        rng.random_range(1..6000)
    );
    let (kind, at) = (rng.random_range(0..13_u8), rng.random_range(0..9000));
    let call = match kind {
        0 => format!(
            "put('{file}', {data}, then={})",
            ["fsync", "fdatasync"][at % 2]
        ),
        1..=3 => format!("put('{file}', {data})"),
        4 => format!("rename('{file}', '{other}')"),
        5 => format!("link('{file}', '{other}')"),
        6 => format!("unlink('{file}')"),
        7 => ["mkdir('d')", "rename('d', 'e')", "rmdir('e')"][at % 3].to_owned(),
        8 => format!("put('{file}', {data}, O_TRUNC)"),
        9 => format!("truncate('{file}', {at})"),
        _ => format!("put('{file}', {data}, 0, {at})"),
    };
    (call, (kind == 0).then_some(file))
}

#[test]
fn without_syncs_every_sequence_is_undone() {
    let host = Host::new();
    for seed in 0..rounds(10) {
        let (mut rng, mut python) = (ChaCha8Rng::seed_from_u64(seed), host.python());
        let mut before = String::new();
        for _ in 0..2 {
            host.order(Order::Settle);
            before = shown(&state(&host.data()));
            for (call, _) in (0..30)
                .map(|_| draw(&mut rng))
                .filter(|(_, synced)| synced.is_none())
            {
                python.send(&call);
                python.line().unwrap();
            }
        }
        host.cut(Survival::Nothing);
        assert_eq!(shown(&state(&host.data())), before, "seed {seed}");
    }
}

#[test]
fn names_keep_a_prefix_and_blocks_a_version_since_their_sync() {
    let host = Host::new();
    for seed in 0..rounds(20) {
        let (mut rng, mut python) = (ChaCha8Rng::seed_from_u64(seed), host.python());
        let (mut states, mut syncs) = (vec![state(&host.data())], BTreeMap::new());
        let mut truncations = BTreeMap::new();
        for time in 1..30 {
            let (call, synced) = draw(&mut rng);
            python.send(&call);
            let is_done = python.line().unwrap() == "ok";
            states.push(state(&host.data()));
            if is_done && call.to_lowercase().contains("trunc") {
                truncations.insert(states[time][call.split('\'').nth(1).unwrap()].0, time);
            }
            syncs.extend(
                synced
                    .filter(|_| is_done)
                    .map(|file| (states[time][file].0, time)),
            );
        }
        host.cut(Survival::Random(seed));
        let is_possible = |inode: u64, left: &[u8]| {
            let files = states[syncs.get(&inode).copied().unwrap_or(0)..]
                .iter()
                .flat_map(State::values);
            let versions = Vec::from_iter(files.filter(|file| file.0 == inode).map(|file| &file.1));
            left.chunks(4096)
                .zip((0..).step_by(4096))
                .all(|(mut block, start)| {
                    // A truncation clears the end of each earlier version.
                    while let [rest @ .., 0] = block
                        && truncations.get(&inode) > syncs.get(&inode)
                    {
                        block = rest;
                    }
                    block.iter().all(|byte| *byte == 0) && !syncs.contains_key(&inode)
                        || versions.iter().any(|version| {
                            (start..)
                                .zip(block)
                                .all(|(at, byte)| version.get(at).unwrap_or(&0) == byte)
                        })
                })
        };
        let left = state(&host.data());
        let explains = |then: &State| {
            then.keys().eq(left.keys())
                && left
                    .iter()
                    .all(|(name, file)| is_possible(then[name].0, &file.1))
        };
        let committed = syncs.values().copied().max().unwrap_or(0);
        assert!(
            states[committed..].iter().any(explains),
            "seed {seed}: {}",
            shown(&left)
        );
    }
}
