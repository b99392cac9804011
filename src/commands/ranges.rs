//! Flags that name a part of something: seeds, or the runs of one machine among several.

use crate::report::campaign::Part;

/// The part of one machine among several, counted from one.
pub(crate) fn partition(text: &str) -> Result<Part, String> {
    let wrong = || format!("{text:?} is no part; write 2/3 for the second of three");
    let (part, of) = text.split_once('/').ok_or_else(wrong)?;
    let number = |word: &str| word.parse::<usize>().map_err(|_| wrong());
    let (number, of) = (number(part)?, number(of)?);
    if number == 0 || number > of {
        Err(wrong())
    } else {
        Ok(Part { number, of })
    }
}

#[derive(Clone, Debug)]
pub(crate) struct SeedRange(pub(crate) std::ops::RangeInclusive<u64>);

impl SeedRange {
    /// Each plan with each seed, for a command that keeps all of them in memory.
    pub(crate) fn plans(
        &self,
        plans: &[crate::trial::Scenario],
    ) -> Result<Vec<crate::trial::Scenario>, super::Refused> {
        const MOST: u64 = 200_000;
        let runs = (self.0.end() - self.0.start() + 1) * plans.len() as u64;
        if runs > MOST {
            return Err(super::Refused::usage(format!(
                "--seeds gives {runs} runs, and this command takes at most {MOST}; use a shorter range, or `sim`"
            )));
        }
        Ok(crate::suites::selection::with_seeds(plans, &self.0))
    }
}

pub(crate) fn seed_range(text: &str) -> Result<SeedRange, String> {
    let (first, last) = text
        .split_once("..")
        .ok_or("a range of seeds is written 1..20")?;
    let number = |word: &str| {
        word.trim_start_matches('=')
            .parse::<u64>()
            .map_err(|e| e.to_string())
    };
    let range = number(first)?..=number(last)?;
    if range.is_empty() {
        Err("the range of seeds is empty".into())
    } else if range.end() - range.start() >= 1_000_000_000 {
        Err("a range has at most a billion seeds".into())
    } else {
        Ok(SeedRange(range))
    }
}
