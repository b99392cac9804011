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

/// What an anomaly means for the users of a system, as a clause for a headline.
const CONSEQUENCES: [(&str, &str); 31] = [
    ("watch-gap", "a watch skipped an event"),
    ("watch-out-of-order", "a watch went back to older events"),
    ("watch-duplicate", "a watch delivered an event twice"),
    (
        "watch-conflict",
        "clients disagree about the revision of an event",
    ),
    (
        "watch-garbage",
        "a watch delivered an event that was not published",
    ),
    ("lease-ended-early", "a lease ended before its TTL"),
    ("lease-revived", "an expired lease came back"),
    ("repeated-job", "a job ran twice"),
    ("late-job", "a job waited too long"),
    ("lost-element", "an element was lost"),
    ("lost-removal", "a removed element came back"),
    ("duplicate-delivery", "a message was delivered twice"),
    (
        "inconsistent-offsets",
        "an offset has two different messages",
    ),
    ("poll-skip", "a consumer skipped messages"),
    (
        "nonmonotonic-poll",
        "a consumer went back to older messages",
    ),
    ("out-of-bounds", "a counter had an impossible value"),
    ("wrong-final-value", "a counter ended with a wrong sum"),
    ("duplicate-id", "an id was given out twice"),
    ("id-went-back", "ids went back"),
    ("mutual-exclusion", "two clients held one lock"),
    ("too-many-permits", "a semaphore had too many holders"),
    ("duplicate-token", "a fencing token was given out twice"),
    ("token-went-back", "fencing tokens went back"),
    ("stale-token-accepted", "a stale fencing token was accepted"),
    ("two-leaders", "two nodes led in one term"),
    ("term-went-back", "a node's term went back"),
    ("wrong-total", "the accounts do not add up to their total"),
    ("negative-balance", "an account was overdrawn"),
    ("read-your-writes", "a session missed its own write"),
    ("dirty-read", "a read returned a write that had failed"),
    (
        "phantom-read",
        "a read returned a value that no write explains",
    ),
];

pub(super) fn consequence(anomaly: &str) -> Option<&'static str> {
    let (_, clause) = CONSEQUENCES.iter().find(|(id, _)| *id == anomaly)?;
    Some(clause)
}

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
