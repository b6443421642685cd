//! Alters a table: adds, drops, renames and widens columns, and renames or truncates the table.
//!
//! A change only rewrites the table's catalog row, so its cost does not depend on the table's size. Leaves stay as they
//! were written. A reader maps the columns of an older leaf to its own definition (`aurora_page::ColumnMap`), and a
//! writer upgrades a leaf before changing it (`btree::upgrade`).
//!
//! Which definition applies:
//!
//! - A definition is valid from [`Table::since`] until the next one. Earlier read points see the previous definition.
//! - A reader may use a definition that is newer than its read point: rows that predate a column show its initial
//!   value. A definition that is outdated at the read point fails with [`EngineError::SchemaChanged`].
//! - A writer needs the latest definition, both when it writes and when it commits [6]. A transaction that wrote with
//!   an older one gets `SchemaChanged` at its next write to the table or at its commit, and must be retried.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_page::{Lsn, ObjectId, PageId, row_heap_max};
use aurora_proto::Volume;

use crate::catalog::{STATE_LIVE, plain};
use crate::engine::Engine;
use crate::engine::feed::{CatalogChange, StoredTable};
use crate::error::{Attempt, EngineError};
use crate::naming::{check_name, check_new_name};
use crate::schema::definition::{IndexDef, IndexState};
use crate::schema::evolve::Alter;
use crate::schema::table::{FIRST_USER_OBJECT, Table, same_definition, schema_changed};
use crate::storage::btree::first_layout;
use crate::storage::edit::Edit;
use crate::storage::overflow::{Chains, var_bytes};
use crate::txn::{Commit, Txn};

impl<V: Volume> Engine<V> {
    /// Changes the definition of a table. Every transaction that begins afterwards sees the rows in their new shape.
    pub fn alter_table(
        &self,
        name: &str,
        change: &Alter,
        now_us: i64,
    ) -> Attempt<(Arc<Table>, Option<Commit>)> {
        check_name(name)?;
        if let Alter::Rename { to } = change {
            check_new_name(to)?;
        }
        let mut chains = Chains::default();
        let alter = |edit: &mut Edit<'_>, _: &_| {
            let before = latest_committed_table(edit, name)?;
            let table = self.altered(edit, &before, change)?;
            edit.delete_entry(name, &mut chains)?;
            edit.insert_entry(&table, STATE_LIVE, &table.name)?;
            Ok(Arc::new(table))
        };
        // Cache the new definition under the commit lock, so that every later commit is checked against it.
        let note = |_: &mut _, _: Lsn, table: &Arc<Table>| self.note_altered(table.id, table);
        self.mutate_system(now_us, alter, note)
    }

    /// Truncates a table. Its extents are freed like those of a dropped table, and it gets a new object id and new
    /// roots. Earlier read points still see the rows.
    pub fn truncate_table(&self, name: &str, now_us: i64) -> Attempt<(Arc<Table>, Option<Commit>)> {
        let (mut tables, commit) = self.truncate_tables(&[name], now_us)?;
        Ok((tables.swap_remove(0), commit))
    }

    /// Empties several tables atomically. Every table that refers to one of them must be among them.
    pub fn truncate_tables(
        &self,
        names: &[&str],
        now_us: i64,
    ) -> Attempt<(Vec<Arc<Table>>, Option<Commit>)> {
        names.iter().try_for_each(|name| check_name(name))?;
        let mut chains = Chains::default();
        let truncate = |edit: &mut Edit<'_>, _: &_| {
            // Object ids are assigned as for a new table and its indexes.
            let mut id = ObjectId(FIRST_USER_OBJECT + self.volume.spent().0);
            let mut emptied = Vec::new();
            for name in names {
                let before = latest_committed_table(edit, name)?;
                let mut children = before.definition.referenced.iter();
                reject_if_linked(
                    &before,
                    children.find(|child| !names.contains(&child.as_str())),
                )?;
                edit.delete_entry(name, &mut chains)?;
                for object in before.objects() {
                    edit.free_object(object)?;
                }
                // Allocate after freeing, so that the new roots can reuse the old extents in a full volume.
                let table = self.emptied(edit, &before, id)?;
                id.0 += table.objects().count() as u64;
                // The auto-increment counter restarts, as in a new table.
                edit.forget_sequence(before.id)?;
                edit.insert_entry(&table, STATE_LIVE, name)?;
                emptied.push((before.id, Arc::new(table)));
            }
            Ok(emptied)
        };
        let note = |_: &mut _, _: Lsn, emptied: &Vec<(ObjectId, Arc<Table>)>| {
            for (was, table) in emptied {
                self.note_altered(*was, table);
            }
        };
        let (emptied, commit) = self.mutate_system(now_us, truncate, note)?;
        let tables: Vec<_> = emptied.into_iter().map(|(_, table)| table).collect();
        for table in &tables {
            self.committing.lock().counts.begin(table.id);
        }
        Ok((tables, commit))
    }

    /// Creates an empty copy of `before` with new trees. Its indexes get the object ids after `id`.
    fn emptied(&self, edit: &mut Edit<'_>, before: &Table, id: ObjectId) -> Attempt<Table> {
        let newest = self.volume.spent();
        let mut table = plain(&before.name, id, PageId::default(), &before.schema);
        // All definitions with one object id share a cell for the table's drop LSN, so the new id needs its own cell.
        table.dropped = self.names.write().mark(id);
        table.root = edit.create_root(&table)?;
        let mut definition = before.definition.clone();
        let indexes = definition.indexes.iter_mut().zip(&before.indexes);
        for ((def, index), number) in indexes.zip(1..) {
            let fresh = IndexDef {
                id: ObjectId(id.0 + number),
                // An index of an empty table is complete, even if it was still being built.
                state: IndexState::Ready(newest),
                ..index.restamped()
            };
            *def = edit.create_index_root(&table, fresh)?;
        }
        definition.statistics = None;
        definition.origin = Some(before.stable_id());
        Ok(table.defined(before.version + 1, definition)?)
    }

    fn altered(&self, edit: &Edit<'_>, before: &Table, change: &Alter) -> Attempt<Table> {
        if let Alter::Rename { to } = change {
            check_unlinked(before)?;
            if edit.entry(to)?.is_some() {
                return Err(EngineError::TableExists { table: to.clone() }.into());
            }
        }
        let since = self.volume.spent().next();
        let table = Table {
            since,
            ..before.altered(change)?
        };
        self.check_fits(&table)?;
        Ok(table)
    }

    /// Checks that two rows still fit in a leaf, with the new columns and their initial values.
    pub(crate) fn check_fits(&self, table: &Table) -> Attempt<()> {
        first_layout(table, self.geometry.page_bytes)?;
        self.check_initials(table)
    }

    /// Limits the total size of the initial values, which existing rows get for added columns. A row of the maximum
    /// size grows by that much when its leaf is upgraded, and must still fit in a leaf.
    fn check_initials(&self, table: &Table) -> Attempt<()> {
        let initials = (0..table.schema.columns().len()).map(|index| table.schema.initial(index));
        let bytes = initials.map(|value| var_bytes(value.as_ref()).map_or(0, <[u8]>::len));
        let (got, limit) = (bytes.sum::<usize>(), row_heap_max(self.geometry.page_bytes));
        if got <= limit {
            return Ok(());
        }
        Err(EngineError::InitialsTooLarge {
            table: table.name.clone(),
            limit,
            got,
        }
        .into())
    }

    /// Records that the table with id `was` now has the definition `table`. Called under the commit lock.
    pub(crate) fn note_altered(&self, was: ObjectId, table: &Arc<Table>) {
        let oldest = self.points.oldest().unwrap_or_else(|| self.published());
        {
            let mut names = self.names.write();
            names.prune(oldest);
            names.alter(was, table);
        }
        self.altered.fetch_max(table.since.0, Ordering::Release);
        self.feed
            .note_catalog(|| CatalogChange::Altered(was, StoredTable::of(table)));
    }

    /// Registers a definition that was looked up on an earlier branch or in a parent process, and that matches the
    /// catalog at `at`. Returns false if this engine may have missed later changes to it.
    pub fn adopt(&self, table: &Table, at: Lsn) -> bool {
        self.names.write().adopt(table, at)
    }

    /// The latest definition of `table`, if this engine knows of a newer one.
    pub fn newer_definition(&self, table: &Table) -> Option<Arc<Table>> {
        if self.altered.load(Ordering::Acquire) <= table.since.0 {
            return None;
        }
        self.names.read().newest(table)
    }

    /// The latest definition of `table` that is valid at `at`, or `table` itself if none is newer.
    ///
    /// `found_on` is the [`Engine::branch`] on which `table` was looked up. Returns `None` if a timeline switch has
    /// invalidated the definition since. The caller must then consult the catalog.
    pub fn definition_at(&self, table: &Arc<Table>, found_on: u64, at: Lsn) -> Option<Arc<Table>> {
        let names = self.names.read();
        let is_valid = names.is_still_valid(table, found_on);
        is_valid.then(|| names.newest_at(table, at))
    }

    /// Finds a table again by its id after a timeline switch has invalidated its definition
    /// ([`definition_at`](Self::definition_at)). Returns `None` unless the table predates the fork of the timelines.
    pub fn same_table(&self, table: &Table, found_on: u64, at: Lsn) -> Attempt<Option<Arc<Table>>> {
        if !self.names.read().is_shared(table, found_on) {
            return Ok(None);
        }
        let named = self.table(&table.name, at)?;
        if let Some(same) = named.filter(|found| found.id == table.id) {
            return Ok(Some(same));
        }
        let tables = self.tables(at)?;
        Ok(tables.into_iter().find(|found| found.id == table.id))
    }

    /// Finds the committed table at `at` that corresponds to `draft`, a definition made inside a transaction.
    pub fn published_as(&self, draft: &Table, at: Lsn) -> Attempt<Option<Arc<Table>>> {
        let is_same = |table: &Arc<Table>| table.stable_id() == draft.stable_id();
        match self.table(&draft.name, at)?.filter(is_same) {
            None => Ok(self.tables(at)?.into_iter().find(is_same)),
            found => Ok(found),
        }
    }

    /// Fails if the definition `table` is outdated at the read point `at`.
    #[inline]
    pub(crate) fn check_definition(&self, table: &Table, at: Lsn) -> Attempt<()> {
        table.check_adopted(at)?;
        if self.altered.load(Ordering::Acquire) <= table.since.0 {
            return Ok(());
        }
        self.check_altered(table, at)
    }

    #[cold]
    fn check_altered(&self, table: &Table, at: Lsn) -> Attempt<()> {
        match self.names.read().first_after(table) {
            Some(newer) if newer.since <= at => Err(schema_changed(table, newer.since).into()),
            _ => Ok(()),
        }
    }

    /// [`Engine::check_definition`] for a transaction. Its buffered writes must use the same definition too.
    #[inline]
    pub(crate) fn check_definition_in(&self, txn: &Txn, table: &Table) -> Attempt<()> {
        txn.note_read(table);
        // A frozen view hides the transaction's later schema changes too.
        if txn.writes.reads_frozen() {
            return self.check_definition(table, txn.snapshot());
        }
        self.check_drafted(txn, table)?;
        self.check_definition(table, txn.snapshot())?;
        match txn.writes.table(table.id) {
            Some(written) => same_definition(written, table),
            None => Ok(()),
        }
    }
}

/// The latest committed definition of the table `name`.
pub(super) fn latest_committed_table(edit: &Edit<'_>, name: &str) -> Attempt<Table> {
    if edit.entry(name)?.is_none() {
        return Err(EngineError::unknown_table(name, edit.at).into());
    }
    edit.read_table(name)
}

/// Rejects the rename of a table that has foreign keys or is referenced by one.
fn check_unlinked(table: &Table) -> Attempt<()> {
    let parents = table.references.iter().map(|of| &of.def.parent);
    reject_if_linked(table, parents.chain(&table.definition.referenced).next())
}

/// Rejects the drop of a table that another table's foreign key references.
pub(crate) fn check_unreferenced(table: &Table) -> Attempt<()> {
    let mut referenced = table.definition.referenced.iter();
    reject_if_linked(table, referenced.find(|name| **name != table.name))
}

fn reject_if_linked(table: &Table, by: Option<&String>) -> Attempt<()> {
    match by {
        None => Ok(()),
        Some(by) => Err(EngineError::TableReferenced {
            table: table.name.clone(),
            by: by.clone(),
        }
        .into()),
    }
}
