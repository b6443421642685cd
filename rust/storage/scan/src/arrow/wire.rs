//! Serialises record batches between processes that both know the schema.

use arrow_array::{Array, RecordBatch, RecordBatchOptions, make_array};
use arrow_buffer::Buffer;
use arrow_data::{ArrayData, BufferSpec, layout};
use arrow_schema::SchemaRef;
use serde::{Deserialize, Serialize, Serializer};

/// The buffers of a batch that a [`BatchBuilder`](crate::BatchBuilder) has made. Its columns are flat and not sliced.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WireBatch {
    rows: u32,
    columns: Vec<WireColumn>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct WireColumn {
    nulls: Option<Bytes>,
    buffers: Vec<Bytes>,
}

/// A serialised buffer. Deserialising copies it into memory that is aligned for every type.
#[derive(Clone, Debug, Deserialize)]
struct Bytes(#[serde(with = "aurora_page::wire::bytes")] Buffer);

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(&self.0)
    }
}

impl WireBatch {
    /// Wraps a batch for serialisation, without copying its buffers.
    pub fn of(batch: &RecordBatch) -> WireBatch {
        let bytes = |buffer: &Buffer| Bytes(buffer.clone());
        let column = |data: ArrayData| WireColumn {
            nulls: data.nulls().map(|nulls| bytes(&nulls.inner().sliced())),
            buffers: data.buffers().iter().map(bytes).collect(),
        };
        WireBatch {
            rows: batch.num_rows() as u32,
            columns: batch
                .columns()
                .iter()
                .map(|it| column(it.to_data()))
                .collect(),
        }
    }

    /// Returns the total size of the buffers.
    pub fn bytes(&self) -> usize {
        let columns = self.columns.iter();
        let buffers = columns.flat_map(|it| it.nulls.iter().chain(&it.buffers));
        buffers.map(|bytes| bytes.0.len()).sum()
    }

    /// Rebuilds the batch. Returns `None` if the buffers are invalid for the schema.
    pub fn decode(&self, schema: &SchemaRef) -> Option<RecordBatch> {
        let (rows, buffer) = (self.rows as usize, |bytes: &Bytes| bytes.0.clone());
        let arrays = self.columns.iter().zip(schema.fields()).map(|(it, field)| {
            // Reject a buffer that ends in the middle of a value, because Arrow's validation would panic on it.
            let is_truncated = |(spec, bytes): (&BufferSpec, &Bytes)| {
                matches!(spec, BufferSpec::FixedWidth { byte_width, .. }
                    if !bytes.0.len().is_multiple_of(*byte_width))
            };
            if layout(field.data_type())
                .buffers
                .iter()
                .zip(&it.buffers)
                .any(is_truncated)
            {
                return None;
            }
            let buffers = it.buffers.iter().map(buffer).collect();
            let (kind, nulls) = (field.data_type().clone(), it.nulls.as_ref().map(buffer));
            let data = ArrayData::try_new(kind, rows, nulls, 0, buffers, Vec::new());
            data.ok().map(make_array)
        });
        let options = RecordBatchOptions::new().with_row_count(Some(rows));
        RecordBatch::try_new_with_options(schema.clone(), arrays.collect::<Option<_>>()?, &options)
            .ok()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow_array::{ArrayRef, BooleanArray, Decimal128Array, StringArray};

    use super::*;

    #[test]
    fn a_batch_survives_the_wire_and_a_damaged_one_never_panics() {
        let texts = StringArray::from(vec![Some("ä"), None, Some("three")]);
        let batch = RecordBatch::try_from_iter([
            ("text", Arc::new(texts) as ArrayRef),
            (
                "flag",
                Arc::new(BooleanArray::from(vec![true, false, true])),
            ),
            ("amount", Arc::new(Decimal128Array::from(vec![1, -2, 3]))),
        ])
        .unwrap();
        let bytes = postcard::to_stdvec(&WireBatch::of(&batch)).unwrap();
        let decode = |bytes: &[u8]| {
            let wire: WireBatch = postcard::from_bytes(bytes).ok()?;
            wire.decode(&batch.schema())
        };
        assert_eq!(decode(&bytes).as_ref(), Some(&batch));
        for (at, value) in (0..bytes.len()).flat_map(|at| (0..=255).map(move |it| (at, it))) {
            let mut damaged = bytes.clone();
            damaged[at] = value;
            for column in decode(&damaged).iter().flat_map(RecordBatch::columns) {
                column.to_data().validate_full().unwrap();
            }
        }
    }
}
