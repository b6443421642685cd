//! Applies query events.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_datum::{Error, Result, SqlState};
use aurora_session::{Interruptible, Transaction};
use aurora_sql::{OrSql, Request, Session, SqlDatabase, mysql_string};
use mysql_common::collations::{Collation, CollationId};

use super::rows::is_system;
use crate::binlog::event::Query;
use crate::latin1;

/// The bits of `sql_mode` that change how a statement is read.
const MODES: [(u64, &str); 4] = [
    (1, ",REAL_AS_FLOAT"),
    (2, ",PIPES_AS_CONCAT"),
    (4, ",ANSI_QUOTES"),
    (1 << 20, ",NO_BACKSLASH_ESCAPES"),
];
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

fn refused(message: impl Into<String>) -> Error {
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
}

fn text_of<'b>(query: &Query<'b>) -> Result<Cow<'b, str>> {
    let charset = Collation::resolve(CollationId::from(query.collation as u16)).charset;
    match str::from_utf8(query.text) {
        Ok(text) if text.is_ascii() || charset.starts_with("utf8") || charset == "binary" => {
            Ok(text.into())
        }
        _ if charset == "latin1" => Ok(latin1::text_of(query.text).into()),
        _ => Err(refused(format!(
            "a statement in the character set {charset} cannot be read"
        ))),
    }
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
    time_s: u32,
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
            let changed = session_of(database, query, waiter).and_then(|mut session| {
                let text = text.strip_suffix(WITH_ROWS).unwrap_or(&text);
                session.change_schema_in(txn, time_us, Request::new(text, &[], &waiter))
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

/// A session with the settings that the statement had at the source.
fn session_of(
    database: &Arc<SqlDatabase>,
    query: &Query<'_>,
    waiter: Interruptible<'_>,
) -> Result<Session> {
    let name = if is_system(query.database) {
        ""
    } else {
        query.database
    };
    let mut session = Session::mysql(database.clone(), name, &waiter)?;
    let mut text = format!(
        "SET foreign_key_checks = {}",
        u8::from(query.checks_foreign_keys)
    );
    if let Some(zone) = query.time_zone {
        text += &format!(", time_zone = {}", mysql_string(zone));
    }
    let modes = MODES.iter().filter(|(bit, _)| query.sql_mode & bit != 0);
    let modes: String = modes.map(|(_, name)| *name).collect();
    if !modes.is_empty() {
        text += &format!(", sql_mode = 'STRICT_TRANS_TABLES{modes}'");
    }
    session.run(Request::new(&text, &[], &waiter))?;
    Ok(session)
}
