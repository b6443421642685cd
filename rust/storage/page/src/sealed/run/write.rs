//! Groups pages into *blocks* and encodes them. A block is one sealed page or one column run. The pages come from a
//! bulk load, or from a repack, which stores existing leaves again with unchanged rows.

use std::ops::Range;

use super::bits::{self, bits_for};
use super::head::{CAPACITY_MAX, Coding, RunHeader, RunLeaf, StoredColumn};
use crate::bytes_at::{array_at, bit_at};
use crate::cell::Cell;
use crate::crc::{crc32c, crc32c_append};
use crate::extent::Geometry;
use crate::leaf::LeafRef;
use crate::page::Page;
use crate::sealed::pack::{Ordinal, Prefixed, codes, fixed_zone, min_and_max, var_zone};
use crate::sealed::{frame, seal};
use crate::varint::put_length_prefixed;
use crate::zone::ZONE_EMPTY;

/// A run ends once it has this many rows, so that one column of numbers fits the CPU's L1 cache.
const ROWS_TARGET: usize = 4096;
/// Limits a run's size, because the repair of a storage node writes each run to disk in one piece, and commits wait
/// behind that write.
const LEAVES_MAX: usize = 32;
/// Dictionaries must be small, because they are in the header, which every read of the run needs.
const DICTIONARY_BYTES_MAX: usize = 4096;
const FIXED_DICTIONARY_MAX: usize = 256;
const VAR_DICTIONARY_MAX: usize = 512;

/// The offset in an encoded leaf layout at which the columns are described, after the schema version and the capacity.
const LAYOUT_COLUMNS_AT: usize = 6;

/// A run that may get more leaves.
struct OpenRun {
    block: usize,
    /// The columns and key from the layout, which all leaves of the run share.
    columns: Vec<u8>,
    rows: usize,
    capacity: usize,
}

/// Groups pages into blocks, as indexes into `pages`. The leaves of one tree and extent form runs. Any other page is a
/// block by itself.
pub fn plan_blocks(pages: &[Page], geometry: &Geometry) -> Vec<Vec<usize>> {
    let mut blocks: Vec<Vec<usize>> = Vec::new();
    let mut open: Vec<OpenRun> = Vec::new();
    let kind = |page: &Page| {
        let extent = geometry.extent_of(page.id());
        (page.object(), page.schema_version(), extent)
    };
    for (index, page) in pages.iter().enumerate() {
        let Ok(leaf) = LeafRef::new(page) else {
            blocks.push(vec![index]);
            continue;
        };
        let columns = leaf.layout().split_off(LAYOUT_COLUMNS_AT);
        let takes = |run: &OpenRun| {
            let block = &blocks[run.block];
            let last = &pages[block[block.len() - 1]];
            kind(last) == kind(page)
                && run.columns == columns
                && last.id() < page.id()
                && block.len() < LEAVES_MAX
                && run.rows < ROWS_TARGET
                && run.capacity + leaf.capacity() <= CAPACITY_MAX
        };
        let position = open.iter().rposition(takes).unwrap_or(open.len());
        if position == open.len() {
            open.push(OpenRun {
                block: blocks.len(),
                columns,
                rows: 0,
                capacity: 0,
            });
            blocks.push(Vec::new());
        }
        let run = &mut open[position];
        run.rows += leaf.len();
        run.capacity += leaf.capacity();
        blocks[run.block].push(index);
    }
    blocks
}

/// Encodes one block of [`plan_blocks`]: a single page in sealed form, or several leaves as a run.
pub fn seal_block(pages: &[Page], block: &[usize]) -> Vec<u8> {
    let first = &pages[block[0]];
    if block.len() == 1 {
        return seal(first);
    }
    let leaves = block
        .iter()
        .map(|index| match LeafRef::new(&pages[*index]) {
            Ok(leaf) => Source {
                slots: leaf.slots().collect(),
                leaf,
            },
            Err(_) => unreachable!("only leaves share a block"),
        });
    let leaves: Vec<Source<'_>> = leaves.collect();
    let mut chunks = Chunks {
        bytes: Vec::new(),
        starts: vec![0],
    };
    let columns = 0..leaves[0].leaf.column_count();
    let columns = columns.map(|column| chunks.add(&leaves, column)).collect();
    let entry = |(source, index): (&Source<'_>, &usize)| RunLeaf {
        id: pages[*index].id(),
        rows: source.slots.len() as u16,
        capacity: source.leaf.capacity() as u16,
        crc: 0,
    };
    let mut head = RunHeader {
        object: first.object(),
        page_bytes: first.bytes().len(),
        layout: leaves[0].leaf.layout(),
        leaves: leaves.iter().zip(block).map(entry).collect(),
        columns,
        starts: chunks.starts,
    };
    for leaf in 0..leaves.len() {
        let slices = (0..head.columns.len()).map(|column| &chunks.bytes[head.slice(column, leaf)]);
        head.leaves[leaf].crc = slices.fold(0, crc32c_append);
    }
    [head.encode(), chunks.bytes].concat()
}

/// A leaf, with the slots of its rows in key order.
struct Source<'p> {
    leaf: LeafRef<'p>,
    slots: Vec<u16>,
}

/// The values of a column that are not null, over all leaves.
struct NonNullValues<T> {
    values: Vec<T>,
    /// The end index of each leaf's values.
    ends: Vec<usize>,
}

impl<T> NonNullValues<T> {
    fn of(leaves: &[Source<'_>], mut add: impl FnMut(usize, &mut Vec<T>)) -> NonNullValues<T> {
        let mut values = Vec::with_capacity(leaves.iter().map(|leaf| leaf.slots.len()).sum());
        let ends = (0..leaves.len()).map(|leaf| {
            add(leaf, &mut values);
            values.len()
        });
        let ends = ends.collect();
        NonNullValues { values, ends }
    }
}

/// The encoded data of the columns added so far, and the start offset of each leaf's slice of each column.
struct Chunks {
    bytes: Vec<u8>,
    starts: Vec<u32>,
}

/// The column that is being encoded.
struct Encoder<'e, 'p> {
    chunks: &'e mut Chunks,
    leaves: &'e [Source<'p>],
    index: usize,
    column: StoredColumn,
}

impl Chunks {
    fn add(&mut self, leaves: &[Source<'_>], index: usize) -> StoredColumn {
        let (first, start) = (&leaves[0].leaf, self.bytes.len());
        let data_type = first.column_type(index);
        let mut encoder = Encoder {
            chunks: self,
            leaves,
            index,
            column: StoredColumn {
                id: first.column_id(index),
                data_type,
                nullable: first.column_nullable(index),
                coding: Coding::Offsets,
                bits: 0,
                has_nulls: false,
                has_overflow: false,
                crc: 0,
                zone: ZONE_EMPTY,
                base: 0,
                dictionary: Vec::new(),
            },
        };
        match data_type.fixed_width() {
            Some(1) => encoder.fixed::<i64, 1>(),
            Some(2) => encoder.fixed::<i64, 2>(),
            Some(4) => encoder.fixed::<i64, 4>(),
            Some(8) => encoder.fixed::<i64, 8>(),
            Some(_) => encoder.fixed::<i128, 16>(),
            None => encoder.var(),
        }
        let column = encoder.column;
        let crc = crc32c(&self.bytes[start..]);
        StoredColumn { crc, ..column }
    }
}

impl Encoder<'_, '_> {
    /// Writes a slice for each leaf: its null bitmap, then whatever `put` writes for its range of non-null values.
    fn slices(&mut self, ends: &[usize], put: impl Fn(&mut Vec<u8>, Range<usize>)) {
        let rows: usize = self.leaves.iter().map(|leaf| leaf.slots.len()).sum();
        self.column.has_nulls = ends.last().is_some_and(|present| *present < rows);
        let (Chunks { bytes, starts }, mut first) = (&mut *self.chunks, 0);
        for (source, end) in self.leaves.iter().zip(ends) {
            if self.column.has_nulls {
                let nulls = source.leaf.null_bitmap(self.index).unwrap_or_default();
                let is_null = |slot: &u16| u64::from(bit_at(nulls, 0, usize::from(*slot)));
                bits::pack(bytes, 1, source.slots.iter().map(is_null));
            }
            put(bytes, first..*end);
            starts.push(bytes.len() as u32);
            first = *end;
        }
    }

    fn codes(&mut self, ends: &[usize], codes: &[u32], distinct: usize) {
        let bits = bits_for(distinct.saturating_sub(1) as u64);
        self.column.bits = bits;
        self.slices(ends, |out, range| {
            bits::pack(out, bits, codes[range].iter().map(|code| u64::from(*code)));
        });
    }

    fn fixed<T: Ordinal, const NATIVE: usize>(&mut self) {
        let NonNullValues { values, ends } = NonNullValues::of(self.leaves, |leaf, values| {
            let Source { leaf, slots } = &self.leaves[leaf];
            let column = leaf.fixed_column(self.index);
            let value = |slot: usize| T::of(&array_at::<NATIVE>(column, slot * NATIVE));
            let slots = slots.iter().map(|slot| usize::from(*slot));
            match leaf.null_bitmap(self.index) {
                Some(nulls) if nulls.iter().any(|byte| *byte != 0) => {
                    values.extend(slots.filter(|slot| !bit_at(nulls, 0, *slot)).map(value));
                }
                _ => values.extend(slots.map(value)),
            }
        });
        let [min, max] = min_and_max(&values);
        self.column.zone = fixed_zone(self.column.data_type, &values, [min, max]);
        let bits = u64::try_from(max.span_from(min)).map_or(128, bits_for);
        let bytes_of = |value: &T| Into::<i128>::into(*value).to_le_bytes();
        let distinct = match bits {
            ..=8 => None,
            _ => codes(
                values.iter().copied(),
                FIXED_DICTIONARY_MAX,
                T::dictionary_hash,
            ),
        };
        // Use a dictionary only if it saves more than a quarter of the space, because it is slower to read.
        let distinct = distinct.filter(|codes| {
            let len = codes.values.len();
            let size = len * NATIVE * 8 + values.len() * bits_for(len as u64);
            4 * size < 3 * values.len() * bits
        });
        if let Some(codes) = distinct {
            self.column.coding = Coding::FixedCodes;
            for value in &codes.values {
                (self.column.dictionary).extend_from_slice(&bytes_of(value)[..NATIVE]);
            }
            self.codes(&ends, &codes.rows, codes.values.len());
        } else if bits > 64 {
            self.column.coding = Coding::Wide;
            self.slices(&ends, |out, range| {
                out.extend(values[range].iter().flat_map(bytes_of));
            });
        } else {
            (self.column.base, self.column.bits) = (min.into(), bits);
            self.slices(&ends, |out, range| {
                let offsets = values[range]
                    .iter()
                    .map(|value| value.span_from(min) as u64);
                bits::pack(out, bits, offsets);
            });
        }
    }

    fn var(&mut self) {
        let NonNullValues { values, ends } = NonNullValues::of(self.leaves, |leaf, values| {
            let Source { leaf, slots } = &self.leaves[leaf];
            let cells = leaf.var_cells(self.index, slots).into_iter();
            values.extend(cells.filter(|cell| !matches!(cell, Cell::Null)));
        });
        let is_overflow = |cell: &Cell<'_>| matches!(cell, Cell::Overflow(_));
        let has_overflow = values.iter().any(is_overflow);
        let prefixed = values.iter().map(|cell| Prefixed::of(cell.var_bytes()));
        let most = (values.len() / 2).clamp(1, VAR_DICTIONARY_MAX);
        let distinct = codes(prefixed, most, Prefixed::dictionary_hash).filter(|codes| {
            let bytes: usize = codes.values.iter().map(|value| value.bytes.len()).sum();
            !has_overflow && bytes <= DICTIONARY_BYTES_MAX
        });
        if let Some(codes) = distinct {
            self.column.coding = Coding::VarCodes;
            self.column.zone = var_zone(codes.values.iter().map(|value| Cell::Var(value.bytes)));
            for value in &codes.values {
                put_length_prefixed(&mut self.column.dictionary, value.bytes);
            }
            return self.codes(&ends, &codes.rows, codes.values.len());
        }
        let len = |cell: &Cell<'_>| cell.var_bytes().len() as u64;
        let bits = bits_for(values.iter().map(len).max().unwrap_or(0));
        self.column.zone = var_zone(values.iter().copied());
        (self.column.coding, self.column.bits) = (Coding::Lengths, bits);
        self.column.has_overflow = has_overflow;
        self.slices(&ends, |out, range| {
            let cells = &values[range];
            if has_overflow {
                bits::pack(out, 1, cells.iter().map(|cell| is_overflow(cell).into()));
            }
            bits::pack(out, bits, cells.iter().map(len));
            let mut bytes = Vec::with_capacity(cells.iter().map(len).sum::<u64>() as usize);
            (cells.iter()).for_each(|cell| bytes.extend_from_slice(cell.var_bytes()));
            let (codec, stored) = frame::compress(&bytes);
            out.push(codec);
            out.extend_from_slice(&stored);
        });
    }
}
