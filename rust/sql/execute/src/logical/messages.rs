//! The messages of `pg_logical_emit_message`. Each is a row of an internal table, so the change log has it in its
//! transaction. Nobody reads the table, and later messages delete the committed rows.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use aurora_datum::{Error, Result, SqlState};
use aurora_engine::{Table, TableSpec};
use aurora_page::{DataType, Schema, Value};
use aurora_session::{Database, Host, Transaction, Via};
use aurora_sql_catalog::error::OrSql;

pub(super) const MESSAGES_TABLE: &str = "aurora.internal.messages";
/// The database of the message that a backtrack leaves in the log.
pub(super) const BACKTRACK_MARK: u32 = 0;
/// The committed rows are deleted once in so many messages, and before each large one.
const TRIM_EVERY: i64 = 64;
const LARGE_BYTES: usize = 64 << 10;

/// Orders the messages of one transaction.
static NEXT_NUMBER: AtomicI64 = AtomicI64::new(0);

#[derive(Clone, Copy)]
pub struct Message<'m> {
    /// The OID of its database.
    pub database: u32,
    pub is_transactional: bool,
    pub prefix: &'m str,
    pub content: &'m [u8],
}

impl<'m> Message<'m> {
    pub(super) fn of(row: &'m [Value]) -> Option<Message<'m>> {
        use Value::{Bool, Bytes, Int, Text};
        let [
            _,
            _,
            Int(database),
            Bool(is_transactional),
            Text(prefix),
            Bytes(content),
        ] = row
        else {
            return None;
        };
        Some(Message {
            database: *database as u32,
            is_transactional: *is_transactional,
            prefix,
            content,
        })
    }
}

fn table_in(txn: &Transaction, waiter: Via<'_>) -> Result<Option<Arc<Table>>> {
    (txn.later_step(waiter, |engine, txn| engine.table_in(txn, MESSAGES_TABLE))).or_sql()
}

/// A transaction of its own. The mark of a backtrack is written to a read-only cluster too.
fn begin(db: &Database, waiter: Via<'_>, is_mark: bool) -> Result<Transaction> {
    let txn = Transaction::read_committed(db, waiter, None).or_sql()?;
    if is_mark {
        txn.become_applier(&|| false).or_sql()?;
    }
    Ok(txn)
}

/// Creates the table, unless it exists.
pub(super) fn create_table(db: &Database, waiter: Via<'_>, is_mark: bool) -> Result<()> {
    let txn = begin(db, waiter, is_mark)?;
    if table_in(&txn, waiter)?.is_some() {
        return Ok(());
    }
    let columns = [
        ("sender", DataType::Int64),
        ("number", DataType::Int64),
        ("database", DataType::Int64),
        ("is_transactional", DataType::Bool),
        ("prefix", DataType::Text),
        ("content", DataType::Bytes),
    ];
    let schema = Schema::not_null(&columns, 2).expect("the columns have different names");
    db.allow_format_17(waiter).or_sql()?;
    (txn.schema(waiter)
        .ensure_table(MESSAGES_TABLE, &TableSpec::new(schema)))
    .or_sql()?;
    txn.commit(waiter).or_sql().map(drop)
}

fn trim(db: &Database, waiter: Via<'_>, table: &Arc<Table>) -> aurora_session::Result<()> {
    let (txn, mut keys) = (Transaction::read_committed(db, waiter, None)?, Vec::new());
    txn.schema(waiter).visit_rows(table, &mut |row| {
        keys.push(table.key_of(&row)?);
        Ok(())
    })?;
    for key in keys {
        txn.step(waiter, |engine, txn| engine.delete(txn, table, &key))?;
    }
    txn.commit(waiter).map(drop)
}

fn insert(
    txn: &Transaction,
    waiter: Via<'_>,
    table: &Arc<Table>,
    message: Message<'_>,
) -> Result<()> {
    let number = NEXT_NUMBER.fetch_add(1, Ordering::Relaxed);
    if number % TRIM_EVERY == 0 || message.content.len() >= LARGE_BYTES {
        // The next trim takes the rows that stay.
        let _ = trim(txn.database(), waiter, table);
    }
    // No other process has had the same pair, and a transaction's messages sort in the order of their calls.
    let now_us = txn.database().cluster().or_sql()?.now_us();
    let sender = txn.id().unwrap_or(0) ^ (u64::from(std::process::id()) << 40);
    let row = vec![
        Value::Int(sender as i64),
        Value::Int(now_us.wrapping_add(number)),
        Value::Int(message.database.into()),
        Value::Bool(message.is_transactional),
        Value::Text(message.prefix.to_owned()),
        Value::Bytes(message.content.to_vec()),
    ];
    (txn.later_step(waiter, |engine, txn| engine.insert(txn, table, row.clone()))).or_sql()?;
    Ok(())
}

/// Commits a message at once.
pub(super) fn emit_alone(db: &Database, host: &dyn Host, message: Message<'_>) -> Result<()> {
    let (waiter, is_mark) = (Via(host), message.database == BACKTRACK_MARK);
    create_table(db, waiter, is_mark)?;
    let txn = begin(db, waiter, is_mark)?;
    emit_in(&txn, waiter, message)?;
    txn.commit(waiter).or_sql().map(drop)
}

fn emit_in(txn: &Transaction, waiter: Via<'_>, message: Message<'_>) -> Result<()> {
    let table = table_in(txn, waiter)?.ok_or_else(|| {
        let fault = "the table of logical messages is newer than this transaction; run it again";
        Error::new(SqlState::SERIALIZATION_FAILURE, fault)
    })?;
    insert(txn, waiter, &table, message)
}

/// Sends a message with the commit of `txn` if it is transactional, or else at once.
pub fn emit_message(txn: &Transaction, host: &dyn Host, message: Message<'_>) -> Result<()> {
    let (db, waiter) = (txn.database(), Via(host));
    if !message.is_transactional {
        return emit_alone(db, host, message);
    }
    if table_in(txn, waiter)?.is_none() {
        create_table(db, waiter, false)?;
        db.catch_up(waiter).or_sql()?;
        (txn.later_step(waiter, |engine, txn| engine.move_snapshot(txn))).or_sql()?;
    }
    emit_in(txn, waiter, message)
}
