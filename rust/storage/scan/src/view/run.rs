//! A run of adjacent leaves that is scanned as one page, which amortizes the cost per leaf.
//!
//! A run caches the columns that plans have read, in the format of a sealed (compressed) leaf. Each column is built
//! from the leaves on first use, and can be rebuilt at any time. High-cardinality strings and values wider than 64 bits
//! are not copied, so plans that read them scan leaf by leaf.
//!
//! A bulk load stores adjacent leaves on disk column by column, as a *column run*. Such a run has no leaves in memory.
//! It is created directly from the columns read from disk, which may have any type.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use aurora_page::{
    DataType, PackedArray, PackedColumn, RunHeader, SealedColumn, SealedData, VarCell,
};
use rustc_hash::FxHashMap;

use crate::cpu::kernels::{self, is_set};
use crate::view::{ColumnView, LeafView, PageView, number_zone};

/// The target number of rows in a run. A vector of this many numbers fits in the L1 cache.
const ROWS_TARGET: usize = 4096;

/// The limit on a run's rows. Positions are `u16`, with one bit to spare.
const ROWS_MAX: usize = 1 << 15;

/// The limits on a column's dictionary, in entries and in bytes. Beyond them, strings repeat too rarely to benefit.
pub(crate) const TEXTS_MAX: usize = 1024;
pub(crate) const TEXT_BYTES_MAX: usize = 32 * 1024;

/// Marks a code that is outside its leaf's dictionary.
const INVALID_CODE: u16 = u16::MAX;

/// The zone (minimum and maximum) of a column without non-null values.
const ZONE_EMPTY: (u64, u64) = (u64::MAX, 0);

/// Adjacent leaves with the same schema, which are scanned as one page.
#[derive(Debug)]
pub struct LeafRun {
    pub(crate) schema_version: u32,
    pub(crate) shape: u64,
    /// The id, type and nullability of each column.
    stored: Vec<(u16, DataType, bool)>,
    /// The first row of each leaf, followed by the total row count.
    starts: Vec<usize>,
    pub(crate) sealed: u64,
    pub(crate) patched: u64,
    /// The lazily built columns. An initialised `None` means that the column must be read leaf by leaf.
    pub(crate) columns: Vec<OnceLock<Option<RunColumn>>>,
}

/// One column of a run.
#[derive(Debug)]
pub(crate) struct RunColumn {
    id: u16,
    data_type: DataType,
    zone: (u64, u64),
    /// The zone of each leaf. Empty if only the overall zone is kept.
    zones: Vec<(u64, u64)>,
    nulls: Option<Vec<u8>>,
    data: RunData,
}

#[derive(Debug)]
enum RunData {
    Stored(Arc<PackedColumn>),
    Packed {
        base: i128,
        width: usize,
        bytes: Vec<u8>,
    },
    Texts {
        width: usize,
        codes: Vec<u8>,
        /// The offsets of the dictionary entries, four bytes each.
        offsets: Vec<u8>,
        bytes: Vec<u8>,
        len: usize,
    },
}

impl LeafRun {
    /// Splits leaves into runs, returned as index ranges. All leaves of a run have the same columns.
    pub fn cut(leaves: &[LeafView<'_>]) -> Vec<Range<usize>> {
        let mut runs = Vec::new();
        let (mut first, mut rows) = (0, 0);
        for (at, leaf) in leaves.iter().enumerate() {
            let like = |other: &LeafView<'_>| {
                let (page, other) = (leaf.page(), other.page());
                (page.schema_version(), page.shape()) == (other.schema_version(), other.shape())
            };
            let is_full = rows >= ROWS_TARGET || rows + leaf.rows() >= ROWS_MAX;
            if at > first && (is_full || !like(&leaves[first])) {
                runs.push(first..at);
                (first, rows) = (at, 0);
            }
            rows += leaf.rows();
        }
        if first < leaves.len() {
            runs.push(first..leaves.len());
        }
        runs
    }

    /// Creates a run, with no columns built yet, from one range that [`cut`](Self::cut) returned. Returns `None` for a
    /// single leaf, which is just as fast to scan directly.
    pub fn new(leaves: &[LeafView<'_>]) -> Option<LeafRun> {
        let (first, true) = (leaves.first()?.page(), leaves.len() > 1) else {
            return None;
        };
        let stored = first.stored();
        let count = |is_counted: fn(&&LeafView<'_>) -> bool| {
            leaves.iter().filter(is_counted).count() as u64
        };
        let starts = starts_of(leaves.iter().map(LeafView::rows));
        Some(LeafRun {
            schema_version: first.schema_version(),
            shape: first.shape(),
            starts,
            sealed: count(|leaf| matches!(leaf, LeafView::Sealed(_))),
            patched: count(|leaf| matches!(leaf, LeafView::Patched(..))),
            columns: stored.iter().map(|_| OnceLock::new()).collect(),
            stored,
        })
    }

    /// Creates a run from a stored column run. `lens` has each leaf's row count, and `patched` is the number of leaves
    /// that have changed since the load.
    pub fn stored_as(
        head: &RunHeader,
        lens: impl Iterator<Item = usize>,
        patched: u64,
        columns: &[Option<Arc<PackedColumn>>],
    ) -> LeafRun {
        let starts = starts_of(lens);
        let column = |column: &Option<Arc<PackedColumn>>| match column {
            Some(column) => OnceLock::from(Some(RunColumn::stored(column, &starts))),
            None => OnceLock::new(),
        };
        LeafRun {
            schema_version: head.schema_version(),
            shape: head.shape(),
            stored: head.columns().collect(),
            sealed: starts.len() as u64 - 1 - patched,
            patched,
            columns: columns.iter().map(column).collect(),
            starts,
        }
    }

    /// Returns the memory used by the columns built so far.
    pub fn bytes(&self) -> usize {
        let made = self
            .columns
            .iter()
            .filter_map(|column| column.get()?.as_ref());
        made.map(RunColumn::bytes).sum()
    }

    pub(crate) fn stored(&self) -> &[(u16, DataType, bool)] {
        &self.stored
    }

    pub(crate) fn rows(&self) -> usize {
        self.starts[self.leaves()]
    }

    pub(crate) fn leaves(&self) -> usize {
        self.starts.len() - 1
    }

    /// Converts a range of leaf indexes to the range of their rows in the run.
    pub(crate) fn rows_of(&self, leaves: Range<usize>) -> Range<usize> {
        self.starts[leaves.start]..self.starts[leaves.end]
    }

    /// Like [`column`](Self::column), but with the zone of a single leaf.
    pub(crate) fn column_of(&self, column: usize, leaf: usize) -> ColumnView<'_> {
        let zone = match self.columns[column].get() {
            Some(Some(column)) => column.zones.get(leaf).copied(),
            _ => None,
        };
        let view = ColumnView::from(self.column(column));
        ColumnView {
            zone: zone.unwrap_or(view.zone),
            ..view
        }
    }

    /// Returns a column, and panics if it has not been built. [`serves`](Self::serves) checks that all the columns that
    /// a job reads are built.
    pub(crate) fn column(&self, column: usize) -> SealedColumn<'_> {
        match self.columns[column].get() {
            Some(Some(column)) => column.view(),
            _ => unreachable!("column {column} was made before the run was scanned"),
        }
    }
}

fn starts_of(lens: impl Iterator<Item = usize>) -> Vec<usize> {
    let mut starts = vec![0];
    lens.for_each(|len| starts.push(starts[starts.len() - 1] + len));
    starts
}

impl RunColumn {
    fn stored(column: &Arc<PackedColumn>, starts: &[usize]) -> RunColumn {
        let SealedColumn {
            id,
            data_type,
            zone,
            ..
        } = column.view();
        let zones = starts
            .windows(2)
            .map(|ends| column.zone_of(ends[0]..ends[1]));
        // Keep a zone per leaf only if the values look clustered. If the first leaf spans more than half of the value
        // range, such zones are unlikely to exclude anything.
        let span = |(low, high): (u64, u64)| high.saturating_sub(low);
        let is_clustered = zones
            .clone()
            .next()
            .is_some_and(|first| span(first) <= span(zone) / 2);
        RunColumn {
            id,
            data_type,
            zone,
            zones: if is_clustered {
                zones.collect()
            } else {
                Vec::new()
            },
            nulls: None,
            data: RunData::Stored(column.clone()),
        }
    }

    pub(crate) fn new(
        leaves: &[LeafView<'_>],
        (index, id): (usize, u16),
        rows: usize,
    ) -> Option<RunColumn> {
        let mut parts = Vec::with_capacity(leaves.len());
        let mut zones = Vec::with_capacity(leaves.len());
        for leaf in leaves {
            let first = parts.len();
            parts.push(Part::new(leaf, index));
            if let LeafView::Patched(_, patches) = leaf {
                parts.push(Part::new(&LeafView::Plain(patches), index));
            }
            zones.push(zone_of(&parts[first..]));
        }
        let data_type = parts.first()?.column.data_type;
        let nulls = nulls_of(&parts, rows);
        let (zone, data) = match data_type.fixed_width() {
            Some(_) if data_type == DataType::Uuid => return None,
            Some(native) => numbers(&parts, native, nulls.as_deref(), rows)?,
            None => texts(&parts, rows)?,
        };
        Some(RunColumn {
            id,
            data_type,
            zone,
            zones,
            nulls,
            data,
        })
    }

    pub(crate) fn bytes(&self) -> usize {
        let data = match &self.data {
            RunData::Stored(column) => column.bytes(),
            RunData::Packed { bytes, .. } => bytes.len(),
            RunData::Texts {
                codes,
                offsets,
                bytes,
                ..
            } => codes.len() + offsets.len() + bytes.len(),
        };
        let nulls = self.nulls.as_ref().map_or(0, Vec::len);
        size_of::<RunColumn>() + 16 * self.zones.len() + data + nulls
    }

    fn view(&self) -> SealedColumn<'_> {
        let data = match &self.data {
            RunData::Stored(column) => return column.view(),
            RunData::Packed { base, width, bytes } => SealedData::Packed {
                base: *base,
                offsets: PackedArray::new(*width, bytes),
            },
            RunData::Texts {
                width,
                codes,
                offsets,
                bytes,
                len,
            } => SealedData::VarDictionary {
                codes: PackedArray::new(*width, codes),
                offsets: PackedArray::new(4, offsets),
                bytes,
                len: *len,
            },
        };
        SealedColumn {
            id: self.id,
            data_type: self.data_type,
            zone: self.zone,
            nulls: self.nulls.as_deref(),
            overflow: None,
            data,
        }
    }
}

/// One column of a source leaf, or of the rows that changed after that leaf was sealed (its patches).
struct Part<'a> {
    page: PageView<'a>,
    index: usize,
    column: ColumnView<'a>,
    /// The positions of the live rows in key order, or `None` for all positions in order.
    positions: Option<Vec<u16>>,
}

impl<'a> Part<'a> {
    fn new(leaf: &LeafView<'a>, index: usize) -> Part<'a> {
        let page = leaf.page();
        Part {
            page,
            index,
            column: page.column(index),
            positions: match leaf {
                LeafView::Plain(leaf) => Some(leaf.slots().collect()),
                LeafView::Sealed(_) => None,
                LeafView::Patched(leaf, _) => {
                    let kept = leaf.kept().into_iter().flatten();
                    Some(kept.map(|rank| rank as u16).collect())
                }
            },
        }
    }

    fn rows(&self) -> usize {
        (self.positions.as_ref()).map_or(self.page.rows(), Vec::len)
    }

    fn positions(&self) -> impl Iterator<Item = usize> + '_ {
        let of = |rank| match &self.positions {
            Some(positions) => usize::from(positions[rank]),
            None => rank,
        };
        (0..self.rows()).map(of)
    }
}

/// Builds the combined null bitmap of the parts. Returns `None` if no row is null.
fn nulls_of(parts: &[Part<'_>], rows: usize) -> Option<Vec<u8>> {
    let mut nulls = None;
    let mut first = 0;
    for part in parts {
        let own = part
            .column
            .nulls
            .filter(|bits| bits.iter().any(|byte| *byte != 0));
        if let Some(bits) = own {
            for (rank, position) in part.positions().enumerate() {
                if is_set(bits, position) {
                    let all = nulls.get_or_insert_with(|| vec![0u8; rows.div_ceil(8)]);
                    all[(first + rank) / 8] |= 1 << ((first + rank) % 8);
                }
            }
        }
        first += part.rows();
    }
    nulls
}

/// Packs numbers as offsets from their minimum, in the fewest bytes: 1000, 1007, 1200 become the bytes 0, 7, 200.
/// Floats are copied unchanged. Returns `None` if a value may need more than 64 bits.
fn numbers(
    parts: &[Part<'_>],
    native: usize,
    nulls: Option<&[u8]>,
    rows: usize,
) -> Option<((u64, u64), RunData)> {
    let mut values = Vec::with_capacity(rows);
    for part in parts {
        if let Some((low, high)) = number_zone(&part.column)
            && low <= high
            && (low == i128::MIN || high == i128::MAX)
        {
            return None;
        }
        let lanes = part.column.lanes?;
        match &part.positions {
            Some(positions) => lanes.append_each(positions, &mut values),
            None => lanes.append_first(part.rows(), &mut values),
        }
    }
    let is_float = matches!(
        parts[0].column.data_type,
        DataType::Float32 | DataType::Float64
    );
    let first_non_null = (0..rows).find(|row| !nulls.is_some_and(|nulls| is_set(nulls, *row)));
    if let (Some(nulls), Some(first_non_null)) = (nulls, first_non_null) {
        // Overwrite the arbitrary values of null rows, so that they do not widen the range.
        let filler = values[first_non_null];
        let indexed = values.iter_mut().enumerate();
        indexed
            .filter(|(row, _)| is_set(nulls, *row))
            .for_each(|(_, value)| *value = filler);
    }
    let (low, high) = kernels::min_and_max(&values);
    let span = high.wrapping_sub(low) as u64;
    let width = match span {
        0 => 0,
        1..=0xFF => 1,
        0x100..=0xFFFF => 2,
        0x1_0000..=0xFFFF_FFFF => 4,
        _ => 8,
    };
    let is_native = is_float || width >= native;
    let (base, width) = if is_native { (0, native) } else { (low, width) };
    let mut bytes = Vec::with_capacity(rows * width);
    match width {
        0 => {}
        1 => kernels::narrow_1(&values, base, &mut bytes),
        2 => kernels::narrow_2(&values, base, &mut bytes),
        4 => kernels::narrow_4(&values, base, &mut bytes),
        _ => kernels::narrow_8(&values, base, &mut bytes),
    }
    let zone = match (first_non_null, parts[0].column.data_type) {
        (None, _) => ZONE_EMPTY,
        (_, DataType::Bool) => (low as u64, high as u64),
        (_, DataType::Float32 | DataType::Float64) => zone_of(parts),
        _ => (low as u64 ^ 1 << 63, high as u64 ^ 1 << 63),
    };
    let base = base.into();
    Some((zone, RunData::Packed { base, width, bytes }))
}

/// Returns the union of the parts' zones.
fn zone_of(parts: &[Part<'_>]) -> (u64, u64) {
    let zones = parts.iter().map(|part| part.column.zone);
    zones.fold(ZONE_EMPTY, |all, own| (all.0.min(own.0), all.1.max(own.1)))
}

/// Dictionary-encodes strings. Returns `None` if the dictionary would be too large, or a value is in overflow pages.
fn texts(parts: &[Part<'_>], rows: usize) -> Option<((u64, u64), RunData)> {
    let mut code_by_text: FxHashMap<&[u8], u16> = FxHashMap::default();
    let mut codes: Vec<u16> = Vec::with_capacity(rows);
    for part in parts {
        let mut code = |text| {
            let next = code_by_text.len();
            let code = *code_by_text.entry(text).or_insert(next as u16);
            (code_by_text.len() <= TEXTS_MAX).then_some(code)
        };
        let mut cell = |cell| match cell {
            VarCell::Null => Some(0),
            VarCell::Bytes(text) => code(text),
            VarCell::Overflow(_) => None,
        };
        match (&part.column.sealed, part.page) {
            (Some(sealed), _) => match sealed.data {
                SealedData::VarDictionary {
                    codes: own, len, ..
                } if sealed.overflow.is_none() && sealed.nulls.is_none() => {
                    let texts = entries(sealed, len);
                    let table: Option<Vec<u16>> = texts.map(&mut code).collect();
                    let table = table?;
                    let mut push = |code: u128| {
                        codes.push(table.get(code as usize).copied().unwrap_or(INVALID_CODE));
                    };
                    match &part.positions {
                        None => own.each(part.rows(), push),
                        Some(_) => part.positions().for_each(|at| push(own.get(at))),
                    }
                }
                _ => {
                    for at in part.positions() {
                        codes.push(cell(sealed.var_value(at))?);
                    }
                }
            },
            (None, PageView::Leaf(leaf)) => {
                let column = leaf.var_column(part.index)?;
                for slot in part.positions.iter().flatten() {
                    codes.push(cell(column.get(*slot))?);
                }
            }
            (None, _) => return None,
        }
    }
    let bytes: usize = code_by_text.keys().map(|text| text.len()).sum();
    let is_usable = bytes <= TEXT_BYTES_MAX && !codes.contains(&INVALID_CODE);
    is_usable.then(|| (zone_of(parts), dictionary(code_by_text, &codes)))
}

/// Returns the entries of a column's dictionary.
fn entries<'a>(sealed: &SealedColumn<'a>, len: usize) -> impl Iterator<Item = &'a [u8]> + use<'a> {
    let SealedData::VarDictionary { offsets, bytes, .. } = sealed.data else {
        unreachable!("asked for the entries of a dictionary");
    };
    (0..len).map(move |code| {
        let (from, to) = (offsets.get(code) as usize, offsets.get(code + 1) as usize);
        bytes.get(from..to).unwrap_or(&[])
    })
}

/// Sorts the dictionary, as in a sealed leaf, and renumbers the codes to match.
fn dictionary(code_by_text: FxHashMap<&[u8], u16>, codes: &[u16]) -> RunData {
    let mut entries: Vec<(&[u8], u16)> = code_by_text.into_iter().collect();
    entries.sort_unstable();
    let mut new_codes = vec![0u16; entries.len().max(1)];
    let (mut offsets, mut bytes) = (vec![0; 4], Vec::new());
    for ((text, code), new_code) in entries.iter().zip(0..) {
        new_codes[usize::from(*code)] = new_code;
        bytes.extend_from_slice(text);
        offsets.extend_from_slice(&(bytes.len() as u32).to_le_bytes());
    }
    let new_codes = codes.iter().map(|code| new_codes[usize::from(*code)]);
    let (width, codes) = if entries.len() <= 1 << 8 {
        (1, new_codes.map(|new_code| new_code as u8).collect())
    } else {
        (2, new_codes.flat_map(u16::to_le_bytes).collect())
    };
    RunData::Texts {
        width,
        codes,
        offsets,
        bytes,
        len: entries.len(),
    }
}
