//! The Gregorian calendar, and the ranges of dates and timestamps.

use crate::error::{Error, Result, SqlState};

pub(crate) const SECOND_US: i64 = 1_000_000;
pub(crate) const MINUTE_US: i64 = 60 * SECOND_US;
pub(crate) const HOUR_US: i64 = 60 * MINUTE_US;
pub(crate) const DAY_US: i64 = 24 * HOUR_US;
/// The Julian day of 1970-01-01. Julian day 0, in 4714 BC, is the first valid date.
pub(crate) const EPOCH_JULIAN_DAY: i64 = 2_440_588;
/// The calendar repeats after 400 years, which have this many days.
pub(crate) const CYCLE_DAYS: i64 = 146_097;
/// The days from 0000-03-01 to 1970-01-01. A year that starts in March has its leap day last.
const MARCH_TO_EPOCH_DAYS: i64 = 719_468;

#[rustfmt::skip]
pub(crate) const MONTHS: [&str; 12] = [
    "January", "February", "March", "April", "May", "June",
    "July", "August", "September", "October", "November", "December",
];
#[rustfmt::skip]
pub(crate) const WEEKDAYS: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

/// A day in the calendar. Year 0 is 1 BC.
#[derive(Clone, Copy)]
pub(crate) struct Civil {
    pub year: i64,
    pub month: i64,
    pub day: i64,
}

impl Civil {
    pub const fn new(year: i64, month: i64, day: i64) -> Civil {
        Civil { year, month, day }
    }

    pub fn from_days(days: i64) -> Civil {
        let quarters = 4 * (days + MARCH_TO_EPOCH_DAYS) + 3;
        let (century, quarters) = (
            quarters.div_euclid(CYCLE_DAYS),
            quarters.rem_euclid(CYCLE_DAYS) | 3,
        );
        let (year, day) = (century * 100 + quarters / 1461, quarters % 1461 / 4);
        let month = (5 * day + 2) / 153;
        Civil::new(
            year + month / 10,
            (month + 2) % 12 + 1,
            day - (153 * month + 2) / 5 + 1,
        )
    }

    pub const fn days(self) -> i64 {
        let (year, month) = (self.year - (self.month <= 2) as i64, (self.month + 9) % 12);
        let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
        year * 365 + leap_days + (153 * month + 2) / 5 + self.day - 1 - MARCH_TO_EPOCH_DAYS
    }

    pub fn month_length(self) -> i64 {
        match self.month {
            2 => {
                28 + i64::from(self.year % 4 == 0 && (self.year % 100 != 0 || self.year % 400 == 0))
            }
            4 | 6 | 9 | 11 => 30,
            _ => 31,
        }
    }

    pub fn is_valid(self) -> bool {
        (1..=12).contains(&self.month) && (1..=self.month_length()).contains(&self.day)
    }

    pub fn day_of_year(self) -> i64 {
        self.days() - Civil::new(self.year, 1, 0).days()
    }
}

/// The year without a year 0: 1 BC is -1.
pub(crate) fn signed_year(year: i64) -> i64 {
    if year > 0 { year } else { year - 1 }
}

/// The number of the century or millennium: the first begins with year 1, and there is no number 0.
pub(crate) fn period(year: i64, length: i64) -> i64 {
    signed_year((year - 1).div_euclid(length) + 1)
}

/// Sunday is 0.
pub(crate) fn weekday(days: i64) -> i64 {
    (days + 4).rem_euclid(7)
}

/// Monday is 1, and Sunday is 7.
pub(crate) fn iso_weekday(days: i64) -> i64 {
    weekday(days - 1) + 1
}

/// The ISO 8601 year and week, which are those of the week's Thursday.
pub(crate) fn iso_week(days: i64) -> (i64, i64) {
    let thursday = Civil::from_days(days - iso_weekday(days) + 4);
    (thursday.year, (thursday.day_of_year() + 6) / 7)
}

/// The day and the time of day.
pub(crate) fn split(timestamp: i64) -> (i64, i64) {
    (timestamp.div_euclid(DAY_US), timestamp.rem_euclid(DAY_US))
}

/// The hours, minutes, seconds and microseconds of a duration, each with its sign.
pub(crate) fn clock(us: i64) -> [i64; 4] {
    [
        us / HOUR_US,
        us / MINUTE_US % 60,
        us / SECOND_US % 60,
        us % SECOND_US,
    ]
}

pub(crate) fn is_finite(timestamp: i64) -> bool {
    timestamp != i64::MIN && timestamp != i64::MAX
}

pub(crate) fn is_finite_date(date: i32) -> bool {
    date != i32::MIN && date != i32::MAX
}

pub(crate) fn out_of_range(what: &str) -> Error {
    SqlState::DATETIME_FIELD_OVERFLOW.error(format!("{what} out of range"))
}

pub(crate) fn checked_date(days: i64) -> Result<i32> {
    const END: i64 = Civil::new(5_874_898, 1, 1).days();
    if (-EPOCH_JULIAN_DAY..END).contains(&days) {
        Ok(days as i32)
    } else {
        Err(out_of_range("date"))
    }
}

/// The end of the range leaves room below `i64::MAX` for any offset from UTC.
pub(crate) fn checked_timestamp(us: i128) -> Result<i64> {
    const END: i64 = Civil::new(294_247, 1, 1).days() * DAY_US;
    let valid = i64::try_from(us)
        .ok()
        .filter(|us| (-EPOCH_JULIAN_DAY * DAY_US..END).contains(us));
    valid.ok_or_else(|| out_of_range("timestamp"))
}

/// The microseconds of a day and a time, which may be beyond the range of timestamps.
pub(crate) fn join(days: i64, time: i64) -> i128 {
    i128::from(days) * i128::from(DAY_US) + i128::from(time)
}
