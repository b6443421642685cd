//! Decides whether a scan reads single rows, or batches through parallel query.

use aurora_datum::Result;
use aurora_engine::RangeSpec;
use aurora_runtime::PqMode;

use super::env::Env;
use super::key_ranges::{Lookup, Lookups, lookups};
use crate::plan::{Access, Scan};

/// Up to this size, a table is read faster by rows.
pub const SMALL_TABLE_ROWS: f64 = 2000.0;
/// The same for a table whose rows were not counted.
const SMALL_TABLE_LEAVES: usize = 4;
const SHORT_RANGE_LEAVES: usize = 32;
const USES_KEY: &str = "the scan uses a key or an index";

/// Why a scan does not run as a parallel query, if it does not.
pub(super) fn obstacle<'p>(env: &mut Env<'_, 'p>, scan: &'p Scan) -> Result<Option<&'static str>> {
    let access = &scan.access;
    let is_lookup =
        access.any.is_some() || access.equal.len() == scan.table.table().schema.key().len();
    if is_lookup || access.index.is_some() {
        return Ok(Some(USES_KEY));
    }
    if access.ordered || access.reverse {
        return Ok(Some("the rows are needed in key order"));
    }
    if scan.reads_few {
        return Ok(Some("few rows are read"));
    }
    let txn = env.run.transaction()?;
    let mode = env
        .run
        .settings
        .parallel_query
        .or_else(|| txn.parallel_query());
    Ok(
        match mode.unwrap_or_else(|| txn.database().parallel_query().get().0) {
            PqMode::Off => Some("aurora_parallel_query is off"),
            _ if access.is_restricted() => (!is_long_range(env, scan)?).then_some(USES_KEY),
            PqMode::Auto if is_small_table(env, scan)? => Some("the table is small"),
            _ => None,
        },
    )
}

fn is_small_table(env: &Env<'_, '_>, scan: &Scan) -> Result<bool> {
    let size = env
        .run
        .transaction()?
        .database()
        .step(env.waiter, |engine| {
            engine.table_size(scan.table.table(), engine.readable())
        });
    Ok(match env.waiter.finish(size)?.rows {
        Some(rows) => rows as f64 <= SMALL_TABLE_ROWS,
        None => !has_more_leaves(env, scan, &RangeSpec::default(), SMALL_TABLE_LEAVES)?,
    })
}

/// The storage layer finds the range again from the scan's conditions.
fn is_long_range<'p>(env: &mut Env<'_, 'p>, scan: &'p Scan) -> Result<bool> {
    let Access {
        equal, low, high, ..
    } = &scan.access;
    let ends = low.iter().chain(high).map(|end| &end.value);
    let mut found = Lookups::new();
    // The choice is made once, so the range must be the same in every run. The run reports an error in a bound.
    if equal
        .iter()
        .chain(ends)
        .any(|value| !value.slots().is_empty())
        || lookups(env, scan, &mut found).is_err()
    {
        return Ok(false);
    }
    match &found[..] {
        [Lookup::Range(range)] => has_more_leaves(env, scan, range, SHORT_RANGE_LEAVES),
        _ => Ok(false),
    }
}

/// False also if only a cursor can read the range, as when the transaction has changed it.
fn has_more_leaves(env: &Env<'_, '_>, scan: &Scan, range: &RangeSpec, than: usize) -> Result<bool> {
    env.step(|engine, txn| {
        let cursor = engine.range(txn, scan.table.table(), range.clone())?;
        let (mut walk, mut count) = (cursor.leaf_walk(), 0);
        while let Some(walk) = walk.as_mut().filter(|_| count <= than)
            && let Some(leaves) = walk.next_leaves(engine)?
        {
            count += leaves.len();
        }
        Ok(count > than)
    })
}
