//! Dates and times in a row event, zero and partial ones included.
//!
//! ```text
//! date       | year: 15 bits | month: 4 | day: 5 |                                     little-endian
//! time       | 1 | hour: 11 | minute: 6 | second: 6 | fraction |                        big-endian, as are the next
//! datetime   | 1 | year * 13 + month: 17 | day: 5 | hour: 5 | minute: 6 | second: 6 | fraction |
//! timestamp  | seconds since 1970, or 0 for the zero date: 32 | fraction |
//! ```
//!
//! A fraction has a byte for every two digits. A negative `time` is subtracted from the leading 1, with its fraction.

use aurora_datum::mysql_dates::{
    ZERO_DATETIME, date_fields, date_of, datetime_fields, datetime_of,
};
use aurora_datum::{Datum, Result};
use aurora_sql::MySqlType;
use bytes::BufMut;

use super::input::Input;

const SECOND_US: i64 = 1_000_000;
const TIME_ZERO: i64 = 1 << 23;
const DATETIME_ZERO: i64 = 1 << 39;

fn checked(date: [i64; 3]) -> Option<[i64; 3]> {
    matches!(date, [0..=9999, 0..=12, _]).then_some(date)
}

/// The bytes of a second's fraction, and the microseconds of its unit.
fn fraction_form(digits: u8) -> (usize, i64) {
    let bytes = digits.min(6).div_ceil(2);
    (bytes.into(), 100_i64.pow((3 - bytes).into()))
}

fn clock_of(us: i64) -> i64 {
    let seconds = us / SECOND_US;
    (seconds / 3600) << 12 | (seconds / 60 % 60) << 6 | (seconds % 60)
}

fn us_of(clock: i64) -> i64 {
    ((clock >> 12) * 3600 + (clock >> 6 & 63) * 60 + (clock & 63)) * SECOND_US
}

pub(super) fn put_date(out: &mut Vec<u8>, days: i32) -> Option<()> {
    let [year, month, day] = checked(date_fields(days))?;
    out.put_int_le(year << 9 | month << 5 | day, 3);
    Some(())
}

pub(super) fn take_date(input: &mut Input<'_>) -> Result<Datum> {
    let packed = input.number(3)? as i64;
    let date = checked([packed >> 9, packed >> 5 & 15, packed & 31]);
    Ok(Datum::Date(date_of(date.ok_or_else(|| input.malformed())?)))
}

pub(super) fn put(out: &mut Vec<u8>, ty: &MySqlType, us: i64) -> Option<()> {
    let digits = ty.fraction_digits()?;
    let ((bytes, unit), (date, time)) = (fraction_form(digits), datetime_fields(us));
    match ty {
        _ if time % 10_i64.pow(6 - u32::from(digits.min(6))) != 0 => return None,
        MySqlType::Time(_) => {
            let size = clock_of(us.abs()) << (8 * bytes) | (us.abs() % SECOND_US / unit);
            out.put_int((TIME_ZERO << (8 * bytes)) + us.signum() * size, 3 + bytes);
            return Some(());
        }
        MySqlType::Timestamp(_) if us == ZERO_DATETIME => out.put_i32(0),
        MySqlType::Timestamp(_) => {
            out.put_i32((us / SECOND_US).try_into().ok().filter(|of| *of > 0)?)
        }
        _ => {
            let [year, month, day] = checked(date)?;
            out.put_int(
                DATETIME_ZERO | (year * 13 + month) << 22 | day << 17 | clock_of(time),
                5,
            );
        }
    }
    out.put_int(time % SECOND_US / unit, bytes);
    Some(())
}

pub(super) fn take(input: &mut Input<'_>, ty: &MySqlType, digits: u8) -> Result<Datum> {
    let (bytes, unit) = fraction_form(digits);
    let mut number = |bytes: usize| input.big_endian(bytes as u64).map(u64::cast_signed);
    Ok(match ty {
        MySqlType::Time(_) => {
            let (packed, one) = (
                number(3 + bytes)? - (TIME_ZERO << (8 * bytes)),
                1_i64 << (8 * bytes),
            );
            Datum::Time(packed.signum() * (us_of(packed.abs() / one) + packed.abs() % one * unit))
        }
        MySqlType::Timestamp(_) => Datum::TimestampTz(match (number(4)?, number(bytes)?) {
            (0, _) => ZERO_DATETIME,
            (seconds, fraction) => seconds * SECOND_US + fraction * unit,
        }),
        _ => {
            let (packed, fraction) = (number(5)? - DATETIME_ZERO, number(bytes)?);
            let date = checked([(packed >> 22) / 13, (packed >> 22) % 13, packed >> 17 & 31]);
            let time = us_of(packed & 0x1_ffff) + fraction * unit;
            Datum::Timestamp(datetime_of(date.ok_or_else(|| input.malformed())?, time))
        }
    })
}
