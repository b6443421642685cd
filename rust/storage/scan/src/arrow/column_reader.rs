//! Reads one column of a record batch as values of a column type.

use std::fmt::Display;
use std::str::from_utf8;

use arrow_array::cast::AsArray;
use arrow_array::types::*;
use arrow_array::{
    Array, ArrayAccessor, ArrowPrimitiveType, GenericStringArray, OffsetSizeTrait, PrimitiveArray,
    StringViewArray,
};
use arrow_buffer::NullBuffer;
use arrow_schema::{DataType as Arrow, TimeUnit};
use aurora_page::{Column, DATE_DAYS, DataType, RowBatch, TIME_US_END, TIMESTAMP_US, ValueRef};

use crate::infinity::{is_infinite_date, is_infinite_timestamp};
use crate::json::check_json;

/// Reads an array. Implemented for closures over a row index, so that each conversion gets its own monomorphised loop.
trait Reader<'a>: Send + Sync {
    /// Returns the value of a non-null row. If it cannot be converted, the error describes the value.
    fn value(&self, row: usize) -> Result<ValueRef<'a>, String>;

    /// Fills one column of `batch` with the values from row `first` on. Implements [`Source::put`].
    fn put(
        &self,
        nulls: Option<&NullBuffer>,
        first: usize,
        column: &Column,
        batch: &mut RowBatch,
    ) -> bool;
}

impl<'a, F: Fn(usize) -> Result<ValueRef<'a>, String> + Send + Sync> Reader<'a> for F {
    fn value(&self, row: usize) -> Result<ValueRef<'a>, String> {
        self(row)
    }

    fn put(
        &self,
        nulls: Option<&NullBuffer>,
        first: usize,
        column: &Column,
        batch: &mut RowBatch,
    ) -> bool {
        batch.put_column(column, |position| match nulls {
            Some(nulls) if nulls.is_null(first + position) => Some(ValueRef::Null),
            _ => self(first + position).ok(),
        })
    }
}

type Read<'a> = Box<dyn Reader<'a> + 'a>;

/// An Arrow array, together with its conversion to a table column's type.
pub(crate) struct Source<'a> {
    nulls: Option<&'a NullBuffer>,
    read: Read<'a>,
}

impl<'a> Source<'a> {
    /// Creates a column of nulls.
    pub(crate) fn all_null() -> Source<'a> {
        Source {
            nulls: None,
            read: Box::new(|_| Ok(ValueRef::Null)),
        }
    }

    /// Returns the value of a row.
    #[inline]
    pub(crate) fn value(&self, row: usize) -> Result<ValueRef<'a>, String> {
        match self.nulls {
            Some(nulls) if nulls.is_null(row) => Ok(ValueRef::Null),
            _ => self.read.value(row),
        }
    }

    /// Fills one column of `batch` with the values from row `first` on. See [`RowBatch::put_column`].
    pub(crate) fn put(&self, first: usize, column: &Column, batch: &mut RowBatch) -> bool {
        self.read.put(self.nulls, first, column, batch)
    }
}

/// Reads `array` as values of `data_type`. Returns `None` if the types are incompatible.
pub(crate) fn source<'a>(data_type: DataType, array: &'a dyn Array) -> Option<Source<'a>> {
    let read = match array.data_type() {
        Arrow::Null => return Some(Source::all_null()),
        Arrow::Dictionary(..) => dictionary(data_type, array)?,
        _ => match data_type {
            DataType::Bool => {
                let array = array.as_boolean_opt()?;
                Box::new(move |row| Ok(ValueRef::Bool(array.value(row))))
            }
            DataType::Int8 | DataType::Int16 | DataType::Int32 | DataType::Int64 => int(array)?,
            DataType::Float32 => float32(array)?,
            DataType::Float64 => float64(array)?,
            DataType::Decimal { scale, .. } => decimal(array, scale)?,
            DataType::Date => date(array)?,
            DataType::Time => time(array)?,
            DataType::Timestamp { zoned } => timestamp(array, zoned)?,
            DataType::Text => strings(array, ValueRef::Text)?,
            DataType::Json => json(array)?,
            DataType::Bytes => bytes(array)?,
            DataType::Uuid => uuid(array)?,
        },
    };
    Some(Source {
        nulls: array.nulls(),
        read,
    })
}

/// Like [`source`], for values that were read from a table. JSON and the ranges of times are not checked again: whatever
/// was stored must be readable.
pub(crate) fn stored_source<'a>(data_type: DataType, array: &'a dyn Array) -> Option<Source<'a>> {
    let read = match (data_type, array.data_type()) {
        (DataType::Json, _) => strings(array, ValueRef::Json),
        (DataType::Date, Arrow::Date32) => Some(primitive::<Date32Type, _>(array, |days| {
            Ok(ValueRef::Date(days))
        })),
        (DataType::Time, Arrow::Time64(TimeUnit::Microsecond)) => {
            Some(primitive::<Time64MicrosecondType, _>(array, |us| {
                Ok(ValueRef::Time(us))
            }))
        }
        (DataType::Timestamp { zoned: false }, Arrow::Timestamp(TimeUnit::Microsecond, None)) => {
            Some(primitive::<TimestampMicrosecondType, _>(array, |us| {
                Ok(ValueRef::Timestamp(us))
            }))
        }
        _ => None,
    };
    let nulls = array.nulls();
    match read {
        Some(read) => Some(Source { nulls, read }),
        None => source(data_type, array),
    }
}

/// Reads a primitive array through a conversion.
fn primitive<'a, T, F>(array: &'a dyn Array, convert: F) -> Read<'a>
where
    T: ArrowPrimitiveType,
    F: Fn(T::Native) -> Result<ValueRef<'a>, String> + Send + Sync + 'a,
{
    let array: &'a PrimitiveArray<T> = array.as_primitive();
    let values: &'a [T::Native] = array.values();
    Box::new(move |row: usize| convert(values[row]))
}

fn dictionary<'a>(data_type: DataType, array: &'a dyn Array) -> Option<Read<'a>> {
    let dictionary = array.as_any_dictionary_opt()?;
    // An empty dictionary means that every row is null. Skip the type check, because its value type is arbitrary.
    if dictionary.values().is_empty() {
        return Some(Source::all_null().read);
    }
    let values = source(data_type, dictionary.values().as_ref())?;
    // Convert the keys to `usize` once. The key of a null row is never read.
    let keys = dictionary.normalized_keys();
    Some(Box::new(move |row: usize| values.value(keys[row])))
}

fn int<'a>(array: &'a dyn Array) -> Option<Read<'a>> {
    fn widened<'a, T: ArrowPrimitiveType<Native: Into<i64>>>(array: &'a dyn Array) -> Read<'a> {
        primitive::<T, _>(array, |value| Ok(ValueRef::Int(value.into())))
    }
    Some(match array.data_type() {
        Arrow::Int8 => widened::<Int8Type>(array),
        Arrow::Int16 => widened::<Int16Type>(array),
        Arrow::Int32 => widened::<Int32Type>(array),
        Arrow::Int64 => widened::<Int64Type>(array),
        Arrow::UInt8 => widened::<UInt8Type>(array),
        Arrow::UInt16 => widened::<UInt16Type>(array),
        Arrow::UInt32 => widened::<UInt32Type>(array),
        Arrow::UInt64 => primitive::<UInt64Type, _>(array, |value| {
            i64::try_from(value)
                .map(ValueRef::Int)
                .map_err(|_| format!("int {value}"))
        }),
        _ => return None,
    })
}

fn float32<'a>(array: &'a dyn Array) -> Option<Read<'a>> {
    Some(match array.data_type() {
        Arrow::Float16 => {
            primitive::<Float16Type, _>(array, |value| Ok(ValueRef::Float32(value.to_f32())))
        }
        Arrow::Float32 => primitive::<Float32Type, _>(array, |value| Ok(ValueRef::Float32(value))),
        // Round to 32 bits, as when a Python float is stored.
        Arrow::Float64 => primitive::<Float64Type, _>(array, |value| match value as f32 {
            rounded if rounded.is_finite() || !value.is_finite() => Ok(ValueRef::Float32(rounded)),
            _ => Err(format!("{value:e}")),
        }),
        _ => return None,
    })
}

fn float64<'a>(array: &'a dyn Array) -> Option<Read<'a>> {
    Some(match array.data_type() {
        Arrow::Float16 => {
            primitive::<Float16Type, _>(array, |value| Ok(ValueRef::Float64(value.to_f64())))
        }
        Arrow::Float32 => {
            primitive::<Float32Type, _>(array, |value| Ok(ValueRef::Float64(value.into())))
        }
        Arrow::Float64 => primitive::<Float64Type, _>(array, |value| Ok(ValueRef::Float64(value))),
        _ => return None,
    })
}

fn decimal<'a>(array: &'a dyn Array, scale: u8) -> Option<Read<'a>> {
    let to = i16::from(scale);
    let rescaled = move |value: i128, from: i16| {
        rescale(value, from, to)
            .map(ValueRef::Decimal)
            .ok_or_else(|| decimal_text(value, from))
    };
    Some(match array.data_type() {
        Arrow::Decimal32(_, from) => {
            let from = i16::from(*from);
            primitive::<Decimal32Type, _>(array, move |value| rescaled(value.into(), from))
        }
        Arrow::Decimal64(_, from) => {
            let from = i16::from(*from);
            primitive::<Decimal64Type, _>(array, move |value| rescaled(value.into(), from))
        }
        Arrow::Decimal128(_, from) if i16::from(*from) == to => {
            primitive::<Decimal128Type, _>(array, |value| Ok(ValueRef::Decimal(value)))
        }
        Arrow::Decimal128(_, from) => {
            let from = i16::from(*from);
            primitive::<Decimal128Type, _>(array, move |value| rescaled(value, from))
        }
        Arrow::Decimal256(_, from) => {
            let from = i16::from(*from);
            primitive::<Decimal256Type, _>(array, move |value| match value.to_i128() {
                Some(value) => rescaled(value, from),
                None => Err(decimal_text(value, from)),
            })
        }
        Arrow::UInt64 => primitive::<UInt64Type, _>(array, move |value| rescaled(value.into(), 0)),
        _ => {
            let ints = int(array)?;
            Box::new(move |row| match ints.value(row)? {
                ValueRef::Int(value) => rescaled(value.into(), 0),
                other => Ok(other),
            })
        }
    })
}

/// Converts an unscaled decimal to another scale. Returns `None` on overflow or loss of digits.
fn rescale(value: i128, from: i16, to: i16) -> Option<i128> {
    let factor = 10i128.checked_pow(from.abs_diff(to).into());
    match factor {
        Some(factor) if from <= to => value.checked_mul(factor),
        Some(factor) => (value % factor == 0).then(|| value / factor),
        None => (value == 0).then_some(0),
    }
}

fn decimal_text(unscaled: impl Display, scale: i16) -> String {
    format!("decimal {unscaled} / 10^{scale}")
}

fn date<'a>(array: &'a dyn Array) -> Option<Read<'a>> {
    const MS_PER_DAY: i64 = 24 * 60 * 60 * 1000;
    Some(match array.data_type() {
        Arrow::Date32 => primitive::<Date32Type, _>(array, |days| day(days.into())),
        Arrow::Date64 => primitive::<Date64Type, _>(array, |ms| match ms % MS_PER_DAY {
            0 => day(ms / MS_PER_DAY),
            _ => Err(format!("{ms} ms, which is not a whole number of days")),
        }),
        _ => return None,
    })
}

/// Checks that a date is infinite or in the years 1 to 9999, which clients can represent.
#[inline]
fn day(days: i64) -> Result<ValueRef<'static>, String> {
    match i32::try_from(days) {
        Ok(days) if DATE_DAYS.contains(&days) || is_infinite_date(days) => Ok(ValueRef::Date(days)),
        _ => Err(format!(
            "day {days} since 1970, outside the years 1 to 9999"
        )),
    }
}

/// Checks that a timestamp is infinite or in the years 1 to 9999, which clients can represent.
fn checked_timestamp(us: i64) -> Result<ValueRef<'static>, String> {
    if TIMESTAMP_US.contains(&us) || is_infinite_timestamp(us) {
        Ok(ValueRef::Timestamp(us))
    } else {
        Err(format!("{us} us since 1970, outside the years 1 to 9999"))
    }
}

fn time<'a>(array: &'a dyn Array) -> Option<Read<'a>> {
    use TimeUnit::*;
    let value = |count: i64, unit| match microseconds(count, unit)? {
        us @ 0..TIME_US_END => Ok(ValueRef::Time(us)),
        us => Err(format!("{us} us, outside of a day")),
    };
    Some(match array.data_type() {
        Arrow::Time32(Second) => {
            primitive::<Time32SecondType, _>(array, move |v| value(v.into(), Second))
        }
        Arrow::Time32(Millisecond) => {
            primitive::<Time32MillisecondType, _>(array, move |v| value(v.into(), Millisecond))
        }
        Arrow::Time64(Microsecond) => {
            primitive::<Time64MicrosecondType, _>(array, move |v| value(v, Microsecond))
        }
        Arrow::Time64(Nanosecond) => {
            primitive::<Time64NanosecondType, _>(array, move |v| value(v, Nanosecond))
        }
        _ => return None,
    })
}

/// Reads timestamps. An instant is not a local time, so either both the array and the column have a time zone, or
/// neither does. The zone's name is irrelevant, because Arrow stores UTC.
fn timestamp<'a>(array: &'a dyn Array, zoned: bool) -> Option<Read<'a>> {
    use TimeUnit::*;
    fn read<'a, T: ArrowTimestampType>(array: &'a dyn Array) -> Read<'a> {
        primitive::<T, _>(array, |v| checked_timestamp(microseconds(v, T::UNIT)?))
    }
    let Arrow::Timestamp(unit, zone) = array.data_type() else {
        return None;
    };
    if zone.is_some() != zoned {
        return None;
    }
    Some(match unit {
        Second => read::<TimestampSecondType>(array),
        Millisecond => read::<TimestampMillisecondType>(array),
        Microsecond => read::<TimestampMicrosecondType>(array),
        Nanosecond => read::<TimestampNanosecondType>(array),
    })
}

fn microseconds(count: i64, unit: TimeUnit) -> Result<i64, String> {
    let (us, name) = match unit {
        TimeUnit::Second => (count.checked_mul(1_000_000), "s"),
        TimeUnit::Millisecond => (count.checked_mul(1_000), "ms"),
        TimeUnit::Microsecond => (Some(count), "us"),
        TimeUnit::Nanosecond => ((count % 1_000 == 0).then_some(count / 1_000), "ns"),
    };
    us.ok_or_else(|| match unit {
        TimeUnit::Nanosecond => format!(
            "{count} ns, which is not a whole number of microseconds; round the column first, in pandas with .dt.floor(\"us\")"
        ),
        _ => format!("{count} {name}, which is out of range"),
    })
}

/// Reads strings. An imported array may contain invalid UTF-8 despite its type, so the bytes are validated before use.
fn strings<'a>(
    array: &'a dyn Array,
    value: impl Fn(&'a str) -> ValueRef<'a> + Send + Sync + 'a,
) -> Option<Read<'a>> {
    Some(match array.data_type() {
        Arrow::Utf8 => offset_strings::<i32>(array.as_string(), value),
        Arrow::LargeUtf8 => offset_strings::<i64>(array.as_string(), value),
        Arrow::Utf8View => view_strings(array.as_string_view(), value),
        _ => return None,
    })
}

const NOT_UTF8: &str = "bytes that are not UTF-8";

fn view_strings<'a>(
    array: &'a StringViewArray,
    value: impl Fn(&'a str) -> ValueRef<'a> + Send + Sync + 'a,
) -> Read<'a> {
    // A view is a 32-bit length, followed by the string itself if it has at most 12 bytes.
    const HIGH_BITS: u128 = 0x8080_8080_8080_8080_8080_8080 << 32;
    let is_short_ascii = |view: u128| view as u32 <= 12 && view & HIGH_BITS == 0;
    let (views, bytes): (&[u128], _) = (array.views(), array.clone().to_binary_view());
    let is_text = |bytes: &[u8]| bytes.is_ascii() || from_utf8(bytes).is_ok();
    Box::new(
        move |row: usize| match is_short_ascii(views[row]) || is_text(bytes.value(row)) {
            true => Ok(value(array.value(row))),
            false => Err(NOT_UTF8.to_owned()),
        },
    )
}

fn offset_strings<'a, O: OffsetSizeTrait>(
    array: &'a GenericStringArray<O>,
    value: impl Fn(&'a str) -> ValueRef<'a> + Send + Sync + 'a,
) -> Read<'a> {
    let (offsets, bytes) = (array.value_offsets(), array.value_data());
    let span = move |from: usize, to: usize| offsets[from].as_usize()..offsets[to].as_usize();
    let text = move |span| bytes.get(span).and_then(|bytes| from_utf8(bytes).ok());
    // Validating the whole buffer is several times faster than validating each string. A slice of it is then valid if
    // it starts and ends on character boundaries.
    let whole = span(0, array.len());
    let (base, whole) = (whole.start, text(whole));
    Box::new(move |row: usize| {
        let span = span(row, row + 1);
        let within = span.start.wrapping_sub(base)..span.end.wrapping_sub(base);
        let text = (whole.and_then(|whole| whole.get(within))).or_else(|| text(span));
        text.map(&value).ok_or_else(|| NOT_UTF8.to_owned())
    })
}

/// Reads and validates JSON strings. Storing an invalid document would make its row unreadable.
fn json<'a>(array: &'a dyn Array) -> Option<Read<'a>> {
    let read = strings(array, ValueRef::Json)?;
    Some(Box::new(move |row| {
        let value = read.value(row)?;
        if let ValueRef::Json(text) = value {
            check_json(text)?;
        }
        Ok(value)
    }))
}

fn bytes<'a>(array: &'a dyn Array) -> Option<Read<'a>> {
    fn read<'a>(array: impl ArrayAccessor<Item = &'a [u8]> + 'a) -> Read<'a> {
        Box::new(move |row| Ok(ValueRef::Bytes(array.value(row))))
    }
    Some(match array.data_type() {
        Arrow::Binary => read(array.as_binary::<i32>()),
        Arrow::LargeBinary => read(array.as_binary::<i64>()),
        Arrow::BinaryView => read(array.as_binary_view()),
        Arrow::FixedSizeBinary(_) => read(array.as_fixed_size_binary()),
        _ => return None,
    })
}

/// Reads UUIDs from strings of 32 hexadecimal digits, with or without hyphens.
fn uuid_text<'a>(array: &'a dyn Array) -> Option<Read<'a>> {
    let read = strings(array, ValueRef::Text)?;
    Some(Box::new(move |row| {
        let ValueRef::Text(text) = read.value(row)? else {
            return Ok(ValueRef::Null);
        };
        let digits: String = text.chars().filter(|digit| *digit != '-').collect();
        let number = (digits.len() == 32 && !digits.starts_with('+'))
            .then(|| u128::from_str_radix(&digits, 16).ok())
            .flatten();
        number
            .map(|number| ValueRef::Uuid(number.to_be_bytes()))
            .ok_or_else(|| format!("text {text:?}"))
    }))
}

/// Reads UUIDs from strings or 16-byte values. Accepts any binary type, because some libraries lack fixed-size arrays.
fn uuid<'a>(array: &'a dyn Array) -> Option<Read<'a>> {
    let Some(read) = bytes(array) else {
        return uuid_text(array);
    };
    Some(Box::new(move |row| {
        let ValueRef::Bytes(bytes) = read.value(row)? else {
            return Ok(ValueRef::Null);
        };
        let uuid = bytes
            .try_into()
            .map_err(|_| format!("{} bytes", bytes.len()))?;
        Ok(ValueRef::Uuid(uuid))
    }))
}
