//! Gives a schema change the settings that it had at the source. One that cannot be honored stops the replica.

use std::borrow::Cow;
use std::sync::Arc;

use aurora_datum::{Error, Result, SqlMode, SqlState};
use aurora_session::Interruptible;
use aurora_sql::{
    Charset, LoggedSettings, Request, Session, SqlDatabase, decode_mysql, mysql_string,
};
use mysql_common::collations::{Collation, CollationId};

use super::rows::is_system;
use super::statements::is_written_by_source;
use crate::binlog::event::{NO_FOREIGN_KEY_CHECKS, Query};

/// The bits of `sql_mode` that MariaDB does not share with MySQL.
const MARIADB_ORACLE: u32 = 9;
const MARIADB_EMPTY_STRING_IS_NULL: u32 = 32;
const MARIADB_TIME_ROUND_FRACTIONAL: u32 = 34;
const FIRST_UNKNOWN_MODE: u32 = 35;
/// Among the flags of a query event.
const MARIADB_EXPLICIT_TIMESTAMPS: u32 = 1 << 24;

/// What a query event does not tell about its server.
#[derive(Clone, Copy)]
pub(super) struct Source {
    pub is_mariadb: bool,
    /// Whether the time zone `SYSTEM` is UTC there.
    pub is_in_utc: bool,
}

pub(super) fn refused(message: impl Into<String>) -> Error {
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
}

fn collation(id: u16) -> Collation<'static> {
    Collation::resolve(CollationId::from(id))
}

fn has_mode(query: &Query<'_>, bit: u32) -> bool {
    query.sql_mode >> bit & 1 == 1
}

pub(super) fn text_of<'b>(query: &Query<'b>) -> Result<Cow<'b, str>> {
    let [client, connection, _] = query.collations.map(|id| collation(id).charset);
    let text = match [client, connection].map(Charset::named) {
        _ if query.text.is_ascii() => decode_mysql(query.text, SqlMode(query.sql_mode)).ok(),
        // The source has converted the literals to the connection's character set, which may lack some of their characters.
        [Some(from), Some(to)] => match from {
            Charset::Latin1 => from.decode(query.text),
            _ => decode_mysql(query.text, SqlMode(query.sql_mode)).ok(),
        }
        .filter(|text| from == to || text.chars().all(|char| to.has(char))),
        _ => None,
    };
    text.ok_or_else(|| refused(format!(
"a statement in the character set {client} on a connection in {connection} cannot be read; use utf8mb4 at the source"
)))
}

/// The statement's SQL modes, as MySQL has them.
fn mode_of(query: &Query<'_>, source: Source) -> Result<SqlMode> {
    let own = [
        (MARIADB_ORACLE, "ORACLE"),
        (MARIADB_EMPTY_STRING_IS_NULL, "EMPTY_STRING_IS_NULL"),
    ];
    if let Some((_, name)) = own
        .iter()
        .find(|(bit, _)| source.is_mariadb && has_mode(query, *bit))
    {
        return Err(refused(format!(
            "the SQL mode {name} is not supported; remove it at the source"
        )));
    }
    if query.sql_mode >> FIRST_UNKNOWN_MODE != 0 {
        return Err(refused("a statement has an unknown SQL mode"));
    }
    let mode = SqlMode(query.sql_mode);
    Ok(
        match source.is_mariadb && !has_mode(query, MARIADB_TIME_ROUND_FRACTIONAL) {
            true => mode.with(SqlMode::TIME_TRUNCATE_FRACTIONAL),
            false => mode,
        },
    )
}

/// The settings that a session cannot be given with `SET`.
pub(super) fn logged(query: &Query<'_>, source: Source) -> Result<LoggedSettings> {
    if let Some(code) = query.unknown_setting {
        return Err(refused(format!(
            "a statement has a setting of the unknown type {code}"
        )));
    }
    let server = collation(query.collations[2]);
    let utf8mb4 = aurora_sql::Collation::all().find(|of| of.id() == query.utf8mb4_collation);
    let is_system_zone = query
        .time_zone
        .is_some_and(|zone| zone.eq_ignore_ascii_case("SYSTEM"));
    Ok(LoggedSettings {
        is_mariadb: source.is_mariadb,
        omits_table_options: SqlMode(query.sql_mode).has(SqlMode::ANSI)
            && is_written_by_source(query),
        server_collation: match server.id {
            CollationId::UNKNOWN_COLLATION_ID => format!("number {}", query.collations[2]),
            _ => server.collation.to_owned(),
        },
        utf8mb4_collation: utf8mb4
            .ok_or_else(|| refused("the default collation for utf8mb4 is not supported"))?,
        has_implicit_timestamps: match source.is_mariadb {
            true => query.flags & MARIADB_EXPLICIT_TIMESTAMPS == 0,
            false => query.has_implicit_timestamps,
        },
        skips_numbers: query.skips_numbers,
        has_unknown_zone: is_system_zone && !source.is_in_utc,
        has_other_zone: !is_system_zone
            && query
                .time_zone
                .is_some_and(|zone| !matches!(zone, "+00:00" | "UTC")),
        has_other_time_names: query.time_names != 0,
    })
}

/// A session with the other settings.
pub(super) fn session_of(
    database: &Arc<SqlDatabase>,
    query: &Query<'_>,
    source: Source,
    waiter: Interruptible<'_>,
) -> Result<Session> {
    let name = if is_system(query.database) {
        ""
    } else {
        query.database
    };
    let mut session = Session::mysql(database.clone(), name, &waiter)?;
    let mut text = format!(
        "SET foreign_key_checks = {}, sql_mode = '{}'",
        u8::from(query.flags & NO_FOREIGN_KEY_CHECKS == 0),
        mode_of(query, source)?,
    );
    // A statement in any other character set is ASCII.
    let [client, connection, _] = query.collations.map(aurora_sql::Collation::with_id);
    if let Some((client, connection)) = client.zip(connection) {
        text += &format!(
            ", character_set_client = '{}', collation_connection = '{}'",
            client.charset().name(),
            connection.name()
        );
    }
    if let Some(zone) = query.time_zone {
        text += &format!(", time_zone = {}", mysql_string(zone));
    }
    session.run(Request::new(&text, &[], &waiter))?;
    Ok(session)
}
