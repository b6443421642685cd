//! Statistics that refresh themselves: a sample of each table, taken when a plan needs one and kept in memory.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aurora_datum::{Error, Result, Type};
use aurora_engine::Table;
use aurora_page::ObjectId;
use aurora_session::{Database, Via};
use aurora_sql_catalog::SqlTable;
use aurora_sql_catalog::error::{OrSql, unless_unreadable};
use parking_lot::{Mutex, MutexGuard};
use quick_cache::Weighter;
use quick_cache::unsync::Cache;

use crate::optimize::estimates::sample::Sample;

const CACHE_BYTES: u64 = 32 << 20;
const CACHE_TABLES: usize = 256;
/// A sample is replaced when its table has grown or shrunk by this factor.
const SIZE_FACTOR_MAX: f64 = 1.5;
/// Updates change the values but not the size. So a sample is also replaced when it is so many times as old as it took.
const AGE_FACTOR: u32 = 2000;
const AGE_MIN: Duration = Duration::from_secs(1);
/// The assumed size of a row of a table that cannot be read.
const ROW_BYTES: u64 = 100;

struct Entry {
    sample: Arc<Sample>,
    /// The id and type of each column.
    columns: Vec<(u16, Type)>,
    /// The rows that its tree promised.
    rows: f64,
    expires: Instant,
}

#[derive(Clone)]
struct BySize;

impl Weighter<ObjectId, Entry> for BySize {
    fn weight(&self, _: &ObjectId, entry: &Entry) -> u64 {
        // Any one sample must fit, or its table would be sampled for every plan.
        ((size_of::<Entry>() + entry.sample.bytes()) as u64).min(CACHE_BYTES / 4)
    }
}

/// The samples of a database's tables.
pub struct SampleCache(Mutex<Cache<ObjectId, Entry, BySize>>);

impl Default for SampleCache {
    fn default() -> SampleCache {
        SampleCache(Mutex::new(Cache::with_weighter(
            CACHE_TABLES,
            CACHE_BYTES,
            BySize,
        )))
    }
}

impl SampleCache {
    /// A fork may inherit the mutex locked, and must then do without the cache.
    fn lock(&self) -> Option<MutexGuard<'_, Cache<ObjectId, Entry, BySize>>> {
        self.0.try_lock_for(Duration::from_millis(1))
    }
}

/// What the optimizer knows about tables.
#[derive(Clone, Copy)]
pub struct Statistics<'a> {
    /// `None` where a statement can name no table.
    pub db: Option<&'a Database>,
    pub waiter: Via<'a>,
    pub samples: &'a SampleCache,
}

impl<'a> Statistics<'a> {
    pub fn db(&self) -> Result<&'a Database> {
        self.db
            .ok_or_else(|| Error::unsupported("reading a table in this place"))
    }

    /// About how many rows a table has.
    pub fn rows(&self, table: &SqlTable) -> Result<f64> {
        if let Some(rows) = self.rows_between(table.table(), &[], None)? {
            return Ok(rows);
        }
        let size = self.db()?.step(self.waiter, |engine| {
            engine.table_size(table.table(), engine.readable())
        });
        let size = size.or_sql()?;
        Ok(size.rows.unwrap_or(size.bytes / ROW_BYTES) as f64)
    }

    /// The rows of a table or an index between two keys; `None` if only the caller's transaction can read the tree.
    pub(in crate::optimize) fn rows_between(
        &self,
        tree: &Table,
        low: &[u8],
        high: Option<&[u8]>,
    ) -> Result<Option<f64>> {
        let rows = self
            .db()?
            .step(self.waiter, |engine| engine.estimate_rows(tree, low, high));
        unless_unreadable(rows.or_sql())
    }

    /// `None` if the table cannot be read outside of the caller's transaction, as when that has created it.
    pub(in crate::optimize) fn sample(&self, table: &SqlTable) -> Result<Option<Arc<Sample>>> {
        let (stored, rows, began) = (table.table(), self.rows(table)?, Instant::now());
        let ids = stored.schema.columns().iter().map(|column| column.id);
        let columns: Vec<_> = ids
            .zip(table.columns.iter().map(|column| column.ty))
            .collect();
        if let Some(cache) = self.samples.lock()
            && let Some(entry) = cache.get(&stored.id)
            && entry.columns == columns
            && entry.rows.max(rows) <= entry.rows.min(rows) * SIZE_FACTOR_MAX
            && began < entry.expires
        {
            return Ok(Some(entry.sample.clone()));
        }
        let Some(sample) =
            unless_unreadable(Sample::read(self.db()?, self.waiter, table).or_sql())?
        else {
            return Ok(None);
        };
        let sample = Arc::new(sample);
        let entry = Entry {
            sample: sample.clone(),
            columns,
            rows,
            expires: began + (began.elapsed() * AGE_FACTOR).max(AGE_MIN),
        };
        if let Some(mut cache) = self.samples.lock() {
            cache.insert(stored.id, entry);
        }
        Ok(Some(sample))
    }
}
