//! Packs the sort keys of a row into one number, so that most comparisons need not fetch the rows.
//!
//! Each key takes only the bits that the range of its values needs. With days from 100 to 115 and ids up to 1,000:
//!
//! ```text
//!   ORDER BY day, id DESC     (103, 998)  ->  0011 0000000010
//! ```
//!
//! The first key that does not fit, or that has no exact number, gives its highest bits. The rows then decide the ties.

use std::borrow::Borrow;
use std::mem::discriminant;

use aurora_datum::Datum;
use aurora_datum::mysql_dates::{date_floor, datetime_floor};

use super::sorter::Direction;

/// Numbers with more decimals, or larger ones, are slow to scale and would not fit.
const SCALE_MAX: u16 = 30;
const NUMERIC_BYTES_MAX: usize = 128;
const TEXT_BYTES: usize = 14;

/// A number that never contradicts the order of a column's values, and whether only equal values have it.
fn number_of(value: &Datum, scale: u16) -> Option<(i128, bool)> {
    let of_float = |value: f64| {
        // Adding zero turns -0 into 0. All NaNs are equal, and the largest values.
        let bits = (value + 0.0).to_bits().cast_signed();
        match bits {
            _ if value.is_nan() => i64::MAX,
            ..0 => bits ^ i64::MAX,
            _ => bits,
        }
    };
    let (number, is_exact) = match value {
        Datum::Int(value) | Datum::Time(value) | Datum::TimestampTz(value) => (*value, true),
        Datum::Bool(value) => (i64::from(*value), true),
        Datum::Label(label) => (label.number, true),
        Datum::Float4(value) => (of_float((*value).into()), true),
        Datum::Float8(value) => (of_float(*value), true),
        Datum::Date(days) => (date_floor(*days).into(), date_floor(*days) == *days),
        Datum::Timestamp(us) => (datetime_floor(*us), datetime_floor(*us) == *us),
        Datum::Numeric(number) if scale <= SCALE_MAX && value.heap_bytes() <= NUMERIC_BYTES_MAX => {
            return Some((number.unscaled_at(scale)?, true));
        }
        Datum::Text(text) => return Some((leading(text.as_bytes()), false)),
        Datum::Bytes(bytes) => return Some((leading(bytes), false)),
        _ => return None,
    };
    Some((number.into(), is_exact))
}

fn leading(bytes: &[u8]) -> i128 {
    let (mut padded, count) = ([0; 16], bytes.len().min(TEXT_BYTES));
    padded[16 - TEXT_BYTES..][..count].copy_from_slice(&bytes[..count]);
    i128::from_be_bytes(padded)
}

/// The numbers of one column.
struct Range {
    scale: u16,
    least: i128,
    greatest: i128,
    has_null: bool,
    is_exact: bool,
}

impl Range {
    /// `None` if a value has no number.
    fn of<V: Borrow<Datum>>(values: impl Iterator<Item = V> + Clone) -> Option<Range> {
        let first = values.clone().find(|value| !V::borrow(value).is_null());
        let first = first.as_ref().map(V::borrow);
        let scale_of = |value: V| match value.borrow() {
            Datum::Numeric(number) => number.scale(),
            _ => 0,
        };
        let scale = match first {
            Some(Datum::Numeric(_)) => values.clone().map(scale_of).max()?,
            _ => 0,
        };
        let (start, _) = first.map_or(Some((0, true)), |value| number_of(value, scale))?;
        let mut range = Range {
            scale,
            least: start,
            greatest: start,
            has_null: false,
            is_exact: true,
        };
        for value in values {
            let value: &Datum = value.borrow();
            if value.is_null() {
                range.has_null = true;
                continue;
            }
            let is_alike = first.is_some_and(|first| discriminant(first) == discriminant(value));
            let (number, is_exact) = number_of(value, scale).filter(|_| is_alike)?;
            (range.least, range.greatest) = (range.least.min(number), range.greatest.max(number));
            range.is_exact &= is_exact;
        }
        Some(range)
    }

    /// The highest code. That of null is the lowest or the highest.
    fn code_max(&self) -> u128 {
        (self.greatest.abs_diff(self.least)).saturating_add(self.has_null.into())
    }

    #[inline]
    fn code(&self, number: Option<i128>, direction: Direction) -> u128 {
        let Some(number) = number else {
            return if direction.nulls_first {
                0
            } else {
                self.code_max()
            };
        };
        let first = if direction.descending {
            self.greatest
        } else {
            self.least
        };
        (number.abs_diff(first)).saturating_add((self.has_null && direction.nulls_first).into())
    }
}

/// The packed keys of a row, and the row's number.
pub(super) type Place = (u64, usize);

/// The places of all rows, to which the keys are added from first to last.
pub(super) struct PackedKeys {
    pub places: Vec<Place>,
    /// Whether rows with the same packed keys are equal in all keys so far. If not, later keys are ignored.
    pub is_exact: bool,
    free_bits: u32,
}

impl PackedKeys {
    pub fn new(rows: usize) -> PackedKeys {
        PackedKeys {
            places: (0..rows).map(|row| (0, row)).collect(),
            is_exact: true,
            free_bits: u64::BITS,
        }
    }

    /// Adds a key, of which `value` gives the value in a row.
    pub fn add_values<V: Borrow<Datum>>(
        &mut self,
        value: impl Fn(usize) -> V,
        direction: Direction,
    ) {
        if self.has_room()
            && let Some(range) = Range::of((0..self.places.len()).map(&value))
        {
            self.add(&range, direction, |row| {
                Some(number_of(value(row).borrow(), range.scale)?.0)
            });
        } else {
            self.is_exact = false;
        }
    }

    /// Adds a key that sorts as these numbers do, where `None` is null. There must be room for it.
    pub fn add_numbers(&mut self, number: impl Fn(usize) -> Option<i64>, direction: Direction) {
        let (mut least, mut greatest, mut has_null) = (i64::MAX, i64::MIN, false);
        for row in 0..self.places.len() {
            match number(row) {
                Some(number) => (least, greatest) = (least.min(number), greatest.max(number)),
                None => has_null = true,
            }
        }
        let range = Range {
            scale: 0,
            least: least.min(greatest).into(),
            greatest: greatest.into(),
            has_null,
            is_exact: true,
        };
        self.add(&range, direction, |row| number(row).map(i128::from));
    }

    /// Whether another key can get any bits.
    pub fn has_room(&self) -> bool {
        self.is_exact && self.free_bits > 0
    }

    fn add(&mut self, range: &Range, direction: Direction, number: impl Fn(usize) -> Option<i128>) {
        let needed = u128::BITS - range.code_max().leading_zeros();
        let bits = needed.min(self.free_bits);
        for (packed, row) in &mut self.places {
            let code = range.code(number(*row), direction) >> (needed - bits);
            *packed = packed.checked_shl(bits).unwrap_or(0) | code as u64;
        }
        self.free_bits -= bits;
        self.is_exact = bits == needed && range.is_exact;
    }
}
