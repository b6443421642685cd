//! The thread that uploads a base backup, and its rate-limited, verified reads of the nodes' files.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{Builder, JoinHandle};
use std::time::{Duration, Instant};

use aurora_control::backup::driver::Uploaded;
use aurora_control::backup::uploader::{BaseFile, upload_base};
use aurora_store::{BlockCheck, ImmutableFile, StoreError};

use super::driver::{ClusterDriver, Node};
use crate::error::{Error, Result};
use crate::format::manifest::ObjectEntry;
use crate::format::pack::{CHUNK_BYTES, Packer};
use crate::object_store::ObjectStoreError;
use crate::objects::{StepError, StepResult, at, ended_early, run};

const THREAD: &str = "aurora-base";
/// The thread's nice value. A low priority is safe, because the thread holds no lock that a commit needs.
const NICE: i32 = 10;
/// How often a throttled upload checks for cancellation.
const CANCEL_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The upload of a base. Dropping it stops the upload, and the next base reuses the objects already uploaded.
pub(super) struct BaseJob {
    thread: Option<JoinHandle<StepResult<Uploaded>>>,
    stop: Arc<AtomicBool>,
    /// Set just before the thread wakes the uploader. `JoinHandle::is_finished` is not enough, because the uploader may
    /// check before the thread has exited.
    is_done: Arc<AtomicBool>,
}

impl BaseJob {
    pub(super) fn start(
        of: &ClusterDriver,
        files: Vec<BaseFile<Node, ImmutableFile>>,
    ) -> Result<BaseJob> {
        let (stop, is_done) = (Arc::default(), Arc::<AtomicBool>::default());
        let mut driver = ClusterDriver::new(&of.source, &of.options, &of.store);
        driver.stop = Some(Arc::clone(&stop));
        let ended = is_done.clone();
        let upload = move || {
            // Compression runs for minutes and competes with commits for CPU. Lowering the priority is best effort.
            let _ = rustix::process::nice(NICE);
            let done = run(upload_base(&driver, files));
            ended.store(true, Ordering::Release);
            driver.source.state().wake();
            done
        };
        let thread = Builder::new().name(THREAD.into()).spawn(upload);
        let thread = thread.map_err(|source| Error::io(std::path::Path::new(THREAD), source))?;
        Ok(BaseJob {
            thread: Some(thread),
            stop,
            is_done,
        })
    }

    /// Takes the result, once the upload has ended.
    pub(super) fn finished(&mut self) -> Option<StepResult<Uploaded>> {
        let is_done = self.is_done.load(Ordering::Acquire);
        let thread = self.thread.take_if(|it| is_done || it.is_finished())?;
        let died = |_| Err(Error::panicked(THREAD).into());
        Some(thread.join().unwrap_or_else(died))
    }
}

impl Drop for BaseJob {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
        // Ignore the result: the panic hook has already reported any panic on standard error.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Reads, verifies and packs a file chunk by chunk, within the upload rate limit.
pub(super) struct FilePieces<'a> {
    driver: &'a ClusterDriver,
    file: &'a ImmutableFile,
    head: Option<Vec<u8>>,
    packer: Option<Packer>,
    packed: Option<ObjectEntry>,
    check: Option<BlockCheck>,
    /// Corruption found in the file, if any.
    damage: Option<StoreError>,
    read: u64,
    begun: Instant,
    sent: u64,
}

impl<'a> FilePieces<'a> {
    pub(super) fn new(
        driver: &'a ClusterDriver,
        name: &str,
        file: &'a ImmutableFile,
    ) -> FilePieces<'a> {
        let (packer, head) = Packer::new(name, driver.options.key());
        FilePieces {
            driver,
            file,
            head: Some(head),
            packer: Some(packer),
            packed: None,
            check: Some(file.check()),
            damage: None,
            read: 0,
            begun: Instant::now(),
            sent: 0,
        }
    }

    /// Packs the whole file into memory. A blob is uploaded in one create-only request, so that it cannot overwrite the
    /// same blob uploaded concurrently with the log.
    pub(super) fn gather(&mut self, object: &mut Vec<u8>) -> Result<(), ObjectStoreError> {
        while let Some(piece) = self.next()? {
            object.extend_from_slice(&piece);
        }
        Ok(())
    }

    /// Returns the object's manifest entry, or the upload's error. Reports corruption of the file to its node.
    pub(super) fn finish(
        self,
        name: &str,
        node: &Node,
        upload_result: Result<(), ObjectStoreError>,
    ) -> StepResult<ObjectEntry> {
        self.driver.count(self.sent);
        if let Some(error) = self.damage {
            node.report(&error);
            let node = node.info().id.0;
            return Err(StepError::Source { node, error });
        }
        upload_result.map_err(at(name))?;
        self.packed.ok_or_else(|| ended_early(name))
    }

    pub(super) fn next(&mut self) -> Result<Option<Vec<u8>>, ObjectStoreError> {
        let piece = self.piece()?;
        self.sent += piece.as_ref().map_or(0, Vec::len) as u64;
        self.throttle()?;
        Ok(piece)
    }

    fn piece(&mut self) -> Result<Option<Vec<u8>>, ObjectStoreError> {
        let failed = |error: std::io::Error| {
            ObjectStoreError::unreachable(format!("cannot read the file: {error}"))
        };
        if let Some(head) = self.head.take() {
            return Ok(Some(head));
        }
        let left = self.file.bytes - self.read;
        if left > 0 {
            let mut raw = vec![0; left.min(CHUNK_BYTES as u64) as usize];
            self.file
                .file
                .read_exact_at(&mut raw, self.read)
                .map_err(failed)?;
            self.read += raw.len() as u64;
            let checked = self.check.as_mut().map(|check| check.pass(&raw));
            self.abort_if_corrupt(checked)?;
            let packer = self.packer.as_mut();
            return packer
                .map(|packer| packer.chunk(&raw).map_err(failed))
                .transpose();
        }
        let checked = self.check.take().map(BlockCheck::finish);
        self.abort_if_corrupt(checked)?;
        let Some(packer) = self.packer.take() else {
            return Ok(None);
        };
        // A fenced writer must not overwrite objects that the cluster's new owner has uploaded.
        let owns = self.driver.source.check_writable();
        owns.map_err(ObjectStoreError::stopped)?;
        let (end, packed) = packer.finish();
        self.packed = Some(packed);
        Ok(Some(end))
    }

    /// Aborts the upload if the file is corrupt, so that the object is never created.
    fn abort_if_corrupt(
        &mut self,
        checked: Option<Result<(), StoreError>>,
    ) -> Result<(), ObjectStoreError> {
        match checked {
            Some(Err(error)) => {
                let stopped = ObjectStoreError::stopped(&error);
                self.damage = Some(error);
                Err(stopped)
            }
            _ => Ok(()),
        }
    }

    /// Sleeps as long as the rate limit requires.
    fn throttle(&self) -> Result<(), ObjectStoreError> {
        let bytes_per_s = self.driver.options.bytes_per_s();
        let due = Duration::from_secs_f64(self.sent as f64 / bytes_per_s as f64);
        while let Some(left) = due
            .checked_sub(self.begun.elapsed())
            .filter(|left| !left.is_zero())
        {
            self.check_stop()?;
            std::thread::sleep(left.min(CANCEL_POLL_INTERVAL));
        }
        self.check_stop()
    }

    fn check_stop(&self) -> Result<(), ObjectStoreError> {
        let stop = self.driver.stop.as_ref();
        match stop.is_some_and(|stop| stop.load(Ordering::Acquire)) {
            true => Err(ObjectStoreError::stopped("the cluster is closing")),
            false => Ok(()),
        }
    }
}
