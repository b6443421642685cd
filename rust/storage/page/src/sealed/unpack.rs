//! The fast path of decompressing a leaf: copies whole columns from its sealed (packed, read-only) form into its plain
//! (updatable) form. This is most of the cost of a buffer pool miss.
//!
//! It declines a column with overflow values, non-ascending offsets, invalid UTF-8 or too little space. The caller then
//! copies that column cell by cell, which reports any error.

use super::view::{PackedArray, SealedColumn, SealedData};
use crate::bytes_at::put_bit;
use crate::leaf::{ColumnBuffers, VALUE_BYTES_MAX, pointer};
use crate::types::DataType;

/// Unpacks a column into `buffers`. Returns the heap bytes used, or `None` if it declined and changed nothing.
pub(super) fn unpack(
    column: &SealedColumn<'_>,
    rows: usize,
    mut buffers: ColumnBuffers<'_>,
) -> Option<usize> {
    if column.overflow.is_some() || (column.nulls.is_some() && buffers.nulls.is_empty()) {
        return None;
    }
    let taken = match column.data_type.fixed_width() {
        Some(width) => unpack_fixed(column, rows, width, buffers.values)?,
        None => unpack_var(column, rows, &mut buffers)?,
    };
    if column.nulls.is_some() {
        for rank in (0..rows).filter(|rank| column.is_null(*rank)) {
            put_bit(buffers.nulls, 0, rank, true);
            let width = buffers.values.len() / rows;
            buffers.values[rank * width..][..width].fill(0);
        }
    }
    Some(taken)
}

fn unpack_fixed(
    column: &SealedColumn<'_>,
    rows: usize,
    width: usize,
    values: &mut [u8],
) -> Option<usize> {
    let is_bool = |rank| column.is_null(rank) || column.fixed_bits(rank) <= 1;
    if column.data_type == DataType::Bool && !(0..rows).all(is_bool) {
        return None;
    }
    match width {
        1 => put_fixed::<1>(column, rows, values),
        2 => put_fixed::<2>(column, rows, values),
        4 => put_fixed::<4>(column, rows, values),
        8 => put_fixed::<8>(column, rows, values),
        16 => put_fixed::<16>(column, rows, values),
        _ => return None,
    }
    Some(0)
}

fn put_fixed<const WIDTH: usize>(column: &SealedColumn<'_>, rows: usize, values: &mut [u8]) {
    let mut buffers = values.as_chunks_mut::<WIDTH>().0.iter_mut();
    let mut put = |bits: u128| {
        if let (Some(target), Some(low)) = (buffers.next(), bits.to_le_bytes().first_chunk()) {
            *target = *low;
        }
    };
    match column.data {
        SealedData::Packed { base, offsets } => {
            offsets.each(rows, |offset| put((base as u128).wrapping_add(offset)));
        }
        SealedData::Dictionary { codes, values, .. } => {
            codes.each(rows, |code| put(values.get(code as usize)));
        }
        SealedData::Var { .. } | SealedData::VarDictionary { .. } => {}
    }
}

fn unpack_var(
    column: &SealedColumn<'_>,
    rows: usize,
    buffers: &mut ColumnBuffers<'_>,
) -> Option<usize> {
    match column.data {
        SealedData::Var { offsets, bytes } => {
            let ends = checked_offsets(offsets, rows, bytes, column.data_type)?;
            // Require null rows to have zero length. Their bytes would otherwise occupy the heap with no pointer to
            // them.
            let is_empty_if_null = |rank| !column.is_null(rank) || ends[rank] == ends[rank + 1];
            if !(0..rows).all(is_empty_if_null) {
                return None;
            }
            put_concatenated(&ends, bytes, buffers)
        }
        SealedData::VarDictionary {
            codes,
            offsets,
            bytes,
            len,
        } => {
            let ends = checked_offsets(offsets, len, bytes, column.data_type)?;
            let value = |code: u128| {
                let ends = ends.get(code as usize..)?.first_chunk::<2>()?;
                bytes.get(ends[0] as usize..ends[1] as usize)
            };
            let mut values = Vec::with_capacity(rows);
            codes.each(rows, |code| values.push(value(code)));
            for rank in (0..rows).filter(|rank| column.is_null(*rank)) {
                values[rank] = Some(&[]);
            }
            put_each(&values.into_iter().collect::<Option<Vec<_>>>()?, buffers)
        }
        SealedData::Packed { .. } | SealedData::Dictionary { .. } => None,
    }
}

/// The start offsets of `count` concatenated values, plus the end offset. `None` unless the values cover `bytes`
/// exactly, each is short enough for a leaf, and strings are valid UTF-8.
fn checked_offsets(
    offsets: PackedArray<'_>,
    count: usize,
    bytes: &[u8],
    data_type: DataType,
) -> Option<Vec<u32>> {
    let mut ends = Vec::with_capacity(count + 1);
    offsets.each(count + 1, |offset| ends.push(offset as u32));
    let fits = |pair: &[u32]| {
        let len = pair[1].checked_sub(pair[0]);
        len.is_some_and(|len| len as usize <= VALUE_BYTES_MAX)
    };
    let is_sound = ends.first() == Some(&0)
        && ends.last().is_some_and(|end| *end as usize == bytes.len())
        && ends.windows(2).all(fits);
    let is_text = || {
        let splits_at_char_boundaries =
            |text: &str| (ends.iter()).all(|end| text.is_char_boundary(*end as usize));
        bytes.is_ascii() || std::str::from_utf8(bytes).is_ok_and(splits_at_char_boundaries)
    };
    (is_sound && (data_type == DataType::Bytes || is_text())).then_some(ends)
}

/// Copies concatenated values into the heap in one piece, and writes their pointers.
fn put_concatenated(ends: &[u32], bytes: &[u8], buffers: &mut ColumnBuffers<'_>) -> Option<usize> {
    let at = buffers.heap.len().checked_sub(bytes.len())?;
    buffers.heap[at..].copy_from_slice(bytes);
    let at = buffers.heap_at + at;
    for (target, pair) in (buffers.values.as_chunks_mut().0.iter_mut()).zip(ends.windows(2)) {
        *target = pointer(at + pair[0] as usize, (pair[1] - pair[0]) as usize);
    }
    Some(bytes.len())
}

/// Copies separate values into the heap one by one, and writes their pointers.
fn put_each(values: &[&[u8]], buffers: &mut ColumnBuffers<'_>) -> Option<usize> {
    let taken = values.iter().map(|value| value.len()).sum();
    let mut at = buffers.heap.len().checked_sub(taken)?;
    for (target, value) in (buffers.values.as_chunks_mut().0.iter_mut()).zip(values) {
        buffers.heap[at..][..value.len()].copy_from_slice(value);
        *target = pointer(buffers.heap_at + at, value.len());
        at += value.len();
    }
    Some(taken)
}
