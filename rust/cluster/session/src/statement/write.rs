//! Writes of one row: insert, upsert, update and delete.

use std::sync::Arc;

use aurora_engine::{Attempt, EngineError, Index, LockWaitPolicy, Numbering, RowView, Table, Txn};
use aurora_page::{KeyBuf, Lsn, Value};
use aurora_scan::expr::BoundExpr;

use crate::database::Database;
use crate::error::Error;
use crate::statement::Statement;
use crate::statement::json::{is_ambiguous, keep_documents, keep_documents_of_row};
use crate::statement::long_values::LongValues;
use crate::statement::row_change::{ChangeList, RowChange, RowChanges};
use crate::statement::row_key::{RowIds, RowKey};
use crate::step::{Engine, Halt, Tried};

/// Replaces a null in the auto-increment column with the next number, and returns that number.
/// An explicit value advances the sequence instead.
pub(super) fn auto_increment(
    db: &Database,
    engine: &Engine,
    table: &Table,
    row: &mut [Value],
    numbering: &mut Numbering,
) -> Tried<Option<i64>> {
    let Some(auto) = table.auto.map(usize::from) else {
        return Ok(None);
    };
    let was_null = row.get(auto) == Some(&Value::Null);
    engine.number_row(table, row, numbering, db.cluster()?.now_us())?;
    Ok(match row.get(auto) {
        Some(Value::Int(number)) if was_null => Some(*number),
        _ => None,
    })
}

/// Copies some columns into `row` from the stored row with its key, if there is one. The lock keeps that row unchanged
/// until the commit.
pub(super) fn keep_stored(
    engine: &Engine,
    txn: &mut Txn,
    table: &Arc<Table>,
    (row, columns): (&mut [Value], &[u16]),
    long: &mut LongValues,
) -> Attempt<()> {
    if columns.is_empty() {
        return Ok(());
    }
    let key = table.key_of(row)?;
    if let Some(stored) = engine.get_for_update(txn, table, &key, LockWaitPolicy::Wait)? {
        let mut stored = long.row(engine, txn.snapshot(), table, &stored)?;
        for column in columns.iter().copied().map(usize::from) {
            row[column] = std::mem::replace(&mut stored[column], Value::Null);
        }
    }
    long.clear();
    Ok(())
}

/// Inserts a row. The result is the auto-increment value, if one was generated.
pub struct Insert {
    table: Arc<Table>,
    row: Vec<Value>,
    /// Set by the attempt that got past auto-increment.
    generated: Option<Option<i64>>,
    numbering: Numbering,
}

impl Insert {
    /// `row` has a value for each column; null in an auto-increment column asks for the next number.
    pub fn new(table: Arc<Table>, row: Vec<Value>) -> Insert {
        Insert {
            table,
            row,
            generated: None,
            numbering: Numbering::default(),
        }
    }

    /// The row. After the insert it includes the generated value.
    pub fn row(&self) -> &[Value] {
        &self.row
    }
}

impl Statement for Insert {
    type Output = Option<i64>;

    fn attempt(&mut self, db: &Database, engine: &Engine, txn: &mut Txn) -> Tried<Option<i64>> {
        if self.generated.is_none() {
            self.generated = Some(auto_increment(
                db,
                engine,
                &self.table,
                &mut self.row,
                &mut self.numbering,
            )?);
        }
        engine.insert(txn, &self.table, self.row.clone())?;
        Ok(self.generated.flatten())
    }
}

/// Inserts a row, or replaces the row with its key.
pub struct Upsert {
    table: Arc<Table>,
    row: Vec<Value>,
    kept: Vec<u16>,
    row_ids: Option<Box<RowIds>>,
    numbering: Numbering,
    long: LongValues,
}

impl Upsert {
    /// `row` is as for [`Insert::new`].
    pub fn new(table: Arc<Table>, row: Vec<Value>) -> Upsert {
        Upsert {
            table,
            row,
            kept: Vec::new(),
            row_ids: None,
            numbering: Numbering::default(),
            long: LongValues::default(),
        }
    }

    /// Finds the rows to replace in this index, if the table's primary key is one.
    pub fn by_index(self, primary: Option<Arc<Index>>) -> Upsert {
        let row_ids = primary.map(RowIds::new);
        Upsert { row_ids, ..self }
    }

    /// Leaves these columns of an existing row unchanged.
    pub fn keeping(self, kept: Vec<u16>) -> Upsert {
        Upsert { kept, ..self }
    }
}

impl Statement for Upsert {
    type Output = ();

    fn attempt(&mut self, db: &Database, engine: &Engine, txn: &mut Txn) -> Tried<()> {
        let number = auto_increment(db, engine, &self.table, &mut self.row, &mut self.numbering)?;
        if let Some(row_ids) = &mut self.row_ids {
            row_ids.assign(engine, txn, &self.table, &mut self.row, number.is_some())?;
        }
        keep_documents_of_row(engine, txn, &self.table, &mut self.row, &mut self.long)?;
        let row = (&mut self.row[..], &self.kept[..]);
        keep_stored(engine, txn, &self.table, row, &mut self.long)?;
        Ok(engine.upsert(txn, &self.table, self.row.clone())?)
    }
}

/// The assignments of an update, by column position.
#[derive(Default)]
pub struct Changes {
    /// Columns that are set to a constant.
    pub values: Vec<(u16, Value)>,
    /// Columns that are set to an expression over the row.
    pub expressions: Vec<(u16, Arc<BoundExpr>)>,
}

/// Changes columns of a row. Fails with [`Error::RowNotFound`] if the row does not exist.
pub struct Update {
    table: Arc<Table>,
    key: RowKey,
    changes: Changes,
    long: LongValues,
}

impl Update {
    /// An update of the row with this key.
    pub fn new(table: Arc<Table>, key: impl Into<RowKey>, changes: Changes) -> Update {
        Update {
            table,
            key: key.into(),
            changes,
            long: LongValues::default(),
        }
    }

    /// The constants to assign, with the stored text of each JSON document that is written back.
    fn constants(&mut self, engine: &Engine, txn: &mut Txn) -> Tried<Vec<(u16, Value)>> {
        let (table, mut values) = (&self.table, self.changes.values.clone());
        if (values.iter()).any(|(at, value)| is_ambiguous(table, usize::from(*at), value))
            && let Some(key) = self.key.stored(engine, txn, table)?
        {
            let each = values
                .iter_mut()
                .map(|(at, value)| (usize::from(*at), value));
            keep_documents(engine, txn, (table, key), each, &mut self.long)?;
        }
        Ok(values)
    }

    /// Appends the values of the expressions on a row that was read at `at`.
    fn evaluate(
        &mut self,
        engine: &Engine,
        at: Lsn,
        row: &RowView,
        values: &mut Vec<(u16, Value)>,
    ) -> Tried<()> {
        let (table, long) = (&self.table, &mut self.long);
        for (index, expr) in &self.changes.expressions {
            let column = &table.schema.columns()[usize::from(*index)];
            let value = long.evaluate(engine, at, table, row, expr, |row| {
                expr.value_for(column, row)
            })?;
            let source = match value {
                Ok(value) if column.nullable || !value.is_null() => {
                    values.push((*index, value));
                    continue;
                }
                failed => failed.err().map(Box::new),
            };
            return Err(Halt::Failed(Error::Assignment {
                table: table.name.clone(),
                key: self.key.show(table),
                column: column.clone(),
                expression: expr.expr().to_string(),
                source,
            }));
        }
        Ok(())
    }
}

impl Statement for Update {
    type Output = ();

    fn attempt(&mut self, _: &Database, engine: &Engine, txn: &mut Txn) -> Tried<()> {
        let mut values = self.constants(engine, txn)?;
        if !self.changes.expressions.is_empty() {
            // The lock keeps the row unchanged from this read until the commit.
            let (_, row) = lock_existing(engine, txn, &self.table, &mut self.key)?;
            self.evaluate(engine, txn.snapshot(), &row, &mut values)?;
        }
        match self.key.stored(engine, txn, &self.table)? {
            Some(key) if engine.update(txn, &self.table, key, values)? => Ok(()),
            _ => Err(not_found(&self.table, &self.key)),
        }
    }
}

/// Gives a row another primary key.
pub struct UpdateKey {
    table: Arc<Table>,
    key: RowKey,
    to: Vec<(u16, Value)>,
}

impl UpdateKey {
    /// `to` has the position and the new value of each column of the key.
    pub fn new(table: Arc<Table>, key: impl Into<RowKey>, to: Vec<(u16, Value)>) -> UpdateKey {
        let key = key.into();
        UpdateKey { table, key, to }
    }
}

impl Statement for UpdateKey {
    type Output = ();

    fn may_cascade(&self) -> bool {
        !self.table.definition.referenced.is_empty()
    }

    fn attempt(&mut self, _: &Database, engine: &Engine, txn: &mut Txn) -> Tried<()> {
        match self.key.stored(engine, txn, &self.table)? {
            Some(key) if engine.update_row(txn, &self.table, key, self.to.clone())? => Ok(()),
            _ => Err(not_found(&self.table, &self.key)),
        }
    }
}

fn not_found(table: &Table, key: &RowKey) -> Halt {
    Halt::Failed(Error::RowNotFound {
        table: table.name.clone(),
        key: key.show(table),
    })
}

/// Deletes a row. The result says whether it existed.
pub struct Delete {
    table: Arc<Table>,
    key: RowKey,
}

impl Delete {
    /// A delete of the row with this key.
    pub fn new(table: Arc<Table>, key: impl Into<RowKey>) -> Delete {
        let key = key.into();
        Delete { table, key }
    }
}

impl Statement for Delete {
    type Output = bool;

    fn may_cascade(&self) -> bool {
        !self.table.definition.referenced.is_empty()
    }

    fn attempt(&mut self, _: &Database, engine: &Engine, txn: &mut Txn) -> Tried<bool> {
        match self.key.stored(engine, txn, &self.table)? {
            Some(key) => Ok(engine.delete(txn, &self.table, key)?),
            None => Ok(false),
        }
    }
}

impl RowChanges for Insert {
    fn changes(&mut self, _: &Engine, _: &mut Txn) -> Tried<ChangeList> {
        Ok(RowChange::Insert(self.row.clone()).alone())
    }

    fn output(_: usize) -> Option<i64> {
        None
    }
}

impl RowChanges for Upsert {
    fn keeps_columns(&self) -> bool {
        !self.kept.is_empty()
    }

    fn changes(&mut self, engine: &Engine, txn: &mut Txn) -> Tried<ChangeList> {
        keep_documents_of_row(engine, txn, &self.table, &mut self.row, &mut self.long)?;
        Ok(RowChange::Upsert(self.row.clone(), self.kept.clone()).alone())
    }

    fn output(_: usize) {}
}

/// Locks a row that must exist, and returns it with its stored key.
fn lock_existing(
    engine: &Engine,
    txn: &mut Txn,
    table: &Arc<Table>,
    key: &mut RowKey,
) -> Tried<(KeyBuf, RowView)> {
    let stored = key.stored(engine, txn, table)?.map(KeyBuf::from);
    let row = stored
        .as_ref()
        .map(|key| engine.get_for_update(txn, table, key, LockWaitPolicy::Wait));
    let row = row.transpose()?.flatten();
    stored.zip(row).ok_or_else(|| not_found(table, key))
}

impl RowChanges for Update {
    fn keeps_columns(&self) -> bool {
        true
    }

    fn changes(&mut self, engine: &Engine, txn: &mut Txn) -> Tried<ChangeList> {
        let (key, row) = lock_existing(engine, txn, &self.table, &mut self.key)?;
        let mut values = self.constants(engine, txn)?;
        self.evaluate(engine, txn.snapshot(), &row, &mut values)?;
        if let Some((column, _)) = values.iter().find(|(column, _)| self.table.is_key(*column)) {
            let (table, column) = (
                self.table.name.clone(),
                self.table.schema.columns()[usize::from(*column)]
                    .name
                    .clone(),
            );
            return Err(Halt::Failed(
                EngineError::KeyColumn { table, column }.into(),
            ));
        }
        Ok(RowChange::Update(Some(key), values).alone())
    }

    fn output(_: usize) {}
}

impl RowChanges for UpdateKey {
    fn keeps_columns(&self) -> bool {
        true
    }

    fn changes(&mut self, engine: &Engine, txn: &mut Txn) -> Tried<ChangeList> {
        let (key, _) = lock_existing(engine, txn, &self.table, &mut self.key)?;
        Ok(RowChange::Update(Some(key), self.to.clone()).alone())
    }

    fn output(_: usize) {}
}

impl RowChanges for Delete {
    fn changes(&mut self, engine: &Engine, txn: &mut Txn) -> Tried<ChangeList> {
        let key = self.key.stored(engine, txn, &self.table)?;
        Ok(RowChange::Delete(key.map(KeyBuf::from)).alone())
    }

    fn output(written: usize) -> bool {
        written > 0
    }
}
