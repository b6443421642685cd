//! Reads the entries of an index without their rows: for an index intersection, or to count them.

use aurora_datum::Result;
use aurora_engine::{Block, Isolation, RowSet};
use aurora_sql_catalog::error::is_data_exception;
use aurora_sql_plan::key_ranges::intervals;
use aurora_sql_plan::{Intersection, Scan, Search};

use crate::execute::env::Env;
use crate::execute::rows::Reservation;

/// The memory of a row in the set. It takes twice as much while the set grows.
const ROW_BYTES: usize = 16;

/// `None` if the entries are too many, or do not show the transaction's own changes. A serializable transaction gets none
/// either: it would conflict with every change in the ranges.
pub(crate) fn rows_of<'p>(
    env: &mut Env<'_, 'p>,
    scan: &Scan,
    second: &'p Intersection,
    reserved: &mut Reservation<'p>,
) -> Result<Option<RowSet>> {
    let (table, Some(index)) = (scan.table.table(), &second.search.index) else {
        return Ok(None);
    };
    if env.run.settings.modes.isolation == Isolation::Serializable {
        return Ok(None);
    }
    let (mut rows, mut bytes) = (RowSet::new(env.snapshot()?), 0);
    let is_whole = each_block(env, scan, &second.search, |env, block, entries| {
        bytes = entries * ROW_BYTES;
        if entries > second.entries_max || env.run.memory.is_crowded_by(2 * bytes) {
            return Ok(false);
        }
        env.step(|_, _| rows.add(table, index, block))
            .map(|()| true)
    })?;
    is_whole
        .then(|| reserved.grow(bytes).map(|()| rows))
        .transpose()
}

/// Whether it reads another snapshot than its statement does, which works only row by row. At MySQL's REPEATABLE READ, that
/// is so for a temporary table that the transaction has created, and for `plain_reads`.
pub(crate) fn has_own_snapshot(env: &Env<'_, '_>, scan: &Scan) -> bool {
    (scan.table.table().is_draft() || env.run.is_plain_read(scan))
        && env.run.txn.as_ref().is_some_and(|txn| txn.keeps_snapshot())
}

/// Visits the entries in the ranges of an index, with their count so far, until `visit` returns false. Returns whether it
/// has seen them all.
pub(crate) fn each_block<'p>(
    env: &mut Env<'_, 'p>,
    scan: &Scan,
    search: &'p Search,
    mut visit: impl FnMut(&Env<'_, 'p>, &Block, usize) -> Result<bool>,
) -> Result<bool> {
    let (table, Some(index)) = (scan.table.table(), &search.index) else {
        return Ok(false);
    };
    if has_own_snapshot(env, scan) {
        return Ok(false);
    }
    let compute = &mut |expr| env.tick().and_then(|()| env.value(expr));
    let found = match intervals(&scan.table, search, compute) {
        // It is raised again if a row reaches that condition.
        Err(error) if is_data_exception(&error) => return Ok(false),
        found => found?,
    };
    let mut entries = 0;
    for interval in found {
        env.tick()?;
        let cursor = env.step(
            |engine, txn| match engine.check_readable(txn, table, index) {
                Ok(()) => engine.index_entries(txn, table, index, interval.range(false)),
                Err(_) => Ok(None),
            },
        )?;
        let Some(mut cursor) = cursor else {
            return Ok(false);
        };
        while let Some(block) = env.step(|engine, _| cursor.next_block(engine))? {
            entries += block.len();
            if !visit(env, &block, entries)? {
                return Ok(false);
            }
            env.check_interrupt()?;
        }
    }
    Ok(true)
}
