//! Writes: a row is locked and its change is validated and buffered. `commit` applies the buffer.

pub(crate) mod actions;
pub(crate) mod apply;
pub(crate) mod batch;
mod calls;
pub(crate) mod commit;
mod constraint_locks;
mod delete_locked;
pub(crate) mod for_update;
pub(crate) mod foreign_keys;
mod insert_locks;
mod journal;
mod large;
pub(crate) mod marks;
pub(crate) mod publish;
pub(crate) mod queued_rows;
mod repeatable;
mod respelled;
pub(crate) mod row_writers;
mod spilled;
pub(crate) mod tokens;
pub(crate) mod triggered;

use std::sync::Arc;

use aurora_page::{KeyBuf, Lsn, Value, ValueRef, encode_row, read_row};
use aurora_proto::Volume;

use crate::engine::Engine;
use crate::error::{Attempt, EngineError};
use crate::locks::{LockMode, LockWaitPolicy};
use crate::read::row_values;
use crate::schema::constraints::{Check, check_values, constraint_fault};
use crate::schema::table::{Table, same_definition};
use crate::storage::overflow::{VALUE_BYTES_MAX, long_value, spill, var_bytes};
use crate::storage::row::RowView;
use crate::txn::{Row, Txn, Write};

impl Table {
    /// The auto-increment value of an encoded row.
    #[inline]
    pub fn auto_value_in_row(&self, row: &[u8]) -> Option<i64> {
        let column = usize::from(self.auto?);
        match read_row(&self.schema, row).nth(column)? {
            Ok(ValueRef::Int(number)) => Some(number),
            _ => None,
        }
    }

    /// As [`Table::auto_value_in_row`], but reads the value from the key if the key consists of just that column.
    #[inline]
    pub fn auto_value_of(&self, key: &[u8], row: &[u8]) -> Option<i64> {
        let auto = self.auto?;
        if let ([part], Ok(bytes)) = (self.schema.key(), <[u8; 8]>::try_from(key))
            && part.column == auto
            && !part.descending
        {
            // An 8-byte integer key must be a non-nullable 64-bit value, encoded big-endian with its sign bit flipped.
            return Some(i64::from_be_bytes(bytes) ^ i64::MIN);
        }
        self.auto_value_in_row(row)
    }

    /// Whether an update sets a column of the key, or another one that a foreign key may refer to.
    pub fn is_referable_change(&self, changes: &[(u16, Value)]) -> bool {
        changes.iter().any(|(column, _)| {
            let is_unique = || {
                let mut indexes = self.indexes.iter();
                indexes.any(|index| index.def.unique && index.reads(usize::from(*column)))
            };
            self.is_key(*column) || !self.definition.referenced.is_empty() && is_unique()
        })
    }
}

impl<V: Volume> Engine<V> {
    /// Inserts a row. Fails if its key already exists.
    #[inline(never)]
    pub fn insert(&self, txn: &mut Txn, table: &Arc<Table>, mut row: Vec<Value>) -> Attempt<()> {
        let table = &self.prepare(txn, table, "insert")?;
        table.generate(&mut row)?;
        let key = self.check_row(table, &row)?;
        let new = self.lock_new_key(txn, table, &key, &row)?;
        let replaced = (!new).then(|| key.clone());
        self.put_row(txn, table, key, row, new)?;
        if let Some(key) = replaced {
            txn.note_replaced_row(table, &key);
        }
        Ok(())
    }

    /// Inserts a row, or replaces the one with its key.
    pub fn upsert(&self, txn: &mut Txn, table: &Arc<Table>, mut row: Vec<Value>) -> Attempt<()> {
        let table = &self.prepare(txn, table, "upsert")?;
        table.generate(&mut row)?;
        let key = self.check_row(table, &row)?;
        self.lock_new_row(txn, table, (&key, &row), LockMode::Exclusive)?;
        self.lock(txn, table, &key, LockWaitPolicy::Wait)?;
        if self.is_referred_by_index(txn, table)? && self.current(txn, table, &key)?.is_some() {
            return self
                .update_row(txn, table, &key, (0..).zip(row).collect())
                .map(drop);
        }
        let new = match txn.writes.get(table, &key)?.as_deref() {
            Some(write) => matches!(write, Write::Put { new: true, .. }),
            None => self.locked_row(txn, table, &key)?.is_none(),
        };
        self.put_row(txn, table, key, row, new)
    }

    /// Changes columns of the row with this key; `false` if there is none.
    pub fn update(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        changes: Vec<(u16, Value)>,
    ) -> Attempt<bool> {
        check_outside_key(table, &changes)?;
        check_not_generated(table, &changes)?;
        self.update_row(txn, table, key, changes)
    }

    /// As [`Engine::update`], but may also change the primary key. Runs the `ON UPDATE` actions of referencing rows.
    pub fn update_row(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        changes: Vec<(u16, Value)>,
    ) -> Attempt<bool> {
        let table = &self.prepare(txn, table, "update")?;
        let changes = self.with_generated(txn, table, key, changes)?;
        check_values_of(table, &changes)?;
        match table.is_referable_change(&changes) {
            true => self.update_with_actions(txn, table, key, changes),
            false => self.update_in_place(txn, table, key, changes),
        }
    }

    /// Extends `changes` with the new values of the generated columns that depend on them.
    #[inline(never)]
    pub(crate) fn with_generated(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        mut changes: Vec<(u16, Value)>,
    ) -> Attempt<Vec<(u16, Value)>> {
        if !table
            .generated
            .iter()
            .any(|column| column.is_affected_by(&changes))
        {
            return Ok(changes);
        }
        check_values_of(table, &changes)?;
        let mode = txn.update_mode(table, &changes);
        self.lock_as(txn, table, key, (mode, LockWaitPolicy::Wait))?;
        if let Some(row) = self.current(txn, table, key)? {
            let (mut row, view) = (row.values()?, self.view_of(&txn.point));
            apply(&mut row, &changes);
            table.generate_changes(row, &mut changes, |column, long| {
                long_value(&view, table, column, long)
            })?;
        }
        Ok(changes)
    }

    /// Updates non-key columns, without running foreign key actions.
    #[inline(never)]
    pub(crate) fn update_in_place(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        changes: Vec<(u16, Value)>,
    ) -> Attempt<bool> {
        let mode = txn.update_mode(table, &changes);
        self.lock_as(txn, table, key, (mode, LockWaitPolicy::Wait))?;
        match txn.writes.get(table, key)?.as_deref() {
            Some(Write::Delete) => Ok(false),
            Some(Write::Put { row, new }) => {
                let (mut values, new) = (row_values(table, row)?, *new);
                apply(&mut values, &changes);
                self.put_row(txn, table, KeyBuf::from_slice(key), values, new)?;
                Ok(true)
            }
            other => {
                let (earlier, stored) = match other {
                    Some(Write::Update { changes, .. }) => {
                        (changes.clone(), self.look_up(txn, table, key)?)
                    }
                    _ => (Vec::new(), self.locked_row(txn, table, key)?),
                };
                let Some(stored) = stored else {
                    return Ok(false);
                };
                self.put_update(txn, table, key, &stored, earlier, changes)?;
                Ok(true)
            }
        }
    }

    /// Deletes the row with this key, and runs the `ON DELETE` actions of referencing rows. Returns false if there is
    /// no such row.
    pub fn delete(&self, txn: &mut Txn, table: &Arc<Table>, key: &[u8]) -> Attempt<bool> {
        let table = &self.prepare(txn, table, "delete")?;
        if table.definition.referenced.is_empty() {
            return self.delete_row(txn, table, key);
        }
        self.lock(txn, table, key, LockWaitPolicy::Wait)?;
        self.delete_with_actions(txn, table, key)
    }

    /// Deletes a row, without running foreign key actions.
    #[inline(never)]
    pub(crate) fn delete_row(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
    ) -> Attempt<bool> {
        self.lock(txn, table, key, LockWaitPolicy::Wait)?;
        match txn.writes.get(table, key)?.as_deref() {
            Some(Write::Delete) => return Ok(false),
            Some(Write::Put { new: true, .. })
                if !self.is_in_repeatable_read(txn, table, key)? =>
            {
                self.spill_if_full(txn)?;
                let entries = self.derive_entry_writes(txn, table, key, &Write::Delete)?;
                let images = self.images(txn, table, key, &Write::Delete)?;
                txn.writes.remove(table, key);
                if let Some(images) = images {
                    images.record(txn, table, key);
                }
                self.put_entries(txn, entries)?;
                return Ok(true);
            }
            Some(_) => {}
            None if self.locked_row(txn, table, key)?.is_none() => return Ok(false),
            None => {}
        }
        self.buffer(txn, table, KeyBuf::from_slice(key), Write::Delete, None)?;
        Ok(true)
    }

    /// Takes the table's intention lock for writing, and fails if `table` is no longer its current definition. The lock
    /// then blocks other transactions' schema changes.
    pub fn begin_writing(&self, txn: &mut Txn, table: &Arc<Table>) -> Attempt<()> {
        self.prepare(txn, table, "write")?;
        self.hold_table(txn, &table.name)?;
        self.check_live(txn, table).map(drop)
    }

    /// As [`Engine::begin_writing`]. At READ COMMITTED it also fails if the table's annotation with this label has changed.
    pub fn begin_writing_with_note(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        label: &str,
    ) -> Attempt<()> {
        self.begin_writing(txn, table)?;
        let (live, subject) = (self.check_live(txn, table)?, || crate::Subject::Table);
        if txn.isolation == crate::Isolation::ReadCommitted
            && live.version > table.version
            && live.definition.annotation(subject(), label)
                != table.definition.annotation(subject(), label)
        {
            return Err(crate::EngineError::SchemaChanged {
                table: table.name.clone(),
                since: table.since,
                by: self.published(),
            }
            .into());
        }
        Ok(())
    }

    /// The first step of every write: checks that the transaction is writable and the table exists. Returns the latest
    /// definition.
    #[inline(never)]
    pub(crate) fn prepare(
        &self,
        txn: &Txn,
        table: &Arc<Table>,
        operation: &'static str,
    ) -> Attempt<Arc<Table>> {
        txn.check_writable(operation)
            .map_err(|error| self.with_writer(error))?;
        match txn.writes.table(table.id) {
            Some(written) => same_definition(written, table)?,
            // Skip the read-only check, which ran before the table's first row lock. A statement locks all its rows
            // before it writes, so the check would otherwise repeat for each.
            None if txn.locks.has_table((table.id, table.since)) => {}
            None if txn.writes.is_empty() => self.check_cluster_writable(txn, &table.name)?,
            None => {}
        }
        self.check_live(txn, table)
    }

    /// Checks the values of a row, and returns its key.
    #[inline(never)]
    pub fn check_row(&self, table: &Table, row: &[Value]) -> Attempt<KeyBuf> {
        check_whole_row(table, row.iter().map(Value::as_ref))?;
        Ok(table.key_of(row)?)
    }

    fn put_row(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: KeyBuf,
        values: Vec<Value>,
        new: bool,
    ) -> Attempt<()> {
        txn.writes.note_infinity(values.iter());
        let row = buffered_row(table, &key, values, self.geometry.page_bytes)?;
        self.buffer(txn, table, key, Write::Put { row, new }, None)
    }

    /// Buffers an update of a stored row, merging `changes` into the transaction's `earlier` changes to it.
    fn put_update(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: &[u8],
        stored: &RowView,
        earlier: Vec<(u16, Value)>,
        changes: Vec<(u16, Value)>,
    ) -> Attempt<()> {
        txn.writes
            .note_infinity(changes.iter().map(|(_, value)| value));
        let unchanged = earlier.is_empty().then_some(stored);
        let mut all = earlier;
        for (column, value) in changes {
            match all.iter_mut().find(|(earlier, _)| *earlier == column) {
                Some(slot) => slot.1 = value,
                None => all.push((column, value)),
            }
        }
        // Only a change of a variable-length value can make the row too long for its leaf.
        let mut columns = crate::storage::overflow::Spill::new();
        if all
            .iter()
            .any(|(_, value)| var_bytes(value.as_ref()).is_some())
        {
            let mut values = stored.values()?;
            apply(&mut values, &all);
            columns = spill(table, key, &values, self.geometry.page_bytes)?;
            for &column in &columns {
                // An unchanged value may have to move to overflow pages now that the row has grown.
                if all.iter().all(|(changed, _)| *changed != column) {
                    all.push((column, values[usize::from(column)].clone()));
                }
            }
        }
        all.sort_unstable_by_key(|(column, _)| *column);
        self.buffer(
            txn,
            table,
            KeyBuf::from_slice(key),
            Write::Update {
                changes: all,
                spill: columns,
            },
            unchanged,
        )
    }

    #[inline(never)]
    fn buffer(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: KeyBuf,
        write: Write,
        unchanged: Option<&RowView>,
    ) -> Attempt<()> {
        self.spill_if_full(txn)?;
        let limits = self.limits_of(txn);
        txn.writes.since.get_or_insert_with(|| self.published());
        if !table.has_indexes_or_constraints() {
            return self.put_and_record(txn, table, key, write, limits);
        }
        let entries = self.lock_and_check(txn, table, &key, &write, unchanged)?;
        self.lock_added_keys(txn, table, &entries)?;
        if table.has_exclusions {
            self.check_exclusions(txn, table, &key, &write)?;
        }
        txn.writes
            .check_change_fits(table, &key, &write, &entries, limits)?;
        self.put_and_record(txn, table, key, write, limits)?;
        self.put_entries(txn, entries)
    }

    #[inline]
    fn put_and_record(
        &self,
        txn: &mut Txn,
        table: &Arc<Table>,
        key: KeyBuf,
        write: Write,
        limits: (u64, u64),
    ) -> Attempt<()> {
        let Some(images) = self.images(txn, table, &key, &write)? else {
            return Ok(txn.writes.put(table, key, write, limits)?);
        };
        txn.writes.put(table, key.clone(), write, limits)?;
        images.record(txn, table, &key);
        Ok(())
    }
}

/// Converts a whole row to its form in the write buffer, choosing the columns that need overflow pages.
pub(crate) fn buffered_row(
    table: &Table,
    key: &[u8],
    values: Vec<Value>,
    page_bytes: usize,
) -> Result<Row, EngineError> {
    let spill = spill(table, key, &values, page_bytes)?;
    Ok(match spill.is_empty() {
        true => Row::Inline(encode_row(&table.schema, &values)),
        false => Row::Overflowing { values, spill },
    })
}

pub(crate) fn apply(values: &mut [Value], changes: &[(u16, Value)]) {
    for (column, value) in changes {
        values[usize::from(*column)] = value.clone();
    }
}

pub(crate) fn check_outside_key(
    table: &Table,
    changes: &[(u16, Value)],
) -> Result<(), EngineError> {
    match changes.iter().find(|(column, _)| table.is_key(*column)) {
        None => Ok(()),
        Some((column, _)) => Err(EngineError::KeyColumn {
            table: table.name.clone(),
            column: table.schema.columns()[usize::from(*column)].name.clone(),
        }),
    }
}

fn check_not_generated(table: &Table, changes: &[(u16, Value)]) -> Result<(), EngineError> {
    let is_set = |position: usize| changes.iter().any(|(at, _)| usize::from(*at) == position);
    let Some(column) = table
        .generated
        .iter()
        .find(|column| is_set(column.position))
    else {
        return Ok(());
    };
    let name = &table.schema.columns()[column.position].name;
    let fault = "a generated column cannot be set; change the columns that it is computed from";
    Err(constraint_fault(
        &table.name,
        name,
        fault,
        "an ordinary column",
        "a generated one",
    ))
}

pub(crate) fn check_values_of(table: &Table, changes: &[(u16, Value)]) -> Attempt<()> {
    let columns = table.schema.columns();
    for (index, value) in changes {
        let Some(column) = columns.get(usize::from(*index)) else {
            let (table, columns) = (table.name.clone(), columns.len());
            return Err(EngineError::UnknownColumn {
                table,
                columns,
                got: *index,
            }
            .into());
        };
        column
            .check(value.as_ref())
            .map_err(|source| table.value_error(source))?;
        check_length(table, usize::from(*index), value.as_ref())?;
    }
    Ok(())
}

/// Rejects a value that exceeds the size limit. An overflow reference from a caller is rejected too.
fn check_length(table: &Table, column: usize, value: ValueRef<'_>) -> Result<(), EngineError> {
    let got = match value {
        ValueRef::Overflow(reference) => reference.len.max(VALUE_BYTES_MAX + 1),
        value => var_bytes(value).map_or(0, |bytes| bytes.len() as u64),
    };
    if got <= VALUE_BYTES_MAX {
        return Ok(());
    }
    let column = table.schema.columns()[column].name.clone();
    Err(EngineError::ValueTooLarge {
        table: table.name.clone(),
        column,
        limit: VALUE_BYTES_MAX,
        got,
    })
}

/// Checks that each value is valid for its column and within the size limit.
#[inline]
pub(crate) fn check_whole_row<'v>(
    table: &Table,
    values: impl ExactSizeIterator<Item = ValueRef<'v>> + Clone,
) -> Result<(), EngineError> {
    let checked = table.schema.check_values(values.clone());
    checked.map_err(|source| table.value_error(source))?;
    (values.enumerate()).try_for_each(|(column, value)| check_length(table, column, value))
}

fn duplicate(txn: &Txn, table: &Table, key: &[u8]) -> EngineError {
    duplicate_at(txn.newest_read(), table, key)
}

/// The error for a key that the table has as of `seen`.
fn duplicate_at(seen: Lsn, table: &Table, key: &[u8]) -> EngineError {
    EngineError::DuplicateKey {
        table: table.name.clone(),
        index: None,
        key: table.show_key(key),
        parts: table.display_cells(
            table.key_columns(),
            &table.key_values(key).unwrap_or_default(),
        ),
        seen,
    }
}

impl<V: Volume> Engine<V> {
    /// Evaluates the table's check constraints on a row.
    pub(crate) fn evaluate_checks(&self, txn: &Txn, table: &Table, row: &RowView) -> Attempt<()> {
        let passes = |check: &Check| {
            let value = check
                .text_limit
                .and_then(|limit| row.value(limit.position).ok());
            value.is_some_and(|value| check.passes_fast_path(|_| value))
        };
        // Most tables have no other checks than these, which need no copy of the row.
        if table.checks.iter().all(passes) {
            return Ok(());
        }
        let view = self.view_of(&txn.point);
        check_values(table, row.values()?, |column, reference| {
            long_value(&view, table, column as u16, reference)
        })
    }
}
