//! Schema changes within a transaction. Each happens whole or not at all, and only the commit shows it to others.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use aurora_engine::{
    Annotations, Attempt, CounterState, EngineError, Index, IndexSpec, NewConstraint, RowScan,
    SchemaChange, Subject, Table, TableSpec, Txn,
};
use aurora_page::{KeyBuf, Value};

use crate::ddl::appender::Appender;
use crate::ddl::build::index_named;
use crate::ddl::fill::Fill;
use crate::ddl::table_builder::TableBuilder;
use crate::error::{Error, Result};
use crate::statement::long_values::LongValues;
use crate::step::{Engine, Waiter};
use crate::transaction::Transaction;

/// Changes tables for a transaction. A changed table is locked against other writers until the transaction ends.
#[derive(Clone, Copy)]
pub struct SchemaEditor<'t, W> {
    pub(super) txn: &'t Transaction,
    pub(super) waiter: W,
}

/// What the consumers of replication slots are told of a truncation's statement.
#[derive(Clone, Copy, Default)]
pub struct TruncateOptions {
    /// Whether it has `CASCADE`.
    pub cascades: bool,
    /// Whether it has `RESTART IDENTITY`.
    pub restarts: bool,
}

impl TruncateOptions {
    /// The options as the change log and `pgoutput` have them.
    pub fn bits(self) -> u8 {
        u8::from(self.cascades) + 2 * u8::from(self.restarts)
    }

    /// The reverse of [`TruncateOptions::bits`].
    pub fn from_bits(bits: u8) -> TruncateOptions {
        TruncateOptions {
            cascades: bits & 1 != 0,
            restarts: bits & 2 != 0,
        }
    }
}

impl Transaction {
    /// The way to change tables within this transaction.
    pub fn schema<W: Waiter>(&self, waiter: W) -> SchemaEditor<'_, W> {
        SchemaEditor { txn: self, waiter }
    }
}

impl<'t, W: Waiter> SchemaEditor<'t, W> {
    /// All listed tables as the transaction sees them.
    pub fn tables(self) -> Result<Vec<Arc<Table>>> {
        self.step(|engine, txn| engine.tables_in(txn))
    }

    /// Locks a name, and returns the newest definition of the table that has it.
    #[inline(never)]
    pub fn lock(self, name: &str) -> Result<Option<Arc<Table>>> {
        self.begin_changes()?;
        self.draft_validations(name)?;
        self.step(|engine, txn| engine.draft(txn, name))
    }

    /// As [`SchemaEditor::lock`], for a table that must exist.
    pub fn existing(self, name: &str) -> Result<Arc<Table>> {
        self.lock(name)?
            .ok_or_else(|| Error::UnknownTable { table: name.into() })
    }

    /// Keeps writers out of a table that a foreign key references, but not out of its other children.
    pub fn lock_parent(self, name: &str) -> Result<Arc<Table>> {
        self.begin_changes()?;
        self.step(|engine, txn| engine.draft_parent(txn, name))?
            .ok_or_else(|| Error::UnknownTable { table: name.into() })
    }

    /// Keeps other schema changes away from a partitioned table, but not its writers. Returns the table, if it exists.
    pub fn lock_partition_list(self, name: &str) -> Result<Option<Arc<Table>>> {
        self.begin_changes()?;
        self.step(|engine, txn| engine.draft_partition_list(txn, name))
    }

    /// Creates a table without rows.
    pub fn create_table(self, name: &str, spec: &TableSpec) -> Result<Arc<Table>> {
        self.new_table(name, spec.clone())?.finish()
    }

    /// Creates a table, unless it exists. One that exists must match the spec.
    pub fn ensure_table(self, name: &str, spec: &TableSpec) -> Result<Arc<Table>> {
        match self.lock(name)? {
            Some(table) => Ok(spec.check_same(&table).map(|()| table)?),
            None => self.create_table(name, spec),
        }
    }

    /// Begins a table that is created with rows. Their number is not limited by the size of a transaction.
    pub fn new_table(self, name: &str, spec: TableSpec) -> Result<TableBuilder<'t, W>> {
        if self.lock(name)?.is_some() {
            return Err(EngineError::TableExists { table: name.into() }.into());
        }
        let mut builder = TableBuilder::new(self, name, spec)?;
        builder.takes_inserts = true;
        Ok(builder)
    }

    /// Begins a table with the same definition, which takes the place of this one when it is finished.
    pub fn replacement(self, name: &str) -> Result<TableBuilder<'t, W>> {
        let table = self.existing(name)?;
        let mut builder = TableBuilder::new(self, name, TableSpec::of(&table))?;
        builder.number_after(&table, Some(1)).map(|()| builder)
    }

    /// Begins to add rows to a table. Their number is not limited by the size of a transaction.
    pub fn append(self, table: Arc<Table>) -> Appender<'t, W> {
        Appender::new(self, table)
    }

    /// Changes a table. The rows are checked against a new constraint, and a new foreign key gets its index.
    pub fn change(self, name: &str, change: &SchemaChange) -> Result<()> {
        self.atomically(|| {
            self.draft_validations(name)?;
            let apply = || self.step(|engine, txn| engine.change_schema(txn, name, change));
            match change {
                SchemaChange::AddConstraint(rule @ NewConstraint::Reference(spec)) => {
                    self.lock_parent(&spec.parent)?;
                    self.ensure_index(name, &spec.index())?;
                    apply()?;
                    self.check_rows(name, rule)
                }
                SchemaChange::AddConstraint(rule) => {
                    self.check_rows(name, rule)?;
                    if rule.needs_level_10() {
                        self.txn.database().allow_format_10(self.waiter)?;
                    }
                    apply()
                }
                _ => apply(),
            }
        })
    }

    /// Adds a constraint without checking the rows. It gets those of `notes` that are about it.
    pub fn add_unchecked(
        self,
        name: &str,
        rule: &NewConstraint,
        notes: &Annotations,
    ) -> Result<()> {
        let apply = |change| self.step(|engine, txn| engine.change_schema(txn, name, &change));
        let add = || apply(SchemaChange::AddConstraint(rule.clone()));
        let annotate = |member: &str| {
            let subject = Subject::Member(member.to_owned());
            let mut own = notes.iter().filter(|((about, _), _)| *about == subject);
            own.try_for_each(|((about, label), text)| {
                apply(SchemaChange::Annotate(
                    about.clone(),
                    label.clone(),
                    Some(text.clone()),
                ))
            })
        };
        self.atomically(|| match rule {
            // The index has the key's name, so it can carry the notes by which the key is validated.
            NewConstraint::Reference(spec) => {
                self.lock_parent(&spec.parent)?;
                self.ensure_index(name, &spec.index())?;
                annotate(&spec.name).and_then(|()| add())
            }
            NewConstraint::Check(spec) => add().and_then(|()| annotate(&spec.name)),
            NewConstraint::NotNull { .. } => {
                self.change(name, &SchemaChange::AddConstraint(rule.clone()))
            }
        })
    }

    /// Builds an index, unless the table has an equal one with its name. Returns the index.
    pub fn ensure_index(self, name: &str, spec: &IndexSpec) -> Result<Arc<Index>> {
        loop {
            let table = self.existing(name)?;
            match table
                .indexes
                .iter()
                .find(|index| index.is_ready() && index.matches_spec(&table, spec))
            {
                Some(index) => return Ok(index.clone()),
                None => self.create_index(name, spec)?,
            }
        }
    }

    /// Builds an index.
    pub fn create_index(self, name: &str, spec: &IndexSpec) -> Result<()> {
        self.atomically(|| {
            let table = self.existing(name)?;
            let planned = table.planned_index(spec)?;
            if spec.needs_level_10() {
                self.txn.database().allow_format_10(self.waiter)?;
            }
            self.fill_index(&table, &planned)
        })
    }

    /// Computes the entries of an index again, into a new tree.
    pub fn rebuild_index(self, name: &str, index: &str) -> Result<()> {
        self.atomically(|| {
            let table = self.existing(name)?;
            let old = index_named(&table, index)?;
            self.fill_index(&table, &table.replanned_index(&old)?)
        })
    }

    fn fill_index(self, table: &Arc<Table>, planned: &Index) -> Result<()> {
        let name = &table.name;
        let mut fill = Fill::new(self, name, &TableSpec::new(planned.tree.schema.clone()))?;
        let entries = fill.load_entries(table, planned)?;
        let scratch = fill.finish()?;
        let index = self.step(|engine, txn| {
            engine.adopt_index(txn, name, (planned, &scratch.name), &entries)
        })?;
        let (table, mut entries) = (self.existing(name)?, RowScan::new(index.tree.clone()));
        while index.def.unique
            && self.scan(|engine, txn| entries.check_unique(engine, txn, &table, &index))?
        {}
        self.check_exclusion(&table, &index)
    }

    /// Validates all rows, if the index is an exclusion constraint.
    pub(super) fn check_exclusion(self, table: &Arc<Table>, index: &Index) -> Result<()> {
        let mut rows = RowScan::new(table.clone());
        while index.is_exclusion()
            && self.scan(|engine, txn| rows.check_exclusion(engine, txn, index))?
        {}
        Ok(())
    }

    /// Removes all rows of tables. Every table that refers to one of them must be among them, unless the
    /// transaction ignores foreign keys.
    ///
    /// Each comes with the next number of its auto-increment column, or with `None` to continue.
    pub fn truncate(self, tables: &[(&str, Option<i64>)]) -> Result<()> {
        self.truncate_with(tables, TruncateOptions::default())
    }

    /// The same for a statement with options.
    pub fn truncate_with(
        self,
        tables: &[(&str, Option<i64>)],
        options: TruncateOptions,
    ) -> Result<()> {
        self.atomically(|| {
            let locked = tables.iter().map(|(name, _)| self.existing(name));
            let locked = locked.collect::<Result<Vec<_>>>()?;
            self.step(|engine, txn| engine.record_truncation(txn, &locked, options.bits()))?;
            for (name, first) in tables {
                let table = self.existing(name)?;
                let is_kept = |child: &&String| tables.iter().all(|(name, _)| name != child);
                if let Some(by) = table.definition.referenced.iter().find(is_kept).cloned()
                    && self.step(|_, txn| Ok(txn.checks_foreign_keys()))?
                {
                    return Err(EngineError::TableReferenced {
                        table: table.name.clone(),
                        by,
                    }
                    .into());
                }
                let mut builder = TableBuilder::new(self, name, TableSpec::of(&table))?;
                builder.number_after(&table, *first)?;
                builder.adopt()?;
            }
            Ok(())
        })
    }

    /// Sets a table's auto-increment counter. A rollback restores the old one.
    pub fn restart_counter(self, name: &str, state: CounterState) -> Result<()> {
        self.begin_changes()?;
        self.step(|engine, txn| engine.restart_counter(txn, name, state))
    }

    /// Writes rows to a table that the consumers of replication slots do not get, or have got already.
    pub(super) fn without_journal(
        self,
        table: &Table,
        write: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        self.step(|_, txn| {
            txn.pause_journal(table);
            Ok(())
        })?;
        let written = write();
        let resumed = self.step(|_, txn| {
            txn.resume_journal();
            Ok(())
        });
        written.and(resumed)
    }

    pub(super) fn copy_rows(
        self,
        table: &Arc<Table>,
        into: &mut TableBuilder<'t, W>,
        mut convert: impl FnMut(Vec<Value>) -> Result<Vec<Value>>,
    ) -> Result<()> {
        self.visit_rows(table, &mut |row| into.push(convert(row)?))
    }

    /// Visits all rows in key order, with their long values.
    #[inline(never)]
    pub fn visit_rows(
        self,
        table: &Arc<Table>,
        visit: &mut dyn FnMut(Vec<Value>) -> Result<()>,
    ) -> Result<()> {
        let (mut scan, mut rows, mut long) = (
            RowScan::new(table.clone()),
            Vec::new(),
            LongValues::default(),
        );
        while self.scan(|engine, txn| {
            scan.step(engine, txn, |row| {
                rows.push(long.row(engine, txn.snapshot(), table, row)?);
                long.clear();
                Ok(())
            })
        })? {
            rows.drain(..).try_for_each(&mut *visit)?;
        }
        Ok(())
    }

    pub(super) fn next_auto_value(self, table: &Table) -> Result<i64> {
        Ok(self.txn.database().peek_counter(self.waiter, table)?.0)
    }

    /// Checks all rows against a check or NOT NULL, or against a foreign key that the table has.
    #[inline(never)]
    pub fn check_rows(self, name: &str, rule: &NewConstraint) -> Result<()> {
        self.check_rows_unless(name, rule, &mut |_| false)
    }

    /// The same, except for the rows whose key `is_excused`.
    pub(super) fn check_rows_unless(
        self,
        name: &str,
        rule: &NewConstraint,
        is_excused: &mut dyn FnMut(&KeyBuf) -> bool,
    ) -> Result<()> {
        let table = self.existing(name)?;
        if let NewConstraint::Reference(spec) = rule {
            self.lock_parent(&spec.parent)?;
        }
        self.check_rows_of(table, rule, is_excused)
    }

    /// The same without locking the table.
    pub(super) fn check_rows_of(
        self,
        table: Arc<Table>,
        rule: &NewConstraint,
        is_excused: &mut dyn FnMut(&KeyBuf) -> bool,
    ) -> Result<()> {
        if let NewConstraint::Reference(spec) = rule
            && self.has_parents(&table, &spec.name)?
        {
            return Ok(());
        }
        let mut rows = RowScan::new(table);
        while self.scan(|engine, txn| rows.check(engine, txn, rule, is_excused))? {}
        Ok(())
    }

    /// Whether the index of a foreign key shows that it holds. That is faster than the rows, but cannot name the first
    /// bad one.
    fn has_parents(self, table: &Table, key: &str) -> Result<bool> {
        let reference = table.references.iter().find(|of| of.def.name == key);
        let Some((reference, index)) = reference.zip(table.index(key)) else {
            return Ok(false);
        };
        let mut entries = RowScan::new(index.tree.clone());
        let mut holds = self.step(|_, txn| Ok(txn.checks_foreign_keys()))?;
        while holds
            && self.scan(|engine, txn| {
                entries.find_parents(engine, txn, (table, reference), &mut holds)
            })?
        {}
        Ok(holds)
    }

    /// Runs changes that are undone if one fails.
    pub fn atomically<T>(self, changes: impl FnOnce() -> Result<T>) -> Result<T> {
        self.begin_changes()?;
        let savepoint = self.txn.savepoint(self.waiter, None)?;
        let done = changes();
        self.txn
            .leave_savepoint(self.waiter, savepoint, done.is_err())?;
        done
    }

    /// Raises the volume's feature level to 10. A region replica follows when it gets the next changes of this
    /// transaction.
    pub fn allow_format_10(self) -> Result<()> {
        self.txn.database().allow_format_10(self.waiter)?;
        self.step(|_, txn| {
            txn.require_level_10();
            Ok(())
        })
    }

    /// The same for level 13.
    pub fn allow_format_13(self) -> Result<()> {
        self.txn.database().allow_format_13(self.waiter)?;
        self.step(|_, txn| {
            txn.require_level(13);
            Ok(())
        })
    }

    /// The same for level 14.
    pub fn allow_format_14(self) -> Result<()> {
        self.txn.database().allow_format_14(self.waiter)?;
        self.step(|_, txn| {
            txn.require_level(14);
            Ok(())
        })
    }

    /// The same for level 16.
    pub fn allow_format_16(self) -> Result<()> {
        self.txn.database().allow_format_16(self.waiter)?;
        self.step(|_, txn| {
            txn.require_level(16);
            Ok(())
        })
    }

    /// The same for level 17.
    pub fn allow_format_17(self) -> Result<()> {
        self.txn.database().allow_format_17(self.waiter)?;
        self.step(|_, txn| {
            txn.require_level(17);
            Ok(())
        })
    }

    /// Checks that the cluster takes schema changes, and raises its feature level for them.
    pub fn begin_changes(self) -> Result<()> {
        let db = self.txn.database();
        db.cluster()?.check_writable()?;
        if !self.txn.options.read_only && !self.txn.changes_schema.load(Ordering::Acquire) {
            db.allow_declarations(self.waiter)?;
            self.txn.changes_schema.store(true, Ordering::Release);
        }
        Ok(())
    }

    pub(super) fn step<T>(self, step: impl FnMut(&Engine, &mut Txn) -> Attempt<T>) -> Result<T> {
        self.txn.step(self.waiter, step)
    }

    /// One of many steps.
    pub(super) fn scan<T>(self, step: impl FnMut(&Engine, &mut Txn) -> Attempt<T>) -> Result<T> {
        self.waiter.check_interrupt()?;
        self.step(step)
    }
}
