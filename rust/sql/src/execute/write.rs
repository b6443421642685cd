//! Writes of single rows, and their order.

use std::sync::Arc;

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_engine::{Attempt, Check, EngineError, OnDelete, RangeSpec, Table, Txn};
use aurora_page::{KeyBuf, Value};
use aurora_session::Engine;

use super::env::Env;
use crate::catalog::SqlTable;

pub(super) enum Write {
    Insert(Vec<Value>),
    Update(KeyBuf, Vec<(u16, Value)>),
    /// An update of the key: the old key and the new row.
    Move(KeyBuf, Vec<Value>),
    Delete(KeyBuf),
}

/// The stored form of a column's new value.
pub(super) fn stored_value(table: &SqlTable, position: usize, datum: &Datum) -> Result<Value> {
    let column = &table.columns[position];
    if datum.is_null() && !column.nullable {
        let (column, table) = (&column.name, table.name());
        let message = format!(
            "null value in column \"{column}\" of relation \"{table}\" violates not-null constraint"
        );
        return Err(Error::new(SqlState::NOT_NULL_VIOLATION, message));
    }
    column.to_value(datum)
}

/// Fills in a null in the auto-increment column, or moves the sequence past its value.
pub(super) fn number_row(env: &Env<'_, '_>, table: &SqlTable, row: &mut [Value]) -> Result<()> {
    if table.table().auto.is_none() {
        return Ok(());
    }
    let now_us = env
        .waiter
        .finish(env.run.transaction()?.database().cluster())?
        .now_us();
    env.step(|engine, _| engine.number_row(table.table(), row, now_us))
}

impl Write {
    pub fn apply(&self, env: &Env<'_, '_>, table: &SqlTable) -> Result<()> {
        let stored = table.table();
        match self {
            Write::Insert(row) => env.step(|engine, txn| engine.insert(txn, stored, row.clone())),
            Write::Update(key, changes) => {
                env.step(|engine, txn| engine.update(txn, stored, key, changes.clone()).map(drop))
            }
            Write::Delete(key) => env.step(|engine, txn| engine.delete(txn, stored, key).map(drop)),
            Write::Move(key, row) => {
                env.step(|engine, txn| {
                    check_no_children(engine, txn, stored, key)?;
                    engine.delete(txn, stored, key)
                })?;
                env.step(|engine, txn| engine.insert(txn, stored, row.clone()))
            }
        }
    }
}

/// A key changes through a delete, which must not set off the ON DELETE action of a foreign key.
fn check_no_children(engine: &Engine, txn: &Txn, parent: &Arc<Table>, key: &[u8]) -> Attempt<()> {
    let Some(row) = engine.get(txn, parent, key)? else {
        return Ok(());
    };
    let parts = parent
        .schema
        .key()
        .iter()
        .map(|part| Ok(row.value(usize::from(part.column))?.to_owned()));
    let values = parts.collect::<Attempt<Vec<Value>>>()?;
    for name in &parent.definition.referenced {
        let Some(child) = engine.table(name, engine.published())? else {
            continue;
        };
        let references = child.references.iter().map(|reference| &reference.def);
        for reference in
            references.filter(|of| of.parent == parent.name && of.on_delete != OnDelete::Restrict)
        {
            let index = engine.index_at(txn, &child, &reference.name)?;
            let range = RangeSpec::prefix(index.tree.key(&values)?);
            let mut children = engine.index_range(txn, &child, &index, range)?;
            if children.next_rows(engine, txn)?.is_some() {
                let (table, constraint) = (child.name.clone(), reference.name.clone());
                let (parent, key) = (parent.name.clone(), parent.show_key(key));
                return Err(EngineError::ParentReferenced {
                    table,
                    constraint,
                    parent,
                    key,
                }
                .into());
            }
        }
    }
    Ok(())
}

/// Tests the CHECK constraints on a row that ON CONFLICT does not insert. PostgreSQL tests them before it looks for a conflict.
pub(super) fn check_row(table: &SqlTable, row: &[Value]) -> Result<()> {
    let is_violated = |check: &&Check| {
        !matches!(
            check.condition.test(&|column| row[column].as_ref()),
            Ok(Some(true) | None)
        )
    };
    let Some(check) = table.table().checks.iter().find(is_violated) else {
        return Ok(());
    };
    let message = format!(
        "new row for relation \"{}\" violates check constraint \"{}\"",
        table.name(),
        check.name
    );
    Err(Error::new(SqlState::CHECK_VIOLATION, message))
}

/// Applies the writes of a statement.
///
/// The engine checks a foreign key at each write, but SQL does so at the end of the statement. So in a table that
/// refers to itself, a write that fails the check is tried again after the others.
pub(super) fn apply_all(
    env: &mut Env<'_, '_>,
    table: &SqlTable,
    mut writes: Vec<Write>,
) -> Result<()> {
    let may_wait = refers_to_itself(table);
    loop {
        let (count, mut waiting, mut failure) = (writes.len(), Vec::new(), None);
        for write in writes {
            env.tick()?;
            match write.apply(env, table) {
                Err(error)
                    if may_wait
                        && error.state() == SqlState::FOREIGN_KEY_VIOLATION
                        && !matches!(write, Write::Move(..)) =>
                {
                    failure.get_or_insert(error);
                    waiting.push(write);
                }
                result => result?,
            }
        }
        match failure {
            None => return Ok(()),
            Some(error) if waiting.len() == count => return Err(error),
            // A chain that came in the wrong order then needs only one more round.
            Some(_) => waiting.reverse(),
        }
        writes = waiting;
    }
}

pub(super) fn refers_to_itself(table: &SqlTable) -> bool {
    table
        .table()
        .definition
        .referenced
        .iter()
        .any(|name| name == table.name())
}
