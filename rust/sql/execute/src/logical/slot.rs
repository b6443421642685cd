//! The stored form of a replication slot: a row of an internal table that the change log leaves out.

use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Attempt, LOG_SLOTS, LogHold, Table, TableSpec, slot_schema};
use aurora_page::{Value, ValueRef};
use aurora_session::{ChangeReader, Database, Host, LocalSource, LogFault, Transaction, Via};
use aurora_sql_catalog::error::OrSql;
use serde::{Deserialize, Serialize};

use super::history::History;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Slot {
    /// The columns that the engine reads. The position is 0 once a backtrack has invalidated the slot.
    #[serde(skip)]
    pub hold: LogHold,
    pub plugin: String,
    pub is_temporary: bool,
    /// These two are only shown: no transaction is ever prepared, and every slot survives a failover.
    pub two_phase: bool,
    pub failover: bool,
    /// The LSN up to which its consumer has all changes. It is at or after the end of the position.
    pub confirmed: u64,
    /// The connection that has taken it last, and when that last stored it.
    pub pid: i32,
    pub stored_us: i64,
    /// The catalog at its position.
    pub history: History,
}

/// Why a slot can give no more changes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    /// Its changes were purged, or the log was switched off.
    Removed,
    Undone,
}

impl Loss {
    /// The loss that an error of a reader stands for, if any.
    pub(super) fn of(error: &Error) -> Option<Loss> {
        match std::error::Error::source(error)?.downcast_ref()? {
            aurora_session::Error::ChangeLog(LogFault::Rewound { .. }) => Some(Loss::Undone),
            aurora_session::Error::ChangeLog(LogFault::Purged { .. } | LogFault::Off) => {
                Some(Loss::Removed)
            }
            _ => None,
        }
    }

    pub(super) fn error(self, slot: &str) -> Error {
        let cause = match self {
            Loss::Removed => {
                "the changes that it needs were removed: it was behind by more than its limit, or the change log was switched off"
            }
            Loss::Undone => "a backtrack has undone changes that its consumer has got",
        };
        let message = format!("can no longer access replication slot \"{slot}\"");
        Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
            .with_detail(format!(
                "This replication slot has been invalidated because {cause}."
            ))
            .with_hint("drop the slot, create it again, and copy the data again")
    }
}

/// A reader after a position. It fails if the log does not continue there.
pub(super) fn reader_after(db: &Database, host: &dyn Host, position: u64) -> Result<ChangeReader> {
    let source = Box::new(LocalSource(db.clone(), None));
    ChangeReader::open(source, Some(position), &|| host.check_interrupt().is_err()).or_sql()
}

/// The loss of a consumer at a position, if the log does not continue there.
pub(super) fn loss_at(db: &Database, host: &dyn Host, position: u64) -> Result<Option<Loss>> {
    if position == 0 {
        return Ok(Some(Loss::Undone));
    }
    match reader_after(db, host, position) {
        Ok(_) => Ok(None),
        Err(error) => Loss::of(&error).map(Some).ok_or(error),
    }
}

impl Slot {
    pub fn name(&self) -> &str {
        &self.hold.name
    }

    pub(super) fn of(row: &[Value]) -> Option<Slot> {
        let [name, cluster, position, limit, Value::Text(state)] = row else {
            return None;
        };
        Some(Slot {
            hold: LogHold::of([name, cluster, position, limit].map(Value::as_ref))?,
            ..serde_json::from_str::<Slot>(state).ok()?
        })
    }

    /// Whether rows have this slot exactly as it is.
    pub(super) fn is_among(&self, rows: &[Slot]) -> bool {
        (rows.iter()).any(|other| other.name() == self.name() && other.row() == self.row())
    }

    pub(super) fn row(&self) -> Vec<Value> {
        vec![
            Value::Text(self.hold.name.clone()),
            Value::Text(self.hold.cluster.clone()),
            Value::Int(self.hold.position as i64),
            Value::Int(self.hold.limit_bytes as i64),
            Value::Text(serde_json::json!(self).to_string()),
        ]
    }
}

/// The table of slots, as one transaction sees it.
pub(super) struct SlotTable<'a> {
    txn: Transaction,
    table: Arc<Table>,
    waiter: Via<'a>,
}

impl<'a> SlotTable<'a> {
    fn seen_by(txn: Transaction, waiter: Via<'a>) -> Result<Option<SlotTable<'a>>> {
        let table = txn.step(waiter, |engine, txn| engine.table_in(txn, LOG_SLOTS));
        Ok(table
            .or_sql()?
            .map(|table| SlotTable { txn, table, waiter }))
    }

    /// Creates the table if it is missing.
    pub fn for_change(db: &Database, host: &'a dyn Host) -> Result<SlotTable<'a>> {
        let waiter = Via(host);
        let begin = || Transaction::read_committed(db, waiter, None).or_sql();
        loop {
            if let Some(table) = SlotTable::seen_by(begin()?, waiter)? {
                return Ok(table);
            }
            let txn = begin()?;
            let schema = slot_schema().expect("the columns have different names");
            db.allow_format_17(waiter).or_sql()?;
            (txn.schema(waiter)
                .ensure_table(LOG_SLOTS, &TableSpec::new(schema)))
            .or_sql()?;
            txn.commit(waiter).or_sql()?;
        }
    }

    /// All rows in the newest durable state, in the order of their names.
    pub fn all(db: &Database, host: &'a dyn Host) -> Result<Vec<Slot>> {
        let (view, _) = Transaction::view(db.clone(), Via(host), None, None).or_sql()?;
        SlotTable::seen_by(view, Via(host))?.map_or(Ok(Vec::new()), |table| table.slots())
    }

    pub fn slots(&self) -> Result<Vec<Slot>> {
        let mut slots = Vec::new();
        let visited = self
            .txn
            .schema(self.waiter)
            .visit_rows(&self.table, &mut |row| {
                slots.push(Slot::of(&row));
                Ok(())
            });
        visited.or_sql()?;
        let fault =
            "a replication slot cannot be read; open the cluster with the release that wrote it";
        let slots = slots.into_iter().collect::<Option<_>>();
        slots.ok_or_else(|| Error::new(SqlState::DATA_CORRUPTED, fault))
    }

    pub fn has_rows(&self) -> Result<bool> {
        Ok(!self.slots()?.is_empty())
    }

    /// The stored position of a slot.
    pub fn position_of(&self, name: &str) -> Result<Option<u64>> {
        let key = self.table.key(&[Value::Text(name.to_owned())]).or_sql()?;
        let position = self
            .txn
            .step(self.waiter, |engine, txn| -> Attempt<Option<u64>> {
                let Some(row) = engine.get(txn, &self.table, &key)? else {
                    return Ok(None);
                };
                Ok(match row.value(2)? {
                    ValueRef::Int(position) => Some(position as u64),
                    _ => None,
                })
            });
        position.or_sql()
    }

    pub fn put(&self, slot: &Slot) -> Result<()> {
        let put = self.txn.step(self.waiter, |engine, txn| {
            engine.upsert(txn, &self.table, slot.row())
        });
        put.or_sql().map(drop)
    }

    pub fn delete(&self, name: &str) -> Result<()> {
        let key = self.table.key(&[Value::Text(name.to_owned())]).or_sql()?;
        let deleted = self.txn.step(self.waiter, |engine, txn| {
            engine.delete(txn, &self.table, &key)
        });
        deleted.or_sql().map(drop)
    }

    pub fn commit(self) -> Result<()> {
        self.txn.commit(self.waiter).or_sql().map(drop)
    }
}

/// Drops the slots of a database, in the transaction that drops that.
pub fn drop_slots_of(database_oid: u32, txn: &Transaction, waiter: Via<'_>) -> Result<()> {
    let all = SlotTable::all(txn.database(), waiter.0)?;
    for slot in all
        .iter()
        .filter(|of| of.history.database_oid == database_oid)
    {
        let table = txn.step(waiter, |engine, txn| engine.table_in(txn, LOG_SLOTS));
        if let Some(table) = table.or_sql()? {
            let key = table.key(&[Value::Text(slot.name().to_owned())]).or_sql()?;
            (txn.step(waiter, |engine, txn| engine.delete(txn, &table, &key))).or_sql()?;
        }
    }
    Ok(())
}
