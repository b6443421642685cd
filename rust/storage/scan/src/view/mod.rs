//! A uniform columnar view of plain leaves, sealed (packed, read-only) leaves and runs of leaves.
//!
//! A row's *position* is its slot in a plain leaf, and otherwise its rank in key order. Dead slots have positions too,
//! but are never selected.

pub(crate) mod run;

use aurora_page::{
    ColumnMap, DataType, LeafRef, MapError, PackedArray, PatchedLeaf, Schema, SealedColumn,
    SealedData, SealedRef, ValueRef,
};

use crate::cpu::kernels;
use crate::expr::Kind;
use crate::view::run::LeafRun;

/// A B-tree leaf in any of its in-memory forms.
#[derive(Clone, Copy)]
pub enum LeafView<'a> {
    /// An updatable leaf.
    Plain(&'a LeafRef<'a>),
    /// A packed, read-only leaf.
    Sealed(&'a SealedRef<'a>),
    /// A sealed leaf with later changes, and the plain leaf that holds the changed rows.
    Patched(&'a PatchedLeaf, &'a LeafRef<'a>),
}

impl<'a> LeafView<'a> {
    /// Returns the number of rows.
    pub fn rows(&self) -> usize {
        match self {
            LeafView::Plain(leaf) => leaf.len(),
            LeafView::Sealed(leaf) => leaf.len(),
            LeafView::Patched(leaf, _) => leaf.len(),
        }
    }

    /// Returns the underlying page. For a patched leaf, this is the sealed part.
    pub(crate) fn page(&self) -> PageView<'a> {
        match self {
            LeafView::Plain(leaf) => PageView::Leaf(leaf),
            LeafView::Sealed(leaf) => PageView::Sealed(leaf),
            LeafView::Patched(leaf, _) => PageView::Sealed(leaf.sealed()),
        }
    }
}

/// The unit of a scan: one leaf or a run of leaves.
#[derive(Clone, Copy)]
pub enum PageView<'a> {
    /// An updatable leaf.
    Leaf(&'a LeafRef<'a>),
    /// A packed, read-only leaf.
    Sealed(&'a SealedRef<'a>),
    /// Several leaves combined, with only the columns that scans have needed.
    Run(&'a LeafRun),
}

/// The values of a fixed-width column, in an encoding that allows random access.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Lanes<'a> {
    /// Frame-of-reference encoding: each value is `base` plus an unsigned offset of `width` bytes.
    Offset {
        base: i128,
        width: usize,
        bytes: &'a [u8],
    },
    /// Unencoded signed values, at the full width of the column's type.
    Native { width: usize, bytes: &'a [u8] },
    /// Dictionary encoding: row `i` has the value `values[codes[i]]`. The entries have the full width of the type.
    Dictionary {
        codes: PackedArray<'a>,
        values: PackedArray<'a>,
        len: usize,
    },
}

/// A column of a page.
pub(crate) struct ColumnView<'a> {
    pub(crate) data_type: DataType,
    pub(crate) zone: (u64, u64),
    pub(crate) nulls: Option<&'a [u8]>,
    pub(crate) lanes: Option<Lanes<'a>>,
    pub(crate) sealed: Option<SealedColumn<'a>>,
}

impl<'a> PageView<'a> {
    /// Returns the number of rows.
    pub fn rows(&self) -> usize {
        match self {
            PageView::Leaf(leaf) => leaf.len(),
            PageView::Sealed(sealed) => sealed.len(),
            PageView::Run(run) => run.rows(),
        }
    }

    /// Returns the position of the row at a rank.
    #[inline]
    pub(crate) fn position(&self, rank: usize) -> usize {
        match self {
            PageView::Leaf(leaf) => leaf.slot(rank).into(),
            PageView::Sealed(_) | PageView::Run(_) => rank,
        }
    }

    /// Returns `(id, type, is nullable)` for each column stored in the page.
    pub(crate) fn stored(&self) -> Vec<(u16, DataType, bool)> {
        match self {
            PageView::Leaf(leaf) => (0..leaf.column_count())
                .map(|column| {
                    let nullable = leaf.column_nullable(column);
                    (leaf.column_id(column), leaf.column_type(column), nullable)
                })
                .collect(),
            PageView::Sealed(sealed) => (0..sealed.column_count())
                .map(|column| {
                    let column = sealed.column(column);
                    (column.id, column.data_type, column.nulls.is_some())
                })
                .collect(),
            PageView::Run(run) => run.stored().to_vec(),
        }
    }

    pub(crate) fn schema_version(&self) -> u32 {
        match self {
            PageView::Leaf(leaf) => leaf.schema_version(),
            PageView::Sealed(sealed) => sealed.header().schema_version,
            PageView::Run(run) => run.schema_version,
        }
    }

    /// Returns a fingerprint of the page's columns.
    pub(crate) fn shape(&self) -> u64 {
        match self {
            PageView::Leaf(leaf) => leaf.shape(),
            PageView::Sealed(sealed) => sealed.shape(),
            PageView::Run(run) => run.shape,
        }
    }

    /// Whether the page has exactly the columns of `schema`, whose fingerprint is `shape`. Cheaper than
    /// [`PageView::map`], because it reads no column headers of a sealed leaf.
    pub(crate) fn has_schema(&self, schema: &Schema, shape: u64) -> bool {
        self.schema_version() == schema.version
            && match self {
                PageView::Leaf(_) => self.columns_match(schema),
                PageView::Sealed(sealed) => {
                    sealed.shape() == shape && sealed.column_count() == schema.columns().len()
                }
                PageView::Run(run) => run.shape == shape && self.columns_match(schema),
            }
    }

    /// Returns the mapping from the page's columns to those of `schema`, or `None` if they are identical.
    pub(crate) fn map(&self, schema: &Schema) -> Result<Option<ColumnMap>, MapError> {
        if self.schema_version() == schema.version && self.columns_match(schema) {
            return Ok(None);
        }
        ColumnMap::new(schema, self.stored()).map(Some)
    }

    /// Compares the page's columns with the schema's. Equal schema versions should imply a match, but corruption that
    /// passes the checksum must not cause a read of a missing column.
    fn columns_match(&self, schema: &Schema) -> bool {
        let columns = schema.columns().iter().enumerate();
        let mut columns = columns.map(|(index, column)| (index, column.id, column.data_type));
        let count = schema.columns().len();
        match self {
            PageView::Leaf(leaf) => {
                leaf.column_count() == count
                    && columns.all(|(index, id, data_type)| {
                        (leaf.column_id(index), leaf.column_type(index)) == (id, data_type)
                    })
            }
            PageView::Sealed(sealed) => {
                sealed.column_count() == count
                    && columns.all(|(index, id, data_type)| {
                        let column = sealed.column(index);
                        (column.id, column.data_type) == (id, data_type)
                    })
            }
            PageView::Run(run) => {
                let stored = run.stored();
                stored.len() == count
                    && columns.all(|(index, id, data_type)| {
                        (stored[index].0, stored[index].1) == (id, data_type)
                    })
            }
        }
    }

    pub(crate) fn column(&self, index: usize) -> ColumnView<'a> {
        match self {
            PageView::Leaf(leaf) => {
                let data_type = leaf.column_type(index);
                let lanes = data_type.fixed_width().map(|width| Lanes::Native {
                    width,
                    bytes: leaf.fixed_column(index),
                });
                ColumnView {
                    data_type,
                    zone: leaf.zone(index),
                    nulls: leaf.null_bitmap(index),
                    lanes,
                    sealed: None,
                }
            }
            PageView::Sealed(sealed) => sealed.column(index).into(),
            PageView::Run(run) => run.column(index).into(),
        }
    }

    /// Returns one column's value for the row at `position`. The column index is `None` if the page lacks the column,
    /// which gives null.
    pub(crate) fn value(&self, position: usize, page_column: Option<usize>) -> ValueRef<'a> {
        match (self, page_column) {
            (_, None) => ValueRef::Null,
            (PageView::Leaf(leaf), Some(column)) => leaf.value(position as u16, column),
            (PageView::Sealed(sealed), Some(column)) => sealed.value(position, column),
            (PageView::Run(run), Some(column)) => run.column(column).value(position),
        }
    }
}

impl<'a> From<SealedColumn<'a>> for ColumnView<'a> {
    fn from(column: SealedColumn<'a>) -> ColumnView<'a> {
        ColumnView {
            data_type: column.data_type,
            zone: column.zone,
            nulls: column.nulls,
            lanes: lanes_of(&column),
            sealed: Some(column),
        }
    }
}

fn lanes_of<'a>(column: &SealedColumn<'a>) -> Option<Lanes<'a>> {
    let native = column.data_type.fixed_width()?;
    Some(match column.data {
        SealedData::Packed { base, offsets } if offsets.width() == native => {
            debug_assert_eq!(base, 0, "lanes of full width are the values");
            Lanes::Native {
                width: native,
                bytes: offsets.bytes(),
            }
        }
        SealedData::Packed { base, offsets } => Lanes::Offset {
            base,
            width: offsets.width(),
            bytes: offsets.bytes(),
        },
        SealedData::Dictionary { codes, values, len } => Lanes::Dictionary { codes, values, len },
        SealedData::Var { .. } | SealedData::VarDictionary { .. } => return None,
    })
}

/// The lane at a position. A position out of range is a bug, and any value for it would be a wrong answer.
#[inline(always)]
fn chunk<const W: usize>(bytes: &[u8], at: usize) -> [u8; W] {
    bytes.as_chunks::<W>().0[at]
}

/// Sign-extends the low bytes of a number.
pub(crate) fn extend(bits: u128, width: usize) -> i128 {
    let shift = 128 - 8 * width.clamp(1, 16) as u32;
    ((bits << shift) as i128) >> shift
}

impl Lanes<'_> {
    /// Returns the value at a position, as a signed number. Panics if the position is out of range.
    #[inline]
    pub(crate) fn get(&self, at: usize) -> i128 {
        match *self {
            Lanes::Offset { base, width, bytes } => base.wrapping_add(match width {
                0 => 0,
                1 => u8::from_le_bytes(chunk(bytes, at)).into(),
                2 => u16::from_le_bytes(chunk(bytes, at)).into(),
                4 => u32::from_le_bytes(chunk(bytes, at)).into(),
                8 => u64::from_le_bytes(chunk(bytes, at)).into(),
                _ => i128::from_le_bytes(chunk(bytes, at)),
            }),
            Lanes::Native { width, bytes } => match width {
                1 => i8::from_le_bytes(chunk(bytes, at)).into(),
                2 => i16::from_le_bytes(chunk(bytes, at)).into(),
                4 => i32::from_le_bytes(chunk(bytes, at)).into(),
                8 => i64::from_le_bytes(chunk(bytes, at)).into(),
                _ => i128::from_le_bytes(chunk(bytes, at)),
            },
            Lanes::Dictionary { codes, values, .. } => {
                let width = codes.width();
                assert!((at + 1) * width <= codes.bytes().len(), "no code at {at}");
                let code = codes.get(at) as usize;
                extend(values.get(code), values.width())
            }
        }
    }

    /// Appends the low 64 bits of the first `count` values with a vectorized loop. Returns false, without appending, if
    /// the encoding has no such loop.
    fn all(&self, count: usize, out: &mut Vec<i64>) -> bool {
        macro_rules! widen {
            ($widen:ident, $width:literal, $bytes:expr, $base:expr) => {{
                let (lanes, _) = $bytes.as_chunks::<$width>();
                let Some(lanes) = lanes.get(..count) else {
                    return false;
                };
                kernels::$widen(lanes, $base, out);
            }};
        }
        match *self {
            Lanes::Offset { base, width, bytes } => match width {
                1 => widen!(widen_1, 1, bytes, base as i64),
                2 => widen!(widen_2, 2, bytes, base as i64),
                4 => widen!(widen_4, 4, bytes, base as i64),
                8 => widen!(widen_8, 8, bytes, base as i64),
                _ => return false,
            },
            Lanes::Native { width: 8, bytes } => widen!(widen_8, 8, bytes, 0),
            _ => return false,
        }
        true
    }

    /// Replaces the contents of `out` with the low 64 bits of the values at these sorted positions.
    pub(crate) fn gather(&self, positions: &[u16], out: &mut Vec<i64>) {
        out.clear();
        out.reserve(positions.len());
        // Positions are sorted and distinct, so this tests whether they are exactly `0..len`.
        let is_all = positions
            .last()
            .is_some_and(|last| usize::from(*last) + 1 == positions.len());
        if !is_all || !self.all(positions.len(), out) {
            self.append_each(positions, out);
        }
    }

    /// Appends the low 64 bits of the first `count` values.
    pub(crate) fn append_first(&self, count: usize, out: &mut Vec<i64>) {
        if !self.all(count, out) {
            let positions: Vec<u16> = (0..).take(count).collect();
            self.append_each(&positions, out);
        }
    }

    /// Appends the low 64 bits of the values at these positions, which need not be sorted.
    pub(crate) fn append_each(&self, positions: &[u16], out: &mut Vec<i64>) {
        macro_rules! each {
            ($type:ty, $bytes:expr, $base:expr) => {{
                let (lanes, _) = $bytes.as_chunks::<{ size_of::<$type>() }>();
                let base: i64 = $base;
                out.extend(positions.iter().map(|at| {
                    let lane = lanes[usize::from(*at)];
                    base.wrapping_add(<$type>::from_le_bytes(lane) as i64)
                }));
            }};
        }
        match *self {
            Lanes::Offset { base, width, bytes } => {
                let base = base as i64;
                match width {
                    0 => out.resize(out.len() + positions.len(), base),
                    1 => each!(u8, bytes, base),
                    2 => each!(u16, bytes, base),
                    4 => each!(u32, bytes, base),
                    8 => each!(u64, bytes, base),
                    _ => each!(i128, bytes, base),
                }
            }
            Lanes::Native { width, bytes } => match width {
                1 => each!(i8, bytes, 0),
                2 => each!(i16, bytes, 0),
                4 => each!(i32, bytes, 0),
                8 => each!(i64, bytes, 0),
                _ => each!(i128, bytes, 0),
            },
            Lanes::Dictionary { .. } => {
                out.extend(positions.iter().map(|at| self.get(usize::from(*at)) as i64));
            }
        }
    }
}

/// Returns a column's minimum and maximum as integers, or `None` if its type is not stored as ordered integers.
pub(crate) fn number_zone(column: &ColumnView<'_>) -> Option<(i128, i128)> {
    let (low, high) = column.zone;
    match Kind::of(column.data_type) {
        Kind::Bool => Some((low.into(), high.into())),
        Kind::Int | Kind::Decimal { .. } | Kind::Date | Kind::Time | Kind::Timestamp { .. } => {
            let number = |prefix: u64| i128::from((prefix ^ 1 << 63) as i64);
            let (low, high) = (number(low), number(high));
            // Zone map bounds saturate for decimals beyond 64 bits, so treat an extreme bound as unbounded.
            let low = if low == i64::MIN.into() {
                i128::MIN
            } else {
                low
            };
            let high = if high == i64::MAX.into() {
                i128::MAX
            } else {
                high
            };
            Some((low, high))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use super::*;

    #[test]
    fn a_position_out_of_range_gives_no_value() {
        let (base, width, bytes) = (0, 1, &[1, 0][..]);
        let (codes, values) = (PackedArray::new(1, bytes), PackedArray::new(1, &[0, 1]));
        for lanes in [
            Lanes::Offset { base, width, bytes },
            Lanes::Native { width, bytes },
            Lanes::Dictionary {
                codes,
                values,
                len: 2,
            },
        ] {
            assert_eq!([lanes.get(0), lanes.get(1)], [1, 0]);
            assert!(catch_unwind(|| lanes.get(2)).is_err());
            assert!(catch_unwind(|| lanes.gather(&[0, 2], &mut Vec::new())).is_err());
            assert!(catch_unwind(|| lanes.append_first(3, &mut Vec::new())).is_err());
        }
    }
}
