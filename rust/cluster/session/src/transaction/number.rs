//! The numbers that SQL shows as transaction IDs.
//!
//! A transaction gets one only when it asks, or writes a table whose `xmin` is in use. The owner draws all of them from
//! the counter of an empty internal table, so they ascend across processes, and never repeat after a crash.

use std::sync::atomic::Ordering;

use aurora_engine::{Attempt, Stop, TRANSACTION_COUNTER, TableSpec};
use aurora_page::{DataType, Lsn, ObjectId, Schema};

use crate::call::{AtOwner, owner_calls};
use crate::error::Result;
use crate::step::Waiter;
use crate::transaction::{Options, Transaction};

/// Lower IDs have special meanings in PostgreSQL's catalog.
const FIRST: i64 = 4;

owner_calls! {
    Write NextTransactionNumber {} -> i64 = |at| next_number(at)?;
    Write TrackWriters { tree: ObjectId } -> Lsn = |at| track_writers(at, tree)?;
}

fn next_number(at: AtOwner<'_>) -> Result<i64> {
    let now_us = at.db.cluster()?.now_us();
    loop {
        match at
            .db
            .step(at, |engine| engine.next_transaction_number(now_us))?
        {
            Some(number) => return Ok(number),
            None => create_counter(at)?,
        }
    }
}

/// Returns a durable LSN at which the tracking has begun.
fn track_writers(at: AtOwner<'_>, tree: ObjectId) -> Result<Lsn> {
    let (shared, now_us) = (next_number(at)?, at.db.cluster()?.now_us());
    at.cluster.allow_row_writers()?;
    at.db
        .step(at, |engine| engine.track_writers(tree, shared, now_us))?;
    let begun = at.cluster.engine().published();
    at.db.wait_durable(at, begun).map(|()| begun)
}

fn create_counter(at: AtOwner<'_>) -> Result<()> {
    let txn = Transaction::read_committed(at.db, at, Options::default().lock_timeout)?;
    if txn.schema(at).lock(TRANSACTION_COUNTER)?.is_some() {
        return Ok(());
    }
    let schema =
        Schema::not_null(&[("number", DataType::Int64)], 1).expect("its only column is the key");
    let spec = TableSpec {
        auto: Some(0),
        ..TableSpec::new(schema)
    };
    let table = txn.schema(at).new_table(TRANSACTION_COUNTER, spec)?;
    table.start_numbers(FIRST)?;
    table.finish()?;
    txn.commit(at).map(drop)
}

impl Transaction {
    /// Its number in the cluster. The first call assigns it.
    pub fn number(&self, waiter: impl Waiter) -> Result<i64> {
        if let Some(number) = self.number.get() {
            return Ok(*number);
        }
        let next = self.unused_number(waiter)?;
        let number = *self.number.get_or_init(|| next);
        if let Ok(txn) = waiter.lock(&self.state).open(&self.db) {
            txn.set_number(number);
        }
        Ok(number)
    }

    /// Notes that it has locked a row, which counts for [`Transaction::has_written`].
    #[inline]
    pub fn note_locked_row(&self) {
        self.has_locked_row.store(true, Ordering::Relaxed);
    }

    /// Whether it has done something for which PostgreSQL assigns a number.
    pub fn has_written(&self, waiter: impl Waiter) -> Result<bool> {
        Ok(self.has_locked_row.load(Ordering::Relaxed)
            || self.later_step(waiter, |_, txn| {
                Attempt::Ok(txn.edits() > 0 || !txn.commits_nothing(None))
            })?)
    }

    /// Draws a number that no transaction has.
    pub fn unused_number(&self, waiter: impl Waiter) -> Result<i64> {
        self.db.cluster()?.check_writable()?;
        self.db.call(waiter, NextTransactionNumber {})
    }

    /// Makes all later commits record their numbers for the rows that they write in a tree. A rollback does not undo it.
    pub fn track_writers(&self, waiter: impl Waiter, tree: ObjectId) -> Result<()> {
        if self.later_step(waiter, |engine, _| engine.tracks_writers(tree))? {
            return Ok(());
        }
        self.db.cluster()?.check_writable()?;
        let mut begun = Some(self.db.call(waiter, TrackWriters { tree })?);
        // The transaction may run on a replica in the writer's process.
        self.later_step(waiter, |engine, _| match begun.take() {
            Some(lsn) if engine.published() < lsn => Err(Stop::WaitLsn(lsn)),
            _ => Ok(()),
        })
    }

    /// Whether [`Transaction::number`] has assigned one.
    pub fn has_number(&self) -> bool {
        self.number.get().is_some()
    }
}
