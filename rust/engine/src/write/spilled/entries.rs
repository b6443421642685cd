//! Sorts the index changes of one table, and applies them a batch at a time.
//!
//! ```text
//!   sort key   position of the index (2 bytes) | the entry's key
//!   value      empty for a removal; else length of the unique prefix or 0 (2 bytes) | the encoded entry
//! ```

use std::collections::VecDeque;

use aurora_page::{KeyBuf, Lsn, PageError, Value, decode_row, encode_row_into};
use aurora_proto::Volume;

use super::{Building, Step};
use crate::engine::Engine;
use crate::error::{Attempt, EngineError};
use crate::index::maintain::IndexChanges;
use crate::schema::index::{Entry, Index};
use crate::schema::table::Table;
use crate::spill::{RecordCursor, Sorter};
use crate::storage::btree::Found;
use crate::storage::edit::Edit;

const PREFIX_BYTES: usize = size_of::<u16>();

/// Splits a sort key or a value after its leading number.
fn split(bytes: &[u8]) -> (usize, &[u8]) {
    let split = bytes.split_first_chunk::<PREFIX_BYTES>();
    split.map_or((0, bytes), |(number, rest)| {
        (u16::from_be_bytes(*number).into(), rest)
    })
}

fn restart_with(bytes: &mut Vec<u8>, number: usize) {
    bytes.clear();
    bytes.extend_from_slice(&(number as u16).to_be_bytes());
}

/// Adds the index changes of a batch of rows to the sorter.
pub(super) fn push(
    sorter: &mut Sorter,
    table: &Table,
    derived: &IndexChanges<'_>,
) -> Result<(), EngineError> {
    let (mut sort_key, mut value) = (Vec::new(), Vec::new());
    let mut push = |index: &Index, key: &[u8], value: &[u8]| {
        let before = table
            .indexes
            .iter()
            .take_while(|it| it.tree.id != index.tree.id);
        restart_with(&mut sort_key, before.count());
        sort_key.extend_from_slice(key);
        sorter.push(&sort_key, value)
    };
    for (index, key) in &derived.removed {
        push(index, key, &[])?;
    }
    let mut row = Vec::new();
    for (_, index, entry) in &derived.added {
        encode_row_into(
            &mut row,
            &index.tree.schema,
            entry.values.iter().map(Value::as_ref),
        );
        restart_with(&mut value, entry.unique_prefix_len.unwrap_or(0));
        value.extend_from_slice(&row);
        push(index, &entry.key, &value)?;
    }
    Ok(())
}

/// The addition or removal of one entry.
struct EntryChange {
    key: KeyBuf,
    /// The length of the key prefix that must be unique, or 0.
    unique: usize,
    /// The encoded entry. Empty for a removal.
    row: KeyBuf,
}

impl EntryChange {
    fn bytes(&self) -> u64 {
        (size_of::<EntryChange>() + self.key.len() + self.row.len()) as u64
    }

    fn apply(
        &self,
        edit: &mut Edit<'_>,
        (table, index): (&Table, &Index),
        found: &Found,
        seen: Lsn,
    ) -> Attempt<()> {
        if self.row.is_empty() {
            return edit.remove_entry_at(index, &self.key, found);
        }
        if self.unique > 0 {
            let values = decode_row(&index.tree.schema, &self.row);
            let entry = Entry {
                key: self.key.clone(),
                values: values.map_err(PageError::row(found.leaf))?,
                unique_prefix_len: Some(self.unique),
            };
            edit.check_unique(table, index, &entry, seen)?;
        }
        edit.add_entry_at(index, (&self.key, &self.row), found)
    }
}

/// The sorted index changes that are not applied yet.
pub(super) struct PendingEntries {
    cursor: RecordCursor,
    /// The changes read from the cursor but not applied yet, their size, and the position of their index.
    window: VecDeque<EntryChange>,
    window_bytes: u64,
    index: usize,
}

impl PendingEntries {
    pub fn open(sorter: Sorter) -> Result<PendingEntries, EngineError> {
        Ok(PendingEntries {
            cursor: sorter.finish()?.cursor(&[])?,
            window: VecDeque::new(),
            window_bytes: 0,
            index: 0,
        })
    }

    /// Reads ahead within one index. Returns false if no change is left.
    pub fn fill(&mut self, bytes: u64) -> Result<bool, EngineError> {
        while let Some((sort_key, value)) = self.cursor.peek() {
            let ((index, key), (unique, row)) = (split(sort_key), split(value));
            let last = self.window.back();
            // If a unique value moves to a row with a lower key, its addition sorts before its removal. Swap the two.
            let frees_last = row.is_empty()
                && last.is_some_and(|it| it.unique > 0 && key.starts_with(&it.key[..it.unique]));
            if last.is_some() && (index != self.index || self.window_bytes > bytes && !frees_last) {
                break;
            }
            let (key, row) = (KeyBuf::from_slice(key), KeyBuf::from_slice(row));
            let change = EntryChange { key, unique, row };
            self.index = index;
            self.window_bytes += change.bytes();
            match frees_last {
                true => self.window.insert(self.window.len() - 1, change),
                false => self.window.push_back(change),
            }
            self.cursor.advance()?;
        }
        Ok(!self.window.is_empty())
    }
}

impl<V: Volume> Engine<V> {
    /// Applies a batch of changes to one index, and checks their uniqueness.
    pub(super) fn apply_entry_batch(
        &self,
        building: &mut Building,
        entries: &mut PendingEntries,
        Step { txn, now_us }: Step<'_>,
    ) -> Attempt<()> {
        let table = &*building.plan.targets[building.target].head;
        let index = &*table.indexes[entries.index];
        let applied = building.pages.run_batch(self, now_us, |edit, batch| {
            for change in &entries.window {
                let Some(found) = batch.find(edit, &index.tree, &change.key)? else {
                    break;
                };
                change.apply(edit, (table, index), &found, txn.seen_at_commit(Lsn::MAX))?;
                batch.done += 1;
            }
            Ok(())
        });
        let mut keys = entries.window.iter().map(|change| &change.key[..]);
        let (done, ()) =
            applied.inspect_err(|stop| self.prefetch_keys(stop, &index.tree, &mut keys))?;
        for change in entries.window.drain(..done) {
            entries.window_bytes -= change.bytes();
        }
        building.changed.entry(index.tree.id).or_default();
        Ok(())
    }
}
