//! Maintains indexes at commit: derives entries from each row's old and new values.
//!
//! ```text
//!   before a row changes   derive its entries from the latest version
//!   after it has changed   derive them from the MTR's drafts, and record the differences
//!   after all rows         remove the old entries, then add the new ones and check their uniqueness
//! ```
//! Nothing here depends on what the transaction read, or on which indexes existed when it wrote. So every commit
//! maintains an index under construction as soon as that is in the catalog.

use std::sync::Arc;

use aurora_page::{
    KEY_BYTES_MAX, KeyBuf, LeafRef, Lsn, ObjectId, PageId, Value, ValueRef, encode_row, inject_bug,
};
use aurora_redo::Op;
use smallvec::SmallVec;

use crate::error::{Attempt, EngineError, Stop};
use crate::schema::constraints::Reference;
use crate::schema::index::{Entry, Index};
use crate::schema::inverted::key_head;
use crate::schema::table::Table;
use crate::storage::btree::{Found, Pages, column_map, descend_to_prefix};
use crate::storage::calls::Misses;
use crate::storage::edit::Edit;
use crate::storage::overflow::long_value;
use crate::txn::Probes;
use crate::txn::changed_keys::ChangedKeys;
use crate::txn::drafts::Draft;

/// One version of a row, reduced to what index maintenance and foreign key checks need.
#[derive(Default)]
pub(crate) struct RowEntries {
    /// Whether there is such a row.
    exists: bool,
    /// Its entries: one for each index, `None` where it has none or the index is inverted.
    entries: Vec<Option<Entry>>,
}

/// The index changes and foreign key checks that result from a commit's row changes.
#[derive(Default)]
pub(crate) struct IndexChanges<'t> {
    pub removed: Vec<(&'t Index, KeyBuf)>,
    pub added: Vec<(&'t Table, &'t Index, Entry)>,
    /// The key values of newly referenced parent rows.
    pub parents: Vec<(&'t Reference, Vec<Value>)>,
    /// Key values removed from a referenced table, as (table, unique index or `None` for the primary key, values). No
    /// child row may still reference them.
    pub removed_parent_keys: Vec<(&'t Arc<Table>, Option<&'t str>, Vec<Value>)>,
    /// Indexes whose entries the commit takes from the write buffer instead, such as those that the transaction created.
    pub skipped: Vec<ObjectId>,
    /// Tables whose foreign keys were already checked before the commit (`ddl::settle`).
    settled: Vec<ObjectId>,
}

/// Looks up the latest definition of a table.
pub(crate) type DefinitionLookup<'h> = dyn Fn(&Edit<'_>, &str) -> Attempt<Arc<Table>> + 'h;

impl<'t> IndexChanges<'t> {
    /// Creates an empty set of changes for a commit with the schema changes `drafts`.
    pub fn for_drafts(drafts: &[Draft]) -> IndexChanges<'t> {
        let settled = drafts.iter().filter(|draft| draft.is_settled);
        IndexChanges {
            settled: settled
                .filter_map(|draft| Some(draft.table.as_ref()?.id))
                .collect(),
            skipped: drafts
                .iter()
                .flat_map(|draft| &draft.fresh)
                .copied()
                .collect(),
            ..IndexChanges::default()
        }
    }

    /// Records the consequences of one row changing from `before` to `after`.
    pub fn note(
        &mut self,
        table: &'t Arc<Table>,
        key: &KeyBuf,
        before: RowEntries,
        after: RowEntries,
    ) -> Attempt<()> {
        let is_checked = table.enforces_foreign_keys && !self.settled.contains(&table.id);
        for reference in &table.references {
            let of = |seen: &RowEntries| {
                let entry = seen.entries.get(reference.index)?.as_ref()?;
                reference.parent_values(entry)
            };
            // Test `after` first, so that `before` is not read for a deleted row, whose entries may have keys but no
            // values.
            if is_checked
                && let Some(values) = of(&after)
                && of(&before).as_ref() != Some(&values)
            {
                self.parents.push((reference, values));
            }
        }
        let is_referenced = !table.definition.referenced.is_empty() && is_checked;
        if before.exists && !after.exists && is_referenced {
            self.removed_parent_keys
                .push((table, None, table.key_values(key)?));
        }
        let none = || std::iter::repeat(None);
        let before = before.entries.into_iter().chain(none());
        let after = after.entries.into_iter().chain(none());
        for ((index, before), after) in table.indexes.iter().zip(before).zip(after) {
            let same =
                before.as_ref().map(|entry| &entry.key) == after.as_ref().map(|entry| &entry.key);
            inject_bug!(BuildingIndexNotMaintained => let same = same || !index.is_ready());
            if same {
                continue;
            }
            if let Some(entry) = before
                .as_ref()
                .filter(|entry| is_referenced && entry.unique_prefix_len.is_some())
            {
                let values = entry.values[..index.def.parts.len()].to_vec();
                if !values.contains(&Value::Null) {
                    self.removed_parent_keys
                        .push((table, Some(index.name()), values));
                }
            }
            if !self.skipped.contains(&index.tree.id) {
                self.removed
                    .extend(before.map(|entry| (&**index, entry.key)));
                self.added
                    .extend(after.map(|entry| (&**table, &**index, entry)));
            }
        }
        Ok(())
    }

    /// Leaves the foreign keys of the changes so far unchecked.
    pub fn ignore_foreign_keys(&mut self) {
        self.parents.clear();
        self.removed_parent_keys.clear();
    }

    /// Returns the keys that [`IndexChanges::apply`] will look up, for prefetching. Skips tables whose definitions
    /// cannot be read without I/O.
    pub fn probes(&self, edit: &Edit<'_>, heads: &DefinitionLookup<'_>) -> Probes {
        let removed = self.removed.iter().map(|(index, key)| (index, key));
        let added = self
            .added
            .iter()
            .map(|(_, index, entry)| (index, &entry.key));
        let mut probes: Probes = (removed.chain(added))
            .map(|(index, key)| (index.tree.clone(), key.clone()))
            .collect();
        let mut probe = |tree: &Arc<Table>, values: &[Value]| {
            probes.extend(tree.key(values).ok().map(|key| (tree.clone(), key)));
        };
        for (reference, values) in &self.parents {
            if let Ok(parent) = heads(edit, &reference.def.parent)
                && let Ok(tree) = reference.target(&parent)
            {
                probe(tree, values);
            }
        }
        for (parent, index, values) in &self.removed_parent_keys {
            let names = parent.definition.referenced.iter();
            for child in names.filter_map(|name| heads(edit, name).ok()) {
                for reference in references_to(&child, parent, *index) {
                    probe(&child.indexes[reference.index].tree, values);
                }
            }
        }
        probes
    }

    /// Applies the index changes and checks foreign keys against the latest state. Adds the changed index keys to
    /// `changed_keys`, for conflict detection.
    pub fn apply(
        &mut self,
        edit: &mut Edit<'_>,
        snapshot: Lsn,
        changed_keys: &mut ChangedKeys,
        heads: &DefinitionLookup<'_>,
    ) -> Attempt<()> {
        sort_entries(&mut self.removed, |(index, key)| (index.tree.id, key));
        sort_entries(&mut self.added, |(_, index, entry)| {
            (index.tree.id, &entry.key)
        });
        for (index, key) in &self.removed {
            let found = edit.find(&index.tree, key)?;
            edit.remove_entry_at(index, key, &found)?;
            changed_keys.push_entry(index.tree.id, key);
        }
        for (table, index, entry) in &self.added {
            edit.check_unique(table, index, entry, snapshot)?;
            edit.add_entry(index, entry)?;
            changed_keys.push_entry(index.tree.id, &entry.key);
        }
        let misses = Misses::default();
        for (table, index, entry) in &self.added {
            if let Some(key) = entry.claimant(index) {
                misses.pass(edit.check_exclusion((table, index), key, snapshot))?;
            }
        }
        misses.check()?;
        for (reference, values) in &self.parents {
            let parent = heads(edit, &reference.def.parent)?;
            edit.check_parent(reference, &parent, values, snapshot)?;
        }
        for (table, index, values) in &self.removed_parent_keys {
            edit.check_unreferenced((table, *index), values, snapshot, heads)?;
        }
        Ok(())
    }
}

/// Sorts by tree and key, so that the changes of a leaf follow each other.
fn sort_entries<T>(entries: &mut [T], sort_key: impl Fn(&T) -> (ObjectId, &KeyBuf)) {
    // Sort by a cached 16-byte prefix first, which decides most comparisons. Long keys are on the heap, where each
    // comparison would miss the CPU cache.
    let head = |entry: &T| {
        let (tree, key) = sort_key(entry);
        (tree, key_head(key))
    };
    entries.sort_by_cached_key(head);
    for ties in entries.chunk_by_mut(|a, b| head(a) == head(b)) {
        ties.sort_unstable_by(|a, b| sort_key(a).1[..].cmp(&sort_key(b).1[..]));
    }
}

impl Edit<'_> {
    /// The index entries of the row with this key, in the MTR's current state. A value that cannot be indexed is an
    /// error only if `strict`: a row that predates the index may have such a value, and then has no entry.
    pub fn row_entries(&self, table: &Table, key: &[u8], strict: bool) -> Attempt<RowEntries> {
        if !table.has_indexes_or_constraints() {
            return Ok(RowEntries::default());
        }
        self.row_entries_at(table, &self.find(table, key)?, strict)
    }

    /// The index entries of the row at `found`.
    pub fn row_entries_at(
        &self,
        table: &Table,
        found: &Found,
        strict: bool,
    ) -> Attempt<RowEntries> {
        let exists = found.rank.is_ok();
        let entries = table
            .indexes
            .iter()
            .map(|index| self.entry_at(table, index, found, strict))
            .collect::<Attempt<_>>()?;
        Ok(RowEntries { exists, entries })
    }

    /// The index entries of a row that is about to be deleted. An entry may have only its key and no `values`, unless a
    /// foreign key can reference its index.
    pub fn row_entries_for_delete(&self, table: &Table, found: &Found) -> Attempt<RowEntries> {
        let page = self.page(found.leaf)?;
        let (Ok(rank), true) = (found.rank, page.schema_version() == table.schema.version) else {
            return self.row_entries_at(table, found, false);
        };
        let (leaf, mut values) = (LeafRef::new(&page)?, SmallVec::new());
        let mut entries = Vec::with_capacity(table.indexes.len());
        for index in &table.indexes {
            let key = match index.def.unique && !table.definition.referenced.is_empty() {
                true => None,
                false => {
                    index.entry_fast_path(|column| Some(leaf.value_at(rank, column)), &mut values)
                }
            };
            entries.push(match key {
                Some(key) => Some(Entry {
                    key,
                    values: Vec::new(),
                    unique_prefix_len: None,
                }),
                None => self.entry_at(table, index, found, false)?,
            });
        }
        Ok(RowEntries {
            exists: true,
            entries,
        })
    }

    /// Checks that the parent row still exists. The transaction saw it, so its absence is a write conflict.
    pub fn check_parent(
        &mut self,
        reference: &Reference,
        parent: &Arc<Table>,
        values: &[Value],
        snapshot: Lsn,
    ) -> Attempt<()> {
        let tree = reference.target(parent)?;
        self.effects.footprint.note_check(tree.id);
        let key = tree.key(values)?;
        let found = self.find(tree, &key)?;
        if found.rank.is_ok()
            || tree.index_of.is_some() && first_with(self, tree, values)?.is_some()
        {
            return Ok(());
        }
        let by = found.seen.min(self.at);
        Err(parent
            .write_conflict_on(tree.show_key(&key), snapshot, by)
            .into())
    }

    /// Checks that no row references the removed values. The transaction saw no such row, so finding one is a write
    /// conflict.
    pub fn check_unreferenced(
        &mut self,
        (parent, index): (&Arc<Table>, Option<&str>),
        values: &[Value],
        snapshot: Lsn,
        heads: &DefinitionLookup<'_>,
    ) -> Attempt<()> {
        for name in &parent.definition.referenced {
            let child = heads(self, name)?;
            for reference in references_to(&child, parent, index) {
                let tree = &child.indexes[reference.index].tree;
                self.effects.footprint.note_check(tree.id);
                if let Some((found, seen)) = first_with(self, tree, values)?
                    // Another row may have taken the values of a unique index.
                    && (index.is_none() || first_with(self, reference.target(parent)?, values)?.is_none())
                {
                    return Err(child
                        .write_conflict_on(tree.show_key(&found), snapshot, seen.min(self.at))
                        .into());
                }
            }
        }
        Ok(())
    }

    /// Derives one index's entries for the row at `found`. A value that cannot be indexed is an error only if `strict`.
    pub fn entries_at(
        &self,
        table: &Table,
        index: &Index,
        found: &Found,
        strict: bool,
    ) -> Attempt<Vec<Entry>> {
        self.derive_at((table, index), found, strict, |value| {
            index.entries(table, self.geometry.page_bytes, value)
        })
    }

    fn entry_at(
        &self,
        table: &Table,
        index: &Index,
        found: &Found,
        strict: bool,
    ) -> Attempt<Option<Entry>> {
        if index.is_inverted() {
            return Ok(None);
        }
        self.derive_at((table, index), found, strict, |value| {
            index.entry(table, self.geometry.page_bytes, value)
        })
    }

    /// Calls `derive` with the values of the row at `found`, if there is one.
    #[inline]
    pub(super) fn derive_at<T: Default>(
        &self,
        (table, index): (&Table, &Index),
        found: &Found,
        strict: bool,
        derive: impl FnOnce(&mut dyn FnMut(u16) -> Attempt<Value>) -> Attempt<T>,
    ) -> Attempt<T> {
        let Ok(rank) = found.rank else {
            return Ok(T::default());
        };
        let page = self.page(found.leaf)?;
        let leaf = LeafRef::new(&page)?;
        let map = column_map(table, &page, &leaf)?;
        let mut value = |column: u16| {
            let value = match &map {
                None => leaf.value_at(rank, usize::from(column)),
                Some(map) => map.value(column.into(), |at| leaf.value_at(rank, at)),
            };
            indexed_value(self, table, index, column, value)
        };
        let derived = match index.has_unbounded_calls() {
            true => self.calls.run(|| derive(&mut value)),
            false => derive(&mut value),
        };
        match derived {
            Err(Stop::Failed(error)) if error.leaves_no_entry() && !strict => Ok(T::default()),
            entry => entry,
        }
    }

    /// Removes an index entry. `found` is the result of [`Edit::find`] for its key.
    pub fn remove_entry_at(&mut self, index: &Index, key: &[u8], found: &Found) -> Attempt<()> {
        match found.rank {
            // The linker may have made a node of the entry, so the removal is queued too.
            _ if index.is_vector() => self.put_part_at(&index.tree, (key, &[]), found),
            Ok(rank) => self.delete_at(&index.tree, found, rank),
            // The index build has not reached this row yet, or other rules gave it another key.
            Err(_) if !index.is_usable() => Ok(()),
            Err(_) => Err(self.inconsistent(index, key, found.leaf, "is missing")),
        }
    }

    /// Adds an entry, unless an index that is being built has it already.
    pub fn add_entry(&mut self, index: &Index, entry: &Entry) -> Attempt<()> {
        let found = self.find(&index.tree, &entry.key)?;
        let row = encode_row(&index.tree.schema, &entry.values);
        self.add_entry_at(index, (&entry.key, &row), &found)
    }

    /// As [`Edit::add_entry`], for an encoded entry. `found` is the result of [`Edit::find`] for its key.
    pub fn add_entry_at(
        &mut self,
        index: &Index,
        (key, row): (&[u8], &[u8]),
        found: &Found,
    ) -> Attempt<()> {
        match found.rank {
            Err(rank) => self.insert_at(&index.tree, key, found, rank, row),
            // The entry replaces a queued removal.
            Ok(rank) if index.is_vector() => {
                self.change(found.leaf, &Op::LeafDelete { rank: rank as u16 })?;
                self.insert_at(&index.tree, key, found, rank, row)
            }
            Ok(_) if !index.is_usable() => Ok(()),
            Ok(_) => Err(self.inconsistent(index, key, found.leaf, "already exists")),
        }
    }

    /// Checks that no other row has the entry's unique values in the latest state. A duplicate on a leaf that changed
    /// after the snapshot is reported as a write conflict.
    pub fn check_unique(
        &self,
        table: &Table,
        index: &Index,
        entry: &Entry,
        snapshot: Lsn,
    ) -> Attempt<()> {
        inject_bug!(UniqueIgnored => return Ok(()));
        let Some(prefix) = entry.unique_prefix() else {
            return Ok(());
        };
        if index.is_outdated() {
            return self.check_outdated(table, index);
        }
        let Some((key, seen)) = first_from(self, &index.tree, prefix)? else {
            return Ok(());
        };
        if key == entry.key {
            return Ok(());
        }
        if index.is_readable(snapshot) && seen > snapshot {
            let key = format!(
                "{} of index {:?}",
                index.show_values(&entry.values),
                index.name()
            );
            return Err(table
                .write_conflict_on(key, snapshot, seen.min(self.at))
                .into());
        }
        Err(index.duplicate_key_error(table, entry, self.at).into())
    }

    /// Refuses a new entry that an outdated index cannot check, unless the source of a read-only cluster has checked it.
    #[cold]
    pub(super) fn check_outdated(&self, table: &Table, index: &Index) -> Attempt<()> {
        match self.effects.policy.read_only {
            Some(_) => Ok(()),
            None => Err(index.outdated_error(table, self.at)),
        }
    }

    fn inconsistent(&self, index: &Index, key: &[u8], leaf: PageId, fault: &str) -> Stop {
        let (name, key) = (&index.tree.name, index.tree.show_key(key));
        let fault = format!("entry {key} of index {name:?} {fault}");
        EngineError::inconsistent(leaf, self.at, fault)
    }
}

/// The foreign keys of `child` to a unique index of `parent`, or to its primary key.
fn references_to<'t>(
    child: &'t Table,
    parent: &'t Table,
    index: Option<&'t str>,
) -> impl Iterator<Item = &'t Reference> {
    let references = child.references.iter();
    references
        .filter(move |of| (&of.def.parent, of.def.parent_index.as_deref()) == (&parent.name, index))
}

/// Returns the first key of a tree that begins with `prefix`, and the LSN of its leaf's last change before this MTR.
fn first_from(edit: &Edit<'_>, tree: &Table, prefix: &[u8]) -> Attempt<Option<(KeyBuf, Lsn)>> {
    let Some((page, rank)) = descend_to_prefix(edit, tree, prefix)? else {
        return Ok(None);
    };
    let key = LeafRef::new(&page)?.key_at(rank);
    Ok(Some((key, edit.work.seen(page.id(), &page))))
}

/// As [`first_from`], with the prefix given as values. Returns `None` if they do not fit the key's column types.
fn first_with(edit: &Edit<'_>, tree: &Table, values: &[Value]) -> Attempt<Option<(KeyBuf, Lsn)>> {
    let Ok(prefix) = tree.key(values) else {
        return Ok(None);
    };
    first_from(edit, tree, &prefix)
}

/// A column's value for an index key, read from overflow pages if necessary.
pub(crate) fn indexed_value(
    pages: &impl Pages,
    table: &Table,
    index: &Index,
    column: u16,
    value: ValueRef<'_>,
) -> Attempt<Value> {
    let ValueRef::Overflow(reference) = value else {
        return Ok(value.to_owned());
    };
    if reference.len > KEY_BYTES_MAX as u64 && index.has_column(column) && !index.is_vector() {
        return Err(index.too_long(table, reference.len).into());
    }
    long_value(pages, table, column, reference)
}
