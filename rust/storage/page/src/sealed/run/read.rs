//! Decodes the slices of a column run: a whole column for a scan, or a whole leaf. A *chunk* is all data of one column
//! in the run, and a *slice* is one leaf's part of a chunk.

use std::borrow::Cow;

use super::bits::{self, lane_bytes, packed_bytes};
use super::column::{PackedColumn, ordinal};
use super::head::{Coding, Fields, RunHeader, StoredColumn, check_crc};
use crate::bytes_at::bit_at;
use crate::cell::Cell;
use crate::crc::{crc32c, crc32c_append};
use crate::error::PageError;
use crate::ids::{Lsn, PageId, VolumeId};
use crate::leaf::layout_for;
use crate::page::PageKind;
use crate::sealed::entry::{Encoding, Entry};
use crate::sealed::pack::{
    Body, Ordinal, is_ordered, pack_cells, pack_ordinals, put_dictionary, var_zone,
};
use crate::sealed::{PackedArray, SealedHeader, SealedRef, frame, leaf_body};

impl RunHeader {
    /// Verifies the CRC of a [chunk](RunHeader::chunk) [7].
    pub fn check_chunk(&self, column: usize, chunk: &[u8]) -> Result<(), PageError> {
        let what = "checksum of a column chunk";
        check_crc(
            self.leaves[0].id,
            what,
            self.columns[column].crc,
            crc32c(chunk),
        )
    }

    /// Decodes a column from a chunk that [was checked](RunHeader::check_chunk).
    pub fn column(&self, column: usize, chunk: &[u8]) -> Result<PackedColumn, PageError> {
        let start = self.chunk(column).start;
        let slices = self.leaves.iter().enumerate().map(|(index, leaf)| {
            let byte_range = self.slice(column, index);
            let bytes = chunk.get(byte_range.start - start..byte_range.end - start);
            (usize::from(leaf.rows), bytes.unwrap_or_default())
        });
        let rows = self.leaves.iter().map(|leaf| usize::from(leaf.rows)).sum();
        let mut body = PackedColumn::body();
        let entry = self.decode(&mut body, column, self.leaves[0].id, slices)?;
        Ok(PackedColumn::new(entry, body, rows))
    }

    /// Checks and decodes one leaf [7], given its [slice](RunHeader::slice) of each column.
    pub fn leaf<'s>(
        &self,
        index: usize,
        slice_of: impl Fn(usize) -> &'s [u8],
    ) -> Result<SealedRef<'static>, PageError> {
        let leaf = self.leaves[index];
        let crc = (0..self.columns.len())
            .map(&slice_of)
            .fold(0, crc32c_append);
        check_crc(leaf.id, "checksum of a leaf in a run", leaf.crc, crc)?;
        let (rows, layout) = (leaf.rows.into(), layout_for(&self.layout, leaf.capacity));
        let body = leaf_body(&layout, rows, self.columns.len(), |body, column| {
            let slice = std::iter::once((rows, slice_of(column)));
            self.decode(body, column, leaf.id, slice)
        })?;
        let header = SealedHeader {
            id: leaf.id,
            kind: PageKind::Leaf,
            object: self.object,
            origin: VolumeId::default(),
            lsn: Lsn::NONE,
            prev_lsn: Lsn::NONE,
            schema_version: self.schema_version(),
            page_bytes: self.page_bytes,
        };
        SealedRef::of_body(header, Cow::Owned(body))
    }

    /// Verifies and decodes the leaf `page`, given the bytes of the whole run.
    pub fn leaf_in(&self, run: &[u8], page: PageId) -> Result<SealedRef<'static>, PageError> {
        let index = self.leaf_of(page)?;
        self.leaf(index, |column| {
            run.get(self.slice(column, index)).unwrap_or_default()
        })
    }

    /// Decodes (row count, slice) pairs of one column, and appends the column to `body` in sealed form.
    fn decode<'s>(
        &self,
        body: &mut Body,
        index: usize,
        page: PageId,
        slices: impl Iterator<Item = (usize, &'s [u8])>,
    ) -> Result<Entry, PageError> {
        let column = &self.columns[index];
        let slices = slices.map(|(rows, bytes)| Slice::split(column, rows, bytes));
        let entry = (slices.collect::<Option<Vec<_>>>()).and_then(|slices| {
            let decoder = Decoder {
                column,
                slices: &slices,
                is_whole: slices.len() == self.leaves.len(),
            };
            decoder.decode(body, self.page_bytes)
        });
        let what = "readable columns of a run";
        let entry =
            entry.ok_or_else(|| PageError::corrupt(page, what, self.columns.len(), index))?;
        Ok(Entry {
            id: column.id,
            ..entry
        })
    }
}

/// The parts of one slice.
struct Slice<'s> {
    rows: usize,
    /// The number of non-null rows. Only these are stored after the null bitmap.
    non_null_rows: usize,
    nulls: &'s [u8],
    overflow: &'s [u8],
    numbers: &'s [u8],
    rest: &'s [u8],
}

impl<'s> Slice<'s> {
    fn split(column: &StoredColumn, rows: usize, bytes: &'s [u8]) -> Option<Slice<'s>> {
        let mut fields = Fields { bytes, at: 0 };
        let nulls = fields.take(packed_bytes(rows, column.has_nulls.into()))?;
        let null_rows: u32 = nulls.iter().map(|byte| byte.count_ones()).sum();
        let non_null_rows = rows.checked_sub(null_rows as usize)?;
        let slice = Slice {
            rows,
            non_null_rows,
            nulls,
            overflow: fields.take(packed_bytes(non_null_rows, column.has_overflow.into()))?,
            numbers: fields.take(packed_bytes(non_null_rows, column.bits))?,
            rest: &bytes[fields.at..],
        };
        let is_whole = match column.coding {
            Coding::Lengths => !slice.rest.is_empty(),
            Coding::Wide => slice.rest.len() == 16 * non_null_rows,
            _ => slice.rest.is_empty(),
        };
        is_whole.then_some(slice)
    }
}

struct Decoder<'d, 's> {
    column: &'d StoredColumn,
    slices: &'d [Slice<'s>],
    /// Whether `slices` is the whole column, so that the stored zone map bounds, base and dictionary are exact for it.
    is_whole: bool,
}

impl Decoder<'_, '_> {
    fn decode(&self, body: &mut Body, page_bytes: usize) -> Option<Entry> {
        let StoredColumn { base, bits, .. } = *self.column;
        let native = self.column.data_type.fixed_width().unwrap_or(0);
        if let Some(entry) = self.decode_without_repacking(body, native) {
            return Some(entry);
        }
        match self.column.coding {
            Coding::Offsets => {
                let last = base.saturating_add((1 << bits) - 1);
                match native < 16 || (i64::try_from(base).is_ok() && i64::try_from(last).is_ok()) {
                    true => {
                        self.fixed(body, self.numbers(|n| (base as i64).wrapping_add(n as i64)))
                    }
                    false => self.fixed(body, self.numbers(|n| base.wrapping_add(n.into()))),
                }
            }
            Coding::FixedCodes if native < 16 => self.fixed_codes::<i64>(body, native),
            Coding::FixedCodes => self.fixed_codes::<i128>(body, native),
            Coding::Wide => {
                let values = self.slices.iter().flat_map(|slice| slice.rest.chunks(16));
                self.fixed(body, values.map(i128::of).collect())
            }
            Coding::VarCodes => self.var_codes(body),
            Coding::Lengths => self.var(body, page_bytes),
        }
    }

    /// The fast path for a whole numeric column without nulls, which is unpacked directly into the body.
    fn decode_without_repacking(&self, body: &mut Body, native: usize) -> Option<Entry> {
        let column = self.column;
        if !self.is_whole || column.has_nulls || !is_ordered(column.data_type) {
            return None;
        }
        let mut entry = Entry::new(column.data_type, Encoding::Packed);
        entry.zone = column.zone;
        match column.coding {
            Coding::Offsets if lane_bytes(column.bits) < native => {
                (entry.base, entry.width) = (column.base, lane_bytes(column.bits) as u8);
                entry.data_at = body.align();
                self.unpack(&mut body.bytes);
            }
            Coding::FixedCodes if column.bits <= 8 => {
                let values = column.dictionary.chunks(native).map(ordinal);
                entry.base = values.clone().min()?;
                let offsets =
                    values.map(|value| u32::try_from(value.checked_sub(entry.base)?).ok());
                let offsets: Vec<u32> = offsets.collect::<Option<_>>()?;
                let width = lane_bytes(bits::bits_for((*offsets.iter().max()?).into()));
                let codes = self.codes(offsets.len()).filter(|_| width < native)?;
                let lanes = codes.iter().map(|code| offsets[usize::from(*code)].into());
                entry.width = width as u8;
                entry.data_at = body.array(entry.width, codes.len(), lanes);
            }
            _ => return None,
        }
        Some(entry)
    }

    fn non_null_rows(&self) -> usize {
        self.slices.iter().map(|slice| slice.non_null_rows).sum()
    }

    /// Unpacks the bit-packed integer of each non-null row to whole bytes, and appends it.
    fn unpack(&self, out: &mut Vec<u8>) {
        out.reserve_exact(self.non_null_rows() * lane_bytes(self.column.bits));
        for slice in self.slices {
            bits::unpack(slice.numbers, self.column.bits, slice.non_null_rows, out);
        }
    }

    /// The bit-packed integer of each non-null row, passed through `map`.
    fn numbers<T: Copy>(&self, map: impl Fn(u64) -> T) -> Vec<T> {
        fn widen<const WIDTH: usize, T>(lanes: &[u8], map: impl Fn(u64) -> T) -> Vec<T> {
            let number = |lane: &[u8; WIDTH]| PackedArray::new(WIDTH, lane).get(0) as u64;
            lanes.as_chunks().0.iter().map(number).map(map).collect()
        }
        let mut lanes = Vec::new();
        self.unpack(&mut lanes);
        match lane_bytes(self.column.bits) {
            0 => vec![map(0); self.non_null_rows()],
            1 => widen::<1, T>(&lanes, map),
            2 => widen::<2, T>(&lanes, map),
            4 => widen::<4, T>(&lanes, map),
            _ => widen::<8, T>(&lanes, map),
        }
    }

    /// Whether each row is null; `None` if none is.
    fn nulls(&self) -> Option<Vec<bool>> {
        let has_nulls = self
            .slices
            .iter()
            .any(|slice| slice.non_null_rows < slice.rows);
        let of = |slice: &Slice<'_>| {
            let flags = (0..slice.rows).map(|row| bit_at(slice.nulls, 0, row));
            flags.collect::<Vec<bool>>()
        };
        has_nulls.then(|| self.slices.iter().flat_map(of).collect())
    }

    fn fixed<T: Ordinal>(&self, body: &mut Body, non_null_rows: Vec<T>) -> Option<Entry> {
        let nulls = self.nulls();
        let mut ordinals = with_nulls(non_null_rows, nulls.as_deref(), T::default())?;
        let (data_type, nulls) = (self.column.data_type, nulls.as_deref());
        Some(pack_ordinals(body, data_type, &mut ordinals, nulls, false))
    }

    fn fixed_codes<T: Ordinal>(&self, body: &mut Body, native: usize) -> Option<Entry> {
        let values: Vec<T> = self.column.dictionary.chunks(native).map(T::of).collect();
        let codes = self.codes(values.len())?;
        let value = |code: &u16| values[usize::from(*code)];
        self.fixed(body, codes.iter().map(value).collect())
    }

    /// Returns the dictionary code of each non-null row, or `None` if a code is invalid for a dictionary of `len`
    /// entries.
    fn codes(&self, len: usize) -> Option<Vec<u16>> {
        let codes = self.numbers(|code| code as u16);
        let highest = codes.iter().fold(0, |highest, code| highest.max(*code));
        let is_valid = self.column.bits <= 16 && (codes.is_empty() || usize::from(highest) < len);
        is_valid.then_some(codes)
    }

    fn var_codes(&self, body: &mut Body) -> Option<Entry> {
        let (bytes, mut values) = (&self.column.dictionary[..], Vec::new());
        let mut fields = Fields { bytes, at: 0 };
        while fields.at < bytes.len() {
            values.push(fields.length_prefixed()?);
        }
        let mut codes = self.codes(values.len())?;
        // A sealed dictionary must hold only values that occur, so drop the others.
        let mut is_used = vec![self.is_whole; values.len()];
        if !self.is_whole {
            (codes.iter()).for_each(|code| is_used[usize::from(*code)] = true);
        }
        if is_used.contains(&false) {
            let (mut used, mut renumbered) = (Vec::new(), Vec::new());
            for (value, is_used) in values.into_iter().zip(is_used) {
                renumbered.push(used.len() as u16);
                used.extend(is_used.then_some(value));
            }
            (codes.iter_mut()).for_each(|code| *code = renumbered[usize::from(*code)]);
            values = used;
        }
        let nulls = self.nulls();
        let codes = with_nulls(codes, nulls.as_deref(), 0)?;
        let mut entry = put_dictionary(body, self.column.data_type, &values, &codes);
        entry.nulls_at = body.nulls(nulls.as_deref());
        entry.zone = var_zone(values.into_iter().map(Cell::Var));
        Some(entry)
    }

    fn var(&self, body: &mut Body, page_bytes: usize) -> Option<Entry> {
        let lens = self.numbers(|len| len.min(u32::MAX.into()) as usize);
        let (mut rest, mut texts) = (&lens[..], Vec::new());
        for slice in self.slices {
            let own = rest.split_off(..slice.non_null_rows)?;
            let bytes = Some(own.iter().sum()).filter(|bytes| *bytes <= page_bytes)?;
            let text = frame::decompress(slice.rest[0], &slice.rest[1..], bytes)?;
            texts.push((text, own));
        }
        let mut cells = Vec::with_capacity(lens.len());
        for (slice, (text, lens)) in self.slices.iter().zip(&texts) {
            let mut text = &text[..];
            for (index, len) in lens.iter().enumerate() {
                let value = text.split_off(..*len)?;
                cells.push(match bit_at(slice.overflow, 0, index) {
                    true => Cell::Overflow(value.try_into().ok()?),
                    false => Cell::Var(value),
                });
            }
        }
        let cells = with_nulls(cells, self.nulls().as_deref(), Cell::Null)?;
        Some(pack_cells(body, self.column.data_type, &cells))
    }
}

/// Expands the non-null values to one per row, with `filler` for the nulls.
fn with_nulls<T: Copy>(non_null_rows: Vec<T>, nulls: Option<&[bool]>, filler: T) -> Option<Vec<T>> {
    let Some(nulls) = nulls else {
        return Some(non_null_rows);
    };
    let mut non_null_rows = non_null_rows.into_iter();
    let value = |is_null: &bool| match is_null {
        true => Some(filler),
        false => non_null_rows.next(),
    };
    nulls.iter().map(value).collect()
}
