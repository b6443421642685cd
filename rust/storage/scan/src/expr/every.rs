//! Calendar and clock intervals, such as `1mo` or `15m`, to which dates and timestamps are truncated.

use arrow_array::types::Date32Type;

use super::calendar::{DAY_US, DatePart, date_part_lookup};

/// A truncation interval in Polars' notation. For example, `15m` truncates 10:37 to 10:30.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TruncationInterval {
    /// A number of months, aligned to January 1970.
    Months(i64),
    /// An interval of fixed length.
    Us {
        /// The length in microseconds.
        span: i64,
        /// The start of one interval, in microseconds since 1970. All others are aligned to it.
        first: i64,
    },
}

/// The first Monday of 1970: weeks begin on Mondays.
const MONDAY_US: i64 = 4 * DAY_US;

/// Returns the first day of the `span`-month interval that contains a day.
fn floor_months(days: i64, span: i64) -> Option<i32> {
    let day = i32::try_from(days).ok()?;
    let part = |part| date_part_lookup(part)(day);
    let months = (part(DatePart::Year) - 1970) * 12 + part(DatePart::Month) - 1;
    match months.rem_euclid(span) {
        0 => day.checked_sub(part(DatePart::Day) as i32 - 1),
        since => Date32Type::add_year_months_opt(0, (months - since) as i32),
    }
}

impl TruncationInterval {
    /// Parses a positive number followed by `y`, `q`, `mo`, `w`, `d`, `h`, `m`, `s`, `ms` or `us`. Returns `None` for
    /// anything else, or for an interval of about 10,000 years or more.
    pub(super) fn parse(text: &str) -> Option<TruncationInterval> {
        let digits = text.find(|c: char| !c.is_ascii_digit())?;
        let (number, unit) = text.split_at(digits);
        let number: i64 = number.parse().ok().filter(|number| *number > 0)?;
        let months = match unit {
            "y" => Some(12),
            "q" => Some(3),
            "mo" => Some(1),
            _ => None,
        };
        if let Some(months) = months {
            let months = number.checked_mul(months);
            return months
                .filter(|months| *months < 120_000)
                .map(TruncationInterval::Months);
        }
        let (unit, first) = match unit {
            "w" => (7 * DAY_US, MONDAY_US),
            "d" => (DAY_US, 0),
            "h" => (3_600_000_000, 0),
            "m" => (60_000_000, 0),
            "s" => (1_000_000, 0),
            "ms" => (1_000, 0),
            "us" => (1, 0),
            _ => return None,
        };
        let span = number.checked_mul(unit);
        let span = span.filter(|span| *span < 10_000 * 366 * DAY_US)?;
        Some(TruncationInterval::Us { span, first })
    }

    /// Whether the interval consists of whole days, and so applies to dates.
    pub(super) fn is_of_days(self) -> bool {
        match self {
            TruncationInterval::Months(_) => true,
            TruncationInterval::Us { span, .. } => span % DAY_US == 0,
        }
    }

    /// Truncates a date to the start of its interval. Month intervals leave a date beyond the calendar's range
    /// unchanged.
    pub(crate) fn floor_days(self, days: i64) -> i64 {
        match self {
            TruncationInterval::Months(span) => floor_months(days, span).map_or(days, i64::from),
            TruncationInterval::Us { span, first } => {
                let (span, first) = (span / DAY_US, first / DAY_US);
                days.saturating_sub((days - first).rem_euclid(span))
            }
        }
    }

    /// Truncates a timestamp, in microseconds, to the start of its interval.
    pub(crate) fn floor_us(self, us: i64) -> i64 {
        match self {
            TruncationInterval::Months(_) => {
                (self.floor_days(us.div_euclid(DAY_US))).saturating_mul(DAY_US)
            }
            TruncationInterval::Us { span, first } => {
                us.saturating_sub((us.wrapping_sub(first)).rem_euclid(span))
            }
        }
    }
}
