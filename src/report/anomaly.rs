//! The common names of anomalies. Verdicts, flags and fingerprints use their identifiers.

use super::verdict::Finding;
use super::words::spaced;

/// Identifiers, and what the literature calls them.
pub(crate) const COMMON_NAMES: [(&str, &str); 12] = [
    ("G0", "dirty write"),
    ("G1a", "aborted read"),
    ("G1b", "intermediate read"),
    ("G1c", "circular information flow"),
    ("G-single", "read skew"),
    ("G-nonadjacent", "non-adjacent anti-dependencies"),
    ("G2-item", "write skew"),
    ("G2", "predicate write skew"),
    ("internal", "internal inconsistency"),
    ("phantom-read", "garbage read"),
    ("phantom-value", "garbage read"),
    ("phantom-element", "garbage read"),
];

/// Splits `G2-item-realtime` into `G2-item` and the order that its cycle needs.
pub(crate) fn split_order(anomaly: &str) -> Option<(&str, &'static str)> {
    [("-process", "session-order"), ("-realtime", "real-time")]
        .into_iter()
        .find_map(|(suffix, order)| Some((anomaly.strip_suffix(suffix)?, order)))
        .filter(|(base, _)| base.starts_with('G'))
}

/// `write skew (G2-item)`, if the identifier is not the common name.
fn with_common_name(anomaly: &str) -> Option<String> {
    if let Some((_, order)) = split_order(anomaly) {
        return Some(format!("{order} cycle ({anomaly})"));
    }
    let (_, name) = COMMON_NAMES.iter().find(|(id, _)| *id == anomaly)?;
    Some(format!("{name} ({anomaly})"))
}

/// An anomaly in prose: `write skew (G2-item)`, `stale read`.
pub(crate) fn title(anomaly: &str) -> String {
    with_common_name(anomaly).unwrap_or_else(|| spaced(anomaly).replace("non ", "non-"))
}

/// The anomaly of a finding in prose. G-single is read skew only if its cycle has a wr edge.
pub(crate) fn title_of(finding: &Finding) -> String {
    let has_wr = finding.cycle.iter().any(|edge| edge.kind == "wr");
    match finding.anomaly.as_str() {
        "G-single" if finding.cycle.is_empty() => "lost update (G-single)".into(),
        "G-single" if !has_wr => "single anti-dependency cycle (G-single)".into(),
        anomaly => title(anomaly),
    }
}

/// As [`title_of`], but always with the identifier, which `--expect` and `explain` accept.
pub(crate) fn label(finding: &Finding) -> String {
    let title = Some(title_of(finding)).filter(|title| title.contains(&finding.anomaly));
    title.unwrap_or_else(|| finding.anomaly.clone())
}

/// The words between an anomaly and its key. The keys of transactions are integers, like their values.
pub(crate) fn before_key(finding: &Finding) -> &'static str {
    if super::isolation::is_level(&finding.claim) {
        "on key"
    } else {
        "of"
    }
}
