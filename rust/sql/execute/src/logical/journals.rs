//! Has transactions keep journals from before the first slot's position until the last slot is dropped.
//!
//! The switch is an annotation of the change log ([`Order`]), and its lock orders those who set it. A slot's row is
//! stored before its creator looks at the switch, so nobody turns that off afterwards.

use std::time::Duration;

use aurora_datum::{Result, SqlState};
use aurora_engine::{JOURNAL_LOCK, LOG_ENTRIES, LockEntry, LockMode, Order, SchemaChange, Subject};
use aurora_session::{Database, Host, Transaction, Via, admin};
use aurora_sql_catalog::error::OrSql;
use aurora_sql_syntax::error::fail;

use super::slot::SlotTable;

/// The wait for open transactions looks again after a pause, which doubles between these limits.
const PAUSE_MIN: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(64);

/// The switch as a transaction sees it.
pub(super) fn order_in(txn: &Transaction, host: &dyn Host) -> Result<Option<Order>> {
    let entries = txn.step(Via(host), |engine, txn| engine.table_in(txn, LOG_ENTRIES));
    Ok(entries.or_sql()?.as_deref().and_then(Order::of))
}

fn begin(db: &Database, host: &dyn Host) -> Result<Transaction> {
    Transaction::read_committed(db, Via(host), None).or_sql()
}

/// Sets the switch to what `choose` makes of it, and returns that. Without a change log, it stays off.
fn switch(
    db: &Database,
    host: &dyn Host,
    choose: &dyn Fn(Option<Order>) -> Result<Option<Order>>,
) -> Result<Option<Order>> {
    let txn = begin(db, host)?;
    let editor = txn.schema(Via(host));
    let Some(entries) = editor.lock(LOG_ENTRIES).or_sql()? else {
        return Ok(None);
    };
    let old = Order::of(&entries);
    let new = choose(old)?;
    if new != old {
        let text = new.map(|order| order.text().to_owned());
        let change = SchemaChange::Annotate(Subject::Table, Order::LABEL.to_owned(), text);
        editor.change(LOG_ENTRIES, &change).or_sql()?;
        txn.commit(Via(host)).or_sql()?;
    }
    Ok(new)
}

/// Whether the holder of a lock may have changed rows.
fn shows_writer(lock: &LockEntry) -> bool {
    use LockMode::{
        AccessExclusive, Exclusive, ExclusiveButReads, Redefine, ShareRowExclusive, Write,
    };
    let allows_writes = matches!(
        lock.mode,
        Write | ShareRowExclusive | ExclusiveButReads | Exclusive | AccessExclusive | Redefine
    );
    lock.blockers.is_empty() && (allows_writes || lock.name.table == JOURNAL_LOCK)
}

/// Waits for the end of the transactions that may have changed rows by now, apart from the caller's `own`.
fn await_writers(db: &Database, host: &dyn Host, own: Option<u64>) -> Result<()> {
    let listed = begin(db, host)?.schema(Via(host)).tables().or_sql()?;
    let mut tables = Vec::from_iter(listed.iter().map(|table| table.name.clone()));
    tables.push(JOURNAL_LOCK.to_owned());
    let (mut awaited, mut pause) = (None::<Vec<u64>>, PAUSE_MIN);
    loop {
        let tables = tables.clone();
        let locks = db.call(Via(host), admin::LockEntries { tables }).or_sql()?;
        let writers = (locks.iter().filter(|lock| shows_writer(lock))).map(|lock| lock.txn.0);
        let is_awaited =
            |txn: &u64| Some(*txn) != own && awaited.as_ref().is_none_or(|all| all.contains(txn));
        let left = Vec::from_iter(writers.filter(is_awaited));
        let waits_for_caller = |lock: &LockEntry| {
            left.contains(&lock.txn.0) && lock.blockers.iter().any(|txn| Some(txn.0) == own)
        };
        if left.is_empty() {
            return Ok(());
        } else if locks.iter().any(waits_for_caller) {
            let message = "deadlock detected: the slot waits for a transaction that waits for this one; create it in a transaction of its own";
            return fail(SqlState::DEADLOCK_DETECTED, message);
        }
        awaited = Some(left);
        host.check_interrupt().or_sql()?;
        std::thread::sleep(pause);
        pause = PAUSE_MAX.min(2 * pause);
    }
}

/// Returns once every later commit has a journal. `own` is the id of the caller's transaction.
pub(super) fn require(db: &Database, host: &dyn Host, own: Option<u64>) -> Result<()> {
    if switch(db, host, &|old| Ok(old.or(Some(Order::Wanted))))? == Some(Order::Wanted) {
        await_writers(db, host, own)?;
        switch(db, host, &|old| Ok(old.and(Some(Order::Required))))?;
    }
    Ok(())
}

/// The same without a wait, after a backtrack. No transaction from before that can commit.
pub(super) fn require_at_once(db: &Database, host: &dyn Host) -> Result<()> {
    switch(db, host, &|_| Ok(Some(Order::Required))).map(drop)
}

/// Ends the journals if there is no slot.
pub(super) fn end_if_unused(db: &Database, host: &dyn Host) -> Result<()> {
    let is_used = || SlotTable::for_change(db, host)?.has_rows();
    if order_in(&begin(db, host)?, host)?.is_some() && !is_used()? {
        switch(db, host, &|old| Ok(if is_used()? { old } else { None }))?;
    }
    Ok(())
}
