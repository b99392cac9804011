//! The sidecar's image: the agent's binary with its shared libraries. Nothing is pulled.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Mutex;

use elf::ElfStream;
use elf::abi::PT_INTERP;
use elf::endian::AnyEndian;

use crate::hosts::docker::{engine, project};
use crate::hosts::{agent, held};

const NAME: &str = "schism-sidecar";

pub(in super::super) fn tag() -> Result<String, String> {
    let binary = agent::binary();
    let file = binary
        .metadata()
        .map_err(|error| format!("cannot read {}: {error}", binary.display()))?;
    let identity = format!("{} {} {}", file.size(), file.mtime(), file.mtime_nsec());
    Ok(format!(
        "{NAME}:{}",
        project::short_hash(identity.as_bytes())
    ))
}

/// Imports it unless the engine has it, and removes those of other builds that nothing uses. Returns its tag.
pub(in super::super) fn provide() -> Result<String, String> {
    static IMPORT: Mutex<()> = Mutex::new(());
    let (_turn, tag) = (held(&IMPORT), tag()?);
    let known = engine::call(&["images", "--format", "{{.Repository}}:{{.Tag}}", NAME])?;
    if known.lines().any(|known| known.ends_with(&tag)) {
        return Ok(tag);
    }
    let binary = agent::binary();
    let archive = archive(&binary).map_err(|error| {
        format!("{} cannot run in a container: {error}; set SCHISM_AGENT to a static schism built for Linux", binary.display())
    })?;
    let import = engine::command(&["import", "-c", "ENV LD_LIBRARY_PATH=/lib", "-", &tag])
        .stdin(archive)
        .output();
    engine::printed("import", import)?;
    known
        .lines()
        .for_each(|old| drop(engine::call(&["rmi", old])));
    Ok(tag)
}

fn archive(binary: &Path) -> io::Result<File> {
    let elf = ElfStream::<AnyEndian, _>::open_stream(File::open(binary)?)
        .map_err(|_| io::Error::other("it is no program for Linux"))?;
    let mut archive = tar::Builder::new(tempfile::tempfile()?);
    let mut added = BTreeSet::new();
    let mut add = |name: &Path, file: &Path, length: u64| {
        let mut header = tar::Header::new_gnu();
        header.set_mode(0o755);
        // A rootless engine gives mode 600 to a directory that has no entry.
        let directories = Vec::from_iter(name.ancestors().skip(1));
        let below_root = directories.into_iter().rev().skip(1);
        for directory in below_root.filter(|directory| added.insert(directory.to_path_buf())) {
            header.set_entry_type(tar::EntryType::Directory);
            header.set_size(0);
            archive.append_data(&mut header, directory, io::empty())?;
        }
        header.set_entry_type(tar::EntryType::Regular);
        header.set_size(length);
        archive.append_data(&mut header, name, File::open(file)?.take(length))
    };
    // Debug information follows what is loaded.
    let loaded = elf
        .segments()
        .iter()
        .map(|segment| segment.p_offset + segment.p_filesz)
        .max();
    add(Path::new("schism"), binary, loaded.unwrap_or_default())?;
    if elf
        .segments()
        .iter()
        .any(|segment| segment.p_type == PT_INTERP)
    {
        let listed = Command::new(binary)
            .env("LD_TRACE_LOADED_OBJECTS", "1")
            .stdin(Stdio::null())
            .output()?
            .stdout;
        for line in String::from_utf8_lossy(&listed).lines() {
            let line = line.trim().rsplit_once(" (").map_or("", |(line, _)| line);
            // The loader must be where the binary names it.
            let (name, file) = line.split_once(" => ").unwrap_or((line, line));
            if file.starts_with('/') {
                let name = name
                    .strip_prefix('/')
                    .map_or_else(|| format!("lib/{name}"), str::to_owned);
                add(
                    Path::new(&name),
                    Path::new(file),
                    Path::new(file).metadata()?.len(),
                )?;
            }
        }
    }
    let mut file = archive.into_inner()?;
    io::Seek::rewind(&mut file)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_directory_has_an_entry_before_its_files() {
        let mut archive = tar::Archive::new(archive(&std::env::current_exe().unwrap()).unwrap());
        let mut directories = vec![std::path::PathBuf::new()];
        for entry in archive.entries().unwrap() {
            let entry = entry.unwrap();
            let path = entry.path().unwrap();
            assert_eq!(entry.header().mode().unwrap(), 0o755);
            assert!(directories.contains(&path.parent().unwrap().to_owned()));
            if entry.header().entry_type().is_dir() {
                assert!(
                    !directories.iter().any(|known| *known == path),
                    "the engine refuses duplicates"
                );
                directories.push(path.into_owned());
            }
        }
        assert!(directories.len() > 1, "the test needs libraries");
    }
}
