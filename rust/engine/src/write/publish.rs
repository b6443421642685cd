//! Commits a transaction's schema changes. Its uncommitted definitions (drafts) are written to the catalog in the same
//! MTR as its row changes.

use std::sync::Arc;

use aurora_page::{Lsn, ObjectId, PageId};
use aurora_proto::Volume;

use crate::catalog::STATE_LIVE;
use crate::engine::Engine;
use crate::error::{Attempt, EngineError};
use crate::schema::definition::{Definition, IndexState};
use crate::schema::table::{Table, schema_changed};
use crate::storage::edit::Edit;
use crate::storage::overflow::Chains;
use crate::txn::Writes;
use crate::txn::conflicts::{Conflicts, Verdict};
use crate::txn::drafts::Draft;

/// A table's definition before and after the commit. The first is `None` for a new table, and the second for a dropped
/// one.
type Change = (Option<Arc<Table>>, Option<Arc<Table>>);

/// The catalog changes that an MTR has made from a transaction's drafts.
#[derive(Default)]
pub(crate) struct Published {
    tables: Vec<Change>,
    /// For each table with newly NOT NULL columns, a definition in which they are still nullable. This commit writes
    /// its leaves with it.
    relaxed: Vec<Table>,
    /// The hidden scratch tables that did not become a user table.
    discarded: Vec<ObjectId>,
    /// The tables whose auto-increment counters were set.
    pub restarted: Vec<ObjectId>,
}

impl Published {
    /// The new definitions.
    pub fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.tables.iter().filter_map(|(_, after)| after.as_ref())
    }

    /// Returns the definition with which this commit must write the table's leaves.
    #[inline]
    pub fn for_leaves<'t>(&'t self, table: &'t Table) -> &'t Table {
        self.relaxed
            .iter()
            .find(|relaxed| relaxed.id == table.id)
            .unwrap_or(table)
    }
}

fn trees(table: &Table) -> impl Iterator<Item = (ObjectId, PageId)> + '_ {
    let indexes = table
        .indexes
        .iter()
        .map(|index| (index.tree.id, index.tree.root));
    std::iter::once((table.id, table.root)).chain(indexes)
}

impl<V: Volume> Engine<V> {
    /// Writes the drafts to the catalog, and frees the trees that no table or index uses any more.
    pub(crate) fn publish_drafts(
        &self,
        edit: &mut Edit<'_>,
        (writes, chains): (&Writes, &mut Chains),
        conflicts: &Conflicts,
    ) -> Attempt<Published> {
        let (mut published, mut owners) = (Published::default(), Vec::new());
        for draft in &writes.drafts {
            let head = draft
                .base
                .as_ref()
                .map(|base| check_base_unchanged(edit, draft, base, conflicts));
            let head = head.transpose()?;
            if draft.is_changed() {
                let after = draft.table.as_ref().map(|table| {
                    self.committed_definition(edit, draft, table, head.as_deref(), &mut published)
                });
                let after = after.transpose()?;
                owners.extend(head.clone());
                published.tables.push((head, after));
            }
        }
        for name in &writes.scratch {
            if edit.entry(name)?.is_some() {
                let scratch = Arc::new(edit.read_table(name)?);
                if published.tables().all(|table| table.id != scratch.id) {
                    published.discarded.push(scratch.id);
                }
                owners.push(scratch);
            }
        }
        owners
            .iter()
            .try_for_each(|table| edit.delete_entry(&table.name, chains))?;
        let mut unused: Vec<_> = owners.iter().flat_map(|table| trees(table)).collect();
        for table in published.tables() {
            for tree in trees(table) {
                // A missing tree means that its scratch table was reclaimed after the transaction lost its locks.
                let lost = || schema_changed(table, edit.at);
                unused.swap_remove(
                    unused
                        .iter()
                        .position(|owned| *owned == tree)
                        .ok_or_else(lost)?,
                );
            }
            if edit.entry(&table.name)?.is_some() {
                let table = table.name.clone();
                return Err(EngineError::TableExists { table }.into());
            }
            edit.insert_entry(table, STATE_LIVE, &table.name)?;
        }
        for (object, _) in unused {
            edit.free_object(object)?;
            edit.forget_sequence(object)?;
        }
        for table in writes
            .drafts
            .iter()
            .filter_map(|draft| draft.table.as_ref())
        {
            if let Some(counter) = &table.draft_counter {
                edit.set_counter(table.id, counter.get())?;
                published.restarted.push(table.id);
            }
        }
        Ok(published)
    }

    /// Converts a draft to the definition that is stored in the catalog.
    fn committed_definition(
        &self,
        edit: &Edit<'_>,
        draft: &Draft,
        table: &Table,
        head: Option<&Table>,
        published: &mut Published,
    ) -> Attempt<Arc<Table>> {
        let (mut schema, mut definition) = (table.schema.clone(), table.definition.clone());
        let is_adopted = head.is_none_or(|head| head.id != table.id);
        if is_adopted {
            definition.adopted = self.volume.spent().next();
        }
        for def in definition
            .indexes
            .iter_mut()
            .filter(|def| is_adopted || draft.fresh.contains(&def.id))
        {
            def.state = IndexState::Ready(edit.at);
        }
        if !draft.newly_not_null.is_empty() {
            // Write this commit's leaves with an intermediate schema version in which the new NOT NULL columns are
            // nullable, because a leaf is upgraded before its nulls are replaced.
            let mut relaxed = schema.clone();
            for column in schema
                .columns()
                .iter()
                .filter(|column| draft.newly_not_null.contains(&column.id))
            {
                relaxed = relaxed
                    .with_nullable(&column.name, true)
                    .map_err(|source| table.alter_error(source))?;
            }
            relaxed.version = schema.version;
            published.relaxed.push(Table {
                schema: relaxed,
                ..table.clone()
            });
            schema = schema.next_version();
        }
        // If the name, columns, constraints and triggers are unchanged, keep `since`, so that open transactions and handles
        // stay valid. Setting the auto-increment counter does change `since`, because an insert that waits for the table's
        // lock has taken its values from the old counter.
        let keeps_since = |head: &&Table| {
            let constraints = |of: &Definition| (of.checks.clone(), of.references.clone());
            (head.id, &head.name, &head.schema) == (table.id, &table.name, &schema)
                && constraints(&head.definition) == constraints(&definition)
                && head.definition.triggers().eq(definition.triggers())
                && table.draft_counter.is_none()
        };
        let since = head
            .filter(keeps_since)
            .map_or(self.volume.spent().next(), |head| head.since);
        if let Some(head) = head.filter(|head| head.id == table.id) {
            definition
                .statistics
                .clone_from(&head.definition.statistics);
        }
        let version = table.version.max(head.map_or(0, |head| head.version)) + 1;
        Ok(Arc::new(
            Table {
                schema,
                since,
                earlier_counters: Vec::new(),
                draft_counter: None,
                ..table.clone()
            }
            .defined(version, definition)?,
        ))
    }

    /// Applies the committed schema changes to the definition cache. Called under the commit lock, once the MTR has its
    /// LSN.
    pub(crate) fn note_published(&self, published: &Published, lsn: Lsn) {
        for change in &published.tables {
            match change {
                (Some(before), Some(after)) if before.since != after.since => {
                    self.note_altered(before.id, after)
                }
                (_, Some(after)) => self.note_defined(after),
                (Some(before), None) => self.note_dropped(before.id, lsn),
                (None, None) => {}
            }
        }
        published
            .discarded
            .iter()
            .for_each(|id| self.note_dropped(*id, lsn));
    }
}

/// The latest definition of a draft's base table. Fails if the table has changed: loads, and schema changes outside of
/// transactions, take no locks.
fn check_base_unchanged(
    edit: &Edit<'_>,
    draft: &Draft,
    base: &Table,
    conflicts: &Conflicts,
) -> Attempt<Arc<Table>> {
    let head = edit
        .entry(&base.name)?
        .map(|_| edit.read_table(&base.name))
        .transpose()?;
    let without_statistics = |table: &Table| {
        (
            table.id,
            table.since,
            Definition {
                statistics: None,
                ..table.definition.clone()
            },
        )
    };
    let head = head.filter(|head| without_statistics(head) == without_statistics(base));
    match (head, conflicts.tree_since(base.id, draft.locked_at)) {
        (Some(head), Verdict::Unchanged) => Ok(Arc::new(head)),
        (Some(_), _) => Err(base.load_conflict().into()),
        (None, _) => Err(schema_changed(base, edit.at).into()),
    }
}
