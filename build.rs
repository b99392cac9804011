//! Puts all files of `trials` and `fixtures/databases` into the program, and the library that moves the clocks
//! of databases.

use std::env;
use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=trials");
    let root = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it"));
    let mut files = Vec::new();
    find(&root.join("trials"), &mut files);
    files.sort();
    let mut list = String::from("const FILES: &[(&str, &str)] = &[\n");
    for file in &files {
        let name = file.strip_prefix(&root).expect("it is below the root");
        writeln!(list, "({name:?}, include_str!({file:?})),").expect("a string takes all text");
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets it"));
    fs::write(out.join("trials.rs"), list + "];\n").expect("the list of trials can be written");
    let (databases, about) = databases(&root);
    fs::write(out.join("databases.rs"), databases).expect("the list can be written");
    fs::write(out.join("about.rs"), about).expect("the list can be written");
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

/// The files of each directory of `fixtures/databases`, and apart from them its `about.toml`.
fn databases(root: &Path) -> (String, String) {
    let place = root.join("fixtures/databases");
    println!("cargo::rerun-if-changed={}", place.display());
    let mut list = String::from("const DATABASES: &[(&str, &[(&str, &str)])] = &[\n");
    let mut abouts = String::from("const FILES: &[(&str, &str)] = &[\n");
    for directory in entries(&place) {
        let about = directory.join("about.toml");
        let text = fs::read_to_string(&about).unwrap_or_default();
        writeln!(abouts, "({:?}, {text:?}),", name(&directory)).expect("a string takes all text");
        writeln!(list, "({:?}, &[", name(&directory)).expect("a string takes all text");
        let is_page = |file: &PathBuf| file.extension().is_some_and(|kind| kind == "md");
        for file in entries(&directory)
            .iter()
            .filter(|file| !is_page(file) && **file != about)
        {
            // Links lead to files that others change.
            println!("cargo::rerun-if-changed={}", file.display());
            let text = format!("({:?}, include_str!({file:?})),", name(file));
            writeln!(list, "{text}").expect("a string takes all text");
        }
        list += "]),\n";
    }
    (list + "];\n", abouts + "];\n")
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).expect("the directory can be read");
    let mut entries: Vec<PathBuf> = entries
        .map(|entry| entry.expect("its entries can be read").path())
        // Python leaves a directory beside its programs.
        .filter(|path| !path.ends_with("__pycache__"))
        .collect();
    entries.sort();
    entries
}

fn name(path: &Path) -> String {
    let name = path.file_name().expect("it was found by its name");
    name.to_string_lossy().into_owned()
}

fn find(directory: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).expect("the directory can be read") {
        let path = entry.expect("its entries can be read").path();
        if path.is_dir() {
            find(&path, files);
        } else if path
            .extension()
            .is_some_and(|extension| extension == "toml")
        {
            files.push(path);
        }
    }
}
