//! Writes any number of rows within a transaction, by building a table's trees again.
//!
//! Nothing changes for the transaction before `finish`, so a query of it can supply the rows.

use std::cell::Cell;
use std::sync::Arc;

use aurora_engine::{
    CounterState, EncodedRows, EngineError, NewConstraint, Numbering, Stop, Table, TableSpec,
};
use aurora_page::Value;

use crate::ddl::editor::SchemaEditor;
use crate::ddl::fill::{Fill, LOAD_ROWS_MIN, about};
use crate::error::Result;
use crate::step::Waiter;
use crate::transaction::Transaction;

/// Long rows are loaded once they have this many bytes, however few they are.
pub(super) const LOAD_BYTES_MIN: usize = 4 << 20;
/// Once a load has begun, it gets rows in small steps, so that the owner works on one while the next is made.
const LOAD_STEP_ROWS: usize = 128;
/// Ordinary inserts are made in batches of this many rows.
const BATCH_ROWS: usize = 1024;
/// Each range of numbers waits for the disks. Nobody sees a gap among hidden ones, so their ranges grow this much
/// faster.
const HIDDEN_ROW_WEIGHT: u64 = 64;

pub(super) fn weight(row: &[Value]) -> usize {
    let bytes = |value: &Value| match value {
        Value::Text(text) | Value::Json(text) => text.len() + 4,
        Value::Bytes(bytes) => bytes.len() + 4,
        _ => 8,
    };
    row.iter().map(bytes).sum()
}

/// Whether it has an auto-increment column that is not hidden.
pub(super) fn shows_numbers(table: &Table) -> bool {
    (table.auto).is_some_and(|auto| table.declaration(auto.into()).is_none_or(|of| !of.hidden))
}

/// What a row's own value in an auto-increment column does to the counter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ExplicitValues {
    /// The counter moves past it, as in MySQL and the Python API.
    Advance,
    /// Nothing, as in PostgreSQL. The numbers of a hidden column still advance it.
    Ignore,
}

/// Numbers the rows of one statement. Dropping it returns the numbers that are left.
pub(super) struct RowNumbers<'t, W: Waiter> {
    editor: SchemaEditor<'t, W>,
    numbering: Numbering,
    pub explicit: ExplicitValues,
    /// The last number that it has given to a column that is not hidden.
    pub last_given: Option<i64>,
}

impl<'t, W: Waiter> RowNumbers<'t, W> {
    pub fn new(editor: SchemaEditor<'t, W>) -> RowNumbers<'t, W> {
        RowNumbers {
            editor,
            numbering: Numbering::default(),
            explicit: ExplicitValues::Advance,
            last_given: None,
        }
    }

    /// Numbers a row. Returns its number, if the counter is now past that.
    pub fn number(&mut self, table: &Table, row: &mut [Value]) -> Result<Option<i64>> {
        let Some(auto) = table.auto.map(usize::from) else {
            return Ok(None);
        };
        let (is_shown, is_asked) = (shows_numbers(table), row[auto].is_null());
        if is_shown && self.explicit == ExplicitValues::Ignore && !is_asked {
            return Ok(None);
        }
        let db = self.editor.txn.database();
        let now_us = db.cluster()?.now_us();
        db.step(self.editor.waiter, |engine| {
            engine.number_row(table, row, &mut self.numbering, now_us)
        })?;
        (self.numbering).count_rows(if is_shown { 1 } else { HIDDEN_ROW_WEIGHT });
        let Value::Int(number) = row[auto] else {
            return Ok(None);
        };
        if is_shown && is_asked {
            self.last_given = Some(number);
        }
        Ok(Some(number))
    }

    pub fn end(&mut self) {
        (self.editor.txn.database()).end_numbering(self.editor.waiter, &mut self.numbering);
    }
}

impl<W: Waiter> Drop for RowNumbers<'_, W> {
    fn drop(&mut self) {
        self.end();
    }
}

impl<W: Waiter> SchemaEditor<'_, W> {
    /// Inserts rows, which may refer to each other and to later ones: the caller checks the constraints at its end. With the
    /// position of the `first` row, an error has the position of the one that was refused.
    pub(super) fn insert_all(
        self,
        table: &Arc<Table>,
        rows: &[Vec<Value>],
        first: Option<u64>,
    ) -> Result<()> {
        let blames = first.is_some();
        for (first, batch) in (first.unwrap_or(0)..)
            .step_by(BATCH_ROWS)
            .zip(rows.chunks(BATCH_ROWS))
        {
            if batch.len() > 1 && self.insert_batch(table, batch)? {
                continue;
            }
            for (position, row) in (first..).zip(batch) {
                self.scan(|engine, txn| {
                    txn.defer_until_statement_ends();
                    engine
                        .insert(txn, table, row.clone())
                        .map_err(|stop| match stop {
                            Stop::Failed(error)
                                if blames
                                    && matches!(
                                        *error,
                                        EngineError::DuplicateKey { .. }
                                            | EngineError::ExclusionViolation { .. }
                                            | EngineError::CheckViolation { .. }
                                    ) =>
                            {
                                Stop::from(EngineError::LoadRow {
                                    row: position,
                                    source: error,
                                })
                            }
                            other => other,
                        })
                })?;
            }
        }
        Ok(())
    }

    fn assign_load(self, scratch: &Table, table: &Arc<Table>) -> Result<()> {
        self.step(|_, txn| {
            txn.assign_load(scratch, table);
            Ok(())
        })
    }

    /// Inserts rows with one request for their locks. Returns false, with none inserted, if they must go one by one.
    /// That is also how the first bad row is found.
    fn insert_batch(self, table: &Arc<Table>, rows: &[Vec<Value>]) -> Result<bool> {
        let mut batch = self.txn.database().cluster()?.engine().new_rows(table);
        let mut values = Vec::new();
        for row in rows {
            values.clear();
            values.extend(row.iter().map(Value::as_ref));
            if batch.push_values(&values).is_err() {
                return Ok(false);
            }
        }
        self.scan(|engine, txn| {
            if txn.locks_parents_of(table) {
                return Ok(false);
            }
            txn.defer_until_statement_ends();
            match engine.insert_many(txn, &mut batch) {
                Err(Stop::Failed(error)) if batch.refused(&error).is_some() => Ok(false),
                inserted => inserted.map(|()| true),
            }
        })
    }
}

/// A table with its rows, which takes the place of any that has its name.
pub struct TableBuilder<'t, W: Waiter> {
    editor: SchemaEditor<'t, W>,
    name: String,
    spec: TableSpec,
    fill: Fill<'t, W>,
    encoded: EncodedRows,
    rows: Vec<Vec<Value>>,
    bytes: usize,
    pub(super) numbers: RowNumbers<'t, W>,
    /// The value with which its counter continues.
    next_auto_value: Cell<i64>,
    /// The table whose numbers it continues.
    continued: Option<Arc<Table>>,
    /// A table with checks that the next rows must pass, although the spec lacks them.
    pub(super) tested_by: Option<Arc<Table>>,
    tested_rows: u64,
    /// Whether the consumers of replication slots get the next rows as inserts. Otherwise they are copies.
    pub(super) takes_inserts: bool,
    has_copies: bool,
}

impl<'t, W: Waiter> TableBuilder<'t, W> {
    pub(super) fn new(
        editor: SchemaEditor<'t, W>,
        name: &str,
        spec: TableSpec,
    ) -> Result<TableBuilder<'t, W>> {
        Ok(TableBuilder {
            fill: Fill::new(editor, name, &spec)?,
            editor,
            name: name.to_owned(),
            spec,
            encoded: EncodedRows::default(),
            rows: Vec::new(),
            bytes: 0,
            numbers: RowNumbers::new(editor),
            next_auto_value: Cell::new(1),
            continued: None,
            tested_by: None,
            tested_rows: 0,
            takes_inserts: false,
            has_copies: false,
        })
    }

    /// See [`Fill::sort`].
    pub(super) fn set_sort(&mut self, sort: Option<bool>) {
        self.fill.sort = sort;
    }

    /// Makes the auto-increment column begin with a number.
    pub fn start_numbers(&self, next: i64) -> Result<()> {
        let is_called = None;
        self.set_counter(CounterState { next, is_called })
    }

    /// Makes it begin with `first`, or else continue the numbers of the table that it replaces.
    pub(super) fn number_after(&mut self, replaced: &Arc<Table>, first: Option<i64>) -> Result<()> {
        if let Some(first) = first {
            return self.start_numbers(first);
        }
        let next = self.editor.next_auto_value(replaced)?;
        if shows_numbers(replaced) && shows_numbers(&self.fill.scratch) {
            self.continued = Some(replaced.clone());
        }
        self.set_counter(
            self.editor
                .step(|engine, _| engine.counter_state(replaced.id, next))?,
        )
    }

    fn set_counter(&self, state: CounterState) -> Result<()> {
        self.next_auto_value.update(|next| next.max(state.next));
        let db = self.editor.txn.database();
        match state.next > 1 && self.spec.auto.is_some() {
            true => db.set_counter(self.editor.waiter, self.fill.scratch.id, state),
            false => Ok(()),
        }
    }

    /// Adds a row. A null in the auto-increment column asks for the next number.
    pub fn push(&mut self, mut row: Vec<Value>) -> Result<()> {
        let number = self.numbers.number(&self.fill.scratch, &mut row);
        if let Some(number) = number.map_err(|error| about(&self.name, error))? {
            self.next_auto_value
                .update(|next| next.max(number.saturating_add(1)));
        }
        self.push_numbered(row)
    }

    /// Adds a row that has its number. The caller moves the counter past that.
    pub(super) fn push_numbered(&mut self, mut row: Vec<Value>) -> Result<()> {
        let scratch = &self.fill.scratch;
        scratch
            .generate(&mut row)
            .map_err(|error| error.with_table_name(&self.name))?;
        if let Some(table) = &self.tested_by {
            if let Err(Stop::Failed(error)) = table.test_checks(&row) {
                let (row, source) = (self.tested_rows, error);
                return Err(EngineError::LoadRow { row, source }.into());
            }
            self.tested_rows += 1;
        }
        self.has_copies |= !self.takes_inserts;
        self.bytes += weight(&row);
        self.rows.push(row);
        let due = if self.fill.is_loading() {
            LOAD_STEP_ROWS
        } else {
            LOAD_ROWS_MIN
        };
        if self.rows.len() < due && self.bytes < LOAD_BYTES_MIN {
            return Ok(());
        }
        self.load()
    }

    fn load(&mut self) -> Result<()> {
        let (SchemaEditor { txn, waiter }, scratch) = (self.editor, &self.fill.scratch);
        self.fill.allow_values(self.rows.iter().flatten())?;
        let checked = txn.database().step(waiter, |engine| {
            self.encoded.clear();
            for row in &self.rows {
                let key = engine.check_row(scratch, row)?;
                self.encoded
                    .push(&scratch.schema, key, row.iter().map(Value::as_ref));
            }
            Ok::<_, Stop>(())
        });
        checked.map_err(|error| about(&self.name, error))?;
        if self.takes_inserts {
            txn.later_step(waiter, |engine, txn| {
                engine.record_load(txn, (&self.name, scratch), &mut self.encoded.rows())
            })?;
        }
        self.rows.clear();
        self.bytes = 0;
        self.fill.load(&mut self.encoded)
    }

    /// Loads the rows so far. Later ones are copies.
    pub(super) fn end_inserts(&mut self) -> Result<()> {
        self.load()?;
        self.takes_inserts = false;
        Ok(())
    }

    /// Gives the table its name, and checks its foreign keys.
    pub fn finish(self) -> Result<Arc<Table>> {
        let editor = self.editor;
        editor.atomically(|| {
            let is_loaded = self.fill.is_loading();
            let table = self.adopt()?;
            for key in table
                .references
                .iter()
                .filter(|_| is_loaded && table.enforces_foreign_keys)
            {
                editor.check_rows(&table.name, &NewConstraint::Reference(key.spec()))?;
            }
            Ok(table)
        })
    }

    /// Gives its rows back for inserts into `table`, in place of making a table of them.
    pub(super) fn into_rows(
        self,
        table: &Arc<Table>,
        visit: &mut dyn FnMut(Vec<Value>) -> Result<()>,
    ) -> Result<()> {
        let (SchemaEditor { txn, waiter }, scratch) = (self.editor, self.fill.finish()?);
        self.editor.assign_load(&scratch, table)?;
        // The transaction's own snapshot may be older than the load.
        let reader = Transaction::read_committed(txn.database(), waiter, None)?;
        reader.schema(waiter).visit_rows(&scratch, visit)?;
        self.rows.into_iter().try_for_each(visit)
    }

    pub(super) fn adopt(mut self) -> Result<Arc<Table>> {
        let is_numbered = self.fill.is_loading() && self.spec.auto.is_some();
        if self.fill.is_loading() {
            self.load()?;
        }
        let scratch = self.fill.finish()?;
        let db = self.editor.txn.database();
        self.numbers.end();
        let next = self.next_auto_value.get();
        if is_numbered {
            // The load has moved the counter past all of its values.
            db.restart_numbers(self.editor.waiter, scratch.id, next)?;
        }
        let (name, references) = (&self.name, &self.spec.references);
        let mut table = self
            .editor
            .step(|engine, txn| engine.adopt_table(txn, name, &scratch.name, references))?;
        if let Some(replaced) = &self.continued {
            table = (self.editor)
                .step(|engine, txn| engine.continue_counter(txn, name, replaced, next))?;
        }
        for index in table.exclusions() {
            self.editor.check_exclusion(&table, index)?;
        }
        let editor = self.editor;
        editor.assign_load(&scratch, &table)?;
        let insert = || editor.insert_all(&table, &self.rows, None);
        match self.has_copies {
            true => editor.without_journal(&table, insert)?,
            false => insert()?,
        }
        if !self.rows.is_empty() {
            self.editor
                .step(|engine, txn| engine.check_constraints(txn))?;
        }
        Ok(table)
    }
}
