//! Bulk load: the driver of the engine's load steps. Rows go in on the caller's thread; pages are sealed and stored at the copies on
//! others, so that building, sealing and disks work at the same time.

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel};
use std::thread::JoinHandle;

use aurora_engine::{Commit, Engine, EngineError, Load, Stop, Table};
use aurora_page::{KeyBuf, Lsn, PageError, Value, ValueRef, read_row};
use aurora_redo::BlobId;
use parking_lot::Mutex;

use crate::cluster::Cluster;
use crate::error::Error;
use crate::instance::volume::InstanceVolume;
use crate::io::external_sort::SortedRow;
use crate::load::error_row::Blame;
use crate::load::indexes::Following;
use crate::storage::blob_upload::{OpenBlobs, PartOnItsWay};
use crate::util::clock::wall_us;

/// Threads that seal and store parts of blobs: while one waits for the disks, another seals.
const STORING_THREADS: usize = 3;
/// Parts that may be sealed, stored or waiting for it before the builder waits for them.
const PARTS_AHEAD: usize = STORING_THREADS + 2;

/// A bulk load. Its rows appear all at once with [`BulkLoad::finish`]; dropping it before leaves nothing.
pub struct BulkLoad {
    cluster: Cluster,
    load: Option<Load>,
    /// `None` once no more parts come.
    parts: Option<SyncSender<PartOnItsWay>>,
    open: OpenBlobs,
    /// An answer for each part: the blob, if that is stored with it.
    stored: Receiver<Result<Option<BlobId>, Error>>,
    /// Parts without an answer.
    waiting: usize,
    /// Blobs that were handed over to the last part, and are not referred to yet.
    blobs: usize,
    threads: Vec<JoinHandle<()>>,
    /// What the rows bring with them.
    following: Option<Following>,
    /// With a bad row in it, the load goes on only to find an earlier one.
    pub(crate) blame: Blame,
    /// Rows that were pushed as those of the load, where nobody numbers them.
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
    ) -> Result<BulkLoad, Error> {
        self.check_writable()?;
        let load = self.run(interrupt, |engine| engine.begin_load(table, wall_us()))?;
        self.drive_load(load, memory_bytes, interrupt)
    }

    /// Begins a bulk load into a table that may have rows: those at [`BulkLoad::base`] are to be pushed among its own.
    pub(crate) fn bulk_load_over(
        &self,
        table: &Arc<Table>,
        memory_bytes: usize,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<BulkLoad, Error> {
        self.check_writable()?;
        let load = self.run(interrupt, |engine| engine.begin_load_over(table, wall_us()))?;
        self.drive_load(load, memory_bytes, interrupt)
    }

    fn drive_load(
        &self,
        mut load: Load,
        memory_bytes: usize,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<BulkLoad, Error> {
        let following = match Following::new(self, &load, memory_bytes, interrupt) {
            Ok(following) => following,
            Err(error) => {
                self.engine().load_abort(&mut load);
                return Err(error);
            }
        };
        let (parts, to_store) = sync_channel::<PartOnItsWay>(PARTS_AHEAD);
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
            following,
            blame: Blame::default(),
            pushed: 0,
        };
        for _ in 0..STORING_THREADS {
            let storage = self.parts().storage.clone();
            let (to_store, done) = (to_store.clone(), done.clone());
            let store = move || {
                loop {
                    // The lock goes to the next thread as soon as a part has come.
                    let part = to_store.lock().recv();
                    let Ok(part) = part else { return };
                    if done.send(storage.store_part(part)).is_err() {
                        return;
                    }
                }
            };
            let thread = std::thread::Builder::new()
                .name("aurora-load".into())
                .spawn(store)
                .map_err(|source| Error::io(Path::new("aurora-load"), source))?;
            bulk.threads.push(thread);
        }
        Ok(bulk)
    }
}

impl BulkLoad {
    /// See [`crate::LoadOptions::courier`].
    pub(crate) fn with_courier(mut self, ticket: Option<u64>) -> BulkLoad {
        self.open.courier = ticket;
        self
    }

    /// Adds a row; keys ascend.
    ///
    /// # Errors
    /// `LoadOrder`, `LoadDuplicate`, a value its column does not take, or what the disks answered. The load cannot go on after one.
    pub fn push(&mut self, row: &[Value], interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        let number = self.pushed;
        self.pushed += 1;
        self.push_row(row, Some(number), interrupt)?;
        self.end_if_refused(interrupt)
    }

    /// The same with the row's number among those of the load; a row that is in the table has none. A bad row is only noted.
    pub(crate) fn push_row(
        &mut self,
        row: &[Value],
        number: Option<u64>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        self.step_of_row(number, interrupt, |engine, load| {
            engine.load_push(load, row, wall_us())
        })?;
        if let (Some(following), Some(load)) = (&mut self.following, &self.load) {
            let values: Vec<ValueRef<'_>> = row.iter().map(Value::as_ref).collect();
            following.take(load, &values, number, &mut self.blame)?;
        }
        self.hand_over(interrupt)
    }

    /// As [`BulkLoad::push_row`], for a row that is already encoded.
    pub(crate) fn push_encoded_row(
        &mut self,
        key: &KeyBuf,
        row: &[u8],
        number: Option<u64>,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        let load = self.load.as_mut().filter(|_| self.blame.is_empty());
        if !load.is_some_and(|load| load.push_within_leaf(key, row)) {
            self.step_of_row(number, interrupt, |engine, load| {
                engine.load_push_encoded(load, key, row, wall_us())
            })?;
            self.hand_over(interrupt)?;
        }
        if let (Some(following), Some(load)) = (&mut self.following, &self.load) {
            let table = load.table();
            let named = |source| PageError::Row {
                page: table.root,
                source,
            };
            let values = read_row(&table.schema, row)
                .collect::<Result<Vec<_>, _>>()
                .map_err(|source| EngineError::from(named(source)))?;
            following.take(load, &values, number, &mut self.blame)?;
        }
        Ok(())
    }

    /// [`BulkLoad::push_encoded_row`] for a row of the input that was sorted.
    #[inline]
    pub(crate) fn push_sorted(
        &mut self,
        row: &SortedRow,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        self.push_encoded_row(&row.key, &row.row, Some(row.number), interrupt)
    }

    /// Adds an entry of an index; keys ascend.
    pub(crate) fn push_entry(
        &mut self,
        index: usize,
        key: &KeyBuf,
        entry: &[u8],
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        if !self.blame.is_empty() {
            return Ok(());
        }
        self.step(interrupt, |engine, load| {
            engine.load_push_entry(load, index, key, entry, wall_us())
        })?;
        self.hand_over(interrupt)
    }

    /// Notes a bad row of the load. One of the table ends it at once.
    pub(crate) fn refuse(
        &mut self,
        number: Option<u64>,
        error: impl FnOnce(&Load) -> EngineError,
    ) -> Result<(), Error> {
        let load = self.load.as_ref().ok_or(Error::Closed)?;
        let Some(number) = number else {
            return Err(error(load).into());
        };
        self.blame.note(number, || error(load));
        Ok(())
    }

    /// Where rows are pushed as they come, no later one can be the first bad one: fails as soon as there is any.
    pub(crate) fn end_if_refused(&mut self, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        if let Some(mut following) = self.following.take_if(|_| !self.blame.is_empty()) {
            following.cut_short();
            following.finish(self, interrupt)?;
        }
        Ok(self.blame.check()?)
    }

    /// A row of the load refers to this parent, which was found.
    pub(crate) fn note_parent(&mut self, reference: usize, key: &KeyBuf) -> Result<(), Error> {
        let load = self.load.as_mut().ok_or(Error::Closed)?;
        load.note_parent(reference, key);
        Ok(())
    }

    /// The engine's part of it.
    pub(crate) fn load_ref(&self) -> Result<&Load, Error> {
        self.load.as_ref().ok_or(Error::Closed)
    }

    /// Where it loads.
    pub(crate) fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The state that the rows of the load are to be merged with.
    pub(crate) fn base(&self) -> Option<Lsn> {
        self.load.as_ref().and_then(Load::base)
    }

    /// How many rows there are at the base.
    pub(crate) fn note_base_rows(&mut self, rows: u64) {
        if let Some(load) = &mut self.load {
            load.note_base_rows(rows);
        }
    }

    /// There is a row for this key at the base, and in the load too.
    pub(crate) fn note_overlap(&mut self, key: &[u8]) {
        if let Some(load) = &mut self.load {
            load.note_overlap(key);
        }
    }

    /// Blobs that were given to the copies, all of each, and are not referred to yet.
    pub fn blobs_waiting(&self) -> usize {
        self.blobs
    }

    /// Makes the rows appear, durably and all at once.
    ///
    /// # Errors
    /// `LoadConflict` when rows came into the table meanwhile; otherwise as [`BulkLoad::push`]. Nothing appears then, unless it is
    /// [`Error::CommitUnknown`], or [`Error::Interrupted`] when everything was done but for the disk.
    pub fn finish(mut self, interrupt: &dyn Fn() -> bool) -> Result<Commit, Error> {
        if let Some(following) = self.following.take() {
            following.finish(&mut self, interrupt)?;
        }
        self.blame.check()?;
        self.step(interrupt, |engine, load| {
            engine.load_finish(load, wall_us())
        })?;
        self.hand_over(interrupt)?;
        self.parts = None;
        while self.waiting > 0 {
            self.take_stored(true, interrupt)?;
        }
        let commit = self.step(interrupt, |engine, load| engine.load_link(load, wall_us()))?;
        self.cluster.confirm(&commit, interrupt)?;
        self.cluster.parts().storage.loaded();
        Ok(commit)
    }

    /// A step that may find its row to be bad.
    fn step_of_row(
        &mut self,
        number: Option<u64>,
        interrupt: &dyn Fn() -> bool,
        step: impl FnMut(&Engine<InstanceVolume>, &mut Load) -> Result<(), Stop>,
    ) -> Result<(), Error> {
        if let Some(load) = self.load.as_mut().filter(|_| !self.blame.is_empty()) {
            load.only_check();
        }
        match (self.step(interrupt, step), number) {
            // Rows that were sorted have a key each, so these come as the caller has them.
            (Err(Error::Engine(EngineError::LoadRepeat { table, key })), Some(row)) => {
                let other = row.checked_sub(1);
                let duplicate = EngineError::LoadDuplicate {
                    table,
                    key,
                    row,
                    other,
                };
                self.blame.note_numbered(row, || duplicate);
                Ok(())
            }
            (Err(Error::Engine(error)), _) if is_of_row(&error) => self.refuse(number, |_| error),
            (done, _) => done,
        }
    }

    fn step<T>(
        &mut self,
        interrupt: &dyn Fn() -> bool,
        mut step: impl FnMut(&Engine<InstanceVolume>, &mut Load) -> Result<T, Stop>,
    ) -> Result<T, Error> {
        let load = self.load.as_mut().ok_or(Error::Closed)?;
        loop {
            let writer = self.cluster.engine();
            match step(&writer, load) {
                Ok(done) => return Ok(done),
                Err(stop) => self.cluster.settle(&writer, stop, interrupt)?,
            }
        }
    }

    /// Gives the parts that are due to the storing threads, and logs the references to blobs that they have stored.
    fn hand_over(&mut self, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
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
            if interrupt() {
                return Err(Error::Interrupted);
            }
        }
        while self.waiting > 0 && self.take_stored(false, interrupt)? {}
        Ok(())
    }

    /// Takes the answer for one part, and logs the references to the blob that was stored with it; true when there was an answer.
    fn take_stored(&mut self, wait: bool, interrupt: &dyn Fn() -> bool) -> Result<bool, Error> {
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

/// Whether it is the row that is wrong, and the load could go on without it.
fn is_of_row(error: &EngineError) -> bool {
    matches!(
        error,
        EngineError::CheckViolation { .. }
            | EngineError::SqlCall { .. }
            | EngineError::RowTooLarge { .. }
            | EngineError::LoadOrder { .. }
    )
}

/// The one way in which a load is aborted, whatever has ended it. The sweep frees the pages that have a reference, and
/// with them their blobs. The other blobs are discarded.
impl Drop for BulkLoad {
    fn drop(&mut self) {
        self.parts = None;
        self.open.clear();
        let unused = self.load.take().map(|mut load| {
            self.cluster.engine().load_abort(&mut load);
            load.unused_blobs()
        });
        // The threads end with their channel; what they still send must not block them.
        while self.stored.recv().is_ok() {}
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
        let storage = &self.cluster.parts().storage;
        storage.abandon_blobs(unused.unwrap_or_default());
    }
}
