//! Atomic loads of unsorted rows into any table.
//!
//! | table | input | method |
//! |---|---|---|
//! | empty | in key order, judging by the first rows | build the tree as rows arrive ([`BulkLoad`]) |
//! | empty | unordered | sort, then build |
//! | has rows | few rows | sort, then write in one transaction |
//! | has rows | many rows | sort, merge with the existing rows, build a new tree, and swap it in |
//!
//! A load that builds a tree also builds the indexes and checks the foreign keys in the same pass (see `indexes`). It
//! cannot check a foreign key that refers to a unique index, so such a key makes the load run as one transaction,
//! whatever its size.
//!
//! A merge reads the table as of one LSN, the *base*, while commits continue. Their changes are carried over into the
//! new tree if they do not touch the load's keys. Otherwise the merge is retried, a few times at most.

pub(crate) mod bulk;
pub(crate) mod error_row;
pub(crate) mod existing_rows;
pub(crate) mod indexes;
mod on_conflict;
mod small;

use std::sync::Arc;

use aurora_engine::{Commit, Engine, EngineError, ErrorClass, Mode, Table};
use aurora_instance::instance::volume::InstanceVolume;
use aurora_memory::Allowance;
use aurora_os::error::{Error, Result};
use aurora_os::io::external_sort::{SortedRow, Sorter};
use aurora_os::util::clock::wall_us;
use aurora_page::{KeyBuf, Value};
use serde::{Deserialize, Serialize};

use crate::cluster::Cluster;
use crate::load::bulk::BulkLoad;
use crate::load::existing_rows::ExistingRows;
use on_conflict::Unique;

/// The number of leading rows that must be in key order for the whole input to be assumed sorted.
const SAMPLE_ROWS: u64 = 50_000;
/// The limit of that sample in bytes, for long rows.
const SAMPLE_BYTES: u64 = 8 << 20;
/// The minimum sort memory, even when memory is short.
const SORT_BYTES_MIN: usize = 4 << 20;
/// A load of at most this many rows and bytes into a non-empty table runs as one transaction.
const SMALL_LOAD_ROWS_MAX: u64 = 100_000;
const SMALL_LOAD_BYTES_MAX: u64 = 32 << 20;
/// The maximum number of rows plus index entries in a load that runs as one transaction.
const SMALL_LOAD_CHANGES_MAX: u64 = 500_000;
/// The maximum number of attempts for a load that conflicts with concurrent transactions.
const TRIES: usize = 5;
/// The number of rows between two progress reports.
const REPORT_EVERY_ROWS: u64 = 4096;

/// How to handle a row whose key already exists in the table or earlier in the load.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum OnConflict {
    /// The load fails.
    #[default]
    Error,
    /// The new row replaces the old one.
    Replace,
    /// The new row is skipped.
    Skip,
}

/// How a load is done.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct LoadOptions {
    /// Whether to sort the input. `None` decides from the first rows.
    pub sort: Option<bool>,
    /// How to handle duplicate keys.
    pub on_conflict: OnConflict,
    /// Memory for sorting.
    pub memory_bytes: usize,
    /// In a distributed cluster, identifies the member process that sends the load's blobs to the storage nodes on the
    /// owner's behalf; see [`crate::Courier`].
    pub courier: Option<u64>,
}

impl Default for LoadOptions {
    fn default() -> LoadOptions {
        LoadOptions {
            sort: None,
            on_conflict: OnConflict::Error,
            memory_bytes: 64 << 20,
            courier: None,
        }
    }
}

/// The phase of a load.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LoadPhase {
    /// Reading the input.
    Reading,
    /// Writing sorted rows.
    Writing,
}

/// The result of a load.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Loaded {
    /// Rows that were put into the table.
    pub rows: u64,
    /// Rows that replaced another row.
    pub replaced: u64,
    /// Rows that were left out.
    pub skipped: u64,
    /// The commit that made the loaded rows visible.
    pub commit: Commit,
}

#[derive(Clone, Copy, Default)]
struct Counts {
    rows: u64,
    replaced: u64,
    skipped: u64,
}

/// A running load. Dropping it aborts the load.
pub struct Ingest {
    cluster: Cluster,
    table: Arc<Table>,
    options: LoadOptions,
    _allowance: Allowance,
    state: State,
    rows: u64,
    bytes: u64,
    counts: Counts,
    /// The memory for sorting index entries and foreign keys.
    index_sort_bytes: usize,
}

enum State {
    /// Buffering the first rows for an empty table, to see whether they are sorted.
    Sampling(Sorter),
    Sorting(Sorter),
    Building(Box<Building>),
    /// An error has ended the load.
    Ended,
}

/// Writes sorted input straight into pages. If duplicates are replaced or skipped, the latest row is held back in
/// `last`, because the next row may have the same key.
struct Building {
    load: BulkLoad,
    on_conflict: OnConflict,
    last: Option<SortedRow>,
}

/// A progress callback, which receives the phase, rows and bytes. It returns true to cancel the load.
pub type ProgressCallback<'a> = &'a dyn Fn(LoadPhase, u64, u64) -> bool;

impl Cluster {
    /// Begins a load.
    ///
    /// # Errors
    /// Whatever keeps the cluster from writing.
    pub fn ingest(
        &self,
        table: &Arc<Table>,
        options: LoadOptions,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Ingest> {
        self.check_writable()?;
        let storage = &self.parts().storage;
        let empty = self.run(interrupt, |engine| engine.is_empty(table))?;
        let head = self.run(interrupt, |engine| engine.latest_definition(table))?;
        let allowance = Allowance::new(options.memory_bytes);
        let sort_bytes = (options.memory_bytes).min(allowance.bytes().max(SORT_BYTES_MIN));
        // Split the memory, because the sorted rows are still held while index entries are sorted.
        let index_sort_bytes = match head.indexes.len() {
            0 => 0,
            _ => sort_bytes / 2,
        };
        let memory_bytes = sort_bytes - index_sort_bytes;
        let sorter = || Sorter::new(storage.temp_location(), memory_bytes);
        let by_transaction = self.run(interrupt, |engine| {
            engine.loads_by_transaction(&head, false)
        })?;
        let state = match (empty && !by_transaction, options.sort) {
            (true, Some(false)) => {
                let load = self.bulk_load(table, index_sort_bytes, interrupt)?;
                State::Building(Building::new(load, options))
            }
            (true, None) => State::Sampling(sorter()),
            _ => State::Sorting(sorter()),
        };
        Ok(Ingest {
            _allowance: allowance,
            cluster: self.clone(),
            table: table.clone(),
            options,
            state,
            rows: 0,
            bytes: 0,
            counts: Counts::default(),
            index_sort_bytes,
        })
    }
}

impl Ingest {
    /// Returns the number of rows received so far.
    pub fn rows(&self) -> u64 {
        self.rows
    }

    /// Returns the total size of the keys and rows received so far.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Fills in a row's auto-increment and generated columns, as an insert does.
    ///
    /// # Errors
    /// Any failure that prevents writes, or an exhausted sequence.
    pub fn fill_generated_columns(
        &self,
        row: &mut [Value],
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        let fill = |engine: &Engine<InstanceVolume>| {
            engine.assign_auto_increment(&self.table, row, wall_us())
        };
        self.cluster.run(interrupt, fill)?;
        Ok(self.table.generate(row)?)
    }

    /// Adds an encoded row with its key.
    ///
    /// # Errors
    /// `LoadOrder`, `LoadDuplicate` or an I/O error. The load cannot continue after an error.
    pub fn push(&mut self, key: &KeyBuf, row: &[u8], interrupt: &dyn Fn() -> bool) -> Result<()> {
        let input_index = self.rows;
        self.rows += 1;
        self.bytes += (key.len() + row.len()) as u64;
        match &mut self.state {
            State::Ended => Err(Error::Closed),
            State::Sorting(sorter) => sorter.push(key, row),
            State::Building(building) => {
                building.push(&mut self.counts, key, row, input_index, interrupt)
            }
            State::Sampling(sorter) => {
                sorter.push(key, row)?;
                if sorter.rows() < SAMPLE_ROWS && sorter.bytes() < SAMPLE_BYTES {
                    return Ok(());
                }
                self.decide(interrupt)
            }
        }
    }

    /// Chooses between sorting and building directly, based on whether the sampled rows are in order.
    fn decide(&mut self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let State::Sampling(mut sorter) = std::mem::replace(&mut self.state, State::Ended) else {
            return Ok(());
        };
        if !sorter.is_in_order() {
            self.state = State::Sorting(sorter);
            return Ok(());
        }
        let (cluster, table) = (&self.cluster, &self.table);
        let load = cluster.bulk_load(table, self.index_sort_bytes, interrupt)?;
        let mut building = Building::new(load, self.options);
        let mut rows = sorter.sorted()?;
        while let Some(SortedRow {
            key,
            row,
            input_index,
        }) = rows.next_row()?
        {
            building.push(&mut self.counts, &key, &row, input_index, interrupt)?;
        }
        self.state = State::Building(building);
        Ok(())
    }

    /// Commits the load atomically and durably.
    ///
    /// # Errors
    /// `LoadConflict` if other transactions kept changing the same rows; otherwise as [`Ingest::push`].
    pub fn finish(
        mut self,
        on_progress: ProgressCallback<'_>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Loaded> {
        let commit = match std::mem::replace(&mut self.state, State::Ended) {
            State::Ended => return Err(Error::Closed),
            State::Building(building) => building.finish(&self.table, interrupt)?,
            State::Sampling(sorter) | State::Sorting(sorter) => {
                self.write(sorter, on_progress, interrupt)?
            }
        };
        Ok(Loaded {
            rows: self.counts.rows,
            replaced: self.counts.replaced,
            skipped: self.counts.skipped,
            commit,
        })
    }

    fn write(
        &mut self,
        mut sorter: Sorter,
        on_progress: ProgressCallback<'_>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Commit> {
        let mut is_small = sorter.is_in_memory()
            && sorter.rows() <= SMALL_LOAD_ROWS_MAX
            && sorter.bytes() <= SMALL_LOAD_BYTES_MAX;
        let (mut tries, mut is_contended) = (TRIES, false);
        loop {
            // Saturate, because the loop can run once more after the last attempt: a transaction that proves too large
            // is always retried as a bulk load.
            tries = tries.saturating_sub(1);
            self.counts = Counts::default();
            let table = self.table.clone();
            let empty = self
                .cluster
                .run(interrupt, |engine| engine.is_empty(&table))?;
            let head = self
                .cluster
                .run(interrupt, |engine| engine.latest_definition(&table))?;
            is_small &= sorter.rows() * (1 + head.indexes.len() as u64) <= SMALL_LOAD_CHANGES_MAX;
            let on_conflict = self.options.on_conflict;
            let may_replace = !empty && on_conflict != OnConflict::Error;
            let by_transaction =
                |engine: &Engine<InstanceVolume>| engine.loads_by_transaction(&head, may_replace);
            // A merge builds new trees, so all rows of a vector index would have to be linked again. If an index has
            // SQL calls, any commit to the table meanwhile fails the merge.
            let may_merge = !is_small
                && !(head.indexes.iter())
                    .any(|index| index.is_vector() || is_contended && index.has_unbounded_calls());
            let written = if (empty || may_merge) && !self.cluster.run(interrupt, by_transaction)? {
                let rows = Unique::new(&mut sorter, on_conflict, &table)?;
                match empty {
                    true => self.build(rows, on_progress, interrupt),
                    false => self.merge(rows, on_progress, interrupt),
                }
            } else {
                self.transact(&mut sorter, interrupt)
            };
            match written {
                Err(Error::Engine(EngineError::TransactionTooLarge { .. })) if is_small => {
                    is_small = false
                }
                Err(Error::Engine(error)) if tries > 0 && is_retryable(&error) => {
                    is_contended = true
                }
                written => return written,
            }
        }
    }

    /// Builds an empty table from sorted rows.
    fn build(
        &mut self,
        mut rows: Unique<'_>,
        on_progress: ProgressCallback<'_>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Commit> {
        let mut load = self
            .cluster
            .bulk_load(&self.table, self.index_sort_bytes, interrupt)?
            .with_courier(self.options.courier);
        let mut reporter = ProgressReporter::new(on_progress);
        while let Some(row) = rows.next(&mut self.counts)? {
            load.first_bad.take_from(&mut rows.first_bad);
            load.push_sorted(&row, interrupt)?;
            self.counts.rows += 1;
            reporter.row(&row)?;
        }
        load.finish_locking(Some(&self.table), interrupt)
    }

    /// Merges sorted rows with the table's existing rows.
    fn merge(
        &mut self,
        mut rows: Unique<'_>,
        on_progress: ProgressCallback<'_>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Commit> {
        let (cluster, table) = (self.cluster.clone(), self.table.clone());
        let mut load = cluster
            .bulk_load_over(&table, self.index_sort_bytes, interrupt)?
            .with_courier(self.options.courier);
        let at = load.base();
        // Keep this snapshot open until the load commits, because swapping in the new tree reads the table at the base
        // LSN.
        let txn = cluster.run(interrupt, |engine| engine.begin(Mode::ReadOnly { at }))?;
        let mut stored = ExistingRows::new(&cluster, &txn, &table, interrupt)?;
        let mut reporter = ProgressReporter::new(on_progress);
        while let Some(row) = rows.next(&mut self.counts)? {
            load.first_bad.take_from(&mut rows.first_bad);
            stored.push_below(Some(&row.key), &mut load, interrupt)?;
            reporter.row(&row)?;
            if stored.key() == Some(&row.key) {
                load.note_overlap(&row.key);
                if !rows.replaces(&row, None, &mut self.counts) {
                    continue;
                }
                stored.next(interrupt)?;
            }
            self.counts.rows += 1;
            load.push_sorted(&row, interrupt)?;
        }
        load.first_bad.take_from(&mut rows.first_bad);
        stored.push_below(None, &mut load, interrupt)?;
        load.note_base_rows(stored.passed);
        load.finish_locking(Some(&self.table), interrupt)
    }
}

/// Whether a retry of the load may succeed.
fn is_retryable(error: &EngineError) -> bool {
    let is_retry = error.class() == ErrorClass::Retry;
    // Do not retry a lock timeout, because the holder may keep the lock.
    is_retry && !matches!(error, EngineError::LockTimeout { .. })
        || matches!(
            error,
            EngineError::LoadConflict { .. } | EngineError::TableNotEmpty { .. }
        )
}

impl Building {
    fn new(load: BulkLoad, options: LoadOptions) -> Box<Building> {
        Box::new(Building {
            load: load.with_courier(options.courier),
            on_conflict: options.on_conflict,
            last: None,
        })
    }

    fn push(
        &mut self,
        counts: &mut Counts,
        key: &KeyBuf,
        row: &[u8],
        input_index: u64,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        let on_conflict = self.on_conflict;
        if on_conflict == OnConflict::Error {
            counts.rows += 1;
            self.load
                .push_encoded_row(key, row, Some(input_index), interrupt)?;
            return self.load.fail_if_invalid(interrupt);
        }
        let row = || SortedRow {
            key: key.clone(),
            row: row.to_vec(),
            input_index,
        };
        match &mut self.last {
            Some(last) if last.key == *key && on_conflict == OnConflict::Skip => {
                counts.skipped += 1;
            }
            Some(last) if last.key == *key => {
                counts.replaced += 1;
                *last = row();
            }
            last => {
                counts.rows += 1;
                if let Some(last) = last.replace(row()) {
                    self.load.push_sorted(&last, interrupt)?;
                }
            }
        }
        self.load.fail_if_invalid(interrupt)
    }

    fn finish(mut self, table: &Table, interrupt: &dyn Fn() -> bool) -> Result<Commit> {
        if let Some(last) = self.last.take() {
            self.load.push_sorted(&last, interrupt)?;
        }
        self.load.finish_locking(Some(table), interrupt)
    }
}

/// Reports the progress of writing periodically.
struct ProgressReporter<'t> {
    on_progress: ProgressCallback<'t>,
    rows: u64,
    bytes: u64,
}

impl<'t> ProgressReporter<'t> {
    fn new(on_progress: ProgressCallback<'t>) -> ProgressReporter<'t> {
        ProgressReporter {
            on_progress,
            rows: 0,
            bytes: 0,
        }
    }

    fn row(&mut self, row: &SortedRow) -> Result<()> {
        self.rows += 1;
        self.bytes += (row.key.len() + row.row.len()) as u64;
        if self.rows.is_multiple_of(REPORT_EVERY_ROWS)
            && (self.on_progress)(LoadPhase::Writing, self.rows, self.bytes)
        {
            return Err(Error::Interrupted);
        }
        Ok(())
    }
}
