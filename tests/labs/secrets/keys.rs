//! Each key through which a user can hand over a file or a variable needs a case: a planted secret, or a reason why it carries none.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::support::place::Place;

/// The tests that plant secrets, with their files.
const PLANTING: [&str; 4] = [
    include_str!("mod.rs"),
    include_str!("system.toml"),
    include_str!("containers.rs"),
    include_str!("compose.yaml"),
];

/// Keys of system and trial files by their table in the schema, and keys of Compose services, each with the secret that it gets.
const PLANTED: [(&str, &str); 22] = [
    ("SystemFile.env", "canary-declared-10"),
    ("SystemFile.options TrialFile.options", "canary-option-1"),
    ("SystemFile.upload", "canary-upload-12"),
    ("SystemFile.logs", "canary-logged-16"),
    ("Image.directory Recipe.directory", "canary-directory-17"),
    ("Image.program Recipe.program", "canary-program-18"),
    ("Host.vars", "canary-host-19"),
    ("SystemFile.inventory TrialFile.inventory", "canary-host-19"),
    ("Process.run", "canary-flag-4"),
    ("Process.image", "canary in the image"),
    ("Process.env", "canary-process-20"),
    ("Role.upload", "canary-role-21"),
    ("Workload.compose", "canary-variable-22"),
    ("compose.environment", "canary-variable-22"),
    ("compose.env_file", "canary-env-file-23"),
    ("compose.secrets", "canary of any form"),
    ("compose.configs", "canary-config-24"),
    ("compose.volumes", "canary-mounted-25"),
    ("compose.command", "canary-command-26"),
    ("compose.entrypoint", "canary-entry-27"),
    ("compose.healthcheck", "canary-health-28"),
    ("compose.image compose.build", "canary in the image"),
];

/// The other keys, by the reason why they need no secret of their own.
const WITHOUT: [(&str, &str); 7] = [
    (
        "It stays on the control node, and only its path is stored.",
        "Host.key Tls.ca Tls.cert Tls.key Http.tls Redis.tls SystemFile.directory SystemFile.secrets-from",
    ),
    (
        "It only contains keys that have their own case.",
        "SystemFile.extends SystemFile.role TrialFile.mode TrialFile.own TrialFile.system Client.drivers",
    ),
    (
        "It is text of the system file or the trial, like Process.run.",
        "Step.run Steps.backup Steps.upgrade FaultTable.run HttpOperation.path Redis.hello",
    ),
    (
        "Its files are read as uploads and logs are.",
        "Client.program Role.logs",
    ),
    (
        "It names something on a host, and none of the user's content.",
        "Operating.files FaultTable.files Process.pid-file Process.program Image.packages Recipe.packages \
         compose.working_dir compose.tmpfs",
    ),
    (
        "It is a setting that hands nothing to the server.",
        "Guarantees.workarounds TrialFile.name Workload.on compose.user compose.stop_signal compose.hostname compose.domainname \
         compose.container_name compose.networks compose.network_mode compose.links compose.depends_on compose.restart compose.scale \
         compose.deploy compose.ports compose.expose compose.dns compose.dns_search compose.dns_opt compose.init compose.tty \
         compose.stdin_open compose.pull_policy compose.platform compose.stop_grace_period compose.shm_size compose.ulimits \
         compose.sysctls compose.cap_add compose.cap_drop compose.read_only compose.mem_limit compose.mem_reservation \
         compose.memswap_limit compose.cpus compose.cpu_shares compose.cpuset compose.group_add compose.attach",
    ),
    (
        "A lab neither reads nor stores it.",
        "compose.labels compose.annotations compose.logging compose.security_opt compose.develop",
    ),
];

/// The keys of a schema that take text, and whose name or description speaks of files or variables.
fn keys_of(top: &str, schema: &Value) -> Vec<String> {
    let words = r"(?i)\b(files?|paths?|director(y|ies)|variables?|env|environment|program|certificates?|archive|mounts?)\b";
    let words = regex_lite::Regex::new(words).expect("it is a pattern");
    let tables = schema["$defs"].as_object().expect("it has tables");
    let tables = tables.iter().map(|(name, table)| (name.as_str(), table));
    let mut keys = Vec::new();
    for (name, table) in tables.chain([(top, schema)]) {
        for (key, about) in table["properties"].as_object().into_iter().flatten() {
            let kind = about["type"].to_string();
            let is_text = !kind.contains("integer") && !kind.contains("boolean");
            if is_text && words.is_match(&format!("{key} {}", about["description"])) {
                keys.push(format!("{name}.{key}"));
            }
        }
    }
    keys
}

#[test]
fn each_key_for_files_or_variables_has_a_case() {
    let (place, mut keys) = (Place::new("keys"), BTreeSet::new());
    for (top, kind) in [("SystemFile", "system"), ("TrialFile", "trial")] {
        let schema = place.run(0, &format!("schema {kind}"));
        keys.extend(keys_of(top, &serde_json::from_str(&schema).unwrap()));
    }
    let of_compose = include_str!("../../../src/hosts/docker/keys.txt").split_whitespace();
    let of_services =
        of_compose.filter_map(|path| path.strip_prefix("services.*.")?.split(['.', '=']).next());
    keys.extend(of_services.map(|key| format!("compose.{key}")));

    let cases = (PLANTED.iter().map(|(keys, _)| keys)).chain(WITHOUT.iter().map(|(_, keys)| keys));
    let cases = BTreeSet::from_iter(cases.flat_map(|keys| keys.split(' ').map(str::to_owned)));
    let wrong = Vec::from_iter(keys.symmetric_difference(&cases));
    assert!(
        wrong.is_empty(),
        "{wrong:?} are keys without a case, or cases without a key; plant a secret in each new key, and list it in PLANTED"
    );
    for (keys, secret) in PLANTED {
        let is_planted = PLANTING.iter().any(|text| text.contains(secret));
        assert!(is_planted, "no test plants {secret} for {keys}");
    }
}
