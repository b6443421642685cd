//! Builds one column of a record batch.

use std::ops::Range;

use arrow_buffer::{BooleanBufferBuilder, MutableBuffer, NullBufferBuilder};
use arrow_data::ArrayData;
use arrow_schema::ArrowError;
use aurora_page::{DataType, LeafRef, SealedColumn, ValueRef, VarCell};

use crate::arrow::export::{AppendError, ReadOverflow, ToArrowError};
use crate::arrow::schema::to_arrow_type;
use crate::arrow::unpack::{self, Texts, grow, unpack};
use crate::cpu::kernels::is_set;

const OFFSET_BYTES: usize = size_of::<i32>();

/// The maximum number of rows to preallocate for.
const EXPECTED_ROWS_MAX: usize = 1 << 16;

/// The limit at which a column stops accepting rows.
#[derive(Clone, Copy)]
pub(crate) struct SizeLimit {
    /// The maximum bytes of variable-length data.
    pub(crate) var_bytes_max: usize,
    /// Whether the batch is empty. Its first row is accepted whatever its size.
    pub(crate) first: bool,
}

pub(crate) struct ColumnBuilder {
    /// The column's index in the table.
    pub(crate) index: usize,
    pub(crate) data_type: DataType,
    nulls: NullBufferBuilder,
    values: Values,
    expected: Expected,
}

/// The capacity to preallocate for a batch, which avoids repeated copying as the buffers grow.
#[derive(Clone, Copy)]
struct Expected {
    rows: usize,
    /// The bytes of variable-length data in the previous batch.
    var_bytes: usize,
}

enum Values {
    Bool(BooleanBufferBuilder),
    Fixed {
        width: usize,
        bytes: MutableBuffer,
    },
    Var {
        offsets: MutableBuffer,
        bytes: MutableBuffer,
    },
}

impl Values {
    fn new(data_type: DataType) -> Values {
        match data_type.fixed_width() {
            Some(_) if data_type == DataType::Bool => Values::Bool(BooleanBufferBuilder::new(0)),
            Some(width) => Values::Fixed {
                width,
                bytes: MutableBuffer::new(0),
            },
            None => {
                let mut offsets = MutableBuffer::new(OFFSET_BYTES);
                offsets.push(0i32);
                Values::Var {
                    offsets,
                    bytes: MutableBuffer::new(0),
                }
            }
        }
    }
}

impl ColumnBuilder {
    pub(crate) fn new(index: usize, data_type: DataType, rows_max: usize) -> ColumnBuilder {
        ColumnBuilder {
            index,
            data_type,
            nulls: NullBufferBuilder::new(0),
            values: Values::new(data_type),
            expected: Expected {
                rows: rows_max.min(EXPECTED_ROWS_MAX),
                var_bytes: 0,
            },
        }
    }

    /// Caps the preallocated capacity at new limits.
    pub(crate) fn expect_at_most(&mut self, rows: usize, var_bytes: usize) {
        self.expected = Expected {
            rows: rows.min(EXPECTED_ROWS_MAX),
            var_bytes: self.expected.var_bytes.min(var_bytes),
        };
    }

    /// Preallocates the buffers if the batch is still empty.
    #[inline(always)]
    fn start(&mut self) {
        let Expected { rows, var_bytes } = self.expected;
        match &mut self.values {
            Values::Bool(bits) if bits.is_empty() => bits.reserve(rows),
            Values::Fixed { width, bytes } if bytes.is_empty() => bytes.reserve(rows * *width),
            Values::Var { offsets, bytes } if offsets.len() == OFFSET_BYTES => {
                offsets.reserve(rows * OFFSET_BYTES);
                bytes.reserve(var_bytes);
            }
            _ => {}
        }
    }

    /// Returns the bytes of variable-length data so far. Zero for a fixed-width column.
    pub(crate) fn var_bytes(&self) -> usize {
        match &self.values {
            Values::Var { bytes, .. } => bytes.len(),
            Values::Bool(_) | Values::Fixed { .. } => 0,
        }
    }

    /// Appends rows of a plain leaf by slot. Returns how many were appended.
    pub(crate) fn append_slots<E>(
        &mut self,
        leaf: &LeafRef<'_>,
        slots: &[u16],
        limit: SizeLimit,
        overflow: ReadOverflow<'_, E>,
    ) -> Result<usize, AppendError<E>> {
        self.start();
        if let Some(column) = leaf.var_column(self.index) {
            return self.append_vars(slots.iter().map(|slot| column.get(*slot)), limit, overflow);
        }
        let values = leaf.fixed_column(self.index);
        match &mut self.values {
            Values::Bool(bits) => {
                slots.iter().for_each(|slot| {
                    bits.append(
                        values
                            .get(usize::from(*slot))
                            .is_some_and(|byte| *byte != 0),
                    )
                });
            }
            Values::Fixed { width, bytes } => gather(bytes, *width, values, slots),
            Values::Var { .. } => {}
        }
        append_nulls(&mut self.nulls, leaf.null_bitmap(self.index), slots);
        Ok(slots.len())
    }

    /// Appends a range of rows of a sealed (compressed) leaf. Returns how many were appended.
    pub(crate) fn append_packed<E>(
        &mut self,
        column: &SealedColumn<'_>,
        ranks: Range<usize>,
        limit: SizeLimit,
        overflow: ReadOverflow<'_, E>,
    ) -> Result<usize, AppendError<E>> {
        self.start();
        let count = ranks.len();
        match &mut self.values {
            Values::Var { offsets, bytes } => {
                let mut texts = Texts {
                    offsets,
                    bytes,
                    bytes_max: limit.var_bytes_max,
                };
                if !texts.append(column, ranks.clone()) {
                    let cells = ranks.map(|rank| column.var_value(rank));
                    return self.append_vars(cells, limit, overflow);
                }
            }
            Values::Bool(bits) => ranks
                .clone()
                .for_each(|rank| bits.append(column.fixed_bits(rank) & 0xFF != 0)),
            Values::Fixed { width, bytes } => unpack(bytes, *width, column, ranks.clone()),
        }
        unpack::append_nulls(&mut self.nulls, column, ranks);
        Ok(count)
    }

    /// Appends scattered rows of a sealed leaf. Returns how many were appended.
    pub(crate) fn append_scattered<E>(
        &mut self,
        column: &SealedColumn<'_>,
        ranks: &[u16],
        limit: SizeLimit,
        overflow: ReadOverflow<'_, E>,
    ) -> Result<usize, AppendError<E>> {
        self.start();
        let each = ranks.iter().map(|rank| usize::from(*rank));
        match &mut self.values {
            Values::Var { offsets, bytes } => {
                let mut texts = Texts {
                    offsets,
                    bytes,
                    bytes_max: limit.var_bytes_max,
                };
                if !texts.pick(column, ranks) {
                    let cells = each.map(|rank| column.var_value(rank));
                    return self.append_vars(cells, limit, overflow);
                }
            }
            Values::Bool(bits) => {
                each.for_each(|rank| bits.append(column.fixed_bits(rank) & 0xFF != 0))
            }
            Values::Fixed { width, bytes } => unpack::pick(bytes, *width, column, ranks),
        }
        append_nulls(&mut self.nulls, column.nulls, ranks);
        Ok(ranks.len())
    }

    /// Appends one value, and returns 1, or 0 if it does not fit. `None` means that the row lacks the column, which is
    /// an error.
    pub(crate) fn append_value<E>(
        &mut self,
        value: Option<ValueRef<'_>>,
        limit: SizeLimit,
        overflow: ReadOverflow<'_, E>,
    ) -> Result<usize, AppendError<E>> {
        let value = value.ok_or_else(|| self.mismatch_error("no value".to_owned()))?;
        if let Values::Var { .. } = self.values {
            let cell = match (self.data_type, value) {
                (_, ValueRef::Null) => VarCell::Null,
                (_, ValueRef::Overflow(reference)) => VarCell::Overflow(reference),
                (DataType::Text, ValueRef::Text(text)) | (DataType::Json, ValueRef::Json(text)) => {
                    VarCell::Bytes(text.as_bytes())
                }
                (DataType::Bytes, ValueRef::Bytes(bytes)) => VarCell::Bytes(bytes),
                (_, other) => return Err(self.mismatch_error(other.kind_name().to_owned()).into()),
            };
            return self.append_vars(std::iter::once(cell), limit, overflow);
        }
        let bits = fixed_bits(self.data_type, value)
            .ok_or_else(|| self.mismatch_error(value.kind_name().to_owned()))?;
        match &mut self.values {
            Values::Bool(builder) => builder.append(bits != 0),
            Values::Fixed { width, bytes } => {
                bytes.extend_from_slice(&bits.to_le_bytes()[..*width])
            }
            Values::Var { .. } => {}
        }
        self.nulls.append(!value.is_null());
        Ok(1)
    }

    fn append_vars<'v, E>(
        &mut self,
        cells: impl Iterator<Item = VarCell<'v>>,
        limit: SizeLimit,
        overflow: ReadOverflow<'_, E>,
    ) -> Result<usize, AppendError<E>> {
        let Values::Var { offsets, bytes } = &mut self.values else {
            return Ok(0);
        };
        let (mut taken, mut known) = (0, 0);
        for cell in cells {
            let fetched;
            let value: &[u8] = match cell {
                VarCell::Null => &[],
                VarCell::Bytes(value) => value,
                VarCell::Overflow(reference) => {
                    // Do not fetch a value that would not fit.
                    if exceeds_limit(limit, bytes.len(), reference.len as usize, taken) {
                        break;
                    }
                    fetched = overflow(reference).map_err(AppendError::Overflow)?;
                    &fetched
                }
            };
            if exceeds_limit(limit, bytes.len(), value.len(), taken) {
                break;
            }
            bytes.extend_from_slice(value);
            offsets.push(bytes.len() as i32);
            taken += 1;
            match cell {
                VarCell::Null => {
                    self.nulls.append_n_non_nulls(std::mem::take(&mut known));
                    self.nulls.append_null();
                }
                VarCell::Bytes(_) | VarCell::Overflow(_) => known += 1,
            }
        }
        self.nulls.append_n_non_nulls(known);
        Ok(taken)
    }

    /// Keeps only the first `rows` rows.
    pub(crate) fn truncate(&mut self, rows: usize) {
        if self.nulls.len() > rows {
            self.nulls.truncate(rows);
        }
        match &mut self.values {
            Values::Bool(bits) if bits.len() > rows => bits.truncate(rows),
            Values::Bool(_) => {}
            Values::Fixed { width, bytes } => bytes.truncate(rows * *width),
            Values::Var { offsets, bytes } => {
                offsets.truncate((rows + 1) * OFFSET_BYTES);
                let end = offsets.typed_data::<i32>().last().copied().unwrap_or(0);
                bytes.truncate(end as usize);
            }
        }
    }

    /// Returns the appended rows as an Arrow array, and resets the builder.
    pub(crate) fn finish(&mut self, rows: usize) -> Result<ArrayData, ArrowError> {
        self.expected.var_bytes = self.var_bytes();
        let nulls = self.nulls.finish();
        let values = std::mem::replace(&mut self.values, Values::new(self.data_type));
        let data = ArrayData::builder(to_arrow_type(self.data_type))
            .len(rows)
            .nulls(nulls);
        let (mut is_ascii, is_text) = (
            false,
            matches!(self.data_type, DataType::Text | DataType::Json),
        );
        let data = match values {
            Values::Bool(bits) => data.add_buffer(bits.build().into_inner()),
            Values::Fixed { bytes, .. } => data.add_buffer(bytes.into()),
            Values::Var { offsets, bytes } => {
                is_ascii = is_text && bytes.as_slice().is_ascii();
                data.add_buffer(offsets.into()).add_buffer(bytes.into())
            }
        };
        if is_ascii {
            // SAFETY: the null bitmap is absent or has a bit per row. There are `rows + 1` offsets, ascending from 0 to
            // the data's length, because every append pushes the current length. The data is ASCII, so every offset is
            // a character boundary.
            return Ok(unsafe { data.build_unchecked() });
        }
        data.build()
    }

    #[cold]
    fn mismatch_error(&self, got: String) -> ToArrowError {
        ToArrowError::Column {
            column: self.index,
            expected: self.data_type,
            got,
        }
    }
}

fn exceeds_limit(limit: SizeLimit, have: usize, more: usize, taken: usize) -> bool {
    let first = limit.first && taken == 0;
    !first && have.saturating_add(more) > limit.var_bytes_max
}

/// Returns the bit pattern of a fixed-width value, or 0 for null. `None` if the value does not belong to the type.
fn fixed_bits(data_type: DataType, value: ValueRef<'_>) -> Option<u128> {
    let signed = |value: i64| Some(i128::from(value) as u128);
    match (data_type, value) {
        (_, ValueRef::Null) => Some(0),
        (DataType::Bool, ValueRef::Bool(value)) => Some(value.into()),
        (DataType::Float32, ValueRef::Float32(value)) => Some(value.to_bits().into()),
        (DataType::Float64, ValueRef::Float64(value)) => Some(value.to_bits().into()),
        (DataType::Decimal { .. }, ValueRef::Decimal(value)) => Some(value as u128),
        (DataType::Date, ValueRef::Date(value)) => signed(value.into()),
        (DataType::Time, ValueRef::Time(value))
        | (DataType::Timestamp { .. }, ValueRef::Timestamp(value)) => signed(value),
        (DataType::Uuid, ValueRef::Uuid(value)) => Some(u128::from_le_bytes(value)),
        (_, ValueRef::Int(value)) => {
            let (min, max) = data_type.int_range()?;
            if (min..=max).contains(&value) {
                signed(value)
            } else {
                None
            }
        }
        _ => None,
    }
}

fn append_nulls(nulls: &mut NullBufferBuilder, bitmap: Option<&[u8]>, slots: &[u16]) {
    match bitmap {
        Some(bitmap) if bitmap.iter().any(|byte| *byte != 0) => {
            slots
                .iter()
                .for_each(|slot| nulls.append(!is_set(bitmap, usize::from(*slot))));
        }
        _ => nulls.append_n_non_nulls(slots.len()),
    }
}

/// Copies the values in these slots, with a single copy if the slots are consecutive.
fn gather(out: &mut MutableBuffer, width: usize, values: &[u8], slots: &[u16]) {
    let Some(first) = slots.first().map(|slot| usize::from(*slot)) else {
        return;
    };
    let is_contiguous = slots
        .iter()
        .enumerate()
        .all(|(index, slot)| usize::from(*slot) == first + index);
    if is_contiguous && let Some(run) = values.get(first * width..(first + slots.len()) * width) {
        out.extend_from_slice(run);
        return;
    }
    match width {
        1 => gather_each::<1>(out, values, slots),
        2 => gather_each::<2>(out, values, slots),
        4 => gather_each::<4>(out, values, slots),
        8 => gather_each::<8>(out, values, slots),
        _ => gather_each::<16>(out, values, slots),
    }
}

fn gather_each<const WIDTH: usize>(out: &mut MutableBuffer, values: &[u8], slots: &[u16]) {
    let (values, _) = values.as_chunks::<WIDTH>();
    for (target, slot) in grow::<WIDTH>(out, slots.len()).iter_mut().zip(slots) {
        *target = values
            .get(usize::from(*slot))
            .copied()
            .unwrap_or([0; WIDTH]);
    }
}
