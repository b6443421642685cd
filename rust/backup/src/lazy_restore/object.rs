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
use crate::format::pack::{Damaged, TAIL_BYTES, Tail};
use crate::object_store::{ObjectPlace, PlaceFault};
use crate::objects::{StepError, at, read_object};
use crate::options::BackupOptions;
use crate::redact::redact;

/// An object up to here is asked for at once, which also tells whether its SHA-256 is right.
pub(super) const WHOLE_BYTES: u64 = 512 << 10;
/// Of a larger one, so much of each end comes with its table: the footers of a layer are there then.
const END_BYTES: u64 = WHOLE_BYTES / 2;
/// What to do about an object that is not there any more.
const GONE: &str = "it was deleted, either externally or by the backup's garbage collection, which keeps unneeded \
                    objects for an hour; restore the same point in time again, into another directory";

/// Why an object does not come.
#[derive(Debug)]
pub(super) enum FetchError {
    /// The store.
    Store(Box<StepError>),
    /// The disk that it should go to.
    Disk(PathBuf, io::Error),
    /// The disk of one node, where others have it.
    Copy(PathBuf, io::Error),
}

impl From<StepError> for FetchError {
    fn from(failed: StepError) -> FetchError {
        FetchError::Store(Box::new(failed))
    }
}

impl FetchError {
    /// Whether it is this one object, and others may come.
    pub(super) fn is_of_object(&self) -> bool {
        let failed = match self {
            FetchError::Store(failed) => failed,
            FetchError::Disk(..) => return false,
            FetchError::Copy(..) => return true,
        };
        matches!(**failed, StepError::Damaged { .. }) || is_gone(failed)
    }

    pub(super) fn detail(&self) -> String {
        match self {
            FetchError::Store(failed) if is_gone(failed) => redact(&format!("{failed}: {GONE}")),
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
                url: url.into(),
                detail: self.detail(),
            },
        }
    }
}

fn is_gone(failed: &StepError) -> bool {
    matches!(failed, StepError::Place { error, .. } if error.what == PlaceFault::NotFound)
}

/// Where objects come from. Nobody asks there before something is needed: what is here can be read without it.
#[derive(Debug)]
pub(super) struct Source {
    place: Mutex<Option<Arc<dyn ObjectPlace>>>,
    stopped: AtomicBool,
    pub(super) options: BackupOptions,
}

impl Source {
    pub(super) fn new(options: BackupOptions) -> Source {
        Source {
            place: Mutex::new(None),
            stopped: AtomicBool::new(false),
            options,
        }
    }

    fn place(&self) -> Result<Arc<dyn ObjectPlace>, StepError> {
        let mut place = self.place.lock();
        if self.stopped.load(Ordering::Acquire) {
            return Err(StepError::Other(Error::Closed));
        }
        if let Some(place) = &*place {
            return Ok(place.clone());
        }
        let connected = self.options.patient_place(false)?;
        // A failed read discards nothing here, so the reader is told and may retry.
        connected.report_network_errors();
        Ok(place.insert(connected).clone())
    }

    /// Ends what is under way and refuses what comes.
    pub(super) fn stop(&self) {
        let place = self.place.lock();
        self.stopped.store(true, Ordering::Release);
        if let Some(place) = &*place {
            place.stop();
        }
    }
}

/// What has come of an object, and what is being fetched by somebody.
struct Here {
    spans: Spans,
    under_way: Vec<Range<usize>>,
}

/// What a reader of an object is to do.
pub(super) enum Turn {
    /// Nothing: it is here.
    Read,
    /// Fetch these chunks, and say when that has ended.
    Fetch(Range<usize>),
}

/// An object on its way.
pub(super) struct PendingObject {
    pub(super) name: String,
    pub(super) entry: ObjectEntry,
    /// Its file, below the directory of a node.
    pub(super) file: PathBuf,
    /// What an earlier process has fetched.
    pub(super) earlier: Spans,
    index: Mutex<Option<Arc<Index>>>,
    here: Mutex<Here>,
    changed: Condvar,
    /// Whether all of it was read, and was what it should be.
    sound: AtomicBool,
    whole: AtomicBool,
    /// Whether bytes have come that are not known to be on disk.
    pub(super) fresh: AtomicBool,
}

impl std::fmt::Debug for PendingObject {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PendingObject({})", self.name)
    }
}

impl PendingObject {
    pub(super) fn new(object: PlanObject) -> PendingObject {
        let spans = object.spans();
        let whole = spans.covers(&(0..object.entry.raw));
        PendingObject {
            name: object.name,
            entry: object.entry,
            file: object.file,
            earlier: spans.clone(),
            index: Mutex::new(None),
            here: Mutex::new(Here {
                spans,
                under_way: Vec::new(),
            }),
            changed: Condvar::new(),
            sound: AtomicBool::new(whole),
            whole: AtomicBool::new(whole),
            fresh: AtomicBool::new(false),
        }
    }

    /// Whether everything of it was read and found right: nothing of it is asked for any more.
    pub(super) fn is_sound(&self) -> bool {
        self.sound.load(Ordering::Acquire)
    }

    pub(super) fn set_sound(&self) {
        self.sound.store(true, Ordering::Release);
    }

    /// Whether it is sound and in the files of all nodes: from then on these are files like others.
    pub(super) fn is_whole(&self) -> bool {
        self.whole.load(Ordering::Acquire)
    }

    pub(super) fn set_whole(&self) {
        self.whole.store(true, Ordering::Release);
    }

    pub(super) fn has(&self, range: &Range<u64>) -> bool {
        self.here.lock().spans.covers(range)
    }

    pub(super) fn spans(&self) -> Spans {
        self.here.lock().spans.clone()
    }

    pub(super) fn bytes_here(&self) -> u64 {
        self.here.lock().spans.bytes()
    }

    /// These bytes are in the files of all nodes.
    pub(super) fn came(&self, range: Range<u64>) {
        // First: whoever finds them here and writes that down finds out that they are to be synced.
        self.fresh.store(true, Ordering::Release);
        self.here.lock().spans.insert(range);
        self.changed.notify_all();
    }

    /// What a reader of this range does next; waits while others fetch what it lacks.
    pub(super) fn turn(&self, index: &Index, wanted: &Range<u64>) -> Turn {
        let mut here = self.here.lock();
        loop {
            if here.spans.covers(wanted) {
                return Turn::Read;
            }
            let all = index.chunks(wanted);
            let free = |chunk: &usize| {
                let lacks = !here.spans.covers(&index.raw(&(*chunk..chunk + 1)));
                lacks && !here.under_way.iter().any(|others| others.contains(chunk))
            };
            if let Some(first) = all.clone().find(free) {
                let end = (first..all.end).find(|chunk| !free(chunk));
                let part = index.part(first, end.unwrap_or(all.end));
                here.under_way.push(part.clone());
                return Turn::Fetch(part);
            }
            self.changed.wait(&mut here);
        }
    }

    /// A fetch has ended, whether they have come or not.
    pub(super) fn ended(&self, chunks: &Range<usize>) {
        let mut here = self.here.lock();
        here.under_way.retain(|others| others != chunks);
        drop(here);
        self.changed.notify_all();
    }

    /// All of an object that is small, checked.
    pub(super) fn whole_content(&self, source: &Source) -> Result<Vec<u8>, StepError> {
        let (place, options) = (source.place()?, &source.options);
        twice(|| read_object(&*place, options, &self.name, Some(&self.entry)))
    }

    /// Its index, and what came with it.
    pub(super) fn index(&self, source: &Source) -> Result<(Arc<Index>, Pieces), StepError> {
        let known = self.index.lock().clone();
        if let Some(index) = known {
            return Ok((index, Vec::new()));
        }
        // Not under the lock: a reader must not wait for the background, which may be waiting for the store.
        let (index, pieces) = twice(|| self.read_index(source))?;
        let index = self.index.lock().get_or_insert(Arc::new(index)).clone();
        Ok((index, pieces))
    }

    fn read_index(&self, source: &Source) -> Result<(Index, Pieces), StepError> {
        let damaged = |damage| self.damaged(damage);
        let size = self.entry.bytes;
        let back_at = size.saturating_sub(END_BYTES);
        let back = self.range(source, back_at..size);
        let back = back.map_err(|failed| self.why(source, failed))?;
        let tail = &back[back.len().saturating_sub(TAIL_BYTES)..];
        let tail = Tail::read(tail, size).map_err(damaged);
        let tail = tail.map_err(|failed| self.why(source, failed))?;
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

    /// Whether it is the object that the manifest speaks of.
    fn check(&self, tail: &Tail) -> Result<(), StepError> {
        let expected = (&self.entry.sha256, self.entry.raw);
        match expected == (&tail.sha256, tail.raw) {
            true => Ok(()),
            false => Err(self.differs(
                format!("sha-256 {}, {} raw bytes", expected.0, expected.1),
                format!("sha-256 {}, {} raw bytes", tail.sha256, tail.raw),
            )),
        }
    }

    /// What cannot be read of an object may be one of another length.
    fn why(&self, source: &Source, failed: StepError) -> StepError {
        let size = source.place().map(|place| place.size(&self.name));
        match size {
            Ok(Ok(Some(size))) if size != self.entry.bytes => self.differs(
                format!("{} bytes", self.entry.bytes),
                format!("{size} bytes"),
            ),
            _ => failed,
        }
    }

    /// The stored bytes of some chunks, and their content.
    pub(super) fn fetch(
        &self,
        source: &Source,
        index: &Index,
        chunks: &Range<usize>,
    ) -> Result<(Vec<u8>, Vec<u8>), StepError> {
        twice(|| {
            let stored = self.range(source, index.stored(chunks))?;
            let raw = index.unpack(chunks, &stored);
            let raw = raw.map_err(|damage| self.damaged(damage))?;
            Ok((stored, raw))
        })
    }

    fn range(&self, source: &Source, range: Range<u64>) -> Result<Vec<u8>, StepError> {
        let bytes = source.place()?.get_range(&self.name, range);
        bytes.map_err(at(&self.name))
    }

    pub(super) fn differs(&self, expected: String, got: String) -> StepError {
        let at = 0;
        self.damaged(Damaged { at, expected, got })
    }

    fn damaged(&self, damage: Damaged) -> StepError {
        StepError::Damaged {
            name: self.name.clone(),
            damage,
        }
    }
}

/// What arrives damaged is asked for once more: the way may have been it, and not the object.
fn twice<T>(ask: impl Fn() -> Result<T, StepError>) -> Result<T, StepError> {
    match ask() {
        Err(StepError::Damaged { .. }) => ask(),
        answered => answered,
    }
}
