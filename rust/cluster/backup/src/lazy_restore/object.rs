//! One object being downloaded into every node's file, in chunks and in any order.

use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Condvar, Mutex};

use super::index::{Index, Pieces};
use super::plan::PlanObject;
use super::spans::Spans;
use crate::error::Error;
use crate::format::manifest::ObjectEntry;
use crate::format::pack::{TAIL_BYTES, Tail};
use crate::object_store::{BackupStore, ObjectStoreFault};
use crate::objects::{StepError, StepResult, at, read_object};
use crate::options::BackupOptions;
use crate::redact::redact;

/// An object up to this size is fetched in one request, which also verifies its SHA-256.
pub(super) const WHOLE_BYTES: u64 = 512 << 10;
/// The bytes fetched from each end of a larger object along with its chunk table. They include a layer's footers.
const END_BYTES: u64 = WHOLE_BYTES / 2;
/// The advice in the error for a deleted object.
const DELETED_HINT: &str = "it was deleted, either externally or by the backup's garbage collection, which keeps \
                    unneeded objects for an hour; restore the same point in time again, into another directory";

/// Why a download failed.
#[derive(Debug)]
pub(super) enum FetchError {
    /// Reading from the object store failed.
    Store(Box<StepError>),
    /// Writing failed on too many nodes.
    Disk(PathBuf, io::Error),
    /// Repairing one node's file from another node failed.
    Copy(PathBuf, io::Error),
}

impl From<StepError> for FetchError {
    fn from(failed: StepError) -> FetchError {
        FetchError::Store(Box::new(failed))
    }
}

impl FetchError {
    /// Whether the failure affects only this object, so that other downloads can continue.
    pub(super) fn affects_one_object(&self) -> bool {
        let failed = match self {
            FetchError::Store(failed) => failed,
            FetchError::Disk(..) => return false,
            FetchError::Copy(..) => return true,
        };
        matches!(**failed, StepError::Damaged { .. }) || is_not_found(failed)
    }

    pub(super) fn detail(&self) -> String {
        match self {
            FetchError::Store(failed) if is_not_found(failed) => {
                redact(&format!("{failed}: {DELETED_HINT}"))
            }
            FetchError::Store(failed) => redact(&failed.to_string()),
            FetchError::Disk(path, error) | FetchError::Copy(path, error) => {
                format!("{}: {error}", path.display())
            }
        }
    }

    pub(super) fn into_error(self, url: &str) -> Error {
        match self {
            FetchError::Disk(path, source) | FetchError::Copy(path, source) => {
                Error::io(&path, source)
            }
            FetchError::Store(_) => Error::Incomplete {
                url: redact(url),
                detail: self.detail(),
            },
        }
    }
}

fn is_not_found(failed: &StepError) -> bool {
    matches!(failed, StepError::ObjectStore { error, .. } if error.what == ObjectStoreFault::NotFound)
}

/// The object store of a restore. It is connected on first use, so restored data stays readable without it.
#[derive(Debug)]
pub(super) struct Source {
    store: Mutex<Option<Arc<dyn BackupStore>>>,
    stopped: AtomicBool,
    pub(super) options: BackupOptions,
}

impl Source {
    pub(super) fn new(options: BackupOptions) -> Source {
        Source {
            store: Mutex::new(None),
            stopped: AtomicBool::new(false),
            options,
        }
    }

    fn open_store(&self) -> StepResult<Arc<dyn BackupStore>> {
        let mut store = self.store.lock();
        if self.stopped.load(Ordering::Acquire) {
            return Err(StepError::Other(Error::Closed));
        }
        if let Some(store) = &*store {
            return Ok(store.clone());
        }
        let connected = self.options.open_store_with_long_retries(false)?;
        // A failed read loses no work here, so report the error promptly and let the reader retry.
        connected.report_network_errors();
        Ok(store.insert(connected).clone())
    }

    /// Cancels the running requests and rejects new ones.
    pub(super) fn stop(&self) {
        let store = self.store.lock();
        self.stopped.store(true, Ordering::Release);
        if let Some(store) = &*store {
            store.stop();
        }
    }
}

/// The downloaded byte ranges of an object, and the chunks being fetched.
struct DownloadState {
    spans: Spans,
    in_flight: Vec<Range<usize>>,
}

/// The next action of a thread that needs a range of an object.
pub(super) enum ReadAction {
    /// The range is present and can be read.
    Read,
    /// Fetch these chunks, then call [`PendingObject::release_claim`].
    Fetch(Range<usize>),
}

/// The download state of one object.
pub(super) struct PendingObject {
    pub(super) name: String,
    pub(super) entry: ObjectEntry,
    /// The object's file, relative to a node's directory.
    pub(super) file: PathBuf,
    /// The ranges that an earlier process downloaded.
    pub(super) earlier: Spans,
    index: Mutex<Option<Arc<Index>>>,
    download: Mutex<DownloadState>,
    changed: Condvar,
    /// Whether the whole object has been downloaded and verified.
    verified: AtomicBool,
    /// Whether the last complete download had the wrong SHA-256.
    pub(super) has_wrong_digest: AtomicBool,
    restored: AtomicBool,
    /// Whether bytes were written since the last sync.
    pub(super) needs_sync: AtomicBool,
}

impl std::fmt::Debug for PendingObject {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PendingObject({})", self.name)
    }
}

impl PendingObject {
    pub(super) fn new(object: PlanObject) -> PendingObject {
        let spans = object.spans();
        let restored = spans.covers(&(0..object.entry.raw));
        PendingObject {
            name: object.name,
            entry: object.entry,
            file: object.file,
            earlier: spans.clone(),
            index: Mutex::new(None),
            download: Mutex::new(DownloadState {
                spans,
                in_flight: Vec::new(),
            }),
            changed: Condvar::new(),
            verified: AtomicBool::new(restored),
            has_wrong_digest: AtomicBool::new(false),
            restored: AtomicBool::new(restored),
            needs_sync: AtomicBool::new(false),
        }
    }

    /// Whether the whole object has been downloaded and verified, so that it needs no more requests.
    pub(super) fn is_verified(&self) -> bool {
        self.verified.load(Ordering::Acquire)
    }

    pub(super) fn set_verified(&self) {
        self.verified.store(true, Ordering::Release);
    }

    /// Whether the object is verified and complete on every node. Its files are then ordinary files.
    pub(super) fn is_restored(&self) -> bool {
        self.restored.load(Ordering::Acquire)
    }

    pub(super) fn set_restored(&self) {
        self.restored.store(true, Ordering::Release);
    }

    pub(super) fn has(&self, range: &Range<u64>) -> bool {
        self.download.lock().spans.covers(range)
    }

    pub(super) fn spans(&self) -> Spans {
        self.download.lock().spans.clone()
    }

    pub(super) fn bytes_present(&self) -> u64 {
        self.download.lock().spans.bytes()
    }

    /// Marks a range as written to the nodes' files, and wakes the waiting readers.
    pub(super) fn mark_present(&self, range: Range<u64>) {
        // Set the flag first, so that `LazyRestore::save` cannot record the range as durable without syncing the files.
        self.needs_sync.store(true, Ordering::Release);
        self.download.lock().spans.insert(range);
        self.changed.notify_all();
    }

    /// Claims the next missing chunks of a range for the caller to fetch. Blocks while other threads are fetching all
    /// the missing ones.
    ///
    /// ```text
    /// chunk   0        1        2        3          4
    /// state   present  missing  missing  in flight  missing
    /// a reader of all five gets Fetch(1..3), then Fetch(4..5), then waits for chunk 3, then gets Read
    /// ```
    pub(super) fn next_action(&self, index: &Index, wanted: &Range<u64>) -> ReadAction {
        let mut download = self.download.lock();
        loop {
            if download.spans.covers(wanted) {
                return ReadAction::Read;
            }
            let all = index.chunks(wanted);
            let is_unclaimed = |chunk: &usize| {
                let is_missing = !download.spans.covers(&index.raw(&(*chunk..chunk + 1)));
                is_missing
                    && !download
                        .in_flight
                        .iter()
                        .any(|others| others.contains(chunk))
            };
            if let Some(first) = all.clone().find(is_unclaimed) {
                let end = (first..all.end).find(|chunk| !is_unclaimed(chunk));
                let part = index.part(first, end.unwrap_or(all.end));
                download.in_flight.push(part.clone());
                return ReadAction::Fetch(part);
            }
            self.changed.wait(&mut download);
        }
    }

    /// Releases the claim on these chunks, whether or not their fetch succeeded.
    pub(super) fn release_claim(&self, chunks: &Range<usize>) {
        let mut download = self.download.lock();
        download.in_flight.retain(|others| others != chunks);
        drop(download);
        self.changed.notify_all();
    }

    /// Downloads and verifies a small object in one request.
    pub(super) fn whole_content(&self, source: &Source) -> StepResult<Vec<u8>> {
        let (store, options) = (source.open_store()?, &source.options);
        retry_if_corrupt(|| read_object(&*store, options, &self.name, Some(&self.entry)))
    }

    /// Returns the chunk index, fetching it on first use, and any content that was fetched with it.
    pub(super) fn index(&self, source: &Source) -> StepResult<(Arc<Index>, Pieces)> {
        let known = self.index.lock().clone();
        if let Some(index) = known {
            return Ok((index, Vec::new()));
        }
        // Fetch without the lock: a reader must not block behind a background thread that is waiting for the store.
        let (index, pieces) = retry_if_corrupt(|| self.read_index(source))?;
        let index = self.index.lock().get_or_insert(Arc::new(index)).clone();
        Ok((index, pieces))
    }

    fn read_index(&self, source: &Source) -> StepResult<(Index, Pieces)> {
        let damaged = |damage| StepError::damaged(&self.name, damage);
        let size = self.entry.bytes;
        let back_at = size.saturating_sub(END_BYTES);
        let back = self.range(source, back_at..size);
        let back = back.map_err(|failed| self.explain_failure(source, failed))?;
        let tail = &back[back.len().saturating_sub(TAIL_BYTES)..];
        let tail = Tail::read(tail, size).map_err(damaged);
        let tail = tail.map_err(|failed| self.explain_failure(source, failed))?;
        self.check(&tail)?;
        let table_at = tail.table_at(size);
        let table = match table_at.start.checked_sub(back_at) {
            Some(from) => back[from as usize..][..tail.table_bytes() as usize].to_vec(),
            None => self.range(source, table_at.clone())?,
        };
        let front = self.range(source, 0..END_BYTES.min(table_at.start))?;
        let (name, key) = (&self.name, source.options.key());
        let index = Index::read(name, key, (&front, table, &tail), size).map_err(damaged)?;
        let mut pieces = index.pieces(0, &front).map_err(damaged)?;
        pieces.extend(index.pieces(back_at, &back).map_err(damaged)?);
        Ok((index, pieces))
    }

    /// Checks the trailer's digest and size against the manifest.
    fn check(&self, tail: &Tail) -> StepResult<()> {
        let expected = (&self.entry.sha256, self.entry.raw);
        match expected == (&tail.sha256, tail.raw) {
            true => Ok(()),
            false => Err(StepError::mismatch(
                &self.name,
                format!("sha-256 {}, {} raw bytes", expected.0, expected.1),
                format!("sha-256 {}, {} raw bytes", tail.sha256, tail.raw),
            )),
        }
    }

    /// Replaces a read error with a clearer one if the object's size differs from the manifest's.
    fn explain_failure(&self, source: &Source, failed: StepError) -> StepError {
        let size = source.open_store().map(|store| store.size(&self.name));
        match size {
            Ok(Ok(Some(size))) if size != self.entry.bytes => StepError::mismatch(
                &self.name,
                format!("{} bytes", self.entry.bytes),
                format!("{size} bytes"),
            ),
            _ => failed,
        }
    }

    /// Downloads chunks. Returns their stored bytes and their unpacked content.
    pub(super) fn fetch(
        &self,
        source: &Source,
        index: &Index,
        chunks: &Range<usize>,
    ) -> StepResult<(Vec<u8>, Vec<u8>)> {
        retry_if_corrupt(|| {
            let stored = self.range(source, index.stored(chunks))?;
            let raw = index.unpack(chunks, &stored);
            let raw = raw.map_err(|damage| StepError::damaged(&self.name, damage))?;
            Ok((stored, raw))
        })
    }

    fn range(&self, source: &Source, range: Range<u64>) -> StepResult<Vec<u8>> {
        let bytes = source.open_store()?.get_range(&self.name, range);
        bytes.map_err(at(&self.name))
    }
}

/// Retries a request once if its data is corrupt, because the corruption may have happened in transit.
fn retry_if_corrupt<T>(request: impl Fn() -> StepResult<T>) -> StepResult<T> {
    match request() {
        Err(StepError::Damaged { .. }) => request(),
        answered => answered,
    }
}
