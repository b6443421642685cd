//! The rows of `insert_many` or `upsert_many`.
//!
//! A write uses up its rows. If an `ON UPDATE` action then reaches a table with triggers, the write is undone and the SQL
//! layer repeats it. So an upsert that can set off such an action keeps a copy.

use aurora_engine::{Attempt, EngineError, NewRows, QueuedRows, ReferenceAction, Table, Txn};
use aurora_page::Value;
use aurora_session::{
    ChangeList, Database, Engine, RowChange, RowChanges, Statement, Tried, WriteMany,
};
use pyo3::prelude::*;

use crate::session::{Gil, OrRaise};
use crate::table::handle::PyTable;

pub struct ManyRows {
    pub statement: WriteMany,
    /// With the empty batch that a spill needs.
    copy: Option<Box<(QueuedRows, NewRows)>>,
}

/// Whether replacing a row may change rows that refer to it. An upsert keeps the primary key, so only unique indexes count.
fn has_update_actions(engine: &Engine, table: &Table) -> Attempt<bool> {
    for name in &table.definition.referenced {
        let Some(child) = engine
            .table(name, engine.published())?
            .filter(|_| !table.is_draft())
        else {
            return Ok(true);
        };
        if child.definition.references.iter().any(|key| {
            key.parent == table.name
                && key.parent_index.is_some()
                && !matches!(
                    key.on_update,
                    ReferenceAction::NoAction | ReferenceAction::Restrict
                )
        }) {
            return Ok(true);
        }
    }
    Ok(false)
}

impl ManyRows {
    pub fn new(
        py: Python<'_>,
        engine: &Engine,
        handle: &PyTable,
        statement: WriteMany,
    ) -> PyResult<ManyRows> {
        let (db, table): (&Database, _) = (&handle.db, &handle.table);
        let needs_copy = statement.is_upsert()
            && !table.has_triggers
            && table.indexes.iter().any(|index| index.def.unique)
            && db
                .step(Gil(py), |engine| has_update_actions(engine, table))
                .or_raise(py)?;
        let copy = needs_copy.then(|| Box::new((QueuedRows::default(), engine.new_rows(table))));
        Ok(ManyRows { statement, copy })
    }

    /// See [`WriteMany::takes_encoded`].
    pub fn takes_encoded(&self) -> bool {
        self.copy.is_none() && self.statement.takes_encoded()
    }

    /// See [`WriteMany::push_keeping`].
    pub fn push_keeping(&mut self, row: Vec<Value>, kept: Vec<u16>) -> Result<(), EngineError> {
        if let Some((copy, _)) = self.copy.as_deref_mut() {
            copy.push((row.clone(), kept.clone()));
        }
        self.statement.push_keeping(row, kept)
    }

    /// See [`WriteMany::spill_if_full`].
    #[inline]
    pub fn spill_if_full(&mut self, engine: &Engine) -> Result<(), EngineError> {
        if let Some((copy, batch)) = self.copy.as_deref_mut() {
            engine.spill_rows_if_full(batch, copy)?;
        }
        self.statement.spill_if_full(engine)
    }
}

impl Statement for ManyRows {
    type Output = usize;

    fn writes_in_steps(&self) -> bool {
        self.statement.writes_in_steps()
    }

    fn attempt(&mut self, db: &Database, engine: &Engine, txn: &mut Txn) -> Tried<usize> {
        self.statement.attempt(db, engine, txn)
    }
}

impl RowChanges for ManyRows {
    fn keeps_columns(&self) -> bool {
        self.statement.keeps_columns()
    }

    fn changes(&mut self, engine: &Engine, txn: &mut Txn) -> Tried<ChangeList> {
        let Some((mut rows, _)) = self.copy.take().map(|copy| *copy) else {
            return self.statement.changes(engine, txn);
        };
        let rows = std::iter::from_fn(move || rows.pop_front().transpose());
        Ok(Box::new(rows.map(|row| {
            row.map(|(row, kept)| RowChange::Upsert(row, kept))
        })))
    }

    fn output(written: usize) -> usize {
        written
    }
}
