//! The system column `xmin`, which is looked up by the row's key.
//!
//! It must belong to the version of the row that the statement has read, although locks move the transaction's snapshot.
//! So it is read at the statement's first snapshot, except in the rows that the statement has locked or written.

use std::sync::Arc;

use aurora_datum::custom::Xid;
use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_engine::{RowWriter, Snapshot};
use aurora_page::{KeyBuf, ObjectId};
use aurora_session::ForkSafe;
use aurora_sql_catalog::SqlTable;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_plan::Slot;
use rustc_hash::FxHashMap;

use super::env::Env;
use super::lock::key_in_slots;
use super::rows::Reservation;

/// The versions of rows that a statement sees.
#[derive(Default)]
pub(super) struct RowVersions {
    snapshot: Option<Arc<ForkSafe<Snapshot>>>,
    /// The writers of locked and written rows, by the first slot of their relation and their key.
    newer: FxHashMap<(Slot, KeyBuf), RowWriter>,
    /// The same for the target of a change, which is done with each row before it locks the next.
    present: FxHashMap<Slot, (KeyBuf, RowWriter)>,
    /// The ID of unknown writers. No other statement shows it, so their rows count as changed.
    unknown: Option<i64>,
}

/// Explains the error of a read-only instance.
fn refused(error: Error, on_replica: fn() -> Error) -> Error {
    match error.state() == SqlState::READ_ONLY_SQL_TRANSACTION {
        true => on_replica(),
        false => error,
    }
}

fn first_use() -> Error {
    Error::unsupported("the first use of a table's xmin on a read-only instance")
        .with_hint("select xmin from the table on the writer, then start a new transaction here")
}

impl Env<'_, '_> {
    /// Whether the statement names the `xmin` of a table.
    #[inline]
    pub fn reads_xmin(&self, table: &SqlTable) -> bool {
        self.run.statement.needs.xmin_of.contains(&table.table().id)
    }

    /// Called whenever the statement begins to read its rows.
    pub fn prepare_xmin(&self) -> Result<()> {
        let trees = &self.run.statement.needs.xmin_of;
        if trees.is_empty() {
            return Ok(());
        }
        for tree in trees {
            let tracked = self.run.transaction()?.track_writers(self.waiter, *tree);
            self.waiter
                .finish(tracked)
                .map_err(|error| refused(error, first_use))?;
        }
        let snapshot = self.step(|_, txn| Ok(txn.hold_snapshot()))?;
        *self.run.versions.lock() = RowVersions {
            snapshot: Some(Arc::new(ForkSafe::new(snapshot))),
            ..RowVersions::default()
        };
        Ok(())
    }

    /// Notes that `slots` hold the newest version of a row, which is locked.
    pub fn note_locked_version(
        &mut self,
        table: &SqlTable,
        slots: &[Slot],
        key: &[u8],
    ) -> Result<()> {
        let writer = self.at_newest(|env| {
            env.step(|engine, txn| engine.row_writer(txn, &txn.hold_snapshot(), table.table(), key))
        })?;
        self.note_version((slots[0], KeyBuf::from_slice(key)), writer)
    }

    /// Notes that `slots` hold a row as the statement will write it.
    pub fn note_written_version(&mut self, table: &SqlTable, slots: &[Slot]) -> Result<()> {
        match key_in_slots(self, table, slots)? {
            Some(key) => self.note_version((slots[0], key), RowWriter::Own),
            None => Ok(()),
        }
    }

    fn note_version(&mut self, row: (Slot, KeyBuf), writer: RowWriter) -> Result<()> {
        let run = self.run;
        if run
            .changes()
            .any(|change| change.target.slots.contains(&row.0))
        {
            run.versions.lock().present.insert(row.0, (row.1, writer));
            return Ok(());
        }
        let bytes = size_of_val(&row) + row.1.len() + size_of::<RowWriter>();
        if run.versions.lock().newer.insert(row, writer).is_some() {
            return Ok(());
        }
        let reserved = &mut self.caches.versions;
        reserved
            .get_or_insert_with(|| Reservation::new(&run.memory))
            .grow(bytes)
    }

    /// The value of [`aurora_sql_plan::XMIN_FUNCTION`].
    pub fn xmin(&self, arguments: &[Datum]) -> Result<Datum> {
        let misused = || Error::unsupported("calling this function").with_hint("select xmin");
        let [Datum::Int(tree), Datum::Int(relation), key @ ..] = arguments else {
            return Err(misused());
        };
        let mut tables = self.run.statement.tables.iter();
        let table = tables.find(|of| of.table().id == ObjectId(*tree as u64));
        let table = table.filter(|_| !key.is_empty()).ok_or_else(misused)?;
        let parts = table.table().schema.key().iter().zip(key);
        let values =
            parts.map(|(part, datum)| table.columns[usize::from(part.column)].to_value(datum));
        let values = values.collect::<Result<Vec<_>>>()?;
        let row = (*relation as Slot, table.table().key(&values).or_sql()?);
        let (newer, snapshot) = {
            let versions = self.run.versions.lock();
            let present = versions.present.get(&row.0).filter(|of| of.0 == row.1);
            let newer = present.map(|of| &of.1).or_else(|| versions.newer.get(&row));
            (newer.copied(), versions.snapshot.clone())
        };
        let snapshot = snapshot.ok_or_else(misused)?;
        let writer = match newer {
            Some(writer) => writer,
            None => {
                self.step(|engine, txn| engine.row_writer(txn, &snapshot, table.table(), &row.1))?
            }
        };
        let id = match writer {
            RowWriter::Own => self.transaction_id()?,
            RowWriter::Committed(id) => id,
            RowWriter::Unknown => self.unused_id(first_use)?,
        };
        Ok(Datum::custom(Xid(id as u32)))
    }

    /// How many IDs were assigned between this one and the transaction's own, or else the statement's start.
    pub fn age(&self, id: Xid) -> Result<Datum> {
        if let Some(age) = id.special_age() {
            return Ok(Datum::Int(age));
        }
        let now = match self.run.transaction()?.has_number() {
            true => self.transaction_id()?,
            false => self.unused_id(|| {
                Error::unsupported("the age of a transaction ID on a read-only instance")
                    .with_hint("ask the writer")
            })?,
        };
        Ok(Datum::Int(
            (now as u32).wrapping_sub(id.0).cast_signed().into(),
        ))
    }

    /// An ID that no transaction has. It is the same throughout the statement.
    fn unused_id(&self, on_replica: fn() -> Error) -> Result<i64> {
        if let Some(id) = self.run.versions.lock().unknown {
            return Ok(id);
        }
        let drawn = self.run.transaction()?.unused_number(self.waiter);
        let id = self
            .waiter
            .finish(drawn)
            .map_err(|error| refused(error, on_replica))?;
        Ok(*self.run.versions.lock().unknown.get_or_insert(id))
    }
}
