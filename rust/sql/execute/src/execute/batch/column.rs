//! The values of one column. The common types need no allocation for each value.
//!
//! A column takes its form from the values that it gets. Values that do not fit that form turn it into a list of
//! [`Datum`]s, so every column can hold every value exactly.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use aurora_datum::mysql_dates::{is_partial_date, is_partial_datetime};
use aurora_datum::{Datum, Numeric};

/// Longer texts stay [`Datum`]s, whose copies share their bytes. A join can repeat a value thousands of times in a batch.
pub(super) const TEXT_BYTES_MAX: usize = 1024;

/// What the numbers of a column stand for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Bool,
    Int,
    Date,
    Time,
    Timestamp,
    TimestampTz,
    /// The digits of a `numeric` with this scale.
    Decimal(u16),
    /// The bits of a `double precision`.
    Float,
}

impl Kind {
    /// The form of a value as a number, if it has one.
    #[inline]
    pub fn of(value: &Datum) -> Option<(Kind, i64)> {
        Some(match value {
            Datum::Bool(value) => (Kind::Bool, (*value).into()),
            Datum::Int(value) => (Kind::Int, *value),
            Datum::Date(days) => (Kind::Date, (*days).into()),
            Datum::Time(us) => (Kind::Time, *us),
            Datum::Timestamp(us) => (Kind::Timestamp, *us),
            Datum::TimestampTz(us) => (Kind::TimestampTz, *us),
            Datum::Float8(value) => (Kind::Float, value.to_bits().cast_signed()),
            Datum::Numeric(number) if value.heap_bytes() == 0 => {
                let digits = number.unscaled_at(number.scale())?;
                (Kind::Decimal(number.scale()), digits.try_into().ok()?)
            }
            _ => return None,
        })
    }

    #[inline]
    pub fn datum(self, number: i64) -> Datum {
        match self {
            Kind::Bool => Datum::Bool(number != 0),
            Kind::Int => Datum::Int(number),
            Kind::Date => Datum::Date(number as i32),
            Kind::Time => Datum::Time(number),
            Kind::Timestamp => Datum::Timestamp(number),
            Kind::TimestampTz => Datum::TimestampTz(number),
            Kind::Decimal(scale) => Datum::Numeric(Numeric::new(number.into(), scale)),
            Kind::Float => Datum::Float8(f64::from_bits(number.cast_unsigned())),
        }
    }

    /// Whether these numbers sort as their values do. MySQL's partial dates do not.
    pub fn sorts_like(self, numbers: &[i64]) -> bool {
        match self {
            Kind::Date => !numbers.iter().any(|days| is_partial_date(*days as i32)),
            Kind::Timestamp => !numbers.iter().any(|us| is_partial_datetime(*us)),
            _ => self != Kind::Float,
        }
    }

    /// Whether equal values always have this kind and the same number. That fails for 1.0 and 1.00, and for 0 and -0.
    #[inline]
    pub fn is_canonical(self) -> bool {
        !matches!(self, Kind::Decimal(_) | Kind::Float)
    }
}

/// Short strings in one buffer.
pub(crate) struct Texts {
    /// Where each string starts, and where the last one ends.
    pub(super) bounds: Vec<usize>,
    pub(super) text: String,
    /// The length of `character` values, which are kept without their padding.
    pub(super) padding: Option<usize>,
}

impl Texts {
    pub(super) fn new(padding: Option<usize>, count: usize) -> Texts {
        Texts {
            bounds: vec![0; count + 1],
            text: String::new(),
            padding,
        }
    }

    /// A short string without its padding, and the length that it is padded to.
    #[inline]
    pub(super) fn of(value: &Datum) -> Option<(&str, Option<usize>)> {
        match value {
            Datum::Text(text) if text.len() <= TEXT_BYTES_MAX => Some((text, None)),
            Datum::Char(text) if text.len() <= TEXT_BYTES_MAX => {
                Some((text.trim_end_matches(' '), Some(text.chars().count())))
            }
            _ => None,
        }
    }

    #[inline]
    pub(super) fn get(&self, row: usize) -> &str {
        &self.text[self.bounds[row]..self.bounds[row + 1]]
    }

    #[inline]
    pub(super) fn bytes(&self, row: usize) -> &[u8] {
        &self.text.as_bytes()[self.bounds[row]..self.bounds[row + 1]]
    }

    /// A string of up to 15 bytes as one number, with its length in the highest byte.
    #[inline]
    pub(super) fn as_number(&self, row: usize) -> Option<u128> {
        let start = self.bounds[row];
        let len = Some(self.bounds[row + 1] - start).filter(|len| *len < size_of::<u128>())?;
        // Reading past the end of the string is faster than copying a variable number of bytes.
        let rest = &self.text.as_bytes()[start..];
        let bytes = rest.first_chunk().copied().unwrap_or_else(|| {
            let mut padded = [0; size_of::<u128>()];
            padded[..len].copy_from_slice(&rest[..len]);
            padded
        });
        Some(u128::from_le_bytes(bytes) & ((1 << (8 * len)) - 1) | (len as u128) << 120)
    }

    /// Whether the strings of both have one SQL type, and so compare as their bytes do.
    pub(super) fn is_like(&self, other: &Texts) -> bool {
        self.padding.is_some() == other.padding.is_some()
    }

    #[inline]
    pub(super) fn push(&mut self, text: &str) {
        self.text.push_str(text);
        self.bounds.push(self.text.len());
    }

    /// Adds adjacent strings of another buffer with one copy.
    pub(super) fn extend(&mut self, other: &Texts, rows: Range<usize>) {
        let (start, end) = (other.bounds[rows.start], other.bounds[rows.end]);
        let ends = other.bounds[rows.start + 1..=rows.end].iter();
        self.bounds
            .extend(ends.map(|end| end - start + self.text.len()));
        self.text.push_str(&other.text[start..end]);
    }

    fn datum(&self, row: usize) -> Datum {
        let text = self.get(row);
        match self.padding {
            Some(length) => Datum::padded(text, length),
            None => Datum::text(text),
        }
    }
}

/// The entry of a null is arbitrary, except in `Values`.
pub(crate) enum Data {
    Numbers(Kind, Vec<i64>),
    Texts(Texts),
    /// With the bytes that they point to.
    Values(Vec<Datum>, usize),
}

impl Data {
    /// The best form for a value, with the entries of so many nulls.
    fn for_value(value: &Datum, nulls: usize) -> Data {
        match (Kind::of(value), Texts::of(value)) {
            (Some((kind, _)), _) => Data::Numbers(kind, vec![0; nulls]),
            (_, Some((_, padding))) => Data::Texts(Texts::new(padding, nulls)),
            _ => Data::Values(vec![Datum::Null; nulls], 0),
        }
    }

    /// Returns whether the value has this form.
    #[inline]
    fn push(&mut self, value: &Datum) -> bool {
        match self {
            Data::Numbers(own, numbers) => match Kind::of(value) {
                Some((kind, number)) if kind == *own => numbers.push(number),
                _ if value.is_null() => numbers.push(0),
                _ => return false,
            },
            Data::Texts(texts) => match Texts::of(value) {
                Some((text, padding)) if padding == texts.padding => texts.push(text),
                _ if value.is_null() => texts.push(""),
                _ => return false,
            },
            Data::Values(values, heap_bytes) => {
                *heap_bytes += value.heap_bytes();
                values.push(value.clone());
            }
        }
        true
    }
}

pub(crate) struct Column {
    pub data: Data,
    /// Whether each value is null. It may be empty if none is.
    pub(super) nulls: Vec<bool>,
    /// Set if many batches share it. Once they are grouped by it: a number for each distinct value, and their count.
    pub(super) codes: Option<OnceLock<(Vec<u32>, usize)>>,
}

impl Default for Column {
    fn default() -> Column {
        Column::of_numbers(Kind::Int, Vec::new(), Vec::new())
    }
}

impl Column {
    pub(super) fn new(data: Data, nulls: Vec<bool>) -> Column {
        let codes = None;
        Column { data, nulls, codes }
    }

    /// Makes it a column that many batches read.
    pub fn shared(self) -> Arc<Column> {
        let codes = Some(OnceLock::new());
        Arc::new(Column { codes, ..self })
    }

    pub fn of_numbers(kind: Kind, numbers: Vec<i64>, nulls: Vec<bool>) -> Column {
        let data = Data::Numbers(kind, numbers);
        Column::new(data, nulls)
    }

    pub fn of_values<'v>(values: impl IntoIterator<Item = &'v Datum>) -> Column {
        let mut column = Column::default();
        values.into_iter().for_each(|value| column.push(value));
        column
    }

    /// An empty column in the form of this one.
    pub(super) fn empty_like(&self) -> Column {
        let data = match &self.data {
            Data::Numbers(kind, _) => Data::Numbers(*kind, Vec::new()),
            Data::Texts(texts) => Data::Texts(Texts::new(texts.padding, 0)),
            Data::Values(..) => Data::Values(Vec::new(), 0),
        };
        let nulls = Vec::new();
        Column::new(data, nulls)
    }

    #[inline]
    pub fn len(&self) -> usize {
        match &self.data {
            Data::Numbers(_, numbers) => numbers.len(),
            Data::Texts(texts) => texts.bounds.len() - 1,
            Data::Values(values, _) => values.len(),
        }
    }

    pub fn bytes(&self) -> usize {
        self.nulls.len()
            + match &self.data {
                Data::Numbers(_, numbers) => size_of_val(&numbers[..]),
                Data::Texts(texts) => size_of_val(&texts.bounds[..]) + texts.text.len(),
                Data::Values(values, heap_bytes) => size_of_val(&values[..]) + heap_bytes,
            }
    }

    pub fn has_nulls(&self) -> bool {
        self.nulls.contains(&true)
    }

    #[inline]
    pub fn is_null(&self, row: usize) -> bool {
        self.nulls.get(row) == Some(&true)
    }

    #[inline]
    pub fn datum(&self, row: usize) -> Datum {
        match &self.data {
            _ if self.is_null(row) => Datum::Null,
            Data::Numbers(kind, numbers) => kind.datum(numbers[row]),
            Data::Texts(texts) => texts.datum(row),
            Data::Values(values, _) => values[row].clone(),
        }
    }

    /// Replaces `value` with that of a row. For the common numbers, this is faster than moving a new `Datum`.
    #[inline]
    pub fn read(&self, row: usize, value: &mut Datum) {
        match (&self.data, &mut *value) {
            _ if self.is_null(row) => *value = Datum::Null,
            (Data::Numbers(Kind::Int, numbers), Datum::Int(own)) => *own = numbers[row],
            (Data::Numbers(Kind::Float, numbers), Datum::Float8(own)) => {
                *own = f64::from_bits(numbers[row].cast_unsigned());
            }
            (Data::Numbers(Kind::Decimal(scale), numbers), Datum::Numeric(own)) => {
                *own = Numeric::new(numbers[row].into(), *scale);
            }
            _ => *value = self.datum(row),
        }
    }

    /// Whether a row has this value. Unlike [`Column::datum`], it copies no text.
    #[inline]
    pub fn equals(&self, row: usize, value: &Datum) -> bool {
        match (&self.data, value) {
            _ if self.is_null(row) => value.is_null(),
            (Data::Texts(texts), Datum::Text(text)) if texts.padding.is_none() => {
                texts.bytes(row) == text.as_bytes()
            }
            (Data::Values(values, _), _) => values[row] == *value,
            _ => self.datum(row) == *value,
        }
    }

    #[inline]
    pub fn push(&mut self, value: &Datum) {
        if !self.data.push(value) {
            self.change_form(value);
        }
        if value.is_null() || !self.nulls.is_empty() {
            self.nulls.resize(self.len() - 1, false);
            self.nulls.push(value.is_null());
        }
    }

    /// Adds a value that does not have the present form.
    #[cold]
    fn change_form(&mut self, value: &Datum) {
        let len = self.len();
        self.data = match (0..len).all(|row| self.is_null(row)) {
            true => Data::for_value(value, len),
            false => {
                let values: Vec<_> = (0..len).map(|row| self.datum(row)).collect();
                let heap_bytes = values.iter().map(Datum::heap_bytes).sum();
                Data::Values(values, heap_bytes)
            }
        };
        self.data.push(value);
    }
}
