//! Checks a subscription's slot at its source, and asks for its stream.

use aurora_datum::custom::{lsn_text, parse_lsn};
use aurora_datum::{Error, Result, SqlState};
use aurora_session::Interruptible;
use aurora_sql::subscriptions::{Entry, Progress, Streaming};
use aurora_sql::{SourceLink, Subscribed};
use postgres_protocol::escape::escape_literal;

use super::link::PostgresLink;
use crate::binlog::input::malformed;
use crate::upstream::broken;

fn lost(fault: String) -> Error {
    let remedy =
        "changes may be missing here, so empty the tables and create the subscription again";
    Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, fault).with_hint(remedy)
}

/// Makes sure that the slot continues where this cluster is, and returns that position and the source's identifier.
///
/// Asked for a position that its slot has passed, a source leaves the commits in between out without a word.
pub(super) fn check_slot(
    link: &mut PostgresLink,
    slot: &str,
    progress: Progress<'_>,
    waiter: Interruptible<'_>,
) -> Result<(u64, String)> {
    let identified = link.query("IDENTIFY_SYSTEM", &waiter)?;
    let Some([Some(system), _, Some(end), ..]) = identified.first().map(|row| &row[..]) else {
        return Err(malformed("identification"));
    };
    if progress.get(Entry::System).is_some_and(|of| of != system) {
        return Err(lost("the source is another cluster than before".to_owned()));
    }
    let text = format!(
        "SELECT confirmed_flush_lsn, wal_status FROM pg_catalog.pg_replication_slots WHERE slot_name = {}",
        escape_literal(slot)
    );
    let rows = link.query(&text, &waiter)?;
    let confirmed = match rows.first().map(|row| &row[..]) {
        Some([_, Some(status)]) if status == "lost" => {
            return Err(lost(format!(
                "the source has invalidated replication slot \"{slot}\""
            )));
        }
        Some([Some(confirmed), _]) => parse_lsn(confirmed).ok_or_else(|| malformed("position"))?,
        Some(_) => {
            return Err(broken(format_args!(
                "replication slot \"{slot}\" is not ready"
            )));
        }
        None => {
            return Err(lost(format!(
                "replication slot \"{slot}\" does not exist at the source"
            )));
        }
    };
    let position = progress.lsn(Entry::Position).unwrap_or(confirmed);
    if confirmed > position {
        return Err(lost(format!(
            "replication slot \"{slot}\" is at {}, beyond this cluster's position {}",
            lsn_text(confirmed),
            lsn_text(position)
        )));
    }
    if parse_lsn(end).is_some_and(|end| end < position) {
        let own = lsn_text(position);
        return Err(lost(format!(
            "the source's log ends at {end}, before this cluster's position {own}"
        )));
    }
    Ok((position, system.clone()))
}

pub(super) fn start_command(
    subscribed: &Subscribed,
    slot: &str,
    (position, version): (u64, u32),
) -> String {
    let definition = &subscribed.definition;
    let names =
        (definition.publications.iter()).map(|of| format!("\"{}\"", of.replace('"', "\"\"")));
    // The grammar of replication has no escapes with a backslash.
    let names = Vec::from_iter(names).join(",").replace('\'', "''");
    let mut options = format!("proto_version '2', publication_names '{names}'");
    if definition.streaming != Streaming::Off {
        options.push_str(", streaming 'on'");
    }
    // Version 15 sends such transactions, and marks them.
    if definition.skips_origins && version >= 16 {
        options.push_str(", origin 'none'");
    }
    format!(
        "START_REPLICATION SLOT \"{slot}\" LOGICAL {} ({options})",
        lsn_text(position)
    )
}
