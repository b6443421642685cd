//! Packs one column of a sealed leaf with frame-of-reference or dictionary encoding. A packed value is never wider than
//! the column's type.
//!
//! ```text
//!   int64  1000 1003 1001        base 1000, one-byte offsets 0 3 1
//!   text   red green red red     dictionary [green, red], one-byte codes 1 0 1 1
//! ```

use super::entry::{Encoding, Entry};
use crate::bytes_at::{array_at, bit_at};
use crate::cell::Cell;
use crate::leaf::LeafRef;
use crate::types::DataType;
use crate::zone::{ZONE_EMPTY, bytes_prefix, cell_zone};

/// The alignment of each array in bytes, which lets scan loops load whole words.
const ALIGNMENT: usize = 8;

/// The maximum number of dictionary entries, because codes have at most two bytes.
const DICTIONARY_MAX: usize = 1 << 16;

/// Fixed values narrower than this are not worth a dictionary.
const DICTIONARY_WIDTH_MIN: usize = 4;

/// Appends the columns' arrays to a body, each aligned.
pub(super) struct Body {
    pub(super) bytes: Vec<u8>,
}

impl Body {
    /// Pads to the alignment, and returns the offset for the next array.
    pub(super) fn align(&mut self) -> u32 {
        self.bytes
            .resize(self.bytes.len().next_multiple_of(ALIGNMENT), 0);
        self.bytes.len() as u32
    }

    pub(super) fn array(
        &mut self,
        width: u8,
        len: usize,
        elements: impl Iterator<Item = u128>,
    ) -> u32 {
        let at = self.align();
        self.bytes.resize(at as usize + len * usize::from(width), 0);
        let targets = &mut self.bytes[at as usize..];
        match width {
            0 => {}
            1 => targets
                .iter_mut()
                .zip(elements)
                .for_each(|(target, element)| *target = element as u8),
            2 => put_each(
                targets,
                elements.map(|element| (element as u16).to_le_bytes()),
            ),
            4 => put_each(
                targets,
                elements.map(|element| (element as u32).to_le_bytes()),
            ),
            8 => put_each(
                targets,
                elements.map(|element| (element as u64).to_le_bytes()),
            ),
            _ => put_each(targets, elements.map(u128::to_le_bytes)),
        }
        at
    }

    /// Appends the null bitmap and returns its offset, or 0 if no row is null.
    pub(super) fn nulls(&mut self, nulls: Option<&[bool]>) -> u32 {
        nulls.map_or(0, |nulls| self.bitmap(nulls.len(), |row| nulls[row]))
    }

    /// Appends a bitmap of the rows for which `is_set` holds and returns its offset, or 0 if no bit is set.
    fn bitmap(&mut self, rows: usize, is_set: impl Fn(usize) -> bool) -> u32 {
        if !(0..rows).any(&is_set) {
            return 0;
        }
        let at = self.align();
        self.bytes.resize(at as usize + rows.div_ceil(8), 0);
        for row in (0..rows).filter(|row| is_set(*row)) {
            self.bytes[at as usize + row / 8] |= 1 << (row % 8);
        }
        at
    }
}

fn put_each<const WIDTH: usize>(targets: &mut [u8], elements: impl Iterator<Item = [u8; WIDTH]>) {
    let (targets, _) = targets.as_chunks_mut::<WIDTH>();
    targets
        .iter_mut()
        .zip(elements)
        .for_each(|(target, element)| *target = element);
}

/// Appends one column of a leaf to `body` in packed form. `slots` lists the leaf's row slots in key order.
pub(super) fn pack(body: &mut Body, leaf: &LeafRef<'_>, column: usize, slots: &[u16]) -> Entry {
    let data_type = leaf.column_type(column);
    match data_type.fixed_width() {
        Some(1) => pack_fixed::<i64, 1>(body, leaf, column, slots),
        Some(2) => pack_fixed::<i64, 2>(body, leaf, column, slots),
        Some(4) => pack_fixed::<i64, 4>(body, leaf, column, slots),
        Some(8) => pack_fixed::<i64, 8>(body, leaf, column, slots),
        Some(_) => pack_fixed::<i128, 16>(body, leaf, column, slots),
        None => pack_cells(body, data_type, &leaf.var_cells(column, slots)),
    }
}

fn zone(zones: impl Iterator<Item = Option<(u64, u64)>>) -> (u64, u64) {
    (zones.flatten()).fold(ZONE_EMPTY, |(min, max), (low, high)| {
        (min.min(low), max.max(high))
    })
}

/// A fixed-width value's bytes, sign-extended to an integer. Truncating the integer restores the value.
pub(super) trait Ordinal: Copy + Ord + Default + Into<i128> {
    fn of(bytes: &[u8]) -> Self;

    /// `self - base`, where `base <= self`.
    fn span_from(self, base: Self) -> u128;

    /// A hash for dictionaries.
    fn dictionary_hash(self) -> u64 {
        mix(Into::<i128>::into(self) as u64)
    }
}

impl Ordinal for i64 {
    #[inline(always)]
    fn of(bytes: &[u8]) -> i64 {
        match bytes.len() {
            1 => i8::from_le_bytes(array_at(bytes, 0)).into(),
            2 => i16::from_le_bytes(array_at(bytes, 0)).into(),
            4 => i32::from_le_bytes(array_at(bytes, 0)).into(),
            _ => i64::from_le_bytes(array_at(bytes, 0)),
        }
    }

    fn span_from(self, base: i64) -> u128 {
        (self.wrapping_sub(base) as u64).into()
    }
}

impl Ordinal for i128 {
    fn of(bytes: &[u8]) -> i128 {
        i128::from_le_bytes(array_at(bytes, 0))
    }

    fn span_from(self, base: i128) -> u128 {
        self.wrapping_sub(base) as u128
    }
}

fn pack_fixed<T: Ordinal, const NATIVE: usize>(
    body: &mut Body,
    leaf: &LeafRef<'_>,
    column: usize,
    slots: &[u16],
) -> Entry {
    let (values, slots) = (
        leaf.fixed_column(column),
        slots.iter().map(|slot| usize::from(*slot)),
    );
    let ordinal = |slot: usize| T::of(&array_at::<NATIVE>(values, slot * NATIVE));
    let mut ordinals: Vec<T> = slots.clone().map(ordinal).collect();
    let nulls = (leaf.null_bitmap(column)).filter(|nulls| nulls.iter().any(|byte| *byte != 0));
    let nulls: Option<Vec<bool>> =
        nulls.map(|nulls| slots.map(|slot| bit_at(nulls, 0, slot)).collect());
    pack_ordinals(
        body,
        leaf.column_type(column),
        &mut ordinals,
        nulls.as_deref(),
        true,
    )
}

/// Packs fixed-width values. Set `allows_dictionary` only for leaves that will be stored, because scans read
/// dictionary-encoded numbers more slowly.
pub(super) fn pack_ordinals<T: Ordinal>(
    body: &mut Body,
    data_type: DataType,
    ordinals: &mut [T],
    nulls: Option<&[bool]>,
    allows_dictionary: bool,
) -> Entry {
    let mut has_values = true;
    if let Some(nulls) = nulls {
        let first_non_null = nulls.iter().position(|is_null| !is_null);
        has_values = first_non_null.is_some();
        // Give nulls another row's value, so that they do not widen the range.
        let filler = first_non_null.map_or(T::default(), |row| ordinals[row]);
        for (ordinal, _) in ordinals
            .iter_mut()
            .zip(nulls)
            .filter(|(_, is_null)| **is_null)
        {
            *ordinal = filler;
        }
    }
    let [min, max] = min_and_max(ordinals);
    let native = data_type.fixed_width().unwrap_or(0);
    let width = width_for(max.span_from(min)).min(native);
    let dictionary = match allows_dictionary && width >= DICTIONARY_WIDTH_MIN {
        true => fixed_dictionary(body, data_type, native, ordinals, width),
        false => None,
    };
    let mut entry = dictionary.unwrap_or_else(|| {
        // Use a base of 0 if the offsets need the type's full width, so that the array holds the values themselves.
        let base = if width == native { T::default() } else { min };
        let mut entry = Entry::new(data_type, Encoding::Packed);
        entry.base = base.into();
        entry.width = width as u8;
        let offsets = ordinals.iter().map(|ordinal| ordinal.span_from(base));
        entry.data_at = body.array(entry.width, ordinals.len(), offsets);
        entry
    });
    entry.nulls_at = body.nulls(nulls);
    if has_values {
        entry.zone = fixed_zone(data_type, ordinals, [min, max]);
    }
    entry
}

/// The minimum and maximum, or zeros for an empty slice.
pub(super) fn min_and_max<T: Ordinal>(ordinals: &[T]) -> [T; 2] {
    let first = ordinals.first().copied().unwrap_or_default();
    (ordinals.iter()).fold([first; 2], |[min, max], ordinal| {
        [min.min(*ordinal), max.max(*ordinal)]
    })
}

/// Whether values of a fixed-width type sort in the same order as their bytes read as signed integers.
pub(super) fn is_ordered(data_type: DataType) -> bool {
    !matches!(
        data_type,
        DataType::Float32 | DataType::Float64 | DataType::Uuid
    )
}

/// Computes the zone map bounds of fixed-width values. `min_max` is their minimum and maximum from [`min_and_max`].
pub(super) fn fixed_zone<T: Ordinal>(
    data_type: DataType,
    ordinals: &[T],
    min_max: [T; 2],
) -> (u64, u64) {
    let bounding = match is_ordered(data_type) && !ordinals.is_empty() {
        true => &min_max,
        false => ordinals,
    };
    let native = data_type.fixed_width().unwrap_or(0);
    zone(bounding.iter().map(|ordinal| {
        let bytes = Into::<i128>::into(*ordinal).to_le_bytes();
        cell_zone(data_type.code(), Cell::Fixed(&bytes[..native]))
    }))
}

/// Computes the zone map bounds of variable-length values.
pub(super) fn var_zone<'c>(cells: impl Iterator<Item = Cell<'c>>) -> (u64, u64) {
    zone(cells.map(|cell| cell_zone(DataType::Bytes.code(), cell)))
}

fn width_for(span: u128) -> usize {
    match span {
        0 => 0,
        1..=0xFF => 1,
        0x100..=0xFFFF => 2,
        0x1_0000..=0xFFFF_FFFF => 4,
        0x1_0000_0000..=0xFFFF_FFFF_FFFF_FFFF => 8,
        _ => 16,
    }
}

fn code_width(dictionary_len: usize) -> usize {
    width_for(dictionary_len.saturating_sub(1) as u128)
}

/// A dictionary encoding: a column's distinct values in ascending order, and each row's index into them.
pub(super) struct Codes<T> {
    pub(super) values: Vec<T>,
    pub(super) rows: Vec<u32>,
}

/// The most distinct values that are worth a dictionary.
fn distinct_max(rows: usize) -> usize {
    (rows / 2).clamp(1, DICTIONARY_MAX)
}

/// Builds a sorted dictionary, and a code for each value. `None` if there are more than `distinct_limit` distinct
/// values.
pub(super) fn codes<T: Ord + Copy>(
    values: impl Iterator<Item = T>,
    distinct_limit: usize,
    hash: impl Fn(T) -> u64,
) -> Option<Codes<T>> {
    const FREE: u32 = u32::MAX;
    // An open-addressing hash table that is at most half full.
    let bits = (2 * (distinct_limit + 1))
        .next_power_of_two()
        .trailing_zeros();
    let mask = (1 << bits) - 1;
    let mut buckets = vec![FREE; 1 << bits];
    let mut distinct: Vec<T> = Vec::new();
    let mut of_rows = Vec::with_capacity(values.size_hint().1.unwrap_or(0));
    for value in values {
        let mut bucket = (hash(value) >> (64 - bits)) as usize;
        let code = loop {
            match buckets[bucket] {
                FREE => {
                    if distinct.len() == distinct_limit {
                        return None;
                    }
                    buckets[bucket] = distinct.len() as u32;
                    distinct.push(value);
                    break buckets[bucket];
                }
                code if distinct[code as usize] == value => break code,
                _ => bucket = (bucket + 1) & mask,
            }
        };
        of_rows.push(code);
    }
    let mut order: Vec<u32> = (0..distinct.len() as u32).collect();
    order.sort_unstable_by_key(|code| distinct[*code as usize]);
    let mut ascending = vec![0; distinct.len()];
    for (code, rank) in order.iter().zip(0..) {
        ascending[*code as usize] = rank;
    }
    Some(Codes {
        values: order.iter().map(|code| distinct[*code as usize]).collect(),
        rows: of_rows
            .into_iter()
            .map(|code| ascending[code as usize])
            .collect(),
    })
}

fn fixed_dictionary<T: Ordinal>(
    body: &mut Body,
    data_type: DataType,
    native: usize,
    ordinals: &[T],
    packed_width: usize,
) -> Option<Entry> {
    let rows = ordinals.len();
    let codes = codes(
        ordinals.iter().copied(),
        distinct_max(rows),
        T::dictionary_hash,
    )?;
    let len = codes.values.len();
    let width = code_width(len);
    if rows * width + len * native >= rows * packed_width {
        return None;
    }
    let mut entry = Entry::new(data_type, Encoding::Dictionary);
    entry.width = width as u8;
    let elements = codes.rows.iter().map(|code| u128::from(*code));
    entry.data_at = body.array(entry.width, rows, elements);
    entry.dictionary_len = len as u32;
    let values = codes
        .values
        .iter()
        .map(|ordinal| Into::<i128>::into(*ordinal) as u128);
    entry.dictionary_at = body.array(native as u8, len, values);
    Some(entry)
}

/// A variable-length value with its first eight bytes cached as an integer, which decides most comparisons. It sorts
/// bytewise.
#[derive(Clone, Copy, Default, Eq, PartialOrd, Ord)]
pub(super) struct Prefixed<'l> {
    prefix: u64,
    pub(super) bytes: &'l [u8],
}

impl<'l> Prefixed<'l> {
    pub(super) fn of(bytes: &'l [u8]) -> Prefixed<'l> {
        let prefix = bytes_prefix(bytes);
        Prefixed { prefix, bytes }
    }

    pub(super) fn dictionary_hash(self) -> u64 {
        let first = mix(self.prefix ^ self.bytes.len() as u64);
        let rest = self.bytes.chunks(8).skip(1);
        rest.fold(first, |hash, word| {
            mix(hash.rotate_left(5) ^ bytes_prefix(word))
        })
    }
}

impl PartialEq for Prefixed<'_> {
    fn eq(&self, other: &Self) -> bool {
        (self.prefix, self.bytes.len()) == (other.prefix, other.bytes.len())
            && (self.bytes.len() <= 8 || self.bytes == other.bytes)
    }
}

/// Packs values of variable length.
pub(super) fn pack_cells(body: &mut Body, data_type: DataType, cells: &[Cell<'_>]) -> Entry {
    let values: Vec<Option<Prefixed<'_>>> = cells
        .iter()
        .map(|cell| match cell {
            Cell::Var(bytes) => Some(Prefixed::of(bytes)),
            Cell::Overflow(reference) => Some(Prefixed::of(&reference[..])),
            Cell::Null | Cell::Fixed(_) => None,
        })
        .collect();
    let mut entry = var_dictionary(body, data_type, &values)
        .unwrap_or_else(|| var_values(body, data_type, &values));
    entry.nulls_at = body.bitmap(cells.len(), |row| values[row].is_none());
    entry.overflow_at = body.bitmap(cells.len(), |row| matches!(cells[row], Cell::Overflow(_)));
    entry.zone = var_zone(cells.iter().copied());
    entry
}

fn var_values(body: &mut Body, data_type: DataType, values: &[Option<Prefixed<'_>>]) -> Entry {
    let bytes = || values.iter().map(|value| value.unwrap_or_default().bytes);
    let mut entry = Entry::new(data_type, Encoding::Var);
    entry.width = offset_width(bytes().map(<[u8]>::len).sum());
    entry.data_at = body.array(entry.width, values.len() + 1, offsets(bytes()));
    append_bytes(body, &mut entry, bytes());
    entry
}

fn var_dictionary(
    body: &mut Body,
    data_type: DataType,
    values: &[Option<Prefixed<'_>>],
) -> Option<Entry> {
    let rows = values.len();
    let present = values.iter().flatten().copied();
    let codes = codes(present, distinct_max(rows), Prefixed::dictionary_hash)?;
    let distinct: Vec<&[u8]> = codes.values.iter().map(|value| value.bytes).collect();
    let plain_bytes: usize = values.iter().flatten().map(|value| value.bytes.len()).sum();
    let dictionary_bytes: usize = distinct.iter().map(|value| value.len()).sum();
    let (len, offset_width) = (distinct.len(), usize::from(offset_width(dictionary_bytes)));
    let plain = (rows + 1) * offset_width + plain_bytes;
    if rows * code_width(len) + (len + 1) * offset_width + dictionary_bytes > plain {
        return None;
    }
    // Assign code 0 to null rows as a placeholder, because `codes.rows` covers only the non-null values.
    let mut non_null_codes = codes.rows.iter();
    let code = |value: &Option<Prefixed<'_>>| {
        let code = value.and_then(|_| non_null_codes.next());
        code.map_or(0, |code| *code as u16)
    };
    let codes: Vec<u16> = values.iter().map(code).collect();
    Some(put_dictionary(body, data_type, &distinct, &codes))
}

/// Appends a dictionary-encoded column: each row's code, then the distinct values in ascending order.
pub(super) fn put_dictionary(
    body: &mut Body,
    data_type: DataType,
    distinct: &[&[u8]],
    codes: &[u16],
) -> Entry {
    let values = || distinct.iter().copied();
    let mut entry = Entry::new(data_type, Encoding::VarDictionary);
    entry.width = code_width(distinct.len()) as u8;
    entry.offset_width = offset_width(values().map(<[u8]>::len).sum());
    let elements = codes.iter().map(|code| u128::from(*code));
    entry.data_at = body.array(entry.width, codes.len(), elements);
    entry.dictionary_len = distinct.len() as u32;
    entry.dictionary_at = body.array(entry.offset_width, distinct.len() + 1, offsets(values()));
    append_bytes(body, &mut entry, values());
    entry
}

/// A multiplicative hash. Use its high bits.
fn mix(number: u64) -> u64 {
    (number ^ number >> 32).wrapping_mul(0x9E37_79B9_7F4A_7C15)
}

/// Yields the start offset of each value when they are concatenated, followed by the end offset of the last.
fn offsets<'v>(values: impl Iterator<Item = &'v [u8]>) -> impl Iterator<Item = u128> {
    let min_max = values.scan(0, |end, value| {
        *end += value.len();
        Some(*end as u128)
    });
    std::iter::once(0).chain(min_max)
}

fn offset_width(bytes: usize) -> u8 {
    if u16::try_from(bytes).is_ok() { 2 } else { 4 }
}

fn append_bytes<'v>(body: &mut Body, entry: &mut Entry, values: impl Iterator<Item = &'v [u8]>) {
    entry.bytes_at = body.align();
    values.for_each(|value| body.bytes.extend_from_slice(value));
    entry.bytes_len = body.bytes.len() as u32 - entry.bytes_at;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn widths_hold_their_span_and_are_least() {
        for (width, bits) in [(1, 8), (2, 16), (4, 32), (8, 64)] {
            let largest = (1u128 << bits) - 1;
            assert_eq!(width_for(largest), width);
            assert_eq!(width_for(largest + 1), 2 * width);
        }
        assert_eq!(
            (width_for(0), width_for(1), width_for(u128::MAX)),
            (0, 1, 16)
        );
        assert_eq!(
            (
                code_width(0),
                code_width(1),
                code_width(256),
                code_width(257)
            ),
            (0, 0, 1, 2)
        );
        assert_eq!((offset_width(65_535), offset_width(65_536)), (2, 4));
    }

    #[test]
    fn spans_cover_the_whole_range_of_a_type() {
        assert_eq!(i64::MAX.span_from(i64::MIN), u64::MAX.into());
        assert_eq!(i128::MAX.span_from(i128::MIN), u128::MAX);
    }
}
