//! Directories for tests, and the files of a run in them.

use std::fs;
use std::path::{Path, PathBuf};

use checkers::history::{Op, jsonl};
use schism::store;

/// A directory that goes when the test passes.
pub(crate) struct Place(pub(crate) PathBuf);

impl Place {
    pub(crate) fn new(name: &str) -> Self {
        // Process ids repeat in labs, so the name is random.
        let made = tempfile::TempDir::with_prefix(format!("schism-{name}-"));
        Self(made.expect("a directory can be made").keep())
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        match std::thread::panicking() {
            true => eprintln!("The test's files and runs are kept in {}", self.0.display()),
            false => fs::remove_dir_all(&self.0).expect("the test's directory goes"),
        }
    }
}

/// Writes what a run leaves: plan, history, verdict.
pub(crate) fn leave(place: &Path, plan: &str, ops: &[Op], verdict: &str) {
    fs::create_dir_all(place).expect("a directory can be made");
    fs::write(place.join(store::PLAN), plan).expect("it can be written");
    fs::write(place.join(store::VERDICT), verdict).expect("it can be written");
    let mut lines = Vec::new();
    for op in ops {
        jsonl::write(&mut lines, op).expect("memory takes all that is written");
    }
    let packed = zstd::bulk::compress(&lines, 1).expect("it can be compressed");
    fs::write(place.join(store::HISTORY), packed).expect("it can be written");
}
