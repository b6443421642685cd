//! The statistics of statements as MySQL's `events_statements_summary_by_digest` has them.

use std::collections::BTreeMap;

use aurora_datum::Datum;
use aurora_runtime::wall_us;
use aurora_sql_syntax::{Dialect, Layout, normalized};

use super::listing::Listing;
use crate::client::Figures;
use crate::system::rows::{Rows, row};

/// As MySQL's default `performance_schema_max_digest_length`.
const TEXT_BYTES_MAX: usize = 1024;
const PICOSECONDS_PER_MS: f64 = 1e9;

pub(super) const COLUMNS: &str = "SCHEMA_NAME DIGEST DIGEST_TEXT COUNT_STAR SUM_TIMER_WAIT MIN_TIMER_WAIT AVG_TIMER_WAIT \
    MAX_TIMER_WAIT SUM_ROWS_AFFECTED SUM_ROWS_SENT FIRST_SEEN LAST_SEEN";

/// A row adds up the calls of all users. PostgreSQL's statements are left out, because other privileges guard their texts.
pub(super) fn summaries(listing: &Listing<'_>) -> Rows {
    let settings = listing.settings;
    // In the past, a role may have had privileges that it lacks now.
    let stats = (settings.statement_stats()).filter(|_| settings.read_at.is_empty());
    let mut digests = BTreeMap::new();
    for (key, text, figures) in stats.map(|all| all.list()).unwrap_or_default() {
        if key.dialect == Dialect::MySql {
            let entry = digests.entry((key.database, key.query_id));
            entry.or_insert((text, Vec::new())).1.push(figures);
        }
    }
    let rows = digests.into_iter().map(|((database, id), (text, users))| {
        let names = row![
            Some(database).filter(|name| !name.is_empty()),
            format!("{id:064x}"),
            normalized(&text, Dialect::MySql, Layout::Compact, TEXT_BYTES_MAX)
        ];
        [names, totals(&users)].concat()
    });
    rows.collect()
}

/// The columns from `COUNT_STAR` on.
fn totals(users: &[Figures]) -> Vec<Datum> {
    let each = || users.iter();
    let picoseconds = |ms: f64| (ms * PICOSECONDS_PER_MS) as i64;
    let calls: u64 = each().map(|of| of.execution.count).sum();
    let total_ms: f64 = each().map(|of| of.execution.total).sum();
    let last_us = (each().filter_map(|of| of.last_began).max())
        .map(|began| wall_us() - began.elapsed().as_micros() as i64);
    // An entry is added when its first call ends.
    let first_us = each().map(|of| of.since_us).chain(last_us).min();
    row![
        calls,
        picoseconds(total_ms),
        each().map(|of| picoseconds(of.execution.min)).min(),
        picoseconds(total_ms / calls as f64),
        each().map(|of| picoseconds(of.execution.max)).max(),
        each().map(|of| of.rows - of.rows_sent).sum::<u64>(),
        each().map(|of| of.rows_sent).sum::<u64>(),
        first_us.map(Datum::TimestampTz),
        last_us.map(Datum::TimestampTz)
    ]
}
