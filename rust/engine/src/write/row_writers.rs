//! Records which transaction last wrote each row of a table. SQL shows that as `xmin`.
//!
//! Rows have no room for it, and most tables never need it. So a tree is *tracked* only on request. It then has a
//! *writer table*, which maps its keys to transaction numbers and changes in the MTR of each commit. Rows without an
//! entry all report the *shared number*, a transaction number that was allocated when the tracking began.
//!
//! The tracked table's definition does not change, so starting to track it takes no table lock and disturbs no open
//! transaction. An operation that changes rows without an ordinary commit, such as a bulk load, drops the writer table.
//! The next request starts again with a new shared number, so no change goes unnoticed.

use std::sync::Arc;

use aurora_page::{
    Column, DataType, KeyPart, Lsn, ObjectId, Schema, Value, ValueRef, encode_changes, encode_row,
};
use aurora_proto::Volume;

use crate::catalog::STATE_LIVE;
use crate::catalog::numbering::Numbering;
use crate::catalog::reclaim::first_named;
use crate::catalog::spec::TableSpec;
use crate::engine::Engine;
use crate::error::{Attempt, EngineError, Stop};
use crate::naming::{TRANSACTION_COUNTER, WRITERS_PREFIX, can_exist};
use crate::schema::definition::Subject;
use crate::schema::table::Table;
use crate::storage::btree::descend;
use crate::storage::edit::Edit;
use crate::storage::effects::WriterTables;
use crate::storage::overflow::Chains;
use crate::sync::atomic::Ordering;
use crate::txn::{Snapshot, Txn, Write, Writes};

/// The labels of a writer table's annotations: its shared number, and the last LSN before the tracking began.
const SHARED_NUMBER: &str = "shared number";
const TRACKED_AFTER: &str = "tracked after";

/// The column of a writer table that holds the number. The tracked table's key columns follow it.
const NUMBER: u16 = 0;

/// The transaction that last wrote a row.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RowWriter {
    /// The calling transaction.
    Own,
    /// The committed transaction with this number.
    Committed(i64),
    /// The snapshot is older than the tracking, and the row may have changed in between.
    Unknown,
}

fn writers_name(tree: ObjectId) -> String {
    format!("{WRITERS_PREFIX}{}", tree.0)
}

/// The schema of the writer table for `table`. Both tables encode their keys identically. That stays true, because a
/// table's key columns cannot change unless it gets a new tree.
fn writers_schema(table: &Table) -> Result<Schema, EngineError> {
    let mut columns = vec![Column::new(NUMBER, "number", DataType::Int64, false)];
    let mut key = Vec::new();
    for (part, id) in table.schema.key().iter().zip(1..=u16::MAX) {
        let of = table.schema.key_column(*part);
        columns.push(Column::new(
            id,
            format!("key{id}"),
            of.data_type,
            of.nullable,
        ));
        key.push(KeyPart {
            column: id,
            ..*part
        });
    }
    Schema::new(1, columns, key).map_err(|source| EngineError::Schema {
        table: table.name.clone(),
        source,
    })
}

fn annotation(writers: &Table, label: &str) -> Result<i64, EngineError> {
    let text = writers.definition.annotation(Subject::Table, label);
    text.and_then(|text| text.parse().ok())
        .ok_or_else(|| writers.corrupt_definition(format!("the annotation {label:?}"), "no number"))
}

impl<V: Volume> Engine<V> {
    /// Allocates a transaction number. Returns `None` until the caller has created [`TRANSACTION_COUNTER`].
    pub fn next_transaction_number(&self, now_us: i64) -> Attempt<Option<i64>> {
        match self.table(TRANSACTION_COUNTER, self.published())? {
            Some(counter) => {
                let numbering = &mut Numbering::default();
                let number = self.next_auto_value(&counter, i64::MAX, numbering, now_us)?;
                Ok(Some(number.unwrap_or(i64::MAX)))
            }
            None => Ok(None),
        }
    }

    /// Whether commits record the writers of this tree's rows.
    pub fn tracks_writers(&self, tree: ObjectId) -> Attempt<bool> {
        Ok(self.table(&writers_name(tree), self.published())?.is_some())
    }

    /// Starts to track a tree, unless it is already tracked or no longer exists. `shared` is an unused transaction
    /// number. The caller must have raised the volume's feature level.
    pub fn track_writers(&self, tree: ObjectId, shared: i64, now_us: i64) -> Attempt<()> {
        let create = |edit: &mut Edit<'_>, _: &_| {
            let tracked = edit.name_of(tree)?.filter(|name| can_exist(name));
            let Some(tracked) = tracked.filter(|_| edit.writers_of(tree).is_none()) else {
                return Ok(());
            };
            let mut spec = TableSpec::new(writers_schema(&edit.read_table(&tracked)?)?);
            for (label, number) in [(SHARED_NUMBER, shared), (TRACKED_AFTER, edit.at.0 as i64)] {
                spec.annotations
                    .insert((Subject::Table, label.to_owned()), number.to_string());
            }
            let (writers, _) = edit.make_table(&writers_name(tree), &spec, self.volume.spent())?;
            edit.insert_entry(&writers, STATE_LIVE, &writers.name)?;
            edit.writer_tables_mut().insert(tree, Arc::new(writers));
            Ok(())
        };
        self.mutate_system(now_us, create, |_, _, _| {}).map(drop)
    }

    /// The last writer of a row that the transaction sees at one of its snapshots.
    pub fn row_writer(
        &self,
        txn: &Txn,
        snapshot: &Snapshot,
        table: &Table,
        key: &[u8],
    ) -> Attempt<RowWriter> {
        if txn.writes.get(table, key)?.is_some() {
            return Ok(RowWriter::Own);
        }
        let name = writers_name(table.id);
        if let Some(writers) = self.table(&name, snapshot.at())? {
            if let Some(entry) = self.look_up_at(&snapshot.0, &writers, key)?
                && let ValueRef::Int(number) = entry.value(NUMBER.into())?
            {
                return Ok(RowWriter::Committed(number));
            }
            return Ok(RowWriter::Committed(annotation(&writers, SHARED_NUMBER)?));
        }
        let Some(writers) = self.table(&name, self.published())? else {
            return Ok(RowWriter::Unknown);
        };
        // The shared number stands for the row as it was when the tracking began.
        let start = self.view(Lsn(annotation(&writers, TRACKED_AFTER)? as u64));
        let mut changed = Lsn::NONE;
        descend(&start, table, key, &mut changed)?;
        Ok(match changed <= snapshot.at() {
            true => RowWriter::Committed(annotation(&writers, SHARED_NUMBER)?),
            false => RowWriter::Unknown,
        })
    }

    /// Allocates a transaction number for a commit that [`Edit::require_number`] has stopped. If none can be allocated,
    /// stops tracking the written tables instead.
    #[cold]
    pub(super) fn supply_number(&self, txn: &mut Txn, now_us: i64) -> Attempt<()> {
        // An applier on a read-only cluster must not allocate a number, because the counter is replicated from the
        // source cluster.
        if txn.applied.is_none() || !self.is_read_only_cluster()? {
            txn.number = self.next_transaction_number(now_us)?;
        }
        if txn.number.is_some() {
            return Ok(());
        }
        let untrack = |edit: &mut Edit<'_>, _: &_| {
            txn.writes
                .tables()
                .try_for_each(|table| edit.untrack_writers(table.id))
        };
        self.mutate_system(now_us, untrack, |_, _, _| {}).map(drop)
    }
}

impl Edit<'_> {
    /// The writer table of a tree, if that is tracked.
    #[inline]
    pub fn writers_of(&self, tree: ObjectId) -> Option<Arc<Table>> {
        self.effects.policy.writers.as_ref()?.get(&tree).cloned()
    }

    fn writer_tables_mut(&mut self) -> &mut WriterTables {
        Arc::make_mut(self.effects.policy.writers.get_or_insert_default())
    }

    /// Finds all writer tables in the catalog.
    pub fn read_writer_tables(&self) -> Attempt<Option<Arc<WriterTables>>> {
        let (mut tables, mut from) = (WriterTables::default(), WRITERS_PREFIX.to_owned());
        while let Some((name, _)) = first_named(self, &self.system.tables, WRITERS_PREFIX, &from)? {
            if let Ok(tree) = name[WRITERS_PREFIX.len()..].parse() {
                tables.insert(ObjectId(tree), Arc::new(self.read_table(&name)?));
            }
            from = name + " ";
        }
        Ok((!tables.is_empty()).then(|| Arc::new(tables)))
    }

    /// Drops the writer table of a tree, if it has one.
    pub fn untrack_writers(&mut self, tree: ObjectId) -> Attempt<()> {
        let Some(writers) = self.writers_of(tree) else {
            return Ok(());
        };
        self.writer_tables_mut().remove(&tree);
        self.delete_entry(&writers.name, &mut Chains::default())?;
        self.free_object(writers.id)
    }

    /// Stops a commit that writes a tracked table and has no transaction number. The number cannot be allocated here,
    /// because that may need a separate MTR.
    #[inline]
    pub(super) fn require_number(&self, txn: &Txn) -> Attempt<()> {
        if let (Some(tracked), None) = (&self.effects.policy.writers, txn.number)
            && txn
                .writes
                .tables()
                .any(|table| tracked.contains_key(&table.id))
        {
            txn.lacks_number.store(true, Ordering::Relaxed);
            return Err(Stop::WaitCommit);
        }
        Ok(())
    }

    /// Records the transaction as the writer of its rows in tracked tables.
    pub(super) fn record_writer(&mut self, txn: &Txn, writes: &Writes, number: i64) -> Attempt<()> {
        for table in writes.tables() {
            let Some(writers) = self.writers_of(table.id) else {
                continue;
            };
            let rows = || writes.of(table.id);
            let recorded =
                rows().try_for_each(|(key, write)| self.record_row(&writers, key, write, number));
            if let Err(Stop::NeedPage { .. }) = recorded {
                *txn.probes.lock() = rows()
                    .map(|(key, _)| (writers.clone(), key.clone()))
                    .collect();
            }
            recorded?;
        }
        Ok(())
    }

    pub(super) fn record_row(
        &mut self,
        writers: &Table,
        key: &[u8],
        write: &Write,
        number: i64,
    ) -> Attempt<()> {
        let found = self.find(writers, key)?;
        match (write, found.rank) {
            (Write::Delete, Ok(rank)) => self.delete_at(writers, &found, rank),
            (Write::Delete, Err(_)) => Ok(()),
            (_, Ok(rank)) => {
                let changes = encode_changes(&writers.schema, &[(NUMBER, Value::Int(number))]);
                self.update_at(writers, key, &found, rank, &changes)
            }
            (_, Err(rank)) => {
                let mut row = writers.key_values(key)?;
                row.insert(NUMBER.into(), Value::Int(number));
                self.insert_at(
                    writers,
                    key,
                    &found,
                    rank,
                    &encode_row(&writers.schema, &row),
                )
            }
        }
    }
}
