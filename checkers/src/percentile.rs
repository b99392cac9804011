//! Numbers that so many of a hundred do not exceed.

/// The smallest of the sorted numbers that at least so many percent of them do not exceed.
pub(crate) fn percentile<T: Copy>(sorted: &[T], percent: usize) -> Option<T> {
    let place = (sorted.len() * percent).div_ceil(100).checked_sub(1)?;
    sorted.get(place).copied()
}

/// The p50, p99 and maximum by name, of these numbers and so many more zeros. All are zero if
/// there are no numbers.
///
/// **Cost**: linear.
pub(crate) fn summary(numbers: &mut [u64], zeros: usize) -> [(&'static str, u64); 3] {
    [("p50", 50), ("p99", 99), ("max", 100)].map(|(name, percent)| {
        let rank = ((numbers.len() + zeros) * percent).div_ceil(100);
        let place = rank.checked_sub(zeros + 1);
        (
            name,
            place.map_or(0, |place| *numbers.select_nth_unstable(place).1),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_has_the_percentiles_of_the_sorted_numbers() {
        for count in 0..300_u64 {
            for zeros in [0, 1, 150] {
                let mut numbers: Vec<u64> = (0..count).map(|n| n * 7919 % 257).collect();
                let found = summary(&mut numbers, zeros).map(|(_, number)| number);
                numbers.resize(numbers.len() + zeros, 0);
                numbers.sort_unstable();
                assert_eq!(
                    found,
                    [50, 99, 100].map(|of| percentile(&numbers, of).unwrap_or(0))
                );
            }
        }
    }
}
