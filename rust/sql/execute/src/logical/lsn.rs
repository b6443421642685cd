//! The LSNs of logical replication. They are made from the positions of the change log, and not from the volume's LSNs.
//!
//! ```text
//!   the entry at position 8, after the one at 7:
//!   7 * 2048 | + 1, + 2, ...: its changes | 8 * 2048 - 1: its commit | 8 * 2048: its end
//! ```
//!
//! Consumers resume within a transaction by the LSN of a change, so those must differ. An entry with many changes
//! therefore skips positions.

use aurora_datum::Result;
use aurora_engine::{CHANGES_PER_POSITION, LOG_SLOTS};
use aurora_page::Lsn;
use aurora_session::{Database, Host, Transaction, Via};
use aurora_sql_catalog::error::OrSql;

/// Positions are below the time in microseconds, so an LSN fits a signed integer until the year 2112.
const LSNS_PER_POSITION: u64 = 2048;
const _: () = assert!(CHANGES_PER_POSITION + 2 < LSNS_PER_POSITION);

/// The LSN just after the entry at a position.
pub fn end_lsn(position: u64) -> u64 {
    position * LSNS_PER_POSITION
}

/// The highest position whose end is at or before an LSN. It may be one that the log has skipped.
pub(super) fn position_at(lsn: u64) -> u64 {
    lsn / LSNS_PER_POSITION
}

pub(super) fn is_end(lsn: u64) -> bool {
    lsn.is_multiple_of(LSNS_PER_POSITION)
}

/// The LSN of the change after the one at `lsn`. It never looks like the end of an entry.
pub(super) fn next_change(lsn: u64, commit: u64) -> u64 {
    (lsn + 1 + u64::from(is_end(lsn + 1))).min(commit - 1)
}

/// The end of the log at one of the volume's LSNs, or now. `None` unless the cluster has had a slot and the log is on.
pub fn current_lsn(db: &Database, host: &dyn Host, at: Option<Lsn>) -> Result<Option<u64>> {
    let slots = db.step(Via(host), |engine| {
        engine.table(LOG_SLOTS, engine.readable())
    });
    if slots.or_sql()?.is_none() {
        return Ok(None);
    }
    let (view, _) = Transaction::view(db.clone(), Via(host), None, at).or_sql()?;
    Ok((view.change_log(Via(host)).or_sql()?).map(|log| end_lsn(log.last)))
}
