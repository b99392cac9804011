//! Keeps passwords out of everything that is stored or shown.
//!
//! When a trial is read, each secret in it is replaced by a marker such as `<SCHISM_SECRET_ORDERS_1>`.
//! Only clients and steps get the value back: from this process, or from the variable of that name.
//! Text that comes from outside, such as errors and logs, is scrubbed.

pub(crate) mod files;
pub(crate) mod forms;
pub(crate) mod literals;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use regex_lite::{Captures, Regex};
use serde_json::Value as Data;

use crate::databases;

/// Shorter secrets would garble text if they were scrubbed.
const SHORTEST: usize = 4;
/// A secret of this length is also hidden where nothing says that it is one.
const DISTINCTIVE: usize = 12;

static MARKER: LazyLock<Regex> = LazyLock::new(|| pattern("<(SCHISM_SECRET_[A-Z0-9_]+)>"));
/// The names of options, variables, headers and fields whose value is a secret.
static KEY: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"(?i)(password|passwd|passphrase|secret|(api|access|secret).?key|authorization|cookie|credentials?|requirepass|masterauth|(^|[-_.])(pass|pwd?|token))$",
    )
});
/// Secrets within a URL, a connection string or a command. The last group that matched has it.
static INLINE: LazyLock<Regex> = LazyLock::new(|| {
    let before = [
        r"(?:password|passwd|pwd|secret|secret_access_key|token|_auth|api_?key)=",
        r"\bpassword += *",
        r"(?:--password|--pass|requirepass|masterauth|bearer|identified by) +",
        r"(?: -u|--user)[ =]\w+:",
    ];
    let of_tools = databases::all()
        .iter()
        .filter_map(|database| database.before_password.as_deref());
    let before = Vec::from_iter(before.into_iter().chain(of_tools));
    let value = r#"(?:'((?:[^'\\\n]|\\.)+)'|"([^"\n]+)"|([^\s&;'"]+))"#;
    pattern(&format!(
        r"(?i)(?:{}){value}|://[^\s:/@]*:([^\s/]+)@|password +'([^'\n]+)'",
        before.join("|")
    ))
});
/// A reference to a variable, an option or a marker.
static REFERENCE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"^\$([({]|[A-Z_0-9]+$|[a-z_]+$)|\{[a-z][\w.|-]*\}|<SCHISM_SECRET_"));

#[derive(Clone, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Vault {
    by_name: BTreeMap<String, String>,
    all: BTreeSet<String>,
    /// What is scrubbed: the forms of those, and of the secrets that were only in the environment.
    forms: BTreeSet<String>,
    /// Keys that are no text.
    binary: BTreeSet<Vec<u8>>,
    /// Settings that may have any secret.
    kept: BTreeMap<String, Data>,
}

fn vault() -> MutexGuard<'static, Vault> {
    static VAULT: LazyLock<Mutex<Vault>> = LazyLock::new(Mutex::default);
    VAULT.lock().unwrap_or_else(PoisonError::into_inner)
}

/// All secrets, for another process of this program to [`import`].
pub(crate) fn export() -> Vault {
    vault().clone()
}

pub(crate) fn keep(name: &str, settings: Data) {
    vault().kept.insert(name.to_owned(), settings);
}

pub(crate) fn kept(name: &str) -> Option<Data> {
    vault().kept.get(name).cloned()
}

pub(crate) fn import(secrets: Vault) {
    *vault() = secrets;
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the tests use every pattern")
}

/// From now on this value is scrubbed.
pub(crate) fn remember(value: &str) {
    if !value.is_empty() && !vault().all.contains(value) {
        let inner = INLINE
            .captures_iter(value)
            .filter_map(|found| found.iter().flatten().last());
        let parts = inner.map(|part| part.as_str()).chain([value]);
        let mut vault = vault();
        for part in parts {
            vault.forms.extend(forms::of(part));
            vault.all.insert(part.to_owned());
        }
    }
}

/// The variables of this process whose name or form says that they have a secret, each with that secret.
pub(crate) fn of_environment() -> &'static [(String, String)] {
    static ALL: LazyLock<Vec<(String, String)>> = LazyLock::new(|| {
        let all = std::env::vars_os().filter_map(|(name, value)| {
            let (name, value) = (name.into_string().ok()?, value.into_string().ok()?);
            let is_named = KEY.is_match(&name)
                || name.ends_with("_AUTH")
                || literals::is_setting(&name, &value);
            let is_setting = name == "PWD" || ["", "0", "1", "true", "false"].contains(&&*value);
            let secret = match is_named {
                true => (!is_setting).then_some(&*value),
                false => may_have_secret(&value)
                    .then(|| inline(&value).next())
                    .flatten(),
            };
            Some((name, secret?.to_owned()))
        });
        all.collect()
    });
    &ALL
}

/// Scrubs a secret that a client inherits, and may or may not use. A plain word would garble logs, so it stays.
pub(crate) fn remember_inherited(value: &str) {
    if literals::looks_secret(value) {
        vault().forms.extend(forms::of(value));
    }
}

/// The same for the value of a variable, if its name or its form says that it is or has a secret.
pub(crate) fn remember_variable(name: &str, value: &str) {
    let is_named = KEY.is_match(name) || literals::is_setting(name, value);
    match is_named && !["true", "false"].contains(&value) {
        true => remember(value),
        false => inline(value).for_each(remember),
    }
}

fn inline(text: &str) -> impl Iterator<Item = &str> {
    let found = INLINE
        .captures_iter(text)
        .filter_map(|found| Some(found.iter().flatten().last()?.as_str()));
    found.filter(|value| !REFERENCE.is_match(value))
}

fn name_in_container(node: &str, variable: &str) -> String {
    format!("SCHISM_SECRET_OF_{node}_{variable}")
        .to_ascii_uppercase()
        .replace(|c: char| !c.is_ascii_alphanumeric(), "_")
}

/// Takes the secrets of a node's container. The first one in its command counts as that of the variable `command`.
pub(crate) fn learn_from_container<'a>(
    node: &str,
    variables: impl Iterator<Item = (&'a str, &'a str)>,
    command: &str,
) {
    let learn = |variable: &str, value: &str| {
        // They are used in URLs.
        let encoded = utf8_percent_encode(value, NON_ALPHANUMERIC).to_string();
        vault()
            .by_name
            .insert(name_in_container(node, variable), encoded);
    };
    for (variable, value) in variables.filter(|(_, value)| !value.is_empty()) {
        remember_variable(variable, value);
        if KEY.is_match(variable) {
            learn(variable, value);
        }
    }
    remember_variable("", command);
    inline(command)
        .take(1)
        .for_each(|value| learn("command", value));
}

/// The marker of such a secret, if there is one.
pub(crate) fn of_container(node: &str, variable: &str) -> Option<String> {
    let name = name_in_container(node, variable);
    vault()
        .by_name
        .contains_key(&name)
        .then(|| format!("<{name}>"))
}

/// Replaces the secrets in the settings of a system by markers.
pub(crate) fn hide(system: &str, data: &mut Data) {
    hide_named(system, "", data);
    // These are numbered apart, so the markers of stored trials keep their meaning.
    hide_literals(&format!("{system}-text"), "", data);
    let known = vault().by_name.clone();
    for (name, value) in known.iter().filter(|(_, value)| value.len() >= DISTINCTIVE) {
        map_texts(data, &|text| text.replace(value, &format!("<{name}>")));
    }
}

fn hide_literals(system: &str, key: &str, data: &mut Data) {
    match data {
        Data::String(text) if literals::is_setting(key, text) => *text = marker(system, text),
        Data::String(text) => {
            for secret in literals::all(&text.clone(), false) {
                *text = text.replace(secret, &marker(system, secret));
            }
        }
        Data::Array(items) => items
            .iter_mut()
            .for_each(|item| hide_literals(system, key, item)),
        Data::Object(fields) => fields
            .iter_mut()
            .for_each(|(key, value)| hide_literals(system, key, value)),
        _ => {}
    }
}

fn hide_named(system: &str, key: &str, data: &mut Data) {
    match data {
        Data::Number(number) if key.ends_with("password") => {
            *data = marker(system, &number.to_string()).into()
        }
        Data::String(text) if KEY.is_match(key) => *text = marker(system, text),
        Data::String(text) if may_have_secret(text) => {
            let hidden = INLINE.replace_all(text, |found: &Captures<'_>| {
                let mut groups = found.iter().flatten();
                let (Some(all), Some(secret)) = (groups.next(), groups.last()) else {
                    return found[0].to_owned();
                };
                let (before, after) = (
                    &text[all.start()..secret.start()],
                    &text[secret.end()..all.end()],
                );
                format!("{before}{}{after}", marker(system, secret.as_str()))
            });
            *text = hidden.into_owned();
        }
        Data::Array(items) => {
            // AUTH [user] password, or a flag and its value.
            let is = |item: &Data, word| {
                item.as_str()
                    .is_some_and(|text| text.eq_ignore_ascii_case(word))
            };
            let auth = items
                .iter()
                .position(|item| key == "hello" && is(item, "AUTH"));
            let flag = items.iter().position(|item| is(item, "--password"));
            let secret = auth
                .map(|at| (at + 2).min(items.len() - 1))
                .or(flag.map(|at| at + 1));
            for (at, item) in items.iter_mut().enumerate() {
                hide_named(
                    system,
                    if Some(at) == secret { "password" } else { key },
                    item,
                );
            }
        }
        Data::Object(fields) => fields
            .iter_mut()
            .for_each(|(key, value)| hide_named(system, key, value)),
        _ => {}
    }
}

/// Much faster than the pattern, on the long steps of a system file.
fn may_have_secret(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    let words = [
        "pass",
        "pwd",
        "secret",
        "token=",
        "auth",
        "key=",
        "bearer",
        "identified",
        " -a ",
        " -u",
        "--user",
        "@",
    ];
    words.iter().any(|word| text.contains(word))
        || text.split(" -p").skip(1).any(|rest| !rest.starts_with(' '))
}

fn marker(system: &str, value: &str) -> String {
    if value.is_empty() || REFERENCE.is_match(value) {
        return value.to_owned();
    }
    remember(value);
    let system = system
        .to_ascii_uppercase()
        .replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    let mut vault = vault();
    let mut names =
        (1..=vault.by_name.len() + 1).map(|number| format!("SCHISM_SECRET_{system}_{number}"));
    let name = names.find(|name| {
        vault
            .by_name
            .entry(name.clone())
            .or_insert_with(|| value.to_owned())
            == value
    });
    format!("<{}>", name.unwrap_or_default())
}

/// The text with the secrets that are known.
pub(crate) fn reveal(text: &str) -> String {
    if !text.contains("<SCHISM_") {
        return text.to_owned();
    }
    let revealed = MARKER.replace_all(text, |found: &Captures<'_>| {
        let known = vault().by_name.get(&found[1]).cloned();
        let value = known.or_else(|| {
            std::env::var(&found[1])
                .ok()
                .inspect(|value| remember(value))
        });
        value.unwrap_or_else(|| found[0].to_owned())
    });
    revealed.into_owned()
}

/// The variable that must be set for the first secret of a text that is not known.
pub(crate) fn missing(text: &str) -> Option<String> {
    Some(MARKER.captures(&reveal(text))?[1].to_owned())
}

/// Whether settings seem to have a secret.
pub(crate) fn are_in(data: &Data) -> bool {
    match data {
        Data::String(text) => {
            may_have_secret(text) && inline(text).next().is_some()
                || !literals::all(text, false).is_empty()
        }
        // An option that gives both the user and the password is no secret.
Data::Array(items) => items
            .iter()
            .any(|item|
item == "AUTH" && !matches!(&items[..], [_, user, word] if user == word && word.as_str().is_some_and(|word| REFERENCE.is_match(word))) || item == "--password" || are_in(item)),
        Data::Object(fields) => fields.iter().any(|(key, value)| {
            KEY.is_match(key)
                || literals::is_setting(key, value.as_str().unwrap_or_default())
                || are_in(value)
        }),
        _ => false,
    }
}

/// The variables that stand for the secrets of a text.
pub(crate) fn variables(text: &str) -> BTreeSet<String> {
    MARKER
        .captures_iter(text)
        .map(|found| found[1].to_owned())
        .collect()
}

/// Whether this process knows any secret. Commands then stay off command lines.
pub(crate) fn are_known() -> bool {
    !vault().all.is_empty()
}

/// The text without any secret that this process knows.
pub(crate) fn scrub(text: &str) -> String {
    without(text, SHORTEST)
}

/// The same for a file that must still work. A short secret may be a word of its code, so that goes only from lines about a login.
pub(crate) fn scrub_file(text: &str) -> String {
    let text = without(text, DISTINCTIVE);
    String::from_iter(
        text.split_inclusive('\n')
            .map(|line| match literals::is_about_login(line) {
                true => scrub(line),
                false => line.to_owned(),
            }),
    )
}

fn without(text: &str, shortest: usize) -> String {
    let vault = vault();
    let mut found = BTreeSet::new();
    for form in vault
        .forms
        .iter()
        .filter(|form| form.len() >= shortest || literals::looks_secret(form))
    {
        found.extend(text.contains(form).then_some(form.as_str()));
        found.extend(forms::cut_off(form, text));
    }
    let mut found = Vec::from_iter(found);
    found.sort_by_key(|form| std::cmp::Reverse(form.len()));
    found
        .into_iter()
        .fold(text.to_owned(), |text, form| text.replace(form, "***"))
}

/// Whether data that cannot be scrubbed has a secret. A short one may be there by chance, and does not count.
pub(crate) fn are_in_bytes(bytes: &[u8]) -> bool {
    let Vault {
        mut forms, binary, ..
    } = export();
    forms.retain(|form| form.len() >= DISTINCTIVE || literals::looks_secret(form));
    let texts = forms.iter().map(String::as_bytes);
    let mut all = texts.chain(binary.iter().map(Vec::as_slice));
    all.any(|secret| memchr::memmem::find(bytes, secret).is_some())
}

/// Changes every string of the data.
pub(crate) fn map_texts(data: &mut Data, change: &dyn Fn(&str) -> String) {
    match data {
        Data::String(text) => *text = change(text),
        Data::Array(items) => items.iter_mut().for_each(|item| map_texts(item, change)),
        Data::Object(fields) => fields
            .values_mut()
            .for_each(|value| map_texts(value, change)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn secrets_are_hidden_wherever_they_are_written_and_come_back_exactly() {
        let original = json!({
            "connect": ["host=h password=canary1 user=u", r"password = 'a \' canary2'", "postgres://u:canary3%40@h/d"],
            "vars": {"db_password": "canary 4", "API-Key": "$canary5"},
            "headers": {"Authorization": "Bearer canary6"},
            "hello": [["AUTH", "app", "canary7"], ["auth", "canary8"], ["HELLO", "2", "AUTH", "u", "canary9", "SETNAME", "x"]],
            "steps": [
                "PGPASSWORD=\"canary a\" psql", "redis-cli -h h -a canaryb role", "mysql -u x -pcanaryc", "curl -u me:canaryd",
                "create role r password 'canarye'", "x --password a-long-canary", "login a-long-canary",
            ],
        });
        let mut data = original.clone();
        hide("my-db", &mut data);
        assert!(!data.to_string().contains("canary"), "{data:#}");
        let once = data.clone();
        hide("my-db", &mut data);
        assert_eq!(data, once);
        map_texts(&mut data, &reveal);
        assert_eq!(data, original);
        assert_eq!(scrub("denied for canary6"), "denied for ***");
    }

    #[test]
    fn a_secret_is_scrubbed_when_encoded_or_cut_off() {
        remember("a \"long\" canary/17");
        for (text, scrubbed) in [
            ("?p=a+%22long%22+canary%2F17&", "?p=***&"),
            (r#"{"p":"a \"long\" canary/17"}"#, r#"{"p":"***"}"#),
            ("Basic bWU6YSAibG9uZyIgY2FuYXJ5LzE3", "Basic bWU6***"),
            ("got a \"long\" canar\nnext", "got ***\nnext"),
        ] {
            assert_eq!(scrub(text), scrubbed);
        }
    }

    #[test]
    fn references_stay() {
        let original = json!(["password={env.PW}", "PGPASSWORD=$PW psql -p 5432", "mysql -P3306", {"token": "{token}"}]);
        let mut data = original.clone();
        hide("x", &mut data);
        assert_eq!(data, original);
        assert_eq!(
            missing("a <SCHISM_SECRET_NOWHERE_1>").unwrap(),
            "SCHISM_SECRET_NOWHERE_1"
        );
    }
}
