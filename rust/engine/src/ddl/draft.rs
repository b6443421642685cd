//! Creates and replaces drafts: a transaction's private, uncommitted table definitions.

use std::sync::Arc;

use aurora_page::{Lsn, Value, widen};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError};
use crate::locks::{LockMode, LockWaitPolicy};
use crate::naming::check_draft_name;
use crate::read::row_values;
use crate::schema::table::{Table, same_definition};
use crate::txn::conflicts::Verdict;
use crate::txn::drafts::Draft;
use crate::txn::{Txn, Write};
use crate::write::buffered_row;

impl<V: Volume> Engine<V> {
    /// Locks the table name for schema changes, and returns the transaction's definition of that table, if it exists.
    /// Other transactions can still read the table.
    pub fn draft(&self, txn: &mut Txn, name: &str) -> Attempt<Option<Arc<Table>>> {
        self.draft_as(txn, name, LockMode::Exclusive)
    }

    /// Locks a table for the sake of a foreign key that references it. Its rows cannot change, but the writers of its
    /// other children can still lock them.
    pub fn draft_parent(&self, txn: &mut Txn, name: &str) -> Attempt<Option<Arc<Table>>> {
        self.draft_as(
            txn,
            name,
            parent_mode(txn, name, LockMode::ShareRowExclusive),
        )
    }

    /// Locks a partitioned table for a change of its list of partitions. Its writers go on.
    pub fn draft_partition_list(&self, txn: &mut Txn, name: &str) -> Attempt<Option<Arc<Table>>> {
        self.draft_as(txn, name, LockMode::ShareUpdateExclusive)
    }

    fn draft_as(&self, txn: &mut Txn, name: &str, mode: LockMode) -> Attempt<Option<Arc<Table>>> {
        check_draft_name(name)?;
        let is_weaker = |draft: &Draft| {
            let rank = |mode| LockMode::OF_TABLES.iter().position(|of| *of == mode);
            rank(draft.mode) < rank(mode)
                && draft.base.as_ref().is_some_and(|base| base.name == name)
        };
        if let Some(position) = txn.writes.drafts.iter().position(is_weaker) {
            self.lock_table(txn, name, mode, LockWaitPolicy::Wait)?;
            txn.writes.drafts_mut()[position].mode = mode;
        }
        if let Some(drafted) = txn.drafted(name) {
            return Ok(drafted.cloned());
        }
        self.check_cluster_writable(txn, name)?;
        self.lock_table(txn, name, mode, LockWaitPolicy::Wait)?;
        self.move_snapshot(txn)?;
        let Some(base) = self.table_in(txn, name)? else {
            return Ok(None);
        };
        if let Some(written) = txn.writes.table(base.id) {
            same_definition(written, &base)?;
        }
        self.note_live(&base);
        let locked_at = txn.snapshot();
        txn.writes.drafts_mut().push(Draft {
            base: Some(base.clone()),
            table: Some(base.clone()),
            locked_at,
            mode,
            newly_not_null: Vec::new(),
            fresh: Vec::new(),
            is_settled: false,
        });
        Ok(Some(base))
    }

    /// As [`Engine::draft`], but fails if the table does not exist or has unresolved violations of deferred
    /// constraints.
    pub fn draft_existing(&self, txn: &mut Txn, name: &str) -> Attempt<Arc<Table>> {
        self.draft_existing_as(txn, name, LockMode::Exclusive)
    }

    #[inline(never)]
    pub(super) fn draft_existing_as(
        &self,
        txn: &mut Txn,
        name: &str,
        mode: LockMode,
    ) -> Attempt<Arc<Table>> {
        let table = self.draft_as(txn, name, mode)?;
        let table = table.ok_or_else(|| EngineError::unknown_table(name, txn.snapshot()))?;
        self.check_pending(txn, 0, |_, pending| {
            let mut references = pending.table.references.iter();
            pending.table.name == name
                || references.any(|of| of.def.name == pending.constraint && of.def.parent == name)
        })?;
        Ok(table)
    }

    /// Moves the snapshot to the newest state, which has the newest definitions and the transaction's scratch tables.
    ///
    /// This is equivalent to having begun now, provided that no table read so far has changed. Otherwise the
    /// transaction fails and must be retried.
    #[inline(never)]
    pub fn move_snapshot(&self, txn: &mut Txn) -> Attempt<()> {
        if txn.reads_newest() {
            self.refresh_snapshot(txn);
            return Ok(());
        }
        let (committing, snapshot) = (self.committing.lock(), txn.snapshot());
        if txn.branch != committing.branch {
            return Err(EngineError::Branched { at: snapshot }.into());
        }
        let read = txn.tables_read.lock().clone();
        for id in read {
            // Check for a truncation or rewrite first. It changes the table's id, so later changes are not tracked
            // under `id`.
            let replaced = self.names.read().changed_after(id, snapshot);
            match replaced.map_or_else(
                || committing.conflicts.tree_since(id, snapshot),
                Verdict::Changed,
            ) {
                Verdict::Unchanged => {}
                Verdict::Unknown(floor) => {
                    return Err(EngineError::SnapshotTooOld { snapshot, floor }.into());
                }
                Verdict::Changed(by) => {
                    let known = self
                        .names
                        .read()
                        .live
                        .get(&id)
                        .map(|table| table.name.clone());
                    let table = known.unwrap_or_else(|| id.to_string());
                    let what = "a row, before a schema change,".to_owned();
                    return Err(EngineError::SerializationFailure {
                        table,
                        what,
                        snapshot,
                        by,
                    }
                    .into());
                }
            }
        }
        self.refresh_snapshot(txn);
        Ok(())
    }

    /// Replaces a draft, or begins one for a new table. Returns its position among the drafts.
    #[inline(never)]
    pub(super) fn redraft(
        &self,
        txn: &mut Txn,
        before: Option<&Arc<Table>>,
        after: Option<Table>,
    ) -> Attempt<usize> {
        let after = after.map(|mut after| {
            after.definition.origin = Some(before.map_or(after.id, |before| before.stable_id()));
            txn.mark_level(&mut after.definition.annotations);
            Arc::new(Table {
                since: txn.next_draft_since(),
                ..after
            })
        });
        let drafts = txn.writes.drafts_mut();
        let is_before = |draft: &Draft| {
            draft
                .table
                .as_ref()
                .zip(before)
                .is_some_and(|(own, before)| own.id == before.id)
        };
        let position = drafts.iter().position(is_before).unwrap_or_else(|| {
            drafts.push(Draft {
                base: None,
                table: None,
                locked_at: Lsn::NONE,
                mode: LockMode::Exclusive,
                newly_not_null: Vec::new(),
                fresh: Vec::new(),
                is_settled: false,
            });
            drafts.len() - 1
        });
        let draft = &mut drafts[position];
        draft.table.clone_from(&after);
        let Some(before) = before else {
            return Ok(position);
        };
        let same_tree = after.as_ref().filter(|after| after.id == before.id);
        match same_tree {
            Some(after) => draft.newly_not_null.extend(newly_not_null(before, after)),
            None => draft.newly_not_null.clear(),
        }
        txn.writes.redefine(before, after.as_ref());
        if let Some(after) = same_tree {
            self.convert_buffered(txn, before, after)?;
        }
        Ok(position)
    }

    /// Converts the table's rows in the write buffer from the columns of `before` to those of `after`.
    fn convert_buffered(&self, txn: &mut Txn, before: &Table, after: &Arc<Table>) -> Attempt<()> {
        let (old, new) = (before.schema.columns(), after.schema.columns());
        if old
            .iter()
            .map(|of| (of.id, of.data_type))
            .eq(new.iter().map(|of| (of.id, of.data_type)))
        {
            return Ok(());
        }
        let moved = |position: u16| {
            Some(
                new.iter()
                    .position(|of| of.id == old[usize::from(position)].id)? as u16,
            )
        };
        let converted = |(position, value): (u16, Value)| {
            let to = moved(position)?;
            let (from_type, to_type) = (
                old[usize::from(position)].data_type,
                new[usize::from(to)].data_type,
            );
            Some((
                to,
                if from_type == to_type {
                    value
                } else {
                    widen(value.as_ref(), from_type, to_type).to_owned()
                },
            ))
        };
        let initials: Vec<Value> = (0..new.len())
            .map(|position| after.schema.initial(position))
            .collect();
        let limits = self.limits_of(txn);
        let mut buffered = txn.writes.cursor(after.id, &[])?;
        while let Some((key, write)) = buffered.next()? {
            let write = match &write {
                Write::Put { row, new } => {
                    let mut values = initials.clone();
                    for (to, value) in (0..).zip(row_values(before, row)?).filter_map(converted) {
                        values[usize::from(to)] = value;
                    }
                    let row = buffered_row(after, &key, values, self.geometry.page_bytes)?;
                    Write::Put { row, new: *new }
                }
                Write::Update { changes, spill } => Write::Update {
                    changes: changes.iter().cloned().filter_map(converted).collect(),
                    spill: spill.iter().copied().filter_map(moved).collect(),
                },
                Write::Delete => continue,
            };
            self.spill_if_full(txn)?;
            txn.writes.put(after, key, write, limits)?;
        }
        Ok(())
    }
}

/// The mode in which a change of a foreign key locks the parent, if that is normally `mode`. A partitioned table has no rows
/// of its own, so the lock on its list of partitions is enough.
pub(super) fn parent_mode(txn: &Txn, name: &str, mode: LockMode) -> LockMode {
    match txn.drafted(name).flatten() {
        Some(table) if table.is_partitioned => LockMode::ShareUpdateExclusive,
        _ => mode,
    }
}

/// Returns the ids of the columns that are nullable in `before` and NOT NULL in `after`.
fn newly_not_null<'t>(before: &'t Table, after: &'t Table) -> impl Iterator<Item = u16> + 't {
    let nullable = before
        .schema
        .columns()
        .iter()
        .filter(|column| column.nullable);
    let is_required = |id: &u16| {
        after
            .schema
            .columns()
            .iter()
            .any(|column| column.id == *id && !column.nullable)
    };
    nullable.map(|column| column.id).filter(is_required)
}
