//! Writes the queue entries of commits, and the records of the linker.

use aurora_page::{LeafRef, Value, ValueRef, encode_changes, encode_row_from, row_heap_max};
use aurora_proto::Volume;
use aurora_vector::Key;

use super::read::Queued;
use crate::engine::Engine;
use crate::error::Attempt;
use crate::schema::index::Index;
use crate::schema::table::Table;
use crate::schema::vector::{RECORD, tree_key};
use crate::storage::btree::{Found, Pages};
use crate::storage::edit::Edit;
use crate::storage::overflow::var_bytes;

/// A change by the linker.
#[derive(Debug)]
pub enum RecordChange {
    /// Stores a record, or deletes it for `None`.
    Set(Key, Option<Vec<u8>>),
    /// Deletes an entry of the queue, unless a commit has changed it since it was read.
    Retire(Queued),
}

/// The state of an index on which the linker's changes build. A crash, a backtrack or a bulk load makes it stale.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LinkerVersion {
    /// The [`Engine::branch`].
    pub branch: u64,
    /// The record [`Key::VERSION`].
    pub record: Option<Vec<u8>>,
}

impl<V: Volume> Engine<V> {
    /// Applies changes in one MTR, and returns the new version. `None` if the index is gone or has another version.
    #[inline(never)]
    pub fn change_vector_index(
        &self,
        (table, index): (&Table, &Index),
        version: &LinkerVersion,
        changes: &[RecordChange],
        now_us: i64,
    ) -> Attempt<Option<LinkerVersion>> {
        self.latest_definition(table)?;
        let tree = &*index.tree;
        let change = |edit: &mut Edit<'_>, _: &_| -> Attempt<Option<LinkerVersion>> {
            let head = self.check_still_live(table, edit.at)?;
            if edit.branch != version.branch
                || head.indexes.iter().all(|index| index.tree.id != tree.id)
                || edit.part_at(&edit.find(tree, &tree_key(Key::VERSION, 0))?)? != version.record
            {
                return Ok(None);
            }
            for change in changes {
                match change {
                    RecordChange::Set(key, record) => {
                        edit.set_record(tree, *key, record.as_deref())?
                    }
                    RecordChange::Retire(queued) => edit.retire(tree, queued)?,
                }
            }
            // LSNs are never reused.
            let record = Some(self.volume.spent().0.to_le_bytes().to_vec());
            edit.set_record(tree, Key::VERSION, record.as_deref())?;
            Ok(Some(LinkerVersion { record, ..*version }))
        };
        let changed = self
            .mutate_system(now_us, change, |_, _, _| {})
            .inspect_err(|stop| {
                let keys = Vec::from_iter(changes.iter().map(
                    |(RecordChange::Set(key, _) | RecordChange::Retire(Queued { key, .. }))| {
                        tree_key(*key, 0)
                    },
                ));
                self.prefetch_keys(stop, tree, &mut keys.iter().map(|key| &key[..]));
            });
        Ok(changed?.0)
    }
}

impl Edit<'_> {
    fn part_at(&self, found: &Found) -> Attempt<Option<Vec<u8>>> {
        let page = self.page(found.leaf)?;
        let leaf = LeafRef::new(&page)?;
        Ok(found
            .rank
            .ok()
            .and_then(|rank| var_bytes(leaf.value_at(rank, RECORD)))
            .map(<[u8]>::to_vec))
    }

    /// Inserts or replaces a row of a vector index. `found` is the result of [`Edit::find`] for its key.
    pub(crate) fn put_part_at(
        &mut self,
        tree: &Table,
        (key, part): (&[u8], &[u8]),
        found: &Found,
    ) -> Attempt<()> {
        match found.rank {
            Ok(rank) => {
                let changes = encode_changes(
                    &tree.schema,
                    &[(RECORD as u16, Value::Bytes(part.to_vec()))],
                );
                self.update_at(tree, key, found, rank, &changes)
            }
            Err(rank) => {
                let values = [
                    ValueRef::Uuid(key.try_into().unwrap_or_default()),
                    ValueRef::Bytes(part),
                ];
                self.insert_at(
                    tree,
                    key,
                    found,
                    rank,
                    &encode_row_from(&tree.schema, values),
                )
            }
        }
    }

    fn set_record(&mut self, tree: &Table, key: Key, mut rest: Option<&[u8]>) -> Attempt<()> {
        let (part_bytes, mut number) = (row_heap_max(self.geometry.page_bytes), 0);
        loop {
            let key = tree_key(key, number);
            let found = self.find(tree, &key)?;
            let had_more = self
                .part_at(&found)?
                .is_some_and(|old| old.len() == part_bytes);
            match (rest, found.rank) {
                (Some(bytes), _) => self.put_part_at(
                    tree,
                    (&key, bytes.get(..part_bytes).unwrap_or(bytes)),
                    &found,
                )?,
                (None, Ok(rank)) => self.delete_at(tree, &found, rank)?,
                (None, Err(_)) => {}
            }
            (rest, number) = (rest.and_then(|bytes| bytes.get(part_bytes..)), number + 1);
            if rest.is_none() && !had_more {
                return Ok(());
            }
        }
    }

    fn retire(&mut self, tree: &Table, queued: &Queued) -> Attempt<()> {
        let found = self.find(tree, &tree_key(queued.key, 0))?;
        match found.rank {
            Ok(rank) if self.part_at(&found)?.as_ref() == Some(&queued.row) => {
                self.delete_at(tree, &found, rank)
            }
            _ => Ok(()),
        }
    }
}
