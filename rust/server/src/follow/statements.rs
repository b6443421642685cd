//! Applies query events.

use std::sync::Arc;

use aurora_datum::{Error, Result};
use aurora_session::{Interruptible, Transaction};
use aurora_sql::{OrSql, Outline, Request, SqlDatabase, mysql_code};

use super::rows::is_system;
use super::settings::{Source, logged, refused, session_of, text_of};
use crate::binlog::event::Query;

/// MySQL logs `CREATE TABLE ... SELECT` as a transaction, and ends its first statement with this.
const WITH_ROWS: &str = " START TRANSACTION";

/// The errors for a routine and for a trigger that does not exist.
const UNKNOWN_PROGRAM: [u16; 2] = [1305, 1360];

/// What a query event does.
pub(super) enum Effect {
    Begin,
    Commit,
    Schema,
    /// Nothing to the followed tables.
    None,
}

pub(super) fn apply(
    database: &Arc<SqlDatabase>,
    query: &Query<'_>,
    (source, time_s): (Source, u32),
    txn: &Arc<Transaction>,
    waiter: Interruptible<'_>,
) -> Result<Effect> {
    if query.error != 0 {
        return Err(refused(format!(
            "a statement has failed halfway at the source, with error {}",
            query.error
        )));
    }
    let outline = Outline::of(query.text);
    let words = outline.first_words();
    let savepoint = |keywords: usize| outline.name(keywords).unwrap_or_default().to_lowercase();
    let is_about_source = || {
        let changed = outline.changed_databases(query.database);
        changed.is_some_and(|names| names.iter().all(|name| is_system(name)))
    };
    match words.each_ref().map(String::as_str) {
        ["begin", ..] => return Ok(Effect::Begin),
        ["commit", ..] => return Ok(Effect::Commit),
        ["savepoint", ..] => _ = txn.savepoint(waiter, Some(savepoint(1))).or_sql()?,
        ["rollback", "to", _] => {
            txn.rollback_to_named(waiter, &savepoint(2)).or_sql()?;
            // It may have undone the extension of a column.
            return Ok(Effect::Schema);
        }
        // Accounts are not followed.
        ["grant" | "revoke", ..]
        | ["create" | "alter" | "drop" | "rename", "user" | "role", _]
        | ["set", "password", _]
        | ["set", "default", "role"] => {}
        // These change no rows, or what the log has never created here.
        ["flush" | "analyze" | "optimize" | "repair", ..]
        | ["alter", "instance", _]
        | ["drop", "temporary" | "event", _]
        | ["create" | "alter" | "drop", "tablespace" | "undo", _] => {}
        _ if is_about_source() => {}
        [
            "insert" | "update" | "delete" | "replace" | "load" | "select" | "do" | "with",
            ..,
        ]
        | ["create", "temporary", _] => {
            return Err(refused(
                "the source has logged a statement instead of its rows; set binlog_format=ROW there",
            ));
        }
        _ => {
            let text = text_of(query)?;
            let time_us = i64::from(time_s) * 1_000_000 + query.microseconds as i64;
            let changed = session_of(database, query, source, waiter).and_then(|mut session| {
                let text = text.strip_suffix(WITH_ROWS).unwrap_or(&text);
                let origin = (time_us, logged(query, source)?);
                session.change_schema_in(txn, origin, Request::new(text, &[], &waiter))
            });
            return match changed {
                // A dump has routines only on request, and may leave out triggers.
                Err(error)
                    if words[0] == "drop" && UNKNOWN_PROGRAM.contains(&mysql_code(&error).0) =>
                {
                    Ok(Effect::None)
                }
                // These have a cause that the caller handles.
                Err(error) if matches!(&error.state().0[..2], "08" | "25" | "40" | "57") => {
                    Err(error)
                }
                Err(error) => Err(Error::new(
                    error.state(),
                    format!("{error}, in: {text:.300}"),
                )),
                Ok(()) => Ok(Effect::Schema),
            };
        }
    }
    Ok(Effect::None)
}
