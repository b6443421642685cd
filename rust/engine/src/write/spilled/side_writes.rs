//! Picks the tables whose few changes a spilled commit logs in its last MTR, as an ordinary commit would.
//!
//! A backfill often also sends a notification or records its own progress. If the commit claimed the pages of such
//! tables, all their writers would wait for it.

use aurora_page::KeyBuf;

use super::plan::{Plan, related_names};
use crate::error::EngineError;
use crate::schema::table::Table;
use crate::txn::{Txn, Write, Writes, weight};

/// The maximum number of changes per table. It is small because they are applied under the commit lock.
const TABLE_CHANGES_MAX: usize = 64;

/// Copies the changes of the tables that have only a few, up to `bytes_max` in all.
pub(super) fn pick(txn: &Txn, plan: &Plan, bytes_max: u64) -> Result<Writes, EngineError> {
    let mut writes = Writes::default();
    // Even a few changes may touch too many pages, as when they delete long values.
    if txn.has_oversized_commit {
        return Ok(writes);
    }
    let is_written = |name: &String| plan.targets.iter().any(|it| it.head.name == *name);
    for target in &plan.targets {
        // A foreign key check in the last MTR would not see the private pages, and an earlier one would not see these
        // rows.
        if let Some(table) = txn.writes.table(target.head.id)
            && table.index_of.is_none()
            && !txn.has_drafted(table)
            && !related_names(&target.head).any(is_written)
        {
            let room = bytes_max.saturating_sub(writes.memory_bytes());
            for (key, write) in changes_if_few(txn, table, room)? {
                writes.put(table, key, write, (u64::MAX, u64::MAX))?;
            }
        }
    }
    Ok(writes)
}

/// Returns all changes of a table, or none if they are too many.
fn changes_if_few(
    txn: &Txn,
    table: &Table,
    bytes_max: u64,
) -> Result<Vec<(KeyBuf, Write)>, EngineError> {
    let (mut cursor, mut changes, mut bytes) = (txn.writes.cursor(table.id, &[])?, Vec::new(), 0);
    while let Some((key, write)) = cursor.next()? {
        bytes += weight(&key, &write);
        if changes.len() == TABLE_CHANGES_MAX || bytes > bytes_max {
            return Ok(Vec::new());
        }
        changes.push((key, write));
    }
    Ok(changes)
}
