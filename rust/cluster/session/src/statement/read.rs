//! Reads of rows by primary key.

use std::sync::Arc;

use aurora_engine::{RowView, Stop, Table, Txn};
use aurora_page::{KeyBuf, Value};

use crate::database::Database;
use crate::statement::Statement;
use crate::statement::long_values::LongValues;
use crate::step::{Engine, Tried};

/// Reads the row of a key, if there is one.
pub struct Get {
    table: Arc<Table>,
    key: KeyBuf,
    long: LongValues,
}

impl Get {
    /// A read that takes no lock.
    pub fn new(table: Arc<Table>, key: KeyBuf) -> Get {
        Get {
            table,
            key,
            long: LongValues::default(),
        }
    }
}

impl Statement for Get {
    type Output = Option<Vec<Value>>;

    fn writes(&self) -> bool {
        false
    }

    fn attempt(&mut self, _: &Database, engine: &Engine, txn: &mut Txn) -> Tried<Self::Output> {
        let row = engine.get(txn, &self.table, &self.key)?;
        let values = |row| self.long.row(engine, txn.snapshot(), &self.table, &row);
        Ok(row.map(values).transpose()?)
    }
}

/// Keys per lookup. The rows of one batch stay in the CPU cache until they are converted.
const BATCH: usize = 128;

/// Reads the rows of many keys, and converts each to a `T` straight from its page.
pub struct GetMany<T> {
    table: Arc<Table>,
    keys: Vec<KeyBuf>,
    long: LongValues,
    /// The rows that earlier attempts converted, and those that they found of the next batch.
    rows: Vec<T>,
    found: Vec<Option<RowView>>,
}

impl<T> GetMany<T> {
    /// A read whose result has one entry for each key.
    pub fn new(table: Arc<Table>, keys: Vec<KeyBuf>) -> GetMany<T> {
        GetMany {
            rows: Vec::with_capacity(keys.len()),
            table,
            keys,
            long: LongValues::default(),
            found: Vec::new(),
        }
    }

    /// Tries the read once, with the caller's conversion of rows.
    #[inline]
    pub fn attempt_with<H: From<Stop>>(
        &mut self,
        engine: &Engine,
        txn: &Txn,
        mut convert: impl FnMut(Option<RowView>, &mut LongValues) -> Result<T, H>,
    ) -> Result<Vec<T>, H> {
        while self.rows.len() < self.keys.len() {
            let start = self.rows.len();
            let keys = &self.keys[start..self.keys.len().min(start + BATCH)];
            engine.get_many(txn, &self.table, keys, &mut self.found)?;
            // After a halt, the rows that were not converted are looked up again.
            for row in self.found.drain(..) {
                self.rows.push(convert(row, &mut self.long)?);
                self.long.clear();
            }
        }
        Ok(std::mem::take(&mut self.rows))
    }
}

impl Statement for GetMany<Option<Vec<Value>>> {
    type Output = Vec<Option<Vec<Value>>>;

    fn writes(&self) -> bool {
        false
    }

    fn attempt(&mut self, _: &Database, engine: &Engine, txn: &mut Txn) -> Tried<Self::Output> {
        let (table, at) = (self.table.clone(), txn.snapshot());
        Ok(self.attempt_with(engine, txn, |row, long| {
            row.map(|row| long.row(engine, at, &table, &row))
                .transpose()
        })?)
    }
}
