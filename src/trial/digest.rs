//! What a campaign tests, as a digest: `--into` resumes only the same work.

use std::collections::BTreeSet;
use std::io::Read;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use super::Scenario;
use crate::consent::Consent;
use crate::systems::description::SystemFile;
use crate::{settings, store};

/// A client can import any such file beside the system file or beside its program.
const SOURCES: [&str; 15] = [
    "py", "js", "mjs", "cjs", "ts", "go", "mod", "rb", "pl", "sh", "java", "class", "jar", "so",
    "sql",
];

/// The digest of these trials without their seeds, and of the contents of their programs and uploads.
/// `node` is the program of the reference nodes.
pub(crate) fn of(plans: &[Scenario], node: &Path, consent: Consent) -> String {
    let (mut digest, mut names, mut files) = (Sha256::new(), BTreeSet::new(), Vec::new());
    let mut images = BTreeSet::new();
    for plan in plans.iter().filter(|plan| names.insert(&plan.name)) {
        let mut portable = plan.with_seed(0);
        portable
            .system
            .described_mut()
            .into_iter()
            .for_each(|system| system.directory.clear());
        digest.update(portable.to_toml());
        for image in plan
            .images()
            .iter()
            .filter_map(|recipe| recipe.container())
            .filter(|image| images.insert((*image).to_owned()))
        {
            digest.update(
                crate::hosts::oci::Source::find(image)
                    .and_then(|source| source.version())
                    .unwrap_or_default(),
            );
        }
        for file in plan.files(node, consent) {
            if !files.contains(&file) {
                files.push(file);
            }
        }
    }
    for file in files {
        add(&mut digest, &file);
    }
    hex::encode(&digest.finalize()[..16])
}

/// Adds a file, or all below a directory. What cannot be read fails the run later.
fn add(digest: &mut Sha256, path: &Path) {
    let mut buffer = vec![0; 1 << 16];
    for (file, name) in store::files_below(path, Path::new("")).unwrap_or_default() {
        digest.update(name.as_os_str().as_encoded_bytes());
        if let Ok(mut file) = store::open(&file) {
            while let Ok(length @ 1..) = file.read(&mut buffer) {
                digest.update(&buffer[..length]);
            }
        }
        digest.update([0]);
    }
}

fn entries(directory: &Path) -> BTreeSet<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).collect()
}

impl Scenario {
    /// The files and directories of the control node that a run uses.
    fn files(&self, node: &Path, consent: Consent) -> Vec<PathBuf> {
        let of_image = self
            .images()
            .into_iter()
            .flat_map(|image| image.directory.into_iter().chain(image.program));
        match self.system.described() {
            Some(system) => of_image
                .chain(files_of(system, consent))
                .chain(system.compose_file())
                .collect(),
            None => of_image.chain([node.to_owned()]).collect(),
        }
    }
}

/// The uploads of a system file, its client's program and sources, and the scripts that its
/// steps run on the control node.
pub(crate) fn files_of(own: &SystemFile, _: Consent) -> BTreeSet<PathBuf> {
    let directory = &own.directory;
    let is_source = |file: &PathBuf| {
        file.extension()
            .is_some_and(|extension| SOURCES.iter().any(|source| extension == *source))
    };
    let roles = own.roles();
    let uploads = roles.iter().flat_map(|role| role.upload.keys());
    let mut files: BTreeSet<PathBuf> = uploads.map(|from| directory.join(from)).collect();
    let program = own
        .client
        .program
        .iter()
        .filter(|_| own.shipped_program().is_none());
    for named in program.map(|word| directory.join(word)) {
        let beside = if named.is_dir() {
            Some(&*named)
        } else {
            named.parent()
        };
        files.extend(beside.into_iter().flat_map(entries).filter(is_source));
        files.extend(named.is_file().then_some(named));
    }
    files.extend(
        entries(directory)
            .into_iter()
            .filter(|file| own.own_commands().next().is_some() && is_source(file)),
    );
    // A generator reads scripts and settings of any kind.
    let named = own
        .own_commands()
        .flat_map(|command| command.split(|c: char| c.is_whitespace() || "=@<'\";()".contains(c)));
    files.extend(
        named
            .filter(|word| !word.starts_with(['/', '.']) || word.starts_with("./"))
            .map(|word| directory.join(word))
            .filter(|file| file.is_file()),
    );
    let steps = Vec::from_iter(roles.iter().map(|role| settings::to_data(&role.steps)));
    let steps = steps
        .iter()
        .filter_map(|steps| steps.as_object())
        .flat_map(|steps| steps.values());
    let texts = steps
        .filter(|step| step["here"] == true)
        .filter_map(|step| step["run"].as_str());
    let words = texts
        .chain(own.guard.iter().map(|guard| &*guard.run))
        .flat_map(str::split_whitespace);
    let scripts = words.filter(|word| word.starts_with("./") || is_source(&word.into()));
    files.extend(
        scripts
            .map(|word| directory.join(word))
            .filter(|file| file.is_file()),
    );
    files
}
