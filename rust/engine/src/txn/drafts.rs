//! A transaction's uncommitted schema changes.

use std::sync::Arc;

use aurora_page::{Lsn, ObjectId};
use serde::{Deserialize, Serialize};

use crate::locks::LockMode;
use crate::schema::table::Table;
use crate::txn::{Txn, Writes, WrittenTable};

/// This bit is set in the `Table::since` LSN of every uncommitted definition. No real LSN is this high.
const DRAFT_SINCE: u64 = 1 << 63;

/// A table that the transaction has locked against writers, and may have changed. `T` is the in-memory or the
/// serialized form of a definition.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Draft<T = Arc<Table>> {
    /// The committed definition; `None` for a new table.
    pub base: Option<T>,
    /// The transaction's definition; `None` once it has dropped the table.
    pub table: Option<T>,
    /// The LSN at which `base` was read.
    pub locked_at: Lsn,
    /// `Exclusive`. It is `ShareRowExclusive` if only the table's list of children may change, and `ShareUpdateExclusive`
    /// if only its list of partitions may.
    pub mode: LockMode,
    /// Ids of the columns that the transaction has made NOT NULL. The stored versions of rows that it changes may still
    /// have nulls there.
    pub newly_not_null: Vec<u16>,
    /// Indexes that the transaction has built from its own view of the rows. Their buffered entries are applied as they
    /// are.
    pub fresh: Vec<ObjectId>,
    /// Whether the foreign keys of the table's writes were already checked, so that the commit skips them
    /// (`Engine::settle_foreign_keys`).
    pub is_settled: bool,
}

impl Draft {
    pub fn is_of(&self, id: ObjectId) -> bool {
        self.base
            .iter()
            .chain(&self.table)
            .any(|table| table.id == id)
    }

    pub fn is_changed(&self) -> bool {
        let since = |table: &Option<Arc<Table>>| table.as_ref().map(|table| table.since);
        since(&self.base) != since(&self.table)
    }
}

impl<T> Draft<T> {
    /// Converts the draft's definitions to another representation.
    pub fn convert<U, E>(&self, convert: impl Fn(&T) -> Result<U, E>) -> Result<Draft<U>, E> {
        Ok(Draft {
            base: self.base.as_ref().map(&convert).transpose()?,
            table: self.table.as_ref().map(&convert).transpose()?,
            locked_at: self.locked_at,
            mode: self.mode,
            newly_not_null: self.newly_not_null.clone(),
            fresh: self.fresh.clone(),
            is_settled: self.is_settled,
        })
    }
}

impl Table {
    /// Whether this is an uncommitted definition, which is valid only within its transaction.
    pub fn is_draft(&self) -> bool {
        self.since.0 >= DRAFT_SINCE
    }
}

impl Txn {
    /// Whether the transaction has locked any table for a schema change.
    #[inline]
    pub fn has_drafts(&self) -> bool {
        !self.writes.drafts.is_empty()
    }

    /// The transaction's draft of the table `name`. `Some(None)` if it has dropped or renamed that table, and `None` if
    /// it has not touched the name.
    #[inline]
    pub fn drafted(&self, name: &str) -> Option<Option<&Arc<Table>>> {
        let is_named = |table: &&Arc<Table>| table.name == name;
        let drafts = &self.writes.drafts;
        match drafts
            .iter()
            .find_map(|draft| draft.table.as_ref().filter(is_named))
        {
            Some(table) => Some(Some(table)),
            None => drafts
                .iter()
                .any(|draft| draft.base.as_ref().filter(is_named).is_some())
                .then_some(None),
        }
    }

    /// As [`Txn::drafted`], but finds the table by its id, so it follows a rename.
    pub fn draft_of(&self, table: &Table) -> Option<Option<&Arc<Table>>> {
        let is_same =
            |other: &Arc<Table>| other.id == table.id || other.stable_id() == table.stable_id();
        let mut drafts = self.writes.drafts.iter();
        let draft = drafts.find(|draft| draft.base.iter().chain(&draft.table).any(is_same))?;
        Some(draft.table.as_ref())
    }

    /// Whether the transaction has locked the tree's table for a schema change, so that nobody else writes to it.
    #[inline]
    pub(crate) fn has_drafted(&self, tree: &Table) -> bool {
        let id = tree.index_of.unwrap_or(tree.id);
        self.writes.drafts.iter().any(|draft| draft.is_of(id))
    }

    /// Whether that lock also keeps others from locking rows, so that the transaction needs no row locks there.
    #[inline]
    pub(crate) fn has_drafted_exclusively(&self, tree: &Table) -> bool {
        let id = tree.index_of.unwrap_or(tree.id);
        let mut drafts = self.writes.drafts.iter();
        drafts.any(|draft| draft.is_of(id) && draft.mode == LockMode::Exclusive)
    }

    /// Whether the transaction has created the table with this name, so that no other can see it.
    pub fn has_created(&self, name: &str) -> bool {
        let is_named = |table: &Arc<Table>| table.name == name;
        let mut drafts = self.writes.drafts.iter();
        drafts.any(|draft| draft.base.is_none() && draft.table.as_ref().is_some_and(is_named))
    }

    /// The names of the committed tables that the transaction has altered or dropped.
    pub fn redefined_tables(&self) -> Vec<String> {
        let changed = self.writes.drafts.iter().filter(|draft| draft.is_changed());
        let bases = changed.filter_map(|draft| draft.base.as_ref());
        bases.map(|table| table.name.clone()).collect()
    }

    /// Generates a unique pseudo-LSN for a new draft's `Table::since`, by which caches distinguish definitions.
    pub(crate) fn next_draft_since(&mut self) -> Lsn {
        self.draft_count += 1;
        Lsn(DRAFT_SINCE | self.id().0 << 24 | self.draft_count)
    }
}

impl Writes {
    /// Returns the drafts for modification, after saving a copy in the newest savepoint if it has none yet.
    pub fn drafts_mut(&mut self) -> &mut Vec<Draft> {
        if let Some(mark) = self.savepoint_stack.last_mut() {
            mark.schema
                .get_or_insert_with(|| (self.drafts.clone(), self.tables.clone()));
        }
        self.edits += 1;
        self.journal.has_new_drafts = true;
        &mut self.drafts
    }

    /// Whether this transaction created the index `tree`.
    pub fn is_fresh(&self, tree: ObjectId) -> bool {
        self.drafts.iter().any(|draft| draft.fresh.contains(&tree))
    }

    /// Finds a tree by id among the drafted tables and the indexes that this transaction created.
    pub fn drafted_tree(&self, id: ObjectId) -> Option<&Arc<Table>> {
        let tables = self.drafts.iter().filter_map(|draft| draft.table.as_ref());
        let mut trees =
            tables.flat_map(|table| table.indexes.iter().map(|index| &index.tree).chain([table]));
        trees.find(|tree| tree.id == id && (tree.index_of.is_none() || self.is_fresh(id)))
    }

    /// Returns the trees whose buffered changes the commit applies directly: tables, and indexes that this transaction
    /// created. The commit derives the entries of other indexes from the rows.
    pub fn applied_tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.tables()
            .filter(|tree| tree.index_of.is_none() || self.is_fresh(tree.id))
    }

    /// Adapts the write buffer to a new definition, discarding the changes of trees that no longer exist.
    pub fn redefine(&mut self, before: &Table, after: Option<&Arc<Table>>) {
        let is_kept =
            |id: ObjectId| after.is_some_and(|after| after.objects().any(|kept| kept == id));
        for id in before.objects().filter(|id| !is_kept(*id)) {
            self.remove_tree(id);
        }
        if let Some(after) = after
            && let Some(written) = self.tables.get_mut(&after.id)
        {
            let is_new = |id: &ObjectId| before.objects().all(|old| old != *id);
            let mut next = WrittenTable::new(after);
            next.maintained_indexes
                .retain(|id| is_new(id) || written.maintained_indexes.contains(id));
            *written = next;
        }
    }
}
