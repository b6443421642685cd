//! Intervals and their arithmetic.

use super::calendar::{DAY_US, join, out_of_range};
use super::unit::Unit;
use crate::comparison::{equal_by, ordered_by};
use crate::error::{Error, Result, SqlState};
use crate::float;

/// A span of time. Months and days are kept apart because their lengths vary; comparisons count
/// a month as 30 days and a day as 24 hours. As in PostgreSQL, an infinite one has the greatest or the least value in
/// every field.
#[derive(Clone, Copy, Debug, Default)]
pub struct Interval {
    /// Whole months.
    pub months: i32,
    /// Whole days.
    pub days: i32,
    /// Microseconds, which may be more than a day.
    pub micros: i64,
}

impl Interval {
    pub(crate) fn from_micros(micros: i64) -> Interval {
        Interval {
            months: 0,
            days: 0,
            micros,
        }
    }

    pub(crate) fn infinite(is_negative: bool) -> Interval {
        let (count, micros) = match is_negative {
            true => (i32::MIN, i64::MIN),
            false => (i32::MAX, i64::MAX),
        };
        Interval {
            months: count,
            days: count,
            micros,
        }
    }

    /// Whether it is neither `infinity` nor `-infinity`.
    pub fn is_finite(self) -> bool {
        self.wide() != Interval::infinite(self.months < 0).wide()
    }

    /// Its microseconds without whole days, for arithmetic on a time of day.
    pub(crate) fn within_day(self) -> Result<i64> {
        match self.is_finite() {
            true => Ok(self.micros % DAY_US),
            false => Err(SqlState::DATETIME_FIELD_OVERFLOW
                .error("cannot use an infinite interval with a time")),
        }
    }

    /// A finite interval.
    pub(crate) fn checked(months: i64, days: i64, micros: i128) -> Result<Interval> {
        match (months.try_into(), days.try_into(), micros.try_into()) {
            (Ok(months), Ok(days), Ok(micros)) => Some(Interval {
                months,
                days,
                micros,
            }),
            _ => None,
        }
        .filter(|of| of.is_finite())
        .ok_or_else(|| out_of_range("interval"))
    }

    /// A float that is infinite if the interval is, and has its sign. It decides results that involve infinity.
    fn class(self) -> f64 {
        let sign = self.span().signum() as f64;
        if self.is_finite() {
            sign
        } else {
            sign * f64::INFINITY
        }
    }

    /// The infinity that such a float stands for. NaN is an error.
    fn of_class(class: f64) -> Result<Interval> {
        match class.is_infinite() {
            true => Ok(Interval::infinite(class < 0.0)),
            false => Err(out_of_range("interval")),
        }
    }

    /// The fields in types that leave room for arithmetic.
    pub(crate) fn wide(self) -> (i64, i64, i128) {
        (self.months.into(), self.days.into(), self.micros.into())
    }

    /// The length in microseconds that comparisons use.
    pub(crate) fn span(self) -> i128 {
        join(
            i64::from(self.months) * 30 + i64::from(self.days),
            self.micros,
        )
    }

    pub(crate) fn add(self, other: Interval) -> Result<Interval> {
        if !self.is_finite() || !other.is_finite() {
            return Interval::of_class(self.class() + other.class());
        }
        let (a, b) = (self.wide(), other.wide());
        Interval::checked(a.0 + b.0, a.1 + b.1, a.2 + b.2)
    }

    pub(crate) fn subtract(self, other: Interval) -> Result<Interval> {
        if !self.is_finite() || !other.is_finite() {
            return Interval::of_class(self.class() - other.class());
        }
        let (a, b) = (self.wide(), other.wide());
        Interval::checked(a.0 - b.0, a.1 - b.1, a.2 - b.2)
    }

    pub(crate) fn negated(self) -> Result<Interval> {
        Interval::default().subtract(self)
    }

    pub(crate) fn multiply(self, factor: f64) -> Result<Interval> {
        self.scaled(&|field| field * factor)
    }

    pub(crate) fn divide(self, divisor: f64) -> Result<Interval> {
        if divisor == 0.0 {
            return Err(Error::division_by_zero());
        }
        self.scaled(&|field| field / divisor)
    }

    /// Scales each field. The fraction of a month becomes days, and that of a day becomes time.
    fn scaled(self, scale: &dyn Fn(f64) -> f64) -> Result<Interval> {
        if !self.is_finite() || scale(1.0).is_infinite() && scale(0.0).is_nan() {
            return Interval::of_class(scale(self.class()));
        }
        let six_digits = |x: f64| (x * 1e6).round_ties_even() / 1e6;
        let whole = |x: f64| float::to_integer(x).ok_or_else(|| out_of_range("interval"));
        let (months, days) = (scale(self.months.into()), scale(self.days.into()));
        let extra_days = six_digits(months.fract() * 30.0);
        let seconds = six_digits((days.fract() + extra_days - extra_days.trunc()) * 86_400.0);
        let days = days.trunc() + extra_days.trunc() + (seconds / 86_400.0).trunc();
        let micros = scale(self.micros as f64) + seconds % 86_400.0 * 1e6;
        Interval::checked(whole(months.trunc())?, whole(days)?, whole(micros)?.into())
    }

    /// Drops what is smaller than a unit. Gives `None` for a unit that an interval lacks, such as a week.
    pub(super) fn truncated(mut self, unit: Unit) -> Option<Interval> {
        match unit.micros() {
            _ if !self.is_finite() => return Interval::default().truncated(unit).map(|_| self),
            _ if unit == Unit::Day => self.micros = 0,
            Some(length) => self.micros -= self.micros % length,
            None => {
                self.months -= self.months % unit.months()? as i32;
                (self.days, self.micros) = (0, 0);
            }
        }
        Some(self)
    }

    /// Turns every 24 hours into a day, and gives days and time the same sign.
    pub(crate) fn justify_hours(self) -> Result<Interval> {
        if !self.is_finite() {
            return Ok(self);
        }
        let (total, day) = (join(self.days.into(), self.micros), i128::from(DAY_US));
        Interval::checked(self.months.into(), (total / day) as i64, total % day)
    }

    /// Turns every 30 days into a month, and gives months and days the same sign.
    pub(crate) fn justify_days(self) -> Result<Interval> {
        if !self.is_finite() {
            return Ok(self);
        }
        let (months, days, micros) = self.wide();
        Interval::checked((months * 30 + days) / 30, (months * 30 + days) % 30, micros)
    }

    pub(crate) fn justify(self) -> Result<Interval> {
        if !self.is_finite() {
            return Ok(self);
        }
        let days = (self.span() / i128::from(DAY_US)) as i64;
        Interval::checked(days / 30, days % 30, self.span() % i128::from(DAY_US))
    }
}

equal_by!(Interval, span());
ordered_by!(Interval, span());
