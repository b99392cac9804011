//! Puts all files of `trials` and `fixtures/databases` into the program, and the library that moves the clocks
//! of databases.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

#[path = "src/bundle/tree.rs"]
mod tree;

fn main() {
    let root = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it"));
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets it"));
    bundle(&root, &out.join("bundle.rs"));
    clock_library(
        &root.join("fixtures/clock/library.rs"),
        &out.join("clock.so"),
    );
}

fn clock_library(source: &Path, to: &Path) {
    println!("cargo::rerun-if-changed=fixtures/clock");
    let variable = |name| env::var(name).expect("cargo sets it");
    if variable("CARGO_CFG_TARGET_OS") != "linux" {
        return fs::write(to, "").expect("the file can be written");
    }
    let linker = env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}"));
    let built = Command::new(variable("RUSTC"))
        .args(linker)
        .args([
            "--edition=2024",
            "--crate-type=cdylib",
            "--target",
            &variable("TARGET"),
        ])
        .args([
            "-Copt-level=s",
            "-Ccodegen-units=1",
            "-Cpanic=abort",
            "-Cstrip=symbols",
            "-Clink-arg=-nostdlib",
        ])
        .arg(source)
        .arg("-o")
        .arg(to)
        .status();
    assert!(
        built.is_ok_and(|status| status.success()),
        "the library for clocks cannot be built"
    );
}

/// Only a release watches the files; see `src/bundle.rs`.
fn bundle(root: &Path, to: &Path) {
    let folders = [tree::TRIALS, tree::DATABASES];
    let read = |folder| tree::read(root, folder).expect("the source tree can be read");
    let files = folders.map(read).concat();
    fs::write(to, format!("&{files:?}")).expect("the bundle can be written");
    if env::var("PROFILE").is_ok_and(|profile| profile == "release") {
        // Each file too, since links lead out of the folders.
        for path in files.iter().map(|(path, _)| path.as_str()).chain(folders) {
            println!("cargo::rerun-if-changed={path}");
        }
    } else {
        println!("cargo::rustc-env=SCHISM_SOURCE_TREE={}", root.display());
    }
}
