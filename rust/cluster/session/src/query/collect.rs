//! Computes a grouped or sorted result, in memory or through spill files.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow_array::RecordBatch;
use aurora_engine::{RowView, Table};
use aurora_page::{KeyBuf, LeafRef, OverflowRef, Value};
use aurora_runtime::Error::Interrupted;
use aurora_runtime::{
    Gather, LongReads, RowSort, RowsInOrder, ScanReport, Scanned, Spill, SpilledGroups, spill_share,
};
use aurora_scan::{BatchBuilder, Job, Partial, RowOrder, decode_row, encode_row, sort_key};

use crate::backend::Backend;
use crate::error::{Error, Result};
use crate::query::blocks::BlockSource;
use crate::query::plan::Prepared;
use crate::query::scan::ScanProgress;
use crate::step::Thread;
use crate::transaction::Transaction;

/// Rows per record batch.
const BATCH_ROWS: usize = 64 << 10;
/// Rows per read from spill files.
const ROWS_AT_ONCE: usize = 8 << 10;

fn scan(
    cluster: &Backend,
    table: (&Arc<Table>, Option<&BTreeSet<u64>>),
    job: (&Arc<Job>, Gather),
    source: &BlockSource,
    caller: (&dyn Fn() -> bool, &(dyn Fn(u64, u64) + Sync)),
) -> Result<Option<(Scanned, ScanReport)>> {
    Ok(match cluster {
        Backend::Local(cluster, _) => cluster.scan(table, job, source.at(), caller)??,
        Backend::Member(member) => member.scan(table, job, source.at(), caller)??,
    })
}

/// Runs the query on the storage nodes. `source` keeps the read point pinned. `None` if they cannot run it.
pub(super) fn collect_pushed(
    cluster: &Backend,
    table: (&Arc<Table>, Option<&BTreeSet<u64>>),
    source: &BlockSource,
    prepared: &Arc<Prepared>,
    progress: &ScanProgress,
    interrupt: &dyn Fn() -> bool,
) -> Result<Option<Collected>> {
    // Other threads may take every part before this thread has reported any.
    progress(0, 0);
    if interrupt() {
        return Err(Interrupted.into());
    }
    let job = (&prepared.job, Gather::All);
    let done = scan(cluster, table, job, source, (interrupt, progress))?;
    let collect = |(scanned, report)| Collected::new(cluster, prepared, scanned, report, interrupt);
    done.map(collect).transpose()
}

/// Gets the rows of a filtered scan from the servers of a distributed cluster. `None` if they are many, or if the servers
/// cannot run it. `keyed` is the scan's job from [`Query::keyed_job`](crate::query::plan::Query::keyed_job).
pub(super) fn collect_few(
    cluster: &Backend,
    table: (&Arc<Table>, Option<&BTreeSet<u64>>),
    source: &BlockSource,
    (prepared, keyed): (&Arc<Prepared>, &Arc<Job>),
    progress: &ScanProgress,
    interrupt: &dyn Fn() -> bool,
) -> Result<Option<Collected>> {
    let done = scan(
        cluster,
        table,
        (keyed, Gather::Few),
        source,
        (interrupt, progress),
    )?;
    let Some((Scanned::Whole(partial), report)) = done else {
        return Ok(None);
    };
    Ok(Some(Collected {
        source: Source::InMemory(Some(partial.finish()?)),
        prepared: prepared.clone(),
        left: usize::MAX,
        report,
    }))
}

/// Runs the query at this instance, over the rows of `source`.
pub(super) fn collect_here(
    cluster: &Backend,
    txn: &Transaction,
    mut source: BlockSource,
    prepared: &Arc<Prepared>,
    progress: &ScanProgress,
    interrupt: &dyn Fn() -> bool,
) -> Result<Collected> {
    let job = &prepared.job;
    let share = spill_share(job, 1);
    let mut spill: Option<Spill> = None;
    let mut partial = Partial::new(job.clone());
    while let Some(block) = source.next(Thread, txn, interrupt)? {
        progress(partial.counters.rows_scanned, 0);
        if interrupt() {
            return Err(Interrupted.into());
        }
        let (at, long_reads) = (source.at(), LongReads::new(interrupt));
        let mut long = |reference: OverflowRef| {
            long_reads.read(reference, || cluster.read_long(reference, at, interrupt))
        };
        // The ranks of a leaf always ascend, so a reverse range is folded row by row.
        let folded = if let Some((page, ranks)) = block.leaf().filter(|_| !block.is_reverse()) {
            let leaf = LeafRef::new(page).map_err(aurora_runtime::Error::corrupt)?;
            partial.fold_leaf(&leaf, Some(ranks), &mut long)
        } else {
            let rows: Vec<_> = cluster.run(interrupt, |_| {
                block.rows()?.iter().map(RowView::values).collect()
            })?;
            rows.iter()
                .try_for_each(|row| partial.fold_row(row, &mut long))
        };
        long_reads.finish()??;
        folded?;
        if partial.is_over(share) {
            spill
                .get_or_insert_with(|| Spill::new(cluster.temp_location(), job))
                .take(&mut partial)?;
        }
    }
    let counters = partial.counters;
    let scanned = match spill {
        None => Scanned::Whole(Box::new(partial)),
        Some(spill) => {
            spill.take(&mut partial)?;
            spill.finish()?
        }
    };
    let report = ScanReport {
        counters,
        spilled: !matches!(scanned, Scanned::Whole(_)),
        ..ScanReport::default()
    };
    Collected::new(cluster, prepared, scanned, report, interrupt)
}

enum Source {
    InMemory(Option<Vec<Vec<Value>>>),
    Groups(Box<SpilledGroups>),
    Sorted(RowsInOrder),
}

/// The rows of a result after its conditions on groups, its sort and its limit.
pub(super) struct Collected {
    source: Source,
    prepared: Arc<Prepared>,
    /// Rows that the limit still allows.
    left: usize,
    pub report: ScanReport,
}

impl Collected {
    fn new(
        cluster: &Backend,
        prepared: &Arc<Prepared>,
        scanned: Scanned,
        report: ScanReport,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Collected> {
        let source = match scanned {
            Scanned::Whole(partial) => {
                Source::InMemory(Some(partial.finish_where(&prepared.job.plan().having)?))
            }
            Scanned::Rows(rows) => Source::Sorted(rows),
            Scanned::Groups(groups) => match prepared.job.order() {
                None => Source::Groups(groups),
                Some(order) => {
                    Source::Sorted(sort_groups(cluster, prepared, order, *groups, interrupt)?)
                }
            },
        };
        Ok(Collected {
            source,
            prepared: prepared.clone(),
            left: prepared.limit.unwrap_or(usize::MAX),
            report,
        })
    }

    /// The next rows; `None` at the end.
    pub fn next_rows(&mut self, interrupt: &dyn Fn() -> bool) -> Result<Option<Vec<Vec<Value>>>> {
        if self.left == 0 {
            return Ok(None);
        }
        let rows = match &mut self.source {
            Source::InMemory(rows) => rows.take(),
            Source::Groups(groups) => groups.next_rows(interrupt)??,
            Source::Sorted(sorted) => {
                if interrupt() {
                    return Err(Interrupted.into());
                }
                let types = self.prepared.job.types();
                let (mut rows, mut bytes) = (Vec::new(), 0);
                while rows.len() < ROWS_AT_ONCE.min(self.left)
                    && bytes <= self.prepared.job.memory_max() / 4
                    && let Some(row) = sorted.next_row()?
                {
                    bytes += row.len();
                    rows.push(decode_row(types.iter().copied(), &row)?);
                }
                (!rows.is_empty()).then_some(rows)
            }
        };
        Ok(rows.map(|mut rows| {
            rows.truncate(self.left);
            self.left -= rows.len();
            let width = self.prepared.output.columns().len();
            rows.iter_mut().for_each(|row| row.truncate(width));
            rows
        }))
    }

    /// The next rows as record batches; `None` at the end.
    pub fn next_batches(
        &mut self,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Option<Vec<RecordBatch>>> {
        let Some(rows) = self.next_rows(interrupt)? else {
            return Ok(None);
        };
        let schema = &self.prepared.output;
        let mut builder =
            BatchBuilder::new(schema, None, rows.len().min(BATCH_ROWS)).map_err(Error::internal)?;
        let mut batches = Vec::new();
        let mut unfetched = |reference: OverflowRef| -> Result<Vec<u8>, String> {
            Err(format!(
                "a value of {} bytes was not fetched",
                reference.len
            ))
        };
        for row in &rows {
            let values: Vec<_> = row.iter().map(Value::as_ref).collect();
            while !builder
                .append_row(&values, &mut unfetched)
                .map_err(Error::internal)?
            {
                batches.push(builder.finish().map_err(Error::internal)?);
            }
        }
        if !builder.is_empty() {
            batches.push(builder.finish().map_err(Error::internal)?);
        }
        Ok(Some(batches))
    }
}

/// Sorts groups that do not fit in memory.
fn sort_groups(
    cluster: &Backend,
    prepared: &Prepared,
    order: &RowOrder,
    mut groups: SpilledGroups,
    interrupt: &dyn Fn() -> bool,
) -> Result<RowsInOrder> {
    let mut sort = RowSort::new(cluster.temp_location(), prepared.job.memory_max());
    let (mut key, mut bytes) = (KeyBuf::new(), Vec::new());
    while let Some(rows) = groups.next_rows(interrupt)?? {
        for row in rows {
            sort_key(&row, &order.by, prepared.job.types(), &mut key);
            encode_row(&row, &mut bytes);
            sort.push(&key, &bytes)?;
        }
    }
    Ok(sort.finish()?)
}
