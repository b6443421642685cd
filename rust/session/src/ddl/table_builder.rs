//! Writes any number of rows within a transaction, by building a table's trees again.
//!
//! Nothing changes for the transaction before `finish`, so a query of it can supply the rows.

use std::cell::Cell;
use std::sync::Arc;

use aurora_engine::{
    CounterState, EncodedRows, EngineError, LockMode, LockWaitPolicy, NewConstraint, RowScan, Stop,
    Table, TableSpec, Timing, Txn,
};
use aurora_page::Value;

use crate::database::Database;
use crate::ddl::editor::SchemaEditor;
use crate::ddl::fill::{Fill, LOAD_ROWS_MIN, about};
use crate::ddl::replace::with_proven_checks;
use crate::error::Result;
use crate::step::{Engine, Waiter};

/// Long rows are loaded once they have this many bytes, however few they are.
const LOAD_BYTES_MIN: usize = 4 << 20;
/// Once a load has begun, it gets rows in small steps, so that the owner works on one while the next is made.
const LOAD_STEP_ROWS: usize = 128;
/// Ordinary inserts are made in batches of this many rows.
const BATCH_ROWS: usize = 1024;
/// From this many rows on, or `LOAD_BYTES_MIN`, a load into an empty table is worth its new tree.
const REBUILD_ROWS_MIN: usize = 16_384;
/// Rows are added to a table that has some as ordinary writes, up to about half of what a transaction may hold.
const WRITTEN_CHANGES_MAX: usize = 400_000;
const WRITTEN_BYTES_MAX: usize = 48 << 20;
/// Under a small memory budget the load begins sooner, because it can spill.
const BUDGET_PER_CHANGE: usize = 4096;
const BUDGET_PER_BYTE: usize = 32;
/// Each range of numbers waits for the disks. Nobody sees a gap among hidden ones, so their ranges grow this much
/// faster.
const HIDDEN_ROW_WEIGHT: u64 = 64;

fn weight(row: &[Value]) -> usize {
    let bytes = |value: &Value| match value {
        Value::Text(text) | Value::Json(text) => text.len() + 4,
        Value::Bytes(bytes) => bytes.len() + 4,
        _ => 8,
    };
    row.iter().map(bytes).sum()
}

/// Whether it has an auto-increment column that is not hidden.
fn shows_numbers(table: &Table) -> bool {
    (table.auto).is_some_and(|auto| table.declaration(auto.into()).is_none_or(|of| !of.hidden))
}

/// Numbers a row that follows `earlier` others, and counts it.
fn number(
    db: &Database,
    waiter: impl Waiter,
    table: &Table,
    (row, earlier): (&mut [Value], &mut u64),
) -> Result<()> {
    if table.auto.is_none() {
        return Ok(());
    }
    let now_us = db.cluster()?.now_us();
    db.step(waiter, |engine| {
        engine.assign_auto_increment_in_batch(table, row, *earlier, now_us)
    })?;
    *earlier += if shows_numbers(table) {
        1
    } else {
        HIDDEN_ROW_WEIGHT
    };
    Ok(())
}

impl<W: Waiter> SchemaEditor<'_, W> {
    /// Inserts rows, which may refer to each other. If it `blames` rows, an error has the position of the one that was
    /// refused.
    fn insert_all(self, table: &Arc<Table>, rows: &[Vec<Value>], blames: bool) -> Result<()> {
        if rows.is_empty() {
            return Ok(());
        }
        for (first, batch) in (0..).step_by(BATCH_ROWS).zip(rows.chunks(BATCH_ROWS)) {
            if batch.len() > 1 && self.insert_batch(table, batch)? {
                continue;
            }
            for (position, row) in (first..).zip(batch) {
                self.scan(|engine, txn| {
                    txn.defer_until_statement_ends();
                    engine
                        .insert(txn, table, row.clone())
                        .map_err(|stop| match stop {
                            Stop::Failed(
                                error @ (EngineError::DuplicateKey { .. }
                                | EngineError::CheckViolation { .. }),
                            ) if blames => Stop::Failed(EngineError::LoadRow {
                                row: position,
                                source: Box::new(error),
                            }),
                            other => other,
                        })
                })?;
            }
        }
        self.step(|engine, txn| engine.check_constraints(txn))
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
pub struct TableBuilder<'t, W> {
    editor: SchemaEditor<'t, W>,
    name: String,
    spec: TableSpec,
    fill: Fill<'t, W>,
    encoded: EncodedRows,
    rows: Vec<Vec<Value>>,
    bytes: usize,
    numbered: u64,
    /// Above all auto-increment values of its rows.
    next_auto_value: Cell<i64>,
    /// The table whose numbers it continues.
    continued: Option<Arc<Table>>,
    /// A table with checks that the next rows must pass, although the spec lacks them.
    tested_by: Option<Arc<Table>>,
    tested_rows: u64,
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
            numbered: 0,
            next_auto_value: Cell::new(1),
            continued: None,
            tested_by: None,
            tested_rows: 0,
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
        let (db, scratch) = (self.editor.txn.database(), &self.fill.scratch);
        number(
            db,
            self.editor.waiter,
            scratch,
            (&mut row, &mut self.numbered),
        )
        .map_err(|error| about(&self.name, error))?;
        self.push_numbered(row)
    }

    /// Adds a row that has its number. The caller moves the counter past that.
    fn push_numbered(&mut self, mut row: Vec<Value>) -> Result<()> {
        let scratch = &self.fill.scratch;
        scratch
            .generate(&mut row)
            .map_err(|error| error.with_table_name(&self.name))?;
        if let Some(table) = &self.tested_by {
            if let Err(Stop::Failed(error)) = table.test_checks(&row) {
                let (row, source) = (self.tested_rows, Box::new(error));
                return Err(EngineError::LoadRow { row, source }.into());
            }
            self.tested_rows += 1;
        }
        if let Some(Value::Int(number)) = scratch.auto.and_then(|auto| row.get(usize::from(auto))) {
            self.next_auto_value
                .update(|next| next.max(number.saturating_add(1)));
        }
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
        self.rows.clear();
        self.bytes = 0;
        self.fill.load(&mut self.encoded)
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

    pub(super) fn adopt(mut self) -> Result<Arc<Table>> {
        let is_numbered = self.fill.is_loading() && self.spec.auto.is_some();
        if self.fill.is_loading() {
            self.load()?;
        }
        let scratch = self.fill.finish()?;
        let db = self.editor.txn.database();
        if is_numbered && db.is_member() {
            // A member gives up its reserved numbers at a load, and would skip them.
            db.restart_numbers(self.editor.waiter, scratch.id, self.next_auto_value.get())?;
        }
        db.return_surplus_numbers(self.editor.waiter, scratch.id);
        let (name, references) = (&self.name, &self.spec.references);
        let mut table = self
            .editor
            .step(|engine, txn| engine.adopt_table(txn, name, &scratch.name, references))?;
        if let Some(replaced) = &self.continued {
            table =
                (self.editor).step(|engine, txn| engine.continue_counter(txn, name, replaced))?;
        }
        self.editor.insert_all(&table, &self.rows, false)?;
        Ok(table)
    }
}

/// Rows for an existing table. Few are ordinary inserts. Many lock the table, and are loaded together with its own.
pub struct Appender<'t, W> {
    editor: SchemaEditor<'t, W>,
    table: Arc<Table>,
    rows: Vec<Vec<Value>>,
    bytes: usize,
    numbered: u64,
    bulk_numbers: bool,
    blames_rows: bool,
    builder: Option<TableBuilder<'t, W>>,
}

impl<'t, W: Waiter> Appender<'t, W> {
    pub(super) fn new(editor: SchemaEditor<'t, W>, table: Arc<Table>) -> Appender<'t, W> {
        Appender {
            editor,
            table,
            rows: Vec::new(),
            bytes: 0,
            numbered: 0,
            bulk_numbers: true,
            blames_rows: false,
            builder: None,
        }
    }

    /// Has a violation name the position of its row also among few rows, as it does in a load.
    pub fn blame_rows(&mut self) {
        self.blames_rows = true;
    }

    /// Sets whether many rows reserve long ranges of auto-increment values, which a crash would skip.
    pub fn set_bulk_numbers(&mut self, is_on: bool) {
        self.bulk_numbers = is_on;
    }

    /// Adds a row. A null in the auto-increment column asks for the next number.
    pub fn push(&mut self, mut row: Vec<Value>) -> Result<()> {
        if !self.bulk_numbers {
            self.numbered = 0;
        }
        number(
            self.editor.txn.database(),
            self.editor.waiter,
            &self.table,
            (&mut row, &mut self.numbered),
        )?;
        if let Some(builder) = &mut self.builder {
            return builder.push_numbered(row);
        }
        self.bytes += weight(&row);
        self.rows.push(row);
        let changes = self.rows.len() * (1 + self.table.indexes.len());
        let budget = aurora_memory::limit();
        if changes >= WRITTEN_CHANGES_MAX.min(budget / BUDGET_PER_CHANGE)
            || self.bytes >= WRITTEN_BYTES_MAX.min(budget / BUDGET_PER_BYTE)
            || self.rows.len() == LOAD_ROWS_MIN && self.is_own_and_empty()?
        {
            self.begin_load(self.table.is_draft())?;
        }
        Ok(())
    }

    fn begin_load(&mut self, is_locked: bool) -> Result<()> {
        let spec = with_proven_checks(TableSpec::of(&self.table), &self.table);
        let lacks_checks = spec.checks.len() < self.table.definition.checks.len();
        let mut builder = TableBuilder::new(self.editor, &self.table.name, spec)?;
        builder.tested_by = lacks_checks.then(|| self.table.clone());
        if is_locked && self.is_in_key_order()? {
            builder.set_sort(Some(false));
        }
        std::mem::take(&mut self.rows)
            .into_iter()
            .try_for_each(|row| builder.push_numbered(row))?;
        self.builder = Some(builder);
        Ok(())
    }

    /// Whether the key is a hidden number, and no rows with lower ones will follow from the table itself.
    fn is_in_key_order(&self) -> Result<bool> {
        let table = &self.table;
        let mut rows = RowScan::new(table.clone());
        Ok(!shows_numbers(table)
            && table
                .schema
                .key()
                .iter()
                .map(|part| part.column)
                .eq(table.auto)
            && !self
                .editor
                .step(|engine, txn| rows.step(engine, txn, |_| Ok(())))?)
    }

    /// Whether a load costs nothing more than its rows: no lock, no copy of other rows, and no check that could wait.
    fn is_own_and_empty(&self) -> Result<bool> {
        Ok(self.table.is_draft() && self.is_plain_and_empty()?)
    }

    fn is_plain_and_empty(&self) -> Result<bool> {
        let definition = &self.table.definition;
        let mut timings = definition
            .indexes
            .iter()
            .map(|of| of.timing)
            .chain(definition.references.iter().map(|of| of.timing));
        Ok(timings.all(|timing| timing == Timing::Immediate)
            && self.editor.step(|engine, _| engine.is_empty(&self.table))?)
    }

    /// As [`Appender::finish`], in a transaction that commits next.
    ///
    /// It loads many rows into an empty table if no other writer has that. The rows then stay out of the log, where
    /// later commits would queue behind them. A load would also lock the tables that foreign keys link to this one.
    pub fn finish_before_commit(mut self) -> Result<()> {
        let definition = &self.table.definition;
        let try_lock = |engine: &Engine, txn: &mut Txn| {
            let (name, mode) = (&self.table.name, LockMode::Exclusive);
            match engine.lock_table(txn, name, mode, LockWaitPolicy::NoWait) {
                Err(Stop::Failed(EngineError::LockNotAvailable { .. })) => Ok(false),
                locked => locked.map(|()| true),
            }
        };
        if self.builder.is_none()
            && (self.rows.len() >= REBUILD_ROWS_MIN || self.bytes >= LOAD_BYTES_MIN)
            && definition.references.is_empty()
            && definition.referenced.is_empty()
            && self.is_plain_and_empty()?
            && self.editor.step(try_lock)?
        {
            self.begin_load(true)?;
        }
        self.finish()
    }

    /// Writes the rows.
    pub fn finish(self) -> Result<()> {
        let Appender {
            editor,
            table,
            rows,
            builder,
            ..
        } = self;
        let Some(mut builder) = builder else {
            return editor.insert_all(&table, &rows, self.blames_rows);
        };
        let newest = editor.existing(&table.name)?;
        // The scratch table was made before the lock.
        if newest.since != table.since || TableSpec::of(&newest) != TableSpec::of(&table) {
            let (since, by) = (table.since, newest.since);
            return Err(EngineError::SchemaChanged {
                table: table.name.clone(),
                since,
                by,
            }
            .into());
        }
        builder.tested_by = None;
        editor.copy_rows(&newest, &mut builder, Ok)?;
        builder.number_after(&newest, None)?;
        editor.extend(&newest, builder)
    }
}
