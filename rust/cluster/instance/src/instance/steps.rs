//! Runs engine steps to completion: services their page, space, LSN and lock requests.

use std::cell::RefCell;
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};

use aurora_engine::{Attempt, Engine, EngineError, OverflowReader, Stop, SweepProgress};
use aurora_os::error::{AtPath, Error, Result};
use aurora_os::util::clock::wall_us;
use aurora_os::util::helpers::spawn_named;
use aurora_os::util::interrupt::check_interrupt;
use aurora_page::{Lsn, OverflowRef, Page, PageId};
use aurora_proto::{Refused, Volume};
use aurora_volume::storage::growth::{is_recent, segments_max};
use parking_lot::MutexGuard;

use crate::instance::Instance;
use crate::instance::lock_wait::LOCK_TIMEOUT_DEFAULT;
use crate::instance::set::Instances;
use crate::instance::volume::InstanceVolume;

/// How often a caller polls its interrupt while it waits for a page of a lazy restore.
const INTERRUPT_EVERY: Duration = Duration::from_millis(50);
/// How long a step waits under back-pressure before it asks again.
const PRESSURE_WAIT: Duration = Duration::from_millis(2);
/// A large commit logs its records in several stages, and other commits may have to wait for it. If it logs no stage
/// for this long, it is restarted, so that a waiting commit can proceed.
const STAGE_WAIT_MAX: Duration = Duration::from_secs(3);

fn wait_for_large_commit(instance: &Instance, interrupt: &dyn Fn() -> bool) -> Result<()> {
    let mut progress: Option<(Lsn, Instant)> = None;
    while let Some(staged_to) = instance.wait_for_large_commit() {
        check_interrupt(interrupt)?;
        match progress.filter(|(known, _)| *known == staged_to) {
            // While the large commit's last logged stage is not durable, just wait. Restarting it would not help,
            // because the waiter's commit would queue behind that stage in the log.
            _ if instance.volume().vdl() < staged_to => std::thread::sleep(PRESSURE_WAIT),
            None => progress = Some((staged_to, Instant::now())),
            Some((_, since)) if since.elapsed() > STAGE_WAIT_MAX => {
                instance.restart_large_commit(staged_to)
            }
            Some(_) => std::thread::sleep(PRESSURE_WAIT),
        }
    }
    Ok(())
}

/// Services [`Stop::Yield`]. While the instance is held, an immediate retry would only spin.
#[inline]
pub fn yield_step(instance: &Instance, interrupt: &dyn Fn() -> bool) -> Result<()> {
    if instance.is_held() {
        std::thread::sleep(std::time::Duration::from_millis(1));
    }
    check_interrupt(interrupt)
}

impl Instances {
    /// Repeats `step` on the writer until it finishes, and services each request on which it stops.
    pub fn run<T>(
        &self,
        interrupt: &dyn Fn() -> bool,
        mut step: impl FnMut(&Engine<InstanceVolume>) -> Attempt<T>,
    ) -> Result<T> {
        loop {
            let (seen, writer) = (self.volume.segments(), self.writer());
            match step(&writer) {
                Ok(done) => return Ok(done),
                Err(stop) => self.settle(&writer, at_writer(stop), seen, interrupt)?,
            }
            check_interrupt(interrupt)?;
        }
    }

    /// Runs an engine step for background work. Only a close interrupts it.
    pub fn serve<T>(&self, step: impl FnMut(&Engine<InstanceVolume>) -> Attempt<T>) -> Result<T> {
        let done = self.run(&|| self.storage.is_closed(), step);
        done.map_err(|error| match error {
            // A close is the only possible interrupt.
            Error::Interrupted => Error::Closed,
            error => error,
        })
    }

    /// Reads an overflow value as of `at`, for a scan.
    pub(crate) fn read_long(&self, reference: OverflowRef, at: Lsn) -> Result<Vec<u8>> {
        let mut reader = OverflowReader::new(reference, at);
        self.serve(|engine| engine.resume_overflow_read(&mut reader))
    }

    /// Services the request on which a step has stopped. `seen` is the volume's segment count before the step, which
    /// shows whether another thread has grown the volume since.
    pub fn settle(
        &self,
        instance: &Instance,
        stop: Stop,
        seen: u64,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<()> {
        match stop {
            Stop::NeedPage { page, at }
                if self.prefetcher.wait_if_prefetching(instance, page, at) =>
            {
                Ok(())
            }
            Stop::NeedPage { page, at } => {
                // Read the timeline before the fetch. If it changes meanwhile, the page is dropped and requested again.
                let branch = instance.branch();
                let found = self.fetch(page, at, interrupt)?;
                self.resize_scan_cache();
                Ok(instance.install_of(branch, page, found, at)?)
            }
            Stop::NeedSegment => self.grow(seen, interrupt),
            Stop::NeedFeatureLevel => {
                // If the feature level cannot be raised, for example because etcd is down, do not fail the commit. It
                // then logs its changes separately, instead of combining those of one leaf into a single record.
                let key = aurora_proto::Manifest::COMBINED_RECORDS_KEY;
                instance.allow_combined_records(self.storage.record_feature(key).is_ok());
                Ok(())
            }
            Stop::NeedResults(results) => {
                while results.compute_next() {
                    check_interrupt(interrupt)?;
                }
                Ok(())
            }
            Stop::WaitCommit => wait_for_large_commit(instance, interrupt),
            Stop::WaitSpilledCommit(id) => {
                // Stop waiting if the writer has crashed or been demoted, because its spilled commit then no longer
                // blocks other commits.
                while instance.is_writer() && instance.is_committing(id) {
                    check_interrupt(interrupt)?;
                    std::thread::sleep(PRESSURE_WAIT);
                }
                Ok(())
            }
            Stop::StoreBlobs(id) => (instance.upload_of(id)).map_or(Ok(()), |upload| {
                self.storage.store_commit_pages(&upload, interrupt)
            }),
            Stop::Yield => yield_step(instance, interrupt),
            Stop::NeedAutoValues { .. } => {
                Err(Error::corrupt("the owner's engine acted as a follower"))
            }
            Stop::WaitLsn(lsn) if instance.is_writer() => self.volume.wait(lsn, interrupt),
            Stop::WaitLsn(lsn) => {
                self.volume.wait(lsn, interrupt)?;
                instance.wait_until_visible(lsn, None, interrupt)
            }
            Stop::WaitLock(wait) => self.wait_lock(&wait, Some(LOCK_TIMEOUT_DEFAULT), interrupt),
            Stop::Failed(error)
                if matches!(*error, EngineError::WriterMoved { .. })
                    && !(instance.is_writer() && instance.id == self.writer().id) =>
            {
                self.wait_writer(*error, interrupt)
            }
            Stop::Failed(error) => self.failed(*error, interrupt),
        }
    }

    /// Fetches a page from storage. During a lazy restore, the fetch may hang on the object store, so it runs on
    /// another thread and the caller stays interruptible.
    fn fetch(&self, page: PageId, at: Lsn, interrupt: &dyn Fn() -> bool) -> Result<Page> {
        if !self.storage.is_restoring() {
            return self.storage.fetcher.page(&self.volume, page, at);
        }
        let (fetcher, volume) = (self.storage.fetcher.clone(), self.volume.clone());
        let (done, answer) = std::sync::mpsc::channel();
        let body = move || {
            // Ignore a failed send: an interrupted caller has dropped the receiver.
            let _ = done.send(fetcher.page(&volume, page, at));
        };
        spawn_named("aurora-fetch", body).at_path(&self.storage.dir)?;
        loop {
            match answer.recv_timeout(INTERRUPT_EVERY) {
                Ok(found) => return found,
                Err(RecvTimeoutError::Timeout) if interrupt() => return Err(Error::Interrupted),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    return Err(Error::corrupt(format!(
                        "the thread that read page {page} panicked"
                    )));
                }
            }
        }
    }

    /// Handles an engine error. One that depends on another transaction's row is raised only once that row is durable
    /// [15]. Under back-pressure, waits and lets the step retry.
    fn failed(&self, error: EngineError, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let depends_on_lsn = error.depends_on_lsn();
        match error {
            _ if !self.volume.is_durable_in_timeline(depends_on_lsn) => {
                self.volume.wait(
                    depends_on_lsn.min(self.volume.last_assigned_lsn()),
                    interrupt,
                )?;
                Err(error.into())
            }
            EngineError::Volume(Refused::BackPressure { vdl, .. }) => {
                let relieved = self.volume.wait_past(vdl, PRESSURE_WAIT, interrupt);
                self.storage.background.wake();
                relieved
            }
            // Prefer the underlying failure, which is more informative.
            EngineError::Volume(Refused::QuorumLost { .. }) => Err(self
                .volume
                .check()
                .err()
                .unwrap_or_else(|| self.volume.quorum_lost())),
            EngineError::Volume(Refused::Fenced { by, .. }) => Err(Error::Fenced { by }),
            other => Err(other.into()),
        }
    }

    /// Grows the volume by a segment, unless it has grown since a step saw `seen` segments.
    ///
    /// # Errors
    /// [`Error::VolumeFull`] if the volume has its maximum size and no space can be reclaimed.
    pub fn grow(&self, seen: u64, interrupt: &dyn Fn() -> bool) -> Result<()> {
        let released = self
            .storage
            .released()
            .into_iter()
            .map(|pg| u64::from(pg.0));
        if self.writer().offer_segments(released) {
            return Ok(());
        }
        if self.volume.can_grow() {
            return self.storage.add_segment(seen);
        }
        if self.volume.segments() > seen || self.reclaim_extents(interrupt)? {
            return Ok(());
        }
        let segment_bytes = self.storage.segment_bytes();
        Err(Error::VolumeFull {
            bytes_max: segments_max(self.storage.options.volume_bytes_max, segment_bytes)
                * segment_bytes,
            segment_bytes,
        })
    }

    /// Reclaims the extents of dropped objects and failed loads now, instead of waiting for the maintenance thread.
    /// Returns whether any were freed, now or very recently.
    fn reclaim_extents(&self, interrupt: &dyn Fn() -> bool) -> Result<bool> {
        let last_reclaim = RefCell::new(self.last_reclaim.lock());
        if is_recent(**last_reclaim.borrow()) {
            return Ok(true);
        }
        // Release `last_reclaim` while polling the interrupt. The callback may run a signal handler that writes to the
        // database, also runs out of space, and needs the same lock.
        let interrupt = || MutexGuard::unlocked(&mut last_reclaim.borrow_mut(), interrupt);
        // If the reclaim step itself needs a new segment, report that nothing was freed.
        let step = |engine: &Engine<InstanceVolume>| match engine.make_room(wall_us()) {
            Err(Stop::NeedSegment) => Ok(SweepProgress::default()),
            done => done,
        };
        let (mut has_freed, mut has_more) = (false, true);
        while has_more {
            let swept = self.run(&interrupt, step)?;
            (has_freed, has_more) = (has_freed || swept.has_freed, swept.has_more);
            if swept.has_freed {
                **last_reclaim.borrow_mut() = Some(Instant::now());
            }
        }
        Ok(has_freed || is_recent(**last_reclaim.borrow()))
    }
}

/// For a step meant for the writer, turns a read-only error into `WriterMoved`: the instance was demoted meanwhile.
#[inline]
pub fn at_writer(stop: Stop) -> Stop {
    match stop.error() {
        Some(EngineError::ReadOnlyInstance { writer }) => Stop::from(EngineError::WriterMoved {
            what: "has handed over",
            writer: Some(writer.clone()),
        }),
        _ => stop,
    }
}
