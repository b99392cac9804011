//! The model beside a real disk like those of a lab.

use std::fs::File;
use std::ops::RangeInclusive;
use std::os::unix::fs::MetadataExt;

use serde::Deserialize;
use serde_json::{Value, json};

use super::super::calls::table;
use super::super::content::Time;
use super::super::fate::Fate;
use super::super::{attributes, blocks};
use super::model::{shown, state};
use super::*;
use crate::hosts::lab::disk::MOUNT_OPTIONS;

/// They leave nothing on a disk that the model follows. Other tests have them.
const NOT_DRAWN: &[&str] = &[
    "bind",
    "shmget",
    "semget",
    "msgget",
    "mq_open",
    "mremap",
    "remap_file_pages",
    "ioctl",
    "io_uring_setup",
    "io_uring_enter",
];
const FIRST_FILES: &str = "mkdir('d'); mkdir('e'); put('source', b's' * 9000, then=fsync); \
    [put(name, b'o' * 5000, then=lambda f: (setxattr(f, 'user.a', b'o'), fsync(f))) for name in 'fg']";

/// Makes the choices that lead to the files of a real disk, as far as the model offers them.
#[derive(Deserialize)]
struct Imitation {
    modelled: PathBuf,
    real: PathBuf,
    /// How much later than it must the journal was committed.
    delay: Time,
}

pub(in super::super) fn imitation(json: Value) -> Box<dyn Fate> {
    Box::new(serde_json::from_value::<Imitation>(json).unwrap())
}

impl Imitation {
    fn twin(&self, file: &File) -> Option<File> {
        let inode = file.metadata().ok()?.ino();
        let (name, _) = state(&self.modelled)
            .into_iter()
            .find(|(_, file)| file.0 == inode)?;
        File::open(self.real.join(name)).ok()
    }
}

impl Fate for Imitation {
    fn commit(&mut self, times: RangeInclusive<Time>, _: Time, _: Time) -> Time {
        (times.start() + self.delay).min(*times.end())
    }

    fn size(&mut self, file: &File, sizes: &[u64], usual: u64) -> u64 {
        let real = self.twin(file).map(|twin| twin.metadata().unwrap().len());
        real.filter(|size| sizes.contains(size)).unwrap_or(usual)
    }

    fn version(&mut self, file: &File, block: u64, versions: &[(Time, Vec<u8>)]) -> usize {
        let position = self.twin(file).and_then(|twin| {
            let length = blocks::before(twin.metadata().ok()?.len(), block);
            let real = blocks::read_one(&twin, block).ok()?;
            versions
                .iter()
                .rposition(|(_, bytes)| bytes[..length] == real[..length])
        });
        position.unwrap_or(0)
    }
}

/// All of each file but its times.
fn whole(place: &Path) -> String {
    let lines = state(place).into_iter().map(|(name, file)| {
        let path = place.join(&name);
        let (about, extended) = (
            path.symlink_metadata().unwrap(),
            attributes::extended(&path),
        );
        let content = shown(&[(name, file)].into());
        format!(
            "{content} {:o} {} {:?}\n",
            about.mode(),
            about.uid(),
            extended.values()
        )
    });
    lines.collect()
}

/// Leaves in `real` what ext4 has after these calls and a power loss. Returns what they printed.
fn on_ext4(host: &Host, calls: &str) -> String {
    // EXT4_IOC_SHUTDOWN without a flush of the journal
    let cut = "import fcntl; fcntl.ioctl(open('.', 0), 0x8004587d, bytes([2, 0, 0, 0]))";
    fs::write(
        host.place.path().join("program"),
        format!("{FIRST_FILES}\n{calls}\n{cut}\n"),
    )
    .unwrap();
    let script = format!(
        "rm -rf image real; mkdir -p disk; mkfs.ext4 -q -b 4096 image 16M >&2; mount -o {MOUNT_OPTIONS} image disk
        (mkdir disk/data; cd disk/data; {PYTHON_LOOP}) <program
        umount disk; mount -o loop image disk; cp -a disk/data real; umount disk"
    );
    let output = host
        .command("unshare")
        .args(["-m", "sh", "-ec", &script])
        .current_dir(host.place.path())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn on_model(host: &Host, calls: &str, cut: Order) -> (String, Forgotten) {
    shell(&host.data(), "rm -rf ./*");
    let mut python = host.python();
    python.run(FIRST_FILES);
    python.run(calls);
    let forgotten: Forgotten = host.ask(cut);
    assert_eq!(forgotten.untested, None, "{calls}");
    (whole(&host.data()), forgotten)
}

#[test]
#[ignore = "needs root"]
fn the_model_can_make_each_state_that_ext4_shows() {
    let names = Vec::from_iter(
        table()
            .map(|row| row.0)
            .filter(|name| !NOT_DRAWN.contains(name)),
    );
    let host = Host::new();
    let real = host.place.path().join("real");
    let missed = (0..rounds(names.len() as u64)).filter_map(|seed| {
        let calls = format!("import calls; calls.program({seed}, {names:?})");
        let log = on_ext4(&host, &format!("{calls}; print(*calls.log, sep=linesep)"));
        let imitated = |delay| {
            let cut =
                Order::Imitate(json!({"modelled": host.data(), "real": real, "delay": delay}));
            on_model(&host, &calls, cut).0
        };
        let shown = whole(&real);
        let is_missed = (0..40).chain([9999]).all(|delay| imitated(delay) != shown);
        is_missed.then(|| {
            format!(
                "seed {seed}\n{log}ext4:\n{shown}the model:\n{}\n",
                imitated(0)
            )
        })
    });
    let missed = String::from_iter(missed.take(5));
    assert!(missed.is_empty(), "{missed}");
}

/// Each rule that loses data, and whether only the manual pages permit it. `commit()` syncs another file.
#[rustfmt::skip]
const LOSSES: [(&str, bool); 22] = [
    ("put('z', bytes(9000), then=fsync); rename('g', 'h'); put('z', b'x', 0, 5000, fdatasync)", false),
    ("put('z', bytes(9000), then=fsync); m = mmap.mmap(open('z', 2), 0); rename('g', 'h'); m[0] = 120; m.flush()", false),
    ("put('f', b'x', 0); put('n', b'y'); commit()", false),
    ("put('n', b'x'); rename('n', 'h'); commit()", false),
    ("mkdir('m'); link('f', 'h'); unlink('g'); rmdir('e'); symlink('f', 's'); truncate('f', 4096)", false),
    ("chmod('f', 0o600); chown('g', 5, 5); setxattr('f', 'user.a', b'x')", false),
    ("rename('g', 'h'); put('f', b'x', 0, then=fdatasync)", false),
    ("rename('g', 'h'); fsync(open('f', 0)); fdatasync(open('h', 0))", false),
    ("put('f', b'x'); libc.fsync(999); libc.syncfs(open('/proc', 0))", false),
    ("put('f', b'x', 0); put('f', b'y', O_DSYNC, 3 << 20)", false),
    ("put('n', b'x'); put('n', b'y', O_DSYNC, 3 << 20)", false),
    ("put('f', b'x', 0); call('fallocate', open('f', 2), 1, 0, 65536); commit()", false),
    ("put('n', b'x'); posix_fallocate(open('n', 2), 0, 65536); commit()", false),
    ("put('f', b'x', 0); call('fallocate', open('f', 2), 3, 1 << 24, 4096); commit()", false),
    ("put('n', b'x'); call('renameat2', -100, b'n', -100, b'f', 2); commit()", false),
    ("put('n', b'x'); call('sync_file_range', open('n', 2), 0, 0, 7)", false),
    ("m = mmap.mmap(open('f', 2), 0); m[:1] = b'x'; commit(); put('f', b'y')", false),
    ("aio((1, open('f', 2), b'x', 0)); commit()", false),
    ("put('f', b'x', 0); call('sync_file_range', open('f', 2), 0, 0, 7); commit()", true),
    ("call('write', open('f', 2 | O_DIRECT), address(b'x' * 4096), 4096); commit()", true),
    ("put('n', b'x'); rename('n', 'f'); commit(); landed('f'); commit()", true),
    ("put('f', b'x', O_TRUNC); dup(0); landed('f'); commit()", true),
];

#[test]
#[ignore = "needs root"]
fn each_loss_is_one_of_ext4_or_says_that_it_is_not() {
    let host = Host::new();
    for (calls, is_beyond) in LOSSES {
        let calls = format!(
            "from calls import call, aio, address, libc; commit = lambda: put('other', b'c', then=fsync); \
             landed = lambda name: call('sync_file_range', open(name, 0), 0, 0, 1); {calls}"
        );
        let (modelled, forgotten) = on_model(&host, &calls, Order::Cut(Survival::Nothing));
        assert_ne!(forgotten.words, "nothing was undone", "{calls}");
        assert_eq!(forgotten.beyond_ext4.is_some(), is_beyond, "{calls}");
        // Any process of the machine can sync all disks, so a loss need not show each time.
        let mut real = String::new();
        let is_seen = (0..3).any(|_| {
            on_ext4(&host, &calls);
            real = whole(&host.place.path().join("real"));
            real == modelled
        });
        assert_eq!(
            is_seen, !is_beyond,
            "{calls}\next4:\n{real}the model:\n{modelled}"
        );
    }
}

#[test]
fn the_manual_has_a_rule_for_each_call() {
    let manual = fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/docs/internals/power-loss.md"
    ))
    .unwrap();
    let (_, rows) = manual.split_once("\n| calls |").unwrap();
    let (rows, _) = rows.split_once("\n\n").unwrap();
    for (name, ..) in table() {
        assert!(rows.contains(&format!("`{name}`")), "{name}");
    }
}
