//! Runs engine steps to completion: services their page, space, LSN and lock requests.

use std::cell::RefCell;
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};

use aurora_engine::{Attempt, Engine, EngineError, OverflowReader, Stop, Swept};
use aurora_page::{Lsn, OverflowRef, Page, PageId};
use aurora_proto::{Refused, Volume};
use parking_lot::MutexGuard;

use crate::error::Error;
use crate::instance::Instance;
use crate::instance::lock_wait::LOCK_TIMEOUT_DEFAULT;
use crate::instance::set::Instances;
use crate::instance::volume::InstanceVolume;
use crate::storage::growth::{is_lately, segments_max};
use crate::util::clock::wall_us;

/// A caller that waits for a page of a restore is asked this often whether it still does.
const INTERRUPT_EVERY: Duration = Duration::from_millis(50);
/// How long a step waits under back-pressure before it asks again.
const PRESSURE_WAIT: Duration = Duration::from_millis(2);
/// A large commit that logs nothing for this long has to let a waiter pass.
const STAGE_WAIT_MAX: Duration = Duration::from_secs(3);

fn wait_for_large_commit(instance: &Instance, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
    let mut progress: Option<(Lsn, Instant)> = None;
    while let Some(staged_to) = instance.wait_for_large_commit() {
        if interrupt() {
            return Err(Error::Interrupted);
        }
        match progress.filter(|(known, _)| *known == staged_to) {
            // A restart gains nothing while storage is slow: the waiter's commit would follow that stage.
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

impl Instances {
    pub(crate) fn run<T>(
        &self,
        interrupt: &dyn Fn() -> bool,
        mut step: impl FnMut(&Engine<InstanceVolume>) -> Attempt<T>,
    ) -> Result<T, Error> {
        loop {
            let (seen, writer) = (self.volume.segments(), self.writer());
            match step(&writer) {
                Ok(done) => return Ok(done),
                Err(stop) => self.settle(&writer, at_writer(stop), seen, interrupt)?,
            }
            if interrupt() {
                return Err(Error::Interrupted);
            }
        }
    }

    /// Runs a step of the background; it ends when the cluster closes.
    pub(crate) fn serve<T>(
        &self,
        step: impl FnMut(&Engine<InstanceVolume>) -> Attempt<T>,
    ) -> Result<T, Error> {
        let done = self.run(&|| self.storage.is_closed(), step);
        done.map_err(|error| match error {
            // Nobody else could interrupt it.
            Error::Interrupted => Error::Closed,
            error => error,
        })
    }

    /// A value that lies outside its row, as of `at`, for a scan.
    pub(crate) fn read_long(&self, reference: OverflowRef, at: Lsn) -> Result<Vec<u8>, Error> {
        let mut reader = OverflowReader::new(reference, at);
        self.serve(|engine| engine.read_overflow_on(&mut reader))
    }

    /// `seen` is the number of segments that the step may have known.
    pub(crate) fn settle(
        &self,
        instance: &Instance,
        stop: Stop,
        seen: u64,
        interrupt: &dyn Fn() -> bool,
    ) -> Result<(), Error> {
        match stop {
            Stop::NeedPage { page, at } if self.prefetcher.has_come(instance, page, at) => Ok(()),
            Stop::NeedPage { page, at } => {
                // Before the page is fetched: of another branch it is dropped, and asked for again.
                let branch = instance.branch();
                let found = self.fetch(page, at, interrupt)?;
                self.fit_scan_cache();
                Ok(instance.install_of(branch, page, found, at)?)
            }
            Stop::NeedSegment => self.grow(seen, interrupt),
            Stop::NeedFeatureLevel => {
                // Commits must go on while etcd is down.
                let key = aurora_proto::Manifest::COMBINED_RECORDS_KEY;
                instance.allow_combined_records(self.storage.record_feature(key).is_ok());
                Ok(())
            }
            Stop::WaitCommit => wait_for_large_commit(instance, interrupt),
            Stop::NeedNumbers { .. } => {
                Err(Error::corrupt("the owner's engine acted as a follower"))
            }
            Stop::WaitLsn(lsn) if instance.is_writer() => self.volume.wait(lsn, interrupt),
            Stop::WaitLsn(lsn) => {
                self.volume.wait(lsn, interrupt)?;
                instance.wait_shown(lsn, None, interrupt)
            }
            Stop::WaitLock(wait) => self.wait_lock(&wait, Some(LOCK_TIMEOUT_DEFAULT), interrupt),
            Stop::Failed(error @ EngineError::WriterMoved { .. })
                if !(instance.is_writer() && instance.id == self.writer().id) =>
            {
                self.wait_writer(error, interrupt)
            }
            Stop::Failed(error) => self.failed(error, interrupt),
        }
    }

    /// A page from storage. While a restore is under way it may have to come from an object store that does not answer: then the
    /// caller waits for it only as long as it likes.
    fn fetch(&self, page: PageId, at: Lsn, interrupt: &dyn Fn() -> bool) -> Result<Page, Error> {
        if !self.storage.is_restoring() {
            return self.storage.fetcher.page(&self.volume, page, at);
        }
        let (fetcher, volume) = (self.storage.fetcher.clone(), self.volume.clone());
        let (done, answer) = std::sync::mpsc::channel();
        let body = move || {
            // Nobody may be left to hear of it.
            let _ = done.send(fetcher.page(&volume, page, at));
        };
        std::thread::Builder::new()
            .name("aurora-fetch".into())
            .spawn(body)
            .map_err(|source| Error::io(&self.storage.dir, source))?;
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

    /// An error that rests on another's row is raised once that row is durable [15]; back-pressure is waited out.
    fn failed(&self, error: EngineError, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
        let rests_on = error.rests_on();
        match error {
            _ if !self.volume.is_there(rests_on) => {
                self.volume
                    .wait(rests_on.min(self.volume.numbered()), interrupt)?;
                Err(error.into())
            }
            EngineError::Volume(Refused::BackPressure { vdl, .. }) => {
                let relieved = self.volume.wait_past(vdl, PRESSURE_WAIT, interrupt);
                self.storage.background.wake();
                relieved
            }
            // The failure that lost the quorum says more than that it is lost.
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
    /// [`Error::VolumeFull`] when it has its largest size and nothing can be given back.
    pub(crate) fn grow(&self, seen: u64, interrupt: &dyn Fn() -> bool) -> Result<(), Error> {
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
        if self.volume.segments() > seen || self.give_back(interrupt)? {
            return Ok(());
        }
        let segment_bytes = self.storage.segment_bytes();
        Err(Error::VolumeFull {
            bytes_max: segments_max(self.storage.options.volume_bytes_max, segment_bytes)
                * segment_bytes,
            segment_bytes,
        })
    }

    /// Gives back what was dropped, or taken by a load that failed; whether there was something, now or a moment ago. The background does
    /// it by and by, which is too late for whoever finds no room.
    fn give_back(&self, interrupt: &dyn Fn() -> bool) -> Result<bool, Error> {
        let given_back = RefCell::new(self.given_back.lock());
        if is_lately(**given_back.borrow()) {
            return Ok(true);
        }
        // The handler of a signal may write something, and find no room itself.
        let interrupt = || MutexGuard::unlocked(&mut given_back.borrow_mut(), interrupt);
        // One that asks for what it is to make has nothing to give.
        let step = |engine: &Engine<InstanceVolume>| match engine.make_room(wall_us()) {
            Err(Stop::NeedSegment) => Ok(Swept::default()),
            done => done,
        };
        let (mut has_freed, mut has_more) = (false, true);
        while has_more {
            let swept = self.run(&interrupt, step)?;
            (has_freed, has_more) = (has_freed || swept.has_freed, swept.has_more);
            if swept.has_freed {
                **given_back.borrow_mut() = Some(Instant::now());
            }
        }
        Ok(has_freed || is_lately(**given_back.borrow()))
    }
}

/// What a step has stopped for that was to run at the writer: one that is a replica by now has handed over.
pub(crate) fn at_writer(stop: Stop) -> Stop {
    match stop {
        Stop::Failed(EngineError::ReadOnlyInstance { writer }) => {
            Stop::Failed(EngineError::WriterMoved {
                what: "has handed over",
                writer: Some(writer),
            })
        }
        other => other,
    }
}
