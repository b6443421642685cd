//! The internal table through which notifications reach every process of a cluster.
//!
//! A transaction adds its notifications as rows just before it commits, so they are durable exactly when its changes
//! are. It holds one lock from then until its commit has an LSN, so keys ascend in commit order, and a reader needs to
//! remember only its last key. A key is a time, which also keeps it ascending after a backtrack.

use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Attempt, LockMode, LockWaitPolicy, RangeSpec, Table, TableSpec};
use aurora_page::{DataType, KeyBuf, Schema, Value};
use aurora_session::{Database, LongValues, Transaction, Via};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_system::client::Notification;

const TABLE: &str = "aurora.internal.notifications";
/// No table has this name. The lock of the table itself would also keep out the deletion of old rows.
const APPEND_LOCK: &str = "aurora.internal.notifications.append";
/// A row takes notifications until it has this many bytes.
const ROW_BYTES: usize = 2 << 10;
/// A row is deleted when it is this old, or when so many newer ones follow it.
const RETENTION_US: i64 = 60_000_000;
const ROWS_MAX: i64 = 32_768;
/// Old rows are deleted once for this many new ones.
const TRIM_ROWS: i64 = 64;
const READ_ROWS: usize = 256;

/// The place of a row.
#[derive(Clone, Copy, Default)]
pub(super) struct Position {
    time_us: i64,
    /// Rows are numbered without gaps, so a reader can tell that it has missed some.
    number: i64,
}

/// A row: some notifications of one transaction.
pub(super) struct Batch {
    pub position: Position,
    pub database: String,
    /// The sender, the channel and the payload of each, all ended by a zero byte.
    packed: Vec<u8>,
}

impl Batch {
    fn of(row: Vec<Value>) -> Option<Batch> {
        match <[Value; 4]>::try_from(row).ok()? {
            [
                Value::Int(time_us),
                Value::Int(number),
                Value::Text(database),
                Value::Bytes(packed),
            ] => Some(Batch {
                position: Position { time_us, number },
                database,
                packed,
            }),
            _ => None,
        }
    }

    pub fn leaves_gap_after(&self, last: Position) -> bool {
        self.position.number > last.number + 1
    }

    pub fn notifications(&self) -> impl Iterator<Item = Notification> {
        let mut fields = self
            .packed
            .split(|byte| *byte == 0)
            .map(String::from_utf8_lossy);
        std::iter::from_fn(move || {
            Some(Notification {
                sender: fields.next()?.parse().ok()?,
                channel: fields.next()?.into(),
                payload: fields.next()?.into(),
            })
        })
    }
}

fn pack(notifications: &[&Notification]) -> Vec<Vec<u8>> {
    let mut rows: Vec<Vec<u8>> = Vec::new();
    for Notification {
        channel,
        payload,
        sender,
    } in notifications
    {
        let fields = format!("{sender}\0{channel}\0{payload}\0").into_bytes();
        match rows.last_mut().filter(|last| last.len() < ROW_BYTES) {
            Some(last) => last.extend(fields),
            None => rows.push(fields),
        }
    }
    rows
}

/// The queue as one transaction sees it.
pub(super) struct Queue<'a> {
    txn: &'a Transaction,
    waiter: Via<'a>,
    table: Arc<Table>,
}

impl<'a> Queue<'a> {
    /// `None` before the cluster's first notification.
    pub fn seen_by(txn: &'a Transaction, waiter: Via<'a>) -> Result<Option<Queue<'a>>> {
        let table = txn.step(waiter, |engine, txn| {
            engine.begin_statement(txn);
            engine.table_in(txn, TABLE)
        });
        Ok(table.or_sql()?.map(|table| Queue { txn, waiter, table }))
    }

    fn existing(txn: &'a Transaction, waiter: Via<'a>) -> Result<Queue<'a>> {
        let message = "the queue of notifications is newer than this transaction; run it again";
        Queue::seen_by(txn, waiter)?
            .ok_or_else(|| Error::new(SqlState::SERIALIZATION_FAILURE, message))
    }

    fn read(&self, range: &RangeSpec) -> Result<Vec<Batch>> {
        let open = self.txn.later_step(self.waiter, |engine, txn| {
            engine.range(txn, &self.table, range.clone())
        });
        let (mut cursor, mut batches) = (open.or_sql()?, Vec::new());
        while let Some(block) = self
            .txn
            .later_step(self.waiter, |engine, _| cursor.next_block(engine))
            .or_sql()?
        {
            let mut long = LongValues::default();
            let rows = self.txn.later_step(self.waiter, |engine, _| {
                let values = |row: &_| long.row(engine, cursor.at(), &self.table, row);
                block
                    .rows()?
                    .iter()
                    .map(values)
                    .collect::<Attempt<Vec<_>>>()
            });
            batches.extend(rows.or_sql()?.into_iter().filter_map(Batch::of));
        }
        Ok(batches)
    }

    fn key_of(&self, position: Position) -> Result<KeyBuf> {
        self.table.key(&[Value::Int(position.time_us)]).or_sql()
    }

    /// The position of the last row above a bound.
    fn last(&self, low: Bound<KeyBuf>) -> Result<Option<Position>> {
        let last = self.read(&RangeSpec {
            low,
            reverse: true,
            limit: Some(1),
            ..RangeSpec::default()
        })?;
        Ok(last.first().map(|batch| batch.position))
    }

    pub fn end(&self) -> Result<Position> {
        Ok(self.last(Bound::Unbounded)?.unwrap_or_default())
    }

    /// The next rows after a position. It is empty only at the end.
    pub fn after(&self, position: Position) -> Result<Vec<Batch>> {
        self.read(&RangeSpec {
            low: Bound::Excluded(self.key_of(position)?),
            limit: Some(READ_ROWS),
            ..RangeSpec::default()
        })
    }

    /// Deletes up to about `count` rows that are old, as seen from the committed row at `end`. That one stays.
    fn trim(&self, end: Position, count: usize) -> Result<()> {
        let is_old = |of: &Position| {
            of.time_us < end.time_us - RETENTION_US || of.number < end.number - ROWS_MAX
        };
        let mut last = Position::default();
        for _ in 0..count.div_ceil(READ_ROWS) {
            for batch in self.after(last)? {
                last = batch.position;
                if !is_old(&last) {
                    return Ok(());
                }
                let key = self.key_of(last)?;
                self.txn
                    .step(self.waiter, |engine, txn| {
                        engine.delete(txn, &self.table, &key)
                    })
                    .or_sql()?;
            }
        }
        Ok(())
    }
}

/// A transaction that sees every commit that has an LSN. The engine does not know that the sender waits for it, and
/// would miss a deadlock, so its waits are short.
fn begin_beside(db: &Database, waiter: Via<'_>) -> Result<Transaction> {
    Transaction::read_committed(db, waiter, Some(Duration::from_secs(10))).or_sql()
}

fn create(db: &Database, waiter: Via<'_>) -> Result<()> {
    let txn = begin_beside(db, waiter)?;
    if txn.schema(waiter).lock(TABLE).or_sql()?.is_some() {
        return Ok(());
    }
    let columns = [
        ("time_us", DataType::Int64),
        ("number", DataType::Int64),
        ("database", DataType::Text),
        ("notifications", DataType::Bytes),
    ];
    let schema = Schema::not_null(&columns, 1);
    let spec =
        TableSpec::new(schema.expect("the columns have different names, and one is the key"));
    txn.schema(waiter)
        .new_table(TABLE, spec)
        .or_sql()?
        .finish()
        .or_sql()?;
    txn.commit(waiter).or_sql().map(drop)
}

/// Adds notifications to a transaction. Other senders wait until that ends.
pub(super) fn append(
    txn: &Transaction,
    waiter: Via<'_>,
    database: &str,
    notifications: &[&Notification],
) -> Result<()> {
    let (db, rows) = (txn.database(), pack(notifications));
    txn.step(waiter, |engine, txn| {
        engine.lock_table(txn, APPEND_LOCK, LockMode::Exclusive, LockWaitPolicy::Wait)
    })
    .or_sql()?;
    if Queue::seen_by(txn, waiter)?.is_none() {
        create(db, waiter)?;
        txn.step(waiter, |engine, txn| engine.move_snapshot(txn))
            .or_sql()?;
    }
    // The sender's snapshot may be old, and at SERIALIZABLE its read of the queue would conflict with every other
    // sender.
    let beside = begin_beside(db, waiter)?;
    let (own, newest) = (
        Queue::existing(txn, waiter)?,
        Queue::existing(&beside, waiter)?,
    );
    let committed = newest.end()?;
    let unseen = Bound::Excluded(own.key_of(committed)?);
    // A transaction of the Python API appends after each statement.
    let mut last = own.last(unseen)?.unwrap_or(committed);
    if last.number % TRIM_ROWS + rows.len() as i64 >= TRIM_ROWS {
        newest.trim(committed, 2 * rows.len())?;
        // The sender's own commit reports a failure of storage, and the next trim takes the rows that stay.
        let _ = beside.commit(waiter);
    }
    let now_us = db.cluster().or_sql()?.now_us();
    for packed in rows {
        last = Position {
            time_us: now_us.max(last.time_us + 1),
            number: last.number + 1,
        };
        let row = vec![
            Value::Int(last.time_us),
            Value::Int(last.number),
            Value::Text(database.to_owned()),
            Value::Bytes(packed),
        ];
        txn.step(waiter, |engine, txn| {
            engine.insert(txn, &own.table, row.clone())
        })
        .or_sql()?;
    }
    Ok(())
}
