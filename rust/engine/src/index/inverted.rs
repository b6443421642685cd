//! Maintains inverted indexes at commit.
//!
//! Computing the keys of a document costs more than storing them. So a commit derives them only for the indexes that a
//! change can affect. If a transaction has only inserted into a table, no other commit can have changed those rows, and
//! the commit applies the posting lists that the transaction has kept for its own reads.

use aurora_page::{KeyBuf, LeafRef, PageId, Value, encode_row_into, row_heap_bytes};
use aurora_redo::{Op, RowsRef};

use crate::error::Attempt;
use crate::index::maintain::IndexChanges;
use crate::schema::index::{Entry, Index};
use crate::schema::inverted::remove_common;
use crate::schema::table::Table;
use crate::storage::btree::{Pages, descend_to};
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
        (self.lists.iter()).flat_map(move |(prefix, list)| {
            list.iter().map(move |row| self.entry(&prefix.bytes, *row))
        })
    }

    #[inline]
    fn entry(&self, prefix: &[u8], row: u32) -> KeyBuf {
        let mut key = KeyBuf::from_slice(prefix);
        key.extend_from_slice(&self.rows[row as usize]);
        key
    }
}

/// Ascending entries for one leaf, which stays unchanged until they are inserted together.
struct LeafInserts {
    leaf: PageId,
    /// The exclusive upper bound of the leaf's keys.
    upper: Option<KeyBuf>,
    /// The rank in the unchanged leaf at which the last entry belongs.
    rank: usize,
    /// The stored key at that rank, if it was read. A further entry below it needs no search.
    next_stored: Option<KeyBuf>,
    /// The encoded ops, as a [`RowsRef`].
    ops: Vec<u8>,
    count: usize,
    heap_bytes: usize,
}

impl LeafInserts {
    /// Begins in the leaf where `key` belongs.
    fn at(edit: &Edit<'_>, tree: &Table, key: &[u8]) -> Attempt<LeafInserts> {
        let (page, fences) = descend_to(edit, tree, key)?;
        Ok(LeafInserts {
            leaf: page.id(),
            upper: fences.upper,
            rank: 0,
            next_stored: None,
            ops: Vec::with_capacity(256),
            count: 0,
            heap_bytes: 0,
        })
    }

    /// Adds an entry, which may be the last of its posting list. Returns false if it does not fit, or exists already.
    fn push(&mut self, leaf: &LeafRef<'_>, (key, row): (&KeyBuf, &[u8]), ends_list: bool) -> bool {
        let heap_bytes = match row_heap_bytes(leaf, row) {
            Ok(needed) if leaf.has_room(self.count + 1, self.heap_bytes + needed) => needed,
            _ => return false,
        };
        if self.rank < leaf.len() && self.next_stored.as_ref().is_none_or(|next| key >= next) {
            let Err(rank) = leaf.search(key) else {
                return false;
            };
            self.rank = rank;
            self.next_stored = (!ends_list && rank < leaf.len()).then(|| leaf.key_at(rank));
        }
        let rank = (self.rank + self.count) as u16;
        RowsRef::push(&mut self.ops, &Op::LeafInsert { rank, row }.encode());
        self.count += 1;
        self.heap_bytes += heap_bytes;
        true
    }

    /// Inserts the entries with one redo record. The feature level of inverted indexes includes that of such records.
    fn apply(self, edit: &mut Edit<'_>) -> Attempt<()> {
        let ops = RowsRef::parse(&self.ops)?;
        let first = ops.iter().next();
        match first {
            None => Ok(()),
            Some(only) if self.count == 1 => edit.change(self.leaf, &Op::parse(only)?),
            Some(_) => edit.change(self.leaf, &Op::LeafChanges { ops }),
        }
    }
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
        let mut pending: Option<LeafInserts> = None;
        for (prefix, list) in &inserted.lists {
            let prefix = &prefix.bytes[..];
            list[..].clone_into(&mut rows);
            if !ascends {
                rows.sort_unstable_by_key(|row| &inserted.rows[*row as usize]);
            }
            let stored = tree
                .key_values(&inserted.entry(prefix, rows[0]))?
                .swap_remove(0);
            for (position, row) in rows.iter().enumerate() {
                let key = inserted.entry(prefix, *row);
                let values = std::iter::once(&stored).chain(&primary_keys[*row as usize]);
                encode_row_into(&mut encoded, &tree.schema, values.map(Value::as_ref));
                changed_keys.push_entry(tree.id, &key);
                let is_passed =
                    |it: &mut LeafInserts| it.upper.as_ref().is_some_and(|upper| key >= *upper);
                pending
                    .take_if(is_passed)
                    .map_or(Ok(()), |it| it.apply(self))?;
                let inserts = match &mut pending {
                    Some(inserts) => inserts,
                    none => none.insert(LeafInserts::at(self, tree, &key)?),
                };
                let (leaf, ends_list) = (inserts.leaf, position + 1 == rows.len());
                if !inserts.push(
                    &LeafRef::new(&*self.page(leaf)?)?,
                    (&key, &encoded),
                    ends_list,
                ) {
                    pending.take().map_or(Ok(()), |it| it.apply(self))?;
                    let found = self.find(tree, &key)?;
                    match found.rank {
                        Err(rank) => {
                            self.split_posting_leaf(tree, (prefix, &key), &found, rank, &encoded)?
                        }
                        Ok(_) => self.add_entry_at(index, (&key, &encoded), &found)?,
                    }
                }
            }
        }
        pending.map_or(Ok(()), |it| it.apply(self))
    }
}
