//! Applies query events.

use std::sync::Arc;

use aurora_datum::{Error, Result};
use aurora_session::{Interruptible, Transaction};
use aurora_sql::{OrSql, Request, SqlDatabase};

use super::settings::{Source, logged, refused, session_of, text_of};
use crate::binlog::event::Query;

/// MySQL logs `CREATE TABLE ... SELECT` as a transaction, and ends its first statement with this.
const WITH_ROWS: &str = " START TRANSACTION";

/// What a query event does.
pub(super) enum Effect {
    Begin,
    Commit,
    Schema,
    /// Nothing to the followed tables.
    None,
}

/// The first words of a statement in lower case, after its leading comments.
fn first_words(mut text: &str) -> [String; 3] {
    loop {
        text = text.trim_start();
        let comment = match text.strip_prefix("/*") {
            Some(rest) if !rest.starts_with('!') => rest.split_once("*/"),
            None if text.starts_with("--") || text.starts_with('#') => text.split_once('\n'),
            _ => None,
        };
        let Some((_, rest)) = comment else { break };
        text = rest;
    }
    let mut words = text
        .split(|char: char| !char.is_ascii_alphabetic())
        .filter(|word| !word.is_empty());
    [(); 3].map(|()| words.next().unwrap_or("").to_ascii_lowercase())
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
    let words = first_words(&String::from_utf8_lossy(query.text));
    let savepoint = |keywords: usize| {
        let name = query.text.splitn(keywords + 1, |byte| *byte == b' ').last();
        String::from_utf8_lossy(name.unwrap_or_default()).to_lowercase()
    };
    match words.each_ref().map(String::as_str) {
        ["begin", ..] => return Ok(Effect::Begin),
        ["commit", ..] => return Ok(Effect::Commit),
        ["savepoint", ..] => _ = txn.savepoint(waiter, Some(savepoint(1))).or_sql()?,
        ["rollback", "to", _] => txn.rollback_to_named(waiter, &savepoint(2)).or_sql()?,
        // Accounts are not followed.
        ["grant" | "revoke", ..]
        | ["create" | "alter" | "drop" | "rename", "user" | "role", _]
        | ["set", "password", _]
        | ["set", "default", "role"]
        | ["flush" | "analyze" | "optimize", ..] => {}
        ["insert" | "update" | "delete" | "replace" | "load", ..] => {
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
