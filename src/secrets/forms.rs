//! The forms in which a secret shows in logs and data.

use std::collections::BTreeSet;

use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use super::DISTINCTIVE;

/// The characters that are encoded in a URL.
pub(crate) const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
/// A shorter piece of Base64 could be part of anything.
const SHORTEST_BASE64: usize = 8;

/// The value, and how URLs, JSON and HTTP's basic authentication write it.
pub(super) fn of(value: &str) -> BTreeSet<String> {
    let mut plain = BTreeSet::from([value.to_owned(), value.trim().to_owned()]);
    plain.extend(percent_decode_str(value).decode_utf8().map(String::from));
    plain.extend(basic_password(value));
    let mut all = plain.clone();
    for text in &plain {
        let in_url = utf8_percent_encode(text, RESERVED).to_string();
        let in_json = serde_json::json!(text).to_string();
        all.extend([
            utf8_percent_encode(text, NON_ALPHANUMERIC).to_string(),
            in_url.replace("%20", "+"),
            in_url.replace("%2F", "/"),
            in_url,
            in_json[1..in_json.len() - 1].to_owned(),
        ]);
        all.extend(in_base64(text));
        let lines = text.lines().map(str::trim);
        all.extend(
            lines
                .filter(|line| line.len() >= DISTINCTIVE)
                .map(str::to_owned),
        );
    }
    all
}

fn basic_password(header: &str) -> Option<String> {
    let login = BASE64_STANDARD
        .decode(header.strip_prefix("Basic ")?)
        .ok()?;
    Some(str::from_utf8(&login).ok()?.split_once(':')?.1.to_owned())
}

/// For each alignment in a longer text, the digits that depend on nothing around it.
fn in_base64(text: &str) -> impl Iterator<Item = String> {
    (0..3_usize).filter_map(move |before| {
        let encoded = BASE64_STANDARD_NO_PAD.encode(" ".repeat(before) + text);
        let own = encoded.get((before * 8).div_ceil(6)..(before + text.len()) * 8 / 6)?;
        (own.len() >= SHORTEST_BASE64).then(|| own.to_owned())
    })
}

/// The beginnings of a secret with which lines end. Long lines are cut before they are scrubbed.
pub(super) fn cut_off<'t>(secret: &str, text: &'t str) -> Vec<&'t str> {
    let starts = secret
        .get(..DISTINCTIVE)
        .into_iter()
        .flat_map(|head| text.match_indices(head));
    let rests = starts.filter_map(|(at, _)| text[at..].lines().next());
    rests
        .filter(|rest| rest.len() >= DISTINCTIVE && secret.starts_with(rest))
        .collect()
}
