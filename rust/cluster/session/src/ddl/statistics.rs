//! Table statistics: `ANALYZE`, sizes and row counts.

use std::sync::Arc;

use aurora_engine::{Analysis, Attempt, Table};

use crate::backend::Backend;
use crate::database::Database;
use crate::ddl::calls;
use crate::error::{Error, Result};
use crate::step::{Engine, Waiter};

/// The size of a table.
pub struct TableStatistics {
    /// Its definition, which holds the results of the last analysis.
    pub table: Arc<Table>,
    /// Its exact number of rows.
    pub rows: u64,
    /// The bytes of its rows.
    pub bytes: u64,
    /// The name and bytes of each index.
    pub index_bytes: Vec<(String, u64)>,
}

impl Database {
    /// Reads a whole table and stores its column statistics in the catalog.
    pub fn analyze(&self, waiter: impl Waiter, table: &str) -> Result<()> {
        if self.is_member() {
            return self.call(
                waiter,
                calls::Analyze {
                    table: table.into(),
                },
            );
        }
        let cluster = self.cluster()?;
        cluster.check_writable()?;
        let (_, commit) = waiter.block(|interrupt| {
            let analysis = read_all(cluster, interrupt, |engine| engine.begin_analysis(table))?;
            let now_us = cluster.now_us();
            cluster.run(interrupt, |engine| engine.store_analysis(&analysis, now_us))
        })?;
        self.confirm(waiter, commit)
    }

    /// The size of a table. If its number of rows is not known, this counts them.
    pub fn statistics(&self, waiter: impl Waiter, name: &str) -> Result<TableStatistics> {
        if self.is_member() {
            let (rows, bytes, index_bytes) =
                self.call(waiter, calls::TableSize { table: name.into() })?;
            let table = self.find_table(waiter, name)?;
            return Ok(TableStatistics {
                table,
                rows,
                bytes,
                index_bytes,
            });
        }
        let found = self.step(waiter, |engine| -> Attempt<_> {
            let at = engine.readable();
            match engine.table(name, at)? {
                Some(table) => Ok(Some((engine.table_size(&table, at)?, table))),
                None => Ok(None),
            }
        })?;
        let (size, table) = found.ok_or_else(|| Error::UnknownTable { table: name.into() })?;
        let cluster = self.cluster()?;
        let count = |interrupt: &dyn Fn() -> bool| {
            read_all(cluster, interrupt, |engine| engine.begin_count(name))
        };
        let rows = match size.rows {
            Some(rows) => rows,
            None => waiter.block(count)?.rows(),
        };
        Ok(TableStatistics {
            table,
            rows,
            bytes: size.bytes,
            index_bytes: size.index_bytes,
        })
    }
}

/// Runs an analysis to its end.
fn read_all(
    cluster: &Backend,
    interrupt: &dyn Fn() -> bool,
    begin: impl FnMut(&Engine) -> Attempt<Analysis>,
) -> Result<Analysis, aurora_runtime::Error> {
    let mut analysis = cluster.run(interrupt, begin)?;
    while cluster.run(interrupt, |engine| engine.analysis_step(&mut analysis))? {
        if interrupt() {
            return Err(aurora_runtime::Error::Interrupted);
        }
    }
    Ok(analysis)
}
