//! The auto-increment counters of an applier. A read-only cluster cannot reserve numbers, so the commit stores them.

use aurora_datum::Result;
use aurora_engine::{Attempt, Table};
use aurora_page::Value;
use aurora_session::{Interruptible, Transaction};
use aurora_sql_catalog::error::OrSql;
use rustc_hash::FxHashMap;

/// The next number of each table that has got rows in the applier's transaction.
#[derive(Default)]
pub struct AppliedNumbers(FxHashMap<String, i64>);

impl AppliedNumbers {
    /// Moves a table's counter past a row's number. If the row `takes_next`, it first gets that number.
    pub fn number(
        &mut self,
        (table, row): (&Table, &mut [Value]),
        takes_next: bool,
        txn: &Transaction,
        waiter: Interruptible<'_>,
    ) -> Result<()> {
        let Some(auto) = table.auto.map(usize::from) else {
            return Ok(());
        };
        let next = match self.0.get_mut(&table.name) {
            Some(next) => next,
            None => {
                let next = txn.later_step(waiter, |engine, _| engine.peek_auto_value(table));
                self.0.entry(table.name.clone()).or_insert(next.or_sql()?)
            }
        };
        if takes_next {
            row[auto] = Value::Int(*next);
        }
        if let Value::Int(number) = row[auto] {
            *next = number.saturating_add(1).max(*next);
        }
        Ok(())
    }

    /// Lets the commit store the counters.
    pub fn finish(&mut self, txn: &Transaction, waiter: Interruptible<'_>) -> Result<()> {
        let stored = txn.later_step(waiter, |_, txn| {
            (self.0.drain()).for_each(|(table, next)| txn.mirror_counter_value(table, next));
            Attempt::Ok(())
        });
        stored.or_sql()
    }
}
