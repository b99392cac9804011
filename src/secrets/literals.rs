//! Secrets in text of any format: source code, YAML, JSON, INI, keys in PEM.
//!
//! There a name such as `token` means many things, so the value must look like a secret too.

use std::sync::LazyLock;

use regex_lite::Regex;

use super::{DISTINCTIVE, REFERENCE, pattern};

const NAME: &str = r"(?:password|passwd|passphrase|[_.-]pass|_pwd?|secret|token|(?:api|access|secret|private|master|encryption|license)[_.-]?key)";
/// Longer lines are minified code or data.
const LONGEST_LINE: usize = 4_000;

static SECRET_NAME: LazyLock<Regex> = LazyLock::new(|| pattern(&format!("(?i){NAME}$")));
static ASSIGNED: LazyLock<Regex> = LazyLock::new(|| {
    let before = [
        &format!(r#"{NAME}(?:\\?["']\]? *[:=] *|(?:: &?str\w*)? *:?= *|: +)"#),
        r"(?:password|requirepass|masterauth|--(?:auth-|api-|access-)?(?:token|secret)|--(?:api|master)-key) +",
    ];
    pattern(&format!(
        r#"(?i)(?:{})(?:\\?"([^"\\]+)|'([^']+)|(?P<bare>[^\s"',;&]+))|://[^\s:/@]*:([^\s/]+)@|(?:bearer|authorization\W+basic) +([\w.~+/=-]+)"#,
        before.join("|")
    ))
});

/// Much faster than the pattern.
pub(super) fn is_about_login(line: &str) -> bool {
    let line = line.to_ascii_lowercase();
    let words = [
        "pass", "_pw", "secret", "token", "auth", "bearer", "login", "@",
    ];
    let keys = [
        "api",
        "access",
        "private",
        "master",
        "encryption",
        "license",
    ];
    words.iter().any(|word| line.contains(word))
        || line.contains("key") && keys.iter().any(|word| line.contains(word))
}

/// It is no short word, number, path, template or name of a variable.
pub(super) fn looks_secret(value: &str) -> bool {
    let has = |test: fn(&u8) -> bool| value.as_bytes().iter().any(test);
    (value.len() >= DISTINCTIVE || value.len() >= 6 && has(u8::is_ascii_digit))
        && has(u8::is_ascii_alphabetic)
        && has(|byte| !byte.is_ascii_uppercase() && *byte != b'_')
        && !value.starts_with(['/', '.', '~', '-', '$', '%', '<', '`'])
        && !value.contains(['{', '(', '[', ' '])
        && !REFERENCE.is_match(value)
}

/// Whether a setting or a file of this name is a secret.
pub(crate) fn is_setting(name: &str, value: &str) -> bool {
    is_about_login(name) && looks_secret(value) && SECRET_NAME.is_match(name)
}

/// Whether a word without quotes is a value, unlike those of "password authentication failed" and "set token = new.token".
fn is_value(word: &str, assignment: &str, line: &str) -> bool {
    let is_prose = !assignment.contains(['=', ':'])
        && !line.ends_with(word)
        && word.chars().all(char::is_alphabetic);
    let column = word.split(['+', ')']).next().unwrap_or(word);
    let is_column = assignment.starts_with("token")
        && column
            .chars()
            .all(|c| c.is_ascii_lowercase() || "._".contains(c));
    !is_prose && !is_column
}

/// In code a word without quotes is an expression.
pub(crate) fn all(text: &str, is_code: bool) -> Vec<&str> {
    let (mut found, mut is_in_key) = (Vec::new(), false);
    for line in text
        .lines()
        .map(str::trim)
        .filter(|line| line.len() <= LONGEST_LINE)
    {
        let is_base64 = |c: char| c.is_ascii_alphanumeric() || "+/=".contains(c);
        // JSON has a whole key in one line.
        for part in line.split("\\n") {
            if part.contains("PRIVATE KEY-----") {
                is_in_key = part.contains("-----BEGIN");
            } else if is_in_key && part.len() >= DISTINCTIVE && part.chars().all(is_base64) {
                found.push(part);
            }
        }
        if is_about_login(line) && !line.starts_with(['#', '*']) && !line.starts_with("//") {
            let values = (ASSIGNED.captures_iter(line))
                .filter(|groups| {
                    groups
                        .name("bare")
                        .is_none_or(|bare| !is_code && is_value(bare.as_str(), &groups[0], line))
                })
                .filter_map(|groups| Some(groups.iter().flatten().last()?.as_str()));
            found.extend(values.filter(|value| looks_secret(value)));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::all;

    #[test]
    fn each_format_gives_its_secret() {
        for text in [
            "  password: canary17\r\n",
            r#"{"apiKey":"canary17"}"#,
            r#"curl -d "{\"password\": \"canary17\"}""#,
            "DB_PASS=canary17",
            "requirepass canary17",
            "const TOKEN: &str = \"canary17\";",
            "curl -H 'X-Vault-Token: canary17'",
            "serve --token canary17 --port 1",
            "amqp://app:canary17@host",
        ] {
            assert_eq!(all(text, false), ["canary17"], "{text}");
        }
    }

    #[test]
    fn other_uses_of_those_words_give_none() {
        for text in [
            "password: none",
            "set token = excluded.token, token = token+1",
            "token = 1234567890123",
            "secret: /run/secrets/database1",
            "password=${DATABASE_PASSWORD_1}",
            "password authentication failed for user",
            "--initial-cluster-token cluster-1",
            "org.example:jwt-token:1.2.3-rc1",
        ] {
            assert_eq!(all(text, false), [""; 0], "{text}");
        }
        assert_eq!(all("token = response.next_token", true), [""; 0]);
    }
}
