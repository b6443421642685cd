//! The settings that decide the text of values. Stored text and index keys always have the default styles.

use crate::encoding::Encoding;

/// The first part of `DateStyle`: how dates and timestamps are written.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum DateFormat {
    /// `2024-03-09 14:00:00+01`
    #[default]
    Iso,
    /// `03/09/2024 14:00:00 CET`
    Sql,
    /// `Sat Mar 09 14:00:00 2024 CET`
    Postgres,
    /// `09.03.2024 14:00:00 CET`
    German,
}

/// The second part of `DateStyle`: the order of the fields of an ambiguous date.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum DateOrder {
    /// Month, day, year.
    #[default]
    Mdy,
    /// Day, month, year.
    Dmy,
    /// Year, month, day.
    Ymd,
}

/// `IntervalStyle`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum IntervalStyle {
    /// `2 days 03:00:00`
    #[default]
    Postgres,
    /// `@ 2 days 3 hours`
    Verbose,
    /// `2 3:00:00`. In input, a leading minus applies to all fields unless another has a sign.
    SqlStandard,
    /// `P2DT3H`
    Iso8601,
}

/// How a session reads and writes values as text.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Styles {
    /// How dates are written.
    pub date_format: DateFormat,
    /// The order of day and month.
    pub date_order: DateOrder,
    /// How intervals are written.
    pub interval: IntervalStyle,
    /// Whether `bytea` is written with escapes, and not in hexadecimal.
    pub escapes_bytes: bool,
    /// How many of a float's 6 or 15 reliable digits are dropped. `None` writes the fewest digits that are exact.
    pub float_digits_dropped: Option<u8>,
    /// Whether `lc_monetary` has the dollar as its currency symbol. The C locale has none.
    pub has_dollar: bool,
    /// The encoding of the text that a client sends and receives.
    pub encoding: Encoding,
}

impl Styles {
    /// Only the styles that can change the meaning of a text.
    #[must_use]
    pub fn for_input(self) -> Styles {
        Styles {
            date_order: self.date_order,
            interval: match self.interval {
                IntervalStyle::SqlStandard => self.interval,
                _ => IntervalStyle::default(),
            },
            ..Styles::default()
        }
    }
}
