//! Runs of lab tests, kept in `tests/stored` so that their rules and wording are tested without a lab.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

use super::place::Place;

/// Its first line is the exit code, and the others are parts of the output.
pub(crate) const EXPECTED: &str = "expected.txt";

pub(crate) fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stored")
}

/// With `UPDATE_RUNS`, stores the latest run under the name of the test. That needs nextest's process for each test.
pub(crate) fn keep(place: &Place, code: i32, parts: &[&str]) {
    static KEPT: AtomicUsize = AtomicUsize::new(1);
    if std::env::var_os("UPDATE_RUNS").is_none() {
        return;
    }
    let thread = std::thread::current();
    let test = thread.name().and_then(|name| name.rsplit("::").next());
    let number = KEPT.fetch_add(1, Ordering::Relaxed);
    let name = format!("{}-{number}.tar.zst", test.expect("it is a test"));
    let mut archive = tar::Builder::new(Vec::new());
    let mut add = |name: &str, bytes: &[u8]| {
        let mut header = tar::Header::new_gnu();
        header.set_size(bytes.len() as u64);
        header.set_mode(0o644);
        let added = archive.append_data(&mut header, name, bytes);
        added.expect("memory takes it");
    };
    add(EXPECTED, format!("{code}\n{}", parts.join("\n")).as_bytes());
    for file in ["plan.toml", "verdict.json", "history.jsonl.zst"] {
        let bytes = fs::read(place.0.join("runs/latest").join(file)).expect(file);
        match std::str::from_utf8(&bytes) {
            Ok(text) => {
                let text = text.replace(&*place.0.to_string_lossy(), ".");
                add(
                    file,
                    text.replace(env!("CARGO_BIN_EXE_schism"), "schism")
                        .as_bytes(),
                );
            }
            Err(_) => add(file, &bytes),
        }
    }
    let packed = archive
        .into_inner()
        .and_then(|all| zstd::bulk::compress(&all, 19));
    fs::write(directory().join(name), packed.expect("memory takes it")).expect("it can be written");
}

pub(crate) fn unpack(name: &str, to: &Path) {
    let file = fs::File::open(directory().join(format!("{name}.tar.zst"))).expect(name);
    let mut archive = tar::Archive::new(zstd::Decoder::new(file).expect(name));
    archive.unpack(to).expect(name);
}
