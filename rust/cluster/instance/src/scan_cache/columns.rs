//! Caches column runs: adjacent leaves that are stored by column. A cached run has only the columns that queries have
//! read, with later row changes applied.

use std::sync::Arc;

use aurora_page::{Lsn, PackedColumn, PageId, RowChange, RunEdits, RunHeader};
use aurora_redo::{Record, RedoError, edit_run};
use aurora_scan::{Job, LeafRun, ZoneMap};
use aurora_store::{ColumnChoice, FoundRun, RunId};

/// One version of a column run.
pub struct ColumnRun {
    id: RunId,
    pub(crate) head: Arc<RunHeader>,
    /// For each leaf, the LSN of its newest log record and its row count. They are `Lsn::NONE` and 0 for a leaf that is
    /// no longer read from this run.
    leaves: Vec<(Lsn, usize)>,
    /// Whether each leaf has changed since the run was written.
    patched: Vec<bool>,
    columns: Vec<Option<Arc<PackedColumn>>>,
    /// The run's zone map, or `None` once any leaf has changed.
    zones: Option<ZoneMap>,
    pub(crate) run: LeafRun,
}

/// Computes the row edits that bring the cached version `from` up to the version `found` that storage returned. If
/// `from` is `None`, the edits start from the run as it was first written.
fn edits_to<'f>(found: &'f FoundRun, from: Option<&ColumnRun>) -> Result<RunEdits<'f>, RedoError> {
    let loaded = found
        .head
        .leaves()
        .iter()
        .map(|leaf| (Lsn::NONE, leaf.rows.into()));
    let before = from.map_or_else(|| loaded.collect(), |from| from.leaves.clone());
    let mut edits = RunEdits::new(&found.head, before.iter().map(|(_, rows)| *rows));
    for (leaf, (records, (lsn, _))) in found.records.iter().zip(before).enumerate() {
        match records.split_first() {
            Some((_reference, changes)) => {
                let applied = changes.partition_point(|record| record.lsn <= lsn);
                edit_run(&mut edits, leaf, &changes[applied..])?;
            }
            None => edits.add(leaf, RowChange::Truncate(0))?,
        }
    }
    Ok(edits)
}

fn edited(column: Arc<PackedColumn>, index: usize, edits: &RunEdits<'_>) -> Arc<PackedColumn> {
    match edits.touches(index) {
        true => Arc::new(column.edited(edits, index)),
        false => column,
    }
}

/// Returns the zone map of a run, unless one of its leaves has changed.
fn zones_of(found: &FoundRun) -> Option<ZoneMap> {
    let is_unchanged = found.records.iter().all(|records| records.len() <= 1);
    is_unchanged.then(|| ZoneMap::of_run(&found.head, found.pages().count() as u64))
}

/// Searches the cached runs `known` for an earlier version of `found`, which later log records can bring up to date.
fn earlier<'k>(known: &'k [Arc<ColumnRun>], found: &FoundRun) -> Option<&'k ColumnRun> {
    let is_earlier_version = |run: &&ColumnRun| {
        let mut leaves = found.records.iter().zip(&run.leaves);
        run.id == found.id
            && leaves.all(|(records, (lsn, _))| {
                records.is_empty() || records.iter().any(|record| record.lsn == *lsn)
            })
    };
    known.iter().map(|run| &**run).find(is_earlier_version)
}

impl ColumnRun {
    /// Builds a cache entry for the run `found` that storage returned. Reuses the columns of an earlier version, if the
    /// cached runs `known` include one.
    pub(super) fn new(found: &FoundRun, known: &[Arc<ColumnRun>]) -> Result<ColumnRun, RedoError> {
        let earlier = earlier(known, found);
        let mut edits = edits_to(found, earlier)?;
        let mut columns = vec![None; found.head.columns().len()];
        if let Some(earlier) = earlier {
            for (index, column) in earlier.columns.iter().enumerate() {
                columns[index] = column.clone().map(|column| edited(column, index, &edits));
            }
            if !found.chunks.is_empty() {
                edits = edits_to(found, None)?;
            }
        }
        for (index, chunk) in &found.chunks {
            let column = Arc::new(found.head.column(*index, chunk)?);
            columns[*index] = Some(edited(column, *index, &edits));
        }
        let newest = found.records.iter().map(|records| records.last());
        let leaves = newest.enumerate().map(|(leaf, newest)| {
            (
                newest.map_or(Lsn::NONE, |record| record.lsn),
                edits.len_of(leaf),
            )
        });
        let leaves: Vec<(Lsn, usize)> = leaves.collect();
        let patched: Vec<bool> = found
            .records
            .iter()
            .map(|records| records.len() > 1)
            .collect();
        Ok(ColumnRun {
            id: found.id,
            head: found.head.clone(),
            run: to_leaf_run(&found.head, &leaves, &patched, &columns),
            zones: zones_of(found),
            leaves,
            patched,
            columns,
        })
    }

    /// Applies `redo` and returns the new version of the run. `redo` must have all later records of the extent, sorted
    /// by page and LSN. Returns `None` if a leaf's records have a gap, or include anything but row changes.
    pub(super) fn caught_up(&self, redo: &[Record]) -> Option<ColumnRun> {
        let mut edits = RunEdits::new(&self.head, self.leaves.iter().map(|(_, rows)| *rows));
        let (mut leaves, mut patched) = (self.leaves.clone(), self.patched.clone());
        for (leaf, (lsn, rows)) in leaves.iter_mut().enumerate() {
            let page = self.head.leaves()[leaf].id;
            let later = &redo[redo.partition_point(|r| (r.page, r.lsn) <= (page, *lsn))..];
            let later = &later[..later.partition_point(|record| record.page == page)];
            let (Some(first), Some(last), false) = (later.first(), later.last(), lsn.is_none())
            else {
                continue;
            };
            if first.prev_page != *lsn {
                return None;
            }
            edit_run(&mut edits, leaf, later).ok()?;
            (*lsn, *rows, patched[leaf]) = (last.lsn, edits.len_of(leaf), true);
        }
        let columns = self.columns.iter().enumerate();
        let columns = columns.map(|(index, column)| Some(edited(column.clone()?, index, &edits)));
        let columns: Vec<_> = columns.collect();
        Some(ColumnRun {
            id: self.id,
            head: self.head.clone(),
            run: to_leaf_run(&self.head, &leaves, &patched, &columns),
            zones: self.zones.clone().filter(|_| !patched.contains(&true)),
            leaves,
            patched,
            columns,
        })
    }

    /// Returns a copy with only the columns that a plan reads.
    pub(super) fn only_for(&self, job: &Job) -> ColumnRun {
        let mut columns = vec![None; self.columns.len()];
        for index in LeafRun::columns_for(&self.head, job) {
            columns[index].clone_from(&self.columns[index]);
        }
        ColumnRun {
            id: self.id,
            head: self.head.clone(),
            leaves: self.leaves.clone(),
            patched: self.patched.clone(),
            zones: self.zones.clone(),
            run: to_leaf_run(&self.head, &self.leaves, &self.patched, &columns),
            columns,
        }
    }

    /// Returns the pages that the run covers, each with its newest LSN.
    pub(super) fn pages(&self) -> impl Iterator<Item = (PageId, Lsn)> + '_ {
        let leaves = self.head.leaves().iter().zip(&self.leaves);
        leaves.filter_map(|(leaf, (lsn, _))| (!lsn.is_none()).then_some((leaf.id, *lsn)))
    }

    /// Whether the run has the columns that a plan reads.
    fn has_columns(&self, job: &Job) -> bool {
        self.run.serves(job) || self.run.is_whole()
    }

    /// Returns the run's zone map, if it proves that no row passes the plan's filter.
    pub(crate) fn excluding_zone_map(&self, job: &Job) -> Option<&ZoneMap> {
        self.zones.as_ref().filter(|zones| !job.may_pass(zones))
    }

    /// Whether a plan can use or skip the run without further reads.
    pub(super) fn serves(&self, job: &Job) -> bool {
        self.has_columns(job) || self.excluding_zone_map(job).is_some()
    }

    /// Returns the run's approximate size in memory.
    pub(crate) fn bytes(&self) -> usize {
        // The fixed overhead of each column in this struct, its zone map and `run`. Unread columns have it too.
        const COLUMN_BYTES: usize = 192;
        self.head.bytes() + self.run.bytes() + COLUMN_BYTES * self.columns.len()
    }
}

fn to_leaf_run(
    head: &RunHeader,
    leaves: &[(Lsn, usize)],
    patched: &[bool],
    columns: &[Option<Arc<PackedColumn>>],
) -> LeafRun {
    let lens = leaves
        .iter()
        .filter_map(|(lsn, rows)| (!lsn.is_none()).then_some(*rows));
    let patched = patched.iter().filter(|is_patched| **is_patched).count();
    LeafRun::stored_as(head, lens, patched as u64, columns)
}

/// Asks a node for the columns that a plan reads and that the cache lacks.
pub(super) struct MissingColumns {
    pub(super) job: Arc<Job>,
    pub(super) known: Vec<Arc<ColumnRun>>,
}

impl ColumnChoice for MissingColumns {
    fn head(&self, id: RunId) -> Option<Arc<RunHeader>> {
        let run = self.known.iter().find(|run| run.id == id)?;
        Some(run.head.clone())
    }

    fn columns(&self, found: &FoundRun) -> Vec<usize> {
        if zones_of(found).is_some_and(|zones| !self.job.may_pass(&zones)) {
            return Vec::new();
        }
        let mut columns = LeafRun::columns_for(&found.head, &self.job);
        if let Some(earlier) = earlier(&self.known, found) {
            columns.retain(|column| earlier.columns[*column].is_none());
        }
        columns
    }
}
