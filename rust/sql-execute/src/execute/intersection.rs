//! Reads the second index of an index intersection.

use aurora_datum::Result;
use aurora_engine::RowSet;

use super::env::Env;
use super::key_ranges::intervals;
use crate::error::is_data_exception;
use crate::plan::{Intersection, Scan};

/// A set has at most one row for so many bytes of the memory limit.
const MEMORY_BYTES_PER_ROW: usize = 128;

/// `None` if the entries are too many, or do not show the transaction's own changes.
pub(super) fn rows_of<'p>(
    env: &mut Env<'_, 'p>,
    scan: &Scan,
    second: &'p Intersection,
) -> Result<Option<RowSet>> {
    let (table, Some(index)) = (scan.table.table(), &second.search.index) else {
        return Ok(None);
    };
    let compute = &mut |expr| env.tick().and_then(|()| env.value(expr));
    let found = match intervals(&scan.table, &second.search, compute) {
        // It is raised again if a row reaches that condition.
        Err(error) if is_data_exception(&error) => return Ok(None),
        found => found?,
    };
    let entries_max = second
        .entries_max
        .min(env.run.settings.memory_bytes / MEMORY_BYTES_PER_ROW);
    let (mut rows, mut entries) = (RowSet::new(env.snapshot()?), 0);
    for interval in found {
        env.tick()?;
        let cursor = env.step(
            |engine, txn| match engine.check_readable(txn, table, index) {
                Ok(()) => engine.index_entries(txn, table, index, interval.range(false)),
                Err(_) => Ok(None),
            },
        )?;
        let Some(mut cursor) = cursor else {
            return Ok(None);
        };
        while let Some(block) = env.step(|engine, _| cursor.next_block(engine))? {
            entries += block.len();
            if entries > entries_max {
                return Ok(None);
            }
            env.step(|_, _| rows.add(table, index, &block))?;
            env.check_interrupt()?;
        }
    }
    Ok(Some(rows))
}
