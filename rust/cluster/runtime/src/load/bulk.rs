//! Bulk load: drives the engine's load steps. The caller's thread builds pages from rows. Other threads compress the
//! pages and store them in blobs (immutable files), one chunk or *part* at a time, so that building, compression and
//! I/O overlap.

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel};
use std::thread::JoinHandle;

use aurora_engine::{Commit, Engine, EngineError, Load, Mode, Stop, Table};
use aurora_instance::instance::volume::InstanceVolume;
use aurora_os::error::{AtPath, Error, Result};
use aurora_os::io::external_sort::SortedRow;
use aurora_os::util::clock::wall_us;
use aurora_os::util::helpers::spawn_named;
use aurora_os::util::interrupt::check_interrupt;
use aurora_page::{KeyBuf, Lsn, PageError, Value, ValueRef, read_row};
use aurora_redo::BlobId;
use aurora_volume::storage::blob_upload::{OpenBlobs, PendingPart};
use parking_lot::Mutex;

use crate::cluster::Cluster;
use crate::load::error_row::FirstBadRow;
use crate::load::indexes::IndexBuilder;

/// The number of threads that compress and store parts of blobs. While one waits for the disks, another compresses.
const STORING_THREADS: usize = 3;
/// The most parts in flight before the builder waits.
const PARTS_AHEAD: usize = STORING_THREADS + 2;

/// A bulk load. [`BulkLoad::finish`] makes all rows visible at once. Dropping it earlier aborts the load.
pub struct BulkLoad {
    cluster: Cluster,
    load: Option<Load>,
    /// Sends parts to the storing threads. `None` after the last part.
    parts: Option<SyncSender<PendingPart>>,
    open: OpenBlobs,
    /// One result per part: the blob's id if that part completed it.
    stored: Receiver<Result<Option<BlobId>>>,
    /// The number of submitted parts whose results have not been received.
    waiting: usize,
    /// The number of blobs whose parts are all submitted, but whose pages the redo log does not refer to yet.
    blobs: usize,
    threads: Vec<JoinHandle<()>>,
    /// Collects the rows' index entries and foreign key values. `None` if the table has no indexes.
    index_builder: Option<IndexBuilder>,
    /// The earliest invalid row. Once it is set, the load continues only to look for an invalid row that comes earlier
    /// in the input.
    pub(crate) first_bad: FirstBadRow,
    /// Counts the calls of `push`, to give those rows their input positions.
    pushed: u64,
}

impl Cluster {
    /// Begins a bulk load into a table without rows. Entries of its indexes are sorted within `memory_bytes`.
    ///
    /// # Errors
    /// `TableNotEmpty`, or whatever keeps the cluster from writing.
    pub fn bulk_load(
        &self,
        table: &Arc<Table>,
        memory_bytes: usize,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<BulkLoad> {
        self.check_writable()?;
        let load = self.run(interrupt, |engine| engine.begin_load(table, wall_us()))?;
        self.drive_load(load, memory_bytes, interrupt)
    }

    /// Begins a bulk load into a table that may have rows. The caller must merge in the rows as of [`BulkLoad::base`].
    pub(crate) fn bulk_load_over(
        &self,
        table: &Arc<Table>,
        memory_bytes: usize,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<BulkLoad> {
        self.check_writable()?;
        let load = self.run(interrupt, |engine| {
            engine.begin_merging_load(table, wall_us())
        })?;
        self.drive_load(load, memory_bytes, interrupt)
    }

    fn drive_load(
        &self,
        mut load: Load,
        memory_bytes: usize,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<BulkLoad> {
        let index_builder = match IndexBuilder::new(self, &load, memory_bytes, interrupt) {
            Ok(index_builder) => index_builder,
            Err(error) => {
                self.engine().load_abort(&mut load);
                return Err(error);
            }
        };
        let (parts, to_store) = sync_channel::<PendingPart>(PARTS_AHEAD);
        let (done, stored) = sync_channel(PARTS_AHEAD * 2);
        let to_store = Arc::new(Mutex::new(to_store));
        let mut bulk = BulkLoad {
            cluster: self.clone(),
            load: Some(load),
            parts: Some(parts),
            open: OpenBlobs::default(),
            stored,
            waiting: 0,
            blobs: 0,
            threads: Vec::with_capacity(STORING_THREADS),
            index_builder,
            first_bad: FirstBadRow::default(),
            pushed: 0,
        };
        for _ in 0..STORING_THREADS {
            let storage = self.parts().storage.clone();
            let (to_store, done) = (to_store.clone(), done.clone());
            let store = move || {
                loop {
                    // Receive in a separate statement, so that the lock is released as soon as a part is received.
                    let part = to_store.lock().recv();
                    let Ok(part) = part else { return };
                    if done.send(storage.store_part(part)).is_err() {
                        return;
                    }
                }
            };
            let thread = spawn_named("aurora-load", store).at_path(Path::new("aurora-load"))?;
            bulk.threads.push(thread);
        }
        Ok(bulk)
    }
}

impl BulkLoad {
    /// Names the member process that sends the blobs to the storage nodes; see [`crate::LoadOptions::courier`].
    pub(crate) fn with_courier(mut self, ticket: Option<u64>) -> BulkLoad {
        self.open.courier = ticket;
        self
    }

    /// Adds a row. Keys must ascend.
    ///
    /// # Errors
    /// `LoadOrder`, `LoadDuplicate`, an invalid value or an I/O error. The load cannot continue after an error.
    pub fn push(&mut self, row: &[Value], interrupt: &dyn Fn() -> bool) -> Result<()> {
        let input_index = self.pushed;
        self.pushed += 1;
        self.push_row(row, Some(input_index), interrupt)?;
        self.fail_if_invalid(interrupt)
    }

    /// Adds a row. `input_index` is its position in the input, or `None` for an existing row of the table. An invalid
    /// input row is recorded in `first_bad`, and does not fail this call.
    pub(crate) fn push_row(
        &mut self,
        row: &[Value],
        input_index: Option<u64>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        self.run_row_step(input_index, interrupt, |engine, load| {
            engine.load_push(load, row, wall_us())
        })?;
        if let (Some(index_builder), Some(load)) = (&mut self.index_builder, &self.load) {
            let values: Vec<ValueRef<'_>> = row.iter().map(Value::as_ref).collect();
            index_builder.take(load, &values, input_index, &mut self.first_bad)?;
        }
        self.submit_parts(interrupt)
    }

    /// As [`BulkLoad::push_row`], for a row that is already encoded.
    pub(crate) fn push_encoded_row(
        &mut self,
        key: &KeyBuf,
        row: &[u8],
        input_index: Option<u64>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        let load = self.load.as_mut().filter(|_| self.first_bad.is_empty());
        if !load.is_some_and(|load| load.push_within_leaf(key, row)) {
            self.run_row_step(input_index, interrupt, |engine, load| {
                engine.load_push_encoded(load, key, row, wall_us())
            })?;
            self.submit_parts(interrupt)?;
        }
        if let (Some(index_builder), Some(load)) = (&mut self.index_builder, &self.load) {
            let table = load.table();
            let named = |source| PageError::Row {
                page: table.root,
                source,
            };
            let values = read_row(&table.schema, row)
                .collect::<Result<Vec<_>, _>>()
                .map_err(|source| EngineError::from(named(source)))?;
            index_builder.take(load, &values, input_index, &mut self.first_bad)?;
        }
        Ok(())
    }

    /// Adds an input row that comes from the sorter, through [`BulkLoad::push_encoded_row`].
    #[inline]
    pub(crate) fn push_sorted(
        &mut self,
        row: &SortedRow,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        self.push_encoded_row(&row.key, &row.row, Some(row.input_index), interrupt)
    }

    /// Adds an entry to the secondary index at position `index`. Keys must arrive in ascending order.
    pub(crate) fn push_entry(
        &mut self,
        index: usize,
        key: &KeyBuf,
        entry: &[u8],
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        if !self.first_bad.is_empty() {
            return Ok(());
        }
        self.step(interrupt, |engine, load| {
            engine.load_push_entry(load, index, key, entry, wall_us())
        })?;
        self.submit_parts(interrupt)
    }

    /// Records an invalid input row. An invalid existing row (`input_index` is `None`) fails the load at once.
    pub(crate) fn refuse(
        &mut self,
        input_index: Option<u64>,
        error: impl FnOnce(&Load) -> EngineError,
    ) -> Result<()> {
        let load = self.load.as_ref().ok_or(Error::Closed)?;
        let Some(input_index) = input_index else {
            return Err(error(load).into());
        };
        self.first_bad.note(input_index, || error(load));
        Ok(())
    }

    /// Fails the load if any row so far was invalid. Use it only when rows are pushed in input order, so that no later
    /// row can be the first invalid one.
    pub(crate) fn fail_if_invalid(&mut self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        if let Some(mut index_builder) = self.index_builder.take_if(|_| !self.first_bad.is_empty())
        {
            index_builder.skip_self_references();
            index_builder.finish(self, interrupt)?;
        }
        Ok(self.first_bad.check()?)
    }

    /// Records that a loaded row refers to the parent row `key`, through the foreign key at position `reference`.
    pub(crate) fn note_parent(&mut self, reference: usize, key: &KeyBuf) -> Result<()> {
        let load = self.load.as_mut().ok_or(Error::Closed)?;
        load.note_parent(reference, key);
        Ok(())
    }

    /// Returns the engine's state of the load.
    pub(crate) fn load_ref(&self) -> Result<&Load> {
        self.load.as_ref().ok_or(Error::Closed)
    }

    /// Returns the target cluster.
    pub(crate) fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Returns the base LSN: the snapshot of the table with which the loaded rows are merged.
    pub(crate) fn base(&self) -> Option<Lsn> {
        self.load.as_ref().and_then(Load::base)
    }

    /// Records the table's row count at the base LSN.
    pub(crate) fn note_base_rows(&mut self, rows: u64) {
        if let Some(load) = &mut self.load {
            load.note_base_rows(rows);
        }
    }

    /// Records a key that exists both at the base LSN and in the input.
    pub(crate) fn note_overlap(&mut self, key: &[u8]) {
        if let Some(load) = &mut self.load {
            load.note_overlap(key);
        }
    }

    /// Returns the number of blobs whose parts are all submitted, but whose pages the redo log does not refer to yet.
    pub fn blobs_waiting(&self) -> usize {
        self.blobs
    }

    /// Commits the load atomically and durably.
    ///
    /// # Errors
    /// `LoadConflict` if rows were inserted meanwhile; otherwise as [`BulkLoad::push`]. No row becomes visible, except
    /// possibly after [`Error::CommitUnknown`], or after [`Error::Interrupted`] during the final wait for durability.
    pub fn finish(self, interrupt: &dyn Fn() -> bool) -> Result<Commit> {
        self.finish_locking(None, interrupt)
    }

    /// The same, but its commit waits for the transactions that keep new rows out of the table that `locked` names.
    pub(crate) fn finish_locking(
        mut self,
        locked: Option<&Table>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<Commit> {
        if let Some(index_builder) = self.index_builder.take() {
            index_builder.finish(&mut self, interrupt)?;
        }
        self.first_bad.check()?;
        self.step(interrupt, |engine, load| {
            engine.load_finish(load, wall_us())
        })?;
        self.submit_parts(interrupt)?;
        self.parts = None;
        while self.waiting > 0 {
            self.take_stored(true, interrupt)?;
        }
        let mut holder = None;
        if let Some(table) = locked {
            let cluster = &self.cluster;
            let txn =
                holder.insert(cluster.run(interrupt, |engine| engine.begin(Mode::ReadWrite))?);
            cluster.run(interrupt, |engine| engine.lock_all_new_keys(txn, table))?;
        }
        let commit = self.step(interrupt, |engine, load| engine.load_link(load, wall_us()))?;
        drop(holder);
        self.cluster.confirm(&commit, interrupt)?;
        self.cluster.parts().storage.loaded();
        Ok(commit)
    }

    /// Runs an engine step for one row, and records the row if it is invalid.
    fn run_row_step(
        &mut self,
        input_index: Option<u64>,
        interrupt: &dyn Fn() -> bool,
        step: impl FnMut(&Engine<InstanceVolume>, &mut Load) -> Result<(), Stop>,
    ) -> Result<()> {
        if let Some(load) = self.load.as_mut().filter(|_| !self.first_bad.is_empty()) {
            load.validate_only();
        }
        match (self.step(interrupt, step), input_index) {
            // A repeated key gets here only if the input bypassed the sort, which removes duplicates. The conflicting
            // row is therefore the previous input row.
            (Err(Error::Engine(EngineError::LoadRepeat { table, key })), Some(row)) => {
                let other = row.checked_sub(1);
                let duplicate = EngineError::LoadDuplicate {
                    table,
                    key,
                    row,
                    other,
                };
                self.first_bad.note_with_position(row, || duplicate);
                Ok(())
            }
            (Err(Error::Engine(error)), _) if is_row_error(&error) => {
                self.refuse(input_index, |_| error)
            }
            (done, _) => done,
        }
    }

    fn step<T>(
        &mut self,
        interrupt: &dyn Fn() -> bool,
        mut step: impl FnMut(&Engine<InstanceVolume>, &mut Load) -> Result<T, Stop>,
    ) -> Result<T> {
        let load = self.load.as_mut().ok_or(Error::Closed)?;
        loop {
            let writer = self.cluster.engine();
            match step(&writer, load) {
                Ok(done) => return Ok(done),
                Err(stop) => self.cluster.settle(&writer, stop, interrupt)?,
            }
        }
    }

    /// Sends the finished parts to the storing threads, and logs the page references for each blob that is fully
    /// stored.
    fn submit_parts(&mut self, interrupt: &dyn Fn() -> bool) -> Result<()> {
        while let Some(part) = self.load.as_mut().and_then(Load::take_part) {
            while self.waiting >= PARTS_AHEAD {
                self.take_stored(true, interrupt)?;
            }
            self.cluster.parts().storage.allow_column_runs()?;
            let is_last = part.is_last;
            let part = self.open.join(part);
            let parts = self.parts.as_ref();
            if parts.is_none_or(|parts| parts.send(part).is_err()) {
                return Err(Error::Closed);
            }
            self.waiting += 1;
            self.blobs += usize::from(is_last);
            check_interrupt(interrupt)?;
        }
        while self.waiting > 0 && self.take_stored(false, interrupt)? {}
        Ok(())
    }

    /// Receives the result of storing one part. If that part completed a blob, logs the blob's page references. Returns
    /// false if no result was ready.
    fn take_stored(&mut self, wait: bool, interrupt: &dyn Fn() -> bool) -> Result<bool> {
        let stored = match wait {
            true => self.stored.recv().map_err(|_| Error::Closed)?,
            false => match self.stored.try_recv() {
                Ok(stored) => stored,
                Err(TryRecvError::Empty) => return Ok(false),
                Err(TryRecvError::Disconnected) => return Err(Error::Closed),
            },
        };
        let blob = stored?;
        self.waiting -= 1;
        if let Some(blob) = blob {
            self.step(interrupt, |engine, load| {
                engine.load_stored(load, blob, wall_us())
            })?;
            self.blobs -= 1;
        }
        Ok(true)
    }
}

/// Whether an error concerns only one row, so that checking can continue.
fn is_row_error(error: &EngineError) -> bool {
    matches!(
        error,
        EngineError::CheckViolation { .. }
            | EngineError::SqlCall { .. }
            | EngineError::RowTooLarge { .. }
            | EngineError::LoadOrder { .. }
    )
}

/// Every unfinished load is aborted here. The engine's background sweep frees the pages that the redo log already
/// refers to, and with them their blobs. Blobs that the log does not refer to are discarded.
impl Drop for BulkLoad {
    fn drop(&mut self) {
        self.parts = None;
        self.open.clear();
        let unused = self.load.take().map(|mut load| {
            self.cluster.engine().load_abort(&mut load);
            load.unused_blobs()
        });
        // The threads exit when their input closes. Drain their results, so that no send blocks.
        while self.stored.recv().is_ok() {}
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
        let storage = &self.cluster.parts().storage;
        storage.abandon_blobs(unused.unwrap_or_default());
    }
}
