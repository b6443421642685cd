//! The row that WHERE CURRENT OF means.

use aurora_datum::{Datum, Error, Result, SqlState, row_id};
use aurora_engine::RowPlace;
use aurora_sql_catalog::error::OrSql;
use aurora_sql_syntax::error::fail;
use aurora_sql_system::client::FetchedRow;

use super::call::{Scalar, text};
use crate::execute::env::Env;

pub(super) const FUNCTIONS: &[(&str, Scalar)] =
    &[("aurora_cursor_row(text, text) tid stable", current_row)];

/// Takes the names of a cursor and of a table.
fn current_row(env: &mut Env<'_, '_>, a: &[Datum]) -> Result<Datum> {
    let (name, table) = (text(&a[0]), text(&a[1]));
    let session = env.run.settings.session.as_ref();
    let Some(cursor) = session.and_then(|session| session.cursors.lock().get(name)?.upgrade())
    else {
        return fail(
            SqlState("34000"),
            format!("cursor \"{name}\" does not exist"),
        );
    };
    let rows = cursor.lock();
    if rows.is_empty() {
        return Err(Error::unsupported(
            "WHERE CURRENT OF a cursor without FOR UPDATE",
        ));
    }
    let mut own = rows.iter().filter(|(known, _)| known == table);
    let fault = match (own.next(), own.next()) {
        (Some((_, None)), None) => "is not positioned on a row",
        (Some((_, Some(row))), None) => return present_id(env, table, row),
        _ => "must have exactly one FOR UPDATE reference to the table",
    };
    fail(SqlState("24000"), format!("cursor \"{name}\" {fault}"))
}

/// Follows a row through the transaction's own changes of keys. It is null if another row has replaced it.
fn present_id(env: &Env<'_, '_>, name: &str, row: &FetchedRow) -> Result<Datum> {
    let Some(table) = env.run.statement.tables.iter().find(|of| of.name() == name) else {
        return Ok(row.id.clone());
    };
    let stored = table.table();
    match env.step(|_, txn| Ok(txn.own_place_of(stored, &row.key, row.moves)))? {
        Some(RowPlace::At(id, key)) if id == stored.id && key == row.key => Ok(row.id.clone()),
        Some(RowPlace::At(id, key)) if id == stored.id => {
            let values = table
                .key()
                .into_iter()
                .zip(stored.key_values(&key).or_sql()?);
            let values = values.map(|(at, value)| table.columns[at].to_datum(value.as_ref()));
            row_id(&values.collect::<Result<Vec<_>>>()?)
        }
        Some(_) => Ok(Datum::Null),
        None => Err(Error::unsupported(
            "WHERE CURRENT OF after so many changes of primary keys since the fetch",
        )
        .with_hint("name the row by its key")),
    }
}
