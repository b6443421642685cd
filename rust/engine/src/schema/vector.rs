//! The tree of a vector index: records of bytes under 16-byte keys, whose meaning `aurora_vector` defines.
//!
//! A row's entry goes into the index's *queue*, and holds only the row's key. The linker later replaces it by a node.

use aurora_page::{DataType, KeyBuf, Value};
use aurora_vector::{Element, IndexOptions, Key};

use crate::error::Attempt;
use crate::schema::definition::IndexKind;
use crate::schema::index::{Entry, Index, IndexSource};
use crate::schema::table::Table;

/// The columns of the tree. A UUID is the type of 16 bytes that leaves search fastest.
pub(crate) const COLUMNS: [(&str, DataType); 2] =
    [("key", DataType::Uuid), ("record", DataType::Bytes)];
pub(crate) const RECORD: usize = 1;

/// The tree's key for one part of a record.
pub(crate) fn tree_key(key: Key, part: usize) -> KeyBuf {
    KeyBuf::from_slice(&(key.0 + part as u128).to_be_bytes())
}

impl Index {
    /// Its options, if it is a vector index.
    #[inline]
    pub fn vector_options(&self) -> Option<IndexOptions> {
        match self.def.kind {
            IndexKind::Vector(options) => Some(options),
            _ => None,
        }
    }

    /// Whether it is a vector index.
    #[inline]
    pub fn is_vector(&self) -> bool {
        self.vector_options().is_some()
    }

    /// The vector that the index holds for a row, if it holds one.
    pub(crate) fn vector_of(
        &self,
        table: &Table,
        mut value: &mut dyn FnMut(u16) -> Attempt<Value>,
    ) -> Attempt<Option<Vec<u8>>> {
        let (Some(options), Some((source, _)), true) = (
            self.vector_options(),
            self.parts().next(),
            self.includes(table, &mut value)?,
        ) else {
            return Ok(None);
        };
        let stored = match source {
            IndexSource::Column(position) => value(*position)?,
            IndexSource::Expr(expr) => {
                let data_type = expr.data_type().unwrap_or(DataType::Bytes);
                let evaluate = |row: &[Value]| {
                    expr.root()
                        .evaluate(&|at| row[at].as_ref())?
                        .into_value(data_type)
                };
                self.compute(table, expr, &mut value, evaluate)?
            }
        };
        let vector = match stored {
            Value::Bytes(bytes) => bytes,
            Value::Text(digits) => Element::pack_bits(digits.as_bytes()),
            _ => return Ok(None),
        };
        Ok(options.admits(&vector).then_some(vector))
    }

    /// The entry that queues a row.
    pub(crate) fn queue_entry(
        &self,
        table: &Table,
        page_bytes: usize,
        value: &mut dyn FnMut(u16) -> Attempt<Value>,
    ) -> Attempt<Option<Entry>> {
        let Some(vector) = self.vector_of(table, value)? else {
            return Ok(None);
        };
        let row = table.key(
            &table
                .key_columns()
                .map(value)
                .collect::<Attempt<Vec<_>>>()?,
        )?;
        self.check_key_length(table, page_bytes, row.len())?;
        let key = Key::queued(&row, &vector);
        Ok(Some(Entry {
            key: tree_key(key, 0),
            values: vec![Value::Uuid(key.0.to_be_bytes()), Value::Bytes(row.to_vec())],
            unique_prefix_len: None,
        }))
    }
}
