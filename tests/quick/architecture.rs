//! The rules that no compiler checks: who may import whom, and under which licences.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::program::files_below;

const CRATES: [&str; 4] = ["checkers", "workloads", "fixtures", "schism"];

/// The folders and files below `src`, each of which imports only those before it, so that no
/// circle of imports crosses a folder.
const MODULES: [&str; 20] = [
    "exit",
    "consent",
    "suggest",
    "settings",
    "bundle",
    "databases",
    "secrets",
    "store",
    "procfs",
    "wait",
    "hosts",
    "systems",
    "nemesis",
    "trial",
    "report",
    "run",
    "judge",
    "suites",
    "commands",
    "cli",
];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The sources below a directory of the checkout.
fn rust_files(directory: &str) -> Vec<PathBuf> {
    let mut files = files_below(&root().join(directory));
    files.retain(|file| file.extension().is_some_and(|extension| extension == "rs"));
    files
}

/// The code without comments and doc comments; words in strings do no harm here.
fn code(path: &Path) -> String {
    let text = fs::read_to_string(path).expect("sources can be read");
    let lines = text
        .lines()
        .map(str::trim_start)
        .filter(|line| !line.starts_with("//"));
    lines.collect::<Vec<_>>().join("\n")
}

/// The paths below `prefix` that a text names: `prefix::a::b`, and each of `prefix::{a, b}`,
/// to the given depth.
fn named(text: &str, prefix: &str, depth: usize) -> BTreeSet<String> {
    let start = format!("{prefix}::");
    let mut found = BTreeSet::new();
    for (position, _) in text.match_indices(&start) {
        let before = text[..position].chars().next_back();
        if before.is_some_and(|c| c.is_alphanumeric() || c == '_' || c == ':') {
            continue;
        }
        let rest = &text[position + start.len()..];
        let heads: Vec<String> = match rest.strip_prefix('{') {
            None => vec![path_of(rest, depth)],
            Some(list) => top_level(list)
                .iter()
                .map(|item| path_of(item, depth))
                .collect(),
        };
        found.extend(
            heads
                .into_iter()
                .filter(|head| !head.is_empty() && head != "self"),
        );
    }
    found
}

/// The items of a brace group, without what nested groups hold.
fn top_level(list: &str) -> Vec<String> {
    let (mut items, mut item, mut level) = (Vec::new(), String::new(), 0);
    for c in list.chars() {
        match c {
            '{' => level += 1,
            '}' if level == 0 => break,
            '}' => level -= 1,
            ',' if level == 0 => items.push(std::mem::take(&mut item)),
            _ if level == 0 => item.push(c),
            _ => {}
        }
    }
    items.push(item);
    items
}

fn path_of(text: &str, depth: usize) -> String {
    let word = |c: char| c.is_alphanumeric() || c == '_' || c == ':';
    let path: String = text.trim_start().chars().take_while(|c| word(*c)).collect();
    path.split("::").take(depth).collect::<Vec<_>>().join("::")
}

#[test]
fn crates_import_one_way() {
    let allowed: BTreeMap<&str, &[&str]> = BTreeMap::from([
        ("checkers", &[][..]),
        ("workloads", &["checkers"][..]),
        ("fixtures", &["checkers"][..]),
    ]);
    for (name, allowed) in allowed {
        let files = rust_files(&format!("{name}/src"));
        assert!(
            files.len() > 3,
            "{name} has its sources where this test looks"
        );
        let manifest = fs::read_to_string(root().join(name).join("Cargo.toml")).unwrap();
        for other in CRATES.iter().filter(|other| **other != name) {
            let depends = manifest
                .lines()
                .any(|line| line.starts_with(&format!("{other}.")));
            assert!(
                !depends || allowed.contains(other),
                "{name} depends on {other}"
            );
            for file in &files {
                let uses = !named(&code(file), other, 1).is_empty();
                assert!(
                    !uses || allowed.contains(other),
                    "{} uses {other}",
                    file.display()
                );
            }
        }
    }
    for file in rust_files("fixtures/src") {
        for import in named(&code(&file), "checkers", 1) {
            assert_eq!(
                import,
                "history",
                "{} uses more of checkers",
                file.display()
            );
        }
    }
}

#[test]
fn no_circle_of_imports_crosses_a_folder_of_the_control_program() {
    let place = |module: &str| MODULES.iter().position(|name| *name == module);
    for file in rust_files("src") {
        let below = file.strip_prefix(root().join("src")).unwrap();
        let module = below.iter().next().unwrap().to_str().unwrap();
        let module = module.trim_end_matches(".rs");
        if ["lib", "main"].contains(&module) {
            continue;
        }
        let own = place(module).unwrap_or_else(|| panic!("{module} is not in the list"));
        for import in named(&code(&file), "crate", 1) {
            let other = place(&import).unwrap_or_else(|| panic!("{import} is not in the list"));
            assert!(other <= own, "{} may not import {import}", file.display());
        }
    }
}

/// What is particular to a database is in its directory of `fixtures/databases`.
#[test]
fn no_code_names_a_shipped_database() {
    // Older file formats, the built-in protocol clients, and examples in the help.
    const EXEMPT: [&str; 6] = [
        "trial/read/migrate",
        "systems/clients/redis",
        "systems/clients/resp",
        "systems/clients/sql",
        "cli/help",
        "cli/reference",
    ];
    let entries = fs::read_dir(root().join("fixtures/databases")).unwrap();
    let names =
        Vec::from_iter(entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()));
    assert!(names.len() > 10, "{names:?}");
    let mut found = Vec::new();
    for file in rust_files("src") {
        let module = file
            .strip_prefix(root().join("src"))
            .unwrap()
            .with_extension("");
        if EXEMPT.iter().any(|exempt| module.starts_with(exempt))
            || module.iter().any(|part| part == "tests")
        {
            continue;
        }
        let code = code(&file).to_lowercase();
        for line in code
            .lines()
            .take_while(|line| !line.ends_with("mod tests {"))
        {
            let has = |name: &String| match name.as_str() {
                // It is also the name of a protocol, as in `client.redis`.
                "redis" => line.contains("\"redis\""),
                name => line
                    .split(|c: char| !c.is_alphanumeric())
                    .any(|word| word == name),
            };
            if names.iter().any(has) {
                found.push(format!("{}: {line}", module.display()));
            }
        }
    }
    assert!(
        found.is_empty(),
        "say it in the database's about.toml: {found:#?}"
    );
}

/// What a certificate proves must not be verified by the code that wrote it.
#[test]
fn the_verifier_of_certificates_uses_no_checker() {
    let files = rust_files("src/judge/verify");
    assert!(!files.is_empty());
    for file in files {
        let imports = named(&code(&file), "checkers", 1);
        let only_history = imports.iter().all(|import| import == "history");
        assert!(only_history, "{} uses a checker", file.display());
    }
}

#[test]
fn every_module_is_in_the_code_map() {
    let map = fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    for directory in ["src", "checkers/src", "workloads/src", "fixtures/src"] {
        for entry in fs::read_dir(root().join(directory)).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            let stem = name.trim_end_matches(".rs");
            if ["lib", "main"].contains(&stem) {
                continue;
            }
            let is_named = map.contains(&format!("`{stem}`"));
            assert!(
                is_named,
                "ARCHITECTURE.md says nothing of {directory}/{name}"
            );
        }
    }
}

#[test]
fn licences_permit_ours() {
    const PERMITTED: [&str; 13] = [
        "MIT",
        "MIT-0",
        "Apache-2.0",
        "BSD-2-Clause",
        "BSD-3-Clause",
        "ISC",
        "Zlib",
        "0BSD",
        "Unlicense",
        "CC0-1.0",
        "BSL-1.0",
        "Unicode-3.0",
        "Apache-2.0 WITH LLVM-exception",
    ];
    let cargo = std::env::var("CARGO").unwrap_or("cargo".into());
    let output = Command::new(cargo)
        .args([
            "metadata",
            "--format-version",
            "1",
            "--locked",
            "--filter-platform",
        ])
        .arg("x86_64-unknown-linux-gnu")
        .current_dir(root())
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let packages = metadata["packages"].as_array().unwrap();
    assert!(packages.len() > 50);
    for package in packages {
        let licence = package["license"].as_str().unwrap_or("none");
        // One of several alternatives is enough; all of a conjunction are needed.
        let fits = licence.replace('/', " OR ").split(" OR ").any(|choice| {
            choice
                .split(" AND ")
                .all(|one| PERMITTED.contains(&one.trim_matches(['(', ')', ' '])))
        });
        assert!(fits, "{} is under {licence}", package["name"]);
    }
}

#[test]
fn only_the_question_and_what_comes_with_schism_give_consent() {
    let mut files = rust_files("src");
    files.retain(|file| {
        let text = fs::read_to_string(file).expect("the file can be read");
        let code = text
            .split("#[cfg(test)]\nmod tests {")
            .next()
            .unwrap_or_default();
        code.contains("Consent::given")
            && !file.ends_with("tests.rs")
            && !file.ends_with("simulation.rs")
    });
    files.sort();
    let allowed = [
        "src/commands/received.rs",
        "src/hosts/doctor/tryout.rs",
        "src/systems/recognize/login.rs",
    ];
    assert_eq!(files, allowed.map(|file| root().join(file)));
}

#[test]
fn verdicts_and_accounts_import_no_renderer() {
    let mut files = vec![root().join("src/report/verdict.rs")];
    for folder in ["verdict", "account"] {
        files.extend(rust_files(&format!("src/report/{folder}")));
    }
    for file in files {
        let text = code(&file);
        let imports = [named(&text, "crate::report", 1), named(&text, "super", 1)];
        for renderer in ["html", "terminal", "markdown", "junit", "csv"] {
            let uses = imports.iter().any(|all| all.contains(renderer));
            assert!(!uses, "{} imports {renderer}", file.display());
        }
    }
}

#[test]
fn no_function_that_builds_or_plays_a_trial_exceeds_70_lines_and_no_source_touches_a_host() {
    let files = ["src/nemesis/rounds", "src/run", "src/suites"].map(rust_files);
    for file in files
        .concat()
        .iter()
        .filter(|one| !one.ends_with("simulation.rs"))
    {
        let text = fs::read_to_string(file).unwrap();
        let lines = Vec::from_iter(text.lines());
        let is_head =
            |line: &str| line.split(' ').any(|word| word == "fn") && !line.ends_with([';', '}']);
        for (at, head) in lines.iter().enumerate().filter(|(_, line)| is_head(line)) {
            let end = format!("{}}}", &head[..head.len() - head.trim_start().len()]);
            // The methods of a trait may have no body.
            let is_end =
                |line: &&str| *line == end || line.starts_with("    ) ->") && line.ends_with(';');
            let length = lines[at..].iter().position(is_end).unwrap_or(0) + 1;
            assert!(length <= 70, "{}: {head}", file.display());
        }
        let is_source = file
            .parent()
            .is_some_and(|folder| folder.ends_with("sources"));
        assert!(
            !(is_source && (text.contains("async") || text.contains("crate::hosts"))),
            "{}",
            file.display()
        );
    }
}
