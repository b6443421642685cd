//! Values as MySQL's text.

use std::fmt::Write;

use crate::interrupt::unwatched;
use crate::time::Context;
use crate::time::calendar::{clock, is_finite};
use crate::time::mysql_dates::{ZERO_DATE, ZERO_DATETIME, date_fields, datetime_fields};
use crate::time::output::mysql_date;
use crate::value::Datum;

/// The significant digits that are shown of a `FLOAT`.
const FLOAT_DIGITS: usize = 6;

impl Datum {
    /// The text that MySQL gives the value; `None` for null. A time shows `digits` digits of its second's fraction.
    /// Bytes that are not UTF-8 are replaced.
    pub fn to_mysql_text(&self, digits: u8, context: &Context) -> Option<String> {
        let mut out = String::new();
        match self {
            Datum::Bool(value) => out.push(if *value { '1' } else { '0' }),
            Datum::Float4(value) => {
                write_float(&mut out, &format!("{value:.*e}", FLOAT_DIGITS - 1));
            }
            Datum::Float8(value) => write_float(&mut out, &format!("{value:e}")),
            Datum::Char(text) => out.push_str(text.trim_end_matches(' ')),
            Datum::Bytes(bytes) => out.push_str(&String::from_utf8_lossy(bytes)),
            Datum::Jsonb(json) => out = unwatched(|| json.mysql_text()),
            Datum::Time(us) => write_time(&mut out, *us, digits),
            Datum::Interval(time) if (time.months, time.days) == (0, 0) => {
                write_time(&mut out, time.micros, digits);
            }
            Datum::Date(ZERO_DATE) => out = mysql_date([0; 3]),
            Datum::Timestamp(us) | Datum::TimestampTz(us @ ZERO_DATETIME) if *us < i64::MAX => {
                write_datetime(&mut out, datetime_fields(*us), digits);
            }
            Datum::TimestampTz(us) if is_finite(*us) => {
                let (days, time) = context.zone.split(*us);
                write_datetime(&mut out, (date_fields(days as i32), time), digits);
            }
            _ => return self.to_text(context),
        }
        Some(out)
    }

    /// The text of a `DOUBLE` with so many digits after the point. Those beyond its precision are zeros.
    pub fn to_fixed_text(&self, digits: u8) -> String {
        let (number, digits) = (self.float(), usize::from(digits));
        let shortest = number.to_string();
        match shortest.split_once('.') {
            Some((whole, fraction)) if fraction.len() < digits => {
                format!("{whole}.{fraction:0<digits$}")
            }
            _ => format!("{number:.digits$}"),
        }
    }
}

/// Writes a number that is given in Rust's scientific notation.
fn write_float(out: &mut String, scientific: &str) {
    const PLAIN_EXPONENTS: std::ops::Range<i32> = -15..15;
    let Some((mantissa, exponent)) = scientific.split_once('e') else {
        return out.push_str(scientific);
    };
    let exponent: i32 = exponent.parse().unwrap_or(0);
    out.extend(mantissa.starts_with('-').then_some('-'));
    let digits = mantissa.replace(['-', '.'], "");
    let digits = &digits[..digits.trim_end_matches('0').len().max(1)];
    let whole = exponent.unsigned_abs() as usize + 1;
    _ = match exponent {
        0.. if whole < digits.len() => write!(out, "{}.{}", &digits[..whole], &digits[whole..]),
        _ if !PLAIN_EXPONENTS.contains(&exponent) => {
            let point = if digits.len() > 1 { "." } else { "" };
            write!(out, "{}{point}{}e{exponent}", &digits[..1], &digits[1..])
        }
        0.. => write!(out, "{digits:0<whole$}"),
        _ => write!(out, "0.{}{digits}", "0".repeat(whole - 2)),
    };
}

fn write_time(out: &mut String, us: i64, digits: u8) {
    let [hours, minutes, seconds, fraction] = clock(us).map(i64::abs);
    let sign = if us < 0 { "-" } else { "" };
    _ = write!(out, "{sign}{hours:02}:{minutes:02}:{seconds:02}");
    if digits > 0 {
        out.push_str(&format!(".{fraction:06}")[..=usize::from(digits.min(6))]);
    }
}

fn write_datetime(out: &mut String, ([year, month, day], time): ([i64; 3], i64), digits: u8) {
    _ = write!(out, "{year:04}-{month:02}-{day:02} ");
    write_time(out, time, digits);
}
