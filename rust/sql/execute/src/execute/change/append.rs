//! INSERT ... SELECT whose rows nothing observes. They are written in batches, or loaded into an empty table.

use aurora_datum::{Datum, Error, Result, SqlState};
use aurora_page::Value;
use aurora_sql_catalog::{SqlColumn, SqlTable};
use aurora_sql_plan::{Change, ChangeKind, Expr, Plan};
use aurora_sql_system::client::Event;

use super::Changer;
use super::write::{assign_auto_increment, end_numbering, stored_value, with_failing_row};
use crate::execute::env::Env;
use crate::execute::operator::Node;
use crate::execute::rows::restore;
use crate::execute::spill::RowQueue;

impl<'p> Changer<'p> {
    /// The values of the insert, if it is such a statement.
    #[inline]
    pub(super) fn appended_values(&self, env: &Env<'_, 'p>) -> Option<&'p [Option<Expr>]> {
        let change = self.change;
        let ChangeKind::Insert {
            values,
            on_conflict: None,
        } = &change.kind
        else {
            return None;
        };
        let is_observed = !change.returning.is_empty() || self.has_hooks(env.run);
        (!is_observed && !matches!(change.source.plan, Plan::Values { .. })).then_some(&values[..])
    }
}

/// Returns the number of rows.
pub(super) fn run<'p>(
    env: &mut Env<'_, 'p>,
    change: &'p Change,
    values: &'p [Option<Expr>],
) -> Result<u64> {
    let table = &change.target.table;
    // `currval` must know the last number of a serial column.
    let is_asked = |(value, column): (&Option<Expr>, &SqlColumn)| value.is_none() && !column.hidden;
    let is_numbered = values.iter().zip(&table.columns).any(is_asked);
    append(env, change, &|env| {
        let mut row = Vec::with_capacity(values.len());
        for (position, expr) in values.iter().enumerate() {
            row.push(match expr {
                Some(expr) => stored_value(table, position, &env.value(expr)?)
                    .map_err(|error| with_unfinished_row(error, env, table, &row, values))?,
                None => Value::Null,
            });
        }
        if is_numbered {
            assign_auto_increment(env, table, &mut row)?;
        }
        Ok(row)
    })
}

/// Shows a row that has a forbidden null after its `first` values.
#[cold]
fn with_unfinished_row<'p>(
    error: Error,
    env: &mut Env<'_, 'p>,
    table: &SqlTable,
    first: &[Value],
    values: &'p [Option<Expr>],
) -> Error {
    if error.state() != SqlState::NOT_NULL_VIOLATION {
        return error;
    }
    let row = values
        .iter()
        .enumerate()
        .map(|(at, expr)| match (first.get(at), expr) {
            (Some(value), _) => table.columns[at].to_datum(value.as_ref()).ok(),
            (None, Some(expr)) if at > first.len() => env.value(expr).ok(),
            _ => Some(Datum::Null),
        });
    let row = row.collect();
    with_failing_row(error, env, table, row)
}

/// Inserts the row that `row_of` makes of each row of the source.
pub(super) fn append<'p>(
    env: &mut Env<'_, 'p>,
    change: &'p Change,
    row_of: &dyn Fn(&mut Env<'_, 'p>) -> Result<Vec<Value>>,
) -> Result<u64> {
    let (run, waiter, table) = (env.run, env.waiter, &change.target.table);
    let mut rows = run
        .transaction()?
        .schema(waiter)
        .append(table.table().clone());
    rows.set_explicit_values(run.settings.explicit_values());
    let (mut source, mut count) = (Node::new(run, &change.source.plan), 0);
    source.open(env)?;
    while !rows.writes_next() && source.next(env)? {
        waiter.finish(rows.push(row_of(env)?))?;
        count += 1;
    }
    // The source must end before the first write, which it would see.
    let mut rest = RowQueue::rest_of(env, &mut source, &change.source.slots)?;
    drop(source);
    for number in 0..rest.len() {
        env.tick()?;
        restore(env.slots, &change.source.slots, rest.row(number)?);
        waiter.finish(rows.push(row_of(env)?))?;
        count += 1;
    }
    // A load copies the counter to a new table.
    end_numbering(env);
    run.settings.count(table.table(), Event::Insert, count);
    waiter.finish(rows.finish()).map(|()| count)
}
