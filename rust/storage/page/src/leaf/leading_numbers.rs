//! The integer columns with which a searched key begins. A search decodes them once, instead of at each comparison, and
//! estimates the key's rank from them.

use std::cmp::Ordering;

use super::read::LeafRef;
use crate::bytes_at::{bit_at, u64_at};
use crate::cell::code;
use crate::zone::bytes_prefix;

/// The most columns that are decoded.
const NUMBERS_MAX: usize = 4;

/// One column of the key, and the value that is searched in it.
#[derive(Clone, Copy, Default)]
struct Number {
    /// The offset of the eight bytes that end with the value of slot 0.
    word_at: usize,
    /// The offset of the null bitmap, or 0 if the column is not nullable.
    nulls_at: usize,
    width: usize,
    is_descending: bool,
    /// The searched value, as the unsigned number that its key bytes spell.
    target: u64,
}

impl Number {
    /// A row's value in the form of `target`, or `None` if it is null.
    #[inline(always)]
    fn at(&self, bytes: &[u8], slot: u16) -> Option<u64> {
        let slot = usize::from(slot);
        if self.nulls_at != 0 && bit_at(bytes, self.nulls_at, slot) {
            return None;
        }
        let word = u64_at(bytes, self.word_at + slot * self.width) ^ (1 << 63);
        let word = if self.is_descending { !word } else { word };
        Some(word >> (64 - 8 * self.width))
    }
}

/// The decoded start of a key.
pub(super) struct LeadingNumbers<'k> {
    numbers: [Number; NUMBERS_MAX],
    /// The number of key parts that were decoded.
    pub count: usize,
    /// The bytes of the key after them.
    pub rest: &'k [u8],
}

impl<'k> LeadingNumbers<'k> {
    /// Decodes `key` up to the first part that is null, incomplete or of another type.
    #[inline]
    pub fn of(leaf: &LeafRef<'_>, key: &'k [u8]) -> LeadingNumbers<'k> {
        let mut leading = LeadingNumbers {
            numbers: [Number::default(); NUMBERS_MAX],
            count: 0,
            rest: key,
        };
        while leading.count < leaf.shape.key_parts.min(NUMBERS_MAX)
            && let Some((number, rest)) = decode(leaf, leading.count, leading.rest)
        {
            leading.numbers[leading.count] = number;
            (leading.count, leading.rest) = (leading.count + 1, rest);
        }
        leading
    }

    /// Compares the decoded columns of a row with the key's.
    #[inline(always)]
    pub fn compare(&self, leaf: &LeafRef<'_>, slot: u16) -> Ordering {
        for number in &self.numbers[..self.count] {
            match number.at(leaf.bytes, slot) {
                Some(own) if own == number.target => {}
                Some(own) => return own.cmp(&number.target),
                None if number.is_descending => return Ordering::Greater,
                None => return Ordering::Less,
            }
        }
        Ordering::Equal
    }

    /// Estimates the key's rank by interpolating in the first column in which the leaf's first and last rows differ.
    /// The zone map would not do, because a split leaves it too wide.
    #[inline]
    pub fn guess(&self, leaf: &LeafRef<'_>) -> Option<usize> {
        let last = leaf.len().checked_sub(1)?;
        for number in &self.numbers[..self.count] {
            let low = number.at(leaf.bytes, leaf.slot(0))?;
            let high = number.at(leaf.bytes, leaf.slot(last))?;
            if number.target < low {
                return Some(0);
            }
            if low != high || number.target != low {
                let values = high.saturating_sub(low) as f64 + 1.0;
                let share = ((number.target - low) as f64 + 0.5) / values;
                return Some(((share * leaf.len() as f64) as usize).min(last));
            }
        }
        None
    }
}

/// Decodes the key part at the start of `key`, and returns it with the bytes after it.
#[inline(always)]
fn decode<'k>(leaf: &LeafRef<'_>, part: usize, key: &'k [u8]) -> Option<(Number, &'k [u8])> {
    let (column, is_descending) = leaf.shape.key_part(leaf.bytes, part);
    let descriptor = leaf.descriptor(column);
    let width: usize = match descriptor.code {
        code::INT64 | code::TIME | code::TIMESTAMP => 8,
        code::INT32 | code::DATE => 4,
        code::INT16 => 2,
        _ => return None,
    };
    let (key, nulls_at) = match descriptor.nullable {
        true => {
            let marker = if is_descending { !1 } else { 1 };
            (key.strip_prefix(&[marker])?, descriptor.nulls_at)
        }
        false => (key, 0),
    };
    let (value, rest) = key.split_at_checked(width)?;
    let number = Number {
        word_at: (descriptor.values_at + width).checked_sub(8)?,
        nulls_at,
        width,
        is_descending,
        target: bytes_prefix(value) >> (64 - 8 * width),
    };
    Some((number, rest))
}
