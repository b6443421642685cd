//! Writes of single rows.
//!
//! SQL checks foreign keys and deferrable unique indexes at the end of a statement, so each write postpones them.

use aurora_datum::{Context, Datum, Error, Result, SqlState};
use aurora_engine::{ActionStep, Check, EngineError, Stop, Txn};
use aurora_page::{KeyBuf, Value};
use aurora_session::{Engine, ExplicitValues, LongValues, Waiter};
use aurora_sql_catalog::{Authority, Guarded, SqlTable};
use aurora_sql_syntax::Privileges;
use aurora_sql_system::client::{Counted, Event};
use aurora_sql_system::settings::Settings;
use aurora_sql_system::{engine_check_violation, failing_row, not_null_violation};

use crate::execute::env::Env;

pub(crate) enum Write {
    Insert(Vec<Value>),
    Update(KeyBuf, Vec<(u16, Value)>),
    Delete(KeyBuf),
}

/// The stored form of a column's new value.
pub fn stored_value(table: &SqlTable, position: usize, datum: &Datum) -> Result<Value> {
    let column = &table.columns[position];
    if datum.is_null() && !column.nullable && column.generation.is_none() {
        return Err(not_null_violation(table.name(), &column.name));
    }
    column.to_value(datum)
}

/// Shows the row that violates a constraint, if the session may read its table.
#[cold]
pub(crate) fn with_failing_row(
    error: Error,
    env: &Env<'_, '_>,
    table: &SqlTable,
    row: Option<Vec<Datum>>,
) -> Error {
    let run = env.run;
    let authority = run
        .transaction()
        .and_then(|txn| Authority::of(&run.settings.identity, txn, env.waiter, None));
    match (row, authority) {
        (Some(row), Ok(authority)) => {
            with_row_if_readable(error, &authority, table, &row, &run.context)
        }
        _ => error,
    }
}

/// Shows the row that violates a constraint, if a role may read its table.
#[cold]
pub fn with_row_if_readable(
    error: Error,
    authority: &Authority<'_, impl Waiter>,
    table: &SqlTable,
    row: &[Datum],
    context: &Context,
) -> Error {
    if authority
        .require(Guarded::Table(table.table().clone()), Privileges::SELECT)
        .is_err()
        || authority.is_limited_by_policies(table.table())
    {
        return error;
    }
    let generated = with_generated(table, row);
    let visible = table
        .columns
        .iter()
        .zip(generated.as_deref().unwrap_or(row))
        .filter(|(column, _)| !column.hidden);
    error.with_detail(failing_row(visible.map(
        |(column, value)| match column.is_virtual {
            true => Some("virtual".into()),
            false => value.to_text(context),
        },
    )))
}

/// A row with the values of its generated columns, unless one of them fails.
fn with_generated(table: &SqlTable, row: &[Datum]) -> Option<Vec<Datum>> {
    let (mut row, mut stored) = (row.to_vec(), vec![Value::Null; table.columns.len()]);
    for column in &table.table().generated {
        for read in column.expr.columns() {
            stored[*read] = table.columns[*read].to_value(row.get(*read)?).ok()?;
        }
        let value = column.value(table.table(), &stored).ok()?;
        *row.get_mut(column.position)? = table.columns[column.position]
            .to_datum(value.as_ref())
            .ok()?;
    }
    Some(row)
}

/// Fills in a null in the auto-increment column. In MySQL's dialect, another value moves the counter past it.
pub(crate) fn assign_auto_increment(
    env: &Env<'_, '_>,
    table: &SqlTable,
    row: &mut [Value],
) -> Result<()> {
    let Some(auto) = table.table().auto.map(usize::from) else {
        return Ok(());
    };
    let (settings, is_shown) = (&env.run.settings, !table.columns[auto].hidden);
    let is_asked = row[auto].is_null();
    if !is_asked && is_shown && settings.explicit_values() == ExplicitValues::Ignore {
        return Ok(());
    }
    let now_us = env
        .waiter
        .finish(env.run.transaction()?.database().cluster())?
        .now_us();
    let numbering = &mut *env.caches.numbering.borrow_mut();
    env.step(|engine, _| match is_shown && settings.is_mysql() {
        true => engine.number_row_in_intervals(table.table(), row, numbering, now_us),
        false => engine.number_row(table.table(), row, numbering, now_us),
    })?;
    numbering.count_rows(1);
    if let (true, Value::Int(number)) = (is_asked && is_shown, &row[auto]) {
        settings.note_value(table.table().stable_id().0, *number, true);
    }
    Ok(())
}

/// Returns the numbers that a statement has drawn or reserved beyond its needs.
#[inline]
pub(crate) fn end_numbering(env: &Env<'_, '_>) {
    if let Some(txn) = &env.run.txn {
        (txn.database()).end_numbering(env.waiter, &mut env.caches.numbering.borrow_mut());
    }
}

impl Write {
    pub fn apply(&self, env: &Env<'_, '_>, table: &SqlTable) -> Result<bool> {
        self.apply_with(env, table, true)
            .map_err(|error| match error.state() {
                SqlState::CHECK_VIOLATION => {
                    with_failing_row(error, env, table, self.new_row(env, table))
                }
                _ => error,
            })
    }

    /// The row as the write would leave it.
    pub fn new_row(&self, env: &Env<'_, '_>, table: &SqlTable) -> Option<Vec<Datum>> {
        let values = match self {
            Write::Insert(row) => row.clone(),
            Write::Update(key, changes) => {
                let mut long = LongValues::default();
                let read = |engine: &Engine, txn: &mut Txn| {
                    let row = engine.get(txn, table.table(), key)?;
                    row.map(|row| long.row(engine, txn.snapshot(), table.table(), &row))
                        .transpose()
                };
                let mut row = env.step(read).ok()??;
                for (position, value) in changes {
                    row[usize::from(*position)] = value.clone();
                }
                row
            }
            Write::Delete(_) => return None,
        };
        table
            .columns
            .iter()
            .zip(&values)
            .map(|(column, value)| column.to_datum(value.as_ref()).ok())
            .collect()
    }

    /// Unless it `postpones` them, all constraints are checked at once. Returns whether the row was there.
    pub fn apply_with(&self, env: &Env<'_, '_>, table: &SqlTable, postpones: bool) -> Result<bool> {
        let stored = table.table();
        let write = |engine: &Engine, txn: &mut Txn| {
            if postpones {
                txn.defer_until_statement_ends();
            }
            match self {
                Write::Insert(row) => engine.insert(txn, stored, row.clone()).map(|()| true),
                Write::Update(key, changes) => engine.update_row(txn, stored, key, changes.clone()),
                Write::Delete(key) => engine.delete(txn, stored, key),
            }
        };
        let may_cascade = !stored.definition.referenced.is_empty()
            && match self {
                Write::Insert(_) => false,
                Write::Update(_, changes) => stored.is_referable_change(changes),
                Write::Delete(_) => true,
            };
        let was_there = match postpones || !may_cascade {
            true => env.step(write)?,
            false => match env.run.transaction()?.cascading_step(env.waiter, write) {
                // Only the end of a statement can run the actions that fire triggers.
                Err(aurora_session::Error::Cluster(aurora_runtime::Error::Engine(
                    EngineError::NeedsTriggers { .. },
                ))) => return self.apply_with(env, table, true),
                written => env.waiter.finish(written)?,
            },
        };
        let event = match self {
            Write::Insert(_) => Event::Insert,
            Write::Update(..) => Event::Update,
            Write::Delete(_) => Event::Delete,
        };
        env.run.settings.count(stored, event, was_there.into());
        Ok(was_there)
    }
}

/// Tests the CHECK constraints on a row that ON CONFLICT does not insert. PostgreSQL tests them before it looks for a
/// conflict.
pub(crate) fn check_row(table: &SqlTable, row: &[Value]) -> Result<()> {
    let is_violated = |check: &&Check| {
        !matches!(
            check.condition.test(&|column| row[column].as_ref()),
            Ok(Some(true) | None)
        )
    };
    let Some(check) = table.table().checks.iter().find(is_violated) else {
        return Ok(());
    };
    Err(engine_check_violation(table.table(), &check.name))
}

/// Inserts rows with one request for their locks. If any is refused, they go one by one, which finds the first bad row.
pub(super) fn insert_all(env: &Env<'_, '_>, table: &SqlTable, rows: Vec<Vec<Value>>) -> Result<()> {
    let stored = table.table();
    let mut batch = env.step(|engine, _| Ok(engine.new_rows(stored)))?;
    let mut values = Vec::new();
    let is_inserted = rows.len() > 1
        && rows.iter().all(|row| {
            values.clear();
            values.extend(row.iter().map(Value::as_ref));
            batch.push_values(&values).is_ok()
        })
        && env.step(|engine, txn| {
            if txn.locks_parents_of(stored) {
                return Ok(false);
            }
            txn.defer_until_statement_ends();
            match engine.insert_many(txn, &mut batch) {
                Err(Stop::Failed(error)) if batch.refused(&error).is_some() => Ok(false),
                inserted => inserted.map(|()| true),
            }
        })?;
    if is_inserted {
        env.run
            .settings
            .count(stored, Event::Insert, rows.len() as u64);
        return Ok(());
    }
    rows.into_iter()
        .try_for_each(|row| Write::Insert(row).apply(env, table).map(drop))
}

/// Deletes rows that the statement has locked, and clears `keys`.
pub(super) fn delete_all(
    env: &mut Env<'_, '_>,
    table: &SqlTable,
    keys: &mut Vec<KeyBuf>,
) -> Result<()> {
    if keys.is_empty() {
        return Ok(());
    }
    let mut rest = &keys[..];
    env.at_newest(|env| {
        env.step(|engine, txn| {
            txn.defer_until_statement_ends();
            engine.delete_locked(txn, table.table(), &mut rest)
        })
    })?;
    env.run
        .settings
        .count(table.table(), Event::Delete, keys.len() as u64);
    keys.clear();
    Ok(())
}

/// Runs the actions of foreign keys, and checks the constraints that waited for the statement's end.
pub(crate) fn check_constraints(env: &mut Env<'_, '_>) -> Result<()> {
    loop {
        let step = env.step(|engine, txn| {
            let step = engine.advance_waiting(txn, &mut 0, usize::MAX)?;
            count_actions(txn, &env.run.settings);
            Ok(match step {
                ActionStep::Done if !engine.advance_constraints(txn)? => ActionStep::Progress,
                step => step,
            })
        })?;
        match step {
            ActionStep::Progress => env.check_interrupt()?,
            ActionStep::Triggered(action) => return env.finish_triggers(Some(*action)),
            ActionStep::Done => return Ok(()),
        }
    }
}

/// Adds the rows that actions have changed to the statistics.
pub(super) fn count_actions(txn: &mut Txn, settings: &Settings) {
    txn.take_action_counts(|table, is_delete, rows| {
        let event = if is_delete {
            Event::Delete
        } else {
            Event::Update
        };
        settings.count_all(Counted::Table(table), &[(event, rows)]);
    });
}
