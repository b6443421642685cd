//! Reads the second index of an index intersection.

use aurora_datum::Result;
use aurora_engine::{Isolation, RowSet};

use super::env::Env;
use super::key_ranges::intervals;
use super::rows::Reservation;
use crate::error::is_data_exception;
use crate::plan::{Intersection, Scan};

/// The memory of a row in the set. It takes twice as much while the set grows.
const ROW_BYTES: usize = 16;

/// `None` if the entries are too many, or do not show the transaction's own changes. A serializable transaction gets none
/// either: it would conflict with every change in the ranges.
pub(super) fn rows_of<'p>(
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
    let compute = &mut |expr| env.tick().and_then(|()| env.value(expr));
    let found = match intervals(&scan.table, &second.search, compute) {
        // It is raised again if a row reaches that condition.
        Err(error) if is_data_exception(&error) => return Ok(None),
        found => found?,
    };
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
            if entries > second.entries_max || env.run.memory.is_crowded_by(2 * entries * ROW_BYTES)
            {
                return Ok(None);
            }
            env.step(|_, _| rows.add(table, index, &block))?;
            env.check_interrupt()?;
        }
    }
    reserved.grow(entries * ROW_BYTES).map(|()| Some(rows))
}
