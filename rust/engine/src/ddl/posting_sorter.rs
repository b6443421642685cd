//! Sorts the entries of a new inverted index.
//!
//! The rows arrive in primary key order, so grouping their entries by key gives sorted pieces of posting lists. Only the
//! pieces go through the external sort. For trigrams, they are a hundred times fewer than the entries.

use aurora_page::{KeyBuf, Value, ValueRef};
use aurora_proto::Volume;
use rustc_hash::FxHashMap;

use super::EncodedRows;
use crate::engine::Engine;
use crate::error::{Attempt, EngineError};
use crate::index::maintain::indexed_value;
use crate::index::search::{decode_integer_key, has_integer_key};
use crate::read::cursor::row_key;
use crate::schema::index::Index;
use crate::schema::inverted::{entry_prefix, push_key, unpack_keys};
use crate::schema::table::Table;
use crate::spill::{RecordCursor, Sorter};
use crate::storage::row::RowView;
use crate::txn::Txn;

/// The pieces go to the sorter once they take this much memory.
const GROUPED_BYTES_MAX: usize = 4 << 20;
/// The same for a single piece.
const PIECE_BYTES_MAX: usize = 16 << 10;
/// [`SortedPostings::read`] returns after the piece that reaches so many entries.
const READ_ENTRIES: usize = 4096;

/// Collects the entries of rows that ascend by primary key.
pub struct PostingSorter {
    /// For each stored key, a key list of the primary keys that are not in the sorter yet.
    pieces: FxHashMap<KeyBuf, Vec<u8>>,
    bytes: usize,
    sorter: Sorter,
}

/// The output of a [`PostingSorter`].
pub struct SortedPostings(RecordCursor);

impl PostingSorter {
    /// Returns `None` if the engine cannot create a temporary file.
    pub fn new<V: Volume>(engine: &Engine<V>) -> Option<PostingSorter> {
        let sorter = Sorter::new(engine.spill_space().ok()?);
        Some(PostingSorter {
            pieces: FxHashMap::default(),
            bytes: 0,
            sorter,
        })
    }

    /// Adds the entries of a row. A cache miss adds none.
    pub fn push<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        txn: &Txn,
        (table, index): (&Table, &Index),
        row: &RowView,
    ) -> Attempt<()> {
        let (view, primary, mut full) =
            (engine.view_of(&txn.point), row_key(table, row)?, Vec::new());
        let mut value =
            |column: u16| indexed_value(&view, table, index, column, row.value(column.into())?);
        index.visit_keys(table, &mut value, &mut |key| {
            let piece = match self.pieces.get_mut(key) {
                Some(piece) => piece,
                None => {
                    self.bytes += 2 * size_of::<KeyBuf>() + key.len();
                    self.pieces.entry(KeyBuf::from_slice(key)).or_default()
                }
            };
            push_key(piece, &primary);
            self.bytes += size_of::<u16>() + primary.len();
            if piece.len() >= PIECE_BYTES_MAX {
                full.extend(self.pieces.remove_entry(key));
            }
        })?;
        for (key, piece) in full {
            self.bytes -= piece.len();
            self.sorter.push(&key, &piece)?;
        }
        if self.bytes >= GROUPED_BYTES_MAX {
            self.flush()?;
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), EngineError> {
        self.bytes = 0;
        (self.pieces.drain()).try_for_each(|(key, piece)| self.sorter.push(&key, &piece))
    }

    /// Ends the input.
    pub fn finish(mut self) -> Result<SortedPostings, EngineError> {
        self.flush()?;
        Ok(SortedPostings(self.sorter.finish()?.cursor(&[])?))
    }
}

impl SortedPostings {
    /// Appends the next entries, in order. Returns false if none was left.
    pub fn read<V: Volume>(
        &mut self,
        engine: &Engine<V>,
        (table, index): (&Table, &Index),
        entries: &mut EncodedRows,
    ) -> Attempt<bool> {
        let (mut count, is_integer) = (0, has_integer_key(table));
        while count < READ_ENTRIES
            && let Some((stored, piece)) = self.0.peek()
        {
            let prefix = entry_prefix(stored);
            for primary in unpack_keys(piece) {
                let mut key = KeyBuf::from_slice(&prefix);
                key.extend_from_slice(primary);
                index.check_key_length(table, engine.geometry.page_bytes, key.len())?;
                if is_integer {
                    let row = [
                        ValueRef::Bytes(stored),
                        ValueRef::Int(decode_integer_key(primary)),
                    ];
                    entries.push(&index.tree.schema, key, row);
                } else {
                    let values = table.key_values(primary)?;
                    let row = std::iter::once(ValueRef::Bytes(stored))
                        .chain(values.iter().map(Value::as_ref));
                    entries.push(&index.tree.schema, key, row);
                }
                count += 1;
            }
            self.0.advance()?;
        }
        Ok(count > 0)
    }
}
