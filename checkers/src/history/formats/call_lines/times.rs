//! Timestamps as people export them, without loss of precision.

use jiff::civil::{DateTime, Time};
use jiff::{Timestamp, tz::Offset};

/// The precision of a number, in decimal places.
const PLACES: i32 = 18;
const ONE: i128 = 10_i128.pow(PLACES.unsigned_abs());
const NANOSECOND: i128 = ONE / 1_000_000_000;

/// How a time is written. Only times of one notation can be compared.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Notation {
    Number,
    Zoned,
    Local,
    OfDay,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Stamp {
    pub(super) notation: Notation,
    scaled: i128,
}

impl Stamp {
    pub(super) fn parse(text: &str) -> Option<Self> {
        if let Some(scaled) = decimal(text) {
            return Some(Self {
                notation: Notation::Number,
                scaled,
            });
        }
        if !text.contains(':') {
            return None;
        }
        let (notation, nanos) = if let Ok(time) = text.parse::<Timestamp>() {
            (Notation::Zoned, time.as_nanosecond())
        } else if let Ok(time) = text.trim_end_matches(" UTC").parse::<DateTime>() {
            (
                Notation::Local,
                Offset::UTC.to_timestamp(time).ok()?.as_nanosecond(),
            )
        } else {
            let time = text.parse::<Time>().ok()?;
            (
                Notation::OfDay,
                time.duration_since(Time::midnight()).as_nanos(),
            )
        };
        Some(Self {
            notation,
            scaled: nanos * NANOSECOND,
        })
    }

    /// Nanoseconds since the first time of the file, whose magnitude gives the unit of all. None if
    /// that is over 30 years, which means that units are mixed.
    pub(super) fn since(self, first: Self) -> Option<u64> {
        let nanosecond = match (first.scaled / ONE).checked_ilog10() {
            Some(17..) => ONE,
            Some(14..) => ONE / 1_000,
            Some(11..) => ONE / 1_000_000,
            _ => NANOSECOND,
        };
        let rounded = self
            .scaled
            .checked_sub(first.scaled)?
            .checked_add(nanosecond / 2)?;
        u64::try_from(rounded / nanosecond)
            .ok()
            .filter(|nanos| *nanos <= 10_u64.pow(18))
    }
}

fn decimal(text: &str) -> Option<i128> {
    let (number, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = number.split_once(['.', ',']).unwrap_or((number, ""));
    if !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let digits: i128 = format!("{whole}{fraction}").parse().ok()?;
    let shift =
        PLACES + i32::from(exponent.parse::<i8>().ok()?) - i32::try_from(fraction.len()).ok()?;
    let factor = 10_i128.checked_pow(shift.unsigned_abs())?;
    if shift < 0 {
        Some(digits / factor)
    } else {
        digits.checked_mul(factor)
    }
}
