//! Maintains inverted indexes at commit.
//!
//! Computing the keys of a document costs more than storing them. So a commit derives them only for the indexes that a
//! change can affect. If a transaction has only inserted into a table, no other commit can have changed those rows, and
//! the commit applies the posting lists that the transaction has kept for its own reads.

use aurora_page::{KeyBuf, LeafRef, Value, encode_row_into};
use aurora_redo::Op;

use crate::error::Attempt;
use crate::index::maintain::IndexChanges;
use crate::schema::index::{Entry, Index};
use crate::schema::inverted::remove_common;
use crate::schema::table::Table;
use crate::storage::btree::{Found, Pages, descend_to};
use crate::storage::edit::Edit;
use crate::txn::Write;
use crate::txn::changed_keys::ChangedKeys;
use crate::txn::inserted_keys::InsertedLists;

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

impl InsertedLists {
    /// The keys of all entries, for prefetching.
    pub fn entries(&self) -> impl Iterator<Item = KeyBuf> {
        (self.lists.iter())
            .flat_map(move |(prefix, list)| list.iter().map(move |row| self.entry(prefix, *row)))
    }

    #[inline]
    fn entry(&self, prefix: &[u8], row: u32) -> KeyBuf {
        let mut key = KeyBuf::from_slice(prefix);
        key.extend_from_slice(&self.rows[row as usize]);
        key
    }
}

/// The place after the entry that was added last. Any greater key below `end` belongs there.
struct Gap {
    found: Found,
    end: Option<KeyBuf>,
}

impl Edit<'_> {
    /// Adds the entries of a transaction's new rows.
    pub fn add_lists(
        &mut self,
        (table, index): (&Table, &Index),
        inserted: &InsertedLists,
        changed_keys: &mut ChangedKeys,
    ) -> Attempt<()> {
        let primary_keys = inserted.rows.iter().map(|key| table.key_values(key));
        let primary_keys = primary_keys.collect::<Result<Vec<_>, _>>()?;
        let (tree, ascends, mut rows, mut encoded) = (
            &*index.tree,
            inserted.rows.is_sorted(),
            Vec::<u32>::new(),
            Vec::new(),
        );
        for (prefix, list) in &inserted.lists {
            rows.clone_from(list);
            if !ascends {
                rows.sort_unstable_by_key(|row| &inserted.rows[*row as usize]);
            }
            let stored = tree
                .key_values(&inserted.entry(prefix, rows[0]))?
                .swap_remove(0);
            let mut gap: Option<Gap> = None;
            for (position, row) in rows.iter().enumerate() {
                let key = inserted.entry(prefix, *row);
                let values = std::iter::once(&stored).chain(&primary_keys[*row as usize]);
                encode_row_into(&mut encoded, &tree.schema, values.map(Value::as_ref));
                changed_keys.push_entry(tree.id, &key);
                let mut place = match gap.take() {
                    Some(gap) if gap.end.as_ref().is_none_or(|end| key < *end) => gap,
                    _ => self.find_gap(tree, &key, position + 1 < rows.len())?,
                };
                match place.found.rank {
                    Err(rank) if LeafRef::new(&*self.page(place.found.leaf)?)?.fits(&encoded) => {
                        self.change(
                            place.found.leaf,
                            &Op::LeafInsert {
                                rank: rank as u16,
                                row: &encoded,
                            },
                        )?;
                        place.found.rank = Err(rank + 1);
                        gap = Some(place);
                    }
                    Err(rank) => {
                        self.split_posting_leaf(tree, (prefix, &key), &place.found, rank, &encoded)?
                    }
                    Ok(_) => self.add_entry_at(index, (&key, &encoded), &place.found)?,
                }
            }
        }
        Ok(())
    }

    /// Finds the place of a key. It finds the end of the gap only if that `is_reused`.
    fn find_gap(&self, tree: &Table, key: &[u8], is_reused: bool) -> Attempt<Gap> {
        let found = self.find(tree, key)?;
        let (Err(rank), true) = (found.rank, is_reused) else {
            return Ok(Gap {
                found,
                end: Some(KeyBuf::new()),
            });
        };
        let page = self.page(found.leaf)?;
        let leaf = LeafRef::new(&page)?;
        let end = match rank < leaf.len() {
            true => Some(leaf.key_at(rank)),
            false => descend_to(self, tree, key)?.1.upper,
        };
        Ok(Gap { found, end })
    }
}
