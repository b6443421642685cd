//! The numbers that SQL shows as transaction IDs.
//!
//! A transaction gets one only when it asks. The owner draws all of them from the counter of an empty internal table,
//! so they ascend across processes, and never repeat after a crash.

use aurora_engine::TableSpec;
use aurora_page::{DataType, Schema};

use crate::call::{AtOwner, owner_calls};
use crate::error::Result;
use crate::step::Waiter;
use crate::transaction::{Options, Transaction};

const TABLE: &str = "aurora.internal.transactions";
/// Lower IDs have special meanings in PostgreSQL's catalog.
const FIRST: i64 = 4;

owner_calls! {
    Write NextTransactionNumber {} -> i64 = |at| next_auto_value(at)?;
}

fn next_auto_value(at: AtOwner<'_>) -> Result<i64> {
    let table = loop {
        match at
            .db
            .step(at, |engine| engine.table(TABLE, engine.published()))?
        {
            Some(table) => break table,
            None => create_counter(at)?,
        }
    };
    let now_us = at.db.cluster()?.now_us();
    let number = at.db.step(at, |engine| {
        engine.next_auto_value(&table, i64::MAX, now_us)
    })?;
    Ok(number.unwrap_or(i64::MAX))
}

fn create_counter(at: AtOwner<'_>) -> Result<()> {
    let txn = Transaction::read_committed(at.db, at, Options::default().lock_timeout)?;
    if txn.schema(at).lock(TABLE)?.is_some() {
        return Ok(());
    }
    let schema =
        Schema::not_null(&[("number", DataType::Int64)], 1).expect("its only column is the key");
    let spec = TableSpec {
        auto: Some(0),
        ..TableSpec::new(schema)
    };
    let table = txn.schema(at).new_table(TABLE, spec)?;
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
        self.db.cluster()?.check_writable()?;
        let next = self.db.call(waiter, NextTransactionNumber {})?;
        Ok(*self.number.get_or_init(|| next))
    }

    /// Whether [`Transaction::number`] has assigned one.
    pub fn has_number(&self) -> bool {
        self.number.get().is_some()
    }
}
