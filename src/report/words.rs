//! Numbers, times and names as readers of a report see them.

use super::table::thousands;

/// A time since the run began, in seconds with milliseconds.
pub(crate) fn seconds(nanos: u64) -> String {
    format!(
        "{}.{:03} s",
        nanos / 1_000_000_000,
        nanos / 1_000_000 % 1000
    )
}

/// A time since the run began, with as many digits as are needed to tell operations apart.
pub(crate) fn exact(nanos: u64) -> String {
    format!(
        "{}.{:06} s",
        nanos / 1_000_000_000,
        nanos / 1000 % 1_000_000
    )
}

/// A duration given in microseconds.
pub(crate) fn micros(us: i64) -> String {
    match us {
        ..1000 => format!("{us} µs"),
        1000..10_000 => format!("{}.{} ms", us / 1000, us % 1000 / 100),
        10_000..1_000_000 => format!("{} ms", us / 1000),
        _ => format!("{}.{:02} s", us / 1_000_000, us % 1_000_000 / 10_000),
    }
}

/// A duration given in milliseconds.
pub(crate) fn millis(ms: i64) -> String {
    micros(ms.saturating_mul(1000))
}

/// Microseconds as milliseconds, for a column whose title has the unit.
pub(crate) fn in_ms(us: i64) -> String {
    match us {
        ..100_000 => format!("{}.{}", us / 1000, us % 1000 / 100),
        _ => thousands(us / 1000),
    }
}

/// Permille as percent.
pub(crate) fn permille(share: i64) -> String {
    format!("{}.{} %", share / 10, share % 10)
}

/// One number as a share of another, in percent.
pub(crate) fn share(part: u64, whole: u64) -> String {
    if whole == 0 {
        return "–".to_owned();
    }
    let hundredths = u128::from(part) * 10_000 / u128::from(whole);
    if hundredths == 0 && part > 0 {
        return "< 0.01 %".to_owned();
    }
    format!("{}.{:02} %", hundredths / 100, hundredths % 100)
}

/// A count and what it counts: `1 read`, `1,234 reads`.
pub(crate) fn many(count: impl TryInto<i64>, noun: &str) -> String {
    match count.try_into().unwrap_or(i64::MAX) {
        1 => format!("1 {noun}"),
        count => format!("{} {}", thousands(count), plural(noun)),
    }
}

/// Returns a list such as "n1, n2 and n3", with this conjunction.
pub(crate) fn listed(names: &[impl std::borrow::Borrow<str>], conjunction: &str) -> String {
    match names {
        [most @ .., last] if !most.is_empty() => {
            format!("{} {conjunction} {}", most.join(", "), last.borrow())
        }
        _ => names.concat(),
    }
}

/// Returns so many of all, as in "1 of 3 trials", "both trials" or "all 3 trials".
pub(crate) fn some_of(some: usize, all: usize, noun: &str) -> String {
    match all {
        _ if some != all => format!("{some} of {}", many(all, noun)),
        1 => format!("the only {noun}"),
        2 => format!("both {}", plural(noun)),
        _ => format!("all {}", many(all, noun)),
    }
}

/// An estimate.
pub(crate) fn about(time: std::time::Duration) -> String {
    match time.as_secs() {
        seconds @ ..90 => format!("{} s", (seconds / 10).max(1) * 10),
        seconds => format!("{} min", (seconds + 30) / 60),
    }
}

/// Of "read of a known node", the first word takes the plural, unless it is an adjective.
fn plural(noun: &str) -> String {
    match noun.split_once(' ') {
        Some((first, rest))
            if first.ends_with("ed")
                || ["more", "further", "stale", "earlier"].contains(&first) =>
        {
            format!("{first} {}", plural(rest))
        }
        Some((first, rest)) => format!("{} {rest}", plural(first)),
        None if noun.ends_with("us") => format!("{noun}es"),
        None if noun.ends_with("ry") => format!("{}ies", &noun[..noun.len() - 1]),
        None => format!("{noun}s"),
    }
}

/// A name from a file as words: `stale-read` as `stale read`.
pub(crate) fn spaced(name: &str) -> String {
    name.replace(['-', '_'], " ")
}

/// With a large first letter.
pub(crate) fn capital(text: &str) -> String {
    let mut letters = text.chars();
    match letters.next() {
        Some(first) => first.to_uppercase().chain(letters).collect(),
        None => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_counts_have_the_digits_that_matter() {
        assert_eq!(micros(7), "7 µs");
        assert_eq!(micros(1540), "1.5 ms");
        assert_eq!(micros(321_000), "321 ms");
        assert_eq!(millis(2290), "2.29 s");
        assert_eq!(seconds(24_212_999_999), "24.212 s");
        assert_eq!(exact(24_212_999_999), "24.212999 s");
        assert_eq!(share(1, 3), "33.33 %");
        assert_eq!(share(1, 1_000_000), "< 0.01 %");
        assert_eq!(many(1, "status"), "1 status");
        assert_eq!(many(2_000, "read of a key"), "2,000 reads of a key");
        assert_eq!(many(2, "accepted write"), "2 accepted writes");
        assert_eq!(many(2, "stale read"), "2 stale reads");
        let shares = [(1, 1), (2, 2), (3, 3), (1, 3)].map(|(some, all)| some_of(some, all, "run"));
        assert_eq!(
            shares,
            ["the only run", "both runs", "all 3 runs", "1 of 3 runs"]
        );
    }
}
