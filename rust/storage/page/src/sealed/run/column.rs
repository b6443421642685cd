//! One decoded column of a column run (adjacent leaves stored by column), in the packed form that scans read.

use std::ops::Range;

use super::edits::RunEdits;
use crate::cell::Cell;
use crate::sealed::entry::Entry;
use crate::sealed::pack::{Body, Ordinal, fixed_zone, is_ordered, pack_cells, pack_ordinals};
use crate::sealed::view::view;
use crate::sealed::{SealedColumn, SealedData};

/// A column that owns its arrays.
#[derive(Clone, Debug)]
pub struct PackedColumn {
    entry: Entry,
    body: Vec<u8>,
    rows: usize,
}

impl PackedColumn {
    /// Creates the buffer for a column's arrays. It starts with 8 bytes of padding, because offset 0 means "no array".
    pub(super) fn body() -> Body {
        Body { bytes: vec![0; 8] }
    }

    pub(super) fn new(entry: Entry, body: Body, rows: usize) -> PackedColumn {
        // The column will be cached, so drop excess capacity. Copy it, because the allocator does not shrink in place.
        let body = match body.bytes.capacity() > body.bytes.len() {
            true => body.bytes.as_slice().to_vec(),
            false => body.bytes,
        };
        PackedColumn { entry, body, rows }
    }

    /// A view of the values.
    #[inline]
    pub fn view(&self) -> SealedColumn<'_> {
        view(&self.entry, &self.body, self.rows)
    }

    /// The memory use in bytes.
    pub fn bytes(&self) -> usize {
        size_of::<PackedColumn>() + self.body.len()
    }

    /// Returns zone map bounds (min, max) for the values in `rows`. Only a column of packed integers gets bounds for
    /// just these rows; any other returns those of the whole column.
    pub fn zone_of(&self, rows: Range<usize>) -> (u64, u64) {
        match self.min_max(rows) {
            Some(min_max) => fixed_zone(self.entry.data_type, &min_max, min_max),
            None => self.entry.zone,
        }
    }

    /// The minimum and maximum in `rows`. `None` if the range is empty, or the column is not packed integers.
    fn min_max(&self, rows: Range<usize>) -> Option<[i128; 2]> {
        let SealedData::Packed { base, offsets } = self.view().data else {
            return None;
        };
        let data_type = self.entry.data_type;
        if !is_ordered(data_type) {
            return None;
        }
        macro_rules! min_max {
            ($type:ty) => {{
                let lanes = offsets.bytes().as_chunks().0.get(rows)?;
                let lanes = lanes.iter().map(|lane| <$type>::from_le_bytes(*lane));
                // Find the minimum and maximum in two separate loops, which the compiler can vectorize.
                let first = lanes.clone().next()?;
                let (min, max) = (
                    lanes.clone().fold(first, Ord::min),
                    lanes.fold(first, Ord::max),
                );
                Some([min, max].map(|end| base.wrapping_add(end.into())))
            }};
        }
        // Read the elements as signed if they have the type's full width, because they are then the values themselves.
        // Narrower ones are unsigned offsets from the base.
        match (
            offsets.width(),
            data_type.fixed_width() == Some(offsets.width()),
        ) {
            (1, false) => min_max!(u8),
            (2, false) => min_max!(u16),
            (4, false) => min_max!(u32),
            (8, false) => min_max!(u64),
            (1, true) => min_max!(i8),
            (2, true) => min_max!(i16),
            (4, true) => min_max!(i32),
            (8, true) => min_max!(i64),
            _ => None,
        }
    }

    /// A copy of this column with the edits applied. `index` is the column's index in the run.
    pub fn edited(&self, edits: &RunEdits<'_>, index: usize) -> PackedColumn {
        let order = edits.order();
        if order.is_none()
            && let Some(column) = self.with_updates_in_place(edits, index)
        {
            return column;
        }
        let (mut body, data_type) = (PackedColumn::body(), self.entry.data_type);
        let (column, order) = (self.view(), order.as_deref());
        let entry = match data_type.fixed_width() {
            Some(native) => {
                let value = |row| ordinal(&column.fixed_bits(row).to_le_bytes()[..native]);
                let old = (0..self.rows).map(|row| (!column.is_null(row)).then(|| value(row)));
                let values = edits.apply_to(old.collect(), index, order, |cell| match cell {
                    Cell::Fixed(bytes) => Some(ordinal(bytes)),
                    _ => None,
                });
                let nulls: Vec<bool> = values.iter().map(Option::is_none).collect();
                let mut ordinals: Vec<i128> = values.iter().map(|v| v.unwrap_or(0)).collect();
                let nulls = nulls.contains(&true).then_some(&nulls[..]);
                pack_ordinals(&mut body, data_type, &mut ordinals, nulls, false)
            }
            None => {
                let old = (0..self.rows).map(|row| match column.is_null(row) {
                    true => Cell::Null,
                    false => column.var_cell(row),
                });
                let cells = edits.apply_to(old.collect(), index, order, |cell| cell);
                pack_cells(&mut body, data_type, &cells)
            }
        };
        let entry = Entry {
            id: self.entry.id,
            ..entry
        };
        PackedColumn::new(entry, body, order.map_or(self.rows, <[u32]>::len))
    }

    /// The fast path for updates whose new values fit the column's current base and width.
    fn with_updates_in_place(&self, edits: &RunEdits<'_>, index: usize) -> Option<PackedColumn> {
        let Entry {
            base, data_type, ..
        } = self.entry;
        let width = usize::from(self.entry.width);
        let is_native = data_type.fixed_width()? == width;
        if self.entry.nulls_at != 0 || !(1..=8).contains(&width) {
            return None;
        }
        let mut column = self.clone();
        for (row, cell) in edits.cells_of(index) {
            let Cell::Fixed(bytes) = cell else {
                return None;
            };
            let lane = ordinal(bytes).checked_sub(base)?;
            if !is_native && lane >> (8 * width) != 0 {
                return None;
            }
            let at = self.entry.data_at as usize + row * width;
            let target = column.body.get_mut(at..at + width)?;
            target.copy_from_slice(&lane.to_le_bytes()[..width]);
        }
        let min_max = column.min_max(0..self.rows)?;
        column.entry.zone = fixed_zone(data_type, &min_max, min_max);
        (is_native || min_max[0] == base).then_some(column)
    }
}

/// A fixed-width value as a signed number.
pub(super) fn ordinal(bytes: &[u8]) -> i128 {
    match bytes.len() {
        16 => i128::of(bytes),
        _ => i64::of(bytes).into(),
    }
}
