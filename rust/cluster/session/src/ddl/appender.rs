//! Adds any number of rows to a table within a transaction, for COPY and INSERT ... SELECT.
//!
//! The rows are ordinary inserts, made in batches, so other writers go on. For an empty table, a bulk load into a new tree
//! is faster, but needs the table's exclusive lock. So a load is used only if the transaction has that lock anyway, or if it
//! commits next and gets the lock without waiting.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_engine::{
    EngineError, LockMode, LockWaitPolicy, RowScan, Stop, Table, TableSpec, Timing,
};
use aurora_page::Value;

use crate::ddl::editor::SchemaEditor;
use crate::ddl::fill::LOAD_ROWS_MIN;
use crate::ddl::replace::with_proven_checks;
use crate::ddl::table_builder::{
    ExplicitValues, LOAD_BYTES_MIN, RowNumbers, TableBuilder, shows_numbers, weight,
};
use crate::error::Result;
use crate::step::Waiter;

/// From this many rows on, or `LOAD_BYTES_MIN`, a load into an empty table is worth its new tree.
const REBUILD_ROWS_MIN: usize = 16_384;
/// Up to this size, the rows for an empty table wait in memory until it is known whether the table is free.
const KEPT_CHANGES_MAX: usize = 400_000;
const KEPT_BYTES_MAX: usize = 48 << 20;
/// Under a small memory budget the load begins sooner, because it can spill.
const BUDGET_PER_CHANGE: usize = 4096;
const BUDGET_PER_BYTE: usize = 32;

enum Method<'t, W: Waiter> {
    /// There have been too few rows to choose one.
    Undecided,
    Inserts,
    /// The table is empty, and the rows are loaded if many more follow.
    MayLoad,
    Load(Box<TableBuilder<'t, W>>),
}

/// Rows for an existing table.
pub struct Appender<'t, W: Waiter> {
    editor: SchemaEditor<'t, W>,
    table: Arc<Table>,
    method: Method<'t, W>,
    /// The rows that are neither inserted nor loaded yet, and their size.
    rows: Vec<Vec<Value>>,
    bytes: usize,
    inserted: u64,
    numbers: RowNumbers<'t, W>,
    blames_rows: bool,
}

impl<'t, W: Waiter> Appender<'t, W> {
    pub(super) fn new(editor: SchemaEditor<'t, W>, table: Arc<Table>) -> Appender<'t, W> {
        Appender {
            editor,
            table,
            method: Method::Undecided,
            rows: Vec::new(),
            bytes: 0,
            inserted: 0,
            numbers: RowNumbers::new(editor),
            blames_rows: false,
        }
    }

    /// Has a violation name the position of its row also among inserts, as it does in a load.
    pub fn blame_rows(&mut self) {
        self.blames_rows = true;
    }

    /// Sets what explicit auto-increment values do.
    pub fn set_explicit_values(&mut self, explicit: ExplicitValues) {
        self.numbers.explicit = explicit;
    }

    /// The last number that it has given to a row's visible auto-increment column.
    pub fn last_number(&self) -> Option<i64> {
        self.numbers.last_given
    }

    /// Whether the next `push` may write. Until then nothing changes for the transaction, so a query of it can supply
    /// the rows.
    pub fn writes_next(&self) -> bool {
        matches!(self.method, Method::Inserts)
    }

    /// Adds a row. A null in the auto-increment column asks for the next number.
    pub fn push(&mut self, mut row: Vec<Value>) -> Result<()> {
        self.numbers.number(&self.table, &mut row)?;
        self.push_numbered(row)
    }

    /// Uses up the number of a row that is left out.
    pub fn skip_number(&mut self) -> Result<()> {
        let mut row = vec![Value::Null; self.table.schema.columns().len()];
        self.numbers.number(&self.table, &mut row).map(drop)
    }

    fn push_numbered(&mut self, row: Vec<Value>) -> Result<()> {
        if let Method::Load(builder) = &mut self.method {
            return builder.push_numbered(row);
        }
        self.bytes += weight(&row);
        self.rows.push(row);
        if self.rows.len() < LOAD_ROWS_MIN && self.bytes < LOAD_BYTES_MIN {
            return Ok(());
        }
        match self.method {
            Method::Undecided => self.choose_method(),
            Method::Inserts => self.insert_rows(),
            Method::MayLoad if self.is_full() => self.begin_load(),
            Method::MayLoad | Method::Load(_) => Ok(()),
        }
    }

    fn is_full(&self) -> bool {
        /// The assumed entries of a row in an inverted index.
        const KEYS: usize = 8;
        let indexes = self.table.indexes.iter();
        let entries: usize = indexes
            .map(|index| if index.is_inverted() { KEYS } else { 1 })
            .sum();
        let (changes, budget) = (self.rows.len() * (1 + entries), aurora_memory::limit());
        changes >= KEPT_CHANGES_MAX.min(budget / BUDGET_PER_CHANGE)
            || self.bytes >= KEPT_BYTES_MAX.min(budget / BUDGET_PER_BYTE)
    }

    fn choose_method(&mut self) -> Result<()> {
        self.method = Method::Inserts;
        let definition = &self.table.definition;
        let mut timings = definition
            .indexes
            .iter()
            .map(|of| of.timing)
            .chain(definition.references.iter().map(|of| of.timing));
        if !timings.all(|timing| timing == Timing::Immediate) || !self.is_empty()? {
            return Ok(());
        }
        if self.table.is_draft() {
            return self.begin_load();
        }
        // A load would also lock the tables that foreign keys link to this one.
        if self.editor.txn.is_single_statement.load(Ordering::Relaxed)
            && definition.references.is_empty()
            && definition.referenced.is_empty()
        {
            self.method = Method::MayLoad;
        }
        Ok(())
    }

    fn is_empty(&self) -> Result<bool> {
        self.editor.step(|engine, _| engine.is_empty(&self.table))
    }

    fn insert_rows(&mut self) -> Result<()> {
        self.editor.insert_all(
            &self.table,
            &self.rows,
            self.blames_rows.then_some(self.inserted),
        )?;
        self.inserted += self.rows.len() as u64;
        self.rows.clear();
        self.bytes = 0;
        Ok(())
    }

    fn begin_load(&mut self) -> Result<()> {
        let spec = with_proven_checks(TableSpec::of(&self.table), &self.table);
        let lacks_checks = spec.checks.len() < self.table.definition.checks.len();
        let mut builder = TableBuilder::new(self.editor, &self.table.name, spec)?;
        builder.numbers.explicit = ExplicitValues::Ignore;
        builder.takes_inserts = true;
        builder.tested_by = lacks_checks.then(|| self.table.clone());
        if self.is_in_key_order()? {
            builder.set_sort(Some(false));
        }
        std::mem::take(&mut self.rows)
            .into_iter()
            .try_for_each(|row| builder.push_numbered(row))?;
        (self.method, self.bytes) = (Method::Load(Box::new(builder)), 0);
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

    /// Takes the table's exclusive lock, if the table is still empty and no other transaction writes to it.
    fn lock_if_free(&self) -> Result<bool> {
        let try_lock = || {
            self.editor.step(|engine, txn| {
                match engine.lock_table(
                    txn,
                    &self.table.name,
                    LockMode::Exclusive,
                    LockWaitPolicy::NoWait,
                ) {
                    Err(Stop::Failed(error))
                        if matches!(*error, EngineError::LockNotAvailable { .. }) =>
                    {
                        Ok(false)
                    }
                    locked => locked.map(|()| true),
                }
            })
        };
        // A writer may commit between the first test and the lock.
        Ok(self.table.is_draft() || self.is_empty()? && try_lock()? && self.is_empty()?)
    }

    /// As [`Appender::finish`], but loads fewer rows too. They then stay out of the log, where later commits would queue
    /// behind them.
    pub fn finish_before_commit(mut self) -> Result<()> {
        if matches!(self.method, Method::MayLoad)
            && (self.rows.len() >= REBUILD_ROWS_MIN || self.bytes >= LOAD_BYTES_MIN)
            && self.lock_if_free()?
        {
            self.begin_load()?;
        }
        self.finish()
    }

    /// Writes the last rows, and checks the constraints that have waited for them.
    pub fn finish(mut self) -> Result<()> {
        self.numbers.end();
        if let Method::Load(mut builder) = std::mem::replace(&mut self.method, Method::Inserts) {
            builder.end_inserts()?;
            if self.lock_if_free()? {
                return self.replace_table(*builder);
            }
            // The rows come back in key order, so their positions are lost.
            self.blames_rows = false;
            let (editor, table) = (self.editor, self.table.clone());
            editor.without_journal(&table, || {
                builder.into_rows(&table, &mut |row| self.push_numbered(row))?;
                self.insert_rows()
            })?;
        }
        self.insert_rows()?;
        match self.inserted {
            0 => Ok(()),
            _ => self
                .editor
                .step(|engine, txn| engine.check_constraints(txn)),
        }
    }

    fn replace_table(&self, mut builder: TableBuilder<'t, W>) -> Result<()> {
        let (editor, table) = (self.editor, &self.table);
        let newest = editor.existing(&table.name)?;
        // The scratch table was made before the lock.
        if newest.since != table.since || TableSpec::of(&newest) != TableSpec::of(table) {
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
