//! The thread that uploads a base, and its paced, verified reads of the nodes' files.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{Builder, JoinHandle};
use std::time::{Duration, Instant};

use aurora_control::backup::driver::Uploaded;
use aurora_control::backup::uploader::{BaseFile, upload_base};
use aurora_store::{BlockCheck, SealedFile, StoreError};

use super::driver::{ClusterDriver, Node};
use crate::error::Error;
use crate::format::manifest::ObjectEntry;
use crate::format::pack::{CHUNK_BYTES, Packed, Packer};
use crate::object_store::{PlaceError, PlaceFault};
use crate::objects::{StepError, at, run};

const THREAD: &str = "aurora-base";
/// How far a base stands back behind everything else that runs: it holds no lock of a commit.
const NICE: i32 = 10;
/// An upload that keeps its pace looks this often whether it is to end.
const STOP_EVERY: Duration = Duration::from_millis(50);

/// The upload of a base. Dropping it stops the upload, and the next base finds what was uploaded.
pub(super) struct BaseJob {
    thread: Option<JoinHandle<Result<Uploaded, StepError>>>,
    stop: Arc<AtomicBool>,
    /// Set before the thread wakes the uploader, which may look before the thread has exited.
    is_done: Arc<AtomicBool>,
}

impl BaseJob {
    pub(super) fn start(
        of: &ClusterDriver,
        files: Vec<BaseFile<Node, SealedFile>>,
    ) -> Result<BaseJob, Error> {
        let (stop, is_done) = (Arc::default(), Arc::<AtomicBool>::default());
        let mut driver = ClusterDriver::new(&of.source, &of.options, &of.place);
        driver.stop = Some(Arc::clone(&stop));
        let ended = is_done.clone();
        let upload = move || {
            // It compresses for minutes, and commits want the same cores. A system that refuses leaves it as it is.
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
    pub(super) fn finished(&mut self) -> Option<Result<Uploaded, StepError>> {
        let is_done = self.is_done.load(Ordering::Acquire);
        let thread = self.thread.take_if(|it| is_done || it.is_finished())?;
        let died = |_| Err(Error::panicked(THREAD).into());
        Some(thread.join().unwrap_or_else(died))
    }
}

impl Drop for BaseJob {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
        // A thread that panicked has been reported on standard error.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// A file on its way, packed piece by piece, no faster than it may.
pub(super) struct FilePieces<'a> {
    driver: &'a ClusterDriver,
    file: &'a SealedFile,
    head: Option<Vec<u8>>,
    packer: Option<Packer>,
    packed: Option<Packed>,
    check: Option<BlockCheck>,
    /// What is wrong with the file, if anything is.
    damage: Option<StoreError>,
    read: u64,
    begun: Instant,
    sent: u64,
}

impl<'a> FilePieces<'a> {
    pub(super) fn new(
        driver: &'a ClusterDriver,
        name: &str,
        file: &'a SealedFile,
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

    /// Packs the file as a whole. A blob goes up in one request, which does not replace what the log has uploaded meanwhile.
    pub(super) fn gather(&mut self, object: &mut Vec<u8>) -> Result<(), PlaceError> {
        while let Some(piece) = self.next()? {
            object.extend_from_slice(&piece);
        }
        Ok(())
    }

    /// The entry of the object, given how its upload went.
    pub(super) fn finish(
        self,
        name: &str,
        node: &Node,
        went: Result<(), PlaceError>,
    ) -> Result<ObjectEntry, StepError> {
        self.driver.count(self.sent);
        if let Some(error) = self.damage {
            node.report(&error);
            let node = node.info().id.0;
            return Err(StepError::Source { node, error });
        }
        went.map_err(at(name))?;
        self.packed.map(Into::into).ok_or_else(|| {
            let detail = "the upload ended before the end of the object";
            at(name)(PlaceError::new(PlaceFault::Unreachable, detail))
        })
    }

    pub(super) fn next(&mut self) -> Result<Option<Vec<u8>>, PlaceError> {
        let piece = self.piece()?;
        self.sent += piece.as_ref().map_or(0, Vec::len) as u64;
        self.keep_pace()?;
        Ok(piece)
    }

    fn piece(&mut self) -> Result<Option<Vec<u8>>, PlaceError> {
        let failed = |error: std::io::Error| {
            PlaceError::new(
                PlaceFault::Unreachable,
                format!("cannot read the file: {error}"),
            )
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
            self.sound(checked)?;
            let packer = self.packer.as_mut();
            return packer
                .map(|packer| packer.chunk(&raw).map_err(failed))
                .transpose();
        }
        let checked = self.check.take().map(BlockCheck::finish);
        self.sound(checked)?;
        let Some(packer) = self.packer.take() else {
            return Ok(None);
        };
        // Whoever has lost the cluster must not replace what its new owner has uploaded.
        let owns = self.driver.source.check_writable();
        owns.map_err(|error| PlaceError::new(PlaceFault::Stopped, error.to_string()))?;
        let (end, packed) = packer.finish();
        self.packed = Some(packed);
        Ok(Some(end))
    }

    /// Ends the upload where the file is damaged: the store then has no such object.
    fn sound(&mut self, checked: Option<Result<(), StoreError>>) -> Result<(), PlaceError> {
        match checked {
            Some(Err(error)) => {
                let told = PlaceError::new(PlaceFault::Stopped, error.to_string());
                self.damage = Some(error);
                Err(told)
            }
            _ => Ok(()),
        }
    }

    /// Waits for as long as what was sent should have taken.
    fn keep_pace(&self) -> Result<(), PlaceError> {
        let bytes_per_s = self.driver.options.bytes_per_s();
        let due = Duration::from_secs_f64(self.sent as f64 / bytes_per_s as f64);
        while let Some(left) = due
            .checked_sub(self.begun.elapsed())
            .filter(|left| !left.is_zero())
        {
            self.check_stop()?;
            std::thread::sleep(left.min(STOP_EVERY));
        }
        self.check_stop()
    }

    fn check_stop(&self) -> Result<(), PlaceError> {
        let stop = self.driver.stop.as_ref();
        match stop.is_some_and(|stop| stop.load(Ordering::Acquire)) {
            true => Err(PlaceError::new(
                PlaceFault::Stopped,
                "the cluster is closing",
            )),
            false => Ok(()),
        }
    }
}
