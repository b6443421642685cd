//! The numbers that SQL shows as transaction IDs.
//!
//! A transaction gets one when it asks, after the first write in a block of PostgreSQL's dialect, or when it commits to a
//! table whose `xmin` is in use. The owner draws them from the counter of an empty internal table, so they ascend across
//! processes, and never repeat after a crash.
//!
//! Most clusters never ask for a number, and so have no counter. Until one does, the owner's own transactions get
//! *early numbers* from memory, and the counter starts above those.

use std::sync::atomic::{AtomicI64, Ordering};

use aurora_engine::{Attempt, Stop, TRANSACTION_COUNTER, TableSpec};
use aurora_page::{DataType, Lsn, ObjectId, Schema};

use crate::call::{AtOwner, owner_calls};
use crate::error::Result;
use crate::step::Waiter;
use crate::transaction::{Options, Transaction};

/// Lower IDs have special meanings in PostgreSQL's catalog.
const FIRST: i64 = 4;

/// How many early numbers were given. It is the bitwise complement of that once no more may be.
#[derive(Default)]
pub(crate) struct EarlyNumbers(AtomicI64);

impl EarlyNumbers {
    fn next(&self) -> Option<i64> {
        let count = |given: i64| (given >= 0).then_some(given + 1);
        let given = (self.0).fetch_update(Ordering::Relaxed, Ordering::Relaxed, count);
        given.ok().map(|given| FIRST + given)
    }

    /// Gives no more, and returns the first number that it has not given.
    fn close(&self) -> i64 {
        let close = |given: i64| (given >= 0).then_some(!given);
        match (self.0).fetch_update(Ordering::Relaxed, Ordering::Relaxed, close) {
            Ok(given) => FIRST + given,
            Err(closed) => FIRST + !closed,
        }
    }
}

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
    table.start_numbers(at.db.early_numbers().close())?;
    table.finish()?;
    txn.commit(at).map(drop)
}

impl Transaction {
    /// Its number in the cluster. The first call assigns it.
    pub fn number(&self, waiter: impl Waiter) -> Result<i64> {
        let Some(number) = self.assigned_number() else {
            return Ok(self.assign_number(waiter, self.unused_number(waiter)?));
        };
        if self.has_early_number.load(Ordering::Relaxed) {
            // This creates the counter, so that no transaction gets the same number after a restart.
            self.unused_number(waiter)?;
            self.has_early_number.store(false, Ordering::Relaxed);
        }
        Ok(number)
    }

    fn assign_number(&self, waiter: impl Waiter, next: i64) -> i64 {
        let number = *self.number.get_or_init(|| next);
        if let Ok(txn) = waiter.lock(&self.state).open(&self.db) {
            txn.set_number(number);
        }
        number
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

    /// Assigns its number if it has written and has none, so that numbers follow the order of first writes. Returns
    /// the number that it has assigned.
    pub fn number_after_write(&self, waiter: impl Waiter) -> Result<Option<i64>> {
        if self.number.get().is_some()
            || !self.has_written(waiter)?
            || self.db.cluster()?.check_writable().is_err()
        {
            return Ok(None);
        }
        let counter = self.later_step(waiter, |engine, _| {
            engine.table(TRANSACTION_COUNTER, engine.published())
        })?;
        if counter.is_none() {
            // Only the owner knows where the counter will start.
            if self.db.is_member() {
                return Ok(None);
            }
            if let Some(early) = self.db.early_numbers().next() {
                self.has_early_number.store(true, Ordering::Relaxed);
                return Ok(Some(self.assign_number(waiter, early)));
            }
        }
        self.number(waiter).map(Some)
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

    /// Its number, if it has one. Unlike [`Transaction::number`], this never writes or waits.
    pub fn assigned_number(&self) -> Option<i64> {
        self.number.get().copied()
    }
}
