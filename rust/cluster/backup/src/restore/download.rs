//! Downloads objects into files, verified and in bounded memory.

use std::collections::VecDeque;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use aurora_store::{Disk, DiskFile, OpenMode};
use ring::digest::{self, SHA256};

use super::catalog::Catalog;
use crate::error::{Error, Result};
use crate::format::manifest::ObjectEntry;
use crate::format::pack::{ChunkEntry, HEAD_BYTES, TAIL_BYTES, Table, Tail, Unpacker, hex};
use crate::objects::{StepError, StepResult, at, check_sha256, read_object};
use crate::task::{THREAD, Task, for_each_parallel};

/// The number of concurrent requests. A remote store is limited by latency, not by bandwidth.
const THREADS: usize = 4;
/// An object up to this size is fetched in one request. A larger one is fetched in parts of about this size.
const PART_BYTES: u64 = 8 << 20;

/// An object, and the files that each get an independent copy of its content.
pub(super) struct DownloadTarget {
    pub(super) object: String,
    pub(super) files: Vec<PathBuf>,
}

/// Runs `work` on the items in parallel. No further item starts after a failure.
pub(super) fn for_each<T: Sync>(
    all: &[T],
    task: &Task,
    work: &(dyn Fn(&T) -> Result<()> + Sync),
) -> Result<()> {
    let has_failed = AtomicBool::new(false);
    for_each_parallel(THREAD, THREADS, all, |one| {
        if has_failed.load(Ordering::Relaxed) {
            return Ok(());
        }
        task.check()?;
        work(one).inspect_err(|_| has_failed.store(true, Ordering::Relaxed))
    })
}

impl DownloadTarget {
    /// Downloads the object into each of its files.
    pub(super) fn download(
        &self,
        disk: &Arc<dyn Disk>,
        catalog: &Catalog,
        task: &Task,
    ) -> Result<()> {
        let failed = |failed: StepError| failed.of(&catalog.options);
        let mut out = MirroredFiles::create(&**disk, &self.files)?;
        let mut content = Content::open(catalog, &self.object, task).map_err(failed)?;
        while let Some(raw) = content.next().map_err(failed)? {
            out.push(&raw)?;
        }
        out.finish()
    }
}

/// Writes the same bytes to several files.
struct MirroredFiles<'a> {
    files: Vec<(&'a Path, Arc<dyn DiskFile>)>,
    at: u64,
}

impl<'a> MirroredFiles<'a> {
    fn create(disk: &dyn Disk, paths: &'a [PathBuf]) -> Result<MirroredFiles<'a>> {
        let create = |path: &'a PathBuf| {
            let file = disk.open(path, OpenMode::Create);
            file.map(|file| (path.as_path(), file))
                .map_err(|source| Error::io(path, source))
        };
        Ok(MirroredFiles {
            files: paths.iter().map(create).collect::<Result<_, _>>()?,
            at: 0,
        })
    }

    fn push(&mut self, bytes: &[u8]) -> Result<()> {
        for (path, file) in &self.files {
            file.write_all_at(bytes, self.at)
                .map_err(|source| Error::io(path, source))?;
        }
        self.at += bytes.len() as u64;
        Ok(())
    }

    fn finish(self) -> Result<()> {
        for (path, file) in self.files {
            file.sync_data().map_err(|source| Error::io(path, source))?;
        }
        Ok(())
    }
}

/// Streams the content of an object. The SHA-256 is verified only at the end. If that fails, the caller must discard
/// every piece that it has received.
pub(super) struct Content<'a> {
    catalog: &'a Catalog,
    name: &'a str,
    entry: &'a ObjectEntry,
    task: &'a Task,
    rest: Remaining,
}

enum Remaining {
    /// A small object, to be fetched in one request.
    Whole,
    Parts(Box<Parts>),
    Nothing,
}

/// The read state of an object that is fetched in parts.
struct Parts {
    tail: Tail,
    table: Table,
    table_bytes: Vec<u8>,
    unpacker: Unpacker,
    sha: digest::Context,
    /// The chunk ranges still to fetch, one for each request.
    next: VecDeque<Range<usize>>,
    /// The stored bytes of the current part. `left` is its chunks that have not been returned yet.
    part_bytes: Vec<u8>,
    left: Range<usize>,
    /// Where the part begins in the object.
    begins: u64,
}

impl<'a> Content<'a> {
    pub(super) fn open(
        catalog: &'a Catalog,
        name: &'a str,
        task: &'a Task,
    ) -> StepResult<Content<'a>> {
        let entry = catalog.entry(name)?;
        let mut content = Content {
            catalog,
            name,
            entry,
            task,
            rest: Remaining::Whole,
        };
        if entry.bytes > PART_BYTES {
            content.rest = Remaining::Parts(Box::new(content.parts()?));
        }
        Ok(content)
    }

    /// The next piece, or `None` once the whole object has been read and verified.
    pub(super) fn next(&mut self) -> StepResult<Option<Vec<u8>>> {
        self.task.check()?;
        match std::mem::replace(&mut self.rest, Remaining::Nothing) {
            Remaining::Nothing => Ok(None),
            Remaining::Whole => {
                let (store, options) = (&*self.catalog.store, &self.catalog.options);
                let raw = read_object(store, options, self.name, Some(self.entry))?;
                self.task.count(self.entry.bytes);
                Ok(Some(raw))
            }
            Remaining::Parts(mut parts) => {
                if parts.left.is_empty() {
                    let Some(next) = parts.next.pop_front() else {
                        return self.check(*parts).map(|()| None);
                    };
                    self.fetch(&mut parts, next)?;
                }
                let raw = self.chunk(&mut parts)?;
                self.rest = Remaining::Parts(parts);
                Ok(Some(raw))
            }
        }
    }

    fn parts(&self) -> StepResult<Parts> {
        let damaged = |damage| StepError::damaged(self.name, damage);
        let size = self.entry.bytes;
        let stored_size = self.catalog.store.size(self.name).map_err(at(self.name))?;
        if stored_size != Some(size) {
            let got = stored_size.map_or("no such object".into(), |got| format!("{got} bytes"));
            return Err(StepError::mismatch(self.name, format!("{size} bytes"), got));
        }
        let tail = self.range(size - TAIL_BYTES as u64..size)?;
        let tail = Tail::read(&tail, size).map_err(damaged)?;
        let table_bytes = self.range(tail.table_at(size))?;
        let table = Table::read(&table_bytes, &tail, size).map_err(damaged)?;
        let head = self.range(0..HEAD_BYTES as u64)?;
        let unpacker = Unpacker::read(&head, self.name, self.catalog.options.key());
        let mut sha = digest::Context::new(&SHA256);
        sha.update(&head);
        Ok(Parts {
            next: parts(&table.0),
            unpacker: unpacker.map_err(damaged)?,
            tail,
            table,
            table_bytes,
            sha,
            part_bytes: Vec::new(),
            left: 0..0,
            begins: 0,
        })
    }

    fn fetch(&self, parts: &mut Parts, next: Range<usize>) -> StepResult<()> {
        let (first, last) = (parts.table.0[next.start], parts.table.0[next.end - 1]);
        parts.begins = first.at;
        parts.part_bytes = self.range(first.at..last.at + u64::from(last.stored))?;
        parts.sha.update(&parts.part_bytes);
        parts.left = next;
        self.task.count(parts.part_bytes.len() as u64);
        Ok(())
    }

    fn chunk(&self, parts: &mut Parts) -> StepResult<Vec<u8>> {
        let number = parts.left.start;
        parts.left.start += 1;
        let chunk = parts.table.0[number];
        let from = (chunk.at - parts.begins) as usize;
        let stored = parts.part_bytes[from..from + chunk.stored as usize].to_vec();
        let raw = parts.unpacker.chunk(number as u32, &chunk, stored);
        raw.map_err(|damage| StepError::damaged(self.name, damage))
    }

    fn check(&self, parts: Parts) -> StepResult<()> {
        let mut sha = parts.sha;
        sha.update(&parts.table_bytes);
        let got = hex(sha.finish().as_ref());
        check_sha256(self.name, &self.entry.sha256, &got)?;
        check_sha256(self.name, &parts.tail.sha256, &got)?;
        match parts.tail.raw == self.entry.raw {
            true => Ok(()),
            false => {
                let expected = format!("{} raw bytes", self.entry.raw);
                Err(StepError::mismatch(self.name, expected, parts.tail.raw))
            }
        }
    }

    fn range(&self, range: Range<u64>) -> StepResult<Vec<u8>> {
        let bytes = self.catalog.store.get_range(self.name, range);
        bytes.map_err(at(self.name))
    }
}

/// Groups consecutive chunks into requests of about [`PART_BYTES`].
fn parts(chunks: &[ChunkEntry]) -> VecDeque<Range<usize>> {
    let mut parts: VecDeque<Range<usize>> = VecDeque::new();
    let mut bytes = 0;
    for (index, chunk) in chunks.iter().enumerate() {
        let stored = u64::from(chunk.stored);
        match parts.back_mut() {
            Some(part) if bytes + stored <= PART_BYTES => {
                part.end = index + 1;
                bytes += stored;
            }
            _ => {
                parts.push_back(index..index + 1);
                bytes = stored;
            }
        }
    }
    parts
}
