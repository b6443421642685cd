//! The rows that a cursor with FOR UPDATE has locked.
//!
//! PostgreSQL locks each row when it is fetched, and skips one that the transaction has changed by then. Here all rows are
//! locked at the start, so the cursor keeps their keys and skips the same rows.

use std::sync::{Arc, Weak};

use aurora_datum::{Datum, Result, row_id};
use aurora_engine::{Attempt, OwnChange, Txn};
use aurora_page::KeyBuf;
use aurora_session::{Engine, Transaction};

use super::outcome::Outcome;
use crate::catalog::SqlTable;
use crate::error::OrSql;
use crate::execute::{Host, Via};
use crate::plan::{Action, OutputColumn, Plan, RowLock, Statement};

pub(super) struct LockedRows {
    /// It must not keep a transaction, and so its locks, from ending.
    txn: Weak<Transaction>,
    tables: Vec<Arc<SqlTable>>,
    /// For each row of the result, one entry for each table. The null row of an outer join has no key.
    rows: Vec<Option<(KeyBuf, OwnChange)>>,
    /// The `ctid` for each of those entries.
    ids: Vec<Datum>,
}

/// The locks of the outermost query.
fn final_locks(statement: &Statement) -> &[RowLock] {
    let Action::Query(query) = &statement.action else {
        return &[];
    };
    let mut plan = &query.plan;
    loop {
        plan = match plan {
            Plan::Limit { input, .. } | Plan::Compute { input, .. } => input,
            Plan::Lock { locks, .. }
                if locks.iter().all(|lock| !lock.table.table().is_partitioned) =>
            {
                return locks;
            }
            _ => return &[],
        };
    }
}

/// The statement with the keys of its locked rows as further columns, if it locks any.
pub(super) fn with_keys(statement: &Statement) -> Option<Arc<Statement>> {
    let locks = Some(final_locks(statement)).filter(|locks| !locks.is_empty())?;
    let mut wider = statement.clone();
    let (Action::Query(query), Some(columns)) = (&mut wider.action, &mut wider.columns) else {
        return None;
    };
    for lock in locks {
        for position in lock.table.key() {
            query.slots.push(lock.slots[position]);
            columns.push(OutputColumn::text("key"));
        }
    }
    Some(Arc::new(wider))
}

/// Takes the values of a table's key from `values`.
fn take_key(table: &SqlTable, values: &mut &[Datum]) -> Result<Option<KeyBuf>> {
    let positions = table.key();
    let (own, rest) = values.split_at(positions.len());
    *values = rest;
    if own.iter().any(Datum::is_null) {
        return Ok(None);
    }
    let stored =
        (positions.into_iter().zip(own)).map(|(at, value)| table.columns[at].to_value(value));
    let stored = stored.collect::<Result<Vec<_>>>()?;
    table.table().key(&stored).map(Some).or_sql()
}

impl LockedRows {
    /// Turns the outcome of [`with_keys`] into that of the statement itself.
    pub fn split_off(
        mut outcome: Outcome,
        statement: &Arc<Statement>,
        txn: &Arc<Transaction>,
        host: &dyn Host,
    ) -> Result<Outcome> {
        outcome.fetch_all(host)?;
        let tables: Vec<_> = final_locks(statement)
            .iter()
            .map(|lock| lock.table.clone())
            .collect();
        let (width, mut keys) = (statement.columns.as_ref().map_or(0, Vec::len), Vec::new());
        let mut ids = Vec::new();
        for index in 0..outcome.fetched() {
            let mut values = &outcome.row(index)?.unwrap_or_default()[width..];
            for table in &tables {
                ids.push(row_id(&values[..table.key().len()])?);
                keys.push(take_key(table, &mut values)?);
            }
        }
        let note = |_: &Engine, txn: &mut Txn| {
            let entry = |(key, table): (&Option<KeyBuf>, &Arc<SqlTable>)| {
                let Some(key) = key else { return Ok(None) };
                Attempt::Ok(Some((key.clone(), txn.change_of(table.table(), key)?)))
            };
            keys.iter()
                .zip(tables.iter().cycle())
                .map(entry)
                .collect::<Attempt<Vec<_>>>()
        };
        let rows = txn.later_step(Via(host), note).or_sql()?;
        outcome.narrow_to(statement.clone());
        let txn = Arc::downgrade(txn);
        outcome.locked = Some(Box::new(LockedRows {
            txn,
            tables,
            rows,
            ids,
        }));
        Ok(outcome)
    }

    /// The name of each table, with the `ctid` that it has in a row of the result. They are null without such a row.
    pub fn ids_of(&self, index: Option<usize>) -> Vec<(String, Datum)> {
        let is_open = self.txn.strong_count() > 0;
        let id = |table: usize| {
            self.ids
                .get(index.filter(|_| is_open)? * self.tables.len() + table)
                .cloned()
        };
        let tables = self.tables.iter().enumerate();
        tables
            .map(|(at, table)| (table.name().to_owned(), id(at).unwrap_or_default()))
            .collect()
    }

    /// Whether the transaction has updated or deleted a row of the result since the cursor was opened.
    pub fn is_changed(&self, index: usize, host: &dyn Host) -> Result<bool> {
        let Some(txn) = self.txn.upgrade().filter(|txn| txn.is_open()) else {
            return Ok(false);
        };
        let entries = &self.rows[index * self.tables.len()..];
        let compare = |_: &Engine, txn: &mut Txn| {
            for (table, entry) in self.tables.iter().zip(entries) {
                if let Some((key, then)) = entry
                    && txn.change_of(table.table(), key)? != *then
                {
                    return Ok(true);
                }
            }
            Attempt::Ok(false)
        };
        txn.later_step(Via(host), compare).or_sql()
    }
}
