//! Decides whether a scan reads single rows, or batches through parallel query.

use aurora_datum::Result;
use aurora_engine::RangeSpec;
use aurora_runtime::PqMode;
use aurora_sql_catalog::SqlColumn;
use aurora_sql_plan::key_ranges::intervals;
use aurora_sql_plan::{SMALL_TABLE_ROWS, Scan};

use crate::execute::env::{Env, address};
use crate::execute::scan::intersection::{each_block, has_own_snapshot};
use crate::execute::scan::searched::note_pushed;

/// What stands for [`SMALL_TABLE_ROWS`] if the rows of a table were not counted.
const SMALL_TABLE_LEAVES: usize = 4;
const SHORT_RANGE_LEAVES: usize = 32;
const USES_KEY: &str = "the scan uses a key or an index";

/// Decides whether a scan that is about to start runs as a parallel query.
pub(crate) fn starts_pushed<'p>(env: &mut Env<'_, 'p>, scan: &'p Scan) -> Result<bool> {
    let found = present_obstacle(env, scan)?;
    if env.run.notes_choices() {
        env.run
            .usage
            .obstacles
            .lock()
            .entry(address(scan))
            .or_insert(found);
    }
    let is_pushed = found.is_none();
    if is_pushed {
        note_pushed(env, scan)?;
        if env.run.is_plain_read(scan) {
            // It may be the read that fixes the transaction's snapshot.
            env.read_step(scan, |_, _| Ok(()))?;
        }
    }
    Ok(is_pushed)
}

/// For EXPLAIN: why a scan does not run as a parallel query, if it does not.
pub(crate) fn obstacle<'p>(env: &mut Env<'_, 'p>, scan: &'p Scan) -> Result<Option<&'static str>> {
    let noted = env.run.usage.obstacles.lock().get(&address(scan)).copied();
    noted.map_or_else(|| present_obstacle(env, scan), Ok)
}

fn present_obstacle<'p>(env: &mut Env<'_, 'p>, scan: &'p Scan) -> Result<Option<&'static str>> {
    let access = &scan.access;
    let is_restricted = match access.key_range() {
        Some(range) if !access.is_key_lookup(&scan.table) => range.depth() > 0,
        _ if is_too_wide(env, scan)? => false,
        _ => return Ok(Some(USES_KEY)),
    };
    if access.ordered {
        return Ok(Some("the rows are needed in key order"));
    }
    if scan.table.columns.iter().any(SqlColumn::names_objects) {
        return Ok(Some("a column needs names from the catalog"));
    }
    if scan.reads_first.is_some() {
        return Ok(Some("few rows are read"));
    }
    if (env.run.read_locks.as_ref()).is_some_and(|locks| locks.notes_rows_of(scan)) {
        return Ok(Some("each row that passes is locked"));
    }
    if has_own_snapshot(env, scan) {
        return Ok(Some("the table is read at another snapshot"));
    }
    Ok(match parallel_query_mode(env)? {
        PqMode::Off => Some("aurora_parallel_query is off"),
        _ if is_restricted => (!is_long_range(env, scan)?).then_some(USES_KEY),
        PqMode::Auto if is_small_table(env, scan)? => Some("the table is small"),
        _ => None,
    })
}

/// The session's setting, or else the transaction's or the cluster's.
pub(crate) fn parallel_query_mode(env: &Env<'_, '_>) -> Result<PqMode> {
    let txn = env.run.transaction()?;
    let mode = (env.run.settings.parallel_query).or_else(|| txn.parallel_query());
    Ok(mode.unwrap_or_else(|| txn.database().parallel_query().get().0))
}

/// Whether the range of an index has more entries than the plan allows. One that cannot be counted is assumed to.
fn is_too_wide<'p>(env: &mut Env<'_, 'p>, scan: &'p Scan) -> Result<bool> {
    let (Some(most), [search]) = (scan.access.entries_max, &scan.access.searches[..]) else {
        return Ok(false);
    };
    Ok(!each_block(env, scan, search, |_, _, entries| {
        Ok(entries <= most)
    })?)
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
        None => {
            has_more_leaves(env, scan, &RangeSpec::default(), SMALL_TABLE_LEAVES)? == Some(false)
        }
    })
}

fn is_long_range<'p>(env: &mut Env<'_, 'p>, scan: &'p Scan) -> Result<bool> {
    match fixed_range(env, scan) {
        Some(range) => Ok(has_more_leaves(env, scan, &range, SHORT_RANGE_LEAVES)? == Some(true)),
        None => Ok(false),
    }
}

/// The range of the primary key that a scan reads, if it is one range and the same in every run.
pub(crate) fn fixed_range<'p>(env: &mut Env<'_, 'p>, scan: &'p Scan) -> Option<RangeSpec> {
    let search = scan.access.key_range().and(scan.access.searches.first())?;
    if search.exprs().any(|value| !value.slots().is_empty()) {
        return None;
    }
    // An error in a bound is raised when the rows are read.
    let found = intervals(&scan.table, search, &mut |expr| env.value(expr)).ok()?;
    Some(found.first()?.range(false))
}

/// `None` if only a cursor can read the range, as when the transaction has changed it.
fn has_more_leaves(
    env: &Env<'_, '_>,
    scan: &Scan,
    range: &RangeSpec,
    than: usize,
) -> Result<Option<bool>> {
    env.step(|engine, txn| {
        let cursor = engine.range(txn, scan.table.table(), range.clone())?;
        let Some(mut walk) = cursor.leaf_walk() else {
            return Ok(None);
        };
        let mut count = 0;
        while count <= than
            && let Some(leaves) = walk.next_leaves(engine)?
        {
            count += leaves.len();
        }
        Ok(Some(count > than))
    })
}
