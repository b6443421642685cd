//! The row that WHERE CURRENT OF means.

use aurora_datum::{Datum, Error, Result, SqlState};

use super::call::{Scalar, text};
use crate::error::fail;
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
        (Some((_, Datum::Null)), None) => "is not positioned on a row",
        (Some((_, row)), None) => return Ok(row.clone()),
        _ => "must have exactly one FOR UPDATE reference to the table",
    };
    fail(SqlState("24000"), format!("cursor \"{name}\" {fault}"))
}
