//! Maintains inverted indexes at commit.
//!
//! Computing the keys of a document costs more than storing them. So a commit derives them only for the indexes that a
//! change can affect. If a transaction has only inserted into a table, no other commit can have changed those rows, and
//! the commit applies the entries that the transaction has buffered for its own reads.

use aurora_page::ObjectId;

use crate::error::Attempt;
use crate::index::maintain::IndexChanges;
use crate::schema::definition::IndexKind;
use crate::schema::index::{Entry, Index};
use crate::schema::inverted::remove_common;
use crate::schema::table::Table;
use crate::storage::edit::Edit;
use crate::txn::changed_keys::ChangedKeys;
use crate::txn::{Row, Write, Writes};

/// The entries of a row before its change, in each inverted index that the change can affect.
pub(crate) type OldEntries<'t> = Vec<(&'t Index, Vec<Entry>)>;

impl<'t> IndexChanges<'t> {
    /// Call it before a row changes. Without `write`, the change can affect any index.
    #[inline]
    pub fn old_inverted(
        &self,
        edit: &Edit<'_>,
        (table, key): (&'t Table, &[u8]),
        write: Option<&Write>,
    ) -> Attempt<OldEntries<'t>> {
        let mut old = OldEntries::new();
        for index in table.indexes.iter().filter(|index| index.is_inverted()) {
            if !self.skipped.contains(&index.tree.id)
                && write.is_none_or(|write| write.may_change(index))
            {
                old.push((
                    &**index,
                    edit.entries_at(table, index, &edit.find(table, key)?, false)?,
                ));
            }
        }
        Ok(old)
    }

    /// Call it after the row has changed. Records the entries that differ.
    #[inline]
    pub fn note_inverted(
        &mut self,
        edit: &Edit<'_>,
        (table, key): (&'t Table, &[u8]),
        before: OldEntries<'t>,
    ) -> Attempt<()> {
        for (index, mut old) in before {
            let mut new = edit.entries_at(table, index, &edit.find(table, key)?, true)?;
            remove_common(&mut old, &mut new);
            self.removed
                .extend(old.into_iter().map(|entry| (index, entry.key)));
            self.added
                .extend(new.into_iter().map(|entry| (table, index, entry)));
        }
        Ok(())
    }
}

impl Writes {
    /// The inverted indexes whose buffered entries are exactly those that the commit must add.
    #[inline]
    pub fn indexes_with_final_entries(&self) -> Vec<ObjectId> {
        let mut found = self.adopted_indexes.clone();
        for table in self.tables() {
            for index in &table.indexes {
                if index.def.kind == IndexKind::Inverted
                    && self.has_final_entries(table.id, index.tree.id)
                {
                    found.push(index.tree.id);
                }
            }
        }
        found
    }

    fn has_final_entries(&self, table: ObjectId, tree: ObjectId) -> bool {
        // The rows of a member in another process arrive without their entries.
        self.table(tree).is_some()
            && !self.misses_index_entries(table, tree)
            && !self.is_spilled()
            && self.drafts.is_empty()
            && self
                .of(table)
                .all(|(_, write)| matches!(write, Write::Put { new: true, .. }))
    }
}

impl Edit<'_> {
    /// Adds the buffered entries of one of [`Writes::indexes_with_final_entries`].
    pub fn add_buffered_entries(
        &mut self,
        index: &Index,
        writes: &Writes,
        changed_keys: &mut ChangedKeys,
    ) -> Attempt<()> {
        for (key, write) in writes.of(index.tree.id) {
            // A removal can only have replaced an entry that the transaction itself added.
            if let Write::Put {
                row: Row::Inline(row),
                ..
            } = write
            {
                let found = self.find(&index.tree, key)?;
                self.add_entry_at(index, (key, row), &found)?;
                changed_keys.push_entry(index.tree.id, key);
            }
        }
        Ok(())
    }
}
