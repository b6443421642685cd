//! Values, their order and their text.

pub(crate) mod array;
pub(crate) mod array_text;
pub(crate) mod binary;
pub(crate) mod bytes;
pub(crate) mod composite;
pub(crate) mod custom;
pub(crate) mod letter;
pub(crate) mod modifier;
mod order;
pub(crate) mod sort_key;
pub(crate) mod text;
pub(crate) mod to_json;
pub(crate) mod vector;

use std::sync::Arc;

use crate::chunked;
use crate::error::Result;
use crate::interrupt::{paced, spend};
use crate::json::jsonb::Jsonb;
use crate::numeric::Numeric;
use crate::time::interval::Interval;
use crate::types::enums::Label;
use array::Array;
use custom::Custom;

/// A SQL value. It is cheap to clone.
///
/// `Eq`, `Ord` and `Hash` are SQL's order for sorting and grouping values of one type: null equals
/// null and comes last, and NaN equals NaN and is the largest number. Different variants compare by
/// variant.
#[derive(Clone, Debug, Default)]
pub enum Datum {
    /// The null of any type.
    #[default]
    Null,
    /// `boolean`
    Bool(bool),
    /// `smallint`, `integer` or `bigint`.
    Int(i64),
    /// `real`
    Float4(f32),
    /// `double precision`
    Float8(f64),
    /// `numeric`
    Numeric(Numeric),
    /// `text`, `character varying` or a literal of unknown type.
    Text(Arc<str>),
    /// `character` with its padding, which comparisons ignore.
    Char(Arc<str>),
    /// `bytea`
    Bytes(Arc<[u8]>),
    /// Days since 1970-01-01. `MIN` and `MAX` are `-infinity` and `infinity`.
    Date(i32),
    /// Microseconds since midnight.
    Time(i64),
    /// Microseconds since 1970-01-01. `MIN` and `MAX` are `-infinity` and `infinity`.
    Timestamp(i64),
    /// Like `Timestamp`, in UTC.
    TimestampTz(i64),
    /// `interval`
    Interval(Interval),
    /// `uuid`
    Uuid([u8; 16]),
    /// Valid JSON, as it was written.
    Json(Arc<str>),
    /// `jsonb`
    Jsonb(Jsonb),
    /// A value of an enum, or of a type like `regclass`.
    Label(Arc<Label>),
    /// A value of a type that has a table of operations.
    Custom(Custom),
    /// An array.
    Array(Arc<Array>),
    /// A row.
    Record(Arc<Record>),
}

const _: () = assert!(size_of::<Datum>() <= 24);

/// A row as a value.
#[derive(Clone, Debug)]
pub struct Record {
    /// The names of the fields, which become the keys in JSON.
    pub names: Arc<[String]>,
    /// One value for each name.
    pub values: Vec<Datum>,
}

impl Datum {
    /// Whether this is null.
    #[inline]
    pub fn is_null(&self) -> bool {
        matches!(self, Datum::Null)
    }

    /// A `text` value.
    pub fn text(text: impl Into<Arc<str>>) -> Datum {
        Datum::Text(text.into())
    }

    /// A `character` value of at least `length` characters.
    pub fn padded(text: &str, length: usize) -> Datum {
        const SHORT_BYTES: usize = 256;
        let characters = if text.is_ascii() {
            text.len()
        } else {
            text.chars().count()
        };
        let (missing, mut short) = (length.saturating_sub(characters), [b' '; SHORT_BYTES]);
        Datum::Char(match short.get_mut(..text.len() + missing) {
            _ if missing == 0 => text.into(),
            Some(padded) => {
                padded[..text.len()].copy_from_slice(text.as_bytes());
                // SAFETY: the bytes are a whole `str` and then spaces.
                unsafe { str::from_utf8_unchecked(padded) }.into()
            }
            None => [text, &" ".repeat(missing)].concat().into(),
        })
    }

    /// A `text` value that may be so long that a timeout must stop the copy.
    pub(crate) fn long_text(text: impl AsRef<str>) -> Result<Datum> {
        chunked::shared(text.as_ref()).map(Datum::Text)
    }

    /// As [`Datum::long_text`], for a `bytea` value.
    pub(crate) fn long_bytes(bytes: impl AsRef<[u8]>) -> Result<Datum> {
        chunked::concat_bytes(std::iter::once(bytes.as_ref())).map(Datum::Bytes)
    }

    /// A value of a type like `regclass`.
    pub fn label(number: i64, text: String) -> Datum {
        Datum::Label(Arc::new(Label { number, text }))
    }

    /// An estimate of the memory that the value points to.
    pub fn heap_bytes(&self) -> usize {
        let list = |values: &[Datum]| {
            80 + size_of_val(values) + values.iter().map(Datum::heap_bytes).sum::<usize>()
        };
        match self {
            Datum::Numeric(number) => number.heap_bytes(),
            Datum::Text(text) | Datum::Char(text) | Datum::Json(text) => 16 + text.len(),
            Datum::Bytes(bytes) => 16 + bytes.len(),
            Datum::Jsonb(value) => value.heap_bytes(),
            Datum::Custom(value) => 16 + size_of_val(&**value) + value.heap_bytes(),
            Datum::Array(array) => list(array.items()),
            Datum::Record(record) => list(&record.values),
            _ => 0,
        }
    }

    /// Reports the work of one pass over the value, and fails if the statement should stop. See [`crate::interrupt`].
    ///
    /// A small value counts for nothing, so the caller must also check after some hundred rounds of its loop.
    #[inline]
    pub fn spend_if_large(&self) -> Result<()> {
        const SMALL_UNITS_MAX: usize = 256;
        match self.work() {
            0..=SMALL_UNITS_MAX => Ok(()),
            units => spend(units),
        }
    }

    /// A guess at the work of one pass over the value, which needs no such pass.
    #[inline]
    pub(crate) fn work(&self) -> usize {
        match self {
            Datum::Text(text) | Datum::Char(text) | Datum::Json(text) => text.len(),
            Datum::Bytes(bytes) => bytes.len(),
            Datum::Numeric(number) => number.work(),
            Datum::Jsonb(value) => value.heap_bytes(),
            Datum::Custom(value) => value.heap_bytes(),
            Datum::Array(array) => list_work(array.items()),
            Datum::Record(record) => list_work(&record.values),
            _ => 0,
        }
    }
}

/// Takes the first and the last value as samples, and looks no deeper.
fn list_work(values: &[Datum]) -> usize {
    let work = |value: &Datum| match value {
        Datum::Array(array) => size_of_val(array.items()),
        Datum::Record(record) => size_of_val(&record.values[..]),
        _ => value.work(),
    };
    let samples = values.first().into_iter().chain(values.last());
    let each = size_of::<Datum>() + samples.map(work).max().unwrap_or(0);
    values.len().saturating_mul(each)
}

/// The values, each after reporting the work of a pass over it.
pub(crate) fn each(values: &[Datum]) -> impl Iterator<Item = Result<&Datum>> {
    paced(values.iter()).map(|value| value.and_then(|value| value.spend_if_large().map(|()| value)))
}

/// The strings in a list, without its nulls.
pub(crate) fn strings(values: &[Datum]) -> impl Iterator<Item = &str> {
    values.iter().filter_map(Datum::non_null).map(Datum::str)
}

/// The contents of a value whose type is known. The binder casts each argument to its parameter's
/// type, so another variant is a bug there, and panics.
impl Datum {
    #[cold]
    #[track_caller]
    pub(crate) fn mistyped(&self) -> ! {
        unreachable!("{self:?} does not have the type that was declared")
    }

    pub(crate) fn non_null(&self) -> Option<&Datum> {
        (!self.is_null()).then_some(self)
    }

    pub(crate) fn bool(&self) -> bool {
        if let Datum::Bool(value) = self {
            *value
        } else {
            self.mistyped()
        }
    }

    #[inline]
    pub(crate) fn int(&self) -> i64 {
        if let Datum::Int(value) = self {
            *value
        } else {
            self.mistyped()
        }
    }

    #[inline]
    pub(crate) fn float(&self) -> f64 {
        match self {
            Datum::Float8(value) => *value,
            Datum::Float4(value) => (*value).into(),
            _ => self.mistyped(),
        }
    }

    #[inline]
    pub(crate) fn numeric(&self) -> &Numeric {
        if let Datum::Numeric(value) = self {
            value
        } else {
            self.mistyped()
        }
    }

    pub(crate) fn str(&self) -> &str {
        match self {
            Datum::Text(text) | Datum::Char(text) | Datum::Json(text) => text,
            _ => self.mistyped(),
        }
    }

    /// The bytes of a `bytea` or of a string.
    pub(crate) fn bytes(&self) -> &[u8] {
        if let Datum::Bytes(bytes) = self {
            bytes
        } else {
            self.str().as_bytes()
        }
    }

    pub(crate) fn date(&self) -> i32 {
        if let Datum::Date(days) = self {
            *days
        } else {
            self.mistyped()
        }
    }

    pub(crate) fn micros(&self) -> i64 {
        match self {
            Datum::Time(us) | Datum::Timestamp(us) | Datum::TimestampTz(us) => *us,
            _ => self.mistyped(),
        }
    }

    pub(crate) fn interval(&self) -> Interval {
        if let Datum::Interval(value) = self {
            *value
        } else {
            self.mistyped()
        }
    }

    pub(crate) fn jsonb(&self) -> &Jsonb {
        if let Datum::Jsonb(value) = self {
            value
        } else {
            self.mistyped()
        }
    }

    pub(crate) fn array(&self) -> &Array {
        if let Datum::Array(array) = self {
            array
        } else {
            self.mistyped()
        }
    }

    pub(crate) fn count(count: usize) -> Datum {
        Datum::Int(count as i64)
    }

    /// An array of one dimension.
    pub(crate) fn list(items: Vec<Datum>) -> Datum {
        Array::new(items).into()
    }
}

impl From<Array> for Datum {
    fn from(array: Array) -> Datum {
        Datum::Array(Arc::new(array))
    }
}
